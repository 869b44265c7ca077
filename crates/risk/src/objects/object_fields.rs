//! Getters for the fields of Kubernetes objects. A missing or mistyped field yields a default,
//! never an error.

use countersign_core::document::ids::{IdParts, ResourceId};
use countersign_manifest::document::edited_file;
use countersign_manifest::document::json::{all_strings, at, to_text, walk};
use countersign_manifest::document::root_module::MODULE_GROUP;
use countersign_manifest::document::stack::STACK_GROUP;
use countersign_manifest::image::Image;
use countersign_manifest::object::is_builtin;
use countersign_manifest::secret_values::ENCRYPTED_IN_GIT;
use serde_json::{Map, Value};

use crate::rules::{module_types, stack_types};

pub use countersign_manifest::document::json::{
    is_on, is_true_at, list, members, number, strings, text,
};
pub(crate) use countersign_manifest::object::group_of;

/// The API group of roles and bindings.
pub(crate) const RBAC: &str = "rbac.authorization.k8s.io";

/// The labels in which charts repeat their version, so that they change with every release.
pub const VERSION_LABELS: [&str; 3] = ["helm.sh/chart", "chart", "app.kubernetes.io/version"];

/// The labels of an object, or of a pod template.
pub(crate) fn labels(object: &Value) -> Option<&Map<String, Value>> {
    at(object, "/metadata/labels").and_then(Value::as_object)
}

/// The value of an annotation, or an empty string. The key may contain slashes.
pub fn annotation<'a>(object: &'a Value, key: &str) -> &'a str {
    at(object, "/metadata/annotations")
        .and_then(|all| all.get(key))
        .and_then(Value::as_str)
        .unwrap_or_default()
}

/// The value of a label, or an empty string. The key may contain slashes.
pub(crate) fn label<'a>(object: &'a Value, key: &str) -> &'a str {
    labels(object).and_then(|all| all.get(key)).and_then(Value::as_str).unwrap_or_default()
}

/// The owner that controls an object.
pub(crate) fn controller(object: &Value) -> Option<&Value> {
    list(object, "/metadata/ownerReferences").iter().find(|owner| is_true_at(owner, "/controller"))
}

/// Builds an ID from its parts.
pub(crate) fn id(group: &str, kind: &str, namespace: &str, name: &str) -> ResourceId {
    let parts = IdParts {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    };
    parts.into()
}

/// Whether a kind belongs to an operator, rather than to Kubernetes or to a plan's own records.
pub(crate) fn is_operator_kind(id: &ResourceId) -> bool {
    let group = id.group.as_str();
    let is_standard = matches!(group, "gateway.networking.k8s.io" | "snapshot.storage.k8s.io");
    !is_builtin(group) && !is_standard && !group.starts_with(edited_file::GROUP)
}

/// The kinds that run pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Workload {
    Deployment,
    StatefulSet,
    DaemonSet,
    ReplicaSet,
    ReplicationController,
    Job,
    CronJob,
    Pod,
}

impl Workload {
    pub(crate) fn from_kind(group: &str, kind: &str) -> Option<Self> {
        Some(match (group, kind) {
            ("apps", "Deployment") | ("argoproj.io", "Rollout") => Self::Deployment,
            ("apps", "StatefulSet") => Self::StatefulSet,
            ("apps", "DaemonSet") => Self::DaemonSet,
            ("apps", "ReplicaSet") => Self::ReplicaSet,
            ("", "ReplicationController") => Self::ReplicationController,
            ("batch", "Job") => Self::Job,
            ("batch", "CronJob") => Self::CronJob,
            ("", "Pod") => Self::Pod,
            _ => return None,
        })
    }

    /// The pointer to its pod template. A Pod is its own template.
    pub(crate) fn template_pointer(self) -> &'static str {
        match self {
            Self::Pod => "",
            Self::CronJob => "/spec/jobTemplate/spec/template",
            Self::Deployment
            | Self::StatefulSet
            | Self::DaemonSet
            | Self::ReplicaSet
            | Self::ReplicationController
            | Self::Job => "/spec/template",
        }
    }

    /// The number of pods that the spec declares, not the number that are running.
    pub(crate) fn declared_pods(self, object: &Value) -> u64 {
        let declared = |pointer: &str| {
            let n = number(object, pointer).unwrap_or(1);
            u64::try_from(n).unwrap_or(0)
        };
        match self {
            Self::Deployment
            | Self::StatefulSet
            | Self::ReplicaSet
            | Self::ReplicationController => declared("/spec/replicas"),
            Self::Job => declared("/spec/parallelism"),
            Self::CronJob => 0,
            Self::DaemonSet | Self::Pod => u64::from(!object.is_null()),
        }
    }
}

/// The declared number of pods of a workload, or 0 if it does not exist.
pub fn declared_pods(id: &ResourceId, object: &Value) -> u64 {
    match Workload::from_kind(&id.group, &id.kind) {
        Some(workload) if !object.is_null() => workload.declared_pods(object),
        Some(_) | None => 0,
    }
}

/// The pod template of an object. Kinds that are not built in count if they have one in the usual
/// place.
pub(crate) fn template<'a>(group: &str, kind: &str, object: &'a Value) -> Option<&'a Value> {
    let template = match Workload::from_kind(group, kind) {
        Some(workload) => at(object, workload.template_pointer()),
        None => at(object, "/spec/template"),
    };
    template.filter(|template| !list(template, "/spec/containers").is_empty())
}

/// Every container of a pod template, including init and ephemeral containers.
pub(crate) fn containers(template: &Value) -> impl Iterator<Item = &Value> {
    ["/spec/containers", "/spec/initContainers", "/spec/ephemeralContainers"]
        .into_iter()
        .flat_map(move |pointer| list(template, pointer))
}

/// A member of the security context of a container, which inherits it from its pod.
pub(crate) fn security_setting<'a>(
    template: &'a Value,
    container: &'a Value,
    member: &str,
) -> Option<&'a Value> {
    let own = container.get("securityContext").and_then(|context| context.get(member));
    own.or_else(|| at(template, "/spec/securityContext")?.get(member))
}

/// Whether a file has all values of a Secret, encrypted by SOPS. Any other value is masked, and may be
/// generated by a chart or be a variable such as `${KEY}`.
pub(crate) fn has_values_in_file(secret: &Value) -> bool {
    let entries = members(secret, "/data").chain(members(secret, "/stringData"));
    let mut values = entries.map(|(_, value)| value).peekable();
    if !annotation(secret, ENCRYPTED_IN_GIT).is_empty() {
        // A plain manifest can have that annotation too, but only a build empties the values.
        return values.peek().is_some() && values.all(|value| value == "");
    }
    !text(secret, "/sops/mac").is_empty()
        && values.peek().is_some()
        && values.all(|value| value.as_str().is_some_and(|value| value.starts_with("ENC[")))
}

/// Whether any string in a value, at any depth, passes a test.
pub(crate) fn has_text(value: &Value, test: &dyn Fn(&str) -> bool) -> bool {
    all_strings(value).any(test)
}

/// Whether a text in an object uses a variable, as Kubernetes or a shell writes that, with any prefix of its `envFrom`.
pub(crate) fn expands(object: &Value, variable: &str) -> bool {
    let sources = walk(object).flat_map(|part| list(part, "/envFrom"));
    let prefixes: Vec<&str> = sources.map(|source| text(source, "/prefix")).chain([""]).collect();
    let is_in_name = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    has_text(object, &|text| {
        let references = text.split('$').skip(1).map(|rest| rest.trim_start_matches(['(', '{']));
        let mut names = references.filter_map(|rest| rest.split(|c| !is_in_name(c)).next());
        names.any(|name| name.strip_suffix(variable).is_some_and(|start| prefixes.contains(&start)))
    })
}

/// The name and number of each port that a pod template declares.
pub(crate) fn container_ports(template: &Value) -> impl Iterator<Item = (&str, i64)> {
    let ports = containers(template).flat_map(|container| list(container, "/ports"));
    ports.filter_map(|port| Some((text(port, "/name"), number(port, "/containerPort")?)))
}

/// The name or number of the pods' port that a port of a Service leads to.
pub(crate) fn target_port(port: &Value) -> String {
    port.get("targetPort").or(port.get("port")).map(to_text).unwrap_or_default()
}

/// The ServiceAccount of a pod template.
pub(crate) fn service_account(template: &Value) -> &str {
    let names = ["/spec/serviceAccountName", "/spec/serviceAccount"].map(|at| text(template, at));
    names.into_iter().find(|name| !name.is_empty()).unwrap_or("default")
}

/// The account that a workload keeps while it gets a new image. The account `default` does not
/// count, because any pod may use it.
pub(crate) fn updated_account<'a>(
    id: &ResourceId,
    before: &Value,
    after: &'a Value,
) -> Option<&'a str> {
    let old = template(&id.group, &id.kind, before)?;
    let new = template(&id.group, &id.kind, after)?;
    let has_new_image = containers(new)
        .any(|container| containers(old).all(|other| other.get("image") != container.get("image")));
    let account = service_account(new);
    (has_new_image && account == service_account(old) && account != "default").then_some(account)
}

/// Whether objects of this kind run pods.
pub fn is_workload(id: &ResourceId) -> bool {
    Workload::from_kind(&id.group, &id.kind).is_some()
}

/// An image without its tag and digest.
pub(crate) fn image_name(image: &str) -> &str {
    Image::parse(image).name
}

/// The protocol of a port, with the API's default.
pub(crate) fn protocol(port: &Value) -> &str {
    Some(text(port, "/protocol")).filter(|name| !name.is_empty()).unwrap_or("TCP")
}

/// Whether a NetworkPolicy restricts its pods in a direction, `Ingress` or `Egress`.
pub(crate) fn isolates(policy: &Value, direction: &str) -> bool {
    match list(policy, "/spec/policyTypes") {
        [] if direction == "Egress" => !list(policy, "/spec/egress").is_empty(),
        [] => !policy.is_null(),
        types => types.iter().any(|own| own == direction),
    }
}

/// Whether an egress rule of a NetworkPolicy has the port of DNS, or all ports of the cluster's resolver.
pub(crate) fn allows_dns(rule: &Value) -> bool {
    let is_for_dns = |entry: &Value| {
        protocol(entry) == "UDP" && entry.get("port").is_none_or(|port| port == 53 || port == "dns")
    };
    let admits = |selector: &Value, names: &[&str]| {
        members(selector, "").next().is_none() || has_text(selector, &|name| names.contains(&name))
    };
    let has_resolver = |peer: &Value| {
        peer.get("namespaceSelector").is_some_and(|one| admits(one, &["kube-system"]))
            && peer.get("podSelector").is_none_or(|one| admits(one, &["kube-dns", "coredns"]))
    };
    match (list(rule, "/ports"), list(rule, "/to")) {
        ([], peers) => peers.is_empty() || peers.iter().any(has_resolver),
        (ports, _) => ports.iter().any(is_for_dns),
    }
}

/// Whether an object holds or mounts persistent data.
pub(crate) fn is_stateful(id: &ResourceId, object: &Value) -> bool {
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "PersistentVolumeClaim" | "PersistentVolume") => true,
        ("snapshot.storage.k8s.io", "VolumeSnapshotContent") => true,
        (STACK_GROUP, kind) => stack_types::is_stateful(kind, object),
        (MODULE_GROUP, kind) => module_types::is_stateful(kind),
        _ => {
            !list(object, "/spec/volumeClaimTemplates").is_empty()
                || template(&id.group, &id.kind, object).is_some_and(|template| {
                    list(template, "/spec/volumes")
                        .iter()
                        .any(|volume| volume.get("persistentVolumeClaim").is_some())
                })
        }
    }
}

/// Resolves a count or a percentage of `n`, rounding `up` or down. Uses `default` if absent.
pub(crate) fn resolve_int_or_percent(
    value: Option<&Value>,
    default: &str,
    n: i64,
    up: bool,
) -> i64 {
    let percent = |text: &str| -> Option<i64> {
        let part: i64 = text.strip_suffix('%')?.parse().ok()?;
        let whole = part.saturating_mul(n);
        let floor = whole.div_euclid(100);
        Some(if up && whole.rem_euclid(100) != 0 { floor.saturating_add(1) } else { floor })
    };
    let of_text = |text: &str| percent(text).or_else(|| text.parse().ok()).unwrap_or(0);
    match value {
        Some(Value::Number(count)) => count.as_i64().unwrap_or(0),
        Some(Value::String(text)) => of_text(text),
        Some(_) | None => of_text(default),
    }
}

/// The range of pod ordinals of a StatefulSet.
pub(crate) fn ordinals(set: &Value) -> std::ops::Range<i64> {
    if set.is_null() {
        return 0..0;
    }
    let start = number(set, "/spec/ordinals/start").unwrap_or(0).max(0);
    let n = number(set, "/spec/replicas").unwrap_or(1).max(0);
    start..start.saturating_add(n)
}

/// Names of the claim templates of a StatefulSet.
pub(crate) fn claim_templates(set: &Value) -> impl Iterator<Item = &str> {
    list(set, "/spec/volumeClaimTemplates").iter().map(|claim| text(claim, "/metadata/name"))
}

/// Whether an annotation of a known reloader requests a restart when this ConfigMap or Secret changes.
///
/// Source: Reloader, "Annotation Reference".
pub(crate) fn asks_for_reload(workload: &Value, kind: &str, name: &str) -> bool {
    const FOR_ANY_KIND: [&str; 3] =
        ["reloader.stakater.com/", "wave.pusher.com/", "k8s.io/config-reload"];
    let for_kind = format!("{}.reloader.stakater.com/", kind.to_ascii_lowercase());
    // An entry can also be a regular expression.
    let may_name_it = |entry: &str| {
        entry.trim() == name
            || entry.contains(|c: char| !c.is_ascii_alphanumeric() && !" -".contains(c))
    };
    let places = ["/metadata/annotations", "/spec/template/metadata/annotations"];
    places.into_iter().flat_map(|place| members(workload, place)).any(|(key, value)| {
        let value = value.as_str().unwrap_or_default();
        match key.strip_prefix(&for_kind) {
            _ if value == "false" => false,
            Some("reload") => value.split(',').any(may_name_it),
            Some(_) => true,
            None => FOR_ANY_KIND.iter().any(|prefix| key.starts_with(prefix)),
        }
    })
}

/// The sources of an Application, or of the template of an ApplicationSet.
pub(crate) fn sources(application: &Value) -> impl Iterator<Item = &Value> {
    let application = application.pointer("/spec/template").unwrap_or(application);
    let several = list(application, "/spec/sources");
    // Argo CD ignores `source` beside `sources`.
    several.iter().chain(application.pointer("/spec/source").filter(|_| several.is_empty()))
}

/// Whether the number of pods is filled in later, as with `${REPLICAS}`.
pub(crate) fn has_unknown_replicas(workload: &Value) -> bool {
    at(workload, "/spec/replicas").is_some_and(Value::is_string)
}

/// Such a budget expects no pods, and so allows no eviction. Source: `getExpectedPodCount` in Kubernetes.
pub(crate) fn is_budget_without_limit(budget: &Value) -> bool {
    let limits = ["minAvailable", "maxUnavailable"];
    budget
        .get("spec")
        .is_some_and(|spec| limits.iter().all(|name| spec.get(name).is_none_or(Value::is_null)))
}
