//! Derives the class, certainty and flags of each module change, and the dependents it disrupts.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{
    Certainty, Class, Edge, Facts, Flag, PreviewState, Step,
};
use countersign_manifest::document::json::text;
use countersign_manifest::document::root_module::{
    CHECK, EXTERNAL, OUTPUT, PlannedChange, RootModule, address_of,
};
use countersign_risk::objects::assessment::{Assessment, ChangeView};
use countersign_risk::objects::class::rule_context::Findings;
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::rules::cloud::{self, NetEffect};
use countersign_risk::rules::format::Category;
use countersign_risk::rules::{Evaluation, RuleSet, Subject};
use serde_json::Value;

use super::files;
use super::kubernetes_objects::ObjectAssessments;

/// Attributes that identify an object outside the state.
pub(super) const IDENTIFYING_ATTRIBUTES: [&str; 7] =
    ["arn", "bucket", "fqdn", "id", "identifier", "name", "self_link"];

/// Whether a change may interrupt a resource, which makes its dependents relevant.
pub fn may_interrupt(change: &ObservedChange, planned: &PlannedChange) -> bool {
    let subject = Subject::new(&change.resource.kind, &change.before, &change.after);
    let subject = Subject { unknown: &change.unknown, ..subject };
    let class = || cloud::evaluate(RuleSet::builtin(), &subject, "", &NetEffect::default()).class();
    planned.actions.iter().any(|action| action == "delete")
        || (planned.actions == ["update"] && class() >= Some(Class::Disruptive))
}

/// The AWS account in the ARN of an existing resource.
fn account_of<'a>(change: &ChangeView<'a>) -> Option<&'a str> {
    text(change.before, "/arn").split(':').nth(4).filter(|account| !account.is_empty())
}

/// Rule inputs shared by all changes.
struct ModuleRuleContext<'m> {
    module: &'m RootModule,
    planned: BTreeMap<&'m ResourceId, &'m PlannedChange>,
    unpinned: BTreeSet<&'m str>,
    overridden: BTreeSet<&'m str>,
    renamed: BTreeSet<ResourceId>,
    objects: ObjectAssessments,
    net_effect: NetEffect,
    /// The arguments of the IAM documents that are computed during the apply, by who uses them.
    policy_documents: BTreeMap<&'m ResourceId, Vec<&'m Value>>,
    /// The AWS account of the changed resources; empty unless there is exactly one.
    account: &'m str,
}

/// Returns the module's facts and an assessment of each change, in the order of `cases`.
pub(super) fn assess_changes(
    cases: &[ChangeView<'_>],
    module: &RootModule,
    program: &str,
) -> (Facts, Vec<Assessment>) {
    let accounts: BTreeSet<&str> = cases.iter().filter_map(account_of).collect();
    let mut net_effect = NetEffect::default();
    for case in cases {
        net_effect.add(&case.resource.kind, case.before, case.after);
    }
    let around = ModuleRuleContext {
        net_effect,
        policy_documents: policy_documents(cases, module),
        account: accounts.first().filter(|_| accounts.len() == 1).unwrap_or(&""),
        module,
        planned: module.planned.iter().map(|one| (&one.resource, one)).collect_map(),
        unpinned: files::unpinned_modules(module),
        overridden: files::overridden_modules(module, program),
        renamed: find_renamed(cases),
        objects: ObjectAssessments::of(cases),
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

fn policy_documents<'m>(
    cases: &[ChangeView<'m>],
    module: &'m RootModule,
) -> BTreeMap<&'m ResourceId, Vec<&'m Value>> {
    let mut by_user: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for document in cases.iter().filter(|case| case.resource.kind == cloud::POLICY_DOCUMENT) {
        for user in module.dependents.get(&document.id).into_iter().flatten() {
            by_user.entry(user).or_default().push(document.after);
        }
    }
    by_user
}

fn assess_change(change: &ChangeView<'_>, around: &ModuleRuleContext<'_>) -> Assessment {
    let Some(planned) = around.planned.get(&change.id) else { return Assessment::unknown() };
    let mut out = Findings::default();
    match change.resource.kind.as_str() {
        OUTPUT if around.module.dependents.contains_key(&change.id) => {
            let says = "is gone for the targets that read it, whose next plans may fail";
            out.add(Class::Disruptive, Certainty::Possible, "module.output-read", says);
        }
        OUTPUT => {}
        CHECK => out.add(Class::None, Certainty::Certain, "module.check", "did not pass"),
        EXTERNAL => {
            // A hook of Terragrunt may be for any command.
            let says = if change.id.name.starts_with("terragrunt.") {
                "runs a program of its own, perhaps while planning too"
            } else {
                "runs a program of its own, also while planning"
            };
            out.flag(Flag::RunsCommands, "module.external", says);
        }
        _ => {
            check_lifecycle(change, planned, around, &mut out);
            check_code(change, planned, around, &mut out);
        }
    }
    let least = match change.actions {
        [Step::Create] if change.resource.kind != OUTPUT => (Class::Additive, Certainty::Certain),
        _ => (Class::None, Certainty::Certain),
    };
    let (class, certainty) = out.worst().filter(|(class, _)| *class > Class::None).unwrap_or(least);
    let certainty =
        if change.preview.state == PreviewState::Server { certainty } else { Certainty::Unknown };
    out.into_assessment(class, certainty)
}

/// Classifies a change by its actions.
fn check_lifecycle(
    change: &ChangeView<'_>,
    planned: &PlannedChange,
    around: &ModuleRuleContext<'_>,
    out: &mut Findings,
) {
    if planned.forgets() {
        out.flag(Flag::Forgets, "module.forgotten", "stays, and nothing manages it any more");
    }
    if !planned.imports.is_empty() {
        out.flag(Flag::Adopts, "module.imported", "is there already, and managed from now on");
    }
    if !planned.moved_from.is_empty() {
        out.flag(Flag::Moves, "module.moved", "gets another address");
    }
    if change.actions.is_empty() || (change.actions == [Step::Update] && planned.forgets()) {
        return;
    }
    let kind = &change.resource.kind;
    let subject = Subject {
        deleted: change.actions.contains(&Step::Delete),
        unknown: change.unknown,
        ..Subject::new(kind, change.before, change.after)
    };
    let account = account_of(change).unwrap_or(around.account);
    let mut declared = cloud::evaluate(change.rules, &subject, account, &around.net_effect);
    if let Some(documents) = around.policy_documents.get(&change.id) {
        cloud::check_deferred(&subject, documents, account, &around.net_effect, &mut declared);
    }
    out.add_matches(&declared);
    if around.objects.add_findings(change, out) {
        return;
    }
    match (change.actions, change.rules.category(kind)) {
        ([Step::Create], category) => {
            if !declared.unexamined.is_empty() || (category.is_none() && !change.rules.names(kind))
            {
                let says = describe_gap(&declared);
                out.add(Class::Additive, Certainty::Unknown, "module.unexamined", says);
                out.mark_unexamined();
            }
        }
        ([Step::Update], _) => check_update(change, &declared, out),
        _ if declared.is_superseded => {}
        (_, Some(category)) => check_deletion(change, planned, category, out),
        (_, None) if declared.classifies_deletion => {}
        (_, None) if around.module.holds.contains_key(kind) => {
            out.add(Class::DataLoss, Certainty::Certain, "module.schema", describe_loss(change));
        }
        (_, None) => {
            let says = "no rule examined what is deleted with it";
            out.add(Class::DataLoss, Certainty::Unknown, "module.unknown", says);
            out.mark_unexamined();
        }
    }
}

fn describe_gap(declared: &Evaluation<'_>) -> &'static str {
    if declared.matches.is_empty() { "no rule examined this" } else { "was examined only in part" }
}

fn check_update(change: &ChangeView<'_>, declared: &Evaluation<'_>, out: &mut Findings) {
    if let Some(at) = declared.unexamined.first() {
        let says = describe_gap(declared);
        out.add_at(at, Class::Mutating, Certainty::Unknown, "module.unexamined", says);
        out.mark_unexamined();
    } else if !change.difference.changed.is_empty() || !change.unknown.is_empty() {
        out.add(Class::Mutating, Certainty::Certain, "module.update", "");
    }
}

fn describe_loss(change: &ChangeView<'_>) -> &'static str {
    if change.after.is_null() { "loses what it stores" } else { "is recreated, and empty" }
}

/// Classifies a deletion or replacement.
fn check_deletion(
    change: &ChangeView<'_>,
    planned: &PlannedChange,
    category: Category,
    out: &mut Findings,
) {
    use Certainty::{Certain, Possible};
    let is = |name: &str, value: bool| change.before.get(name) == Some(&Value::Bool(value));
    let is_forced = is("force_destroy", true) || is("force_delete", true);
    let (rule, (class, certainty, says)) = match category {
        _ if change.after.is_null() && is("skip_destroy", true) => {
            out.flags(&[Flag::Forgets]);
            ("module.kept", (Class::Mutating, Certain, "stays, and nothing manages it any more"))
        }
        Category::Data if is("skip_final_snapshot", false) => {
            ("module.kept", (Class::DataLoss, Possible, "leaves a snapshot"))
        }
        Category::EmptyOnly if !is_forced => ("module.kept", category.on_delete()),
        Category::AttachedStorage => ("module.data", category.on_delete()),
        Category::Data | Category::EmptyOnly => {
            ("module.data", (Class::DataLoss, Certain, describe_loss(change)))
        }
        _ if change.after.is_null() => ("module.gone", category.on_delete()),
        Category::Revision => {
            ("module.revision", (Class::Mutating, Certain, "gets a new revision"))
        }
        _ if planned.creates_first() => (
            "module.replaced",
            (Class::Disruptive, Certain, "is recreated; the new one is there first"),
        ),
        Category::Stateless | Category::Needed => {
            ("module.replaced", (Class::Disruptive, Certain, "is recreated"))
        }
        Category::UnusedOnly | Category::Endpoint => {
            ("module.gone", (Class::Outage, Certain, "is recreated"))
        }
    };
    out.add(class, certainty, rule, says);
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
        let category = change.rules.category(&change.resource.kind);
        let class = category.map_or(Class::DataLoss, |category| category.on_delete().0);
        out.add(class.max(Class::Disruptive), Certainty::Certain, "module.renamed", says);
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
