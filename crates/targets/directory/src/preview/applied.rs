//! Compares the files of a folder with the record of what plans wrote there.

use countersign_core::document::ids::Digest;
use countersign_core::error_chain;
use countersign_gate::observe::ObserveError;
use countersign_ledger::applied::{Drift, DriftKind, DriftedField, DriftedItem, Record, State};
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::object::display_id;
use countersign_manifest::secret_values::SecretError;
use countersign_plan::check::directory::edited_objects;
use countersign_project::config::DirectoryTarget;
use countersign_project::custody::masked::Masker;
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::files::{self, FileError};
use countersign_project::secrets::manifest_files;

use super::Directory;

pub(super) fn compare(folder: &Directory<'_>, record: &Record) -> Result<Drift, ObserveError> {
    let project = files::open_folder(folder.project).map_err(super::ObserveError::from)?;
    let limit = folder.limits.max_read_bytes();
    let prefix = folder.target.path.prefix();
    compare_files(&folder.target, record, |key| {
        project.read_below(&format!("{prefix}{key}"), limit)
    })
}

/// `read` gives the contents at a path under the target's folder; `None` if there is no such file.
pub(super) fn compare_files(
    target: &DirectoryTarget,
    record: &Record,
    read: impl Fn(&str) -> Result<Option<Vec<u8>>, FileError>,
) -> Result<Drift, ObserveError> {
    let mut drift = Drift::default();
    for entry in record.entries() {
        let (key, entry) = entry?;
        let path = format!("{}{key}", target.path.prefix());
        drift.compared += 1;
        let live = match read(key) {
            Ok(live) => live,
            Err(error) => {
                drift.unread.push(error_chain::to_line(&error));
                continue;
            }
        };
        if let State::SecretFile(applied) = entry.state {
            let kind = if live.is_some() { DriftKind::Changed } else { DriftKind::Missing };
            let masked = live.map(|live| match manifest_files::mask_file(&live) {
                Ok(Some(text)) => text.into_bytes(),
                Ok(None) | Err(_) => live,
            });
            if masked.is_none_or(|text| Digest::of(&crlf_to_lf(text)) != applied) {
                drift.items.push(DriftedItem::new(key, path, kind));
            }
            continue;
        }
        let State::File(text) = &entry.state else {
            let forms = live.into_iter().flat_map(|bytes| [crlf_to_lf(bytes.clone()), bytes]);
            if !forms
                .into_iter()
                .any(|bytes| entry.state == State::Unknown(Some(Digest::of(&bytes))))
            {
                drift.unread.push(entry.describe_unknown(&path));
            }
            continue;
        };
        let applied = FileChange { path: key.to_owned(), before: text.clone(), after: None };
        if manifest_files::is_expected(&applied, live.as_deref(), false) {
            continue;
        }
        match live.map(|live| masked_text(live, &applied)).transpose() {
            Ok(after) => drift.items.extend(describe(&FileChange { after, ..applied }, &path)),
            Err(why) => drift.unread.push(format!("{path} has changed, and {why}")),
        }
    }
    Ok(drift)
}

fn masked_text(live: Vec<u8>, applied: &FileChange) -> Result<String, SecretError> {
    match manifest_files::mask_file(&live) {
        Ok(Some(masked)) => Ok(masked),
        Err(error)
            if error != SecretError::Unreadable || manifest_files::has_placeholders(applied) =>
        {
            Err(error)
        }
        Ok(None) | Err(_) => String::from_utf8(live).map_err(|_| SecretError::Unreadable),
    }
}

/// One item for each object that differs, or one for the file if that says more. Comments and layout
/// are no drift.
fn describe(file: &FileChange, path: &str) -> Vec<DriftedItem> {
    let kind = |was: bool, is: bool| match (was, is) {
        (true, true) => DriftKind::Changed,
        (true, false) => DriftKind::Missing,
        (false, _) => DriftKind::Added,
    };
    let item = |name: String, kind| DriftedItem {
        text: file.after.clone(),
        ..DriftedItem::new(&file.path, name, kind)
    };
    let whole = item(path.to_owned(), kind(file.before.is_some(), file.after.is_some()));
    let edited = edited_objects(std::slice::from_ref(file), &Clone::clone);
    let (DriftKind::Changed, Ok(edited)) = (whole.kind, edited) else { return vec![whole] };
    let masker = Masker::with_secrets([]);
    let mut found = Vec::new();
    for one in edited {
        let id = one.resource.id();
        if edited_file::path_of(&id).is_some() {
            found.push(whole.clone());
            continue;
        }
        let kind = kind(!one.before.is_null(), !one.after.is_null());
        let mut item = item(format!("{} in {path}", display_id(&id)), kind);
        if kind == DriftKind::Changed {
            item.fields = DriftedField::between(&one.before, &one.after);
            let (before, after) = (masker.mask_value(&one.before), masker.mask_value(&one.after));
            for field in &mut item.fields {
                field.applied = field.path.get(&before).cloned();
                field.live = field.path.get(&after).cloned();
            }
        }
        found.push(item);
    }
    found
}
