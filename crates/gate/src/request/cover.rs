//! Checks that each changed file of a target matches exactly one approved plan, or one of each target
//! that shares it.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{
    ChangeSet, ChangedFile, ProposalMetadata, TargetName, has_operations, may_plan, object_proposal,
};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::{kustomization, object};
use countersign_plan::built::records::{Record, binding_files};
use countersign_plan::{Plan, rebase};
use countersign_project::config::Config;
use countersign_project::secrets::manifest_files;
use serde::Serialize;

use super::account::PathState;
use super::judge::OfferedPlan;
use super::unplanned_content;

/// A changed file that a plan covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CoveredFile {
    /// Relative to the project.
    pub path: String,
    /// Name of the plan; `None` if the trusted configuration exempts the file.
    pub plan: Option<String>,
}

/// A changed file that nothing covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UncoveredFile {
    /// Relative to the project.
    pub path: String,
    /// Why it is not covered.
    pub because: String,
    /// The plan that would cover it if it were approved or had the same text.
    pub plan: Option<String>,
    /// Whether only approvals are missing.
    pub planned: bool,
}

/// Which files of a pull request are covered by approved plans.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Coverage {
    /// Files that match an approved plan or are exempt.
    pub covered: Vec<CoveredFile>,
    /// All other changed files.
    pub uncovered: Vec<UncoveredFile>,
    /// The state of every changed path, from the repository root.
    pub states: BTreeMap<String, PathState>,
    /// Root modules that may change and have no plan, as `environment/name`.
    pub unplanned: Vec<String>,
    /// Whether any target needs a plan.
    pub changes_target: bool,
}

/// A plan in the pull request that may cover changed files.
struct Candidate<'p> {
    name: &'p str,
    target: TargetName,
    approved: bool,
    /// Its files, relative to the project.
    files: BTreeSet<String>,
    /// The first of them that differs between the pull request and the plan.
    differs: Option<String>,
    /// The files that it must not cover, each with the reason.
    contested: BTreeMap<String, String>,
}

impl Coverage {
    /// `built` is the target that these files were rendered for, if they are not project files.
    /// `required` has the targets that must each cover a shared file, by its path.
    pub(super) fn of_files(
        files: &[&ChangedFile],
        built: Option<&(Label, Label)>,
        required: &BTreeMap<&str, BTreeSet<TargetName>>,
        config: &Config,
        plans: &[&OfferedPlan<'_>],
    ) -> Self {
        let mut found = Self::default();
        let named = |file: &ChangedFile| match built {
            None => file.path.clone(),
            Some((environment, target)) => {
                format!("{} rendered for {environment}/{target}", describe_object(file))
            }
        };
        let changed: BTreeMap<&str, &ChangedFile> =
            files.iter().map(|file| (file.path.as_str(), *file)).collect_map();
        let candidates: Vec<Candidate<'_>> = plans
            .iter()
            .filter_map(|OfferedPlan { name, plan, approved, .. }| {
                candidate(name, plan, *approved, &changed, config)
            })
            .collect();
        // Applying the plan would bring back edits that the pull request has reverted.
        for OfferedPlan { name, plan, .. } in
            plans.iter().filter(|one| one.plan.document().proposal.edit().is_some())
        {
            let own = candidates.iter().find(|one| one.name == *name);
            if let Some(path) = own.and_then(|one| one.differs.clone())
                && !changed.contains_key(path.as_str())
            {
                let because = format!(
                    "plan {name} edits it, and the pull request does not; delete the plan, or plan again"
                );
                // The files of a build are not in Git.
                let path = built.map_or(path, |(environment, target)| {
                    format!("an object rendered for {environment}/{target}")
                });
                found.uncovered.push(UncoveredFile {
                    path,
                    because,
                    plan: Some(plan.document().proposal.name.to_string()),
                    planned: false,
                });
            }
        }
        for file in files {
            if is_exempt(file, built.is_some(), config) {
                found.covered.push(CoveredFile { path: named(file), plan: None });
                continue;
            }
            let targets = required.get(file.path.as_str());
            for target in targets.map_or(vec![None], |all| all.iter().map(Some).collect()) {
                match find_covering_plan(file, target, &candidates) {
                    Ok(plan) => {
                        let plan = Some(plan.to_owned());
                        found.covered.push(CoveredFile { path: named(file), plan });
                    }
                    Err(uncovered) => {
                        found.uncovered.push(UncoveredFile { path: named(file), ..uncovered });
                    }
                }
            }
        }
        found
    }
}

/// Whether a plan does what the edits of a change ask of its target, and nothing else.
pub(super) fn is_made_of_edits(
    offered: &OfferedPlan<'_>,
    changes: &ChangeSet,
    config: &Config,
) -> bool {
    let document = offered.plan.document();
    let name = offered.target();
    // Such a plan has no operations.
    if document.effect.target.source_scope().is_some() {
        return true;
    }
    if document.effect.module().is_some() || document.effect.stack().is_some() {
        return changes.modules.iter().any(|module| module.is_planned_by(document));
    }
    if document.effect.target.folder().is_some() {
        return document.proposal.edit().is_some();
    }
    if document.proposal.tracking.release.is_some() {
        return offered.is_current && changes.sources_of(&name).next().is_some();
    }
    let files = changes.built.get(&name).map_or(&changes.files, |built| &built.files);
    let changed = files.iter().map(|file| (file.path.as_str(), file)).collect_map();
    candidate(offered.name, offered.plan, offered.approved, &changed, config)
        .is_some_and(|candidate| !candidate.files.is_empty() && candidate.differs.is_none())
}

fn candidate<'p>(
    name: &'p str,
    plan: &'p Plan,
    approved: bool,
    changed: &BTreeMap<&str, &ChangedFile>,
    config: &Config,
) -> Option<Candidate<'p>> {
    let document = plan.document();
    let (environment, target) = (&document.proposal.environment, &document.proposal.target);
    let declared = config.target(environment, target).ok()?;
    let built = declared.render_settings().is_some();
    if declared.folder().is_none() && !built {
        return None;
    }
    let target = (environment.clone(), target.clone());
    let of_target = |file: &ChangedFile| built || may_plan(config, &target, file);
    if declared.as_directory().is_none() {
        // The plan's operations must equal those derived from the pull request's edits.
        let edited: Vec<&&ChangedFile> = changed
            .values()
            .filter(|one| of_target(one) && !is_listed(one, built, config))
            .collect();
        let files: BTreeSet<String> = edited.iter().map(|one| one.path.clone()).collect();
        let edits: Option<Vec<FileChange>> = edited.iter().map(|one| one.masked().ok()).collect();
        let names = ProposalMetadata::from_proposal(&document.proposal);
        let namespace = declared.as_cluster().and_then(|cluster| cluster.default_namespace());
        let Proposal { operations, tracking, .. } = &document.proposal;
        let asked = || object_proposal(names, &edits?, namespace, &config.limits).ok();
        // Only those plans of releases are offered that were compared with their whole chart.
        let same = tracking.release.is_some()
            || asked().is_some_and(|asked| {
                has_operations(&asked.operations, operations.iter(), &tracking.forgets)
            });
        let differs = if same { None } else { files.first().cloned() };
        return Some(Candidate {
            name,
            target,
            approved,
            files,
            differs,
            contested: BTreeMap::new(),
        });
    }
    // Only a plan of a directory can cover its files.
    document.effect.target.folder()?;
    let files: BTreeMap<String, &FileChange> = binding_files(&document.effect)
        .map(|file| (document.effect.target.path_in_project(&file.path), file))
        .collect_map();
    let as_planned = |(path, planned): &(&String, &&FileChange)| {
        let fits = |file: &&ChangedFile| {
            matches_plan(file, planned)
                || (rebase::may_be_carried_over(document) && makes_same_edit(file, planned))
        };
        changed.get(path.as_str()).is_some_and(|file| fits(file) && of_target(file))
    };
    let differs = files.iter().find(|file| !as_planned(file)).map(|(path, _)| path.clone());
    let contested = match declared.as_directory().filter(|_| !built) {
        Some(plain) => unplanned_content::find(document, plain, config),
        None => BTreeMap::new(),
    };
    Some(Candidate {
        name,
        target,
        approved,
        files: files.into_keys().collect(),
        differs,
        contested,
    })
}

/// The one approved plan that covers this change, of any target unless one is given.
fn find_covering_plan<'p>(
    file: &ChangedFile,
    target: Option<&TargetName>,
    candidates: &[Candidate<'p>],
) -> Result<&'p str, UncoveredFile> {
    let path = &file.path;
    let refuse = |because: String, plan: Option<&str>, planned: bool| {
        let plan = plan.map(str::to_owned);
        Err(UncoveredFile { path: path.clone(), because, plan, planned })
    };
    if let Some(because) = &file.unplannable_reason {
        return refuse(because.clone(), None, false);
    }
    let mut about: Vec<&Candidate<'p>> =
        candidates.iter().filter(|one| one.files.contains(path)).collect();
    about.retain(|one| target.is_none_or(|target| one.target == *target));
    for plan in &about {
        if let Some(because) = plan.contested.get(path) {
            return refuse(because.clone(), Some(plan.name), false);
        }
    }
    let whole: Vec<&&Candidate<'p>> = about.iter().filter(|one| one.differs.is_none()).collect();
    let approved: Vec<&str> = whole.iter().filter(|one| one.approved).map(|one| one.name).collect();
    match (approved.as_slice(), whole.first(), about.first()) {
        ([only], _, _) => Ok(only),
        ([first, second, ..], _, _) => {
            let because = format!("plans {first} and {second} both change it; delete one of them");
            refuse(because, Some(first), false)
        }
        ([], Some(plan), _) => {
            refuse(format!("plan {} is not approved", plan.name), Some(plan.name), true)
        }
        ([], None, Some(plan)) => {
            let because = match &plan.differs {
                Some(other) if other != path => {
                    format!("plan {} also changes {other}, which is not as planned", plan.name)
                }
                Some(_) | None => format!("it differs from plan {}", plan.name),
            };
            refuse(because, Some(plan.name), false)
        }
        ([], None, None) => {
            let whose = target.map(|(environment, name)| format!(" of {environment}/{name}"));
            refuse(format!("no plan{} covers it", whose.unwrap_or_default()), None, false)
        }
    }
}

/// Whether a file's old and new text both match the plan. The plan has placeholders for secret
/// values, which must be the same on both sides.
pub(super) fn matches_plan(file: &ChangedFile, planned: &FileChange) -> bool {
    if file.unplannable_reason.is_some() {
        return false;
    }
    if !manifest_files::has_placeholders(planned) {
        let is = |text: &Option<String>, bytes: &Option<Vec<u8>>| {
            text.as_deref().map(str::as_bytes) == bytes.as_deref()
        };
        return is(&planned.before, &file.before) && is(&planned.after, &file.after);
    }
    file.masked().is_ok_and(|edit| (&edit.before, &edit.after) == (&planned.before, &planned.after))
}

/// Whether the same fields change to the same values, in a file that the base has changed elsewhere.
fn makes_same_edit(file: &ChangedFile, planned: &FileChange) -> bool {
    let edit = file.masked().ok().filter(|_| file.unplannable_reason.is_none());
    edit.is_some_and(|edit| {
        rebase::is_same_edit(planned, &FileChange { path: planned.path.clone(), ..edit })
    })
}

/// Describes the object in a rendered file.
fn describe_object(file: &ChangedFile) -> String {
    let text = file.after.as_deref().or(file.before.as_deref()).unwrap_or_default();
    let first = kustomization::first_document(text).ok().flatten();
    let resource = first.as_ref().and_then(ResourceRef::from_object);
    let Some(id) = resource.map(|resource| resource.id()) else { return file.path.clone() };
    match Record::of(&id) {
        None => object::display_id(&id),
        Some(Record::UnknownEffect) => format!("the unknown effect {}", id.name),
        Some(Record::Ownership) => format!("the owner of {}", id.name),
        Some(Record::BuildInputs) => "the inputs of a chart".to_owned(),
        Some(Record::UnusedValues) => "the values of a chart".to_owned(),
        Some(Record::RemoteSources) => format!("the downloads of {}", id.name),
    }
}

/// Whether the trusted configuration lets this file pass without a plan.
fn is_exempt(file: &ChangedFile, is_built: bool, config: &Config) -> bool {
    is_listed(file, is_built, config) || file.is_exempt_by_class(config)
}

/// Whether `requests.exempt` lists a file of the project.
fn is_listed(file: &ChangedFile, is_built: bool, config: &Config) -> bool {
    !is_built && config.requests.exempt.matches(&file.path, false)
}
