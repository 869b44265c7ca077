//! Reads a plan with its change and its decisions from Git, wherever they are stored.

use countersign_manifest::kustomization::is_within;
use countersign_project::attestations::{PlanFiles, parse_change};
use countersign_project::files::Scratch;
use countersign_project::git::{Difference, Entry, EntryKind, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_verify::change::NAME_SUFFIX;
use countersign_verify::records::{
    CHANGE_FILE, PLAN_FILE, PLANS, RecordFiles, is_record, split_plan_path,
};

use super::{Records, RequestError, WorkTree};

/// The most that is read of a plan's directory, beyond the size of a plan.
const MAX_STATEMENT_BYTES: u64 = 64 << 20;

/// The directories of `plans/` in a commit, together with the records that are kept beside it. Nothing
/// is verified, and nothing is read until it is asked for.
#[derive(Clone, Debug)]
pub struct RecordSet {
    tree: WorkTree,
    commit: ObjectId,
    /// Only those that the commit lacks.
    beside: Records,
}

impl RecordSet {
    /// The records that a commit or tree has itself.
    pub fn committed(tree: &WorkTree, commit: &ObjectId) -> Self {
        Self { tree: tree.clone(), commit: commit.clone(), beside: Records::default() }
    }

    /// Adds the records `beside` a commit or tree. What is committed always wins, so that a ref cannot hide
    /// it from the check. Statements count only beside the document that they were made for.
    ///
    /// # Errors
    /// [`RequestError::InTheWay`] if no checkout could have both, as an apply needs.
    pub fn new(tree: &WorkTree, commit: &ObjectId, beside: &Records) -> Result<Self, RequestError> {
        let mut records = Self::committed(tree, commit);
        if beside.plan_names().is_empty() {
            return Ok(records);
        }
        let mut committed = Records::default();
        for entry in tree.repository().tree(commit, Some(&format!("{}{PLANS}", tree.prefix())))? {
            let path = entry.path.strip_prefix(tree.prefix()).unwrap_or_default();
            committed.files.insert(path.to_owned(), entry.id);
        }
        let own_documents = beside.documents();
        let committed_documents = committed.documents();
        records.beside = beside.only(|path| {
            let Some((name, _)) = split_plan_path(path) else { return false };
            let has_its_document = match (own_documents.get(name), committed_documents.get(name)) {
                (Some(own), Some(committed)) => own == committed,
                (own, committed) => own.or(committed).is_some(),
            };
            has_its_document && !committed.files.contains_key(path)
        });
        let in_the_way = committed.paths().find(|file| {
            records.beside.paths().any(|path| is_within(path, file) || is_within(file, path))
        });
        match in_the_way {
            Some(path) => Err(RequestError::InTheWay(format!("{}{path}", tree.prefix()))),
            None => Ok(records),
        }
    }

    /// The records that count beside the commit.
    pub fn beside(&self) -> &Records {
        &self.beside
    }

    /// The same as the differences that committing them would make.
    pub fn additions(&self) -> impl Iterator<Item = Difference> {
        self.beside.files.iter().map(|(path, blob)| Difference {
            path: format!("{}{path}", self.tree.prefix()),
            before: None,
            after: Some(Entry { kind: EntryKind::File, id: Some(blob.clone()) }),
        })
    }

    /// The names of the changes that list a plan.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn changes_listing(&self, plan: &str) -> Result<Vec<String>, RequestError> {
        self.below(PLANS)?.changes_listing(&self.tree, plan)
    }

    /// The plans that a signature in `plans/NAME` is about. For a change, those are the plans that it
    /// lists, and itself if it signs other paths.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn plans_signed_in(&self, name: &str) -> Result<Vec<String>, RequestError> {
        let mut change = None;
        if name.ends_with(NAME_SUFFIX) {
            let document = self.below(&format!("{PLANS}/{name}/{CHANGE_FILE}"))?;
            let bytes = document.read(&self.tree)?.into_values().next();
            change = bytes.and_then(|bytes| parse_change(name, bytes));
        }
        let Some(change) = change else { return Ok(vec![name.to_owned()]) };
        let listed = change.content().plans.keys().map(ToString::to_string);
        Ok(listed.chain(change.has_other_paths().then(|| name.to_owned())).collect())
    }

    /// Reads `plans/NAME`, with the change that lists it. A directory without a document gives no bytes.
    ///
    /// # Errors
    /// [`RequestError`], also if the plan is larger than the project allows.
    pub fn plan_files(&self, name: &str, rules: &Trusted) -> Result<PlanFiles, RequestError> {
        let limit = u64::try_from(rules.config.limits.max_plan_bytes).unwrap_or(u64::MAX);
        let mut changes = Vec::new();
        for change in self.changes_listing(name)? {
            changes.push(self.read_directory(&change, limit)?);
        }
        let files = PlanFiles::from_files(self.read_directory(name, limit)?);
        Ok(files.with_change_among(&changes, &rules.root))
    }

    /// Copies the directories of a plan and of its change, for a command that writes beside them.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn export(&self, plan: &str, copy: &Scratch) -> Result<(), RequestError> {
        for name in self.changes_listing(plan)?.into_iter().chain([plan.to_owned()]) {
            let directory = format!("{PLANS}/{name}");
            if copy.path().join(&directory).exists() {
                continue;
            }
            for (path, bytes) in self.below(&directory)?.read(&self.tree)? {
                copy.write(&path, &bytes)?;
            }
        }
        Ok(())
    }

    fn read_directory(&self, name: &str, plan_limit: u64) -> Result<RecordFiles, RequestError> {
        let all = self.below(&format!("{PLANS}/{name}"))?;
        let plan = all.only(|path| path.ends_with(&format!("{name}/{PLAN_FILE}")));
        let others = all.only(|path| !plan.files.contains_key(path));
        let others_limit = plan_limit.saturating_add(MAX_STATEMENT_BYTES);
        let mut files = RecordFiles::new();
        for (records, limit) in [(plan, plan_limit), (others, others_limit)] {
            for (path, bytes) in records.read_up_to(&self.tree, limit)? {
                files.extend(split_plan_path(&path).map(|(_, file)| (file.to_owned(), bytes)));
            }
        }
        Ok(files)
    }

    /// The records at or below a path of the project.
    fn below(&self, place: &str) -> Result<Records, RequestError> {
        let prefix = self.tree.prefix();
        let mut records = self.beside.only(|path| is_within(path, place));
        for entry in self.tree.repository().tree(&self.commit, Some(&format!("{prefix}{place}")))? {
            if let Some(path) = entry.path.strip_prefix(prefix)
                && entry.kind.is_file()
                && is_record("", path)
            {
                records.files.insert(path.to_owned(), entry.id);
            }
        }
        Ok(records)
    }
}
