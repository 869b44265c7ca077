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
      contents: write # pushes the pull request's plans
      pull-requests: write # comments
      @REQUEST_TOKENS@
    defaults: {run: {shell: bash}}
    steps:
      @CHECK_OUT@
      @REQUEST_STEPS@
      @CACHE_PROGRAM@
      - name: Install
        run: bash @INSTALL@ "$RUNNER_TEMP/bin"@BUILD_TOOLS@
#if charts
      @RESTORE_DOWNLOADS@
#end
      - name: Plan and check
        env:
#if charts
          COUNTERSIGN_DOWNLOADS: ${{ runner.temp }}/downloads
#end
          COUNTERSIGN_API_TOKEN: ${{ github.token }}
          COUNTERSIGN_PLANNER_KEY: ${{ secrets.COUNTERSIGN_PLANNER_KEY }}
#if follow-up
          COUNTERSIGN_FOLLOW_UP_JOB: "true"
#end
          @REQUEST_SECRETS@
        run: |
          @REQUEST_EXPORTS@
          @COUNTERSIGN@ ci request
#if charts
      @SAVE_DOWNLOADS@
#end
#if !published

  # A merge by a workflow's token starts no workflow, as with the usual auto-merge for Dependabot.
  follow:
    needs: request
    if: github.event.pull_request.user.type == 'Bot' || github.event.pull_request.auto_merge
    @RUNNER@
    continue-on-error: true
    permissions: {actions: write, contents: read, pull-requests: read}
    steps:
      @CHECK_OUT@
      @CACHE_PROGRAM@
      - env: {COUNTERSIGN_API_TOKEN: "${{ github.token }}"}
        run: bash @INSTALL@ "$RUNNER_TEMP/bin" && "$RUNNER_TEMP"/bin/@COUNTERSIGN@ ci watch
#end
