# @HEADER@
# Builds Countersign without a cache, and stores it in the repository. No job uses that build until people pin its digest.
name: countersign program

on:
  push:
#if github
    branches: ["@BRANCH@"]
    paths: ["@INSTALL@"]
#end
#if gitea
    paths: [install]
#end
  workflow_dispatch:

permissions: {}

jobs:
  program:
#if published
    # The published repository has this file too.
    if: ${{ !vars.COUNTERSIGN_PROJECT_NAME }}
#end
    @RUNNER@
#if github
    # Only jobs of @BRANCH@ may run in it.
    environment: @READ_ENVIRONMENT@
    permissions:
      contents: write # stores the build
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
      @READ_STEPS@
#end
#if gitea
      @CHECK_OUT_AS_APPLIER@
      @APPLY_STEPS@
#end
      - name: Build and store
        run: |
          @STORE_PROGRAM@
