//! Prints blocks as HTML. A change is a row that opens; what a large page leaves out is fetched.

use std::cell::Cell;

use askama::Template;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::Effect;

use super::super::blocks::{self, Block, Extent, Heading};
use super::super::change::ChangeItem;
use super::super::excerpt::Excerpt;
use super::super::plan_texts::PlanTexts;
use super::super::span::{Span, list_objects};
use super::super::text_diff::FileDiff;
use super::super::view_model::{FindingView, PageContent};
use super::super::{Detail, Style, entries, labels};
use super::rule_source::{self, SourceLine};
use super::text::{self, Html};
use super::versions::{self, Step};
use super::{HtmlOptions, culprits, diff};

/// Budget for the texts of objects on a folded page.
const MAX_TEXT_BYTES: usize = 600_000;
/// A group of at most this many changes has a row for each.
const MAX_GROUP_ROWS: usize = 25;
/// With more rows than this, only dangerous ones begin open.
const MAX_OPEN_ROWS: usize = 20;
/// A longer text of a new object begins closed.
const MAX_OPEN_LINES: usize = 40;
/// In a plan with more changes than this, what is new and harmless begins closed.
const MAX_OPEN_CREATIONS: usize = 3;
/// Names in a group whose rows can be fetched.
const MAX_FETCHABLE_NAMES: usize = 30;

/// Prints the blocks of one plan.
pub(super) struct Printer<'p> {
    content: &'p PageContent,
    effect: &'p Effect,
    texts: &'p PlanTexts<'p>,
    options: &'p HtmlOptions<'p>,
    style: Style,
    /// What is left of [`MAX_TEXT_BYTES`].
    budget: Cell<usize>,
    /// Whether a text or row was left out.
    pub(super) has_omitted: Cell<bool>,
}

#[derive(Template)]
#[template(path = "block.html")]
struct BlockTemplate<'b> {
    block: &'b Block,
    printer: &'b Printer<'b>,
}

#[derive(Template)]
#[template(path = "row.html")]
struct RowTemplate<'r> {
    heading: &'r Heading,
    /// The versions to show while it is closed, and how many other fields change.
    steps: (Vec<Step>, usize),
    /// Its anchor; empty for none.
    anchor: String,
    open: bool,
    body: Html,
    /// The rows of a small group.
    rows: Html,
    /// The URL from which the rest is fetched.
    fetch: Option<String>,
}

#[derive(Default, Template)]
#[template(path = "body.html")]
struct BodyTemplate<'b> {
    blocks: Html,
    /// The lines that make a new object dangerous.
    culprits: Option<Html>,
    /// The title and diff of a new or deleted object, and whether it begins open.
    text: Option<(Html, Html, bool)>,
    /// The diff that the reader can have in place of the fields.
    alternative: Option<Html>,
    reasons: Vec<Html>,
    flags: Vec<&'b str>,
    /// The URL of the whole change, if this is less.
    whole: Option<String>,
}

impl<'p> Printer<'p> {
    pub(super) fn new(
        content: &'p PageContent,
        effect: &'p Effect,
        texts: &'p PlanTexts<'p>,
        options: &'p HtmlOptions<'p>,
        style: Style,
    ) -> Self {
        let budget = Cell::new(style.detail.limit(MAX_TEXT_BYTES));
        Self { content, effect, texts, options, style, budget, has_omitted: Cell::new(false) }
    }

    /// Blocks other than changes.
    pub(super) fn blocks<'b>(&self, blocks: impl IntoIterator<Item = &'b Block>) -> Html {
        Html::join(
            blocks
                .into_iter()
                .map(|block| Html::from_template(&BlockTemplate { block, printer: self })),
        )
    }

    /// The changes. The position of a group among them is what fetches its rows.
    pub(super) fn changes(&self, blocks: &[Block]) -> Html {
        Html::join(blocks.iter().enumerate().map(|(position, block)| {
            let Block::Change(heading, body) = block else { return self.blocks([block]) };
            // A page on which all is closed would name nothing.
            let is_routine =
                blocks.len() > 1 && self.members(heading).iter().all(|item| self.is_routine(item));
            let open = (blocks.len() <= MAX_OPEN_ROWS && !is_routine)
                || heading.is_dangerous
                || heading.state.is_some()
                || self.members(heading).iter().any(|item| item.is_denied());
            match self.item(heading.numbers.first()).filter(|_| heading.numbers.len() == 1) {
                Some(item) if heading.is_folded && body.is_empty() => {
                    self.closed_row(item, heading)
                }
                Some(item) => self.row(item, heading, body, open),
                None => self.group(position, heading, body, open),
            }
        }))
    }

    fn item(&self, number: Option<&usize>) -> Option<&'p ChangeItem> {
        self.content.changes.get(number?.checked_sub(1)?)
    }

    fn members(&self, heading: &Heading) -> Vec<&'p ChangeItem> {
        heading.numbers.iter().filter_map(|number| self.item(Some(number))).collect()
    }

    /// Whether it is one of many changes, and only adds an object that no policy remarks on.
    fn is_routine(&self, item: &ChangeItem) -> bool {
        self.has_many_changes() && item.action == "create" && item.said.is_empty()
    }

    fn has_many_changes(&self) -> bool {
        self.content.changes.len() > MAX_OPEN_CREATIONS
    }

    /// A closed row with nothing in it.
    fn empty_row<'h>(&self, heading: &'h Heading) -> RowTemplate<'h> {
        let (anchor, open, body, rows, fetch) = Default::default();
        let members = self.members(heading);
        let steps = match heading.action {
            Some(_) => versions::of_changes(&members),
            None => versions::of_shared_fields(&members),
        };
        RowTemplate { heading, steps, anchor, open, body, rows, fetch }
    }

    fn row(&self, item: &ChangeItem, heading: &Heading, body: &[Block], open: bool) -> Html {
        let anchor = format!("{}change-{}", self.options.id, item.number);
        let body = self.body(item, heading, body);
        Html::from_template(&RowTemplate { anchor, open, body, ..self.empty_row(heading) })
    }

    /// A row whose body is fetched when it is opened.
    pub(super) fn closed_row(&self, item: &ChangeItem, heading: &Heading) -> Html {
        let fetch = self.options.more.map(|more| format!("{more}/{}", item.number));
        Html::from_template(&RowTemplate { fetch, ..self.empty_row(heading) })
    }

    fn group(&self, position: usize, heading: &Heading, body: &[Block], open: bool) -> Html {
        let has_rows = heading.action.is_some()
            && heading.numbers.len() <= MAX_GROUP_ROWS
            && !heading.is_folded;
        self.has_omitted.set(self.has_omitted.get() || (!has_rows && heading.action.is_some()));
        let row = |number| {
            let (item, (heading, body)) =
                self.item(Some(number)).and_then(|item| Some((item, self.alone(item)?)))?;
            Some(self.row(item, &heading, &body, false))
        };
        let is_flagged =
            heading.is_dangerous || !heading.flags.is_empty() || heading.state.is_some();
        let shown = body.iter().filter_map(|block| match (block, self.options.more) {
            (Block::Names(..), _) if has_rows => None,
            (Block::Names(ids, _), Some(_)) if !is_flagged => {
                Some(Block::Names(ids.clone(), MAX_FETCHABLE_NAMES))
            }
            (Block::Names(ids, _), _) => Some(Block::Names(ids.clone(), usize::MAX)),
            _ => Some(block.clone()),
        });
        let blocks = self.blocks(&shown.collect::<Vec<_>>());
        let body = BodyTemplate { blocks, ..BodyTemplate::default() };
        Html::from_template(&RowTemplate {
            open,
            body: Html::from_template(&body),
            rows: Html::join(heading.numbers.iter().filter(|_| has_rows).filter_map(row)),
            fetch: self
                .options
                .more
                .filter(|_| !has_rows)
                .map(|more| format!("{more}?group={position}")),
            ..self.empty_row(heading)
        })
    }

    /// The heading and blocks of a change, as if it shared nothing with others.
    pub(super) fn alone(&self, item: &ChangeItem) -> Option<(Heading, Vec<Block>)> {
        let entry = entries::entries(std::slice::from_ref(item), Detail::Full).pop()?;
        let (block, _) = blocks::change(&entry, self.content, Extent::ALL, 0, self.style);
        if let Block::Change(heading, body) = block { Some((heading, body)) } else { None }
    }

    /// What an open row shows.
    pub(super) fn body(&self, item: &ChangeItem, heading: &Heading, blocks: &[Block]) -> Html {
        let change = self.effect.changes.get(item.index);
        let tells_more = change.is_some_and(|change| self.texts.tells_more(item.index, change));
        let diff = (self.budget.get() > 0).then(|| self.texts.of_change(item.index)).flatten();
        let text = diff.as_ref().map(|diff| (diff, diff::render(diff)));
        self.budget
            .set(self.budget.get().saturating_sub(text.as_ref().map_or(0, |(_, html)| html.len())));
        let text = text.filter(|_| self.budget.get() > 0);
        let is_less =
            tells_more && (self.budget.get() == 0 || diff.as_ref().is_some_and(|diff| diff.cut));
        self.has_omitted.set(self.has_omitted.get() || is_less);
        let culprits =
            change.filter(|_| diff.is_some()).and_then(|change| culprits::lines(item, change));
        let is_open = |diff: &FileDiff| {
            let is_short = diff.lines.len() <= MAX_OPEN_LINES;
            // The text of a file is all that is known about it.
            let is_new_object = item.action == "create" && item.id.group != edited_file::GROUP;
            if is_new_object {
                let matters = item.is_dangerous() || item.is_denied() || !self.has_many_changes();
                culprits.is_none() && is_short && matters
            } else {
                item.action != "delete" && (is_short || item.is_dangerous())
            }
        };
        let (text, alternative) = match tells_more {
            true => (text.map(|(diff, html)| (self.line(&diff.title), html, is_open(diff))), None),
            false => (None, text.map(|(_, html)| html)),
        };
        Html::from_template(&BodyTemplate {
            blocks: self.blocks(blocks),
            culprits: culprits.as_ref().map(diff::render),
            text,
            alternative,
            reasons: text::lines(&item.reasons, self.style.detail),
            flags: item.flags.iter().map(|flag| labels::flag(*flag)).collect(),
            whole: self
                .options
                .more
                .filter(|_| is_less || heading.is_folded)
                .map(|more| format!("{more}/{}", item.number)),
        })
    }

    fn line(&self, line: &[Span]) -> Html {
        text::line(line, self.style.detail)
    }

    fn source(&self, finding: &FindingView) -> Vec<SourceLine> {
        let (file, line) = &finding.source;
        rule_source::source(self.options.rules.get(file).map_or("", String::as_str), *line)
    }
}

impl BlockTemplate<'_> {
    fn names(&self, ids: &[ResourceId], limit: &usize) -> String {
        list_objects(ids, *limit)
    }

    /// Both values with their changed words marked, and the note on each that is shortened.
    fn values(&self, values: &[Option<Excerpt>; 2]) -> [Option<(Html, Option<String>)>; 2] {
        let [old, new] =
            values.each_ref().map(|value| value.as_ref().map(|value| value.text.as_str()));
        let marked = diff::mark_words(old.unwrap_or_default(), new.unwrap_or_default());
        let ([old, new], [before, after]) = (values, marked);
        [(old, before), (new, after)]
            .map(|(value, html)| value.as_ref().map(|value| (html, value.whole.clone())))
    }
}

impl RowTemplate<'_> {
    fn line(&self, line: &[Span]) -> Html {
        text::line(line, Detail::Folded)
    }

    fn file(&self) -> Option<Html> {
        self.heading.file.as_ref().map(|file| self.line(std::slice::from_ref(file)))
    }

    fn flags(&self) -> Vec<(&'static str, bool)> {
        let flags = self.heading.flags.iter();
        flags.map(|flag| (labels::flag_name(*flag), labels::grave_flag([flag]).is_some())).collect()
    }
}
