//! Writes changes of objects into files: into the overlay if Kustomize builds them, and into their
//! own files if the answer edits others too.

use std::collections::BTreeMap;

use countersign_change::proposal::{patch_between, steps_between};
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::document::json::{list, text};
use countersign_manifest::document::operation::{Patch, ResourceRef};
use countersign_manifest::image::Image;
use countersign_manifest::kustomization::resolve;
use countersign_manifest::{Limits, emit, object, read};
use countersign_project::config::DirectoryTarget;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::command::ObjectChange;
use countersign_snippets::edit::yaml;
use countersign_target::editor::{self, Edit};
use countersign_target::evidence::FoundObject;
use serde_json::{Value, json};

use super::Resolver;
use super::objects::PendingObject;

pub(super) const EDIT_SOURCES: &str = "give a diff of the files that it is rendered from";

impl Resolver<'_, '_, '_> {
    /// An object as the answer's edits define it: null if they take it away, `None` if they leave
    /// its file alone.
    pub(super) fn edited_definition(&self, object: &FoundObject) -> Option<Value> {
        self.files.edits().next()?;
        let own = |text: Option<String>| {
            yaml::parse_file(&text?)?
                .into_iter()
                .find(|one| yaml::names_object(one, &object.value) && yaml::is_complete(one))
        };
        let mut files = self.sources.iter().filter(|path| {
            object::is_manifest_name(path) && own(self.files.original(path)).is_some()
        });
        files.find_map(|path| {
            match self.targets.iter().any(|one| self.files.sources(one.2).contains(path)) {
                true => self
                    .files
                    .edits()
                    .any(|file| file.path == *path)
                    .then(|| own(self.files.read(path)).unwrap_or_default()),
                false => Some(Value::Null),
            }
        })
    }

    pub(super) fn write_objects_to_files(&mut self) -> Result<(), WorkflowError> {
        if let [first, rest @ ..] = self.objects.as_slice()
            && let Some(other) = rest.iter().find(|one| one.place != first.place)
        {
            self.line = other.line;
            let message = format!(
                "it changes objects of two targets, {} and {}",
                first.place.1, other.place.1
            );
            return Err(self.refuse(message, "plan each part by itself"));
        }
        let edit = self
            .files
            .edits()
            .find(|file| !self.consumed.contains(&file.path))
            .map(|file| self.earlier_line(&file.path));
        for object in self.objects.clone().iter().filter(|one| one.after != one.found.value) {
            self.line = object.line;
            let target = self
                .targets
                .iter()
                .find(|one| (one.0, one.1) == (&object.place.0, &object.place.1));
            match (target.and_then(|one| one.2.as_directory()), edit) {
                (Some(folder), _) if folder.render == Some(Renderer::Kustomize) => {
                    self.write_to_overlay(object, folder)?
                }
                (Some(DirectoryTarget { render: Some(renderer), .. }), _) => {
                    let message = format!(
                        "{} is rendered by {}, so no command can change it",
                        object::display_id(&object.found.resource.id()),
                        renderer.name()
                    );
                    return Err(self.refuse(
                        message,
                        "give a diff of its values or templates, or `helm upgrade --set`",
                    ));
                }
                (Some(folder), None) if self.args.edits_work_tree => {
                    self.write_to_manifest(object, folder)?;
                }
                (_, None) => {}
                (Some(folder), Some(_)) => self.write_to_manifest(object, folder)?,
                (None, Some(line)) => return Err(self.alternatives(line, object.line)),
            }
        }
        Ok(())
    }

    fn write_to_manifest(
        &mut self,
        object: &PendingObject,
        folder: &DirectoryTarget,
    ) -> Result<(), WorkflowError> {
        let path = object.found.file.clone().unwrap_or_else(|| {
            format!("{}{}", folder.path.prefix(), object::default_path(&object.found.resource))
        });
        let current = self.files.read(&path).unwrap_or_default();
        let documents = read::documents(&current, &Limits::default()).unwrap_or_default();
        let own = documents
            .iter()
            .map(|document| &document.value)
            .find(|one| yaml::names_object(one, &object.found.value));
        let after = match own {
            Some(own) if !object.is_manifest && !object.after.is_null() => {
                let steps = steps_between(&object.found.value, &object.after).into();
                ObjectChange::Json(steps)
                    .apply(own, self.session.now())
                    .map_err(|_| self.alternatives(self.earlier_line(&path), self.line))?
            }
            _ => object.after.clone(),
        };
        let id = own
            .and_then(ResourceRef::from_object)
            .unwrap_or_else(|| object.found.resource.clone())
            .id();
        let edit = if after.is_null() { Edit::Remove } else { Edit::Put(&after) };
        let edited = editor::edit_documents(
            &current,
            &documents,
            &BTreeMap::from([(id, edit)]),
            path.ends_with(".json"),
        );
        let edited =
            edited.map_err(|error| self.refuse(format!("{path}: {error}"), EDIT_SOURCES))?;
        self.edit_file(&path, edited)?;
        self.update_kustomizations()
    }

    fn write_to_overlay(
        &mut self,
        object: &PendingObject,
        folder: &DirectoryTarget,
    ) -> Result<(), WorkflowError> {
        let (resource, folder) = (&object.found.resource, folder.path.prefix());
        let path = self
            .files
            .kustomization_in(&folder)
            .ok_or_else(|| self.refuse(format!("{folder} has no kustomization"), EDIT_SOURCES))?;
        let mut overlay = self.files.read_yaml(&path);
        if object.found.value.is_null() {
            let name = format!("{}-{}.yaml", resource.kind.to_ascii_lowercase(), resource.name);
            let file = resolve(&folder, &name).filter(|file| !self.files.exists(file));
            let file = file.ok_or_else(|| {
                self.refuse(format!("{folder}{name} exists already"), EDIT_SOURCES)
            })?;
            self.edit_file(&file, Some(emit::document(&object.after)))?;
            push(&mut overlay, "resources", name.into());
        } else {
            add_patch(&mut overlay, object);
        }
        let current = self.files.read(&path).unwrap_or_default();
        let edited = editor::edit_values(&current, &[overlay], false)
            .map_err(|error| self.refuse(format!("{path}: {error}"), EDIT_SOURCES))?;
        self.write_file(&path, edited)?;
        self.notes.push(format!(
            "{} is rendered by Kustomize, so the change is made in {path}.",
            object::display_id(&resource.id())
        ));
        Ok(())
    }
}

fn push(overlay: &mut Value, field: &str, entry: Value) {
    let entries = [list(overlay, &format!("/{field}")), &[entry]].concat();
    json_patch::merge(overlay, &json!({field: entries}));
}

fn add_patch(overlay: &mut Value, object: &PendingObject) {
    let resource = &object.found.resource;
    // Patches run before the overlay's own prefix, suffix and namespace are added.
    let name = resource.name.strip_prefix(text(overlay, "/namePrefix")).unwrap_or(&resource.name);
    let name = name.strip_suffix(text(overlay, "/nameSuffix")).unwrap_or(name);
    // A generator adds its hash last.
    let is_hash =
        |end: &str| end.len() == 10 && end.chars().all(|c| "2456789bcdfghkmt".contains(c));
    let name = name
        .rsplit_once('-')
        .filter(|(_, end)| resource.kind == "ConfigMap" && is_hash(end))
        .map_or(name, |(name, _)| name);
    let namespace = Some(text(&object.found.value, "/metadata/namespace"))
        .filter(|own| !own.is_empty() && overlay.get("namespace").is_none());
    let mut target = json!({});
    json_patch::merge(
        &mut target,
        &json!({"kind": resource.kind, "name": name, "namespace": namespace}),
    );
    let mut header = json!({"apiVersion": resource.api_version, "kind": resource.kind, "metadata": {"name": name}});
    let patch = match object.after.is_null() {
        true => Patch::Merge(json!({"$patch": "delete"})),
        false => patch_between(&object.found.value, &update_overrides(overlay, name, object)),
    };
    let patch = match patch {
        Patch::Merge(Value::Object(fields)) if fields.is_empty() => return,
        Patch::Merge(mut fields) => {
            // In this direction, a null stays in the patch.
            json_patch::merge(&mut fields, &header.take());
            fields
        }
        Patch::Operations(steps) => steps,
    };
    push(overlay, "patches", json!({"target": target, "patch": emit::document(&patch)}));
}

/// Updates the entries of `replicas` and `images`, which would override a patch. Returns the object
/// with the changes that are left.
fn update_overrides(overlay: &mut Value, name: &str, object: &PendingObject) -> Value {
    let mut rest = object.after.clone();
    for step in steps_between(&object.found.value, &object.after)
        .iter()
        .filter(|step| text(step, "/op") == "replace")
    {
        let (path, new) = (text(step, "/path"), text(step, "/value"));
        let old = object.found.value.pointer(path).cloned().unwrap_or_default();
        let image = Image::parse(new);
        let tag = image.tag.filter(|_| path.ends_with("/image") && image.digest.is_none());
        let (field, update) = match tag {
            Some(tag) if text(&old, "").starts_with(&format!("{}:", image.name)) => {
                ("images", (image.name, json!({"newTag": tag})))
            }
            _ if path == "/spec/replicas" => {
                ("replicas", (name, json!({"count": step.get("value")})))
            }
            _ => continue,
        };
        let mut entries =
            overlay.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten();
        if let Some(entry) = entries.find(|entry| {
            entry.get("newName").or(entry.get("name")).is_some_and(|own| own == update.0)
        }) {
            json_patch::merge(entry, &update.1);
            rest.pointer_mut(path).into_iter().for_each(|slot| slot.clone_from(&old));
        }
    }
    rest
}
