//! Restrictions that the other objects of a folder show to be harmless, each beside one that is not.

use serde_json::{Value, json};

use super::harness::{Table, Trial, id, set, shown};
use super::neighbors::{custom, folder};
use super::rows::{core, object};

const WEB: &str = "apps/Deployment/shop/web";
const POD: &str = "/spec/template/spec";
const GATEWAY_API: &str = "gateway.networking.k8s.io/v1";

fn named(mut object: Value, name: &str) -> Value {
    object["metadata"]["name"] = json!(name);
    object
}

fn of_shop(name: &str) -> Value {
    Trial::shop().live[&id(name)].clone()
}

/// A folder with one Deployment of four pods, whose container has limits.
fn small_folder() -> Trial {
    let limits = json!({"limits": {"cpu": "1", "memory": "1Gi"}});
    let namespace = of_shop("/Namespace//shop");
    let trial = Trial::empty().tree().with(namespace).with(of_shop(WEB));
    trial.live(WEB, "/spec/replicas", json!(4)).live(
        WEB,
        &format!("{POD}/containers/0/resources"),
        limits,
    )
}

#[test]
fn a_quota_needs_room_for_the_largest_rollout() {
    let mut table = Table::default();
    let quota = |key: &str, hard: &str| custom("v1", "ResourceQuota", json!({"hard": {key: hard}}));
    let ample = quota("limits.memory", "5Gi");
    table.says(&small_folder().create(ample.clone()), "A~", "leaves room for the workloads");
    table.row("no surge", &small_folder().create(quota("limits.memory", "4Gi")), "O~", ".");
    table.row("unknown key", &small_folder().create(quota("secrets", "9")), "O~", ".");
    let scaler = json!({"maxReplicas": 9, "scaleTargetRef": {"kind": "Deployment", "name": "web"}});
    let scaled = small_folder().with(custom("autoscaling/v2", "HorizontalPodAutoscaler", scaler));
    table.row("scaled", &scaled.create(ample.clone()), "O~", ".");
    let operated = small_folder().with(custom("acme.example/v1", "Database", json!({})));
    table.row("unseen pods", &operated.create(ample.clone()), "O~", ".");
    let release = json!({"spec": {"targetNamespace": "shop"}});
    let release = object("helm.toolkit.fluxcd.io/v2", "HelmRelease", "flux-system", release);
    table.row("pods of a chart", &small_folder().with(release).create(ample.clone()), "O~", ".");
    let meshed = small_folder().live(
        "/Namespace//shop",
        "/metadata/labels/istio-injection",
        json!("enabled"),
    );
    table.row("injected containers", &meshed.create(ample.clone()), "O~", ".");
    let jobs = |parallelism: i64| {
        let job = json!({"parallelism": parallelism, "template": {"spec": {"containers": [{"name": "a"}]}}});
        let jobs = custom("batch/v1", "CronJob", json!({"jobTemplate": {"spec": job}}));
        small_folder().with(jobs).create(quota("pods", "9"))
    };
    table.row("few jobs", &jobs(2), "A~", ".");
    table.row("many jobs", &jobs(20), "O~", ".");
    let init = small_folder().live(WEB, &format!("{POD}/initContainers"), json!([{"name": "a"}]));
    table.says(&init.create(ample.clone()), "O~", "demands limits.memory");
    table.row("no workloads", &Trial::empty().tree().create(ample), "O~", ".");
    let lowered = small_folder().with(quota("pods", "90"));
    let lowered = lowered.update("/ResourceQuota/shop/x", "/spec/hard/pods", json!("20"));
    table.row("lowered", &lowered, "M!", ".");
    table.end();
}

#[test]
fn a_limit_range_and_an_autoscaler_are_compared_with_the_pods() {
    let mut table = Table::default();
    let limits = json!([{"type": "Container", "default": {"memory": "64Mi"}}]);
    let range = custom("v1", "LimitRange", json!({"limits": limits}));
    table.says(&small_folder().create(range.clone()), "A~", "refuses no container");
    table.row("pods without limits", &folder([]).create(range), "O~", ".");
    let limits = json!([{"type": "Container", "defaultRequest": {"memory": "512Gi"}}]);
    let range = custom("v1", "LimitRange", json!({"limits": limits}));
    let unbounded = small_folder().live(WEB, &format!("{POD}/containers/0/resources"), json!({}));
    table.says(&unbounded.create(range), "R~", "reserve its defaults");

    let target = json!({"kind": "Deployment", "name": "web"});
    let scaler = |least: i64| {
        let spec = json!({"minReplicas": least, "maxReplicas": 9, "scaleTargetRef": target});
        custom("autoscaling/v2", "HorizontalPodAutoscaler", spec)
    };
    table.says(&small_folder().create(scaler(4)), "A~", "keeps at least the pods");
    table.row("may scale down", &small_folder().create(scaler(2)), "R~", ".");
    let second = json!({"minReplicaCount": 4, "scaleTargetRef": {"name": "web"}});
    let second = custom("keda.sh/v1alpha1", "ScaledObject", second);
    table.says(&small_folder().with(scaler(4)).create(second), "R~", "undo each other");
    let budget = named(of_shop("policy/PodDisruptionBudget/shop/web"), "second");
    table.says(&folder([]).create(budget), "R~", "one of several budgets");
    table.end();
}

#[test]
fn pods_are_compared_with_the_security_level_of_their_namespace() {
    let mut table = Table::default();
    let (shop, enforce) =
        ("/Namespace//shop", "/metadata/labels/pod-security.kubernetes.io~1enforce");
    let raised = |trial: Trial, level: &str| trial.update(shop, enforce, json!(level));
    table.row("baseline", &raised(small_folder(), "baseline"), "M!", "admission");
    table.mentions(&raised(small_folder(), "restricted"), "O~", "(allowPrivilegeEscalation)");
    let injected = small_folder().live(
        WEB,
        "/spec/template/metadata/annotations/linkerd.io~1inject",
        json!("enabled"),
    );
    table.row("injected containers", &raised(injected, "baseline"), "O~", "admission");
    let selinux = small_folder().live(
        WEB,
        &format!("{POD}/securityContext/seLinuxOptions/type"),
        json!("spc_t"),
    );
    table.row("SELinux", &raised(selinux, "baseline"), "O~", "admission");
    let context = json!({
        "allowPrivilegeEscalation": false, "runAsNonRoot": true, "capabilities": {"drop": ["ALL"]},
        "seccompProfile": {"type": "RuntimeDefault"},
    });
    let at = format!("{POD}/containers/0/securityContext");
    let hardened = small_folder().live(WEB, &at, context);
    table.row("restricted", &raised(hardened.clone(), "restricted"), "M!", "admission");
    let as_root = hardened.live(shop, enforce, json!("restricted"));
    let as_root = as_root.update(WEB, &format!("{at}/runAsNonRoot"), json!(false));
    table.says(&as_root, "O~", "Pod Security level of Namespace shop (runAsNonRoot)");
    table.end();
}

#[test]
fn a_new_policy_cuts_nothing_off_from_new_or_restricted_pods() {
    let mut table = Table::default();
    let policy = |app: &str| {
        let rule = json!({"fromEndpoints": [{"matchLabels": {"app": "worker"}}]});
        let spec = json!({"endpointSelector": {"matchLabels": {"app": app}}, "ingress": [rule]});
        custom("cilium.io/v2", "CiliumNetworkPolicy", spec)
    };
    table.row("running pods", &folder([]).create(policy("web")), "O~", ".");
    table.row("unknown pods", &folder([]).create(policy("blog")), "O~", ".");
    let mut blog = named(of_shop(WEB), "blog");
    set(&mut blog, "/spec/template/metadata/labels", json!({"app": "blog"}));
    let operated = folder([custom("acme.example/v1", "Database", json!({}))]);
    let beside_operator = operated.create(policy("blog"));
    let says = "other charts and operators were not examined";
    table.says(&beside_operator.clone().create(blog.clone()), "R~", says);
    let namesake = named(custom("acme.example/v1", "Database", json!({})), "blog");
    table.row(
        "an older namesake",
        &beside_operator.clone().with(namesake).create(blog.clone()),
        "O~",
        ".",
    );
    table.row("unseen pods", &beside_operator.create(named(blog.clone(), "news")), "O~", ".");
    table.says(&folder([]).create(policy("blog")).create(blog), "A~", "only to new workloads");
    let deny = |direction: &str| {
        let spec = json!({"endpointSelector": {}, direction: [{}]});
        folder([named(custom("cilium.io/v2", "CiliumNetworkPolicy", spec), "deny")])
    };
    table.says(&deny("ingress").create(policy("web")), "A~", "only allows more");
    table.says(&deny("ingressDeny").create(policy("web")), "A~", "only allows more");
    table.row("another direction", &deny("egress").create(policy("web")), "O~", ".");
    let outside = |namespace: &str| {
        let key = "k8s:io.kubernetes.pod.namespace";
        json!({"matchExpressions": [{"key": key, "operator": "NotIn", "values": [namespace]}]})
    };
    let of_kubernetes = json!({"podSelector": {"matchLabels": {"app": "web"}}});
    for (field, selector, class) in [
        ("endpointSelector", json!({}), "A~"),
        ("endpointSelector", outside("kube-system"), "A~"),
        ("endpointSelector", outside("shop"), "O~"),
        ("endpointSelector", json!({"matchLabels": {"tier": "db"}}), "O~"),
        ("nodeSelector", json!({}), "O~"),
    ] {
        let spec = json!({"spec": {field: selector, "ingress": [{}]}});
        let denied =
            folder([object("cilium.io/v2", "CiliumClusterwideNetworkPolicy", "", spec.clone())]);
        table.row(&spec.to_string(), &denied.clone().create(policy("web")), class, ".");
        let first = custom("networking.k8s.io/v1", "NetworkPolicy", of_kubernetes.clone());
        let isolates = denied.create(first).run().judged.values().any(|one| shown(one) == "O~");
        table.check(&spec.to_string(), isolates == (class == "O~"), "beside a NetworkPolicy");
    }
    for (direction, class) in [("Ingress", "A~"), ("Egress", "O~")] {
        let spec = json!({"podSelector": {}, "policyTypes": [direction]});
        let denied = folder([custom("networking.k8s.io/v1", "NetworkPolicy", spec)]);
        table.row(direction, &denied.create(policy("blog")), class, ".");
    }

    let database = custom("postgresql.cnpg.io/v1", "Cluster", json!({}));
    let mut of_database = policy("");
    set(&mut of_database, "/spec/endpointSelector/matchLabels", json!({"cnpg.io/cluster": "x"}));
    table.row("old database", &folder([database.clone()]).create(of_database.clone()), "O~", ".");
    table.row("new database", &folder([]).create(of_database).create(database), "A~", ".");
    table.end();
}

#[test]
fn network_policies_are_compared_with_other_policies_and_declared_ports() {
    let mut table = Table::default();
    let name = "networking.k8s.io/NetworkPolicy/shop/db";
    let policy = |spec| custom("networking.k8s.io/v1", "NetworkPolicy", spec);
    let wider = policy(json!({"podSelector": {}, "ingress": [{"from": [{"podSelector": {}}]}]}));
    table.says(&folder([wider]).delete(name), "M!", "NetworkPolicy x stays");
    let denied = folder([policy(json!({"podSelector": {}}))]);
    table.row("only a denial stays", &denied.clone().delete(name), "O~", "");
    let stale = denied.clone().live(name, "/spec/podSelector/matchLabels/app", json!("gone"));
    table.row("its pods are gone", &stale.delete(name), "M~", "");
    let one_pod = json!({"statefulset.kubernetes.io/pod-name": "db-0"});
    let one_pod = denied.clone().live(name, "/spec/podSelector/matchLabels", one_pod);
    table.row("a controller's label", &one_pod.delete(name), "O~", "");
    let open = named(policy(json!({"podSelector": {}, "ingress": [{}]})), "open");
    table.row("lifts the denial", &denied.create(open), "A!", "exposure guard-removed");

    let at = "/spec/ingress/0/ports";
    let limited = |port| folder([]).live(name, at, Value::Null).update(name, at, json!([port]));
    table.row("the declared port", &limited(json!({"port": "postgres"})), "M!", ".");
    table.row("another port", &limited(json!({"port": 80})), "O~", ".");
    table.row("another protocol", &limited(json!({"port": 5432, "protocol": "UDP"})), "O~", ".");
    let kept = json!([{"port": 5432}]);
    let undeclared = folder([]).live(name, at, json!([{"port": 5432}, {"port": 9090}]));
    table.row("an undeclared port", &undeclared.update(name, at, kept), "O~", ".");
    let selector = &of_shop(name)["spec"]["podSelector"]["matchLabels"];
    let metrics = custom("v1", "Service", json!({"selector": selector, "ports": [{"port": 9090}]}));
    table.row("a Service's port", &limited(json!({"port": 5432})).with(metrics), "O~", ".");

    let at = "/spec/ingress/0/from";
    let peer = |app: &str| json!({"podSelector": {"matchLabels": {"app": app}}});
    let dropped = folder([]).live(name, at, json!([peer("web"), peer("blog")])).update(
        name,
        at,
        json!([peer("web")]),
    );
    table.row("an unknown client", &dropped, "O~", ".");
    let mut blog = named(of_shop(WEB), "blog");
    set(&mut blog, "/spec/template/metadata/labels", json!({"app": "blog"}));
    table.row(
        "a deleted client",
        &dropped.with(blog).delete("apps/Deployment/shop/blog"),
        "M!",
        ".",
    );
    table.end();
}

#[test]
fn a_permission_that_an_unchanged_binding_also_gives_is_not_lost() {
    let mut table = Table::default();
    let role = "rbac.authorization.k8s.io/Role/shop/reader";
    let binding = "rbac.authorization.k8s.io/RoleBinding/shop/web";
    let with_verbs = |verbs: Value| {
        let (mut other, mut bound) = (named(of_shop(role), "x"), named(of_shop(binding), "x"));
        set(&mut other, "/rules/0/verbs", verbs);
        set(&mut bound, "/roleRef/name", json!("x"));
        folder([other, bound])
    };
    let (all, few) = (with_verbs(json!(["get", "list", "watch"])), with_verbs(json!(["get"])));
    table.row("binding", &all.clone().delete(binding), "M!", ".");
    table.row("binding, lost", &few.clone().delete(binding), "O~", ".");
    let mut shared = named(of_shop(role), "shared");
    shared["kind"] = json!("ClusterRole");
    shared["metadata"] = json!({"name": "shared"});
    let shared = all.clone().with(shared).live(
        binding,
        "/roleRef",
        json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "shared"}),
    );
    let shared = shared.update(
        "rbac.authorization.k8s.io/ClusterRole//shared",
        "/rules/0/verbs",
        json!(["get"]),
    );
    table.row("holders elsewhere", &shared, "O~", ".");
    table.row("rule", &all.update(role, "/rules/0/verbs", json!(["get"])), "M!", ".");
    table.row("rule, lost", &few.update(role, "/rules/0/verbs", json!(["get"])), "O~", ".");
    table.end();
}

#[test]
fn a_narrower_scope_is_compared_with_its_users() {
    let mut table = Table::default();
    let argo = |kind, spec| custom("argoproj.io/v1alpha1", kind, spec);
    let place = |namespace: &str| json!({"server": "https://a.example", "namespace": namespace});
    let source_url = "https://git.example/shop/deploy.git";
    let source = json!({"repoURL": source_url});
    let project = folder([
        argo("AppProject", json!({"sourceRepos": ["*"], "destinations": [place("shop*")]})),
        argo(
            "Application",
            json!({"project": "x", "source": source, "destination": place("shop")}),
        ),
    ]);
    let edit =
        |at, value| project.clone().update("argoproj.io/AppProject/shop/x", at, json!([value]));
    table.row("destination", &edit("/spec/destinations", place("shop")), "M!", ".");
    table.mentions(&edit("/spec/destinations", place("shop-*")), "O~", "admits Application x");
    let source = |pattern: &str| edit("/spec/sourceRepos", json!(pattern));
    table.row("source", &source("https://git.example/shop/*"), "M!", ".");
    table.mentions(&source("https://git.example/*"), "O~", "admits Application x");

    let (name, at) = ("argoproj.io/AppProject/shop/x", "/spec/sourceRepos");
    let lone = folder([argo("AppProject", json!({"sourceRepos": [source_url]}))]);
    table.row(
        "a pattern of less depth",
        &lone.update(name, at, json!(["https://git.example/*"])),
        "O~",
        "privilege",
    );

    let version = "external-secrets.io/v1";
    let store = folder([
        object(version, "ClusterSecretStore", "", json!({"spec": {}})),
        custom(version, "ExternalSecret", json!({"secretStoreRef": {"name": "x"}})),
    ]);
    let only = |namespace: &str| {
        let conditions = json!([{"namespaces": [namespace]}]);
        let name = "external-secrets.io/ClusterSecretStore//x";
        store.clone().update(name, "/spec/conditions", conditions)
    };
    table.mentions(&only("shop"), "M!", "such as ExternalSecret x");
    table.mentions(&only("blog"), "O~", "no longer admits ExternalSecret x");

    let (settings, at) = ("/ConfigMap/shop/unused", "/data/allow-snippet-annotations");
    let snippet = "/metadata/annotations/nginx.ingress.kubernetes.io~1server-snippet";
    let forbidden =
        folder([]).live(settings, at, json!("true")).update(settings, at, json!("false"));
    table.row("no snippets", &forbidden, "M!", ".");
    let used = forbidden.live("networking.k8s.io/Ingress/shop/shop", snippet, json!("a;"));
    table.says(&used, "O~", "drops it for its snippet annotations");
    table.end();
}

#[test]
fn a_pattern_in_one_entry_does_not_cover_a_new_entry() {
    let mut table = Table::default();
    let place = |server: &str, namespace: &str| json!({"server": server, "namespace": namespace});
    let places = [place("dev", "*"), place("prod", "shop"), place("prod", "kube-system")];
    let project =
        custom("argoproj.io/v1alpha1", "AppProject", json!({"destinations": places[..2]}));
    let project = folder([project]).update(
        "argoproj.io/AppProject/shop/x",
        "/spec/destinations",
        json!(places),
    );
    table.row("a destination", &project, "M!", "privilege");
    let acl = |kind: &str, name: &str| json!({"resource": {"type": kind, "name": name}});
    let acls = [acl("group", "*"), acl("topic", "a"), acl("topic", "payments")];
    let user = custom(
        "kafka.strimzi.io/v1beta2",
        "KafkaUser",
        json!({"authorization": {"acls": acls[..2]}}),
    );
    let user = folder([user]).update(
        "kafka.strimzi.io/KafkaUser/shop/x",
        "/spec/authorization/acls",
        json!(acls),
    );
    table.mentions(&user, "M!", "its clients may do more");
    table.end();
}

#[test]
fn routes_are_compared_by_the_listeners_that_serve_them() {
    let mut table = Table::default();
    let http = json!({"name": "http", "port": 80, "protocol": "HTTP"});
    let https = json!({"name": "https", "port": 443, "protocol": "HTTPS"});
    let route = |section: Option<&str>, rule: Value| {
        let mut parent = json!({"name": "x"});
        set(&mut parent, "/sectionName", json!(section));
        custom(GATEWAY_API, "HTTPRoute", json!({"parentRefs": [parent], "rules": [rule]}))
    };
    let serve = json!({"backendRefs": [{"name": "web", "port": 80}]});
    let edge = |section| {
        let gateway = custom(GATEWAY_API, "Gateway", json!({"listeners": [http, https]}));
        folder([gateway, route(section, serve.clone())])
    };
    let gateway = "gateway.networking.k8s.io/Gateway/shop/x";
    let secure_only = |trial: Trial| trial.update(gateway, "/spec/listeners", json!([https]));
    table.row("an unused listener", &secure_only(edge(Some("https"))), "M!", ".");
    let shared = edge(Some("https")).live(
        gateway,
        "/spec/listeners/0/allowedRoutes/namespaces/from",
        json!("All"),
    );
    table.row("a shared listener", &secure_only(shared), "O~", ".");
    table.row("a used listener", &secure_only(edge(None)), "O~", ".");

    let (name, at) =
        ("gateway.networking.k8s.io/HTTPRoute/shop/x", "/spec/parentRefs/0/sectionName");
    let moved = edge(None).update(name, at, json!("https"));
    table.row("HTTP is dropped", &moved, "O~", "");
    let filter = json!({"type": "RequestRedirect", "requestRedirect": {"scheme": "https"}});
    let redirect = named(route(Some("http"), json!({"filters": [filter]})), "redirect");
    table.row("HTTP is redirected", &moved.create(redirect), "M!", "");
    table.end();
}

#[test]
fn a_deleted_object_that_nothing_names_takes_nothing_away() {
    let mut table = Table::default();
    let account = |metadata| {
        let account = core("ServiceAccount", "shop", json!({"metadata": metadata}));
        folder([named(account, "retired")]).delete("/ServiceAccount/shop/retired")
    };
    let with_user = |trial: Trial| {
        trial.live(WEB, &format!("{POD}/serviceAccountName"), json!("retired")).delete(WEB)
    };
    table.says(&with_user(account(json!({}))), "M~", "no object of this directory names it");
    table.row("no former user", &account(json!({})), "O~", ".");
    table.row(
        "a cloud role",
        &with_user(account(json!({"annotations": {"role": "a"}}))),
        "O~",
        ".",
    );
    table.row("in use", &folder([]).delete("/ServiceAccount/shop/web"), "O~", ".");

    let (class, at) = ("scheduling.k8s.io/PriorityClass//high", format!("{POD}/priorityClassName"));
    table.row(
        "its user leaves",
        &folder([]).delete(class).update(WEB, &at, Value::Null),
        "R~",
        ".",
    );
    let never_used = folder([]).live(WEB, &at, Value::Null).delete(class);
    table.row("its users are elsewhere", &never_used, "O~", ".");

    let at = "/metadata/annotations/storageclass.kubernetes.io~1is-default-class";
    let fast = "storage.k8s.io/StorageClass//fast";
    let lost = folder([]).live(fast, at, json!("true")).update(fast, at, json!("false"));
    table.row("no default is left", &lost, "R~", ".");
    let mut next = named(of_shop(fast), "next");
    set(&mut next, at, json!("true"));
    table.row("another default", &lost.create(next), "M~", ".");
    table.end();
}
