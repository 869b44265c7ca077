//! Prepares changes for display: their class, action and notes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Label, Pointer, ResourceId};
use countersign_manifest::document::effect::{Certainty, Change, Class, Flag, Step};
use countersign_manifest::document::preview::Because;
use countersign_manifest::document::root_module::PlannedChange;
use countersign_plan::built::marks::Cause;
use countersign_risk::objects::assessment::{Assessment, RETAINED_RULE};
use countersign_risk::objects::object_fields::is_workload;
use countersign_risk::objects::precautions::is_precaution;

use super::built::{self, Story};
use super::lost_comments::LostComments;
use super::span::{Line, Span};
use super::view_model::{Page, Quote};
use super::{Detail, change_notes, dependency_paths, labels};
use crate::verb::Verb;

/// One change, prepared for display.
#[derive(Clone, Debug)]
pub(crate) struct ChangeItem {
    /// From 1, in the order shown.
    pub number: usize,
    /// Its index in the plan.
    pub index: usize,
    /// The object.
    pub id: ResourceId,
    /// The worst it may do.
    pub class: Class,
    /// What a review calls that class.
    pub class_word: &'static str,
    /// Whether it is an outage only because it restricts something.
    pub is_precaution: bool,
    /// How certain the class is.
    pub certainty: Certainty,
    /// Security-relevant flags.
    pub flags: Vec<Flag>,
    /// What its steps do.
    pub action: Verb,
    /// The action, or what a build or a root module knows it to be.
    pub verb: Verb,
    /// What happens to it, where a build knows more than its diff shows.
    pub story: Option<Story>,
    /// What the rules say that it does, the worst first: a span each.
    pub effects: Vec<Span>,
    /// `BLOCKED`, `NO PREVIEW`, `DEFERRED`.
    pub state: Option<&'static str>,
    /// Sentences, in order.
    pub notes: Vec<Line>,
    /// Each rule that gives it a class, the worst first.
    pub reasons: Vec<Line>,
    /// The paths that rules are about, or that force a replacement.
    pub causes: Vec<Pointer>,
    /// Whether a policy denies it.
    pub is_denied: bool,
    /// Whether the cluster will refuse the object, so that nothing happens to it.
    pub is_refused: bool,
    /// Quoted untrusted text.
    pub quotes: Vec<Quote>,
    /// Unchanged objects that depend directly on this one.
    pub dependents: Vec<ResourceId>,
    /// Those of them that are deleted along with it.
    pub cascade: BTreeSet<ResourceId>,
    /// The number of comments lost from its document.
    pub comments_lost: u32,
}

impl ChangeItem {
    /// Whether the target refuses it, or cannot preview it.
    pub(super) fn is_blocked(&self) -> bool {
        self.state.is_some_and(|state| state != "DEFERRED")
    }

    /// Whether it keeps the plan from being applied.
    pub(super) fn blocks_apply(&self) -> bool {
        self.is_blocked() || self.is_denied
    }

    /// Whether it is only missing because a build fails.
    pub(super) fn is_unbuilt(&self) -> bool {
        matches!(self.story, Some(Story::AtRisk { cause: Cause::Unbuilt, .. }))
    }

    /// Whether an explanation names an object, as in `Ingress web`.
    pub(super) fn names(&self, id: &ResourceId) -> bool {
        let has_name = |text: &str| {
            let words: Vec<&str> = text.split([' ', ',', ';']).collect();
            words.windows(2).any(|pair| pair == [id.kind.as_str(), id.name.as_str()])
        };
        id.namespace == self.id.namespace
            && self
                .effects
                .iter()
                .any(|effect| matches!(effect, Span::Text(text) if has_name(text)))
    }
}

/// A sort key that grows with danger: data loss, outages, serious flags, and then the class.
pub(super) fn danger(change: &Change) -> impl Ord + use<> {
    let grave = Some(change.class).filter(|class| *class >= Class::Outage);
    let flag = change.flags.iter().map(|flag| labels::gravity(*flag)).max().unwrap_or_default();
    (grave, flag, change.class, change.certainty)
}

/// Every change of a plan, the most dangerous first.
pub(super) fn items(page: &Page<'_>, losses: &LostComments, detail: Detail) -> Vec<ChangeItem> {
    let Page { plan, assessments, verdict, .. } = *page;
    let effect = &plan.effect;
    let mut order: Vec<_> = effect.changes.iter().enumerate().collect();
    order.retain(|(_, change)| !built::is_bookkeeping(effect, change));
    order.sort_by_cached_key(|(index, change)| {
        let deletes = change.actions.contains(&Step::Delete);
        // Among equals, what cannot be undone comes first, and then what stops.
        let is_final =
            change.flags.contains(&Flag::Irreversible) && change.class >= Class::Disruptive;
        let stops_pods = (change.actions == [Step::Delete] && is_workload(&change.id))
            || assessments.get(*index).is_some_and(Assessment::stops_only_pod);
        let acts = !change.actions.is_empty();
        Reverse((danger(change), deletes, is_final, stops_pods, acts))
    });
    let denials = verdict.into_iter().flat_map(|verdict| &verdict.deny);
    let denied: BTreeSet<&str> = denials.map(|finding| finding.change.as_str()).collect();
    let refusals = effect.will_not_apply.iter().filter(|error| error.is_refusal());
    let refused: BTreeSet<&str> = refusals.map(|error| error.change.as_str()).collect();
    let operations = plan.proposal.operations.iter();
    let given: BTreeMap<&Label, &str> =
        operations.map(|one| (&one.id, one.reason.as_str())).collect_map();
    let planned = effect.module().into_iter().flat_map(|module| &module.planned);
    let planned: BTreeMap<&ResourceId, &PlannedChange> =
        planned.map(|one| (&one.resource, one)).collect_map();
    let direct = dependency_paths::direct_dependents(effect);
    let dropped_clients = dependency_paths::dropped_clients(effect);
    let in_tree = effect.target.folder().is_some();
    let item = |((index, change), number): ((usize, &Change), usize)| {
        let (assessment, planned) = (assessments.get(index), planned.get(&change.id).copied());
        let reasons = assessment.into_iter().flat_map(|one| &one.reasons);
        let mut causes: Vec<Pointer> = reasons.map(|reason| reason.path.clone()).collect();
        causes.extend(change.replace_paths.iter().cloned());
        let is_refused = refused.contains(change.id.to_string().as_str());
        let mut notes = Vec::new();
        // The errors of a draft name the immutable field and the way on. Nobody can plan a draft again.
        let is_told = is_refused && in_tree;
        // Nor has a draft a change set that could leave anything out.
        if page.draft.is_none()
            || !(is_told || change.preview.because == Because::AbsentFromChangeSet)
        {
            notes.extend(change_notes::preview(change));
        }
        notes.extend(planned.into_iter().flat_map(change_notes::origin));
        notes.extend(change_notes::object(change, in_tree, is_refused, detail));
        if let Some(clients) = dropped_clients.get(&change.id).filter(|_| !is_refused) {
            notes.push(change_notes::dropped_clients(clients, detail));
        }
        let comments_lost = losses.objects.get(&change.id).copied().unwrap_or_default();
        if comments_lost > 0 {
            let lost = labels::count(comments_lost.into(), "comment");
            notes.push(vec![Span::text(format!("{lost} lost: the document is rewritten."))]);
        }
        let dependents: Vec<ResourceId> =
            direct.get(&change.id).into_iter().flatten().copied().cloned().collect();
        let cascade = match dependents.is_empty() {
            true => BTreeSet::new(),
            false => dependency_paths::cascading_deletes(effect, change),
        };
        let mut item = ChangeItem {
            number,
            index,
            id: change.id.clone(),
            class: change.class,
            class_word: labels::class_of(change.class, assessment),
            is_precaution: assessment.is_some_and(|assessment| is_precaution(change, assessment)),
            certainty: change.certainty,
            flags: change.flags.iter().copied().collect(),
            action: Verb::of(&change.actions),
            verb: if is_refused && !change.before.is_null() {
                Verb::Update
            } else {
                verb(change, planned, assessment)
            },
            story: None,
            effects: change_notes::explanations(assessment),
            state: labels::preview(change.preview.state),
            notes,
            reasons: assessment.map(change_notes::reasons).unwrap_or_default(),
            causes,
            is_denied: denied.contains(change.id.to_string().as_str()),
            is_refused,
            quotes: change_notes::quotes(&given, change, detail),
            cascade: dependents.iter().filter(|id| cascade.contains(id)).cloned().collect(),
            dependents,
            comments_lost,
        };
        built::retell(&mut item, plan, change);
        item
    };
    order.into_iter().zip(1..).map(item).collect()
}

fn verb(change: &Change, planned: Option<&PlannedChange>, assessment: Option<&Assessment>) -> Verb {
    let mut reasons = assessment.into_iter().flat_map(|one| &one.reasons);
    if change.actions == [Step::Delete] && reasons.any(|reason| reason.rule == RETAINED_RULE) {
        return Verb::Forget;
    }
    match planned.filter(|_| change.actions == [Step::Update]) {
        Some(planned) if planned.forgets() => Verb::Forget,
        Some(planned) if !planned.imports.is_empty() => Verb::Import,
        Some(planned) if !planned.moved_from.is_empty() && planned.actions == ["no-op"] => {
            Verb::Move
        }
        Some(_) | None => Verb::of(&change.actions),
    }
}
