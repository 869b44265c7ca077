//! Gives the targets of each environment credentials of their own, although one job applies all:
//! `COUNTERSIGN_PRODUCTION__AWS_ACCESS_KEY_ID` is `AWS_ACCESS_KEY_ID` for the environment `production`.

use std::collections::BTreeMap;
use std::ffi::OsString;

use countersign_core::document::ids::Label;

/// An environment's name as it is written in the names of variables and secrets.
pub fn upper_case(environment: &Label) -> String {
    environment.as_str().to_uppercase().replace('-', "_")
}

/// What the names of an environment's own variables begin with.
pub fn prefix(environment: &Label) -> String {
    format!("COUNTERSIGN_{}__", upper_case(environment))
}

/// The variables that are set for one environment only, by their plain names.
pub(crate) fn of(environment: &Label, all: &[(OsString, OsString)]) -> BTreeMap<String, String> {
    let prefix = prefix(environment);
    let mut own = BTreeMap::new();
    for (name, value) in all {
        let name = name.to_str().and_then(|name| name.strip_prefix(&prefix));
        // A forge passes a secret that is not set as an empty variable.
        if let (Some(name), Some(value)) = (name, value.to_str().filter(|value| !value.is_empty()))
        {
            own.insert(name.to_owned(), value.to_owned());
        }
    }
    // The session of the shared key does not belong to this one.
    if own.contains_key("AWS_ACCESS_KEY_ID") {
        own.entry("AWS_SESSION_TOKEN".to_owned()).or_default();
    }
    own
}

/// `all`, with an environment's `own` variables in place of the shared ones.
pub(crate) fn overlay(
    all: &[(OsString, OsString)],
    own: &BTreeMap<String, String>,
) -> Vec<(OsString, OsString)> {
    let is_replaced = |name: &OsString| name.to_str().is_some_and(|name| own.contains_key(name));
    let shared = all.iter().filter(|(name, _)| !is_replaced(name)).cloned();
    shared.chain(own.iter().map(|(name, value)| (name.into(), value.into()))).collect()
}
