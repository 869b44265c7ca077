# shellcheck shell=bash
# The steps of closed.rs. Each begins in the home directory of its case.

NUMBER=5000
REF=refs/countersign-requests/$NUMBER

# set_up MERGE COUNT: leaves the remote `merged.git` with that merge, and COUNT refs of closed pull requests.
set_up() {
  create_project
  open_pull_request
  closed_refs "$2" | git -C ../remote.git fast-import --quiet
  git switch -q main
  case $1 in
    signed) git merge -q --squash edit ;;
    readme) echo Hello >README.md ;;
  esac
  commit_and_push
  git -C ../remote.git gc -q
  mv ../remote.git ../merged.git
}

create_project() {
  git config --global user.name Alice
  git config --global user.email alice@example.com
  for person in alice bob; do ssh-keygen -q -t ed25519 -N '' -f $person; done
  git init -q --bare -b main remote.git
  git init -q -b main shop
  cd shop || exit
  git remote add origin ~/remote.git
  mkdir manifests
  echo '{apiVersion: v1, kind: ConfigMap, metadata: {name: web, namespace: shop}, data: {value: first}}' >manifests/web.yaml
  "$PROGRAM" init --person alice --key ../alice.pub
  "$PROGRAM" trust add bob --key ../bob.pub --role approver
  "$PROGRAM" ci setup github --owner alice --program "$(command -v env)"
  commit_and_push
}

open_pull_request() {
  git switch -qc edit
  sed -i s/first/second/ manifests/web.yaml
  commit_and_push
  git push -q origin HEAD:refs/pull/$NUMBER/head
  cat >../event.json <<END
{"action": "opened", "number": $NUMBER, "sender": {"login": "alice"}, "repository": {"full_name": "team/shop"},
 "pull_request": {"user": {"login": "alice"}, "base": {"ref": "main", "sha": "$(git rev-parse main)"},
  "head": {"ref": "edit", "sha": "$(git rev-parse edit)", "repo": {"full_name": "team/shop"}}}}
END
  GITHUB_EVENT_PATH=../event.json "$PROGRAM" ci request || [ $? = 11 ]
  git clean -qfd
  digest=$(git -C ../remote.git show "$REF:plans/pr-$NUMBER-edit/plan.json" | sha256sum | cut -c 1-64)
  "$PROGRAM" approve --pr $NUMBER --key ../bob --digest "$digest"
}

# closed_refs COUNT: input for `git fast-import`. Each ref has the records of another edit of the same line.
closed_refs() {
  local -A records
  for path in $(git -C ../remote.git ls-tree -r --name-only $REF); do
    records[$path]=$(git -C ../remote.git show "$REF:$path")
  done
  for number in $(seq "$1"); do
    printf 'commit refs/countersign-requests/%s\ncommitter Job <job@example.com> 0 +0000\ndata 0\n' "$number"
    for path in "${!records[@]}"; do
      text=${records[$path]//pr-$NUMBER/pr-$number}
      printf 'M 644 inline %s\ndata <<END\n%s\nEND\n' "${path/$NUMBER/$number}" "${text//second/value-$number}"
    done
  done
}

commit_and_push() {
  git add -A
  git commit -qm Change
  git push -q origin HEAD
}

new_clone() {
  rm -rf remote.git job
  cp -r merged.git remote.git
  git clone -q --no-local remote.git job
}

job() {
  cd job || exit
  keys=(~/.local/state/countersign/keys/*/ci-applier)
  COUNTERSIGN_STATE=$(mktemp -d ~/state.XXXXXX) COUNTERSIGN_APPLIER_KEY=${keys[0]} "$PROGRAM" ci merged --base HEAD^
}
