//! From `init` to a changed file, with nothing but the defaults: the built-in policies, a local key and
//! the local ledger.

use crate::cli::shop::{Shop, fixtures};
use crate::support::git::git;

const WEB: &str = "shop/manifests/shop/web.yaml";

fn commit(shop: &Shop, message: &str) {
    git(&shop.path("shop"), &["add", "--all"]);
    git(&shop.path("shop"), &["commit", "--quiet", "--message", message]);
}

fn approve(shop: &Shop, plan: &str) {
    shop.run(&["approve", &format!("plans/{plan}"), "--digest", &shop.digest(plan)]).exits(0);
}

#[test]
fn a_proposal_is_applied_once_and_only_after_its_approval() {
    let shop = Shop::planned();
    let before = shop.text(WEB);
    let apply = ["apply", "plans/scale-web", "--trusted", "."];

    shop.run(&["policy", "check", "plans/scale-web"]).exits(0);
    shop.run(&apply).exits(11);
    assert_eq!(shop.text(WEB), before);

    approve(&shop, "scale-web");
    shop.run(&apply).exits(0);
    assert!(shop.text(WEB).contains("replicas: 5"));

    shop.write(WEB, &before);
    shop.run(&apply).exits(12);
    assert_eq!(shop.text(WEB), before);
}

#[test]
fn a_proposal_that_loses_data_is_denied_and_not_applied() {
    let shop = Shop::new();
    let proposal = fixtures().join("proposals/drop-db.yaml");
    shop.run(&["plan", "-f", proposal.to_str().unwrap()]).exits(0);

    shop.run(&["policy", "check", "plans/drop-db"]).exits(10);
    shop.run(&["apply", "plans/drop-db", "--trusted", "."]).exits(10);
    assert!(shop.names("shop/plans/drop-db/receipts").is_empty());
}

#[test]
fn the_check_passes_exactly_the_edit_that_was_approved() {
    let shop = Shop::bare();
    let repository = shop.path("shop");
    git(&repository, &["init", "--quiet"]);
    commit(&shop, "Manifests");
    shop.run(&["init"]).exits(0);
    commit(&shop, "Countersign");
    git(&repository, &["worktree", "add", "--quiet", "--detach", "../trusted"]);
    git(&repository, &["switch", "--quiet", "--create", "more-web"]);
    let check = ["verify", "--request", "--trusted", "../trusted"];

    shop.write(WEB, shop.text(WEB).replace("replicas: 3", "replicas: 5"));
    shop.run(&["plan"]).exits(0);
    commit(&shop, "More web");
    shop.run(&check).exits(11);

    approve(&shop, "more-web");
    commit(&shop, "Approved");
    shop.run(&check).exits(0);

    shop.write(WEB, shop.text(WEB).replace("replicas: 5", "replicas: 50"));
    commit(&shop, "Not approved");
    shop.run(&check).exits(13);
}
