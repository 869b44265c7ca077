//! The first screen: overview, worst changes, verdict, required approvers and next step.

use super::super::change::Item;
use super::super::view_model::Shown;
use super::super::wrap::{Sheet, Tone};
use super::{SCREEN, changes, title};

/// Space for the verdict, the approvals and the next step.
const STANDING: usize = 9;

/// How many changes are listed even if none is critical.
const FEW: usize = 4;

/// Renders the summary. `objects` adds the worst changes, for when the full list is off screen.
pub(super) fn write(sheet: &Sheet, shown: &Shown, objects: bool) -> Sheet {
    let mut top = sheet.another();
    title(&mut top, &shown.brief);
    for line in &shown.overview {
        let mut one = sheet.another();
        one.sentence(0, line, 2);
        one.clip(2);
        top.add(&one);
    }
    let mut end = sheet.another();
    for line in &shown.brief.standing {
        let mut one = sheet.another();
        one.sentence(0, line, 2);
        one.clip(2);
        end.add(&one);
    }
    end.clip(STANDING - 2);
    if let Some(next) = &shown.brief.next {
        let mut one = sheet.another();
        one.hanging(0, Tone::Plain, "Next: ", &sheet.plain(next), 2);
        one.clip(2);
        end.add(&one);
    }
    if objects {
        let room = SCREEN.saturating_sub(top.rows() + end.rows() + 2);
        top.gap();
        top.add(&worst(sheet, &shown.changes, room));
        top.gap();
    }
    top.add(&end);
    top
}

/// One line for each critical change that fits, or for the worst few if none is critical.
fn worst(sheet: &Sheet, items: &[Item], room: usize) -> Sheet {
    let mut ranked: Vec<&Item> = items.iter().collect();
    ranked.sort_by_key(|item| item.rank());
    let room = room.min(ranked.iter().filter(|item| item.is_grave()).count().max(FEW) + 1);
    let count = if ranked.len() > room { room.saturating_sub(1) } else { ranked.len() };
    let mut part = sheet.another();
    for item in ranked.iter().take(count) {
        part.line(&changes::one_line(sheet, item, items.len()));
    }
    if let more @ 1.. = ranked.len() - count {
        part.line(&format!("and {more} more, listed below"));
    }
    part
}
