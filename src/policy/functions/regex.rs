//! Go-compatible regular expression functions.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use regex::{Regex, RegexBuilder};
use regorus::Value;

use super::{CallError, go_regex, text};

/// Maximum size of a compiled pattern.
const MOST_SIZE: usize = 1 << 20;
/// Maximum number of cached patterns.
const MOST_KEPT: usize = 256;

/// Compiled patterns. Rules use the same few for every object.
///
/// They are shared rather than cloned, because a clone starts with an empty search cache.
pub(super) type Kept = Mutex<Option<HashMap<String, Arc<Regex>>>>;

static GO: Kept = Mutex::new(None);

/// Returns the regex cached under `key`, or compiles and caches the output of `translate`.
pub(super) fn compile(
    kept: &Kept,
    (key, pattern): (&str, &str),
    translate: impl FnOnce() -> Result<String, CallError>,
) -> Result<Arc<Regex>, CallError> {
    let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
    let kept = kept.get_or_insert_default();
    if let Some(regex) = kept.get(key) {
        return Ok(Arc::clone(regex));
    }
    let regex =
        RegexBuilder::new(&translate()?).size_limit(MOST_SIZE).build().map_err(|error| {
            let why = error.to_string().lines().last().unwrap_or_default().to_owned();
            CallError::Pattern { pattern: pattern.to_owned(), why }
        })?;
    if kept.len() >= MOST_KEPT {
        kept.clear();
    }
    let regex = Arc::new(regex);
    kept.insert(key.to_owned(), Arc::clone(&regex));
    Ok(regex)
}

fn go(pattern: &str) -> Result<Arc<Regex>, CallError> {
    let wrong = |why: &str| CallError::Pattern { pattern: pattern.to_owned(), why: why.to_owned() };
    compile(&GO, (pattern, pattern), || go_regex::translate(pattern).map_err(wrong))
}

/// The maximum number of matches; a negative argument means all.
fn most(arguments: &[Value]) -> Result<usize, CallError> {
    let number = arguments.get(2).and_then(|value| value.as_number().ok()?.as_i64());
    let number = number.ok_or(CallError::Operand(3, "a whole number"))?;
    Ok(usize::try_from(number).unwrap_or(usize::MAX))
}

fn texts<'a>(texts: impl Iterator<Item = &'a str>) -> Value {
    Value::from(texts.map(Value::from).collect::<Vec<Value>>())
}

pub(super) fn matches(arguments: &[Value]) -> Result<Value, CallError> {
    Ok(Value::from(go(text(arguments, 0)?)?.is_match(text(arguments, 1)?)))
}

pub(super) fn is_valid(arguments: &[Value]) -> Result<Value, CallError> {
    Ok(Value::from(text(arguments, 0).is_ok_and(|pattern| go(pattern).is_ok())))
}

pub(super) fn find(arguments: &[Value]) -> Result<Value, CallError> {
    let regex = go(text(arguments, 0)?)?;
    let found = regex.find_iter(text(arguments, 1)?).take(most(arguments)?);
    Ok(texts(found.map(|found| found.as_str())))
}

pub(super) fn find_submatches(arguments: &[Value]) -> Result<Value, CallError> {
    let regex = go(text(arguments, 0)?)?;
    let found = regex.captures_iter(text(arguments, 1)?).take(most(arguments)?);
    let groups = found
        .map(|found| texts(found.iter().map(|group| group.map_or("", |group| group.as_str()))));
    Ok(Value::from(groups.collect::<Vec<Value>>()))
}

pub(super) fn replace(arguments: &[Value]) -> Result<Value, CallError> {
    let regex = go(text(arguments, 1)?)?;
    Ok(Value::from(&*regex.replace_all(text(arguments, 0)?, text(arguments, 2)?)))
}

/// Like Go's `Regexp.Split`: an empty match at the start does not produce an empty part.
pub(super) fn split(arguments: &[Value]) -> Result<Value, CallError> {
    let (pattern, whole) = (text(arguments, 0)?, text(arguments, 1)?);
    let regex = go(pattern)?;
    if whole.is_empty() && !pattern.is_empty() {
        return Ok(texts(std::iter::once("")));
    }
    let mut parts = Vec::new();
    let (mut begin, mut end) = (0, 0);
    for found in regex.find_iter(whole) {
        end = found.start();
        if found.end() != 0 {
            parts.push(whole.get(begin..end).unwrap_or_default());
        }
        begin = found.end();
    }
    if end != whole.len() {
        parts.push(whole.get(begin..).unwrap_or_default());
    }
    Ok(texts(parts.into_iter()))
}

/// Matches a template with patterns between possibly nested delimiters: `urn:{.*}`.
pub(super) fn template_match(arguments: &[Value]) -> Result<Value, CallError> {
    let template = text(arguments, 0)?;
    let delimiter = |index: usize| {
        let mut characters = text(arguments, index)?.chars();
        let only = characters.next().filter(|c| c.is_ascii() && characters.next().is_none());
        only.ok_or(CallError::Operand(index + 1, "one character"))
    };
    let (open, close) = (delimiter(2)?, delimiter(3)?);
    let unbalanced = || CallError::Pattern {
        pattern: template.to_owned(),
        why: "its delimiters do not match".to_owned(),
    };
    let mut pattern = "^".to_owned();
    let (mut depth, mut begin) = (0_usize, 0);
    for (at, character) in template.char_indices() {
        if character == open {
            if depth == 0 {
                pattern.push_str(&regex::escape(template.get(begin..at).unwrap_or_default()));
                begin = at + 1;
            }
            depth += 1;
        } else if character == close {
            depth = depth.checked_sub(1).ok_or_else(unbalanced)?;
            if depth == 0 {
                pattern.push_str(&format!("({})", template.get(begin..at).unwrap_or_default()));
                begin = at + 1;
            }
        }
    }
    if depth != 0 {
        return Err(unbalanced());
    }
    pattern.push_str(&regex::escape(template.get(begin..).unwrap_or_default()));
    pattern.push('$');
    Ok(Value::from(go(&pattern)?.is_match(text(arguments, 1)?)))
}
