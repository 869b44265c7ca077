//! Finds what a change newly breaks, so that it will not apply: a build, the values of a chart, or an
//! object. The plan records the findings, and the built-in policy `will_not_apply` judges them.

mod definitions;
mod objects;
mod git_files;
mod sources;
mod unfit_objects;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{
    ApplyError, ApplyErrorCause, Change, ComparedSecret, Effect, PlanWarning,
};
use countersign_manifest::document::operation::Consent;
use countersign_manifest::hook;
use countersign_plan::built::marks::Cause;
use countersign_project::custody::masked::Masker;
use countersign_project::git::Difference;
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

pub use self::git_files::GitFiles;
pub(crate) use self::objects::subject;
use self::sources::Sources;
use crate::gitops::{Demand, forces_replacement, path_of};
use crate::{Manifests, RenderError};

/// One is enough for the verdict, and nobody reads more than these.
const MAX_ERRORS: usize = 100;
/// Programs may print whole objects. Of a long message, this much is kept at each end: Helm names the
/// cause first, and Kustomize last.
const KEPT_CHARS: usize = 250;

/// What the two builds of a target know beyond their objects.
#[derive(Clone, Debug, Default)]
pub struct BuildReport {
    /// What fails only after the change, and is the fault of the files.
    pub(crate) faults: Vec<BuildFault>,
    /// What probably does not work in the edited releases.
    pub(crate) warnings: Vec<PlanWarning>,
    /// Whether a part that the change affects was not built.
    pub(crate) has_gaps: bool,
    /// The texts of the custom resource definitions that the new side deploys.
    pub(crate) definitions: Vec<String>,
    /// The texts of the other objects on the new side, if one of those definitions changes.
    pub(crate) other_objects: Vec<String>,
    /// The built files whose controller deletes an object that it cannot update, and creates it again.
    pub(crate) forced: BTreeSet<String>,
    /// The built files that Argo CD applies on the client's side, unless they ask for the server's.
    pub(crate) applied_by_client: BTreeSet<String>,
    /// By built file, the edited fields that its controller leaves as they are.
    pub(crate) kept_fields: BTreeMap<String, Vec<Pointer>>,
    /// The values of the built Secrets, which no message may have.
    pub(crate) secret_values: BTreeSet<String>,
    /// The applications that were built beyond an outline; `None` if everything was built.
    pub(crate) demand: Option<Demand>,
    /// How the values of the changed Secrets compare.
    pub compared_secrets: Vec<ComparedSecret>,
}

/// Why an application, an overlay or a chart will not be deployed.
#[derive(Clone, Debug)]
pub(crate) struct BuildFault {
    pub(crate) cause: ApplyErrorCause,
    /// Empty for an overlay or a chart that is the whole target.
    pub(crate) application: String,
    /// Untrusted text.
    pub(crate) message: String,
    /// The message with all that a program said, which helps to find the line. It stays out of the
    /// plan: it may quote a Secret, whose values a failed build cannot tell.
    pub(crate) full_message: String,
    /// The files and folders that the failed build reads; `None` for all sources of the target.
    pub(crate) inputs: Option<BTreeSet<String>>,
}

/// Where the objects of a plan come from. The default is for objects that are not in Git.
#[derive(Clone, Debug, Default)]
pub struct Origin {
    /// The repository after the change.
    pub repository: Option<Arc<GitFiles>>,
    /// The changed files that the target reads.
    pub sources: Vec<Difference>,
    /// What the builds found; empty if nothing is built.
    pub report: Arc<BuildReport>,
}

impl Origin {
    /// Whether the old object is deleted before the new one comes, so that no field of it is immutable.
    pub fn recreates(&self, change: &Change) -> bool {
        let object = &*change.after;
        Cause::of(&change.before).is_some_and(Cause::creates_anew)
            || hook::is_made_anew(object)
            || hook::expires(object)
            || forces_replacement(object)
            || self.report.forced.contains(&path_of(object))
    }

    /// Argo CD never asks the API server for strict validation, so only a server-side apply refuses an
    /// unknown field. Source: `newApplyOptions` and `shouldUseServerSideApply` in its gitops-engine.
    fn drops_unknown_fields(&self, object: &Value) -> bool {
        let options = crate::annotation(object, "argocd.argoproj.io/sync-options");
        self.report.applied_by_client.contains(&path_of(object))
            && !options.is_some_and(|options| options.contains("ServerSideApply=true"))
    }

    /// Whether the edit of a field is never sent to the cluster.
    pub fn never_updates(&self, object: &Value, field: &Pointer) -> bool {
        let kept = self.report.kept_fields.get(&path_of(object));
        kept.is_some_and(|kept| kept.iter().any(|outer| field.is_within(outer)))
    }
}

impl BuildReport {
    /// For a target that is built as a whole. `messages` tell of what was wrong before any program ran.
    pub(crate) fn of_folder(
        old: &Result<Manifests, RenderError>,
        new: &Result<Manifests, RenderError>,
        mut messages: Vec<String>,
    ) -> Self {
        if let (Ok(old), Err(error)) = (old, new) {
            let message = error.to_string();
            // `required` in a new chart asks for values that only its users have.
            let lacks_values = old.files.is_empty() && message.contains("execution error at");
            if error.is_refusal() && !lacks_values {
                messages.push(message);
            }
        }
        let faults = messages.into_iter().map(|message| BuildFault {
            cause: ApplyErrorCause::Build,
            application: String::new(),
            full_message: message.clone(),
            inputs: None,
            message,
        });
        Self { faults: faults.collect(), ..Self::default() }
    }

    /// The warnings about the edited releases, without the values of the built Secrets.
    pub fn masked_warnings(&self) -> Vec<PlanWarning> {
        let masker = Masker::with_secrets(self.secret_values.iter().map(String::as_bytes));
        let mut warnings = self.warnings.clone();
        for warning in &mut warnings {
            warning.message = tidy(masker.mask_message(&warning.message).as_str());
        }
        warnings
    }

    /// Takes from the two builds what the checks of objects need.
    #[must_use]
    pub fn with_builds(mut self, before: Manifests, after: Manifests) -> Self {
        self.compared_secrets = crate::hidden_secrets::compare(&before, &after);
        let mut has_changed_definition = false;
        for (path, text) in after.files {
            if text.contains("openAPIV3Schema") {
                has_changed_definition |= before.files.get(&path).is_some_and(|old| *old != text);
                self.definitions.push(text);
            } else {
                self.other_objects.push(text);
            }
        }
        if !has_changed_definition {
            self.other_objects.clear();
        }
        self.secret_values = &before.hidden_values | &after.hidden_values;
        self
    }

    /// Whether the change makes a build fail.
    pub fn has_broken_build(&self) -> bool {
        self.faults.iter().any(|fault| fault.cause == ApplyErrorCause::Build)
    }
}

/// What is wrong with a change.
#[derive(Debug, Default)]
pub struct Findings {
    /// Why it will not apply.
    pub errors: Vec<ApplyError>,
    /// What probably will not work.
    pub warnings: Vec<PlanWarning>,
    /// The Secrets that change less than their digests suggest.
    pub secrets: Vec<ComparedSecret>,
}

/// Why the effect of a plan will not apply; a broken build comes first. With consent to replacements,
/// an immutable field may change.
///
/// # Errors
/// Git or the catalog of schemas cannot be read.
pub fn find(effect: &Effect, origin: &Origin, replace: Consent) -> Result<Findings, WorkflowError> {
    // Other targets validate what they are sent.
    if !effect.target.is_text() || effect.target.is_rules() {
        return Ok(Findings::default());
    }
    let sources = Sources::read(origin, effect.target.folder().unwrap_or_default())?;
    let mut errors = Vec::new();
    for fault in &origin.report.faults {
        let (file, line) = sources.locate_fault(fault)?.unwrap_or_default();
        errors.push(ApplyError {
            cause: fault.cause,
            change: String::new(),
            subject: fault.application.clone(),
            file,
            line,
            message: fault.message.clone(),
        });
    }
    let of_objects = objects::find(effect, origin, &sources, replace)?;
    errors.extend(of_objects.errors);
    errors.sort();
    errors.dedup();
    errors.truncate(MAX_ERRORS);
    let mut warnings = origin.report.warnings.clone();
    warnings.extend(of_objects.warnings);
    warnings.extend(unfit_objects::find(effect, origin)?);
    warnings.sort();
    warnings.dedup();
    warnings.truncate(MAX_ERRORS);

    let masker = Masker::with_secrets(origin.report.secret_values.iter().map(String::as_bytes));
    let messages = errors.iter_mut().map(|error| &mut error.message);
    for message in messages.chain(warnings.iter_mut().map(|warning| &mut warning.message)) {
        *message = tidy(masker.mask_message(message).as_str());
    }
    let mut secrets = origin.report.compared_secrets.clone();
    secrets.retain(|secret| {
        let has_other_keys = !secret.varying_keys.is_empty() || !secret.unchanged_keys.is_empty();
        !secret.values_differ || has_other_keys || secret.becomes_random
    });
    Ok(Findings { errors, warnings, secrets })
}

/// Makes one short line of a message.
fn tidy(message: &str) -> String {
    let mut line = Vec::from_iter(message.split_whitespace()).join(" ");
    let head = line.char_indices().nth(KEPT_CHARS);
    let tail = line.char_indices().nth_back(KEPT_CHARS);
    if let (Some((start, _)), Some((end, _))) = (head, tail)
        && start < end
    {
        line.replace_range(start..end, " ... ");
    }
    line
}
