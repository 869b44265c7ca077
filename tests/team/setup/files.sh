# shellcheck shell=bash
# What `ci setup` writes, and what `doctor` says about it.

setting_up_again_changes_nothing_and_bad_input_changes_nothing() {
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  git remote rename origin other
  git remote add second "$ROOT/second.git"
  exits 1 countersign ci setup github
  says "checkout.defaultRemote"
  git remote remove second
  # On a terminal, nothing is pushed without a yes.
  # shellcheck disable=SC2329 # `exits` calls it.
  decline() { echo n | script --quiet --return --command "countersign ci setup github --program $ROOT/program" /dev/null; }
  exits 1 decline
  says "This pushes to $ROOT/remote.git: the binary for the runners (1 MB)" "a branch for the ledger"
  same "$(git status --porcelain)$(git ls-remote other '*countersign*')" ""
  git remote rename other origin

  # There is no project yet. With the clone and this, there are five commands at most.
  exits 0 countersign ci setup forgejo --drift --program "$ROOT/program"
  same "$(sed -n '/^Next (the script/,$p' "$ROOT/said" | grep -c '^  ')" 4
  lacks "PRIVATE KEY"
  lacks "countersign plan"
  push
  [ -n "$(tip countersign-ledger)" ]
  same "$(git grep -l "PRIVATE KEY" || true)" ""
  same "$(countersign ci setup gitea --program "$ROOT/program" -o json | jq -c .written)" '[]'
  [ -f .gitea/countersign/applier/drift.yml ]

  exits 1 countersign ci setup gitea --program manifests/a.yaml
  says "does not run on Linux" --source
  printf '\177ELF\2\1\1\0\0\0\0\0\0\0\0\0\2\0\267\0' >"$ROOT/arm64"
  exits 1 countersign ci setup gitea --program "$ROOT/arm64"
  says "is for arm64"
  exits 1 countersign ci setup gitea --releases 'https://127.0.0.1/"; true'
  says "cannot be used in a workflow"
  same "$(git status --porcelain)" ""
  echo "# mine" >.gitea/workflows/countersign.yml
  exits 1 countersign ci setup gitea --program "$ROOT/program"
  says "would be replaced, and is not committed"
  git checkout -q .

  # An empty ledger would let spent approvals count again.
  git push -q origin :countersign-ledger
  exits 18 countersign ci setup gitea --program "$ROOT/program"
  same "$(tip countersign-ledger)" ""
}

every_generated_file_passes_its_linters() {
  team github
  cat >>countersign.toml <<EOF
[environments.prod.targets.infra]
kind = "opentofu"
path = "infra"
environment = ["AWS_*", "TF_VAR_x"]
[environments.prod.targets.old]
kind = "opentofu"
program = "terraform"
terragrunt = true
path = "old"
[environments.prod.targets.flux]
kind = "directory"
path = "clusters"
render = "flux"
[environments.prod.targets.live]
kind = "kubernetes"
context = "prod"
cluster = "00000000-0000-0000-0000-000000000000"
ca = "sha256:$(printf '0%.0s' {1..64})"
source = "live"
namespaces = ["live"]
[gitops]
allow = ["https://charts.example"]
EOF
  for forge in github gitea gitlab; do
    rm -rf .github .gitea
    countersign -q --trusted . ci setup $forge --drift --releases https://127.0.0.1/releases
    shellcheck ".$forge/countersign/install" "$HOME/.local/state/countersign/keys/shop/protect.sh"
    for tool in helm kustomize tofu terraform terragrunt; do grep -q "^${tool}_version=[0-9]" ".$forge/countersign/install"; done
    [ $forge != gitlab ] || break
    mapfile -t workflows < <(find ".$forge" -name '*.yml')
    actionlint "${workflows[@]}"
    # A request's job has secrets outside an environment on purpose, and Gitea has no environments.
    zizmor --quiet --offline --format json --no-exit-codes "${workflows[@]}" >"$ROOT/findings"
    same "$(jq -c '[.[].ident] - ["secrets-outside-env"]' "$ROOT/findings")" '[]'
    same "$(grep -oh 'secrets\.[A-Z][A-Z_]*' ".$forge"/workflows/countersign{,-expire}.yml | sort -u | xargs)" \
      "secrets.COUNTERSIGN_MASKING_KEY secrets.COUNTERSIGN_PLANNER_KEY secrets.REQUEST_KUBECONFIG"
    grep -q APPLY_AWS_SECRET_ACCESS_KEY "${workflows[@]}"
    # Unpacking a cache can overwrite any file, so only the job of a request does.
    [ $forge != github ] || same "$(grep -l cache/restore "${workflows[@]}")" .github/workflows/countersign.yml
  done
  same "$(grep -c '^  cache:' .gitlab/countersign.yml)" 1
  for job in "" " merged" " expire" " drift" " modules"; do
    "$PYTHON" "$TESTS/gitlab.py" "countersign$job" | shellcheck --shell bash --exclude SC2016 -
  done
}

git_trusts_the_checkout_in_a_container() {
  team github --drift
  same "$(cat .github/workflows/* | grep -c safe.directory || true)" 0
  printf '\n[pipeline]\nimage = "buildpack-deps:trixie"\n[environments.prod.targets.infra]\nkind = "opentofu"\npath = "infra"\n' >>countersign.toml
  set_up -q --trusted . github
  actionlint .github/workflows/*
  export GIT_TEST_ASSUME_DIFFERENT_OWNER=1 GITHUB_WORKSPACE=$PWD
  for job in "" -merged -expire -drift -modules; do
    HOME=$(mktemp -d)
    exits 128 git status
    sh -c "$(sed -n 's/^ *run: \(.*safe.directory.*\)/\1/p' ".github/workflows/countersign$job.yml")"
    exits 0 git status
  done
}

runners_install_only_the_pinned_program() {
  team github
  runner
  exits 0 bash .github/countersign/install "$ROOT/one"
  cmp "$ROOT/one/countersign" "$ROOT/program"
  # Whoever can push can move the ref.
  ref=$(git ls-remote origin 'refs/countersign-program/*' | cut -f 2)
  echo 'echo other' >countersign
  git add countersign
  git -c user.name=carol -c user.email=carol@example.com commit -q -m Other
  git push -q --force origin "HEAD:$ref"
  exits 1 bash .github/countersign/install "$ROOT/two"
  says "not the pinned one"
  [ ! -e "$ROOT/two/countersign" ]

  as alice
  version=$(countersign --version | cut -d ' ' -f 2)
  name=countersign-$version-$(uname -m)-linux
  page=$ROOT/releases/download/v$version
  mkdir -p "$page/$name"
  release() (cd "$page" && tar -czf "$name.tar.gz" "$name" && sha256sum "$name.tar.gz" >"$1")
  cp "$ROOT/program" "$page/$name/countersign"
  release SHA256SUMS
  countersign -q ci setup github --releases "file://$ROOT/releases" --sha256 "$(cut -c 1-64 "$page/SHA256SUMS")"
  exits 0 bash .github/countersign/install "$ROOT/three"
  echo 'echo other' >"$page/$name/countersign"
  release other
  exits 1 bash .github/countersign/install "$ROOT/four"
  says "does not have the checksum"
  release SHA256SUMS
  exits 1 bash .github/countersign/install "$ROOT/four"
  says "is not the pinned archive"
}

# A repository in $ROOT/source with a small program of our name. It leaves `ci` to the one under test.
small_source() (
  mkdir -p "$ROOT/source/src"
  cd "$ROOT/source" || exit
  git init -q
  printf '[package]\nname = "countersign"\nversion = "0.0.0"\nedition = "2024"\n' >Cargo.toml
  printf 'version = 4\n[[package]]\nname = "countersign"\nversion = "0.0.0"\n' >Cargo.lock
  cat >src/main.rs <<END
use std::os::unix::process::CommandExt as _;

fn main() {
    if std::env::args().nth(1).as_deref() == Some("ci") {
        panic!("{}", std::process::Command::new("$ROOT/program").args(std::env::args().skip(1)).exec());
    }
    println!("pinned");
}
END
  git add -A && git commit -q -m First
)

runners_build_a_pinned_commit_once() {
  team github
  small_source
  exits 1 countersign ci setup github --source "file://$ROOT/source#other"
  says "has no branch or tag other"
  exits 64 countersign ci setup github --source https://me:secret@127.0.0.1/source
  lacks secret
  for forge in gitlab gitea github; do
    rm -rf .github .gitea .gitlab
    exits 0 countersign ci setup $forge --source "file://$ROOT/source"
    says "$(git -C "$ROOT/source" rev-parse HEAD)"
    lacks "This pushes"
    shellcheck ".$forge/countersign/install"
    if [ $forge = gitlab ]; then
      "$PYTHON" "$TESTS/gitlab.py" countersign | grep -q COUNTERSIGN_BUILD
      "$PYTHON" "$TESTS/gitlab.py" "countersign program" | shellcheck --shell bash --exclude SC2016 -
    else
      find ".$forge" -name '*.yml' -exec actionlint {} +
    fi
  done
  # The applier takes no program from a cache.
  same "$(grep -l actions/cache .github/workflows/* | xargs basename -a | sort | xargs)" "countersign-expire.yml countersign.yml"
  same "$(countersign ci setup github -o json | jq -c .written)" '[]'

  sed -i s/pinned/newer/ "$ROOT/source/src/main.rs"
  git -C "$ROOT/source" commit -q -a -m Second
  export RUNNER_TEMP=$ROOT/runner PATH=$RUST_TOOLS:/usr/bin:/bin
  exits 0 bash .github/countersign/install "$ROOT/one"
  says pinned
  rm -rf "$ROOT/source"
  exits 0 bash .github/countersign/install "$ROOT/two"
  says pinned
}

no_job_builds_once_people_have_pinned_a_build() {
  team github
  small_source
  other=$(printf '1%.0s' {1..64})
  exits 64 countersign ci setup github --sha256 "$other"
  countersign -q ci setup github --source "file://$ROOT/source"
  push
  exits 1 countersign ci setup github --sha256 "$other"
  says "has no build"
  countersign doctor >"$ROOT/said" 2>&1 || true
  says "every merge waits for a build"

  # Without rustup, which would download a compiler.
  PATH=$(cut -d : -f 1,2 <<<"$PATH"):$RUST_TOOLS:/usr/bin:/bin
  exits 0 workflow countersign-program workflow_dispatch '{}' "$(tip main)"
  command=$(grep -o "countersign ci setup .* --sha256 [0-9a-f]*" "$ROOT/said")
  exits 0 bash -c "$command"
  says "Removed .github/workflows/countersign-program.yml"
  shellcheck .github/countersign/install
  same "$(grep -l actions/cache .github/workflows/* || true)" ""
  same "$(countersign ci setup github --source "file://$ROOT/source" -o json | jq -c .written)" '[]'
  # shellcheck disable=SC2329 # `exits` calls it.
  install_with() { PATH=$1 bash .github/countersign/install "$(mktemp -d)"; }
  mv "$ROOT/source" "$ROOT/away"
  exits 0 install_with /usr/bin:/bin
  says pinned
  mv "$ROOT/away" "$ROOT/source"

  # Whoever can push can move or delete the ref. Jobs then build the pinned commit.
  ref=refs/countersign-program/${command##* }
  printf '#!/bin/sh\necho other\n' >countersign
  git add countersign
  git push -q --force origin "$(git commit-tree -m Other "$(git write-tree)"):$ref"
  git rm -qf countersign
  exits 0 install_with "$RUST_TOOLS:/usr/bin:/bin"
  says "not the pinned one" "builds its commit"
  lacks other
  # Storing a build replaces what is under its digest.
  own=refs/countersign-program/$(sha256sum <"$ROOT/program" | cut -c 1-64)
  git push -q --force origin "HEAD:$own"
  countersign ci store-program "$ROOT/program"
  git fetch -q origin "$own"
  git cat-file blob FETCH_HEAD:countersign | cmp - "$ROOT/program"
  git push -q origin ":$ref"
  exits 0 countersign ci setup github
  says "The pinned build is gone" countersign-program.yml
}

# The clone calls its remote `company`, and the default branch is `trunk`.
other_names_than_origin_and_main_work() {
  git init -q --bare -b trunk "$ROOT/remote.git"
  person alice
  as alice
  git init -q -b trunk
  git remote add company "$ROOT/remote.git"
  git config remote.company.followRemoteHEAD never
  edit a 1
  send() { git add -A && git commit -q -m Change && git push -q company HEAD; }
  send
  exits 0 set_up github
  says "git push company HEAD"
  grep -qx 'protected-branch = "trunk"' countersign.toml
  send
  git switch -q -c one
  edit a 2
  send
  exits 0 countersign diff
  says "ConfigMap shop/a"
  COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner exits 11 countersign ci request --base company/trunk
  git switch -q trunk
  approve alice one
  git pull -q --no-ff --no-edit company one
  git push -q company trunk
  merged=$(git rev-parse HEAD)
  printf '\n[[environments.prod.freezes]]\nfrom = "2000-01-01T00:00:00Z"\nuntil = "2999-01-01T00:00:00Z"\nreason = "Sale"\n' >>countersign.toml
  send

  # A runner's checkout does not know the default branch. The job of the earlier merge sees the freeze.
  runner
  git remote set-head origin --delete
  git branch -q main "$merged^"
  git switch -q --detach "$merged"
  COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier exits 19 countersign ci merged --base HEAD^
  says "prod is frozen"
}

a_base_in_a_submodule_is_built() {
  person alice
  as alice
  git config --global protocol.file.allow always
  git config --global "url.$ROOT/.insteadOf" https://git.example/team/
  git init -q "$ROOT/base"
  release() (cd "$ROOT/base" && edit a "$1" && echo 'resources: [a.yaml]' >manifests/kustomization.yaml && git add -A && git commit -q -m "$1")
  release 1
  git init -q
  git submodule -q add https://git.example/team/base vendor
  mkdir prod
  echo 'resources: [../vendor/manifests]' >prod/kustomization.yaml
  git add -A && git commit -q -m Start
  release 2
  git -C vendor pull -q
  git commit -q -a -m Update
  exits 2 countersign diff HEAD --fail-on mutating
  says "ConfigMap shop/a" '"2"'

  # A runner has not checked it out.
  git clone -q . "$ROOT/runner"
  exits 1 countersign -C "$ROOT/runner" diff HEAD --fail-on data-loss
  exits 2 countersign -C "$ROOT/runner" diff HEAD --fail-on mutating --download
  says "ConfigMap shop/a"

  # Flux leaves submodules out unless it is told otherwise.
  mkdir cluster
  cat >cluster/sync.yaml <<EOF
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: flux-system, namespace: flux-system}
spec: {interval: 1m, url: "https://git.example/team/shop", ref: {branch: main}, recurseSubmodules: false}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: prod, namespace: flux-system}
spec: {interval: 1m, path: ./prod, prune: true, sourceRef: {kind: GitRepository, name: flux-system}}
EOF
  git remote add origin https://git.example/team/shop
  update() { git add -A && git commit -q -m Flux && release "$1" && git -C vendor pull -q && git commit -q -a -m Update; }
  update 3
  exits 1 countersign diff HEAD --fail-on data-loss
  says "vendor is a submodule"
  sed -i s/false/true/ cluster/sync.yaml
  update 4
  exits 2 countersign diff HEAD --fail-on mutating
  says "ConfigMap shop/a"
}

an_old_git_is_named_as_the_cause() {
  team github
  mkdir "$ROOT/old"
  cat >"$ROOT/old/git" <<EOF
#!/bin/sh
case "\$*" in
*" version") echo "git version 2.34.1" ;;
*diff-tree*) echo "fatal: unknown option" >&2 && exit 128 ;;
*) exec $(command -v git) "\$@" ;;
esac
EOF
  chmod +x "$ROOT/old/git"
  PATH=$ROOT/old:$PATH
  exits 1 countersign diff HEAD
  says "this is Git 2.34: install 2.39 or newer"
  exits 1 countersign -q doctor
  says "Git is too old"
}

the_doctor_names_each_fix() {
  export RECORDS=branch
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  exits 1 countersign doctor
  says "countersign init"
  countersign -q init
  exits 1 countersign -q doctor
  says "is local to this machine" "countersign ci setup" "people can approve their own plans"
  enrol
  set_up -q gitea
  exits 1 countersign -q doctor
  says "main does not have the configuration and workflows of this checkout"
  push
  exits 0 countersign -q doctor
  says "set COUNTERSIGN_FORGE_URL" "not checked: 1"

  printf '[environments.prod.targets.web]\nkind = "directory"\npath = "web"\nrender = "helm"\n' >>countersign.toml
  echo '{}' >renovate.json
  countersign -q trust remove ci-planner
  git push -q origin ":$(git ls-remote origin 'refs/countersign-program/*' | cut -f 2)"
  push
  exits 1 countersign -q doctor
  says "they lack \`helm_version=\`" gitIgnoredAuthors "a planner of its own" "lacks the binary for runners"
  set_up -q gitea --bot renovate
  push
  # These changes of the rules were pushed without approval.
  countersign -q ledger start
  exits 0 countersign doctor
}
