//! Validates an object against a JSON Schema, and words the errors for people. Built-in and custom
//! kinds both come here.

use boon::{
    Compiler, Draft, ErrorKind, InstanceToken, SchemaIndex, Schemas, SchemeUrlLoader,
    ValidationError,
};
use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::{all_strings, text, walk_mut};
use serde_json::Value;

use super::hints::{Field, describe_value};
use super::{Mismatch, builtin, is_placeholder};

/// The maximum number of mismatches reported per object.
const MAX_MISMATCHES: usize = 100;
/// The validator needs an address for each schema.
const ADDRESS: &str = "https://countersign.invalid/schema.json";

/// A compiled schema.
pub(crate) struct Schema {
    document: Value,
    compiled: Schemas,
    root: SchemaIndex,
}

impl Schema {
    /// `None` if the document is no valid schema, or refers to another document.
    pub(super) fn compile(document: Value) -> Option<Self> {
        let mut compiler = Compiler::new();
        // The default loader reads files, and a schema may come from a pull request.
        compiler.use_loader(Box::new(SchemeUrlLoader::new()));
        // The schemas of Kubernetes are those of OpenAPI 3.0, which builds on this draft.
        compiler.set_default_draft(Draft::V4);
        for format in builtin::FORMATS {
            compiler.register_format(format);
        }
        compiler.add_resource(ADDRESS, document.clone()).ok()?;
        let mut compiled = Schemas::new();
        let root = compiler.compile(ADDRESS, &mut compiled);
        let root = root.inspect_err(|error| tracing::info!("a schema is skipped: {error}")).ok()?;
        Some(Self { document, compiled, root })
    }

    /// The schema as JSON.
    pub(super) fn document(&self) -> &Value {
        &self.document
    }

    /// What the schema refuses in an object: wrong fields first, then missing ones.
    pub(super) fn mismatches(&self, object: &Value) -> Vec<Mismatch> {
        let mut object = object.clone();
        remove_nulls(&mut object);
        let mut found = Vec::new();
        if let Err(error) = self.compiled.validate(&object, self.root) {
            self.collect(&error, &object, &mut found);
        }
        found.sort_by(|a, b| (a.is_omission, &a.pointer).cmp(&(b.is_omission, &b.pointer)));
        found.truncate(MAX_MISMATCHES);
        found
    }

    fn collect(&self, error: &ValidationError<'_, '_>, object: &Value, found: &mut Vec<Mismatch>) {
        let is_group = matches!(
            error.kind,
            ErrorKind::Group
                | ErrorKind::Schema { .. }
                | ErrorKind::Reference { .. }
                | ErrorKind::AllOf
        );
        if is_group {
            for cause in &error.causes {
                self.collect(cause, object, found);
            }
            return;
        }
        let pointer = pointer_of(error);
        let value = object.pointer(pointer.as_str()).unwrap_or(&Value::Null);
        if value.is_null() || value.as_str().is_some_and(is_placeholder) {
            return;
        }
        let field = Field { schema: &self.document, kind: text(object, "/kind"), pointer };
        if let ErrorKind::AdditionalProperties { got } = &error.kind {
            let names = got.iter().filter(|name| !is_placeholder(name));
            found.extend(names.map(|name| field.unknown_member(name)));
        } else if let ErrorKind::Required { want } = &error.kind {
            found.extend(want.iter().map(|name| field.missing_member(name)));
        } else {
            found.extend(wrong_value(&field, &error.kind, value));
        }
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the validator words the other errors well")]
fn wrong_value(field: &Field<'_>, error: &ErrorKind<'_, '_>, value: &Value) -> Option<Mismatch> {
    let shown = describe_value(value);
    Some(match error {
        ErrorKind::Type { .. } => field.wrong_type(value),
        ErrorKind::Enum { want } => field.not_allowed(value, want),
        ErrorKind::Format { want, .. } => field.wrong_format(value, want),
        ErrorKind::Maximum { want, .. } => {
            field.mismatch(format!("{shown} is too large"), format!("write at most {want}"))
        }
        ErrorKind::Minimum { want, .. } => {
            field.mismatch(format!("{shown} is too small"), format!("write at least {want}"))
        }
        // The validator's own message would quote the whole value, which may be a secret.
        ErrorKind::Pattern { want, .. } => {
            field.mismatch(format!("{shown} has the wrong form"), format!("it must match {want}"))
        }
        ErrorKind::AnyOf | ErrorKind::OneOf(_) | ErrorKind::Not => {
            if all_strings(value).any(is_placeholder) {
                return None;
            }
            let message = format!("{shown} has none of the allowed forms");
            // Such forms mostly say which members are required.
            Mismatch { is_omission: value.is_object(), ..field.mismatch(message, field.explain()) }
        }
        other => field.mismatch(other.to_string(), field.explain()),
    })
}

fn pointer_of(error: &ValidationError<'_, '_>) -> Pointer {
    let tokens = error.instance_location.tokens.iter();
    tokens.fold(Pointer::default(), |pointer, token| match token {
        InstanceToken::Prop(name) => pointer.join(name),
        InstanceToken::Item(index) => pointer.join(&index.to_string()),
    })
}

/// The API server treats a null field as an absent one.
fn remove_nulls(object: &mut Value) {
    walk_mut(object, |value| {
        if let Value::Object(members) = value {
            members.retain(|_, member| !member.is_null());
        }
    });
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Schema;

    #[test]
    fn a_schema_cannot_read_a_file_of_this_machine() {
        let file = concat!("file://", env!("CARGO_MANIFEST_DIR"), "/../../policies/settings.json");
        assert!(Schema::compile(json!({"properties": {"a": {}}})).is_some());
        assert!(Schema::compile(json!({"properties": {"a": {"$ref": file}}})).is_none());
    }
}
