//! Finds data in user bundles that no rule reads, such as a misplaced limit that has no effect.

use countersign_manifest::diagnostic::Problem;
use serde_json::Value;

use super::data::{DataFile, SETTINGS, closest_name};
use super::protocol::ModuleFile;
use super::verdict::Finding;

/// Name of the finding about data that no rule reads.
const RULE: &str = "data.unread";

/// Reports an error for each setting outside `settings`, and a warning for any other unused
/// member. A member counts as used if its name appears anywhere in a user's Rego file.
pub(super) fn check(
    files: &[DataFile],
    modules: &[ModuleFile],
) -> Result<Vec<Finding>, Vec<Problem>> {
    let builtin = files.iter().find(|file| file.builtin);
    let known: Vec<&str> = builtin
        .and_then(|file| file.value.get(SETTINGS)?.as_object())
        .map(|settings| settings.keys().map(String::as_str).collect())
        .unwrap_or_default();
    let is_read =
        |name: &str| modules.iter().any(|module| !module.builtin && module.text.contains(name));
    let (mut problems, mut findings) = (Vec::new(), Vec::new());
    for file in files.iter().filter(|file| !file.builtin) {
        let members = file.value.as_object().into_iter().flatten();
        for (name, value) in members.filter(|(name, _)| *name != SETTINGS && !is_read(name)) {
            let misplaced = names(name, value).into_iter().find_map(|name| {
                let plain = name.replace('-', "_").to_lowercase();
                closest_name(&plain, known.iter().copied()).map(|known| (name, known))
            });
            match misplaced {
                Some((name, known)) => problems.push(
                    Problem::in_file(&file.file, 0, format!("`{name}` is misplaced, so nothing reads it"))
                        .hint(format!(
                            "to set the limit of the built-in rules, write {{\"{SETTINGS}\": {{\"{known}\": …}}}}"
                        )),
                ),
                None => findings.push(Finding {
                    rule: RULE.to_owned(),
                    message: format!("no rule reads data.{name}, so it has no effect"),
                    change: String::new(),
                    file: file.file.clone(),
                    line: 1,
..Finding::default()
                }),
            }
        }
    }
    if problems.is_empty() { Ok(findings) } else { Err(problems) }
}

/// The name of a member and of everything in it.
fn names<'v>(name: &'v str, value: &'v Value) -> Vec<&'v str> {
    let inner = value.as_object().into_iter().flatten();
    std::iter::once(name).chain(inner.flat_map(|(name, value)| names(name, value))).collect()
}
