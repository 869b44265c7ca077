# @HEADER@
# Checks each merge again and applies it. The project's branch @MERGED@ marks the last one that was tried.
name: countersign merged

on:
  workflow_dispatch:
    inputs:
      commit:
        description: The full id of a merge to try again; by default the new ones
        required: false
        default: ""

permissions: {}

jobs:
  merged:
    @RUNNER@
    permissions:
      contents: read
    steps:
      @CHECK_OUT_AS_APPLIER@
      @APPLY_STEPS@
      - name: Install
        run: bash @TRUSTED_INSTALL@ "$RUNNER_TEMP/bin"@ALL_TOOLS@
      - name: Apply
        env:
          COMMIT: ${{ inputs.commit }}
          COUNTERSIGN_API_TOKEN: ${{ secrets.COUNTERSIGN_API_TOKEN }}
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
          export COUNTERSIGN_PROJECT="${GITHUB_REPOSITORY%-applier}"
          @COUNTERSIGN@ ci merged ${COMMIT:+--retry "$COMMIT"}
#if follow-up

  # Plans root modules and stacks again that the job above has found stale. Their code is signed and merged.
  follow-up:
    needs: merged
    # Also after a success: this run may have cancelled the job of the run before, while that waited for a runner.
    if: always()
    @RUNNER@
    permissions:
      contents: read
    steps:
      @CHECK_OUT_AS_APPLIER@
      @READ_STEPS@
      - name: Install
        run: bash @TRUSTED_INSTALL@ "$RUNNER_TEMP/bin"@ALL_TOOLS@ bwrap
      - name: Plan
        env:
          COUNTERSIGN_API_TOKEN: ${{ secrets.COUNTERSIGN_API_TOKEN }}
          COUNTERSIGN_PLANNER_KEY: ${{ secrets.COUNTERSIGN_PLANNER_KEY }}
          @READ_SECRETS@
        run: |
          @READ_EXPORTS@
          export COUNTERSIGN_PROJECT="${GITHUB_REPOSITORY%-applier}"
          @COUNTERSIGN@ ci follow-up
#end
