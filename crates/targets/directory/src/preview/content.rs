//! Parses one file into objects and unrecognized parts.

use std::ops::Range;

use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::object::{self, ObjectError};
use countersign_manifest::secret_locations::has_generator_literals;
use countersign_manifest::secret_values::{self, SecretError};
use countersign_manifest::{read, text};
use countersign_project::secrets::manifest_files;
use serde_json::Value;

/// The parsed contents of a file.
#[derive(Clone, Debug, Default)]
pub(super) struct ParsedManifest {
    pub(super) objects: Vec<ManifestObject>,
    /// Parts that are not identifiable objects.
    pub(super) others: Vec<UnrecognizedPart>,
    /// Whether it contains a Secret with values.
    secrets: bool,
    /// The text with placeholders for those values, as it appears in a plan.
    pub(super) masked: Option<Vec<u8>>,
    /// Why masking failed. No plan can change such a file.
    pub(super) masking_error: Option<SecretError>,
    /// Bytes that its aliases expanded to.
    pub(super) expanded: usize,
}

/// One object.
#[derive(Clone, Debug)]
pub(super) struct ManifestObject {
    /// The reference as written, possibly without a required namespace.
    pub(super) named: ResourceRef,
    pub(super) value: Value,
    /// Line of its document.
    pub(super) line: u32,
}

/// A part of a file that is not an object.
#[derive(Clone, Debug)]
pub(super) struct UnrecognizedPart {
    /// The reason, with its position.
    pub(super) cause: Problem,
    /// Its byte range.
    pub(super) span: Range<usize>,
}

impl ParsedManifest {
    /// Parses a file, expanding aliases to at most `limit` bytes. A file that cannot be parsed
    /// becomes a single unrecognized part.
    pub(super) fn parse(bytes: &[u8], limit: usize, max_depth: usize) -> Self {
        let content = Self::parse_unmasked(bytes, limit, max_depth);
        if !content.secrets {
            return content;
        }
        let masked =
            manifest_files::mask_file(bytes).map(|text| text.unwrap_or_default().into_bytes());
        let closed = match masked {
            Ok(masked) => {
                let seen = Self::parse_unmasked(&masked, limit.max(masked.len()), max_depth);
                if !seen.secrets {
                    return Self { masked: Some(masked), ..seen };
                }
                SecretError::Unfaithful
            }
            Err(error) => error,
        };
        let mut content = Self { masking_error: Some(closed), ..content };
        content.objects.iter_mut().for_each(|one| secret_values::redact(&mut one.value));
        content
    }

    fn parse_unmasked(bytes: &[u8], limit: usize, max_depth: usize) -> Self {
        let unreadable = |cause: Problem| {
            let cause = if is_template(bytes) { template_problem(&cause) } else { cause };
            Self {
                others: vec![UnrecognizedPart { cause, span: 0..bytes.len() }],
                ..Self::default()
            }
        };
        let text = match text::utf8(bytes) {
            Ok(text) => text,
            Err(problem) => return unreadable(problem),
        };
        let limits = countersign_manifest::Limits { max_bytes: limit, max_depth };
        let documents = match read::documents(text, &limits) {
            Ok(documents) => documents,
            Err(problems) => {
                let first = problems.into_iter().next();
                return unreadable(first.unwrap_or_else(|| Problem::new("it cannot be read")));
            }
        };
        let mut content = Self::default();
        for read::Document { value, line, span, expanded, .. } in documents {
            content.expanded = content.expanded.saturating_add(expanded);
            content.add(value, line, &span);
        }
        content
    }

    fn add(&mut self, value: Value, line: u32, span: &Range<usize>) {
        let value = match object::into_list_items(value) {
            Ok(items) => return items.into_iter().for_each(|item| self.add(item, line, span)),
            Err(value) => value,
        };
        self.secrets |= object::holds_secret_values(&value) || has_generator_literals(&value);
        if object::is_inert(&value) || is_countersign_document(&value) {
            return;
        }
        let named = match object::identity(&value) {
            Err(ObjectError::NoNamespace { .. }) => ResourceRef::from_object(&value).ok_or(None),
            named => named.map_err(Some),
        };
        match named {
            Ok(named) => self.objects.push(ManifestObject { named, value, line }),
            Err(error) => {
                let cause = match (&error, value.pointer("/metadata/generateName")) {
                    (_, Some(_)) => "its name is generated each time".to_owned(),
                    (Some(error), None) => error.to_string(),
                    (None, None) => "it names no object".to_owned(),
                };
                let cause = Problem::new(cause).at(line, 1);
                self.others.push(UnrecognizedPart { cause, span: span.clone() });
            }
        }
    }
}

/// Countersign's own documents are not cluster objects.
fn is_countersign_document(value: &Value) -> bool {
    let version = value.get("apiVersion").and_then(Value::as_str).unwrap_or_default();
    version.starts_with("countersign/")
}

fn is_template(bytes: &[u8]) -> bool {
    bytes.windows(2).any(|pair| pair == b"{{")
}

fn template_problem(problem: &Problem) -> Problem {
    let plain = Problem::new("a template with `{{ }}`, and no manifest yet");
    plain.at(problem.line, problem.column)
}
