package countersign.cost_test

import data.countersign.cost
import data.countersign.cost_of_clusters as clusters
import data.countersign.fixtures_test as fixtures

prices := {
	"currency": "USD",
	"as_of": "2026-12-01",
	"cpu_core": 20,
	"memory_gib": 2.5,
	"load_balancer": 18,
	"storage_gib": {"fast": 0.5, "*": 0.1},
	"resources": {"AWS::EC2::Instance": {"t3.small": 15.18}, "AWS::EC2::NatGateway": {"*": 32.85}},
}

deployment(replicas, requests) := {
	"kind": "Deployment",
	"spec": {"replicas": replicas, "template": {"spec": {"containers": [{"name": "web", "resources": {"requests": requests}}]}}},
}

half := {"cpu": "500m", "memory": "1Gi"}

# Every number in hundredths: [[before, before], [after, after]].
costs(plan) := [report.before, report.after] if report := cost.report with input as plan with data.settings.prices as prices

test_what_cannot_be_built_saves_nothing if {
	marked := {"metadata": {"annotations": {"countersign.invalid/cause": "unbuilt"}}}
	plan := fixtures.of_change({"before": object.union(deployment(2, half), marked), "after": null})
	cost.lines == [] with input as plan with data.settings.prices as prices
}

test_more_replicas_cost_more if {
	plan := fixtures.of_change({"before": deployment(2, half), "after": deployment(4, half)})
	costs(plan) == [[2500, 2500], [5000, 5000]]
}

test_a_deletion_costs_less if {
	plan := fixtures.of_change({"before": deployment(2, half), "after": null})
	costs(plan) == [[2500, 2500], [0, 0]]
}

test_a_new_object_costs_all_of_it if {
	plan := fixtures.of_change({"before": null, "after": deployment(1, half)})
	costs(plan) == [[0, 0], [1250, 1250]]
}

test_an_autoscaler_gives_a_range if {
	fact := {"workload": fixtures.change.id, "n": 2, "min": 2, "max": 10, "stateful": false}
	plan := fixtures.plan({
		"changes": [object.union(fixtures.change, {"before": deployment(2, half), "after": deployment(2, {"cpu": 1, "memory": "1Gi"})})],
		"facts": object.union(fixtures.facts, {"declared": [fact]}),
	})
	costs(plan) == [[2500, 12500], [4500, 22500]]
}

test_a_sidecar_counts_and_a_first_container_only_if_it_is_larger if {
	pod := {
		"initContainers": [
			{"restartPolicy": "Always", "resources": {"requests": {"cpu": "1"}}},
			{"resources": {"requests": {"cpu": "4"}}},
		],
		"containers": [{"resources": {"limits": {"cpu": "1"}}}],
	}
	clusters.requested(pod, "cpu") == 4
	clusters.requested(object.union(pod, {"initContainers": []}), "cpu") == 1
}

test_a_container_without_requests_is_named if {
	plan := fixtures.of_change({"before": null, "after": deployment(1, {"cpu": "1"})})
	report := cost.report with input as plan with data.settings.prices as prices
	report.uncounted == {{"kind": "Deployment", "because": "incomplete resource requests"}}
}

test_replicas_that_are_filled_in_later_save_nothing if {
	requests := {"cpu": "1", "memory": "1Gi"}
	plan := fixtures.of_change({"before": deployment(3, requests), "after": deployment("${N}", requests)})
	clusters.replicas(plan.effect.changes[0], "after") == [3, 3] with input as plan
	clusters.uncounted == {{"kind": "Deployment", "because": "its replicas are filled in later"}} with input as plan
}

claim(size) := {"kind": "PersistentVolumeClaim", "spec": {"storageClassName": "fast", "resources": {"requests": {"storage": size}}}}

test_a_retained_volume_goes_on if {
	gone := object.union(fixtures.claim, {"before": claim("10Gi"), "after": null})
	volume := {"claim": gone.id, "volume": "pv", "bound": "yes", "reclaim": "Retain", "mounted": "no"}
	change := object.union(fixtures.change, gone)
	costs(fixtures.plan({"changes": [change]})) == [[500, 500], [0, 0]]
	kept := fixtures.plan({"changes": [change], "facts": object.union(fixtures.facts, {"volumes": [volume]})})
	costs(kept) == [[500, 500], [500, 500]]
}

set(replicas, policy) := {"kind": "StatefulSet", "spec": {
	"replicas": replicas,
	"persistentVolumeClaimRetentionPolicy": policy,
	"template": {"spec": {"containers": []}},
	"volumeClaimTemplates": [claim("10Gi")],
}}

test_claims_of_a_set_stay_unless_it_says_otherwise if {
	change := {"id": "apps/StatefulSet/shop/db", "resource": {"apiVersion": "apps/v1", "kind": "StatefulSet", "namespace": "shop", "name": "db"}}
	shrunk := fixtures.of_change(object.union(change, {"before": set(3, {}), "after": set(1, {})}))
	costs(shrunk) == [[1500, 1500], [1500, 1500]]
	deleting := {"whenScaled": "Delete", "whenDeleted": "Delete"}
	less := fixtures.of_change(object.union(change, {"before": set(3, deleting), "after": set(1, deleting)}))
	costs(less) == [[1500, 1500], [500, 500]]
	gone := fixtures.of_change(object.union(change, {"before": set(3, {}), "after": null}))
	costs(gone) == [[1500, 1500], [1500, 1500]]
	all_gone := fixtures.of_change(object.union(change, {"before": set(3, deleting), "after": null}))
	costs(all_gone) == [[1500, 1500], [0, 0]]
}

test_an_ephemeral_volume_counts_for_each_pod if {
	pod := {"containers": [], "volumes": [{"ephemeral": {"volumeClaimTemplate": claim("10Gi")}}]}
	workload := {"spec": {"replicas": 2, "template": {"spec": pod}}}
	costs(fixtures.of_change({"before": workload, "after": null})) == [[1000, 1000], [0, 0]]
}

test_a_load_balancer_has_a_price if {
	change := {
		"id": "/Service/shop/web",
		"before": {"spec": {"type": "ClusterIP"}},
		"after": {"spec": {"type": "LoadBalancer"}},
	}
	costs(fixtures.of_change(change)) == [[0, 0], [1800, 1800]]
}

instance(size) := {
	"id": "cloudformation/AWS::EC2::Instance/shop/Web",
	"resource": {"apiVersion": "cloudformation/2010-05-15", "kind": "AWS::EC2::Instance", "namespace": "shop", "name": "Web"},
	"before": null,
	"after": {"Type": "AWS::EC2::Instance", "Properties": {"InstanceType": size}},
}

test_a_resource_has_the_price_of_its_size if {
	costs(fixtures.of_change(instance("t3.small"))) == [[0, 0], [1518, 1518]]
}

managed(type, values) := {
	"id": sprintf("opentofu/%s//%s.web", [type, type]),
	"resource": {"apiVersion": "opentofu/v1", "kind": type, "namespace": "", "name": concat(".", [type, "web"])},
	"before": null,
	"after": values,
}

test_a_resource_of_a_module_has_the_price_of_its_size if {
	plan := fixtures.of_change(managed("aws_instance", {"instance_type": "t3.small"}))
	report := cost.report with input as plan
		with data.settings.prices as {"resources": {"aws_instance": {"t3.small": 15.18}}}
	[report.before, report.after] == [[0, 0], [1518, 1518]]
}

test_a_resource_of_a_module_is_not_free_where_nobody_knows_its_price if {
	plan := fixtures.of_change(managed("aws_db_instance", {"instance_class": "db.t4g.small", "storage": null}))
	report := cost.report with input as plan with data.settings.prices as prices
	report.units == [{"unit": "aws_db_instance", "size": "db.t4g.small", "before": [0, 0], "after": [1, 1], "priced": false}]
}

test_what_costs_nothing_in_a_module_is_not_named if {
	every type in ["terraform_data", "output", "aws_iam_role", "aws_security_group_rule", "random_id"] {
		plan := fixtures.of_change(managed(type, {}))
		report := cost.report with input as plan with data.settings.prices as prices
		report.units == []
	}
}

test_what_has_no_price_is_named_and_not_free if {
	report := cost.report with input as fixtures.of_change(instance("p5.48xlarge")) with data.settings.prices as prices
	report.units == [{"unit": "AWS::EC2::Instance", "size": "p5.48xlarge", "before": [0, 0], "after": [1, 1], "priced": false}]
}

test_no_amount_is_judged_by_default if {
	plan := fixtures.of_change({"before": null, "after": deployment(1000, half)})
	count(cost.deny) == 0 with input as plan with data.settings.prices as prices
	count(cost.require_approval) == 0 with input as plan with data.settings.prices as prices
}

test_a_large_increase_is_refused if {
	plan := fixtures.of_change({"before": deployment(2, half), "after": deployment(4, half)})
	count(cost.deny) == 0 with input as plan
		with data.settings.prices as prices
		with data.settings.max_monthly_increase as 25
	fixtures.ids(cost.deny) == {"monthly_increase"} with input as plan
		with data.settings.prices as prices
		with data.settings.max_monthly_increase as 24
}

test_a_large_increase_needs_the_role_that_is_set if {
	plan := fixtures.of_change({"before": deployment(2, half), "after": deployment(4, half)})
	[[raise.id, raise.role, raise.count] | some raise in cost.require_approval] == [["monthly_increase", "finance", 2]] with input as plan
		with data.settings.prices as prices
		with data.settings.max_monthly_increase as 24
		with data.settings.cost_role as "finance"
		with data.settings.cost_count as 2
}

test_what_has_no_price_is_no_small_amount if {
	fixtures.ids(cost.deny) == {"no_price"} with input as fixtures.of_change(instance("p5.48xlarge"))
		with data.settings.prices as prices
		with data.settings.max_monthly_increase as 1000
}

test_quantities_are_read_as_kubernetes_writes_them if {
	every text, n in {"500000u": 0.5, "250m": 0.25, "1e3": 1000, "2": 2, "1.5Gi": 1610612736} {
		clusters.amount(text) == n
	}
	clusters.amount(2) == 2
	not clusters.amount(null)
	not clusters.amount("a lot")
	not clusters.amount("(secret)")
}

scaler(most) := {
	"metadata": {"namespace": "shop", "name": "web"},
	"spec": {"maxReplicas": most, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}},
}

test_a_larger_autoscaler_costs_more if {
	fact := {"workload": fixtures.change.id, "n": 1, "min": 1, "max": 50, "stateful": false}
	workload := object.union(fixtures.change, {"before": deployment(1, half), "after": deployment(1, half)})
	change := object.union(fixtures.change, {
		"id": "autoscaling/HorizontalPodAutoscaler/shop/web",
		"resource": {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "namespace": "shop", "name": "web"},
		"before": scaler(3),
		"after": scaler(50),
	})
	both := fixtures.plan({"changes": [workload, change], "facts": object.union(fixtures.facts, {"declared": [fact]})})
	costs(both) == [[1250, 3750], [1250, 62500]]
	alone := cost.report with input as fixtures.plan({"changes": [change]}) with data.settings.prices as prices
	alone.uncounted == {{"kind": "HorizontalPodAutoscaler", "because": "changes how many pods run"}}
	unchanged := fixtures.plan({"changes": [object.union(change, {"actions": []})]})
	count(cost.report.uncounted) == 0 with input as unchanged with data.settings.prices as prices
}

test_two_autoscalers_of_one_workload_give_the_widest_range if {
	facts := [{"workload": fixtures.change.id, "n": 1, "min": 1, "max": most, "stateful": false} | some most in [3, 50]]
	workload := object.union(fixtures.change, {"before": null, "after": deployment(1, half)})
	scalers := [object.union(fixtures.change, {
		"id": sprintf("autoscaling/HorizontalPodAutoscaler/shop/up-to-%d", [most]),
		"before": null,
		"after": scaler(most),
	}) |
		some most in [3, 50]
	]
	every changes in [[workload], array.concat([workload], scalers)] {
		plan := fixtures.plan({"changes": changes, "facts": object.union(fixtures.facts, {"declared": facts})})
		costs(plan) == [[0, 0], [1250, 62500]]
	}
}

resource(type, properties) := {
	"id": sprintf("cloudformation/%s/shop/One", [type]),
	"resource": {"apiVersion": "cloudformation/2010-05-15", "kind": type, "namespace": "shop", "name": "One"},
	"before": null,
	"after": {"Type": type, "Properties": properties},
}

test_a_volume_costs_its_size if {
	costs(fixtures.of_change(resource("AWS::EC2::Volume", {"Size": 100, "VolumeType": "fast"}))) == [[0, 0], [5000, 5000]]
}

test_what_is_known_only_later_is_named if {
	report := cost.report with data.settings.prices as prices
		with input as fixtures.of_change(resource("AWS::RDS::DBInstance", {"DBInstanceClass": "db.t3.small", "AllocatedStorage": {"Ref": "Size"}}))
	report.uncounted == {{"kind": "AWS::RDS::DBInstance", "because": "AllocatedStorage is known only later"}}
}

test_a_retained_resource_goes_on if {
	made := resource("AWS::EC2::Instance", {"InstanceType": "t3.small"})
	kept := object.union(made, {"before": object.union(made.after, {"DeletionPolicy": "Retain"}), "after": null})
	costs(fixtures.of_change(kept)) == [[1518, 1518], [1518, 1518]]
	costs(fixtures.of_change(object.union(made, {"before": made.after, "after": null}))) == [[1518, 1518], [0, 0]]
}

test_a_resource_of_a_root_module_has_a_price if {
	change := {
		"id": "opentofu/aws_instance//web",
		"resource": {"apiVersion": "opentofu/v1", "kind": "aws_instance", "namespace": "", "name": "web"},
		"before": null,
		"after": {"instance_type": "t3.small", "ami": "ami-1"},
	}
	report := cost.report with input as fixtures.of_change(change)
		with data.settings.prices as {"resources": {"aws_instance": {"t3.small": 15.18}}}
	report.after == [1518, 1518]
}

# A rule that fails refuses every plan.
test_odd_objects_are_no_error if {
	odd := [null, "(secret)", 5, [], {}, {"spec": null}, {"spec": []}, {"Properties": null}, {"Properties": "(secret)"}]
	kinds := {
		"apps/Deployment/a/b": "Deployment",
		"apps/StatefulSet/a/b": "StatefulSet",
		"/PersistentVolumeClaim/a/b": "PersistentVolumeClaim",
		"/Service/a/b": "Service",
		"/Pod/a/b": "Pod",
		"autoscaling/HorizontalPodAutoscaler/a/b": "HorizontalPodAutoscaler",
		"cloudformation/AWS::RDS::DBInstance/a/b": "AWS::RDS::DBInstance",
		"opentofu/aws_instance//b": "aws_instance",
	}
	every id, kind in kinds {
		every value in array.concat(odd, strange) {
			change := {"id": id, "resource": {"apiVersion": "v1", "kind": kind, "namespace": "a", "name": "b"}, "before": value, "after": value}
			report := cost.report with input as fixtures.of_change(change) with data.settings.prices as prices
			report.before == report.after
		}
	}
}

strange := [
	{"spec": {"replicas": null, "template": {"spec": {"containers": [{"resources": {"requests": {"cpu": null, "memory": {}}}}, "x"]}}}},
	{"spec": {"replicas": "3", "volumeClaimTemplates": [{"spec": {"resources": {"requests": {"storage": null}}}}, null]}},
	{"spec": {"resources": {"requests": {"storage": "(secret)"}}, "storageClassName": 5}},
	{"spec": {"maxReplicas": 5, "scaleTargetRef": null}},
	{"spec": {"containers": ["x", null], "initContainers": ["x", null, {}]}},
	{"spec": {"template": {"spec": {"containers": {}, "initContainers": ["x"]}}}},
	{"Properties": {"DBInstanceClass": {"Ref": "A"}, "AllocatedStorage": {"Ref": "B"}}},
	{"instance_type": null},
]

test_a_resized_custom_resource_is_named if {
	change := {"id": "monitoring.coreos.com/Prometheus/shop/main", "before": {"spec": {"replicas": 2}}}
	clusters.is_resized_custom(object.union(change, {"after": {"spec": {"replicas": 50}}}))
	clusters.is_resized_custom(object.union(change, {"after": null}))
	not clusters.is_resized_custom(object.union(change, {"after": {"spec": {"replicas": 2, "paused": true}}}))
}
