//! Answers in the forms that models use: each gives exactly the right plan, or a refusal with a way on.

mod commands;
mod edits;
mod exact;
mod hook;
mod kubectl;
mod limits;
mod look_ups;
mod losses;
mod questions;
mod tools;

use serde_json::Value;

use crate::cli::shop::{Run, Shop, copy, fixtures};
use crate::support::git::git;
use crate::support::programs;

/// A committed project from `fixtures/answers`.
fn project(name: &str) -> Shop {
    let shop = Shop::new();
    std::fs::remove_dir_all(shop.path("shop/manifests")).unwrap();
    copy(&fixtures().join("answers").join(name), &shop.path("shop"));
    let config = shop.text("shop/countersign.toml");
    let (head, rest) = config.split_once("[environments").unwrap();
    let (targets, tail) = (shop.text("shop/targets.toml"), rest.split_once("[policy]").unwrap().1);
    shop.write("shop/countersign.toml", format!("{head}{targets}\n[policy]{tail}"));
    std::fs::rename(shop.path("shop/cases.txt"), shop.path("cases.txt")).unwrap();
    let path = std::env::var("PATH").unwrap();
    shop.exports("PATH", &format!("{}:{path}", programs::kubectl().display()));
    for line in ["init -q -b main", "add -A", "commit -q -m first"] {
        run_git(&shop, line);
    }
    shop
}

fn run_git(shop: &Shop, line: &str) -> String {
    git(&shop.path("shop"), &line.split(' ').collect::<Vec<_>>())
}

fn plan(shop: &Shop, answer: &str, more: &[&str]) -> Run {
    run_confirming(shop, &[&["plan", "-f", "-"], more].concat(), answer)
}

/// Runs a command, and once more if it asks to confirm inferred edits.
pub(crate) fn run_confirming(shop: &Shop, line: &[&str], input: &str) -> Run {
    let run = shop.fed(line, input.as_bytes());
    let words = run.stderr.split_whitespace().map(|word| word.trim_end_matches(':'));
    let flags: Vec<&str> = words
        .filter(|word| word.ends_with("=confirm"))
        .flat_map(|word| ["--choose", word])
        .collect();
    if flags.is_empty() { run } else { shop.fed(&[line, &flags].concat(), input.as_bytes()) }
}

fn document(shop: &Shop, name: &str) -> Value {
    let stored = shop.text(&format!("shop/plans/{name}/plan.json"));
    countersign_plan::read_unverified(stored.as_bytes()).unwrap()
}

/// Every change of every plan, in the notation of the cases. Removes the plans.
fn take_changes(shop: &Shop) -> Vec<String> {
    let mut found = Vec::new();
    for name in shop.names("shop/plans") {
        let plan = document(shop, &name);
        for change in plan["effect"]["changes"].as_array().unwrap() {
            let parts = [
                &plan["proposal"]["target"],
                &change["resource"]["kind"],
                &change["resource"]["name"],
            ];
            let [target, kind, name] = parts.map(|part| part.as_str().unwrap());
            let lines = differences(&change["before"], &change["after"]);
            found.extend(lines.iter().map(|line| format!("{target} {kind}/{name} {line}")));
        }
        if shop.path(&format!("shop/plans/{name}/edits.patch")).exists() {
            run_git(shop, &format!("apply --check plans/{name}/edits.patch"));
        }
        std::fs::remove_dir_all(shop.path(&format!("shop/plans/{name}"))).unwrap();
    }
    found.sort();
    found
}

fn differences(before: &Value, after: &Value) -> Vec<String> {
    if before.is_null() || after.is_null() {
        return vec![if before.is_null() { "created" } else { "deleted" }.to_owned()];
    }
    let steps = serde_json::to_value(json_patch::diff(before, after)).unwrap();
    let line = |step: &Value| match (step["path"].as_str().unwrap(), step.get("value")) {
        (path, Some(value)) => format!("{path} = {value}"),
        (path, None) => format!("{path} removed"),
    };
    steps.as_array().unwrap().iter().map(line).collect()
}

fn run_cases(name: &str) {
    let shop = project(name);
    let (cases, mut wrong) = (shop.text("cases.txt"), Vec::new());
    for case in cases.split("%% case ").skip(1) {
        let (header, rest) = case.split_once('\n').unwrap();
        let (answer, outcomes) = rest.split_once("%% ").unwrap();
        let (file, arguments) = header.split_once(' ').unwrap_or((header, ""));
        shop.write(file, answer);
        for outcome in outcomes.split("%% ") {
            let mut expected = outcome.lines();
            let mut words = expected.next().unwrap().split(' ');
            let (kind, path) = (words.next().unwrap(), format!("../{file}"));
            let line =
                ["plan", "-f", &path].into_iter().chain(arguments.split_whitespace()).chain(words);
            let run = run_confirming(&shop, &line.collect::<Vec<_>>(), "");
            let changes = take_changes(&shop);
            let is_right = match kind {
                "plans" => run.code == Some(0) && expected.eq(&changes),
                "says" => run.code == Some(0) && expected.all(|part| run.stderr.contains(part)),
                "refused" => {
                    let said = run.stderr.split_whitespace().collect::<Vec<_>>().join(" ");
                    run.code == Some(1)
                        && changes.is_empty()
                        && expected.all(|part| said.contains(part))
                }
                other => panic!("{other}"),
            };
            assert!(!format!("{run:?}").contains("canary"), "{run:#?}");
            assert_eq!(run_git(&shop, "status --porcelain"), "", "{file} changed the work tree");
            wrong.extend(
                (!is_right).then(|| format!("{file}: {:?} {changes:#?}\n{}", run.code, run.stderr)),
            );
        }
    }
    assert!(cases.contains("%% case ") && wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn answers_about_a_folder() {
    run_cases("folder");
}

#[test]
fn answers_about_overlays() {
    run_cases("overlays");
}

#[test]
fn answers_about_a_chart() {
    run_cases("chart");
}
