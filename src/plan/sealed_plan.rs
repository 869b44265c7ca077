//! Creates and opens plans. A plan is defined by its canonical bytes, and opens only if deriving it
//! again produces the same bytes.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;
use thiserror::Error;

use super::derive::{self, DerivedPlan, ObservedPlan, RelatedFacts};
use super::older_rules;
use crate::document::canonical::{self, CanonicalError};
use crate::document::effect::{Change, Effect, Facts, FileChange};
use crate::document::ids::{Digest, Pointer};
use crate::document::plan::{ApiVersion, PlanDocument, PlanKind, RULES};
use crate::document::proposal::Proposal;
use crate::objects::assessment::{Assessment, ChangeView};
use crate::objects::facts;
use crate::objects::observed::{ObservedChange, RelatedObjects, ResourceList};
use crate::objects::validate::DeriveError;
use crate::target::{FileTexts, ObserveError, Observed};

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
        "plan.json was made by version {found} of the rules; this program reads up to version {RULES}"
    )]
    Rules {
        /// The version in the plan.
        found: String,
    },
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
    document: PlanDocument,
    assessments: Vec<Assessment>,
    order: Vec<String>,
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
        let derives = observed.stack.is_some() || observed.module.is_some();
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
    pub fn make_with_related(
        observed: Observed,
        look: impl FnMut(&BTreeSet<ResourceList>) -> Result<RelatedObjects, ObserveError>,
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
        let Observed {
            proposal, target, mut changes, files, edited, stack, module, masking, ..
        } = observed;
        changes.sort_by_cached_key(|change| change.resource.id());
        let files = match proposal.edit() {
            Some(_) => FileTexts::Edited(edited),
            None => FileTexts::Before(files),
        };
        let basis =
            ObservedPlan { proposal: &proposal, target, changes, files, stack, module, masking };
        let derived = derive::derive(basis, around)?;
        let DerivedPlan { effect, assessments: judgements, order } = derived;
        let (api_version, kind) = (ApiVersion::V1, PlanKind::Plan);
        let document = PlanDocument { api_version, kind, rules: RULES, proposal, effect };
        let bytes = canonical::to_bytes(&document)?;
        let digest = Digest::of(&bytes);
        Ok(Self { bytes, digest, document, assessments: judgements, order })
    }

    /// Opens a plan, checking that its bytes are canonical and that deriving it again gives the
    /// same result. Every reader of a plan relies on this check. A plan made by older rules keeps
    /// its bytes and digest, but its document gets the more severe of the two assessments.
    ///
    /// # Errors
    /// [`OpenError`], which names the first invalid member.
    pub fn open(bytes: Vec<u8>) -> Result<Self, OpenError> {
        let mut document = parse_document(&bytes)?;
        let older = document.rules < RULES;
        let edits = !older && document.proposal.edit().is_some();
        let whole = (older || edits).then(|| document.effect.files.clone());
        let LargeFields { facts, objects, texts } = LargeFields::take(&mut document.effect);
        let Effect { target, changes, files, unread, stack, module, impact, masking, .. } =
            &document.effect;
        let before = || files.iter().map(|file| file.path.clone()).zip(texts).collect();
        let basis = ObservedPlan {
            proposal: &document.proposal,
            target: target.clone(),
            changes: changes.iter().zip(objects).map(to_observed_change).collect(),
            files: match whole {
                Some(files) if edits => FileTexts::Edited(files),
                Some(files) => FileTexts::Signed(files),
                None => FileTexts::Before(before()),
            },
            stack: stack.clone(),
            module: module.clone(),
            masking: masking.clone(),
        };
        let unresolved = impact.unresolved.iter().cloned().collect();
        let facts = facts.unwrap_or_default();
        let unread = unread.clone();
        let derived = derive::derive(basis, |_| Ok(RelatedFacts { facts, unresolved, unread }))?;
        let DerivedPlan { mut effect, assessments: mut judgements, order } = derived;
        let held = LargeFields::take(&mut effect);
        if older {
            older_rules::reconcile(&mut document.effect, &mut effect, &mut judgements)?;
        }
        if effect != document.effect {
            return Err(OpenError::DerivedPlan { at: first_difference(&effect, &document.effect) });
        }
        held.restore(&mut document.effect);
        let digest = Digest::of(&bytes);
        Ok(Self { bytes, digest, document, assessments: judgements, order })
    }

    /// The canonical bytes: `plan.json`.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// SHA-256 of the bytes.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// The parsed document.
    pub fn document(&self) -> &PlanDocument {
        &self.document
    }

    /// Whether older rules made it, so that its document may show a higher risk than its bytes.
    pub fn uses_older_rules(&self) -> bool {
        self.document.rules < RULES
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
    pub(super) fn observed_changes(&self) -> Vec<ObservedChange> {
        let both = |change: &Change| (Arc::clone(&change.before), Arc::clone(&change.after));
        self.document
            .effect
            .changes
            .iter()
            .map(|change| to_observed_change((change, both(change))))
            .collect()
    }

    /// Whether nothing would be changed.
    pub fn is_empty(&self) -> bool {
        let Effect { changes, files, .. } = &self.document.effect;
        // Editing a comment changes a file but no object.
        changes.iter().all(|change| change.actions.is_empty()) && files.is_empty()
    }

    /// The files of a directory target in the order of execution.
    pub fn files_in_order(&self) -> Vec<&FileChange> {
        let files = &self.document.effect.files;
        let named = |path: &String| {
            files.binary_search_by(|file| file.path.cmp(path)).ok().and_then(|at| files.get(at))
        };
        self.order.iter().filter_map(named).collect()
    }
}

/// Parses a plan document, requiring canonical bytes.
fn parse_document(bytes: &[u8]) -> Result<PlanDocument, OpenError> {
    let mut value = canonical::parse_strict(bytes)?;
    let older = older_rules::is_older(&value);
    let known = |rules: &&Value| older || rules.as_u64() == Some(u64::from(RULES));
    if let Some(rules) = value.get("rules").filter(|rules| !known(rules)) {
        let found = rules.to_string();
        canonical::check(bytes)?;
        return Err(OpenError::Rules { found });
    }
    if older {
        older_rules::upgrade(&mut value);
    }
    // A single round trip proves both that the bytes are canonical and that deserialization was not
    // lenient (an array for a struct, an absent option).
    let shaped = serde_json::from_value(value).map_err(CanonicalError::Shape);
    let written = shaped.and_then(|document: PlanDocument| {
        let again = match older {
            true => older_rules::to_original_bytes(&document)?,
            false => canonical::to_bytes(&document)?,
        };
        if again == bytes { Ok(document) } else { Err(CanonicalError::Bytes { at: 0 }) }
    });
    written.or_else(|error| {
        // Prefer the error for non-canonical bytes, which has their position.
        canonical::check(bytes)?;
        Err(error.into())
    })
}

fn to_observed_change(
    (change, (before, after)): (&Change, (Arc<Value>, Arc<Value>)),
) -> ObservedChange {
    ObservedChange {
        operation: change.operation.clone(),
        resource: change.resource.clone(),
        before,
        after,
        preview: change.preview.clone(),
        unknown: change.unknown.clone(),
        replace_paths: change.replace_paths.clone(),
        force: change.force.clone(),
        warnings: change.warnings.clone(),
        without_effect: change.without_effect.clone(),
        guard: change.guard.clone(),
    }
}

/// Large members that a derivation passes through unchanged. They are moved out of an effect to
/// avoid copying and comparing them.
struct LargeFields {
    /// `None` where they are derived, as for a stack.
    facts: Option<Facts>,
    /// `before` and `after` of each change.
    objects: Vec<(Arc<Value>, Arc<Value>)>,
    /// `before` of each file.
    texts: Vec<Option<String>>,
}

impl LargeFields {
    fn take(effect: &mut Effect) -> Self {
        let both = |change: &mut Change| {
            (std::mem::take(&mut change.before), std::mem::take(&mut change.after))
        };
        Self {
            facts: (!effect.derives_facts()).then(|| std::mem::take(&mut effect.facts)),
            objects: effect.changes.iter_mut().map(both).collect(),
            texts: effect.files.iter_mut().map(|file| file.before.take()).collect(),
        }
    }

    fn restore(self, effect: &mut Effect) {
        let Self { facts, objects, texts } = self;
        if let Some(facts) = facts {
            effect.facts = facts;
        }
        for (change, (before, after)) in effect.changes.iter_mut().zip(objects) {
            (change.before, change.after) = (before, after);
        }
        for (file, text) in effect.files.iter_mut().zip(texts) {
            file.before = text;
        }
    }
}

/// The first member in which two documents differ, from `/effect` down.
pub(super) fn first_difference(a: &Effect, b: &Effect) -> Pointer {
    let plain = |effect: &Effect| serde_json::to_value(effect).unwrap_or_default();
    find_difference(&plain(a), &plain(b), &Pointer::default().join("effect"))
}

/// The deepest pointer to the first difference between two values, in document order.
pub(super) fn find_difference(a: &Value, b: &Value, at: &Pointer) -> Pointer {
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
