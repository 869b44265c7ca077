# @HEADER@
# Starts merged.yml when the project has new merges, or somebody has signed a merged pull request. That has no schedule
# of its own, and is not started while it runs, because Gitea cancels a run when the next one of its workflow begins.
name: countersign watch

on:
  schedule:
    - cron: "*/5 * * * *"
  workflow_dispatch:

permissions: {}

jobs:
  watch:
    @RUNNER@
    permissions:
      actions: write # starts merged.yml
    steps:
      @CONNECT@
      - name: Look for merges
        shell: bash
        env:
          TOKEN: ${{ github.token }}
        run: |
          api() { curl --fail --silent --show-error --header "Authorization: token $TOKEN" "$GITHUB_SERVER_URL/api/v1/repos/$GITHUB_REPOSITORY/actions/$1" "${@:2}"; }
          tip=$(git ls-remote --exit-code origin refs/heads/@BRANCH@ | awk '$2 == "refs/heads/@BRANCH@" { print $1 }')
          git fetch --quiet --no-tags --depth 1 origin refs/heads/@MERGED@
          run='{"ref": "main"}'
          if [ "$(git log -1 --format=%s FETCH_HEAD)" = "@MARK_SUBJECT@" ] || [ "$(git rev-parse FETCH_HEAD)" = "$tip" ]; then
            commit=$(git ls-remote origin '@RETRY_REFS@/*' | awk 'NR == 1 { print $1 }')
            [ -n "$commit" ] || exit 0
            run="{\"ref\": \"main\", \"inputs\": {\"commit\": \"$commit\"}}"
          fi
          running=$(api "tasks?limit=50" | jq 'any(.workflow_runs[]; .workflow_id == "merged.yml" and .status == "running")')
          [ "$running" = false ] || exit 0
          api workflows/merged.yml/dispatches --header "Content-Type: application/json" --data "$run"
