//! Copies the inputs of a command out of Git. Ignored and unlisted files are never among them.

use std::cmp::Reverse;

use countersign_project::files::Scratch;
use countersign_project::git::{EntryKind, ObjectId, TreeEntry};

use super::CommandTarget;
use super::shell::REPOSITORY;
use crate::RenderError;
use crate::gitops::{Engine, digest};

/// The files and symlinks that a command gets from one tree.
pub(super) struct InputFiles(Vec<TreeEntry>);

impl InputFiles {
    pub(super) fn list(
        engine: &Engine,
        target: &CommandTarget,
        tree: &ObjectId,
    ) -> Result<Self, RenderError> {
        let mut entries = engine.setup.repository.tree(tree, None)?;
        // A plan cannot depend on itself.
        entries
            .retain(|entry| target.reads.reads(&entry.path) && !engine.is_plan_file(&entry.path));
        if !target.lists_inputs {
            // Nobody has named a submodule as an input, so the command gets what a plain clone has.
            // A change of a submodule has an unknown effect.
            entries.retain(|entry| entry.kind != EntryKind::Submodule);
        }
        // The command would see an empty folder, and might print the same whatever it points to.
        if let Some(entry) = entries.iter().find(|entry| entry.kind == EntryKind::Submodule) {
            return Err(RenderError::Sources(format!(
                "the input {} is a submodule (commit a copy of its files, or list narrower inputs with `--input` or `inputs`)",
                entry.path
            )));
        }
        // Symlinks come last, and the deepest first, so that nothing is written through one.
        entries.sort_by_key(|entry| {
            (entry.kind == EntryKind::Symlink, Reverse(entry.path.matches('/').count()))
        });
        Ok(Self(entries))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Differs whenever the files do.
    pub(super) fn digest(&self) -> String {
        let rows =
            self.0.iter().map(|entry| (&entry.path, entry.kind.description(), entry.id.as_str()));
        digest(&rows.collect::<Vec<_>>())
    }

    pub(super) fn copy_to(&self, work_dir: &Scratch, engine: &Engine) -> Result<(), RenderError> {
        let ids: Vec<ObjectId> = self.0.iter().map(|entry| entry.id.clone()).collect();
        let contents = engine.setup.repository.blobs(&ids, engine.setup.max_bytes)?;
        for (entry, bytes) in self.0.iter().zip(contents) {
            let Some(bytes) = bytes else {
                return Err(RenderError::Sources(format!("this clone lacks {}", entry.path)));
            };
            let path = format!("{REPOSITORY}/{}", entry.path);
            if entry.kind == EntryKind::Symlink {
                work_dir.symlink(&path, &String::from_utf8_lossy(&bytes))?;
                continue;
            }
            work_dir.write_new(&path, &bytes)?;
            if entry.kind == EntryKind::Executable {
                work_dir.make_executable(&path)?;
            }
        }
        Ok(())
    }
}
