//! Proves that every path of one change is signed. All other modules serve [`prove`].

mod whole_changes;

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::source_edit::SourceEdit;
use countersign_core::document::statement::ApprovalId;
use serde::Serialize;
use thiserror::Error;

use crate::document::{Circumstances, Document, Shortfall, Signers};
use crate::path_change::{PathChange, find_misfits};
use crate::records;
use crate::rules::{self, Need, Rules};
use crate::standing::{SignedTerms, SourceTerms};

/// One change, and what may sign it.
#[derive(Clone, Copy)]
pub struct Question<'a> {
    /// The rules before the change.
    pub rules: &'a Rules,
    /// Every changed path, except those that need [`Need::Nothing`] and those that are excused.
    pub changes: &'a [&'a PathChange],
    /// Paths that the caller answers for. The verifier's own program has only other projects' records.
    pub excused: &'a BTreeSet<String>,
    /// The changes and plans that came with it.
    pub documents: &'a [&'a Document],
    /// The standing approvals before the change.
    pub standing: &'a [SignedTerms],
    /// The time, and the approvals that are used up.
    pub circumstances: Circumstances<'a>,
}

/// Proof that every path of a change is signed. Only [`prove`] makes one.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Signed {
    /// What has signed for which environment.
    pub signatures: Vec<Signature>,
    /// The approvals that must not count again.
    pub approvals: BTreeSet<ApprovalId>,
}

/// A document or standing approval that has signed at least one path for an environment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Signature {
    /// The name of its directory.
    pub name: String,
    /// The digest that people signed.
    pub digest: Digest,
    /// Whether it is a standing approval.
    pub is_standing: bool,
    /// All that a standing approval allows, as far as the verifier checks it.
    pub allows: Option<SourceTerms>,
    /// The environment whose quorum was asked for.
    pub environment: Label,
    /// Who signed.
    #[serde(flatten)]
    pub signers: Signers,
}

/// A changed path that is not signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsigned {
    /// From the repository root.
    pub path: String,
    /// Why.
    pub cause: Cause,
}

/// Why a path is not signed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Cause {
    /// No document has a diff of it, and no standing approval allows it.
    #[error("nothing signs its diff")]
    NoDiff,
    /// It would pass as a record.
    #[error("it is named like a record, and could be deployed")]
    NoRecord,
    /// A person has rejected the whole pull request.
    #[error("{0} rejected the pull request")]
    Rejected(Label),
    /// A document has a diff of it, which may be another, and too few approvals.
    #[error("plans/{document} has this or another edit, and fails in {environment}: {shortfall}")]
    NotApproved {
        /// The name of the document.
        document: String,
        /// Whose quorum the path needs.
        environment: Label,
        /// What is missing.
        shortfall: Shortfall,
    },
    /// People approve the diffs of a document together, so one that does not fit voids them all.
    #[error("no signature counts for it; plans/{document} signs another diff of {path}")]
    Misfit {
        /// The name of the document.
        document: String,
        /// The path of the diff that does not fit.
        path: String,
    },
}

/// Proves that a change is signed.
///
/// # Errors
/// Each path that is not.
pub fn prove(question: Question<'_>) -> Result<Signed, Vec<Unsigned>> {
    let prover = Prover::new(question);
    let mut signed = Signed::default();
    let mut unsigned = Vec::new();
    for change in question.changes {
        match prover.prove_path(change) {
            Ok(witnesses) => witnesses.into_iter().for_each(|witness| signed.add(witness)),
            Err(cause) => unsigned.push(Unsigned { path: change.path.clone(), cause }),
        }
    }
    if unsigned.is_empty() { Ok(signed) } else { Err(unsigned) }
}

impl Question<'_> {
    /// Whether a signed diff of a path must fit. Anybody can change the other paths anyway.
    fn is_gated(&self, path: &str) -> bool {
        self.rules.need(path) != Need::Nothing && !self.excused.contains(path)
    }
}

/// Whose signatures a path needs in one environment.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Level {
    /// The quorum of the document's class, an emergency, or a standing approval.
    Usual,
    /// The highest quorum, and nothing in its place.
    Highest,
}

/// Something that signs a path for an environment.
struct Witness<'a> {
    signature: Signature,
    /// `None` for a standing approval, whose signatures count again and again.
    document: Option<&'a Document>,
}

impl Signed {
    /// Whether it took a change or a plan, and not only standing approvals.
    pub fn uses_document(&self) -> bool {
        !self.approvals.is_empty()
    }

    fn add(&mut self, Witness { signature, document }: Witness<'_>) {
        if !self.signatures.contains(&signature) {
            self.signatures.push(signature);
            self.approvals.extend(document.into_iter().flat_map(Document::approval_ids).cloned());
        }
    }
}

/// A document is known by its position in [`Question::documents`].
type DocumentId = usize;

struct Prover<'a> {
    question: Question<'a>,
    /// The diffs of each path that needs a signature.
    edits: BTreeMap<&'a str, Vec<(DocumentId, &'a SourceEdit)>>,
    /// Who has signed each document, for each environment and level.
    signers: BTreeMap<(DocumentId, &'a Label, Level), Result<Signers, Shortfall>>,
    /// The documents that sign nothing, each with the path whose diff does not fit.
    misfits: BTreeMap<DocumentId, &'a str>,
    /// The standing approvals that are in force.
    standing: Vec<&'a SignedTerms>,
}

impl<'a> Prover<'a> {
    fn new(question: Question<'a>) -> Self {
        let Question { rules, documents, circumstances, .. } = question;
        let mut standing = Vec::from_iter(question.standing);
        let has_expired = circumstances.time.is_some_and(|time| rules.root.is_expired(time));
        standing.retain(|terms| {
            !has_expired && terms.check(&rules.root, &[], circumstances.time).is_ok()
        });
        let mut prover = Self {
            question,
            edits: BTreeMap::new(),
            signers: BTreeMap::new(),
            misfits: BTreeMap::new(),
            standing,
        };
        for (id, document) in documents.iter().enumerate() {
            for edit in document.edits.iter().filter(|edit| question.is_gated(&edit.path)) {
                prover.edits.entry(&edit.path).or_default().push((id, edit));
            }
            for environment in rules.root.environments() {
                let usual = document.signers(environment, &rules.root, circumstances);
                let highest = document.highest_signers(environment, &rules.root, circumstances);
                prover.signers.insert((id, environment, Level::Usual), usual);
                prover.signers.insert((id, environment, Level::Highest), highest);
            }
        }
        prover.hold_back_waiting_changes();
        prover.find_all_misfits();
        prover
    }

    /// Voiding a document may take away a diff that another one builds on, so this goes in rounds.
    fn find_all_misfits(&mut self) {
        let changes: BTreeMap<&str, &PathChange> =
            self.question.changes.iter().map(|change| (change.path.as_str(), *change)).collect();
        for (id, document) in self.question.documents.iter().enumerate() {
            let mut expected = document.expected_paths().map(String::as_str);
            let unchanged =
                expected.find(|path| !changes.contains_key(path) && self.question.is_gated(path));
            self.misfits.extend(unchanged.map(|path| (id, path)));
        }
        loop {
            let mut found = self.plans_of_misfits();
            for path in self.edits.keys() {
                for document in self.misfits_at(path, changes.get(path).copied()) {
                    found.entry(document).or_insert(*path);
                }
            }
            if found.is_empty() {
                return;
            }
            self.misfits.append(&mut found);
        }
    }

    /// The plans that still count with the decisions about a change which does not fit.
    fn plans_of_misfits(&self) -> BTreeMap<DocumentId, &'a str> {
        let mut plans = BTreeMap::new();
        for (id, path) in &self.misfits {
            let Some(misfit) = self.question.documents.get(*id) else { continue };
            for (plan, document) in self.question.documents.iter().enumerate() {
                if document.lending_change() == Some(misfit.digest)
                    && !self.misfits.contains_key(&plan)
                {
                    plans.insert(plan, *path);
                }
            }
        }
        plans
    }

    /// The approved documents whose diff of a path fits in none of their environments. Each
    /// environment is looked at alone, because each may have signed the change in other steps.
    fn misfits_at(&self, path: &str, change: Option<&PathChange>) -> BTreeSet<DocumentId> {
        let level = self.level_of(path);
        let mut suspects = BTreeSet::new();
        let mut fitting = BTreeSet::new();
        for environment in self.question.rules.root.environments() {
            let edits = self.approved_edits(path, environment, level);
            let misfits = find_misfits(&edits, |edits| {
                change.is_some_and(|change| self.fit(change, edits, environment, level).is_some())
            });
            for (document, _) in edits {
                if misfits.contains(&document) { &mut suspects } else { &mut fitting }
                    .insert(document);
            }
        }
        &suspects - &fitting
    }

    fn level_of(&self, path: &str) -> Level {
        match self.question.rules.need(path) {
            Need::HighestQuorums => Level::Highest,
            Need::Nothing | Need::HarmlessContent | Need::Quorums(_) | Need::AnyQuorum => {
                Level::Usual
            }
        }
    }

    fn prove_path(&self, change: &PathChange) -> Result<Vec<Witness<'a>>, Cause> {
        let rules = self.question.rules;
        match rules.need(&change.path) {
            Need::Nothing => Ok(Vec::new()),
            Need::HarmlessContent => match &change.after {
                Some(file) if !records::is_harmless(&change.path, file) => Err(Cause::NoRecord),
                Some(_) | None => Ok(Vec::new()),
            },
            Need::HighestQuorums => {
                self.prove_in_all(change, &self.environments_of_rule_change(), Level::Highest)
            }
            Need::Quorums(environments) => self.prove_in_all(change, &environments, Level::Usual),
            Need::AnyQuorum => self.prove_in_any(change),
        }
    }

    fn environments_of_rule_change(&self) -> BTreeSet<Label> {
        let Question { rules, changes, .. } = self.question;
        let trust_file = format!("{}{}", rules.prefix, rules::TRUST_FILE);
        let mut changed =
            changes.iter().filter(|change| self.level_of(&change.path) == Level::Highest);
        let only_trust = match (changed.next(), changed.next()) {
            (Some(only), None) if only.path == trust_file => only.texts(),
            _ => None,
        };
        rules::environments_concerned(&rules.root, only_trust)
    }

    fn prove_in_all(
        &self,
        change: &PathChange,
        environments: &BTreeSet<Label>,
        level: Level,
    ) -> Result<Vec<Witness<'a>>, Cause> {
        let mut witnesses = Vec::new();
        for environment in environments {
            let found = self.witnesses(change, environment, level);
            witnesses
                .extend(found.ok_or_else(|| self.cause(&change.path, Some(environment), level))?);
        }
        Ok(witnesses)
    }

    /// One environment is enough. All that have signed are taken, so that their approvals are used up.
    fn prove_in_any(&self, change: &PathChange) -> Result<Vec<Witness<'a>>, Cause> {
        let environments = self.question.rules.root.environments();
        let found = environments.filter_map(|name| self.witnesses(change, name, Level::Usual));
        let witnesses: Vec<Witness<'a>> = found.flatten().collect();
        if witnesses.is_empty() {
            return Err(self.cause(&change.path, None, Level::Usual));
        }
        Ok(witnesses)
    }

    /// What signs a path for an environment; `None` if nothing does.
    fn witnesses(
        &self,
        change: &PathChange,
        environment: &Label,
        level: Level,
    ) -> Option<Vec<Witness<'a>>> {
        let (ids, edits): (Vec<DocumentId>, Vec<&SourceEdit>) =
            self.approved_edits(&change.path, environment, level).into_iter().unzip();
        let fit = self.fit(change, &edits, environment, level)?;
        let mut witnesses: Vec<Witness<'a>> =
            ids.into_iter().filter_map(|id| self.witness(id, environment, level)).collect();
        if let Fit::WithStanding(terms) = fit {
            let signature = Signature {
                name: terms.header.name.to_string(),
                digest: terms.digest,
                is_standing: true,
                allows: terms.header.sources.clone(),
                environment: environment.clone(),
                signers: Signers { people: terms.signers(), is_emergency: false, signed_at: None },
            };
            witnesses.push(Witness { signature, document: None });
        }
        Some(witnesses)
    }

    /// How diffs give a change. In a merge queue, a bot's edit and a signed one can be in the same
    /// file, so a standing approval may allow what the diffs leave.
    fn fit(
        &self,
        change: &PathChange,
        edits: &[&SourceEdit],
        environment: &Label,
        level: Level,
    ) -> Option<Fit<'a>> {
        if change.is_result_of(edits) {
            return Some(Fit::Exact);
        }
        let mut standing = self.standing.clone();
        standing.retain(|terms| terms.header.environment == *environment);
        if level == Level::Highest || standing.is_empty() {
            return None;
        }
        let (remainder, true) = change.remainder_after(edits) else { return None };
        let allowing = standing.into_iter().find(|terms| {
            terms.header.sources.as_ref().is_some_and(|sources| sources.allow(&remainder).is_ok())
        });
        allowing.map(Fit::WithStanding)
    }

    fn approved_edits(
        &self,
        path: &str,
        environment: &Label,
        level: Level,
    ) -> Vec<(DocumentId, &'a SourceEdit)> {
        let mut edits = self.edits.get(path).cloned().unwrap_or_default();
        edits.retain(|(id, _)| self.witness(*id, environment, level).is_some());
        edits
    }

    /// A document, if it fits the change and passes in an environment.
    fn witness(&self, id: DocumentId, environment: &Label, level: Level) -> Option<Witness<'a>> {
        let document =
            *self.question.documents.get(id).filter(|_| !self.misfits.contains_key(&id))?;
        let signature = Signature {
            name: document.name.clone(),
            digest: document.digest,
            is_standing: false,
            allows: None,
            environment: environment.clone(),
            signers: self.signers.get(&(id, environment, level))?.clone().ok()?,
        };
        Some(Witness { signature, document: Some(document) })
    }

    /// Says why a path is not signed in an environment, or in any. This decides nothing.
    fn cause(&self, path: &str, wanted: Option<&Label>, level: Level) -> Cause {
        for (id, _) in self.edits.get(path).into_iter().flatten() {
            let Some(document) = self.question.documents.get(*id) else { continue };
            let name = document.name.clone();
            if let Some(path) = self.misfits.get(id) {
                return Cause::Misfit { document: name, path: (*path).to_owned() };
            }
            let Some(environment) = wanted.or(document.environments.keys().next()) else {
                continue;
            };
            if let Some(Err(shortfall)) = self.signers.get(&(*id, environment, level)).cloned() {
                let environment = environment.clone();
                return Cause::NotApproved { document: name, environment, shortfall };
            }
        }
        Cause::NoDiff
    }
}

/// How signed diffs give the change of a path.
enum Fit<'a> {
    Exact,
    /// They give a part, or there are none, and these terms allow the rest.
    WithStanding(&'a SignedTerms),
}
