# shellcheck shell=bash
# shellcheck disable=SC2329 # `exits` and `into_ref` call functions by their names.
# Plans that are stale after their merge, and the plans that follow them.

# shellcheck source=/dev/null
. "$TESTS/refs.sh" && . "$TESTS/cluster.sh"

# module NAME: a deployed root module, with the code on standard input.
module() {
  mkdir "$1"
  cat >"$1/main.tf"
  printf 'terraform {\n  backend "http" { address = "%s" }\n}\n' "$STATES/$1" >"$1/backend.tf"
  (cd "$1" && tofu init && tofu apply -auto-approve) >/dev/null
}

# A team with the root modules `network` and `app`, which reads an output of the first.
team_with_modules() {
  serve states.py "$ROOT"
  STATES=$URL
  rm "$ROOT/address"
  serve_github
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  echo .terraform/ >.gitignore
  module network <<<'output "subnet" { value = "subnet-old" }'
  module app <<END
data "terraform_remote_state" "network" {
  backend = "http"
  config  = { address = "$STATES/network" }
}
resource "terraform_data" "web" { input = ["small", data.terraform_remote_state.network.outputs.subnet] }
END
  countersign -q init --opentofu network app
  for who in bob carol; do countersign -q trust add $who --key "$ROOT/$who/.ssh/id_ed25519.pub" --role approver; done
  for name in network app; do countersign -q trust quorum $name --require approver=1; done
  start_pipeline
}

start_pipeline() {
  set_up -q github
  push
  git -C "$ROOT/bob/shop" pull -q
  COUNTERSIGN_MASKING_KEY=$(cat "$ROOT/masking")
  export COUNTERSIGN_MASKING_KEY GITHUB_API_URL=$URL/api/v3 GITHUB_SERVER_URL=$URL GITHUB_REPOSITORY=team/shop
}

# in_job COMMIT ARGUMENT...: a job that somebody has started by hand, with the planner's key.
in_job() (
  runner && git switch -q --detach "$1" && echo '{}' >../event.json
  GITHUB_EVENT_PATH=../event.json COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner countersign "${@:2}"
)
modules() {
  COUNTERSIGN_FOLLOW_UP_JOB=true in_job "origin/$1" ci request --base refs/remotes/origin/main --branch "$1" --allow "$(tip "$1")" --report-only
}
follow_up() { COUNTERSIGN_API_TOKEN=none in_job origin/main ci follow-up; }
# job COMMIT: the job `merged`, as `ci setup` writes it.
job() {
  COUNTERSIGN_API_TOKEN=none COUNTERSIGN_FOLLOW_UP_JOB=true COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier in_job origin/main ci merged --retry "$1"
}
outcome() { gh api repos/team/shop/issues/1/comments --jq '.[].body'; }
# squash_of PERSON BRANCH: the commit names that person as its author, as on a Git host.
squash_of() { GIT_AUTHOR_NAME=$1 GIT_AUTHOR_EMAIL=$1@example.com squash "$2"; }
state_of_app() { grep -o 'subnet-[a-z]*\|large\|small' "$ROOT/app.tfstate" | sort -u | xargs; }
move_main() (as alice && branch main && echo '# The app' >app/README.md && push)
# Of pull request 1.
follow_up_files() { remote ls-tree -r --name-only refs/countersign-requests/1 follow-ups; }
follow_up_authors() {
  remote show "refs/countersign-requests/1:$(follow_up_files | grep entry.json)" | jq -r '.payload | @base64d | fromjson | .authors | join(" ")'
}

edit_both() {
  as carol && branch both
  sed -i s/subnet-old/subnet-new/ network/main.tf
  sed -i s/small/large/ app/main.tf
  push
  request_event both carol >/dev/null
}

# merge_both COMMAND: carol edits both modules, the command runs, and bob signs. MERGE becomes the merge.
merge_both() {
  edit_both
  "$@"
  exits 0 modules both
  exits 11 check both carol
  exits 0 approve bob both 1 --acknowledge effect-unknown
  squash_of "${SQUASH_AUTHOR:-carol}" both
  MERGE=$(tip main)
}

a_stale_module_gets_a_follow_up_that_people_sign() {
  team_with_modules
  start=$(tip main)
  merge_both true
  says "is planned after network/main" "because target main of app can be planned only after network/main"
  lacks "~ terraform_data.web"
  grep -F "is planned after" "$ROOT/comment.md"

  # The job of an earlier release has no job after it.
  exits 13 merged
  says "countersign plan --env app --target main"
  lacks "its job again"
  (as bob && branch main && countersign status --requests && exits 0 countersign status)
  says "needs a new plan" "countersign plan --env app --target main"
  exits 0 follow_up
  says "No follow-up waits"

  # No job plans a module with the credentials that apply.
  exits 13 job "$MERGE"
  says "the job \`follow-up\`"
  lacks "countersign plan"
  COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier exits 64 follow_up
  same "$(follow_up_files | xargs basename -a)" entry.json

  exits 0 follow_up
  exits 0 outcome
  says "| network | main | applied |" "| app | main | **waiting** |" "countersign approve $URL/team/shop/pull/1"
  exits 13 job "$MERGE"
  says "countersign approve --pr 1"
  same "$(state_of_app)" "small subnet-old"

  # A job that fails before it gets to the plans keeps what the ref says about them.
  noted=$(remote rev-parse refs/countersign-requests/1:outcome.json)
  COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier exits 1 in_job "$MERGE" ci merged --base HEAD^ --rules-since nowhere
  same "$(remote rev-parse refs/countersign-requests/1:outcome.json)" "$noted"
  as bob && branch main
  exits 0 countersign status
  says "has a follow-up plan"

  exits 1 approve carol both 1
  exits 0 approve bob both 1
  says subnet-new "$MERGE" "is running again"
  grep -x "POST /actions/workflows/countersign-merged.yml/dispatches" "$ROOT/writes"
  exits 0 job "$MERGE"
  same "$(state_of_app) $(open_refs)" "large subnet-new "
  exits 0 outcome
  says "| app | main | applied |"
  lacks waiting
  exits 0 job "$MERGE"
  lacks "Applied plans"
  branch main
  exits 0 countersign audit --since "$start"
  lacks "by alice"
  says follow-up
}

a_plan_that_waits_is_listed_with_what_it_waits_for() {
  team_with_modules
  merge_both true
  tofu -chdir=network init && tofu -chdir=network apply -auto-approve
  exits 13 job "$MERGE"
  as bob && branch main && countersign status --requests
  exits 0 countersign status
  says "it waits for network/main"
  exits 0 follow_up
  exits 0 approve bob both 1
  says "bob has approved only some of the plans"
}

a_follow_up_counts_only_if_it_is_what_the_applier_has_left() {
  team_with_modules
  # The job `modules` plans the merge of a branch that is behind.
  merge_both move_main
  exits 13 job "$MERGE"

  # An entry that no applier has signed makes no job run code.
  asked=$(remote rev-parse refs/countersign-requests/1)
  reword() { for entry in follow-ups/*/entry.json; do jq '.payload |= (@base64d | fromjson | .authors = [] | tojson | @base64)' "$entry" >../new && mv ../new "$entry"; done; }
  into_ref 1 reword
  exits 0 follow_up
  says "No follow-up waits"
  remote update-ref refs/countersign-requests/1 "$asked"

  # The code is that of the merge, whatever else has come to the branch.
  (as alice && branch main && sed -i s/large/unsigned/ app/main.tf && push)
  exits 0 follow_up
  exits 0 remote grep -c -e subnet-new -e unsigned refs/countersign-requests/1 -- 'follow-ups/*/plan.json'
  exits 1 remote grep -q unsigned refs/countersign-requests/1
  remote update-ref refs/heads/main "$MERGE"
  planned=$(remote rev-parse refs/countersign-requests/1)

  # Another plan in its place is neither shown nor applied, even with a quorum.
  as alice && branch main
  countersign -q plan --env app --name other
  HOME=$ROOT/bob countersign -q approve plans/other --digest "$(sha256sum <plans/other/plan.json | cut -c 1-64)"
  replace() { cp -r "$ROOT"/alice/shop/plans/other/* follow-ups/*/; }
  into_ref 1 replace
  exits 0 countersign status --requests -o json
  lacks follow-ups/
  exits 13 job "$MERGE"
  same "$(state_of_app)" "small subnet-old"

  # Its signatures prove no merge.
  remote update-ref refs/countersign-requests/1 "$planned"
  approve bob both 1
  same "$(remote archive refs/countersign-requests/1 follow-ups | tar -xO --wildcards '*/plan.json' | jq -c .proposal.sources)" null

  # Rules that nobody has approved withdraw it.
  rm -r plans
  person dave
  add_approver dave && push
  exits 13 job "$MERGE"
  says "not valid, or not approved" "countersign plan --env app --target main"
  same "$(state_of_app) $(follow_up_files)" "small subnet-old "

  # No job runs code whose signer has been removed.
  remote update-ref refs/heads/main "$MERGE"
  branch without-bob && countersign -q trust remove bob && push
  git -C "$ROOT/carol/shop" pull -q --rebase origin main
  sign without-bob carol alice
  land without-bob
  exits 13 job "$MERGE"
  says "has been revoked or removed"
  same "$(follow_up_files)" ""

  # Nor once that approval has expired, and a follow-up has outlived it.
  remote update-ref refs/countersign-requests/1 "$planned"
  countersign() { with_clock $((30 * 86400)) "$@"; }
  exits 12 job "$MERGE"
  says "countersign plan --env app --target main"
  same "$(follow_up_files)" ""
}

add_approver() { countersign -q trust add "$1" --key "$ROOT/$1/.ssh/id_ed25519.pub" --role approver; }

a_new_output_and_its_first_use_are_one_pull_request() {
  team_with_modules
  add_zone() {
    echo 'output "zone" { value = "subnet-zone" }' >>network/main.tf
    sed -i s/outputs.subnet/outputs.zone/ app/main.tf
    push
    request_event both carol >/dev/null
  }
  merge_both add_zone
  same "$(remote show refs/countersign-requests/1:plans/pr-1-both-change/change.json | jq -r .change.environments.app.class)" data-loss
  exits 13 job "$MERGE"

  # Signed code is no signed plan.
  as alice && branch main
  remote archive refs/countersign-requests/1 plans | tar -x
  COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier exits 13 countersign apply plans/pr-1-both-app-main --trusted .
  says "has only the code"

  exits 0 follow_up
  exits 0 approve bob both 1
  exits 0 job "$MERGE"
  grep -q '"large"' "$ROOT/app.tfstate"
}

a_plan_that_is_denied_with_the_old_outputs_is_not_put_off() {
  team_with_modules
  deny_large() { printf 'package team.sizes\n\ndeny contains {"msg": "too large"} if input.effect.changes[_].after.input[0] == "large"\n' >policies/sizes.rego; }
  rules sizes deny_large
  edit_both
  modules both || true
  exits 10 check both carol
  says "too large"
}

# A team whose pipeline applies the ConfigMaps a and b to a cluster.
team_with_cluster() {
  serve_cluster
  serve_github
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  kubectl create namespace shop && kubectl apply -f manifests
  countersign -q init --context shop --namespace shop
  sed -i '/^namespaces/a source = "manifests"' countersign.toml
  enrol
  start_pipeline
}
values() { kubectl -n shop get configmap a b -o 'jsonpath={.items[*].data.value}'; }

a_follow_up_keeps_up_with_the_protected_branch() {
  team_with_cluster
  refuse_writes shop b
  as carol && branch both && edit a 2 && edit b 2 && write_after a manifests/b.yaml && push
  sign both
  squash_of dave both
  MERGE=$(tip main)
  exits 21 job "$MERGE"
  exits 0 outcome
  says "countersign-merged.yml -R $URL/team/shop -f commit=$MERGE"

  # The rest cannot be resumed.
  allow_writes
  eventually kubectl -n shop label configmap b seen=yes
  exits 21 job "$MERGE"
  says "countersign approve --pr 1"
  same "$(follow_up_authors)" carol

  # A follow-up leaves out what a later push has changed. It is not enough once that push is reverted.
  change alice main a 3
  exits 13 job "$MERGE"
  exits 0 approve bob both 1
  change alice main a 2
  exits 13 job "$MERGE"
  says "lacks a part"
  same "$(values)" "2 1"

  # Dave has written the commit. He and Erin are enrolled now, and the ledger has seen the new trust.json.
  for who in dave erin; do
    person $who
    rules $who add_approver $who
    git clone -q "$ROOT/remote.git" "$ROOT/$who/shop"
  done
  exits 13 job "$MERGE"
  lacks "use the current trust.json"
  exits 1 approve dave both 1
  says "Nothing was signed"
  exits 0 approve erin both 1
  exits 0 job "$MERGE"
  same "$(values) $(open_refs)" "2 2 "
}

what_passes_unsigned_is_listed_until_it_is_applied() {
  team_with_cluster
  rules less sign_from
  refuse_writes shop c
  change carol one c 1
  exits 0 check one carol
  squash one
  as bob && branch main
  countersign status --requests
  exits 0 countersign status
  says "is merged, and not applied" "pull request 2"
  exits 20 job "$(tip main)"
  (runner && exits 0 countersign drift && says "is merged, and not applied")
  exits 0 countersign status
  says "is merged, and not applied" "pull request 2"
}

a_follow_up_needs_a_known_author() {
  team_with_modules
  # After the squash of a branch that is behind, no commit leads to the record of its pushes.
  record_push_and_move_main() (
    runner both && git switch -q --detach
    request_event both carol | jq '.action = "opened" | .sender.login = "carol"' >../event.json
    GITHUB_EVENT_PATH=../event.json COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner countersign ci request --report-only
    move_main
  )
  SQUASH_AUTHOR=forge merge_both record_push_and_move_main

  pushes=$(remote rev-parse refs/countersign-pushes/1)
  remote update-ref -d refs/countersign-pushes/1
  exits 13 job "$MERGE"
  says "is unknown, and could sign it" "countersign plan --env app --target main"
  same "$(follow_up_files)" ""

  remote update-ref refs/countersign-pushes/1 "$pushes"
  exits 13 job "$MERGE"
  same "$(follow_up_authors)" carol
}

a_follow_up_has_the_author_of_a_direct_push_that_it_carries() {
  team_with_modules
  as alice && branch main
  echo 'resource "terraform_data" "db" {}' >app/db.tf
  push
  ! job "$(tip main)" >/dev/null 2>&1 || fail "the job has passed"
  merge_both true
  exits 13 job "$MERGE"
  same "$(follow_up_authors)" "alice carol"
}

apply_refuses_a_follow_up_whose_merge_is_reverted() {
  team_with_modules
  merge_both true
  exits 13 job "$MERGE"
  exits 0 follow_up
  exits 0 approve bob both 1

  as alice && branch main
  git revert --no-edit HEAD && git push -q origin HEAD
  git fetch -q origin '+refs/countersign-requests/*:refs/countersign-requests/*'
  mkdir -p plans
  remote archive refs/countersign-requests/1:follow-ups | tar -x -C plans
  COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier exits 13 countersign apply plans/*-follow-up-* --trusted .
  says "is superseded"
}

the_authors_of_all_that_a_follow_up_carries_cannot_sign_it() {
  team_with_modules
  as alice && branch first
  echo 'resource "terraform_data" "db" {}' >app/db.tf
  push
  request_event first alice >/dev/null
  exits 0 modules first
  exits 0 approve bob first 1
  squash_of alice first && git fetch -q
  exits 0 countersign status
  says "pr-1-first" "is merged, and not applied"
  # The job records this merge, and cannot reach the state.
  mv "$ROOT/app.tfstate" "$ROOT/away"
  ! job "$(tip main)" >/dev/null 2>&1 || fail "the job has passed"
  mv "$ROOT/away" "$ROOT/app.tfstate"

  edit_both
  exits 0 modules both
  exits 1 approve bob both 2
  says "--acknowledge effect-unknown"
  exits 0 approve bob both 2 --acknowledge effect-unknown
  squash_of carol both
  exits 13 job "$(tip main)"
  exits 0 follow_up
  exits 0 outcome
  says "Who can sign: bob. "
  exits 1 approve alice both 2
}

retry_refs() { remote for-each-ref --format='%(objectname)' refs/countersign-retry; }
# MERGE becomes a merge that waits until alice takes her rejection back.
merge_rejected() {
  change carol one a 2
  sign one
  reject alice 1
  squash one
  MERGE=$(tip main)
}

a_signature_after_the_merge_asks_the_applier_of_gitea_by_a_ref() {
  team gitea
  merge_rejected
  exits 12 merged
  exits 0 approve alice one 1
  says "starts within five minutes"
  same "$(retry_refs)" "$MERGE"
}

a_signature_after_the_merge_retries_the_newest_job_of_gitlab() {
  serve_gitlab
  team gitlab
  newest_job() (runner && GITLAB_CI=true CI_COMMIT_BEFORE_SHA=$(git rev-parse HEAD^) COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier countersign ci merged)
  merge_rejected
  exits 12 newest_job
  (as alice && branch main && push)
  exits 0 approve alice one 1
  says "The next job" "may merge into" "has no pipeline"
  facts "{\"with_job\": \"$(tip main)\"}"
  exits 0 approve alice one 1
  says "is running again"
  grep -x "POST /jobs/7/retry" "$ROOT/writes"
  exits 0 newest_job
  says "Merge $MERGE" "Recorded plans/pr-1-one"
  same "$(retry_refs)" ""
}

init_finds_the_backend_that_terragrunt_generates() {
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  mkdir -p live/app
  echo '# Nothing yet' >live/app/main.tf
  echo 'include "root" { path = find_in_parent_folders("root.hcl") }' >live/app/terragrunt.hcl
  cat >live/root.hcl <<'END'
generate "backend" {
  path      = "backend.tf"
  if_exists = "overwrite"
  contents  = <<EOF
terraform {
  backend "s3" { key = "${path_relative_to_include()}/state" }
}
EOF
}
END
  exits 0 countersign init --opentofu live/app
  lacks "no backend"
  grep -F live/app countersign.toml
}

each_plan_of_a_module_from_a_laptop_gets_a_new_name() {
  team_with_modules
  for size in medium large; do
    as alice && branch $size
    sed -i "s/input = \[\"[a-z]*/input = [\"$size/" app/main.tf
    exits 0 countersign plan --base origin/main
    push
    squash $size
  done
  same "$(echo plans/app*)" "plans/app plans/app-2"
}
