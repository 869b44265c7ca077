//! Configuration of a directory target: its path, exclusions and scope.

use std::collections::BTreeSet;

use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::object::{with_default_namespace, without_ignored_namespace};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::exclude::Exclude;
use super::{HelmOptions, Ledger, TargetPath, covers};

/// A folder of manifests, and which of its objects a plan may change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct DirectoryTarget {
    /// The folder, relative to the project.
    pub path: TargetPath,
    /// Default namespace for namespaced objects that do not set one. Never written to a file.
    pub namespace: Option<Label>,
    /// Tool that renders the manifests from the folder. Omit for plain manifests.
    pub render: Option<Renderer>,
    /// With `render = "command"`, the shell command that prints the manifests. It runs in `path`,
    /// in a sandbox without network or credentials.
    pub command: Option<String>,
    /// The files and folders of the project that `command` reads. It sees no others.
    #[serde(default)]
    pub inputs: Vec<TargetPath>,
    /// A shell command that downloads the dependencies of `command`. It runs first, in the same
    /// sandbox, with network.
    pub fetch: Option<String>,
    /// With Flux or Argo CD, the one cluster that this target stands for, by name or server.
    /// Default: all that no other target of the entry point names.
    pub destination: Option<String>,
    /// Helm options.
    #[serde(default)]
    pub helm: HelmOptions,
    /// Files and folders to exclude, as `.gitignore` patterns.
    #[serde(default)]
    pub exclude: Exclude,
    /// Namespaces in scope. Default: all.
    pub namespaces: Option<Vec<Label>>,
    /// Whether cluster-scoped objects are in scope. Default: only if `namespaces` is omitted.
    pub cluster_scoped: Option<bool>,
    /// Names of fields and variables that look like secrets but are not.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub not_secret: BTreeSet<String>,
    /// Targets that are applied first, as `TARGET` or `ENVIRONMENT/TARGET`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    /// Overrides the ledger for this target.
    pub ledger: Option<Ledger>,
    /// Policy folders, which never belong to a target.
    #[serde(skip)]
    pub(super) policies: Vec<TargetPath>,
    /// The overlay or chart before a change that moves its directory. Only `diff` without a project sets it.
    #[serde(skip)]
    pub moved_from: Option<Box<Self>>,
}

impl DirectoryTarget {
    /// A directory target with default settings.
    pub fn new(path: TargetPath) -> Self {
        Self {
            path,
            namespace: None,
            render: None,
            command: None,
            inputs: Vec::new(),
            fetch: None,
            destination: None,
            helm: HelmOptions::default(),
            exclude: Exclude::default(),
            namespaces: None,
            cluster_scoped: None,
            not_secret: BTreeSet::new(),
            after: Vec::new(),
            ledger: None,
            policies: Vec::new(),
            moved_from: None,
        }
    }

    /// Whether cluster-scoped objects are in scope. A target that lists its namespaces must opt in.
    pub fn covers_cluster_scoped(&self) -> bool {
        self.cluster_scoped.unwrap_or(self.namespaces.is_none())
    }

    /// Whether every object is in scope, namespaced or not.
    pub fn covers_everything(&self) -> bool {
        self.namespaces.is_none() && self.covers_cluster_scoped()
    }

    /// The object that a manifest of this directory names, as far as the built-in kinds tell.
    pub fn place(&self, named: &ResourceRef) -> ResourceRef {
        with_default_namespace(named, self.namespace.as_ref())
            .unwrap_or_else(|| without_ignored_namespace(named))
    }

    /// Whether a plan may change this object.
    pub fn covers(&self, id: &ResourceId) -> bool {
        covers(self.namespaces.as_deref(), self.covers_cluster_scoped(), id)
    }

    /// Whether a file under the target's folder is neither reserved nor a policy. Files that are
    /// not read as manifests count too, because a deployment tool may read them.
    pub fn owns(&self, path: &str) -> bool {
        if self.render.is_some() {
            // Rendered manifests are not files of the project.
            return true;
        }
        let whole = TargetPath::try_from(format!("{}{path}", self.path.prefix()));
        // An invalid target path cannot be a reserved one.
        whole.map_or(true, |whole| {
            let policies = self.policies.iter().any(|bundle| whole.relative_to(bundle).is_some());
            whole.reserved().is_none() && !policies
        })
    }

    /// Whether a file or folder under the target's folder is included: it is not hidden, reserved,
    /// a policy or excluded.
    pub fn includes(&self, path: &str, is_folder: bool) -> bool {
        if self.render.is_some() {
            return true;
        }
        if path.split('/').any(|part| part.starts_with('.'))
            || self.exclude.matches(path, is_folder)
        {
            return false;
        }
        self.owns(path)
    }
}
