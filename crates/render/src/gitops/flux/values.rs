//! The values of a HelmRelease. Source: fluxcd/pkg `chartutil`.

use countersign_manifest::document::json::strings_mut;
use serde_json::{Value, json};

use super::secret_placeholder;
use super::source::not_in_git;
use crate::gitops::application::Application;
use crate::gitops::context::{Context, data_of};
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::value::{CIPHERTEXT, Fields, merge, parse, unknown};

const MAX_INDEX: usize = 1000;
const MAX_PATH_BYTES: usize = 250;

/// Merges `valuesFrom` in order, then `values`, and then the entries with a `targetPath`.
pub(super) fn compose(context: &Context<'_>, release: &Application, inputs: &mut Inputs) -> Value {
    let mut values = json!({});
    let all = release.spec().list("valuesFrom").iter();
    let (whole, single): (Vec<_>, Vec<_>) = all.partition(|one| one.text("targetPath").is_empty());
    let mut add_all = |values: &mut Value, references: Vec<&Value>| {
        for reference in references {
            let object = context.lookup(release, reference, inputs);
            inputs.tolerate(add(context.engine, values, reference, object.as_deref()));
        }
    };
    add_all(&mut values, whole);
    if release.spec().at("values").is_object() {
        merge(&mut values, release.spec().at("values"));
    }
    add_all(&mut values, single);
    values
}

fn add(
    engine: &Engine,
    values: &mut Value,
    reference: &Value,
    object: Option<&Value>,
) -> Built<()> {
    let (key, path) = (reference.text_or("valuesKey", "values.yaml"), reference.text("targetPath"));
    let name = format!("{key} of {} {}", reference.text("kind"), reference.text("name"));
    let invalid = || Failure::new(format!("{name} cannot be set at {path}"));
    let Some(object) = object else {
        if path.is_empty() {
            return Err(not_in_git(reference));
        }
        let placeholder = unknown(&format!("{}-{key}", reference.text("name")));
        *locate(values, path).ok_or_else(invalid)? = placeholder.into();
        return Ok(());
    };
    let Some(text) = data_of(object).remove(key) else {
        return if reference.is_true("optional") { Ok(()) } else { Err(Failure::missing(&name)) };
    };
    let (is_secret, is_encrypted) = (object.text("kind") == "Secret", text.contains(CIPHERTEXT));
    if !path.is_empty() {
        *locate(values, path).ok_or_else(invalid)? = match is_secret || is_encrypted {
            true => secret_placeholder(engine, key, &text, object).into(),
            false if reference.is_true("literal") => text.into(),
            false => typed(&text).ok_or_else(invalid)?,
        };
    } else if is_encrypted {
        return Err(Failure::new(format!("{name} is encrypted")));
    } else {
        // The parser's message could quote a secret.
        let mut more = parse(&name, text.as_bytes()).map_err(|failure| failure.because(""))?;
        for text in strings_mut(&mut more).into_iter().filter(|text| is_secret && !text.is_empty())
        {
            *text = secret_placeholder(engine, reference.text("name"), text, object);
        }
        merge(values, &more);
    }
    Ok(())
}

/// The field at a path in the syntax of `--set`, such as `a.b\.c[0]`.
fn locate<'v>(mut value: &'v mut Value, path: &str) -> Option<&'v mut Value> {
    if path.len() > MAX_PATH_BYTES {
        return None;
    }
    for segment in path.replace("\\.", "\0").split('.') {
        let mut parts = segment.split('[');
        let name = parts.next()?.replace('\0', ".").replace('\\', "");
        if value.get(&name).is_none() {
            value.put(&name, Value::Null);
        }
        value = value.get_mut(&name)?;
        for index in parts {
            let index: usize =
                index.strip_suffix(']')?.parse().ok().filter(|at| *at < MAX_INDEX)?;
            while value.list("").len() <= index {
                value.push(Value::Null);
            }
            value = value.get_mut(index)?;
        }
    }
    Some(value)
}

/// A value in the syntax of `--set`; `None` if a comma starts another assignment.
fn typed(text: &str) -> Option<Value> {
    let quoted = ['"', '\''].iter().any(|quote| text.starts_with(*quote) && text.ends_with(*quote));
    let text = if quoted { text.trim_matches(['"', '\'']) } else { text };
    let scalar = |text: &str| match (text.to_lowercase().as_str(), text.parse::<i64>()) {
        ("true", _) if !quoted => Value::Bool(true),
        ("false", _) if !quoted => Value::Bool(false),
        ("null", _) if !quoted => Value::Null,
        (_, Ok(number)) if !quoted && (text == "0" || !text.starts_with('0')) => number.into(),
        _ => text.replace('\\', "").replace('\0', ",").replace('\u{1}', "\\").into(),
    };
    let text = text.replace("\\\\", "\u{1}").replace("\\,", "\0");
    match text.strip_prefix('{').and_then(|text| text.strip_suffix('}')) {
        Some(items) => Some(items.split(',').map(scalar).collect()),
        None => (!text.contains(',')).then(|| scalar(&text)),
    }
}
