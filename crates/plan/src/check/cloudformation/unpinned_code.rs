//! Flags images and S3 objects referenced without a digest or version, whose content can change
//! before it is fetched.
//!
//! Source: AWS CloudFormation Template Reference, the properties below.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{Flag, Step};
use countersign_manifest::document::json::walk;
use countersign_manifest::template::as_intrinsic;
use countersign_risk::objects::class::rule_context::Findings;
use serde_json::Value;

use super::{StackRuleContext, script};

/// Properties that name an image.
const IMAGES: [&str; 3] = ["Image", "ImageUri", "ImageIdentifier"];

/// Properties that locate code or a definition in S3, each with the fields that can pin its
/// version or content, if the service has any.
const S3_LOCATIONS: [(&str, &[&str]); 8] = [
    ("BodyS3Location", &["Version", "ETag", "Etag"]),
    ("Code", &["S3ObjectVersion"]),
    ("Content", &["S3ObjectVersion"]),
    ("DefinitionS3Location", &["Version"]),
    ("S3ContentLocation", &["ObjectVersion"]),
    ("S3Location", &["ObjectVersion", "Version", "ETag"]),
    ("SourceBundle", &[]),
    ("StorageLocation", &["ObjectVersion"]),
];
/// The fields of such a location that hold the object key.
const KEYS: [&str; 3] = ["FileKey", "Key", "S3Key"];

/// Properties that hold an S3 URL, which cannot include a version.
const S3_URLS: [&str; 5] = [
    "CodeS3Location",
    "DefinitionS3Location",
    "RequestMappingTemplateS3Location",
    "ResponseMappingTemplateS3Location",
    "ScriptLocation",
];

/// The kind of code that is not pinned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum UnpinnedKind {
    Image,
    Object,
    Script,
}

pub(super) fn check(context: &StackRuleContext<'_>, out: &mut Findings) {
    let (mut known, mut new) = (BTreeSet::new(), BTreeSet::new());
    collect_unpinned(context.before(), &mut known);
    collect_unpinned(context.after(), &mut new);
    let anew = context.case.actions.contains(&Step::Create);
    for one in new {
        let is_known = known.contains(&one);
        match one.0 {
            UnpinnedKind::Image if !is_known => out.flag(Flag::UnpinnedImage, "stack.image", ""),
            // A recreated resource fetches its code again, even if the location is unchanged.
            UnpinnedKind::Object if !is_known || anew => {
                let says = "runs what lies in a bucket, without a version";
                out.flag(Flag::UnpinnedImage, "stack.code", says);
            }
            UnpinnedKind::Script if !is_known => {
                let says = "its start script downloads code and runs it";
                out.flag(Flag::UnpinnedImage, "stack.script", says);
            }
            UnpinnedKind::Image | UnpinnedKind::Object | UnpinnedKind::Script => {}
        }
    }
}

/// Collects all unpinned references in a value, each with its text.
fn collect_unpinned(value: &Value, found: &mut BTreeSet<(UnpinnedKind, String)>) {
    for (name, member) in walk(value).filter_map(Value::as_object).flatten() {
        for branch in branches(member) {
            found.extend(unpinned_kind(name, branch).map(|kind| (kind, branch.to_string())));
        }
    }
}

/// The possible values of an `Fn::If` that only CloudFormation can resolve.
fn branches(value: &Value) -> Vec<&Value> {
    match as_intrinsic(value) {
        Some(("Fn::If", Value::Array(parts))) => parts.iter().skip(1).flat_map(branches).collect(),
        Some(_) | None => vec![value],
    }
}

/// Classifies a property that refers to unpinned code.
fn unpinned_kind(name: &str, value: &Value) -> Option<UnpinnedKind> {
    if name.starts_with("UserData") {
        return script::downloads_and_runs(value).then_some(UnpinnedKind::Script);
    }
    let is_text = value.is_string() || as_intrinsic(value).is_some();
    if IMAGES.contains(&name) && is_text {
        let text = value.to_string();
        let provided = text.starts_with("\"aws/codebuild/") || text.starts_with("\"ami-");
        return (!provided && !text.contains("@sha256:")).then_some(UnpinnedKind::Image);
    }
    if S3_URLS.contains(&name) && is_text && !is_named_by_hash(value) {
        return Some(UnpinnedKind::Object);
    }
    let (_, versions) = S3_LOCATIONS.iter().find(|(place, _)| *place == name)?;
    let is_place = KEYS.iter().any(|key| value.get(key).is_some());
    // Objects in an unversioned bucket have the version "null" and can be overwritten.
    let holds = |version: &Value| !version.is_null() && *version != "" && *version != "null";
    let pinned = versions.iter().any(|version| value.get(version).is_some_and(holds));
    let by_hash = || KEYS.iter().filter_map(|key| value.get(key)).any(is_named_by_hash);
    (is_place && !pinned && !by_hash()).then_some(UnpinnedKind::Object)
}

/// Whether an object is named after its content hash, as with CDK and `sam package`.
fn is_named_by_hash(value: &Value) -> bool {
    let text = value.to_string();
    let mut words = text.split(|c: char| !c.is_ascii_alphanumeric());
    words.any(|word| word.len() >= 32 && word.bytes().all(|c| c.is_ascii_hexdigit()))
}
