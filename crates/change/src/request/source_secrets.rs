//! Finds what the diff of a source must not copy into a plan.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use countersign_core::document::ids::Digest;
use countersign_manifest::cloudformation_tags::Dialect;
use countersign_manifest::document::effect::SourceScope;
use countersign_manifest::document::json::walk;
use countersign_manifest::kustomization::split;
use countersign_manifest::mask::SECRET_DATA_FIELDS;
use countersign_manifest::read::Document;
use countersign_manifest::{Limits, read, secret_values};
use countersign_project::config::Config;
use countersign_project::secrets::declared::{DeclaredSecrets, is_hcl_file};
use countersign_project::secrets::{Detector, Field, Genre, stack, text, values};
use countersign_render::gitops;
use regex::{Captures, Regex};
use serde_json::Value;

use super::secret_generators::GENERATOR;
use super::{ChangeSet, RequestError, WorkTree};

/// Begins each value that SOPS encrypts.
pub(super) const CIPHERTEXT_START: &str = "ENC[AES256_GCM,";
/// A shorter value is a part of many others by chance.
const MIN_LENGTH_OF_PART: usize = 4;

impl ChangeSet {
    /// What either side of the change declares secret.
    pub(super) fn declared_secrets(
        &self,
        tree: &WorkTree,
        config: &Config,
    ) -> Result<DeclaredSecrets, RequestError> {
        let mut declared = DeclaredSecrets::new(config);
        let builds = self.built.values().chain(self.new_entry_points.iter().map(|new| &new.built));
        declared.add_secret_values(builds.flat_map(|built| &built.secret_values));
        declared.add_secret_values(&self.generator_values(tree, config)?);
        for difference in &self.differences {
            declared.add_public_path(&difference.path);
        }
        if !self.differences.iter().any(|difference| declared.may_have_variables(&difference.path))
        {
            return Ok(declared);
        }
        let repository = tree.repository();
        let old_files = repository.tree(&self.before, None)?.into_iter();
        let old_code = old_files.filter(|file| file.kind.is_file() && is_hcl_file(&file.path));
        let mut ids: Vec<_> = old_code.map(|file| file.id).collect();
        for difference in self.differences.iter().filter(|changed| is_hcl_file(&changed.path)) {
            let new_file = difference.after.as_ref().filter(|entry| entry.kind.is_file());
            ids.extend(new_file.and_then(|entry| entry.id.clone()));
        }
        for code in repository.blobs(&ids, config.limits.max_read_bytes())?.iter().flatten() {
            declared.add_module_code(&String::from_utf8_lossy(code));
        }
        Ok(declared)
    }

    /// A target that cannot be built is signed as whole texts, which cannot be masked. So a file with
    /// a value of a rendered Secret gets its masked diff in place of its texts.
    pub(super) fn withhold_texts_with_secrets(&mut self) {
        for text in self.texts.iter_mut().filter(|text| text.scope == SourceScope::Unbuilt) {
            text.files.retain(|file| {
                let Some(source) = self.sources.get(&file.path) else { return true };
                let declared = &source.change.style.secrecy.declared;
                let mut sides = file.before.iter().chain(&file.after);
                let is_public = sides.all(|side| declared.ranges_in(&file.path, side).is_empty());
                if !is_public {
                    text.sources.push(source.edit());
                }
                is_public
            });
            text.sources.sort_by(|a, b| a.path.cmp(&b.path));
        }
    }
}

/// What counts as a secret in the sources of one change.
#[derive(Clone, Default)]
pub(super) struct Secrecy {
    /// The lines of secret values that were taken out of the text.
    removed_lines: BTreeSet<String>,
    declared: Arc<DeclaredSecrets>,
    not_secret: BTreeSet<String>,
}

impl std::fmt::Debug for Secrecy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Secrecy").finish_non_exhaustive()
    }
}

impl Secrecy {
    pub(super) fn new(declared: DeclaredSecrets, config: &Config) -> Self {
        Self {
            removed_lines: BTreeSet::new(),
            declared: Arc::new(declared),
            not_secret: config.not_secret(),
        }
    }

    /// Also finds the copies of the values of these Secrets. `None` if their values cannot be told.
    pub(super) fn with_values_of(&self, secrets: &[&str]) -> Option<Self> {
        let mut secrecy = self.clone();
        for text in secrets {
            for document in read::documents(text, &Limits::default()).ok()? {
                let found = Vec::from_iter(walk(&document.value).flat_map(gitops::secret_values));
                let is_unreadable = found.is_empty() && !document.value.is_null();
                if is_unreadable || walk(&document.value).any(is_secret_with_unquoted_value) {
                    return None;
                }
                let lines = found.iter().flat_map(|value| value.lines()).map(str::trim);
                secrecy
                    .removed_lines
                    .extend(lines.filter(|line| !values::is_common(line)).map(str::to_owned));
            }
        }
        Some(secrecy)
    }

    /// The byte ranges of the secrets in the text of a file, sorted and disjoint.
    pub(super) fn ranges_in(&self, path: &str, source: &str) -> Vec<Range<usize>> {
        let mut parsed = self.removed_lines.clone();
        for document in read::documents(source, &Limits::default()).unwrap_or_default() {
            Detector::new(&self.not_secret).for_each_secret(
                &Field::ROOT,
                &document.value,
                |_, secret| parsed.extend(secret.lines().map(str::to_owned)),
            );
            parsed.extend(generator_literals(&document.value).map(str::to_owned));
        }
        let mut ranges = text::find(source, Genre::Data, &self.not_secret);
        for secret in parsed.iter().filter(|secret| !secret.trim().is_empty()) {
            let starts = source.match_indices(secret.as_str()).map(|(start, _)| start);
            let copies = starts.map(|start| start..start + secret.len());
            // To hide the name of an application wherever it stands would give that password away.
            let is_name = split(path).0.split('/').any(|directory| directory == secret);
            let is_short = secret.len() < MIN_LENGTH_OF_PART;
            let copies = copies.filter(|copy| !is_short || stands_alone(source, copy));
            ranges.extend(copies.filter(|copy| !(is_name && is_key_or_in_path(source, copy))));
        }
        if is_hcl_file(path) {
            ranges.retain(|range| !is_hcl_reference(source, range));
        }
        ranges.extend(self.declared.ranges_in(path, source));
        ranges.extend(self.ranges_in_template(source));
        text::merge(source, ranges)
    }

    /// What the rows of a CloudFormation template mask, such as the default of a `NoEcho` parameter.
    fn ranges_in_template(&self, source: &str) -> Vec<Range<usize>> {
        if !source.contains("Resources") || !source.contains("AWS::") {
            return Vec::new();
        }
        let parsed = read::parse_as(source, &Limits::default(), Dialect::Deployed);
        let mut ranges = Vec::new();
        for Document { value, node, .. } in parsed.into_result().unwrap_or_default() {
            for place in
                stack::Secrets::new(&Value::Null, &value, &self.not_secret).in_template(&value)
            {
                ranges.extend(node.descendant(&place).map(|secret| secret.span.clone()));
            }
        }
        ranges
    }
}

/// A number does not tell how it was written, so its copies cannot be found.
fn is_secret_with_unquoted_value(object: &Value) -> bool {
    let maps = SECRET_DATA_FIELDS.iter().filter_map(|field| object.get(field)?.as_object());
    object.get("kind").is_some_and(|kind| kind == "Secret")
        && maps.flatten().any(|(_, value)| !value.is_string() && !value.is_null())
}

fn stands_alone(source: &str, part: &Range<usize>) -> bool {
    !source.get(..part.start).unwrap_or_default().ends_with(char::is_alphanumeric)
        && !source.get(part.end..).unwrap_or_default().starts_with(char::is_alphanumeric)
}

fn is_key_or_in_path(source: &str, word: &Range<usize>) -> bool {
    let rest = source.get(word.end..).unwrap_or_default();
    rest.starts_with('/') || rest.lines().next() == Some(":")
}

/// Whether a range is in an argument that only refers to a value, such as `value = var.password`.
fn is_hcl_reference(source: &str, range: &Range<usize>) -> bool {
    let Some((before, rest)) = source.split_at_checked(range.start) else { return false };
    let value = rest.lines().next().unwrap_or_default();
    before.ends_with(" = ")
        && range.len() <= value.len()
        && ["var.", "local.", "data.", "module."].iter().any(|root| value.starts_with(root))
        && value.chars().all(|c| c.is_ascii_alphanumeric() || "._-[]\"".contains(c))
}

/// Whether a file has values of a Secret, or ciphertext, which nobody can read in a diff.
pub(super) fn is_secret_as_a_whole(source: &str) -> bool {
    source.contains(CIPHERTEXT_START)
        || (source.contains("Secret") && secret_values::mask_edit(None, Some(source)).is_err())
        || is_secret_template_with_literal(source)
        || has_unreadable_generator(source)
}

/// Puts `ENC[01234567]` in place of each value and data key of SOPS. The digits differ if the ciphertext does.
pub(super) fn shorten_ciphertext(source: &str) -> String {
    static CIPHERTEXT: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let value = r"ENC\[AES256_GCM,data:[\w+/=]*,iv:[\w+/=]+,tag:[\w+/=]+,type:\w+\]";
        let armor = "(?:PGP MESSAGE|AGE ENCRYPTED FILE)-----";
        Regex::new(&format!(r"{value}|-----BEGIN {armor}[\w+/=\s]+-----END {armor}")).ok()
    });
    let Some(pattern) = CIPHERTEXT.as_ref() else { return source.to_owned() };
    let short = pattern.replace_all(source, |found: &Captures<'_>| {
        let digest = Digest::of(found.get_match().as_str().as_bytes()).to_string();
        format!("ENC[{digest:.8}]")
    });
    short.into_owned()
}

/// The literals of a generator can be masked only in a text that parses.
fn has_unreadable_generator(source: &str) -> bool {
    source.contains(GENERATOR)
        && source.contains("literals")
        && read::documents(source, &Limits::default()).is_err()
}

/// Whether a template of a Secret has a value that is written out. A template is no YAML, so its
/// values are found by their looks; the build may not have them either, if others are random.
fn is_secret_template_with_literal(source: &str) -> bool {
    static LITERAL_VALUE: LazyLock<Option<Regex>> = LazyLock::new(|| {
        Regex::new(r#"\bkind:\s*["']?Secret\b(?s:.*?)\b(?:stringData|data):(?s:.*?)[\w.-]:[ \t]+["']?[^\s{"']"#).ok()
    });
    source.contains("{{") && LITERAL_VALUE.as_ref().is_none_or(|pattern| pattern.is_match(source))
}

/// The `NAME=value` entries from which a kustomization makes Secrets.
fn generator_literals(kustomization: &Value) -> impl Iterator<Item = &str> {
    fn list<'v>(value: &'v Value, member: &str) -> impl Iterator<Item = &'v Value> {
        value.get(member).and_then(Value::as_array).into_iter().flatten()
    }
    let literals = list(kustomization, GENERATOR).flat_map(|one| list(one, "literals"));
    literals.filter_map(Value::as_str).flat_map(str::lines)
}
