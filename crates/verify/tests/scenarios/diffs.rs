//! Whether signed diffs give the merged files.

use countersign_core::document::ids::Digest;
use countersign_core::document::source_edit::{SourceContent, SourceEdit, SourceKind, SourceLine};

use crate::support::edits::{diff, path_change};
use crate::support::history::{File, History, MANIFEST, PROD, STAGING};
use crate::support::people::{DEVELOPER, OPERATORS};

/// Signs the edit of `wipe` below one header, and merges it below another.
fn merge_below(history: &mut History, signed: &str, real: &str) -> usize {
    let text = |header: &str, wipe: bool| format!("{header}\n  a = 1\n  b = 1\n  wipe = {wipe}\n");
    history.write("prod/db.conf", &text(real, false));
    history.pin();
    history.write("prod/db.conf", &text(real, true));
    let edit = diff("prod/db.conf", Some(&text(signed, false)), Some(&text(signed, true)));
    history.merge(&["prod"], &[edit], OPERATORS)
}

/// Adds a password, and signs its line by a digest.
fn merge_hidden(history: &mut History, start: &str, signed: &str) -> usize {
    let mut edit = history.write("prod/secret.env", "password=one\n");
    let SourceContent::PlacedHunks(hunks) = &mut edit.content else { panic!() };
    let sha256 = Digest::of(signed.as_bytes());
    hunks[0].lines = vec![SourceLine::Hidden { start: start.to_owned(), sha256 }];
    history.merge(&["prod"], &[edit], OPERATORS)
}

fn put_kind(history: &mut History, path: &str, kind: SourceKind, text: &str) {
    history.put(path, Some(File { kind, text: text.to_owned() }));
}

scenarios! {
    fn files_are_added_and_deleted(history) {
        let added = history.write("prod/db.yaml", "kind: Service");
        history.put(PROD, None);
        history.merge(&["prod"], &[added, diff(PROD, Some(MANIFEST), None)], OPERATORS);
        vec![]
    }

    fn another_value_is_not_signed(history) {
        let edit = history.scale(PROD);
        history.replace(PROD, "replicas: 3", "replicas: 30");
        vec![history.merge(&["prod"], &[edit], OPERATORS)]
    }

    fn another_line_is_not_signed(history) {
        let edit = history.scale(PROD);
        history.replace(PROD, "debug: false", "debug: true");
        vec![history.merge(&["prod"], &[edit], OPERATORS)]
    }

    fn another_file_is_not_signed(history) {
        let edit = history.scale(PROD);
        history.write("prod/more.yaml", "a: 1\n");
        vec![history.merge(&["prod"], &[edit], OPERATORS)]
    }

    fn another_mode_is_not_signed(history) {
        let edit = history.write("prod/link", "web.yaml");
        put_kind(history, "prod/link", SourceKind::Symlink, "web.yaml");
        vec![history.merge(&["prod"], &[edit], OPERATORS)]
    }

    fn modes_links_and_submodules_are_signed(history) {
        let commit = "1".repeat(40);
        let kinds = [
            ("prod/link", SourceKind::Symlink, "web.yaml"),
            ("prod/run", SourceKind::Executable, "true\n"),
            ("prod/vendor", SourceKind::Submodule, &commit),
        ];
        let edits = kinds.map(|(path, kind, text)| {
            put_kind(history, path, kind, text);
            SourceEdit { after: Some(kind), ..diff(path, None, Some(text)) }
        });
        history.merge(&["prod"], &edits, OPERATORS);
        vec![]
    }

    fn a_binary_file_is_signed_by_its_digests(history) {
        history.write("prod/blob", "\0a");
        history.pin();
        history.write("prod/blob", "\0b");
        history.merge(&["prod"], &[path_change("prod/blob", "\0a", "\0b").edit_by_digests()], OPERATORS);
        history.write("prod/blob", "\0c");
        let from_another = path_change("prod/blob", "\0a", "\0c").edit_by_digests();
        vec![history.merge(&["prod"], &[from_another], OPERATORS)]
    }

    fn a_hunk_survives_an_edit_elsewhere(history) {
        let edit = diff(PROD, Some(MANIFEST), Some(&MANIFEST.replace("1Gi", "2Gi")));
        let other = history.scale(PROD);
        history.merge(&["prod"], &[other], OPERATORS);
        history.replace(PROD, "1Gi", "2Gi");
        history.merge(&["prod"], &[edit], OPERATORS);
        vec![]
    }

    fn a_hunk_that_fits_twice_fits_nowhere(history) {
        history.write(PROD, &MANIFEST.repeat(2));
        history.pin();
        history.replace(PROD, "paused: false", "paused: true");
        let edit = diff(PROD, Some(MANIFEST), Some(&MANIFEST.replace("paused: false", "paused: true")));
        vec![history.merge(&["prod"], &[edit], OPERATORS)]
    }

    fn a_hunk_fits_at_its_place(history) {
        let header = "[prod] # live\nouter:\n- image: web:1\n # a comment\n";
        merge_below(history, header, &header.replace("web:1", "web:2"));
        vec![]
    }

    fn a_hunk_does_not_fit_in_another_section(history) {
        vec![merge_below(history, "[staging]", "[prod]")]
    }

    fn a_byte_order_mark_hides_no_section(history) {
        vec![merge_below(history, "\u{feff}[staging]\nuser = web", "\u{feff}[prod]\nuser = web")]
    }

    fn a_hunk_does_not_fit_below_another_key(history) {
        vec![merge_below(history, "staging:\n- name: db", "prod:\n- name: db")]
    }

    fn a_hidden_line_is_signed_by_its_digest(history) {
        merge_hidden(history, "+password=", "password=one\n");
        vec![]
    }

    fn a_hidden_line_stands_for_no_other(history) {
        vec![merge_hidden(history, "+password=", "password=two\n")]
    }

    fn a_hidden_line_begins_as_it_is_shown(history) {
        vec![merge_hidden(history, "+# a comment", "password=one\n")]
    }

    fn a_queue_merges_changes_of_one_file_in_any_order(history) {
        let first = history.scale(PROD);
        let second = history.replace(PROD, "replicas: 3", "replicas: 4");
        let third = history.replace(PROD, "1Gi", "2Gi");
        for (name, edit) in [("c", &first), ("b", &second), ("a", &third), ("copy", &third)] {
            let change = history.propose(name, &["prod"], std::slice::from_ref(edit));
            history.approve(&change, OPERATORS);
        }
        history.commit();
        vec![]
    }

    fn a_change_that_was_left_over_harms_no_other(history) {
        let stale = diff(PROD, Some(MANIFEST), Some(&MANIFEST.replace("1Gi", "2Gi")));
        let change = history.propose("stale", &["prod"], &[stale]);
        history.approve(&change, OPERATORS);
        let edit = history.scale(PROD);
        history.merge(&["prod"], &[edit], OPERATORS);
        vec![]
    }

    fn a_part_of_a_change_is_not_signed(history) {
        let edits = [history.scale(STAGING), diff(PROD, Some(MANIFEST), None)];
        vec![history.merge(&["prod", "staging"], &edits, DEVELOPER)]
    }

    fn a_part_of_a_change_is_not_signed_through_its_plan(history) {
        let edits = [history.scale(PROD), diff("prod/backup.yaml", None, Some("a: 1\n"))];
        let [change, _] = history.propose_with_plan("web", &edits);
        history.approve(&change, OPERATORS);
        vec![history.commit()]
    }

    fn another_change_does_not_stand_in_for_a_part(history) {
        let edits = [history.scale(PROD), diff("prod/backup.yaml", None, Some("a: 1\n"))];
        let [change, _] = history.propose_with_plan("web", &edits);
        history.approve(&change, OPERATORS);
        let other = history.write("prod/backup.yaml", "b: 1\n");
        let change = history.propose("x", &["prod"], &[other]);
        history.approve(&change, OPERATORS);
        vec![history.commit()]
    }

    fn a_change_is_not_signed_without_its_edit_of_the_rules(history) {
        let edits = [history.scale(PROD), diff("policies/limit.rego", None, Some("package a\n"))];
        vec![history.merge(&["prod"], &edits, OPERATORS)]
    }

    fn the_diff_of_a_file_that_is_not_deployed_need_not_fit(history) {
        let edits = [history.scale(PROD), diff("README.md", None, Some("Signed.\n"))];
        history.merge(&["prod"], &edits, OPERATORS);
        vec![]
    }

    fn records_may_have_crlf(history) {
        let edit = history.scale(PROD);
        let change = history.propose("scale", &["prod"], &[edit]);
        history.approve(&change, OPERATORS);
        for (path, file) in history.remove_all("plans/") {
            history.put_text(&path, &file.text.replace('\n', "\r\n"));
        }
        history.commit();
        vec![]
    }
}
