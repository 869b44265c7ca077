//! Gathers facts about a target, masks them and trims them to a budget. Nothing is sent anywhere.

pub mod module_files;
pub mod project_files;
pub mod source_files;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::Renderer;
use countersign_project::config::{Target, TargetPath};
use countersign_project::custody::masked::Masker;
use countersign_project::git::Repository;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::schema::kind_names;
use countersign_target::evidence::findings::fact_id;
use countersign_target::evidence::object::{safe_fields, summarize};
use countersign_target::evidence::{
    Evidence, EvidenceHeader, Fact, FactIds, FactSet, FoundObject, Inventory, ObjectQuery,
    Question, Source, Topic, estimate_tokens,
};

use crate::Session;
use crate::evidence::project_files::{ProjectFiles, ignored_paths};
use crate::evidence::source_files::masked_source;
use crate::ledger::open::git_environment;
use crate::ledger::selection::LedgerSelection;
use crate::log::log;
use crate::plan::modules::NamedTarget;
use crate::session::masker;
use crate::targets::reader::{TargetReader, has_objects, select, selected};

/// How many recent commits and receipts to include.
const MAX_COMMITS: usize = 15;
const MAX_RECEIPTS: usize = 10;
/// The maximum number of targets per question.
const MAX_TARGETS: usize = 8;
/// How many source files are offered, and the size of each.
const MAX_FILES: usize = 300;
const MAX_FILE_BYTES: usize = 64 << 10;
/// How long git may take.
const GIT_TIMEOUT: Duration = Duration::from_secs(30);
/// The default token budget.
pub const DEFAULT_TOKENS: usize = 12_000;

/// A question and the targets to gather evidence from.
#[derive(Clone, Debug, Default)]
pub struct EvidenceRequest {
    /// The question.
    pub question: Question,
    /// Environment; by default the only one.
    pub env: Option<Label>,
    /// Target; by default all of the environment.
    pub target: Option<Label>,
    /// Whether the model is to edit files. It is then offered those of every target.
    pub is_for_edits: bool,
}

/// All gathered facts, before a budget is applied.
#[derive(Debug)]
pub struct CollectedEvidence {
    /// How to write a Proposal, for each kind of target that takes one.
    pub proposal_guides: BTreeSet<&'static str>,
    pub(super) gathered: FactSet,
    pub(super) heading: EvidenceHeader,
    /// Hides the secrets that the facts may quote.
    pub masker: Masker,
    question: Question,
    /// The environment.
    pub environment: Label,
    /// The target, if there is exactly one.
    pub target: Option<Label>,
}

impl CollectedEvidence {
    /// Selects as much evidence as fits in `tokens`.
    pub fn within_budget(&self, tokens: usize) -> Evidence {
        Evidence::new(&self.question, &self.heading, self.gathered.clone(), tokens, &self.masker)
    }

    /// Whether a model can ask for any file.
    pub fn has_files(&self) -> bool {
        self.gathered.facts.iter().any(|fact| fact.source == Source::Files)
    }

    /// Shows whole files without being asked, as many as fit in `tokens`, which saves the model a
    /// request. The files whose paths share the most words with `task` come first.
    pub fn show_files(&mut self, task: &str, tokens: usize) {
        let task = task.to_lowercase();
        let files = self.gathered.facts.iter_mut().filter(|fact| fact.source == Source::Files);
        let mut files: Vec<&mut Fact> = files.collect();
        files.sort_by_cached_key(|file| {
            let path = file.id.trim_start_matches("file/").to_lowercase();
            let words = path.split(['/', '.', '-', '_']).filter(|word| word.len() > 2);
            let shared = words.filter(|word| task.contains(word)).count();
            Reverse((file.is_asked_for, task.contains(&path), shared))
        });
        let mut room = tokens;
        for file in files {
            let size = estimate_tokens(&file.details.join("\n  | ")) + estimate_tokens(&file.id);
            let Some(rest) = room.checked_sub(size) else { continue };
            room = rest;
            file.is_asked_for = true;
        }
    }

    /// Selects complete facts by id.
    pub fn select_by_id(&self, ids: &FactIds, tokens: usize) -> Evidence {
        Evidence::for_ids(ids, &self.gathered.facts, tokens, &self.masker)
    }
}

/// Reads a target, its history and its receipts.
///
/// # Errors
/// The target is unreachable. Data that the user may not read is listed in the result instead.
pub fn evidence(
    request: &EvidenceRequest,
    session: &mut Session<'_>,
) -> Result<CollectedEvidence, WorkflowError> {
    let trusted = session.trusted(false)?;
    let (environment, targets) = select_targets(request, &trusted)?;
    let masker = masker::for_model(session)?;
    let mut gathered = FactSet::default();
    let mut proposal_guides = BTreeSet::new();
    let project = session.project()?;
    let mut reader = TargetReader::new(&project, &trusted);
    let named = selected(&trusted.config, Some(&environment), request.target.as_ref());
    let mut question = request.question.clone();
    if named.iter().any(|one| one.2.as_directory().is_some()) {
        question.ignored = ignored_paths(session)?;
    }
    for one @ (_, target, settings) in named.iter().copied() {
        let place = (environment.clone(), target.clone());
        let connection = reader.connection(one, session)?;
        let mut of_one = connection.evidence(&question)?;
        if takes_proposal(settings, request) {
            proposal_guides.insert(connection.proposal_guide());
        }
        session.progress("reading the history");
        gather_commits(&place, &trusted, session, &mut of_one);
        gather_receipts(&place, session, &mut of_one);
        if targets.len() > 1 {
            // Different targets can have objects with the same name.
            of_one.facts.iter_mut().for_each(|fact| fact.id = format!("{target}:{}", fact.id));
        }
        gathered.append(of_one);
    }
    let files = gather_files(request, &named, (&trusted, &masker), session)?;
    gathered.facts.extend(files);
    gather_named(&question, &named, &mut reader, session, &mut gathered);
    let with_cost = &request.question.with_cost;
    let has_cost = gathered.facts.iter().any(|fact| fact.source == Source::Cost);
    if *with_cost && !has_cost && !gathered.missing.iter().any(|one| one.what == "cost") {
        gathered.record_failure("cost", "only CloudFormation targets report costs");
    }
    let names: Vec<&str> = targets.iter().map(Label::as_str).collect();
    let target = format!("{environment}/{}", names.join(&format!(" and {environment}/")));
    let heading = EvidenceHeader { target, at: session.now().to_string() };
    let target = targets.first().filter(|_| targets.len() == 1).cloned();
    Ok(CollectedEvidence {
        proposal_guides,
        gathered,
        heading,
        masker,
        question,
        environment,
        target,
    })
}

/// A folder is changed by editing its files. Without those, a Proposal can change a plain folder or
/// patch an overlay.
fn takes_proposal(target: &Target, request: &EvidenceRequest) -> bool {
    target.as_directory().is_none_or(|folder| {
        !request.is_for_edits && matches!(folder.render, None | Some(Renderer::Kustomize))
    })
}

/// Selects the named target, or all targets of an environment.
fn select_targets(
    request: &EvidenceRequest,
    trusted: &Trusted,
) -> Result<(Label, Vec<Label>), WorkflowError> {
    let mut by_environment = BTreeMap::<&Label, Vec<Label>>::new();
    for (environment, target, _) in
        select(&trusted.config, request.env.as_ref(), request.target.as_ref())?
    {
        by_environment.entry(environment).or_default().push(target.clone());
    }
    let fitting = Vec::from_iter(by_environment);
    match fitting.as_slice() {
        [(environment, targets)] if targets.len() <= MAX_TARGETS => {
            Ok(((*environment).clone(), targets.clone()))
        }
        [(environment, targets)] => {
            let message = format!("environment {environment} has {} targets", targets.len());
            let names: Vec<&str> = targets.iter().take(MAX_TARGETS).map(Label::as_str).collect();
            let fault = WorkflowError::new(Code::Error, message);
            Err(fault.hint(format!("name one with `--target`: {} ...", names.join(", "))))
        }
        many => {
            let names: Vec<&str> = many.iter().map(|(name, _)| name.as_str()).collect();
            let fault =
                WorkflowError::new(Code::Error, "countersign.toml has several environments");
            Err(fault.hint(format!("name it with `--env`: {}", names.join(", "))))
        }
    }
}

/// Looks up what the question names and no fact describes. An object is said not to exist only if
/// its kind was read.
fn gather_named(
    question: &Question,
    targets: &[NamedTarget<'_>],
    reader: &mut TargetReader<'_>,
    session: &mut Session<'_>,
    gathered: &mut FactSet,
) {
    for about in &question.about {
        let one = Question { about: vec![about.clone()], ..Question::default() };
        let describes = |fact: &Fact| {
            let parts: Vec<&str> = fact.id.rsplit(['/', ':']).collect();
            match parts.as_slice() {
                _ if !targets.iter().any(|named| has_objects(named.2)) => true,
                [name, namespace, kind, ..] => {
                    one.is_about(kind, namespace, name) || one.is_about(namespace, "", name)
                }
                _ => {
                    fact.id.ends_with(about.rsplit('/').next().unwrap_or(about))
                        || fact.id.contains(about)
                }
            }
        };
        if gathered.facts.iter().any(|fact| fact.is_asked_for && describes(fact)) {
            continue;
        }
        let own = |text: &str| Some(text.to_owned());
        let queries = match *about.split('/').filter(|part| !part.is_empty()).collect::<Vec<_>>() {
            [.., kind, namespace, name] => {
                vec![ObjectQuery { kind: own(kind), namespace: own(namespace), name: own(name) }]
            }
            [first, name] => vec![
                ObjectQuery { kind: own(first), namespace: None, name: own(name) },
                ObjectQuery { kind: None, namespace: own(first), name: own(name) },
            ],
            _ => vec![ObjectQuery { name: own(about), ..ObjectQuery::default() }],
        };
        let (mut found, mut unknown) = (Vec::new(), None);
        for (named, query) in targets
            .iter()
            .filter(|named| has_objects(named.2))
            .flat_map(|named| queries.iter().map(move |query| (*named, query)))
        {
            let is_secret =
                query.kind.as_ref().is_some_and(|kind| kind_names::matches(kind, "", "Secret"));
            match (is_secret && named.2.as_directory().is_none())
                .then_some("Secrets are never read".to_owned())
                .map_or_else(
                    || {
                        reader
                            .objects(named, query, session)
                            .map(|found| found.without(&question.ignored))
                            .map_err(|error| error.message().to_owned())
                    },
                    Err,
                ) {
                Ok(Inventory { objects, unread }) => {
                    found.extend(objects);
                    unknown = unknown
                        .or(unread.first().map(|one| format!("{}: {}", one.what, one.because)));
                }
                Err(why) => unknown = Some(why),
            }
        }
        if found.is_empty() {
            gathered.record_failure(
                about,
                unknown.map_or_else(
                    || "there is no such object".to_owned(),
                    |why| format!("whether it exists is not known; {why}"),
                ),
            );
        }
        for FoundObject { resource, value, .. } in found {
            let line = format!(
                "{} ({}): {}",
                resource.kind,
                resource.api_version,
                summarize(resource.group(), &resource.kind, &value)
            );
            let fact = Fact::new(Topic::Slow, Source::Objects, fact_id(&resource.id()), line);
            gathered.facts.push(Fact { is_asked_for: true, details: safe_fields(&value), ..fact });
        }
    }
}

/// Offers the files of targets that are changed by editing those. They are shown only when asked for.
fn gather_files(
    request: &EvidenceRequest,
    targets: &[NamedTarget<'_>],
    (trusted, masker): (&Trusted, &Masker),
    session: &mut Session<'_>,
) -> Result<Vec<Fact>, WorkflowError> {
    let mut edited = targets
        .iter()
        .filter(|(.., target)| {
            target.render_settings().is_some()
                || target.default_operation().is_some()
                || (request.is_for_edits && target.source_folder().is_some())
        })
        .peekable();
    if edited.peek().is_none() {
        return Ok(Vec::new());
    }
    let files = ProjectFiles::list(&trusted.config, session)?;
    let paths: BTreeSet<String> = edited.flat_map(|one| files.sources(one.2)).collect();
    let is_named = |path: &String| request.question.about.contains(path);
    let (named, others): (Vec<_>, Vec<_>) = paths.iter().partition(|path| is_named(path));
    let fact = |path: &String| {
        let text = masked_source(
            path,
            &files.read(path).filter(|text| text.len() <= MAX_FILE_BYTES)?,
            masker,
        )?;
        let fact = Fact::new(Topic::Slow, Source::Files, format!("file/{path}"), "its text");
        Some(Fact {
            is_asked_for: is_named(path),
            details: text.lines().map(str::to_owned).collect(),
            is_quoted: true,
            ..fact
        })
    };
    Ok(named.into_iter().chain(others).take(MAX_FILES).filter_map(fact).collect())
}

/// Adds the latest commits that touched the target's files, or the project if it names none.
fn gather_commits(
    (environment, target): &(Label, Label),
    trusted: &Trusted,
    session: &mut Session<'_>,
    gathered: &mut FactSet,
) {
    let Ok(project) = session.project() else { return };
    let Ok(target) = trusted.config.target(environment, target) else { return };
    let folder = target.source_folder().map_or(".", TargetPath::as_str);
    let surroundings = git_environment(GIT_TIMEOUT, session);
    let repository = Repository::open(&project.join(folder), surroundings);
    // A project outside a repository has no commits.
    let Ok(repository) = repository else { return };
    match repository.last_commits(MAX_COMMITS) {
        Ok(commits) => {
            gathered.facts.extend(commits.into_iter().enumerate().map(|(at, commit)| {
                let line = format!("of {}", commit.at);
                let id = format!("commit/{}", commit.id);
                let fact = Fact::new(Topic::Changed, Source::Changes, id, line);
                let (weight, details) =
                    (if at < 3 { 3 } else { 1 }, vec![commit.subject, commit.files.join(", ")]);
                Fact { weight, details, is_quoted: true, ..fact }
            }))
        }
        Err(error) => gathered.record_failure("commits", error.to_string()),
    }
}

/// Adds the target's latest receipts.
fn gather_receipts(
    (environment, target): &(Label, Label),
    session: &mut Session<'_>,
    gathered: &mut FactSet,
) {
    let whose = LedgerSelection::of(environment, target);
    let found = match log(None, &whose, session) {
        Ok(found) => found,
        Err(error) => return gathered.record_failure("receipts", error.message()),
    };
    let of_target = found.receipts.iter().filter(|one| {
        let receipt = &one.receipt.statement.predicate;
        receipt.environment == *environment && receipt.target == *target
    });
    for (at, one) in of_target.rev().take(MAX_RECEIPTS).enumerate() {
        let receipt = &one.receipt.statement.predicate;
        let plan = one.receipt.statement.plan.to_string();
        let short = plan.get(..12).unwrap_or(&plan);
        let (end, outcome) = (receipt.finished_at, receipt.outcome.as_str());
        let line = format!("{end}: plan {short} was {outcome} by {}", receipt.principal);
        let fact = Fact::new(Topic::Changed, Source::Changes, format!("receipt/{short}"), line);
        let items = receipt.items.iter().take(20).map(|item| {
            let because = if item.because.is_empty() { "" } else { ": " };
            format!("{}{because}{}", item.item, item.because)
        });
        let (weight, details) = (if at < 2 { 4 } else { 1 }, items.collect());
        gathered.facts.push(Fact { weight, details, is_quoted: true, ..fact });
    }
}
