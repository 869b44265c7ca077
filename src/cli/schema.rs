//! `countersign schema`

use clap::{Args, ValueEnum};
use countersign_change::proposal::schema;
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

/// Print a JSON Schema, for editors and for a model's structured output
///
/// Example: countersign schema proposal
#[derive(Debug, Args)]
pub(super) struct SchemaArgs {
    /// The document to describe
    #[arg(value_enum)]
    of: SchemaKind,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum SchemaKind {
    /// What a model is asked to write.
    Proposal,
    /// plan.json.
    Plan,
    /// The predicate of a receipt.
    Receipt,
    /// countersign.toml.
    Config,
    /// A file of risk rules.
    Risk,
}

pub(super) fn run(args: &SchemaArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let schema = match args.of {
        SchemaKind::Proposal => schema::proposal(),
        SchemaKind::Plan => schema::plan(),
        SchemaKind::Receipt => schema::receipt(),
        SchemaKind::Config => schema::config(),
        SchemaKind::Risk => {
            schemars::schema_for!(countersign_risk::rules::format::RuleFile).to_value()
        }
    };
    session.print_json(&schema);
    Ok(Code::Ok)
}
