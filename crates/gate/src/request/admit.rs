//! Judges a change for the publisher, which believes neither the forge nor a ledger that the forge
//! can write. It reads only Git's objects, and is told which approvals it has used itself.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{
    Authors, ChangeSet, RecordSet, WorkTree, editors, is_plan_record,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::ApprovalId;
use countersign_core::trust::root::TrustRoot;
use countersign_manifest::document::basis::Basis;
use countersign_project::attestations::{ApprovalFile, PlanFiles};
use countersign_project::config::Config;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::change::Change;
use countersign_verify::rules::TRUST_FILE;

use super::check::{
    CheckInputs, RecordPlace, RequestCheck, Stage, check_new_rules, load_new_rules,
};
use super::examine::{ExaminedPlan, examine_for_publisher};
use super::judge::{Findings, Judgement, Occasion, judge};
use super::proof::is_safe_to_build;
use super::revocations::Revocations;
use super::standing::{self, Ledgers};
use super::stop;
use super::surroundings::Surroundings;
use crate::{OfflineChecks, Submission, approval};

/// What is judged.
#[derive(Clone, Copy)]
pub struct AdmissionInputs<'a> {
    /// The publisher's repository. It has no checkout.
    pub tree: &'a WorkTree,
    /// A commit or tree that has nothing but admitted changes.
    pub before: &'a ObjectId,
    /// The commit or tree after the change.
    pub after: &'a ObjectId,
    /// The rules of `before`, with the standing approvals of the branch's tip.
    pub trusted: &'a Trusted,
    /// The plans that may cover a part of the change.
    pub plans: &'a BTreeSet<String>,
    /// Where those are read from.
    pub records: &'a RecordSet,
    /// Who made the edits.
    pub authors: &'a Authors,
    /// Who has rejected a pull request, by the paths that it changes. Its plans are not among `plans`.
    pub rejected: &'a BTreeMap<String, Label>,
    /// Whether an approval has admitted another change.
    pub is_used: &'a dyn Fn(&ApprovalId) -> bool,
    /// Later versions of trust.json. Only their revocations count.
    pub later_roots: &'a [TrustRoot],
}

/// The verdict on a change for the publisher.
#[derive(Debug)]
pub struct Admission {
    /// The change, the plans that fit it, and the judgement.
    pub check: RequestCheck,
    /// Which plans and signatures were left out, and why. Untrusted text.
    pub left_out: Vec<String>,
    /// The signed plans that are not what the change does.
    pub misfits: Vec<ExaminedPlan>,
    surplus: BTreeSet<ApprovalId>,
}

impl Admission {
    /// The approvals that admitting the change uses; `None` if it is refused.
    pub fn approvals(&self) -> Option<BTreeSet<ApprovalId>> {
        self.check.judgement.mergeable().ok()?;
        let signed =
            self.check.plans.iter().filter(|one| one.passes() && one.made_from().is_none());
        let approvals = signed.filter_map(ExaminedPlan::checks).flat_map(OfflineChecks::spendable);
        Some(
            approvals.map(|approval| &approval.approval_id).chain(&self.surplus).cloned().collect(),
        )
    }

    /// The plans that pass as an emergency.
    pub fn emergencies(&self) -> impl Iterator<Item = &ExaminedPlan> {
        self.check.plans.iter().filter(is_emergency)
    }

    /// Those, and the emergencies that do not fit this change. They may fit another.
    pub fn offered_emergencies(&self) -> impl Iterator<Item = &ExaminedPlan> {
        self.emergencies().chain(self.misfits.iter().filter(is_emergency))
    }
}

fn is_emergency(plan: &&ExaminedPlan) -> bool {
    let basis = plan.checks().and_then(OfflineChecks::basis);
    plan.passes() && matches!(basis, Some(Basis::Emergency(_)))
}

/// Refuses rules under which something would be published that nobody has signed.
///
/// # Errors
/// They leave rule changes or sources unsigned.
pub fn ensure_publishable_rules(config: &Config) -> Result<(), WorkflowError> {
    if config.passes_unsigned_changes() {
        let message =
            "publishing needs every change to be signed, and an environment has `sign-from`";
        return Err(WorkflowError::new(Code::TrustInvalid, message)
            .hint("remove `sign-from` from countersign.toml; auto-approval rules can pass routine changes"));
    }
    let keys = [
        ("approve-rule-changes", config.approve_rule_changes),
        ("sign-sources", config.sign_sources),
    ];
    let Some((key, _)) = keys.into_iter().find(|(_, is_set)| !is_set) else { return Ok(()) };
    let message = format!("publishing needs `{key} = true` at the top of countersign.toml");
    Err(WorkflowError::new(Code::TrustInvalid, message))
}

/// Judges a change by the rules before it, at the time of `surroundings`. Opens no ledger.
///
/// # Errors
/// The two sides cannot be compared, or a build fails for a fault of this machine.
pub fn admit(
    inputs: AdmissionInputs<'_>,
    surroundings: &mut dyn Surroundings,
) -> Result<Admission, WorkflowError> {
    let AdmissionInputs { tree, before, after, later_roots, .. } = inputs;
    let mut trusted = inputs.trusted.clone();
    ensure_publishable_rules(&trusted.config)?;
    let revocations = Revocations { root: &inputs.trusted.root, later: later_roots, brought: None };
    revocations.remove_from_standing(&mut trusted.standing);

    let mut changes = ChangeSet::between(tree, before, after, &trusted)?;
    let mut left_out = Vec::new();
    // What a person has rejected needs the signatures of people, in another pull request.
    if let Some(person) =
        changes.differences.iter().find_map(|file| inputs.rejected.get(&file.path))
    {
        left_out.push(format!("{person} rejected the pull request"));
        trusted.standing.clear();
    }
    let inputs = AdmissionInputs { trusted: &trusted, ..inputs };
    let mut offered = Vec::new();
    for name in inputs.plans {
        offered.push((name, surroundings.plan_files(name, inputs.records)?));
    }
    let surplus = offered.iter().flat_map(|(_, files)| surplus_approvals(files, inputs)).collect();
    if !changes.not_built.is_empty() {
        let mut plans = offered.clone();
        for (_, files) in &mut plans {
            // People may sign the revocation of their own key, which only the judgement can tell.
            if changes.rules.is_empty() {
                revocations.remove_from(&mut files.attestations);
            }
            let plan = Digest::of(&files.bytes);
            files.attestations.approvals.retain(|file| used_id(file, plan, inputs).is_none());
        }
        // Without builds, the judgement refuses the change and says what is not signed.
        if is_safe_to_build(&changes, &plans, tree, &trusted, surroundings.now()) {
            changes.build(tree, &*surroundings.builds()?, &trusted, &|_| true)?;
        }
    }
    let brought = load_new_rules(&changes, tree, surroundings)?;
    let brought_root = brought.as_ref().and_then(|rules| Some(rules.as_ref().ok()?.root.clone()));
    let broken_rules = brought.and_then(|brought| {
        let brought =
            brought.and_then(|rules| ensure_publishable_rules(&rules.config).map(|()| rules));
        check_new_rules(brought, &trusted, surroundings).err()
    });
    let revocations = Revocations { brought: brought_root.as_ref(), ..revocations };
    let mut plans =
        examine_plans(offered, &changes, revocations, inputs, &mut left_out, surroundings)?;

    // Behind a hold, the branch has plans whose edits were reverted or edited again. A request must
    // not have those, but here they only cover nothing. Fewer plans never admit more than was signed.
    let mut misfits = Vec::new();
    loop {
        let not_standing = cover_by_standing(&changes, &mut plans, inputs, surroundings)?;
        let findings = Findings {
            may_mix: true,
            has_refused_plan: false,
            broken_rules: broken_rules.clone(),
            rejections: Vec::new(),
            idle_standing: None,
        };
        let offered: Vec<_> = plans.iter().filter_map(ExaminedPlan::offer).collect();
        let judgement = judge(&changes, &offered, &trusted, Occasion::Decision(Box::new(findings)));
        let removed = remove_misfits(&mut plans, &judgement, tree, &mut left_out);
        if removed.is_empty() {
            let check = RequestCheck {
                changes,
                plans,
                judgement,
                lapsed_rejections: Vec::new(),
                not_standing,
                proposed_standing: Vec::new(),
                ended_standing: Vec::new(),
                unguarded_rules: false,
                unsigned_sources: false,
                has_cancelled_edits: false,
                new_entry_points: None,
            };
            return Ok(Admission { check, left_out, misfits, surplus });
        }
        misfits.extend(removed);
        plans.retain(|plan| plan.made_from().is_none());
    }
}

/// The id that an approval has for a plan, if it has admitted an earlier change. Approvals from before the
/// publisher's start are known only by the ids in their files.
fn used_id(file: &ApprovalFile, plan: Digest, inputs: AdmissionInputs<'_>) -> Option<ApprovalId> {
    let id = approval::read_for_audit(file, &inputs.trusted.root).ok()?.predicate.approval_id;
    let for_plan = id.for_plan(plan);
    ((inputs.is_used)(&id) || (inputs.is_used)(&for_plan)).then_some(for_plan)
}

/// The unused approvals of a plan that has admitted a change. In a rebased pull request, they come in
/// commits after the quorum. If they stayed unused, they would admit the same edit again after a revert.
fn surplus_approvals(files: &PlanFiles, inputs: AdmissionInputs<'_>) -> Vec<ApprovalId> {
    let plan = Digest::of(&files.bytes);
    let (used, unused): (Vec<_>, Vec<_>) =
        files.attestations.approvals.iter().partition(|file| used_id(file, plan, inputs).is_some());
    if used.is_empty() {
        return Vec::new();
    }
    let root = &inputs.trusted.root;
    let signed = unused.into_iter().filter_map(|file| approval::read_for_audit(file, root).ok());
    signed.map(|signed| signed.predicate.approval_id.for_plan(plan)).collect()
}

/// Examines the plans that are about a changed path.
fn examine_plans(
    offered: Vec<(&String, PlanFiles)>,
    changes: &ChangeSet,
    revocations: Revocations<'_>,
    inputs: AdmissionInputs<'_>,
    left_out: &mut Vec<String>,
    surroundings: &mut dyn Surroundings,
) -> Result<Vec<ExaminedPlan>, WorkflowError> {
    let mut plans = Vec::new();
    for (name, mut files) in offered {
        let paths = changes.paths_of_plan(&files.bytes, &inputs.trusted.config);
        if !changes.differences.iter().any(|difference| paths.contains(&difference.path)) {
            continue;
        }
        // A change signs the files that come with the new rules, such as CODEOWNERS.
        let change =
            Change::is_meant(&files.bytes).then(|| Change::parse(&files.bytes).ok()).flatten();
        let is_about_rules = changes.rules.iter().any(|rule| {
            paths.contains(rule)
                || (rule.ends_with(TRUST_FILE)
                    && change.as_ref().is_some_and(|change| !change.edits_of(rule).is_empty()))
        });
        let brought = revocations.brought.filter(|_| is_about_rules);
        let revoked = Revocations { brought, ..revocations }.remove_from(&mut files.attestations);
        left_out.extend(revoked.iter().map(|sentence| format!("plans/{name}/{sentence}")));
        let submission =
            Submission::Merged { editors: editors(inputs.authors, |path| paths.contains(path)) };
        let plan = Digest::of(&files.bytes);
        let approvals = files.attestations.approvals.iter();
        let used: BTreeSet<_> = approvals.filter_map(|file| used_id(file, plan, inputs)).collect();
        let is_used = |id: &ApprovalId| {
            used.contains(id) || used.contains(&id.for_plan(plan)) || (inputs.is_used)(id)
        };
        let inputs = AdmissionInputs { is_used: &is_used, ..inputs };
        plans.push(examine_for_publisher(
            name,
            &files,
            &submission,
            changes,
            inputs,
            surroundings,
        )?);
    }
    Ok(plans)
}

/// Adds the plans of standing approvals. Returns why edits have none.
fn cover_by_standing(
    changes: &ChangeSet,
    plans: &mut Vec<ExaminedPlan>,
    AdmissionInputs { tree, before, trusted, .. }: AdmissionInputs<'_>,
    surroundings: &mut dyn Surroundings,
) -> Result<standing::NotStanding, WorkflowError> {
    let folders = stop::changed_standing(changes, tree, &surroundings.scratch()?)?;
    if let Some(rejection) = stop::added_rejections(changes, &folders, &trusted.root).pop_first() {
        return Ok(vec![format!("{} rejected it", rejection.1.principal)].into());
    }
    let inputs = CheckInputs {
        tree,
        base: before,
        trusted,
        stage: Stage::Merged,
        author: None,
        place: RecordPlace::COMMITTED,
    };
    standing::cover(changes, plans, inputs, Ledgers::Ignored, surroundings)
}

/// Removes and returns the signed plans that are not what the change does.
fn remove_misfits(
    plans: &mut Vec<ExaminedPlan>,
    judgement: &Judgement,
    tree: &WorkTree,
    left_out: &mut Vec<String>,
) -> Vec<ExaminedPlan> {
    let mut removed = Vec::new();
    for file in judgement.coverage().uncovered.iter().filter(|file| !file.planned) {
        let is_blamed = |plan: &mut ExaminedPlan| {
            plan.made_from().is_none() && file.plan.as_deref() == Some(plan.name())
        };
        let is_about_plan = is_plan_record(tree.prefix(), &file.path);
        let what = if is_about_plan { "what is not yet published" } else { &file.path };
        for plan in plans.extract_if(.., is_blamed) {
            left_out.push(format!("plans/{} does not fit {what}", plan.name()));
            removed.push(plan);
        }
    }
    removed
}
