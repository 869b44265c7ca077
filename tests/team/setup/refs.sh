# shellcheck shell=bash
# shellcheck disable=SC2329 # `exits` and `rules` call functions by their names.
# Pull requests whose plans and signatures are in their refs.

remote() { git -C "$ROOT/remote.git" "$@"; }
open_refs() { remote for-each-ref --format='%(refname:lstrip=2)' refs/countersign-requests | xargs; }
forge() { git -c user.name=forge -c user.email=forge@example.com "$@"; }
squash() (runner && forge merge -q --squash "origin/$1" >/dev/null && forge commit -q -m "$1" && git push -q origin main ":$1")
sign() { exits 11 check "$1" "${3:-carol}" && exits 0 approve "${2:-bob}" "$1"; }
reject() (as "$1" && countersign reject --pr "$2" --reason "not today")
land() { squash "$1" && exits 0 merged; }

# rules BRANCH COMMAND...: alice changes the configuration with bob's approval.
rules() {
  as alice && branch "$1"
  "${@:2}"
  push
  sign "$1" bob alice
  land "$1"
}

an_approval_outlasts_a_rebase_and_its_ref() {
  team github
  start=$(tip main)
  change carol one a 2
  pushed=$(tip one)
  exits 1 countersign approve --pr one
  says "wait for the check"
  exits 11 check one carol
  grep -F 'countersign approve --pr 1' "$ROOT/comment.md"
  exits 0 countersign status
  says "#1 one: waiting"
  approve bob one 1
  same "$(tip one)" "$pushed"

  change alice two b 2
  sign two bob alice
  land two
  as carol && branch one && edit a 2 && git commit -qam Again && git push -qf origin one
  exits 0 check one carol
  git worktree add -q --detach ../trusted origin/main
  exits 0 countersign --trusted ../trusted verify --pr
  same "$(git status --porcelain)" ""
  squash one
  signed=$(remote rev-parse refs/countersign-requests/1)
  exits 0 merged
  says "Recorded plans/pr-1-one"
  same "$(open_refs)$(remote ls-tree main plans)" ""
  recorded=$(tip countersign-records)
  exits 0 merged
  says "applied already"
  same "$(tip countersign-records)" "$recorded"

  as alice && branch main
  exits 0 countersign log
  says pr-1-one bob
  exits 0 countersign audit --since "$start"
  says pr-1-one pr-2-two

  # The same edit again needs a new signature, also with a copy of the old records.
  change carol back a 1
  sign back
  land back
  change carol again a 2
  remote update-ref "refs/countersign-requests/$(number again)" "$signed"
  exits 11 check again carol
  squash again
  exits 11 merged
}

a_rejection_holds_until_its_signer_withdraws_it() {
  team github
  change carol one a 2
  sign one
  reject alice 1
  exits 12 check one carol
  as carol && edit a 3 && push
  exits 12 check one carol
  exits 0 approve bob one
  says "Rejected by alice" "not today"
  exits 12 check one carol
  grep -F "not today" "$ROOT/comment.md"

  # It is about this pull request, and no other.
  change carol two b 2
  remote update-ref "refs/countersign-requests/$(number two)" refs/countersign-requests/1
  sign two
  exits 0 check two carol
  reject carol 2
  exits 12 check two carol
  exits 0 approve carol two
  exits 0 check two carol

  squash one
  exits 12 merged
  says "countersign approve --pr 1"
  lacks Receipt:
  exits 0 approve alice one 1
  says "run the job"
  exits 0 merged
  says "Recorded plans/pr-1-one"
}

two_people_who_sign_at_once_both_count() {
  team github
  rules two countersign -q trust quorum prod --require approver=2
  change carol one a 2
  exits 11 check one carol
  # Alice signs between bob's fetch and his push.
  cat >"$ROOT/receive" <<END
#!/bin/sh
if mkdir "$ROOT/once" 2>/dev/null; then
  HOME=$ROOT/alice countersign -C "$ROOT/alice/shop" approve --pr 2 --digest $(digests one) </dev/null >&2
fi
exec git receive-pack "\$@"
END
  git -C "$ROOT/bob/shop" config remote.origin.receivepack "sh $ROOT/receive"
  approve bob one 2
  exits 0 check one carol
}

a_queue_finds_its_pull_requests_by_their_diffs() {
  team github
  as carol && branch long
  printf 'echo %s\n' one a b c two >deploy.sh
  push && sign long && land long
  for pair in first:s/one/three/ second:s/two/four/ twin:s/two/four/ other:s/two/five/; do
    as carol && branch "${pair%:*}" && sed -i "${pair#*:}" deploy.sh && git commit -qam "$pair" && push
    exits 11 check "${pair%:*}" carol
  done
  approve bob second
  approve bob other
  runner first
  forge merge -q --no-ff -m Second origin/second
  echo '{"merge_group": {"base_ref": "refs/heads/main"}}' >../event.json
  GITHUB_EVENT_PATH=../event.json exits 11 countersign ci request
  approve bob first
  GITHUB_EVENT_PATH=../event.json exits 0 countersign ci request
  git push -q origin main
  COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier exits 0 countersign ci merged --base HEAD~2
  same "$(open_refs)" "$(number twin) $(number other)"
}

a_job_that_runs_again_has_the_newest_rules() {
  team github
  change carol one a 2
  sign one alice
  runner one
  git switch -q --detach
  request_event one carol >../event.json
  again() (cd "$old" && GITHUB_EVENT_PATH=../event.json COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner countersign ci request)
  old=$PWD
  exits 0 again
  git clean -qfd
  id=$(remote archive refs/countersign-requests/1 plans/pr-1-one-change/approvals | tar -xO | jq -r '.payload | @base64d | fromjson.predicate.approvalId')
  rules revoke countersign -q trust revoke "$id"
  exits 12 again
  says revoked

  # After the merge, it leaves the records for the applier.
  approve bob one
  merge one
  (cd "$old" && git clean -qfd)
  exits 0 again
  exits 0 merged
}

a_job_for_an_older_commit_leaves_the_comment_and_the_plans() {
  serve_github
  team github
  export GITHUB_ACTIONS=true GITHUB_API_URL=$URL/api/v3 GITHUB_SERVER_URL=$URL GITHUB_REPOSITORY=team/shop COUNTERSIGN_API_TOKEN=none
  comment() { gh api repos/team/shop/issues/1/comments --jq '.[].body'; }
  change carol one a 2
  runner one
  git switch -q --detach
  request_event one carol >../event.json
  old=$PWD
  (as carol && edit a 3 && push)
  exits 11 check one carol
  newest=$(comment)
  [[ $newest == *"Needs 1 signature"* ]]
  plans=$(remote rev-parse refs/countersign-requests/1)

  cd "$old" || return
  GITHUB_EVENT_PATH=../event.json COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner exits 13 countersign ci request --comment ../late.md
  says "No comment is posted"
  same "$(comment) $(remote rev-parse refs/countersign-requests/1)" "$newest $plans"
  exits 0 cat ../late.md
  lacks plan_stale
}

of_two_signed_duplicates_the_merged_commit_decides() {
  team github
  for name in one two; do
    as carol && branch $name && edit a 2 && git commit -qam "Edit $name" && git push -q origin HEAD
    sign $name
  done
  remote update-ref refs/heads/main "$(tip one)"
  exits 0 merged
  says "Recorded plans/pr-1-one"
}

a_merge_fetches_older_refs_only_if_no_new_one_has_it() {
  team github
  change carol old a 2
  sign old
  for closed in $(seq 2 60); do
    echo "closed-$closed" >>"$ROOT/requests"
    echo "create refs/countersign-requests/$closed refs/countersign-requests/1"
  done | remote update-ref --stdin
  change carol new b 2
  sign new
  # apply_and_count BRANCH: how many plans its job has applied, and how many refs of others it has fetched.
  apply_and_count() (
    squash "$1" && runner
    COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier countersign ci merged --base HEAD^ | grep -c "^Recorded plans/pr-$(number "$1")-$1"
    git for-each-ref refs/countersign-requests | wc -l
  )
  same "$(apply_and_count new | xargs)" "1 49"
  same "$(apply_and_count old | xargs)" "1 59"
}

one_command_approves_from_any_directory() {
  serve_github
  team github
  unset COUNTERSIGN_FORGE_URL
  change carol one a 2
  exits 11 check one carol
  as bob
  digest=$(digests one)
  # shellcheck disable=SC2016 # With -G, ssh only prints its settings.
  printf '[ "$1" != -G ] || exit; echo >>%s/connections; eval "$2"\n' "$ROOT" >"$ROOT/ssh"
  git config --global "url.host:$ROOT/remote.git.insteadOf" "$URL/team/shop.git"
  export GIT_SSH_COMMAND="sh $ROOT/ssh" GIT_SSH_VARIANT=simple
  cd /
  exits 0 countersign approve "$URL/team/shop/pull/1/files" --digest "$digest"
  says "First use" "ConfigMap shop/a" "The check is running again"
  same "$(wc -l <"$ROOT/connections") $(cat "$ROOT/writes")" "2 POST /actions/runs/5/rerun"
  exits 0 check one carol

  # A run that is too old, or not finished.
  facts '{"can_rerun": false, "pull": {"body": "Mine"}}'
  exits 0 countersign reject "$URL/team/shop/pull/1" --reason "not today"
  lacks "First use"
  exits 0 gh api repos/team/shop/pulls/1 --jq .body
  says Mine "<!-- countersign"
  unset GH_ENTERPRISE_TOKEN
  exits 1 countersign reject "$URL/team/shop/pull/1" --reason "not today"
  says "still allows the merge" "$URL/team/shop/pull/1/checks"
  exits 0 countersign approve "$URL/team/shop/pull/1" --digest "$digest"
  says "$URL/team/shop/pull/1/checks"
  exits 0 check one carol

  change carol fork b 2
  remote update-ref refs/pull/9/head fork
  remote branch -q -D fork
  exits 1 countersign approve "$URL/team/shop/pull/9"
  says "comes from a fork" "somebody with write access"

  # The remembered approvers must have agreed to new ones.
  person dave
  person mallory
  (rules dave countersign -q trust add dave --key "$ROOT/dave/.ssh/id_ed25519.pub" --role approver)
  exits 0 countersign approve "$URL/team/shop/pull/1" --digest "$digest"
  (as alice && branch main && countersign -q trust add mallory --key "$ROOT/mallory/.ssh/id_ed25519.pub" --role approver && push)
  exits 17 countersign approve "$URL/team/shop/pull/1" --digest "$digest"
  says "remembered approvers" "without the previous quorum"
}

whoever_retries_a_job_of_gitlab_is_no_author() {
  serve_gitlab
  team gitlab
  change carol one a 2
  facts '{"pusher": "carol"}'
  retried_by_bob() (
    runner && git switch -q --detach origin/one
    export GITLAB_CI=true CI_SERVER_URL=$URL CI_PROJECT_PATH=team/shop CI_MERGE_REQUEST_SOURCE_PROJECT_PATH=team/shop CI_PIPELINE_ID=1
    export CI_MERGE_REQUEST_IID=1 CI_MERGE_REQUEST_SOURCE_BRANCH_NAME=one CI_MERGE_REQUEST_TARGET_BRANCH_NAME=main GITLAB_USER_LOGIN=bob
    CI_COMMIT_SHA=$(git rev-parse HEAD) COUNTERSIGN_API_TOKEN=none COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner countersign ci request
  )
  # The first job never ran.
  exits 11 retried_by_bob
  exits 0 approve bob one 1
  grep -x "POST /jobs/5/retry" "$ROOT/writes"
  exits 0 retried_by_bob
}

an_expired_approval_ends_the_check_without_a_commit() {
  serve_github
  team github
  change carol one a 2
  exits 11 check one carol
  pushed=$(tip one)
  unsigned=$(git -C "$ROOT/remote.git" rev-parse refs/countersign-requests/1)
  approve bob one 1
  facts '{"passed": "check", "can_rerun": false}'
  exits 0 workflow countersign-expire schedule '{}' "$(tip main)"
  says "No approval"
  git -C "$ROOT/remote.git" update-ref refs/countersign-requests/1 "$unsigned"
  expired approve bob one 1
  exits 0 workflow countersign-expire schedule '{}' "$(tip main)"
  grep -x "POST /check-runs" "$ROOT/writes"
  same "$(tip one)" "$pushed"

  # Merged all the same, it is signed again where it was.
  squash one
  exits 12 merged
  exits 0 countersign status --requests
  says "#1 one" "merged, and not applied"
  approve bob one 1
  exits 0 merged
}

an_emergency_is_reviewed_in_its_pull_request() {
  team github
  rules allow countersign -q trust emergency prod --role approver
  change carol one a 2
  exits 11 check one carol
  digest=$(digests one)
  approve carol one 2 --emergency --reason "the shop is down"
  land one
  says "countersign approve --pr 2"
  as bob && branch main
  exits 0 countersign approve --pr 2 --digest "$digest"
  exits 0 countersign status
  lacks EMERGENCY
  exits 0 countersign status plans/pr-2-one
  says "plans/pr-2-one: applied"
  git update-ref -d refs/remotes/origin/countersign-records
  exits 0 countersign status plans/one
  says "plans/pr-2-one: applied"
  exits 0 countersign review plans/pr-2-one
  says "It was merged" ConfigMap
  change carol two b 2
  sign two
  land two
  same "$(open_refs)" ""
  branch main
  same "$(countersign audit -o json | jq -r '.rows[] | select(.kind == "emergency") | .review.state')" "done"
}

a_project_switches_with_pull_requests_open() {
  RECORDS=branch team github
  change carol signed a 2
  sign signed
  change carol waiting b 2
  exits 11 check waiting carol
  change carol edited c 2
  exits 11 check edited carol
  set_up -q github
  same "$(git status --porcelain)" ""
  switch() { sed -i 's/"branch"/"ref"/' countersign.toml && set_up -q github; }
  rules switch switch

  exits 0 check signed carol
  land signed
  pushed=$(tip waiting)
  exits 11 check waiting carol
  as bob && git fetch -q && git switch -q waiting
  exits 0 countersign approve --push --digest "$(digests waiting)"
  same "$(tip waiting)" "$pushed"
  exits 0 check waiting carol
  land waiting
  says "Recorded plans/waiting"

  as carol && git pull -q origin edited && edit c 3 && push
  exits 13 check edited carol
  says "git rm -r plans/edited plans/edited-change"
  git rm -qr plans/edited plans/edited-change && push
  sign edited
  land edited
  branch main
  exits 0 countersign audit
}

a_ref_cannot_hide_what_the_branch_has() {
  team github
  change carol one a 2
  sign one
  # A controller that deploys the whole repository would apply this file.
  approval=$(remote ls-tree -r --name-only refs/countersign-requests/1 | grep approvals/)
  as carol
  mkdir -p "${approval%/*}"
  echo '{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "mine"}}' >"$approval"
  push
  squash one
  exits 11 merged
  lacks Receipt:
}

# into_ref NUMBER COMMAND...: somebody with push access edits the records of a pull request.
into_ref() (
  runner && git fetch -q origin "refs/countersign-requests/$1" && git switch -q --detach FETCH_HEAD
  "${@:2}"
  git add -A && forge commit -qm Edit && git push -q origin "HEAD:refs/countersign-requests/$1"
)

a_ref_adds_no_plan_to_a_merge_and_its_damage_can_be_mended() {
  team github
  start=$(tip main)
  edit b 9 && push
  branch keep
  countersign -q plan --base "$start" --name keep
  HOME=$ROOT/bob countersign -q approve plans/keep --digest "$(sha256sum <plans/keep/plan.json | cut -c 1-64)"
  change carol one a 2
  sign one
  into_ref 1 cp -r "$ROOT/alice/shop/plans/keep" plans
  whole=$(remote rev-parse refs/countersign-requests/1)
  into_ref 1 rm plans/pr-1-one/plan.json
  squash one
  exits 11 merged
  lacks Receipt:
  remote update-ref refs/countersign-requests/1 "$whole"
  exits 0 merged
  says "Recorded plans/pr-1-one"
  lacks "Recorded plans/keep"
}

web() {
  cat >manifests/web.yaml <<END
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: $1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: main, image: "registry.example/web:$2"${3:-}}]
END
}
sign_from() { printf '\n[environments.prod]\nsign-from = "outage"\n' >>countersign.toml; }

only_what_is_dangerous_or_unknown_needs_a_signature() {
  team github
  as carol && branch web && web 3 1.0 && push
  sign web
  land web
  rules less sign_from

  as carol && branch tag && web 3 1.1 && push
  exits 0 check tag carol
  grep -F "This change is not signed" "$ROOT/comment.md"
  reject bob tag
  exits 12 check tag carol
  as bob
  countersign approve --pr tag
  exits 0 check tag carol
  land tag
  branch main
  same "$(countersign audit -o json | jq -c '.rows[-1] | [.kind, .approvers, .result]')" '["unsigned",[],"applied"]'
  exits 0 countersign log
  says "Not signed"

  # needs_people BRANCH REASON COMMAND...
  needs_people() {
    as carol && branch "$1" && "${@:3}" && push
    exits 11 check "$1" carol
    says "$2"
  }
  write() { echo "$2" >>"$1"; }
  needs_people zero "has the class outage" web 0 1.1
  needs_people secret secret-access web 3 1.1 ', envFrom: [{secretRef: {name: db}}]'
  needs_people open exposure write manifests/open.yaml '{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 80}]}}'
  needs_people role privilege write manifests/role.yaml '{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: web, namespace: shop}, rules: [{apiGroups: [""], resources: [pods], verbs: [delete]}]}'
  needs_people kind "what its controller will do" write manifests/new.yaml '{apiVersion: example.com/v1, kind: Wipe, metadata: {name: all, namespace: shop}}'
  needs_people comment "changes no object" write manifests/a.yaml '# a marker for a controller'
  needs_people script deploy.sh write deploy.sh 'kubectl delete namespace shop'
  needs_people rule countersign.toml write countersign.toml '# more'

  # The applier does not take the check's word for the class.
  remote update-ref -d "refs/countersign-requests/$(number zero)"
  squash zero
  exits 11 merged
  says "has the class outage"
}

one_command_sets_up_signing_only_what_is_dangerous() {
  team github --sign-from outage
  change carol one a 2
  exits 0 check one carol
  grep -F "This change is not signed" "$ROOT/comment.md"

  as alice
  set_up -q github
  same "$(git status --porcelain)" ""
  set_up -q github --sign-from disruptive
  same "$(grep '^sign-from' countersign.toml)" 'sign-from = "disruptive"'
  sed -i '/^sign-from/d; s/^records = "ref"/records = "branch"/' countersign.toml
  exits 1 set_up github --sign-from outage
  says "this project commits its plans"
}

# requires_review HOST WARNING
requires_review() {
  "serve_$1"
  facts '{"passed": "check"}'
  team "$1"
  protect
  rules less sign_from
  branch main
  exits 1 countersign -q doctor
  says "that nobody has reviewed"
  countersign -q ci setup "$1" --program "$ROOT/program"
  exits 0 protect
  says "$2"
  exits 0 countersign doctor
  says "main requires a review"
}

github_must_review_what_nobody_signs() { requires_review github "create and approve pull requests' is turned off"; }

gitlab_must_review_what_nobody_signs() {
  requires_review gitlab "affects other workflows: a merge request needs an approval"
  facts '{"free": true}'
  exits 1 protect
  says "cannot require a review"
}

an_encrypted_manifest_is_signed_by_its_digest() {
  team github
  rules less sign_from
  encrypt() { printf '\0GITCRYPT\0\377%s' "$1" >manifests/secret.yaml; }
  as carol && branch new && encrypt one && push
  exits 11 check new carol
  says manifests/secret.yaml
  sign new
  land new

  as carol && branch both && encrypt two && web 3 1.0 && push
  sign both
  as carol && encrypt three && push
  exits 11 check both carol
  sign both
  land both
  branch main
  exits 0 countersign audit

  as carol && branch sample
  printf '%s\n' 'Fill this in:' '```yaml' 'apiVersion: v1' 'kind: Secret' 'stringData:' '  mode: not-for-plans' '```' >manifests/README.md
  printf '%s\n' 'Or this:' '```yaml' 'secretGenerator:' '- literals: [mode=not-for-plans]' '```' >manifests/kustomize.md
  push
  exits 11 check sample carol
  exits 1 grep not-for-plans "$ROOT/comment.md"
  exits 1 remote grep not-for-plans "refs/countersign-requests/$(number sample)"
  sign sample
  land sample

  as carol && branch wide && iconv -t UTF-16 manifests/a.yaml >manifests/wide.yaml && push
  exits 1 check wide carol
  says "not UTF-8"
}

a_later_entry_hides_no_recorded_push_from_the_audit() {
  team github
  change carol one a 2
  sign one
  as alice && branch main
  echo 'kubectl delete namespace shop' >deploy.sh
  git add -A && git commit -qm Push && git push -q origin main
  exits 11 merged
  git revert --no-edit HEAD && git push -q origin main
  squash one
  (runner && COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier countersign ci merged --base HEAD~3)
  branch main
  exits 11 countersign audit
  same "$(countersign audit -o json | jq -c '[.rows[-3:][].kind]')" '["uncovered","uncovered","approved"]'
}

the_audit_finds_a_rollback_to_before_the_key() {
  team github
  old=$(git rev-parse HEAD^) set_up=$(git rev-parse HEAD)
  change carol one a 2
  sign one
  land one
  as alice && branch main
  exits 0 countersign audit
  # Its first parent knows no applier, and its files are those from before the pull request.
  merged=$(tip main)
  git push -q origin "$(git commit-tree -m Back -p "$old" -p "$merged" "$set_up^{tree}"):main"
  branch main
  exits 11 countersign audit
  says "it leads past the recorded merge $merged"
}

a_job_without_the_api_takes_a_rebased_pull_request_whole() {
  export RECORDS=branch
  team github
  as carol && branch one && edit a 2 && git commit -qam First && edit b 2 && push
  sign one
  (runner && git push -q origin origin/one:main)
  runner
  echo '{"repository": {"full_name": "team/shop", "default_branch": "main"}}' >../event.json
  GITHUB_EVENT_PATH=../event.json COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier exits 0 countersign ci merged
  says "Recorded plans/one"
}

a_reused_work_tree_makes_no_open_pull_request_merged() {
  team github
  change carol open a 2
  change carol one b 2
  sign one
  squash one
  runner
  git switch -q --detach origin/open
  request_event open carol >../event.json
  GITHUB_EVENT_PATH=../event.json COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner exits 11 countersign ci request
  git switch -q main
  [ -d plans ]
  COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier exits 0 countersign ci merged --base HEAD^
  lacks 'is merged, and not applied'
}

no_decision_ends_without_a_word() {
  team github
  as carol && branch web && web 3 1.0 && push
  sign web
  as carol && web 4 1.0 && push
  exits 11 check web carol
  grep -F "The approval by bob no longer counts" "$ROOT/comment.md"
  approve bob web
  exits 0 check web carol
  exits 1 grep -F "no longer counts" "$ROOT/comment.md"
  land web
  rules less sign_from

  as carol && branch tag && web 4 1.1 && push
  exits 0 check tag carol
  reject bob tag
  ssh-keygen -q -t ed25519 -N '' -f "$ROOT/new-key"
  new_key() {
    countersign trust add bob --key "$ROOT/new-key.pub" --role approver
    countersign trust revoke "$(ssh-keygen -lf "$ROOT/bob/.ssh/id_ed25519.pub" | cut -d ' ' -f 2)"
  }
  rules key new_key
  exits 11 check tag carol
  grep -F "bob rejected this pull request" "$ROOT/comment.md"
  digests=$(grep -oE 'sha256 [0-9a-f]{64}' "$ROOT/comment.md" | cut -c 8- | paste -sd ,)
  as alice
  exits 1 countersign approve --pr tag --digest "$digests"
  says "not today" "--acknowledge rejection"
  exits 0 countersign approve --pr tag --digest "$digests" --acknowledge rejection
  exits 0 check tag carol
  grep -F "bob rejected this pull request" "$ROOT/comment.md"
  land tag
}
