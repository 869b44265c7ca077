//! Generates supporting files: the CLI configuration, a local backend override and import blocks.

use std::collections::BTreeMap;
use std::path::Path;

/// Where providers are installed from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProviderSource {
    /// Their registries.
    Registry,
    /// A filesystem or network mirror.
    Mirror(String),
}

/// Generates the CLI configuration. An explicit `provider_installation` block disables the
/// implicit search paths, including the module's `terraform.d/plugins`.
///
/// `cache` is the folder where providers are cached between runs.
pub fn cli_config(from: &ProviderSource, cache: Option<&Path>) -> String {
    let (cache, inner) = match from {
        ProviderSource::Registry => {
            let cache = cache.map(|cache| quote_hcl(&cache.display().to_string()));
            let cache = cache.map(|cache| format!("plugin_cache_dir = {cache}\n"));
            (cache.unwrap_or_default(), "direct {}".to_owned())
        }
        ProviderSource::Mirror(place) if place.starts_with("https://") => {
            (String::new(), format!("network_mirror {{\n    url = {}\n  }}", quote_hcl(place)))
        }
        ProviderSource::Mirror(place) => {
            (String::new(), format!("filesystem_mirror {{\n    path = {}\n  }}", quote_hcl(place)))
        }
    };
    format!("disable_checkpoint = true\n{cache}provider_installation {{\n  {inner}\n}}\n")
}

/// A backend block for a module without one, so that `-backend-config` can point at its state.
pub const LOCAL_BACKEND: &str = "terraform {\n  backend \"local\" {}\n}\n";

/// Generates `import` blocks from a map of addresses to IDs.
pub fn import_blocks(all: &BTreeMap<String, String>) -> String {
    let one = |(address, id): (&String, &String)| {
        format!("import {{\n  to = {address}\n  id = {}\n}}\n", quote_hcl(id))
    };
    all.iter().map(one).collect()
}

/// Quotes a string as an HCL literal.
pub fn quote_hcl(text: &str) -> String {
    let json = serde_json::Value::from(text).to_string();
    json.replace("${", "$${").replace("%{", "%%{")
}
