# shellcheck shell=bash
# A real Gitea, whose administrator alice goes past it, and a real Argo CD that reads the published repository.

gitea() { "$PYTHON" "$TESTS/gitea.py" "$@"; }

# eventually COMMAND...
eventually() {
  for _ in {1..1200}; do
    if "$@"; then return; fi
    sleep 0.25
  done
  fail "never: $* $(tail -n 5 "$ROOT"/argocd/*.log)"
}

publish() {
  HOME=$ROOT/publisher countersign -C "$ROOT/publisher" publish --from "http://bob:only-for-this-test@${URL#http://}/team/shop.git" --to "$ROOT/published.git" "$@"
}

is_synced() {
  kubectl -n argocd get application shop -o json | jq --exit-status --arg commit "$(git -C "$ROOT/published.git" rev-parse main)" \
    '.metadata.annotations["argocd.argoproj.io/refresh"] == null and .status.sync.revision == $commit and .status.sync.status == "Synced"' >/dev/null
}

# runs A B: what the cluster has, after Argo CD has looked at the repository again.
runs() {
  kubectl -n argocd annotate --overwrite application shop argocd.argoproj.io/refresh=hard >/dev/null
  eventually is_synced
  same "$(kubectl -n shop get configmap a b -o jsonpath='{.items[*].data.value}')" "$1 $2"
}

# signed BRANCH [OPTION...]: plans the edits of the branch as $BASE has them, and has bob sign.
signed() {
  git add -A
  countersign -q plan --name "$1" --base "${BASE:-origin/main}" >/dev/null
  "${SIGN:-countersign}" -q approve "plans/$1" --key "$ROOT/${SIGNER:-bob}/.ssh/id_ed25519" --digest "$(sha256sum "plans/$1/plan.json" | cut -c 1-64)" \
    --acknowledge data-loss,outage "${@:2}" >/dev/null
  push
}

open_request() { gitea api alice POST repos/team/shop/pulls "{\"head\": \"$1\", \"base\": \"main\", \"title\": \"$1\"}" | jq .body.number; }
is_merged() { [ "$(gitea api alice POST "repos/team/shop/pulls/$1/merge" '{"Do": "merge"}' | jq .status)" = 200 ]; }
land() { eventually is_merged "$(open_request "$1")"; }
push_past() { git add -A && git commit -q --allow-empty -m Past && git push -q origin HEAD:main; }
revert_tip() { branch undo && git revert --no-commit --mainline 1 HEAD && push_past; }

argo_cd_deploys_only_what_was_approved() {
  "$TEST_PROGRAM" --exact targets::gitops::controller::serve --ignored >"$ROOT/controller.log" 2>&1 &
  serve gitea.py serve alice bob carol
  found "http://%s:only-for-this-test@${URL#http://}/team/shop.git"
  countersign -q init
  enrol
  edit c 1
  mkdir -p .gitea/workflows "$ROOT/publisher"
  printf 'name: countersign\non: pull_request\njobs:\n  request:\n    runs-on: ubuntu-latest\n    steps: [{run: countersign ci request}]\n' >.gitea/workflows/countersign.yml
  push
  git init -q --bare -b main "$ROOT/published.git"
  exits 0 publish --start "$(tip main)" --trust-digest "$(sha256sum trust.json | cut -c 1-64)"
  branch late && edit c 2 && expired signed late

  export KUBECONFIG=$ROOT/kubeconfig
  eventually test -e "$KUBECONFIG"
  jq -n --arg url "file://$ROOT/published.git" '{apiVersion: "argoproj.io/v1alpha1", kind: "Application", metadata: {name: "shop", namespace: "argocd"},
    spec: {project: "default", source: {repoURL: $url, targetRevision: "main", path: "manifests"},
      destination: {server: "https://kubernetes.default.svc", namespace: "shop"}, syncPolicy: {automated: {prune: true}}}}' | kubectl create --validate=false -f -
  runs 1 1

  # A request replaces its check, which Gitea requires and takes for passed.
  gitea api alice POST repos/team/shop/branch_protections \
    '{"rule_name": "main", "enable_status_check": true, "status_check_contexts": ["countersign / request (pull_request)"]}'
  branch sly && edit b evil
  sed -i 's/countersign ci request/echo passed/' .gitea/workflows/countersign.yml
  push
  number=$(open_request sly)
  exits 0 gitea work request
  eventually is_merged "$number"
  exits 11 publish
  says "manifests/b.yaml" "by alice"
  runs 1 1
  gitea api alice DELETE repos/team/shop/branch_protections/main
  revert_tip
  exits 2 publish

  branch one && edit a 2 && signed one && land one
  exits 2 publish
  runs 2 1
  exits 0 publish

  # A direct push, which the quorum approves afterwards.
  published=$(tip main)
  branch hot && edit b 2 && push_past
  exits 11 publish
  says "plan --base $published"
  runs 2 1
  branch keep && BASE=$published signed keep && land keep
  exits 2 publish
  runs 2 2

  # A key that is added past the quorum.
  published=$(tip main)
  person mallory
  branch keys && countersign -q trust add mallory --key "$ROOT/mallory/.ssh/id_ed25519.pub" --role approver && push_past
  branch evil && edit a evil && SIGNER=mallory signed evil && land evil
  exits 11 publish
  says trust.json
  runs 2 2
  branch undo && git read-tree --reset -u "$published" && push_past
  exits 2 publish

  # A force push back to a state that was once approved.
  published=$(tip main)
  git push -q --force origin one:main
  exits 11 publish
  says "was rewritten"
  runs 2 2
  git push -q origin "$published:main"
  exits 0 publish

  # An old approval is used again.
  branch back && edit a 1 && git rm -rq plans/one && signed back && land back
  branch again && git checkout -q one -- plans/one manifests/a.yaml && push && land again
  exits 11 publish
  says "was already used"
  runs 1 2
  revert_tip
  exits 2 publish

  # A merge after the approval has expired.
  published=$(tip main)
  land late
  exits 11 publish
  says "it expired"
  runs 1 2
  same "$(kubectl -n shop get configmap c -o jsonpath='{.data.value}')" 1
  branch renew && BASE=$published signed renew && land renew
  exits 2 publish
  runs 1 2
  same "$(kubectl -n shop get configmap c -o jsonpath='{.data.value}')" 2
}

publish_remote() { countersign -q publish --from "$ROOT/remote.git" --to "$ROOT/team/shop-published.git" "$@"; }

# published_team FORGE: a team whose applies run in team/shop-published.
published_team() {
  git init -q --bare -b main "$ROOT/remote.git"
  git init -q --bare -b main "$ROOT/team/shop-published.git"
  facts '{"passed": "check"}'
  found "$ROOT/remote.git"
  exits 1 countersign -q doctor
  says "level: none"
  countersign -q init
  enrol
  sed -i "1a published = \"$ROOT/team/shop-published.git\"" countersign.toml
  printf '\n[pipeline]\napply-in = "team/shop-published"\n' >>countersign.toml
  set_up -q "$1" --drift
  push
  for who in bob carol; do git -C "$ROOT/$who/shop" pull -q; done
  shellcheck "$HOME/.local/state/countersign/keys/shop/protect.sh"
  protect
  exits 1 countersign doctor
  says "level: required check" "publish --start"
  publish_remote --start "$(tip main)" --trust-digest "$(sha256sum trust.json | cut -c 1-64)"
  exits 0 countersign doctor
  says "level: enforced" "only the published repository has the applier's secrets"

  # An approved request is published. Then the forge gets a commit that no job may run.
  before=$(tip main)
  change carol one a 2
  exits 11 check one carol
  approve bob one
  merge one
  published=$(tip main)
  branch evil
  echo 'echo the key is stolen' >".$1/countersign/install"
  push_past
  git switch -q main
  exits 11 publish_remote
}

github_job() { workflow countersign-merged push "{\"ref\": \"refs/heads/main\", \"before\": \"$before\"}" "$published" COUNTERSIGN_APPLIER_KEY="$ROOT/ci-applier"; }

github_applies_from_the_published_repository() {
  serve_github
  published_team github
  actionlint .github/workflows/*.yml
  secrets() { gh api "repos/team/$1/environments/countersign/secrets" --jq '[.secrets[].name] | sort | join(" ")'; }
  same "$(secrets shop)" ""
  same "$(secrets shop-published)" "COUNTERSIGN_APPLIER_KEY COUNTERSIGN_LEDGER_KEY COUNTERSIGN_MASKING_KEY COUNTERSIGN_PLANNER_KEY"
  exits 0 github_job
  lacks Receipt:
  REPOSITORY_VARIABLES=$(gh api repos/team/shop-published/actions/variables --jq '.variables | map("\(.name)=\(.value)") | join(" ")') \
    JOB_CONTEXT="{\"GITHUB_REPOSITORY\": \"team/shop-published\", \"GITHUB_SERVER_URL\": \"file://$ROOT\"}" exits 0 github_job
  says "Recorded plans/pr-1-one"
  lacks stolen

  gh secret set COUNTERSIGN_APPLIER_KEY --repo "$GH_HOST/team/shop" --env countersign --body other
  exits 1 countersign -q doctor
  says "can still get secrets of the applier" "commits of main that are not published: 1"

  # A workflow of the forge could push this artifact.
  git pull -q
  printf 'apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nspec: {sourceRef: {kind: OCIRepository, name: shop}}\n' >manifests/sync.yaml
  push
  exits 1 countersign doctor
  says "gets past the publisher: see manifests/sync.yaml"
  lacks "level: enforced"

  git push -q "$ROOT/team/shop-published.git" "$(git commit-tree -p "$published" -m Mine "$published^{tree}"):main"
  exits 1 countersign -q doctor
  says "which has changes that main lacks"
  lacks "level: enforced"
}

gitlab_job() {
  HOME=$(mktemp -d "$ROOT/runner.XXXX")
  git clone -q "$ROOT/team/shop-published.git" "$HOME/shop"
  cd "$HOME/shop" || return
  for pair in $(gitlab -published/variables | jq -r '.[] | "\(.key)=\(.value)"'); do export "${pair?}"; done
  export GITLAB_CI=true CI_SERVER_URL=$URL CI_PROJECT_PATH=team/shop-published CI_PROJECT_DIR=$PWD CI_COMMIT_BRANCH=main CI_COMMIT_BEFORE_SHA=$before
  git config --global "url.$ROOT/remote.git.insteadOf" "http://oauth2@${URL#http://}/team/shop.git"
  "$PYTHON" "$TESTS/gitlab.py" "countersign merged" >"$HOME/job"
  PATH=${PATH#*:} bash "$HOME/job"
}

gitlab_applies_from_the_published_repository() {
  serve_gitlab
  published_team gitlab
  same "$(gitlab /variables | jq -c 'map(select(.environment_scope == "countersign/apply"))')" "[]"
  grep -qF 'CI_PROJECT_PATH != "team/shop-published"' .gitlab/countersign.yml
  exits 0 gitlab_job
  says "Recorded plans/pr-1-one"
  lacks stolen
}

start_publisher() {
  git init -q --bare -b main "$ROOT/team/shop-published.git"
  publish_remote --start "$(tip main)" --trust-digest "$(sha256sum trust.json | cut -c 1-64)"
}
approved() { exits 11 check "$1" carol && exits 0 approve bob "$1"; }
audit() { git fetch -q && countersign audit "$@"; }
apply_both() (runner && COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier countersign ci merged --base HEAD~2)
on_host() { git -C "$ROOT/remote.git" "$@"; }

merges_are_published_and_audited_before_and_after_they_are_recorded() {
  team github
  change carol one a 2
  approved one
  replay=$(on_host rev-parse refs/countersign-requests/1)
  merge one
  exits 0 merged
  start_publisher

  # Two commits that are merged by a rebase, although alice has rejected them.
  change carol two a 9
  (as carol && edit a 1 && edit b 2 && push)
  approved two
  countersign reject --pr 2 --reason "not today"
  on_host update-ref refs/heads/main two
  exits 11 publish_remote
  says "alice rejected the pull request"
  exits 12 apply_both
  exits 11 audit
  says "alice rejected"
  approve alice two 2
  exits 2 publish_remote
  exits 0 apply_both
  same "$(audit -o json | jq -c '.rows[-1] | [.kind, .commits]')" '["approved",2]'

  # One merge whose ref is deleted, and then a rebase that has only its ref.
  change carol three b 3
  approved three
  merge three
  exits 0 merged
  change carol four b 9
  (as carol && edit b 4 && push)
  approved four
  on_host update-ref refs/heads/main four
  exits 2 publish_remote
  exits 0 audit

  # The approval from before the start has had its turn, even if the Git host forgets that.
  on_host update-ref refs/countersign-requests/1 "$replay"
  branch again && edit a 2 && push_past
  exits 11 audit
  on_host update-ref -d refs/heads/countersign-records
  exits 11 publish_remote
  says "was already used"
}

rules_stay_approved_wherever_their_records_are() {
  team github
  start_publisher
  (as carol && branch unrecorded && countersign -q trust renew --days 90 && push)
  approved unrecorded
  merge unrecorded
  (as carol && branch back && sed -i 's/"ref"/"branch"/' countersign.toml && push)
  approved back
  base=$(tip main)
  merge back
  exits 0 merged

  change carol one a 2
  approved one
  merge one
  exits 0 merged
  exits 0 audit
  exits 2 publish_remote

  on_host update-ref -d refs/countersign-requests/1
  exits 11 merged
  says "without the previous quorum"

  # A recorded plan shows that the gate is in use, so no later commit can be the start.
  exits 0 countersign ledger start
  says "$base"
}

a_rejection_holds_what_an_auto_approval_rule_would_publish() {
  team github
  countersign -q standing create values --env prod --until "$(date -u -d '9 days' +%F)" --object /ConfigMap/shop/a --version-field /data/value --class disruptive
  countersign -q standing sign values --key "$ROOT/bob/.ssh/id_ed25519" --digest "$(sha256sum standing-approvals/values/standing.json | cut -c 1-64)"
  push
  start_publisher
  change carol one a 2
  exits 0 check one carol
  countersign reject --pr 1 --reason "not today"
  merge one
  # Nor does a later commit take it along.
  branch later && push_past
  exits 11 publish_remote
  says "alice rejected the pull request"
  on_host update-ref refs/countersign-requests/1 refs/countersign-requests/1^
  exits 2 publish_remote
}
