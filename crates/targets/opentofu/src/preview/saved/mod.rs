//! Observes a module through a plan file that the user's own runner has saved. The program runs in the
//! user's initialised folder and environment, on a private copy of that file.
//!
//! The file decides what an apply does. So before its changes count as the module's, its code, lock
//! file, backend and workspace must be those that the plan binds and the target declares.

mod archive;
mod code;
mod error;
mod header;
mod location;
mod state;
mod zip;

use std::path::Path;

use countersign_core::document::ids::Digest;
use countersign_target::values::items;
use serde_json::Value;

use super::backend;
use super::error::ObserveError;
use super::modules::{Installed, normalize_path};
use super::observe::{ModuleObserver, SavedPlan, ShownPlan};
use super::prepare::{Initialized, Layout};
use super::run_files::RunFiles;

pub(super) use archive::PlanArchive;
pub use error::SavedPlanError;
pub use location::StateLocation;

/// What both programs say of a plan file that another version, or the other program, has written.
const OF_OTHER_VERSION: &str = "plan file was created by";

impl ModuleObserver<'_> {
    /// Checks a saved plan, and has the program show it.
    pub(super) fn read_saved_plan(
        &self,
        archive: PlanArchive,
    ) -> Result<(Initialized, SavedPlan), ObserveError> {
        let initialized = self.check_saved_plan(&archive)?;
        let Initialized { program, work_dir, .. } = &initialized;
        let (file, digest) =
            (work_dir.write_plan_file(&archive.bytes)?, Digest::of(&archive.bytes));
        let failed = |failure| self.redacted_error(failure);
        // To read their schemas, it verifies the providers on disk with the lock file.
        let document = program.show_plan(&file).map_err(|failure| {
            if !failure.problems.iter().any(|problem| problem.contains(OF_OTHER_VERSION)) {
                return failed(failure);
            }
            let version = archive.header.program_version.clone();
            SavedPlanError::OtherProgram { program: program.name(), version }.into()
        })?;
        if self.module_target.will_apply {
            state::ensure_current(&archive.state, &program.raw_state().map_err(failed)?)?;
        }
        // The mode is only a label, and must not hide changes that the file has.
        if self.body.refresh_only && items(&document, "resource_changes").any(is_effective) {
            let why = "it says that it only refreshes, and has changes".to_owned();
            return Err(SavedPlanError::Unreadable { file: "the file".to_owned(), why }.into());
        }
        let (lineage, warnings) = (archive.state.lineage, Vec::new());
        let shown = ShownPlan { file, digest, document, lineage, warnings };
        let planned = self.interpret(shown, &initialized)?;
        Ok((initialized, planned))
    }

    /// Compares a saved plan with the files of its folder. Runs no program but Git.
    fn check_saved_plan(&self, archive: &PlanArchive) -> Result<Initialized, ObserveError> {
        let top = &self.sources.checkout.storage.top;
        let work_dir = self.create_work_dir(&Layout::default())?.in_work_tree(top);
        let folder = work_dir.module_dir();
        let data =
            self.module_target.variable("TF_DATA_DIR").map_or(Path::new(".terraform"), Path::new);
        let data = normalize_path(&folder.join(data));
        let modules = Installed { data, modules: archive.modules.clone() };
        code::ensure_same_code(self, archive, &modules, &folder)?;
        code::ensure_same_providers(self, archive, &folder)?;
        let backend = backend::read_config(&modules.data);
        state::ensure_same_backend(self, archive, &backend)?;
        if let Some(path) = work_dir.errored_state().filter(|_| self.module_target.will_apply) {
            return Err(SavedPlanError::UnsavedState(path.display().to_string()).into());
        }
        let program = self.find_program(&work_dir, Some(&archive.header.program_version))?;
        let tree = RunFiles::in_work_tree(&self.sources);
        Ok(Initialized { program, backend, modules, tree, work_dir })
    }
}

fn is_effective(change: &Value) -> bool {
    change.pointer("/change/actions/0").is_none_or(|action| action != "no-op" && action != "read")
}
