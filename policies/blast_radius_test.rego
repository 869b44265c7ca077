package countersign.blast_radius_test

import data.countersign.blast_radius
import data.countersign.fixtures_test as fixtures

of_impact(other) := fixtures.plan({"impact": object.union(fixtures.impact, other)})

test_a_small_plan_passes if {
	count(blast_radius.deny) == 0 with input as fixtures.plan({})
	count(blast_radius.warn) == 0 with input as fixtures.plan({})
	count(blast_radius.require_approval) == 0 with input as fixtures.plan({})
}

test_changes_are_counted if {
	at := of_impact({"create": 4, "update": 3, "replace": 2, "delete": 1})
	count(blast_radius.deny) == 0 with input as at with data.settings.max_changes as 6
	fixtures.ids(blast_radius.deny) == {"too_many_changes"} with input as at with data.settings.max_changes as 5
}

test_new_objects_are_not_counted if {
	count(blast_radius.deny) == 0 with input as of_impact({"create": 101, "update": 0})
}

test_a_stack_that_goes_is_one_decision if {
	gone := {"update": 0, "delete": 101, "byClass": object.union(fixtures.by_class, {"data-loss": 50})}
	whole := fixtures.plan({"impact": object.union(fixtures.impact, gone), "stack": {"template": null}})
	count(blast_radius.deny) == 0 with input as whole
	part := fixtures.plan({"impact": object.union(fixtures.impact, gone), "stack": {"template": {}}})
	fixtures.ids(blast_radius.deny) == {"too_many_changes", "too_many_deletes", "too_many_outages"} with input as part
}

test_removals_are_counted if {
	at := of_impact({"replace": 2, "delete": 1})
	count(blast_radius.deny) == 0 with input as at with data.settings.max_deletes as 3
	fixtures.ids(blast_radius.deny) == {"too_many_deletes"} with input as at with data.settings.max_deletes as 2
}

test_the_record_of_an_unbuilt_application_is_no_removal if {
	record := object.union(fixtures.change, {"id": "countersign.invalid/UnknownEffect//a", "actions": ["delete"]})
	at := object.union(of_impact({"update": 0, "delete": 3}), {"effect": {"changes": [record]}})
	count(blast_radius.deny) == 0 with input as at with data.settings.max_deletes as 2
	fixtures.ids(blast_radius.deny) == {"too_many_deletes"} with input as at with data.settings.max_deletes as 1
}

test_outages_are_counted if {
	at := of_impact({"byClass": object.union(fixtures.by_class, {"outage": 2, "data-loss": 1})})
	count(blast_radius.deny) == 0 with input as at with data.settings.max_outages as 3
	fixtures.ids(blast_radius.deny) == {"too_many_outages"} with input as at with data.settings.max_outages as 2
}

test_namespaces_are_counted if {
	changes := [object.union(fixtures.change, {"id": name, "class": "outage", "resource": {"namespace": name}}) |
		some name in ["a", "b", "c"]
	]
	at := object.union(of_impact({"namespaces": ["a", "b", "c", "of-a-dependent"]}), {"effect": {"changes": changes}})
	count(blast_radius.deny) == 0 with input as at with data.settings.max_namespaces as 3
	fixtures.ids(blast_radius.deny) == {"too_many_namespaces"} with input as at
		with data.settings.max_namespaces as 2
}

test_an_outage_is_told if {
	every certainty in ["certain", "possible", "unknown"] {
		plan := fixtures.of_change({"class": "outage", "certainty": certainty})
		fixtures.ids(blast_radius.warn) == {"outage"} with input as plan
	}
}

test_an_outage_needs_no_other_people_by_default if {
	count(blast_radius.require_approval) == 0 with input as fixtures.of_change({"class": "outage"})
}

test_an_outage_needs_the_role_that_is_set if {
	wanted := {{"id": "outage", "msg": "the plan causes an outage", "role": "sre", "count": 2}}
	blast_radius.require_approval == wanted with input as fixtures.of_change({"class": "outage"})
		with data.settings.outage_role as "sre"
		with data.settings.outage_count as 2
}

test_no_outage_needs_no_role if {
	count(blast_radius.require_approval) == 0 with input as fixtures.plan({})
		with data.settings.outage_role as "sre"
		with data.settings.dependents_role as "sre"
}

test_dependents_are_counted if {
	at := of_impact({"dependents": ["a", "b"]})
	count(blast_radius.warn) == 0 with input as at with data.settings.max_dependents as 2
	fixtures.ids(blast_radius.warn) == {"too_many_dependents"} with input as at
		with data.settings.max_dependents as 1
}

test_many_dependents_need_the_role_that_is_set if {
	at := of_impact({"dependents": ["a", "b"]})
	wanted := {{
		"id": "too_many_dependents",
		"msg": "many other objects depend on what is disrupted",
		"role": "sre",
		"count": 3,
	}}
	blast_radius.require_approval == wanted with input as at
		with data.settings.max_dependents as 1
		with data.settings.dependents_role as "sre"
		with data.settings.dependents_count as 3
}

test_many_dependents_need_no_other_people_by_default if {
	at := of_impact({"dependents": ["a", "b"]})
	count(blast_radius.require_approval) == 0 with input as at with data.settings.max_dependents as 1
}

test_a_rollout_does_not_count_its_namespace if {
	count(blast_radius.deny) == 0 with input as fixtures.of_change({"class": "disruptive"})
		with data.settings.max_namespaces as 0
	fixtures.ids(blast_radius.deny) == {"too_many_namespaces"} with input as fixtures.of_change({"class": "outage"})
		with data.settings.max_namespaces as 0
}

test_a_role_accepts_an_exceeded_limit if {
	at := of_impact({"delete": 6})
	count(blast_radius.deny) == 0 with input as at with data.settings.limits_role as "sre"
	fixtures.ids(blast_radius.warn) == {"too_many_deletes"} with input as at with data.settings.limits_role as "sre"
	fixtures.ids(blast_radius.require_approval) == {"limits"} with input as at with data.settings.limits_role as "sre"
}
