//! Tells from the sources of a build what it cannot print, without running it.
//!
//! Kustomize and Helm copy and join the words of their input. So a build has no Service for `shop/web`
//! unless its files, values or settings have the words `Service`, `shop` and `web`. A template that makes
//! a word out of letters breaks that rule, which is why it is only used where people sign the sources.

use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, LazyLock};

use countersign_risk::objects::facts::Question;
use regex::bytes::Regex;
use serde::{Deserialize, Serialize};

use super::engine::Engine;
use super::failure::Built;
use super::helm::is_schema;
use super::tree::Files;
use super::value::UNKNOWN;

/// Matches the API version of an application or source other than a HelmRelease, the label of a
/// cluster's Secret, and the fields by which a HelmRelease reaches this repository or another cluster.
static DECLARATION: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"argoproj\.io/v1alpha1|argoproj\.io/secret-type|fluxcd\.controlplane\.io/v|(kustomize|source)\.(toolkit|extensions)\.fluxcd\.io/v|repoURL|ExternalArtifact|kubeConfig").ok()
});
static RELEASE: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"helm\.toolkit\.fluxcd\.io/v").ok());
/// Matches the kind of a definition where it is a value, and not a word in a sentence.
static DEFINITION: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r#"(?-u)(:\s+|["'=])(CustomResourceDefinition|APIService)\b"#).ok()
});
/// Captures the value of a field `group`, up to and with the start of a template action or variable.
static GROUP: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r#"group[\\"']*: *[\\"']*([a-z0-9.-]*(\{\{|\$)|[a-z0-9.-]+)"#).ok()
});

/// What some sources of a build have.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Vocabulary {
    /// In lower case.
    words: BTreeSet<String>,
    /// Whether they may declare an application or a source, other than a HelmRelease.
    pub(super) has_declaration: bool,
    pub(super) has_release: bool,
    /// The API groups that are written in the files with definitions.
    groups: BTreeSet<String>,
    /// Whether a definition takes its group from elsewhere.
    computes_group: bool,
}

impl Vocabulary {
    pub(super) fn of<'t>(texts: impl IntoIterator<Item = &'t [u8]>) -> Self {
        let mut vocabulary = Self::default();
        // Definitions are most of a large chart, and repeat most of their lines.
        let mut lines = HashSet::new();
        for text in texts {
            vocabulary.has_declaration |= is_match(DECLARATION.as_ref(), text);
            vocabulary.has_release |= is_match(RELEASE.as_ref(), text);
            if is_match(DEFINITION.as_ref(), text) {
                vocabulary.add_groups(text);
            }
            for part in text.utf8_chunks() {
                lines.extend(part.valid().lines().map(str::trim_ascii_start));
            }
        }
        let mut words = HashSet::new();
        for line in lines {
            words.extend(words_in(line));
            // The letter of an escape such as `\n` is not part of the next word.
            let escaped = line.split('\\').skip(1);
            words.extend(escaped.filter_map(|rest| words_in(rest.get(1..)?).next()));
        }
        vocabulary.words.extend(words.into_iter().map(str::to_ascii_lowercase));
        vocabulary
    }

    fn add_groups(&mut self, text: &[u8]) {
        let fields = GROUP.iter().flat_map(|pattern| pattern.captures_iter(text));
        let groups: Vec<String> = fields
            .filter_map(|field| Some(str::from_utf8(field.get(1)?.as_bytes()).ok()?.to_owned()))
            .collect();
        self.computes_group |=
            groups.is_empty() || groups.iter().any(|group| group.ends_with(['{', '$']));
        self.groups.extend(groups);
    }
}

fn is_match(pattern: Option<&Regex>, text: &[u8]) -> bool {
    pattern.is_none_or(|pattern| pattern.is_match(text))
}

/// The runs of letters, and the runs of digits.
fn words_in(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let rest = text.get(text.bytes().position(|byte| byte.is_ascii_alphanumeric())?..)?;
        let end = if rest.as_bytes().first()?.is_ascii_digit() {
            rest.bytes().position(|byte| !byte.is_ascii_digit())
        } else {
            rest.bytes().position(|byte| !byte.is_ascii_alphabetic())
        };
        let word;
        (word, text) = rest.split_at_checked(end.unwrap_or(rest.len()))?;
        Some(word)
    })
}

/// Whether a build of these sources may print an object that a question asks for.
pub(super) fn may_answer(sources: &[Arc<Vocabulary>], question: &Question) -> bool {
    match question {
        Question::Everything => true,
        Question::Mentions(text) => may_print(sources, text),
        Question::Defines(group) => sources.iter().any(|source| {
            source.groups.contains(group) || (source.computes_group && may_print(sources, group))
        }),
    }
}

fn may_print(sources: &[Arc<Vocabulary>], text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    // A placeholder comes from this program, and not from the sources.
    let names = text.split(' ').filter(|name| !name.contains(UNKNOWN));
    names.flat_map(words_in).all(|word| may_print_word(sources, word))
}

/// A template also makes words of its own: it counts in a loop, hashes a text, or cuts a name short.
fn may_print_word(sources: &[Arc<Vocabulary>], word: &str) -> bool {
    let has = |word: &str| sources.iter().any(|source| source.words.contains(word));
    let begins_another = |source: &Arc<Vocabulary>| {
        source.words.range(word.to_owned()..).next().is_some_and(|next| next.starts_with(word))
    };
    has(word)
        || (word.bytes().all(|byte| byte.is_ascii_digit()) && (has("range") || has("adler")))
        || (word.bytes().all(|byte| byte.is_ascii_hexdigit()) && has("sha") && has("sum"))
        || (["trunc", "substr", "trimsuffix"].into_iter().any(has)
            && sources.iter().any(begins_another))
}

impl Engine {
    /// The vocabulary of files and their names. `digest` differs whenever the files do.
    pub(super) fn vocabulary(&self, digest: &str, files: &Files) -> Built<Arc<Vocabulary>> {
        self.vocabularies.get_or(digest, || {
            self.cached(&self.entry(digest, "words"), || {
                self.load(files.values())?;
                let mut texts = Vec::new();
                for (path, blob) in files.iter().filter(|(path, _)| !is_schema(path)) {
                    texts.extend([path.as_bytes(), self.bytes(blob)?]);
                }
                Ok(Arc::new(Vocabulary::of(texts)))
            })
        })
    }
}
