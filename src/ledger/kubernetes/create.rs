//! Prepares a ledger's namespace: checks permissions, creates it if needed, and runs the self-test.

use serde_json::json;
use tokio::time::Instant;

use super::{NamespaceError, Open, codec, within};
use crate::ledger::compare_and_swap::{Conditional as _, Proof, prove};
use crate::ledger::store::{Name, StoreError};
use crate::targets::kubernetes::client::{Call, Change, Failure, Kind, Permission, Place, Reason};

/// The verbs that every apply needs.
const VERBS: [&str; 4] = ["get", "list", "create", "update"];

pub(super) async fn make(open: &Open, random: [u8; 16]) -> Result<Proof, StoreError> {
    rights(open).await?;
    match prove(open, random).await {
        Err(StoreError::Missing(_)) => {
            namespace(open).await?;
            prove(open, random).await
        }
        proved => proved,
    }
}

/// Reports missing permissions when the ledger is created, rather than at the first apply.
async fn rights(open: &Open) -> Result<(), StoreError> {
    let kinds = [Name::of(&[&"head"]), Name::of(&[&"lock"])].map(|name| codec::kind(&name));
    let wanted = kinds.iter().flat_map(|kind| {
        VERBS.map(|verb| Permission {
            verb,
            kind: kind.clone(),
            namespace: open.namespace.clone(),
            name: String::new(),
        })
    });
    let end = Instant::now() + open.patience;
    let lacking = within(end, open.cluster.lacking(wanted.collect())).await;
    let lacking = lacking.map_err(|ended| open.undone(open.failure(ended)))?;
    if lacking.is_empty() {
        return Ok(());
    }
    let lacking: Vec<_> =
        lacking.iter().map(|one| format!("{} {}", one.verb, one.kind.plural)).collect();
    let (lacking, namespace) = (lacking.join(", "), open.namespace.clone());
    Err(open.unusable(NamespaceError::Rights { lacking, namespace }.into()))
}

async fn namespace(open: &Open) -> Result<(), StoreError> {
    let kind = Kind {
        group: String::new(),
        version: "v1".to_owned(),
        kind: "Namespace".to_owned(),
        plural: "namespaces".to_owned(),
        namespaced: false,
        listable: true,
    };
    let name = open.namespace.clone();
    let body = json!({
        "apiVersion": "v1", "kind": "Namespace",
        "metadata": {"name": name, "labels": {"app.kubernetes.io/managed-by": "countersign"}},
    });
    let place = Place { kind, namespace: String::new(), name };
    let call = Call { place, change: Change::Create(body) };
    let made = open.commit(call, Instant::now() + open.patience).await;
    let ended = match made {
        Ok(_) => return Ok(()),
        Err(ended) => ended,
    };
    let reason = match &ended {
        super::Ended::Failed(Failure::Refused(refused)) => Some(&refused.reason),
        super::Ended::Failed(Failure::Unanswered(_)) | super::Ended::Overdue(_) => None,
    };
    match reason {
        // It was created concurrently.
        Some(Reason::Exists) => Ok(()),
        Some(Reason::Forbidden) => {
            Err(open.unusable(NamespaceError::Absent(open.namespace.clone()).into()))
        }
        Some(_) | None => Err(open.undone(open.failure(ended))),
    }
}
