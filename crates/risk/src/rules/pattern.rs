//! Patterns for names, values and field paths.

use std::borrow::Cow;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

/// Whether `text` matches a pattern in which `*` stands for any text.
pub fn glob(pattern: &str, text: &str) -> bool {
    // Each object meets hundreds of patterns, and the first letter rules out most of them.
    if pattern
        .bytes()
        .next()
        .is_some_and(|first| first != b'*' && text.bytes().next() != Some(first))
    {
        return false;
    }
    let Some((start, pattern)) = pattern.split_once('*') else { return pattern == text };
    let (middle, end) = pattern.rsplit_once('*').unwrap_or(("", pattern));
    let rest = text.strip_prefix(start).and_then(|rest| rest.strip_suffix(end));
    rest.and_then(|rest| {
        middle.split('*').try_fold(rest, |rest, part| Some(rest.split_once(part)?.1))
    })
    .is_some()
}

/// A field name without case and underscores, so that `MinSize` and `min_size` are the same.
pub fn fold(name: &str) -> String {
    name.chars().filter(|c| *c != '_').map(|c| c.to_ascii_lowercase()).collect()
}

/// Whether a value says anything. Providers write an unset field as null, `""` or `[]`.
pub(crate) fn is_present(value: &Value) -> bool {
    !value.is_null() && value != "" && value.as_array().is_none_or(|items| !items.is_empty())
}

/// The items of a list. Any other value is a list of one.
pub fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// A string as it is, and any other value as JSON.
pub(crate) fn to_text(value: &Value) -> Cow<'_, str> {
    value.as_str().map_or_else(|| value.to_string().into(), Cow::Borrowed)
}

/// Whether a value matches any pattern, ignoring case. Only `""` matches the empty text, and `\*`
/// matches a literal `*`.
pub(super) fn is_one_of(patterns: &[String], text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    patterns.iter().any(|pattern| match pattern.as_str() {
        "" => text.is_empty(),
        "\\*" => text == "*",
        _ => !text.is_empty() && glob(&pattern.to_ascii_lowercase(), &text),
    })
}

/// A JSON pointer without list indexes. In a segment, `*` matches any text and `|` separates
/// alternatives; `**` matches any number of segments. Case and underscores are ignored.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(rename = "FieldPath")]
pub struct FieldPattern {
    folded: String,
    /// For the baseline, because Kubernetes does not ignore case.
    written: String,
}

/// A value, and the object that has it as a field.
#[derive(Clone, Copy)]
pub(crate) struct Found<'v> {
    pub(crate) value: &'v Value,
    pub(crate) parent: &'v Value,
}

impl TryFrom<String> for FieldPattern {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let path = Self { folded: fold(&text), written: text };
        let names = || path.segments().flat_map(|segment| segment.split('|'));
        if names().any(str::is_empty) {
            return Err("a path has no empty segment; write it like /spec/replicas");
        }
        if names().any(|name| name.contains('[') || name.parse::<usize>().is_ok()) {
            return Err("a path has no list indexes; it applies to every item");
        }
        // Each one multiplies the time that matching takes.
        if path.folded.matches("**").count() > 2 || path.folded.ends_with("**") {
            return Err("a path has `**` at most twice, and not at its end");
        }
        Ok(path)
    }
}

type Segments<'a> = std::str::Split<'a, char>;

impl FieldPattern {
    /// The pattern, without case and underscores.
    pub fn as_str(&self) -> &str {
        &self.folded
    }

    fn segments(&self) -> Segments<'_> {
        self.folded.strip_prefix('/').unwrap_or(&self.folded).split('/')
    }

    /// Whether it starts beside another field, rather than at the root.
    pub fn is_relative(&self) -> bool {
        !self.folded.starts_with('/')
    }

    /// Whether it matches a path of [folded](fold) names.
    pub fn matches(&self, names: &[String]) -> bool {
        matches(self.segments(), names)
    }

    /// The pattern as its file has it.
    pub(crate) fn as_written(&self) -> &str {
        &self.written
    }

    /// The present values at this path, with lists flattened.
    pub(crate) fn find<'v>(&self, root: &'v Value) -> Vec<Found<'v>> {
        let mut found = Vec::new();
        collect(self.segments(), Found { value: root, parent: root }, &mut found);
        found
    }

    /// The strings at this path.
    pub(crate) fn texts<'v>(&self, root: &'v Value) -> Vec<&'v str> {
        self.find(root).into_iter().filter_map(|found| found.value.as_str()).collect()
    }

    /// Whether any value at this path matches a pattern. A relative path starts at `parent`.
    pub(super) fn has(&self, patterns: &[String], root: &Value, parent: &Value) -> bool {
        match self.find(if self.is_relative() { parent } else { root }).as_slice() {
            [] => is_one_of(patterns, ""),
            found => found.iter().any(|one| is_one_of(patterns, &to_text(one.value))),
        }
    }
}

/// The present values at a path that is written in the code, already [folded](fold).
pub(super) fn values_at<'v>(root: &'v Value, path: &str) -> Vec<&'v Value> {
    let mut found = Vec::new();
    collect(path.split('/'), Found { value: root, parent: root }, &mut found);
    found.into_iter().map(|found| found.value).collect()
}

/// The first of [`values_at`] as lowercase text; empty if there is none.
pub(super) fn text_at(root: &Value, path: &str) -> String {
    values_at(root, path).first().map(|value| to_text(value).to_lowercase()).unwrap_or_default()
}

/// How specifically a pattern names a field or an object around it, or `None` if it names neither.
/// Names must match exactly, as in Kubernetes. The more and the more literal segments, the higher.
pub(crate) fn specificity(pattern: &str, names: &[String]) -> Option<u32> {
    let mut names = names.iter();
    let mut score = 0;
    for segment in pattern.split('/').skip(1) {
        if !matches_name(segment, names.next()?) {
            return None;
        }
        score += match segment {
            "*" => 1,
            _ if segment.contains('*') => 3,
            _ => 4,
        };
    }
    Some(score)
}

fn matches_name(segment: &str, name: &str) -> bool {
    segment.split('|').any(|pattern| match pattern.contains('~') {
        true => glob(&pattern.replace("~1", "/").replace("~0", "~"), name),
        false => glob(pattern, name),
    })
}

fn matches(mut pattern: Segments<'_>, names: &[String]) -> bool {
    match (pattern.next(), names) {
        (None, _) => names.is_empty(),
        (Some("**"), _) => (0..names.len())
            .filter_map(|skipped| names.get(skipped..))
            .any(|rest| matches(pattern.clone(), rest)),
        (Some(segment), [name, rest @ ..]) => matches_name(segment, name) && matches(pattern, rest),
        (Some(_), []) => false,
    }
}

fn collect<'v>(pattern: Segments<'_>, at: Found<'v>, found: &mut Vec<Found<'v>>) {
    if let Value::Array(items) = at.value {
        for value in items {
            collect(pattern.clone(), Found { value, ..at }, found);
        }
        return;
    }
    let mut rest = pattern.clone();
    let Some(segment) = rest.next() else {
        return found.extend(is_present(at.value).then_some(at));
    };
    if segment == "**" {
        collect(rest.clone(), at, found);
    }
    for (name, value) in at.value.as_object().into_iter().flatten() {
        let inner = Found { value, parent: at.value };
        if segment == "**" {
            collect(pattern.clone(), inner, found);
        } else if matches_name(segment, &fold(name)) {
            collect(rest.clone(), inner, found);
        }
    }
}
