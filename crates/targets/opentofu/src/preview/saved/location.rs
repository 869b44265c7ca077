//! Tells apart the targets of one folder by the state that a plan file is for.

use std::path::Path;

use countersign_project::config::OpentofuTarget;
use countersign_render::modules::code::DeclaredBackend;

use super::archive::PlanArchive;
use super::header::Header;
use super::state::setting;
use crate::preview::backend::PUBLIC_SETTINGS;
use crate::preview::error::ObserveError;

/// The backend, workspace and lineage that a plan file names.
pub struct StateLocation {
    header: Header,
    lineage: String,
}

impl StateLocation {
    /// Reads a plan file.
    ///
    /// # Errors
    /// [`ObserveError`] if it cannot be used.
    pub fn read(file: &Path) -> Result<Self, ObserveError> {
        let PlanArchive { header, state, .. } = PlanArchive::read(file)?;
        Ok(Self { header, lineage: state.lineage })
    }

    /// Whether nothing in a target's own settings contradicts it. This only chooses a target: planning
    /// compares the file with the module's code too.
    pub fn may_be_of(&self, target: &OpentofuTarget, project: &Path) -> bool {
        let (kind, saved) = &self.header.backend;
        let files: Vec<(String, Vec<u8>)> = target
            .backend_files
            .iter()
            .map(|path| {
                (path.to_string(), std::fs::read(project.join(path.as_str())).unwrap_or_default())
            })
            .collect();
        let declared = DeclaredBackend::of_target(kind, target, &files);
        let agrees = |name: &&str| match declared.settings.get(*name) {
            Some(Some(wanted)) => setting(saved, name).unwrap_or_default() == *wanted,
            Some(None) | None => true,
        };
        self.header.workspace == target.workspace
            && target.lineage.as_ref().is_none_or(|pinned| *pinned == self.lineage)
            && PUBLIC_SETTINGS.iter().all(agrees)
    }
}
