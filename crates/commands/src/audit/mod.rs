//! Judges each change of the protected branch, and each apply in the ledgers, by the rules of its time.
//! It asks the gate as the required check does, and reads only Git and the ledgers.

mod applies;
mod auditor;
mod authors;
mod builds;
mod bypassed;
mod change;
mod plans;
mod receipts;
mod row;

use std::collections::{BTreeSet, HashSet};
use std::time::Duration;

use countersign_change::request::{RemoteBranches, RequestError, WorkTree, protected_tip};
use countersign_core::document::exit_code::Code;
use countersign_core::instant::Instant;
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;

use self::auditor::Auditor;
use self::authors::{AuditedBranch, read_branch};
use self::receipts::Receipts;
use crate::Session;
use crate::history::{self, Step};
use crate::session::checkout;

pub use row::{Kind, Review, Row};

const GIT_TIMEOUT: Duration = Duration::from_secs(1_800);

/// One end of a period.
#[derive(Clone, Debug)]
pub enum Bound {
    /// The period includes its first second, and not its last.
    Time(Instant),
    /// The period begins after this commit, or ends with it.
    Commit(String),
}

/// The options of an audit.
#[derive(Clone, Debug, Default)]
pub struct AuditRequest {
    /// The protected branch; by default that of `origin`.
    pub branch: Option<String>,
    /// Where the period begins.
    pub since: Option<Bound>,
    /// Where the period ends.
    pub until: Option<Bound>,
    /// Whether to build manifests also where a receipt vouches for them.
    pub rebuild: bool,
    /// A commit whose rules count without approval.
    pub rules_since: Option<String>,
}

/// The result of an audit.
#[derive(Debug)]
pub struct Audit {
    /// The last commit that was read.
    pub tip: ObjectId,
    /// The last commit up to which no row is after the period, so that the next audit can begin there.
    /// `None` if the first commit already is.
    pub last_commit: Option<ObjectId>,
    /// The rows of the period, and earlier emergencies that wait for their review. Oldest first.
    pub rows: Vec<Row>,
    /// What was taken on trust, or could not be read.
    pub not_checked: Vec<String>,
    /// Whether a ledger is among what could not be read.
    pub has_unread_ledger: bool,
}

impl AuditRequest {
    /// Those of its commits that exist. [`find_limit`] reports the others.
    fn named_commits(&self, tree: &WorkTree) -> Vec<ObjectId> {
        let bounds = self.since.iter().chain(&self.until).filter_map(|bound| match bound {
            Bound::Commit(name) => Some(name),
            Bound::Time(_) => None,
        });
        bounds.chain(&self.rules_since).filter_map(|name| resolve(tree, name).ok()).collect()
    }
}

impl Audit {
    fn uncovered_commits(&self) -> impl Iterator<Item = &String> {
        self.rows.iter().filter(|row| row.kind == Kind::Uncovered).map(|row| &row.commit)
    }
}

/// A bound, and its place in the branch if it is a commit.
#[derive(Clone, Copy)]
struct Limit {
    time: Instant,
    step: Option<usize>,
}

impl Limit {
    /// Whether something at this time and place comes after the bound.
    fn is_passed(self, time: Instant, step: Option<usize>) -> bool {
        match (self.step, step) {
            (Some(limit), Some(step)) => step > limit,
            (Some(_), None) => time > self.time,
            (None, _) => time >= self.time,
        }
    }
}

/// Runs an audit.
///
/// # Errors
/// The branch or a current ledger cannot be read in full.
pub fn audit(args: &AuditRequest, session: &mut Session<'_>) -> Result<Audit, WorkflowError> {
    let tree = checkout::open(GIT_TIMEOUT, session)?;
    if tree.repository().is_shallow() {
        return Err(WorkflowError::new(Code::Error, "a shallow clone cannot be audited").hint(
            "fetch the whole history: `git fetch --unshallow`, or `fetch-depth: 0` in a pipeline",
        ));
    }
    let tip = match &args.branch {
        Some(name) => resolve(&tree, name)?,
        None => find_protected_tip(&tree)?,
    };
    session.progress("reading the history");
    let mut not_fetched = Vec::new();
    if history::fetch_if_used(&tree, &tip).is_err() {
        let text = "origin cannot be reached, so the plans and signatures of pull requests are known only as far as this clone has them";
        not_fetched.push(text.to_owned());
    }
    if countersign_change::request::fetch_records(tree.repository()).is_err() {
        let text = "origin cannot be reached, so who pushed the edits of pull requests is known only as far as this clone has it";
        not_fetched.push(text.to_owned());
    }
    let mut audit = audit_likeliest_line(args, &tree, &tip, session)?;
    audit.not_checked.splice(0..0, not_fetched);
    Ok(audit)
}

/// Anybody can push a branch with a usual name, so names decide only if the remote cannot be asked.
fn find_protected_tip(tree: &WorkTree) -> Result<ObjectId, WorkflowError> {
    let repository = tree.repository();
    let mut tip = protected_tip(tree)?;
    if repository.default_branch()?.is_none()
        && let Ok(protected) = RemoteBranches::list(tree).and_then(|remote| remote.protected())
    {
        let name = protected.branch.short();
        let refs = [repository.tracking_ref(name)?, format!("refs/heads/{name}")];
        tip = repository.resolve_first(&refs)?;
    }
    tip.ok_or_else(|| {
        WorkflowError::new(Code::Usage, "cannot tell which branch is the protected one")
            .hint("fetch it, or name it with --branch")
    })
}

/// Guesses at fast-forwards, and takes back the guesses that turn out wrong. The verifier begins with the
/// first parents instead, but after a real fast-forward those would leave out a push and its revert.
fn audit_likeliest_line(
    args: &AuditRequest,
    tree: &WorkTree,
    tip: &ObjectId,
    session: &mut Session<'_>,
) -> Result<Audit, WorkflowError> {
    let mut wrong_guesses = HashSet::new();
    let mut branch = read_branch(tree, tip, &wrong_guesses, session.now())?;
    // Whoever names a commit says that the branch has pointed at it.
    let named = args.named_commits(tree);
    while let Some(guess) = named.iter().find_map(|commit| branch.guess_skipping(commit)) {
        wrong_guesses.insert(guess);
        branch = read_branch(tree, tip, &wrong_guesses, session.now())?;
    }
    let audit = audit_line(args, tree, tip, &branch, session)?;

    // A real fast-forward is covered by the plans of its pull request.
    let (refuted, others): (HashSet<String>, HashSet<String>) =
        audit.uncovered_commits().cloned().partition(|commit| branch.guessed.contains(commit));
    if refuted.is_empty() {
        return Ok(audit);
    }
    wrong_guesses.extend(refuted);
    let branch = read_branch(tree, tip, &wrong_guesses, session.now())?;
    if !named.iter().all(|commit| branch.has_step(commit)) {
        return Ok(audit);
    }
    let second = audit_line(args, tree, tip, &branch, session)?;
    let explains_more = second.uncovered_commits().all(|commit| others.contains(commit));
    Ok(if explains_more { second } else { audit })
}

fn audit_line(
    args: &AuditRequest,
    tree: &WorkTree,
    tip: &ObjectId,
    branch: &AuditedBranch,
    session: &mut Session<'_>,
) -> Result<Audit, WorkflowError> {
    let steps = &branch.history.steps;
    let limit = |bound: &Option<Bound>| {
        bound.as_ref().map(|bound| find_limit(bound, tree, steps)).transpose()
    };
    let (since, until) = (limit(&args.since)?, limit(&args.until)?);
    if since.zip(until).is_some_and(|(since, until)| {
        since.time > until.time || since.step.zip(until.step).is_some_and(|(a, b)| a > b)
    }) {
        return Err(WorkflowError::new(Code::Usage, "--since is after --until"));
    }
    let rules_since =
        limit(&args.rules_since.clone().map(Bound::Commit))?.and_then(|limit| limit.step);
    let start = crate::rules::starting_rules::find(tree, tip, session);
    // Only a walk shows which receipts may be those of a later merge. If one has vouched, it is repeated.
    let mut doubted = BTreeSet::new();
    let (mut auditor, mut not_checked) = loop {
        session.progress("reading the ledger");
        let (receipts, not_checked) = Receipts::read(tree, steps, session)?;
        let mut auditor = Auditor::new(tree, branch, receipts, args.rebuild);
        (auditor.period, auditor.rules_since) = ((since, until), rules_since);
        auditor.start = steps.iter().position(|step| Some(&step.id) == start.as_ref());
        auditor.doubted.clone_from(&doubted);
        auditor.walk(session)?;
        if auditor.doubted == doubted {
            break (auditor, not_checked);
        }
        doubted = auditor.doubted;
    };
    let has_unread_ledger = !not_checked.is_empty();
    auditor.add_bypassed(tip, session)?;
    if auditor.rules.in_force().is_none() {
        return Err(WorkflowError::new(Code::TrustInvalid, format!("no commit up to {tip} has a configuration that loads"))
            .hint("commit countersign.toml and trust.json to the protected branch, or name another with --branch"));
    }
    let mut rows = auditor.finish(session)?;
    let is_later = |time, step| until.is_some_and(|until| until.is_passed(time, step));
    let later_rows = Vec::from_iter(rows.extract_if(.., |row| is_later(row.time, row.step)));
    // Dates need not rise, so the first commit that is left out decides.
    let first_left_out = later_rows.iter().filter_map(|row| row.step).min();
    let audited = steps
        .iter()
        .enumerate()
        .take_while(|(at, step)| Some(*at) != first_left_out && !is_later(step.time, Some(*at)));
    let last_commit = audited.last().map(|(_, step)| step.id.clone());
    let is_earlier = |row: &Row| since.is_some_and(|since| !since.is_passed(row.time, row.step));
    let earlier = rows.iter().filter(|row| is_earlier(row) && row.kind == Kind::Uncovered).count();
    rows.retain(|row| {
        !is_earlier(row) || matches!(row.review, Some(Review::Due { .. } | Review::Overdue { .. }))
    });
    rows.sort_by_key(|row| row.time);
    let count = |is: fn(&Row) -> bool| rows.iter().filter(|row| is(row)).count();
    for (count, text) in [
        (
            count(|row| row.kind == Kind::Unsigned),
            "signed by nobody: under `sign-from`, only the Git host knows who reviewed a change",
        ),
        (
            count(|row| !row.rebuilt),
            "not rendered again: signatures are checked, but the output of Kustomize, Helm or a root module is taken from the receipt; --rebuild renders manifests again",
        ),
        (
            count(|row| row.policies_by_receipt),
            "not judged by the policies again: the receipts show that the policies passed at the time",
        ),
    ] {
        let subject = if count == 1 { "row was" } else { "rows were" };
        not_checked.extend((count > 0).then(|| format!("{count} {subject} {text}")));
    }
    if earlier > 0 {
        let caveat = match since.and_then(|since| since.step) {
            Some(_) => "",
            None => "; dates of commits are only claims, and --since COMMIT does not rely on them",
        };
        not_checked.push(format!(
            "{earlier} or more uncovered changes are dated before the period{caveat}"
        ));
    }
    not_checked.push("live targets, and whether the branch or the ledger was rewritten; for the branch, give --since the last commit of an earlier audit, and for the ledger, run `countersign log`".to_owned());
    Ok(Audit { tip: tip.clone(), last_commit, rows, not_checked, has_unread_ledger })
}

fn resolve(tree: &WorkTree, name: &str) -> Result<ObjectId, WorkflowError> {
    let found = tree.repository().resolve_revision(name)?;
    found.ok_or_else(|| RequestError::UnknownRevision(name.to_owned()).into())
}

fn find_limit(bound: &Bound, tree: &WorkTree, steps: &[Step]) -> Result<Limit, WorkflowError> {
    let name = match bound {
        Bound::Time(time) => return Ok(Limit { time: *time, step: None }),
        Bound::Commit(name) => name,
    };
    let id = resolve(tree, name).map_err(|error| error.hint("or give a date like 2027-03-01"))?;
    let (at, step) = steps.iter().enumerate().find(|(_, step)| step.id == id).ok_or_else(|| {
        WorkflowError::new(
            Code::Usage,
            format!("commit {id} is not one of the first parents of the branch"),
        )
        .hint("if an earlier audit ended there, the branch has been rewritten since")
    })?;
    Ok(Limit { time: step.time, step: Some(at) })
}
