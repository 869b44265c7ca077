//! The facts about a plan as a whole: its target, and how many changes and findings it has.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use countersign_manifest::document::effect::{Class, Effect, Flag};
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::check::{self, DescriptionPart};
use countersign_policy::verdict::Verdict;

use super::change::ChangeItem;
use super::span::{Line, Span, comma_list, fact};
use super::{Detail, DraftOf, Page, labels, unbuilt};

/// Up to this many changes are taken in at a glance, and not counted.
const MAX_UNCOUNTED: usize = 3;

/// What is counted, in this order.
const VERBS: [&str; 11] = [
    "delete", "replace", "recreate", "unbuilt", "update", "create", "import", "move", "forget",
    "leave", "keep",
];

/// The target, and the counts of a larger plan.
pub(super) fn lines(page: &Page<'_>, changes: &[ChangeItem]) -> Vec<Line> {
    let Page { plan, verdict, draft, .. } = *page;
    let mut lines = Vec::from_iter((draft != Some(DraftOf::Input)).then(|| target(plan)));
    if changes.iter().filter(|item| item.has_effect()).count() > MAX_UNCOUNTED {
        lines.extend([counts(&plan.effect, changes), classes(changes)]);
        lines.extend(unbuilt::count(changes));
        lines.extend(namespaces(&plan.effect));
        lines.extend(
            verdict.filter(|one| !one.deny.is_empty() || !one.warn.is_empty()).map(policies),
        );
    }
    lines
}

fn target(plan: &PlanDocument) -> Line {
    let mut line = fact("Target ", format!("{}: ", plan.proposal.target));
    let parts = check::of(&plan.effect.target).describe(&plan.effect.target);
    line.extend(parts.into_iter().map(|part| match part {
        DescriptionPart::Text(text) => Span::text(text),
        DescriptionPart::Name(text) => Span::name(text),
    }));
    line
}

/// `Changes: 1 delete, 3 create; 2 dependents`
fn counts(effect: &Effect, changes: &[ChangeItem]) -> Line {
    let counts = VERBS.map(|verb| {
        let count = changes.iter().filter(|item| item.verb == verb).count();
        (count > 0).then(|| format!("{count} {}", if verb == "keep" { "unchanged" } else { verb }))
    });
    let mut text = counts.into_iter().flatten().collect::<Vec<_>>().join(", ");
    if let count @ 1.. = effect.impact.dependents.len() {
        text.push_str(&format!("; {}", labels::count(count as u64, "dependent")));
    }
    if let count @ 1.. = effect.impact.unexamined.len() {
        text.push_str(&format!("; {count} not examined"));
    }
    fact("Changes: ", text)
}

/// `Classes: 1 DATA-LOSS, 3 ADDITIVE; flags: 1 privilege`
fn classes(changes: &[ChangeItem]) -> Line {
    let mut classes: BTreeMap<(Class, Reverse<&str>), usize> = BTreeMap::new();
    let mut flags: BTreeMap<Flag, usize> = BTreeMap::new();
    for item in changes {
        *classes.entry((item.class, Reverse(item.class_word))).or_default() += 1;
        item.flags.iter().for_each(|flag| *flags.entry(*flag).or_default() += 1);
    }
    let classes: Vec<String> =
        classes.iter().rev().map(|((_, Reverse(word)), n)| format!("{n} {word}")).collect();
    let flags: Vec<String> =
        flags.iter().map(|(flag, n)| format!("{n} {}", labels::flag_name(*flag))).collect();
    let flags = match flags.is_empty() {
        true => String::new(),
        false => format!("; flags: {}", flags.join(", ")),
    };
    fact("Classes: ", format!("{}{flags}", classes.join(", ")))
}

fn namespaces(effect: &Effect) -> Option<Line> {
    let names = &effect.impact.namespaces;
    let line = [
        vec![Span::Label("Namespaces: ")],
        comma_list(names, Detail::Folded, |name| Span::name(name)),
    ];
    (names.len() > 1 && effect.stack().is_none()).then(|| line.concat())
}

/// Counts the policy findings.
pub(super) fn policies(verdict: &Verdict) -> Line {
    let Verdict { deny, warn, require_approval, rules, accepted, .. } = verdict;
    let mut told = format!(
        "{}, {}",
        labels::count(deny.len() as u64, "denial"),
        labels::count(warn.len() as u64, "warning")
    );
    if !accepted.is_empty() {
        told.push_str(&format!(", {} accepted", accepted.len()));
    }
    if !require_approval.is_empty() {
        told.push_str(&format!(", {} asking for approvals", require_approval.len()));
    }
    told.push_str(&format!(" ({rules} evaluated)."));
    fact("Policies: ", told)
}

/// The digest of the policies.
pub(super) fn policy_digest(verdict: &Verdict) -> Line {
    vec![Span::text(format!("Policy sha256 {}", verdict.policy))]
}
