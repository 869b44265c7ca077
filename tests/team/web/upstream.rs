//! Pushes by others are announced, and pulled on request.

use std::time::{Duration, Instant};

use super::Web;
use crate::cli::shop::Shop;
use crate::support::trust::run;

fn git(shop: &Shop, folder: &str, line: &str) {
    let who = ["-c", "user.name=t", "-c", "user.email=t@example.org"];
    let mut command = std::process::Command::new("git");
    run(command.args(who).args(line.split(' ')).current_dir(shop.path(folder)));
}

#[test]
fn plans_that_others_push_come_to_the_list() {
    let shop = Shop::planned();
    git(&shop, "shop", "init -q -b main");
    git(&shop, "shop", "add -A");
    git(&shop, "shop", "commit -q -m first");
    git(&shop, ".", "clone -q --bare shop remote.git");
    git(&shop, "shop", "remote add origin ../remote.git");
    git(&shop, ".", "clone -q remote.git other");
    let web = Web::of(&shop, &[]);
    let page = web.get("/").has(200, &["scale-web"]);
    assert!(!page.body.contains("has updates"));
    drop(web);

    shop.write("other/plans/from-bob/plan.json", shop.text("shop/plans/scale-web/plan.json"));
    git(&shop, "other", "add -A");
    git(&shop, "other", "commit -q -m more");
    git(&shop, "other", "push -q origin main");
    let web = Web::of(&shop, &[]);
    let first = web.get("/version").body;
    let began = Instant::now();
    while web.get("/version").body == first {
        assert!(began.elapsed().as_secs() < 60, "nothing was heard");
        std::thread::sleep(Duration::from_millis(50));
    }
    let page = web.get("/").has(200, &["Branch <b>main</b> has updates to <b>from-bob</b>"]);
    assert_eq!(shop.names("shop/plans"), ["scale-web"]);
    web.post("/update", &[("form", &page.field("form"))]).has(303, &[]);
    assert_eq!(shop.names("shop/plans"), ["from-bob", "scale-web"]);
    web.get("/").has(200, &["from-bob"]);
}
