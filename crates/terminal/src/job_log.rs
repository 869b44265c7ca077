//! Masks the reviews that a pipeline prints. Its log is kept and shared, unlike a terminal.

use countersign_commands::session::masker;
use countersign_manifest::document::effect::FileChange;
use countersign_project::custody::masked::Masker;

use crate::session::Session;

impl Session<'_, '_> {
    /// Renders edits that are not part of a plan.
    pub fn render_diffs(&self, files: &[FileChange]) -> String {
        let masked: Option<Vec<_>> = self.job_log_masker().map(|masker| {
            files.iter().map(|file| countersign_review::mask_file(file, &masker)).collect()
        });
        countersign_review::file_diffs(masked.as_deref().unwrap_or(files), self.style())
    }

    /// Hides secrets if a pipeline runs this.
    pub fn job_log_masker(&self) -> Option<Masker> {
        self.is_in_job().then(|| masker::for_context(self))
    }

    /// Whether a pipeline runs this. Azure Pipelines sets `TF_BUILD`; other systems set `CI`.
    pub fn is_in_job(&self) -> bool {
        let names = ["CI", "GITHUB_ACTIONS", "GITHUB_EVENT_PATH", "GITLAB_CI", "TF_BUILD"];
        let is_set = |name: &&str| self.environment(name).is_some_and(|value| value != "false");
        names.iter().any(is_set)
    }
}
