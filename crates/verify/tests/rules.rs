//! Settings, and what they and `trust.json` ask of a path.

use std::collections::BTreeSet;

use countersign_core::trust::root::TrustRoot;
use countersign_verify::records::{crlf_to_lf, is_record, project_of_record};
use countersign_verify::rules::{Need, Rules, Settings, environments_concerned, is_rule};
use serde_json::{Value, json};

use crate::support::history::SETTINGS;
use crate::support::people::{label, trust};

pub(crate) fn rules(settings: &str) -> Rules {
    let root = TrustRoot::parse(trust().to_string().as_bytes()).unwrap();
    Rules { prefix: String::new(), settings: Settings::parse(settings).unwrap(), root }
}

fn quorums(names: &[&str]) -> Need {
    Need::Quorums(names.iter().map(|name| label(name)).collect())
}

#[test]
fn settings_must_have_all_changes_signed() {
    for (text, fault) in [
        ("edition = 2", None),
        ("sign-sources = true\napprove-rule-changes = true", None),
        ("", Some("`sign-sources`")),
        ("edition = 1\nsign-sources = true", Some("`approve-rule-changes`")),
        ("edition = 2\nsign-sources = false", Some("`sign-sources`")),
        ("edition = 3", Some("edition 3")),
        ("edition = 2\nnot-deployed = ['{']", Some("brace")),
    ] {
        let error =
            Settings::parse(&format!("name = 'a'\n{text}")).err().map(|error| error.to_string());
        assert_eq!(error.is_some(), fault.is_some(), "{text}");
        assert!(error.unwrap_or_default().contains(fault.unwrap_or_default()), "{text}");
    }
}

#[test]
fn these_paths_are_rules() {
    let is_rule = |path| is_rule(path, "ops/", ["Policies"].into_iter());
    for path in [
        "ops/trust.json",
        "ops/Countersign.toml",
        "ops/policies",
        "ops/policies/a/b.rego",
        "a/.gitattributes",
        ".gitlab-ci.yml",
        "ci/countersign",
        ".github/CODEOWNERS",
        ".github/dependabot.yml",
        ".github/funding.sh",
        ".github/workflows/a.md",
        ".github/ISSUE_TEMPLATE/a.sh",
        ".gitlab/issue_templates/a.yml",
        ".forgejo/workflows/a.yml",
    ] {
        assert!(is_rule(path), "{path}");
    }
    for path in [
        "trust.json",
        "ops/a/trust.json",
        "ops/policies2/a.rego",
        "a/.github/workflows/a.yml",
        ".github/logo.PNG",
        ".github/FUNDING.yml",
        ".github/ISSUE_TEMPLATE/bug.yaml",
        ".gitlab/issue_templates/a.md",
    ] {
        assert!(!is_rule(path), "{path}");
    }
    assert!(countersign_verify::rules::is_rule("a", "", ["."].into_iter()));
}

#[test]
fn a_path_of_no_environment_needs_those_that_both_files_have() {
    assert_eq!(rules(SETTINGS).need("a"), quorums(&["prod", "staging"]));
    let settings = |name| format!("name = 'a'\nedition = 2\n[environments.{name}]\npaths = ['/b']");
    assert_eq!(rules(&settings("prod")).need("a"), quorums(&["prod"]));
    assert_eq!(rules(&settings("test")).need("a"), quorums(&["prod", "staging"]));
    assert_eq!(rules(&settings("test")).need("b"), quorums(&["test"]));
    let table = SETTINGS.replace(r#"["policies"]"#, r#"[{ path = "docs", input = "object" }]"#);
    assert_eq!(rules(&table).need("docs/a.md"), Need::HighestQuorums);
}

#[test]
fn an_edit_of_quorums_concerns_only_their_environments() {
    let concerned = |edit: &dyn Fn(&mut Value)| {
        let mut after = trust();
        edit(&mut after);
        let texts = [trust().to_string(), after.to_string()];
        environments_concerned(&rules(SETTINGS).root, Some([&texts[0], &texts[1]]))
    };
    let remove_entry = |trust: &mut Value, version: u64| {
        trust["quorum"].as_array_mut().unwrap().pop();
        trust["version"] = version.into();
    };
    let all = BTreeSet::from(["prod", "staging"].map(label));
    assert_eq!(concerned(&|trust| remove_entry(trust, 1_001)), BTreeSet::from([label("staging")]));
    assert_eq!(concerned(&|trust| remove_entry(trust, 1_002)), all);
    assert_eq!(concerned(&|trust| remove_entry(trust, 1)), all);
    assert_eq!(concerned(&|trust| remove_entry(trust, 0)), all);
    assert_eq!(concerned(&|trust| trust["version"] = 2.into()), all);
    assert_eq!(concerned(&|trust| trust["quorum"][4] = json!({"environment": "new"})), all);
    assert_eq!(concerned(&|trust| trust["quorum"][4] = json!({})), all);
}

#[test]
fn these_paths_are_records() {
    for (path, wanted) in [
        ("plans/a/planner.intoto.json", true),
        ("plans/a/approvals/b.json.sig", true),
        ("standing-approvals/a/standing.json", true),
        ("standing-approvals/a/approvals/b.json", true),
        ("standing-approvals/a/plan.json", false),
        ("plans/plan.json", false),
        ("plans/a/b/plan.json", false),
        ("plans/a/approvals/b.yaml", false),
        ("plans2/a/plan.json", false),
    ] {
        assert_eq!(is_record("ops/", &format!("ops/{path}")), wanted, "{path}");
        assert_eq!(project_of_record(&format!("a/b/{path}")), wanted.then_some("a/b/"), "{path}");
        assert!(!is_record("ops/", path));
    }
    assert_eq!(crlf_to_lf(b"a\r\nb\rc\r\r\n\n".to_vec()), b"a\nb\rc\r\n\n");
}
