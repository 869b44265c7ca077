//! JSON Schemas of Countersign's documents. The Proposal schema is given to models, so it is
//! self-contained and describes every field.
//!
//! The schemas are descriptive; the parsers decide what is valid. A test checks that the fields
//! here match those that `read` accepts.

use std::collections::BTreeMap;

use countersign_manifest::document::json::walk_mut;
use countersign_manifest::document::operation::{Consent, Propagation};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::receipt::Receipt;
use countersign_project::config::Config;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde_json::{Map, Value};

/// The Proposal schema, with subschemas inlined so that it can be given to a model directly.
pub fn proposal() -> Value {
    let mut settings = SchemaSettings::draft2020_12();
    settings.inline_subschemas = true;
    let mut schema = settings.into_generator().into_root_schema_for::<Proposal>().to_value();
    remove_defaults(&mut schema);
    schema
}

/// Removes `default` keywords. They come from the placeholder types below; the real defaults are in
/// the descriptions.
fn remove_defaults(schema: &mut Value) {
    walk_mut(schema, |inner| {
        if let Value::Object(members) = inner {
            members.remove("default");
        }
    });
}

/// `plan.json`.
pub fn plan() -> Value {
    let mut schema = root_schema::<PlanDocument>();
    countersign_plan::add_packed_members(&mut schema);
    schema
}

/// The predicate of a receipt.
pub fn receipt() -> Value {
    root_schema::<Receipt>()
}

/// countersign.toml.
pub fn config() -> Value {
    root_schema::<Config>()
}

fn root_schema<T: JsonSchema>() -> Value {
    SchemaSettings::draft2020_12().into_generator().into_root_schema_for::<T>().to_value()
}

/// A DNS label.
fn label(_: &mut schemars::SchemaGenerator) -> Schema {
    schemars::json_schema!({
        "type": "string", "pattern": "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$"
    })
}

fn labels(generator: &mut schemars::SchemaGenerator) -> Schema {
    schemars::json_schema!({"type": "array", "uniqueItems": true, "items": label(generator)})
}

macro_rules! shape {
    ($(#[$about:meta])* $name:ident { $($(#[$field:meta])* $member:ident: $type:ty,)* }) => {
        $(#[$about])*
        #[derive(JsonSchema)]
        #[schemars(rename_all = "camelCase", deny_unknown_fields)]
        #[allow(dead_code, reason = "describes a document; the reader builds other values")]
        struct $name { $($(#[$field])* $member: $type,)* }
    };
}

shape! {
    /// A change requested by a person or a model. It changes nothing by itself: it becomes a plan
    /// that people review and approve.
    Proposal {
        /// Always `countersign/v1`.
        #[schemars(extend("const" = "countersign/v1"))]
        api_version: String,
        /// Always `Proposal`.
        #[schemars(extend("const" = "Proposal"))]
        kind: String,
        /// Short name of the plan: lower-case letters, digits and `-`.
        #[schemars(default, schema_with = "label")]
        name: String,
        /// Environment to change, such as `prod`.
        #[schemars(default, schema_with = "label")]
        environment: String,
        /// Target within that environment.
        #[schemars(default, schema_with = "label")]
        target: String,
        /// A description of the request.
        #[schemars(default)]
        intent: Intent,
        /// At least one operation, each on a different object.
        #[schemars(length(min = 1))]
        operations: Vec<Operation>,
    }
}

shape! {
    /// Descriptions shown to reviewers as quotations.
    #[derive(Default, serde::Serialize)]
    Intent {
        /// What the person asked for, in their words.
        #[schemars(default)]
        request: String,
        /// What the operations do, in one sentence.
        #[schemars(default)]
        summary: String,
    }
}

/// One operation: exactly one verb.
#[derive(JsonSchema)]
#[schemars(untagged)]
#[expect(dead_code, reason = "describes a document; the reader builds other values")]
enum Operation {
    /// Create an object, or give an existing one this content.
    Apply(Apply),
    /// Change parts of an existing object.
    Patch(PatchOperation),
    /// Remove an existing object.
    Delete(DeleteOperation),
    /// Bring a CloudFormation stack into this state.
    Stack(StackOperation),
    /// Plan the root module of an OpenTofu or Terraform target.
    Module(ModuleOperation),
}

macro_rules! operation {
    ($(#[$about:meta])* $name:ident { $(#[$field:meta])* $verb:ident: $type:ty }) => {
        shape! {
            $(#[$about])*
            $name {
                $(#[$field])*
                $verb: $type,
                /// Name of the operation within the Proposal; by default `op-` and its number.
                #[schemars(default, schema_with = "label")]
                id: String,
                /// Why, in a few words for the reviewers.
                #[schemars(default)]
                reason: String,
                /// Ids of operations that must be done first.
                #[schemars(default, schema_with = "labels")]
                depends_on: Vec<String>,
                /// Whether the object may be deleted and recreated to change an immutable field.
                /// Default: `refused`.
                #[schemars(default)]
                replace: Consent,
                /// Whether fields owned by another manager may be taken over. Default: `refused`.
                #[schemars(default)]
                force: Consent,
                /// What to wait for afterwards.
                #[schemars(default)]
                wait: Wait,
            }
        }
    };
}

operation! {
    /// Create an object, or give an existing one this content.
    Apply {
        /// The whole Kubernetes object: apiVersion, kind, metadata with name and namespace, and
        /// the rest. What an earlier `apply` set and this one leaves out is removed; `patch` changes
        /// parts. No status, no other field that the server writes, no secret value.
        apply: Map<String, Value>
    }
}

operation! {
    /// Change parts of an existing object.
    PatchOperation {
        /// The object and the change: one of `strategic`, `merge` and `operations`.
        patch: Patch
    }
}

operation! {
    /// Remove an existing object.
    DeleteOperation {
        /// The object to delete.
        delete: Delete
    }
}

operation! {
    /// Bring a CloudFormation stack into this state.
    StackOperation {
        /// The stack.
        stack: Stack
    }
}

operation! {
    /// Plan the root module of an OpenTofu or Terraform target.
    ModuleOperation {
        /// Options for planning the module.
        module: Module
    }
}

shape! {
    /// What to wait for.
    #[derive(Default, serde::Serialize)]
    Wait {
        /// Whether to wait until the object is ready. Default: true.
        #[schemars(default)]
        ready: bool,
        /// Longest wait, in seconds. By default 600, for a stack 3600.
        #[schemars(default, range(min = 1, max = 86_400))]
        timeout_seconds: u32,
    }
}

/// A merge patch, a JSON patch or a strategic merge patch.
#[derive(JsonSchema)]
#[schemars(untagged)]
#[expect(dead_code, reason = "describes a document; the reader builds other values")]
enum Patch {
    /// As a merge patch.
    Merge(Merge),
    /// As a list of operations.
    Operations(JsonPatch),
    /// As `kubectl patch` takes it.
    Strategic(Strategic),
}

shape! {
    /// A strategic merge patch, for built-in kinds.
    Strategic {
        /// The object that is changed.
        resource: Resource,
        /// Fields to set. Containers, variables, volumes and ports are merged by their key. Null
        /// removes a field, and `$patch: delete` an item.
        strategic: Map<String, Value>,
    }
}

shape! {
    /// A JSON merge patch (RFC 7396).
    Merge {
        /// The object that is changed.
        resource: Resource,
        /// Fields to set. Null removes a field; a list replaces the whole list.
        merge: Map<String, Value>,
    }
}

shape! {
    /// A JSON patch (RFC 6902).
    JsonPatch {
        /// The object that is changed.
        resource: Resource,
        /// The operations, in order.
        #[schemars(length(min = 1))]
        operations: Vec<JsonPatchOperation>,
    }
}

shape! {
    /// One operation of RFC 6902.
    JsonPatchOperation {
        /// The operation.
        #[schemars(extend("enum" = ["add", "remove", "replace", "move", "copy", "test"]))]
        op: String,
        /// The target, as a JSON pointer.
        path: String,
        /// The source pointer, for `move` and `copy`.
        #[schemars(default)]
        from: String,
        /// The value, for `add`, `replace` and `test`.
        #[schemars(default)]
        value: Value,
    }
}

shape! {
    /// A reference to an object.
    Resource {
        /// Such as `apps/v1`.
        api_version: String,
        /// Such as `Deployment`.
        kind: String,
        /// Its namespace; omit for cluster-scoped objects.
        #[schemars(default)]
        namespace: String,
        /// Its name.
        name: String,
    }
}

shape! {
    /// The object to delete.
    Delete {
        /// Such as `apps/v1`.
        api_version: String,
        /// Such as `Deployment`.
        kind: String,
        /// Its namespace; omit for cluster-scoped objects.
        #[schemars(default)]
        namespace: String,
        /// Its name.
        name: String,
        /// What happens to its dependents; by default `Background`.
        #[schemars(default = "background")]
        propagation: Propagation,
    }
}

fn background() -> Propagation {
    Propagation::Background
}

shape! {
    /// The desired state of a CloudFormation stack.
    Stack {
        /// Name of the stack.
        name: String,
        /// The template, as a map; null deletes the stack. It must not contain secret values:
        /// a secret is a parameter with NoEcho.
        template: Option<Map<String, Value>>,
        /// Parameter values; null keeps the previous value. A NoEcho parameter takes only
        /// `{"$secret": "name"}`.
        #[schemars(default)]
        parameters: BTreeMap<String, Value>,
        /// Tags.
        #[schemars(default)]
        tags: BTreeMap<String, String>,
        /// Acknowledged capabilities.
        #[schemars(default)]
        capabilities: Vec<String>,
    }
}

shape! {
    /// Options for planning a root module.
    Module {
        /// Values of variables. A secret one takes only `{"$secret": "name"}`.
        #[schemars(default)]
        variables: BTreeMap<String, Value>,
        /// Addresses of resources to replace.
        #[schemars(default)]
        replace: Vec<String>,
        /// Whether to destroy everything that the module manages. Default: false.
        #[schemars(default)]
        destroy: bool,
        /// Ids of existing objects to import, by resource address.
        #[schemars(default)]
        import: BTreeMap<String, String>,
        /// Addresses of the only resources and modules to plan, if the target allows that.
        #[schemars(default)]
        targets: Vec<String>,
        /// Whether to update only the state, if the target allows that. Default: false.
        #[schemars(default)]
        refresh_only: bool,
    }
}

#[cfg(test)]
mod tests {
    use super::super::{document, module, object_body, operation, patch, stack};
    use super::*;

    fn members(schema: &Value, pointer: &str) -> Vec<String> {
        let mut names: Vec<_> = schema
            .pointer(pointer)
            .and_then(|at| at.get("properties"))
            .and_then(Value::as_object)
            .map(|map| map.keys().cloned().collect())
            .unwrap_or_default();
        names.sort();
        names
    }

    fn sorted(names: &[&str]) -> Vec<String> {
        let mut names: Vec<_> = names.iter().map(|name| (*name).to_owned()).collect();
        names.sort();
        names
    }

    #[test]
    fn the_schema_names_the_members_that_are_read() {
        let schema = proposal();
        assert_eq!(members(&schema, ""), sorted(&document::PROPOSAL_FIELDS));
        assert_eq!(members(&schema, "/properties/intent"), sorted(&document::INTENT_FIELDS));
        let verbs = "/properties/operations/items/anyOf";
        for (index, verb) in operation::VERBS.into_iter().enumerate() {
            let at = format!("{verbs}/{index}");
            let wanted = [&[verb], operation::COMMON_FIELDS.as_slice()].concat();
            assert_eq!(members(&schema, &at), sorted(&wanted), "{at}");
            assert_eq!(
                members(&schema, &format!("{at}/properties/wait")),
                sorted(&operation::WAIT_FIELDS)
            );
        }
        let patches = format!("{verbs}/1/properties/patch/anyOf");
        assert_eq!(members(&schema, &format!("{patches}/0")), sorted(&["resource", "merge"]));
        assert_eq!(members(&schema, &format!("{patches}/1")), sorted(&["resource", "operations"]));
        assert_eq!(
            sorted(&patch::PATCH_FIELDS),
            sorted(&["merge", "operations", "resource", "strategic"])
        );
        assert_eq!(members(&schema, &format!("{patches}/2")), sorted(&["resource", "strategic"]));
        let resource = format!("{patches}/0/properties/resource");
        assert_eq!(members(&schema, &resource), sorted(&object_body::RESOURCE_FIELDS));
        assert_eq!(
            members(&schema, &format!("{verbs}/2/properties/delete")),
            sorted(&object_body::DELETE_FIELDS)
        );
        assert_eq!(
            members(&schema, &format!("{verbs}/3/properties/stack")),
            sorted(&stack::STACK_FIELDS)
        );
        let module = format!("{verbs}/4/properties/module");
        assert_eq!(members(&schema, &module), sorted(&module::MODULE_FIELDS));
    }
}
