//! Finds the resources that get their policy from an IAM document which is computed during the apply.
//! The plan has the statements of such a document, so the risk rules can judge them for its users.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::root_module::address_of;
use countersign_plan::check::opentofu::strip_instance_keys;
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::rules::cloud::{POLICY_DOCUMENT, is_policy_field};

use super::configuration::Configuration;

/// A resource whose policy is not known yet.
struct Candidate<'c> {
    id: ResourceId,
    /// The documents that it refers to, directly or through other documents.
    documents: BTreeSet<&'c str>,
    /// Whether it must be given a policy. Other types compute one if they have none.
    needs_policy: bool,
}

/// The users of each such document.
pub(super) fn users(
    changes: &[ObservedChange],
    configuration: &Configuration,
) -> BTreeMap<ResourceId, BTreeSet<ResourceId>> {
    let candidates: Vec<Candidate<'_>> =
        changes.iter().filter_map(|change| to_candidate(change, configuration)).collect();
    let mut users = BTreeMap::new();
    for change in changes.iter().filter(|change| change.resource.kind == POLICY_DOCUMENT) {
        let document = change.resource.id();
        let address = block_address(&document);
        let mut found: Vec<&Candidate<'_>> =
            candidates.iter().filter(|user| user.documents.contains(address.as_str())).collect();
        found.retain(|user| module_instance(&user.id) == module_instance(&document));
        // The JSON does not show what a local value refers to. So a document that nothing names may go
        // to any policy whose source is not known either.
        if found.is_empty() {
            found.extend(
                candidates.iter().filter(|user| user.needs_policy && user.documents.is_empty()),
            );
        }
        if !found.is_empty() {
            users.insert(document, found.into_iter().map(|user| user.id.clone()).collect());
        }
    }
    users
}

fn to_candidate<'c>(
    change: &ObservedChange,
    configuration: &'c Configuration,
) -> Option<Candidate<'c>> {
    let type_name = &change.resource.kind;
    let field = change.unknown.iter().find(|field| is_policy_field(field))?;
    let needs_policy = (type_name.contains("policy") && !type_name.contains("attachment"))
        || field.as_str() == "/assume_role_policy";
    let id = change.resource.id();
    let mut documents = BTreeSet::new();
    let mut open = vec![block_address(&id)];
    while let Some(address) = open.pop() {
        for document in configuration.policy_documents.get(&address).into_iter().flatten() {
            if documents.insert(document.as_str()) {
                open.push(document.clone());
            }
        }
    }
    Some(Candidate { id, documents, needs_policy })
}

fn block_address(id: &ResourceId) -> String {
    strip_instance_keys(&address_of(id).unwrap_or_default())
}

/// `module.team["a"].` for a block in that instance. A direct reference never leaves its module.
fn module_instance(id: &ResourceId) -> String {
    let address = address_of(id).unwrap_or_default();
    let (module, _) = address.rsplit_once(&format!("{}.", id.kind)).unwrap_or_default();
    module.strip_suffix("data.").filter(|_| id.kind == POLICY_DOCUMENT).unwrap_or(module).to_owned()
}
