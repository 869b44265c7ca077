//! The types of dependency edges. A plan stores the type in an edge's `by` field.
//!
//! An edge to one part of an object appends a colon and that part: `config:beta`, `port:http`. The
//! suffix `-absent` means that the referenced object was looked up and does not exist.

pub(crate) const NAMESPACE: &str = "namespace";
pub(crate) const OWNER: &str = "owner";
pub(crate) const INSTANCE: &str = "instance";
pub(crate) const API: &str = "api";
pub(crate) const CONFIG: &str = "config";
pub(crate) const SECRET: &str = "secret";
pub(crate) const RELOAD: &str = "reload";
pub(crate) const CLAIM: &str = "claim";
pub(crate) const RETENTION: &str = "claim-retention";
/// A claim that is deleted when its StatefulSet drops the ordinal.
pub(crate) const SHED: &str = "claim-shed";
pub(crate) const VOLUME: &str = "volume";
pub(crate) const RECLAIM: &str = "reclaim";
pub(crate) const STORAGE_CLASS: &str = "storage-class";
pub(crate) const DRIVER: &str = "driver";
pub(crate) const SNAPSHOT: &str = "snapshot";
pub(crate) const ACCOUNT: &str = "account";
pub(crate) const SUBJECT: &str = "subject";
pub(crate) const GRANTS: &str = "grants";
pub(crate) const AGGREGATES: &str = "aggregates";
pub(crate) const PRIORITY: &str = "priority";
pub(crate) const RUNTIME: &str = "runtime";
pub(crate) const RESOURCE_CLAIM: &str = "resource-claim";
pub(crate) const NODE: &str = "node";
pub(crate) const PINNED: &str = "pinned";
pub(crate) const SELECTS: &str = "selects";
pub(crate) const PORT: &str = "port";
pub(crate) const SLICE: &str = "slice";
pub(crate) const GOVERNS: &str = "governs";
pub(crate) const BACKEND: &str = "backend";
pub(crate) const BACKEND_PORT: &str = "backend-port";
pub(crate) const TLS: &str = "tls";
pub(crate) const CLASS: &str = "class";
pub(crate) const PARENT: &str = "parent";
pub(crate) const SCALED: &str = "scaled";
pub(crate) const SCALES: &str = "scales";
pub(crate) const BUDGET: &str = "budget";
pub(crate) const POLICY: &str = "policy";
pub(crate) const POLICY_PEER: &str = "policy-peer";
pub(crate) const POLICY_NAMESPACE: &str = "policy-namespace";
pub(crate) const QUOTA: &str = "quota";
pub(crate) const ADMITS: &str = "admits";
pub(crate) const ADMITS_NAMESPACE: &str = "admits-namespace";
pub(crate) const CALLBACK: &str = "callback";
pub(crate) const ADOPTS: &str = "adopts";
pub(crate) const CONTROLS: &str = "controls";
pub(crate) const BINDS: &str = "binds";

/// A reference that a rule file declares, or a host name.
pub(crate) const USES: &str = "uses";
/// The same, to something that the plan takes away.
pub(crate) const USES_LOST: &str = "uses-lost";
/// A new reference to an object that nothing provides, or to the key in the part.
pub(crate) const USES_ABSENT: &str = "uses-absent";
/// An operator's policy applies to the workload.
pub(crate) const APPLIES: &str = "applies";
/// A GitOps object deploys the dependent.
pub(crate) const MANAGES: &str = "manages";

/// A port of the pods behind a Service, or of the Service behind an Ingress: `port-number:http=80`.
pub(crate) const PORT_NUMBER: &str = "port-number";
/// A Service sends to a port number that the workload no longer declares.
pub(crate) const TARGET_PORT_LOST: &str = "target-port-lost";
/// A workload takes all keys of a ConfigMap or Secret as variables.
pub(crate) const VARIABLES: &str = "variables";
/// From a workload whose command or variables have a removed key as `$(KEY)`.
pub(crate) const EXPANDS: &str = "expands";
/// A binding gives a role to the subject in the part.
pub(crate) const HOLDER: &str = "holder";
/// Another NetworkPolicy restricts the same pods in the direction in the part.
pub(crate) const ISOLATED: &str = "isolated";
/// An object's definition makes the field in the part immutable.
pub(crate) const IMMUTABLE: &str = "immutable";
/// An object's definition has its replica count at the field in the part.
pub(crate) const SCALE_PATH: &str = "scale-path";
/// A definition serves the version in the part, which a webhook lists.
pub(crate) const SERVED: &str = "served";
/// No object that was read sets a field that the definition drops.
pub(crate) const FIELDS_UNUSED: &str = "fields-unused";

/// The selector in the part no longer matches the object.
pub(crate) const UNSELECTED: &str = "unselected";
/// A workload's pods lack the request or limit in the part, which a quota demands.
pub(crate) const QUOTA_UNMET: &str = "quota-unmet";
/// The workloads of a namespace need more than a quota has of what is in the part.
pub(crate) const QUOTA_EXCEEDED: &str = "quota-exceeded";
/// A LimitRange refuses a workload's pods for the resource in the part.
pub(crate) const OUTSIDE_RANGE: &str = "outside-range";
/// A disruption budget lets none of a workload's pods go.
pub(crate) const EVICTION_BLOCKED: &str = "eviction-blocked";
/// A workload's pods lack the request in the part, by which an autoscaler measures them.
pub(crate) const REQUEST_MISSING: &str = "request-missing";
/// Several pods need a claim for one node, because of the `replicas` or the `rollout`.
pub(crate) const CLAIM_SHARED: &str = "claim-shared";
/// An Ingress claims the host and path in the part, which another one serves.
pub(crate) const RIVAL: &str = "rival";
/// Pods no longer get the token with which they use a binding.
pub(crate) const TOKEN_NEEDED: &str = "token-needed";
/// A Service starts to select a workload that does not serve its port, beside those that do.
pub(crate) const INTRUDES: &str = "intrudes";
/// A claim asks for more space, and its class does not allow that.
pub(crate) const CANNOT_GROW: &str = "cannot-grow";
/// A policy or grant admits an object; for a NetworkPolicy, in the direction in the part.
pub(crate) const PERMITS: &str = "permits";
/// The controllers of two objects both write the object whose name is in the part.
pub(crate) const SAME_OUTPUT: &str = "same-output";
/// An unchanged object does all that a deleted one did.
pub(crate) const TWIN: &str = "twin";
/// An unchanged binding gives its role to the subject in the part, which loses another.
pub(crate) const KEEPS: &str = "keeps";
/// An object no longer admits one that uses it.
pub(crate) const SHUT_OUT: &str = "shut-out";
/// A workload's pods fail the control in the part, which their namespace enforces.
pub(crate) const LEVEL_BROKEN: &str = "level-broken";
/// A further autoscaler sets the replicas of a workload.
pub(crate) const SCALED_TWICE: &str = "scaled-twice";
/// The [`Evidence`](super::Evidence) in the part holds for a change, as the other object shows.
pub(crate) const EVIDENCE: &str = "evidence";

/// The edge types between built-in kinds.
pub(crate) const ALL: [&str; 46] = [
    NAMESPACE,
    OWNER,
    INSTANCE,
    API,
    CONFIG,
    SECRET,
    RELOAD,
    CLAIM,
    RETENTION,
    SHED,
    VOLUME,
    RECLAIM,
    STORAGE_CLASS,
    DRIVER,
    SNAPSHOT,
    ACCOUNT,
    SUBJECT,
    GRANTS,
    AGGREGATES,
    PRIORITY,
    RUNTIME,
    RESOURCE_CLAIM,
    NODE,
    PINNED,
    SELECTS,
    PORT,
    SLICE,
    GOVERNS,
    BACKEND,
    BACKEND_PORT,
    TLS,
    CLASS,
    PARENT,
    SCALED,
    SCALES,
    BUDGET,
    POLICY,
    POLICY_PEER,
    POLICY_NAMESPACE,
    QUOTA,
    ADMITS,
    ADMITS_NAMESPACE,
    CALLBACK,
    ADOPTS,
    CONTROLS,
    BINDS,
];

/// The `by` of an edge with this type and part.
pub fn edge_label(row: &str, part: &str) -> String {
    if part.is_empty() { row.to_owned() } else { format!("{row}:{part}") }
}

/// The type of an edge, without its `:part` suffix.
pub(crate) fn type_of(by: &str) -> &str {
    by.split_once(':').map_or(by, |(row, _)| row)
}

/// The part that an edge refers to, or an empty string for the whole object.
pub(crate) fn part(by: &str) -> &str {
    by.split_once(':').map_or("", |(_, part)| part)
}

/// Whether an edge leads from a workload that a NetworkPolicy lets connect to its pods.
pub fn is_admitted_client(by: &str) -> bool {
    type_of(by) == POLICY_PEER
}

/// The name and number in an edge of the type [`PORT_NUMBER`].
pub(crate) fn port_number(by: &str) -> Option<(&str, &str)> {
    part(by).rsplit_once('=').filter(|_| type_of(by) == PORT_NUMBER)
}

/// Whether an edge is followed. `goes` is true if the dependency is deleted.
pub(crate) fn is_followed(by: &str, goes: bool) -> bool {
    match type_of(by) {
        NAMESPACE | OWNER | API | RETENTION | RECLAIM | STORAGE_CLASS | DRIVER | SNAPSHOT
        | SLICE | SCALES | PINNED => goes,
        // Only classification rules use these.
        ADMITS_NAMESPACE | POLICY_NAMESPACE | CONTROLS | BACKEND_PORT | USES_LOST | PORT_NUMBER
        | TARGET_PORT_LOST | VARIABLES | EXPANDS | HOLDER | ISOLATED | IMMUTABLE | SCALE_PATH
        | FIELDS_UNUSED | UNSELECTED | QUOTA_UNMET | QUOTA_EXCEEDED | OUTSIDE_RANGE
        | EVICTION_BLOCKED | REQUEST_MISSING | CLAIM_SHARED | RIVAL | TOKEN_NEEDED | PERMITS
        | SAME_OUTPUT | TWIN | INTRUDES | CANNOT_GROW | KEEPS | SHUT_OUT | LEVEL_BROKEN
        | SCALED_TWICE | SERVED | EVIDENCE => false,
        // Plans of earlier releases have these too.
        "still-selected" | "restricts" | "fits-node" => false,
        row => !row.ends_with("-absent"),
    }
}

/// Whether the dependent is deleted. `gone` is true if the dependency is deleted.
pub(crate) fn deletes_dependent(by: &str, gone: bool) -> bool {
    match type_of(by) {
        NAMESPACE | OWNER | INSTANCE | RETENTION | RECLAIM | MANAGES => gone,
        row => row == SHED,
    }
}
