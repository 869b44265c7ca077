//! Lines are made of spans that record where their text came from, so none can bypass sanitizing.

use countersign_core::document::ids::{IdParts, ResourceId};
use countersign_manifest::builtin_kinds::is_kind_in_any_case;
use countersign_manifest::object;
use countersign_manifest::placeholder::UNNAMED_OWN_CLUSTER;

use super::Detail;
use super::escape::code_span;
use super::sanitize::{TextKind, sanitize};
use super::untrusted::{Untrusted, quoted};

/// A part of a line.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Span {
    /// Countersign's own text.
    Text(String),
    /// The name of the fact that a line tells, with what joins it to the value: `Approvals: `.
    Label(&'static str),
    /// Text from any other source.
    Untrusted(Untrusted),
    /// An object, as `Kind namespace/name`.
    Object(ResourceId),
    /// A command to type.
    Command(String),
}

/// A logical line, which a renderer may wrap.
pub(crate) type Line = Vec<Span>;

impl Span {
    /// Countersign's own text.
    pub(super) fn text(text: impl Into<String>) -> Self {
        Self::Text(text.into())
    }

    /// An untrusted name from the plan.
    pub(super) fn name(text: impl Into<String>) -> Self {
        Self::Untrusted(Untrusted::name(text))
    }

    /// Untrusted sentences.
    pub(super) fn prose(text: impl Into<String>) -> Self {
        Self::Untrusted(Untrusted::prose(text))
    }

    /// The explanation of a risk rule. Users write rules too, so only plain words count as our own.
    pub(super) fn explanation(text: &str) -> Self {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || " ,;:.'()-/=".contains(c);
        // An underscore within a word, as in `DB_HOST`, is no emphasis.
        let is_within_word = |(at, _): (usize, &str)| {
            let around = [at.checked_sub(1), Some(at + 1)].map(|at| text.as_bytes().get(at?));
            around.iter().all(|byte| byte.is_some_and(u8::is_ascii_alphanumeric))
        };
        let is_words = text.chars().all(|c| c == '_' || is_plain(c))
            && text.match_indices('_').all(is_within_word);
        match is_words && !text.contains("://") && !text.contains("www.") {
            true => Self::text(text),
            false => Self::Untrusted(Untrusted::value(text)),
        }
    }

    /// Sanitizes the span. Our own text is sanitized too, since it may include a number or label.
    pub(super) fn sanitized(&self, detail: Detail) -> String {
        match self {
            Self::Text(text) | Self::Command(text) => sanitize(text, TextKind::Source, usize::MAX),
            Self::Label(label) => (*label).to_owned(),
            Self::Untrusted(text) => text.sanitized(detail),
            Self::Object(id) => object_name(id, detail),
        }
    }

    /// Whether it is untrusted prose.
    pub(super) fn is_prose(&self) -> bool {
        matches!(self, Self::Untrusted(text) if text.is_prose())
    }
}

/// A line that tells one fact in our own words. A web page sets its label apart.
pub(super) fn fact(label: &'static str, value: impl Into<String>) -> Line {
    vec![Span::Label(label), Span::text(value)]
}

/// Everybody knows the kinds of these API groups, and those of Flux, without their group.
const WELL_KNOWN_GROUPS: [&str; 5] = [
    "argoproj.io",
    "cert-manager.io",
    "external-secrets.io",
    "gateway.networking.k8s.io",
    "monitoring.coreos.com",
];

/// The id without a well-known group. A built-in kind in such a group is a mistake, so that keeps it.
pub(crate) fn short_id(id: &ResourceId) -> ResourceId {
    let is_known =
        WELL_KNOWN_GROUPS.contains(&id.group.as_str()) || id.group.ends_with(".toolkit.fluxcd.io");
    if is_known && !is_kind_in_any_case(&id.kind) {
        return IdParts { group: String::new(), ..IdParts::clone(id) }.into();
    }
    id.clone()
}

/// `Kind namespace/name`, with each part sanitized.
fn object_name(id: &ResourceId, detail: Detail) -> String {
    let id = short_id(id);
    let IdParts { group, kind, namespace, name } = &*id;
    let part = |text: &str| match text {
        "" => String::new(),
        text => Untrusted::name(text).sanitized(detail),
    };
    let harmless = IdParts {
        group: part(group),
        kind: part(kind),
        namespace: part(namespace),
        name: part(name),
    };
    let shown = object::display_id(&harmless.into());
    if detail == Detail::Folded && kind == "Application" {
        with_cluster_parameter(shown)
    } else {
        shown
    }
}

/// Writes the unknown name of Argo CD's own cluster as the template of an ApplicationSet does.
pub(super) fn with_cluster_parameter(text: String) -> String {
    match text.split_once(UNNAMED_OWN_CLUSTER) {
        Some((start, rest)) => {
            [start, "{{name}}", rest.trim_start_matches(char::is_numeric)].concat()
        }
        None => text,
    }
}

/// How many names a folded page lists before it counts the rest.
pub(super) const MAX_NAMES: usize = 6;

/// Joins items with commas, limited to [`MAX_NAMES`] on a folded page.
pub(super) fn comma_list<T>(all: &[T], detail: Detail, span: impl Fn(&T) -> Span) -> Line {
    join(all.iter().map(|one| vec![span(one)]), detail.limit(MAX_NAMES))
}

/// Joins up to `limit` items with commas, and counts the rest.
fn join(mut items: impl Iterator<Item = Line>, limit: usize) -> Line {
    let mut line = items.by_ref().take(limit).collect::<Vec<_>>().join(&Span::text(", "));
    if let more @ 1.. = items.count() {
        line.push(Span::text(format!(" and {more} more")));
    }
    line
}

/// `lead`, the items and a full stop; `None` without items.
pub(super) fn listing(
    lead: impl Into<String>,
    items: impl Iterator<Item = Line>,
    limit: usize,
) -> Option<Line> {
    let items = join(items, limit);
    (!items.is_empty()).then(|| [vec![Span::text(lead)], items, vec![Span::text(".")]].concat())
}

/// `Deployments` if all objects have that kind, else `objects`.
pub(super) fn plural_of<'i>(mut ids: impl Iterator<Item = &'i ResourceId>) -> Span {
    let kind = ids.next().map(|id| id.kind.as_str());
    let is_word = |kind: &&str| kind.starts_with(char::is_uppercase) && !kind.contains(':');
    match kind.filter(is_word).filter(|kind| ids.all(|id| id.kind == *kind)) {
        Some(kind) => Span::name(super::labels::plural(kind)),
        None => Span::text("objects"),
    }
}

/// Renders a line as plain text, with untrusted prose in quotes.
pub(super) fn plain(line: &[Span], detail: Detail) -> String {
    let span = |span: &Span| match span {
        Span::Command(_) => format!("`{}`", span.sanitized(detail)),
        Span::Untrusted(text) if text.is_prose() => quoted(&text.sanitized(detail)),
        Span::Text(_) | Span::Label(_) | Span::Untrusted(_) | Span::Object(_) => {
            span.sanitized(detail)
        }
    };
    line.iter().map(span).collect()
}

/// Renders a line as Markdown, with untrusted text in code spans.
pub(super) fn markdown(line: &[Span], detail: Detail) -> String {
    let span = |span: &Span| match span {
        Span::Text(_) | Span::Label(_) => span.sanitized(detail),
        Span::Untrusted(_) | Span::Object(_) | Span::Command(_) => {
            code_span(&span.sanitized(detail))
        }
    };
    line.iter().map(span).collect()
}
