//! Renders a plan as HTML: a pure function of the plan, the verdict, the approvals and the policy
//! sources. Used both for standalone files and in the local web interface.

mod changes;
mod cost;
mod culprits;
mod diff;
mod document;
mod facts;
mod graph;
mod history;
mod rule_source;
mod text;
mod versions;

use std::sync::Arc;

use askama::Template;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Effect;

use self::changes::Printer;
use super::blocks::{Block, Heading, Review};
use super::change::ChangeItem;
use super::consequence::{self, Consequence};
use super::fold::{self, Room};
use super::plan_texts::PlanTexts;
use super::span::Span;
use super::status::State;
use super::text_diff::DiffSet;
use super::view_model::{Page, PageContent};
use super::wrap::Tone;
use super::{Detail, Style, first_sentence, labels};

pub use document::{SCRIPT, STYLE, document, summary};
pub use history::receipt;
pub use rule_source::PolicySources;
pub use text::Html;

/// Plans with at most this many changes have no lists of names shortened.
const MAX_UNFOLDED_CHANGES: usize = 300;
/// The length of the changes, and of the files, on a folded page. Browsers take seconds to lay out
/// tens of thousands of rows.
const FOLDED_ROWS: usize = 1_500;
/// The length of a plan with more changes than [`FOLDED_ROWS`], which is searched and not read.
const SEARCHED_ROWS: usize = 150;
/// Rows returned by one on-demand request.
const ROWS_PER_FETCH: usize = 200;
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
    /// The URL for fetching omitted changes; `None` if there is no server.
    pub more: Option<&'e str>,
    /// A state and its CSS class to show in place of the plan's own, as in a list of plans.
    pub state: Option<(&'e str, &'e str)>,
}

#[derive(Template)]
#[template(path = "plan.html")]
struct PlanTemplate<'p> {
    id: &'p str,
    content: &'p PageContent,
    states: Vec<(&'p str, &'p str)>,
    consequences: Html,
    facts: Html,
    findings: Html,
    actions: &'p Html,
    digest: [String; 2],
    changes: Html,
    /// The URL for searching, if some changes have no row.
    search: Option<&'p str>,
    files: Html,
    notes: Html,
    graph: Option<Html>,
    cost: Option<Html>,
    foot: Html,
    background: Vec<Html>,
    /// The command that shows everything, if only the page leaves something out.
    full_command: Option<Html>,
}

#[derive(Template)]
#[template(path = "consequence.html")]
struct ConsequenceTemplate<'c> {
    one: &'c Consequence,
    line: Html,
}

fn style(detail: Detail) -> Style {
    Style { width: 120, detail, ..Style::default() }
}

/// The content and its blocks, and the diffs that stand with no change.
fn lay_out(
    page: &Page<'_>,
    texts: &PlanTexts<'_>,
    detail: Detail,
) -> (PageContent, Review, DiffSet) {
    let lists =
        if page.plan.effect.changes.len() <= MAX_UNFOLDED_CHANGES { Detail::Full } else { detail };
    let mut files = texts.of_files();
    let paths = DiffSet { paths: std::mem::take(&mut files.paths), ..DiffSet::default() };
    let mut content = page.content_with(Arc::new(paths), lists);
    if page.folder.is_none() {
        content.folder = format!("plans/{}", content.brief.name);
    }
    // The page has places of its own for these, so they get no blocks.
    let [background, people, overview] =
        [&mut content.background, &mut content.people, &mut content.overview].map(std::mem::take);
    let rows = if content.changes.len() > FOLDED_ROWS { SEARCHED_ROWS } else { FOLDED_ROWS };
    let review = fold::review(&content, Room::new(rows, style(detail)));
    (PageContent { background, people, overview, ..content }, review, files)
}

/// Renders a plan as one HTML element.
pub fn article(page: &Page<'_>, detail: Detail, options: &HtmlOptions<'_>) -> Html {
    let effect = &page.plan.effect;
    let texts = PlanTexts::new(page.plan, detail, None);
    let (content, review, files) = lay_out(page, &texts, detail);
    let printer = Printer::new(&content, effect, &texts, options, style(detail));
    let (files, has_all_files) = fold::other_diffs(&files, Room::new(FOLDED_ROWS, style(detail)));
    let changes = printer.changes(&review.changes);
    let has_groups = review
        .changes
        .iter()
        .any(|block| !matches!(block, Block::Change(one, _) if one.numbers.len() == 1));
    let digest = content.brief.digest.to_string();
    let (start, rest) = digest.split_at_checked(8).unwrap_or((&digest, ""));
    // No status of a list says that the target would not take the plan.
    let own_states = content.brief.states.iter().filter(|state| {
        options.state.is_none() || matches!(state, State::Blocked | State::Incomplete)
    });
    let states = own_states.map(|state| (state.word(), css_class(state.tone())));
    let cost = page.verdict.and_then(|verdict| verdict.cost.as_ref());
    let (consequences, findings): (Vec<_>, Vec<_>) =
        review.head.iter().partition(|block| matches!(block, Block::Consequence(_)));
    Html::from_template(&PlanTemplate {
        id: options.id,
        content: &content,
        states: states.chain(options.state).collect(),
        consequences: printer.blocks(consequences),
        facts: facts::render(&[content.people.as_slice(), &content.overview].concat()),
        findings: printer.blocks(findings),
        actions: options.actions,
        digest: [start.to_owned(), rest.to_owned()],
        changes,
        search: options.more.filter(|_| has_groups),
        files: printer.blocks(&files),
        notes: printer.blocks(&review.notes),
        graph: graph::draw(effect, &content.changes, options.id),
        cost: cost.and_then(|cost| cost::render(cost, &content.changes, options.id)),
        foot: printer.blocks(&review.foot),
        background: text::lines(&content.background, detail),
        full_command: (review.is_complete && (printer.has_omitted.get() || !has_all_files))
            .then(|| text::line(&[content.full_command()], detail)),
    })
}

/// The sentence that says what a plan does.
pub fn lead(page: &Page<'_>) -> Html {
    sentence(&first_sentence::lead(page.plan, &page.changes(Detail::Folded).0))
}

/// The worst that a plan does, a sentence each, and a count of the other changes.
pub fn consequences(page: &Page<'_>) -> Html {
    let (items, _, _) = page.changes(Detail::Folded);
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

/// Selects changes to fetch.
#[derive(Clone, Copy, Debug)]
pub enum ChangeFilter<'w> {
    /// The group at this position of the folded page.
    Group(usize),
    /// Changes that contain all of these words.
    Text(&'w str),
}

/// The changes of a plan, for rendering on demand.
#[derive(Clone, Debug)]
pub struct ChangeList {
    content: PageContent,
    /// The numbers of the changes in each block of the folded page.
    groups: Vec<Vec<usize>>,
}

#[derive(Template)]
#[template(path = "rows.html")]
struct RowsTemplate {
    rows: Html,
    count: usize,
    /// The URL of the next batch, and the number of rows left.
    next: Option<(String, usize)>,
}

impl ChangeList {
    /// Collects the changes of `page`.
    pub fn new(page: &Page<'_>) -> Self {
        let texts = PlanTexts::new(page.plan, Detail::Folded, None);
        let (content, review, _) = lay_out(page, &texts, Detail::Folded);
        let numbers = |block| {
            if let Block::Change(heading, _) = block { heading.numbers } else { Vec::new() }
        };
        Self { content, groups: review.changes.into_iter().map(numbers).collect() }
    }

    fn with_printer<T>(
        &self,
        effect: &Effect,
        more: Option<&str>,
        print: impl FnOnce(&Printer<'_>) -> T,
    ) -> T {
        let (rules, actions) = Default::default();
        let options = HtmlOptions { id: "", rules: &rules, actions: &actions, more, state: None };
        let texts = PlanTexts::of_objects(effect);
        print(&Printer::new(&self.content, effect, &texts, &options, style(Detail::Full)))
    }

    /// Renders the details of one change; `None` if there is no such number.
    pub fn change(&self, effect: &Effect, number: usize) -> Option<Html> {
        let item = self.content.changes.get(number.checked_sub(1)?)?;
        self.with_printer(effect, None, |printer| {
            printer.alone(item).map(|(heading, blocks)| printer.body(item, &heading, &blocks))
        })
    }

    /// Renders a batch of matching rows, starting at `from`. `more` is the URL of the list.
    pub fn render_rows(
        &self,
        effect: &Effect,
        wanted: ChangeFilter<'_>,
        from: usize,
        more: &str,
    ) -> Html {
        let items = &self.content.changes;
        let (all, group): (Vec<&ChangeItem>, _) = match wanted {
            ChangeFilter::Group(position) => {
                let numbers = self.groups.get(position).into_iter().flatten();
                (
                    numbers.filter_map(|number| items.get(number.checked_sub(1)?)).collect(),
                    Some(position),
                )
            }
            ChangeFilter::Text(text) => {
                let words = text.to_lowercase();
                let fits = |item: &&ChangeItem| {
                    let text = search_text(item);
                    words.split_whitespace().all(|word| text.contains(word))
                };
                (items.iter().filter(fits).collect(), None)
            }
        };
        let rows = self.with_printer(effect, Some(more), |printer| {
            let batch = all.iter().skip(from).take(ROWS_PER_FETCH);
            Html::join(batch.map(|item| printer.closed_row(item, &Heading::new(&[item]))))
        });
        let end = from.saturating_add(ROWS_PER_FETCH);
        let next = group
            .filter(|_| all.len() > end)
            .map(|group| (format!("{more}?group={group}&from={end}"), all.len() - end));
        Html::from_template(&RowsTemplate { rows, count: all.len(), next })
    }
}

/// The text that searches are matched against.
fn search_text(item: &ChangeItem) -> String {
    let flags = item.flags.iter().map(|flag| labels::flag_name(*flag));
    let more: Vec<&str> =
        flags.chain(item.fields.iter().map(|field| field.label.as_str())).collect();
    let (class, object) = (item.class_word, object_text(&item.id));
    format!("[{}] {class} {} {object} {}", item.number, item.verb, more.join(" ")).to_lowercase()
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
