//! The forms that approve and reject a pull request. They call what `approve URL` and `reject URL` call.

use std::collections::BTreeSet;
use std::sync::Arc;

use askama::Template;
use axum::http::StatusCode;
use countersign_commands::approve::preview::{self, ApprovalPreview};
use countersign_commands::approve::request;
use countersign_commands::session::keys::Person;
use countersign_commands::{Acknowledgement, ApproveOutcome, ApproveRequest, Context, Session};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::Decision;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::html::{self, Html, PolicySources};
use countersign_review::shell_quote;

use super::{query, read};
use crate::cli::approve::named_request::start_check;
use crate::web::Server;
use crate::web::browser_user::BrowserUser;
use crate::web::decide::key;
use crate::web::frame::{self, Reply, Tab};
use crate::web::plan_cache::with_pages;
use crate::web::routes::{Fields, field};

#[derive(Template)]
#[template(path = "web/templates/request_decide.html")]
struct DecisionForm<'f> {
    root: &'f str,
    form: &'f str,
    name: &'f str,
    query: String,
    /// Those of the plans that the user has read.
    digests: &'f str,
    reason: &'f str,
    /// `None` for a rejection.
    approval: Option<&'f ApprovalPreview>,
    /// The worst that the pull request does.
    consequences: Html,
    /// `None` if nothing can be signed.
    signer: Option<&'f Person>,
    /// Why not, or why the last attempt has failed.
    fault: Html,
    verb: &'static str,
}

#[derive(Template)]
#[template(path = "web/templates/request_decided.html")]
struct DecisionResult<'r> {
    root: &'r str,
    query: String,
    heading: String,
    next: Html,
    warnings: Vec<Html>,
}

impl<'f> DecisionForm<'f> {
    fn new(server: &'f Server, fields: &'f Fields, verb: &'static str, fault: Html) -> Self {
        let name = field(fields, "name");
        Self {
            root: server.login.root(),
            form: server.login.csrf_token(),
            name,
            query: query(name),
            digests: field(fields, "digests"),
            reason: field(fields, "reason"),
            approval: None,
            consequences: Html::default(),
            signer: None,
            fault,
            verb,
        }
    }

    fn into_reply(self) -> Reply {
        let status =
            if self.fault.is_empty() { StatusCode::OK } else { StatusCode::UNPROCESSABLE_ENTITY };
        let title = format!("{} the pull request", self.verb);
        Reply { status, ..Reply::new(title, Tab::Plans, Html::from_template(&self)) }
    }

    fn text(&self, text: &str) -> Html {
        Html::text(text)
    }

    /// The answer counts for no other question than this.
    fn digest(&self, question: &str) -> Digest {
        Digest::of(question.as_bytes())
    }
}

fn render_error(error: &WorkflowError, decision: Decision, fields: &Fields) -> Html {
    let name = shell_quote(field(fields, "name"));
    let command = match decision {
        Decision::Approve => format!("countersign approve --pr {name}"),
        Decision::Reject => format!("countersign reject --pr {name} --reason TEXT"),
    };
    frame::render_error(error, &command)
}

fn options(fields: &Fields, context: &Context) -> Result<ApproveRequest, WorkflowError> {
    let digests = field(fields, "digests").split_terminator(',').map(str::parse::<Digest>);
    let digests: Result<BTreeSet<Digest>, _> = digests.collect();
    let has_seen_rejections = !field(fields, "seen").is_empty();
    Ok(ApproveRequest {
        key: key(context),
        reason: field(fields, "reason").trim().to_owned(),
        reviewed: Some(digests.map_err(|error| WorkflowError::from_error(Code::Usage, &error))?),
        acknowledge: Vec::from_iter(has_seen_rejections.then_some(Acknowledgement::Rejection)),
        ..ApproveRequest::default()
    })
}

/// The form that approves a pull request.
pub(in crate::web) fn approval_form(
    server: &Arc<Server>,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    render_approval_form(server, fields, Html::default())
}

fn render_approval_form(
    server: &Server,
    fields: &Fields,
    fault: Html,
) -> Result<Reply, WorkflowError> {
    let context = server.context();
    let options = options(fields, &context)?;
    let approval = server.upstream.with_remote(|| {
        preview::approval(field(fields, "name"), &options, &mut Session::silent(&context))
    });
    let mut form = DecisionForm::new(server, fields, "Approve", fault);
    match &approval {
        Ok(approval) => {
            if !approval.plans.is_empty() {
                form.consequences = with_pages(&approval.plans, &context, |pages| {
                    html::before_signing(pages, &PolicySources::new())
                });
            }
            form.signer = Some(&approval.signer);
            form.approval = Some(approval);
        }
        Err(error) => form.fault = render_error(error, Decision::Approve, fields),
    }
    Ok(form.into_reply())
}

/// The form that rejects a pull request.
pub(in crate::web) fn rejection_form(
    server: &Arc<Server>,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    render_rejection_form(server, fields, Html::default())
}

fn render_rejection_form(
    server: &Server,
    fields: &Fields,
    fault: Html,
) -> Result<Reply, WorkflowError> {
    let review = read(server, field(fields, "name"))?;
    let mut form = DecisionForm::new(server, fields, "Reject", fault);
    match &review.signer {
        Ok(signer) => form.signer = Some(signer),
        Err(error) => form.fault = render_error(error, Decision::Reject, fields),
    }
    if !review.plans.is_empty() {
        form.consequences = with_pages(&review.plans, &server.context(), html::lead);
    }
    Ok(form.into_reply())
}

/// Signs an approval, and pushes it.
pub(in crate::web) fn approve(
    server: &Arc<Server>,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    let context = server.context();
    let options = options(fields, &context)?;
    // A form that has shown no question answers none.
    let asked = field(fields, "asked").parse().unwrap_or_else(|_| Digest::of(b""));
    let mut visitor = BrowserUser::with_answer(field(fields, "answer"), Some(asked));
    let outcome = server.upstream.with_remote(|| {
        request::approve(field(fields, "name"), &options, &mut Session::new(&context, &mut visitor))
    });
    match outcome {
        Ok(outcome) => Ok(show_result(server, fields, &outcome, Decision::Approve)),
        Err(error) => {
            render_approval_form(server, fields, render_error(&error, Decision::Approve, fields))
        }
    }
}

/// Signs a rejection, and pushes it.
pub(in crate::web) fn reject(
    server: &Arc<Server>,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    let context = server.context();
    let outcome = match field(fields, "reason").trim() {
        "" => Err(WorkflowError::new(Code::Usage, "a rejection needs a reason")),
        reason => server.upstream.with_remote(|| {
            let (name, key) = (field(fields, "name"), key(&context));
            request::reject(name, reason, key.as_deref(), &mut Session::silent(&context))
        }),
    };
    match outcome {
        Ok(outcome) => Ok(show_result(server, fields, &outcome, Decision::Reject)),
        Err(error) => {
            render_rejection_form(server, fields, render_error(&error, Decision::Reject, fields))
        }
    }
}

/// Starts the check, and says what has happened.
fn show_result(
    server: &Server,
    fields: &Fields,
    outcome: &ApproveOutcome,
    decision: Decision,
) -> Reply {
    server.upstream.invalidate();
    let heading = match (outcome.signed.first(), decision) {
        (Some(signed), Decision::Approve) => format!("Approved by {}", signed.principal),
        (Some(signed), Decision::Reject) => format!("Rejected by {}", signed.principal),
        (None, _) => "Done, without a new signature".to_owned(),
    };
    let mut warnings = Vec::new();
    let next = match (start_check(outcome, None, server.context()), &outcome.pushed) {
        (Ok(Some(next)), _) => format!("The remote has your decision. {next}"),
        (Ok(None), Some(pushed)) => format!("Branch {} has your decision.", pushed.branch),
        (Ok(None), None) => String::new(),
        (Err(error), _) => {
            let hints = error.hints().join(", ");
            warnings.push(Html::text(&format!("But {}: {hints}", error.message())));
            if decision == Decision::Reject {
                warnings.push(Html::text(
                    "Until then, a check that has passed still allows the merge.",
                ));
            }
            "Your decision is pushed.".to_owned()
        }
    };
    let page = DecisionResult {
        root: server.login.root(),
        query: query(field(fields, "name")),
        heading,
        next: Html::text(&next),
        warnings,
    };
    Reply::new(page.heading.as_str(), Tab::Plans, Html::from_template(&page))
}
