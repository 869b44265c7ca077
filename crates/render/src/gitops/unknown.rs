//! Binds the inputs of what cannot be built, so that no edit of them passes unnoticed.

use std::sync::LazyLock;

use countersign_core::collect::CollectMap as _;
use countersign_manifest::kustomization::is_within;
use countersign_manifest::source_url::is_same_repository;
use countersign_project::config::TargetPath;
use regex::bytes::Regex;
use serde_json::Value;

use super::discover::Node;
use super::download::Revision;
use super::engine::Engine;
use super::helm::is_side_values_file;
use super::tree::{Blob, Tree, relative};
use super::value::{Fields, digest};

/// Matches a manifest or template of an application that can deploy any folder.
static DECLARATION: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let member = r#"(kind"?: *["']?(Application(Set)?|ResourceSet)\b|apiVersion"?: *["']?kustomize\.toolkit\.)"#;
    Regex::new(&format!(r#"(?m-u)^(\{{.*| *")?{member}"#)).ok()
});

pub(super) fn declares_applications(bytes: &[u8]) -> bool {
    DECLARATION.as_ref().is_none_or(|pattern| pattern.is_match(bytes))
}

/// The word after each `repoURL`.
fn repository_urls(text: &str) -> impl Iterator<Item = &str> {
    text.split("repoURL").skip(1).map(|rest| {
        let words = rest.trim_start_matches(['"', '\'', '\\', ':', ' ']);
        words.split(['"', '\'', '\\', ' ', ',', '}', '\r', '\n']).next().unwrap_or_default()
    })
}

/// Whether an application names the root of a repository as its folder.
fn deploys_root(spec: &Value) -> bool {
    let listed = spec.get("sources").and_then(Value::as_array).into_iter().flatten();
    let sources = [spec].into_iter().chain(spec.get("source")).chain(listed);
    let mut paths = sources.filter_map(|source| source.get("path")?.as_str());
    paths.any(|path| matches!(path.trim_matches('/'), "" | "."))
}

impl Engine {
    /// Whether a file is a plan or one of its signatures. A plan cannot bind itself.
    pub(crate) fn is_plan_file(&self, path: &str) -> bool {
        path.strip_prefix(&self.setup.prefix).is_some_and(|path| path.starts_with("plans/"))
    }

    /// Whether a file counts when the whole project is bound. Rules must stay free to change,
    /// because that is how a source gets allowed.
    fn may_be_deployed(&self, path: &str) -> bool {
        let inner = path.strip_prefix(&self.setup.prefix).unwrap_or(path);
        let reserved = TargetPath::try_from(inner.to_owned()).ok().and_then(|one| one.reserved());
        let is_manifest = reserved == Some("policies") && path.ends_with("ml");
        (reserved.is_none() || is_manifest) && !inner.starts_with(".git") && !path.ends_with(".md")
    }

    pub(super) fn bind_gaps(&self, node: &mut Node, local: &Tree) {
        if node.inputs.gaps.is_empty() {
            return;
        }
        let is_incomplete = node.output.is_none() || node.inputs.is_partial;
        if is_incomplete && node.inputs.paths.contains("") && !deploys_root(node.application.spec())
        {
            node.inputs.guessed_paths.insert(String::new());
        }
        let digest_of = |path: &String| {
            let is_project = is_within(self.setup.prefix.trim_end_matches('/'), path);
            let ignores_side_values =
                self.setup.reads_more && node.inputs.ignores_side_values_of(path);
            let of_folder = || {
                let all = local.entries(path).filter(|(file, _)| {
                    (!is_project || self.may_be_deployed(file))
                        && !(ignores_side_values && is_side_values_file(relative(file, path)))
                });
                format!("sha256:{}", digest(&all.collect::<Vec<_>>()))
            };
            let found = match local.files.get(path) {
                Some(blob) => blob.id().to_owned(),
                None if !local.contains(path) => "absent".to_owned(),
                None => {
                    let key = format!("{} {ignores_side_values} {path}", local.id);
                    self.folder_digests.get_or(&key, of_folder)
                }
            };
            (if path.is_empty() { ".".to_owned() } else { path.clone() }, found)
        };
        node.bound = node.inputs.paths.iter().map(digest_of).collect_map();
        // The applications that it would deploy are unknown, and so are their folders.
        if is_incomplete && self.may_have_children(node, local) {
            node.bound.extend([digest_of(&String::new())]);
            node.inputs.guess(String::new());
        }
        let downloads = node.inputs.downloads.iter();
        node.bound.extend(downloads.map(|(name, one)| (name.clone(), one.digest.clone())));
        node.bound.extend(node.inputs.values.clone());
        node.bound.insert("its spec".into(), format!("sha256:{}", digest(node.application.spec())));
    }

    /// Whether the trusted side says that applications at this URL deploy folders of this repository.
    pub(super) fn has_applications_for_this_repository(&self, url: &str) -> bool {
        self.setup.settings.applications.iter().any(|other| is_same_repository(other, url))
    }

    /// Whether values, such as those of a chart of Applications, point back here.
    fn names_this_repository(&self, text: &str) -> bool {
        repository_urls(text).any(|url| self.is_this_repository(url, Revision::Name("")))
    }

    /// Whether each `repoURL` in a manifest or template is followed by another repository's URL.
    fn has_only_remote_sources(&self, bytes: &[u8]) -> bool {
        let text = String::from_utf8_lossy(bytes);
        let is_remote = |url: &str| {
            url.contains("://")
                && !url.contains(['{', '$', '%'])
                && !self.is_this_repository(url, Revision::Name(""))
        };
        text.contains("chart")
            && text.contains("repoURL")
            && !text.contains("sourceRef")
            && repository_urls(&text).all(is_remote)
    }

    fn may_have_children(&self, node: &Node, local: &Tree) -> bool {
        let spec = node.application.spec();
        let options =
            spec.list("sources").iter().chain([spec.at("source")]).map(|one| one.at("helm"));
        if options
            .chain([spec.at("values")])
            .any(|one| self.names_this_repository(&one.to_string()))
        {
            return true;
        }
        let entry =
            self.entry(&digest(&(&node.bound, &self.setup.settings.repositories)), "children");
        self.cache.load(&entry).unwrap_or_else(|| {
            let all = node.inputs.paths.iter().flat_map(|path| local.entries(path));
            let all = all.filter(|(path, _)| self.may_be_deployed(path));
            let blobs: Vec<&Blob> = all.map(|(_, blob)| blob).collect();
            if Blob::load(blobs.iter().copied(), self.setup.max_bytes).is_err() {
                return true;
            }
            let found = blobs.iter().filter_map(|blob| blob.loaded()).any(|bytes| {
                (declares_applications(bytes) && !self.has_only_remote_sources(bytes))
                    || self.names_this_repository(&String::from_utf8_lossy(bytes))
            });
            let _it_is_computed_again = self.cache.store(&entry, &found);
            found
        })
    }
}
