//! Parses `.terraform.lock.hcl`, which lists provider versions and checksums.

use std::collections::BTreeMap;

use countersign_core::document::root_module::Provider;

/// Returns the providers by address. `bundled` means they are installed from a project folder.
pub(super) fn parse_providers(text: &str, bundled: bool) -> BTreeMap<String, Provider> {
    let mut found: BTreeMap<String, Provider> = BTreeMap::new();
    let mut open: Option<String> = None;
    for line in text.lines().map(str::trim) {
        if let Some(address) =
            line.strip_prefix("provider \"").and_then(|rest| rest.split('"').next())
        {
            let provider = Provider { version: String::new(), locked: false, bundled };
            found.insert(address.to_owned(), provider);
            open = Some(address.to_owned());
        }
        let Some(provider) = open.as_ref().and_then(|address| found.get_mut(address)) else {
            continue;
        };
        if let Some(version) = line.strip_prefix("version") {
            let version = version.trim_start_matches([' ', '=']).trim_matches('"');
            version.clone_into(&mut provider.version);
        }
        provider.locked |= line.starts_with("\"h1:") || line.starts_with("\"zh:");
        if line == "}" {
            open = None;
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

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
