//! Language model settings: endpoint, API key, and the evidence that may be sent without
//! confirmation.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A language model endpoint. Only the trusted side may configure one, because the API key is sent
/// to its URL.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct ModelEntry {
    /// API format.
    pub wire: Wire,
    /// API URL, with or without the format's request path. Plain HTTP is allowed for localhost
    /// only.
    pub url: String,
    /// The provider's name for the model.
    pub model: String,
    /// Source of the API key. If omitted, no key is sent.
    pub key: Option<KeySource>,
    /// Maximum tokens of a request and its answer combined.
    #[serde(default = "context")]
    pub context_tokens: usize,
    /// Maximum tokens of an answer.
    #[serde(default = "answer")]
    pub answer_tokens: usize,
    /// Kinds of evidence to send without asking for confirmation.
    #[serde(default)]
    pub send: BTreeSet<EvidenceKind>,
    /// Provider-specific fields to add to each request.
    #[serde(default)]
    pub extra: BTreeMap<String, serde_json::Value>,
}

fn context() -> usize {
    32_000
}

fn answer() -> usize {
    4_000
}

/// Supported API formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Wire {
    /// OpenAI Chat Completions; also Gemini, Azure, Bedrock, OpenRouter, Ollama, vLLM and
    /// llama.cpp.
    Chat,
    /// Anthropic Messages; also Bedrock.
    Messages,
}

/// The source of an API key. Set exactly one of `env`, `file` and `command`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct KeySource {
    /// From this environment variable.
    pub env: Option<String>,
    /// From this file.
    pub file: Option<String>,
    /// From this command's standard output.
    pub command: Option<Vec<String>>,
    /// Header that carries the key. Default: `authorization` for `chat`, `x-api-key` for
    /// `messages`.
    pub header: Option<String>,
}

/// Kinds of evidence.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum EvidenceKind {
    /// States and settings of objects and resources.
    Objects,
    /// System events about objects and resources.
    Events,
    /// Application logs.
    Logs,
    /// Measured load, and alarms.
    Metrics,
    /// Rollouts, commits and receipts.
    Changes,
    /// Cost data.
    Cost,
    /// Deployed templates and parameters of stacks.
    Templates,
}

impl EvidenceKind {
    /// Its name in the configuration.
    pub fn name(self) -> &'static str {
        match self {
            Self::Objects => "objects",
            Self::Events => "events",
            Self::Logs => "logs",
            Self::Metrics => "metrics",
            Self::Changes => "changes",
            Self::Cost => "cost",
            Self::Templates => "templates",
        }
    }
}

/// Validates the settings of a model.
pub(super) fn validate_model(entry: &ModelEntry) -> Result<(), String> {
    super::validate::check_endpoint(&entry.url)?;
    if let Some(KeySource { env, file, command, header: _ }) = &entry.key {
        let sources = [env.is_some(), file.is_some(), command.is_some()];
        if sources.iter().filter(|one| **one).count() != 1 {
            return Err("its `key` must set exactly one of `env`, `file` and `command`".to_owned());
        }
        if command.as_ref().is_some_and(Vec::is_empty) {
            return Err("the command of its `key` is empty".to_owned());
        }
    }
    if entry.answer_tokens == 0 || entry.context_tokens < entry.answer_tokens.saturating_add(1_000)
    {
        return Err("`context-tokens` must exceed `answer-tokens` by at least 1,000".to_owned());
    }
    let ours = ["model", "messages", "system", "max_tokens", "max_completion_tokens", "stream"];
    match entry.extra.keys().find(|name| ours.contains(&name.as_str()) && *name != "max_tokens") {
        Some(name) => Err(format!("`extra` names {name}, which Countersign sets itself")),
        None => Ok(()),
    }
}
