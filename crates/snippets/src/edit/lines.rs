//! Reads a snippet against a file that has no structure to go by, such as a template. Lines are
//! matched by their first word. A matched line is updated, and others are inserted.

use countersign_change::proposal::shortened_lines;

use super::{EditError, Fit, Reading, Standing, indent, join_lines, reindent};
use crate::Wording;

/// How far below a match the same line shows that the snippet leaves out the lines in between.
const LOOKAHEAD: usize = 40;
/// With more places than this, a question would not help.
const MAX_PLACES: usize = 4;

/// What identifies a line: its key, or all of it.
fn key(line: &str) -> &str {
    let line = line.trim();
    let is_setting = line.starts_with(|c: char| c.is_alphabetic() || c == '_');
    if is_setting { line.split([' ', '\t', '=', ':']).next().unwrap_or(line) } else { line }
}

/// Whether a line is `key: value` or `key = value`. Other directives can be repeated.
fn is_assignment(line: &str) -> bool {
    line.trim().strip_prefix(key(line)).is_some_and(|rest| rest.trim().starts_with([':', '=']))
}

fn is_telling(line: &str) -> bool {
    line.contains(char::is_alphanumeric)
        && !line.contains("end }}")
        && !line.trim().starts_with('#')
}

/// What a snippet can mean for a file.
///
/// # Errors
/// [`EditError`].
pub fn read(file: &str, snippet: &str, wording: &Wording) -> Result<Fit, EditError> {
    let old: Vec<&str> = file.lines().collect();
    let new: Vec<&str> = snippet.trim_matches('\n').lines().collect();
    let marks = shortened_lines(snippet.trim_matches('\n'), file);
    let content = || old.iter().filter(|line| !line.trim().is_empty());
    let kept = content().filter(|line| new.iter().any(|one| key(one) == key(line))).count();
    let could_be_whole =
        marks.is_empty() && (kept * 2 >= content().count() || wording.speaks_of_whole_file());
    if could_be_whole && kept == content().count() && new.len() >= kept && kept > 1 {
        let readings = vec![Reading::new("replace", Standing::Likely, snippet.to_owned())];
        return Ok(Fit { readings, is_anchored: true });
    }

    let is_in_file = |line: &str| is_telling(line) && old.iter().any(|one| key(one) == key(line));
    let anchor = new.iter().enumerate().find(|(_, line)| is_in_file(line));
    let mut readings = Vec::new();
    if let Some((first, anchor)) = anchor {
        let starts = old.iter().enumerate().filter(|(_, line)| key(line) == key(anchor));
        let place =
            |(start, _)| Overlay { old: &old, new: &new, marks: &marks, wording, start, first };
        let mut places: Vec<Overlay<'_>> = starts.map(place).collect();
        let best = places.iter().map(|place| place.align(Manner::Keep).score).max();
        places.retain(|place| Some(place.align(Manner::Keep).score) == best);
        if places.len() > MAX_PLACES {
            return Err(EditError::Unclear(format!("it fits in {} places", places.len())));
        }
        places.iter().for_each(|place| place.add_readings(places.len() > 1, &mut readings));
    } else if marks.is_empty() && old.iter().all(|line| indent(line) == 0) {
        // Only a flat list of settings has a place for anything at its end.
        let text = format!("{}\n{snippet}", file.trim_end());
        readings.push(Reading::new("add", Standing::Likely, text));
    }
    if could_be_whole {
        let removed = vec!["all other lines".to_owned()];
        let whole = Reading::new("replace", Standing::Possible, snippet.to_owned());
        Reading { removed, ..whole }.add_to(&mut readings);
    }
    match (readings.is_empty(), anchor) {
        (false, _) => Ok(Fit { readings, is_anchored: anchor.is_some() }),
        (true, None) => Err(EditError::DoesNotFit("none of its lines is in it".to_owned())),
        (true, Some(_)) => Err(EditError::Unclear("it ends inside of other lines".to_owned())),
    }
}

/// How the lines of a snippet are laid over those of a file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Manner {
    /// Lines that it skips stay.
    Keep,
    /// Lines that it skips without a mark go.
    Remove,
    /// Also, a directive with other arguments is a further one.
    Add,
    /// Lines that it lacks go if an earlier block shows them.
    NewVersion,
}

/// Line `first` of a snippet on line `start` of a file.
struct Overlay<'l> {
    old: &'l [&'l str],
    new: &'l [&'l str],
    marks: &'l [usize],
    wording: &'l Wording,
    start: usize,
    first: usize,
}

#[derive(Default)]
struct Alignment {
    /// How well the lines match.
    score: usize,
    lines: Vec<String>,
    /// The lines of the file that the snippet skips without a mark, as `lines 3-5`.
    skipped: Vec<String>,
    /// The lines of the file that the snippet has, as `line 3`.
    shown: Vec<String>,
    /// Whether a new line comes between a line and those that are nested in it.
    ends_inside: bool,
}

fn line_name(position: usize) -> String {
    format!("line {}", position + 1)
}

impl Overlay<'_> {
    fn add_readings(&self, is_one_of_several: bool, readings: &mut Vec<Reading>) {
        let manners = [
            ("keep", Manner::Keep),
            ("remove", Manner::Remove),
            ("add", Manner::Add),
            ("remove", Manner::NewVersion),
        ];
        for (name, manner) in manners {
            let Alignment { lines, skipped, shown, ends_inside, .. } = self.align(manner);
            let is_same_place = shown.iter().any(|line| self.wording.shown_earlier.contains(line));
            if ends_inside || (manner == Manner::NewVersion && !is_same_place) {
                continue;
            }
            let is_likely = manner == Manner::Keep && !is_one_of_several;
            let standing = if is_likely { Standing::Likely } else { Standing::Possible };
            let mut reading = Reading::new(name, standing, join_lines(&lines));
            if manner == Manner::Remove {
                reading.removed = skipped;
            } else if manner == Manner::NewVersion {
                reading.removed = vec!["the lines that only an earlier block has".to_owned()];
            } else {
                reading.kept = [skipped, vec!["all other lines".to_owned()]].concat();
            }
            if is_one_of_several {
                reading.place = line_name(self.start);
            }
            reading.shown = shown;
            reading.add_to(readings);
        }
    }

    fn align(&self, manner: Manner) -> Alignment {
        let column = |lines: &[&str], at: usize| lines.get(at).map_or(0, |line| indent(line));
        let (from, to) = (column(self.new, self.first), column(self.old, self.start));
        let stays = |position: &usize| {
            manner != Manner::NewVersion
                || !self.wording.shown_earlier.contains(&line_name(*position))
        };
        let copy = |range: std::ops::Range<usize>| -> Vec<String> {
            let lines = range.filter(stays).filter_map(|position| self.old.get(position));
            lines.map(|line| (*line).to_owned()).collect()
        };
        let mut found = Alignment { score: usize::from(from == to), ..Alignment::default() };
        found.lines.extend(copy(0..self.start));
        let (mut next, mut follows_mark) = (self.start, false);
        for (at, line) in self.new.iter().enumerate() {
            if self.marks.contains(&at) {
                follows_mark = true;
                continue;
            }
            let line = reindent(line, from, to);
            let counterpart = self.find_counterpart(&line, at, next).filter(|_| at >= self.first);
            if let Some((position, own)) = counterpart {
                let is_equal = own.trim() == line.trim();
                if follows_mark || manner != Manner::Remove {
                    found.lines.extend(copy(next..position));
                }
                if position > next && !follows_mark {
                    found.skipped.push(format!("lines {}-{position}", next + 1));
                }
                if manner == Manner::Add && !is_equal && !is_assignment(own) {
                    found.lines.push(own.to_owned());
                }
                found.shown.push(line_name(position));
                found.score += if is_equal { 4 } else { 2 };
                (next, follows_mark) = (position + 1, false);
            }
            found.lines.push(line);
        }
        found.ends_inside =
            found.lines.last().zip(self.old.get(next)).is_some_and(|(last, next)| {
                indent(next) > indent(last) && !self.old.contains(&last.as_str())
            });
        found.lines.extend(copy(next..self.old.len()));
        found
    }

    /// The line of the file, from position `next` on, that line `at` of the snippet stands for.
    fn find_counterpart(&self, line: &str, at: usize, next: usize) -> Option<(usize, &str)> {
        let rest = self.old.iter().copied().enumerate().skip(next);
        let is_equal = |own: &str| own.trim() == line.trim();
        let is_same_key = |own: &str| key(own) == key(line) && indent(own) == indent(line);
        // A line that the snippet repeats further down is not the one that this line changes.
        let is_repeated =
            |own: &str| self.new.iter().skip(at + 1).any(|one| one.trim() == own.trim());
        let reach = rest.take(if line.trim().is_empty() { 1 } else { LOOKAHEAD }).take_while(
            |(position, own)| {
                *position == next || own.trim().is_empty() || indent(own) >= indent(line)
            },
        );
        let reach: Vec<(usize, &str)> = reach.collect();
        let is_near = |position: usize| position == next;
        let equal = reach.iter().find(|(position, own)| {
            is_equal(own) && (is_near(*position) || (is_same_key(own) && is_telling(line)))
        });
        let changed = reach.iter().find(|(position, own)| {
            is_same_key(own) && !is_repeated(own) && (is_near(*position) || is_assignment(line))
        });
        let closing = reach.iter().find(|(_, own)| is_equal(own) && is_same_key(own));
        let opens_here = self
            .new
            .iter()
            .take(at)
            .any(|one| !self.old.contains(one) && one.trim_end().ends_with('{'));
        equal.or(changed).or(closing.filter(|_| line.trim() == "}" && !opens_here)).copied()
    }
}
