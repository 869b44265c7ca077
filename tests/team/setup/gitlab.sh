# shellcheck shell=bash
# shellcheck disable=SC2016 # The variables are GitLab's.
# `ci setup gitlab` beside a team's own jobs.

comment_only() { countersign --no-input ci setup gitlab --comment-only --program "$ROOT/program"; }

# own_jobs TEXT: a clone with this .gitlab-ci.yml.
own_jobs() {
  git reset -q --hard && git clean -qfd
  printf '%s\n' "$1" >.gitlab-ci.yml
  push
}

effect() { git add -A && "$PYTHON" "$TESTS/gitlab_oracle.py"; }

is_added() {
  own_jobs "$1"
  exits 0 comment_only
  cp .gitlab/countersign.yml "$ROOT/ours.yml"
  same "$(git diff --numstat -- .gitlab-ci.yml | cut -f 2)" 0
  same "$(effect)" "nothing changes"
}

# is_refused TEXT EFFECT WORDS...: EFFECT is what the include would have done.
is_refused() {
  own_jobs "$1"
  exits 1 comment_only
  says "nothing was written" "- local: .gitlab/countersign.yml" "${@:3}"
  same "$(git status --porcelain)" ""
  mkdir -p .gitlab && cp "$ROOT/ours.yml" .gitlab/countersign.yml
  same "$(effect)" "$2"
}

our_job_is_added_only_if_the_pipelines_of_the_team_stay_the_same() {
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  echo '.requests: {rules: [{if: $CI_MERGE_REQUEST_IID && ($CI_COMMIT_TAG == null)}]}' >shared.yml
  push

  is_added 'include:
  - local: /shared.yml
stages: [lint, check]
.base: {script: [x], rules: [!reference [.requests, rules]]}
test: {extends: .base, stage: check}'
  is_added 'ship: {stage: deploy, script: [x], rules: [{if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH}]}'

  is_refused 'workflow: {rules: [{if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH}]}
ship: {stage: deploy, script: [x]}' "our job does not run" "would run in such a pipeline too: ship" merge_request_event
  is_refused 'workflow: {rules: [{if: $CI_MERGE_REQUEST_IID || $CI_COMMIT_BRANCH}]}
report: {stage: .post, script: [x]}
test: {script: [x]}' "these wait for ours: report" "unless they get \`needs\`: report"
  is_refused 'test: {script: [x]}' "these stop gating: test" "would stop gating merges: test"

  # The printed rules let the job gate merges again.
  is_added "test: {script: [x]}
$(sed -n '/| workflow:/,/when: always/s/^  | //p' "$ROOT/said")"
}

the_full_set_up_stops_before_it_makes_a_project() {
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  own_jobs 'test: {script: [x], except: [tags]}
ship: {script: [x], only: [main]}'
  exits 1 set_up gitlab
  says "would stop gating merges: test"
  lacks ship
  same "$(git status --porcelain)" ""

  # Whoever adds the include has decided.
  printf 'include: [.gitlab/countersign.yml]\n' >>.gitlab-ci.yml
  push
  exits 0 set_up gitlab
  says "would stop gating merges: test"
  same "$(git status --porcelain .gitlab-ci.yml)" ""
}
