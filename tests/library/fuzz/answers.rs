//! The fenced blocks of a chat text.

use countersign_change::proposal::read;
use countersign_change::proposal::{Defaults, Source};
use countersign_project::config::Limits;
use countersign_snippets::{Answer, Change};

use super::{Target, fuzz};
use crate::support::trust::label;

const WORDS: &[&str] = &[
    "\n",
    "\n\n",
    "```",
    "```yaml\n",
    "````",
    "~~~",
    "~~~text\n",
    "> ",
    "- ",
    "1. ",
    "    ",
    "\t",
    "`x`",
    "Here it is:\n",
    "# Title\n",
    "***",
    "<pre>",
    "\r\n",
    "\u{e9}",
    "```json\n{}\n```\n",
    "```\n```\n",
];

const PROPOSAL: &str = "\
apiVersion: countersign/v1
kind: Proposal
intent: {request: more, summary: less}
operations:
- apply:
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: readme, namespace: shop}
    data:
      README.md: |
        Build:

        ```
        make
        ```
- delete: {apiVersion: v1, kind: ConfigMap, namespace: shop, name: old}
";

/// Whatever is said around a Proposal: it is read whole, or the answer is refused.
#[test]
fn a_proposal_in_prose_is_read_whole_or_not_at_all() {
    fuzz(&fenced_block());
}

pub(crate) fn fenced_block() -> Target {
    let defaults = Defaults {
        name: Some(label("n")),
        environment: Some(label("prod")),
        target: Some(label("manifests")),
        ..crate::support::proposal::defaults("shop")
    };
    let taken = move |text: String| {
        let source = Source { name: "answer.md".to_owned(), bytes: text.into_bytes() };
        read(&[source], &defaults, &Limits::default()).ok().map(|read| read.proposal.operations)
    };
    let whole = taken(PROPOSAL.to_owned()).unwrap();
    assert_eq!(whole.len(), 2);
    let seeds = [
        "Sure.\n\n\u{1}\nThat is all.\n",
        "> quoted\n\n\u{1}",
        "1. First:\n\n\u{1}\n```\nx\n```\n",
    ];
    let seeds = seeds.map(|seed| seed.as_bytes().to_vec()).to_vec();
    Target::new(seeds, WORDS, 200, move |input, _| {
        let Ok(prose) = std::str::from_utf8(input) else { return false };
        // The place of the Proposal; without it there is nothing to be read.
        let Some((above, below)) = prose.split_once('\u{1}') else { return false };
        let below = below.replace('\u{1}', "");
        let line = if above.is_empty() || above.ends_with('\n') { "" } else { "\n" };
        let read = taken(format!("{above}{line}```yaml\n{PROPOSAL}```\n{below}"));
        if let Some(operations) = &read {
            assert_eq!(*operations, whole);
        }
        read.is_some()
    })
}

const STEP_WORDS: &[&str] = &[
    "\n",
    "```",
    "```diff\n",
    "```sh\n",
    "@@ -1 +1 @@\n",
    "--- a\n",
    "+++ b\n",
    "$(",
    ")",
    "'",
    "\"",
    "<<A\n",
    " | ",
    " -",
    " --",
    "=",
    "[1]",
    "{",
    "\\",
    "<think>",
    "\u{e9}",
];

#[test]
fn no_diff_or_command_makes_the_reader_panic() {
    fuzz(&answer_steps());
}

pub(crate) fn answer_steps() -> Target {
    let seeds = [
        "```diff\n--- a/a.yaml\n+++ b/a.yaml\n@@ -1,2 +1,2 @@\n a:\n-  b: 1\n+  b: 2\n```\n",
        "a.yaml\n<<<<<<< SEARCH\n  b: 1\n=======\n  b: 2\n>>>>>>> REPLACE\n",
        "Run:\n\n```sh\nkubectl -nshop set env deploy/a A=1 B-\nkubectl apply -f - <<A\na: 1\nA\n```\n",
        "helm upgrade a ./a --set 'a.b[1]={c,d}' --set-json e=[1]\n",
        r#"{"commands": [{"args": ["kubectl", "delete", "cm", "a"]}]}"#,
    ];
    let seeds = seeds.map(|seed| seed.as_bytes().to_vec()).to_vec();
    Target::new(seeds, STEP_WORDS, 1_000, |input, _| {
        let source = Source { name: "answer.md".to_owned(), bytes: input.to_vec() };
        let Ok(Some(answer)) = Answer::read(&source, &Limits::default()) else { return false };
        for step in &answer.steps {
            if let Change::Diff(diff) = &step.change {
                let _may_not_fit = diff.apply("a:\n  b: 1\n");
            }
        }
        true
    })
}
