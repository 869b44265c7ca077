//! Model answers and chat exports: the Proposal is extracted in full, or refused with the ambiguous
//! line.

use countersign_change::proposal::Intake;
use countersign_manifest::document::operation::{Action, Operation};
use countersign_manifest::emit;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::{filled, take};

/// A Proposal whose first value has fences of its own, and whose second operation comes after them.
const PROPOSAL: &str = r#"apiVersion: countersign/v1
kind: Proposal
intent: {request: "document the shop", summary: "a readme: for operators"}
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

        Then release it.
- patch:
    resource: {apiVersion: v1, kind: ConfigMap, namespace: shop, name: base}
    merge: {data: {a: c}}
"#;

fn operations(text: impl Into<Vec<u8>>) -> Vec<Operation> {
    take(text, &filled()).unwrap().proposal.operations
}

/// The only problem of a text: its line and message.
fn refusal(text: &str) -> (u32, String) {
    match take(text, &filled()) {
        Ok(Intake { proposal, .. }) => panic!("{text}\nis read as {:?}", proposal.operations),
        Err(error) => {
            let problem = &error.problems[0];
            assert!(!problem.hint.is_empty(), "{problem}");
            (problem.line, problem.message.clone())
        }
    }
}

fn indented(text: &str, by: &str) -> String {
    text.lines().map(|line| format!("{by}{line}\n")).collect()
}

#[test]
fn a_fence_within_a_value_does_not_end_the_proposal() {
    let whole = operations(PROPOSAL);
    assert_eq!(whole.len(), 2);
    let Action::Apply(readme) = &whole[0].action else { panic!() };
    assert!(readme["data"]["README.md"].as_str().unwrap().ends_with("Then release it.\n"));
    for text in [
        format!("Here it is.\n\n```yaml\n{PROPOSAL}```\n"),
        format!("```\n{PROPOSAL}```"),
        format!("~~~~yaml title=\"plan.yaml\"\n{PROPOSAL}~~~~\n"),
        format!(
            "1. The plan:\n\n   ```yaml {{linenos=true}}\n{}   ```\n",
            indented(PROPOSAL, "   ")
        ),
        format!("- ```yaml\n{}  ```\n", indented(PROPOSAL, "  ")),
        format!("You asked for:\n\n> ```yaml\n{}> ```\n", indented(PROPOSAL, "> ")),
        format!("<details>\n<summary>Plan</summary>\n\n```yaml\n{PROPOSAL}```\n\n</details>\n"),
        format!("````markdown\n# Plan\n\n```yaml\n{PROPOSAL}```\n````\n"),
        format!("An example that is never closed:\n```sh\nls\n\n```yaml\n{PROPOSAL}```\n"),
        format!("x\r\n```yaml\r\n{}```\r\n", PROPOSAL.replace('\n', "\r\n")),
        format!("\u{feff}Here it is.\n```yaml\n---\n{PROPOSAL}```\n"),
    ] {
        assert_eq!(operations(text.as_str()), whole, "{text}");
    }
}

#[test]
fn prose_that_looks_like_yaml_does_not_hide_the_proposal() {
    let whole = operations(PROPOSAL);
    for prose in [
        "Resources:\n- ConfigMap shop/base\n",
        "[The runbook](https://example.org/runbook) asks for this:\n",
        "Note: this restarts nothing.\n",
        "kind: a small change\n",
        "apiVersion: countersign/v1 is the only one there is.\n",
        "# Plan\n\n## Why\n",
        "---\n",
        "---\ntitle: Plan\ntags: [shop]\n---\n",
        "* one: 1\n* two: 2\n",
        "{name} is what we call it.\n",
        "| object | change |\n| --- | --- |\n| base | a: c |\n",
        "> On Monday you wrote:\n> apiVersion: v1\n> kind: Pod\n",
        "\"The shop is slow\", you said.\n",
        "**Summary**: patch: one value, delete: nothing\n",
        "Things I would never delete:\n- the database\n",
        "```sh\nkubectl get pods\n```\n",
        "```yaml\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: base, namespace: shop}\n```\n",
        "```\nkind: a block without a name\n```\n",
        "Unbalanced \u{201c}quotes and ``` in a line.\n",
    ] {
        for text in [
            format!("{prose}\n```yaml\n{PROPOSAL}```\n"),
            format!("```yaml\n{PROPOSAL}```\n\n{prose}"),
            format!("{prose}\n```yaml\n{PROPOSAL}```\n\n{prose}"),
        ] {
            assert_eq!(operations(text.as_str()), whole, "{text}");
        }
    }
}

#[test]
fn what_may_be_cut_off_or_meant_otherwise_is_refused_with_its_line() {
    let cut: String = PROPOSAL.lines().take(16).map(|line| format!("{line}\n")).collect();
    let at_the_margin = PROPOSAL.replace("        ```\n", "```\n");
    let alone: String = at_the_margin.lines().take(16).map(|line| format!("{line}\n")).collect();
    let headings = PROPOSAL.replace("        Build:\n", "# Build\n").replace("        ```", "```");
    let short = "apiVersion: countersign/v1\nkind: Proposal\noperations: []\n";
    for (text, line, message) in [
        (format!("x\n```yaml\n{PROPOSAL}"), 2, "never closed"),
        (format!("x\n```yaml\n{cut}"), 2, "never closed"),
        (format!("x\n```yaml\n{cut}```sh\nls\n```\n"), 2, "never closed"),
        (format!("> ```yaml\n{}\nx\n", indented(PROPOSAL, "> ")), 1, "never closed"),
        (format!("```yaml\n{at_the_margin}```\n"), 18, "outside the fence"),
        (format!("```yaml\n{alone}\n        Then release it.\n```\n"), 19, "outside the fence"),
        (format!("```yaml\n{headings}```\n"), 11, "closes before its content"),
        (
            format!("```yaml\n{PROPOSAL}```\nOr, to undo it:\n```yaml\n- delete:\n    apiVersion: v1\n```\n"),
            25,
            "outside the fence",
        ),
        (
            format!("```yaml\n{PROPOSAL}```\n- {{id: x, delete: {{apiVersion: v1, kind: Pod}}}}\n"),
            23,
            "outside the fence",
        ),
        (
            format!("First:\n```yaml\n{short}```\nNo, better:\n```yaml\n{PROPOSAL}```\n"),
            8,
            "2 fenced Proposals, at line 2 and at line 8",
        ),
        (
            format!("Here it is:\n\n{PROPOSAL}"),
            1,
            "does not belong to the document that begins at line 3",
        ),
        (
            format!("{PROPOSAL}\nTell me how it went.\n"),
            22,
            "does not belong to the document that begins at line 1",
        ),
        (
            format!("{PROPOSAL}\n```sh\nls\n```\n"),
            22,
            "does not belong to the document that begins at line 1",
        ),
        (
            format!("apiVersion: v1\nkind: ConfigMap\n\n```yaml\n{PROPOSAL}```\n"),
            4,
            "does not belong to the document that begins at line 1",
        ),
        (
            "Try this:\n```yaml\napiVersion: v1\nkind: Pod\nmetadata: {name: a, namespace: b}\n```\n"
                .to_owned(),
            2,
            "no fenced block of the text is a Proposal; found Pod a at line 2",
        ),
        ("Sorry, I cannot do that.\n".to_owned(), 1, "neither a document nor"),
    ] {
        let (at, said) = refusal(&text);
        assert!(said.contains(message), "{text}\n{said}");
        assert_eq!(at, line, "{text}\n{said}");
    }
}

/// A Proposal within a value is a text: the document around it is what is meant, and its mistakes are
/// reported.
#[test]
fn a_proposal_within_a_value_is_never_the_one_that_is_read() {
    let inner = indented(&format!("Write:\n```yaml\n{PROPOSAL}```\n"), "    ");
    let manifest = |metadata: &str| {
        format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {metadata}\ndata:\n  help: |\n{inner}")
    };
    let read = operations(manifest("{name: help, namespace: shop}"));
    let Action::Apply(object) = &read[0].action else { panic!() };
    assert_eq!((read.len(), &object["metadata"]["name"]), (1, &json!("help")));
    for (metadata, message) in
        [("{name: help, namespace: shop", "not YAML"), ("{name: help}", "namespace")]
    {
        let (line, said) = refusal(&manifest(metadata));
        assert!(said.contains(message) && line > 0, "{line}: {said}");
    }
    let (_, said) =
        refusal(&format!("See:\n```yaml\n{}```\n", manifest("{name: a, namespace: b}")));
    assert!(said.contains("found ConfigMap a at line 2"), "{said}");
}

#[test]
fn what_a_chat_program_does_to_characters_is_undone() {
    let whole = operations(PROPOSAL);
    let mut open = false;
    let curly: String = PROPOSAL
        .chars()
        .map(|c| match c {
            '"' => {
                open = !open;
                if open { '\u{201c}' } else { '\u{201d}' }
            }
            _ => c,
        })
        .collect();
    let spaces = PROPOSAL.replace("  ", " \u{a0}").replace(": {", ":\u{a0}{");
    let unseen = PROPOSAL
        .replace("countersign/", "countersign/\u{200b}")
        .replace("\nkind", "\n\u{feff}kind");
    for text in [curly, spaces, unseen] {
        assert_ne!(text, PROPOSAL);
        for text in [text.clone(), format!("Here:\n```yaml\n{text}```\n")] {
            let intake = take(text.as_str(), &filled()).unwrap();
            assert_eq!(intake.proposal.operations, whole, "{text}");
            let said = intake.notes.last().unwrap();
            assert!(said.contains("the first at line"), "{said}");
        }
    }
    let json = serde_json::to_string(&json!({
        "apiVersion": "countersign/v1", "kind": "Proposal",
        "operations": [{"apply": {
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "b"},
            "data": {"say": "it's, \"so\": {to} speak"},
        }}],
    }));
    let json = json.unwrap();
    assert_eq!(operations(json.replace('"', "\u{201d}")), operations(json));
}

#[test]
fn typographic_characters_that_belong_to_a_text_stay() {
    let data = |lines: &str| {
        format!(
            "apiVersion: countersign/v1\nkind: Proposal\noperations:\n- apply:\n    apiVersion: v1\n    kind: ConfigMap\n    metadata: {{name: a, namespace: b}}\n    data:\n{lines}"
        )
    };
    let lines = "      a: \"\u{201c}quoted\u{201d}\"\n      b: 10\u{a0}000\u{202f}%\n      c: |\n        title: \u{201c}x\u{201d}\n        \u{a0}\u{a0}\u{200b}y\n      d: the \u{201c}d\u{201d}\n      e: \u{e44}\u{200b}\u{e17}\n";
    let Action::Apply(object) = &operations(data(lines))[0].action else { panic!() };
    assert_eq!(
        object["data"],
        json!({
            "a": "\u{201c}quoted\u{201d}",
            "b": "10\u{a0}000\u{202f}%",
            "c": "title: \u{201c}x\u{201d}\n\u{a0}\u{a0}\u{200b}y\n",
            "d": "the \u{201c}d\u{201d}",
            "e": "\u{e44}\u{200b}\u{e17}",
        })
    );
    // A manifest is what `kubectl` reads, unless it cannot be read.
    let manifest = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: b}\ndata: {a: \u{201c}x\u{201d}}\n";
    let Action::Apply(object) = &operations(manifest)[0].action else { panic!() };
    assert_eq!(object["data"]["a"], "\u{201c}x\u{201d}");
    let spaced = manifest.replace(": {", ":\u{a0}{");
    assert_eq!(operations(spaced).len(), 1);
    // Some quotes are plain, so that nobody can tell what the others are.
    let (line, said) = refusal(&data("      a: \"x\"\n      b: \u{201c}y\u{201d}\n"));
    assert!(line == 10 && said.contains("typographic quotes"), "{line}: {said}");
}

/// Texts as they stand in ConfigMaps, annotations and reasons.
fn text() -> impl Strategy<Value = String> {
    let line = prop::sample::select(vec![
        "```",
        "```yaml",
        "~~~",
        "  ```",
        "# Title",
        "",
        "---",
        "...",
        "kind: Proposal",
        "apiVersion: countersign/v1",
        "- delete:",
        "    apiVersion: v1",
        "Note: x",
        "> quoted",
        "|",
        "say \"it\"",
        "it's",
        "\u{201c}so\u{201d}",
        "\ttab",
        "a\u{a0}b",
        "{",
        "- {a: b}",
    ]);
    prop::collection::vec(line, 0..6).prop_map(|lines| lines.join("\n"))
}

fn proposal() -> impl Strategy<Value = Value> {
    let operation = (0..3, "[a-z]{1,8}", text(), text()).prop_map(|(verb, name, value, reason)| {
        let resource = json!({"apiVersion": "v1", "kind": "ConfigMap", "namespace": "s", "name": name});
        let mut operation = match verb {
            0 => json!({"apply": {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "s"}, "data": {"a": value, "b": "c"}}}),
            1 => json!({"patch": {"resource": resource, "merge": {"data": {"a": value}}}}),
            _ => json!({"delete": resource}),
        };
        operation["reason"] = reason.into();
        operation
    });
    prop::collection::vec(operation, 1..4).prop_map(|operations| {
        json!({"apiVersion": "countersign/v1", "kind": "Proposal", "operations": operations})
    })
}

/// What models write around a block.
fn prose() -> impl Strategy<Value = String> {
    let part = prop::sample::select(vec![
        "Here is the plan.\n",
        "Resources:\n- one\n",
        "\n",
        "---\n",
        "## Why\n",
        "Note: careful\n",
        "```sh\nls\n```\n",
        "```\nls\n```\n",
        "```sh\nls\n",
        "> quoted\n",
        "1. First\n",
        "- delete: the pod\n",
        "[a](b)\n",
        "~~~\nx\n~~~\n",
        "```yaml\napiVersion: v1\nkind: Pod\n```\n",
        "kind: Pod\n",
        "```\n",
        "{a}\n",
    ]);
    prop::collection::vec(part, 0..4).prop_map(|parts| parts.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn a_wrapped_proposal_is_the_same_or_refused(
        document in proposal(),
        before in prose(),
        after in prose(),
        fence in prop::sample::select(vec!["```", "````", "~~~", "```yaml", "~~~~ yaml"]),
        margin in prop::sample::select(vec!["", "", "  ", "> ", "    "]),
        as_json in any::<bool>(),
        cut in 0..12_usize,
    ) {
        let body = match as_json {
            true => serde_json::to_string_pretty(&document).unwrap() + "\n",
            false => emit::document(&document),
        };
        let bare = take(body.as_str(), &filled());
        let close = fence.trim_end_matches(|c| c != '`' && c != '~');
        let block = indented(&format!("{fence}\n{body}{close}\n"), margin);
        let text = format!("{before}{block}{after}");
        match (&bare, take(text.as_str(), &filled())) {
            (Ok(bare), Ok(wrapped)) => {
                prop_assert_eq!(&bare.proposal, &wrapped.proposal, "{}", text);
            }
            (Err(_), Ok(wrapped)) => prop_assert!(false, "{text}\nis {wrapped:?}"),
            (_, Err(_)) => {}
        }
        // An answer that stops within the block.
        if cut > 0 {
            let lines = block.lines().count().saturating_sub(cut).max(1);
            let cut: String = block.lines().take(lines).map(|line| format!("{line}\n")).collect();
            let text = format!("{before}{cut}");
            if let (Ok(bare), Ok(read)) = (&bare, take(text.as_str(), &filled())) {
                prop_assert_eq!(&bare.proposal, &read.proposal, "{}", text);
            }
        }
    }
}
