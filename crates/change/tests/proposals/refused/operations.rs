//! Invalid operations and proposals, and size limits.

use countersign_change::proposal::MAX_PROBLEMS;
use countersign_change::proposal::read;
use countersign_project::config::Limits;

use super::super::{defaults, filled, problems, proposal, source, take};
use super::{CONFIGMAP, Case, check, op, raw};

#[test]
fn unknown_members_get_the_nearest_known_one() {
    for (text, name, hint) in [
        (
            proposal(&format!("- {CONFIGMAP}\n")) + "enviroment: prod\n",
            "enviroment",
            "did you mean `environment`?",
        ),
        (
            proposal(&format!("- {CONFIGMAP}\n")) + "context: prod\n",
            "context",
            "only countersign.toml can set this",
        ),
        (
            proposal(&format!("- {CONFIGMAP}\n")) + "profile: prod\n",
            "profile",
            "only countersign.toml can set this",
        ),
        (
            proposal(&format!("- {CONFIGMAP}\n")) + "requestedBy: bob\n",
            "requestedBy",
            "`--requested-by` says who asked",
        ),
        (
            proposal(&format!("- {CONFIGMAP}\n")) + "planner: bob\n",
            "planner",
            "the signing key determines the planner",
        ),
        (
            proposal(&format!("- {CONFIGMAP}\n  role: admin\n")),
            "role",
            "only countersign.toml can set this",
        ),
        (
            proposal(&format!("- {CONFIGMAP}\n  dependson: []\n")),
            "dependson",
            "did you mean `dependsOn`?",
        ),
        (proposal("- aply: {}\n"), "aply", "did you mean `apply`?"),
        (
            proposal("- verb: apply\n"),
            "verb",
            "write the verb itself: `apply:`, `patch:`, `delete:`, `stack:` or `module:`",
        ),
        (
            proposal("- stack: {name: a, template: null, roleArn: x}\n"),
            "roleArn",
            "only countersign.toml can set this",
        ),
        (
            proposal("- delete: {apiVersion: v1, kind: Pod, metadata: {}}\n"),
            "metadata",
            "write `namespace` and `name` without `metadata`",
        ),
    ] {
        let found = problems(text.as_str());
        let wanted = format!("unknown member {name:?}");
        let hit = found.iter().any(|l| l.message == wanted && l.hint == hint);
        assert!(hit, "{text} gets {found:#?}");
    }
}

#[test]
fn an_operation_does_one_thing_and_has_one_name() {
    let two = |a: &str, b: &str| {
        format!(
            "- {CONFIGMAP}\n  {a}\n- apply: {{apiVersion: v1, kind: ConfigMap, metadata: {{name: b, namespace: shop}}}}\n  {b}\n"
        )
    };
    check(&[
        op("- reason: x\n", "an operation without a verb", (4, 3), "/operations/0"),
        op(
            &format!(
                "- {CONFIGMAP}\n  delete: {{apiVersion: v1, kind: Pod, namespace: a, name: b}}\n"
            ),
            "two verbs in one operation: apply and delete",
            (5, 3),
            "/operations/0/delete",
        ),
        op(&two("id: a", "id: a"), "id a appears twice", (7, 7), "/operations/1/id"),
        op(&two("id: op-2", "reason: x"), "id op-2 appears twice", (6, 3), "/operations/1"),
        op(&two("id: A_B", "id: b"), "is not a DNS label", (5, 7), "/operations/0/id"),
        op(
            &two("id: a", "dependsOn: [c]"),
            "no operation has the id c",
            (7, 15),
            "/operations/1/dependsOn/0",
        ),
        op(
            &two("dependsOn: [op-1]", "id: b"),
            "depends on itself",
            (5, 15),
            "/operations/0/dependsOn/0",
        ),
        op(
            &two("{id: a, dependsOn: [b]}", "id: b")
                .replace("  {id: a, dependsOn: [b]}", "  id: a\n  dependsOn: [b]")
                .replace("  id: b\n", "  id: b\n  dependsOn: [a]\n"),
            "wait for each other: a -> b -> a",
            (9, 15),
            "/operations/1/dependsOn/0",
        ),
        op(&format!("- {CONFIGMAP}\n- {CONFIGMAP}\n"), "is changed twice", (5, 3), "/operations/1"),
        op(
            "- delete: {apiVersion: apps/v1, kind: Deployment, namespace: s, name: a}\n- delete: {apiVersion: apps/v1beta1, kind: Deployment, namespace: s, name: a}\n",
            "is changed twice",
            (5, 3),
            "/operations/1",
        ),
        op(
            &two("replace: maybe", "id: b"),
            "neither `allowed` nor `refused`",
            (5, 12),
            "/operations/0/replace",
        ),
        op(
            &two("wait: {timeoutSeconds: 1.5}", "id: b"),
            "not a whole number",
            (5, 26),
            "/operations/0/wait/timeoutSeconds",
        ),
        op("  []\n", "no operations", (4, 3), "/operations"),
        op("- nothing\n", "a text, where a map is expected", (4, 3), "/operations/0"),
        op(
            "- delete: {apiVersion: v1, kind: Pod, name: a}\n",
            "no namespace",
            (4, 11),
            "/operations/0/delete",
        ),
        op(
            "- delete: {apiVersion: v1, kind: Pod, namespace: a, name: b, propagation: Never}\n",
            "is not a propagation policy",
            (4, 75),
            "/operations/0/delete/propagation",
        ),
        op(
            "- patch: {resource: {apiVersion: v1, kind: Pod, namespace: a, name: b}}\n",
            "neither `merge` nor",
            (4, 10),
            "/operations/0/patch",
        ),
        op(
            "- patch: {resource: {apiVersion: v1, kind: Pod, namespace: a, name: b}, operations: [{op: ad, path: /a}]}\n",
            "is not an RFC 6902 operation",
            (4, 91),
            "/operations/0/patch/operations/0/op",
        ),
    ]);
}

#[test]
fn a_chat_text_has_exactly_one_fenced_proposal() {
    let fenced = "```yaml\napiVersion: countersign/v1\nkind: Proposal\noperations: []\n```\n";
    check(&[
        raw("Sure!\n\n```sh\nls\n```\n", "is a Proposal; found \"sh\" at line 3", (3, 1), ""),
        raw(
            "Sure!\n```yaml\napiVersion: v1\nkind: Pod\nmetadata: {name: a, namespace: b}\n```\n",
            "found Pod a at line 2",
            (2, 1),
            "",
        ),
        raw(
            &format!("One:\n{fenced}Two:\n{fenced}"),
            "2 fenced Proposals, at line 2 and at line 8",
            (8, 1),
            "",
        ),
        raw(
            "Here:\n```yaml\napiVersion: countersign/v1\nkind: Proposal\n",
            "never closed",
            (2, 1),
            "",
        ),
        // Positions are those of the text itself.
        raw(&format!("Here:\n\n{fenced}"), "no operations", (6, 13), "/operations"),
        raw(
            "1. Here:\n   ```yaml\n   kind: Proposal\n   name: no\n   ```\n",
            "a boolean in YAML 1.1",
            (4, 10),
            "/name",
        ),
        raw("Sorry, I cannot do that.\n", "neither a document nor", (1, 1), ""),
    ]);
}

#[test]
fn a_proposal_cannot_be_mixed_with_other_input() {
    let one = proposal(&format!("- {CONFIGMAP}\n"));
    check(&[
        Case {
            text: format!("{one}---\n{one}"),
            message: "a second Proposal",
            at: (6, 1),
            pointer: "",
        },
        Case {
            text: format!(
                "{one}---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: z, namespace: b}}\n"
            ),
            message: "a manifest beside the Proposal",
            at: (6, 1),
            pointer: "",
        },
        raw(
            "apiVersion: countersign/v2\nkind: Proposal\noperations: []\n",
            "is not countersign/v1",
            (1, 13),
            "/apiVersion",
        ),
    ]);
    let kustomization = countersign_change::proposal::Source {
        name: "app/kustomization.yaml".to_owned(),
        bytes: b"resources: [a.yaml]\n".to_vec(),
    };
    let error = read(&[kustomization], &filled(), &Limits::default()).unwrap_err();
    assert!(error.problems[0].hint.contains("kustomize build"), "{error}");
}

#[test]
fn limits_hold_and_are_named() {
    let many: String = (0..11)
        .map(|n| format!("- apply: {{apiVersion: v1, kind: ConfigMap, metadata: {{name: c{n}, namespace: s}}}}\n"))
        .collect();
    let limits = Limits { max_operations: 10, ..Limits::default() };
    let error = read(&[source(proposal(&many))], &filled(), &limits).unwrap_err();
    assert!(error.to_string().contains("11 operations, and a plan has at most 10"), "{error}");
    let limits = Limits { max_bytes: 100, ..Limits::default() };
    let error = read(&[source(proposal(&many))], &filled(), &limits).unwrap_err();
    assert!(error.to_string().contains("larger than 100 bytes"), "{error}");
}

#[test]
fn deep_and_swelling_texts_are_refused() {
    let mut laughs = String::from(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: b}\na0: &a0 [lol, lol]\n",
    );
    for level in 1..40 {
        laughs += &format!("a{level}: &a{level} [*a{0}, *a{0}]\n", level - 1);
    }
    let mut chain = String::from("apiVersion: v1\na0: &a0 [x]\n");
    for level in 1..20_000 {
        chain += &format!("a{level}: &a{level} [*a{}]\n", level - 1);
    }
    let brackets = format!("apiVersion: v1\na: {}", "[".repeat(100_000));
    let json = format!("{{\"a\":{}", "[".repeat(100_000));
    let dashes = format!("apiVersion: v1\na:\n{}", "- ".repeat(100_000));
    let fences = "```\n".repeat(100_001);
    let members: String = (0..100_000).map(|n| format!("m{n}: x\n")).collect();
    let unknown = proposal("- {}\n") + &members;
    let twice = proposal(&format!("- {CONFIGMAP}\n").repeat(10_000));
    let ids: String =
        (0..10_000).map(|n| format!("- {{id: a, reason: x{n}, dependsOn: [b{n}]}}\n")).collect();
    let ids = proposal(&ids);
    for (text, said) in [
        (laughs, "aliases"),
        (chain, "aliases nest deeper than 64 levels"),
        (brackets, ""),
        (json, ""),
        (dashes, ""),
        (fences, "is a Proposal"),
        (unknown, "unknown member"),
        (twice, "is changed twice"),
        (ids, "without a verb"),
        (format!("apiVersion: v1\na: {}{}\n", "[".repeat(63), "]".repeat(63)), "missing"),
        (
            format!(
                "apiVersion: v1\nkind: A\nmetadata: {{name: a}}\na: {}{}\n",
                "[".repeat(60),
                "]".repeat(60)
            ),
            "nested deeper than 56 levels",
        ),
    ] {
        let found = problems(text.as_str());
        assert!(found.iter().any(|l| l.message.contains(said)), "{found:?}");
    }
}

#[test]
fn all_problems_come_at_once_and_no_more_than_a_hundred() {
    let found = problems(proposal("- apply: {}\n  reasn: x\n- delete: {kind: no}\n"));
    assert!(found.len() >= 4, "{found:#?}");
    let many: String = (0..300).map(|_| "- {}\n").collect();
    assert_eq!(problems(proposal(&many)).len(), MAX_PROBLEMS);
}

#[test]
fn what_the_command_line_says_is_missing_or_contradicted_by_name() {
    let text = proposal(&format!("- {CONFIGMAP}\n")) + "name: a\nenvironment: prod\n";
    let error = take(text.as_str(), &defaults()).unwrap_err();
    let found = error.problems;
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].hint.contains("--target"), "{found:?}");
    let error = take(text.as_str(), &filled()).unwrap_err();
    let problem = &error.problems[0];
    assert_eq!((problem.line, problem.column, problem.pointer.as_str()), (5, 7, "/name"));
    assert!(problem.message.contains("--name says n"), "{problem}");
}
