//! Reads `.gitlab-ci.yml` with the files that it includes from the same repository.

use std::collections::BTreeSet;
use std::path::{Component, Path};

use countersign_manifest::Limits;
use countersign_manifest::read::documents;
use serde_json::{Map, Value};
use thiserror::Error;

use crate::pipeline::{GITLAB_FILE, read_text};

pub(crate) const MAIN_FILE: &str = ".gitlab-ci.yml";

/// The YAML reader knows no tags of GitLab, so a `!reference` becomes a list that begins with this.
pub(super) const REFERENCE: &str = "__reference__";

/// Why the jobs of a team are not known.
#[derive(Debug, Error)]
#[error("{file} cannot be read: {problem}")]
pub(crate) struct UnreadConfig {
    file: String,
    problem: String,
}

/// The configuration of a team's pipelines, without our jobs.
#[derive(Debug, Default)]
pub(crate) struct TeamConfig {
    /// All files, merged as GitLab merges them.
    pub(super) merged: Value,
    /// The first `include` that is not a plain file of this repository. It may bring any job.
    pub(crate) unread_include: Option<String>,
    /// Whether some file includes our jobs.
    pub(crate) includes_ours: bool,
    seen: BTreeSet<String>,
}

impl TeamConfig {
    /// Reads the checkout at `top`. Without a `.gitlab-ci.yml`, there are no jobs.
    pub(crate) fn read(top: &Path) -> Result<Self, UnreadConfig> {
        let mut config = Self::default();
        if top.join(MAIN_FILE).exists() {
            config.add_file(top, MAIN_FILE)?;
        }
        Ok(config)
    }

    fn add_file(&mut self, top: &Path, file: &str) -> Result<(), UnreadConfig> {
        if !self.seen.insert(file.to_owned()) {
            return Ok(());
        }
        let unread = |problem: String| UnreadConfig { file: file.to_owned(), problem };
        let text = read_text(&top.join(file)).ok_or_else(|| unread("it is no text file".into()))?;
        let mut document = parse(&text).map_err(unread)?;
        for include in as_list(document.remove("include").as_ref()) {
            match local_path(include) {
                Some(GITLAB_FILE) => self.includes_ours = true,
                Some(path) if top.join(path).is_file() => self.add_file(top, path)?,
                Some(_) | None => {
                    _ = self.unread_include.get_or_insert_with(|| include.to_string())
                }
            }
        }
        // A file overrides what it includes.
        merge(&mut self.merged, Value::Object(document));
        Ok(())
    }

    /// Whether one failed job cancels the others of its pipeline.
    pub(crate) fn cancels_on_failure(&self) -> bool {
        let workflow = self.merged.get("workflow");
        let rules = as_list(workflow.and_then(|workflow| workflow.get("rules")));
        let mut settings = workflow.into_iter().chain(rules);
        settings.any(|setting| {
            setting.pointer("/auto_cancel/on_job_failure").is_some_and(|jobs| jobs == "all")
        })
    }

    /// A job or template of the team that GitLab would merge with one of ours.
    pub(crate) fn name_like_ours(&self) -> Option<&String> {
        let is_ours =
            |name: &&String| name.trim_start_matches('.').split(' ').next() == Some("countersign");
        self.merged.as_object()?.keys().find(is_ours)
    }

    /// The last stage before `.post`; `None` if a file that was not read may list the stages.
    pub(crate) fn last_stage(&self) -> Option<&str> {
        match self.merged.get("stages").and_then(Value::as_array) {
            Some(stages) => stages.iter().rfind(|stage| *stage != ".post")?.as_str(),
            None if self.unread_include.is_some() => None,
            None => Some("deploy"),
        }
    }
}

/// Merges maps at every depth; any other value replaces the earlier one. A null stays, because it may
/// still have to take away what a job inherits.
pub(super) fn merge(earlier: &mut Value, later: Value) {
    match (earlier, later) {
        (Value::Object(members), Value::Object(later)) => {
            for (name, value) in later {
                merge(members.entry(name).or_insert(Value::Null), value);
            }
        }
        (earlier, later) => *earlier = later,
    }
}

/// Whether `after` means the same as `before` with our file as its first `include`.
pub(crate) fn adds_only_our_include(before: &str, after: &str) -> bool {
    let (Ok(mut wanted), Ok(found)) = (parse(before), parse(after)) else { return false };
    let ours = serde_json::json!({"local": GITLAB_FILE});
    let includes = [std::slice::from_ref(&ours), as_list(wanted.get("include"))].concat();
    wanted.insert("include".to_owned(), includes.into());
    wanted == found
}

fn parse(text: &str) -> Result<Map<String, Value>, String> {
    let text = text.trim_start_matches('\u{feff}');
    let text = text.replace("!reference [", &format!("[{REFERENCE}, "));
    let mut documents = documents(&text, &Limits::default()).map_err(|problems| {
        let first = problems.first().map(|first| format!("line {}: {}", first.line, first.message));
        first.unwrap_or_default()
    })?;
    // A `spec:` header is a document of its own, before the jobs.
    match documents.pop().map(|document| document.value) {
        Some(Value::Object(members)) => Ok(members),
        None | Some(Value::Null) => Ok(Map::new()),
        Some(_) => Err("it is no YAML map".to_owned()),
    }
}

/// The items of a member that may be a list or a single item.
pub(super) fn as_list(value: Option<&Value>) -> &[Value] {
    match value {
        None | Some(Value::Null) => &[],
        Some(Value::Array(items)) => items,
        Some(item) => std::slice::from_ref(item),
    }
}

/// The path of an `include` that always brings one file of this repository, as it is.
fn local_path(include: &Value) -> Option<&str> {
    let path = match include.as_object() {
        Some(members) if members.len() == 1 => members.get("local")?.as_str()?,
        Some(_) | None => include.as_str()?,
    };
    let path = path.trim_start_matches("./").trim_start_matches('/');
    let stays_inside =
        Path::new(path).components().all(|part| matches!(part, Component::Normal(_)));
    stays_inside.then_some(path)
}
