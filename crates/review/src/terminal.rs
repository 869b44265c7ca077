//! Prints statuses, verdicts and diffs for a terminal, and the parts that a review shares with them.
//! Colour never carries meaning on its own.

use countersign_manifest::document::effect::FileChange;
use countersign_plan::diff::Side;
use countersign_policy::verdict::Verdict;
use unicode_width::UnicodeWidthStr as _;

use super::excerpt::Excerpt;
use super::span::Span;
use super::text_diff::{self, DiffLine, FileDiff};
use super::view_model::{FindingView, Page, Quote, StatusSummary};
use super::wrap::{Style, TerminalWriter, Tone};
use super::{Detail, cost, labels, policy_summary, ways_on};

/// Long values stand beside a label of at most this width, and below a wider one.
const MAX_MARGIN_LABEL: usize = 6;

/// Renders diffs of files outside the plan, such as the sources that manifests are built from.
pub fn file_diffs(files: &[FileChange], style: Style) -> String {
    let mut out = TerminalWriter::new(style);
    for file in files {
        file_diff(&mut out, &text_diff::diff_file(file, Span::name(&file.path), Detail::Folded));
    }
    out.finish().trim_end().to_owned() + "\n"
}

/// The output of `status`: state, verdict, approvals and next step. An `apply` in that step gets `options`.
pub fn status(page: &Page<'_>, options: &str, style: Style) -> String {
    let mut brief = page.summary();
    for span in brief.next.iter_mut().flatten() {
        if let Span::Command(command) = span
            && command.starts_with("countersign apply ")
        {
            command.push_str(options);
        }
    }
    let mut sheet = TerminalWriter::new(style);
    title(&mut sheet, &brief);
    let (policies, digest) = (
        page.verdict.map(policy_summary::policies),
        page.verdict.map(policy_summary::policy_digest),
    );
    for line in policies.iter().chain(&brief.status_lines).chain(&digest).chain(&brief.extra_lines)
    {
        sheet.sentence(2, line, 2);
    }
    if let Some(next) = &brief.next {
        sheet.hanging(2, Tone::Plain, "Next: ", &sheet.plain(next), 2);
    }
    sheet.line(&format!("  sha256 {}", brief.digest));
    sheet.finish()
}

/// The output of `policy check`.
pub fn verdict(place: &str, verdict: &Verdict, style: Style) -> String {
    let Verdict { policy, deny, warn, require_approval, rules, cost, .. } = verdict;
    let mut sheet = TerminalWriter::new(style);
    let word = if verdict.passes() { "passes" } else { "DENIED" };
    sheet.line(&format!("{place}: {word} ({rules} policies)"));
    for (word, findings) in [("DENY", deny), ("WARN", warn)] {
        findings.iter().for_each(|one| finding(&mut sheet, 2, &FindingView::new(word, one)));
    }
    for raise in require_approval {
        let mut said = FindingView::new("NEEDS", &raise.finding);
        said.rule.insert(0, Span::text(format!("{} × {}  ", raise.count, raise.role)));
        finding(&mut sheet, 2, &said);
    }
    if verdict.awaits_acceptance() {
        let command = Span::Command(format!("countersign approve {place}"));
        let start = vec![Span::text("Each approver of the highest quorum runs "), command];
        let line = [start, ways_on::and_accepts(&verdict.acceptable), vec![Span::text(".")]];
        sheet.sentence(2, &line.concat(), 2);
    }
    for line in ways_on::settings_edits(verdict) {
        sheet.sentence(2, &line, 2);
    }
    for line in cost.iter().flat_map(cost::lines) {
        sheet.sentence(2, &line, 2);
    }
    sheet.line(&format!("  policy sha256 {policy}"));
    sheet.finish()
}

pub(super) fn title(out: &mut TerminalWriter, brief: &StatusSummary) {
    let StatusSummary { name, environment, states, .. } = brief;
    let mut columns = vec![format!("PLAN {name}"), format!("env {environment}")];
    columns.extend(states.iter().map(|state| out.paint(state.tone(), state.word())));
    out.line(&columns.join("   "));
}

/// A diff under its title, and an empty line.
pub(super) fn file_diff(out: &mut TerminalWriter, diff: &FileDiff) {
    out.sentence(0, &diff.title, 2);
    // Deeper than the marks of rows, so that no line of a file passes for a row.
    diff.lines.iter().for_each(|line| diff_line(out, 4, line));
    out.blank_line();
}

/// `label  old -> new`, `+ label  new` or `- label  old`; on several lines if that is too wide.
pub(super) fn field(
    out: &mut TerminalWriter,
    indent: usize,
    label: &str,
    values: &[Option<Excerpt>; 2],
) {
    let fits = |text: &str| indent + text.width() <= out.width();
    let whole = values.iter().flatten().all(|value| value.whole.is_none());
    let (tone, rows) = match values {
        [Some(old), Some(new)] => {
            let line = format!("{label}  {} -> {}", old.text, new.text);
            let second = format!("{:1$}-> {2}", "", label.width().saturating_sub(1), new.text);
            (
                Tone::Plain,
                if fits(&line) {
                    vec![line]
                } else {
                    vec![format!("{label}  {}", old.text), second]
                },
            )
        }
        [None, Some(new)] => (Tone::Good, vec![format!("+ {label}  {}", new.text)]),
        [Some(old), None] => (Tone::Bad, vec![format!("- {label}  {}", old.text)]),
        [None, None] => return,
    };
    if whole && rows.iter().all(|row| fits(row)) {
        return rows
            .iter()
            .for_each(|row| out.line(&format!("{:indent$}{}", "", out.paint(tone, row))));
    }
    if let [Some(old), Some(new)] = values
        && let step = format!("  {} -> {}", old.text, new.text)
        && whole
        && fits(&step)
    {
        out.hanging(indent, Tone::Plain, "", label, 2);
        return out.line(&format!("{:indent$}{step}", ""));
    }
    // A short label leaves room for the values beside it.
    let mut margin = format!("{:indent$}{label}  ", "");
    if label.width() > MAX_MARGIN_LABEL {
        out.hanging(indent, Tone::Plain, "", label, 2);
        margin = " ".repeat(indent + 2);
    }
    for (side, value) in [Side::Before, Side::After].into_iter().zip(values) {
        let Some(Excerpt { text, whole }) = value else { continue };
        out.diff(&margin, side_tone(side), side.sign(), &format!(" {text}"));
        margin = " ".repeat(margin.width());
        whole.iter().for_each(|whole| out.prefixed(margin.len(), Tone::Faint, "\\ ", "\\ ", whole));
    }
}

pub(super) fn diff_line(out: &mut TerminalWriter, indent: usize, line: &DiffLine) {
    match line {
        DiffLine::Meta(text) => match text.strip_prefix("\\ ") {
            Some(note) => out.prefixed(indent, Tone::Faint, "\\ ", "\\ ", note),
            None => out.prefixed(indent, Tone::Faint, "", "", text),
        },
        DiffLine::Text(side, _, text) => {
            out.diff(&" ".repeat(indent), side_tone(*side), side.sign(), text)
        }
    }
}

fn finding(out: &mut TerminalWriter, indent: usize, finding: &FindingView) {
    let FindingView { word, rule, message } = finding;
    let tone = if *word == "DENY" { Tone::Critical } else { Tone::Warning };
    out.hanging(indent, tone, &format!("{word} "), &out.plain(rule), 5);
    for span in message {
        out.quoted(indent + 5, &span.sanitized(out.detail()));
    }
}

pub(super) fn quote(out: &mut TerminalWriter, indent: usize, quote: &Quote) {
    let Quote { by, lines, more } = quote;
    if let [line] = lines.as_slice() {
        out.sentence(indent, &[Span::text(format!("{by}: ")), Span::Untrusted(line.clone())], 2);
    } else {
        out.hanging(indent, Tone::Plain, "", &format!("{by}:"), 2);
        lines.iter().for_each(|line| out.quoted(indent + 2, &line.sanitized(out.detail())));
    }
    if *more > 0 {
        let more = labels::count(*more as u64, "more line");
        out.text(indent + 2, Tone::Plain, "", &format!("and {more}"));
    }
}

fn side_tone(side: Side) -> Tone {
    match side {
        Side::Both => Tone::Plain,
        Side::Before => Tone::Bad,
        Side::After => Tone::Good,
    }
}
