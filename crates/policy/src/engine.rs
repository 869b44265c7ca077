//! Configures the Rego engine to be strict, deterministic and bounded. The engine is private to
//! the `policy` module.

use std::num::NonZeroU32;
use std::time::Duration;

use countersign_manifest::diagnostic::Problem;
use regorus::utils::limits::ExecutionTimerConfig;
use regorus::{Engine, Value};

use super::{functions, rego_version};

/// Name of the engine, which receipts record.
pub const ENGINE_NAME: &str = "regorus";
/// Version of the engine, which receipts record; its semantics change between versions.
pub const ENGINE_VERSION: &str = "0.14.1";

/// Creates an engine with no policies and a time limit.
pub(super) fn new_engine(limit: Duration) -> Result<Engine, Problem> {
    let mut engine = Engine::new();
    engine.set_strict_builtin_errors(true);
    // Capture `print` output: the worker's stdout and stderr are reserved for the protocol.
    engine.set_gather_prints(true);
    let check_interval = NonZeroU32::new(1000).unwrap_or(NonZeroU32::MIN);
    engine.set_execution_timer_config(ExecutionTimerConfig { limit, check_interval });
    functions::register(&mut engine)?;
    Ok(engine)
}

/// Parses a file into the engine as Rego v1, falling back to v0.
///
/// If both fail, reports the error from the version that got further.
pub(super) fn add_module(engine: &mut Engine, file: &str, text: &str) -> Result<(), Problem> {
    let mut add = |v0: bool| {
        engine.set_rego_v0(v0);
        let added = engine.add_policy(file.to_owned(), text.to_owned());
        engine.set_rego_v0(false);
        added.map(drop).map_err(to_diagnostic)
    };
    let Err(mut found) = add(false) else { return Ok(()) };
    // The engine accepts v1 keywords in v0 mode, but does not treat them as keywords.
    if !rego_version::uses_v1_keywords(text) {
        let Err(of_v0) = add(true) else { return Ok(()) };
        if of_v0.line > found.line {
            found = of_v0;
        }
    }
    if found.file.is_empty() {
        file.clone_into(&mut found.file);
    }
    Err(found)
}

/// Loads the data of a bundle, merged.
pub(super) fn add_data(engine: &mut Engine, data: &serde_json::Value) -> Result<(), Vec<Problem>> {
    let data =
        Value::from_json_str(&data.to_string()).map_err(|error| vec![to_diagnostic(error)])?;
    engine.add_data(data).map_err(|error| vec![to_diagnostic(error)])
}

/// Converts an engine error to a diagnostic with a file and line.
///
/// The pinned engine version prints `\n--> file:line:column`, the source line, a caret and
/// `error: message`, innermost location first. Any other text is passed through unchanged.
pub(super) fn to_diagnostic<E: std::fmt::Display>(error: E) -> Problem {
    let text = error.to_string();
    let place = text.lines().find_map(|line| {
        let (rest, _column) = line.strip_prefix("--> ")?.rsplit_once(':')?;
        let (file, line) = rest.rsplit_once(':')?;
        Some((file.to_owned(), line.parse().ok()?))
    });
    let said = text.lines().find_map(|line| line.strip_prefix("error: "));
    let (file, line) = place.unwrap_or_default();
    if text.contains("execution exceeded time limit") {
        // The engine's message includes the elapsed nanoseconds, so it differs between runs.
        let hint = "look for a loop over a large product, such as two lists of changes";
        return Problem::in_file(file, line, "the rules took too long and were stopped").hint(hint);
    }
    let message = match said {
        Some(said) if !said.trim().is_empty() => said.trim().to_owned(),
        Some(_) | None => text.trim().to_owned(),
    };
    Problem::in_file(file, line, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_engine_in_the_digest_is_the_engine_that_is_linked() {
        let lock = include_str!("../../../Cargo.lock");
        let wanted = format!("name = \"{ENGINE_NAME}\"\nversion = \"{ENGINE_VERSION}\"\n");
        assert!(lock.contains(&wanted));
    }
}
