//! Plans what an answer was resolved to, checks that the plan does what the answer says, and
//! writes it.

use countersign_change::proposal::{Source, patch_between};
use countersign_commands::Session;
use countersign_commands::plan::{
    PlanOutcome, PlanRequest, PlanSource, PlanningContext, StackRequest, edits, input,
    plan_from_input, write,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::{Change, FileChange};
use countersign_manifest::document::operation::{Consent, Patch, ResourceRef};
use countersign_manifest::document::proposal::{Intent, Proposal};
use countersign_manifest::{object, subset};
use countersign_plan::Plan;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::command::StackCommand;
use countersign_snippets::edit::loss::Loss;
use serde_json::{Map, Value, json};

use super::deploy::{Deployment, DeploymentKind};
use super::objects::PendingObject;
use super::overlay::EDIT_SOURCES;
use super::resolved::Resolved;
use super::{omissions, private_copy, work_tree};

pub(super) fn plan(
    resolved: Resolved,
    planning: PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<PlanOutcome, WorkflowError> {
    let Resolved {
        edits,
        built_from,
        other_edits,
        objects,
        has_only_objects,
        deployment,
        subject,
        intent,
        input,
    } = resolved;
    let name = edits::branch_label(
        subject.rsplit('/').next().and_then(|name| name.split('.').next()).unwrap_or_default(),
    );
    let name = name.map_or_else(|| "change".to_owned(), |name| name.to_string());
    let place = deployment
        .as_ref()
        .map(|one| &one.place)
        .or(objects.first().map(|one| &one.place))
        .filter(|_| edits.is_empty());
    let outer = planning.args;
    let intent = input::masked_intent(intent, session);
    let request =
        Some(outer.intent.request.clone()).filter(|own| !own.is_empty()).unwrap_or(intent.request);
    let mut args = PlanRequest {
        env: place.map(|place| place.0.clone()).or_else(|| outer.env.clone()),
        target: place.map(|place| place.1.clone()).or_else(|| outer.target.clone()),
        intent: Intent { request, summary: intent.summary },
        ..outer.clone()
    };
    // A name that a person typed stays. A model's never replaces a plan that was decided on.
    let chosen = args.name.take_if(|_| outer.agent.as_ref().is_some_and(|agent| agent.chose_name));
    let mut taken = write::names_in_use(&planning.root, chosen.is_none());
    // Nothing is written then, so no name is in the way.
    taken.retain(|_| !outer.locked);
    let name = chosen.as_ref().map_or(name, ToString::to_string);
    let (module, kind) = match deployment {
        Some(Deployment { place, kind: DeploymentKind::Module(options), .. }) => {
            (Some((place, options)), None)
        }
        other => (None, other.map(|one| one.kind)),
    };
    let has_files = !edits.is_empty() || module.is_some();
    if (kind.is_some() || module.is_some()) && !objects.is_empty()
        || (has_files && matches!(kind, Some(DeploymentKind::Stack(..))))
    {
        return Err(WorkflowError::new(Code::Error, "the answer changes targets of several kinds")
            .hint("plan each part by itself"));
    }
    let free = args.name.clone().or_else(|| {
        write::available_name(&planning.root, &name, |one| taken.contains(one.as_str()))
    });
    // Options of a module's run, such as `-replace`, are in no file, so only the copy can plan them.
    let plans_work_tree =
        outer.agent.is_some() && outer.edits_work_tree && has_files && module.is_none();
    let (planning, plans) = match kind {
        _ if has_files => {
            if chosen.is_some() {
                args.name.clone_from(&free);
            }
            if plans_work_tree && objects.is_empty() {
                // The edits must build in every target that they reach.
                args.env = None;
                args.target = None;
            }
            let planning = PlanningContext { args: &args, ..planning };
            let module = module.map(|((env, target), options)| {
                let args = PlanRequest {
                    env: Some(env),
                    target: Some(target),
                    name: free,
                    ..args.clone()
                };
                let mut proposal =
                    parse(vec![json!({"module": options})], &args, &planning, session)?;
                let target =
                    planning.trusted.config.target(&proposal.environment, &proposal.target);
                let added = proposal.operations.iter_mut().try_for_each(|one| {
                    target.iter().try_for_each(|own| own.add_configured_values(&mut one.action))
                });
                added.map(|()| proposal).map_err(|message| WorkflowError::new(Code::Error, message))
            });
            let project = planning.project.clone();
            let on_module_error = |error| {
                deliver_unplanned(
                    error,
                    &[edits.as_slice(), &other_edits].concat(),
                    &project,
                    &args,
                )
            };
            let asked = private_copy::Request {
                on_module_error: &on_module_error,
                edits: &edits,
                built_from: &built_from,
                module: module.transpose()?,
                skips_modules: plans_work_tree,
                name: &name,
                taken,
            };
            let (planning, plans) = private_copy::plan(asked, planning, session)?;
            ensure_built_as_asked(&objects, &plans, has_only_objects)?;
            (planning, plans)
        }
        Some(DeploymentKind::Files) => {
            let args = PlanRequest { source: PlanSource::Edits, name: free, ..args.clone() };
            return PlanningContext { args: &args, ..planning }.plan_deployment(session);
        }
        Some(DeploymentKind::Stack(command, template)) => {
            let source;
            (args.source, source) = stack_input(command, template);
            args.name = free;
            let planning = PlanningContext { args: &args, ..planning };
            let read = input::read_proposal(vec![source], args.name.clone(), &planning, session)?;
            let (plan, notes, _) = plan_from_input(&planning, read, session)?;
            (planning, vec![(plan, notes)])
        }
        Some(DeploymentKind::Module(_)) | None => {
            args.name = free;
            let planning = PlanningContext { args: &args, ..planning };
            let planned = plan_objects(&objects, &planning, session)?;
            (planning, planned.into_iter().collect())
        }
    };
    plans.iter().try_for_each(|(plan, _)| planning.ensure_will_apply(plan))?;
    if outer.edits_work_tree && has_files {
        let checked =
            plans.iter().try_for_each(|(plan, _)| PlanningContext::refuse_apply_errors(plan));
        checked.map_err(|error| {
            error
                .hint("no file was edited; without `--edit`, the change is planned with its errors")
        })?;
    }
    if plans_work_tree {
        return work_tree::write_and_plan(&[edits, other_edits].concat(), planning, session);
    }
    let mut done = PlanOutcome { from_edits: plans.len() > 1, ..PlanOutcome::default() };
    if plans.is_empty() {
        return deliver_without_effect(&edits, &planning, session).map(|()| done);
    }
    for (plan, notes) in plans {
        planning.finish(plan, &notes, input, &mut done, session)?;
    }
    deliver_edits(&edits, &other_edits, &planning, &mut done, session)?;
    Ok(done)
}

/// Edits that build the same objects, such as a tidier kustomization, need no plan.
fn deliver_without_effect(
    edits: &[FileChange],
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let args = planning.args;
    if args.edits_work_tree && !args.locked && !edits.is_empty() {
        write::write_edits(&planning.project, edits)?;
        session.warn("The edits are in the work tree. They change nothing in any target, so there is no plan.");
        return Ok(());
    }
    let error = WorkflowError::new(Code::Error, "the answer changes nothing in any target")
        .hint("check that a target reads the files and values that it edits");
    if edits.is_empty() || args.agent.is_some() {
        return Err(error);
    }
    Err(error.hint("if it only tidies files, --edit writes its edits, and they need no plan"))
}

/// Writing the edits of a module needs no credentials, so `--edit` does it even if the sandbox cannot
/// plan them. A person can then read them, and plan them with their own access.
fn deliver_unplanned(
    error: WorkflowError,
    edits: &[FileChange],
    project: &std::path::Path,
    args: &PlanRequest,
) -> WorkflowError {
    if edits.is_empty() || args.agent.is_some() || error.code() == Code::Interrupted {
        return error;
    }
    if !args.edits_work_tree {
        return error.hint(
            "to read the edits and plan them yourself, write them to the work tree with --edit",
        );
    }
    match write::write_edits(project, edits) {
        Ok(()) => error.hint(
            "the edits are in the work tree; read them (`git diff`), then run `countersign plan`, which uses no sandbox",
        ),
        Err(unwritten) => unwritten,
    }
}

/// Puts the edits into the work tree if that is asked for, and otherwise beside each plan that does
/// not write them when it is applied.
fn deliver_edits(
    edits: &[FileChange],
    others: &[FileChange],
    planning: &PlanningContext<'_>,
    done: &mut PlanOutcome,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let all = [edits, others].concat();
    if all.is_empty() || planning.args.locked {
        return Ok(());
    }
    if planning.args.edits_work_tree {
        write::write_edits(&planning.project, &all)?;
        session.note("The edits are in the work tree.");
        return Ok(());
    }
    let writes_files = |plan: &Plan| {
        let Proposal { environment, target, .. } = &plan.document().proposal;
        planning
            .trusted
            .config
            .target(environment, target)
            .ok()
            .and_then(|one| one.as_directory())
            .is_some_and(|folder| folder.render.is_none())
    };
    let waiting: Vec<_> =
        done.plans.iter().filter(|one| !others.is_empty() || !writes_files(&one.plan)).collect();
    waiting.iter().try_for_each(|one| write::write_patch(&planning.root, &one.plan, &all))?;
    if let Some(first) = waiting.first() {
        let name = &first.plan.document().proposal.name;
        session.warn(&format!("The work tree is unchanged. Before the plan is approved, run this in the project and commit the result: git apply plans/{name}/{}", write::EDITS_FILE));
        let masked = |file: &FileChange| {
            countersign_manifest::secret_values::mask_edit(
                file.before.as_deref(),
                file.after.as_deref(),
            )
            .ok()
        };
        done.sources = all
            .iter()
            .filter_map(|file| {
                masked(file).map(|(before, after)| FileChange {
                    path: file.path.clone(),
                    before,
                    after,
                })
            })
            .collect();
    }
    Ok(())
}

fn stack_input(command: StackCommand, template: Option<String>) -> (PlanSource, Source) {
    let StackCommand { name, template: file, parameters, tags, capabilities, .. } = command;
    let Some(text) = template else {
        return (
            PlanSource::DeleteStack(name.clone()),
            countersign_commands::plan::template::deletion_proposal(&name),
        );
    };
    let [parameters, tags] = [parameters, tags]
        .map(|all| all.into_iter().map(|(key, value)| format!("{key}={value}")).collect());
    let source = Source { name: file.unwrap_or_default(), bytes: text.into_bytes() };
    (
        PlanSource::Stack(StackRequest { name, files: Vec::new(), parameters, tags, capabilities }),
        source,
    )
}

/// Gives operations the checks of a handwritten Proposal.
fn parse(
    operations: Vec<Value>,
    args: &PlanRequest,
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<Proposal, WorkflowError> {
    let document = json!({"apiVersion": "countersign/v1", "kind": "Proposal", "intent": args.intent, "operations": operations});
    let source =
        Source { name: "the translation".to_owned(), bytes: document.to_string().into_bytes() };
    let name: Option<Label> = args.name.clone();
    input::parse(&[source], name, args, planning, session).map(|(read, _)| read.proposal)
}

pub(super) fn operation(object: &PendingObject) -> Option<Value> {
    let ResourceRef { api_version, kind, namespace, name } = &object.found.resource;
    let mut resource = json!({"apiVersion": api_version, "kind": kind, "name": name});
    json_patch::merge(
        &mut resource,
        &json!({"namespace": Some(namespace).filter(|own| !own.is_empty())}),
    );
    if object.after.is_null() {
        json_patch::merge(&mut resource, &json!({"propagation": object.propagation}));
        return (!object.found.value.is_null()).then(|| json!({"delete": resource}));
    }
    if object.is_manifest {
        return Some(json!({"apply": object.after}));
    }
    let (form, patch) = match patch_between(&object.found.value, &object.after) {
        Patch::Merge(patch) => ("merge", patch),
        Patch::Operations(steps) => ("operations", steps),
    };
    Some(
        json!({"patch": Map::from_iter([("resource".to_owned(), resource), (form.to_owned(), patch)])}),
    )
}

fn plan_objects(
    objects: &[PendingObject],
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<Option<(Plan, Vec<String>)>, WorkflowError> {
    let operations: Vec<Value> = objects.iter().filter_map(operation).collect();
    if operations.is_empty() {
        return Ok(None);
    }
    let mut proposal = parse(operations, planning.args, planning, session)?;
    let plan = |proposal: &Proposal, session: &mut Session<'_>| {
        let read = input::ReadProposal::checked(proposal.clone());
        plan_from_input(planning, read, session).map(|(plan, notes, _)| (plan, notes))
    };
    let mut planned = plan(&proposal, session)?;
    // `kubectl` takes fields from other managers without asking. The plan shows that instead.
    let conflicts = |change: &&Change| change.preview.because.as_str().starts_with("conflict: ");
    let blocked: Vec<Label> = planned
        .0
        .document()
        .effect
        .changes
        .iter()
        .filter(conflicts)
        .map(|change| change.operation.clone())
        .collect();
    if !blocked.is_empty() {
        proposal
            .operations
            .iter_mut()
            .filter(|one| blocked.contains(&one.id))
            .for_each(|one| one.force = Consent::Allowed);
        planned = plan(&proposal, session)?;
    }
    let changes = &planned.0.document().effect.changes;
    match omissions::settle_after_dry_run(objects, changes, planning.args, session)? {
        Some(settled) => plan_objects(&settled, planning, session),
        None => Ok(Some(planned)),
    }
}

/// Refuses an edit of an overlay that does more or less than the commands that it stands for.
/// `is_all` says that the answer has no edits of its own.
fn ensure_built_as_asked(
    objects: &[PendingObject],
    plans: &[(Plan, Vec<String>)],
    is_all: bool,
) -> Result<(), WorkflowError> {
    let Some(first) = objects.iter().find(|one| one.after != one.found.value) else {
        return Ok(());
    };
    let own = plans.iter().map(|(plan, _)| plan.document()).filter(|plan| {
        (&plan.proposal.environment, &plan.proposal.target) == (&first.place.0, &first.place.1)
    });
    let changes: Vec<&Change> = own
        .flat_map(|plan| &plan.effect.changes)
        .filter(|change| change.before != change.after)
        .collect();
    let refuse = |why: String| {
        Err(WorkflowError::new(Code::Error, "the change cannot be made by a patch in the overlay")
            .because(why)
            .hint(EDIT_SOURCES))
    };
    // The overlay may rename an object and add labels to it.
    let content = |value: &Value| {
        let mut value = value.clone();
        json_patch::merge(&mut value, &json!({"metadata": {"name": null}}));
        value
    };
    let realizes = |object: &PendingObject, change: &Change| {
        let (asked, got) = (content(&object.after), content(&change.after));
        change.resource.kind == object.found.resource.kind
            && match object.after.is_null() {
                true => change.after.is_null() && change.id == object.found.resource.id(),
                false => {
                    subset::missing(&asked, &got).is_empty()
                        && (object.is_manifest
                            || !is_all
                            || Loss::between(&got, &asked).paths.is_empty())
                }
            }
    };
    for object in objects.iter().filter(|one| {
        one.after != one.found.value && (is_all || one.found.value.is_null() || one.after.is_null())
    }) {
        if !changes.iter().any(|change| realizes(object, change)) {
            return refuse(format!(
                "{} would be rendered otherwise than asked",
                object::display_id(&object.found.resource.id())
            ));
        }
    }
    // A new hash in the name of a ConfigMap changes its users too.
    let renames = objects.iter().any(|one| one.found.resource.kind == "ConfigMap");
    match changes
        .iter()
        .find(|change| is_all && !renames && !objects.iter().any(|one| realizes(one, change)))
    {
        Some(other) => refuse(format!("{} would change too", object::display_id(&other.id))),
        None => Ok(()),
    }
}
