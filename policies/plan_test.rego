package countersign.plan_test

import data.countersign.fixtures_test as fixtures
import data.countersign.plan

test_a_complete_plan_passes if {
	count(plan.deny) == 0 with input as fixtures.plan({})
	count(plan.warn) == 0 with input as fixtures.plan({})
}

test_an_incomplete_plan_is_denied if {
	fixtures.ids(plan.deny) == {"incomplete"} with input as fixtures.plan({"complete": false})
}

test_a_plan_that_does_not_say_is_denied if {
	fixtures.ids(plan.deny) == {"incomplete"} with input as {"effect": {"changes": []}, "proposal": {"operations": []}}
}

test_an_unread_file_is_told if {
	unread := fixtures.plan({"unread": [{"path": "shop/values.yaml", "cause": "not a manifest"}]})
	count(plan.deny) == 0 with input as unread
	count(plan.warn) == 0 with input as unread
	fixtures.ids(plan.warn) == {"unread"} with input as object.union(unread, {"effect": {"impact": {"delete": 1}}})
}

with_edge(by) := object.union(fixtures.of_change({}), {"effect": {"facts": {"edges": [{
	"from": "apps/Deployment/shop/web",
	"to": "/ConfigMap/shop/flags",
	"by": by,
}]}}})

test_a_missing_reference_is_told if {
	count(plan.warn) == 0 with input as with_edge("config")
	count(plan.deny) == 0 with input as with_edge("uses-absent")
	warnings := plan.warn with input as with_edge("uses-absent")
	some warning in warnings
	contains(warning.msg, "Deployment shop/web: depends on ConfigMap shop/flags, which was not found")
}

test_a_missing_key_is_told if {
	warnings := plan.warn with input as with_edge("uses-absent:beta")
	some warning in warnings
	contains(warning.msg, "needs the key beta, which ConfigMap shop/flags lacks")
}

test_a_warning_of_the_planner_is_told if {
	warning := {"cause": "refused-values", "subject": "HelmRelease shop/web", "message": "Helm refuses it"}
	wanted := {{"id": "refused_values", "msg": "HelmRelease shop/web: Helm refuses it"}}
	plan.warn == wanted with input as fixtures.plan({"warnings": [warning]})
}

test_force_is_told if {
	forced := {"force": [{"path": "/spec/replicas", "manager": "hpa"}]}
	fixtures.ids(plan.warn) == {"force"} with input as fixtures.of_change(forced)
}

test_force_is_told_once_for_an_object if {
	forced := {"force": [{"path": "/spec/replicas", "manager": "helm"}, {"path": "/spec/paused", "manager": "helm"}]}
	warnings := plan.warn with input as fixtures.of_change(forced)
	count(warnings) == 1
	some warning in warnings
	contains(warning.msg, "takes fields over from helm")
}

test_force_is_told_once_for_all_operations if {
	operations := [{"id": "web", "force": "allowed"}, {"id": "api", "force": "allowed"}]
	warnings := plan.warn with input as object.union(fixtures.plan({}), {"proposal": {"operations": operations}})
	count(warnings) == 1
	some warning in warnings
	startswith(warning.msg, "2 operations may")
}

test_force_that_is_asked_for_is_told if {
	asked := object.union(fixtures.plan({}), {"proposal": {"operations": [{"id": "web", "force": "allowed"}]}})
	fixtures.ids(plan.warn) == {"force_asked"} with input as asked
}

test_force_that_is_not_asked_for_is_not_told if {
	asked := object.union(fixtures.plan({}), {"proposal": {"operations": [{"id": "web", "force": "refused"}]}})
	count(plan.warn) == 0 with input as asked
}

test_what_has_no_effect_is_told if {
	without := {"withoutEffect": ["/spec/replicas"]}
	fixtures.ids(plan.warn) == {"without_effect"} with input as fixtures.of_change(without)
}

test_an_unknown_effect_is_denied_where_the_settings_say_so if {
	unknown := fixtures.of_change({"flags": ["effect-unknown"]})
	count(plan.deny) == 0 with input as unknown
	fixtures.ids(plan.deny) == {"unknown_effect"} with input as unknown with data.settings.unknown_effect_denied as ["*"]
}

test_unexamined_changes_need_the_role_of_the_settings if {
	unexamined := object.union(fixtures.plan({}), {"effect": {"impact": {"unexamined": ["/ConfigMap/shop/flags"]}}})
	count(plan.require_approval) == 0 with input as unexamined
	count(plan.require_approval) == 0 with input as fixtures.plan({}) with data.settings.unexamined_role as "platform"
	fixtures.ids(plan.require_approval) == {"unexamined"} with input as unexamined with data.settings.unexamined_role as "platform"
}

test_what_will_not_apply_is_denied_or_told if {
	error := {"cause": "build", "file": "a.yaml", "line": 3, "subject": "", "change": "", "message": "no b.yaml"}
	broken := fixtures.plan({"willNotApply": [error]})
	finding := {"id": "will_not_apply", "change": "", "msg": "will not apply: a.yaml:3: no b.yaml"}
	plan.deny == {finding} with input as broken with data.settings.will_not_apply_denied as ["*"]
	plan.warn == {finding} with input as broken with data.settings.will_not_apply_denied as []
	count(plan.deny) == 0 with input as broken with data.settings.will_not_apply_denied as []
}
