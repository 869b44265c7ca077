# shellcheck shell=bash
# The workflow for saved plans in docs/reference/opentofu.md.

the_workflow_of_the_manual_plans_in_the_request_and_applies_after_the_merge() {
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  mkdir infra
  printf 'terraform {\n  backend "local" { path = "%s" }\n}\n' "$ROOT/infra.tfstate" >infra/backend.tf
  # Runners then find the pinned version, and download nothing.
  terraform version -json | jq -r .terraform_version >.terraform-version
  countersign -q init --opentofu infra
  sed -i '/^kind = "opentofu"/a allow = ["saved-plan"]' countersign.toml
  enrol
  set_up -q github
  sed -n '/^on:$/,/^```$/p' "$TESTS/../../../docs/reference/opentofu.md" | sed '$d' >.github/workflows/infra.yml
  actionlint .github/workflows/infra.yml
  push
  git -C "$ROOT/bob/shop" pull -q

  branch one
  echo 'resource "terraform_data" "web" { input = "large" }' >infra/main.tf
  push
  local masking=COUNTERSIGN_MASKING_KEY=$ROOT/masking planner=COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner
  (runner one && git push -q origin HEAD:refs/pull/1/merge)
  exits 0 workflow infra pull_request "$(request_event one alice)" "$(git -C "$ROOT/remote.git" rev-parse refs/pull/1/merge)" "$masking" "$planner"
  says "Pushed the plan to branch one"
  exits 0 approve bob one
  exits 0 check one alice
  says "as approved in plans/pr-1-infra"

  local before applier=COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier
  before=$(tip main)
  merge one
  exits 0 merged
  says "left to your own runner"
  [ ! -e "$ROOT/infra.tfstate" ]
  exits 0 workflow infra push "{\"ref\": \"refs/heads/main\", \"before\": \"$before\"}" "$(tip main)" "$masking" "$applier"
  says "1 resource written"
  grep -q large "$ROOT/infra.tfstate"
}
