# shellcheck shell=bash
# The script that protects a repository, where a plan, an edition or an organization lacks something.

# nothing_written [REQUEST]: since this was last called, apart from one request that was refused.
nothing_written() {
  touch "$ROOT/writes"
  same "$(cat "$ROOT/writes")" "${1:-}"
  rm -f "$ROOT/writes"
}

main_rules() { gh api repos/team/shop/rules/branches/main --jq "$1"; }

github_is_checked_first_and_locked_last() {
  serve_github
  team github
  facts '{"free": true}'
  exits 1 protect
  says "needs a paid plan" "nothing was changed"
  exits 1 countersign -q doctor
  says "the free plan has no rulesets"
  facts '{"free": false, "deploy_keys": false}'
  exits 1 protect
  says "cannot have the deploy key" COUNTERSIGN_LEDGER_APP
  nothing_written
  facts '{"owner": false}'
  exits 1 protect
  says "Deploy keys are disabled"
  nothing_written "POST /keys"

  gh api repos/team/shop/environments/countersign --method PUT --silent -F wait_timer=5
  facts '{"passed": "comment"}'
  COUNTERSIGN_LEDGER_APP=7 COUNTERSIGN_LEDGER_APP_KEY=$ROOT/key.pem exits 0 protect
  says "not required yet" "has not passed on a pull request"
  same "$(main_rules 'map(.type) | join(" ")')" "deletion non_fast_forward pull_request"
  same "$(gh api repos/team/shop/environments/countersign --jq '.protection_rules[0].wait_timer')" 5

  # A required check would refuse every approval of carol's requests, also that of their repair.
  facts '{"passed": "check", "members": ["alice", "bob", "carol-wu"]}'
  exits 0 protect
  says "not required yet" "--approver carol=LOGIN"
  exits 1 countersign -q doctor
  says "nobody with the login carol"

  id=$(gh api repos/team/shop/rulesets --jq '.[] | select(.name == "countersign") | .id')
  gh api "repos/team/shop/rulesets/$id" --jq '.rules[2].parameters.required_approving_review_count = 2 |
    .rules += [{type: "required_signatures"}, {type: "required_status_checks", parameters: {required_status_checks: [{context: "lint"}]}}]' >"$ROOT/ruleset"
  gh api "repos/team/shop/rulesets/$id" --method PUT --silent --input "$ROOT/ruleset"
  facts '{"members": ["alice", "bob", "carol"]}'
  exits 0 protect
  says "Done"
  same "$(main_rules '[.[].parameters | .required_approving_review_count // empty, .required_status_checks[]?.context] | join(" ")')" "2 countersign lint"
  same "$(main_rules 'any(.type == "required_signatures")')" true
  exits 0 countersign doctor
  says "the check has passed on a pull request" "not checked: 0"
}

gitlab_community_is_checked_first_and_locked_last() {
  serve_gitlab
  facts '{"free": true, "tokens": false}'
  gitlab /protected_branches --data '{"name": "main"}'
  gitlab /protected_branches --data '{"name": "ma*"}'
  gitlab "" --request PUT --data '{"ci_pipeline_variables_minimum_override_role": "no_one_allowed"}'
  team gitlab
  rm "$ROOT/writes"
  exits 1 protect
  says "'ma*' lets others push to main"
  nothing_written
  gitlab /protected_branches/ma%2A --request DELETE
  rm "$ROOT/writes"
  exits 1 protect
  says "no project access tokens"
  nothing_written "POST /access_tokens"

  facts '{"tokens": true, "passed": "comment"}'
  exits 0 protect
  says "not required yet"
  same "$(gitlab /protected_branches/main | jq -c '[.push_access_levels[], .merge_access_levels[] | .access_level]')" '[0,40]'
  same "$(gitlab "" | jq -c '[.ci_pipeline_variables_minimum_override_role, .only_allow_merge_if_pipeline_succeeds]')" '["no_one_allowed",null]'
  gitlab "" --request PUT --data '{"only_allow_merge_if_pipeline_succeeds": true}'
  exits 1 countersign -q doctor
  says "that of no recent merge request had the check"
  facts '{"passed": "check"}'
  exits 0 protect
  says Done
  same "$(gitlab /access_tokens | jq -c 'map([.access_level, .scopes[]])')" '[[30,"write_repository"],[40,"write_repository"],[20,"api"],[30,"api"]]'
  exits 0 countersign doctor

  printf 'include:\n- local: lint.yml\nworkflow:\n  rules:\n    - if: $%s\n' CI_COMMIT_BRANCH >.gitlab-ci.yml
  exits 1 countersign -q doctor
  says "may leave a merge request or a merge without its job"
  exits 1 countersign -q ci setup gitlab --program "$ROOT/program"
  says 'if: $'CI_PIPELINE_SOURCE' == "merge_request_event"'
  printf '    - if: $%s\n' CI_MERGE_REQUEST_IID >>.gitlab-ci.yml
  echo 'lint: {script: [lint]}' >lint.yml
  countersign -q ci setup gitlab --program "$ROOT/program"
  same "$(grep -c '^- local' .gitlab-ci.yml)" 2
  push
  exits 0 countersign doctor
}

approvers_are_enrolled_only_with_confirmed_keys() {
  serve_gitlab
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  person server
  ssh-keygen -q -t ecdsa -b 384 -N '' -f "$ROOT/other-type"
  facts "$(jq -n --arg alice "$(cat "$ROOT/alice/.ssh/id_ed25519.pub")" --arg bob "$(cat "$ROOT"/{bob,server}/.ssh/id_ed25519.pub)" \
    --arg carol "$(cat "$ROOT/other-type.pub")" '{keys: {"alice-smith": $alice, "Bob.Jones": $bob, "carol-wu": $carol}}')"
  countersign -q init
  cp trust.json "$ROOT/before"
  exits 1 set_up gitlab --approver alice-smith,nobody
  says "the keys of nobody cannot be read"
  exits 1 set_up gitlab --approver alice-smith,carol-wu
  says "carol-wu has no Ed25519 or ECDSA P-256 key"
  exits 1 set_up gitlab --approver dave=alice-smith
  says "has the key of alice"
  # That account could be the user's own, with another key.
  exits 1 set_up gitlab --approver Bob.Jones --fingerprint "$(fingerprint bob)"
  says "--approver alice=LOGIN"
  exits 64 set_up gitlab --approver alice-smith,bob=Bob.Jones
  says "$(fingerprint bob)" "$(fingerprint server)" --fingerprint
  cmp trust.json "$ROOT/before"

  exits 0 set_up gitlab --approver alice-smith,bob=Bob.Jones --fingerprint "$(fingerprint bob)"
  lacks "No login is set"
  same "$(jq -c '[(.principals[] | select(.id == "bob") | .keys | length), .quorum[0].requesterMayApprove]' trust.json)" '[1,false]'
  push
  # Until the script has run, nothing is a change of the rules.
  countersign -q trust add carol --key "$ROOT/carol/.ssh/id_ed25519.pub" --role approver
  exits 0 set_up gitlab
  says "No login is set for carol" "--approver carol=LOGIN"
  exits 0 set_up gitlab --approver carol=carol-wu
  lacks "countersign approve"
  push
  protect

  change carol one a 2
  exits 11 check one carol-wu
  same "$(grep -o '@[A-Za-z.-]*[a-z]' "$ROOT/comment.md" | xargs)" "@alice-smith @Bob.Jones"
  exits 0 cat "$ROOT/comment.md"
  says '- change `ConfigMap' "**Needs 1 signature (alice or bob), because"
  git -C "$ROOT/bob/shop" pull -q
  approve bob one
  exits 0 check one carol-wu

  # The plan is approved, and the request is not.
  as carol
  git pull -q origin one
  edit b 2
  push
  runner one
  exits 11 countersign ci request --base origin/main --branch one --comment "$ROOT/comment.md"
  exits 0 cat "$ROOT/comment.md"
  says "Approvals: 1 of 1" manifests/b.yaml
  lacks APPROVED
  lacks "merge the pull request"

  as bob
  exits 0 countersign init
  says "you need no planner or applier key"
}

a_mistyped_login_keeps_the_check_from_being_required() {
  serve_gitlab
  facts '{"passed": "check", "members": ["alice-smith", "Bob.Jones", "carol"]}'
  team gitlab --approver alice=alice-smth,bob=Bob.Jones,carol=carol
  exits 0 protect
  says "not required yet" "nobody with the login alice-smth" "--approver alice=LOGIN"
  exits 1 countersign -q doctor
  says "nobody with the login alice-smth"
  countersign -q ci setup gitlab --approver alice=alice-smith --program "$ROOT/program"
  exits 0 protect
  says Done
}

only_what_can_change_a_job_is_a_rule() {
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  mkdir -p .github/ISSUE_TEMPLATE
  echo 'name: Bug' >.github/ISSUE_TEMPLATE/bug.yml
  countersign -q init
  enrol
  set_up -q github
  push
  # rules PATH...: those of them that are rules.
  rules() {
    local path
    branch one
    for path; do mkdir -p "$(dirname "$path")" && echo "# more" >>"$path"; done
    git add -A && git commit -q -m More
    (HOME=$ROOT && countersign -q ci request --base origin/main --report-only -o json | jq -r '"\(.verified) \(.rules | length)"')
  }
  same "$(rules .github/ISSUE_TEMPLATE/bug.yml .github/pull_request_template.md .gitlab/issue_templates/bug.md)" "true 0"
  # No rule, and not listed as not deployed either.
  same "$(rules .github/FUNDING.yml)" "false 0"
  same "$(rules .github/{dependabot.yml,renovate.json,labeler.yml})" "false 3"
  same "$(rules .github/{CODEOWNERS,workflows/release.yml,scripts/a.sh,actions/a/README.md,ISSUE_TEMPLATE/a.sh} .gitlab/release.yml)" "false 6"
}

# In this history, plans of the rules have an issue template: one has nothing else, and one also a workflow.
the_audit_accepts_templates_in_a_plan_of_the_rules() {
  person alice
  as alice
  git init -q
  git fast-import --quiet <"$TESTS/../../../fixtures/history/templates-as-rules.export"
  git reset -q --hard main
  exits 0 countersign audit -o json
  same "$(countersign -q audit -o json | jq -c '[.rows[] | select(.kind == "rule-change") | .approvers | select(length > 0)]')" '[["bob"],["bob"]]'

  echo 'name: Unsigned' >.github/ISSUE_TEMPLATE/bug.yml
  git commit -q -a -m Unsigned
  exits 11 countersign audit -o json
  says .github/ISSUE_TEMPLATE/bug.yml
}
