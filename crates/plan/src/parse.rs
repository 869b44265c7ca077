//! Parses the bytes of a plan, including those that other releases wrote.

use std::collections::BTreeSet;

use countersign_core::document::canonical::{self, CanonicalError};
use countersign_manifest::document::effect::Flag;
use countersign_manifest::document::plan::{PlanDocument, RULES, rules_for};
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::live_text::{self, LiveVerdict};
use crate::{OpenError, packing};

/// What the bytes of a plan say.
pub(super) struct ParsedPlan {
    pub(super) document: PlanDocument,
    /// The flags that only a later release knows, which the document leaves out.
    pub(super) other_flags: BTreeSet<String>,
    pub(super) live_verdict: Option<LiveVerdict>,
}

/// Parses canonical bytes.
pub(super) fn parse(bytes: &[u8]) -> Result<ParsedPlan, OpenError> {
    let mut value = canonical::read_value(bytes)?;
    let rules = value.get("rules");
    let version = rules.and_then(Value::as_u64).filter(|one| (1..=RULES.into()).contains(one));
    if let (Some(rules), None) = (rules, version) {
        return Err(OpenError::Rules { found: rules.to_string() });
    }
    if version < Some(3) && value.pointer("/proposal/sources").is_some() {
        return Err(CanonicalError::Bytes { at: 0 }.into());
    }
    let stored_verdict = packing::unpack(&mut value)?;
    let other_flags = take_other_flags(&mut value);
    if version == Some(1) {
        upgrade_version_1(&mut value)?;
    }
    // Objects pass through deserialization as they are, so they are set aside instead of being copied.
    let objects = take_objects(&mut value);
    let mut document = PlanDocument::deserialize(&value).map_err(CanonicalError::Shape)?;
    // Deserialization is lenient: it takes an array for a struct, and an absent member for an option.
    if serde_json::to_value(&document).map_err(CanonicalError::Shape)? != value {
        return Err(CanonicalError::Bytes { at: 0 }.into());
    }
    if rules_for(&document.proposal) > document.rules.max(2) {
        return Err(CanonicalError::Bytes { at: 0 }.into());
    }
    for (change, [before, after]) in document.effect.changes.iter_mut().zip(objects) {
        (change.before, change.after) = (before.into(), after.into());
    }
    let live_verdict =
        stored_verdict.map(|stored| parse_verdict(&stored, &document)).transpose()?;
    Ok(ParsedPlan { document, other_flags, live_verdict })
}

/// Readers evaluate all other plans entirely by themselves, so only one that withholds text has this.
fn parse_verdict(stored: &Value, document: &PlanDocument) -> Result<LiveVerdict, CanonicalError> {
    let verdict = LiveVerdict::deserialize(stored).map_err(CanonicalError::Shape)?;
    let is_exact = serde_json::to_value(&verdict).map_err(CanonicalError::Shape)? == *stored;
    if !is_exact || !live_text::is_withheld_from(&document.effect) {
        return Err(CanonicalError::Bytes { at: 0 });
    }
    Ok(verdict)
}

/// Takes `before` and `after` out of each change, and leaves null.
fn take_objects(document: &mut Value) -> Vec<[Value; 2]> {
    let changes = document.pointer_mut("/effect/changes").and_then(Value::as_array_mut);
    let take_sides = |change: &mut Value| {
        ["before", "after"].map(|side| change.get_mut(side).map(Value::take).unwrap_or_default())
    };
    changes.into_iter().flatten().map(take_sides).collect()
}

fn take_other_flags(document: &mut Value) -> BTreeSet<String> {
    let changes = document.pointer_mut("/effect/changes").and_then(Value::as_array_mut);
    let lists =
        changes.into_iter().flatten().filter_map(|one| one.get_mut("flags")?.as_array_mut());
    let is_other = |flag: &mut Value| flag.is_string() && Flag::deserialize(&*flag).is_err();
    let others = lists.flat_map(|flags| flags.extract_if(.., is_other));
    others.filter_map(|flag| flag.as_str().map(str::to_owned)).collect()
}

/// Adds the member that version 1 lacks, and refuses those that it cannot have.
fn upgrade_version_1(document: &mut Value) -> Result<(), CanonicalError> {
    let later = ["unread", "module", "target/namespace", "target/render", "target/scope"];
    let has = |path: &str| document.pointer(path).is_some();
    if later.iter().any(|path| has(&format!("/effect/{path}"))) {
        return Err(CanonicalError::Bytes { at: 0 });
    }
    if let Some(Value::Object(effect)) = document.get_mut("effect") {
        effect.insert("unread".to_owned(), json!([]));
    }
    Ok(())
}
