//! Applies an HCL snippet to a file: each block updates the block with the same type and labels.

use hcl_edit::structure::{Block, Body, Structure};
use hcl_edit::{Decorate as _, Span as _};
use serde_json::{Map, Value};

use super::loss::{Loss, Reading};
use super::{EditError, Edited, lines};
use crate::intake::Cues;

/// The parser recurses.
const MAX_BRACKETS: usize = 32;

/// Blocks that belong at the top of a file. A snippet with others is the inside of a block.
const TOP_LEVEL: [&str; 12] = [
    "check",
    "data",
    "ephemeral",
    "import",
    "locals",
    "module",
    "moved",
    "output",
    "provider",
    "removed",
    "resource",
    "variable",
];

fn parse(text: &str) -> Option<Body> {
    let depths = text.chars().scan(0_usize, |depth, letter| {
        *depth = (*depth + usize::from("{[(".contains(letter)))
            .saturating_sub(usize::from("}])".contains(letter)));
        Some(*depth)
    });
    (depths.max().unwrap_or_default() <= MAX_BRACKETS).then(|| text.parse().ok()).flatten()
}

/// The type and labels of a block, and what else tells blocks of one type apart.
fn identity(block: &Block) -> String {
    let labels = block.labels.iter().map(|label| label.as_str().to_owned());
    let members = ["alias", "from", "to"]
        .into_iter()
        .filter(|_| matches!(block.ident.as_str(), "provider" | "moved" | "removed" | "import"));
    let members = members.filter_map(|name| {
        Some(block.body.get_attribute(name)?.value.to_string().trim().to_owned())
    });
    std::iter::once(block.ident.as_str().to_owned())
        .chain(labels)
        .chain(members)
        .collect::<Vec<_>>()
        .join(".")
}

/// The top-level blocks of a text, each with its identity, such as `resource.aws_vpc.main`, and its text.
pub fn blocks(text: &str) -> Vec<(String, &str)> {
    let body = parse(text).unwrap_or_default();
    let top = body.blocks().filter(|block| {
        TOP_LEVEL.contains(&block.ident.as_str()) || block.ident.as_str() == "terraform"
    });
    top.filter_map(|block| Some((identity(block), text.get(block.span()?)?))).collect()
}

/// The names in a body, for [`Loss`].
fn outline(body: &Body) -> Value {
    let mut found = Map::new();
    for structure in body {
        match structure {
            Structure::Attribute(attribute) => {
                drop(found.insert(attribute.key.as_str().to_owned(), true.into()))
            }
            Structure::Block(block) => {
                let slot = found.entry(identity(block)).or_insert_with(|| Value::Array(Vec::new()));
                slot.as_array_mut().into_iter().for_each(|all| all.push(outline(&block.body)));
            }
        }
    }
    Value::Object(found)
}

/// The file after the snippet.
///
/// # Errors
/// [`EditError`].
pub fn apply(file: &str, snippet: &str, cues: Cues) -> Result<Edited, EditError> {
    let (new, old) = (blocks(snippet), blocks(file));
    let Some(parsed) = parse(snippet).filter(|body| !new.is_empty() && body.len() == new.len())
    else {
        return lines::apply(file, snippet, cues);
    };
    let omitted =
        old.iter().filter(|(name, _)| !new.iter().any(|(other, _)| other == name)).count();
    if cues.is_whole && cues.removes && omitted < old.len() {
        return Ok(Edited::anchored(snippet.to_owned()));
    }
    let mut edited = Edited { text: file.to_owned(), is_anchored: false };
    for ((name, text), block) in new.iter().zip(parsed.blocks()) {
        let current = blocks(&edited.text);
        let existing = current
            .iter()
            .filter(|(other, _)| other == name)
            .filter_map(|(_, old)| Some((*old, parse(old)?.into_blocks().next()?)));
        let mut existing = existing.filter(|(_, old)| {
            name != "locals" || block.body.attributes().any(|one| old.body.has_attribute(&one.key))
        });
        let Some((old_text, mut old)) = existing.next() else {
            edited.text = format!("{}\n\n{text}\n", edited.text.trim_end()).trim_start().to_owned();
            continue;
        };
        let replacement = match Loss::between(&outline(&old.body), &outline(&block.body))
            .reading(name != "locals", cues)?
        {
            Reading::Whole => (*text).to_owned(),
            Reading::Part => {
                merge(&mut old.body, &block.body)?;
                Body::builder().block(old).build().to_string().trim().to_owned()
            }
        };
        edited = Edited::anchored(edited.text.replacen(old_text, &replacement, 1));
    }
    Ok(edited)
}

fn merge(old: &mut Body, new: &Body) -> Result<(), EditError> {
    for structure in new {
        match structure {
            Structure::Attribute(attribute) => match old.get_attribute_mut(&attribute.key) {
                Some(mut own) => {
                    let decor = own.value.decor().clone();
                    *own.value_mut() = attribute.value.clone().decorated(decor);
                }
                None => old.push(attribute.clone()),
            },
            Structure::Block(block) => {
                let is_same = |other: &Block| identity(other) == identity(block);
                let counts =
                    [&*old, new].map(|body| body.blocks().filter(|one| is_same(one)).count());
                match (old.blocks_mut().find(|one| is_same(one)), counts) {
                    (Some(own), [1, 1]) => merge(&mut own.body, &block.body)?,
                    (Some(_), _) => {
                        return Err(EditError::Unclear(format!(
                            "it does not say which `{}` block it changes",
                            block.ident.as_str()
                        )));
                    }
                    (None, _) => {}
                }
                if counts[0] == 0 {
                    old.push(block.clone());
                }
            }
        }
    }
    Ok(())
}
