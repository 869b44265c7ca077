//! Parsing only the relevant files gives the same plan as parsing all of them.

use std::path::Path;

use countersign_core::document::ids::ResourceId;
use countersign_directory::preview::{Tree, observe};
use countersign_manifest::document::effect::Effect;
use countersign_plan::Plan;
use countersign_project::config::{DirectoryTarget, Limits};
use serde_json::json;

use crate::support::proposal::parse_proposal;

fn target(path: &str) -> DirectoryTarget {
    serde_json::from_value(json!({"path": path})).unwrap()
}

fn copied(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        match entry.file_type().unwrap().is_dir() {
            true => copied(&entry.path(), &to),
            false => _ = std::fs::copy(entry.path(), to).unwrap(),
        }
    }
}

/// More than is parsed at once, none of which has to do with the shop.
fn pad(folder: &Path) {
    std::fs::create_dir(folder).unwrap();
    for n in 0..120 {
        let (kind, rest) = match n % 3 {
            0 => ("ConfigMap", "data: {a: b}"),
            1 => ("Service", "spec: {selector: {app: other}}"),
            _ => ("ServiceAccount", "automountServiceAccountToken: false"),
        };
        let text = format!(
            "# {:3000}\napiVersion: v1\nkind: {kind}\nmetadata: {{name: pad-{n}, namespace: elsewhere}}\n{rest}\n",
            "nothing to do with the shop"
        );
        std::fs::write(folder.join(format!("{n}.yaml")), text).unwrap();
    }
}

fn effect(project: &Path, operation: &str) -> Effect {
    let text = format!(
        "apiVersion: countersign/v1\nkind: Proposal\nname: one\nenvironment: prod\ntarget: m\noperations:\n{operation}"
    );
    let observed =
        observe(parse_proposal("a", text), project, &target("m"), &Limits::default()).unwrap();
    let plan = Plan::make(observed).unwrap();
    Plan::open(plan.bytes().to_vec()).unwrap();
    plan.document().effect.clone()
}

fn named(id: &ResourceId, version: &str) -> String {
    let space = match id.namespace.as_str() {
        "" => String::new(),
        namespace => format!(", namespace: {namespace}"),
    };
    format!("{{apiVersion: {version}, kind: {}, name: \"{}\"{space}}}", id.kind, id.name)
}

#[test]
fn what_is_not_parsed_makes_no_difference() {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures");
    let [whole, large] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    copied(&fixtures.join("shop"), &whole.path().join("m"));
    copied(&fixtures.join("shop"), &large.path().join("m"));
    pad(&large.path().join("m/pad"));
    let tree = Tree::read(&fixtures, &target("shop"), &Limits::default()).unwrap();
    let mut compared = 0;
    for (id, value) in tree.into_objects() {
        let named = named(&id, value["apiVersion"].as_str().unwrap());
        let mut operations = vec![format!("- delete: {named}\n")];
        let patch = |merge: &str| format!("- patch:\n    resource: {named}\n    merge: {merge}\n");
        operations.push(patch("{metadata: {labels: {team: \"other\"}}}"));
        if value.pointer("/spec/template").is_some() {
            operations.push(patch(
                "{spec: {template: {metadata: {labels: {tier: \"x\"}, annotations: {a: \"b\"}}}}}",
            ));
        }
        for operation in operations {
            let (whole, large) =
                (effect(whole.path(), &operation), effect(large.path(), &operation));
            assert_eq!(whole, large, "{operation}");
            compared += 1;
        }
    }
    assert!(compared > 70, "{compared}");
}
