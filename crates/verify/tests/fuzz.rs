//! Feeds the parsers mutations of valid inputs. None may panic, and what one accepts must hold up.

use countersign_verify::approval::{ApprovalFile, authenticate};
use countersign_verify::change::Change;
use countersign_verify::document::Document;
use countersign_verify::git::decode_path;
use countersign_verify::path_change::PathChange;
use countersign_verify::patterns::Patterns;
use countersign_verify::records::is_harmless;
use countersign_verify::replaced_values::replacements;
use countersign_verify::rules::{Settings, environments_concerned};
use countersign_verify::standing::SignedTerms;

use crate::documents::{approvals_of, bytes_of};
use crate::rules::rules;
use crate::support::edits::path_change;
use crate::support::history::{History, MANIFEST, PROD, SETTINGS};
use crate::support::people::{SshKey, label, trust};
use crate::support::random::Random;

const TRIES: usize = 4_000;
const PIECES: [&str; 24] = [
    "{", "}", "[", "]", "\"", "'", ",", ":", "=", "#", "*", "**/", "!", "\\", "\n", "\r", " ", "-",
    "+", "é", "\0", "null", "1e999", "@",
];

/// Calls `accepts` with mutations of `valid`, and goes on from those that it accepts. Returns how many
/// those were.
fn fuzz(valid: &[u8], accepts: impl Fn(&[u8]) -> bool) -> usize {
    assert!(accepts(valid));
    let mut random = Random::new(valid.len());
    let mut accepted = vec![valid.to_vec()];
    for _ in 0..TRIES {
        let mut input = random.pick(&accepted);
        for _ in 0..=random.below(2) {
            let start = random.below(input.len());
            let end = input.len().min(start + random.below(3) * random.below(6));
            let piece = match random.below(4) {
                0 => Vec::new(),
                1 => vec![random.below(256) as u8],
                2 => input
                    .iter()
                    .copied()
                    .skip(random.below(input.len()))
                    .take(random.below(20))
                    .collect(),
                _ => random.pick(&PIECES).into(),
            };
            input.splice(start..end, piece);
        }
        if input != valid && accepts(&input) {
            accepted.push(input);
        }
    }
    accepted.len() - 1
}

#[test]
fn changes_have_one_encoding_and_their_diffs_one_result() {
    let mut history = History::new();
    let edit = history.scale(PROD);
    let [record, _] = history.propose_with_plan("web", &[edit]);
    let scaled = path_change(PROD, MANIFEST, history.text(PROD).unwrap());
    let other = path_change(PROD, MANIFEST, &MANIFEST.replace("1Gi", "2Gi"));
    let accepted = fuzz(bytes_of(&history, &record), |bytes| {
        let Ok(change) = Change::parse(bytes) else { return false };
        assert_eq!(Change::new(change.content().clone()).unwrap().bytes(), bytes);
        let edits = Vec::from_iter(change.edits_of(PROD));
        assert!(!other.is_result_of(&edits));
        let (PathChange { before, after, .. }, all_fit) = scaled.remainder_after(&edits);
        assert_eq!(scaled.is_result_of(&edits), all_fit && before == after);
        true
    });
    assert!(accepted > 100);
}

#[test]
fn plans_terms_and_settings_are_read_without_a_panic() {
    let rules = rules(SETTINGS);
    let mut history = History::new();
    let edit = history.scale(PROD);
    let plan = history.plan("web", "outage", &[edit]);
    fuzz(bytes_of(&history, &plan), |bytes| {
        let mut file = path_change("", "", "").after.unwrap();
        file.bytes = bytes.to_vec();
        if is_harmless("plan.json", &file) {
            assert!(bytes.trim_ascii_start().starts_with(b"{"));
        }
        Document::of_plan("web", bytes, None, &[], &rules).is_ok()
    });
    let terms = history.propose_terms(|_| {});
    fuzz(bytes_of(&history, &terms), |bytes| {
        let opened = SignedTerms::open("images", bytes, &[], &label("shop"), &rules.root, None);
        opened.inspect(|terms| assert!(terms.check(&rules.root, &[], None).is_err())).is_ok()
    });
    fuzz(SETTINGS.as_bytes(), |bytes| Settings::parse(&String::from_utf8_lossy(bytes)).is_ok());
    let before = trust().to_string();
    fuzz(before.as_bytes(), |bytes| {
        let texts = [before.as_str(), &String::from_utf8_lossy(bytes)];
        !environments_concerned(&rules.root, Some(texts)).is_empty()
            || panic!("nobody is concerned")
    });
}

#[test]
fn no_mutation_of_an_envelope_or_of_a_signed_statement_counts() {
    let key = SshKey { owner: "alice", is_p256: false, device_flags: None };
    let root = rules(SETTINGS).root;
    let mut history = History::new();
    let plan = history.plan("web", "none", &[]);
    history.approve_by_ssh(&plan, key);
    history.approve(&plan, &["bob"]);
    for file in approvals_of(&history, &plan) {
        let accepted = fuzz(&file.bytes, |bytes| {
            authenticate(
                &ApprovalFile { bytes: bytes.to_vec(), ..file.clone() },
                plan.digest,
                &root,
            )
            .is_ok()
        });
        assert_eq!(accepted, 0);
    }
}

#[test]
fn patterns_are_read_and_matched_without_a_panic() {
    fuzz(br"!/a/**/{b,c[!d-f]}*.\?/", |bytes| {
        let text = String::from_utf8_lossy(bytes).into_owned();
        Patterns::try_from(vec![text.clone()]).map(|patterns| patterns.matches(&text, true)).is_ok()
    });
}

#[test]
fn undoing_the_replacements_gives_the_old_text() {
    let before = "image: \"a/b:1\" # c\r\nargs: [--d=e, {f: 1}]\n";
    let accepted = fuzz(before.as_bytes(), |bytes| {
        let after = String::from_utf8_lossy(bytes);
        let Some(found) = replacements(before, &after) else { return false };
        let mut undone = after.to_string();
        for replacement in found.iter().rev() {
            undone.replace_range(replacement.position.clone(), replacement.old);
            if replacement.is_of_version() && replacement.keeps_structure() {
                assert!(replacement.new.is_ascii());
            }
        }
        assert_eq!(undone, before);
        true
    });
    assert!(accepted > 100);
}

#[test]
fn different_paths_have_different_texts() {
    let bytes = [b'f', b'/', 0xc3, 0xa9, 0xff];
    let mut paths = vec![Vec::new()];
    for shorter in 0..156 {
        paths.extend(bytes.map(|byte| [&paths[shorter][..], &[byte]].concat()));
    }
    let texts: std::collections::BTreeSet<String> =
        paths.iter().map(|path| decode_path(path)).collect();
    assert_eq!(texts.len(), paths.len());
}
