//! Masks text before it leaves this machine. A [`Masker`] removes known secret values and anything
//! that looks like a secret. Models, agents, comments and logs receive only [`Masked`] text.

use std::collections::{BTreeSet, HashMap};
use std::convert::Infallible;
use std::fmt;
use std::ops::Range;
use std::sync::{Arc, LazyLock, Mutex, PoisonError, RwLock};

use countersign_core::document::ids::Digest;
use regex::Regex;
use serde::Serialize;
use serde_json::Value;
use zeroize::Zeroizing;

use super::known::KnownSecrets;
use crate::secrets::declared::DeclaredSecrets;
use crate::secrets::{Detector, Field, Genre, text};

/// Text from which secrets have been removed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Masked(String);

impl Masked {
    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Wraps a string literal, which contains no secrets.
    pub fn from_static(text: &'static str) -> Self {
        Self(text.to_owned())
    }

    /// A part of the text; `None` if the range does not fit it.
    pub fn get(&self, range: Range<usize>) -> Option<Self> {
        self.0.get(range).map(|part| Self(part.to_owned()))
    }

    /// Concatenates masked texts.
    pub fn concat<'m>(parts: impl IntoIterator<Item = &'m Self>) -> Self {
        Self(parts.into_iter().map(Self::as_str).collect())
    }
}

impl fmt::Display for Masked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Masked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

/// Replaces secrets with numbered placeholders. Equal values get the same number across calls,
/// which reveals their equality and nothing else.
pub struct Masker {
    /// Secret values known only to this masker.
    own: Vec<Zeroizing<Vec<u8>>>,
    not_secret: BTreeSet<String>,
    declared: Arc<DeclaredSecrets>,
    /// The search for known values, and how many were registered when it was built.
    search: Mutex<Option<(usize, Arc<KnownSecrets>)>>,
    numbers: Arc<Mutex<HashMap<Digest, usize>>>,
}

/// Every value that this process has read from a secret source. Any later output could contain
/// them.
static REGISTERED_SECRETS: RwLock<Vec<Zeroizing<Vec<u8>>>> = RwLock::new(Vec::new());

/// Registers a secret value with all current and future maskers.
pub(in crate::custody) fn register_secret(value: &[u8]) {
    let mut all = REGISTERED_SECRETS.write().unwrap_or_else(PoisonError::into_inner);
    if !all.iter().any(|known| known.as_slice() == value) {
        all.push(Zeroizing::new(value.to_vec()));
    }
}

impl Masker {
    /// Creates a masker that also hides these values and their common encodings.
    pub fn with_secrets<'v>(values: impl IntoIterator<Item = &'v [u8]>) -> Self {
        let own = values.into_iter().map(|value| Zeroizing::new(value.to_vec())).collect();
        Self {
            own,
            not_secret: BTreeSet::new(),
            declared: Arc::default(),
            search: Mutex::default(),
            numbers: Arc::default(),
        }
    }

    /// Does not take these names for those of secrets.
    #[must_use]
    pub fn except_names(self, not_secret: BTreeSet<String>) -> Self {
        Self { not_secret, ..self }
    }

    /// Also hides, in files, what the repository declares secret.
    #[must_use]
    pub fn with_declared(self, declared: DeclaredSecrets) -> Self {
        Self { declared: Arc::new(declared), ..self }
    }

    /// What the repository declares secret.
    pub fn declared(&self) -> &DeclaredSecrets {
        &self.declared
    }

    /// A masker that knows more values, and shares its numbers with this one.
    #[must_use]
    pub fn with_more(&self, values: &[String]) -> Self {
        let own = self.own.iter().map(|value| value.as_slice());
        let all: BTreeSet<&[u8]> = own.chain(values.iter().map(String::as_bytes)).collect();
        let (not_secret, numbers) = (self.not_secret.clone(), Arc::clone(&self.numbers));
        Self {
            not_secret,
            numbers,
            declared: Arc::clone(&self.declared),
            ..Self::with_secrets(all)
        }
    }

    /// The detector for structured values.
    pub fn detector(&self) -> Detector<'_> {
        Detector::new(&self.not_secret)
    }

    /// Masks what a program or a person wrote, such as a log or a question.
    pub fn mask_text(&self, text: &str) -> Masked {
        // Loggers colour names and values separately, which would take `password=` apart.
        let plain = ANSI_ESCAPE.as_ref().map(|escape| escape.replace_all(text, ""));
        self.mask(plain.as_deref().unwrap_or(text), Genre::Log, Vec::new())
    }

    /// Masks a sentence of Countersign, which may quote data.
    pub fn mask_message(&self, text: &str) -> Masked {
        self.mask(text, Genre::Message, Vec::new())
    }

    /// Like [`Self::mask_message`], and also hides random words, which a model does not need.
    pub fn mask_facts(&self, text: &str) -> Masked {
        self.mask(text, Genre::Message, text::find_random(text))
    }

    /// Masks the text of a file, including the ranges in which a parser has `found` secrets.
    pub fn mask_source(&self, text: &str, found: Vec<Range<usize>>) -> Masked {
        self.mask(text, Genre::Data, found)
    }

    /// Hides only these ranges. The result may have other secrets, so it is not [`Masked`].
    pub fn hide_ranges(&self, text: &str, ranges: Vec<Range<usize>>) -> String {
        self.hide(text, ranges).0
    }

    /// Masks the strings and numbers of an object.
    pub fn mask_value(&self, object: &Value) -> Value {
        self.mask_value_and(object, |_, _| Vec::new())
    }

    /// The same, and hides the ranges that `more` finds in the text of a string or number.
    pub fn mask_value_and(
        &self,
        object: &Value,
        more: impl Fn(&Field<'_>, &str) -> Vec<Range<usize>>,
    ) -> Value {
        let (mut object, detector, known) = (object.clone(), self.detector(), self.known());
        let Ok(()) = Field::replace_scalars::<Infallible>(&mut object, |field, value| {
            let Some(text) = value.as_str() else {
                let is_secret = value.is_number()
                    && (detector.hides_number(field)
                        || !more(field, &value.to_string()).is_empty());
                return Ok(is_secret.then(|| self.placeholder(&value.to_string())));
            };
            let found = [detector.find(field, text), known.find(text), more(field, text)].concat();
            Ok((!found.is_empty()).then(|| self.hide(text, found).0))
        });
        object
    }

    /// Finishes a text that was laid out from masked parts. Only known values are searched for,
    /// because the layout looks like assignments. Lines and code spans stay intact.
    pub fn mask_rendered(&self, text: &str) -> Masked {
        Masked(text::replace(text, text::merge(text, self.known().find(text)), |value| {
            self.placeholder(value) + &value.matches(['`', '\n']).collect::<String>()
        }))
    }

    /// The number of distinct values hidden so far.
    pub fn count(&self) -> usize {
        self.numbers.lock().unwrap_or_else(PoisonError::into_inner).len()
    }

    /// The search for all known values, rebuilt if more have been registered.
    fn known(&self) -> Arc<KnownSecrets> {
        let registered = REGISTERED_SECRETS.read().unwrap_or_else(PoisonError::into_inner);
        let mut search = self.search.lock().unwrap_or_else(PoisonError::into_inner);
        search.take_if(|(count, _)| *count != registered.len());
        let (_, known) = search.get_or_insert_with(|| {
            let all = self.own.iter().chain(registered.iter()).map(|one| one.as_slice());
            (registered.len(), Arc::new(KnownSecrets::declared(all)))
        });
        Arc::clone(known)
    }

    fn mask(&self, text: &str, genre: Genre, mut found: Vec<Range<usize>>) -> Masked {
        found.extend(self.known().find(text));
        found.extend(text::find(text, genre, &self.not_secret));
        self.hide(text, found)
    }

    fn hide(&self, text: &str, found: Vec<Range<usize>>) -> Masked {
        Masked(text::replace(text, text::merge(text, found), |value| self.placeholder(value)))
    }

    fn placeholder(&self, value: &str) -> String {
        let mut numbers = self.numbers.lock().unwrap_or_else(PoisonError::into_inner);
        let next = numbers.len() + 1;
        format!("<hidden {}>", numbers.entry(Digest::of(value.as_bytes())).or_insert(next))
    }
}

impl fmt::Debug for Masker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Masker").field("hidden", &self.count()).finish_non_exhaustive()
    }
}

/// A terminal control sequence, raw or escaped as in JSON.
static ANSI_ESCAPE: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"(?:\x1b|\\u001[bB]|\\x1[bB])[\[(][0-9;:?]*[A-Za-z]").ok());
