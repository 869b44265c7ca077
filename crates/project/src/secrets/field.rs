//! Finds secrets in JSON values, where the members around a value say what it is.

use std::collections::BTreeSet;
use std::ops::Range;

use countersign_manifest::mask::SECRET_DATA_FIELDS;
use serde_json::{Map, Value};

use super::assignments::secret_part;
use super::names::{self, Sensitivity};
use super::rules::{PasswordOption, RULES};
use super::text::{self, Genre, range_of};
use super::{embedded, values};

/// How many items before an argument are searched for the name of its program.
const MAX_ARGUMENTS: usize = 32;

/// A position in a JSON value.
#[derive(Clone, Copy, Debug)]
pub struct Field<'a> {
    parent: Option<&'a Field<'a>>,
    step: Step<'a>,
    /// The member's name, `DB_URL` in `{name: DB_URL, value: …}`, or the option before an argument.
    name: &'a str,
}

#[derive(Clone, Copy, Debug)]
enum Step<'a> {
    /// Where the walk began, as a JSON pointer.
    Root(&'a str),
    Member(&'a Map<String, Value>, &'a str),
    Item(&'a [Value], usize),
}

impl<'a> Field<'a> {
    /// A whole object.
    pub const ROOT: Field<'static> = Field::at("", "");

    /// A value with this name at this JSON pointer.
    pub const fn at(pointer: &'a str, name: &'a str) -> Self {
        Self { parent: None, step: Step::Root(pointer), name }
    }

    /// A member of the map at this position.
    pub fn member(&'a self, members: &'a Map<String, Value>, key: &'a str) -> Self {
        let label = || RULES.names.pair_names.iter().find_map(|name| members.get(name)?.as_str());
        // With these types, CodeBuild takes the value as the name of a secret.
        let refers = || {
            let kind = members.get("Type").or_else(|| members.get("type"));
            kind.is_some_and(|kind| kind == "SECRETS_MANAGER" || kind == "PARAMETER_STORE")
        };
        let is_value = key.ends_with("alue") && RULES.names.pair_values.has(key) && !refers();
        let name = if is_value { label().unwrap_or(key) } else { key };
        Self { parent: Some(self), step: Step::Member(members, key), name }
    }

    /// An item of the list at this position.
    pub fn item(&'a self, items: &'a [Value], index: usize) -> Self {
        let text = |index: usize| items.get(index)?.as_str();
        let option = index.checked_sub(1).and_then(text).filter(|option| {
            option.starts_with('-')
                && !option.contains(['=', ' '])
                && !text(index).is_some_and(|own| own.starts_with('-'))
        });
        Self {
            parent: Some(self),
            step: Step::Item(items, index),
            name: option.unwrap_or(self.name),
        }
    }

    /// Calls `see` for every value below this position that is neither a map nor a list.
    pub fn for_each_scalar(&self, value: &Value, see: &mut dyn FnMut(&Field<'_>, &Value)) {
        if let Value::Object(members) = value {
            for (key, inner) in members {
                self.member(members, key).for_each_scalar(inner, see);
            }
        } else if let Value::Array(items) = value {
            for (index, inner) in items.iter().enumerate() {
                self.item(items, index).for_each_scalar(inner, see);
            }
        } else {
            see(self, value);
        }
    }

    /// Replaces each scalar of a whole object for which `with` returns a text.
    ///
    /// # Errors
    /// The first error of `with`.
    pub fn replace_scalars<E>(
        object: &mut Value,
        mut with: impl FnMut(&Field<'_>, &Value) -> Result<Option<String>, E>,
    ) -> Result<(), E> {
        let mut found = Vec::new();
        Field::ROOT.for_each_scalar(object, &mut |field, value| {
            found.extend(with(field, value).transpose().map(|text| (field.pointer(), text)));
        });
        for (at, text) in found {
            if let Some(value) = object.pointer_mut(&at) {
                *value = text?.into();
            }
        }
        Ok(())
    }

    /// What the value is called.
    pub fn name(&self) -> &'a str {
        self.name
    }

    /// The keys that lead here, innermost first.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        std::iter::successors(Some(self), |field| field.parent).filter_map(|field| {
            match field.step {
                Step::Member(_, key) => Some(key),
                Step::Root(_) | Step::Item(..) => None,
            }
        })
    }

    /// The JSON pointer.
    pub fn pointer(&self) -> String {
        let above = self.parent.map(Field::pointer).unwrap_or_default();
        match self.step {
            Step::Root(pointer) => pointer.to_owned(),
            Step::Member(_, key) => format!("{above}/{}", escape(key)),
            Step::Item(_, index) => format!("{above}/{index}"),
        }
    }

    /// Like the pointer, but with names in place of positions in lists, so that it stays the same
    /// when other items come and go.
    pub fn stable_pointer(&self) -> String {
        let above = self.parent.map(Field::stable_pointer).unwrap_or_default();
        match self.step {
            Step::Root(pointer) => pointer.to_owned(),
            Step::Member(..) | Step::Item(..) => format!("{above}/{}", escape(self.name)),
        }
    }

    /// The object of which this is a secret value, if it is a Secret.
    pub(super) fn secret_around(&self) -> Option<&'a Field<'a>> {
        let Self { step: Step::Member(object, key), parent: place, .. } = self.parent? else {
            return None;
        };
        let is_secret = SECRET_DATA_FIELDS.contains(key)
            && object.contains_key("metadata")
            && object.get("kind").is_some_and(|kind| kind == "Secret");
        place.filter(|_| is_secret)
    }

    /// Whether this is a value of a Secret inside another object, as in the `extraObjects` of a chart.
    fn declares_secret(&self, text: &str) -> bool {
        self.secret_around().is_some_and(|secret| secret.parent.is_some())
            && values::is_written_in_secret(text)
    }

    /// The password in an argument of a program such as `mysql`.
    fn password_argument<'t>(&self, text: &'t str) -> Option<&'t str> {
        let Step::Item(items, index) = self.step else { return None };
        if !self.name.starts_with('-') && !text.starts_with('-') {
            return None;
        }
        let command = match self.parent?.step {
            Step::Member(members, "args") => members.get("command").and_then(Value::as_array),
            Step::Root(_) | Step::Member(..) | Step::Item(..) => None,
        };
        let runs = |option: &PasswordOption| {
            let words = command.into_iter().flatten().chain(items.iter().take(index));
            let mut words = words.take(MAX_ARGUMENTS).filter_map(Value::as_str);
            words.any(|word| option.programs.has(word.rsplit('/').next().unwrap_or(word)))
        };
        RULES.options.iter().find_map(|option| {
            let value = option.flags.iter().find_map(|flag| match option.attached {
                true => text.strip_prefix(flag),
                false => (flag == self.name).then_some(text),
            })?;
            option.password_in(value).filter(|_| runs(option))
        })
    }
}

fn escape(segment: &str) -> String {
    segment.replace('~', "~0").replace('/', "~1")
}

/// Finds the secrets in the scalars of a JSON value.
#[derive(Clone, Copy, Debug)]
pub struct Detector<'a> {
    not_secret: &'a BTreeSet<String>,
    by_member_name: bool,
}

impl<'a> Detector<'a> {
    /// A detector that skips the names in `not_secret`.
    pub fn new(not_secret: &'a BTreeSet<String>) -> Self {
        Self { not_secret, by_member_name: true }
    }

    /// The same for templates, where the caller follows member names through functions itself.
    pub fn by_content(not_secret: &'a BTreeSet<String>) -> Self {
        Self { not_secret, by_member_name: false }
    }

    /// The byte ranges of the secrets in a string, sorted and disjoint.
    pub fn find(&self, field: &Field<'_>, text: &str) -> Vec<Range<usize>> {
        if self.is_exempt(field) {
            return Vec::new();
        }
        if field.declares_secret(text) {
            return vec![range_of(text, text)];
        }
        self.find_undeclared(field, text)
    }

    fn find_undeclared(&self, field: &Field<'_>, text: &str) -> Vec<Range<usize>> {
        let named = secret_part(self.sensitivity(field), field.name, text);
        match named.or_else(|| field.password_argument(text)) {
            Some(secret) => vec![range_of(text, secret)],
            None => {
                let mut ranges = text::find(text, Genre::Data, self.not_secret);
                ranges.extend(embedded::find(text));
                text::merge(text, ranges)
            }
        }
    }

    /// Whether a number at this position is secret.
    pub fn hides_number(&self, field: &Field<'_>) -> bool {
        self.sensitivity(field) == Sensitivity::Certain && !self.is_exempt(field)
    }

    /// Calls `see` with each secret in the strings of a value.
    pub fn for_each_secret(
        &self,
        root: &Field<'_>,
        value: &Value,
        mut see: impl FnMut(&Field<'_>, &str),
    ) {
        root.for_each_scalar(value, &mut |field, value| {
            let Some(text) = value.as_str() else { return };
            let mut ranges = self.find(field, text);
            // A part of such a value, as the password of a URL, may have copies of its own.
            if !ranges.is_empty() && field.declares_secret(text) {
                ranges.extend(self.find_undeclared(field, text));
                ranges.dedup();
            }
            let found = ranges.into_iter().filter_map(|range| text.get(range));
            found.for_each(|secret| see(field, secret));
        });
    }

    /// The argument of a function goes by the name of the member around it.
    fn is_exempt(&self, field: &Field<'_>) -> bool {
        let mut names = std::iter::successors(Some(field), |one| one.parent).map(Field::name);
        !self.not_secret.is_empty()
            && names
                .find(|name| !name.starts_with("Fn::"))
                .is_some_and(|name| self.not_secret.contains(name.trim_start_matches('-')))
    }

    fn sensitivity(&self, field: &Field<'_>) -> Sensitivity {
        if !self.by_member_name && !field.name.starts_with('-') {
            return Sensitivity::Plain;
        }
        let own = names::classify(field.name);
        let (Step::Member(members, key), Some(parent)) = (field.step, field.parent) else {
            return own;
        };
        // An ExternalSecret names the key that it writes.
        if key == "secretKey" && members.contains_key("remoteRef") {
            return Sensitivity::Plain;
        }
        // `passwords: {alice: …}`
        let inherits = own < Sensitivity::Literal
            && names::classify(parent.name) >= Sensitivity::Likely
            && !self.is_exempt(parent)
            && !names::is_descriptive(key)
            && (own == Sensitivity::Plain || !key.starts_with("existing"));
        if inherits { Sensitivity::Literal } else { own }
    }
}
