//! The error type that all interfaces report: exit code, message, causes and hints.

use std::error::Error as StdError;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::error_chain;
use serde::Serialize;

use crate::custody::masked::Masker;
use crate::files::FileError;
use crate::git::GitError;

/// How a command failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct WorkflowError {
    #[serde(rename = "code")]
    number: u8,
    #[serde(rename = "error")]
    code: Code,
    message: String,
    causes: Vec<String>,
    /// Lines whose indentation matters, such as a diff. They are shown after the causes. A slice is
    /// smaller than a `Vec`, and nearly every function returns this type.
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    listing: Box<[String]>,
    hints: Vec<String>,
    /// Machine-readable locations of input errors. Only in JSON output.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    problems: Vec<serde_json::Value>,
}

impl WorkflowError {
    /// Creates an error with a one-sentence message.
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        let number = code.number();
        let (causes, hints, problems) = (Vec::new(), Vec::new(), Vec::new());
        Self {
            number,
            code,
            message: message.into(),
            causes,
            listing: Box::default(),
            hints,
            problems,
        }
    }

    /// Converts an error. Each of its sources becomes a cause.
    pub fn from_error(code: Code, error: &(dyn StdError + 'static)) -> Self {
        let mut fault = Self::new(code, error.to_string());
        fault.causes = error_chain::causes(error);
        fault
    }

    /// Like [`Self::from_error`], with the general exit code.
    pub fn general(error: impl StdError + 'static) -> Self {
        Self::from_error(Code::Error, &error)
    }

    /// The error for a Cargo feature that this build lacks.
    pub fn missing_feature(feature: &str) -> Self {
        Self::new(Code::Error, format!("this binary was built without `{feature}`"))
            .hint(format!("build it with `--features {feature}`, or use a release binary"))
    }

    /// The error for a prompt in a non-interactive session. `flag` supplies the answer.
    pub fn unanswered(question: &str, flag: &str) -> Self {
        Self::new(Code::Error, "an answer is required, but prompting is not possible here (no terminal, or --no-input)")
            .because(format!("asked for: {}", question.trim_end_matches(':')))
            .hint(format!("run this in a terminal, or pass {flag}"))
    }

    /// Adds a cause.
    #[must_use]
    pub fn because(mut self, cause: impl Into<String>) -> Self {
        self.causes.push(cause.into());
        self
    }

    /// Adds several causes.
    #[must_use]
    pub fn because_all(self, causes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        causes.into_iter().fold(self, Self::because)
    }

    /// Sets the lines that are shown as they are. Their secrets must be masked already.
    #[must_use]
    pub fn with_listing(self, listing: Vec<String>) -> Self {
        Self { listing: listing.into(), ..self }
    }

    /// Adds a hint.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        let hint = hint.into();
        if !hint.is_empty() && !self.hints.contains(&hint) {
            self.hints.push(hint);
        }
        self
    }

    /// Drops the next steps, for a caller that knows a better one.
    #[must_use]
    pub fn without_hints(mut self) -> Self {
        self.hints.clear();
        self
    }

    /// Adds an input diagnostic with its file, line, column and pointer.
    #[must_use]
    pub fn problem<T: Serialize>(mut self, problem: &T) -> Self {
        self.problems.extend(serde_json::to_value(problem));
        self
    }

    /// Lists the `plans` with unfinished applies.
    #[must_use]
    pub fn with_unfinished_applies(self, plans: &[Digest]) -> Self {
        plans.iter().fold(self, |fault, plan| {
            fault.because(format!(
                "an apply of plan {} was begun and is not finished: a part of it may be in place",
                short_digest(plan)
            ))
        })
    }

    /// Hides the secrets that the error quotes.
    #[must_use]
    pub fn masked(mut self, masker: &Masker) -> Self {
        let texts = [&mut self.message].into_iter().chain(&mut self.causes).chain(&mut self.hints);
        let members =
            self.problems.iter_mut().filter_map(serde_json::Value::as_object_mut).flatten();
        let quoted = members.filter_map(|(_, value)| {
            if let serde_json::Value::String(text) = value { Some(text) } else { None }
        });
        texts.chain(quoted).for_each(|text| *text = masker.mask_message(text).to_string());
        self
    }

    /// The exit code.
    pub fn code(&self) -> Code {
        self.code
    }

    /// What went wrong.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// The causes, outermost first.
    pub fn causes(&self) -> &[String] {
        &self.causes
    }

    /// The lines that are shown as they are.
    pub fn listing(&self) -> &[String] {
        &self.listing
    }

    /// What to do next.
    pub fn hints(&self) -> &[String] {
        &self.hints
    }
}

/// Abbreviates a digest for messages. Too short to identify a plan securely.
pub fn short_digest(digest: &Digest) -> String {
    let mut text = digest.to_string();
    text.truncate(8);
    text.push('…');
    text
}

impl From<FileError> for WorkflowError {
    fn from(error: FileError) -> Self {
        Self::general(error)
    }
}

impl From<GitError> for WorkflowError {
    fn from(error: GitError) -> Self {
        Self::new(Code::Error, "cannot get the changes from git")
            .because(error.to_string())
            .because_all(error_chain::causes(&error))
            .hint(error.hint())
    }
}
