//! What a plan has besides its changes, for each kind of target.

use super::effect::FileChange;
use super::root_module::RootModule;
use super::stack::Stack;

/// What a plan has besides its changes.
#[derive(Clone, Debug, PartialEq)]
pub enum Content<Files = Vec<FileChange>> {
    /// Nothing: the objects of a cluster stand for themselves.
    Objects,
    /// The files of a folder or of source text, sorted by path.
    Files(Files),
    /// A CloudFormation stack.
    Stack(Box<Stack>),
    /// A root module of OpenTofu or Terraform.
    Module(Box<RootModule>),
}

impl<Files> Content<Files> {
    /// The stack, if it is one.
    pub fn stack(&self) -> Option<&Stack> {
        if let Self::Stack(stack) = self { Some(stack) } else { None }
    }

    /// The root module, if it is one.
    pub fn module(&self) -> Option<&RootModule> {
        if let Self::Module(module) = self { Some(module) } else { None }
    }

    /// Whether the facts of a plan are derived from this, rather than observed.
    pub fn derives_facts(&self) -> bool {
        matches!(self, Self::Stack(_) | Self::Module(_))
    }

    /// Converts the files, and keeps other content.
    pub fn map_files<Other>(self, convert: impl FnOnce(Files) -> Other) -> Content<Other> {
        match self {
            Self::Objects => Content::Objects,
            Self::Files(files) => Content::Files(convert(files)),
            Self::Stack(stack) => Content::Stack(stack),
            Self::Module(module) => Content::Module(module),
        }
    }
}

impl Content {
    /// The changed files; none for other content.
    pub fn files(&self) -> &[FileChange] {
        if let Self::Files(files) = self { files } else { &[] }
    }

    /// Moves the files out, which leaves an empty list.
    pub fn take_files(&mut self) -> Vec<FileChange> {
        if let Self::Files(files) = self { std::mem::take(files) } else { Vec::new() }
    }
}
