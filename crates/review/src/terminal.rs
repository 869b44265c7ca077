//! Prints a review for a terminal. Colour never carries meaning on its own, and the digest is always
//! on the last line.

use countersign_manifest::document::effect::{Class, FileChange};
use countersign_plan::diff::Side;
use countersign_policy::verdict::Verdict;
use unicode_width::UnicodeWidthStr as _;

use super::blocks::{Block, Heading, Review};
use super::excerpt::Excerpt;
use super::fold::{self, Room};
use super::identical::EarlierPlans;
use super::span::{Line, Span, list_objects};
use super::text_diff::{self, DiffLine, DiffSet, MAX_DIFFS};
use super::view_model::{FindingView, Page, PageContent, Quote, StatusSummary};
use super::wrap::{Style, TerminalWriter, Tone};
use super::{Detail, consequence, cost, labels, overview, ways_on};

/// Target length of a folded page; exceeded if more changes must be named.
const FOLDED_PAGE_ROWS: usize = 185;
/// The indent of what is told about a change.
const INDENT: usize = 4;
/// Where the verb of a heading begins, unless the numbers before it are long.
const VERB_COLUMN: usize = 16;
/// Long values stand beside a label of at most this width, and below a wider one.
const MAX_MARGIN_LABEL: usize = 6;

/// A page as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TerminalPage {
    /// The text, ending with a line feed.
    pub text: String,
    /// Whether nothing was folded.
    pub is_complete: bool,
}

/// Renders the page for a terminal.
pub fn terminal(page: &Page<'_>, style: Style) -> TerminalPage {
    print_review(&page.content(style.detail), style)
}

/// Renders the page for somebody who is about to sign it, and so needs no next step.
pub fn terminal_for_signing(page: &Page<'_>, style: Style) -> TerminalPage {
    let mut content = page.content(style.detail);
    content.brief.next = None;
    print_review(&content, style)
}

/// Renders several plans. A change that several clusters get is shown once.
pub fn terminal_pages(pages: &[Page<'_>], style: Style) -> String {
    let mut earlier = EarlierPlans::default();
    let print = |page: &Page<'_>| print_review(&earlier.content(page, style.detail), style).text;
    pages.iter().map(print).collect::<Vec<_>>().join("\n")
}

fn print_review(content: &PageContent, style: Style) -> TerminalPage {
    let Review { head, changes, notes, diffs, foot, is_complete } =
        fold::review(content, Room::new(FOLDED_PAGE_ROWS, style));
    let mut out = TerminalWriter::new(style);
    title(&mut out, &content.brief);
    // A review of one change is short enough without gaps.
    let is_kept = |block: &&Block| {
        matches!(block, Block::Change(Heading { action: Some((_, "keep")), .. }, _))
    };
    let has_gaps = changes.iter().filter(|block| !is_kept(block)).count() > 1 || !diffs.is_empty();
    for (section, gap) in [(&head, has_gaps), (&changes, has_gaps), (&notes, !diffs.is_empty())] {
        print(&mut out, 0, section);
        if gap {
            out.blank_line();
        }
    }
    print_apart(&mut out, &diffs);
    print(&mut out, 0, &foot);
    out.line(&format!("sha256 {}", content.brief.digest));
    TerminalPage { text: out.finish(), is_complete }
}

/// Renders diffs of files outside the plan, such as the sources that manifests are built from.
pub fn file_diffs(files: &[FileChange], style: Style) -> String {
    let diff =
        |file: &FileChange| text_diff::diff_file(file, Span::name(&file.path), Detail::Folded);
    let more = files.len().saturating_sub(MAX_DIFFS);
    let set = DiffSet {
        files: files.iter().take(MAX_DIFFS).map(diff).collect(),
        more,
        ..DiffSet::default()
    };
    let mut out = TerminalWriter::new(style);
    print_apart(&mut out, &fold::other_diffs(&set, Room::new(FOLDED_PAGE_ROWS / 2, style)).0);
    out.finish().trim_end().to_owned() + "\n"
}

/// Repeats the dangerous consequences, to end an approver's review; empty if there are none.
pub fn critical_changes(page: &Page<'_>, style: Style) -> String {
    let (items, _, _) = page.changes(Detail::Folded);
    let dangerous = consequence::all(&items).take_while(|one| one.is_dangerous);
    let mut out = TerminalWriter::new(style);
    print(&mut out, 0, &dangerous.map(Block::Consequence).collect::<Vec<_>>());
    out.finish()
}

/// The output of `status`: state, verdict, approvals and next step.
pub fn status(page: &Page<'_>, style: Style) -> String {
    let brief = page.summary();
    let mut sheet = TerminalWriter::new(style);
    title(&mut sheet, &brief);
    let (policies, digest) =
        (page.verdict.map(overview::policies), page.verdict.map(overview::policy_digest));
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

/// The rows that blocks take. It is the measure of space in every format.
pub(super) fn rows(blocks: &[Block], style: Style) -> usize {
    let mut out = TerminalWriter::new(style);
    print(&mut out, 0, blocks);
    out.rows()
}

/// The rows that one line of a diff takes.
pub(super) fn diff_rows(line: &DiffLine, style: Style) -> usize {
    let (DiffLine::Meta(text) | DiffLine::Text(_, _, text)) = line;
    text.width().div_ceil(style.width.saturating_sub(4).max(1)).max(1)
}

fn title(out: &mut TerminalWriter, brief: &StatusSummary) {
    let StatusSummary { name, environment, states, .. } = brief;
    let words: Vec<&str> = states.iter().map(|state| state.word()).collect();
    let painted: Vec<String> =
        states.iter().map(|state| out.paint(state.tone(), state.word())).collect();
    let title = format!("PLAN {name}   env {environment}");
    out.justified(&title, &words.join("   "), &painted.join("   "));
}

fn print_apart(out: &mut TerminalWriter, blocks: &[Block]) {
    for block in blocks.chunks(1) {
        print(out, 0, block);
        out.blank_line();
    }
}

fn print(out: &mut TerminalWriter, indent: usize, blocks: &[Block]) {
    for block in blocks {
        match block {
            Block::Consequence(one) => {
                let is_flag = one.is_dangerous && one.class < Class::Outage;
                let tone = if is_flag { Tone::Critical } else { class_tone(one.class) };
                out.hanging(indent, tone, &one.word, &format!(": {}", out.plain(&one.line)), 2);
            }
            Block::Text(line) => out.sentence(indent, line, 2),
            Block::Facts(lines) => facts(out, indent, lines),
            Block::Finding(one) => finding(out, indent, one),
            Block::Quote(one) => quote(out, indent, one),
            Block::Field(label, values) => field(out, indent, label, values),
            Block::Diff(diff) => {
                out.sentence(indent, &diff.title, 2);
                diff.lines.iter().for_each(|line| diff_line(out, indent + 2, line));
            }
            Block::Names(ids, limit) => {
                out.hanging(indent, Tone::Plain, "", &list_objects(ids, *limit), 2)
            }
            Block::Change(first, body) => {
                heading(out, first);
                print(out, INDENT, body);
            }
        }
    }
}

/// Puts as many whole sentences on a line as fit.
fn facts(out: &mut TerminalWriter, indent: usize, lines: &[Line]) {
    let mut row = Line::new();
    for line in lines {
        if !row.is_empty()
            && indent + out.plain(&row).width() + 1 + out.plain(line).width() > out.width()
        {
            out.sentence(indent, &std::mem::take(&mut row), 2);
        }
        row.extend((!row.is_empty()).then(|| Span::text(" ")));
        row.extend(line.iter().cloned());
    }
    out.sentence(indent, &row, 2);
}

fn heading(out: &mut TerminalWriter, heading: &Heading) {
    let mut text = out.plain(&heading.subject);
    text.extend(heading.state.map(|state| format!("  {state}")));
    text.extend(heading.flags.iter().map(|flag| format!("  [{}]", labels::flag_name(*flag))));
    text.extend(heading.file.iter().map(|file| format!("  in {}", file.sanitized(out.detail()))));
    match heading.action {
        Some((class, verb)) => {
            let lead = format!("{} {}", heading.number(), heading.class_word);
            let gap = " ".repeat(VERB_COLUMN.saturating_sub(lead.len()).max(1));
            out.hanging(0, class_tone(class), &lead, &format!("{gap}{verb:<8} {text}"), INDENT + 2);
        }
        None => out.hanging(0, Tone::Plain, "", &text, INDENT + 2),
    }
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
    let FindingView { word, rule, message, source: _ } = finding;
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

fn class_tone(class: Class) -> Tone {
    match class {
        Class::DataLoss => Tone::Critical,
        Class::Outage => Tone::Bad,
        Class::Disruptive => Tone::Warning,
        Class::Mutating => Tone::Info,
        Class::Additive => Tone::Good,
        Class::None => Tone::Faint,
    }
}
