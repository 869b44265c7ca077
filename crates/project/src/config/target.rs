//! Queries on any kind of target that need only the trusted configuration.

use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::effect::TargetIdentity;
use countersign_manifest::document::operation::Action;
use countersign_manifest::document::root_module::MODULE_GROUP;

use super::{DirectoryTarget, Ledger, Target, TargetPath};

impl From<DirectoryTarget> for Target {
    fn from(target: DirectoryTarget) -> Self {
        Self::Directory(target)
    }
}

impl Target {
    /// The project folder that contains the target's manifests, if any. `None` for rendered
    /// manifests.
    pub fn folder(&self) -> Option<&TargetPath> {
        match self {
            _ if self.render_settings().is_some() => None,
            Self::Directory(target) => Some(&target.path),
            Self::Kubernetes(target) => target.source.as_ref(),
            Self::Cloudformation(_) | Self::Opentofu(_) => None,
        }
    }

    /// The project folder that people edit to change the target, if the configuration names one.
    pub fn source_folder(&self) -> Option<&TargetPath> {
        if let Self::Opentofu(target) = self {
            return Some(&target.path);
        }
        self.render_settings().map(|settings| settings.folder).or_else(|| self.folder())
    }

    /// The directory settings, if this is a directory target.
    pub fn as_directory(&self) -> Option<&DirectoryTarget> {
        if let Self::Directory(target) = self { Some(target) } else { None }
    }

    /// The directory settings to change, if this is a directory target.
    pub fn as_directory_mut(&mut self) -> Option<&mut DirectoryTarget> {
        if let Self::Directory(target) = self { Some(target) } else { None }
    }

    /// For a cluster with a `source`, a directory target that has the same manifests.
    pub fn without_cluster(&self) -> Option<Self> {
        let cluster = self.as_cluster()?;
        let mut folder = DirectoryTarget::new(cluster.source.clone()?);
        folder.namespace = cluster.default_namespace().cloned();
        folder.render = cluster.render;
        folder.helm = cluster.helm.clone();
        folder.helm.skip_tests = self.is_release();
        Some(Self::Directory(folder))
    }

    /// The target's ledger override.
    pub(super) fn ledger(&self) -> Option<&Ledger> {
        match self {
            Self::Directory(target) => target.ledger.as_ref(),
            Self::Kubernetes(target) => target.ledger.as_ref(),
            Self::Cloudformation(target) => target.ledger.as_ref(),
            Self::Opentofu(target) => target.ledger.as_ref(),
        }
    }

    /// Whether secret values may be written to it.
    pub fn accepts_secrets(&self) -> bool {
        self.as_directory().is_none()
    }

    /// Whether a preview creates remote resources or starts a program, and so needs cleanup after
    /// an interrupt.
    pub fn preview_needs_cleanup(&self) -> bool {
        match self {
            Self::Cloudformation(_) | Self::Opentofu(_) => true,
            Self::Directory(_) | Self::Kubernetes(_) => false,
        }
    }

    /// The operation that plans the target from its current files; `None` if it needs explicit
    /// input.
    pub fn default_operation(&self) -> Option<Action> {
        self.as_module().map(|target| target.default_operation())
    }

    /// Adds configured values to an operation.
    ///
    /// # Errors
    /// A message if the operation conflicts with the configuration.
    pub fn add_configured_values(&self, action: &mut Action) -> Result<(), String> {
        match self {
            Self::Opentofu(target) => target.add_variables(action),
            Self::Directory(_) | Self::Kubernetes(_) | Self::Cloudformation(_) => Ok(()),
        }
    }

    /// Whether a plan may change this object.
    pub fn covers(&self, id: &ResourceId) -> bool {
        match self {
            Self::Directory(target) => target.covers(id),
            Self::Kubernetes(target) => target.covers(id),
            Self::Cloudformation(target) => target.covers(id),
            Self::Opentofu(_) => id.group == MODULE_GROUP,
        }
    }

    /// Whether a plan was made for this target, as far as can be checked offline.
    pub fn matches_identity(&self, project: &Label, planned: &TargetIdentity) -> bool {
        match (self, planned) {
            (
                Self::Directory(target),
                TargetIdentity::Directory { project: of, path, namespace, render },
            ) => {
                of == project
                    && path == target.path.as_str()
                    && *namespace == target.namespace
                    && *render == target.render
            }
            (
                Self::Kubernetes(target),
                TargetIdentity::Kubernetes { cluster_uid, ca_spki, namespaces: _ },
            ) => *cluster_uid == target.cluster && *ca_spki == target.ca,
            (
                Self::Cloudformation(target),
                TargetIdentity::Cloudformation {
                    partition: _,
                    account,
                    region,
                    stack,
                    stack_id: _,
                },
            ) => {
                *account == target.account && *region == target.region && target.covers_stack(stack)
            }
            (
                Self::Opentofu(target),
                TargetIdentity::Opentofu { program, path, workspace, lineage },
            ) => {
                let pinned = target.lineage.as_ref().is_none_or(|pinned| pinned == lineage);
                program == target.program.name()
                    && path == target.path.as_str()
                    && *workspace == target.workspace
                    && pinned
            }
            (
                Self::Directory(_)
                | Self::Kubernetes(_)
                | Self::Cloudformation(_)
                | Self::Opentofu(_),
                _,
            ) => false,
        }
    }

    /// Describes the target for messages.
    pub fn describe(&self, project: &Label) -> String {
        match self {
            Self::Directory(target) => {
                describe_folder(project, target.path.as_str(), target.namespace.as_ref())
            }
            Self::Kubernetes(target) => describe_cluster(&target.cluster, &target.ca),
            Self::Cloudformation(target) => {
                format!("stacks in {}/{}", target.account, target.region)
            }
            Self::Opentofu(target) => describe_module(
                target.program.name(),
                target.path.as_str(),
                (&target.workspace, target.lineage.as_deref()),
            ),
        }
    }
}

/// Describes a plan's target in the same format as [`Target::describe`].
pub fn describe_planned(identity: &TargetIdentity) -> String {
    match identity {
        TargetIdentity::Source { .. } => "source text".to_owned(),
        TargetIdentity::Directory { project, path, namespace, render: _ } => {
            describe_folder(project, path, namespace.as_ref())
        }
        TargetIdentity::Kubernetes { cluster_uid, ca_spki, namespaces: _ } => {
            describe_cluster(cluster_uid, ca_spki)
        }
        TargetIdentity::Cloudformation { account, region, stack, .. } => {
            format!("stack {stack} in {account}/{region}")
        }
        TargetIdentity::Opentofu { program, path, workspace, lineage } => {
            describe_module(program, path, (workspace, Some(lineage)))
        }
    }
}

fn describe_module(
    program: &str,
    path: &str,
    (workspace, lineage): (&str, Option<&str>),
) -> String {
    let state = match lineage {
        None => String::new(),
        Some("") => " without a state".to_owned(),
        Some(lineage) => format!(" with state {lineage}"),
    };
    format!("module {path:?} of {program} in workspace {workspace}{state}")
}

fn describe_folder(project: &Label, path: &str, namespace: Option<&Label>) -> String {
    let default = namespace.map(|one| format!(" with default namespace {one}")).unwrap_or_default();
    format!("directory {path:?} of project {project}{default}")
}

fn describe_cluster(uid: &str, authority: &str) -> String {
    format!("cluster {uid} with authority {authority}")
}

/// The state that a plan was made for; `None` if it is not of a module, or there is no state yet.
pub fn planned_lineage(identity: &TargetIdentity) -> Option<&str> {
    let TargetIdentity::Opentofu { lineage, .. } = identity else { return None };
    Some(lineage.as_str()).filter(|lineage| !lineage.is_empty())
}
