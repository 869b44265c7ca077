# Whether a plan can be trusted to show what it will do.
package countersign.plan

import data.countersign.lib
import data.settings

deny contains {"id": "unknown_effect", "change": change.id, "msg": msg, "allowed_by": allowed_by} if {
	lib.listed(input.proposal.environment, settings.unknown_effect_denied)
	some change in input.effect.changes
	"effect-unknown" in change.flags
	msg := sprintf(
		"%s: its effect is unknown, which is denied in %s (settings.unknown_effect_denied); fix the build, then plan again",
		[lib.label(change), input.proposal.environment],
	)
	others := [name | some name in settings.unknown_effect_denied; not lib.listed(input.proposal.environment, [name])]
	allowed_by := {"unknown_effect_denied": others}
}

# A plan that does not show everything cannot be judged.
deny contains {"id": "incomplete", "msg": msg} if {
	not input.effect.complete
	msg := concat("", [
		"the plan is incomplete: something could not be previewed or read; ",
		"fix what its review shows as blocked or unresolved, then plan again",
	])
}

# A file that names a changed object and could not be read may say something else about it. The review
# always lists it; the warning is for plans that take something away.
warn contains {"id": "unread", "msg": msg} if {
	takes_away
	[first, more] := [input.effect.unread[0], count(input.effect.unread) - 1]
	others := {true: "", false: sprintf(" and %d more", [more])}[more == 0]
	msg := sprintf(
		"%s%s: mentions a changed object, but could not be read; read it yourself before you approve",
		[first.path, others],
	)
}

takes_away if input.effect.impact.delete + input.effect.impact.replace > 0

takes_away if {
	some change in input.effect.changes
	lib.at_least(change, "outage")
}

# The object may still come from outside the repository, so this only warns.
warn contains {"id": "missing_reference", "change": change.id, "msg": msg} if {
	some edge in input.effect.facts.edges
	startswith(edge.by, "uses-absent")
	change := changes_by_id[edge.from]
	[_, kind, namespace, name] := split(edge.to, "/")
	missing := lib.label({"resource": {"apiVersion": "", "kind": kind, "namespace": namespace, "name": name}})
	key := trim_prefix(trim_prefix(edge.by, "uses-absent"), ":")
	msg := sprintf("%s: %s", [lib.label(change), what_is_missing(missing, key)])
}

changes_by_id[change.id] := change if some change in input.effect.changes

what_is_missing(missing, "") := sprintf(
	"depends on %s, which was not found in this target; correct the name, or make sure that something deploys it",
	[missing],
)

what_is_missing(missing, key) := sprintf("needs the key %s, which %s lacks", [key, missing]) if key != ""

# What the planner found that probably will not work.
warn contains {"id": replace(warning.cause, "-", "_"), "msg": msg} if {
	some warning in input.effect.warnings
	msg := concat(": ", [part | some part in [warning.subject, warning.message]; part != ""])
}

# Force takes fields away from whoever manages them.
warn contains {"id": "force", "change": change.id, "msg": msg} if {
	some change in input.effect.changes
	managers := {forced.manager | some forced in change.force}
	count(managers) > 0
	fields := one_or_many({forced.path | some forced in change.force}, "fields")
	msg := sprintf(
		"%s: takes %s over from %s, which may undo the change; stop managing that there",
		[lib.label(change), fields, concat(", ", managers)],
	)
}

# One finding tells of all: the review lists the fields, and says once what objects have in common.
one_or_many(names, _) := min(names) if count(names) == 1

one_or_many(names, many) := many if count(names) > 1

warn contains {"id": "force_asked", "msg": msg} if {
	forcing := {sprintf("operation %s", [operation.id]) |
		some operation in input.proposal.operations
		operation.force == "allowed"
	}
	msg := sprintf(
		"%s may take fields over from other tools; leave out --force-conflicts or `force` unless that is intended",
		[one_or_many(forcing, sprintf("%d operations", [count(forcing)]))],
	)
}

# Somebody else holds the field, so what was asked for will not happen.
warn contains {"id": "without_effect", "change": change.id, "msg": msg} if {
	some change in input.effect.changes
	some path in change.withoutEffect
	msg := sprintf(
		"%s: the edit of %s has no effect, because another object or tool sets that field; change it there",
		[lib.label(change), path],
	)
}

# Where no rule knows what a change means, somebody who knows the product can be asked.
require_approval contains {
	"id": "unexamined",
	"msg": "the plan has changes that no risk rule examined",
	"role": settings.unexamined_role,
	"count": settings.unexamined_count,
} if {
	settings.unexamined_role != ""
	count(object.get(input.effect.impact, "unexamined", [])) > 0
}

# A change that breaks a build, or that the API server refuses. Edition 2 denies it everywhere.
deny contains object.union(finding, {"id": "will_not_apply"}) if {
	lib.listed(input.proposal.environment, settings.will_not_apply_denied)
	some finding in apply_errors
}

warn contains object.union(finding, {"id": "will_not_apply"}) if {
	not lib.listed(input.proposal.environment, settings.will_not_apply_denied)
	some finding in apply_errors
}

apply_errors contains {"change": error.change, "msg": msg} if {
	some error in input.effect.willNotApply
	parts := [error.subject, outcome(error), place(error), error.message]
	msg := concat(": ", [part | some part in parts; part != ""])
}

outcome(error) := "is invalid" if {
	contains(error.message, "unknown field, which Argo CD drops")
} else := "will not apply"

place(error) := sprintf("%s:%d", [error.file, error.line]) if error.line > 0

place(error) := error.file if error.line == 0
