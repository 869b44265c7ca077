# @HEADER@
# Comments the review on each request. It has no key and no secret, and stops no merge.
name: countersign

on:
  pull_request:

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
      - uses: @CHECKOUT@
        with:
          fetch-depth: 0
          persist-credentials: true # to fetch the program
      @TRUST_CHECKOUT@
#end
#if gitea
      @CHECK_OUT_OWN@
#end
      - name: Install
        run: |
          cat >"$RUNNER_TEMP/install" <<'END_OF_INSTALL'
          @INSTALL_SCRIPT@
          END_OF_INSTALL
          bash "$RUNNER_TEMP/install" "$RUNNER_TEMP/bin"@BUILD_TOOLS@
      - name: Review
        env:
          BASE: ${{ github.event.pull_request.base.ref }}
        run: |
          export PATH="$RUNNER_TEMP/bin:$PATH"
          status=0
          @COUNTERSIGN@ diff "origin/$BASE...HEAD" --download -o markdown >"$RUNNER_TEMP/review.md" || status=$?
          [ -s "$RUNNER_TEMP/review.md" ] || echo "There is no review; the log of the job says why." >"$RUNNER_TEMP/review.md"
          { echo "<!-- countersign -->"; cat "$RUNNER_TEMP/review.md"; } >"$RUNNER_TEMP/comment.md"
          # A request from a fork cannot be commented on, and has its review here.
          cat "$RUNNER_TEMP/review.md" >>"${GITHUB_STEP_SUMMARY:-/dev/stdout}"
          exit $status
      @POST_COMMENT@
