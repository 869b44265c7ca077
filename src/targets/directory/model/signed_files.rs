//! Validates file contents that were planned under older rules. The way files are edited may have
//! changed since, so the signed contents are not derived again. They are parsed instead, and must
//! differ by exactly the planned changes.

use std::collections::BTreeMap;

use serde_json::Value;

use super::files::{FilesError, is_manifest_path};
use crate::document::canonical;
use crate::document::effect::FileChange;
use crate::document::ids::ResourceId;
use crate::manifest::{Limits, object, parallel, read};
use crate::objects::assessment::ChangeView;
use crate::target::WrittenFile;

/// A file's objects by id, and its other documents.
#[derive(Default)]
struct FileObjects {
    objects: BTreeMap<ResourceId, Value>,
    others: Vec<Value>,
}

/// Checks every file against the changes.
///
/// # Errors
/// [`FilesError`], if the texts and the changes contradict each other.
pub(super) fn check(
    cases: &[ChangeView<'_>],
    files: Vec<FileChange>,
) -> Result<Vec<WrittenFile>, FilesError> {
    let contents = parallel::map(&files, |file| {
        Ok((parse_file(&file.path, &file.before)?, parse_file(&file.path, &file.after)?))
    });
    let mut acting: BTreeMap<&ResourceId, &ChangeView<'_>> =
        cases.iter().filter(|case| !case.actions.is_empty()).map(|case| (&case.id, case)).collect();
    let mut written = Vec::with_capacity(files.len());
    for (change, contents) in files.into_iter().zip(contents) {
        let (mut before, mut after) = contents?;
        let differ = |id: &ResourceId| FilesError::Before { id: Box::new(id.clone()) };
        let mut ids = Vec::new();
        let touched: Vec<ResourceId> =
            before.objects.keys().chain(after.objects.keys()).cloned().collect();
        for id in touched {
            let Some(case) = acting.get(&id) else { continue };
            let sides = [
                (case.before, before.objects.remove(&id)),
                (case.after, after.objects.remove(&id)),
            ];
            if sides.iter().any(|(said, found)| {
                !canonically_equal(said, found.as_ref().unwrap_or(&Value::Null))
            }) {
                return Err(differ(&id));
            }
            acting.remove(&id);
            ids.push(id);
        }
        // Everything else in the file must be unchanged.
        let others = before.others.len() == after.others.len()
            && before.others.iter().zip(&after.others).all(|(a, b)| canonically_equal(a, b));
        let rest = before.objects.len() == after.objects.len()
            && before
                .objects
                .iter()
                .zip(&after.objects)
                .all(|(a, b)| a.0 == b.0 && canonically_equal(a.1, b.1));
        if ids.is_empty() || !others || !rest {
            return Err(FilesError::Stray { path: change.path });
        }
        written.push(WrittenFile { change, ids });
    }
    match acting.into_keys().next() {
        Some(id) => Err(FilesError::Before { id: Box::new(id.clone()) }),
        None => Ok(written),
    }
}

fn parse_file(path: &str, text: &Option<String>) -> Result<FileObjects, FilesError> {
    let mut content = FileObjects::default();
    let Some(text) = text else { return Ok(content) };
    if !is_manifest_path(path) {
        return Err(FilesError::Stray { path: path.to_owned() });
    }
    let documents = read::documents(text, &Limits::default()).map_err(|problems| {
        let source = Box::new(crate::manifest::edit::EditError::Read(problems));
        FilesError::Edit { path: path.to_owned(), source }
    })?;
    for document in documents {
        content.add(document.value, path, document.line)?;
    }
    Ok(content)
}

impl FileObjects {
    fn add(&mut self, value: Value, path: &str, line: u32) -> Result<(), FilesError> {
        let value = match object::into_list_items(value) {
            Ok(items) => return items.into_iter().try_for_each(|item| self.add(item, path, line)),
            Err(value) => value,
        };
        if object::is_inert(&value) {
            self.others.push(value);
            return Ok(());
        }
        let resource = object::identity(&value).map_err(|source| FilesError::Object {
            path: path.to_owned(),
            line,
            source,
        })?;
        if object::holds_secret_values(&value) {
            return Err(FilesError::Stray { path: path.to_owned() });
        }
        match self.objects.insert(resource.id(), value) {
            None => Ok(()),
            Some(_) => Err(FilesError::Before { id: Box::new(resource.id()) }),
        }
    }
}

/// Whether two values have the same canonical JSON, in which `1.0` is written as `1`.
fn canonically_equal(a: &Value, b: &Value) -> bool {
    a == b || matches!((canonical::to_jcs(a), canonical::to_jcs(b)), (Ok(a), Ok(b)) if a == b)
}
