//! Recognizes paths that no Kubernetes object or stack resource has: members of other conftest
//! inputs, and unknown metadata fields.

use super::super::data::closest_name;

/// Members that no Kubernetes kind has, and the type of document each belongs to.
const FOREIGN_MEMBERS: &[(&str, &str)] = &[
    ("AWSTemplateFormatVersion", TEMPLATE),
    ("Outputs", TEMPLATE),
    ("Parameters", TEMPLATE),
    ("Resources", TEMPLATE),
    ("effect", "the plan; leave out `input = \"object\"` for rules that check it"),
    ("format_version", TERRAFORM),
    ("locals", TERRAFORM),
    ("output_changes", TERRAFORM),
    ("planned_values", TERRAFORM),
    ("prior_state", TERRAFORM),
    ("proposal", "the plan; leave out `input = \"object\"` for rules that check it"),
    ("request", "a request of an admission controller"),
    ("resource", TERRAFORM),
    ("resource_changes", TERRAFORM),
    ("resource_drift", TERRAFORM),
    ("review", "a request of Gatekeeper"),
    ("terraform", TERRAFORM),
    ("terraform_version", TERRAFORM),
];
const TEMPLATE: &str = "a whole template; a resource has `Type` and `Properties`";
const TERRAFORM: &str = "Terraform";
/// Item members of the inputs that conftest passes as a list.
const LIST_ITEM_MEMBERS: &[&str] = &["Cmd", "contents", "path"];
/// Fields of `ObjectMeta` in any version.
const METADATA: &[&str] = &[
    "annotations",
    "clusterName",
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "finalizers",
    "generateName",
    "generation",
    "initializers",
    "labels",
    "managedFields",
    "name",
    "namespace",
    "ownerReferences",
    "resourceVersion",
    "selfLink",
    "uid",
];

/// Returns a message and a hint if no object can have this path.
pub(super) fn diagnose_path(place: &[Option<String>]) -> Option<(String, String)> {
    let mut steps = place.iter().map(Option::as_deref);
    let advice = "remove the rule, or name the packages for objects in `namespaces`";
    match (steps.next()?, steps.next()) {
        (None, Some(Some(name))) if LIST_ITEM_MEMBERS.contains(&name) => {
            Some(("`input` is one object, not a list".to_owned(), advice.to_owned()))
        }
        (Some("metadata"), Some(Some(name))) if !METADATA.contains(&name) => {
            let near = closest_name(name, METADATA.iter().copied());
            let hint = near.map_or(String::new(), |near| format!("did you mean `{near}`?"));
            Some((format!("no object has `{name}` in its metadata"), hint))
        }
        (Some(name @ ("kind" | "apiVersion")), Some(_)) => {
            Some((format!("`{name}` is a string"), String::new()))
        }
        (Some(name), _) => {
            let (_, other) = FOREIGN_MEMBERS.iter().find(|(other, _)| *other == name)?;
            Some((format!("no object has `{name}`: it belongs to {other}"), advice.to_owned()))
        }
        (None, _) => None,
    }
}

/// Whether `terraform show -json` prints this member, and no object has it. `resource` and the like
/// belong to Terraform's source code.
pub(super) fn is_terraform_plan_member(name: &str) -> bool {
    FOREIGN_MEMBERS.contains(&(name, TERRAFORM))
        && !matches!(name, "locals" | "resource" | "terraform")
}

/// Whether a kind can have this name: it begins with a capital letter.
pub(super) fn is_kind(name: &str) -> bool {
    !name.starts_with(|c: char| c.is_ascii_lowercase())
}
