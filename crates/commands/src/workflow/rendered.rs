//! Computes how work tree edits or a pull request change manifests rendered by Kustomize or Helm.

use countersign_core::document::effect::{FileChange, SourceScope};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_plan::manifest::kustomization::is_within;
use countersign_plan::manifest::secret_values;

use super::builds::{build_error, builds};
use super::{Session, WorkflowError, checkout};
use crate::config::{Config, RenderSettings};
use crate::git::{Difference, Entry, ObjectId};
use crate::render::{BuildDiff, BuildFailure};
use crate::request::{ChangedFile, PullRequestChanges, RequestError, TextChange, WorkTree};
use crate::review::sanitize::sanitize_prose;

/// How many failed applications of one target are explained.
const MAX_NOTES: usize = 10;

/// A target whose manifests are rendered.
#[derive(Clone, Copy)]
pub struct RenderedTarget<'c> {
    pub(crate) environment: &'c Label,
    pub(crate) name: &'c Label,
    pub(crate) rendering: RenderSettings<'c>,
}

/// The rendered manifests before and after a change.
pub(crate) struct RenderDiff {
    built: BuildDiff,
    /// The change as source text, if a side cannot be built. It takes the place of the manifests.
    pub(crate) unbuilt: Option<TextChange>,
}

/// All rendered targets.
pub fn targets(config: &Config) -> impl Iterator<Item = RenderedTarget<'_>> {
    config.environments.iter().flat_map(|(environment, inner)| {
        inner.targets.iter().filter_map(move |(name, target)| {
            Some(RenderedTarget { environment, name, rendering: target.render_settings()? })
        })
    })
}

impl RenderDiff {
    /// The changed files as a plan records them, with placeholders for secret values.
    pub(crate) fn changes(&self) -> Result<Vec<FileChange>, WorkflowError> {
        let masked = |(path, before, after): (&String, Option<&String>, Option<&String>)| {
            let masked =
                secret_values::mask_edit(before.map(String::as_str), after.map(String::as_str));
            let (before, after) =
                masked.map_err(|source| RequestError::Secrets { path: path.clone(), source })?;
            Ok(FileChange { path: path.clone(), before, after })
        };
        self.built.differences().map(masked).collect()
    }

    /// The changed files for a pull request check, with paths under `prefix`.
    pub(crate) fn files(&self, prefix: &str) -> Vec<ChangedFile> {
        let bytes = |text: Option<&String>| text.map(|text| text.clone().into_bytes());
        let file = |(path, before, after)| ChangedFile {
            path: format!("{prefix}{path}"),
            before: bytes(before),
            after: bytes(after),
            unplannable_reason: None,
        };
        self.built.differences().map(file).collect()
    }

    /// The files and folders that either side reads.
    pub(crate) fn sources(&self) -> impl Iterator<Item = &String> {
        self.built.reads.paths()
    }
}

impl RenderedTarget<'_> {
    /// Whether it is a Helm release in a cluster.
    pub(super) fn is_release(&self, config: &Config) -> bool {
        config.target(self.environment, self.name).is_ok_and(|one| one.is_release())
    }
}

/// The files of the work tree, as they would be committed.
pub(crate) fn work_tree(tree: &WorkTree, session: &Session<'_>) -> Result<ObjectId, WorkflowError> {
    Ok(tree.repository().snapshot_work_tree(&checkout::temp_folder("render", session)?)?)
}

/// The source files before and after a change.
pub(crate) struct SourceChange<'t> {
    tree: &'t WorkTree,
    before: ObjectId,
    /// The tree that has the change.
    pub(crate) after: ObjectId,
    differences: Vec<Difference>,
    max_bytes: u64,
}

impl<'t> SourceChange<'t> {
    /// What was edited in the work tree since a commit.
    pub(crate) fn from_edits(
        tree: &'t WorkTree,
        base: &ObjectId,
        config: &Config,
        session: &Session<'_>,
    ) -> Result<Self, WorkflowError> {
        let files = work_tree(tree, session)?;
        Self::new((tree, base, &files), config)
    }

    fn new(
        (tree, before, after): (&'t WorkTree, &ObjectId, &ObjectId),
        config: &Config,
    ) -> Result<Self, WorkflowError> {
        let differences = tree.repository().differences(before, after)?;
        let max_bytes = u64::try_from(config.limits.max_tree_bytes).unwrap_or(u64::MAX);
        Ok(Self { tree, before: before.clone(), after: after.clone(), differences, max_bytes })
    }

    /// The edits under `folders`. Omits files whose secret values cannot be masked.
    pub(crate) fn source_edits(
        &self,
        folders: &[String],
    ) -> Result<Vec<FileChange>, WorkflowError> {
        let is_wanted = |one: &&Difference| folders.iter().any(|path| is_within(&one.path, path));
        let mut found = Vec::new();
        for Difference { path, before, after } in self.differences.iter().filter(is_wanted) {
            let (before, after) = (self.text_of(before.as_ref())?, self.text_of(after.as_ref())?);
            let masked = secret_values::mask_edit(before.as_deref(), after.as_deref());
            if let Ok((before, after)) = masked
                && before != after
            {
                found.push(FileChange { path: path.clone(), before, after });
            }
        }
        Ok(found)
    }

    /// `None` unless the entry is a text file.
    fn text_of(&self, entry: Option<&Entry>) -> Result<Option<String>, WorkflowError> {
        let Some(id) = entry.filter(|entry| entry.kind.is_file()).and_then(|file| file.id.clone())
        else {
            return Ok(None);
        };
        let bytes = self.tree.repository().blobs(&[id], self.max_bytes)?.pop().flatten();
        Ok(bytes.and_then(|bytes| String::from_utf8(bytes).ok()))
    }

    /// Renders both sides for a target; `None` if its sources are unchanged.
    pub(crate) fn render(
        &self,
        target: RenderedTarget<'_>,
        config: &Config,
        session: &mut Session<'_>,
    ) -> Result<Option<RenderDiff>, WorkflowError> {
        let Self { tree, before, after, .. } = self;
        let compared = builds(config, session)?.compare(
            config,
            target.environment,
            target.name,
            before,
            after,
        );
        let Some(built) = compared.map_err(|error| build_error(target.name, &error))? else {
            return Ok(None);
        };
        for note in built.notes.iter().take(MAX_NOTES) {
            session.note(&sanitize_prose(note));
        }
        let mut sides = RenderDiff { built, unbuilt: None };
        let Some(BuildFailure { reason, before_builds, after_builds }) = sides.built.failure.take()
        else {
            return Ok(Some(sides));
        };

        let mut read = self.changed_sources(&sides);
        read.retain(|one| tree.is_source(&one.path, config));
        if !before_builds && !after_builds {
            read.retain(|one| !tree.is_exempt(&one.path, config));
            if read.is_empty() {
                return Ok(None);
            }
        }
        let name = (target.environment.clone(), target.name.clone());
        let mut text = TextChange::new(tree, name, SourceScope::Unbuilt, &read, config)?;
        text.reason = reason;
        // A cluster still gets what builds now, through a plan of its own.
        let is_folder = config
            .target(target.environment, target.name)
            .is_ok_and(|one| one.as_directory().is_some());
        if is_folder || !after_builds {
            let added = text.add_objects(&sides.changes()?, target.rendering.namespace);
            added.map_err(|message| WorkflowError::new(Code::Error, message))?;
            sides.built.before.files.clear();
            sides.built.after.files.clear();
        }
        text.add_source_objects(target.rendering.namespace);
        Ok(Some(RenderDiff { unbuilt: Some(text), ..sides }))
    }

    /// The changed files that either side could read.
    fn changed_sources(&self, sides: &RenderDiff) -> Vec<Difference> {
        self.differences.iter().filter(|one| sides.built.reads(&one.path)).cloned().collect()
    }
}

/// Adds what a pull request changes in each rendered target.
pub(crate) fn add_pull_request_changes(
    request: &mut PullRequestChanges,
    commits: (&WorkTree, &ObjectId, &ObjectId),
    config: &Config,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    if targets(config).next().is_none() {
        return Ok(());
    }
    let change = SourceChange::new(commits, config)?;
    for target in targets(config) {
        let built =
            request.built.entry((target.environment.clone(), target.name.clone())).or_default();
        let Some(sides) = change.render(target, config, session)? else { continue };
        built.files = sides.files(&target.rendering.folder.prefix());
        let sources = change.changed_sources(&sides).into_iter().map(|one| one.path);
        built.sources = sources.filter(|path| change.tree.is_source(path, config)).collect();
        request.texts.extend(sides.unbuilt);
    }
    Ok(())
}
