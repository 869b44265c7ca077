//! Identifies the target that a plan was made for.

use std::collections::BTreeMap;

use countersign_core::document::ids::Label;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A program that builds manifests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Renderer {
    /// `kubectl kustomize`.
    Kustomize,
    /// `helm template`.
    Helm,
    /// Everything that Flux deploys, starting at the folder.
    Flux,
    /// Everything that Argo CD deploys, starting at the folder.
    Argocd,
    /// What the target's `command` prints.
    Command,
}

impl Renderer {
    /// The display name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kustomize => "Kustomize",
            Self::Helm => "Helm",
            Self::Flux => "Flux",
            Self::Argocd => "Argo CD",
            Self::Command => "a command",
        }
    }

    /// Whether the folder is an entry point, from which applications are followed.
    pub fn is_controller(self) -> bool {
        matches!(self, Self::Flux | Self::Argocd)
    }
}

/// The target as it was identified when observed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    tag = "kind",
    rename_all = "lowercase",
    rename_all_fields = "camelCase",
    deny_unknown_fields
)]
pub enum TargetIdentity {
    /// A folder of manifests.
    Directory {
        /// Project name.
        project: Label,
        /// Path inside the project, `/`-separated.
        path: String,
        /// The target's default namespace; omitted if it has none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        namespace: Option<Label>,
        /// The tool that renders the folder; the plan's files are then the rendered objects.
        /// Omitted for plain manifests.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        render: Option<Renderer>,
    },
    /// A Kubernetes cluster.
    Kubernetes {
        /// UID of the `kube-system` namespace.
        cluster_uid: String,
        /// `sha256:` digest of the CA's public key.
        ca_spki: String,
        /// UID of each namespace; empty for one that the plan creates.
        namespaces: BTreeMap<String, String>,
    },
    /// A CloudFormation stack.
    Cloudformation {
        /// `aws`, `aws-cn` ...
        partition: String,
        /// Twelve digits.
        account: String,
        /// Region.
        region: String,
        /// Stack name.
        stack: String,
        /// Stack id; empty if the stack must not exist yet.
        stack_id: String,
    },
    /// A root module of OpenTofu or Terraform, with its state.
    Opentofu {
        /// `tofu` or `terraform`.
        program: String,
        /// Path of the module's folder inside the project, `/`-separated.
        path: String,
        /// Workspace.
        workspace: String,
        /// State lineage; empty if no state may exist yet.
        lineage: String,
    },
    /// Files of the repository that are approved as text. They take effect by being merged.
    Source {
        /// What the files are.
        scope: SourceScope,
        /// Why they cannot be built; empty for other scopes. Untrusted text.
        reason: String,
    },
}

/// What a plan of source text is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum SourceScope {
    /// The sources of a target that cannot be built.
    Unbuilt,
    /// The trusted side, workflows and `.gitattributes`.
    Rules,
    /// Edits that no plan of a target binds, with the objects that can be read in them.
    Edits,
}

impl TargetIdentity {
    /// The scope of a plan of source text; `None` for other plans.
    pub fn source_scope(&self) -> Option<SourceScope> {
        if let Self::Source { scope, .. } = self { Some(*scope) } else { None }
    }

    /// Why the source text of the plan cannot be built; empty for other plans.
    pub fn unbuilt_reason(&self) -> &str {
        if let Self::Source { reason, .. } = self { reason } else { "" }
    }

    /// Whether the plan is about a change of the rules.
    pub fn is_rules(&self) -> bool {
        self.source_scope() == Some(SourceScope::Rules)
    }

    /// What a plan of edits outside all targets is made against.
    pub fn of_edits() -> Self {
        Self::Source { scope: SourceScope::Edits, reason: String::new() }
    }

    /// Whether the plan is about edits that no plan of a target binds.
    pub fn is_edits(&self) -> bool {
        self.source_scope() == Some(SourceScope::Edits)
    }

    /// Whether its changes are read from text, without asking a server or a provider.
    pub fn is_text(&self) -> bool {
        matches!(self, Self::Directory { .. } | Self::Source { .. })
    }

    /// Whether it is the entry point of Flux or Argo CD.
    pub fn is_entry_point(&self) -> bool {
        matches!(self, Self::Directory { render: Some(renderer), .. } if renderer.is_controller())
    }

    /// Whether it is the directory of one Helm chart.
    pub fn is_chart(&self) -> bool {
        matches!(self, Self::Directory { render: Some(Renderer::Helm), .. })
    }

    /// Whether the plan has only to be merged, so that an apply looks at nothing and runs nothing:
    /// it is about source text, or about what a command prints.
    pub fn is_applied_by_merge(&self) -> bool {
        matches!(
            self,
            Self::Source { .. } | Self::Directory { render: Some(Renderer::Command), .. }
        )
    }

    /// Whether it is the entry point of Flux.
    pub fn is_flux(&self) -> bool {
        matches!(self, Self::Directory { render: Some(Renderer::Flux), .. })
    }

    /// The project-relative path of a directory target whose files are planned as they are written.
    pub fn unrendered_folder(&self) -> Option<&str> {
        if let Self::Directory { path, render: None, .. } = self { Some(path) } else { None }
    }

    /// The project-relative path of a directory target.
    pub fn folder(&self) -> Option<&str> {
        if let Self::Directory { path, .. } = self { Some(path) } else { None }
    }

    /// The path of one of a plan's files, with the target's directory before it.
    pub fn path_in_project(&self, file: &str) -> String {
        match self.folder() {
            None | Some(".") => file.to_owned(),
            Some(folder) => format!("{folder}/{file}"),
        }
    }
}
