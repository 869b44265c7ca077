//! A file that Git ignores, such as a decrypted secret, may well be there when people apply an overlay.

use ignore::gitignore::GitignoreBuilder;

use crate::discovery::repository::ancestors_and_root;
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Blame, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::tree::{Tree, join, relative};

impl Engine {
    /// Keeps the gaps for such files, without blaming the change for them.
    pub(super) fn excuse_ignored_files(&self, tree: &Tree, inputs: &mut Inputs) {
        for path in &inputs.paths {
            let missing = Failure::missing(path);
            if inputs.gaps.contains(&missing) && self.is_ignored_by_git(tree, path) {
                inputs.gaps.remove(&missing);
                inputs
                    .gaps
                    .insert(Failure { blame: Blame::Unknown, ..missing }.because("Git ignores it"));
            }
        }
    }

    /// The nearest `.gitignore` with a matching pattern decides.
    fn is_ignored_by_git(&self, tree: &Tree, path: &str) -> bool {
        let decisions = ancestors_and_root(path).filter_map(|directory| {
            let bytes = self.bytes(tree.files.get(&join(directory, ".gitignore"))?).ok()?;
            let mut builder = GitignoreBuilder::new("");
            for line in String::from_utf8_lossy(bytes).lines() {
                let _matches_nothing = builder.add_line(None, line);
            }
            let patterns = builder.build().ok()?;
            let found = patterns.matched_path_or_any_parents(relative(path, directory), false);
            (!found.is_none()).then_some((directory.len(), found.is_ignore()))
        });
        decisions.max().is_some_and(|(_, is_ignored)| is_ignored)
    }
}
