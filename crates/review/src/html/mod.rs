//! Renders a plan as HTML: a pure function of the plan, the verdict, the approvals and the policy
//! sources. Used both for standalone files and in the local web interface.

mod changes;
mod cost;
mod diff;
mod document;
mod facts;
mod graph;
mod history;
mod rule_source;
mod text;

use askama::Template;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Class;

use super::change_review::PlanStatus;
use super::consequence::{self, Consequence};
use super::lost_comments::LostComments;
use super::span::{Line, Span};
use super::status::State;
use super::view_model::Page;
use super::wrap::Tone;
use super::{ChangeContext, ChangeReview, Detail, change, first_sentence, labels};

pub use document::{SCRIPT, STYLE, document};
pub use history::receipt;
pub use rule_source::PolicySources;
pub use text::Html;

/// Consequences on the page where a plan is signed.
const MAX_SIGNED_CONSEQUENCES: usize = 8;

/// HTML-specific inputs for rendering a [`Page`].
#[derive(Clone, Copy, Debug)]
pub struct HtmlOptions<'e> {
    /// Prefix for anchors, because one document may hold several plans.
    pub id: &'e str,
    /// The policies, to show the rule of a finding.
    pub rules: &'e PolicySources,
    /// Buttons for acting on the plan.
    pub actions: &'e Html,
    /// A state and its CSS class to show in place of the plan's own, as in a list of plans.
    pub state: Option<(&'e str, &'e str)>,
}

#[derive(Template)]
#[template(path = "plan.html")]
struct ReviewTemplate<'r> {
    id: &'r str,
    title: Html,
    /// `None` for a change that is only shown.
    plan: Option<SavedPlan<'r>>,
    /// The worst class.
    class: Class,
    alarm: Option<&'r str>,
    headline: Html,
    errors: Html,
    findings: Html,
    foot: Html,
    actions: &'r Html,
    changes: Html,
    files: Html,
    graph: Option<Html>,
    cost: Option<Html>,
    notes: Html,
    background: Vec<Html>,
}

/// What the head of a page says about a plan that can be signed.
struct SavedPlan<'p> {
    environment: &'p str,
    /// Each with its CSS class.
    states: Vec<(&'p str, &'p str)>,
    facts: Html,
    /// The part that people compare, and the rest.
    digest: [String; 2],
}

#[derive(Template)]
#[template(path = "consequence.html")]
struct ConsequenceTemplate<'c> {
    one: &'c Consequence,
    line: Html,
}

/// Renders a saved plan, with its sources, as one HTML element.
pub fn article(page: &Page<'_>, detail: Detail, options: &HtmlOptions<'_>) -> Html {
    let context = ChangeContext { detail, shows_sources: true, ..ChangeContext::default() };
    let pages = std::slice::from_ref(page);
    render(pages, &ChangeReview::new(pages, context), page.plan.proposal.name.as_str(), options)
}

/// Renders the review of some `pages` as one HTML element. It has the status of the first saved plan.
pub fn render(
    pages: &[Page<'_>],
    review: &ChangeReview<'_>,
    title: &str,
    options: &HtmlOptions<'_>,
) -> Html {
    let detail = review.context.detail;
    let status = review.statuses.first();
    let errors = review.headline.errors.iter().map(|error| error.line());

    let mut foot: Vec<Line> =
        review.omitted.iter().chain(&review.origin).chain(&review.closing).cloned().collect();
    foot.extend(review.unread.iter().map(|unread| unread.line()));
    foot.extend(review.context.gaps.iter().map(|gap| {
        vec![
            Span::text(format!("{}: ", gap.lead)),
            Span::prose(&gap.details),
            Span::text(format!(" {}", gap.advice)),
        ]
    }));
    foot.extend(status.into_iter().flat_map(PlanStatus::closing_lines));

    let (graph, cost) = match pages {
        [page] => {
            let items = change::items_without_fields(page, &LostComments::default(), detail);
            let cost = page.verdict.and_then(|verdict| verdict.cost.as_ref());
            (
                graph::draw(&page.plan.effect, &items, options.id),
                cost.and_then(|cost| cost::render(cost, &items, options.id)),
            )
        }
        _ => (None, None),
    };
    Html::from_template(&ReviewTemplate {
        id: options.id,
        title: Html::text(title),
        plan: status.map(|status| saved_plan(status, options)),
        class: review
            .rows
            .iter()
            .map(|row| row.description.risk.class)
            .max()
            .unwrap_or(Class::None),
        alarm: review.headline.alarm.as_deref(),
        headline: text::line(&review.headline.line, detail),
        errors: Html::join(errors.map(|line| changes::paragraph(&line, detail))),
        findings: Html::join(
            review.findings.iter().map(|finding| changes::finding(finding, options, detail)),
        ),
        foot: Html::join(foot.iter().map(|line| changes::paragraph(line, detail))),
        actions: options.actions,
        changes: changes::rows(&review.rows, options.id, detail),
        files: Html::join(review.sources.iter().map(|diff| changes::lines(diff, detail))),
        graph,
        cost,
        notes: Html::join(review.notes.iter().map(|note| changes::part(&note.part(), detail))),
        background: status
            .map(|status| text::lines(&status.background, detail))
            .unwrap_or_default(),
    })
}

fn saved_plan<'p>(status: &'p PlanStatus, options: &HtmlOptions<'p>) -> SavedPlan<'p> {
    // No status of a list says that the target would not take the plan.
    let own_states = status.summary.states.iter().filter(|state| {
        options.state.is_none() || matches!(state, State::Blocked | State::Incomplete)
    });
    let mut states: Vec<(&str, &str)> =
        own_states.map(|state| (state.word(), css_class(state.tone()))).collect();
    states.extend(options.state);
    let digest = status.summary.digest.to_string();
    let (start, rest) = digest.split_at_checked(8).unwrap_or((&digest, ""));
    SavedPlan {
        environment: &status.summary.environment,
        states,
        facts: facts::render(&status.facts),
        digest: [start.to_owned(), rest.to_owned()],
    }
}

/// The sentence that says what a plan does.
pub fn lead(page: &Page<'_>) -> Html {
    sentence(&first_sentence::lead(page.plan, &page.changes(Detail::Folded).0))
}

/// The worst that a plan does, a sentence each, and a count of the other changes.
pub fn consequences(page: &Page<'_>) -> Html {
    let (items, _) = page.changes(Detail::Folded);
    let worst: Vec<Consequence> = consequence::all(&items).take(MAX_SIGNED_CONSEQUENCES).collect();
    let changes = items.iter().filter(|item| item.has_effect()).count();
    let more = changes - worst.iter().map(|one| one.count).sum::<usize>();
    let more = (more > 0)
        .then(|| Html::text(&format!("and {}", labels::count(more as u64, "more change"))));
    match worst.is_empty() {
        true => sentence(&first_sentence::lead(page.plan, &items)),
        false => Html::join(worst.iter().map(sentence).chain(more)),
    }
}

fn sentence(one: &Consequence) -> Html {
    Html::from_template(&ConsequenceTemplate { one, line: text::line(&one.line, Detail::Folded) })
}

/// The CSS class for a state or an outcome.
fn css_class(tone: Tone) -> &'static str {
    match tone {
        Tone::Good => "good",
        Tone::Warning | Tone::Plain | Tone::Info | Tone::Faint => "open",
        Tone::Critical | Tone::Bad => "bad",
    }
}

/// The sanitized display name of an object.
fn object_text(id: &ResourceId) -> String {
    Span::Object(id.clone()).sanitized(Detail::Folded)
}
