//! Finds the target that a saved plan is for.

use std::path::Path;

use countersign_core::document::exit_code::Code;
use countersign_project::config::TargetPath;
use countersign_project::workflow_error::WorkflowError;

use super::NamedTarget;
use crate::Session;
use crate::plan::PlanningContext;

impl PlanningContext<'_> {
    /// The module of `--env` and `--target`, or else the one in whose folder the file is or the command
    /// runs. Among several targets of that folder, the file's backend and workspace decide.
    pub(super) fn target_of_saved_plan(
        &self,
        file: &Path,
        session: &Session<'_>,
    ) -> Result<NamedTarget<'_>, WorkflowError> {
        let all = super::targets(self.args, &self.trusted.config);
        if let [only] = all.as_slice() {
            return Ok(*only);
        }
        let path = session.path(file);
        let mut of_folder = self.targets_in(path.parent(), &all);
        if of_folder.is_empty() {
            of_folder = self.targets_in(Some(&session.directory), &all);
        }
        if let [only] = of_folder.as_slice() {
            return Ok(*only);
        }
        let message = format!("it is not clear which root module {} is for", file.display());
        let unclear = WorkflowError::new(Code::Usage, message);
        if of_folder.is_empty() {
            return Err(unclear
                .because("on the protected branch, no target has the directory of that file, or the current one")
                .hint("run this in the module's directory, or name its target with --env and --target")
                .hint("for a new module, merge its target first: `countersign init --opentofu FOLDER` prints it"));
        }
        match with_state_of(&path, &of_folder, &self.project)?.as_slice() {
            [only] => Ok(*only),
            [] => Err(unclear
                .because("no target of its directory has its backend, workspace and lineage")
                .hint(format!(
                    "to see what differs, name one with --env and --target: {}",
                    names(&of_folder)
                ))),
            several => {
                Err(unclear.hint(format!("name one with --env and --target: {}", names(several))))
            }
        }
    }

    fn targets_in<'c>(
        &self,
        folder: Option<&Path>,
        all: &[NamedTarget<'c>],
    ) -> Vec<NamedTarget<'c>> {
        let Some(folder) = folder.and_then(|folder| folder.canonicalize().ok()) else {
            return Vec::new();
        };
        let is_there = |(.., target): &NamedTarget<'_>| {
            let own = self.project.join(target.source_folder().map_or(".", TargetPath::as_str));
            own.canonicalize().is_ok_and(|own| own == folder)
        };
        all.iter().copied().filter(is_there).collect()
    }
}

fn names(targets: &[NamedTarget<'_>]) -> String {
    let names = targets.iter().map(|(environment, name, _)| format!("{environment}/{name}"));
    names.collect::<Vec<_>>().join(", ")
}

/// The targets whose state may be the one that `file` was planned against.
#[cfg(feature = "opentofu")]
fn with_state_of<'c>(
    file: &Path,
    targets: &[NamedTarget<'c>],
    project: &Path,
) -> Result<Vec<NamedTarget<'c>>, WorkflowError> {
    use countersign_gate::observe::TargetError as _;
    use countersign_opentofu::preview::StateLocation;

    let location = StateLocation::read(file)
        .map_err(|error| WorkflowError::from_error(error.code(), &error).hint(error.hint()))?;
    let fits = |(.., target): &NamedTarget<'_>| {
        target.as_module().is_some_and(|module| location.may_be_of(module, project))
    };
    Ok(targets.iter().copied().filter(fits).collect())
}

#[cfg(not(feature = "opentofu"))]
fn with_state_of<'c>(
    _: &Path,
    _: &[NamedTarget<'c>],
    _: &Path,
) -> Result<Vec<NamedTarget<'c>>, WorkflowError> {
    Err(WorkflowError::new(Code::Error, "this binary was built without `opentofu`"))
}
