//! Reads what an object of an unknown kind says about itself: whether it stores data, and how many
//! members it runs. `risk/shapes.risk.toml` has the field names that mean the same in every operator.

use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::hints;
use crate::objects::class::aliases::{CERTAIN, DATA_LOSS, DISRUPTIVE, OUTAGE, POSSIBLE, UNKNOWN};
use crate::objects::class::field_diff::ChangedField;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::rules::quote;
use crate::rules::settings::Setting;

/// Parts of the names of fields that describe storage, in lowercase.
const STORAGE_FIELDS: [&str; 9] = [
    "backup",
    "capacity",
    "claim",
    "deletion",
    "disk",
    "nodeset",
    "persisten",
    "retention",
    "storage",
];

/// Parts of the names of kinds that hold data or state outside the cluster, in lowercase.
const STATEFUL_KINDS: [&str; 24] = [
    "backup", "bucket", "cluster", "database", "db", "disk", "index", "instance", "key", "machine",
    "mongo", "postgres", "project", "queue", "redis", "repo", "snapshot", "sql", "store", "stream",
    "table", "tenant", "topic", "volume",
];

/// The names of fields that count members, in lowercase and without `Count` or `numberOf`.
const MEMBER_COUNTS: [&str; 14] = [
    "broker",
    "datanode",
    "instance",
    "leader",
    "master",
    "member",
    "node",
    "partition",
    "replica",
    "server",
    "shard",
    "volumesperserver",
    "worker",
    "clustersize",
];

/// Names that count members only at the top of a `spec`, or in an entry of a list.
const VAGUE_COUNTS: [&str; 2] = ["count", "size"];

/// Whether the kind or a field suggests that data belongs to the object.
pub(super) fn may_store_data(context: &RuleContext<'_>) -> bool {
    // `ClusterTask` is a Task for the whole cluster, and `RedisCluster` a cluster.
    let kind = context.kind().strip_prefix("Cluster").filter(|rest| !rest.is_empty());
    let kind = kind.unwrap_or(context.kind()).to_ascii_lowercase();
    STATEFUL_KINDS.iter().any(|word| kind.contains(word))
        || context.before().get("spec").is_some_and(describes_storage)
}

fn describes_storage(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(describes_storage),
        Value::Object(fields) => fields.iter().any(|(name, inner)| {
            let name = name.to_ascii_lowercase();
            let is_storage = name == "volume"
                || name == "forprovider"
                || STORAGE_FIELDS.iter().any(|word| name.contains(word));
            (is_storage && name != "ephemeral-storage") || describes_storage(inner)
        }),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

/// Applies what the object's definition says about a changed field, and the usual names of replica
/// counts. Returns whether that classifies the field.
pub(super) fn classify_field(
    context: &RuleContext<'_>,
    changed: &ChangedField<'_>,
    out: &mut Findings,
) -> bool {
    let path = &changed.pointer;
    let is_at =
        |edge: &Edge| edge_types::part(&edge.by).parse().is_ok_and(|named| path.is_within(&named));
    let field = quote::field(path.as_str());
    if context.outgoing(edge_types::IMMUTABLE).any(is_at) {
        let says = format!(
            "its definition makes {field} immutable: the update is refused until it is deleted and created again"
        );
        out.add_at(path, OUTAGE, POSSIBLE, "definition.immutable", says);
        return true;
    }
    let is_scale = context.outgoing(edge_types::SCALE_PATH).any(is_at);
    let name = changed.segments.last().map_or("", String::as_str);
    let mut counts = hints::settings_at(context, path);
    counts.retain(|setting| is_scale || is_count(own_name(setting, name)));
    let Some((setting, old, new)) = counts.iter().find_map(shrinking) else { return false };
    let name = own_name(setting, name);
    let values = new.map_or(format!("was {old}, now unset"), |new| format!("{old} to {new}"));
    let counts = format!("({}: {values})", quote::field(setting.at.as_str()));
    // A `size` may be that of a cache, and a `count` that of retries.
    let is_members = is_scale
        || !VAGUE_COUNTS.contains(&name)
        || changed.segments.len() == 2
        || setting.at != *path;
    let (class, certainty, effect) = if is_members && may_store_data(context) {
        (DATA_LOSS, UNKNOWN, "the members that go may take their volumes and data along")
    } else if is_members && new == Some(0) {
        (OUTAGE, if is_scale { CERTAIN } else { POSSIBLE }, "nothing of it runs any more")
    } else {
        (DISRUPTIVE, UNKNOWN, "a count is lowered, which may leave too little capacity")
    };
    out.add_at(path, class, certainty, "unknown.fewer", format!("{effect} {counts}"));
    if !is_scale {
        out.mark_unexamined();
    }
    true
}

/// The name of a setting, which has none of its own if it is the changed field itself.
fn own_name<'n>(setting: &'n Setting, field: &'n str) -> &'n str {
    if setting.name.is_empty() { field } else { setting.last_name() }
}

/// Whether a name is like `replicas`, `shardsCount` or `numberOfInstances`.
fn is_count(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let stem = name.trim_start_matches("numberof").trim_start_matches("num");
    let stem = stem.trim_end_matches("count").trim_end_matches('s');
    VAGUE_COUNTS.contains(&name.as_str()) || MEMBER_COUNTS.contains(&stem)
}

/// The old and the new number, if a count is lowered or removed.
fn shrinking(setting: &Setting) -> Option<(&Setting, i64, Option<i64>)> {
    let old = setting.before.as_ref()?.as_i64()?;
    let new = setting.after.as_ref().and_then(Value::as_i64);
    new.is_none_or(|new| new < old).then_some((setting, old, new))
}
