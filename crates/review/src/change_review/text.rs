//! Prints the review of a change for a terminal. Colour never carries meaning on its own.

use unicode_width::UnicodeWidthStr as _;

use super::field_values::ShownField;
use super::findings::{PolicyFinding, Severity};
use super::object::{Mark, Part};
use super::places::Placed;
use super::plan_status::{PlanStatus, StatusLines};
use super::rows::Row;
use super::{ChangeReview, Gap};
use crate::sanitize::sanitize_prose;
use crate::span::{Line, Span, with_cluster_parameter};
use crate::wrap::{Style, TerminalWriter, Tone};
use crate::{Detail, terminal};

/// The indent of what is told about a row.
const DETAIL_INDENT: usize = 6;
/// The indent of a row under that of its release.
const NESTING_INDENT: usize = 4;
/// Separates the columns of the first line of a row.
const COLUMN_GAP: &str = "   ";

impl ChangeReview<'_> {
    /// The review as text.
    pub fn text(&self, style: Style) -> String {
        let mut out = TerminalWriter::new(Style { detail: self.context.detail, ..style });
        out.keeps_long_lines = self.context.keeps_long_lines;
        let alarm = self.headline.alarm.as_deref().unwrap_or_default();
        out.hanging(0, Tone::Critical, alarm, &out.plain(&self.headline.line), 2);
        for error in &self.headline.errors {
            out.sentence(2, &error.line(), 2);
        }
        out.blank_line();

        for row in &self.rows {
            print_row(&mut out, row);
        }
        out.blank_line();

        for diff in &self.sources {
            terminal::file_diff(&mut out, diff);
        }

        for line in self.omitted.iter().chain(&self.origin) {
            out.sentence(0, line, 2);
        }
        for note in &self.notes {
            print_part(&mut out, 0, &note.part());
        }
        for finding in &self.findings {
            print_finding(&mut out, finding);
        }
        for line in &self.closing {
            out.sentence(0, line, 2);
        }
        for unread in &self.unread {
            out.sentence(0, &unread.line(), 2);
        }
        for gap in self.context.gaps {
            out.line(&gap.text());
        }
        out.blank_line();
        print_statuses(&mut out, &self.statuses);

        let text = out.finish().trim_end().to_owned() + "\n";
        match self.context.masker {
            Some(masker) => masker.mask_rendered(&text).to_string(),
            None => text,
        }
    }
}

fn print_statuses(out: &mut TerminalWriter, statuses: &[PlanStatus]) {
    let StatusLines { plans, common } =
        StatusLines::new(statuses, out.reasons() || out.detail() == Detail::Full);
    for (summary, lines) in plans {
        terminal::title(out, summary);
        lines.iter().for_each(|line| out.sentence(0, line, 2));
        out.line(&format!("sha256 {}", summary.digest));
    }
    common.iter().for_each(|line| out.sentence(0, line, 2));
}

fn print_row(out: &mut TerminalWriter, row: &Row) {
    let description = &row.description;
    let tone = match description.mark {
        _ if description.risk.is_dangerous() => Tone::Critical,
        Mark::Create => Tone::Good,
        Mark::Update => Tone::Warning,
        Mark::Delete | Mark::Replace => Tone::Bad,
    };
    let mut columns =
        vec![out.plain(&row.subject), description.risk.tags().join(" "), out.plain(&row.places)];
    columns.retain(|column| !column.is_empty());
    let mut head = columns.join(COLUMN_GAP);

    let mut effects = description.effects.join(&Span::text("; "));
    let mark = format!("{:>3} ", description.mark.sign());
    let indent = if row.is_nested { NESTING_INDENT } else { 0 };
    let with_effects = format!("{head}{COLUMN_GAP}{}", out.plain(&effects));
    if indent + mark.len() + with_effects.width() <= out.width() {
        head = with_effects;
        effects.clear();
    }
    out.hanging(indent, tone, &mark, &head, DETAIL_INDENT + 2);
    for line in [&row.members, &effects].into_iter().filter(|line| !line.is_empty()) {
        out.sentence(indent + DETAIL_INDENT, line, 2);
    }
    for part in &description.parts {
        print_part(out, indent + DETAIL_INDENT, part);
    }
}

fn print_part(out: &mut TerminalWriter, indent: usize, part: &Part) {
    match part {
        Part::Note(line) | Part::Counted(line) => out.sentence(indent, line, 2),
        Part::Quote(quote) => terminal::quote(out, indent, quote),
        Part::Field(field) => match ShownField::new(field, out.detail()) {
            ShownField::Values(label, values) => terminal::field(out, indent, &label, &values),
            ShownField::Lines(diff) => {
                if !diff.title.is_empty() {
                    // Without the sign, the lines could pass for a part of what stays.
                    let sign = field.after.is_none().then(|| Span::text("- "));
                    out.sentence(indent, &[Vec::from_iter(sign), diff.title].concat(), 2);
                }
                diff.lines.iter().for_each(|line| terminal::diff_line(out, indent + 2, line));
            }
        },
    }
}

fn print_finding(out: &mut TerminalWriter, finding: &Placed<PolicyFinding>) {
    let PolicyFinding { severity, message, .. } = &finding.item;
    let tone = if *severity == Severity::Denied { Tone::Critical } else { Tone::Warning };
    let title: Line = finding.title();
    out.hanging(0, tone, severity.word(), &out.plain(&title), 4);
    for span in message {
        out.quoted(2, &span.sanitized(out.detail()));
    }
}

impl Gap {
    /// The gap as text. It is not wrapped, because it may have a command to copy.
    pub fn text(&self) -> String {
        let line =
            format!("{}: {}", self.lead, with_cluster_parameter(sanitize_prose(&self.details)));
        if self.advice.is_empty() { line } else { format!("{line}\n  {}", self.advice) }
    }
}
