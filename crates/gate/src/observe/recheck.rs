//! Checks whether the risk of approved changes has increased since planning, because of related
//! objects or because of the object that a change actually produces.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{Certainty, Change, Class, Facts, Flag, Step};
use countersign_manifest::document::operation::Propagation;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::object::display_id;
use countersign_plan::check::{self, CheckInput};
use countersign_plan::{Plan, Risk};
use countersign_risk::objects::assessment::ChangeView;
use countersign_risk::objects::class::{self, ObjectDiff};
use countersign_risk::objects::observed::{ObservedChange, RelatedObjects, ResourceList};
use countersign_risk::objects::validate::DeriveError;
use countersign_risk::objects::{blast_radius, facts};
use countersign_risk::rules::RuleSet;
use serde_json::Value;

use super::drift;
use crate::observe::{ObserveError, Preview};

/// How a plan's risk has increased since planning.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RiskIncrease {
    /// Descriptions of known increases: a higher class, new security flags, or new dependents.
    pub known: Vec<String>,
    /// Lists that can no longer be read, each with the reason.
    pub unread: Vec<String>,
}

impl RiskIncrease {
    /// All findings as text; empty if the risk has not increased.
    pub fn lines(self) -> Vec<String> {
        let Self { mut known, unread } = self;
        known.extend(unread.iter().map(|read| format!("not readable any more: {read}")));
        known
    }
}

/// Repeatedly rechecks a plan's related objects.
#[derive(Debug)]
pub struct RiskMonitor<'p> {
    plan: &'p Plan,
    observed: Vec<ObservedChange>,
    /// The objects that the plan changes, for which the plan's own data is used.
    known: Arc<BTreeSet<ResourceId>>,
    /// What the last check read, if it found no increase. While these lists are unchanged, the
    /// result is the same.
    last_passed: RefCell<Option<ListSnapshot>>,
}

/// A set of lists and their contents.
#[derive(Debug)]
struct ListSnapshot {
    lists: BTreeSet<ResourceList>,
    contents: RelatedObjects,
}

impl<'p> RiskMonitor<'p> {
    /// Creates a monitor for repeated checks of a plan.
    pub fn new(plan: &'p Plan) -> Self {
        let known = plan.document().effect.changes.iter().map(|change| change.id.clone());
        let known = Arc::new(known.collect());
        Self { plan, observed: plan.observed_changes(), known, last_passed: RefCell::default() }
    }

    /// Reports new effects that the changes would have now, and what can no longer be read. Always
    /// empty for targets without lists of related objects, such as folders.
    ///
    /// # Errors
    /// [`DeriveError`] if the risk cannot be assessed.
    pub fn risk_increase_now(&self, target: &dyn Preview) -> Result<RiskIncrease, DeriveError> {
        if !target.can_list_related() || self.is_unchanged(target) {
            return Ok(RiskIncrease::default());
        }
        let lists = RefCell::new(BTreeSet::new());
        let look = |wanted: &BTreeSet<ResourceList>| {
            lists.borrow_mut().extend(wanted.iter().cloned());
            target.list_related(wanted, &self.known)
        };
        let (worse, held) = self.assess(look)?;
        let good = worse == RiskIncrease::default();
        *self.last_passed.borrow_mut() =
            good.then(|| ListSnapshot { lists: lists.take(), contents: held });
        Ok(worse)
    }

    /// Whether the last check passed and the lists it read are unchanged.
    fn is_unchanged(&self, target: &dyn Preview) -> bool {
        let good = self.last_passed.borrow();
        let Some(ListSnapshot { lists, contents: held }) = &*good else { return false };
        // On an error, fall back to the full check, which reports it.
        let now = target.list_related(lists, &self.known);
        now.is_ok_and(|now| now == *held)
    }

    /// Assesses the risk with the objects that `look` reads, and also returns those objects.
    fn assess(
        &self,
        look: impl FnMut(&BTreeSet<ResourceList>) -> Result<RelatedObjects, ObserveError>,
    ) -> Result<(RiskIncrease, RelatedObjects), DeriveError> {
        let PlanDocument { proposal, effect, .. } = self.plan.document();
        let basis = CheckInput { proposal, target: &effect.target, content: &Content::Objects };
        let validated = check::of(&effect.target).validate(basis, &self.observed)?;
        let rules = RuleSet::with_files(&proposal.risk_rules)?;
        let cases: Vec<ChangeView<'_>> = validated.iter().map(|one| one.view(&rules)).collect();
        let found = facts::fetch_related(&cases, look);
        let (found, now) = found.map_err(|error| DeriveError::Surroundings(Box::new(error)))?;
        let judgements = class::classify(&cases, &now);
        let impact = blast_radius::impact(&cases, &judgements, &now, &found.unresolved);
        let changes = effect.changes.iter().zip(&judgements);
        let changes =
            changes.map(|(change, now)| (&change.id, (now.class, &now.flags))).collect_map();
        let mut worse = Risk { changes, impact: &impact }.increase_over(&Risk::of(effect));
        // People may have accepted a loss of data only because it was not certain.
        for (change, now) in effect.changes.iter().zip(&judgements) {
            let is_loss = change.actions == [Step::Delete] && change.class == Class::DataLoss;
            let is_certain = (now.class, now.certainty) == (Class::DataLoss, Certainty::Certain);
            if is_loss && is_certain && change.certainty != Certainty::Certain {
                let object = display_id(&change.id);
                worse.push(format!("{object}: its data is lost for certain, unlike when planned"));
            }
        }
        let unread = drift::newly_failed_reads(effect, &impact.unresolved).cloned().collect();
        Ok((RiskIncrease { known: worse, unread }, found))
    }
}

/// For a change that could not be previewed at planning time, describes any new security flags and
/// higher class it would have if its object became `after`.
pub fn risk_increase_for(change: &Change, facts: &Facts, after: &Value) -> Vec<String> {
    let judged = |after: &Value| {
        let case = ChangeView {
            rules: RuleSet::builtin(),
            id: change.id.clone(),
            resource: &change.resource,
            actions: &change.actions,
            preview: &change.preview,
            before: &change.before,
            after,
            difference: ObjectDiff::between(&change.resource, &change.before, after).into(),
            unknown: &change.unknown,
            uid: change.guard.get("uid").map_or("", String::as_str),
            // Such a change only deletes as part of a replacement.
            propagation: change.actions.contains(&Step::Delete).then_some(Propagation::Foreground),
        };
        class::classify(&[case], facts).pop()
    };
    // Classify both with the same facts, ignoring the plan's other changes.
    let (Some(then), Some(now)) = (judged(&change.after), judged(after)) else { return Vec::new() };
    let told = |flag: &&Flag| !then.flags.contains(*flag) && !change.flags.contains(*flag);
    let flags = now.flags.iter().filter(told).map(|flag| format!("it would have the flag {flag}"));
    let mut worse: Vec<String> = flags.collect();
    if now.class > then.class.max(change.class) {
        worse.push(format!("its class would be {}, and was {}", now.class, change.class));
    }
    worse
}
