//! Translates `kustomize edit`. Source: `kustomize help edit` of version 5.8.

use countersign_manifest::document::json::{list, text};
use countersign_manifest::image::Image;
use serde_json::{Map, Value, json};

pub(super) const FORMS: &str = "of `kustomize edit`, `set image`, `add resource` and `remove resource` are translated; for anything else, give a diff";

/// In an argument of `set image`, this keeps what the entry has.
const KEEP: &str = "*";

/// An edit of the kustomization in the working folder.
#[derive(Clone, Debug)]
pub enum KustomizeEdit {
    /// The new entries of `images`.
    SetImages(Vec<Map<String, Value>>),
    /// Further entries of `resources`.
    AddResources(Vec<String>),
    /// Entries that leave `resources`.
    RemoveResources(Vec<String>),
}

impl KustomizeEdit {
    /// Parses the arguments after `edit`.
    pub(super) fn parse(arguments: &[&str]) -> Result<Self, String> {
        let literal = |paths: &[&str]| match paths.iter().any(|path| path.contains(['*', '?', '[']))
        {
            true => Err("a pattern has no translation".to_owned()),
            false => Ok(paths.iter().map(|path| (*path).to_owned()).collect()),
        };
        match arguments {
            _ if arguments.iter().any(|argument| argument.starts_with('-')) => {
                Err("its flags have no translation".to_owned())
            }
            ["set", "image", images @ ..] if !images.is_empty() => images
                .iter()
                .map(|one| parse_image(one))
                .collect::<Result<_, _>>()
                .map(Self::SetImages),
            ["add", "resource", paths @ ..] => literal(paths).map(Self::AddResources),
            ["remove", "resource", paths @ ..] => literal(paths).map(Self::RemoveResources),
            _ => Err("this form has no translation".to_owned()),
        }
    }

    /// Changes a kustomization.
    pub fn apply(&self, kustomization: &mut Value) {
        let field = if matches!(self, Self::SetImages(_)) { "images" } else { "resources" };
        let mut entries = list(kustomization, &format!("/{field}")).to_vec();
        match self {
            Self::SetImages(images) => {
                images.iter().for_each(|image| set_image(&mut entries, image));
                entries.sort_by(|one, other| text(one, "/name").cmp(text(other, "/name")));
            }
            Self::AddResources(paths) => {
                let is_new = |path: &&String| !entries.iter().any(|entry| entry == *path);
                let new: Vec<Value> = paths.iter().filter(is_new).map(|path| json!(path)).collect();
                entries.extend(new);
            }
            Self::RemoveResources(paths) => {
                entries.retain(|entry| !paths.iter().any(|path| entry == path));
            }
        }
        json_patch::merge(kustomization, &json!({field: entries}));
    }
}

/// Parses `NAME=NEW`, `NAME=NEW:TAG`, `NAME:TAG`, and each with `@DIGEST`.
fn parse_image(argument: &str) -> Result<Map<String, Value>, String> {
    let (name, reference) =
        argument.split_once('=').map_or((None, argument), |(name, rest)| (Some(name), rest));
    let Image { name: repository, tag, digest, .. } = Image::parse(reference);
    let (tag, digest) = (tag.unwrap_or_default(), digest.unwrap_or_default());
    if repository.is_empty() || (name.is_none() && tag.is_empty() && digest.is_empty()) {
        return Err("an image is none of NAME=NEW, NAME:TAG and NAME@DIGEST".to_owned());
    }
    let new_name = if name.is_some() { repository } else { "" };
    let fields = [
        ("name", name.unwrap_or(repository)),
        ("newName", new_name),
        ("newTag", tag),
        ("digest", digest),
    ];
    let given = fields.into_iter().filter(|(_, value)| !value.is_empty());
    Ok(given.map(|(field, value)| (field.to_owned(), value.into())).collect())
}

/// The new entry replaces the old one whole.
fn set_image(entries: &mut Vec<Value>, image: &Map<String, Value>) {
    let old = entries.extract_if(.., |entry| entry.get("name") == image.get("name")).last();
    let field = |(field, value): (&String, &Value)| match value == KEEP {
        true => Some((field.clone(), old.as_ref()?.get(field)?.clone())),
        false => Some((field.clone(), value.clone())),
    };
    entries.push(Value::Object(image.iter().filter_map(field).collect()));
}
