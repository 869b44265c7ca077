//! Canonical JSON: a strict profile of RFC 8785 (JCS) plus one line feed. `read` accepts input only
//! if serializing it again yields the same bytes.

use std::cmp::Ordering;
use std::io::Write as _;

use serde::Serialize;
use serde::de::{DeserializeOwned, DeserializeSeed, MapAccess, SeqAccess, Visitor};
use serde_json::Value;
use serde_json::map::Entry;
use thiserror::Error;

use super::ids::Pointer;
use super::merge_conflict;

/// The largest integer that every JSON reader keeps exactly: 2^53 - 1.
pub const MAX_INTEGER: u64 = (1 << 53) - 1;

/// Deepest nesting of arrays and objects that is read or written.
pub const MAX_DEPTH: usize = 64;

/// An error writing or reading canonical JSON.
#[derive(Debug, Error)]
pub enum CanonicalError {
    /// An integer that other readers would round.
    #[error("the number {number} at {at:?} is beyond +-(2^53-1); write it as a string")]
    Integer {
        /// The number's location.
        at: Pointer,
        /// The number as text.
        number: String,
    },
    /// Nested deeper than [`MAX_DEPTH`].
    #[error("nested deeper than {MAX_DEPTH} levels at {at:?}")]
    Depth {
        /// Where the limit was exceeded.
        at: Pointer,
    },
    /// Invalid JSON, or a duplicate key.
    #[error("not strict JSON: {0}")]
    Json(serde_json::Error),
    /// The text contains merge conflict markers.
    #[error("line {line}: {}; {}", merge_conflict::MESSAGE, merge_conflict::HINT)]
    Conflict {
        /// Where the conflict begins, from 1.
        line: usize,
    },
    /// Valid JSON with an unknown, missing or wrongly typed field.
    #[error("not the expected document: {0}")]
    Shape(serde_json::Error),
    /// Valid JSON that is not in canonical form.
    #[error("not canonical: differs from its canonical form at byte {at}")]
    Bytes {
        /// Offset of the first byte that differs.
        at: usize,
    },
}

/// The canonical bytes of `value`, with the final line feed.
///
/// # Errors
/// [`CanonicalError`] for an integer beyond 2^53-1 or nesting beyond the limit.
pub fn to_bytes<T: Serialize>(value: &T) -> Result<Vec<u8>, CanonicalError> {
    value_to_bytes(&serde_json::to_value(value).map_err(CanonicalError::Shape)?)
}

/// As [`to_bytes`], without a copy of the value.
///
/// # Errors
/// As [`to_bytes`].
pub fn value_to_bytes(value: &Value) -> Result<Vec<u8>, CanonicalError> {
    let mut bytes = Vec::new();
    write(value, &Path::Root, 0, Integers::Safe, &mut bytes)?;
    bytes.push(b'\n');
    Ok(bytes)
}

/// As [`to_jcs`], but an integer beyond 2^53 is written with all its digits. For digests and for input
/// that only this version reads.
///
/// # Errors
/// [`CanonicalError`] for nesting beyond the limit.
pub fn to_exact<T: Serialize>(value: &T) -> Result<Vec<u8>, CanonicalError> {
    value_to_exact(&serde_json::to_value(value).map_err(CanonicalError::Shape)?)
}

/// As [`to_exact`], without a copy of the value.
///
/// # Errors
/// As [`to_exact`].
pub fn value_to_exact(value: &Value) -> Result<Vec<u8>, CanonicalError> {
    let mut out = Vec::new();
    write(value, &Path::Root, 0, Integers::All, &mut out)?;
    Ok(out)
}

/// Whether a number is an integer outside +-(2^53-1), which other readers would round.
pub fn is_unsafe_integer(number: &serde_json::Number) -> bool {
    if let Some(integer) = number.as_i64() {
        return integer.unsigned_abs() > MAX_INTEGER;
    }
    // Floats of that size have no fraction.
    number.as_f64().is_none_or(|float| float.abs() > MAX_INTEGER as f64)
}

/// The RFC 8785 bytes of `value`, without a line feed.
///
/// # Errors
/// As [`to_bytes`].
pub fn to_jcs<T: Serialize>(value: &T) -> Result<Vec<u8>, CanonicalError> {
    let value = serde_json::to_value(value).map_err(CanonicalError::Shape)?;
    let mut out = Vec::new();
    write(&value, &Path::Root, 0, Integers::Safe, &mut out)?;
    Ok(out)
}

/// Reads canonical bytes: strict JSON without duplicate keys, where `to_bytes(read(bytes)) ==
/// bytes`.
///
/// # Errors
/// [`CanonicalError`], which says what differs and where.
pub fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CanonicalError> {
    let value = read_value(bytes)?;
    serde_json::from_value(value).map_err(CanonicalError::Shape)
}

/// Reads canonical bytes as a plain JSON value.
///
/// # Errors
/// As [`read`], except for [`CanonicalError::Shape`].
pub fn read_value(bytes: &[u8]) -> Result<Value, CanonicalError> {
    read_with_suffix(bytes, b"\n")
}

/// As [`read_value`], for bytes without the final line feed: those of [`to_jcs`].
///
/// # Errors
/// As [`read_value`].
pub fn read_jcs(bytes: &[u8]) -> Result<Value, CanonicalError> {
    read_with_suffix(bytes, b"")
}

fn read_with_suffix(bytes: &[u8], ending: &[u8]) -> Result<Value, CanonicalError> {
    let value = parse_strict(bytes)?;
    let mut again = Vec::with_capacity(bytes.len());
    write(&value, &Path::Root, 0, Integers::Safe, &mut again)?;
    again.extend_from_slice(ending);
    if again == bytes {
        return Ok(value);
    }
    let at = again.iter().zip(bytes).take_while(|(a, b)| a == b).count();
    Err(CanonicalError::Bytes { at })
}

/// Parses JSON and rejects duplicate keys. Accepts any whitespace and key order.
///
/// # Errors
/// [`CanonicalError::Json`] with line and column.
pub fn parse_strict(bytes: &[u8]) -> Result<Value, CanonicalError> {
    let mut reader = serde_json::Deserializer::from_slice(bytes);
    let wrong = |error| match merge_conflict::find_line(bytes) {
        Some(line) => CanonicalError::Conflict { line },
        None => CanonicalError::Json(error),
    };
    let value = StrictVisitor.deserialize(&mut reader).map_err(wrong)?;
    reader.end().map_err(wrong)?;
    Ok(value)
}

/// The path to a value, kept on the stack so that only errors allocate a pointer.
enum Path<'a> {
    Root,
    Member(&'a Path<'a>, &'a str),
    Item(&'a Path<'a>, usize),
}

impl Path<'_> {
    fn pointer(&self) -> Pointer {
        match self {
            Self::Root => Pointer::default(),
            Self::Member(parent, name) => parent.pointer().join(name),
            Self::Item(parent, index) => parent.pointer().join(&index.to_string()),
        }
    }
}

/// Which integers are written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Integers {
    Safe,
    All,
}

fn write(
    value: &Value,
    path: &Path<'_>,
    depth: usize,
    integers: Integers,
    out: &mut Vec<u8>,
) -> Result<(), CanonicalError> {
    if depth > MAX_DEPTH {
        return Err(CanonicalError::Depth { at: path.pointer() });
    }
    match value {
        Value::Null => out.extend_from_slice(b"null"),
        Value::Bool(true) => out.extend_from_slice(b"true"),
        Value::Bool(false) => out.extend_from_slice(b"false"),
        Value::Number(number) => write_number(number, path, integers, out)?,
        Value::String(text) => write_string(text, out)?,
        Value::Array(items) => {
            out.push(b'[');
            for (index, item) in items.iter().enumerate() {
                if index > 0 {
                    out.push(b',');
                }
                write(item, &Path::Item(path, index), depth + 1, integers, out)?;
            }
            out.push(b']');
        }
        // A map is nearly always in this order already.
        Value::Object(members)
            if members.keys().is_sorted_by(|a, b| compare_keys(a, b).is_lt()) =>
        {
            write_members(members, path, depth, integers, out)?;
        }
        Value::Object(members) => {
            let mut sorted: Vec<_> = members.iter().collect();
            sorted.sort_by(|(a, _), (b, _)| compare_keys(a, b));
            write_members(sorted, path, depth, integers, out)?;
        }
    }
    Ok(())
}

fn write_members<'v>(
    sorted: impl IntoIterator<Item = (&'v String, &'v Value)>,
    path: &Path<'_>,
    depth: usize,
    integers: Integers,
    out: &mut Vec<u8>,
) -> Result<(), CanonicalError> {
    out.push(b'{');
    for (index, (name, item)) in sorted.into_iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        write_string(name, out)?;
        out.push(b':');
        write(item, &Path::Member(path, name), depth + 1, integers, out)?;
    }
    out.push(b'}');
    Ok(())
}

/// The order of members, RFC 8785, 3.2.3: by UTF-16 code units. UTF-8 order is the same below
/// U+D800.
fn compare_keys(a: &str, b: &str) -> Ordering {
    if a.is_ascii() && b.is_ascii() { a.cmp(b) } else { a.encode_utf16().cmp(b.encode_utf16()) }
}

fn write_number(
    number: &serde_json::Number,
    path: &Path<'_>,
    integers: Integers,
    out: &mut Vec<u8>,
) -> Result<(), CanonicalError> {
    let refuse = || CanonicalError::Integer { at: path.pointer(), number: number.to_string() };
    if integers == Integers::Safe && is_unsafe_integer(number) {
        return Err(refuse());
    }
    let Some(float) = number.as_f64().filter(|_| number.is_f64()) else {
        return write!(out, "{number}").map_err(|_| refuse());
    };
    out.extend_from_slice(format_float(float).as_bytes());
    Ok(())
}

/// Formats a finite number like ECMAScript's Number::toString, as RFC 8785, 3.2.2.3 requires. Does
/// not enforce the integer range.
pub fn format_float(float: f64) -> String {
    ryu_js::Buffer::new().format_finite(float).to_owned()
}

fn write_string(text: &str, out: &mut Vec<u8>) -> Result<(), CanonicalError> {
    // serde_json escapes exactly what RFC 8785, 3.2.2.2 asks for, in lower-case hexadecimal.
    serde_json::to_writer(out, text).map_err(CanonicalError::Json)
}

/// Deserializes a `Value` but rejects duplicate keys instead of overwriting them.
struct StrictVisitor;

impl<'de> DeserializeSeed<'de> for StrictVisitor {
    type Value = Value;
    fn deserialize<D: serde::Deserializer<'de>>(self, reader: D) -> Result<Value, D::Error> {
        reader.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for StrictVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a JSON value")
    }
    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }
    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }
    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }
    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }
    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }
    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }
    fn visit_string<E>(self, value: String) -> Result<Value, E> {
        Ok(value.into())
    }
    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items.next_element_seed(StrictVisitor)? {
            list.push(item);
        }
        Ok(list.into())
    }
    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Value, A::Error> {
        let mut map = serde_json::Map::new();
        while let Some(name) = members.next_key::<String>()? {
            match map.entry(name) {
                Entry::Vacant(member) => member.insert(members.next_value_seed(StrictVisitor)?),
                Entry::Occupied(member) => {
                    let message = format!("member {:?} stands twice", member.key());
                    return Err(serde::de::Error::custom(message));
                }
            };
        }
        Ok(map.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn features_that_would_change_numbers_are_as_pinned() {
        // float_roundtrip on: this value is off by one unit in the last place without it.
        assert_eq!(
            serde_json::from_str::<f64>("10.090009999999999").unwrap().to_bits(),
            0x4024_2e15_ca6c_a03c_u64
        );
        // arbitrary_precision off: with it, this object would turn into a number.
        let magic = r#"{"$serde_json::private::Number":"1e5"}"#;
        assert!(serde_json::from_str::<Value>(magic).unwrap().is_object());
        // preserve_order off: maps are sorted.
        let value: Value = serde_json::from_str(r#"{"b":1,"a":2}"#).unwrap();
        assert_eq!(value.to_string(), r#"{"a":2,"b":1}"#);
    }

    #[test]
    fn what_is_written_reads_back() {
        let value = json!({"b": [1, -2, 0.25, 1e-7, 1e20], "a": "é\u{1}\"\\\u{7f}", "\u{fb33}": 1, "\u{1f602}": null});
        assert!(to_bytes(&value).is_err(), "1e20 is an integer beyond 2^53");
        let value = json!({"b": [1, -2, 0.25, 1e-7, 2.5e21], "\u{fb33}": 1, "\u{1f602}": null});
        assert!(to_bytes(&value).is_err(), "2.5e21 is integral");
        let value = json!({"b": [1, -2, 0.25, 1e-7], "\u{fb33}": 1, "\u{1f602}": null});
        let bytes = to_bytes(&value).unwrap();
        assert_eq!(
            String::from_utf8_lossy(&bytes),
            "{\"b\":[1,-2,0.25,1e-7],\"\u{1f602}\":null,\"\u{fb33}\":1}\n"
        );
        assert_eq!(read_value(&bytes).unwrap(), value);
    }

    #[test]
    fn everything_that_is_not_canonical_is_refused() {
        for bad in [
            "{\"a\":1,\"a\":1}\n",
            "{\"b\":1,\"a\":1}\n",
            "{ \"a\":1}\n",
            "{\"a\":1}",
            "{\"a\":1}\n\n",
            "{\"a\":1.0}\n",
            "{\"a\":1e2}\n",
            "{\"a\":-0}\n",
            "{\"a\":9007199254740992}\n",
            "{\"a\":9223372036854775807}\n",
            "{\"a\":9007199254740993.0}\n",
            "{\"a\":1e400}\n",
            "{\"a\":\"\\u0061\"}\n",
            "{\"a\":\"\\/\"}\n",
            "{\"a\":\"\\ud800\"}\n",
            "\u{feff}{}\n",
            "",
            "{\"\\u0061\":1,\"a\":1}\n",
        ] {
            assert!(read_value(bad.as_bytes()).is_err(), "{bad:?}");
        }
        assert!(read_value(b"{\"a\":\"\xff\"}\n").is_err());
        assert!(read_value(b"{\"a\":9007199254740991}\n").is_ok());
    }

    #[test]
    fn an_integer_that_would_be_rounded_is_named_by_its_pointer() {
        let error = to_bytes(&json!({"spec": [{"n": 9_007_199_254_740_992_u64}]})).unwrap_err();
        assert!(error.to_string().contains("/spec/0/n"), "{error}");
    }

    #[test]
    fn nesting_is_bounded_on_the_way_in_and_out() {
        let deep = format!("{}1{}\n", "[".repeat(65), "]".repeat(65));
        assert!(matches!(read_value(deep.as_bytes()), Err(CanonicalError::Depth { .. })));
        let bomb = "[".repeat(100_000);
        assert!(matches!(read_value(bomb.as_bytes()), Err(CanonicalError::Json(_))));
    }
}
