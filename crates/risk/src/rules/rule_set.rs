//! Looks up the rules for a type, among the built-in files and the user's.

use std::collections::BTreeMap;

use countersign_manifest::document::effect::{Certainty, Class};

use super::format::{Category, Resource, RuleFile};
use super::pattern::glob;
use super::{RuleFileError, builtin};

/// The built-in rule files and those of a project.
#[derive(Debug, Default)]
pub struct RuleSet {
    own: Vec<RuleFile>,
}

/// One `[[resource]]` of a file.
#[derive(Clone, Copy)]
pub(crate) struct Entry<'r> {
    pub(crate) product: &'r str,
    pub(crate) resource: &'r Resource,
}

fn entries(file: &RuleFile) -> impl Iterator<Item = Entry<'_>> {
    let product = file.product.as_str();
    file.resource.iter().map(move |resource| Entry { product, resource: resource.get_ref() })
}

impl RuleSet {
    /// Only the built-in rules.
    pub fn builtin() -> &'static Self {
        static RULES: RuleSet = RuleSet { own: Vec::new() };
        &RULES
    }

    /// The built-in rules and these texts, by file name.
    ///
    /// # Errors
    /// [`RuleFileError`] for the first invalid file.
    pub fn with_files(files: &BTreeMap<String, String>) -> Result<Self, RuleFileError> {
        let own = files.iter().map(|(name, text)| RuleFile::parse(name, text));
        Ok(Self { own: own.collect::<Result<_, _>>()? })
    }

    /// The entries for a type. Parses only the built-in files that can have one.
    pub(crate) fn entries(&self, type_name: &str) -> Vec<Entry<'_>> {
        let files = builtin::files(|scope| glob(scope, type_name)).chain(&self.own);
        let applies = |entry: &Entry<'_>| entry.resource.types.iter().any(|t| glob(t, type_name));
        files.flat_map(entries).filter(applies).collect()
    }

    /// The entries of all files about Kubernetes.
    pub(super) fn kubernetes_entries(&self) -> impl Iterator<Item = Entry<'_>> {
        builtin::files(|scope| scope.contains('/')).chain(&self.own).flat_map(entries)
    }

    /// Whether an entry has exactly this name among its types.
    pub fn names(&self, type_name: &str) -> bool {
        self.entries(type_name).iter().any(|one| one.resource.types.iter().any(|t| t == type_name))
    }

    /// Whether a rule, named `product.id`, is from a file of the project.
    pub fn is_own(&self, rule: &str) -> bool {
        let id_in = |file: &RuleFile| rule.strip_prefix(file.product.as_str());
        self.own.iter().filter_map(id_in).any(|id| id.starts_with('.'))
    }

    /// Whether a file of the project has an entry for a type.
    pub(crate) fn has_own_entry(&self, type_name: &str) -> bool {
        let mut own = self.own.iter().flat_map(entries);
        own.any(|entry| entry.resource.types.iter().any(|pattern| glob(pattern, type_name)))
    }

    /// All categories of a type.
    pub(crate) fn categories(&self, type_name: &str) -> Vec<Category> {
        self.entries(type_name).iter().filter_map(|entry| entry.resource.category).collect()
    }

    /// The most severe category of a type.
    pub fn category(&self, type_name: &str) -> Option<Category> {
        self.categories(type_name).into_iter().max()
    }
}

impl Category {
    /// Whether such a resource stores data, or may.
    pub(crate) fn is_stateful(self) -> bool {
        self >= Self::AttachedStorage
    }

    /// What deleting such a resource does.
    pub fn on_delete(self) -> (Class, Certainty, &'static str) {
        use Certainty::{Certain, Possible};
        match self {
            Self::Stateless | Self::Revision => (Class::Mutating, Certain, "stores no data"),
            Self::UnusedOnly => (Class::Mutating, Certain, "is deleted only if nothing uses it"),
            // No one sentence is true of all the types in these categories.
            Self::Needed | Self::Endpoint => (Class::Outage, Certain, ""),
            Self::AttachedStorage => (Class::DataLoss, Possible, "loses its attached storage"),
            Self::EmptyOnly => {
                (Class::DataLoss, Possible, "the deletion is refused while it holds data")
            }
            Self::Data => (Class::DataLoss, Certain, "loses what it stores"),
        }
    }
}
