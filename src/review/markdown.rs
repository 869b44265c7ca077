//! Renders plans as one Markdown document, for a pull request comment. Untrusted text goes in code
//! spans or fenced blocks, where it is not interpreted.

mod changes;
mod diffs;

use super::Detail;
use super::escape::code_span;
use super::fold::listing;
use super::labels;
use super::sanitize::no_command;
use super::span::{self, NAMES, Span};
use super::view_model::{Brief, Page, Quote, Said, Shown};
use crate::document::ids::ResourceId;

/// Budget for a folded document. GitHub allows 65,536 characters, and the poster may add some.
const COMMENT: usize = 60_000;
/// With less space than this, a plan gets one line.
const SECTION: usize = 3_000;
/// With less space than this, the remaining plans are only counted.
const LINE: usize = 400;
/// Space reserved for the end of a section.
const FOOT: usize = 700;

/// All pages in one document, in the order given.
pub fn markdown(pages: &[Page<'_>], detail: Detail) -> String {
    let mut out = Document { text: String::new(), detail };
    if pages.len() > 1 {
        out.line(&format!("# {}", labels::count(pages.len() as u64, "plan")));
        out.line("");
    }
    for (done, page) in pages.iter().enumerate() {
        let all = COMMENT.saturating_sub(out.text.len());
        let left = all / (pages.len() - done);
        match detail {
            Detail::Full => section(&mut out, page, usize::MAX),
            Detail::Folded if left >= SECTION => section(&mut out, page, left),
            Detail::Folded if all >= LINE => out.line(&format!("- {}", title(&page.brief()))),
            Detail::Folded => {
                let more = labels::count((pages.len() - done) as u64, "more plan");
                out.line(&format!("- and {more}"));
                break;
            }
        }
    }
    out.text
}

/// Builds a Markdown document line by line.
struct Document {
    text: String,
    detail: Detail,
}

impl Document {
    fn another(&self) -> Self {
        Self { text: String::new(), detail: self.detail }
    }

    fn line(&mut self, line: &str) {
        // One empty line is enough, and two would end a list.
        if line.is_empty() && (self.text.is_empty() || self.text.ends_with("\n\n")) {
            return;
        }
        self.text.push_str(&no_command(line));
        self.text.push('\n');
    }

    fn span(&self, line: &[Span]) -> String {
        span::markdown(line, self.detail)
    }

    /// Appends the lines of `other` that fit in `room`, and returns whether all of them did.
    fn add(&mut self, other: &Self, room: usize) -> bool {
        let end = self.text.len().saturating_add(room);
        for line in other.text.split_inclusive('\n') {
            if self.text.len().saturating_add(line.len()) > end {
                return false;
            }
            self.text.push_str(line);
        }
        true
    }
}

fn title(brief: &Brief) -> String {
    let states: Vec<String> = brief.states.iter().map(|s| format!(" **{}**", s.word())).collect();
    format!("Plan {} for {}{}", code_span(&brief.name), brief.environment, states.join(""))
}

fn section(out: &mut Document, page: &Page<'_>, room: usize) {
    let shown = page.shown(out.detail);
    let end = out.text.len().saturating_add(room).saturating_sub(FOOT);
    let left = |out: &Document| match room {
        usize::MAX => usize::MAX,
        _ => end.saturating_sub(out.text.len()),
    };
    out.line(&format!("## {}", title(&shown.brief)));
    out.line("");
    let mut whole = out.add(&summary(out, &shown), left(out) / 2);
    out.line("");
    whole &= out.add(&findings(out, &shown), left(out) / 3);
    let (list, named) = changes::list(out, &shown.changes, left(out) / 2);
    whole &= out.add(&list, left(out)) && named == 0;
    out.line("");
    whole &= out.add(&remarks(out, &shown), left(out) / 4);
    out.line("");
    let (texts, folded) = diffs::blocks(out, &shown.texts, left(out) / 4 * 3);
    out.text.push_str(&texts.text);
    whole &= folded == 0 && !shown.texts.files.iter().any(|file| file.cut);
    whole &= out.add(&others(out, &shown), left(out));
    out.line("");
    if !whole {
        let command = format!("countersign review {} --full", page.place.unwrap_or("PLAN"));
        let command = code_span(&Span::Command(command).show(Detail::Full).text);
        out.line(&format!("This is not everything: {command} shows the rest."));
        out.line("");
    }
    out.line(&format!("`sha256 {}`", shown.brief.digest));
    out.line("");
}

/// What the plan is, the verdict, who has to approve, and what comes next.
fn summary(of: &Document, shown: &Shown) -> Document {
    let mut part = of.another();
    let Brief { standing, next, .. } = &shown.brief;
    for line in shown.overview.iter().chain(standing) {
        part.line(&format!("- {}", of.span(line)));
    }
    if let Some(next) = next {
        part.line(&format!("- **Next:** {}", of.span(next)));
    }
    part
}

fn findings(of: &Document, shown: &Shown) -> Document {
    let mut part = of.another();
    for said in &shown.said {
        part.line(&format!("- {}", tell(of, said)));
    }
    part
}

fn remarks(of: &Document, shown: &Shown) -> Document {
    let mut part = of.another();
    for line in &shown.remarks {
        part.line(&format!("- {}", of.span(line)));
    }
    part
}

/// Quotes, the requester, and information that is not part of the plan.
fn others(of: &Document, shown: &Shown) -> Document {
    let mut part = of.another();
    for said in &shown.quotes {
        part.line(&quote(of, said));
        part.line("");
    }
    part.line(&of.span(&shown.asked));
    if !shown.brief.beside.is_empty() {
        part.line("");
        part.line("Additional information (not part of the plan):");
        part.line("");
        for line in &shown.brief.beside {
            part.line(&format!("- {}", of.span(line)));
        }
    }
    part
}

fn tell(of: &Document, said: &Said) -> String {
    let Said { word, rule, message, of: ids } = said;
    let mut line = format!("**{word}** {}", of.span(rule));
    if !message.is_empty() {
        line.push_str(&format!(": {}", of.span(message)));
    }
    line + &share(ids)
}

fn quote(of: &Document, quote: &Quote) -> String {
    let Quote { by, lines, more, of: ids } = quote;
    let lines: Vec<String> =
        lines.iter().map(|line| of.span(&[Span::Other(line.clone())])).collect();
    let mut line = format!("{by}: {}", lines.join(" / "));
    if *more > 0 {
        line.push_str(&format!(" and {}", labels::count(*more as u64, "more line")));
    }
    line + &share(ids)
}

/// Lists the changes that share a finding or quote.
fn share(ids: &[ResourceId]) -> String {
    if ids.is_empty() {
        return String::new();
    }
    let ids: Vec<_> = ids.iter().collect();
    format!(" (for {} changes: {})", ids.len(), code_span(&listing(&ids, NAMES)))
}
