# @HEADER@
# Each job gets only the variables of its environment. COUNTERSIGN_REQUEST_TOKEN is a Developer's, and cannot write
# to @BRANCH@ or to the ledger. COUNTERSIGN_LEDGER_TOKEN and the applier's key are protected variables.
.countersign:
  @RUNNER@
  inherit:
    default: false
  needs: []
  variables:
    GIT_DEPTH: "0"
    GIT_STRATEGY: clone
  before_script:
    - |
      export PUSH_TOKEN="${COUNTERSIGN_LEDGER_TOKEN:-${COUNTERSIGN_REQUEST_TOKEN:-}}"
      if [ -n "$PUSH_TOKEN" ]; then
#if published
        # In the published project, this names the first one, which has the ledger.
        git remote set-url origin "${CI_SERVER_URL%%://*}://oauth2@${CI_SERVER_URL#*://}/${COUNTERSIGN_PROJECT:-$CI_PROJECT_PATH}.git"
#end
#if !published
        git remote set-url origin "${CI_SERVER_URL%%://*}://oauth2@${CI_SERVER_URL#*://}/$CI_PROJECT_PATH.git"
#end
        export GIT_CONFIG_COUNT=2 GIT_CONFIG_KEY_0=credential.helper GIT_CONFIG_VALUE_0="" GIT_CONFIG_KEY_1=credential.helper
        export GIT_CONFIG_VALUE_1='!f() { echo "password=$PUSH_TOKEN"; }; f'
      fi
      bin=$(mktemp -d)
      export PATH="$bin:$PATH"

countersign:
  extends: .countersign
  stage: @STAGE@
  rules:
#if alone
    # A merge request to another branch cannot be merged without a pipeline, and keeps a passed one if its
    # target becomes @BRANCH@. So it is checked against @BRANCH@ too.
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
#end
#if !alone
    - if: $CI_PIPELINE_SOURCE == "merge_request_event" && $CI_MERGE_REQUEST_TARGET_BRANCH_NAME == "@BRANCH@"
#end
  environment: {name: countersign/request, action: access}
  @REQUEST_TOKENS@
  @CACHES@
  script:
    @REQUEST_STEPS@
#if source
    - export COUNTERSIGN_BUILD="$CI_PROJECT_DIR/.countersign-build"
#end
    - bash @INSTALL@ "$bin"@BUILD_TOOLS@
#if charts
    @USE_DOWNLOADS@
#end
    - |
      @REQUEST_EXPORTS@
#if follow-up
      export COUNTERSIGN_FOLLOW_UP_JOB=true
#end
      base=()
      if [ "$CI_MERGE_REQUEST_TARGET_BRANCH_NAME" != @BRANCH@ ]; then
        git fetch --quiet --no-tags origin +refs/heads/@BRANCH@:refs/remotes/origin/@BRANCH@
        base=(--base refs/remotes/origin/@BRANCH@)
      fi
      @COUNTERSIGN@ ci request "${base[@]}" --comment "$CI_PROJECT_DIR/countersign.md"
  artifacts:
    when: always
    paths: [countersign.md]
    expose_as: what the merge request changes

#if !published
# It also applies earlier merges whose pipelines were cancelled or skipped.
#end
countersign merged:
  extends: .countersign
  stage: @STAGE@
  rules:
#if published
    # That project has the applier's secrets, and gets only what `countersign publish` admits.
    - if: $CI_PROJECT_PATH != "@PUBLISHED@" || $CI_COMMIT_BEFORE_SHA =~ /^0+$/ && $CI_PIPELINE_SOURCE == "push"
      when: never
#end
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == "@BRANCH@"
#if follow-up
      variables: {COUNTERSIGN_FOLLOW_UP_JOB: "true"}
#end
    - if: $CI_PIPELINE_SOURCE == "web" && $CI_COMMIT_BRANCH == "@BRANCH@" && $COMMIT == null
      when: manual
      allow_failure: true
#if !published
  # Tells `countersign approve` that this job tries the merges again which such refs name.
  variables: {RETRY_REFS: @RETRY_REFS@}
#end
  environment: countersign/apply
  @APPLY_TOKENS@
  resource_group: countersign
  interruptible: false
  script:
    @APPLY_STEPS@
    - bash @INSTALL@ "$bin"@ALL_TOOLS@
    - |
      @APPLY_EXPORTS@
      @COUNTERSIGN@ ci merged
#if follow-up

# Plans root modules and stacks again that the job above has found stale. It cannot apply.
countersign follow-up:
  extends: .countersign
  stage: @STAGE@
  needs: [countersign merged]
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == "@BRANCH@"
      when: on_failure
  environment: {name: countersign/read, action: access}
  @READ_TOKENS@
  script:
    @READ_STEPS@
    - bash @INSTALL@ "$bin"@ALL_TOOLS@ bwrap
    - |
      @READ_EXPORTS@
      @COUNTERSIGN@ ci follow-up
#end

# A passed pipeline stays until its branch gets a commit. This ends it where an approval has expired.
countersign expire:
  extends: .countersign
  stage: @STAGE@
  rules:
    - if: $CI_PIPELINE_SCHEDULE_DESCRIPTION == "countersign expire"
  environment: {name: countersign/request, action: access}
#if source
  cache: {key: countersign-@COMMIT@, paths: [.countersign-build]}
#end
  script:
#if source
    - export COUNTERSIGN_BUILD="$CI_PROJECT_DIR/.countersign-build"
#end
    - bash @INSTALL@ "$bin"
#if refs
    - export COUNTERSIGN_API_TOKEN="${COUNTERSIGN_EXPIRE_TOKEN:-}"
#end
    - @COUNTERSIGN@ ci expire
#if source

# Builds Countersign without a cache, and stores it in the repository. No job uses that build until people pin its digest.
countersign program:
  extends: .countersign
  stage: @STAGE@
  rules:
#if published
    - if: $CI_PROJECT_PATH == "@PUBLISHED@"
      when: never
#end
    - if: ($CI_PIPELINE_SOURCE == "push" || $CI_PIPELINE_SOURCE == "web") && $CI_COMMIT_BRANCH == "@BRANCH@"
      when: manual
      allow_failure: true
  environment: {name: countersign/read, action: access}
  @READ_TOKENS@
  script:
    @READ_STEPS@
    - |
      @STORE_PROGRAM@
#end
#if drift

countersign drift:
  extends: .countersign
  stage: @STAGE@
  rules:
    - if: $CI_PIPELINE_SCHEDULE_DESCRIPTION == "countersign drift"
  environment: {name: countersign/read, action: access}
  @READ_TOKENS@
  script:
    @READ_STEPS@
    - bash @INSTALL@ "$bin"@ALL_TOOLS@
    - |
      @READ_EXPORTS@
      set -o pipefail
      @COUNTERSIGN@ drift --trusted . -o markdown | tee drift.md
  artifacts:
    when: always
    paths: [drift.md]
#end
#if modules

# Plans the root modules of a merge request in a sandbox. That runs its code: once you have read the commit, run a
# pipeline of @BRANCH@ with the variables BRANCH and COMMIT.
countersign modules:
  extends: .countersign
  stage: @STAGE@
  rules:
    - if: $CI_PIPELINE_SOURCE == "web" && $CI_COMMIT_BRANCH == "@BRANCH@" && $COMMIT
  environment: {name: countersign/read, action: access}
  @READ_TOKENS@
  script:
    @READ_STEPS@
    - bash @INSTALL@ "$bin"@ALL_TOOLS@ bwrap
    - |
      @READ_EXPORTS@
      git fetch --quiet --no-tags origin "+refs/heads/*:refs/remotes/origin/*"
      @PLAN_MODULES@
#end
