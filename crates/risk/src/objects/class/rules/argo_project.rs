//! Compares the repositories and destinations that an AppProject permits.
//!
//! Source: `IsSourcePermitted` and `IsDestinationPermitted` in Argo CD. One entry must match, and no
//! denial may. A denial such as `!kube-system` also matches every other value.

use countersign_manifest::document::effect::Flag;
use serde_json::Value;

use crate::objects::class::aliases::{OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{list, strings, text};
use crate::rules::pattern::glob;
use crate::rules::quote;

/// One repository or destination of a project.
struct Entry<'a> {
    /// The pattern of the repository, or those of the destination's server, name and namespace.
    patterns: Vec<&'a str>,
    /// Whether such a pattern matches a value.
    matches: fn(&str, &str) -> bool,
}

impl Entry<'_> {
    fn is_denial(&self) -> bool {
        self.patterns.iter().any(|pattern| pattern.starts_with('!'))
    }

    /// Whether this entry matches all that `other` does. Denials are compared on their own.
    fn covers(&self, other: &Self) -> bool {
        self.patterns.iter().zip(&other.patterns).all(|(own, other)| {
            other.is_empty() || own.starts_with('!') || (self.matches)(own, other)
        })
    }

    /// The patterns that a sentence can quote, which excludes addresses.
    fn describe(&self) -> String {
        let names =
            self.patterns.iter().filter_map(|pattern| quote::word(pattern.trim_start_matches('!')));
        let names: Vec<&str> = names.collect();
        if names.is_empty() { "see the fields".to_owned() } else { names.join(", ") }
    }
}

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if (context.group(), context.kind()) != ("argoproj.io", "AppProject")
        || context.verb != ChangeKind::Update
    {
        return;
    }
    let (before, after) = (context.before(), context.after());
    compare(&repositories(before), &repositories(after), "argo.source-removed", out);
    compare(&destinations(before), &destinations(after), "argo.project-narrowed", out);
}

fn repositories(project: &Value) -> Vec<Entry<'_>> {
    strings(project, "/spec/sourceRepos")
        .map(|pattern| Entry { patterns: vec![pattern], matches: matches_repository })
        .collect()
}

/// Within an address, one asterisk stays between two slashes.
pub(in crate::objects) fn matches_repository(pattern: &str, address: &str) -> bool {
    let [pattern, address] = [pattern, address]
        .map(|text| text.trim_end_matches('/').trim_end_matches(".git").to_ascii_lowercase());
    let has_same_depth = pattern.matches('/').count() == address.matches('/').count();
    glob(&pattern, &address) && (pattern == "*" || pattern.contains("**") || has_same_depth)
}

fn destinations(project: &Value) -> Vec<Entry<'_>> {
    let mut entries = Vec::new();
    for destination in list(project, "/spec/destinations") {
        let patterns = ["/server", "/name", "/namespace"].map(|field| text(destination, field));
        entries.push(Entry { patterns: patterns.into(), matches: glob });
    }
    entries
}

fn compare(before: &[Entry<'_>], after: &[Entry<'_>], narrowed_rule: &str, out: &mut Findings) {
    if let Some(entry) = first_uncovered(before, after).or_else(|| first_new_denial(after, before))
    {
        let says = format!(
            "Applications outside the new limits can no longer sync ({})",
            entry.describe()
        );
        out.add(OUTAGE, POSSIBLE, narrowed_rule, says);
    }
    if let Some(entry) = first_uncovered(after, before) {
        let says = format!("its Applications may do more ({})", entry.describe());
        out.flag(Flag::Privilege, "argo.project-widened", says);
    }
    if let Some(denial) = first_new_denial(before, after) {
        out.loosens("argo.denial-removed", format!("a denial is lifted ({})", denial.describe()));
        out.flags(&[Flag::Privilege]);
    }
}

fn first_uncovered<'e>(entries: &'e [Entry<'e>], others: &[Entry<'_>]) -> Option<&'e Entry<'e>> {
    entries.iter().find(|entry| !others.iter().any(|other| other.covers(entry)))
}

/// The first denial in `entries` that `others` lacks.
fn first_new_denial<'e>(entries: &'e [Entry<'e>], others: &[Entry<'e>]) -> Option<&'e Entry<'e>> {
    let mut denials = entries.iter().filter(|entry| entry.is_denial());
    denials.find(|denial| others.iter().all(|other| other.patterns != denial.patterns))
}
