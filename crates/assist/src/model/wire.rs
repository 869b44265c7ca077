//! The wire formats of OpenAI's Chat Completions and Responses (github.com/openai/openai-openapi),
//! Anthropic's Messages (github.com/anthropics/anthropic-sdk-python, `types/`) and Ollama.

use countersign_manifest::document::json::{list, text};
use countersign_project::config::{ModelEntry, Wire};
use countersign_project::custody::masked::Masked;
use countersign_target::evidence::object::number;
use serde_json::{Map, Value, json};

use super::{AnswerFormat, Completion, Message, ModelError, Request, Role, endpoint};

/// An upper estimate, used to detect servers that silently truncate the prompt.
const BYTES_PER_TOKEN: u64 = 6;
/// Error codes of Anthropic and OpenAI that come with status 429, though waiting does not help.
const QUOTA_CODES: [&str; 2] = ["enforced_spend_limit_reached", "insufficient_quota"];

/// Stands for the schema while the body is a `Value`, which would sort the schema's members.
const SCHEMA_SLOT: &str = "<the schema>";

/// Builds a minimal request body.
pub(super) fn build_request(
    entry: &ModelEntry,
    system: &Masked,
    messages: &[Message],
    format: &AnswerFormat,
) -> Request {
    let message = |message: &Message| {
        let role = match message.role {
            Role::User => "user",
            Role::Assistant => "assistant",
        };
        json!({"role": role, "content": message.content.as_str()})
    };
    let mut all: Vec<Value> = messages.iter().map(message).collect();
    let mut body: Map<String, Value> = entry.extra.clone().into_iter().collect();
    body.insert("model".to_owned(), json!(entry.model));
    let (limit, mut field) = (json!(format.max_tokens), "messages");
    if matches!(entry.wire, Wire::Chat | Wire::Ollama) {
        all.insert(0, json!({"role": "system", "content": system.as_str()}));
    }
    match entry.wire {
        // Older servers support only `max_tokens`, which can be set in `extra`.
        Wire::Chat if body.contains_key("max_tokens") => {}
        Wire::Chat => {
            let name =
                if endpoint::is_ollama(entry) { "max_tokens" } else { "max_completion_tokens" };
            body.insert(name.to_owned(), limit);
        }
        Wire::Messages => {
            body.insert("system".to_owned(), json!(system.as_str()));
            body.insert("max_tokens".to_owned(), limit);
        }
        Wire::Responses => {
            field = "input";
            body.insert("instructions".to_owned(), json!(system.as_str()));
            body.insert("max_output_tokens".to_owned(), limit);
            // By default the provider would keep the evidence.
            body.entry("store").or_insert(json!(false));
        }
        Wire::Ollama => {
            body.insert("stream".to_owned(), json!(false));
            let options = json!({"num_ctx": entry.context_tokens, "num_predict": limit});
            json_patch::merge(body.entry("options").or_insert(Value::Null), &options);
        }
    }
    body.insert(field.to_owned(), Value::Array(all));
    // The grammar of llama.cpp excludes a schema.
    let Some(schema) = format.schema.as_ref().filter(|_| !body.contains_key("grammar")) else {
        return Request { bytes: Value::Object(body).to_string().into_bytes() };
    };
    add_schema_slot(entry.wire, &mut body);
    // Within a message, the quotes of the slot would be escaped.
    let text = Value::Object(body).to_string();
    let text = text.replacen(&format!(":\"{SCHEMA_SLOT}\""), &format!(":{schema}"), 1);
    Request { bytes: text.into_bytes() }
}

/// Asks for structured output, unless `extra` has chosen a format.
fn add_schema_slot(wire: Wire, body: &mut Map<String, Value>) {
    let (parent, name, format) = match wire {
        Wire::Chat => (
            None,
            "response_format",
            json!({"type": "json_schema", "json_schema": {"name": "change", "strict": true, "schema": SCHEMA_SLOT}}),
        ),
        Wire::Responses => (
            Some("text"),
            "format",
            json!({"type": "json_schema", "name": "change", "strict": true, "schema": SCHEMA_SLOT}),
        ),
        Wire::Messages => {
            (Some("output_config"), "format", json!({"type": "json_schema", "schema": SCHEMA_SLOT}))
        }
        Wire::Ollama => (None, "format", json!(SCHEMA_SLOT)),
    };
    let members = match parent {
        Some(parent) => body.entry(parent).or_insert(json!({})).as_object_mut(),
        None => Some(body),
    };
    if let Some(members) = members {
        members.entry(name).or_insert(format);
    }
}

/// Parses a response. An incomplete response is always an error.
pub(super) fn parse_response(
    wire: Wire,
    host: &str,
    (status, body): (u16, &[u8]),
    sent: usize,
) -> Result<Completion, ModelError> {
    let parsed: Option<Value> = serde_json::from_slice(body).ok();
    // Gemini wraps an error in a list.
    let top = parsed.as_ref().map(|body| body.get(0).unwrap_or(body));
    let error = top.and_then(|body| body.get("error")).filter(|one| !one.is_null());
    if !(200..300).contains(&status) || error.is_some() {
        // Bedrock and vLLM can put the message at the top level.
        let message = error.or(top).map(error_message).unwrap_or_default();
        let details = error.map(Value::to_string).unwrap_or_default();
        if QUOTA_CODES.iter().any(|code| details.contains(code)) {
            return Err(ModelError::QuotaExhausted { host: host.to_owned(), message });
        }
        let named = error.and_then(|error| error.get("code")).and_then(Value::as_u64);
        let status =
            if (200..300).contains(&status) { named.unwrap_or(500) } else { status.into() };
        return Err(ModelError::Refused {
            host: host.to_owned(),
            status: u16::try_from(status).unwrap_or(500),
            message: if message.is_empty() { "no reason given".to_owned() } else { message },
        });
    }
    let body = parsed.ok_or_else(|| odd("it is not JSON"))?;
    let answer = match wire {
        Wire::Chat => parse_chat(&body)?,
        Wire::Messages => parse_messages(&body)?,
        Wire::Responses => parse_responses(&body)?,
        Wire::Ollama => parse_ollama(&body)?,
    };
    if answer.text.trim().is_empty() {
        return Err(ModelError::Empty);
    }
    let least = u64::try_from(sent).unwrap_or(u64::MAX) / BYTES_PER_TOKEN;
    if answer.tokens.0 > 0 && answer.tokens.0 < least && least > 500 {
        return Err(ModelError::PartlyRead { read: answer.tokens.0, sent });
    }
    Ok(answer)
}

fn error_message(error: &Value) -> String {
    let text = error.get("message").or(Some(error)).and_then(Value::as_str);
    text.unwrap_or_default().chars().take(500).collect()
}

fn odd(why: &str) -> ModelError {
    ModelError::InvalidResponse(why.to_owned())
}

fn unexpected_stop(reason: Option<&str>) -> ModelError {
    reason.map_or_else(
        || odd("it has no stop reason"),
        |one| odd(&format!("unexpected stop reason {one:?}")),
    )
}

fn declined(why: &str) -> ModelError {
    ModelError::Declined(Some(why.chars().take(200).collect()))
}

fn parse_chat(body: &Value) -> Result<Completion, ModelError> {
    let choice = body.pointer("/choices/0").ok_or_else(|| odd("it has no `choices`"))?;
    let tokens = (number(body, "/usage/prompt_tokens"), number(body, "/usage/completion_tokens"));
    let refusal = text(choice, "/message/refusal");
    if !refusal.is_empty() {
        return Err(declined(refusal));
    }
    match choice.get("finish_reason").and_then(Value::as_str) {
        Some("stop") => {}
        Some("length") => return Err(ModelError::Truncated { tokens: tokens.1 }),
        Some("content_filter") => return Err(declined("content filter")),
        other => return Err(unexpected_stop(other)),
    }
    // Some servers send parts, of which others hold the reasoning.
    let parts =
        list(choice, "/message/content").iter().filter(|part| text(part, "/type") == "text");
    let text =
        parts.map(|part| text(part, "/text")).chain([text(choice, "/message/content")]).collect();
    Ok(Completion { text, tokens })
}

fn parse_responses(body: &Value) -> Result<Completion, ModelError> {
    let tokens = (number(body, "/usage/input_tokens"), number(body, "/usage/output_tokens"));
    match (text(body, "/status"), text(body, "/incomplete_details/reason")) {
        ("completed", _) => {}
        ("incomplete", "content_filter") => return Err(declined("content filter")),
        ("incomplete", _) => return Err(ModelError::Truncated { tokens: tokens.1 }),
        (other, _) => return Err(odd(&format!("unexpected status {other:?}"))),
    }
    let messages = list(body, "/output")
        .iter()
        .filter(|item| text(item, "/type") == "message" && text(item, "/phase") != "commentary");
    let parts = messages.flat_map(|item| list(item, "/content"));
    if let Some(refusal) = parts.clone().find(|part| text(part, "/type") == "refusal") {
        return Err(declined(text(refusal, "/refusal")));
    }
    Ok(Completion {
        text: parts
            .filter(|part| text(part, "/type") == "output_text")
            .map(|part| text(part, "/text"))
            .collect(),
        tokens,
    })
}

fn parse_ollama(body: &Value) -> Result<Completion, ModelError> {
    let tokens = (number(body, "/prompt_eval_count"), number(body, "/eval_count"));
    match text(body, "/done_reason") {
        "stop" => Ok(Completion { text: text(body, "/message/content").to_owned(), tokens }),
        "length" => Err(ModelError::Truncated { tokens: tokens.1 }),
        other => Err(unexpected_stop(Some(other))),
    }
}

fn parse_messages(body: &Value) -> Result<Completion, ModelError> {
    let read = ["input_tokens", "cache_creation_input_tokens", "cache_read_input_tokens"];
    let read = read.iter().map(|name| number(body, &format!("/usage/{name}"))).sum();
    let tokens = (read, number(body, "/usage/output_tokens"));
    match body.get("stop_reason").and_then(Value::as_str) {
        Some("end_turn" | "stop_sequence") => {}
        Some("max_tokens" | "model_context_window_exceeded") => {
            return Err(ModelError::Truncated { tokens: tokens.1 });
        }
        Some("refusal") => {
            let category = body.pointer("/stop_details/category").and_then(Value::as_str);
            return Err(ModelError::Declined(category.map(str::to_owned)));
        }
        other => return Err(unexpected_stop(other)),
    }
    let blocks = body.get("content").and_then(Value::as_array);
    let blocks = blocks.ok_or_else(|| odd("it has no `content`"))?;
    let texts = blocks.iter().filter(|block| block.get("type").is_some_and(|kind| kind == "text"));
    let text: String = texts.filter_map(|block| block.get("text")?.as_str()).collect();
    Ok(Completion { text, tokens })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_answer_is_one() {
        let chat = |reason: Value, extra: Value| {
            let mut message = json!({"content": "hi"});
            message.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
            json!({"choices": [{"message": message, "finish_reason": reason}], "usage": {"completion_tokens": 7}})
        };
        let messages = |reason: Value| {
            json!({"content": [{"type": "text", "text": "hi"}], "stop_reason": reason,
                "stop_details": {"category": "cyber"}, "usage": {"output_tokens": 7}})
        };
        let none = json!({});
        let cut = Err(ModelError::Truncated { tokens: 7 });
        let hi = Ok(Completion { text: "hi".to_owned(), tokens: (0, 7) });
        let declined = |why: &str| Err(ModelError::Declined(Some(why.to_owned())));
        for (wire, body, wanted) in [
            (Wire::Chat, chat(json!("stop"), none.clone()), hi.clone()),
            (Wire::Chat, chat(json!("stop"), json!({"refusal": ""})), hi.clone()),
            (Wire::Chat, chat(json!("length"), none.clone()), cut.clone()),
            (Wire::Chat, chat(json!("content_filter"), none), declined("content filter")),
            (Wire::Chat, chat(json!("stop"), json!({"refusal": "no"})), declined("no")),
            (Wire::Messages, messages(json!("end_turn")), hi),
            (Wire::Messages, messages(json!("max_tokens")), cut),
            (Wire::Messages, messages(json!("refusal")), declined("cyber")),
        ] {
            let bytes = body.to_string().into_bytes();
            assert_eq!(parse_response(wire, "h", (200, &bytes), 10), wanted, "{body}");
        }
        for (wire, body) in [
            (Wire::Chat, chat(json!("tool_calls"), json!({}))),
            (Wire::Chat, chat(Value::Null, json!({}))),
            (Wire::Messages, messages(json!("pause_turn"))),
            (Wire::Messages, json!([])),
        ] {
            let bytes = body.to_string().into_bytes();
            assert!(
                matches!(
                    parse_response(wire, "h", (200, &bytes), 10),
                    Err(ModelError::InvalidResponse(_))
                ),
                "{body}"
            );
        }
    }

    #[test]
    fn an_error_in_a_successful_answer_counts_as_its_own_status() {
        let body = json!({"error": {"code": 402, "message": "no credits"}}).to_string();
        let found = parse_response(Wire::Chat, "h", (200, body.as_bytes()), 10);
        let wanted = ModelError::Refused {
            host: "h".to_owned(),
            status: 402,
            message: "no credits".to_owned(),
        };
        assert_eq!(found, Err(wanted));
    }

    #[test]
    fn a_request_that_was_read_in_part_has_no_answer() {
        let body = json!({"choices": [{"message": {"content": "hi"}, "finish_reason": "stop"}],
            "usage": {"prompt_tokens": 4096}});
        let found = parse_response(Wire::Chat, "h", (200, body.to_string().as_bytes()), 30_000);
        assert_eq!(found, Err(ModelError::PartlyRead { read: 4096, sent: 30_000 }));
    }
}
