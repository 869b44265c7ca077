//! Tells the records (plans, changes, standing terms and their statements) from all other files.
//! Records pass unsigned, since a signature cannot sign itself.

use std::collections::BTreeMap;

use countersign_core::document::source_edit::SourceKind;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::approval::ApprovalFile;
use crate::path_change::Version;

/// The project's directory of plans and changes, which has a directory for each.
pub const PLANS: &str = "plans";
/// The same for standing approvals.
pub const STANDING_APPROVALS: &str = "standing-approvals";
/// The document in the directory of a plan.
pub const PLAN_FILE: &str = "plan.json";
/// The document in the directory of a change.
pub const CHANGE_FILE: &str = "change.json";
/// The document in the directory of a standing approval.
pub const TERMS_FILE: &str = "standing.json";
/// The `apiVersion` of those documents.
pub const API_VERSION: &str = "countersign/v1";

/// The files in the directory of one document, by their paths in it.
pub type RecordFiles = BTreeMap<String, Vec<u8>>;

/// The plan or change that a project file belongs to, and its path in that directory.
pub fn split_plan_path(path: &str) -> Option<(&str, &str)> {
    path.strip_prefix(PLANS)?.strip_prefix('/')?.split_once('/')
}

/// The standing approval that a project file belongs to, and its path in that directory.
pub fn split_standing_path(path: &str) -> Option<(&str, &str)> {
    path.strip_prefix(STANDING_APPROVALS)?.strip_prefix('/')?.split_once('/')
}

/// Whether a path, from the repository root, is named like a record of the project in `prefix`.
pub fn is_record(prefix: &str, path: &str) -> bool {
    let Some(path) = path.strip_prefix(prefix) else { return false };
    if let Some((_, file)) = split_plan_path(path) {
        let documents = [PLAN_FILE, CHANGE_FILE, "planner.intoto.json", "edits.patch"];
        return documents.contains(&file) || is_statement(file);
    }
    split_standing_path(path).is_some_and(|(_, file)| file == TERMS_FILE || is_statement(file))
}

/// Whether a file in the directory of a document is an approval or a rejection.
pub fn is_decision(file: &str) -> bool {
    file.starts_with("approvals/")
}

fn is_statement(file: &str) -> bool {
    let Some(("approvals" | "receipts", name)) = file.split_once('/') else { return false };
    (name.ends_with(".json") || name.ends_with(".json.sig")) && !name.contains('/')
}

/// The prefix of the project whose record a path would be. A repository can have several projects.
pub fn project_of_record(path: &str) -> Option<&str> {
    let directories = path.match_indices('/').filter_map(|(slash, _)| path.get(..=slash));
    std::iter::once("").chain(directories).find(|prefix| is_record(prefix, path))
}

/// The members by which a deployment tool recognizes objects.
#[derive(Deserialize)]
struct ManifestHeader {
    #[serde(rename = "apiVersion")]
    api_version: Option<String>,
    items: Option<IgnoredAny>,
}

/// Whether a file that is named like a record holds nothing that could be deployed. A controller that
/// deploys the whole repository would otherwise apply `plans/x/approvals/y.json`, which nobody signed.
pub fn is_harmless(path: &str, file: &Version) -> bool {
    matches!(file.kind, SourceKind::File | SourceKind::Executable)
        && has_harmless_content(path, &file.bytes)
}

/// The same for the content of a regular file.
pub fn has_harmless_content(path: &str, bytes: &[u8]) -> bool {
    // No tool looks for manifests in the other records: signatures and patches.
    if !path.ends_with(".json") {
        return true;
    }
    // A struct also deserializes from a list, which some tools read as several objects.
    let is_object = bytes.trim_ascii_start().starts_with(b"{");
    let Ok(ManifestHeader { api_version, items }) = serde_json::from_slice(bytes) else {
        return false;
    };
    is_object && items.is_none() && api_version.is_none_or(|version| version == API_VERSION)
}

/// The approvals and rejections among the files of a directory.
pub fn approval_files(files: &RecordFiles) -> Vec<ApprovalFile> {
    let mut approvals = Vec::new();
    for (name, bytes) in files {
        if name.starts_with("approvals/") && name.ends_with(".json") {
            // An envelope has its signature inside.
            let is_envelope = name.ends_with(".intoto.json");
            let signature = files.get(&format!("{name}.sig")).filter(|_| !is_envelope);
            approvals.push(ApprovalFile {
                name: name.clone(),
                bytes: crlf_to_lf(bytes.clone()),
                signature: signature.cloned().map(crlf_to_lf),
            });
        }
    }
    approvals
}

/// Converts CRLF to LF, and keeps a lone CR. Records are signed with LF, and Git may convert them.
pub fn crlf_to_lf(bytes: Vec<u8>) -> Vec<u8> {
    if !bytes.contains(&b'\r') {
        return bytes;
    }
    let mut converted = Vec::with_capacity(bytes.len());
    let mut rest = bytes.iter().copied().peekable();
    while let Some(byte) = rest.next() {
        if byte != b'\r' || rest.peek() != Some(&b'\n') {
            converted.push(byte);
        }
    }
    converted
}
