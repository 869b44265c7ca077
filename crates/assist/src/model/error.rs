//! Errors from model requests.

use thiserror::Error;

/// Why a model request failed. May contain untrusted text from the provider.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ModelError {
    /// The client could not be created.
    #[error("the client cannot be created: {0}")]
    Client(String),
    /// The connection failed, timed out or was dropped.
    #[error("no answer from {host}: {why}")]
    Unanswered {
        /// The host.
        host: String,
        /// The underlying error.
        why: String,
    },
    /// The provider refused the request.
    #[error("{host} refused the request ({status}): {message}")]
    Refused {
        /// The host.
        host: String,
        /// The HTTP status, or the error code in the response body.
        status: u16,
        /// The provider's message.
        message: String,
    },
    /// The account has reached its spending limit.
    #[error("the account at {host} has reached its spending limit: {message}")]
    QuotaExhausted {
        /// The host.
        host: String,
        /// The provider's message.
        message: String,
    },
    /// The endpoint returned a redirect. Following it would leak the key.
    #[error("{host} redirects to another address, which is not followed: it would get the key")]
    Redirected {
        /// The host.
        host: String,
    },
    /// The response hit the token limit.
    #[error("the answer was cut off after {tokens} tokens, so it is not read")]
    Truncated {
        /// The number of output tokens.
        tokens: u64,
    },
    /// The response has no text, or only reasoning.
    #[error("the answer is empty")]
    Empty,
    /// The model declines to answer.
    #[error("the model declines to answer{}", .0.as_ref().map(|why| format!(" ({why})")).unwrap_or_default())]
    Declined(Option<String>),
    /// The response has an unexpected format.
    #[error("the answer cannot be read: {0}")]
    InvalidResponse(String),
    /// The response exceeds the size limit.
    #[error("the answer has more than {0} bytes")]
    TooLarge(usize),
    /// The server read only a part of the request.
    #[error(
        "the model read {read} tokens of a request of {sent} bytes, which is only a part of it"
    )]
    PartlyRead {
        /// Tokens that it counted.
        read: u64,
        /// Bytes that were sent.
        sent: usize,
    },
    /// The user interrupted the request.
    #[error("interrupted")]
    Interrupted,
}

impl ModelError {
    /// What to do next.
    pub fn hint(&self) -> &'static str {
        match self {
            _ if self.is_too_long() => {
                "the request may be too long: lower `context-tokens` of the model, or ask about fewer objects with `--about`"
            }
            Self::Refused { status: 401 | 403, .. } => {
                "check the `key` of the model in countersign.toml, or its `aws`"
            }
            // Gemini refuses a wrong key with 400.
            Self::Refused { status: 400 | 422, .. } => {
                "check what the provider names; `key`, `model` and `extra` are in countersign.toml, and `--dry-run` prints the request"
            }
            Self::Refused { status: 402, .. } | Self::QuotaExhausted { .. } => {
                "add credit to the account, or raise its spending limit"
            }
            Self::Refused { status: 404, .. } => {
                "check `url` and `model` of the model in countersign.toml"
            }
            Self::Refused { status: 429, .. } => {
                "a limit of the account is reached; try again later"
            }
            Self::Refused { .. } | Self::Unanswered { .. } => {
                "try again later, or name another model with `--model`"
            }
            Self::Redirected { .. } => "set `url` to the redirect target, if you trust it",
            Self::Truncated { .. } => "raise `answer-tokens` of the model in countersign.toml",
            Self::Empty => {
                "a model that reasons may have used up `answer-tokens`: raise it, or ask again"
            }
            Self::Declined(_) => "rephrase the question, or name another model with `--model`",
            Self::PartlyRead { .. } => {
                "give the server a larger window (Ollama: `wire = \"ollama\"`, or OLLAMA_CONTEXT_LENGTH), or lower `context-tokens`"
            }
            Self::InvalidResponse(_) => {
                "check `wire` and `url` of the model in countersign.toml; `--save DIR` keeps the request"
            }
            Self::Client(_) | Self::TooLarge(_) | Self::Interrupted => "",
        }
    }

    /// Whether the provider says that the request does not fit the model's window.
    fn is_too_long(&self) -> bool {
        let Self::Refused { status, message, .. } = self else { return false };
        let is_about_length =
            ["context", "too long", "token count"].iter().any(|words| message.contains(words));
        *status == 413 || (matches!(status, 400 | 422) && is_about_length)
    }

    /// Whether the server may have refused the request only because it has a schema.
    pub fn may_reject_schema(&self) -> bool {
        matches!(self, Self::Refused { status: 400 | 422 | 500 | 501, .. }) && !self.is_too_long()
    }

    /// Whether a retry could succeed.
    pub(super) fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::Refused { status: 408 | 409 | 429 | 500..=599, .. } | Self::Unanswered { .. }
        )
    }
}
