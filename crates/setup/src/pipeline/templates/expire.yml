# @HEADER@
# A passed check stays until its branch gets a commit. This makes one where an approval has expired.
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
      contents: write # pushes to the branches of requests
#if github
#if !published
      actions: write # starts countersign-merged.yml
#end
#end
    defaults: {run: {shell: bash}}
    steps:
#if github
      - uses: @CHECKOUT@
        with:
          fetch-depth: 0
          persist-credentials: true
      @TRUST_CHECKOUT@
#end
#if gitea
      @CHECK_OUT_OWN@
#end
      - name: Install
        run: bash @INSTALL@ "$RUNNER_TEMP/bin"
      - name: Expire
        run: |
          export PATH="$RUNNER_TEMP/bin:$PATH"
          @COUNTERSIGN@ ci expire
#if github
#if !published
      - name: Look for merges that started no workflow
        if: ${{ !cancelled() }}
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          seen=$(git rev-parse --quiet --verify refs/remotes/origin/@MERGED@) || exit 0
          [ "$seen" != "$(git rev-parse refs/remotes/origin/@BRANCH@)" ] || exit 0
          gh api "repos/$GITHUB_REPOSITORY/actions/workflows/countersign-merged.yml/dispatches" -f ref=@BRANCH@ --silent
#end
#end
