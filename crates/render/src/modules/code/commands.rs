//! Quotes the commands in a module's code, for the review.

use hcl_edit::Decorate as _;
use hcl_edit::expr::Expression;
use hcl_edit::structure::Block;

use super::parse::parse;
use super::{attribute, label};

/// The attributes that say what a provisioner or an external data source does. The others may hold
/// credentials.
pub const QUOTED_ATTRIBUTES: [&str; 10] = [
    "when",
    "interpreter",
    "working_dir",
    "command",
    "inline",
    "script",
    "scripts",
    "source",
    "destination",
    "program",
];

/// The provisioners and external data sources of a file. Each has its address in the module, and a
/// text such as `local-exec: command = "make"`.
pub fn commands(path: &str, bytes: &[u8]) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for block in parse(path, bytes).unwrap_or_default().blocks() {
        let labels: Vec<&str> = block.labels.iter().map(|label| label.as_str()).collect();
        let address = match (block.ident.as_str(), labels.as_slice()) {
            ("resource", [kind, name]) => format!("{kind}.{name}"),
            ("removed", []) => attribute(block, "from").map(spelling).unwrap_or_default(),
            ("data", ["external", name]) => {
                found.push((format!("data.external.{name}"), quote(block)));
                continue;
            }
            _ => continue,
        };
        let provisioners = block.body.get_blocks("provisioner");
        found.extend(provisioners.map(|provisioner| (address.clone(), quote(provisioner))));
    }
    found
}

fn quote(block: &Block) -> String {
    let attributes = QUOTED_ATTRIBUTES
        .iter()
        .filter_map(|name| Some(format!("{name} = {}", spelling(attribute(block, name)?))));
    format!("{}: {}", label(block), attributes.collect::<Vec<_>>().join(", "))
}

/// An expression without the comments and spaces around it.
fn spelling(expression: &Expression) -> String {
    let mut bare = expression.clone();
    bare.decor_mut().clear();
    bare.to_string()
}
