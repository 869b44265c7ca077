#!/usr/bin/env bash
# @HEADER@
# install FOLDER [TOOL...]: puts Countersign and the tools into FOLDER, unless PATH has them as they are pinned here.
set -euo pipefail
@VERSIONS@

fail() { echo "install: $1" >&2; exit 1; }
bin=$1
shift
mkdir -p "$bin"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
digest() { sha256sum <"$1" | cut -c 1-64; }
#if downloads
machine=$(uname -m)
#end
#if tools
arch=${machine/x86_64/amd64}
arch=${arch/aarch64/arm64}

# Whether a command prints this version.
has() { [[ $("${@:2}" 2>/dev/null) =~ v"$1"([^0-9]|$) ]]; }
#end
#if downloads

# download FOLDER_URL FILE CHECKSUMS: unpacks the file into $work, if the checksums list its digest.
download() {
  local name
  for name in "$2" "$3"; do
    curl --fail --silent --show-error --location --retry 3 --output "$work/$name" "$1/$name"
  done
  grep -q "^$(digest "$work/$2")" "$work/$3" || fail "$2 does not have the checksum that $3 lists"
  case $2 in
  *.tar.gz) tar --extract --gzip --file "$work/$2" --directory "$work" ;;
  *.zip) unzip -qo "$work/$2" -d "$work" ;;
  esac
}
#end

#if releases
releases=@RELEASES@
name=countersign-$countersign_version-$machine-linux
download "$releases/download/v$countersign_version" "$name.tar.gz" SHA256SUMS
#if pinned
archive_sha256=@SHA256@
[ "$(digest "$work/$name.tar.gz")" = $archive_sha256 ] || fail "$name.tar.gz is not the pinned archive"
#end
install -m 755 "$work/$name/countersign" "$bin"
#end
#if compiler
source=@SOURCE@
commit=@COMMIT@
install_from_source() {
  # Only jobs without guarded credentials restore this folder from a cache.
  local build=${COUNTERSIGN_BUILD:-${RUNNER_TEMP:-$work}/countersign-build}
  local root cargo=(cargo)
  root=$build/$commit-$(uname -m)
  if [ ! -x "$root/bin/countersign" ]; then
    git init --quiet "$work/source"
    git -C "$work/source" fetch --quiet --depth 1 "$source" $commit || fail "$source does not have the pinned commit"
    git -C "$work/source" checkout --quiet --detach $commit
    ! command -v rustup >/dev/null || cargo=(rustup run --install @RUST_VERSION@ cargo)
    command -v "${cargo[0]}" >/dev/null || fail "building Countersign needs rustup, or Rust @RUST_VERSION@"
    # Not in the checkout, whose files could configure Cargo.
    (cd "$work/source" && "${cargo[@]}" install --quiet --locked --path . --root "$root")
    echo '*' >"$build/.gitignore"
  fi
  install -m 755 "$root/bin/countersign" "$bin"
}
#end
#if stored
# The binary is stored in this repository, outside its branches.
sha256=@SHA256@
install_stored() {
  local program
  program=$(command -v countersign || true)
  if [ -z "$program" ] || [ "$(digest "$program")" != $sha256 ]; then
    program=$work/countersign
    git fetch --quiet --no-tags origin "@PROGRAM_REFS@$sha256" || fail "the binary is gone; run 'countersign ci setup' again"
    git cat-file blob FETCH_HEAD:countersign >"$program"
    [ "$(digest "$program")" = $sha256 ] || fail "the stored program is not the pinned one"
  fi
  [ "$program" -ef "$bin/countersign" ] || install -m 755 "$program" "$bin/countersign"
}
#if !compiler
install_stored
#end
#if compiler
# Whoever can push can delete the stored build, and it may be for another processor. Neither stops a job.
if ! (install_stored && "$bin/countersign" --version >/dev/null); then
  echo "install: the pinned build cannot be used, so this job builds its commit" >&2
  install_from_source
fi
#end
#end
#if source
install_from_source
#end
"$bin/countersign" --version || fail "Countersign $countersign_version does not run here; give 'countersign ci setup' --source, or a static build with --program"
#if sandbox

as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@" </dev/null; fi; }
has_sandbox() { bwrap --unshare-user --ro-bind / / true; }
add_sandbox() {
  if command -v bwrap >/dev/null; then :
  elif command -v apt-get >/dev/null; then as_root apt-get update -qq; as_root apt-get install -qq --yes bubblewrap
  elif command -v dnf >/dev/null; then as_root dnf install --quiet --assumeyes bubblewrap
  elif command -v apk >/dev/null; then as_root apk add --quiet bubblewrap
  fi
  # GitHub's own runners are made for one job, and restrict user namespaces.
  if ! has_sandbox 2>/dev/null && [ "${RUNNER_ENVIRONMENT:-}" = github-hosted ]; then
    as_root sysctl kernel.apparmor_restrict_unprivileged_userns=0
  fi
  has_sandbox
}
#end
#if installs

for tool; do
  case $tool in
#if helm
  helm)
    has "$helm_version" helm version --short && continue
    name=helm-v$helm_version-linux-$arch.tar.gz
    download https://get.helm.sh "$name" "$name.sha256sum"
    install -m 755 "$work/linux-$arch/helm" "$bin"
    ;;
#end
#if kustomize
  kustomize)
    has "$kustomize_version" kustomize version && continue
    download "https://github.com/kubernetes-sigs/kustomize/releases/download/kustomize%2Fv$kustomize_version" \
      "kustomize_v${kustomize_version}_linux_$arch.tar.gz" checksums.txt
    install -m 755 "$work/kustomize" "$bin"
    ;;
#end
#if tofu
  tofu)
    has "$tofu_version" tofu version && continue
    download "https://github.com/opentofu/opentofu/releases/download/v$tofu_version" \
      "tofu_${tofu_version}_linux_$arch.tar.gz" "tofu_${tofu_version}_SHA256SUMS"
    install -m 755 "$work/tofu" "$bin"
    ;;
#end
#if terraform
  terraform)
    CHECKPOINT_DISABLE=1 has "$terraform_version" terraform version && continue
    download "https://releases.hashicorp.com/terraform/$terraform_version" \
      "terraform_${terraform_version}_linux_$arch.zip" "terraform_${terraform_version}_SHA256SUMS"
    install -m 755 "$work/terraform" "$bin"
    ;;
#end
#if terragrunt
  terragrunt)
    has "$terragrunt_version" terragrunt --version && continue
    download "https://github.com/gruntwork-io/terragrunt/releases/download/v$terragrunt_version" \
      "terragrunt_linux_$arch" SHA256SUMS
    install -m 755 "$work/terragrunt_linux_$arch" "$bin/terragrunt"
    ;;
#end
#if sandbox
  bwrap)
    # Most pull requests need no sandbox. Without one, Countersign runs no code of a pull request, and says so.
    add_sandbox || echo "install: this runner has no sandbox, which needs bubblewrap and user namespaces" >&2
    ;;
#end
  *) fail "$tool is not known here; run 'countersign ci setup' again" ;;
  esac
done
#end
