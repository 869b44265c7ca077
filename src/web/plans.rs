//! The list of plans, and the page of each.

use std::cmp::Reverse;
use std::sync::Arc;

use askama::Template;
use axum::http::StatusCode;
use countersign_commands::{PlanState, PlanStatus};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::instant::Instant;
use countersign_manifest::document::effect::Class;
use countersign_manifest::document::plan::PlanDocument;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::html::{self, Html, HtmlOptions};
use countersign_review::{Detail, Page};

use super::Server;
use super::frame::{Reply, Tab, render_error};
use super::plan_cache::{CachedPlan, PlanCache, Snapshot};
use super::pull_request::RequestRow;
use super::routes::{Fields, field};
use super::upstream::RemoteState;

/// A plan in the list.
struct PlanRow<'r> {
    name: &'r str,
    state: PlanState,
    /// The name of its status, as on its own page.
    label: &'static str,
    /// The CSS class for that.
    tone: &'static str,
    /// Environment and target.
    place: String,
    /// What it does, or why it cannot be read.
    sentence: Html,
    /// Who asked for it, and when.
    origin: String,
    /// Whether the current user could approve it.
    own: bool,
    /// The worst class of its changes.
    class: Class,
    /// What searches are matched against.
    search_text: String,
}

#[derive(Template)]
#[template(path = "web/templates/plans.html")]
struct PlanListTemplate<'l> {
    root: &'l str,
    rows: Vec<PlanRow<'l>>,
    unread: &'l [(String, WorkflowError)],
    person: Option<&'l Label>,
    /// `None` until the remote has answered for the first time.
    remote: Option<&'l RemoteState>,
    requests: Vec<&'l RequestRow>,
    form: &'l str,
    text: &'l str,
    state: &'l str,
    /// How many there are without the filter.
    all: usize,
}

const STATES: [PlanState; 11] = [
    PlanState::Waiting,
    PlanState::Ready,
    PlanState::Frozen,
    PlanState::Refused,
    PlanState::Stale,
    PlanState::Broken,
    PlanState::Begun,
    PlanState::NotReady,
    PlanState::Applied,
    PlanState::RolledBack,
    PlanState::Abandoned,
];

/// Lists all plans, starting with those that await the current user, and among equals with the worst.
pub(super) fn list(server: &Arc<Server>, fields: &Fields) -> Result<Reply, WorkflowError> {
    let found = PlanCache::snapshot(server)?;
    let (text, state) = (field(fields, "text"), field(fields, "state"));
    let now = server.context.now();
    let mut rows: Vec<PlanRow<'_>> =
        found.plans.iter().map(|known| row(known, &found, now)).collect();
    let words: Vec<String> = text.to_lowercase().split_whitespace().map(str::to_owned).collect();
    let is_wanted = |own_state: PlanState, search_text: &str| {
        (state.is_empty() || id(own_state) == state)
            && words.iter().all(|word| search_text.contains(word))
    };
    rows.retain(|row| is_wanted(row.state, &row.search_text));
    let order = |state: PlanState| STATES.iter().position(|one| *one == state);
    rows.sort_by_cached_key(|row| {
        (!row.own, order(row.state), Reverse(row.class), row.name.to_owned())
    });
    let remote = server.upstream.state(server);
    let mut requests = Vec::from_iter(remote.iter().flat_map(|remote| &remote.requests));
    let all = found.plans.len() + requests.len();
    requests.retain(|row| is_wanted(row.state, &row.search_text));
    let list = PlanListTemplate {
        root: server.login.root(),
        rows,
        unread: &found.unread,
        person: found.person.as_ref(),
        remote: remote.as_deref(),
        requests,
        form: server.login.csrf_token(),
        text,
        state,
        all,
    };
    Ok(Reply::new("Plans", Tab::Plans, Html::from_template(&list))
        .with_live_reload(version_of(&found, remote.as_deref())))
}

/// A version string that changes whenever the list would change.
pub(super) fn version(server: &Arc<Server>, found: &Snapshot) -> String {
    version_of(found, server.upstream.state(server).as_deref())
}

fn version_of(found: &Snapshot, remote: Option<&RemoteState>) -> String {
    format!("{}{}", found.version, remote.map_or("", |remote| remote.version.as_str()))
}

/// Pulls upstream commits and shows the list.
pub(super) fn update(server: &Arc<Server>, fields: &Fields) -> Result<Reply, WorkflowError> {
    server.upstream.update(server)?;
    list(server, fields)
}

fn row<'r>(known: &'r CachedPlan, found: &'r Snapshot, now: Instant) -> PlanRow<'r> {
    let status = &known.status;
    let (name, state, label) = (known.name(), status.state, status.label());
    let Some(examined) = status.examined.as_deref() else {
        let sentence =
            status.refusals.first().map(|one| Html::text(one.message())).unwrap_or_default();
        let (place, origin) = Default::default();
        return PlanRow {
            name,
            state,
            label,
            tone: tone(status),
            place,
            sentence,
            origin,
            own: false,
            class: Class::None,
            search_text: name.to_owned(),
        };
    };
    let PlanDocument { proposal, effect, .. } = examined.plan().document();
    let standing = examined.quorum();
    let could: Vec<&Label> =
        standing.into_iter().flat_map(|one| &one.missing).flat_map(|one| &one.could).collect();
    let gave = standing.into_iter().flat_map(|one| &one.counted).map(|one| &one.principal);
    let people: Vec<&str> = could.iter().copied().chain(gave).map(Label::as_str).collect();
    let place = format!("{}, {}", proposal.environment, proposal.target);
    let mut origin = match &proposal.requested_by {
        Some(person) => format!("requested by {person}"),
        None if examined.plan().as_change().is_some() => "the whole pull request".to_owned(),
        None => format!("planned by {}", proposal.planner),
    };
    let search_text =
        format!("{name} {place} {origin} {} {}", effect.worst_class(), people.join(" "));
    origin.extend(
        examined
            .planner_statement()
            .map(|one| format!(" {}", age(now.seconds_since(one.planned_at)))),
    );
    PlanRow {
        name,
        state,
        label,
        tone: tone(status),
        place,
        sentence: known.page("lead", || html::lead(&[Page::new(examined.plan(), None)])),
        origin,
        own: state == PlanState::Waiting
            && found.person.as_ref().is_some_and(|one| could.contains(&one)),
        class: effect.worst_class(),
        search_text,
    }
}

/// `5 minutes ago`
fn age(seconds: i64) -> String {
    let units = [(86_400, "day"), (3_600, "hour"), (60, "minute")];
    match units
        .into_iter()
        .map(|(length, unit)| (seconds / length, unit))
        .find(|(count, _)| *count > 0)
    {
        Some((1, unit)) => format!("1 {unit} ago"),
        Some((count, unit)) => format!("{count} {unit}s ago"),
        None => "just now".to_owned(),
    }
}

impl PlanListTemplate<'_> {
    /// States to choose from.
    fn states(&self) -> Vec<(String, &'static str)> {
        STATES.iter().map(|state| (id(*state), state.label())).collect()
    }

    /// Whether it is known that there is nothing to list.
    fn has_nothing(&self) -> bool {
        self.all == 0 && self.remote.is_some_and(RemoteState::is_empty)
    }

    fn fault(&self, fault: &WorkflowError) -> Html {
        Html::text(fault.message())
    }
}

fn id(state: PlanState) -> String {
    let name = serde_json::to_value(state).unwrap_or_default();
    name.as_str().unwrap_or_default().to_owned()
}

fn tone(status: &PlanStatus) -> &'static str {
    if status.state == PlanState::Waiting && status.is_denied() {
        "bad"
    } else {
        tone_of(status.state)
    }
}

/// The CSS class of a state.
pub(super) fn tone_of(state: PlanState) -> &'static str {
    match state {
        PlanState::Refused
        | PlanState::Broken
        | PlanState::Begun
        | PlanState::NotReady
        | PlanState::Abandoned => "bad",
        PlanState::Waiting | PlanState::Frozen | PlanState::Stale | PlanState::RolledBack => "open",
        PlanState::Ready | PlanState::Applied => "good",
    }
}

/// The buttons and status notes on a plan's page.
#[derive(Template)]
#[template(path = "web/templates/actions.html")]
struct ActionsTemplate<'a> {
    root: &'a str,
    name: &'a str,
    digest: String,
    /// The other plans of the change, as this page shows them.
    others: String,
    known: &'a CachedPlan,
    state: PlanState,
    refusals: Vec<(Html, Vec<Html>)>,
    approves: bool,
    rejects: bool,
    applies: bool,
}

/// Looks up a plan by name.
pub(super) fn find(found: &Snapshot, plan: &Label) -> Result<Arc<CachedPlan>, WorkflowError> {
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
pub(super) fn show_plan(
    server: &Arc<Server>,
    plan: &Label,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    let found = PlanCache::snapshot(server)?;
    let known = find(&found, plan)?;
    let status = &known.status;
    let Some(examined) = &status.examined else {
        let faults = status.refusals.iter().map(|refusal| render_error(refusal, ""));
        let reply = Reply::new(plan.as_str(), Tab::Plans, Html::join(faults));
        return Ok(Reply { status: StatusCode::UNPROCESSABLE_ENTITY, ..reply });
    };
    let full = !field(fields, "full").is_empty();
    let root = server.login.root();
    let change = found.change_of(&known);
    let body = change.render(if full { "full" } else { "folded" }, &server.context(), |pages| {
        let refusal = |fault: &WorkflowError| {
            let causes = fault.causes().iter().chain(fault.hints());
            (Html::text(fault.message()), causes.map(|text| Html::text(text)).collect())
        };
        // The page already explains refusals in the other states.
        let says = matches!(status.state, PlanState::Frozen | PlanState::Stale | PlanState::Broken);
        // Only the person who rejected it can withdraw the rejection, by approving.
        let is_rejected = status.state == PlanState::Refused
            && examined.verdict().is_some_and(|one| one.passes() || one.awaits_acceptance());
        let actions = Html::from_template(&ActionsTemplate {
            root,
            name: known.name(),
            digest: examined.plan().digest().to_string(),
            others: change.others(),
            known: &known,
            state: status.state,
            refusals: status.refusals.iter().filter(|_| says).map(refusal).collect(),
            approves: status.state == PlanState::Waiting || is_rejected,
            rejects: matches!(
                status.state,
                PlanState::Waiting | PlanState::Frozen | PlanState::Ready
            ),
            applies: server.applies.is_some() && status.state == PlanState::Ready,
        });
        let state = Some((status.label(), tone(status)));
        let options = HtmlOptions { rules: &found.rules, actions: &actions, state };
        let detail = if full { Detail::Full } else { Detail::Folded };
        html::article(pages, detail, &options)
    });
    Ok(Reply::new(plan.as_str(), Tab::Plans, body).with_live_reload(version(server, &found)))
}

impl ActionsTemplate<'_> {
    /// When and by whom it was applied, where that is known.
    fn applied(&self) -> Option<String> {
        let status = &self.known.status;
        let by_receipt = status.receipt.as_ref();
        let by_receipt = by_receipt
            .map(|one| format!("Applied with key {} at {}.", one.principal, one.finished_at));
        by_receipt
            .or_else(|| status.attempt.as_ref().map(|one| format!("Begun at {}.", one.started_at)))
    }

    /// The next step, unless a button already offers it.
    fn next(&self) -> Html {
        match self.state {
            PlanState::Waiting | PlanState::Frozen | PlanState::Stale | PlanState::Broken => {
                Html::default()
            }
            PlanState::Ready if self.applies => Html::default(),
            PlanState::Applied
            | PlanState::NotReady
            | PlanState::Begun
            | PlanState::RolledBack
            | PlanState::Abandoned
            | PlanState::Ready
            | PlanState::Refused => Html::text(&self.known.status.next),
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_age_is_told_in_its_largest_unit() {
        let ages = [-5, 59, 60, 7_300, 86_400, 900_000].map(super::age);
        assert_eq!(
            ages,
            ["just now", "just now", "1 minute ago", "2 hours ago", "1 day ago", "10 days ago"]
        );
    }
}
