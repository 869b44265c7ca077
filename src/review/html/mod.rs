//! Renders a plan as HTML: a pure function of the plan, the verdict, the approvals and the policy
//! sources. Used both for standalone files and in the local web interface.

mod changes;
mod cost;
mod diff;
mod document;
mod graph;
mod history;
mod policies;
mod text;

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;

use super::Detail;
use super::change::Item;
use super::labels;
use super::span::Span;
use super::status::State;
use super::text_diff;
use super::untrusted::Untrusted;
use super::view_model::{Page, Quote, Shown};
use crate::document::effect::{Class, Effect};
use crate::document::ids::ResourceId;

pub use changes::Wanted;
pub use document::{SCRIPT, STYLE, document};
pub use history::receipt;
pub use policies::RuleTexts;
pub use text::Html;

/// Plans with at most this many changes have no lists shortened.
const FEW: usize = 300;
/// Budget for file diffs on a folded page.
const TEXTS: usize = 400_000;
/// Maximum number of file diffs on a folded page.
const FILES: usize = 100;

/// HTML-specific inputs for rendering a [`Page`].
#[derive(Clone, Copy, Debug)]
pub struct Extras<'e> {
    /// Prefix for anchors, because one document may hold several plans.
    pub id: &'e str,
    /// The policies, to show the rule of a finding.
    pub rules: &'e RuleTexts,
    /// Buttons for acting on the plan.
    pub actions: &'e Html,
    /// The URL for fetching omitted changes; `None` if there is no server.
    pub more: Option<&'e str>,
}

/// The number of changes in a class.
struct Count {
    class: Class,
    count: usize,
}

/// A file diff shown separately from the changes.
struct File {
    name: String,
    text: Html,
}

#[derive(Template)]
#[template(path = "plan.html")]
struct Plan<'p> {
    id: &'p str,
    shown: &'p Shown,
    tone: &'static str,
    /// Whether a policy denies the plan; if so, that is shown first.
    denied: bool,
    standing: Vec<Html>,
    next: Option<Html>,
    actions: &'p Html,
    digest: [String; 2],
    counts: Vec<Count>,
    overview: Vec<Html>,
    graph: Option<Html>,
    policies: Option<Html>,
    cost: Option<Html>,
    changes: Html,
    files: Vec<File>,
    /// The number of omitted file diffs.
    more: usize,
    remarks: Vec<Html>,
    quotes: Vec<Html>,
    asked: Html,
    beside: Vec<Html>,
    whole: bool,
    place: &'p str,
}

/// Renders a plan as one HTML element.
pub fn article(page: &Page<'_>, detail: Detail, extras: &Extras<'_>) -> Html {
    let effect = &page.plan.effect;
    let lists = if effect.changes.len() <= FEW { Detail::Full } else { detail };
    let shown = page.shown(lists);
    let lines = |all| text::lines(all, detail);
    let mut placed = BTreeSet::new();
    let (changes, whole) = changes::write(effect, &shown.changes, extras, detail, &mut placed);
    let (files, more) = files(effect, &placed, detail);
    let digest = shown.brief.digest.to_string();
    let (start, rest) = digest.split_at_checked(8).unwrap_or((&digest, ""));
    let mut counts: BTreeMap<Class, usize> = BTreeMap::new();
    shown.changes.iter().for_each(|item| *counts.entry(item.class).or_default() += 1);
    Html::of(&Plan {
        id: extras.id,
        tone: tone(shown.brief.states.first().copied()),
        denied: shown.brief.states.contains(&State::Denied),
        standing: lines(&shown.brief.standing),
        next: shown.brief.next.as_ref().map(|next| text::line(next, detail)),
        actions: extras.actions,
        digest: [start.to_owned(), rest.to_owned()],
        counts: counts.into_iter().rev().map(|(class, count)| Count { class, count }).collect(),
        overview: lines(&shown.overview),
        graph: graph::draw(effect, &shown.changes, extras.id),
        policies: page
            .verdict
            .map(|verdict| policies::write(verdict, &shown.changes, extras.rules, extras.id)),
        cost: page
            .verdict
            .and_then(|verdict| verdict.cost.as_ref())
            .and_then(|cost| cost::write(cost, &shown.changes, extras.id)),
        changes,
        files,
        more,
        remarks: lines(&shown.remarks),
        quotes: shown.quotes.iter().map(quote).collect(),
        asked: text::line(&shown.asked, detail),
        beside: lines(&shown.brief.beside),
        whole: whole && more == 0,
        place: page.place.unwrap_or("PLAN"),
        shown: &shown,
    })
}

/// The changes of a plan, for rendering on demand.
#[derive(Clone, Debug)]
pub struct Listed(Vec<Item>);

impl Listed {
    /// Collects the changes of `page`.
    pub fn of(page: &Page<'_>) -> Self {
        Self(page.changes(Detail::Full).0)
    }

    /// Renders the details of one change; `None` if there is no such number.
    pub fn change(&self, effect: &Effect, number: usize) -> Option<Html> {
        let item = self.0.iter().find(|item| item.number == number)?;
        Some(changes::alone(effect, item))
    }

    /// Renders a batch of matching rows, starting at `from`. `more` is the URL of the list.
    pub fn some(&self, wanted: Wanted<'_>, from: usize, more: &str) -> Html {
        changes::some(&self.0, wanted, from, more)
    }
}

/// Renders the file diffs not shown with a change, and returns how many were omitted.
fn files(effect: &Effect, placed: &BTreeSet<&str>, detail: Detail) -> (Vec<File>, usize) {
    let rest = effect.files.iter().filter(|file| !placed.contains(file.path.as_str()));
    let rest: Vec<_> = rest.collect();
    let mut left = if detail == Detail::Full { usize::MAX } else { TEXTS };
    let mut files = Vec::new();
    for file in rest.iter().take(if detail == Detail::Full { usize::MAX } else { FILES }) {
        let name = Untrusted::name(&file.path).to_string();
        let text = diff::write(&text_diff::of_file(file, detail), &name);
        left = left.saturating_sub(text.len());
        if left == 0 {
            break;
        }
        files.push(File { name, text });
    }
    let more = rest.len() - files.len();
    (files, more)
}

/// The CSS class for a state.
fn tone(state: Option<State>) -> &'static str {
    match state {
        Some(State::Blocked | State::Incomplete | State::Denied | State::Rejected) => "bad",
        Some(State::NotApproved) => "open",
        Some(State::Approved) => "good",
        None => "unknown",
    }
}

/// The sanitized display name of an object.
fn object_text(id: &ResourceId) -> String {
    Span::Object(id.clone()).show(Detail::Folded).text
}

#[derive(Template)]
#[template(path = "quote.html")]
struct Quoted<'q> {
    quote: &'q Quote,
    /// The objects that it applies to, if many share it.
    of: Vec<String>,
}

/// Renders untrusted text, set apart so that it cannot be mistaken for Countersign's own.
fn quote(quote: &Quote) -> Html {
    Html::of(&Quoted { quote, of: quote.of.iter().map(object_text).collect() })
}

impl Plan<'_> {
    fn state(&self, state: &State) -> &'static str {
        tone(Some(*state))
    }
}

impl Count {
    fn word(&self) -> &'static str {
        labels::class(self.class)
    }
}
