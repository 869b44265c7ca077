//! Lines are made of spans that record where their text came from, so none can bypass sanitizing.

use super::Detail;
use super::escape::code_span;
use super::sanitize::{Kind, Sanitized, sanitize};
use super::untrusted::{Untrusted, quoted};
use crate::document::ids::{IdParts, ResourceId};
use crate::manifest::object;

/// A part of a line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Span {
    /// Countersign's own text.
    Words(String),
    /// Text from any other source.
    Other(Untrusted),
    /// An object, as `Kind namespace/name`.
    Object(ResourceId),
    /// A command to type.
    Command(String),
}

/// A logical line, which a renderer may wrap.
pub type Line = Vec<Span>;

impl Span {
    /// Countersign's own text.
    pub(super) fn words(text: impl Into<String>) -> Self {
        Self::Words(text.into())
    }

    /// An untrusted name from the plan.
    pub(super) fn name(text: impl Into<String>) -> Self {
        Self::Other(Untrusted::name(text))
    }

    /// Untrusted sentences.
    pub(super) fn prose(text: impl Into<String>) -> Self {
        Self::Other(Untrusted::prose(text))
    }

    /// Sanitizes the span. Our own text is sanitized too, since it may include a number or label.
    pub(super) fn show(&self, detail: Detail) -> Sanitized {
        match self {
            Self::Words(text) | Self::Command(text) => sanitize(text, Kind::Source, usize::MAX),
            Self::Other(text) => text.show(detail),
            Self::Object(id) => object_name(id, detail),
        }
    }

    /// Whether it is untrusted prose.
    pub(super) fn is_prose(&self) -> bool {
        matches!(self, Self::Other(text) if text.is_prose())
    }
}

/// `Kind namespace/name`, with each part sanitized.
fn object_name(id: &ResourceId, detail: Detail) -> Sanitized {
    let IdParts { group, kind, namespace, name } = &**id;
    let mut left_out = 0;
    let mut part = |text: &str| {
        if text.is_empty() {
            return String::new();
        }
        let Sanitized { text, cut } = Untrusted::name(text).show(detail);
        left_out += cut;
        text
    };
    let harmless = IdParts {
        group: part(group),
        kind: part(kind),
        namespace: part(namespace),
        name: part(name),
    };
    Sanitized { text: object::words(&harmless.into()), cut: left_out }
}

/// How many names a folded page lists before it counts the rest.
pub(super) const NAMES: usize = 6;

/// Joins items with commas, limited to [`MAX_NAMES`] on a folded page.
pub(super) fn some<T>(all: &[T], detail: Detail, span: impl Fn(&T) -> Span) -> Line {
    let most = if detail == Detail::Full { usize::MAX } else { NAMES };
    let mut line = Line::new();
    for (index, one) in all.iter().take(most).enumerate() {
        line.extend((index > 0).then(|| Span::words(", ")));
        line.push(span(one));
    }
    if let more @ 1.. = all.len().saturating_sub(most) {
        line.push(Span::words(format!(" and {more} more")));
    }
    line
}

/// Renders a line as plain text, with untrusted prose in quotes.
pub(super) fn plain(line: &[Span], detail: Detail) -> String {
    let span = |span: &Span| match span {
        Span::Command(_) => format!("`{}`", span.show(detail).text),
        Span::Other(text) if text.is_prose() => quoted(&text.show(detail).text),
        Span::Words(_) | Span::Other(_) | Span::Object(_) => span.show(detail).text,
    };
    line.iter().map(span).collect()
}

/// Renders a line as Markdown, with untrusted text in code spans.
pub(super) fn markdown(line: &[Span], detail: Detail) -> String {
    let span = |span: &Span| match span {
        Span::Words(_) => span.show(detail).text,
        Span::Other(_) | Span::Object(_) | Span::Command(_) => code_span(&span.show(detail).text),
    };
    line.iter().map(span).collect()
}
