//! Loads a root module, its variable files, its local modules and its Terragrunt files.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use countersign_core::collect::CollectMap as _;
use countersign_manifest::kustomization::split;
use countersign_project::config::OpentofuTarget;
use countersign_project::files::join_path;
use hcl_edit::expr::{Expression, FuncCall};
use hcl_edit::structure::Body;
use hcl_edit::visit::{self, Visit};

use super::super::checkout::{Checkout, Storage};
use super::super::error::SourceError;
use super::evaluate::Select;
use super::parse::{json_expression, parse};
use super::pattern::{ANY, PathPattern, TOP, is_known, to_path};
use super::salvage::salvage;
use super::{Code, Content, Module, Role, attribute, label};

/// The file that makes a folder a Terragrunt unit.
pub const TERRAGRUNT_FILE: &str = "terragrunt.hcl";
/// The limit on module calls, which also ends cycles.
const MAX_MODULES: usize = 2_000;

/// Whether the program reads a file as a part of a module.
pub fn is_configuration(path: &str) -> bool {
    !split(path).1.starts_with('.')
        && [".tf", ".tofu", ".tf.json", ".tofu.json"].iter().any(|end| path.ends_with(end))
}

/// Whether the program reads variables from this file of a root module without being told to.
pub fn is_automatic_variable_file(path: &str) -> bool {
    let name = split(path).1.trim_end_matches(".json");
    name == "terraform.tfvars" || name.ends_with(".auto.tfvars")
}

struct Loader<'l, S> {
    code: Code,
    checkout: &'l mut Checkout<S>,
    parsed: BTreeMap<String, Rc<Content>>,
}

impl Code {
    /// Loads a target's code, and binds each file that it reads.
    pub(in crate::modules) fn load(
        checkout: &mut Checkout<impl Storage>,
        target: &OpentofuTarget,
    ) -> Result<Self, SourceError> {
        let root = checkout.project_path(&target.path);
        let workspace = target.workspace.clone();
        let environment = target.environment_values().into_iter();
        let environment =
            environment.map(|(name, value)| (name.into(), value.into())).collect_map();
        let code = Self { root: root.clone(), workspace, environment, ..Self::default() };
        let mut loader = Loader { code, checkout, parsed: BTreeMap::new() };
        if target.uses_terragrunt() {
            loader.add_unit(&root)?;
        }
        loader.code.is_incomplete |= loader.checkout.storage.is_elsewhere(&root);
        loader.add_module(&root, Role::Root)?;
        loader.add_variables(target)?;
        let mut next = 0;
        while next < loader.code.modules.len() {
            loader.add_children(next)?;
            next += 1;
        }
        Ok(loader.code)
    }
}

impl<S: Storage> Loader<'_, S> {
    fn read(&mut self, path: &str) -> Result<Body, SourceError> {
        let Some(file) = self.checkout.bind(path)? else { return Ok(Body::new()) };
        if let Some(body) = parse(path, &file.bytes) {
            return Ok(body);
        }
        self.code.unparsed.insert(path.to_owned());
        // Terragrunt's files lead to others in ways that no single line shows.
        let salvaged = salvage(&file.bytes).filter(|_| is_configuration(path));
        self.code.is_incomplete |= salvaged.is_none();
        Ok(salvaged.unwrap_or_default())
    }

    fn push(&mut self, folder: &str, role: Role, content: Rc<Content>) -> usize {
        let (folder, children) = (folder.to_owned(), BTreeMap::new());
        self.code.modules.push(Module { folder, role, content, children });
        self.code.modules.len() - 1
    }

    fn add_module(&mut self, folder: &str, role: Role) -> Result<usize, SourceError> {
        if let Some(content) = self.parsed.get(folder).cloned() {
            return Ok(self.push(folder, role, content));
        }
        let mut body = Body::new();
        let entries = self.checkout.list(folder).into_iter();
        let paths: BTreeSet<String> = entries.filter(|path| is_configuration(path)).collect();
        self.checkout.bind_all(&paths)?;
        for path in &paths {
            body.extend(self.read(path)?);
        }
        let content = Rc::new(Content::new(body));
        self.parsed.insert(folder.to_owned(), Rc::clone(&content));
        Ok(self.push(folder, role, content))
    }

    fn add_children(&mut self, parent: usize) -> Result<(), SourceError> {
        let Some(module) = self.code.modules.get(parent) else { return Ok(()) };
        let (content, folder) = (Rc::clone(&module.content), module.folder.clone());
        for call in content.body.get_blocks("module") {
            let Some(source) = attribute(call, "source") else { continue };
            for source in self.code.evaluate(parent, &[], source, &[]) {
                let Some(path) = self.local_source(&folder, &source) else { continue };
                if self.checkout.storage.is_elsewhere(&path) {
                    // It counts like a downloaded module, which may read what it is given.
                    self.code.unread_folders.insert(path);
                    continue;
                }
                let role = Role::Child { parent, call: Box::new(call.clone()) };
                let child = self.add_module(&path, role)?;
                if let Some(module) = self.code.modules.get_mut(parent) {
                    module.children.entry(label(call).to_owned()).or_default().push(child);
                }
            }
        }
        Ok(())
    }

    /// The folder of a module source in the repository.
    fn local_source(&mut self, folder: &str, source: &str) -> Option<String> {
        if !source.starts_with(['.', TOP, ANY]) {
            return None;
        }
        let is_usable = is_known(source) && self.code.modules.len() < MAX_MODULES;
        self.code.is_incomplete |= !is_usable;
        to_path(folder, source).filter(|_| is_usable)
    }

    /// Reads the variables in the program's order of precedence.
    fn add_variables(&mut self, target: &OpentofuTarget) -> Result<(), SourceError> {
        for name in self.code.variable_names() {
            if target.passes_env_var(&format!("TF_VAR_{name}")) || self.is_computed_input(&name) {
                self.code.variables_outside_git.insert(name);
            }
        }
        let mut paths: Vec<String> =
            self.code.roots().flat_map(|(_, root)| self.checkout.list(&root.folder)).collect();
        paths.retain(|path| is_automatic_variable_file(path));
        paths.sort_by_key(|path| path.contains(".auto."));
        paths.extend(target.variable_files.iter().map(|path| self.checkout.project_path(path)));
        self.code.variable_files.extend(paths.iter().cloned());
        for path in paths {
            let body = match self.checkout.bind(&path)? {
                Some(file) => parse(&path, &file.bytes),
                None => S::HAS_IGNORED_FILES.then(Body::new),
            };
            let Some(body) = body else {
                // A file that Git ignores or stores encrypted may give any variable any value.
                self.code.variables.clear();
                self.code.variables_outside_git.extend(self.code.variable_names());
                continue;
            };
            for one in body.into_attributes() {
                let name = one.key.as_str().to_owned();
                match self.checkout.is_in_git(&path) {
                    true => self.code.variables_outside_git.remove(&name),
                    false => self.code.variables_outside_git.insert(name.clone()),
                };
                self.code.variables.insert(name, one.value);
            }
        }
        for (name, value) in &target.variables {
            self.code.variables_outside_git.remove(name);
            self.code.variables.insert(name.clone(), json_expression(value));
        }
        Ok(())
    }

    /// Whether Terragrunt may take an input from the environment, a command or another state.
    fn is_computed_input(&self, name: &str) -> bool {
        let select = [Select::Member(name.to_owned())];
        self.code.terragrunt_files().any(|(module, file)| {
            let mut extra = file
                .content
                .blocks("terraform")
                .flat_map(|one| one.body.get_blocks("extra_arguments"));
            extra.any(|block| block.body.to_string().contains("var"))
                || file.content.body.get_attribute("inputs").is_some_and(|inputs| {
                    !self
                        .code
                        .evaluate(module, &[], &inputs.value, &select)
                        .iter()
                        .all(|t| is_known(t))
                })
        })
    }

    fn add_unit(&mut self, root: &str) -> Result<(), SourceError> {
        let mut folder = root;
        while !folder.is_empty() {
            folder = split(folder).0;
            self.code.parent_files.extend(self.checkout.list(folder));
        }
        self.add_terragrunt_file(&join_path(root, TERRAGRUNT_FILE), &mut BTreeSet::new())?;
        // The unit's own source overrides an included one.
        let sources = self.code.terragrunt_files().filter_map(|(module, file)| {
            let source = file.content.blocks("terraform").find_map(|one| attribute(one, "source"));
            Some((module, self.code.evaluate(module, &[], source?, &[])))
        });
        let sources: Vec<_> = sources.collect();
        let count = if matches!(sources.first(), Some((0, _))) { 1 } else { sources.len() };
        for source in sources.into_iter().take(count).flat_map(|(_, texts)| texts) {
            let relative = to_path(root, &source).filter(|one| !self.checkout.list(one).is_empty());
            match relative.or_else(|| self.local_source(root, &source)) {
                Some(path) if path == root => {}
                Some(path) => _ = self.add_module(&path, Role::Root)?,
                None => self.code.remote_source = Some(source.replace(ANY, "*").replace(TOP, "")),
            }
        }
        Ok(())
    }

    fn add_terragrunt_file(
        &mut self,
        path: &str,
        seen: &mut BTreeSet<String>,
    ) -> Result<(), SourceError> {
        struct ReadFiles(Vec<Expression>);
        impl Visit for ReadFiles {
            fn visit_func_call(&mut self, call: &FuncCall) {
                if call.name.name.as_str() == "read_terragrunt_config" {
                    self.0.extend(call.args.get(0).cloned());
                }
                visit::visit_func_call(self, call);
            }
        }
        self.code.is_incomplete |= self.checkout.storage.is_elsewhere(path);
        if self.checkout.bind(path)?.is_none() || !seen.insert(path.to_owned()) {
            return Ok(());
        }
        let body = self.read(path)?;
        let includes = body.get_blocks("include").filter_map(|block| attribute(block, "path"));
        let mut others = ReadFiles(includes.cloned().collect());
        others.visit_body(&body);
        let (root, folder) = (self.code.root.clone(), split(path).0);
        let module = self.push(folder, Role::Terragrunt, Rc::new(Content::new(body)));
        for expression in others.0 {
            for text in self.code.evaluate(module, &[], &expression, &[]) {
                self.code.is_incomplete |= text.starts_with(ANY);
                for other in [folder, &root].into_iter().filter_map(|base| to_path(base, &text)) {
                    let mut paths = self.checkout.matching(&PathPattern::new(&other, false));
                    paths.retain(|path| path.ends_with(".hcl"));
                    if is_known(&other) {
                        paths = vec![join_path(&other, TERRAGRUNT_FILE), other];
                    }
                    paths.iter().try_for_each(|path| self.add_terragrunt_file(path, seen))?;
                }
            }
        }
        Ok(())
    }
}
