//! Chooses where runners get Countersign, and pushes it to the repository if they get it from there.

use countersign_commands::session::is_yes;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_project::files;
use countersign_project::git::{
    CommitAuthor, Edit, NewCommit, ObjectId, RefName, RefPushStatus, RefUpdate, Remote, Repository,
    redact_urls,
};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_terminal::session::Session;

use super::{SetupArgs, ensure_plain};
use crate::pipeline::{PROGRAM_REFS, Program};

const OTHER_WAYS: &str = "let jobs build it with `--source URL`, the address of Countersign's Git repository; or name a page of releases with --releases, or a build for the runners with --program";
/// Where an ELF header names the processor, and the number of arm64.
const ELF_MACHINE_OFFSET: usize = 18;
const ELF_ARM64: u8 = 183;

/// Where runners get Countersign.
pub(super) struct Choice {
    pub(super) program: Program,
    /// The file that has to be pushed for that.
    pub(super) upload: Option<Upload>,
}

pub(super) struct Upload {
    name: RefName,
    bytes: Vec<u8>,
}

/// Without an option, the choice of the `earlier` install script stays. Only a stored program is
/// replaced by the running one, if that fits the runners.
pub(super) fn choose(
    args: &SetupArgs,
    repository: &Repository,
    earlier: Option<&str>,
    session: &mut Session<'_, '_>,
) -> Result<Choice, WorkflowError> {
    let without_upload = |program| Choice { program, upload: None };
    if let Some(address) = &args.releases {
        ensure_plain(address, ":%~")?;
        let digest = args.sha256.map(|digest| digest.to_string());
        return Ok(without_upload(Program::Release(
            address.trim_end_matches('/').to_owned(),
            digest,
        )));
    }
    if let Some(source) = &args.source {
        return pin_source(source, repository, session).map(without_upload);
    }
    let earlier = match earlier.and_then(Program::of_script).filter(|_| args.program.is_none()) {
        Some(kept @ (Program::Release(..) | Program::Source { .. })) => {
            return Ok(without_upload(kept));
        }
        stored => stored,
    };

    let path = session.path(args.program.as_ref().unwrap_or(&session.program));
    let bytes = files::read_path(&path.canonicalize().unwrap_or(path), 1 << 30)?;
    let has_own_runners =
        session.trusted(false).is_ok_and(|own| !own.config.pipeline.runs_on.is_empty());
    let Some(misfit) = find_misfit(&bytes, has_own_runners) else {
        return prepare_upload(bytes, repository);
    };
    if let Some(stored) = earlier {
        return Ok(without_upload(stored));
    }
    if args.program.is_none() && session.workflow().can_prompt() {
        let question = format!(
            "Jobs have to build Countersign, because {misfit}. The URL of its Git repository:"
        );
        let source = session.workflow().ask(&question, "--source")?;
        if !source.is_empty() {
            return pin_source(&source, repository, session).map(without_upload);
        }
    }
    Err(WorkflowError::new(Code::Error, misfit).hint(OTHER_WAYS))
}

/// Why a program would not run on the runners. Only its team knows what own runners are.
fn find_misfit(program: &[u8], has_own_runners: bool) -> Option<&'static str> {
    if program.starts_with(b"#!") {
        None
    } else if !program.starts_with(b"\x7fELF") {
        Some("this program does not run on Linux")
    } else if program.get(ELF_MACHINE_OFFSET) == Some(&ELF_ARM64) && !has_own_runners {
        Some(
            "this program is for arm64, and runners are x86-64 unless `runs-on` in `[pipeline]` names others",
        )
    } else {
        None
    }
}

/// Resolves `URL` or `URL#REVISION`. The default is the tag of this version, or else `HEAD`.
fn pin_source(
    source: &str,
    repository: &Repository,
    session: &mut Session<'_, '_>,
) -> Result<Program, WorkflowError> {
    let (url, revision) = source.split_once('#').unwrap_or((source, ""));
    if url.starts_with("http") && url.contains('@') {
        let message = format!("{} has credentials, which would be committed", redact_urls(url));
        return Err(WorkflowError::new(Code::Usage, message)
            .hint("leave them out, and let a step in `[pipeline]` sign in"));
    }
    ensure_plain(url, ":%~@")?;
    let commit = match revision.parse::<ObjectId>() {
        Ok(commit) => commit,
        Err(_) => {
            let refs = repository.list_remote(&url.parse::<Remote>()?).map_err(|error| {
                WorkflowError::from_error(Code::Error, &error).hint("check the URL of --source")
            })?;
            let names = match revision {
                "" => [
                    concat!("refs/tags/v", env!("CARGO_PKG_VERSION")).to_owned(),
                    "HEAD".to_owned(),
                ],
                name => [format!("refs/tags/{name}"), format!("refs/heads/{name}")],
            };
            names.iter().find_map(|name| refs.get(name)).cloned().ok_or_else(|| {
                let message = format!("{url} has no branch or tag {}", Untrusted::value(revision));
                WorkflowError::new(Code::Error, message)
                    .hint("name one, or a full commit id, after `#`")
            })?
        }
    };
    session.note(&format!(
        "Jobs build commit {commit} of {url}. The check keeps its build in a cache; jobs that apply or read targets trust no cache, and build it each time."
    ));
    Ok(Program::Source { url: url.to_owned(), commit: commit.to_string() })
}

fn prepare_upload(bytes: Vec<u8>, repository: &Repository) -> Result<Choice, WorkflowError> {
    let digest = Digest::of(&bytes).to_string();
    let name: RefName = format!("{PROGRAM_REFS}{digest}").parse()?;
    let stored = repository.remote_ref(&repository.default_remote()?, &name);
    let is_stored = stored.map_err(|error| not_stored(error.to_string()))?.is_some();
    Ok(Choice {
        program: Program::Stored(digest),
        upload: (!is_stored).then_some(Upload { name, bytes }),
    })
}

impl Upload {
    /// What is pushed, for the question whether it may be.
    pub(super) fn describe(&self) -> String {
        let megabytes = self.bytes.len().div_ceil(1_000_000);
        format!(
            "the program for the runners ({megabytes} MB), below {PROGRAM_REFS}, which clones do not fetch"
        )
    }

    pub(super) fn push(
        self,
        repository: &Repository,
        session: &mut Session<'_, '_>,
    ) -> Result<(), WorkflowError> {
        session.progress("storing the program in the repository");
        let Self { name, bytes } = self;
        let made = repository.commit(&NewCommit {
            parent: None,
            edits: vec![Edit::Put { path: "countersign".to_owned(), bytes, executable: true }],
            author: CommitAuthor::countersign(),
            message: "The program for the pipeline".to_owned(),
        })?;
        let update = RefUpdate { name, expected: None, new: made.commit };
        let pushed = repository.push(&repository.default_remote()?, &[update], false);
        match pushed
            .map_err(|error| not_stored(countersign_core::error_chain::to_line(&error)))?
            .pop()
        {
            Some(RefPushStatus::Accepted) => Ok(()),
            Some(RefPushStatus::Refused(why) | RefPushStatus::Contended(why)) => {
                Err(not_stored(why))
            }
            Some(RefPushStatus::Moved | RefPushStatus::Aborted) | None => {
                Err(not_stored("the ref was changed meanwhile".to_owned()))
            }
        }
    }
}

fn not_stored(why: String) -> WorkflowError {
    WorkflowError::new(Code::Error, "the remote did not take the program")
        .because(why)
        .hint(OTHER_WAYS)
}

/// Says what the set-up is about to push, and asks first if somebody can answer.
pub(super) fn confirm_pushes(
    pushes: &[String],
    repository: &Repository,
    session: &mut Session<'_, '_>,
) -> Result<(), WorkflowError> {
    if pushes.is_empty() {
        return Ok(());
    }
    let address = repository.address(&repository.default_remote()?)?;
    let notice = format!("This pushes to {address}: {}.", pushes.join("; and "));
    if session.json() || !session.workflow().can_prompt() {
        session.note(&notice);
        return Ok(());
    }
    let answer = session.workflow().ask(&format!("{notice} Go on? [y/N]"), "--no-input")?;
    if is_yes(&answer) {
        return Ok(());
    }
    Err(WorkflowError::new(Code::Error, "nothing was pushed or written")
        .hint("with --source or --releases, no program is pushed"))
}
