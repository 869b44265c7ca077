//! Applies `cp` and `mv`. The answer does not show the text that they bring into a plan.

use countersign_commands::evidence::project_files::GIT_TIMEOUT;
use countersign_commands::session::checkout;
use countersign_commands::targets::reader;
use countersign_manifest::kustomization::{is_within, split};
use countersign_project::files;
use countersign_project::workflow_error::WorkflowError;

use super::resolver::{Origin, Resolver};

const GIVE_THE_TEXT: &str = "give the text of the new file in the answer, or run this command yourself and then `countersign plan`";

impl Resolver<'_, '_, '_> {
    pub(super) fn copy(&mut self, from: &str, to: &str, moves: bool) -> Result<(), WorkflowError> {
        let source = self.only_file(from)?;
        let text = self.text_to_copy(&source)?;
        let is_inside = |folder: &String| {
            self.files.paths().any(|path| path != folder && is_within(path, folder))
        };
        let is_folder = to.ends_with('/') || self.exact_paths(to).iter().any(is_inside);
        let target = if is_folder {
            format!("{}/{}", to.trim_end_matches('/'), split(&source).1)
        } else {
            to.to_owned()
        };
        if moves {
            self.edit_file(&source, None)?;
        }
        let earlier = self.loose.len();
        self.add_file(&target, &text, false)?;
        if let Some(unplaced) = self.loose.get_mut(earlier) {
            unplaced.origin = if moves { Origin::Moved } else { Origin::Copied };
        }
        Ok(())
    }

    /// Only what the answer wrote, or what the readers of a plan have already, may be copied.
    fn text_to_copy(&mut self, source: &str) -> Result<String, WorkflowError> {
        let Some(text) = self.files.read(source) else {
            let message = format!("{source} is too large, or is not a plain file of text");
            return Err(self.refuse(message, GIVE_THE_TEXT));
        };
        let is_new = self.files.edits().any(|file| file.path == source && file.before.is_none());
        if !is_new {
            let targets = reader::selected(self.config, None, None);
            let is_read = self.sources.contains(source)
                || targets.iter().any(|one| self.files.sources(one.2).contains(source));
            if !is_read {
                let message = format!("{source} is not copied, because no target is made from it");
                return Err(self.refuse(message, GIVE_THE_TEXT));
            }
            if self.is_uncommitted(source)? {
                let message = format!("{source} is not copied, because it is not committed");
                return Err(self.refuse(message, GIVE_THE_TEXT));
            }
        }
        // An agent must not copy a hidden value to where it would be shown.
        Ok(self.text_for_pattern(source, Some(text)))
    }

    /// Whether the project is in Git, and the last commit lacks this file.
    fn is_uncommitted(&self, path: &str) -> Result<bool, WorkflowError> {
        if files::git_work_tree_above(self.project).is_ok_and(|top| top.is_none()) {
            return Ok(false);
        }
        let tree = checkout::open(GIT_TIMEOUT, self.session)?;
        let Some(head) = tree.repository().head()? else { return Ok(true) };
        let from_top = format!("{}{path}", tree.prefix());
        let changes = tree.repository().work_tree_changes(&head, Some(&from_top))?;
        Ok(changes.iter().any(|change| change.before.is_none()))
    }

    /// Leaves out the copies that no target and no command has taken, and refuses such moves.
    pub(super) fn settle_unplaced_copies(&mut self) -> Result<(), WorkflowError> {
        let copies: Vec<_> =
            self.loose.extract_if(.., |file| file.origin != Origin::Written).collect();
        for file in copies {
            self.line = file.line;
            let name = file.name.unwrap_or_default();
            if file.origin == Origin::Moved {
                return Err(self.refuse(
                    format!("it moves a file to {name}, which no target reads"),
                    "write `git rm` to delete its objects, or move it yourself and run `countersign plan`",
                ));
            }
            if !file.is_used {
                self.leave_out_output(&name);
            }
        }
        Ok(())
    }
}
