//! Plans a Helm release in a cluster: decides from the cluster and the record whether it is installed,
//! upgraded or uninstalled, and which objects leave it.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{ProposalMetadata, release_proposal};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Label, ResourceId};
use countersign_gate::observe::Capabilities;
use countersign_ledger::applied::{Group, Record};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::{Action, Consent, ResourceRef};
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::tracking::{Release, ReleaseAction};
use countersign_manifest::kustomization::first_document;
use countersign_manifest::object::display_id;
use countersign_plan::Plan;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::{Chart, MissingSettings, annotation};
use serde_json::Value;

use super::helm_clients::helm_managers;
use super::members::{Members, adopting_release, group_of, is_terminating, uid};
use super::{Cluster, helm_record};
use crate::Session;
use crate::plan::plan_with_replacements;
use crate::plan::{PlanningContext, observe_and_plan};
use crate::session::checkout;
use crate::targets::applied_record;
use crate::targets::release::ChartSource;

/// Whether Helm leaves an object in the cluster when it leaves its release.
pub(crate) fn is_kept(object: &Value) -> bool {
    annotation(object, "helm.sh/resource-policy")
        .is_some_and(|policy| policy.trim().eq_ignore_ascii_case("keep"))
}

impl PlanningContext<'_> {
    /// The plan of the whole chart; `None` if there is nothing to do. `edits` is how the chart's
    /// output changes.
    pub(crate) fn plan_release(
        &self,
        names: ProposalMetadata,
        edits: &[FileChange],
        session: &mut Session<'_>,
    ) -> Result<Option<(Plan, Vec<String>)>, WorkflowError> {
        let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
        let base = tree.base(self.args.base.as_deref())?;
        let (header, files) = (names.proposal(Vec::new()), checkout::snapshot(&tree, session)?);
        let Some(source) =
            ChartSource::open(&header, &base, &files, &self.trusted.config, session)?
        else {
            return Ok(None);
        };
        let (mut proposal, leaving) = self.with_cluster(&header, session, |cluster, session| {
            self.propose_release(&header, (&source, edits), cluster, session)
        })?;
        self.add_options(&mut proposal);
        let hooks: BTreeSet<Label> = proposal
            .operations
            .iter()
            .filter(|one| one.hook.is_some())
            .map(|one| one.id.clone())
            .collect();
        let is_upgrade = proposal
            .tracking
            .release
            .as_ref()
            .is_some_and(|one| one.action == ReleaseAction::Upgrade);
        let observe = |proposal| observe_and_plan(proposal, None, &self.trusted, session);
        let (plan, mut notes) = plan_with_replacements(proposal, &self.trusted.config, observe)?;
        leaving.check_deletions(&plan)?;
        notes.extend(leaving.adoption_notes());
        // Hooks run on every upgrade, so they are no reason for one.
        let only_hooks = plan
            .document()
            .effect
            .changes
            .iter()
            .all(|one| one.actions.is_empty() || hooks.contains(&one.operation));
        let is_asked_for = !edits.is_empty() || (self.args.target.is_some() && !hooks.is_empty());
        let is_idle =
            is_upgrade && only_hooks && !is_asked_for && !self.changes_record(&plan, session);
        Ok((!is_idle).then_some((plan, notes)))
    }

    fn release_namespace(
        &self,
        header: &Proposal,
        configured: Option<&Label>,
    ) -> Result<Label, WorkflowError> {
        if let Some((asked, configured)) = self
            .args
            .namespace
            .as_ref()
            .zip(configured)
            .filter(|(asked, configured)| asked != configured)
        {
            return Err(WorkflowError::new(
                Code::Error,
                format!("the release is in namespace {configured}, not {asked}"),
            )
            .hint(
                "leave --namespace out, or change `namespace` of the target in countersign.toml",
            ));
        }
        let mut earlier = self
            .earlier
            .iter()
            .filter(|one| (&one.environment, &one.target) == (&header.environment, &header.target));
        let earlier = earlier.find_map(|one| Some(&one.tracking.release.as_ref()?.namespace));
        match configured.or(self.args.namespace.as_ref()).or(earlier) {
            Some(namespace) => Ok(namespace.clone()),
            None => Err(WorkflowError::new(
                Code::Error,
                format!(
                    "target {} has several namespaces, and its release needs one",
                    header.target
                ),
            )
            .hint("set `namespace` of the target in countersign.toml, or give --namespace")),
        }
    }

    /// Also returns the members that it deletes.
    fn propose_release(
        &self,
        header: &Proposal,
        (source, edits): (&ChartSource<'_>, &[FileChange]),
        (target, cluster): Cluster<'_>,
        session: &mut Session<'_>,
    ) -> Result<(Proposal, Members), WorkflowError> {
        let namespace = self.release_namespace(header, target.default_namespace())?;
        let group = Group::Release { namespace: namespace.to_string(), name: source.name.clone() };
        let record = applied_record::record_of(
            (&header.environment, &header.target),
            self.sides(),
            session,
        )?;
        session.progress("reading the release");
        let mut capabilities = cluster.capabilities()?;
        let mut members = Members::read(&group, &record, (target, cluster))?;
        let is_recorded = !members.live.is_empty();
        members.give_up_adopted(&group);
        let may_be_helms = !is_recorded && target.namespaces.contains(&namespace);
        let helm = if may_be_helms {
            helm_record::find(cluster, namespace.as_str(), &source.name)?
        } else {
            None
        };
        let mut release = Release {
            name: source.name.clone(),
            namespace: namespace.clone(),
            action: if is_recorded || helm.is_some() {
                ReleaseAction::Upgrade
            } else {
                ReleaseAction::Install
            },
            kube_version: target
                .helm
                .kube_version
                .clone()
                .unwrap_or_else(|| capabilities.version.clone()),
            api_versions: capabilities
                .apis
                .iter()
                .chain(&target.helm.api_versions)
                .cloned()
                .collect(),
            takes_over: None,
            skipped_hooks: BTreeMap::new(),
            skipped_crds: BTreeSet::new(),
            kept: BTreeSet::new(),
        };
        let (guess, mut chart) = (release.clone(), source.render(&release)?);
        add_scopes(&chart, &mut capabilities);
        let place = |resource| capabilities.place(resource, namespace.as_str());
        let named = |objects: &[Value]| {
            objects.iter().filter_map(ResourceRef::from_object).map(place).collect::<Vec<_>>()
        };
        let read = |mut wanted: Vec<ResourceRef>| {
            wanted.retain(|one| target.covers(&one.id()));
            cluster.read(wanted).map_err(WorkflowError::from)
        };
        if !is_recorded {
            // Helm, or an earlier version of Countersign, may have installed it.
            let old = edits
                .iter()
                .filter_map(|file| first_document(file.before.as_ref()?.as_bytes()).ok()?);
            let mut candidates = named(
                &old.filter(|one| annotation(one, "helm.sh/hook").is_none()).collect::<Vec<_>>(),
            );
            candidates.extend(named(&chart.objects));
            candidates.extend(helm.iter().flat_map(|helm| helm.objects.iter().cloned().map(place)));
            let crds: Vec<_> = named(&chart.crds).iter().map(ResourceRef::id).collect();
            for (id, live) in read(candidates)?
                .into_iter()
                .filter(|(id, live)| !is_terminating(live) && !crds.contains(id))
            {
                if is_adoptable(&id, &live, &group, &record)? {
                    members.live.insert(id, live);
                }
            }
            // What an uninstall has kept is no release.
            let installed: Vec<_> = members.live.values().filter(|live| !is_kept(live)).collect();
            release.action =
                if installed.is_empty() { ReleaseAction::Install } else { ReleaseAction::Upgrade };
            let is_helms = installed.iter().any(|live| group.is_named_by(live));
            release.takes_over = is_helms.then(|| helm.as_ref().map_or(0, |helm| helm.revision));
        }
        if source.is_removed {
            release.action = ReleaseAction::Uninstall;
        } else if release.action == ReleaseAction::Install || target.helm.upgrade_crds {
            // Helm creates the definitions before it renders the templates.
            release.api_versions.extend(chart.crds.iter().flat_map(served_apis));
        }
        if (release.action, &release.api_versions) != (guess.action, &guess.api_versions) {
            chart = source.render(&release)?;
        }
        source.ensure_repeatable(&chart, &release)?;
        if source.is_removed && members.live.is_empty() {
            chart.hooks.clear();
        }
        release.skipped_hooks.clone_from(&chart.skipped_hooks);
        if !target.helm.upgrade_crds && !source.is_removed {
            let existing = if release.action == ReleaseAction::Install {
                Some(read(named(&chart.crds))?)
            } else {
                None
            };
            let skipped = named(&chart.crds)
                .into_iter()
                .filter(|crd| existing.as_ref().is_none_or(|all| all.contains_key(&crd.id())));
            release.skipped_crds = skipped.map(|crd| crd.name).collect();
        }
        if !source.is_removed {
            let crds = named(&chart.crds).into_iter();
            let written = crds.filter(|crd| !release.skipped_crds.contains(&crd.name));
            let written = written.chain(chart.resources().map(place));
            let mut missing = MissingSettings::of(&header.target);
            missing.add_scope(written.map(|object| object.id()), target);
            missing.ensure_none().map_err(|error| error.of_target(&header.target))?;
        }
        let objects = if source.is_removed { Vec::new() } else { named(&chart.objects) };
        let new = objects.iter().filter(|one| !members.live.contains_key(&one.id()));
        let mut existing = read(new.cloned().collect())?;
        self.check_ownership(&existing, &group, &record)?;
        // What is taken from another release by force keeps the fields of that release's client.
        existing.retain(|_, live| group.is_named_by(live));
        let in_place = chart.hooks.iter().filter(|hook| hook.is_updated_in_place());
        existing
            .extend(read(named(&in_place.map(|hook| hook.object.clone()).collect::<Vec<_>>()))?);
        let writers = helm.map(|helm| helm.writers).unwrap_or_default();
        let managers: BTreeMap<ResourceId, Vec<String>> = (members.live.iter().chain(&existing))
            .map(|(id, live)| (id.clone(), helm_managers(live, &writers)))
            .collect_map();

        let hooks: Vec<Value> = chart.hooks.iter().map(|hook| hook.object.clone()).collect();
        members.remove(&objects.iter().chain(&named(&hooks)).map(ResourceRef::id).collect());
        release.kept =
            members.live.extract_if(.., |_, live| is_kept(live)).map(|(id, _)| id).collect();
        let forgets = members.gone.iter().chain(&release.kept).cloned().collect();
        let (names, limits) =
            (ProposalMetadata::from_proposal(header), &self.trusted.config.limits);
        let mut proposal =
            release_proposal(names, (&chart, release), members.deletions(&group)?, &place, limits)?;
        proposal.tracking.forgets = forgets;
        for operation in &mut proposal.operations {
            if matches!(operation.action, Action::Apply(_))
                && let Some(resource) = operation.action.resource()
                && let Some(managers) = managers.get(&resource.id())
            {
                operation.succeeds.clone_from(managers);
            }
        }
        Ok((proposal, members))
    }

    /// Refuses existing objects that belong to something else, as Helm does.
    fn check_ownership(
        &self,
        existing: &BTreeMap<ResourceId, Value>,
        group: &Group,
        record: &Record,
    ) -> Result<(), WorkflowError> {
        let mut fault = WorkflowError::new(
            Code::Error,
            format!("objects of the chart exist, and are not part of {group}"),
        );
        for (id, live) in existing.iter().filter(|_| !self.args.force_conflicts) {
            let was_taken = self.earlier.iter().flat_map(|one| &one.operations).any(|one| {
                one.force == Consent::Allowed
                    && one.action.resource().is_some_and(|named| named.id() == *id)
            });
            if !was_taken && !is_adoptable(id, live, group, record)? {
                let owner = adopting_release(live, group).or_else(|| Group::named_by(live).next());
                let owner = owner.map(|other| format!(" is in {other}"));
                fault = fault.because(format!("{}{}", display_id(id), owner.unwrap_or_default()));
            }
        }
        match fault.causes().is_empty() {
            true => Ok(()),
            false => {
                Err(fault
                    .hint("rename them in the chart or remove them from it, or take them over with --force-conflicts"))
            }
        }
    }
}

/// Whether an object is this release's to Helm, or was applied to this target outside of any group.
fn is_adoptable(
    id: &ResourceId,
    live: &Value,
    group: &Group,
    record: &Record,
) -> Result<bool, WorkflowError> {
    if adopting_release(live, group).is_some() {
        return Ok(false);
    }
    // The entry of an earlier object says nothing about another one of that name.
    let entry = record.get(&id.to_string())?.filter(|entry| {
        let known = entry.object().and_then(|known| known.uid.as_deref());
        known.is_none_or(|known| Some(known) == uid(live))
    });
    Ok(match entry {
        Some(entry) => group_of(&entry, live)
            .or_else(|| Group::named_by(live).next())
            .is_none_or(|own| own == *group),
        None => group.is_named_by(live),
    })
}

/// Adds the kinds without a namespace that the chart defines.
fn add_scopes(chart: &Chart, capabilities: &mut Capabilities) {
    let all =
        chart.crds.iter().chain(&chart.objects).chain(chart.hooks.iter().map(|hook| &hook.object));
    for crd in all.filter(|one| one.pointer("/spec/scope").is_some_and(|scope| scope == "Cluster"))
    {
        capabilities.cluster_scoped.extend(defined_kind(crd));
    }
}

fn defined_kind(crd: &Value) -> Option<(String, String)> {
    let text = |at: &str| Some(crd.pointer(at)?.as_str()?.to_owned());
    text("/spec/group")
        .zip(text("/spec/names/kind"))
        .filter(|_| text("/kind").as_deref() == Some("CustomResourceDefinition"))
}

/// What a definition adds to `.Capabilities.APIVersions`.
fn served_apis(crd: &Value) -> Vec<String> {
    let Some((group, kind)) = defined_kind(crd) else { return Vec::new() };
    let versions = crd.pointer("/spec/versions").and_then(Value::as_array).into_iter().flatten();
    let served = versions
        .filter(|one| one.get("served") == Some(&Value::Bool(true)))
        .filter_map(|one| one.get("name")?.as_str());
    served
        .flat_map(|version| [format!("{group}/{version}"), format!("{group}/{version}/{kind}")])
        .collect()
}
