//! Recognizes the files of tools that print manifests, and names the command to try.
//!
//! This is the only place that knows these tools. Nothing runs until the user types the command.

use std::collections::BTreeSet;

use countersign_manifest::kustomization::split;

/// The values of `--render` and `--fetch` for one tool's folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suggestion {
    /// Where both commands have to run, from the repository root. Untrusted text.
    pub folder: String,
    /// The command that prints the manifests.
    pub render: String,
    /// The command that downloads its dependencies.
    pub fetch: Option<&'static str>,
}

/// The command for the first of the `paths` that is in the folder of a known tool. `files` are all
/// paths of the tree, and `read` gives the content of one.
pub fn suggest<'p>(
    paths: impl IntoIterator<Item = &'p String> + Clone,
    files: &BTreeSet<String>,
    read: impl Fn(&str) -> Option<Vec<u8>>,
) -> Option<Suggestion> {
    let by_name = paths
        .clone()
        .into_iter()
        .find_map(|path| folders_above(path).find_map(|folder| of_folder(folder, path, files)));
    by_name.or_else(|| {
        let path = paths.into_iter().take(MAX_READ_FILES).find(|path| is_ytt(path, &read))?;
        Some(Suggestion {
            folder: split(path).0.to_owned(),
            render: "ytt -f .".to_owned(),
            fetch: None,
        })
    })
}

/// How many files are opened to recognize ytt, which has no file of its own.
const MAX_READ_FILES: usize = 20;

/// Each environment of Tanka is a folder with a `main.jsonnet`.
const ALL_TANKA_ENVIRONMENTS: &str = "for main in $(find environments -name main.jsonnet); \
    do tk show --dangerous-allow-redirect ${main%/*}; echo ---; done";

/// The nearest folder comes first.
fn folders_above(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(split(path).0), |folder| {
        (!folder.is_empty()).then(|| split(folder).0)
    })
}

/// The tool that `folder` is the project of. `path` is the changed file in it.
fn of_folder(folder: &str, path: &str, files: &BTreeSet<String>) -> Option<Suggestion> {
    let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
    let has = |name: &str| files.contains(&format!("{prefix}{name}"));
    let has_below = |name: &str, ending: &str| {
        let start = format!("{prefix}{name}/");
        let below = files.range(start.clone()..);
        below.take_while(|file| file.starts_with(&start)).any(|file| file.ends_with(ending))
    };
    let jsonnet_fetch = has("jsonnetfile.json").then_some("jb install");

    let (render, fetch) =
        if has("helmfile.yaml") || has("helmfile.yaml.gotmpl") || has_below("helmfile.d", "") {
            // Only rendering makes helmfile download every chart. Helm 4 then finds them in its cache.
            ("helmfile template --skip-deps --include-crds", Some("helmfile template"))
        } else if has("cdk8s.yaml") && has("package.json") {
            ("npx cdk8s synth --stdout", Some("npm install --ignore-scripts"))
        } else if has("cdk8s.yaml") {
            ("cdk8s synth --stdout", None)
        } else if has("jsonnetfile.json") && has_below("environments", "/main.jsonnet") {
            let with_charts =
                has("chartfile.yaml").then_some("jb install && tk tool charts vendor");
            (ALL_TANKA_ENVIRONMENTS, with_charts.or(jsonnet_fetch))
        } else if has("main.jsonnet") && !is_in_tanka_project(folder, files) {
            ("jsonnet -J vendor -J lib main.jsonnet", jsonnet_fetch)
        } else if has_below("cue.mod", "") && path.ends_with(".cue") {
            ("cue export --out yaml ./...", None)
        } else {
            return None;
        };
    Some(Suggestion { folder: folder.to_owned(), render: render.to_owned(), fetch })
}

/// Whether a folder is an environment of Tanka, whose project is further up.
fn is_in_tanka_project(folder: &str, files: &BTreeSet<String>) -> bool {
    let project = folder.split_once("environments/").map(|(project, _)| project);
    project.is_some_and(|project| files.contains(&format!("{project}jsonnetfile.json")))
}

fn is_ytt(path: &str, read: impl Fn(&str) -> Option<Vec<u8>>) -> bool {
    let has_annotation = |bytes: Vec<u8>| {
        String::from_utf8_lossy(&bytes).lines().any(|line| line.trim_start().starts_with("#@"))
    };
    (path.ends_with(".yaml") || path.ends_with(".yml")) && read(path).is_some_and(has_annotation)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_tool_above_a_changed_file_is_named() {
        let tanka = ["jsonnetfile.json", "environments/prod/main.jsonnet"];
        for (files, changed, expected) in [
            (&["ops/helmfile.yaml.gotmpl"][..], "ops/values/a.yaml", Some(("ops", "helmfile"))),
            (&["helmfile.d/web.yaml"], "values/a.yaml", Some(("", "helmfile"))),
            (&["helmfile.yaml", "app/cdk8s.yaml"], "app/main.py", Some(("app", "cdk8s"))),
            (&["cdk8s.yaml", "package.json"], "lib/web.ts", Some(("", "npx cdk8s"))),
            (&tanka, "lib/web.libsonnet", Some(("", "tk show"))),
            (&tanka, "environments/prod/main.jsonnet", Some(("", "tk show"))),
            (&["app/main.jsonnet"], "app/web.libsonnet", Some(("app", "jsonnet -J"))),
            (&["cue.mod/module.cue"], "web/web.cue", Some(("", "cue export"))),
            (&[], "config/ytt.yaml", Some(("config", "ytt"))),
            (&["ops/helmfile.yaml"], "other/a.yaml", None),
        ] {
            let files = files.iter().map(ToString::to_string).collect();
            let read = |path: &str| path.contains("ytt").then(|| b"#@data/values\n".to_vec());
            let found = suggest([&changed.to_owned()], &files, read);
            assert_eq!(found.is_some(), expected.is_some(), "{changed}: {found:?}");
            if let Some((found, (folder, program))) = found.zip(expected) {
                assert!(found.folder == folder && found.render.contains(program), "{found:?}");
            }
        }
    }
}
