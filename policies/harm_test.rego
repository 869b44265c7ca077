package countersign.harm_test

import data.countersign.fixtures_test as fixtures
import data.countersign.harm

groups := {"ConfigMap": "", "Secret": "", "ServiceAccount": "", "Role": rbac, "RoleBinding": rbac, "Job": "batch"}

rbac := "rbac.authorization.k8s.io"

change(action, kind, name, other) := object.union_n([
	fixtures.change,
	{
		"id": sprintf("%s/%s/shop/%s", [groups[kind], kind, name]),
		"resource": {"apiVersion": "v1", "kind": kind, "name": name},
		"actions": action,
	},
	other,
])

edge(from, to, after) := {"from": from, "to": to, "by": "test", "optional": false, "before": true, "after": after}

plan(changes, edges) := fixtures.plan({"changes": changes, "facts": {"edges": edges}})

old_map := change(["delete"], "ConfigMap", "web-7b4mkh2c6t", {})

new_map := change(["create"], "ConfigMap", "web-g9c8fd5m24", {})

test_a_generated_name_is_harmless_only_with_a_successor_and_without_users if {
	count(harm.harmless) == 2 with input as plan([old_map, new_map], [])
	count(harm.harmless) == 0 with input as plan([old_map], [])
	count(harm.harmless) == 0 with input as plan([old_map, change(["create"], "ConfigMap", "api-g9c8fd5m24", {})], [])
	used := plan([old_map, new_map], [edge("apps/Deployment/shop/web", old_map.id, true)])
	object.keys(harm.harmless) == {new_map.id} with input as used
}

test_other_objects_hide_no_successor if {
	other := change(["create"], "ConfigMap", "flags", {})
	count(harm.harmless) == 2 with input as plan([old_map, other, new_map], [])
	count(harm.harmless) == 2 with input as plan([old_map, new_map, other], [])
}

test_what_is_left_behind_is_harmless if {
	record := {"resource": {"apiVersion": "countersign.invalid/v1", "kind": "Ownership"}, "actions": ["delete"]}
	count(harm.harmless) == 1 with input as fixtures.of_change(record)
	count(harm.harmless) == 0 with input as fixtures.of_change(object.union(record, {"flags": ["effect-unknown"]}))
	count(harm.harmless) == 1 with input as fixtures.of_change({"flags": ["forgets"]})
}

test_an_output_is_harmless_unless_it_is_read if {
	output := {"id": "opentofu/output//output.url", "actions": ["delete"], "class": "mutating"}
	count(harm.harmless) == 1 with input as fixtures.of_change(output)
	count(harm.harmless) == 0 with input as fixtures.of_change(object.union(output, {"class": "disruptive"}))
}

test_a_new_version_label_is_harmless if {
	before := {"metadata": {"labels": {"helm.sh/chart": "web-1"}}}
	after := {"metadata": {"labels": {"helm.sh/chart": "web-2"}}}
	count(harm.harmless) == 1 with input as fixtures.of_change({"before": before, "after": after})
	count(harm.harmless) == 0 with input as fixtures.of_change({"before": before, "after": object.union(after, {"data": {}})})
}

hook := {"metadata": {"annotations": {"helm.sh/hook": "pre-upgrade"}}}

test_a_hook_is_harmless_unless_the_plan_makes_it_one if {
	count(harm.harmless) == 1 with input as plan([change(["delete", "create"], "Job", "a", {"before": hook, "after": hook})], [])
	count(harm.harmless) == 0 with input as plan([change(["delete", "create"], "Job", "a", {"after": hook})], [])
	count(harm.harmless) == 0 with input as fixtures.of_change({"before": hook, "after": hook})
}

grant := {"roleRef": {"kind": "Role", "name": "web"}, "subjects": [{"kind": "ServiceAccount", "name": "web"}]}

lost := {"class": "outage", "certainty": "possible"}

access := [
	change(["delete"], "ServiceAccount", "web", lost),
	change(["delete"], "Role", "web", lost),
	change(["delete"], "RoleBinding", "web", object.union(lost, {"before": grant})),
]

bound := edge(access[2].id, access[1].id, false)

test_access_is_harmless_if_its_pods_go_too if {
	count(harm.harmless) == 3 with input as plan(access, [bound, edge("apps/Deployment/shop/web", access[0].id, false)])
	count(harm.harmless) == 0 with input as plan(access, [bound, edge("apps/Deployment/shop/web", access[0].id, true)])
	count(harm.harmless) == 0 with input as plan(access, [bound])
}

test_a_renamed_binding_and_a_role_without_one_are_harmless if {
	renamed := [access[2], change(["create"], "RoleBinding", "www", {"after": grant})]
	count(harm.unused_bindings) == 1 with input as plan(renamed, [])
	count(harm.harmless) == 1 with input as plan([change(["delete"], "Role", "web", {})], [])
}

workload(replicas, image) := {"spec": {"replicas": replicas, "template": {"spec": {"containers": [{"image": image}]}}}}

update(before, after) := fixtures.of_change({"class": "outage", "before": before, "after": after})

test_a_new_image_for_a_single_pod_is_harmless if {
	count(harm.harmless) == 1 with input as update(workload(1, "web:1"), workload(1, "web:2"))
	count(harm.harmless) == 0 with input as update(workload(2, "web:1"), workload(2, "web:2"))
	count(harm.harmless) == 0 with input as update(workload(3, "web:1"), workload(1, "web:2"))
	count(harm.harmless) == 0 with input as update(workload(1, "web:1"), workload(0, "web:2"))
	count(harm.harmless) == 0 with input as update(workload(1, "web:1"), workload(1, "web:1"))
}
