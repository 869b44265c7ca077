//! `standing.json`: what a standing approval allows, and the patterns that it says so with.

use std::collections::BTreeSet;

use countersign_core::document::canonical::{self, CanonicalError};
use countersign_core::document::ids::{Digest, Label, Pointer, ResourceId};
use countersign_core::document::statement::ApprovalId;
use countersign_core::error_chain;
use countersign_core::instant::Instant;
use countersign_manifest::document::effect::{Class, Flag};
use countersign_manifest::document::plan::ApiVersion;
use countersign_manifest::image::Image;
use countersign_risk::rules::pattern::glob;
use countersign_verify::replaced_values::{is_digest, is_tag, is_version};
use countersign_verify::standing::SourceTerms;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use thiserror::Error;

/// The fields that `--image-tags` stands for.
pub const IMAGE_FIELDS: [&str; 2] =
    ["/spec/**/containers/*/image", "/spec/**/initContainers/*/image"];

/// Why terms are invalid.
#[derive(Debug, Error)]
pub enum TermsError {
    /// Not canonical JSON, or an unknown, missing or malformed member.
    #[error("standing.json cannot be read: {}", error_chain::to_line(.0))]
    Read(#[from] CanonicalError),
    /// They allow nothing, or what no standing approval can.
    #[error("{0}")]
    Invalid(&'static str),
}

/// The kind of the document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StandingKind {
    /// A standing approval.
    StandingApproval,
}

/// What the quorum signs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Terms {
    /// `countersign/v1`.
    pub api_version: ApiVersion,
    /// `StandingApproval`.
    pub kind: StandingKind,
    /// A random id, by which trust.json revokes it.
    pub id: ApprovalId,
    /// The project.
    pub project: Label,
    /// The name of its folder.
    pub name: Label,
    /// The person who proposed it.
    pub requested_by: Label,
    /// Why. Untrusted text.
    pub reason: String,
    /// The environment.
    pub environment: Label,
    /// The objects that may be updated. In each of the four parts, `*` stands for any text.
    pub objects: Vec<ResourceId>,
    /// The fields that may change.
    pub fields: Vec<Field>,
    /// The downloaded charts whose version may change, by name or address. `*` stands for any text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub charts: Vec<String>,
    /// The same in terms of source text, which the verifier can check without a renderer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sources: Option<SourceTerms>,
    /// The highest class of a change.
    pub class: Class,
    /// The flags that a change may have.
    pub flags: BTreeSet<Flag>,
    /// When it expires.
    pub expires_at: Instant,
    /// Digest of the policies that it holds under.
    pub policy_digest: Digest,
}

/// Fields that may change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Field {
    /// In a segment, `*` stands for any text. The segment `**` stands for any number of segments.
    pub path: Pointer,
    /// How they may change.
    pub change: FieldChange,
}

/// How a field may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FieldChange {
    /// An image gets another tag or digest, within the same repository.
    ImageTag,
    /// A value that looks like a tag is replaced by another.
    Version,
    /// The field, and everything below it, may change in any way.
    Any,
}

impl Terms {
    /// Parses and validates `standing.json`.
    ///
    /// # Errors
    /// [`TermsError`].
    pub fn parse(bytes: &[u8]) -> Result<Self, TermsError> {
        let terms: Self = canonical::read(bytes)?;
        let is_plain = |text: &str| text.bytes().all(|byte| byte.is_ascii_graphic());
        let paths = || terms.fields.iter().map(|field| &field.path);
        let problem = if canonical::to_bytes(&terms)? != bytes {
            "standing.json is not in the form that Countersign writes"
        } else if terms.objects.is_empty() || terms.fields.is_empty() {
            "an auto-approval rule must name objects and fields"
        } else if terms.class == Class::DataLoss {
            "a loss of data always needs people"
        } else if terms.flags.contains(&Flag::EffectUnknown)
            || terms.flags.contains(&Flag::RuleChange)
        {
            "unknown effects and configuration changes always need people"
        } else if !terms.objects.iter().all(|id| is_plain(&id.to_string()))
            || !terms.charts.iter().all(|chart| is_plain(chart))
            || !paths().all(|path| is_plain(path.as_str()))
        {
            "patterns are ASCII, without spaces; `*` stands for anything else"
        } else if paths()
            .any(|path| path.as_str().is_empty() || path.as_str().matches("**").count() > 2)
        {
            "the path of a field is not empty, and has `**` at most twice"
        } else {
            return Ok(terms);
        };
        Err(TermsError::Invalid(problem))
    }

    /// Whether another version may be downloaded from an address, which ends with the chart's name.
    pub(super) fn names_chart(&self, address: &str) -> bool {
        let name = address.rsplit('/').next().unwrap_or(address);
        self.charts.iter().any(|pattern| glob(pattern, address) || glob(pattern, name))
    }

    /// Whether an object may be updated.
    pub(super) fn names_object(&self, id: &ResourceId) -> bool {
        self.objects.iter().any(|pattern| {
            glob(&pattern.group, &id.group)
                && glob(&pattern.kind, &id.kind)
                && glob(&pattern.namespace, &id.namespace)
                && glob(&pattern.name, &id.name)
        })
    }
}

impl Field {
    /// Whether the signers chose this very value, or limited what it can become.
    pub(super) fn is_specific(&self, path: &Pointer) -> bool {
        self.change != FieldChange::Any || self.path == *path
    }

    /// Whether this allows the value at `path` to change so. `None` is a field that is not there.
    pub(super) fn allows(
        &self,
        path: &Pointer,
        before: Option<&Value>,
        after: Option<&Value>,
    ) -> bool {
        let pattern: Vec<String> = self.path.segments().collect();
        let path: Vec<String> = path.segments().collect();
        let texts = before.and_then(Value::as_str).zip(after.and_then(Value::as_str));
        match self.change {
            FieldChange::Any => (1..=path.len())
                .filter_map(|end| path.get(..end))
                .any(|above| matches(&pattern, above)),
            FieldChange::Version => {
                matches(&pattern, &path)
                    && texts.is_some_and(|(old, new)| is_version(old) && is_version(new))
            }
            FieldChange::ImageTag => {
                matches(&pattern, &path)
                    && texts.is_some_and(|(old, new)| {
                        repository(old).is_some_and(|old| Some(old) == repository(new))
                    })
            }
        }
    }
}

fn matches(pattern: &[String], path: &[String]) -> bool {
    match (pattern, path) {
        ([], _) => path.is_empty(),
        ([first, rest @ ..], _) if first == "**" => (0..=path.len())
            .filter_map(|skipped| path.get(skipped..))
            .any(|path| matches(rest, path)),
        ([first, rest @ ..], [segment, path @ ..]) => glob(first, segment) && matches(rest, path),
        (_, []) => false,
    }
}

/// The registry and repository of an image that has a tag or a digest, as written.
fn repository(image: &str) -> Option<&str> {
    let Image { name, tag, digest, version } = Image::parse(image);
    let is_valid = version.is_some() && tag.is_none_or(is_tag) && digest.is_none_or(is_digest);
    (is_valid && !name.is_empty() && !name.contains('@')).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(pattern: &str, change: FieldChange, path: &str, old: &str, new: &str) -> bool {
        let field = Field { path: pattern.parse().unwrap(), change };
        field.allows(&path.parse().unwrap(), Some(&old.into()), Some(&new.into()))
    }

    #[test]
    fn an_image_stays_in_its_repository() {
        let digest = format!("sha256:{}", "a".repeat(64));
        for (old, new, expected) in [
            ("web:1", "web:2", true),
            ("r.example:5000/a/web:1", "r.example:5000/a/web:v2.0-rc_1", true),
            ("web:1", &format!("web:1@{digest}"), true),
            ("web:1", &format!("web@{digest}"), true),
            ("web:1", "web", false),
            ("web", "web:1", false),
            ("web:1", "web:", false),
            ("web:1", "web2:1", false),
            ("web:1", "evil.example/web:1", false),
            ("web:1", "web:5000/evil", false),
            ("web:1", "web:5000/evil:1", false),
            ("r.example:5000/web:1", "r.example:5001/web:1", false),
            ("r.example:5000/web", "r.example:5001/web", false),
            ("web:1", "web:2@evil.example/web:1", false),
            ("web:1", "web@sha256:abc", false),
            ("web:1", &format!("web:{digest}"), false),
            ("web:1", &format!("web:@{digest}"), false),
            ("web:1", &format!("web:2@{digest}@{digest}"), false),
            ("web:1", "web:2@", false),
            (":1", ":2", false),
            ("a@b/web:1", "a@b/web:2", false),
            ("web:1", "web:2 --privileged", false),
            ("web:1", "web:2\n", false),
            ("web:1", "web:$(id)", false),
        ] {
            assert_eq!(allows("/i", FieldChange::ImageTag, "/i", old, new), expected, "{new}");
        }
    }

    #[test]
    fn a_version_cannot_carry_more() {
        assert!(allows("/v", FieldChange::Version, "/v", "1.2.3", "1.3.0+build.5"));
        for new in ["", ">=1", "1\nhostPID: true", "../x", "-rf", "a/b", "1@2"] {
            assert!(!allows("/v", FieldChange::Version, "/v", "1", new), "{new}");
        }
    }

    #[test]
    fn patterns_match_whole_segments() {
        for (pattern, change, path, expected) in [
            ("/a/*/c", FieldChange::Version, "/a/0/c", true),
            ("/a/*/c", FieldChange::Version, "/a/0/1/c", false),
            ("/a/*/c", FieldChange::Version, "/a/0/c/d", false),
            ("/a/*/c", FieldChange::Any, "/a/0/c/d", true),
            ("/a/*/c", FieldChange::Any, "/a/0", false),
            ("/a/b", FieldChange::Any, "/a/bc", false),
            ("/a/b", FieldChange::Any, "/a~1b", false),
            ("/**/c", FieldChange::Version, "/c", true),
            ("/**/c", FieldChange::Version, "/a/b/c", true),
            ("/**/c", FieldChange::Version, "/a/b/C", false),
            ("/l/x.io~1*", FieldChange::Version, "/l/x.io~1version", true),
        ] {
            assert_eq!(allows(pattern, change, path, "1", "2"), expected, "{pattern} {path}");
        }
    }
}
