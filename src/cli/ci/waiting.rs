//! Finds the merges that no job has tried yet, and runs `ci merged` for each in turn.
//!
//! Forges cancel or skip jobs, and start none for some merges. So a ref of the repository marks the last
//! merge that was tried. It moves only afterwards, so a job that is killed loses nothing either. The mark
//! proves nothing: each merge is checked under the rules of its own base, and the ledger has the locks.

use std::cmp::Reverse;

use countersign_change::request::{RequestError, WorkTree, config_at};
use countersign_commands::session::{checkout, masker};
use countersign_commands::{Landing, LandingFinder, RequestsOf};
use countersign_core::document::exit_code::Code;
use countersign_project::git::{ObjectId, RefName, RefUpdate, Repository};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_setup::host::Api;
use countersign_setup::pipeline::{Applier, RETRY_REFS, find_applier, mark_commit};
use countersign_terminal::session::Session;

use super::event::CiEvent;
use super::{GIT_TIMEOUT, MergedArgs, merged};

/// Runs `ci merged`. Only a job of the pipeline that `ci setup` wrote looks for merges by itself.
pub(super) fn run(args: &MergedArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let event = CiEvent::read(session)?;
    if args.base.is_some() || args.commit || (!event.is_job && args.retry.is_none()) {
        return merged::run(args.base.as_deref(), args, session);
    }
    if !event.is_job {
        return Err(WorkflowError::new(
            Code::Usage,
            "--retry discards edits, so it runs only in a job",
        )
        .hint("check the merge out, and run `countersign ci merged --base HEAD^`"));
    }
    let tree = checkout::open(GIT_TIMEOUT, &session.workflow())?;
    let tip = tree.repository().head()?.ok_or(RequestError::Unborn)?;
    let host = Api::of_job(session.context()).map(ask_host);
    let finder = LandingFinder { tree: &tree, host, now: session.context().now() };
    if let Some(name) = &args.retry {
        if let Err(error) = take_retry_refs(tree.repository(), |commit| commit.as_str() == name) {
            session.warn(&format!("This merge may be tried once more: {}", error.message()));
        }
        return try_merge(&finder.named(name, &tip)?, &tree, args, session);
    }
    let settings = config_at(&tree, &tip)?.map(|config| config.pipeline).unwrap_or_default();
    match find_applier(tree.top(), &settings) {
        Some(applier) => Job { tree: &tree, tip, event, applier, finder, args }.run(session),
        None => merged::run(None, args, session),
    }
}

/// Deletes the refs that ask for the retry of a wanted commit, and returns those commits. That comes
/// before the retry, so that a job which fails is not started again and again.
fn take_retry_refs(
    repository: &Repository,
    is_wanted: impl Fn(&ObjectId) -> bool,
) -> Result<Vec<ObjectId>, WorkflowError> {
    let remote = repository.default_remote()?;
    let mut commits = Vec::new();
    for (name, commit) in repository.remote_refs(&remote, &[&format!("{RETRY_REFS}/*")])?.refs {
        if name.starts_with(RETRY_REFS) && is_wanted(&commit) {
            repository.delete_remote_ref(&remote, &name.parse()?, &commit)?;
            commits.push(commit);
        }
    }
    Ok(commits)
}

fn try_merge(
    merge: &Landing,
    tree: &WorkTree,
    args: &MergedArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    session.print_line(&format!("Merge {}", merge.last));
    if tree.repository().head()?.as_ref() != Some(&merge.last) {
        tree.repository().switch_to(&merge.last)?;
    }
    merged::run(Some(merge.base.as_str()), args, session)
}

fn ask_host(api: Api) -> RequestsOf {
    Box::new(move |commit| Ok(api.merged_requests_of(commit)?))
}

/// A job of the protected branch, whose newest commit was `tip` when it was created.
struct Job<'a> {
    tree: &'a WorkTree,
    tip: ObjectId,
    event: CiEvent,
    applier: Applier,
    finder: LandingFinder<'a>,
    args: &'a MergedArgs,
}

impl Job<'_> {
    fn run(&self, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
        let pushed = self.pushed_merge()?;
        if let Some(pushed) = &pushed
            && !self.has_pipeline(&pushed.base)?
        {
            if session.environment("COUNTERSIGN_APPLIER_KEY").is_none() {
                session.print_line("This push brings the pipeline, which has no keys yet.");
                return Ok(Code::Ok);
            }
            let config = [format!("{}countersign.toml", self.tree.prefix())];
            if self.tree.repository().commits_changing(&pushed.base, &config)?.is_empty() {
                session
                    .print_line("This push brings the project. Applies begin with the next merge.");
                return Ok(Code::Ok);
            }
        }
        let mut failures = Vec::new();
        let end = pushed.as_ref().map_or(&self.tip, |pushed| &pushed.base);
        // Without the earlier merges, the job's own is applied all the same, and the mark stays.
        let (mut mark, mut merges) = self.find_waiting(end).unwrap_or_else(|error| {
            failures.push(error.because("so earlier merges wait for the next job"));
            (None, Vec::new())
        });
        merges.extend(pushed);
        if merges.is_empty() && failures.is_empty() {
            if !self.event.retries_newest {
                session.print_line("No merge is waiting. To try one again, name its commit.");
                return Ok(Code::Ok);
            }
            merges.push(self.finder.named(self.tip.as_str(), &self.tip)?);
        }
        let asked = self.take_retries(&merges).unwrap_or_else(|error| {
            failures.push(error.because("so no merge that was signed afterwards is tried again"));
            Vec::new()
        });
        // Their refs are gone, so a commit that is no merge must not cost the others their retry.
        let mut retries = Vec::new();
        for commit in asked {
            match self.finder.named(commit.as_str(), &self.tip) {
                Ok(merge) => retries.push(merge),
                Err(error) => failures.push(error),
            }
        }

        for merge in retries.iter().chain(&merges) {
            let result = try_merge(merge, self.tree, self.args, session);
            if session.is_interrupted() {
                let message = "interrupted; the next job goes on from this merge";
                return result.and(Err(WorkflowError::new(Code::Interrupted, message)));
            }
            if let Err(error) = result {
                failures.push(error.because(format!("this is about the merge {}", merge.last)));
            }
            if let Some(mark) = &mut mark
                && let Err(why) = mark.advance(&merge.last, self.tree.repository())
            {
                let (name, why) = (&mark.name, Untrusted::value(&why));
                session.warn(&format!(
                    "The next job will try this merge again, because {name} cannot be moved: {why}"
                ));
            }
        }
        let Some(last) = failures.pop() else { return Ok(Code::Ok) };
        for failure in failures {
            let masked = failure.masked(&masker::for_context(session));
            session.print_stderr(&countersign_review::error_entry(&masked));
        }
        Err(last)
    }

    /// The push that has started this job. The first push of a branch has no base, and is no merge.
    fn pushed_merge(&self) -> Result<Option<Landing>, WorkflowError> {
        let Some(before) = &self.event.base else { return Ok(None) };
        let base = self.tree.repository().resolve_revision(before)?;
        let base = base.ok_or_else(|| RequestError::NoBase(before.clone()))?;
        Ok(Some(Landing { base, last: self.tip.clone() }))
    }

    /// The mark, and the merges after it up to `end`, the oldest first.
    fn find_waiting(&self, end: &ObjectId) -> Result<(Option<Mark>, Vec<Landing>), WorkflowError> {
        let repository = self.tree.repository();
        let Some(name) = &self.applier.mark else { return Ok((None, Vec::new())) };
        let mark = Mark::fetch(name.parse()?, repository)?;
        let start = match &mark.commit {
            // A later job may have moved it beyond `end`.
            Some(commit) => repository.merge_base(commit, end)?,
            // Nothing was marked yet, so the merges count since this pipeline was written.
            None => {
                let paths = [self.applier.install_path.clone()];
                repository.commits_changing(&self.tip, &paths)?.pop()
            }
        };
        let merges = start.map(|start| self.finder.between(&start, end)).transpose()?;
        Ok((Some(mark), merges.unwrap_or_default()))
    }

    /// The commits that refs ask to try again, apart from the `waiting` ones, the oldest first.
    fn take_retries(&self, waiting: &[Landing]) -> Result<Vec<ObjectId>, WorkflowError> {
        // A published repository takes no orders from the first one.
        if self.applier.mark.is_none() {
            return Ok(Vec::new());
        }
        let repository = self.tree.repository();
        // The job of an older commit leaves the ref of a newer merge to a later job.
        let is_merged =
            |commit: &ObjectId| repository.is_ancestor(commit, &self.tip).unwrap_or(false);
        let mut commits = take_retry_refs(repository, is_merged)?;
        commits.retain(|commit| waiting.iter().all(|merge| merge.last != *commit));
        commits.sort_by_cached_key(|commit| {
            let later = repository.first_parents_after(commit, &self.tip);
            Reverse(later.unwrap_or_default().len())
        });
        Ok(commits)
    }

    fn has_pipeline(&self, commit: &ObjectId) -> Result<bool, WorkflowError> {
        Ok(!self.tree.repository().tree(commit, Some(&self.applier.install_path))?.is_empty())
    }
}

/// The ref that marks the last merge which was tried.
struct Mark {
    name: RefName,
    commit: Option<ObjectId>,
}

impl Mark {
    fn fetch(name: RefName, repository: &Repository) -> Result<Self, WorkflowError> {
        let remote = repository.default_remote()?;
        let commit = repository.remote_ref(&remote, &name)?;
        if let Some(commit) = &commit
            && !repository.contains(commit)?
        {
            repository.fetch_commits(&remote, &[commit])?;
        }
        Ok(Self { name, commit })
    }

    /// Moves it to `commit`, but never back. The error says why the remote did not take that.
    fn advance(&mut self, commit: &ObjectId, repository: &Repository) -> Result<(), String> {
        if let Some(marked) = &self.commit
            && repository.is_ancestor(commit, marked).map_err(|error| error.to_string())?
        {
            return Ok(());
        }
        let remote = repository.default_remote().map_err(|error| error.to_string())?;
        let commit = mark_commit(repository, &self.name, self.commit.as_ref(), commit)
            .map_err(|error| error.to_string())?;
        let update = RefUpdate {
            name: self.name.clone(),
            expected: self.commit.clone(),
            new: commit.clone(),
        };
        repository.update_remote_ref(&remote, update).map_err(|error| error.to_string())?;
        self.commit = Some(commit);
        Ok(())
    }
}
