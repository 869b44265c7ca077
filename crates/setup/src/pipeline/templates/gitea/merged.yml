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
          COUNTERSIGN_APPLIER_KEY: ${{ secrets.COUNTERSIGN_APPLIER_KEY }}
          @APPLY_SECRETS@
        run: |
          @APPLY_EXPORTS@
          @COUNTERSIGN@ ci merged ${COMMIT:+--retry "$COMMIT"}
