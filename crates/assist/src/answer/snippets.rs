//! Finds the file that a fenced block belongs to. The nearest mention of a file that it fits wins;
//! without one, it must fit exactly one file of the targets.

use std::collections::BTreeSet;

use countersign_change::intake::{PATCH_FORMS, ensure_complete};
use countersign_core::document::json::text;
use countersign_plan::manifest::kustomization::split;
use countersign_plan::manifest::object;
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

use super::Resolver;
use super::file_steps::NAME_THE_FILE;
use super::paths::{list_some, prefer};
use crate::intake::Snippet;
use crate::intake::edit::diff::FileDiff;
use crate::intake::edit::{EditError, Edited, lines, yaml};

/// Fields that only a kustomization has at its top.
const KUSTOMIZE_FIELDS: [&str; 10] = [
    "commonAnnotations",
    "commonLabels",
    "components",
    "configMapGenerator",
    "images",
    "namePrefix",
    "patches",
    "patchesJson6902",
    "patchesStrategicMerge",
    "transformers",
];

/// The syntax of a block or a file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    Yaml,
    Hcl,
    Other,
}

impl Syntax {
    fn of(word: &str) -> Self {
        match word.rsplit('.').next().unwrap_or_default() {
            "yaml" | "yml" | "json" | "helm" | "gotmpl" | "tpl" => Self::Yaml,
            "hcl" | "tf" | "tofu" | "tfvars" | "terraform" => Self::Hcl,
            _ => Self::Other,
        }
    }
}

/// A block, parsed once.
struct Block<'b> {
    snippet: &'b Snippet,
    /// `None` for a fence without a language.
    syntax: Option<Syntax>,
    /// Its documents, if it is YAML.
    parts: Option<Vec<Value>>,
    is_kustomization: bool,
    /// Whether it consists of objects that say which they are.
    is_objects: bool,
}

impl<'b> Block<'b> {
    fn new(snippet: &'b Snippet) -> Self {
        let syntax = Some(snippet.language.as_str())
            .filter(|word| !matches!(*word, "" | "text" | "txt" | "plaintext"))
            .map(Syntax::of);
        let parts = yaml::parse(&snippet.text)
            .filter(|_| syntax.is_none_or(|syntax| syntax == Syntax::Yaml));
        let all =
            |test: fn(&Value) -> bool| parts.as_ref().is_some_and(|parts| parts.iter().all(test));
        let is_kustomization = all(|part| {
            object::is_kustomization(part)
                || KUSTOMIZE_FIELDS.iter().any(|name| {
                    part.get(name)
                        .is_some_and(|value| value.is_array() || !name.ends_with("images"))
                })
                || ["/resources/0", "/replicas/0", "/labels/0"]
                    .iter()
                    .any(|item| part.pointer(item).is_some_and(|_| !yaml::has_identity(part)))
        });
        let is_objects = !is_kustomization && all(yaml::has_identity);
        Self { snippet, syntax, parts, is_kustomization, is_objects }
    }

    fn suits(&self, path: &str) -> bool {
        let name = split(path).1;
        self.syntax.is_none_or(|syntax| syntax == Syntax::of(name))
            && (!self.is_kustomization || object::is_kustomization_name(name))
    }
}

impl Resolver<'_, '_, '_> {
    pub(super) fn add_snippet(&mut self, snippet: &Snippet) -> Result<(), WorkflowError> {
        let (block, location) = (Block::new(snippet), &snippet.location);
        if let Some((path, old)) =
            self.quoted.take().filter(|_| self.cues.replaces_previous && location.named.is_none())
        {
            let current = self.files.read(&path).unwrap_or_default();
            ensure_complete(&snippet.text, self.line, &current)
                .map_err(|problem| self.problem(problem))?;
            let text = FileDiff::replacing(&old, &snippet.text)
                .apply(&current)
                .map_err(|error| self.unclear(&path, error))?;
            return self.edit_file(&path, Some(text));
        }
        let is_unnamed =
            location.named.is_none() && location.mentioned.first().is_none_or(Vec::is_empty);
        let is_text = block.syntax.is_none() && block.parts.is_none() && is_unnamed;
        let follows_change = !(self.effective.is_empty() && self.loose.is_empty());
        // "Add an output" asks for something, and so does code.
        let shows =
            self.cues.is_illustration && !self.cues.adds && block.syntax != Some(Syntax::Hcl);
        if shows && is_unnamed && (follows_change || is_text) {
            self.note("this block shows a result, and is not read");
            return Ok(());
        }
        let tiers: Vec<&[String]> = match &location.named {
            Some(named) => vec![std::slice::from_ref(named)],
            None => location.mentioned.iter().map(Vec::as_slice).collect(),
        };
        let mentioned: Vec<String> = location
            .mentioned
            .iter()
            .flatten()
            .map(|typed| self.existing_files(typed))
            .filter(|found| found.len() == 1)
            .flatten()
            .collect();
        for (distance, tier) in tiers.iter().enumerate() {
            let is_near = distance < 2;
            let is_new = |typed: &&String| {
                let is_loose = self.loose.iter().any(|file| file.name.as_ref() == Some(*typed));
                is_near && block.suits(typed) && !is_loose && self.existing_files(typed).is_empty()
            };
            let new = tier.iter().rfind(is_new);
            let existing: BTreeSet<String> =
                tier.iter().flat_map(|typed| self.existing_files(typed)).collect();
            // A bare name such as `hpa.yaml` may be that of a new file, and of unrelated ones too.
            let is_exact = tier
                .iter()
                .any(|typed| typed.contains('/') || self.existing_files(typed).len() == 1);
            if !(block.is_objects && new.is_some())
                && self.try_files(&block, existing, (is_near && is_exact, &mentioned))?
            {
                return Ok(());
            }
            let bare = tier.iter().rfind(|typed| {
                block.is_objects
                    && is_near
                    && !is_exact
                    && block.suits(typed)
                    && !object::is_kustomization_name(typed)
            });
            if let Some(typed) = new.or(bare) {
                if !typed.starts_with("/tmp/") {
                    self.ensure_editable(typed)?;
                }
                return self.add_new_text(Some(typed), snippet.text.clone());
            }
        }
        if let Some(named) = &location.named {
            return Err(self.refuse(format!("this block does not fit {named}"), PATCH_FORMS));
        }
        let beside = mentioned
            .iter()
            .filter_map(|path| self.files.kustomization_in(split(path).0))
            .filter(|_| block.is_kustomization);
        if self.try_files(&block, beside.collect(), (true, &mentioned))?
            || (!is_text && self.try_files(&block, self.sources.clone(), (false, &mentioned))?)
        {
            return Ok(());
        }
        if block.is_objects || snippet.text.contains("AWS::") {
            return self.add_new_text(None, snippet.text.clone());
        }
        if let Some(path) = self.new_file("main.tf").filter(|_| block.syntax == Some(Syntax::Hcl))
            && self.try_files(&block, BTreeSet::from([path]), (true, &[]))?
        {
            return Ok(());
        }
        ensure_complete(&snippet.text, self.line, "").map_err(|problem| self.problem(problem))?;
        if is_text {
            self.note("this block is plain text, and is not read");
            return Ok(());
        }
        Err(self.refuse(
            "this block fits no file of a target".to_owned(),
            "name its file above it, or give a diff",
        ))
    }

    /// Edits the one of these files that the block fits, if there is one. Unless the files are named,
    /// it must have something in common with it.
    fn try_files(
        &mut self,
        block: &Block<'_>,
        paths: BTreeSet<String>,
        (is_named, mentioned): (bool, &[String]),
    ) -> Result<bool, WorkflowError> {
        let mut fits = Vec::new();
        for path in paths.into_iter().filter(|path| block.suits(path)) {
            let Some(current) = self.files.read(&path) else { continue };
            match self.try_file(block, &path, &current, is_named) {
                Err(EditError::DoesNotFit(_)) => {}
                Ok(edited) if !edited.is_anchored && !is_named => {}
                result => fits.push((path, current, result)),
            }
        }
        let namespace = |value: &Value| {
            text(value, if block.is_kustomization { "/namespace" } else { "/metadata/namespace" })
                .to_owned()
        };
        let own = block
            .parts
            .as_ref()
            .and_then(|parts| parts.first())
            .filter(|part| part.get("kind").is_some())
            .map(namespace);
        let fits =
            prefer(fits, |(.., result)| !matches!(result, Ok(Edited { is_anchored: false, .. })));
        let fits = prefer(fits, |(path, ..)| {
            mentioned.iter().any(|other| split(other).0 == split(path).0)
        });
        let mut fits =
            prefer(fits, |(path, ..)| own == Some(namespace(&self.files.read_yaml(path))));
        let original = fits.first().map(|(_, current, _)| current.as_str()).unwrap_or_default();
        if !fits.is_empty() {
            ensure_complete(&block.snippet.text, self.line, original)
                .map_err(|problem| self.problem(problem))?;
        }
        if fits.len() > 1 {
            return Err(self.refuse(
                format!(
                    "this block fits several files: {}",
                    list_some(fits.iter().map(|(path, ..)| path))
                ),
                NAME_THE_FILE,
            ));
        }
        let Some((path, current, result)) = fits.pop() else { return Ok(false) };
        let text = result.map_err(|error| self.unclear(&path, error))?.text;
        if text == current {
            self.quoted = Some((path, block.snippet.text.clone()));
            return Ok(true);
        }
        if text != block.snippet.text {
            self.note(&format!("read as a part of {path}; what it leaves out is kept"));
        }
        self.edit_file(&path, Some(text)).map(|()| true)
    }

    fn try_file(
        &self,
        block: &Block<'_>,
        path: &str,
        current: &str,
        is_named: bool,
    ) -> Result<Edited, EditError> {
        let text = block.snippet.text.as_str();
        let is_template = path.contains("templates/") && current.contains("{{");
        match (Syntax::of(path), &block.parts) {
            (Syntax::Yaml, Some(parts)) if !is_template && !current.contains("AWS::") => {
                yaml::apply(path, current, (text, parts), self.cues)
            }
            #[cfg(feature = "opentofu")]
            (Syntax::Hcl, None) => crate::intake::edit::hcl::apply(current, text, self.cues),
            (Syntax::Yaml, None) if !is_template && !current.contains("AWS::") => {
                match is_named && !text.contains("{{") {
                    true => Err(EditError::Unclear("the block is not valid YAML".to_owned())),
                    false => Err(EditError::DoesNotFit(String::new())),
                }
            }
            // A line or two of YAML would fit some template anywhere.
            _ if is_named || block.parts.is_none() => lines::apply(current, text, self.cues),
            _ => Err(EditError::DoesNotFit(String::new())),
        }
    }

    fn unclear(
        &self,
        path: &str,
        (EditError::DoesNotFit(why) | EditError::Unclear(why)): EditError,
    ) -> WorkflowError {
        self.refuse(
            format!("this block cannot be applied to {path}: {why}"),
            "give a unified diff, or the complete file and call it that",
        )
    }
}
