//! Computes how work tree edits or a pull request change manifests rendered by Kustomize or Helm.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use super::{Session, WorkflowError, checkout, external_access};
use crate::config::{Config, Rendering};
use crate::document::effect::FileChange;
use crate::document::exit_code::Code;
use crate::document::ids::Label;
use crate::error_chain;
use crate::files::Scratch;
use crate::git::ObjectId;
use crate::manifest::kustomization::is_within;
use crate::manifest::secret_values;
use crate::render::{Job, Manifests, RenderError, Runner, Snapshot};
use crate::request::{ChangedFile, RequestError, WorkTree};

/// How long git may take to list the files.
const PATIENCE: Duration = Duration::from_secs(60);

/// A target whose manifests are rendered.
#[derive(Clone, Copy)]
pub(crate) struct BuiltTarget<'c> {
    pub(crate) environment: &'c Label,
    pub(crate) name: &'c Label,
    pub(crate) rendering: Rendering<'c>,
}

/// The manifests rendered from the work tree.
#[derive(Clone, Debug)]
pub(crate) struct Built {
    /// One file per object, under the target's path.
    pub(crate) folder: Arc<Scratch>,
    /// The renderer and its version.
    pub(crate) program: String,
}

/// The rendered manifests before and after a change.
pub(crate) struct Sides {
    before: Manifests,
    after: Manifests,
}

/// All rendered targets.
pub(crate) fn targets(config: &Config) -> impl Iterator<Item = BuiltTarget<'_>> {
    config.environments.iter().flat_map(|(environment, inner)| {
        inner.targets.iter().filter_map(move |(name, target)| {
            Some(BuiltTarget { environment, name, rendering: target.rendering()? })
        })
    })
}

impl Sides {
    /// The changed files as a plan records them, with placeholders for secret values.
    pub(crate) fn changes(&self) -> Result<Vec<FileChange>, WorkflowError> {
        let masked = |(path, before, after): (&String, Option<&String>, Option<&String>)| {
            let masked =
                secret_values::mask_edit(before.map(String::as_str), after.map(String::as_str));
            let (before, after) = masked.map_err(|source| {
                checkout::fault(&RequestError::Secrets { path: path.clone(), source })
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
            beyond_text: None,
        };
        self.differences().map(file).collect()
    }

    /// Caches the new manifests, which must come from the work tree, to avoid rendering again.
    pub(crate) fn keep(
        &self,
        target: BuiltTarget<'_>,
        of: (&WorkTree, &Config),
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        keep(target, &self.after, of, session).map(drop)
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
    job: Job,
    runner: Runner<'s>,
    target: BuiltTarget<'s>,
}

impl Builder<'_> {
    fn fault(&self, error: &RenderError) -> WorkflowError {
        let message = format!("target {} cannot be built", self.target.name);
        let fault = WorkflowError::new(Code::Error, message).because(error.to_string());
        let fault = error_chain::of(error).into_iter().fold(fault, WorkflowError::because);
        fault.hint(error.hint())
    }
}

/// Calls `work` with the target's builder, after confirming that programs may be run.
fn with<T>(
    target: BuiltTarget<'_>,
    tree: &WorkTree,
    config: &Config,
    session: &mut Session<'_>,
    work: impl FnOnce(&Builder<'_>) -> Result<T, WorkflowError>,
) -> Result<T, WorkflowError> {
    external_access::confirmed(config, session)?;
    session.progress(&format!("building {}", target.name));
    let interrupted = Arc::clone(&session.interrupted);
    let interrupted = move || interrupted.load(Ordering::SeqCst);
    let most = u64::try_from(config.limits.max_tree_bytes).unwrap_or(u64::MAX);
    let environment = &session.environment;
    work(&Builder {
        job: Job::of(&target.rendering, target.name.as_str(), tree.prefix()),
        runner: Runner { environment, most, interrupted: &interrupted },
        target,
    })
}

/// Renders both sides of a change. The new side is rendered twice, because nondeterministic output
/// cannot be approved.
fn sides(
    target: BuiltTarget<'_>,
    (tree, before_files, after_files): (&WorkTree, &Snapshot<'_>, &Snapshot<'_>),
    config: &Config,
    session: &mut Session<'_>,
) -> Result<Sides, WorkflowError> {
    let folders = [scratch(session)?, scratch(session)?, scratch(session)?];
    let [first, second, third] = &folders;
    with(target, tree, config, session, |builder| {
        let Builder { job, runner, .. } = builder;
        let (old, new, again) = thread::scope(|scope| {
            let old = scope.spawn(|| job.run(before_files, first, runner));
            let again = scope.spawn(|| job.run(after_files, third, runner));
            let new = job.run(after_files, second, runner);
            (joined(old.join()), new, joined(again.join()))
        });
        // Treat an old side that fails to render as empty, so that a fix can be planned.
        let before = old.unwrap_or_default();
        if !job.is_there(after_files) {
            return Ok(Sides { before, after: Manifests::default() });
        }
        let after = new.map_err(|error| builder.fault(&error))?;
        let again = again.map_err(|error| builder.fault(&error))?;
        let differs = |path: &&String| after.files.get(*path) != again.files.get(*path);
        match after.files.keys().chain(again.files.keys()).find(differs) {
            Some(path) => Err(builder.fault(&RenderError::Random(path.clone()))),
            None => Ok(Sides { before, after }),
        }
    })
}

fn joined<T>(thread: thread::Result<T>) -> T {
    thread.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn scratch(session: &Session<'_>) -> Result<Scratch, WorkflowError> {
    checkout::scratch("render", session)
}

/// Renders a target from the work tree, at most once per command.
pub(crate) fn of_work_tree(
    target: BuiltTarget<'_>,
    config: &Config,
    session: &mut Session<'_>,
) -> Result<Built, WorkflowError> {
    let key = (target.environment.clone(), target.name.clone());
    if let Some(built) = session.known(|known| known.built.get(&key).cloned()) {
        return Ok(built);
    }
    let tree = checkout::open(PATIENCE, session)?;
    let copies = scratch(session)?;
    let files = work_tree(&tree, session)?;
    let files = snapshot(&tree, &files, config)?;
    let manifests = with(target, &tree, config, session, |builder| {
        let Builder { job, runner, .. } = builder;
        match job.is_there(&files) {
            false => Ok(Manifests::default()),
            true => job.run(&files, &copies, runner).map_err(|error| builder.fault(&error)),
        }
    })?;
    keep(target, &manifests, (&tree, config), session)
}

/// Caches the manifests rendered from the work tree for the rest of the command.
fn keep(
    target: BuiltTarget<'_>,
    manifests: &Manifests,
    (tree, config): (&WorkTree, &Config),
    session: &mut Session<'_>,
) -> Result<Built, WorkflowError> {
    let (empty, folder) = (scratch(session)?, scratch(session)?);
    let program = with(target, tree, config, session, |builder| {
        let program = builder.runner.version(target.rendering.renderer, empty.path());
        program.map_err(|error| builder.fault(&error))
    })?;
    for (path, text) in &manifests.files {
        let path = format!("{}{path}", target.rendering.folder.prefix());
        let put = folder.put(&path, text.as_bytes());
        put.map_err(|error| WorkflowError::of(Code::Error, &error))?;
    }
    let built = Built { folder: Arc::new(folder), program };
    let key = (target.environment.clone(), target.name.clone());
    session.known(|known| known.built.insert(key, built.clone()));
    Ok(built)
}

/// The files of the work tree, as they would be committed.
fn work_tree(tree: &WorkTree, session: &Session<'_>) -> Result<ObjectId, WorkflowError> {
    let found = tree.repository().work_tree(&scratch(session)?);
    found.map_err(|error| checkout::fault(&error.into()))
}

fn snapshot<'t>(
    tree: &'t WorkTree,
    files: &ObjectId,
    config: &Config,
) -> Result<Snapshot<'t>, WorkflowError> {
    let most = u64::try_from(config.limits.max_tree_bytes).unwrap_or(u64::MAX);
    let found = Snapshot::new(tree.repository(), files, most);
    found.map_err(|error| WorkflowError::of(Code::Error, &error).hint(error.hint()))
}

/// The source files before and after a change.
pub(crate) struct Change<'t> {
    tree: &'t WorkTree,
    before: Snapshot<'t>,
    after: Snapshot<'t>,
    /// The files that differ.
    files: Vec<String>,
}

impl<'t> Change<'t> {
    /// What was edited in the work tree since a commit.
    pub(crate) fn of_edits(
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
        let differences = differences.map_err(|error| checkout::fault(&error.into()))?;
        let files = differences.into_iter().map(|one| one.path).collect();
        let (before, after) = (snapshot(tree, before, config)?, snapshot(tree, after, config)?);
        Ok(Self { tree, before, after, files })
    }

    /// The edits under `folders`. Omits files whose secret values cannot be masked.
    pub(crate) fn texts(&self, folders: &[String]) -> Result<Vec<FileChange>, WorkflowError> {
        let mut found = Vec::new();
        for path in self.files.iter().filter(|path| folders.iter().any(|one| is_within(path, one)))
        {
            let text = |side: &Snapshot<'_>| {
                side.text(path).map_err(|error| WorkflowError::of(Code::Error, &error))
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
    pub(crate) fn of(
        &self,
        target: BuiltTarget<'_>,
        config: &Config,
        session: &mut Session<'_>,
    ) -> Result<Option<Sides>, WorkflowError> {
        let Self { tree, before, after, files: _ } = self;
        let job = Job::of(&target.rendering, target.name.as_str(), tree.prefix());
        if job.is_same(before, after) {
            return Ok(None);
        }
        sides(target, (tree, before, after), config, session).map(Some)
    }
}

/// The rendered files that a pull request changes, by target.
pub(crate) fn of_request(
    request: (&WorkTree, &ObjectId, &ObjectId),
    config: &Config,
    session: &mut Session<'_>,
) -> Result<BTreeMap<(Label, Label), Vec<ChangedFile>>, WorkflowError> {
    let mut found = BTreeMap::new();
    if targets(config).next().is_none() {
        return Ok(found);
    }
    let change = Change::new(request, config)?;
    for target in targets(config) {
        let sides = change.of(target, config, session)?;
        let files = sides.map(|sides| sides.files(&target.rendering.folder.prefix()));
        let key = (target.environment.clone(), target.name.clone());
        found.insert(key, files.unwrap_or_default());
    }
    Ok(found)
}
