//! A client for the user's language model, in the wire formats that cover nearly every provider.
//! It can send only masked text and receives only text: the model gets no tools.

#[cfg(feature = "cloudformation")]
mod bedrock;
mod client;
mod endpoint;
mod error;
mod wire;

use countersign_core::document::ids::Digest;
use countersign_project::custody::masked::Masked;

pub use client::{Client, Header};
pub use error::ModelError;

/// The author of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The user.
    User,
    /// The model.
    Assistant,
}

/// One message of a conversation.
#[derive(Clone, Debug)]
pub struct Message {
    /// The author.
    pub role: Role,
    /// The masked text.
    pub content: Masked,
}

/// What is asked of the answer to a request.
#[derive(Clone, Debug)]
pub struct AnswerFormat {
    /// Its maximum number of tokens.
    pub max_tokens: usize,
    /// The JSON Schema that it must fit, as JSON text.
    pub schema: Option<String>,
}

/// A serialized request body.
#[derive(Clone, Debug)]
pub struct Request {
    pub(crate) bytes: Vec<u8>,
}

impl Request {
    /// The exact bytes to send. They do not include the API key.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// SHA-256 of the bytes.
    pub fn digest(&self) -> Digest {
        Digest::of(&self.bytes)
    }
}

/// A model's response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Completion {
    /// The complete text. Untrusted.
    pub text: String,
    /// Input and output token counts; 0 if the provider does not report them.
    pub tokens: (u64, u64),
}
