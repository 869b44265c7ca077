//! Finds the objects that a cluster still has from the last commit that built. Without them, a change
//! that repairs a build seems to create all its objects.

use std::collections::BTreeMap;

use countersign_core::document::ids::Label;
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::kustomization::first_document;
use countersign_plan::built::marks::{self, Cause};
use countersign_project::config::Config;
use countersign_project::git::ObjectId;
use serde_json::Value;

use crate::diff::BuildDiff;
use crate::{Builds, RenderError};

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
            let lost = breaking.map(BuildDiff::into_unbuilt_files).unwrap_or_default();
            if !lost.is_empty() {
                diff.keep_unchanged(&lost);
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
        let mut records = removed.filter(|text| text.contains("kind: UnknownEffect"));
        records.any(|text| BuildGap::of_side(&parse(text)).is_mistake())
    }

    /// The old files that the new side lacks only because it does not build.
    fn into_unbuilt_files(self) -> BTreeMap<String, String> {
        let mut files = self.before.files;
        match self.failure {
            Some(failure) if failure.before_builds => {}
            Some(_) => files.clear(),
            None => files.retain(|_, text| Cause::of(&parse(text)) == Some(Cause::Unbuilt)),
        }
        files
    }

    fn keep_unchanged(&mut self, lost: &BTreeMap<String, String>) {
        for (path, new) in &self.after.files {
            let is_unchanged = lost.get(path).is_some_and(|old| {
                marks::without_marks(old).is_some_and(|old| Some(old) == marks::without_marks(new))
            });
            // The text of a Secret lacks its values, which may differ.
            if is_unchanged && parse(new).get("kind").is_none_or(|kind| kind != "Secret") {
                self.before.files.entry(path.clone()).or_insert_with(|| new.clone());
            }
        }
    }
}

fn parse(text: &str) -> Value {
    first_document(text.as_bytes()).ok().flatten().unwrap_or_default()
}
