//! Finds the programs that install a discovered target. They may set its values, or use only a part of it,
//! so the review says what it has assumed instead.

use std::collections::BTreeMap;

use countersign_manifest::document::effect::{Change, Effect, Renderer};
use countersign_manifest::document::json::{list, text, walk_with_pointers};
use countersign_manifest::kustomization::{resolve, resources, split};
use countersign_manifest::object::is_manifest_name;
use countersign_manifest::{Limits, read};
use countersign_project::config::DirectoryTarget;
use countersign_project::environment_names::{environment_in, environment_of_folder};
use countersign_render::discovery::repository::{RepositoryFiles, ancestors_and_root};
use serde_json::Value;

/// What the review assumes about a target, where the repository gives a reason for doubt.
pub(super) fn assumptions(
    target: &DirectoryTarget,
    effect: &Effect,
    files: &RepositoryFiles,
) -> Vec<String> {
    [
        about_installer(target, files).or_else(|| about_refused_defaults(target, effect)),
        about_values(target, files),
        about_release(target, files),
        about_namespace(target, effect, files),
        about_tag(target, files),
        about_similar_roots(target, files),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Two roots whose directories have an Application in a file of the same name may be for two clusters, each
/// of which calls itself by the same name.
fn about_similar_roots(target: &DirectoryTarget, files: &RepositoryFiles) -> Option<String> {
    if target.render != Some(Renderer::Argocd) {
        return None;
    }
    let manifests_in = |directory: String| {
        files.paths().filter(move |path| split(path).0 == directory && is_manifest_name(path))
    };
    let is_application = |object: &Value| text(object, "/kind").starts_with("Application");
    let mut first_roots = BTreeMap::new();
    for root in manifests_in(resolve("", target.path.as_str())?) {
        let object = files.document(root);
        let path = Some(text(&object, "/spec/source/path")).filter(|path| !path.is_empty());
        let Some(directory) = path.and_then(|path| resolve("", path)) else { continue };
        let cluster = ["server", "name"]
            .map(|field| text(&object, &format!("/spec/destination/{field}")).to_owned());
        for file in manifests_in(directory) {
            let (other_root, other_file) =
                *first_roots.entry((cluster.clone(), split(file).1)).or_insert((root, file));
            if other_file != file && is_application(&files.document(file)) {
                return Some(format!(
                    "{other_root} and {root} deploy to one cluster; if not, give each a target in a project"
                ));
            }
        }
    }
    None
}

pub(super) fn about_values(target: &DirectoryTarget, files: &RepositoryFiles) -> Option<String> {
    let path = doubtful_values(target, files)?;
    Some(format!("{}/ is installed with {path}, which may be for another chart", target.path))
}

/// The values of a chart, if they are in a file such as `values-redis.yaml` and the chart names few of their keys.
pub(super) fn doubtful_values<'t>(
    target: &'t DirectoryTarget,
    files: &RepositoryFiles,
) -> Option<&'t String> {
    let [path] = target.helm.values.as_slice() else { return None };
    let [metadata, defaults] = ["Chart.yaml", "values.yaml"]
        .map(|name| files.document(&format!("{}{name}", target.path.prefix())));
    let directory = format!("{}templates/", target.path.prefix());
    let templates = files.paths().filter(|path| path.starts_with(&directory));
    let templates = String::from_iter(templates.filter_map(|path| files.text(path)));
    let is_known = |key: &&str| {
        let mut dependencies = list(&metadata, "/dependencies").iter();
        *key == "global"
            || templates.contains(key)
            || defaults.get(key).is_some()
            || dependencies.any(|one| [text(one, "/name"), text(one, "/alias")].contains(key))
    };
    let values = files.document(path);
    let keys = values.as_object()?.keys().map(String::as_str);
    let (known, unknown): (Vec<_>, Vec<_>) = keys.partition(is_known);
    (unknown.len() > known.len() && environment_in(split(path).1).is_none()).then_some(path)
}

/// Whoever installs a chart may set the values that make its objects valid.
fn about_refused_defaults(target: &DirectoryTarget, effect: &Effect) -> Option<String> {
    let has_defaults = target.render == Some(Renderer::Helm) && target.helm.values.is_empty();
    (has_defaults && !effect.will_not_apply.is_empty()).then(|| {
        format!(
            "{}/ is deployed with its default values; to give others, use `--render`",
            target.path
        )
    })
}

/// A kustomization that nothing includes may be a base out of use, if overlays include those beside it.
pub(super) fn about_unused_base(
    target: &DirectoryTarget,
    directories_of_bases: &BTreeMap<String, String>,
) -> Option<String> {
    let directory = target.path.as_str();
    let is_beside_base =
        directories_of_bases.get(split(directory).0).is_some_and(|base| base != directory);
    (is_beside_base && environment_of_folder(directory).is_none()).then(|| {
        format!("{directory}/ is deployed by itself; no overlay includes it, unlike a directory beside it")
    })
}

/// Says how an overlay is taken that is included by this target, or that is this target and included by another.
pub(super) fn about_included_overlays(
    target: &DirectoryTarget,
    included_overlays: &BTreeMap<String, Vec<String>>,
    is_target: impl Fn(&str) -> bool,
) -> Vec<String> {
    let directory = target.path.as_str();
    let assumption = |(inner, includers): (&String, &Vec<String>)| {
        let is_beside = split(inner).0 == split(directory).0;
        if inner == directory {
            let outer = includers.first()?;
            Some(format!("{inner}/ is deployed by itself, and not only as a part of {outer}/"))
        } else if is_beside && includers.iter().any(|outer| outer == directory) && !is_target(inner)
        {
            Some(format!("{inner}/ is only deployed as a part of the overlays that include it"))
        } else {
            None
        }
    };
    included_overlays.iter().filter_map(assumption).collect()
}

/// A cluster that is built on the directory of another may be only a further profile of that one.
pub(super) fn about_included_cluster<'e>(
    target: &DirectoryTarget,
    entry_points: impl Iterator<Item = &'e str>,
    files: &RepositoryFiles,
) -> Option<String> {
    target.render.filter(|renderer| renderer.is_controller())?;
    let directory = target.path.as_str();
    let kustomization = files.document(&files.kustomization(directory)?);
    let included =
        Vec::from_iter(resources(&kustomization).filter_map(|entry| resolve(directory, entry)));
    let inner = entry_points
        .map(|path| if is_manifest_name(path) { split(path).0 } else { path })
        .find(|other| included.iter().any(|entry| entry == other))?;
    Some(format!(
        "{directory}/ is deployed to a cluster of its own, and is not only another profile of {inner}/"
    ))
}

/// A cluster whose FluxInstance follows a tag gets a change later than those that follow the branch.
fn about_tag(target: &DirectoryTarget, files: &RepositoryFiles) -> Option<String> {
    if target.render != Some(Renderer::Flux) {
        return None;
    }
    let directory = target.path.prefix();
    let is_own_manifest = |path: &&str| path.starts_with(&directory) && is_manifest_name(path);
    files.read_ahead(files.paths().filter(is_own_manifest));
    let texts = files.paths().filter(is_own_manifest).filter_map(|path| files.text(path));
    let mut objects = texts
        .filter(|text| text.contains("FluxInstance") && text.contains("refs/tags/"))
        .flat_map(|text| read::documents(&text, &Limits::default()).unwrap_or_default());
    objects.find_map(|object| {
        let synced = resolve("", text(&object.value, "/spec/sync/path"));
        let tag = text(&object.value, "/spec/sync/ref").strip_prefix("refs/tags/")?;
        (synced.as_deref() == Some(target.path.as_str()))
            .then(|| format!("the tag {tag}, which {directory} follows, is moved to this change"))
    })
}

/// A wrapper that has the name of the chart inside it is often installed under the name of its directory.
fn about_release(target: &DirectoryTarget, files: &RepositoryFiles) -> Option<String> {
    let directory = target.path.as_str();
    let release = target.helm.release.as_deref().filter(|name| *name != split(directory).1)?;
    let chart = files.document(&format!("{directory}/Chart.yaml"));
    let is_wrapper =
        list(&chart, "/dependencies").iter().any(|inner| text(inner, "/name") == release);
    is_wrapper.then(|| {
        format!(
            "the release of {directory}/ is named {release}; the names of its objects may differ"
        )
    })
}

/// Says so if a new value or an error may have the namespace that a chart gets when nothing says where it is installed.
fn about_namespace(
    target: &DirectoryTarget,
    effect: &Effect,
    files: &RepositoryFiles,
) -> Option<String> {
    if target.render != Some(Renderer::Helm) {
        return None;
    }
    let directory = target.path.prefix();
    let mut templates =
        files.paths().filter(|path| path.starts_with(&format!("{directory}templates/")));
    let is_shown = effect.changes.iter().any(gains_default_namespace)
        || effect.target.unbuilt_reason().contains(" default/");
    let mut may_use_namespace = || {
        !list(&files.document(&format!("{directory}Chart.yaml")), "/dependencies").is_empty()
            || templates.any(|path| {
                files.text(path).is_some_and(|text| text.contains(".Release.Namespace"))
            })
    };
    (is_shown && may_use_namespace())
        .then(|| format!("the chart {directory} is installed in the namespace `default`"))
}

/// The object's own namespace does not count, because its row leaves that out.
fn gains_default_namespace(change: &Change) -> bool {
    walk_with_pointers(&change.after).any(|(path, value)| {
        let field = path.as_str();
        let is_name = |text: &str| {
            text.contains(".default") || (text == "default" && field.ends_with("/namespace"))
        };
        field != "/metadata/namespace"
            && value.as_str().is_some_and(is_name)
            && change.before.pointer(field) != Some(value)
    })
}

/// `None` unless a file that is not run names the target's directory.
fn about_installer(target: &DirectoryTarget, files: &RepositoryFiles) -> Option<String> {
    if target.path.is_project() || !target.helm.values.is_empty() {
        return None;
    }
    let directory = target.path.as_str();
    let is_chart = files.contains(&format!("{directory}/Chart.yaml"));
    // A script passes manifests on as they are, but Terraform also reads them as data.
    let may_install = |path: &&str| path.ends_with(".tf") || (is_chart && may_run_helm(path));
    files.read_ahead(files.paths().filter(may_install));
    let installers =
        files.paths().filter(may_install).filter(|path| names_directory(path, directory, files));
    // A script may only check the chart.
    let installer = installers.min_by_key(|path| !path.ends_with(".tf"))?;
    let manner = if is_chart { "with its default values" } else { "as it is written" };
    Some(format!("{directory}/ is deployed {manner}; {installer} names it, and was not run"))
}

fn may_run_helm(path: &str) -> bool {
    let name = split(path).1;
    matches!(name, "Makefile" | "Tiltfile" | "skaffold.yaml")
        || name.starts_with("helmfile")
        || name.ends_with(".sh")
}

/// Whether the code in a file has the path of a directory, or of a file in it. The path may start from
/// any directory above that file, as `${path.root}/../charts/web` does.
fn names_directory(file: &str, directory: &str, files: &RepositoryFiles) -> bool {
    let content = files.text(file).unwrap_or_default();
    let code = content.lines().filter_map(|line| line.split('#').next());
    let words =
        code.flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && !"./_-".contains(c)));
    let mut paths = words.filter(|word| word.contains('/') && word.contains(split(directory).1));
    paths.any(|written| {
        ancestors_and_root(split(file).0)
            .filter_map(|start| resolve(start, written.trim_matches('/')))
            .any(|path| path == directory || (split(&path).0 == directory && files.contains(&path)))
    })
}
