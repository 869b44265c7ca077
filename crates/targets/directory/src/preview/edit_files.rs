//! Derives the new file contents as a pure function of the old contents and the changes. Each
//! changed object must occur in exactly one file and match the plan. Kustomizations are updated for
//! added and removed files.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::secret_values::{self, SecretError};
use countersign_manifest::{Limits, object, parallel, read};
use countersign_plan::check::WrittenFile;
use countersign_plan::check::directory::files::{
    FilesError, collect_objects, is_kustomization_path, is_manifest_path, is_plain,
};
use countersign_risk::objects::assessment::ChangeView;
use countersign_target::editor::{Edit, EditError, edit_documents, update_file_lists};

/// The edits to one file, keyed by object id as written in the file.
type Edits<'c> = BTreeMap<ResourceId, Edit<'c>>;

/// The changes that have actions, by object id.
type ActiveChanges<'c, 'v> = BTreeMap<&'c ResourceId, &'c ChangeView<'v>>;

/// Applies the changes to individual files.
struct FileEditor<'c, 'v> {
    acting: ActiveChanges<'c, 'v>,
    /// Default namespace for objects.
    default: Option<&'c Label>,
}

/// Returns every changed file, sorted by path. `homes` has the paths of new objects that do not use
/// the default path, and `default` is the default namespace.
///
/// # Errors
/// [`FilesError`], if the texts and the changes contradict each other.
pub(super) fn derive_files(
    cases: &[ChangeView<'_>],
    before: BTreeMap<String, Option<String>>,
    homes: &BTreeMap<ResourceId, String>,
    default: Option<&Label>,
) -> Result<Vec<WrittenFile>, FilesError> {
    let acts = |case: &&ChangeView<'_>| !case.actions.is_empty();
    let acting: ActiveChanges<'_, '_> =
        cases.iter().filter(acts).map(|case| (&case.id, case)).collect_map();
    let reading = FileEditor { acting, default };
    let mut created: BTreeMap<String, Vec<&ChangeView<'_>>> = BTreeMap::new();
    for case in reading.acting.values().filter(|case| case.before.is_null()) {
        let home = homes.get(&case.id).cloned();
        let home = home.unwrap_or_else(|| object::default_path(case.resource));
        created.entry(home).or_default().push(case);
    }
    let (lists, before): (Vec<_>, Vec<_>) =
        before.into_iter().partition(|(path, _)| is_kustomization_path(path));
    let most = Limits::default().max_bytes;
    let look = |path: &str, text: &Option<String>, expanded: usize| {
        let created = created.get(path).map(Vec::as_slice).unwrap_or_default();
        let text = text.as_deref();
        let max_bytes = text.map_or(0, str::len).max(expanded).min(most);
        reading.edit_file(path, text, created, Limits { max_bytes, ..Limits::default() })
    };
    // All files share one budget for alias expansion, so the parallel pass limits each file to its
    // own size.
    let results = parallel::map(&before, |(path, text)| look(path, text, 0));
    let mut left = most;
    let (mut used, mut stray) = (BTreeSet::new(), None);
    let mut seen = BTreeSet::new();
    let mut found = Vec::with_capacity(before.len());
    for ((path, before), result) in before.into_iter().zip(results) {
        let result = result.or_else(|_| look(&path, &before, left));
        let FileEditResult { ids, edited, changed, expanded } = result?;
        left = left.saturating_sub(expanded);
        for id in changed {
            if let Some(twice) = seen.replace(id) {
                return Err(FilesError::Before { id: Box::new(twice) });
            }
        }
        if ids.is_empty() {
            stray.get_or_insert(path);
            continue;
        }
        used.insert(path.clone());
        let change = FileChange { path, before, after: edited };
        found.push(WrittenFile { change, ids });
    }
    let homeless = |case: &&&ChangeView<'_>| !case.before.is_null() && !seen.contains(&case.id);
    if let Some(case) = reading.acting.values().find(homeless) {
        return Err(FilesError::Before { id: Box::new(case.id.clone()) });
    }
    if let Some(path) = stray.or_else(|| created.into_keys().find(|path| !used.contains(path))) {
        return Err(FilesError::Stray { path });
    }
    let lists = update_kustomizations(lists, &found)?;
    found.extend(lists);
    found.sort_by(|a, b| a.change.path.cmp(&b.change.path));
    Ok(found)
}

/// Updates Kustomizations for added and removed files. Returns only those that change.
fn update_kustomizations(
    lists: Vec<(String, Option<String>)>,
    files: &[WrittenFile],
) -> Result<Vec<WrittenFile>, FilesError> {
    let of = |side: fn(&FileChange) -> bool| -> BTreeSet<&str> {
        let changes = files.iter().map(|file| &file.change).filter(|change| side(change));
        changes.map(|change| change.path.as_str()).collect()
    };
    let added = of(|change| change.before.is_none());
    let removed = of(|change| change.after.is_none());
    let mut found = Vec::new();
    for (path, before) in lists {
        let Some(text) = &before else { return Err(FilesError::Stray { path }) };
        if !is_plain(&path) {
            return Err(FilesError::Stray { path });
        }
        let after = update_file_lists(&path, text, &added, &removed)
            .map_err(|error| FilesError::Edit { path: path.clone(), source: Box::new(error) })?;
        if after.is_some() {
            found.push(WrittenFile { change: FileChange { path, before, after }, ids: Vec::new() });
        }
    }
    Ok(found)
}

/// The result of editing one file.
struct FileEditResult {
    /// Its changed objects. A file without any does not belong in the plan.
    ids: Vec<ResourceId>,
    /// The new text, or `None` if the last document was removed.
    edited: Option<String>,
    /// The subset of `ids` that was already in the file.
    changed: Vec<ResourceId>,
    /// Bytes that aliases expanded to.
    expanded: usize,
}

impl FileEditor<'_, '_> {
    fn edit_file(
        &self,
        path: &str,
        text: Option<&str>,
        created: &[&ChangeView<'_>],
        limits: Limits,
    ) -> Result<FileEditResult, FilesError> {
        if text.is_some() && !is_manifest_path(path) {
            return Err(FilesError::Stray { path: path.to_owned() });
        }
        let wrong = |error| FilesError::Edit { path: path.to_owned(), source: Box::new(error) };
        let text = text.unwrap_or_default();
        let documents = read::documents(text, &limits);
        let documents = documents.map_err(|problems| wrong(EditError::Read(problems)))?;
        let mut objects = Vec::new();
        for document in &documents {
            collect_objects(&document.value, path, document.line, &mut objects)?;
        }
        let mut edits: Edits<'_> = BTreeMap::new();
        let mut ids: Vec<ResourceId> = created.iter().map(|case| case.id.clone()).collect();
        for case in created {
            let named = ResourceRef::from_object(case.after)
                .map_or_else(|| case.id.clone(), |one| one.id());
            edits.insert(named, edit_for(case));
        }
        let mut changed = Vec::new();
        for (named, value) in &objects {
            let Some(case) = self.find_change(named) else { continue };
            let twice = || FilesError::Before { id: Box::new(case.id.clone()) };
            // A Kustomize patch has the same name as the object that it patches.
            if case.before != *value {
                if edits.contains_key(&named.id()) {
                    return Err(twice());
                }
                continue;
            }
            if edits.insert(named.id(), edit_for(case)).is_some() {
                return Err(twice());
            }
            changed.push(case.id.clone());
        }
        ids.extend(changed.iter().cloned());
        let edited = match edits.is_empty() {
            // No change belongs to this file. The caller reports that after checking all files.
            true => None,
            false => {
                edit_documents(text, &documents, &edits, path.ends_with(".json")).map_err(wrong)?
            }
        };
        if let Some(after) = edited.as_deref().filter(|after| after.contains("(secret ")) {
            let wrong = |source| FilesError::Secrets { path: path.to_owned(), source };
            let after = read::documents(after, &Limits::default());
            let after = after.map_err(|_| wrong(SecretError::Unreadable))?;
            secret_values::ensure_none_added(&documents, &after).map_err(wrong)?;
        }
        let expanded =
            documents.iter().fold(0, |sum: usize, document| sum.saturating_add(document.expanded));
        Ok(FileEditResult { ids, edited, changed, expanded })
    }

    /// Finds the change for an object, given its reference as written in the file.
    fn find_change(&self, named: &ResourceRef) -> Option<&ChangeView<'_>> {
        let own = self.acting.get(&named.id()).copied();
        own.or_else(|| {
            let placed = object::with_default_namespace(named, self.default)?;
            self.acting.get(&placed.id()).copied()
        })
    }
}

fn edit_for<'c>(change: &ChangeView<'c>) -> Edit<'c> {
    if change.after.is_null() { Edit::Remove } else { Edit::Put(change.after) }
}
