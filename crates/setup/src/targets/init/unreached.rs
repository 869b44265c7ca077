//! Names the manifests that the proposed targets leave out, so that nobody takes them for checked.

use std::collections::BTreeMap;

use countersign_manifest::kustomization::is_within;
use countersign_render::discovery::repository::{RepositoryFiles, ancestors};
use countersign_review::Untrusted;

/// The maximum number of places to display.
const MAX_LISTED: usize = 12;

/// Manifests of the project that no target reaches, relative to the project.
#[derive(Default)]
pub(crate) struct Unreached {
    paths: Vec<String>,
}

impl Unreached {
    /// `is_reached` gets paths from the repository root.
    pub(crate) fn find(files: &RepositoryFiles, is_reached: impl Fn(&str) -> bool) -> Self {
        let paths = files
            .project_paths()
            .filter(|path| !is_reached(path) && files.is_manifest(path))
            .filter_map(|path| files.in_project(path))
            .filter(|path| *path != "trust.json");
        Self { paths: paths.map(str::to_owned).collect() }
    }

    pub(crate) fn paths(&self) -> &[String] {
        &self.paths
    }

    /// One sentence with the places; `None` if all is reached. `reader` is `target` or `entry point`.
    pub(crate) fn describe(&self, reader: &str) -> Option<String> {
        let mut by_top_folder = BTreeMap::<&str, Vec<&str>>::new();
        for path in &self.paths {
            let top = path.split('/').next().unwrap_or_default();
            by_top_folder.entry(top).or_default().push(path);
        }
        let mut places: Vec<String> =
            by_top_folder.values().take(MAX_LISTED).map(|paths| describe_place(paths)).collect();
        if let more @ 1.. = by_top_folder.len().saturating_sub(MAX_LISTED) {
            places.push(format!("and {more} more places"));
        }
        (!places.is_empty()).then(|| {
            format!(
                "No {reader} reaches these manifests, so policies and reviews do not see what they deploy: {}. If they are deployed, add targets for them.",
                places.join(", ")
            )
        })
    }
}

/// The only file, or the number of files in the deepest folder that has them all.
fn describe_place(paths: &[&str]) -> String {
    let first = paths.first().copied().unwrap_or_default();
    let common = ancestors(first).find(|place| paths.iter().all(|path| is_within(path, place)));
    let place = Untrusted::value(common.unwrap_or(first));
    match paths.len() {
        1 => place.to_string(),
        count => format!("{count} in {place}/"),
    }
}
