//! Asks about an edit that an answer describes only in words, unless its blocks have made it.

use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::DescribedEdit;
use countersign_snippets::edit::diff::FileDiff;
use countersign_snippets::edit::{Reading, Standing, yaml};
use countersign_target::editor;
use serde_json::Value;

use super::Resolver;
use super::candidates::Candidate;
use super::snippets::Syntax;

impl Resolver<'_, '_, '_> {
    pub(super) fn add_described_edit(&mut self, edit: &DescribedEdit) -> Result<(), WorkflowError> {
        let typed = edit.location.mentioned.first().map(Vec::as_slice).unwrap_or_default();
        let above = self.effective.iter().rev().find(|(line, _)| *line < self.line);
        let above = above.map(|(_, path)| path.clone());
        let mut paths: Vec<String> = typed
            .iter()
            .map(|typed| self.files_named(typed, &edit.location))
            .filter(|found| found.len() == 1)
            .flatten()
            .collect();
        // "In that file" is the one that the answer has just edited.
        paths.extend(above.clone().filter(|_| typed.is_empty()));
        paths.retain(|path| self.sources.contains(path));
        for path in paths {
            let Some(current) = self.files.read(&path) else { continue };
            let is_edited = self.files.edits().any(|file| file.path == path);
            // A sentence could otherwise probe a hidden value.
            let current = self.text_for_pattern(&path, Some(current));
            let mut results = vec![
                ("replace", replace_quote(edit, &current)),
                ("delete", delete_quote(edit, &current)),
            ];
            if let Some(model) = above.as_ref().filter(|_| edit.repeats && !is_edited) {
                results.push(("same", self.repeat_edit(model, &path, &current)));
            }
            let mut readings = vec![Reading::new("nothing", Standing::Likely, current.clone())];
            for (name, text) in results {
                let is_valid = |text: &String| {
                    Syntax::of(&path) != Syntax::Yaml
                        || yaml::parse_edited(&current, text).is_some()
                };
                let reading =
                    text.filter(is_valid).map(|text| Reading::new(name, Standing::Possible, text));
                reading.into_iter().for_each(|reading| reading.add_to(&mut readings));
            }
            if readings.len() > 1 {
                let subject = format!("what does this sentence mean for {path}?");
                let candidates =
                    [Candidate { path: path.clone(), current, readings, is_anchored: true }];
                for (_, reading) in self.choose_readings(subject, &candidates)? {
                    self.edit_file(&path, Some(reading.text.clone()))?;
                }
            } else if !is_edited {
                self.warnings.push(format!(
                    "{}: line {}: this sentence asks for an edit of {path}, but no block shows it, so it is not planned",
                    self.input_name, self.line
                ));
            }
        }
        Ok(())
    }

    /// The text of a file after the changes that the answer has made to another one.
    fn repeat_edit(&mut self, model: &str, path: &str, current: &str) -> Option<String> {
        let only_document = |text: &str| <[Value; 1]>::try_from(yaml::parse_file(text)?).ok();
        let [mut before] =
            only_document(&self.text_for_pattern(model, self.files.original(model)))?;
        let [after] = only_document(&self.text_for_pattern(model, self.files.read(model)))?;
        let [mut edited] = only_document(current)?;
        for step in json_patch::diff(&before, &after).0 {
            if !means_the_same(&step, &before, &edited) {
                return None;
            }
            for document in [&mut before, &mut edited] {
                json_patch::patch(document, std::slice::from_ref(&step)).ok()?;
            }
        }
        editor::edit_values(current, &[edited], path.ends_with(".json")).ok()?
    }
}

/// Whether a step of a patch meets the same value in both documents, in items of the same names.
fn means_the_same(step: &json_patch::PatchOperation, model: &Value, other: &Value) -> bool {
    let path = step.path().as_str();
    let agrees = |pointer: &str| model.pointer(pointer) == other.pointer(pointer);
    let is_item = |pointer: &&str| {
        let list = pointer.rsplit_once('/').and_then(|(list, _)| model.pointer(list));
        list.is_some_and(Value::is_array)
    };
    let above = path.match_indices('/').filter_map(|(end, _)| path.get(..end));
    agrees(path) && above.filter(is_item).all(|item| agrees(&format!("{item}/name")))
}

fn replace_quote(edit: &DescribedEdit, file: &str) -> Option<String> {
    let (old, new) = edit.replacement.as_ref()?;
    // The new text can have the old one in it, and a block may have made this edit.
    let is_open = file.matches(old.as_str()).count() == 1 && !file.contains(new.as_str());
    is_open.then(|| file.replace(old, new))
}

fn delete_quote(edit: &DescribedEdit, file: &str) -> Option<String> {
    let mut quotes = edit.quotes.iter().filter(|_| edit.removes);
    quotes.find_map(|quote| FileDiff::replacing(quote, "").apply(file).ok())
}
