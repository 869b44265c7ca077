//! What the policies say, each thing once.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::denial::AcceptableRule;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::edited_file::{is_unknown_effect, path_of};
use countersign_manifest::document::effect::PreviewState;
use countersign_plan::built::records::subject_of;
use countersign_policy::verdict::{Finding, acceptable_rule};

use super::places::{Placed, Places, PlanSet};
use super::plan_changes::PlanChanges;
use super::unread::lacks_old_side;
use super::{ChangeContext, group_by};
use crate::change::ChangeItem;
use crate::span::{Line, Span, comma_list};
use crate::view_model::FindingView;
use crate::{Detail, Page};

/// The package of the built-in rules.
const BUILT_IN: &str = "countersign.";
const INCOMPLETE: &str = "countersign.plan.incomplete";
const STATEFUL_REMOVED: &str = "countersign.destruction.stateful_removed";

/// The built-in warnings that only repeat a class, a flag or a note of a row.
const REPEATING_WARNINGS: [&str; 8] = [
    "blast_radius.outage",
    "destruction.data_loss_possible",
    "destruction.irreversible",
    "plan.force",
    "plan.ignored_edit",
    "plan.ignored_field",
    "plan.unread",
    "plan.without_effect",
];

/// The warnings of security are named after flags, which rows have as tags, except these.
const WARNINGS_WITHOUT_TAG: [&str; 2] = ["security.system", "security.unpinned_image"];

/// The limits whose numbers a reader compares with the closing line, which counts no files.
const COUNTING_LIMITS: [&str; 2] =
    ["countersign.blast_radius.too_many_changes", "countersign.blast_radius.too_many_deletes"];

/// What a finding does to a change. The most serious comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Severity {
    Denied,
    Accepted,
    NeedsApproval,
    Warning,
}

/// One finding of a policy.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PolicyFinding {
    pub(crate) severity: Severity,
    /// Follows the word of the severity: ` by policy data_loss`. Once merged, it names the objects.
    pub(crate) title: Line,
    /// May be empty.
    pub(crate) message: Line,
    /// The file and line of the rule.
    pub(crate) source: (String, u32),
    /// The rule that approvers can accept.
    pub(crate) acceptable: Option<String>,
}

impl Placed<PolicyFinding> {
    /// The title, with the places if it does not hold everywhere.
    pub(crate) fn title(&self) -> Line {
        if self.places.is_empty() {
            return self.item.title.clone();
        }
        [self.item.title.clone(), vec![Span::text(" in ")], self.places.clone()].concat()
    }
}

impl Severity {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Denied => "DENIED",
            Self::Accepted => "ACCEPTED",
            Self::NeedsApproval => "NEEDS",
            Self::Warning => "WARNING",
        }
    }
}

/// The findings of one plan, each with the object that it is about.
pub(crate) fn of_plan(
    page: &Page<'_>,
    unread_items: &[ChangeItem],
    context: ChangeContext<'_>,
) -> Vec<(PolicyFinding, Option<ResourceId>)> {
    let Some(verdict) = page.verdict else { return Vec::new() };
    let effect = &page.plan.effect;
    let changes: BTreeMap<String, _> =
        effect.changes.iter().map(|change| (change.id.to_string(), change)).collect();
    let unread: BTreeSet<&ResourceId> =
        unread_items.iter().filter_map(|item| Some(&effect.changes.get(item.index)?.id)).collect();

    let mut all: Vec<(Severity, String, &Finding)> = Vec::new();
    all.extend(verdict.deny.iter().map(|finding| (Severity::Denied, String::new(), finding)));
    all.extend(verdict.accepted.iter().map(|finding| (Severity::Accepted, String::new(), finding)));
    all.extend(verdict.require_approval.iter().map(|raise| {
        (Severity::NeedsApproval, format!(" {} {}", raise.count, raise.role), &raise.finding)
    }));
    let mut uncompared = BTreeSet::new();
    if lacks_old_side(effect) {
        let created = effect.changes.iter().filter(|change| change.before.is_null());
        uncompared.extend(created.map(|change| &change.id).filter(|id| !is_unknown_effect(id)));
    }
    // Limits also count the objects that are only missing from a build.
    let are_counts_guessed =
        unread.iter().any(|id| !is_unknown_effect(id)) || !uncompared.is_empty();
    let deletes_files =
        effect.changes.iter().any(|change| change.after.is_null() && path_of(&change.id).is_some());
    let warnings = verdict.warn.iter().filter(|finding| {
        context.is_verbose || !(repeats_row(finding) || (are_counts_guessed && is_limit(finding)))
    });
    all.extend(warnings.map(|finding| (Severity::Warning, String::new(), finding)));

    let is_denied_as_refused = verdict
        .deny
        .iter()
        .any(|denial| acceptable_rule(&denial.rule) == Some(AcceptableRule::WillNotApply));
    // Without a project, nobody can accept a broken build, so what else they would have to accept is noise.
    let is_denied_as_broken = context.environments_are_guessed
        && !context.is_verbose
        && effect.is_broken()
        && is_denied_as_refused;
    // An immutable field also makes the plan of a directory incomplete, which is the same fact.
    let repeats_refusal = context.environments_are_guessed
        && !context.is_verbose
        && is_denied_as_refused
        && effect.target.is_text()
        && effect.impact.unresolved.is_empty()
        && !effect.impact.truncated;
    // So is the replacement that it would take, which nothing here carries out.
    let is_blocked = |id: &String| {
        changes.get(id).is_some_and(|change| change.preview.state == PreviewState::Blocked)
    };
    all.retain(|(.., finding)| {
        let is_about_replacement = finding.rule == STATEFUL_REMOVED && is_blocked(&finding.change);
        !(repeats_refusal && (finding.rule == INCOMPLETE || is_about_replacement))
    });

    let mut findings = Vec::new();
    for (severity, demand, finding) in all {
        let rule = acceptable_rule(&finding.rule);
        let change = changes.get(&finding.change);
        let mut id = change.map(|change| &change.id);
        let mut message = match id {
            Some(id) => FindingView::about("", finding, id).message,
            None => FindingView::new("", finding).message,
        };
        // The gaps and the errors under the first line tell of these, and they may well stay.
        let is_about_gap = id.is_some_and(|id| unread.contains(id) && !is_unknown_effect(id));
        let is_apply_error = rule == Some(AcceptableRule::WillNotApply);
        let is_build_error = is_apply_error
            && effect.build_errors().any(|error| finding.message.ends_with(&error.message));
        if is_apply_error && !effect.will_not_apply.is_empty() {
            message.clear();
        }
        if is_about_gap || is_build_error {
            if severity == Severity::Warning || (is_denied_as_broken && !is_apply_error) {
                continue;
            }
            (id, message) = (None, Line::new());
        }
        let mut title = vec![Span::text(format!("{demand} by policy "))];
        title.extend(rule_name(finding, context.is_verbose));
        if is_about_gap {
            title.push(Span::text(", in case what was not rendered is deleted"));
        } else if !is_apply_error && id.is_some_and(|id| uncompared.contains(id)) {
            title.push(Span::text(", in case the objects are new"));
        } else if deletes_files && COUNTING_LIMITS.contains(&finding.rule.as_str()) {
            title.push(Span::text(", which counts deleted files as objects"));
        }
        let acceptable = rule
            .filter(|_| severity == Severity::Denied && verdict.awaits_acceptance())
            .map(|rule| rule.to_string());
        let source = (finding.file.clone(), finding.line);
        let object = id
            .filter(|id| !is_unknown_effect(id))
            .and(change)
            .map(|change| subject_of(change, effect));
        findings.push((PolicyFinding { severity, title, message, source, acceptable }, object));
    }
    findings
}

fn is_limit(finding: &Finding) -> bool {
    finding.rule.starts_with(BUILT_IN) && finding.rule.contains(".too_many_")
}

fn repeats_row(finding: &Finding) -> bool {
    let name = finding.rule.strip_prefix(BUILT_IN);
    name.is_some_and(|name| {
        REPEATING_WARNINGS.contains(&name)
            || (name.starts_with("security.") && !WARNINGS_WITHOUT_TAG.contains(&name))
    })
}

/// A built-in rule has the name that `--accept` takes.
fn rule_name(finding: &Finding, is_verbose: bool) -> Line {
    if is_verbose {
        let place = Span::name(format!("{}:{}", finding.file, finding.line));
        return vec![Span::name(&finding.rule), Span::text(" ("), place, Span::text(")")];
    }
    let built_in = finding.rule.strip_prefix(BUILT_IN).and_then(|name| name.rsplit('.').next());
    vec![Span::name(built_in.unwrap_or(&finding.rule))]
}

/// The findings of all plans. Equal ones become one that names their objects.
pub(crate) fn merge(plans: &[PlanChanges<'_>], places: &Places) -> Vec<Placed<PolicyFinding>> {
    let mut keyed = Vec::new();
    for (position, plan) in plans.iter().enumerate() {
        keyed.extend(plan.findings.iter().map(|(finding, id)| (finding, (position, id))));
    }
    let mut merged = Vec::new();
    for (finding, uses) in group_by(keyed) {
        let plans: PlanSet = uses.iter().map(|(plan, _)| *plan).collect();
        let ids: BTreeSet<&ResourceId> = uses.iter().filter_map(|(_, id)| id.as_ref()).collect();
        let mut item = finding.clone();
        if !ids.is_empty() {
            item.title.push(Span::text(": "));
            let ids = Vec::from_iter(ids);
            item.title.extend(comma_list(&ids, Detail::Folded, |id| Span::Object((*id).clone())));
        }
        merged.push(Placed { item, places: places.unless_all(&plans) });
    }
    merged.sort_by_key(|finding| finding.item.severity);
    merged
}

/// Who can let a denied change pass, and how.
pub(crate) fn how_to_accept(findings: &[Placed<PolicyFinding>]) -> Option<Line> {
    let denials = findings.iter().filter(|finding| finding.item.severity == Severity::Denied);
    let rules: Option<BTreeSet<String>> =
        denials.map(|denial| denial.item.acceptable.clone()).collect();
    let rules = Vec::from_iter(rules.filter(|rules| !rules.is_empty())?).join(",");
    let command = Span::Command(format!("countersign approve --accept {rules}"));
    Some(vec![
        Span::text("If that is intended, each approver of the highest quorum runs "),
        command,
    ])
}
