# @HEADER@
# The required check. Every branch can read this repository's secrets, so nothing here may write to @BRANCH@ or
# to the ledger: merges are applied by the repository whose name ends in -applier.
name: countersign

on:
  pull_request:
    branches: ["@BRANCH@"]
    types: [opened, synchronize, reopened, edited]

permissions: {}

jobs:
  request:
    @RUNNER@
    permissions:
      contents: write # pushes the pull request's plans
      issues: write # comments
      pull-requests: write
    steps:
      @CHECK_OUT_OWN@
      @REQUEST_STEPS@
      @CACHE_PROGRAM@
      - name: Install
        run: bash @INSTALL@ "$RUNNER_TEMP/bin"@BUILD_TOOLS@
      - name: Plan and check
        env:
          COUNTERSIGN_API_TOKEN: ${{ github.token }}
          COUNTERSIGN_PLANNER_KEY: ${{ secrets.COUNTERSIGN_PLANNER_KEY }}
#if follow-up
          COUNTERSIGN_FOLLOW_UP_JOB: "true"
#end
          @REQUEST_SECRETS@
        run: |
          @REQUEST_EXPORTS@
          @COUNTERSIGN@ ci request
