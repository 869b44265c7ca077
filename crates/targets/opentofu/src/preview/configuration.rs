//! Reads the `configuration` section of the JSON plan, the only source for sensitive and ephemeral
//! variables and for resources that run commands.

use std::collections::{BTreeMap, BTreeSet};

use countersign_render::modules::code::QUOTED_ATTRIBUTES;
use countersign_risk::rules::cloud::POLICY_DOCUMENT;
use countersign_target::values::{entries, items, member, str_field};
use serde_json::Value;

/// The relevant parts of a module's configuration.
#[derive(Debug, Default)]
pub(super) struct Configuration {
    /// Root module variables marked `sensitive`.
    pub(super) sensitive: BTreeSet<String>,
    /// Variables whose values are neither in the plan nor in the state.
    pub(super) ephemeral: BTreeSet<String>,
    /// Variables that are declared.
    pub(super) variables: BTreeSet<String>,
    /// Addresses of resources with provisioners.
    pub(super) commands: BTreeSet<String>,
    /// What each of those provisioners does, with its address, as far as the JSON says.
    pub(super) provisioners: Vec<(String, String)>,
    /// Addresses of data sources that run a program.
    pub(super) external: BTreeSet<String>,
    /// The addresses of the IAM documents that each resource or data source refers to directly.
    pub(super) policy_documents: BTreeMap<String, BTreeSet<String>>,
}

impl Configuration {
    /// Reads `configuration`.
    pub(super) fn from_plan_json(document: &Value) -> Self {
        let mut found = Self::default();
        let Some(root) = document.pointer("/configuration/root_module") else { return found };
        for (name, variable) in entries(root, "variables") {
            let is = |mark: &str| variable.get(mark) == Some(&Value::Bool(true));
            found.variables.insert(name.clone());
            if is("sensitive") {
                found.sensitive.insert(name.clone());
            }
            if is("ephemeral") {
                found.ephemeral.insert(name.clone());
            }
        }
        found.add_module(root, "");
        found
    }

    fn add_module(&mut self, module: &Value, prefix: &str) {
        for resource in items(module, "resources") {
            let text = |name: &str| str_field(resource, name);
            let address = format!("{prefix}{}", text("address"));
            for provisioner in items(resource, "provisioners") {
                self.commands.insert(address.clone());
                self.provisioners.push((address.clone(), describe_provisioner(provisioner)));
            }
            for document in referenced_documents(member(resource, "expressions")) {
                let documents = self.policy_documents.entry(address.clone()).or_default();
                documents.insert(format!("{prefix}{document}"));
            }
            if text("mode") == "data" && text("type") == "external" {
                self.external.insert(address);
            }
        }
        for (name, call) in entries(module, "module_calls") {
            if let Some(inner) = call.get("module") {
                self.add_module(inner, &format!("{prefix}module.{name}."));
            }
        }
    }
}

/// The addresses, within their module, of the IAM documents that expressions refer to.
fn referenced_documents(expressions: &Value) -> Vec<String> {
    let start = format!("data.{POLICY_DOCUMENT}.");
    let references = items(expressions, "references").filter_map(Value::as_str);
    let names =
        references.filter_map(|reference| reference.strip_prefix(&start)?.split(['.', '[']).next());
    let mut documents: Vec<String> = names.map(|name| format!("{start}{name}")).collect();
    let attributes = expressions.as_object().into_iter().flat_map(|members| members.values());
    let blocks = expressions.as_array().into_iter().flatten();
    documents.extend(attributes.chain(blocks).flat_map(referenced_documents));
    documents
}

/// The JSON has the value of a constant. Of any other expression, it has only what that refers to.
fn describe_provisioner(provisioner: &Value) -> String {
    let mut attributes = Vec::new();
    for name in QUOTED_ATTRIBUTES {
        let Some(expression) = member(provisioner, "expressions").get(name) else { continue };
        attributes.push(match expression.get("constant_value") {
            Some(constant) => format!("{name} = {constant}"),
            None => {
                let references: Vec<&str> =
                    items(expression, "references").filter_map(Value::as_str).collect();
                format!(
                    "{name} = (not in the JSON; read the code. It uses [{}])",
                    references.join(", ")
                )
            }
        });
    }
    format!("{}: {}", str_field(provisioner, "type"), attributes.join(", "))
}

/// Visits every constant in the configuration, with the name it is assigned to.
pub(super) fn for_each_constant<'v>(
    value: &'v Value,
    name: &'v str,
    each: &mut dyn FnMut(&'v str, &'v Value),
) {
    match value {
        Value::Object(members) => {
            for (member, item) in members {
                match member.as_str() {
                    "constant_value" | "default" => each(name, item),
                    "references" => {}
                    other => for_each_constant(item, other, each),
                }
            }
        }
        Value::Array(items) => items.iter().for_each(|item| for_each_constant(item, name, each)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
