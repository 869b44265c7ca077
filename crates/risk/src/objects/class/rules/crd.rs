//! Rules for CustomResourceDefinitions: the objects, fields and versions that a change removes.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::effect::{Flag, Known};
use serde_json::Value;

use super::admission::{backend_exists, is_same_client};
use super::stricter_schema::is_stricter;
use crate::objects::class::aliases::{
    CERTAIN, DATA_LOSS, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE, UNKNOWN,
};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::{is_true_at, list, members, text};
use crate::rules::quote;

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if (context.group(), context.kind()) != ("apiextensions.k8s.io", "CustomResourceDefinition") {
        return;
    }
    match context.verb {
        ChangeKind::Delete | ChangeKind::Replace => {
            let (class, certainty, says) = match context.instances() {
                Known::Yes => (DATA_LOSS, CERTAIN, "all objects of its kind are deleted"),
                Known::Unread => {
                    (DATA_LOSS, UNKNOWN, "objects of its kind are deleted, if there are any")
                }
                Known::No => (MUTATING, CERTAIN, "there is no object of its kind"),
            };
            out.add(class, certainty, "crd.instances", says);
        }
        ChangeKind::Update => {
            check_versions(context, out);
            check_version_compatibility(context, out);
            check_conversion(context, out);
        }
        ChangeKind::Create | ChangeKind::NoOp => {}
    }
}

fn versions_by_name(object: &Value) -> BTreeMap<&str, &Value> {
    list(object, "/spec/versions")
        .iter()
        .map(|version| (text(version, "/name"), version))
        .collect_map()
}

fn check_versions(context: &RuleContext<'_>, out: &mut Findings) {
    let (before, after) = (versions_by_name(context.before()), versions_by_name(context.after()));
    for (name, old) in &before {
        let new = after.get(name);
        if is_true_at(old, "/served") && !new.is_some_and(|new| is_true_at(new, "/served")) {
            let says = format!("version {} is no longer served", quote::name(name));
            out.add(OUTAGE, CERTAIN, "crd.unserved", says);
        }
        let Some(new) = new else { continue };
        check_subresources(old, new, out);
        check_schema(context, old, new, out);
    }
}

fn check_subresources(old: &Value, new: &Value, out: &mut Findings) {
    let [had_status, has_status] =
        [old, new].map(|version| version.pointer("/subresources/status").is_some());
    if had_status != has_status {
        let says = if has_status {
            "gains a status subresource, so a write of the whole object no longer sets its status"
        } else {
            "loses its status subresource, so controllers may fail to write the status"
        };
        out.add(DISRUPTIVE, POSSIBLE, "crd.status", says);
    } else if old.pointer("/subresources") != new.pointer("/subresources") {
        let loses_path = members(old, "/subresources/scale")
            .any(|(name, path)| new.pointer(&format!("/subresources/scale/{name}")) != Some(path));
        let says =
            if loses_path { "its scale subresource changes, so autoscalers may fail" } else { "" };
        out.add(DISRUPTIVE, POSSIBLE, "crd.subresources", says);
    }
}

/// The field paths of a schema. `open` has the paths that preserve unknown fields.
#[derive(Default)]
struct SchemaFields {
    known: BTreeSet<String>,
    open: BTreeSet<String>,
    /// Each path with its default.
    defaults: BTreeSet<(String, String)>,
}

impl SchemaFields {
    fn from_version(version: &Value) -> Self {
        let mut fields = Self::default();
        if let Some(schema) = version.pointer("/schema/openAPIV3Schema") {
            fields.walk("", schema);
        } else {
            fields.open.insert(String::new());
        }
        fields
    }

    // Recursion is bounded by the depth limit that applies when the document is parsed.
    fn walk(&mut self, path: &str, schema: &Value) {
        if is_true_at(schema, "/x-kubernetes-preserve-unknown-fields") {
            self.open.insert(path.to_owned());
        }
        if let Some(default) = schema.get("default") {
            self.defaults.insert((path.to_owned(), default.to_string()));
        }
        for (name, inner) in members(schema, "/properties") {
            let path = format!("{path}/{name}");
            self.walk(&path, inner);
            self.known.insert(path);
        }
        for (member, part) in [("items", "[]"), ("additionalProperties", "{}")] {
            if let Some(inner) = schema.get(member).filter(|inner| inner.is_object()) {
                self.walk(&format!("{path}/{part}"), inner);
            }
        }
    }

    fn keeps(&self, path: &str) -> bool {
        let within = |open: &String| {
            path.strip_prefix(open.as_str())
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        // These fields are never pruned.
        let implied = ["/apiVersion", "/kind", "/metadata"];
        self.known.contains(path) || self.open.iter().any(within) || implied.contains(&path)
    }

    /// A default is set only inside a parent that exists.
    fn may_have_parent_of(&self, path: &str) -> bool {
        let mut ancestors = path.rmatch_indices('/').filter_map(|(slash, _)| path.get(..slash));
        let parent = ancestors.find(|ancestor| !ancestor.ends_with([']', '}']));
        parent.is_none_or(|parent| parent.is_empty() || self.keeps(parent))
    }

    /// The fields that `self` keeps and `other` prunes.
    fn pruned_by(&self, other: &Self) -> BTreeSet<String> {
        let known = self.known.iter().filter(|path| !other.keeps(path)).cloned();
        let open = self.open.iter().filter(|path| !other.open.contains(*path));
        known.chain(open.map(|path| format!("{path}/*"))).collect()
    }
}

/// The fields that some version of a definition no longer keeps. Controllers write a status anew.
pub(crate) fn removed_fields(before: &Value, after: &Value) -> BTreeSet<String> {
    let after = versions_by_name(after);
    let mut removed = BTreeSet::new();
    for (name, old) in versions_by_name(before) {
        if let Some(new) = after.get(name).filter(|new| new.get("schema") != old.get("schema")) {
            removed.extend(
                SchemaFields::from_version(old).pruned_by(&SchemaFields::from_version(new)),
            );
        }
    }
    removed.retain(|path| !is_status(path));
    removed
}

fn is_status(path: &str) -> bool {
    path.starts_with("/status/")
}

fn check_schema(context: &RuleContext<'_>, old: &Value, new: &Value, out: &mut Findings) {
    if old.get("schema") == new.get("schema") {
        return;
    }
    let (before, after) = (SchemaFields::from_version(old), SchemaFields::from_version(new));
    let pruned = before.pruned_by(&after);
    if let Some(path) = pruned.iter().find(|path| !is_status(path)).or(pruned.first()) {
        let rule = "crd.field-removed";
        let field = describe_path(path);
        if is_status(path) || context.outgoing(edge_types::FIELDS_UNUSED).next().is_some() {
            out.add(
                DISRUPTIVE,
                POSSIBLE,
                rule,
                format!("drops the field {field}, which no manifest that was read sets"),
            );
        } else {
            out.add(
                DATA_LOSS,
                POSSIBLE,
                rule,
                format!("objects lose the field {field} for good at their next write"),
            );
        }
    }
    if after.defaults.difference(&before.defaults).any(|(path, _)| before.may_have_parent_of(path))
    {
        out.add(
            DISRUPTIVE,
            POSSIBLE,
            "crd.default",
            "has new defaults, which existing objects may get",
        );
    }
    let at = "/schema/openAPIV3Schema";
    let tightened = match (old.pointer(at), new.pointer(at)) {
        (Some(old), Some(new)) => is_stricter(old, new),
        (None, Some(_)) => true,
        (_, None) => false,
    };
    if tightened {
        out.add(
            DISRUPTIVE,
            POSSIBLE,
            "crd.tightened",
            "its schema has new constraints; an object that breaks one is refused",
        );
    }
}

/// Fields that one served or stored version has and another prunes, without a conversion webhook.
/// Each is given as the version that prunes it, and its path.
fn pruned_across_versions(object: &Value) -> BTreeSet<(&str, String)> {
    if text(object, "/spec/conversion/strategy") == "Webhook" {
        return BTreeSet::new();
    }
    let used = |version: &&Value| is_true_at(version, "/served") || is_true_at(version, "/storage");
    let versions: Vec<_> = list(object, "/spec/versions")
        .iter()
        .filter(used)
        .map(|version| (text(version, "/name"), SchemaFields::from_version(version)))
        .collect();
    let mut found = BTreeSet::new();
    for (_, fields) in &versions {
        for (narrow, others) in &versions {
            let lost = fields.pruned_by(others).into_iter();
            found.extend(lost.map(|path| (*narrow, path)));
        }
    }
    found
}

fn check_version_compatibility(context: &RuleContext<'_>, out: &mut Findings) {
    let known = pruned_across_versions(context.before());
    let pruned = pruned_across_versions(context.after());
    let paths: Vec<&String> = pruned.difference(&known).map(|(_, path)| path).collect();
    let Some(first) = paths.first() else { return };
    // No object can have a field yet that is new in all versions.
    let old_versions: Vec<SchemaFields> =
        list(context.before(), "/spec/versions").iter().map(SchemaFields::from_version).collect();
    let stored = paths
        .iter()
        .find(|path| !is_status(path) && old_versions.iter().any(|fields| fields.keeps(path)));
    let class = if stored.is_some() { DATA_LOSS } else { DISRUPTIVE };
    let field = describe_path(stored.unwrap_or(first));
    let says =
        format!("one of its versions lacks the field {field}, which each write through it deletes");
    out.add(class, POSSIBLE, "crd.version-narrower", says);
}

fn describe_path(path: &str) -> String {
    quote::field(&path.replace("/[]", "").replace("/{}", ""))
}

fn check_conversion(context: &RuleContext<'_>, out: &mut Findings) {
    let [old, new] = [context.before(), context.after()]
        .map(|side| side.pointer("/spec/conversion/webhook/clientConfig"));
    let webhook = |object| text(object, "/spec/conversion/strategy") == "Webhook";
    if webhook(context.before()) == webhook(context.after())
        && is_same_client(old, new)
        && !context.differs("/spec/conversion/webhook/conversionReviewVersions")
    {
        return;
    }
    out.flag(
        Flag::Admission,
        "crd.conversion",
        "changes how its objects are converted between versions",
    );
    let rule = "crd.conversion";
    let says = "other versions cannot be read while the webhook does not answer";
    if webhook(context.after()) {
        let service = context.after().pointer("/spec/conversion/webhook/clientConfig/service");
        let certainty = match backend_exists(context, service) {
            Known::Unread => UNKNOWN,
            Known::Yes | Known::No => POSSIBLE,
        };
        out.add(OUTAGE, certainty, rule, says);
    } else {
        out.add(MUTATING, CERTAIN, rule, "");
    }
}
