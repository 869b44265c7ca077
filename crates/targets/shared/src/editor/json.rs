//! Formats JSON to match the rest of a file: compact or multi-line, with the same indentation.

use countersign_manifest::span::{Node, NodeKind};
use serde_json::Value;

use super::scan;

/// The formatting style of a JSON document.
#[derive(Clone, Copy, Debug)]
pub(super) struct Style<'t> {
    /// One level of indentation, or `None` for single-line JSON.
    unit: Option<&'t str>,
    /// The whitespace after colons and inline commas.
    pub(super) blank: &'static str,
}

impl<'t> Style<'t> {
    /// Detects the style, or returns `None` for YAML. `known` means the file is known to be JSON.
    pub(super) fn detect(text: &'t str, root: &Node, known: bool) -> Option<Self> {
        let quoted = |at: usize| text.get(at..).is_some_and(|rest| rest.starts_with('"'));
        let first = if let NodeKind::Map { flow: true, members, .. } = &root.kind {
            members.first()
        } else {
            None
        };
        let name = first.map(|(_, name, _)| name.clone());
        if !known && !name.as_ref().is_some_and(|name| quoted(name.start)) {
            return None;
        }
        let Some(name) = name else { return Some(Self { unit: Some("  "), blank: " " }) };
        let own_line =
            text.get(root.span.start..name.start).is_some_and(|lead| lead.contains('\n'));
        let unit = text.get(scan::line_start(text, name.start)..name.start);
        let after = scan::after_colon(text, name.end).unwrap_or(name.end);
        let tight =
            text.get(after..).is_some_and(|rest| !rest.starts_with([' ', '\t', '\r', '\n']));
        Some(Self { unit: unit.filter(|_| own_line), blank: if tight { "" } else { " " } })
    }

    /// Renders a value. `lead` is the indentation of its entry, if that entry starts a line.
    pub(super) fn render(&self, value: &Value, lead: Option<&str>) -> String {
        let mut out = String::new();
        self.write(value, lead, &mut out);
        out
    }

    fn write(&self, value: &Value, lead: Option<&str>, out: &mut String) {
        let lead = lead.zip(self.unit).map(|(lead, unit)| (lead, format!("{lead}{unit}")));
        let inner = lead.as_ref().map(|(_, inner)| inner.as_str());
        let next = |first: bool, out: &mut String| {
            if !first {
                out.push(',');
            }
            match inner {
                Some(inner) => {
                    out.push('\n');
                    out.push_str(inner);
                }
                None if !first => out.push_str(self.blank),
                None => {}
            }
        };
        let close = |bracket: char, out: &mut String| {
            if let Some((lead, _)) = &lead {
                out.push('\n');
                out.push_str(lead);
            }
            out.push(bracket);
        };
        match value {
            Value::Object(members) if !members.is_empty() => {
                out.push('{');
                let mut members: Vec<_> = members.iter().collect();
                members.sort_unstable_by_key(|(name, _)| *name);
                for (at, (name, value)) in members.into_iter().enumerate() {
                    next(at == 0, out);
                    out.push_str(&Value::from(name.as_str()).to_string());
                    out.push(':');
                    out.push_str(self.blank);
                    self.write(value, inner, out);
                }
                close('}', out);
            }
            Value::Array(items) if !items.is_empty() => {
                out.push('[');
                for (at, value) in items.iter().enumerate() {
                    next(at == 0, out);
                    self.write(value, inner, out);
                }
                close(']', out);
            }
            Value::Null
            | Value::Bool(_)
            | Value::Number(_)
            | Value::String(_)
            | Value::Array(_)
            | Value::Object(_) => out.push_str(&value.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_value_is_written_on_lines_or_on_one() {
        let value = json!({"b": [1, {}], "a": "x"});
        let lines = Style { unit: Some("\t"), blank: " " };
        let text = "{\n\t\t\"a\": \"x\",\n\t\t\"b\": [\n\t\t\t1,\n\t\t\t{}\n\t\t]\n\t}";
        assert_eq!(lines.render(&value, Some("\t")), text);
        assert_eq!(lines.render(&value, None), r#"{"a": "x", "b": [1, {}]}"#);
        let tight = Style { unit: None, blank: "" };
        assert_eq!(tight.render(&value, Some("")), r#"{"a":"x","b":[1,{}]}"#);
    }
}
