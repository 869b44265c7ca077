//! Language model settings: endpoint, API key, and the evidence that may be sent without
//! confirmation.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A language model endpoint. Only the protected branch may configure one, because the API key is sent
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
    /// Signs requests with AWS credentials, for Bedrock, in place of a `key`.
    pub aws: Option<AwsSigning>,
    /// Further headers of each request. A value is a text, or a source like that of `key`.
    #[serde(default)]
    pub headers: BTreeMap<String, HeaderValue>,
    /// Maximum tokens of a request and its answer combined.
    #[serde(default = "context")]
    pub context_tokens: usize,
    /// Maximum tokens of an answer, with its reasoning. Default: 4,000, and up to 16,000 once an
    /// answer was cut off.
    pub answer_tokens: Option<usize>,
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

/// Supported API formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Wire {
    /// OpenAI Chat Completions; also Gemini, Azure, Bedrock, OpenRouter, Ollama, vLLM and
    /// llama.cpp.
    Chat,
    /// Anthropic Messages; also Bedrock and Foundry.
    Messages,
    /// OpenAI Responses; also Azure and Bedrock.
    Responses,
    /// Ollama's own format, the only one in which a request can set the size of its window.
    Ollama,
}

/// The AWS credentials that sign requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct AwsSigning {
    /// The profile. Default: the credentials that the AWS CLI would use.
    pub profile: Option<String>,
    /// The region. Default: the one in the URL.
    pub region: Option<String>,
}

impl AwsSigning {
    /// The configured region, or the one in a host such as `bedrock-runtime.REGION.amazonaws.com`.
    pub fn region_for(&self, url: &str) -> Option<String> {
        let mut labels = url
            .split('/')
            .nth(2)
            .unwrap_or_default()
            .split('.')
            .skip_while(|label| !label.starts_with("bedrock"));
        self.region.clone().or_else(|| labels.nth(1).map(str::to_owned))
    }
}

/// The value of a header.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum HeaderValue {
    /// A text that is no secret.
    Text(String),
    /// A secret.
    Secret(KeySource),
}

impl ModelEntry {
    /// The token limit that an answer starts with.
    pub fn answer_limit(&self) -> usize {
        self.answer_tokens.unwrap_or(4_000)
    }

    /// The sources of its key and its secret headers.
    pub fn secret_sources(&self) -> impl Iterator<Item = &KeySource> {
        let headers = self.headers.values().filter_map(|value| {
            if let HeaderValue::Secret(source) = value { Some(source) } else { None }
        });
        self.key.iter().chain(headers)
    }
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
    /// Header that carries the key. Default: `x-api-key` for `messages`, `api-key` for a URL with
    /// `api-version`, and otherwise `authorization`.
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
    /// The files that a target is made from.
    Files,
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
            Self::Files => "files",
        }
    }
}

/// Validates the settings of a model.
pub(super) fn validate_model(entry: &ModelEntry) -> Result<(), String> {
    super::validate::check_endpoint(&entry.url)?;
    if entry
        .aws
        .as_ref()
        .is_some_and(|aws| entry.key.is_some() || aws.region_for(&entry.url).is_none())
    {
        return Err("`aws` takes the place of `key`, and needs a `region` unless the URL has one"
            .to_owned());
    }
    for (name, value) in &entry.headers {
        let is_token = !name.is_empty()
            && name.bytes().all(|c| c.is_ascii_alphanumeric() || b"-_".contains(&c));
        if !is_token
            || ["host", "content-type", "content-length", "transfer-encoding"]
                .contains(&name.to_ascii_lowercase().as_str())
        {
            return Err(format!("`headers` cannot set {name:?}"));
        }
        if matches!(value, HeaderValue::Text(_))
            && ["authorization", "key", "token", "secret"]
                .iter()
                .any(|end| name.to_ascii_lowercase().ends_with(end))
        {
            return Err(format!(
                "the header {name} is a credential: give its source, as in `{{env = \"NAME\"}}`"
            ));
        }
    }
    for KeySource { env, file, command, header: _ } in entry.secret_sources() {
        let sources = [env.is_some(), file.is_some(), command.is_some()];
        if sources.iter().filter(|one| **one).count() != 1 {
            return Err("its `key` must set exactly one of `env`, `file` and `command`".to_owned());
        }
        if command.as_ref().is_some_and(Vec::is_empty) {
            return Err("the command of its `key` is empty".to_owned());
        }
    }
    if entry.answer_limit() == 0
        || entry.context_tokens < entry.answer_limit().saturating_add(1_000)
    {
        return Err("`context-tokens` must exceed `answer-tokens` by at least 1,000".to_owned());
    }
    let ours = [
        "model",
        "messages",
        "system",
        "max_completion_tokens",
        "stream",
        "input",
        "instructions",
        "max_output_tokens",
    ];
    match entry.extra.keys().find(|name| ours.contains(&name.as_str())) {
        Some(name) => Err(format!("`extra` names {name}, which Countersign sets itself")),
        None => Ok(()),
    }
}
