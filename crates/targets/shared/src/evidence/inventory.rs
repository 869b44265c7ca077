//! The Kubernetes objects of a target, looked up by kind, namespace and name.

use std::collections::BTreeSet;

use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::kustomization::is_within;
use countersign_manifest::secret_values;
use countersign_render::schema::kind_names;
use serde_json::Value;

use super::ReadFailure;

/// Which objects are wanted. What is omitted matches everything.
#[derive(Clone, Debug, Default)]
pub struct ObjectQuery {
    /// The kind, in any spelling of `kubectl`.
    pub kind: Option<String>,
    /// The namespace. Objects that have none match too.
    pub namespace: Option<String>,
    /// The name.
    pub name: Option<String>,
}

impl ObjectQuery {
    /// Whether an object is wanted.
    pub fn matches(&self, resource: &ResourceRef) -> bool {
        self.kind
            .as_ref()
            .is_none_or(|word| kind_names::matches(word, resource.group(), &resource.kind))
            && self
                .namespace
                .as_ref()
                .is_none_or(|wanted| resource.namespace.is_empty() || *wanted == resource.namespace)
            && self.name.as_ref().is_none_or(|wanted| *wanted == resource.name)
    }
}

/// An object as its target has it, without the values of a Secret. It is not masked yet.
#[derive(Clone, Debug)]
pub struct FoundObject {
    /// Its identity, with the target's default namespace.
    pub resource: ResourceRef,
    /// The object.
    pub value: Value,
    /// The file of the project that has exactly this object.
    pub file: Option<String>,
}

impl FoundObject {
    /// Drops the values of a Secret, and what holds a second copy of an object.
    pub fn new(resource: ResourceRef, mut value: Value, file: Option<String>) -> Self {
        secret_values::redact(&mut value);
        if let Some(metadata) = value.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.remove("managedFields");
            if let Some(annotations) =
                metadata.get_mut("annotations").and_then(Value::as_object_mut)
            {
                let is_copy = |text: &Value| {
                    text.as_str().is_some_and(|text| {
                        text.starts_with('{') && text.contains("\"apiVersion\"")
                    })
                };
                annotations
                    .values_mut()
                    .filter(|text| is_copy(text) || resource.is_secret())
                    .for_each(|text| *text = "<hidden>".into());
            }
        }
        Self { resource, value, file }
    }
}

/// The answer to an [`ObjectQuery`].
#[derive(Clone, Debug, Default)]
pub struct Inventory {
    /// The objects, sorted.
    pub objects: Vec<FoundObject>,
    /// What could not be read, and may have further ones.
    pub unread: Vec<ReadFailure>,
}

impl Inventory {
    /// Drops the objects in files and folders that Git ignores, and lists their files as unread.
    #[must_use]
    pub fn without(mut self, ignored: &[String]) -> Self {
        let is_ignored = |file: &String| ignored.iter().any(|path| is_within(file, path));
        let dropped = self.objects.extract_if(.., |one| one.file.as_ref().is_some_and(is_ignored));
        let files: BTreeSet<String> = dropped.filter_map(|one| one.file).collect();
        let unread = |what| ReadFailure { what, because: "Git ignores it".to_owned() };
        self.unread.extend(files.into_iter().map(unread));
        self
    }
}
