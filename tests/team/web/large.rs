//! A plan with thousands of changes.

use serde_json::Value;

use super::browser::browse;
use crate::cli::shop::Shop;

#[test]
fn a_thousand_changes_share_rows_and_can_be_searched() {
    load_and_search(1_000);
}

#[test]
#[ignore = "a measurement for docs/reference/performance.md"]
fn ten_thousand_changes_share_rows_and_can_be_searched() {
    load_and_search(10_000);
}

fn load_and_search(changes: usize) {
    let shop = Shop::new();
    let object = |n: usize| {
        let kind = ["ConfigMap", "ServiceAccount"][n % 2];
        let data =
            if n.is_multiple_of(2) { format!("data: {{size: \"{n}\"}}\n") } else { String::new() };
        let (space, name) = (n % 3, format!("team-{n:04}"));
        format!(
            "apiVersion: v1\nkind: {kind}\nmetadata: {{name: {name}, namespace: team-{space}}}\n{data}"
        )
    };
    let objects: Vec<String> = (0..changes).map(object).collect();
    shop.write("many.yaml", objects.join("---\n"));
    shop.run(&["plan", "-q", "-f", "../many.yaml", "--name", "large", "--requested-by", "alice"])
        .exits(0);
    let told = browse("large", &shop, &[], &shop.path("."));
    println!("{told}");
    // Times are only printed, for `docs/reference/performance.md`. The script fails unless the search finds one row.
    assert!(serde_json::from_str::<Value>(&told).is_ok(), "{told}");
}
