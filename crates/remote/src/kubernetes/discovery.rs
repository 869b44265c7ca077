//! Finds the kinds that the cluster serves, using aggregated discovery. An unresponsive aggregated
//! API server makes only its own kinds unknown.

use std::collections::BTreeSet;

use futures_util::future::try_join;
use http::Method;
use serde_json::Value;

use super::cluster::Cluster;
use super::response::ApiError;
use super::transport::RequestInfo;

/// The only supported format: all groups in one response, with failed ones marked.
const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/// A kind as the cluster serves it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Kind {
    /// API group; empty for the core API.
    pub group: String,
    /// Version.
    pub version: String,
    /// Kind.
    pub kind: String,
    /// Plural, as in paths.
    pub plural: String,
    /// Whether its objects have a namespace.
    pub namespaced: bool,
    /// Whether it can be listed.
    pub listable: bool,
}

impl Kind {
    /// The kind of namespaces.
    pub fn namespace() -> Self {
        Self {
            group: String::new(),
            version: "v1".to_owned(),
            kind: "Namespace".to_owned(),
            plural: "namespaces".to_owned(),
            namespaced: false,
            listable: true,
        }
    }
}

/// Every kind that the cluster serves.
#[derive(Clone, Debug, Default)]
pub struct ServedKinds {
    /// In the order of the cluster's preference within a group.
    all: Vec<Kind>,
    /// Each `group/version` whose API server is unavailable.
    unavailable: BTreeSet<String>,
}

impl ServedKinds {
    /// The kind at an `apiVersion`.
    pub fn find(&self, api_version: &str, kind: &str) -> Option<&Kind> {
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        self.all.iter().find(|one| {
            (one.group.as_str(), one.version.as_str(), one.kind.as_str()) == (group, version, kind)
        })
    }

    /// The kind in the version that the cluster prefers.
    pub fn preferred(&self, group: &str, kind: &str) -> Option<&Kind> {
        self.all.iter().find(|one| (one.group.as_str(), one.kind.as_str()) == (group, kind))
    }

    /// Whether the API server for an `apiVersion` is unavailable, so that its kinds are unknown.
    pub fn is_unavailable(&self, api_version: &str) -> bool {
        self.unavailable.contains(api_version)
    }

    /// Each `group/version` whose API server is unavailable.
    pub fn unavailable(&self) -> impl Iterator<Item = &str> {
        self.unavailable.iter().map(String::as_str)
    }

    /// Every kind in every version.
    pub fn iter(&self) -> impl Iterator<Item = &Kind> {
        self.all.iter()
    }

    /// Every kind, once, in its preferred version.
    pub fn iter_preferred(&self) -> impl Iterator<Item = &Kind> {
        let first = |one: &&Kind| self.preferred(&one.group, &one.kind) == Some(*one);
        self.all.iter().filter(first)
    }
}

impl Cluster {
    /// Fetches the served kinds.
    pub(super) async fn discover(&self) -> Result<ServedKinds, ApiError> {
        let (mut kinds, groups) =
            try_join(self.discover_at("/api"), self.discover_at("/apis")).await?;
        kinds.all.extend(groups.all);
        kinds.unavailable.extend(groups.unavailable);
        Ok(kinds)
    }

    /// The version of the API server, such as `v1.34.3`.
    ///
    /// # Errors
    /// [`ApiError`].
    pub async fn version(&self) -> Result<String, ApiError> {
        let about =
            RequestInfo { verb: "get", what: "the version".to_owned(), plural: String::new() };
        let answer = self.fetch(&about, Method::GET, "/version", "application/json", None).await?;
        let version = answer.get("gitVersion").and_then(Value::as_str).map(str::to_owned);
        version.ok_or_else(|| about.unanswered("the answer names no version".to_owned()))
    }

    async fn discover_at(&self, address: &str) -> Result<ServedKinds, ApiError> {
        let about = RequestInfo {
            verb: "get",
            what: format!("the kinds that the cluster serves ({address})"),
            plural: String::new(),
        };
        let answer = self.fetch(&about, Method::GET, address, AGGREGATED, None).await?;
        parse_discovery(&answer).map_err(|message| about.unanswered(message))
    }
}

/// Parses a discovery response. Fails if it is incomplete.
fn parse_discovery(list: &Value) -> Result<ServedKinds, String> {
    let text = |value: &Value, name: &str| {
        value.get(name).and_then(Value::as_str).unwrap_or_default().to_owned()
    };
    if text(list, "kind") != "APIGroupDiscoveryList"
        || text(list, "apiVersion") != "apidiscovery.k8s.io/v2"
    {
        return Err("the server does not list its kinds in one piece (aggregated discovery, \
                    Kubernetes 1.30 or later)"
            .to_owned());
    }
    let rest = list.pointer("/metadata/continue").and_then(Value::as_str).unwrap_or_default();
    let Some(groups) = list.get("items").and_then(Value::as_array).filter(|_| rest.is_empty())
    else {
        return Err("the list of kinds is not whole".to_owned());
    };
    let (mut all, mut unavailable) = (Vec::new(), BTreeSet::new());
    for item in groups {
        let group = item.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
        for served in item.get("versions").and_then(Value::as_array).into_iter().flatten() {
            let version = text(served, "version");
            if text(served, "freshness") != "Current" {
                // Any resources listed here are out of date.
                unavailable.insert(format!("{group}/{version}"));
                continue;
            }
            let resources = served.get("resources").and_then(Value::as_array);
            for resource in resources.into_iter().flatten() {
                let kind = resource.pointer("/responseKind/kind").and_then(Value::as_str);
                // An entry that has only subresources has no kind.
                let Some(kind) = kind.filter(|kind| !kind.is_empty()) else {
                    continue;
                };
                let verbs = resource.get("verbs").and_then(Value::as_array);
                all.push(Kind {
                    group: group.to_owned(),
                    version: version.clone(),
                    kind: kind.to_owned(),
                    plural: text(resource, "resource"),
                    namespaced: text(resource, "scope") == "Namespaced",
                    listable: verbs.is_some_and(|verbs| verbs.iter().any(|verb| verb == "list")),
                });
            }
        }
    }
    Ok(ServedKinds { all, unavailable })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn list(freshness: &str) -> Value {
        let resource = |plural: &str, kind: &str, scope: &str, verbs: Value| {
            json!({"resource": plural, "scope": scope, "verbs": verbs,
                "responseKind": {"group": "", "version": "", "kind": kind},
                "subresources": [{"subresource": "scale", "responseKind": {"kind": "Scale"}}]})
        };
        json!({
            "kind": "APIGroupDiscoveryList", "apiVersion": "apidiscovery.k8s.io/v2", "metadata": {},
            "items": [
                {"metadata": {"name": "apps"}, "versions": [{"version": "v1",
                    "freshness": "Current", "resources": [
                        resource("deployments", "Deployment", "Namespaced", json!(["get", "list"])),
                        resource("only-subresources", "", "Namespaced", json!([]))]}]},
                {"metadata": {"name": "metrics.k8s.io"}, "versions": [
                    {"version": "v2", "freshness": "Current", "resources": [
                        resource("nodes", "NodeMetrics", "Cluster", json!(["get"]))]},
                    {"version": "v1", "freshness": freshness, "resources": [
                        resource("nodes", "NodeMetrics", "Cluster", json!(["get", "list"]))]}]},
            ],
        })
    }

    #[test]
    fn kinds_are_listed_with_plural_scope_and_whether_they_can_be_listed() {
        let kinds = parse_discovery(&list("Current")).unwrap();
        let shown: Vec<_> = kinds
            .iter_preferred()
            .map(|one| {
                let name = format!("{}/{}/{}", one.group, one.version, one.kind);
                (name, one.plural.clone(), one.namespaced, one.listable)
            })
            .collect();
        assert_eq!(
            shown,
            [
                ("apps/v1/Deployment".to_owned(), "deployments".to_owned(), true, true),
                ("metrics.k8s.io/v2/NodeMetrics".to_owned(), "nodes".to_owned(), false, false),
            ]
        );
        assert!(kinds.find("metrics.k8s.io/v1", "NodeMetrics").is_some_and(|one| one.listable));
        assert!(kinds.find("apps/v1", "Scale").is_none(), "subresources are no kinds");
    }

    #[test]
    fn unavailable_api_does_not_hide_other_kinds() {
        let kinds = parse_discovery(&list("Stale")).unwrap();
        assert_eq!(kinds.unavailable().collect::<Vec<_>>(), ["metrics.k8s.io/v1"]);
        assert!(kinds.find("metrics.k8s.io/v1", "NodeMetrics").is_none());
        assert!(kinds.find("metrics.k8s.io/v2", "NodeMetrics").is_some());
        assert!(kinds.find("apps/v1", "Deployment").is_some());
        assert!(!kinds.is_unavailable("apps/v1"));
    }

    #[test]
    fn incomplete_list_is_an_error() {
        let mut odd = list("Current");
        odd["metadata"]["continue"] = json!("more");
        assert!(parse_discovery(&odd).is_err());
        for old in [json!({"kind": "APIGroupList", "groups": []}), json!({}), json!(null)] {
            assert!(parse_discovery(&old).unwrap_err().contains("aggregated discovery"), "{old}");
        }
        let mut none = list("Current");
        none["items"] = json!(null);
        assert!(parse_discovery(&none).is_err());
    }
}
