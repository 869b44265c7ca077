//! Expands `${variables}` as Flux does. Source: fluxcd/pkg `envsubst`.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use globset::Glob;
use serde::Serialize;

use crate::gitops::value::{UNKNOWN, digest, start, unknown};

const MAX_NESTING: usize = 16;
const MAX_BYTES: usize = 16 << 20;
/// In the arguments of a replacement, these stand for their second character.
const ESCAPES: [&str; 3] = ["\\/", "\\\\", "$$"];
/// Longer ones come before their prefixes.
const OPERATORS: [&str; 18] = [
    ":=", ":-", ":?", ":+", "=", ":", "//", "/#", "/%", "/", "##", "#", "%%", "%", "^^", "^", ",,",
    ",",
];

#[derive(Debug, Default, Serialize)]
pub(super) struct Variables {
    pub(super) values: BTreeMap<String, String>,
    /// Whether the cluster may have more.
    pub(super) is_incomplete: bool,
    /// The names that expansions needed and did not find.
    #[serde(skip)]
    unset: RefCell<BTreeSet<String>>,
}

impl Variables {
    /// The variables that a text uses without a default, and that have no value.
    pub(super) fn unset_in(&self, text: &str) -> BTreeSet<String> {
        let is_valid = self.expand(text).is_some();
        let unset = self.unset.take();
        // No value would mend an expression such as `${LIST[0]}`.
        if is_valid { unset } else { BTreeSet::new() }
    }

    /// `None` if the text has an expression that Flux refuses.
    pub(super) fn expand(&self, mut text: &str) -> Option<String> {
        self.until(&mut text, &[], &["$$"], 0)
    }

    /// Expands up to one of `ends`, or to the end of the text if there are none.
    fn until(
        &self,
        rest: &mut &str,
        ends: &[char],
        escapes: &[&str],
        depth: usize,
    ) -> Option<String> {
        let mut out = String::new();
        while !rest.is_empty() && !rest.starts_with(ends) {
            if depth > MAX_NESTING || out.len() > MAX_BYTES {
                return None;
            } else if eat(rest, "${") {
                out.push_str(&self.expression(rest, depth + 1)?);
            } else {
                if escapes.iter().any(|one| rest.starts_with(one)) {
                    *rest = rest.get(1..)?;
                }
                let mut characters = rest.chars();
                out.extend(characters.next());
                *rest = characters.as_str();
            }
        }
        Some(out)
    }

    /// Evaluates what follows `${`.
    fn expression(&self, rest: &mut &str, depth: usize) -> Option<String> {
        let is_length = eat(rest, "#");
        let end = rest.find(|c: char| !c.is_alphanumeric() && c != '_').filter(|end| *end > 0)?;
        let name;
        (name, *rest) = rest.split_at_checked(end)?;
        let operator = OPERATORS.into_iter().find(|one| eat(rest, one));
        let operator = if is_length { "length" } else { operator.unwrap_or_default() };
        let (first, second) = if operator.starts_with('/') {
            let first = self.until(rest, &['/'], &ESCAPES, depth)?;
            eat(rest, "/").then_some(())?;
            (first, self.until(rest, &['}'], &ESCAPES, depth)?)
        } else {
            (self.until(rest, &['}'], &[], depth)?, String::new())
        };
        eat(rest, "}").then_some(())?;
        let value = self.values.get(name).cloned();
        if matches!(operator, ":=" | ":-" | ":?" | ":+" | "=") {
            return Some(value.filter(|value| !value.is_empty()).unwrap_or(first));
        }
        if value.is_none() {
            self.unset.borrow_mut().insert(name.to_owned());
        }
        let value = value.or_else(|| self.is_incomplete.then(|| unknown(name))).unwrap_or_default();
        if value.contains(UNKNOWN) && !operator.is_empty() {
            return Some(format!("{value}-{}", start(&digest(&(operator, first, second)), 16)));
        }
        apply(&value, operator, &first, &second)
    }
}

fn eat(rest: &mut &str, prefix: &str) -> bool {
    rest.strip_prefix(prefix).map(|after| *rest = after).is_some()
}

fn apply(value: &str, operator: &str, first: &str, second: &str) -> Option<String> {
    let (head, tail) = value.split_at_checked(value.chars().next().map_or(0, char::len_utf8))?;
    Some(match (operator, first) {
        ("", "") => value.to_owned(),
        ("length", "") => value.len().to_string(),
        ("^^", "") => value.to_uppercase(),
        (",,", "") => value.to_lowercase(),
        ("^", "") => head.to_uppercase() + tail,
        (",", "") => head.to_lowercase() + tail,
        (":", _) => substring(value, first).unwrap_or(value).to_owned(),
        ("//", _) if value.len().saturating_mul(second.len()) < MAX_BYTES => {
            value.replace(first, second)
        }
        ("/", _) => value.replacen(first, second, 1),
        ("/#", _) => {
            value.strip_prefix(first).map_or(value.into(), |rest| format!("{second}{rest}"))
        }
        ("/%", _) => {
            value.strip_suffix(first).map_or(value.into(), |rest| format!("{rest}{second}"))
        }
        ("#" | "##" | "%" | "%%", _) => trim(value, operator, first).unwrap_or(value).to_owned(),
        _ => return None,
    })
}

fn substring<'v>(value: &'v str, bounds: &str) -> Option<&'v str> {
    let (from, length) = match bounds.split_once(':') {
        Some((from, length)) => (from, length.parse().ok()?),
        None => (bounds, value.len()),
    };
    let rest = value.get(from.parse::<usize>().ok()?..).unwrap_or_default();
    Some(rest.get(..length).unwrap_or(rest))
}

/// Removes the shortest or longest prefix or suffix that matches a pattern.
fn trim<'v>(value: &'v str, operator: &str, pattern: &str) -> Option<&'v str> {
    let pattern = Glob::new(pattern).ok()?.compile_matcher();
    let cuts = (0..=value.len()).filter_map(|at| value.split_at_checked(at));
    let cuts = cuts.map(|(a, b)| if operator.starts_with('#') { (a, b) } else { (b, a) });
    let kept =
        cuts.filter(|(cut, _)| !cut.is_empty() && pattern.is_match(cut)).map(|(_, kept)| kept);
    match operator.len() {
        1 => kept.max_by_key(|kept| kept.len()),
        _ => kept.min_by_key(|kept| kept.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_expression_is_no_unset_variable() {
        let variables = Variables::default();
        assert!(variables.unset_in("${LIST[0]}").is_empty());
        assert_eq!(variables.unset_in("${NAME}"), ["NAME".to_owned()].into());
    }
}
