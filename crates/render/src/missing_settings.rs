//! The settings that the target of a Helm release lacks. One error names them all, as lines of
//! countersign.toml.

use std::collections::BTreeSet;
use std::fmt;

use countersign_core::document::ids::{Label, ResourceId};
use countersign_project::config::KubernetesTarget;
use serde_json::json;

use crate::RenderError;
use crate::discovery::names::label;

/// Leaves room for a number in a label.
const MAX_ENTRY_NAME: usize = 58;

/// What a chart needs, and its target does not have.
#[derive(Clone, Debug)]
pub struct MissingSettings {
    target: Label,
    /// What the chart asks the cluster, and where.
    pub(super) lookup: Option<String>,
    /// The values of its Secrets that no entry of `[secrets]` supplies, as `Secret/NAMESPACE/NAME#POINTER`.
    pub(super) secret_values: BTreeSet<String>,
    /// All namespaces that the target must have; empty if it has them.
    namespaces: BTreeSet<String>,
    cluster_scoped: bool,
}

impl MissingSettings {
    /// Starts with nothing missing.
    pub fn of(target: &Label) -> Self {
        Self {
            target: target.clone(),
            lookup: None,
            secret_values: BTreeSet::new(),
            namespaces: BTreeSet::new(),
            cluster_scoped: false,
        }
    }

    /// Adds the scope that `target` needs to cover these objects.
    pub fn add_scope(
        &mut self,
        objects: impl Iterator<Item = ResourceId>,
        target: &KubernetesTarget,
    ) {
        for object in objects.filter(|object| !target.covers(object)) {
            if object.namespace.is_empty() {
                self.cluster_scoped = true;
            } else {
                self.namespaces.insert(object.namespace.to_string());
                self.namespaces.extend(target.namespaces.iter().map(Label::to_string));
            }
        }
    }

    /// Fails if anything is missing.
    ///
    /// # Errors
    /// [`RenderError::MissingSettings`].
    pub fn ensure_none(self) -> Result<(), RenderError> {
        if self.reasons().is_empty() {
            return Ok(());
        }
        Err(RenderError::MissingSettings(Box::new(self)))
    }

    fn reasons(&self) -> Vec<String> {
        let mut reasons = Vec::new();
        if let Some(lookup) = &self.lookup {
            reasons.push(format!("uses {lookup}"));
        }
        if !self.secret_values.is_empty() {
            reasons.push("has secret values of its own".to_owned());
        }
        if self.cluster_scoped || !self.namespaces.is_empty() {
            reasons.push("has objects outside the scope of the target".to_owned());
        }
        reasons
    }

    /// The lines to put into countersign.toml.
    pub(super) fn toml(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.lookup.is_some() {
            lines.push(
                "helm.offline = true   # `lookup` finds nothing, and the revision is 1".to_owned(),
            );
        }
        if !self.namespaces.is_empty() {
            lines.push(format!("namespaces = {}", json!(self.namespaces)));
        }
        if self.cluster_scoped {
            lines.push("cluster-scoped = true".to_owned());
        }
        if !lines.is_empty() {
            lines.insert(0, format!("# In target {}:", self.target));
        }
        if !self.secret_values.is_empty() {
            lines.push(
                "# At the end. Each variable takes the place of a value of the chart:".to_owned(),
            );
        }
        let mut names = BTreeSet::new();
        for place in &self.secret_values {
            let name = unused_entry_name(place, &names);
            lines.extend([
                format!("[secrets.{name}]"),
                format!("env = \"{}\"", name.to_uppercase().replace('-', "_")),
                format!("targets = [\"{}\"]", self.target),
                format!("pointers = [{}]", json!(place)),
            ]);
            names.insert(name);
        }
        lines
    }
}

/// Names an entry of `[secrets]` after the Secret and the key in `Secret/NAMESPACE/NAME#/data/KEY`.
fn unused_entry_name(place: &str, taken: &BTreeSet<String>) -> String {
    let words = place.split('#').filter_map(|part| part.rsplit('/').next());
    let words: String = Vec::from_iter(words).join("-").chars().take(MAX_ENTRY_NAME).collect();
    let name = label(&words).map_or_else(|| "value".to_owned(), |name| name.to_string());
    if taken.contains(&name) { format!("{name}-{}", taken.len()) } else { name }
}

impl fmt::Display for MissingSettings {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "the chart {}", self.reasons().join(", and "))
    }
}
