//! Finds the paths in code that cannot be parsed, so that its module need not count as reading every
//! file of the repository.

use hcl_edit::Ident;
use hcl_edit::structure::{Attribute, Block, Body};

use super::parse::json_expression;

/// A body that calls the modules and names the paths which the strings of a file may stand for;
/// `None` if the file has no code at all, as when it is encrypted.
pub(super) fn salvage(bytes: &[u8]) -> Option<Body> {
    let text = std::str::from_utf8(bytes).ok().filter(|text| text.contains('{'))?;
    let mut body = Body::new();
    for line in text.lines() {
        let is_source =
            line.split(|c: char| !c.is_alphanumeric() && c != '_').any(|w| w == "source");
        // Quotes nest in templates, so any part between two of them may be a string.
        let strings = line.split('"').skip(1).filter(|part| part.contains(['.', '/']));
        for string in strings.filter(|part| !part.contains("://")) {
            if is_source && string.starts_with('.') {
                body.push(block_with("module", "source", string));
            } else if string.contains("${path.") || !string.contains(['$', ' ']) {
                body.push(block_with("resource", "path", string));
            }
        }
    }
    Some(body)
}

fn block_with(kind: &str, attribute: &str, string: &str) -> Block {
    let mut block = Block::new(Ident::new(kind));
    block.labels.push("unparsed".into());
    block.body.push(Attribute::new(Ident::new(attribute), json_expression(&string.into())));
    block
}
