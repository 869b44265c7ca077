//! Chooses where runners get Countersign, and pushes it to the repository if they get it from there.

use std::path::Path;

use countersign_change::request::WorkTree;
use countersign_commands::ledger::open::git_environment;
use countersign_commands::session::is_yes;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_project::files;
use countersign_project::git::{
    CommitAuthor, Edit, NewCommit, ObjectId, REFUSED_PUSH_HINT, RefName, RefUpdate, Remote,
    Repository, redact_urls,
};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_terminal::session::Session;

use super::{SetupArgs, ensure_plain};
use crate::GIT_TIMEOUT;
use crate::pipeline::{Forge, PROGRAM_REFS, Program};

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
    let digest = args.sha256.map(|digest| digest.to_string());
    if let Some(address) = &args.releases {
        ensure_plain(address, ":%~")?;
        let address = address.trim_end_matches('/').to_owned();
        return Ok(without_upload(Program::Release(address, digest)));
    }
    let mut earlier = earlier.and_then(Program::of_script).filter(|_| args.program.is_none());
    if let Some(source) = &args.source {
        let (url, commit) = resolve_source(source, repository)?;
        // A pinned build stays as long as its commit does.
        let build = match earlier {
            Some(Program::Source { commit: old, build, .. }) if old == commit => build,
            Some(_) | None => None,
        };
        earlier = Some(Program::Source { url, commit, build });
    }
    let earlier = match earlier {
        Some(Program::Release(address, pinned)) => {
            return Ok(without_upload(Program::Release(address, digest.or(pinned))));
        }
        Some(Program::Source { url, commit, build }) => {
            let build = choose_build(digest, build, repository, session)?;
            let program = Program::Source { url, commit, build };
            explain_builds(&program, args, session);
            return Ok(without_upload(program));
        }
        Some(Program::Stored(_)) | None if digest.is_some() => {
            return Err(WorkflowError::new(Code::Usage, "--sha256 has nothing to pin")
                .hint("add --releases or --source"));
        }
        stored @ (Some(Program::Stored(_)) | None) => stored,
    };

    let file = args.program.as_ref().unwrap_or(&session.program).clone();
    let bytes = read_program(&file, session)?;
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
            let (url, commit) = resolve_source(&source, repository)?;
            let program = Program::Source { url, commit, build: None };
            explain_builds(&program, args, session);
            return Ok(without_upload(program));
        }
    }
    let message = format!("the jobs cannot run {}", file.display());
    Err(WorkflowError::new(Code::Error, message).because(misfit).hint(OTHER_WAYS))
}

/// Runs `ci store-program`.
pub fn store_program(file: &Path, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let environment = git_environment(GIT_TIMEOUT, &session.workflow());
    let tree = WorkTree::discover(&session.directory, &environment)?;
    let repository = tree.repository();
    let bytes = read_program(file, session)?;
    let name = program_ref(&Digest::of(&bytes).to_string())?;
    // Whoever can push may have put another program under this digest.
    let stored = repository.remote_ref(&repository.default_remote()?, &name)?;
    let upload = Upload { name, bytes };
    upload.replace(stored, repository).map_err(|error| error.hint(REFUSED_PUSH_HINT))?;
    Ok(Code::Ok)
}

fn read_program(file: &Path, session: &Session<'_, '_>) -> Result<Vec<u8>, WorkflowError> {
    let path = session.path(file);
    Ok(files::read_path(&path.canonicalize().unwrap_or(path), 1 << 30)?)
}

/// Why a program would not run on the runners. Only its team knows what own runners are.
fn find_misfit(program: &[u8], has_own_runners: bool) -> Option<&'static str> {
    if program.starts_with(b"#!") {
        None
    } else if !program.starts_with(b"\x7fELF") {
        Some("this binary does not run on Linux")
    } else if program.get(ELF_MACHINE_OFFSET) == Some(&ELF_ARM64) && !has_own_runners {
        Some(
            "this binary is for arm64, and runners are x86-64 unless `runs-on` in `[pipeline]` names others",
        )
    } else {
        None
    }
}

/// The URL and the commit of `URL` or `URL#REVISION`. The default is the tag of this version, or
/// else `HEAD`.
fn resolve_source(
    source: &str,
    repository: &Repository,
) -> Result<(String, String), WorkflowError> {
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
    Ok((url.to_owned(), commit.to_string()))
}

/// The digest of the stored build that jobs use: the `asked` one, or else the one that is `pinned`.
fn choose_build(
    asked: Option<String>,
    pinned: Option<String>,
    repository: &Repository,
    session: &mut Session<'_, '_>,
) -> Result<Option<String>, WorkflowError> {
    match (asked, pinned) {
        (Some(asked), _) if !is_stored(&asked, repository)? => Err(WorkflowError::new(
            Code::Error,
            format!("the repository has no build with the SHA-256 {asked}"),
        )
        .hint("copy the command from the log of the job `program` on the protected branch")),
        (None, Some(pinned)) if !is_stored(&pinned, repository)? => {
            session.note("The pinned build is gone from the repository.");
            Ok(None)
        }
        (asked, pinned) => Ok(asked.or(pinned)),
    }
}

fn explain_builds(program: &Program, args: &SetupArgs, session: &mut Session<'_, '_>) {
    let Program::Source { url, commit, build } = program else { return };
    let rest = match (build, args.comment_only, args.forge) {
        (Some(digest), ..) => {
            return session
                .note(&format!("Jobs use the build {digest} of commit {commit} of {url}."));
        }
        (None, true, _) => "The job keeps its build in a cache.",
        (None, false, Forge::Gitlab) => {
            "Jobs with credentials trust no cache, so they build it each time until you pin a build: start the job `countersign program` on the protected branch, and run the command that it prints."
        }
        (None, false, Forge::Github | Forge::Gitea) => {
            "Jobs with credentials trust no cache, so they build it each time until you pin a build: the workflow `countersign program` makes one, and prints the command."
        }
    };
    session.note(&format!("Jobs build commit {commit} of {url}. {rest}"));
}

fn program_ref(digest: &str) -> Result<RefName, WorkflowError> {
    Ok(format!("{PROGRAM_REFS}{digest}").parse()?)
}

fn is_stored(digest: &str, repository: &Repository) -> Result<bool, WorkflowError> {
    Ok(repository.remote_ref(&repository.default_remote()?, &program_ref(digest)?)?.is_some())
}

fn prepare_upload(bytes: Vec<u8>, repository: &Repository) -> Result<Choice, WorkflowError> {
    let digest = Digest::of(&bytes).to_string();
    let upload = Upload { name: program_ref(&digest)?, bytes };
    let is_needed = !is_stored(&digest, repository)?;
    Ok(Choice { program: Program::Stored(digest), upload: is_needed.then_some(upload) })
}

impl Upload {
    /// What is pushed, for the question whether it may be.
    pub(super) fn describe(&self) -> String {
        let megabytes = self.bytes.len().div_ceil(1_000_000);
        format!(
            "the binary for the runners ({megabytes} MB), below {PROGRAM_REFS}, which clones do not fetch"
        )
    }

    pub(super) fn push(
        self,
        repository: &Repository,
        session: &mut Session<'_, '_>,
    ) -> Result<(), WorkflowError> {
        session.progress("storing the binary in the repository");
        self.replace(None, repository).map_err(|error| error.hint(OTHER_WAYS))
    }

    /// Pushes the program, if its ref is at the `expected` commit.
    fn replace(
        self,
        expected: Option<ObjectId>,
        repository: &Repository,
    ) -> Result<(), WorkflowError> {
        let Self { name, bytes } = self;
        let made = repository.commit(&NewCommit {
            parent: None,
            edits: vec![Edit::Put { path: "countersign".to_owned(), bytes, executable: true }],
            author: CommitAuthor::countersign(),
            message: "The program for the pipeline".to_owned(),
        })?;
        let update = RefUpdate { name, expected, new: made.commit };
        repository.update_remote_ref(&repository.default_remote()?, update).map_err(|error| {
            WorkflowError::new(Code::Error, "the remote did not take the binary")
                .because(error.to_string())
        })
    }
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
