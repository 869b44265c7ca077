# shellcheck shell=bash
# shellcheck disable=SC2329 # `exits` and `rules` call functions by their names.
# What comes after a rollout that does not become ready, or after a module that has no plan; and
# what targets get that share their manifests.

# shellcheck source=/dev/null
. "$TESTS/follow_ups.sh"

# canary TAG
canary() {
  mkdir -p canary
  cat >canary/web.yaml <<END
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: canary, annotations: {countersign/wait: "1"}}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "web:$1"}]}
END
}

# The target main comes after it.
add_canary() {
  local cluster
  cluster=$(grep -E '^(context|cluster|ca) =' countersign.toml)
  sed -i '/^namespaces/a after = ["canary"]' countersign.toml
  printf '\n[environments.prod.targets.canary]\nkind = "kubernetes"\n%s\nnamespaces = ["canary"]\nsource = "canary"\n' "$cluster" >>countersign.toml
}

# This cluster has no controllers.
finish_rollout() {
  kubectl -n canary get deployment web -o json |
    jq '.status = {observedGeneration: .metadata.generation, replicas: 1, updatedReplicas: 1, readyReplicas: 1, availableReplicas: 1,
      conditions: [{type: "Available", status: "True"}, {type: "Progressing", status: "True", reason: "NewReplicaSetAvailable"}]}' |
    kubectl replace --subresource status -f -
}

value_of_c() { kubectl -n shop get configmap c --ignore-not-found -o 'jsonpath={.data.value}'; }

# merge_rollout TAG COMMAND...: merges edits of both targets, which the command lets pass. MERGE becomes the merge.
merge_rollout() {
  as carol && branch "tag-$1" && canary "$1" && edit c "$1" && push
  "${@:2}"
  squash_of carol "tag-$1"
  MERGE=$(tip main)
  exits 22 job "$MERGE"
  says "if it becomes ready by itself"
}

a_slow_rollout_holds_the_next_target_until_it_is_ready_as_signed() {
  team_with_cluster
  kubectl create namespace canary
  rules order add_canary
  merge_rollout 2 sign tag-2
  exits 22 job "$MERGE"
  says "held back by prod/canary"
  lacks "is not approved"

  kubectl -n canary set image deployment/web web=web:1 && finish_rollout
  exits 22 job "$MERGE"
  says "no longer as it was written"
  same "$(value_of_c)" ""
  kubectl -n canary set image deployment/web web=web:2 --field-manager countersign && finish_rollout
  exits 0 job "$MERGE"
  says "has become ready"
  same "$(value_of_c) $(open_refs)" "2 "
  as bob && branch main
  exits 0 countersign status
  says "No merged plan is left"
}

a_ready_rollout_names_the_later_merge_that_cannot_be_read() {
  team_with_cluster
  kubectl create namespace canary
  rules order add_canary
  merge_rollout 2 sign tag-2
  finish_rollout
  as alice && branch main && echo 'spec: [' >>canary/web.yaml && push
  exits 22 job "$MERGE"
  says "cannot tell whether later merges" "prod/canary: web.yaml: line 9"
  same "$(value_of_c)" ""
}

add_canary_with_same_source() { add_canary && sed -i 's/^source = "canary"/source = "manifests"/' countersign.toml; }

targets_with_one_source_each_get_its_manifests() {
  team_with_cluster
  kubectl create namespace canary
  rules order add_canary_with_same_source
  as carol && branch both && edit c 1 && sed -i 's/, namespace: shop//' manifests/c.yaml && push
  sign both
  squash_of carol both
  exits 0 job "$(tip main)"
  same "$(value_of_c) $(kubectl -n canary get configmap c -o 'jsonpath={.data.value}')" "1 1"

  # This manifest names the namespace of one of them. The README is in the plan of neither.
  as carol && branch one && edit a 2 && echo Hello >manifests/README.md && push
  sign one
  squash_of carol one
  exits 0 job "$(tip main)"
  same "$(values)" "2 1"
  as bob && branch main
  exits 0 countersign status
  says "No merged plan is left"
  exits 0 countersign audit
}

add_directory_of_prod() {
  printf '\n[environments.prod.targets.all]\nkind = "directory"\npath = "manifests"\n' >>countersign.toml
}

no_other_target_takes_the_manifests_of_a_cluster() {
  team_with_cluster
  rules directory add_directory_of_prod
  as carol && branch one && edit a 2 && echo Hello >manifests/README.md && push
  sign one
  squash_of carol one
  exits 0 job "$(tip main)"
  same "$(values)" "2 1"

  # It is the same without signed sources, where plans are committed.
  kubectl create namespace canary
  as alice && branch main && add_canary_with_same_source
  sed -i -e '1i sign-sources = false' -e '/^records =/d' countersign.toml && push
  branch both && edit c 1 && sed -i 's/, namespace: shop//' manifests/c.yaml
  exits 0 countersign plan
  says "PLAN both-all" "PLAN both-canary" "PLAN both-main"
}

add_directory_of_dev() {
  printf '\n[environments.dev.targets.files]\nkind = "directory"\npath = "manifests"\nnamespaces = ["trial"]\n' >>countersign.toml
  countersign -q trust quorum dev --require approver=2
}

a_directory_signs_every_edit_that_it_shares_with_a_cluster() {
  team_with_cluster
  rules dev add_directory_of_dev
  as carol && branch comment && echo '# A comment.' >>manifests/a.yaml && push
  change carol value b 2
  as carol && branch readme && echo Hello >manifests/README.md && edit a 2 && push
  for name in comment value readme; do
    sign $name
    exits 11 check $name carol
    says "1 of 2"
    exits 0 approve alice $name
    exits 0 check $name carol
  done
}

a_correction_of_a_rollout_lets_nothing_after_it_go_on() {
  team_with_cluster
  kubectl create namespace canary
  rules order add_canary
  rules less sign_from
  merge_rollout 2 check tag-2 carol
  finish_rollout
  exits 0 job "$MERGE"

  merge_rollout 3 check tag-3 carol
  as carol && branch back && canary 4 && push
  check back carol
  squash_of carol back
  exits 22 job "$(tip main)"
  finish_rollout
  exits 16 job "$MERGE"
  says "is superseded" "comes after prod/canary"
  same "$(value_of_c)" 2
}

a_module_that_is_merged_without_a_plan_is_listed_until_it_has_one() {
  team_with_modules
  as carol && branch large && sed -i s/small/large/ app/main.tf && push
  exits 11 check large carol
  squash_of carol large
  exits 11 job "$(tip main)"
  as bob && branch main
  exits 0 countersign status
  says "An edit of app/main is merged without a plan"

  as carol && branch again && echo '# Large' >>app/main.tf && push
  request_event again carol >/dev/null
  exits 0 modules again
  sign again
  squash_of carol again
  exits 0 job "$(tip main)"
  same "$(state_of_app) $(open_refs)" "large subnet-old "
}
