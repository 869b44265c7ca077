package countersign.security_test

import data.countersign.fixtures_test as fixtures
import data.countersign.security

flagged(flag) := fixtures.of_change({"flags": [flag]})

test_a_plan_without_flags_passes if {
	count(security.deny) == 0 with input as fixtures.plan({})
	count(security.warn) == 0 with input as fixtures.plan({})
}

test_authority_to_take_over_is_denied if {
	fixtures.ids(security.deny) == {"escalation"} with input as flagged("escalation")
	role := object.union(fixtures.change.resource, {"kind": "Role"})
	denials := security.deny with input as fixtures.of_change({"flags": ["escalation"], "resource": role})
	some denial in denials
	contains(denial.msg, "takeover of what runs in its namespace")
}

test_authority_that_the_trusted_side_names_passes if {
	count(security.deny) == 0 with input as flagged("escalation")
		with data.settings.escalation_allowed as ["apps/Deployment/shop/web"]
}

test_host_access_is_denied if {
	fixtures.ids(security.deny) == {"host"} with input as flagged("host")
}

test_other_code_with_the_same_host_access_is_denied_as_that if {
	plan := object.union(flagged("host"), {"effect": {"impact": {"sameHostAccess": [fixtures.change.id]}}})
	denials := security.deny with input as plan
	some denial in denials
	denial.id == "host"
	contains(denial.msg, "another image repository, command or container")
}

test_host_access_in_a_namespace_for_it_passes if {
	count(security.deny) == 0 with input as flagged("host") with data.settings.host_namespaces as ["shop"]
	count(security.deny) == 1 with input as flagged("host") with data.settings.host_namespaces as ["agents"]
}

in_namespace(name) := object.union(fixtures.change.resource, {"namespace": name})

test_a_change_to_the_system_is_denied if {
	fixtures.ids(security.deny) == {"system"} with input as flagged("system")
	plan := fixtures.of_change({"resource": in_namespace("kube-system")})
	fixtures.ids(security.deny) == {"system"} with input as plan
}

test_an_update_of_a_system_object_that_no_target_deploys_is_a_warning if {
	change := object.union(fixtures.change, {"resource": in_namespace("kube-system"), "before": {}, "after": {}})
	update := fixtures.plan({"changes": [change], "target": {"scope": "edits"}})
	count(security.deny) == 0 with input as update
	fixtures.ids(security.warn) == {"system"} with input as update
	create := fixtures.plan({"changes": [object.union(change, {"before": null})], "target": {"scope": "edits"}})
	fixtures.ids(security.deny) == {"system"} with input as create
}

relabelled(after) := fixtures.of_change({
	"resource": in_namespace("kube-system"),
	"before": {"metadata": {"labels": {"helm.sh/chart": "web-1"}}},
	"after": object.union({"metadata": {"labels": {"helm.sh/chart": "web-2"}}}, after),
})

test_a_new_version_label_is_no_change_to_the_system if {
	count(security.deny) == 0 with input as relabelled({})
	count(security.warn) == 0 with input as relabelled({})
	fixtures.ids(security.deny) == {"system"} with input as relabelled({"metadata": {"labels": {"app": "other"}}})
	fixtures.ids(security.deny) == {"system"} with input as relabelled({"metadata": {"finalizers": ["a"]}})
	fixtures.ids(security.deny) == {"system"} with input as relabelled({"subjects": []})
}

test_a_controller_may_update_the_system_without_a_warning if {
	change := object.union(fixtures.change, {"resource": in_namespace("kube-system")})
	plan := fixtures.plan({"changes": [change], "target": {"render": "flux"}})
	count(security.deny | security.warn) == 0 with input as plan
	stopped := fixtures.plan({"changes": [object.union(change, {"class": "outage"})], "target": {"render": "flux"}})
	fixtures.ids(security.deny) == {"system"} with input as stopped
}

test_a_controller_may_stop_a_route_in_a_namespace_of_the_system if {
	route := object.union(in_namespace("kube-system"), {"kind": "HTTPRoute"})
	change := object.union(fixtures.change, {"resource": route, "class": "outage"})
	count(security.deny) == 0 with input as fixtures.plan({"changes": [change], "target": {"render": "flux"}})
	fixtures.ids(security.deny) == {"system"} with input as fixtures.plan({"changes": [change]})
}

test_a_change_to_a_namespace_of_the_system_is_denied if {
	resource := {"apiVersion": "v1", "kind": "Namespace", "namespace": "", "name": "kube-system"}
	fixtures.ids(security.deny) == {"system"} with input as fixtures.of_change({"resource": resource})
}

test_another_namespace_passes if {
	resource := {"apiVersion": "v1", "kind": "Namespace", "namespace": "", "name": "shop"}
	count(security.deny) == 0 with input as fixtures.of_change({"resource": resource})
}

test_a_name_alone_is_no_system if {
	resource := {"apiVersion": "v1", "kind": "ConfigMap", "namespace": "shop", "name": "kube-system"}
	count(security.deny) == 0 with input as fixtures.of_change({"resource": resource})
}

test_no_change_to_the_system_passes if {
	plan := fixtures.of_change({"resource": in_namespace("kube-system"), "actions": []})
	count(security.deny) == 0 with input as plan
}

test_a_change_to_the_system_can_be_allowed if {
	count(security.deny) == 0 with input as flagged("system")
		with data.settings.system_allowed as ["apps/Deployment/shop/web"]
}

test_what_is_notable_is_told if {
	every flag in [
		"admission", "exposure", "guard-removed", "identity", "owner", "privilege",
		"secret-access", "unpinned-reference",
	] {
		fixtures.ids(security.warn) == {replace(flag, "-", "_")} with input as flagged(flag)
		count(security.deny) == 0 with input as flagged(flag)
	}
}

test_what_runs_or_gets_lost_from_sight_is_told if {
	every flag in ["adopts", "forgets", "overridden", "renamed", "runs-commands", "unmarks-secret"] {
		fixtures.ids(security.warn) == {replace(flag, "-", "_")} with input as flagged(flag)
	}
}

downloading(before, after) := fixtures.of_change({
	"id": "countersign.invalid/RemoteSources//helmrelease.shop.web",
	"flags": ["unpinned-image"],
	"before": {"sources": before},
	"after": {"sources": after},
})

test_a_download_is_told_only_if_it_loses_its_digest if {
	pinned := {"oci://registry.example/web sha256:ab": {"pinned": true}}
	first := {"oci://registry.example/web 1.0.0": {"pinned": false}}
	second := {"oci://registry.example/web 1.0.1": {"pinned": false}}
	fixtures.ids(security.warn) == {"unpinned_image"} with input as downloading(pinned, first)
	count(security.warn) == 0 with input as downloading({}, first)
	count(security.warn) == 0 with input as downloading(first, second)
}

with_images(before, after) := fixtures.of_change({
	"flags": ["unpinned-image"],
	"before": {"spec": {"containers": [{"image": before}]}},
	"after": {"spec": {"containers": [{"image": after}]}},
})

test_an_image_is_told_only_if_it_loses_its_digest if {
	fixtures.ids(security.warn) == {"unpinned_image"} with input as with_images("web:1@sha256:ab", "web:2")
	count(security.warn) == 0 with input as with_images("web:1", "web:2")
	count(security.warn) == 0 with input as with_images("web:1", "other:1")
}

test_a_new_workload_may_come_with_its_own_account if {
	pods := {"spec": {"template": {"spec": {"serviceAccountName": "web"}}}}
	workload := object.union(fixtures.change, {"actions": ["create"], "flags": ["identity"], "after": pods})
	account := object.union(fixtures.change, {"id": "/ServiceAccount/shop/web", "actions": ["create"]})
	count(security.warn) == 0 with input as fixtures.plan({"changes": [account, workload]})
	fixtures.ids(security.warn) == {"identity"} with input as fixtures.plan({"changes": [workload]})
}

test_a_flag_needs_no_other_people_by_default if {
	count(security.require_approval) == 0 with input as flagged("runs-commands")
}

test_a_flag_needs_the_role_that_is_set if {
	wanted := {{"id": "flags", "msg": "the plan has changes with the flag runs-commands (settings.flags)", "role": "sre", "count": 2}}
	security.require_approval == wanted with input as flagged("runs-commands") with data.settings.flags_role as "sre"
	count(security.require_approval) == 0 with input as flagged("moves") with data.settings.flags_role as "sre"
}
