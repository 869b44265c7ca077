# @HEADER@
# Checks each merge again and applies it. Only jobs of @BRANCH@ get the secrets of the environment.
#if !published
# The branch @MERGED@ marks the last merge that a run has taken on.
#end
#if published
# It runs in @PUBLISHED@, which has those secrets, and gets only what `countersign publish` admits.
#end
name: countersign merged

on:
  push:
    branches: ["@BRANCH@"]
  workflow_dispatch:
    inputs:
      commit:
        description: The full id of a merge to try again; by default those that no run has taken on
        required: false
        default: ""

permissions: {}

# There is no concurrency group, because GitHub cancels runs that wait in one. The ledger has the locks.
jobs:
  merged:
#if published
    if: vars.COUNTERSIGN_PROJECT_NAME
#end
    @RUNNER@
    environment: countersign
    permissions:
      contents: read
#if !published
      pull-requests: read # sees which commits a rebase has merged together
#end
      @APPLY_TOKENS@
    defaults: {run: {shell: bash}}
    steps:
      # Where there are no deploy keys, an app writes the ledger.
      - id: app
        if: vars.COUNTERSIGN_LEDGER_APP
        uses: @APP_TOKEN@
        with:
          app-id: ${{ vars.COUNTERSIGN_LEDGER_APP }}
          private-key: ${{ secrets.COUNTERSIGN_LEDGER_APP_KEY }}
          permission-contents: write
#if published
          owner: ${{ vars.COUNTERSIGN_PROJECT_OWNER }}
          repositories: ${{ vars.COUNTERSIGN_PROJECT_NAME }}
#end
      - uses: @CHECKOUT@
        with:
#if published
          # The first repository has the ledger. None of its files is used.
          repository: ${{ vars.COUNTERSIGN_PROJECT_OWNER }}/${{ vars.COUNTERSIGN_PROJECT_NAME }}
          ref: "@BRANCH@"
#end
          fetch-depth: 0
          ssh-key: ${{ !vars.COUNTERSIGN_LEDGER_APP && secrets.COUNTERSIGN_LEDGER_KEY || '' }}
          token: ${{ steps.app.outputs.token || github.token }}
          persist-credentials: true
      @TRUST_CHECKOUT@
#if published
      - name: Switch to the published commit
        env:
          TOKEN: ${{ github.token }}
        run: |
          git init --quiet --bare "$RUNNER_TEMP/published"
          git -C "$RUNNER_TEMP/published" -c "http.extraheader=Authorization: Basic $(printf 'x-access-token:%s' "$TOKEN" | base64 | tr -d '\n')" \
            fetch --quiet --no-tags "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git" "$GITHUB_SHA:refs/heads/published"
          git fetch --quiet --no-tags "$RUNNER_TEMP/published" +refs/heads/published:refs/remotes/origin/@BRANCH@
          git checkout --quiet --force -B @BRANCH@ "$GITHUB_SHA"
#end
      @APPLY_STEPS@
      - name: Install
        run: bash @INSTALL@ "$RUNNER_TEMP/bin"@ALL_TOOLS@
      - name: Apply
        env:
          AGAIN: ${{ inputs.commit }}
          BEFORE: ${{ github.event.before }}
#if !published
          FORGE_TOKEN: ${{ github.token }}
#end
#if charts
          COUNTERSIGN_DOWNLOADS: ${{ runner.temp }}/downloads
#end
          COUNTERSIGN_APPLIER_KEY: ${{ secrets.COUNTERSIGN_APPLIER_KEY }}
          @APPLY_SECRETS@
        run: |
#if published
          if [ -n "$BEFORE" ] && [ -z "${BEFORE//0/}" ]; then
            echo "This push is the publisher's start."
            exit 0
          fi
#end
          if [ -z "$COUNTERSIGN_APPLIER_KEY" ] && [ -n "$BEFORE" ] && ! git cat-file -e "$BEFORE:@INSTALL@" 2>/dev/null; then
            echo "This push brings the pipeline, which has no keys yet."
            exit 0
          fi
          @APPLY_EXPORTS@
          tip=$(git rev-parse HEAD)
          failed=0
          # leads_to EARLIER LATER: by first parents, so that no request chooses the rules.
          leads_to() { git rev-list --first-parent "$2" | grep -Fx -e "$1" >/dev/null; }
          # apply BASE COMMIT
          apply() {
            echo "Merge $2"
            git checkout --quiet --force --detach "$2"
            @COUNTERSIGN@ ci merged --base "$1" || failed=$?
          }
#if !published
          has_one_parent() { [ -n "$(git rev-list --no-walk --min-parents=1 --max-parents=1 "$1")" ]; }
          # request_of COMMIT: an address of the pull request that brought it, and nothing for a direct push.
          request_of() {
            local answer
            answer=$(curl --fail --silent --show-error --retry 3 --header @<(echo "Authorization: Bearer $FORGE_TOKEN") \
              "$GITHUB_API_URL/repos/$GITHUB_REPOSITORY/commits/$1/pulls") || return
            grep -o '"diff_url": *"[^"]*"' <<<"$answer" || true
          }
          # base_of COMMIT: the branch before that merge. A rebase brings several commits with one pull request.
          base_of() {
            local base request="" earlier
            base=$(git rev-parse --verify "$1^") || return
            while has_one_parent "$1" && has_one_parent "$base"; do
              [ -n "$request" ] || request=$(request_of "$1") || return
              earlier=$(request_of "$base") || return
              [[ -n $request && $earlier == "$request" ]] || break
              base=$(git rev-parse "$base^")
            done
            echo "$base"
          }
          # merges_between EARLIER LATER: a line of BASE and COMMIT for each, the oldest first.
          merges_between() {
            local base
            [ "$1" != "$2" ] && leads_to "$1" "$2" || return 0
            base=$(base_of "$2") && merges_between "$1" "$base" && echo "$base $2"
          }
#end
          if [ -n "$AGAIN" ]; then
            leads_to "$AGAIN" "$tip" || { echo "That is no merge into @BRANCH@."; exit 1; }
#if published
            apply "$AGAIN^" "$AGAIN"
#end
#if !published
            base=$(base_of "$AGAIN")
            apply "$base" "$AGAIN"
#end
            exit "$failed"
          fi
#if published
          [ -n "$BEFORE" ] || echo "To try a merge again, start this with its commit."
#end
#if !published
          # Moving the mark takes on the merges since, unless another run has been faster.
          seen=$(git rev-parse --quiet --verify refs/remotes/origin/@MERGED@ || true)
          if ! waiting=$(merges_between "$seen" "${BEFORE:-$tip}"); then
            echo "GitHub did not say which commits were merged together, so earlier merges wait for the next run."
            failed=1
          elif [ -n "$seen" ] && leads_to "$seen" "$tip" &&
            git push --quiet --force-with-lease="@MERGED@:$seen" origin "$tip:refs/heads/@MERGED@" &&
            [ -n "$waiting" ]; then
            mapfile -t merges <<<"$waiting"
            for merge in "${merges[@]}"; do apply "${merge% *}" "${merge#* }"; done
          elif [ -z "$BEFORE" ]; then
            echo "No merge is waiting. To try one again, start this with its commit."
          fi
#end
          [ -z "$BEFORE" ] || apply "$BEFORE" "$tip"
          exit "$failed"
#if charts
      # Requests start from these. This job restores none, because unpacking a cache can overwrite any file.
      @SAVE_DOWNLOADS@
#end
