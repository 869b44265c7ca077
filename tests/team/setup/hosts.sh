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

  # In a clone, its own remote comes first, with its own settings.
  as bob
  git config core.sshCommand "$GIT_SSH_COMMAND"
  unset GIT_SSH_COMMAND
  git remote set-url origin work:team/shop.git
  rm "$ROOT/connections"
  exits 0 by_link
  same "$(grep -c ' work ' "$ROOT/connections")" "$(wc -l <"$ROOT/connections")"
  exits 0 countersign approve --pr 1 --digest "$digest"
  says https://git.example/team/shop/pull/1/checks
  git remote set-url origin https://git.example/team/shop.git
  git remote set-url --push origin work:team/shop.git
  rm "$ROOT/connections"
  exits 0 by_link
  same "$(grep -c ' work ' "$ROOT/connections")" "$(wc -l <"$ROOT/connections")"
  git remote set-url origin work:team/shop.git
  touch "$ROOT/closed"
  exits 1 by_link
  says "cannot be fetched" insteadOf
  export GIT_SSH_COMMAND="echo 'git@git.example: Permission denied (publickey).' >&2; false"
  exits 1 by_link
  says ssh-add
}

# serve_ssh PUBLIC_KEY: OpenSSH lets that key in as `git`, on port 2222. Its own key is in the file `known`.
serve_ssh() {
  ssh-keygen -q -t ed25519 -N '' -f "$ROOT/host"
  # The user of these tests has no shell.
  echo "git:x:$(id -u):$(id -g)::$ROOT:/bin/sh" >"$ROOT/passwd"
  printf '%s\n' "ListenAddress 127.0.0.1:2222" "HostKey $ROOT/host" "AuthorizedKeysFile $1" "AuthenticationMethods publickey" \
    "StrictModes no" "PidFile none" "PerSourcePenalties no" "SetEnv \"PATH=$PATH\"" >"$ROOT/sshd-config"
  bwrap --dev-bind / / --ro-bind "$ROOT/passwd" /etc/passwd "$(command -v sshd)" -D -e -f "$ROOT/sshd-config" &
  for _ in {1..600}; do
    ! ssh-keyscan -t ed25519 -p 2222 127.0.0.1 >"$ROOT/known" || return 0
    sleep 0.1
  done
  fail "sshd has not started"
}

a_key_with_a_passphrase_approves_over_a_real_sshd() {
  team github
  change carol one a 2
  exits 11 check one carol
  as bob
  digest=$(digests one)
  ssh-keygen -q -t ed25519 -a 1 -N "open sesame" -f "$ROOT/locked"
  serve_ssh "$ROOT/locked.pub"
  git config --global core.sshCommand "ssh -F none -i $ROOT/locked -o IdentitiesOnly=yes -o UserKnownHostsFile=$ROOT/known"
  git remote set-url origin "ssh://git@127.0.0.1:2222$ROOT/remote.git"
  exits 1 countersign approve --pr 1 --digest "$digest"
  says ssh-add
  exits 0 at_a_terminal approve --pr 1 --digest "$digest"
  says "Enter passphrase"
  exits 0 check one carol

  # A host that SSH knows may get the user's token, so a link adds none.
  cd /
  export GIT_SSH_COMMAND="ssh -F none -p 2222 -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile=$ROOT/accepted"
  exits 1 countersign approve https://127.0.0.1/team/shop/pull/1
  says "Host key verification failed" insteadOf
  [ ! -e "$ROOT/accepted" ]
  # Behind a wrapper, those options would come before ours.
  export GIT_SSH_COMMAND="env $GIT_SSH_COMMAND" GIT_SSH_VARIANT=ssh
  exits 1 countersign approve https://127.0.0.1/team/shop/pull/1
  says insteadOf
  [ ! -e "$ROOT/accepted" ]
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

# `gh` follows the redirect of a GET, but not that of a request with a body.
a_redirect_that_gh_leaves_is_followed() {
  serve_github
  team github
  change carol one a 2
  exits 11 check one carol
  COUNTERSIGN_FORGE_URL=$URL/team/former exits 0 approve bob one 1
  says "The check is running again"
  same "$(cat "$ROOT/writes")" "POST /actions/runs/5/rerun"
}

glab_sends_the_requests_unless_a_variable_has_a_token_for_that_host() {
  # This server has HTTPS, and no API of GitLab.
  serve_github
  team gitlab
  change carol one a 2
  exits 11 check one carol
  as bob
  digest=$(digests one)
  # Only `glab api` would renew the stored token.
  cat >"$ROOT/bin/glab" <<'END'
#!/bin/sh
case $* in "config get token"*) exec echo expired ;; config*) exit 1 ;; esac
echo "${GITLAB_REPO:-$GITLAB_HOST} ${GITLAB_TOKEN:-stored} $GLAB_COLOR" >>"$ROOT/calls"
printf 'HTTP/1.1 200 OK\r\n\r\n'
case $* in
*/jobs\?*) echo '[{"id": 5, "name": "countersign", "status": "failed"}]' ;;
*) echo '{"head_pipeline": {"id": 1}}' ;;
esac
END
  chmod +x "$ROOT/bin/glab"
  export GITLAB_TOKEN=mine GITLAB_REPO=git.example/other/shop GLAB_COLOR=always
  exits 0 countersign approve --pr 1 --digest "$digest"
  says "The check is running again"
  same "$(sort -u "$ROOT/calls")" "${URL#https://} stored never"
  GITLAB_URI=$URL exits 0 countersign approve --pr 1 --digest "$digest"
  says "answers 404"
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
  says "Recorded plans"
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

  # In a fork, the branch of the target's name is not the target.
  unset CI_MERGE_REQUEST_TARGET_BRANCH_SHA
  CI_MERGE_REQUEST_DIFF_BASE_SHA=$(tip main)
  export CI_MERGE_REQUEST_DIFF_BASE_SHA CI_MERGE_REQUEST_PROJECT_PATH=upstream/shop CI_MERGE_REQUEST_TARGET_BRANCH_NAME=main
  git push -q --force origin origin/one^:main
  exits 0 countersign diff
  says "ConfigMap shop/a"
  lacks shop/b
  # Nor is the merge request of that number the same.
  CI_MERGE_REQUEST_SOURCE_BRANCH_SHA=$(tip other) exits 0 countersign ci comment
  lacks "an older commit"
  exits 0 countersign ci comment
  exits 0 gitlab /merge_requests/1/notes
  says "ConfigMap shop/a"
}

# logged TYPE LOGIN BEFORE AFTER: GitHub's log of the branch `one` gets an entry.
logged() {
  jq -n --arg type "$1" --arg login "$2" --arg before "$3" --arg after "$4" \
    '{activity_type: $type, actor: (if $login == "" then null else {login: $login} end), before: $before, after: $after}' >>"$ROOT/activity"
  facts "$(jq --slurp '{activity: {"refs/heads/one": reverse}}' "$ROOT/activity")"
}

# reopened_by LOGIN [OPENER]: the check of the branch `one`, which by default a bot has opened.
reopened_by() (
  runner one
  git switch -q --detach
  request_event one "${2:-updater[bot]}" | jq --arg login "$1" '. + {action: "reopened", sender: {login: $login}}' >../event.json
  export GITHUB_EVENT_PATH=../event.json GITHUB_SERVER_URL=$URL GITHUB_API_URL=$URL/api/v3 GITHUB_REPOSITORY=team/shop
  COUNTERSIGN_API_TOKEN=none COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner countersign ci request
)

edits_that_no_job_has_seen_belong_to_the_pushers_that_github_has_logged() {
  serve_github
  team github
  none=$(printf '0%.0s' {1..40})
  # The commits name nobody who approves.
  export GIT_AUTHOR_NAME=updater GIT_AUTHOR_EMAIL=updater@example.com GIT_COMMITTER_NAME=updater GIT_COMMITTER_EMAIL=updater@example.com
  change carol one b 2
  older=$(tip one)
  git push -q origin :one
  change carol one a 2
  first=$(tip one)
  as carol
  edit a 3 && push
  second=$(tip one)
  exits 11 reopened_by alice
  says "No job has recorded who pushed"

  # Alice had a branch of this name before, and has restored this one.
  logged branch_creation alice "$none" "$older"
  logged branch_deletion alice "$older" "$none"
  logged branch_creation 'updater[bot]' "$none" "$first"
  logged push bob "$first" "$second"
  logged branch_deletion bob "$second" "$none"
  logged branch_creation alice "$none" "$second"
  exits 11 reopened_by alice
  lacks "No job has recorded"
  pushers() { git -C "$ROOT/remote.git" log -1 --format=%b refs/countersign-pushes/1 | jq -r '.payload | @base64d | fromjson | .pushes[].pusher' | xargs; }
  same "$(pushers)" "updater[bot] bob"

  # Deleting the record hides no author.
  git push -q origin :refs/countersign-pushes/1
  exits 11 reopened_by 'updater[bot]'
  same "$(pushers)" "updater[bot] bob"
  approve alice one 1
  exits 0 reopened_by alice
  # Nor does a person who has opened the pull request answer for them.
  git push -q origin :refs/countersign-pushes/1
  exits 0 reopened_by carol carol
  same "$(pushers)" "updater[bot] bob"

  # Anybody may be behind a workflow's token, or behind an entry without a login.
  as carol
  for pusher in 'github-actions[bot]' ""; do
    before=$(tip one)
    edit a "by ${pusher:-nobody}" && push
    logged push "$pusher" "$before" "$(tip one)"
    exits 11 reopened_by alice
    says "No job has recorded who pushed"
  done
}

gitlab_is_asked_who_opened_a_merge_request() {
  serve_gitlab
  team gitlab
  change carol one a 2
  pipeline() (
    runner && git switch -q --detach origin/one
    export GITLAB_CI=true CI_SERVER_URL=$URL CI_PROJECT_PATH=team/shop CI_MERGE_REQUEST_SOURCE_PROJECT_PATH=team/shop
    export CI_MERGE_REQUEST_IID=1 CI_MERGE_REQUEST_SOURCE_BRANCH_NAME=one CI_MERGE_REQUEST_TARGET_BRANCH_NAME=main GITLAB_USER_LOGIN=carol
    CI_COMMIT_SHA=$(git rev-parse HEAD) CI_JOB_TOKEN=none COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner countersign ci request
  )
  exits 11 pipeline
  says "GitLab did not say who opened"
  approve bob one 1
  exits 0 pipeline
  facts '{"pull": {"author": {"username": "bob"}}}'
  exits 11 pipeline
  approve alice one 1
  exits 0 pipeline
}
