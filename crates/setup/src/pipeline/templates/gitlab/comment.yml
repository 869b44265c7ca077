# @HEADER@
# Links the review from each merge request, and comments it if COUNTERSIGN_API_TOKEN is set. It stops no merge.
countersign:
  @RUNNER@
  inherit:
    default: false
  needs: []
  stage: @STAGE@
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  allow_failure: true
  # Lets a newer commit cancel the pipeline while this job runs.
  interruptible: true
  variables:
    GIT_DEPTH: "0"
  @CACHES@
  script:
#if source
    - export COUNTERSIGN_BUILD="$CI_PROJECT_DIR/.countersign-build"
#end
    - |
      bin=$(mktemp -d)
      export PATH="$bin:$PATH"
      cat >"$bin/install.sh" <<'END_OF_INSTALL'
      @INSTALL_SCRIPT@
      END_OF_INSTALL
      bash "$bin/install.sh" "$bin"@BUILD_TOOLS@
#if charts
    @USE_DOWNLOADS@
#end
    - set -o pipefail
    - mkdir -p .git/info && echo /countersign.md >>.git/info/exclude
    - @COUNTERSIGN@ diff --download -o markdown | countersign ci comment | tee "$CI_PROJECT_DIR/countersign.md"
  artifacts:
    when: always
    paths: [countersign.md]
    expose_as: what the merge request changes
