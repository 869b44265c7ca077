//! `countersign ledger create`, `ledger show`, `ledger unlock`

use clap::{Args, Subcommand};
use countersign_commands::ledger::selection::LedgerSelection;
use countersign_commands::ledger::{CreatedLedger, create};
use countersign_commands::rules::starting_rules;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::ApprovalId;
use countersign_ledger::LedgerSummary;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize::sanitize_prose;
use countersign_terminal::session::Session;
use serde_json::json;

/// Manage the ledger, which lets each approval be used once
#[derive(Debug, Subcommand)]
pub(super) enum LedgerCommand {
    /// Create an empty ledger for the project, an environment or a target; never overwrites
    ///
    /// Uses the directory, branch, bucket or namespace in countersign.toml, and creates the
    /// namespace if you have permission. A bucket or cluster must first pass a test of conditional
    /// writes: one of two conflicting writes must fail.
    ///
    /// Example: countersign ledger create
    Create(LedgerSelection),
    /// Record the pushed configuration as the first, which needs no approval; works only once
    ///
    /// Earlier configurations then need no approval, unless a team had merged a plan before
    /// them. `ledger create` and the script of `ci setup` do this if the project is pushed.
    ///
    /// Example: countersign ledger start
    Start,
    /// Show locks, apply attempts and receipt chains
    ///
    /// Example: countersign ledger show
    Show(LedgerSelection),
    /// Write the plan of an automatic or emergency approval from the ledger to plans/
    ///
    /// Example: countersign ledger restore 4f1c09…
    Restore {
        /// The plan's digest, as `log` prints it
        #[arg(value_name = "SHA256")]
        plan: Digest,
    },
    Unlock(UnlockArgs),
    Forget(ForgetArgs),
}

/// Remove the lock of an apply whose process has died
///
/// Example: countersign ledger unlock 5f0c…
#[derive(Debug, Args)]
pub(super) struct UnlockArgs {
    /// Id of the lock, as `ledger show` prints it
    id: ApprovalId,
    #[command(flatten)]
    whose: LedgerSelection,
}

/// Make this computer forget a shared ledger that was deliberately deleted or replaced
///
/// Used approvals that have not expired become usable again. Revoke them first with `countersign
/// trust revoke`.
///
/// Example: countersign ledger forget 5f0c…
#[derive(Debug, Args)]
pub(super) struct ForgetArgs {
    /// Id of the old ledger, as shown in the error message
    id: ApprovalId,
    #[command(flatten)]
    whose: LedgerSelection,
}

pub(super) fn run(
    command: &LedgerCommand,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    match command {
        LedgerCommand::Create(whose) => {
            let trusted = session.trusted(false)?;
            let whose = whose.clone().resolve(&trusted.config)?;
            let ledger = whose.configured(&trusted.config);
            let CreatedLedger { place, proof } =
                create(&trusted.config, ledger, &mut session.workflow())?;
            if *ledger == trusted.config.ledger {
                // Before the first push there is none. `doctor` tells if one is needed later.
                let _no_starting_point = starting_rules::record(&trusted, &mut session.workflow());
            }
            if session.json() {
                session.print_json(&json!({"created": place, "proof": proof}));
            } else {
                proof.iter().for_each(|proof| session.print_line(proof));
                session.print_line(&format!("Made an empty ledger at {place}"));
            }
        }
        LedgerCommand::Start => {
            let commit = starting_rules::record(&session.trusted(false)?, &mut session.workflow())?;
            if session.json() {
                session.print_json(&json!({"start": commit}));
            } else {
                session.print_line(&format!(
                    "The configuration of commit {commit} is the starting point."
                ));
            }
        }
        LedgerCommand::Show(whose) => show(whose, session)?,
        LedgerCommand::Restore { plan } => {
            let place = countersign_commands::ledger::stored_plans::restore(
                *plan,
                &mut session.workflow(),
            )?;
            match session.json() {
                true => session.print_json(&json!({"plan": place})),
                false => session
                    .print_line(&format!("Wrote {place}. To read it: countersign review {place}")),
            }
        }
        LedgerCommand::Unlock(args) => unlock(args, session)?,
        LedgerCommand::Forget(args) => forget(args, session)?,
    }
    Ok(Code::Ok)
}

fn show(selection: &LedgerSelection, session: &mut Session<'_, '_>) -> Result<(), WorkflowError> {
    let trusted = session.trusted(false)?;
    let ledger =
        selection.clone().resolve(&trusted.config)?.open(&trusted, &mut session.workflow())?;
    let found = ledger.describe()?;
    if session.json() {
        session.print_json(&found);
    } else {
        let text = render_summary(&found);
        session.print(&text);
    }
    Ok(())
}

fn render_summary(found: &LedgerSummary) -> String {
    let LedgerSummary { place, project, id, created_at, trust, locks, plans, chains } = found;
    let mut text = format!(
        "Ledger {id} of project {project}, made {created_at}\n  {}\n",
        sanitize_prose(place)
    );
    if let Some(trust) = trust {
        text.push_str(&format!("  newest trust.json seen: version {}\n", trust.version));
    }
    for held in locks {
        let holder = &held.lock.holder;
        text.push_str(&format!(
            "  LOCKED {} by {} on {} (process {}) since {}\n    for plan {}; lock id {}\n",
            held.target,
            holder.principal,
            sanitize_prose(&holder.host),
            holder.pid,
            holder.since,
            held.lock.plan,
            held.lock.id
        ));
        if let Some(lease) = held.lock.lease {
            let (seconds, at) = (lease.milliseconds.div_ceil(1000), lease.renewed_at);
            text.push_str(&match lease.has_ended() {
                true => format!("    its holder ended at {at}; `--resume` need not wait for it\n"),
                false => {
                    format!("    renewed {at}; a running holder renews within {seconds} s\n")
                }
            });
        }
    }
    for plan in plans {
        let applies = match plan.rounds.len() {
            1 => "1 apply".to_owned(),
            many => format!("{many} applies"),
        };
        text.push_str(&format!("  plan {}: {applies}\n", plan.plan));
    }
    for chain in chains {
        let receipts = if chain.length == 1 { "receipt" } else { "receipts" };
        let (target, length, head) = (&chain.target, chain.length, chain.head);
        text.push_str(&format!("  {target}: {length} {receipts}, head {head}\n"));
    }
    text
}

fn unlock(args: &UnlockArgs, session: &mut Session<'_, '_>) -> Result<(), WorkflowError> {
    let trusted = session.trusted(false)?;
    let ledger =
        args.whose.clone().resolve(&trusted.config)?.open(&trusted, &mut session.workflow())?;
    session.progress("checking whether the holder of the lock is alive");
    let was = ledger.unlock(&args.id)?;
    let holder = &was.lock.holder;
    if session.json() {
        session.print_json(&json!({"unlocked": args.id, "target": was.target, "was": was.lock}));
    } else {
        session.print(&format!(
            "Unlocked {}, which {} held since {} for plan {}\n",
            was.target, holder.principal, holder.since, was.lock.plan
        ));
    }
    Ok(())
}

fn forget(args: &ForgetArgs, session: &mut Session<'_, '_>) -> Result<(), WorkflowError> {
    let trusted = session.trusted(false)?;
    let whose = args.whose.clone().resolve(&trusted.config)?;
    let configured = whose.configured(&trusted.config);
    let memory = countersign_commands::ledger::open::rollback_guard_for(
        &trusted.config,
        configured,
        &mut session.workflow(),
    )??;
    match memory.ledger() {
        Some(id) if id == args.id => {}
        Some(id) => {
            return Err(WorkflowError::new(
                Code::Error,
                format!("this machine has seen ledger {id} there"),
            )
            .hint("pass that id if the ledger was removed on purpose"));
        }
        None => {
            return Err(WorkflowError::new(Code::Error, "this machine has seen no ledger there"));
        }
    }
    memory.forget()?;
    if session.json() {
        session.print_json(&json!({"forgot": args.id}));
    } else {
        session.print(&format!("Forgot ledger {}\n", args.id));
    }
    Ok(())
}
