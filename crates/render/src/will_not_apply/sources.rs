//! The files that people edited. Errors are found in built objects and in the messages of programs,
//! and this finds the line that caused each. Where several files fit, it names none.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::ApplyErrorCause;
use countersign_manifest::document::json::{list, text, to_text};
use countersign_manifest::kustomization::{is_within, patches, resolve, split};
use countersign_manifest::object::is_kustomization_name;
use countersign_manifest::read::{self, Document};
use countersign_manifest::{Limits, object};
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

use super::{BuildFault, GitFiles, Origin};

/// A path from the root of the repository, and a line from 1.
pub(super) type Place = (String, u32);

/// The edited files of one target that still exist.
pub(super) struct Sources<'o> {
    pub(super) files: Vec<SourceFile>,
    /// Also counts the files that are deleted or have no lines.
    changed_count: usize,
    repository: Option<&'o GitFiles>,
}

/// One edited file.
pub(super) struct SourceFile {
    pub(super) path: String,
    before: String,
    after: String,
    documents: OnceCell<Vec<Document>>,
}

impl SourceFile {
    /// The documents after the edit; none if the file is no manifest.
    pub(super) fn documents(&self) -> &[Document] {
        self.documents.get_or_init(|| self.parse(&self.after))
    }

    pub(super) fn old_documents(&self) -> Vec<Document> {
        self.parse(&self.before)
    }

    /// Whether its new text has a word.
    pub(super) fn mentions(&self, word: &str) -> bool {
        self.after.contains(word)
    }

    /// The line of a field, or of the nearest one above it that the document has.
    pub(super) fn place_of(&self, document: &Document, pointer: &Pointer) -> Place {
        let offset = document.node.name_at(pointer);
        (self.path.clone(), countersign_manifest::text::position(&self.after, offset).0)
    }

    fn parse(&self, content: &str) -> Vec<Document> {
        if !object::is_manifest_name(split(&self.path).1) {
            return Vec::new();
        }
        read::documents(content, &Limits::default()).unwrap_or_default()
    }

    /// The first new line that fits.
    fn added_line(&self, fits: impl Fn(&str) -> bool) -> Option<Place> {
        let old: BTreeSet<&str> = self.before.lines().collect();
        let line = find_line(&self.after, |line| fits(line) && !old.contains(line))?;
        Some((self.path.clone(), line))
    }

    /// The file, with a line if only one is new.
    fn place_of_edit(&self) -> Place {
        let old: BTreeSet<&str> = self.before.lines().collect();
        let added = self.after.lines().zip(1..).filter(|(line, _)| !old.contains(line));
        (self.path.clone(), only(added).map_or(0, |(_, number)| number))
    }

    fn syntax_error(&self) -> Option<Place> {
        let problems = read::documents(&self.after, &Limits::default()).err()?;
        Some((self.path.clone(), problems.last()?.line))
    }

    /// The line that repeats a key, as after a lost `---`, if the message is about that key.
    fn repeated_key(&self, message: &str) -> Option<Place> {
        let overridden = self.documents().iter().flat_map(|document| &document.overridden);
        let offset = overridden.map(|member| member.start).min()?;
        let (first, column) = countersign_manifest::text::position(&self.after, offset);
        let (key, _) = self.after.get(offset..)?.split_once(':')?;
        if !message.contains(&format!("key \"{key}\" already")) {
            return None;
        }
        let start = format!("{}{key}:", " ".repeat(column as usize - 1));
        let mut lines = self.after.lines().zip(1..);
        let (_, line) = lines.find(|(line, number)| *number > first && line.starts_with(&start))?;
        Some((self.path.clone(), line))
    }

    /// The length of the longest end of its path that a message has. Programs name a file by such an end.
    fn named_length(&self, message: &str) -> Option<usize> {
        let ends = self.path.match_indices('/').filter_map(|(at, _)| self.path.get(at + 1..));
        let mut ends = [self.path.as_str()].into_iter().chain(ends);
        let end = ends.find(|end| message.contains(end))?;
        // The name alone says nothing if the message has it in another folder.
        let is_named = end.contains('/')
            || end == self.path
            || words(message).any(|word| word.trim_start_matches("./") == end);
        is_named.then_some(end.len())
    }
}

impl<'o> Sources<'o> {
    /// A target with a gap also reads the files of other clusters, which may have equal objects. So the files
    /// whose paths share the most names with its `directory` come first.
    pub(super) fn read(origin: &'o Origin, directory: &str) -> Result<Self, WorkflowError> {
        let Some(repository) = origin.repository.as_deref() else {
            return Ok(Self { files: Vec::new(), changed_count: 0, repository: None });
        };
        let mut edited = origin.sources.clone();
        edited.retain(|source| source.after.is_some() && is_text_name(&source.path));
        edited.sort_by_key(|source| {
            let is_in_path = |name: &str| source.path.split('/').any(|own| own == name);
            directory.split('/').filter(|name| !is_in_path(name)).count()
        });
        let old = repository.texts(edited.iter().map(|source| source.before.as_ref()))?;
        let new = repository.texts(edited.iter().map(|source| source.after.as_ref()))?;
        let files = edited.into_iter().zip(old).zip(new).map(|((source, before), after)| {
            SourceFile { path: source.path, before, after, documents: OnceCell::new() }
        });
        Ok(Self {
            files: files.collect(),
            changed_count: origin.sources.len(),
            repository: Some(repository),
        })
    }

    /// Whether a file is an input or an assertion of a test, which need not be a valid object.
    pub(super) fn is_of_test(&self, file: &SourceFile) -> Result<bool, WorkflowError> {
        self.repository.map_or(Ok(false), |repository| repository.is_in_test_suite(&file.path))
    }

    /// The paths that the kustomizations above the edited files list as patches; `None` if there is
    /// no such kustomization.
    pub(super) fn patch_files(&self) -> Result<Option<BTreeSet<String>>, WorkflowError> {
        let Some(repository) = self.repository else { return Ok(None) };
        let paths: Vec<&str> = self.files.iter().map(|file| file.path.as_str()).collect();
        let above = repository.kustomizations_above(&paths)?;
        let listed = above.iter().flat_map(|kustomization| {
            let folder = split(&kustomization.path).0;
            patches(&kustomization.value).filter_map(move |entry| resolve(folder, entry))
        });
        Ok((!above.is_empty()).then(|| listed.collect()))
    }

    /// Whether a kustomization above the edited files writes its labels into selectors.
    pub(super) fn have_generated_selectors(&self) -> Result<bool, WorkflowError> {
        self.have_kustomization(|kustomization| {
            let mut labels = list(kustomization, "/labels").iter();
            kustomization.get("commonLabels").is_some()
                || labels.any(|entry| entry.get("includeSelectors") == Some(&Value::Bool(true)))
        })
    }

    /// Whether a kustomization above the edited files sets the namespace of its objects.
    pub(super) fn have_generated_namespace(&self) -> Result<bool, WorkflowError> {
        self.have_kustomization(|kustomization| kustomization.get("namespace").is_some())
    }

    fn have_kustomization(&self, fits: impl Fn(&Value) -> bool) -> Result<bool, WorkflowError> {
        let Some(repository) = self.repository else { return Ok(false) };
        let paths: Vec<&str> = self.files.iter().map(|file| file.path.as_str()).collect();
        let above = repository.kustomizations_above(&paths)?;
        Ok(above.iter().any(|kustomization| fits(&kustomization.value)))
    }

    /// The edited documents that may be the source of an object, the likeliest first. A build may add
    /// a prefix or a suffix to the name.
    pub(super) fn documents_of(&self, object: &Value) -> Vec<(&SourceFile, &Document)> {
        let (kind, name) = (text(object, "/kind"), text(object, "/metadata/name"));
        let files = self.files.iter().filter(|file| file.mentions(kind));
        let mut found: Vec<_> = files
            .flat_map(|file| file.documents().iter().map(move |document| (file, document)))
            .filter(|(_, document)| {
                let written = text(&document.value, "/metadata/name");
                text(&document.value, "/kind") == kind
                    && !written.is_empty()
                    && name.contains(written)
            })
            .collect();
        found.sort_by_key(|(_, document)| text(&document.value, "/metadata/name") != name);
        found
    }

    /// The line that gives a built object this field.
    pub(super) fn locate_field(&self, object: &Value, pointer: &Pointer) -> Option<Place> {
        let value = object.pointer(pointer.as_str());
        let documents = self.documents_of(object);
        let writer = documents.iter().find(|(_, document)| {
            value.is_some() && document.value.pointer(pointer.as_str()) == value
        });
        if let Some((file, document)) = writer {
            return Some(file.place_of(document, pointer));
        }
        // A generator makes a key of each file.
        let key = pointer.segments().last().unwrap_or_default();
        if let Some(file) = self.files.iter().find(|file| split(&file.path).1 == key) {
            return Some(file.place_of_edit());
        }
        // The field comes from a patch, a template or values, or it is missing.
        let scalar = value.filter(|value| !value.is_object() && !value.is_array()).map(to_text);
        let name = pointer.segments().filter(|segment| segment.parse::<usize>().is_err()).last();
        let words = scalar.into_iter().filter(|scalar| scalar.len() > 1).chain(name);
        let by_word = words.filter_map(|word| self.added_line_with(&word)).next();
        let by_object = documents.first().map(|(file, document)| file.place_of(document, pointer));
        // A kustomization may only bring in a file that had the fault before.
        if value.is_some() { by_word.or(by_object) } else { by_object.or(by_word) }
            .or_else(|| self.only_edit(|file| !is_kustomization_name(split(&file.path).1)))
    }

    /// The line that the message of a failed build is about.
    pub(super) fn locate_fault(&self, fault: &BuildFault) -> Result<Option<Place>, WorkflowError> {
        let message = &fault.full_message;
        if let Some(path) = message.strip_suffix(" is outside the repository") {
            // The line may be an old one, which the build only reaches now.
            let names_it = |line: &str| !is_comment(line) && words(line).any(|word| word == path);
            let places = self
                .files
                .iter()
                .filter_map(|file| Some((file.path.clone(), find_line(&file.after, names_it)?)));
            return Ok(only(places));
        }
        let place = if let Some(missing) = message.strip_suffix(" does not exist") {
            self.locate_reference(missing)?
        } else if fault.cause == ApplyErrorCause::Values {
            // A schema quotes the key or the value that it refuses, mostly at the end.
            let quoted = message.split(['\'', '"', '`']).skip(1).step_by(2);
            let words =
                Vec::from_iter(quoted.map(|word| split(word).1).filter(|word| word.len() > 2));
            words.into_iter().rev().find_map(|word| self.added_line_with(word))
        } else {
            self.locate_in_inputs(fault)
        };
        let is_related = |file: &SourceFile| {
            fault.cause == ApplyErrorCause::Values
                || fault
                    .inputs
                    .as_ref()
                    .is_none_or(|inputs| inputs.iter().any(|input| is_within(&file.path, input)))
                || file.mentions(split(&fault.application).1)
        };
        Ok(place.or_else(|| self.only_edit(is_related)))
    }

    fn locate_in_inputs(&self, fault: &BuildFault) -> Option<Place> {
        let message = &fault.full_message;
        let mut files = Vec::from_iter(&self.files);
        if let Some(inputs) = &fault.inputs {
            files.retain(|file| inputs.iter().any(|input| is_within(&file.path, input)));
        }
        // For a repeated key, Kustomize counts the lines of the document, and may name no file.
        if let Some(place) = only(files.iter().filter_map(|file| file.repeated_key(message))) {
            return Some(place);
        }
        let longest = files.iter().filter_map(|file| file.named_length(message)).max()?;
        let file = only(files.iter().filter(|file| file.named_length(message) == Some(longest)))?;
        // Kustomize counts the lines of the document, and not those of its file.
        if message.contains("MalformedYAMLError") && file.after.contains("\n---") {
            return Some(file.syntax_error().unwrap_or_else(|| file.place_of_edit()));
        }
        let after_name = format!("{}:", split(&file.path).1);
        let line = number_after(message, &after_name).or_else(|| number_after(message, "line "));
        Some(line.map_or_else(|| file.place_of_edit(), |line| (file.path.clone(), line)))
    }

    /// The line that names a path. If the path was deleted, that line was not edited.
    fn locate_reference(&self, path: &str) -> Result<Option<Place>, WorkflowError> {
        let edited = only(
            self.files
                .iter()
                .filter_map(|file| file.added_line(|line| refers_to(path, &file.path, line))),
        );
        let (None, Some(repository)) = (&edited, self.repository) else { return Ok(edited) };
        Ok(only(repository.kustomizations_above(&[path])?.into_iter().filter_map(|above| {
            let line = find_line(&above.text, |line| refers_to(path, &above.path, line))?;
            Some((above.path, line))
        })))
    }

    fn added_line_with(&self, word: &str) -> Option<Place> {
        only(self.files.iter().filter_map(|file| file.added_line(|line| line.contains(word))))
    }

    fn only_edit(&self, may_be_cause: impl Fn(&SourceFile) -> bool) -> Option<Place> {
        self.files
            .first()
            .filter(|file| self.changed_count == 1 && may_be_cause(file))
            .map(SourceFile::place_of_edit)
    }
}

fn only<T>(mut candidates: impl Iterator<Item = T>) -> Option<T> {
    candidates.next().filter(|_| candidates.next().is_none())
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_whitespace() || "'\"`,:=()[]{}".contains(c))
}

/// Whether a line of `file` has a word that leads to `path`. A kustomization starts from its own
/// folder, and an application from the root.
fn refers_to(path: &str, file: &str, line: &str) -> bool {
    let (folder, name) = split(file);
    let is_kustomization = object::is_kustomization_name(name);
    let start = if is_kustomization { folder } else { "" };
    let may_have_path = is_kustomization || line.contains('/') || line.contains("path:");
    may_have_path
        && !is_comment(line)
        && words(line).any(|word| resolve(start, word).as_deref() == Some(path))
}

/// Archives and images are large, and have no lines.
fn is_text_name(path: &str) -> bool {
    let name = split(path).1;
    object::is_manifest_name(name) || object::is_kustomization_name(name) || name.ends_with(".tpl")
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

fn find_line(content: &str, is_it: impl Fn(&str) -> bool) -> Option<u32> {
    content.lines().zip(1..).find(|(line, _)| is_it(line)).map(|(_, number)| number)
}

fn number_after(message: &str, start: &str) -> Option<u32> {
    let (_, rest) = message.split_once(start)?;
    rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}
