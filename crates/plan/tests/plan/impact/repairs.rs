//! Repairs, moves and additions that take nothing away, each beside a change that does.

use countersign_manifest::document::effect::Flag;
use serde_json::{Value, json};

use super::harness::{Table, Trial, set};
use super::neighbors::{custom, folder};
use super::rows::object;

pub(super) const WEB: &str = "apps/Deployment/shop/web";

pub(super) fn with(mut object: Value, pointer: &str, value: Value) -> Value {
    set(&mut object, pointer, value);
    object
}

pub(super) fn named(object: Value, name: &str) -> Value {
    with(object, "/metadata/name", json!(name))
}

/// Checks a row whose alarm is dropped, and that the change still needs people.
pub(super) fn signed_row(table: &mut Table, case: &str, trial: &Trial, class: &str, flags: &str) {
    table.row(case, trial, class, flags);
    let name = trial.cases()[0].id.to_string();
    table.check(case, trial.run().of(&name).is_in_doubt(), "needs no signature");
}

#[test]
fn backups_that_were_not_taken_do_not_stop() {
    let mut table = Table::default();
    let postgres = |kind: &str, spec: Value| custom("postgresql.cnpg.io/v1", kind, spec);
    let limited = |spec: Value| {
        let cluster = folder([postgres("Cluster", spec)]);
        cluster.update(
            "postgresql.cnpg.io/Cluster/shop/x",
            "/spec/backup/retentionPolicy",
            json!("7d"),
        )
    };
    signed_row(&mut table, "first backups", &limited(json!({"instances": 1})), "R~", ".");
    table.row(
        "first limit",
        &limited(json!({"backup": {"target": "primary"}})),
        "D~",
        "guard-removed",
    );

    let longhorn = |kind: &str, spec: Value| folder([custom("longhorn.io/v1beta2", kind, spec)]);
    for (task, url, class, flags) in
        [("snapshot-cleanup", "", "M~", "."), ("backup", "s3://a", "M!", "guard-removed")]
    {
        let job = longhorn("RecurringJob", json!({"task": task}));
        let name = "longhorn.io/RecurringJob/shop/x";
        table.row(task, &job.clone().delete(name), class, flags);
        table.row(task, &job.update(name, "/spec/task", json!("filesystem-trim")), class, flags);
        let target = longhorn("BackupTarget", json!({"backupTargetURL": url}));
        table.row(url, &target.delete("longhorn.io/BackupTarget/shop/x"), class, flags);
    }
    table.end();
}

#[test]
fn the_role_view_is_no_takeover_unless_a_role_extends_it() {
    let mut table = Table::default();
    let rbac = |kind: &str, rest: Value| object("rbac.authorization.k8s.io/v1", kind, "", rest);
    let binding = |group: &str| {
        let role = json!({"kind": "ClusterRole", "name": "view"});
        rbac(
            "ClusterRoleBinding",
            json!({"roleRef": role, "subjects": [{"kind": "Group", "name": group}]}),
        )
    };
    let empty = || Trial::empty().tree();
    signed_row(&mut table, "view", &empty().create(binding("guests")), "A!", "privilege");
    table.mentions(&empty().create(binding("system:authenticated")), "A!", "take over");
    let extension = json!({
        "metadata": {"labels": {"rbac.authorization.k8s.io/aggregate-to-view": "true"}},
        "rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["list"]}],
    });
    let extended = empty().with(rbac("ClusterRole", extension)).create(binding("guests"));
    table.row("extended", &extended, "A!", "escalation privilege");
    table.end();
}

#[test]
fn a_selector_takes_the_place_of_endpoints() {
    let mut table = Table::default();
    let objects =
        [custom("v1", "Service", json!({})), object("v1", "Endpoints", "shop", json!({}))];
    let deleted = folder(objects).delete("/Endpoints/shop/x");
    let selecting = |app: &str| {
        deleted.clone().update("/Service/shop/x", "/spec/selector", json!({"app": app}))
    };
    table.says(&deleted, "O!", "no endpoints left");
    table.says(&deleted.clone().delete("/Service/shop/x"), "O~", "if they still use it");
    table.says(&selecting("web"), "R~", "selects pods instead");
    table.says(&selecting("nothing"), "O~", "selects pods instead");
    table.end();
}

#[test]
fn a_policy_of_the_mesh_that_replaces_a_narrower_one_denies_nothing() {
    let mut table = Table::default();
    let policy = |app: &str, methods: &[&str]| {
        let rules = json!([{"to": [{"operation": {"methods": methods}}]}]);
        let spec = json!({"selector": {"matchLabels": {"app": app}}, "rules": rules});
        custom("security.istio.io/v1", "AuthorizationPolicy", spec)
    };
    let old = "security.istio.io/AuthorizationPolicy/shop/x";
    let replaced =
        |new: Value| folder([policy("web", &["GET"])]).create(named(new, "y")).delete(old);
    let wider = replaced(policy("web", &["GET", "POST"]));
    table.says(&wider, "A~", "allows at least all that x did");
    table.of("opened", &wider, old, "R~", "exposure guard-removed");
    table.row("other requests", &replaced(policy("web", &["POST"])), "O~", ".");
    table.row("other pods", &replaced(policy("db", &["GET", "POST"])), "O~", ".");
    table.end();
}

#[test]
fn a_generated_network_policy_counts_where_it_must_exist() {
    let mut table = Table::default();
    let ingress = json!({"podSelector": {}, "policyTypes": ["Ingress"]});
    let rule = json!({
        "match": {"any": [{"resources": {"kinds": ["Namespace"]}}]},
        "generate": {
            "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "synchronize": true,
            "namespace": "{{ request.object.metadata.name }}", "data": {"spec": ingress},
        },
    });
    let created = |field: &str, value: Value| {
        let spec = json!({"generateExisting": true, "rules": [with(rule.clone(), field, value)]});
        let generator = object("kyverno.io/v1", "ClusterPolicy", "", json!({"spec": spec}));
        let pod = custom("v1", "Pod", json!({"containers": [{"name": "a"}]}));
        let policy = custom("networking.k8s.io/v1", "NetworkPolicy", ingress.clone());
        Trial::empty().tree().with(generator).with(pod).create(policy)
    };
    let names = |pattern: &str| json!({"resources": {"names": [pattern]}});
    signed_row(&mut table, "generated", &created("/exclude", names("kube-*")), "A!", ".");
    table.says(
        &created("/generate/generateExisting", json!(false)),
        "O~",
        "only if ClusterPolicy x",
    );
    for (field, value) in [
        ("/exclude", names("sh*")),
        ("/exclude", json!({"all": [names("shop")]})),
        ("/match/any/0/resources/selector", json!({"matchLabels": {"a": "b"}})),
        ("/generate/data/spec/policyTypes", json!(["Egress"])),
    ] {
        table.says(&created(field, value), "O~", "get only the traffic");
    }
    table.end();
}

#[test]
fn a_namespace_is_new_if_its_objects_had_no_definition() {
    let mut table = Table::default();
    let quota = custom("v1", "ResourceQuota", json!({"hard": {"pods": "1000"}}));
    let waiting = Trial::empty().tree().with(custom("shop.example/v1", "Sync", json!({})));
    let created =
        waiting.create(quota).create(named(object("v1", "Namespace", "", json!({})), "shop"));
    table.row("in use", &created, "O~", ".");
    let spec = json!({"spec": {"group": "shop.example", "names": {"kind": "Sync"}}});
    let definition = object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", spec);
    signed_row(&mut table, "installed", &created.create(definition), "A~", ".");
    table.end();
}

#[test]
fn an_autoscaler_that_goes_with_its_workload_leaves_none_idle() {
    let mut table = Table::default();
    let spec = json!({"scaleTargetRef": {"name": "web"}, "triggers": [{"type": "cron"}]});
    let scaled = folder([custom("keda.sh/v1alpha1", "ScaledObject", spec)]);
    let deleted = scaled.delete("keda.sh/ScaledObject/shop/x");
    table.says(&deleted, "O~", "if its target remains");
    table.says(&deleted.delete(WEB), "M~", "is deleted with it");
    table.end();
}

#[test]
fn a_route_that_moves_to_the_new_api_group_must_stay_the_same() {
    let mut table = Table::default();
    let routes = json!([{"match": "Host(`a`)", "middlewares": [{"name": "login"}]}]);
    let route = |version: &str| {
        custom(version, "IngressRoute", json!({"entryPoints": ["web"], "routes": routes}))
    };
    let moved = |new: Value| {
        let old = folder([route("traefik.containo.us/v1alpha1")]);
        old.delete("traefik.containo.us/IngressRoute/shop/x").create(new)
    };
    let same = route("traefik.io/v1alpha1");
    signed_row(&mut table, "same", &moved(same.clone()), "R~", ".");
    table.row("another product", &moved(route("shop.example/v1")), "O~", ".");
    for (field, value) in
        [("/spec/routes/0/middlewares", json!([])), ("/metadata/namespace", json!("edge"))]
    {
        table.says(&moved(with(same.clone(), field, value)), "O~", "other settings");
    }
    table.end();
}

#[test]
fn only_a_type_of_selinux_that_leaves_the_container_reaches_the_host() {
    let field = "/spec/template/spec/containers/0/securityContext/seLinuxOptions/type";
    for (name, reaches_host) in [("container_t", false), ("spc_t", true)] {
        let trial = folder([]).update(WEB, field, json!(name));
        assert_eq!(trial.run().of(WEB).flags.contains(&Flag::Host), reaches_host, "{name}");
    }
}

#[test]
fn replicas_that_are_filled_in_later_are_not_one() {
    let mut table = Table::default();
    let variable = folder([]).update(WEB, "/spec/replicas", json!("${REPLICAS}"));
    table.says(&variable, "R?", "more or fewer pods");
    let recreated = folder([])
        .live(WEB, "/spec/replicas", json!("${REPLICAS}"))
        .live(WEB, "/spec/strategy", json!({"type": "Recreate"}))
        .update(WEB, "/spec/template/spec/containers/0/image", json!("web:2"));
    table.mentions(&recreated, "R!", "their number is not known");
    table.end();
}

#[test]
fn a_wider_filter_leaves_nothing_out() {
    let mut table = Table::default();
    let included = |old: &str, new: &str| {
        let source = json!({"path": "web", "directory": {"include": old}});
        let spec = json!({"source": source, "syncPolicy": {"automated": {"prune": true}}});
        folder([custom("argoproj.io/v1alpha1", "Application", spec)]).update(
            "argoproj.io/Application/shop/x",
            "/spec/source/directory/include",
            json!(new),
        )
    };
    signed_row(&mut table, "wider", &included("a.yaml", "{b.yaml,a.yaml}"), "R~", ".");
    table.row("other", &included("{a.yaml,b.yaml}", "{a.yaml,c.yaml}"), "D~", ".");
    table.row("first", &included("", "{a.yaml,}"), "D~", ".");

    let backed_up = |namespace: &str| {
        let spec = json!({"template": {"includedNamespaces": ["shop"]}});
        folder([custom("velero.io/v1", "Schedule", spec)]).update(
            "velero.io/Schedule/shop/x",
            "/spec/template/includedNamespaces",
            json!([namespace]),
        )
    };
    signed_row(&mut table, "all", &backed_up("*"), "M~", ".");
    table.row("another", &backed_up("wiki"), "M!", "guard-removed");
    table.end();
}

#[test]
fn a_denial_grants_nothing() {
    for (old, new, grants) in [("allow", "deny", false), ("deny", "allow", true)] {
        let roles = |effect| json!([{"name": "dev", "policies": [format!("p, dev, applications, sync, *, {effect}")]}]);
        let name = "argoproj.io/AppProject/shop/x";
        let project = custom("argoproj.io/v1alpha1", "AppProject", json!({"roles": roles(old)}));
        let outcome = folder([project]).update(name, "/spec/roles", roles(new)).run();
        assert_eq!(outcome.of(name).flags.contains(&Flag::Privilege), grants);
    }
}

#[test]
fn a_workload_of_another_kind_gains_only_what_the_old_one_lacked() {
    let agent = |kind: &str| {
        let pod = json!({"hostNetwork": true, "containers": [{"name": "a", "image": "agent:1"}]});
        custom("apps/v1", kind, json!({"template": {"spec": pod}}))
    };
    let new = "apps/DaemonSet/shop/x";
    let replaced = |successor| {
        folder([agent("Deployment")]).create(successor).delete("apps/Deployment/shop/x").run()
    };
    let same = replaced(agent("DaemonSet"));
    assert!(!same.of(new).flags.contains(&Flag::Host) && same.of(new).is_in_doubt());
    for (field, value) in [("hostPID", json!(true)), ("containers/0/image", json!("other:1"))] {
        let gained = with(agent("DaemonSet"), &format!("/spec/template/spec/{field}"), value);
        assert!(replaced(gained).of(new).flags.contains(&Flag::Host), "{field}");
    }
    let beside = folder([agent("Deployment")]).create(agent("DaemonSet")).run();
    assert!(beside.of(new).flags.contains(&Flag::Host));
}

#[test]
fn a_corrected_route_or_certificate_raises_no_alarm() {
    const ROUTE: &str = "gateway.networking.k8s.io/HTTPRoute/shop/x";
    let mut table = Table::default();
    let version = "gateway.networking.k8s.io/v1";
    let listener = json!({"name": "https", "port": 443, "protocol": "HTTPS", "tls": {}});
    let gateway = custom(version, "Gateway", json!({"listeners": [listener]}));
    let attached = |namespace: &str| {
        let rules = json!([{"backendRefs": [{"name": "web", "port": 8080}]}]);
        let spec = json!({"parentRefs": [{"name": "x", "namespace": namespace}], "rules": rules});
        folder([gateway.clone(), custom(version, "HTTPRoute", spec)])
    };
    let parent = "/spec/parentRefs/0/namespace";
    signed_row(
        &mut table,
        "found",
        &attached("shoq").update(ROUTE, parent, json!("shop")),
        "R~",
        "exposure",
    );
    table.row("lost", &attached("shop").update(ROUTE, parent, json!("shoq")), "O~", "exposure");
    let port = attached("shop").update(ROUTE, "/spec/rules/0/backendRefs/0/port", json!(80));
    signed_row(&mut table, "port", &port, "R?", ".");
    let options = attached("shop").update(
        "gateway.networking.k8s.io/Gateway/shop/x",
        "/spec/listeners/0/tls/options",
        json!({"a": "b"}),
    );
    table.row("options", &options, "M!", ".");
    assert!(options.run().of("gateway.networking.k8s.io/Gateway/shop/x").is_guess());
    table.end();
}

#[test]
fn probes_show_that_pods_follow_their_service() {
    let mut table = Table::default();
    let moved = |probed: u16| {
        let container = json!({"name": "a", "readinessProbe": {"httpGet": {"port": 80}}});
        let pod =
            json!({"metadata": {"labels": {"app": "x"}}, "spec": {"containers": [container]}});
        let service = json!({"selector": {"app": "x"}, "ports": [{"port": 80, "targetPort": 80}]});
        folder([
            custom("v1", "Service", service),
            custom("apps/v1", "Deployment", json!({"template": pod})),
        ])
        .update("/Service/shop/x", "/spec/ports/0/targetPort", json!(8080))
        .update(
            "apps/Deployment/shop/x",
            "/spec/template/spec/containers/0/readinessProbe/httpGet/port",
            json!(probed),
        )
    };
    signed_row(&mut table, "follows", &moved(8080), "R~", ".");
    table.row("elsewhere", &moved(8081), "O~", ".");
    table.end();
}

#[test]
fn only_a_volume_of_the_pod_is_lost_at_each_restart() {
    let mut table = Table::default();
    for (kind, says) in
        [("nfs", "its new volume may lack the data"), ("emptyDir", "lost at each restart")]
    {
        let pod = json!({
            "containers": [{"name": "a", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
        });
        let trial = folder([custom("apps/v1", "Deployment", json!({"template": {"spec": pod}}))])
            .update(
                "apps/Deployment/shop/x",
                "/spec/template/spec/volumes/0",
                json!({"name": "data", kind: {}}),
            );
        table.mentions(&trial, "D~", says);
    }
    table.end();
}

#[test]
fn a_route_with_a_successor_is_no_certain_outage() {
    let mut table = Table::default();
    for (host, class) in [("a.example", "O~"), ("b.example", "O!")] {
        let old =
            custom("networking.k8s.io/v1", "Ingress", json!({"rules": [{"host": "a.example"}]}));
        let routes = json!({"routes": [{"match": format!("Host(`{host}`) && Path(`/`)")}]});
        let new = custom("traefik.io/v1alpha1", "IngressRoute", routes);
        table.row(
            host,
            &folder([old]).delete("networking.k8s.io/Ingress/shop/x").create(new),
            class,
            ".",
        );
    }
    table.end();
}

#[test]
fn a_paused_schedule_guards_nothing() {
    let mut table = Table::default();
    let paused = custom("velero.io/v1", "Schedule", json!({"paused": true}));
    signed_row(
        &mut table,
        "paused",
        &folder([paused]).delete("velero.io/Schedule/shop/x"),
        "M~",
        ".",
    );
    table.end();
}

#[test]
fn an_endpoint_without_conditions_was_ready() {
    let mut table = Table::default();
    let slice = custom("discovery.k8s.io/v1", "EndpointSlice", json!({}));
    let slice = with(slice, "/endpoints", json!([{"addresses": ["192.0.2.1"]}]));
    for (is_ready, class) in [(true, "M!"), (false, "O~")] {
        let name = "discovery.k8s.io/EndpointSlice/shop/x";
        let edited = folder([slice.clone()]).update(
            name,
            "/endpoints/0/conditions",
            json!({"ready": is_ready}),
        );
        table.row(class, &edited, class, ".");
    }
    table.end();
}

#[test]
fn a_pod_in_the_network_of_its_node_has_its_ports_there_already() {
    let at = "/spec/template/spec/containers/0/ports";
    let pod = folder([]).live(WEB, "/spec/template/spec/hostNetwork", json!(true));
    let pod = pod.live(WEB, at, json!([{"containerPort": 53}]));
    for (number, is_new) in [(53, false), (54, true)] {
        let ports = json!([{"containerPort": number, "hostPort": number}]);
        let assessed = pod.clone().update(WEB, at, ports).run();
        assert_eq!(assessed.of(WEB).flags.contains(&Flag::Host), is_new, "{number}");
    }
}

#[test]
fn a_retained_volume_keeps_its_data() {
    let mut table = Table::default();
    for (policy, class, flags) in [("Retain", "O~", "."), ("Delete", "D?", "irreversible")] {
        let spec = json!({"spec": {"persistentVolumeReclaimPolicy": policy}});
        let volume = object("v1", "PersistentVolume", "", spec);
        let deleted = folder([volume]).delete("/PersistentVolume//x");
        table.says(&deleted, class, "a claim that is bound");
        table.row(policy, &deleted, class, flags);
    }
    table.end();
}

#[test]
fn a_pattern_serves_its_prefix_only_where_it_is_read_as_one() {
    let ingress = "networking.k8s.io/Ingress/shop/x";
    let rules = |path: &str| {
        let backend = json!({"service": {"name": "web", "port": {"number": 80}}});
        let paths =
            json!([{"path": path, "pathType": "ImplementationSpecific", "backend": backend}]);
        json!([{"host": "api.example", "http": {"paths": paths}}])
    };
    let plain =
        folder([custom("networking.k8s.io/v1", "Ingress", json!({"rules": rules("/api")}))]);
    let rewrite = json!({"nginx.ingress.kubernetes.io/rewrite-target": "/$2"});
    let rewriting = plain.clone().live(ingress, "/metadata/annotations", rewrite);
    for pattern in ["/()(.*)", "/(.*)", "/?(.*)"] {
        let trial = rewriting.clone().live(ingress, "/spec/rules", rules(pattern));
        let outcome = trial.update(ingress, "/spec/rules", rules("/")).run();
        assert!(outcome.of(ingress).flags.is_empty(), "{pattern}");
    }
    let escaped = plain.clone().update(ingress, "/spec/rules", rules(r"/\.ghost/.*")).run();
    let mut reasons = escaped.of(ingress).reasons.iter();
    assert!(reasons.any(|reason| reason.says == "is also reached at api.example/... (a pattern)"));
    for (trial, is_lost) in [(plain, true), (rewriting, false)] {
        let outcome = trial.update(ingress, "/spec/rules", rules("/api(/|$)(.*)")).run();
        let mut reasons = outcome.of(ingress).reasons.iter();
        assert_eq!(reasons.any(|reason| reason.says.contains("no longer serves")), is_lost);
    }
}

#[test]
fn endpoints_may_give_way_to_a_slice_with_their_addresses() {
    let mut table = Table::default();
    let ports = json!([{"name": "metrics", "port": 9100}]);
    let subsets = json!([{"addresses": [{"ip": "192.0.2.1"}], "ports": ports}]);
    let old = with(custom("v1", "Endpoints", json!({})), "/subsets", subsets);
    for (address, class, says) in
        [("192.0.2.1", "M!", "has its addresses"), ("192.0.2.2", "O~", "instead")]
    {
        let slice = custom("discovery.k8s.io/v1", "EndpointSlice", json!({}));
        let slice = with(slice, "/metadata/labels", json!({"kubernetes.io/service-name": "x"}));
        let slice = with(
            with(slice, "/ports", ports.clone()),
            "/endpoints",
            json!([{"addresses": [address]}]),
        );
        table.says(&folder([old.clone()]).delete("/Endpoints/shop/x").create(slice), class, says);
    }
    table.end();
}
