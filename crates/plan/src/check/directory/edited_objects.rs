//! Derives changes from edited files: one per object, and one for each file's remaining content. It
//! is a pure function of the contents, so opening a plan gives the same result as creating it.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Digest, ResourceId};
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::edited_file::{self, FileKind};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::kustomization::{self, split};
use countersign_manifest::object::{self, ObjectError};
use countersign_manifest::read::{self, Document};
use countersign_manifest::{Limits, parallel};
use serde_json::{Value, json};

use super::is_manifest_or_kustomization;

/// An object, or a file's non-object content, before and after all edits.
#[derive(Clone, Debug, PartialEq)]
pub struct EditedObject<V = Value> {
    /// Its name.
    pub resource: ResourceRef,
    /// The old value; null if absent.
    pub before: V,
    /// The new value; null if deleted.
    pub after: V,
    /// The files that contain it, before or after.
    pub paths: BTreeSet<String>,
}

/// The old or new version of a file, parsed.
#[derive(Debug, Default)]
struct FileVersion<'k> {
    objects: Vec<(ResourceRef, Cow<'k, Value>)>,
    /// Documents that are not objects, or the file's digest if it cannot be parsed.
    rest: Vec<Value>,
}

/// An object whose values may be borrowed.
type SharedObject<'k> = EditedObject<Cow<'k, Value>>;

/// The occurrences of an object: file index, reference and value.
type Occurrences<'k> = Vec<(usize, ResourceRef, Cow<'k, Value>)>;

/// The old and the new version of a file; `None` where it is absent.
type Versions<'k> = (Option<FileVersion<'k>>, Option<FileVersion<'k>>);

/// The old and the new value of objects that are in memory already.
pub(super) type KnownObjects<'k> = BTreeMap<ResourceId, [&'k Value; 2]>;

/// Returns all changed objects and other changed file content, sorted by id. `place` resolves the
/// reference in a manifest, for example by adding the default namespace.
///
/// # Errors
/// A message if a file contains secret values, or if an edit makes a manifest invalid.
pub fn edited_objects(
    files: &[FileChange],
    place: &(dyn Fn(&ResourceRef) -> ResourceRef + Sync),
) -> Result<Vec<EditedObject>, String> {
    let objects = edited_objects_sharing(files, place, &KnownObjects::new())?;
    let owned = objects.into_iter().map(|EditedObject { resource, before, after, paths }| {
        EditedObject { resource, before: before.into_owned(), after: after.into_owned(), paths }
    });
    Ok(owned.collect())
}

/// As [`edited_objects`], but borrows each value that equals a known one. The reader of a large plan
/// then never holds its objects twice.
pub(super) fn edited_objects_sharing<'k>(
    files: &[FileChange],
    place: &(dyn Fn(&ResourceRef) -> ResourceRef + Sync),
    known: &KnownObjects<'k>,
) -> Result<Vec<SharedObject<'k>>, String> {
    let (mut found, sides) = take_objects(files, place, known)?;
    found.extend(other_content_changes(files, sides));
    found.sort_by_cached_key(|one| one.resource.id());
    Ok(found)
}

/// The files whose new text has more than the objects of the edits, whether or not they only move. A deleted
/// file counts if it had further manifests, such as a second definition.
///
/// # Errors
/// As for [`edited_objects`].
pub fn files_with_other_content<'f>(
    files: &'f [FileChange],
    place: &(dyn Fn(&ResourceRef) -> ResourceRef + Sync),
) -> Result<BTreeSet<&'f str>, String> {
    let (_, sides) = take_objects(files, place, &KnownObjects::new())?;
    let with_rest = files.iter().zip(sides).filter(|(_, (before, after))| match after {
        Some(new) => !new.rest.is_empty(),
        None => before.iter().flat_map(|old| &old.rest).any(|rest| rest.get("metadata").is_some()),
    });
    Ok(with_rest.map(|(file, _)| file.path.as_str()).collect())
}

/// The changed objects, and what is left of each file.
fn take_objects<'k>(
    files: &[FileChange],
    place: &(dyn Fn(&ResourceRef) -> ResourceRef + Sync),
    known: &KnownObjects<'k>,
) -> Result<(Vec<SharedObject<'k>>, Vec<Versions<'k>>), String> {
    let read = parallel::map(files, |file| {
        let (mut before, mut after) = parse_versions(file, place)?;
        for (side, version) in [&mut before, &mut after].into_iter().enumerate() {
            for (resource, value) in version.iter_mut().flat_map(|version| &mut version.objects) {
                if let Some(&same) = known.get(&resource.id()).and_then(|sides| sides.get(side))
                    && *same == **value
                {
                    *value = Cow::Borrowed(same);
                }
            }
        }
        Ok((before, after))
    });
    let mut sides = read.into_iter().collect::<Result<Vec<_>, String>>()?;
    let mut objects: BTreeMap<ResourceId, (Occurrences<'k>, Occurrences<'k>)> = BTreeMap::new();
    for (index, (before, after)) in sides.iter_mut().enumerate() {
        for (resource, value) in before.iter_mut().flat_map(|side| side.objects.drain(..)) {
            objects.entry(resource.id()).or_default().0.push((index, resource, value));
        }
        for (resource, value) in after.iter_mut().flat_map(|side| side.objects.drain(..)) {
            objects.entry(resource.id()).or_default().1.push((index, resource, value));
        }
    }
    let mut found = Vec::new();
    for (before, after) in objects.into_values() {
        found.extend(object_change(files, before, after, &mut sides));
    }
    Ok((found, sides))
}

/// A text with its documents, or with the reasons why it is not YAML.
struct ParsedText<'t> {
    text: &'t str,
    documents: Result<Vec<Document>, Vec<Problem>>,
}

impl<'t> ParsedText<'t> {
    fn new(text: &'t str) -> Self {
        Self { text, documents: read::documents(text, &Limits::default()) }
    }

    /// The first duplicate key. Finding it takes another parse, so that is left to the few texts in
    /// which a member overrides another, or which have a merge key.
    fn duplicate_key(&self) -> Option<Problem> {
        let overrides = |all: &Vec<Document>| all.iter().any(|one| !one.overridden.is_empty());
        let is_clear =
            self.documents.as_ref().is_ok_and(|all| !overrides(all)) && !self.text.contains("<<");
        if is_clear { None } else { read::find_duplicate_key(self.text, &Limits::default()) }
    }
}

/// The old and the new version of a file. Parsing is most of the work of a large plan, so each text
/// is parsed once.
fn parse_versions<'k>(
    file: &FileChange,
    place: &(dyn Fn(&ResourceRef) -> ResourceRef + Sync),
) -> Result<Versions<'k>, String> {
    let path = &file.path;
    let (before, after) = (file.before.as_deref(), file.after.as_deref());
    if !is_manifest_or_kustomization(split(path).1) {
        return Ok((before.map(FileVersion::opaque), after.map(FileVersion::opaque)));
    }
    let (before, after) = (before.map(ParsedText::new), after.map(ParsedText::new));
    if let Some(after) = &after
        && let Some(problem) = introduced_problem(before.as_ref(), after)
    {
        return Err(format!("{path}: {problem}"));
    }
    let before = before.map(|parsed| FileVersion::new(path, parsed, place)).transpose()?;
    let after = after.map(|parsed| FileVersion::new(path, parsed, place)).transpose()?;
    Ok((before, after))
}

/// An edited manifest must parse and have no duplicate keys; otherwise Kustomize cannot build its
/// folder. Templates need not be valid YAML, unless they were before.
fn introduced_problem(before: Option<&ParsedText<'_>>, after: &ParsedText<'_>) -> Option<Problem> {
    let Err(problems) = &after.documents else {
        let duplicate = after.duplicate_key()?;
        return before.and_then(ParsedText::duplicate_key).is_none().then_some(duplicate);
    };
    let is_template = match before.map(|before| &before.documents) {
        Some(Err(_)) => true,
        Some(Ok(documents)) if !documents.is_empty() => false,
        Some(Ok(_)) | None => after.text.contains("{{"),
    };
    if is_template { None } else { problems.first().cloned() }
}

/// The change to one object. If it occurs in several files, as with overlays, the first file in
/// which it differs is used. The other occurrences count as non-object content.
fn object_change<'k>(
    files: &[FileChange],
    mut before: Occurrences<'k>,
    mut after: Occurrences<'k>,
    sides: &mut [Versions<'k>],
) -> Option<SharedObject<'k>> {
    if before.len() > 1 || after.len() > 1 {
        let of = |places: &Occurrences<'k>, file: usize| -> Vec<Cow<'k, Value>> {
            places.iter().filter(|one| one.0 == file).map(|one| one.2.clone()).collect()
        };
        let differs = |file: &usize| {
            let (old, new) = (of(&before, *file), of(&after, *file));
            old.len() < 2 && new.len() < 2 && old != new
        };
        let standing: BTreeSet<usize> = before.iter().chain(&after).map(|one| one.0).collect();
        let chosen = standing.into_iter().find(differs);
        for (file, _, value) in before.extract_if(.., |one| Some(one.0) != chosen) {
            if let Some((Some(side), _)) = sides.get_mut(file) {
                side.rest.push(value.into_owned());
            }
        }
        for (file, _, value) in after.extract_if(.., |one| Some(one.0) != chosen) {
            if let Some((_, Some(side))) = sides.get_mut(file) {
                side.rest.push(value.into_owned());
            }
        }
    }
    let (before, after) = (before.pop(), after.pop());
    let resource = after.as_ref().or(before.as_ref())?.1.clone();
    let standing = before.iter().chain(&after).filter_map(|one| files.get(one.0));
    let paths = standing.map(|file| file.path.clone()).collect();
    let [before, after] =
        [before, after].map(|side| side.map(|(.., value)| value).unwrap_or_default());
    (before != after).then_some(EditedObject { resource, before, after, paths })
}

/// Changes to non-object content. Ignores Kustomization entries that merely track added and removed
/// files.
fn other_content_changes<'k>(
    files: &[FileChange],
    sides: Vec<Versions<'k>>,
) -> Vec<SharedObject<'k>> {
    let of = |is: fn(&FileChange) -> bool| -> BTreeSet<&str> {
        files.iter().filter(|file| is(file)).map(|file| file.path.as_str()).collect()
    };
    let added = of(|file| file.before.is_none());
    let removed = of(|file| file.after.is_none());
    // A file that is only moved does not change.
    let texts = |side: fn(&FileChange) -> (&Option<String>, &Option<String>)| -> BTreeSet<&str> {
        let only = files.iter().map(side).filter(|(_, other)| other.is_none());
        only.filter_map(|(text, _)| text.as_deref()).collect()
    };
    let (gone, new) =
        (texts(|file| (&file.before, &file.after)), texts(|file| (&file.after, &file.before)));
    let moves = |file: &FileChange| match (&file.before, &file.after) {
        (Some(text), None) => new.contains(text.as_str()),
        (None, Some(text)) => gone.contains(text.as_str()),
        _ => false,
    };
    let mut found = Vec::new();
    for (file, (before, after)) in files.iter().zip(sides) {
        if moves(file) {
            continue;
        }
        let path = file.path.as_str();
        let (folder, name) = split(path);
        let rest = |side: Option<FileVersion<'k>>| side.map(|side| side.rest);
        let (before, mut after) = (rest(before), rest(after));
        if object::is_kustomization_name(name)
            && let (Some([before]), Some([after])) = (before.as_deref(), after.as_deref_mut())
        {
            let both = (before, &*after);
            *after = kustomization::revert_file_entries(folder, both, &added, &removed);
        }
        if before.as_ref().unwrap_or(&Vec::new()) == after.as_ref().unwrap_or(&Vec::new()) {
            continue;
        }
        let kind =
            if is_manifest_or_kustomization(name) { FileKind::Manifest } else { FileKind::Plain };
        let resource = edited_file::resource(path, kind);
        let content = |rest: Option<Vec<Value>>| match rest {
            None => Value::Null,
            Some(rest) => {
                let mut rest = rest;
                let content = if rest.len() == 1 { rest.remove(0) } else { Value::Array(rest) };
                let (version, kind) = (&resource.api_version, &resource.kind);
                let metadata = json!({"name": resource.name});
                json!({"apiVersion": version, "kind": kind, "metadata": metadata, "content": content})
            }
        };
        let [before, after] = [before, after].map(|rest| Cow::Owned(content(rest)));
        let paths = BTreeSet::from([path.to_owned()]);
        found.push(EditedObject { resource, before, after, paths });
    }
    found
}

impl FileVersion<'_> {
    /// A file that is known by its digest only.
    fn opaque(text: &str) -> Self {
        let rest = vec![json!({"sha256": Digest::of(text.as_bytes())})];
        Self { objects: Vec::new(), rest }
    }

    fn new(
        path: &str,
        parsed: ParsedText<'_>,
        place: &(dyn Fn(&ResourceRef) -> ResourceRef + Sync),
    ) -> Result<Self, String> {
        let Ok(documents) = parsed.documents else { return Ok(Self::opaque(parsed.text)) };
        let mut side = Self::default();
        for document in documents {
            side.add(document.value, path, place)?;
        }
        Ok(side)
    }

    fn add(
        &mut self,
        value: Value,
        path: &str,
        place: &(dyn Fn(&ResourceRef) -> ResourceRef + Sync),
    ) -> Result<(), String> {
        let value = match object::into_list_items(value) {
            Ok(items) => return items.into_iter().try_for_each(|item| self.add(item, path, place)),
            Err(value) => value,
        };
        if value.is_null() {
            return Ok(());
        }
        if object::holds_secret_values(&value) {
            return Err(format!("{path} has secret values in clear text"));
        }
        let named = match object::identity(&value) {
            _ if object::is_inert(&value) || object::is_kustomization_name(split(path).1) => None,
            Ok(named) => Some(named),
            Err(ObjectError::NoNamespace { .. }) => ResourceRef::from_object(&value),
            Err(ObjectError::Namespaced { .. }) => {
                ResourceRef::from_object(&value).filter(|named| place(named).namespace.is_empty())
            }
            Err(_) => None,
        };
        match named {
            Some(named) if named.group() != edited_file::GROUP => {
                self.objects.push((place(&named), Cow::Owned(value)));
            }
            Some(_) | None => self.rest.push(value),
        }
        Ok(())
    }
}
