//! People keep the values of a remote chart beside a local chart that goes with it. Such a file is no
//! deployment of the local chart.

use countersign_manifest::document::json::{list, members};
use countersign_manifest::kustomization::{is_within, resolve};
use serde_json::Value;

use super::repository::RepositoryFiles;

/// Whether a file has several keys, and the chart in `folder` cannot read any of them. A single key may be misspelled.
pub(super) fn is_for_other_chart(
    path: &str,
    folder: &str,
    metadata: &Value,
    files: &RepositoryFiles,
) -> bool {
    let values = files.document(path);
    let keys = Vec::from_iter(members(&values, "").map(|(key, _)| key));
    let defaults = resolve(folder, "values.yaml").map(|own| files.document(&own));
    if keys.len() < 2
        || defaults.is_some_and(|known| keys.iter().any(|key| known.get(key).is_some()))
    {
        return false;
    }
    let below = |name: &str| {
        let directory = resolve(folder, name).unwrap_or_default();
        Vec::from_iter(files.paths().filter(|path| is_within(path, &directory)))
    };
    let has_subcharts = !list(metadata, "/dependencies").is_empty()
        || !below("charts").is_empty()
        || !below("requirements.yaml").is_empty();
    // `tpl` makes a template of any file or value.
    let others = Vec::from_iter(below(".").into_iter().filter(|other| !other.ends_with(".md")));
    files.read_ahead(others.iter().copied());
    !has_subcharts
        && others.iter().all(|other| files.text(other).is_some_and(|text| !may_read(&text, &keys)))
}

/// Whether a template selects one of the `keys` of the values, or takes the values as a whole.
fn may_read(template: &str, keys: &[&str]) -> bool {
    let mut uses = template.split(".Values").skip(1).chain(template.split("\"Values\"").skip(1));
    uses.any(|rest| match rest.strip_prefix('.') {
        Some(path) => keys.iter().any(|key| path.starts_with(key)),
        None => true,
    })
}
