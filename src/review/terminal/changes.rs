//! Lists changes for a terminal: in full while they fit, then by name.

use unicode_width::UnicodeWidthStr as _;

use super::super::change::ChangeItem;
use super::super::field_change::FieldView;
use super::super::fold::{self, ChangeGroupKey, list_objects};
use super::super::labels;
use super::super::span::{MAX_NAMES, Span};
use super::super::wrap::{TerminalWriter, Tone, clipped};
use super::super::{Detail, excerpt::Excerpt};
use super::{class_tone, quote, write_finding};

/// Fields shown per change on a folded page.
const MAX_FIELDS: usize = 12;
/// Limits on names per group, tried in order until the list fits.
const NAME_LIMITS: [usize; 5] = [usize::MAX, 100, 30, MAX_NAMES, 0];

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
pub(super) fn write(
    writer: &TerminalWriter,
    items: &[ChangeItem],
    room: usize,
) -> (TerminalWriter, usize) {
    let digits = items.len().to_string().len();
    let chosen = fold::changes(items, room, |item| {
        let mut one = writer.new_section();
        write_change(&mut one, item, Columns { digits, clause: 0 });
        one.rows()
    });
    let widths = chosen.expanded.iter().map(|item| heading_prefix(writer, item, digits).width());
    let columns = Columns { digits, clause: widths.filter(|w| *w <= 54).max().unwrap_or(0) + 2 };
    let mut part = writer.new_section();
    for item in &chosen.expanded {
        write_change(&mut part, item, columns);
    }
    let named = chosen.grouped.iter().map(|(_, items)| items.len()).sum();
    if named > 0 {
        part.blank_line();
        let left = room.saturating_sub(part.rows());
        let named = NAME_LIMITS.iter().map(|most| {
            let mut names = writer.new_section();
            for (kind, items) in &chosen.grouped {
                write_group(&mut names, *kind, items, columns, *most);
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
        last.iter().for_each(|names| part.append(names));
    }
    (part, named)
}

/// Writes the heading of each item. `of` is the total number of changes.
pub(super) fn headings(writer: &mut TerminalWriter, items: &[&ChangeItem], of: usize) {
    let digits = of.to_string().len();
    for item in items {
        let clause = heading_prefix(writer, item, digits).width() + 2;
        heading(writer, item, Columns { digits, clause });
    }
}

/// Formats a change as one line, truncated to fit. `of` is the total number of changes.
pub(super) fn one_line(writer: &TerminalWriter, item: &ChangeItem, of: usize) -> String {
    let flags = item.flags.iter().map(|flag| labels::flag_name(*flag));
    let about: Vec<&str> = item.state.into_iter().chain(flags).collect();
    let left = heading_prefix(writer, item, of.to_string().len());
    let line = clipped(&format!("{left}  {}", about.join(", ")), writer.width());
    let class = labels::class(item.class);
    line.replacen(class, &writer.paint(class_tone(item.class), class), 1)
}

fn write_change(writer: &mut TerminalWriter, item: &ChangeItem, columns: Columns) {
    heading(writer, item, columns);
    details(writer, item, columns.indent());
}

/// Writes a group of similar changes by name. Critical groups ignore the limit `most`.
fn write_group(
    writer: &mut TerminalWriter,
    kind: ChangeGroupKey<'_>,
    items: &[&ChangeItem],
    columns: Columns,
    most: usize,
) {
    if let [one] = items {
        return heading(writer, one, Columns { clause: 0, ..columns });
    }
    let most = if kind.is_critical() { usize::MAX } else { most };
    let ChangeGroupKey { class, certainty, action, state, flags } = kind;
    let mut about: Vec<&str> = state.into_iter().chain(labels::certainty(certainty)).collect();
    about.extend(flags.iter().map(|flag| labels::flag_name(*flag)));
    let word = labels::class(class);
    let indent = columns.indent();
    let text = format!("{:indent$}{word:<11} {action:<8} {} objects", "", items.len());
    let text = if about.is_empty() { text } else { format!("{text}: {}", about.join(", ")) };
    match text.width() > writer.width() {
        true => writer.hanging(0, Tone::Plain, "", &text, indent + 2),
        false => writer.line(&text.replacen(word, &writer.paint(class_tone(class), word), 1)),
    }
    if most > 0 {
        let ids: Vec<_> = items.iter().map(|item| &item.id).collect();
        writer.hanging(indent + 2, Tone::Plain, "", &list_objects(&ids, most), 2);
    }
    for changed in fold::common_fields(items) {
        field(writer, indent + 2, changed);
    }
}

fn heading_prefix(writer: &TerminalWriter, item: &ChangeItem, digits: usize) -> String {
    let number = format!("[{}]", item.number);
    let class = labels::class(item.class);
    let object = writer.plain(&[Span::Object(item.id.clone())]);
    format!("{number:<0$} {class:<11} {1:<8} {object}", digits + 2, item.action)
}

fn heading(writer: &mut TerminalWriter, item: &ChangeItem, columns: Columns) {
    let left = heading_prefix(writer, item, columns.digits);
    let indent = columns.indent();
    let clause = writer.plain(&item.clause);
    let state = item.state.unwrap_or_default();
    let at = columns.clause.max(left.width() + 2);
    let beside = !clause.is_empty() && at + clause.width() <= writer.width();
    let mut line = left.clone();
    if beside {
        line = format!("{line}{:1$}{clause}", "", at - left.width());
    }
    let gap = writer.width().checked_sub(line.width() + state.width()).filter(|gap| *gap > 1);
    let class = labels::class(item.class);
    let painted = writer.paint(class_tone(item.class), class);
    if line.width() > writer.width() {
        writer.hanging(0, Tone::Plain, "", &line, indent);
    } else {
        let mut line = line.replacen(class, &painted, 1);
        if let (Some(gap), false) = (gap, state.is_empty()) {
            line.push_str(&format!("{:gap$}{1}", "", writer.paint(Tone::Critical, state)));
        }
        writer.line(&line);
    }
    if gap.is_none() && !state.is_empty() {
        writer.text(indent, Tone::Critical, state, "");
    }
    if !beside && !clause.is_empty() {
        writer.hanging(indent, Tone::Plain, "", &clause, 2);
    }
}

fn details(writer: &mut TerminalWriter, item: &ChangeItem, indent: usize) {
    if !item.flags.is_empty() {
        let flags: Vec<&str> = item.flags.iter().map(|flag| labels::flag_name(*flag)).collect();
        let word = if flags.len() == 1 { "Flag" } else { "Flags" };
        writer.hanging(indent, Tone::Plain, "", &format!("{word}: {}.", flags.join(", ")), 2);
    }
    for line in &item.notes {
        writer.sentence(indent, line, 2);
    }
    for line in item.reasons.iter().filter(|_| writer.reasons()).collect::<Vec<_>>() {
        writer.hanging(indent, Tone::Faint, "Why: ", &writer.plain(line), 2);
    }
    for said in &item.said {
        write_finding(writer, indent, said);
    }
    let most = if writer.detail() == Detail::Full { usize::MAX } else { MAX_FIELDS };
    for changed in item.fields.iter().take(most) {
        field(writer, indent, changed);
    }
    if let more @ 1.. = item.fields.len().saturating_sub(most) {
        let more = labels::count(more as u64, "more field");
        writer.text(indent, Tone::Plain, "", &format!("and {more}"));
    }
    for said in &item.quotes {
        quote(writer, indent, said);
    }
}

fn field(writer: &mut TerminalWriter, indent: usize, field: &FieldView) {
    let label = field.show_label();
    let [before, after] = field.show_values(writer.detail());
    let line = format!("{label}  {} -> {}", before.text, after.text);
    if indent + line.width() <= writer.width() {
        return writer.text(indent, Tone::Plain, "", &line);
    }
    writer.hanging(indent, Tone::Plain, "", &label, 2);
    for (tone, sign, Excerpt { text, whole }) in
        [(Tone::Bad, '-', before), (Tone::Good, '+', after)]
    {
        writer.diff(indent + 2, tone, sign, &format!(" {text}"));
        if let Some(whole) = whole {
            writer.prefixed(indent + 2, Tone::Faint, "\\ ", "\\ ", &whole);
        }
    }
}
