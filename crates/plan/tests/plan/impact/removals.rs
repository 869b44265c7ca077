//! What goes together with its users, or is taken over by another object, raises no alarm of its own.

use countersign_manifest::document::effect::{Class, Flag};
use serde_json::{Value, json};

use super::harness::{Table, Trial};
use super::neighbors::custom;
use super::rows::object;

const WORKLOAD: &str = "apps/Deployment/shop/x";

fn directory(objects: impl IntoIterator<Item = Value>) -> Trial {
    objects.into_iter().fold(Trial::empty().tree(), Trial::with)
}

fn deployment(app: &str, mut pod: Value) -> Value {
    pod["containers"] = json!([{"name": "main"}]);
    let template = json!({"metadata": {"labels": {"app": app}}, "spec": pod});
    let rest = json!({"metadata": {"name": app}, "spec": {"template": template}});
    object("apps/v1", "Deployment", "shop", rest)
}

#[test]
fn a_middleware_may_go_with_its_route_unless_another_route_gets_the_requests() {
    let route = |rule: &str, service: &str| json!({"match": rule, "services": [{"name": service}]});
    let mut guarded = route("Host(`a`) && PathPrefix(`/admin`)", "admin");
    guarded["middlewares"] = json!([{"name": "login"}]);
    for (other, was_there, is_flagged) in [
        (route("Host(`a`)", "web"), true, false),
        (route("Host(`b`)", "admin"), true, false),
        (route("Host(`a`)", "admin"), true, true),
        (route("Host(`b`) || Path(`/admin`)", "admin"), true, true),
        (route("Host(`b`)", "admin"), false, true),
        (route("Host(`a`) && PathPrefix(`/admin`)", "admin-2"), false, true),
        (route("Host(`b`)", "admin-2"), false, true),
    ] {
        let routes = if was_there { json!([guarded, other]) } else { json!([guarded]) };
        let old = custom("traefik.io/v1alpha1", "IngressRoute", json!({"routes": routes}));
        let name = "traefik.io/IngressRoute/shop/x";
        let outcome = directory([old]).update(name, "/spec/routes", json!([other])).run();
        assert_eq!(outcome.of(name).flags.contains(&Flag::GuardRemoved), is_flagged, "{other}");
    }

    let name = "traefik.io/IngressRoute/shop/x";
    let old = custom("traefik.io/v1alpha1", "IngressRoute", json!({"routes": [guarded]}));
    let backend = json!({"defaultBackend": {"service": {"name": "admin"}}});
    let both = directory([old, custom("networking.k8s.io/v1", "Ingress", backend)]);
    let outcome = both.update(name, "/spec/routes", json!([])).run();
    assert!(outcome.of(name).flags.contains(&Flag::GuardRemoved));
}

#[test]
fn a_protection_may_go_with_all_its_pods() {
    let claim = json!({"volumes": [{"name": "a", "persistentVolumeClaim": {"claimName": "a"}}]});
    for (group, kind, selector) in [
        ("policy", "PodDisruptionBudget", "selector"),
        ("networking.k8s.io", "NetworkPolicy", "podSelector"),
        ("cilium.io", "CiliumNetworkPolicy", "endpointSelector"),
        ("security.istio.io", "AuthorizationPolicy", "selector"),
    ] {
        let name = format!("{group}/{kind}/shop/x");
        let spec = json!({selector: {"matchLabels": {"app": "x"}}});
        let guard = custom(&format!("{group}/v1"), kind, spec);
        let unguarded = |pod| directory([guard.clone(), deployment("x", pod)]).delete(&name);
        let together = unguarded(json!({})).delete(WORKLOAD);
        assert!(together.run().of(&name).flags.is_empty(), "{kind}");

        let mut elsewhere = deployment("x", json!({}));
        elsewhere["metadata"]["namespace"] = json!("tools");
        let moved = together.clone().create(elsewhere);
        let relabelled = together.create(deployment("y", json!({})));
        let with_data = unguarded(claim.clone()).delete(WORKLOAD);
        for trial in [unguarded(json!({})), moved, relabelled, with_data] {
            assert!(!trial.run().of(&name).flags.is_empty(), "{kind}: {:?}", trial.edits);
        }
    }
}

#[test]
fn a_secret_may_go_with_its_reader_or_get_another_writer() {
    let mut table = Table::default();
    let reader = deployment("x", json!({"volumes": [{"secret": {"secretName": "x"}}]}));
    let sealed = custom("bitnami.com/v1alpha1", "SealedSecret", json!({}));
    let deleted = directory([reader, sealed]).delete("bitnami.com/SealedSecret/shop/x");
    let writing = |name: &str| {
        let spec = json!({"target": {"name": name}});
        deleted.clone().create(custom("external-secrets.io/v1", "ExternalSecret", spec))
    };
    table.says(&writing("x"), "R~", "ExternalSecret x takes its place");
    table.row("another Secret", &writing("y"), "O~", ".");
    table.row("with its reader", &deleted.delete(WORKLOAD), "M~", ".");
    table.end();
}

#[test]
fn a_copy_from_vault_may_go_with_its_reader() {
    let mut table = Table::default();
    let reader = deployment("x", json!({"volumes": [{"secret": {"secretName": "login"}}]}));
    let spec = json!({"destination": {"name": "login", "create": true}});
    let copy = custom("secrets.hashicorp.com/v1beta1", "VaultStaticSecret", spec);
    let deleted =
        directory([reader, copy]).delete("secrets.hashicorp.com/VaultStaticSecret/shop/x");
    table.row("alone", &deleted, "O~", ".");
    table.row("with its reader", &deleted.delete(WORKLOAD), "M~", ".");
    table.end();
}

#[test]
fn nobody_misses_a_role_without_rules() {
    let mut table = Table::default();
    let role = "rbac.authorization.k8s.io/Role/shop/x";
    let rbac = |kind, rest| object("rbac.authorization.k8s.io/v1", kind, "shop", rest);
    let reads = json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]);
    for (rules, class) in [(json!([]), "M!"), (reads, "O~")] {
        let subjects = json!([{"kind": "Group", "name": "team"}]);
        let binding = json!({"roleRef": {"kind": "Role", "name": "x"}, "subjects": subjects});
        let both = directory([rbac("Role", json!({"rules": rules})), rbac("RoleBinding", binding)]);
        let deleted = both.delete("rbac.authorization.k8s.io/RoleBinding/shop/x").delete(role);
        table.row("the binding", &deleted, class, ".");
    }
    table.end();
}

#[test]
fn a_release_may_drop_a_role_of_its_own() {
    let mut table = Table::default();
    let binding = "rbac.authorization.k8s.io/RoleBinding/shop/web";
    let unbound = Trial::shop().tree().delete(binding);
    let role = unbound.edits[0].before["roleRef"]["name"].as_str().unwrap().to_owned();
    let image = "/spec/template/spec/containers/0/image";
    let updated =
        unbound.update("apps/Deployment/shop/web", image, json!("registry.example/shop/web:9"));
    table.row("the role stays", &updated, "O~", ".");
    let dropped = updated.delete(&format!("rbac.authorization.k8s.io/Role/shop/{role}"));
    table.says(&dropped, "R~", "Deployment web is updated with it");
    table.end();
}

#[test]
fn a_secret_whose_values_are_in_git_is_not_lost() {
    const SECRET: &str = "/Secret/shop/x";
    let mut table = Table::default();
    let reader = deployment("x", json!({"volumes": [{"secret": {"secretName": "x"}}]}));
    for (content, with_reader, alone) in [
        (json!({"data": {"a": "ENC[a]"}, "sops": {"mac": "ENC[b]"}}), "M~", "O~"),
        // The mask may hide a variable.
        (json!({"stringData": {"a": "(secret 1)"}}), "D~", "D~"),
        (json!({"data": {"a": "ENC[a]", "b": "(secret 1)"}, "sops": {"mac": "a"}}), "D~", "D~"),
        // A chart or a controller may have generated these.
        (json!({"data": {"a": ""}}), "D~", "D~"),
        (json!({"data": {"a": "(secret 1)", "b": ""}}), "D~", "D~"),
        (json!({}), "D~", "D~"),
    ] {
        let case = content.to_string();
        let deleted =
            directory([reader.clone(), object("v1", "Secret", "shop", content)]).delete(SECRET);
        table.row(&case, &deleted, alone, "irreversible");
        table.mentions(&deleted, alone, "Git");
        table.row(&case, &deleted.delete(WORKLOAD), with_reader, "irreversible");
    }
    table.end();
}

#[test]
fn a_secret_that_nothing_names_is_no_outage_but_needs_people() {
    const WRITER: &str = "external-secrets.io/ExternalSecret/shop/x";
    let writer = |namespace| {
        object("external-secrets.io/v1", "ExternalSecret", namespace, json!({"spec": {}}))
    };
    let shop = directory([writer("shop"), deployment("web", json!({}))]);
    let mut table = Table::default();
    let unread = shop.clone().delete(WRITER);
    table.says(&unread, "R~", "no object of this directory names the Secret");
    assert!(unread.run().of(WRITER).is_in_doubt());
    let chart = json!({"metadata": {"name": "chart"}});
    let release = object("helm.toolkit.fluxcd.io/v2", "HelmRelease", "shop", chart);
    table.row("a chart may read it", &unread.clone().with(release), "O~", ".");

    let naming = |name: &str| {
        object(
            "v1",
            "ConfigMap",
            "blog",
            json!({"metadata": {"name": "a"}, "data": {"secret": name}}),
        )
    };
    table.row("named elsewhere", &unread.clone().with(naming("x")), "O~", ".");
    let with_namesake = unread.with(writer("blog"));
    table.row("a namesake is meant", &with_namesake.clone().with(naming("x")), "R~", ".");
    table.row("this one is meant", &with_namesake.with(naming("shop/x")), "O~", ".");
    let labels = json!({"argocd.argoproj.io/secret-type": "repository"});
    let labelled = shop.live(WRITER, "/spec/target/template/metadata/labels", labels);
    table.row("found by its label", &labelled.delete(WRITER), "O~", ".");
    table.row("no witness", &directory([writer("shop")]).delete(WRITER), "O~", ".");
    table.end();
}

#[test]
fn a_secret_that_is_named_like_its_application_may_go_when_its_reader_leaves_it() {
    const WRITER: &str = "external-secrets.io/ExternalSecret/shop/x";
    const VOLUMES: &str = "/spec/template/spec/volumes";
    let volume = |secret: &str| json!([{"name": "keys", "secret": {"secretName": secret}}]);
    let writer = object("external-secrets.io/v1", "ExternalSecret", "shop", json!({"spec": {}}));
    let with_values = |values: Value| {
        let release = custom("helm.toolkit.fluxcd.io/v2", "HelmRelease", json!({"values": values}));
        directory([writer.clone(), deployment("web", json!({})), release])
    };
    let moved = |values: Value| {
        let reader = "apps/Deployment/shop/web";
        let shop = with_values(values).live(reader, VOLUMES, volume("x"));
        shop.delete(WRITER).update(reader, VOLUMES, volume("other"))
    };
    let mut table = Table::default();
    let only_a_name = json!({"controllers": {"main": {"name": "x"}}});
    table.says(&moved(only_a_name.clone()), "R~", "no object of this directory names the Secret");
    table.row("no former reader", &with_values(only_a_name).delete(WRITER), "O~", ".");
    for values in [
        json!({"existingSecret": "x"}),
        json!({"auth": {"name": "x"}}),
        json!({"envFrom": ["x"]}),
        json!({"apiKeyRef": {"name": "x"}}),
        json!({"volume": {"type": "secret", "name": "x"}}),
        json!({"script": "kubectl get secret x"}),
        json!({"args": ["--secret", "x"]}),
    ] {
        table.row(&values.to_string(), &moved(values), "O~", ".");
    }
    table.end();
}

#[test]
fn settings_store_nothing_unless_they_are_the_values_of_a_chart() {
    for (group, kind, class) in [
        ("gateway.networking.k8s.io", "BackendTLSPolicy", Class::Outage),
        ("helm.cattle.io", "HelmChartConfig", Class::DataLoss),
    ] {
        let settings = directory([custom(&format!("{group}/v1"), kind, json!({}))]);
        let name = format!("{group}/{kind}/shop/x");
        assert_eq!(settings.delete(&name).run().of(&name).class, class);
    }
}

#[test]
fn a_role_may_narrow_within_its_chart_or_move_to_a_newer_api() {
    const ROLE: &str = "rbac.authorization.k8s.io/Role/shop/x";
    const LABELS: &str = "/metadata/labels";
    let reads = |group: &str, resource: &str| json!([{"apiGroups": [group], "resources": [resource], "verbs": ["get"]}]);
    let rbac = |kind, rest| object("rbac.authorization.k8s.io/v1", kind, "shop", rest);
    let binding = json!({"roleRef": {"kind": "Role", "name": "x"},
        "subjects": [{"kind": "ServiceAccount", "name": "x"}]});
    let bound = directory([
        rbac("Role", json!({"rules": reads("", "endpoints")})),
        rbac("RoleBinding", binding),
        object("v1", "ServiceAccount", "shop", json!({})),
    ]);
    let chart = json!({"helm.sh/chart": "web-1.0.0"});
    let for_others = bound.clone().live(ROLE, LABELS, chart.clone());
    let for_itself = for_others.clone().live("/ServiceAccount/shop/x", LABELS, chart);
    let mut table = Table::default();
    for (trial, rules, class) in [
        (for_itself, json!([]), "R~"),
        (for_others, json!([]), "O~"),
        (bound.clone(), reads("discovery.k8s.io", "endpointslices"), "R~"),
        (bound, reads("", "pods"), "O~"),
    ] {
        let narrowed = trial.update(ROLE, "/rules", rules);
        table.says(&narrowed, class, "no longer allows its accounts to get endpoints");
        assert!(narrowed.run().of(ROLE).takes_permissions());
        assert_eq!(narrowed.run().of(ROLE).is_in_doubt(), class == "R~");
    }
    table.end();
}

#[test]
fn a_monitor_that_follows_the_version_of_its_service_keeps_its_targets() {
    let name = "monitoring.coreos.com/ServiceMonitor/shop/x";
    for (label, of_service, loses) in [
        ("helm.sh/chart", Some("web-2"), false),
        ("helm.sh/chart", Some("web-3"), true),
        ("helm.sh/chart", None, true),
        ("app", Some("web-2"), true),
    ] {
        let spec = json!({"selector": {"matchLabels": {label: "web-1"}}});
        let monitor = custom("monitoring.coreos.com/v1", "ServiceMonitor", spec);
        let mut service = custom("v1", "Service", json!({"ports": [{"port": 80}]}));
        service["metadata"]["labels"] = json!({label: "web-1"});
        let mut trial = directory([monitor, service]).update(
            name,
            "/spec/selector/matchLabels",
            json!({label: "web-2"}),
        );
        if let Some(value) = of_service {
            trial = trial.update("/Service/shop/x", "/metadata/labels", json!({label: value}));
        }
        let is_flagged = trial.run().of(name).flags.contains(&Flag::GuardRemoved);
        assert_eq!(is_flagged, loses, "{label} {of_service:?}");
    }
}

#[test]
fn a_monitor_with_a_wider_selector_keeps_its_targets() {
    let name = "monitoring.coreos.com/ServiceMonitor/shop/x";
    let monitor = custom(
        "monitoring.coreos.com/v1",
        "ServiceMonitor",
        json!({"selector": {"matchLabels": {"app": "web"}}}),
    );
    for (values, loses) in [(["web", "db"], false), (["api", "db"], true)] {
        let selector =
            json!({"matchExpressions": [{"key": "app", "operator": "In", "values": values}]});
        let outcome = directory([monitor.clone()]).update(name, "/spec/selector", selector).run();
        assert_eq!(outcome.of(name).flags.contains(&Flag::GuardRemoved), loses, "{values:?}");
    }
}

#[test]
fn a_lost_middleware_is_a_lost_guard_unless_it_only_shapes_responses() {
    const INGRESS: &str = "networking.k8s.io/Ingress/shop/x";
    const KEY: &str = "traefik.ingress.kubernetes.io/router.middlewares";
    let headers = |name: &str| json!({"headers": {"customResponseHeaders": {name: "a"}}});
    for (spec, annotations, is_flagged) in [
        (headers("Cache-Control"), json!({KEY: "shop-x@kubernetescrd"}), false),
        (
            json!({"headers": {"customResponseHeaders": {"Cache-Control": "private"}}}),
            json!({KEY: "shop-x@kubernetescrd"}),
            true,
        ),
        (
            json!({"replacePathRegex": {"replacement": "/404"}}),
            json!({KEY: "shop-x@kubernetescrd"}),
            true,
        ),
        (headers("X-Frame-Options"), json!({KEY: "shop-x@kubernetescrd"}), true),
        (json!({"basicAuth": {"secret": "a"}}), json!({KEY: "shop-x@kubernetescrd"}), true),
        (json!({"compress": {}}), json!({KEY: "shop-x@kubernetescrd,login@file"}), true),
        (json!({"compress": {}}), json!({KEY: "shop-x@kubernetescrd", "a.io/auth-url": "b"}), true),
    ] {
        let metadata = json!({"metadata": {"annotations": annotations}});
        let ingress = object("networking.k8s.io/v1", "Ingress", "shop", metadata);
        let outcome = directory([ingress, custom("traefik.io/v1alpha1", "Middleware", spec)])
            .update(INGRESS, "/metadata/annotations", json!({}))
            .run();
        let ingress = outcome.of(INGRESS);
        assert_eq!(ingress.flags.contains(&Flag::GuardRemoved), is_flagged, "{ingress:?}");
        assert!(is_flagged || ingress.is_in_doubt(), "{ingress:?}");
    }
}

#[test]
fn a_route_may_lose_a_rewrite_but_no_login() {
    const ROUTE: &str = "traefik.io/IngressRoute/shop/x";
    let routes = |names: &[&str], path: &str| {
        let middlewares = Vec::from_iter(names.iter().map(|name| json!({"name": name})));
        json!([{"match": format!("Path(`{path}`)"), "middlewares": middlewares}])
    };
    for (kept, is_flagged) in [("login", false), ("x", true)] {
        let old = json!({"routes": routes(&["login", "x"], "/old")});
        let rewrite = json!({"stripPrefix": {"prefixes": ["/old"]}});
        let outcome = directory([
            custom("traefik.io/v1alpha1", "IngressRoute", old),
            custom("traefik.io/v1alpha1", "Middleware", rewrite),
        ])
        .update(ROUTE, "/spec/routes", routes(&[kept], "/new"))
        .run();
        let route = outcome.of(ROUTE);
        assert_eq!(route.flags.contains(&Flag::GuardRemoved), is_flagged, "{route:?}");
        assert!(is_flagged || route.is_in_doubt(), "{route:?}");
    }
}

#[test]
fn the_finalizer_that_makes_argo_cd_delete_objects_is_no_guard() {
    const APPLICATION: &str = "argoproj.io/Application/shop/x";
    for (finalizer, is_flagged) in
        [("resources-finalizer.argocd.argoproj.io", false), ("example.com/backup", true)]
    {
        let mut application = custom("argoproj.io/v1alpha1", "Application", json!({}));
        application["metadata"]["finalizers"] = json!([finalizer]);
        let outcome =
            directory([application]).update(APPLICATION, "/metadata/finalizers", json!([])).run();
        let change = outcome.of(APPLICATION);
        assert_eq!(change.flags.contains(&Flag::GuardRemoved), is_flagged, "{change:?}");
        assert!(is_flagged || change.is_in_doubt(), "{change:?}");
    }
}
