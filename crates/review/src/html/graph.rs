//! Draws the blast radius: what changes, what depends on it and where data is stored. Similar
//! objects share a node, so that the graph stays readable with hundreds of them.

mod layout;

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Class, Effect};
use countersign_manifest::document::root_module;

use self::layout::Drawing;
use super::super::change::ChangeItem;
use super::super::untrusted::Untrusted;
use super::super::{dependency_paths, labels};
use super::text::Html;
use crate::verb::Verb;

/// How many nodes can still be read at a glance.
const MAX_NODES: usize = 26;
/// Maximum number of nodes per column.
const MAX_COLUMN_NODES: usize = 9;
/// If there are at most this many critical changes, each keeps its own node.
const MAX_CRITICAL_NODES: usize = 6;
/// Maximum number of objects listed for a node.
const MAX_LISTED_MEMBERS: usize = 200;
/// Deeper dependents share the last column.
const MAX_DEPTH: usize = 4;

/// One object in the graph.
#[derive(Clone, Copy)]
struct GraphObject<'i> {
    /// `None`: it does not change.
    change: Option<&'i ChangeItem>,
    /// Whether it holds or mounts data.
    stateful: bool,
    /// Its distance from an object with no dependencies in the graph.
    depth: usize,
}

/// Objects with the same key share a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct NodeKey {
    depth: usize,
    class: std::cmp::Reverse<Option<Class>>,
    class_word: &'static str,
    action: &'static str,
    kind: String,
    namespace: String,
    name: String,
}

/// A box that represents one object or several similar ones.
pub(super) struct Node {
    depth: usize,
    /// `None` if its objects do not change.
    class: Option<Class>,
    class_word: &'static str,
    action: &'static str,
    stateful: bool,
    kind: String,
    name: String,
    /// Every object in it.
    members: Vec<String>,
    /// The first change in it.
    number: Option<usize>,
}

#[derive(Template)]
#[template(path = "graph.html")]
struct GraphTemplate {
    nodes: Vec<Node>,
    /// Each dependency, as the indexes of the dependent and of what it needs.
    uses: Vec<(usize, usize)>,
    /// The graph for wide screens and for narrow ones; the style sheet shows one.
    drawings: [(&'static str, Drawing); 2],
    truncated: bool,
}

/// Draws the graph; `None` if nothing depends on a change.
pub(super) fn draw(effect: &Effect, items: &[ChangeItem]) -> Option<Html> {
    let mut objects = objects(effect, items);
    let needs = dependencies(effect, &objects);
    if needs.is_empty() {
        return None;
    }
    // Other changes have nothing to add to their rows.
    let joined: BTreeSet<&ResourceId> = needs.iter().flat_map(|(from, to)| [*from, *to]).collect();
    objects.retain(|id, one| {
        joined.contains(id) || one.change.is_none_or(|item| item.class >= Class::Outage)
    });
    assign_depths(&mut objects, &needs);
    let (nodes, places) = group_into_nodes(&objects);
    let uses: BTreeSet<(usize, usize)> = needs
        .iter()
        .filter_map(|(from, to)| Some((*places.get(from)?, *places.get(to)?)))
        .filter(|(from, to)| from != to)
        .collect();
    let drawings =
        [("wide", layout::in_columns(&nodes, &uses)), ("narrow", layout::stacked(&nodes, &uses))];
    let (uses, truncated) = (uses.into_iter().collect(), effect.impact.truncated);
    Some(Html::from_template(&GraphTemplate { nodes, uses, drawings, truncated }))
}

fn objects<'i>(
    effect: &'i Effect,
    items: &'i [ChangeItem],
) -> BTreeMap<&'i ResourceId, GraphObject<'i>> {
    let stateful: BTreeSet<&ResourceId> = effect.impact.stateful.iter().collect();
    let object = |id, change| GraphObject { change, stateful: stateful.contains(id), depth: 0 };
    let changes = items.iter().filter(|item| item.action != Verb::Keep);
    let changes = changes.map(|item| (&item.id, object(&item.id, Some(item))));
    let reached = effect.impact.dependents.iter().map(|id| (id, object(id, None)));
    reached.chain(changes).collect_map()
}

/// The dependencies among `objects`. Edges from a change to an unchanged object are omitted,
/// because a change does not affect what it depends on.
fn dependencies<'e>(
    effect: &'e Effect,
    objects: &BTreeMap<&ResourceId, GraphObject<'_>>,
) -> BTreeSet<(&'e ResourceId, &'e ResourceId)> {
    let edges = effect.facts.edges.iter().map(|edge| (&edge.from, &edge.to));
    let changes = |id: &ResourceId| objects.get(id).map(|object| object.change.is_some());
    let reached = |(from, to): &(&ResourceId, &ResourceId)| {
        from != to
            && matches!((changes(from), changes(to)), (Some(false), Some(_)) | (_, Some(true)))
            && changes(from).is_some()
    };
    edges.chain(dependency_paths::service_edges(effect)).filter(reached).collect()
}

/// Places each object after its dependencies. Cycles are broken at the worst change.
fn assign_depths<'i>(
    objects: &mut BTreeMap<&'i ResourceId, GraphObject<'i>>,
    needs: &BTreeSet<(&'i ResourceId, &'i ResourceId)>,
) {
    let mut users: BTreeMap<&ResourceId, Vec<&ResourceId>> = BTreeMap::new();
    let mut open: BTreeMap<&ResourceId, usize> = objects.keys().map(|id| (*id, 0)).collect_map();
    for (from, to) in needs {
        users.entry(to).or_default().push(from);
        *open.entry(from).or_default() += 1;
    }
    let mut order: Vec<&ResourceId> = objects.keys().copied().collect();
    order.sort_by_key(|id| {
        let change = objects.get(id).and_then(|object| object.change);
        std::cmp::Reverse(change.map(|item| item.class))
    });
    let mut ready: Vec<&ResourceId> = Vec::new();
    let mut circles = order.iter().copied();
    ready.extend(order.iter().copied().filter(|id| open.get(id) == Some(&0)));
    while let Some(id) = ready.pop().or_else(|| circles.by_ref().find(|id| open.contains_key(id))) {
        if open.remove(id).is_none() {
            continue;
        }
        let after = objects.get(id).map_or(0, |object| object.depth + 1).min(MAX_DEPTH);
        for user in users.get(id).into_iter().flatten() {
            let Some(left) = open.get_mut(user) else { continue };
            *left = left.saturating_sub(1);
            if *left == 0 {
                ready.push(user);
            }
            if let Some(object) = objects.get_mut(user) {
                object.depth = object.depth.max(after);
            }
        }
    }
}

/// Groups objects until the graph is readable. Returns the nodes and each object's node index.
fn group_into_nodes<'i>(
    objects: &BTreeMap<&'i ResourceId, GraphObject<'i>>,
) -> (Vec<Node>, BTreeMap<&'i ResourceId, usize>) {
    let is_grave =
        |object: &GraphObject<'_>| object.change.is_some_and(|item| item.class >= Class::Outage);
    let named = objects.values().filter(|object| is_grave(object)).count() <= MAX_CRITICAL_NODES;
    let key = |id: &ResourceId, object: &GraphObject<'_>, level: usize| {
        let level = if named && is_grave(object) { 0 } else { level };
        let text =
            |most: usize, text: &str| if level <= most { text.to_owned() } else { String::new() };
        NodeKey {
            depth: object.depth,
            class: std::cmp::Reverse(object.change.map(|item| item.class)),
            class_word: object.change.map_or("", |item| item.class_word),
            action: object.change.filter(|_| level <= 1).map_or("", |item| item.verb.word()),
            kind: text(2, &id.kind),
            namespace: text(1, &id.namespace),
            name: text(0, &id.name),
        }
    };
    let mut groups: BTreeMap<NodeKey, Vec<(&ResourceId, &GraphObject<'_>)>> = BTreeMap::new();
    for level in 0..=3 {
        groups.clear();
        for (id, object) in objects {
            groups.entry(key(id, object, level)).or_default().push((id, object));
        }
        let mut tall: BTreeMap<usize, usize> = BTreeMap::new();
        groups.keys().for_each(|key| *tall.entry(key.depth).or_default() += 1);
        if groups.len() <= MAX_NODES
            && (tall.len() == 1 || tall.values().all(|count| *count <= MAX_COLUMN_NODES))
        {
            break;
        }
    }
    let mut places = BTreeMap::new();
    let mut nodes = Vec::new();
    for (key, members) in groups {
        places.extend(members.iter().map(|(id, _)| (*id, nodes.len())));
        nodes.push(node(&key, &members));
    }
    (nodes, places)
}

fn node(key: &NodeKey, members: &[(&ResourceId, &GraphObject<'_>)]) -> Node {
    let named = |text: &str| Untrusted::name(text).to_string();
    let place = |id: &ResourceId| match (id.namespace.as_str(), id.name.as_str()) {
        (_, "*") => "all of them".to_owned(),
        ("", name) => named(&root_module::address_of(id).unwrap_or_else(|| name.to_owned())),
        (namespace, name) => format!("{}/{}", named(namespace), named(name)),
    };
    let (kind, name) = match members {
        [(id, _)] => (named(&id.kind), place(id)),
        _ => {
            let kind = match key.kind.as_str() {
                "" => "objects".to_owned(),
                kind => named(&labels::plural(kind)),
            };
            let namespaces: BTreeSet<&str> =
                members.iter().map(|(id, _)| id.namespace.as_str()).collect();
            let place = match (namespaces.len(), namespaces.first()) {
                (1, Some(&"")) => String::new(),
                (1, Some(one)) => format!("in {}", named(one)),
                (several, _) => format!("in {several} namespaces"),
            };
            (format!("{} {kind}", members.len()), place)
        }
    };
    Node {
        depth: key.depth,
        class: key.class.0,
        class_word: key.class_word,
        action: key.action,
        stateful: members.iter().any(|(_, object)| object.stateful),
        kind,
        name,
        members: members
            .iter()
            .map(|(id, _)| format!("{} {}", named(&id.kind), place(id)))
            .collect(),
        number: members
            .iter()
            .filter_map(|(_, object)| object.change)
            .map(|item| item.number)
            .min(),
    }
}

impl Node {
    /// The name of its class, for the style sheet.
    fn tone(&self) -> String {
        self.class.map_or_else(|| "reached".to_owned(), |class| class.to_string())
    }

    /// Its class and action, for display.
    fn word(&self) -> String {
        match (self.class, self.action) {
            (None, _) => "does not change".to_owned(),
            (Some(_), "") => self.class_word.to_owned(),
            (Some(_), action) => format!("{} {action}", self.class_word),
        }
    }

    /// The members to list with the graph. Changes also appear in the change list.
    fn listed(&self) -> &[String] {
        self.members.get(..MAX_LISTED_MEMBERS.min(self.members.len())).unwrap_or_default()
    }

    fn short_kind(&self) -> String {
        elide_middle(&self.kind, 24)
    }

    /// The name as drawn. A long one loses its namespace first, which the tooltip still has.
    fn short_name(&self) -> String {
        const MAX_CHARS: usize = 26;
        match self.name.split_once('/') {
            Some((_, name)) if self.name.chars().count() > MAX_CHARS => {
                format!("…/{}", elide_middle(name, MAX_CHARS - 2))
            }
            Some(_) | None => elide_middle(&self.name, MAX_CHARS),
        }
    }

    /// Whether the name must be fitted to the box, because it could overflow in a wide font.
    fn is_name_long(&self) -> bool {
        self.short_name().chars().count() > 22
    }

    /// The whole text of the box.
    fn label(&self) -> String {
        let data = if self.stateful { ", stored data" } else { "" };
        format!("{} {}: {}{data}", self.kind, self.name, self.word())
    }
}

impl GraphTemplate {
    /// The dependents of a node.
    fn users(&self, at: &usize) -> Vec<String> {
        let users = self.uses.iter().filter(|(_, to)| to == at);
        let users = users.filter_map(|(from, _)| self.nodes.get(*from));
        users.map(|node| format!("{} {}", node.kind, node.name)).collect()
    }
}

/// Replaces the middle of a long name with an ellipsis.
fn elide_middle(text: &str, limit: usize) -> String {
    let count = text.chars().count();
    if count <= limit {
        return text.to_owned();
    }
    let half = limit.saturating_sub(1) / 2;
    let start: String = text.chars().take(limit.saturating_sub(1) - half).collect();
    let end: String = text.chars().skip(count - half).collect();
    format!("{start}…{end}")
}
