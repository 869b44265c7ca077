//! The Git host: a bare repository, the ways to merge into it, and the one question that jobs ask its API.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

use crate::computer::{Clock, Computer};
use crate::settings::{Setting, Values, find_values};
use crate::story::{Method, Number};
use crate::support::http::{Connection, build_response};
use crate::support::tcp_server::{Listener, Port};

/// The full id of a commit.
pub(crate) type Commit = String;

pub(crate) fn branch(number: Number) -> String {
    format!("work-{number}")
}

pub(crate) struct Host {
    /// A work tree of the bare repository itself, in which merges are made.
    computer: Computer,
    request_of_commit: Arc<Mutex<BTreeMap<Commit, Number>>>,
    api: Listener,
}

impl Host {
    pub(crate) fn open(root: &Path, clock: &Clock) -> Self {
        let computer = Computer::open(root, "host", clock);
        std::fs::remove_dir_all(computer.path("")).unwrap();
        let work_tree = ["worktree", "add", "--detach", "../host/shop", "main"];
        crate::support::git::git(&root.join("origin.git"), &work_tree);

        let request_of_commit = Arc::<Mutex<BTreeMap<Commit, Number>>>::default();
        let known = Arc::clone(&request_of_commit);
        // GitHub's "List pull requests associated with a commit": /repos/OWNER/NAME/commits/ID/pulls
        let api = Port::free().open(move |peer| {
            let mut connection = Connection::from_tcp(&peer.stream).unwrap();
            while let Ok(Some(request)) = connection.request() {
                let known = known.lock().unwrap();
                let numbers = request.target().split('/').filter_map(|part| known.get(part));
                let list: Value = numbers
                    .map(|number| json!({"number": number, "merged_at": "2026-01-01T00:00:00Z"}))
                    .collect();
                drop(connection.send(&build_response("200 OK", "", list.to_string().as_bytes())));
            }
        });
        Self { computer, request_of_commit, api }
    }

    pub(crate) fn api_url(&self) -> String {
        format!("http://{}", self.api.address())
    }

    pub(crate) fn find(&self, revision: &str) -> Option<Commit> {
        self.computer.try_git(&format!("rev-parse --verify {revision}"))
    }

    pub(crate) fn main(&self) -> Commit {
        self.find("main").unwrap()
    }

    pub(crate) fn set_ref(&self, name: &str, commit: &str) {
        self.computer.git(&format!("update-ref {name} {commit}"));
    }

    pub(crate) fn is_ancestor(&self, earlier: &str, later: &str) -> bool {
        self.computer.try_git(&format!("merge-base --is-ancestor {earlier} {later}")).is_some()
    }

    /// The first parents that `git rev-list` selects by these arguments, the newest first.
    pub(crate) fn commits(&self, arguments: &str) -> Vec<Commit> {
        let listed = self.computer.git(&format!("rev-list --first-parent {arguments}"));
        listed.lines().map(str::to_owned).collect()
    }

    pub(crate) fn values(&self, commit: &str) -> Values {
        values_at(&self.computer, commit)
    }

    /// Makes the commits of a merge, and moves no branch. `None` for a conflict, or if nothing changes.
    pub(crate) fn prepare_merge(&self, base: &str, head: &str, method: Method) -> Option<Commit> {
        let computer = &self.computer;
        computer.git(&format!("checkout --force --detach {base}"));
        match method {
            Method::MergeCommit => {
                _ = computer.try_git(&format!("merge --no-ff --no-edit {head}"))?
            }
            Method::FastForward => _ = computer.try_git(&format!("merge --ff-only {head}"))?,
            Method::Squash => {
                computer.try_git(&format!("merge --squash {head}"))?;
                computer.commit()?;
            }
            Method::Rebase => rebase(computer, &format!("--force-rebase {base} {head}"))?,
        }
        let is_empty = computer.try_git(&format!("diff --quiet {base} HEAD")).is_some();
        self.find("HEAD").filter(|_| !is_empty)
    }

    /// Notes that these commits have merged a pull request, and deletes its branch.
    pub(crate) fn close(&self, number: Number, commits: &[Commit]) {
        self.computer.git(&format!("update-ref -d refs/heads/{}", branch(number)));
        self.request_of_commit
            .lock()
            .unwrap()
            .extend(commits.iter().map(|commit| (commit.clone(), number)));
    }
}

/// `None` for a conflict, which nobody resolves.
pub(crate) fn rebase(computer: &Computer, arguments: &str) -> Option<()> {
    if computer.try_git(&format!("rebase {arguments}")).is_none() {
        computer.git("rebase --abort");
        return None;
    }
    Some(())
}

/// What a commit of a computer's clone has.
pub(crate) fn values_at(computer: &Computer, commit: &str) -> Values {
    let files = Setting::EDITABLE.map(|setting| format!("{commit}:{}", setting.file())).join(" ");
    let text = computer.git(&format!("show {commit}:trust.json {files}"));
    let trust: Value =
        serde_json::Deserializer::from_str(&text).into_iter().next().unwrap().unwrap();
    let of_prod =
        trust["quorum"].as_array().unwrap().iter().find(|entry| entry["environment"] == "prod");

    let mut values = find_values(&text);
    values
        .insert(Setting::Quorum, of_prod.unwrap()["require"][0]["count"].as_u64().unwrap() as u32);
    values.insert(Setting::Key, trust["revoked"]["keys"].as_array().unwrap().len() as u32);
    values
}
