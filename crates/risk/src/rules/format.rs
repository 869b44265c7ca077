//! The format of a rule file.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::document::effect::{Certainty, Class, Flag};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use toml::Spanned;

use super::pattern::FieldPattern;

/// Risk rules for the resource types of one product.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RuleFile {
    /// The first part of each rule's name.
    pub product: Text,
    /// Whether this is a built-in file that gives every change of its kinds a least class. Of its
    /// rules for a field, only the most specific applies.
    #[serde(default)]
    #[schemars(skip)]
    pub baseline: bool,
    /// The rules, grouped by type.
    #[schemars(with = "Vec<Resource>")]
    pub resource: Vec<Spanned<Resource>>,
    /// Examples that `countersign policy test` runs.
    #[serde(default)]
    #[schemars(with = "Vec<Test>")]
    pub test: Vec<Spanned<Test>>,
}

/// What is known about some types. All entries for a type apply, and the worst result wins.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Resource {
    /// `group/Kind`, `AWS::Service::Name` or `provider_name`. `*` matches any text.
    pub types: Vec<String>,
    /// Where the behavior is documented.
    pub source: Text,
    /// What deleting or replacing it puts at risk.
    pub category: Option<Category>,
    /// Fields whose change interrupts nothing, unless a rule says otherwise. Fields below them are
    /// presumed to be so too, and count as not examined.
    #[serde(default)]
    pub harmless: Vec<FieldPattern>,
    /// Rules for a creation. The first that matches applies.
    #[serde(default)]
    pub create: Vec<LifecycleRule>,
    /// Rules for a deletion, also as part of a replacement. The first that matches applies.
    #[serde(default)]
    pub delete: Vec<LifecycleRule>,
    /// Baseline only: the rule for a replacement.
    #[serde(default)]
    #[schemars(skip)]
    pub replace: Vec<LifecycleRule>,
    /// Rules for changed fields. All that match apply.
    #[serde(default)]
    #[schemars(with = "Vec<FieldRule>")]
    pub update: Vec<Spanned<FieldRule>>,
    /// Fields that hold a document with rules of its own, such as Helm values.
    #[serde(default)]
    pub embeds: Vec<Embedded>,
    /// Kubernetes objects that it needs.
    #[serde(default)]
    pub refers: Vec<Reference>,
    /// Kubernetes objects that its controller creates for others.
    #[serde(default)]
    pub provides: Vec<Reference>,
    /// The label selector of the pods that it applies to. An absent selector matches all.
    pub selects: Option<FieldPattern>,
    /// How to find the Kubernetes objects that it deploys.
    pub manages: Option<Managed>,
}

/// What deleting a resource puts at risk, least severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Category {
    /// Stores no data and serves nothing.
    Stateless,
    /// A replacement adds a revision, and users of the old one keep running.
    Revision,
    /// An endpoint that the service deletes only while nothing uses it.
    UnusedOnly,
    /// Others depend on it, but a replacement works just as well.
    Needed,
    /// Clients use a name or address that a replacement would not have.
    Endpoint,
    /// May store data in attached storage.
    AttachedStorage,
    /// Stores data, and the service refuses to delete it unless it is empty.
    EmptyOnly,
    /// Stores data that is deleted with it.
    Data,
}

/// Fields, each with the values to look for. `""` matches an absent field and `"*"` any other.
pub type Conditions = BTreeMap<FieldPattern, Vec<String>>;

/// A rule for creating or deleting a resource.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LifecycleRule {
    /// The last part of the rule's name.
    pub id: Text,
    /// Applies only if all of these hold.
    #[serde(default, rename = "if")]
    pub only_if: Conditions,
    /// Does not apply if any of these holds.
    #[serde(default)]
    pub unless: Conditions,
    /// The class. Without one, the rule only adds flags.
    pub class: Option<Class>,
    /// Default: `certain`.
    pub certainty: Option<Certainty>,
    /// Flags to add.
    #[serde(default)]
    pub flags: Vec<Flag>,
    /// What happens, for the reviewer.
    #[serde(default)]
    #[schemars(!default)]
    pub says: Text,
}

/// A rule for a changed field.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct FieldRule {
    /// The last part of the rule's name.
    pub id: Text,
    /// The fields.
    pub paths: Vec<FieldPattern>,
    /// The direction of the change.
    #[serde(default)]
    pub when: Direction,
    /// The old value is one of these, and the new one is not.
    #[serde(default)]
    pub from: Vec<String>,
    /// The new value is one of these, and the old one is not.
    #[serde(default)]
    pub to: Vec<String>,
    /// The value of an absent field.
    pub default: Option<String>,
    /// The field whose value an absent field takes.
    pub default_from: Option<FieldPattern>,
    /// Values that mean "no limit". `""` stands for an absent field.
    #[serde(default)]
    pub unlimited: Vec<String>,
    /// Applies only if all of these hold after the change.
    #[serde(default, rename = "if")]
    pub only_if: Conditions,
    /// Does not apply if any of these holds after the change.
    #[serde(default)]
    pub unless: Conditions,
    /// Whether it also applies to the fields of a new resource.
    #[serde(default)]
    pub on_create: bool,
    /// Whether other changes of these fields are harmless, rather than not examined.
    #[serde(default)]
    pub else_harmless: bool,
    /// Baseline only: whether code gives the class, instead of this rule.
    #[serde(default)]
    #[schemars(skip)]
    pub by_code: bool,
    /// Baseline only: whether the rule knows what the platform does, but not what the value means.
    /// Such a field counts as not examined, unless another rule or code examines it.
    #[serde(default)]
    #[schemars(skip)]
    pub catch_all: bool,
    /// The class. Default: `mutating`, or `additive` for a new resource.
    pub class: Option<Class>,
    /// Default: `certain`.
    pub certainty: Option<Certainty>,
    /// Flags to add.
    #[serde(default)]
    pub flags: Vec<Flag>,
    /// What happens, for the reviewer.
    #[serde(default)]
    #[schemars(!default)]
    pub says: Text,
}

impl FieldRule {
    /// Whether the rule has no condition on the old and the new value.
    pub(crate) fn matches_any_change(&self) -> bool {
        self.when == Direction::Changed && self.from.is_empty() && self.to.is_empty()
    }
}

/// How a field changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Direction {
    /// In any way.
    #[default]
    Changed,
    /// It was absent.
    Added,
    /// It becomes absent.
    Removed,
    /// It has one value before and another after.
    Replaced,
    /// It names another folder; `./a/` and `a` are the same.
    Moved,
    /// A number, quantity, duration or the length of a list decreases.
    Lowered,
    /// A number, quantity, duration or the length of a list increases.
    Raised,
    /// A number, quantity or duration falls to less than half.
    Halved,
    /// A number, quantity or duration grows more than fourfold.
    Multiplied,
    /// It was `true`, `yes`, `enabled`, `active` or `on`, and no longer is.
    TurnedOff,
    /// The reverse of `turned-off`.
    TurnedOn,
    /// A value is no longer at this path, in any list item.
    Loses,
    /// The reverse of `loses`.
    Gains,
    /// Some address, port or name is no longer admitted by the ranges or patterns at this path.
    Narrowed,
    /// The reverse of `narrowed`.
    Widened,
    /// The first number of a version or image tag differs.
    MajorVersion,
    /// A version or image tag decreases.
    Downgraded,
}

/// A document inside a resource: an object, YAML text, or a list of `name` and `value` pairs.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Embedded {
    /// Its parts, merged in this order.
    pub paths: Vec<FieldPattern>,
    /// The type whose field rules apply to it.
    #[serde(rename = "type")]
    pub type_name: String,
}

/// A field that names an object. Beside a field `name`, `kind`, `namespace` and `optional` count.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Reference {
    /// The fields with the name.
    pub paths: Vec<FieldPattern>,
    /// The types that the object may have.
    pub types: Vec<String>,
    /// Each of these is appended to the name.
    #[serde(default)]
    pub suffixes: Vec<String>,
    /// The field with the object's namespace. Default: that of the resource.
    pub namespace: Option<FieldPattern>,
    /// The field with the host name of a Service, if the name is unique only within that Service.
    pub host: Option<FieldPattern>,
    /// Does not apply if any of these holds.
    #[serde(default)]
    pub unless: Conditions,
}

/// How to find the objects that a resource deploys.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Managed {
    /// Its field with their folder in the repository.
    pub folder: Option<FieldPattern>,
    /// Their field with its name, up to the first colon.
    pub marker: Option<FieldPattern>,
    /// Its field with their namespace. Default: its own namespace.
    pub namespace: Option<FieldPattern>,
}

/// A change, and what the rule files must say about it.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Test {
    /// What it shows.
    pub name: Text,
    /// The type of the resource.
    #[serde(rename = "type")]
    pub type_name: String,
    /// Omitted for a creation.
    #[serde(default)]
    pub before: Value,
    /// Omitted for a deletion.
    #[serde(default)]
    pub after: Value,
    /// The expected class. Omitted if no rule may assign one.
    pub class: Option<Class>,
    /// Exactly the expected flags.
    #[serde(default)]
    pub flags: BTreeSet<Flag>,
}

/// One line of letters, digits and plain punctuation, which a review can show as it is.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub struct Text(String);

impl TryFrom<String> for Text {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        const PUNCTUATION: &str = " .,:;'-_/#%=?()";
        match text.chars().find(|c| !c.is_alphanumeric() && !PUNCTUATION.contains(*c)) {
            Some(c) => Err(format!("{c:?} is not allowed; use letters, digits and{PUNCTUATION}")),
            None if (1..=200).contains(&text.len()) => Ok(Self(text)),
            None => Err("the text must have 1 to 200 bytes".to_owned()),
        }
    }
}

impl Text {
    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}
