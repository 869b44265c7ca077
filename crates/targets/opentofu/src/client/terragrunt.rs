//! Runs commands through Terragrunt. Terragrunt starts the program through a wrapper script, which
//! records where it runs and what Terragrunt added to the command.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use countersign_project::files::{self, FileError};
use serde_json::Value;

use super::work_dir::{RUN_FOLDER_FILE, WorkDir};

/// The name of the executable.
pub const TERRAGRUNT: &str = "terragrunt";
/// Tells our command from those that Terragrunt runs by itself. The wrapper removes this argument,
/// and prints it between the output of hooks and that of the program.
pub(super) const MARKER: &str = "-countersign";

/// Terragrunt's automatic `init` is skipped for the unit, because it would undo our backend settings
/// and could change the lock file.
const WRAPPER: &str = r#"
unset TF_REATTACH_PROVIDERS TF_PLUGIN_CACHE_DIR TF_DATA_DIR
export TF_CLI_CONFIG_FILE="$work/settings"
ours=
for argument; do
    shift
    if [ "$argument" = "$marker" ]; then ours=1; else set -- "$@" "$argument"; fi
done
if [ -n "$ours" ]; then
    echo "$$" >"$work/pid"
    pwd -P >"$folder"
    echo "workspace=${TF_WORKSPACE:-default} $* $TF_CLI_ARGS $TF_CLI_ARGS_plan" >"$work/arguments"
    printf '\n%s\n' "$marker"
elif [ "$1" = init ] && [ -f "$folder" ] && [ "$(pwd -P)" = "$(cat "$folder")" ]; then
    exit 0
elif [ "$1" = output ]; then
    outputs=$("$program" "$@") || exit
    printf '%s\n' "$outputs" | tee "$work/outputs/$$"
    exit
fi
exec "$program" "$@"
"#;

/// A Terragrunt executable and the working directory with its wrapper.
#[derive(Clone, Debug)]
pub struct Terragrunt {
    pub(super) path: PathBuf,
    work_dir: PathBuf,
}

impl Terragrunt {
    pub(super) fn set_up(path: PathBuf, program: &Path, work: &WorkDir) -> Result<Self, FileError> {
        let quote = |path: &Path| format!("'{}'", path.to_string_lossy().replace('\'', r"'\''"));
        let [program, top, folder] =
            [program, &work.path(""), &work.path(RUN_FOLDER_FILE)].map(quote);
        let head =
            format!("#!/bin/sh\nprogram={program} work={top} folder={folder} marker={MARKER}");
        work.write_script("wrapper", &format!("{head}{WRAPPER}"))?;
        files::open_folder(&work.path(""))?.ensure_folder("outputs")?;
        Ok(Self { path, work_dir: work.path("") })
    }

    /// Terragrunt's arguments for a command of the program.
    pub(super) fn arguments(&self, command: &[OsString]) -> Vec<OsString> {
        let own = "run --non-interactive --no-color --tf-forward-stdout --log-level warn --log-custom-format %msg --tf-path";
        let mut all: Vec<OsString> = own.split(' ').map(OsString::from).collect();
        all.extend([self.work_dir.join("wrapper").into(), "--".into()]);
        all.extend(command.iter().cloned().chain([MARKER.into()]));
        all
    }

    /// The file with the program's process id. Terragrunt would delay an interrupt by 15 seconds.
    pub(super) fn pid_file(&self) -> PathBuf {
        self.work_dir.join("pid")
    }

    /// The words of the last command as the program got it, after `workspace=NAME`.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn last_arguments(&self) -> Result<Vec<String>, FileError> {
        let bytes = files::read_path(&self.work_dir.join("arguments"), 16 << 20)?;
        Ok(String::from_utf8_lossy(&bytes).split_whitespace().map(str::to_owned).collect())
    }

    /// The sensitive outputs of dependencies, which Terragrunt passes on without their mark.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn sensitive_outputs(&self) -> Result<Vec<Value>, FileError> {
        let (folder, mut found) =
            (files::open_folder(&self.work_dir)?.folder("outputs")?, Vec::new());
        for entry in folder.entries()? {
            let outputs: Value =
                serde_json::from_slice(&folder.read(&entry.name, 256 << 20)?).unwrap_or_default();
            let all = outputs.as_object().into_iter().flat_map(|all| all.values());
            let marked = all.filter(|one| one.get("sensitive") == Some(&Value::Bool(true)));
            found.extend(marked.filter_map(|one| one.get("value").cloned()));
        }
        Ok(found)
    }
}
