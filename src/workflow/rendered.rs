//! Computes how work tree edits or a pull request change manifests rendered by Kustomize or Helm.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use super::{Session, WorkflowError, checkout, external_access};
use crate::config::{Config, RenderSettings};
use crate::document::effect::FileChange;
use crate::document::exit_code::Code;
use crate::document::ids::Label;
use crate::error_chain;
use crate::files::Scratch;
use crate::git::ObjectId;
use crate::manifest::kustomization::is_within;
use crate::manifest::secret_values;
use crate::render::{Manifests, RenderError, RenderJob, Runner, Snapshot};
use crate::request::{ChangedFile, RequestError, WorkTree};

/// How long git may take to list the files.
const GIT_TIMEOUT: Duration = Duration::from_secs(60);

/// A target whose manifests are rendered.
#[derive(Clone, Copy)]
pub(crate) struct RenderedTarget<'c> {
    pub(crate) environment: &'c Label,
    pub(crate) name: &'c Label,
    pub(crate) rendering: RenderSettings<'c>,
}

/// The manifests rendered from the work tree.
#[derive(Clone, Debug)]
pub(crate) struct RenderOutput {
    /// One file per object, under the target's path.
    pub(crate) folder: Arc<Scratch>,
    /// The renderer and its version.
    pub(crate) program: String,
}

/// The rendered manifests before and after a change.
pub(crate) struct RenderDiff {
    before: Manifests,
    after: Manifests,
}

/// All rendered targets.
pub(crate) fn targets(config: &Config) -> impl Iterator<Item = RenderedTarget<'_>> {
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
            let (before, after) = masked.map_err(|source| {
                checkout::request_error(&RequestError::Secrets { path: path.clone(), source })
            })?;
            Ok(FileChange { path: path.clone(), before, after })
        };
        self.differences().map(masked).collect()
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
        self.differences().map(file).collect()
    }

    /// Caches the new manifests, which must come from the work tree, to avoid rendering again.
    pub(crate) fn cache(
        &self,
        target: RenderedTarget<'_>,
        of: (&WorkTree, &Config),
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        cache_output(target, &self.after, of, session).map(drop)
    }

    /// The source folders of both sides.
    pub(crate) fn sources(&self) -> impl Iterator<Item = &String> {
        self.before.sources.iter().chain(&self.after.sources)
    }

    fn differences(&self) -> impl Iterator<Item = (&String, Option<&String>, Option<&String>)> {
        let Self { before, after } = self;
        let paths: BTreeSet<&String> = before.files.keys().chain(after.files.keys()).collect();
        let sides = |path| (path, before.files.get(path), after.files.get(path));
        paths.into_iter().map(sides).filter(|(_, before, after)| before != after)
    }
}

/// The state needed to render one target.
struct Builder<'s> {
    job: RenderJob,
    runner: Runner<'s>,
    target: RenderedTarget<'s>,
}

impl Builder<'_> {
    fn render_error(&self, error: &RenderError) -> WorkflowError {
        let message = format!("target {} cannot be built", self.target.name);
        let fault = WorkflowError::new(Code::Error, message).because(error.to_string());
        let fault = error_chain::causes(error).into_iter().fold(fault, WorkflowError::because);
        fault.hint(error.hint())
    }
}

/// Calls `work` with the target's builder, after confirming that programs may be run.
fn with_builder<T>(
    target: RenderedTarget<'_>,
    tree: &WorkTree,
    config: &Config,
    session: &mut Session<'_>,
    work: impl FnOnce(&Builder<'_>) -> Result<T, WorkflowError>,
) -> Result<T, WorkflowError> {
    external_access::ensure_confirmed(config, session)?;
    session.progress(&format!("building {}", target.name));
    let interrupted = Arc::clone(&session.interrupted);
    let interrupted = move || interrupted.load(Ordering::SeqCst);
    let most = u64::try_from(config.limits.max_tree_bytes).unwrap_or(u64::MAX);
    let environment = &session.environment;
    work(&Builder {
        job: RenderJob::new(&target.rendering, target.name.as_str(), tree.prefix()),
        runner: Runner { environment, max_output_bytes: most, interrupted: &interrupted },
        target,
    })
}

/// Renders both sides of a change. The new side is rendered twice, because nondeterministic output
/// cannot be approved.
fn render_both_sides(
    target: RenderedTarget<'_>,
    (tree, before_files, after_files): (&WorkTree, &Snapshot<'_>, &Snapshot<'_>),
    config: &Config,
    session: &mut Session<'_>,
) -> Result<RenderDiff, WorkflowError> {
    let folders = [temp_folder(session)?, temp_folder(session)?, temp_folder(session)?];
    let [first, second, third] = &folders;
    with_builder(target, tree, config, session, |builder| {
        let Builder { job, runner, .. } = builder;
        let (old, new, again) = thread::scope(|scope| {
            let old = scope.spawn(|| job.run(before_files, first, runner));
            let again = scope.spawn(|| job.run(after_files, third, runner));
            let new = job.run(after_files, second, runner);
            (propagate_panic(old.join()), new, propagate_panic(again.join()))
        });
        // Treat an old side that fails to render as empty, so that a fix can be planned.
        let before = old.unwrap_or_default();
        if !job.exists_in(after_files) {
            return Ok(RenderDiff { before, after: Manifests::default() });
        }
        let after = new.map_err(|error| builder.render_error(&error))?;
        let again = again.map_err(|error| builder.render_error(&error))?;
        let differs = |path: &&String| after.files.get(*path) != again.files.get(*path);
        match after.files.keys().chain(again.files.keys()).find(differs) {
            Some(path) => Err(builder.render_error(&RenderError::Nondeterministic(path.clone()))),
            None => Ok(RenderDiff { before, after }),
        }
    })
}

fn propagate_panic<T>(thread: thread::Result<T>) -> T {
    thread.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn temp_folder(session: &Session<'_>) -> Result<Scratch, WorkflowError> {
    checkout::temp_folder("render", session)
}

/// Renders a target from the work tree, at most once per command.
pub(crate) fn render_work_tree(
    target: RenderedTarget<'_>,
    config: &Config,
    session: &mut Session<'_>,
) -> Result<RenderOutput, WorkflowError> {
    let key = (target.environment.clone(), target.name.clone());
    if let Some(built) = session.with_cache(|known| known.built.get(&key).cloned()) {
        return Ok(built);
    }
    let tree = checkout::open(GIT_TIMEOUT, session)?;
    let copies = temp_folder(session)?;
    let files = work_tree(&tree, session)?;
    let files = snapshot(&tree, &files, config)?;
    let manifests = with_builder(target, &tree, config, session, |builder| {
        let Builder { job, runner, .. } = builder;
        match job.exists_in(&files) {
            false => Ok(Manifests::default()),
            true => job.run(&files, &copies, runner).map_err(|error| builder.render_error(&error)),
        }
    })?;
    cache_output(target, &manifests, (&tree, config), session)
}

/// Caches the manifests rendered from the work tree for the rest of the command.
fn cache_output(
    target: RenderedTarget<'_>,
    manifests: &Manifests,
    (tree, config): (&WorkTree, &Config),
    session: &mut Session<'_>,
) -> Result<RenderOutput, WorkflowError> {
    let (empty, folder) = (temp_folder(session)?, temp_folder(session)?);
    let program = with_builder(target, tree, config, session, |builder| {
        let program = builder.runner.version(target.rendering.renderer, empty.path());
        program.map_err(|error| builder.render_error(&error))
    })?;
    for (path, text) in &manifests.files {
        let path = format!("{}{path}", target.rendering.folder.prefix());
        let put = folder.write(&path, text.as_bytes());
        put.map_err(|error| WorkflowError::from_error(Code::Error, &error))?;
    }
    let built = RenderOutput { folder: Arc::new(folder), program };
    let key = (target.environment.clone(), target.name.clone());
    session.with_cache(|known| known.built.insert(key, built.clone()));
    Ok(built)
}

/// The files of the work tree, as they would be committed.
fn work_tree(tree: &WorkTree, session: &Session<'_>) -> Result<ObjectId, WorkflowError> {
    let found = tree.repository().snapshot_work_tree(&temp_folder(session)?);
    found.map_err(|error| checkout::request_error(&error.into()))
}

fn snapshot<'t>(
    tree: &'t WorkTree,
    files: &ObjectId,
    config: &Config,
) -> Result<Snapshot<'t>, WorkflowError> {
    let most = u64::try_from(config.limits.max_tree_bytes).unwrap_or(u64::MAX);
    let found = Snapshot::new(tree.repository(), files, most);
    found.map_err(|error| WorkflowError::from_error(Code::Error, &error).hint(error.hint()))
}

/// The source files before and after a change.
pub(crate) struct SourceChange<'t> {
    tree: &'t WorkTree,
    before: Snapshot<'t>,
    after: Snapshot<'t>,
    /// The files that differ.
    files: Vec<String>,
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
        let differences = tree.repository().differences(before, after);
        let differences = differences.map_err(|error| checkout::request_error(&error.into()))?;
        let files = differences.into_iter().map(|one| one.path).collect();
        let (before, after) = (snapshot(tree, before, config)?, snapshot(tree, after, config)?);
        Ok(Self { tree, before, after, files })
    }

    /// The edits under `folders`. Omits files whose secret values cannot be masked.
    pub(crate) fn source_edits(
        &self,
        folders: &[String],
    ) -> Result<Vec<FileChange>, WorkflowError> {
        let mut found = Vec::new();
        for path in self.files.iter().filter(|path| folders.iter().any(|one| is_within(path, one)))
        {
            let text = |side: &Snapshot<'_>| {
                side.read_text(path).map_err(|error| WorkflowError::from_error(Code::Error, &error))
            };
            let (before, after) = (text(&self.before)?, text(&self.after)?);
            let masked = secret_values::mask_edit(before.as_deref(), after.as_deref());
            if let Ok((before, after)) = masked
                && before != after
            {
                found.push(FileChange { path: path.clone(), before, after });
            }
        }
        Ok(found)
    }

    /// Renders both sides for a target; `None` if its sources are unchanged.
    pub(crate) fn render(
        &self,
        target: RenderedTarget<'_>,
        config: &Config,
        session: &mut Session<'_>,
    ) -> Result<Option<RenderDiff>, WorkflowError> {
        let Self { tree, before, after, files: _ } = self;
        let job = RenderJob::new(&target.rendering, target.name.as_str(), tree.prefix());
        if job.has_same_sources(before, after) {
            return Ok(None);
        }
        render_both_sides(target, (tree, before, after), config, session).map(Some)
    }
}

/// The rendered files that a pull request changes, by target.
pub(crate) fn pull_request_changes(
    request: (&WorkTree, &ObjectId, &ObjectId),
    config: &Config,
    session: &mut Session<'_>,
) -> Result<BTreeMap<(Label, Label), Vec<ChangedFile>>, WorkflowError> {
    let mut found = BTreeMap::new();
    if targets(config).next().is_none() {
        return Ok(found);
    }
    let change = SourceChange::new(request, config)?;
    for target in targets(config) {
        let sides = change.render(target, config, session)?;
        let files = sides.map(|sides| sides.files(&target.rendering.folder.prefix()));
        let key = (target.environment.clone(), target.name.clone());
        found.insert(key, files.unwrap_or_default());
    }
    Ok(found)
}
