//! Applies the commands that edit or delete files without giving their text.

use countersign_manifest::kustomization::{is_within, resolve, split};
use countersign_manifest::{Limits, read};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_snippets::command::{KustomizeEdit, SedEdit, YqExpression};
use countersign_target::editor;
use serde_json::Value;

use super::Resolver;
use super::file_steps::NAME_THE_FILE;
use super::paths::list_some;

impl Resolver<'_, '_, '_> {
    pub(super) fn add_yq(
        &mut self,
        typed: &str,
        expression: &YqExpression,
    ) -> Result<(), WorkflowError> {
        let path = self.only_file(typed)?;
        self.edit_documents(&path, |document| expression.apply(document))
    }

    pub(super) fn add_kustomize_edit(
        &mut self,
        folder: &str,
        edit: &KustomizeEdit,
    ) -> Result<(), WorkflowError> {
        let mut folders = self.exact_paths(if folder.is_empty() { "." } else { folder });
        // An answer about one overlay may not say in which folder to run it.
        if let ([only], "") = (self.targets.as_slice(), folder) {
            folders.extend(only.2.source_folder().map(|own| own.prefix()));
        }
        let path = match folders.iter().find_map(|folder| self.files.kustomization_in(folder)) {
            Some(path) => path,
            None if folder.is_empty() => {
                let message =
                    "`kustomize edit` runs in a directory without a kustomization".to_owned();
                return Err(self.refuse(
                    message,
                    "put `cd FOLDER` before it, or name the target with `--target`",
                ));
            }
            None => {
                self.only_file(&format!("{}/kustomization.yaml", folder.trim_end_matches('/')))?
            }
        };
        self.edit_documents(&path, |kustomization| {
            edit.apply(kustomization);
            Ok(())
        })
    }

    pub(super) fn add_sed(&mut self, edit: &SedEdit) -> Result<(), WorkflowError> {
        let mut paths = Vec::new();
        for typed in &edit.paths {
            let Some(pattern) = &edit.containing else {
                paths.push(self.only_file(typed)?);
                continue;
            };
            let folders = self.exact_paths(typed);
            let is_inside =
                |path: &&String| folders.first().is_some_and(|own| is_within(path, own));
            for path in self.files.paths().filter(is_inside).cloned().collect::<Vec<_>>() {
                let text = self.text_for_pattern(&path, self.files.read(&path));
                paths.extend(text.lines().any(|line| pattern.is_match(line)).then_some(path));
            }
        }
        let mut has_effect = false;
        for path in paths {
            let current = self.text_for_pattern(&path, self.files.read(&path));
            let edited = edit.apply(&current).ok_or_else(|| {
                self.refuse(format!("`sed` would make a line of {path} too long"), "give a diff")
            })?;
            // An earlier step may have made the same edit.
            let original = self.text_for_pattern(&path, self.files.original(&path));
            has_effect |=
                edited != current || edit.apply(&original).is_some_and(|own| own != original);
            self.edit_file(&path, Some(edited))?;
        }
        if has_effect {
            return Ok(());
        }
        Err(self.refuse(
            "`sed` finds nothing to change".to_owned(),
            "read the file again, or give a diff",
        ))
    }

    /// Changes the values of a YAML or JSON file, and keeps its layout and comments.
    fn edit_documents(
        &mut self,
        path: &str,
        change: impl Fn(&mut Value) -> Result<(), String>,
    ) -> Result<(), WorkflowError> {
        let refuse = |why: String| self.refuse(format!("{path}: {why}"), "give a diff of it");
        let current = self.files.read(path).unwrap_or_default();
        let documents = read::documents(&current, &Limits::default())
            .map_err(|_| refuse("it is not valid YAML".to_owned()))?;
        let mut values: Vec<Value> = documents.into_iter().map(|document| document.value).collect();
        values.iter_mut().try_for_each(change).map_err(refuse)?;
        let edited = editor::edit_values(&current, &values, path.ends_with(".json"))
            .map_err(|error| refuse(error.to_string()))?;
        let edited = edited.ok_or_else(|| refuse("it has no document".to_owned()))?;
        self.edit_file(path, Some(edited))
    }

    /// A backup or a preview may go to a file that is no part of the project.
    pub(super) fn save_output(&mut self, typed: &str) -> Result<(), WorkflowError> {
        let is_in_project =
            !self.existing_files(typed).is_empty() || self.new_file(typed).is_some();
        // An agent's next command would read the file as it is now.
        if is_in_project || self.args.is_intercepted() {
            let message = format!("only running this command would tell what it writes to {typed}");
            return Err(self.refuse(message, "give a diff or the whole file"));
        }
        self.leave_out_output(typed);
        Ok(())
    }

    pub(super) fn leave_out_output(&mut self, typed: &str) {
        self.warnings.push(format!(
            "{}: line {}: ignored, because it saves output to {}, which no target reads",
            self.input_name,
            self.line,
            Untrusted::value(typed)
        ));
    }

    pub(super) fn only_file(&self, typed: &str) -> Result<String, WorkflowError> {
        match self.existing_files(typed).as_slice() {
            [path] => Ok(path.clone()),
            [] => self.ensure_editable(typed).and(Err(self.refuse(
                format!("there is no file {typed}"),
                "name each file by its path in the project",
            ))),
            several => {
                Err(self.refuse(format!("{typed} can be {}", list_some(several)), NAME_THE_FILE))
            }
        }
    }

    pub(super) fn remove(&mut self, typed: &str, is_recursive: bool) -> Result<(), WorkflowError> {
        let exact = self.exact_paths(typed);
        let is_gone =
            self.files.edits().any(|file| exact.contains(&file.path) && file.after.is_none());
        if is_gone || self.loose.iter().any(|file| file.name.as_deref() == Some(typed)) {
            return Ok(());
        }
        let files_in = |folder: &String| -> Vec<String> {
            let is_inside = |path: &&String| *path != folder && is_within(path, folder);
            self.files.paths().filter(is_inside).cloned().collect()
        };
        let folder = exact.iter().find(|folder| !folder.is_empty() && !files_in(folder).is_empty());
        let Some(folder) = folder else {
            let path = self.only_file(typed)?;
            return self.edit_file(&path, None);
        };
        if !is_recursive {
            return Err(
                self.refuse(format!("{typed} is a directory"), "delete it with `git rm -r`")
            );
        }
        // Git would delete these too, so leaving them would be another change.
        let listed =
            self.files.listed.iter().filter_map(|path| path.strip_prefix(&self.files.prefix));
        for path in listed.filter(|path| is_within(path, folder)) {
            self.ensure_editable(&self.project.join(path).to_string_lossy())?;
        }
        let (paths, folder) = (files_in(folder), folder.clone());
        paths.iter().try_for_each(|path| self.edit_file(path, None))?;
        self.removed_folders.push(folder);
        Ok(())
    }

    /// Takes deleted folders out of the kustomizations above them.
    pub(super) fn unlist_removed_folders(&mut self) -> Result<(), WorkflowError> {
        for folder in self.removed_folders.clone() {
            let above = std::iter::successors(Some(folder.as_str()), |inner| {
                (!inner.is_empty()).then(|| split(inner).0)
            });
            let kustomizations: Vec<String> =
                above.filter_map(|outer| self.files.kustomization_in(outer)).collect();
            for own in kustomizations {
                let kustomization = self.files.read_yaml(&own);
                let entries =
                    countersign_manifest::document::json::list(&kustomization, "/resources");
                let is_gone = |entry: &&str| {
                    resolve(split(&own).0, entry).is_some_and(|path| is_within(&path, &folder))
                };
                let gone = entries.iter().filter_map(Value::as_str).filter(is_gone);
                let gone: Vec<String> = gone.map(str::to_owned).collect();
                if !gone.is_empty() {
                    self.add_kustomize_edit(
                        &self.project.join(split(&own).0).to_string_lossy(),
                        &KustomizeEdit::RemoveResources(gone),
                    )?;
                    self.note(&format!("no longer lists {folder} in {own}"));
                }
            }
        }
        Ok(())
    }
}
