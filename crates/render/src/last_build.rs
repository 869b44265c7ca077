//! Finds the objects that a cluster still has from the last commit that built. Without them, a change
//! that repairs a build seems to create all its objects.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::effect::subject_of;
use countersign_manifest::kustomization::first_document;
use countersign_manifest::object;
use countersign_plan::built::marks::Cause;
use countersign_plan::built::records::{self, Record};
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
        match &self.failure {
            Some(failure) => failure.after_builds,
            None => !self.repaired_applications().is_empty(),
        }
    }

    /// The applications whose files were at fault before the change, as `Kind namespace/name`.
    fn repaired_applications(&self) -> BTreeSet<String> {
        let removed = self.differences().filter_map(|(_, old, new)| old.filter(|_| new.is_none()));
        let mut applications = BTreeSet::new();
        for file in removed.filter(|file| file.contains("kind: UnknownEffect")) {
            let record = parse(file);
            let gap = BuildGap::of_side(&record);
            if gap.is_mistake() {
                applications.insert(gap.application.to_owned());
            }
        }
        applications
    }

    /// If the change breaks a build, the old objects that the new side lacks and the cluster keeps.
    fn into_stranded_paths(self) -> BTreeSet<String> {
        let files = self.before.files.into_iter();
        if let Some(failure) = self.failure {
            return files.filter(|_| failure.before_builds).map(|(path, _)| path).collect();
        }
        let (mut unbuilt, mut left_behind) = (BTreeSet::new(), BTreeSet::new());
        for (path, old) in files.filter(|(path, _)| !self.after.files.contains_key(path)) {
            let manifest = parse(&old);
            if Cause::of(&manifest) == Some(Cause::Unbuilt) {
                unbuilt.insert(path);
            } else if object::identity(&manifest)
                .is_ok_and(|own| Record::of(&own.id()) == Some(Record::Ownership))
            {
                left_behind.insert(path);
            }
        }
        if unbuilt.is_empty() { unbuilt } else { &unbuilt | &left_behind }
    }

    fn keep_unchanged(&mut self, stranded: &BTreeSet<String>, last_build: &Manifests) {
        let repaired = self.repaired_applications();
        let mut kept = BTreeSet::new();
        let mut records = Vec::new();
        for (path, new) in &self.after.files {
            let old = self.before.files.get(path);
            if last_build.files.get(path) != Some(new) || old == Some(new) {
                continue;
            }
            let Ok(resource) = object::identity(&parse(new)) else { continue };
            let subject = subject_of(&resource.kind, &resource.namespace, &resource.name);
            let is_kept = match old {
                // Its broken settings never took effect, so going back to the earlier ones prunes nothing.
                Some(_) => repaired.contains(&subject),
                // The text of a Secret lacks its values, which may differ.
                None => stranded.contains(path) && !resource.is_secret(),
            };
            if is_kept {
                kept.insert(subject);
                self.before.files.insert(path.clone(), new.clone());
            } else if old.is_none() && Record::of(&resource.id()).is_some() {
                records.push((resource.id(), path, new));
            }
        }
        // The gaps and downloads of an application stay with it.
        for (record, path, new) in records {
            let application = records::application_of(&record);
            if application
                .is_some_and(|id| kept.contains(&subject_of(&id.kind, &id.namespace, &id.name)))
            {
                self.before.files.insert(path.clone(), new.clone());
            }
        }
    }
}

fn parse(file: &str) -> Value {
    first_document(file.as_bytes()).ok().flatten().unwrap_or_default()
}
