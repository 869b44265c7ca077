//! Reads the entries of `.terraform.lock.hcl`.

use std::collections::BTreeSet;

use hcl_edit::expr::Expression;
use hcl_edit::structure::Block;

use super::parse::parse;
use super::{attribute, label};

/// An entry of a lock file.
#[derive(Debug)]
pub struct LockedProvider {
    /// Such as `registry.opentofu.org/hashicorp/aws`.
    pub address: String,
    /// The selected version.
    pub version: String,
    /// The checksums of its packages.
    pub hashes: BTreeSet<String>,
}

/// The entries of a lock file; none if it is invalid, which the program reports better.
pub fn locked_providers(text: &str) -> Vec<LockedProvider> {
    parse("", text.as_bytes()).unwrap_or_default().get_blocks("provider").map(entry).collect()
}

fn entry(block: &Block) -> LockedProvider {
    let hashes = attribute(block, "hashes").and_then(Expression::as_array).into_iter().flatten();
    let version = attribute(block, "version").and_then(Expression::as_str);
    LockedProvider {
        address: label(block).to_owned(),
        version: version.unwrap_or_default().to_owned(),
        hashes: hashes.filter_map(Expression::as_str).map(str::to_owned).collect(),
    }
}
