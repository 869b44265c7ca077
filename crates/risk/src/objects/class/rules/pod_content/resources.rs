//! Rules for the requests and limits of a container.

use serde_json::Value;

use super::{ContainerEdit, PodEdit};
use crate::objects::class::aliases::{CERTAIN, DISRUPTIVE, OUTAGE, POSSIBLE};
use crate::objects::class::rule_context::Findings;
use crate::objects::object_fields::{list, strings, text};
use crate::rules::compare::amount;
use crate::rules::quote;

/// What is known about one resource.
struct Resource {
    name: &'static str,
    /// A limit that shrinks to less than this share is likely below what the program needs.
    safe_share: f64,
    /// A lower limit comes from a wrong unit, as in `512m` of memory.
    least_limit: f64,
    /// A higher request comes from a wrong unit, as in `500` processors.
    most_request: f64,
    when_short: &'static str,
}

const GIBIBYTE: f64 = 1024.0 * 1024.0 * 1024.0;

const RESOURCES: [Resource; 3] = [
    Resource {
        name: "memory",
        safe_share: 0.5,
        least_limit: GIBIBYTE / 256.0,
        most_request: 200.0 * GIBIBYTE,
        when_short: "may be killed for lack of memory",
    },
    Resource {
        name: "cpu",
        safe_share: 0.2,
        least_limit: 0.005,
        most_request: 64.0,
        when_short: "may be throttled until they stop answering",
    },
    Resource {
        name: "ephemeral-storage",
        safe_share: 0.5,
        least_limit: GIBIBYTE / 256.0,
        most_request: 2048.0 * GIBIBYTE,
        when_short: "may be evicted for the files that they write",
    },
];

/// A quantity as it is written, and its value.
struct Quantity {
    text: String,
    value: f64,
}

fn quantity(container: &Value, bound: &str, resource: &Resource) -> Option<Quantity> {
    let text = quote::scalar(container.get("resources")?.get(bound)?.get(resource.name)?)?;
    Some(Quantity { value: amount(&text, false)?, text })
}

pub(super) fn check(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, out: &mut Findings) {
    check_heap(edit, container, out);
    if container.before.get("resources") == container.after.get("resources") {
        return;
    }
    let at = container.at.join("resources");
    for resource in &RESOURCES {
        let Resource { name, when_short, .. } = resource;
        let sides = [container.before, container.after];
        let [old_limit, limit] = sides.map(|side| quantity(side, "limits", resource));
        let [old_request, request] = sides.map(|side| quantity(side, "requests", resource));
        if let (Some(request), Some(limit)) = (&request, &limit)
            && request.value > limit.value
        {
            let says = format!(
                "requests {} of {name} with a limit of {}, which the API refuses",
                request.text, limit.text
            );
            out.add_at(&at, OUTAGE, CERTAIN, "pod.request-above-limit", says);
        }
        let is_lower = |new: &Quantity| old_limit.as_ref().is_none_or(|old| new.value < old.value);
        if let Some(limit) = limit.as_ref().filter(|new| is_lower(new)) {
            let old = old_limit.as_ref().map_or("none", |old| &old.text);
            let says = format!(
                "its {name} limit falls from {old} to {}, so its pods {when_short}",
                limit.text
            );
            let is_cut = is_too_low(limit, old_limit.as_ref(), old_request.as_ref(), resource);
            out.add_at(
                &at,
                if is_cut { OUTAGE } else { DISRUPTIVE },
                POSSIBLE,
                "pod.limit-cut",
                says,
            );
        }
        if old_request.is_some() && request.is_none() && limit.is_none() {
            let says = format!(
                "without a {name} request, its pods are the first to go short on a busy node"
            );
            edit.warn(&at, DISRUPTIVE, "pod.request-removed", says, out);
        }
        let jumps =
            |new: &Quantity| old_request.as_ref().is_none_or(|old| new.value > 4.0 * old.value);
        if let Some(request) = request.filter(|new| new.value > resource.most_request && jumps(new))
        {
            let says = format!("requests {} of {name}, which no node may have", request.text);
            out.add_at(&at, OUTAGE, POSSIBLE, "pod.unschedulable", says);
        }
    }
}

fn is_too_low(
    limit: &Quantity,
    old_limit: Option<&Quantity>,
    old_request: Option<&Quantity>,
    resource: &Resource,
) -> bool {
    match old_limit {
        Some(old) => limit.value < old.value * resource.safe_share,
        None => {
            limit.value < resource.least_limit
                || old_request.is_some_and(|old| limit.value < old.value)
        }
    }
}

/// The heap that a Java or Node.js program is allowed, if that leaves no room below the limit.
fn oversized_heap(container: &Value) -> Option<(&str, Quantity)> {
    let [memory, ..] = &RESOURCES;
    let limit = quantity(container, "limits", memory)?;
    let variables = list(container, "/env").iter().map(|variable| text(variable, "/value"));
    let texts = variables.chain(strings(container, "/command")).chain(strings(container, "/args"));
    let bytes = |option: &str| match option.strip_prefix("-Xmx") {
        // Java's units are binary, in either case.
        Some(size) => amount(&format!("{}i", size.to_ascii_uppercase()), false),
        None => amount(&format!("{}Mi", option.strip_prefix("--max-old-space-size=")?), false),
    };
    let mut options = texts.flat_map(str::split_whitespace);
    let option = options.find(|option| bytes(option).is_some_and(|heap| heap >= limit.value))?;
    Some((option, limit))
}

fn check_heap(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, out: &mut Findings) {
    if let (None, Some((option, limit))) =
        (oversized_heap(container.before), oversized_heap(container.after))
    {
        let says = format!(
            "its heap ({}) fills its memory limit of {}, so its pods are killed as the heap grows",
            quote::name(option),
            limit.text
        );
        edit.warn(&container.at.join("resources"), OUTAGE, "pod.heap", says, out);
    }
}

/// An `emptyDir` in memory counts against the memory limit, and one over its size evicts the pod.
pub(super) fn check_scratch_space(edit: &PodEdit<'_>, out: &mut Findings) {
    for volume in list(edit.after, "/spec/volumes") {
        let mut earlier = list(edit.before, "/spec/volumes").iter();
        let old = earlier.find(|old| old.get("name") == volume.get("name"));
        let [Some(old), Some(new)] = [old, Some(volume)].map(|side| side?.get("emptyDir")) else {
            continue;
        };
        let name = quote::name(text(volume, "/name"));
        let [old_size, size] = [old, new].map(|side| amount(text(side, "/sizeLimit"), false));
        let says = if text(new, "/medium") == "Memory" && text(old, "/medium") != "Memory" {
            format!(
                "the files in volume {name} now count as memory, for which its pods may be killed"
            )
        } else if size.is_some_and(|size| old_size.is_none_or(|old| size < old)) {
            let size = quote::name(text(new, "/sizeLimit"));
            format!("its pods are evicted once volume {name} holds more than {size}")
        } else {
            continue;
        };
        edit.warn(&edit.field("volumes"), DISRUPTIVE, "pod.scratch-space", says, out);
    }
}
