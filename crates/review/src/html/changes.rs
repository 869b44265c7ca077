//! Prints the rows, findings and notes of a review as HTML. A row is an element that opens.

use std::collections::BTreeSet;

use askama::Template;
use countersign_manifest::document::effect::Class;

use super::super::Detail;
use super::super::change_review::{Mark, Part, Placed, PolicyFinding, Row, Severity, ShownField};
use super::super::excerpt::Excerpt;
use super::super::labels;
use super::super::span::Span;
use super::super::text_diff::FileDiff;
use super::super::view_model::Quote;
use super::rule_source::{self, SourceLine};
use super::text::{self, Html};
use super::{PolicySources, diff};

/// With more rows than this, only dangerous ones begin open.
const MAX_OPEN_ROWS: usize = 20;

#[derive(Template)]
#[template(path = "row.html")]
struct RowTemplate<'r> {
    class: Class,
    is_dangerous: bool,
    is_open: bool,
    /// The anchors of its changes.
    anchors: Vec<String>,
    mark: &'static str,
    /// What the mark means, for a screen reader.
    action: &'static str,
    word: Option<&'r str>,
    subject: Html,
    places: Html,
    is_blocked: bool,
    /// Each with whether it is dangerous.
    flags: Vec<(&'static str, bool)>,
    effects: Html,
    members: Html,
    parts: Html,
}

#[derive(Template)]
#[template(path = "field.html")]
struct FieldTemplate<'f> {
    label: &'f str,
    /// Each with its changed words marked, and with a note if it is shortened.
    old: Option<(Html, Option<String>)>,
    new: Option<(Html, Option<String>)>,
}

#[derive(Template)]
#[template(path = "quote.html")]
struct QuoteTemplate<'q> {
    quote: &'q Quote,
}

#[derive(Template)]
#[template(path = "finding.html")]
struct FindingTemplate {
    word: &'static str,
    is_denial: bool,
    title: Html,
    message: Html,
    source: Vec<SourceLine>,
}

#[derive(Template)]
#[template(
    source = r#"<div class="field lines"><p class="label">{{ title }}</p>{{ lines }}</div>"#,
    ext = "html"
)]
struct LinesTemplate {
    title: Html,
    lines: Html,
}

#[derive(Template)]
#[template(source = "<p>{{ line }}</p>", ext = "html")]
struct ParagraphTemplate {
    line: Html,
}

/// The rows.
pub(super) fn rows(rows: &[Row], detail: Detail) -> Html {
    // A change may have a row of its own and a shared one. The first gets its anchor.
    let mut anchored = BTreeSet::new();
    let mut printed = Vec::new();
    for row in rows {
        let description = &row.description;
        let risk = &description.risk;
        let numbers = row.numbers.iter().filter(|number| anchored.insert(**number));
        let flags =
            risk.flags.iter().map(|flag| (labels::flag_name(*flag), labels::gravity(*flag) > 0));
        printed.push(Html::from_template(&RowTemplate {
            class: risk.class,
            is_dangerous: risk.is_dangerous(),
            is_open: risk.is_dangerous() || rows.len() <= MAX_OPEN_ROWS,
            anchors: numbers.map(|number| format!("change-{number}")).collect(),
            mark: description.mark.sign(),
            action: match description.mark {
                Mark::Create => "create",
                Mark::Update => "update",
                Mark::Delete => "delete",
                Mark::Replace => "replace",
            },
            word: risk.word,
            subject: text::line(&row.subject, detail),
            places: text::line(&row.places, detail),
            is_blocked: risk.is_blocked,
            flags: flags.collect(),
            effects: text::line(&description.effects.join(&Span::text("; ")), detail),
            members: text::line(&row.members, detail),
            parts: Html::join(description.parts.iter().map(|one| part(one, detail))),
        }));
    }
    Html::join(printed)
}

/// A field, a note or a quotation.
pub(super) fn part(part: &Part, detail: Detail) -> Html {
    match part {
        Part::Note(line) | Part::Counted(line) => paragraph(line, detail),
        Part::Quote(quote) => Html::from_template(&QuoteTemplate { quote }),
        Part::Field(field) => match ShownField::new(field, detail) {
            ShownField::Values(label, values) => values_of_field(&label, values),
            ShownField::Lines(diff) => lines(&diff, detail),
        },
    }
}

pub(super) fn paragraph(line: &[Span], detail: Detail) -> Html {
    Html::from_template(&ParagraphTemplate { line: text::line(line, detail) })
}

/// A diff under its title.
pub(super) fn lines(diff: &FileDiff, detail: Detail) -> Html {
    let title = text::line(&diff.title, detail);
    Html::from_template(&LinesTemplate { title, lines: diff::render(diff) })
}

fn values_of_field(label: &str, [old, new]: [Option<Excerpt>; 2]) -> Html {
    let [marked_old, marked_new] = diff::mark_words(
        old.as_ref().map_or("", |value| value.text.as_str()),
        new.as_ref().map_or("", |value| value.text.as_str()),
    );
    Html::from_template(&FieldTemplate {
        label,
        old: old.map(|value| (marked_old, value.whole)),
        new: new.map(|value| (marked_new, value.whole)),
    })
}

/// A finding, with the lines of its rule.
pub(super) fn finding(
    finding: &Placed<PolicyFinding>,
    rules: &PolicySources,
    detail: Detail,
) -> Html {
    let (file, line) = &finding.item.source;
    Html::from_template(&FindingTemplate {
        word: finding.item.severity.word(),
        is_denial: finding.item.severity == Severity::Denied,
        title: text::line(&finding.title(), detail),
        message: text::line(&finding.item.message, detail),
        source: rule_source::source(rules.get(file).map_or("", String::as_str), *line),
    })
}
