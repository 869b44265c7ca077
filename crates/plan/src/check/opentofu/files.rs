//! Parses resource addresses, and finds unpinned and overridden modules.

use std::collections::BTreeSet;

use countersign_manifest::document::root_module::{ModuleSource, RootModule};
use countersign_manifest::path::split_at_bracket;

/// The names of the modules in an address, outermost first. For
/// `module.web["a"].module.db.aws_instance.x` they are the root module, whose name is empty, `web`
/// and `web.db`.
pub(super) fn enclosing_modules(address: &str) -> Vec<String> {
    let mut found: Vec<String> = vec![String::new()];
    let mut rest = address;
    while let Some(after) = rest.strip_prefix("module.") {
        let end = after.find(['.', '[']).unwrap_or(after.len());
        let (name, more) = after.split_at(end);
        found.push(match found.last().filter(|outer| !outer.is_empty()) {
            Some(outer) => format!("{outer}.{name}"),
            None => name.to_owned(),
        });
        rest = skip_instance_key(more).trim_start_matches('.');
    }
    found
}

/// Skips a leading instance key, which may contain any character in quotes.
fn skip_instance_key(text: &str) -> &str {
    let Some(inner) = text.strip_prefix('[') else { return text };
    split_at_bracket(inner).map_or("", |(_, rest)| rest)
}

/// Strips instance keys, giving the address as written in the configuration.
pub fn strip_instance_keys(address: &str) -> String {
    let (mut out, mut rest) = (String::new(), address);
    while let Some(start) = rest.find('[') {
        let (before, key) = rest.split_at(start);
        out.push_str(before);
        rest = skip_instance_key(key);
    }
    out + rest
}

/// Whether a source names exactly one commit.
fn is_pinned(module: &ModuleSource) -> bool {
    let reference = module.source.split_once("?ref=").or(module.source.split_once("&ref="));
    reference.is_some_and(|(_, name)| {
        let name = name.split('&').next().unwrap_or_default();
        name.len() >= 40 && name.bytes().all(|c| c.is_ascii_hexdigit())
    })
}

/// External modules whose source is not pinned to a commit.
pub(super) fn unpinned_modules(module: &RootModule) -> BTreeSet<&str> {
    let all = module.modules.iter().filter(|(_, source)| !is_pinned(source));
    all.map(|(name, _)| name.as_str()).collect()
}

/// Modules in which one file overrides another. The root module has the empty name.
pub(super) fn overridden_modules<'m>(module: &'m RootModule, program: &str) -> BTreeSet<&'m str> {
    let own = module.folders.iter().filter(|(_, folder)| has_override(module, folder, program));
    own.map(|(name, _)| name.as_str()).collect()
}

fn has_override<'m>(module: &'m RootModule, folder: &str, program: &str) -> bool {
    let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
    let inner = |path: &'m String| path.strip_prefix(&prefix).filter(|name| !name.contains('/'));
    let names: BTreeSet<&str> = module.files.keys().filter_map(inner).collect();
    names.iter().any(|name| {
        let stem = [".tf", ".tofu", ".tf.json", ".tofu.json"]
            .iter()
            .find_map(|end| name.strip_suffix(end));
        let is_override =
            stem.is_some_and(|stem| stem == "override" || stem.ends_with("_override"));
        // OpenTofu reads `x.tofu` instead of `x.tf`.
        let twin = name.strip_suffix(".tofu").map(|stem| format!("{stem}.tf"));
        is_override || (program == "tofu" && twin.is_some_and(|twin| names.contains(twin.as_str())))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_read_whatever_its_keys_hold() {
        let address = "module.web[\"a.b]\\\"[\"].module.db[0].aws_instance.x[\"module.y\"]";
        assert_eq!(enclosing_modules(address), ["", "web", "web.db"]);
        assert_eq!(strip_instance_keys(address), "module.web.module.db.aws_instance.x");
        assert_eq!(enclosing_modules("aws_instance.module"), [""]);
    }

    #[test]
    fn only_a_commit_pins_a_module() {
        let pinned = |source: &str| {
            let digest = countersign_core::document::ids::Digest::of(b"");
            is_pinned(&ModuleSource { source: source.to_owned(), version: String::new(), digest })
        };
        let commit = "0123456789abcdef0123456789abcdef01234567";
        assert!(pinned(&format!("git::https://example.org/vpc.git?ref={commit}")));
        assert!(pinned(&format!("git::https://example.org/vpc.git?depth=1&ref={commit}")));
        for source in ["git::https://example.org/vpc.git?ref=v1", "a/vpc/aws", "git::x?ref=0123"] {
            assert!(!pinned(source), "{source}");
        }
    }
}
