//! Checks the checkout, branch and target before `apply --commit`, so that the commit will contain
//! exactly the plan's changes.

mod error;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

pub use self::error::CommitError;
use countersign_core::collect::CollectMap as _;
use countersign_gate::apply::commit::CommitBase;
use countersign_manifest::document::effect::FileChange;
use countersign_plan::Plan;
use countersign_project::config::{DirectoryTarget, Limits};
use countersign_project::git::{
    AutoCrlf, EntryKind, GitEnvironment, ObjectId, RefName, Remote, Repository, TreeEntry,
    WorkTreeLocation,
};
use countersign_project::secrets::manifest_files;

use crate::preview as directory;

/// Attributes that can make Git transform any file's content.
const FILTERS: [&str; 3] = ["filter", "working-tree-encoding", "ident"];

/// The caller's options for committing an apply.
pub struct CommitOptions<'a> {
    /// The project's folder.
    pub project: &'a Path,
    /// The plan's folder, which gets the receipt.
    pub plan: &'a Path,
    /// The remote that has the ledger.
    pub remote: &'a Remote,
    /// The branch; `None`: the one that is checked out.
    pub branch: Option<&'a RefName>,
    /// The target.
    pub target: &'a DirectoryTarget,
    /// Limits on reading the target.
    pub limits: &'a Limits,
    /// Whether this resumes an attempt that may already have written files.
    pub resume: bool,
    /// How git is run.
    pub git_environment: &'a GitEnvironment,
}

/// Checks that the plan's changes can be committed, and returns the commit to build on.
///
/// # Errors
/// [`CommitError`]; nothing was changed, and nothing is locked.
pub fn find_base(plan: &Plan, asked: &CommitOptions<'_>) -> Result<CommitBase, CommitError> {
    let within = WorkTreeLocation::discover(asked.project, asked.git_environment)?;
    let within = within.ok_or_else(|| CommitError::NoCheckout(asked.project.to_owned()))?;
    let beside = WorkTreeLocation::discover(asked.plan, asked.git_environment)?;
    let beside = beside.filter(|beside| beside.top == within.top).ok_or_else(|| {
        CommitError::PlanElsewhere { folder: asked.plan.to_owned(), top: within.top.clone() }
    })?;
    let repository = Repository::open(&within.top, asked.git_environment.clone())?;
    let head = repository.head()?.ok_or(CommitError::Unborn)?;
    let (branch, attached) = resolve_branch(&repository, asked.branch)?;
    ensure_at_remote_tip(&repository, asked, &branch, &head)?;
    let target = format!("{}{}", within.prefix, asked.target.path.prefix());
    let settings = repository.config_values(&[AutoCrlf::KEY])?;
    let autocrlf = AutoCrlf::parse(settings.get(AutoCrlf::KEY).map(String::as_str));
    ensure_no_conversion(plan, &repository, &target, autocrlf)?;
    let executable = ensure_target_clean(plan, asked, &repository, &head, &target)?;
    if repository.signs_commits()? {
        // A throwaway commit shows a problem with signing before anything is written.
        repository.commit_of_tree(&head, &[], "Try to sign", 0)?;
    }
    let plan = beside.prefix;
    Ok(CommitBase { repository, top: within.top, branch, attached, head, target, plan, executable })
}

/// The branch that gets the commit, and whether it is checked out.
fn resolve_branch(
    repository: &Repository,
    asked: Option<&RefName>,
) -> Result<(RefName, bool), CommitError> {
    match (repository.head_branch()?, asked) {
        (None, None) => Err(CommitError::Detached),
        (None, Some(asked)) => Ok((asked.clone(), false)),
        (Some(found), Some(asked)) if found != *asked => Err(CommitError::OtherBranch {
            asked: asked.short().to_owned(),
            found: found.short().to_owned(),
        }),
        (Some(found), Some(_) | None) => Ok((found, true)),
    }
}

/// Checks that HEAD is the tip of the remote branch. The push checks this again.
fn ensure_at_remote_tip(
    repository: &Repository,
    asked: &CommitOptions<'_>,
    branch: &RefName,
    head: &ObjectId,
) -> Result<(), CommitError> {
    let (branch_text, remote) = (branch.short().to_owned(), asked.remote.to_string());
    match repository.remote_ref(asked.remote, branch)? {
        None => Err(CommitError::NoBranch { branch: branch_text, remote }),
        Some(there) if there == *head => Ok(()),
        Some(there) => Err(CommitError::NotAtRemoteTip {
            branch: branch_text,
            remote,
            checked_out: short_id(head),
            there: short_id(&there),
        }),
    }
}

fn short_id(id: &ObjectId) -> String {
    id.as_str().chars().take(12).collect()
}

/// Compares the raw bytes in the target's folder with HEAD, bypassing the index, filters and ignore
/// rules. Returns the plan's executable files.
fn ensure_target_clean(
    plan: &Plan,
    asked: &CommitOptions<'_>,
    repository: &Repository,
    head: &ObjectId,
    target: &str,
) -> Result<BTreeSet<String>, CommitError> {
    let beneath = Some(target.trim_end_matches('/')).filter(|path| !path.is_empty());
    let files: BTreeMap<&str, &FileChange> =
        plan.document().effect.files().iter().map(|file| (file.path.as_str(), file)).collect_map();
    let inside = |entry: TreeEntry| Some((entry.path.strip_prefix(target)?.to_owned(), entry));
    let entries = repository.tree(head, beneath)?.into_iter().filter_map(inside);
    let is_file = |(_, entry): &(String, TreeEntry)| {
        matches!(entry.kind, EntryKind::File | EntryKind::Executable)
    };
    let (entries, links): (Vec<_>, Vec<_>) = entries.partition(is_file);
    ensure_no_links(&links, &files)?;
    let entries: Vec<(String, TreeEntry)> = entries
        .into_iter()
        .filter(|(path, _)| directory::is_input_file(asked.target, path))
        .collect();
    let ids: Vec<ObjectId> = entries.iter().map(|(_, entry)| entry.id.clone()).collect();
    let most = asked.limits.max_read_bytes();
    let blobs = repository.blobs(&ids, most)?;
    let committed: BTreeMap<&str, Vec<u8>> = entries
        .iter()
        .zip(blobs)
        .map(|((path, _), blob)| (path.as_str(), blob.unwrap_or_default()))
        .collect_map();
    let live = directory::read_input_files(asked.project, asked.target, asked.limits);
    let mut live = live.map_err(|error| CommitError::TargetUnreadable(Box::new(error)))?;
    // Symlinks are not part of the target, even where they are checked out as regular files.
    links.iter().for_each(|(path, _)| _ = live.remove(path));
    let paths: BTreeSet<&str> =
        committed.keys().copied().chain(live.keys().map(String::as_str)).collect();
    let mut differ = Vec::new();
    for path in paths {
        let (found, kept) = (live.get(path), committed.get(path));
        let word = match (found, kept) {
            (Some(found), Some(kept)) if found == kept => continue,
            (None, None) => continue,
            (Some(_), Some(_)) => "modified",
            (Some(_), None) => "not committed",
            (None, Some(_)) => "gone",
        };
        let written = |file: &&FileChange| {
            let is = |text: &Option<String>, bytes: Option<&Vec<u8>>| {
                let bytes = bytes.map(|bytes| manifest_files::as_planned(file, bytes));
                text.as_deref().map(str::as_bytes) == bytes.as_deref()
            };
            is(&file.after, found) && is(&file.before, kept)
        };
        if !(asked.resume && files.get(path).is_some_and(written)) {
            differ.push(format!("{target}{path} ({word})"));
        }
    }
    if !differ.is_empty() {
        return Err(CommitError::UncommittedChanges(differ));
    }
    let mut staged = repository.staged_paths(head, beneath)?;
    let of_target = |path: &str| asked.target.includes(path, false);
    staged.retain(|path| path.strip_prefix(target).is_none_or(of_target));
    if !staged.is_empty() {
        return Err(CommitError::Staged(staged));
    }
    let runs = |(path, entry): (String, TreeEntry)| {
        (entry.kind == EntryKind::Executable && files.contains_key(path.as_str())).then_some(path)
    };
    Ok(entries.into_iter().filter_map(runs).collect())
}

/// Refuses a plan if one of its files, or a parent folder, is a symlink or submodule in Git.
fn ensure_no_links(
    links: &[(String, TreeEntry)],
    files: &BTreeMap<&str, &FileChange>,
) -> Result<(), CommitError> {
    for (inner, TreeEntry { path, kind, .. }) in links {
        let meets = |file: &&str| {
            file.strip_prefix(inner.as_str())
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        if files.keys().any(meets) {
            let what = if *kind == EntryKind::Symlink { "a symlink" } else { "a submodule" };
            return Err(CommitError::NotRegularFile { path: path.clone(), what });
        }
    }
    Ok(())
}

/// Checks that Git will not convert the plan's files. The commit would still have the approved
/// bytes, but a checkout of it would not.
fn ensure_no_conversion(
    plan: &Plan,
    repository: &Repository,
    target: &str,
    autocrlf: AutoCrlf,
) -> Result<(), CommitError> {
    let files = plan.document().effect.files().iter();
    let written: Vec<(String, &str)> = files
        .filter_map(|file| Some((format!("{target}{}", file.path), file.after.as_deref()?)))
        .collect();
    let paths: Vec<&str> = written.iter().map(|(path, _)| path.as_str()).collect();
    let attributes = repository.attributes(&paths)?;
    for (path, text) in &written {
        let altered = |because| Err(CommitError::Altered { path: path.clone(), because });
        let value = |name: &str| attributes.get(path)?.get(name).map(String::as_str);
        let set = |name: &&&str| value(name).is_some_and(|value| value != "unset");
        if let Some(name) = FILTERS.iter().find(set) {
            return altered(format!("attribute {name}"));
        }
        let (of_text, ends) = (value("text"), value("eol"));
        if of_text == Some("unset") {
            continue;
        }
        if ends == Some("crlf") {
            return altered("attribute eol=crlf".to_owned());
        }
        let is_text = of_text.is_some() || ends.is_some();
        let converted = autocrlf != AutoCrlf::Off;
        if !is_text && autocrlf == AutoCrlf::On {
            return altered("setting core.autocrlf".to_owned());
        }
        if text.contains("\r\n") && (is_text || converted) {
            let what = if is_text { "attribute text" } else { "setting core.autocrlf" };
            return altered(format!("{what}, and it has lines that end in CR LF"));
        }
    }
    Ok(())
}
