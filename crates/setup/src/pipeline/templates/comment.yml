# @HEADER@
# Comments the review on each pull request. It has no key and no secret, and stops no merge.
name: countersign

on:
  pull_request:
#if source
  # A pull request can use the cache of this branch, and not that of another pull request.
  push:
    branches: ["@BRANCH@"]
#end

permissions: {}

jobs:
  review:
    @RUNNER@
    permissions:
      contents: read
#if gitea
      issues: write # comments
#end
      pull-requests: write # comments
    steps:
#if github
      @CHECK_OUT@
#end
#if gitea
      @CHECK_OUT_OWN@
#end
      @CACHE_PROGRAM@
      - name: Install
        run: |
          cat >"$RUNNER_TEMP/install" <<'END_OF_INSTALL'
          @INSTALL_SCRIPT@
          END_OF_INSTALL
          bash "$RUNNER_TEMP/install" "$RUNNER_TEMP/bin"@BUILD_TOOLS@
#if github
#if charts
      @RESTORE_DOWNLOADS@
#end
#end
      - name: Review
#if source
        if: github.event_name == 'pull_request'
#end
        shell: bash
        env:
#if github
#if charts
          COUNTERSIGN_DOWNLOADS: ${{ runner.temp }}/downloads
#end
#end
          COUNTERSIGN_API_TOKEN: ${{ github.token }}
        run: |
          export PATH="$RUNNER_TEMP/bin:$PATH"
          @COUNTERSIGN@ diff --download -o markdown | countersign ci comment
#if github
#if charts
      @SAVE_DOWNLOADS@
#end
#end
