//! Safe HTML text. All page content goes through this module or an auto-escaping template.
//! Untrusted text is sanitized as for a terminal, then escaped.

use std::fmt::{self, Display, Formatter, Write as _};

use askama::Template;
use askama::filters::HtmlSafe;

use super::super::Detail;
use super::super::escape::escape_html;
use super::super::sanitize::sanitize_prose;
use super::super::span::Span;

/// An HTML fragment, produced by a template or this module, that needs no further escaping.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Html(String);

impl Html {
    /// Renders a template. Writing to a string cannot fail.
    pub fn from_template(template: &impl Template) -> Self {
        Self(template.render().unwrap_or_default())
    }

    /// Concatenates fragments.
    pub fn join(pieces: impl IntoIterator<Item = Self>) -> Self {
        Self(pieces.into_iter().map(|piece| piece.0).collect())
    }

    /// Wraps built-in content, such as the style sheet, without escaping it.
    pub(super) fn from_static(text: &'static str) -> Self {
        Self(text.to_owned())
    }

    /// Sanitizes and escapes untrusted text.
    pub fn text(text: &str) -> Self {
        Self(escape_html(&sanitize_prose(text)))
    }

    /// Escapes text that is already sanitized.
    pub(super) fn from_sanitized(text: &str) -> Self {
        Self(escape_html(text))
    }

    /// Returns the markup.
    pub fn into_string(self) -> String {
        self.0
    }

    /// Whether there is nothing in it.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Display for Html {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl HtmlSafe for Html {}

/// Renders a line, isolating untrusted spans so that they cannot imitate or reorder our own text.
pub(super) fn line(line: &[Span], detail: Detail) -> Html {
    let mut out = String::new();
    for span in line {
        let text = escape_html(&span.sanitized(detail));
        // Writing to a text cannot fail.
        let _ = match span {
            Span::Text(_) | Span::Label(_) => write!(out, "{text}"),
            Span::Command(_) => write!(out, "<code>{text}</code>"),
            Span::Untrusted(_) if span.is_prose() => write!(out, "<q><bdi>{text}</bdi></q>"),
            Span::Object(_) | Span::Untrusted(_) => write!(out, "<bdi>{text}</bdi>"),
        };
    }
    Html(out)
}

/// Several lines.
pub(super) fn lines(all: &[Vec<Span>], detail: Detail) -> Vec<Html> {
    all.iter().map(|one| line(one, detail)).collect()
}
