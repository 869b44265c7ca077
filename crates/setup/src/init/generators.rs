//! Finds the ApplicationSets that would make an application of Countersign's own directories.

use countersign_manifest::Limits;
use countersign_manifest::read;
use countersign_render::discovery::repository::RepositoryFiles;
use countersign_verify::patterns::Patterns;
use countersign_verify::records::PLANS;
use serde_json::Value;

/// A warning for each file with a Git generator whose `directories` include `plans/`. Untrusted text.
pub(super) fn warnings(files: &RepositoryFiles) -> Vec<String> {
    let plans = format!("{}{PLANS}", files.prefix());
    let mut warnings = Vec::new();
    for path in files.paths().filter(|path| path.ends_with(".yaml") || path.ends_with(".yml")) {
        let Some(text) = files.text(path).filter(|text| text.contains("ApplicationSet")) else {
            continue;
        };
        let documents = read::documents(&text, &Limits::default()).unwrap_or_default();
        let mut sets = documents.iter().filter_map(|document| document.value.get("spec"));
        let reached = sets.find_map(|spec| {
            [plans.clone(), format!("{plans}/*")]
                .into_iter()
                .find(|directory| lists(spec, directory))
        });
        warnings.extend(reached.map(|directory| format!(
            "warning: the generator of the ApplicationSet in {path} would deploy the plans; add `{{path: \"{directory}\", exclude: true}}` to its `directories`"
        )));
    }
    warnings
}

/// Whether one of the `generators` of a set, a matrix or a merge lists a directory.
fn lists(parent: &Value, directory: &str) -> bool {
    items(parent, "/generators").iter().any(|generator| {
        let has = |is_excluded: bool| {
            items(generator, "/git/directories").iter().any(|entry| {
                let pattern = entry.get("path").and_then(Value::as_str).unwrap_or_default();
                (entry.get("exclude") == Some(&Value::Bool(true))) == is_excluded
                    && matches(pattern, directory)
            })
        };
        let mut nested = ["matrix", "merge"].into_iter().filter_map(|kind| generator.get(kind));
        (has(false) && !has(true)) || nested.any(|inner| lists(inner, directory))
    })
}

fn items<'v>(value: &'v Value, pointer: &str) -> &'v [Value] {
    value.pointer(pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// In Argo CD, `*` stays within one segment, and a match says nothing about what is below.
fn matches(pattern: &str, directory: &str) -> bool {
    let pattern = pattern.trim_start_matches("./").replace("**", "*");
    pattern.split('/').count() == directory.split('/').count()
        && Patterns::try_from(vec![format!("/{pattern}")])
            .is_ok_and(|one| one.matches(directory, true))
}
