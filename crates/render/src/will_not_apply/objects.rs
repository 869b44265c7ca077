//! Examines the objects of a plan, and those in edited files that no build shows.

use std::collections::BTreeSet;

use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{
    ApplyError, ApplyErrorCause, Change, Effect, PlanWarning, PlanWarningCause, subject_of,
};
use countersign_manifest::document::json::{all_strings, text};
use countersign_manifest::document::operation::Consent;
use countersign_plan::built::records::Record;
use countersign_plan::built::secrets;
use countersign_project::workflow_error::WorkflowError;
use countersign_risk::objects::class::generated_stem;
use serde_json::Value;

use super::definitions::Definitions;
use super::sources::{Place, SourceFile, Sources};
use super::{Findings, Origin};
use crate::gitops::UNKNOWN;
use crate::schema::{self, Form, Mismatch, doubts};

/// Examines the objects of one plan.
struct Examiner<'p> {
    effect: &'p Effect,
    origin: &'p Origin,
    sources: &'p Sources<'p>,
    definitions: Definitions<'p>,
    /// The edited files that are patches; `None` if every object of the plan is final.
    patch_files: Option<BTreeSet<String>>,
    errors: Vec<ApplyError>,
    warnings: Vec<PlanWarning>,
    /// What was found in the plan, so that its source is not reported again.
    seen: BTreeSet<(String, String)>,
    /// The same for warnings, which must not hide an equal error of another object.
    warned: BTreeSet<(String, String)>,
}

pub(super) fn find(
    effect: &Effect,
    origin: &Origin,
    sources: &Sources<'_>,
    replace: Consent,
) -> Result<Findings, WorkflowError> {
    let lacks_objects = origin.report.has_gaps || effect.target.source_scope().is_some();
    let patch_files = if lacks_objects {
        Some(sources.patch_files()?.unwrap_or_default())
    } else if effect.target.unrendered_folder().is_some() {
        sources.patch_files()?
    } else {
        None
    };
    let mut examiner = Examiner {
        effect,
        origin,
        sources,
        definitions: Definitions::new(effect, origin),
        patch_files,
        errors: Vec::new(),
        warnings: Vec::new(),
        seen: BTreeSet::new(),
        warned: BTreeSet::new(),
    };
    for change in effect.changes.iter().filter(|change| writes_object(change)) {
        examiner.examine_change(change, replace)?;
    }
    effect.changes.iter().try_for_each(|change| examiner.examine_identities(change))?;
    for file in &sources.files {
        let is_unrendered =
            lacks_objects && may_be_unrendered(effect, &file.path) && !sources.is_of_test(file)?;
        // A plan has no values of Secrets, so those are always examined in their sources.
        if is_unrendered || file.mentions("stringData") {
            examiner.examine_file(file, is_unrendered)?;
        }
    }
    Ok(Findings { errors: examiner.errors, warnings: examiner.warnings, secrets: Vec::new() })
}

/// Whether a plan with gaps may lack the objects of a source. If it has them, they are judged as the
/// build leaves them, and not as they are written.
fn may_be_unrendered(effect: &Effect, path: &str) -> bool {
    let mut records = effect.gap_records();
    !effect.target.is_entry_point()
        || records.any(|record| BuildGap::of_side(&record.after).reads(path))
}

/// Whether an application has fewer reasons not to build after the change than before it.
fn narrows_gap(effect: &Effect) -> bool {
    effect.gap_records().any(|record| BuildGap::trend(record).is_lt())
}

fn writes_object(change: &Change) -> bool {
    !change.actions.is_empty()
        && !change.after.is_null()
        && change.id.group != edited_file::GROUP
        && Record::of(&change.id).is_none()
}

impl Examiner<'_> {
    fn examine_change(&mut self, change: &Change, replace: Consent) -> Result<(), WorkflowError> {
        let object = &*change.after;
        let form = self.form_of_object(object);
        let mut refusals = self.refusals(earlier_version(self.effect, change), object, form)?;
        // A build appends this to the prefix of a generated name, and here there is no prefix.
        if text(object, "/metadata/name") == format!("{UNKNOWN}suffix") && is_for_a_cluster(object)
        {
            if change.before.is_null() {
                refusals.push(missing_name());
            } else {
                self.warn(object, "is shown under a placeholder", vec![missing_name()]);
            }
        }
        if replace == Consent::Refused && form != Form::Patch && !self.origin.recreates(change) {
            let changed = change.replace_paths.iter().filter(|path| is_known_at(object, path));
            let changed = changed.filter(|path| !self.origin.never_updates(object, path));
            refusals.extend(changed.map(|path| immutable_field(path, &change.before)));
            refusals.extend(schema::moved_volume(&change.before, object));
            if change.replace_paths.is_empty() && self.edits_immutable_secret(change) {
                let field = if object.get("stringData").is_some() { "stringData" } else { "data" };
                refusals.push(immutable_field(&Pointer::default().join(field), &change.before));
            }
        }
        if self.may_be_unedited(change) && narrows_gap(self.effect) {
            // The cluster accepts such a file, and may have had it all along.
            let files = schema::syntax_errors(&Value::Null, object);
            refusals.retain(|refusal| files.iter().all(|file| file.pointer != refusal.pointer));
            self.warn(object, "may have been like this before", files);
        }
        for mut refusal in refusals {
            self.seen.insert(refusal.stable_key());
            if refusal.message == schema::UNKNOWN_FIELD && self.origin.drops_unknown_fields(object)
            {
                ApplyError::DROPPED_FIELD.clone_into(&mut refusal.message);
            }
            let place = self.sources.locate_field(object, &refusal.pointer);
            let place = place.filter(|_| !self.may_be_unedited(change));
            self.errors.push(error(object, change.id.to_string(), &refusal, place));
        }
        Ok(())
    }

    /// The values of a built Secret are in no field of the plan, so only digests tell that they change.
    fn edits_immutable_secret(&self, change: &Change) -> bool {
        // Ciphertext also changes when equal values are encrypted anew.
        if change.before.get("immutable") != Some(&Value::Bool(true))
            || change.after.get("sops").is_some()
        {
            return false;
        }
        match secrets::comparison(&self.origin.report.compared_secrets, change) {
            Some(secret) => secret.values_differ,
            None => {
                secrets::have_key_digests(change)
                    && !secrets::changed_keys(&change.before, &change.after).is_empty()
            }
        }
    }

    /// Whether an object may seem new only because its build failed before, and no edited file has its kind.
    fn may_be_unedited(&self, change: &Change) -> bool {
        let had_gap =
            |other: &Change| edited_file::is_unknown_effect(&other.id) && !other.before.is_null();
        change.before.is_null()
            && (BuildGap::of_target(&self.effect.target).is_some()
                || self.effect.changes.iter().any(had_gap))
            && !self
                .sources
                .files
                .iter()
                .any(|file| file.mentions(&format!("kind: {}", change.id.kind)))
    }

    /// A manifest without a valid name or an `apiVersion` is no object of the plan, but a part of its file.
    fn examine_identities(&mut self, file: &Change) -> Result<(), WorkflowError> {
        let old = edited_file::other_documents(&file.id, &file.before);
        for object in edited_file::other_documents(&file.id, &file.after) {
            if old.iter().any(|old| is_same_object(old, object)) {
                continue;
            }
            // The name of a patch can be a pattern, or of no importance.
            let may_be_patch = self.effect.target.is_edits()
                || self.patch_files.as_ref().is_some_and(|patches| !patches.is_empty());
            if let Some(refusal) = missing_identity(object).filter(|_| !may_be_patch) {
                let place = self.sources.locate_field(object, &refusal.pointer);
                self.errors.push(error(object, String::new(), &refusal, place));
            }
            if !is_for_a_cluster(object) || self.form_of_object(object) == Form::Patch {
                continue;
            }
            let mut refusals = Vec::new();
            if schema::is_known(object) {
                refusals = self.refusals(&Value::Null, object, Form::Base)?;
                refusals.retain(|refusal| refusal.pointer.as_str().starts_with("/metadata/name"));
            } else if object.get("apiVersion").is_none() && !self.effect.target.is_edits() {
                refusals.push(missing_field("apiVersion"));
            } else if !self.effect.target.is_edits() {
                // A kind such as `Configmap` makes no object either.
                refusals = self.refusals(&Value::Null, object, Form::Base)?;
                // A plain directory may have the files of other tools, with other rules for names.
                let is_deployed = self.effect.target.is_entry_point();
                refusals.retain(|refusal| match refusal.pointer.as_str() {
                    "/metadata/name" => is_deployed,
                    pointer => pointer == "/kind",
                });
            }
            for refusal in refusals {
                let documents = self.sources.documents_of(object);
                let place =
                    documents.first().map(|(source, at)| source.place_of(at, &refusal.pointer));
                self.errors.push(error(object, String::new(), &refusal, place));
                self.seen.insert(refusal.stable_key());
            }
        }
        Ok(())
    }

    fn examine_file(&mut self, file: &SourceFile, all_kinds: bool) -> Result<(), WorkflowError> {
        let (old_documents, form) = (file.old_documents(), self.form_of(file));
        for document in file.documents() {
            let object = &document.value;
            let mut olds = old_documents.iter().map(|old| &old.value);
            let before = olds.find(|old| is_same_object(old, object)).unwrap_or(&Value::Null);
            let refusals = if before == object || !is_for_a_cluster(object) {
                continue;
            } else if text(object, "/kind") == "Secret" {
                // The other messages quote values.
                schema::syntax_errors(before, object)
            } else if !all_kinds {
                continue;
            } else if object.get("apiVersion").is_some() {
                self.refusals(before, object, form)?
            } else if form == Form::Base && !self.effect.target.is_edits() {
                let had_one = before.is_null() || before.get("apiVersion").is_some();
                Vec::from_iter(had_one.then(|| missing_field("apiVersion")))
            } else {
                continue;
            };
            for refusal in refusals.iter().filter(|new| !self.seen.contains(&new.stable_key())) {
                let place = file.place_of(document, &refusal.pointer);
                self.errors.push(error(object, String::new(), refusal, Some(place)));
            }
        }
        Ok(())
    }

    fn refusals(
        &mut self,
        before: &Value,
        after: &Value,
        form: Form,
    ) -> Result<Vec<Mismatch>, WorkflowError> {
        if !is_for_a_cluster(after) {
            return Ok(Vec::new());
        }
        let definitions = self.definitions.of(after)?;
        let is_unknown = definitions.is_empty() && !schema::is_known(after);
        let mut refusals = schema::refusals(before, after, form, definitions);
        let lacks_selector =
            |fault: &Mismatch| fault.is_omission && fault.pointer.as_str() == "/spec/selector";
        if form != Form::Final
            && refusals.new.iter().any(lacks_selector)
            && self.sources.have_generated_selectors()?
        {
            refusals.new.retain(|fault| !lacks_selector(fault));
        }
        let is_of_namespace = |fault: &Mismatch| fault.pointer.as_str() == namespace_field(after);
        if form != Form::Final
            && refusals.new.iter().any(is_of_namespace)
            && self.sources.have_generated_namespace()?
        {
            refusals.new.retain(|fault| !is_of_namespace(fault));
        }
        if is_unknown {
            // The cluster may have other definitions than this program knows, so these only warn.
            let mut mismatches = schema::introduced_in_controller_kind(before, after);
            let has_new_version = before.get("apiVersion") != after.get("apiVersion");
            if has_new_version && form != Form::Patch && refusals.new.is_empty() {
                let others = self.effect.changes.iter();
                let versions = others.map(|other| text(&other.after, "/apiVersion"));
                mismatches.extend(doubts::doubtful_version(after, versions));
            }
            self.warn(after, "probably will not apply", mismatches);
            // In a file that no target reads, a kind without a schema may be the settings of any tool.
            if self.effect.target.is_edits() {
                return Ok(Vec::new());
            }
        }
        self.warn(after, "a rule grants nothing", doubts::idle_rules(before, after));
        self.warn(after, "the edited field is invalid, as it was before", refusals.edited);
        Ok(refusals.new)
    }

    fn warn(&mut self, object: &Value, effect: &str, mismatches: Vec<Mismatch>) {
        for mismatch in mismatches {
            if self.warned.insert(mismatch.stable_key()) {
                self.warnings.push(warning(object, effect, &mismatch));
            }
        }
    }

    fn form_of_object(&self, object: &Value) -> Form {
        match &self.patch_files {
            None => Form::Final,
            Some(patches) if patches.is_empty() => Form::Base,
            Some(_) => {
                let documents = self.sources.documents_of(object);
                let is_patch = documents.iter().any(|(file, _)| self.form_of(file) == Form::Patch);
                if is_patch { Form::Patch } else { Form::Base }
            }
        }
    }

    fn form_of(&self, file: &SourceFile) -> Form {
        let is_patch =
            self.patch_files.as_ref().is_some_and(|patches| patches.contains(&file.path));
        if is_patch { Form::Patch } else { Form::Base }
    }
}

/// The field that the `namespace` of a kustomization overwrites.
fn namespace_field(object: &Value) -> &'static str {
    if text(object, "/kind") == "Namespace" { "/metadata/name" } else { "/metadata/namespace" }
}

/// The object before the change. A generator names a ConfigMap after its content, so that one has its
/// earlier version under another suffix.
fn earlier_version<'e>(effect: &'e Effect, change: &'e Change) -> &'e Value {
    if !change.before.is_null() || change.id.kind != "ConfigMap" {
        return &change.before;
    }
    let is_predecessor = |old: &&Change| {
        old.after.is_null()
            && old.id.kind == change.id.kind
            && old.id.namespace == change.id.namespace
            && stem(&old.id) == stem(&change.id)
    };
    &effect.changes.iter().find(is_predecessor).unwrap_or(change).before
}

fn stem(id: &ResourceId) -> &str {
    generated_stem(id).unwrap_or(&id.name)
}

/// A placeholder of the build can change while the value that it stands for does not.
fn is_known_at(object: &Value, pointer: &Pointer) -> bool {
    let value = object.pointer(pointer.as_str()).unwrap_or(&Value::Null);
    !all_strings(value).any(|text| text.contains(UNKNOWN))
}

/// Kustomize, its plugins and other tools keep their own settings in the shape of objects.
fn is_for_a_cluster(document: &Value) -> bool {
    let api_version = text(document, "/apiVersion");
    let annotations = document.pointer("/metadata/annotations").unwrap_or(&Value::Null);
    let is_local = ["config.kubernetes.io/local-config", "config.kubernetes.io/function"]
        .iter()
        .any(|name| annotations.get(name).is_some());
    !text(document, "/kind").is_empty()
        && !text(document, "/metadata/name").is_empty()
        && api_version != "builtin"
        && !api_version.contains(".config.k8s.io/")
        && !is_local
}

fn is_same_object(old: &Value, new: &Value) -> bool {
    let identity = ["/kind", "/metadata/namespace", "/metadata/name"];
    identity.iter().all(|field| text(old, field) == text(new, field))
}

fn immutable_field(pointer: &Pointer, before: &Value) -> Mismatch {
    // A claim without a class can get one, but most clusters have given it their default.
    let may_be_unset =
        pointer.as_str() == "/spec/storageClassName" && before.pointer(pointer.as_str()).is_none();
    let condition = if may_be_unset { " if the claim has another class by default" } else { "" };
    Mismatch {
        pointer: pointer.clone(),
        message: format!("is immutable, so the API server refuses the update{condition}"),
        hint: "give the object a new name, or have it deleted and created again".to_owned(),
        is_omission: false,
    }
}

fn missing_identity(object: &Value) -> Option<Mismatch> {
    let has = |field| object.pointer(field).is_some();
    if has("/apiVersion")
        && has("/metadata/name")
        && !has("/kind")
        && !text(object, "/apiVersion").contains(".config.k8s.io/")
    {
        return Some(missing_field("kind"));
    }
    lacks_name(object).then(missing_name)
}

/// Whether an object of a built-in kind has no name, or one that YAML reads as a number or a boolean.
fn lacks_name(object: &Value) -> bool {
    // A template such as `{{ name }}` reads as a map.
    let is_template = object.pointer("/metadata/name").is_some_and(Value::is_object);
    schema::is_known(object)
        && !is_template
        && !text(object, "/kind").ends_with("List")
        && text(object, "/metadata/name").is_empty()
        && text(object, "/metadata/generateName").is_empty()
}

fn missing_name() -> Mismatch {
    Mismatch {
        pointer: Pointer::default().join("metadata").join("name"),
        message: "is empty or not a string".to_owned(),
        hint: "set it, in quotes if it looks like a number or a boolean".to_owned(),
        is_omission: true,
    }
}

fn missing_field(name: &str) -> Mismatch {
    Mismatch {
        pointer: Pointer::default().join(name),
        message: "missing required field".to_owned(),
        hint: "every object has one".to_owned(),
        is_omission: true,
    }
}

fn error(object: &Value, change: String, refusal: &Mismatch, place: Option<Place>) -> ApplyError {
    let (file, line) = place.unwrap_or_default();
    let subject = subject(object);
    let message = describe(refusal);
    ApplyError { cause: ApplyErrorCause::Object, change, subject, file, line, message }
}

/// A mismatch that the cluster may tolerate.
pub(super) fn warning(object: &Value, effect: &str, mismatch: &Mismatch) -> PlanWarning {
    PlanWarning {
        cause: PlanWarningCause::SchemaMismatch,
        subject: subject(object),
        message: format!("{effect}: {}", describe(mismatch)),
    }
}

pub(crate) fn subject(object: &Value) -> String {
    let [kind, namespace, name] =
        ["/kind", "/metadata/namespace", "/metadata/name"].map(|field| text(object, field));
    subject_of(kind, namespace, name)
}

fn describe(Mismatch { pointer, message, hint, .. }: &Mismatch) -> String {
    format!("{pointer}: {message} ({hint})")
}
