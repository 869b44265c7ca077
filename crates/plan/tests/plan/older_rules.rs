//! A plan with rules version 1 keeps its bytes, is also evaluated under the current rules, and
//! cannot be forged.

use countersign_core::document::canonical;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::effect::Class;
use countersign_plan::{OpenError, Plan};
use serde_json::{Value, json};

/// A deletion of a StatefulSet: class `outage`.
const PLAN: &[u8] = include_bytes!("../../../../fixtures/plans/rules-1.json");

/// The plan with other values at some pointers.
fn forged(edits: &[(&str, Value)]) -> Vec<u8> {
    let mut document: Value = serde_json::from_slice(PLAN).unwrap();
    for (pointer, value) in edits {
        let (above, name) = pointer.rsplit_once('/').unwrap();
        let parent = document.pointer_mut(above).unwrap();
        match name.parse::<usize>() {
            Ok(index) => parent[index] = value.clone(),
            Err(_) => parent[name] = value.clone(),
        }
    }
    canonical::to_bytes(&document).unwrap()
}

#[test]
fn it_opens_with_its_own_digest() {
    let plan = Plan::open(PLAN.to_vec()).unwrap();
    assert_eq!((plan.bytes(), plan.digest()), (PLAN, Digest::of(PLAN)));
    assert!(plan.understated().is_empty());
    assert!(plan.document().effect.complete);
    let files = plan.files_in_order();
    assert_eq!(files.len(), 1);
    let holds = |text: &Option<String>| text.as_ref().unwrap().contains("kind: StatefulSet");
    assert!(holds(&files[0].before) && !holds(&files[0].after), "{files:#?}");
}

#[test]
fn the_worse_class_counts() {
    let milder = forged(&[
        ("/effect/changes/0/class", json!("mutating")),
        ("/effect/impact/byClass/mutating", json!(1)),
        ("/effect/impact/byClass/outage", json!(0)),
        ("/effect/impact/dependents", json!([])),
    ]);
    let plan = Plan::open(milder).unwrap();
    let effect = &plan.document().effect;
    assert_eq!(effect.changes[0].class, Class::Outage);
    assert_eq!((effect.impact.by_class[&Class::Outage], effect.impact.dependents.len()), (1, 1));
    assert_eq!(plan.assessments()[0].class, Class::Outage);
    assert_eq!(plan.understated().len(), 2, "the class and the dependent");

    let worse = Plan::open(forged(&[
        ("/effect/changes/0/class", json!("data-loss")),
        ("/effect/impact/byClass/outage", json!(0)),
        ("/effect/impact/byClass/data-loss", json!(1)),
    ]))
    .unwrap();
    assert_eq!(
        worse.document().effect.changes[0].class,
        Class::Outage,
        "policies see the reader's class"
    );
    assert_eq!(worse.recorded_risk().unwrap().class, Class::DataLoss);
    assert!(worse.understated().is_empty());
}

#[test]
fn a_flag_of_a_later_release_is_shown() {
    let plan = Plan::open(forged(&[("/effect/changes/0/flags", json!(["later-flag"]))])).unwrap();
    assert!(plan.risk_notes().iter().any(|note| note.contains("later-flag")));
}

#[test]
fn what_contradicts_itself_is_refused() {
    let text = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: more, namespace: shop}\n";
    for (what, edits) in [
        ("a file that keeps the object", vec![("/effect/files/0/after", json!(text))]),
        ("another path", vec![("/effect/files/0/path", json!(".github/workflows/x.yaml"))]),
        ("other steps", vec![("/effect/changes/0/actions", json!(["update"]))]),
        ("a result that is no deletion", vec![("/effect/changes/0/after", json!({"a": 1}))]),
        ("no order", vec![("/effect/waves", json!([]))]),
        ("a member of later rules", vec![("/effect/unread", json!([]))]),
        ("a setting of later rules", vec![("/effect/target/namespace", json!("shop"))]),
    ] {
        let opened = Plan::open(forged(&edits));
        assert!(opened.is_err(), "{what}: {opened:#?}");
    }
}

#[test]
fn a_plan_of_later_rules_is_refused_by_its_version() {
    let refused = Plan::open(forged(&[("/rules", json!(99))])).unwrap_err();
    assert!(matches!(&refused, OpenError::Rules { found } if found == "99"), "{refused}");
}
