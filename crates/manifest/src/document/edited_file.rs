//! Resource ids for the non-object content of edited files, so that plans can classify and count it
//! like an object.

use countersign_core::document::ids::{IdParts, ResourceId};
use serde_json::Value;

use super::operation::ResourceRef;

/// The name that a plan of edits which no target reads has in place of a target.
pub const OTHER_FILES_TARGET: &str = "other-files";

/// The `apiVersion` of these ids. It cannot collide with a real API group, which is either built in
/// or contains a dot.
const VERSION: &str = "countersign/v1";
/// The API group of these ids.
pub const GROUP: &str = "countersign";

/// How manifest tools treat a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// Named like a manifest, but not an object: a Kustomization, values or a template.
    Manifest,
    /// Any other file.
    Plain,
}

impl FileKind {
    /// The kind in an id.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Manifest => "Manifest",
            Self::Plain => "File",
        }
    }
}

/// Encodes a path as a resource name. Names cannot contain `/`, so it becomes `:`.
pub fn encode_path(path: &str) -> String {
    path.replace('%', "%25").replace(':', "%3A").replace('/', ":")
}

/// The resource that represents a file's non-object content.
pub fn resource(path: &str, kind: FileKind) -> ResourceRef {
    ResourceRef {
        api_version: VERSION.to_owned(),
        kind: kind.as_str().to_owned(),
        namespace: String::new(),
        name: encode_path(path),
    }
}

/// The path of the file that an id represents; `None` for an object.
pub fn path_of(id: &ResourceId) -> Option<String> {
    let IdParts { group, name, .. } = &**id;
    (group == GROUP).then(|| name.replace(':', "/").replace("%3A", ":").replace("%25", "%"))
}

/// Whether an id represents a file that manifest tools do not read.
pub fn is_plain(id: &ResourceId) -> bool {
    id.group == GROUP && id.kind == FileKind::Plain.as_str()
}

/// Whether an id is that of the object which a build puts in place of a part that it cannot build.
pub fn is_unknown_effect(id: &ResourceId) -> bool {
    id.group == "countersign.invalid" && id.kind == "UnknownEffect"
}

/// The documents on one side of a file's change that are no objects of the plan, for example because they
/// have `generateName`, or an invalid name.
pub fn other_documents<'v>(id: &ResourceId, side: &'v Value) -> &'v [Value] {
    match side.get("content").filter(|_| id.group == GROUP) {
        Some(Value::Array(documents)) => documents,
        Some(document) => std::slice::from_ref(document),
        None => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_path_has_a_name_of_its_own() {
        let paths = ["docs/a.txt", "docs:a.txt", "docs%3Aa.txt", "a%25/b", "a%/b"];
        let ids = paths.map(|path| resource(path, FileKind::Plain).id());
        assert_eq!(ids.each_ref().map(|id| path_of(id).unwrap()), paths);
    }
}
