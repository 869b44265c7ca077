//! Lists changes in Markdown: in full while they fit, then by name.

use super::super::change::ChangeItem;
use super::super::escape::code_span;
use super::super::excerpt::Excerpt;
use super::super::field_change::FieldView;
use super::super::fold::{self, ChangeGroupKey, list_objects};
use super::super::span::{MAX_NAMES, Span};
use super::super::{Detail, labels};
use super::{MarkdownWriter, format_finding, quote};

/// Fields shown per change in a folded document.
const MAX_FIELDS: usize = 12;
/// Limits on names per group, tried in order until the list fits.
const NAME_LIMITS: [usize; 6] = [usize::MAX, 300, 100, 30, MAX_NAMES, 0];

/// The list, and how many of the changes are only named.
pub(super) fn list(
    writer: &MarkdownWriter,
    items: &[ChangeItem],
    room: usize,
) -> (MarkdownWriter, usize) {
    let chosen = fold::changes(items, room, |item| render_change(writer, item).text.len());
    let mut part = writer.new_section();
    for item in &chosen.expanded {
        part.text.push_str(&render_change(writer, item).text);
    }
    let named = chosen.grouped.iter().map(|(_, items)| items.len()).sum();
    let left = room.saturating_sub(part.text.len());
    let mut names = writer.new_section();
    for most in NAME_LIMITS {
        names = writer.new_section();
        for (kind, items) in &chosen.grouped {
            names.line(&render_group(*kind, items, most));
            for changed in fold::common_fields(items) {
                names.line(&format!("  - {}", field(writer, changed)));
            }
        }
        if names.text.len() <= left {
            break;
        }
    }
    part.text.push_str(&names.text);
    (part, named)
}

fn render_group(kind: ChangeGroupKey<'_>, items: &[&ChangeItem], limit: usize) -> String {
    let ChangeGroupKey { class, certainty, action, state, flags } = kind;
    let mut about: Vec<&str> = state.into_iter().chain(labels::certainty(certainty)).collect();
    about.extend(flags.iter().map(|flag| labels::flag_name(*flag)));
    let about = if about.is_empty() { String::new() } else { format!(" ({})", about.join(", ")) };
    let ids: Vec<_> = items.iter().map(|item| &item.id).collect();
    let names = match limit {
        0 => labels::count(ids.len() as u64, "object"),
        limit => format!("{}: {}", ids.len(), code_span(&list_objects(&ids, limit))),
    };
    format!("- **{}** {action} {names}{about}", labels::class(class))
}

fn render_change(writer: &MarkdownWriter, item: &ChangeItem) -> MarkdownWriter {
    let mut part = writer.new_section();
    let object = writer.span(&[Span::Object(item.id.clone())]);
    let class = labels::class(item.class);
    let mut line = format!("- [{}] **{class}** {} {object}", item.number, item.action);
    if !item.clause.is_empty() {
        line.push_str(&format!(": {}", writer.span(&item.clause)));
    }
    line.extend(item.state.map(|state| format!(" **{state}**")));
    part.line(&line);
    if !item.flags.is_empty() {
        let flags: Vec<&str> = item.flags.iter().map(|flag| labels::flag_name(*flag)).collect();
        part.line(&format!("  - Flags: {}", flags.join(", ")));
    }
    for line in &item.notes {
        part.line(&format!("  - {}", writer.span(line)));
    }
    for said in &item.said {
        part.line(&format!("  - {}", format_finding(writer, said)));
    }
    let most = if writer.detail == Detail::Full { usize::MAX } else { MAX_FIELDS };
    for field in item.fields.iter().take(most) {
        part.line(&format!("  - {}", self::field(writer, field)));
    }
    if let more @ 1.. = item.fields.len().saturating_sub(most) {
        part.line(&format!("  - and {}", labels::count(more as u64, "more field")));
    }
    for said in &item.quotes {
        part.line(&format!("  - {}", quote(writer, said)));
    }
    part
}

fn field(writer: &MarkdownWriter, field: &FieldView) -> String {
    let values = field.show_values(writer.detail).map(|Excerpt { text, whole }| {
        let whole = whole.map(|whole| format!(" ({whole})")).unwrap_or_default();
        format!("{}{whole}", code_span(&text))
    });
    format!("{}: {}", code_span(&field.show_label()), values.join(" -> "))
}
