//! Changes that are valid on their own, and no longer fit another object of their folder.

use serde_json::{Value, json};

use super::harness::{Table, Trial};
use super::rows::{core, object};

const WEB: &str = "apps/Deployment/shop/web";
const POD: &str = "/spec/template/spec";

pub(super) fn folder(objects: impl IntoIterator<Item = Value>) -> Trial {
    objects.into_iter().fold(Trial::shop().tree(), Trial::with)
}

pub(super) fn custom(version: &str, kind: &str, spec: Value) -> Value {
    object(version, kind, "shop", json!({"spec": spec}))
}

#[test]
fn a_label_that_a_selector_needs_cannot_go() {
    let mut table = Table::default();
    let labels = json!({"metadata": {"labels": {"release": "main", "team": "a"}}});
    let rule = object("monitoring.coreos.com/v1", "PrometheusRule", "shop", labels);
    let selector = json!({"ruleSelector": {"matchLabels": {"release": "main"}}});
    let monitoring = folder([rule, custom("monitoring.coreos.com/v1", "Prometheus", selector)]);
    let relabel = |key: &str| {
        let at = format!("/metadata/labels/{key}");
        monitoring.clone().update("monitoring.coreos.com/PrometheusRule/shop/x", &at, json!("b"))
    };
    table.says(&relabel("release"), "O~", "Prometheus x no longer selects PrometheusRule x");
    table.row("another label", &relabel("team"), "M?", ".");

    let subsets = json!({"host": "web", "subsets": [{"name": "v1", "labels": {"version": "v1"}}]});
    let at = "/spec/template/metadata/labels/version";
    let mesh = folder([custom("networking.istio.io/v1", "DestinationRule", subsets)]);
    let bumped = mesh.live(WEB, at, json!("v1")).update(WEB, at, json!("v2"));
    table.says(&bumped, "O~", "requests for that subset find no pods");

    let namespaces = json!({"from": "Selector", "selector": {"matchLabels": {"edge": "yes"}}});
    let listeners =
        json!({"listeners": [{"name": "web", "allowedRoutes": {"namespaces": namespaces}}]});
    let edge = folder([custom("gateway.networking.k8s.io/v1", "Gateway", listeners)]);
    let (shop, at) = ("/Namespace//shop", "/metadata/labels/edge");
    let dropped = edge.live(shop, at, json!("yes")).update(shop, at, Value::Null);
    table.says(&dropped, "O~", "its routes are no longer served");
    table.end();
}

#[test]
fn an_edited_selector_is_judged_by_what_it_matches() {
    let mut table = Table::default();
    let edit = |old: Value, new: Value| {
        let live = custom("monitoring.coreos.com/v1", "PodMonitor", json!({"selector": old}));
        folder([live]).update("monitoring.coreos.com/PodMonitor/shop/x", "/spec/selector", new)
    };
    let web = json!({"matchLabels": {"app": "web"}});
    let other = json!({"matchLabels": {"app": "www"}});
    table.mentions(&edit(web, other), "O~", "no longer selects Deployment web");
    table.end();
}

#[test]
fn pods_must_still_fit_their_quota_and_limit_range() {
    let mut table = Table::default();
    let quota = core("ResourceQuota", "shop", json!({"spec": {"hard": {"limits.memory": "20Gi"}}}));
    let bounds =
        json!({"type": "Container", "default": {"memory": "1Gi"}, "max": {"memory": "2Gi"}});
    let bounded =
        folder([quota, core("LimitRange", "shop", json!({"spec": {"limits": [bounds]}}))]);
    table.says(&bounded.clone().delete("/LimitRange/shop/x"), "O~", "demands limits.memory");
    let scaled = |replicas: i64| bounded.clone().update(WEB, "/spec/replicas", json!(replicas));
    table.row("within the quota", &scaled(5), "M!", ".");
    table.says(&scaled(20), "O~", "more limits.memory than ResourceQuota x allows");
    let at = format!("{POD}/containers/0/resources/limits/memory");
    table.mentions(&bounded.update(WEB, &at, json!("3Gi")), "O~", "does not fit LimitRange x");
    table.end();
}

#[test]
fn budgets_autoscalers_claims_and_bindings_are_compared_with_their_workload() {
    let mut table = Table::default();
    let budget = "policy/PodDisruptionBudget/shop/web";
    let at_least = |pods: i64| {
        let members = [("/spec/maxUnavailable", Value::Null), ("/spec/minAvailable", json!(pods))];
        folder([]).update_all(budget, &members)
    };
    table.says(&at_least(3), "R~", "lets no pod of Deployment web be evicted");
    table.row("one may go", &at_least(2), "M!", "guard-removed");

    let (scaler, worker) =
        ("autoscaling/HorizontalPodAutoscaler/shop/worker", "apps/Deployment/shop/worker");
    let at = format!("{POD}/containers/0/resources");
    let measured = folder([]).live(scaler, "/spec/targetCPUUtilizationPercentage", json!(70));
    let blind = measured.live(worker, &at, json!({"requests": {"cpu": "1"}}));
    table.mentions(&blind.update(worker, &at, Value::Null), "R!", "has no cpu request");

    let volumes = json!([{"name": "v", "persistentVolumeClaim": {"claimName": "data-db-0"}}]);
    let single = folder([]).live(WEB, &format!("{POD}/volumes"), volumes).live(
        WEB,
        "/spec/replicas",
        json!(1),
    );
    let term = json!({"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}});
    let affinity =
        json!({"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}});
    let together = single.clone().live(WEB, &format!("{POD}/affinity"), affinity);
    table.row("on one node", &together.update(WEB, "/spec/replicas", json!(2)), "M!", ".");
    let claim = "/PersistentVolumeClaim/shop/data-db-0";
    let local = single.clone().live(claim, "/spec/storageClassName", json!("local-path"));
    table.row("local volume", &local.update(WEB, "/spec/replicas", json!(2)), "M!", ".");
    table.says(&single.update(WEB, "/spec/replicas", json!(2)), "R~", "on a second node");

    let at = format!("{POD}/automountServiceAccountToken");
    table.says(&folder([]).update(WEB, &at, json!(false)), "O~", "the rights of RoleBinding web");
    table.row("no rights to lose", &folder([]).update(worker, &at, json!(false)), "R!", ".");
    table.end();
}

#[test]
fn hosts_services_and_classes_are_looked_up() {
    let mut table = Table::default();
    let mut rival =
        Trial::shop().live[&super::harness::id("networking.k8s.io/Ingress/shop/shop")].clone();
    rival["metadata"]["name"] = json!("other");
    table.says(&folder([]).create(rival), "O~", "claims shop.example/, which Ingress shop serves");

    let pod =
        json!({"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [{"name": "a"}]}});
    let job = object("batch/v1", "Job", "shop", json!({"spec": {"template": pod}}));
    let by_number = folder([]).live("/Service/shop/db", "/spec/ports/0/targetPort", json!(5432));
    table.says(&by_number.create(job.clone()), "O~", "Service db also selects the pods of Job x");
    table.row("a named port skips it", &folder([]).create(job), "A!", ".");

    let (claim, size) =
        ("/PersistentVolumeClaim/shop/data-db-0", "/spec/resources/requests/storage");
    table.says(&folder([]).update(claim, size, json!("2Gi")), "R~", "StorageClass fast does not");
    table.end();
}

#[test]
fn taking_something_away_is_judged_by_who_uses_it() {
    let mut table = Table::default();
    let (policy, at) = (
        "networking.k8s.io/NetworkPolicy/shop/db",
        "/spec/ingress/0/from/0/podSelector/matchLabels/tier",
    );
    let narrowed = |tier: &str| folder([]).update(policy, at, json!(tier));
    table.row("all callers stay", &narrowed("frontend"), "M!", ".");
    table.says(&narrowed("batch"), "O~", "which cuts off Deployment web");

    let middleware = folder([custom("traefik.io/v1alpha1", "Middleware", json!({}))]);
    let (name, at) =
        ("traefik.io/Middleware/shop/x", "/metadata/annotations/traefik.io~1router.middlewares");
    table.row("unused", &middleware.clone().delete(name), "M~", ".");
    let used =
        middleware.live("networking.k8s.io/Ingress/shop/shop", at, json!("shop-x@kubernetescrd"));
    table.says(&used.delete(name), "O~", "Ingress shop still refers to it");

    let version = "gateway.networking.k8s.io/v1";
    let rules = json!([{"backendRefs": [{"name": "web", "namespace": "shop", "port": 80}]}]);
    let route = object(version, "HTTPRoute", "edge", json!({"spec": {"rules": rules}}));
    let grant =
        json!({"from": [{"kind": "HTTPRoute", "namespace": "edge"}], "to": [{"kind": "Service"}]});
    let granted = folder([route, custom(version, "ReferenceGrant", grant)]);
    let only = |service: &str| {
        granted.clone().update(
            "gateway.networking.k8s.io/ReferenceGrant/shop/x",
            "/spec/to/0/name",
            json!(service),
        )
    };
    table.row("the used Service", &only("web"), "M!", ".");
    table.says(&only("db"), "O~", "HTTPRoute x may no longer use its backend");

    let sealed =
        custom("bitnami.com/v1alpha1", "SealedSecret", json!({"encryptedData": {"a": "b"}}));
    let mut renamed = sealed.clone();
    renamed["metadata"]["name"] = json!("y");
    let moved = folder([sealed]).create(renamed).delete("bitnami.com/SealedSecret/shop/x");
    table.says(&moved, "O~", "its values are sealed for shop/x");
    table.end();
}

#[test]
fn a_new_sealed_secret_is_doubted_if_its_template_has_another_name() {
    for (template, scope, is_doubted) in [
        (json!({"name": "x", "namespace": "shop"}), "strict", false),
        (json!({"name": "y", "namespace": "shop"}), "strict", true),
        (json!({"name": "y", "namespace": "shop"}), "namespace-wide", false),
        (json!({"name": "x", "namespace": "wiki"}), "namespace-wide", true),
        (json!({"name": "y", "namespace": "wiki"}), "cluster-wide", false),
    ] {
        let spec = json!({"encryptedData": {"a": "b"}, "template": {"metadata": template}});
        let mut sealed = custom("bitnami.com/v1alpha1", "SealedSecret", spec);
        sealed["metadata"]["annotations"] =
            json!({format!("sealedsecrets.bitnami.com/{scope}"): "true"});
        let outcome = folder([]).create(sealed).run();
        let mut reasons = outcome.of("bitnami.com/SealedSecret/shop/x").reasons.iter();
        assert_eq!(
            reasons.any(|reason| reason.rule == "sealed.other-name"),
            is_doubted,
            "{template} {scope}"
        );
    }
}

#[test]
fn two_objects_with_the_same_effect_are_noticed() {
    let mut table = Table::default();
    let renamed = |mut object: Value| {
        object["metadata"]["name"] = json!("y");
        object
    };
    let certificate = custom("cert-manager.io/v1", "Certificate", json!({"secretName": "tls"}));
    let second = folder([certificate.clone()]).create(renamed(certificate));
    table.says(&second, "O~", "both write Secret tls");

    let name = "networking.k8s.io/NetworkPolicy/shop/db";
    let twin = renamed(Trial::shop().live[&super::harness::id(name)].clone());
    table.says(&folder([twin]).delete(name), "M!", "NetworkPolicy y stays");

    let (serve, redirect) = (
        json!({"backendRefs": [{"name": "web", "port": 80}]}),
        json!({"filters": [{"type": "RequestRedirect"}]}),
    );
    let route =
        folder([custom("gateway.networking.k8s.io/v1", "HTTPRoute", json!({"rules": [serve]}))]);
    let shadowed = route.update(
        "gateway.networking.k8s.io/HTTPRoute/shop/x",
        "/spec/rules",
        json!([redirect, serve]),
    );
    table.says(&shadowed, "R?", "redirects");
    table.end();
}

#[test]
fn an_app_project_is_compared_by_whole_destinations_and_by_its_denials() {
    let mut table = Table::default();
    let edit = |field: &str, old: Value, new: Value| {
        let project = custom("argoproj.io/v1alpha1", "AppProject", json!({field: old}));
        folder([project]).update("argoproj.io/AppProject/shop/x", &format!("/spec/{field}"), new)
    };
    let destinations = |old: &[(&str, &str)], new: &[(&str, &str)]| {
        let [old, new] = [old, new].map(|pairs| -> Value {
            let pairs = pairs.iter();
            pairs
                .map(|(server, namespace)| json!({"server": server, "namespace": namespace}))
                .collect()
        });
        edit("destinations", old, new)
    };
    let all = [("eu", "shop"), ("us", "wiki"), ("eu", "wiki")];
    table.says(&destinations(&all, &all[..2]), "O~", "can no longer sync (eu, wiki)");
    table.row("one more", &destinations(&all[..2], &all), "M!", "privilege");
    table.row("a pattern", &destinations(&all, &[("*", "*")]), "M!", "privilege");
    table.row("reordered", &destinations(&all[..2], &[all[1], all[0]]), "M!", ".");
    let guarded = [("*", "*"), ("*", "!kube-system")];
    let lifted = "guard-removed privilege";
    table.row("a denial goes", &destinations(&guarded, &guarded[..1]), "M!", lifted);
    table.row("a denial comes", &destinations(&guarded[..1], &guarded), "O~", ".");
    let repositories = edit("sourceRepos", json!(["*", "!https://git.example/x"]), json!(["*"]));
    table.row("a repository is no longer denied", &repositories, "M!", lifted);
    table.end();
}

#[test]
fn a_deployment_without_replicas_restarts_the_pods_of_its_rollout() {
    let mut table = Table::default();
    let reference = json!({"workloadRef": {"kind": "Deployment", "name": "web"}});
    let new_image = |trial: Trial| {
        let idle = trial.live(WEB, "/spec/replicas", json!(0));
        idle.update(WEB, &format!("{POD}/containers/0/image"), json!("web:2"))
    };
    let with_rollout = folder([custom("argoproj.io/v1alpha1", "Rollout", reference)]);
    table.mentions(
        &with_rollout.clone().update(WEB, "/spec/replicas", json!(0)),
        "O~",
        "its Rollout",
    );
    table.says(&new_image(with_rollout), "R!", "restarts its pods");
    table.says(&new_image(folder([])), "M!", "has no replicas");
    assert!(new_image(Trial::shop()).run().of(WEB).may_restart_unread_pods());
    assert!(!new_image(folder([])).run().of(WEB).may_restart_unread_pods());
    table.end();
}

#[test]
fn a_values_file_that_gets_another_name_in_its_application_is_not_lost() {
    let mut table = Table::default();
    let source = json!({"path": "charts/web", "helm": {"valueFiles": ["values.yaml"]}});
    let with_file =
        |file: &str| {
            let spec = json!({"sources": [{"chart": "web", "helm": {"valueFiles": [file]}}]});
            folder([custom("argoproj.io/v1alpha1", "Application", json!({"source": source}))])
                .update("argoproj.io/Application/shop/x", "/spec", spec)
        };
    table.mentions(&with_file("$git/charts/web/values.yaml"), "R?", "from another place");
    table.mentions(&with_file("$git/other.yaml"), "O~", "loses the values");
    table.end();
}
