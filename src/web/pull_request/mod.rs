//! Pull requests in the list, and the page of each. They are read by the code of `approve URL`.

mod decide;

use std::sync::Arc;

use askama::Template;
use countersign_commands::approve::preview::{self, RequestReview};
use countersign_commands::approve::{ListedDecision, RequestVerdict};
use countersign_commands::pull_requests::open_requests::{self, RequestStatus, RequestSubject};
use countersign_commands::{PlanState, Session};
use countersign_core::document::ids::Label;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::html::{self, Html, HtmlOptions};
use countersign_review::sanitize::{TextKind, sanitize};
use countersign_review::{Detail, Page};

pub(super) use self::decide::{approval_form, approve, reject, rejection_form};
use super::Server;
use super::decide::key;
use super::frame::{Reply, Tab};
use super::plan_cache::with_pages;
use super::routes::{Fields, field};

/// A pull request in the list.
#[derive(Debug)]
pub(super) struct RequestRow {
    /// Names it in a link.
    pub(super) query: String,
    pub(super) title: Html,
    pub(super) label: &'static str,
    /// The CSS class of the label.
    pub(super) tone: &'static str,
    pub(super) effect: Html,
    pub(super) verdict: Html,
    pub(super) waits_for_user: bool,
    pub(super) state: PlanState,
    /// What searches are matched against.
    pub(super) search_text: String,
}

/// One row for each pull request, beginning with those that wait for the `user`.
pub(super) fn rows(parts: &[RequestStatus], user: Option<&Label>) -> Vec<RequestRow> {
    let requests = parts.chunk_by(|a, b| (a.number, &a.branch) == (b.number, &b.branch));
    let mut rows = Vec::from_iter(requests.filter_map(|parts| row(parts, user)));
    rows.sort_by_key(|row| !row.waits_for_user);
    rows
}

fn row(parts: &[RequestStatus], user: Option<&Label>) -> Option<RequestRow> {
    // A pull request is ready only if all its parts are.
    let shown = parts.iter().find(|part| part.state != PlanState::Ready).or(parts.first())?;
    let mut pages = Vec::new();
    for part in parts {
        if let RequestSubject::Plan(examined) = &part.subject {
            pages.push(Page::new(examined.plan(), None));
        }
    }
    let name = shown.number.map_or_else(|| shown.branch.clone(), |number| number.to_string());
    let verdict = shown.verdict.as_ref().map(ToString::to_string).unwrap_or_default();
    Some(RequestRow {
        query: query(&name),
        title: Html::text(&shown.title()),
        label: shown.state.label(),
        tone: super::plans::tone_of(shown.state),
        effect: if pages.is_empty() { Html::default() } else { html::lead(&pages) },
        verdict: Html::text(&verdict),
        state: shown.state,
        search_text: format!("{} {verdict}", shown.title()).to_lowercase(),
        waits_for_user: user
            .is_some_and(|user| parts.iter().any(|part| part.waits_for().contains(user))),
    })
}

/// `name=12`, with all but letters and digits escaped.
fn query(name: &str) -> String {
    let escape = |byte: u8| match byte.is_ascii_alphanumeric() {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    format!("name={}", name.bytes().map(escape).collect::<String>())
}

#[derive(Template)]
#[template(path = "web/templates/request.html")]
struct RequestTemplate<'r> {
    title: Html,
    review: &'r RequestReview,
    /// The review with the buttons below its changes, or the buttons alone.
    article: Html,
}

#[derive(Template)]
#[template(path = "web/templates/request_actions.html")]
struct ActionsTemplate<'a> {
    root: &'a str,
    query: String,
    /// Those of the plans that this page shows.
    digests: String,
    /// Whether this user's approval would change anything.
    approves: bool,
    rejects: bool,
    /// Why this user cannot sign.
    no_signer: Option<Html>,
    is_full: bool,
}

fn read(server: &Server, name: &str) -> Result<RequestReview, WorkflowError> {
    let context = server.context();
    let key = key(&context);
    server
        .upstream
        .with_remote(|| preview::review(name, key.as_deref(), &mut Session::silent(&context)))
}

/// The page of one pull request.
pub(super) fn show(server: &Arc<Server>, fields: &Fields) -> Result<Reply, WorkflowError> {
    let name = field(fields, "name");
    let review = read(server, name)?;
    let is_full = !field(fields, "full").is_empty();
    let digests = review.plans.iter().map(|examined| examined.plan().digest().to_string());
    let actions = Html::from_template(&ActionsTemplate {
        root: server.login.root(),
        query: query(name),
        digests: Vec::from_iter(digests).join(","),
        approves: review
            .signer
            .as_ref()
            .is_ok_and(|signer| can_approve(&review, &signer.principal)),
        rejects: review.signer.is_ok() && review.request.merged_onto.is_none(),
        no_signer: review.signer.as_ref().err().map(|error| Html::text(error.message())),
        is_full,
    });
    let article = if review.plans.is_empty() {
        actions
    } else {
        // A plan that has its quorum must not look as if the pull request could be merged.
        let is_rejected = matches!(review.briefing.verdict, Some(RequestVerdict::Rejected(_)));
        let state = is_rejected.then_some(("rejected", "bad"));
        let options = HtmlOptions { rules: &review.rules, actions: &actions, state };
        let detail = if is_full { Detail::Full } else { Detail::Folded };
        with_pages(&review.plans, &server.context(), |pages| html::article(pages, detail, &options))
    };
    let title = title(&review);
    let page = RequestTemplate { title: Html::text(&title), review: &review, article };
    let title = sanitize(&title, TextKind::Value, 100);
    Ok(Reply::new(title, Tab::Plans, Html::from_template(&page)))
}

fn title(review: &RequestReview) -> String {
    format!("Pull request {}", open_requests::title(review.request.number, &review.request.branch))
}

/// The form says why, if this is too hopeful.
fn can_approve(review: &RequestReview, person: &Label) -> bool {
    match &review.briefing.verdict {
        Some(RequestVerdict::NeedsSignatures(demand)) => demand.signers().contains(person),
        Some(RequestVerdict::Rejected(people)) => people.contains(person),
        Some(RequestVerdict::MustBeSplit(_)) => false,
        // After the merge, the review of an emergency may be due.
        None => review.request.merged_onto.is_some(),
    }
}

impl RequestTemplate<'_> {
    fn text(&self, text: &str) -> Html {
        Html::text(text)
    }

    /// Keeps its indentation. The template escapes it.
    fn line(&self, text: &str) -> String {
        sanitize(text, TextKind::Source, usize::MAX)
    }

    fn verdict(&self) -> Option<Html> {
        Some(Html::text(&self.review.briefing.verdict.as_ref()?.to_string()))
    }

    fn decision(&self, decision: &ListedDecision) -> Html {
        Html::text(&decision.to_string())
    }
}
