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
}

test_authority_that_the_trusted_side_names_passes if {
	count(security.deny) == 0 with input as flagged("escalation")
		with data.settings.escalation_allowed as ["apps/Deployment/shop/web"]
}

test_host_access_is_denied if {
	fixtures.ids(security.deny) == {"host"} with input as flagged("host")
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
		"secret-access", "unpinned-image", "unpinned-reference",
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

test_a_download_without_a_digest_is_told_once if {
	first := {"oci://registry.example/web 1.0.0": {"pinned": false}}
	second := {"oci://registry.example/web 1.0.1": {"pinned": false}}
	fixtures.ids(security.warn) == {"unpinned_image"} with input as downloading({}, first)
	count(security.warn) == 0 with input as downloading(first, second)
}

test_a_flag_needs_no_other_people_by_default if {
	count(security.require_approval) == 0 with input as flagged("runs-commands")
}

test_a_flag_needs_the_role_that_is_set if {
	wanted := {{"id": "flags", "msg": "the plan has changes with the flag runs-commands (settings.flags)", "role": "sre", "count": 2}}
	security.require_approval == wanted with input as flagged("runs-commands") with data.settings.flags_role as "sre"
	count(security.require_approval) == 0 with input as flagged("moves") with data.settings.flags_role as "sre"
}
