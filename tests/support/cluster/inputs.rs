//! Inputs of a plan for a cluster: a proposal for `prod/main`, and the secret that it refers to.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use countersign_manifest::document::proposal::Proposal;
use countersign_project::config::Secret;
use countersign_project::custody::masking::MaskingKey;
use countersign_project::custody::vault::{SecretSourceContext, Vault, references};
use serde_json::{Value, json};

use crate::support::apply::label;
use crate::support::proposal::parse_proposal;

/// A proposal with these operations.
pub(crate) fn proposal(operations: Value) -> Proposal {
    let text = json!({
        "apiVersion": "countersign/v1", "kind": "Proposal", "name": "one", "environment": "prod",
        "target": "main", "operations": operations,
    });
    parse_proposal("shop", text.to_string())
}

/// A vault in which `db-password` is this value, and may go to `/data/password` of Secret `db`.
pub(crate) fn vault(folder: &Path, namespace: &str, operations: &Value, value: &str) -> Vault {
    let places = [format!("Secret/{namespace}/db#/data/password")];
    let entry = json!({"env": "CANARY", "targets": ["main"], "pointers": places});
    let entry: Secret = serde_json::from_value(entry).unwrap();
    let secrets = BTreeMap::from([(label("db-password"), entry)]);
    let proposal = proposal(operations.clone());
    let references: Vec<_> = proposal.operations.iter().flat_map(references).collect();
    let key = MaskingKey::parse(&"ab".repeat(32)).unwrap();
    let mask = key.for_plan(&label("shop"), &label("prod"), &label("one")).unwrap();
    let environment = [("CANARY".into(), value.into())];
    let patience = Duration::from_secs(10);
    let world = SecretSourceContext {
        folder,
        environment: &environment,
        timeout: patience,
        interrupted: &|| false,
    };
    let mask = Some(("key-1".to_owned(), mask));
    Vault::open(&secrets, &references, &label("main"), mask, world).unwrap()
}
