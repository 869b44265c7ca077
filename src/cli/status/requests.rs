//! The open pull requests in `countersign status`.

use countersign_commands::PlanState;
use countersign_commands::pull_requests::open_requests::{self, RequestStatus, RequestSubject};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_gate::standing::Terms;
use countersign_manifest::document::plan::PlanDocument;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize::sanitize_prose;
use countersign_review::shell_quote;
use countersign_terminal::session::Session;
use serde_json::{Value, json};

/// `status --requests`
pub(super) fn list_all(
    state: Option<PlanState>,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let (mut found, user) = open_requests::list(&mut session.workflow())?;
    found.retain(|one| state.is_none_or(|wanted| wanted == one.state));
    if session.json() {
        let documents: Vec<Value> = found.iter().map(|one| to_json(one, user.as_ref())).collect();
        session.print_json(&documents);
    } else if found.is_empty() {
        session.print("No open pull request has such a plan.\n");
    } else {
        let text: String = found.iter().map(|one| describe(one, session.quiet())).collect();
        session.print(&text);
    }
    Ok(Code::Ok)
}

/// The requests that wait for this user, or for anybody if their keys do not say who they are.
/// A remote that cannot be asked is a warning, because the checkout's plans are still of use.
pub(super) fn waiting_for_user(session: &mut Session<'_, '_>) -> Option<String> {
    if !open_requests::has_origin(&session.project().ok()?, &mut session.workflow()) {
        return None;
    }
    let (mut found, user) = match open_requests::list(&mut session.workflow()) {
        Ok(listed) => listed,
        Err(error) => {
            let cause = error.causes().first().map_or(error.message(), String::as_str);
            session.warn(&format!("Open pull requests are not listed: {cause}"));
            return None;
        }
    };
    found.retain(|one| {
        one.waits_for().into_iter().any(|who| user.as_ref().is_none_or(|user| user == who))
    });
    let lines: String = found.iter().map(|one| describe(one, session.quiet())).collect();
    let user = user.as_ref().map_or("approvals", Label::as_str);
    (!found.is_empty()).then(|| format!("Open pull requests that wait for {user}:\n{lines}"))
}

fn describe(one: &RequestStatus, quiet: bool) -> String {
    let RequestStatus { number, branch, folder, state, subject } = one;
    let number = number.map(|number| format!("#{number} ")).unwrap_or_default();
    let mut text = format!(
        "  {}\n    {} {}\n",
        sanitize_prose(&format!("{number}{branch}: {}", state.label())),
        shell_quote(folder),
        describe_subject(subject),
    );
    if !quiet && *state == PlanState::Waiting {
        text.push_str(&format!(
            "    Next: countersign approve --request {}\n",
            shell_quote(&argument(one))
        ));
    }
    text
}

fn describe_subject(subject: &RequestSubject) -> String {
    match subject {
        RequestSubject::Plan(examined) => {
            let PlanDocument { proposal, effect, .. } = examined.plan().document();
            let by = proposal.requested_by.as_ref().map(|who| format!(", by {who}"));
            let (environment, target) = (&proposal.environment, &proposal.target);
            format!("in {environment}/{target}, {}{}", effect.worst_class(), by.unwrap_or_default())
        }
        RequestSubject::Standing(proposed) => {
            let Terms { environment, class, expires_at, requested_by, .. } =
                &proposed.standing.terms;
            format!("in {environment}, up to {class} until {expires_at}, by {requested_by}")
        }
    }
}

/// How to name the request in a command.
fn argument(one: &RequestStatus) -> String {
    one.number.map_or_else(|| one.branch.clone(), |number| number.to_string())
}

fn to_json(one: &RequestStatus, user: Option<&Label>) -> Value {
    json!({
        "request": one.number, "branch": one.branch, "plan": one.folder,
        "digest": one.digest(), "state": one.state, "standing": one.quorum(),
        "isStandingApproval": matches!(one.subject, RequestSubject::Standing(_)),
        "waitsForYou": user.is_some_and(|user| one.waits_for().contains(user)),
    })
}
