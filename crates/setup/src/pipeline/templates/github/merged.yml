# @HEADER@
# Checks each merge again and applies it. Only jobs of @BRANCH@ get the secrets of the environment.
#if !published
# The branch @MERGED@ marks the last merge that a run has tried.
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
        description: The full id of a merge to try again; by default those that no run has tried
        required: false
        default: ""

permissions: {}

#if published
# There is no concurrency group, because GitHub cancels runs that wait in one. The ledger has the locks.
#end
#if !published
# GitHub cancels a run that waits here when the next one comes. That one then applies both merges.
# A run for a named commit applies only that one, so it has a group of its own. The ledger has the locks.
concurrency: countersign-merged${{ inputs.commit }}

#end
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
      pull-requests: write # comments, and sees which commits a rebase has merged together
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
          COMMIT: ${{ inputs.commit }}
#if !published
          COUNTERSIGN_API_TOKEN: ${{ github.token }}
#end
#if charts
          COUNTERSIGN_DOWNLOADS: ${{ runner.temp }}/downloads
#end
          COUNTERSIGN_APPLIER_KEY: ${{ secrets.COUNTERSIGN_APPLIER_KEY }}
#if refs
          COUNTERSIGN_PLANNER_KEY: ${{ secrets.COUNTERSIGN_PLANNER_KEY }}
#end
#if follow-up
          COUNTERSIGN_FOLLOW_UP_JOB: "true"
#end
          @APPLY_SECRETS@
        run: |
          @APPLY_EXPORTS@
          @COUNTERSIGN@ ci merged ${COMMIT:+--retry "$COMMIT"}
#if charts
      # Pull requests start from these. This job restores none, because unpacking a cache can overwrite any file.
      @SAVE_DOWNLOADS@
#end
#if follow-up

  # Plans root modules and stacks again that the job above has found stale. It cannot apply.
  follow-up:
    needs: merged
    if: failure()
    @RUNNER@
    environment: @READ_ENVIRONMENT@
    permissions:
      contents: write # pushes the follow-up plans
      pull-requests: write # comments
      @READ_TOKENS@
    defaults: {run: {shell: bash}}
    steps:
      @CHECK_OUT@
      @READ_STEPS@
      - name: Install
        run: bash @INSTALL@ "$RUNNER_TEMP/bin"@ALL_TOOLS@ bwrap
      - name: Plan
        env:
          COUNTERSIGN_API_TOKEN: ${{ github.token }}
          COUNTERSIGN_PLANNER_KEY: ${{ secrets.COUNTERSIGN_PLANNER_KEY }}
          @READ_SECRETS@
        run: |
          @READ_EXPORTS@
          @COUNTERSIGN@ ci follow-up
#end
