//! Cluster evidence, collected with exactly the documented permissions, including kubelet logs.

use serde_json::json;

use super::configure;
use super::server::Server;
use crate::agents::mcp::Client;
use crate::cli::kube_project::KubeProject;
use crate::support::cluster::egress::Egress;
use crate::support::cluster::{Cluster, rights};
use crate::support::kubelet::{kubelet, pod};

#[test]
fn a_cluster_says_what_is_broken_without_its_secrets() {
    let cluster = Cluster::dedicated();
    let _egress = Egress::open(&cluster);
    let lines = "2026-12-18T15:00:00.000Z GET /cart 200 in 5 ms\n".repeat(400);
    let _kubelet = kubelet(
        &cluster,
        format!(
            "{lines}2026-12-18T15:04:00.000Z java.lang.OutOfMemoryError: password=canary-in-a-log\n"
        ),
    );
    let project = KubeProject::on(&cluster);
    let name = project.name();
    cluster.apply_all(&rights::evidence(name, project.user.name()));
    for (at, is_well) in [(1, false), (2, false), (3, true)] {
        let pod = pod(name, "web", at, is_well);
        cluster.write_to_etcd(&format!("pods/{name}"), &pod);
    }
    let admin = project.admin();
    admin.apply(&json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "lost", "namespace": name},
        "spec": {"selector": {"app": "nobody"}, "ports": [{"port": 80}]}}));
    let (status, told) = admin.post(&project.namespace.path("events"), &json!({
        "apiVersion": "v1", "kind": "Event", "metadata": {"name": "one", "namespace": name}, "type": "Warning",
        "reason": "BackOff", "message": "token=canary-in-an-event", "count": 12, "lastTimestamp": "2026-12-18T15:05:00Z",
        "involvedObject": {"kind": "Pod", "name": "web-7c9-1", "namespace": name},
    }));
    assert_eq!(status, 201, "{told}");
    let client = project.user.client();
    client.wait_for(&project.namespace.path("events"), "a right", |answer| {
        answer["items"].is_array()
    });

    let mark = cluster.mark();
    let run = project.shop.run(&["evidence", "why does web crash?"]).exits(0);
    let text = &run.stdout;
    for part in [
        "2 of 3 pods of Deployment web: container web waits: CrashLoopBackOff",
        "ended with 137 (OOMKilled); 14 restarts",
        "400 times, 2026-12-18T15:00:00 to 2026-12-18T15:00:00: GET /cart 200 in 5 ms",
        "java.lang.OutOfMemoryError: password=<hidden",
        "service/NS/lost: selects no pod",
        "BackOff, 12 times",
        "use of CPU and memory: the cluster has no metrics.k8s.io",
    ] {
        let part = part.replace("NS", name);
        assert!(text.contains(&part), "{part:?} is not in {text}");
    }
    assert!(!text.contains("canary"), "{text}");
    assert!(text.find("OutOfMemoryError") < text.find("GET /cart"), "faults come first");
    for event in cluster.audit(project.user.name(), mark) {
        assert!(!event.is_write(), "{event:?}");
        assert!(!format!("{event:?}").contains("secrets"), "{event:?}");
    }
    the_secrets_of_a_healthy_pod_are_masked_or_named(&cluster, &project);

    // Without a right, the rest is told all the same.
    project.ungranted_evidence();
    let run = project.shop.run(&["evidence", "why does web crash?"]).exits(0);
    assert!(
        run.stdout.contains("events in") && run.stdout.contains("Could not be read"),
        "{run:#?}"
    );
}

fn the_secrets_of_a_healthy_pod_are_masked_or_named(cluster: &Cluster, project: &KubeProject) {
    let name = project.name();
    let mut mail = pod(name, "mail", 1, true);
    mail["spec"]["containers"][0]["envFrom"] = json!([{"secretRef": {"name": "smtp"}}]);
    mail["status"]["message"] = "it said plum-otter-gale".into();
    cluster.write_to_etcd(&format!("pods/{name}"), &mail);
    let metadata = json!({"name": "smtp", "namespace": name});
    project.admin().apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata,
        "stringData": {"login": "plum-otter-gale"}}));
    let rbac = "rbac.authorization.k8s.io/v1";
    let secret = format!("{}/smtp", project.namespace.path("secrets"));
    project.ungranted();
    cluster.apply_all(&rights::evidence(name, project.user.name()));
    project.user.client().wait_for(&project.namespace.path("events"), "a right", |answer| {
        answer["items"].is_array()
    });
    project.user.client().wait_for(&secret, "no right", |answer| answer["code"] == 403);
    let wanted = format!("kind: Wanted\nids: [log/{name}/mail]");
    let server = Server::answering([wanted.as_str(), "Mail.", &wanted, "Mail."]);
    configure(
        &project.shop,
        &server.url(),
        "chat",
        r#"send = ["objects", "events", "logs", "changes"]"#,
    );
    project.shop.run(&["ask", "what is slow?"]).exits(0).says(&["are not masked", "/smtp"]);

    project.admin().apply(&json!({"apiVersion": rbac, "kind": "Role", "metadata": metadata,
        "rules": [{"apiGroups": [""], "resources": ["secrets", "pods", "configmaps"], "verbs": ["get", "list"]}]}));
    project.admin().apply(&json!({"apiVersion": rbac, "kind": "RoleBinding", "metadata": metadata,
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "smtp"},
        "subjects": [{"kind": "User", "name": project.user.name()}]}));

    project.user.client().wait_for(&secret, "a right", |answer| answer["data"].is_object());
    let run = project.shop.run(&["ask", "what is slow?"]).exits(0);
    assert!(!run.stderr.contains("not masked"), "{run:#?}");
    let sent = server.requests()[3].to_string();
    assert!(sent.contains("relay rejected <hidden>") && !sent.contains("otter"), "{sent}");
    let mut agent = Client::start(project.shop.command(&["mcp"]));
    let read = agent.data("object_read", &json!({"kind": "Pod", "name": "mail-7c9-1"}));
    assert_eq!(read["object"]["status"]["message"], "it said <hidden>");
    project.admin().apply(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata,
        "data": {"greeting": "plum-otter-gale"}}));
    let read = agent.data("object_read", &json!({"kind": "ConfigMap"}));
    assert_eq!(read["object"]["data"]["greeting"], "<hidden>");
}
