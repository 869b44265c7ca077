//! Turns commits into a real Git repository, and runs the verifier on it.

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use countersign_core::document::source_edit::SourceKind;
use tempfile::TempDir;

use super::history::{Commit, File};

/// A repository whose branch `main` has the commits. Nothing is checked out.
pub(crate) struct TestRepository {
    directory: TempDir,
    /// The id of each commit.
    pub(crate) ids: Vec<String>,
}

impl TestRepository {
    pub(crate) fn of(commits: &[Commit]) -> Self {
        Self::with_hash(commits, "sha1")
    }

    pub(crate) fn with_hash(commits: &[Commit], hash: &str) -> Self {
        let mut repository = Self { directory: tempfile::tempdir().unwrap(), ids: Vec::new() };
        repository.git(&["init", "--template=", "-b", "main", "--object-format", hash]);
        let mut stream = String::new();
        for (mark, commit) in (1..).zip(commits) {
            let parent = if mark > 1 { format!("from :{}\n", mark - 1) } else { String::new() };
            if let [first, others @ ..] = commit.parents.as_slice() {
                let mut parents = format!("from :{}\n", first + 1);
                parents.extend(others.iter().map(|other| format!("merge :{}\n", other + 1)));
                stream += &import("main", mark, commit, &parents);
            } else if commit.is_merge {
                stream += &import("topic", 1_000_000, commit, &parent);
                stream += &import("main", mark, commit, &format!("{parent}merge :1000000\n"));
            } else {
                stream += &import("main", mark, commit, &parent);
            }
        }
        stream.extend((1..=commits.len()).map(|mark| format!("get-mark :{mark}\n")));
        let arguments = ["-c", "fastimport.unpackLimit=0", "fast-import", "--quiet"];
        repository.ids = repository
            .git_with_input(&arguments, stream.as_bytes())
            .lines()
            .map(String::from)
            .collect();
        repository
    }

    /// Adds a branch of one commit to the first commit.
    pub(crate) fn add_branch(&self, name: &str, commit: &Commit) {
        let stream = import(name, 1, commit, &format!("from {}\n", self.ids[0]));
        self.git_with_input(&["fast-import", "--quiet"], stream.as_bytes());
    }

    pub(crate) fn path(&self) -> &Path {
        self.directory.path()
    }

    /// The number of a commit.
    pub(crate) fn number(&self, id: &str) -> usize {
        self.ids.iter().position(|known| known == id).unwrap()
    }

    pub(crate) fn git(&self, arguments: &[&str]) -> String {
        self.git_with_input(arguments, b"")
    }

    pub(crate) fn git_with_input(&self, arguments: &[&str], input: &[u8]) -> String {
        let mut command = self.command("git");
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut git = command.spawn().unwrap();
        let mut pipe = git.stdin.take().unwrap();
        let output = std::thread::scope(|scope| {
            scope.spawn(move || pipe.write_all(input));
            git.wait_with_output().unwrap()
        });
        assert!(output.status.success(), "git {arguments:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
    }

    /// The program, in the repository.
    pub(crate) fn verifier(&self) -> Command {
        self.command(env!("CARGO_BIN_EXE_countersign-verify"))
    }

    /// Runs the program from the first commit.
    pub(crate) fn run(&self, arguments: &[&str]) -> Output {
        self.verifier().args(["--from", &self.ids[0]]).args(arguments).output().unwrap()
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.path()).env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        command.env("GIT_CONFIG_NOSYSTEM", "1");
        for role in ["AUTHOR", "COMMITTER"] {
            command.env(format!("GIT_{role}_NAME"), "test");
            command.env(format!("GIT_{role}_EMAIL"), "test@example.invalid");
        }
        command
    }
}

/// A commit as `git fast-import` reads it.
fn import(branch: &str, mark: usize, commit: &Commit, parents: &str) -> String {
    let committer = format!("test <test@example.invalid> {} +0000", commit.time.unix_seconds());
    let mut text = format!(
        "commit refs/heads/{branch}\nmark :{mark}\ncommitter {committer}\ndata 0\n{parents}"
    );
    for (path, file) in &commit.files {
        let path = format!("\"{}\"", path.replace('\n', "\\n"));
        let Some(File { kind, text: content }) = file else {
            text += &format!("D {path}\n");
            continue;
        };
        let inline = format!("inline {path}\ndata {}\n{content}\n", content.len());
        text += &match kind {
            SourceKind::File => format!("M 100644 {inline}"),
            SourceKind::Executable => format!("M 100755 {inline}"),
            SourceKind::Symlink => format!("M 120000 {inline}"),
            SourceKind::Submodule => format!("M 160000 {content} {path}\n"),
        };
    }
    text + "\n"
}
