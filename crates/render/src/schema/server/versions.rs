//! The API versions that a current cluster does not serve.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::text;
use countersign_manifest::nearest::nearest;
use countersign_manifest::object::group_of;
use serde_json::Value;

use crate::schema::types::all_kinds;
use crate::schema::{Mismatch, is_known, is_placeholder};

/// A version, the kinds that it lost (none for all of them), and the release that removed them.
/// Source: Kubernetes documentation, "Deprecated API Migration Guide".
const REMOVED: [(&str, &[&str], &str); 26] = [
    (
        "admissionregistration.k8s.io/v1beta1",
        &["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"],
        "1.22",
    ),
    ("apiextensions.k8s.io/v1beta1", &[], "1.22"),
    ("apiregistration.k8s.io/v1beta1", &[], "1.22"),
    ("apps/v1beta1", &[], "1.16"),
    ("apps/v1beta2", &[], "1.16"),
    ("autoscaling/v2beta1", &[], "1.25"),
    ("autoscaling/v2beta2", &[], "1.26"),
    ("batch/v1beta1", &[], "1.25"),
    ("certificates.k8s.io/v1beta1", &["CertificateSigningRequest"], "1.22"),
    ("coordination.k8s.io/v1beta1", &["Lease"], "1.22"),
    ("discovery.k8s.io/v1beta1", &[], "1.25"),
    ("events.k8s.io/v1beta1", &[], "1.25"),
    ("extensions/v1beta1", &["Ingress"], "1.22"),
    ("extensions/v1beta1", &[], "1.16"),
    ("flowcontrol.apiserver.k8s.io/v1beta1", &[], "1.26"),
    ("flowcontrol.apiserver.k8s.io/v1beta2", &[], "1.29"),
    ("flowcontrol.apiserver.k8s.io/v1beta3", &[], "1.32"),
    ("networking.k8s.io/v1beta1", &["Ingress", "IngressClass"], "1.22"),
    ("node.k8s.io/v1beta1", &[], "1.25"),
    ("policy/v1beta1", &[], "1.25"),
    ("rbac.authorization.k8s.io/v1beta1", &[], "1.22"),
    ("scheduling.k8s.io/v1beta1", &["PriorityClass"], "1.22"),
    (
        "storage.k8s.io/v1beta1",
        &["CSIDriver", "CSINode", "StorageClass", "VolumeAttachment"],
        "1.22",
    ),
    ("storage.k8s.io/v1beta1", &["CSIStorageCapacity"], "1.27"),
    ("authentication.k8s.io/v1beta1", &["TokenReview"], "1.22"),
    ("authorization.k8s.io/v1beta1", &[], "1.22"),
];

/// Refuses a removed version, and a version or kind that a built-in group does not have.
pub(in crate::schema) fn unserved_version(object: &Value) -> Option<Mismatch> {
    let (api_version, kind) = (text(object, "/apiVersion"), text(object, "/kind"));
    let at_version = Pointer::default().join("apiVersion");
    let hint = || {
        let stable = all_kinds().find(|(version, known)| *known == kind && is_stable(version));
        stable.map(|(version, _)| format!("use {version}"))
    };
    let removed = REMOVED.iter().find(|(version, kinds, _)| {
        *version == api_version && (kinds.is_empty() || kinds.contains(&kind))
    });
    if let Some((.., release)) = removed {
        let message = format!("Kubernetes {release} removed {kind} from {api_version}");
        return Some(Mismatch::new(
            at_version,
            message,
            hint().unwrap_or("it has no successor".into()),
        ));
    }

    if is_known(object) || is_placeholder(api_version) || is_placeholder(kind) {
        return None;
    }
    // A group without a dot cannot be a custom one.
    let group = group_of(api_version);
    if group.contains('.') && all_kinds().all(|(version, _)| group_of(version) != group) {
        return None;
    }
    let message = format!("{api_version} has no kind {kind}");
    if let Some(hint) = hint() {
        return Some(Mismatch::new(at_version, message, hint));
    }
    // A kind that is like no other may be newer than this table.
    let of_version = all_kinds().filter(|(version, _)| *version == api_version);
    let near = nearest(kind, of_version.map(|(_, known)| known))?;
    Some(Mismatch::new(Pointer::default().join("kind"), message, format!("did you mean `{near}`?")))
}

fn is_stable(api_version: &str) -> bool {
    !api_version.contains("alpha") && !api_version.contains("beta")
}
