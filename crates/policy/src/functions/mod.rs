//! OPA-compatible versions of built-ins that the engine lacks or implements differently, and the
//! list of banned built-ins.

mod date;
mod glob;
mod go_regex;
mod rego_v0;
mod order;
mod paths;
mod range;
mod regex;
mod sprintf;
mod strings;

use countersign_manifest::diagnostic::Problem;
use regorus::{Engine, Value};
use thiserror::Error;

use super::engine::to_diagnostic;

/// Non-deterministic functions, with their arity. The linter rejects them by name, and the engine
/// fails any call that gets past it.
pub(super) const BANNED: &[(&str, u8)] = &[
    ("http.send", 1),
    ("net.lookup_ip_addr", 1),
    ("opa.runtime", 0),
    ("rand.intn", 2),
    ("time.now_ns", 0),
    ("uuid.rfc4122", 1),
];

type Function = fn(&[Value]) -> Result<Value, CallError>;

/// Functions that the engine lacks or implements differently, with their arity.
const OVERRIDES: &[(&str, u8, Function)] = &[
    ("count", 1, strings::size),
    ("glob.match", 3, glob::matches),
    ("glob.quote_meta", 1, glob::quote_meta),
    ("json.filter", 2, paths::filter),
    ("json.marshal", 1, strings::to_json),
    ("json.remove", 2, paths::remove),
    ("lower", 1, strings::lower),
    ("max", 1, order::max),
    ("min", 1, order::min),
    ("numbers.range", 2, range::range),
    ("numbers.range_step", 3, range::range),
    ("regex.find_all_string_submatch_n", 3, regex::find_submatches),
    ("regex.find_n", 3, regex::find),
    ("regex.is_valid", 1, regex::is_valid),
    ("regex.match", 2, regex::matches),
    ("regex.replace", 3, regex::replace),
    ("regex.split", 2, regex::split),
    ("regex.template_match", 4, regex::template_match),
    ("sort", 1, order::sort),
    ("sprintf", 2, sprintf::sprintf),
    ("strings.count", 2, strings::count),
    ("strings.replace_n", 2, strings::replace_n),
    ("time.add_date", 4, date::add_date),
    ("to_number", 1, strings::to_number),
    ("upper", 1, strings::upper),
];

/// Functions that exist only in Rego v0, with their arity.
const V0_ONLY: &[(&str, u8, Function)] = &[
    ("all", 1, rego_v0::all),
    ("any", 1, rego_v0::any),
    ("re_match", 2, regex::matches),
    ("set_diff", 2, rego_v0::set_diff),
];

/// A failed call. It aborts the evaluation, because an undefined result would let the plan pass.
#[derive(Debug, Error)]
pub(super) enum CallError {
    #[error("{0} is not available: its result is not determined by the plan")]
    Banned(&'static str),
    #[error("a range of more than {} numbers", range::MAX_LENGTH)]
    Range,
    #[error("operands must be whole numbers, and the step greater than 0")]
    Step,
    #[error("operand {0} must be {1}")]
    Operand(usize, &'static str),
    #[error("sprintf does not support {0}")]
    Format(String),
    #[error("{pattern:?} is not a valid pattern: {why}")]
    Pattern { pattern: String, why: String },
}

/// Registers all of these functions with the engine.
pub(super) fn register(engine: &mut Engine) -> Result<(), Problem> {
    for (name, arity) in BANNED {
        let call =
            move |_: Vec<Value>| Err(call_error(Value::from_json_str, CallError::Banned(name)));
        engine.add_extension((*name).to_owned(), *arity, Box::new(call)).map_err(to_diagnostic)?;
    }
    for (name, arity, function) in OVERRIDES.iter().chain(V0_ONLY) {
        let call = |arguments: Vec<Value>| {
            function(&arguments).map_err(|error| call_error(Value::from_json_str, error))
        };
        engine.add_extension((*name).to_owned(), *arity, Box::new(call)).map_err(to_diagnostic)?;
    }
    Ok(())
}

/// Arity of a function that only Rego v0 has.
pub(super) fn v0_arity(name: &str) -> Option<u8> {
    V0_ONLY.iter().find(|(known, _, _)| *known == name).map(|(_, arity, _)| *arity)
}

/// Whether this module implements the function. If so, it takes no extra output argument.
pub(super) fn is_extension(name: &str) -> bool {
    OVERRIDES.iter().chain(V0_ONLY).any(|(known, _, _)| *known == name)
}

/// Converts to the engine's error type, which is not re-exported. `_like` is any fallible engine
/// function, and only serves to infer that type.
fn call_error<T, E: From<CallError>>(_like: fn(&str) -> Result<T, E>, error: CallError) -> E {
    E::from(error)
}

fn string_arg(arguments: &[Value], index: usize) -> Result<&str, CallError> {
    let text = arguments.get(index).and_then(|value| value.as_string().ok());
    text.map(|text| &**text).ok_or(CallError::Operand(index + 1, "a string"))
}

/// The elements of a list or a set.
pub(super) fn elements(value: &Value) -> Option<Vec<&Value>> {
    if let Value::Set(set) = value {
        return Some(set.iter().collect());
    }
    Some(value.as_array().ok()?.iter().collect())
}

/// The elements of the first argument.
fn collection_arg(arguments: &[Value]) -> Result<Vec<&Value>, CallError> {
    arguments.first().and_then(elements).ok_or(CallError::Operand(1, "a list or a set"))
}
