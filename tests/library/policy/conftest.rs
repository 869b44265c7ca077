//! Typical conftest bundles run unchanged.

use std::path::Path;

use countersign_gate::policy::evaluate::{PolicyError, evaluate_bytes, run_tests};
use countersign_policy::bundle::Bundle;
use countersign_policy::input::PolicyInput;
use countersign_policy::test::Outcome;
use countersign_policy::verdict::Verdict;
use countersign_project::files::open_folder;
use countersign_project::policy::folders::{BundleError, BundleFolder, load_bundle};
use serde_json::{Value, json};

use super::{folder, limits, program, small_plan};

fn objects(name: &str, path: &Path, namespaces: &[&str]) -> BundleFolder {
    BundleFolder {
        name: name.to_owned(),
        folder: open_folder(path).unwrap(),
        input: Some(PolicyInput::Object),
        namespaces: namespaces.iter().map(|&name| name.to_owned()).collect(),
    }
}

fn load(files: &[(&str, &str)]) -> Result<Bundle, BundleError> {
    load_bundle(false, &[objects("p", folder(files).path(), &[])])
}

/// A plan that leaves these objects behind, and deletes one.
fn plan(objects: &[Value]) -> String {
    let mut plan = small_plan();
    let first = plan["effect"]["changes"][0].clone();
    let deleted = Value::Null;
    let changes = objects.iter().chain([&deleted]).map(|object| {
        let mut change = first.clone();
        let name = object["metadata"]["name"].as_str().unwrap_or("gone");
        change["id"] = json!(format!("apps/Deployment/shop/{name}"));
        change["after"] = object.clone();
        change
    });
    plan["effect"]["changes"] = changes.collect();
    plan.to_string()
}

fn deployment(name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {"template": {"spec": spec}}})
}

fn two() -> String {
    plan(&[
        deployment("root", &json!({"containers": [{"name": "c", "image": "shop:latest"}]})),
        deployment(
            "plain",
            &json!({"containers": [{"name": "c", "image": "shop:1.2"}],
            "securityContext": {"runAsNonRoot": true}}),
        ),
    ])
}

fn verdict_on(plan: &str, files: &[(&str, &str)]) -> Result<Verdict, PolicyError> {
    evaluate_bytes(program(), &load(files).unwrap(), plan.as_bytes(), limits())
}

fn said(verdict: &Verdict) -> Vec<String> {
    let words = [("deny", &verdict.deny), ("warn", &verdict.warn)];
    let all = words.into_iter().flat_map(|(word, findings)| {
        findings.iter().map(move |f| {
            let object = f.change.rsplit('/').next().unwrap_or_default();
            format!("{word} {} {object}: {}", f.rule, f.message)
        })
    });
    all.collect()
}

fn refused(files: &[(&str, &str)]) -> String {
    match verdict_on(&two(), files) {
        Err(PolicyError::Refused(problems)) => {
            problems.iter().map(|problem| format!("{problem}\n  {}\n", problem.hint)).collect()
        }
        other => panic!("not refused: {other:?}"),
    }
}

const OLD: &str = r#"package main

import data.kubernetes
import data.registries

name = input.metadata.name

deny[msg] {
  kubernetes.is_deployment
  not input.spec.template.spec.securityContext.runAsNonRoot
  msg = sprintf("%s runs as root", [name])
}

violation[{"msg": msg, "details": {"image": image}}] {
  image := kubernetes.containers[_].image
  re_match(":latest$", image)
  msg := sprintf("%s has no version", [image])
}

warn_registry[msg] {
  image := kubernetes.containers[_].image
  not any([ok | registry := registries[_]; ok := startswith(image, registry)])
  msg := sprintf("%s is of an unknown registry", [image])
}
"#;
const OLD_LIBRARY: &str = r#"package kubernetes

is_deployment {
  input.kind = "Deployment"
}

containers[container] {
  container = input.spec.template.spec.containers[_]
}
"#;

#[test]
fn a_bundle_of_the_old_language_is_asked_about_each_object() {
    let files = [
        ("deny.rego", OLD),
        ("lib/kubernetes.rego", OLD_LIBRARY),
        ("data.yaml", "registries: [registry.example]\n"),
        ("README.md", "# Our policies\n"),
        ("samples/two.yaml", "kind: A\n---\nkind: B\n"),
        ("samples/deployment.yaml", "apiVersion: apps/v1\nkind: Deployment\nregistries: []\n"),
    ];
    let verdict = verdict_on(&two(), &files).unwrap();
    assert_eq!(
        said(&verdict),
        [
            "deny main.deny root: root runs as root",
            "deny main.violation root: shop:latest has no version",
            "warn main.warn_registry plain: shop:1.2 is of an unknown registry",
            "warn main.warn_registry root: shop:latest is of an unknown registry",
        ]
    );
    assert_eq!((verdict.rules, verdict.deny[0].file.as_str()), (3, "p/deny.rego"));
    assert_eq!(verdict.deny[0].line, 8);
}

#[test]
fn a_bundle_of_rego_v1_is_asked_about_each_object() {
    let rules = r#"package team.images

deny_latest contains msg if {
	some container in input.spec.template.spec.containers
	endswith(container.image, ":latest")
	msg := "pin the image"
}

violation := [{"msg": msg, "severity": "high"}] if {
	input.metadata.name == "root"
	msg := "not this one"
}

require_approval contains {"msg": "a person looks at it", "role": "dba"} if input.kind == "Deployment"
"#;
    let verdict = verdict_on(&two(), &[("a.rego", rules)]).unwrap();
    assert_eq!(
        said(&verdict),
        [
            "deny team.images.deny_latest root: pin the image",
            "deny team.images.violation root: not this one",
        ]
    );
    let raised: Vec<&str> =
        verdict.require_approval.iter().map(|raise| raise.finding.change.as_str()).collect();
    assert_eq!(raised, ["apps/Deployment/shop/plain", "apps/Deployment/shop/root"]);
}

#[test]
fn an_exception_takes_out_its_rules_for_its_object_and_is_shown() {
    let rules = |names: &str| {
        format!(
            "package main\n\ndeny_root[msg] {{ msg = \"runs as root\" }}\n\
             deny[msg] {{ msg = \"plainly\" }}\n\n\
             exception[rules] {{\n  input.metadata.name == \"root\"\n  rules = {names}\n}}\n"
        )
    };
    let both = ["deny main.deny plain: plainly", "deny main.deny_root plain: runs as root"];
    for (names, of_root) in [
        (
            "[\"root\"]",
            [
                "deny main.deny root: plainly",
                "warn main.deny_root root: waived by an exception: runs as root",
            ],
        ),
        (
            "[\"\", \"other\"]",
            [
                "deny main.deny_root root: runs as root",
                "warn main.deny root: waived by an exception: plainly",
            ],
        ),
        (
            "[\"deny_root\"]",
            ["deny main.deny root: plainly", "deny main.deny_root root: runs as root"],
        ),
    ] {
        let verdict = verdict_on(&two(), &[("a.rego", &rules(names))]).unwrap();
        let mut expected = [both, of_root].concat();
        let mut found = said(&verdict);
        expected.sort_unstable();
        found.sort_unstable();
        assert_eq!(found, expected, "{names}");
    }
}

#[test]
fn only_the_packages_that_are_named_are_asked() {
    let deny = |package: &str| format!("package {package}\ndeny[\"{package}\"] {{ true }}\n");
    let files = ["main", "k8s.images", "k8s.rights", "docker"].map(|name| (name, deny(name)));
    let named: Vec<(String, String)> =
        files.iter().map(|(name, text)| (format!("{name}.rego"), text.clone())).collect();
    let named: Vec<(&str, &str)> = named.iter().map(|(a, b)| (a.as_str(), b.as_str())).collect();
    let folder = folder(&named);
    let asked = |namespaces: &[&str]| {
        let bundle = load_bundle(false, &[objects("p", folder.path(), namespaces)]).unwrap();
        let one = plan(&[deployment("web", &json!({}))]);
        let verdict = evaluate_bytes(program(), &bundle, one.as_bytes(), limits()).unwrap();
        let messages = verdict.deny.into_iter().map(|finding| finding.message);
        (messages.collect::<Vec<String>>().join(" "), bundle.digest())
    };
    let (all, digest_of_all) = asked(&[]);
    assert_eq!(all, "docker k8s.images k8s.rights main");
    let (some, digest_of_some) = asked(&["main", "k8s.*"]);
    assert_eq!(some, "k8s.images k8s.rights main");
    assert_ne!(digest_of_all, digest_of_some);
}

#[test]
fn rules_for_plans_and_for_objects_do_not_meet() {
    let of_plans = folder(&[
        (
            "a.rego",
            "package main\nimport data.limits\n\
         deny contains \"plan\" if input.effect.impact.update > limits.most\n",
        ),
        ("limits/a.json", "{\"most\": 0}"),
    ]);
    let of_objects =
        folder(&[("a.rego", "package main\ndeny[msg] { msg := input.kind }\nlimits = 3\n")]);
    let data = folder(&[("a.json", "{\"unread\": 1}")]);
    let plain = BundleFolder::for_plans("a", open_folder(of_plans.path()).unwrap());
    let folders = [plain, objects("b", of_objects.path(), &[]), objects("c", data.path(), &[])];
    let bundle = load_bundle(true, &folders).unwrap();
    let one = plan(&[deployment("web", &json!({}))]);
    let verdict = evaluate_bytes(program(), &bundle, one.as_bytes(), limits()).unwrap();
    let own = said(&verdict).into_iter().filter(|line| !line.contains("countersign"));
    assert_eq!(
        own.collect::<Vec<String>>(),
        [
            "deny main : plan",
            "deny main.deny web: Deployment",
            "warn data.unread : no rule reads data.unread, so it has no effect",
        ]
    );
}

#[test]
fn a_rule_that_no_object_can_make_true_is_refused() {
    let rule = |body: &str| format!("package main\n\ndeny[msg] {{\n  msg := \"x\"\n  {body}\n}}\n");
    for (body, says) in [
        ("input.resource_changes[_].type == \"aws_instance\"", "it belongs to Terraform"),
        ("r := input.planned_values\n  r.x", "it belongs to Terraform"),
        ("input[i].Cmd == \"from\"", "one object, not a list"),
        ("input[_].contents.kind == \"Pod\"", "one object, not a list"),
        ("input.review.object.kind == \"Pod\"", "a request of Gatekeeper"),
        ("input.effect.impact.delete > 0", "leave out `input = \"object\"`"),
        ("input.Resources[_].Type == \"AWS::S3::Bucket\"", "a whole template"),
        ("input.metadata.lables.app", "did you mean `labels`?"),
        ("m := input.metadata\n  m.anotations.x", "did you mean `annotations`?"),
        ("input.kind == \"deployment\"", "a kind begins with a capital letter"),
        ("k := input.kind\n  k == \"pod\"", "a kind begins with a capital letter"),
        ("terraform", "it belongs to Terraform"),
        ("one(1)", "it belongs to Terraform"),
        ("many[_]", "it belongs to Terraform"),
    ] {
        let helpers = "terraform { input.resource_changes }\nterraform { input.prior_state }\n\
                       one(x) { terraform }\nmany[x] { x := input.resource_changes[_] }\n";
        let text = rule(body) + helpers;
        let problems = refused(&[("a.rego", &text)]);
        assert!(problems.contains("can never be true"), "{body}: {problems}");
        assert!(problems.contains(says), "{body}: {problems}");
    }
    // One way through is enough, and what is not needed may be missing.
    for body in [
        "object.metadata.name",
        "not input.review",
        "count(many) == 0",
        "input.spec.replicas >= 0",
        "input.kind != \"deployment\"",
        "input[_].name == \"root\"",
        "deep with input as {\"review\": 1}",
    ] {
        let helpers = "object = input.review.object\nobject = input { not input.review }\n\
                       many[x] { x := input.resource_changes[_] }\ndeep { input.review }\n";
        let text = rule(body) + helpers;
        verdict_on(&two(), &[("a.rego", &text)]).unwrap_or_else(|e| panic!("{body}: {e}"));
    }
}

#[test]
fn what_conftest_would_pass_over_is_refused() {
    for (rules, says) in [
        ("deny { true }", "`deny` must be a set"),
        ("deny[msg] = x { msg := \"a\"; x := 1 }", "`deny` must be a set"),
        ("default deny = false", "`deny` must be a set"),
        ("Deny[msg] { msg := \"x\" }", "nothing evaluates `Deny`"),
        ("warns[msg] { msg := \"x\" }", "nothing evaluates `warns`"),
        ("deny[x] { x := 1 }", "neither a string nor an object"),
        ("deny[x] { x := {\"message\": \"x\"} }", "`msg` is missing"),
        ("deny[\"\"] { true }", "`msg` is missing"),
        ("deny = x { x := {\"a\": 1} }", "neither a set nor a list"),
        ("exception[x] { x := \"root\" }", "not a list of names"),
        ("deny[x] { x := data.conftest.file.name }", "nothing is defined at data.conftest"),
        ("deny[x] { x := http.send({}).body }", "http.send is not available"),
        ("deny[x] { x := parse_config_file(\"x\") }", "no function parse_config_file"),
    ] {
        let text = format!("package main\n\n{rules}\nwarn[\"w\"] {{ false }}\n");
        let problems = refused(&[("a.rego", &text)]);
        assert!(problems.contains("p/a.rego:3") && problems.contains(says), "{rules}: {problems}");
    }
}

#[test]
fn its_tests_run_wherever_they_stand() {
    let rules = "package main\n\ndeny[msg] { input.kind == \"Pod\"; msg := \"no pods\" }\n\n\
                 test_pod { deny[\"no pods\"] with input as {\"kind\": \"Pod\"} }\n";
    let tests = "package main\n\nempty(x) { count(x) == 0 }\n\n\
                 test_service { empty(deny) with input as {\"kind\": \"Service\"} }\n\
                 test_wrong { empty(deny) with input as {\"kind\": \"Pod\"} }\n";
    let bundle = load(&[("a.rego", rules), ("a_test.rego", tests)]).unwrap();
    let report = run_tests(program(), &bundle, limits()).unwrap();
    let found: Vec<(&str, bool)> =
        report.tests.iter().map(|t| (t.name.as_str(), t.outcome == Outcome::Passed)).collect();
    assert_eq!(
        found,
        [("main.test_pod", true), ("main.test_service", true), ("main.test_wrong", false)]
    );
}
