//! Prints the review of a change as a comment: one table, with details that fold. Untrusted text
//! goes in code spans or fenced blocks, where it is not interpreted.

use super::field_values::ShownField;
use super::findings::PolicyFinding;
use super::object::Part;
use super::plan_status::StatusLines;
use super::rows::Row;
use super::{ChangeReview, Gap};
use crate::comment::{sentence, table_head, table_row};
use crate::escape::{code_span, longest_run};
use crate::excerpt::Excerpt;
use crate::sanitize::{TextKind, escape_workflow_command, sanitize};
use crate::span::{self, Line, Span};
use crate::text_diff::{DiffLine, FileDiff};
use crate::view_model::StatusSummary;
use crate::{Detail, labels};

/// GitHub allows 65,536 characters, and the poster may add some.
const MAX_COMMENT_BYTES: usize = 60_000;
/// What stands above the table may take this much, and so may each kind of thing below it.
const MAX_SECTION_BYTES: usize = 6_000;
/// The lines of a cell beyond these fold.
const MAX_OPEN_LINES: usize = 4;
/// The details of a gap are cut at this width.
const MAX_GAP_COLUMNS: usize = 400;

/// A row of the table, with and without its details.
struct TableRow {
    brief: String,
    whole: String,
    /// The diffs of texts, which fit no cell.
    diffs: String,
}

impl ChangeReview<'_> {
    /// The review as Markdown. Unless it is full, it fits a comment.
    pub fn markdown(&self) -> String {
        let printer = Printer { detail: self.context.detail };
        let alarm = self.headline.alarm.as_ref().map(|word| format!("⚠️ **{word}**"));
        let mut head = vec![alarm.unwrap_or_default() + &printer.line(&self.headline.line)];
        head.extend(self.headline.errors.iter().map(|error| printer.line(&error.line())));
        let head = printer.paragraphs(head);

        let mut findings = Vec::new();
        for finding in &self.findings {
            let PolicyFinding { severity, message, .. } = &finding.item;
            let mut text = format!("**{}**{}", severity.word(), printer.line(&finding.title()));
            if !message.is_empty() {
                text.push_str(&format!("<br>{}", printer.line(message)));
            }
            findings.push(text);
        }
        let mut notes: Vec<String> =
            self.omitted.iter().chain(&self.origin).map(|line| printer.line(line)).collect();
        notes.extend(self.notes.iter().filter_map(|note| printer.inline(&note.part())));
        let closing = self.closing.iter().map(|line| printer.line(line)).collect();
        let mut gaps: Vec<String> =
            self.unread.iter().map(|unread| printer.line(&unread.line())).collect();
        gaps.extend(self.context.gaps.iter().map(gap));
        let StatusLines { plans, common } = StatusLines::new(&self.statuses, false);
        let mut statuses: Vec<String> =
            plans.iter().map(|(summary, lines)| printer.status(summary, lines)).collect();
        statuses.extend(common.iter().map(|line| printer.line(line)));
        let foot = [findings, notes, closing, gaps, statuses]
            .map(|section| printer.paragraphs(section))
            .concat();

        let room = printer.detail.limit(MAX_COMMENT_BYTES.saturating_sub(head.len() + foot.len()));
        let text = [head, printer.table(&self.rows, room), foot].concat();
        match self.context.masker {
            Some(masker) => masker.mask_rendered(&text).to_string(),
            None => text,
        }
    }
}

#[derive(Clone, Copy)]
struct Printer {
    detail: Detail,
}

impl Printer {
    fn line(self, line: &[Span]) -> String {
        let render = |span: &Span| match span.is_prose() {
            true => format!("“{}”", sentence(&span.sanitized(self.detail))),
            false => span::markdown(std::slice::from_ref(span), self.detail),
        };
        line.iter().map(render).collect()
    }

    fn status(self, summary: &StatusSummary, own_lines: &[Line]) -> String {
        let mut title = format!("Plan {} for {}", code_span(&summary.name), summary.environment);
        title.extend(summary.states.iter().map(|state| format!(" **{}**", state.word())));
        let mut lines = vec![title];
        lines.extend(own_lines.iter().map(|line| self.line(line)));
        lines.push(format!("`sha256 {}`", summary.digest));
        lines.join("<br>")
    }

    /// As many as fit a section, and the count of the others.
    fn paragraphs(self, paragraphs: Vec<String>) -> String {
        let mut text = String::new();
        let mut left_out = 0;
        for paragraph in paragraphs {
            if text.len() + paragraph.len() > self.detail.limit(MAX_SECTION_BYTES) {
                left_out += 1;
            } else {
                text.push_str(&format!("{}\n\n", escape_workflow_command(&paragraph)));
            }
        }
        if left_out > 0 {
            text.push_str(&cut_notice(&labels::count(left_out, "more paragraph")));
        }
        text
    }

    /// The table in at most `room` bytes. The least serious rows lose their details first, and then go.
    fn table(self, rows: &[Row], room: usize) -> String {
        if rows.is_empty() {
            return String::new();
        }
        let has_places = rows.iter().any(|row| !row.places.is_empty());
        let titles: &[&str] =
            if has_places { &["", "Object", "Where", "Change"] } else { &["", "Object", "Change"] };
        let mut table = table_head(titles);
        let rows: Vec<TableRow> = rows.iter().map(|row| self.row(row, has_places)).collect();

        // Half of the room is kept for the details of the worst rows.
        let mut left = room;
        let fits_whole =
            rows.iter().map(|row| row.whole.len() + row.diffs.len()).sum::<usize>() <= room;
        let reserved = if fits_whole { 0 } else { room / 2 };
        let mut listed = Vec::new();
        for row in &rows {
            let Some(rest) =
                left.checked_sub(row.brief.len()).filter(|rest| fits_whole || *rest >= reserved)
            else {
                break;
            };
            left = rest;
            listed.push(row);
        }
        let mut diffs = String::new();
        for row in &listed {
            let more = (row.whole.len() + row.diffs.len()).saturating_sub(row.brief.len());
            if fits_whole || more <= left {
                left = left.saturating_sub(more);
                table.push_str(&row.whole);
                diffs.push_str(&row.diffs);
            } else {
                table.push_str(&row.brief);
            }
        }
        table.push('\n');
        if let left_out @ 1.. = rows.len() - listed.len() {
            table.push_str(&cut_notice(&labels::count(left_out as u64, "less serious row")));
        }
        if !diffs.is_empty() {
            table.push_str(&format!(
                "<details><summary>Changed texts</summary>\n\n{diffs}</details>\n\n"
            ));
        }
        table
    }

    fn row(self, row: &Row, has_places: bool) -> TableRow {
        let description = &row.description;
        let subject = self.line(&row.subject);
        let mut cells = vec![description.mark.word().to_owned(), subject.clone()];
        if has_places {
            cells.push(self.line(&row.places));
        }
        let mut summary: Vec<String> =
            description.risk.tags().iter().map(|tag| format!("**{tag}**")).collect();
        summary.push(self.line(&description.effects.join(&Span::text("; "))));
        let summary = summary.join(" ").trim().to_owned();

        let (mut details, mut diffs) = (Vec::new(), String::new());
        for part in &description.parts {
            details.extend(self.inline(part));
            if let Part::Field(field) = part
                && let ShownField::Lines(diff) = ShownField::new(field, self.detail)
            {
                let title = self.line(&diff.title);
                details.push(format!("{title} (under “Changed texts”)").trim().to_owned());
                diffs.push_str(&format!("{subject} {title}\n{}\n", fenced(&diff, 0)));
            }
        }
        let rest = details.split_off(details.len().min(MAX_OPEN_LINES));
        let mut details = details.join("<br>");
        if !rest.is_empty() {
            details.push_str(&folded(&format!("{} more", rest.len()), &rest.join("<br>")));
        }
        if !row.members.is_empty() {
            details.push_str(&folded("Objects", &self.line(&row.members)));
        }

        let with_last_cell = |details: &str| {
            let lines: Vec<&str> =
                [summary.as_str(), details].into_iter().filter(|line| !line.is_empty()).collect();
            table_row(&[cells.clone(), vec![lines.join("<br>")]].concat())
        };
        let notice = if details.is_empty() { "" } else { "(details cut)" };
        TableRow { brief: with_last_cell(notice), whole: with_last_cell(&details), diffs }
    }

    /// A part on one line; `None` for a text that is compared by line.
    fn inline(self, part: &Part) -> Option<String> {
        match part {
            Part::Note(line) | Part::Counted(line) => Some(self.line(line)),
            Part::Quote(quote) => {
                let mut lines: Vec<String> = quote
                    .lines
                    .iter()
                    .map(|line| self.line(&[Span::Untrusted(line.clone())]))
                    .collect();
                if quote.more > 0 {
                    lines.push(format!("and {}", labels::count(quote.more as u64, "more line")));
                }
                Some(format!("{}: {}", quote.by, lines.join(" / ")))
            }
            Part::Field(view) if view.is_text => None,
            Part::Field(view) => match ShownField::new(view, self.detail) {
                ShownField::Values(label, values) => Some(field(&label, &values)),
                ShownField::Lines(_) => None,
            },
        }
    }
}

fn folded(summary: &str, body: &str) -> String {
    format!("<details><summary>{summary}</summary>{body}</details>")
}

fn cut_notice(what: &str) -> String {
    format!("This comment has no room for {what}. The review in a terminal has everything.\n\n")
}

fn gap(Gap { lead, details, advice }: &Gap) -> String {
    let details = code_span(&sanitize(details, TextKind::Prose, MAX_GAP_COLUMNS));
    format!("**{lead}:** {details}. {advice}").trim_end().to_owned()
}

fn field(label: &str, values: &[Option<Excerpt>; 2]) -> String {
    let shown = values.iter().flatten().map(|Excerpt { text, whole }| {
        code_span(text) + &whole.as_ref().map(|whole| format!(" ({whole})")).unwrap_or_default()
    });
    let word = match values {
        [None, _] => "adds ",
        [_, None] => "removes ",
        [Some(_), Some(_)] => "",
    };
    format!("{word}{}: {}", code_span(label), shown.collect::<Vec<_>>().join(" -> "))
}

fn fenced(diff: &FileDiff, indent: usize) -> String {
    let line = |line: &DiffLine| {
        let line = match line {
            DiffLine::Meta(text) => text.clone(),
            DiffLine::Text(side, _, text) => format!("{}{text}", side.sign()),
        };
        format!("{:indent$}{}\n", "", escape_workflow_command(&line))
    };
    let body: String = diff.lines.iter().map(line).collect();
    // CommonMark 4.5: a block ends at a fence that is at least as long.
    let fence = "`".repeat((longest_run(&body, '`') + 1).max(3));
    format!("{:indent$}{fence}diff\n{body}{:indent$}{fence}\n", "", "")
}
