@PROTECT_START@

need gh ssh-keygen
host=${url#*://}
repository=${host#*/}
export GH_HOST=${host%%/*} GH_REPO=$host
api() { gh api "repos/$repository${1:+/$1}" "${@:2}"; }
# Prints nothing for what is not there, or what only an owner of the organization may read.
if_there() { local answer; answer=$("$@" 2>/dev/null) && printf %s "$answer" || true; }
# for_applier COMMAND...: runs it on the repository in which merges are applied.
#if published
for_applier() { repository=@PUBLISHED@ GH_REPO=$GH_HOST/@PUBLISHED@ "$@"; }
#end
#if !published
for_applier() { "$@"; }
#end

# What does this repository allow?
is_admin=$(api "" --jq .permissions.admin) || refuse "$repository cannot be read" "sign in with 'gh auth login'"
[ "$is_admin" != false ] || refuse "you are not an administrator of $repository"
for feature in rulesets environments; do
  api $feature --silent 2>"$work/why" ||
    refuse "$repository has no $feature ($(cat "$work/why"))" \
      "a private repository needs a paid plan for a required check: upgrade, or make it public" \
      "until then the check still comments on each pull request, and stops no merge"
done
[ "$(if_there api actions/permissions --jq .enabled)" != false ] ||
  refuse "Actions are turned off in $repository" "turn them on under Settings, Actions"
# is_limited ENVIRONMENT: prints whether it is limited to chosen branches, and nothing if it is not there.
is_limited() { api environments --paginate --jq ".environments[] | select(.name == \"$1\") | .deployment_branch_policy.custom_branch_policies == true"; }
policies() { api "environments/$1/deployment-branch-policies" --jq '.branch_policies[] | "\(.type // "branch") \(.name)"'; }
ensure_limitable() {
  local environment
  environment=$(is_limited "$1") || refuse "the environments of $repository cannot be read"
  if [ "$environment" = true ]; then
    case $(policies "$1") in
    "" | "branch @BRANCH@") ;;
    *) refuse "the environment $1 is open to other branches than @BRANCH@" "remove those under Settings, Environments" ;;
    esac
  fi
}
ensure_limitable countersign
ensure_limitable @READ_ENVIRONMENT@
#if published
[ "$(for_applier if_there api "" --jq .permissions.admin)" = true ] ||
  refuse "you are not an administrator of @PUBLISHED@" "create it, and let only the publisher write to it"
for_applier ensure_limitable countersign
[ -f "$keys/ci-applier" ] || for_applier api environments/countersign/secrets/COUNTERSIGN_APPLIER_KEY --silent 2>/dev/null ||
  refuse "@PUBLISHED@ needs a new key of the applier" "run 'countersign trust remove ci-applier' and 'countersign ci setup github', and merge that"
#end

# The ledger is written by a deploy key, or else by an app.
no_deploy_keys() {
  refuse "$repository cannot have the deploy key that writes the ledger${1:+ ($1)}" \
    "an owner of the organization enables deploy keys under Settings, Member privileges" \
    "or create a GitHub App with write access to contents, install it on this repository, and run this again with COUNTERSIGN_LEDGER_APP=ID COUNTERSIGN_LEDGER_APP_KEY=FILE.pem"
}
known_app=$(for_applier if_there api actions/variables/COUNTERSIGN_LEDGER_APP --jq .value)
app=${COUNTERSIGN_LEDGER_APP:-$known_app}
app_key=${COUNTERSIGN_LEDGER_APP_KEY:-}
if [ -n "$app" ]; then
  [[ $app =~ ^[0-9]+$ ]] || refuse "COUNTERSIGN_LEDGER_APP is not the number that the app's page shows as App ID"
  if [ "$app" != "$known_app" ] || [ -n "$app_key" ]; then
    grep -qs "PRIVATE KEY" "$app_key" || refuse "COUNTERSIGN_LEDGER_APP_KEY does not name a file with the app's private key" "give its absolute path"
  fi
  writer="{\"actor_type\": \"Integration\", \"actor_id\": $app, \"bypass_mode\": \"always\"}"
else
  [ "$(if_there gh api "orgs/${repository%/*}" --jq .deploy_keys_enabled_for_repositories)" != false ] || no_deploy_keys
  # A bypass covers every deploy key, so pull requests get none.
  writer='{"actor_type": "DeployKey", "actor_id": null, "bypass_mode": "always"}'
  # Not everybody may read the organization's setting, so adding the key is the last test.
  ssh-keygen -q -t ed25519 -N "" -C countersign -f "$work/key"
  old_keys=$(api keys --paginate --jq '.[] | select(.title == "countersign") | .id')
  # The reason for a refusal is only in the body of the answer.
  api keys -f title=countersign -f key="$(cat "$work/key.pub")" -F read_only=false >"$work/why" 2>&1 || no_deploy_keys "$(cat "$work/why")"
fi

# Only jobs of @BRANCH@ get the secrets of an environment. An existing one keeps its reviewers and its timer.
limit_environment() {
  local environment settings
  environment=$(is_limited "$1")
  if [ "$environment" != true ]; then
    settings='{"deployment_branch_policy": {"protected_branches": false, "custom_branch_policies": true}}'
    [ -z "$environment" ] || settings=$(api "environments/$1" --jq "[$settings, (.protection_rules[]? | {wait_timer, prevent_self_review,
      reviewers: (.reviewers | if . then map({type, id: .reviewer.id}) else null end)} | with_entries(select(.value != null)))] | add")
    api "environments/$1" --method PUT --silent --input - <<<"$settings" ||
      fail "the environment $1 cannot be made" "a private repository needs a paid plan for that"
  fi
  [ -n "$(policies "$1")" ] || api "environments/$1/deployment-branch-policies" --silent -f name=@BRANCH@ -f type=branch
  [ "$(policies "$1")" = "branch @BRANCH@" ] || fail "the environment $1 is not limited to @BRANCH@"
}
limit_environment countersign
limit_environment @READ_ENVIRONMENT@
#if published
for_applier limit_environment countersign
#end

# secret NAME FILE PLACE, where that is `actions`, `dependabot` or the environment.
secret() {
  if [[ $3 == environments/* ]]; then gh secret set "$1" --env "${3#*/}" <"$2"; else gh secret set "$1" --app "$3" <"$2"; fi
  api "$3/secrets/$1" --silent || fail "GitHub did not keep the secret $1"
}
variable() {
  local known
  known=$(if_there api "actions/variables/$1" --jq .value)
  api "actions/variables${known:+/$1}" ${known:+--method PATCH} --silent -f name="$1" -f value="$2"
  [ "$(api "actions/variables/$1" --jq .value)" = "$2" ] || fail "GitHub did not keep the variable $1"
}
if [ -n "$app" ]; then
  [ -z "$app_key" ] || for_applier secret COUNTERSIGN_LEDGER_APP_KEY "$app_key" environments/countersign
  for_applier variable COUNTERSIGN_LEDGER_APP "$app"
  old_keys=$(if_there api keys --paginate --jq '.[] | select(.title == "countersign") | .id')
else
  for_applier secret COUNTERSIGN_LEDGER_KEY "$work/key" environments/countersign
fi
for id in $old_keys; do api "keys/$id" --method DELETE --silent; done
[ ! -f "$keys/ci-applier" ] || for_applier secret COUNTERSIGN_APPLIER_KEY "$keys/ci-applier" environments/countersign
#if published
[ ! -f "$keys/ci-planner" ] || for_applier secret COUNTERSIGN_PLANNER_KEY "$keys/ci-planner" environments/countersign
#if masking
[ ! -f "$keys/ci-applier" ] || for_applier secret COUNTERSIGN_MASKING_KEY @MASKING_KEY@ environments/countersign
#end
for_applier variable COUNTERSIGN_PROJECT_OWNER "${repository%/*}"
for_applier variable COUNTERSIGN_PROJECT_NAME "${repository#*/}"
for name in COUNTERSIGN_APPLIER_KEY COUNTERSIGN_LEDGER_KEY COUNTERSIGN_LEDGER_APP_KEY; do
  api "environments/countersign/secrets/$name" --silent 2>/dev/null || continue
  api "environments/countersign/secrets/$name" --method DELETE --silent
done
#end
# Pull requests of Dependabot have secrets of their own.
for place in actions dependabot; do
  [ ! -f "$keys/ci-planner" ] || secret COUNTERSIGN_PLANNER_KEY "$keys/ci-planner" $place
#if masking
  [ ! -f "$keys/ci-planner" ] || secret COUNTERSIGN_MASKING_KEY @MASKING_KEY@ $place
#end
done

# ruleset NAME BYPASS RULES BRANCH...: an existing one keeps its other branches, and every rule that is stricter.
ruleset() {
  local id branch refs wanted
  refs=$(printf '"refs/heads/%s",' "${@:4}")
  wanted="{\"name\": \"$1\", \"target\": \"branch\", \"enforcement\": \"active\", \"bypass_actors\": [$2], \"rules\": [$3],
    \"conditions\": {\"ref_name\": {\"include\": [${refs%,}], \"exclude\": []}}}"
  id=$(api 'rulesets?includes_parents=false' --paginate --jq ".[] | select(.name == \"$1\") | .id")
  # shellcheck disable=SC2016
  [ -z "$id" ] || wanted=$(api "rulesets/$id" --jq ". as \$old | $wanted"' |
    .conditions.ref_name.include |= (. + $old.conditions.ref_name.include | unique) |
    .rules |= ($old.rules + . | group_by(.type) | map(first as $kept | last as $ours |
      if $kept.type == "required_status_checks" then $kept * $ours | .parameters.required_status_checks |=
        (. + $kept.parameters.required_status_checks | unique_by(.context))
      elif $kept.type == "pull_request" then
        reduce ($ours.parameters | to_entries[] | select(.value == true or .value == 1)) as $wanted
          ($kept; .parameters[$wanted.key] |= ([., $wanted.value] | max))
      else $kept end))')
  id=$(api "rulesets${id:+/$id}" ${id:+--method PUT} --jq .id --input - <<<"$wanted")
  [ "$(api "rulesets/$id" --jq "[.bypass_actors[].actor_type] == ([$2] | map(.actor_type))")" = true ] ||
    fail "GitHub did not keep who bypasses the ruleset '$1'"
  for branch in "${@:4}"; do
    [ "$(api "rules/branches/$branch?per_page=100" --jq "([$3] | map(.type)) - map(select(.ruleset_id == $id) | .type) == []")" = true ] ||
      fail "the ruleset '$1' is not in force for $branch"
  done
}
mark_start
record_start
history='{"type": "deletion"}, {"type": "non_fast_forward"}'
ruleset "countersign ledger" "$writer" '{"type": "update", "parameters": {"update_allows_fetch_and_merge": false}}' "${ledgers[@]}"
# Even the writer cannot take records back.
ruleset "countersign ledger history" "" "$history" "${ledgers[@]}"

# Sets `reporter` to the app that ran the check, so that a status from anybody else does not count.
has_check_passed() {
  local commit
  for commit in $(if_there api 'actions/workflows/countersign.yml/runs?event=pull_request&status=success&per_page=5' --jq '.workflow_runs[].head_sha'); do
    reporter=$(if_there api "commits/$commit/check-runs?check_name=countersign" --jq '[.check_runs[] | select(.conclusion == "success") | .app.id] | first // empty')
    [ -z "$reporter" ] || return 0
  done
  return 1
}
is_member() { api "collaborators/$1" --silent 2>/dev/null; }
is_check_required() {
  [ "$(api 'rules/branches/@BRANCH@?per_page=100' --jq 'any(.[].parameters.required_status_checks[]?; .context == "countersign")')" = true ]
}
rules="$history"', {"type": "pull_request", "parameters": {"required_approving_review_count": @REVIEWS@, "require_code_owner_review": @CODE_OWNERS@,
  "dismiss_stale_reviews_on_push": @IS_REVIEWED@, "require_last_push_approval": @IS_REVIEWED@, "required_review_thread_resolution": false}}'
if may_require_check; then
  rules="$rules"', {"type": "required_status_checks", "parameters": {"strict_required_status_checks_policy": true,
    "required_status_checks": [{"context": "countersign", "integration_id": '"$reporter"'}]}}'
fi
affects "no workflow can push to @BRANCH@. Once the check is required, a pull request must be up to date to be merged."
ruleset countersign "" "$rules" @BRANCH@
#if review
# With `sign-from`, that review is all that a routine change gets. So no workflow may give it.
[ "$(api 'rules/branches/@BRANCH@?per_page=100' --jq 'any(.[].parameters; .required_approving_review_count > 0 and .dismiss_stale_reviews_on_push)')" = true ] ||
  fail "GitHub did not keep the required review"
[ "$(if_there api actions/permissions/workflow --jq .can_approve_pull_request_reviews)" = false ] ||
  affects "'Allow GitHub Actions to create and approve pull requests' is turned off. A workflow that opens pull requests then needs the token of an app."
api actions/permissions/workflow --method PUT --silent -F can_approve_pull_request_reviews=false
#end
@PROTECT_END@
