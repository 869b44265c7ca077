# The changes that count towards no limit, because they take nothing away that is in use.
package countersign.harm

import data.countersign.lib

# Those changes, by id.
harmless[change.id] := change if {
	some change in input.effect.changes
	change.actions != []
	is_harmless(change)
}

deleted contains change.id if {
	some change in input.effect.changes
	change.actions == ["delete"]
}

# What something still refers to after the plan.
needed contains edge.to if {
	some edge in input.effect.facts.edges
	edge.after
}

# Generators name a ConfigMap or Secret after its content, so that an edit renames it. The first
# alphabet is that of Kustomize.
generated_name(change) := [change.resource.kind, change.resource.namespace, stem] if {
	change.resource.apiVersion == "v1"
	change.resource.kind in {"ConfigMap", "Secret"}
	stem := regex.replace(change.resource.name, `-([2456789bcdfghkmt]{10}|[0-9a-f]{7,64})$`, "")
	stem != change.resource.name
}

new_generations contains generated_name(change) if {
	some change in input.effect.changes
	change.actions == ["create"]
}

old_generations contains generated_name(change) if {
	some change in input.effect.changes
	change.actions == ["delete"]
}

is_harmless(change) if {
	change.actions == ["delete"]
	generated_name(change) in new_generations
	not change.id in needed
	takes_only_itself(change)
}

is_harmless(change) if {
	change.actions == ["create"]
	generated_name(change) in old_generations
}

takes_only_itself(change) if not lib.at_least(change, "outage")

# Any Secret may be the only copy, which is not so of one that is generated anew.
takes_only_itself(change) if {
	change.resource.kind == "Secret"
	change.certainty == "possible"
}

# The object stays where it is, and is only left behind.
is_harmless(change) if {
	not lib.at_least(change, "disruptive")
	stays(change)
}

# A build of Flux or Argo CD lists such an object, and what it downloads, as a record.
stays(change) if {
	startswith(change.resource.apiVersion, "countersign.invalid/")
	not "effect-unknown" in change.flags
}

stays(change) if "forgets" in change.flags

stays(change) if {
	change.actions == ["delete"]
	startswith(change.id, "cloudformation/")
	is_object(change.before)
	object.get(change.before, "DeletionPolicy", "") in {"Retain", "RetainExceptOnCreate"}
}

# An output is no resource. Removing one that another target reads is disruptive.
is_harmless(change) if {
	startswith(change.id, "opentofu/output/")
	not lib.at_least(change, "disruptive")
}

# Helm and Argo CD make a hook for each run. An annotation that the plan adds does not make one.
is_harmless(change) if {
	change.resource.kind in hook_kinds
	not lib.at_least(change, "data-loss")
	every side in [change.before, change.after] {
		is_hook_or_absent(side)
	}
}

hook_kinds := {"Job", "Pod", "ConfigMap", "Secret", "ServiceAccount"} | role_kinds | binding_kinds

role_kinds := {"Role", "ClusterRole"}

binding_kinds := {"RoleBinding", "ClusterRoleBinding"}

is_hook_or_absent(side) if side == null

is_hook_or_absent(side) if {
	is_object(side)
	some name in ["helm.sh/hook", "argocd.argoproj.io/hook"]
	object.get(side, ["metadata", "annotations", name], "Skip") != "Skip"
}

is_harmless(change) if only_version_labels(change)

# Each release of a chart writes its version into all its objects.
only_version_labels(change) if {
	change.actions == ["update"]
	not lib.at_least(change, "outage")
	change.before != change.after
	without_version_labels(change.before) == without_version_labels(change.after)
}

without_version_labels(resource) := [
	object.remove(resource, ["metadata"]),
	object.remove(resource.metadata, ["labels"]),
	object.remove(object.get(resource.metadata, "labels", {}), ["app.kubernetes.io/version", "chart", "helm.sh/chart"]),
] if {
	is_object(resource)
	is_object(resource.metadata)
	is_object(object.get(resource.metadata, "labels", {}))
}

# Access that nothing uses.
is_harmless(change) if change.id in unused_accounts

is_harmless(change) if change.id in unused_bindings

is_harmless(change) if {
	change.actions == ["delete"]
	change.resource.kind in role_kinds
	is_rbac(change)
	not change.id in used_roles
	change.certainty != "unknown"
	not lib.at_least(change, "data-loss")
}

is_rbac(change) if startswith(change.id, "rbac.authorization.k8s.io/")

used_roles contains edge.to if {
	some edge in input.effect.facts.edges
	not edge.from in unused_bindings
}

# An account without pods may serve somebody outside of the cluster, so only one counts whose pods
# leave it in this plan.
unused_accounts contains edge.to if {
	some edge in input.effect.facts.edges
	startswith(edge.to, "/ServiceAccount/")
	edge.to in deleted
	not edge.to in needed
	split(edge.from, "/")[1] in {"CronJob", "DaemonSet", "Deployment", "Job", "Pod", "StatefulSet"}
}

unused_bindings contains change.id if {
	some change in input.effect.changes
	change.actions == ["delete"]
	change.resource.kind in binding_kinds
	is_rbac(change)
	not lib.at_least(change, "data-loss")
	every subject in subjects(change.before) {
		loses_nothing(change, subject)
	}
}

# The risk rules have found that nobody loses anything.
unused_bindings contains change.id if {
	some change in input.effect.changes
	change.actions == ["delete"]
	change.resource.kind in binding_kinds
	is_rbac(change)
	not lib.at_least(change, "outage")
}

subjects(binding) := [subject | is_object(binding); is_array(binding.subjects); some subject in binding.subjects]

loses_nothing(change, subject) if {
	is_object(subject)
	subject.kind == "ServiceAccount"
	namespace := object.get(subject, "namespace", change.resource.namespace)
	sprintf("/ServiceAccount/%v/%v", [namespace, subject.name]) in unused_accounts
}

# The binding is only renamed.
loses_nothing(change, subject) if [change.resource.namespace, change.before.roleRef, subject] in new_grants

new_grants contains [change.resource.namespace, change.after.roleRef, subject] if {
	some change in input.effect.changes
	change.actions == ["create"]
	change.resource.kind in binding_kinds
	is_rbac(change)
	some subject in subjects(change.after)
}

# A single pod has to stop for a new image, however the update is planned.
is_harmless(change) if {
	change.actions == ["update"]
	change.resource.apiVersion == "apps/v1"
	change.resource.kind in {"Deployment", "StatefulSet"}
	not lib.at_least(change, "data-loss")
	is_object(change.before.spec)
	is_object(change.after.spec)
	object.get(change.after.spec, "replicas", 1) == 1
	images(change.before) != images(change.after)
	around_containers(change.before) == around_containers(change.after)
}

images(workload) := {container.image |
	some list in ["containers", "initContainers"]
	containers := workload.spec.template.spec[list]
	is_array(containers)
	some container in containers
}

around_containers(workload) := [object.remove(workload.spec, ["template"]), rest] if {
	pod := workload.spec.template.spec
	is_object(pod)
	rest := object.remove(pod, ["containers", "initContainers"])
}
