//! An object that makes a controller deploy other objects.

use serde_json::Value;

use super::value::Fields;

/// The id of the folder that the configuration names.
pub(super) const ENTRY_POINT: &str = "the entry point";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// The folder that the configuration names.
    EntryPoint,
    Kustomization,
    HelmRelease,
    ResourceSet,
    Application,
    ApplicationSet,
}

impl Kind {
    pub(super) fn of(object: &Value) -> Option<Self> {
        match object.group_kind() {
            ("kustomize.toolkit.fluxcd.io", "Kustomization") => Some(Self::Kustomization),
            ("helm.toolkit.fluxcd.io", "HelmRelease") => Some(Self::HelmRelease),
            ("fluxcd.controlplane.io", "ResourceSet") => Some(Self::ResourceSet),
            ("argoproj.io", "Application") => Some(Self::Application),
            ("argoproj.io", "ApplicationSet") => Some(Self::ApplicationSet),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Application {
    pub(super) kind: Kind,
    /// As its parent rendered it, with its namespace filled in.
    pub(super) object: Value,
    /// The cluster that has the object; empty for the entry point's own.
    pub(super) home: String,
    /// The cluster that it deploys to.
    pub(super) destination: String,
    /// The position of the application that deploys it.
    pub(super) parent: Option<usize>,
    /// Whether Git gives its cluster an Argo CD that reads `Prune=` and `Delete=` only from objects.
    pub(super) has_old_argo_cd: bool,
}

impl Application {
    /// One that is in the entry point's cluster, and deploys to it.
    pub(super) fn in_own_cluster(kind: Kind, object: Value, parent: Option<usize>) -> Self {
        let (home, destination) = Default::default();
        Self { kind, object, home, destination, parent, has_old_argo_cd: false }
    }

    pub(super) fn name(&self) -> &str {
        self.object.text("metadata/name")
    }

    pub(super) fn namespace(&self) -> &str {
        self.object.text("metadata/namespace")
    }

    pub(super) fn spec(&self) -> &Value {
        self.object.at("spec")
    }

    /// Identifies it on both sides of a change, and in messages.
    pub(super) fn id(&self) -> String {
        let home = if self.home.is_empty() { String::new() } else { format!(" in {}", self.home) };
        match self.kind == Kind::EntryPoint {
            true => ENTRY_POINT.to_owned(),
            false => format!("{:?} {}/{}{home}", self.kind, self.namespace(), self.name()),
        }
    }

    /// The namespace of its objects that name none.
    pub(super) fn default_namespace(&self) -> &str {
        match self.kind {
            Kind::EntryPoint | Kind::ResourceSet | Kind::ApplicationSet => self.namespace(),
            Kind::Kustomization => self.spec().text_or("targetNamespace", "default"),
            Kind::HelmRelease => self.spec().text_or("targetNamespace", self.namespace()),
            Kind::Application => self.spec().text_or("destination/namespace", "default"),
        }
    }
}
