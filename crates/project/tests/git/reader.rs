//! The one process that reads the objects of a repository.

use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use countersign_project::git::{GitError, Repository};
use rustix::process::{Pid, Signal, kill_process, test_kill_process};

use super::objects::{new, put};
use crate::support::git::*;

/// Held by a test that needs its process to be kept, or leaves no room for that.
static SLOTS: Mutex<()> = Mutex::new(());

fn processes(file: &Path) -> Vec<Pid> {
    let ids = std::fs::read_to_string(file).unwrap();
    ids.lines().map(|id| Pid::from_raw(id.parse().unwrap()).unwrap()).collect()
}

/// A clone whose Git runs `script` before it reads objects, and a file for that script, as `$file`.
fn with_script(server: &Server, script: &str) -> (Repository, PathBuf) {
    let (program, file) = (server.folder.path().join("git"), server.folder.path().join("file"));
    let script =
        format!("file={file:?}\ncase \"$*\" in *cat-file*) {script};; esac\nexec git \"$@\"");
    write_script(&program, &script);
    let mut environment = server.git_environment();
    environment.program = program;
    (Repository::open(&server.clone("one", &[]), environment).unwrap(), file)
}

#[test]
fn it_answers_all_questions_and_ends_with_its_repository() {
    let _slots = SLOTS.lock();
    let server = Server::new();
    let (repository, started) = with_script(&server, "echo $$ >> $file");
    // A content that looks like an answer must not be taken for one.
    let contents = [&b""[..], b"HEAD missing\n", &vec![b'\n'; 1 << 20]];
    let edits = contents.iter().enumerate().map(|(at, content)| put(&format!("f{at}"), content));
    let made = repository.commit(&new(None, edits.collect())).unwrap();
    for _ in 0..3 {
        let read = repository.clone().blobs(&made.blobs, 2 << 20).unwrap();
        assert!(read.iter().map(|blob| blob.as_deref().unwrap()).eq(contents));
        assert!(repository.contains(&made.commit).unwrap());
        assert!(!repository.contains(&made.blobs[2]).unwrap());
    }
    let [process] = processes(&started)[..] else { panic!() };
    assert!(test_kill_process(process).is_ok());
    drop(repository);
    assert!(test_kill_process(process).is_err());
}

#[test]
fn it_knows_the_head_that_git_knows_whatever_happens_meanwhile() {
    let server = Server::new();
    let repository = server.open_clone("one");
    for command in [
        "status",
        "commit --allow-empty --message Second",
        "gc --prune=now",
        "commit --allow-empty --message Third",
        "pack-refs --all",
        "switch --detach HEAD~2",
        "switch main",
        "reset --hard HEAD^",
        "gc --prune=now",
    ] {
        git(repository.folder(), &Vec::from_iter(command.split(' ')));
        let head = repository.head().unwrap().unwrap();
        assert_eq!(head.as_str(), git(repository.folder(), &["rev-parse", "HEAD"]).trim());
        assert!(repository.file(&head, "README", 100).unwrap().is_some(), "{command}");
    }
    git(repository.folder(), &["switch", "--orphan", "empty"]);
    assert_eq!(repository.head().unwrap(), None);
}

#[test]
fn one_that_fails_or_hangs_is_an_error_and_is_replaced() {
    for (script, said) in [("echo Broken >&2; exit 3", "Broken"), ("exec sleep 60", "")] {
        let server = Server::new();
        let once = format!("[ -e $file ] || {{ : > $file; {script}; }}");
        let (repository, _) = with_script(&server, &once);
        let error = repository.clone().with_timeout(Duration::from_secs(3)).head().unwrap_err();
        assert_eq!(matches!(error, GitError::Timeout { .. }), said.is_empty(), "{error}");
        assert!(error.to_string().contains(said), "{error}");
        assert!(repository.head().unwrap().is_some());
    }
}

#[test]
fn one_that_a_signal_ends_while_it_waits_is_replaced_without_an_error() {
    let _slots = SLOTS.lock();
    let server = Server::new();
    let (repository, started) = with_script(&server, "echo $$ > $file");
    let head = repository.head().unwrap();
    kill_process(processes(&started)[0], Signal::TERM).unwrap();
    assert_eq!(repository.uninterruptible().head().unwrap(), head);
}

#[test]
fn many_open_repositories_keep_few_processes() {
    let _slots = SLOTS.lock();
    let server = Server::new();
    let (first, started) = with_script(&server, "echo $$ >> $file");
    let open = |_| Repository::open(first.folder(), first.environment().clone()).unwrap();
    let repositories = Vec::from_iter((0..40).map(open));
    assert!(repositories.iter().all(|repository| repository.head().unwrap().is_some()));
    let mut running = processes(&started);
    running.retain(|process| test_kill_process(*process).is_ok());
    assert!(running.len() <= 16, "{running:?}");
}
