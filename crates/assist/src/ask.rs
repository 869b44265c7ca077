//! Sends a question and evidence to the user's model, and plans its proposal like any other.
//! Evidence is shown for confirmation first, unless the trusted configuration allows its kind.

mod conversation;
mod key;

use std::cell::Cell;
use std::path::PathBuf;
use std::time::Duration;

use countersign_change::proposal;
use countersign_commands::evidence::{CollectedEvidence, EvidenceRequest, evidence};
use countersign_commands::plan::{AgentRequest, PlanOutcome, PlanRequest};
use countersign_commands::session::{external_access, masker};
use countersign_commands::{Event, Session};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_manifest::document::proposal::Intent;
use countersign_project::config::{EvidenceKind, ModelEntry};
use countersign_project::custody::masked::Masked;
use countersign_project::files::{self, Mode};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Detail;
use countersign_snippets::{choices_in, extract_prose, requested_evidence_ids, writes_placeholder};
use countersign_target::evidence::{Evidence, estimate_tokens, has_placeholder};

use self::conversation::{Conversation, system_prompt};
use crate::model::{Client, ModelError};
use crate::{answer, plan};

/// The maximum number of requests per question.
const MAX_REQUESTS: usize = 4;
/// How many times the model may correct an invalid proposal, or reply to a question about it.
const MAX_CORRECTIONS: usize = 2;
/// The share of the model's input budget that is used for evidence.
const EVIDENCE_PERCENT: usize = 70;
/// The evidence limit in tokens. More makes answers slower without improving them.
const MAX_EVIDENCE_TOKENS: usize = 40_000;

/// A question for a model, with its options.
#[derive(Clone, Debug, Default)]
pub struct AskRequest {
    /// The question, with the target that it is about.
    pub evidence: EvidenceRequest,
    /// Name of the model in the configuration; by default the only one.
    pub model: Option<Label>,
    /// Whether to ask for a proposal instead of an explanation.
    pub plans: bool,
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
    let found = evidence(&args.evidence, session)?;
    let headers =
        if args.dry_run { Vec::new() } else { key::read_headers(&name, &entry, session)? };
    let client = Client::new(&entry, &headers).map_err(|error| model_error(&error))?;
    let system = system_prompt(args.plans, &found.proposal_guides);
    let room =
        entry.context_tokens.saturating_sub(entry.answer_tokens + estimate_tokens(system.as_str()));
    let budget = (room * EVIDENCE_PERCENT / 100).min(MAX_EVIDENCE_TOKENS);
    let first = found.within_budget(budget);
    let mut asking = ModelExchange {
        args,
        entry: &entry,
        client: &client,
        found: &found,
        system: &system,
        input_tokens: room,
        evidence: Vec::new(),
        done: AskOutcome { model: entry.model.clone(), ..AskOutcome::default() },
    };
    let mut conversation = Conversation::new(&first, args.plans);
    let request = client.request(&system, conversation.messages());
    asking.done.request = request.bytes().to_vec();
    if args.dry_run {
        return Ok(asking.done);
    }
    asking.check_save_folder(session)?;
    asking.confirm_send(&first, session)?;
    asking.save_file("evidence-1.txt", first.text().as_str().as_bytes(), session)?;
    asking.evidence.push(first.digest());
    asking.run(&mut conversation, session)?;
    Ok(asking.done)
}

/// The state of a question in progress.
struct ModelExchange<'a> {
    args: &'a AskRequest,
    entry: &'a ModelEntry,
    client: &'a Client,
    found: &'a CollectedEvidence,
    system: &'a Masked,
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
        // The answer that the model was asked about, the digest of its request, and its choices.
        let mut questioned: Option<(String, Digest, Vec<String>)> = None;
        loop {
            let request = self.client.request(self.system, conversation.messages());
            let number = self.done.requests + 1;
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
            let answer = self.client.send(&request, &session.interrupted, &tell);
            let answer = answer.map_err(|error| self.masked_error(&error))?;
            self.save_file(&format!("answer-{number}.txt"), answer.text.as_bytes(), session)?;
            self.done.requests = number;
            self.done.tokens.0 += answer.tokens.0;
            self.done.tokens.1 += answer.tokens.1;
            self.done.answer.clone_from(&answer.text);
            let text =
                proposal::strip_reasoning(&answer.text).ok().filter(|text| !text.trim().is_empty());
            let text = text.ok_or_else(|| model_error(&ModelError::Empty))?;
            let masked = self.found.masker.mask_text(&text);
            if let Some(ids) = requested_evidence_ids(&text) {
                if number == MAX_REQUESTS {
                    return Err(WorkflowError::new(Code::Error, "the model keeps asking for evidence")
                        .hint("ask about fewer objects with `--about`, or give the model a larger `context-tokens`"));
                }
                let room = self.input_tokens.saturating_sub(conversation.tokens());
                let more = self.found.select_by_id(&ids, room * 8 / 10);
                self.confirm_send(&more, session)?;
                self.save_file(
                    &format!("evidence-{}.txt", number + 1),
                    more.text().as_str().as_bytes(),
                    session,
                )?;
                self.evidence.push(more.digest());
                conversation.add_evidence(masked, &more);
                continue;
            }
            let chosen = choices_in(&text);
            let (proposed, digest, choices) = match questioned.take() {
                Some((earlier, digest, choices)) if !chosen.is_empty() => {
                    self.done.answer.clone_from(&earlier);
                    (earlier, digest, [choices, chosen].concat())
                }
                _ => {
                    let Some(words) = extract_prose(&text).filter(|_| self.args.plans) else {
                        // The answer is an explanation, possibly of why nothing is proposed.
                        self.done.explanation = text.trim_start().to_owned();
                        return Ok(());
                    };
                    self.done.explanation = words;
                    (answer.text.clone(), request.digest(), Vec::new())
                }
            };
            let error = match self.plan_answer(&proposed, &choices, digest, session) {
                Ok(planned) => {
                    self.done.planned = Some(planned);
                    return Ok(());
                }
                Err(error) => error,
            };
            let needs_person = error.hints().iter().any(|hint| hint.contains("--sandbox"));
            let is_of_the_answer = (matches!(error.code(), Code::Error | Code::NotApplyable)
                || !choices.is_empty())
                && !needs_person;
            if !is_of_the_answer || corrections == MAX_CORRECTIONS || number == MAX_REQUESTS {
                return Err(error.hint(
                    "rephrase the question, or write the change yourself: `countersign plan -f FILE`",
                ));
            }
            corrections += 1;
            questioned = Some((proposed, digest, choices));
            if answer::is_question(&error) {
                session.note(
                    "The answer can be read in several ways; asking the model which it means.",
                );
                conversation.request_choice(masked, error.listing(), &self.found.masker);
                continue;
            }
            session.note("The proposal cannot be planned; asking the model to correct it.");
            // The error may quote values from the target that the user has not agreed to send.
            let problems = masker::redact_quoted(
                &countersign_review::error_text(&error, None),
                &conversation.text(),
            );
            conversation.request_correction(masked, &self.found.masker.mask_text(&problems));
        }
    }

    /// Plans the answer like any input file.
    fn plan_answer(
        &self,
        answer: &str,
        choices: &[String],
        request: Digest,
        session: &mut Session<'_>,
    ) -> Result<PlanOutcome, WorkflowError> {
        if writes_placeholder(answer, has_placeholder) {
            let message = "the proposal has a placeholder from the evidence in place of a value";
            return Err(WorkflowError::new(Code::Error, message));
        }
        let host = self.client.address().split('/').nth(2).unwrap_or_default();
        let all: String = self.evidence.iter().map(|digest| format!("{digest}\n")).collect();
        let evidence = match self.evidence.as_slice() {
            [only] => *only,
            _ => Digest::of(all.as_bytes()),
        };
        let args = PlanRequest {
            source: countersign_commands::PlanSource::files_or_edits(vec![PathBuf::from("-")]),
            name: self.args.name.clone(),
            // With several targets, the proposal's objects determine the target.
            env: Some(self.found.environment.clone()),
            target: self.found.target.clone(),
            requested_by: self.args.requested_by.clone(),
            model: Some(format!("{host}/{}", self.entry.model)),
            model_digests: Some((request, evidence)),
            detail: self.args.detail,
            choices: choices.to_vec(),
            intent: Intent {
                request: self.args.evidence.question.text.clone(),
                summary: String::new(),
            },
            agent: Some(AgentRequest {
                chose_name: self.args.name.is_none(),
                may_run_modules: self.args.sandbox,
                is_intercepted: false,
            }),
            ..PlanRequest::default()
        };
        let context = session.shared_context();
        plan(&args, &mut Session::new(&context, session.user()).with_input(answer))
    }

    /// Asks before sending evidence, unless the configuration allows all of its kinds.
    fn confirm_send(
        &mut self,
        evidence: &Evidence,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let new: Vec<EvidenceKind> = evidence
            .sources()
            .iter()
            .filter(|kind| !self.entry.send.contains(kind))
            .copied()
            .collect();
        let address = self.client.address();
        if new.is_empty() {
            session
                .note(&format!("Sending {} tokens of evidence to {address}.", evidence.tokens()));
            return Ok(());
        }
        let kinds: Vec<&str> = new.iter().map(|kind| kind.name()).collect();
        let kinds = kinds.join(", ");
        let refused = |message: &str| {
            WorkflowError::new(Code::Error, message)
                .hint(format!("`countersign evidence` shows what would be sent; to allow it, add to the model's `send` in countersign.toml: {kinds}"))
        };
        if !session.can_prompt() {
            return Err(refused(
                "sending evidence needs confirmation, but prompting is not possible",
            ));
        }
        session.notify(Event::Sending { text: evidence.text(), address });
        let question = format!("Type yes to send this ({kinds}) to {address}:");
        if session.ask(&question, "`send` in countersign.toml")? != "yes" {
            return Err(refused("nothing was sent"));
        }
        Ok(())
    }

    /// Masks a provider error, which may echo the API key.
    fn masked_error(&self, error: &ModelError) -> WorkflowError {
        let said = self.found.masker.mask_text(&error.to_string());
        WorkflowError::new(model_error(error).code(), said.as_str()).hint(error.hint())
    }

    /// Requires the `--save` folder to be new or empty, so that two questions are not mixed up.
    fn check_save_folder(&self, session: &Session<'_>) -> Result<(), WorkflowError> {
        let Some(typed) = &self.args.save else { return Ok(()) };
        let is_used = std::fs::read_dir(session.path(typed)).is_ok_and(|found| found.count() > 0);
        if is_used {
            let message = format!("--save {} is not empty", typed.display());
            return Err(WorkflowError::new(Code::Error, message).hint("name a new folder"));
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
            .hint("add one to countersign.toml, as docs/ask.md shows: `[models.main]` with wire, url, model and key"),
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
