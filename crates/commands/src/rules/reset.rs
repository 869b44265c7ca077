//! Finds the commit from which an administrator has reset the rules, with `--rules-since` in a workflow.

use countersign_change::request::WorkTree;
use countersign_project::git::{GitError, ObjectId};

const OPTION: &str = "--rules-since";
const WORKFLOWS: [&str; 4] =
    [":/.forgejo/*.y*ml", ":/.gitea/*.y*ml", ":/.github/*.y*ml", ":/.gitlab*.y*ml"];
const MAX_BYTES: u64 = 1 << 20;

/// What the job after a merge passes as `--rules-since`.
#[derive(Debug)]
pub enum Reset {
    /// Nothing.
    None,
    /// This commit.
    At(ObjectId),
    /// Something that only the runner can resolve, such as a variable.
    Unknown,
}

impl Reset {
    /// Reads the workflows of the commit `tip`.
    ///
    /// # Errors
    /// Git fails.
    pub fn in_workflows(tree: &WorkTree, tip: &ObjectId) -> Result<Self, GitError> {
        let repository = tree.repository();
        let workflows = repository.texts_with(tip, &WORKFLOWS, &[OPTION], MAX_BYTES)?;
        let joined = Vec::from_iter(workflows.iter().map(|(_, text)| text.replace("\\\n", " ")));
        let mut names = joined.iter().flat_map(|text| named_commits(text));
        let Some(name) = names.next() else { return Ok(Self::None) };
        if names.any(|other| other != name) {
            return Ok(Self::Unknown);
        }
        Ok(repository.resolve_revision(name).ok().flatten().map_or(Self::Unknown, Self::At))
    }

    /// The commit, if it is known.
    pub fn commit(&self) -> Option<&ObjectId> {
        match self {
            Self::At(commit) => Some(commit),
            Self::None | Self::Unknown => None,
        }
    }
}

fn named_commits(workflow: &str) -> impl Iterator<Item = &str> {
    let lines = workflow.lines().filter(|line| !line.trim_start().starts_with('#'));
    let uses = lines.filter_map(|line| line.split_once(OPTION));
    // `audit` has the same option, which unlocks no apply.
    uses.filter(|(command, _)| !command.contains(" audit ")).map(|(_, rest)| {
        let word = rest.trim_start_matches('=').split_whitespace().next();
        word.unwrap_or_default().trim_matches(['"', '\''])
    })
}
