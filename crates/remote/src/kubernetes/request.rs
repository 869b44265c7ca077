//! Builds the request for one object, without I/O.

use countersign_manifest::document::operation::Propagation;
use http::Method;
use serde::Serialize as _;
use serde_json::ser::PrettyFormatter;
use serde_json::{Serializer, Value, json};

use super::discovery::Kind;
use super::response::{ApiError, StatusError, StatusReason};
use super::transport::{PreparedRequest, RequestInfo, build_request};

/// Our field manager name.
pub const FIELD_MANAGER: &str = "countersign";

/// Identifies an object in the API.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectRef {
    /// Its kind, as the cluster serves it.
    pub kind: Kind,
    /// Namespace; empty for a cluster-scoped kind.
    pub namespace: String,
    /// Name.
    pub name: String,
}

/// A write to an object. The body always has preconditions: `metadata.uid` and
/// `metadata.resourceVersion` of the object that was read, or `resourceVersion: "1"` without a uid
/// for one that must not exist yet.
#[derive(Clone, Debug, PartialEq)]
pub enum Mutation {
    /// Server-side apply: the fields to own, as this manager.
    Apply {
        /// The body.
        body: Value,
        /// Whether fields of other managers are taken over.
        force: bool,
    },
    /// JSON Merge Patch (RFC 7396), with the preconditions in `metadata`.
    Merge(Value),
    /// JSON Patch (RFC 6902), starting with a `test` of uid and resourceVersion.
    JsonPatch(Value),
    /// POST, for ledger objects and reviews.
    Create(Value),
    /// PUT, for ledger objects.
    Replace(Value),
    /// Deletion.
    Delete {
        /// uid of the object to delete.
        uid: String,
        /// The version that was read.
        resource_version: String,
        /// What happens to dependents.
        propagation: Propagation,
    },
}

/// A request to change one object.
#[derive(Clone, Debug, PartialEq)]
pub struct ObjectRequest {
    /// The object.
    pub place: ObjectRef,
    /// The write.
    pub change: Mutation,
}

/// Whether a request is only previewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DryRun {
    /// The server changes nothing.
    Yes,
    /// The server stores the change.
    No,
}

impl ObjectRef {
    /// Builds the GET request for this object.
    pub(super) fn get_request(&self) -> Result<PreparedRequest, ApiError> {
        let about = self.request_info("get");
        let address = self.url_path(&about)?;
        prepare_request(about, Method::GET, &address, None)
    }

    fn request_info(&self, verb: &'static str) -> RequestInfo {
        let Self { kind, namespace, name } = self;
        let slash = if namespace.is_empty() { "" } else { "/" };
        let what = format!("{} {namespace}{slash}{name}", kind.kind);
        RequestInfo { verb, what, plural: kind.plural.clone() }
    }

    /// The object's URL path. A name cannot escape its segment.
    fn url_path(&self, about: &RequestInfo) -> Result<String, ApiError> {
        match encode_segment(&self.name) {
            Some(name) => Ok(format!("{}/{name}", self.kind.url_path(&self.namespace, about)?)),
            None => Err(invalid_path_error(about, "no object can have this name")),
        }
    }
}

impl Kind {
    /// The collection's URL path. `namespace` is empty for all namespaces or cluster scope.
    pub(super) fn url_path(
        &self,
        namespace: &str,
        about: &RequestInfo,
    ) -> Result<String, ApiError> {
        let Self { group, version, kind: _, plural, namespaced, listable: _ } = self;
        let (Some(version), Some(plural)) = (encode_segment(version), encode_segment(plural))
        else {
            return Err(invalid_path_error(about, "the cluster's name for the kind is none"));
        };
        let root = match (group.as_str(), encode_segment(group)) {
            ("", _) => format!("/api/{version}"),
            (_, Some(group)) => format!("/apis/{group}/{version}"),
            (_, None) => {
                return Err(invalid_path_error(about, "the cluster's name for the kind is none"));
            }
        };
        match (namespace, encode_segment(namespace)) {
            ("", _) => Ok(format!("{root}/{plural}")),
            (_, Some(name)) if *namespaced => Ok(format!("{root}/namespaces/{name}/{plural}")),
            (_, Some(_)) => {
                Err(invalid_path_error(about, "objects of this kind have no namespace"))
            }
            (_, None) => Err(invalid_path_error(about, "no namespace can have this name")),
        }
    }
}

impl ObjectRequest {
    /// Builds the HTTP request. The path identifies the object; the query marks a dry run.
    pub(super) fn prepare(&self, dry_run: DryRun) -> Result<PreparedRequest, ApiError> {
        let Self { place, change } = self;
        let dry = match dry_run {
            DryRun::Yes => "dryRun=All&",
            DryRun::No => "",
        };
        let strict = format!("{dry}fieldManager={FIELD_MANAGER}&fieldValidation=Strict");
        let (verb, method, kind, body, query) = match change {
            Mutation::Apply { body, force } => (
                "patch",
                Method::PATCH,
                "application/apply-patch+yaml",
                to_yaml_safe_json(body),
                format!("{dry}fieldManager={FIELD_MANAGER}&force={force}&fieldValidation=Strict"),
            ),
            Mutation::Merge(body) => {
                ("patch", Method::PATCH, "application/merge-patch+json", body.to_string(), strict)
            }
            Mutation::JsonPatch(body) => {
                ("patch", Method::PATCH, "application/json-patch+json", body.to_string(), strict)
            }
            Mutation::Create(body) => {
                ("create", Method::POST, "application/json", body.to_string(), strict)
            }
            Mutation::Replace(body) => {
                ("update", Method::PUT, "application/json", body.to_string(), strict)
            }
            Mutation::Delete { uid, resource_version, propagation } => {
                let mut options = json!({
                    "apiVersion": "v1",
                    "kind": "DeleteOptions",
                    "preconditions": {"uid": uid, "resourceVersion": resource_version},
                    "propagationPolicy": propagation,
                });
                if let (DryRun::Yes, Some(options)) = (dry_run, options.as_object_mut()) {
                    options.insert("dryRun".to_owned(), json!(["All"]));
                }
                let query = dry.trim_end_matches('&').to_owned();
                ("delete", Method::DELETE, "application/json", options.to_string(), query)
            }
        };
        let about = place.request_info(verb);
        if place.kind.namespaced == place.namespace.is_empty() {
            return Err(invalid_path_error(
                &about,
                "it lacks a namespace, or has one that its kind has not",
            ));
        }
        let path = match matches!(change, Mutation::Create(_)) {
            true => place.kind.url_path(&place.namespace, &about)?,
            false => place.url_path(&about)?,
        };
        let mark = if query.is_empty() { "" } else { "?" };
        let address = format!("{path}{mark}{query}");
        prepare_request(about, method, &address, Some((kind, body.into_bytes())))
    }
}

/// Serializes JSON for a server that parses it as YAML. Escapes the characters that YAML would
/// fold, drop or reject, and breaks the line after every comma and bracket. Any bracket may start
/// a YAML key until its line ends (or for 1,024 characters), so a single line costs the server 50%
/// more time and three times the memory.
fn to_yaml_safe_json(body: &Value) -> String {
    let mut written = Vec::new();
    let layout = PrettyFormatter::with_indent(b"");
    let serialized = body.serialize(&mut Serializer::with_formatter(&mut written, layout));
    let text = match (serialized, String::from_utf8(written)) {
        (Ok(()), Ok(text)) => text,
        // Unreachable: a `Value` always serializes to UTF-8.
        (Err(_), _) | (_, Err(_)) => body.to_string(),
    };
    // YAML 1.1 (5.1, 5.4): extra line breaks and unprintable characters. Only strings have them.
    let other = |letter: char| {
        matches!(
            letter,
            '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
        )
    };
    if !text.contains(other) {
        return text;
    }
    text.chars().fold(String::with_capacity(text.len()), |mut text, letter| {
        match other(letter) {
            true => text.push_str(&format!("\\u{:04x}", u32::from(letter))),
            false => text.push(letter),
        }
        text
    })
}

fn prepare_request(
    about: RequestInfo,
    method: Method,
    address: &str,
    content: Option<(&'static str, Vec<u8>)>,
) -> Result<PreparedRequest, ApiError> {
    match build_request(method, address, "application/json", content) {
        Some(request) => Ok(PreparedRequest { request, about }),
        None => Err(invalid_path_error(&about, "its address cannot be written")),
    }
}

/// The error for a request that is not sent because it would address the wrong object.
fn invalid_path_error(about: &RequestInfo, why: &str) -> ApiError {
    ApiError::Refused(Box::new(StatusError {
        verb: about.verb,
        what: about.what.clone(),
        status: 0,
        reason: StatusReason::Malformed,
        reason_words: why.to_owned(),
        message: String::new(),
        causes: Vec::new(),
        retry_after: None,
    }))
}

/// Encodes a name as a path segment (RFC 3986); `None` if it could escape the segment.
fn encode_segment(name: &str) -> Option<String> {
    if matches!(name, "" | "." | "..") || name.contains(['/', '%']) {
        return None;
    }
    Some(percent_encode(name, b":"))
}

/// Percent-encodes all but the unreserved characters of RFC 3986 and those to `keep`.
pub(super) fn percent_encode(text: &str, keep: &[u8]) -> String {
    let mut written = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) || keep.contains(&byte) {
            true => written.push(char::from(byte)),
            false => written.push_str(&format!("%{byte:02X}")),
        }
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kind(group: &str, version: &str, plural: &str, namespaced: bool) -> Kind {
        Kind {
            group: group.to_owned(),
            version: version.to_owned(),
            kind: "Thing".to_owned(),
            plural: plural.to_owned(),
            namespaced,
            listable: true,
        }
    }

    fn place(kind: Kind, namespace: &str, name: &str) -> ObjectRef {
        ObjectRef { kind, namespace: namespace.to_owned(), name: name.to_owned() }
    }

    fn request_parts(asked: &PreparedRequest) -> (String, String, String, String) {
        let (head, body) = asked.request.clone().into_parts();
        let kind = head.headers.get("content-type").map_or("", |kind| kind.to_str().unwrap());
        let body = String::from_utf8(body).unwrap();
        (head.method.to_string(), head.uri.to_string(), kind.to_owned(), body)
    }

    #[test]
    fn yaml_body_has_one_bracket_per_line_and_no_indent() {
        let body = json!({"a": {"b": [1, {"c": "{ü\n"}], "d": {}}});
        let lines = ["{", r#""a": {"#, r#""b": ["#, "1,", "{", r#""c": "{ü\n""#, "}"];
        let rest = ["],", r#""d": {}"#, "}", "}"];
        assert_eq!(to_yaml_safe_json(&body), [&lines[..], &rest].concat().join("\n"));
        let odd = json!("a\u{85}b \u{2028} c\u{7f}\u{feff}ü\u{a0}");
        let text = to_yaml_safe_json(&odd);
        assert_eq!(text, "\"a\\u0085b \\u2028 c\\u007f\\ufeffü\u{a0}\"");
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), odd);
    }

    #[test]
    fn each_change_is_one_exact_request() {
        let config = "/api/v1/namespaces/shop/configmaps";
        let strict = "fieldManager=countersign&fieldValidation=Strict";
        let body = json!({"a": 1});
        let delete = Mutation::Delete {
            uid: "u".to_owned(),
            resource_version: "7".to_owned(),
            propagation: Propagation::Foreground,
        };
        let cases = [
            (
                Mutation::Apply { body: body.clone(), force: false },
                "PATCH",
                format!(
                    "{config}/flags?DRYfieldManager=countersign&force=false&fieldValidation=Strict"
                ),
                "application/apply-patch+yaml",
            ),
            (
                Mutation::Apply { body: body.clone(), force: true },
                "PATCH",
                format!(
                    "{config}/flags?DRYfieldManager=countersign&force=true&fieldValidation=Strict"
                ),
                "application/apply-patch+yaml",
            ),
            (
                Mutation::Merge(body.clone()),
                "PATCH",
                format!("{config}/flags?DRY{strict}"),
                "application/merge-patch+json",
            ),
            (
                Mutation::JsonPatch(body.clone()),
                "PATCH",
                format!("{config}/flags?DRY{strict}"),
                "application/json-patch+json",
            ),
            (
                Mutation::Create(body.clone()),
                "POST",
                format!("{config}?DRY{strict}"),
                "application/json",
            ),
            (
                Mutation::Replace(body),
                "PUT",
                format!("{config}/flags?DRY{strict}"),
                "application/json",
            ),
        ];
        for (change, method, address, content) in cases {
            let place = place(kind("", "v1", "configmaps", true), "shop", "flags");
            let call = ObjectRequest { place, change };
            for (dry_run, dry) in [(DryRun::Yes, "dryRun=All&"), (DryRun::No, "")] {
                let expected = (method.to_owned(), address.replace("DRY", dry), content.to_owned());
                let (method, uri, content, body) = request_parts(&call.prepare(dry_run).unwrap());
                assert_eq!((method, uri, content), expected);
                let body: Value = serde_json::from_str(&body).unwrap();
                assert_eq!(body, json!({"a": 1}));
            }
        }
        let place = place(kind("apps", "v1", "deployments", true), "shop", "web");
        let call = ObjectRequest { place, change: delete };
        let (method, uri, _, body) = request_parts(&call.prepare(DryRun::No).unwrap());
        assert_eq!(
            (method.as_str(), uri.as_str()),
            ("DELETE", "/apis/apps/v1/namespaces/shop/deployments/web")
        );
        let mut options = json!({"apiVersion": "v1", "kind": "DeleteOptions",
            "preconditions": {"uid": "u", "resourceVersion": "7"},
            "propagationPolicy": "Foreground"});
        assert_eq!(serde_json::from_str::<Value>(&body).unwrap(), options);
        let (_, uri, _, body) = request_parts(&call.prepare(DryRun::Yes).unwrap());
        assert!(uri.ends_with("/web?dryRun=All"), "{uri}");
        options["dryRun"] = json!(["All"]);
        assert_eq!(serde_json::from_str::<Value>(&body).unwrap(), options);
    }

    #[test]
    fn names_cannot_escape_their_path_segment() {
        let roles = || kind("rbac.authorization.k8s.io", "v1", "clusterroles", false);
        let read = |name: &str| {
            place(roles(), "", name).get_request().map(|asked| request_parts(&asked).1)
        };
        let root = "/apis/rbac.authorization.k8s.io/v1/clusterroles";
        assert_eq!(read("system:node").unwrap(), format!("{root}/system:node"));
        assert_eq!(read("a?b#c d").unwrap(), format!("{root}/a%3Fb%23c%20d"));
        assert_eq!(read("é").unwrap(), format!("{root}/%C3%A9"));
        for bad in ["", ".", "..", "a/b", "a%2fb", "../x"] {
            assert_eq!(read(bad).unwrap_err().reason(), Some(&StatusReason::Malformed), "{bad}");
        }
        let maps = || kind("", "v1", "configmaps", true);
        for (kind, namespace) in [(maps(), "a/b"), (maps(), ".."), (roles(), "shop")] {
            assert!(place(kind, namespace, "x").get_request().is_err(), "{namespace}");
        }
        for (kind, namespace) in [(maps(), ""), (roles(), "shop")] {
            let call = ObjectRequest {
                place: place(kind, namespace, "x"),
                change: Mutation::Merge(json!({})),
            };
            assert!(call.prepare(DryRun::No).is_err(), "{namespace}");
        }
    }
}
