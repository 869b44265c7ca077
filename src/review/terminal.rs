//! Renders a plan for a terminal: a one-screen summary, then the changes, most dangerous first.
//! Colour never carries meaning on its own. The digest is always on the last line.

mod changes;
mod summary;
mod diffs;

use super::Detail;
use super::change::Item;
use super::cost;
use super::fold::listing;
use super::labels;
use super::span::{NAMES, Span};
use super::status::State;
use super::text_diff;
use super::view_model::{Brief, Page, Quote, Said, Shown};
use super::wrap::{Sheet, Style, Tone};
use crate::document::effect::{Class, FileChange};
use crate::document::ids::ResourceId;
use crate::policy::verdict::Verdict;

/// The assumed terminal height.
const SCREEN: usize = 24;
/// Target length of a folded page; exceeded if more changes must be named.
const PAGE: usize = 185;
/// Plan-level findings shown on a folded page.
const FINDINGS: usize = 12;

/// A page as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rendered {
    /// The text, ending with a line feed.
    pub text: String,
    /// Whether nothing was folded.
    pub whole: bool,
}

/// Renders the page for a terminal.
pub fn terminal(page: &Page<'_>, style: Style) -> Rendered {
    let shown = page.shown(style.detail);
    let sheet = Sheet::new(style);
    let (before, after) = (findings(&sheet, &shown), remarks(&sheet, &shown));
    let foot = foot(&sheet, &shown);
    let taken = SCREEN + before.rows() + after.rows() + foot.rows();
    let room = match style.detail {
        Detail::Full => usize::MAX,
        Detail::Folded => PAGE.saturating_sub(taken),
    };
    let texts = diffs::Rows::of(&sheet, &shown.texts);
    let reserved = if room == usize::MAX { 0 } else { texts.rows().min(room / 2) };
    let (changes, named) = changes::write(&sheet, &shown.changes, room.saturating_sub(reserved));
    let left = if room == usize::MAX { room } else { room.saturating_sub(changes.rows()) };
    let (texts, folded) = texts.write(&sheet, left);

    let mut out = sheet.another();
    let short = changes.rows() + before.rows() + summary::write(&sheet, &shown, false).rows();
    out.add(&summary::write(&sheet, &shown, short > SCREEN));
    for part in [&before, &changes, &after, &texts, &foot] {
        out.gap();
        out.add(part);
    }
    let whole = named == 0 && folded == 0 && !shown.texts.files.iter().any(|file| file.cut);
    if !whole {
        out.gap();
        coverage(&mut out, (named, folded), page.place);
    }
    if let Some(next) = shown.brief.next.as_ref().filter(|_| out.rows() > SCREEN) {
        out.gap();
        out.hanging(0, Tone::Plain, "Next: ", &out.plain(next), 2);
    }
    out.line(&format!("sha256 {}", shown.brief.digest));
    Rendered { text: out.finish(), whole }
}

/// Renders diffs of files outside the plan, such as the sources that manifests are built from.
pub fn differences(files: &[FileChange], style: Style) -> String {
    let sheet = Sheet::new(style);
    let texts = text_diff::of_files(files);
    let room = if style.detail == Detail::Full { usize::MAX } else { PAGE / 2 };
    diffs::Rows::of(&sheet, &texts).write(&sheet, room).0.finish()
}

/// Repeats the changes of class outage or worse, to end an approver's review; empty if none.
pub fn gravest(page: &Page<'_>, style: Style) -> String {
    let (items, _, _) = page.changes(Detail::Folded);
    let grave: Vec<&Item> = items.iter().filter(|item| item.class >= Class::Outage).collect();
    let mut sheet = Sheet::new(style);
    changes::headings(&mut sheet, &grave, items.len());
    sheet.finish()
}

/// The output of `status`: state, verdict, approvals and next step.
pub fn status(page: &Page<'_>, style: Style) -> String {
    let brief = page.brief();
    let mut sheet = Sheet::new(style);
    title(&mut sheet, &brief);
    for line in brief.standing.iter().chain(&brief.beside) {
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
    let Verdict { plan: _, policy, deny, warn, require_approval, rules, cost } = verdict;
    let mut sheet = Sheet::new(style);
    let word = if verdict.passes() { "passes" } else { "DENIED" };
    sheet.line(&format!("{place}: {word} ({rules} rules)"));
    for (word, findings) in [("DENY", deny), ("WARN", warn)] {
        findings.iter().for_each(|finding| tell(&mut sheet, 2, &Said::of(word, finding)));
    }
    for raise in require_approval {
        let mut said = Said::of("NEEDS", &raise.finding);
        said.rule.insert(0, Span::words(format!("{} × {}  ", raise.count, raise.role)));
        tell(&mut sheet, 2, &said);
    }
    for line in cost.iter().flat_map(cost::lines) {
        sheet.sentence(2, &line, 2);
    }
    sheet.line(&format!("  policy sha256 {policy}"));
    sheet.finish()
}

fn title(sheet: &mut Sheet, brief: &Brief) {
    let Brief { name, environment, states, .. } = brief;
    let words: Vec<&str> = states.iter().map(|state| state.word()).collect();
    let painted: Vec<String> =
        states.iter().map(|state| sheet.paint(state_tone(*state), state.word())).collect();
    let title = format!("PLAN {name}   env {environment}");
    sheet.apart(&title, &words.join("   "), &painted.join("   "));
}

/// Findings about the whole plan or shared by many changes.
fn findings(sheet: &Sheet, shown: &Shown) -> Sheet {
    let mut part = sheet.another();
    let most = if sheet.detail() == Detail::Full { usize::MAX } else { FINDINGS };
    for said in shown.said.iter().take(most) {
        tell(&mut part, 0, said);
    }
    if let more @ 1.. = shown.said.len().saturating_sub(most) {
        part.text(
            0,
            Tone::Plain,
            "",
            &format!("and {}", labels::count(more as u64, "more finding")),
        );
    }
    part
}

/// Notes about the whole plan.
fn remarks(sheet: &Sheet, shown: &Shown) -> Sheet {
    let mut part = sheet.another();
    for line in &shown.remarks {
        part.sentence(0, line, 2);
    }
    part
}

/// Quotes, the requester, and information that is not part of the plan.
fn foot(sheet: &Sheet, shown: &Shown) -> Sheet {
    let mut part = sheet.another();
    for said in &shown.quotes {
        quote(&mut part, 0, said);
    }
    part.sentence(0, &shown.asked, 2);
    if !shown.brief.beside.is_empty() {
        part.gap();
        part.line("Additional information (not part of the plan):");
        for line in &shown.brief.beside {
            part.sentence(2, line, 2);
        }
    }
    part
}

/// What is folded, and how to see it.
fn coverage(sheet: &mut Sheet, (named, folded): (usize, usize), place: Option<&str>) {
    let mut parts = Vec::new();
    if named > 0 {
        let verb = if named == 1 { "is" } else { "are" };
        parts.push(format!("{} {verb} only named", labels::count(named as u64, "change")));
    }
    if folded > 0 {
        let verb = if folded == 1 { "is" } else { "are" };
        parts.push(format!("{} {verb} not shown in full", labels::count(folded as u64, "diff")));
    }
    if parts.is_empty() {
        parts.push("long lines show only the changed parts".to_owned());
    }
    let command = format!("countersign review {} --full", place.unwrap_or("PLAN"));
    sheet.text(0, Tone::Plain, "", &format!("Folded: {}.", parts.join(", ")));
    sheet.sentence(0, &[Span::Command(command), Span::words(" shows everything.")], 2);
}

fn tell(sheet: &mut Sheet, indent: usize, said: &Said) {
    let Said { word, rule, message, of } = said;
    let tone = if *word == "DENY" { Tone::Grave } else { Tone::Careful };
    sheet.hanging(indent, tone, &format!("{word} "), &sheet.plain(rule), 5);
    for span in message {
        sheet.quoted(indent + 5, &span.show(sheet.detail()).text);
    }
    share(sheet, indent + 5, of);
}

/// Lists the changes that share a finding or quote.
fn share(sheet: &mut Sheet, indent: usize, of: &[ResourceId]) {
    if !of.is_empty() {
        let ids: Vec<_> = of.iter().collect();
        let told = format!("For {} changes: {}", ids.len(), listing(&ids, NAMES));
        sheet.hanging(indent, Tone::Plain, "", &told, 2);
    }
}

fn quote(sheet: &mut Sheet, indent: usize, quote: &Quote) {
    let Quote { by, lines, more, of } = quote;
    match lines.as_slice() {
        [line] => {
            let line = [Span::words(format!("{by}: ")), Span::Other(line.clone())];
            sheet.sentence(indent, &line, 2);
        }
        lines => {
            sheet.hanging(indent, Tone::Plain, "", &format!("{by}:"), 2);
            for line in lines {
                sheet.quoted(indent + 2, &line.show(sheet.detail()).text);
            }
        }
    }
    if *more > 0 {
        let more = labels::count(*more as u64, "more line");
        sheet.text(indent + 2, Tone::Plain, "", &format!("and {more}"));
    }
    share(sheet, indent + 2, of);
}

fn class_tone(class: Class) -> Tone {
    match class {
        Class::DataLoss => Tone::Grave,
        Class::Outage => Tone::Bad,
        Class::Disruptive => Tone::Careful,
        Class::Mutating => Tone::Calm,
        Class::Additive => Tone::Good,
        Class::None => Tone::Faint,
    }
}

fn state_tone(state: State) -> Tone {
    match state {
        State::Blocked | State::Incomplete | State::Denied | State::Rejected => Tone::Grave,
        State::NotApproved => Tone::Careful,
        State::Approved => Tone::Good,
    }
}
