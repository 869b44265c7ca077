//! Derives the class, certainty, flags and dependents of each stack change from the change set,
//! both templates and the resource type tables. All rules run, and the most severe result wins.

mod unpinned_code;
mod property_changes;
mod graph;
mod rule_files;
mod identity;
mod script;
mod drift;
mod lifecycle;
mod validate;

pub use lifecycle::lost_exports;

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::document::effect::{
    Because, Certainty, Class, Effect, Facts, PreviewState, Step, TargetIdentity,
};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::stack::{Said, Stack};
use countersign_manifest::template::TemplateResolver;
use countersign_manifest::template::diff::STACK_TYPE;
use countersign_manifest::template::nested::{self, StackNode};
use countersign_risk::objects::assessment::{Assessment, ChangeView, Reason};
use countersign_risk::objects::blast_radius;
use countersign_risk::objects::class::field_diff::ChangedField;
use countersign_risk::objects::class::rule_context::Findings;
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::objects::validate::{DeriveError, ValidatedChange};
use countersign_risk::rules::cloud::NetEffect;
use countersign_risk::rules::stack_types::{DataRetention, categories};
use serde_json::Value;

use self::graph::Graph;
use crate::check::{CheckInput, DescriptionPart, Undo};

/// The check for CloudFormation stacks.
#[derive(Debug)]
pub struct Check;

impl super::Check for Check {
    fn validate<'s>(
        &self,
        input: CheckInput<'_>,
        changes: &'s [ObservedChange],
    ) -> Result<Vec<ValidatedChange<'s>>, DeriveError> {
        let CheckInput { proposal, target, content } = input;
        match content.stack() {
            Some(stack) => validate::validate_changes(proposal, target, stack, changes),
            None => Err(DeriveError::Target),
        }
    }

    /// The rules need nothing but the plan's stack data.
    fn assess(
        &self,
        input: CheckInput<'_>,
        cases: &[ChangeView<'_>],
        facts: Facts,
    ) -> (Facts, Vec<Assessment>) {
        match input.content.stack() {
            Some(stack) => assess_changes(cases, input.target, stack),
            None => (facts, cases.iter().map(|_| Assessment::unknown()).collect()),
        }
    }

    /// Returns a single wave, because CloudFormation orders the changes itself.
    fn order(&self, changes: &[ValidatedChange<'_>]) -> Result<Vec<Vec<ResourceId>>, DeriveError> {
        Ok(ValidatedChange::single_wave(changes))
    }

    fn differences(&self, planned: &Effect, now: &Effect) -> Vec<String> {
        let mut found = Vec::new();
        drift::differences(planned, now, &mut found);
        found
    }

    fn describe(&self, target: &TargetIdentity) -> Vec<DescriptionPart> {
        let TargetIdentity::Cloudformation { partition, account, region, stack, stack_id } = target
        else {
            return Vec::new();
        };
        let new = if stack_id.is_empty() { " (new), account " } else { ", account " };
        let mut parts = vec![
            DescriptionPart::text("cloudformation, stack "),
            DescriptionPart::name(stack),
            DescriptionPart::text(new),
            DescriptionPart::name(account),
            DescriptionPart::text(", "),
            DescriptionPart::name(region),
        ];
        if partition != "aws" {
            parts.extend([DescriptionPart::text(", partition "), DescriptionPart::name(partition)]);
        }
        parts
    }

    fn undo(&self, _target: &TargetIdentity) -> Undo {
        Undo::Unsupported(
            "plan the former template again: `countersign plan -f TEMPLATE --stack NAME`",
        )
    }

    fn item_noun(&self) -> &'static str {
        "resource"
    }
}

/// Whether a change set replaces a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Replacement {
    /// It is deleted and recreated.
    Yes,
    /// It depends on a value that is known only at deploy time.
    Maybe,
    /// It changes in place.
    No,
}

/// Determines whether a resource is replaced. Unrecognized values give [`Replacement::Maybe`].
/// `after` is the resource after the change.
pub(crate) fn replacement(said: &Said, after: &Value) -> Replacement {
    match (said.action.as_str(), said.replacement.as_str()) {
        ("Add" | "Remove", _) | (_, "False" | "") => Replacement::No,
        (_, "True") => Replacement::Yes,
        ("Modify", "Conditional")
            if countersign_risk::rules::stack_types::is_updated_in_place(said, after) =>
        {
            Replacement::No
        }
        _ => Replacement::Maybe,
    }
}

/// The input to the rules for one change.
struct StackRuleContext<'a> {
    case: &'a ChangeView<'a>,
    /// The change set's entry; `None` if it omits the resource.
    reported: Option<&'a Said>,
    /// The changed fields, if the resource exists both before and after.
    changed: &'a [ChangedField<'a>],
    stack: &'a Stack,
    /// The account that the stack is in.
    account: &'a str,
    graph: &'a Graph,
    /// The new and the deployed template, with their parameter values.
    templates: &'a [Option<TemplateResolver<'a>>; 2],
}

impl<'a> StackRuleContext<'a> {
    fn kind(&self) -> &'a str {
        &self.case.resource.kind
    }

    fn before(&self) -> &'a Value {
        self.case.before
    }

    fn after(&self) -> &'a Value {
        self.case.after
    }

    /// The current resource, or the planned one if it is new.
    fn object(&self) -> &'a Value {
        if self.case.before.is_null() { self.case.after } else { self.case.before }
    }

    /// What deleting the resource puts at risk.
    fn categories(&self) -> Vec<DataRetention> {
        categories(self.case.rules, self.kind(), self.object())
    }

    /// Whether the change set replaces the resource.
    fn replacement(&self) -> Replacement {
        self.reported.map_or(Replacement::No, |said| replacement(said, self.after()))
    }

    fn creates(&self) -> bool {
        self.case.actions == [Step::Create]
    }

    fn deletes(&self) -> bool {
        self.case.actions == [Step::Delete]
    }
}

/// Rule inputs shared by all changes in one root or nested stack.
struct StackAnalysis<'s> {
    stack: &'s Stack,
    graph: Graph,
    filled: [Option<TemplateResolver<'s>>; 2],
    said: BTreeMap<&'s ResourceId, &'s Said>,
}

impl<'s> StackAnalysis<'s> {
    fn new(place: &'s StackNode<'s>) -> Self {
        let (target, stack) = (&place.target, place.stack);
        let deployed = stack.deployed.as_ref();
        let filled = [
            Some(TemplateResolver::new(&stack.template, &stack.parameters, target)),
            deployed.map(|old| TemplateResolver::new(&old.template, &old.parameters, target)),
        ];
        let said = stack.said.iter().map(|said| (&said.resource, said)).collect_map();
        Self { stack, graph: Graph::build(place.name(), stack, &filled), filled, said }
    }
}

/// Raises each nested stack to the most severe class among its changes, so that the blast radius
/// includes the users of its outputs.
fn propagate_nested_classes(cases: &[ChangeView<'_>], judgements: &mut [Assessment]) {
    let mut worst: BTreeMap<String, (Class, Certainty)> = BTreeMap::new();
    for (case, judged) in cases.iter().zip(judgements.iter()) {
        // Visit every enclosing stack.
        let mut home = nested::stack_name(case.resource);
        while nested::is_nested(home) {
            let of = worst.entry(home.to_owned()).or_insert((judged.class, judged.certainty));
            if judged.class > of.0 {
                *of = (judged.class, judged.certainty);
            }
            home = home.rsplit_once('.').map_or("", |(around, _)| around);
        }
    }
    for (case, judged) in cases.iter().zip(judgements) {
        let ResourceRef { kind, namespace, name, .. } = case.resource;
        let inner = worst.get(&format!("{namespace}.{name}")).filter(|_| kind == STACK_TYPE);
        if let Some((class, certainty)) = inner.filter(|(class, _)| *class > judged.class) {
            (judged.class, judged.certainty) = (*class, *certainty);
            let reason = Reason {
                rule: "stack.nested".to_owned(),
                class: *class,
                certainty: *certainty,
                path: Pointer::default(),
                says: "is changed within".to_owned(),
            };
            judged.reasons.insert(0, reason);
        }
    }
}

/// Returns the stack's facts and an assessment of each change, in the order of `cases`.
fn assess_changes(
    cases: &[ChangeView<'_>],
    target: &TargetIdentity,
    stack: &Stack,
) -> (Facts, Vec<Assessment>) {
    let account = if let TargetIdentity::Cloudformation { account, .. } = target {
        account.as_str()
    } else {
        ""
    };
    let places = StackNode::all(target, stack);
    let homes: BTreeMap<&str, StackAnalysis<'_>> =
        places.iter().map(|place| (place.name(), StackAnalysis::new(place))).collect_map();
    let net_effect = rule_files::net_effect(cases);
    let mut judgements: Vec<Assessment> = cases
        .iter()
        .map(|case| {
            let home = homes.get(nested::stack_name(case.resource));
            let Some(StackAnalysis { stack, graph, filled, said }) = home else {
                return Assessment::unknown();
            };
            assess_change(
                &StackRuleContext {
                    case,
                    reported: said.get(&case.id).copied(),
                    changed: &case.difference.changed,
                    stack,
                    account,
                    graph,
                    templates: filled,
                },
                &net_effect,
            )
        })
        .collect();
    propagate_nested_classes(cases, &mut judgements);
    let edges: BTreeSet<_> = homes.values().flat_map(|home| &home.graph.edges).cloned().collect();
    let starts = blast_radius::starting_points(cases, &judgements, Class::Disruptive);
    let ids: BTreeSet<&ResourceId> = cases.iter().map(|case| &case.id).collect();
    let reached = countersign_risk::objects::stack_walk::walk(&starts, &ids, &edges).edges;
    let between = edges.iter().filter(|edge| ids.contains(&edge.from) && ids.contains(&edge.to));
    let edges: BTreeSet<_> = between.cloned().chain(reached).collect();
    (Facts { edges: edges.into_iter().collect(), ..Facts::default() }, judgements)
}

fn assess_change(context: &StackRuleContext<'_>, plan: &NetEffect) -> Assessment {
    let mut found = Findings::default();
    if !context.case.actions.is_empty() {
        let declared = rule_files::evaluate(context, plan);
        found.add_matches(&declared);
        lifecycle::check(context, &declared, &mut found);
        property_changes::check(context, &declared, &mut found);
        identity::check(context, &mut found);
        unpinned_code::check(context, &mut found);
    }
    let least = match context.case.actions {
        [] => (Class::None, Certainty::Certain),
        [Step::Create] => (Class::Additive, Certainty::Unknown),
        [Step::Update] => (Class::Mutating, Certainty::Unknown),
        _ => (Class::DataLoss, Certainty::Unknown),
    };
    let (class, certainty) =
        found.worst().filter(|(class, _)| *class > Class::None).unwrap_or(least);
    let itself = context.case.resource.namespace.is_empty();
    let certainty = match context.case.preview.state {
        // Whatever the service thinks of it, it does not say it.
        PreviewState::Local
            if context.case.preview.because == Because::AbsentFromChangeSet && !itself =>
        {
            Certainty::Unknown
        }
        PreviewState::Server | PreviewState::Local | PreviewState::Blocked => certainty,
        PreviewState::Deferred | PreviewState::Unpreviewable => Certainty::Unknown,
    };
    found.into_assessment(class, certainty)
}
