//! Paginated lists. Each is a consistent snapshot.

use http::Method;
use serde_json::{Value, json};

use super::cluster::Cluster;
use super::discovery::Kind;
use super::request::percent_encode;
use super::response::{ApiError, StatusReason};
use super::transport::{PreparedRequest, RequestInfo, build_request};

/// Objects per page.
const PAGE_SIZE: usize = 500;
/// Guards against a server that paginates forever.
const MAX_PAGES: usize = 2_000;
/// `Accept` headers for full objects and for metadata only.
const ACCEPT_OBJECTS: &str = "application/json";
const ACCEPT_METADATA: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
/// How many times a list is started before an expired continue token is an error.
const MAX_ATTEMPTS: usize = 4;

impl Cluster {
    /// Lists all objects of a kind in a namespace (empty for all namespaces or a cluster-scoped
    /// kind). Restarts if the continue token expires (410).
    ///
    /// # Errors
    /// [`ApiError`].
    pub async fn list(&self, kind: &Kind, namespace: &str) -> Result<Vec<Value>, ApiError> {
        self.list_filter_map(kind, namespace, Some).await
    }

    /// Like [`Cluster::list`], but applies `keep` page by page, so that the full list is never in
    /// memory.
    ///
    /// # Errors
    /// [`ApiError`].
    pub async fn list_filter_map<T: Send>(
        &self,
        kind: &Kind,
        namespace: &str,
        keep: impl Fn(Value) -> Option<T> + Send + Sync,
    ) -> Result<Vec<T>, ApiError> {
        let keep = |mut item: Value| {
            add_type_meta(&mut item, kind);
            keep(item)
        };
        self.list_with_restarts(kind, namespace, (ACCEPT_OBJECTS, ""), keep).await
    }

    /// Like [`Cluster::list`], but returns the `PartialObjectMetadata` of the objects that match a
    /// label selector.
    ///
    /// # Errors
    /// [`ApiError`].
    pub async fn list_metadata(
        &self,
        kind: &Kind,
        namespace: &str,
        selector: &str,
    ) -> Result<Vec<Value>, ApiError> {
        self.list_with_restarts(kind, namespace, (ACCEPT_METADATA, selector), Some).await
    }

    async fn list_with_restarts<T: Send>(
        &self,
        kind: &Kind,
        namespace: &str,
        wanted: (&'static str, &str),
        keep: impl Fn(Value) -> Option<T> + Send + Sync,
    ) -> Result<Vec<T>, ApiError> {
        let place = if namespace.is_empty() { "" } else { " in " };
        let what = format!("{}{place}{namespace}", kind.plural);
        let about = RequestInfo { verb: "list", what, plural: kind.plural.clone() };
        let path = kind.url_path(namespace, &about)?;
        let mut begun = 1;
        loop {
            match self.fetch_pages(&path, wanted, &about, &keep).await {
                Err(failure)
                    if failure.reason() == Some(&StatusReason::Expired) && begun < MAX_ATTEMPTS =>
                {
                    begun += 1;
                }
                ended => return ended,
            }
        }
    }

    async fn fetch_pages<T: Send>(
        &self,
        path: &str,
        (form, selector): (&'static str, &str),
        about: &RequestInfo,
        keep: &(impl Fn(Value) -> Option<T> + Send + Sync),
    ) -> Result<Vec<T>, ApiError> {
        let mut all = Vec::new();
        let mut next = String::new();
        for _ in 0..MAX_PAGES {
            let mut address = format!("{path}?limit={PAGE_SIZE}");
            for (parameter, value) in [("labelSelector", selector), ("continue", &next)] {
                if !value.is_empty() {
                    address.push_str(&format!("&{parameter}={}", percent_encode(value, b"")));
                }
            }
            let Some(request) = build_request(Method::GET, &address, form, None) else {
                return Err(about.unanswered("the server's place in the list is none".to_owned()));
            };
            let mut answer =
                self.send_read(&PreparedRequest { request, about: about.clone() }).await?;
            match answer.object.get_mut("items").map(Value::take) {
                Some(Value::Array(items)) => all.extend(items.into_iter().filter_map(keep)),
                // How Go writes an empty list.
                Some(Value::Null) => {}
                Some(Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_))
                | None => return Err(about.unanswered("the answer is no list".to_owned())),
            }
            let place = answer.object.pointer("/metadata/continue").and_then(Value::as_str);
            next = place.unwrap_or_default().to_owned();
            if next.is_empty() {
                return Ok(all);
            }
        }
        Err(about.unanswered(format!("the list has more than {MAX_PAGES} pages of {PAGE_SIZE}")))
    }
}

/// Adds `apiVersion` and `kind`, which the server omits from list items.
fn add_type_meta(item: &mut Value, kind: &Kind) {
    let Kind { group, version, kind, plural: _, namespaced: _, listable: _ } = kind;
    let slash = if group.is_empty() { "" } else { "/" };
    if let Some(item) = item.as_object_mut() {
        item.insert("apiVersion".to_owned(), json!(format!("{group}{slash}{version}")));
        item.insert("kind".to_owned(), json!(kind));
    }
}
