//! A pull request's author cannot approve it, regardless of the plan's requester or their login.

use countersign_core::document::exit_code::Code;
use serde_json::json;

use super::Shop;
use super::pipeline::{ci, event};
use super::team::Team;
use crate::support::git::git;

/// The event of a request that somebody else opened, from a fork: the request's own plan counts.
fn opened_by(shop: &Shop, login: &str) -> serde_json::Value {
    let mut event = event(shop, "fork/web");
    event["pull_request"]["user"]["login"] = json!(login);
    event
}

/// Says on the protected branch whose login `alice-smith` is.
fn say_logins(shop: &Shop, person: &str) {
    let trusted = shop.project.root().join("trusted");
    git(&trusted, &["switch", "--quiet", "main"]);
    let toml = std::fs::read_to_string(trusted.join("countersign.toml")).unwrap();
    let logins = format!("{toml}\n[requests]\nlogins.{person} = \"Alice-Smith\"\n");
    std::fs::write(trusted.join("countersign.toml"), logins).unwrap();
    git(&trusted, &["commit", "--quiet", "--all", "--message", "Logins"]);
}

#[test]
fn the_author_comes_from_the_event_not_the_plan() {
    let shop = Shop::approved();
    ci(&shop, &shop.path(), &opened_by(&shop, "erin"), &["request"]).assert_code(Code::Ok);
    let said = ci(&shop, &shop.path(), &opened_by(&shop, "Alice"), &["request"]);
    said.assert_message(Code::ApprovalRequired, "1 of 2 required approvals");
}

#[test]
fn a_login_that_nobody_knows_may_be_that_of_an_approver() {
    let shop = Shop::approved();
    let event = opened_by(&shop, "alice-smith");
    let said = ci(&shop, &shop.path(), &event, &["request"]);
    said.assert_message(Code::ApprovalRequired, "approved it, and may be alice-smith, the author");
}

#[test]
fn a_known_login_is_that_person() {
    let shop = Shop::approved();
    say_logins(&shop, "alice");
    let said = ci(&shop, &shop.path(), &opened_by(&shop, "alice-smith"), &["request"]);
    said.assert_message(Code::ApprovalRequired, "1 of 2 required approvals");
    let shop = Shop::approved();
    say_logins(&shop, "erin");
    ci(&shop, &shop.path(), &opened_by(&shop, "alice-smith"), &["request"]).assert_code(Code::Ok);
}

#[test]
fn the_check_says_how_to_go_on_if_too_few_approvers_are_left() {
    let team = Team::new("", &[]);
    super::signed_sources::rewrite_rules(&team, "cs trust quorum prod --require approver=2");
    team.ok("echo one > hook; save; echo two >> hook; git commit -qam Fix --author 'Bob <bob@example.com>'");
    team.says("check", 11, "let one person open a new pull request");
}

#[test]
fn the_author_can_be_named_as_in_trust_json_although_their_login_is_another() {
    let team = Team::new("[requests]\nlogins.bob = \"bob-jones\"\n", &[]);
    super::signed_sources::rewrite_rules(&team, "cs trust quorum prod --require approver=1");
    team.ok("sed -i s/one/two/ manifests/a.yaml; check || approve bob");
    team.says("check --requested-by bob", 11, "0 of 1 required");
}
