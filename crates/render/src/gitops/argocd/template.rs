//! Fills the parameters of an ApplicationSet into its template.

use std::fmt;

use gotmpl::{MissingKey, Template};
use serde_json::Value;

use super::functions;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::value::{Fields, plain};

const MAX_ITERATIONS: u64 = 100_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Syntax {
    /// `{{name}}`. An unknown name stays as it is.
    Plain,
    /// Go templates.
    Go,
    /// Go templates with `missingkey=error`.
    StrictGo,
}

/// Text with a size limit.
struct Bounded(String);

impl fmt::Write for Bounded {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.push_str(text);
        if self.0.len() > functions::MAX_BYTES { Err(fmt::Error) } else { Ok(()) }
    }
}

impl Syntax {
    pub(super) fn of(spec: &Value) -> Self {
        match spec.is_true("goTemplate") {
            true if spec.texts("goTemplateOptions").contains(&"missingkey=error") => Self::StrictGo,
            true => Self::Go,
            false => Self::Plain,
        }
    }

    /// Fills every string and key, each as a template of its own.
    pub(super) fn fill(self, template: &Value, parameters: &Value) -> Built<Value> {
        match template {
            Value::String(text) => self.fill_text(text, parameters).map(Value::from),
            Value::Array(items) => items.iter().map(|one| self.fill(one, parameters)).collect(),
            Value::Object(members) => members
                .iter()
                .map(|(name, one)| {
                    Ok((self.fill_text(name, parameters)?, self.fill(one, parameters)?))
                })
                .collect(),
            Value::Null | Value::Bool(_) | Value::Number(_) => Ok(template.clone()),
        }
    }

    fn fill_text(self, text: &str, parameters: &Value) -> Built<String> {
        if self == Self::Plain || !text.contains("{{") {
            let mut parts = text.split("{{");
            let first = parts.next().unwrap_or_default().to_owned();
            return Ok(parts.fold(first, |filled, part| {
                let known = part
                    .split_once("}}")
                    .and_then(|(name, rest)| Some(plain(parameters.get(name.trim())?) + rest));
                filled + &known.unwrap_or_else(|| ["{{", part].concat())
            }));
        }
        let mut template = Template::new("").funcs(functions::used_in(text));
        if self == Self::StrictGo {
            template = template.missing_key(MissingKey::Error);
        }
        execute(template, text, parameters)
    }
}

/// Evaluates `text` with the functions and options of `template`, within limits.
pub(in crate::gitops) fn execute(template: Template, text: &str, data: &Value) -> Built<String> {
    let mut filled = Bounded(String::new());
    let parsed = template.max_range_iters(MAX_ITERATIONS).parse(text);
    let done = parsed.and_then(|one| one.execute_fmt(&mut filled, &functions::to_go(data)));
    done.map_err(|error| Failure::new("its template cannot be evaluated").because(error))?;
    Ok(filled.0)
}
