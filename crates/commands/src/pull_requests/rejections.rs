//! Keeps a copy of each rejection of a pull request under a ref that is no branch, so that a force push
//! cannot drop it unnoticed. The copies can only fail a check.

use std::collections::BTreeMap;

use countersign_change::request::{
    RequestError, RequestId, WorkTree, is_plan_record, split_plan_path,
};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::Decision;
use countersign_core::trust::root::TrustRoot;
use countersign_gate::approval;
use countersign_plan::in_change::digest_of_other_paths;
use countersign_project::attestations::Attestations;
use countersign_project::files::{self, line_endings::crlf_to_lf};
use countersign_project::git::{CommitAuthor, Edit, NewCommit, RefName, RefUpdate};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_verify::change::Change;
use countersign_verify::records::{CHANGE_FILE, PLAN_FILE};

/// Below this, each request has a ref for each person. Its commit has their files and no parent.
const REFS: &str = "refs/countersign-rejections";
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The copies of the rejections of one request.
pub struct RejectionCopies<'t> {
    tree: &'t WorkTree,
    prefix: String,
}

impl<'t> RejectionCopies<'t> {
    /// Fetches them. If `origin` cannot be asked, those count that this clone has.
    pub fn fetch(tree: &'t WorkTree, request: &RequestId) -> Result<Self, WorkflowError> {
        let prefix = format!("{REFS}/{}", request.as_str());
        let _unreachable = tree
            .repository()
            .fetch_all_below(&tree.repository().default_remote()?, &prefix.parse()?);
        Ok(Self { tree, prefix })
    }

    /// Whether a person has a rejection that they have not withdrawn.
    pub(crate) fn has(&self, person: &Label) -> Result<bool, WorkflowError> {
        Ok(!self.files_of(person)?.is_empty())
    }

    /// Replaces a person's copy with the files of `edits`. Without any, that withdraws it.
    pub(crate) fn replace(&self, person: &Label, edits: Vec<Edit>) -> Result<(), WorkflowError> {
        let (repository, name) = (self.tree.repository(), self.ref_of(person)?);
        let author = CommitAuthor::countersign();
        let message = format!("Keep the rejections of a request\n\n{person}");
        let new = repository.commit(&NewCommit { parent: None, edits, author, message })?.commit;
        let expected = repository.remote_ref(&repository.default_remote()?, &name)?;
        let update = RefUpdate { name: name.clone(), expected, new };
        repository.update_remote_ref(&repository.default_remote()?, update).map_err(|error| {
            RequestError::RecordsNotPushed(name.to_string(), error.to_string()).into()
        })
    }

    /// Fails if the checkout lacks a rejection of its standing approvals, or of a plan that it has. A key
    /// recovery may drop the rejections whose keys are gone from the `recovered` trust.json.
    ///
    /// # Errors
    /// Names the first such rejection.
    pub fn ensure_none_dropped(
        &self,
        trusted: &Trusted,
        recovered: Option<&TrustRoot>,
    ) -> Result<(), WorkflowError> {
        for body in self.tree.repository().message_bodies(&self.prefix.parse()?)? {
            let Ok(person) = String::from_utf8_lossy(&body).trim().parse::<Label>() else {
                continue;
            };
            let Some(reason) = self.dropped_rejection(&person, trusted, recovered)? else {
                continue;
            };
            let message = format!(
                "{person} rejected the pull request, and a later push removed that rejection"
            );
            return Err(WorkflowError::new(Code::ApprovalInvalid, message)
                .because(format!("{person}: {}", Untrusted::value(reason)))
                .hint(format!("change what {person} has rejected, or ask them to withdraw it: `countersign approve --pr BRANCH`")));
        }
        Ok(())
    }

    /// The reason of a person's rejection that is missing from the checkout.
    fn dropped_rejection(
        &self,
        person: &Label,
        trusted: &Trusted,
        recovered: Option<&TrustRoot>,
    ) -> Result<Option<String>, WorkflowError> {
        let copies = self.files_of(person)?;
        let read = |path: &str| files::read_path(&self.tree.top().join(path), u64::MAX).ok();
        for path in copies.keys().filter(|path| path.ends_with(".json") && read(path).is_none()) {
            let Some((folder, _)) = path.rsplit_once("/approvals/") else { continue };
            let in_folder = copies.iter().filter(|(other, _)| other.starts_with(path)).filter_map(
                |(other, bytes)| Some((other.get(folder.len() + 1..)?.to_owned(), bytes.clone())),
            );
            let file = Attestations::from_files(&in_folder.collect_map()).approvals.pop();
            let Some(file) = file else { continue };
            let Ok(statement) = approval::read_for_audit(&file, &trusted.root) else { continue };
            if recovered
                .is_some_and(|next| approval::authenticate(&file, statement.plan, next).is_err())
            {
                continue;
            }
            let is_plan = path.strip_prefix(self.tree.prefix()).and_then(split_plan_path).is_some();
            let document =
                [PLAN_FILE, CHANGE_FILE].iter().find_map(|file| read(&format!("{folder}/{file}")));
            let plan = document.map(crlf_to_lf).map(|bytes| {
                let of_change = Change::parse(&bytes).ok().as_ref().and_then(digest_of_other_paths);
                of_change.unwrap_or_else(|| Digest::of(&bytes))
            });
            if statement.predicate.decision == Decision::Reject
                && (!is_plan || plan == Some(statement.plan))
            {
                return Ok(Some(statement.predicate.reason));
            }
        }
        Ok(None)
    }

    /// The files of a person's copy, by their paths from the repository root.
    fn files_of(&self, person: &Label) -> Result<BTreeMap<String, Vec<u8>>, WorkflowError> {
        let repository = self.tree.repository();
        let Some(commit) = repository.resolve(&self.ref_of(person)?)? else {
            return Ok(BTreeMap::new());
        };
        let mut found = BTreeMap::new();
        for entry in repository.tree(&commit, None)? {
            if entry.kind.is_file() && is_plan_record(self.tree.prefix(), &entry.path) {
                let bytes = repository.file(&commit, &entry.path, MAX_FILE_BYTES)?;
                found.extend(bytes.map(|bytes| (entry.path, bytes)));
            }
        }
        Ok(found)
    }

    fn ref_of(&self, person: &Label) -> Result<RefName, RequestError> {
        Ok(format!("{}/{person}", self.prefix).parse()?)
    }
}
