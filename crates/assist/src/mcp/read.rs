//! The tools that read objects and source files.

use countersign_commands::Session;
use countersign_core::document::ids::Label;
use countersign_manifest::emit;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize::{TextKind, sanitize};
use countersign_target::evidence::ObjectQuery;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::pagination::page;
use super::reply::{Reply, first_page};
use super::tools::ToolContext;
use crate::inspect::{Dependent, Inspector, Lookup, ObjectName, inspect};

/// Entries of a list per page.
const PAGE_ENTRIES: usize = 150;
/// A longer source file is only named.
const MAX_SOURCE_BYTES: usize = 12_000;
const MAX_UNREAD: usize = 20;

/// Which objects.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Which {
    /// Kind, as kubectl spells it: Deployment, deploy, ingresses; for other targets, stack, template or resource
    kind: Option<String>,
    /// Namespace
    namespace: Option<String>,
    /// Name; for a resource of a root module, its address
    name: Option<String>,
    /// Environment; by default all
    environment: Option<Label>,
    /// Target; by default all
    target: Option<Label>,
    /// Page number of a long result, starting at 1
    #[serde(default = "first_page")]
    page: usize,
}

/// Which files.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct WhichFiles {
    /// Only paths that begin with this
    #[serde(default)]
    under: String,
    /// Environment; by default all
    environment: Option<Label>,
    /// Target; by default all
    target: Option<Label>,
    /// Page number of a long result, starting at 1
    #[serde(default = "first_page")]
    page: usize,
}

/// Which file.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct WhichFile {
    /// Its path in the project
    path: String,
    /// Page number of a long result, starting at 1
    #[serde(default = "first_page")]
    page: usize,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Objects {
    objects: Vec<ObjectName>,
    // Clients warn of the format `uint`.
    #[schemars(with = "i32")]
    total: usize,
    /// What could not be read, and may have further objects
    unread: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Object {
    name: ObjectName,
    /// The masked object; null if it takes several pages
    object: Value,
    /// The files that define or change it
    files: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Dependents {
    name: ObjectName,
    dependents: Vec<Dependent>,
    /// Whether everything was read and is listed
    complete: bool,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Files {
    files: Vec<File>,
    #[schemars(with = "i32")]
    total: usize,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct File {
    path: String,
    /// The targets that are made from it
    targets: Vec<String>,
}

impl Which {
    fn lookup(&self) -> Lookup {
        let query = ObjectQuery {
            kind: self.kind.clone(),
            namespace: self.namespace.clone(),
            name: self.name.clone(),
        };
        Lookup { env: self.environment.clone(), target: self.target.clone(), query }
    }
}

fn with_inspector<T>(
    lookup: &Lookup,
    with: &ToolContext,
    work: impl FnOnce(&mut Inspector<'_>, &mut Session<'_>) -> Result<T, WorkflowError>,
) -> Result<T, WorkflowError> {
    inspect(lookup, &with.masker, &mut Session::silent(&with.context), work)
}

/// A reply from text whose values are masked already.
fn reply(
    text: &str,
    number: usize,
    data: &impl Serialize,
    with: &ToolContext,
) -> Result<Reply, WorkflowError> {
    let text: String = text
        .lines()
        .map(|line| sanitize(line, TextKind::Source, usize::MAX).replace('\n', "") + "\n")
        .collect();
    Ok(Reply::new(page(&with.masker.mask_rendered(&text), number)?, data, &with.masker))
}

fn describe(ObjectName { target, api_version, kind, namespace, name }: &ObjectName) -> String {
    let slash = if namespace.is_empty() { "" } else { "/" };
    let version = if api_version.is_empty() { String::new() } else { format!(" ({api_version})") };
    format!("{kind} {namespace}{slash}{name}{version} in {target}")
}

fn unread_lines(inspector: &Inspector<'_>, with: &ToolContext) -> Vec<String> {
    inspector
        .unread
        .iter()
        .take(MAX_UNREAD)
        .map(|line| format!("Not read: {}", with.masker.mask_message(line)))
        .collect()
}

/// One page of a list, and the line that says how it goes on.
fn entries<T>(all: Vec<T>, number: usize) -> (Vec<T>, String) {
    let (total, skipped) = (all.len(), number.saturating_sub(1).saturating_mul(PAGE_ENTRIES));
    let next = if total.saturating_sub(skipped) > PAGE_ENTRIES {
        format!("; `page: {}` gives the next", number.max(1) + 1)
    } else {
        String::new()
    };
    (all.into_iter().skip(skipped).take(PAGE_ENTRIES).collect(), format!("{total} in all{next}."))
}

pub(super) fn list_objects(asked: &Which, with: &ToolContext) -> Result<Reply, WorkflowError> {
    with_inspector(&asked.lookup(), with, |inspector, session| {
        let all = inspector.list(session)?;
        let (total, (objects, footer), unread) =
            (all.len(), entries(all, asked.page), unread_lines(inspector, with));
        let lines: Vec<String> =
            objects.iter().map(describe).chain([footer]).chain(unread.clone()).collect();
        reply(&lines.join("\n"), 1, &Objects { objects, total, unread }, with)
    })
}

pub(super) fn read_object(asked: &Which, with: &ToolContext) -> Result<Reply, WorkflowError> {
    with_inspector(&asked.lookup(), with, |inspector, session| {
        let (name, object, files) = inspector.read(session)?;
        let mut text = format!("{}:\n\n{}", describe(&name), emit::document(&object));
        let object = if text.len() > MAX_SOURCE_BYTES { Value::Null } else { object };
        if let Some(first) = files.first() {
            text += &format!("\nIt comes from {}.\n", files.join(", "));
            let source = inspector
                .file(first, session)
                .ok()
                .filter(|source| source.len() <= MAX_SOURCE_BYTES);
            text.extend(source.map(|source| format!("\nThe file {first}:\n\n{source}")));
        }
        reply(&text, asked.page, &Object { name, object, files }, with)
    })
}

pub(super) fn read_dependents(asked: &Which, with: &ToolContext) -> Result<Reply, WorkflowError> {
    with_inspector(&asked.lookup(), with, |inspector, session| {
        let (name, dependents, is_all) = inspector.dependents(session)?;
        let heading = format!(
            "{}{} objects of the target depend on {}.",
            if is_all { "" } else { "More than " },
            dependents.len(),
            describe(&name)
        );
        let (unread, lines) = (
            unread_lines(inspector, with),
            dependents
                .iter()
                .map(|one| format!("- {} depends on {} ({})", one.object, one.on, one.by)),
        );
        let (complete, lines): (_, Vec<String>) = (
            is_all && unread.is_empty(),
            [heading].into_iter().chain(lines).chain(unread).collect(),
        );
        reply(&lines.join("\n"), asked.page, &Dependents { name, dependents, complete }, with)
    })
}

pub(super) fn list_files(asked: WhichFiles, with: &ToolContext) -> Result<Reply, WorkflowError> {
    let lookup = Lookup { env: asked.environment, target: asked.target, ..Lookup::default() };
    let all = with_inspector(&lookup, with, |inspector, session| inspector.files(session))?;
    let all: Vec<File> = all
        .into_iter()
        .filter(|(path, _)| path.starts_with(&asked.under))
        .map(|(path, targets)| File { path, targets })
        .collect();
    let (total, (files, footer)) = (all.len(), entries(all, asked.page));
    let lines: Vec<String> = files
        .iter()
        .map(|file| format!("{} ({})", file.path, file.targets.join(", ")))
        .chain([footer])
        .collect();
    reply(&lines.join("\n"), 1, &Files { files, total }, with)
}

pub(super) fn read_file(asked: &WhichFile, with: &ToolContext) -> Result<Reply, WorkflowError> {
    let text = with_inspector(&Lookup::default(), with, |inspector, session| {
        inspector.file(asked.path.trim_start_matches("./"), session)
    })?;
    reply(&text, asked.page, &super::reply::Nothing {}, with)
}
