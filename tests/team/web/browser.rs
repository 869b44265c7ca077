//! The page in real Firefox: mouse and keyboard workflows, all widths, light and dark themes, and
//! axe-core checks.

use std::path::Path;
use std::process::Command;

use super::{Web, hostile};
use crate::cli::shop::{Shop, fixtures};
use crate::support::ssh_agent::SshAgent;
use crate::support::trust::{python, run};

/// Runs a part of `browser.py` with a browser that this server lets in. Gives what it prints.
pub(super) fn browse(what: &str, shop: &Shop, more: &[&str], pictures: &Path) -> String {
    drive(what, &Web::closed(shop, more), pictures)
}

/// Those of docs/reference/reviews.md are made by these tests.
pub(super) fn keep_for_manual(pictures: &Path, names: &[&str]) {
    if std::env::var("COUNTERSIGN_README").is_ok_and(|value| value == "write") {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/web");
        for name in names {
            std::fs::copy(pictures.join(name), folder.join(name)).unwrap();
        }
    }
}

/// As [`browse`], for a server where nobody was let in yet.
pub(super) fn drive(what: &str, web: &Web, pictures: &Path) -> String {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/team/web/browser.py");
    run(Command::new(python()).arg("-B").arg(script).arg(what).arg(&web.address).arg(pictures))
}

fn with_plans() -> Shop {
    let shop = Shop::planned();
    let allowed = "/PersistentVolumeClaim/shop/report-archive";
    let settings = format!("{{\"settings\": {{\"destroy_allowed\": [\"{allowed}\"]}}}}\n");
    shop.write("shop/policies/data.json", settings);
    for name in ["drop-db", "new-worker", "spring-release"] {
        let file = format!("{name}.yaml");
        let file = fixtures().join("proposals").join(file);
        let file = file.to_str().unwrap();
        shop.run(&["plan", "-f", file, "--name", name, "--requested-by", "alice"]).exits(0);
    }
    shop
}

#[test]
fn the_workflow_can_be_completed_by_mouse() {
    let shop = with_plans();
    // The key is in the agent alone, as with most people.
    let key = shop.path("alice/.ssh/id_ed25519");
    let agent = SshAgent::start(&shop.path("."));
    agent.add(&key, &[]);
    std::fs::remove_file(&key).unwrap();
    shop.exports("SSH_AUTH_SOCK", agent.socket.to_str().unwrap());
    let pictures = shop.path("pictures");
    std::fs::create_dir(&pictures).unwrap();
    browse("mouse", &shop, &["--apply"], &pictures);
    assert_eq!(shop.names("shop/plans/spring-release/receipts").len(), 1);
    keep_for_manual(&pictures, &["plans.png", "plan.png", "approve.png", "history.png"]);
}

#[test]
fn the_workflow_can_be_completed_by_keyboard() {
    let shop = with_plans();
    browse("keyboard", &shop, &["--apply"], &shop.path("."));
    assert_eq!(shop.names("shop/plans/scale-web/receipts").len(), 1);
}

#[test]
fn every_page_is_whole_and_accessible_at_every_width() {
    let shop = hostile::planned();
    let file = fixtures().join("proposals/drop-db.yaml");
    shop.run(&["plan", "-f", file.to_str().unwrap(), "--requested-by", "alice"]).exits(0);
    for scheme in ["light", "dark"] {
        browse(scheme, &shop, &[], &shop.path("."));
    }
}
