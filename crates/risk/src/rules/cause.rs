//! Names the field and the values that make a rule match, for the end of its sentence.

use countersign_manifest::document::effect::{Certainty, Class};
use serde_json::Value;

use super::compare::{first_missing, first_unadmitted, tag};
use super::diff::Field;
use super::format::{Direction, FieldRule};
use super::pattern::{items, to_text};
use super::{Subject, quote};

/// Names that say little without the one before them.
const VAGUE_NAMES: [&str; 8] =
    ["enabled", "key", "kind", "mode", "name", "number", "type", "values"];

/// The most values of a list that a sentence has.
const MAX_VALUES: usize = 3;

/// `19.2.3 to 20.1.0`. A rule that warns also names the field: `retention: 30d to 12h`.
pub(super) fn describe(
    rule: &FieldRule,
    field: &Field<'_>,
    subject: &Subject<'_>,
) -> Option<String> {
    let warns = rule.class >= Some(Class::Outage)
        || rule.certainty == Some(Certainty::Possible)
        || !rule.flags.is_empty();
    let [before, after] = field.sides;
    let values = match rule.when {
        Direction::MajorVersion | Direction::Downgraded => {
            let [old, new] = [before?, after?].map(to_text);
            return Some(format!("{} to {}", quote::word(tag(&old))?, quote::word(tag(&new))?));
        }
        Direction::Lowered | Direction::Replaced => change(field.sides),
        _ if !warns => None,
        Direction::Loses if after.is_none_or(Value::is_array) => {
            let lost = first_missing(before, subject.after, &field.names)?;
            Some(format!("{} is removed", quote::scalar(lost)?))
        }
        Direction::Gains if before.is_none_or(Value::is_array) => {
            let gained = first_missing(after, subject.before, &field.names)?;
            Some(format!("{} is added", quote::scalar(gained)?))
        }
        Direction::Narrowed if before.is_some() => {
            let range = first_unadmitted(rule, field, subject)?;
            Some(format!("no longer {}", quote::word(&range)?))
        }
        Direction::Widened if after.is_some() => {
            let range = first_unadmitted(rule, field, subject)?;
            Some(format!("now also {}", quote::word(&range)?))
        }
        Direction::Changed
        | Direction::Added
        | Direction::Removed
        | Direction::Moved
        | Direction::Raised
        | Direction::Halved
        | Direction::Multiplied
        | Direction::TurnedOff
        | Direction::TurnedOn
        | Direction::Loses
        | Direction::Gains
        | Direction::Narrowed
        | Direction::Widened => change(field.sides),
    }?;
    Some(match field_name(field).filter(|_| warns) {
        Some(name) => format!("{name}: {values}"),
        None => values,
    })
}

/// `3 to 1`, `set to 1` or `was 3, now unset`, if the values are single words.
pub(crate) fn change(sides: [Option<&Value>; 2]) -> Option<String> {
    match sides {
        [Some(old), Some(new)] => Some(format!("{} to {}", words(old)?, words(new)?)),
        [None, Some(new)] => Some(format!("set to {}", words(new)?)),
        [Some(old), None] => Some(format!("was {}, now unset", words(old)?)),
        [None, None] => None,
    }
}

fn words(value: &Value) -> Option<String> {
    let values = Some(items(value)).filter(|all| (1..=MAX_VALUES).contains(&all.len()))?;
    let words: Option<Vec<String>> = values.iter().map(quote::scalar).collect();
    Some(words?.join(","))
}

fn field_name(field: &Field<'_>) -> Option<String> {
    let mut names: Vec<String> =
        field.pointer.segments().filter(|name| name.parse::<usize>().is_err()).collect();
    let own = names.pop()?;
    let name = match names.pop() {
        Some(outer) if VAGUE_NAMES.contains(&own.as_str()) && outer != "value" => {
            format!("{outer}.{own}")
        }
        // The prefix of an annotation is long, and the review shows it.
        Some(_) | None => own.rsplit('/').next().unwrap_or_default().to_owned(),
    };
    quote::word(&name).map(str::to_owned)
}
