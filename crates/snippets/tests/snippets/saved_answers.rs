//! An answer has the same steps, however it was copied and saved.

use countersign_change::proposal::Source;
use countersign_project::config::Limits;
use countersign_snippets::{Answer, Change};

const ANSWER: &str = r#"Leave `a.yaml` alone. The limit is in `b.yaml`.

Put this into `c.yaml`:

```yaml
limits:
  cpu: 1
```

If it is slow, look at the logs.

```sh
kubectl scale deploy web \
  --replicas 5
```

To roll back:

```diff
-cpu: 1
+cpu: 2
```
"#;

fn steps(text: &str) -> Vec<String> {
    let source = Source { name: "in.yaml".to_owned(), bytes: text.into() };
    let answer = Answer::read(&source, &Limits::default()).unwrap().unwrap();
    let describe = |change: &Change| match change {
        Change::Snippet(snippet) => format!("{:?} {}", snippet.location.mentioned, snippet.text),
        Change::Diff(diff) => format!("{:?}", diff.apply("cpu: 1\n")),
        other => format!("{other:?}"),
    };
    let steps = answer.steps.iter();
    steps
        .map(|step| format!("{:?} {}", step.hedge.map(|hedge| hedge.doubt), describe(&step.change)))
        .collect()
}

/// The answer with a prefix before each line of its blocks.
fn with_blocks_behind(prefix: &str) -> String {
    let mut is_inside = false;
    let mut text = String::new();
    for line in ANSWER.lines() {
        let is_fence = line.starts_with("```");
        is_inside ^= is_fence;
        text.extend([if is_inside || is_fence { prefix } else { "" }, line, "\n"]);
    }
    text
}

#[test]
fn the_way_of_saving_changes_no_step() {
    let expected = steps(ANSWER);
    assert_eq!(expected.len(), 3);
    for saved in [
        ANSWER.replace('\n', "\r\n"),
        format!("\u{feff}{ANSWER}"),
        ANSWER.trim_end().to_owned(),
        ANSWER.replace("\n\n", "\n \n"),
        ANSWER.replace("```", "~~~"),
        ANSWER.replace("  ", "\u{a0} "),
        ANSWER.replace("kubectl", "$ kubectl"),
        ANSWER.replace("kubectl", "% kubectl").replace("  --replicas", "> --replicas"),
        ANSWER.replace("```sh", "```").replace("```diff", "```"),
        format!("````markdown\n{ANSWER}````\n"),
        with_blocks_behind("   "),
        with_blocks_behind("\t"),
        with_blocks_behind("> "),
        with_blocks_behind(">   "),
    ] {
        assert_eq!(steps(&saved), expected, "{saved}");
    }
}
