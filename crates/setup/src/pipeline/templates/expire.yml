# @HEADER@
# A passed check stays until its branch gets a commit. This ends it where an approval has expired.
name: countersign expire

on:
  schedule:
    - cron: "17 */2 * * *"
  workflow_dispatch:

permissions: {}

jobs:
  expire:
#if published
    # The published repository has this file too.
    if: ${{ !vars.COUNTERSIGN_PROJECT_NAME }}
#end
    @RUNNER@
    permissions:
#if refs
#if github
      actions: write # starts workflows
      checks: write # fails a check that is too old to run again
      contents: read
#end
#if gitea
      contents: write # sets the status of the check
#end
#end
#if !refs
      contents: write # pushes to the branches of pull requests
#if github
#if !published
      actions: write # starts countersign-merged.yml
#end
#end
#end
    defaults: {run: {shell: bash}}
    steps:
#if github
      @CHECK_OUT@
#end
#if gitea
      @CHECK_OUT_OWN@
#end
      @CACHE_PROGRAM@
      - name: Install
        run: bash @INSTALL@ "$RUNNER_TEMP/bin"
      - name: Expire
#if refs
        env:
          COUNTERSIGN_API_TOKEN: ${{ github.token }}
#end
        run: |
          export PATH="$RUNNER_TEMP/bin:$PATH"
          @COUNTERSIGN@ ci expire
#if github
#if !published
      - name: Look for merges that started no workflow
        if: ${{ !cancelled() }}
        env:
          COUNTERSIGN_API_TOKEN: ${{ github.token }}
        run: |
          export PATH="$RUNNER_TEMP/bin:$PATH"
          @COUNTERSIGN@ ci watch
#end
#end
