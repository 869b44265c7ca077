//! Sends a question and evidence to the user's model, and plans its change like any other.
//! Evidence is shown for confirmation first, unless the trusted configuration allows its kind.

mod conversation;
mod key;
mod look_ups;
mod reply;
mod user;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use countersign_change::proposal::{self, Input};
use countersign_commands::Session;
use countersign_commands::evidence::{DEFAULT_TOKENS, EvidenceRequest, Inspector};
use countersign_commands::plan::{AgentRequest, PlanOutcome, PlanRequest};
use countersign_commands::session::{external_access, masker};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_manifest::document::proposal::Intent;
use countersign_project::config::{EvidenceKind, ModelEntry};
use countersign_project::custody::masked::{Masked, Masker};
use countersign_project::files::{self, Mode};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Detail;
use countersign_target::evidence::{ReadFailure, estimate_tokens};

use self::conversation::{Conversation, change_prompt, question_prompt, task};
use self::reply::{ChangeForms, Reply};
use self::user::UserWithModel;
use crate::model::{AnswerFormat, Client, Completion, ModelError};
use crate::{answer, plan};

/// How many times the model may look something up.
const MAX_LOOK_UPS: usize = 12;

/// How many times the model may correct a change that does not fit, build or apply.
const MAX_CORRECTIONS: usize = 2;
/// The token limit after an answer was cut off, unless the configuration has one.
const RAISED_ANSWER_TOKENS: usize = 16_000;
/// The share of the model's input budget that is used for evidence.
const EVIDENCE_PERCENT: usize = 70;

/// A question for a model, with its options.
#[derive(Clone, Debug, Default)]
pub struct AskRequest {
    /// The question, with the target that it is about.
    pub evidence: EvidenceRequest,
    /// Name of the model in the configuration; by default the only one.
    pub model: Option<Label>,
    /// Whether to ask for a change instead of an explanation.
    pub plans: bool,
    /// The file with a chat answer that the model is to turn into the change; `-` is standard input.
    pub advice: Option<PathBuf>,
    /// Whether the model's edits are written to the work tree.
    pub edits_work_tree: bool,
    /// Name of the plan.
    pub name: Option<Label>,
    /// The person who requested the change.
    pub requested_by: Option<Label>,
    /// How much of the plan to show.
    pub detail: Option<Detail>,
    /// Folder that evidence, requests and answers are written to.
    pub save: Option<PathBuf>,
    /// Whether to build the first request without sending it.
    pub dry_run: bool,
    /// Whether the model's edits of root modules may run, in the sandbox.
    pub sandbox: bool,
}

/// The result of [`ask`].
#[derive(Debug, Default)]
pub struct AskOutcome {
    /// The model's answer. Untrusted.
    pub answer: String,
    /// The answer without its proposal.
    pub explanation: String,
    /// The plan, if one was requested and proposed.
    pub planned: Option<PlanOutcome>,
    /// The exact bytes of the first request.
    pub request: Vec<u8>,
    /// Total input and output tokens.
    pub tokens: (u64, u64),
    /// The number of answered requests.
    pub requests: usize,
    /// Name of the model.
    pub model: String,
    /// What the model could not read, masked. Its answer may depend on that.
    pub unread: Vec<String>,
}

/// Asks a model.
///
/// # Errors
/// Sending is not allowed, the model does not answer, or its proposal cannot be planned.
pub fn ask(args: &AskRequest, session: &mut Session<'_>) -> Result<AskOutcome, WorkflowError> {
    let trusted = session.trusted(false)?;
    let (name, entry) = select_model(args, &trusted)?;
    // The API key is sent to the configured URL, so a pull request must not be able to set it.
    external_access::ensure_confirmed(&trusted.config, session)?;
    session.catch_signals().map_err(WorkflowError::general)?;
    let advice =
        args.advice.as_ref().map(|path| read_advice(path, &trusted, session)).transpose()?;
    let is_files_allowed = entry.send.contains(&EvidenceKind::Files);
    let can_see_files = is_files_allowed || session.can_prompt();
    let project = session.project()?;
    let masker = masker::for_model(session)?;
    let mut inspector = Inspector::new(&args.evidence, &project, &trusted, &masker, session)?;
    inspector.gather(session)?;
    if args.plans && is_files_allowed {
        inspector.add_files_in_question(session)?;
    }
    let headers =
        if args.dry_run { Vec::new() } else { key::read_headers(&name, &entry, session)? };
    let client = Client::new(&entry, &headers).map_err(|error| model_error(&error))?;

    let guides = inspector.proposal_guides(can_see_files, session);
    let edits = !inspector.sources().is_empty() && can_see_files;
    let forms = ChangeForms { edits: edits || guides.is_empty(), proposal: !guides.is_empty() };
    let system = if args.plans { change_prompt(forms, &guides) } else { question_prompt() };
    let task = task(args, advice.as_deref(), &masker);
    let room = entry
        .context_tokens
        .saturating_sub(entry.answer_limit() + estimate_tokens(system.as_str()));
    let task_tokens = estimate_tokens(task.as_str());
    if advice.is_some() && task_tokens > room / 2 {
        return Err(WorkflowError::new(
            Code::Error,
            "the file leaves the model no room for the evidence",
        )
        .hint("shorten it, or raise `context-tokens` of the model in countersign.toml"));
    }
    let budget = (room.saturating_sub(task_tokens) * EVIDENCE_PERCENT / 100).min(DEFAULT_TOKENS);
    let first = inspector.overview(budget, session);
    let mut asking = ModelExchange {
        args,
        entry: &entry,
        client: &client,
        inspector,
        masker: &masker,
        seen_files: BTreeSet::new(),
        withheld: BTreeSet::new(),
        system: &system,
        format: AnswerFormat {
            max_tokens: entry.answer_limit(),
            schema: args.plans.then(|| forms.schema()),
        },
        input_tokens: room,
        evidence: Vec::new(),
        done: AskOutcome { model: entry.model.clone(), ..AskOutcome::default() },
    };
    let mut conversation = Conversation::new(&first, &task);
    let request = client.request(&system, conversation.messages(), &asking.format);
    asking.done.request = request.bytes().to_vec();
    if args.dry_run {
        return Ok(asking.done);
    }
    asking.check_save_folder(session)?;
    asking.release(&first, session)?;
    asking.run(&mut conversation, session)?;
    asking.done.unread = asking.unread();
    Ok(asking.done)
}

/// The text of the file of `--file`, without the reasoning of the model that wrote it.
fn read_advice(
    path: &Path,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<String, WorkflowError> {
    let input =
        if path.as_os_str() == "-" { Input::Stdin } else { Input::Path(session.path(path)) };
    let sources = proposal::gather(&[input], session.user().input(), &trusted.config.limits);
    let sources = sources.map_err(WorkflowError::general)?;
    let [source] = sources.as_slice() else {
        return Err(WorkflowError::new(Code::Usage, format!("{} is a directory", path.display()))
            .hint("name the file that has the answer"));
    };
    let text = proposal::decode_source(source).and_then(proposal::strip_reasoning);
    let text =
        text.map_err(|problem| WorkflowError::new(Code::Error, problem.to_string_with_hint()))?;
    Ok(text.to_string())
}

/// The state of a question in progress.
struct ModelExchange<'a> {
    args: &'a AskRequest,
    entry: &'a ModelEntry,
    client: &'a Client,
    inspector: Inspector<'a>,
    masker: &'a Masker,
    /// The files that the model was shown whole.
    seen_files: BTreeSet<String>,
    /// What the model asked for and did not get.
    withheld: BTreeSet<ReadFailure>,
    system: &'a Masked,
    format: AnswerFormat,
    /// The tokens that system prompt and answer leave for the messages.
    input_tokens: usize,
    /// Digests of the evidence sent so far.
    evidence: Vec<Digest>,
    done: AskOutcome,
}

impl ModelExchange<'_> {
    /// Sends requests until there is an answer, or a plan.
    fn run(
        &mut self,
        conversation: &mut Conversation,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let mut corrections = 0;
        let mut look_ups = 0;
        loop {
            let (answer, request) = self.send(conversation, session)?;
            let text =
                proposal::strip_reasoning(&answer).ok().filter(|text| !text.trim().is_empty());
            let text = text.ok_or_else(|| model_error(&ModelError::Empty))?;
            let masked = self.masker.mask_text(&text);
            let can_correct = corrections < MAX_CORRECTIONS;
            let reply = if self.args.plans {
                Reply::to_change_request(&text)
            } else {
                Ok(Reply::to_question(&text))
            };
            let error = match reply {
                Ok(Reply::Need(_)) if look_ups == MAX_LOOK_UPS => {
                    return Err(WorkflowError::new(Code::Error, "the model keeps asking for evidence")
.hint("ask about fewer objects with `--about`, or give the model a larger `context-tokens`"));
                }
                Ok(Reply::Need(ids)) => {
                    look_ups += 1;
                    let more = self.look_up(&ids, conversation, session)?;
                    conversation.add_evidence(masked, &more, look_ups == MAX_LOOK_UPS);
                    continue;
                }
                Ok(Reply::Words(words)) => {
                    self.done.explanation = words;
                    return Ok(());
                }
                Ok(Reply::Change(words)) => {
                    match self.plan_answer(&answer, request, can_correct, session) {
                        Ok(planned) => {
                            self.done.explanation = words;
                            self.done.planned = Some(planned);
                            return Ok(());
                        }
                        Err(error) => error,
                    }
                }
                Err(error) => error,
            };

            let needs_person = error.hints().iter().any(|hint| hint.contains("--sandbox"));
            let is_of_the_answer = matches!(error.code(), Code::Error | Code::NotApplyable);
            if !is_of_the_answer || needs_person || !can_correct {
                return Err(error.hint(
                    "rephrase the question, or write the change yourself: `countersign plan -f FILE`",
                ));
            }
            corrections += 1;
            session.note(&format!("Asking the model to correct its answer: {}.", error.message()));
            conversation.request_correction(masked, &self.problems_for_model(&error, conversation));
        }
    }

    /// Gets one complete answer. Returns it with the digest of its request.
    fn send(
        &mut self,
        conversation: &Conversation,
        session: &mut Session<'_>,
    ) -> Result<(String, Digest), WorkflowError> {
        let number = self.done.requests + 1;
        loop {
            let request = self.client.request(self.system, conversation.messages(), &self.format);
            self.save_file(&format!("request-{number}.json"), request.bytes(), session)?;
            let (model, teller) = (self.entry.model.clone(), session.progress_callback());
            session.progress(&format!("asking {model}"));
            let reported = Cell::new(0);
            let tell = |time: Duration| {
                if time.as_secs() >= reported.get() + 10 {
                    reported.set(time.as_secs());
                    teller(&format!("waiting for {model}, {} s", time.as_secs()));
                }
            };
            match self.client.send(&request, &session.interrupted, &tell) {
                Ok(Completion { text, tokens: (read, written) }) => {
                    self.save_file(&format!("answer-{number}.txt"), text.as_bytes(), session)?;
                    self.done.requests = number;
                    self.done.tokens.0 += read;
                    self.done.tokens.1 += written;
                    self.done.answer.clone_from(&text);
                    return Ok((text, request.digest()));
                }
                Err(error) => self.relax_format(&error, conversation, session)?,
            }
        }
    }

    /// Drops the schema or raises the token limit, each once, if that may avoid the error.
    fn relax_format(
        &mut self,
        error: &ModelError,
        conversation: &Conversation,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        if error.may_reject_schema() && self.format.schema.take().is_some() {
            session.note("The server refuses the request; asking without structured output.");
            return Ok(());
        }
        let used = estimate_tokens(self.system.as_str()) + conversation.tokens();
        let raised = RAISED_ANSWER_TOKENS.min(self.entry.context_tokens.saturating_sub(used));
        let may_raise = self.entry.answer_tokens.is_none() && raised > self.format.max_tokens;
        if let ModelError::Truncated { tokens } = error
            && may_raise
        {
            session
                .note(&format!("The answer was cut off; asking again, for up to {raised} tokens."));
            self.input_tokens = self.input_tokens.saturating_sub(raised - self.format.max_tokens);
            self.format.max_tokens = raised;
            self.done.tokens.1 += tokens;
            return Ok(());
        }
        Err(self.masked_error(error))
    }

    /// An error without the values of the target that the user has not agreed to send.
    fn problems_for_model(&self, error: &WorkflowError, conversation: &Conversation) -> Masked {
        if answer::is_question(error) {
            return Masked::from_static(
                "It shows only parts of files, so the edits are not exact.\n",
            );
        }
        let text = countersign_review::error_text(error, None);
        self.masker.mask_text(&masker::redact_quoted(&text, &conversation.text()))
    }

    /// Plans the answer like any input file.
    fn plan_answer(
        &self,
        answer: &str,
        request: Digest,
        can_correct: bool,
        session: &mut Session<'_>,
    ) -> Result<PlanOutcome, WorkflowError> {
        let host = self.client.address().split('/').nth(2).unwrap_or_default();
        let all: String = self.evidence.iter().map(|digest| format!("{digest}\n")).collect();
        let evidence = match self.evidence.as_slice() {
            [only] => *only,
            _ => Digest::of(all.as_bytes()),
        };
        let targets = self.inspector.targets();
        let args = PlanRequest {
            source: countersign_commands::PlanSource::files_or_edits(vec![PathBuf::from("-")]),
            name: self.args.name.clone(),
            // With several targets, the proposal's objects determine the target.
            env: targets.first().map(|(environment, ..)| (*environment).clone()),
            target: targets
                .first()
                .filter(|_| targets.len() == 1)
                .map(|(_, name, _)| (*name).clone()),
            requested_by: self.args.requested_by.clone(),
            model: Some(format!("{host}/{}", self.entry.model)),
            model_digests: Some((request, evidence)),
            detail: self.args.detail,
            edits_work_tree: self.args.edits_work_tree,
            intent: Intent {
                request: self.args.evidence.question.text.clone(),
                summary: String::new(),
            },
            agent: Some(AgentRequest {
                chose_name: self.args.name.is_none(),
                may_run_modules: self.args.sandbox,
                is_intercepted: false,
                can_correct,
            }),
            ..PlanRequest::default()
        };
        let context = session.shared_context();
        let mut user = UserWithModel {
            person: session.user(),
            masker: self.masker,
            seen_files: &self.seen_files,
        };
        plan(&args, &mut Session::new(&context, &mut user).with_input(answer))
    }

    /// Masks a provider error, which may echo the API key.
    fn masked_error(&self, error: &ModelError) -> WorkflowError {
        let said = self.masker.mask_text(&error.to_string());
        WorkflowError::new(model_error(error).code(), said.as_str()).hint(error.hint())
    }

    /// Requires the `--save` folder to be new or empty, so that two questions are not mixed up.
    fn check_save_folder(&self, session: &Session<'_>) -> Result<(), WorkflowError> {
        let Some(typed) = &self.args.save else { return Ok(()) };
        let is_used = std::fs::read_dir(session.path(typed)).is_ok_and(|found| found.count() > 0);
        if is_used {
            let message = format!("--save {} is not empty", typed.display());
            return Err(WorkflowError::new(Code::Error, message).hint("name a new directory"));
        }
        Ok(())
    }

    /// Writes a file to the `--save` folder, if there is one.
    fn save_file(
        &self,
        name: &str,
        bytes: &[u8],
        session: &Session<'_>,
    ) -> Result<(), WorkflowError> {
        let Some(folder) = &self.args.save else { return Ok(()) };
        let path = session.path(folder);
        std::fs::create_dir_all(&path).map_err(WorkflowError::general)?;
        let folder = files::open_folder(&path)?;
        folder.replace(name, bytes, Mode::Private).map_err(WorkflowError::from)
    }
}

/// Selects the named model, or the only configured one.
fn select_model(
    args: &AskRequest,
    trusted: &Trusted,
) -> Result<(Label, ModelEntry), WorkflowError> {
    let models = &trusted.config.models;
    let names: Vec<&str> = models.keys().map(Label::as_str).collect();
    let found = match &args.model {
        Some(name) => models.get_key_value(name),
        None => models.iter().next().filter(|_| models.len() == 1),
    };
    let found = found.map(|(name, entry)| (name.clone(), entry.clone()));
    found.ok_or_else(|| match (names.is_empty(), &args.model) {
        (true, _) => WorkflowError::new(Code::Error, "countersign.toml names no model to ask")
            .hint("add one to countersign.toml, as docs/reference/ask.md shows: `[models.main]` with wire, url, model and key"),
        (false, Some(name)) => WorkflowError::new(Code::Error, format!("countersign.toml has no model {name}"))
            .hint(format!("it has {}", names.join(", "))),
        (false, None) => WorkflowError::new(Code::Error, "countersign.toml has several models")
            .hint(format!("name one with `--model`: {}", names.join(", "))),
    })
}

fn model_error(error: &ModelError) -> WorkflowError {
    let is_stop = matches!(error, ModelError::Interrupted);
    let code = if is_stop { Code::Interrupted } else { Code::Error };
    WorkflowError::from_error(code, error).hint(error.hint())
}
