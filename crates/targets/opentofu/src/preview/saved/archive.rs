//! Opens a plan file. It is a zip archive with the changes, the state, the code of all modules and
//! the lock file. `show -json` leaves out most of the code, the backend and the state's lineage.

use std::collections::BTreeMap;
use std::path::Path;

use countersign_project::files;
use countersign_render::modules::LOCK_FILE;
use serde::Deserialize;

use super::error::SavedPlanError;
use super::header::Header;
use super::zip;
use crate::preview::error::ObserveError;
use crate::preview::modules::InstalledModule;
use crate::preview::observe::MAX_PLAN_BYTES;

/// A plan file, read once.
pub(in crate::preview) struct PlanArchive {
    /// The whole file. Everything else here, and what the program gets, comes from these bytes.
    pub(super) bytes: Vec<u8>,
    pub(in crate::preview) header: Header,
    pub(super) state: StateVersion,
    pub(super) modules: Vec<InstalledModule>,
    /// The files of code, by their module's key and their name.
    pub(super) code: BTreeMap<String, BTreeMap<String, Vec<u8>>>,
    pub(super) lock_file: String,
}

/// Which state a plan is for. A state that does not exist has an empty lineage.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
pub(super) struct StateVersion {
    pub(super) lineage: String,
    pub(super) serial: u64,
}

impl PlanArchive {
    pub(in crate::preview) fn read(file: &Path) -> Result<Self, ObserveError> {
        let unreadable = |why| SavedPlanError::Unreadable { file: file.display().to_string(), why };
        let bytes = files::read_path(file, MAX_PLAN_BYTES);
        let bytes =
            bytes.map_err(|error| unreadable(countersign_core::error_chain::to_line(&error)))?;
        let archive = Self::parse(bytes).map_err(unreadable)?;
        if archive.header.is_errored {
            return Err(SavedPlanError::Errored.into());
        }
        if archive.header.has_excludes {
            return Err(SavedPlanError::Excludes.into());
        }
        Ok(archive)
    }

    fn parse(bytes: Vec<u8>) -> Result<Self, String> {
        let mut entries = zip::unpack(&bytes, MAX_PLAN_BYTES)?;
        // The state before the refresh is used only for messages.
        entries.remove("tfstate-prev");
        let mut take = |name: &str| entries.remove(name).ok_or_else(|| format!("it lacks {name}"));
        let header = Header::parse(&take("tfplan")?)?;
        // The parser's messages may quote a value of the state.
        let state =
            serde_json::from_slice(&take("tfstate")?).map_err(|_| "its state is damaged")?;
        let modules = serde_json::from_slice(&take("tfconfig/modules.json")?)
            .map_err(|_| "its list of modules is damaged")?;
        let lock_file = String::from_utf8_lossy(&take(LOCK_FILE)?).into_owned();
        let mut code: BTreeMap<String, BTreeMap<_, _>> = BTreeMap::new();
        for (path, content) in entries {
            let file = path.strip_prefix("tfconfig/m-").and_then(|rest| rest.split_once('/'));
            let (key, name) = file.ok_or_else(|| format!("it has an unknown entry {path:?}"))?;
            code.entry(key.to_owned()).or_default().insert(name.to_owned(), content);
        }
        Ok(Self { bytes, header, state, modules, code, lock_file })
    }
}
