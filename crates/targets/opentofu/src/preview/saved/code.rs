//! Checks that the code in a saved plan is the code that the plan binds. The program applies what the
//! file contains, whatever the folder has.

use std::collections::BTreeSet;
use std::path::Path;

use countersign_project::config::Program;
use countersign_project::files;
use countersign_render::modules::LOCK_FILE;
use countersign_render::modules::code::is_configuration;

use super::archive::PlanArchive;
use super::error::SavedPlanError;
use crate::preview::checkout::relative_path;
use crate::preview::error::{ModuleRefusal, ObserveError};
use crate::preview::lock_file::LockFile;
use crate::preview::modules::{Installed, InstalledModule, normalize_path};
use crate::preview::observe::ModuleObserver;

fn other_code(what: String) -> ObserveError {
    SavedPlanError::OtherCode(what).into()
}

/// Compares the files of every module with those in the work tree. `folder` is the root module's.
pub(super) fn ensure_same_code(
    run: &ModuleObserver<'_>,
    archive: &PlanArchive,
    installed: &Installed,
    folder: &Path,
) -> Result<(), ObserveError> {
    let keys: BTreeSet<&String> = installed.modules.iter().map(|module| &module.key).collect();
    if keys.len() != installed.modules.len()
        || !keys.contains(&String::new())
        || !archive.code.keys().all(|key| keys.contains(key))
    {
        return Err(other_code("its list of modules does not fit its files".to_owned()));
    }
    let (checkout, no_files) = (&run.sources.checkout, Default::default());
    for module in &installed.modules {
        let place = normalize_path(&folder.join(&module.dir));
        if !is_where_its_source_leads(module, installed, folder) {
            let (key, dir) = (&module.key, module.dir.display());
            return Err(other_code(format!("it takes module {key:?} from {dir}")));
        }
        let saved = archive.code.get(&module.key).unwrap_or(&no_files);
        let loaded = loaded_names(&place, run.target().program)?;
        for name in saved.keys().chain(&loaded).collect::<BTreeSet<_>>() {
            let file = place.join(name);
            let path = relative_path(&checkout.storage.top, &file);
            let path = path.unwrap_or_else(|| file.display().to_string());
            let (Some(saved), true) = (saved.get(name), loaded.contains(name)) else {
                let has = if loaded.contains(name) { "lacks" } else { "also has" };
                return Err(other_code(format!("it {has} {path}")));
            };
            // Any other file is covered by the digest of its downloaded module, or as an input.
            let is_same = match checkout.files.get(&path) {
                Some(bound) => checkout.storage.bytes_on_disk(bound) == saved,
                None => std::fs::read(&file).is_ok_and(|bytes| bytes == *saved),
            };
            if !is_same {
                return Err(other_code(format!("it has another {path}")));
            }
        }
    }
    Ok(())
}

/// Whether a module is in the folder that `init` would have chosen.
fn is_where_its_source_leads(
    module: &InstalledModule,
    installed: &Installed,
    folder: &Path,
) -> bool {
    let real = |path: &Path| folder.join(path).canonicalize().ok();
    let Some(place) = real(&module.dir) else { return false };
    if module.key.is_empty() {
        return real(Path::new(".")) == Some(place);
    }
    if !module.source.starts_with('.') {
        let package = real(&installed.data.join("modules").join(&module.key));
        return package.is_some_and(|package| place.starts_with(package));
    }
    let caller = module.key.rsplit_once('.').map_or("", |(caller, _)| caller);
    let caller = installed.modules.iter().find(|other| other.key == caller);
    caller.and_then(|caller| real(&normalize_path(&folder.join(&caller.dir).join(&module.source))))
        == Some(place)
}

/// The files of a folder that the program loads.
fn loaded_names(folder: &Path, program: Program) -> Result<BTreeSet<String>, ObserveError> {
    let mut names: BTreeSet<String> = files::list_entry_names(folder)?.into_iter().collect();
    names.retain(|name| is_configuration(name) && folder.join(name).is_file());
    // OpenTofu reads `x.tofu` instead of `x.tf`, and Terraform does not know it.
    for name in names.clone() {
        for (own, common) in [(".tofu", ".tf"), (".tofu.json", ".tf.json")] {
            match (name.strip_suffix(own), program) {
                (Some(stem), Program::Tofu) => _ = names.remove(&format!("{stem}{common}")),
                (Some(_), Program::Terraform) => _ = names.remove(&name),
                (None, _) => {}
            }
        }
    }
    Ok(names)
}

/// Compares the lock file of the saved plan with that in the folder, by which the program verifies
/// the providers on disk, and that with the committed one.
pub(super) fn ensure_same_providers(
    run: &ModuleObserver<'_>,
    archive: &PlanArchive,
    folder: &Path,
) -> Result<(), ObserveError> {
    let in_use =
        LockFile::parse(&std::fs::read_to_string(folder.join(LOCK_FILE)).unwrap_or_default());
    if LockFile::parse(&archive.lock_file) != in_use {
        return Err(other_code(format!("it has other providers or checksums than {LOCK_FILE}")));
    }
    let Some(committed) = run.bound_lock_file() else { return Ok(()) };
    match in_use.departure_from(&LockFile::parse(&committed)) {
        Some(provider) => Err(ModuleRefusal::NotLocked(provider.to_owned()).into()),
        None => Ok(()),
    }
}
