//! The approve and reject forms. They use the same question, workflow and keys as the command
//! line. A passphrase is never entered in the browser.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use askama::Template;
use axum::http::StatusCode;
use countersign_commands::approve::{Question, signature_branch};
use countersign_commands::session::keys;
use countersign_commands::{
    ApproveRequest, Context, PlanStatus, PushedBranch, RejectRequest, Session, SignedDecision,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::Decision;
use countersign_manifest::document::proposal::Proposal;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::html::{self, Html};

use super::Server;
use super::browser_user::BrowserUser;
use super::frame::{self, Reply, Tab};
use super::plan_cache::PlanCache;
use super::plans::find;
use super::routes::{Fields, field};

/// The validity periods that the form offers.
const VALIDITY_HOURS: [i64; 5] = [1, 8, 24, 72, 168];

/// Which form to show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FormKind {
    Approve,
    Reject,
}

#[derive(Template)]
#[template(path = "web/templates/decide.html")]
struct DecisionForm<'a> {
    root: &'a str,
    form: &'a str,
    plan: &'a Label,
    form_kind: FormKind,
    /// The reviewed digest, split into the part that people compare and the rest.
    digest: [String; 2],
    /// The other plans that are signed with it, as the form sends them, and their names.
    others: &'a str,
    other_names: Vec<&'a str>,
    proposal: &'a Proposal,
    /// The worst that the plan does.
    consequences: Html,
    /// Whether the plan has changed since it was reviewed.
    changed: bool,
    question: Question,
    /// The digest of the question, so that its answer counts for no other.
    asked: Digest,
    /// The signer and key, or why signing is not possible.
    signer: Result<Signer, Html>,
    hours: std::collections::BTreeSet<i64>,
    /// The project's default among them.
    usual_hours: i64,
    /// The branch that would get the signature.
    branch: Option<String>,
    reason: &'a str,
    /// The error from the previous submission.
    fault: Html,
}

struct Signer {
    name: Label,
    key: String,
    place: String,
}

/// The plan's folder, relative to the project.
fn folder(plan: &Label) -> PathBuf {
    Path::new("plans").join(plan.as_str())
}

/// The key set in the environment, if any.
pub(super) fn key(context: &Context) -> Option<String> {
    context.variable("COUNTERSIGN_KEY")
}

fn command(wish: FormKind, plan: &Label) -> String {
    match wish {
        FormKind::Approve => format!("countersign approve plans/{plan}"),
        FormKind::Reject => format!("countersign reject plans/{plan} --reason TEXT"),
    }
}

fn render_form(
    server: &Arc<Server>,
    plan: &Label,
    fields: &Fields,
    wish: FormKind,
    fault: Html,
) -> Result<Reply, WorkflowError> {
    let context = server.context();
    let found = PlanCache::snapshot(server)?;
    let known = find(&found, plan)?;
    let examined = known.status.examined.as_ref();
    let examined =
        examined.ok_or_else(|| WorkflowError::new(Code::Error, "this is not a valid plan"))?;
    let sealed = examined.plan();
    let now = sealed.digest().to_string();
    let read = match field(fields, "digest") {
        "" => now.clone(),
        digest => digest.to_owned(),
    };
    // A link that names no other plans is about this plan alone.
    let mut change = found.change_of(&known);
    let others = field(fields, "others");
    if others.is_empty() {
        change.plans.truncate(1);
    }
    let question = Question::about(&change.examined());
    let session = &mut Session::silent(&context);
    let trusted = session.trusted(false)?;
    let signer = keys::load_person(key(&context).as_deref(), true, &trusted, session);
    let most = i64::from(trusted.root.approval_max_hours());
    let usual = i64::from(countersign_commands::rules::validity::approval_hours(&trusted));
    let offered = VALIDITY_HOURS.into_iter().filter(|hours| *hours <= most).chain([usual]);
    let page = DecisionForm {
        root: server.login.root(),
        form: server.login.csrf_token(),
        plan,
        form_kind: wish,
        changed: read != now || others != change.others(),
        others,
        other_names: change.plans.iter().skip(1).map(|plan| plan.name()).collect(),
        digest: match read.split_at_checked(8) {
            Some((start, rest)) => [start.to_owned(), rest.to_owned()],
            None => [read, String::new()],
        },
        proposal: &sealed.document().proposal,
        consequences: change
            .render("signing", &context, |pages| html::before_signing(pages, &found.rules)),
        asked: Digest::of(question.text.as_bytes()),
        question,
        signer: signer
            .map(|person| Signer {
                name: person.principal,
                key: person.fingerprint.to_string(),
                place: person.place,
            })
            .map_err(|fault| frame::render_error(&fault, &command(wish, plan))),
        hours: offered.collect(),
        usual_hours: usual,
        branch: signature_branch(session),
        reason: field(fields, "reason"),
        fault,
    };
    let title = if wish == FormKind::Approve { "Approve" } else { "Reject" };
    Ok(Reply::new(format!("{title} {plan}"), Tab::Plans, Html::from_template(&page)))
}

/// The digest that the page showed, as the form sends it.
pub(super) fn digest(fields: &Fields) -> Result<Digest, WorkflowError> {
    field(fields, "digest").parse().map_err(|error| WorkflowError::from_error(Code::Usage, &error))
}

/// The folders and digests of the plans that the page showed.
fn shown_plans(plan: &Label, fields: &Fields) -> Result<Vec<(PathBuf, Digest)>, WorkflowError> {
    let mut shown = vec![(folder(plan), digest(fields)?)];
    for other in field(fields, "others").split_terminator(',') {
        let parsed = other
            .split_once(':')
            .and_then(|(name, digest)| name.parse().ok().zip(digest.parse().ok()));
        let (name, digest) = parsed
            .ok_or_else(|| WorkflowError::new(Code::Usage, "the form names a plan wrongly"))?;
        shown.push((folder(&name), digest));
    }
    Ok(shown)
}

/// Signs an approval.
pub(super) fn approve(
    server: &Arc<Server>,
    plan: &Label,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    let context = server.context();
    let mut visitor =
        BrowserUser::with_answer(field(fields, "answer"), field(fields, "asked").parse().ok());
    let hours = field(fields, "hours").parse::<i64>().unwrap_or_default();
    let request = ApproveRequest {
        push: !field(fields, "push").is_empty(),
        key: key(&context),
        expires_in: i64::saturating_mul(hours, 3_600),
        reason: field(fields, "reason").trim().to_owned(),
        shown: shown_plans(plan, fields)?,
        ..ApproveRequest::default()
    };
    let signed = countersign_commands::approve(&request, &mut Session::new(&context, &mut visitor));
    server.plan_cache.invalidate();
    match signed {
        Ok(done) => {
            let signed = done.signed.into_iter().next();
            show_result(server, plan, signed, done.pushed, visitor.warnings)
        }
        Err(fault) => show_form_error(server, plan, fields, FormKind::Approve, &fault),
    }
}

/// Signs a rejection.
pub(super) fn reject(
    server: &Arc<Server>,
    plan: &Label,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    let context = server.context();
    let mut visitor = BrowserUser::default();
    let reason = field(fields, "reason").trim().to_owned();
    if reason.is_empty() {
        let fault = WorkflowError::new(Code::Usage, "a rejection needs a reason");
        return show_form_error(server, plan, fields, FormKind::Reject, &fault);
    }
    let request = RejectRequest {
        plan: folder(plan),
        reason,
        key: key(&context),
        shown: Some(digest(fields)?),
        push: !field(fields, "push").is_empty(),
    };
    let signed = countersign_commands::reject(&request, &mut Session::new(&context, &mut visitor));
    server.plan_cache.invalidate();
    match signed {
        Ok(signed) => show_result(server, plan, Some(signed), None, visitor.warnings),
        Err(fault) => show_form_error(server, plan, fields, FormKind::Reject, &fault),
    }
}

/// Shows the form again with an error. A name must be retyped: it confirms a look at the plan.
fn show_form_error(
    server: &Arc<Server>,
    plan: &Label,
    fields: &Fields,
    wish: FormKind,
    error: &WorkflowError,
) -> Result<Reply, WorkflowError> {
    let error = frame::render_error(error, &command(wish, plan));
    let reply = render_form(server, plan, fields, wish, error)?;
    Ok(Reply { status: StatusCode::UNPROCESSABLE_ENTITY, ..reply })
}

#[derive(Template)]
#[template(path = "web/templates/decided.html")]
struct DecisionResult<'d> {
    root: &'d str,
    plan: &'d Label,
    signed: Option<SignedDecision>,
    pushed: Option<PushedBranch>,
    warnings: Vec<Html>,
    now: Option<&'d PlanStatus>,
}

fn show_result(
    server: &Arc<Server>,
    plan: &Label,
    signed: Option<SignedDecision>,
    pushed: Option<PushedBranch>,
    warnings: Vec<String>,
) -> Result<Reply, WorkflowError> {
    let found = PlanCache::snapshot(server)?;
    let known = find(&found, plan)?;
    let page = DecisionResult {
        root: server.login.root(),
        plan,
        signed,
        pushed,
        warnings: warnings.iter().map(|text| Html::text(text)).collect(),
        now: Some(&known.status),
    };
    Ok(Reply::new(format!("{plan}: signed"), Tab::Plans, Html::from_template(&page)))
}

impl DecisionForm<'_> {
    fn approves(&self) -> bool {
        self.form_kind == FormKind::Approve
    }

    fn question(&self) -> Html {
        Html::text(&self.question.text)
    }

    fn place(&self, signer: &Signer) -> Html {
        Html::text(&signer.place)
    }
}

impl DecisionResult<'_> {
    fn verb(&self, signed: &SignedDecision) -> &'static str {
        match signed.decision {
            Decision::Approve => "Approved",
            Decision::Reject => "Rejected",
        }
    }

    /// What comes next, line by line.
    fn next(&self, signed: &SignedDecision) -> Vec<Html> {
        signed.next.lines().map(Html::text).collect()
    }
}

/// The form that approves a plan.
pub(super) fn approval_form(
    server: &Arc<Server>,
    plan: &Label,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    render_form(server, plan, fields, FormKind::Approve, Html::default())
}

/// The form that rejects a plan.
pub(super) fn rejection_form(
    server: &Arc<Server>,
    plan: &Label,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    render_form(server, plan, fields, FormKind::Reject, Html::default())
}
