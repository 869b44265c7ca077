//! The fixed list of changes that a review only counts. Every other changed field is shown.

use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Change, Class, Effect, Flag};
use countersign_manifest::{hook, object};
use countersign_plan::diff;
use countersign_risk::objects::class::generated_stem;
use countersign_risk::objects::defaults;
use countersign_risk::objects::object_fields::VERSION_LABELS;
use serde_json::Value;

use super::bulk::is_definition;
use super::group_by;
use super::rows::Entry;
use crate::field_change::{FieldView, changed_fields};
use crate::labels;
use crate::span::{Line, Span};

/// The members under `sops` that change with each encryption. Who can decrypt is not among them.
const SOPS_BOOKKEEPING: [&str; 5] = ["created_at", "enc", "lastmodified", "mac", "version"];

/// The maps and lists of built-in kinds that mean the same empty as absent. Others do not, such as
/// `emptyDir` and `namespaceSelector`.
const OPTIONAL_COLLECTIONS: [&str; 15] = [
    "affinity",
    "annotations",
    "args",
    "data",
    "env",
    "envFrom",
    "imagePullSecrets",
    "initContainers",
    "labels",
    "nodeSelector",
    "resources",
    "securityContext",
    "tolerations",
    "volumeMounts",
    "volumes",
];

/// A kind of thing that only `--full` shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Omission {
    VersionLabel,
    Checksum,
    /// A reference that follows a ConfigMap or Secret to its next generated name.
    GeneratedName,
    /// What SOPS writes anew whenever it encrypts.
    Sops,
    Default,
    EmptyField,
    /// A line in the schema of a definition.
    SchemaLine,
    /// The descriptive labels of a new object, or the values of a new Secret.
    Body,
}

/// How much of each kind is left out.
pub(crate) type Omitted = BTreeMap<Omission, usize>;

impl Omission {
    fn noun(self) -> &'static str {
        match self {
            Self::VersionLabel => "version label",
            Self::Checksum => "checksum annotation",
            Self::GeneratedName => "generated name",
            Self::Sops => "SOPS metadata field",
            Self::Default => "default value",
            Self::EmptyField => "empty field",
            Self::SchemaLine => "schema line",
            Self::Body => "new object",
        }
    }

    fn count(self, count: usize) -> String {
        let counted = labels::count(count as u64, self.noun());
        if self == Self::Body { format!("the rest of {counted}") } else { counted }
    }
}

/// Tells noise from the changes of one plan.
pub(super) struct NoiseFilter {
    /// The version labels that no selector in the plan reads.
    unread_labels: Vec<&'static str>,
    /// The old and the new id of each ConfigMap or Secret that is generated anew.
    generations: Vec<[ResourceId; 2]>,
}

impl NoiseFilter {
    pub(super) fn new(effect: &Effect) -> Self {
        let mut unread_labels = VERSION_LABELS.to_vec();
        for change in effect.changes.iter().filter(|change| !is_definition(change)) {
            for side in [&change.before, &change.after] {
                unread_labels.retain(|label| !selects_by(side, label, false));
            }
        }
        Self { unread_labels, generations: generations(effect) }
    }

    /// The changed fields that are no noise, and the count of the others.
    pub(super) fn fields(&self, change: &Change) -> (Vec<FieldView>, Omitted) {
        let mut omitted = Omitted::new();
        let mut fields = match defaults::spell_like(&change.resource, &change.before, &change.after)
        {
            Some(respelled) => {
                omitted.insert(Omission::Default, diff::fields(&change.after, &respelled).len());
                changed_fields(&Change { after: Arc::new(respelled), ..change.clone() })
            }
            None => changed_fields(change),
        };
        for [old, new] in &self.generations {
            if old.namespace == change.id.namespace
                && take_renamed_item(&mut fields, &old.name, &new.name)
            {
                *omitted.entry(Omission::GeneratedName).or_default() += 1;
            }
        }
        fields.retain(|field| {
            let Some(kind) = self.kind_of(field, change) else { return true };
            *omitted.entry(kind).or_default() += 1;
            false
        });
        (fields, omitted)
    }

    fn kind_of(&self, field: &FieldView, change: &Change) -> Option<Omission> {
        let segments: Vec<String> = field.path.segments().collect();
        let is_replaced = field.before.is_some() && field.after.is_some();
        if let [.., metadata, map, key] = segments.as_slice()
            && metadata == "metadata"
            && is_replaced
        {
            // An object that does not change may select by the label, as a Service or a NetworkPolicy does.
            let is_harmless = change.class < Class::Outage
                && !change.flags.contains(&Flag::GuardRemoved)
                && !change.flags.contains(&Flag::Exposure)
                && (change.replace_paths.is_empty() || hook::is_made_anew(&change.after));
            if map == "labels" && self.unread_labels.contains(&key.as_str()) && is_harmless {
                return Some(Omission::VersionLabel);
            }
            if map == "annotations" && field.is_checksum() {
                return Some(Omission::Checksum);
            }
        }
        if let [sops, .., key] = segments.as_slice()
            && sops == "sops"
            && is_replaced
            && SOPS_BOOKKEEPING.contains(&key.as_str())
        {
            return Some(Omission::Sops);
        }
        let is_followed = |[old, new]: &[ResourceId; 2]| {
            old.namespace == change.id.namespace
                && field.before.as_ref() == Some(&old.name)
                && field.after.as_ref() == Some(&new.name)
        };
        // A rename compares the two generations themselves, and tells of their names on its own.
        let is_reference = field.path.as_str() != "/metadata/name";
        if is_reference && self.generations.iter().any(is_followed) {
            return Some(Omission::GeneratedName);
        }
        is_empty_against_absent(field, &segments, change).then_some(Omission::EmptyField)
    }
}

/// A list item that only gets another name is one field that goes and one that comes. Takes out both, and
/// returns whether there was such an item.
fn take_renamed_item(fields: &mut Vec<FieldView>, old: &str, new: &str) -> bool {
    let [old, new] = [old, new].map(|name| format!("[{name}]"));
    let gone = fields.iter().find(|field| field.after.is_none() && field.label.ends_with(&old));
    let Some(gone) = gone.cloned() else { return false };
    let label = gone.label.replace(&old, &new);
    let successor = FieldView { label, before: None, after: gone.before.clone(), ..gone.clone() };
    let is_renamed = fields.contains(&successor);
    if is_renamed {
        fields.retain(|field| *field != gone && *field != successor);
    }
    is_renamed
}

/// The generated objects of which the plan replaces one generation with another, and nothing is lost.
fn generations(effect: &Effect) -> Vec<[ResourceId; 2]> {
    let by_stem = effect.changes.iter().filter_map(|change| {
        Some(((&change.id.kind, &change.id.namespace, generated_stem(&change.id)?), change))
    });
    let mut pairs = Vec::new();
    for (_, mut changes) in group_by(by_stem) {
        changes.sort_by_key(|change| change.before.is_null());
        if let [old, new] = changes.as_slice()
            && old.after.is_null()
            && new.before.is_null()
            && old.class <= Class::Mutating
        {
            pairs.push([old.id.clone(), new.id.clone()]);
        }
    }
    pairs
}

/// Whether a selector somewhere in `value` names a label.
fn selects_by(value: &Value, label: &str, is_in_selector: bool) -> bool {
    match value {
        Value::Object(members) => members.iter().any(|(name, member)| {
            let is_selector = name == "selector" || name.ends_with("Selector");
            (is_in_selector && name == label)
                || selects_by(member, label, is_in_selector || is_selector)
        }),
        Value::Array(items) => items.iter().any(|item| selects_by(item, label, is_in_selector)),
        Value::String(text) => is_in_selector && text == label,
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

fn is_empty_against_absent(field: &FieldView, segments: &[String], change: &Change) -> bool {
    // A custom kind can give meaning to anything. In the values of a chart, null deletes a default.
    let is_builtin = object::is_cluster_scoped(&change.id.group, &change.id.kind).is_some();
    let is_metadata = matches!(segments, [metadata, _] if metadata == "metadata");
    let is_optional =
        segments.last().is_some_and(|name| OPTIONAL_COLLECTIONS.contains(&name.as_str()));
    let is_empty = |side: &Value| match side.pointer(field.path.as_str()) {
        None | Some(Value::Null) => true,
        Some(Value::Object(members)) => members.is_empty(),
        Some(Value::Array(items)) => items.is_empty(),
        Some(Value::Bool(_) | Value::Number(_) | Value::String(_)) => false,
    };
    // The path of an item in a list that is reordered may lead to another item on one side.
    let reads_empty =
        |text: &Option<String>| matches!(text.as_deref(), None | Some("null" | "{}" | "[]"));
    (is_metadata || (is_builtin && !is_definition(change)))
        && is_optional
        && is_empty(&change.before)
        && is_empty(&change.after)
        && reads_empty(&field.before)
        && reads_empty(&field.after)
}

/// `Not shown without --full: 52 version labels. 41 objects change nothing else.`
pub(super) fn omitted_line(entries: &[Entry<'_>]) -> Option<Line> {
    let mut total = Omitted::new();
    let mut silent_objects = 0;
    for entry in entries {
        let omitted = &entry.omitted;
        for (kind, count) in omitted {
            *total.entry(*kind).or_default() += count;
        }
        if entry.first.description.is_silent() {
            silent_objects += entry.noisy_copies;
        }
    }
    if total.is_empty() {
        return None;
    }
    let counts: Vec<String> = total.iter().map(|(kind, count)| kind.count(*count)).collect();
    let mut text = format!("Not shown without --full: {}.", counts.join(", "));
    match silent_objects {
        0 => {}
        1 => text.push_str(" 1 object changes nothing else."),
        count => text.push_str(&format!(" {count} objects change nothing else.")),
    }
    Some(vec![Span::text(text)])
}

/// Why an object has an effect, such as a restart, although none of its fields is shown.
pub(super) fn only_cause(omitted: &Omitted) -> String {
    let counts: Vec<String> = omitted.keys().map(|kind| format!("{}s", kind.noun())).collect();
    format!("Only {} change.", labels::list(&counts, "and"))
}
