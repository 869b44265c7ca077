//! Computes how work tree edits or a pull request change manifests rendered by Kustomize or Helm.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;

use countersign_core::document::effect::{FileChange, SourceScope};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::error_chain;
use countersign_plan::manifest::kustomization::is_within;
use countersign_plan::manifest::secret_values;

use super::gitops::GitopsTarget;
use super::{Session, WorkflowError, checkout, external_access};
use crate::config::{Config, RenderSettings};
use crate::files::Scratch;
use crate::git::{Difference, ObjectId};
use crate::render::{Manifests, RenderError, RenderJob, Runner, Snapshot};
use crate::request::{ChangedFile, PullRequestChanges, RequestError, TextChange, WorkTree};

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
    /// The change as source text, if a side cannot be built. It takes the place of the manifests.
    pub(crate) unbuilt: Option<TextChange>,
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
            let (before, after) =
                masked.map_err(|source| RequestError::Secrets { path: path.clone(), source })?;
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
        let Self { before, after, .. } = self;
        let paths: BTreeSet<&String> = before.files.keys().chain(after.files.keys()).collect();
        let sides = |path| (path, before.files.get(path), after.files.get(path));
        paths.into_iter().map(sides).filter(|(_, before, after)| before != after)
    }
}

/// The state needed to render one target.
pub(super) struct Builder<'s> {
    pub(super) job: RenderJob,
    pub(super) runner: Runner<'s>,
    target: RenderedTarget<'s>,
}

impl Builder<'_> {
    pub(super) fn render_error(&self, error: &RenderError) -> WorkflowError {
        let message = format!("target {} cannot be built", self.target.name);
        let fault = WorkflowError::new(Code::Error, message).because(error.to_string());
        fault.because_all(error_chain::causes(error)).hint(error.hint())
    }
}

/// The job of a target. A Helm release in a cluster gets the secrets that are meant for it.
pub(super) fn job_of(target: RenderedTarget<'_>, tree: &WorkTree, config: &Config) -> RenderJob {
    let job = RenderJob::new(&target.rendering, target.name.as_str(), tree.prefix());
    if !target.is_release(config) {
        return job;
    }
    let own = config.secrets.iter().filter(|(_, secret)| secret.targets.contains(target.name));
    let places = own.flat_map(|(name, secret)| {
        secret.pointers.iter().map(|place| (place.clone(), name.clone()))
    });
    job.for_release(places.collect())
}

impl RenderedTarget<'_> {
    /// Whether it is a Helm release in a cluster.
    pub(super) fn is_release(&self, config: &Config) -> bool {
        config.target(self.environment, self.name).is_ok_and(|one| one.is_release())
    }
}

/// Calls `work` with the target's builder, after confirming that programs may be run.
pub(super) fn with_builder<T>(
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
        job: job_of(target, tree, config),
        runner: Runner { environment, max_output_bytes: most, interrupted: &interrupted },
        target,
    })
}

/// Renders one side of a change. A folder that is not there is empty. It is rendered twice,
/// because nondeterministic output cannot be approved.
fn render_side(
    builder: &Builder<'_>,
    files: &Snapshot<'_>,
    [first, second]: &[Scratch; 2],
) -> Result<Manifests, RenderError> {
    let Builder { job, runner, .. } = builder;
    let built = match job.run(files, first, runner) {
        Err(RenderError::NoBuildFile(..) | RenderError::Values(_)) if !job.exists_in(files) => {
            return Ok(Manifests::default());
        }
        built => built?,
    };

    let again = job.run(files, second, runner)?;
    let differs = |path: &&String| built.files.get(*path) != again.files.get(*path);
    match built.files.keys().chain(again.files.keys()).find(differs) {
        Some(path) => Err(RenderError::Nondeterministic(path.clone())),
        None => Ok(built),
    }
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
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
    let copies = temp_folder(session)?;
    let files = work_tree(&tree, session)?;
    if let Some(gitops) = GitopsTarget::open(target, &tree, config, session)? {
        return cache_output(target, &gitops.build(&files)?, (&tree, config), session);
    }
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
        folder.write(&path, text.as_bytes()).map_err(WorkflowError::general)?;
    }
    let built = RenderOutput { folder: Arc::new(folder), program };
    let key = (target.environment.clone(), target.name.clone());
    session.with_cache(|known| known.built.insert(key, built.clone()));
    Ok(built)
}

/// The files of the work tree, as they would be committed.
pub(crate) fn work_tree(tree: &WorkTree, session: &Session<'_>) -> Result<ObjectId, WorkflowError> {
    Ok(tree.repository().snapshot_work_tree(&temp_folder(session)?)?)
}

pub(super) fn snapshot<'t>(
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
    differences: Vec<Difference>,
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
        let (before, after) = (snapshot(tree, before, config)?, snapshot(tree, after, config)?);
        Ok(Self { tree, before, after, differences })
    }

    /// The edits under `folders`. Omits files whose secret values cannot be masked.
    pub(crate) fn source_edits(
        &self,
        folders: &[String],
    ) -> Result<Vec<FileChange>, WorkflowError> {
        let mut found = Vec::new();
        let changed = self.differences.iter().map(|one| &one.path);
        for path in changed.filter(|path| folders.iter().any(|one| is_within(path, one))) {
            let text = |side: &Snapshot<'_>| side.read_text(path).map_err(WorkflowError::general);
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
        let Self { tree, before, after, .. } = self;
        if let Some(gitops) = GitopsTarget::open(target, tree, config, session)? {
            let found = gitops.compare(before.id(), after.id(), session)?;
            return Ok(Some(RenderDiff {
                before: found.before,
                after: found.after,
                unbuilt: None,
            }));
        }
        let job = job_of(target, tree, config);
        if job.has_same_sources(before, after) {
            return Ok(None);
        }
        let folders = || Ok::<_, WorkflowError>([temp_folder(session)?, temp_folder(session)?]);
        let (first, second) = (folders()?, folders()?);
        let (old, new) = with_builder(target, tree, config, session, |builder| {
            let (old, new) = thread::scope(|scope| {
                let old = scope.spawn(|| render_side(builder, before, &first));
                let new = render_side(builder, after, &second);
                (propagate_panic(old.join()), new)
            });
            // The plan of a release has the whole chart, so it does not need the old one.
            let old = if matches!(old, Err(RenderError::Unsupported { .. })) {
                Ok(Manifests::default())
            } else {
                old
            };
            for error in [&new, &old].into_iter().filter_map(|side| side.as_ref().err()) {
                if !error.is_in_sources() || matches!(error, RenderError::Unsupported { .. }) {
                    return Err(builder.render_error(error));
                }
            }
            Ok((old, new))
        })?;
        let (old_builds, new_builds) = (old.is_ok(), new.is_ok());
        let reason = match (&old, &new) {
            (_, Err(error)) if error.hint().is_empty() => Some(error.to_string()),
            (_, Err(error)) => Some(format!("{error} ({})", error.hint())),
            (Err(error), _) => Some(format!("before this change, {error}")),
            _ => None,
        };
        let mut sides = RenderDiff {
            before: old.unwrap_or_default(),
            after: new.unwrap_or_default(),
            unbuilt: None,
        };
        sides
            .before
            .sources
            .extend(job.readable_paths(before).into_iter().chain(job.readable_paths(after)));
        let Some(reason) = reason else { return Ok(Some(sides)) };

        let mut read = self.changed_sources(&sides);
        read.retain(|one| tree.is_source(&one.path, config));
        if !old_builds && !new_builds {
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
        if is_folder || !new_builds {
            let added = text.add_objects(&sides.changes()?, target.rendering.namespace);
            added.map_err(|message| WorkflowError::new(Code::Error, message))?;
            sides.before.files.clear();
            sides.after.files.clear();
        }
        text.add_source_objects(target.rendering.namespace);
        Ok(Some(RenderDiff { unbuilt: Some(text), ..sides }))
    }

    /// The changed files that either side could read.
    fn changed_sources(&self, sides: &RenderDiff) -> Vec<Difference> {
        let sources: BTreeSet<&Path> = sides.sources().map(Path::new).collect();
        let is_read =
            |one: &&Difference| Path::new(&one.path).ancestors().any(|path| sources.contains(path));
        self.differences.iter().filter(is_read).cloned().collect()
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
