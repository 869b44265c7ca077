//! Real-world manifests: `kubectl` output, and mistakes that an API server would reject.

use super::shop::Shop;

/// What `kubectl get deployment web -o yaml` prints, shortened.
const LIVE: &str = r#"apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    deployment.kubernetes.io/revision: "4"
    kubectl.kubernetes.io/last-applied-configuration: |
      {"apiVersion":"apps/v1","kind":"Deployment"}
  creationTimestamp: "2026-01-02T03:04:05Z"
  generation: 4
  name: cache
  namespace: shop
  resourceVersion: "4711"
  uid: 6f1e2a3b-0000-4000-8000-000000000000
spec:
  replicas: 2
  selector:
    matchLabels: {app: cache}
  template:
    metadata:
      creationTimestamp: null
      labels: {app: cache}
    spec:
      containers:
      - image: cache:1
        name: cache
        resources: {}
status:
  replicas: 2
"#;

#[test]
fn what_kubectl_prints_is_planned_without_what_the_server_wrote() {
    let shop = Shop::new();
    shop.write("shop/live.yaml", LIVE);
    shop.run(&["plan", "-f", "live.yaml", "--name", "cache"])
        .exits(0)
        .says(&["dropped server-managed fields from 1 object", "metadata.uid"]);
    let plan = shop.text("shop/plans/cache/plan.json");
    for word in ["4711", "last-applied", "revision", "\"status\"", "6f1e2a3b"] {
        assert!(!plan.contains(word), "{word}: {plan}");
    }
}

#[test]
fn every_value_that_no_api_server_takes_is_named_before_anybody_approves() {
    let shop = Shop::new();
    let merge = |merge: &str| {
        format!(
            "apiVersion: countersign/v1\nkind: Proposal\nname: more\noperations:\n- patch:\n    resource: {{apiVersion: apps/v1, kind: Deployment, namespace: shop, name: web}}\n    merge:\n      spec:\n{merge}"
        )
    };
    shop.write("shop/more.yaml", merge("        replicas: \"5\"\n        replica: 5\n"));
    shop.run(&["plan", "-f", "more.yaml"]).exits(1).says(&[
        "more.yaml: line 9, column 9: /spec/replicas: must be a whole number, but is the string \"5\", in Deployment shop/web (write 5 without quotes)",
        "more.yaml: line 10, column 9: /spec/replica: unknown field, in Deployment shop/web (did you mean `replicas`?)",
    ]);
    let broken = LIVE.replace("replicas: 2\n  selector", "replicas: two\n  selector");
    shop.write("shop/live.yaml", broken);
    shop.run(&["plan", "-f", "live.yaml", "--name", "cache"])
        .exits(1)
        .says(&["live.yaml: line 15, column 3: /spec/replicas: must be a whole number"]);
    // What was wrong before, and is not touched, stays for another day.
    let web = "shop/manifests/shop/web.yaml";
    let text = shop.text(web);
    shop.write(web, text.replacen("spec:\n", "spec:\n  paused: \"no\"\n", 1));
    shop.write("shop/more.yaml", merge("        replicas: 4\n"));
    shop.run(&["plan", "-f", "more.yaml"]).exits(0);
}
