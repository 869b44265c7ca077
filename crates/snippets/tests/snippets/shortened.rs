//! Marks in place of a value, and inside a text.

use countersign_snippets::Wording;
use countersign_snippets::edit::{Reading, yaml};

use super::{rivals, unasked};

const SETTINGS: &str = "\
data:
  rules: none
  server.yml: |-
    global:
      interval: 5s
      timeout: 2s
    jobs:
      - name: web
  server.env: |
    A=1
    B=2
    C=3
";

fn read(file: &str, snippet: &str) -> Vec<Reading> {
    yaml::read("values.yaml", file, snippet, &Wording::default()).unwrap().readings
}

#[test]
fn a_mark_inside_a_text_stands_for_its_other_lines() {
    let snippet = "data:\n  # rules unchanged\n  server.yml: |-\n    global:\n      interval: 30s\n      timeout: 2s\n    # ...\n";
    let readings = read(SETTINGS, snippet);
    assert_eq!(unasked(&readings, SETTINGS).unwrap().text, SETTINGS.replace("5s", "30s"));

    let readings =
        read(SETTINGS, "data:\n  # ...\n  server.env: |\n    # ...\n    B=4\n    # ...\n");
    assert_eq!(unasked(&readings, SETTINGS).unwrap().text, SETTINGS.replace("B=2", "B=4"));
}

#[test]
fn what_a_text_leaves_out_without_a_mark_is_asked_about() {
    let snippet = "data:\n  # ...\n  server.yml: |-\n    global:\n      interval: 30s\n    # ...\n";
    let readings = read(SETTINGS, snippet);
    let texts: Vec<&str> = rivals(&readings).iter().map(|one| one.text.as_str()).collect();
    let kept = SETTINGS.replace("5s", "30s");
    assert_eq!(texts, [kept.clone(), kept.replace("      timeout: 2s\n", "")]);
}

#[test]
fn an_item_with_a_mark_for_a_value_is_a_version_of_an_old_one() {
    let file =
        "notes:\n  a: one\n  b: two\nrules:\n  - host: old.example\n    http:\n      port: 80\n";
    let snippet = "notes:\n  a: one\nrules:\n  - host: new.example\n    http:\n      # as it was\n";
    let readings = read(file, snippet);
    assert!(unasked(&readings, file).is_none());
    assert!(readings.iter().all(|one| one.text.contains("port: 80") && !one.text.contains("null")));
    let both = readings.iter().find(|one| !one.text.contains("two")).unwrap();
    assert_eq!(both.changed, ["rules[0]"]);
    assert_eq!(both.removed, ["notes.b"]);
}

#[test]
fn a_text_inside_a_text_is_not_filled() {
    let nested = |levels: usize, inner: &str| {
        (0..levels).fold(inner.to_owned(), |text, _| {
            text.lines().fold("a: |\n".to_owned(), |outer, line| format!("{outer}  {line}\n"))
        })
    };
    for (levels, is_filled) in [(1, true), (2, false), (30, false)] {
        let [file, snippet] =
            ["b: 1\nc: 2\nd: 3\n", "b: 4\n# ...\n"].map(|one| nested(levels, one));
        let fit = yaml::read("values.yaml", &file, &snippet, &Wording::default());
        assert_eq!(fit.is_ok(), is_filled, "{levels}");
    }
}
