//! Adds an applied plan to the record.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Digest, Label, ResourceId};
use countersign_core::instant::Instant;
use countersign_manifest::document::effect::{Change, TargetIdentity};
use countersign_manifest::document::operation::{Action, Operation};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::receipt::{Fate, Outcome, Receipt, ReceiptItem};
use countersign_manifest::template::diff::stack_ref;
use countersign_manifest::template::nested;
use countersign_manifest::{Limits, mask, read, secret_values};
use countersign_plan::built::marks::without_marks;
use countersign_project::config::Target;
use countersign_project::custody::masked::Masker;
use countersign_project::files::line_endings::crlf_to_lf;

use super::object::AppliedChange;
use super::{
    AppliedModule, AppliedObject, AppliedStack, Entry, Group, MODULE_KEY, Record, RecordError,
    State, WrittenObject,
};

/// A plan, and how much of it was applied.
#[derive(Clone, Debug)]
pub struct AppliedPlan<'p> {
    plan: &'p PlanDocument,
    digest: Digest,
    at: Instant,
    /// The items that were written; `None` if the whole plan was applied.
    only: Option<BTreeSet<&'p str>>,
    /// `None` if the apply itself recorded nothing.
    objects: Option<&'p BTreeMap<String, WrittenObject>>,
}

impl<'p> AppliedPlan<'p> {
    /// A plan that was applied in full.
    pub fn whole(plan: &'p PlanDocument, digest: Digest, at: Instant) -> Self {
        Self { plan, digest, at, only: None, objects: None }
    }

    /// A plan, as far as its receipt says that it was applied.
    pub fn by_receipt(plan: &'p PlanDocument, digest: Digest, receipt: &'p Receipt) -> Self {
        let is_whole = matches!(receipt.outcome, Outcome::Applied | Outcome::NotReady);
        let only = (!is_whole).then(|| written(receipt).map(|one| one.item.as_str()).collect());
        Self { only, ..Self::whole(plan, digest, receipt.finished_at) }
    }

    /// Adds what only the apply knows about the objects that it wrote.
    #[must_use]
    pub fn with_objects(self, objects: &'p BTreeMap<String, WrittenObject>) -> Self {
        Self { objects: Some(objects), ..self }
    }

    fn includes(&self, item: &str) -> bool {
        self.only.as_ref().is_none_or(|only| only.contains(item))
    }

    fn entry(&self, state: State) -> Entry {
        Entry { plan: self.digest, name: Some(self.plan.proposal.name.clone()), at: self.at, state }
    }

    /// The changes that were applied, each with its operation.
    fn changes(&self) -> impl Iterator<Item = (String, &'p Change, &'p Operation)> {
        let operations: BTreeMap<&Label, &Operation> =
            self.plan.proposal.operations.iter().map(|one| (&one.id, one)).collect_map();
        let all = self.plan.effect.changes.iter().filter_map(move |change| {
            Some((change.id.to_string(), change, *operations.get(&change.operation)?))
        });
        all.filter(|(key, ..)| self.includes(key))
    }

    fn object(&self, old: Option<&Entry>, change: &Change, action: &Action) -> AppliedObject {
        let applied = AppliedChange {
            change,
            action,
            tracking: &self.plan.proposal.tracking,
            masking: &self.plan.effect.masking,
            written: self.objects.and_then(|objects| objects.get(&change.id.to_string())),
            is_replayed: self.objects.is_none()
                || old.is_some_and(|old| matches!(old.state, State::Unknown(_))),
        };
        AppliedObject::after(old.and_then(Entry::object).cloned(), &applied)
    }

    /// The stack or root module, which changes as a whole, with its key. Its state is `None` if it
    /// was deleted.
    fn unit(&self) -> Option<(String, Option<State>)> {
        let effect = &self.plan.effect;
        match &self.plan.proposal.operations.first()?.action {
            Action::Stack(body) => {
                let stack = effect.stack()?;
                let mut parameters = stack.parameters.clone();
                parameters.retain(|_, value| !value.is_null() && !mask::occurs_in(value));
                let state =
                    AppliedStack { body: body.clone(), parameters, tags: stack.tags.clone() };
                let state = (!body.template.is_null()).then_some(State::Stack(state));
                Some((stack_ref(&body.name).id().to_string(), state))
            }
            Action::Module(body) => {
                let is_whole = body.targets.is_empty() && !body.refresh_only;
                let inputs = effect.module().filter(|_| is_whole).map(AppliedModule::inputs_of);
                let (variables, inputs) = (body.variables.clone(), inputs.unwrap_or_default());
                let is_gone = body.destroy && is_whole;
                let state =
                    (!is_gone).then_some(State::Module(AppliedModule { variables, inputs }));
                Some((MODULE_KEY.to_owned(), state))
            }
            Action::Apply(_) | Action::Patch(_) | Action::Delete(_) | Action::Edit(_) => None,
        }
    }
}

/// Committed text may be in a plan, but more people can read a ledger than a repository.
fn holds_secret(text: &str) -> bool {
    let masker = Masker::with_secrets([]);
    let documents = read::documents(text, &Limits::default()).unwrap_or_default();
    masker.mask_source(text, Vec::new()).as_str() != text
        || documents.iter().any(|one| masker.mask_value(&one.value) != one.value)
}

fn written(receipt: &Receipt) -> impl Iterator<Item = &ReceiptItem> {
    receipt.items.iter().filter(|one| matches!(one.fate, Fate::Written | Fate::AlreadyWritten))
}

impl Record {
    /// Records a plan.
    ///
    /// # Errors
    /// [`RecordError::Entry`].
    pub fn add(&mut self, applied: &AppliedPlan<'_>) -> Result<(), RecordError> {
        match applied.plan.effect.target {
            TargetIdentity::Kubernetes { .. } => self.add_objects(applied),
            TargetIdentity::Directory { .. } => self.add_files(applied),
            TargetIdentity::Cloudformation { .. } | TargetIdentity::Opentofu { .. } => {
                self.add_unit(applied)
            }
            TargetIdentity::Source { .. } => Ok(()),
        }
    }

    fn add_objects(&mut self, applied: &AppliedPlan<'_>) -> Result<(), RecordError> {
        for (key, change, operation) in applied.changes() {
            // Hooks are not part of what is deployed.
            if change.after.is_null() || operation.hook.is_some() {
                self.entries.remove(&key);
                continue;
            }
            let object = applied.object(self.get(&key)?.as_ref(), change, &operation.action);
            self.insert(key, &applied.entry(State::Object(Box::new(object))))?;
        }
        for id in applied.plan.proposal.tracking.forgets.iter().filter(|_| applied.only.is_none()) {
            self.entries.remove(&id.to_string());
        }
        Ok(())
    }

    fn add_files(&mut self, applied: &AppliedPlan<'_>) -> Result<(), RecordError> {
        let renumbered = |text: &String| {
            let documents = read::documents(text, &Limits::default()).ok()?;
            secret_values::renumber(text, &documents).ok()?
        };
        for file in applied.plan.effect.files().iter().filter(|file| applied.includes(&file.path)) {
            let masked = file.after.as_ref().filter(|text| text.contains("(secret "));
            let text = masked.and_then(renumbered).or_else(|| file.after.clone());
            let state = match text {
                Some(text) if holds_secret(&text) => {
                    // Nobody could take the marks of a build out of a digest.
                    let has_marks = applied.plan.effect.target.is_entry_point();
                    let text = if has_marks { without_marks(&text).unwrap_or(text) } else { text };
                    State::SecretFile(Digest::of(&crlf_to_lf(text.into_bytes())))
                }
                text => State::File(text),
            };
            self.insert(file.path.clone(), &applied.entry(state))?;
        }
        Ok(())
    }

    fn add_unit(&mut self, applied: &AppliedPlan<'_>) -> Result<(), RecordError> {
        match applied.unit().filter(|_| applied.only.is_none()) {
            // A part of a module says less than the last whole one.
            Some((key, Some(State::Module(part))))
                if part.inputs.is_empty() && self.contains(&key) => {}
            Some((key, Some(state))) => self.insert(key, &applied.entry(state))?,
            Some((key, None)) => drop(self.entries.remove(&key)),
            None => {}
        }
        Ok(())
    }

    /// Records the items of a receipt whose plan is not at hand.
    ///
    /// # Errors
    /// [`RecordError::Entry`].
    pub fn add_receipt(
        &mut self,
        plan: Digest,
        receipt: &Receipt,
        target: &Target,
    ) -> Result<(), RecordError> {
        for ReceiptItem { item, digest, .. } in written(receipt) {
            let (id, digest) = (item.parse::<ResourceId>().ok(), digest.parse::<Digest>().ok());
            let (key, is_own) = match (target, id.filter(|id| target.covers(id))) {
                (Target::Directory(_), _) | (Target::Kubernetes(_), Some(_)) => {
                    (item.clone(), true)
                }
                (Target::Cloudformation(_), Some(id)) if id.namespace.is_empty() => {
                    (item.clone(), true)
                }
                (Target::Cloudformation(_), Some(id)) if !nested::is_nested(&id.namespace) => {
                    (stack_ref(&id.namespace).id().to_string(), false)
                }
                (Target::Opentofu(_), Some(_)) => (MODULE_KEY.to_owned(), false),
                (Target::Kubernetes(_) | Target::Cloudformation(_) | Target::Opentofu(_), _) => {
                    continue;
                }
            };
            let (at, state) = (receipt.finished_at, State::Unknown(digest.filter(|_| is_own)));
            match (digest, is_own) {
                (None, true) => drop(self.entries.remove(&key)),
                (None, false) if !self.contains(&key) => {}
                _ => self.insert(key, &Entry { plan, name: None, at, state })?,
            }
        }
        Ok(())
    }

    /// Whether a plan that changes nothing in a cluster or stack would change the record: it accepts
    /// what somebody else changed, or makes objects members.
    ///
    /// # Errors
    /// [`RecordError::Entry`].
    pub fn is_changed_by(&self, applied: &AppliedPlan<'_>) -> Result<bool, RecordError> {
        if let Some((key, new)) = applied.unit() {
            return Ok(match (self.get(&key)?.map(|old| old.state), new) {
                (Some(State::Stack(old)), Some(State::Stack(new))) => {
                    (old.body.template, old.parameters, old.tags)
                        != (new.body.template, new.parameters, new.tags)
                }
                (old, _) => matches!(old, Some(State::Unknown(_))),
            });
        }
        let has_members = Group::of_plan(&applied.plan.proposal.tracking).is_some();
        for (key, change, operation) in applied.changes().filter(|(.., one)| one.hook.is_none()) {
            let old = self.get(&key)?;
            let is_changed = match old.as_ref().map(Entry::object) {
                None => has_members,
                Some(None) => true,
                Some(Some(known)) => {
                    applied.object(old.as_ref(), change, &operation.action).differs_from(known)
                }
            };
            if is_changed {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
