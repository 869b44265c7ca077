//! Reads commits, trees and files through the `git` program. Two processes answer all questions, so
//! a long history costs no process for each commit.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::UNIX_EPOCH;

use countersign_core::document::source_edit::SourceKind;
use countersign_core::instant::Instant;
use thiserror::Error;

use crate::path_change::{PathChange, Version};

/// The largest file that is read.
pub const MAX_FILE_BYTES: u64 = 1 << 30;
/// `git diff-tree` repeats a line that names no object, which shows where its answer ends.
const END_OF_ANSWER: &str = "end\n";
const READ_OBJECTS: [&str; 2] = ["cat-file", "--batch"];

/// Why the repository cannot be read.
#[derive(Debug, Error)]
pub enum GitError {
    /// Git is not installed, or has ended.
    #[error("git cannot be run")]
    Io(#[from] io::Error),
    /// Git has reported an error.
    #[error("git {command} failed: {message}")]
    Failed {
        /// The subcommand.
        command: &'static str,
        /// What Git printed.
        message: String,
    },
    /// Git's answer has an unknown form, or an object is missing from the clone.
    #[error("git gave no usable answer about {0}")]
    Answer(String),
    /// The name is misspelled, or the clone lacks the commit.
    #[error("the repository has no commit {0}")]
    NoCommit(String),
    /// Whoever can push a tag could choose what the name stands for.
    #[error("{0} is the name of a tag or branch, and of something else too")]
    Ambiguous(String),
    /// Git writes no such tree. A path like `docs/../prod/a.yaml` would match the wrong patterns.
    #[error("the repository has the malformed path {0}")]
    Path(String),
    /// A file is larger than [`MAX_FILE_BYTES`].
    #[error("object {0} has more than {MAX_FILE_BYTES} bytes")]
    TooLarge(String),
}

/// A commit.
#[derive(Clone, Debug)]
pub struct Commit {
    /// Its full id.
    pub id: String,
    /// The id of its tree.
    pub tree: String,
    /// When it says that it was committed.
    pub time: Instant,
    /// Its parents, in order.
    pub parents: Vec<String>,
}

/// A path in one tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    kind: SourceKind,
    id: String,
}

/// A path that differs between two trees. A rename is a deletion and a new file.
#[derive(Clone, Debug)]
pub struct Difference {
    /// From the repository root.
    pub path: String,
    /// `None` if it is new.
    pub before: Option<Entry>,
    /// `None` if it is deleted.
    pub after: Option<Entry>,
}

/// A Git repository.
#[derive(Debug)]
pub struct Repository {
    directory: PathBuf,
    objects: Conversation,
    differences: Conversation,
    /// The id of the tree without files.
    empty_tree: String,
    /// The last two trees that were compared, and the result. A walk asks about most of them again.
    last_comparison: (String, Vec<Difference>),
}

impl Repository {
    /// Opens the repository that has `directory`.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn open(directory: &Path) -> Result<Self, GitError> {
        // This fails outside a repository, with Git's own message. Below the root of a checkout,
        // `git diff-tree` would leave out the other directories.
        let mut search = Command::new("git");
        search.arg("-C").arg(directory);
        let found = run_with(search, "rev-parse", &["--absolute-git-dir"])?;
        let directory = PathBuf::from(found.output.trim_end_matches('\n'));
        // Without the last option, a commit's own `.gitmodules` could hide its submodules.
        let comparison = [
            "diff-tree",
            "--stdin",
            "-r",
            "-z",
            "--raw",
            "--no-renames",
            "--ignore-submodules=none",
        ];
        let empty = run(&directory, "hash-object", &["-t", "tree", "--stdin"])?;
        Ok(Self {
            empty_tree: empty.trim_end().to_owned(),
            objects: Conversation::start(&directory, &READ_OBJECTS)?,
            differences: Conversation::start(&directory, &comparison)?,
            last_comparison: Default::default(),
            directory,
        })
    }

    /// The commit that a name stands for.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn commit(&self, name: &str) -> Result<Commit, GitError> {
        let arguments = ["--verify", "--end-of-options", &format!("{name}^{{commit}}")];
        let Ok(Printed { output, warnings }) =
            run_with(git(&self.directory), "rev-parse", &arguments)
        else {
            return Err(GitError::NoCommit(name.to_owned()));
        };
        let id = output.trim_end();
        // Git prefers a tag to a branch and to a short id, and only warns. A full id always wins.
        if warnings.contains("is ambiguous") && id != name {
            return Err(GitError::Ambiguous(name.to_owned()));
        }
        let commits = self.list_commits(&["--max-count=1"], id)?;
        commits.into_iter().next().ok_or_else(|| GitError::Answer(name.to_owned()))
    }

    /// A commit and all its ancestors.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn ancestry(&self, tip: &Commit) -> Result<Vec<Commit>, GitError> {
        self.list_commits(&[], &tip.id)
    }

    /// A commit and its first parents, oldest first.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn commits_until(&self, last: &Commit) -> Result<Vec<Commit>, GitError> {
        self.list_commits(&["--first-parent", "--reverse"], &last.id)
    }

    /// The commits of the refs that match one of the patterns, in the order of their names.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn commits_of_refs(&self, patterns: &[&str]) -> Result<Vec<Commit>, GitError> {
        let format = ["--format=%(objectname) %(tree) %(committerdate:unix) %(parent)"];
        let listed = run(&self.directory, "for-each-ref", &[&format, patterns].concat())?;
        // A ref to anything but a commit has no tree.
        Ok(listed.lines().filter_map(parse_commit).collect())
    }

    fn list_commits(&self, options: &[&str], revision: &str) -> Result<Vec<Commit>, GitError> {
        let format = "--format=%H %T %ct %P";
        let arguments =
            [options, &["--no-commit-header", format, "--end-of-options", revision, "--"]].concat();
        let listed = run(&self.directory, "rev-list", &arguments)?;
        let commits: Option<Vec<Commit>> = listed.lines().map(parse_commit).collect();
        commits.ok_or_else(|| GitError::Answer(revision.to_owned()))
    }

    /// The tree that merging two commits gives. This writes objects, and changes no ref.
    ///
    /// # Errors
    /// [`GitError`], also if the commits conflict.
    pub fn merge(&self, base: &Commit, head: &Commit) -> Result<String, GitError> {
        let merged = run(&self.directory, "merge-tree", &["--write-tree", &base.id, &head.id])?;
        Ok(merged.trim_end().to_owned())
    }

    /// The paths in which two trees differ.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn differences(&mut self, before: &str, after: &str) -> Result<Vec<Difference>, GitError> {
        let question = format!("{before} {after}\n");
        if self.last_comparison.0 == question {
            return Ok(self.last_comparison.1.clone());
        }
        let unusable = || GitError::Answer(question.trim_end().to_owned());
        let answer = self.differences.ask(&format!("{question}{END_OF_ANSWER}"))?;
        // Git repeats the question only if it has both trees.
        if read_through(answer, b'\n')? != question.as_bytes() {
            return Err(unusable());
        }
        let mut differences = Vec::new();
        while answer.fill_buf()?.starts_with(b":") {
            let header = read_through(answer, 0)?;
            let path = read_through(answer, 0)?;
            differences.push(parse_difference(&header, &path).ok_or_else(unusable)?);
        }
        if read_through(answer, b'\n')? != END_OF_ANSWER.as_bytes() {
            return Err(unusable());
        }
        // Only now is the whole answer read, so that a caller can go on after this error.
        for Difference { path, .. } in &differences {
            if path.split('/').any(|segment| ["", ".", ".."].contains(&segment)) {
                return Err(GitError::Path(path.clone()));
            }
        }
        self.last_comparison = (question, differences.clone());
        Ok(differences)
    }

    /// Every file of a tree, as if it were new.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn all_files(&mut self, tree: &str) -> Result<Vec<Difference>, GitError> {
        self.differences(&self.empty_tree.clone(), tree)
    }

    /// Both versions of a changed path.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn read_change(&mut self, difference: &Difference) -> Result<PathChange, GitError> {
        let Difference { path, before, after } = difference;
        let before = before.as_ref().map(|entry| self.read(entry)).transpose()?;
        let after = after.as_ref().map(|entry| self.read(entry)).transpose()?;
        Ok(PathChange { path: path.clone(), before, after })
    }

    /// The content of an entry.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn read(&mut self, Entry { kind, id }: &Entry) -> Result<Version, GitError> {
        if *kind == SourceKind::Submodule {
            return Ok(Version { kind: *kind, bytes: id.clone().into_bytes() });
        }
        let unusable = || GitError::Answer(id.clone());
        let answer = self.objects.ask(&format!("{id}\n"))?;
        let header = String::from_utf8(read_through(answer, b'\n')?).map_err(|_| unusable())?;
        let size = header.trim_end().strip_prefix(&format!("{id} blob ")).ok_or_else(unusable)?;
        let size: u64 = size.parse().map_err(|_| unusable())?;
        if size > MAX_FILE_BYTES {
            // A caller may go on, and the unread content must not pose as the next answer.
            self.objects = Conversation::start(&self.directory, &READ_OBJECTS)?;
            return Err(GitError::TooLarge(id.clone()));
        }
        let mut bytes = Vec::new();
        answer.take(size).read_to_end(&mut bytes)?;
        // A line feed follows the content. It is missing if Git has ended before that.
        answer.read_exact(&mut [0])?;
        Ok(Version { kind: *kind, bytes })
    }
}

/// A running Git command that answers one question after the other.
#[derive(Debug)]
struct Conversation {
    process: Child,
    questions: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Conversation {
    fn start(directory: &Path, arguments: &[&str]) -> io::Result<Self> {
        let mut process =
            git(directory).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let questions = process.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let answers = process.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Self { process, questions, answers: BufReader::new(answers) })
    }

    fn ask(&mut self, question: &str) -> io::Result<&mut BufReader<ChildStdout>> {
        self.questions.write_all(question.as_bytes())?;
        Ok(&mut self.answers)
    }
}

impl Drop for Conversation {
    fn drop(&mut self) {
        // It only reads, so nothing is lost.
        let _ended = self.process.kill().and_then(|()| self.process.wait());
    }
}

fn git(directory: &Path) -> Command {
    let mut command = Command::new("git");
    // In a hook, Git has set this variable to a path that is relative to another directory.
    command.current_dir(directory).env("GIT_DIR", directory);
    // The warning about an ambiguous name is read.
    command.env("LC_ALL", "C").args(["-c", "core.warnAmbiguousRefs=true"]);
    // Replacements and grafts would show another history than the one that the ids stand for.
    command.env("GIT_NO_REPLACE_OBJECTS", "1").env("GIT_GRAFT_FILE", "/dev/null/none");
    // By default Git keeps 96 MB of objects, and maps whole packs.
    command.args(["-c", "core.deltaBaseCacheLimit=8m", "-c", "core.packedGitLimit=16m"]);
    command.args(["-c", "core.packedGitWindowSize=2m"]);
    command
}

fn run(directory: &Path, command: &'static str, arguments: &[&str]) -> Result<String, GitError> {
    Ok(run_with(git(directory), command, arguments)?.output)
}

/// What a command that has succeeded wrote to its two outputs.
struct Printed {
    output: String,
    warnings: String,
}

fn run_with(
    mut git: Command,
    command: &'static str,
    arguments: &[&str],
) -> Result<Printed, GitError> {
    let ended = git.arg(command).args(arguments).stdin(Stdio::null()).output()?;
    let output = String::from_utf8_lossy(&ended.stdout).into_owned();
    let warnings = String::from_utf8_lossy(&ended.stderr).into_owned();
    if ended.status.success() {
        return Ok(Printed { output, warnings });
    }
    // A merge reports its conflicts on standard output, in the last line.
    let message = warnings.lines().next().or(output.lines().last()).unwrap_or_default();
    Err(GitError::Failed { command, message: message.to_owned() })
}

/// Reads up to and including `end`.
fn read_through(answer: &mut impl BufRead, end: u8) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    answer.read_until(end, &mut bytes)?;
    Ok(bytes)
}

fn parse_commit(line: &str) -> Option<Commit> {
    let mut words = line.split_whitespace().map(str::to_owned);
    Some(Commit {
        id: words.next()?,
        tree: words.next()?,
        time: Instant::from(UNIX_EPOCH).plus_seconds(words.next()?.parse().ok()?),
        parents: words.collect(),
    })
}

/// Parses `:MODE MODE ID ID LETTER` and a path, each with a final NUL.
fn parse_difference(header: &[u8], path: &[u8]) -> Option<Difference> {
    let header = std::str::from_utf8(header).ok()?.strip_prefix(':')?;
    let [old_mode, new_mode, old_id, new_id, _] = *header.split(' ').collect::<Vec<_>>() else {
        return None;
    };
    Some(Difference {
        path: decode_path(path.strip_suffix(&[0])?),
        before: parse_entry(old_mode, old_id)?,
        after: parse_entry(new_mode, new_id)?,
    })
}

/// The inner `None` stands for a path that is not there.
fn parse_entry(mode: &str, id: &str) -> Option<Option<Entry>> {
    let kind = match mode {
        "000000" => return Some(None),
        "100644" => SourceKind::File,
        "100755" => SourceKind::Executable,
        "120000" => SourceKind::Symlink,
        "160000" => SourceKind::Submodule,
        _ => return None,
    };
    Some(Some(Entry { kind, id: id.to_owned() }))
}

/// A path as text. No real path has a NUL, so marking invalid bytes with one keeps different paths
/// different.
pub fn decode_path(path: &[u8]) -> String {
    if let Ok(path) = std::str::from_utf8(path) {
        return path.to_owned();
    }
    let mut marked = String::new();
    for chunk in path.utf8_chunks() {
        marked.push_str(chunk.valid());
        marked.extend(chunk.invalid().iter().map(|byte| format!("\0{byte:02x}")));
    }
    marked + "\0"
}
