//! Finds the edited files from which Kustomize makes Secrets.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};

use countersign_manifest::kustomization::{first_document, generator_inputs, resolve, split};
use countersign_project::config::Config;
use countersign_project::git::ObjectId;

use super::text_change::read_contents;
use super::{ChangeSet, RequestError, WorkTree};

pub(super) const GENERATOR: &str = "secretGenerator";
const KUSTOMIZATIONS: [&str; 3] = ["*kustomization.yaml", "*kustomization.yml", "*Kustomization"];

/// Paths with their texts.
type Kustomizations = Arc<[(String, String)]>;

/// The kustomizations with a generator that both sides of a change have. A search reads all trees of a commit,
/// so a walk through history passes this on from one change to the next.
#[derive(Debug)]
pub(super) struct LastSearch {
    sides: [ObjectId; 2],
    found: Kustomizations,
}

impl ChangeSet {
    /// The values in the edited files that a `secretGenerator` reads. A build that fails shows none of them.
    pub(super) fn generator_values(
        &self,
        tree: &WorkTree,
        config: &Config,
    ) -> Result<Vec<String>, RequestError> {
        let mut inputs = BTreeMap::new();
        for (path, text) in self.kustomizations_with_generators(tree, config)?.iter() {
            // Nobody signs such a file, so it must not hide the diffs of others.
            if config.not_deployed.matches(path, false) || tree.is_exempt(path, config) {
                continue;
            }
            let Ok(Some(kustomization)) = first_document(text.as_bytes()) else { continue };
            for input in generator_inputs(&kustomization, GENERATOR) {
                let file = resolve(split(path).0, input.path);
                inputs.extend(file.map(|file| (file, input.has_variables)));
            }
        }
        let mut edited = self.differences.clone();
        edited.retain(|file| inputs.contains_key(&file.path));
        let mut values = Vec::new();
        if edited.is_empty() {
            return Ok(values);
        }
        for (file, sides) in edited.iter().zip(read_contents(tree, &edited, config)?) {
            for text in sides.iter().flatten().map(|bytes| String::from_utf8_lossy(bytes)) {
                if inputs.get(&file.path) == Some(&true) {
                    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
                    values
                        .extend(lines.filter_map(|line| Some(line.split_once('=')?.1.to_owned())));
                } else {
                    values.push(text.into_owned());
                }
            }
        }
        Ok(values)
    }

    /// Those of either side.
    fn kustomizations_with_generators(
        &self,
        tree: &WorkTree,
        config: &Config,
    ) -> Result<Kustomizations, RequestError> {
        let limit = config.limits.max_read_bytes();
        let search =
            |side| tree.repository().texts_with(side, &KUSTOMIZATIONS, &[GENERATOR], limit);
        let is_searched = |path: &str| {
            KUSTOMIZATIONS.iter().any(|pattern| path.ends_with(pattern.trim_start_matches('*')))
        };
        if self.differences.iter().any(|file| is_searched(&file.path)) {
            return Ok([search(&self.before)?, search(&self.after)?].concat().into());
        }
        let sides = [self.before.clone(), self.after.clone()];
        let mut last = tree.last_search.lock().unwrap_or_else(PoisonError::into_inner);
        let found =
            match last.take().filter(|last| sides.iter().any(|side| last.sides.contains(side))) {
                Some(last) => last.found,
                None => search(&self.after)?.into(),
            };
        *last = Some(LastSearch { sides, found: Arc::clone(&found) });
        Ok(found)
    }
}
