# What cannot be had back.
package countersign.destruction

import data.countersign.lib

# Objects that hold or mount persistent data.
stateful contains id if some id in input.effect.impact.stateful

# Environments where data is there to be thrown away.
disposable if input.proposal.environment in data.settings.data_loss_environments

# Stored bytes go, or nobody could find out that they do not.
deny contains object.union({"id": "data_loss"}, denial) if {
	some change in input.effect.changes
	loses_data(change)
	not change.id in in_use
	not disposable
	not lib.removal_allowed(change)
	denial := lib.removal_denial(change, loses(change))
}

loses_data(change) if {
	change.class == "data-loss"
	change.certainty != "possible"
}

loses(change) := "loses stored data" if change.certainty == "certain"

loses(change) := "is deleted, and no risk rule examined what is lost with it" if is_unexamined_deletion(change)

loses(change) := "may lose stored data or access to it: the plan does not rule that out" if {
	change.certainty == "unknown"
	not is_unexamined_deletion(change)
	not is_unexamined_move(change)
}

loses(change) := "may be deleted, and the plan does not show what is lost with it" if is_unexamined_move(change)

# Git keeps the object, but its controller may delete it and create it again.
is_unexamined_move(change) if {
	change.certainty == "unknown"
	not lib.removes(change)
	change.before.metadata.annotations["countersign.invalid/cause"]
	change.id in unexamined
}

is_unexamined_deletion(change) if {
	change.certainty == "unknown"
	lib.removes(change)
	change.id in unexamined
}

unexamined contains id if some id in object.get(input.effect.impact, "unexamined", [])

# The settings lift the denial, not the warning that a lesser class would get.
warn contains {"id": "data_loss_allowed", "change": change.id, "msg": msg} if {
	some change in input.effect.changes
	loses_data(change)
	loss_allowed(change)
	msg := sprintf(
		"%s: %s; settings.%s allows that",
		[lib.label(change), loses(change), allowing_setting],
	)
}

allowing_setting := "data_loss_environments" if disposable

allowing_setting := "destroy_allowed" if not disposable

loss_allowed(_) if disposable

loss_allowed(change) if lib.removal_allowed(change)

# The loss lies in what happens later.
warn contains {"id": "data_loss_possible", "change": change.id, "msg": msg} if {
	some change in input.effect.changes
	change.class == "data-loss"
	change.certainty == "possible"
	msg := sprintf("%s: can lead to a loss of data; make a backup and test it first", [lib.label(change)])
}

# Its data may stay behind, but what serves it goes.
deny contains object.union({"id": "stateful_removed"}, denial) if {
	some change in input.effect.changes
	lib.removes(change)
	change.id in stateful
	lib.at_least(change, "disruptive")
	not loses_data(change) # data_loss denies that under the same conditions
	not loss_allowed(change)
	not has_successor(change)
	denial := lib.removal_denial(change, stateful_loss(change))
}

# The workload gets another name or kind: a new one in its namespace mounts the same claims.
has_successor(change) if {
	change.actions == ["delete"]
	not change.before.spec.volumeClaimTemplates
	claims := {volume.persistentVolumeClaim.claimName | some volume in change.before.spec.template.spec.volumes}
	count(claims) > 0
	[change.resource.namespace, claims] in claims_of_new_workloads
}

claims_of_new_workloads contains [change.resource.namespace, mounted_claims(change.after)] if {
	some change in input.effect.changes
	change.actions == ["create"]
	change.resource.kind in {"DaemonSet", "Deployment", "StatefulSet"}
	object.get(change.after, ["spec", "replicas"], 1) != 0
}

mounted_claims(workload) := {volume.persistentVolumeClaim.claimName |
	some volume in workload.spec.template.spec.volumes
	some container in workload.spec.template.spec.containers
	some mount in container.volumeMounts
	mount.name == volume.name
}

stateful_loss(change) := "uses persistent data, and this change takes a replacement" if {
	"create" in change.actions
} else := "uses persistent data and is removed"

# What takes other objects along that the plan does not list; data_loss leaves these to the two
# rules below, which say more.
in_use := namespaces_in_use | definitions_in_use

namespaces_in_use contains change.id if {
	some change in input.effect.changes
	change.resource.kind == "Namespace"
	lib.removes(change)
	not known_empty(change.resource.name)
}

deny contains object.union({"id": "namespace_in_use"}, denial) if {
	some change in input.effect.changes
	change.id in namespaces_in_use
	not disposable
	not lib.removal_allowed(change)
	denial := lib.removal_denial(change, "is not known to be empty, and its contents are deleted with it")
}

known_empty(namespace) if {
	facts := [fact | some fact in input.effect.facts.contents; fact.namespace == namespace]
	count(facts) > 0
	every fact in facts {
		count(fact.cases) == 0
	}
}

definitions_in_use contains change.id if {
	some change in input.effect.changes
	change.resource.kind == "CustomResourceDefinition"
	lib.removes(change)
	not known_unused(change.id)
}

deny contains object.union({"id": "definition_in_use"}, denial) if {
	some change in input.effect.changes
	change.id in definitions_in_use
	not disposable
	not lib.removal_allowed(change)
	denial := lib.removal_denial(change, "is not known to be unused, and every object of its kind is deleted with it")
}

known_unused(crd) if {
	facts := [fact | some fact in input.effect.facts.instances; fact.crd == crd]
	count(facts) > 0
	every fact in facts {
		fact.some == "no"
	}
}

# A protection and what it protects, in one plan.
guards contains change.id if {
	some change in input.effect.changes
	"guard-removed" in change.flags
}

removed[change.id] := change if {
	some change in input.effect.changes
	lib.removes(change)
	change.class in {"outage", "data-loss"}
	not lib.removal_allowed(change)
}

guarded contains [guard, id] if {
	some edge in input.effect.facts.edges
	edge.to in guards
	not of_stack(edge)
	removed[edge.from]
	guard := edge.to
	id := edge.from
}

# In a stack a protection refers to what it protects, and not the other way round.
of_stack(edge) if startswith(edge.from, "cloudformation/")

# A webhook does not protect its server, and must not outlive it.
is_webhook_server(edge) if edge.by == "callback"

# Nor does monitoring protect what it reads or reports to.
only_watches(edge) if startswith(edge.from, "monitoring.coreos.com/")

# A stack that goes cannot leave anything for a plan of its own.
guarded contains [guard, id] if {
	not lib.stack_goes
	some edge in input.effect.facts.edges
	edge.from in guards
	not is_webhook_server(edge)
	not only_watches(edge)
	removed[edge.to]
	guard := edge.from
	id := edge.to
}

# The plan lists no edge of a change that interrupts nothing, so a selector is read here: by its
# matchLabels alone, since an expression could only select less.
guarded contains [guard, id] if {
	some change in input.effect.changes
	"guard-removed" in change.flags
	is_object(change.before)
	found := object.get(change.before, selector_of[change.resource.kind], null)
	is_object(found)
	selector := object.get(found, "matchLabels", {})
	is_object(selector)
	some id in selected(change.resource.namespace, selector)
	guard := change.id
}

selector_of := {
	"PodDisruptionBudget": ["spec", "selector"],
	"NetworkPolicy": ["spec", "podSelector"],
}

selected(namespace, selector) := {id |
	some id in labelled[[namespace, first_of(selector)]]
	labels := pod_labels[id]
	every name, value in selector {
		labels[name] == value
	}
}

# One label of a selector, or null where it selects everything.
first_of(selector) := [name, selector[name]] if {
	count(selector) > 0
	name := min(object.keys(selector))
}

first_of(selector) := null if count(selector) == 0

# What is removed, by each label of its pods, and by none.
labelled[key] contains id if {
	some id, change in removed
	some name, value in pod_labels[id]
	key := [change.resource.namespace, [name, value]]
}

labelled[key] contains id if {
	some id, change in removed
	key := [change.resource.namespace, null]
}

# A selector of pods does not protect these. Any other kind may have an operator that runs pods for it.
without_pods := {
	"CiliumNetworkPolicy", "ConfigMap", "HTTPRoute", "Ingress", "NetworkPolicy", "PersistentVolumeClaim",
	"PodDisruptionBudget", "Role", "RoleBinding", "Secret", "ServiceAccount",
}

pod_labels[id] := object.union_n(found) if {
	some id, change in removed
	is_object(change.before)
	not change.resource.kind in without_pods
	found := [labels |
		some path in [
			["metadata", "labels"],
			["spec", "template", "metadata", "labels"],
			["spec", "jobTemplate", "spec", "template", "metadata", "labels"],
		]
		labels := object.get(change.before, path, {})
		is_object(labels)
	]
}

guarded contains [id, id] if {
	not lib.stack_goes
	some id in guards
	removed[id]
}

guards_of[id] contains guard if some [guard, id] in guarded

deny contains object.union({"id": "guard_and_guarded", "count": count(its_guards)}, denial) if {
	some id, its_guards in guards_of
	others := {guard_labels[guard] | some guard in its_guards; guard != id}
	denial := lib.removal_denial(removed[id], removed_with(others))
}

guard_labels[change.id] := lib.label(change) if {
	some change in input.effect.changes
	"guard-removed" in change.flags
}

removed_with(others) := sprintf(
	"is removed in the same plan as the protection %s; lift the protection in an earlier plan",
	[concat(", ", others)],
) if {
	count(others) > 0
}

removed_with(others) := "is removed, and a protection goes with it; check what that leaves unprotected" if {
	count(others) == 0
}

warn contains {"id": "irreversible", "change": change.id, "msg": msg} if {
	some change in input.effect.changes
	"irreversible" in change.flags
	msg := sprintf("%s: cannot be undone; back up the old value or data first", [lib.label(change)])
}
