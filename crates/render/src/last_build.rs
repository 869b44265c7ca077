//! Finds the objects that a cluster still has from the last commit that built. Without them, a change
//! that repairs a build seems to create all its objects.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::json::text;
use countersign_manifest::kustomization::first_document;
use countersign_plan::built::marks::Cause;
use countersign_project::config::Config;
use countersign_project::git::ObjectId;
use serde_json::Value;

use crate::diff::BuildDiff;
use crate::{Builds, Manifests, RenderError};

/// How many commits are searched for one that builds.
const MAX_EARLIER_COMMITS: usize = 10;

impl Builds {
    /// Adds to the old side of `diff`, which is the commit `before`, the objects that only its broken
    /// build lacks, and that the new side has unchanged. The result depends on how much history a clone
    /// has, so no plan that people sign can be made of it.
    ///
    /// # Errors
    /// A fault of this machine.
    pub fn recall_last_build(
        &self,
        config: &Config,
        environment: &Label,
        target: &Label,
        before: &ObjectId,
        diff: &mut BuildDiff,
    ) -> Result<(), RenderError> {
        if !diff.repairs_build() {
            return Ok(());
        }
        // A tree has no history.
        let steps = self.repository().branch_steps(before, MAX_EARLIER_COMMITS).unwrap_or_default();
        for earlier in steps.iter().filter_map(|step| step.parent.as_ref()) {
            let breaking = self.compare(config, environment, target, earlier, before)?;
            let stranded = breaking.map(BuildDiff::into_stranded_paths).unwrap_or_default();
            if !stranded.is_empty() {
                diff.keep_unchanged(&stranded, &*self.build(config, environment, target, earlier)?);
                break;
            }
        }
        Ok(())
    }
}

impl BuildDiff {
    fn repairs_build(&self) -> bool {
        if let Some(failure) = &self.failure {
            return failure.after_builds;
        }
        let removed = self.differences().filter_map(|(_, old, new)| old.filter(|_| new.is_none()));
        let mut records = removed.filter(|file| file.contains("kind: UnknownEffect"));
        records.any(|file| BuildGap::of_side(&parse(file)).is_mistake())
    }

    /// If the change breaks a build, the old objects that the new side lacks and the cluster keeps.
    fn into_stranded_paths(self) -> BTreeSet<String> {
        let files = self.before.files.into_iter();
        if let Some(failure) = self.failure {
            return files.filter(|_| failure.before_builds).map(|(path, _)| path).collect();
        }
        let (mut unbuilt, mut left_behind) = (BTreeSet::new(), BTreeSet::new());
        for (path, old) in files.filter(|(path, _)| !self.after.files.contains_key(path)) {
            let object = parse(&old);
            if Cause::of(&object) == Some(Cause::Unbuilt) {
                unbuilt.insert(path);
            } else if is_record(&object) && object.get("leftBehind").is_some() {
                left_behind.insert(path);
            }
        }
        if unbuilt.is_empty() { unbuilt } else { &unbuilt | &left_behind }
    }

    fn keep_unchanged(&mut self, stranded: &BTreeSet<String>, last_build: &Manifests) {
        let mut kept_names = BTreeSet::new();
        let mut records = Vec::new();
        for (path, new) in &self.after.files {
            let Some(old) = last_build.files.get(path) else { continue };
            if self.before.files.contains_key(path) || old != new {
                continue;
            }
            let object = parse(new);
            // The text of a Secret lacks its values, which may differ.
            if stranded.contains(path) && text(&object, "/kind") != "Secret" {
                let parts = ["/kind", "/metadata/namespace", "/metadata/name"];
                kept_names.insert(parts.map(|part| text(&object, part)).join(".").to_lowercase());
                self.before.files.insert(path.clone(), new.clone());
            } else if is_record(&object) {
                records.push((text(&object, "/metadata/name").to_owned(), path, new));
            }
        }
        // The records of gaps and downloads are named after their application.
        for (_, path, new) in records.into_iter().filter(|(name, ..)| kept_names.contains(name)) {
            self.before.files.insert(path.clone(), new.clone());
        }
    }
}

fn is_record(object: &Value) -> bool {
    text(object, "/apiVersion") == "countersign.invalid/v1"
}

fn parse(file: &str) -> Value {
    first_document(file.as_bytes()).ok().flatten().unwrap_or_default()
}
