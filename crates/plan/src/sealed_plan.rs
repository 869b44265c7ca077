//! Creates and opens plans. A plan is defined by its canonical bytes, and opens only if what it
//! runs is consistent. Its risk is assessed again by every reader.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::document::canonical::{self, CanonicalError};
use countersign_core::document::ids::{Digest, Pointer, ResourceId};
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{
    ApplyError, Change, ComparedSecret, Effect, Facts, FileChange, PlanWarning,
};
use countersign_manifest::document::plan::{
    ApiVersion, PACKED_RULES, PlanDocument, PlanKind, RULES, rules_for,
};
use countersign_manifest::document::proposal::Proposal;
use countersign_risk::objects::assessment::{Assessment, ChangeView};
use countersign_risk::objects::facts;
use countersign_risk::objects::observed::{ObservedChange, RelatedObjects, ResourceList};
use countersign_risk::objects::validate::DeriveError;
use countersign_verify::change::{Change as ChangeDocument, ChangeError};
use serde_json::Value;
use thiserror::Error;

use crate::check::{FileTexts, Observed};
use crate::derive::{self, DerivedPlan, ObservedPlan, RelatedFacts};
use crate::live_text::{self, LiveVerdict};
use crate::parse::{self, ParsedPlan};
use crate::risk::{self, RecordedRisk};
use crate::{UnpackError, order, packing};

/// Why no plan can be made from an observation.
#[derive(Debug, Error)]
pub enum MakeError {
    /// The derivation failed.
    #[error("the plan cannot be made")]
    Derive(#[from] DeriveError),
    /// The plan cannot be encoded as canonical JSON.
    #[error("the plan cannot be written")]
    Canonical(#[from] CanonicalError),
}

impl MakeError {
    /// If the input has a part that only resolves at apply time, suggests what to write instead.
    pub fn suggestion(&self) -> Option<&'static str> {
        match self {
            Self::Derive(DeriveError::Unpinned { instead, .. }) => Some(instead),
            Self::Derive(_) | Self::Canonical(_) => None,
        }
    }
}

/// Why bytes are not a valid plan.
#[derive(Debug, Error)]
pub enum OpenError {
    /// Not canonical, or not a plan document.
    #[error("plan.json is not a canonical plan document")]
    Canonical(#[from] CanonicalError),
    /// Made by a newer version of the rules.
    #[error(
        "plan.json was made by version {found} of the rules; this binary reads up to version {RULES}"
    )]
    Rules {
        /// The version in the plan.
        found: String,
    },
    /// A member that stands for others is damaged.
    #[error(transparent)]
    Unpack(#[from] UnpackError),
    /// It is a `change.json`, and invalid.
    #[error(transparent)]
    Change(#[from] ChangeError),
    /// The document contradicts itself.
    #[error("plan.json contradicts itself")]
    Contradiction(#[from] DeriveError),
    /// A derived member differs from its recomputed value.
    #[error("{at} in plan.json does not follow from the rest of it")]
    DerivedPlan {
        /// The first member that differs.
        at: Pointer,
    },
}

/// A sealed plan: its bytes, their digest, and the parsed document.
#[derive(Clone, Debug)]
pub struct Plan {
    bytes: Vec<u8>,
    digest: Digest,
    pub(super) document: PlanDocument,
    /// Present if the bytes are a `change.json`.
    pub(super) change: Option<Arc<ChangeDocument>>,
    assessments: Vec<Assessment>,
    order: Vec<String>,
    recorded: Option<RecordedRisk>,
    live_verdict: Option<LiveVerdict>,
}

impl Plan {
    /// Makes a plan from an observation that already includes its related objects, as for a folder
    /// of manifests or a stack.
    ///
    /// # Errors
    /// [`MakeError`].
    pub fn make(mut observed: Observed) -> Result<Self, MakeError> {
        let surroundings = std::mem::take(&mut observed.other_objects);
        let related = observed.related.take();
        let derives = observed.content.derives_facts();
        Self::seal(observed, |cases| {
            let (surroundings, facts) = match (derives, related) {
                (true, _) => (surroundings, Facts::default()),
                (false, related) => facts::fetch_related_in_folder(cases, surroundings, related),
            };
            let RelatedObjects { unresolved, unread_files, .. } = surroundings;
            Ok(RelatedFacts { facts, unresolved, unread: unread_files })
        })
    }

    /// Makes a plan from an observation of a cluster. `look` lists related objects. It is called
    /// until nothing is missing, and only for what the class and blast radius need.
    ///
    /// # Errors
    /// [`MakeError`].
    pub fn make_with_related<E: std::error::Error + Send + Sync + 'static>(
        observed: Observed,
        look: impl FnMut(&BTreeSet<ResourceList>) -> Result<RelatedObjects, E>,
    ) -> Result<Self, MakeError> {
        Self::seal(observed, |cases| {
            let found = facts::fetch_related(cases, look);
            let (surroundings, facts) =
                found.map_err(|error| DeriveError::Surroundings(Box::new(error)))?;
            let unresolved = surroundings.unresolved;
            Ok(RelatedFacts { facts, unresolved, unread: Vec::new() })
        })
    }

    fn seal(
        observed: Observed,
        around: impl FnOnce(&[ChangeView<'_>]) -> Result<RelatedFacts, DeriveError>,
    ) -> Result<Self, MakeError> {
        let Observed { proposal, target, mut changes, content, masking, .. } = observed;
        changes.sort_by_cached_key(|change| change.resource.id());
        // Opening decides by the proposal how to read the files.
        if proposal.edit().is_some() != matches!(content, Content::Files(FileTexts::Edited(_))) {
            return Err(DeriveError::Target.into());
        }
        let basis = ObservedPlan { proposal: &proposal, target, changes, content, masking };
        let derived = derive::derive(basis, around)?;
        Self::from_derived(rules_for(&proposal), proposal, derived)
    }

    fn from_derived(
        rules: u32,
        proposal: Proposal,
        derived: DerivedPlan,
    ) -> Result<Self, MakeError> {
        let DerivedPlan { effect, assessments, order } = derived;
        let (api_version, kind) = (ApiVersion::V1, PlanKind::Plan);
        let mut document = PlanDocument { api_version, kind, rules, proposal, effect };
        let bytes = packing::to_bytes(&mut document, None)?;
        Ok(Self::new(bytes, document, assessments, order))
    }

    /// The digest is always that of the bytes.
    pub(super) fn new(
        bytes: Vec<u8>,
        document: PlanDocument,
        assessments: Vec<Assessment>,
        order: Vec<String>,
    ) -> Self {
        Self {
            digest: Digest::of(&bytes),
            bytes,
            document,
            change: None,
            assessments,
            order,
            recorded: None,
            live_verdict: None,
        }
    }

    /// Records in a fresh plan why it will not apply, what probably will not work, and how the values
    /// of its Secrets compare.
    ///
    /// # Errors
    /// [`MakeError`].
    pub fn with_findings(
        mut self,
        errors: Vec<ApplyError>,
        warnings: Vec<PlanWarning>,
        secrets: Vec<ComparedSecret>,
    ) -> Result<Self, MakeError> {
        if errors.is_empty() && warnings.is_empty() && secrets.is_empty() {
            return Ok(self);
        }
        self.document.effect.will_not_apply = errors;
        self.document.effect.warnings = warnings;
        self.document.effect.compared_secrets = secrets;
        let bytes = packing::to_bytes(&mut self.document, self.live_verdict.as_ref())?;
        Ok(Self { digest: Digest::of(&bytes), bytes, ..self })
    }

    /// A fresh plan of a cluster without the text that it leaves alone; `None` if it has no such text.
    ///
    /// # Errors
    /// [`MakeError`].
    pub fn without_live_text(&self) -> Result<Option<Self>, MakeError> {
        let Some(derived) = live_text::derive_without(self) else { return Ok(None) };
        let rules = self.document.rules.max(PACKED_RULES);
        Self::from_derived(rules, self.document.proposal.clone(), derived).map(Some)
    }

    /// The plan with the text of these masked objects in place of its markers, assessed again. It is
    /// for checks, and must not be stored.
    ///
    /// # Errors
    /// [`MakeError`].
    pub fn with_live_text(&self, live: &BTreeMap<ResourceId, Value>) -> Result<Self, MakeError> {
        let derived = live_text::derive_with(&self.document, live)?;
        Self::from_derived(self.document.rules, self.document.proposal.clone(), derived)
    }

    /// Adds to the result of [`Plan::without_live_text`] what the policies found with that text.
    ///
    /// # Errors
    /// [`MakeError`].
    pub fn with_live_verdict(mut self, verdict: LiveVerdict) -> Result<Self, MakeError> {
        let bytes = packing::to_bytes(&mut self.document, Some(&verdict))?;
        Ok(Self { digest: Digest::of(&bytes), bytes, live_verdict: Some(verdict), ..self })
    }

    /// What the project's policies found with the live text, if they find something else without it.
    pub fn live_verdict(&self) -> Option<&LiveVerdict> {
        self.live_verdict.as_ref()
    }

    /// Opens a plan, checking that its bytes are canonical and that what it runs follows from its
    /// proposal. Every reader relies on this check. The document gets the reader's own assessment;
    /// [`Plan::recorded_risk`] has the one in the bytes, if it differs.
    ///
    /// # Errors
    /// [`OpenError`], which names the first invalid member.
    pub fn open(bytes: Vec<u8>) -> Result<Self, OpenError> {
        if ChangeDocument::is_meant(&bytes) {
            return Self::of_change(ChangeDocument::parse(&bytes)?);
        }
        let ParsedPlan { mut document, other_flags, live_verdict } = parse::parse(&bytes)?;
        let signed = &mut document.effect;
        // Texts and observed facts are large and pass through unchanged, so they are moved, not copied.
        let files = signed.content.take_files();
        let observes_facts = !signed.content.derives_facts();
        let take_facts =
            |effect: &mut Effect| observes_facts.then(|| std::mem::take(&mut effect.facts));
        let related = RelatedFacts {
            facts: take_facts(signed).unwrap_or_default(),
            unresolved: signed.impact.unresolved.iter().cloned().collect(),
            unread: signed.unread.clone(),
        };
        let file_count = files.len();
        let basis = ObservedPlan {
            proposal: &document.proposal,
            target: signed.target.clone(),
            changes: signed.changes.iter().map(to_observed_change).collect(),
            content: signed.content.clone().map_files(|_| match document.proposal.edit() {
                Some(_) => FileTexts::Edited(files),
                None => FileTexts::Signed(files),
            }),
            masking: signed.masking.clone(),
        };
        let DerivedPlan { mut effect, assessments, order } =
            derive::derive(basis, |_| Ok(related))?;
        let (files, facts) = (effect.content.take_files(), take_facts(&mut effect));
        if files.len() != file_count {
            return Err(DeriveError::Target.into());
        }
        if order::is_valid(&signed.waves, &effect, &document.proposal) {
            effect.waves.clone_from(&signed.waves);
        }
        effect.will_not_apply.clone_from(&signed.will_not_apply);
        effect.warnings.clone_from(&signed.warnings);
        effect.compared_secrets.clone_from(&signed.compared_secrets);
        let mut recorded = None;
        if effect != *signed || !other_flags.is_empty() || document.rules == 1 {
            recorded = Some(RecordedRisk::new(signed, &effect, &other_flags));
            effect.complete &= signed.complete;
            risk::adopt(signed, &effect);
            if effect != *signed {
                return Err(OpenError::DerivedPlan { at: first_difference(&effect, signed) });
            }
        }
        if let Content::Files(kept) = &mut signed.content {
            *kept = files;
        }
        signed.facts = facts.unwrap_or(effect.facts);
        Ok(Self { recorded, live_verdict, ..Self::new(bytes, document, assessments, order) })
    }

    /// The risk that the bytes record, if they differ from [`Plan::document`].
    pub fn recorded_risk(&self) -> Option<&RecordedRisk> {
        self.recorded.as_ref()
    }

    /// The risks that this program finds and the plan does not record. They make it stale.
    pub fn understated(&self) -> &[String] {
        self.recorded.as_ref().map_or(&[], |recorded| &recorded.understated)
    }

    /// How the recorded risk differs from the reader's assessment, for the review.
    pub fn risk_notes(&self) -> &[String] {
        self.recorded.as_ref().map_or(&[], |recorded| &recorded.notes)
    }

    /// The canonical bytes: `plan.json`.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// What the bytes say, as JSON with every member restored. It has the recorded risk.
    ///
    /// # Errors
    /// [`OpenError`], only for nesting beyond the limit.
    pub fn unpacked_bytes(&self) -> Result<Cow<'_, [u8]>, OpenError> {
        if self.document.rules < PACKED_RULES {
            return Ok(Cow::Borrowed(&self.bytes));
        }
        Ok(Cow::Owned(match self.recorded {
            None => canonical::to_exact(&self.document)?,
            Some(_) => canonical::to_exact(&packing::read_unverified(&self.bytes)?)?,
        }))
    }

    /// SHA-256 of the bytes.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// The parsed document.
    pub fn document(&self) -> &PlanDocument {
        &self.document
    }

    /// Returns the bytes and the proposal, and drops the rest.
    pub fn into_proposal(self) -> (Vec<u8>, Proposal) {
        (self.bytes, self.document.proposal)
    }

    /// Why each change has its class, in the order of `effect.changes`.
    pub fn assessments(&self) -> &[Assessment] {
        &self.assessments
    }

    /// The observed members of every change, in the order of `effect.changes`.
    pub fn observed_changes(&self) -> Vec<ObservedChange> {
        self.document.effect.changes.iter().map(to_observed_change).collect()
    }

    /// Whether nothing would be changed.
    pub fn is_empty(&self) -> bool {
        let Effect { changes, content, .. } = &self.document.effect;
        // Editing a comment changes a file but no object.
        changes.iter().all(|change| change.actions.is_empty())
            && content.files().is_empty()
            && self.document.proposal.sources.is_empty()
    }

    /// The files of a directory target in the order of execution.
    pub fn files_in_order(&self) -> Vec<&FileChange> {
        let files = self.document.effect.files();
        let named = |path: &String| {
            files.binary_search_by(|file| file.path.cmp(path)).ok().and_then(|at| files.get(at))
        };
        self.order.iter().filter_map(named).collect()
    }
}

pub(super) fn to_observed_change(change: &Change) -> ObservedChange {
    ObservedChange {
        operation: change.operation.clone(),
        resource: change.resource.clone(),
        before: Arc::clone(&change.before),
        after: Arc::clone(&change.after),
        preview: change.preview.clone(),
        unknown: change.unknown.clone(),
        replace_paths: change.replace_paths.clone(),
        force: change.force.clone(),
        warnings: change.warnings.clone(),
        without_effect: change.without_effect.clone(),
        guard: change.guard.clone(),
    }
}

/// The first member in which two documents differ, from `/effect` down.
pub fn first_difference(a: &Effect, b: &Effect) -> Pointer {
    let plain = |effect: &Effect| serde_json::to_value(effect).unwrap_or_default();
    find_difference(&plain(a), &plain(b), &Pointer::default().join("effect"))
}

/// The deepest pointer to the first difference between two values, in document order.
fn find_difference(a: &Value, b: &Value, at: &Pointer) -> Pointer {
    match (a, b) {
        (Value::Object(a), Value::Object(b)) => {
            let names = a.keys().chain(b.keys().filter(|name| !a.contains_key(*name)));
            let name = names.into_iter().find(|name| a.get(*name) != b.get(*name));
            let Some(name) = name else { return at.clone() };
            let null = Value::Null;
            let (a, b) = (a.get(name).unwrap_or(&null), b.get(name).unwrap_or(&null));
            find_difference(a, b, &at.join(name))
        }
        (Value::Array(a), Value::Array(b)) => {
            let index = a.iter().zip(b).position(|(a, b)| a != b);
            match index.and_then(|index| Some((index, a.get(index)?, b.get(index)?))) {
                Some((index, a, b)) => find_difference(a, b, &at.join(&index.to_string())),
                None => at.join(&a.len().min(b.len()).to_string()),
            }
        }
        _ => at.clone(),
    }
}
