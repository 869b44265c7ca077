//! The one sentence that says who must sign a pull request, and because of which change. It only words
//! what the gate has counted.

use std::collections::BTreeSet;
use std::fmt;

use countersign_core::document::denial::{AcceptableRule, Denial};
use countersign_core::document::ids::Label;
use countersign_core::trust::quorum::{MissingApprovals, QuorumStatus};
use countersign_gate::standing::{NotInForce, Standing, StandingError};
use countersign_gate::{NeedsSignature, OfflineChecks, Refusal, obstacle_to_sign_from};
use countersign_manifest::document::edited_file::{self, OTHER_FILES_TARGET};
use countersign_manifest::document::effect::{Change, Class, Effect};
use countersign_manifest::hook::is_made_anew;
use countersign_manifest::object::display_id;
use countersign_plan::Plan;
use countersign_plan::built::records::subject_of;
use countersign_project::config::is_production;
use countersign_review::approvals::who_must_sign;
use countersign_review::{describe_flag, may_be_of_other_environment};

use super::briefing::RequestFacts;
use super::unknown_part::unknown_part;

/// How many files a verdict names.
const MAX_NAMED_FILES: usize = 3;

/// What people have to do about a pull request. It is displayed as a sentence with untrusted names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestVerdict {
    /// These people have to withdraw their rejections.
    Rejected(BTreeSet<Label>),
    /// It changes both this file of the configuration and a target, so no signature would help.
    MustBeSplit(String),
    /// Enough people are left to give the signatures that it lacks.
    NeedsSignatures(Demand),
}

/// The signatures that a pull request lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Demand {
    /// No entry follows from another.
    missing: Vec<MissingApprovals>,
    /// Whether somebody's approval counts already.
    has_approvals: bool,
    reason: Reason,
    /// Whether a signature also accepts the denial of a policy.
    pub accepts_denials: bool,
}

/// The cause that a verdict names. The greatest is the most telling.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Reason {
    kind: ReasonKind,
    is_in_production: bool,
    /// Follows "because".
    text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ReasonKind {
    /// The plan shows no cause. Another plan may have one, or only the check knows it.
    NotShownHarmless,
    NotedByCheck,
    NoExemption,
    WasRejected,
    UnexplainedFile,
    Doubt,
    NotBelowSignFrom,
    Policy,
    /// A danger in files that no declared target shows.
    OutsideTargets,
    Outage,
    Denial,
    UnknownEffect,
    DataLoss,
    Configuration,
}

/// A plan or an auto-approval rule that lacks signatures.
struct WaitingPart {
    quorum: QuorumStatus,
    reason: Reason,
}

impl RequestVerdict {
    pub(crate) fn new(facts: &RequestFacts<'_>) -> Option<Self> {
        let quorums = facts.plans.iter().filter_map(|checks| checks.quorum());
        let mut rejecters: BTreeSet<Label> =
            quorums.flat_map(|quorum| &quorum.rejected).cloned().collect();
        rejecters.extend(facts.rejections.iter().map(|rejection| rejection.principal.clone()));
        if !rejecters.is_empty() {
            return Some(Self::Rejected(rejecters));
        }
        if let Some(path) = facts.file_to_split_off {
            return Some(Self::MustBeSplit(path.clone()));
        }

        let plans = facts.plans.iter().filter_map(|checks| waiting_plan(checks, facts));
        let rules = facts.proposed.iter().filter_map(|rule| waiting_rule(rule, facts));
        let parts: Vec<WaitingPart> = plans.chain(rules).collect();
        let missing = without_implied(parts.iter().flat_map(|part| &part.quorum.missing));
        if missing.iter().any(|role| role.could.len() < role.count as usize) {
            return None;
        }
        // The reason is that of the part which needs the most people.
        let decisive = parts.iter().max_by_key(|part| {
            (part.quorum.required.iter().map(|role| role.count).sum::<u32>(), &part.reason)
        })?;
        let mut reason = decisive.reason.clone();
        // A harmless part is signed because of another, even one that has its signatures by now.
        if reason.kind == ReasonKind::NotShownHarmless {
            let others = facts.plans.iter().filter_map(|checks| reason_of(checks, facts));
            reason = others.fold(reason, Reason::max);
        }
        Some(Self::NeedsSignatures(Demand {
            missing,
            has_approvals: parts.iter().any(|part| !part.quorum.counted.is_empty()),
            reason,
            accepts_denials: facts.plans.iter().any(|plan| !plan.acceptable_denials().is_empty()),
        }))
    }
}

impl Demand {
    /// The people whose signature would help.
    pub fn signers(&self) -> BTreeSet<&Label> {
        self.missing.iter().flat_map(|role| &role.could).collect()
    }

    /// Whether the sentence names a change. If not, the check has the details.
    pub fn names_change(&self) -> bool {
        !matches!(self.reason.kind, ReasonKind::NotShownHarmless | ReasonKind::NoExemption)
    }
}

impl fmt::Display for RequestVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Demand { missing, has_approvals, reason, .. } = match self {
            Self::NeedsSignatures(demand) => demand,
            Self::MustBeSplit(path) => {
                return write!(
                    f,
                    "Needs two pull requests, because it changes a target and also {path}, which can change what is checked."
                );
            }
            Self::Rejected(people) => {
                let people = Vec::from_iter(people.iter().map(Label::as_str)).join(" and ");
                return write!(f, "Not to be merged, because {people} rejected it.");
            }
        };
        let more = if *has_approvals { "more " } else { "" };
        let describe = |role: &MissingApprovals| {
            let plural = if role.count == 1 { "" } else { "s" };
            let as_role =
                if missing.len() == 1 { String::new() } else { format!(" as {}", role.role) };
            format!("{} {more}signature{plural}{as_role} ({})", role.count, who_must_sign(role))
        };
        let signatures = Vec::from_iter(missing.iter().map(describe)).join(" and ");
        write!(f, "Needs {signatures}, because {}.", reason.text)
    }
}

/// One signature counts for all parts, so a demand is left out if meeting another meets it too.
fn without_implied<'m>(all: impl Iterator<Item = &'m MissingApprovals>) -> Vec<MissingApprovals> {
    let mut kept: Vec<MissingApprovals> = Vec::new();
    for role in all {
        if !kept.iter().any(|other| implies(other, role)) {
            kept.retain(|other| !implies(role, other));
            kept.push(role.clone());
        }
    }
    kept
}

fn implies(first: &MissingApprovals, second: &MissingApprovals) -> bool {
    let outsiders = first.could.iter().filter(|person| !second.could.contains(person)).count();
    first.role == second.role && first.count as usize >= second.count as usize + outsiders
}

fn waiting_plan(checks: &OfflineChecks, facts: &RequestFacts<'_>) -> Option<WaitingPart> {
    let quorum = checks.quorum().filter(|quorum| !quorum.missing.is_empty())?;
    // People may sign during a freeze.
    let can_be_signed = |refusal: &Refusal| refusal.awaits_approvals() || refusal.is_freeze();
    if !checks.refusals().iter().all(can_be_signed) {
        return None;
    }
    if facts.notes.only_for_emergency.contains(&checks.plan().document().proposal.name.to_string())
    {
        return None;
    }
    Some(WaitingPart { quorum: quorum.clone(), reason: reason_of(checks, facts)? })
}

fn reason_of(checks: &OfflineChecks, facts: &RequestFacts<'_>) -> Option<Reason> {
    let environments = checks.plan().environments().into_iter();
    let reasons = environments.map(|environment| {
        let (kind, text) = cause_in(checks, environment, facts);
        let is_of_files = checks.plan().document().effect.target.is_edits();
        let kind = if is_of_files { kind.min(ReasonKind::OutsideTargets) } else { kind };
        Reason { kind, is_in_production: is_production(environment), text }
    });
    reasons.max()
}

fn cause_in(
    checks: &OfflineChecks,
    environment: &Label,
    facts: &RequestFacts<'_>,
) -> (ReasonKind, String) {
    let plan = checks.plan();
    let is_as_written = plan.document().proposal.target.as_str() == OTHER_FILES_TARGET;
    let outage = match danger(checks, environment, facts) {
        Some((ReasonKind::Outage, outage)) if is_as_written => outage,
        Some(danger) => return danger,
        None => return lack_of_exemption(plan, environment, facts),
    };
    // No build has this outage, and the edit would need people without it. It may still raise their number.
    let roles = checks.quorum().into_iter().flat_map(|quorum| &quorum.required);
    let needs_several = roles.map(|role| role.count).sum::<u32>() > 1;
    match lack_of_exemption(plan, environment, facts) {
        (kind @ (ReasonKind::NotedByCheck | ReasonKind::UnexplainedFile), text) => {
            (kind, if needs_several { format!("{text}; {outage}") } else { text })
        }
        _ => (ReasonKind::Outage, outage),
    }
}

/// Where a plan has its effect: `prod`, or `target root`.
fn place_of(plan: &Plan, environment: &Label, facts: &RequestFacts<'_>) -> String {
    let documents = facts.plans.iter().map(|checks| checks.plan().document());
    let of_targets = documents.filter(|document| !document.effect.target.is_edits());
    if may_be_of_other_environment(plan.document(), of_targets) {
        format!("target {}", plan.document().proposal.target)
    } else {
        environment.to_string()
    }
}

/// `deletion of Service shop/web`
fn name_change(change: &Change, effect: &Effect) -> String {
    let noun = if change.after.is_null() { "deletion" } else { "change" };
    format!("{noun} of {}", display_id(&subject_of(change, effect)))
}

fn waiting_rule(rule: &Standing, facts: &RequestFacts<'_>) -> Option<WaitingPart> {
    let mut quorum = rule.signed.quorum(&facts.trusted.root, &[]).ok()?;
    match rule.check(facts.trusted, &[], facts.now) {
        Err(StandingError::NotInForce(NotInForce::BelowQuorum(_))) => {}
        Err(StandingError::NotInForce(NotInForce::Requester(author))) => {
            let role = "author".parse().ok()?;
            quorum.missing.push(MissingApprovals { role, count: 1, could: vec![author] });
        }
        Ok(_) | Err(_) => return None,
    }
    let reason = Reason {
        kind: ReasonKind::Configuration,
        is_in_production: is_production(&rule.terms.environment),
        text: format!("it proposes auto-approval rule {}", rule.terms.name),
    };
    Some(WaitingPart { quorum, reason })
}

/// What in a plan needs people in any project, and may raise their number.
fn danger(
    checks: &OfflineChecks,
    environment: &Label,
    facts: &RequestFacts<'_>,
) -> Option<(ReasonKind, String)> {
    let plan = checks.plan();
    let effect = &plan.document().effect;
    if effect.target.is_rules() {
        let file = effect.changes.iter().find_map(|change| edited_file::path_of(&change.id));
        let file = file.as_deref().unwrap_or("the configuration");
        let text = format!("it edits {file}, which can change who approves or what is checked");
        return Some((ReasonKind::Configuration, text));
    }
    let place = place_of(plan, environment, facts);
    if effect.is_unknown() {
        return Some((ReasonKind::UnknownEffect, unknown_part(plan, environment, &place)));
    }
    // No target shows the objects of other files, so the environment that signs them may not have them.
    let in_place = if effect.target.is_edits() {
        ", if its file is deployed as it is written".to_owned()
    } else {
        format!(" in {place}")
    };
    let mut lost = Vec::from_iter(effect.changes.iter().zip(plan.assessments()));
    // A target that renders an object knows more about it than its file does.
    let effects = facts.plans.iter().map(|other| &other.plan().document().effect);
    let better_known: BTreeSet<_> = effects
        .filter(|other| effect.target.is_edits() && !other.target.is_edits())
        .flat_map(|other| other.changes.iter().map(|change| &change.id))
        .collect();
    let has_class =
        |change: &Change, class| change.class == class && !better_known.contains(&change.id);
    lost.retain(|(change, _)| has_class(change, Class::DataLoss));
    // A loss that a rule knows of is named first.
    if let Some((change, assessment)) =
        lost.iter().min_by_key(|(_, assessment)| assessment.is_unexamined_deletion())
    {
        let name = display_id(&subject_of(change, effect));
        let text = if effect.target.is_edits() && change.after.is_null() {
            format!(
                "it deletes the manifest of {name}, and data may be lost if that object is pruned"
            )
        } else if assessment.is_unexamined_deletion() && change.after.is_null() {
            format!("it deletes {name}{in_place}, and no rule knows what is lost")
        } else if change.after.is_null() {
            format!("it deletes {name}{in_place}, and the plan does not show that its data is kept")
        } else {
            format!("{name} may lose data{in_place}")
        };
        return Some((ReasonKind::DataLoss, text));
    }
    // What will not apply does no other harm.
    if let Some(Denial { rule, object, .. }) = checks
        .acceptable_denials()
        .iter()
        .min_by_key(|denial| (denial.rule != AcceptableRule::WillNotApply, denial.rule))
    {
        let denied = effect.changes.iter().find(|change| change.id.to_string() == *object);
        let what =
            denied.map_or("it".to_owned(), |change| format!("its {}", name_change(change, effect)));
        return Some((ReasonKind::Denial, format!("policy {rule} denies {what}{in_place}")));
    }
    let lets_outages_pass = facts.trusted.config.sign_from(environment) > Some(Class::Outage);
    if !lets_outages_pass
        && let Some(change) = effect.changes.iter().find(|change| has_class(change, Class::Outage))
    {
        let text = format!("the {} may cause an outage{in_place}", name_change(change, effect));
        return Some((ReasonKind::Outage, text));
    }
    let raise = checks.verdict()?.require_approval.first()?;
    let text = format!("policy {} asks for that in {place}", raise.finding.rule);
    Some((ReasonKind::Policy, text))
}

/// Why neither `sign-from` nor an auto-approval rule lets a plan pass that has no such danger.
fn lack_of_exemption(
    plan: &Plan,
    environment: &Label,
    facts: &RequestFacts<'_>,
) -> (ReasonKind, String) {
    let config = &facts.trusted.config;
    let has_sign_from = config.sign_from(environment).is_some();
    let has_rules = !facts.trusted.standing.is_empty();
    if has_sign_from && let Some(obstacle) = obstacle(plan, environment, facts) {
        return obstacle;
    }
    if (has_sign_from || has_rules) && !facts.lapsed_rejections.is_empty() {
        let text = "it was rejected with a key that no longer counts";
        return (ReasonKind::WasRejected, text.to_owned());
    }
    let mut paths = edited_paths(plan);
    // The note is not signed, so it may only point at a file that is.
    if let Some(noted) = facts.notes.obstacle.as_ref().filter(|noted| paths.contains(&noted.path)) {
        return (ReasonKind::NotedByCheck, noted.to_string());
    }
    if has_sign_from && !paths.is_empty() {
        if paths.len() > MAX_NAMED_FILES {
            paths.truncate(MAX_NAMED_FILES);
            paths.push("other files".to_owned());
        }
        let text =
            format!("the check has not let its edit of {} pass unsigned", paths.join(" and "));
        return (ReasonKind::NotShownHarmless, text);
    }
    let place = place_of(plan, environment, facts);
    let text = if has_sign_from {
        format!("it brings plan {}, and a plan is always signed", plan.document().proposal.name)
    } else if has_rules {
        // A rule may cover the edits, and a plan that the pull request has committed still decides.
        format!("the check has not auto-approved its change of {place}")
    } else {
        format!("it changes {place}, where every change is signed")
    };
    (ReasonKind::NoExemption, text)
}

pub(super) fn edited_paths(plan: &Plan) -> Vec<String> {
    let document = plan.document();
    if document.proposal.sources.is_empty() {
        return Vec::from_iter(document.effect.text_paths(""));
    }
    document.proposal.sources.iter().map(|edit| edit.path.clone()).collect()
}

/// What keeps a plan from passing under the `sign-from` of its environment, as far as the plans show that.
fn obstacle(
    plan: &Plan,
    environment: &Label,
    facts: &RequestFacts<'_>,
) -> Option<(ReasonKind, String)> {
    let effect = &plan.document().effect;
    if effect.target.is_edits() {
        return Some((ReasonKind::UnexplainedFile, unexplained_file(plan, environment, facts)?));
    }
    let place = place_of(plan, environment, facts);
    let replaced = effect.changes.iter().filter(|change| !change.replace_paths.is_empty());
    let (hooks, others): (Vec<_>, Vec<_>) =
        replaced.partition(|change| is_made_anew(&change.after));
    if let Some(change) = others.first() {
        let text = format!("it replaces {} in {place}", display_id(&subject_of(change, effect)));
        return Some((ReasonKind::NotBelowSignFrom, text));
    }
    let Some(obstacle) = obstacle_to_sign_from(plan, &facts.trusted.config) else {
        let hook = display_id(&hooks.first()?.id);
        return Some((
            ReasonKind::Doubt,
            format!("it changes what the hook {hook} runs in {place}"),
        ));
    };
    let text = if let NeedsSignature::Flag(name, flag) = &obstacle {
        format!("in {place}, {name} has the flag {}", describe_flag(*flag))
    } else {
        format!("in {place}, {obstacle}")
    };
    Some((if obstacle.is_doubt() { ReasonKind::Doubt } else { ReasonKind::NotBelowSignFrom }, text))
}

/// Names a file of a plan of other files whose effect no other plan tells.
fn unexplained_file(plan: &Plan, environment: &Label, facts: &RequestFacts<'_>) -> Option<String> {
    let documents = facts.plans.iter().map(|checks| checks.plan().document());
    let of_targets = documents.filter(|document| !document.effect.target.is_edits());
    let read: BTreeSet<&String> =
        of_targets.flat_map(|document| &document.proposal.sources).map(|edit| &edit.path).collect();
    let edits = &plan.document().proposal.sources;
    let unread = edits.iter().filter(|edit| !read.contains(&edit.path));
    // A new file says more than one that may only have another layout.
    if let Some(edit) = unread.min_by_key(|edit| edit.before.is_some()) {
        return Some(format!("no declared target shows an effect of editing {}", edit.path));
    }
    // Only an environment that has nothing but manifests can be shown to stay as it is.
    let mut targets = facts.trusted.config.environments.get(environment)?.targets.iter();
    let (name, _) = targets.find(|(_, target)| {
        (target.as_directory().is_none() && target.as_cluster().is_none())
            || target.render_command().is_some()
    })?;
    let path = match plan.as_change() {
        Some(change) => change.content().environments.get(environment)?.other_paths.first()?,
        None => &edits.first()?.path,
    };
    Some(format!(
        "{path} also concerns {environment}, where its effect on target {name} is unknown"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn missing(role: &str, count: u32, could: &str) -> MissingApprovals {
        let could = could.split(' ').map(|person| person.parse().unwrap()).collect();
        MissingApprovals { role: role.parse().unwrap(), count, could }
    }

    #[test]
    fn the_signatures_of_all_parts_are_asked_for_once() {
        let approver = |count, could| missing("approver", count, could);
        for (parts, wanted) in [
            (vec![approver(1, "a b"), approver(1, "a b")], "1 signature (a or b)"),
            (vec![approver(1, "a b"), approver(2, "a b")], "2 signatures (a and b)"),
            (vec![approver(2, "a b c"), approver(1, "a b")], "2 signatures (any 2 of a, b and c)"),
            (vec![approver(1, "a b"), approver(1, "b")], "1 signature (b)"),
            (
                vec![approver(1, "a b"), missing("dba", 1, "c")],
                "1 signature as approver (a or b) and 1 signature as dba (c)",
            ),
        ] {
            let reason =
                Reason { kind: ReasonKind::Policy, is_in_production: true, text: "x".to_owned() };
            let missing = without_implied(parts.iter());
            let demand = Demand { missing, has_approvals: false, reason, accepts_denials: false };
            let sentence = RequestVerdict::NeedsSignatures(demand).to_string();
            assert_eq!(sentence, format!("Needs {wanted}, because x."));
        }
    }
}
