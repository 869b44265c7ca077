//! Formats changed fields, with short labels and with values that cannot be mistaken for
//! Countersign's own text.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Change, Step};
use countersign_manifest::document::json::is_blank;
use countersign_manifest::document::root_module::MODULE_GROUP;
use countersign_manifest::emit;
use countersign_manifest::mask::{self, is_masked};
use countersign_plan::diff::{self, Aspect, Difference, Segment};
use countersign_project::secrets::text::abbreviate_masks;
use serde_json::Value;

/// The fields of images, commands, permissions, ports and storage.
pub(super) const ESSENTIAL_FIELDS: [&str; 12] = [
    "args",
    "command",
    "image",
    "images",
    "port",
    "ports",
    "rules",
    "storage",
    "subjects",
    "targetPort",
    "volumeMounts",
    "volumes",
];

/// People begin an item of a list with the key that names it. A plan does not keep their order.
const NAMING_KEYS: [&str; 5] = ["alert", "host", "name", "record", "Sid"];

/// Stands for a value that the target decides during the apply.
const UNKNOWN: &str = "(known after apply)";
/// A list or map that is longer than this on one line is shown as YAML.
const MAX_INLINE_BYTES: usize = 60;
/// If a replacement makes more fields unknown than this, they are only named.
const MAX_UNKNOWN_FIELDS: usize = 3;

/// What nearly every path begins with, and so tells nothing. The longest comes first.
const COMMON_PREFIXES: [&[&str]; 5] = [
    &["spec", "jobTemplate", "spec", "template", "spec"],
    &["spec", "template", "spec"],
    &["spec"],
    &["metadata"],
    &["Properties"],
];

/// A changed field. Its text is not yet sanitized.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FieldView {
    /// Its path in the object.
    pub path: Pointer,
    /// Short name, such as `image` or `containers[web].image`.
    pub label: String,
    /// The option before it, such as `--port`, if it is an argument of a program.
    pub option: Option<String>,
    /// The old value; `None` if it is added.
    pub before: Option<String>,
    /// The new value; `None` if it is removed.
    pub after: Option<String>,
    /// Whether the values are texts to compare by line.
    pub is_text: bool,
}

impl FieldView {
    /// Whether it is a Kubernetes label, which a chart changes in all of its objects.
    pub(super) fn is_label(&self) -> bool {
        self.path.as_str().contains("/metadata/labels")
    }

    /// Whether it is the documentation of a field in a CustomResourceDefinition.
    pub(super) fn is_description(&self) -> bool {
        let path = self.path.as_str();
        path.contains("/openAPIV3Schema/") && path.ends_with("/description")
    }

    /// Whether it says which image runs.
    pub(super) fn is_image(&self) -> bool {
        let path = self.path.as_str();
        let has_name = ["/image", "/imageName", "/image/tag"].iter().any(|end| path.ends_with(end));
        has_name && !path.contains("/metadata/")
    }

    /// Whether it is about an image, a command, a permission, a port or storage. Those are never folded.
    pub(super) fn is_essential(&self) -> bool {
        self.path.segments().any(|name| ESSENTIAL_FIELDS.contains(&name.as_str()))
    }

    /// Whether it is an annotation that makes pods restart for a change of another object.
    pub(super) fn is_checksum(&self) -> bool {
        let annotation = self.path.as_str().split_once("/metadata/annotations/");
        // The shortest checksum of Helm is Adler-32, in decimal.
        let is_digest = |value: &String| {
            let digits = value.trim_matches('"');
            digits.len() >= 8 && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
        };
        annotation.is_some_and(|(_, name)| {
            name.starts_with("checksum") || name.ends_with("configmap-checksum")
        }) && [&self.before, &self.after].into_iter().flatten().all(is_digest)
    }

    /// Whether it only accompanies other changes: a label, a description, or a value that the target
    /// computes.
    pub(super) fn is_incidental(&self) -> bool {
        self.is_label() || self.is_description() || self.after.as_deref() == Some(UNKNOWN)
    }

    /// Whether it is one of `paths`, in one, or around one.
    pub(super) fn touches<'p>(&self, paths: impl IntoIterator<Item = &'p Pointer>) -> bool {
        let mut paths = paths.into_iter().filter(|path| !path.as_str().is_empty());
        paths.any(|path| self.path.is_within(path) || path.is_within(&self.path))
    }
}

/// The changed fields; empty for a creation or deletion.
pub(super) fn changed_fields(change: &Change) -> Vec<FieldView> {
    let Change { before, unknown, .. } = change;
    if before.is_null() || change.after.is_null() || (*before == change.after && unknown.is_empty())
    {
        return Vec::new();
    }
    let mut found = match unknown.is_empty() {
        true => diff::structural(before, &change.after),
        false => diff::structural(before, &with_unknown(change)),
    };
    let is_replaced = change.actions == [Step::Delete, Step::Create];
    let is_computed = |one: &Difference| {
        unknown.contains(&one.path) && !change.replace_paths.iter().any(|at| one.path.is_within(at))
    };
    found.retain(|one| !(is_computed(one) && one.before.as_ref().is_none_or(is_blank)));
    if is_replaced && found.iter().filter(|one| is_computed(one)).count() > MAX_UNKNOWN_FIELDS {
        found.retain(|one| !is_computed(one));
    }
    if change.id.group == MODULE_GROUP {
        drop_provider_noise(&mut found, change);
    }
    if found.is_empty() && unknown.is_empty() {
        // What is left is notation, and still the reason for the change.
        found.extend(diff::fields(before, &change.after).into_iter().map(|field| Difference {
            segments: field.path.segments().map(Segment::Member).collect(),
            path: field.path,
            aspect: Aspect::Value,
            before: field.before,
            after: field.after,
        }));
    }
    labels(&found).into_iter().zip(found).map(|(label, one)| view(label, one, change)).collect()
}

/// The resulting object, with a placeholder for each unknown value.
pub(super) fn with_unknown(change: &Change) -> Value {
    let mut after = Value::clone(&change.after);
    for path in &change.unknown {
        let parent = path.as_str().rsplit_once('/').map(|(parent, _)| parent);
        let (Some(parent), Some(name)) = (parent, path.segments().last()) else { continue };
        match after.pointer_mut(parent) {
            // In a new object, a note names these.
            Some(Value::Object(_)) if parent.is_empty() && change.before.is_null() => {}
            Some(Value::Object(members)) => _ = members.insert(name, UNKNOWN.into()),
            Some(Value::Array(items)) => {
                match name.parse().ok().and_then(|at: usize| items.get_mut(at)) {
                    Some(item) => *item = UNKNOWN.into(),
                    None => items.push(UNKNOWN.into()),
                }
            }
            Some(_) | None => {}
        }
    }
    after
}

/// A provider repeats `tags` in `tags_all`, lists every unset attribute of a block, and writes
/// those of a new object in another way than those of a stored one.
fn drop_provider_noise(found: &mut Vec<Difference>, change: &Change) {
    let key = |one: &Difference, name: &str| {
        let rest = one
            .path
            .as_str()
            .strip_prefix(name)
            .filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
        Some(format!("{:?}", (rest, &one.before, &one.after)))
    };
    let tags: BTreeSet<String> = found.iter().filter_map(|one| key(one, "/tags")).collect();
    found.retain(|one| {
        let is_unset = one.aspect == Aspect::Value
            && one.before.as_ref().is_none_or(is_blank)
            && one.after.as_ref().is_none_or(is_blank);
        !(is_unset && change.actions.len() > 1)
            && key(one, "/tags_all").is_none_or(|key| !tags.contains(&key))
    });
    for one in found {
        // In a document inside a string, an empty value is the author's.
        let is_block = [&change.before, &change.after]
            .iter()
            .all(|side| !side.pointer(one.path.as_str()).is_some_and(Value::is_string));
        if let (Some(Value::Object(members)), None, true)
        | (None, Some(Value::Object(members)), true) =
            (&mut one.before, &mut one.after, is_block)
            && matches!(one.segments.last(), Some(Segment::Item(_)))
        {
            members.retain(|_, value| !is_blank(value));
        }
    }
}

fn view(label: String, difference: Difference, change: &Change) -> FieldView {
    let Difference { path, aspect, mut before, mut after, segments } = difference;
    // The label has the name of an item that comes or goes.
    if let (Some(Value::Object(item)), None) | (None, Some(Value::Object(item))) =
        (&mut before, &mut after)
        && matches!((segments.last(), item.get("name")), (Some(Segment::Item(key)), Some(name)) if name == key)
    {
        item.remove("name");
    }
    let sides = [&before, &after];
    let is_secret = change.resource.is_secret()
        && change.sensitive.iter().any(|at| path.is_within(at) || at.is_within(&path));
    let is_unknown = change.unknown.contains(&path);
    let mut texts = sides.map(|side| side.as_ref().map(to_text));
    // On one line, a policy that becomes unknown would be escaped JSON.
    let was_document = before.as_ref().and_then(Value::as_str).and_then(diff::json_in).is_some();
    let is_text = !is_secret
        && (!is_unknown || was_document)
        && aspect == Aspect::Value
        && sides.into_iter().flatten().any(needs_lines)
        && texts.first() != texts.last();
    if !is_text {
        let format = if is_secret { format_masked } else { format_value };
        let is_mode = !is_secret && path.as_str().ends_with("/defaultMode");
        let text_of = |value: &Value| match value.as_u64() {
            // People write the permissions of a file in octal, and the API has them in decimal.
            Some(mode) if is_mode => format!("0{mode:o}"),
            Some(_) | None => abbreviate_masks(&format(value)),
        };
        texts = sides.map(|side| side.as_ref().map(text_of));
    }
    let [before, mut after] = texts;
    if is_unknown {
        after = Some(UNKNOWN.to_owned());
    }
    let option = option_before(&path, change).filter(|_| before.is_some() && after.is_some());
    let field =
        FieldView { path, label, option: option.map(str::to_owned), before, after, is_text };
    match aspect {
        Aspect::Value => field,
        Aspect::Order => FieldView { label: format!("{}(order)", field.label), ..field },
        Aspect::Layout => {
            let [before, after] =
                ["(JSON)", "(the same, in another layout)"].map(|text| Some(text.to_owned()));
            FieldView { before, after, ..field }
        }
    }
}

/// The unchanged option before an argument, such as `--port`. Its index alone tells a reader nothing.
fn option_before<'c>(path: &Pointer, change: &'c Change) -> Option<&'c str> {
    let (list, index) = path.as_str().rsplit_once('/')?;
    let previous = format!("{list}/{}", index.parse::<usize>().ok()?.checked_sub(1)?);
    let option = change.after.pointer(&previous)?.as_str()?;
    // A short option can have its value attached, as in `-pPASSWORD`.
    let is_option = |text: &str| {
        is_word(text) && (text.starts_with("--") || (text.starts_with('-') && text.len() == 2))
    };
    let argument = change.after.pointer(path.as_str())?.as_str()?;
    let is_unchanged = change.before.pointer(&previous)? == option;
    (is_unchanged && is_option(option) && !argument.starts_with("--")).then_some(option)
}

/// Whether a value is too long for one line.
pub(super) fn needs_lines(value: &Value) -> bool {
    match value {
        Value::String(text) => {
            text.trim_end().contains('\n')
                || (text.len() > MAX_INLINE_BYTES && diff::json_in(text).is_some())
        }
        Value::Array(_) | Value::Object(_) => {
            !is_masked(value) && emit::flow(value).len() > MAX_INLINE_BYTES
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

/// A value as lines: a text as it is, and anything else as YAML.
pub(super) fn to_text(value: &Value) -> String {
    abbreviate_masks(&match value.as_str().filter(|text| text.contains('\n')) {
        Some(text) => text.to_owned(),
        None => {
            let indent = emit::Indent {
                inline_list: MAX_INLINE_BYTES,
                leading_keys: &NAMING_KEYS,
                ..Default::default()
            };
            emit::document_with_indent(&expand_json(value), indent)
        }
    })
}

/// Replaces long strings that hold JSON with what they hold.
fn expand_json(value: &Value) -> Value {
    match value {
        Value::String(text) if text.len() > MAX_INLINE_BYTES && !text.contains('\n') => {
            diff::json_in(text).unwrap_or_else(|| value.clone())
        }
        Value::Array(items) => items.iter().map(expand_json).collect(),
        Value::Object(members) => {
            members.iter().map(|(name, one)| (name.clone(), expand_json(one))).collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value.clone(),
    }
}

/// The path of each difference without its common prefix, unless two would then read the same.
fn labels(found: &[Difference]) -> Vec<String> {
    let split =
        found.iter().filter_map(|one| one.segments.split_at_checked(prefix_length(&one.segments)));
    let short: Vec<(String, String)> =
        split.map(|(prefix, rest)| (label(prefix), label(rest))).collect();
    let mut prefixes: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (prefix, rest) in &short {
        prefixes.entry(rest).or_default().insert(prefix);
    }
    let choose = |((_, rest), one): (&(String, String), &Difference)| match prefixes
        .get(rest.as_str())
        .is_some_and(|all| all.len() > 1)
    {
        true => label(&one.segments),
        false => rest.clone(),
    };
    short.iter().zip(found).map(choose).collect()
}

fn prefix_length(segments: &[Segment]) -> usize {
    let is = |segment: &Segment, wanted: &str| matches!(segment, Segment::Member(name) if name == wanted);
    let fits = |prefix: &&[&str]| {
        matches!(segments.get(prefix.len()), Some(Segment::Member(name)) if is_word(name))
            && prefix.iter().zip(segments).all(|(name, segment)| is(segment, name))
    };
    let length = COMMON_PREFIXES.into_iter().find(fits).map_or(0, <[&str]>::len);
    match segments.get(length..) {
        // A bare `name` would read as that of the object, and a bare `securityContext` as that of the pod.
        Some([list, Segment::OnlyItem(_), Segment::Member(field), ..])
            if is(list, "containers") && field != "name" && field != "securityContext" =>
        {
            length + 2
        }
        Some(_) | None => length,
    }
}

fn is_word(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-' || c == b'_')
}

fn label(segments: &[Segment]) -> String {
    let mut out = String::new();
    for segment in segments {
        match segment {
            Segment::OnlyItem(name) if name == "0" => {}
            Segment::Member(name) if is_word(name) => {
                out.extend([if out.is_empty() { "" } else { "." }, name]);
            }
            Segment::Member(name) | Segment::Item(name) | Segment::OnlyItem(name) => {
                out.extend(["[", name, "]"]);
            }
        }
    }
    out
}

/// Formats a value on one line. Strings are unquoted only if that is unambiguous.
pub(super) fn format_value(value: &Value) -> String {
    match value {
        Value::String(text) if mask::is_mask(text) => format_masked(value),
        Value::String(text) if is_bare(text) => text.clone(),
        Value::Object(_) if is_masked(value) => format_masked(value),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value.to_string(),
        Value::Array(_) | Value::Object(_) => emit::flow(value),
    }
}

fn is_bare(text: &str) -> bool {
    let odd = |c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '>' | '<' | '`');
    !text.is_empty()
        && !text.starts_with(['(', '{', '['])
        && !text.contains(odd)
        && serde_json::from_str::<Value>(text).is_err()
}

/// Formats a sensitive value as the secret's name and a prefix of its keyed digest, which shows
/// that it changed without revealing it.
fn format_masked(value: &Value) -> String {
    let start = |text: &str| -> String {
        text.strip_prefix("hmac-sha256:").unwrap_or_default().chars().take(8).collect()
    };
    match value {
        Value::String(text) => format!("(masked {})", start(text)).replace(" )", ")"),
        Value::Object(members) => match members.get("$secret") {
            Some(secret) => {
                let text = |name| secret.get(name).and_then(Value::as_str).unwrap_or_default();
                format!("(secret {}, masked {})", text("name"), start(text("value")))
            }
            None => {
                let member = |(name, one): (&String, &Value)| {
                    format!("{}: {}", emit::scalar_text(name, true), format_masked(one))
                };
                format!("{{{}}}", members.iter().map(member).collect::<Vec<_>>().join(", "))
            }
        },
        Value::Null => value.to_string(),
        Value::Bool(_) | Value::Number(_) | Value::Array(_) => "(masked)".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn named(before: &Value, after: &Value) -> Vec<String> {
        labels(&diff::structural(before, after))
    }

    #[test]
    fn a_label_is_short_and_leaves_no_doubt() {
        let one = json!({"spec": {"containers": [{"name": "web", "image": "a"}], "replicas": 1}});
        let new = json!({"spec": {"containers": [{"name": "web", "image": "b"}], "replicas": 2}});
        assert_eq!(named(&one, &new), ["image", "replicas"]);
        let pod = |name| json!({"containers": [{"name": name, "image": "a", "tty": true, "workingDir": "/"}]});
        assert!(named(&pod("a"), &pod("b")).iter().all(|label| label.starts_with("containers")));
        let one = json!({"containers": [{"name": "a", "image": 1}, {"name": "b", "image": 1}]});
        let new = json!({"containers": [{"name": "a", "image": 2}, {"name": "b", "image": 2}]});
        assert_eq!(named(&one, &new), ["containers[a].image", "containers[b].image"]);
        let one = json!({"metadata": {"annotations": {"image": "1", "a.b/c": "1"}}});
        let new = json!({"metadata": {"annotations": {"image": "2", "a.b/c": "2"}}});
        assert_eq!(named(&one, &new), ["annotations[a.b/c]", "annotations.image"]);
        let one = json!({"metadata": {"max": 1}, "spec": {"max": 1}});
        let new = json!({"metadata": {"max": 2}, "spec": {"max": 2}});
        assert_eq!(named(&one, &new), ["metadata.max", "spec.max"]);
        let one = json!({"env": [{"name": "LOG", "value": "info"}]});
        let new = json!({"env": [{"name": "LOG", "value": "debug"}]});
        assert_eq!(named(&one, &new), ["env[LOG].value"]);
        let one = json!({"args": ["a", "b"], "rule": [{"days": 1}]});
        let new = json!({"args": ["a", "c"], "rule": [{"days": 2}]});
        assert_eq!(named(&one, &new), ["args[1]", "rule.days"]);
    }

    #[test]
    fn a_string_that_could_be_something_else_is_quoted() {
        let mask = format!("hmac-sha256:{}", "01234567".repeat(8));
        for (value, text) in [
            (json!("web:1.5"), "web:1.5"),
            (json!("5"), "\"5\""),
            (json!(5), "5"),
            (json!("true"), "\"true\""),
            (json!(""), "\"\""),
            (json!("a -> b"), "\"a -> b\""),
            (json!("a->b"), "\"a->b\""),
            (json!(UNKNOWN), "\"(known after apply)\""),
            (json!("a\n"), "\"a\\n\""),
            (json!({"a": [1]}), "{a: [1]}"),
            (json!(mask), "(masked 01234567)"),
            (json!("hmac-sha256:01234567;reboot"), "hmac-sha256:01234567;reboot"),
            (json!({"$secret": {"name": "db", "value": mask}}), "(secret db, masked 01234567)"),
        ] {
            assert_eq!(format_value(&value), text);
        }
    }

    #[test]
    fn a_value_at_a_sensitive_pointer_is_never_spelled() {
        assert_eq!(format_masked(&json!("hunter2")), "(masked)");
        assert_eq!(format_masked(&json!({"password": "hunter2"})), "{password: (masked)}");
    }
}
