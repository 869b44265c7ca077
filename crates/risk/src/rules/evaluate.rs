//! Applies rule files to one change.

use std::borrow::Cow;
use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Certainty, Class, Flag};
use countersign_manifest::mask::is_mask;
use serde_json::Value;

use super::diff::{self, Field};
use super::format::{Embedded, FieldRule, LifecycleRule};
use super::pattern::FieldPattern;
use super::rule_set::Entry;
use super::{RuleSet, cause, compare};

/// A change to one resource.
#[derive(Clone, Debug)]
pub struct Subject<'a> {
    /// Its type, as rule files write it.
    pub type_name: &'a str,
    /// Its fields; null if it is new.
    pub before: &'a Value,
    /// Its new fields; null if it is deleted.
    pub after: &'a Value,
    /// Whether it is deleted, for good or to be created again.
    pub deleted: bool,
    /// Where the fields are in the plan's object.
    pub root: Pointer,
    /// Values in the plan's object that are known only after the apply.
    pub unknown: &'a [Pointer],
}

impl<'a> Subject<'a> {
    /// A creation, deletion or update in place, with all values known.
    pub fn new(type_name: &'a str, before: &'a Value, after: &'a Value) -> Self {
        let (deleted, root) = (after.is_null(), Pointer::default());
        Self { type_name, before, after, deleted, root, unknown: &[] }
    }

    /// The class that the change has even if it is harmless.
    fn least_class(&self) -> Class {
        if self.before.is_null() { Class::Additive } else { Class::Mutating }
    }
}

/// A rule that applies to a change.
#[derive(Clone, Debug)]
pub struct Match<'r> {
    /// `product.id`.
    pub rule: String,
    /// [`Class::None`] if it only adds flags.
    pub class: Class,
    /// How certain the class is.
    pub certainty: Certainty,
    /// The flags that it adds.
    pub flags: &'r [Flag],
    /// The field; empty for the resource as a whole.
    pub path: Pointer,
    /// What happens.
    pub says: Cow<'r, str>,
}

/// What the rules say about a change.
#[derive(Debug, Default)]
pub struct Evaluation<'r> {
    /// The rules that apply.
    pub matches: Vec<Match<'r>>,
    /// The changed fields that no rule examined.
    pub unexamined: Vec<Pointer>,
    /// Those of them that lie below a field which is listed as harmless.
    pub presumed_harmless: BTreeSet<Pointer>,
    /// Whether a rule gave a class to the deletion.
    pub classifies_deletion: bool,
    /// Whether other resources of the plan take the place of this deleted one.
    pub is_superseded: bool,
}

impl Evaluation<'_> {
    /// The worst class that a rule assigns.
    pub fn class(&self) -> Option<Class> {
        self.matches.iter().map(|one| one.class).filter(|class| *class > Class::None).max()
    }

    /// All flags.
    pub fn flags(&self) -> BTreeSet<Flag> {
        self.matches.iter().flat_map(|one| one.flags).copied().collect()
    }

    /// Whether the rules examined every change at and below a field.
    pub fn examined(&self, field: &Pointer) -> bool {
        !self.unexamined.iter().any(|at| at.is_within(field) || field.is_within(at))
    }

    /// Whether all that the rules left open at and below a field is presumed to be harmless.
    pub(crate) fn presumes_harmless(&self, field: &Pointer) -> bool {
        let mut open =
            self.unexamined.iter().filter(|at| at.is_within(field) || field.is_within(at));
        open.all(|at| self.presumed_harmless.contains(at))
    }
}

/// What the rules made of one field. The highest value counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Coverage {
    Unmatched,
    /// It is listed as harmless, but the fields inside it are not.
    Presumed,
    Harmless,
    /// A rule is about the field, but cannot read its values.
    Undecided,
    Matched,
}

impl RuleSet {
    /// Applies all rules for the subject's type. The caller applies its [category](Self::category),
    /// whose effect depends on the target.
    pub fn evaluate(&self, subject: &Subject<'_>) -> Evaluation<'_> {
        let entries = self.entries(subject.type_name);
        let mut out = Evaluation::default();
        for entry in &entries {
            if subject.before.is_null() {
                out.matches.extend(first_match(entry, &entry.resource.create, subject.after));
            } else if subject.deleted {
                out.matches.extend(first_match(entry, &entry.resource.delete, subject.before));
            }
        }
        out.classifies_deletion = subject.deleted && out.class().is_some();
        let has_create_rules = |entry: &Entry<'_>| {
            !entry.resource.embeds.is_empty()
                || entry.resource.update.iter().any(|rule| rule.get_ref().on_create)
        };
        let creates = subject.before.is_null();
        if subject.after.is_null() || (creates && !entries.iter().any(has_create_rules)) {
            return out;
        }
        let fields = diff::changed_fields(subject);
        evaluate_fields(&entries, subject, &fields, &mut out);
        for embedded in entries.iter().flat_map(|entry| &entry.resource.embeds) {
            self.evaluate_embedded(embedded, subject, &fields, &mut out);
        }
        if creates {
            out.unexamined.clear();
        }
        out
    }

    fn evaluate_embedded<'r>(
        &'r self,
        embedded: &Embedded,
        subject: &Subject<'_>,
        fields: &[Field<'_>],
        out: &mut Evaluation<'r>,
    ) {
        let parts: Vec<_> = fields.iter().filter(|field| is_at(&embedded.paths, field)).collect();
        let Some(first) = parts.first().filter(|_| parts.iter().all(|part| !part.unknown)) else {
            return;
        };
        let sides = [subject.before, subject.after].map(|side| embedded.assemble(side));
        let [Some(before), Some(after)] = &sides else { return };
        // If the merge hides the edit, the parts may belong to different documents.
        if before == after {
            return;
        }
        let before = if subject.before.is_null() { subject.before } else { before };
        let root = first.pointer.clone();
        let inner = Subject { root, ..Subject::new(&embedded.type_name, before, after) };
        out.unexamined.retain(|at| !parts.iter().any(|part| at.is_within(&part.pointer)));
        evaluate_fields(&self.entries(inner.type_name), &inner, &diff::changed_fields(&inner), out);
    }
}

fn is_at(paths: &[FieldPattern], field: &Field<'_>) -> bool {
    paths.iter().any(|path| path.matches(&field.names))
}

fn first_match<'r>(
    entry: &Entry<'r>,
    rules: &'r [LifecycleRule],
    object: &Value,
) -> Option<Match<'r>> {
    let holds = |(path, values): (&FieldPattern, &Vec<String>)| path.has(values, object, object);
    let rule = rules
        .iter()
        .find(|rule| rule.only_if.iter().all(holds) && !rule.unless.iter().any(holds))?;
    Some(Match {
        rule: format!("{}.{}", entry.product, rule.id.as_str()),
        class: rule.class.unwrap_or(Class::None),
        certainty: rule.certainty.unwrap_or(Certainty::Certain),
        flags: &rule.flags,
        path: Pointer::default(),
        says: rule.says.as_str().into(),
    })
}

fn evaluate_fields<'r>(
    entries: &[Entry<'r>],
    subject: &Subject<'_>,
    fields: &[Field<'_>],
    out: &mut Evaluation<'r>,
) {
    // A rule for a field also covers the fields inside it, which follow it.
    let (mut covered_until, mut presumed_until) = (0, 0);
    for (index, field) in fields.iter().enumerate() {
        let each = entries.iter().map(|entry| evaluate_field(entry, subject, field, out));
        match each.max().unwrap_or(Coverage::Unmatched) {
            Coverage::Harmless | Coverage::Matched => {
                covered_until = covered_until.max(index + 1 + field.descendants);
            }
            Coverage::Presumed => {
                presumed_until = presumed_until.max(index + 1 + field.descendants);
            }
            Coverage::Unmatched if index < covered_until => {}
            Coverage::Unmatched if index < presumed_until && field.descendants == 0 => {
                out.unexamined.push(field.pointer.clone());
                out.presumed_harmless.insert(field.pointer.clone());
            }
            Coverage::Unmatched | Coverage::Undecided if field.descendants > 0 => {}
            Coverage::Unmatched | Coverage::Undecided => out.unexamined.push(field.pointer.clone()),
        }
    }
}

fn evaluate_field<'r>(
    entry: &Entry<'r>,
    subject: &Subject<'_>,
    field: &Field<'_>,
    out: &mut Evaluation<'r>,
) -> Coverage {
    let creates = subject.before.is_null();
    let harmless = |name: &str| Match {
        rule: format!("{}.{name}", entry.product),
        class: subject.least_class(),
        certainty: Certainty::Certain,
        flags: &[],
        path: field.pointer.clone(),
        says: "".into(),
    };
    let listed = !creates && is_at(&entry.resource.harmless, field);
    let mut coverage = match (listed, field.descendants) {
        (true, 0) => Coverage::Harmless,
        (true, _) => Coverage::Presumed,
        (false, _) => Coverage::Unmatched,
    };
    let rules = entry.resource.update.iter().map(toml::Spanned::get_ref);
    for rule in rules.filter(|rule| (rule.on_create || !creates) && is_at(&rule.paths, field)) {
        let result = apply_rule(rule, subject, field);
        coverage = coverage.max(result);
        if result == Coverage::Matched {
            let most = if field.is_hidden() { Certainty::Unknown } else { Certainty::Certain };
            let certainty = rule.certainty.map_or(most, |own| own.min(most));
            let says = match cause::describe(rule, field, subject) {
                Some(cause) => format!("{} ({cause})", rule.says.as_str()).into(),
                None => rule.says.as_str().into(),
            };
            out.matches.push(Match {
                class: rule.class.unwrap_or(subject.least_class()),
                certainty: if field.unknown { Certainty::Possible } else { certainty },
                flags: &rule.flags,
                says,
                ..harmless(rule.id.as_str())
            });
        }
    }
    if coverage == Coverage::Harmless && !creates && !subject.deleted {
        out.matches.push(harmless("harmless"));
    }
    coverage
}

fn apply_rule(rule: &FieldRule, subject: &Subject<'_>, field: &Field<'_>) -> Coverage {
    // A replacement makes every computed value unknown.
    if field.unknown && subject.deleted {
        return Coverage::Unmatched;
    }
    let (root, parent) = (subject.after, field.parent);
    let is_hidden = |path: &FieldPattern| {
        path.texts(if path.is_relative() { parent } else { root }).into_iter().any(is_mask)
    };
    let mut required = rule.only_if.iter();
    let applies = required.all(|(path, values)| path.has(values, root, parent) || is_hidden(path))
        && !rule.unless.iter().any(|(path, values)| path.has(values, root, parent));
    match if applies { compare::matches(rule, field, subject) } else { Some(false) } {
        Some(true) => Coverage::Matched,
        Some(false) if rule.else_harmless => Coverage::Harmless,
        Some(false) => Coverage::Unmatched,
        None => Coverage::Undecided,
    }
}
