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
          AGAIN: ${{ inputs.commit }}
          COUNTERSIGN_APPLIER_KEY: ${{ secrets.COUNTERSIGN_APPLIER_KEY }}
          @APPLY_SECRETS@
        run: |
          @APPLY_EXPORTS@
          commits=$(git rev-list --first-parent --reverse refs/remotes/origin/@MERGED@..HEAD)
          if [ -n "$AGAIN" ]; then
            commits=$(git rev-list --first-parent HEAD | grep -Fx -e "$AGAIN") || { echo "That is no merge into @BRANCH@."; exit 1; }
          fi
          failed=0
          for commit in $commits; do
            echo "Merge $commit"
            git clean --quiet --force -d
            git checkout --quiet --force --detach "$commit"
            @COUNTERSIGN@ ci merged --base "$commit^" || failed=$?
            [ -n "$AGAIN" ] || git push --quiet origin "$commit:refs/heads/@MERGED@"
          done
          exit "$failed"
