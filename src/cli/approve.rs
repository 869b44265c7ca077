//! `countersign approve` and `countersign reject`

pub(crate) mod named_request;

use std::path::PathBuf;

use clap::Args;
use countersign_commands::approve::{branch_with_ref, request};
use countersign_commands::{
    Acknowledgement, ApproveOutcome, ApproveRequest, RejectRequest, Session as Workflow,
    SignedDecision,
};
use countersign_core::document::denial::AcceptableRule;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::effect::Class;
use countersign_policy::verdict::{ACCEPTABLE_RULES, acceptable_rule};
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;
use serde_json::{Value, json};

use self::named_request::NamedRequest;

const EXPIRES_IN: &str = "How long the approval is valid, such as `30m` or `2d`. Without it, `approval-hours` decides, which is 4 days by default. For a project of edition 1: [default: 8h]";

/// Sign your approval of a pull request, or of plans that wait for you
///
/// Example: countersign approve plans/scale-web --expires-in 4h --reason "reviewed with bob"
#[derive(Debug, Args)]
pub(super) struct ApproveArgs {
    /// The URL of a pull request, or a plan's directory; defaults to all plans awaiting your approval
    #[arg(value_name = "PLAN")]
    plan: Option<PathBuf>,
    /// Approve a pull request: fetch it, show its review, and push your signature. Your checkout
    /// stays as it is
    #[arg(long, visible_alias = "pr", value_name = "NUMBER|BRANCH")]
    #[arg(conflicts_with_all = ["plan", "prepare"])]
    request: Option<String>,
    /// Push your signature to the pull request of the current branch
    #[arg(long, conflicts_with = "prepare")]
    push: bool,
    /// A key file or `agent:SHA256:…`; defaults to your only key in trust.json
    #[arg(long, env = "COUNTERSIGN_KEY", hide_env_values = true)]
    key: Option<String>,
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help = EXPIRES_IN)]
    expires_in: Option<i64>,
    /// The reason to record in the approval
    #[arg(long, default_value = "")]
    reason: String,
    /// The plan's whole digest (the line `sha256` of its review), to approve without prompts
    #[arg(long, value_name = "HEX", value_delimiter = ',')]
    digest: Vec<Digest>,
    /// With --digest, confirm that the plan has these effects: `outage`, `data-loss`,
    /// `effect-unknown`, separated by commas. `rejection` confirms one whose key is revoked since
    #[arg(long, value_delimiter = ',', value_name = "CLASS", value_parser = parse_acknowledgement)]
    acknowledge: Vec<Acknowledgement>,
    /// Accept the denials of these built-in policies for this plan, such as
    /// `data_loss,too_many_deletes`
    #[arg(long, value_delimiter = ',', value_name = "POLICY", value_parser = parse_rule, conflicts_with = "emergency")]
    accept: Vec<AcceptableRule>,
    /// Write the approval unsigned, and print the `ssh-keygen` command that signs it
    #[arg(long)]
    prepare: bool,
    /// Approve alone, for an hour at most, if trust.json allows that; the usual quorum must sign
    /// afterwards
    #[arg(long, requires = "reason")]
    emergency: bool,
    /// Show everything, including checksums, chart labels and whole new or deleted objects
    #[arg(long)]
    full: bool,
}

/// Reject a plan, or withdraw your approval
///
/// Example: countersign reject plans/drop-db --reason "the orders are in there"
#[derive(Debug, Args)]
pub(super) struct RejectArgs {
    /// The URL of a pull request, or a plan's directory
    #[arg(value_name = "PLAN", required_unless_present = "request")]
    plan: Option<PathBuf>,
    /// Reject a pull request, even one that an auto-approval rule covers, and push that. Your
    /// checkout stays as it is
    #[arg(long, visible_alias = "pr", value_name = "NUMBER|BRANCH", conflicts_with = "plan")]
    request: Option<String>,
    /// The reason to record in the rejection
    #[arg(long)]
    reason: String,
    /// A key file or `agent:SHA256:…`; defaults to your only key in trust.json
    #[arg(long, env = "COUNTERSIGN_KEY", hide_env_values = true)]
    key: Option<String>,
}

pub(super) fn parse_duration(text: &str) -> Result<i64, String> {
    let wrong = || format!("{text:?} is not a time like 30m, 8h or 2d");
    let split = text.len().checked_sub(1).ok_or_else(wrong)?;
    let (number, unit) = text.split_at_checked(split).ok_or_else(wrong)?;
    let number: i64 = number.parse().map_err(|_| wrong())?;
    let unit = match unit {
        "m" => 60,
        "h" => 3_600,
        "d" => 86_400,
        _ => return Err(wrong()),
    };
    number.checked_mul(unit).filter(|seconds| *seconds > 0).ok_or_else(wrong)
}

fn parse_acknowledgement(text: &str) -> Result<Acknowledgement, String> {
    match text {
        "effect-unknown" => Ok(Acknowledgement::EffectUnknown),
        "rejection" => Ok(Acknowledgement::Rejection),
        class => parse_class(class).map(Acknowledgement::Class),
    }
}

/// Takes a rule's id, or its whole name as a review prints it.
fn parse_rule(text: &str) -> Result<AcceptableRule, String> {
    let by_id = serde_json::from_value(json!(text)).ok();
    by_id.or_else(|| acceptable_rule(text)).ok_or_else(|| {
        let rules = ACCEPTABLE_RULES.map(|rule| rule.to_string()).join(", ");
        format!("{text:?} is not a policy whose denials can be accepted; those are {rules}")
    })
}

pub(super) fn parse_class(text: &str) -> Result<Class, String> {
    serde_json::from_value(json!(text)).map_err(|_| {
        format!(
            "{text:?} is not a class; classes are data-loss, outage, disruptive, mutating, additive, none"
        )
    })
}

pub(super) fn run(
    args: &ApproveArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let request = ApproveRequest {
        plan: args.plan.clone(),
        push: args.push,
        key: args.key.clone(),
        expires_in: args.expires_in.unwrap_or_default(),
        reason: args.reason.clone(),
        digest: args.digest.clone(),
        acknowledge: args.acknowledge.clone(),
        accept: args.accept.clone(),
        prepare: args.prepare,
        emergency: args.emergency,
        shown: Vec::new(),
        reviewed: None,
    };
    session.set_full_detail(args.full);
    let pushed_to = args.push.then(|| branch_with_ref(&session.workflow())).flatten();
    let name = args.request.as_deref().or(pushed_to.as_deref());
    let Some(named) = NamedRequest::find(args.plan.as_deref(), name, session)? else {
        let approved = countersign_commands::approve(&request, &mut session.workflow())?;
        report(&approved, args.plan.is_some(), session);
        return Ok(Code::Ok);
    };
    if args.prepare {
        return Err(WorkflowError::new(
            Code::Usage,
            "--prepare needs a plan in a checkout, not a URL",
        ));
    }
    let request =
        ApproveRequest { plan: None, key: key_from_here(args.key.as_deref(), session), ..request };
    let approved =
        request::approve(&named.name, &request, &mut Workflow::new(&named.context, session))?;
    report(&approved, args.plan.is_some() && named.url.is_none(), session);
    // Without a new run the check only stays red, which harms nobody.
    if let Err(error) = named.run_check(&approved, session) {
        let next = error.hints().join(", ");
        session.warn(&format!("Your approval is pushed, but {}: {next}", error.message()));
    }
    Ok(Code::Ok)
}

/// A key file is named from the working directory, also if the pull request is read in another clone.
fn key_from_here(key: Option<&str>, session: &Session<'_, '_>) -> Option<String> {
    let path = session.path(key?.as_ref());
    Some(if path.exists() { path.display().to_string() } else { key?.to_owned() })
}

/// Prints the outcome. The JSON is one document for a `named` plan, and a list otherwise.
fn report(approved: &ApproveOutcome, named: bool, session: &mut Session<'_, '_>) {
    let documents: Vec<Value> = approved.signed.iter().map(to_json).collect();
    match (session.json(), named, documents.first()) {
        (true, true, Some(document)) => session.print_json(document),
        (true, _, _) => session.print_json(&documents),
        (false, _, _) => {
            if let Some(pushed) = &approved.pushed {
                let branch = &pushed.branch;
                session.print_line(&match &pushed.commit {
                    Some(commit) => format!("Pushed to branch {branch}: {commit}"),
                    None => format!("Branch {branch} has the signatures already"),
                });
            }
        }
    }
}

pub(super) fn reject(
    args: &RejectArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    if let Some(named) = NamedRequest::find(args.plan.as_deref(), args.request.as_deref(), session)?
    {
        let key = key_from_here(args.key.as_deref(), session);
        let workflow = &mut Workflow::new(&named.context, session);
        let rejected = request::reject(&named.name, &args.reason, key.as_deref(), workflow)?;
        named.run_check(&rejected, session).map_err(|error| {
            error.because(
                "your rejection is pushed, but a check that has passed still allows the merge",
            )
        })?;
        report(&rejected, false, session);
        return Ok(Code::Ok);
    }
    let (plan, reason, key) =
        (args.plan.clone().unwrap_or_default(), args.reason.clone(), args.key.clone());
    let request = RejectRequest { plan, reason, key, shown: None, push: false };
    let signed = countersign_commands::reject(&request, &mut session.workflow())?;
    if session.json() {
        session.print_json(&to_json(&signed));
    }
    Ok(Code::Ok)
}

/// The JSON output for a decision.
fn to_json(signed: &SignedDecision) -> Value {
    let SignedDecision { decision, id, principal, plan, expires, file, sign, .. } = signed;
    match sign {
        Some(sign) => json!({"prepared": file, "approvalId": id, "sign": sign}),
        None => json!({
            "decision": decision, "approvalId": id, "principal": principal, "plan": plan,
            "expiresAt": expires, "file": file,
        }),
    }
}
