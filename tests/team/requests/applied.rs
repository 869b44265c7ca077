//! After the merge: the approvals are used, and nothing is written.

use countersign_core::document::exit_code::Code;

use super::planned::NAME;
use super::{FLAGS, Shop, run_in};

#[test]
fn merged_edits_spend_their_approvals_and_nothing_is_written() {
    let shop = Shop::new();
    shop.edit();
    shop.plan(&[]);
    shop.approve(NAME);
    shop.commit("Approved");
    let merged = shop.merged();
    let before = std::fs::metadata(merged.join(FLAGS)).unwrap().modified().unwrap();
    let line = ["apply", &format!("plans/{NAME}"), "--trusted", "../trusted", "-o", "json"];
    let said = run_in(&shop, &merged, &line);
    said.assert_code(Code::Ok);
    assert!(said.out.contains("\"already-written\""), "{}", said.out);
    assert_eq!(std::fs::metadata(merged.join(FLAGS)).unwrap().modified().unwrap(), before);
    run_in(&shop, &merged, &line).assert_code(Code::Ok.max(Code::ApprovalInvalid));
}

#[test]
fn edits_that_are_not_merged_are_written_as_they_were_read() {
    let shop = Shop::new();
    shop.edit();
    let edited = shop.read(FLAGS);
    shop.plan(&[]);
    shop.approve(NAME);
    shop.git(&["checkout", "--quiet", "manifests"]);
    assert_ne!(shop.read(FLAGS), edited);
    shop.project.run_ok(&["apply", &format!("plans/{NAME}"), "--trusted", "../trusted"]);
    assert_eq!(shop.read(FLAGS), edited);
}

#[test]
fn any_other_text_is_stale() {
    let shop = Shop::new();
    shop.edit();
    shop.plan(&[]);
    shop.approve(NAME);
    shop.write(FLAGS, &format!("{}# more\n", shop.read(FLAGS)));
    let said = shop.project.run(&["apply", &format!("plans/{NAME}"), "--trusted", "../trusted"]);
    said.assert_message(Code::PlanStale, "was edited again after it was planned");
}
