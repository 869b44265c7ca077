//! Finds the paths that code passes to file functions, providers and commands.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::kustomization::is_within;
use hcl_edit::expr::{Expression, ForExpr, FuncCall};
use hcl_edit::structure::{Attribute, Block};
use hcl_edit::visit::{self, Visit};

use super::super::checkout::{Checkout, Storage};
use super::evaluate::Binding;
use super::parse::key_name;
use super::pattern::{ANY, PathPattern, TOP, Texts, concatenate, from_glob, is_known, to_path};
use super::{Code, Module, Role, TERRAGRUNT_FILE, attribute, label};

/// Limits the recursion through the templates of one module.
const MAX_TEMPLATES: usize = 256;
/// Last words of attribute names whose values may be folders.
const PATH_WORDS: [&str; 14] = [
    "chart",
    "context",
    "dir",
    "directory",
    "dockerfile",
    "file",
    "filename",
    "files",
    "folder",
    "path",
    "paths",
    "script",
    "scripts",
    "source",
];
/// Attributes whose values nearly always are local paths.
const LOCAL_PATH_ATTRIBUTES: [&str; 6] =
    ["chart", "filename", "source", "source_dir", "source_file", "source_path"];
/// Top-level blocks whose values go nowhere unless something else refers to them.
const DECLARATIONS: [&str; 10] = [
    "dependencies",
    "dependency",
    "generate",
    "import",
    "locals",
    "moved",
    "output",
    "remote_state",
    "terraform",
    "variable",
];

/// Whether the name of an attribute suggests that its value is a file or folder.
pub fn is_path_attribute(name: &str) -> bool {
    name.rsplit('_').next().is_some_and(|word| PATH_WORDS.contains(&word))
}

/// Whether an attribute names a file that is written. `resource_type` is empty for data sources.
pub fn is_output_attribute(resource_type: &str, name: &str) -> bool {
    name == "output_path" || (name == "filename" && resource_type.starts_with("local_"))
}

/// The repository paths that code refers to.
#[derive(Debug, Default)]
pub struct References {
    /// Paths that file functions or commands read. Files that Git ignores count too.
    pub read: Vec<PathPattern>,
    /// Other paths that may be read. The planned values show which ignored files count.
    pub named: Vec<PathPattern>,
    /// Paths that the module writes.
    pub written: Vec<PathPattern>,
    /// Paths that may matter, although nothing names them.
    pub uncertain: Vec<PathPattern>,
    /// The paths in commands, some of which are scripts.
    pub command_words: BTreeSet<String>,
    /// The folders that commands run in.
    pub command_folders: BTreeSet<String>,
    /// The environment variables that Terragrunt reads.
    pub environment: BTreeSet<String>,
    /// Whether the module may read any file near its own.
    pub reads_nearby: bool,
    /// Whether Terragrunt generates code that refers to modules or files.
    pub generates_references: bool,
    /// Whether the module asks for an absolute path.
    pub uses_absolute_paths: bool,
}

impl References {
    /// Splits a command or script into the words that may be input paths.
    pub fn words(text: &str) -> Vec<&str> {
        let is_separator = |c: char| c.is_whitespace() || "\"'`;&|()<=,:@".contains(c);
        // The word after `>` is written.
        let parts = text.split('>').enumerate().map(|(at, part)| {
            let skipped = usize::from(at > 0);
            part.split(is_separator).filter(|word| !word.is_empty()).skip(skipped)
        });
        parts.flatten().collect()
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Use {
    Read,
    Named,
    Written,
    Uncertain,
}

impl Code {
    pub(in crate::modules) fn references(
        &self,
        checkout: &mut Checkout<impl Storage>,
    ) -> References {
        let (mut found, mut paths) = (References::default(), BTreeMap::new());
        for (index, module) in self.modules.iter().enumerate() {
            let mut bases: Texts = self.roots().map(|(_, root)| root.folder.clone()).collect();
            if matches!(module.role, Role::Terragrunt) {
                bases.insert(module.folder.clone());
                found.reads_nearby = true;
            }
            let mut finder = Finder {
                code: self,
                checkout,
                templates: Texts::new(),
                index,
                module,
                bases,
                bindings: Vec::new(),
                blocks: Vec::new(),
                paths: &mut paths,
                found: &mut found,
            };
            finder.visit_body(&module.content.body);
        }
        for ((how, path), is_recursive) in paths {
            let list = match how {
                Use::Read => &mut found.read,
                Use::Named => &mut found.named,
                Use::Written => &mut found.written,
                Use::Uncertain => &mut found.uncertain,
            };
            list.push(PathPattern::new(&path, is_recursive));
        }
        if self.is_incomplete {
            found.uncertain.push(PathPattern::new("", true));
            found.named.extend(self.folders().iter().map(|one| PathPattern::new(one, true)));
        }
        found.reads_nearby |= !self.unparsed.is_empty();
        found
    }
}

struct Finder<'f, S> {
    code: &'f Code,
    checkout: &'f mut Checkout<S>,
    /// The templates that were searched already.
    templates: Texts,
    index: usize,
    module: &'f Module,
    /// The folders that relative paths may start from.
    bases: Texts,
    bindings: Vec<Binding>,
    /// The type and first label of each enclosing block.
    blocks: Vec<(String, String)>,
    /// Whether each path includes the contents of a folder.
    paths: &'f mut BTreeMap<(Use, String), bool>,
    found: &'f mut References,
}

impl<S: Storage> Finder<'_, S> {
    fn texts(&self, expression: &Expression) -> Texts {
        self.code.evaluate(self.index, &self.bindings, expression, &[])
    }

    fn resolve(&self, text: &str) -> Texts {
        self.bases.iter().filter_map(|base| to_path(base, text)).collect()
    }

    fn add(&mut self, how: Use, text: &str, is_recursive: bool) {
        for path in self.resolve(text) {
            *self.paths.entry((how, path)).or_default() |= is_recursive;
        }
    }

    /// Adds a path that is certainly read. If its start is unknown, it may be anywhere.
    fn add_read(&mut self, text: &str) {
        if text.starts_with(ANY) {
            let end = text.rsplit([ANY, '/']).next().unwrap_or_default();
            self.add(Use::Uncertain, &format!("{TOP}/{ANY}{end}"), false);
            self.add(Use::Named, &format!("{ANY}{end}"), false);
        } else {
            self.add(if text.contains(ANY) { Use::Named } else { Use::Read }, text, false);
        }
    }

    /// Adds a template, and the files that it reads.
    fn add_template(&mut self, text: &str) {
        self.add_read(text);
        for path in self.resolve(text) {
            if self.templates.len() >= MAX_TEMPLATES
                || !self.checkout.is_in_git(&path)
                || !self.templates.insert(path.clone())
            {
                continue;
            }
            // An unreadable file is reported when the sources are bound.
            let Ok(Some(file)) = self.checkout.bind(&path) else { continue };
            if let Ok(template) =
                hcl_edit::parser::parse_template(&String::from_utf8_lossy(&file.bytes))
            {
                self.visit_template(&template);
            }
        }
    }

    fn add_value(&mut self, name: &str, value: &Expression) {
        if let Some(members) = value.as_object() {
            for (key, item) in members.iter() {
                let inner = key_name(key).filter(|_| !is_path_attribute(name));
                self.add_value(inner.unwrap_or(name), item.expr());
            }
            return;
        }
        for text in self.texts(value) {
            let is_explicit =
                text.starts_with(TOP) || text.starts_with("./") || text.starts_with("../");
            if text.contains(TOP) && text.contains(char::is_whitespace) {
                let words = References::words(&text).into_iter().filter(|word| word.contains(TOP));
                words.for_each(|word| self.add(Use::Named, word, false));
            }
            if text.starts_with(ANY) {
                self.found.reads_nearby |= LOCAL_PATH_ATTRIBUTES.contains(&name);
                let end = text
                    .rsplit(ANY)
                    .next()
                    .unwrap_or_default()
                    .rsplit("..")
                    .next()
                    .unwrap_or_default();
                if (is_path_attribute(name) && end.len() > 1 && end.contains('/'))
                    || matches!(name, "source_dir" | "source_file" | "source_path")
                {
                    self.add(
                        Use::Uncertain,
                        &format!("{TOP}/{ANY}{}", end.trim_start_matches('/')),
                        true,
                    );
                }
            } else if is_path_attribute(name) {
                self.add(Use::Named, &text, true);
            } else if is_explicit {
                // The module's own folder is more often a label than an input.
                let own = self.resolve(&text).iter().any(|one| is_within(&self.module.folder, one));
                self.add(Use::Named, &text, !own);
            } else if is_known(&text) && text.contains(['.', '/']) {
                self.add(Use::Named, &text, false);
            }
        }
    }

    fn add_command<'e>(
        &mut self,
        parts: impl Iterator<Item = &'e Expression>,
        folder: Option<&Expression>,
    ) {
        self.found.reads_nearby = true;
        let outer = self.bases.clone();
        // The text of `command = file("run.sh")` is unknown, but the file is a script.
        let script = |part: &'e Expression| {
            let call = part.as_func_call().filter(|call| call.name.name.as_str().ends_with("file"));
            call.and_then(|call| call.args.get(0))
        };
        let parts = parts.flat_map(|part| std::iter::once(part).chain(script(part)));
        let texts: Texts = parts.flat_map(|part| self.texts(part)).collect();
        let texts: Texts = texts
            .iter()
            .map(|text| {
                text.replace("$(git rev-parse --show-toplevel)", &TOP.to_string())
                    .replace("$(pwd)", ".")
                    .replace("$PWD", ".")
            })
            .collect();
        let words: Vec<&str> = texts.iter().flat_map(|text| References::words(text)).collect();
        let given = folder.map(|folder| self.texts(folder)).unwrap_or_default();
        let given: Texts = given.iter().flat_map(|folder| self.resolve(folder)).collect();
        if !given.is_empty() && given.iter().all(|folder| is_known(folder)) {
            self.bases = given.clone();
        }
        let mut folders = Texts::new();
        let mut inputs: Texts = texts.iter().filter(|text| is_known(text)).cloned().collect();
        for (before, word) in std::iter::once(&"").chain(&words).zip(&words) {
            match *before {
                "cd" | "pushd" | "-C" => folders.insert((*word).to_owned()),
                _ => inputs.insert(from_glob(word)),
            };
        }
        let folders: Texts = folders.iter().flat_map(|folder| self.resolve(folder)).collect();
        self.bases.extend(folders.into_iter().chain(given).filter(|folder| is_known(folder)));
        self.found.command_folders.extend(self.bases.iter().cloned());
        for word in inputs.iter().filter(|word| !word.starts_with(ANY) || word.contains('/')) {
            self.add(if is_known(word) { Use::Read } else { Use::Named }, word, true);
            self.found.command_words.extend(self.resolve(word));
        }
        self.bases = outer;
    }
}

impl<S: Storage> Visit for Finder<'_, S> {
    fn visit_block(&mut self, block: &Block) {
        let (kind, outer) = (block.ident.as_str(), self.bindings.len());
        self.bindings.extend(Binding::of_block(block));
        if matches!((kind, label(block)), ("provisioner", "local-exec") | ("data", "external"))
            || (kind.ends_with("_hook") && matches!(self.module.role, Role::Terragrunt))
        {
            let names = ["command", "execute", "interpreter", "program"].into_iter();
            let parts = names.filter_map(|name| attribute(block, name));
            self.add_command(parts, attribute(block, "working_dir"));
        }
        // A downloaded module can read from the root module's folder.
        self.found.reads_nearby |=
            kind == "module" && !self.module.children.contains_key(label(block));
        self.blocks.push((kind.to_owned(), label(block).to_owned()));
        visit::visit_block(self, block);
        self.blocks.pop();
        self.bindings.truncate(outer);
    }

    fn visit_attr(&mut self, node: &Attribute) {
        visit::visit_attr(self, node);
        let name = node.key.as_str();
        let (kind, label) = self.blocks.first().cloned().unwrap_or_default();
        if self.blocks.last().is_some_and(|(kind, _)| kind == "extra_arguments") {
            for text in self.texts(&node.value).iter().filter(|text| text.contains(['.', '/'])) {
                self.add_read(text.rsplit('=').next().unwrap_or_default());
            }
        } else if kind == "generate" && name == "contents" {
            // Generated code is not followed, so its modules and files can be anywhere.
            let reads = |text: &String| {
                ["module \"", "file(", "fileset(", "provisioner"]
                    .iter()
                    .any(|word| text.contains(word))
            };
            if self.texts(&node.value).iter().any(reads) {
                self.found.generates_references = true;
                self.add(Use::Uncertain, &format!("{TOP}/"), true);
            }
        } else if is_output_attribute(if kind == "resource" { &label } else { "" }, name) {
            for text in self.texts(&node.value).iter().filter(|text| is_known(text)) {
                self.add(Use::Written, text, false);
            }
        } else if kind == "data" && label.starts_with("local_") && name == "filename" {
            self.texts(&node.value).iter().for_each(|text| self.add_read(text));
        } else if kind == "module"
            && (name == "source" || self.module.children.contains_key(&label))
        {
            // A local module's arguments count where it uses them.
        } else if !DECLARATIONS.contains(&kind.as_str())
            && !matches!(
                name,
                "depends_on" | "description" | "excludes" | "for_each" | "working_dir"
            )
        {
            self.add_value(name, &node.value);
        }
    }

    fn visit_for_expr(&mut self, node: &ForExpr) {
        let outer = self.bindings.len();
        self.bindings.extend(Binding::of_loop(&node.intro));
        visit::visit_for_expr(self, node);
        self.bindings.truncate(outer);
    }

    fn visit_func_call(&mut self, call: &FuncCall) {
        visit::visit_func_call(self, call);
        let argument = |at| call.args.get(at).map(|one| self.texts(one)).unwrap_or_default();
        match call.name.name.as_str() {
            "abspath" => self.found.uses_absolute_paths = true,
            "get_env" => {
                let names = argument(0);
                self.found.environment.extend(names.into_iter().filter(|name| is_known(name)));
            }
            "templatefile" => argument(0).iter().for_each(|text| self.add_template(text)),
            "run_cmd" => self.add_command(call.args.iter(), None),
            "fileset" => {
                let globs =
                    argument(1).iter().map(|glob| format!("/{}", from_glob(glob))).collect();
                for text in concatenate([argument(0), globs]) {
                    match text.starts_with(ANY) {
                        true => self.add_read(&text),
                        false => self.add(Use::Read, &text, false),
                    }
                }
            }
            "find_in_parent_folders" => {
                let default = call.args.is_empty().then(|| TERRAGRUNT_FILE.to_owned());
                for name in argument(0).into_iter().chain(default) {
                    for path in self.code.parent_candidates(&name) {
                        self.add_read(&format!("{TOP}/{path}"));
                    }
                }
            }
            name if name.starts_with("file")
                || name.ends_with("file")
                || matches!(name, "mark_as_read" | "read_terragrunt_config") =>
            {
                argument(0).iter().for_each(|text| self.add_read(text));
            }
            _ => {}
        }
    }
}
