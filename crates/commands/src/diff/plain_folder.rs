//! Sets aside the files of plain folders that no plan can hold, or whose effect would be a guess.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{
    ChangeSet, ChangedFile, ReadState, RequestError, deployers, owners,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, ResourceId};
use countersign_manifest::document::json::list;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::kustomization::split;
use countersign_manifest::{Limits, object, read, text};
use countersign_plan::check::directory::edited_objects;
use countersign_project::config::Config;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::without_secret_values;

use super::Rules;

/// What was taken out of a change, or altered in it.
#[derive(Default)]
pub(super) struct SetAside {
    /// The files, from the project, whose new secret values were replaced by digests.
    pub(super) rewritten: BTreeSet<String>,
    /// The files, from the repository root, that no draft has.
    pub(super) states: BTreeMap<String, ReadState>,
    /// Further such files, whose effect is a guess unless a build reads them.
    pub(super) doubtful: BTreeSet<String>,
    /// What is wrong with the broken ones.
    pub(super) errors: Vec<WorkflowError>,
    /// Why a file is not understood.
    pub(super) notes: Vec<String>,
}

/// `plan` stops at a file that no plan can hold. Here the rest still gets its review: such a file
/// is named instead, and a Secret with new values is shown as a built one is.
pub(super) fn make_plannable(changes: &mut ChangeSet, rules: &Rules) -> SetAside {
    let config = rules.config();
    let mut set_aside = SetAside::default();
    let salt = salt_for_secrets(&changes.files);
    let examples = examples_among(&changes.files);
    for file in std::mem::take(&mut changes.files) {
        if !deployers(config, &file.path).iter().any(|target| rules.includes(target.environment)) {
            continue;
        }
        let path = format!("{}{}", changes.prefix, file.path);
        if !rules.is_project() && examples.contains(&file.path) {
            set_aside.notes.push(format!("{path}, whose name says that it is an example"));
            set_aside.states.insert(path, ReadState::NotUnderstood);
            continue;
        }
        if !rules.is_project() && is_repaired(&file) {
            let note = format!("{path}, which was no valid YAML before the change");
            if !adds_lines(&file) {
                set_aside.notes.push(note);
                set_aside.states.insert(path, ReadState::NotUnderstood);
                continue;
            }
            // A new line may be dangerous, so the file keeps its rows.
            set_aside.notes.push(format!("the old {note}; its objects count as new"));
        }
        match plannable(&file, salt.as_deref()) {
            Ok(plannable) => {
                if plannable != file && has_new_secret_values(&file) {
                    set_aside.rewritten.insert(file.path.clone());
                }
                changes.files.push(plannable);
            }
            Err(error) if is_broken_by_edit(&file) => {
                set_aside.states.insert(path, ReadState::Broken);
                set_aside.errors.push(error);
            }
            Err(_) if config.not_deployed.matches(&path, false) => {
                set_aside.states.insert(path, ReadState::NotDeployed);
            }
            Err(_) => {
                let bytes = file.after.as_deref().unwrap_or_default();
                if let Some(reason) = &file.unplannable_reason {
                    set_aside.notes.push(reason.clone());
                } else if text::decode(bytes).is_ok() && text::utf8(bytes).is_err() {
                    set_aside.notes.push(format!("{path}, which is UTF-16; save it as UTF-8"));
                }
                set_aside.states.insert(path, ReadState::NotUnderstood);
            }
        }
    }
    if !rules.is_project() {
        let doubtful = doubtful_paths(&changes.files, config);
        for file in changes.files.extract_if(.., |file| doubtful.contains(&file.path)) {
            set_aside.doubtful.insert(format!("{}{}", changes.prefix, file.path));
        }
    }
    set_aside
}

/// The files with a name like `secret.example.yaml`, unless their objects come from or go to another file.
fn examples_among(files: &[ChangedFile]) -> BTreeSet<String> {
    let (examples, others): (Vec<_>, Vec<_>) = files.iter().partition(|file| {
        let stem = file.path.rsplit_once('.').map_or("", |(stem, _)| stem);
        object::is_manifest_name(&file.path)
            && (stem.ends_with(".example") || stem.ends_with(".sample"))
    });
    let of_others = LazyCell::new(|| {
        BTreeSet::from_iter(others.into_iter().flat_map(texts).flat_map(object_ids))
    });
    let is_apart =
        |file: &&ChangedFile| !texts(file).flat_map(object_ids).any(|id| of_others.contains(&id));
    examples.into_iter().filter(is_apart).map(|file| file.path.clone()).collect()
}

/// Whether a manifest parses only after the change. All its objects then seem to be new.
fn is_repaired(file: &ChangedFile) -> bool {
    let parses = |text| read::documents(text, &Limits::default()).is_ok();
    object::is_manifest_name(&file.path)
        && matches!(*Vec::from_iter(texts(file)), [old, new] if !parses(old) && parses(new))
}

/// Whether an edit does more than indent or remove lines.
fn adds_lines(file: &ChangedFile) -> bool {
    let mut sides = texts(file).map(|text| BTreeSet::from_iter(text.lines().map(str::trim)));
    sides.next().zip(sides.next()).is_some_and(|(old, new)| !new.is_subset(&old))
}

/// Without a project, nothing says what deploys a plain folder. So nobody knows the effect of values and
/// templates in it, nor that of moving a file to another folder of its environment.
fn doubtful_paths(files: &[ChangedFile], config: &Config) -> BTreeSet<String> {
    let mut doubtful = BTreeSet::new();
    let mut by_objects = BTreeMap::<_, Vec<_>>::new();
    let may_have_moves = files.iter().any(|file| file.after.is_none());
    for file in files {
        if is_input_of_another_tool(file) {
            doubtful.insert(file.path.clone());
        } else if may_have_moves
            && (file.before.is_none() || file.after.is_none())
            && let Some(owner) = owners(config, &file.path).first()
        {
            let key = (owner.environment, BTreeSet::from_iter(texts(file).flat_map(object_ids)));
            by_objects.entry(key).or_default().push((file, owner.name));
        }
    }
    for ((_, ids), copies) in by_objects {
        let is_moved = copies.iter().any(|(file, _)| file.after.is_none())
            && copies.iter().any(|(file, _)| file.before.is_none());
        // The plan of one folder follows an object to its new file, unless there are several copies.
        let is_followed = matches!(copies.as_slice(), [(_, first), (_, second)] if first == second);
        if !ids.is_empty() && is_moved && !is_followed {
            doubtful.extend(copies.iter().map(|(file, _)| file.path.clone()));
        }
    }
    doubtful
}

/// Whether a YAML or JSON file has values, a template, or nothing but ciphertext. A manifest with a
/// mistake is none of these.
fn is_input_of_another_tool(file: &ChangedFile) -> bool {
    if !object::is_manifest_name(&file.path) || object::is_kustomization_name(split(&file.path).1) {
        return false;
    }
    // The other version cannot be compared with one that is encrypted as a whole.
    if texts(file).flat_map(str::lines).any(|line| line.starts_with("kind: ENC[")) {
        return true;
    }
    texts(file).all(|text| {
        let has_no_type = !text.contains("apiVersion") && !text.contains("kind:");
        (has_no_type || text.contains("{{")) && object_ids(text).is_empty()
    })
}

fn texts(file: &ChangedFile) -> impl Iterator<Item = &str> {
    file.before.iter().chain(&file.after).filter_map(|bytes| str::from_utf8(bytes).ok())
}

fn object_ids(text: &str) -> Vec<ResourceId> {
    let documents = read::documents(text, &Limits::default()).unwrap_or_default();
    let values = documents
        .iter()
        .flat_map(|document| list(&document.value, "/items").iter().chain([&document.value]));
    values.filter_map(ResourceRef::from_object).map(|resource| resource.id()).collect()
}

/// An encrypted file, a link or another tool's template is no fault of the change. A manifest that
/// stops parsing is.
fn is_broken_by_edit(file: &ChangedFile) -> bool {
    let is_text = file.after.as_deref().is_some_and(|bytes| std::str::from_utf8(bytes).is_ok());
    let deletion = ChangedFile { after: None, ..file.clone() };
    let was_readable =
        plannable(&deletion, salt_for_secrets(std::slice::from_ref(&deletion)).as_deref()).is_ok();
    object::is_manifest_name(&file.path) && is_text && was_readable
}

/// `None` if no Secret has new values. A Secret may move between files, so they share the salt. With it, a
/// guess of one value can be tested only together with all the others.
fn salt_for_secrets(files: &[ChangedFile]) -> Option<String> {
    let text: String =
        files.iter().filter(|file| has_new_secret_values(file)).flat_map(texts).collect();
    (!text.is_empty()).then(|| Digest::of(text.as_bytes()).to_string())
}

fn has_new_secret_values(file: &ChangedFile) -> bool {
    matches!(file.masked(), Err(RequestError::Secrets { .. }))
}

/// The Secrets that leave a file may be the new ones of another file.
fn loses_secret_values(file: &ChangedFile) -> bool {
    has_new_secret_values(&ChangedFile {
        before: file.after.clone(),
        after: file.before.clone(),
        ..file.clone()
    })
}

fn plannable(file: &ChangedFile, salt: Option<&str>) -> Result<ChangedFile, WorkflowError> {
    let unreadable = |reason: String| {
        WorkflowError::new(Code::Error, format!("{} cannot be reviewed", file.path)).because(reason)
    };
    if let Some(reason) = &file.unplannable_reason {
        return Err(unreadable(reason.clone()));
    }
    let mut file = file.clone();
    if let Some(salt) = salt
        && object::is_manifest_name(&file.path)
        && (has_new_secret_values(&file) || loses_secret_values(&file))
    {
        // The text without the values would not have the duplicate any more.
        let new_text = String::from_utf8_lossy(file.after.as_deref().unwrap_or_default());
        if let Some(duplicate) = read::find_duplicate_key(&new_text, &Limits::default()) {
            return Err(unreadable(duplicate.to_string()));
        }
        for bytes in file.before.iter_mut().chain(&mut file.after) {
            let text = without_secret_values(bytes, salt)
                .map_err(|problem| unreadable(problem.to_string()))?;
            *bytes = text.into_bytes();
        }
    }
    let edit = file.masked().map_err(|error| unreadable(error.to_string()))?;
    edited_objects(&[edit], &Clone::clone).map_err(unreadable)?;
    Ok(file)
}
