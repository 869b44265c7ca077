//! A worse class never lifts a denial, a warning or a required role of the built-in rules.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Class;
use countersign_policy::bundle::Bundle;
use countersign_project::files::open_folder;
use countersign_project::policy::folders::{BundleFolder, load_bundle};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::{evaluate_bytes, folder, limits, program, small_plan};

/// A plan with every combination of what the rules look at, all of one class.
fn plan(class: Class, certainty: &str) -> Value {
    let mut plan = small_plan();
    let template = plan["effect"]["changes"][0].clone();
    let (mut changes, mut stateful) = (Vec::new(), Vec::new());
    for kind in ["StatefulSet", "Namespace", "CustomResourceDefinition"] {
        for variant in 0..8 {
            let mut change = template.clone();
            change["id"] = json!(format!("/{kind}/shop/n{variant}"));
            change["resource"]["kind"] = json!(kind);
            change["actions"] = json!([if variant & 1 == 0 { "update" } else { "delete" }]);
            change["flags"] = if variant & 2 == 0 { json!([]) } else { json!(["guard-removed"]) };
            (change["class"], change["certainty"]) = (json!(class), json!(certainty));
            stateful.extend((variant & 4 == 0).then(|| change["id"].clone()));
            changes.push(change);
        }
    }
    plan["effect"]["impact"]["byClass"][class.to_string()] = json!(changes.len());
    plan["effect"]["impact"]["stateful"] = json!(stateful);
    plan["effect"]["changes"] = json!(changes);
    plan
}

/// What a verdict imposes. A denial of a change stands in for a warning about it.
fn consequences(bundle: &Bundle, plan: &Value) -> BTreeSet<(&'static str, String)> {
    let verdict = evaluate_bytes(program(), bundle, plan.to_string().as_bytes(), limits()).unwrap();
    let mut found = BTreeSet::new();
    for (what, findings) in
        [("denied", &verdict.deny), ("told", &verdict.deny), ("told", &verdict.warn)]
    {
        let subjects =
            findings.iter().map(|f| if f.change.is_empty() { &f.rule } else { &f.change });
        found.extend(subjects.map(|subject| (what, subject.clone())));
    }
    found.extend(verdict.require_approval.iter().map(|one| ("role", one.role.to_string())));
    found
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    #[test]
    fn a_worse_class_of_any_certainty_lifts_nothing([disposable, allowed, role] in any::<[bool; 3]>()) {
        let settings = json!({"settings": {
            "data_loss_environments": [if disposable { "prod" } else { "test" }],
            "destroy_allowed": [if allowed { "/*/shop/*" } else { "none" }],
            "limits_role": if role { "lead" } else { "" },
            "outage_role": "sre",
        }});
        let files = folder(&[("settings.json", &settings.to_string())]);
        let own = BundleFolder::for_plans("p", open_folder(files.path()).unwrap());
        let bundle = load_bundle(true, &[own]).unwrap();
        let mut so_far = BTreeSet::new();
        for class in Class::ALL {
            let lesser = so_far.clone();
            for certainty in ["possible", "unknown", "certain"] {
                let found = consequences(&bundle, &plan(class, certainty));
                let lifted: Vec<_> = lesser.difference(&found).collect();
                prop_assert!(lifted.is_empty(), "{class} ({certainty}) lifts {lifted:?}");
                so_far.extend(found);
            }
        }
        prop_assert!(so_far.contains(&("role", "sre".to_owned())));
    }
}
