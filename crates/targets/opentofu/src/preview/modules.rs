//! Lists the installed modules: local ones by folder, external ones by a digest of all their files.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use countersign_core::document::canonical;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::root_module::ModuleSource;
use countersign_project::files::{self, Folder, RawEntryKind};
use countersign_project::git::redact_urls;
use serde::Deserialize;

use super::error::ObserveError;

/// The size limit for one file.
const MAX_FILE_BYTES: u64 = 256 << 20;

/// The contents of `modules.json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ModulesManifest {
    modules: Vec<InstalledModule>,
}

/// One call of a module.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct InstalledModule {
    /// The names of the calls that lead to it, joined by dots. Empty for the root module.
    pub(super) key: String,
    #[serde(default)]
    pub(super) source: String,
    #[serde(default)]
    version: String,
    /// Its folder, from that of the root module.
    pub(super) dir: PathBuf,
}

/// What `init` has installed.
#[derive(Debug)]
pub(super) struct Installed {
    /// The program's working folder, usually `.terraform`.
    pub(super) data: PathBuf,
    /// The root module, and all that it calls.
    pub(super) modules: Vec<InstalledModule>,
}

/// Reads the list that `init` has written. `folder` is the root module's.
pub(super) fn read_installed(folder: &Path) -> Result<Installed, ObserveError> {
    let data = folder.join(".terraform");
    let list = files::open_folder(&data.join("modules")).ok();
    let list = list.map(|list| list.read_if_exists("modules.json", MAX_FILE_BYTES)).transpose()?;
    let Some(list) = list.flatten() else {
        let (key, source, version) = Default::default();
        let root = InstalledModule { key, source, version, dir: ".".into() };
        return Ok(Installed { data, modules: vec![root] });
    };
    let list: ModulesManifest = serde_json::from_slice(&list).map_err(|error| {
        ObserveError::InvalidOutput(format!("its list of modules cannot be read: {error}"))
    })?;
    Ok(Installed { data, modules: list.modules })
}

/// The folders of local modules and the sources of external ones, by name.
pub(super) type Modules = (BTreeMap<String, String>, BTreeMap<String, ModuleSource>);

/// Lists the installed modules. `folder` is the root module's folder, and
/// `tree` the root of the copied files.
pub(super) fn list_installed(
    Installed { data, modules }: &Installed,
    folder: &Path,
    tree: &Path,
) -> Result<Modules, ObserveError> {
    let (mut own, mut others) = Modules::default();
    let root = folder.strip_prefix(tree).unwrap_or(Path::new(""));
    own.insert(String::new(), root.to_string_lossy().trim_end_matches('/').to_owned());
    for InstalledModule { key, source, version, dir } in modules.iter().cloned() {
        let place = normalize_path(&folder.join(dir));
        if let Ok(inner) = place.strip_prefix(tree)
            && !place.starts_with(data)
        {
            if !key.is_empty() {
                own.insert(key, inner.to_string_lossy().into_owned());
            }
            continue;
        }
        // A submodule of a downloaded module is covered by that module's folder.
        if source.starts_with('.') && place.starts_with(data) {
            continue;
        }
        let mut list = Vec::new();
        // Do not follow symlinks: code that could write this list could also have created them.
        let package = files::open_folder(data)?.folder("modules")?.folder(&key)?;
        collect_digests(&package, "", &mut list)?;
        list.sort();
        let digest = Digest::of(&canonical::to_jcs(&list).unwrap_or_default());
        others.insert(key, ModuleSource { source: redact_source(&source), version, digest });
    }
    Ok((own, others))
}

/// Resolves `.` and `..` without accessing the file system.
pub(super) fn normalize_path(path: &Path) -> PathBuf {
    let mut found = PathBuf::new();
    for part in path.components() {
        match part {
            Component::ParentDir => _ = found.pop(),
            Component::CurDir => {}
            other @ (Component::Prefix(_) | Component::RootDir | Component::Normal(_)) => {
                found.push(other);
            }
        }
    }
    found
}

/// Hides a source's credentials, including query parameters such as `sshkey`.
pub(super) fn redact_source(source: &str) -> String {
    let Some((url, query)) = source.split_once('?') else { return redact_urls(source) };
    let parameters = query.split('&').map(|parameter| match parameter.split_once('=') {
        Some(("ref" | "rev" | "tag" | "digest" | "version" | "depth" | "archive", _)) | None => {
            parameter.to_owned()
        }
        Some((name, _)) => format!("{name}=***"),
    });
    format!("{}?{}", redact_urls(url), parameters.collect::<Vec<_>>().join("&"))
}

/// Collects the path and digest of every file outside `.git`, which differs between clones.
fn collect_digests(
    folder: &Folder,
    prefix: &str,
    list: &mut Vec<[String; 2]>,
) -> Result<(), ObserveError> {
    for found in folder.raw_entries()? {
        let path = format!("{prefix}{}", found.name);
        match found.kind {
            RawEntryKind::Folder if matches!(found.name.as_str(), ".git" | "__pycache__") => {}
            RawEntryKind::Folder => {
                collect_digests(&folder.folder(&found.name)?, &format!("{path}/"), list)?
            }
            RawEntryKind::File => {
                let bytes = folder.read(&found.name, MAX_FILE_BYTES)?;
                list.push([path, Digest::of(&bytes).to_string()]);
            }
            RawEntryKind::Symlink => {
                let to = folder.read_link(&found.name)?;
                list.push([path, format!("-> {to}")]);
            }
            RawEntryKind::Other => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_keeps_its_revision_but_not_its_credentials() {
        assert_eq!(
            redact_source("git::https://u:token@host/x?ref=v1"),
            "git::https://***@host/x?ref=v1"
        );
        assert_eq!(
            redact_source("git::ssh://git@host/x?sshkey=a"),
            "git::ssh://git@host/x?sshkey=***"
        );
    }
}
