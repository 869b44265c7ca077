//! The stored record is signed, and the receipts overrule it.

use serde_json::json;

use super::{differences, drift, manifests, ship};
use crate::cli::kube_project::KubeProject;

#[test]
fn a_record_that_was_edited_set_back_or_lost_hides_no_drift() {
    let project = KubeProject::new();
    let shop = &project.shop;
    let map = |size: &str| project.map("flags", &json!({"size": size}));
    ship(shop, "first", &manifests(shop, &[map("small")]));
    let file = format!("{}/applied/prod/main.json", shop.ledger());
    let older = shop.text(&file);
    ship(shop, "second", &manifests(shop, &[map("large")]));
    let newer = shop.text(&file);
    project.theirs(&map("small"));

    shop.write(&file, newer.replace("large", "small"));
    let report = drift(shop, 1);
    assert!(report["unreadable"][0].as_str().unwrap().contains("not those that were signed"));
    assert_eq!(differences(&report), ["flags .data.size"]);
    shop.write(&file, older);
    assert_eq!(differences(&drift(shop, 2)), ["flags .data.size"]);
    std::fs::remove_file(shop.path(&file)).unwrap();
    assert_eq!(differences(&drift(shop, 2)), ["flags .data.size"]);

    // A receipt has only digests.
    std::fs::remove_dir_all(shop.path("shop/plans")).unwrap();
    assert!(drift(shop, 1)["unreadable"][0].as_str().unwrap().contains("not in plans/"));
    project.theirs(&map("large"));
    drift(shop, 0);
}

#[test]
fn a_large_record_is_compressed() {
    let project = KubeProject::new();
    let shop = &project.shop;
    let map = project.map("large", &json!({"text": "a few words ".repeat(25_000)}));
    ship(shop, "first", &manifests(shop, &[map]));
    assert!(shop.text(&format!("{}/applied/prod/main.json", shop.ledger())).len() < 100_000);
    std::fs::remove_dir_all(shop.path("shop/plans")).unwrap();
    assert_eq!(drift(shop, 0)["compared"], 1);
}
