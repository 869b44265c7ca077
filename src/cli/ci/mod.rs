//! `countersign ci`: pipeline steps that work the same on GitHub, GitLab, Gitea and locally.

pub(super) mod comment;
mod event;
mod expire;
mod follow_up;
mod merged;
mod modules_job;
mod outcome;
mod output;
mod pushes;
mod request;
mod signers;
mod waiting;
mod watch;

use countersign_setup::ci;
use std::time::Duration;

use clap::{Args, Subcommand};
use countersign_change::request::{RequestError, WorkTree, is_plan_record, rules_only_merge};
use countersign_commands::ledger::selection::LedgerSelection;
use countersign_commands::rules::validity;
use countersign_commands::session::checkout;
use countersign_core::document::exit_code::Code;
use countersign_core::trust::root::TrustRoot;
use countersign_gate::Author;
use countersign_gate::request::{
    NamedBase, choose_base, ensure_repair_keeps_trust, follow_protected_branch,
};
use countersign_project::files::Scratch;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_terminal::session::Session;

use self::event::CiEvent;

/// How long git may take for one step.
const GIT_TIMEOUT: Duration = Duration::from_secs(120);

/// Set up a pipeline, or run its steps: check a pull request, apply merged plans
#[derive(Debug, Subcommand)]
pub(super) enum CiCommand {
    Setup(ci::SetupArgs),
    Request(RequestArgs),
    Merged(MergedArgs),
    /// Plan the root modules and stacks again that `ci merged` has found stale
    ///
    /// Meant for a job after that one, with credentials that only read. It pushes each follow-up plan to
    /// the ref of its pull request, and asks for signatures there.
    ///
    /// Example: countersign ci follow-up
    FollowUp,
    /// Make the check of a pull request run again if its approvals have expired
    ///
    /// Meant for a scheduled job. Where plans are kept on the branch, it pushes an empty commit.
    ///
    /// Example: countersign ci expire
    Expire,
    /// Post standard input as the comment of the job's pull request, in place of the previous one
    ///
    /// Needs a token in COUNTERSIGN_API_TOKEN. The text also becomes the summary of the job.
    ///
    /// Example: countersign ci comment < review.md
    Comment,
    /// On GitHub, start the workflow that applies merges, if one has started no workflow
    ///
    /// In the job of a pull request, it first waits for an automatic merge.
    ///
    /// Example: countersign ci watch
    Watch,
    /// Store a build of Countersign in the repository, under its SHA-256
    ///
    /// Meant for the job `program`. No job uses the build until `ci setup --sha256` pins it.
    ///
    /// Example: countersign ci store-program bin/countersign
    StoreProgram {
        /// The build
        file: std::path::PathBuf,
    },
}

/// Plan a pull request's edits and check whether it may be merged
///
/// Reads the GitHub Actions or GitLab CI environment; options take precedence. If a planner key is
/// available, new and changed plans are pushed to the pull request's ref or branch. With a token in
/// COUNTERSIGN_API_TOKEN, it posts the review as a comment.
///
/// Example: countersign ci request --comment comment.md
#[derive(Clone, Debug, Args)]
pub(super) struct RequestArgs {
    /// Tip of the protected branch: a branch, tag or commit
    #[arg(long, value_name = "REV")]
    base: Option<String>,
    /// The pull request's branch
    #[arg(long, value_name = "NAME")]
    branch: Option<String>,
    /// The author's name in trust.json; that person then cannot approve
    #[arg(long, value_name = "PERSON")]
    requested_by: Option<String>,
    /// Write the pull request comment (at most 65,536 characters) to this file
    #[arg(long, value_name = "FILE")]
    comment: Option<std::path::PathBuf>,
    /// Report problems but exit successfully, so that merges are not blocked
    #[arg(long)]
    report_only: bool,
    /// Allow running code from this commit: modules and providers in a sandbox, and rendering
    /// manifests from a fork. Review the commit first
    #[arg(long, value_name = "COMMIT", alias = "build")]
    allow: Option<String>,
}

/// Check merged changes and apply their plans, using each approval once and signing receipts
///
/// Running it again resumes an apply that failed or was killed. An approved correction supersedes one.
/// In a job that `ci setup` wrote, it first applies earlier merges that no job has tried, offers a
/// follow-up plan for one that is stale, and comments the outcome.
///
/// Example: countersign ci merged --base HEAD^
#[derive(Clone, Debug, Args)]
pub(super) struct MergedArgs {
    /// The commit that the protected branch was at before the push
    #[arg(long, value_name = "REV")]
    base: Option<String>,
    /// In a job, check and apply the earlier merge that ends in this commit again
    #[arg(long, value_name = "COMMIT", conflicts_with_all = ["base", "commit"])]
    retry: Option<String>,
    /// Commit receipts, and any planned files that are not merged yet, to the branch
    #[arg(long)]
    commit: bool,
    /// The branch to commit to when HEAD is detached
    #[arg(long, value_name = "NAME", requires = "commit")]
    branch: Option<String>,
    /// Accept the configuration of this commit without approval, after too many keys were lost
    #[arg(long, value_name = "COMMIT")]
    rules_since: Option<String>,
}

pub(super) fn run(
    command: &CiCommand,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    match command {
        CiCommand::Setup(args) => ci::run(args, session),
        CiCommand::Expire => expire::run(session),
        CiCommand::Request(args) => request::run(args, session),
        CiCommand::Merged(args) => waiting::run(args, session),
        CiCommand::FollowUp => follow_up::run(session),
        CiCommand::Comment => comment::run(session),
        CiCommand::Watch => watch::run(session),
        CiCommand::StoreProgram { file } => ci::store_program(file, session),
    }
}

/// The state that both steps need: the event, the checkout and the base commit's trusted side.
struct CiContext {
    event: CiEvent,
    tree: WorkTree,
    base: ObjectId,
    trusted: Trusted,
    /// Who opened the pull request, if that is known.
    author: Option<Author>,
    _files: Scratch,
}

impl CiContext {
    /// `base` overrides the base commit from the event.
    fn load(
        base: Option<&str>,
        requested_by: Option<&str>,
        session: &mut Session<'_, '_>,
    ) -> Result<Self, WorkflowError> {
        let mut event = CiEvent::read(session)?;
        if let Some(project) = &event.upstream_project {
            let message = format!(
                "this pipeline runs in a fork, but the merge request targets {}",
                Untrusted::value(project)
            );
            return Err(WorkflowError::new(Code::NotApplyable, message)
                .because("a fork has a copy of the ledger, which does not know the approvals that were used since")
                .hint("start the pipeline of the merge request in the project that it goes to"));
        }
        let tree = checkout::open(GIT_TIMEOUT, &session.workflow())?;
        let named = NamedBase {
            option: base,
            request_head: event.head.as_deref().filter(|_| event.branch.is_some()),
            branch: event.target.as_deref(),
            commit: event.base.as_deref(),
        };
        let mut base = choose_base(&tree, named)?;
        if let (None, Some(branch), Some(head)) = (named.option, &event.merges_into, &event.head) {
            base = follow_protected_branch(&tree, branch, head, base)?;
        }
        // Take the rules from the base commit, never from the pull request.
        let files = checkout::extract_rules(&tree, &base, &session.workflow())?;
        session.set_trusted_folder(files.path());
        let (trusted, files) = match session.trusted(true) {
            Ok(trusted) => (trusted, files),
            Err(broken) => load_repaired_rules(broken, (&tree, &base), &files, session)?,
        };
        if let Some(branch) =
            trusted.config.protected_branch.as_ref().or(event.default_branch.as_ref())
        {
            tree.repository().note_default_branch(branch)?;
        }
        if requested_by.is_none() {
            event.find_opener(session);
        }
        if trusted.config.keeps_records_in_refs() {
            event.forget_who_retried(session);
        }
        let resolve = |login: &str| Author::of_login(login, &trusted);
        // The option takes a name in trust.json too, also of somebody whose login is another.
        let named = requested_by.filter(|typed| trusted.person_for_login(typed).is_none());
        let named = named.and_then(|name| trusted.root.principal(&name.parse().ok()?));
        let author = match requested_by.or(event.author.as_deref()) {
            Some(login) => Some(
                named.map_or_else(|| resolve(login), |one| Author::Person(one.person().clone())),
            ),
            // A login that nobody knows may be that of the author, whatever it pushed.
            None if event
                .pusher
                .as_ref()
                .is_some_and(|login| trusted.person_for_login(login).is_none()) =>
            {
                event.pusher.as_deref().map(resolve)
            }
            None => pusher_of_edits(&event, &tree)?
                .and_then(|login| trusted.person_for_login(login))
                .map(Author::Person),
        };
        session.workflow().warn_of_expiry(&trusted.root);
        event.warnings.extend(validity::expiry_warning(&trusted.root, session.now()));
        Ok(Self { event, tree, base, trusted, author, _files: files })
    }
}

/// Without its API, GitLab names only who started a pipeline. That is an author if the newest commit has
/// edits, and not only plans, signatures or a merge.
fn pusher_of_edits<'e>(
    event: &'e CiEvent,
    tree: &WorkTree,
) -> Result<Option<&'e str>, RequestError> {
    let (Some(login), Some(head)) = (&event.pusher, &event.head) else { return Ok(None) };
    let repository = tree.repository();
    let find = |suffix| repository.resolve_revision(&format!("{head}{suffix}"));
    let (Some(head), Some(parent), None) = (find("")?, find("^")?, find("^2")?) else {
        return Ok(None);
    };
    let has_edits = repository
        .differences(&parent, &head)?
        .iter()
        .any(|one| !is_plan_record(tree.prefix(), &one.path));
    Ok(has_edits.then_some(login))
}

/// Loads the pull request's own rules if those on the protected branch are broken and it changes
/// nothing else. Otherwise a fix could never be merged.
fn load_repaired_rules(
    broken: WorkflowError,
    (tree, base): (&WorkTree, &ObjectId),
    old: &Scratch,
    session: &mut Session<'_, '_>,
) -> Result<(Trusted, Scratch), WorkflowError> {
    let Some(merged) = rules_only_merge(tree, base)? else {
        return Err(broken);
    };
    let files = checkout::extract_rules(tree, &merged, &session.workflow())?;
    session.set_trusted_folder(files.path());
    let mut brought = session.trusted(true)?;
    // There is no quorum to ask. `ci merged` compares the repair with the last approved rules.
    brought.config.approve_rule_changes = false;
    let root = std::fs::read(old.path().join("trust.json")).ok();
    let root = root.and_then(|bytes| TrustRoot::parse(&bytes).ok());
    let ledger = LedgerSelection::default().open(&brought, &mut session.workflow()).ok();
    let seen = ledger.and_then(|ledger| ledger.latest_trust().ok().flatten());
    ensure_repair_keeps_trust(&brought.root, root.as_ref(), seen, broken)?;
    Ok((brought, files))
}
