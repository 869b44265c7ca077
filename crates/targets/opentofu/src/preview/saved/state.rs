//! Checks that a saved plan is for the target's backend, workspace and state.

use countersign_render::modules::code::DeclaredBackend;
use countersign_target::values::{is_blank, member, to_text};
use serde::Deserialize as _;
use serde_json::{Map, Value};

use super::archive::{PlanArchive, StateVersion};
use super::error::SavedPlanError;
use crate::preview::backend::{self, BackendConfig, PUBLIC_SETTINGS, strip_credentials};
use crate::preview::error::{ModuleRefusal, ObserveError};
use crate::preview::observe::ModuleObserver;

fn other_state(what: String) -> ObserveError {
    SavedPlanError::OtherState(what).into()
}

/// Compares the plan's backend with what the repository declares, and with that of the folder, from
/// which the state is read before and after the apply.
pub(super) fn ensure_same_backend(
    run: &ModuleObserver<'_>,
    archive: &PlanArchive,
    initialized: &BackendConfig,
) -> Result<(), ObserveError> {
    let (header, target) = (&archive.header, run.target());
    let (kind, settings) = &header.backend;
    if backend::REMOTE.contains(&kind.as_str()) {
        return Err(ModuleRefusal::Remote(kind.clone()).into());
    }
    if header.workspace != target.workspace {
        let (saved, own) = (&header.workspace, &target.workspace);
        return Err(other_state(format!(
            "it is for workspace {saved:?}, and the target has {own:?}"
        )));
    }
    let declared = declared_backends(run);
    if declared.is_empty() && target.lineage.is_none() {
        return Err(other_state(
            "the module's backend cannot be read, and the target has no `lineage`".to_owned(),
        ));
    }
    let differences = declared.iter().map(|declared| difference(declared, kind, settings));
    if let Some(difference) = differences.collect::<Option<Vec<_>>>().and_then(|mut all| all.pop())
    {
        return Err(other_state(run.module_target.vault.redact(&difference)));
    }
    let implicit = ("local".to_owned(), Map::new());
    let (own_kind, own_settings) = initialized.as_ref().unwrap_or(&implicit);
    let is_same = |name: &&str| setting(own_settings, name) == setting(settings, name);
    if own_kind != kind || !PUBLIC_SETTINGS.iter().all(is_same) {
        return Err(other_state("the directory is initialised for another backend".to_owned()));
    }
    Ok(())
}

fn declared_backends(run: &ModuleObserver<'_>) -> Vec<DeclaredBackend> {
    let (checkout, target) = (&run.sources.checkout, run.target());
    let paths = target.backend_files.iter().map(|path| checkout.project_path(path));
    let files: Vec<(String, Vec<u8>)> = paths
        .map(|path| {
            let bytes = std::fs::read(checkout.storage.top.join(&path)).unwrap_or_default();
            (path, bytes)
        })
        .collect();
    run.sources.code.declared_backends(target, &files)
}

pub(super) fn setting(settings: &Map<String, Value>, name: &str) -> Option<String> {
    settings.get(name).filter(|value| !is_blank(value)).map(to_text)
}

/// How a backend differs from the declared one in the settings that locate a state. Credentials and
/// options of locking are the runner's own business.
fn difference(
    declared: &DeclaredBackend,
    kind: &str,
    settings: &Map<String, Value>,
) -> Option<String> {
    if declared.kind != kind {
        return Some(format!("it has backend {kind:?}, and the module has {:?}", declared.kind));
    }
    let shown = |value: Option<&String>| {
        value.map_or_else(|| "none".to_owned(), |value| format!("{:?}", strip_credentials(value)))
    };
    PUBLIC_SETTINGS.iter().chain(&["endpoints"]).find_map(|name| {
        let wanted = match declared.settings.get(*name) {
            // The code computes it.
            Some(None) => return None,
            Some(Some(value)) => Some(value).filter(|value| !value.is_empty()),
            None => None,
        };
        let saved = setting(settings, name);
        (saved.as_ref() != wanted).then(|| {
            let (saved, wanted) = (shown(saved.as_ref()), shown(wanted));
            format!("its backend has {name} {saved}, and the target's has {wanted}")
        })
    })
}

/// Compares the state as it is stored now with the one that was planned against. The program does so
/// too, but only after the approvals are spent, and not for a plan that had no state.
pub(super) fn ensure_current(planned: &StateVersion, stored: &Value) -> Result<(), ObserveError> {
    let now = StateVersion::deserialize(stored).unwrap_or_default();
    // A backend may give a lineage to a state that has never been written.
    let is_unwritten = now.serial == 0 && is_blank(member(stored, "resources"));
    if now == *planned || (planned.lineage.is_empty() && is_unwritten) {
        return Ok(());
    }
    Err(SavedPlanError::Outdated.into())
}
