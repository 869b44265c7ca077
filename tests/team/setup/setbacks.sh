# shellcheck shell=bash
# shellcheck disable=SC2016,SC2329 # Backticks are those of Markdown, and `proposes` calls functions by their names.
# Merges that go wrong, on a real Gitea with the generated jobs. People have no credentials of a target, and do only
# what the comments say. It takes minutes, so CI leaves it out.
# shellcheck source=/dev/null
. "$TESTS/forges.sh" && . "$TESTS/stacks.sh"

ENVIRONMENTS=(dev staging prod)

serve_targets() {
  serve_cluster
  serve states.py "$ROOT"
  STATES=$URL
  rm "$ROOT/address"
  serve_cloud
}

# set_settings VALUE: of two ConfigMaps in each environment.
set_settings() {
  local environment name
  for environment in "${ENVIRONMENTS[@]}"; do
    mkdir -p "$environment"
    for name in a b; do
      printf 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: %s}\ndata: {value: "%s"}\n' \
        $name "$environment" "$1" >"$environment/$name.yaml"
    done
    write_after a "$environment/b.yaml"
  done
}
add_queue() { echo "  $1: {Type: \"AWS::SQS::Queue\"}" >>queues.yaml; }

deploy_by_hand() {
  git rm -qr manifests
  echo .terraform/ >.gitignore
  set_settings 1
  for name in "${ENVIRONMENTS[@]}"; do kubectl create namespace "$name" && kubectl apply -f "$name"; done
  module network <<<'output "subnet" { value = "subnet-old" }'
  module app <<END
data "terraform_remote_state" "network" {
  backend = "http"
  config  = { address = "$STATES/network" }
}
resource "terraform_data" "web" { input = ["small", data.terraform_remote_state.network.outputs.subnet] }
END
  echo Resources: >queues.yaml
  add_queue Orders
  aws cloudformation deploy --stack-name queues --template-file queues.yaml
}

write_configuration() {
  countersign -q init --person alice --context shop --namespace dev --env dev
  local cluster
  cluster=$(grep -E '^(kind = "kubernetes"|context|cluster =|ca =)' countersign.toml)
  sed -i '/^namespaces/a source = "dev"' countersign.toml
  cat >>countersign.toml <<END

[environments.staging]
after = ["dev"]
[environments.staging.targets.main]
$cluster
namespaces = ["staging"]
source = "staging"

[environments.prod]
after = ["staging"]
[environments.prod.targets.main]
$cluster
namespaces = ["prod"]
source = "prod"
after = ["app", "queues"]
[environments.prod.targets.network]
kind = "opentofu"
path = "network"
[environments.prod.targets.app]
kind = "opentofu"
path = "app"
[environments.prod.targets.queues]
kind = "cloudformation"
account = "$AWS_ACCESS_KEY_ID"
region = "eu-west-1"
endpoint = "$CLOUD"
stacks = ["queues"]
source = "queues.yaml"
END
  enrol
  for name in dev staging; do countersign -q trust quorum $name --require approver=1; done
}

# secret REPOSITORY NAME VALUE
secret() { same "$(status alice-dev PUT "repos/team/$1/actions/secrets/$2" "$(jq -n --arg data "$3" '{$data}')")" 201; }
# token PERSON SCOPES
token() { gitea api "$1-dev" POST "users/$1-dev/tokens" "{\"name\": \"own\", \"scopes\": $2}" | jq -r .body.sha1; }

set_up_pipeline() {
  sed -i "1a echo \$\$ >'$ROOT/job.pid'" "$ROOT/program"
  set_up --trusted . gitea --approver alice=alice-dev,bob=bob-dev,carol=carol-dev
  push
  COUNTERSIGN_API_TOKEN=$(token bot '["read:user", "read:repository", "write:issue"]') protect
  secret shop REQUEST_KUBECONFIG "$(cat "$KUBECONFIG")"
  for role in READ APPLY; do
    secret shop-applier ${role}_KUBECONFIG "$(cat "$KUBECONFIG")"
    secret shop-applier ${role}_AWS_ACCESS_KEY_ID "$AWS_ACCESS_KEY_ID"
    secret shop-applier ${role}_AWS_SECRET_ACCESS_KEY "$AWS_SECRET_ACCESS_KEY"
  done
  token bob '["all"]' >"$ROOT/bob/token"
  echo "http://bob-dev:only-for-this-test@${URL#http://}" >"$ROOT/bob/.git-credentials"
  HOME=$ROOT/bob git config --global credential.helper store
}

# The newest comment of the pull request PULL.
comment() { gitea api carol-dev GET "repos/team/shop/issues/$PULL/comments" | jq -r '.body[-1].body'; }
comment_says() { exits 0 comment && says "$@"; }
# quoted_after TEXT: the code that follows this text in the comment.
quoted_after() { comment | grep -oP "$1"' `\K[^`]+' | tail -n 1; }

signs_as_told() (
  read -ra command < <(comment | grep -oP '`countersign \Kapprove http[^`]+')
  as bob && cd /
  unset KUBECONFIG AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
  COUNTERSIGN_FORGE_TOKEN=$(cat "$HOME/token") exits 0 at_a_terminal "${command[@]}"
)

# Fills in the form of the workflow that the comment links to.
starts_as_told() {
  local page inputs
  page=$(quoted_after start)
  page=${page#"$URL/"}
  inputs=$(jq -n --arg branch "$(quoted_after 'the branch' || true)" --arg commit "$(quoted_after 'the commit')" \
    '{ref: "main", inputs: {$branch, $commit} | map_values(select(. != ""))}')
  same "$(status alice-dev POST "repos/${page/\?workflow=//workflows/}/dispatches" "$inputs")" 204
}

# proposes BRANCH COMMAND...: carol opens the pull request PULL, and bob signs it.
proposes() {
  as carol && branch "$1"
  "${@:2}"
  push
  PULL=$(gitea api carol-dev POST repos/team/shop/pulls "{\"head\": \"$1\", \"base\": \"main\", \"title\": \"$1\"}" | jq .body.number)
  exits 1 gitea work request
  if [[ $(comment) == *workflow=modules.yml* ]]; then
    starts_as_told
    exits 0 gitea work modules
  fi
  signs_as_told
  exits 0 gitea work request
}

merges() { exits 0 try_merge carol-dev false "$PULL" && says '"status": 200'; }
five_minutes_pass() { dispatch shop-applier watch.yml && exits 0 gitea work watch; }
# applier_ends_with CODE
applier_ends_with() { exits "$1" gitea work merged && exits 0 gitea work follow-up; }
# follows_up CODE
follows_up() {
  signs_as_told
  five_minutes_pass
  applier_ends_with "$1"
}
settings() { for name in "${ENVIRONMENTS[@]}"; do kubectl -n "$name" get configmap a b -o 'jsonpath={.items[*].data.value} '; done | xargs; }

# The targets' own tools are asked.
targets_equal_main() {
  as alice && branch main
  same "$(settings)" "$(grep -ohP 'value: "\K\w+' {dev,staging,prod}/{a,b}.yaml | xargs)"
  for name in network app; do exits 0 tofu -chdir=$name plan -detailed-exitcode; done
  same "$(aws cloudformation describe-stack-resources --stack-name queues | jq -r '.StackResources[].LogicalResourceId' | sort | xargs)" \
    "$(grep -oP '^  \K\w+' queues.yaml | sort | xargs)"
  same "$(git ls-remote origin 'refs/countersign-requests/*')" ""
}

edit_everything() {
  set_settings 2
  add_queue Mails
  sed -i s/subnet-old/subnet-new/ network/main.tf
  sed -i s/small/large/ app/main.tf
}

drift_gets_follow_ups() {
  proposes everything edit_everything
  comment_says '> `prod/app` is planned after `prod/network`'
  lacks "no state yet"
  kubectl -n staging label configmap a seen=yes
  (cat queues.yaml && echo 'Outputs: {Hand: {Value: made}}') | sed /Mails/d >"$ROOT/drifted.yaml"
  aws cloudformation update-stack --stack-name queues --template-body "file://$ROOT/drifted.yaml"
  merges
  five_minutes_pass
  applier_ends_with 1
  comment_says "| dev | main | applied |" "| staging | main | **waiting** |" "| prod | network | **waiting** |"
  same "$(settings)" "2 2 1 1 1 1"
  follows_up 1
  comment_says "| prod | network | applied |" "| prod | app | **waiting** |" "| prod | queues | **waiting** |"
  same "$(settings)" "2 2 2 2 1 1"
  follows_up 0
  comment_says "**Applied.**"
}

# fails_half_way BRANCH COMMAND...
fails_half_way() {
  refuse_writes staging b
  proposes "$@"
  merges
  five_minutes_pass
  applier_ends_with 1
  comment_says "| staging | main | **failed** |" "out of order" "| prod | main | **waiting** |"
  allow_writes
}

a_failure_is_resumed() {
  fails_half_way three set_settings 3
  same "$(settings)" "3 3 3 2 2 2"
  starts_as_told
  applier_ends_with 0
  comment_says "**Applied.**"
}

add_migration() {
  cat >>app/main.tf <<END
resource "terraform_data" "migration" {
  provisioner "local-exec" { command = "if mkdir $ROOT/migrating; then sleep 600; fi" }
}
END
}

a_killed_job_is_made_up() {
  proposes migration add_migration
  merges
  five_minutes_pass
  (eventually test -e "$ROOT/migrating" && kill -KILL "$(cat "$ROOT/job.pid")") &
  applier_ends_with 1
  five_minutes_pass
  applier_ends_with 1
  comment_says "| prod | app | **waiting** |"
  follows_up 0
  comment_says "**Applied.**"
}

edit_again() {
  set_settings 4
  add_queue Refunds
  sed -i s/large/huge/ app/main.tf
}

a_failure_is_reverted() {
  fails_half_way four edit_again
  local reverted=$PULL
  proposes revert git revert --no-edit HEAD
  merges
  five_minutes_pass
  applier_ends_with 0
  comment_says "| staging | main | applied |" "| prod | "{main,app,queues}" | nothing to change |"
  PULL=$reverted comment_says "| staging | main | superseded" "| prod | queues | superseded"
  lacks Next:
}

every_target_ends_equal_to_main() {
  serve_targets
  serve_gitea
  deploy_by_hand
  write_configuration
  set_up_pipeline
  for setback in drift_gets_follow_ups a_failure_is_resumed a_killed_job_is_made_up a_failure_is_reverted; do
    $setback
    targets_equal_main
  done
  countersign audit
}
