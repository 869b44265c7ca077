//! A project's own rule files, from the plan to the apply.

use countersign_core::document::exit_code::Code;

use crate::support::project::{PLAN, Project, SMALL};

const FILE: &str = "policies/shop.risk.toml";

/// The example in the manual.
fn example() -> &'static str {
    let page = include_str!("../../../docs/reference/risk-rules.md");
    page.split_once("```toml\n").unwrap().1.split_once("```").unwrap().0
}

fn project(rules: &str) -> Project {
    let project = Project::new();
    let ledger = "apiVersion: shop.example/v1\nkind: Ledger\n\
        metadata: {name: flags, namespace: shop}\nspec:\n  keep: 30d\n";
    std::fs::write(project.file("manifests/shop/ledger.yaml"), ledger).unwrap();
    std::fs::write(project.file(FILE), rules).unwrap();
    project
}

fn planned(spec: &str) -> Project {
    let proposal = SMALL.replace("v1, kind: ConfigMap", "shop.example/v1, kind: Ledger");
    project(example()).with_plan(&proposal.replace("data: {beta: \"on\"}", spec))
}

#[test]
fn a_rule_classifies_the_change_and_the_review_names_it() {
    let project = planned("spec: {keep: 12h}");
    let review = project.run(&["review", "-v", PLAN]).out;
    assert!(review.contains("DATA-LOSS by risk rule shop.retention-cut"), "{review}");
    assert!(!review.contains("No risk rule knows"), "{review}");
    project.with_approvals().apply().assert_code(Code::Ok);
}

#[test]
fn a_harmless_field_does_not_hide_one_that_no_rule_examined() {
    let review = |spec| planned(spec).run(&["review", "-v", PLAN]).out;
    assert!(review("spec: {keep: 60d}").contains("flags   MUTATING"));
    let both = review("spec: {keep: 60d, mode: x}");
    assert!(both.contains("No risk rule knows") && both.contains("flags   DISRUPTIVE"), "{both}");
}

#[test]
fn a_plan_made_with_other_rules_is_denied() {
    let edited = planned("spec: {keep: 60d}").with_approvals();
    edited.edit(FILE, "lowered", "raised");
    let removed = planned("spec: {keep: 60d}").with_approvals();
    std::fs::remove_file(removed.file(FILE)).unwrap();
    let added = Project::approved();
    std::fs::write(added.file(FILE), example()).unwrap();
    for project in [edited, removed, added] {
        let check = project.run(&["policy", "check", PLAN]);
        assert!(format!("{check:?}").contains("plan.risk_rules"), "{check:?}");
        assert_ne!(project.apply().code, Code::Ok);
    }
}

#[test]
fn a_rule_file_cannot_lower_what_a_built_in_rule_says() {
    let rules = "product = 'mine'\n[[resource]]\ntypes = ['aws_*']\nsource = 'none'\n\
        category = 'stateless'\nharmless = ['/*']\n\
        [[test]]\nname = 'a'\ntype = 'aws_kms_key'\nbefore = {}\nclass = 'data-loss'\n\
        [[test]]\nname = 'b'\ntype = 'aws_kms_key'\nbefore = {}\nafter.is_enabled = false\n\
        class = 'data-loss'\n";
    project(rules).run_ok(&["policy", "test"]);
}

#[test]
fn a_rule_for_helm_values_applies_wherever_values_are_embedded() {
    let rules = "product = 'mine'\n\
        [[resource]]\ntypes = ['helm/values']\nsource = 'our charts'\n\
        [[resource.update]]\nid = 'stopped'\npaths = ['/web/replicas']\nto = ['0']\n\
        class = 'outage'\nsays = 'all its pods stop'\n\
        [[resource]]\ntypes = ['shop.example/Release']\nsource = 'our operator'\n\
        [[resource.embeds]]\npaths = ['/spec/values']\ntype = 'helm/values'\n\
        [[test]]\nname = 'our kind'\ntype = 'shop.example/Release'\nclass = 'outage'\n\
        before.spec.values.web.replicas = 2\nafter.spec.values.web.replicas = 0\n\
        [[test]]\nname = 'text'\ntype = 'argoproj.io/Application'\nclass = 'outage'\n\
        before.spec.source.helm.values = 'web: {replicas: 2}'\n\
        after.spec.source.helm.values = 'web: {replicas: 0}'\n\
        [[test]]\nname = 'parameters'\ntype = 'argoproj.io/Application'\nclass = 'outage'\n\
        before.spec.source.helm.parameters = []\n\
        after.spec.source.helm.parameters = [{name = 'web.replicas', value = '0'}]\n";
    project(rules).run_ok(&["policy", "test"]);
}

#[test]
fn policy_test_runs_the_tests_of_a_rule_file() {
    project(example()).run_ok(&["policy", "test"]);
    let failed = project(&example().replace("lowered", "raised")).run(&["policy", "test"]);
    assert_ne!(failed.code, Code::Ok);
    assert!(format!("{failed:?}").contains("mutating"), "{failed:?}");
}

#[test]
fn a_file_of_the_project_cannot_be_a_baseline_or_leave_out_what_it_says() {
    for (right, wrong, message) in [
        ("product =", "baseline = true\nproduct =", "only for the built-in files"),
        ("else-harmless", "by-code", "only for the built-in files"),
        ("else-harmless", "catch-all", "only for the built-in files"),
        ("says =", "# says =", "missing field `says`"),
    ] {
        let output = project(&example().replace(right, wrong)).run(&["policy", "test"]);
        assert_ne!(output.code, Code::Ok);
        assert!(output.err.contains(message), "{output:?}");
    }
}

#[test]
fn a_mistake_is_an_error_with_file_and_line() {
    for (right, wrong) in [
        ("\"lowered\"", "\"lower\""),
        ("else-harmless", "else_harmless"),
        ("/spec/keep", "/spec/0/keep"),
        ("older entries", "\\u001b[2J"),
    ] {
        let line = example().lines().position(|line| line.contains(right)).unwrap() + 1;
        let output = project(&example().replace(right, wrong)).run(&["policy", "test"]);
        assert_ne!(output.code, Code::Ok);
        assert!(output.err.contains(&format!("{FILE}:{line}")), "{output:?}");
    }
}
