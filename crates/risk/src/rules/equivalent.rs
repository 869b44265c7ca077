//! Recognizes two spellings of the same value in a Kubernetes object.

use serde_json::Value;

use super::compare::amount;

/// The ends of the names of fields, in lowercase, whose host names are compared letter by letter: by
/// a TLS client, or with the `Host` of a request.
const LITERAL_NAMES: [&str; 7] =
    ["altnames", "audiences", "commonname", "dnsnames", "hostnames", "servername", "sni"];

/// Whether two values of a field differ only in units, or in how fully they name a Service of
/// `namespace`.
// Recursion is bounded by the depth limit that applies when a document is parsed.
pub(crate) fn are_equivalent(field: &str, old: &Value, new: &Value, namespace: &str) -> bool {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            old.len() == new.len()
                && old.iter().all(|(name, value)| {
                    new.get(name).is_some_and(|other| are_equivalent(name, value, other, namespace))
                })
        }
        (Value::Array(old), Value::Array(new)) => {
            old.len() == new.len()
                && old.iter().zip(new).all(|(old, new)| are_equivalent(field, old, new, namespace))
        }
        (Value::String(old), Value::String(new)) => {
            old == new || is_same_amount(old, new) || is_same_host(field, old, new, namespace)
        }
        _ => old == new,
    }
}

fn is_same_host(field: &str, old: &str, new: &str, namespace: &str) -> bool {
    if !old.contains(".svc") && !new.contains(".svc") {
        return false;
    }
    let field = field.to_ascii_lowercase();
    !LITERAL_NAMES.iter().any(|end| field.ends_with(end))
        && shorten_hosts(old, namespace) == shorten_hosts(new, namespace)
}

/// `1Gi` and `1024Mi`, or `1h` and `60m`. Without a unit, `1.10` may be a version.
fn is_same_amount(old: &str, new: &str) -> bool {
    let has_unit = |text: &str| text.ends_with(char::is_alphabetic);
    let is_duration = [old, new].iter().any(|text| text.contains(['s', 'h', 'd']));
    let value = amount(old, is_duration);
    has_unit(old) && has_unit(new) && value.is_some() && value == amount(new, is_duration)
}

fn shorten_hosts(text: &str, namespace: &str) -> String {
    text.replace(".svc.cluster.local", ".svc").replace(&format!(".{namespace}.svc"), "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_spelling_is_equivalent() {
        let is_same = |old: &str, new: &str| are_equivalent("a", &old.into(), &new.into(), "shop");
        assert!(is_same("1Gi", "1024Mi") && is_same("1h", "60m"));
        assert!(is_same("http://web:80", "http://web.shop.svc.cluster.local:80"));
        assert!(!is_same("1G", "1Gi") && !is_same("1.10", "1.1") && !is_same("30", "30s"));
        assert!(!is_same("web", "web.wiki.svc.cluster.local"));
        assert!(!are_equivalent("dnsNames", &"web.shop.svc".into(), &"web".into(), "shop"));
    }
}
