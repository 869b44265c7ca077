//! Which commits are one merge, and that an approval counts for one.

use countersign_core::document::statement::Purpose;
use serde_json::json;

use crate::support::edits::diff;
use crate::support::history::{File, HOUR, History, MANIFEST, PROD, STAGING};
use crate::support::people::{DEVELOPER, EVERYBODY, OPERATORS};
use crate::support::records::Record;

/// Commits an edit, its change and each approval apart, as a rebased pull request has them.
fn rebase_scaling(history: &mut History, path: &str, environment: &str, people: &[&str]) -> Record {
    history.replace(path, "replicas: 2", "replicas: 9");
    history.commit();
    history.write(path, MANIFEST);
    let edit = history.scale(path);
    history.commit();
    let change = history.propose("scale", &[environment], &[edit]);
    history.commit();
    for person in people {
        history.approve(&change, &[person]);
        history.commit();
    }
    change
}

/// Merges a change and its signed revert. Returns the records of the first, which it deletes.
fn scale_up_and_down(history: &mut History) -> Vec<(String, File)> {
    let edit = history.scale(PROD);
    history.merge(&["prod"], &[edit], OPERATORS);
    let edit = history.write(PROD, MANIFEST);
    history.merge(&["prod"], &[edit], OPERATORS);
    history.clone().remove_all("plans/pr1-change/")
}

fn push_and_revert(history: &mut History) -> Vec<usize> {
    history.replace(PROD, "debug: false", "debug: true");
    let push = history.commit();
    history.write(PROD, MANIFEST);
    vec![push, history.commit()]
}

/// Commits a push, and stages a change that does not fit. With that, the next commit is not whole, and
/// waits although it is signed.
fn push_and_stage_a_misfit(history: &mut History) -> usize {
    history.scale(STAGING);
    let push = history.commit();
    history.propose("misfit", &["prod"], &[diff("prod/missing.yaml", None, Some("a\n"))]);
    push
}

scenarios! {
    fn a_rebased_pull_request_is_one_merge(history) {
        rebase_scaling(history, PROD, "prod", OPERATORS);
        vec![]
    }

    fn a_rebased_pull_request_may_end_after_its_approvals(history) {
        let edit = history.scale(PROD);
        history.write("prod/stray.yaml", "a: 1\n");
        history.merge(&["prod"], &[edit], OPERATORS);
        history.put("prod/stray.yaml", None);
        history.commit();
        vec![]
    }

    fn a_rebased_pull_request_may_begin_under_standing_terms(history) {
        history.merge_terms(|_| {});
        history.replace(PROD, "web:1.0", "web:1.1");
        history.commit();
        history.replace(PROD, "debug: false", "debug: true");
        history.commit();
        let edit = diff(PROD, Some(MANIFEST), history.text(PROD));
        history.merge(&["prod"], &[edit], OPERATORS);
        vec![]
    }

    fn a_rebase_without_a_change_may_begin_under_standing_terms(history) {
        history.merge_terms(|_| {});
        history.replace(PROD, "web:1.0", "web:1.1");
        history.commit();
        history.replace(PROD, "debug: false", "debug: true");
        history.commit();
        let edit = diff(PROD, Some(MANIFEST), history.text(PROD));
        let plan = history.plan("web", "mutating", &[edit]);
        history.approve(&plan, OPERATORS);
        history.commit();
        vec![]
    }

    fn plans_of_a_rebased_pull_request_are_approved_one_by_one(history) {
        let edits = ["prod/a.yaml", "prod/b.yaml"].map(|path| {
            let edit = history.write(path, "a: 1\n");
            history.commit();
            edit
        });
        let first = history.plan("a", "additive", &edits[..1]);
        let second = history.plan("b", "additive", &edits[1..]);
        history.commit();
        for plan in [second, first] {
            history.approve(&plan, &["alice"]);
            history.commit();
        }
        vec![]
    }

    fn an_earlier_change_does_not_hide_the_one_that_lists_a_plan(history) {
        let stale = diff(PROD, Some(MANIFEST), None);
        history.propose_with_plan("web", &[stale]);
        for (path, file) in history.remove_all("plans/web-change/") {
            history.put(&path.replace("web-change", "a-change"), Some(file));
        }
        let edit = history.scale(PROD);
        let [_, plan] = history.propose_with_plan("web", &[edit]);
        history.approve(&plan, OPERATORS);
        history.commit();
        vec![]
    }

    fn a_push_before_a_rebased_pull_request_is_not_signed(history) {
        history.scale(PROD);
        let push = history.commit();
        rebase_scaling(history, STAGING, "staging", DEVELOPER);
        vec![push]
    }

    fn a_push_that_is_reverted_is_not_signed(history) {
        push_and_revert(history)
    }

    fn a_push_that_is_reverted_is_no_part_of_the_next_squash(history) {
        let unsigned = push_and_revert(history);
        let edit = history.scale(PROD);
        history.merge(&["prod"], &[edit], OPERATORS);
        unsigned
    }

    fn a_signed_revert_does_not_sign_the_push(history) {
        history.scale(PROD);
        let push = history.commit();
        let edit = history.write(PROD, MANIFEST);
        history.merge(&["prod"], &[edit], OPERATORS);
        vec![push]
    }

    fn a_late_signature_does_not_reach_past_another_merge(history) {
        let late = history.scale(PROD);
        let push = history.commit();
        let edit = history.scale(STAGING);
        history.merge(&["staging"], &[edit], DEVELOPER);
        history.merge(&["prod"], &[late], OPERATORS);
        vec![push]
    }

    fn what_passed_under_terms_is_not_undone_after_their_end(history) {
        history.merge_terms(|_| {});
        history.replace(PROD, "web:1.0", "web:1.1");
        history.commit();
        history.wait(31 * 24 * HOUR);
        history.replace(PROD, "web:1.1", "web:1.0");
        let edit = history.scale(STAGING);
        vec![history.merge(&["staging"], &[edit], DEVELOPER)]
    }

    fn terms_that_the_first_commit_deletes_allow_no_later_one(history) {
        history.merge_terms(|_| {});
        history.remove_all("standing-approvals/");
        let edit = history.write("README.md", "a\n");
        history.commit();
        history.replace(PROD, "web:1.0", "web:1.1");
        let push = history.commit();
        let edits = [edit, history.scale(STAGING)];
        history.commit();
        history.merge(&["staging"], &edits, DEVELOPER);
        vec![push]
    }

    fn a_rebase_that_begins_under_terms_may_be_edited_after_an_approval(history) {
        history.merge_terms(|_| {});
        history.replace(PROD, "web:1.0", "web:1.1");
        history.commit();
        for (old, new, approvers) in [("debug: false", "debug: true", &OPERATORS[..1]), ("1Gi", "2Gi", OPERATORS)] {
            history.remove_all("plans/");
            history.replace(PROD, old, new);
            let edit = diff(PROD, Some(MANIFEST), history.text(PROD));
            let change = history.propose("prod", &["prod"], &[edit]);
            history.commit();
            history.approve(&change, approvers);
            history.commit();
        }
        vec![]
    }

    fn an_approval_counts_once(history) {
        let records = scale_up_and_down(history);
        history.scale(PROD);
        for (path, file) in records {
            history.put(&path.replace("pr1", "copy"), Some(file));
        }
        vec![history.commit()]
    }

    fn an_approval_in_the_pinned_commit_is_used(history) {
        let records = scale_up_and_down(history);
        history.pin();
        history.scale(PROD);
        for (path, file) in records {
            history.put(&path.replace("pr1", "copy"), Some(file));
        }
        vec![history.commit()]
    }

    fn an_approval_does_not_sign_two_commits_in_a_row(history) {
        history.write("prod/list", "a\n");
        history.pin();
        let edit = history.write("prod/list", "a\nb\n");
        // The approvals are dated early enough for both commits.
        let mut signed = history.clone();
        let change = signed.propose("add", &["prod"], &[edit]);
        signed.approve(&change, OPERATORS);
        let push = history.commit();
        history.write("prod/list", "a\nb\nb\n");
        for (path, file) in signed.remove_all("plans/") {
            history.put(&path, Some(file));
        }
        history.commit();
        vec![push]
    }

    fn an_approval_is_used_by_a_commit_that_has_waited(history) {
        history.write("prod/list", "a\n");
        history.pin();
        let push = push_and_stage_a_misfit(history);
        let edit = history.write("prod/list", "a\nb\n");
        history.merge(&["prod"], &[edit], OPERATORS);
        history.write("prod/list", "a\nb\nb\n");
        for (path, file) in history.clone().remove_all("plans/pr2-change/") {
            history.put(&path.replace("pr2", "copy"), Some(file));
        }
        vec![push, history.commit()]
    }

    fn an_approval_is_revoked_by_a_commit_that_has_waited(history) {
        let id = "000000000000000000000000000000bb";
        let push = push_and_stage_a_misfit(history);
        let edit = history.edit_trust(|trust| trust["revoked"]["approvals"] = json!([id]));
        history.merge(&["prod", "staging"], &[edit], EVERYBODY);
        let edit = history.scale(PROD);
        let change = history.propose("scale", &["prod"], &[edit]);
        history.approve(&change, &["bob"]);
        history.decide(&change, "alice", Purpose::Apply, |approval| {
            approval.approval_id = id.parse().unwrap();
        });
        vec![push, history.commit()]
    }

    fn an_approval_beyond_the_quorum_is_used_too(history) {
        let change = rebase_scaling(history, STAGING, "staging", &["alice", "dave"]);
        let edit = history.write(STAGING, MANIFEST);
        history.merge(&["staging"], &[edit], DEVELOPER);
        history.scale(STAGING);
        history.remove_all(&format!("{}approvals/alice", change.directory));
        vec![history.commit()]
    }

    fn the_same_change_passes_again_with_new_approvals(history) {
        scale_up_and_down(history);
        let edit = history.scale(PROD);
        let change = history.propose("pr1", &["prod"], &[edit]);
        history.approve(&change, OPERATORS);
        history.commit();
        vec![]
    }

    fn a_commit_is_no_older_than_its_parent(history) {
        let start = history.now;
        history.wait(48 * HOUR);
        history.write("README.md", "a\n");
        history.commit();
        history.now = start;
        let edit = history.scale(PROD);
        vec![history.merge(&["prod"], &[edit], OPERATORS)]
    }

    fn a_push_is_not_signed_with_a_key_that_is_gone_since(history) {
        history.edit_trust(|trust| {
            let erin = crate::support::people::person("erin", &["sre"]);
            trust["principals"].as_array_mut().unwrap().push(erin);
        });
        history.pin();
        let late = history.scale(PROD);
        let push = history.commit();
        let edit = history.edit_trust(|trust| _ = trust["principals"].as_array_mut().unwrap().pop());
        history.commit();
        history.merge(&["prod", "staging"], &[edit], EVERYBODY);
        history.merge(&["prod"], &[late], &["alice", "erin"]);
        vec![push]
    }
}
