# @HEADER@
# The required check. Its token cannot write to @BRANCH@ or to the ledger.
name: countersign

on:
  pull_request:
    branches: ["@BRANCH@"]
    types: [opened, synchronize, reopened, edited]
  merge_group:

permissions: {}

jobs:
  request:
    name: countersign
    @RUNNER@
    permissions:
      contents: write # pushes plans to the request's branch
      pull-requests: write # comments
      @REQUEST_TOKENS@
    defaults: {run: {shell: bash}}
    steps:
      - uses: @CHECKOUT@
        with:
          fetch-depth: 0
          persist-credentials: true
      @TRUST_CHECKOUT@
      @REQUEST_STEPS@
      - name: Install
        run: bash @INSTALL@ "$RUNNER_TEMP/bin"@BUILD_TOOLS@
#if charts
      - name: Restore downloads
        uses: actions/cache/restore@CACHE_VERSION@
        with:
          @DOWNLOADS_CACHE@
          restore-keys: countersign-downloads-
#end
      - name: Plan and check
        env:
#if charts
          COUNTERSIGN_DOWNLOADS: ${{ runner.temp }}/downloads
#end
          COUNTERSIGN_PLANNER_KEY: ${{ secrets.COUNTERSIGN_PLANNER_KEY }}
          @REQUEST_SECRETS@
        run: |
          @REQUEST_EXPORTS@
          @COUNTERSIGN@ ci request --comment "$RUNNER_TEMP/comment.md"
#if charts
      @SAVE_DOWNLOADS@
#end
      @POST_COMMENT@

  # A merge by a workflow's token starts no workflow, as with the usual auto-merge for Dependabot.
  follow:
    name: countersign after auto-merge
    needs: request
    if: >-
      github.event.pull_request.head.repo.full_name == github.repository &&
      (github.event.pull_request.user.type == 'Bot' || github.event.pull_request.auto_merge)
    @RUNNER_LABELS@
    continue-on-error: true
    permissions:
      actions: write # starts countersign-merged.yml
      pull-requests: read # sees the merge
    steps:
      - name: Wait for the merge
        env:
          GH_TOKEN: ${{ github.token }}
          PR: ${{ github.event.number }}
        run: |
          for _ in {1..60}; do
            state=$(gh api "repos/$GITHUB_REPOSITORY/pulls/$PR" --jq 'if .merged then .merged_by.login elif .auto_merge then "auto merge" else "not merged" end')
            [ "$state" = "auto merge" ] || break
            sleep 10
          done
          [ "$state" = "github-actions[bot]" ] || exit 0
          gh api "repos/$GITHUB_REPOSITORY/actions/workflows/countersign-merged.yml/dispatches" -f ref=@BRANCH@ --silent
