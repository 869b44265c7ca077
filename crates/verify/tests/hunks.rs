//! Hunks, their places, and replaced values, without Git.

use countersign_core::document::ids::Digest;
use countersign_core::document::source_edit::{SourceContent, SourceEdit, SourceKind, SourceLine};
use countersign_verify::hunks::lines;
use countersign_verify::path_change::{MAX_TEXT_BYTES, find_misfits};
use countersign_verify::place::Places;
use countersign_verify::replaced_values::{is_version, replacements, split_image};

use crate::support::edits::{diff, path_change};
use crate::support::random::Random;

/// An edit with hunks that have no place.
fn edit(hunks: &[&[&str]]) -> SourceEdit {
    let shown = |line: &&str| SourceLine::Shown((*line).to_owned());
    let hunks = hunks.iter().map(|lines| lines.iter().map(shown).collect()).collect();
    SourceEdit { content: SourceContent::Hunks(hunks), ..diff("a", Some(""), Some("")) }
}

fn gives(edits: &[&SourceEdit], before: &str, after: &str) -> bool {
    path_change("a", before, after).is_result_of(edits)
}

#[test]
fn the_place_is_the_section_and_the_enclosing_lines() {
    for (above, hunk, wanted) in [
        ("a:\n  b:\n    c: 1\n  d:\n", "    e: 1\n", &["a:", "  d:"][..]),
        ("a:\n  b: 1\n", "  c: 1\n", &["a:"]),
        ("a:\n  b: 1\n", "c: 1\n", &[]),
        ("a:\n# b\n\n; c\n// d\n", "\n  # e\n  f: 1\n", &["a:"]),
        ("a:\n- b: 1\n- c: 1\r\n", "  d: 1\n", &["a:", "- c: 1"]),
        ("a:\n-\n", " b\n", &["a:", "-"]),
        ("a:\n b:\n - c\n", " - d\n", &["a:", " b:"]),
        ("a {\n\tb {\n", "\t\tc\n", &["a {", "\tb {"]),
        ("[a]\nb = 1\n [[c]] # d\n[e] f\n", "g = 1\n", &[" [[c]] # d"]),
        ("- image: host:5000/a:1@sha256:b # c:d/e\n", "  f: 1\n", &["- image: host:5000/a"]),
        ("  - image: a # b\n", "    f: 1\n", &["  - image: a"]),
    ] {
        let above = lines(above);
        let place = Places::new(&above).of_hunk(above.len(), lines(hunk));
        assert_eq!(Vec::from_iter(place.iter().map(|line| line.text)), wanted, "{above:?}");
    }
}

#[test]
fn a_line_that_was_approved_under_staging_does_not_fit_under_prod() {
    let text =
        |headers: &str, wipe| format!("{headers}  user = web\n  host = db\n  wipe = {wipe}\n");
    let signed = diff("a", Some(&text("[staging]\n", false)), Some(&text("[staging]\n", true)));
    for (headers, fits) in [
        ("[staging]\n", true),
        ("[prod]\n[staging]\n", true),
        ("[prod]\n", false),
        ("[staging]\n[prod]\n", false),
        ("[staging]\nprod:\n", false),
        ("", false),
    ] {
        assert_eq!(
            gives(&[&signed], &text(headers, false), &text(headers, true)),
            fits,
            "{headers}"
        );
    }
}

#[test]
fn a_hidden_line_of_a_place_must_be_the_real_one() {
    let text = |token, size| format!("- token: {token}\n  a: 1\n  size: {size}\n");
    let mut signed = diff("a", Some(&text("x", 1)), Some(&text("x", 2)));
    let SourceContent::PlacedHunks(hunks) = &mut signed.content else { panic!() };
    let sha256 = Digest::of(b"- token: x");
    hunks[0].place = vec![SourceLine::Hidden { start: " - token: ".to_owned(), sha256 }];
    assert!(gives(&[&signed], &text("x", 1), &text("x", 2)));
    assert!(!gives(&[&signed], &text("y", 1), &text("y", 2)));
}

#[test]
fn hunks_fit_exactly_and_in_order() {
    let first: &[&str] = &["-a\n", "+x\n", " b\n"];
    let second: &[&str] = &[" c\n", "+y\n"];
    assert!(gives(&[&edit(&[first, second])], "a\nb\nc\n", "x\nb\nc\ny\n"));
    assert!(!gives(&[&edit(&[second, first])], "a\nb\nc\n", "x\nb\nc\ny\n"));
    assert!(!gives(&[&edit(&[first, &[" b\n"]])], "a\nb\n", "x\nb\nb\n"));
    assert!(!gives(&[&edit(&[first])], "a\r\nb\n", "x\nb\n"));
    assert!(!gives(&[&edit(&[&["+x\n"]])], "a\n", "x\na\n"));
    assert!(!gives(&[&edit(&[&["a\n", "+x\n"]])], "a\n", "a\nx\n"));
    assert!(!gives(&[], "a\n", "a\n"));
    let of_a_link = SourceEdit { before: Some(SourceKind::Symlink), ..edit(&[first]) };
    assert!(!gives(&[&of_a_link], "a\nb\n", "x\nb\n"));
}

#[test]
fn a_signed_line_joins_no_other_and_hides_none() {
    let comment = edit(&[&["+# ", " limit: 1\n"]]);
    let change = path_change("a", "limit: 1\n", "# limit: 1\n");
    assert!(!change.is_result_of(&[&comment]) && !change.remainder_after(&[&comment]).1);
    assert!(!gives(&[&edit(&[&["+a\nb\n"]])], "", "a\nb\n"));
}

#[test]
fn an_edit_by_digests_goes_only_with_whole_edits() {
    let whole = path_change("a", "a\nb\n", "x\ny\n").edit_by_digests();
    assert!(gives(&[&whole, &diff("a", Some("a\nb\n"), Some("x\ny\n"))], "a\nb\n", "x\ny\n"));
    assert!(!gives(&[&whole, &edit(&[&["-a\n", "+x\n"]])], "a\nb\n", "x\ny\n"));
}

#[test]
fn binary_and_large_files_are_no_text() {
    let largest = "a".repeat(4 * 1024 * 1024);
    assert_eq!(largest.len(), MAX_TEXT_BYTES);
    assert!(path_change("a", "", &largest).texts().is_some());
    assert!(path_change("a", "", &(largest + "a")).texts().is_none());
    let binary = path_change("a", "\0", "a");
    assert_eq!(binary.remainder_after(&[]), (binary.clone(), true));
    assert_eq!(binary.remainder_after(&[&edit(&[])]), (binary.clone(), false));
}

#[test]
fn the_search_for_an_order_of_edits_ends() {
    let before: String = (0..30).map(|line| format!("{line}\n")).collect();
    let edits = Vec::from_iter((0..30).map(|line| edit(&[&[&format!("-{line}\n")]])));
    let edits = Vec::from_iter(&edits);
    assert!(gives(&edits, &before, ""));
    assert!(!gives(&edits, &before, "more\n"));
}

#[test]
fn one_stale_edit_is_blamed_alone() {
    let good = edit(&[&["-a\n"]]);
    let stale = edit(&[&["-b\n"]]);
    let fit = |edits: &[&SourceEdit]| gives(edits, "a\n", "");
    assert_eq!(find_misfits(&[(1, &good), (2, &good)], fit), [0; 0]);
    assert_eq!(find_misfits(&[(1, &good), (2, &stale)], fit), [2]);
    assert_eq!(find_misfits(&[(1, &good), (2, &stale), (3, &stale)], fit), [1, 2, 3]);
}

#[test]
fn a_diff_gives_its_own_result_and_no_other() {
    let mut random = Random::new(2);
    let pieces = ["a\n", "b\n", "  a\n", "  b\n", "[a]\n", "- a\n", "\n", "a", "a\r\n"];
    for _ in 0..3_000 {
        let [before, after, other] = [8, 8, 3].map(|most| random.text(&pieces, most));
        let signed = diff("a", Some(&before), Some(&after));
        assert!(gives(&[&signed], &before, &after), "{before:?} {after:?}");
        assert_eq!(gives(&[&signed], &before, &other), other == after, "{before:?} {other:?}");
    }
}

#[test]
fn a_replacement_has_its_line_key_and_position() {
    let after = "a: 1\nb: {\"c\": 3, d=x}\n- y\n";
    let found = replacements("a: 1\nb: {\"c\": 2, d=w}\n- z\n", after).unwrap();
    let found =
        found.iter().map(|word| (word.line, word.key, word.old, &after[word.position.clone()]));
    assert_eq!(Vec::from_iter(found), [(2, "c", "2", "3"), (2, "d", "w", "x"), (3, "", "z", "y")]);
    for other in
        ["a: 1\n\n", "a:  1\n", "b: 1\n", "a: \n", "a: ''\n", "a: b:\n", "a: 1 # b\n", "a: 1"]
    {
        assert_eq!(replacements("a: 1\n", other), None, "{other}");
    }
}

#[test]
fn only_plain_values_keep_the_structure_and_only_some_are_versions() {
    for (old, new, keeps_structure, is_of_version) in [
        ("1.0", "v2_a+b-c", true, true),
        ("v1", "\"123\"", true, true),
        ("\"a:1", "\"a:2", true, true),
        ("a:1'", "a:2'", true, true),
        ("host:1/a:1", "host:1/a:2", true, true),
        ("host:1/a", "host:2/a", true, false),
        ("a:1", "b:1", true, false),
        ("a/b", "a/b:1", true, false),
        ("a:1", "a:-1", true, false),
        ("1", "25%", true, false),
        ("'1'", "'2", false, true),
        ("'1'", "2'", false, true),
        ("'1", "'2'", false, true),
        ("'1'", "'2\"", false, true),
        ("1", "-", false, false),
        ("1", "&a", false, false),
        ("|", "1", false, false),
    ] {
        let found = replacements(old, new).unwrap().remove(0);
        let wanted = (keeps_structure, is_of_version);
        assert_eq!((found.keeps_structure(), found.is_of_version()), wanted, "{old} {new}");
    }
    let digest = format!("sha256:{}", "a".repeat(64));
    assert_eq!(split_image(&format!("a/b@{digest}")), ("a/b", digest.as_str()));
    assert!(is_version(&digest) && is_version(&"a".repeat(128)));
    for text in ["a".repeat(129), format!("{digest}a"), format!("-@{digest}"), "a@b".to_owned()] {
        assert!(!is_version(&text), "{text}");
    }
}

#[test]
fn an_edit_that_fits_first_may_have_to_come_last() {
    let first = diff("list", Some("a\nb\n"), Some("a\nc\n"));
    // It replaces the line that the first edit needs as its context.
    let second = diff("list", Some("a\n"), Some("d\n"));
    assert!(path_change("list", "a\nb\n", "d\nc\n").is_result_of(&[&second, &first]));
}

#[test]
fn any_number_of_plans_may_have_a_copy_of_an_edit() {
    let edit = diff("list", Some("a\n"), Some("b\n"));
    assert!(path_change("list", "a\n", "b\n").is_result_of(&[&edit; 3_000]));
}
