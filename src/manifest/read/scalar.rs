//! Resolves scalars. Manifest files follow the rules of Kubernetes; strict dialects accept only
//! scalars that all parsers agree on.

use std::borrow::Cow;

use granit_parser::{ScalarStyle, Span};
use serde_json::{Number, Value};

use super::Reader;
use crate::document::canonical::{self, MAX_INTEGER};
use crate::manifest::cloudformation_tags::Dialect;
use crate::manifest::resolve::{self, Resolved, resolve};
use crate::manifest::scalar::{Plain, is_letter, plain, timestamp};

impl Reader<'_> {
    pub(super) fn scalar(&mut self, text: Cow<'_, str>, style: ScalarStyle, span: &Span) -> Value {
        if style != ScalarStyle::Plain {
            return Value::String(text.into_owned());
        }
        if self.dialect != Dialect::Kubernetes {
            return self.strict_scalar(text.into_owned(), span);
        }
        let resolved = resolve(&text);
        if resolved == Resolved::Text {
            return Value::String(text.into_owned());
        }
        self.held(resolved.value(""), &text, span)
    }

    /// The value of a scalar with a standard YAML tag.
    pub(super) fn tagged_scalar(&mut self, tag: &str, text: Cow<'_, str>, span: &Span) -> Value {
        match resolve::tagged(tag, &text) {
            Some(value) => self.held(Some(value), &text, span),
            None => {
                let message = format!("the scalar{} is no `!!{tag}`", self.shown(&text));
                self.problem(message, "leave the tag out", span);
                Value::Null
            }
        }
    }

    /// Reports numbers that a plan cannot represent. In the Kubernetes dialect, an unsafe integer
    /// is only recorded on the document.
    fn held(&mut self, value: Option<Value>, text: &str, span: &Span) -> Value {
        match value {
            Some(Value::Number(number)) if beyond(&number) => {
                let message = format!(
                    "the number{} is beyond +-(2^53-1), which readers round",
                    self.shown(text)
                );
                let problem = self.placed(message, "quote it, if a text is meant", span);
                if self.dialect == Dialect::Kubernetes {
                    self.beyond.get_or_insert(problem);
                } else {
                    self.problems.push(problem);
                }
                Value::Number(number)
            }
            Some(value) => value,
            None => {
                let message =
                    format!("the number{} is one that JSON cannot hold", self.shown(text));
                self.problem(message, "quote it", span);
                Value::Null
            }
        }
    }

    fn strict_scalar(&mut self, text: String, span: &Span) -> Value {
        match plain(&text) {
            Plain::Value(Value::Number(number)) if !beyond(&number) => {
                // In a template, `1.30` stays a string so that it is sent as written.
                let same = || canonical::to_jcs(&number).is_ok_and(|is| is == text.as_bytes());
                match self.in_template() && !same() {
                    true => Value::String(text),
                    false => Value::Number(number),
                }
            }
            Plain::Value(value) => self.held(Some(value), &text, span),
            Plain::Unrepresentable => self.held(None, &text, span),
            Plain::Ambiguous(_) if self.is_plain_text(&text) => Value::String(text),
            Plain::Ambiguous(how) => {
                let shown = self.shown(&text);
                let hint = match shown.is_empty() || self.in_template() {
                    true => "quote it".to_owned(),
                    false => resolve::unmistakable(&text),
                };
                self.problem(format!("the plain scalar{shown} is {how}"), &hint, span);
                Value::String(text)
            }
        }
    }

    /// Whether an ambiguous scalar is accepted as a string. All parsers read `=` that way, and so
    /// does CloudFormation for dates (the template version) and a lone `N` (an attribute type).
    fn is_plain_text(&self, text: &str) -> bool {
        text == "="
            || self.dialect == Dialect::Deployed
            || ((timestamp(text) || is_letter(text)) && self.in_template())
    }

    /// Quotes a scalar for a message. Omits possible Secret values and truncates long ones.
    pub(super) fn shown(&self, text: &str) -> String {
        let pointer = self.pointer();
        let within = |name: &str| pointer.segments().any(|segment| segment == name);
        if within("stringData") || (within("data") && self.text.contains("Secret")) {
            return String::new();
        }
        format!(" `{}`", text.chars().take(60).collect::<String>())
    }
}

/// Whether a number is an integer outside +-(2^53-1), which other parsers would round.
pub fn beyond(number: &Number) -> bool {
    if let Some(value) = number.as_i64() {
        return value.unsigned_abs() > MAX_INTEGER;
    }
    let float = number.as_f64().unwrap_or(f64::INFINITY);
    number.is_u64() || (float.fract() == 0.0 && float.abs() > MAX_INTEGER as f64)
}
