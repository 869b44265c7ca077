//! Computes a plan's derived members as a pure function of the others. Creating a plan and opening
//! one both run this code.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{
    Change, Effect, Facts, PreviewState, TargetIdentity, UnreadFile,
};
use countersign_manifest::document::proposal::Proposal;
use countersign_risk::objects::assessment::{Assessment, ChangeView};
use countersign_risk::objects::blast_radius;
use countersign_risk::objects::facts::{self, Question};
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::objects::validate::{DeriveError, ValidatedChange};
use countersign_risk::rules::RuleSet;

use crate::check::{self, CheckInput, FileTexts, Observed, WrittenFile};

/// The inputs of a derivation other than the facts: the proposal and the observed members.
pub(super) struct ObservedPlan<'a> {
    pub(super) proposal: &'a Proposal,
    pub(super) target: TargetIdentity,
    /// Sorted by id.
    pub(super) changes: Vec<ObservedChange>,
    pub(super) content: Content<FileTexts>,
    pub(super) masking: String,
}

/// The facts about related objects that the rules need, and what could not be read.
#[derive(Default)]
pub(super) struct RelatedFacts {
    pub(super) facts: Facts,
    pub(super) unresolved: BTreeSet<String>,
    pub(super) unread: Vec<UnreadFile>,
}

/// An effect, together with derived data that is not stored in the plan.
pub(super) struct DerivedPlan {
    pub(super) effect: Effect,
    pub(super) assessments: Vec<Assessment>,
    /// File paths in execution order. Each file is ordered by its earliest object.
    pub(super) order: Vec<String>,
}

/// What the plan of an observed folder would ask about objects that the observation lacks.
///
/// # Errors
/// [`DeriveError`].
pub fn open_questions(observed: Observed) -> Result<BTreeSet<Question>, DeriveError> {
    let Observed { proposal, target, mut changes, content, other_objects, related, .. } = observed;
    changes.sort_by_cached_key(|change| change.resource.id());
    let basis = CheckInput { proposal: &proposal, target: &target, content: &content };
    let validated = check::of(&target).validate(basis, &changes)?;
    let rules = RuleSet::with_files(&proposal.risk_rules)?;
    let cases: Vec<ChangeView<'_>> = validated.iter().map(|change| change.view(&rules)).collect();
    let (known, _) = facts::fetch_related_in_folder(&cases, other_objects, related);
    Ok(facts::open_questions(&cases, &known))
}

/// Derives the whole effect. `around` supplies the facts: freshly collected when a plan is created,
/// and the stored ones when it is opened.
///
/// # Errors
/// [`DeriveError`].
pub(super) fn derive(
    observed: ObservedPlan<'_>,
    around: impl FnOnce(&[ChangeView<'_>]) -> Result<RelatedFacts, DeriveError>,
) -> Result<DerivedPlan, DeriveError> {
    let ObservedPlan { proposal, target, changes, content, masking } = observed;
    let check = check::of(&target);
    let basis = CheckInput { proposal, target: &target, content: &content };
    let validated = check.validate(basis, &changes)?;
    let rules = RuleSet::with_files(&proposal.risk_rules)?;
    let cases: Vec<ChangeView<'_>> = validated.iter().map(|one| one.view(&rules)).collect();
    let RelatedFacts { facts, unresolved, unread } = around(&cases)?;
    let (facts, mut judgements) = check.assess(basis, &cases, facts);
    if target.folder().is_none() {
        cases
            .iter()
            .zip(&mut judgements)
            .for_each(|(case, one)| crate::hidden_values::assess(case, one));
    }
    if !unread.is_empty() {
        // Any unread file could affect the assessment.
        judgements.iter_mut().for_each(Assessment::mark_uncertain);
    }
    for (case, judgement) in cases.iter().zip(&mut judgements) {
        if edited_file::is_unknown_effect(&case.id) && !case.actions.is_empty() {
            *judgement = check::source::effect_unknown();
        }
    }
    if target.is_entry_point() {
        crate::built::reassess(&cases, &facts, &mut judgements);
    }
    let impact = blast_radius::impact(&cases, &judgements, &facts, &unresolved);
    drop(cases);
    let mut written = Ok(Vec::new());
    let mut content = content.map_files(|files| {
        written = check.files(&target, &validated, files);
        Vec::new()
    });
    let written = written?;
    let waves = check.order(&validated)?;
    let ids: BTreeSet<&ResourceId> = validated.iter().map(|one| &one.id).collect();
    let complete = validated.iter().all(|one| is_previewed(one, &ids))
        && impact.unresolved.is_empty()
        && !impact.truncated;
    let judged = validated.into_iter().zip(&judgements);
    let changes = judged.map(|(one, judged)| build_change(one, judged)).collect();
    let order = file_order(&waves, &written);
    // Folder targets never receive secrets, so they need no masking key.
    let masking = if target.folder().is_some() { String::new() } else { masking };
    if let Content::Files(files) = &mut content {
        files.extend(written.into_iter().map(|file| file.change));
    }
    let effect = Effect {
        target,
        masking,
        facts,
        changes,
        content,
        unread,
        will_not_apply: Vec::new(),
        warnings: Vec::new(),
        compared_secrets: Vec::new(),
        impact,
        waves,
        complete,
    };
    Ok(DerivedPlan { effect, assessments: judgements, order })
}

/// Whether the result of a change is known, or will be known before it is applied.
fn is_previewed(one: &ValidatedChange<'_>, ids: &BTreeSet<&ResourceId>) -> bool {
    match one.preview.state {
        PreviewState::Server | PreviewState::Local => true,
        PreviewState::Deferred => {
            one.preview.by.parse::<ResourceId>().is_ok_and(|by| ids.contains(&by))
        }
        PreviewState::Blocked | PreviewState::Unpreviewable => false,
    }
}

fn build_change(one: ValidatedChange<'_>, judged: &Assessment) -> Change {
    let seen = one.observed;
    Change {
        id: one.id,
        operation: seen.operation.clone(),
        resource: seen.resource.clone(),
        actions: one.actions,
        class: judged.class,
        certainty: judged.certainty,
        flags: judged.flags.clone(),
        preview: one.preview,
        before: Arc::clone(&seen.before),
        after: Arc::clone(&seen.after),
        unknown: seen.unknown.clone(),
        sensitive: one.sensitive,
        replace_paths: one.replace_paths,
        force: seen.force.clone(),
        warnings: seen.warnings.clone(),
        without_effect: one.without_effect,
        propagation: one.propagation,
        guard: seen.guard.clone(),
    }
}

fn file_order(waves: &[Vec<ResourceId>], written: &[WrittenFile]) -> Vec<String> {
    let ranks: BTreeMap<&ResourceId, usize> = waves
        .iter()
        .enumerate()
        .flat_map(|(rank, wave)| wave.iter().map(move |id| (id, rank)))
        .collect_map();
    // A file that only lists other files comes last, so that those exist by then.
    let first = |file: &WrittenFile| {
        file.ids.iter().filter_map(|id| ranks.get(id)).min().copied().unwrap_or(usize::MAX)
    };
    let mut files: Vec<_> =
        written.iter().map(|file| (first(file), file.change.path.clone())).collect();
    files.sort();
    files.into_iter().map(|(_, path)| path).collect()
}
