//! Checks the caller's permissions up front, so that an operation is not denied halfway through.

use http::Method;
use serde_json::{Value, json};

use super::cluster::Cluster;
use super::discovery::Kind;
use super::response::ApiError;
use super::transport::RequestInfo;

/// Maximum number of concurrent access reviews.
const MAX_CONCURRENCY: usize = 16;

/// One permission.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Permission {
    /// `get`, `list`, `create`, `patch`, `delete` ...
    pub verb: &'static str,
    /// The kind.
    pub kind: Kind,
    /// Namespace; empty for all namespaces or a cluster-scoped kind.
    pub namespace: String,
    /// Name; empty for all objects.
    pub name: String,
}

impl Cluster {
    /// Returns the permissions that the caller lacks, using SelfSubjectAccessReview.
    ///
    /// # Errors
    /// [`ApiError`].
    pub async fn missing_permissions(
        &self,
        wanted: Vec<Permission>,
    ) -> Result<Vec<Permission>, ApiError> {
        let work = |cluster: Self, permission: Permission| async move {
            let allowed = cluster.allows(&permission).await?;
            Ok((!allowed).then_some(permission))
        };
        let asked: Result<Vec<_>, ApiError> =
            self.map_concurrently(wanted, MAX_CONCURRENCY, work).await.into_iter().collect();
        Ok(asked?.into_iter().flatten().collect())
    }

    /// The caller's user name, from SelfSubjectReview.
    ///
    /// # Errors
    /// [`ApiError`].
    pub async fn user(&self) -> Result<String, ApiError> {
        let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"});
        let about = RequestInfo {
            verb: "create",
            what: "SelfSubjectReview".to_owned(),
            plural: "selfsubjectreviews".to_owned(),
        };
        let path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
        let answer = self.post_review(path, &review, &about).await?;
        match answer.pointer("/status/userInfo/username").and_then(Value::as_str) {
            Some(user) => Ok(user.to_owned()),
            None => Err(about.unanswered("the answer names no user".to_owned())),
        }
    }

    async fn allows(&self, permission: &Permission) -> Result<bool, ApiError> {
        let Permission { verb, kind, namespace, name } = permission;
        let review = json!({
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": {
                "verb": verb, "group": kind.group, "resource": kind.plural,
                "namespace": namespace, "name": name,
            }},
        });
        let about = RequestInfo {
            verb: "create",
            what: "SelfSubjectAccessReview".to_owned(),
            plural: "selfsubjectaccessreviews".to_owned(),
        };
        let path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
        let answer = self.post_review(path, &review, &about).await?;
        match answer.pointer("/status/allowed").and_then(Value::as_bool) {
            Some(allowed) => Ok(allowed),
            None => Err(about.unanswered("the answer does not say".to_owned())),
        }
    }

    /// Posts a review. The server does not store it.
    async fn post_review(
        &self,
        path: &str,
        review: &Value,
        about: &RequestInfo,
    ) -> Result<Value, ApiError> {
        let content = ("application/json", review.to_string().into_bytes());
        self.fetch(about, Method::POST, path, "application/json", Some(content)).await
    }
}
