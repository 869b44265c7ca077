//! Guesses what the fields of an operator's kind mean where no rule for the kind says so: from
//! their names, from selectors, and from the entries that its lists lose.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Certainty, Class};
use serde_json::Value;

use super::{hints, shape};
use crate::objects::class::aliases::{DATA_LOSS, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE, UNKNOWN};
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::{members, text};
use crate::objects::selectors::{self, Candidates, Selector};
use crate::rules::references::type_name;
use crate::rules::settings::Setting;
use crate::rules::{Evaluation, Match, Subject, quote};

/// The type under which rule files describe the fields of any operator.
const SHAPE: &str = "custom/shape";

/// The ends of the names of lists, in lowercase, whose entries have volumes or data of their own.
const DATA_LISTS: [&str; 21] = [
    "buckets",
    "cells",
    "claims",
    "claimtemplates",
    "clusters",
    "databases",
    "datacenters",
    "devices",
    "disks",
    "instances",
    "keyspaces",
    "members",
    "nodes",
    "nodesets",
    "pools",
    "racks",
    "replsets",
    "shards",
    "streams",
    "tablespaces",
    "topics",
];

/// Words by which a new entry takes something away, in lowercase.
const RESTRICTING_WORDS: [&str; 9] =
    ["block", "deny", "drop", "exclu", "filter", "limit", "match", "reject", "taint"];

/// Adds the guesses for all that `own`, the rules for the kind, left open. Returns the fields that
/// nothing could be said about.
pub(super) fn guess(
    context: &RuleContext<'_>,
    own: &Evaluation<'_>,
    out: &mut Findings,
) -> Vec<Pointer> {
    // A rule about a list item, such as a renamed node set, knows what becomes of all in it.
    let items: Vec<Pointer> =
        own.matches.iter().filter_map(|one| enclosing_item(&one.path)).collect();
    let is_open =
        |at: &Pointer| !own.presumes_harmless(at) && !items.iter().any(|item| at.is_within(item));
    let mut settings = hints::settings_at(context, &Pointer::default().join("spec"));
    warn_of_presumed(context, own, &settings, out);
    warn_inside_blocks(context, own, &settings, out);
    if own.unexamined.is_empty() {
        return Vec::new();
    }
    settings.retain(|setting| is_open(&setting.at));
    let entries = context.case.rules.entries(&type_name(&context.case.id));
    // Embedded documents, such as Helm values, have rules for their shape already.
    if entries.iter().any(|entry| !entry.resource.embeds.is_empty()) {
        hints::warn(context, &settings, &context.case.id.name, out);
        return vec![Pointer::default()];
    }
    let mut judged = check_selectors(context, &is_open, out);
    judged.extend(apply_shapes(context, &is_open, out));
    let mut unexplained = Vec::new();
    for setting in &settings {
        let is_judged = judged.iter().any(|at| setting.at.is_within(at));
        if !is_judged && !check_setting(context, setting, &settings, out) {
            unexplained.push(setting.at.clone());
        }
    }
    unexplained
}

/// A rule file may call a whole block harmless. A telling name in it is then worth a sentence, but no
/// more than a disruption.
fn warn_of_presumed(
    context: &RuleContext<'_>,
    own: &Evaluation<'_>,
    settings: &[Setting],
    out: &mut Findings,
) {
    let presumed = settings.iter().filter(|setting| own.presumed_harmless.contains(&setting.at));
    for setting in presumed.take(hints::MAX_SETTINGS) {
        let mut matches = hints::matches(context, setting, context.kind());
        matches.retain(hints::is_warning);
        matches.iter_mut().for_each(|matched| matched.class = matched.class.min(DISRUPTIVE));
        hints::add(context, &matches, out);
    }
}

/// A rule that says of a whole block of settings that it restarts pods does not know each of them.
fn warn_inside_blocks(
    context: &RuleContext<'_>,
    own: &Evaluation<'_>,
    settings: &[Setting],
    out: &mut Findings,
) {
    for setting in settings.iter().take(hints::MAX_SETTINGS) {
        let mut around =
            own.matches.iter().filter(|one| setting.at.is_within(&one.path)).peekable();
        let is_restart = |one: &Match<'_>| {
            one.class == DISRUPTIVE && one.flags.is_empty() && one.path != setting.at
        };
        if around.peek().is_some() && around.all(is_restart) {
            hints::warn(context, std::slice::from_ref(setting), context.kind(), out);
        }
    }
}

/// The list item whose name is at `field`.
fn enclosing_item(field: &Pointer) -> Option<Pointer> {
    let item = field.as_str().strip_suffix("/name")?;
    item.ends_with(|c: char| c.is_ascii_digit()).then(|| item.parse().ok())?
}

/// Applies `risk/shapes.risk.toml`, and returns the fields that it matched.
fn apply_shapes(
    context: &RuleContext<'_>,
    is_open: &dyn Fn(&Pointer) -> bool,
    out: &mut Findings,
) -> Vec<Pointer> {
    let subject = Subject::new(SHAPE, context.before(), context.after());
    let guessed =
        context.case.rules.evaluate(&Subject { unknown: context.case.unknown, ..subject });
    let mut told: Vec<(Pointer, String)> = Vec::new();
    for matched in guessed.matches.into_iter().filter(|one| is_open(&one.path)) {
        // Fields follow the one that they are in, which says enough.
        if told.iter().any(|(outer, rule)| matched.path.is_within(outer) && *rule == matched.rule) {
            continue;
        }
        // A sentence that ends with values has named its field.
        let says = if matched.says.ends_with(')') {
            matched.says.to_string()
        } else {
            format!("{} ({})", matched.says, quote::field(matched.path.as_str()))
        };
        out.add_at(&matched.path, matched.class, matched.certainty, &matched.rule, says);
        out.flags(matched.flags);
        told.push((matched.path, matched.rule));
    }
    told.into_iter().map(|(at, _)| at).collect()
}

/// Judges the selectors that exist afterwards, and returns their fields.
fn check_selectors(
    context: &RuleContext<'_>,
    is_open: &dyn Fn(&Pointer) -> bool,
    out: &mut Findings,
) -> Vec<Pointer> {
    let [before, after] =
        [context.before(), context.after()].map(|side| selectors::find(&context.case.id, side));
    let mut judged = Vec::new();
    for Selector { name, at, candidates, requirements } in
        after.into_iter().filter(|one| is_open(&one.at))
    {
        let mut earlier = before.iter().filter(|old| old.name == name);
        let old = earlier.clone().find(|old| old.at == at).or_else(|| earlier.next());
        // A selector that comes with its list item narrows nothing.
        let parent = at.as_str().rsplit_once('/').map_or("", |(parent, _)| parent);
        if old.is_none() && context.before().pointer(parent).is_none() {
            continue;
        }
        let old = old.map(|old| old.requirements.clone()).unwrap_or_default();
        let is_about = |by: &str| edge_types::part(by) == name;
        let is_seen = [edge_types::UNSELECTED, edge_types::STILL_SELECTED]
            .into_iter()
            .any(|row| context.outgoing(row).any(|edge| is_about(&edge.by)));
        let name = quote::name(&name);
        match (requirements.first_beyond(&old), old.first_beyond(&requirements)) {
            (Some(label), _) if !is_seen => {
                let effect = if candidates == Candidates::Nodes {
                    "what it runs on or connects to other nodes stops"
                } else {
                    "it stops applying to all that lacks this"
                };
                let says = format!("{name} now demands {label}, so {effect}");
                out.add_at(&at, OUTAGE, POSSIBLE, "shape.selector-narrowed", says);
            }
            (None, Some(label)) => {
                let says = format!("{name} no longer demands {label}, so it applies to more");
                out.add_at(&at, DISRUPTIVE, POSSIBLE, "shape.selector-widened", says);
            }
            (Some(_), _) | (None, None) => {}
        }
        judged.push(at);
    }
    judged
}

/// Returns whether anything could be said about the setting.
fn check_setting(
    context: &RuleContext<'_>,
    setting: &Setting,
    all: &[Setting],
    out: &mut Findings,
) -> bool {
    if let Some(item) = setting.lone_item() {
        let finding = match setting.after {
            Some(_) => describe_new_entry(setting, item),
            None => Some(describe_lost_entry(context, setting, item, all)),
        };
        let Some((class, certainty, says)) = finding else { return false };
        out.add_at(&setting.at, class, certainty, "shape.entry", says);
        return true;
    }
    let matches = hints::matches(context, setting, context.kind());
    hints::add(context, &matches, out);
    !matches.is_empty()
}

fn describe_new_entry(setting: &Setting, item: &Value) -> Option<(Class, Certainty, String)> {
    let words = format!("{} {item}", setting.name).to_ascii_lowercase();
    let words = words.replace("\"limits\"", "").replace("\"match", "");
    let restricts = RESTRICTING_WORDS.iter().any(|word| words.contains(word));
    // Containers, volumes and variables are parts of pods, which restart for them.
    let name = setting.last_name().to_ascii_lowercase();
    let restarts = ["containers", "env", "mounts", "volumes"].iter().any(|end| name.ends_with(end));
    let says = format!("adds an entry to {}", quote::name(&setting.name));
    (!restricts && !restarts).then_some((MUTATING, UNKNOWN, says))
}

fn describe_lost_entry(
    context: &RuleContext<'_>,
    setting: &Setting,
    item: &Value,
    all: &[Setting],
) -> (Class, Certainty, String) {
    fn content(item: &Value) -> impl Iterator<Item = (&str, &Value)> {
        members(item, "").filter(|(key, _)| *key != "name")
    }
    let (list, name) = (quote::name(setting.last_name()), text(item, "/name"));
    let added = all.iter().filter(|other| other.name == setting.name && other.before.is_none());
    let successor = added.filter_map(Setting::lone_item).find(|new| content(new).eq(content(item)));
    let edit = match (quote::word(name), successor) {
        (Some(old), Some(new)) => {
            format!("renames {old} in {list} to {}", quote::name(text(new, "/name")))
        }
        (Some(old), None) => format!("removes {old} from {list}"),
        (None, _) => format!("removes an entry from {list}"),
    };
    let lowercase = list.to_ascii_lowercase();
    let has_data = DATA_LISTS.iter().any(|end| lowercase.ends_with(end));
    if has_data && shape::may_store_data(context) {
        let effect = match successor {
            Some(_) => "the operator may build it anew, empty, and delete the old volumes",
            None => "the operator may delete its volumes and data",
        };
        (DATA_LOSS, POSSIBLE, format!("{edit}: {effect}"))
    } else if !name.is_empty() && names(context.after().get("spec"), name) {
        (OUTAGE, POSSIBLE, format!("{edit}, although another of its fields still names it"))
    } else if successor.is_some() {
        (DISRUPTIVE, POSSIBLE, format!("{edit}; what uses the old name no longer finds it"))
    } else {
        (DISRUPTIVE, POSSIBLE, format!("{edit}; what relies on that entry stops working"))
    }
}

/// Whether any field has this name as its value.
// Recursion is bounded by the depth limit that applies when the document is parsed.
fn names(value: Option<&Value>, name: &str) -> bool {
    match value {
        Some(Value::String(text)) => text == name,
        Some(Value::Array(items)) => items.iter().any(|item| names(Some(item), name)),
        Some(Value::Object(fields)) => {
            let mut fields = fields.iter().filter(|(key, _)| !key.ends_with("abels"));
            fields.any(|(_, inner)| names(Some(inner), name))
        }
        Some(Value::Null | Value::Bool(_) | Value::Number(_)) | None => false,
    }
}
