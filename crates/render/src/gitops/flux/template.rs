//! Evaluates the templates of a ResourceSet: Go templates between `<<` and `>>`, over YAML text.

use countersign_manifest::document::json::map_texts;
use countersign_manifest::emit::{self, Indent};
use gotmpl::{MissingKey, Template, TemplateError, Value as Go};
use serde_json::Value;

use crate::gitops::argocd::functions::{from_go, to_go, used_in};
use crate::gitops::argocd::template::execute;
use crate::gitops::failure::Built;
use crate::gitops::output::parse_documents;
use crate::gitops::value::digest;

/// The layout of Go's YAML library, which `nindent` in a template counts on.
const GO_INDENT: Indent = Indent { map: 2, list: 0, item: 2, inline_list: 0, leading_keys: &[] };
const MAX_SLUG_BYTES: usize = 63;

/// The objects that a template gives for one set of inputs.
pub(super) fn evaluate(text: &str, inputs: &Value) -> Built<Vec<Value>> {
    let inputs = to_go(inputs);
    let template = Template::new("")
        .delims("<<", ">>")
        .missing_key(MissingKey::Error)
        .funcs(used_in(text))
        .func("inputs", move |_| Ok(inputs.clone()))
        .func("slugify", |arguments| with_one(arguments, "slugify", slugify))
        .func("toYaml", |arguments| with_one(arguments, "toYaml", to_yaml))
        .func("mustToYaml", |arguments| with_one(arguments, "mustToYaml", to_yaml));
    let filled = execute(template, text, &Value::Null)?;
    let objects = parse_documents("the result of its template", filled.as_bytes())?;
    Ok(objects.into_iter().map(|object| object.value).collect())
}

/// An entry of `resources` as the text that the operator evaluates. Whether a value has quotes there
/// decides whether its result is a text or is parsed.
pub(super) fn text_of(resource: &Value) -> String {
    let mut actions = Vec::new();
    let mut text = emit::document_with_indent(&take_actions(resource, &mut actions), GO_INDENT);
    for (token, action) in actions {
        text = text.replace(&token, &as_go_writes(&action));
    }
    text
}

/// Puts a token in place of each one-line text that has an action.
fn take_actions(value: &Value, actions: &mut Vec<(String, String)>) -> Value {
    map_texts(value, &mut |text| token_for(text, actions))
}

fn token_for(text: &str, actions: &mut Vec<(String, String)>) -> String {
    if !text.contains("<<") || text.contains('\n') {
        return text.to_owned();
    }
    let token = format!("action{}", digest(&text));
    actions.push((token.clone(), text.to_owned()));
    token
}

/// Go's YAML library quotes a text only if YAML requires it, and then with single quotes.
fn as_go_writes(text: &str) -> String {
    let needs_quotes = text.starts_with(|c| "#,[]{}&*!|>'\"%@` ".contains(c))
        || ["- ", "? ", "---", "..."].iter().any(|start| text.starts_with(start))
        || text.ends_with([' ', ':'])
        || text.contains(": ")
        || text.contains(" #");
    if needs_quotes { format!("'{}'", text.replace('\'', "''")) } else { text.to_owned() }
}

fn with_one(
    arguments: &[Go],
    name: &str,
    function: fn(&Value) -> Option<Value>,
) -> Result<Go, TemplateError> {
    let result = if let [argument] = arguments { function(&from_go(argument)) } else { None };
    let wrong = || TemplateError::Exec(format!("{name} cannot be evaluated for this value"));
    result.as_ref().map(to_go).ok_or_else(wrong)
}

fn to_yaml(value: &Value) -> Option<Value> {
    Some(Value::from(emit::document_with_indent(value, GO_INDENT)))
}

/// `None` for a text in which the operator would spell out characters or drop words.
fn slugify(value: &Value) -> Option<Value> {
    let text =
        value.as_str().filter(|text| text.is_ascii() && !text.contains(['&', '@', '\'', '"']))?;
    let text = text.to_lowercase();
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let slug = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    let slug = slug.trim_matches(['-', '_']);
    (slug.len() <= MAX_SLUG_BYTES).then(|| Value::from(slug))
}
