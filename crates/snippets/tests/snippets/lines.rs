//! Snippets of files without a known structure.

use countersign_snippets::Wording;
use countersign_snippets::edit::lines;

use super::rivals;

const FILE: &str = "user www;\nworkers 2;\nserver {\n  listen 80;\n  gzip on;\n  allow 10.0.0.0/8;\n  root /srv;\n}\npid /run/pid;\nlog off;\nlimit 5;\n";

fn texts(snippet: &str) -> Vec<String> {
    let readings = lines::read(FILE, snippet, &Wording::default()).unwrap().readings;
    rivals(&readings).iter().map(|reading| reading.text.clone()).collect()
}

#[test]
fn a_directive_is_changed_or_repeated() {
    let (old, new) = ("  allow 10.0.0.0/8;\n", "  allow 192.0.2.0/24;\n");
    assert_eq!(texts(new), [FILE.replace(old, new), FILE.replace(old, &format!("{old}{new}"))]);
}

#[test]
fn skipped_lines_stay_or_go_unless_a_mark_stands_for_them() {
    let kept = FILE.replace("/srv;\n", "/srv;\n  index a;\n");
    let removed = kept.replace("  gzip on;\n  allow 10.0.0.0/8;\n", "");
    assert_eq!(texts("  listen 80;\n  root /srv;\n  index a;\n"), [kept.clone(), removed]);
    assert_eq!(texts("  listen 80;\n  # ...\n  root /srv;\n  index a;\n"), [kept]);
}

#[test]
fn a_line_that_only_the_old_version_has_is_asked_about() {
    let file = "a: {{ .A }}\nb: 1\nc: 2\nd: 3\ne: 4\nf: 5\ng: 6\n";
    let mut wording = Wording::default();
    let old = lines::read(file, "b: 1\n# ...\nd: 3\ne: 4\n", &wording).unwrap();
    let new = "b: 7\n# ...\nd: 3\n";
    assert!(super::unasked(&lines::read(file, new, &wording).unwrap().readings, file).is_some());

    wording.shown_earlier.extend(old.shown_unchanged(file).iter().cloned());
    let readings = lines::read(file, new, &wording).unwrap().readings;
    assert!(super::unasked(&readings, file).is_none());
    assert_eq!(readings.last().unwrap().text, "a: {{ .A }}\nb: 7\nc: 2\nd: 3\nf: 5\ng: 6\n");
}
