//! Gets the proof of coverage and quorum from the verifier. The analysis has run before, and what it
//! demands stays demanded.
//!
//! This is also the one adapter for documents of earlier releases: it tells the verifier which paths a
//! plan binds by their whole text, and which pass under terms that name only objects.

use std::collections::BTreeSet;

use countersign_change::request::{ChangeSet, TextChange, WorkTree, is_plan_record};
use countersign_core::document::statement::Decision;
use countersign_core::instant::Instant;
use countersign_manifest::document::basis::{Basis, StandingUse};
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::{Plan, rebase};
use countersign_project::attestations::{Attestations, PlanFiles};
use countersign_project::config::Config;
use countersign_project::trusted::Trusted;
use countersign_verify::change::Change;
use countersign_verify::document::{Circumstances, Document};
use countersign_verify::path_change::PathChange;
use countersign_verify::proof::{self, Cause, Question, Signed, Unsigned};
use countersign_verify::rules::{Need, Rules};
use countersign_verify::standing::SignedTerms;

use super::account::PathState;
use super::cover::{Coverage, UncoveredFile, matches_plan};
use super::judge::OfferedPlan;
use crate::OfflineChecks;
use crate::standing::open_signed;

/// What a change that may be merged rests on.
#[derive(Debug)]
pub(super) enum Proof {
    /// The verifier has proved every path.
    Signed {
        /// Whether it took a change or a plan for that.
        uses_document: bool,
    },
    /// Without `sign-sources`, people sign objects and not diffs.
    NotAskedFor,
}

/// For a verdict, the gate has checked each approval against its own clock and its ledger, and offers
/// only plans that passed. For a build it is enough that a quorum has signed the files at some time.
const CHECKED_BY_THE_GATE: Circumstances<'static> =
    Circumstances { time: None, is_used: &|_| false };

/// Returns `None` if a path is not signed. `coverage` then says which.
pub(super) fn ask_verifier(
    coverage: &mut Coverage,
    changes: &ChangeSet,
    plans: &[OfferedPlan<'_>],
    trusted: &Trusted,
) -> Option<Proof> {
    if !trusted.config.sign_sources {
        return Some(Proof::NotAskedFor);
    }
    let is_refused = |(path, state): (&String, &PathState)| {
        *state == PathState::Uncovered && !is_plan_record(&changes.prefix, path)
    };
    // The analysis has the better message.
    if coverage.states.iter().any(is_refused) {
        return None;
    }
    let mut evidence = Evidence::new(changes, trusted);
    evidence.add_approved(plans, coverage);
    // Who signs a change has approved no plan of it alone, so its other diffs must fit too. It is added
    // only now, because it must not sign for a plan that the gate has not passed.
    let proved = evidence.prove().and_then(|signed| {
        if evidence.add_changes_of(plans) { evidence.prove() } else { Ok(signed) }
    });
    match proved {
        Ok(signed) => Some(Proof::Signed { uses_document: signed.uses_document() }),
        Err(unsigned) => {
            unsigned.into_iter().for_each(|one| refuse(coverage, one, plans, &changes.prefix));
            None
        }
    }
}

/// The rejections among the approved plans, by their paths in `plans/`, if the proof fails with them.
pub(super) fn find_barring_rejections(
    coverage: &Coverage,
    changes: &ChangeSet,
    plans: &[OfferedPlan<'_>],
    trusted: &Trusted,
) -> Option<BTreeSet<String>> {
    let mut files = BTreeSet::new();
    for plan in plans {
        for file in plan.checks.into_iter().flat_map(OfflineChecks::approvals) {
            if file.statement().is_some_and(|said| said.decision == Decision::Reject) {
                files.insert(match file.name.strip_prefix("../") {
                    Some(of_change) => of_change.to_owned(),
                    None => format!("{}/{}", plan.name, file.name),
                });
            }
        }
    }
    if files.is_empty() {
        return None;
    }
    let mut evidence = Evidence { keeps_rejections: true, ..Evidence::new(changes, trusted) };
    evidence.add_approved(plans, coverage);
    evidence.add_changes_of(plans);
    evidence.prove().is_err().then_some(files)
}

/// Whether a renderer may run on a change that anybody could have pushed: people have signed every
/// path. Terms that name only objects can be checked by nothing but a build.
pub(super) fn is_safe_to_build(
    changes: &ChangeSet,
    plans: &[(&String, PlanFiles)],
    tree: &WorkTree,
    trusted: &Trusted,
    now: Instant,
) -> bool {
    let config = &trusted.config;
    let mut evidence = Evidence::new(changes, trusted);
    evidence.excused.extend(changes.exempt.iter().cloned());
    let exempt = changes.files.iter().filter(|file| file.is_exempt_by_class(config));
    evidence.excused.extend(exempt.map(|file| format!("{}{}", changes.prefix, file.path)));
    let standing =
        trusted.standing.iter().filter_map(|folder| open_signed(folder, trusted, Some(now)).ok());
    evidence
        .standing
        .extend(standing.filter(|terms| terms.check(&trusted.root, &[], Some(now)).is_ok()));
    for (name, PlanFiles { bytes, attestations }) in plans {
        evidence.add_document(name, bytes, attestations, BTreeSet::new());
    }
    if evidence.standing.iter().any(|terms| terms.header.sources.is_none())
        || evidence.prove().is_ok()
    {
        return true;
    }
    // Only a plan of an earlier release has to be opened for this.
    for document in &mut evidence.documents {
        let files = plans.iter().find(|(name, _)| **name == document.name);
        if let Some(Ok(plan)) = files.map(|(_, files)| Plan::open(files.bytes.clone()))
            && has_texts_of(plan.document(), changes, tree, config)
        {
            add_whole_texts(document, &whole_paths(&plan, &changes.prefix, config), changes);
        }
    }
    evidence.prove().is_ok()
}

/// Lets a plan sign all that changes in the paths whose texts the gate has compared. Those texts may have
/// masked values, so the verifier cannot always compare them itself.
fn add_whole_texts(plan: &mut Document, paths: &BTreeSet<String>, changes: &ChangeSet) {
    let versions = paths.iter().filter_map(|path| changes.versions.get(path));
    plan.edits.extend(versions.map(|change| change.edit_by_digests()));
}

/// Whether the files that a plan has by their whole text or digest change exactly as it says.
fn has_texts_of(
    plan: &PlanDocument,
    changes: &ChangeSet,
    tree: &WorkTree,
    config: &Config,
) -> bool {
    let PlanDocument { proposal, effect, .. } = plan;
    if let Some(scope) = effect.target.source_scope() {
        let paths = effect.text_paths(&changes.prefix);
        let mut differences = changes.differences.clone();
        differences.retain(|file| paths.contains(&file.path));
        let target = (proposal.environment.clone(), proposal.target.clone());
        return TextChange::new(tree, target, scope, &differences, config)
            .is_ok_and(|text| text.has_files_of(plan));
    }
    effect.files().iter().all(|planned| {
        let path = effect.target.path_in_project(&planned.path);
        changes.files.iter().any(|file| file.path == path && matches_plan(file, planned))
    })
}

/// What the verifier is asked with.
struct Evidence<'e> {
    changes: &'e ChangeSet,
    trusted: &'e Trusted,
    rules: Rules,
    documents: Vec<Document>,
    standing: Vec<SignedTerms>,
    excused: BTreeSet<String>,
    /// Usually the gate has weighed the rejections, because only it knows a key recovery.
    keeps_rejections: bool,
}

impl<'e> Evidence<'e> {
    fn new(changes: &'e ChangeSet, trusted: &'e Trusted) -> Self {
        Self {
            changes,
            trusted,
            rules: trusted.for_verifier(&changes.prefix),
            documents: Vec::new(),
            standing: Vec::new(),
            excused: changes.records_of_others.clone(),
            keeps_rejections: false,
        }
    }

    /// Adds the plans that the gate has passed, and the paths that it has found exempt.
    fn add_approved(&mut self, plans: &[OfferedPlan<'_>], coverage: &Coverage) {
        let Self { changes, trusted, .. } = *self;
        let exempt = coverage.states.iter().filter(|(_, state)| **state == PathState::Exempt);
        self.excused.extend(exempt.map(|(path, _)| path.clone()));
        for offered in plans.iter().filter(|offered| offered.approved) {
            let Some(checks) = offered.checks else { continue };
            if let Some(Basis::Standing(used)) = checks.basis() {
                self.add_standing(used, checks);
            } else if let Some(Basis::Unsigned(_)) = checks.basis() {
                // The analysis has found a plan for each environment of these paths.
                self.excused.extend(changes.paths_of_plan(checks.plan().bytes(), &trusted.config));
            } else {
                let OfferedPlan { name, plan, .. } = offered;
                let mut whole = whole_paths(plan, &changes.prefix, &trusted.config);
                // Only the analysis has compared those texts with the change.
                if coverage.covered.iter().all(|file| file.plan.as_deref() != Some(name)) {
                    whole.clear();
                }
                self.add_document(name, plan.bytes(), checks.attestations(), whole);
            }
        }
    }

    fn add_document(
        &mut self,
        name: &str,
        bytes: &[u8],
        attestations: &Attestations,
        whole_paths: BTreeSet<String>,
    ) {
        let files = &attestations.approvals;
        let document = if Change::is_meant(bytes) {
            let Ok(change) = Change::parse(bytes) else { return };
            Document::of_change(&change, files, &self.rules)
        } else {
            Document::of_plan(name, bytes, attestations.change.as_deref(), files, &self.rules)
        };
        // What the verifier cannot read signs nothing.
        if let Ok(mut document) = document {
            document.retain_decisions(|said| {
                self.keeps_rejections || said.decision == Decision::Approve
            });
            add_whole_texts(&mut document, &whole_paths, self.changes);
            self.documents.push(document);
        }
    }

    /// Adds the changes that list the approved plans. Returns whether any was missing.
    fn add_changes_of(&mut self, plans: &[OfferedPlan<'_>]) -> bool {
        let known = self.documents.len();
        for checks in plans.iter().filter(|plan| plan.approved).filter_map(|plan| plan.checks) {
            if let Some(change) = checks.change()
                && self.documents.iter().all(|document| document.digest != change.digest())
            {
                let name = change.content().name.as_str();
                self.add_document(name, change.bytes(), checks.attestations(), BTreeSet::new());
            }
        }
        self.documents.len() > known
    }

    fn add_standing(&mut self, used: &StandingUse, checks: &OfflineChecks) {
        let Self { changes, trusted, .. } = *self;
        let folder = trusted.standing.iter().find(|folder| folder.name == used.name.as_str());
        let Some(Ok(terms)) = folder.map(|folder| open_signed(folder, trusted, None)) else {
            return;
        };
        if terms.header.sources.is_some() {
            self.standing.push(terms);
        } else {
            self.excused.extend(changes.paths_of_plan(checks.plan().bytes(), &trusted.config));
        }
    }

    fn prove(&self) -> Result<Signed, Vec<Unsigned>> {
        let Self { changes, rules, .. } = self;
        let mut versions: Vec<&PathChange> = Vec::new();
        let paths = changes.differences.iter().map(|difference| &difference.path);
        for path in paths.filter(|path| !self.excused.contains(*path)) {
            match (rules.need(path), changes.versions.get(path)) {
                // Records that were not read are plans, which the gate has opened.
                (Need::Nothing, _) | (Need::HarmlessContent, None) => {}
                (_, Some(change)) => versions.push(change),
                (_, None) => {
                    return Err(vec![Unsigned { path: path.clone(), cause: Cause::NoDiff }]);
                }
            }
        }
        proof::prove(Question {
            rules,
            changes: &versions,
            excused: &self.excused,
            documents: &Vec::from_iter(&self.documents),
            standing: &self.standing,
            circumstances: CHECKED_BY_THE_GATE,
        })
    }
}

/// The paths that a plan has by their text or digest, and of which it has no diff.
pub fn whole_paths(plan: &Plan, prefix: &str, config: &Config) -> BTreeSet<String> {
    let PlanDocument { proposal, effect, .. } = plan.document();
    let target = config.target(&proposal.environment, &proposal.target);
    let has_files_of_git = target.is_ok_and(|target| target.render_settings().is_none())
        && !rebase::may_be_carried_over(plan.document());
    if effect.target.source_scope().is_none() && !has_files_of_git {
        return BTreeSet::new();
    }
    let mut paths = effect.text_paths(prefix);
    for edit in &proposal.sources {
        paths.remove(&edit.path);
    }
    paths
}

fn refuse(
    coverage: &mut Coverage,
    Unsigned { path, cause }: Unsigned,
    plans: &[OfferedPlan<'_>],
    prefix: &str,
) {
    coverage.raise([&path], PathState::Uncovered);
    let has_diff = |offered: &&OfferedPlan<'_>| {
        offered.plan.document().proposal.sources.iter().any(|edit| edit.path == path)
    };
    let waiting = plans.iter().filter(|offered| !offered.approved).find(has_diff);
    let (because, plan) = match (waiting, &cause) {
        (Some(waiting), _) => {
            (format!("plan {} is not approved", waiting.name), Some(waiting.name.to_owned()))
        }
        (None, Cause::Misfit { document, .. }) => (cause.to_string(), Some(document.clone())),
        (
            None,
            Cause::NoDiff | Cause::NoRecord | Cause::Rejected(_) | Cause::NotApproved { .. },
        ) => (cause.to_string(), None),
    };
    let path = path.strip_prefix(prefix).unwrap_or(&path).to_owned();
    coverage.uncovered.push(UncoveredFile { path, because, plan, planned: waiting.is_some() });
}
