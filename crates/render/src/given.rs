//! Reads manifests that somebody else has built, so that they compare like those that we build.

use std::collections::BTreeMap;

use countersign_core::document::ids::Digest;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::{Limits, bookkeeping, emit, object, read, text};
use countersign_plan::built::secrets;
use serde_json::{Value, json};

use crate::gitops::make_plannable;
use crate::hidden_secrets::stored_data;
use crate::{Manifests, RenderError, objects};

/// The member that a Secret has while its digest is taken.
const SALT: &str = "countersign.invalid/salt";

/// The objects of any number of files.
#[derive(Debug)]
pub struct GivenObjects {
    salt: String,
    /// Each object with its text, by its id.
    texts: BTreeMap<String, (ResourceRef, String)>,
}

impl GivenObjects {
    /// `salt` is a secret that both sides of a comparison share. These Secrets may not be in Git, so
    /// their digests must not allow guessing.
    pub fn new(salt: &str) -> Self {
        Self { salt: salt.to_owned(), texts: BTreeMap::new() }
    }

    /// Adds the objects of a file, without the fields that an API server keeps for itself.
    ///
    /// # Errors
    /// The file has something that is no object, or an object that is there already.
    pub fn add_file(&mut self, bytes: &[u8], limits: &Limits) -> Result<(), Problem> {
        let decoded = text::decode(bytes)?;
        let documents = read::documents(decoded.content(), limits).map_err(first_problem)?;
        for document in documents.into_iter().filter(|document| !document.value.is_null()) {
            let items = object::into_list_items(document.value).unwrap_or_else(|one| vec![one]);
            for item in items {
                self.add_object(item)
                    .map_err(|message| Problem::new(message).at(document.line, 1))?;
            }
        }
        Ok(())
    }

    fn add_object(&mut self, mut value: Value) -> Result<(), String> {
        if object::is_kustomization(&value) {
            return Err("this is a kustomization; compare what `kustomize build` prints".to_owned());
        }
        bookkeeping::remove_all(&mut value);
        hide_values(&mut value, &self.salt);
        let resource = objects::resource_of(&value, 0).map_err(
            |_| "this is no Kubernetes object: it lacks `apiVersion`, `kind` or `metadata.name`",
        )?;
        match self.texts.insert(resource.id().to_string(), (resource, emit::document(&value))) {
            None => Ok(()),
            Some((first, _)) => Err(format!("{} is there twice", object::display_id(&first.id()))),
        }
    }

    /// Whether no object was added.
    pub fn is_empty(&self) -> bool {
        self.texts.is_empty()
    }

    /// One file for each object, as a build has them.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn into_manifests(self) -> Result<Manifests, RenderError> {
        let mut files = BTreeMap::new();
        for (resource, text) in self.texts.into_values() {
            if files.insert(objects::free_path(&resource, &files), text).is_some() {
                return Err(RenderError::DuplicateObject(object::display_id(&resource.id())));
            }
        }
        Ok(Manifests { files, ..Manifests::default() })
    }
}

/// Replaces the values of a Secret by salted digests.
fn hide_values(value: &mut Value, salt: &str) {
    let salt = object::holds_secret_values(value).then_some(salt);
    if let Some((salt, members)) = salt.zip(value.as_object_mut()) {
        members.insert(SALT.to_owned(), salt.into());
    }
    let key_digests = salt.map(|salt| key_digests(value, salt));
    make_plannable(value);
    if let Some(members) = value.as_object_mut() {
        members.remove(SALT);
    }
    let annotations = value.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut);
    if let Some((annotations, digests)) = annotations.zip(key_digests) {
        annotations.insert(secrets::KEY_DIGESTS.to_owned(), digests.into());
    }
}

/// The value of [`secrets::KEY_DIGESTS`], from which a review names the keys that change.
fn key_digests(secret: &Value, salt: &str) -> String {
    let mut entries = Vec::new();
    for (key, value) in stored_data(secret) {
        let digest = Digest::of(json!([salt, key, value]).to_string().as_bytes());
        entries.push(format!("{digest}/{key}"));
    }
    entries.join(" ")
}

/// The documents of a file, with a digest in place of the values of each Secret. Comments are lost.
///
/// # Errors
/// The file is no YAML.
pub fn without_secret_values(bytes: &[u8], salt: &str) -> Result<String, Problem> {
    let documents =
        read::documents(text::utf8(bytes)?, &Limits::default()).map_err(first_problem)?;
    let mut stream = String::new();
    for document in documents.into_iter().filter(|document| !document.value.is_null()) {
        for mut item in object::into_list_items(document.value).unwrap_or_else(|one| vec![one]) {
            hide_values(&mut item, salt);
            stream.push_str(&format!("---\n{}", emit::document(&item)));
        }
    }
    Ok(stream)
}

fn first_problem(problems: Vec<Problem>) -> Problem {
    problems.into_iter().next().unwrap_or_else(|| Problem::new("not YAML"))
}
