//! Lists changes for a terminal: in full while they fit, then by name.

use unicode_width::UnicodeWidthStr as _;

use super::super::change::Item;
use super::super::field_change::Field;
use super::super::fold::{self, Alike, listing};
use super::super::labels;
use super::super::span::{NAMES, Span};
use super::super::wrap::{Sheet, Tone, clipped};
use super::super::{Detail, excerpt::Excerpt};
use super::{class_tone, quote, tell};

/// Fields shown per change on a folded page.
const FIELDS: usize = 12;
/// Limits on names per group, tried in order until the list fits.
const NAMED: [usize; 5] = [usize::MAX, 100, 30, NAMES, 0];

/// The column layout of a heading.
#[derive(Clone, Copy)]
struct Columns {
    /// Digits of the largest number.
    digits: usize,
    /// The column where the explanation starts.
    clause: usize,
}

impl Columns {
    /// The indent that aligns with the class.
    fn indent(self) -> usize {
        self.digits + 3
    }
}

/// Renders the changes within `room` rows, and returns how many are only named.
pub(super) fn write(sheet: &Sheet, items: &[Item], room: usize) -> (Sheet, usize) {
    let digits = items.len().to_string().len();
    let chosen = fold::changes(items, room, |item| {
        let mut one = sheet.another();
        whole(&mut one, item, Columns { digits, clause: 0 });
        one.rows()
    });
    let widths = chosen.whole.iter().map(|item| left(sheet, item, digits).width());
    let columns = Columns { digits, clause: widths.filter(|w| *w <= 54).max().unwrap_or(0) + 2 };
    let mut part = sheet.another();
    for item in &chosen.whole {
        whole(&mut part, item, columns);
    }
    let named = chosen.alike.iter().map(|(_, items)| items.len()).sum();
    if named > 0 {
        part.gap();
        let left = room.saturating_sub(part.rows());
        let named = NAMED.iter().map(|most| {
            let mut names = sheet.another();
            for (kind, items) in &chosen.alike {
                alike(&mut names, *kind, items, columns, *most);
            }
            names
        });
        let mut last = None;
        for names in named {
            let fits = names.rows() <= left;
            last = Some(names);
            if fits {
                break;
            }
        }
        last.iter().for_each(|names| part.add(names));
    }
    (part, named)
}

/// Writes the heading of each item. `of` is the total number of changes.
pub(super) fn headings(sheet: &mut Sheet, items: &[&Item], of: usize) {
    let digits = of.to_string().len();
    for item in items {
        let clause = left(sheet, item, digits).width() + 2;
        heading(sheet, item, Columns { digits, clause });
    }
}

/// Formats a change as one line, truncated to fit. `of` is the total number of changes.
pub(super) fn one_line(sheet: &Sheet, item: &Item, of: usize) -> String {
    let flags = item.flags.iter().map(|flag| labels::flag_name(*flag));
    let about: Vec<&str> = item.state.into_iter().chain(flags).collect();
    let left = left(sheet, item, of.to_string().len());
    let line = clipped(&format!("{left}  {}", about.join(", ")), sheet.width());
    let class = labels::class(item.class);
    line.replacen(class, &sheet.paint(class_tone(item.class), class), 1)
}

fn whole(sheet: &mut Sheet, item: &Item, columns: Columns) {
    heading(sheet, item, columns);
    details(sheet, item, columns.indent());
}

/// Writes a group of similar changes by name. Critical groups ignore the limit `most`.
fn alike(sheet: &mut Sheet, kind: Alike<'_>, items: &[&Item], columns: Columns, most: usize) {
    if let [one] = items {
        return heading(sheet, one, Columns { clause: 0, ..columns });
    }
    let most = if kind.is_grave() { usize::MAX } else { most };
    let Alike { class, certainty, action, state, flags } = kind;
    let mut about: Vec<&str> = state.into_iter().chain(labels::certainty(certainty)).collect();
    about.extend(flags.iter().map(|flag| labels::flag_name(*flag)));
    let word = labels::class(class);
    let indent = columns.indent();
    let text = format!("{:indent$}{word:<11} {action:<8} {} objects", "", items.len());
    let text = if about.is_empty() { text } else { format!("{text}: {}", about.join(", ")) };
    match text.width() > sheet.width() {
        true => sheet.hanging(0, Tone::Plain, "", &text, indent + 2),
        false => sheet.line(&text.replacen(word, &sheet.paint(class_tone(class), word), 1)),
    }
    if most > 0 {
        let ids: Vec<_> = items.iter().map(|item| &item.id).collect();
        sheet.hanging(indent + 2, Tone::Plain, "", &listing(&ids, most), 2);
    }
    for changed in fold::common_fields(items) {
        field(sheet, indent + 2, changed);
    }
}

fn left(sheet: &Sheet, item: &Item, digits: usize) -> String {
    let number = format!("[{}]", item.number);
    let class = labels::class(item.class);
    let object = sheet.plain(&[Span::Object(item.id.clone())]);
    format!("{number:<0$} {class:<11} {1:<8} {object}", digits + 2, item.action)
}

fn heading(sheet: &mut Sheet, item: &Item, columns: Columns) {
    let left = left(sheet, item, columns.digits);
    let indent = columns.indent();
    let clause = sheet.plain(&item.clause);
    let state = item.state.unwrap_or_default();
    let at = columns.clause.max(left.width() + 2);
    let beside = !clause.is_empty() && at + clause.width() <= sheet.width();
    let mut line = left.clone();
    if beside {
        line = format!("{line}{:1$}{clause}", "", at - left.width());
    }
    let gap = sheet.width().checked_sub(line.width() + state.width()).filter(|gap| *gap > 1);
    let class = labels::class(item.class);
    let painted = sheet.paint(class_tone(item.class), class);
    if line.width() > sheet.width() {
        sheet.hanging(0, Tone::Plain, "", &line, indent);
    } else {
        let mut line = line.replacen(class, &painted, 1);
        if let (Some(gap), false) = (gap, state.is_empty()) {
            line.push_str(&format!("{:gap$}{1}", "", sheet.paint(Tone::Grave, state)));
        }
        sheet.line(&line);
    }
    if gap.is_none() && !state.is_empty() {
        sheet.text(indent, Tone::Grave, state, "");
    }
    if !beside && !clause.is_empty() {
        sheet.hanging(indent, Tone::Plain, "", &clause, 2);
    }
}

fn details(sheet: &mut Sheet, item: &Item, indent: usize) {
    if !item.flags.is_empty() {
        let flags: Vec<&str> = item.flags.iter().map(|flag| labels::flag_name(*flag)).collect();
        let word = if flags.len() == 1 { "Flag" } else { "Flags" };
        sheet.hanging(indent, Tone::Plain, "", &format!("{word}: {}.", flags.join(", ")), 2);
    }
    for line in &item.notes {
        sheet.sentence(indent, line, 2);
    }
    for line in item.reasons.iter().filter(|_| sheet.reasons()).collect::<Vec<_>>() {
        sheet.hanging(indent, Tone::Faint, "Why: ", &sheet.plain(line), 2);
    }
    for said in &item.said {
        tell(sheet, indent, said);
    }
    let most = if sheet.detail() == Detail::Full { usize::MAX } else { FIELDS };
    for changed in item.fields.iter().take(most) {
        field(sheet, indent, changed);
    }
    if let more @ 1.. = item.fields.len().saturating_sub(most) {
        let more = labels::count(more as u64, "more field");
        sheet.text(indent, Tone::Plain, "", &format!("and {more}"));
    }
    for said in &item.quotes {
        quote(sheet, indent, said);
    }
}

fn field(sheet: &mut Sheet, indent: usize, field: &Field) {
    let label = field.show_label();
    let [before, after] = field.show_values(sheet.detail());
    let line = format!("{label}  {} -> {}", before.text, after.text);
    if indent + line.width() <= sheet.width() {
        return sheet.text(indent, Tone::Plain, "", &line);
    }
    sheet.hanging(indent, Tone::Plain, "", &label, 2);
    for (tone, sign, Excerpt { text, whole }) in
        [(Tone::Bad, '-', before), (Tone::Good, '+', after)]
    {
        sheet.diff(indent + 2, tone, sign, &format!(" {text}"));
        if let Some(whole) = whole {
            sheet.marked(indent + 2, Tone::Faint, "\\ ", "\\ ", &whole);
        }
    }
}
