//! Turns a rendered chart into the operations that Helm would perform. Compare Helm,
//! `pkg/action/{install,upgrade,uninstall,hooks}.go`.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_manifest::document::json::walk_mut;
use countersign_manifest::document::operation::{Action, Consent, Operation, ResourceRef};
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::tracking::{Hook, HookPhase, Release, ReleaseAction};
use countersign_manifest::path::FieldPath;
use countersign_manifest::{bookkeeping, object};
use countersign_project::config::Limits;
use countersign_render::{Chart, ChartHook};
use serde_json::{Value, json};

use super::annotations::apply_annotations;
use super::objects::operations_proposal;
use super::{ProposalMetadata, RequestError};

/// The name under which Helm's own command owns fields.
pub const HELM_MANAGER: &str = "helm";

/// Gives an object its namespace, or takes it away.
pub(super) type Placement<'p> = &'p dyn Fn(ResourceRef) -> ResourceRef;

/// The proposal that installs, upgrades or uninstalls a chart. `deletions` are the operations for
/// the objects that leave the release.
///
/// # Errors
/// [`RequestError::Objects`].
pub fn release_proposal(
    names: ProposalMetadata,
    (chart, release): (&Chart, Release),
    deletions: Vec<Operation>,
    place: Placement<'_>,
    limits: &Limits,
) -> Result<Proposal, RequestError> {
    let stays = release.action != ReleaseAction::Uninstall;
    let is_skipped = |crd: &Value| {
        ResourceRef::from_object(crd).is_some_and(|one| release.skipped_crds.contains(&one.name))
    };
    let crds = chart.crds.iter().filter(|crd| stays && !is_skipped(crd));
    let mut bodies: Vec<(Value, Option<Hook>)> =
        crds.map(|crd| (to_body(crd, place), None)).collect();
    let crd_count = bodies.len();
    let hooks = chart
        .hooks
        .iter()
        .map(|one| Ok((to_body(&one.object, place), Some(hook_of(one, release.action)?))));
    let (pre, post): (Vec<_>, Vec<_>) = hooks
        .collect::<Result<Vec<_>, RequestError>>()?
        .into_iter()
        .partition(|(_, hook)| hook.as_ref().is_some_and(|hook| hook.phase == HookPhase::Pre));
    let objects = chart.objects.iter().filter(|_| stays);
    let (first_object, post_count) = (crd_count + pre.len(), post.len());
    bodies.extend(pre);
    bodies.extend(objects.map(|one| (with_ownership(to_body(one, place), &release), None)));
    bodies.extend(post);
    check_distinct(&bodies)?;

    let applies: Vec<Value> = bodies.iter().map(|(body, _)| json!({"apply": body})).collect();
    let mut proposal = match applies.is_empty() {
        true => names.proposal(Vec::new()),
        false => operations_proposal(names, applies, limits)?,
    };
    apply_annotations(&mut proposal.operations, bodies.iter().map(|(body, _)| body))?;
    let in_place = chart.hooks.iter().filter(|hook| hook.is_updated_in_place());
    let in_place: Vec<Value> = in_place.map(|hook| to_body(&hook.object, place)).collect();
    for (operation, (body, hook)) in proposal.operations.iter_mut().zip(bodies) {
        operation.succeeds = vec![HELM_MANAGER.to_owned()];
        if hook.is_some() {
            let kind = operation.action.resource().map(|one| one.kind).unwrap_or_default();
            operation.wait.ready =
                matches!(kind.as_str(), "Job" | "Pod" | "CustomResourceDefinition");
            let is_created_again = kind != "CustomResourceDefinition" && !in_place.contains(&body);
            operation.replace = if is_created_again { Consent::Allowed } else { Consent::Refused };
            operation.hook = hook;
        }
    }
    let first_post = proposal.operations.len().saturating_sub(post_count);
    proposal.operations.splice(first_post..first_post, deletions);
    let ids: Vec<Label> = proposal.operations.iter().map(|one| one.id.clone()).collect();
    for (at, operation) in proposal.operations.iter_mut().enumerate().skip(crd_count) {
        let earlier = if operation.hook.is_some() { 0..at } else { crd_count..first_object };
        operation.depends_on.extend(ids.get(earlier).unwrap_or_default().iter().cloned());
        operation.depends_on.sort();
        operation.depends_on.dedup();
    }
    proposal.tracking.release = Some(release);
    Ok(proposal)
}

/// Whether a plan installs, upgrades or uninstalls this chart. What it deletes follows from the record
/// of its target, not from the chart.
pub fn is_release_of(proposal: &Proposal, chart: &Chart, limits: &Limits) -> bool {
    let Some(release) = proposal.tracking.release.clone() else { return false };
    let namespace = release.namespace.to_string();
    let place = |mut resource: ResourceRef| {
        if object::is_cluster_scoped(resource.group(), &resource.kind) == Some(true) {
            resource.namespace.clear();
        } else if resource.namespace.is_empty() {
            resource.namespace.clone_from(&namespace);
        }
        resource
    };
    let names = ProposalMetadata::from_proposal(proposal);
    let planned = proposal.operations.iter().filter(|one| !matches!(one.action, Action::Delete(_)));
    release_proposal(names, (chart, release), Vec::new(), &place, limits).is_ok_and(|asked| {
        super::objects::has_operations(&asked.operations, planned, &BTreeSet::new())
    })
}

fn hook_of(hook: &ChartHook, action: ReleaseAction) -> Result<Hook, RequestError> {
    let [pre, post] =
        [HookPhase::Pre, HookPhase::Post].map(|phase| hook.events.contains(&action.event(phase)));
    let (kind, name) =
        ResourceRef::from_object(&hook.object).map(|one| (one.kind, one.name)).unwrap_or_default();
    if pre && post && matches!(kind.as_str(), "Job" | "Pod") {
        return Err(RequestError::Objects(format!(
            "the hook {kind} {name} would run twice, before and after the release, which is not supported; make it two hooks with different names"
        )));
    }
    // Helm never deletes a definition, because that would delete all its objects.
    let has =
        |policy: &str| hook.delete_policies.contains(policy) && kind != "CustomResourceDefinition";
    Ok(Hook {
        phase: if pre { HookPhase::Pre } else { HookPhase::Post },
        until: if post { HookPhase::Post } else { HookPhase::Pre },
        delete_on_success: has("hook-succeeded"),
        // Nothing waits for such an object, so it cannot fail.
        delete_on_failure: has("hook-failed") && !hook.is_updated_in_place(),
    })
}

fn check_distinct(bodies: &[(Value, Option<Hook>)]) -> Result<(), RequestError> {
    let mut seen = BTreeSet::new();
    let mut ids = bodies.iter().filter_map(|(body, _)| Some(ResourceRef::from_object(body)?.id()));
    match ids.find(|id| !seen.insert(id.clone())) {
        None => Ok(()),
        Some(id) => Err(RequestError::Objects(format!(
            "the chart has {} twice, also counting the hooks that run, which is not supported; rename one",
            object::display_id(&id)
        ))),
    }
}

/// An object without what the API server ignores in a request from Helm.
fn to_body(object: &Value, place: Placement<'_>) -> Value {
    let mut body = object.clone();
    remove_nulls(&mut body);
    bookkeeping::remove_all(&mut body);
    let namespace =
        ResourceRef::from_object(&body).map(|named| place(named).namespace).unwrap_or_default();
    if let Some(metadata) = body.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("namespace");
        metadata
            .extend((!namespace.is_empty()).then(|| ("namespace".to_owned(), namespace.into())));
    }
    body
}

fn remove_nulls(value: &mut Value) {
    walk_mut(value, |inner| {
        if let Value::Object(members) = inner {
            members.retain(|_, member| !member.is_null());
        }
    });
}

/// Adds the label and annotations by which Helm knows its objects.
fn with_ownership(mut body: Value, release: &Release) -> Value {
    for (map, key, value) in [
        ("labels", "app.kubernetes.io/managed-by", "Helm"),
        ("annotations", "meta.helm.sh/release-name", &release.name),
        ("annotations", "meta.helm.sh/release-namespace", release.namespace.as_str()),
    ] {
        FieldPath::of(["metadata", map, key]).set(Some(value.into()), &Value::Null, &mut body);
    }
    body
}
