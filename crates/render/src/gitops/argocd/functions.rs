//! The common functions of Sprig and Argo CD for Go templates. Any other makes the effect unknown.

use std::collections::BTreeSet;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Digest;
use countersign_manifest::emit;
use countersign_manifest::kustomization::split;
use gotmpl::{FuncMap, TemplateError, Value as Go};
use regex::Regex;
use serde_json::{Value, json};

use crate::gitops::value::{Fields, normalize, parse, plain};

/// The limit on the result of a function or template.
pub(super) const MAX_BYTES: usize = 1 << 20;

const NAMES: &str = "add add1 append b64dec b64enc base coalesce concat contains default dict dig dir div \
    empty first fromJson fromYaml fromYamlArray get has hasKey hasPrefix hasSuffix indent int int64 join last \
    list lower max min mod mul nindent normalize omit pick prepend quote regexFind regexMatch regexReplaceAll \
    replace sha256sum sortAlpha split splitList squote sub ternary title toJson toString toYaml trim trimAll \
    trimPrefix trimSuffix trunc uniq until upper without";

/// The longest list that `until` makes.
const MAX_ITEMS: usize = 10_000;

pub(in crate::gitops) fn used_in(text: &str) -> FuncMap {
    let mut all = FuncMap::new();
    for name in NAMES.split(' ').filter(|name| text.contains(name)) {
        let function = move |arguments: &[Go]| {
            let found = call(name, &arguments.iter().map(from_go).collect::<Vec<_>>());
            let found = found.filter(|value| plain(value).len() <= MAX_BYTES);
            found
                .as_ref()
                .map(to_go)
                .ok_or_else(|| TemplateError::Exec(format!("wrong arguments for {name}")))
        };
        all.insert(name.to_owned(), Arc::new(function));
    }
    all
}

pub(in crate::gitops) fn to_go(value: &Value) -> Go {
    match value {
        Value::Null => Go::Nil,
        Value::Bool(value) => Go::Bool(*value),
        Value::Number(number) => {
            number.as_i64().map_or(Go::Float(number.as_f64().unwrap_or_default()), Go::Int)
        }
        Value::String(text) => Go::String(text.as_str().into()),
        Value::Array(items) => Go::List(items.iter().map(to_go).collect()),
        Value::Object(members) => Go::Map(Arc::new(
            members.iter().map(|(name, one)| (name.as_str().into(), to_go(one))).collect_map(),
        )),
    }
}

pub(in crate::gitops) fn from_go(value: &Go) -> Value {
    match value {
        Go::Nil | Go::Function(_) => Value::Null,
        Go::Bool(value) => json!(value),
        Go::Int(number) => json!(number),
        Go::Uint(number) => json!(number),
        Go::Float(number) => json!(number),
        Go::String(text) => json!(text),
        Go::List(items) => items.iter().map(from_go).collect(),
        Go::Map(members) => {
            members.iter().map(|(name, one)| (name.to_string(), from_go(one))).collect()
        }
    }
}

fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    let is_set = |value: &&Value| to_go(value).is_truthy();
    let text = |value: &Value| to_go(value).to_string();
    Some(match (name, arguments) {
        ("default", [default, given @ ..]) => {
            given.first().filter(is_set).unwrap_or(default).clone()
        }
        ("coalesce", all) => all.iter().find(is_set).cloned().unwrap_or_default(),
        ("empty", [value]) => json!(!is_set(&value)),
        ("ternary", [yes, no, Value::Bool(is)]) => if *is { yes } else { no }.clone(),
        ("list", all) => json!(all),
        ("dict", all) => {
            all.as_chunks().0.iter().map(|[name, one]| (text(name), one.clone())).collect()
        }
        ("first", [Value::Array(items)]) => json!(items.first()),
        ("last", [Value::Array(items)]) => json!(items.last()),
        ("has", [item, list]) => json!(list.list("").contains(item)),
        ("hasKey", [map, Value::String(key)]) => json!(map.get(key).is_some()),
        ("get", [map, Value::String(key)]) => map.get(key).cloned().unwrap_or(json!("")),
        ("dig", [keys @ .., default, map]) => {
            keys.iter().try_fold(map, |map, key| map.get(key.as_str()?)).unwrap_or(default).clone()
        }
        ("join", [Value::String(with), Value::Array(items)]) => {
            json!(items.iter().map(text).collect::<Vec<_>>().join(with))
        }
        ("quote" | "squote", [Value::Null]) => json!(""),
        ("quote", [value]) => json!(json!(text(value)).to_string()),
        ("squote", [value]) => json!(format!("'{}'", text(value))),
        ("toString", [value]) => json!(text(value)),
        ("toJson", [value]) => json!(value.to_string()),
        ("toYaml", [value]) => json!(emit::document(value).trim_end_matches('\n')),
        ("trunc", [count, Value::String(text)]) => {
            let (count, length) = (count.as_i64()?, text.len());
            let kept = usize::try_from(count.unsigned_abs()).ok()?.min(length);
            json!(text.get(if count < 0 { length - kept..length } else { 0..kept })?)
        }
        ("indent" | "nindent", [count, Value::String(text)]) => {
            let line = format!("\n{}", " ".repeat(u8::try_from(count.as_u64()?).ok()?.into()));
            json!(format!("\n{text}").replace('\n', &line).get(usize::from(name == "indent")..)?)
        }
        _ => {
            let texts = || arguments.iter().map(Value::as_str).collect::<Option<Vec<_>>>();
            let integers = || arguments.iter().map(integer).collect::<Option<Vec<_>>>();
            on_collections(name, arguments)
                .or_else(|| on_strings(name, &texts()?))
                .or_else(|| on_integers(name, &integers()?))?
        }
    })
}

fn on_collections(name: &str, arguments: &[Value]) -> Option<Value> {
    Some(match (name, arguments) {
        ("append", [Value::Array(items), item]) => items.iter().chain([item]).cloned().collect(),
        ("prepend", [Value::Array(items), item]) => {
            [item].into_iter().chain(items).cloned().collect()
        }
        ("concat", lists) => {
            let lists = lists.iter().map(Value::as_array).collect::<Option<Vec<_>>>()?;
            lists.into_iter().flatten().cloned().collect()
        }
        ("without", [Value::Array(items), unwanted @ ..]) => {
            items.iter().filter(|item| !unwanted.contains(item)).cloned().collect()
        }
        ("uniq", [Value::Array(items)]) => {
            let mut seen = BTreeSet::new();
            items.iter().filter(|item| seen.insert(item.to_string())).cloned().collect()
        }
        ("sortAlpha", [Value::Array(items)]) => {
            let mut texts = items.iter().map(Value::as_str).collect::<Option<Vec<_>>>()?;
            texts.sort_unstable();
            json!(texts)
        }
        ("pick" | "omit", [Value::Object(members), keys @ ..]) => {
            let is_kept = |key: &String| keys.iter().any(|named| named == key) == (name == "pick");
            let kept = members.iter().filter(|(key, _)| is_kept(key));
            kept.map(|(key, value)| (key.clone(), value.clone())).collect()
        }
        ("until", [count]) => {
            let count = count.as_i64()?;
            let length =
                usize::try_from(count.unsigned_abs()).ok().filter(|all| *all <= MAX_ITEMS)?;
            (0_i64..).take(length).map(|index| index * count.signum()).collect()
        }
        _ => return None,
    })
}

/// `None` for a text such as `010`, which Sprig reads as octal and its slim fork as decimal.
fn integer(value: &Value) -> Option<i64> {
    let fraction = value.as_f64().filter(|_| value.is_f64());
    let text = fraction.map_or_else(|| plain(value), |number| number.trunc().to_string());
    text.parse::<i64>().ok().filter(|number| number.to_string() == text)
}

fn on_integers(name: &str, arguments: &[i64]) -> Option<Value> {
    let result = match (name, arguments) {
        ("int" | "int64", &[number]) => Some(number),
        ("add1", &[number]) => number.checked_add(1),
        ("add", all) => all.iter().copied().try_fold(0, i64::checked_add),
        ("mul", [first, rest @ ..]) => rest.iter().copied().try_fold(*first, i64::checked_mul),
        ("sub", &[left, right]) => left.checked_sub(right),
        ("div", &[left, right]) => left.checked_div(right),
        ("mod", &[left, right]) => left.checked_rem(right),
        ("max", all) => all.iter().copied().max(),
        ("min", all) => all.iter().copied().min(),
        _ => None,
    };
    result.map(Value::from)
}

/// As `strings.Title` in Go, to which digits and `_` are part of a word.
fn title(text: &str) -> String {
    let before = [' '].into_iter().chain(text.chars());
    let capitalize = |(before, letter): (char, char)| {
        let is_in_word = before.is_ascii_alphanumeric() || before == '_';
        if is_in_word { letter } else { letter.to_ascii_uppercase() }
    };
    before.zip(text.chars()).map(capitalize).collect()
}

fn on_strings(name: &str, arguments: &[&str]) -> Option<Value> {
    Some(match (name, arguments) {
        ("lower", &[text]) => json!(text.to_lowercase()),
        ("upper", &[text]) => json!(text.to_uppercase()),
        ("title", &[text]) if text.is_ascii() => json!(title(text)),
        ("trim", &[text]) => json!(text.trim()),
        ("normalize", &[text]) => json!(normalize(text)),
        ("base", &[text]) => json!(split(text.trim_end_matches('/')).1),
        ("dir", &[text]) => json!(text.rsplit_once('/').map_or(".", |(folder, _)| folder)),
        ("b64enc", &[text]) => json!(STANDARD.encode(text)),
        ("b64dec", &[text]) => json!(String::from_utf8(STANDARD.decode(text).ok()?).ok()?),
        ("sha256sum", &[text]) => json!(Digest::of(text.as_bytes()).to_string()),
        ("fromJson" | "fromYaml" | "fromYamlArray", &[text]) => {
            parse(name, text.as_bytes()).ok()?
        }
        ("contains", &[part, text]) => json!(text.contains(part)),
        ("hasPrefix", &[part, text]) => json!(text.starts_with(part)),
        ("hasSuffix", &[part, text]) => json!(text.ends_with(part)),
        ("trimPrefix", &[part, text]) => json!(text.strip_prefix(part).unwrap_or(text)),
        ("trimSuffix", &[part, text]) => json!(text.strip_suffix(part).unwrap_or(text)),
        ("trimAll", &[all, text]) => json!(text.trim_matches(|c| all.contains(c))),
        ("splitList", &[at, text]) => text.split(at).collect(),
        ("split", &[at, text]) => {
            text.split(at).enumerate().map(|(at, one)| (format!("_{at}"), one)).collect()
        }
        ("regexMatch", &[pattern, text]) => json!(Regex::new(pattern).ok()?.is_match(text)),
        ("regexFind", &[pattern, text]) => {
            json!(Regex::new(pattern).ok()?.find(text).map_or("", |one| one.as_str()))
        }
        (_, &[_, a, b]) if a.len().saturating_mul(b.len()) > 64 * MAX_BYTES => return None,
        ("replace", &[old, new, text]) => json!(text.replace(old, new)),
        ("regexReplaceAll", &[pattern, text, new]) => {
            json!(Regex::new(pattern).ok()?.replace_all(text, new))
        }
        _ => return None,
    })
}
