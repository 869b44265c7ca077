//! With `core.autocrlf`, as in Git for Windows, CRLF in the checkout is equivalent to LF.

use std::fs;
use std::path::Path;

use super::shop::Shop;

/// Gives every text beneath a folder the line ends of such a checkout, or takes them away.
fn convert(folder: &Path, from: &str, to: &str) {
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let path = entry.path();
        if entry.file_type().unwrap().is_dir() {
            convert(&path, from, to);
        } else {
            let text = fs::read_to_string(&path).unwrap();
            fs::write(&path, text.replace(from, to)).unwrap();
        }
    }
}

#[test]
fn an_approval_from_a_checkout_with_other_line_ends_counts_everywhere() {
    let shop = Shop::planned();
    let (digest, root) = (shop.digest("scale-web"), shop.path("shop"));
    let policies = shop.run(&["policy", "digest"]).exits(0).stdout;
    let trust = shop.run(&["trust", "show", "-o", "json"]).exits(0).json()["digest"].clone();

    convert(&root, "\n", "\r\n");
    assert!(shop.text("shop/trust.json").contains("\r\n"));
    assert_eq!(shop.run(&["policy", "digest"]).exits(0).stdout, policies);
    let converted = shop.run(&["trust", "show", "-o", "json"]).exits(0).json()["digest"].clone();
    assert_eq!(converted, trust);
    let review = shop.run(&["review", "plans/scale-web"]).exits(0).stdout;
    assert!(review.ends_with(&format!("sha256 {digest}\n")), "{review}");
    shop.run(&["approve", "plans/scale-web", "--digest", &digest]).exits(0);

    convert(&root, "\r\n", "\n");
    shop.run(&["verify", "plans/scale-web", "--trusted", ".", "--live"]).exits(0);
    shop.run(&["apply", "plans/scale-web", "--trusted", "."]).exits(0);
}

#[test]
fn a_plan_is_applied_in_a_checkout_with_other_line_ends() {
    let shop = Shop::approved();
    convert(&shop.path("shop"), "\n", "\r\n");
    shop.run(&["apply", "plans/scale-web", "--trusted", "."]).exits(0);
    // Exactly the bytes that were approved.
    let web = shop.text("shop/manifests/shop/web.yaml");
    assert!(web.contains("replicas: 5\n") && !web.contains('\r'), "{web}");
}

#[test]
fn what_is_not_canonical_for_another_reason_is_refused_with_any_line_ends() {
    let shop = Shop::planned();
    let plan = shop.text("shop/plans/scale-web/plan.json");
    for spoiled in [plan.replace(',', ",\r\n"), plan.replace('\n', "\r"), format!("{plan}\r\n")] {
        shop.write("shop/plans/scale-web/plan.json", spoiled);
        shop.run(&["review", "plans/scale-web"]).exits(14);
    }
}
