//! Compares two sets of RBAC rules: what the second allows and the first does not.

use countersign_manifest::placeholder::UNKNOWN_VALUE;
use serde_json::{Value, json};

use crate::objects::object_fields::{RBAC, list, strings};
use crate::rules::quote;

/// A rule that expands to more permissions than this is assumed to allow escalation.
const MAX_TUPLES: usize = 20_000;

const DEFINITIONS: (&str, &str) = ("apiextensions.k8s.io", "customresourcedefinitions");

/// Resources by group and name, each with the one that Kubernetes replaces it with.
const NEWER_APIS: [[(&str, &str); 2]; 3] = [
    [("", "endpoints"), ("discovery.k8s.io", "endpointslices")],
    [("", "events"), ("events.k8s.io", "events")],
    [("extensions", "ingresses"), ("networking.k8s.io", "ingresses")],
];

/// Groups of Kubernetes whose resources have the names of better known ones.
const SECOND_GROUPS: [&str; 3] = ["events.k8s.io", "extensions", "metrics.k8s.io"];

/// These APIs only serve measurements to autoscalers.
const METRICS_GROUPS: [&str; 3] =
    ["metrics.k8s.io", "custom.metrics.k8s.io", "external.metrics.k8s.io"];

/// Summarizes the permissions that one set of rules adds to another, each as `list secrets`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::objects::class) struct AddedPermissions {
    /// The first that is added.
    pub(in crate::objects::class) first: Option<String>,
    /// The first that does more than read.
    pub(super) first_write: Option<String>,
    /// The first that allows privilege escalation.
    escalation: Option<String>,
    /// The first that reads one Secret by its name.
    named_secret: Option<String>,
    /// The first that counts as a takeover, although that depends on what else is in the cluster.
    uncertain: Option<String>,
}

/// How far the permissions of a role reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reach {
    /// Certain subjects have them in one namespace.
    Namespace,
    /// They hold in every namespace, or for everybody.
    Wide,
}

impl AddedPermissions {
    /// The first that is enough to take over. Applications read their own Secrets by name all the time.
    pub(super) fn takeover(&self, reach: Reach) -> Option<&String> {
        let named_secret = self.named_secret.as_ref().filter(|_| reach == Reach::Wide);
        self.escalation.as_ref().or(named_secret).or(self.uncertain.as_ref())
    }

    /// Whether that is known. It is not for a Secret with a given name, which may hold anything.
    pub(super) fn is_known_takeover(&self) -> bool {
        self.escalation.is_some()
    }

    fn add(&mut self, escalates: bool, describe: impl Fn() -> String) {
        self.first.get_or_insert_with(&describe);
        if escalates {
            self.escalation.get_or_insert_with(describe);
        }
    }
}

/// What a sentence has for the verb `*`.
pub(super) const EVERY_VERB: &str = "do anything with";

fn describe(held: &[Value], group: &str, resource: &str, verb: &str, name: Option<&str>) -> String {
    let is_held_in_other_group = held.iter().any(|rule| {
        strings(rule, "/apiGroups").any(|other| allows(rule, other, resource, verb, name))
            && strings(rule, "/resources").any(|named| named == resource)
    });
    let is_held_by_name = held.iter().any(|rule| {
        let first_name = strings(rule, "/resourceNames").next();
        first_name.is_some() && allows(rule, group, resource, verb, first_name)
    });
    let verb = if verb == "*" { EVERY_VERB } else { quote::name(verb) };
    let permission = match (group, resource) {
        ("*", "*") => format!("{verb} all resources"),
        ("", "*") => format!("{verb} all resources of the core API"),
        (group, "*") => format!("{verb} all resources of {}", quote::name(group)),
        ("", resource) if is_held_in_other_group => {
            format!("{verb} {} of the core API", quote::name(resource))
        }
        // The resources of an operator can have the names of others, such as `services`.
        (group, resource)
            if is_of_operator(group)
                || SECOND_GROUPS.contains(&group)
                || is_held_in_other_group =>
        {
            format!("{verb} {} of {}", quote::name(resource), quote::name(group))
        }
        (_, resource) => format!("{verb} {}", quote::name(resource)),
    };
    match name {
        Some(name) => format!("{permission} named {}", quote::name(name)),
        None if is_held_by_name => format!("{permission} other than the named ones"),
        None => permission,
    }
}

fn is_of_operator(group: &str) -> bool {
    group.contains('.') && !group.ends_with(".k8s.io")
}

fn strings_at<'a>(rule: &'a Value, pointer: &str) -> Vec<&'a str> {
    strings(rule, pointer).collect()
}

/// What `after` allows beyond `before`; both are lists of rules.
pub(in crate::objects::class) fn added_permissions(
    before: &[Value],
    after: &[Value],
) -> AddedPermissions {
    let mut found = AddedPermissions::default();
    for rule in after {
        let verbs = strings_at(rule, "/verbs");
        let urls = strings_at(rule, "/nonResourceURLs");
        for verb in &verbs {
            for url in &urls {
                if !before.iter().any(|old| allows_url(old, url, verb)) {
                    found.add(*verb == "*" || *url == "*", || {
                        format!("{} the URL {}", quote::name(verb), quote::name(url))
                    });
                }
            }
        }
        let (groups, resources) = (strings_at(rule, "/apiGroups"), strings_at(rule, "/resources"));
        let names = strings_at(rule, "/resourceNames");
        let named: Vec<Option<&str>> =
            if names.is_empty() { vec![None] } else { names.into_iter().map(Some).collect() };
        let size = [verbs.len(), groups.len(), resources.len(), named.len()]
            .into_iter()
            .fold(1usize, usize::saturating_mul);
        if size > MAX_TUPLES {
            found.add(true, || "do more than can be compared".to_owned());
            return found;
        }
        for group in &groups {
            for resource in &resources {
                for verb in &verbs {
                    for name in &named {
                        if before.iter().any(|old| allows(old, group, resource, verb, *name)) {
                            continue;
                        }
                        let says = || describe(before, group, resource, verb, *name);
                        if !matches!(*verb, "get" | "list" | "watch") {
                            found.first_write.get_or_insert_with(says);
                        }
                        let is_takeover = gains_takeover(before, group, resource, verb, *name);
                        let is_one_secret =
                            reads_secrets(group, resource, verb) && name.is_some_and(is_known_name);
                        if is_takeover && is_one_secret {
                            found.named_secret.get_or_insert_with(says);
                        }
                        let is_unknown = depends_on_cluster(group, resource, verb, *name);
                        if is_takeover && is_unknown {
                            found.uncertain.get_or_insert_with(says);
                        }
                        found.add(is_takeover && !is_one_secret && !is_unknown, says);
                    }
                }
            }
        }
    }
    found
}

/// Whether a ClusterRole allows a takeover, or aggregates roles that may.
pub(in crate::objects) fn allows_takeover(role: &Value) -> bool {
    role.get("aggregationRule").is_some() || adds_takeover(&[], list(role, "/rules"))
}

/// Whether `rules` allow a takeover that the rules which are `held` do not.
pub(in crate::objects) fn adds_takeover(held: &[Value], rules: &[Value]) -> bool {
    added_permissions(held, rules).takeover(Reach::Wide).is_some()
}

/// Whether rules allow a takeover in all namespaces, but not in one.
pub(in crate::objects) fn is_takeover_only_if_wide(rules: &[Value]) -> bool {
    let permissions = added_permissions(&[], rules);
    permissions.takeover(Reach::Wide).is_some() && permissions.takeover(Reach::Namespace).is_none()
}

/// Whether each permission that is lost is gained for the resource that replaces its own.
pub(super) fn moves_to_newer_apis(before: &[Value], after: &[Value]) -> bool {
    let mut kept = after.to_vec();
    for [(old_group, old_resource), (group, resource)] in NEWER_APIS {
        let mut verbs: Vec<&str> = before.iter().flat_map(|rule| strings(rule, "/verbs")).collect();
        verbs.retain(|verb| {
            let [was_allowed, is_allowed] = [before, after]
                .map(|rules| rules.iter().any(|rule| allows(rule, group, resource, verb, None)));
            is_allowed && !was_allowed
        });
        kept.push(json!({"apiGroups": [old_group], "resources": [old_resource], "verbs": verbs}));
    }
    added_permissions(&kept, before).first.is_none()
}

/// Nobody knows what all resources of an operator allow. The labels of a namespace only lift protections. And
/// whoever writes roles or bindings can give only their own permissions, unless they may `escalate` or `bind`.
fn depends_on_cluster(group: &str, resource: &str, verb: &str, name: Option<&str>) -> bool {
    match (group, resource) {
        // One account may be allowed anything, or nothing.
        ("", "serviceaccounts" | "serviceaccounts/token") => name.is_some(),
        ("", "namespaces") => true,
        (RBAC, _) => !matches!(verb, "*" | "bind" | "escalate"),
        _ => resource == "*" && is_of_operator(group),
    }
}

fn reads_secrets(group: &str, resource: &str, verb: &str) -> bool {
    (group, resource) == ("", "secrets") && matches!(verb, "get" | "list" | "watch")
}

/// A name that is masked or filled in later may be that of any Secret.
fn is_known_name(name: &str) -> bool {
    quote::word(name).is_some() && !name.contains(UNKNOWN_VALUE)
}

/// Whether a new permission allows a takeover that the rules `before` did not allow in the same way.
fn gains_takeover(
    before: &[Value],
    group: &str,
    resource: &str,
    verb: &str,
    name: Option<&str>,
) -> bool {
    let equivalent_verbs: &[&str] = match verb {
        // A list or a watch has the values of the Secrets.
        _ if reads_secrets(group, resource, verb) => &["list", "watch"],
        "list" | "watch" => &["list", "watch"],
        "update" | "patch" => &["update", "patch"],
        // A client that uses WebSockets asks for `get`.
        "get" if matches!(resource, "pods/exec" | "pods/attach" | "pods/portforward") => {
            &["create"]
        }
        _ => &[],
    };
    let is_held = |verb: &&str| before.iter().any(|old| allows(old, group, resource, verb, name));
    let is_own_definition = (group, resource.trim_end_matches("/status")) == DEFINITIONS
        && name.is_some_and(|name| manages_group_of(before, verb, name));
    let deletes_one_volume = (group, resource, verb) == ("", "persistentvolumes", "delete")
        && name.is_some_and(is_known_name);
    let ran_pods_already = verb == "create"
        && makes_pods(group, resource)
        && before.iter().any(|old| allows(old, "", "pods", "create", None));
    escalates(group, resource, verb)
        && !ran_pods_already
        && !equivalent_verbs.iter().any(is_held)
        && !is_own_definition
        && !deletes_one_volume
}

/// Whether the rules are those of an operator that creates its definitions, and can already do this to
/// another one of the same API group.
fn manages_group_of(rules: &[Value], verb: &str, definition: &str) -> bool {
    let (group, resource) = DEFINITIONS;
    let is_allowed = |verb: &str, name: Option<&str>| {
        rules.iter().any(|rule| allows(rule, group, resource, verb, name))
    };
    let Some((_, api_group)) = definition.split_once('.') else { return false };
    let names = rules.iter().flat_map(|rule| strings(rule, "/resourceNames"));
    let mut siblings =
        names.filter(|name| name.split_once('.').is_some_and(|(_, own)| own == api_group));
    is_known_name(definition)
        && is_allowed("create", None)
        && siblings.any(|name| is_allowed(verb, Some(name)))
}

fn allows(rule: &Value, group: &str, resource: &str, verb: &str, name: Option<&str>) -> bool {
    let sub = resource.split_once('/').map(|(_, sub)| format!("*/{sub}"));
    let resource_held = |held: &str| {
        held == "*" || held == resource || sub.as_deref().is_some_and(|sub| held == sub)
    };
    let names = strings_at(rule, "/resourceNames");
    let named = names.is_empty() || name.is_some_and(|name| names.contains(&name));
    named
        && strings_at(rule, "/apiGroups").iter().any(|held| *held == "*" || *held == group)
        && strings_at(rule, "/resources").into_iter().any(resource_held)
        && strings_at(rule, "/verbs").iter().any(|held| *held == "*" || *held == verb)
}

fn allows_url(rule: &Value, url: &str, verb: &str) -> bool {
    let held = |held: &&str| match held.strip_suffix('*') {
        Some(start) => url.starts_with(start),
        None => *held == url,
    };
    strings_at(rule, "/nonResourceURLs").iter().any(held)
        && strings_at(rule, "/verbs").iter().any(|held| *held == "*" || *held == verb)
}

fn makes_pods(group: &str, resource: &str) -> bool {
    matches!(
        (group, resource),
        ("", "replicationcontrollers")
            | ("apps", "deployments" | "statefulsets" | "daemonsets" | "replicasets")
            | ("batch", "jobs" | "cronjobs")
    )
}

/// Whether a permission allows privilege escalation through pods, Secrets, roles or the API itself.
fn escalates(group: &str, resource: &str, verb: &str) -> bool {
    let reads = matches!(verb, "get" | "list" | "watch");
    // Only the core API has anything whose reading is a takeover: Secrets, and proxies to pods and nodes.
    if reads && !group.is_empty() {
        return group == "*" && escalates("", resource, verb);
    }
    if METRICS_GROUPS.contains(&group) {
        return false;
    }
    if [group, resource].contains(&"*") || matches!(verb, "escalate" | "bind" | "impersonate") {
        return true;
    }
    if verb == "*" {
        let impersonates = matches!(resource, "users" | "groups" | "serviceaccounts")
            || group == "authentication.k8s.io";
        return impersonates
            || ["get", "create", "update", "approve"]
                .iter()
                .any(|verb| escalates(group, resource, verb));
    }
    let writes = matches!(verb, "create" | "update" | "patch" | "delete" | "deletecollection");
    let makes = matches!(verb, "create" | "update" | "patch");
    let parent = resource.split('/').next().unwrap_or(resource);
    match (group, resource) {
        ("", "pods") => verb == "create",
        ("", "pods/exec" | "pods/attach" | "pods/portforward") => matches!(verb, "create" | "get"),
        ("", "pods/ephemeralcontainers") => makes,
        ("", "serviceaccounts/token") => verb == "create",
        ("", "secrets") => matches!(verb, "get" | "list" | "watch"),
        ("", "nodes/proxy") => true,
        ("", "nodes" | "nodes/status" | "persistentvolumes" | "namespaces") => writes,
        _ if makes_pods(group, resource) => makes,
        ("rbac.authorization.k8s.io", _) => writes,
        ("admissionregistration.k8s.io" | "apiregistration.k8s.io" | "apiextensions.k8s.io", _) => {
            writes
        }
        ("certificates.k8s.io", _) => {
            writes && matches!(parent, "certificatesigningrequests" | "signers" | "*")
                || matches!(verb, "approve" | "sign" | "attest")
        }
        ("", "*/exec" | "*/attach" | "*/portforward") => writes || verb == "get",
        ("", "*/proxy") => true,
        ("", _) => parent == "*" && writes,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_permission_that_stays_for_some_names_says_so() {
        let all = json!({"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]});
        let mut named = all.clone();
        named["resourceNames"] = json!(["web"]);
        let lost = added_permissions(&[named], &[all]).first.unwrap();
        assert_eq!(lost, "get pods other than the named ones");
    }

    #[test]
    fn who_may_create_a_session_in_a_pod_gains_no_takeover_by_get() {
        let rule = |verb| json!({"apiGroups": [""], "resources": ["pods/exec"], "verbs": [verb]});
        assert!(gains_takeover(&[], "", "pods/exec", "get", None));
        assert!(!gains_takeover(&[rule("create")], "", "pods/exec", "get", None));
    }

    #[test]
    fn reading_a_resource_of_every_group_is_a_takeover_only_if_it_is_one_in_the_core_api() {
        for (resource, is_takeover) in [("pods", false), ("secrets", true), ("*", true)] {
            assert_eq!(gains_takeover(&[], "*", resource, "get", None), is_takeover, "{resource}");
        }
    }

    #[test]
    fn who_may_create_pods_gains_no_takeover_by_workloads() {
        let pods = |verb| [json!({"apiGroups": [""], "resources": ["pods"], "verbs": [verb]})];
        assert!(gains_takeover(&pods("get"), "batch", "jobs", "create", None));
        assert!(!gains_takeover(&pods("create"), "batch", "jobs", "create", None));
        assert!(gains_takeover(&pods("create"), "apps", "deployments", "patch", None));
        assert!(gains_takeover(&pods("create"), "", "secrets", "list", None));
    }

    #[test]
    fn deleting_one_named_volume_is_no_takeover() {
        assert!(!gains_takeover(&[], "", "persistentvolumes", "delete", Some("old")));
        assert!(gains_takeover(&[], "", "persistentvolumes", "patch", Some("old")));
        assert!(gains_takeover(&[], "", "persistentvolumes", "delete", None));
    }

    #[test]
    fn who_may_list_everything_gains_a_takeover_by_get_but_not_by_watch() {
        let held = [json!({"apiGroups": ["*"], "resources": ["*"], "verbs": ["list"]})];
        assert!(!gains_takeover(&held, "*", "*", "watch", None));
        assert!(gains_takeover(&held, "*", "*", "get", None));
    }

    #[test]
    fn who_may_write_roles_surely_takes_over_only_with_escalate() {
        for (verb, is_known) in [("patch", false), ("escalate", true), ("*", true)] {
            let rule = json!({"apiGroups": [RBAC], "resources": ["roles"], "verbs": [verb]});
            let added = added_permissions(&[], &[rule]);
            assert!(added.takeover(Reach::Wide).is_some());
            assert_eq!(added.is_known_takeover(), is_known, "{verb}");
        }
    }

    #[test]
    fn the_token_of_one_account_is_a_takeover_that_is_not_known() {
        let mut rule =
            json!({"apiGroups": [""], "resources": ["serviceaccounts/token"], "verbs": ["create"]});
        assert!(added_permissions(&[], std::slice::from_ref(&rule)).is_known_takeover());
        rule["resourceNames"] = json!(["web"]);
        let added = added_permissions(&[], &[rule]);
        assert!(added.takeover(Reach::Namespace).is_some() && !added.is_known_takeover());
    }

    #[test]
    fn a_permission_that_moves_to_another_group_names_the_group() {
        let rules =
            |group| [json!({"apiGroups": [group], "resources": ["jobs"], "verbs": ["get"]})];
        assert_eq!(
            added_permissions(&rules(""), &rules("batch")).first.unwrap(),
            "get jobs of batch"
        );
        assert_eq!(added_permissions(&[], &rules("batch")).first.unwrap(), "get jobs");
    }

    #[test]
    fn all_resources_of_an_operator_count_as_a_takeover_that_is_not_known() {
        let rules =
            [json!({"apiGroups": ["shop.example"], "resources": ["*"], "verbs": ["create"]})];
        let added = added_permissions(&[], &rules);
        assert!(added.takeover(Reach::Wide).is_some() && !added.is_known_takeover());
    }

    #[test]
    fn a_wildcard_escalates_like_the_subresources_it_includes() {
        for resource in ["*/exec", "*/attach", "*/portforward", "*/proxy"] {
            assert!(escalates("", resource, "get"), "{resource}");
        }
        assert!(escalates("certificates.k8s.io", "*/approval", "update"));
        assert!(!escalates("", "*/status", "get"));
    }
}
