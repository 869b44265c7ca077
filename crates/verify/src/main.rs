//! The program `countersign-verify`. It reads its options, verifies, and prints the report.

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::SystemTime;

use countersign_core::document::exit_code::Code;
use countersign_core::error_chain;
use countersign_verify::git::{GitError, Repository};
use countersign_verify::history::{self, HistoryError, Range};
use countersign_verify::report::printable;
use thiserror::Error;

const HELP: &str = "\
Proves that a quorum signed every change of a Git branch since a commit that you trust.

Usage: countersign-verify --from COMMIT [OPTIONS]

Options:
      --from COMMIT        The commit whose files, keys and configuration you trust
      --to COMMIT          The last commit to verify [default: HEAD]
      --pr COMMIT          Also verify this pull request, as if it were merged now
      --each-commit        Verify each commit by itself; refuses rebased pull requests
      --project DIRECTORY  Where countersign.toml is, from the root of the repository
  -C DIRECTORY             The repository [default: the current directory]
  -o, --output FORMAT      text or json [default: text]
  -h, --help               Print this help
  -V, --version            Print the version

Exit codes: 0 all is signed, 11 something is not, 1 the history cannot be read, 64 wrong options.
";

#[derive(Debug, Error)]
enum Failure {
    #[error("{0} is no option")]
    UnknownOption(String),
    #[error("{0} needs a value")]
    MissingValue(String),
    #[error("the format is text or json, not {0}")]
    UnknownFormat(String),
    #[error("--from is missing: name the commit that you trust")]
    NothingPinned,
    #[error(transparent)]
    History(#[from] HistoryError),
    #[error("the report cannot be written")]
    Output(#[from] io::Error),
}

enum Task {
    Help,
    Version,
    Verify(Options),
}

#[derive(Default)]
struct Options {
    from: Option<String>,
    to: Option<String>,
    pull_request: Option<String>,
    is_each_commit: bool,
    project: String,
    repository: Option<PathBuf>,
    is_json: bool,
}

fn main() -> ExitCode {
    let arguments = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
    let code = run(arguments.collect()).unwrap_or_else(|failure| {
        let (code, hint) = failure.code_and_hint();
        eprintln!("Error: {}\nHint: {hint}", printable(&error_chain::to_line(&failure)));
        code
    });
    ExitCode::from(code as u8)
}

fn run(arguments: Vec<String>) -> Result<Code, Failure> {
    let mut output = io::BufWriter::new(io::stdout().lock());
    let mut code = Code::Ok;
    match Task::parse(arguments)? {
        Task::Help => write!(output, "{HELP}")?,
        Task::Version => writeln!(output, "countersign-verify {}", env!("CARGO_PKG_VERSION"))?,
        Task::Verify(options) => code = verify(&options, &mut output)?,
    }
    output.flush()?;
    Ok(code)
}

fn verify(options: &Options, output: &mut impl io::Write) -> Result<Code, Failure> {
    let segments = options.project.split('/').filter(|segment| !["", "."].contains(segment));
    let prefix: String = segments.flat_map(|segment| [segment, "/"]).collect();
    let range = Range {
        pinned: options.from.as_deref().ok_or(Failure::NothingPinned)?,
        tip: options.to.as_deref().unwrap_or("HEAD"),
        pull_request: options.pull_request.as_deref(),
        prefix: &prefix,
        now: SystemTime::now().into(),
    };
    let directory = options.repository.clone().unwrap_or_else(|| PathBuf::from("."));
    let mut repository = Repository::open(&directory).map_err(HistoryError::Git)?;
    let report = if options.is_each_commit {
        history::verify_each_commit(&mut repository, range)?
    } else {
        history::verify(&mut repository, range)?
    };
    if options.is_json {
        serde_json::to_writer(&mut *output, &report).map_err(io::Error::from)?;
        writeln!(output)?;
    } else {
        write!(output, "{report}")?;
    }
    Ok(if report.passed { Code::Ok } else { Code::ApprovalRequired })
}

impl Task {
    /// A parser of command lines would be a tenth of the packages, for these few options.
    fn parse(arguments: Vec<String>) -> Result<Self, Failure> {
        let mut options = Options::default();
        let mut words = arguments.into_iter();
        while let Some(word) = words.next() {
            match word.as_str() {
                "-h" | "--help" => return Ok(Self::Help),
                "-V" | "--version" => return Ok(Self::Version),
                "--each-commit" => {
                    options.is_each_commit = true;
                    continue;
                }
                _ => {}
            }
            let (name, attached) = match word.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (word.as_str(), None),
            };
            let value =
                attached.or_else(|| words.next()).ok_or(Failure::MissingValue(word.clone()));
            match name {
                "--from" => options.from = Some(value?),
                "--to" => options.to = Some(value?),
                "--pr" => options.pull_request = Some(value?),
                "--project" => options.project = value?,
                "-C" => options.repository = Some(value?.into()),
                "-o" | "--output" => {
                    options.is_json = match value?.as_str() {
                        "json" => true,
                        "text" => false,
                        other => return Err(Failure::UnknownFormat(other.to_owned())),
                    };
                }
                _ => return Err(Failure::UnknownOption(word)),
            }
        }
        Ok(Self::Verify(options))
    }
}

impl Failure {
    fn code_and_hint(&self) -> (Code, &'static str) {
        match self {
            Self::UnknownOption(_)
            | Self::MissingValue(_)
            | Self::UnknownFormat(_)
            | Self::NothingPinned => (Code::Usage, "`countersign-verify --help` lists the options"),
            Self::History(HistoryError::Git(GitError::Ambiguous(_))) => {
                (Code::Error, "give the full id, or the full name such as refs/heads/main")
            }
            Self::History(HistoryError::Git(GitError::Failed {
                command: "merge-tree", ..
            })) => (
                Code::Error,
                "resolve the conflicts of the pull request; --pr needs Git 2.38 or newer",
            ),
            Self::History(HistoryError::Git(_)) => {
                (Code::Error, "run this in a full clone, with Git 2.38 or newer")
            }
            Self::History(HistoryError::NotOnBranch(_)) => (
                Code::Error,
                "fetch the whole branch (`git fetch --unshallow` in a shallow clone), and name it with --to; if it lacks that commit, somebody has rewritten it",
            ),
            Self::History(HistoryError::PinnedRules(..)) => (
                Code::Error,
                "pin a commit that has the project with `edition = 2`, and name its directory with --project",
            ),
            Self::Output(_) => (Code::Error, "check where the output goes"),
        }
    }
}
