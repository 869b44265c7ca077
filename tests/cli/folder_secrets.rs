//! A plan can keep or delete secret values in manifests but never contains them. Apply restores
//! them from the file.

use std::fs;

use super::shop::Shop;

const VALUES: [&str; 3] = ["aHVudGVyMg==", "correct horse", "c2VjcmV0IGtleQ=="];

const FILE: &str = "\
# The shop's passwords
apiVersion: v1
kind: Secret
metadata:
  name: login
  namespace: shop
data:
  password: aHVudGVyMg==   # rotated in May
stringData:
  phrase: \"correct horse\"
  key: |
    c2VjcmV0IGtleQ==
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: beside
  namespace: shop
data:
  mode: fast
";

/// No file of the plans, and nothing that was printed, has a value.
fn is_silent(shop: &Shop, printed: &str) {
    let mut open = vec![shop.path("shop/plans")];
    open.retain(|path| path.exists());
    while let Some(path) = open.pop() {
        if path.is_dir() {
            open.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            continue;
        }
        let text = String::from_utf8_lossy(&fs::read(&path).unwrap()).into_owned();
        for value in VALUES {
            assert!(!text.contains(value), "{value} is in {}", path.display());
        }
    }
    for value in VALUES {
        assert!(!printed.contains(value), "{value} in {printed}");
    }
}

fn applied(shop: &Shop, name: &str, operation: &str) {
    let proposal = format!(
        "apiVersion: countersign/v1\nkind: Proposal\nname: {name}\noperations:\n- {operation}\n"
    );
    shop.write("shop/change.yaml", proposal);
    let plan = format!("plans/{name}");
    let planned = shop.run(&["plan", "-f", "change.yaml"]).exits(0);
    let reviewed = shop.run(&["review", &plan, "-o", "json"]).exits(0);
    let digest = shop.digest(name);
    let acknowledged = "data-loss,outage";
    let approve = ["approve", &plan, "--digest", &digest, "--acknowledge", acknowledged];
    let approved = shop.run(&approve).exits(0);
    let applied = shop.run(&["apply", &plan, "--trusted", "."]).exits(0);
    for run in [planned, reviewed, approved, applied] {
        is_silent(shop, &format!("{}{}", run.stdout, run.stderr));
    }
}

const SECRET: &str = "resource: {apiVersion: v1, kind: Secret, namespace: shop, name: login}";

#[test]
fn values_stay_where_they_are_while_something_beside_them_changes() {
    let shop = Shop::new();
    shop.write("shop/manifests/shop/login.yaml", FILE);
    let beside = "patch: {resource: {apiVersion: v1, kind: ConfigMap, namespace: shop, name: beside}, merge: {data: {mode: slow}}}";
    applied(&shop, "beside", beside);
    let text = shop.text("shop/manifests/shop/login.yaml");
    assert_eq!(text, FILE.replace("mode: fast", "mode: slow"));

    applied(
        &shop,
        "label",
        &format!("patch: {{{SECRET}, merge: {{metadata: {{labels: {{app: shop}}}}}}}}"),
    );
    let text = shop.text("shop/manifests/shop/login.yaml");
    assert!(VALUES.iter().all(|value| text.contains(value)), "{text}");
    assert!(text.contains("app: shop") && text.contains("# rotated in May"), "{text}");

    applied(
        &shop,
        "less",
        &format!("patch: {{{SECRET}, merge: {{stringData: {{phrase: null}}}}}}"),
    );
    let text = shop.text("shop/manifests/shop/login.yaml");
    assert!(!text.contains("correct horse") && text.contains("aHVudGVyMg=="), "{text}");

    applied(&shop, "gone", "delete: {apiVersion: v1, kind: Secret, namespace: shop, name: login}");
    let text = shop.text("shop/manifests/shop/login.yaml");
    assert!(text.contains("name: beside") && !text.contains("aHVudGVyMg=="), "{text}");
}

#[test]
fn a_plan_neither_adds_nor_moves_a_value() {
    let shop = Shop::new();
    shop.write("shop/manifests/shop/login.yaml", FILE);
    for merge in [
        "data: {password: bmV3}",
        "data: {other: bmV3}",
        "data: {other: (secret 1)}",
        "data: {password: (secret 2)}",
    ] {
        let proposal = format!(
            "apiVersion: countersign/v1\nkind: Proposal\nname: bad\noperations:\n- patch: {{{SECRET}, merge: {{{merge}}}}}\n"
        );
        shop.write("shop/change.yaml", proposal);
        let refused = shop.run(&["plan", "-f", "change.yaml"]).exits(1);
        is_silent(&shop, &refused.stderr);
        assert!(!shop.path("shop/plans/bad").exists(), "{merge}");
    }
    // A placeholder elsewhere is a text like any other, and never becomes the value.
    let beside = "patch: {resource: {apiVersion: v1, kind: ConfigMap, namespace: shop, name: beside}, merge: {data: {mode: (secret 1)}}}";
    applied(&shop, "copy", beside);
    assert!(shop.text("shop/manifests/shop/login.yaml").contains("mode: (secret 1)"));
}

#[test]
fn an_updated_kustomization_keeps_its_generated_secret_values() {
    let shop = Shop::new();
    let object = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: listed, namespace: shop}\n";
    shop.write("shop/manifests/listed/map.yaml", object);
    let list = |resources: &str| {
        format!(
            "resources: {resources}\nsecretGenerator:\n- name: login\n  literals:\n  - phrase=correct horse\n"
        )
    };
    let path = "shop/manifests/listed/kustomization.yaml";
    shop.write(path, list("[map.yaml]"));
    let deletion =
        "{id: gone, delete: {apiVersion: v1, kind: ConfigMap, namespace: shop, name: listed}}";
    applied(&shop, "listed", deletion);
    assert_eq!(fs::read_to_string(shop.path(path)).unwrap(), list("[]"));
}
