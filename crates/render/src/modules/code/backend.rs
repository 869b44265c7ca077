//! Reads the backend that a root module and its target declare.

use std::collections::BTreeMap;

use countersign_project::config::OpentofuTarget;
use hcl_edit::expr::Expression;
use hcl_edit::structure::Body;

use super::parse::parse;
use super::{Code, attribute, label};

/// A backend as far as the repository says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeclaredBackend {
    /// `local`, `s3`, `http` ...
    pub kind: String,
    /// The settings by name; `None` for a value that is no plain string.
    pub settings: BTreeMap<String, Option<String>>,
}

impl DeclaredBackend {
    /// Only the settings that a target adds to the code. `files` has the paths and contents of its
    /// `backend-files`.
    pub fn of_target(kind: &str, target: &OpentofuTarget, files: &[(String, Vec<u8>)]) -> Self {
        let mut backend = Self { kind: kind.to_owned(), settings: BTreeMap::new() };
        for (path, bytes) in files {
            backend.add(&parse(path, bytes).unwrap_or_default());
        }
        let given = target.backend.iter();
        backend.settings.extend(given.map(|(name, value)| (name.clone(), Some(value.clone()))));
        backend
    }

    fn add(&mut self, body: &Body) {
        for attribute in body.attributes() {
            let value = Expression::as_str(&attribute.value).map(str::to_owned);
            self.settings.insert(attribute.key.as_str().to_owned(), value);
        }
        self.settings.extend(body.blocks().map(|block| (block.ident.as_str().to_owned(), None)));
    }
}

/// The types of the `backend` blocks in the source of a string, whose quotes may be escaped.
fn backends_in(text: &str) -> Vec<String> {
    let mut kinds = Vec::new();
    for after in text.split("backend").skip(1) {
        let Some(label) = after.trim_start_matches([' ', '\t', '\\']).strip_prefix('"') else {
            continue;
        };
        let (kind, rest) = label.split_once('"').unwrap_or_default();
        if rest.trim_start().starts_with('{') {
            kinds.push(kind.trim_end_matches('\\').to_owned());
        }
    }
    kinds
}

impl Code {
    /// The types of backend that Terragrunt's `generate` blocks write.
    pub fn generated_backends(&self) -> Vec<String> {
        let files = self.terragrunt_files();
        let blocks = files.flat_map(|(_, file)| file.content.body.get_blocks("generate"));
        let contents = blocks.filter_map(|block| attribute(block, "contents"));
        contents.flat_map(|text| backends_in(&text.to_string())).collect()
    }

    /// The backend, with the target's settings on top. `files` has the paths and contents of its
    /// `backend-files`. There are several if an override file has one too, and none if it may be in
    /// code that was not understood.
    pub fn declared_backends(
        &self,
        target: &OpentofuTarget,
        files: &[(String, Vec<u8>)],
    ) -> Vec<DeclaredBackend> {
        let blocks = self.root_blocks("terraform").flat_map(|one| one.body.get_blocks("backend"));
        let (mut declared, no_settings) = (Vec::new(), Body::new());
        let implicit = self.lacks_backend().then_some(("local", &no_settings));
        for (kind, body) in blocks.map(|block| (label(block), &block.body)).chain(implicit) {
            let mut backend = DeclaredBackend { kind: kind.to_owned(), settings: BTreeMap::new() };
            backend.add(body);
            backend.settings.extend(DeclaredBackend::of_target(kind, target, files).settings);
            declared.push(backend);
        }
        declared
    }
}
