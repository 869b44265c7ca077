//! A branch in memory, which begins with a project of two environments.

use std::collections::BTreeMap;

use countersign_core::document::source_edit::{SourceEdit, SourceKind};
use countersign_core::instant::Instant;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::beside::Beside;
use super::{edits, people};

pub(crate) const PROD: &str = "prod/web.yaml";
pub(crate) const STAGING: &str = "staging/web.yaml";
/// Both environments have this path.
pub(crate) const SHARED: &str = "base/web.yaml";

pub(crate) const HOUR: i64 = 3_600;

pub(crate) const SETTINGS: &str = r#"name = "shop"
edition = 2
not-deployed = ["*.md", "/docs/"]

[requests]
exempt = ["/notes/"]

[policy]
bundles = ["policies"]

[environments.prod]
paths = ["/prod/", "/base/"]

[environments.staging]
paths = ["/staging/", "/base/"]
"#;

pub(crate) const MANIFEST: &str = "\
kind: Deployment
spec:
  replicas: 2
  paused: false
  template:
    image: shop/web:1.0
    debug: false
    memory: 1Gi
";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct File {
    pub(crate) kind: SourceKind,
    pub(crate) text: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Commit {
    pub(crate) time: Instant,
    /// The numbers of its parents, unless it only follows the commit before it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) parents: Vec<usize>,
    /// What it changes in its first parent; `None` deletes a path.
    pub(crate) files: BTreeMap<String, Option<File>>,
    /// Whether it is a merge commit, with the same files in its second parent.
    #[serde(skip)]
    pub(crate) is_merge: bool,
}

#[derive(Clone)]
pub(crate) struct History {
    /// The first one is pinned.
    pub(crate) commits: Vec<Commit>,
    /// The files, with what is not committed yet.
    pub(crate) files: BTreeMap<String, File>,
    pub(crate) beside: Beside,
    pub(crate) now: Instant,
    /// The project's directory with a final `/`.
    pub(crate) prefix: &'static str,
    pub(super) staged: BTreeMap<String, Option<File>>,
    pub(super) statements: u128,
}

impl History {
    pub(crate) fn new() -> Self {
        Self::beginning("2026-01-05T09:00:00Z".parse().unwrap(), "")
    }

    pub(crate) fn beginning(now: Instant, prefix: &'static str) -> Self {
        let mut history = Self {
            commits: Vec::new(),
            files: BTreeMap::new(),
            beside: Beside::default(),
            now,
            prefix,
            staged: BTreeMap::new(),
            statements: 0,
        };
        history.write(&format!("{prefix}countersign.toml"), SETTINGS);
        history.write(&format!("{prefix}trust.json"), &format!("{:#}\n", people::trust()));
        for path in [PROD, STAGING, SHARED] {
            history.write(path, MANIFEST);
        }
        history.commit();
        history
    }

    pub(crate) fn text(&self, path: &str) -> Option<&str> {
        self.files.get(path).map(|file| file.text.as_str())
    }

    pub(crate) fn put(&mut self, path: &str, file: Option<File>) {
        match &file {
            Some(file) => self.files.insert(path.to_owned(), file.clone()),
            None => self.files.remove(path),
        };
        self.staged.insert(path.to_owned(), file);
    }

    pub(crate) fn put_text(&mut self, path: &str, text: &str) {
        self.put(path, Some(File { kind: SourceKind::File, text: text.to_owned() }));
    }

    /// Writes a file, and returns the edit that does so.
    pub(crate) fn write(&mut self, path: &str, text: &str) -> SourceEdit {
        let edit = edits::diff(path, self.text(path), Some(text));
        self.put_text(path, text);
        edit
    }

    pub(crate) fn replace(&mut self, path: &str, old: &str, new: &str) -> SourceEdit {
        let text = self.text(path).unwrap();
        assert!(text.contains(old), "{path} lacks {old}");
        self.write(path, &text.replacen(old, new, 1))
    }

    /// Raises the replicas from 2 to 3.
    pub(crate) fn scale(&mut self, path: &str) -> SourceEdit {
        self.replace(path, "replicas: 2", "replicas: 3")
    }

    pub(crate) fn edit_trust(&mut self, edit: impl FnOnce(&mut Value)) -> SourceEdit {
        let path = format!("{}trust.json", self.prefix);
        let mut trust: Value = serde_json::from_str(self.text(&path).unwrap()).unwrap();
        trust["version"] = (trust["version"].as_u64().unwrap() + 1).into();
        edit(&mut trust);
        self.write(&path, &format!("{trust:#}\n"))
    }

    /// Deletes the files whose paths begin with `start`, and returns them.
    pub(crate) fn remove_all(&mut self, start: &str) -> Vec<(String, File)> {
        let files = self.files.iter().filter(|(path, _)| path.starts_with(start));
        let files: Vec<_> = files.map(|(path, file)| (path.clone(), file.clone())).collect();
        for (path, _) in &files {
            self.put(path, None);
        }
        files
    }

    pub(crate) fn wait(&mut self, seconds: i64) {
        self.now = self.now.plus_seconds(seconds);
    }

    /// Returns the number of the commit. Ten minutes pass afterwards.
    pub(crate) fn commit(&mut self) -> usize {
        let files = std::mem::take(&mut self.staged);
        self.commits.push(Commit { time: self.now, parents: Vec::new(), files, is_merge: false });
        self.wait(600);
        self.commits.len() - 1
    }

    /// Commits what is staged on top of the first of the `parents`.
    pub(crate) fn commit_on(&mut self, parents: &[usize]) -> usize {
        let number = self.commit();
        self.commits[number].parents = parents.to_vec();
        number
    }

    /// Begins anew, with an `id` in countersign.toml.
    pub(crate) fn set_project_id(&mut self, id: &str) {
        self.write("countersign.toml", &format!("id = \"{id}\"\n{SETTINGS}"));
        self.pin();
    }

    /// Commits, and makes that the first commit.
    pub(crate) fn pin(&mut self) {
        self.commits.clear();
        self.staged =
            self.files.clone().into_iter().map(|(path, file)| (path, Some(file))).collect();
        self.commit();
    }
}
