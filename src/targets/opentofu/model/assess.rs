//! Derives the class, certainty and flags of each module change, and the dependents it disrupts.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::files;
use crate::document::effect::{Certainty, Class, Edge, Facts, Flag, PreviewState, Step};
use crate::document::ids::ResourceId;
use crate::document::root_module::{
    CHECK, EXTERNAL, OUTPUT, PlannedChange, RootModule, address_of,
};
use crate::objects::assessment::{Assessment, ChangeView};
use crate::objects::class::rule_context::Findings;
use crate::targets::opentofu::resource_types::{self, StoredContent};

/// Attributes that identify an object outside the state.
const IDENTIFYING_ATTRIBUTES: [&str; 7] =
    ["arn", "bucket", "fqdn", "id", "identifier", "name", "self_link"];

/// Whether a change may interrupt a resource, which makes its dependents relevant.
pub(crate) fn may_interrupt(kind: &str, planned: &PlannedChange) -> bool {
    planned.actions.iter().any(|action| action == "delete")
        || (planned.actions == ["update"] && resource_types::may_restart(kind))
}

/// Rule inputs shared by all changes.
struct ModuleRuleContext<'m> {
    module: &'m RootModule,
    planned: BTreeMap<&'m ResourceId, &'m PlannedChange>,
    unpinned: BTreeSet<&'m str>,
    overridden: BTreeSet<&'m str>,
    renamed: BTreeSet<ResourceId>,
}

/// Returns the module's facts and an assessment of each change, in the order of `cases`.
pub(super) fn assess_changes(
    cases: &[ChangeView<'_>],
    module: &RootModule,
    program: &str,
) -> (Facts, Vec<Assessment>) {
    let around = ModuleRuleContext {
        module,
        planned: module.planned.iter().map(|one| (&one.resource, one)).collect(),
        unpinned: files::unpinned_modules(module),
        overridden: files::overridden_modules(module, program),
        renamed: find_renamed(cases),
    };
    let judgements: Vec<Assessment> =
        cases.iter().map(|case| assess_change(case, &around)).collect();
    let mut edges = BTreeSet::new();
    for (case, judged) in cases.iter().zip(&judgements) {
        let dependents =
            module.dependents.get(&case.id).filter(|_| judged.class >= Class::Disruptive);
        edges.extend(dependents.into_iter().flatten().map(|from| Edge {
            from: from.clone(),
            to: case.id.clone(),
            by: "depends-on".to_owned(),
            optional: false,
            before: true,
            after: true,
        }));
    }
    (Facts { edges: edges.into_iter().collect(), ..Facts::default() }, judgements)
}

fn assess_change(change: &ChangeView<'_>, around: &ModuleRuleContext<'_>) -> Assessment {
    let Some(planned) = around.planned.get(&change.id) else { return Assessment::unknown() };
    let mut out = Findings::default();
    match change.resource.kind.as_str() {
        OUTPUT => {}
        CHECK => out.add(Class::None, Certainty::Certain, "module.check", "did not pass"),
        EXTERNAL => {
            let says = "runs a program of its own, also while planning";
            out.flag(Flag::RunsCommands, "module.external", says);
        }
        _ => {
            check_lifecycle(change, planned, around.module, &mut out);
            check_code(change, planned, around, &mut out);
        }
    }
    let least = match change.actions {
        [] => (Class::None, Certainty::Certain),
        [Step::Create] if change.resource.kind != OUTPUT => (Class::Additive, Certainty::Certain),
        _ => (Class::None, Certainty::Certain),
    };
    let (class, certainty) = out.worst().filter(|(class, _)| *class > Class::None).unwrap_or(least);
    let certainty = match change.preview.state {
        PreviewState::Server => certainty,
        PreviewState::Local
        | PreviewState::Deferred
        | PreviewState::Blocked
        | PreviewState::Unpreviewable => Certainty::Unknown,
    };
    let (flags, reasons) = out.into_parts();
    Assessment { class, certainty, flags, reasons }
}

/// Classifies a change by its actions.
fn check_lifecycle(
    change: &ChangeView<'_>,
    planned: &PlannedChange,
    module: &RootModule,
    out: &mut Findings,
) {
    let sure = Certainty::Certain;
    if planned.forgets() {
        out.flag(Flag::Forgets, "module.forgotten", "stays, and nothing manages it any more");
    }
    if !planned.imports.is_empty() {
        out.flag(Flag::Adopts, "module.imported", "is there already, and managed from now on");
    }
    if !planned.moved_from.is_empty() {
        out.flag(Flag::Moves, "module.moved", "gets another address");
    }
    match change.actions {
        [] | [Step::Create] => {}
        [Step::Update] if planned.forgets() => {}
        [Step::Update] => {
            let changed = &change.difference.changed;
            if !changed.is_empty() || !change.unknown.is_empty() {
                out.add(Class::Mutating, sure, "module.update", "");
            }
            let stops = changed.iter().find(|one| {
                one.segments
                    .first()
                    .is_some_and(|name| resource_types::causes_restart(&change.resource.kind, name))
            });
            if let Some(one) = stops {
                let says = "stops while this is changed";
                out.add_at(
                    &one.pointer,
                    Class::Disruptive,
                    Certainty::Possible,
                    "module.restart",
                    says,
                );
            }
        }
        _ => check_deletion(change, planned, module, out),
    }
    for one in &change.difference.changed {
        let [name] = one.segments.as_slice() else { continue };
        let is = |side: Option<&Value>, on: bool| side.and_then(Value::as_bool) == Some(on);
        let off =
            resource_types::is_protection(name) && is(one.before, true) && !is(one.after, true);
        let lost =
            resource_types::allows_data_loss(name) && is(one.after, true) && !is(one.before, true);
        if off || lost {
            out.flag(Flag::GuardRemoved, "module.protection", "loses a protection");
        }
    }
}

/// Classifies a deletion or replacement.
fn check_deletion(
    change: &ChangeView<'_>,
    planned: &PlannedChange,
    module: &RootModule,
    out: &mut Findings,
) {
    let replaced = change.actions.len() > 1;
    let kind = &change.resource.kind;
    let kept = resource_types::retention_reason(change.before);
    let lost = if replaced { "is recreated, and empty" } else { "loses what it stores" };
    match (resource_types::stored_content(kind), kept) {
        (StoredContent::Data | StoredContent::Unknown, Some(says)) => {
            out.add(Class::DataLoss, Certainty::Possible, "module.kept", says);
        }
        (StoredContent::Data, None) => {
            out.add(Class::DataLoss, Certainty::Certain, "module.data", lost)
        }
        (StoredContent::Unknown, None) if module.holds.contains_key(kind) => {
            out.add(Class::DataLoss, Certainty::Certain, "module.schema", lost);
        }
        (StoredContent::Unknown, None) => {
            let says = "may lose what it stores: no table has its type";
            out.add(Class::DataLoss, Certainty::Unknown, "module.unknown", says);
        }
        (StoredContent::Nothing, _) if replaced && planned.creates_first() => {
            let says = "is recreated; the new one is there first";
            out.add(Class::Disruptive, Certainty::Certain, "module.replaced", says);
        }
        (StoredContent::Nothing, _) => {
            let says = if replaced { "is recreated" } else { "others cannot use it any more" };
            out.add(Class::Outage, Certainty::Certain, "module.gone", says);
        }
    }
}

/// Flags the code that runs for a change, and where it comes from.
fn check_code(
    change: &ChangeView<'_>,
    planned: &PlannedChange,
    around: &ModuleRuleContext<'_>,
    out: &mut Findings,
) {
    if change.actions.is_empty() {
        return;
    }
    let address = address_of(&change.id).unwrap_or_default();
    let made = change.actions != [Step::Update];
    if made && around.module.commands.contains(&files::strip_instance_keys(&address)) {
        let says = "runs programs on this machine or another one";
        out.flag(Flag::RunsCommands, "module.provisioner", says);
    }
    let modules = files::enclosing_modules(&address);
    if modules.iter().any(|name| around.unpinned.contains(name.as_str())) {
        out.flag(Flag::UnpinnedModule, "module.unpinned", "its module has no fixed commit");
    }
    if around.overridden.contains(modules.last().map(String::as_str).unwrap_or_default()) {
        out.flag(Flag::Overridden, "module.overridden", "an override file changes its module");
    }
    if let Some(provider) = around.module.providers.get(&planned.provider) {
        if !provider.locked {
            out.flag(Flag::UnlockedProvider, "module.unlocked", "its provider has no digest");
        }
        if provider.bundled {
            out.flag(Flag::BundledProvider, "module.bundled", "its provider lies in the project");
        }
    }
    if !planned.unmarked.is_empty() {
        out.flag(Flag::UnmarksSecret, "module.unmarked", "shows a secret from now on");
    }
    if around.renamed.contains(&change.id) {
        let says =
            "is deleted and created under two addresses, in no order; a `moved` block keeps it";
        out.flag(Flag::Renamed, "module.renamed", says);
        out.add(Class::DataLoss, Certainty::Certain, "module.renamed", says);
    }
}

/// Finds objects of the same type and name that are deleted at one address and created at another.
fn find_renamed(cases: &[ChangeView<'_>]) -> BTreeSet<ResourceId> {
    let named = |case: &ChangeView<'_>, object: &Value| -> Vec<(String, &'static str, String)> {
        let of = |name: &'static str| {
            let text = object.get(name)?.as_str().filter(|text| !text.is_empty())?;
            Some((case.resource.kind.clone(), name, text.to_owned()))
        };
        IDENTIFYING_ATTRIBUTES.into_iter().filter_map(of).collect()
    };
    let side = |step: Step| cases.iter().filter(move |case| case.actions == [step]);
    let mut comes: BTreeMap<_, Vec<&ResourceId>> = BTreeMap::new();
    for case in side(Step::Create).filter(|case| case.resource.kind != OUTPUT) {
        for name in named(case, case.after) {
            comes.entry(name).or_default().push(&case.id);
        }
    }
    let mut found = BTreeSet::new();
    for case in side(Step::Delete).filter(|case| case.resource.kind != OUTPUT) {
        for twin in named(case, case.before).iter().filter_map(|name| comes.get(name)) {
            found.insert(case.id.clone());
            found.extend(twin.iter().copied().cloned());
        }
    }
    found
}
