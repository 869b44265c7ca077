//! Finds where a module keeps its state, and which other states it reads.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_project::config::OpentofuTarget;
use hcl_edit::expr::{Traversal, TraversalOperator};
use hcl_edit::structure::Block;
use hcl_edit::visit::{self, Visit};

use super::super::checkout::{Checkout, Storage};
use super::evaluate::{Binding, Select};
use super::parse::parse;
use super::pattern::{ANY, Texts, concatenate, to_path, unknown};
use super::{Code, TERRAGRUNT_FILE, attribute, label};
use crate::modules::StateLinks;

/// The settings that locate a state, by backend.
fn locating_settings(backend: &str) -> &'static [&'static str] {
    match backend {
        "azurerm" => &["storage_account_name", "container_name", "key"],
        "consul" | "local" => &["path"],
        "gcs" => &["bucket", "prefix"],
        "http" => &["address"],
        "kubernetes" => &["secret_suffix"],
        "pg" => &["schema_name"],
        _ => &["bucket", "key"],
    }
}

impl Code {
    /// The states that the module writes and reads. Local ones are named by their paths below `top`.
    pub fn state_links(
        &self,
        target: &OpentofuTarget,
        checkout: &Checkout<impl Storage>,
        top: &Path,
    ) -> StateLinks {
        let mut given = BTreeMap::new();
        for path in target.backend_files.iter().map(|path| checkout.project_path(path)) {
            let body = checkout.files.get(&path).and_then(|file| parse(&path, &file.bytes));
            for one in body.unwrap_or_default().into_attributes() {
                let value = one.value.as_str().map(str::to_owned);
                given.extend(value.map(|value| (one.key.as_str().to_owned(), value)));
            }
        }
        given.extend(target.backend.clone());
        let workspace: Texts = [self.workspace.clone()].into();
        let mut links = StateLinks::default();
        links.provides.insert(vec!["unit".to_owned(), self.root.clone()]);
        if self.lacks_backend() {
            links.provides.extend(self.locate("local", &workspace, top, &|_| Texts::new()));
        }
        for (index, module) in self.modules.iter().enumerate() {
            let value = |block: &Block, name: &str, select: &[Select]| {
                let found = attribute(block, name);
                let bindings = Binding::of_block(block);
                found.map(|one| self.evaluate(index, &bindings, one, select)).unwrap_or_default()
            };
            let configured = |block: &Block, workspace: &Texts| -> Vec<Vec<String>> {
                let setting = |key: &str| value(block, "config", &[Select::Member(key.to_owned())]);
                let kinds = value(block, "backend", &[]).into_iter();
                kinds.flat_map(|kind| self.locate(&kind, workspace, top, &setting)).collect()
            };
            for block in module.content.body.blocks() {
                match (block.ident.as_str(), label(block)) {
                    ("terraform", _) if !target.uses_terragrunt() && module.folder == self.root => {
                        for backend in block.body.get_blocks("backend") {
                            let setting = |key: &str| match given.get(key) {
                                Some(given) => [given.clone()].into(),
                                None => value(backend, key, &[]),
                            };
                            let found = self.locate(label(backend), &workspace, top, &setting);
                            links.provides.extend(found);
                        }
                    }
                    ("remote_state", _) => links.provides.extend(configured(block, &workspace)),
                    ("data", "terraform_remote_state") => {
                        let mut workspace = value(block, "workspace", &[]);
                        if workspace.is_empty() {
                            workspace.insert("default".to_owned());
                        }
                        links.reads.extend(configured(block, &workspace));
                    }
                    ("dependency" | "dependencies", _) => {
                        let texts = &value(block, "config_path", &[]) | &value(block, "paths", &[]);
                        let texts = texts.iter().map(|text| text.trim_end_matches(TERRAGRUNT_FILE));
                        let paths = texts.filter_map(|text| to_path(&self.root, text));
                        let unit = |path: String| vec!["unit".to_owned(), path.replace(ANY, "*")];
                        links.reads.extend(paths.map(unit));
                    }
                    _ => {}
                }
            }
        }
        links
    }

    /// The possible locations of a state: the backend, the workspace and the locating settings.
    fn locate(
        &self,
        backend: &str,
        workspace: &Texts,
        top: &Path,
        setting: &dyn Fn(&str) -> Texts,
    ) -> Vec<Vec<String>> {
        let mut parts = vec![[format!("{backend}\n")].into(), workspace.clone()];
        for name in locating_settings(backend) {
            let mut values = setting(name);
            if backend == "local" {
                if values.is_empty() {
                    values.insert("terraform.tfstate".to_owned());
                }
                let absolute = |text: String| match to_path(&self.root, &text) {
                    Some(path) if !text.starts_with(ANY) => top.join(path).display().to_string(),
                    Some(_) | None => text,
                };
                values = values.into_iter().map(absolute).collect();
            }
            parts.extend([
                ["\n".to_owned()].into(),
                if values.is_empty() { unknown() } else { values },
            ]);
        }
        let fields = |text: &String| text.split('\n').map(|part| part.replace(ANY, "*")).collect();
        concatenate(parts).iter().map(fields).collect()
    }

    /// The root variables that decide the state's place or encryption.
    pub fn state_variables(&self) -> BTreeSet<String> {
        let mut finder = VariableFinder::default();
        self.root_blocks("terraform").for_each(|block| finder.visit_block(block));
        finder.follow_locals(self)
    }

    /// Whether OpenTofu needs variables to load the module, and so for every command.
    pub fn needs_variables_early(&self) -> bool {
        let calls = self.modules.iter().flat_map(|one| one.content.body.get_blocks("module"));
        let mut sources =
            calls.flat_map(|one| ["source", "version"].map(|key| attribute(one, key)));
        sources.any(|source| source.is_some_and(|source| source.as_str().is_none()))
            || !self.state_variables().is_empty()
    }
}

#[derive(Default)]
struct VariableFinder {
    variables: BTreeSet<String>,
    locals: Vec<String>,
}

impl VariableFinder {
    fn follow_locals(mut self, code: &Code) -> BTreeSet<String> {
        let mut seen = BTreeSet::new();
        while let Some(name) = self.locals.pop() {
            if seen.insert(name.clone()) {
                let values = code.root_blocks("locals").filter_map(|one| attribute(one, &name));
                values.for_each(|value| self.visit_expr(value));
            }
        }
        self.variables
    }
}

impl Visit for VariableFinder {
    fn visit_traversal(&mut self, node: &Traversal) {
        if let Some(TraversalOperator::GetAttr(name)) =
            node.operators.first().map(|one| one.value())
        {
            match node.expr.as_variable().map(|start| start.as_str()) {
                Some("var") => _ = self.variables.insert(name.as_str().to_owned()),
                Some("local") => self.locals.push(name.as_str().to_owned()),
                _ => {}
            }
        }
        visit::visit_traversal(self, node);
    }
}
