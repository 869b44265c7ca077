//! Finds the Services whose host names appear in environment variables and ConfigMap values.

use countersign_core::document::ids::ResourceId;
use serde_json::Value;

use crate::objects::object_fields::{containers, id, list, members, template, text};
use crate::rules::references::service_of;

/// A variable with one of these in its name may hold a bare host name.
const ADDRESS_WORDS: [&str; 7] =
    ["ADDR", "BACKEND", "BROKER", "ENDPOINT", "HOST", "SERVER", "UPSTREAM"];

/// Longer values are files, not variables.
const MAX_VALUE_BYTES: usize = 1024;

/// A host name that may be that of a Service.
pub(super) struct Address {
    pub(super) service: ResourceId,
    /// Whether it has `.svc`, so that it can be nothing else.
    pub(super) is_in_cluster: bool,
}

/// The Services that an object may call. Most of them do not exist.
pub(super) fn addresses(own: &ResourceId, object: &Value) -> Vec<Address> {
    let pods = template(&own.group, &own.kind, object).into_iter().flat_map(containers);
    let variables = pods.flat_map(|container| list(container, "/env"));
    let variables = variables.map(|variable| (text(variable, "/name"), text(variable, "/value")));
    let data = members(object, "/data").filter(|_| own.kind == "ConfigMap");
    variables
        .chain(data.filter_map(|(name, value)| Some((name, value.as_str()?))))
        .filter(|(_, value)| value.len() <= MAX_VALUE_BYTES)
        .flat_map(|(name, value)| {
            value.split([',', ' ', ';', '\n', '"']).filter_map(move |v| host(name, v))
        })
        .filter_map(|host| {
            let (name, namespace) = service_of(host, &own.namespace)?;
            let service = id("", "Service", namespace, name);
            Some(Address { service, is_in_cluster: host.split('.').nth(2) == Some("svc") })
        })
        .collect()
}

/// The host in a URL, in `host:port`, or in a variable that is named like an address.
fn host<'a>(variable: &str, value: &'a str) -> Option<&'a str> {
    let url = value.split_once("://").map(|(_, rest)| rest);
    let authority = url.unwrap_or(value).split(['/', '?']).next()?.rsplit('@').next()?;
    let (host, port) = authority.split_once(':').unwrap_or((authority, ""));
    let variable = variable.to_ascii_uppercase();
    let is_address = url.is_some()
        || port.parse::<u16>().is_ok()
        || host.contains(".svc")
        || ADDRESS_WORDS.iter().any(|word| variable.contains(word));
    (is_address && !host.is_empty()).then_some(host)
}
