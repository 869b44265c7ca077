# What a plan costs a month: the quantities in its changes, times the prices of the settings. Nothing that
# has no price counts as free: it is named instead.
package countersign.cost

import data.countersign.cost_of_clusters as clusters
import data.countersign.cost_of_resources as resources
import data.settings

# What `countersign review` shows; rules of other packages may read it, too. Money is in hundredths of the
# currency. Each pair has the least and the most, which differ where an autoscaler decides.
report := {
	"currency": text(settings.prices, "currency"),
	"asOf": text(settings.prices, "as_of"),
	"before": money.before,
	"after": money.after,
	"lines": lines,
	"units": [{"unit": unit, "size": size, "before": sides.before, "after": sides.after, "priced": has_price(unit, size)} |
		some unit, sizes in quantities_by_unit
		some size, sides in sizes
	],
	"uncounted": uncounted,
}

text(object, name) := value if {
	value := object[name]
	is_string(value)
} else := ""

# The changes without the resources of a cloud that cost nothing, which can be most of a large plan.
not_free := [change | some change in input.effect.changes; not change.id in free]

free := {change.id |
	some change in input.effect.changes
	change.id in of_clouds
	not resources.counted(change)
}

# Quantities of each change that has some, before and after.
holdings := [{"change": change.id, "before": before, "after": after} |
	some change in not_free
	not is_unbuilt(change)
	before := quantities(change, "before")
	after := quantities(change, "after")
	count(before) + count(after) > 0
]

# The changes by side and quantities. Most objects of a large plan hold the same as others, and the engine
# remembers no result of a function, so what follows is computed once for each of these.
holders[key] contains holding.change if {
	some holding in holdings
	some key in [["before", holding.before], ["after", holding.after]]
}

cost_of := {key[1]: cost(key[1]) | some key, _ in holders}

lines := [{"change": holding.change, "before": cost_of[holding.before], "after": cost_of[holding.after]} |
	some holding in holdings
]

# An object that is only missing from a build saves nothing.
is_unbuilt(change) if {
	is_object(change.before)
	change.before.metadata.annotations["countersign.invalid/cause"] in {"unbuilt", "root-missing"}
}

money := {side: [total(side, 0), total(side, 1)] | some side in ["before", "after"]}

total(side, end) := sum([(count(ids) * cost_of[key[1]][end]) | some key, ids in holders; key[0] == side])

cost(items) := [cents(items, 0), cents(items, 1)]

# An amount beyond all that is spent is as good as any other.
cents(items, end) := min([9000000000000000, round(100 * sum([money_of_item |
	some item in items
	money_of_item := item.range[end] * price(item.unit, item.size)
]))])

# All quantities by unit and size.
quantities_by_unit := {unit: sizes |
	some unit in unit_names
	sizes := {size: amounts(unit, size) | some size in size_names[unit]}
}

amounts(unit, size) := {
	"before": [amount(unit, size, "before", 0), amount(unit, size, "before", 1)],
	"after": [amount(unit, size, "after", 0), amount(unit, size, "after", 1)],
}

unit_names contains item.unit if some item in all_items

size_names[item.unit] contains item.size if some item in all_items

all_items contains item if {
	some key, _ in holders
	some item in key[1]
}

amount(unit, size, side, end) := sum([(count(ids) * item.range[end]) |
	some key, ids in holders
	key[0] == side
	some item in key[1]
	item.unit == unit
	item.size == size
])

default has_price(_, _) := false

has_price(unit, size) if is_price(listed_price(unit, size))

is_price(value) if {
	is_number(value)
	value >= 0
}

default price(_, _) := 0

price(unit, size) := value if {
	value := listed_price(unit, size)
	is_price(value)
}

# The price of a size, or else that of `*`.
listed_price(unit, "") := object.get(settings.prices, unit, null) if unit in plain_units

listed_price("storage_gib", size) := sized(object.get(settings.prices, "storage_gib", {}), size)

listed_price(unit, size) := sized(object.get(object.get(settings.prices, "resources", {}), unit, {}), size) if {
	not unit in plain_units
	unit != "storage_gib"
}

sized(list, size) := object.get(list, size, object.get(list, "*", null)) if is_object(list)

plain_units := {"cpu_core", "memory_gib", "load_balancer"}

# Quantities of an object as it was, or as it will be.
quantities(change, side) := resources.quantities(change, side) if {
	change.id in of_clouds
} else := clusters.quantities(change, side)

of_clouds := {change.id |
	some change in input.effect.changes
	strings.any_prefix_match(change.id, ["cloudformation/", "opentofu/"])
}

# What nobody can count from a plan, by kind and reason.
uncounted := clusters.uncounted | {{"kind": change.resource.kind, "because": because} |
	some change in not_free
	change.id in of_clouds
	some because in resources.uncounted(change)
}

# The increase at its worst, in hundredths of the currency.
increase := max([money.after[0] - money.before[0], money.after[1] - money.before[1]])

limited if settings.max_monthly_increase > 0

dear contains {"id": "monthly_increase", "msg": msg} if {
	limited
	increase > settings.max_monthly_increase * 100
	msg := sprintf(
		"it costs %d.%02d %s more a month, more than %d (settings.max_monthly_increase)",
		[floor(increase / 100), increase % 100, text(settings.prices, "currency"), settings.max_monthly_increase],
	)
}

# More of something without a price may cost any amount.
dear contains {"id": "no_price", "msg": msg} if {
	limited
	some unit, sizes in quantities_by_unit
	some size, held in sizes
	not has_price(unit, size)
	held.after[1] > held.before[1]
	msg := sprintf(
		"the plan adds %s, which has no price; add it to settings.prices",
		[concat(" ", [part | some part in [unit, size]; part != ""])],
	)
}

# What is not in the cost is not held against the limit, so somebody should know of it.
warn contains {"id": "uncounted", "msg": msg} if {
	limited
	count(uncounted) > 0
	msg := sprintf(
		"%s: the plan cannot tell what this costs, so settings.max_monthly_increase does not limit it",
		[concat(", ", {item.kind | some item in uncounted})],
	)
}

deny contains object.union(finding, {"allowed_by": allowed_by[finding.id]}) if {
	settings.cost_role == ""
	some finding in dear
}

allowed_by := {"monthly_increase": {"max_monthly_increase": ceil(increase / 100)}, "no_price": {"prices": null}}

require_approval contains object.union(finding, {"role": settings.cost_role, "count": settings.cost_count}) if {
	settings.cost_role != ""
	some finding in dear
}
