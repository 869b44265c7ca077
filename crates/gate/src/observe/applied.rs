//! What targets offer for working with the record of what was applied.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Label, ResourceId};
use countersign_core::error_chain;
use countersign_ledger::applied::{Record, RecordError};
use countersign_manifest::document::operation::ResourceRef;
use countersign_project::custody::masking::PlanMask;
use serde_json::Value;

use super::{ObserveError, TargetError};

/// What a target is compared with.
#[derive(Clone, Copy)]
pub struct DriftInput<'a> {
    /// What was applied.
    pub record: &'a Record,
    /// The id of the masking key, and the key of the plan with this name.
    pub mask: &'a dyn Fn(&Label) -> Option<(String, PlanMask)>,
}

/// What a cluster tells a chart.
#[derive(Clone, Debug)]
pub struct Capabilities {
    /// The version of the API server.
    pub version: String,
    /// Each `apiVersion`, alone and followed by each of its kinds.
    pub apis: BTreeSet<String>,
    /// The group and name of each kind without a namespace.
    pub cluster_scoped: BTreeSet<(String, String)>,
}

impl Capabilities {
    /// Gives an object the default namespace, or none if its kind has none.
    pub fn place(&self, mut resource: ResourceRef, default: &str) -> ResourceRef {
        if self.cluster_scoped.contains(&(resource.group().to_owned(), resource.kind.clone())) {
            resource.namespace.clear();
        } else if resource.namespace.is_empty() {
            default.clone_into(&mut resource.namespace);
        }
        resource
    }
}

/// Reads objects of a cluster as they are. Unless they are masked, they must not enter a plan.
pub trait LiveObjects {
    /// Those of the objects that exist.
    ///
    /// # Errors
    /// [`ObserveError`] if one cannot be read.
    fn read(&self, wanted: Vec<ResourceRef>) -> Result<BTreeMap<ResourceId, Value>, ObserveError>;

    /// The same, with secrets masked as for a plan.
    ///
    /// # Errors
    /// [`ObserveError`] if one cannot be read or masked.
    fn read_masked(
        &self,
        wanted: Vec<ResourceRef>,
    ) -> Result<BTreeMap<ResourceId, Value>, ObserveError>;

    /// The metadata of the Secrets that match a label selector; `None` if the user may not list them.
    ///
    /// # Errors
    /// [`ObserveError`].
    fn list_secrets(
        &self,
        namespace: &str,
        selector: &str,
    ) -> Result<Option<Vec<Value>>, ObserveError>;

    /// The version and the APIs of the cluster.
    ///
    /// # Errors
    /// [`ObserveError`].
    fn capabilities(&self) -> Result<Capabilities, ObserveError>;
}

/// Refers to an object in whichever version the cluster prefers.
pub fn reference_to(id: &ResourceId) -> ResourceRef {
    ResourceRef {
        api_version: format!("{}/", id.group),
        kind: id.kind.clone(),
        namespace: id.namespace.clone(),
        name: id.name.clone(),
    }
}

impl TargetError for RecordError {
    fn lines(&self) -> Vec<String> {
        vec![error_chain::to_line(self)]
    }
}
