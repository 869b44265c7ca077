//! An edit that reaches several environments has one review, one question and one line of `status`.

use insta::assert_snapshot;

use super::{BASE, WEB};
use crate::cli::shop::Shop;
use crate::cli::terminal::typed;
use crate::support::git::git;
use crate::team::web::Web;

const ENVIRONMENTS: [&str; 3] = ["dev", "prod", "qa"];

/// Three overlays of one base, on a branch that has changed the base from `before` to `after`.
fn edited(before: &str, after: &str) -> Shop {
    let shop = Shop::bare();
    std::fs::remove_dir_all(shop.path("shop/manifests")).unwrap();
    shop.write("shop/base/kustomization.yaml", BASE);
    shop.write("shop/base/web.yaml", before);
    for name in ENVIRONMENTS {
        let overlay = format!("namespace: {name}\nresources: [../../base]\n");
        shop.write(&format!("shop/overlays/{name}/kustomization.yaml"), overlay);
    }
    let top = shop.path("shop");
    git(&top, &["init", "--quiet", "--initial-branch", "main"]);
    shop.run(&["init", "--person", "alice"]).exits(0);
    git(&top, &["add", "--all"]);
    git(&top, &["commit", "--quiet", "--message", "Start"]);
    git(&top, &["switch", "--quiet", "--create", "bump"]);
    shop.write("shop/base/web.yaml", after);
    shop
}

fn with_new_image() -> Shop {
    edited(WEB, &WEB.replace("web:1", "web:2"))
}

fn approvals(shop: &Shop) -> [usize; 3] {
    ENVIRONMENTS.map(|name| shop.names(&format!("shop/plans/bump-{name}/approvals")).len())
}

/// The digest of a plan depends on the version of Kustomize.
fn without_digests(text: &str) -> String {
    let lines = text.lines().map(|line| if line.starts_with("sha256 ") { "sha256" } else { line });
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn it_is_planned_listed_and_approved_once() {
    let shop = with_new_image();
    let planned = shop.run(&["plan"]).exits(0).stdout;
    let status = shop.run(&["status"]).exits(0).stdout;
    assert_snapshot!(format!("{}\n\n{status}", without_digests(&planned)));

    typed(&shop, &[("Sign these 3 plans? [y/N]", "y")], &["approve"]).exits(0);
    assert_eq!(approvals(&shop), [1, 1, 1]);
    let again = shop.run(&["plan"]).exits(0).stdout;
    assert!(again.contains("Next: commit the plan, and merge the pull request."), "{again}");
}

#[test]
fn the_web_page_shows_and_signs_all_its_plans_but_none_that_has_changed() {
    let shop = with_new_image();
    shop.run(&["plan"]).exits(0);
    let [dev, prod, qa] = ENVIRONMENTS.map(|name| shop.digest(&format!("bump-{name}")));
    let others = format!("bump-prod:{prod},bump-qa:{qa}");
    let web = Web::of(&shop, &[]);
    web.get("/plans/bump-dev")
        .has(200, &[" and 2 other environments", "Also plan <b>bump-qa</b>", &others]);
    let page = web.get(&format!("/plans/bump-dev/approve?digest={dev}&others={others}"));
    let page = page.has(200, &["You also sign <b>bump-prod, bump-qa</b>"]);
    let (form, asked) = (page.field("form"), page.field("asked"));
    let approve = |others: &str, asked: &str| {
        let fields = [
            ("form", &*form),
            ("digest", &dev),
            ("others", others),
            ("asked", asked),
            ("answer", "yes"),
        ];
        web.post("/plans/bump-dev/approve", &fields)
    };
    approve(&others.replace(&qa, &dev), &asked).has(422, &["has changed since you read it"]);
    approve(&others, &dev).has(422, &["the verdict has changed since you read it"]);
    assert_eq!(approvals(&shop), [0, 0, 0]);
    approve(&others, &asked).has(200, &["Approved by alice"]);
    assert_eq!(approvals(&shop), [1, 1, 1]);
}

#[test]
fn status_hides_a_secret_that_changes() {
    let with_password = |value: &str| {
        WEB.replace("web:1", &format!("web:1, env: [{{name: DB_PASSWORD, value: {value}}}]"))
    };
    let shop = edited(&with_password("8f3kq92mzx"), &with_password("7h2pw51ncv"));
    shop.run(&["plan"]).exits(0);
    let status = shop.run(&["status"]).exits(0).stdout;
    assert!(status.contains("DB_PASSWORD"), "{status}");
    assert!(!status.contains("8f3kq92mzx") && !status.contains("7h2pw51ncv"), "{status}");
}

#[test]
fn an_edit_that_no_target_reads_has_its_own_row_and_counts_once() {
    let shop = with_new_image();
    let top = shop.path("shop");
    shop.write("shop/base/web.yaml", WEB);
    let other = WEB.replace("namespace: shop", "namespace: payments");
    shop.write("shop/other/web.yaml", &other);
    git(&top, &["add", "--all"]);
    git(&top, &["commit", "--quiet", "--message", "Other"]);
    shop.write("shop/base/web.yaml", WEB.replace("replicas: 2", "replicas: 3"));
    shop.write("shop/other/web.yaml", other.replace("replicas: 2", "replicas: 3"));
    let review = shop.run(&["diff"]).exits(0).stdout;
    assert!(review.contains("Deployment payments/web"), "{review}");
    assert!(review.contains("Plan: 3 to change. Perhaps also 1 to change"), "{review}");
}
