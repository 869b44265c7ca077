//! Compares targets with the record of what was last applied to them. Changes no target and no ledger.

mod report;

use std::path::Path;

use clap::Args;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::document::operation::Action;
use countersign_manifest::document::proposal::Proposal;

pub use self::report::{DriftState, FieldReport, ItemReport, TargetReport};
use countersign_gate::observe::DriftInput;
use countersign_ledger::applied::{Drift, MODULE_KEY, Record, State};
use countersign_project::config::{Config, DirectoryTarget};
use countersign_project::custody::masking::MaskingKey;
use countersign_project::custody::random;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::plan::modules::{NamedTarget, base_proposal};
use crate::plan::undo::restore;
use crate::plan_files::index::git_for_history;
use crate::session::{checkout, masker, masking_key};
use crate::targets::applied_record::History;
use crate::targets::connect::{self, ConnectOptions};
use crate::targets::reader::{metadata, select};

/// For how many items of a folder git is asked.
const MAX_ATTRIBUTED_ITEMS: usize = 200;

const REVERT_INSTEAD: &str = "For a pull request, revert the commit instead: the check refuses a plan whose edits the pull request lacks.";

/// Compare each target with what was last applied to it, without changing anything
///
/// Exits with 0 if there is no drift, with 2 if there is, and with 1 if something could not be compared.
///
/// Example: countersign drift --env prod --plan
#[derive(Clone, Debug, Default, Args)]
pub struct DriftRequest {
    /// Only the targets of this environment
    #[arg(long, value_name = "ENVIRONMENT")]
    pub env: Option<Label>,
    /// Only the targets with this name
    #[arg(long)]
    pub target: Option<Label>,
    /// Also write the plans that restore what was applied
    #[arg(long)]
    pub plan: bool,
    /// The author of those plans, who then cannot approve them
    #[arg(long, value_name = "PERSON", requires = "plan")]
    pub requested_by: Option<Label>,
}

/// Compares each selected target. One that cannot be read does not keep the others from being compared.
///
/// # Errors
/// The configuration cannot be read, or has no such target.
pub fn drift(
    args: &DriftRequest,
    session: &mut Session<'_>,
) -> Result<Vec<TargetReport>, WorkflowError> {
    let (project, trusted) = (session.project()?, session.trusted(false)?);
    let masker = masker::build(&trusted, session)?;
    let mut reports = Vec::new();
    for named in select(&trusted.config, args.env.as_ref(), args.target.as_ref())? {
        session.progress(&format!("comparing {}/{}", named.0, named.1));
        let mut report = TargetReport::new(named);
        if let Err(error) = examine(named, args, (&project, &trusted), &mut report, session) {
            report.add_error(&error);
        }
        if session.is_interrupted() {
            return Err(WorkflowError::new(Code::Interrupted, "interrupted"));
        }
        reports.push(report.finish(&masker));
    }
    Ok(reports)
}

fn examine(
    named @ (environment, name, target): NamedTarget<'_>,
    args: &DriftRequest,
    sides @ (_, trusted): (&Path, &Trusted),
    report: &mut TargetReport,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let ledger = LedgerSelection::of(environment, name).open(trusted, session)?;
    let history = History::new(&ledger, (environment, name), sides, git_for_history(session));
    let unfinished = ledger
        .unfinished(&history.key)
        .map_err(|error| WorkflowError::from_error(error.code(), &error))?;
    if let Some(plan) = unfinished.first() {
        let hint = if trusted.config.keeps_records_in_refs() {
            "wait for it, or see `countersign status` for the next step"
        } else {
            "wait for it, or end it with `countersign apply PLAN --resume` or `--abandon`"
        };
        return Err(WorkflowError::new(
            Code::LockHeld,
            format!("the apply of plan {plan} has not finished"),
        )
        .hint(hint));
    }
    let mut current = history.current()?;
    report.unreadable.append(&mut current.doubts);
    let folder = target.as_directory().filter(|folder| folder.render.is_none());
    let record = match folder {
        Some(folder) => current.record.filtered(|key| {
            !trusted
                .config
                .requests
                .exempt
                .matches(&format!("{}{key}", folder.path.prefix()), false)
        }),
        None => current.record,
    };
    if record.is_empty() {
        report.notes.push("Nothing is recorded as applied to it.".to_owned());
        return Ok(());
    }
    let proposal = last_proposal(named, &record, &trusted.config)?;
    let drift = compare(&proposal, &record, sides, session)?;
    report.add(&drift, &record)?;
    if let Some(folder) = folder {
        add_authors(report, &drift, folder, session);
    }
    if args.plan && !drift.items.is_empty() {
        let restoration =
            restore::restore(&proposal, (&record, &drift), args.requested_by.clone(), session);
        match restoration {
            Ok(restoration) => {
                report.plans = restoration.plans;
                report.notes.extend(restoration.notes);
                if folder.is_some() && trusted.config.keeps_records_in_refs() {
                    report.notes.push(REVERT_INSTEAD.to_owned());
                }
            }
            Err(error) => report.plan_error = Some(report::to_line(&error)),
        }
    }
    Ok(())
}

/// The proposal to open a target with. A module is planned with the name and variables of its last plan.
fn last_proposal(
    named @ (_, name, target): NamedTarget<'_>,
    record: &Record,
    config: &Config,
) -> Result<Proposal, WorkflowError> {
    if target.default_operation().is_none() {
        return Ok(metadata(config, named, name.clone()).proposal(Vec::new()));
    }
    let mut proposal = base_proposal(config, named)?;
    if let Some(entry) = record.get(MODULE_KEY)?
        && let (Some(name), State::Module(applied)) = (entry.name, entry.state)
        && let Some(Action::Module(body)) =
            proposal.operations.first_mut().map(|one| &mut one.action)
    {
        proposal.name = name;
        // The configuration has the last word, as it has in a new plan.
        let configured = std::mem::replace(&mut body.variables, applied.variables);
        body.variables.extend(configured);
    }
    Ok(proposal)
}

/// Compares the target of a proposal with a record.
pub(super) fn compare(
    proposal: &Proposal,
    record: &Record,
    sides @ (_, trusted): (&Path, &Trusted),
    session: &mut Session<'_>,
) -> Result<Drift, WorkflowError> {
    // Without the key, a secret that has appeared must still be hidden.
    let key = match if record.has_masks() { masking_key::load(trusted, session)? } else { None } {
        Some(key) => key,
        None => MaskingKey::temporary(&*random::bytes().map_err(WorkflowError::general)?),
    };
    let mask = |plan: &Label| {
        key.id().ok().zip(key.for_plan(&proposal.project, &proposal.environment, plan).ok())
    };
    let target = connect::open_target(proposal, ConnectOptions::default(), sides, session)?;
    target.drift(DriftInput { record, mask: &mask }).map_err(WorkflowError::from)
}

/// Names the author of the last commit of each file that has drifted, if Git has the whole story.
fn add_authors(
    report: &mut TargetReport,
    drift: &Drift,
    folder: &DirectoryTarget,
    session: &mut Session<'_>,
) {
    let Some(tree) =
        checkout::open(checkout::LOCAL_TIMEOUT, session).ok().filter(|_| !drift.items.is_empty())
    else {
        return;
    };
    let repository = tree.repository();
    let edited =
        tree.base(None).ok().and_then(|head| repository.work_tree_changes(&head, None).ok());
    let Some(edited) = edited.filter(|_| !repository.is_shallow()) else { return };
    for (shown, item) in report.items.iter_mut().zip(&drift.items).take(MAX_ATTRIBUTED_ITEMS) {
        let path = format!("{}{}", folder.path.prefix(), item.key);
        if !edited.iter().any(|one| one.path.strip_prefix(tree.prefix()) == Some(&path)) {
            let since = shown.applied_at.map(|at| at.to_string()).unwrap_or_default();
            (shown.by, shown.at) = repository.last_author(&path, &since).ok().flatten().unzip();
        }
    }
}
