//! Finds the edits of a pull request that none of its plans is about. Only those can have a standing
//! approval, so that it never overrides what people have rejected or are still reading.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::effect::FileChange;
use countersign_core::document::plan::PlanDocument;

use super::changes::{ChangedFile, PullRequestChanges, TargetName};
use super::cover::{is_exempt, mask_file};
use super::edits::TargetEdits;
use super::owner::owners;
use crate::config::Config;

impl PullRequestChanges {
    /// The edits without a plan, by target. A file is left out if no plan could cover it, or if
    /// several targets share it.
    pub fn unplanned_edits(&self, config: &Config, plans: &[&PlanDocument]) -> Vec<TargetEdits> {
        let mut found: BTreeMap<TargetName, Vec<FileChange>> = BTreeMap::new();
        let mut add = |target: TargetName, path: &str, file: &ChangedFile, is_built| {
            if file.unplannable_reason.is_none() && !is_exempt(file, is_built, config) {
                let edit = mask_file(file).map(|edit| FileChange { path: path.to_owned(), ..edit });
                found.entry(target).or_default().extend(edit);
            }
        };
        for file in &self.files {
            if let [owner] = owners(config, &file.path).as_slice() {
                add((owner.environment.clone(), owner.name.clone()), &owner.path, file, false);
            }
        }
        for (name, built) in &self.built {
            let folder = config.target(&name.0, &name.1).ok().and_then(|one| one.source_folder());
            let prefix = folder.map(|folder| folder.prefix()).unwrap_or_default();
            for file in &built.files {
                add(
                    name.clone(),
                    file.path.strip_prefix(&prefix).unwrap_or(&file.path),
                    file,
                    true,
                );
            }
        }
        // The plan of a cluster stands for all its files, also for those that it shares.
        for file in self.files.iter().filter(|file| !is_exempt(file, false, config)) {
            let all = owners(config, &file.path);
            for owner in all.iter().filter(|_| all.len() > 1) {
                let target = config.target(owner.environment, owner.name);
                if target.is_ok_and(|one| one.as_directory().is_none()) {
                    found.remove(&(owner.environment.clone(), owner.name.clone()));
                }
            }
        }
        for PlanDocument { proposal, effect, .. } in plans {
            let planned: BTreeSet<&String> = effect.files().iter().map(|file| &file.path).collect();
            let name = (proposal.environment.clone(), proposal.target.clone());
            if let Some(files) = found.get_mut(&name) {
                // Only a folder can have several plans.
                files.retain(|file| {
                    effect.target.folder().is_some() && !planned.contains(&file.path)
                });
            }
        }
        let edits = |((environment, target), mut files): (TargetName, Vec<FileChange>)| {
            files.sort_by(|a, b| a.path.cmp(&b.path));
            (!files.is_empty()).then_some(TargetEdits { environment, target, files })
        };
        found.into_iter().filter_map(edits).collect()
    }
}
