//! A saved plan that is applied before its request is merged.

use std::sync::Arc;

use countersign_commands::check::check_request;
use countersign_commands::{Context, Session};
use countersign_core::document::exit_code::Code;

use super::Team;
use crate::cli::shop::Run;

impl Team {
    fn merge(&self) -> String {
        let before = self.git(&["rev-parse", "main"]);
        self.git(&["switch", "-q", "main"]);
        self.git(&["merge", "-q", "--no-ff", "-m", "Merge", "change"]);
        self.git(&["push", "-q", "origin", "main"]);
        before
    }

    /// Plans and approves another edit on a new branch from `main`, without a saved plan.
    fn approve_other(&self) {
        self.git(&["switch", "-q", "-c", "other", "main"]);
        self.edit("child/main.tf", "1", "2");
        self.run(&["plan", "--name", "other"]).exits(0);
        self.approve("other");
        self.push();
    }

    /// Enrols bob on `main`, where nobody then approves their own edits. Returns his key.
    fn enrol_bob(&self) -> String {
        let key = self.shop.key("alice/.ssh", "bob", 2).display().to_string();
        self.git(&["switch", "-q", "main"]);
        self.run(&["trust", "add", "bob", "--key", &format!("{key}.pub"), "--role", "approver"])
            .exits(0);
        self.edit("trust.json", "\"requesterMayApprove\": true", "\"requesterMayApprove\": false");
        self.push();
        key
    }

    /// The required check, when all approvals have expired.
    fn check_in_a_month(&self) -> Result<(), Code> {
        let (_folder, [request, trusted]) = self.clone_request();
        let context = Arc::new(Context {
            variables: [("COUNTERSIGN_STATE".to_owned(), self.absolute("state"))].into(),
            environment: crate::support::git::environment(&self.shop.path("alice")),
            directory: request.into(),
            trusted: Some(trusted.into()),
            program: env!("CARGO_BIN_EXE_countersign").into(),
            clock: Arc::new(|| countersign_project::clock::now().plus_seconds(30 * 86_400)),
            ..Context::from_process()
        });
        let checked = check_request(&mut Session::silent(&context)).unwrap();
        checked.verdict().map(drop).map_err(|error| error.code())
    }

    fn apply_other(&self) -> Run {
        self.git(&["switch", "-q", "other"]);
        self.apply("other", &[])
    }
}

#[test]
fn the_check_accepts_an_applied_plan_once_also_after_expiry_and_the_target_waits_for_that() {
    let team = Team::new("tofu");
    team.approve_saved();
    let digest = team.shop.digest("change");
    assert_eq!(team.check_in_a_month(), Err(Code::ApprovalInvalid));
    team.apply_saved().exits(0).prints("merge the pull request");

    // Planning again finds nothing to do, and must not replace the plan that is to be merged.
    team.save(&[]);
    team.plan_saved().exits(0).says(&["is applied"]);
    assert_eq!(team.shop.digest("change"), digest);
    team.push();

    // It would undo what the request has applied.
    team.approve_other();
    team.apply_other().exits(15).says(&["plans/change", "not merged yet"]);

    // The plan covers only the code that it was applied from.
    team.git(&["switch", "-q", "change"]);
    team.edit("infra/run.sh", "echo", "echo more");
    team.push();
    assert_ne!(team.check().code, Some(0));
    team.edit("infra/run.sh", "echo more", "echo");
    team.push();

    assert_eq!(team.check_in_a_month(), Ok(()));
    let before = team.merge();
    team.run(&["ci", "merged", "--base", &before]).exits(0).prints("applied already");
    team.run(&["audit"]).exits(0);
    assert_ne!(team.apply("change", &["--abandon", "--reason", "late"]).code, Some(0));

    // The same plan and edit, brought again after a revert.
    team.git(&["revert", "--no-edit", "-m", "1", "HEAD"]);
    team.git(&["push", "-q", "origin", "main"]);
    team.git(&["switch", "-q", "-C", "change"]);
    team.git(&["revert", "--no-edit", "HEAD"]);
    team.push();
    team.check().exits(12);
    team.apply_other().exits(0);
}

#[test]
fn after_an_apply_the_check_says_that_the_approver_may_be_the_author() {
    let team = Team::new("tofu");
    team.approve_saved();
    team.apply_saved().exits(0);
    let check = || {
        let (_folder, [request, _]) = team.clone_request();
        let origin = ["--base", "origin/main", "--branch", "change", "--requested-by", "bob-dev"];
        team.run(&[&["-C", &request, "ci", "request"][..], &origin].concat())
    };
    let refused = check().exits(11).says(&["may be bob-dev", "logins.alice"]);
    assert!(!refused.stderr.contains("already used"), "{refused:#?}");

    team.git(&["switch", "-q", "main"]);
    let settings = team.shop.text("shop/countersign.toml");
    team.write(
        "countersign.toml",
        &format!("{settings}\n[requests]\nlogins.alice = \"alice-dev\"\n"),
    );
    team.push();
    check().exits(0);
}

#[test]
fn a_merge_that_is_given_up_frees_the_target_and_covers_nothing() {
    let team = Team::new("tofu");
    team.approve_saved();
    team.apply_saved().exits(0);
    team.push();
    team.approve_other();
    team.apply_other().exits(15);

    team.git(&["switch", "-q", "change"]);
    let give_up = || team.apply("change", &["--abandon", "--reason", "closed"]);
    give_up().exits(0).prints("will not be merged");
    assert_ne!(give_up().code, Some(0));
    team.push();
    team.check().exits(12);
    team.apply_other().exits(0);
    team.run(&["log"]).exits(0).prints("before its pull request was merged");
}

#[test]
fn a_request_can_correct_what_it_has_applied() {
    let team = Team::new("tofu");
    team.approve_saved();
    team.apply_saved().exits(0);
    team.edit("infra/main.tf", "large", "huge");
    team.approve_saved();
    team.apply_saved().exits(0);
    team.check().exits(0);
}

#[test]
fn after_the_merge_the_apply_is_left_to_the_runner() {
    let team = Team::new("tofu");
    team.approve_saved();
    let before = team.merge();
    team.run(&["ci", "merged", "--base", &before]).exits(0).prints("left to your own runner");
    assert_eq!(team.shelf("ran"), None);
    team.save(&[]);
    let applied = team.apply_saved().exits(0);
    assert!(!applied.stdout.contains("merge the pull request"), "{applied:#?}");
}

#[test]
fn whoever_edited_the_module_cannot_approve_its_apply_before_the_merge() {
    let team = Team::new("tofu");
    let key = team.enrol_bob();
    team.git(&["switch", "-q", "change"]);
    team.git(&["merge", "-q", "-m", "Update", "main"]);
    team.edit("infra/main.tf", "large", "huge");
    team.git(&["commit", "-q", "-a", "-m", "More", "--author", "bob <bob@example.invalid>"]);
    team.save(&[]);
    team.plan_saved().exits(0);
    let digest = team.shop.digest("change");
    team.run(&["approve", "plans/change", "--digest", &digest, "--key", &key]).exits(0);
    team.run(&["verify", "plans/change", "--trusted", "."]).exits(0);
    team.apply_saved().exits(11);
    assert_eq!(team.shelf("ran"), None);
}

#[test]
fn whoever_pushed_the_edit_past_the_check_cannot_approve_its_apply() {
    let team = Team::with("tofu", "resource \"terraform_data\" \"cache\" {}\n");
    let key = team.enrol_bob();
    // The plan has no trace of this file, and the note is no plan.
    team.git(&["rm", "-q", "infra/more.tf"]);
    team.write("plans/old/note", "");
    team.git(&["add", "plans"]);
    team.git(&["commit", "-q", "-m", "Less", "--author", "bob <bob@example.invalid>"]);
    team.push();
    team.save(&[]);
    team.plan_saved().exits(0);
    let digest = team.shop.digest("change");
    team.run(&["approve", "plans/change", "--digest", &digest, "--key", &key]).exits(0);
    team.apply_saved().exits(11);
    // Nor once the plan is merged.
    team.push();
    team.apply_saved().exits(11);
    assert_eq!(team.shelf("ran"), None);
}

#[test]
fn before_the_merge_the_request_must_pass_its_check_against_the_current_branch() {
    let team = Team::new("tofu");
    team.approve_saved();
    team.write("deploy/other.sh", "echo unplanned\n");
    team.push();
    team.apply_saved().exits(11).says(&["deploy/other.sh", "passes its check"]);
    team.git(&["revert", "--no-edit", "HEAD"]);

    // The apply would undo this.
    team.git(&["switch", "-q", "main"]);
    team.edit("child/main.tf", "1", "2");
    team.push();
    team.git(&["switch", "-q", "change"]);
    team.apply_saved().exits(13).says(&["behind the protected branch", "child/main.tf"]);
    assert_eq!(team.shelf("ran"), None);
}
