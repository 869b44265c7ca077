//! Shares limited space among diffs, and shortens those that get too little.

use countersign_plan::diff::Side;

use super::text_diff::DiffLine;

/// How many leading items fit in `room`.
pub(super) fn count_fitting<T>(things: &[T], room: usize, size: impl Fn(&T) -> usize) -> usize {
    let mut used: usize = 0;
    let fits = |thing: &&T| {
        used = used.saturating_add(size(thing));
        used <= room
    };
    things.iter().take_while(fits).count()
}

/// Divides `room` among items: small ones get what they need, large ones get equal shares.
/// Drops items from the end until those shares are at least `least`.
pub(super) fn allocate(sizes: &[usize], room: usize, least: usize) -> Vec<usize> {
    let mut count = sizes.len();
    loop {
        let sizes = sizes.get(..count).unwrap_or_default();
        let shares = fair_shares(sizes, room);
        let enough = sizes.iter().zip(&shares).all(|(size, share)| share >= size.min(&least));
        if enough || count == 0 {
            return shares;
        }
        count -= 1;
    }
}

fn fair_shares(sizes: &[usize], room: usize) -> Vec<usize> {
    let mut order: Vec<(usize, &usize)> = sizes.iter().enumerate().collect();
    order.sort_by_key(|(_, size)| **size);
    let (mut left, mut open) = (room, sizes.len());
    let mut shares: Vec<(usize, usize)> = order
        .into_iter()
        .map(|(at, size)| {
            let share = (*size).min(left / open.max(1));
            (left, open) = (left - share, open.saturating_sub(1));
            (at, share)
        })
        .collect();
    shares.sort_unstable();
    shares.into_iter().map(|(_, share)| share).collect()
}

/// Fits a diff in `room` by shortening long runs of lines, then dropping later hunks. Omissions
/// are counted.
pub(super) fn shorten(
    lines: &[DiffLine],
    room: usize,
    size: impl Fn(&DiffLine) -> usize,
) -> Vec<DiffLine> {
    let total = |lines: &[DiffLine]| lines.iter().map(&size).sum::<usize>();
    let mut shown = lines.to_vec();
    let mut run = lines.len();
    while total(&shown) > room && run > 3 {
        run /= 2;
        shown = truncate_runs(lines, run);
    }
    if total(&shown) <= room {
        return shown;
    }
    let kept = count_fitting(&shown, room.saturating_sub(1), &size);
    let places = |line: &&DiffLine| matches!(line, DiffLine::Meta(text) if text.starts_with("@@"));
    let more = shown.iter().skip(kept).filter(places).count();
    shown.truncate(kept);
    shown.push(DiffLine::Meta(match more {
        0 => "\\ The rest of this diff is folded.".to_owned(),
        1 => "\\ 1 more hunk is folded.".to_owned(),
        more => format!("\\ {more} more hunks are folded."),
    }));
    shown
}

/// Shortens each run of lines on the same side to about `most`.
fn truncate_runs(lines: &[DiffLine], most: usize) -> Vec<DiffLine> {
    let mut shown = Vec::new();
    let mut rest = lines;
    while let Some(first) = rest.first() {
        let same = |line: &&DiffLine| match (line, first) {
            (DiffLine::Text(side, ..), DiffLine::Text(first, ..)) => side == first,
            // An annotation stays with its line.
            (DiffLine::Meta(text), DiffLine::Text(..)) => text.starts_with('\\'),
            (_, DiffLine::Meta(_)) => false,
        };
        let length = rest.iter().take_while(same).count().max(1);
        let (run, after) = rest.split_at_checked(length).unwrap_or((rest, &[]));
        rest = after;
        let DiffLine::Text(side, ..) = first else {
            shown.push(first.clone());
            continue;
        };
        let is_text = |line: &DiffLine| matches!(line, DiffLine::Text(..));
        let count = run.iter().filter(|line| is_text(line)).count();
        let kept = if count > most + 1 { most } else { count };
        let mut seen = 0;
        shown.extend(
            run.iter()
                .take_while(|line| {
                    seen += usize::from(is_text(line));
                    seen <= kept
                })
                .cloned(),
        );
        if let more @ 1.. = count - kept {
            let verb = match side {
                Side::Before => "removed",
                Side::After => "added",
                Side::Both => "unchanged",
            };
            shown.push(DiffLine::Meta(format!("\\ {more} more lines {verb}")));
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_things_get_all_they_need() {
        assert_eq!(allocate(&[5, 100, 100], 65, 10), [5, 30, 30]);
        assert_eq!(allocate(&[5, 5], 65, 10), [5, 5]);
        assert_eq!(allocate(&[100; 10], 65, 20), [21, 22, 22]);
        assert_eq!(allocate(&[100], 5, 20), Vec::<usize>::new());
    }

    #[test]
    fn of_a_large_diff_every_place_is_shown_before_any_is_shown_whole() {
        let line = |side, n: usize| DiffLine::Text(side, n, n.to_string());
        let mut lines = Vec::new();
        for _ in 0..2 {
            lines.push(DiffLine::Meta("@@".to_owned()));
            lines.extend((0..1_000).map(|n| line(Side::Before, n)));
            lines.extend((0..1_000).map(|n| line(Side::After, n)));
        }
        let shown = shorten(&lines, 60, |_| 1);
        assert!(shown.len() <= 60, "{}", shown.len());
        assert_eq!(shown.iter().filter(|line| **line == lines[0]).count(), 2);
        assert!(
            shown.contains(&DiffLine::Meta("\\ 993 more lines removed".to_owned())),
            "{shown:?}"
        );
        assert_eq!(shorten(&lines, 5_000, |_| 1), lines);
        let long = |n| [line(Side::Before, n), DiffLine::Meta("\\ 467 characters".to_owned())];
        let shown = shorten(&(0..100).flat_map(long).collect::<Vec<_>>(), 20, |_| 1);
        assert!(
            shown.contains(&DiffLine::Meta("\\ 94 more lines removed".to_owned())),
            "{shown:?}"
        );
        let shown = shorten(&lines, 5, |_| 1);
        assert_eq!(shown.len(), 5, "{shown:?}");
    }

    #[test]
    fn folded_context_is_reported_as_unchanged() {
        let shown = truncate_runs(&vec![DiffLine::Text(Side::Both, 1, String::new()); 6], 2);
        assert_eq!(shown.last(), Some(&DiffLine::Meta("\\ 4 more lines unchanged".to_owned())));
    }
}
