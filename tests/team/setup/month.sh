# shellcheck shell=bash
# A month of a team of three on a real Gitea, which dismisses stale reviews, and requires signed commits and
# up-to-date branches. It takes minutes, so CI leaves it out. With RENOVATE naming that program, the bot is real.
# shellcheck source=tests/team/setup/forges.sh
. "$TESTS/forges.sh"

shop() { gitea api "$1-dev" "$2" "repos/team/shop/$3" "${@:4}"; }
count() { echo "$1" >>"$ROOT/counts"; }
counted() { grep -cx "$1" "$ROOT/counts" || true; }
pull_of() { shop alice GET 'pulls?state=open' | jq --arg branch "$1" '.body[] | select(.head.ref == $branch).number'; }
is_red() { count check && exits 1 gitea work request; }
is_green() { count check && exits 0 gitea work request; }

# opens PERSON BRANCH COMMAND...
opens() {
  as "$1" && branch "$2"
  "${@:3}"
  push
  same "$(shop "$1" POST pulls "{\"head\": \"$2\", \"base\": \"main\", \"title\": \"$2\"}" | jq .status)" 201
}

# decides PERSON BRANCH approve|reject OPTION...: one command, outside any clone, with the person's own login.
decides() (
  as "$1" && cd /
  COUNTERSIGN_FORGE_TOKEN=$(cat "$HOME/token") exits 0 countersign "$3" "$URL/team/shop/pulls/$(pull_of "$2")" "${@:4}"
  says "The check is running again"
)

reviews() { same "$(shop "$1" POST "pulls/$(pull_of "$2")/reviews" '{"event": "APPROVED"}' | jq .status)" 200; }

# signs PERSON BRANCH OPTION...: the review on the host comes first, so that the signature could dismiss it.
signs() {
  reviews "$1" "$2"
  decides "$1" "$2" approve --digest "$(as "$1" && digests "$2")" "${@:3}"
  same "$(grep -c '^Approved' "$ROOT/said")" 1
  count signature
}

lands() {
  local pull
  pull=$(pull_of "$1")
  same "$(shop alice GET "pulls/$pull/files" | jq '[.body[].filename | select(startswith("plans/"))] | length')" 0
  exits 0 try_merge alice-dev false "$pull"
  says '"status": 200'
  git push -q origin ":$1"
  dispatch shop-applier merged.yml
  exits 0 gitea work merged
  count merge
}

# routine AUTHOR APPROVER BRANCH COMMAND...
routine() {
  opens "$1" "${@:3}"
  is_red
  signs "$2" "$3"
  is_green
  lands "$3"
}

rebases() { as "$1" && git fetch -q && git switch -q "$2" && git rebase -q origin/main && git push -qf origin HEAD; }
set_value() { sed -i "s|$2: .*|$2: $3|" "$1"; }
append() { echo "$2" >>"$1"; }

# bot_updates VERSION: opens its pull request, or makes its branch anew on the newest commit.
bot_updates() {
  as bot
  if [ -n "${RENOVATE:-}" ]; then
    echo "$1" >"$ROOT/versions.txt"
    RENOVATE_TOKEN=$(cat "$HOME/token") RENOVATE_GIT_PRIVATE_KEY=$(cat "$HOME/.ssh/id_ed25519") \
      "$RENOVATE" --platform gitea --endpoint "$URL" --git-author 'bot <bot-dev@example.com>' team/shop
  elif [ -n "$(pull_of renovate/web)" ]; then
    rebases bot renovate/web
  else
    opens bot renovate/web set_value overlays/staging/kustomization.yaml newTag "$1"
  fi
}

write_manifests() {
  git rm -qr manifests
  mkdir -p base overlays/{staging,prod}
  cat >base/web.yaml <<END
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: main
          image: registry.example/web
          env:
            - name: LEVEL
              value: info
END
  echo '{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: old}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}' >base/old.yaml
  printf 'resources:\n- web.yaml\n- old.yaml\n' >base/kustomization.yaml
  for name in staging prod; do
    printf 'namespace: %s\nresources: [../../base]\nimages:\n- name: registry.example/web\n  newTag: 1.0.0\n' $name >overlays/$name/kustomization.yaml
  done
  echo '# Shop' >README.md
  jq -n --arg versions "http://127.0.0.1:8000/versions.txt" '{enabledManagers: ["custom.regex"], branchTopic: "web", prHourlyLimit: 0, fetchChangeLogs: "off",
    rebaseWhen: "behind-base-branch",
    customDatasources: {tags: {defaultRegistryUrlTemplate: $versions, format: "plain"}},
    customManagers: [{customType: "regex", managerFilePatterns: ["overlays/staging/*"], matchStrings: ["newTag: (?<currentValue>\\S+)"],
      depNameTemplate: "web", datasourceTemplate: "custom.tags"}]}' >renovate.json
}

set_up_strict_host() {
  serve_gitea
  "$PYTHON" -m http.server --bind 127.0.0.1 --directory "$ROOT" 8000 &>/dev/null &
  person bot
  git clone -q "http://bot-dev:only-for-this-test@${URL#http://}/team/shop.git" "$ROOT/bot/shop"
  for name in bot carol bob alice; do
    as $name
    same "$(status $name-dev POST user/keys "$(jq -R '{title: "own", key: .}' "$HOME/.ssh/id_ed25519.pub")")" 201
    gitea api $name-dev POST users/$name-dev/tokens '{"name": "own", "scopes": ["all"]}' | jq -r .body.sha1 >"$HOME/token"
    echo "http://$name-dev:only-for-this-test@${URL#http://}" >"$HOME/.git-credentials"
    printf '[credential]\nhelper = store\n[gpg]\nformat = ssh\n[commit]\ngpgsign = true\n[user]\nemail = %s-dev@example.com\nsigningkey = %s\n' \
      $name "$HOME/.ssh/id_ed25519" >>"$HOME/.gitconfig"
  done
  # Only Gitea's web page can confirm a key.
  "$PYTHON" -c 'import sqlite3, sys; sqlite3.connect(sys.argv[1], isolation_level=None).execute("update public_key set verified = 1")' "$ROOT/gitea/data/gitea.db"
  write_manifests
  countersign -q init --person alice
  enrol
  countersign -q trust quorum staging --require approver=1
  countersign -q trust quorum prod --from data-loss --require approver=2
  set_up -q gitea --bot bot-dev --approver alice=alice-dev,bob=bob-dev,carol=carol-dev
  push
  protect
  for name in bob carol; do git -C "$ROOT/$name/shop" pull -q; done
  opens alice readme append README.md "We sign changes."
  is_green
  protect
  shop alice PATCH branch_protections/main '{"required_approvals": 1, "dismiss_stale_approvals": true, "require_signed_commits": true}' |
    jq --exit-status '.body | .block_on_outdated_branch and .require_signed_commits and .enable_status_check'
  reviews bob readme
  lands readme
}

# week NUMBER: the bot's approved update is overtaken by two other merges, and then goes to production.
week() {
  bot_updates "1.$1.0"
  is_red
  signs carol renovate/web
  is_green
  opens bob "level-$1" set_value base/web.yaml value "level-$1"
  is_red
  signs alice "level-$1"
  is_green
  routine alice bob "scale-$1" set_value base/web.yaml replicas $((3 + $1))
  rebases bob "level-$1"
  is_green
  reviews alice "level-$1"
  lands "level-$1"
  bot_updates "1.$1.0"
  is_green
  # Renovate also restores its description, which starts another run.
  if [ -n "${RENOVATE:-}" ]; then is_green; fi
  lands renovate/web
  routine carol alice "promote-$1" set_value overlays/prod/kustomization.yaml newTag "1.$1.0"
  opens bob "notes-$1" append README.md "Week $1"
  is_green
  reviews carol "notes-$1"
  lands "notes-$1"
}

two_sign() {
  is_red
  signs bob "$@"
  is_red
  signs carol "$@"
  is_green
}

a_month_takes_one_signature_for_each_approver_and_pull_request() {
  set_up_strict_host
  week 1

  opens carol fewer set_value base/web.yaml replicas 2
  is_red
  signs bob fewer
  is_green
  decides alice fewer reject --reason "Not during the sale"
  is_red
  git commit -q --amend -m "Fewer, to save money" && git push -qf origin HEAD
  is_red
  signs alice fewer
  is_green
  lands fewer
  routine carol bob revert git revert --no-edit HEAD
  week 2

  opens alice drop sed -i /old.yaml/d base/kustomization.yaml
  two_sign drop --acknowledge data-loss --accept data_loss
  lands drop
  person dave
  opens alice dave countersign -q trust add dave --key "$ROOT/dave/.ssh/id_ed25519.pub" --role dba
  two_sign dave
  lands dave
  week 3

  opens bob late set_value base/web.yaml value debug
  is_red
  signs carol late --expires-in 1m
  is_green
  sleep 60
  dispatch shop countersign-expire.yml
  exits 0 gitea work expire
  exits 0 try_merge alice-dev false "$(pull_of late)"
  says '"status": 405'
  signs carol late
  is_green
  lands late
  routine alice carol script append deploy.sh "flux reconcile"
  week 4

  as alice && branch main
  countersign audit
  same "$(git ls-remote origin 'refs/countersign-requests/*')" ""
  echo "$(counted merge) pull requests, $(counted signature) signatures, $(counted check) runs of the check"
  same "$(counted merge) $(counted signature)" "27 26"
}
