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

/// The texts of the kustomizations with a generator, by path.
type Kustomizations = Arc<BTreeMap<String, String>>;

/// What both sides of a change have. A search reads all trees of a commit, so a walk through history passes
/// this on from one change to the next.
#[derive(Debug, Default)]
pub(super) struct LastSearch(Vec<(ObjectId, Kustomizations)>);

impl LastSearch {
    fn of(&self, side: &ObjectId) -> Option<Kustomizations> {
        self.0.iter().find(|(searched, _)| searched == side).map(|(_, found)| Arc::clone(found))
    }
}

impl ChangeSet {
    /// The values in the edited files that a `secretGenerator` reads. A build that fails shows none of them.
    pub(super) fn generator_values(
        &self,
        tree: &WorkTree,
        config: &Config,
    ) -> Result<Vec<String>, RequestError> {
        let mut inputs = BTreeMap::new();
        let [old, new] = self.kustomizations_with_generators(tree, config)?;
        let edited = new.iter().filter(|(path, text)| old.get(*path) != Some(text));
        for (path, text) in old.iter().chain(edited) {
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

    /// Those before and after the change.
    fn kustomizations_with_generators(
        &self,
        tree: &WorkTree,
        config: &Config,
    ) -> Result<[Kustomizations; 2], RequestError> {
        let mut last = tree.last_search.lock().unwrap_or_else(PoisonError::into_inner);
        let either_side = match last.of(&self.before).or_else(|| last.of(&self.after)) {
            Some(found) => found,
            None => {
                let (repository, limit) = (tree.repository(), config.limits.max_read_bytes());
                let found =
                    repository.texts_with(&self.after, &KUSTOMIZATIONS, &[GENERATOR], limit)?;
                Arc::new(found.into_iter().collect())
            }
        };
        // The two sides differ only in the edited files.
        let mut sides = [Arc::clone(&either_side), either_side];
        let mut edited = self.differences.clone();
        edited.retain(|file| is_searched(&file.path));
        for (file, contents) in edited.iter().zip(read_contents(tree, &edited, config)?) {
            for (side, bytes) in sides.iter_mut().zip(contents) {
                let text = String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned();
                if text.contains(GENERATOR) {
                    Arc::make_mut(side).insert(file.path.clone(), text);
                } else if side.contains_key(&file.path) {
                    Arc::make_mut(side).remove(&file.path);
                }
            }
        }
        last.0 = [self.before.clone(), self.after.clone()].into_iter().zip(sides.clone()).collect();
        Ok(sides)
    }
}

fn is_searched(path: &str) -> bool {
    KUSTOMIZATIONS.iter().any(|pattern| path.ends_with(pattern.trim_start_matches('*')))
}
