//! Finds the commits that the protected branch has pointed at, with the verifier's own search.

use std::collections::{HashMap, HashSet};

use countersign_change::request::{
    RecordedMerges, RequestError, WorkTree, config_at, is_plan_record,
};
use countersign_core::document::ids::Label;
use countersign_core::trust::root::{MAX_BYTES, TrustRoot};
use countersign_project::git::{Commit, ObjectId};
use countersign_verify::history::line::{self, CommitReader, Graph};
use countersign_verify::records::PLANS;

/// The commits that the branch has pointed at.
pub(crate) struct Line {
    /// Oldest first. The one before a commit need not be its first parent.
    pub(crate) commits: Vec<Commit>,
    /// See [`line::Line::guessed`].
    pub(crate) guessed: HashSet<String>,
    /// See [`line::find_bypassed`].
    pub(crate) bypassed: Vec<String>,
}

/// The line among `all` that ends with `tip`. It takes none of the `wrong_guesses` for a fast-forward.
pub(crate) fn find_line(
    tree: &WorkTree,
    all: &HashMap<ObjectId, Commit>,
    tip: &ObjectId,
    wrong_guesses: &HashSet<String>,
) -> Result<Line, RequestError> {
    let graph: Graph<'_> = all
        .iter()
        .map(|(id, commit)| (id.as_str(), commit.parents.iter().map(ObjectId::as_str).collect()))
        .collect();
    let has_merges = graph.values().any(|parents| parents.len() > 1);
    let recorded = if has_merges { RecordedMerges::read(tree)? } else { RecordedMerges::default() };
    let entries = recorded.all().iter().map(|merge| (&merge.entry, merge.envelope.as_slice()));
    let entries = Vec::from_iter(entries);
    let mut reader = Reader { tree, all, plan_files: None };
    let may_guess = |id: &str| !wrong_guesses.contains(id);
    let found = line::find_line(&graph, tip.as_str(), &entries, &may_guess, &mut reader);
    let on_line = found.commits.iter().copied().collect();
    let bypassed = line::find_bypassed(&graph, &on_line, &entries, &mut reader);
    Ok(Line {
        commits: found.commits.iter().filter_map(|id| reader.commit(id)).cloned().collect(),
        guessed: found.guessed.into_iter().map(str::to_owned).collect(),
        bypassed: bypassed.into_iter().map(str::to_owned).collect(),
    })
}

/// The part of that line after `base`; without a base, all of it. Where the line does not lead through
/// `base`, these are the first parents that descend from `base`.
pub(crate) fn line_after(
    tree: &WorkTree,
    base: Option<&ObjectId>,
    tip: &ObjectId,
) -> Result<Vec<Commit>, RequestError> {
    if base == Some(tip) {
        return Ok(Vec::new());
    }
    let mut all = tree.repository().commits(tip)?;
    let mut line = find_line(tree, &all, tip, &HashSet::new())?.commits;
    let Some(base) = base else { return Ok(line) };
    if let Some(position) = line.iter().position(|commit| commit.id == *base) {
        return Ok(line.split_off(position + 1));
    }
    let descendants = tree.repository().first_parents_after(base, tip)?;
    Ok(descendants.iter().filter_map(|id| all.remove(id)).collect())
}

struct Reader<'r> {
    tree: &'r WorkTree,
    all: &'r HashMap<ObjectId, Commit>,
    /// Those of all commits, which one run of Git reads when the first are asked for.
    plan_files: Option<HashMap<&'r str, Vec<String>>>,
}

impl<'r> Reader<'r> {
    fn commit(&self, id: &str) -> Option<&'r Commit> {
        self.all.get(&id.parse::<ObjectId>().ok()?)
    }

    fn read_plan_files(&self) -> HashMap<&'r str, Vec<String>> {
        let prefix = self.tree.prefix();
        let commits = Vec::from_iter(self.all.values());
        let pathspec = format!(":(literal){prefix}{PLANS}");
        let changes = self.tree.repository().changes_of(&commits, &[pathspec]).unwrap_or_default();
        let mut files = HashMap::new();
        for (commit, differences) in commits.into_iter().zip(changes) {
            let written = differences.iter().filter(|file| file.after.is_some());
            let paths = written.filter_map(|file| file.path.strip_prefix(prefix));
            let records = paths.filter(|path| is_plan_record("", path));
            files.insert(commit.id.as_str(), records.map(str::to_owned).collect());
        }
        files
    }
}

impl CommitReader for Reader<'_> {
    fn trust(&mut self, commit: &str) -> Option<(Label, TrustRoot)> {
        let commit = commit.parse().ok()?;
        let config = config_at(self.tree, &commit).ok()??;
        let path = format!("{}trust.json", self.tree.prefix());
        let root = self.tree.repository().file(&commit, &path, MAX_BYTES as u64).ok()??;
        Some((config.name, TrustRoot::parse(&root).ok()?))
    }

    fn plan_files(&mut self, commit: &str) -> Vec<String> {
        let all = self.plan_files.take().unwrap_or_else(|| self.read_plan_files());
        self.plan_files.insert(all).get(commit).cloned().unwrap_or_default()
    }

    fn has_edits(&mut self, commit: &str) -> bool {
        let Some(commit) = self.commit(commit) else { return true };
        let Ok(changes) = self.tree.repository().changes_of(&[commit], &[]) else { return true };
        changes.iter().flatten().any(|file| !is_plan_record(self.tree.prefix(), &file.path))
    }
}
