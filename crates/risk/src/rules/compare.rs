//! Decides whether a field changes in the direction that a rule describes.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use serde_json::Value;

use super::Subject;
use super::diff::Field;
use super::format::{Direction, FieldRule};
use super::pattern::{fold, is_one_of, is_present, items, to_text};
use super::ranges::Admitted;

/// Whether the change is the one that the rule describes; `None` if the values do not tell.
pub(super) fn matches(rule: &FieldRule, field: &Field<'_>, subject: &Subject<'_>) -> Option<bool> {
    if field.unknown {
        return rule.matches_any_change().then_some(true);
    }
    if field.is_hidden() && !matches!(rule.when, Direction::Added | Direction::Removed) {
        let needs_old = matches!(
            rule.when,
            Direction::Loses | Direction::Narrowed | Direction::Replaced | Direction::TurnedOff
        );
        return Some(!needs_old || matches!(field.sides, [Some(_), _]));
    }
    let default = default_of(rule, subject).unwrap_or_default();
    let [old, new] = field.sides.map(|side| side.map_or(default.into(), to_text));
    let is_among = |patterns: &[String]| {
        field.sides.map(|side| match side {
            Some(value) => items(value).iter().any(|item| is_one_of(patterns, &to_text(item))),
            None => is_one_of(patterns, default),
        })
    };
    if !rule.from.is_empty() && is_among(&rule.from) != [true, false] {
        return Some(false);
    }
    if !rule.to.is_empty() && is_among(&rule.to) != [false, true] {
        return (!is_placeholder(&new)).then_some(false);
    }
    let [before, after] = field.sides;
    let order = || match field.sides.iter().flatten().all(|side| side.is_array()) {
        true => {
            Some(after.map(|list| items(list).len()).cmp(&before.map(|list| items(list).len())))
        }
        false => compare_amounts(&new, &old, &rule.unlimited),
    };
    Some(match rule.when {
        Direction::Changed => old != new,
        Direction::Added => before.is_none(),
        Direction::Removed => after.is_none(),
        Direction::Replaced => !old.is_empty() && !new.is_empty() && old != new,
        Direction::Moved => !folders(&old).eq(folders(&new)),
        Direction::Lowered => order()?.is_lt(),
        Direction::Raised => order()?.is_gt(),
        Direction::Halved => ratio(&new, &old, &rule.unlimited)? < 0.5,
        Direction::Multiplied => ratio(&new, &old, &rule.unlimited)? > 4.0,
        Direction::TurnedOff if is_placeholder(&old) => return None,
        Direction::TurnedOff => is_on(&old) && !is_on(&new),
        Direction::TurnedOn if is_placeholder(&new) => return None,
        Direction::TurnedOn => !is_on(&old) && is_on(&new),
        Direction::Loses => first_missing(before, subject.after, &field.names).is_some(),
        Direction::Gains => first_missing(after, subject.before, &field.names).is_some(),
        Direction::Narrowed | Direction::Widened => {
            first_unadmitted(rule, field, subject).is_some()
        }
        Direction::MajorVersion => version(&old)?.first() != version(&new)?.first(),
        Direction::Downgraded => {
            let mut pairs = version(&old)?.into_iter().zip(version(&new)?);
            pairs.find(|(old, new)| old != new).is_some_and(|(old, new)| new < old)
        }
    })
}

/// The value of an absent field.
fn default_of<'a>(rule: &'a FieldRule, subject: &Subject<'a>) -> Option<&'a str> {
    let inherited = rule.default_from.as_ref().and_then(|path| path.texts(subject.after).pop());
    inherited.or(rule.default.as_deref())
}

/// Whether a rule's `when`, `from` and `to` hold for two values, regardless of their surroundings.
pub(super) fn matches_values(rule: &FieldRule, sides: [Option<&Value>; 2]) -> bool {
    let field = Field {
        pointer: Pointer::default(),
        names: Vec::new(),
        sides: sides.map(|side| side.filter(|value| !value.is_null())),
        parent: &Value::Null,
        is_in_lone_item: false,
        unknown: false,
        descendants: 0,
    };
    matches(rule, &field, &Subject::new("", &Value::Null, &Value::Null)) == Some(true)
}

/// Whether a value is a variable, a template or an intrinsic function.
fn is_placeholder(text: &str) -> bool {
    text.contains('{')
}

fn folders(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|name| !matches!(*name, "" | "."))
}

fn is_on(text: &str) -> bool {
    ["true", "enabled", "active", "on", "yes"].iter().any(|on| text.eq_ignore_ascii_case(on))
}

/// The values at the path `names`, in all list items.
fn all_values<'v>(root: &'v Value, names: &[String]) -> Vec<&'v Value> {
    let mut level = vec![root];
    for name in names {
        let members = level.into_iter().filter_map(Value::as_object).flatten();
        level = members.filter(|(key, _)| fold(key) == *name).flat_map(|(_, v)| items(v)).collect();
    }
    level
}

/// The first item of `value` that `other` lacks at the path `names`.
pub(super) fn first_missing<'v>(
    value: Option<&'v Value>,
    other: &Value,
    names: &[String],
) -> Option<&'v Value> {
    let own = items(value?);
    let others: BTreeSet<Cow<'_, str>> =
        all_values(other, names).into_iter().map(to_text).collect();
    own.iter().find(|item| is_present(item) && !others.contains(&to_text(item)))
}

/// The first range that only one side admits: the old one if the rule is about narrowing.
pub(super) fn first_unadmitted(
    rule: &FieldRule,
    field: &Field<'_>,
    subject: &Subject<'_>,
) -> Option<String> {
    let [before, after] = field.sides;
    let (own, opposite, other) = match rule.when == Direction::Narrowed {
        true => (before, after, subject.after),
        false => (after, before, subject.before),
    };
    // A field that is absent because its whole list item is does not stand for "no limit".
    let absent_is_all = is_one_of(&rule.unlimited, "") && !field.is_in_lone_item;
    if absent_is_all && opposite.is_none() {
        return None;
    }
    let default = default_of(rule, subject).filter(|_| !field.is_in_lone_item);
    let own = match own {
        Some(value) => range_entries(items(value)),
        None if absent_is_all => vec!["all".to_owned()],
        None => Vec::from_iter(default.map(str::to_owned)),
    };
    let mut others = range_entries(all_values(other, &field.names));
    others.extend(default.filter(|_| opposite.is_none()).map(str::to_owned));
    let admitted = Admitted::new(others.iter().map(String::as_str));
    own.into_iter().find(|entry| !admitted.covers(entry))
}

/// Annotations hold their lists as text with commas.
fn range_entries<'v>(values: impl IntoIterator<Item = &'v Value>) -> Vec<String> {
    let mut entries = Vec::new();
    for text in values.into_iter().filter(|value| is_present(value)).map(to_text) {
        let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
        entries.extend(parts.map(str::to_owned));
    }
    entries
}

fn compare_amounts(a: &str, b: &str, unlimited: &[String]) -> Option<Ordering> {
    let [a, b] = amounts(a, b, unlimited)?;
    a.partial_cmp(&b)
}

fn ratio(a: &str, b: &str, unlimited: &[String]) -> Option<f64> {
    amounts(a, b, unlimited).map(|[a, b]| a / b)
}

fn amounts(a: &str, b: &str, unlimited: &[String]) -> Option<[f64; 2]> {
    // `m` is a minute in a duration, and a thousandth in a quantity.
    let is_duration = [a, b].iter().any(|text| text.contains(['s', 'h', 'd', 'w', 'y']));
    // Beside `512k` or `1g`, as nginx and Java write sizes, it is a megabyte.
    let is_size = [a, b].iter().any(|text| text.ends_with(['k', 'g']));
    let parse = |text: &str| {
        if is_one_of(unlimited, text) {
            Some(f64::INFINITY)
        } else if is_size {
            amount(&text.to_ascii_uppercase(), false)
        } else {
            amount(text, is_duration)
        }
    };
    Some([parse(a)?, parse(b)?])
}

/// Parses `3`, `10Gi`, `50GB` or `1h30m`.
pub(super) fn amount(text: &str, is_duration: bool) -> Option<f64> {
    if let Ok(number) = text.parse() {
        return Some(number);
    }
    let (mut rest, mut sum) = (text, None);
    while !rest.is_empty() {
        let (number, tail) = rest.split_at(rest.find(char::is_alphabetic)?);
        let (unit, tail) = tail.split_at(tail.find(char::is_numeric).unwrap_or(tail.len()));
        let factor = match unit.trim_end_matches(['B', 'b']) {
            "" | "s" => 1.0,
            "m" if is_duration => 60.0,
            "m" | "ms" => 1e-3,
            "h" => 3_600.0,
            "d" => 86_400.0,
            "w" => 604_800.0,
            "y" => 31_536_000.0,
            unit => {
                let (prefix, base) = unit.strip_suffix('i').map_or((unit, 1e3), |p| (p, 1024_f64));
                let mut powers = ["K", "M", "G", "T", "P"].into_iter().zip(1..);
                base.powi(powers.find(|(name, _)| name.eq_ignore_ascii_case(prefix))?.1)
            }
        };
        sum = Some(sum.unwrap_or(0.0) + number.parse::<f64>().ok()? * factor);
        rest = tail;
    }
    sum
}

/// The tag of an image. A version is its own tag.
pub(super) fn tag(text: &str) -> &str {
    let without_digest = text.split('@').next().unwrap_or(text);
    without_digest.rsplit(['/', ':']).next().unwrap_or(without_digest)
}

/// The numbers of `v1.2.3`, `POSTGRES_15` or `registry/image:16.2-alpine`. A commit has none.
fn version(text: &str) -> Option<Vec<u64>> {
    let name = tag(text);
    if name.len() >= 7 && name.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let digits = name.trim_start_matches(|c: char| !c.is_ascii_digit()).split(['-', '+']).next()?;
    let numbers: Vec<u64> = digits.split(['.', '_']).map_while(|part| part.parse().ok()).collect();
    (!numbers.is_empty()).then_some(numbers)
}
