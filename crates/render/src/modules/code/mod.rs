//! Reads a module's code without running it, to find the files that a plan binds and the states
//! that it depends on. What the program can see does not depend on this.

mod backend;
mod commands;
mod evaluate;
mod functions;
mod load;
mod lock_file;
mod parse;
mod pattern;
mod references;
mod salvage;
mod states;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use hcl_edit::expr::Expression;
use hcl_edit::structure::{Block, Body};

pub use backend::DeclaredBackend;
pub use commands::{QUOTED_ATTRIBUTES, commands};
pub use load::{TERRAGRUNT_FILE, is_automatic_variable_file, is_configuration};
pub use lock_file::{LockedProvider, locked_providers};
pub use parse::{Literal, literals, values, without_attribute};
pub use pattern::PathPattern;
pub use references::{References, is_output_attribute, is_path_attribute};

/// A root module with its local modules, and the Terragrunt files that wrap it.
#[derive(Debug, Default)]
pub struct Code {
    modules: Vec<Module>,
    /// The target's folder in the repository.
    root: String,
    workspace: String,
    /// The values of root variables, from variable files and the configuration.
    variables: BTreeMap<String, Expression>,
    /// The variable files that were read.
    pub variable_files: BTreeSet<String>,
    /// The files in the folders above a Terragrunt unit.
    parent_files: BTreeSet<String>,
    /// The folders of called modules whose code cannot be read, as in a submodule of a Git tree.
    unread_folders: BTreeSet<String>,
    /// Variables whose values may come from the environment or from files that Git ignores.
    variables_outside_git: BTreeSet<String>,
    /// The environment variables that the target sets.
    environment: BTreeMap<String, String>,
    /// The files of code that could not be parsed.
    pub unparsed: BTreeSet<String>,
    /// Whether nothing is known about some code, not even the paths in it.
    pub is_incomplete: bool,
    /// The source of a Terragrunt unit's module, if it is outside the repository.
    pub remote_source: Option<String>,
}

/// One call of a module, or one Terragrunt file.
#[derive(Debug)]
struct Module {
    folder: String,
    role: Role,
    content: Rc<Content>,
    /// The local modules that it calls, by name.
    children: BTreeMap<String, Vec<usize>>,
}

#[derive(Debug)]
enum Role {
    Root,
    Child { parent: usize, call: Box<Block> },
    Terragrunt,
}

/// The parsed files of a module.
#[derive(Debug, Default)]
struct Content {
    body: Body,
    /// The positions of blocks by type and labels, such as `data.archive_file.code`.
    positions: BTreeMap<String, Vec<usize>>,
}

impl Content {
    fn new(body: Body) -> Self {
        let mut positions: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (position, structure) in body.iter().enumerate() {
            if let Some(block) = structure.as_block() {
                positions.entry(block_name(block)).or_default().push(position);
            }
        }
        Self { body, positions }
    }

    /// The blocks of this name. Override files can repeat one.
    fn blocks(&self, name: &str) -> impl Iterator<Item = &Block> + use<'_> {
        let positions = self.positions.get(name).into_iter().flatten();
        positions.filter_map(|position| self.body.get(*position)?.as_block())
    }
}

fn block_name(block: &Block) -> String {
    let labels = block.labels.iter().map(|label| label.as_str());
    std::iter::once(block.ident.as_str()).chain(labels).collect::<Vec<_>>().join(".")
}

fn label(block: &Block) -> &str {
    block.labels.first().map_or("", |label| label.as_str())
}

fn attribute<'b>(block: &'b Block, name: &str) -> Option<&'b Expression> {
    block.body.get_attribute(name).map(|attribute| &attribute.value)
}

impl Code {
    /// The root module. A Terragrunt unit has two parts: its own files and its source.
    fn roots(&self) -> impl Iterator<Item = (usize, &Module)> {
        self.modules.iter().enumerate().filter(|(_, module)| matches!(module.role, Role::Root))
    }

    fn terragrunt_files(&self) -> impl Iterator<Item = (usize, &Module)> {
        self.modules.iter().enumerate().filter(|(_, one)| matches!(one.role, Role::Terragrunt))
    }

    fn root_blocks(&self, kind: &'static str) -> impl Iterator<Item = &Block> {
        self.roots().flat_map(move |(_, module)| module.content.body.get_blocks(kind))
    }

    /// The folders of the root module and its local modules.
    pub fn folders(&self) -> BTreeSet<&str> {
        let modules = self.modules.iter().filter(|one| !matches!(one.role, Role::Terragrunt));
        let folders = modules.map(|module| &module.folder).chain(&self.unread_folders);
        folders.map(String::as_str).collect()
    }

    /// The folder with the root module's code: a Terragrunt unit's local source, or else the target's.
    pub fn source_folder(&self) -> &str {
        self.roots().next().map_or(&self.root, |(_, module)| &module.folder)
    }

    /// The variables that the root module declares.
    pub fn variable_names(&self) -> Vec<String> {
        self.root_blocks("variable").map(|block| label(block).to_owned()).collect()
    }

    /// The root variables whose values no plan file stores.
    pub fn ephemeral_variables(&self) -> impl Iterator<Item = &str> {
        let is_ephemeral = |block: &&Block| {
            attribute(block, "ephemeral").and_then(Expression::as_bool) == Some(true)
        };
        self.root_blocks("variable").filter(is_ephemeral).map(label)
    }

    /// Whether a root variable may get its value from the environment or a file that Git ignores.
    pub fn is_outside_git(&self, name: &str) -> bool {
        let is_declared = || self.root_blocks("variable").any(|block| label(block) == name);
        self.variables_outside_git.contains(name) || !is_declared()
    }

    /// Whether a variable file or the configuration sets a variable, which overrides the environment.
    pub fn has_value_for(&self, name: &str) -> bool {
        self.variables.contains_key(name)
    }

    /// The types of backend that the root module or Terragrunt configure.
    pub fn backends(&self) -> impl Iterator<Item = &str> {
        let own = self.root_blocks("terraform").flat_map(|one| one.body.get_blocks("backend"));
        let generated =
            self.terragrunt_files().flat_map(|(_, one)| one.content.blocks("remote_state"));
        own.map(label).chain(generated.filter_map(|one| attribute(one, "backend")?.as_str()))
    }

    /// Whether the root module certainly configures no backend.
    pub fn lacks_backend(&self) -> bool {
        let has =
            |block: &Block| block.body.has_blocks("backend") || block.body.has_blocks("cloud");
        !self.is_incomplete
            && self.unparsed.is_empty()
            && self.terragrunt_files().next().is_none()
            && !self.root_blocks("terraform").any(has)
    }

    /// The Terragrunt hooks, such as `before_hook.build`.
    pub fn hooks(&self) -> impl Iterator<Item = String> {
        let settings = self.terragrunt_files().flat_map(|(_, one)| one.content.blocks("terraform"));
        let inner = settings.flat_map(|block| block.body.blocks());
        inner.filter(|block| block.ident.ends_with("_hook")).map(block_name)
    }
}
