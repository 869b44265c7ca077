//! The first screen: overview, worst changes, verdict, required approvers and next step.

use super::super::change::ChangeItem;
use super::super::view_model::PageContent;
use super::super::wrap::{TerminalWriter, Tone};
use super::{SCREEN_ROWS, changes, title};

/// Space for the verdict, the approvals and the next step.
const MAX_STATUS_ROWS: usize = 9;

/// How many changes are listed even if none is critical.
const MIN_LISTED_CHANGES: usize = 4;

/// Renders the summary. `objects` adds the worst changes, for when the full list is off screen.
pub(super) fn write(
    writer: &TerminalWriter,
    content: &PageContent,
    objects: bool,
) -> TerminalWriter {
    let mut top = writer.new_section();
    title(&mut top, &content.brief);
    for line in &content.overview {
        let mut one = writer.new_section();
        one.sentence(0, line, 2);
        one.clip(2);
        top.append(&one);
    }
    let mut end = writer.new_section();
    for line in &content.brief.status_lines {
        let mut one = writer.new_section();
        one.sentence(0, line, 2);
        one.clip(2);
        end.append(&one);
    }
    end.clip(MAX_STATUS_ROWS - 2);
    if let Some(next) = &content.brief.next {
        let mut one = writer.new_section();
        one.hanging(0, Tone::Plain, "Next: ", &writer.plain(next), 2);
        one.clip(2);
        end.append(&one);
    }
    if objects {
        let room = SCREEN_ROWS.saturating_sub(top.rows() + end.rows() + 2);
        top.blank_line();
        top.append(&worst_changes(writer, &content.changes, room));
        top.blank_line();
    }
    top.append(&end);
    top
}

/// One line for each critical change that fits, or for the worst few if none is critical.
fn worst_changes(writer: &TerminalWriter, items: &[ChangeItem], room: usize) -> TerminalWriter {
    let mut ranked: Vec<&ChangeItem> = items.iter().collect();
    ranked.sort_by_key(|item| item.rank());
    let room = room
        .min(ranked.iter().filter(|item| item.is_critical()).count().max(MIN_LISTED_CHANGES) + 1);
    let count = if ranked.len() > room { room.saturating_sub(1) } else { ranked.len() };
    let mut part = writer.new_section();
    for item in ranked.iter().take(count) {
        part.line(&changes::one_line(writer, item, items.len()));
    }
    if let more @ 1.. = ranked.len() - count {
        part.line(&format!("and {more} more, listed below"));
    }
    part
}
