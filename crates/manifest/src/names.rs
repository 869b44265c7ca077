//! Validates object names, namespaces, kinds and groups as the API server does.
//!
//! Sources: k8s.io/apimachinery, `pkg/util/validation` and `pkg/api/validate/content`; the
//! validation of each API group; OpenShift, which allows arbitrary names for users and images.

use countersign_core::document::ids::Label;

/// Kinds whose names only have to be valid URL path segments.
const PATH_SEGMENT_KINDS: [(&str, &str); 3] = [
    ("apiregistration.k8s.io", "APIService"),
    ("certificates.k8s.io", "ClusterTrustBundle"),
    ("networking.k8s.io", "IPAddress"),
];

/// Groups in which that applies to every kind.
const PATH_SEGMENT_GROUPS: [&str; 5] = [
    "authorization.openshift.io",
    "image.openshift.io",
    "oauth.openshift.io",
    "rbac.authorization.k8s.io",
    "user.openshift.io",
];

/// Describes a valid RFC 1123 label, for error messages.
pub const LABEL_RULE: &str = "1 to 63 of a-z, 0-9 and -, with a letter or digit at either end";
const SUBDOMAIN_RULE: &str =
    "up to 253 of a-z, 0-9, - and ., with a letter or digit at either end of each part";
const PATH_SEGMENT_RULE: &str = "no `/`, `%` or control character, and not `.` or `..`";

/// Checks the name of an object of this group and kind.
///
/// # Errors
/// A description of the violated rule.
pub fn validate_object_name(group: &str, kind: &str, name: &str) -> Result<(), &'static str> {
    let (good, rule) =
        if PATH_SEGMENT_GROUPS.contains(&group) || PATH_SEGMENT_KINDS.contains(&(group, kind)) {
            (is_path_segment(name), PATH_SEGMENT_RULE)
        } else if (group, kind) == ("", "Namespace") {
            (is_label(name), LABEL_RULE)
        } else {
            (is_subdomain(name), SUBDOMAIN_RULE)
        };
    if good { Ok(()) } else { Err(rule) }
}

/// The value of a label of Kubernetes that is not empty, or the part of its key after the `/`.
pub fn is_label_value(text: &str) -> bool {
    let is_alphanumeric = |c: char| c.is_ascii_alphanumeric();
    text.len() <= 63
        && text.starts_with(is_alphanumeric)
        && text.ends_with(is_alphanumeric)
        && text.chars().all(|c| is_alphanumeric(c) || matches!(c, '-' | '_' | '.'))
}

/// RFC 1123 label.
pub fn is_label(text: &str) -> bool {
    text.parse::<Label>().is_ok()
}

/// RFC 1123 subdomain, whose parts may be of any length.
pub fn is_subdomain(text: &str) -> bool {
    let inner = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'-';
    let part = |part: &str| {
        !part.is_empty()
            && part.bytes().all(inner)
            && !part.starts_with('-')
            && !part.ends_with('-')
    };
    text.len() <= 253 && text.split('.').all(part)
}

/// A valid kind is a mixed-case label that starts with a letter.
pub(super) fn is_kind(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic()) && is_label(&text.to_ascii_lowercase())
}

fn is_path_segment(text: &str) -> bool {
    let bad = |c: char| matches!(c, '/' | '%') || c.is_control();
    !text.is_empty() && !matches!(text, "." | "..") && !text.contains(bad)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_those_that_the_api_server_takes() {
        let (long, label) = ("a".repeat(253), "a".repeat(63));
        let rbac = "rbac.authorization.k8s.io";
        for (group, kind, name, good) in [
            ("", "ConfigMap", long.as_str(), true),
            ("", "ConfigMap", &format!("{long}a"), false),
            ("", "Secret", &format!("sh.helm.release.v1.{label}a.v1"), true),
            ("", "ConfigMap", "a..b", false),
            ("", "ConfigMap", "a.-b", false),
            ("", "ConfigMap", "A", false),
            ("", "ConfigMap", "a_b", false),
            ("", "ConfigMap", "0", true),
            ("", "Namespace", label.as_str(), true),
            ("", "Namespace", &format!("{label}a"), false),
            ("", "Namespace", "a.b", false),
            ("example.org", "Thing", "a:b", false),
            (rbac, "ClusterRoleBinding", "admin ops@example.org", true),
            (rbac, "Role", "system:node", true),
            (rbac, "Role", "größe", true),
            (rbac, "Role", &long.repeat(2), true),
            (rbac, "Role", "a/b", false),
            (rbac, "Role", "100%", false),
            (rbac, "Role", "..", false),
            (rbac, "Role", "a\nb", false),
            ("apiregistration.k8s.io", "APIService", "v1.", true),
            ("networking.k8s.io", "IPAddress", "2001:db8::1", true),
            ("user.openshift.io", "User", "kube:admin", true),
        ] {
            assert_eq!(
                validate_object_name(group, kind, name).is_ok(),
                good,
                "{group} {kind} {name}"
            );
        }
    }
}
