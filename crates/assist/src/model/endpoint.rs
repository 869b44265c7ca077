//! Completes a provider's base URL as its official client does.

use countersign_project::config::{ModelEntry, Wire};
use url::Url;

/// Ollama's default port.
const OLLAMA_PORT: u16 = 11_434;

fn is_azure(url: &Url) -> bool {
    let ends = [".openai.azure.com", ".services.ai.azure.com", ".cognitiveservices.azure.com"];
    url.host_str().is_some_and(|host| ends.iter().any(|end| host.ends_with(end)))
}

/// The URL that requests go to.
pub(super) fn endpoint_url(entry: &ModelEntry) -> String {
    let Ok(mut url) = Url::parse(&entry.url) else { return entry.url.clone() };
    let (path, host) =
        (url.path().trim_end_matches('/').to_owned(), url.host_str().unwrap_or_default());
    let end = match entry.wire {
        Wire::Chat => "/chat/completions",
        Wire::Messages => "/messages",
        Wire::Responses => "/responses",
        Wire::Ollama => "/api/chat",
    };
    if path.ends_with(end) {
        url.set_path(&path);
        return url.into();
    }
    let has_version = path
        .rsplit('/')
        .next()
        .and_then(|last| last.strip_prefix('v'))
        .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    let (is_azure, is_bedrock) = (is_azure(&url), host.starts_with("bedrock-"));
    let middle = match entry.wire {
        Wire::Ollama => "",
        _ if has_version => "",
        Wire::Messages if path.is_empty() && (is_azure || is_bedrock) => "/anthropic/v1",
        Wire::Messages => "/v1",
        _ if path.is_empty() && (is_azure || host.starts_with("bedrock-runtime")) => "/openai/v1",
        _ if is_azure && path.starts_with("/api/projects/") && !path.ends_with("/openai") => {
            "/openai/v1"
        }
        _ if path.is_empty()
            || (path.ends_with("/openai") && url.query().is_none() && (is_azure || is_bedrock)) =>
        {
            "/v1"
        }
        Wire::Chat | Wire::Responses => "",
    };
    let path = if entry.wire == Wire::Ollama {
        path.trim_end_matches("/v1").trim_end_matches("/api")
    } else {
        &path
    };
    url.set_path(&format!("{path}{middle}{end}"));
    url.into()
}

/// The header that carries the key unless the entry names one. Azure's dated API takes a key in
/// `api-key`, and only a token of Entra ID as a bearer.
pub(super) fn key_header(entry: &ModelEntry, key: &str) -> &'static str {
    match entry.wire {
        Wire::Messages => "x-api-key",
        _ if entry.url.contains("api-version=") && !key.starts_with("eyJ") => "api-key",
        Wire::Chat | Wire::Responses | Wire::Ollama => "authorization",
    }
}

/// Whether the server is Ollama, which ignores `max_completion_tokens`.
pub(super) fn is_ollama(entry: &ModelEntry) -> bool {
    Url::parse(&entry.url).is_ok_and(|url| {
        url.port() == Some(OLLAMA_PORT)
            || url.host_str().is_some_and(|host| host.contains("ollama"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_gets_the_path_that_it_lacks() {
        for (wire, url, added) in [
            ("chat", "https://api.openai.com", "/v1/chat/completions"),
            ("chat", "https://a.b/v1beta/openai", "/chat/completions"),
            ("chat", "https://r.openai.azure.com", "/openai/v1/chat/completions"),
            ("chat", "https://r.openai.azure.com/openai", "/v1/chat/completions"),
            (
                "chat",
                "https://r.openai.azure.com/openai/deployments/d/chat/completions?api-version=1",
                "",
            ),
            (
                "chat",
                "https://bedrock-runtime.us-east-1.amazonaws.com",
                "/openai/v1/chat/completions",
            ),
            ("chat", "https://bedrock-mantle.us-east-1.api.aws", "/v1/chat/completions"),
            ("responses", "https://r.services.ai.azure.com/api/projects/p", "/openai/v1/responses"),
            ("responses", "https://api.openai.com/v1", "/responses"),
            ("messages", "https://api.anthropic.com", "/v1/messages"),
            ("messages", "https://r.services.ai.azure.com/anthropic", "/v1/messages"),
            ("messages", "https://bedrock-mantle.us-east-1.api.aws", "/anthropic/v1/messages"),
            ("messages", "https://a.b/x/v1/messages", ""),
            ("ollama", "http://127.0.0.1:11434", "/api/chat"),
        ] {
            let entry =
                toml::from_str(&format!("wire = '{wire}'\nurl = '{url}'\nmodel = 'm'")).unwrap();
            assert_eq!(endpoint_url(&entry), format!("{url}{added}"));
        }
        let dated = toml::from_str(
            "wire = 'chat'\nurl = 'https://a.b/openai/deployments/d/?api-version=1'\nmodel = 'm'",
        )
        .unwrap();
        assert_eq!(
            endpoint_url(&dated),
            "https://a.b/openai/deployments/d/chat/completions?api-version=1"
        );
    }
}
