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

/// The patterns of a repository, or of the server, name and namespace of a destination.
#[derive(PartialEq)]
struct Entry<'a>(Vec<&'a str>);

impl Entry<'_> {
    fn is_denial(&self) -> bool {
        self.0.iter().any(|pattern| pattern.starts_with('!'))
    }

    /// Whether this entry matches all that `other` does. Denials are compared on their own.
    fn covers(&self, other: &Self) -> bool {
        self.0
            .iter()
            .zip(&other.0)
            .all(|(own, other)| other.is_empty() || own.starts_with('!') || glob(own, other))
    }

    fn describe(&self) -> String {
        let patterns = self.0.iter().filter(|pattern| !pattern.is_empty());
        let names: Vec<&str> = patterns.map(|pattern| describe_pattern(pattern)).collect();
        names.join(", ")
    }
}

fn describe_pattern(pattern: &str) -> &str {
    match pattern.trim_start_matches('!') {
        "*" => "any",
        name => quote::name(name),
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
    strings(project, "/spec/sourceRepos").map(|pattern| Entry(vec![pattern])).collect()
}

fn destinations(project: &Value) -> Vec<Entry<'_>> {
    let fields = ["/server", "/name", "/namespace"];
    list(project, "/spec/destinations")
        .iter()
        .map(|destination| Entry(fields.map(|field| text(destination, field)).into()))
        .collect()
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
    entries.iter().find(|entry| entry.is_denial() && !others.contains(entry))
}
