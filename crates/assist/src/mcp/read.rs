//! The tools that read objects and source files.

use countersign_commands::evidence::source_files::TextMatch;
use countersign_commands::evidence::{Inspector, ObjectName};
use countersign_commands::{EvidenceRequest, Session};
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

/// Entries of a list per page.
const PAGE_ENTRIES: usize = 150;
/// A longer source file is only named.
const MAX_SOURCE_BYTES: usize = 12_000;
const MAX_REASONS: usize = 20;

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

/// What to search for.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct WhichText {
    /// Literal text, in any case
    text: String,
    /// Only in paths that begin with this
    #[serde(default)]
    under: String,
    /// Page number of a long result, starting at 1
    #[serde(default = "first_page")]
    page: usize,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Matches {
    matches: Vec<TextMatch>,
    #[schemars(with = "i32")]
    total: usize,
    /// The files whose secrets cannot be masked
    unsearched: Vec<String>,
}

impl Which {
    fn query(&self) -> ObjectQuery {
        ObjectQuery {
            kind: self.kind.clone(),
            namespace: self.namespace.clone(),
            name: self.name.clone(),
        }
    }

    fn scope(&self) -> EvidenceRequest {
        EvidenceRequest {
            env: self.environment.clone(),
            target: self.target.clone(),
            ..EvidenceRequest::default()
        }
    }
}

pub(super) fn with_inspector<T>(
    scope: &EvidenceRequest,
    with: &ToolContext,
    work: impl FnOnce(&mut Inspector<'_>, &mut Session<'_>) -> Result<T, WorkflowError>,
) -> Result<T, WorkflowError> {
    let session = &mut Session::silent(&with.context);
    let project = session.project()?;
    let trusted = session.trusted(false)?;
    work(&mut Inspector::new(scope, &project, &trusted, &with.masker, session)?, session)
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

/// Names all that was not read, the first ones with their reasons.
fn unread_lines(inspector: &Inspector<'_>, with: &ToolContext) -> Vec<String> {
    let lines = inspector.unread().iter().enumerate().map(|(position, failure)| match position {
        ..MAX_REASONS => format!("Not read: {}: {}", failure.what, failure.because),
        _ => format!("Not read: {}", failure.what),
    });
    lines.map(|line| with.masker.mask_message(&line).to_string()).collect()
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
    with_inspector(&asked.scope(), with, |inspector, session| {
        let all = inspector.list(&asked.query(), session)?;
        let (total, (objects, footer), unread) =
            (all.len(), entries(all, asked.page), unread_lines(inspector, with));
        let lines: Vec<String> =
            objects.iter().map(ToString::to_string).chain([footer]).chain(unread.clone()).collect();
        reply(&lines.join("\n"), 1, &Objects { objects, total, unread }, with)
    })
}

pub(super) fn read_object(asked: &Which, with: &ToolContext) -> Result<Reply, WorkflowError> {
    with_inspector(&asked.scope(), with, |inspector, session| {
        let mut found = inspector.read(&asked.query(), session)?;
        let mut text = format!("{}:\n\n{}", found.name, emit::document(&found.object));
        if text.len() > MAX_SOURCE_BYTES {
            found.object = Value::Null;
        }
        if let Some(first) = found.files.first() {
            text += &format!("\nIt comes from {}.\n", found.files.join(", "));
            let source =
                inspector.file(first).ok().filter(|source| source.len() <= MAX_SOURCE_BYTES);
            text.extend(source.map(|source| format!("\nThe file {first}:\n\n{source}")));
        }
        // The object was found, so only a few of these can matter: its files, or the Secrets of a pod.
        if inspector.unread().len() <= MAX_REASONS {
            text += &unread_lines(inspector, with).join("\n");
        }
        reply(&text, asked.page, &found, with)
    })
}

pub(super) fn read_dependents(asked: &Which, with: &ToolContext) -> Result<Reply, WorkflowError> {
    with_inspector(&asked.scope(), with, |inspector, session| {
        let found = inspector.dependents(&asked.query(), session)?;
        let mut lines = vec![found.heading()];
        lines.extend(found.dependents.iter().map(ToString::to_string));
        lines.extend(unread_lines(inspector, with));
        reply(&lines.join("\n"), asked.page, &found, with)
    })
}

pub(super) fn search_files(asked: &WhichText, with: &ToolContext) -> Result<Reply, WorkflowError> {
    let search = with_inspector(&EvidenceRequest::default(), with, |inspector, _| {
        inspector.search(&asked.text, &asked.under)
    })?;
    let total = search.matches.len();
    let (matches, footer) = entries(search.matches, asked.page);
    let mut lines: Vec<String> = matches.iter().map(ToString::to_string).collect();
    lines.push(footer);
    lines.extend(search.unsearched.iter().map(|path| format!("Not searched: {path}")));
    reply(&lines.join("\n"), 1, &Matches { matches, total, unsearched: search.unsearched }, with)
}

pub(super) fn list_files(asked: WhichFiles, with: &ToolContext) -> Result<Reply, WorkflowError> {
    let scope = EvidenceRequest {
        env: asked.environment,
        target: asked.target,
        ..EvidenceRequest::default()
    };
    let all = with_inspector(&scope, with, |inspector, _| Ok(inspector.sources().clone()))?;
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
    let text = with_inspector(&EvidenceRequest::default(), with, |inspector, _| {
        inspector
            .file(asked.path.trim_start_matches("./"))
            .map_err(|error| error.hint("file_list has the paths"))
    })?;
    reply(&text, asked.page, &super::reply::Nothing {}, with)
}
