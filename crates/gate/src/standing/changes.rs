//! Decides whether a plan lies within the terms of a standing approval. Nobody reads such a plan, so
//! everything that it does must be known: updates of named fields of named objects, and no more.
//! Each error says why people are needed, and may quote the plan.

use std::collections::BTreeMap;

use countersign_core::document::ids::{Label, ResourceId};
use countersign_ledger::MAX_STORED_BYTES;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Change, FileChange, PreviewState, Step};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::image::Image;
use countersign_manifest::mask;
use countersign_manifest::object::{display_id, with_default_namespace};
use countersign_manifest::placeholder::UNKNOWN_VALUE;
use countersign_plan::check::directory::{EditedObject, edited_objects};
use countersign_plan::{Plan, diff};
use countersign_project::config::Config;
use countersign_risk::objects::assessment::Assessment;
use serde_json::Value;

use super::Terms;

/// Parts of values that stand for something else: masks, placeholders, ciphertext, what a build could
/// not know, variables and templates.
const HIDDEN: [&str; 7] = [mask::PREFIX, "(secret ", "$secret", "ENC[", UNKNOWN_VALUE, "${", "{{"];

impl Terms {
    /// Checks a whole plan. The gate has compared its target with `config`.
    ///
    /// # Errors
    /// Why people are needed.
    pub fn cover(&self, plan: &Plan, config: &Config) -> Result<(), String> {
        let (proposal, effect) = (&plan.document().proposal, &plan.document().effect);
        let target = config.target(&proposal.environment, &proposal.target).ok();
        let target =
            target.filter(|one| one.as_directory().is_some() || one.as_cluster().is_some());
        let Some(target) = target.filter(|_| effect.target.source_scope().is_none()) else {
            return Err("only changes of Kubernetes objects can be covered".to_owned());
        };
        if target.render_command().is_some() {
            return Err("what a command prints always needs people".to_owned());
        }
        for file in effect.files() {
            updated_objects(file, target.render_settings().is_some())?;
        }
        if !proposal.tracking.is_empty() {
            return Err("the plan does more than update objects".to_owned());
        }
        if effect.changes.is_empty() {
            return Err("no object changes".to_owned());
        }
        if plan.bytes().len() > MAX_STORED_BYTES {
            return Err("the plan is too large for the ledger".to_owned());
        }
        for change in &effect.changes {
            if is_download_record(&change.id) && (config.sign_sources || !self.charts.is_empty()) {
                self.cover_downloads(&change.before, &change.after)?;
            } else {
                self.cover_update(&change.id, &change.before, &change.after)?;
            }
        }
        if let Some(file) = effect.unread.first() {
            let path = &file.path;
            return Err(format!(
                "{path} cannot be read, and mentions a changed object; `exclude` it if it is no manifest"
            ));
        }
        let assessed = || effect.changes.iter().zip(plan.assessments());
        for (change, assessment) in assessed() {
            let name = display_id(&change.id);
            self.cover_risk(change, assessment).map_err(|why| format!("{name} {why}"))?;
        }
        // Terms put no bound on a number, so their signers have not agreed to any limit or timeout.
        if let Some((change, _)) = assessed().find(|(_, found)| found.relaxes_container()) {
            let name = display_id(&change.id);
            return Err(format!("a limit or a probe of {name} changes, which no such rule covers"));
        }
        for (change, assessment) in assessed() {
            let unexamined =
                || format!("no risk rule examines the change of {}", display_id(&change.id));
            if assessment.is_guess() {
                return Err(unexamined());
            }
            // No rule knows what a variable means to its program, so the signers must have named it.
            if assessment.has_unexamined_value() && !self.names_each_value(change) {
                return Err(unexamined() + ", so `--field` has to name each value exactly");
            }
        }
        Ok(())
    }

    /// Checks the edits of a cluster's manifests. Its plan shows only how the cluster changes, and
    /// would not show an edit that the cluster already has. `namespace` is that of objects without one.
    ///
    /// # Errors
    /// Why people are needed.
    pub fn cover_edits(
        &self,
        files: &[FileChange],
        is_built: bool,
        namespace: Option<&Label>,
    ) -> Result<(), String> {
        for file in files {
            for one in updated_objects(file, is_built)? {
                let named =
                    with_default_namespace(&one.resource, namespace).unwrap_or(one.resource);
                self.cover_update(&named.id(), &one.before, &one.after)?;
            }
        }
        Ok(())
    }

    fn cover_update(&self, id: &ResourceId, before: &Value, after: &Value) -> Result<(), String> {
        let name = display_id(id);
        ensure_update(id, before, after)?;
        if !self.names_object(id) {
            return Err(format!("it does not name {name} ({id})"));
        }
        let fields = diff::fields(before, after);
        if fields.is_empty() {
            return Err(format!("no field of {name} changes"));
        }
        for diff::FieldChange { path, before, after } in fields {
            let is_hidden = |value: &Value| {
                let text = value.to_string();
                HIDDEN.iter().any(|mark| text.contains(mark))
            };
            if before.iter().chain(&after).any(is_hidden) {
                return Err(format!("{path} of {name} has a hidden or unknown value"));
            }
            if !self.fields.iter().any(|field| field.allows(&path, before.as_ref(), after.as_ref()))
            {
                let old_text = before.as_ref().and_then(Value::as_str);
                let is_untagged = old_text.is_some_and(|old| Image::parse(old).version.is_none());
                let cause = if path.as_str().ends_with("/image") && is_untagged {
                    ": the old image has no tag, so people approve its first one"
                } else {
                    ""
                };
                return Err(format!("it does not allow this change of {path} in {name}{cause}"));
            }
        }
        Ok(())
    }

    /// Whether every changed field is allowed by more than a pattern or a block that may change freely.
    fn names_each_value(&self, change: &Change) -> bool {
        diff::fields(&change.before, &change.after).iter().all(|changed| {
            let diff::FieldChange { path, before, after } = changed;
            self.fields.iter().any(|field| {
                field.is_specific(path) && field.allows(path, before.as_ref(), after.as_ref())
            })
        })
    }

    /// Another version of a chart can do what our build does not show, such as under a condition that
    /// only the cluster meets. So equal fields are not enough: the signers must have named the chart.
    fn cover_downloads(&self, before: &Value, after: &Value) -> Result<(), String> {
        let (old, new) = (downloads(before), downloads(after));
        if !old.keys().eq(new.keys()) {
            return Err("it downloads from other addresses than before".to_owned());
        }
        let mut changed =
            new.iter().filter(|(address, versions)| old.get(*address) != Some(versions));
        match changed.find(|(address, _)| !self.names_chart(address)) {
            Some((address, _)) => Err(format!("it does not name the chart {address}")),
            None => Ok(()),
        }
    }

    fn cover_risk(&self, change: &Change, assessment: &Assessment) -> Result<(), String> {
        let is_previewed =
            matches!(change.preview.state, PreviewState::Server | PreviewState::Local);
        if change.actions != [Step::Update] || !change.replace_paths.is_empty() {
            Err("is not updated in place".to_owned())
        } else if !is_previewed || assessment.is_in_doubt() || !change.unknown.is_empty() {
            Err("has an effect that is not fully known".to_owned())
        } else if !change.force.is_empty() || !change.without_effect.is_empty() {
            Err("has fields of another manager".to_owned())
        } else if change.class > self.class {
            Err(format!("has class {}, which is above {}", change.class, self.class))
        } else if let Some(flag) = change.flags.difference(&self.flags).next() {
            Err(format!("has the flag {flag}, which it does not list"))
        } else {
            Ok(())
        }
    }
}

/// Whether an object is the record of what an application downloads.
pub(crate) fn is_download_record(id: &ResourceId) -> bool {
    id.group == "countersign.invalid" && id.kind == "RemoteSources"
}

/// The versions and digests in such a record, by address. Its keys are `URL [CHART] [VERSION]`.
fn downloads(record: &Value) -> BTreeMap<String, Vec<(&str, &Value)>> {
    let mut by_address: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for (key, download) in record.get("sources").and_then(Value::as_object).into_iter().flatten() {
        let (source, version) = key.rsplit_once(' ').unwrap_or((key, ""));
        let parts: Vec<&str> = source.split(' ').map(|part| part.trim_end_matches('/')).collect();
        by_address.entry(parts.join("/")).or_default().push((version, download));
    }
    by_address
}

/// The objects that one file updates. A plan has no change for an object that moves to another file,
/// although that file may not be deployed, so each file is examined on its own.
fn updated_objects(file: &FileChange, is_built: bool) -> Result<Vec<EditedObject>, String> {
    let path = &file.path;
    // Helm evaluates templates even inside comments.
    if !is_built && file.before.iter().chain(&file.after).any(|text| text.contains("{{")) {
        return Err(format!("{path} may be a template"));
    }
    let objects = edited_objects(std::slice::from_ref(file), &ResourceRef::clone)?;
    if objects.is_empty() {
        return Err(format!("{path} changes, and none of its objects does"));
    }
    for one in &objects {
        // It may only move between files, so the file is named.
        ensure_update(&one.resource.id(), &one.before, &one.after)
            .map_err(|why| format!("{why} (in {path})"))?;
    }
    Ok(objects)
}

/// Refuses everything but the update of an object that holds no secrets.
fn ensure_update(id: &ResourceId, before: &Value, after: &Value) -> Result<(), String> {
    let name = display_id(id);
    if let Some(path) = edited_file::path_of(id) {
        Err(format!("{path} has an edit of something that is not an object"))
    } else if after.is_null() {
        Err(format!("{name} is deleted"))
    } else if before.is_null() {
        Err(format!("{name} is new"))
    } else if edited_file::is_unknown_effect(id) {
        Err(format!("the effect of {name} is unknown"))
    } else if id.kind.ends_with("Secret") {
        Err(format!("{name} stands for hidden values"))
    } else {
        Ok(())
    }
}
