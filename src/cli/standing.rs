//! `countersign standing create`, `sign`, `renew`, `list`, `revoke`

use clap::{ArgGroup, Args, Subcommand};
use countersign_commands::rules::protected_rules;
use countersign_commands::session::keys;
use countersign_commands::standing::obstacle::Obstacle;
use countersign_commands::standing::{manage, sources};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label, Pointer, ResourceId};
use countersign_core::instant::Instant;
use countersign_gate::standing::{
    FOLDER, Field, FieldChange, IMAGE_FIELDS, Standing, StandingError, StandingKind, Terms,
};
use countersign_manifest::document::effect::{Class, Flag};
use countersign_manifest::document::plan::ApiVersion;

use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Untrusted, shell_quote};
use countersign_terminal::session::Session;

use serde_json::{Value, json};

/// Manage auto-approval rules, which approve routine changes such as new image tags
#[derive(Debug, Subcommand)]
pub(super) enum StandingCommand {
    Create(Box<CreateArgs>),
    /// Read and sign an auto-approval rule
    ///
    /// Example: countersign standing sign images
    Sign {
        /// Its name
        name: Label,
        /// The full digest of the rule; skips the confirmation prompt
        #[arg(long, value_name = "HEX")]
        digest: Option<Digest>,
        #[command(flatten)]
        signer: KeyArgs,
    },
    /// Propose the same rule with a new expiry and the current policies; the quorum signs again
    ///
    /// Example: countersign standing renew images --until 2027-06-01
    Renew {
        /// Its name
        name: Label,
        /// The day on which it no longer holds (UTC), or a time
        #[arg(long, value_name = "DATE", value_parser = parse_date)]
        until: Instant,
        /// The full digest of the current rule; skips the confirmation prompt
        #[arg(long, value_name = "HEX")]
        digest: Option<Digest>,
        #[command(flatten)]
        signer: KeyArgs,
    },
    /// Show each auto-approval rule, and whether it is in force
    ///
    /// Example: countersign standing list
    List,
    /// Delete an auto-approval rule, and revoke it in trust.json so that it cannot come back
    ///
    /// Example: countersign standing revoke images
    Revoke {
        /// Its name
        name: Label,
    },
}

#[derive(Debug, Args)]
pub(super) struct KeyArgs {
    /// A key file or `agent:SHA256:…`; defaults to your only key in trust.json
    #[arg(long, env = "COUNTERSIGN_KEY", hide_env_values = true)]
    key: Option<String>,
}

/// Propose and sign an auto-approval rule; it applies once the quorum signs and it is merged
///
/// Example: countersign standing create images --env staging --until 2027-03-01 --object 'apps/Deployment/shop/*' --image-tags --class disruptive --flag unpinned-image
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("fields").required(true).multiple(true)))]
pub(super) struct CreateArgs {
    /// Its name
    name: Label,
    /// The environment
    #[arg(long, value_name = "ENVIRONMENT")]
    env: Label,
    /// The day on which it no longer holds (UTC), or a time
    #[arg(long, value_name = "DATE", value_parser = parse_date)]
    until: Instant,
    /// Objects that may be updated, with `*` for any text (repeatable)
    #[arg(long, required = true, value_name = "GROUP/KIND/NAMESPACE/NAME")]
    object: Vec<ResourceId>,
    /// Containers may get another tag or digest within the same repository
    #[arg(long, group = "fields")]
    image_tags: bool,
    /// Another field with an image, which may change in the same way (repeatable)
    #[arg(long, group = "fields", value_name = "POINTER")]
    image_field: Vec<Pointer>,
    /// A field with a version or a tag, which may get another (repeatable)
    #[arg(long, group = "fields", value_name = "POINTER")]
    version_field: Vec<Pointer>,
    /// A field that may change in any way, with everything below it (repeatable)
    #[arg(long, group = "fields", value_name = "POINTER")]
    field: Vec<Pointer>,
    /// A downloaded chart whose version may change, by name or address (repeatable)
    #[arg(long, value_name = "NAME")]
    chart: Vec<String>,
    /// Files in which values may be replaced, as in .gitignore; defaults to those of the objects (repeatable)
    #[arg(long, value_name = "PATTERN")]
    source_path: Vec<String>,
    /// Keys in those files whose values may be replaced, with `*` for any text (repeatable)
    #[arg(long, value_name = "KEY")]
    source_key: Vec<String>,
    /// The highest class of a change; a new image is `disruptive`
    #[arg(long, value_parser = super::approve::parse_class)]
    class: Class,
    /// A flag that a change may have, such as `unpinned-image` (repeatable)
    #[arg(long, value_parser = parse_flag)]
    flag: Vec<Flag>,
    /// The reason to record
    #[arg(long, default_value = "")]
    reason: String,
    #[command(flatten)]
    signer: KeyArgs,
}

/// Parses a time, or a day as its first second.
pub(super) fn parse_date(text: &str) -> Result<Instant, String> {
    let parsed = text.parse().or_else(|_| format!("{text}T00:00:00Z").parse());
    parsed.map_err(|_| {
        format!("{text:?} is not a date like 2027-03-01 or a time like 2027-03-01T09:00:00Z")
    })
}

fn parse_flag(text: &str) -> Result<Flag, String> {
    serde_json::from_value(json!(text)).map_err(|error| error.to_string())
}

pub(super) fn run(
    command: &StandingCommand,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let trusted = &session.trusted(false)?;
    let name = match command {
        StandingCommand::List => return list(trusted, session),
        StandingCommand::Revoke { name } => {
            let standing = manage::open(name, trusted, &session.workflow())?;
            manage::revoke(&standing, &session.workflow())?;
            match session.json() {
                true => session.print_json(&json!({"name": name, "revoked": standing.terms.id})),
                false => session.print_line(&format!("Deleted {FOLDER}/{name}, and revoked it in trust.json. Merge both. To stop it at once, merge the deletion first: that needs no approval, and neither does undoing it.")),
            }
            return Ok(Code::Ok);
        }
        StandingCommand::Create(args) => {
            create(args, trusted, session)?;
            &args.name
        }
        StandingCommand::Renew { name, until, digest, signer } => {
            let old = manage::open(name, trusted, &session.workflow())?;
            session.print_stderr(&manage::describe(&old));
            let key = signer.key.as_deref();
            manage::renew(old, *until, key, *digest, trusted, &mut session.workflow())?;
            name
        }
        StandingCommand::Sign { name, digest, signer } => {
            let standing = manage::open(name, trusted, &session.workflow())?;
            session.print_stderr(&manage::describe(&standing));
            manage::sign(
                &standing,
                signer.key.as_deref(),
                *digest,
                trusted,
                &mut session.workflow(),
            )?;
            name
        }
    };
    let standing = manage::open(name, trusted, &session.workflow())?;
    let protected = protected_rules::current(&mut session.workflow());
    let obstacle = Obstacle::find(&standing, trusted, protected.as_ref(), session.now());
    if session.json() {
        session.print_json(&to_json(&standing, obstacle.as_ref()));
        return Ok(Code::Ok);
    }
    if !matches!(command, StandingCommand::Sign { .. }) {
        session.print(&manage::describe(&standing));
    }
    session.print(&state(&standing, obstacle.as_ref(), protected.is_some(), session.now()));
    session.note(&format!(
        "Next: commit {FOLDER}/{name}. It counts once it is on the protected branch."
    ));
    Ok(Code::Ok)
}

fn create(
    args: &CreateArgs,
    trusted: &Trusted,
    session: &mut Session<'_, '_>,
) -> Result<(), WorkflowError> {
    let name = args.name.clone();
    if manage::list(&session.workflow())?
        .iter()
        .any(|one| one.name == name.as_str() && !one.terms.is_empty())
    {
        return Err(WorkflowError::new(Code::Error, format!("{FOLDER}/{name} exists")).hint(
            format!(
                "`countersign standing renew {name}` extends it; for other terms, revoke it first"
            ),
        ));
    }
    let usual =
        IMAGE_FIELDS.iter().filter(|_| args.image_tags).filter_map(|path| path.parse().ok());
    let images: Vec<Pointer> = usual.chain(args.image_field.clone()).collect();
    let groups = [
        (&images, FieldChange::ImageTag),
        (&args.version_field, FieldChange::Version),
        (&args.field, FieldChange::Any),
    ];
    let fields = groups.into_iter().flat_map(|(paths, change)| {
        paths.iter().map(move |path| Field { path: path.clone(), change })
    });
    let person =
        keys::load_person(args.signer.key.as_deref(), false, trusted, &mut session.workflow())?;
    let mut terms = Terms {
        api_version: ApiVersion::V1,
        kind: StandingKind::StandingApproval,
        id: keys::random_id()?,
        project: trusted.config.name.clone(),
        name,
        requested_by: person.principal.clone(),
        reason: args.reason.clone(),
        environment: args.env.clone(),
        objects: args.object.clone(),
        fields: fields.collect(),
        charts: args.chart.clone(),
        sources: None,
        class: args.class,
        flags: args.flag.iter().copied().collect(),
        expires_at: args.until,
        policy_digest: trusted.bundle.digest(),
    };
    let (paths, keys) = (args.source_path.clone(), args.source_key.clone());
    if trusted.config.signs_changes() || !paths.is_empty() || !keys.is_empty() {
        terms.sources =
            Some(sources::derive(&terms, paths, keys, &trusted.config, &mut session.workflow())?);
    }
    manage::propose(&terms, &person, trusted, &mut session.workflow())
}

fn list(trusted: &Trusted, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let (now, mut texts, mut documents) = (session.now(), Vec::new(), Vec::new());
    let protected = protected_rules::current(&mut session.workflow());
    for folder in manage::list(&session.workflow())? {
        match Standing::open(&folder, trusted, now) {
            Ok(standing) => {
                let obstacle = Obstacle::find(&standing, trusted, protected.as_ref(), now);
                let state = state(&standing, obstacle.as_ref(), protected.is_some(), now);
                texts.push(manage::describe(&standing) + &state);
                documents.push(to_json(&standing, obstacle.as_ref()));
            }
            Err(error) => {
                let name = shell_quote(&folder.name);
                texts.push(format!("Auto-approval rule {name}\n{}", not_in_force(&error, &name)));
                documents.push(
                    json!({"name": folder.name, "inForce": false, "because": error.to_string()}),
                );
            }
        }
    }
    match (session.json(), texts.is_empty()) {
        (true, _) => session.print_json(&documents),
        (false, true) => {
            session.print("No auto-approval rule: `countersign standing create` proposes one.\n")
        }
        (false, false) => session.print(&texts.join("\n")),
    }
    Ok(Code::Ok)
}

/// Who has signed, and whether that is enough.
fn state(
    standing: &Standing,
    obstacle: Option<&Obstacle>,
    knows_protected_branch: bool,
    now: Instant,
) -> String {
    let signers: Vec<String> = standing.signed.signers().iter().map(Label::to_string).collect();
    let signers = if signers.is_empty() { "nobody".to_owned() } else { signers.join(", ") };
    let mut text = format!("Signed by {signers}.\n");
    for (file, error) in &standing.signed.ignored {
        text.push_str(&format!("Not counted: {}\n", Untrusted::prose(format!("{file}: {error}"))));
    }
    let days = standing.terms.expires_at.seconds_since(now) / 86_400;
    let is_signed = format!("It has all signatures, and ends in {days} days.\n");
    text + &match obstacle {
        None if knows_protected_branch => is_signed + "In force.\n",
        None => is_signed,
        Some(Obstacle::InCheckout(error)) => not_in_force(error, standing.terms.name.as_str()),
        Some(obstacle @ (Obstacle::NotMerged | Obstacle::OnProtectedBranch(_))) => {
            format!("{is_signed}Not in force: {}\n", Untrusted::prose(obstacle.to_string()))
        }
    }
}

fn not_in_force(error: &StandingError, name: &str) -> String {
    format!(
        "Not in force: {}\nHint: {}\n",
        Untrusted::prose(error.to_string()),
        manage::hint(error, name)
    )
}

fn to_json(standing: &Standing, obstacle: Option<&Obstacle>) -> Value {
    let because = obstacle.map(Obstacle::to_string);
    json!({
        "name": standing.terms.name, "digest": standing.signed.digest, "terms": standing.terms,
        "signers": standing.signed.signers(), "inForce": because.is_none(), "because": because,
    })
}
