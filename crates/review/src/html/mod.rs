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

use super::change_review::{PlanStatus, Severity};
use super::lost_comments::LostComments;
use super::span::{Line, Span};
use super::status::State;
use super::view_model::Page;
use super::wrap::Tone;
use super::{ChangeContext, ChangeReview, Detail, change, labels};

pub use document::{SCRIPT, STYLE, document};
pub use history::receipt;
pub use rule_source::PolicySources;
pub use text::Html;

/// The page where a plan is signed repeats this many rows of its review.
const MAX_ROWS_BEFORE_SIGNING: usize = 8;

/// HTML-specific inputs for rendering a [`Page`].
#[derive(Clone, Copy, Debug)]
pub struct HtmlOptions<'e> {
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
    title: Html,
    /// `None` for a change that is only shown.
    plan: Option<SavedPlan<'r>>,
    /// The other plans of the change.
    other_plans: Vec<SavedPlan<'r>>,
    /// The worst class.
    class: Class,
    is_dangerous: bool,
    headline: Html,
    errors: Html,
    findings: Html,
    foot: Html,
    actions: &'r Html,
    /// What follows the buttons, such as the settings that would lift a denial for good.
    remarks: Html,
    changes: Html,
    files: Html,
    graph: Option<Html>,
    cost: Option<Html>,
    notes: Html,
    background: Vec<Html>,
}

/// What the head of a page says about a plan that can be signed.
struct SavedPlan<'p> {
    name: &'p str,
    environment: &'p str,
    /// Each with its CSS class.
    states: Vec<(&'p str, &'p str)>,
    facts: Html,
    /// The part that people compare, and the rest.
    digest: [String; 2],
}

#[derive(Template)]
#[template(path = "headline.html")]
struct HeadlineTemplate<'h> {
    class: Class,
    alarm: Option<&'h str>,
    line: Html,
}

/// Renders the saved plans of a change, with their sources, as one HTML element.
pub fn article(pages: &[Page<'_>], detail: Detail, options: &HtmlOptions<'_>) -> Html {
    let context = ChangeContext { detail, shows_sources: true, ..ChangeContext::default() };
    let title = pages.first().map_or("", |page| page.plan.proposal.name.as_str());
    render(pages, &ChangeReview::new(pages, context), title, options)
}

/// Renders the review of some `pages` as one HTML element. Its head is about the first saved plan.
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
    let remarks = status.map(PlanStatus::closing_lines).unwrap_or_default();

    let (graph, cost) = match pages {
        [page] => {
            let items = change::items(page, &LostComments::default(), detail);
            let cost = page.verdict.and_then(|verdict| verdict.cost.as_ref());
            (
                graph::draw(&page.plan.effect, &items),
                cost.and_then(|cost| cost::render(cost, &items)),
            )
        }
        _ => (None, None),
    };
    Html::from_template(&ReviewTemplate {
        title: Html::text(title),
        plan: status.map(|status| saved_plan(status, options)),
        other_plans: review
            .statuses
            .iter()
            .skip(1)
            .map(|status| saved_plan(status, options))
            .collect(),
        class: worst_class(review),
        is_dangerous: review.headline.alarm.is_some(),
        headline: headline(review),
        errors: Html::join(errors.map(|line| changes::paragraph(&line, detail))),
        findings: Html::join(
            review.findings.iter().map(|finding| changes::finding(finding, options.rules, detail)),
        ),
        foot: Html::join(foot.iter().map(|line| changes::paragraph(line, detail))),
        actions: options.actions,
        remarks: Html::join(remarks.iter().map(|line| changes::paragraph(line, detail))),
        changes: changes::rows(&review.rows, detail),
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
        name: &status.summary.name,
        environment: &status.summary.environment,
        states,
        facts: facts::render(&[std::slice::from_ref(&status.target), &status.facts].concat()),
        digest: [start.to_owned(), rest.to_owned()],
    }
}

/// The line that says what the plans of a change do.
pub fn lead(pages: &[Page<'_>]) -> Html {
    headline(&ChangeReview::new(pages, ChangeContext::default()))
}

/// The start of a review, for the page where it is signed: the worst rows, and every denial.
pub fn before_signing(pages: &[Page<'_>], rules: &PolicySources) -> Html {
    let review = ChangeReview::new(pages, ChangeContext::default());
    let detail = review.context.detail;
    let (worst, others) = review.rows.split_at(review.rows.len().min(MAX_ROWS_BEFORE_SIGNING));
    let mut parts = vec![headline(&review), changes::rows(worst, detail)];
    if !others.is_empty() {
        let count = labels::count(others.len() as u64, "less serious row");
        parts.push(changes::paragraph(&[Span::text(format!("and {count}"))], detail));
    }
    // Other approvers may have accepted a denial already.
    let denials =
        review.findings.iter().filter(|finding| finding.item.severity <= Severity::Accepted);
    parts.extend(denials.map(|finding| changes::finding(finding, rules, detail)));
    Html::join(parts)
}

fn headline(review: &ChangeReview<'_>) -> Html {
    Html::from_template(&HeadlineTemplate {
        class: worst_class(review),
        alarm: review.headline.alarm.as_deref(),
        line: text::line(&review.headline.line, review.context.detail),
    })
}

fn worst_class(review: &ChangeReview<'_>) -> Class {
    review.rows.iter().map(|row| row.description.risk.class).max().unwrap_or(Class::None)
}

/// The CSS class for a state or an outcome.
fn css_class(tone: Tone) -> &'static str {
    match tone {
        Tone::Good => "good",
        Tone::Warning | Tone::Plain | Tone::Faint => "open",
        Tone::Critical | Tone::Bad => "bad",
    }
}

/// The sanitized display name of an object.
fn object_text(id: &ResourceId) -> String {
    Span::Object(id.clone()).sanitized(Detail::Folded)
}
