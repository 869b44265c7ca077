//! Validates the file contents in a plan. They are parsed, not generated again, and must differ by
//! exactly the planned changes. So a release can change how it edits files.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::canonical;
use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::read::{self, Document};
use countersign_manifest::{Limits, kustomization, object, parallel, secret_values};
use countersign_risk::objects::assessment::ChangeView;
use serde_json::Value;

use super::files::{
    FilesError, collect_objects, is_kustomization_path, is_manifest_path, is_plain,
};
use crate::check::WrittenFile;

/// What the files are compared with.
struct Expected<'a, 'v> {
    changes: BTreeMap<&'a ResourceId, &'a ChangeView<'v>>,
    homes: &'a BTreeMap<ResourceId, String>,
    default: Option<&'a Label>,
    added: BTreeSet<&'a str>,
    removed: BTreeSet<&'a str>,
}

/// Checks every file against the changes. `homes` has the paths of new objects that do not use the
/// default path, and `default` is the default namespace.
///
/// # Errors
/// [`FilesError`], if the texts and the changes contradict each other.
pub(super) fn check(
    cases: &[ChangeView<'_>],
    files: Vec<FileChange>,
    homes: &BTreeMap<ResourceId, String>,
    default: Option<&Label>,
) -> Result<Vec<WrittenFile>, FilesError> {
    let paths = |is: fn(&&FileChange) -> bool| {
        files.iter().filter(is).map(|file| file.path.as_str()).collect()
    };
    let acting = cases.iter().filter(|case| !case.actions.is_empty());
    let expected = Expected {
        changes: acting.map(|case| (&case.id, case)).collect_map(),
        homes,
        default,
        added: paths(|file| file.before.is_none()),
        removed: paths(|file| file.after.is_none()),
    };
    // All files share one budget for alias expansion, so the parallel pass limits each file to its
    // own size.
    let results = parallel::map(&files, |file| expected.check_file(file, 0));
    let mut budget = Limits::default().max_bytes;
    let mut missing: BTreeSet<&ResourceId> = expected.changes.keys().copied().collect();
    let mut all = Vec::with_capacity(files.len());
    for (file, result) in files.iter().zip(results) {
        let (ids, expanded) = result.or_else(|_| expected.check_file(file, budget))?;
        budget = budget.saturating_sub(expanded);
        if let Some(twice) = ids.iter().find(|id| !missing.remove(*id)) {
            return Err(mismatch(twice));
        }
        all.push(ids);
    }
    if let Some(id) = missing.first() {
        return Err(mismatch(id));
    }
    let unsorted =
        files.iter().skip(1).zip(&files).find(|(file, earlier)| file.path <= earlier.path);
    let unchanged = files
        .iter()
        .zip(&all)
        .find(|(file, ids)| ids.is_empty() && !is_kustomization_path(&file.path));
    if let Some(file) = unsorted.map(|(file, _)| file).or(unchanged.map(|(file, _)| file)) {
        return Err(FilesError::Stray { path: file.path.clone() });
    }
    Ok(files.into_iter().zip(all).map(|(change, ids)| WrittenFile { change, ids }).collect())
}

impl Expected<'_, '_> {
    /// Returns the objects that change in a file, and the bytes that its aliases expand to.
    fn check_file(
        &self,
        file: &FileChange,
        budget: usize,
    ) -> Result<(Vec<ResourceId>, usize), FilesError> {
        let path = &file.path;
        let stray = || FilesError::Stray { path: path.clone() };
        let (before, after) =
            (parse(path, &file.before, budget)?, parse(path, &file.after, budget)?);
        let size = |side: &[Document]| side.iter().map(|one| one.expanded).sum::<usize>();
        let expanded = size(&before).max(size(&after));
        if is_kustomization_path(path) {
            let ((first, rest), folder) =
                (before.split_first().ok_or_else(stray)?, kustomization::split(path).0);
            let listed =
                kustomization::with_updated_lists(folder, &first.value, &self.added, &self.removed);
            let wanted = [&listed].into_iter().chain(rest.iter().map(|one| &one.value));
            let follows = listed != first.value && wanted.eq(after.iter().map(|one| &one.value));
            return if follows && is_plain(path) {
                Ok((Vec::new(), expanded))
            } else {
                Err(stray())
            };
        }
        if file.after.as_ref().is_some_and(|text| text.contains("(secret ")) {
            secret_values::ensure_none_added(&before, &after)
                .map_err(|source| FilesError::Secrets { path: path.clone(), source })?;
        }
        let (old, old_rest) = self.split(path, &before, |case| case.before)?;
        let (new, new_rest) = self.split(path, &after, |case| case.after)?;
        let ids: Vec<ResourceId> = old.union(&new).cloned().collect();
        for case in ids.iter().filter_map(|id| self.changes.get(id)) {
            let home = || {
                self.homes
                    .get(&case.id)
                    .cloned()
                    .unwrap_or_else(|| object::default_path(case.resource))
            };
            if old.contains(&case.id) == case.before.is_null()
                || new.contains(&case.id) == case.after.is_null()
                || (case.before.is_null() && home() != *path)
            {
                return Err(mismatch(&case.id));
            }
        }
        let keeps_rest = old_rest.len() == new_rest.len()
            && old_rest.iter().zip(&new_rest).all(|(a, b)| canonically_equal(a, b));
        match keeps_rest && is_manifest_path(path) {
            true => Ok((ids, expanded)),
            false => Err(stray()),
        }
    }

    /// Separates the objects that equal one `side` of their change from all other content.
    fn split<'d>(
        &self,
        path: &str,
        documents: &'d [Document],
        side: for<'v> fn(&ChangeView<'v>) -> &'v Value,
    ) -> Result<(BTreeSet<ResourceId>, Vec<&'d Value>), FilesError> {
        let (mut changed, mut rest) = (BTreeSet::new(), Vec::new());
        for document in documents {
            collect_objects(&document.value, path, document.line, &mut Vec::new())?;
        }
        let mut open: Vec<&Value> = documents.iter().map(|one| &one.value).collect();
        let mut namesakes = BTreeSet::new();
        while let Some(value) = open.pop() {
            if let Some(items) = object::list_items(value) {
                open.extend(items);
                continue;
            }
            match self.change_of(value) {
                Some(case) if canonically_equal(side(case), value) => {
                    // The search runs backwards, and a later object of this name would override it.
                    if !changed.insert(case.id.clone()) || namesakes.contains(&case.id) {
                        return Err(mismatch(&case.id));
                    }
                }
                // A Kustomize patch has the same name as the object that it patches.
                Some(case) => {
                    namesakes.insert(&case.id);
                    rest.push(value);
                }
                None => rest.extend(Some(value).filter(|value| !value.is_null())),
            }
        }
        Ok((changed, rest))
    }

    fn change_of(&self, value: &Value) -> Option<&ChangeView<'_>> {
        let named = object::identity(value).ok().or_else(|| ResourceRef::from_object(value))?;
        let own = self.changes.get(&named.id()).copied();
        own.or_else(|| {
            self.changes.get(&object::with_default_namespace(&named, self.default)?.id()).copied()
        })
    }
}

fn parse(path: &str, text: &Option<String>, budget: usize) -> Result<Vec<Document>, FilesError> {
    let (text, limits) = (text.as_deref().unwrap_or_default(), Limits::default());
    let max_bytes = text.len().max(budget).min(limits.max_bytes);
    read::documents(text, &Limits { max_bytes, ..limits }).map_err(|problems| {
        let first = problems.first().map(ToString::to_string).unwrap_or_default();
        let source = format!("the text cannot be read: {first}").into();
        FilesError::Edit { path: path.to_owned(), source }
    })
}

fn mismatch(id: &ResourceId) -> FilesError {
    FilesError::Before { id: Box::new(id.clone()) }
}

/// Whether two values have the same canonical JSON, in which `1.0` is written as `1`.
fn canonically_equal(a: &Value, b: &Value) -> bool {
    a == b || matches!((canonical::to_exact(a), canonical::to_exact(b)), (Ok(a), Ok(b)) if a == b)
}
