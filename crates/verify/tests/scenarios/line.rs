//! Fast-forwards to a pull request that has merged the branch, and which entries the line follows.

use serde_json::json;

use crate::support::beside::Texts;
use crate::support::git::TestRepository;
use crate::support::history::{HOUR, History, MANIFEST, PROD, STAGING};
use crate::support::people::{DEVELOPER, EVERYBODY, Key, OPERATORS, label};
use crate::support::records::Record;

/// Where the branch is before the fast-forward.
const MAIN: usize = 1;
/// The edit of the pull request, on top of the pinned commit.
const TOPIC: usize = 2;
/// Merges the branch into the pull request.
const UPDATE: usize = 3;

fn record_main(history: &mut History, approvers: &[&str]) {
    history.enrol_applier();
    let edit = history.scale(STAGING);
    let change = history.propose("staging", &["staging"], &[edit]);
    history.approve(&change, approvers);
    let records = history.take_records();
    history.commit();
    history.record_merge(1, &records);
}

/// Records `MAIN` with the approvals of some people. Returns the records of the pull request.
fn fast_forward(history: &mut History, approvers_of_main: &[&str]) -> Texts {
    record_main(history, approvers_of_main);

    let edit = history.scale(PROD);
    history.commit_on(&[0]);
    let change = history.propose("prod", &["prod"], &[edit]);
    history.approve(&change, OPERATORS);
    let records = history.take_records();
    history.put(STAGING, history.files.get(STAGING).cloned());
    history.commit_on(&[TOPIC, MAIN]);
    records
}

fn record(history: &mut History, signer: &str, range: [usize; 2], records: &Texts) {
    history.beside.ids = TestRepository::of(&history.commits).ids;
    history.add_entry(signer, range, records, |_| {});
}

/// Commits the revocation of the applier's key with its records, and without an entry.
fn revoke_applier(history: &mut History) {
    history.enrol_applier();
    let key = Key::of("applier").public.fingerprint().to_string();
    let edit = history.edit_trust(|trust| trust["revoked"]["keys"] = json!([key]));
    history.merge(&["prod", "staging"], &[edit], EVERYBODY);
}

/// Merges an empty child of the pinned commit into the tip, and keeps only the pinned files.
fn merge_back_to_pinned(history: &mut History) -> usize {
    let tip = history.commits.len() - 1;
    let side = history.commit_on(&[0]);
    history.remove_all("");
    for (path, file) in history.commits[0].files.clone() {
        history.put(&path, file);
    }
    history.commit_on(&[tip, side])
}

/// Enrols the applier only after the pinned commit, and then records a signed merge. Returns that merge.
fn enrol_applier_and_record(history: &mut History) -> usize {
    let edit = history.add_applier();
    history.merge(&["prod", "staging"], &[edit], EVERYBODY);
    let edit = history.scale(STAGING);
    let change = history.propose("staging", &["staging"], &[edit]);
    history.approve(&change, DEVELOPER);
    let records = history.take_records();
    let recorded = history.commit();
    history.record_merge(1, &records);
    recorded
}

/// Commits an edit of prod and its change on top of the pinned commit, while the branch has `merges` signed
/// ones. Returns the last of those, and the change.
fn open_pull_request(history: &mut History, merges: usize) -> (usize, Record) {
    for (old, new) in [("2", "3"), ("1Gi", "2Gi")].into_iter().take(merges) {
        let edit = history.replace(STAGING, old, new);
        history.merge(&["staging"], &[edit], DEVELOPER);
    }
    let edit = history.scale(PROD);
    history.commit_on(&[0]);
    let change = history.propose("prod", &["prod"], &[edit]);
    history.commit();
    (merges, change)
}

/// Merges the branch, which ends with `main`, into the newest commit.
fn catch_up(history: &mut History, main: usize) -> usize {
    let files = history.commits[1..=main].iter().flat_map(|commit| commit.files.clone());
    for (path, file) in Vec::from_iter(files) {
        history.put(&path, file);
    }
    history.commit_on(&[history.commits.len() - 1, main])
}

scenarios! {
    fn committed_approvals_may_follow_a_merge_of_the_branch(history) {
        let (main, change) = open_pull_request(history, 1);
        catch_up(history, main);
        history.approve(&change, OPERATORS);
        history.commit();
        vec![]
    }

    fn a_committed_change_may_follow_a_merge_of_the_branch(history) {
        let edit = history.scale(STAGING);
        let main = history.merge(&["staging"], &[edit], DEVELOPER);
        let edit = history.scale(PROD);
        history.commit_on(&[0]);
        catch_up(history, main);
        history.merge(&["prod"], &[edit], OPERATORS);
        vec![]
    }

    fn a_wrong_guess_does_not_spoil_a_fast_forward(history) {
        let (main, change) = open_pull_request(history, 1);
        catch_up(history, main);
        history.approve(&change, OPERATORS);
        let fork = history.commit();
        let edit = history.replace(STAGING, "1Gi", "2Gi");
        let head = history.merge(&["staging"], &[edit], DEVELOPER);
        // A plan from before the merge commit is signed after it, as in a fast-forward.
        history.write("plans/x/plan.json", "{}");
        let proposal = history.commit_on(&[fork]);
        for (path, file) in history.commits[head].files.clone() {
            history.put(&path, file);
        }
        history.commit_on(&[proposal, head]);
        history.write("plans/x/approvals/a.json", "{}");
        history.commit();
        vec![]
    }

    fn a_fast_forward_does_not_let_earlier_merges_expire(history) {
        let (main, change) = open_pull_request(history, 2);
        history.wait(48 * HOUR);
        history.approve(&change, OPERATORS);
        history.commit();
        catch_up(history, main);
        vec![]
    }

    fn a_fast_forward_with_committed_records_hides_no_push(history) {
        history.scale(STAGING);
        let push = history.commit();
        let edit = history.scale(PROD);
        history.commit_on(&[0]);
        catch_up(history, push);
        history.merge(&["prod"], &[edit], OPERATORS);
        vec![push]
    }

    fn a_second_parent_hides_no_reverted_push_without_a_document(history) {
        let (main, change) = open_pull_request(history, 2);
        history.write(PROD, MANIFEST);
        let revert = history.commit();
        history.approve(&change, &["stranger"]);
        history.commit();
        catch_up(history, main);
        vec![main + 1, revert]
    }

    fn a_push_and_its_revert_do_not_hide_around_a_merge_commit(history) {
        let edit = history.scale(STAGING);
        let head = history.merge(&["staging"], &[edit], DEVELOPER);
        history.write("prod/stray.yaml", "a: 1\n");
        let push = history.commit_on(&[0]);
        catch_up(history, head);
        // These files make the merge commit look like a fast-forward.
        history.write("plans/x/change.json", "{}");
        history.write("plans/x/approvals/a.json", "{}");
        history.commit();
        history.put("prod/stray.yaml", None);
        let revert = history.commit();
        let edit = history.scale(PROD);
        history.commit();
        history.merge(&["prod"], &[edit], OPERATORS);
        vec![push, revert]
    }

    fn a_push_does_not_hide_in_a_file_that_the_next_merge_edits(history) {
        let edit = history.scale(STAGING);
        let head = history.merge(&["staging"], &[edit], DEVELOPER);
        history.replace(PROD, "debug: false", "debug: true");
        let push = history.commit_on(&[0]);
        catch_up(history, head);
        history.write("plans/x/change.json", "{}");
        history.write("plans/x/approvals/a.json", "{}");
        history.commit();
        history.write(PROD, MANIFEST);
        let edit = history.scale(PROD);
        let revert = history.commit();
        history.merge(&["prod"], &[edit], OPERATORS);
        vec![push, revert]
    }

    fn a_second_parent_hides_no_push_after_an_approval(history) {
        let (main, change) = open_pull_request(history, 2);
        history.approve(&change, OPERATORS);
        history.commit();
        history.write("prod/stray.yaml", "a: 1\n");
        let push = history.commit();
        history.put("prod/stray.yaml", None);
        let revert = history.commit();
        catch_up(history, main);
        vec![push, revert]
    }

    fn an_unsigned_merge_that_is_left_out_excuses_no_signed_one(history) {
        history.enrol_applier();
        history.scale(PROD);
        let dropped = history.commit();
        history.record_merge(1, &Texts::new());
        let edit = history.scale(STAGING);
        let change = history.propose("staging", &["staging"], &[edit]);
        history.approve(&change, DEVELOPER);
        let records = history.take_records();
        let signed = history.commit_on(&[0]);
        record(history, "applier", [0, signed], &records);
        let merge = history.commit_on(&[0, dropped, signed]);
        record(history, "stranger", [0, merge], &Texts::new());
        vec![merge]
    }

    fn a_first_parent_that_is_older_than_the_applier_hides_no_recorded_merge(history) {
        let recorded = enrol_applier_and_record(history);
        // It has the files of the pinned commit, which takes both merges back.
        vec![history.commit_on(&[0, recorded])]
    }

    fn an_unsigned_entry_hides_no_recorded_merge(history) {
        record_main(history, DEVELOPER);
        let merge = history.commit_on(&[0, MAIN]);
        record(history, "stranger", [0, merge], &Texts::new());
        vec![merge]
    }

    fn keys_in_the_history_of_a_pull_request_vouch_for_no_entry(history) {
        history.enrol_applier();
        let key = Key::of("stranger").public.to_openssh();
        history.replace("trust.json", &Key::of("applier").public.to_openssh(), &key);
        history.edit_trust(|_| {});
        let side = history.commit();
        let head = history.commit();
        history.commit_on(&[0, head]);
        record(history, "stranger", [side, head], &Texts::new());
        vec![]
    }

    fn a_fast_forward_after_merging_the_branch_is_signed(history) {
        let records = fast_forward(history, DEVELOPER);
        record(history, "applier", [MAIN, UPDATE], &records);
        vec![]
    }

    fn an_unrecorded_fast_forward_follows_the_newest_entry(history) {
        let records = fast_forward(history, DEVELOPER);
        history.beside.refs.push(records);
        vec![]
    }

    fn a_fast_forward_hides_no_unsigned_merge(history) {
        let records = fast_forward(history, &[]);
        record(history, "applier", [MAIN, UPDATE], &records);
        vec![MAIN]
    }

    fn a_fast_forward_needs_its_own_signatures(history) {
        fast_forward(history, DEVELOPER);
        record(history, "applier", [MAIN, UPDATE], &Texts::new());
        vec![UPDATE]
    }

    fn an_entry_of_a_stranger_does_not_lead_off_the_first_parents(history) {
        let records = fast_forward(history, DEVELOPER);
        let of_main = history.beside.records.remove(0);
        record(history, "stranger", [0, MAIN], &of_main);
        record(history, "stranger", [MAIN, UPDATE], &records);
        vec![TOPIC, UPDATE]
    }

    fn an_entry_of_another_project_does_not_lead_off_the_first_parents(history) {
        let records = fast_forward(history, DEVELOPER);
        let of_main = history.beside.records.remove(0);
        history.add_entry("applier", [0, MAIN], &of_main, |entry| entry.project = label("other"));
        history.record_merge_as("applier", UPDATE - MAIN, &records, |entry| entry.project = label("other"));
        vec![TOPIC, UPDATE]
    }

    fn an_entry_of_a_stranger_does_not_break_a_fast_forward(history) {
        let records = fast_forward(history, DEVELOPER);
        record(history, "stranger", [MAIN, UPDATE], &records);
        vec![]
    }

    fn an_entry_of_a_stranger_does_not_break_a_merge_commit(history) {
        history.enrol_applier();
        let edit = history.scale(PROD);
        let side = history.commit();
        history.put(PROD, history.files.get(PROD).cloned());
        let change = history.propose("prod", &["prod"], &[edit]);
        history.approve(&change, OPERATORS);
        let merge = history.commit_on(&[0, side]);
        record(history, "stranger", [side, merge], &Texts::new());
        vec![]
    }

    fn a_revoked_applier_does_not_lead_around_its_revocation(history) {
        revoke_applier(history);
        let merge = merge_back_to_pinned(history);
        history.record_merge(1, &Texts::new());
        vec![merge]
    }

    fn a_valid_entry_does_not_skip_an_older_recorded_merge(history) {
        record_main(history, DEVELOPER);
        let merge = merge_back_to_pinned(history);
        history.record_merge(1, &Texts::new());
        vec![merge]
    }

    fn a_key_that_only_the_second_parent_knows_does_not_lead_there(history) {
        history.enrol_applier();
        let key = Key::of("stranger").public.to_openssh();
        history.replace("trust.json", &Key::of("applier").public.to_openssh(), &key);
        let side = history.commit();
        // The merge keeps the pinned files, so only a line through `side` has an unsigned edit.
        let merge = history.commit_on(&[0, side]);
        record(history, "stranger", [side, merge], &Texts::new());
        vec![]
    }

    fn a_later_entry_with_the_same_end_does_not_move_the_line(history) {
        let records = fast_forward(history, DEVELOPER);
        record(history, "applier", [MAIN, UPDATE], &records);
        record(history, "applier", [TOPIC, UPDATE], &records);
        vec![]
    }

    fn a_later_entry_does_not_lead_out_of_a_recorded_range(history) {
        // The pull request drops the unsigned merge, so its first parents show only signed edits.
        let records = fast_forward(history, &[]);
        history.commits[UPDATE].files.clear();
        history.write("README.md", "shop\n");
        let last = history.commit();
        record(history, "applier", [MAIN, last], &records);
        record(history, "stranger", [TOPIC, UPDATE], &records);
        vec![MAIN, last]
    }
}
