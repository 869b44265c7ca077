//! Joins an existing project: creates the keys that this machine lacks and prints the commands to
//! enrol them. Does not change the project.

use std::path::Path;

use countersign_commands::ledger::open;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::principal::{APPLIER, PLANNER};
use countersign_core::trust::root::TrustRoot;
use countersign_project::config::{self, Config};
use countersign_project::trusted::read_settings;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;
use serde_json::{Value, json};

use super::newcomer::{self, Newcomer};
use super::{InitArgs, scaffold};
use crate::pipeline::PLANNER_NAME;

/// A key of this machine and its status in trust.json.
struct MachineKey {
    role: &'static str,
    key: PublicKey,
    made: bool,
    enrolment: Enrolment,
}

enum Enrolment {
    /// The key is enrolled for this principal.
    Enrolled(Label),
    /// The key still has to be enrolled for this principal.
    Missing(Label),
    /// The key is revoked, or enrolled in another role.
    Refused,
}

/// Joins the project in this folder.
pub(super) fn join(
    path: &Path,
    args: &InitArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let (config, root) = read_settings(path)?;
    if let Some(name) = args.name.as_ref().filter(|name| **name != config.name) {
        let message = format!("{} holds project {}, not {name}", path.display(), config.name);
        return Err(WorkflowError::new(Code::Error, message)
            .hint("leave --name out to join it; init never overwrites a project"));
    }
    let newcomer = newcomer::find(args, &root, session)?;
    let state = session.ensure_state(Code::Error)?;
    let mut machines = Vec::new();
    for role in [PLANNER, APPLIER] {
        let (key, made) = scaffold::ensure_machine_key(&state, &config.name, role)?;
        let enrolment = enrolment(&root, &key, &newcomer.person, role)?;
        machines.push(MachineKey { role, key, made, enrolment });
    }
    let masking = scaffold::ensure_masking_key(&state)?;
    super::warn_of_exposed_keys(path, session);
    let commands = enrol_commands(&newcomer, &machines);
    let ledger = is_ledger_on_other_machine(&config, session)?;
    if session.json() {
        let keys: Vec<Value> = machines.iter().map(MachineKey::json).collect();
        session.print_json(&json!({
            "project": config.name, "person": newcomer.person,
            "key": newcomer.key.as_ref().map(PublicKey::fingerprint),
            "machines": keys, "enrol": commands, "next": "countersign status",
        }));
        return Ok(Code::Ok);
    }
    let mut text = format!("Joined project {} in {}\n", config.name, path.display());
    let how = |made: bool| if made { "created" } else { "existed" };
    for machine in &machines {
        let (role, key) = (machine.role, machine.key.fingerprint());
        let state = match &machine.enrolment {
            Enrolment::Enrolled(principal) => format!("{principal} in trust.json"),
            Enrolment::Missing(_) => "not in trust.json yet".to_owned(),
            Enrolment::Refused => {
                let file = state.key_path(&config.name, &label(role)?).display().to_string();
                format!("REVOKED: remove {file}, and run this again to make another")
            }
        };
        text.push_str(&format!("  {role:<12} {key}  {}; {state}\n", how(machine.made)));
    }
    text.push_str(&format!(
        "  {:<12} {}\n  {}\n",
        "masking key",
        how(masking),
        newcomer.describe()
    ));
    // A pipeline plans and applies, so this machine's keys are only an option.
    let has_pipeline = root.machines().any(|machine| machine.id().as_str() == PLANNER_NAME);
    let (optional, commands): (Vec<String>, Vec<String>) =
        commands.into_iter().partition(|command| has_pipeline && command.contains(" --machine "));
    if !session.quiet() {
        text.push_str(
            "This machine signs plans with the planner key and receipts with the applier key. The\n\
             masking key hides secret values in plans.\n",
        );
        text.push_str(match commands.is_empty() {
            true => "Nothing in the project was changed. Next: countersign status\n",
            false => {
                "Nothing in the project was changed. Your keys count once they are in trust.json. Run this\n\
                 on a branch and open a pull request, or send it to somebody who can:\n"
            }
        });
    }
    text.extend(commands.iter().map(|command| format!("  {command}\n")));
    if !optional.is_empty() && !session.quiet() {
        text.push_str(
            "To approve, you need no planner or applier key: the pipeline has those. Only to plan and apply on this\n\
             machine too, have these added:\n",
        );
        text.extend(optional.iter().map(|command| format!("  {command}\n")));
    }
    if ledger && !session.quiet() {
        text.push_str(
            "This machine cannot apply plans: the ledger (a list of used approvals) is on another one.\n\
             To share it, name a branch, a bucket or a cluster under `[ledger]` in countersign.toml.\n",
        );
    }
    session.print(&text);
    Ok(Code::Ok)
}

impl MachineKey {
    fn json(&self) -> Value {
        let principal = match &self.enrolment {
            Enrolment::Enrolled(principal) => Some(principal),
            Enrolment::Missing(_) | Enrolment::Refused => None,
        };
        json!({
            "role": self.role, "key": self.key.fingerprint(), "made": self.made,
            "principal": principal,
        })
    }
}

fn label(role: &str) -> Result<Label, WorkflowError> {
    role.parse().map_err(WorkflowError::general)
}

/// Looks up a machine key in trust.json. Each person's machines are separate principals, because
/// the owner of a planner does not count as an approver of its plans.
fn enrolment(
    root: &TrustRoot,
    key: &PublicKey,
    owner: &Label,
    role: &str,
) -> Result<Enrolment, WorkflowError> {
    let role = label(role)?;
    if let Some(found) = root.holder_of(key) {
        let good = !root.is_revoked_key(key) && found.has_role(&role);
        return Ok(if good { Enrolment::Enrolled(found.id().clone()) } else { Enrolment::Refused });
    }
    let mut own = root.machines().filter(|one| one.person() == owner && one.has_role(&role));
    if let Some(own) = own.next() {
        return Ok(Enrolment::Missing(own.id().clone()));
    }
    let named = newcomer::free_name(root, &format!("{owner}-{role}"))?;
    Ok(Enrolment::Missing(named))
}

/// Builds the commands that enrol missing keys. They embed the public keys to work on any machine.
fn enrol_commands(newcomer: &Newcomer, machines: &[MachineKey]) -> Vec<String> {
    let mut commands = Vec::new();
    let Newcomer { person, key, enrolled, role, .. } = newcomer;
    if !enrolled {
        let key = key.as_ref().map_or("FILE.pub".to_owned(), quoted);
        commands.push(format!("countersign trust add {person} --key {key} --role {role}"));
    }
    for MachineKey { role, key, made: _, enrolment } in machines {
        if let Enrolment::Missing(name) = enrolment {
            let key = quoted(key);
            commands.push(format!(
                "countersign trust add {name} --key {key} --role {role} --machine --owner {person}"
            ));
        }
    }
    commands
}

fn quoted(key: &PublicKey) -> String {
    format!("'{}'", key.to_openssh())
}

/// Whether the ledger is local to another machine. Joining never creates one, because an empty
/// ledger would make spent approvals valid again.
fn is_ledger_on_other_machine(
    config: &Config,
    session: &mut Session<'_, '_>,
) -> Result<bool, WorkflowError> {
    let config::Ledger::Local(local) = &config.ledger else { return Ok(false) };
    Ok(!open::local_path(config, local, &session.workflow())?.exists())
}
