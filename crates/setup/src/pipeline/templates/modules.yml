# @HEADER@
# Plans the root modules and stacks of a pull request. That runs its code: start it once you have read the commit.
name: countersign modules

on:
  workflow_dispatch:
    inputs:
      branch:
        description: Branch of the pull request
        required: true
      commit:
        description: Its newest commit, which you have read
        required: true

permissions: {}

jobs:
  modules:
    @RUNNER@
#if github
    environment: @READ_ENVIRONMENT@
    permissions:
      contents: write # pushes the pull request's plans
      @READ_TOKENS@
#end
#if gitea
    permissions:
      contents: read
#end
    defaults: {run: {shell: bash}}
    steps:
#if github
      @CHECK_OUT@
#end
#if gitea
      @CHECK_OUT_PROJECT@
      # Each deploy key that writes can write to the ledger. So the plans wait here until the pull request's code has ended.
      - name: Hold pushes back
        env:
          BRANCH: ${{ inputs.branch }}
        run: |
          git init --quiet --bare "$RUNNER_TEMP/outbox"
          git config remote.origin.pushurl "$RUNNER_TEMP/outbox"
          git push --quiet origin "refs/remotes/origin/$BRANCH:refs/heads/$BRANCH"
#if refs
          git fetch --quiet --no-tags origin '+refs/countersign-requests/*:refs/countersign-requests/*'
          git push --quiet origin 'refs/countersign-requests/*:refs/countersign-requests/*'
          git for-each-ref refs/countersign-requests >"$RUNNER_TEMP/before"
#end
#end
      @READ_STEPS@
      - name: Install
        run: bash @TRUSTED_INSTALL@ "$RUNNER_TEMP/bin"@ALL_TOOLS@ bwrap
      - name: Plan
        env:
          BRANCH: ${{ inputs.branch }}
          COMMIT: ${{ inputs.commit }}
          COUNTERSIGN_PLANNER_KEY: ${{ secrets.COUNTERSIGN_PLANNER_KEY }}
          @READ_SECRETS@
        run: |
          @READ_EXPORTS@
          @PLAN_MODULES@
#if gitea
      - name: Push the plans
        if: ${{ !cancelled() }}
        env:
          BRANCH: ${{ inputs.branch }}
          KEY: ${{ secrets.COUNTERSIGN_LEDGER_KEY }}
          REPOSITORY: ${{ secrets.COUNTERSIGN_REPOSITORY }}
        run: |
          trap 'rm -f "$RUNNER_TEMP/push-key"' EXIT
          (umask 077 && printf %s "$KEY" | base64 -d >"$RUNNER_TEMP/push-key")
          export GIT_SSH_COMMAND="ssh -i '$RUNNER_TEMP/push-key' -o IdentitiesOnly=yes -o UserKnownHostsFile='$RUNNER_TEMP/hosts'"
#if refs
          git --git-dir "$RUNNER_TEMP/outbox" for-each-ref refs/countersign-requests | while read -r commit _ name; do
            grep -q "$commit" "$RUNNER_TEMP/before" || git --git-dir "$RUNNER_TEMP/outbox" push --quiet "$REPOSITORY" "$name:$name"
          done
#end
#if !refs
          git --git-dir "$RUNNER_TEMP/outbox" push --quiet "$REPOSITORY" "refs/heads/$BRANCH:refs/heads/$BRANCH"
#end
#end
