# shellcheck shell=bash
# The workflow for saved plans in docs/reference/opentofu.md.

# A team whose root module `infra` allows saved plans, and which has the workflow of the manual.
team_with_runner() {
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
  git -C "$ROOT/carol/shop" pull -q
}

the_workflow_of_the_manual_plans_in_the_request_and_applies_after_the_merge() {
  team_with_runner
  grep -qx 'records = "ref"' countersign.toml
  branch one
  echo 'resource "terraform_data" "web" { input = "large" }' >infra/main.tf
  push
  local masking=COUNTERSIGN_MASKING_KEY=$ROOT/masking planner=COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner
  (runner one && git push -q origin HEAD:refs/pull/1/merge)
  exits 0 workflow infra pull_request "$(request_event one alice)" "$(git -C "$ROOT/remote.git" rev-parse refs/pull/1/merge)" "$masking" "$planner"
  says "Pushed the plan to branch one"
  planned=$(tip one)
  exits 11 check one alice
  exits 0 approve bob one
  exits 0 check one alice
  says "as approved in plans/pr-1-infra"
  same "$(tip one)" "$planned"

  local before applier=COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier
  before=$(tip main)
  merge one
  exits 0 merged
  says "left to your own runner"
  # People may have to sign again until the runner has applied the plan.
  git -C "$ROOT/remote.git" rev-parse -q --verify refs/countersign-requests/1
  [ ! -e "$ROOT/infra.tfstate" ]
  exits 0 workflow infra push "{\"ref\": \"refs/heads/main\", \"before\": \"$before\"}" "$(tip main)" "$masking" "$applier"
  says "1 resource written"
  grep -q large "$ROOT/infra.tfstate"
}

# own_runner BRANCH ARGUMENT...: saves a plan file in a new clone, and gives it to Countersign.
own_runner() (
  runner && git switch -q "$1" && cd infra || return
  terraform init -input=false >/dev/null && terraform plan -input=false -out tfplan >/dev/null
  export COUNTERSIGN_PLANNER_KEY=$ROOT/ci-planner COUNTERSIGN_APPLIER_KEY=$ROOT/ci-applier
  COUNTERSIGN_MASKING_KEY=$(cat "$ROOT/masking") countersign "${@:2}" --saved-plan tfplan
)

# request_input BRANCH VALUE
request_input() {
  echo "resource \"terraform_data\" \"web\" { input = \"$2\" }" >infra/main.tf
  push
  exits 0 own_runner "$1" plan --name "$1" --push "$1"
  git pull -q origin "$1"
}

a_saved_plan_has_the_decisions_of_its_ref_before_and_after_the_merge() {
  team_with_runner
  branch one
  request_input one small
  exits 11 check one alice
  exits 0 approve bob one
  # The approval stays in the ref, and is not one of the new plan.
  request_input one large
  exits 12 check one alice
  exits 12 own_runner one apply plans/one
  exits 0 approve bob one
  exits 0 own_runner one apply plans/one
  exits 0 check one alice
  merge one
  exits 0 merged
  says "applied already"

  branch two
  # Nothing may have started the check for the commit with the plan.
  request_input two huge
  request_event two alice >/dev/null
  exits 0 approve bob two
  (as carol && countersign reject --pr two --reason "not today")
  exits 12 own_runner two apply plans/two
  merge two
  # The job `merged` has not recorded the merge yet.
  exits 12 own_runner main apply plans/two
  says "carol rejected"
  exits 12 merged
  exits 12 own_runner main apply plans/two
  grep -q large "$ROOT/infra.tfstate"
  digest=$(sha256sum <plans/two/plan.json | cut -c 1-64)
  (as carol && countersign approve --pr 2 --digest "$digest")
  exits 0 own_runner main apply plans/two
  grep -q huge "$ROOT/infra.tfstate"
}
