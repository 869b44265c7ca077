//! Finds the files that a fenced block can belong to: those that the text names nearest to it, or
//! else those of the targets that it fits. Their readings become one question.

use std::collections::BTreeSet;

use countersign_change::proposal::{PATCH_FORMS, ensure_complete};
use countersign_manifest::document::json::text;
use countersign_manifest::kustomization::split;
use countersign_manifest::object;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::edit::{EditError, Fit, Reading, Standing, lines, struck_lines, yaml};
use countersign_snippets::{Snippet, Wording};
use serde_json::Value;

use super::Resolver;
use super::candidates::{Candidate, MAX_FILES};
use super::file_steps::NAME_THE_FILE;
use super::paths::{list_some, prefer};
use super::quotes::{is_quoted, without_outer_marks};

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
pub(super) enum Syntax {
    Yaml,
    Hcl,
    Other,
}

impl Syntax {
    pub(super) fn of(word: &str) -> Self {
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
        let syntax =
            Some(snippet.language.as_str()).filter(|word| !word.is_empty()).map(Syntax::of);
        let parts = yaml::parse_shortened(&snippet.text)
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

/// Whether a block has the syntax of a file.
pub(super) fn suits(snippet: &Snippet, path: &str) -> bool {
    Block::new(snippet).suits(path)
}

/// Whether a file is YAML that can be parsed, and no template.
fn is_plain_yaml(path: &str, text: &str) -> bool {
    let is_template = path.contains("templates/") && text.contains("{{");
    Syntax::of(path) == Syntax::Yaml && !is_template && !text.contains("AWS::")
}

/// What a block can mean for a file.
pub(super) fn read(snippet: &Snippet, path: &str, file: &str) -> Result<Fit, EditError> {
    let mut fit = read_text(&snippet.text, &snippet.wording, path, file)?;
    let Some(struck) = struck_lines::find(file, &snippet.text)? else { return Ok(fit) };
    let rest = read_text(&struck.snippet, &snippet.wording, path, &struck.file);
    // The block may have nothing but the lines that it strikes out, and the keys above them.
    let mut reading = (rest.ok().and_then(|rest| rest.readings.into_iter().next()))
        .unwrap_or_else(|| Reading::new("delete", Standing::Possible, struck.file));
    reading.name = "delete";
    reading.standing = if struck.is_by_words { Standing::Possible } else { Standing::Likely };
    reading.removed.push("the lines that the block strikes out".to_owned());
    if !is_plain_yaml(path, file) {
        reading.add_to(&mut fit.readings);
    } else if let Some(values) = yaml::parse_edited(file, &reading.text) {
        let is_same =
            |known: &&mut Reading| yaml::parse_file(&known.text).as_ref() == Some(&values);
        match fit.readings.iter_mut().find(is_same) {
            Some(known) => known.standing = known.standing.min(reading.standing),
            None => fit.readings.push(reading),
        }
    }
    Ok(fit)
}

fn read_text(text: &str, wording: &Wording, path: &str, file: &str) -> Result<Fit, EditError> {
    #[cfg(feature = "opentofu")]
    if Syntax::of(path) == Syntax::Hcl {
        return countersign_snippets::edit::hcl::read(file, text, wording);
    }
    if is_plain_yaml(path, file) {
        yaml::read(path, file, text, wording)
    } else {
        lines::read(file, text, wording)
    }
}

impl Resolver<'_, '_, '_> {
    pub(super) fn add_snippet(&mut self, snippet: &Snippet) -> Result<(), WorkflowError> {
        if self.add_after_quote(snippet)? {
            return Ok(());
        }
        self.settle_quote()?;
        let (block, location) = (Block::new(snippet), &snippet.location);
        if block.parts.is_none()
            && block.syntax == Some(Syntax::Yaml)
            && self.add_pieces(snippet)?
        {
            return Ok(());
        }
        let is_unnamed =
            location.named.is_none() && location.mentioned.first().is_none_or(Vec::is_empty);
        let is_text = block.syntax.is_none() && block.parts.is_none() && is_unnamed;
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
                tier.iter().flat_map(|typed| self.files_named(typed, location)).collect();
            // A bare name such as `hpa.yaml` may be that of a new file, and of unrelated ones too.
            let is_exact = tier
                .iter()
                .any(|typed| typed.contains('/') || self.files_named(typed, location).len() == 1);
            if !(block.is_objects && new.is_some())
                && self.try_files(&block, existing, is_near && is_exact, &mentioned)?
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
        if self.try_files(&block, beside.collect(), true, &mentioned)?
            || (!is_text && self.try_files(&block, self.sources.clone(), false, &mentioned)?)
        {
            return Ok(());
        }
        if block.is_objects || snippet.text.contains("AWS::") {
            return self.add_new_text(None, snippet.text.clone());
        }
        if let Some(path) = self.new_file("main.tf").filter(|_| block.syntax == Some(Syntax::Hcl))
            && self.try_files(&block, BTreeSet::from([path]), true, &[])?
        {
            return Ok(());
        }
        // Something new may be meant for a file that the answer has edited.
        let edited = self.files.edits().filter(|file| !is_text && block.suits(&file.path));
        let mut fits: Vec<Candidate> =
            edited.filter_map(|file| self.try_file(&block, &file.path, true).ok()).collect();
        if !fits.is_empty() {
            fits.iter_mut().for_each(Candidate::require_choice);
            return self.apply_one_of(fits);
        }
        ensure_complete(&snippet.text, self.line, "").map_err(|problem| self.problem(problem))?;
        if is_text {
            let (input, line) = (self.input_name, self.line);
            self.warnings
                .push(format!("{input}: line {line}: this block is plain text, and is not read"));
            return Ok(());
        }
        Err(self.refuse(
            "this block fits no file of a target".to_owned(),
            "name its file above it, or give a diff",
        ))
    }

    /// Reads a block that starts deeper than it goes on, such as the end of a container and the
    /// volumes after it, piece by piece. Returns whether it is one.
    fn add_pieces(&mut self, snippet: &Snippet) -> Result<bool, WorkflowError> {
        let pieces = yaml::split_at_outdents(&snippet.text);
        let quotes = |path: &String| {
            self.files.read(path).is_some_and(|file| is_quoted(&file, &snippet.text))
        };
        if pieces.len() < 2
            || pieces.iter().any(|piece| yaml::parse_shortened(piece).is_none())
            || self.sources.iter().any(quotes)
        {
            return Ok(false);
        }
        for text in pieces {
            self.add_snippet(&Snippet { text, ..snippet.clone() })?;
            // A piece that changes nothing only shows where the others go.
            self.quote = None;
        }
        Ok(true)
    }

    /// Edits one of these files if the block fits any. Unless the files are named, it must have
    /// something in common with it.
    fn try_files(
        &mut self,
        block: &Block<'_>,
        paths: BTreeSet<String>,
        is_named: bool,
        mentioned: &[String],
    ) -> Result<bool, WorkflowError> {
        let (mut fits, mut unclear) = (Vec::new(), None);
        for path in paths.into_iter().filter(|path| block.suits(path)) {
            match self.try_file(block, &path, is_named) {
                Ok(candidate) if candidate.is_anchored || is_named => fits.push(candidate),
                Ok(_) | Err(EditError::DoesNotFit(_)) => {}
                Err(EditError::Unclear(why) | EditError::Ambiguous(why)) => {
                    unclear = unclear.or(Some((path, why)))
                }
            }
        }
        if let Some((path, why)) = unclear {
            ensure_complete(&block.snippet.text, self.line, "").map_err(|one| self.problem(one))?;
            let message = format!("this block cannot be applied to {path}: {why}");
            return Err(
                self.refuse(message, "give a unified diff, or show more of the lines around it")
            );
        }
        let location = &block.snippet.location;
        if !is_named {
            fits = self.narrow(block, fits, mentioned);
        }
        let Some(first) = fits.first().map(|one| one.path.clone()) else { return Ok(false) };
        if !location.names(&first) {
            let rivals = self.rivals(block, &first, &fits);
            fits.extend(rivals);
        }
        if fits.len() > MAX_FILES {
            let paths = list_some(fits.iter().map(|one| &one.path));
            return Err(
                self.refuse(format!("this block fits several files: {paths}"), NAME_THE_FILE)
            );
        }
        let text = &block.snippet.text;
        if let [only] = fits.as_mut_slice()
            && only.readings.first().is_some_and(|reading| reading.text == only.current)
            && only.current != self.files.original(&only.path).unwrap_or_default()
            && !is_quoted(&self.files.original(&only.path).unwrap_or_default(), text)
        {
            self.note("this block shows what the steps above have done");
            return Ok(true);
        }
        let is_quote =
            |one: &Candidate| is_quoted(&one.current, &without_outer_marks(text, &one.current));
        if fits.iter().filter(|one| is_quote(one)).count() == 1
            && (fits.len() == 1 || !is_named)
            && let Some(quoted) = fits.extract_if(.., |one| is_quote(one)).next()
        {
            self.old_versions.push((quoted.path.clone(), block.snippet.clone()));
            self.hold_quote(quoted, text);
            return Ok(true);
        }
        let paths: Vec<String> = fits.iter().map(|one| one.path.clone()).collect();
        let before: Vec<_> = paths.iter().map(|path| self.files.read(path)).collect();
        self.apply_to_unspared(fits, location)?;
        if paths.iter().map(|path| self.files.read(path)).eq(before) {
            self.old_versions.extend(paths.into_iter().map(|path| (path, block.snippet.clone())));
        }
        Ok(true)
    }

    /// Among files that nothing names, prefers those beside a named one, or in the block's namespace.
    fn narrow(
        &self,
        block: &Block<'_>,
        fits: Vec<Candidate>,
        mentioned: &[String],
    ) -> Vec<Candidate> {
        let field = if block.is_kustomization { "/namespace" } else { "/metadata/namespace" };
        let first = block.parts.as_ref().and_then(|parts| parts.first());
        let own = first.filter(|part| part.get("kind").is_some()).map(|part| text(part, field));
        let fits =
            prefer(fits, |one| mentioned.iter().any(|other| split(other).0 == split(&one.path).0));
        let is_at_home =
            |one: &Candidate| own == Some(text(&self.files.read_yaml(&one.path), field));
        if own.is_some_and(|own| !own.is_empty()) { prefer(fits, is_at_home) } else { fits }
    }

    /// Other files that the block fits, if the text spares the first one or hints at them.
    fn rivals(&self, block: &Block<'_>, first: &str, known: &[Candidate]) -> Vec<Candidate> {
        let location = &block.snippet.location;
        let is_spared = location.spares(first);
        let (object, mut found) = (self.files.read_yaml(first), Vec::new());
        for path in self.sources.iter().filter(|path| block.suits(path)) {
            let is_hinted = location.hints_at(path, first);
            if !(is_hinted || is_spared) || known.iter().any(|one| one.path == *path) {
                continue;
            }
            // A patch of the same object may have none of the block's fields yet.
            let own = self.files.read_yaml(path);
            let is_patch = yaml::has_identity(&own) && yaml::names_object(&own, &object);
            let candidate = self.try_file(block, path, is_patch).ok();
            let is_namesake = is_hinted && split(path).1 == split(first).1;
            found.extend(candidate.filter(|one| is_patch || (is_namesake && one.is_anchored)));
        }
        found.truncate(MAX_FILES.saturating_sub(known.len()));
        found
    }

    fn try_file(
        &self,
        block: &Block<'_>,
        path: &str,
        is_named: bool,
    ) -> Result<Candidate, EditError> {
        let does_not_fit = || EditError::DoesNotFit(String::new());
        let current = self.files.read(path).ok_or_else(does_not_fit)?;
        let (text, is_yaml) = (&block.snippet.text, is_plain_yaml(path, &current));
        // A line or two of YAML would fit some template anywhere.
        if !is_yaml && !is_named && block.parts.is_some() {
            return Err(does_not_fit());
        }
        // Most files are not worth parsing.
        let keys =
            block.parts.iter().flatten().filter_map(Value::as_object).flat_map(|map| map.keys());
        let mut keys = keys.peekable();
        if is_yaml && !is_named && keys.peek().is_some() && !keys.any(|key| current.contains(key)) {
            return Err(does_not_fit());
        }
        let fit = match self.read_as_later_block(block.snippet, path, &current) {
            // Lines that are cut out of a file need not be valid by themselves.
            Err(_) if is_quoted(&current, text) => Fit { readings: Vec::new(), is_anchored: true },
            Err(_) if is_yaml && block.parts.is_none() && is_named && !text.contains("{{") => {
                return Err(EditError::Unclear("the block is not valid YAML".to_owned()));
            }
            result => result?,
        };
        let Fit { readings, is_anchored } = fit;
        Ok(Candidate { path: path.to_owned(), current, readings, is_anchored })
    }
}
