//! Prints reviews as one Markdown document, for a pull request comment. Untrusted text goes in code
//! spans or fenced blocks, where it is not interpreted.

use countersign_project::custody::masked::{Masked, Masker};

use super::blocks::{Block, Heading, Review};
use super::comment::{sentence, table_head, table_row};
use super::escape::{code_span, longest_run};
use super::excerpt::Excerpt;
use super::fold::{self, Room};
use super::identical::EarlierPlans;
use super::sanitize::escape_workflow_command;
use super::span::{self, Span, list_objects};
use super::status::State;
use super::text_diff::{DiffLine, FileDiff};
use super::view_model::{Page, PageContent, StatusSummary};
use super::{Detail, Prerendered, Style, labels};

/// Budget for a folded document. GitHub allows 65,536 characters, and the poster may add some.
const MAX_COMMENT_BYTES: usize = 60_000;
/// With less space than this, a plan gets one line.
const MIN_SECTION_BYTES: usize = 3_000;
/// With less space than this, the remaining plans are only counted.
const MIN_LINE_BYTES: usize = 400;
/// A number of rows that would have to be shorter than this is not tried.
const MIN_ROW_BYTES: usize = 30;
/// Rows, and names per group of critical changes, tried in order until a plan fits.
const ROOMS: [(usize, usize); 6] =
    [(700, usize::MAX), (350, usize::MAX), (150, usize::MAX), (60, usize::MAX), (60, 100), (30, 6)];

/// All pages in one document, in the order given, without secrets.
pub fn markdown(pages: &[Page<'_>], detail: Detail, masker: &Masker) -> Masked {
    document(pages, Printer { detail, is_comment: false }, masker, |_, _| {})
}

/// The plans in the comment of the check, which itself says who signs and whether to merge.
pub fn markdown_of_check(pages: &[Page<'_>], is_mergeable: bool, masker: &Masker) -> Masked {
    let printer = Printer { detail: Detail::Folded, is_comment: true };
    document(pages, printer, masker, |page, brief| {
        if is_mergeable {
            return;
        }
        // An approved plan does not make its request mergeable, and must not look as if it did.
        brief.states.retain(|state| !matches!(state, State::Approved | State::NotApproved));
        let awaits_acceptance = page.verdict.is_some_and(|verdict| verdict.awaits_acceptance());
        if brief.states.is_empty() && !awaits_acceptance {
            brief.next = None;
        }
    })
}

/// `adapt` edits the status of each page.
fn document(
    pages: &[Page<'_>],
    printer: Printer,
    masker: &Masker,
    adapt: impl Fn(&Page<'_>, &mut StatusSummary),
) -> Masked {
    let detail = printer.detail;
    let mut out = String::new();
    if pages.len() > 1 {
        out.push_str(&format!("# {}\n\n", labels::count(pages.len() as u64, "plan")));
    }
    let mut earlier = EarlierPlans::default();
    for (done, page) in pages.iter().enumerate() {
        let all = MAX_COMMENT_BYTES.saturating_sub(out.len());
        let share = detail.limit(all / (pages.len() - done));
        if share >= MIN_SECTION_BYTES {
            let masked = Prerendered::masked(page.plan, detail, masker);
            let mut content =
                earlier.content(&Page { prerendered: Some(&masked), ..*page }, detail);
            adapt(page, &mut content.brief);
            out.push_str(&section(&content, printer, share));
        } else if all >= MIN_LINE_BYTES {
            let class = labels::class(page.plan.effect.worst_class());
            let mut brief = page.summary();
            adapt(page, &mut brief);
            out.push_str(&format!("- {}: {class}\n", title(&brief)));
        } else {
            out.push_str(&format!(
                "- and {}\n",
                labels::count((pages.len() - done) as u64, "more plan")
            ));
            break;
        }
    }
    masker.mask_rendered(&out)
}

fn title(brief: &StatusSummary) -> String {
    let states: Vec<String> = brief.states.iter().map(|s| format!(" **{}**", s.word())).collect();
    format!("Plan {} for {}{}", code_span(&brief.name), brief.environment, states.join(""))
}

/// One plan in at most `bytes`.
fn section(content: &PageContent, printer: Printer, bytes: usize) -> String {
    let detail = printer.detail;
    let style = Style { width: 100, detail, ..Style::default() };
    let start = format!("## {}\n\n", title(&content.brief));
    let end = format!("`sha256 {}`\n\n", content.brief.digest);
    let bytes = bytes.saturating_sub(start.len() + end.len());
    let mut pieces = Vec::new();
    for (rows, critical_names) in
        ROOMS.into_iter().filter(|(rows, _)| rows * MIN_ROW_BYTES <= bytes)
    {
        let review = fold::review(content, Room { critical_names, ..Room::new(rows, style) });
        pieces = printer.review(&review);
        if pieces.iter().map(String::len).sum::<usize>() <= bytes {
            return [start, pieces.concat(), end].concat();
        }
    }
    // Single blocks are too long. Those that fit are kept.
    let command = content.full_command();
    let notice = format!(
        "\nThis is not everything: {} shows the rest.\n\n",
        span::markdown(&[command], detail)
    );
    let mut left = bytes.saturating_sub(notice.len());
    pieces.retain(|piece| left.checked_sub(piece.len()).map(|rest| left = rest).is_some());
    [start, pieces.concat(), notice, end].concat()
}

#[derive(Clone, Copy)]
struct Printer {
    detail: Detail,
    /// Whether changes are a table, and untrusted sentences are quoted text in place of code.
    is_comment: bool,
}

impl Printer {
    /// The text in pieces, each of which is valid without the others.
    fn review(&self, review: &Review) -> Vec<String> {
        let Review { head, changes, notes, diffs, foot, is_complete: _ } = review;
        let paragraph = |block: &Block| self.block(block, "") + "\n";
        let mut pieces: Vec<String> = head.iter().map(paragraph).collect();
        if self.is_comment {
            pieces.extend(self.table(changes));
        } else {
            pieces.extend(changes.iter().map(|block| self.block(block, "- ")));
        }
        pieces.extend((!changes.is_empty()).then(|| "\n".to_owned()));
        pieces.extend(notes.iter().map(paragraph));
        let count = diffs.iter().filter(|block| matches!(block, Block::Diff(_))).count();
        let texts: String = diffs.iter().map(paragraph).collect();
        pieces.push(match count {
            0 => texts,
            _ => format!(
                "<details><summary>{}</summary>\n\n{texts}</details>\n\n",
                labels::count(count as u64, "diff")
            ),
        });
        pieces.extend(foot.iter().map(paragraph));
        pieces
    }

    fn line(&self, line: &[Span]) -> String {
        let render = |span: &Span| {
            if self.is_comment && span.is_prose() {
                return format!("“{}”", sentence(&span.sanitized(self.detail)));
            }
            span::markdown(std::slice::from_ref(span), self.detail)
        };
        line.iter().map(render).collect()
    }

    /// A row for each change. What fits no cell, such as a diff, follows the table.
    fn table(&self, changes: &[Block]) -> Vec<String> {
        let (mut rows, mut below) = (Vec::new(), Vec::new());
        for block in changes {
            let Block::Change(heading, body) = block else {
                below.push(format!("\n{}", self.block(block, "")));
                continue;
            };
            let mut details = Vec::new();
            for part in body {
                let text = self.block(part, "");
                if text.trim_end().contains('\n') {
                    below.push(format!("\n{} {text}", heading.number()));
                } else {
                    details.push(text.trim_end().to_owned());
                }
            }
            let (number, class) = match heading.action {
                Some((_, verb)) => (heading.number(), format!("**{}** {verb}", heading.class_word)),
                None => Default::default(),
            };
            let object = self.heading(&Heading { action: None, ..heading.clone() });
            let cells =
                [number, class, escape_workflow_command(&object).to_string(), details.join("<br>")];
            rows.push(table_row(&cells));
        }
        let head = (!rows.is_empty()).then(|| table_head(&["", "Change", "Object", "Details"]));
        head.into_iter().chain(rows).chain(below).collect()
    }

    /// A block that begins with `marker`, such as that of a list item.
    fn block(&self, block: &Block, marker: &str) -> String {
        let mut below = String::new();
        let line = match block {
            Block::Consequence(one) => {
                let sign = if one.is_dangerous { "⚠️ " } else { "" };
                format!("{sign}**{}:** {}", one.word, self.line(&one.line))
            }
            Block::Text(line) => self.line(line),
            Block::Facts(lines) => {
                lines.iter().map(|line| self.line(line)).collect::<Vec<_>>().join(" ")
            }
            Block::Finding(one) => {
                let colon = if one.message.is_empty() { "" } else { ": " };
                format!(
                    "**{}** {}{colon}{}",
                    one.word,
                    self.line(&one.rule),
                    self.line(&one.message)
                )
            }
            Block::Quote(one) => {
                let lines =
                    one.lines.iter().map(|line| self.line(&[Span::Untrusted(line.clone())]));
                let more = (one.more > 0)
                    .then(|| format!("and {}", labels::count(one.more as u64, "more line")));
                format!("{}: {}", one.by, lines.chain(more).collect::<Vec<_>>().join(" / "))
            }
            Block::Field(label, values) => field(label, values),
            Block::Diff(diff) => {
                below = fenced(diff, marker.len());
                self.line(&diff.title)
            }
            Block::Names(ids, limit) => code_span(&list_objects(ids, *limit)),
            Block::Change(heading, body) => {
                below = body.iter().map(|block| self.block(block, "  - ")).collect();
                self.heading(heading)
            }
        };
        format!("{marker}{}\n{below}", escape_workflow_command(&line))
    }

    fn heading(&self, heading: &Heading) -> String {
        let action = heading
            .action
            .map(|(_, verb)| format!("{} **{}** {verb} ", heading.number(), heading.class_word));
        let mut line = action.unwrap_or_default() + &self.line(&heading.subject);
        line.extend(heading.state.map(|state| format!(" **{state}**")));
        line.extend(
            heading.flags.iter().map(|flag| format!(" **[{}]**", labels::flag_name(*flag))),
        );
        line.extend(
            heading
                .file
                .iter()
                .map(|file| format!(" in {}", self.line(std::slice::from_ref(file)))),
        );
        line
    }
}

pub(super) fn field(label: &str, values: &[Option<Excerpt>; 2]) -> String {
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

pub(super) fn fenced(diff: &FileDiff, indent: usize) -> String {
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
