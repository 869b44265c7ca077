//! Checks the files in `risk/`: that they load, and that their names exist in the AWS provider.

use std::path::Path;
use std::process::Command;

use countersign_risk::rules::RuleSet;
use countersign_risk::rules::format::RuleFile;
use countersign_risk::rules::pattern::{fold, glob};
use serde_json::Value;

use crate::support::trust::run;

fn files() -> Vec<RuleFile> {
    let folder = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("risk")).unwrap();
    let parse = |path: &Path| {
        RuleFile::parse(path.to_str().unwrap(), &std::fs::read_to_string(path).unwrap()).unwrap()
    };
    // A project's file cannot be a baseline, so `parse` refuses those. Their own crate tests them.
    let files = folder.map(Result::unwrap);
    let files = files.filter(|file| !file.file_name().to_str().unwrap().starts_with("baseline-"));
    files.map(|file| parse(&file.path())).collect()
}

#[test]
fn every_type_of_every_file_is_found() {
    for file in files() {
        for name in file.resource.iter().flat_map(|resource| &resource.get_ref().types) {
            assert!(RuleSet::builtin().names(name), "{name} is outside the scope of its file");
        }
    }
}

#[test]
fn the_examples_hold() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/library/risk/examples.risk.toml");
    let text = std::fs::read_to_string(path).unwrap();
    let file = RuleFile::parse("examples", &text).unwrap();
    let failed = file
        .tests(&text)
        .filter_map(|(line, test)| Some((line, test.run(RuleSet::builtin()).err()?)));
    assert_eq!(failed.collect::<Vec<_>>(), []);
}

/// Collects the paths in the schema of a block, or in the type of an attribute.
fn collect_paths(schema: &Value, at: &[String], found: &mut Vec<Vec<String>>) {
    let members = match schema[0].as_str() {
        _ if at.len() > 4 => return,
        Some("map") => return found.push([at, &["key".to_owned()]].concat()),
        Some("object") => vec![&schema[1]],
        Some(_) => return collect_paths(&schema[1], at, found),
        None => vec![&schema["attributes"], &schema["block_types"]],
    };
    for (name, inner) in members.into_iter().filter_map(Value::as_object).flatten() {
        let path = [at, &[fold(name)]].concat();
        collect_paths(inner.get("block").or(inner.get("type")).unwrap_or(inner), &path, found);
        found.push(path);
    }
}

#[test]
fn aws_types_and_fields_exist_in_the_provider() {
    /// Rules for properties that the provider names differently, where another rule has them.
    const STACKS_ONLY: [&str; 2] = ["balancer-unprotected", "records-expire"];
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("main.tf"), "provider \"aws\" {}").unwrap();
    let tofu = |line: &[&str]| run(Command::new("tofu").current_dir(folder.path()).args(line));
    tofu(&["init", &format!("-plugin-dir={}", super::modules::providers().display())]);
    let all: Value = serde_json::from_str(&tofu(&["providers", "schema", "-json"])).unwrap();
    let provider = &all["provider_schemas"]["registry.opentofu.org/hashicorp/aws"];
    let schemas = provider["resource_schemas"].as_object().unwrap();
    let mut unknown = Vec::new();
    for resource in files().iter().flat_map(|file| &file.resource).map(|one| one.get_ref()) {
        let mut paths = Vec::new();
        for name in resource.types.iter().filter(|t| t.starts_with("aws_") && !t.contains('/')) {
            let known = paths.len();
            for (_, schema) in schemas.iter().filter(|(other, _)| glob(name, other)) {
                collect_paths(&schema["block"], &[], &mut paths);
            }
            unknown.extend((paths.len() == known).then(|| name.clone()));
        }
        for rule in resource.update.iter().map(|one| one.get_ref()).filter(|_| !paths.is_empty()) {
            let exists = rule.paths.iter().any(|path| paths.iter().any(|at| path.matches(at)));
            if !exists && !STACKS_ONLY.contains(&rule.id.as_str()) {
                unknown.push(format!("{} of {:?}", rule.id.as_str(), resource.types));
            }
        }
    }
    assert!(unknown.is_empty(), "{unknown:#?}");
}
