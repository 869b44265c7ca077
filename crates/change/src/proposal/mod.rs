//! Parses untrusted input into a [`Proposal`] with all defaults filled in, or reports every problem
//! with it.
//!
//! `read` is pure; `gather` loads its input from disk. The input cannot set anything that must come
//! from a trusted source: credentials, roles, endpoints, the requester or the planner.

pub mod answer;
mod difference;
mod reasoning;
mod shortened;
mod parameters_file;
mod object_body;
pub mod fenced_block;
mod input_files;
mod locate;
mod module;
mod namespace;
mod operation;
mod source_text;
mod patch;
pub mod schema;
mod secret;
mod stack;
mod typography;
mod validate;
mod document;

use std::collections::BTreeSet;

use countersign_core::document::canonical::{self, CanonicalError};
use countersign_core::document::ids::{Digest, Label, Pointer};
use countersign_manifest::cloudformation_tags::Dialect;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::Wait;
use countersign_manifest::document::proposal::{Intent, Proposal};
use countersign_manifest::{object, read, text};
use countersign_project::config::Limits;
use thiserror::Error;

pub use difference::{patch_between, steps_between};
pub use input_files::{GatherError, Input, gather};
pub use locate::locate;
pub use reasoning::strip_reasoning;
pub use shortened::{PATCH_FORMS, ensure_complete, shortened_lines};
pub use stack::{StackOptions, is_template, template_stem};
pub use typography::undo_typography;

use document::Header;

use operation::DraftOperation;
use source_text::{Report, SourceText};

/// Maximum number of problems reported for one input.
pub const MAX_PROBLEMS: usize = 100;

/// One input file or stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// Its name in messages: a path, or `-` for standard input.
    pub name: String,
    /// Its bytes.
    pub bytes: Vec<u8>,
}

/// Values from the command line and the trusted configuration. Optional values fill gaps in the
/// input; if both give a value, they must agree.
#[derive(Clone, Debug)]
pub struct Defaults {
    /// Project.
    pub project: Label,
    /// Principal that plans.
    pub planner: Label,
    /// `--name`.
    pub name: Option<Label>,
    /// `--env`.
    pub environment: Option<Label>,
    /// `--target`.
    pub target: Option<Label>,
    /// The environment and name of the only configured target, if there is just one. Used when
    /// neither the input nor the command line selects one.
    pub only_target: Option<(Label, Label)>,
    /// `--requested-by`. The input cannot set this, because the requester may be barred from
    /// approving.
    pub requested_by: Option<Label>,
    /// `--stack` and related options. If set, the input is a template.
    pub stack: Option<StackOptions>,
    /// Whether any target has a default namespace. The input may select the target, so the selected
    /// one is checked later, during the preview.
    pub has_default_namespace: bool,
    /// `--wait`: the default for operations without `wait`.
    pub wait: Option<Wait>,
    /// `--namespace`: the default for objects without a namespace.
    pub namespace: Option<Label>,
    /// Template names that look like secrets but are not: `not-secret` in the trusted
    /// configuration.
    pub not_secret: BTreeSet<String>,
}

/// Successfully parsed input.
#[derive(Clone, Debug, PartialEq)]
pub struct Intake {
    /// The requested change.
    pub proposal: Proposal,
    /// SHA-256 of the input; for several sources, of the canonical list of their digests.
    pub input_digest: Digest,
    /// Notes for the user about how the input was interpreted.
    pub notes: Vec<String>,
    /// Whether the input itself names its target.
    pub names_target: bool,
    /// Whether the Proposal was fenced in a text, as a model writes it.
    pub is_fenced: bool,
    /// The operations whose merge patch is a strategic one. Each must be resolved against its object
    /// before the proposal is planned.
    pub strategic: BTreeSet<Label>,
}

/// All problems with an input, up to [`MAX_PROBLEMS`].
#[derive(Debug, Error)]
#[error("the input cannot be used: {}", listed(.problems))]
pub struct IntakeError {
    /// What is wrong, in the order of the input; never empty.
    pub problems: Vec<Problem>,
    /// Whether every problem is a value that resolves only at deploy time: the input is valid, but
    /// a plan cannot pin its effect.
    pub floats: bool,
}

fn listed(problems: &[Problem]) -> String {
    let first = problems.first().map(Problem::to_string_with_hint).unwrap_or_default();
    match problems.len() {
        0 | 1 => first,
        more => format!("{more} problems, the first: {first}"),
    }
}

/// Parses a Proposal document, manifests, or a model's answer.
///
/// # Errors
/// [`IntakeError`], with every problem and its position.
pub fn read(
    sources: &[Source],
    defaults: &Defaults,
    limits: &Limits,
) -> Result<Intake, IntakeError> {
    read_with_fallback_name(sources, defaults, limits, None)
}

/// Like [`read()`]. With a `fallback_name`, the input may omit its name, and `--name` overrides it.
///
/// # Errors
/// As [`read()`].
pub fn read_with_fallback_name(
    sources: &[Source],
    defaults: &Defaults,
    limits: &Limits,
    fallback_name: Option<&Label>,
) -> Result<Intake, IntakeError> {
    let mut report = Report::new(defaults.has_default_namespace, defaults.not_secret.clone());
    let pages = source_texts(sources, defaults, limits, &mut report);
    let mut taken = ParsedInput::default();
    for page in &pages {
        // What Helm renders has the comments of its templates.
        if !page.text.contains("# Source: ")
            && let Err(problem) = ensure_complete(&page.text, page.first_line, "")
        {
            report.add(&page.file, problem);
        }
        match &defaults.stack {
            Some(stack) => taken.add_template(page, stack, limits, &mut report),
            None => taken.add_documents(page, defaults, limits, &mut report),
        }
    }
    taken.check_combined(&mut report);
    let header = taken.header.or_else(|| taken.manifest.is_some().then(Header::default));
    let header = header.and_then(|one| one.resolve(defaults, fallback_name, &pages, &mut report));
    let is_strategic: Vec<bool> = taken.drafts.iter().map(|draft| draft.is_strategic).collect();
    let operations = validate::validate_operations(
        taken.drafts,
        defaults.wait.as_ref(),
        &pages,
        limits,
        &mut report,
    );
    let beside = defaults.stack.as_ref().and_then(|stack| stack.parameters.as_ref());
    let input_digest =
        digest(sources, beside).map_err(|error| error_without_position(error.to_string()))?;
    match (report.finish(), header) {
        (Ok(notes), Some(header)) => Ok(Intake {
            is_fenced: pages.iter().any(|page| page.first_line > 1),
            strategic: std::iter::zip(&operations, is_strategic)
                .filter(|(_, is)| *is)
                .map(|(one, _)| one.id.clone())
                .collect(),
            proposal: Proposal {
                risk_rules: Default::default(),
                tracking: Default::default(),
                sources: Vec::new(),
                project: defaults.project.clone(),
                name: header.name,
                environment: header.environment,
                target: header.target,
                planner: defaults.planner.clone(),
                requested_by: defaults.requested_by.clone(),
                intent: header.intent,
                operations,
            },
            input_digest,
            notes,
            names_target: header.names_target,
        }),
        (Err(error), _) => Err(error),
        // A header that fails to resolve has already reported why.
        (Ok(_), None) => Err(error_without_position("no plan is named")),
    }
}

fn error_without_position(message: impl Into<String>) -> IntakeError {
    IntakeError { problems: vec![Problem::new(message)], floats: false }
}

fn digest(sources: &[Source], beside: Option<&Source>) -> Result<Digest, CanonicalError> {
    if let ([only], None) = (sources, beside) {
        return Ok(Digest::of(&only.bytes));
    }
    let each: Vec<_> =
        sources.iter().chain(beside).map(|source| Digest::of(&source.bytes)).collect();
    Ok(Digest::of(&canonical::to_jcs(&each)?))
}

/// Decodes a source as UTF-8 and strips the byte order mark that Windows editors add.
pub fn decode_source(source: &Source) -> Result<&str, Problem> {
    text::utf8(source.bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&source.bytes))
}

/// The texts to parse. For a model's answer, this is its fenced Proposal.
fn source_texts<'s>(
    sources: &'s [Source],
    defaults: &Defaults,
    limits: &Limits,
    report: &mut Report,
) -> Vec<SourceText<'s>> {
    let total = sources.iter().map(|source| source.bytes.len()).fold(0, usize::saturating_add);
    if total > limits.max_bytes {
        let most = limits.max_bytes;
        let problem = Problem::new(format!("the input is larger than {most} bytes"));
        report.add("", problem.hint("split it; `max-bytes` in countersign.toml is the limit"));
        return Vec::new();
    }
    let mut pages = Vec::new();
    for source in sources {
        let page = match decode_source(source) {
            Ok(text) if defaults.stack.is_some() => {
                Some(answer::extract_template(&source.name, text))
            }
            Ok(text) => answer::extract_source_text(&source.name, text, limits, report)
                .and_then(|page| normalize_typography(page, limits, report)),
            Err(problem) => {
                report.add(&source.name, problem);
                None
            }
        };
        if let Some(page) = page {
            pages.push(SourceText { index: pages.len(), ..page });
        }
    }
    pages
}

/// Undoes typographic substitutions by chat programs. A manifest is left as `kubectl` would read
/// it, unless it fails to parse.
fn normalize_typography<'s>(
    page: SourceText<'s>,
    limits: &Limits,
    report: &mut Report,
) -> Option<SourceText<'s>> {
    let Some(restored) = typography::normalize(&page.text) else { return Some(page) };
    let read = |text: &str| SourceText::from_file("", text).parse(limits, Dialect::Proposal);
    let reading = read(&restored.text);
    if !reading.documents.iter().any(|document| document::is_proposal(&document.value))
        && (!reading.problems.is_empty() || read(&page.text).problems.is_empty())
    {
        return Some(page);
    }
    if let Some(line) = restored.mixed {
        let problem = Problem::new("a value in typographic quotes, and others in plain ones");
        let hint = "write \" around the value, or '\u{201c}...\u{201d}' if they belong to it";
        report.add(&page.file, page.map_to_file(problem.at(line, 1).hint(hint)));
        return None;
    }
    for (what, line) in restored.undone {
        let (file, line) = (&page.file, page.file_line(line));
        report.note(format!("{file}: {what}, the first at line {line}"));
    }
    Some(SourceText { text: restored.text.into(), ..page })
}

/// Accumulates the documents parsed so far.
#[derive(Default)]
struct ParsedInput {
    header: Option<Header>,
    drafts: Vec<DraftOperation>,
    /// The positions of the first Proposal and the first manifest.
    proposal: Option<(String, u32)>,
    manifest: Option<(String, u32)>,
}

impl ParsedInput {
    fn add_documents(
        &mut self,
        page: &SourceText<'_>,
        defaults: &Defaults,
        limits: &Limits,
        report: &mut Report,
    ) {
        if object::is_kustomization_name(page.file.rsplit('/').next().unwrap_or_default()) {
            let problem = object_body::kustomization_problem();
            return report.add(&page.file, problem.at(1, 1));
        }
        if stack::is_template(&page.text) {
            let problem = Problem::new("a CloudFormation template needs a stack name");
            let hint = "give `--stack NAME`, or put it into a Proposal as `stack:`";
            return report.add(&page.file, problem.at(page.first_line, 1).hint(hint));
        }
        let documents = page.documents(limits, Dialect::Proposal, report);
        for read::Document { mut value, node, line, .. } in documents {
            if let Some(namespace) = &defaults.namespace {
                namespace::apply_default(&mut value, namespace);
            }
            let mut leaf = page.reporter(node, report);
            let place = (page.file.to_string(), page.file_line(line));
            if document::is_proposal(&value) {
                if let Some((file, first)) = &self.proposal {
                    let message =
                        format!("a second Proposal; the first is at {file}, line {first}");
                    leaf.refuse(&Pointer::default(), message, "one plan is made of one Proposal");
                    continue;
                }
                self.proposal = Some(place);
                let (header, drafts) = document::parse_proposal(value, &mut leaf);
                self.header = Some(header);
                self.drafts.extend(drafts);
            } else {
                self.manifest.get_or_insert(place);
                operation::add_manifests(value, &mut leaf, &mut self.drafts);
            }
        }
    }

    /// Parses a text as a CloudFormation template.
    fn add_template(
        &mut self,
        page: &SourceText<'_>,
        stack: &StackOptions,
        limits: &Limits,
        report: &mut Report,
    ) {
        let documents = page.documents(limits, Dialect::Template, report);
        for read::Document { value, node, line, .. } in documents {
            let place = (page.file.to_string(), page.file_line(line));
            if let Some((file, first)) = &self.manifest {
                let message = format!("a second template; the first is at {file}, line {first}");
                let problem = Problem::new(message).at(place.1, 1);
                report.add(&page.file, problem.hint("a plan covers one stack"));
                continue;
            }
            self.manifest = Some(place);
            if document::is_proposal(&value) || value.get("apiVersion").is_some() {
                let problem =
                    Problem::new("not a CloudFormation template, which `--stack` requires");
                report.add(&page.file, problem.at(1, 1).hint("leave `--stack` out"));
                continue;
            }
            let beside = parameters_file::load(stack, &value, limits, report);
            let mut leaf = page.reporter(node, report);
            self.drafts.push(operation::from_template(value, stack, beside, &mut leaf));
        }
    }

    /// Runs the checks that span all sources.
    fn check_combined(&self, report: &mut Report) {
        if let (Some((file, line)), Some((other, at))) = (&self.proposal, &self.manifest) {
            let message = format!("a manifest beside the Proposal at {file}, line {line}");
            let hint = "put it into the Proposal as `apply:`, or leave the Proposal out";
            report.add(other, Problem::new(message).at(*at, 1).hint(hint));
        }
        if self.proposal.is_none() && self.manifest.is_none() && report.is_empty() {
            let hint = "give a Proposal, manifests, a template, or a text with one fenced Proposal";
            report.add("", Problem::new("the input holds nothing to plan").hint(hint));
        }
    }
}

/// A header with all defaults filled in.
struct ResolvedHeader {
    name: Label,
    environment: Label,
    target: Label,
    /// Whether the input itself names the target.
    names_target: bool,
    intent: Intent,
}
