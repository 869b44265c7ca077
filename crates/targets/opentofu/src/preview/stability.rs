//! Checks that a module plans deterministically. Otherwise an approved plan could never be applied.

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_risk::objects::observed::ObservedChange;
use serde_json::Value;

use super::checkout::Sources;
use super::configuration::Configuration;
use super::error::{ModuleRefusal, ObserveError as Error};

/// Whether plans may vary because the module reads the clock, external programs or HTTP data.
pub(super) fn may_be_unstable(sources: &Sources, configuration: &Configuration) -> bool {
    !configuration.external.is_empty()
        || sources.mentions("plantimestamp")
        || sources.mentions("data \"http\"")
}

/// Checks that two plans have the same changes.
///
/// # Errors
/// [`ModuleRefusal::Unstable`], with the first path at which they differ.
pub(super) fn ensure_equal(
    first: &[ObservedChange],
    second: &[ObservedChange],
) -> Result<(), Error> {
    let unstable = |what: String, path: Pointer| ModuleRefusal::Unstable { what, path }.into();
    for (a, b) in first.iter().zip(second) {
        let id = a.resource.id();
        let what = countersign_manifest::object::display_id(&id);
        if id != b.resource.id() {
            return Err(unstable(what, Pointer::default()));
        }
        for (old, new) in [(&a.before, &b.before), (&a.after, &b.after)] {
            if let Some(path) = first_difference(old, new, &Pointer::default()) {
                return Err(unstable(what, path));
            }
        }
    }
    match first.len() == second.len() {
        true => Ok(()),
        false => Err(unstable("the list of changes".to_owned(), Pointer::default())),
    }
}

/// The first path at which two values differ.
fn first_difference(a: &Value, b: &Value, at: &Pointer) -> Option<Pointer> {
    match (a, b) {
        (a, b) if a == b => None,
        (Value::Object(a), Value::Object(b)) => {
            let names: BTreeSet<&String> = a.keys().chain(b.keys()).collect();
            let none = Value::Null;
            names.into_iter().find_map(|name| {
                first_difference(
                    a.get(name).unwrap_or(&none),
                    b.get(name).unwrap_or(&none),
                    &at.join(name),
                )
            })
        }
        _ => Some(at.clone()),
    }
}
