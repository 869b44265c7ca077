//! Parses `.terraform.lock.hcl`, which lists provider versions and checksums.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::root_module::Provider;
use countersign_render::modules::code::{LockedProvider, locked_providers};

/// The entries of a lock file, by the provider's address.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct LockFile(BTreeMap<String, LockEntry>);

#[derive(Debug, Default, PartialEq, Eq)]
struct LockEntry {
    version: String,
    hashes: BTreeSet<String>,
}

impl LockFile {
    pub(super) fn parse(text: &str) -> Self {
        let entry =
            |LockedProvider { address, version, hashes }| (address, LockEntry { version, hashes });
        Self(locked_providers(text).into_iter().map(entry).collect_map())
    }

    /// A provider that this file has otherwise than `committed`. `init` may drop unused providers, and
    /// add the checksum for this platform of a package that it has verified with another.
    pub(super) fn departure_from(&self, committed: &Self) -> Option<&str> {
        let departs = |(address, entry): &(&String, &LockEntry)| {
            !committed.0.get(*address).is_some_and(|original| {
                original.version == entry.version && original.hashes.is_subset(&entry.hashes)
            })
        };
        self.0.iter().find(departs).map(|(address, _)| address.as_str())
    }
}

/// Returns the providers by address. `bundled` means they are installed from a project folder.
pub(super) fn parse_providers(text: &str, bundled: bool) -> BTreeMap<String, Provider> {
    let provider = |(address, LockEntry { version, hashes })| {
        (address, Provider { version, locked: !hashes.is_empty(), bundled })
    };
    LockFile::parse(text).0.into_iter().map(provider).collect_map()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn init_may_add_checksums_and_drop_providers_and_nothing_else() {
        let entry = |name: &str, version: &str, hashes: &str| {
            format!(
                "provider \"{name}\" {{\n  version = \"{version}\"\n  hashes = [{hashes}]\n}}\n"
            )
        };
        let committed = LockFile::parse(&(entry("a", "1", "\"zh:x\"") + &entry("b", "1", "")));
        for (text, departure) in [
            (entry("a", "1", "\"h1:y\", \"zh:x\""), None),
            (entry("a", "1", "\"h1:y\""), Some("a")),
            (entry("a", "2", "\"zh:x\""), Some("a")),
            (entry("c", "1", "\"zh:x\""), Some("c")),
        ] {
            assert_eq!(LockFile::parse(&text).departure_from(&committed), departure, "{text}");
        }
    }

    #[test]
    fn a_provider_without_a_digest_is_not_locked() {
        let text = "provider \"a/b/c\" {\n  version     = \"1.2.3\"\n  constraints = \"~> 1\"\n  hashes = [\n    \"h1:x=\",\n  ]\n}\n\nprovider \"a/b/d\" {\n  version = \"2.0.0\"\n}\n";
        let found = parse_providers(text, false);
        let shown: Vec<_> = found
            .iter()
            .map(|(address, one)| (address.as_str(), one.version.as_str(), one.locked))
            .collect();
        assert_eq!(shown, [("a/b/c", "1.2.3", true), ("a/b/d", "2.0.0", false)]);
    }
}
