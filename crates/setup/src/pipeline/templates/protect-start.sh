#!/usr/bin/env bash
# Sets the secrets and protects the branches. Run it as an administrator of the repository; it can be run again.
# It first tests what the Git host allows, reads each setting back, loosens nothing, and requires the check last.
set -euo pipefail
fail() { printf 'Error: %s\n' "$1" >&2; [ $# -lt 2 ] || printf 'Hint: %s\n' "${@:2}" >&2; exit 1; }
refuse() { fail "$1; nothing was changed" "${@:2}"; }
# Names a setting that your other workflows depend on too, before it is changed.
affects() { echo "This affects other workflows: $1"; }
need() { for program; do command -v "$program" >/dev/null || refuse "$program is not installed"; done; }
cd @TOP@
PATH=$PATH:@PROGRAM_FOLDER@
keys=@KEYS@
remote=@REMOTE@
url=${COUNTERSIGN_FORGE_URL:-@URL@}
url=${url%/}
[ -n "$url" ] || refuse "the Git host is not known" "set COUNTERSIGN_FORGE_URL to the web address of the repository"
ledgers=(@LEDGERS@)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

git fetch --quiet "$remote" refs/heads/@BRANCH@
tip=$(git rev-parse FETCH_HEAD)
[ "$(git rev-parse --quiet --verify "$tip:@INSTALL@")" = "$(git hash-object @INSTALL@)" ] ||
  refuse "@BRANCH@ does not have the pipeline yet" "commit it, and push or merge that"

# Until now anybody could push, so the configuration so far is the starting point. Once the ledger is protected, this fails.
record_start() { @COUNTERSIGN@ ledger start >/dev/null 2>&1 || true; }
# The applier looks for merges after this one.
mark_start() {
  local mark=$tip
  ! git ls-remote --exit-code "$remote" @MARK@ >/dev/null || return 0
#if !gitlab
  affects "a workflow with 'on: create' runs once for each new branch countersign-*."
  # The push of the merge itself would start your workflows again.
  local sign=--no-gpg-sign
  [ "$(git config --bool commit.gpgsign)" != true ] || sign=--gpg-sign
  mark=$(git commit-tree $sign -p "$tip" -m "@MARK_SUBJECT@" "$tip^{tree}")
#end
  git push --quiet "$remote" "$mark:@MARK@"
}

# A required check that cannot pass would block every merge, also that of its repair. Sets next_steps if it is too early.
may_require_check() {
  local pair person login logins=(@LOGINS@)
  if ! has_check_passed; then
    next_steps="it has not passed on a pull request. Open one, and run this again when its check is green. To try it without a change:
  git push $remote \"\$(git commit-tree -p $tip -m 'Try the check' '$tip^{tree}')\":refs/heads/try-countersign"
    return 1
  fi
  for pair in ${logins[@]+"${logins[@]}"}; do
    person=${pair%%=*} login=${pair#*=}
    is_member "$login" && continue
    next_steps="nobody with the login $login works on this repository, so the check could not tell which pull requests are by $person.
Give that account access, or run 'countersign ci setup @FORGE@ --approver $person=LOGIN' and merge that. Then run this again."
    return 1
  done
}
