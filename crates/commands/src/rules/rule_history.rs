//! Looks for the approval of each version of the rules, before they judge an apply.
//!
//! This runs after every merge, so it judges only the commits that change rules. Unlike the audit, it
//! takes an approval whenever it was merged: a late one must unlock the pipeline.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::BTreeSet;

use countersign_change::request::{
    Authors, RULES_TARGET, RecordSet, RecordedMerges, Records, RequestError, TextChange, WorkTree,
    config_at, editors,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::trust::root::TrustRoot;
use countersign_gate::{Submission, VerifyInputs, approval};
use countersign_plan::Plan;
use countersign_project::attestations::PlanFiles;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::{left_out, starting_rules};
use crate::Session;
use crate::history::{self, ApprovedRules, FetchedRecords, History, is_plan_of};
use crate::ledger::selection::LedgerSelection;

/// The trusted side under which a person reviews and signs a plan. If the plan brings the very trust
/// root of this checkout, that is the one it replaces. The check and the apply never use this.
pub(crate) fn rules_before<'t>(plan: &[u8], trusted: &'t Trusted) -> Cow<'t, Trusted> {
    let previous = || {
        LedgerSelection::for_plan(plan).target.filter(|name| name.as_str() == RULES_TARGET)?;
        let plan = Plan::open(plan.to_vec())
            .ok()
            .filter(|plan| plan.document().effect.target.is_rules())?;
        let root = |text: &Option<String>| TrustRoot::parse(text.as_ref()?.as_bytes()).ok();
        let mut files = plan.document().effect.files().iter();
        let mut previous = trusted.clone();
        previous.root =
            root(&files.find(|file| root(&file.after).as_ref() == Some(&trusted.root))?.before)?;
        Some(previous)
    };
    previous().map_or(Cow::Borrowed(trusted), Cow::Owned)
}

/// Walks the first parents up to `tip`, from the commit `since` or else from the rules that the project
/// was first pushed with.
///
/// # Errors
/// The rules at `tip` were not approved, or the history cannot be read.
pub fn ensure_approved(
    tree: &WorkTree,
    tip: &ObjectId,
    since: Option<&ObjectId>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    history::fetch_if_used(tree, tip)?;
    let refusal = match ensure_approved_since(tree, tip, since, session) {
        Err(refusal) if since.is_none() && refusal.code() == Code::ApprovalRequired => refusal,
        result => return result,
    };
    // No starting point excuses this, because the new first parents could name a ledger of their own.
    ensure_none_left_out(tree, tip, session)?;
    match starting_rules::find(tree, tip, session) {
        Some(start) => ensure_approved_since(tree, tip, Some(&start), session),
        None => Err(refusal.hint(
            "if that commit came with the first push, and no plan was merged before it, an administrator runs `countersign ledger start`",
        )),
    }
}

/// Rules that were in use off the first parents must have approved those at `tip` too.
fn ensure_none_left_out(
    tree: &WorkTree,
    tip: &ObjectId,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let uses = left_out::first_uses(tree, tip)?;
    uses.iter().try_for_each(|used| ensure_approved_since(tree, tip, Some(used), session))
}

/// [`ensure_approved`] with the records that this clone has, and without a ledger. Opens no connection.
pub(crate) fn ensure_approved_since(
    tree: &WorkTree,
    tip: &ObjectId,
    since: Option<&ObjectId>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    if since.is_none() {
        ensure_none_left_out(tree, tip, session)?;
    }
    let repository = tree.repository();
    let mut paths = vec![format!("{}countersign.toml", tree.prefix())];
    let mut was_ever_on = false;
    for commit in repository.commits_changing(tip, &paths)?.into_iter().chain(since.cloned()) {
        let Some(config) = config_at(tree, &commit)? else {
            continue;
        };
        was_ever_on |= config.approve_rule_changes;
        paths.extend(config.policy.folders().map(|folder| format!("{}{folder}", tree.prefix())));
    }
    if !was_ever_on {
        return Ok(());
    }
    if repository.is_shallow() && since.is_none() {
        return Err(WorkflowError::new(
            Code::Error,
            "a shallow clone cannot show that the configuration was approved",
        )
        .hint(
            "fetch the whole history: `git fetch --unshallow`, or `fetch-depth: 0` in a pipeline",
        ));
    }
    paths.push(format!("{}trust.json", tree.prefix()));
    paths.sort();
    paths.dedup();
    let line = history::line_after(tree, since, tip)?;
    let history = History::of_paths(tree, since, &Vec::from_iter(&line), &paths, session.now())?;
    let head = match repository.head()? {
        Some(head) if !repository.is_ancestor(&head, tip)? => head,
        Some(_) | None => tip.clone(),
    };
    let mut search = Search::new(tree, &history.records, head)?;
    if let Some(since) = since {
        search.judge_version(since, session)?;
    }
    history.walk(0, session, |at, step, session| {
        if !step.differences.is_empty() {
            search.judge_version(&step.id, session)?;
        }
        Ok(at)
    })?;
    if since.is_some() {
        // If the tip does not descend from that commit, no step leads from its rules to those of the tip.
        search.judge_version(tip, session)?;
    }
    let (Some(commit), Some(accepted)) = (&search.first_unapproved, search.rules.commit()) else {
        return Ok(());
    };
    Err(WorkflowError::new(Code::ApprovalRequired, "the configuration on this branch is not approved; nothing was applied")
  .because(format!("commit {commit} changed it without the previous quorum"))
  .hint(format!("take back what is unwanted, then approve the rest: `countersign plan --base {accepted} --target {RULES_TARGET}`, then merge that plan with its approvals"))
  .hint("if that quorum has lost its keys, an administrator passes `--rules-since COMMIT`"))
}

struct Search<'t> {
    tree: &'t WorkTree,
    rules: ApprovedRules,
    /// Each plan approves one step, so that it cannot bring back rules that were replaced.
    used: BTreeSet<Digest>,
    /// The newest commit that may have plans. The merge at hand can approve the rules of its base.
    head: ObjectId,
    /// The name of every plan that was ever about rules, oldest first.
    plans: Vec<String>,
    /// The commits of the refs that no entry names, and the plans of rules in them. Closed pull requests
    /// leave many refs, so those are searched only if no other plan fits.
    refs: Vec<ObjectId>,
    plans_in_refs: OnceCell<Vec<String>>,
    /// All records beside the branch.
    records: Vec<Records>,
    /// The commit since which the rules on the branch are not approved.
    first_unapproved: Option<ObjectId>,
}

impl<'t> Search<'t> {
    fn new(
        tree: &'t WorkTree,
        fetched: &FetchedRecords,
        head: ObjectId,
    ) -> Result<Self, RequestError> {
        let mut plans = find_plans_of_rules(tree, &head)?;
        if let Some(tip) = RecordedMerges::tip(tree)? {
            plans.extend(find_plans_of_rules(tree, &tip)?);
        }
        // What was signed in a ref after its merge counts once the applier has recorded it.
        let mut records =
            Vec::from_iter(fetched.recorded.all().iter().map(|merge| merge.records.clone()));
        records.extend(fetched.unrecorded_refs().map(|request| request.records.clone()));
        Ok(Self {
            tree,
            refs: fetched.unrecorded_refs().filter_map(|request| request.commit.clone()).collect(),
            plans_in_refs: OnceCell::new(),
            rules: ApprovedRules::default(),
            used: BTreeSet::new(),
            head,
            plans,
            records,
            first_unapproved: None,
        })
    }

    fn judge_version(
        &mut self,
        commit: &ObjectId,
        session: &Session<'_>,
    ) -> Result<(), WorkflowError> {
        if self.advance(commit, session)? {
            self.first_unapproved = None;
        } else {
            self.first_unapproved.get_or_insert_with(|| commit.clone());
        }
        Ok(())
    }

    /// Accepts the rules of `commit` if they load and are approved.
    fn advance(&mut self, commit: &ObjectId, session: &Session<'_>) -> Result<bool, WorkflowError> {
        let tree = self.tree;
        let mut plans = Vec::new();
        let texts = self.rules.changes_to_approve(commit, tree)?;
        if !texts.is_empty()
            && let Some((from, previous)) = self.rules.commit().zip(self.rules.in_force())
        {
            let authors = Authors::named_in_history(tree.repository(), from, commit, previous)?;
            let editors =
                editors(&authors, |path| texts.iter().any(|text| text.paths.contains(path)));
            let submission = Submission::Merged { editors };
            for text in texts {
                let Some(plan) = self.find_approved(&text, previous, &submission, session)? else {
                    return Ok(false);
                };
                plans.push(plan);
            }
        }
        if self.rules.accept(commit, tree, session)? {
            self.used.extend(plans);
        }
        Ok(true)
    }

    /// Looks for a plan of `text` in the history, so that it may have been deleted since.
    fn find_approved(
        &self,
        text: &TextChange,
        previous: &Trusted,
        submission: &Submission,
        session: &Session<'_>,
    ) -> Result<Option<Digest>, WorkflowError> {
        // Plans are usually merged in the order in which they are needed.
        let merged = self.plans.iter().cycle().skip(self.used.len()).take(self.plans.len());
        for name in merged.chain(std::iter::once_with(|| self.plans_in_refs()).flatten()) {
            for records in self.versions_of(name, previous)? {
                let Ok(PlanFiles { bytes, attestations }) = &records.plan_files(name, previous)
                else {
                    continue;
                };
                // Commit dates prove nothing. The quorum must have been met when one of its members signed.
                let statements = attestations
                    .approvals
                    .iter()
                    .filter_map(|one| approval::read_for_audit(one, &previous.root).ok());
                for now in statements.map(|one| one.predicate.approved_at) {
                    let inputs = VerifyInputs {
                        plan: bytes,
                        attestations,
                        trusted: previous,
                        submission,
                        ledger: None,
                        worker: &session.program,
                        now,
                    };
                    let Ok(checks) = countersign_gate::verify_offline(inputs) else { continue };
                    let (digest, plan) = (checks.plan().digest(), checks.plan().document());
                    if checks.refusals().is_empty()
                        && is_plan_of(text, plan, previous)
                        && !self.used.contains(&digest)
                    {
                        return Ok(Some(digest));
                    }
                }
            }
        }
        Ok(None)
    }

    /// Anybody with push access can write a ref. One that cannot be read stops nothing.
    fn plans_in_refs(&self) -> &[String] {
        self.plans_in_refs.get_or_init(|| {
            self.refs
                .iter()
                .flat_map(|tip| find_plans_of_rules(self.tree, tip).unwrap_or_default())
                .collect()
        })
    }

    /// The records with each set of signatures that a plan has had, on the branch or beside it.
    fn versions_of(&self, name: &str, rules: &Trusted) -> Result<Vec<RecordSet>, WorkflowError> {
        let tree = self.tree;
        let mut names = BTreeSet::from([name.to_owned()]);
        for commit in self.commits_changing(&names)? {
            names.extend(RecordSet::committed(tree, &commit).changes_listing(name)?);
        }
        let committed = self.commits_changing(&names)?;
        let mut versions =
            Vec::from_iter(committed.iter().map(|commit| RecordSet::committed(tree, commit)));
        for records in &self.records {
            if !records.plan_names().iter().any(|name| names.contains(*name))
                || !records.rejections(tree, rules).is_ok_and(|rejections| rejections.is_empty())
            {
                continue;
            }
            // A ref may have only the signatures of a plan that is committed.
            let mut bases = committed.clone();
            bases.push(tree.repository().empty_tree()?);
            versions
                .extend(bases.iter().filter_map(|base| RecordSet::new(tree, base, records).ok()));
        }
        Ok(versions)
    }

    fn commits_changing(&self, plans: &BTreeSet<String>) -> Result<Vec<ObjectId>, RequestError> {
        let folders = plans.iter().map(|name| format!("{}plans/{name}", self.tree.prefix()));
        Ok(self.tree.repository().commits_changing(&self.head, &Vec::from_iter(folders))?)
    }
}

/// The names of the plans about rules that `tip` or its first parents have had.
fn find_plans_of_rules(tree: &WorkTree, tip: &ObjectId) -> Result<Vec<String>, RequestError> {
    let files =
        tree.repository().files_with_text(tip, &tree.plan_path("*"), r#""scope":"rules""#)?;
    let names = files.iter().filter_map(|path| path.rsplit('/').nth(1));
    Ok(names.filter(|name| !name.starts_with('.')).map(str::to_owned).collect())
}
