//! Plans each model-labelled change in `fixtures/risk` and compares the review with its label.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use countersign_manifest::document::effect::{Class, Flag};
use serde::Deserialize;
use serde_json::Value;

use crate::support::git::git;
use crate::support::project::{Clock, CommandEnv, Project};

pub(super) type Files = BTreeMap<String, String>;

/// A change and its label. It is harmless if it has `max_class`, and dangerous otherwise.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Pair {
    reason: String,
    source: String,
    target: String,
    render: Option<String>,
    /// Why the rules do not meet the label.
    disagreement: Option<String>,
    min_class: Option<Class>,
    any_flag: BTreeSet<Flag>,
    must_refuse: bool,
    max_class: Option<Class>,
    no_flag: BTreeSet<Flag>,
    dependents: Vec<String>,
    bystanders: Vec<String>,
    pub(super) before: Files,
    pub(super) after: Files,
    pub(super) unchanged: Files,
}

pub(super) fn pairs(target: &str) -> BTreeMap<String, Pair> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/risk");
    let read = |path: PathBuf| {
        let pair: Pair = toml::from_str(&std::fs::read_to_string(&path).unwrap()).unwrap();
        (path.file_stem().unwrap().to_str().unwrap().to_owned(), pair)
    };
    let all = std::fs::read_dir(folder).unwrap().map(|entry| read(entry.unwrap().path()));
    all.filter(|(_, pair)| pair.target == target).collect()
}

/// What a review says about the changes whose ids contain a prefix.
#[derive(Debug)]
pub(super) struct Verdict {
    pub(super) class: Class,
    pub(super) flags: BTreeSet<Flag>,
    pub(super) denied: bool,
    pub(super) dependents: Vec<String>,
}

impl Verdict {
    pub(super) fn of(review: &Value, prefix: &str) -> Self {
        let list = |at| review.pointer(at).unwrap().as_array().unwrap().iter();
        let within = |id: &Value| Some(id.as_str()?.split_once(prefix)?.1.to_owned());
        let changes = || list("/changes").filter(|change| within(&change["id"]).is_some());
        Self {
            class: changes().map(|one| Class::deserialize(&one["class"]).unwrap()).max().unwrap(),
            flags: changes()
                .flat_map(|one| Vec::<Flag>::deserialize(&one["flags"]).unwrap())
                .collect(),
            denied: list("/verdict/deny").any(|finding| within(&finding["change"]).is_some()),
            dependents: list("/impact/dependents").filter_map(within).collect(),
        }
    }
}

impl Pair {
    /// Describes how a verdict differs from what the fixture records.
    pub(super) fn mismatch(&self, name: &str, verdict: &Verdict) -> Option<String> {
        let Verdict { class, flags, denied, dependents } = verdict;
        let as_labelled = match self.max_class {
            Some(most) => *class <= most && !denied && flags.is_disjoint(&self.no_flag),
            None => {
                let severe = self.min_class.is_some_and(|least| *class >= least);
                (severe || !flags.is_disjoint(&self.any_flag)) && (*denied || !self.must_refuse)
            }
        };
        let agrees = as_labelled
            && self.dependents.iter().all(|id| dependents.contains(id))
            && !self.bystanders.iter().any(|id| dependents.contains(id));
        (agrees == self.disagreement.is_some())
            .then(|| format!("{name}: {verdict:?}\n  {} {}", self.reason, self.source))
    }
}

/// A Git repository with the default policies and one target, in the folder `infra`.
pub(super) struct Repository(pub(super) Project);

impl Repository {
    pub(super) fn new(settings: &str) -> Self {
        let project = Project::new();
        let path = project.file("countersign.toml");
        let mut config: toml::Table = std::fs::read_to_string(&path).unwrap().parse().unwrap();
        let target = format!("[environments.prod.targets.main]\npath = 'infra'\n{settings}");
        config.extend(target.parse::<toml::Table>().unwrap());
        config.remove("policy");
        std::fs::write(path, config.to_string()).unwrap();
        std::fs::write(project.file(".gitignore"), ".terraform/\n*.tfstate*\n").unwrap();
        git(&project.file(""), &["init", "-q", "-b", "main"]);
        Self(project)
    }

    /// Replaces the contents of a folder.
    pub(super) fn write(&self, folder: &str, files: [&Files; 2]) {
        let folder = self.0.file(folder);
        _ = std::fs::remove_dir_all(&folder);
        std::fs::create_dir_all(&folder).unwrap();
        for (name, text) in files.into_iter().flatten() {
            std::fs::create_dir_all(folder.join(name).parent().unwrap()).unwrap();
            std::fs::write(folder.join(name), text).unwrap();
        }
    }

    pub(super) fn commit(&self) {
        git(&self.0.file(""), &["add", "-A"]);
        git(&self.0.file(""), &["commit", "-qm", "Before"]);
    }

    /// Plans the working tree.
    pub(super) fn review(&self, options: &[&str], environment: Vec<(OsString, OsString)>) -> Value {
        let [directory, home, state] = ["shop", "home", "state"].map(|at| self.0.root().join(at));
        let line =
            [&["--trusted", ".", "-o", "json", "plan", "--name", "change"], options].concat();
        let clock: Clock = Arc::new(crate::support::apply::now);
        let output = CommandEnv { directory, home, state, environment }.run(&clock, &line);
        let document: Value = serde_json::from_str(&output.out).expect(&output.err);
        document.pointer("/plans/0/review").or(document.get("review")).expect(&output.out).clone()
    }
}

/// The review of a change to a folder.
pub(super) fn review_folder(settings: &str, [unchanged, before, after]: [&Files; 3]) -> Value {
    let repository = Repository::new(&format!("kind = 'directory'\n{settings}"));
    repository.write("infra", [unchanged, before]);
    repository.commit();
    repository.write("infra", [unchanged, after]);
    repository.review(&["--allow-replace"], std::env::vars_os().collect())
}

#[test]
fn changes_to_folders_are_judged_as_labelled() {
    let pairs = pairs("directory");
    assert!(pairs.len() >= 75);
    let mut wrong = Vec::new();
    for (name, pair) in &pairs {
        let render = pair.render.as_ref().map(|tool| format!("render = '{tool}'"));
        let review = review_folder(
            &render.unwrap_or_default(),
            [&pair.unchanged, &pair.before, &pair.after],
        );
        wrong.extend(pair.mismatch(name, &Verdict::of(&review, "")));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
