@PROTECT_START@

need curl jq ssh-keygen ssh-keyscan
token=${COUNTERSIGN_FORGE_TOKEN:-}
[ -n "$token" ] || { read -rsp "Access token (write: repository, organization, user): " token && echo; }
server=${url%/*/*}
project=${url#"$server/"}
applier=$project-applier
# api METHOD PATH [JSON]. No secret is an argument of a program.
api() {
  curl --fail --silent --show-error --request "$1" "$server/api/v1/$2" --header "Content-Type: application/json" \
    --header @<(echo "Authorization: token $token") --data-binary @<(printf %s "${3:-}") || { echo "$1 $2 failed" >&2; return 1; }
}
secret() {
  api PUT "repos/$1/actions/secrets/$2" "$(jq --raw-input --slurp '{data: .}')"
  local page=0 names
  while page=$((page + 1)) && names=$(api GET "repos/$1/actions/secrets?limit=50&page=$page" | jq -r '.[].name') && [ -n "$names" ]; do
    grep -qx "$2" <<<"$names" && return
  done
  fail "$1 did not keep the secret $2"
}
line() { base64 | tr -d '\n'; }
# has_kept FILTER: whether a filter of jq would change nothing in the input. Gitea and Forgejo each lack some settings.
has_kept() { jq --exit-status ". as \$now | $1 | to_entries | all(. as \$new | \$now | (has(\$new.key) | not) or (.[\$new.key] | . == \$new.value or (. == null and \$new.value == [])))" >/dev/null; }
# configure REPOSITORY JSON
configure() {
  api PATCH "repos/$1" "$2" >/dev/null
  api GET "repos/$1" | has_kept ". + $2" || fail "$1 did not keep the settings $2" "the administrator of the server may have turned Actions off"
}
rule() { api GET "repos/$1/branch_protections" | jq --arg rule "$2" '.[] | select(.rule_name == $rule)'; }
# protect REPOSITORY RULE FILTER: changes the rule with a filter of jq, or creates it.
protect() {
  local old
  old=$(rule "$1" "$2")
  if [ -n "$old" ]; then
    api PATCH "repos/$1/branch_protections/$(jq -r '.rule_name | @uri' <<<"$old")" "$(jq "$3" <<<"$old")"
  else
    api POST "repos/$1/branch_protections" "$(jq -n --arg rule "$2" "{rule_name: \$rule} | $3")"
  fi >/dev/null
  rule "$1" "$2" | has_kept "$3" || fail "$1 did not keep the protection of $2"
}

# What do this server and this repository allow?
me=$(api GET user | jq -r .login) || refuse "$server does not take the token" "it needs to write: repository, organization, user"
settings=$(api GET "repos/$project") || refuse "$project cannot be read"
[ "$(jq .permissions.admin <<<"$settings")" = true ] || refuse "you are not an administrator of $project"
[ "$(jq '.has_pull_requests and ([.allow_merge_commits, .allow_squash_merge, .allow_rebase_explicit] | any | not)' <<<"$settings")" != true ] ||
  refuse "$project allows only merges that can be several commits" "allow merge commits or squashing in its settings"
address=$(jq -r '.ssh_url // empty' <<<"$settings")
[[ $address =~ ^(ssh://)?[^@]+@([^:/]+)(:([0-9]+)/)? ]] || refuse "the applier needs SSH, and the server offers none"
hosts=$(ssh-keyscan -p "${BASH_REMATCH[4]:-22}" "${BASH_REMATCH[2]}" 2>/dev/null | line) || refuse "no SSH server answers at $address"
# Only one rule counts for a branch, so a new one would take the place of a pattern's reviews and lists.
for branch in @BRANCH@ "${ledgers[@]}"; do
  pattern=$(api GET "repos/$project/branches/$branch" 2>/dev/null | jq -r '.effective_branch_protection_name // empty' || true)
  [ "${pattern:-$branch}" = "$branch" ] ||
    refuse "$branch is protected by the rule '$pattern'" "give it a rule with its own name and the highest priority, with the settings that it should keep"
done

# Whoever can push any branch of a repository can read its secrets. So the applier has its own, and only you push there.
if ! api GET "repos/$applier" >/dev/null 2>&1; then
  if [ "${project%/*}" = "$me" ]; then owner=user; else owner=orgs/${project%/*}; fi
  api POST "$owner/repos" "{\"name\": \"${applier#*/}\", \"private\": true, \"default_branch\": \"main\"}" >/dev/null ||
    refuse "you may not create the repository $applier" "an owner of ${project%/*} creates it, empty and private, and makes you its administrator"
fi
configure "$applier" '{"has_actions": true, "has_pull_requests": false}'
protect "$applier" '**' ". + {enable_push: true, enable_push_whitelist: true, push_whitelist_usernames: [\"$me\"], push_whitelist_teams: []}"
[ "$(api GET "repos/$applier/tag_protections" | jq length)" != 0 ] ||
  api POST "repos/$applier/tag_protections" "{\"name_pattern\": \"/.*/\", \"whitelist_usernames\": [\"$me\"]}" >/dev/null

# deploy_key TITLE READ_ONLY SECRET
deploy_key() {
  ssh-keygen -q -t ed25519 -N "" -C "$1" -f "$work/$1"
  for id in $(api GET "repos/$project/keys" | jq --arg title "$1" '.[] | select(.title == $title) | .id'); do api DELETE "repos/$project/keys/$id"; done
  api POST "repos/$project/keys" "$(jq --raw-input --arg title "$1" --argjson reads "$2" '{title: $title, key: ., read_only: $reads}' "$work/$1.pub")" >/dev/null
  api GET "repos/$project/keys" | jq --exit-status --arg title "$1" --argjson reads "$2" 'any(.title == $title and .read_only == $reads)' >/dev/null ||
    fail "$project did not keep the deploy key $1"
  line <"$work/$1" | secret "$applier" "$3"
}
deploy_key countersign false COUNTERSIGN_LEDGER_KEY
deploy_key countersign-read true COUNTERSIGN_READ_KEY
printf %s "$hosts" | secret "$applier" COUNTERSIGN_KNOWN_HOSTS
printf %s "$address" | secret "$applier" COUNTERSIGN_REPOSITORY
[ ! -f "$keys/ci-applier" ] || line <"$keys/ci-applier" | secret "$applier" COUNTERSIGN_APPLIER_KEY
# The token of a job cannot comment in another repository.
[ -z "${COUNTERSIGN_API_TOKEN:-}" ] || printf %s "$COUNTERSIGN_API_TOKEN" | secret "$applier" COUNTERSIGN_API_TOKEN
api GET "repos/$applier/actions/secrets?limit=50" | jq --exit-status 'any(.name == "COUNTERSIGN_API_TOKEN")' >/dev/null ||
  echo "For a comment with the outcome of each merge, give $applier the secret COUNTERSIGN_API_TOKEN: a token with the scopes read:user, read:repository and write:issue."
for repository in "$project" "$applier"; do
  [ ! -f "$keys/ci-planner" ] || line <"$keys/ci-planner" | secret "$repository" COUNTERSIGN_PLANNER_KEY
#if masking
  [ ! -f "$keys/ci-planner" ] || tr -d '\n' <@MASKING_KEY@ | secret "$repository" COUNTERSIGN_MASKING_KEY
#end
done

# The applier's workflows are copies of those that were merged into the project.
copy=$work/applier
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=http.extraheader GIT_CONFIG_VALUE_0="Authorization: token $token"
git clone --quiet "$server/$applier.git" "$copy" 2>/dev/null
rm -rf "$copy/.gitea"
mkdir -p "$copy/.gitea/workflows"
git archive "$tip:@FOLDER@/countersign/applier" | tar --extract --file - --directory "$copy/.gitea/workflows"
git cat-file blob "$tip:@INSTALL@" >"$copy/install"
git -C "$copy" add --all
git -C "$copy" config user.name "$(git config user.name || echo "$me")"
git -C "$copy" config user.email "$(git config user.email || echo countersign@localhost)"
git -C "$copy" diff --cached --quiet || git -C "$copy" commit --quiet -m "Copy the workflows of $tip"
git -C "$copy" push --quiet origin HEAD:refs/heads/main
unset GIT_CONFIG_COUNT

[ "$(jq .has_actions <<<"$settings")" = true ] || affects "Actions are turned on, so the other workflows of $project run too."
affects "pull requests cannot be merged by rebase or fast-forward."
# Each merge is one commit on the first parents, which the applier checks by itself.
configure "$project" '{"has_actions": true, "has_pull_requests": true, "allow_rebase": false, "allow_fast_forward_only_merge": false}'
mark_start
record_start
for branch in "${ledgers[@]}"; do
  protect "$project" "$branch" '. + {enable_push: true, enable_push_whitelist: true, push_whitelist_deploy_keys: true,
    push_whitelist_usernames: [], push_whitelist_teams: [], enable_force_push: false,
    enable_merge_whitelist: true, merge_whitelist_usernames: [], merge_whitelist_teams: []}'
done
affects "no workflow can push to @BRANCH@, and a pull request must be up to date to be merged."
protect "$project" @BRANCH@ '. + {enable_push: false, enable_force_push: false, block_on_outdated_branch: true,
  block_admin_merge_override: true, apply_to_admins: true}'
#if review
# With `sign-from`, this review is all that a routine change gets.
protect "$project" @BRANCH@ '.required_approvals |= ([., 1] | max) | .dismiss_stale_approvals = true'
#end

has_check_passed() {
  local commit
  for commit in $(api GET "repos/$project/pulls?state=all&sort=recentupdate&limit=10" | jq -r '.[].head.sha'); do
    api GET "repos/$project/commits/$commit/statuses?state=success&limit=50" |
      jq --exit-status 'any(.context == "@GITEA_CHECK@" and .status == "success")' >/dev/null && return
  done
  return 1
}
# The list of collaborators lacks the members of teams.
is_member() { api GET "repos/$project/assignees" | jq --exit-status --arg name "$1" 'any(.login | ascii_downcase == $name)' >/dev/null; }
is_check_required() { rule "$project" @BRANCH@ | jq --exit-status '.enable_status_check and any(.status_check_contexts[]?; . == "@GITEA_CHECK@")' >/dev/null; }
if may_require_check; then
  protect "$project" @BRANCH@ '.enable_status_check = true | .status_check_contexts |= (. + ["@GITEA_CHECK@"] | unique)'
fi
@PROTECT_END@
