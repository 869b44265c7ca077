# What objects of a cluster hold: cores, memory, storage and load balancers.
package countersign.cost_of_clusters

quantities(change, side) := array.concat(of_pods(change, side), claims(change, side)) if {
	type_of[change.id] in {"/PersistentVolumeClaim", "apps/StatefulSet"}
} else := services(change, side) if {
	type_of[change.id] == "/Service"
} else := of_pods(change, side)

of_pods(change, side) := array.concat(pods(change, side), ephemeral_claims(change, side))

# Where the kinds whose pods run all the time have the spec of a pod.
pod_at := {
	"/Pod": ["spec"],
	"/ReplicationController": ["spec", "template", "spec"],
	"apps/Deployment": ["spec", "template", "spec"],
	"apps/ReplicaSet": ["spec", "template", "spec"],
	"apps/StatefulSet": ["spec", "template", "spec"],
}

# The changes of Kubernetes objects.
objects := [change |
	some change in input.effect.changes
	not strings.any_prefix_match(change.id, ["cloudformation/", "opentofu/"])
]

# The group and kind of each change.
type_of := {change.id: concat("/", array.slice(split(change.id, "/"), 0, 2)) | some change in objects}

# By change and side, the part of a pod that decides its size. Few of these differ, so each is measured once.
sizing := {change.id: sides |
	some change in objects
	path := pod_at[type_of[change.id]]
	sides := {side: {name: [sizing_of(one) | some one in containers] |
		some name in ["containers", "initContainers"]
		containers := spec[name]
		is_array(containers)
	} |
		some side in ["before", "after"]
		spec := object.get(change, array.concat([side], path), null)
		is_object(spec)
	}
}

sizing_of(container) := object.filter(container, ["resources", "restartPolicy"]) if {
	is_object(container)
} else := {}

distinct_sizing := {spec | some sides in sizing; some spec in sides}

# What one pod of each of these holds.
per_pod := {spec: units |
	some spec in distinct_sizing
	units := {unit: each |
		some unit, resource in {"cpu_core": ["cpu", 1], "memory_gib": ["memory", 1073741824]}
		each := requested(spec, resource[0]) / resource[1]
		each > 0
	}
}

pods(change, side) := [{"unit": unit, "size": "", "range": [each * range[0], each * range[1]]} |
	not change.id in sized_later
	units := per_pod[sizing[change.id][side]]
	range := replicas(change, side)
	some unit, each in units
]

times(each, range) := [each * range[0], each * range[1]]

# What the scheduler keeps free for a pod: for its containers and those that run beside them, or for the
# largest of those that run before.
requested(spec, resource) := max([sum(beside), max(array.concat([0], before))]) if {
	first := array_of(spec, "initContainers")
	beside := array.concat(
		[request(one, resource) | some one in array_of(spec, "containers")],
		[request(one, resource) | some one in first; is_sidecar(one)],
	)
	before := [request(one, resource) | some one in first; not is_sidecar(one)]
}

is_sidecar(container) if container.restartPolicy == "Always"

array_of(object, name) := value if {
	value := object[name]
	is_array(value)
} else := []

default request(_, _) := 0

request(container, resource) := amount(asked(container, resource))

# A container without a request has its limit as one.
asked(container, resource) := value if {
	value := container.resources.requests[resource]
	value != null
} else := value if {
	value := container.resources.limits[resource]
	value != null
}

# A quantity of Kubernetes as a number; no value for what is none.
amount(value) := units.parse(text) if {
	text := sprintf("%v", [value])
	regex.match(`^[0-9]+([.][0-9]+)?(m|k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$`, text)
}

amount(value) := to_number(text) if {
	text := sprintf("%v", [value])
	regex.match(`^[0-9]+([.][0-9]+)?[eE][+]?[0-9][0-9]?$`, text)
}

amount(value) := to_number(trim_suffix(text, unit)) / divisor if {
	text := sprintf("%v", [value])
	regex.match(`^[0-9]+[nu]$`, text)
	some unit, divisor in {"u": 1000000, "n": 1000000000}
	endswith(text, unit)
}

# The least and the most replicas.
replicas(change, side) := scaled[side][change.id] if {
	change.id in rescaled
	scaled[side][change.id]
} else := autoscaled[change.id] if {
	not change.id in rescaled
	autoscaled[change.id]
} else := [n, n] if {
	# A number that is filled in later counts as unchanged.
	is_string(change[side].spec.replicas)
	n := max([declared(change.before), declared(change.after)])
} else := [n, n] if {
	n := declared(change[side])
}

default declared(_) := 1

declared(object) := object.spec.replicas if is_number(object.spec.replicas)

# Workloads that an autoscaler sizes, with the least and the most.
autoscaled := {id: widest(ranges) | some id, ranges in declared_ranges}

declared_ranges[fact.workload] contains [least(fact.min), fact.max] if {
	some fact in input.effect.facts.declared
	is_number(fact.max)
}

# Several autoscalers can name one workload.
widest(ranges) := [min([range[0] | some range in ranges]), max([range[1] | some range in ranges])]

default least(_) := 1

least(n) := n if {
	is_number(n)
	n > 0
}

default least_of(_) := 1

least_of(scaler) := least(scaler.spec.minReplicas)

# The same where the plan changes the autoscaler.
scaled := {side: {key[1]: widest(ranges) | some key, ranges in changed_ranges; key[0] == side} |
	some side in ["before", "after"]
}

changed_ranges[key] contains [least_of(change[side]), change[side].spec.maxReplicas] if {
	some change in scalers
	some side in ["before", "after"]
	is_number(change[side].spec.maxReplicas)
	key := [side, target(change[side])]
}

scalers := [change |
	some change in objects
	startswith(change.id, "autoscaling/HorizontalPodAutoscaler/")
]

rescaled contains id if {
	some side in ["before", "after"]
	some id, _ in scaled[side]
}

target(scaler) := sprintf("apps/%s/%s/%s", [
	scaler.spec.scaleTargetRef.kind,
	scaler.metadata.namespace,
	scaler.spec.scaleTargetRef.name,
])

# Each pod has its own, which is deleted with it.
ephemeral_claims(change, side) := [item |
	spec := object.get(change, array.concat([side], pod_at[type_of[change.id]]), {})
	some volume in array_of(spec, "volumes")
	item := storage(volume.ephemeral.volumeClaimTemplate.spec, replicas(change, side))
]

claims(change, side) := array.concat(
	[item |
		startswith(change.id, "/PersistentVolumeClaim/")
		item := storage(kept_claim(change, side).spec, [1, 1])
	],
	[item |
		startswith(change.id, "apps/StatefulSet/")
		some claim in array_of(kept_set(change, side).spec, "volumeClaimTemplates")
		item := storage(claim.spec, kept_replicas(change, side))
	],
)

storage(spec, range) := {"unit": "storage_gib", "size": class(spec), "range": times(gib, range)} if {
	gib := amount(spec.resources.requests.storage) / 1073741824
}

class(spec) := spec.storageClassName if {
	is_string(spec.storageClassName)
} else := ""

# A volume that is retained goes on after its claim.
kept_claim(change, side) := change[side] if change[side] != null

kept_claim(change, "after") := change.before if {
	change.after == null
	change.id in retained
}

retained contains volume.claim if {
	some volume in input.effect.facts.volumes
	volume.reclaim == "Retain"
}

# The claims of a StatefulSet stay when it shrinks or goes, unless it says otherwise.
kept_set(change, side) := change[side] if change[side] != null

kept_set(change, "after") := change.before if {
	change.after == null
	retention(change.before, "whenDeleted") == "Retain"
}

default retention(_, _) := "Retain"

retention(set, name) := set.spec.persistentVolumeClaimRetentionPolicy[name]

kept_replicas(change, "before") := replicas(change, "before")

kept_replicas(change, "after") := replicas(change, "after") if retention(change.after, "whenScaled") == "Delete"

kept_replicas(change, "after") := [max([before[0], after[0]]), max([before[1], after[1]])] if {
	retention(change.after, "whenScaled") != "Delete"
	before := replicas_or_none(change, "before")
	after := replicas_or_none(change, "after")
}

replicas_or_none(change, side) := replicas(change, side) if change[side] != null

replicas_or_none(change, side) := [0, 0] if change[side] == null

services(change, side) := [{"unit": "load_balancer", "size": "", "range": [1, 1]} |
	change[side].spec.type == "LoadBalancer"
]

# Why a change costs something that its plan does not say.
uncounted contains {"kind": change.resource.kind, "because": "incomplete resource requests"} if {
	some change in objects
	some spec in sizing[change.id]
	spec in without_requests
}

uncounted contains {"kind": change.resource.kind, "because": "its replicas are filled in later"} if {
	some change in objects
	some side in ["before", "after"]
	is_string(change[side].spec.replicas)
}

uncounted contains {"kind": change.resource.kind, "because": "its requests are filled in later"} if {
	some change in objects
	change.id in sized_later
}

# With one side unknown, the other would pass for the difference.
sized_later contains id if {
	count(with_variables) > 0
	some id, sides in sizing
	some spec in sides
	spec in with_variables
}

with_variables contains spec if {
	some spec in distinct_sizing
	some container in spec.containers
	some resource in ["cpu", "memory"]
	value := asked(container, resource)
	is_string(value)
	strings.any_prefix_match(value, ["${", "unknown--"])
}

without_requests contains spec if {
	some spec in distinct_sizing
	some container in spec.containers
	some resource in ["cpu", "memory"]
	not asked(container, resource)
}

uncounted contains {"kind": change.resource.kind, "because": because} if {
	some change in objects
	because := by_kind[type_of[change.id]]
	count(change.actions) > 0
	not counts_with_its_workload(change)
}

# Only its operator knows what a custom resource runs, so a new size is named and not computed.
uncounted contains {"kind": change.resource.kind, "because": "its operator decides what runs"} if {
	some change in objects
	is_resized_custom(change)
}

is_resized_custom(change) if {
	group := split(change.id, "/")[0]
	contains(group, ".")
	not endswith(group, ".k8s.io")
	sizes(change.before) != sizes(change.after)
}

sizes(resource) := {[path, value] |
	some path, value
	walk(resource.spec, [path, value])
	some name in path
	name in {"count", "cpu", "instances", "memory", "replicaCount", "replicas", "shards", "size", "storage"}
}

by_kind := {
	"apps/DaemonSet": "runs on every node",
	"autoscaling/HorizontalPodAutoscaler": "changes how many pods run",
	"batch/CronJob": "runs for a while",
	"batch/Job": "runs for a while",
	"gateway.networking.k8s.io/Gateway": "may make a load balancer",
}

# The pods of an autoscaler are counted where the plan has what it scales.
counts_with_its_workload(change) if {
	startswith(change.id, "autoscaling/HorizontalPodAutoscaler/")
	some side in ["before", "after"]
	target(change[side]) in changed
}

changed := {change.id | some change in objects}
