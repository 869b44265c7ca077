//! The objects that `kubectl create KIND NAME` generates.

use serde_json::{Map, Value, json};

use super::flags::{Flags, pair, pairs};

const RBAC: &str = "rbac.authorization.k8s.io";

pub(super) fn generate(flags: &mut Flags, namespace: Option<&str>) -> Result<Value, String> {
    let words = flags.positional.clone();
    let words: Vec<&str> = words.iter().skip(1).map(String::as_str).collect();
    let (api_version, kind, name, body) = match *words.as_slice() {
        ["namespace" | "ns", name] => ("v1", "Namespace", name, json!({})),
        ["serviceaccount" | "sa", name] => ("v1", "ServiceAccount", name, json!({})),
        ["configmap" | "cm", name] => {
            let entries = flags.take_all("from-literal");
            let entries =
                entries.iter().map(|one| pair(one).map(|(key, value)| (key, value.into())));
            ("v1", "ConfigMap", name, json!({"data": entries.collect::<Result<Map<_, _>, _>>()?}))
        }
        ["quota" | "resourcequota", name] => (
            "v1",
            "ResourceQuota",
            name,
            json!({"spec": {"hard": pairs(&flags.require("hard")?)?}}),
        ),
        ["service" | "svc", kind, name] => ("v1", "Service", name, service(kind, name, flags)?),
        ["deployment" | "deploy", name] => {
            ("apps/v1", "Deployment", name, deployment(name, flags)?)
        }
        ["job", name] => ("batch/v1", "Job", name, json!({"spec": job(name, "Never", flags)?})),
        ["cronjob" | "cj", name] => {
            let template =
                json!({"metadata": {"name": name}, "spec": job(name, "OnFailure", flags)?});
            (
                "batch/v1",
                "CronJob",
                name,
                json!({"spec": {"schedule": flags.require("schedule")?, "jobTemplate": template}}),
            )
        }
        ["poddisruptionbudget" | "pdb", name] => {
            let spec = json!({
                "selector": {"matchLabels": pairs(&flags.require("selector")?)?},
                "minAvailable": flags.take("min-available")?.as_deref().map(number_or_text),
                "maxUnavailable": flags.take("max-unavailable")?.as_deref().map(number_or_text),
            });
            ("policy/v1", "PodDisruptionBudget", name, json!({"spec": spec}))
        }
        ["rolebinding", name] => {
            ("rbac.authorization.k8s.io/v1", "RoleBinding", name, binding(flags)?)
        }
        ["clusterrolebinding", name] => {
            ("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", name, binding(flags)?)
        }
        ["secret", ..] => {
            return Err("a plan holds no secret value: write the Secret with `{\"$secret\": \"name\"}`, an entry of countersign.toml".to_owned());
        }
        _ => return Err("this kind has no translation".to_owned()),
    };
    let mut object = json!({"apiVersion": api_version, "kind": kind});
    let namespace = namespace.filter(|_| !matches!(kind, "Namespace" | "ClusterRoleBinding"));
    // Merging drops the members that are null.
    json_patch::merge(&mut object, &json!({"metadata": {"name": name, "namespace": namespace}}));
    json_patch::merge(&mut object, &body);
    Ok(object)
}

fn number_or_text(text: &str) -> Value {
    text.parse::<u32>().map_or_else(|_| text.into(), Value::from)
}

fn container(name: &str, image: &str, port: Option<u32>, flags: &mut Flags) -> Value {
    let command = Some(std::mem::take(&mut flags.trailing)).filter(|words| !words.is_empty());
    let mut found = json!({"name": name, "image": image});
    json_patch::merge(
        &mut found,
        &json!({"command": command, "ports": port.map(|port| json!([{"containerPort": port}]))}),
    );
    found
}

fn deployment(name: &str, flags: &mut Flags) -> Result<Value, String> {
    let (image, port, labels) =
        (flags.require("image")?, flags.take_number("port")?, json!({"app": name}));
    let short =
        image.rsplit('/').next().and_then(|last| last.split([':', '@']).next()).unwrap_or_default();
    let pod =
        json!({"containers": [container(&short.replace(['_', '.'], "-"), &image, port, flags)]});
    Ok(json!({"metadata": {"labels": labels}, "spec": {
        "replicas": flags.take_number("replicas")?.unwrap_or(1),
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod},
    }}))
}

fn job(name: &str, restart: &str, flags: &mut Flags) -> Result<Value, String> {
    let image = flags.require("image")?;
    Ok(
        json!({"template": {"spec": {"restartPolicy": restart, "containers": [container(name, &image, None, flags)]}}}),
    )
}

fn service(kind: &str, name: &str, flags: &mut Flags) -> Result<Value, String> {
    let kinds = ["ClusterIP", "NodePort", "LoadBalancer", "ExternalName"];
    let kind = kinds
        .into_iter()
        .find(|known| known.eq_ignore_ascii_case(kind))
        .ok_or("this type of Service has no translation")?;
    let port = |text: &str| {
        let (port, target) = text.split_once(':').unwrap_or((text, text));
        json!({"name": text.replace(':', "-"), "protocol": "TCP", "port": number_or_text(port), "targetPort": number_or_text(target)})
    };
    let ports: Vec<Value> =
        flags.take_all("tcp").iter().flat_map(|all| all.split(',')).map(port).collect();
    Ok(json!({"metadata": {"labels": {"app": name}}, "spec": {
        "type": kind, "selector": {"app": name}, "ports": Some(ports).filter(|ports| !ports.is_empty()),
        "externalName": flags.take("external-name")?, "clusterIP": flags.take("clusterip")?,
    }}))
}

fn binding(flags: &mut Flags) -> Result<Value, String> {
    let (kind, role) = match flags.take("role")? {
        Some(role) => ("Role", role),
        None => ("ClusterRole", flags.require("clusterrole")?),
    };
    let mut subjects = Vec::new();
    for (flag, kind) in [("user", "User"), ("group", "Group")] {
        subjects.extend(
            flags
                .take_all(flag)
                .iter()
                .map(|name| json!({"apiGroup": RBAC, "kind": kind, "name": name})),
        );
    }
    for account in flags.take_all("serviceaccount") {
        let (namespace, name) =
            account.split_once(':').ok_or("--serviceaccount is not NAMESPACE:NAME")?;
        subjects.push(json!({"kind": "ServiceAccount", "namespace": namespace, "name": name}));
    }
    Ok(json!({"roleRef": {"apiGroup": RBAC, "kind": kind, "name": role}, "subjects": subjects}))
}
