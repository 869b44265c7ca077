//! Resolves scalars as Kubernetes does. `kubectl` and the API server convert YAML to JSON with a
//! library whose rules match neither YAML 1.1 nor YAML 1.2.
//!
//! Source: sigs.k8s.io/yaml 1.6, `yaml.go`, and go.yaml.in/yaml/v2, `resolve.go`; Go, `strconv`.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::document::canonical::format_float;
use serde_json::{Number, Value};

use crate::{emit, scalar};

/// The type and value of a plain scalar.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ResolvedScalar {
    /// Null.
    Null,
    /// A boolean.
    Bool(bool),
    /// A signed 64-bit integer.
    Integer(i64),
    /// An unsigned integer above `i64::MAX`.
    Large(u64),
    /// A number with a fraction or an exponent, or an integer of more than 64 bits.
    Float(f64),
    /// A string, exactly as written.
    Text,
}

/// Reads a plain scalar.
pub fn resolve(text: &str) -> ResolvedScalar {
    match text.as_bytes().first() {
        None | Some(b'~' | b'y' | b'Y' | b'n' | b'N' | b't' | b'T' | b'f' | b'F' | b'o' | b'O') => {
            resolve_keyword(text)
        }
        Some(b'.') => match text {
            ".nan" | ".NaN" | ".NAN" => ResolvedScalar::Float(f64::NAN),
            ".inf" | ".Inf" | ".INF" => ResolvedScalar::Float(f64::INFINITY),
            _ => resolve_fraction(text),
        },
        Some(b'+' | b'-' | b'0'..=b'9') => match text {
            "+.inf" | "+.Inf" | "+.INF" => ResolvedScalar::Float(f64::INFINITY),
            "-.inf" | "-.Inf" | "-.INF" => ResolvedScalar::Float(f64::NEG_INFINITY),
            _ => resolve_number(text),
        },
        Some(_) => ResolvedScalar::Text,
    }
}

fn resolve_keyword(text: &str) -> ResolvedScalar {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => ResolvedScalar::Null,
        "true" | "True" | "TRUE" | "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => {
            ResolvedScalar::Bool(true)
        }
        "false" | "False" | "FALSE" | "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => {
            ResolvedScalar::Bool(false)
        }
        _ => ResolvedScalar::Text,
    }
}

/// Resolves a scalar like `.5`. Underscores are allowed only between two digits.
fn resolve_fraction(text: &str) -> ResolvedScalar {
    let digit = |at: Option<&u8>| at.is_some_and(u8::is_ascii_digit);
    let bytes = text.as_bytes();
    let loose = |at: usize| {
        !digit(at.checked_sub(1).and_then(|at| bytes.get(at))) || !digit(bytes.get(at + 1))
    };
    if text.match_indices('_').any(|(at, _)| loose(at)) {
        return ResolvedScalar::Text;
    }
    resolve_float(&without_underscores(text))
}

fn resolve_number(text: &str) -> ResolvedScalar {
    // Fast path: most scalars that start with a digit are versions, times or quantities.
    let known = |c: u8| {
        c.is_ascii_hexdigit() || matches!(c, b'+' | b'-' | b'.' | b'_' | b'x' | b'X' | b'o' | b'O')
    };
    if !text.bytes().all(known) {
        return ResolvedScalar::Text;
    }
    let bare = without_underscores(text);
    // `0b` is the only prefix that a sign may follow.
    if let Some(digits) = bare.strip_prefix("0b")
        && digits.starts_with(['+', '-'])
        && let Ok(value) = i64::from_str_radix(digits, 2)
    {
        return ResolvedScalar::Integer(value);
    }
    let (sign, digits) = match bare.strip_prefix(['+', '-']) {
        Some(digits) => (bare.get(..1).unwrap_or_default(), digits),
        None => ("", &*bare),
    };
    let (radix, digits) = match digits.as_bytes() {
        [b'0', b'x' | b'X', _, ..] => (16, digits.get(2..)),
        [b'0', b'o' | b'O', _, ..] => (8, digits.get(2..)),
        [b'0', b'b' | b'B', _, ..] => (2, digits.get(2..)),
        [b'0', _, ..] => (8, digits.get(1..)),
        _ => (10, Some(digits)),
    };
    let digits = digits.filter(|digits| digits.starts_with(|c: char| c.is_digit(radix)));
    let Some(digits) = digits else { return resolve_float(&bare) };
    match u64::from_str_radix(digits, radix) {
        Ok(value) => match (sign, i64::try_from(value)) {
            ("-", _) if value <= i64::MIN.unsigned_abs() => {
                ResolvedScalar::Integer(0_i64.wrapping_sub_unsigned(value))
            }
            ("" | "+", Ok(value)) => ResolvedScalar::Integer(value),
            ("", Err(_)) => ResolvedScalar::Large(value),
            _ => resolve_float(&bare),
        },
        Err(_) => resolve_float(&bare),
    }
}

fn without_underscores(text: &str) -> Cow<'_, str> {
    if text.contains('_') { text.replace('_', "").into() } else { text.into() }
}

/// Resolves a decimal number. One that overflows `f64` is a string.
fn resolve_float(text: &str) -> ResolvedScalar {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, Some(exponent)),
        None => (unsigned, None),
    };
    let digits = |part: &str| part.bytes().all(|c| c.is_ascii_digit());
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let some = !whole.is_empty() || !fraction.is_empty();
    let exponent = exponent.map(|part| part.strip_prefix(['+', '-']).unwrap_or(part));
    if !some
        || !digits(whole)
        || !digits(fraction)
        || exponent.is_some_and(|e| e.is_empty() || !digits(e))
    {
        return ResolvedScalar::Text;
    }
    text.parse()
        .ok()
        .filter(|value: &f64| value.is_finite())
        .map_or(ResolvedScalar::Text, ResolvedScalar::Float)
}

impl ResolvedScalar {
    /// Converts to JSON, where `1.0` and `1` are the same. Returns `None` for infinity and NaN.
    pub fn to_json(self, text: impl Into<String>) -> Option<Value> {
        Some(match self {
            Self::Null => Value::Null,
            Self::Bool(value) => value.into(),
            Self::Integer(value) => value.into(),
            Self::Large(value) => Value::Number(Number::from_f64(value as f64)?),
            Self::Float(value) => {
                let number = Number::from_f64(value)?;
                let integer = (value.fract() == 0.0).then(|| format_float(value).parse());
                integer.and_then(Result::ok).map_or(number, |value: i64| value.into()).into()
            }
            Self::Text => Value::String(text.into()),
        })
    }

    /// Converts to a JSON object key, or returns `None` if Kubernetes cannot.
    pub fn to_key(self, text: &str) -> Option<Cow<'_, str>> {
        Some(match self {
            Self::Null | Self::Large(_) => return None,
            Self::Bool(value) => if value { "true" } else { "false" }.into(),
            Self::Integer(value) => value.to_string().into(),
            Self::Float(value) => format_float_key(value as f32).into(),
            Self::Text => text.into(),
        })
    }
}

/// Formats a float key with the fewest digits that identify the `f32`. Uses an exponent below 1e-4
/// and from 1e6.
fn format_float_key(value: f32) -> String {
    if value.is_nan() {
        return ".nan".to_owned();
    }
    if value.is_infinite() {
        return if value > 0.0 { ".inf" } else { "-.inf" }.to_owned();
    }
    let text = format!("{value:e}");
    let (mantissa, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    match exponent.parse::<i32>().unwrap_or_default() {
        -4..6 => value.to_string(),
        exponent => {
            format!("{mantissa}e{}{:02}", if exponent < 0 { '-' } else { '+' }, exponent.abs())
        }
    }
}

/// Resolves a scalar, quoted or not, with a standard tag (`int` for `!!int`). Returns `None` if the
/// scalar does not match the tag. Unknown tags produce a string.
pub(super) fn resolve_tagged(tag: &str, text: &str) -> Option<Value> {
    let resolved = resolve(text);
    let fits = match tag {
        "null" => resolved == ResolvedScalar::Null,
        "bool" => matches!(resolved, ResolvedScalar::Bool(_)),
        "int" => matches!(resolved, ResolvedScalar::Integer(_) | ResolvedScalar::Large(_)),
        "float" => matches!(resolved, ResolvedScalar::Integer(_) | ResolvedScalar::Float(_)),
        "timestamp" => scalar::is_timestamp(text),
        "binary" => return decode_binary(text).map(Value::String),
        _ => return Some(text.into()),
    };
    if !fits {
        return None;
    }
    if let ResolvedScalar::Integer(value) = resolved
        && tag == "float"
    {
        return ResolvedScalar::Float(value as f64).to_json(text);
    }
    resolved.to_json(text)
}

/// Decodes Base64. Each invalid UTF-8 byte becomes U+FFFD, as in Go's JSON encoder.
fn decode_binary(text: &str) -> Option<String> {
    let text: String = text.chars().filter(|c| !matches!(c, '\r' | '\n')).collect();
    let bytes = STANDARD.decode(text).ok()?;
    let mut decoded = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        decoded.push_str(chunk.valid());
        decoded.extend(chunk.invalid().iter().map(|_| char::REPLACEMENT_CHARACTER));
    }
    Some(decoded)
}

/// Suggests how to rewrite an ambiguous plain scalar without changing its value in Kubernetes.
pub(super) fn disambiguation_hint(text: &str) -> String {
    let quoted = emit::double_quoted(text);
    match resolve(text).to_json(text) {
        Some(Value::String(_)) | None => format!("write {quoted}"),
        Some(value) => format!("write {}, or {quoted} for a string", emit::flow(&value)),
    }
}
