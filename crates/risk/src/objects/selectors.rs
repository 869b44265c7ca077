//! Finds the selectors in an object of any kind, and compares selectors by what they require rather
//! than by how they are written.

use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use serde_json::{Map, Value};

use super::object_fields::{list, members, strings, text};
use crate::rules::quote;

/// One condition on the labels of an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Requirement {
    key: String,
    /// The label has one of these values; empty for any value.
    values: BTreeSet<String>,
    is_negated: bool,
}

impl Requirement {
    fn new<'v>(key: &str, values: impl IntoIterator<Item = &'v str>, is_negated: bool) -> Self {
        let values = values.into_iter().map(str::to_owned).collect();
        Self { key: key.to_owned(), values, is_negated }
    }

    fn from_expression(expression: &Value) -> Option<Self> {
        let is_negated = match text(expression, "/operator") {
            "In" | "Exists" => false,
            "NotIn" | "DoesNotExist" => true,
            _ => return None,
        };
        Some(Self::new(text(expression, "/key"), strings(expression, "/values"), is_negated))
    }

    /// Parses `a=b`, `a != 'b'`, `has(a)` and `!has(a)`, as kubectl and Calico write them.
    fn from_term(term: &str) -> Option<Self> {
        let is_word = |word: &&str| quote::word(word).is_some();
        if let Some((key, value)) = term.split_once('=') {
            let value = value.trim_start_matches('=').trim().trim_matches(['\'', '"']);
            let name = Some(key.trim_end_matches('!').trim()).filter(is_word)?;
            let is_plain = value.is_empty() || is_word(&value);
            return is_plain.then(|| Self::new(name, [value], key.ends_with('!')));
        }
        let key = term.trim_start_matches('!').strip_prefix("has(")?.strip_suffix(')');
        Some(Self::new(key.filter(is_word)?, [], term.starts_with('!')))
    }

    fn holds(&self, labels: &Map<String, Value>) -> bool {
        let value = labels.get(&self.key).and_then(Value::as_str);
        let has = value.is_some_and(|value| self.values.is_empty() || self.values.contains(value));
        has != self.is_negated
    }

    /// Whether all labels that meet this requirement meet `other` too.
    fn implies(&self, other: &Self) -> bool {
        let (few, many) = if self.is_negated { (other, self) } else { (self, other) };
        (&self.key, self.is_negated) == (&other.key, other.is_negated)
            && (many.values.is_empty()
                || (!few.values.is_empty() && few.values.is_subset(&many.values)))
    }
}

/// All that a selector requires. Without requirements it matches everything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Requirements(BTreeSet<Requirement>);

impl Requirements {
    /// Reads a label selector, a plain map of labels or an expression; `None` for anything else.
    pub(crate) fn parse(selector: &Value) -> Option<Self> {
        if let Some(expression) = selector.as_str() {
            let terms = expression.split("&&").flat_map(|part| part.split(',')).map(str::trim);
            let terms = terms.filter(|term| !matches!(*term, "" | "all()"));
            return terms.map(Requirement::from_term).collect::<Option<_>>().map(Self);
        }
        let mut all = BTreeSet::new();
        for (key, value) in members(selector, "") {
            match (key, value) {
                ("matchLabels" | "labels", _) => all.extend(Self::parse(value)?.0),
                ("matchExpressions", _) => {
                    for expression in list(value, "") {
                        all.insert(Requirement::from_expression(expression)?);
                    }
                }
                (key, value) => _ = all.insert(Requirement::new(key, [value.as_str()?], false)),
            }
        }
        (selector.is_object() || selector.is_null()).then_some(Self(all))
    }

    pub(crate) fn matches(&self, labels: &Map<String, Value>) -> bool {
        self.0.iter().all(|requirement| requirement.holds(labels))
    }

    /// Whether `narrow` cannot select more than this does.
    pub(crate) fn covers(&self, narrow: &Self) -> bool {
        self.0.iter().all(|wanted| narrow.0.iter().any(|own| own.implies(wanted)))
    }

    /// The keys of all labels that it asks about.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|one| one.key.as_str())
    }

    /// The same with shorter keys, where a prefix names only the source of a label.
    pub(crate) fn without_key_prefix(self, prefix: &str) -> Self {
        let shorten = |one: Requirement| {
            let key = one.key.trim_start_matches(prefix).to_owned();
            Requirement { key, ..one }
        };
        Self(self.0.into_iter().map(shorten).collect())
    }

    /// What is left to require of objects that have this label; `None` if none of them can match.
    pub(crate) fn given_label(mut self, key: &str, value: &str) -> Option<Self> {
        let label = Map::from_iter([(key.to_owned(), value.into())]);
        let is_met = self.0.iter().all(|one| one.key != key || one.holds(&label));
        self.0.retain(|one| one.key != key);
        is_met.then_some(self)
    }

    /// The keys of the labels that every match has.
    pub(crate) fn required_keys(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|one| !one.is_negated).map(|one| one.key.as_str())
    }

    /// Describes the first requirement that `other` does not have: `app=web`, `not tier=db`.
    pub(crate) fn first_beyond(&self, other: &Self) -> Option<String> {
        let is_new = |own: &&Requirement| !other.0.iter().any(|theirs| theirs.implies(own));
        let Requirement { key, values, is_negated } = self.0.iter().find(is_new)?;
        let values: Vec<&str> = values.iter().map(String::as_str).collect();
        let label = match values.join("/").as_str() {
            "" => key.clone(),
            values => format!("{key}={values}"),
        };
        let label = quote::word(&label)
            .map_or_else(|| format!("certain values of {}", quote::name(key)), str::to_owned);
        Some(format!("{}{label}", if *is_negated { "not " } else { "" }))
    }
}

/// What a selector chooses among, going by the names around it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Candidates {
    Namespaces,
    Nodes,
    Services,
    /// Pods, and objects of the holder's own group.
    Pods,
    /// The kinds whose lowercase names end with this, as `rule` for a PrometheusRule.
    Kinds(String),
}

/// A selector in an object.
pub(crate) struct Selector {
    /// Identifies it on both sides of a change: `ruleSelector`, or `subsets.stable.labels`.
    pub(crate) name: String,
    pub(crate) candidates: Candidates,
    pub(crate) requirements: Requirements,
}

/// The selectors in the `spec` of an object that can be read.
pub(crate) fn find(id: &ResourceId, object: &Value) -> Vec<Selector> {
    let mut search = Search { id, names: Vec::new(), found: Vec::new() };
    if let Some(spec) = object.get("spec") {
        search.visit(spec);
    }
    search.found
}

struct Search<'s> {
    id: &'s ResourceId,
    /// The names of the fields and list items on the way.
    names: Vec<&'s str>,
    found: Vec<Selector>,
}

impl<'s> Search<'s> {
    // Recursion is bounded by the depth limit that applies when the document is parsed.
    fn visit(&mut self, holder: &'s Value) {
        for item in list(holder, "") {
            let depth = self.names.len();
            self.names.extend(item.get("name").and_then(Value::as_str));
            self.visit(item);
            self.names.truncate(depth);
        }
        for (field, value) in members(holder, "") {
            // These place pods beside other pods, or belong to documents with their own meaning.
            if matches!(field, "affinity" | "topologySpreadConstraints" | "values" | "patches") {
                continue;
            }
            let candidates = self.candidates(field);
            self.names.push(field);
            match candidates.and_then(|all| Some((all, Requirements::parse(value)?))) {
                Some((candidates, requirements)) => {
                    let name = self.names.join(".");
                    self.found.push(Selector { name, candidates, requirements });
                }
                None if value.is_object() || value.is_array() => self.visit(value),
                None => {}
            }
            self.names.pop();
        }
    }

    /// What a field selects, if it is a selector.
    fn candidates(&self, field: &str) -> Option<Candidates> {
        if field == "labels" && self.names.first() == Some(&"subsets") {
            return Some(Candidates::Pods);
        }
        let field = field.to_ascii_lowercase();
        let stem = field.trim_end_matches('s').strip_suffix("selector")?;
        let is_in_namespaces = self.names.last() == Some(&"namespaces");
        Some(match stem.trim_end_matches("label") {
            stem if stem.ends_with("namespace") || is_in_namespaces => Candidates::Namespaces,
            "node" | "peer" => Candidates::Nodes,
            "" if self.id.kind.contains("Service") => Candidates::Services,
            "" | "pod" | "endpoint" | "workload" | "instance" | "target" => Candidates::Pods,
            stem => Candidates::Kinds(stem.to_owned()),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parse(selector: Value) -> Requirements {
        Requirements::parse(&selector).unwrap()
    }

    #[test]
    fn all_spellings_of_a_selector_are_equal() {
        let labels = parse(json!({"matchLabels": {"app": "web"}}));
        let expression = json!({"key": "app", "operator": "In", "values": ["web"]});
        for other in [
            json!({"app": "web"}),
            json!({"matchExpressions": [expression]}),
            json!("app == 'web'"),
            json!("app=web"),
        ] {
            assert_eq!(parse(other), labels);
        }
        assert_eq!(Requirements::parse(&json!("a == 'b' || has(c)")), None);
    }

    #[test]
    fn a_selector_covers_those_that_require_more() {
        let [all, any_app, web] = ["all()", "has(app)", "app=web"].map(|text| parse(json!(text)));
        assert!(all.covers(&web) && any_app.covers(&web) && !web.covers(&any_app));
        let [no_app, not_web] = ["!has(app)", "app!=web"].map(|text| parse(json!(text)));
        assert!(not_web.covers(&no_app) && !no_app.covers(&not_web));
        assert_eq!(not_web.first_beyond(&all).unwrap(), "not app=web");
    }
}
