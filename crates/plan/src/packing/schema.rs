//! Describes the packed members in the JSON Schema of `plan.json`.

use serde_json::{Value, json};

use super::{
    AFTER_LINES, AFTER_PATCH, BODY_OF, BODY_PATCH, LARGE_NUMBERS, LIVE_VERDICT, PARSED_FROM,
    YAML_OF,
};

/// Turns the schema of an unpacked plan into that of `plan.json`.
pub fn add_packed_members(schema: &mut Value) {
    let list = |description: &str| json!({"type": "array", "description": description});
    let position = |of: &str| json!({"type": "integer", "minimum": 0, "description": of});
    let change = json!({
        AFTER_PATCH: list("In place of `after`: a JSON patch of `before`."),
        PARSED_FROM: position("In place of `before` and `after`: the file whose texts they are."),
    });
    let file = json!({
        AFTER_LINES: list("In place of `after`: new text, and `[first, count]` for lines of `before`."),
        YAML_OF: position("In place of `before` and `after`: the change whose objects they are."),
    });
    let operation = json!({
        BODY_OF: position("In place of `body`: the change that `bodyPatch` starts from."),
        BODY_PATCH: list("In place of `body`: a JSON patch of that change's `after`."),
    });
    let plan = json!({
        LARGE_NUMBERS: list("The pointers of strings that stand for numbers beyond 2^53."),
        LIVE_VERDICT: {
            "type": "object",
            "description": "What the project's policies found in live text that the plan leaves out.",
        },
    });
    for (pointer, members) in [
        ("/$defs/Change", change),
        ("/$defs/FileChange", file),
        ("/$defs/Operation", operation),
        ("", plan),
    ] {
        let Some(definition) = schema.pointer_mut(pointer) else { continue };
        json_patch::merge(definition, &json!({"properties": members}));
        if let Some(required) = definition.get_mut("required").and_then(Value::as_array_mut) {
            required.retain(|name| !matches!(name.as_str(), Some("before" | "after" | "body")));
        }
    }
}
