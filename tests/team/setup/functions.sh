# shellcheck shell=bash
# What the scripts of these tests begin with. ROOT has a home and a clone for each person.
set -Eeuo pipefail
shopt -s inherit_errexit
trap 'echo "failed at ${BASH_SOURCE[0]##*/}:$LINENO: $BASH_COMMAND" >&2' ERR
export GIT_CONFIG_NOSYSTEM=1 PYTHONDONTWRITEBYTECODE=1 CHECKPOINT_DISABLE=1
# These shorten the start of programs in Go, which would collect garbage and read the system's certificates.
export GOGC=800 SSL_CERT_DIR=/nonexistent

fail() { echo "$(caller 1): $1" >&2 && exit 1; }
same() { [ "$1" = "$2" ] || fail "'$1' is not '$2'"; }

# exits CODE COMMAND...: `says` and `lacks` look at what it prints.
exits() {
  local code=0
  # In the background, so that a function still ends at its first error.
  "${@:2}" >"$ROOT/said" 2>&1 &
  wait $! || code=$?
  [ "$code" = "$1" ] || fail "${*:2} exits with $code: $(cat "$ROOT/said")"
}
says() {
  local text
  for text; do grep -qF -e "$text" "$ROOT/said" || fail "no '$text' in: $(cat "$ROOT/said")"; done
}
lacks() { ! grep -qF -e "$1" "$ROOT/said" || fail "'$1' in: $(cat "$ROOT/said")"; }

# serve SCRIPT ARGUMENT...: starts a server, whose first line becomes URL.
serve() {
  mkfifo "$ROOT/address"
  "$PYTHON" "$TESTS/$1" "${@:2}" >"$ROOT/address" &
  read -r URL <"$ROOT/address"
  export URL
}

as() { export HOME=$ROOT/$1 && cd "$HOME/shop" || return; }

person() {
  mkdir -p "$ROOT/$1/shop"
  mkdir -m 700 "$ROOT/$1/.ssh"
  ssh-keygen -q -t ed25519 -N '' -f "$ROOT/$1/.ssh/id_ed25519"
  printf '[user]\nname = %s\nemail = %s@example.com\n[init]\ndefaultBranch = main\n[maintenance]\nauto = false\n' "$1" "$1" >"$ROOT/$1/.gitconfig"
}

# fingerprint PERSON
fingerprint() { ssh-keygen -lf "$ROOT/$1/.ssh/id_ed25519.pub" | cut -d ' ' -f 2; }

# edit NAME VALUE
edit() {
  mkdir -p manifests
  printf 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: shop}\ndata: {value: "%s"}\n' "$1" "$2" >"manifests/$1.yaml"
}

push() { git add -A && git commit -q --allow-empty -m Change && git push -q origin HEAD; }
branch() { git fetch -q && git switch -q --no-track -C "$1" origin/main; }
change() (as "$1" && branch "$2" && edit "$3" "$4" && push)
tip() { git ls-remote origin "refs/heads/$1" | cut -f 1; }

# found ADDRESS: the repository has manifests, and everybody has a clone. A %s in the address is the person.
found() {
  local who
  for who in alice bob carol; do
    person $who
    as $who
    git clone -q "${1//%s/$who}" . 2>/dev/null
    if [ $who = alice ]; then edit a 1 && edit b 1 && push; fi
  done
  as alice
}

enrol() {
  local who
  for who in bob carol; do
    countersign -q trust add $who --key "$ROOT/$who/.ssh/id_ed25519.pub" --role approver
  done
  countersign -q trust quorum prod --require approver=1
}

# Sets a pipeline up with a small program that starts the one under test, and keeps copies of its keys.
# With RECORDS=branch, it is that of a project which commits its plans.
set_up() {
  [ -z "${RECORDS:-}" ] || grep -q '^records' countersign.toml || printf '\n[requests]\nrecords = "%s"\n' "$RECORDS" >>countersign.toml
  countersign ci setup "$@" --program "$ROOT/program"
  cp "$HOME"/.local/state/countersign/{keys/shop/ci-*,masking} "$ROOT"
}

protect() { bash "$HOME/.local/state/countersign/keys/shop/protect.sh"; }

# A team of three on a bare repository, with a pipeline that is merged.
team() {
  git init -q --bare -b main "$ROOT/remote.git"
  git -C "$ROOT/remote.git" config receive.autogc false
  found "$ROOT/remote.git"
  countersign -q init
  enrol
  set_up -q "$@"
  push
  local who
  for who in bob carol; do git -C "$ROOT/$who/shop" pull -q; done
}

digests() { countersign -q status --requests -o json | jq -r --arg branch "$1" '[.[] | select(.branch == $branch).digest] | join(",")'; }

# with_clock SECONDS ARGUMENT...: Countersign, with its clock that far ahead.
with_clock() {
  SECONDS_AHEAD=$1 ARGUMENTS=$(printf '%s\n' "${@:2}") "$TEST_PROGRAM" --exact team::setup::child_runs_with_another_clock --ignored >/dev/null
}
in_the_past() { with_clock -61 "$@"; }

# at_a_terminal ARGUMENT...: Countersign, with a person who knows the passphrase and says yes.
at_a_terminal() { "$PYTHON" "$TESTS/terminal.py" "open sesame" countersign "$@"; }

# expired FUNCTION ARGUMENT...: the function signs an approval that has just expired.
expired() { SIGN=in_the_past "$@" --expires-in 1m; }

# approve PERSON BRANCH [NUMBER [OPTION...]]
approve() (as "$1" && "${SIGN:-countersign}" approve --request "${3:-$2}" --digest "$(digests "$2")" "${@:4}")

# A new machine with a new clone, in which the forge merges a branch.
runner() {
  HOME=$(mktemp -d "$ROOT/runner.XXXX")
  git clone -q "$ROOT/remote.git" "$HOME/shop"
  cd "$HOME/shop" || return
  [ $# = 0 ] || git -c user.name=forge -c user.email=forge@example.com merge -q --no-ff -m "Merge $1" "origin/$1"
}

# number BRANCH: that of its pull request. They are numbered as they are first asked for.
number() {
  grep -qsxF "$1" "$ROOT/requests" || echo "$1" >>"$ROOT/requests"
  grep -nxF "$1" "$ROOT/requests" | cut -d : -f 1
}

# request_event BRANCH AUTHOR
request_event() {
  local number=1
  if [ "${RECORDS:-}" != branch ]; then
    number=$(number "$1")
    git -C "$ROOT/remote.git" update-ref "refs/pull/$number/head" "$(tip "$1")"
  fi
  jq -n --argjson number "$number" --arg branch "$1" --arg author "$2" --arg base "$(tip main)" --arg head "$(tip "$1")" '{number: $number, repository: {full_name: "team/shop"},
    pull_request: {user: {login: $author}, base: {ref: "main", sha: $base}, head: {ref: $branch, sha: $head, repo: {full_name: "team/shop"}}}}'
}

# check BRANCH AUTHOR: the required check, as GitHub starts it.
check() (
  runner "$1"
  git switch -q --detach
  request_event "$1" "$2" >../event.json
  GITHUB_EVENT_PATH=../event.json COUNTERSIGN_PLANNER_KEY=${PLANNER:-$ROOT/ci-planner} countersign ci request --comment "$ROOT/comment.md"
)

merge() (runner "$1" && git push -q origin main)
merged() (runner && COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier countersign ci merged --base HEAD^)

# workflow NAME EVENT JSON COMMIT [SECRET=FILE...]
workflow() {
  echo "$3" >"$ROOT/event.json"
  "$PYTHON" "$TESTS/actions.py" "$ROOT/alice/shop/.github/workflows/$1.yml" "$2" "$ROOT/event.json" "${@:4}"
}

github_push() {
  workflow countersign-merged push "{\"ref\": \"refs/heads/main\", \"before\": \"$(git -C "$ROOT/remote.git" rev-parse main^)\"}" "$(tip main)" "$@"
}

serve_github() {
  openssl req -x509 -newkey ed25519 -nodes -subj /CN=forge -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out forge.pem 2>/dev/null
  cat key.pem forge.pem >server.pem
  serve settings.py github "$ROOT/server.pem"
  export SSL_CERT_FILE=$ROOT/forge.pem CURL_CA_BUNDLE=$ROOT/forge.pem GH_HOST=${URL#https://} GH_ENTERPRISE_TOKEN=none GH_TELEMETRY=false GH_NO_UPDATE_NOTIFIER=1
  export COUNTERSIGN_FORGE_URL=$URL/team/shop
}

gitlab() { curl --fail --silent --header "Content-Type: application/json" "$URL/api/v4/projects/team%2Fshop$1" "${@:2}"; }

serve_gitlab() {
  serve settings.py gitlab
  export COUNTERSIGN_FORGE_URL=$URL/team/shop COUNTERSIGN_FORGE_TOKEN=none
}

# facts JSON: tells the stand-in for GitHub or GitLab what is true there.
facts() { curl --fail --silent --show-error --request PUT --data "$1" "$URL/facts" >/dev/null; }
