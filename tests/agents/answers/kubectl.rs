//! A translated command leaves the same objects as `kubectl` does.

use std::process::Command;

use countersign_snippets::Change;
use countersign_snippets::command::{Effect, Kubectl, KubectlRequest, ManifestInput, read_script};
use serde_json::{Value, json};

use super::{plan, run_git, take_changes};
use crate::cli::kube_project::KubeProject;
use crate::cli::shop::{copy, fixtures};
use crate::support::programs;
use crate::support::trust::run;

const START: &str = "
for name in scale image env limits account strategic directives merge json label restart gone; do
cat <<EOF
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: $name, labels: {old: a, tier: $name}}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      initContainers: [{name: init, image: 'example.org/init:1'}]
      volumes: [{name: data, emptyDir: {}}]
      containers:
      - {name: web, image: 'example.org/web:1', args: [a, b], env: [{name: A, value: a}, {name: B, value: b}], ports: [{containerPort: 80}]}
      - {name: proxy, image: 'example.org/proxy:1', resources: {limits: {cpu: 1}}}
EOF
done | kubectl apply -f -
kubectl create cronjob nightly --image=example.org/job:1 --schedule='0 2 * * *' -- run
";

const COMMANDS: &str = r#"
kubectl scale deploy scale --current-replicas=2 --replicas 4
kubectl set image deployment/image web=example.org/web:2 init=example.org/init:2
kubectl set env deployments.apps/env A=new B- C=c=d
kubectl set resources deploy limits --limits=memory=1Gi --requests cpu=100m,memory=64Mi
kubectl set sa deploy account robot
kubectl patch deploy strategic -p '{"spec":{"template":{"spec":{"containers":[{"name":"new","image":"example.org/new:1"},{"name":"web","args":["c"],"env":[{"name":"C","value":"c"},{"name":"A","value":"z"}],"ports":[{"containerPort":81}]}]}}}}'
kubectl patch deploy directives --patch '
spec:
  strategy: {$retainKeys: [type], type: Recreate}
  template:
    spec:
      initContainers: null
      containers: [{name: proxy, $patch: delete}, {name: web, env: [{$patch: replace}, {name: Z, value: z}]}]'
kubectl patch deploy merge --type merge -p '{"spec":{"template":{"spec":{"containers":[{"name":"only","image":"example.org/only:1"}]}}}}'
kubectl patch deploy json --type=json -p='[{"op":"add","path":"/spec/template/spec/containers/0/args/-","value":"c"}]'
kubectl label deploy -l tier=label old- new=b
kubectl annotate deploy label note='two words' --overwrite
kubectl rollout restart deploy/restart
kubectl rollout pause deploy/scale
kubectl delete deploy gone absent --ignore-not-found
kubectl create configmap made --from-literal=a=1 --from-literal b=x=y
kubectl create configmap piped --from-literal=a=1 --dry-run=client -o yaml | kubectl apply -f -
kubectl create deployment made --image=example.org/my-app:1 --replicas=2 --port=80 -- run -v
kubectl create service clusterip made --tcp=80:8080
kubectl create cronjob made --image=example.org/job:1 --schedule='0 2 * * *'
kubectl create job once --from=cronjob/nightly
kubectl create pdb made --selector=app=web --min-available=50%
kubectl create serviceaccount made
kubectl apply -f - <<'EOF'
apiVersion: v1
kind: ConfigMap
metadata:
  name: document
data:
  script: echo $HOME
EOF
kubectl get pods
"#;

/// Takes out what differs between any two runs.
fn normalize(value: &mut Value) {
    const VOLATILE: [&str; 13] = [
        "batch.kubernetes.io/controller-uid",
        "controller-uid",
        "clusterIP",
        "clusterIPs",
        "creationTimestamp",
        "generation",
        "managedFields",
        "namespace",
        "resourceVersion",
        "status",
        "uid",
        "kubectl.kubernetes.io/last-applied-configuration",
        "deployment.kubernetes.io/revision",
    ];
    match value {
        Value::Object(members) => {
            members.retain(|name, _| !VOLATILE.contains(&name.as_str()));
            members.values_mut().for_each(normalize);
            members.retain(|name, one| name != "annotations" || *one != json!({}));
            members.get_mut("kubectl.kubernetes.io/restartedAt").map(Value::take);
        }
        Value::Array(items) => items.iter_mut().for_each(normalize),
        _ => {}
    }
}

#[test]
fn commands_leave_the_objects_that_kubectl_leaves() {
    let project = KubeProject::new();
    let (shop, other) = (&project.shop, project.cluster.namespace("kubectl"));
    let kubeconfig = project.cluster.administrator().kubeconfig(&shop.path(""));
    let kubectl = |namespace: &str, script: &str| {
        let program = programs::kubectl().join("kubectl");
        let function = format!("kubectl() {{ '{}' -n {namespace} \"$@\"; }}", program.display());
        let mut shell = Command::new("sh");
        shell.args(["-ec", &format!("{function}\n{script}")]);
        run(shell.env("KUBECONFIG", &kubeconfig).env("HOME", shop.path("alice")))
    };
    kubectl(project.name(), START);
    kubectl(other.name(), START);
    kubectl(other.name(), COMMANDS);

    let mark = project.cluster.mark();
    let options = ["--name", "change", "--namespace", project.name()];
    let line = COMMANDS.lines().position(|line| line.contains("--from=cronjob")).unwrap() + 1;
    let choice = format!("{line}=copy");
    plan(shop, COMMANDS, &options).exits(1).says(&["live template", &choice]);
    plan(shop, COMMANDS, &[&options[..], &["--choose", &choice]].concat())
        .exits(0)
        .says(&["`kubectl get`"]);
    assert_eq!(project.writes(mark), []);
    project.approve().exits(0);
    project.apply().exits(0);

    let [ours, theirs] = [project.name(), other.name()].map(|namespace| {
        let listed = kubectl(namespace, "kubectl get deploy,cm,svc,cronjob,job,pdb,sa -o json");
        let mut listed: Value = serde_json::from_str(&listed).unwrap();
        normalize(&mut listed);
        listed
    });
    assert!(ours["items"].as_array().unwrap().len() >= 19);
    assert!(ours == theirs, "{:#}", json_patch::diff(&ours, &theirs));

    // The kinds that the project's user may not create.
    for command in [
        "kubectl create namespace a",
        "kubectl create quota a --hard=cpu=1,pods=2",
        "kubectl create rolebinding a --role=r --user=u --group=g --serviceaccount=n:s",
        "kubectl create clusterrolebinding a --clusterrole=view --user=u",
        "kubectl create job a --image=example.org/job:1 -- run",
    ] {
        let dry = command.replace("create", "create --dry-run=client -o json");
        let mut theirs: Value = serde_json::from_str(&kubectl(other.name(), &dry)).unwrap();
        theirs["metadata"].as_object_mut().unwrap().remove("namespace");
        drop_empty(&mut theirs);
        assert_eq!(generated(command), theirs, "{command}");
    }
}

fn generated(command: &str) -> Value {
    if let Effect::Changes(changes) = &read_script(command).unwrap()[0].effect
        && let Change::Kubectl(Kubectl { request, .. }) = &changes[0]
        && let KubectlRequest::Manifests(_, inputs) = request
        && let ManifestInput::Text(text) = &inputs[0]
    {
        return serde_json::from_str(text).unwrap();
    }
    panic!("{command} makes no object")
}

/// Takes out the members that Go writes although they are not set.
fn drop_empty(value: &mut Value) {
    if let Some(members) = value.as_object_mut() {
        members.values_mut().for_each(drop_empty);
        members.retain(|_, one| !one.is_null() && *one != json!({}));
    }
    value.as_array_mut().into_iter().flatten().for_each(drop_empty);
}

/// The private copy has no remote, so the ledger must be opened in the real project.
#[test]
fn a_release_in_a_cluster_is_installed_and_upgraded_by_answers() {
    let project = KubeProject::new();
    let shop = &project.shop;
    copy(&fixtures().join("answers/chart/chart"), &shop.path("shop/chart"));
    project.configure("source = \"chart\"\nrender = \"helm\"\nhelm = {release = \"web\"}");
    shop.keeps_its_ledger_in("kind = \"git\"");
    let path = std::env::var("PATH").unwrap();
    shop.exports("PATH", &format!("{}:{path}", programs::helm().display()));
    for line in [
        "init -q --bare ../remote.git",
        "init -q -b main",
        "remote add origin ../remote.git",
        "add -A",
        "commit -q -m first",
        "push -q origin main",
    ] {
        run_git(shop, line);
    }
    shop.run(&["ledger", "create", "--trusted", "."]).exits(0);
    let upgrade = |replicas: u32, name: &str| {
        let command = format!("helm upgrade -i web ./chart --set replicaCount={replicas}");
        plan(shop, &command, &["--name", name, "--trusted", "."]).exits(0);
    };
    upgrade(4, "change");
    for line in ["apply plans/change/edits.patch", "add -A", "commit -q -m four"] {
        run_git(shop, line);
    }
    project.approve().exits(0);
    project.apply().exits(0);
    upgrade(5, "five");
    std::fs::remove_dir_all(shop.path("shop/plans/change")).unwrap();
    assert_eq!(take_changes(shop), ["main Deployment/web /spec/replicas = 5"]);
}
