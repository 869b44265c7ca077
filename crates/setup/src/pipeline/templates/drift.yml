# @HEADER@
# Fails if a target no longer is what was approved. It only reads.
name: countersign drift

on:
  schedule:
    - cron: "43 5 * * *"
  workflow_dispatch:

permissions: {}

jobs:
  drift:
#if published
    # The published repository has this file too.
    if: ${{ !vars.COUNTERSIGN_PROJECT_NAME }}
#end
    @RUNNER@
#if github
    environment: @READ_ENVIRONMENT@
#end
    permissions:
      contents: read
      @READ_TOKENS@
    defaults: {run: {shell: bash}}
    steps:
#if github
      @CHECK_OUT@
#end
#if gitea
      @CHECK_OUT_PROJECT@
#end
      @READ_STEPS@
      - name: Install
        run: bash @TRUSTED_INSTALL@ "$RUNNER_TEMP/bin"@ALL_TOOLS@
      - name: Compare
        shell: bash
        env:
          @READ_SECRETS@
        run: |
          @READ_EXPORTS@
          @COUNTERSIGN@ drift --trusted . -o markdown | tee -a "$GITHUB_STEP_SUMMARY"
