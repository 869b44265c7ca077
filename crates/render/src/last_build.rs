//! Finds the objects that a cluster still has from the last commit that built. Without them, a change
//! that repairs a build seems to create all its objects.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::effect::subject_of;
use countersign_manifest::document::json::members;
use countersign_manifest::kustomization::first_document;
use countersign_manifest::object;
use countersign_plan::built::marks::Cause;
use countersign_plan::built::records::{self, Record};
use countersign_plan::built::without_built_fields;
use countersign_project::config::Config;
use countersign_project::git::{BranchStep, ObjectId};
use serde_json::Value;

use crate::diff::BuildDiff;
use crate::{Builds, Manifests, RenderError};

/// How many of the latest commits may have broken the build, and how many of the earlier ones that edit its files.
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
        [before, after]: [&ObjectId; 2],
        diff: &mut BuildDiff,
    ) -> Result<(), RenderError> {
        let repaired = diff.repaired_applications();
        if repaired.is_empty() && !diff.failure.as_ref().is_some_and(|failure| failure.after_builds)
        {
            return Ok(());
        }
        let breaking = |earlier: &ObjectId, later: &ObjectId| {
            let change = self.compare(config, environment, target, earlier, later)?;
            Ok::<_, RenderError>(change.filter(|change| change.breaks_any_of(&repaired)))
        };
        let mut files = diff.files_of_broken_builds(&repaired);
        files.extend_from_slice(&self.changed_paths(before, after)?);
        for BranchStep { id, parent, .. } in self.suspects(before, &files) {
            if let Some(earlier) = parent
                && breaking(&earlier, &id)?.is_some()
                && let Some(since) = breaking(&earlier, before)?
            {
                let last_build = self.build(config, environment, target, &earlier)?;
                diff.keep_unchanged(&since.into_stranded_paths(), &repaired, &last_build);
                break;
            }
        }
        Ok(())
    }

    /// The commits that may have broken a build, newest first.
    fn suspects(&self, before: &ObjectId, files: &[String]) -> Vec<BranchStep> {
        let repository = self.repository();
        // A tree has no history.
        let mut steps = repository.branch_steps(before, MAX_EARLIER_COMMITS).unwrap_or_default();
        let Some(oldest) = steps.last().and_then(|step| step.parent.clone()) else { return steps };
        let edits = repository.commits_changing(&oldest, files).unwrap_or_default();
        for commit in edits.iter().rev().take(MAX_EARLIER_COMMITS) {
            steps.extend(repository.branch_steps(commit, 1).unwrap_or_default());
        }
        steps
    }
}

fn gap_records<'f>(files: impl Iterator<Item = &'f String>) -> impl Iterator<Item = Value> {
    files.filter(|file| file.contains("kind: UnknownEffect")).map(|file| parse(file))
}

/// The applications whose files these records find at fault, as `Kind namespace/name`.
fn faulty_applications<'f>(files: impl Iterator<Item = &'f String>) -> BTreeSet<String> {
    let mut applications = BTreeSet::new();
    for record in gap_records(files) {
        let gap = BuildGap::of_side(&record);
        if gap.is_mistake() {
            applications.insert(gap.application.to_owned());
        }
    }
    applications
}

impl BuildDiff {
    fn repaired_applications(&self) -> BTreeSet<String> {
        &faulty_applications(self.before.files.values())
            - &faulty_applications(self.after.files.values())
    }

    /// All that may have broken or mended these applications, or a target that is built as a whole.
    fn files_of_broken_builds(&self, applications: &BTreeSet<String>) -> Vec<String> {
        let mut files = Vec::new();
        if self.failure.is_some() {
            files.extend(self.reads.paths().cloned());
        }
        for record in gap_records(self.before.files.values()) {
            if applications.contains(BuildGap::of_side(&record).application) {
                files.extend(members(&record, "/sources").map(|(path, _)| path.to_owned()));
            }
        }
        // Git takes no empty path for the root.
        files.iter_mut().filter(|path| path.is_empty()).for_each(|root| root.push('.'));
        files
    }

    /// Whether one of these applications, or a target that is built as a whole, is at fault only
    /// after the change. It may be new.
    fn breaks_any_of(&self, applications: &BTreeSet<String>) -> bool {
        if let Some(failure) = &self.failure {
            return failure.before_builds;
        }
        let broken = &faulty_applications(self.after.files.values())
            - &faulty_applications(self.before.files.values());
        !broken.is_disjoint(applications)
    }

    /// For a change that breaks a build, the old objects that the new side lacks and the cluster keeps.
    fn into_stranded_paths(self) -> BTreeSet<String> {
        let files = self.before.files.into_iter();
        let is_kept = |old: &str| {
            let manifest = parse(old);
            let record = object::identity(&manifest).ok().and_then(|own| Record::of(&own.id()));
            Cause::of(&manifest) == Some(Cause::Unbuilt) || record == Some(Record::Ownership)
        };
        let lost = files.filter(|(path, _)| !self.after.files.contains_key(path));
        lost.filter(|(_, old)| self.failure.is_some() || is_kept(old))
            .map(|(path, _)| path)
            .collect()
    }

    fn keep_unchanged(
        &mut self,
        stranded: &BTreeSet<String>,
        repaired: &BTreeSet<String>,
        last_build: &Manifests,
    ) {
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
                // Nothing was built from the broken settings, so going back to the earlier ones prunes nothing.
                Some(old) => {
                    repaired.contains(&subject)
                        && without_built_fields(parse(old)) == without_built_fields(parse(new))
                }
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
