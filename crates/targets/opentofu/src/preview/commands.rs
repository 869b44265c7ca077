//! Quotes the commands that a plan would run, from the code of its local and downloaded modules.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::root_module::{EXTERNAL, PlannedChange, address_of};
use countersign_plan::check::opentofu::strip_instance_keys;
use countersign_project::custody::vault;
use countersign_project::files;
use countersign_render::modules::code::{commands, is_configuration};
use countersign_target::values::to_text;
use serde_json::Value;

use super::error::ObserveError;
use super::mask::{ModuleMasker, ValueLocation};
use super::modules::normalize_path;
use super::prepare::Initialized;

/// The size limit for a file of code.
const MAX_CODE_BYTES: u64 = 16 << 20;

/// Those of `commands` that the planned changes run, by address, without instance keys and without
/// secrets.
pub(super) fn quote(
    commands: Vec<(String, String)>,
    planned: &[PlannedChange],
    mask: &ModuleMasker,
) -> Result<BTreeMap<String, Vec<String>>, ObserveError> {
    let running = planned.iter().filter(|change| {
        change.resource.kind == EXTERNAL
            || change.actions.iter().any(|action| action == "create" || action == "delete")
    });
    let running = running.filter_map(|change| address_of(&change.resource));
    let running: BTreeSet<String> = running.map(|address| strip_instance_keys(&address)).collect();
    let (mut found, id) = (BTreeMap::<_, Vec<_>>::new(), vault::module_id());
    for (address, command) in commands {
        if running.contains(&address) {
            let place =
                ValueLocation { at: Pointer::default().join("runs"), ..ValueLocation::root(&id) };
            let masked = mask.mask_secrets(&command.into(), &Value::Null, &place)?;
            found.entry(address).or_default().push(to_text(&masked));
        }
    }
    Ok(found)
}

/// Every command in the code, with its address.
pub(super) fn in_code(initialized: &Initialized) -> Result<Vec<(String, String)>, ObserveError> {
    let Initialized { work_dir, modules: installed, .. } = initialized;
    let (tree, mut found) = (work_dir.tree(), Vec::new());
    for module in &installed.modules {
        let calls = module.key.split('.').filter(|name| !name.is_empty());
        let prefix: String = calls.map(|name| format!("module.{name}.")).collect();
        let folder = normalize_path(&work_dir.module_dir().join(&module.dir));
        for name in files::list_entry_names(&folder)?.iter().filter(|name| is_configuration(name)) {
            // Sandboxed code can write the list of modules, and create symlinks.
            let real = folder.join(name).canonicalize().ok();
            let real =
                real.filter(|real| real.starts_with(&tree) || real.starts_with(&installed.data));
            let Some(real) = real.filter(|real| real.is_file()) else { continue };
            let bytes = files::read_path(&real, MAX_CODE_BYTES)?;
            let text = String::from_utf8_lossy(&bytes);
            if text.contains("provisioner") || text.contains("external") {
                let own = commands(name, &bytes).into_iter();
                found.extend(own.map(|(address, command)| (format!("{prefix}{address}"), command)));
            }
        }
    }
    Ok(found)
}
