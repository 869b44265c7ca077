# shellcheck shell=bash
# Read before each command of a page. The functions set the scene in `<!-- hidden: ... -->` lines.
# Each command gets a new shell, so what lasts is in files: ROOT has a home for each person.
unset BASH_ENV
ROOT=${HOME%/*}
# shellcheck source=/dev/null
[ ! -f "$TOOLS/environment" ] || . "$TOOLS/environment"

# answer TEXT: what the person types at the next question, instead of `y`.
answer() { echo "$1" >"$ROOT/answer"; }

on_terminal() {
  local text=y
  if [ -f "$ROOT/answer" ]; then text=$(cat "$ROOT/answer") && rm "$ROOT/answer"; fi
  local question='[y/N]'
  [ "$text" = y ] || question='type '
  NO_COLOR=1 COUNTERSIGN_PAGER=cat TERM=dumb \
    "$PYTHON" "$REPOSITORY/tests/oracles/interop/typed.py" "$question" "$text" -- "$(type -P countersign)" "$@"
}

# Mixes the program's two streams as a screen does, and answers its questions.
as_on_screen() {
  # The day on which the guide's auto-approval rule ends must never be past.
  local day
  day=$(perl -MPOSIX -e 'print strftime "%F", gmtime time + 60 * 86400')
  case "$1 ${2:-}" in
    approve\ * | 'standing create') on_terminal "${@/2027-03-01/$day}" ;;
    # The runners get a small file, because pushing a whole development build takes long.
    'ci setup') command countersign "$@" --program "$ROOT/program" ;;
    *) command countersign "$@" ;;
  esac 2>&1 | tr -d '\r' | sed "s|$ROOT/|/home/|g; s|Until $day|Until 2027-03-01|"
  return "${PIPESTATUS[0]}"
}

# as PERSON: the following commands run in that person's clone.
as() {
  # shellcheck disable=SC2329
  countersign() { as_on_screen "$@"; }
  echo "$1" >"$ROOT/person" && export HOME=$ROOT/$1 && cd "$HOME/shop" || return
}
[ ! -f "$ROOT/person" ] || as "$(cat "$ROOT/person")"

commit() { git add -A && git commit -qm "$1"; }
push() { commit "$1" && git push -qu origin HEAD; }
replicas() { perl -pi -e "s/replicas: \\d+/replicas: $1/" manifests/shop/web.yaml; }

# Alice and her manifests, without the proposals that other pages use.
alone() {
  rm -f answer.md drop-db.yaml new-worker.yaml bob.pub
  printf '#!/bin/sh\n' >"$ROOT/program"
  as alice
}

# The manifests of the shop, in a repository with a remote.
repository() {
  alone
  git init -q -b main && mv ~/shop.git "$ROOT" && git remote add origin "$ROOT/shop.git"
  push 'Our manifests'
}

project() { repository && countersign -q init && push Countersign; }

colleague() {
  mkdir -p "$ROOT/$1/shop" && mkdir -m 700 "$ROOT/$1/.ssh"
  ssh-keygen -q -t ed25519 -N '' -f "$ROOT/$1/.ssh/id_ed25519"
  printf '[user]\nname = %s\nemail = %s@shop.example\n' "${1^}" "$1" >"$ROOT/$1/.gitconfig"
  git config --file "$ROOT/$1/.gitconfig" "url.$ROOT/shop.git.insteadOf" https://git.example/team/shop.git
  cp "$ROOT/$1/.ssh/id_ed25519.pub" "$ROOT/alice/$1.pub"
}

# The pipeline's jobs use the keys that `ci setup` made.
keep_secrets() { cp ~/.local/state/countersign/{keys/shop/ci-*,masking} "$ROOT"; }

clones() { for who in bob carol; do git clone -q "$ROOT/shop.git" "$ROOT/$who/shop"; done; }

# team [ROLE]: Alice, Bob and Carol, with a pipeline. One of them must approve what another changes.
# With a role, Alice may approve alone in an emergency.
team() {
  repository && countersign -q init || return
  for who in bob carol; do
    colleague $who && countersign -q trust add $who --key ~/$who.pub --role approver || return
  done
  if [ $# = 1 ]; then
    countersign -q trust add alice --key ~/.ssh/id_ed25519.pub --role "$1" &&
      countersign -q trust emergency prod --role "$1" || return
  fi
  countersign -q trust quorum prod --require approver=1 &&
    countersign -q ci setup github --approver alice,bob,carol --program "$ROOT/program" && keep_secrets &&
    push 'Set up Countersign' && countersign -q ledger start && clones
}

# runner [BRANCH]: a new machine with a new clone, in which the Git host merges a branch.
runner() {
  HOME=$(mktemp -d "$ROOT/runner.XXXX")
  git clone -q "$ROOT/shop.git" "$HOME/shop" && cd "$HOME/shop" || return
  [ $# = 0 ] || git -c user.name=GitHub -c user.email=noreply@shop.example \
    merge -q --no-ff -m "Merge $1" "origin/$1"
}

# check BRANCH AUTHOR: the job of a pull request. It writes its comment to ROOT/comment.md.
check() (
  runner "$1" && git switch -q --detach || return
  grep -qsxF "$1" "$ROOT/requests" || echo "$1" >>"$ROOT/requests"
  local number=$((11 + $(grep -nxF "$1" "$ROOT/requests" | cut -d : -f 1)))
  printf '{"number": %s, "repository": {"full_name": "team/shop"}, "pull_request": {"user": {"login": "%s"},
    "html_url": "https://git.example/team/shop/pull/%s",
    "base": {"ref": "main", "sha": "%s"}, "head": {"ref": "%s", "sha": "%s", "repo": {"full_name": "team/shop"}}}}' \
    $number "$2" $number "$(git rev-parse origin/main)" "$1" "$(git rev-parse "origin/$1")" >../event.json
  GITHUB_EVENT_PATH=../event.json COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner \
    command countersign ci request --comment "$ROOT/comment.md"
  local code=$?
  git -C "$ROOT/shop.git" update-ref refs/pull/$number/head "refs/heads/$1"
  return $code
)

# pull_request BRANCH: commits and pushes the edits; the check plans them, and waits for approvals.
pull_request() {
  git switch -qC "$1" && push "$1" && ! check "$1" "${HOME##*/}" && git switch -q main
}

# merge BRANCH: the Git host merges it, and the pipeline records that.
merge() {
  (runner "$1" && git push -q origin main ":$1" &&
    COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier command countersign ci merged --base HEAD^) || return
  for who in alice bob carol; do
    (cd "$ROOT/$who/shop" && git switch -q main && git pull -q --prune) || return
  done
}

overlay_project() {
  alone
  mkdir -p base overlays/prod && mv manifests/shop/web.yaml base/ && rm -r manifests
  echo 'resources: [web.yaml]' >base/kustomization.yaml
  printf 'resources: [../../base]\nreplicas: [{name: web, count: 6}]\n' >overlays/prod/kustomization.yaml
  countersign -q init && git init -q -b main && commit 'Our shop' && git switch -qc new-image
}

# project_with_model ADDRESS
project_with_model() {
  alone && countersign -q init
  printf '[models.local]\nwire = "chat"\nurl = "http://%s"\nmodel = "qwen3"\nsend = ["objects", "changes"]\n' \
    "$1" >>countersign.toml
}

stack_template() {
  alone
  cat >edge.yaml <<'END'
Parameters:
  Keep: {Type: Number, Default: 3600}
Resources:
  Orders:
    Type: AWS::SQS::Queue
    Properties: {MessageRetentionPeriod: !Ref Keep}
END
}

# The shop, with a chart beside its manifests.
repository_with_chart() { cp -r "$REPOSITORY/fixtures/chart" . && repository; }

# approved PERSON BRANCH: that person signs the pull request, and it is merged.
approved() {
  (export HOME=$ROOT/$1 && cd "$HOME/shop" && git switch -q main && countersign approve --pr "$2") && merge "$2"
}

# block PAGE LANGUAGE NUMBER: prints a code block of a page in docs/.
block() {
  awk -v start="\`\`\`$2" -v wanted="$3" \
    '$0 == "```" { inside = 0 } inside { print } $0 == start { inside = (++found == wanted) }' \
    "$REPOSITORY/docs/$1.md"
}

# save_blocks GUIDE LANGUAGE FILE...: saves the guide's code blocks, as its reader would.
save_blocks() {
  local number=0 file
  for file in "${@:3}"; do
    block "guides/$1" "$2" $((++number)) >"$file"
  done
}

# run_block PAGE NUMBER: runs an `sh` block, whose output the page leaves out. Each line must succeed.
run_block() {
  local lines line
  mapfile -t lines < <(block "$1" sh "$2")
  [ ${#lines[@]} -gt 0 ] || return
  for line in "${lines[@]}"; do
    eval "$line" || return
  done
}
