//! Proposes, signs, renews and revokes standing approvals in the work tree.

use countersign_core::document::canonical;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Approval, Decision, Purpose, Statement};
use countersign_core::instant::Instant;
use countersign_gate::standing::{
    FOLDER, Field, FieldChange, MAX_DAYS, NotInForce, Standing, StandingError, StandingFolder,
    TERMS_FILE, Terms,
};
use countersign_project::files::{self, Folder, Mode};
use countersign_project::trust_edit::{self, Revocation};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Untrusted, shell_quote};
use countersign_verify::standing::{SourceTerms, ValueForm};

use crate::Session;
use crate::approve::{show_signing_key, signature_files};
use crate::session::keys::{self, Person};

/// How long before a standing approval ends people are told, in days.
const WARNING_DAYS: i64 = 14;

/// What to do about a standing approval that is not in force.
pub fn hint(error: &StandingError, name: &str) -> String {
    match error {
        StandingError::NotInForce(NotInForce::BelowQuorum(_)) => {
            format!(
                "colleagues run `countersign standing sign {name}`, and commit that; for a pull request, `countersign approve --pr BRANCH`"
            )
        }
        StandingError::OtherPolicy
        | StandingError::NotInForce(
            NotInForce::Expired(_) | NotInForce::Revoked(_) | NotInForce::Requester(_),
        ) => {
            format!("propose it again: `countersign standing renew {name} --until DATE`")
        }
        StandingError::Terms(_)
        | StandingError::NotInForce(
            NotInForce::Read(_) | NotInForce::Misplaced { .. } | NotInForce::Quorum(_),
        ) => {
            format!("delete {FOLDER}/{name}, and make it with `countersign standing create`")
        }
    }
}

/// A standing approval that has ended or is about to, and what to do about that.
pub struct Ending {
    /// What is the matter. Untrusted text.
    pub problem: String,
    /// The way on.
    pub fix: String,
}

/// The standing approvals of the trusted side that are not in force, or not for much longer.
pub fn endings(trusted: &Trusted, now: Instant) -> Vec<Ending> {
    let ending = |folder: &StandingFolder| {
        let name = shell_quote(&folder.name);
        let end = Standing::open(folder, trusted, now).and_then(|standing| {
            standing.check(trusted, &[], now).map(|_| standing.terms.expires_at)
        });
        match end {
            Ok(at) => (at.seconds_since(now) <= WARNING_DAYS * 86_400).then(|| Ending {
                problem: format!("auto-approval rule {name} ends at {at}"),
                fix: format!("extend it: `countersign standing renew {name} --until DATE`"),
            }),
            Err(error) => Some(Ending {
                problem: format!("auto-approval rule {name} is not in force: {error}"),
                fix: hint(&error, &name),
            }),
        }
    };
    trusted.standing.iter().filter_map(ending).collect()
}

/// The terms in words, for those who sign them.
pub fn describe(Standing { terms, signed }: &Standing) -> String {
    let digest = signed.digest;
    let Terms { name, environment, expires_at, class, requested_by, id, policy_digest, .. } = terms;
    let mut text = format!("Auto-approval rule {name}, proposed by {requested_by}\n");
    text.push_str(&format!(
        "  Until {expires_at}, anybody may change this in {environment} without further approval:\n"
    ));
    for object in &terms.objects {
        text.push_str(&format!("  object    {}\n", Untrusted::prose(object.to_string())));
    }
    for Field { path, change } in &terms.fields {
        let how = match change {
            FieldChange::ImageTag => "another tag or digest in the same repository",
            FieldChange::Version => "another version",
            FieldChange::Any => "ANY change, also below it",
        };
        text.push_str(&format!("  field     {}: {how}\n", Untrusted::prose(path.as_str())));
    }
    if terms.fields.iter().any(|field| field.change == FieldChange::Any) {
        text.push_str("  except    probes, resource limits and fields that no risk rule knows; those need people\n");
    }
    for chart in &terms.charts {
        text.push_str(&format!("  chart     {}: another version\n", Untrusted::prose(chart)));
    }
    if let Some(SourceTerms { paths, keys, values }) = &terms.sources {
        let values = match values {
            ValueForm::Version => "another version",
            ValueForm::Word => "ANY other word",
        };
        let [paths, keys] = [paths, keys]
            .map(|patterns| Untrusted::prose(Vec::from(patterns.clone()).join(" ")).to_string());
        text.push_str(&format!("  files     {paths}\n  keys      {keys}: {values}\n"));
    }
    if terms.sources.as_ref().is_some_and(SourceTerms::is_wide) {
        text.push_str("  WIDE      countersign-verify sees only files and keys; narrow them with --source-path and --source-key\n");
    }
    let flags: Vec<String> = terms.flags.iter().map(ToString::to_string).collect();
    let flags = if flags.is_empty() { "none".to_owned() } else { flags.join(", ") };
    text.push_str(&format!("  class     up to {class}\n  flags     {flags}\n"));
    if !terms.reason.is_empty() {
        text.push_str(&format!("  reason    {}\n", Untrusted::value(&terms.reason)));
    }
    text + &format!("  policies  {policy_digest}\n  id        {id}\n  sha256    {digest}\n")
}

fn project_folder(session: &Session<'_>) -> Result<Folder, WorkflowError> {
    files::open_folder(&session.project()?).map_err(WorkflowError::from)
}

/// The standing approvals of the work tree.
///
/// # Errors
/// There is no project.
pub fn list(session: &Session<'_>) -> Result<Vec<StandingFolder>, WorkflowError> {
    Ok(StandingFolder::read_all(&project_folder(session)?))
}

/// Opens one standing approval of the work tree.
///
/// # Errors
/// There is none of that name, or its terms are invalid.
pub fn open(
    name: &Label,
    trusted: &Trusted,
    session: &Session<'_>,
) -> Result<Standing, WorkflowError> {
    let folder =
        list(session)?.into_iter().find(|one| one.name == name.as_str()).ok_or_else(|| {
            WorkflowError::new(Code::Error, format!("there is no auto-approval rule {name}"))
                .hint("`countersign standing list` names those of this checkout")
        })?;
    Standing::open(&folder, trusted, session.now()).map_err(|error| standing_error(&error, name))
}

fn standing_error(error: &StandingError, name: &Label) -> WorkflowError {
    WorkflowError::new(Code::Error, format!("auto-approval rule {name}: {error}"))
        .hint(hint(error, name.as_str()))
}

/// Writes new terms with the signature of their requester, in place of any others of that name.
///
/// # Errors
/// The terms are invalid, or cannot be signed or written.
pub fn propose(
    terms: &Terms,
    person: &Person,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let usage = |message: String| WorkflowError::new(Code::Usage, message);
    trusted
        .config
        .environment(&terms.environment)
        .map_err(|error| WorkflowError::from_error(Code::Usage, &error))?;
    check_expiry(terms.expires_at, session)?;
    let bytes = canonical::to_bytes(terms).map_err(WorkflowError::general)?;
    Terms::parse(&bytes).map_err(|error| usage(error.to_string()))?;
    let approval = approval(terms, person, trusted, session.now())?;
    let signature = signature(approval, Digest::of(&bytes), person, session)?;
    remove(&terms.name, session)?;
    write(&terms.name, "", &[(TERMS_FILE.to_owned(), bytes)], session)?;
    write(&terms.name, "/approvals", &signature, session)
}

fn check_expiry(until: Instant, session: &Session<'_>) -> Result<(), WorkflowError> {
    if (1..=i64::from(MAX_DAYS) * 86_400).contains(&until.seconds_since(session.now())) {
        return Ok(());
    }
    Err(WorkflowError::new(Code::Usage, format!("--until must be in the next {MAX_DAYS} days")))
}

/// Proposes terms that the person has been shown again, after the same confirmation as [`sign`].
/// They keep their id, so that revoking it also ends the earlier versions, which Git still has.
///
/// # Errors
/// As [`propose`], or the person declines.
pub fn renew(
    old: Standing,
    until: Instant,
    key: Option<&str>,
    digest: Option<Digest>,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    check_expiry(until, session)?;
    let person = keys::load_person(key, false, trusted, session)?;
    session.note(&format!("You propose these terms until {until}, under the current policies."));
    confirm(&old, &person, digest, session)?;
    let (requested_by, policy_digest) = (person.principal.clone(), trusted.bundle.digest());
    let mut terms = Terms { requested_by, policy_digest, expires_at: until, ..old.terms };
    if trusted.root.is_revoked_approval(&terms.id) {
        terms.id = keys::random_id()?;
    }
    propose(&terms, &person, trusted, session)
}

/// Signs terms that the person has been shown. Without `digest`, they must type its beginning.
///
/// # Errors
/// A signature would not help, or the person declines.
pub fn sign(
    standing: &Standing,
    key: Option<&str>,
    digest: Option<Digest>,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let person = keys::load_person(key, false, trusted, session)?;
    ensure_signable(standing, &person, trusted, session.now())?;
    if standing.signed.signers().contains(&person.principal) {
        return Err(WorkflowError::new(
            Code::Error,
            format!("{} has signed it already", person.principal),
        )
        .hint("ask a colleague"));
    }
    confirm(standing, &person, digest, session)?;
    let approval = approval(&standing.terms, &person, trusted, session.now())?;
    let signature = signature(approval, standing.signed.digest, &person, session)?;
    write(&standing.terms.name, "/approvals", &signature, session)
}

/// Fails if signatures are not all that it lacks.
pub(super) fn ensure_signable(
    standing: &Standing,
    person: &Person,
    trusted: &Trusted,
    now: Instant,
) -> Result<(), WorkflowError> {
    match standing.check(trusted, &[], now) {
        Ok(_) | Err(StandingError::NotInForce(NotInForce::BelowQuorum(_))) => Ok(()),
        Err(StandingError::NotInForce(NotInForce::Requester(requester)))
            if requester == person.principal =>
        {
            Ok(())
        }
        Err(error) => Err(standing_error(&error, &standing.terms.name)),
    }
}

pub(super) fn confirm(
    standing: &Standing,
    person: &Person,
    digest: Option<Digest>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    show_signing_key(person, session);
    let is_confirmed = match digest {
        Some(digest) => digest == standing.signed.digest,
        None => {
            let answer =
                session.ask("Type the first 8 digits of its sha256 to sign:", "--digest HEX")?;
            answer == format!("{:.8}", standing.signed.digest.to_string())
        }
    };
    if !is_confirmed {
        return Err(WorkflowError::new(
            Code::ApprovalInvalid,
            "that is not the digest of this auto-approval rule: nothing was signed",
        ));
    }
    Ok(())
}

/// Lists its id in trust.json, so that a copy of it cannot come back, and deletes its files.
///
/// # Errors
/// A file cannot be written.
pub fn revoke(standing: &Standing, session: &Session<'_>) -> Result<(), WorkflowError> {
    let project = project_folder(session)?;
    let (_, root) = countersign_project::trusted::read_settings(project.path())?;
    if !root.is_revoked_approval(&standing.terms.id) {
        let root = trust_edit::revoke(&root, &Revocation::Approval(standing.terms.id.clone()));
        let root = root.map_err(|error| WorkflowError::from_error(Code::TrustInvalid, &error))?;
        project.replace("trust.json", root.to_bytes(), Mode::Open)?;
    }
    remove(&standing.terms.name, session)
}

/// A person's approval of terms, yet to be signed.
pub(super) fn approval(
    terms: &Terms,
    person: &Person,
    trusted: &Trusted,
    now: Instant,
) -> Result<Approval, WorkflowError> {
    Ok(Approval {
        decision: Decision::Approve,
        approval_id: keys::random_id()?,
        principal: person.principal.clone(),
        approved_at: now,
        expires_at: terms.expires_at,
        policy_digest: terms.policy_digest,
        trust_version: trusted.root.version().to_string(),
        renderer: countersign_review::RENDERER.to_owned(),
        reason: String::new(),
        withdraws: Vec::new(),
        project_id: trusted.config.signed_project_id(),
        accepts: Vec::new(),
    })
}

/// Signs a statement about the terms with this digest, and returns its files.
pub(super) fn signature(
    predicate: Approval,
    digest: Digest,
    person: &Person,
    session: &mut Session<'_>,
) -> Result<Vec<(String, Vec<u8>)>, WorkflowError> {
    let id = predicate.approval_id.clone();
    let bytes = Statement { plan: digest, predicate }.to_bytes_for(Purpose::Standing);
    signature_files(bytes.map_err(WorkflowError::general)?, person, &id, session)
}

fn write(
    name: &Label,
    below: &str,
    files: &[(String, Vec<u8>)],
    session: &Session<'_>,
) -> Result<(), WorkflowError> {
    let folder = project_folder(session)?.ensure_folder(&format!("{FOLDER}/{name}{below}"))?;
    Ok(files.iter().try_for_each(|(file, bytes)| folder.create(file, bytes, Mode::Open))?)
}

fn remove(name: &Label, session: &Session<'_>) -> Result<(), WorkflowError> {
    // Opening it refuses a symlink on the way.
    match project_folder(session)?.folder(&format!("{FOLDER}/{name}")) {
        Ok(folder) => std::fs::remove_dir_all(folder.path()).map_err(WorkflowError::general),
        Err(error) if error.is_absent() => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Describes each rule under which the verifier accepts an edit of any file, or of any key.
pub fn wide_rules(trusted: &Trusted) -> Vec<String> {
    let describe = |folder: &StandingFolder| {
        let sources = Terms::parse(&folder.terms).ok()?.sources.filter(SourceTerms::is_wide)?;
        Some(format!(
            "under auto-approval rule {}, countersign-verify accepts {sources}",
            shell_quote(&folder.name)
        ))
    };
    trusted.standing.iter().filter_map(describe).collect()
}
