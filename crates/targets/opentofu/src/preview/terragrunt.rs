//! Keeps Terragrunt from planning something other than it would apply.

use countersign_render::modules::code::without_attribute;

use super::checkout::Sources;
use super::error::{ModuleRefusal, ObserveError};
use crate::client::{PlanOptions, Terragrunt, WorkDir};

/// Removes `mock_outputs` from the copied files, so that a missing output is an error. Terragrunt
/// can merge mocks into real outputs without any sign. A dependency with `enabled` keeps them: when
/// it is disabled, they are the values that are meant.
pub(super) fn remove_mocks(sources: &Sources, work_dir: &WorkDir) -> Result<(), ObserveError> {
    for (_, file) in sources.checkout.files.iter().filter(|(path, _)| path.ends_with(".hcl")) {
        let original = String::from_utf8_lossy(&file.bytes);
        let mut text = original.to_string();
        for (name, unless) in [
            ("mock_outputs", Some("enabled")),
            ("mock_outputs_merge_strategy_with_state", None),
            ("mock_outputs_merge_with_state", None),
        ] {
            text = without_attribute(&text, "dependency", name, unless).unwrap_or(text);
        }
        if text != original {
            work_dir
                .write_support_file(&format!("tree/{}", file.resolved_path.display()), &text)?;
        }
    }
    Ok(())
}

/// Refuses `extra_arguments` that make another kind of plan than the one that was asked for.
pub(super) fn check_arguments(
    terragrunt: &Terragrunt,
    options: &PlanOptions,
    workspace: &str,
) -> Result<(), ObserveError> {
    for (at, word) in terragrunt.last_arguments()?.into_iter().enumerate() {
        let option = word.trim_matches(['"', '\'']).replacen("--", "-", 1);
        let is_expected = match option.split_once('=').unwrap_or((&option, "true")) {
            _ if at == 0 => word.strip_prefix("workspace=") == Some(workspace),
            ("-refresh", value) => value == "true",
            ("-destroy", _) => options.destroy,
            ("-refresh-only", _) => options.refresh_only,
            ("-state" | "-state-out", _) => false,
            _ => true,
        };
        if !is_expected {
            return Err(ModuleRefusal::ExtraArgument(word).into());
        }
    }
    Ok(())
}

/// The addresses under which a plan lists the commands that Terragrunt runs.
pub(super) fn commands(sources: &Sources) -> impl Iterator<Item = String> {
    // Templates can call it too, and code that was not understood can do anything.
    let calls = sources.mentions("run_cmd") || sources.code.is_incomplete;
    let all = sources.code.hooks().chain(calls.then(|| "run_cmd".to_owned()));
    all.map(|name| format!("terragrunt.{name}"))
}
