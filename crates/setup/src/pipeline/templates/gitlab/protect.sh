@PROTECT_START@

need curl jq
token=${COUNTERSIGN_FORGE_TOKEN:-}
[ -n "$token" ] || { read -rsp "Personal access token (api): " token && echo; }
encode() { jq -rn --arg text "$1" '$text | @uri'; }
path=${url#*://*/}
project=${url%"/$path"}/api/v4/projects/$(encode "$path")
# api METHOD PATH [JSON]. No secret is an argument of a program.
api() {
  local body=()
  [ $# -lt 3 ] || body=(--header "Content-Type: application/json" --data-binary @-)
  printf %s "${3:-}" | curl --fail --silent --show-error --globoff --request "$1" "$project$2" \
    --header @<(echo "PRIVATE-TOKEN: $token") ${body[@]+"${body[@]}"} || { echo "$1 $2 failed" >&2; return 1; }
}
# list PATH: all its pages, as one array.
list() {
  local page=1 items all="[]"
  while items=$(api GET "$1?per_page=100&page=$page") || return; do
    all=$(printf '%s\n' "$all" "$items" | jq --slurp add)
    [ "$(jq length <<<"$items")" = 100 ] || break
    page=$((page + 1))
  done
  printf %s "$all"
}
# holds FILTER [OPTION...]: whether a filter of jq is true of the input.
holds() { jq --exit-status "${@:2}" "$1" >/dev/null; }
# Access levels are 0 for nobody, 30 for Developers and 40 for Maintainers. Paid editions can also name somebody.
# shellcheck disable=SC2016
levels='def named: .user_id or .group_id or .deploy_key_id;
  def only($level): length > 0 and all(.access_level == $level and (named | not));'
# for_applier COMMAND...: runs it on the project in which merges are applied.
#if published
for_applier() { project=${project%/*}/$(encode @PUBLISHED@) "$@"; }
#end
#if !published
for_applier() { "$@"; }
#end

# What does this project allow?
settings=$(api GET "") || refuse "$path cannot be read" "the token needs the scope api"
list /variables >/dev/null || refuse "you are not a Maintainer of $path, or its CI/CD is turned off"
holds '.builds_access_level != "disabled"' <<<"$settings" || refuse "CI/CD is turned off in $path" "turn it on under Settings, General, Visibility"
holds '(.ci_config_path // "") | . == "" or . == ".gitlab-ci.yml"' <<<"$settings" ||
  echo "This project reads $(jq -r .ci_config_path <<<"$settings") in place of .gitlab-ci.yml: include .gitlab/countersign.yml there."
#if published
of_applier=$(for_applier list /variables) || refuse "you are not a Maintainer of @PUBLISHED@" "create it, and let only the publisher write to it"
[ -f "$keys/ci-applier" ] || holds 'any(.key == "COUNTERSIGN_APPLIER_KEY")' <<<"$of_applier" ||
  refuse "@PUBLISHED@ needs a new key of the applier" "run 'countersign trust remove ci-applier' and 'countersign ci setup gitlab', and merge that"
#end
#if review
approval_rules=$(list /approval_rules 2>/dev/null) ||
  refuse "this edition of GitLab cannot require a review, which sign-from relies on" "remove sign-from from countersign.toml, or upgrade"
#end
rules=$(list /protected_branches)
# wildcards BRANCH: the other rules that match it. The most permissive of all counts.
wildcards() {
  jq --arg branch "$1" 'map(select(.name as $name | ($name | contains("*")) and
    ($branch | test("^" + ($name | gsub("(?<c>[^*[:alnum:]])"; "\\\(.c)") | gsub("\\*"; ".*")) + "$"))))' <<<"$rules"
}
# ensure_closable BRANCH LEVEL
ensure_closable() {
  local open
  open=$(wildcards "$1" | jq -r --argjson level "$2" "$levels"'map(select(.allow_force_push or
    any(.push_access_levels[]; named or (.access_level != 0 and .access_level != $level))) | .name) | join(", ")')
  [ -z "$open" ] || refuse "the rule for protected branches '$open' lets others push to $1" "narrow it under Settings, Repository"
}
ensure_closable @BRANCH@ 0
for branch in "${ledgers[@]}"; do
  ensure_closable "$branch" 40
  # shellcheck disable=SC2016
  holds "$levels"'all(.name != $branch or (.push_access_levels | only(0) | not))' --arg branch "$branch" <<<"$rules" ||
    refuse "nobody may push to $branch, so the applier could not write the ledger" "allow Maintainers under Settings, Repository"
done

# new_token NAME LEVEL SCOPE: lasts a year. Running this script again makes new ones, and revokes the old.
new_token() {
  api POST /access_tokens "$(jq -n --arg name "$1" --argjson level "$2" --arg scope "$3" \
    '{name: $name, access_level: $level, scopes: [$scope], expires_at: (now + 364 * 86400 | todate[:10])}')" | jq --exit-status -r .token ||
    refuse "there are no project access tokens here, as on the free plan of GitLab.com" \
      "set COUNTERSIGN_REQUEST_TOKEN to a Developer's token and COUNTERSIGN_LEDGER_TOKEN to a Maintainer's, each with the scope write_repository" \
      "for comments, also set COUNTERSIGN_API_TOKEN to a Reporter's token with the scope api"
}
old_tokens=$(list /access_tokens 2>/dev/null | jq '.[] | select(.revoked != true and (.name | test("^countersign (request|ledger|comments|expire)$"))) | .id' || true)
request=${COUNTERSIGN_REQUEST_TOKEN:-$(new_token "countersign request" 30 write_repository)}
ledger=${COUNTERSIGN_LEDGER_TOKEN:-$(new_token "countersign ledger" 40 write_repository)}
# Every branch can read this one. A Reporter can neither push nor merge.
comments=${COUNTERSIGN_API_TOKEN:-}
[ -n "$comments${COUNTERSIGN_REQUEST_TOKEN:-}" ] || comments=$(new_token "countersign comments" 20 api)
#if refs
# This one retries the checks whose approvals have expired. Only @BRANCH@ can read it.
expire=${COUNTERSIGN_EXPIRE_TOKEN:-}
[ -n "$expire${COUNTERSIGN_REQUEST_TOKEN:-}" ] || expire=$(new_token "countersign expire" 30 api)
[ -n "$expire" ] || echo "A check stays green after its approval has expired, unless you set COUNTERSIGN_EXPIRE_TOKEN to a Developer's token with the scope api."
#end

# Variables of a pipeline could run commands in the applier's job, so Developers may set none. A stricter role stays.
# shellcheck disable=SC2016
is_restricted='.ci_pipeline_variables_minimum_override_role as $role |
  if $role then $role != "developer" and .restrict_user_defined_variables != false else .restrict_user_defined_variables == true end'
if ! holds "$is_restricted" <<<"$settings"; then
  affects "Developers can no longer set the variables of a pipeline, whether by hand, in a schedule or through a trigger."
  api PUT "" "$(jq '.ci_pipeline_variables_minimum_override_role | {restrict_user_defined_variables: true} +
    if . then {ci_pipeline_variables_minimum_override_role: sub("developer"; "maintainer")} else {} end' <<<"$settings")" >/dev/null
  api GET "" | holds "$is_restricted" || fail "GitLab still lets Developers set the variables of a pipeline"
fi
#if modules
holds '.ci_pipeline_variables_minimum_override_role != "no_one_allowed"' <<<"$settings" ||
  echo "Nobody may set the variables of a pipeline here, which the job 'countersign modules' needs: allow Maintainers, or set plan-modules under [pipeline]."
#end

# variable NAME ENVIRONMENT PROTECTED [MASKED], with the value as input.
variable() {
  local json
  json=$(jq --raw-input --slurp --arg key "$1" --arg scope "countersign/$2" --argjson protected "$3" --argjson masked "${4:-true}" \
    '{key: $key, value: rtrimstr("\n"), environment_scope: $scope, protected: $protected, masked: $masked, raw: true}')
  api PUT "/variables/$1?filter[environment_scope]=$(encode "countersign/$2")" "$json" >/dev/null 2>&1 || api POST /variables "$json" >/dev/null
  # shellcheck disable=SC2016
  list /variables | holds 'any(.key == $key and .environment_scope == $scope and .protected == $protected)' \
    --arg key "$1" --arg scope "countersign/$2" --argjson protected "$3" || fail "GitLab did not keep the variable $1"
}
line() { base64 | tr -d '\n'; }
printf %s "$request" | variable COUNTERSIGN_REQUEST_TOKEN '*' false
[ -z "$comments" ] || printf %s "$comments" | variable COUNTERSIGN_API_TOKEN '*' false
#if refs
[ -z "$expire" ] || printf %s "$expire" | variable COUNTERSIGN_EXPIRE_TOKEN request true
#end
printf %s "$ledger" | for_applier variable COUNTERSIGN_LEDGER_TOKEN apply true
[ ! -f "$keys/ci-applier" ] || line <"$keys/ci-applier" | for_applier variable COUNTERSIGN_APPLIER_KEY apply true
#if published
#if refs
[ ! -f "$keys/ci-planner" ] || line <"$keys/ci-planner" | for_applier variable COUNTERSIGN_PLANNER_KEY apply true
#end
#if masking
[ ! -f "$keys/ci-applier" ] || for_applier variable COUNTERSIGN_MASKING_KEY apply true <@MASKING_KEY@
#end
# There, each job applies only its own push, so a newer one must not cancel it.
affects "in @PUBLISHED@, a new pipeline no longer cancels older ones."
for_applier api PUT "" '{"auto_cancel_pending_pipelines": "disabled"}' >/dev/null
for_applier variable COUNTERSIGN_PROJECT apply true false <<<"$path"
for name in $(list /variables | jq -r '.[].key | select(. == "COUNTERSIGN_APPLIER_KEY" or . == "COUNTERSIGN_LEDGER_TOKEN")'); do
  api DELETE "/variables/$name?filter[environment_scope]=$(encode countersign/apply)" >/dev/null
done
#end
[ ! -f "$keys/ci-planner" ] || line <"$keys/ci-planner" | variable COUNTERSIGN_PLANNER_KEY '*' false
#if masking
[ ! -f "$keys/ci-planner" ] || variable COUNTERSIGN_MASKING_KEY '*' false <@MASKING_KEY@
#end
if [ -z "${COUNTERSIGN_REQUEST_TOKEN:-}${COUNTERSIGN_LEDGER_TOKEN:-}" ]; then
  for id in $old_tokens; do api DELETE "/access_tokens/$id" >/dev/null || echo "Revoke the old access token $id yourself."; done
fi

# protect BRANCH PUSH MERGE. An existing rule keeps who may merge.
protect() {
  local rule old merge=$3
  rule=/protected_branches/$(encode "$1")
  is_set() { api GET "$rule" | holds "$levels .allow_force_push == false and (.push_access_levels | only($2))"; }
  create() { api POST /protected_branches "{\"name\": \"$1\", \"push_access_level\": $2, \"merge_access_level\": $merge, \"allow_force_push\": false}" >/dev/null; }
  old=$(jq --arg branch "$1" '.[] | select(.name == $branch)' <<<"$rules")
  if [ -z "$old" ]; then
    # A new rule would add its mergers to those of a wildcard.
    wildcards "$1" | holds 'length == 0' || merge=0
    create "$@"
  elif ! is_set "$@"; then
    api PATCH "$rule" "$(jq --argjson level "$2" "$levels"'{allow_force_push: false, allowed_to_push: (.push_access_levels |
      map(select([.] | only($level) | not) | {id, _destroy: true}) + if any([.] | only($level)) then [] else [{access_level: $level}] end)}' <<<"$old")" >/dev/null
    # The Community Edition ignores who may push there. Its rules have one level each, so they can be made anew.
    if ! is_set "$@"; then
      merge=$(jq --exit-status "$levels"'.merge_access_levels | select(length == 1 and (first | named | not)) | first.access_level' <<<"$old") ||
        fail "GitLab does not change who pushes to $1" "change that under Settings, Repository, Protected branches"
      api DELETE "$rule" >/dev/null
      create "$@" || create "$@" || fail "$1 IS NOT PROTECTED NOW" "protect it under Settings, Repository, with access level $merge for merges, and run this again"
    fi
  fi
  is_set "$@" || fail "GitLab did not keep who pushes to $1"
}
record_start
mark_start
for branch in "${ledgers[@]}"; do protect "$branch" 40 0; done
affects "nobody can push to @BRANCH@, and neither can a job."
protect @BRANCH@ 0 30
#if review
# With `sign-from`, this review is all that a routine change gets.
has_review='any(.approvals_required > 0 and .rule_type != "report_approver" and (.protected_branches // [] | length == 0 or any(.name == "@BRANCH@")))'
if ! holds "$has_review" <<<"$approval_rules"; then
  # A project has at most one rule for any approver.
  id=$(jq -r '.[] | select(.rule_type == "any_approver") | .id' <<<"$approval_rules")
  if [ -n "$id" ]; then
    api PUT "/approval_rules/$id" '{"approvals_required": 1}'
  else
    api POST /approval_rules '{"name": "countersign", "rule_type": "any_approver", "approvals_required": 1}'
  fi >/dev/null
fi
list /approval_rules | holds "$has_review" || fail "GitLab did not keep the required review"
affects "a merge request needs an approval of its newest commit, by somebody who has not committed to it."
reviews='{"reset_approvals_on_push": true, "merge_requests_author_approval": false,
  "merge_requests_disable_committers_approval": true, "disable_overriding_approvers_per_merge_request": true}'
api POST /approvals "$reviews" | holds "contains($reviews)" || fail "GitLab did not keep the settings of reviews"
#end

schedule() {
#if alone
  # shellcheck disable=SC2016
  has_schedule() { list /pipeline_schedules | holds 'any(.description == $name)' --arg name "$1"; }
  has_schedule "$1" || api POST /pipeline_schedules "{\"description\": \"$1\", \"ref\": \"refs/heads/@BRANCH@\", \"cron\": \"$2\"}" >/dev/null
  has_schedule "$1" || fail "GitLab did not keep the schedule '$1'"
#end
#if !alone
  echo "Keep your other jobs out of scheduled pipelines, then add a schedule of @BRANCH@ with the description '$1' at '$2'."
#end
}
schedule "countersign expire" "17 */2 * * *"
#if drift
schedule "countersign drift" "43 5 * * *"
#end
for_applier api PUT /resource_groups/countersign '{"process_mode": "oldest_first"}' >/dev/null 2>&1 || true
for_applier api GET /resource_groups/countersign 2>/dev/null | holds '.process_mode == "oldest_first"' ||
  echo "Merges are not applied in order yet: run this again once a pipeline of @BRANCH@ has had the job 'countersign merged'."

# A pipeline without our job proves nothing, and the job that only comments may fail.
has_check_passed() {
  local id
  for id in $(api GET '/pipelines?source=merge_request_event&status=success&per_page=5' 2>/dev/null | jq '.[].id'); do
    list "/pipelines/$id/jobs" | holds 'any(.name == "countersign" and .status == "success" and (.allow_failure | not))' && return
  done
  return 1
}
# shellcheck disable=SC2016
is_member() { api GET "/members/all?per_page=100&query=$1" | holds 'any(.username | ascii_downcase == $name)' --arg name "$1"; }
is_check_required() { api GET "" | holds '.only_allow_merge_if_pipeline_succeeds and .allow_merge_on_skipped_pipeline != true'; }
if may_require_check; then
  affects "a merge request needs a pipeline that has passed, so each of your jobs that fails stops the merge, and so does [skip ci]."
  api PUT "" '{"only_allow_merge_if_pipeline_succeeds": true, "allow_merge_on_skipped_pipeline": false}' >/dev/null
else
  # That some pipeline must succeed does not mean that it has the check.
  is_check_required() { false; }
fi
@PROTECT_END@
