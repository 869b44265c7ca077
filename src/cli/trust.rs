//! `countersign trust show`, `check`, `whoami`, `add`, `remove`, `revoke`, `quorum`, `renew`, `fmt`

mod emergency;
mod format;
mod hand_over;
pub(super) mod show;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use countersign_commands::rules::lock_out::{Trap, find_trap};
use countersign_commands::session::keys;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::trust::principal::PrincipalKind;
use countersign_core::trust::quorum::RoleRequirement;
use countersign_core::trust::root::TrustRoot;
use countersign_manifest::document::effect::Class;
use countersign_manifest::nearest::nearest;
use countersign_project::files::{self, FileError};
use countersign_project::trust_edit::{self, EditError, NewPrincipal, Revocation};
use countersign_project::trusted::read_settings;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;
use serde_json::json;

/// Manage approvers, their keys and the quorum, in trust.json
#[derive(Debug, Subcommand)]
pub(super) enum TrustCommand {
    /// Show people, planner and applier keys, quorums and revocations
    ///
    /// Example: countersign trust show
    Show,
    /// Validate trust.json and show when it expires
    ///
    /// Example: countersign trust check
    Check,
    /// Show whose keys you have, according to trust.json
    ///
    /// Example: countersign trust whoami
    Whoami,
    /// Format trust.json, and give it a new version after a merge
    ///
    /// Example: countersign trust fmt
    #[command(name = "fmt")]
    Format,
    Add(AddArgs),
    Remove(RemoveArgs),
    Revoke(RevokeArgs),
    Quorum(QuorumArgs),
    Emergency(EmergencyArgs),
    Renew(RenewArgs),
}

/// Add a person, a planner or an applier, or give somebody another key or role
///
/// Example: countersign trust add bob --key bob.pub --role approver
#[derive(Debug, Args)]
pub(super) struct AddArgs {
    /// The name of the person, planner or applier
    name: Label,
    /// The public key: an OpenSSH `.pub` file (Ed25519 or ECDSA P-256) or its contents
    #[arg(long, value_name = "PUB")]
    key: PathBuf,
    /// A role to grant (repeatable)
    #[arg(long, required = true)]
    role: Vec<Label>,
    /// Add a planner or applier key, which never counts as an approver
    #[arg(long, requires = "owner")]
    machine: bool,
    /// The person responsible for the planner or applier key
    #[arg(long, requires = "machine", value_name = "PERSON")]
    owner: Option<Label>,
}

/// Remove a person with all their keys, or a planner or an applier
///
/// Example: countersign trust remove bob
#[derive(Debug, Args)]
pub(super) struct RemoveArgs {
    /// The name of the person, planner or applier
    name: Label,
    /// Give their pipeline keys to this person, and remove the planner and applier keys of their own computer
    #[arg(long, value_name = "PERSON")]
    hand_over_to: Option<Label>,
}

/// Revoke one approval, or one key with everything that it signed
///
/// Example: countersign trust revoke SHA256:…
#[derive(Debug, Args)]
pub(super) struct RevokeArgs {
    /// An approval's id, or a key's fingerprint
    #[arg(value_name = "ID")]
    id: Revocation,
}

/// Set how many people of which role must approve in an environment
///
/// Example: countersign trust quorum prod --from disruptive --require approver=2
#[derive(Debug, Args)]
pub(super) struct QuorumArgs {
    /// The environment
    environment: Label,
    /// The lowest class of change that the quorum applies to
    #[arg(long, value_name = "CLASS", value_parser = super::approve::parse_class, default_value = "none")]
    from: Class,
    /// Require N people with this role; each person counts once
    #[arg(long, value_name = "ROLE=N", required = true, value_parser = parse_requirement)]
    require: Vec<RoleRequirement>,
    /// Let authors approve their own plans (always shown as "self-approved")
    #[arg(long)]
    requester_may_approve: bool,
}

/// Let one person with a role approve alone in an emergency; the usual quorum follows up
///
/// Example: countersign trust emergency prod --role on-call --review-hours 48
#[derive(Debug, Args)]
pub(super) struct EmergencyArgs {
    /// The environment
    environment: Label,
    /// The role that may use `approve --emergency`
    #[arg(long, required_unless_present = "off")]
    role: Option<Label>,
    /// Hours in which the quorum must sign afterwards
    #[arg(long, default_value_t = 48, value_name = "HOURS")]
    review_hours: u16,
    /// Allow no emergencies in this environment
    #[arg(long, conflicts_with_all = ["role", "review_hours"])]
    off: bool,
}

/// Extend the validity of trust.json
///
/// Example: countersign trust renew --days 365
#[derive(Debug, Args)]
pub(super) struct RenewArgs {
    /// The number of days from now until it expires
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u16).range(1..))]
    days: u16,
    /// Set the maximum lifetime of an approval
    #[arg(long, value_name = "HOURS")]
    approval_max_hours: Option<u32>,
}

/// The size limit for trust.json.
const MAX_FILE_BYTES: u64 = 4 << 20;

fn parse_requirement(text: &str) -> Result<RoleRequirement, String> {
    let wrong = || format!("{text:?} is not ROLE=N, such as approver=2");
    let (role, count) = text.split_once('=').ok_or_else(wrong)?;
    let role = role.parse().map_err(|_| wrong())?;
    Ok(RoleRequirement { role, count: count.parse().map_err(|_| wrong())? })
}

pub(super) fn run(
    command: &TrustCommand,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let folder = files::open_folder(&session.trusted_folder(false)?)?;
    let bytes = folder.read("trust.json", MAX_FILE_BYTES).map_err(|error| {
        WorkflowError::from_error(Code::TrustInvalid, &error).hint(
            "restore it (`git checkout trust.json`); in a new project `countersign init` makes it",
        )
    })?;
    let root = TrustRoot::parse(&bytes).map_err(|error| root_error(error.into()))?;
    let changed = match command {
        TrustCommand::Show => {
            show::show(&root, session);
            return Ok(Code::Ok);
        }
        TrustCommand::Check => return show::check(&root, session),
        TrustCommand::Whoami => return show::whoami(&root, session),
        TrustCommand::Format => {
            let formatted = format::format_root(&root, folder.path(), session)?;
            if formatted.to_bytes() == bytes {
                session.note("trust.json is already formatted.");
                if session.json() {
                    session
                        .print_json(&json!({"version": root.version(), "digest": root.digest()}));
                }
                return Ok(Code::Ok);
            }
            formatted
        }
        TrustCommand::Add(args) => add(args, &root, session)?,
        TrustCommand::Remove(args) => {
            let changed = hand_over::remove(args, &root, session)?;
            countersign_commands::rules::past::keep_root(&root, session)?;
            changed
        }
        TrustCommand::Revoke(args) => trust_edit::revoke(&root, &args.id).map_err(root_error)?,
        TrustCommand::Quorum(args) => {
            warn_unknown_environment(&args.environment, session);
            trust_edit::with_quorum(
                &root,
                &args.environment,
                args.from,
                &args.require,
                args.requester_may_approve,
            )
            .map_err(root_error)?
        }
        TrustCommand::Emergency(args) => emergency::edit(args, &root, session)?,
        TrustCommand::Renew(args) => {
            let at = session.now().plus_seconds(i64::from(args.days) * 86_400);
            trust_edit::renewed(&root, at, args.approval_max_hours).map_err(root_error)?
        }
    };
    folder
        .replace_if("trust.json", changed.to_bytes(), MAX_FILE_BYTES, &|found| found == bytes)
        .map_err(write_error)?;
    warn_of_trap(&root, &changed, session);
    if session.json() {
        session.print_json(&json!({"version": changed.version(), "digest": changed.digest()}));
    } else {
        session.print(&format!(
            "trust.json is version {} now. Commit it and merge it into the protected branch; it applies from then on.\n",
            changed.version()
        ));
    }
    Ok(Code::Ok)
}

/// Warns if an edit would leave the team unable to change its rules.
fn warn_of_trap(before: &TrustRoot, after: &TrustRoot, session: &mut Session<'_, '_>) {
    let folder = session.trusted_folder(false).ok();
    let Some((config, _)) = folder.and_then(|folder| read_settings(&folder).ok()) else { return };
    let trap = find_trap(&config, after);
    if let Some(Trap { problem, fix }) = &trap
        && trap != find_trap(&config, before)
    {
        session.warn(&format!("warning: {problem}. To avoid that, {fix}."));
    }
}

/// Warns if the environment is not configured, because the quorum would apply to no plan.
fn warn_unknown_environment(named: &Label, session: &mut Session<'_, '_>) {
    let folder = session.trusted_folder(false).ok();
    let Some((config, _)) = folder.and_then(|folder| read_settings(&folder).ok()) else { return };
    if config.environments.contains_key(named) {
        return;
    }
    let all = config.environments.keys().map(Label::as_str);
    let near = nearest(named.as_str(), all).map(|near| format!(" Did you mean {near}?"));
    let near = near.unwrap_or_default();
    session.warn(&format!(
        "warning: countersign.toml has no environment {named}.{near} Every configuration change will need this quorum too. If it is a mistake, restore trust.json from Git."
    ));
}

/// Converts a write error. A concurrent edit is reported, never silently lost.
fn write_error(error: FileError) -> WorkflowError {
    match matches!(error, FileError::Changed { .. }) {
        true => {
            WorkflowError::new(Code::TrustInvalid, "trust.json changed meanwhile; run it again")
                .hint("the other change was kept, and this one was not made")
        }
        false => error.into(),
    }
}

fn root_error(error: EditError) -> WorkflowError {
    WorkflowError::from_error(Code::TrustInvalid, &error).hint("trust.json is unchanged")
}

fn add(
    args: &AddArgs,
    root: &TrustRoot,
    session: &mut Session<'_, '_>,
) -> Result<TrustRoot, WorkflowError> {
    let key = keys::read_public_key(&args.key, &mut session.workflow())?;
    let nature = match (&args.owner, args.machine) {
        (Some(owner), true) => PrincipalKind::Machine { owner: owner.clone() },
        (_, _) => PrincipalKind::Person,
    };
    let addition =
        NewPrincipal { id: args.name.clone(), kind: nature, key, roles: args.role.clone() };
    let changed = trust_edit::with_principal(root, &addition).map_err(root_error)?;
    if !args.machine && root.principal(&args.name).is_none() {
        warn_of_self_approval(&changed, session);
    }
    Ok(changed)
}

/// Tells a growing team where people can still approve their own plans.
fn warn_of_self_approval(root: &TrustRoot, session: &mut Session<'_, '_>) {
    for (environment, class) in
        root.environments().flat_map(|one| Class::ALL.map(|class| (one, class)))
    {
        let entry = root.requirement(environment, class);
        let Some(entry) = entry.filter(|one| one.from_class == class && one.requester_may_approve)
        else {
            continue;
        };
        let from = if class == Class::None { String::new() } else { format!(" --from {class}") };
        let roles: String = entry
            .demands
            .iter()
            .map(|one| format!(" --require {}={}", one.role, one.count))
            .collect();
        session.note(&format!("Self-approval is still on in {environment}, outside pull requests. To end it: countersign trust quorum {environment}{from}{roles}"));
    }
}
