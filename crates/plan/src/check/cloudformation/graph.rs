//! Builds a stack's dependency graph from its old and new templates and the importers of its
//! exports.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use countersign_manifest::document::stack::Stack;
use countersign_manifest::template::references::references;
use countersign_manifest::template::{TemplateResolver, diff};
use countersign_risk::objects::facts::edge_types::edge_label;
use countersign_risk::objects::object_fields::text;
use serde_json::Value;

/// The edge type for an importing stack, followed by a colon and the export name.
const IMPORT: &str = "import";
/// The edge type for a reference, followed by a colon and the attribute, if any.
const REFERENCE: &str = "reference";

/// The dependencies within a stack.
pub(super) struct Graph {
    /// The edges before and after the change, sorted.
    pub(super) edges: BTreeSet<Edge>,
}

impl Graph {
    /// `filled` holds the new and the deployed template, with their parameter values.
    pub(super) fn build(
        name: &str,
        stack: &Stack,
        filled: &[Option<TemplateResolver<'_>>; 2],
    ) -> Self {
        let mut found: BTreeMap<(ResourceId, ResourceId, String), [bool; 2]> = BTreeMap::new();
        let deployed = stack.deployed.as_ref().map_or(&Value::Null, |deployed| &deployed.template);
        let [new, old] = filled;
        for (side, (template, filled)) in
            [(deployed, old), (&stack.template, new)].into_iter().enumerate()
        {
            let resources = template.get("Resources").and_then(Value::as_object);
            let stands = |resource: &Value| {
                !filled.as_ref().is_some_and(|filled| filled.is_excluded(resource))
            };
            let ids: BTreeMap<&str, ResourceId> = resources
                .into_iter()
                .flatten()
                .filter(|(_, resource)| stands(resource))
                .map(|(logical, resource)| {
                    let id = diff::resource_ref(name, text(resource, "/Type"), logical).id();
                    (logical.as_str(), id)
                })
                .collect_map();
            let mut add = |from: &ResourceId, to: &ResourceId, by: String| {
                if from != to {
                    let sides = found.entry((from.clone(), to.clone(), by)).or_default();
                    if let Some(here) = sides.get_mut(side) {
                        *here = true;
                    }
                }
            };
            for (logical, resource) in resources.into_iter().flatten() {
                let Some(from) = ids.get(logical.as_str()) else { continue };
                for one in references(resource) {
                    if let Some(to) = ids.get(one.name.as_str()) {
                        add(from, to, edge_label(REFERENCE, &one.attribute));
                    }
                }
            }
            let outputs = template.get("Outputs").and_then(Value::as_object);
            for output in outputs.into_iter().flat_map(|all| all.values()) {
                for export in &stack.exports {
                    if !may_define_export(output, &export.name, name) {
                        continue;
                    }
                    for one in output.get("Value").map(references).unwrap_or_default() {
                        let Some(to) = ids.get(one.name.as_str()) else { continue };
                        for importer in &export.importers {
                            add(
                                &diff::stack_ref(importer).id(),
                                to,
                                edge_label(IMPORT, &export.name),
                            );
                        }
                    }
                }
            }
        }
        // Add causes that the change set reports but neither template shows.
        let known: BTreeSet<(ResourceId, ResourceId)> =
            found.keys().map(|(from, to, _)| (from.clone(), to.clone())).collect();
        for said in &stack.said {
            for detail in said.details.iter().filter(|detail| detail.source.starts_with("Resource"))
            {
                let (logical, attribute) =
                    detail.entity.split_once('.').unwrap_or((&detail.entity, ""));
                let cause = stack.said.iter().find(|one| one.resource.name == logical);
                let Some(cause) = cause.filter(|cause| cause.resource != said.resource) else {
                    continue;
                };
                let ends = (said.resource.clone(), cause.resource.clone());
                if !known.contains(&ends) {
                    found.insert((ends.0, ends.1, edge_label(REFERENCE, attribute)), [false, true]);
                }
            }
        }
        let edges = found.into_iter().map(|((from, to, by), [before, after])| Edge {
            from,
            to,
            by,
            optional: false,
            before,
            after,
        });
        Self { edges: edges.collect() }
    }

    /// Whether another stack imports a value from this resource.
    pub(super) fn is_imported(&self, id: &ResourceId) -> bool {
        self.edges.iter().any(|edge| edge.to == *id && edge.by.starts_with(IMPORT))
    }

    /// Whether a custom resource refers to this resource, as those that empty a bucket before its
    /// deletion do.
    pub(super) fn is_used_by_custom_resource(&self, id: &ResourceId) -> bool {
        let custom = |kind: &str| {
            kind == "AWS::CloudFormation::CustomResource" || (kind.starts_with("Custom::"))
        };
        self.edges.iter().any(|edge| edge.to == *id && edge.before && custom(&edge.from.kind))
    }
}

/// Whether an output may define this export. The export name can include the stack name.
pub(super) fn may_define_export(output: &Value, export: &str, stack: &str) -> bool {
    let Some(name) = output.pointer("/Export/Name") else { return false };
    let written = match name.as_str().or_else(|| name.get("Fn::Sub")?.as_str()) {
        Some(text) => text.replace("${AWS::StackName}", stack),
        // Only CloudFormation can resolve the name, so assume that it matches.
        None => return true,
    };
    written == export || written.contains("${")
}
