//! Decides which files a plan binds, and which edits need a plan. Runs no code of the module.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Digest;
use countersign_manifest::kustomization::{is_within, resolve, split};
use countersign_project::config::OpentofuTarget;
use countersign_project::files::join_path;

use super::LOCK_FILE;
use super::changed::is_documentation;
use super::checkout::{Checkout, Storage, is_state};
use super::code::{
    self, Code, Literal, PathPattern, References, TERRAGRUNT_FILE, is_automatic_variable_file,
    is_configuration,
};
use super::error::SourceError;

/// Endings of files that run, and that other programs load without being told to.
const SCRIPT_ENDINGS: [&str; 17] = [
    ".bash",
    ".cjs",
    ".go",
    ".js",
    ".mjs",
    ".mk",
    ".pl",
    ".ps1",
    ".py",
    ".rb",
    ".sh",
    ".ts",
    "Dockerfile",
    "Makefile",
    "Taskfile.yml",
    "justfile",
    "package.json",
];

/// A module's code and the files that it refers to.
#[derive(Debug)]
pub struct Sources<S> {
    /// The repository, and the files of it that a plan binds.
    pub checkout: Checkout<S>,
    /// The parsed modules.
    pub code: Code,
    /// The paths that the code refers to.
    pub references: References,
    /// The root module's path within the repository.
    pub root: String,
    /// The folders of the root module and its local modules.
    folders: BTreeSet<String>,
}

/// Whether a file is named like a script.
pub fn is_script(path: &str) -> bool {
    SCRIPT_ENDINGS.iter().any(|end| path.ends_with(end))
}

impl<S: Storage> Sources<S> {
    /// Reads a target's module, and binds the files that it refers to.
    ///
    /// # Errors
    /// [`SourceError`].
    pub fn find(mut checkout: Checkout<S>, target: &OpentofuTarget) -> Result<Self, SourceError> {
        let root = checkout.project_path(&target.path);
        let unit = join_path(&root, TERRAGRUNT_FILE);
        if target.terragrunt.is_none() && checkout.storage.exists(&unit) {
            return Err(SourceError::TerragruntUnit(target.path.to_string()));
        }
        let code = Code::load(&mut checkout, target)?;
        let has_code = checkout.files.keys().any(|path| is_configuration(path) || *path == unit);
        if !has_code && !checkout.storage.is_elsewhere(&root) {
            return Err(SourceError::NoModule(target.path.to_string()));
        }
        let mut references = code.references(&mut checkout);
        checkout.bind(&join_path(&root, LOCK_FILE))?;
        for path in target.named_files() {
            references.read.push(PathPattern::new(&checkout.project_path(path), true));
        }
        let folders = code.folders().into_iter().map(str::to_owned).collect();
        let mut sources = Self { checkout, code, references, root, folders };
        sources.add_scripts()?;
        let paths = sources.patterns().flat_map(|pattern| sources.checkout.matching(pattern));
        let paths: BTreeSet<String> = paths.filter(|path| sources.may_bind(path)).collect();
        sources.checkout.bind_all(&paths)?;
        Ok(sources)
    }

    /// Binds the files of an existing plan too, so that each of them is compared.
    ///
    /// # Errors
    /// [`SourceError`].
    pub fn also_bind<'p>(
        &mut self,
        paths: impl Iterator<Item = &'p String>,
    ) -> Result<(), SourceError> {
        for path in paths {
            self.code.variable_files.remove(path);
            self.checkout.bind(path)?;
        }
        Ok(())
    }

    /// Adds the scripts that commands may run, the files beside them, and the files they mention.
    fn add_scripts(&mut self) -> Result<(), SourceError> {
        let words = self.references.command_words.iter();
        let mut pending: Vec<String> =
            words.flat_map(|word| self.checkout.matching(&PathPattern::new(word, false))).collect();
        let bases = self.references.command_folders.clone();
        for folder in &bases {
            pending.extend(self.add_script_folder(folder));
        }
        let (mut seen, mut folders) = (BTreeSet::new(), bases.clone());
        while let Some(path) = pending.pop() {
            if !seen.insert(path.clone())
                || !self.may_bind(&path)
                || !self.checkout.is_in_git(&path)
            {
                continue;
            }
            let Some(file) = self.checkout.bind(&path)? else { continue };
            if !is_script(&path) && !file.bytes.starts_with(b"#!") {
                continue;
            }
            let (text, folder) =
                (String::from_utf8_lossy(&file.bytes).into_owned(), split(&path).0);
            if folders.insert(folder.to_owned()) {
                pending.extend(self.add_script_folder(folder));
            }
            let words: BTreeSet<&str> = References::words(&text).into_iter().collect();
            for word in words.into_iter().filter(|word| word.contains(['.', '/'])) {
                // As in `$HERE/lib.sh`.
                let computed = word.split_once('/').filter(|_| word.starts_with(['$', '/']));
                let word = computed.map_or(word, |(_, rest)| rest);
                let starts = bases.iter().map(String::as_str).chain([folder]);
                for named in starts.filter_map(|start| resolve(start, word)) {
                    if !self.contains_module(&named) && !is_documentation(&named) {
                        self.references.named.push(PathPattern::new(&named, true));
                        pending.extend(self.checkout.is_known(&named).then_some(named));
                    }
                }
            }
        }
        self.references.command_folders = folders;
        Ok(())
    }

    /// Adds a folder that a command may load anything from, and returns the scripts in it. A folder
    /// with modules has too many unrelated files to be bound as a whole.
    fn add_script_folder(&mut self, folder: &str) -> Vec<String> {
        if !self.contains_module(folder) {
            self.references.named.push(PathPattern::new(folder, true));
        }
        self.checkout.list(folder).into_iter().filter(|path| is_script(path)).collect()
    }

    fn contains_module(&self, folder: &str) -> bool {
        self.folders.iter().any(|module| is_within(module, folder))
    }

    /// The paths that the module reads or names.
    pub fn patterns(&self) -> impl Iterator<Item = &PathPattern> {
        self.references.read.iter().chain(&self.references.named)
    }

    /// Whether a file can be an input. States, outputs and approvals change along the way.
    pub fn may_bind(&self, path: &str) -> bool {
        let is_output = self.references.written.iter().any(|pattern| pattern.matches(path))
            // Declaring a script as an output must not unbind it.
            && !(self.references.command_words.contains(path) || is_script(path));
        let is_own = self.checkout.is_project_file(path)
            && !self
                .patterns()
                .any(|one| one.matches(path) && self.checkout.is_project_file(&one.base));
        !(is_output || is_own || is_state(path) || self.checkout.is_hidden(path))
    }

    /// Whether the program loads a file because of its name and folder.
    pub fn is_loaded(&self, path: &str) -> bool {
        let (folder, name) = split(path);
        (is_configuration(path) && self.folders.contains(folder))
            || (folder == self.root && (name == LOCK_FILE || is_automatic_variable_file(path)))
    }

    /// Whether adding, editing or deleting a path may change the plan.
    pub fn may_depend_on(&self, path: &str) -> bool {
        // The path may be a submodule or a symlink on the way to a file.
        let leads_to_file =
            self.checkout.files.iter().any(|(bound, file)| {
                is_within(bound, path) || file.resolved_path.starts_with(path)
            });
        let is_used = |path: &String| {
            self.is_loaded(path)
                || self.contains_module(path)
                || self.is_read_output(path)
                || (self.may_bind(path)
                    && (self.patterns().any(|one| one.matches(path) || is_within(&one.base, path))
                        || self.is_uncertain(path)))
        };
        leads_to_file || self.checkout.aliases(path).iter().any(is_used)
    }

    /// A file that is also read may be an input, whatever declares it as an output.
    fn is_read_output(&self, path: &str) -> bool {
        let References { written, read, .. } = &self.references;
        written.iter().any(|one| one.matches(path)) && read.iter().any(|one| one.matches(path))
    }

    fn is_uncertain(&self, path: &str) -> bool {
        let References { uncertain, reads_nearby, command_folders, .. } = &self.references;
        let is_nearby = self.folders.iter().any(|folder| is_within(path, folder))
            || (is_script(path) && command_folders.contains(split(path).0));
        let is_other_module = !self.code.is_incomplete
            && !self.references.generates_references
            && (is_configuration(path) || path.ends_with(LOCK_FILE));
        !is_documentation(path)
            && !path.ends_with(".rego")
            && !is_other_module
            && ((*reads_nearby && is_nearby) || uncertain.iter().any(|one| one.matches(path)))
    }

    /// The digests for a plan. That of an ignored variable file would let people guess its passwords,
    /// and the plan binds its values anyway.
    pub fn digests(&self) -> BTreeMap<String, Digest> {
        let is_private =
            |path: &str| self.code.variable_files.contains(path) && !self.checkout.is_in_git(path);
        let files = self.checkout.files.iter().filter(|(path, _)| !is_private(path));
        files.map(|(path, file)| (path.clone(), Digest::of(&file.bytes))).collect_map()
    }

    /// Whether any bound file contains a text.
    pub fn mentions(&self, text: &str) -> bool {
        let texts = self.checkout.files.values().flat_map(|file| std::str::from_utf8(&file.bytes));
        texts.into_iter().any(|one| one.contains(text))
    }

    /// The string literals in the code, to be checked for secrets.
    pub fn literals(&self) -> impl Iterator<Item = Literal> {
        let is_code = |path: &str| {
            is_configuration(path) || path.ends_with(".hcl") || path.contains(".tfvars")
        };
        let files = self.checkout.files.iter().filter(move |(path, _)| is_code(path));
        files.flat_map(|(path, file)| code::literals(path, &file.bytes))
    }

    /// Returns a name for a generated file that does not clash with the module's files.
    pub fn unused_name(&self, name: &str) -> String {
        let is_free = |name: &String| self.checkout.files.keys().all(|path| split(path).1 != name);
        let mut names = (0_u32..).map(|number| match number {
            0 => format!("{name}.tf"),
            number => format!("x{number}_{name}.tf"),
        });
        names.find(is_free).unwrap_or_default()
    }
}
