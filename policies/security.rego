# Authority, reach and protections. The flags are derived from the plan; see its review for why.
package countersign.security

import data.countersign.harm
import data.countersign.lib
import data.settings

deny contains object.union({"id": "escalation"}, denial) if {
	some change in input.effect.changes
	"escalation" in change.flags
	not lib.allows(change, settings.escalation_allowed)
	says := sprintf("%s permissions that allow a takeover of %s; grant narrower ones if you can", [grants(change), takeover_of(change)])
	denial := lib.denial(change, says, "escalation_allowed", lib.setting_name(change))
}

# A binding is also flagged if the rules of its role are not known.
grants(change) := "may grant" if {
	not change.after.roleRef.name in {"admin", "cluster-admin", "edit"}
	endswith(change.resource.kind, "RoleBinding")
} else := "grants"

# The accounts of a system namespace control the cluster.
takeover_of(change) := "what runs in its namespace" if {
	change.resource.kind in {"Role", "RoleBinding"}
	not is_system(change)
} else := "the cluster or account"

deny contains object.union({"id": "host"}, denial) if {
	some change in input.effect.changes
	"host" in change.flags
	not lib.listed(change.resource.namespace, settings.host_namespaces)
	says := host_says[change.id in same_host_access]
	denial := lib.denial(change, says, "host_namespaces", change.resource.namespace)
}

same_host_access contains id if some id in input.effect.impact.sameHostAccess

host_says := {
	false: "gives pods new access to a node or its kernel; check what a compromised pod could do there",
	true: "runs another image repository, command or container in pods that already have access to their node; check that you trust the new code",
}

deny contains object.union({"id": "system"}, denial) if {
	some change in input.effect.changes
	change.actions != []
	is_system(change)
	not maintains_system(change)
	not only_describes(change)
	not lib.allows(change, settings.system_allowed)
	denial := lib.denial(change, system_says, "system_allowed", lib.setting_name(change))
}

system_says := "is a system object, like those in kube-system, so a mistake can break the whole cluster"

only_describes(change) if harm.only_version_labels(change)

# The risk rules know each changed annotation, and find no effect. A controller may read any other.
only_describes(change) if {
	change.actions == ["update"]
	change.class == "mutating"
	change.certainty == "certain"
	every flag in change.flags {
		flag == "system"
	}
	not change.id in object.get(input.effect.impact, "unexamined", [])
	change.before != change.after
	without_annotations(change.before) == without_annotations(change.after)
	ownership(change.before) == ownership(change.after)
}

# These decide which release or application may overwrite and delete an object.
ownership(resource) := {key: value |
	some key, value in resource.metadata.annotations
	some prefix in ["meta.helm.sh/", "argocd.argoproj.io/tracking-id"]
	startswith(key, prefix)
}

without_annotations(resource) := [
	object.remove(resource, ["metadata"]),
	object.remove(resource.metadata, ["annotations"]),
] if {
	is_object(resource)
	is_object(resource.metadata)
}

may_maintain(_) if lib.of_controller

# An edit of a manifest that no target deploys, such as one that bootstraps the cluster.
may_maintain(change) if {
	object.get(input.effect, ["target", "scope"], "") == "edits"
	change.before != null
	change.after != null
}

# The repository of a whole cluster also updates its network and its DNS.
maintains_system(change) if {
	may_maintain(change)
	change.resource.namespace in settings.system_namespaces
	is_routine(change)
}

is_routine(change) if not lib.at_least(change, "outage")

is_routine(change) if harm.harmless[change.id]

# A route only lets outsiders reach a dashboard or the like. The cluster works without it.
is_routine(change) if change.resource.kind in {"HTTPRoute", "Ingress", "IngressRoute"}

# For Flux and Argo CD that is daily work, so their changes only have the flag `system`.
warn contains {"id": "system", "change": change.id, "msg": msg} if {
	not lib.of_controller
	some change in input.effect.changes
	may_maintain(change)
	change.actions != []
	change.resource.namespace in settings.system_namespaces
	not only_describes(change)
	not lib.allows(change, settings.system_allowed)
	msg := sprintf("%s: %s", [lib.label(change), system_says])
}

is_system(change) if "system" in change.flags

is_system(change) if change.resource.namespace in settings.system_namespaces

is_system(change) if {
	change.resource.kind == "Namespace"
	change.resource.name in settings.system_namespaces
}

# What a person should see and a rule cannot decide.
notable := {
	"adopts": "exists already, and this module starts to manage it; check that nothing else does",
	"admission": "changes which API calls are accepted or rewritten; a mistake can block other deployments",
	"bundled-provider": "uses a provider binary from this repository; check who changed that folder",
	"exposure": "opens access to more addresses or accounts; check that this is intended",
	"forgets": "is not deleted, but nothing manages it any more; delete it by hand if it is unused",
	"guard-removed": "removes or loosens a protection; check who relies on it",
	"identity": "runs as an account or role that it did not use before; check the permissions of that one",
	"overridden": "an override file changes what its main file says; read both",
	"owner": "gets an owner reference, so it is deleted when that owner is",
	"privilege": "grants new permissions; check who gets them",
	"renamed": "is deleted and created again under a new address; add a `moved` block to keep it",
	"runs-commands": "runs programs on the machine that plans or applies; read them before you approve",
	"secret-access": "gets access to a secret; check that it needs it",
	"unlocked-provider": ".terraform.lock.hcl has no checksum of its provider; run `init` of tofu or terraform, and commit that file",
	"unmarks-secret": "a value is no longer marked as secret, so plans and logs show it; check that it is none",
	"unpinned-reference": "looks a value up without a version, so it can change after approval; name a version",
}

warn contains {"id": replace(flag, "-", "_"), "change": change.id, "msg": msg} if {
	some change in input.effect.changes
	some flag in change.flags
	says := notable[flag]
	not is_own_new_account(change, flag)
	msg := sprintf("%s: %s", [lib.label(change), says])
}

# A new workload that comes with its account. The plan has all that the account may do.
is_own_new_account(change, flag) if {
	flag == "identity"
	change.actions == ["create"]
	account := change.after.spec.template.spec.serviceAccountName
	sprintf("/ServiceAccount/%v/%v", [change.resource.namespace, account]) in created
}

created contains change.id if {
	some change in input.effect.changes
	change.actions == ["create"]
}

# Most teams name their images by tags. It is news only where an image had a digest.
warn contains {"id": "unpinned_image", "change": change.id, "msg": msg} if {
	some change in input.effect.changes
	"unpinned-image" in change.flags
	not is_download_record(change)
	count_digests(change.after) < count_digests(change.before)
	msg := sprintf(
		"%s: an image loses its digest, so what runs can differ from what was reviewed; pin it again",
		[lib.label(change)],
	)
}

count_digests(resource) := count(indexof_n(json.marshal(resource), "@sha256:"))

# A build records what an application downloads.
warn contains {"id": "unpinned_image", "msg": msg} if {
	some change in input.effect.changes
	"unpinned-image" in change.flags
	is_download_record(change)
	some address in downloads(change.after, false) - downloads(change.before, false)
	address in downloads(change.before, true)
	msg := sprintf("%s loses its digest or commit: Flux or Argo CD can download something else than was reviewed; pin it again", [address])
}

is_download_record(change) if startswith(change.id, "countersign.invalid/RemoteSources/")

# The addresses that are pinned, or those that are not. The name of a download ends with its version,
# if it has one.
downloads(record, is_pinned) := {regex.replace(name, ` [^ ]*$`, "") |
	is_object(record)
	some name, download in record.sources
	object.get(download, "pinned", false) == is_pinned
}

require_approval contains {
	"id": "flags",
	"msg": sprintf("the plan has changes with the flag %s (settings.flags)", [concat(", ", listed_flags)]),
	"role": settings.flags_role,
	"count": settings.flags_count,
} if {
	settings.flags_role != ""
	count(listed_flags) > 0
}

listed_flags contains flag if {
	some change in input.effect.changes
	some flag in change.flags
	flag in settings.flags
}
