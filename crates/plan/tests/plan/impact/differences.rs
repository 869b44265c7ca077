//! Rules that judge what a change gains or loses, and not what an object is.

use countersign_manifest::document::effect::{Class, Flag};
use serde_json::{Value, json};

use super::harness::{Table, Trial};
use super::rows::{core, object};

const RBAC: &str = "rbac.authorization.k8s.io/v1";
const AGENT: &str = "apps/DaemonSet/shop/x";
const CONTAINER: &str = "/spec/template/spec/containers/0";
const WEB: &str = "apps/Deployment/shop/web";
const READER: &str = "rbac.authorization.k8s.io/Role/shop/reader";

fn agent_container() -> Value {
    json!({"name": "main", "image": "agent@sha256:0", "command": ["agent"],
        "securityContext": {"runAsUser": 1000},
        "volumeMounts": [{"name": "logs", "mountPath": "/logs", "readOnly": true}]})
}

fn agent() -> Trial {
    let pod = json!({"containers": [agent_container()],
        "volumes": [{"name": "logs", "hostPath": {"path": "/var/log"}}]});
    Trial::empty().with(object(
        "apps/v1",
        "DaemonSet",
        "shop",
        json!({"spec": {"template": {"spec": pod}}}),
    ))
}

#[test]
fn a_pod_with_host_access_is_flagged_for_what_is_new_by_name() {
    let mut sidecar = agent_container();
    sidecar["name"] = json!("sidecar");
    let container = |field: &str| format!("{CONTAINER}{field}");
    let pod = |field: &str| format!("/spec/template/spec{field}");
    let probe = json!({"exec": {"command": ["sh"]}});
    for (pointer, value, says, gains) in [
        (
            container("/securityContext/privileged"),
            json!(true),
            "container main is privileged",
            true,
        ),
        (container("/securityContext/runAsUser"), json!(0), "container main may run as root", true),
        (
            container("/volumeMounts/0/readOnly"),
            json!(false),
            "can write to /var/log of the host",
            true,
        ),
        (pod("/volumes/0/hostPath/path"), json!("/etc"), "mounts /etc of the host", true),
        (
            pod("/tolerations"),
            json!([{"operator": "Exists"}]),
            "may run on the control plane",
            true,
        ),
        (
            container("/image"),
            json!("other@sha256:0"),
            "container main runs another image, other",
            false,
        ),
        (container("/args"), json!(["-c", "id"]), "runs its command with other arguments", false),
        (container("/livenessProbe"), probe, "container main runs another command", false),
        (pod("/initContainers"), json!([sidecar]), "adds the container sidecar", false),
    ] {
        let outcome = agent().update(AGENT, &pointer, value).run();
        let judged = outcome.of(AGENT);
        assert!(judged.flags.contains(&Flag::Host), "{pointer}: {judged:?}");
        assert!(judged.reasons.iter().any(|reason| reason.says.contains(says)), "{judged:?}");
        assert_eq!(outcome.impact.same_host_access.is_empty(), gains, "{pointer}: {judged:?}");
    }
    for (pointer, value) in [
        (container("/image"), json!("agent@sha256:1")),
        (container("/livenessProbe"), json!({"httpGet": {"port": 80}})),
        (container("/securityContext/readOnlyRootFilesystem"), json!(true)),
        (container("/volumeMounts/0/subPath"), json!("")),
        (pod("/priorityClassName"), json!("high")),
    ] {
        let outcome = agent().update(AGENT, &pointer, value).run();
        assert!(!outcome.of(AGENT).flags.contains(&Flag::Host), "{pointer}");
    }
}

#[test]
fn a_renamed_container_is_compared_with_what_it_was() {
    for (field, value, is_flagged) in [
        ("image", json!("agent@sha256:1"), false),
        ("image", json!("other@sha256:0"), true),
        ("command", json!(["sh"]), true),
        ("securityContext", json!({"runAsUser": 0}), true),
    ] {
        let mut renamed = agent_container();
        renamed["name"] = json!("renamed");
        renamed[field] = value;
        let root = json!([{"name": "first", "image": "a", "securityContext": {"runAsUser": 0}}]);
        let trial = agent().live(AGENT, "/spec/template/spec/initContainers", root);
        let outcome = trial.update(AGENT, "/spec/template/spec/containers", json!([renamed])).run();
        assert_eq!(outcome.of(AGENT).flags.contains(&Flag::Host), is_flagged, "{renamed}");
    }
}

#[test]
fn a_pod_with_host_access_gains_by_leaving_its_sandbox() {
    for (field, value) in [("hostUsers", json!(false)), ("runtimeClassName", json!("gvisor"))] {
        let pointer = format!("/spec/template/spec/{field}");
        let left =
            agent().live(AGENT, &pointer, value.clone()).update(AGENT, &pointer, Value::Null);
        assert!(left.run().of(AGENT).flags.contains(&Flag::Host), "{field}");
        let entered = agent().update(AGENT, &pointer, value);
        assert!(!entered.run().of(AGENT).flags.contains(&Flag::Host), "{field}");
    }
}

#[test]
fn a_pod_with_host_access_gains_by_every_lifted_restriction() {
    let context = format!("{CONTAINER}/securityContext");
    let pod = |field: &str| format!("/spec/template/spec{field}");
    let annotations = "/spec/template/metadata".to_owned();
    let profile = |name: &str| json!({"annotations": {"container.apparmor.security.beta.kubernetes.io/main": name}});
    for (pointer, strict, loose, says) in [
        (context.clone(), json!({}), json!({"runAsUser": 0}), "runs as root"),
        (context.clone(), json!({}), json!({"runAsGroup": 0}), "joins the group 0"),
        (pod("/securityContext"), json!({}), json!({"supplementalGroups": [999]}), "group 999"),
        (context.clone(), json!({"capabilities": {"drop": ["NET_RAW"]}}), json!({}), "NET_RAW"),
        (
            context.clone(),
            json!({"capabilities": {"drop": ["ALL"]}}),
            json!({"capabilities": {"drop": ["ALL"], "add": ["DAC_OVERRIDE"]}}),
            "DAC_OVERRIDE",
        ),
        (
            format!("{CONTAINER}/ports"),
            json!([{"containerPort": 2375, "hostPort": 2375, "hostIP": "127.0.0.1"}]),
            json!([{"containerPort": 2375, "hostPort": 2375}]),
            "port 2375 of the host to the network",
        ),
        (annotations, profile("localhost/strict"), profile("runtime/default"), "profile strict"),
    ] {
        let edit = |old: &Value, new: &Value| {
            agent().live(AGENT, &pointer, old.clone()).update(AGENT, &pointer, new.clone()).run()
        };
        let lifted = edit(&strict, &loose);
        let judged = lifted.of(AGENT);
        assert!(judged.flags.contains(&Flag::Host), "{says}: {judged:?}");
        assert!(judged.reasons.iter().any(|reason| reason.says.contains(says)), "{judged:?}");
        assert!(!edit(&loose, &strict).of(AGENT).flags.contains(&Flag::Host), "{says}");
    }

    let is_flagged = |trial: Trial| trial.run().of(AGENT).flags.contains(&Flag::Host);
    let runtime = pod("/runtimeClassName");
    let sandboxed = agent().live(AGENT, &runtime, json!("gvisor"));
    assert!(is_flagged(sandboxed.update(AGENT, &runtime, json!("runc"))));
    let selector = pod("/nodeSelector");
    let selected = || agent().live(AGENT, &selector, json!({"pool": "edge"}));
    let tolerant = selected().live(AGENT, &pod("/tolerations"), json!([{"operator": "Exists"}]));
    assert!(is_flagged(tolerant.update(AGENT, &selector, json!({}))));
    assert!(!is_flagged(selected().update(AGENT, &selector, json!({}))));
}

#[test]
fn a_script_from_another_volume_is_other_code() {
    const VOLUMES: &str = "/spec/template/spec/volumes";
    let volumes = |mut source: Value| {
        source["name"] = json!("scripts");
        json!([{"name": "logs", "hostPath": {"path": "/var/log"}}, source])
    };
    let mounts = json!([{"name": "scripts", "mountPath": "/scripts"}]);
    for (source, is_other) in [
        (json!({"configMap": {"name": "scripts-g9c8fd5m24"}}), false),
        (json!({"configMap": {"name": "other"}}), true),
        (json!({"nfs": {"server": "files", "path": "/"}}), true),
        (json!({"image": {"reference": "other:1"}}), true),
    ] {
        let trial = agent()
            .live(AGENT, &format!("{CONTAINER}/command"), json!(["sh", "/scripts/run.sh"]))
            .live(AGENT, &format!("{CONTAINER}/volumeMounts"), mounts.clone())
            .live(AGENT, VOLUMES, volumes(json!({"configMap": {"name": "scripts-7b4mkh2c6t"}})))
            .update(AGENT, VOLUMES, volumes(source.clone()));
        assert_eq!(trial.run().of(AGENT).flags.contains(&Flag::Host), is_other, "{source}");
    }
}

#[test]
fn reading_a_secret_by_its_name_in_every_namespace_is_an_escalation() {
    let name = "rbac.authorization.k8s.io/ClusterRole//x";
    let rules = json!([{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"],
        "resourceNames": ["sops-age"]}]);
    let trial = Trial::empty().with(object(RBAC, "ClusterRole", "", json!({"rules": []})));
    assert!(trial.update(name, "/rules", rules).run().of(name).flags.contains(&Flag::Escalation));
}

#[test]
fn a_role_binding_gives_a_cluster_role_only_in_its_namespace() {
    let rules = json!([{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"], "resourceNames": ["tls"]}]);
    let role = object(RBAC, "ClusterRole", "", json!({"rules": rules}));
    let binding = json!({"roleRef": {"kind": "ClusterRole", "name": "x"},
        "subjects": [{"kind": "ServiceAccount", "namespace": "shop", "name": "web"}]});
    for (kind, namespace, escalates) in
        [("RoleBinding", "shop", false), ("ClusterRoleBinding", "", true)]
    {
        let binding = object(RBAC, kind, namespace, binding.clone());
        let outcome = Trial::empty().tree().create(role.clone()).create(binding).run();
        for name in ["ClusterRole//x".to_owned(), format!("{kind}/{namespace}/x")] {
            let flags = &outcome.of(&format!("rbac.authorization.k8s.io/{name}")).flags;
            assert_eq!(flags.contains(&Flag::Escalation), escalates, "{name} with a {kind}");
        }
    }
    let old = Trial::empty().tree().with(object(RBAC, "ClusterRoleBinding", "", binding.clone()));
    let outcome = old.create(role).create(object(RBAC, "RoleBinding", "shop", binding)).run();
    assert!(
        outcome.of("rbac.authorization.k8s.io/ClusterRole//x").flags.contains(&Flag::Escalation)
    );
}

#[test]
fn a_pod_security_policy_holds_no_data() {
    let name = "policy/PodSecurityPolicy//x";
    let policy =
        object("policy/v1beta1", "PodSecurityPolicy", "", json!({"spec": {"privileged": false}}));
    assert_eq!(Trial::empty().with(policy).delete(name).run().of(name).class, Class::Disruptive);
}

#[test]
fn capabilities_in_place_of_a_privileged_container_are_no_gain() {
    let context = format!("{CONTAINER}/securityContext");
    let trial = agent().live(AGENT, &context, json!({"privileged": true}));
    let narrowed = trial.update(AGENT, &context, json!({"capabilities": {"add": ["NET_ADMIN"]}}));
    assert!(narrowed.run().of(AGENT).flags.is_empty());
}

#[test]
fn a_role_escalates_only_by_a_power_that_it_lacked() {
    let rules = |resource: &str, verbs: &[&str], names: &[&str]| json!([{"apiGroups": [""], "resources": [resource], "verbs": verbs, "resourceNames": names}]);
    let mut table = Table::default();
    for (before, after, flags) in [
        (json!([]), rules("secrets", &["get"], &["tls"]), "privilege"),
        (json!([]), rules("secrets", &["get"], &["${NAME}"]), "escalation privilege"),
        (
            rules("secrets", &["get"], &["tls"]),
            rules("secrets", &["get"], &[]),
            "escalation privilege",
        ),
        (rules("secrets", &["list"], &[]), rules("secrets", &["list", "watch"], &[]), "privilege"),
        (
            rules("secrets", &["get"], &[]),
            rules("secrets", &["get", "list"], &[]),
            "escalation privilege",
        ),
        (rules("nodes", &["update"], &[]), rules("nodes", &["update", "patch"], &[]), "privilege"),
    ] {
        let case = format!("{before} to {after}");
        let trial = Trial::shop().live(READER, "/rules", before).update(READER, "/rules", after);
        table.row(&case, &trial, "M!", flags);
    }
    table.end();
}

#[test]
fn a_role_that_narrows_with_a_new_image_for_its_holders_is_no_outage() {
    let narrowed = || Trial::shop().update(READER, "/rules", json!([]));
    let image = format!("{CONTAINER}/image");
    let mut table = Table::default();
    table.row("alone", &narrowed(), "O~", ".");
    let released = narrowed().update(WEB, &image, json!("web:9"));
    table.says(&released, "R~", "Deployment web is updated with it");
    assert!(released.run().of(READER).takes_permissions());
    let other = narrowed().update("apps/Deployment/shop/worker", &image, json!("worker:9"));
    table.row("another workload", &other, "O~", ".");
    let subjects =
        json!([{"kind": "ServiceAccount", "name": "web"}, {"kind": "Group", "name": "ops"}]);
    let shared =
        released.live("rbac.authorization.k8s.io/RoleBinding/shop/web", "/subjects", subjects);
    table.row("people hold it too", &shared, "O~", ".");
    table.end();
}

#[test]
fn a_binding_of_an_account_that_does_not_exist_is_no_outage() {
    let deletion = |trial: Trial, namespace: &str| {
        let rest = json!({"roleRef": {"kind": "Role", "name": "reader"},
            "subjects": [{"kind": "ServiceAccount", "name": "resizer", "namespace": namespace}]});
        let trial = trial.with(object(RBAC, "RoleBinding", "shop", rest));
        trial.delete("rbac.authorization.k8s.io/RoleBinding/shop/x")
    };
    let directory = || Trial::shop().tree();
    let mut table = Table::default();
    table.says(&deletion(directory(), "shop"), "R~", "its accounts are not in this directory");
    let outcome = deletion(directory(), "shop").run();
    assert!(outcome.of("rbac.authorization.k8s.io/RoleBinding/shop/x").takes_permissions());
    table.row("a namespace of others", &deletion(directory(), "ci"), "O~", ".");
    let account = core("ServiceAccount", "shop", json!({"metadata": {"name": "resizer"}}));
    table.row("declared", &deletion(directory().with(account), "shop"), "O~", ".");
    let used = directory().live(WEB, "/spec/template/spec/serviceAccountName", json!("resizer"));
    table.row("used", &deletion(used, "shop"), "O~", ".");
    let release = json!({"metadata": {"name": "resizer"}, "spec": {}});
    let release = object("helm.toolkit.fluxcd.io/v2", "HelmRelease", "shop", release);
    table.row("a chart may make it", &deletion(directory().with(release), "shop"), "O~", ".");
    let with_workload = |namespace: &str| {
        let pod = json!({"spec": {"template": {"spec": {"containers": [agent_container()]}}}});
        deletion(directory().with(object("apps/v1", "Deployment", namespace, pod)), namespace)
    };
    table.row("a namespace of this directory", &with_workload("tools"), "R~", ".");
    table.row("the cluster brings its own", &with_workload("kube-system"), "O~", ".");
    table.end();
}

#[test]
fn an_account_that_is_deleted_out_of_a_shared_binding_loses_its_role() {
    const BINDING: &str = "rbac.authorization.k8s.io/RoleBinding/shop/x";
    let subject = |name: &str| json!({"kind": "ServiceAccount", "name": name, "namespace": "shop"});
    let bound = |subjects: Value| {
        let rest = json!({"roleRef": {"kind": "Role", "name": "reader"}, "subjects": subjects});
        let account = core("ServiceAccount", "shop", json!({"metadata": {"name": "resizer"}}));
        Trial::shop().with(account).with(object(RBAC, "RoleBinding", "shop", rest))
    };
    let loses_role = |trial: Trial| {
        trial.delete("/ServiceAccount/shop/resizer").run().of(BINDING).takes_permissions()
    };
    let shared = bound(json!([subject("resizer"), subject("web")]));
    assert!(loses_role(shared.update(BINDING, "/subjects", json!([subject("web")]))));
    assert!(!loses_role(bound(json!([subject("resizer")])).delete(BINDING)));
}

#[test]
fn a_secret_that_is_generated_anew_is_an_update() {
    const VOLUMES: &str = "/spec/template/spec/volumes";
    let secret = |name: &str| core("Secret", "shop", json!({"metadata": {"name": name}}));
    let volumes = |name: &str| json!([{"name": "login", "secret": {"secretName": name}}]);
    let replace = |old: &str, new: &str| {
        let live = Trial::shop().with(secret(old)).live(WEB, VOLUMES, volumes(old));
        live.delete(&format!("/Secret/shop/{old}")).create(secret(new))
    };
    let follow = |old: &str, new: &str| replace(old, new).update(WEB, VOLUMES, volumes(new));
    let (old, new) = ("login-7b4mkh2c6t", "login-g9c8fd5m24");
    let mut table = Table::default();
    table.row("regenerated", &follow(old, new), "M!", ".");
    table.of("its reader", &follow(old, new), WEB, "R!", ".");
    table.row("still needed", &replace(old, new), "O~", "irreversible");
    table.row("another stem", &follow(old, "token-g9c8fd5m24"), "D~", "irreversible");
    table.row("dates", &follow("login-20240101", "login-20240201"), "D~", "irreversible");
    table.row("words", &follow("login-production", "login-playground"), "D~", "irreversible");
    table.end();

    // The next token of an account is another credential, whatever its name.
    let mut token = secret(old);
    token["type"] = json!("kubernetes.io/service-account-token");
    let name = format!("/Secret/shop/{old}");
    let outcome = Trial::shop().with(token).delete(&name).create(secret(new)).run();
    assert!(outcome.of(&name).class >= Class::Outage, "{:?}", outcome.of(&name));
}

#[test]
fn only_a_stricter_definition_may_refuse_objects() {
    let name = "apiextensions.k8s.io/CustomResourceDefinition//x";
    let versions = |schemas: &[Value]| -> Value {
        let version = |(number, spec)| {
            json!({"name": format!("v{number}"), "served": true,
                "schema": {"openAPIV3Schema": {"properties": {"spec": spec}}}})
        };
        schemas.iter().enumerate().map(version).collect()
    };
    let edit = |old: &[Value], new: &[Value]| {
        let rest = json!({"spec": {"versions": versions(old)}});
        let definition = object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", rest);
        Trial::empty().with(definition).update_all(name, &[("/spec/versions", versions(new))])
    };
    let mut table = Table::default();
    for (strict, loose) in [
        (json!({"maxItems": 8}), json!({"maxItems": 64})),
        (json!({"minimum": 1}), json!({"minimum": 0.5})),
        (json!({"pattern": "^a"}), json!({})),
        (json!({"enum": ["a"]}), json!({"enum": ["b", "a"]})),
        (json!({"required": ["a", "b"]}), json!({"required": ["b"]})),
        (json!({"type": "integer"}), json!({"type": "number"})),
        (json!({}), json!({"nullable": true})),
        (json!({"items": {"maxLength": 1}}), json!({"items": {}})),
        (json!({"x-kubernetes-validations": [{"rule": "a"}]}), json!({})),
    ] {
        let case = format!("{strict} and {loose}");
        let (strict, loose) = ([strict], [loose]);
        table.row(&case, &edit(&strict, &loose), "M!", ".");
        table.row(&case, &edit(&loose, &strict), "R~", ".");
    }
    let (old, more) = (json!({"properties": {"a": {}}}), json!({"properties": {"a": {}, "b": {}}}));
    let only_in_new_version = edit(&[old.clone(), old.clone()], &[old, more]);
    table.says(&only_in_new_version, "R~", "one of its versions lacks the field spec.b");
    let with_status = |fields: Value| {
        let mut all = versions(&[json!({}), json!({})]);
        all[0]["schema"]["openAPIV3Schema"]["properties"]["status"] =
            json!({"properties": {"a": {}}});
        all[1]["schema"]["openAPIV3Schema"]["properties"]["status"] = json!({"properties": fields});
        all
    };
    let rest = json!({"spec": {"versions": with_status(json!({"a": {}}))}});
    let definition = object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", rest);
    let shorter_status = Trial::empty()
        .with(definition)
        .update_all(name, &[("/spec/versions", with_status(json!({})))]);
    table.mentions(&shorter_status, "R~", "lacks the field status.a");
    table.end();
}
