//! Fast-forwards to a pull request that has merged the branch, and which entries the line follows.

use crate::support::beside::Texts;
use crate::support::git::TestRepository;
use crate::support::history::{History, PROD, STAGING};
use crate::support::people::{DEVELOPER, OPERATORS, label};

/// Where the branch is before the fast-forward.
const MAIN: usize = 1;
/// The edit of the pull request, on top of the pinned commit.
const TOPIC: usize = 2;
/// Merges the branch into the pull request.
const UPDATE: usize = 3;

/// Records `MAIN` with the approvals of some people. Returns the records of the pull request.
fn fast_forward(history: &mut History, approvers_of_main: &[&str]) -> Texts {
    history.enrol_applier();
    let edit = history.scale(STAGING);
    let change = history.propose("staging", &["staging"], &[edit]);
    history.approve(&change, approvers_of_main);
    let records = history.take_records();
    history.commit();
    history.record_merge(1, &records);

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

scenarios! {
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
        record(history, "stranger", [MAIN, UPDATE], &records);
        history.must_stop = true;
        vec![]
    }

    fn an_entry_of_another_project_does_not_lead_off_the_first_parents(history) {
        let records = fast_forward(history, DEVELOPER);
        history.record_merge_as("applier", UPDATE - MAIN, &records, |entry| entry.project = label("other"));
        history.must_stop = true;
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
