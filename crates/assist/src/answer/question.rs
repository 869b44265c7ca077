//! Puts the readings of a block to its author: on a terminal as a prompt, and elsewhere as an error
//! that has the flag for each.

use std::collections::BTreeMap;

use countersign_commands::Session;
use countersign_commands::plan::PlanRequest;
use countersign_commands::session::masker;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::secret_values;
use countersign_project::custody::masked::Masker;
use countersign_project::secrets::Field;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::edit::{Standing, yaml};
use serde_json::json;
use similar::{ChangeTag, TextDiff};

use super::confirmation::CONFIRM;

/// How the error with questions begins.
const MESSAGE: &str = "the answer can be read in several ways, and its author has to choose";

/// The same if each question only asks for a confirmation.
const UNCONFIRMED: &str =
    "edits were inferred from parts of files, and their author has to confirm them";

/// How many lines of a diff are shown.
const MAX_DIFF_LINES: usize = 16;
/// How often a person may mistype.
const MAX_PROMPTS: usize = 3;

/// The name of the chosen reading for each question's id.
pub(super) type Choices = BTreeMap<String, String>;

/// A step with several readings.
#[derive(Clone)]
pub(super) struct Question {
    /// The step's line; `5.2` for the second question about line 5.
    pub(super) id: String,
    pub(super) line: u32,
    /// What is unclear, as a sentence.
    pub(super) subject: String,
    /// The first is assumed until one is chosen.
    pub(super) offers: Vec<Offer>,
    /// Whether the first two offers are to leave steps out and to plan them.
    pub(super) is_about_steps: bool,
}

/// One reply to a question.
#[derive(Clone)]
pub(super) struct Offer {
    pub(super) name: String,
    pub(super) standing: Standing,
    /// What it does, without values of the project.
    pub(super) summary: String,
    pub(super) edits: Vec<FileChange>,
}

impl Offer {
    pub(super) fn new(name: &str, standing: Standing, summary: String) -> Self {
        Self { name: name.to_owned(), standing, summary, edits: Vec::new() }
    }
}

/// Whether an error asks the author of an answer to choose.
pub(crate) fn is_question(error: &WorkflowError) -> bool {
    [MESSAGE, UNCONFIRMED].contains(&error.message())
}

/// Reads the values of `--choose`.
pub(super) fn parse_choices(given: &[String]) -> Result<Choices, WorkflowError> {
    let pair = |text: &str| {
        let (id, name) = text.split_once('=').ok_or_else(|| {
            WorkflowError::new(Code::Usage, format!("the choice {text} is not LINE=READING"))
                .hint("plan the answer without a choice: its question lists the values")
        })?;
        Ok((id.to_owned(), name.to_owned()))
    };
    given.iter().flat_map(|text| text.split(',')).map(pair).collect()
}

impl Question {
    /// The position of the offer with this name.
    pub(super) fn find(&self, name: &str) -> Result<usize, WorkflowError> {
        self.offers.iter().position(|offer| offer.name == name).ok_or_else(|| {
            WorkflowError::new(Code::Usage, format!("line {} has no reading `{name}`", self.id))
                .hint(format!("choose one of: {}", self.names().join(", ")))
        })
    }

    fn is_confirmation(&self) -> bool {
        self.find(CONFIRM).is_ok()
    }

    fn names(&self) -> Vec<&str> {
        self.offers.iter().map(|offer| offer.name.as_str()).collect()
    }

    /// The question and its offers. `label` gives what selects an offer.
    fn listing(&self, masker: &Masker, label: impl Fn(&Offer) -> String) -> Vec<String> {
        let mut lines = vec![String::new(), format!("Line {}: {}", self.line, self.subject)];
        for offer in &self.offers {
            let summary = masker.mask_message(&offer.summary);
            lines.extend([String::new(), format!("{}: {summary}", label(offer))]);
            for file in &offer.edits {
                lines.extend(short_diff(file, masker).iter().map(|line| format!("    {line}")));
            }
        }
        lines
    }
}

/// Has the author reply to each question.
///
/// # Errors
/// Nobody can be asked; the error then has the questions.
pub(super) fn ask(
    questions: &[Question],
    input_name: &str,
    args: &PlanRequest,
    session: &mut Session<'_>,
) -> Result<Choices, WorkflowError> {
    // An agent's masker knows more: the values that its targets make into Secrets.
    let of_agent = session.user().masker().map(|masker| masker.with_more(&[]));
    let masker = of_agent.unwrap_or_else(|| masker::for_context(session));
    // A model's answer goes back to that model.
    if !session.can_prompt() || args.agent.is_some() {
        return Err(unanswered(questions, input_name, &masker));
    }
    let mut choices = Choices::new();
    for question in questions {
        if !question.is_confirmation() {
            session.warn(&format!("{input_name} can be read in several ways."));
        }
        let mut listing = question.listing(&masker, |offer| offer.name.clone());
        listing.push(String::new());
        session.user().show_listing(&listing);
        let prompt = format!("Which is meant ({}):", question.names().join(", "));
        let mut reply = String::new();
        for _ in 0..MAX_PROMPTS {
            reply = session.ask(&prompt, "--choose")?;
            if reply.is_empty() || question.find(&reply).is_ok() {
                break;
            }
        }
        if question.find(&reply).is_err() {
            return Err(WorkflowError::new(
                Code::Error,
                "no reading was chosen, so nothing was planned",
            )
            .hint("if none is meant, give that change as a diff"));
        }
        choices.insert(question.id.clone(), reply);
    }
    Ok(choices)
}

fn unanswered(questions: &[Question], input_name: &str, masker: &Masker) -> WorkflowError {
    let message =
        if questions.iter().all(Question::is_confirmation) { UNCONFIRMED } else { MESSAGE };
    let mut error = WorkflowError::new(Code::Error, message);
    let mut listing = Vec::new();
    for question in questions {
        let choice = |offer: &Offer| format!("{}={}", question.id, offer.name);
        listing.extend(question.listing(masker, |offer| format!("--choose {}", choice(offer))));
        let reading = |offer: &Offer| {
            let diff: Vec<String> =
                offer.edits.iter().flat_map(|one| short_diff(one, masker)).collect();
            json!({"choose": choice(offer), "summary": masker.mask_message(&offer.summary), "diff": diff})
        };
        let readings: Vec<_> = question.offers.iter().map(reading).collect();
        error = error.problem(&json!({
            "file": input_name, "line": question.line, "column": 1, "message": question.subject,
            "readings": readings,
        }));
    }
    listing.push(String::new());
    error.with_listing(listing).hint(
        "plan it again with the `--choose` of each reading that is meant; if none is, give that change as a diff",
    )
}

/// The changed lines of a file with one line around them, without its secrets.
fn short_diff(file: &FileChange, masker: &Masker) -> Vec<String> {
    let mut lines = vec![format!("--- {}", file.path)];
    if masker.declared().is_withheld(&file.path) {
        return lines;
    }
    let Ok((before, after)) =
        secret_values::mask_edit(file.before.as_deref(), file.after.as_deref())
    else {
        return lines;
    };
    // A reading can give a secret another name, under which it would not be recognized.
    let mut secrets = Vec::new();
    for document in before.as_deref().and_then(yaml::parse_file).unwrap_or_default() {
        masker.detector().for_each_secret(&Field::ROOT, &document, |_, secret| {
            secrets.push(secret.to_owned());
        });
    }
    let masker = &masker.with_more(&secrets);
    let masked = countersign_review::mask_file(
        &FileChange { path: file.path.clone(), before, after },
        masker,
    );
    let [before, after] = [masked.before, masked.after].map(Option::unwrap_or_default);
    let diff = TextDiff::from_lines(&before, &after);
    for (index, group) in diff.grouped_ops(1).iter().enumerate() {
        lines.extend((index > 0).then(|| "@@".to_owned()));
        for change in group.iter().flat_map(|operation| diff.iter_changes(operation)) {
            let mark = match change.tag() {
                ChangeTag::Equal => ' ',
                ChangeTag::Delete => '-',
                ChangeTag::Insert => '+',
            };
            lines.push(format!("{mark}{}", change.value().trim_end()));
        }
    }
    if lines.len() > MAX_DIFF_LINES + 1 {
        let rest = lines.split_off(MAX_DIFF_LINES);
        let count = |mark: char| rest.iter().filter(|line| line.starts_with(mark)).count();
        lines.push(format!("@@ and {} more removed, {} more added", count('-'), count('+')));
    }
    lines
}
