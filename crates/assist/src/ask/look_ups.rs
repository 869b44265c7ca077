//! Gets the evidence that a model asks for, and the user's consent to sending it.

use countersign_commands::{Event, Session};
use countersign_core::document::exit_code::Code;
use countersign_project::config::EvidenceKind;
use countersign_project::workflow_error::WorkflowError;
use countersign_target::evidence::{Evidence, FactIds, ReadFailure};

use super::ModelExchange;
use super::conversation::Conversation;

/// The limit of one look-up in tokens. More makes answers slower without improving them.
const MAX_EVIDENCE_TOKENS: usize = 40_000;

impl ModelExchange<'_> {
    /// The evidence that the model asks for, once the user allows sending it.
    pub(super) fn look_up(
        &mut self,
        ids: &FactIds,
        conversation: &Conversation,
        session: &mut Session<'_>,
    ) -> Result<Evidence, WorkflowError> {
        let asked =
            ids.iter().map(|id| id.replace(char::is_control, " ")).collect::<Vec<_>>().join(", ");
        session.note(&format!("The model looks up {}.", self.masker.mask_message(&asked)));
        let mut found = self.inspector.look_up(ids, session)?;
        if !session.can_prompt() {
            // Nobody can confirm, so the model has to do without.
            for fact in found.facts.extract_if(.., |fact| !self.entry.send.contains(&fact.source)) {
                let because = format!(
                    "`send` of the model in countersign.toml does not list {}",
                    fact.source.name()
                );
                found.missing.insert(ReadFailure { what: fact.id, because });
            }
        }
        self.withheld.extend(found.missing.difference(self.inspector.unread()).cloned());
        let room = self.input_tokens.saturating_sub(conversation.tokens());
        let more =
            Evidence::of_look_ups(found, (room * 8 / 10).min(MAX_EVIDENCE_TOKENS), self.masker);
        self.release(&more, session)?;
        Ok(more)
    }

    /// Gets consent for evidence, and records that the model has it.
    pub(super) fn release(
        &mut self,
        evidence: &Evidence,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        self.confirm_send(evidence, session)?;
        let name = format!("evidence-{}.txt", self.done.requests + 1);
        self.save_file(&name, evidence.text().as_str().as_bytes(), session)?;
        self.evidence.push(evidence.digest());
        self.seen_files.extend(evidence.whole_files().map(str::to_owned));
        Ok(())
    }

    /// What the model did not get, with the reasons. What it asked for comes first.
    pub(super) fn unread(&self) -> Vec<String> {
        let failures = self.withheld.iter().chain(self.inspector.unread_by_relevance());
        failures
            .map(|failure| {
                self.masker
                    .mask_message(&format!("{}: {}", failure.what, failure.because))
                    .to_string()
            })
            .collect()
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
            warn_of_unmasked_secrets(evidence, session);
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
        warn_of_unmasked_secrets(evidence, session);
        let question = format!("Type yes to send this ({kinds}) to {address}:");
        if session.ask(&question, "`send` in countersign.toml")? != "yes" {
            return Err(refused("nothing was sent"));
        }
        Ok(())
    }
}

fn warn_of_unmasked_secrets(evidence: &Evidence, session: &mut Session<'_>) {
    let names: Vec<&str> = evidence.unmasked_secrets().iter().map(String::as_str).collect();
    if !names.is_empty() {
        session.warn(&format!("You may not read these Secrets, so their values are not masked in logs, events and status: {}.", names.join(", ")));
    }
}
