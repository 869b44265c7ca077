//! `countersign evidence`

use std::path::PathBuf;

use clap::Args;
use countersign_commands::EvidenceRequest;
use countersign_commands::evidence::DEFAULT_TOKENS;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_project::files::Mode;
use countersign_project::workflow_error::WorkflowError;
use countersign_target::evidence::{Evidence, Question};
use countersign_terminal::session::Session;
use serde_json::json;

/// Show the masked evidence that `ask` would send about a target, without sending it
///
/// Example: countersign evidence "why is web slow at noon?" --about Deployment/shop/web
#[derive(Clone, Debug, Args)]
pub(super) struct EvidenceArgs {
    /// The question, which is used to rank the evidence
    #[arg(value_name = "QUESTION", default_value = "")]
    question: String,
    #[command(flatten)]
    place: ScopeArgs,
    /// The maximum number of tokens
    #[arg(long, value_name = "N", default_value_t = DEFAULT_TOKENS)]
    tokens: usize,
    /// Also write the evidence to a new file
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
}

/// What a question is about.
#[derive(Clone, Debug, Args)]
pub(super) struct ScopeArgs {
    /// An object that the question is about (repeatable)
    #[arg(long, value_name = "KIND/NS/NAME")]
    about: Vec<String>,
    /// Environment; by default the only one
    #[arg(long, value_name = "ENVIRONMENT")]
    env: Option<Label>,
    /// Target; by default all targets of the environment
    #[arg(long)]
    target: Option<Label>,
    /// Include costs, from your prices and from AWS, which charges 0.01 USD for the query
    #[arg(long)]
    cost: bool,
}

impl ScopeArgs {
    pub(super) fn request(&self, question: &str) -> EvidenceRequest {
        let Self { about, env, target, cost } = self.clone();
        let question =
            Question { text: question.to_owned(), about, with_cost: cost, ignored: Vec::new() };
        EvidenceRequest { question, env, target }
    }
}

pub(super) fn run(
    args: &EvidenceArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let request = args.place.request(&args.question);
    let found = countersign_commands::evidence(&request, args.tokens, &mut session.workflow())?;
    if let Some(typed) = &args.save {
        save(typed, &found, session)?;
    }
    if session.json() {
        session.print_json(&json!({
            "digest": found.digest(), "tokens": found.tokens(), "text": found.text(),
            "shown": found.included_ids(), "shortened": found.shortened_ids(), "sources": found.sources(),
        }));
        return Ok(Code::Ok);
    }
    session.page_untrusted(found.text().as_str());
    session.note(&format!(
        "{} tokens at most, sha256 {}. Nothing was sent.",
        found.tokens(),
        found.digest()
    ));
    Ok(Code::Ok)
}

fn save(
    typed: &std::path::Path,
    found: &Evidence,
    session: &Session<'_, '_>,
) -> Result<(), WorkflowError> {
    let path = session.path(typed);
    let name = path.file_name().and_then(|name| name.to_str());
    let (Some(folder), Some(name)) = (path.parent(), name) else {
        return Err(WorkflowError::new(Code::Usage, "--save must name a file"));
    };
    let folder = countersign_project::files::open_folder(folder)?;
    let written = folder.create(name, found.text().as_str().as_bytes(), Mode::Private);
    written.map_err(|error| WorkflowError::from(error).hint("name a file that does not exist yet"))
}
