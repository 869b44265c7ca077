//! Reads Helm's own record of a release, to take the release over. Compare Helm,
//! `pkg/storage/driver/{secrets,util}.go`. The record has the values of the release; only the names of
//! its objects are used.

use std::collections::BTreeSet;
use std::io::Read as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::document::exit_code::Code;
use countersign_gate::observe::LiveObjects;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::{Limits, object, read};
use countersign_project::workflow_error::WorkflowError;
use flate2::read::GzDecoder;
use serde_json::Value;

use super::helm_clients::record_writers;

/// The size limit for an unpacked record.
const MAX_BYTES: u64 = 64 << 20;

/// What Helm has installed.
pub(super) struct HelmRecord {
    pub(super) revision: u64,
    /// The objects of the last deployed revision and of those that failed since.
    pub(super) objects: Vec<ResourceRef>,
    /// The field managers of the programs that wrote those revisions.
    pub(super) writers: BTreeSet<String>,
}

/// `None` if there is no record, or the user may not list Secrets.
pub(super) fn find(
    cluster: &dyn LiveObjects,
    namespace: &str,
    name: &str,
) -> Result<Option<HelmRecord>, WorkflowError> {
    let listed = cluster.list_secrets(namespace, &format!("owner=helm,name={name}"))?;
    let label = |secret: &Value, name: &str| {
        Some(secret.pointer("/metadata/labels")?.get(name)?.as_str()?.to_owned())
    };
    let describe = |secret: &Value| {
        Some((label(secret, "version")?.parse::<u64>().ok()?, label(secret, "status")?))
    };
    let mut revisions: Vec<_> = listed.iter().flatten().filter_map(describe).collect();
    revisions.sort();
    let Some((revision, status)) = revisions.last().filter(|(_, status)| status != "uninstalled")
    else {
        return Ok(None);
    };
    if status.starts_with("pending-") || status == "uninstalling" {
        let message = format!(
            "Helm is working on release {namespace}/{name}: revision {revision} is {status}"
        );
        return Err(WorkflowError::new(Code::Error, message)
            .hint("wait for it; if it was interrupted, finish with `helm rollback`"));
    }
    let deployed =
        revisions.iter().rposition(|(_, status)| status == "deployed").unwrap_or_default();
    let secret = |(revision, _): &(u64, String)| ResourceRef {
        api_version: "v1".to_owned(),
        kind: "Secret".to_owned(),
        namespace: namespace.to_owned(),
        name: format!("sh.helm.release.v1.{name}.v{revision}"),
    };
    let secrets = cluster.read(revisions.iter().skip(deployed).map(secret).collect())?;
    let writers = secrets.values().flat_map(record_writers).collect();
    let mut objects = Vec::new();
    for (id, secret) in secrets {
        objects.extend(manifest_objects(&secret).ok_or_else(|| {
            WorkflowError::new(Code::Error, format!("{} is not a record of Helm that can be read", object::display_id(&id)))
                .hint("check it with `helm get manifest`; without that Secret, only the objects in the chart are taken over")
        })?);
    }
    Ok(Some(HelmRecord { revision: *revision, objects, writers }))
}

fn manifest_objects(secret: &Value) -> Option<Vec<ResourceRef>> {
    let packed =
        STANDARD.decode(STANDARD.decode(secret.pointer("/data/release")?.as_str()?).ok()?).ok()?;
    let release: Value = serde_json::from_reader(std::io::BufReader::new(
        GzDecoder::new(packed.as_slice()).take(MAX_BYTES),
    ))
    .ok()?;
    let manifest = release.get("manifest").map_or(Some(""), Value::as_str)?;
    let documents =
        read::documents(manifest, &Limits { max_bytes: manifest.len(), ..Limits::default() })
            .ok()?;
    let all = documents
        .into_iter()
        .flat_map(|one| object::into_list_items(one.value).unwrap_or_else(|one| vec![one]));
    Some(all.filter_map(|one| ResourceRef::from_object(&one)).collect())
}
