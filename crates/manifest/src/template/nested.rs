//! Names and traverses nested stacks. Each is named by its path: `shop-edge.Network` is the nested
//! stack with logical ID `Network` in `shop-edge`. The IDs of its resources use that name.

use serde_json::Value;

use super::diff::STACK_TYPE;
use super::secrets::SecretInputs;
use crate::document::effect::TargetIdentity;
use crate::document::operation::ResourceRef;
use crate::document::stack::Stack;

/// Separates a parent's name from a nested stack's. Real stack names cannot contain it.
const SEPARATOR: char = '.';

/// A root or nested stack.
#[derive(Debug)]
pub struct StackNode<'s> {
    /// Its identity.
    pub target: TargetIdentity,
    /// Its contents.
    pub stack: &'s Stack,
}

impl<'s> StackNode<'s> {
    /// Returns a stack and all its nested stacks, parents first.
    pub fn all(target: &TargetIdentity, stack: &'s Stack) -> Vec<Self> {
        let nested = stack.nested.iter();
        let nested =
            nested.flat_map(|(logical, one)| Self::all(&child_identity(target, logical), one));
        std::iter::once(Self { target: target.clone(), stack }).chain(nested).collect()
    }

    /// Its name.
    pub fn name(&self) -> &str {
        if let TargetIdentity::Cloudformation { stack, .. } = &self.target { stack } else { "" }
    }

    /// The secrets that its templates declare.
    pub fn secrets(&self) -> SecretInputs<'s> {
        let deployed = self.stack.deployed.as_ref();
        let deployed = deployed.map_or(&Value::Null, |deployed| &deployed.template);
        SecretInputs::declared(deployed, &self.stack.template)
    }
}

/// The name of the stack that contains a resource; for a stack itself, its own name.
pub fn stack_name(resource: &ResourceRef) -> &str {
    if resource.namespace.is_empty() { &resource.name } else { &resource.namespace }
}

/// The identity of a stack nested in `target`.
pub fn child_identity(target: &TargetIdentity, logical: &str) -> TargetIdentity {
    let mut inner = target.clone();
    if let TargetIdentity::Cloudformation { stack, stack_id, .. } = &mut inner {
        stack.push(SEPARATOR);
        stack.push_str(logical);
        stack_id.clear();
    }
    inner
}

/// Whether a name in a plan denotes a nested stack. CloudFormation generates its real name.
pub fn is_nested(stack: &str) -> bool {
    stack.contains(SEPARATOR)
}

/// The logical ID of the root stack's resource that contains this stack; `None` for the root.
pub fn root_logical_id(stack: &str) -> Option<&str> {
    stack.split(SEPARATOR).nth(1)
}

/// Logical IDs of a template's nested stacks.
pub fn logical_ids(template: &Value) -> impl Iterator<Item = &String> {
    let resources = template.get("Resources").and_then(Value::as_object).into_iter().flatten();
    let nested = |resource: &Value| resource.get("Type").is_some_and(|kind| kind == STACK_TYPE);
    resources.filter(move |(_, resource)| nested(resource)).map(|(logical, _)| logical)
}
