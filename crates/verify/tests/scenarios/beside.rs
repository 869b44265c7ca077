//! Records beside the branch, and what an entry of the applier can and cannot do.

use countersign_core::document::source_edit::SourceEdit;
use serde_json::json;

use crate::support::beside::Texts;
use crate::support::edits::diff;
use crate::support::history::{HOUR, History, MANIFEST, PROD, STAGING};
use crate::support::people::{EVERYBODY, Key, OPERATORS, label};

fn sign(history: &mut History, name: &str, edits: &[SourceEdit], people: &[&str]) -> Texts {
    let change = history.propose(name, &["prod", "staging"], edits);
    history.approve(&change, people);
    history.take_records()
}

/// Commits an edit without its records, and returns those.
fn squash(history: &mut History, people: &[&str]) -> Texts {
    let edit = history.scale(PROD);
    let records = sign(history, "scale", &[edit], people);
    history.commit();
    records
}

/// Commits an edit whose quorum signs an hour later. Only a valid entry gives it that time.
fn sign_late(history: &mut History) -> Texts {
    let edit = history.scale(PROD);
    history.commit();
    history.wait(HOUR);
    sign(history, "scale", &[edit], OPERATORS)
}

fn push(history: &mut History) -> usize {
    history.replace(PROD, "debug: false", "debug: true");
    let push = history.commit();
    history.write(PROD, MANIFEST);
    push
}

/// Merges a signed revert, and then the first edit again.
fn revert_and_repeat(history: &mut History) -> usize {
    let edit = history.write(PROD, MANIFEST);
    history.merge(&["prod"], &[edit], OPERATORS);
    history.scale(PROD);
    history.commit()
}

scenarios! {
    fn a_recorded_range_is_one_merge(history) {
        history.enrol_applier();
        push(history);
        history.commit();
        let records = squash(history, OPERATORS);
        history.record_merge(3, &records);
        vec![]
    }

    fn an_entry_is_no_part_of_a_quorum(history) {
        history.enrol_applier();
        push(history);
        let records = squash(history, &["alice", "applier"]);
        history.record_merge(2, &records);
        vec![2]
    }

    fn what_passed_under_sign_from_is_not_signed(history) {
        let table = "[environments.prod]\n";
        history.replace("countersign.toml", table, &format!("{table}sign-from = \"outage\"\n"));
        history.enrol_applier();
        history.scale(PROD);
        history.commit();
        history.record_merge(1, &Texts::new());
        vec![1]
    }

    fn an_entry_alone_hides_no_reverted_push(history) {
        history.enrol_applier();
        let unsigned = vec![push(history), history.commit()];
        history.record_merge(2, &Texts::new());
        unsigned
    }

    fn a_push_before_a_recorded_merge_is_not_signed(history) {
        history.enrol_applier();
        history.scale(STAGING);
        history.commit();
        let records = sign_late(history);
        history.record_merge(1, &records);
        vec![1]
    }

    fn a_later_entry_does_not_divide_the_past_anew(history) {
        history.enrol_applier();
        push(history);
        history.record_merge(1, &Texts::new());
        let records = squash(history, OPERATORS);
        history.record_merge(2, &records);
        vec![1, 2]
    }

    fn a_later_entry_does_not_swallow_a_recorded_merge(history) {
        history.enrol_applier();
        let unsigned = vec![push(history), history.commit()];
        let records = squash(history, OPERATORS);
        history.record_merge(1, &records);
        history.record_merge(3, &records);
        unsigned
    }

    fn a_later_entry_does_not_split_a_recorded_merge(history) {
        history.enrol_applier();
        push(history);
        let records = squash(history, OPERATORS);
        history.record_merge(2, &records);
        history.record_merge(1, &records);
        vec![]
    }

    fn merges_may_be_recorded_out_of_order(history) {
        history.enrol_applier();
        let records = sign_late(history);
        history.record_merge(1, &records);
        let edit = history.scale(STAGING);
        let records = sign(history, "staging", &[edit], EVERYBODY);
        history.commit();
        history.record_merge(1, &records);
        history.beside.records.reverse();
        vec![]
    }

    fn a_stranger_does_not_split_a_merge(history) {
        history.enrol_applier();
        push(history);
        let records = sign_late(history);
        history.record_merge_as("stranger", 1, &records, |_| {});
        history.record_merge(2, &records);
        vec![]
    }

    fn a_merge_is_judged_at_the_time_of_its_entry(history) {
        history.enrol_applier();
        let records = squash(history, OPERATORS);
        history.wait(24 * HOUR);
        history.record_merge(1, &records);
        vec![1]
    }

    fn an_entry_is_no_older_than_its_commit(history) {
        history.enrol_applier();
        let signed_at = history.now;
        let edit = history.scale(PROD);
        let records = sign(history, "scale", &[edit], OPERATORS);
        history.wait(24 * HOUR);
        history.commit();
        history.record_merge_as("applier", 1, &records, |entry| entry.time = signed_at);
        vec![1]
    }

    fn one_version_of_the_records_is_enough(history) {
        history.enrol_applier();
        let records = sign_late(history);
        history.record_merge(1, &Texts::new());
        history.record_merge(1, &records);
        history.wait(24 * HOUR);
        history.record_merge(1, &records);
        vec![]
    }

    fn an_approval_that_the_entry_does_not_list_does_not_count(history) {
        history.enrol_applier();
        let records = squash(history, OPERATORS);
        history.record_merge_as("applier", 1, &records, |entry| _ = entry.approvals.pop_last());
        vec![1]
    }

    fn only_an_applier_of_the_project_signs_an_entry(history) {
        history.enrol_applier();
        let records = sign_late(history);
        for signer in ["robot", "alice", "stranger"] {
            history.record_merge_as(signer, 1, &records, |_| {});
        }
        history.record_merge_as("applier", 1, &records, |entry| entry.project = label("other"));
        vec![1]
    }

    fn a_revoked_applier_signs_no_entry(history) {
        history.enrol_applier();
        let key = Key::of("applier").public.fingerprint().to_string();
        let edit = history.edit_trust(|trust| trust["revoked"]["keys"] = json!([key]));
        let records = sign(history, "revoke", &[edit], EVERYBODY);
        history.commit();
        history.record_merge(1, &records);
        let records = sign_late(history);
        history.record_merge(1, &records);
        vec![2]
    }

    fn records_count_by_their_diffs_if_their_entry_is_not_valid(history) {
        let records = squash(history, OPERATORS);
        history.record_merge_as("stranger", 1, &records, |_| {});
        vec![]
    }

    fn a_recorded_approval_is_used_even_if_its_merge_fails(history) {
        history.enrol_applier();
        history.scale(STAGING);
        let records = squash(history, OPERATORS);
        history.record_merge(1, &records);
        let replay = revert_and_repeat(history);
        history.record_merge(1, &records);
        vec![1, replay]
    }

    fn an_approval_that_is_recorded_for_the_pinned_commit_is_used(history) {
        let records = squash(history, OPERATORS);
        history.enrol_applier();
        history.record_merge_as("applier", 0, &records, |entry| entry.base = "0".repeat(40));
        history.beside.refs.push(records);
        vec![revert_and_repeat(history)]
    }

    fn a_rejected_pull_request_passes_neither_by_a_quorum_nor_by_terms(history) {
        history.enrol_applier();
        history.merge_terms(|_| {});
        let edit = history.replace(PROD, "web:1.0", "web:1.1");
        history.reject_request("1", "dave");
        let records = sign(history, "update", &[edit], OPERATORS);
        history.commit();
        history.record_merge(1, &records);
        vec![2]
    }

    fn a_rejection_of_another_pull_request_or_by_a_machine_stops_nothing(history) {
        history.reject_request("2", "dave");
        history.reject_request("1", "robot");
        let records = squash(history, OPERATORS);
        history.beside.refs.push(records);
        vec![]
    }

    fn a_rejected_ref_signs_nothing(history) {
        history.reject_request("1", "dave");
        let records = squash(history, OPERATORS);
        history.beside.refs.push(records);
        vec![1]
    }

    fn approvals_on_the_branch_and_beside_it_add_up(history) {
        history.enrol_applier();
        let edit = history.scale(PROD);
        let [change, plan] = history.propose_with_plan("web", &[edit]);
        history.approve(&change, &["alice"]);
        history.commit();
        history.approve(&plan, &["bob"]);
        let records = history.take_records();
        history.record_merge(1, &records);
        vec![]
    }

    fn a_recorded_rejection_stops_a_committed_quorum(history) {
        history.enrol_applier();
        let edit = history.scale(PROD);
        let change = history.propose("scale", &["prod"], &[edit]);
        history.approve(&change, OPERATORS);
        history.commit();
        history.reject(&change, "carol");
        let records = history.take_records();
        history.record_merge_as("applier", 1, &records, |entry| entry.approvals.clear());
        vec![1]
    }

    fn a_ref_hides_no_committed_rejection(history) {
        let edit = history.scale(PROD);
        let change = history.propose("scale", &["prod"], &[edit]);
        history.reject(&change, "carol");
        history.approve(&change, OPERATORS);
        let mut records = history.clone().take_records();
        records.insert("plans/scale-change/approvals/carol-1.intoto.json".into(), "{}".into()).unwrap();
        history.beside.refs.push(records);
        vec![history.commit()]
    }

    fn a_copy_of_a_change_under_another_name_signs_nothing(history) {
        let records = squash(history, OPERATORS);
        let copy = records.into_iter().map(|(path, text)| (path.replace("scale", "copy"), text));
        history.beside.refs.push(copy.collect());
        vec![1]
    }

    fn a_ref_loses_the_approval_of_a_key_that_is_replaced(history) {
        let edit = history.clone().scale(PROD);
        let waiting = sign(history, "scale", &[edit], OPERATORS);
        let key = Key::of("spare").public.to_openssh();
        let edit = history.edit_trust(|trust| trust["principals"][0]["keys"] = json!([key]));
        let revoking = sign(history, "revoke", &[edit], EVERYBODY);
        history.commit();
        history.beside.refs.extend([waiting, revoking]);
        history.scale(PROD);
        vec![history.commit()]
    }

    fn a_ref_signs_a_change_that_is_committed_after_its_edit(history) {
        let edit = history.scale(PROD);
        history.commit();
        let change = history.propose("scale", &["prod"], &[edit]);
        let mut signed = history.clone();
        signed.take_records();
        signed.approve(&change, OPERATORS);
        let records = signed.take_records();
        history.commit();
        history.beside.refs.push(records);
        vec![]
    }

    fn an_unrecorded_rebase_is_found_among_other_refs_by_its_diffs(history) {
        for other in ["4", "5"] {
            let edit = history.clone().replace(PROD, "2", other);
            let records = sign(history, "scale", &[edit], OPERATORS);
            history.beside.refs.push(records);
        }
        push(history);
        let records = squash(history, OPERATORS);
        history.beside.refs.push(records);
        vec![]
    }

    fn a_reverted_push_is_no_part_of_an_unrecorded_squash(history) {
        let unsigned = vec![push(history), history.commit()];
        let records = squash(history, OPERATORS);
        history.beside.refs.push(records);
        unsigned
    }

    fn an_unrecorded_rebase_may_begin_under_standing_terms(history) {
        history.merge_terms(|_| {});
        history.replace(PROD, "web:1.0", "web:1.1");
        history.commit();
        history.replace(PROD, "debug: false", "debug: true");
        let edit = diff(PROD, Some(MANIFEST), history.text(PROD));
        let records = sign(history, "debug", &[edit], OPERATORS);
        history.commit();
        history.beside.refs.push(records);
        vec![]
    }

    fn a_push_does_not_hide_around_an_unrecorded_squash(history) {
        history.replace(PROD, "debug: false", "debug: true");
        let push = history.commit();
        let edit = history.scale(STAGING);
        let of_staging = sign(history, "staging", &[edit], EVERYBODY);
        history.commit();
        history.write(PROD, MANIFEST);
        let of_prod = squash(history, OPERATORS);
        history.beside.refs.extend([of_staging, of_prod]);
        vec![push, push + 2]
    }

    fn a_push_does_not_hide_around_an_unrecorded_squash_of_its_file(history) {
        history.replace(PROD, "debug: false", "debug: true");
        let push = history.commit();
        let records = squash(history, OPERATORS);
        history.replace(PROD, "debug: true", "debug: false");
        let revert = history.commit();
        history.beside.refs.push(records);
        vec![push, revert]
    }

    fn an_unrecorded_queue_has_several_refs(history) {
        for (name, old, new) in [("scale", "2", "3"), ("memory", "1Gi", "4Gi")] {
            let edit = history.replace(PROD, old, new);
            let records = sign(history, name, &[edit], OPERATORS);
            history.beside.refs.push(records);
        }
        history.commit();
        vec![]
    }

    fn a_ref_signs_one_merge(history) {
        let records = squash(history, OPERATORS);
        history.beside.refs.push(records);
        vec![revert_and_repeat(history)]
    }
}
