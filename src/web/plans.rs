//! The list of plans, and the page of each.

use std::sync::Arc;

use askama::Template;
use axum::http::StatusCode;

use super::Server;
use super::plan_cache::{Board, Known, Snapshot};
use super::frame::{Reply, Tab, fault};
use super::routes::{Fields, field};
use crate::document::effect::Class;
use crate::document::exit_code::Code;
use crate::document::ids::Label;
use crate::request::News;
use crate::review::html::{self, Extras, Html, Wanted};
use crate::review::{Detail, Page};
use crate::workflow::view::shown;
use crate::workflow::{State, WorkflowError};

/// A plan in the list.
struct Row<'r> {
    name: &'r str,
    state: State,
    environment: String,
    target: String,
    class: Class,
    changes: usize,
    /// Who approved.
    given: Vec<String>,
    /// The missing approvals, and who could give them.
    open: Vec<String>,
    rejected: Vec<String>,
    /// Whether the current user could approve it.
    own: bool,
    next: String,
}

#[derive(Template)]
#[template(path = "web/plans.html")]
struct List<'l> {
    root: &'l str,
    rows: Vec<Row<'l>>,
    unread: &'l [(String, WorkflowError)],
    person: Option<&'l Label>,
    news: Option<News>,
    form: &'l str,
    text: &'l str,
    state: &'l str,
    /// How many there are without the filter.
    all: usize,
}

const STATES: [State; 9] = [
    State::Waiting,
    State::Ready,
    State::Refused,
    State::Stale,
    State::Broken,
    State::Begun,
    State::Applied,
    State::RolledBack,
    State::Abandoned,
];

/// Lists all plans, starting with those that await the current user.
pub(super) fn list(server: &Arc<Server>, fields: &Fields) -> Result<Reply, WorkflowError> {
    let found = Board::look(server)?;
    let (text, state) = (field(fields, "text"), field(fields, "state"));
    let mut rows: Vec<Row<'_>> = found.plans.iter().map(|known| row(known, &found)).collect();
    let words: Vec<String> = text.to_lowercase().split_whitespace().map(str::to_owned).collect();
    rows.retain(|row| {
        let searched = row.searched();
        (state.is_empty() || row.id() == state) && words.iter().all(|word| searched.contains(word))
    });
    let order = |state: State| STATES.iter().position(|one| *one == state);
    rows.sort_by_cached_key(|row| (!row.own, order(row.state), row.name.to_owned()));
    let list = List {
        root: server.door.root(),
        rows,
        unread: &found.unread,
        person: found.person.as_ref(),
        news: server.upstream.news(server),
        form: server.door.form(),
        text,
        state,
        all: found.plans.len(),
    };
    Ok(Reply::new("Plans", Tab::Plans, Html::of(&list)).live(version(server, &found)))
}

/// A version string that changes whenever the list would change.
pub(super) fn version(server: &Arc<Server>, found: &Snapshot) -> String {
    let news = server.upstream.news(server);
    let commit = news.map(|news| news.commit.as_str().to_owned()).unwrap_or_default();
    format!("{}{commit}", found.version)
}

/// Pulls upstream commits and shows the list.
pub(super) fn update(server: &Arc<Server>, fields: &Fields) -> Result<Reply, WorkflowError> {
    server.upstream.update(server)?;
    list(server, fields)
}

fn row<'r>(known: &'r Known, found: &'r Snapshot) -> Row<'r> {
    let status = &known.status;
    let examined = status.examined.as_deref();
    let document = examined.map(|examined| examined.plan().document());
    let standing = examined.and_then(|examined| examined.standing());
    let names = |all: &[Label]| all.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let missing = standing.map(|standing| standing.missing.as_slice()).unwrap_or_default();
    let waits = matches!(status.state, State::Waiting);
    let own = waits
        && found
            .person
            .as_ref()
            .is_some_and(|person| missing.iter().any(|one| one.could.contains(person)));
    Row {
        name: known.name(),
        state: status.state,
        environment: document.map(|plan| plan.proposal.environment.to_string()).unwrap_or_default(),
        target: document.map(|plan| plan.proposal.target.to_string()).unwrap_or_default(),
        class: document
            .and_then(|plan| plan.effect.changes.iter().map(|change| change.class).max())
            .unwrap_or(Class::None),
        changes: document.map_or(0, |plan| plan.effect.changes.len()),
        given: standing
            .map(|standing| standing.counted.iter().map(|one| one.principal.to_string()).collect())
            .unwrap_or_default(),
        open: match waits {
            true => missing
                .iter()
                .map(|one| match one.could.is_empty() {
                    true => format!("{} {}: no eligible approver is left", one.count, one.role),
                    false => format!("{} {}: {}", one.count, one.role, names(&one.could)),
                })
                .collect(),
            false => Vec::new(),
        },
        rejected: standing
            .map(|standing| standing.rejected.iter().map(ToString::to_string).collect())
            .unwrap_or_default(),
        own,
        next: match status.state {
            State::Waiting if own => "read it, and decide".to_owned(),
            State::Waiting => "an approver reads it, and decides".to_owned(),
            State::Applied
            | State::Begun
            | State::RolledBack
            | State::Abandoned
            | State::Ready
            | State::Refused
            | State::Stale
            | State::Broken => status.next.clone(),
        },
    }
}

impl Row<'_> {
    /// The state as `status --state` names it.
    fn id(&self) -> String {
        id(self.state)
    }

    /// The CSS class for its state.
    fn tone(&self) -> &'static str {
        tone(self.state)
    }

    fn searched(&self) -> String {
        let Self { name, environment, target, class, given, open, .. } = self;
        let people = given.iter().chain(open).cloned().collect::<Vec<_>>().join(" ");
        format!("{name} {environment} {target} {class} {people}").to_lowercase()
    }
}

impl List<'_> {
    /// States to choose from.
    fn states(&self) -> Vec<(String, &'static str)> {
        STATES.iter().map(|state| (id(*state), state.word())).collect()
    }

    fn fault(&self, fault: &WorkflowError) -> Html {
        Html::text(fault.message())
    }
}

fn id(state: State) -> String {
    let name = serde_json::to_value(state).unwrap_or_default();
    name.as_str().unwrap_or_default().to_owned()
}

fn tone(state: State) -> &'static str {
    match state {
        State::Refused | State::Broken | State::Begun | State::Abandoned => "bad",
        State::Waiting | State::Stale | State::RolledBack => "open",
        State::Ready | State::Applied => "good",
    }
}

/// The buttons and status notes on a plan's page.
#[derive(Template)]
#[template(path = "web/actions.html")]
struct Actions<'a> {
    root: &'a str,
    name: &'a str,
    digest: String,
    known: &'a Known,
    state: State,
    tone: &'static str,
    refusals: Vec<(Html, Vec<Html>)>,
    approves: bool,
    rejects: bool,
    applies: bool,
}

/// Looks up a plan by name.
pub(super) fn find(found: &Snapshot, plan: &Label) -> Result<Arc<Known>, WorkflowError> {
    if let Some((_, fault)) =
        found.unread.iter().find(|(typed, _)| typed.ends_with(&format!("/{plan}")))
    {
        return Err(fault.clone());
    }
    found.plan(plan).cloned().ok_or_else(|| {
        WorkflowError::new(Code::Error, format!("there is no plan {plan}"))
            .hint("only plans on the checked-out branch are listed")
    })
}

/// The page of one plan.
pub(super) fn one(
    server: &Arc<Server>,
    plan: &Label,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    let found = Board::look(server)?;
    let known = find(&found, plan)?;
    let status = &known.status;
    let Some(examined) = &status.examined else {
        let faults = status.refusals.iter().map(|refusal| fault(refusal, ""));
        let reply = Reply::new(plan.as_str(), Tab::Plans, Html::join(faults));
        return Ok(Reply { status: StatusCode::UNPROCESSABLE_ENTITY, ..reply });
    };
    let full = !field(fields, "full").is_empty();
    let root = server.door.root();
    let body = known.page(if full { "full" } else { "folded" }, || {
        let refusal = |fault: &WorkflowError| {
            let causes = fault.causes().iter().chain(fault.hints());
            (Html::text(fault.message()), causes.map(|text| Html::text(text)).collect())
        };
        // The page already explains refusals in the other states.
        let says = matches!(status.state, State::Stale | State::Broken);
        // Only the person who rejected it can withdraw the rejection, by approving.
        let is_rejected = status.state == State::Refused
            && examined.verdict().is_some_and(|verdict| verdict.passes());
        let actions = Html::of(&Actions {
            root,
            name: known.name(),
            digest: examined.plan().digest().to_string(),
            known: &known,
            state: status.state,
            tone: tone(status.state),
            refusals: status.refusals.iter().filter(|_| says).map(refusal).collect(),
            approves: status.state == State::Waiting || is_rejected,
            rejects: matches!(status.state, State::Waiting | State::Ready),
            applies: server.applies.is_some() && status.state == State::Ready,
        });
        let more = format!("{root}/plans/{plan}/changes");
        let extras = Extras { id: "", rules: &found.rules, actions: &actions, more: Some(&more) };
        let detail = if full { Detail::Full } else { Detail::Folded };
        match status.state {
            // Its approvals have been used, so there is nothing left to decide.
            State::Applied | State::Begun | State::RolledBack | State::Abandoned => {
                html::article(&Page::of(examined.plan(), None), detail, &extras)
            }
            State::Waiting | State::Ready | State::Refused | State::Stale | State::Broken => {
                shown(examined, None, |page| html::article(page, detail, &extras))
            }
        }
    });
    Ok(Reply::new(plan.as_str(), Tab::Plans, body).live(version(server, &found)))
}

/// The details of one change, which a large page leaves out.
pub(super) fn change(
    server: &Arc<Server>,
    plan: &Label,
    number: usize,
) -> Result<Reply, WorkflowError> {
    let found = Board::look(server)?;
    let known = find(&found, plan)?;
    let body = known.listed().and_then(|(listed, effect)| listed.change(effect, number));
    let body = body.ok_or_else(|| {
        WorkflowError::new(Code::Error, format!("plan {plan} has no change {number}"))
    })?;
    #[derive(Template)]
    #[template(path = "web/change.html")]
    struct Alone<'a> {
        root: &'a str,
        plan: &'a Label,
        number: usize,
        body: Html,
    }
    let page = Html::of(&Alone { root: server.door.root(), plan, number, body });
    Ok(Reply::new(format!("{plan} [{number}]"), Tab::Plans, page))
}

/// Lists part of a large plan: one group of changes, or those that match a search.
pub(super) fn changes(
    server: &Arc<Server>,
    plan: &Label,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    let found = Board::look(server)?;
    let known = find(&found, plan)?;
    let root = server.door.root();
    let wanted = match field(fields, "group").parse() {
        Ok(group) => Wanted::Group(group),
        Err(_) => Wanted::Text(field(fields, "text")),
    };
    let from = field(fields, "from").parse().unwrap_or_default();
    let more = format!("{root}/plans/{plan}/changes");
    let rows = known.listed().map(|(listed, _)| listed.some(wanted, from, &more));
    #[derive(Template)]
    #[template(path = "web/changes.html")]
    struct Part<'s> {
        root: &'s str,
        plan: &'s Label,
        text: &'s str,
        rows: Html,
    }
    let text = field(fields, "text");
    let page = Html::of(&Part { root, plan, text, rows: rows.unwrap_or_default() });
    Ok(Reply::new(format!("Changes of {plan}"), Tab::Plans, page))
}

impl Actions<'_> {
    /// When and by whom it was applied, where that is known.
    fn applied(&self) -> Option<String> {
        let status = &self.known.status;
        let by_receipt = status.receipt.as_ref();
        let by_receipt =
            by_receipt.map(|one| format!("by {} at {}", one.principal, one.finished_at));
        by_receipt
            .or_else(|| status.attempt.as_ref().map(|one| format!("begun at {}", one.started_at)))
    }

    /// The next step, unless a button already offers it.
    fn next(&self) -> Html {
        match self.state {
            State::Waiting | State::Stale | State::Broken => Html::default(),
            State::Ready if self.applies => Html::default(),
            State::Applied
            | State::Begun
            | State::RolledBack
            | State::Abandoned
            | State::Ready
            | State::Refused => Html::text(&self.known.status.next),
        }
    }
}
