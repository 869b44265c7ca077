//! Prepares a ledger's namespace: checks permissions, creates it if needed, and runs the self-test.

use countersign_ledger::store::{Name, StoreError};
use serde_json::json;
use tokio::time::Instant;

use super::{NamespaceConnection, NamespaceError, codec, with_deadline};
use crate::kubernetes::{Kind, Mutation, ObjectRef, ObjectRequest, Permission, StatusReason};
use crate::ledger::compare_and_swap::{CompareAndSwap as _, SelfTestReport, run_self_test};

/// The verbs that every apply needs.
const VERBS: [&str; 4] = ["get", "list", "create", "update"];

pub(super) async fn prepare_namespace(
    open: &NamespaceConnection,
    random: [u8; 16],
) -> Result<SelfTestReport, StoreError> {
    check_permissions(open).await?;
    match run_self_test(open, random).await {
        Err(StoreError::Missing(_)) => {
            create_namespace(open).await?;
            run_self_test(open, random).await
        }
        proved => proved,
    }
}

/// Reports missing permissions when the ledger is created, rather than at the first apply.
async fn check_permissions(open: &NamespaceConnection) -> Result<(), StoreError> {
    let kinds = [Name::from_segments(&[&"head"]), Name::from_segments(&[&"lock"])]
        .map(|name| codec::kind(&name));
    let wanted = kinds.iter().flat_map(|kind| {
        VERBS.map(|verb| Permission {
            verb,
            kind: kind.clone(),
            namespace: open.namespace.clone(),
            name: String::new(),
        })
    });
    let end = Instant::now() + open.timeout;
    let lacking = with_deadline(end, open.cluster.missing_permissions(wanted.collect())).await;
    let lacking = lacking.map_err(|ended| open.to_store_error(open.classify_failure(ended)))?;
    if lacking.is_empty() {
        return Ok(());
    }
    let lacking: Vec<_> =
        lacking.iter().map(|one| format!("{} {}", one.verb, one.kind.plural)).collect();
    let (lacking, namespace) = (lacking.join(", "), open.namespace.clone());
    Err(open.unusable(NamespaceError::MissingPermissions { lacking, namespace }.into()))
}

async fn create_namespace(open: &NamespaceConnection) -> Result<(), StoreError> {
    let name = open.namespace.clone();
    let body = json!({
        "apiVersion": "v1", "kind": "Namespace",
        "metadata": {"name": name, "labels": {"app.kubernetes.io/managed-by": "countersign"}},
    });
    let place = ObjectRef { kind: Kind::namespace(), namespace: String::new(), name };
    let call = ObjectRequest { place, change: Mutation::Create(body) };
    let Err(ended) = open.commit(call, Instant::now() + open.timeout).await else {
        return Ok(());
    };
    match ended.refusal().map(|refused| &refused.reason) {
        // It was created concurrently.
        Some(StatusReason::Exists) => Ok(()),
        Some(StatusReason::Forbidden) => {
            Err(open.unusable(NamespaceError::Absent(open.namespace.clone()).into()))
        }
        Some(_) | None => Err(open.to_store_error(open.classify_failure(ended))),
    }
}
