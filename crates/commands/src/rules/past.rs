//! Reads what has left the work tree from the history of the branch: earlier versions of trust.json,
//! and the signatures of plans. It is for display, and authorizes nothing. Only the audit checks that
//! those versions were approved.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use countersign_change::request::{
    RecordedMerges, RequestError, RequestId, WorkTree, fetch_beside, is_plan_record, protected_tip,
    split_plan_path,
};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::trust::root::{MAX_BYTES, TrustRoot};
use countersign_project::attestations::Attestations;
use countersign_project::files;
use countersign_project::git::{Commit, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::beside::REQUEST_REFS;
use countersign_verify::records::{CHANGE_FILE, PLANS};

use crate::session::checkout;
use crate::{Context, Session};

const GIT_TIMEOUT: Duration = Duration::from_secs(300);
const MAX_READ: u64 = 1 << 30;

/// The history of a project. Nothing is read until it is needed.
pub(crate) struct Past {
    tree: Option<WorkTree>,
    /// Whether the checkout is the trusted side, so that its commits count beside the protected branch.
    trusts_checkout: bool,
    has_records_in_refs: bool,
    /// Where versions of trust.json are kept for a project outside Git.
    kept: Option<PathBuf>,
    current: TrustRoot,
    roots: OnceCell<Vec<TrustRoot>>,
}

fn kept_folder(project: &Label, context: &Context) -> Result<PathBuf, WorkflowError> {
    Ok(context.state()?.join("past-trust").join(project.as_str()))
}

/// Keeps a version of trust.json that is about to lose keys or emergencies, unless Git does.
///
/// # Errors
/// The state folder cannot be written.
pub fn keep_root(root: &TrustRoot, context: &Context) -> Result<(), WorkflowError> {
    let folder = context.trusted_folder(false)?;
    let (Ok(None), Ok((config, _))) =
        (files::git_work_tree_above(&folder), countersign_project::trusted::read_settings(&folder))
    else {
        return Ok(());
    };
    context.ensure_state(Code::Error)?;
    let kept = files::open_or_create_folder(&kept_folder(&config.name, context)?)?;
    kept.replace(&format!("{}.json", root.digest()), root.to_bytes(), files::Mode::Private)
        .map_err(WorkflowError::general)
}

impl Past {
    pub(crate) fn new(trusted: &Trusted, session: &mut Session<'_>) -> Self {
        let whole = |path: Result<PathBuf, WorkflowError>| path.ok()?.canonicalize().ok();
        Self {
            tree: checkout::open(GIT_TIMEOUT, session).ok(),
            trusts_checkout: whole(session.trusted_folder(false)) == whole(session.project()),
            has_records_in_refs: trusted.config.keeps_records_in_refs(),
            kept: kept_folder(&trusted.config.name, session).ok(),
            current: trusted.root.clone(),
            roots: OnceCell::new(),
        }
    }

    /// The current trust root, then the earlier ones from `version` on. Those are read only if the
    /// iterator gets that far.
    pub(crate) fn roots_since(&self, version: u64) -> impl Iterator<Item = &TrustRoot> {
        let earlier =
            std::iter::once_with(|| self.roots.get_or_init(|| self.read_roots())).flatten();
        std::iter::once(&self.current).chain(earlier.filter(move |root| root.version() >= version))
    }

    fn read_roots(&self) -> Vec<TrustRoot> {
        let committed = self.versions("trust.json").into_iter().map(|(_, bytes)| bytes);
        let folder = self.kept.as_ref().and_then(|path| files::open_folder(path).ok());
        let kept = folder.iter().flat_map(|folder| {
            let entries = folder.entries().unwrap_or_default().into_iter();
            entries.filter_map(|entry| folder.read(&entry.name, MAX_BYTES as u64).ok())
        });
        committed.chain(kept).filter_map(|bytes| TrustRoot::parse(&bytes).ok()).collect()
    }

    /// The number of the pull request whose ref had a plan, or the change that lists it.
    pub(crate) fn request_of(&self, plan: &str) -> Option<u64> {
        let tree = self.tree.as_ref()?;
        let recorded = RecordedMerges::read(tree).ok()?;
        let mut newest_first = recorded.all().iter().rev();
        let (merge, name) = newest_first
            .find_map(|merge| Some((merge, merge.records.directory_signing(tree, plan)?)))?;
        let requests = &merge.entry.requests;
        let by_name = requests.iter().find(|number| {
            let prefix = RequestId::parse(number).and_then(|request| request.plan_prefix());
            prefix.is_some_and(|prefix| name.starts_with(&prefix))
        });
        by_name.or(requests.first())?.parse().ok()
    }

    /// The signatures that plans and their changes ever had, by the name of the plan.
    pub(crate) fn attestations(&self) -> BTreeMap<String, Attestations> {
        let mut found: BTreeMap<String, BTreeMap<String, Vec<u8>>> = BTreeMap::new();
        for (path, bytes) in self.versions(PLANS) {
            if let Some((name, file)) = split_plan_path(&path) {
                // The first version counts: a later commit cannot overwrite a signature.
                found.entry(name.to_owned()).or_default().entry(file.to_owned()).or_insert(bytes);
            }
        }
        let mut all: BTreeMap<String, Attestations> = found
            .into_iter()
            .map(|(name, files)| (name, Attestations::from_files(&files)))
            .collect_map();
        for of_change in Vec::from_iter(all.values().filter(|one| one.change.is_some()).cloned()) {
            for name in of_change.change.iter().flat_map(|change| change.content().plans.keys()) {
                all.entry(name.to_string()).or_default().add_change(of_change.clone());
            }
        }
        all
    }

    /// Each version of trust.json and of the signatures at a path of the project, oldest first.
    fn versions(&self, path: &str) -> Vec<(String, Vec<u8>)> {
        let read = |tree: &WorkTree| {
            let repository = tree.repository();
            let (protected, head) = (protected_tip(tree)?, repository.head()?);
            let head = head.filter(|_| self.trusts_checkout || protected.is_none());
            let pathspecs = [format!(":(literal){}{path}", tree.prefix())];
            let mut tips = Vec::from_iter(protected.into_iter().chain(head));
            // Signatures are verified wherever they are found. A trust.json from there would not be.
            if path == PLANS {
                if self.has_records_in_refs {
                    let _only_those_of_the_clone = fetch_beside(repository);
                }
                tips.extend(RecordedMerges::tip(tree)?);
                tips.extend(repository.commits_below(REQUEST_REFS)?.into_values());
            }
            let (mut seen, mut files) = (BTreeSet::new(), Vec::<(String, ObjectId)>::new());
            for tip in tips {
                let all = repository.commits(&tip)?;
                let mut commits = Commit::first_parents(&all, &tip);
                commits.retain(|commit| seen.insert(commit.id.clone()));
                files.extend(
                    repository.changes_of(&commits, &pathspecs)?.into_iter().flatten().filter_map(
                        |one| {
                            let path = one.path.strip_prefix(tree.prefix())?;
                            let is_wanted = path == "trust.json"
                                || (is_plan_record("", path)
                                    && (path.contains("/approvals/")
                                        || path.ends_with(CHANGE_FILE)));
                            Some((path.to_owned(), one.after.filter(|_| is_wanted)?.id?))
                        },
                    ),
                );
            }
            let (paths, ids): (Vec<String>, Vec<ObjectId>) = files.into_iter().unzip();
            let found = paths.into_iter().zip(repository.blobs(&ids, MAX_READ)?);
            Ok::<_, RequestError>(found.filter_map(|(path, bytes)| Some((path, bytes?))).collect())
        };
        self.tree.as_ref().and_then(|tree| read(tree).ok()).unwrap_or_default()
    }
}
