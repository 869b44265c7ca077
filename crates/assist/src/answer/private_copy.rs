//! Plans edits on a private copy of the work tree, as if they were a pull request against it. The
//! rules are those of the real project, and root modules run only in the sandbox.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use countersign_change::request::ModuleChange;
use countersign_change::request::ProposalMetadata;
use countersign_commands::Session;
use countersign_commands::evidence::module_files;
use countersign_commands::evidence::project_files::{GIT_TIMEOUT, ProjectFiles, unignored_files};
use countersign_commands::ledger::open::git_environment;
use countersign_commands::plan::edits::EditsToPlan;
use countersign_commands::plan::planner::{Part, Planned, Recipient};
use countersign_commands::plan::{PlanRequest, PlanSource, PlanningContext, edits, write};
use countersign_commands::session::{checkout, external_access};
use countersign_commands::targets::reader;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::kustomization::is_within;
use countersign_plan::Plan;
use countersign_project::config::Config;
use countersign_project::files::Scratch;
use countersign_project::git::{ObjectId, Repository};
use countersign_project::workflow_error::WorkflowError;

use super::unread;

/// A copy with two commits: the work tree as it is, and the edits.
struct PrivateCopy {
    _folder: Scratch,
    project: PathBuf,
    base: ObjectId,
}

impl PrivateCopy {
    fn create(
        edits: &[FileChange],
        config: &Config,
        session: &mut Session<'_>,
    ) -> Result<Self, WorkflowError> {
        session.progress("copying the files");
        let (files, folder) =
            (ProjectFiles::list(config, session)?, checkout::temp_folder("copy", session)?);
        let plans = format!("{}plans", files.prefix);
        files
            .listed
            .iter()
            .filter(|path| !is_within(path, &plans))
            .try_for_each(|path| copy(&files.top, path, &folder))?;
        let repository =
            Repository::create_in(folder.path(), git_environment(GIT_TIMEOUT, session))?;
        let base = repository.commit_everything()?;
        let project = folder.path().join(&files.prefix).components().collect::<PathBuf>();
        write::write_edits(&project, edits)?;
        repository.commit_everything()?;
        // What is copied from here on is no source of a build, however the project ignores it.
        let info = repository.common_folder().join("info");
        fs::create_dir_all(&info)
            .and_then(|()| fs::write(info.join("exclude"), "*\n"))
            .map_err(WorkflowError::general)?;
        let targets = reader::selected(config, None, None);
        // The record of a cluster is completed from the plans that its receipts name.
        if targets.iter().any(|one| one.2.as_cluster().is_some()) {
            copy(&files.top, &plans, &folder)?;
        }
        // A module also needs its local state and the files that its target names. They stay uncommitted.
        for (.., target) in targets {
            let Some(module) = target.as_module() else { continue };
            let own = fs::read_dir(files.top.join(&files.prefix).join(module.path.as_str()))
                .into_iter()
                .flatten()
                .flatten();
            let own = own
                .filter_map(|entry| entry.file_name().into_string().ok())
                .filter(|name| name.contains(".tfstate") || name.contains(".tfvars"));
            let configured = module.backend.get("path").cloned();
            let named = module.named_files().map(ToString::to_string).chain(
                own.chain(configured).filter_map(|name| {
                    countersign_manifest::kustomization::resolve(&module.path.prefix(), &name)
                }),
            );
            let is_new = |path: &String| !edits.iter().any(|file| file.path == *path);
            named.filter(is_new).try_for_each(|path| {
                copy(&files.top, &format!("{}{path}", files.prefix), &folder)
            })?;
        }
        Ok(Self { _folder: folder, project, base })
    }
}

/// Copies a file, a symlink, or a folder such as a submodule, unless the copy has it already.
fn copy(top: &Path, path: &str, to: &Scratch) -> Result<(), WorkflowError> {
    let (from, whole) = (top.join(path), to.path().join(path));
    let is_linked =
        Path::new(path).ancestors().skip(1).any(|above| to.path().join(above).is_symlink());
    let Some(found) = from.symlink_metadata().ok().filter(|_| !is_linked) else { return Ok(()) };
    if found.is_dir() {
        return unignored_files(&from).iter().try_for_each(|inner| {
            copy(top, &format!("{}/{inner}", path.trim_end_matches('/')), to)
        });
    }
    if whole.symlink_metadata().is_ok() {
        return Ok(());
    }
    if found.is_symlink() {
        return to
            .symlink(path, &fs::read_link(&from).map_err(WorkflowError::general)?.to_string_lossy())
            .map_err(WorkflowError::general);
    }
    if found.is_file() {
        whole
            .parent()
            .map_or(Ok(()), fs::create_dir_all)
            .and_then(|()| fs::copy(&from, &whole))
            .map_err(WorkflowError::general)?;
    }
    Ok(())
}

/// Plans, each with its notes.
type Plans = Vec<(Plan, Vec<String>)>;

/// What is planned on the copy.
pub(super) struct Request<'r> {
    pub(super) edits: &'r [FileChange],
    /// The files that Kustomize or Helm is known to read.
    pub(super) built_from: &'r BTreeSet<String>,
    /// The plan of a module that a command runs.
    pub(super) module: Option<Proposal>,
    /// Whether root modules are only checked, because they are planned afterwards.
    pub(super) skips_modules: bool,
    /// The name that plans start with, and the names that they must not have.
    pub(super) name: &'r str,
    pub(super) taken: BTreeSet<String>,
    /// Completes the error if the edits are allowed, but a module cannot be planned with them.
    pub(super) on_module_error: &'r dyn Fn(WorkflowError) -> WorkflowError,
}

/// Plans every target that the edits affect. Returns the context, and the plans with their notes.
pub(super) fn plan<'p>(
    asked: Request<'_>,
    planning: PlanningContext<'p>,
    session: &mut Session<'_>,
) -> Result<(PlanningContext<'p>, Plans), WorkflowError> {
    let targets = reader::selected(&planning.trusted.config, None, None);
    // In the copy, the configuration counts as trusted.
    if targets.iter().any(|one| one.2.as_directory().is_none_or(|folder| folder.render.is_some())) {
        external_access::ensure_confirmed(&planning.trusted.config, session)?;
    }
    let copy = PrivateCopy::create(asked.edits, &planning.trusted.config, session)?;
    let context = Arc::new(
        session
            .with_trusted_folder(&session.trusted_folder(false)?)
            .in_folder(copy.project.clone()),
    );
    let (outer_args, project, config) =
        (planning.args, planning.project.clone(), planning.trusted.config.clone());
    context.with_cache(|known| known.copied_from = Some(project.clone()));
    let args = PlanRequest {
        source: PlanSource::Edits,
        base: Some(copy.base.to_string()),
        ..outer_args.clone()
    };
    let mut inner = PlanningContext { args: &args, project: copy.project.clone(), ..planning };
    keep_mirrors(&mut inner.trusted.config, &project);
    let plans = plan_copy(asked, &inner, &mut Session::new(&context, session.user()))?;
    // The planner's statement names the renderer.
    let builds = context.with_cache(|known| std::mem::take(&mut known.builds));
    session.with_cache(|known| known.builds.extend(builds));
    let PlanningContext { root, mut trusted, planner, .. } = inner;
    trusted.config = config;
    Ok((
        PlanningContext { args: outer_args, project, root, trusted, planner, earlier: Vec::new() },
        plans,
    ))
}

/// Points at the project's mirrors of providers, which are too large to copy.
fn keep_mirrors(config: &mut Config, project: &Path) {
    for target in config.environments.values_mut().flat_map(|one| one.targets.values_mut()) {
        if let Some(module) = target.as_module_mut()
            && let Some(place) =
                module.providers.as_mut().filter(|place| Path::new(place).is_relative())
            && let (Ok(real), Ok(own)) =
                (project.join(&place).canonicalize(), project.canonicalize())
            && real == own.join(&place)
        {
            *place = real.to_string_lossy().into_owned();
        }
    }
}

fn plan_copy(
    asked: Request<'_>,
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<Plans, WorkflowError> {
    let (args, config) = (planning.args, &planning.trusted.config);
    let mut found = edits::find(planning, session)?.with_branch(asked.name);
    found.taken = asked.taken;
    if let Some(text) = found.unbuilt.first() {
        let fault = WorkflowError::new(
            Code::Error,
            format!("with these edits, target {} cannot be rendered", text.target),
        );
        return Err(fault
            .because(text.reason.clone())
            .hint("correct the edits; a change whose effect is unknown is made by hand"));
    }
    let others = asked.edits.iter().filter(|file| !asked.built_from.contains(&file.path));
    unread::ensure_read(others.collect(), &found, planning, session)?;
    let planner = found.planner(planning);
    let mut collector = Collector { found: &found, planning, plans: Vec::new() };
    planner.plan(&found.targets, &[], &mut collector, session)?;
    session.enable_sandbox();
    let mut modules = planning.edited_module_proposals(asked.name, &found, session)?;
    if let Some(own) = asked.module {
        modules.retain(|one| (&one.environment, &one.target) != (&own.environment, &own.target));
        modules.push(own);
    }
    if let ([only], Some(name), true) =
        (modules.as_mut_slice(), &args.name, collector.plans.is_empty())
    {
        only.name = name.clone();
    }
    if !modules.is_empty() && args.agent.as_ref().is_some_and(|agent| !agent.may_run_modules) {
        return Err(WorkflowError::new(Code::NotApplyable, "planning this edit runs a model's code with the credentials of the root module")
            .because("as in a pull request, a person must allow that, and it runs in a sandbox")
            .hint("start `countersign mcp` or `countersign ask` with `--sandbox`, or read the answer and run `countersign plan -f FILE`"));
    }
    let is_deleted = |module: &ModuleChange| {
        let target = config.target(&module.text.environment, &module.text.target);
        target.is_ok_and(|target| module_files::is_deleted(target, &planning.project))
    };
    if found.changes.modules.iter().any(is_deleted) {
        return Err(WorkflowError::new(Code::Error, "these edits delete a root module")
            .hint("plan `tofu destroy` first"));
    }
    if asked.skips_modules {
        return Ok(collector.plans);
    }
    planning.add_module_sources(&mut modules, &found)?;
    for planned in planning.plan_in_parallel(modules, session).map_err(asked.on_module_error)? {
        let (plan, notes, _) = planned.map_err(asked.on_module_error)?;
        collector.plans.push((plan, notes));
    }
    // An answer that changes no target is a mistake, and gets no plan of its edits alone.
    if !collector.plans.is_empty() {
        planner.plan(&[], &found.other_files, &mut collector, session)?;
    }
    Ok(collector.plans)
}

/// Keeps the plans of the copy in memory.
struct Collector<'c> {
    found: &'c EditsToPlan,
    planning: &'c PlanningContext<'c>,
    plans: Plans,
}

impl Recipient for Collector<'_> {
    fn name(
        &mut self,
        part: Part<'_>,
        _: &mut Session<'_>,
    ) -> Result<Option<ProposalMetadata>, WorkflowError> {
        self.found.metadata_of(part, false, self.planning).map(Some)
    }

    fn receive(
        &mut self,
        _: Part<'_>,
        planned: Result<Option<Planned>, WorkflowError>,
        _: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        if let Some(planned) = planned? {
            let Planned { plan, notes, .. } = planned.accepted()?;
            self.plans.push((plan, notes));
        }
        Ok(())
    }
}
