# shellcheck shell=bash
# The generated workflows and scripts at work.

gitea() { "$PYTHON" "$TESTS/gitea.py" "$@"; }
status() { gitea api "$@" | jq .status; }
dispatch() { same "$(status alice-dev POST "repos/team/$1/actions/workflows/$2/dispatches" '{"ref": "main"}')" 204; }

# The last merge that was tried. Its mark must start no workflow.
marked() {
  git fetch -q origin countersign-merged
  git log -1 --format=%s FETCH_HEAD | grep -qF '[skip ci]'
  git log -1 --format=%P FETCH_HEAD | awk '{ print $NF }'
}

# try_merge PERSON FORCE [NUMBER]: the answer, once Gitea has examined the newest commit.
try_merge() {
  local answer
  for _ in {1..600}; do
    answer=$(gitea api "$1" POST "repos/team/shop/pulls/${3:-2}/merge" "{\"Do\": \"squash\", \"force_merge\": $2}")
    [[ $answer == *"try again later"* ]] || break
    sleep 0.5
  done
  echo "$answer"
}

# Logins differ from names here: alice is alice-dev.
serve_gitea() {
  serve gitea.py serve {alice,bob,carol,bot}-dev
  found "http://%s-dev:only-for-this-test@${URL#http://}/team/shop.git"
  scopes='["write:repository", "write:organization", "write:user"]'
  COUNTERSIGN_FORGE_TOKEN=$(gitea api alice-dev POST users/alice-dev/tokens "{\"name\": \"set-up\", \"scopes\": $scopes}" | jq -r .body.sha1)
  export COUNTERSIGN_FORGE_TOKEN
}

a_team_works_on_a_real_gitea() {
  serve_gitea
  for name in alice bob carol; do
    same "$(status $name-dev POST user/keys "$(jq -R '{title: "own", key: .}' "$ROOT/$name/.ssh/id_ed25519.pub")")" 201
  done
  set_up -q gitea --drift --approver alice-dev,bob=bob-dev,carol=carol-dev --fingerprint "$(fingerprint bob),$(fingerprint carol)"
  exits 1 protect
  says "does not have the pipeline yet"
  push
  exits 1 countersign -q doctor
  says "main does not require the check" "others than the applier can add to countersign-ledger" "secrets are missing"
  exits 0 protect
  says "not required yet"
  eval "$(grep 'git push' "$ROOT/said")"
  same "$(status alice-dev POST repos/team/shop/pulls '{"head": "try-countersign", "base": "main", "title": "Try"}')" 201
  exits 0 gitea work request
  exits 0 protect
  says Done
  exits 0 countersign doctor
  says "not checked: 0" "everybody's login on gitea is known"
  [ ! -e "$HOME/.local/state/countersign/keys/shop/ci-applier" ]

  change carol one a 2
  same "$(status carol-dev POST repos/team/shop/pulls '{"head": "one", "base": "main", "title": "One"}')" 201

  # Neither a request's job nor an administrator writes to a protected branch.
  read -r token secrets < <(gitea take)
  same "$secrets" "COUNTERSIGN_MASKING_KEY COUNTERSIGN_PLANNER_KEY GITEA_TOKEN GITHUB_TOKEN"
  git fetch -q
  for name in main countersign-ledger countersign-merged countersign-records; do
    commit=$(git commit-tree -p "origin/$name" -m More "origin/$name^{tree}")
    for remote in "http://job:$token@${URL#http://}/team/shop.git" origin; do
      exits 1 git push "$remote" "$commit:refs/heads/$name"
      says "pre-receive hook declined"
    done
  done
  # No developer gets a workflow into the repository that has the applier's key.
  exits 1 git push "http://carol-dev:only-for-this-test@${URL#http://}/team/shop-applier.git" HEAD:refs/heads/mine
  says "protected branch"

  (as carol && push)
  exits 1 gitea work request
  git fetch -q origin refs/countersign-pushes/2
  same "$(git log -1 --format=%b FETCH_HEAD | jq -r '.payload | @base64d | fromjson | .pushes[].pusher')" carol-dev
  # Gitea moves the request's ref in the background.
  for _ in {1..600}; do
    [ "$(git ls-remote origin refs/pull/2/head | cut -f 1)" != "$(tip one)" ] || break
    sleep 0.5
  done
  exits 0 try_merge alice-dev true
  says '"status": 405'
  exits 0 countersign status
  says "countersign approve --pr 2"
  # Her key for SSH has a passphrase, and is in no agent.
  cp "$HOME/.ssh/id_ed25519" "$ROOT/locked"
  ssh-keygen -q -p -a 1 -N "open sesame" -f "$ROOT/locked"
  ssh-keyscan -p 2222 127.0.0.1 >"$ROOT/known"
  git config --global core.sshCommand "ssh -F none -i $ROOT/locked -o IdentitiesOnly=yes -o UserKnownHostsFile=$ROOT/known"
  git config --global url.ssh://git@127.0.0.1:2222/team/shop.git.insteadOf "$URL/team/shop.git"
  exits 1 approve alice one "$URL/team/shop/pulls/2"
  says ssh-add
  SIGN=at_a_terminal exits 0 approve alice one "$URL/team/shop/pulls/2"
  says "Enter passphrase" "The check is running again"
  exits 0 gitea work request
  same "$(gitea api carol-dev GET repos/team/shop/issues/2/comments | jq '.body | length')" 1
  exits 0 try_merge carol-dev false
  says '"status": 200'

  dispatch shop-applier watch.yml
  exits 0 gitea work watch
  exits 0 gitea work merged
  says "Recorded plans/pr-2-one"
  same "$(marked)" "$(tip main)"
  dispatch shop-applier watch.yml
  exits 0 gitea work watch
  same "$(gitea api alice-dev GET repos/team/shop-applier/actions/runs | jq '[.body.workflow_runs[] | select(.path | startswith("merged"))] | length')" 1
  git pull -q
  # As `approve` does after a merge.
  git push -q origin "HEAD:refs/countersign-retry/$(tip main)"
  dispatch shop-applier watch.yml
  exits 0 gitea work watch
  exits 0 gitea work merged
  says "applied already"
  same "$(git ls-remote origin 'refs/countersign-retry/*')" ""
  countersign audit -o json >"$ROOT/audit"
  same "$(jq -c '.rows[] | select(.kind == "approved") | [.requester, .approvers, .result]' "$ROOT/audit")" '["carol",["alice"],"applied"]'
  dispatch shop-applier drift.yml
  exits 0 gitea work drift
  dispatch shop countersign-expire.yml
  exits 0 gitea work expire

  same "$(status alice-dev PATCH repos/team/shop/branch_protections/main '{"enable_push": true}')" 200
  exits 1 countersign -q doctor
  says "somebody can bypass the check" "Problems: 1,"
  lacks "has not seen the newest merge"
  remove_as_the_manual_says
}

# The steps of "Stop using Countersign". Afterwards the repository has nothing of it, and takes a push.
remove_as_the_manual_says() {
  shop() { gitea api alice-dev "$1" "repos/team/shop$2" | jq --exit-status 'select(.status < 300) | .body // []'; }
  for name in main countersign-{ledger,records,merged}; do shop DELETE "/branch_protections/$name"; done
  for name in $(shop GET /actions/secrets | jq -r '.[].name | select(startswith("COUNTERSIGN_"))'); do shop DELETE "/actions/secrets/$name"; done
  for id in $(shop GET /keys | jq '.[] | select(.title == "countersign" or .title == "countersign-read") | .id'); do shop DELETE "/keys/$id"; done
  shop DELETE -applier
  # shellcheck disable=SC2016
  sed -n '/^## Stop using Countersign/,/^In a cluster/p' "$TESTS/../../../docs/reference/operations.md" |
    sed -n '/```sh/,/```$/{/```/d;p}' >"$ROOT/steps"
  bash -e "$ROOT/steps"
  same "$(git ls-tree -r --name-only origin/main | xargs)" ".gitattributes manifests/a.yaml manifests/b.yaml"
  same "$(git cat-file -s origin/main:.gitattributes)" 0
  same "$(git ls-remote origin | grep -c countersign || true) $(git for-each-ref | grep -c countersign || true)" "0 0"
  same "$(shop GET /actions/secrets) $(shop GET /keys) $(shop GET /branch_protections)" "[] [] []"
  [ ! -e "$HOME/.local/state/countersign/keys/shop" ] && [ ! -e .git/countersign ]
}

gitea_plans_a_root_module_with_a_key_that_only_reads() {
  serve_gitea
  mkdir infra
  echo '# Nothing yet' >infra/main.tf
  countersign -q init --opentofu infra
  set_up -q gitea --drift
  push
  protect
  same "$(gitea api alice-dev GET repos/team/shop/keys | jq -c '[.body[] | [.title, .read_only]] | sort')" '[["countersign",false],["countersign-read",true]]'
  jobs=.gitea/countersign/applier
  same "$(grep -l LEDGER_KEY "$jobs"/* | xargs)" "$jobs/merged.yml $jobs/modules.yml"
  grep -x '    if: always()' "$jobs/merged.yml"
  same "$(sed '/name: Push the plans/,$d' "$jobs/modules.yml" | grep -c LEDGER_KEY)" 0
  branch one
  echo 'resource "terraform_data" "web" {}' >infra/main.tf
  push
  inputs="{\"ref\": \"main\", \"inputs\": {\"branch\": \"one\", \"commit\": \"$(tip one)\"}}"
  same "$(status alice-dev POST repos/team/shop-applier/actions/workflows/modules.yml/dispatches "$inputs")" 204
  exits 0 gitea work modules
  git fetch -q origin 'refs/countersign-requests/*:refs/countersign-requests/*'
  git grep -q terraform_data.web "$(git for-each-ref --format='%(refname)' refs/countersign-requests)"
}

gitea_names_the_pushers_that_no_job_has_seen() {
  serve_gitea
  countersign -q init
  enrol
  set_up -q gitea
  push
  protect
  git push -q origin HEAD:refs/heads/other
  # The jobs of both pushes are taken, and never run.
  change carol one a 2
  same "$(status carol-dev POST repos/team/shop/pulls '{"head": "one", "base": "main", "title": "One"}')" 201
  gitea take >/dev/null
  as bob
  git fetch -q
  git switch -q one
  edit b 2
  push
  gitea take >/dev/null
  # by_alice JSON: she changes the pull request.
  by_alice() { same "$(status alice-dev PATCH repos/team/shop/pulls/1 "$1")" 201; }
  pushers() {
    git fetch -q origin refs/countersign-pushes/1
    git log -1 --format=%b FETCH_HEAD | jq -r '.payload | @base64d | fromjson | .pushes[].pusher' | xargs
  }
  by_alice '{"state": "closed"}'
  by_alice '{"state": "open"}'
  exits 1 gitea work request
  lacks "No job has recorded"
  same "$(pushers)" "carol-dev bob-dev"

  # Deleting the record hides no author.
  git push -q origin :refs/countersign-pushes/1
  by_alice '{"body": "Edited"}'
  exits 1 gitea work request
  same "$(pushers)" "carol-dev bob-dev"

  # After a change of the base, the timeline lists Bob's commit as pushed by Alice.
  git push -q origin :refs/countersign-pushes/1
  by_alice '{"base": "other"}'
  by_alice '{"base": "main"}'
  exits 1 gitea work request
  says "No job has recorded who pushed"
  same "$(pushers)" ""
}

gitea_names_the_pull_request_of_a_merge_without_records() {
  serve_gitea
  countersign -q init
  enrol
  set_up -q gitea
  push
  change carol one a 2
  same "$(status carol-dev POST repos/team/shop/pulls '{"head": "one", "base": "main", "title": "One"}')" 201
  exits 0 try_merge carol-dev false 1
  says '"status": 200'
  git pull -q
  token=$(gitea api bot-dev POST users/bot-dev/tokens '{"name": "comments", "scopes": ["read:user", "read:repository", "write:issue"]}' | jq -r .body.sha1)
  export GITHUB_SERVER_URL=$URL GITHUB_API_URL=$URL/api/v1 GITHUB_REPOSITORY=team/shop-applier COUNTERSIGN_PROJECT=team/shop
  COUNTERSIGN_API_TOKEN=$token COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier exits 11 countersign ci merged --base HEAD^
  exits 0 gitea api carol-dev GET repos/team/shop/issues/1/comments
  says "Not everything is applied"
}

github_request() {
  runner one
  git push -q --force origin HEAD:refs/pull/1/merge
  workflow countersign pull_request "$(request_event one carol)" "$(git rev-parse HEAD)" COUNTERSIGN_PLANNER_KEY="$ROOT/ci-planner"
}

# by_hand COMMIT
by_hand() {
  workflow countersign-merged workflow_dispatch "{\"inputs\": {\"commit\": \"$1\"}}" "$(tip main)" COUNTERSIGN_APPLIER_KEY="$ROOT/ci-applier"
}

the_workflows_of_github_run() {
  serve_github
  team github --drift
  exits 0 github_push
  says "has no keys yet"
  exits 1 countersign -q doctor
  says "main does not require the check"
  protect
  facts '{"passed": "check"}'
  protect
  exits 0 countersign doctor
  says "not checked: 0"
  same "$(gh api repos/team/shop/rulesets --jq length) $(gh api repos/team/shop/keys --jq length)" "3 1"

  same "$(gh api repos/team/shop/environments/countersign-read/deployment-branch-policies --jq '.branch_policies[].name')" main

  change carol one a 2
  exits 1 github_request
  approve bob one
  exits 0 github_request
  same "$(gh api repos/team/shop/issues/1/comments --jq length)" 1
  merge one
  exits 1 github_push
  exits 0 github_push COUNTERSIGN_APPLIER_KEY="$ROOT/ci-applier"
  says "Recorded plans/pr-1-one"
  exits 0 workflow countersign-expire schedule '{}' "$(tip main)"
  exits 0 workflow countersign-drift schedule '{}' "$(tip main)"
  same "$(marked) $(grep -c dispatches "$ROOT/writes")" "$(tip main) 0"

  # A merge by a workflow's token starts nothing.
  change carol two b 2
  exits 11 check two 'dependabot[bot]'
  approve bob two
  facts '{"pull": {"merged": true, "merged_by": {"login": "github-actions[bot]"}}}'
  runner two
  git push -q --force origin HEAD:refs/pull/1/merge
  event=$(request_event two 'dependabot[bot]' | jq '.pull_request.user.type = "Bot" | .number = 2')
  exits 0 workflow countersign pull_request "$event" "$(git rev-parse HEAD)"
  merge two
  exits 0 workflow countersign-expire schedule '{}' "$(tip main)"
  same "$(grep -c countersign-merged.yml/dispatches "$ROOT/writes")" 2
  exits 0 by_hand ""
  says "Recorded plans/pr-2-two"
  exits 1 by_hand "$(tip two)"
  says "no merge into the protected branch"
  as alice
  git pull -q

  facts '{"deploy_keys": false}'
  exits 1 countersign -q doctor
  says "the applier has no deploy key that writes"
  facts '{"deploy_keys": true}'

  gh api repos/team/shop/keys --silent -f title=requests -f key=other -F read_only=false
  gh secret set COUNTERSIGN_APPLIER_KEY --repo "$GH_HOST/team/shop" --body other
  gh api repos/team/shop/environments/countersign-read/deployment-branch-policies --silent -f name='*'
  exits 1 countersign -q doctor
  says "the environment countersign-read is not limited to main"
  says "these can all write to the ledger: countersign, requests" "delete COUNTERSIGN_APPLIER_KEY"
}

# Three merges of one file start no workflow. The second is a rebase, with its edit, plan and signature as commits.
github_applies_waiting_merges_one_by_one() {
  export RECORDS=branch
  serve_github
  team github
  protect
  start=$(tip main)
  for value in 2 3 4; do
    change carol "to-$value" a $value
    exits 11 check "to-$value" carol
    approve bob "to-$value"
    if [ $value = 3 ]; then
      facts "$(git -C "$ROOT/remote.git" rev-list main..to-3 | jq -Rn '{brought_by: ([{(inputs): 3}] | add)}')"
      git -C "$ROOT/remote.git" branch --force main to-3
    else
      merge "to-$value"
    fi
  done

  JOB_CONTEXT="{\"GITHUB_API_URL\": \"$URL/nowhere\"}" exits 1 by_hand ""
  says "earlier merges wait for the next job"
  same "$(marked)" "$start"
  exits 0 by_hand ""
  same "$(grep -o 'Recorded plans/to-.' "$ROOT/said" | cut -d / -f 2 | xargs)" "to-2 to-3 to-4"
  same "$(marked)" "$(tip main)"
  exits 0 by_hand "$(tip to-3)"
  says "applied already"
}

a_comment_needs_no_project_and_no_secret() {
  serve_github
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  for forge in gitlab gitea github; do
    git clean -qfd
    countersign -q ci setup $forge --comment-only --program "$ROOT/program"
    if [ $forge = gitlab ]; then
      "$PYTHON" "$TESTS/gitlab.py" countersign >"$ROOT/gitlab.sh"
    else
      same "$(git status --porcelain -uall)" "?? .$forge/workflows/countersign.yml"
      actionlint ".$forge/workflows/countersign.yml"
      same "$(grep -c 'secrets\.' ".$forge/workflows/countersign.yml" || true)" 0
    fi
  done
  same "$(zizmor --quiet --offline --format json --no-exit-codes .github/workflows/countersign.yml | jq -c '[.[].ident]')" '[]'
  push
  same "$(tip countersign-ledger)" ""

  change carol one a 2
  for _ in first second; do
    runner one
    git push -q --force origin HEAD:refs/pull/1/merge
    exits 0 workflow countersign pull_request "$(request_event one carol)" "$(git rev-parse HEAD)"
  done
  exits 0 gh api repos/team/shop/issues/1/comments --jq '"\(length) comment: \(.[0].body)"'
  says "1 comment" "ConfigMap shop/a"
  CI_PROJECT_DIR=$PWD exits 0 bash "$ROOT/gitlab.sh"
  grep -q "ConfigMap shop/a" countersign.md

  as alice
  set_up -q github
  grep -q "ci request" .github/workflows/countersign.yml
  exits 1 countersign ci setup github --comment-only --program "$ROOT/program"
  says "requires signatures"
}

a_comment_keeps_only_verified_downloads() {
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  mkdir overlay
  echo 'resources: []' >overlay/kustomization.yaml
  push
  countersign -q ci setup github --comment-only --program "$ROOT/program"
  local workflow=.github/workflows/countersign.yml
  actionlint $workflow
  same "$(grep -o 'actions/cache/[a-z]*' $workflow | xargs)" "actions/cache/restore actions/cache/save"
  same "$(grep -c -e 'path: .*/downloads$' -e 'COUNTERSIGN_DOWNLOADS: .*/downloads$' $workflow)" 3
  git clean -qfd
  countersign -q ci setup gitlab --comment-only --program "$ROOT/program"
  grep -q 'paths: \[.countersign-downloads\]' .gitlab/countersign.yml
  exits 0 "$PYTHON" "$TESTS/gitlab.py" countersign
  says "export COUNTERSIGN_DOWNLOADS="
}

the_workflows_plan_and_check_a_root_module() {
  serve_github
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  mkdir infra
  echo '# Nothing yet' >infra/main.tf
  countersign -q init --opentofu infra
  enrol
  set_up -q github
  push
  branch one
  echo 'resource "terraform_data" "web" {}' >infra/main.tf
  push
  request_event one alice >/dev/null
  git -C "$ROOT/bob/shop" pull -q
  exits 0 workflow countersign-modules workflow_dispatch "{\"inputs\": {\"branch\": \"one\", \"commit\": \"$(tip one)\"}}" \
    "$(tip main)" COUNTERSIGN_PLANNER_KEY="$ROOT/ci-planner" COUNTERSIGN_MASKING_KEY="$ROOT/masking"
  exits 0 approve bob one
  says terraform_data.web
  exits 0 github_request
}

# gitlab_job JOB ENVIRONMENT, with the variables that the project has for that environment. Then shows Git's password.
gitlab_job() {
  local pair
  for pair in $(gitlab /variables | jq -r --arg own "countersign/$2" \
    '.[] | select(.environment_scope == $own or .environment_scope == "countersign/*") | "\(.key)=\(.value)"'); do export "${pair?}"; done
  export GITLAB_CI=true CI_SERVER_URL=$URL CI_PROJECT_PATH=team/shop CI_PROJECT_DIR=$PWD
  git config --global "url.$ROOT/remote.git.insteadOf" "http://oauth2@${URL#http://}/team/shop.git"
  git remote set-url origin "$ROOT/none"
  "$PYTHON" "$TESTS/gitlab.py" "$1" >"$HOME/job"
  echo "echo url=http://oauth2@${URL#http://} | git credential fill" >>"$HOME/job"
  PATH=${PATH#*:} bash "$HOME/job"
}

# gitlab_request PUSHER [TARGET]
gitlab_request() {
  runner
  git switch -q --detach origin/one
  export CI_MERGE_REQUEST_IID=1 CI_MERGE_REQUEST_SOURCE_PROJECT_PATH=team/shop CI_MERGE_REQUEST_PROJECT_PATH=team/shop GITLAB_USER_LOGIN=$1
  export CI_MERGE_REQUEST_SOURCE_BRANCH_NAME=one CI_MERGE_REQUEST_TARGET_BRANCH_NAME=${2:-main}
  CI_COMMIT_SHA=$(git rev-parse HEAD) gitlab_job countersign request
}

gitlab_main() {
  runner
  before=$(git rev-parse HEAD^)
  [ "${CI_PIPELINE_SOURCE:-}" != web ] || before=$(printf '0%.0s' {1..40})
  CI_COMMIT_BRANCH=main CI_COMMIT_BEFORE_SHA=$before gitlab_job "$@"
}

the_jobs_of_gitlab_run() {
  serve_gitlab
  facts '{"passed": "check"}'
  # As in a new project.
  gitlab /protected_branches --data '{"name": "main", "push_access_level": 40, "allow_force_push": false}'
  team gitlab --drift
  exits 1 countersign -q doctor
  says "somebody can bypass the check" "merges can be applied out of order"
  protect
  protect
  exits 0 countersign doctor
  says "not checked: 0"

  change carol one a 2
  exits 11 gitlab_request carol
  # Against this target, which has the edit already, there would be nothing to approve.
  git -C "$ROOT/remote.git" branch release one
  exits 11 gitlab_request carol release
  approve alice one
  # Somebody's own note with our mark stays as it is.
  gitlab /merge_requests/1/notes --data '{"body": "<!-- countersign -->", "author": {"id": 1}}'
  exits 0 gitlab_request alice
  says password=token-of-level-30
  same "$(gitlab /merge_requests/1/notes | jq -c 'map(.body | contains("may be merged"))')" "[true,false]"

  # A train with squash does not have the request's commits. A variable of the type file is open to all.
  (
    runner
    git merge -q --squash origin/one
    git -c user.name=forge -c user.email=forge@example.com commit -q -m Squashed
    export GITLAB_CI=true CI_MERGE_REQUEST_EVENT_TYPE=merge_train CI_MERGE_REQUEST_TARGET_BRANCH_NAME=main CI_MERGE_REQUEST_IID=1
    CI_MERGE_REQUEST_SOURCE_BRANCH_SHA=$(tip one) exits 0 countersign ci request
    says "as approved in plans/pr-1-one"
    install -m 666 "$ROOT/ci-planner" "$HOME/variable"
    edit b 2
    COUNTERSIGN_PLANNER_KEY=$HOME/variable exits 0 countersign plan --name other
  )

  merge one
  exits 0 gitlab_main "countersign merged" apply
  says "Recorded plans/pr-1-one" password=token-of-level-40
  CI_PIPELINE_SOURCE=web exits 0 gitlab_main "countersign merged" apply
  says "applied already"
  exits 0 gitlab_main "countersign expire" request
  exits 0 gitlab_main "countersign drift" read

  gitlab /variables/COUNTERSIGN_LEDGER_TOKEN --request PUT --data '{"protected": false}'
  exits 1 countersign -q doctor
  says "replace COUNTERSIGN_LEDGER_TOKEN"
}

# GitLab cancels a waiting job when a newer pipeline comes, and starts none for `[skip ci]`.
gitlab_applies_merges_whose_jobs_never_ran() {
  serve_gitlab
  team gitlab
  protect
  mark() { git ls-remote origin refs/countersign-merged/last | cut -f 1; }
  same "$(mark)" "$(tip main)"
  for value in 2 3 4; do
    change carol "to-$value" a $value
    exits 11 check "to-$value" carol
    approve bob "to-$value"
    if [ $value = 3 ]; then
      facts "$(git -C "$ROOT/remote.git" rev-list main..to-3 | jq -Rn '{brought_by: ([{(inputs): 3}] | add)}')"
      git -C "$ROOT/remote.git" branch --force main to-3
      # A direct push fails the job, and holds no later merge back.
      change carol direct b 9
      git -C "$ROOT/remote.git" branch --force main direct
    else
      merge "to-$value"
    fi
  done
  exits 11 gitlab_main "countersign merged" apply
  says "this is about the merge $(tip direct)"
  same "$(grep -o 'Recorded plans/pr-.' "$ROOT/said" | cut -d / -f 2 | xargs)" "pr-1 pr-2 pr-3"
  same "$(mark) $(tip countersign-merged)" "$(tip main) "
  exits 0 gitlab_main "countersign merged" apply
  same "$(grep -c '^Merge ' "$ROOT/said")" 1
}

# queue FIRST SECOND: the check of the second entry.
queue() {
  runner "$1"
  jq -n --arg ahead "$(git rev-parse HEAD)" '{merge_group: {base_sha: $ahead, base_ref: "refs/heads/main"}}' >../event.json
  git -c user.name=forge -c user.email=forge@example.com merge -q --no-ff -m Second "origin/$2"
  GITHUB_EVENT_PATH=../event.json countersign ci request
}

a_queue_sees_the_unapproved_request_ahead() {
  export RECORDS=branch
  team github
  change carol one a 2
  change carol two b 2
  exits 11 check one carol
  exits 11 check two carol
  approve bob two
  exits 11 queue one two
  says manifests/a.yaml
  approve bob one
  exits 0 queue one two

  # A late job does not bring a deleted branch back.
  change carol gone b 3
  request_event gone carol >"$ROOT/late.json"
  (
    runner gone
    git push -q origin :gone
    GITHUB_EVENT_PATH=$ROOT/late.json COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner exits 11 countersign ci request
    same "$(tip gone)" ""
  )

  # What `ci merged` would refuse does not pass the queue.
  as carol
  branch workflow
  echo "# more" >>.github/workflows/countersign.yml
  push
  exits 16 queue workflow two
  says "both the configuration and a target"
}
