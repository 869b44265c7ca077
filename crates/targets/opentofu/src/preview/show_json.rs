//! Observes the output of `show -json`, for a review. Nothing runs, so the code, the providers and
//! the state behind it are unknown, and the result can never be applied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::TargetIdentity;
use countersign_manifest::document::operation::{Action, Operation};
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::root_module::{Backend, RootModule};
use countersign_plan::check::Observed;
use countersign_project::config::OpentofuTarget;
use countersign_project::custody::vault::{self, Vault};
use countersign_risk::objects::observed::RelatedObjects;
use countersign_target::values::{entries, has_masks, items, member, str_field};
use serde_json::Value;

use super::configuration::Configuration;
use super::error::{ModuleRefusal, ObserveError};
use super::mask::{ModuleMasker, ValueLocation};
use super::secrets::collect_secrets;
use super::{commands, document, outside_changes, projection};

/// Stands for what the JSON does not say.
pub(super) const UNKNOWN: &str = "unknown";

/// A JSON plan, as far as a review can show it.
#[derive(Debug)]
pub struct ShownJson {
    /// Its changes.
    pub observed: Observed,
    /// The addresses of resources that have changed outside, where that may have led to a change.
    pub drifted: Vec<String>,
    /// The addresses of resources that can be planned only after the others are applied.
    pub deferred: Vec<String>,
    /// The addresses of the actions that the apply invokes.
    pub actions: Vec<String>,
}

/// Converts a JSON plan as a plan of `target` is converted. `vault` has the key for the masks.
///
/// # Errors
/// [`ObserveError`], if the JSON has a format or a kind of change that no plan can show.
pub fn observe_show_json(
    proposal: Proposal,
    mut json: Value,
    target: &OpentofuTarget,
    vault: &Arc<Vault>,
    includes_plan_json: bool,
) -> Result<ShownJson, ObserveError> {
    let [Operation { id, action: Action::Module(_), .. }] = proposal.operations.as_slice() else {
        return Err(ObserveError::NoOperation);
    };
    let format = str_field(&json, "format_version");
    if !matches!(format.split('.').next(), Some("0" | "1")) {
        return Err(ModuleRefusal::Format(format.to_owned()).into());
    }
    let deferred = items(&json, "deferred_changes").map(|change| member(change, "resource_change"));
    let deferred = addresses(deferred);
    let actions = addresses(items(&json, "action_invocations"));
    let drifted = outside_changes::listed_by_program(&json);
    // The JSON does not name its mode. Every other plan lists unchanged resources, too.
    let is_refresh_only = items(&json, "resource_changes").next().is_none();
    if is_refresh_only {
        projection::use_drift_as_changes(&mut json);
    }
    if let Some(members) = json.as_object_mut() {
        members.remove("action_invocations");
    }

    let json = &json;
    let configuration = Configuration::from_plan_json(json);
    let mask = collect_secrets(json, &configuration, &target.not_secret).into_masker(vault)?;
    let projection = projection::from_plan_json(json, &configuration, id, &mask)?;
    let runs = commands::quote(configuration.provisioners.clone(), &projection.planned, &mask)?;
    // Nothing tells which variables come from outside Git, so each may be a secret.
    let document = includes_plan_json
        .then(|| document::mask_plan_json(json, &configuration, &mask, |_| true))
        .transpose()?;
    let module = RootModule {
        version: str_field(json, "terraform_version").to_owned(),
        files: BTreeMap::new(),
        inputs: BTreeMap::new(),
        folders: BTreeMap::new(),
        modules: BTreeMap::new(),
        providers: BTreeMap::new(),
        backend: Backend { kind: UNKNOWN.to_owned(), settings: BTreeMap::new() },
        variables: masked_variables(json, &configuration.ephemeral, &mask)?,
        planned: projection.planned,
        commands: configuration.commands,
        dependents: projection.dependents,
        holds: BTreeMap::new(),
        runs,
        ignored: BTreeMap::new(),
        not_secret: target.not_secret.clone(),
        document,
        planned_after: None,
    };

    let is_masked = has_masks(&module, &projection.changes);
    let observed = Observed {
        proposal,
        target: TargetIdentity::Opentofu {
            program: target.program.name().to_owned(),
            path: target.path.to_string(),
            workspace: target.workspace.clone(),
            lineage: UNKNOWN.to_owned(),
        },
        changes: projection.changes,
        content: Content::Module(Box::new(module)),
        masking: if is_masked { vault.key_id().to_owned() } else { String::new() },
        other_objects: RelatedObjects::default(),
        related: None,
    };
    Ok(ShownJson { observed, drifted, deferred, actions })
}

fn addresses<'v>(parts: impl Iterator<Item = &'v Value>) -> Vec<String> {
    parts.map(|part| str_field(part, "address").to_owned()).collect()
}

fn masked_variables(
    json: &Value,
    ephemeral: &BTreeSet<String>,
    mask: &ModuleMasker,
) -> Result<BTreeMap<String, Value>, ObserveError> {
    let id = vault::module_id();
    let mut variables = BTreeMap::new();
    for (name, variable) in
        entries(json, "variables").filter(|(name, _)| !ephemeral.contains(*name))
    {
        let place = ValueLocation::variable(&id, name);
        let masked = mask.mask_secrets(member(variable, "value"), &Value::Bool(true), &place)?;
        variables.insert(name.clone(), masked);
    }
    Ok(variables)
}
