//! The one process that reads the objects of a repository.

use std::path::PathBuf;
use std::time::Duration;

use countersign_project::git::{GitError, Repository};

use super::objects::{new, put};
use crate::support::git::*;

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
    let started = std::fs::read_to_string(started).unwrap();
    let process = rustix::process::Pid::from_raw(started.trim().parse().unwrap()).unwrap();
    assert!(rustix::process::test_kill_process(process).is_ok());
    drop(repository);
    assert!(rustix::process::test_kill_process(process).is_err());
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
