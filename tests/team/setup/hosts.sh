# shellcheck shell=bash
# shellcheck disable=SC2329 # `exits` calls functions by their names.
# What Git, SSH and `gh` know of the Git host, and what a runner has.

# Stands in for ssh. It runs the command on remote.git, unless the file `closed` exists. The real one reads the aliases.
stand_in_for_ssh() {
  cat >"$ROOT/ssh" <<END
case "\$*" in -G*) exec ssh -F "$ROOT/ssh-config" "\$@" ;; *receive-pack*) service=receive-pack ;; *) service=upload-pack ;; esac
echo "\$*" >>"$ROOT/connections"
[ ! -e "$ROOT/closed" ] || exit 255
exec git \$service "$ROOT/remote.git"
END
  printf 'Host work\nHostName git.example\n' >"$ROOT/ssh-config"
  export GIT_SSH_COMMAND="sh $ROOT/ssh" GIT_SSH_VARIANT=ssh
}

a_link_is_reached_by_the_transport_that_works_now() {
  export GIT_DEFAULT_HASH=sha256
  team github
  change carol one a 2
  exits 11 check one carol
  as bob
  digest=$(digests one)
  unset GIT_DEFAULT_HASH
  stand_in_for_ssh
  by_link() { countersign approve https://git.example/team/shop/pull/1 --digest "$digest"; }
  cd /
  # A password that has worked once does not hold the clone to HTTPS.
  git config --global "url.$ROOT/remote.git.insteadOf" https://git.example/team/shop.git
  exits 0 by_link
  git config --global --remove-section "url.$ROOT/remote.git"
  exits 0 by_link
  same "$(grep -c ' git@git.example ' "$ROOT/connections")" "$(wc -l <"$ROOT/connections")"
  exits 0 check one carol

  # In a clone, its own remote comes first.
  as bob
  git remote set-url origin work:team/shop.git
  rm "$ROOT/connections"
  exits 0 by_link
  same "$(grep -c ' work ' "$ROOT/connections")" "$(wc -l <"$ROOT/connections")"
  exits 0 countersign approve --pr 1 --digest "$digest"
  says https://git.example/team/shop/pull/1/checks
  touch "$ROOT/closed"
  exits 1 by_link
  says "cannot be fetched" insteadOf
}

no_token_goes_to_a_host_that_only_a_link_names() {
  serve_github
  team github
  change carol one a 2
  exits 11 check one carol
  as bob
  digest=$(digests one)
  host=$GH_HOST
  unset COUNTERSIGN_FORGE_URL GH_HOST
  export COUNTERSIGN_FORGE_TOKEN=mine GIT_SSH_COMMAND=false
  # Git reaches the repository without a login, as if anybody might push.
  mkdir "$ROOT/helpers"
  ln -s "$(git --exec-path)"/* "$ROOT/helpers"
  rm "$ROOT/helpers/git-remote-https"
  # shellcheck disable=SC2016
  printf '#!/bin/sh\nread -r _; printf "connect\\n\\n"; read -r _ service; echo; exec "$service" %s\n' "$ROOT/remote.git" >"$ROOT/helpers/git-remote-https"
  chmod +x "$ROOT/helpers/git-remote-https"
  by_link() { GIT_EXEC_PATH=$ROOT/helpers countersign approve "$URL/team/shop/pull/1" --digest "$digest"; }
  exits 0 by_link
  says "to send your token to that host"
  [ ! -e "$ROOT/writes" ]

  mkdir -p "$HOME/.config/gh"
  printf '"%s":\n  user: bob\n  oauth_token: stored\n' "$host" >"$HOME/.config/gh/hosts.yml"
  echo 'version: "1"' >"$HOME/.config/gh/config.yml"
  exits 0 by_link
  says "The check is running again"
}

the_commits_of_the_set_up_and_of_the_jobs_follow_the_rules_of_the_host() {
  git init -q --bare -b main "$ROOT/remote.git"
  cat >"$ROOT/remote.git/hooks/pre-receive" <<'END'
#!/bin/sh
while read -r _ new name; do
  case $name in refs/heads/*) ;; *) continue ;; esac
  if git log --format=%ce "$new" --not --all | grep -qv @example.com; then echo "not an address of ours"; exit 1; fi
done
END
  chmod +x "$ROOT/remote.git/hooks/pre-receive"
  team github
  change carol one a 2
  exits 11 check one carol
  approve bob one
  merge one
  ! merged >"$ROOT/said" 2>&1 || fail "the rule has let the job pass"
  says "not an address of ours" user.email
  GIT_COMMITTER_EMAIL=job@example.com exits 0 merged
  says Applied
}

the_sandbox_is_installed_where_it_can_be_and_stops_no_job() {
  team github
  printf '[environments.prod.targets.made]\nkind = "directory"\nrender = "command"\npath = "made"\ncommand = "true"\ninputs = ["made"]\n' >>countersign.toml
  countersign -q --trusted . ci setup github --program "$ROOT/program"
  shellcheck .github/countersign/install
  mkdir "$ROOT/image"
  for name in bash sh git mkdir mktemp rm sha256sum cut install id; do ln -s "$(command -v $name)" "$ROOT/image"; done
  install_on_image() { PATH=$ROOT/image bash .github/countersign/install "$ROOT/installed" bwrap; }
  exits 0 install_on_image
  says "has no sandbox"
  printf '#!/bin/sh\nexec "$@"\n' >"$ROOT/image/sudo"
  printf '#!/bin/sh\ncase "$*" in *bubblewrap) install %s %s ;; esac\n' "$(type -P true)" "$ROOT/image/bwrap" >"$ROOT/image/apt-get"
  chmod +x "$ROOT"/image/{sudo,apt-get}
  exits 0 install_on_image
  lacks "has no sandbox"
}

a_comment_has_only_the_change_of_its_request_and_of_its_newest_commit() {
  serve_gitlab
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  countersign -q ci setup gitlab --comment-only --program "$ROOT/program"
  push
  "$PYTHON" "$TESTS/gitlab.py" countersign >"$ROOT/job"
  change carol one a 2
  change bob other b 2
  merge other
  # A merged results pipeline.
  runner one
  export GITLAB_CI=true CI_SERVER_URL=$URL CI_PROJECT_PATH=team/shop CI_PROJECT_DIR=$PWD COUNTERSIGN_API_TOKEN=none
  export CI_MERGE_REQUEST_IID=1 CI_MERGE_REQUEST_SOURCE_BRANCH_NAME=one CI_MERGE_REQUEST_SOURCE_PROJECT_PATH=team/shop
  CI_MERGE_REQUEST_SOURCE_BRANCH_SHA=$(tip one) CI_MERGE_REQUEST_TARGET_BRANCH_SHA=$(tip main)
  export CI_MERGE_REQUEST_SOURCE_BRANCH_SHA CI_MERGE_REQUEST_TARGET_BRANCH_SHA
  facts "{\"pull\": {\"sha\": \"$(tip other)\"}}"
  exits 0 bash "$ROOT/job"
  says "an older commit"
  same "$(gitlab /merge_requests/1/notes)" "[]"
  facts "{\"pull\": {\"sha\": \"$(tip one)\"}}"
  bash "$ROOT/job"
  exits 0 gitlab /merge_requests/1/notes
  says "ConfigMap shop/a"
  lacks shop/b
  lacks uncommitted
}
