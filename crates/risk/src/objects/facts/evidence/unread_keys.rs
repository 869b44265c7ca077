//! Evidence that the keys which a SealedSecret or ExternalSecret drops have no reader left, or only get
//! other names.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::effect::Edge;
use countersign_manifest::document::json::walk;
use serde_json::Value;

use super::{Evidence, written_secrets};
use crate::objects::assessment::ChangeView;
use crate::objects::facts::graph::{Graph, Node, Side};
use crate::objects::facts::required_lists;
use crate::objects::object_fields::{expands, has_text, list, members, text};

pub(super) fn evidence(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let (old, new) = written_keys(change.before).zip(written_keys(change.after))?;
    let kept = BTreeSet::from_iter(new.keys().copied());
    let lost = lost_keys(change.before, change.after);
    if lost.is_empty() {
        return None;
    }
    let secret = written_secrets(graph, graph.node(&change.id)?, Side::Before).pop()?;
    graph.request(|lists| required_lists::mentions(lists, &secret.name));
    let names_any = |object: &Value, keys: &BTreeSet<&str>| names_key(object, keys, &secret.name);
    let readers: Vec<(&Node<'_>, &Value)> = graph
        .nodes
        .iter()
        .filter(|node| *node.id != change.id)
        .filter_map(|node| Some((node, node.after?)))
        .filter(|(node, _)| node.id.namespace == secret.namespace || node.id.kind != change.id.kind)
        .filter(|(_, object)| has_text(object, &|text| text == secret.name))
        .collect();
    // A reader that names no key takes all of them, or those that its program knows.
    let is_served = |(node, object): &(&Node<'_>, &Value)| {
        let is_new_reader =
            node.before.is_some_and(|old| !has_text(old, &|text| text == secret.name));
        let takes_all = walk(object).any(|part| is_whole(part, &secret.name));
        !names_any(object, &lost) && (is_new_reader || (!takes_all && names_any(object, &kept)))
    };
    // A label may equal the name by chance.
    let (witness, _) = readers.iter().find(|(_, object)| {
        names_any(object, &kept)
            || walk(object).any(|part| text(part, "/secretRef/name") == secret.name)
    })?;
    let unserved = Vec::from_iter(readers.iter().filter(|reader| !is_served(reader)));
    let Some((reader, _)) = unserved.first() else {
        return Some(Evidence::KeysUnread.edge(&change.id, witness.id));
    };
    // Only the program knows which variables it reads, as when one of its own `env` is renamed.
    let is_renamed = |key: &&str| {
        new.iter().any(|(name, source)| !old.contains_key(name) && old.get(key) == Some(source))
    };
    let takes_variables = |(_, object): &&(&Node<'_>, &Value)| {
        !names_any(object, &lost)
            && !lost.iter().any(|key| expands(object, key))
            && takes_only_variables(object, &secret.name)
    };
    (lost.iter().all(is_renamed) && unserved.iter().all(takes_variables))
        .then(|| Evidence::KeysRenamed.edge(&change.id, reader.id))
}

/// The keys that an edited SealedSecret or ExternalSecret is known to stop writing.
pub(crate) fn lost_keys<'o>(before: &'o Value, after: &Value) -> BTreeSet<&'o str> {
    let Some((old, new)) = written_keys(before).zip(written_keys(after)) else {
        return BTreeSet::new();
    };
    old.into_keys().filter(|key| !new.contains_key(key)).collect()
}

/// Whether a reader of a Secret requires one of the `keys`, or goes on taking all of them, as an Ingress or a
/// mount does. Only its program knows which variables of `envFrom` it needs.
pub(in crate::objects::facts) fn needs_keys(
    reader: &Node<'_>,
    keys: &BTreeSet<&str>,
    secret: &str,
) -> bool {
    let Some(object) = reader.after else { return false };
    let took_all =
        reader.before.is_some_and(|old| required_keys(old, secret).any(|own| own.is_empty()));
    let is_affected =
        |own: Vec<&str>| own.iter().any(|key| keys.contains(key)) || (own.is_empty() && took_all);
    let is_expanded = |key: &&str| {
        expands(object, key)
            && !walk(object)
                .flat_map(|part| list(part, "/env"))
                .any(|variable| text(variable, "/name") == *key)
    };
    required_keys(object, secret).any(is_affected) || keys.iter().any(is_expanded)
}

/// The keys that each required reference to a Secret names; none if it takes all as files or values.
fn required_keys<'o>(object: &'o Value, secret: &'o str) -> impl Iterator<Item = Vec<&'o str>> {
    let all_variables = Vec::from_iter(walk(object).flat_map(|part| list(part, "/envFrom")));
    let nested = walk(object)
        .filter(move |part| !all_variables.contains(part))
        .flat_map(|part| ["secret", "secretRef"].into_iter().filter_map(|field| part.get(field)));
    let with_keys =
        walk(object).filter(|part| part.get("key").is_some() || text(part, "/kind") == "Secret");
    let by_name = nested.chain(with_keys).filter(move |part| text(part, "/name") == secret);
    let references = by_name
        .chain(walk(object).filter(move |part| text(part, "/secretName") == secret))
        .filter(|part| part.get("optional") != Some(&Value::Bool(true)));
    references.map(|reference| {
        let of_items = list(reference, "/items").iter().map(|item| text(item, "/key"));
        let all = of_items.chain([text(reference, "/key"), text(reference, "/valuesKey")]);
        all.filter(|key| !key.is_empty()).collect()
    })
}

/// Whether an object has a Secret in `envFrom`, and mounts no files of it.
fn takes_only_variables(object: &Value, secret: &str) -> bool {
    let mut sources = walk(object).flat_map(|part| list(part, "/envFrom"));
    let mounts = |part| [text(part, "/secretName"), text(part, "/secret/name")].contains(&secret);
    sources.any(|source| text(source, "/secretRef/name") == secret) && !walk(object).any(mounts)
}

/// Whether an object has one of the `keys` anywhere but in a reference to another Secret.
fn names_key(object: &Value, keys: &BTreeSet<&str>, secret: &str) -> bool {
    let mentions = walk(object).filter_map(Value::as_str).filter(|text| keys.contains(text));
    let of_others = walk(object).filter_map(|part| part.get("secretKeyRef")).filter(|reference| {
        keys.contains(text(reference, "/key")) && ![secret, ""].contains(&text(reference, "/name"))
    });
    mentions.count() > of_others.count()
}

/// Whether a part of an object names a Secret, and no key of it.
fn is_whole(part: &Value, secret: &str) -> bool {
    members(part, "").any(|(_, value)| value == secret)
        && part.get("key").is_none()
        && list(part, "/items").is_empty()
}

/// Each key with the source of its value. `None` for other kinds, and if the keys come from several places.
fn written_keys(writer: &Value) -> Option<BTreeMap<&str, &Value>> {
    let templated = members(writer, "/spec/target/template/data").collect_map();
    if text(writer, "/kind") == "ExternalSecret"
        && !templated.is_empty()
        && text(writer, "/spec/target/template/mergePolicy") != "Merge"
        && list(writer, "/spec/target/template/templateFrom").is_empty()
    {
        return Some(templated);
    }
    let templates =
        ["/spec/template/data", "/spec/target/template/data", "/spec/target/template/templateFrom"];
    if templates.iter().any(|at| writer.pointer(at).is_some_and(|template| !template.is_null())) {
        return None;
    }
    match text(writer, "/kind") {
        "SealedSecret" => Some(members(writer, "/spec/encryptedData").collect_map()),
        "ExternalSecret" => {
            let entries = list(writer, "/spec/data").iter();
            let keys = entries
                .map(|entry| (text(entry, "/secretKey"), entry.get("remoteRef").unwrap_or(entry)));
            Some(keys.collect_map())
        }
        _ => None,
    }
}
