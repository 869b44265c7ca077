//! A forged plan is refused with the false field's location, even if it is canonical, signed by the
//! enrolled planner and approved by two people.

use countersign_core::document::canonical;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::Statement;
use countersign_core::trust::envelope::{Envelope, seal};
use countersign_core::trust::sign::Sign as _;
use countersign_manifest::document::planner::PlannerPredicate;
use countersign_plan::{OpenError, Plan};
use serde_json::{Value, json};

use crate::support::project::{Project, key_of};

/// The plan as a value.
fn document(project: &Project) -> Value {
    serde_json::from_slice(&std::fs::read(project.plan_file("plan.json")).unwrap()).unwrap()
}

/// Puts another plan in place of the one that is there, with a planner's statement and approvals of
/// its own.
fn put(project: &Project, document: &Value) {
    let bytes = canonical::to_bytes(document).unwrap();
    std::fs::write(project.plan_file("plan.json"), &bytes).unwrap();
    let planner = project.machine_key("planner");
    let old = std::fs::read(project.plan_file("planner.intoto.json")).unwrap();
    let old = Envelope::parse(&old).unwrap().verify(&[planner.public()]).unwrap();
    let old = Statement::<PlannerPredicate>::from_bytes(old.payload()).unwrap();
    let new = Statement { plan: Digest::of(&bytes), ..old };
    let sealed = seal(&new.to_bytes().unwrap(), &planner).unwrap();
    std::fs::write(project.plan_file("planner.intoto.json"), sealed).unwrap();
    for person in ["alice", "bob"] {
        project.write_approval(&key_of(person), project.approval(person));
    }
}

/// The plan with another value at a pointer.
fn with(document: &Value, at: &str, value: Value) -> Value {
    let mut changed = document.clone();
    let place = changed.pointer_mut(at).unwrap_or_else(|| panic!("{at}"));
    assert_ne!(*place, value, "{at}");
    *place = value;
    changed
}

#[test]
fn an_honest_plan_that_is_signed_like_this_passes() {
    let project = Project::planned();
    let honest = document(&project);
    put(&project, &honest);
    project.apply().assert_code(Code::Ok);
}

#[test]
fn a_derived_member_that_lies_is_named() {
    let id = "/ConfigMap/shop/limits";
    let cases = [
        ("/effect/changes/0/actions", json!([])),
        ("/effect/changes/0/actions", json!(["create"])),
        ("/effect/changes/0/preview/state", json!("server")),
        ("/effect/changes/0/preview/because", json!("trust me")),
        ("/effect/changes/0/withoutEffect", json!(["/data/beta"])),
        ("/effect/changes/0/propagation", json!("Orphan")),
        ("/effect/changes/0/id", json!(id)),
        ("/effect/impact/update", json!(0)),
        ("/effect/impact/delete", json!(1)),
        ("/effect/impact/byClass/outage", json!(1)),
        ("/effect/impact/byKind", json!({})),
        ("/effect/masking", json!("key")),
        ("/effect/waves", json!([])),
        ("/effect/waves/0/0", json!(id)),
    ];
    let project = Project::planned();
    let honest = document(&project);
    for (at, value) in cases {
        let project = Project::planned();
        put(&project, &with(&honest, at, value));
        let named = at.trim_end_matches("/0");
        let said = project.apply();
        let message = said.assert_code(Code::PlanIntegrity);
        assert!(message.contains(named), "{named}: {message}");
        project.assert_apply_refused(Code::PlanIntegrity, "does not follow from the rest of it");
    }
}

#[test]
fn an_understated_plan_is_stale_and_an_overstated_one_is_judged_as_recorded_too() {
    let honest = document(&Project::planned());
    for (class, code, what) in [
        ("none", Code::PlanStale, "its class is mutating now"),
        ("data-loss", Code::PolicyDenied, "policies deny"),
    ] {
        let mut forged = with(&honest, "/effect/changes/0/class", json!(class));
        forged["effect"]["impact"]["byClass"]["mutating"] = json!(0);
        forged["effect"]["impact"]["byClass"][class] = json!(1);
        let project = Project::planned();
        put(&project, &forged);
        project.assert_apply_refused(code, what);
    }
}

#[test]
fn a_plan_that_contradicts_itself_is_refused_offline() {
    let before = "/effect/changes/0/before/data/beta";
    let cases = [
        ("/effect/changes/0/after/data/beta", json!("maybe"), "`after` is not what"),
        (before, json!("maybe"), "in the files does not match `before`"),
        ("/effect/changes/0/before", Value::Null, "the object is not there"),
        ("/effect/changes/0/after", Value::Null, "`after` is not what"),
        ("/effect/changes/0/unknown", json!(["/data/beta"]), "has no unknown"),
        ("/effect/changes/0/guard", json!({"uid": "1"}), "has no unknown"),
        ("/effect/changes/0/warnings", json!(["w"]), "has no unknown"),
        ("/effect/changes/0/operation", json!("other"), "does not match exactly one change"),
        ("/effect/changes/0/resource/name", json!("limits"), "does not name the object"),
        ("/effect/changes", json!([]), "does not match exactly one change"),
        ("/effect/files", json!([]), "does not match `before`"),
        ("/effect/files/0/before", json!("a: b\n"), "does not match `before`"),
        ("/effect/files/0/after", json!("a: b\n"), "does not match `before` or `after`"),
        ("/effect/files/0/after", Value::Null, "does not match `before` or `after`"),
        ("/effect/files/0/before", Value::Null, "does not match `before`"),
        ("/effect/files/0/path", json!("../flags.yaml"), "no change of this plan belongs there"),
        ("/effect/files/0/path", json!("/etc/flags.yaml"), "no change of this plan belongs there"),
        ("/effect/files/0/path", json!("a\u{0}.yaml"), "no change of this plan belongs there"),
        ("/effect/files/0/path", json!(".git/flags.yaml"), "no change of this plan belongs there"),
        ("/effect/files/0/path", json!("shop/flags.sh"), "no change of this plan belongs there"),
        (
            "/effect/stack",
            json!({"template": null, "parameters": {}, "role": "",
            "notifications": [], "rollback": null, "onFailure": "", "deploymentMode": "STANDARD", "importExisting": false, "tags": {},
            "capabilities": [], "resolved": {}, "deployed": null, "said": [], "exports": []}),
            "only one of `files`, `stack` and `module`",
        ),
        ("/proposal/operations", json!([]), "does not match exactly one change"),
        ("/proposal/operations/0/id", json!("other"), "does not match exactly one change"),
    ];
    let honest = document(&Project::planned());
    for (at, value, what) in cases {
        let project = Project::planned();
        put(&project, &with(&honest, at, value));
        project.assert_apply_refused(Code::PlanIntegrity, what);
    }
}

#[test]
fn an_observed_member_that_lies_is_stale_when_observed_again() {
    let honest = document(&Project::planned());
    let text = honest.pointer("/effect/files/0/before").unwrap().as_str().unwrap().to_owned();
    let after = honest.pointer("/effect/files/0/after").unwrap().as_str().unwrap().to_owned();
    // Another state of the object, told without a contradiction.
    let mut other = with(&honest, "/effect/changes/0/before/data/beta", json!("maybe"));
    other = with(&other, "/effect/files/0/before", json!(text.replace("\"off\"", "\"maybe\"")));
    // A comment that was never there.
    let mut comment = with(&honest, "/effect/files/0/before", json!(format!("# Safe.\n{text}")));
    comment = with(&comment, "/effect/files/0/after", json!(format!("# Safe.\n{after}")));

    let cases = [
        (other, "/data/beta is \"off\", was \"maybe\" when planned"),
        (
            with(&honest, "/effect/files/0/path", json!("shop/other.yaml")),
            "its objects do not stand there any more",
        ),
        (comment, "its text is not what it was when planned"),
    ];
    for (lie, what) in cases {
        let project = Project::planned();
        put(&project, &lie);
        project.verify().assert_code(Code::Ok);
        project.assert_apply_refused(Code::PlanStale, what);
    }
}

#[test]
fn another_target_planner_or_version_is_refused() {
    let cases = [
        ("/proposal/project", json!("mart"), Code::NotApplyable, "the plan is for project mart"),
        ("/proposal/environment", json!("dev"), Code::NotApplyable, "has no environment dev"),
        ("/proposal/target", json!("other"), Code::NotApplyable, "has no target other"),
        ("/proposal/planner", json!("applier"), Code::PlanIntegrity, "who is not a `planner`"),
        ("/proposal/planner", json!("nobody"), Code::PlanIntegrity, "who is not a `planner`"),
        ("/effect/target/path", json!("other"), Code::PlanStale, "the plan was made against"),
        ("/effect/target/project", json!("mart"), Code::PlanStale, "the plan was made against"),
        ("/rules", json!(5), Code::PlanIntegrity, "by version 5 of the rules"),
        ("/rules", json!(0), Code::PlanIntegrity, "by version 0 of the rules"),
        ("/rules", json!("1"), Code::PlanIntegrity, "of the rules"),
        ("/apiVersion", json!("countersign/v2"), Code::PlanIntegrity, "canonical plan document"),
        ("/kind", json!("Proposal"), Code::PlanIntegrity, "canonical plan document"),
    ];
    let honest = document(&Project::planned());
    for (at, value, code, what) in cases {
        let project = Project::planned();
        put(&project, &with(&honest, at, value));
        project.assert_apply_refused(code, what);
    }
    let project = Project::planned();
    put(&project, &with(&honest, "/rules", json!(5)));
    project.assert_apply_refused(Code::PlanIntegrity, "plan again with this version");
}

/// Every node of the document, changed in every way that keeps it JSON: whatever still opens is
/// something that was asked or seen, never something that follows.
#[test]
fn a_changed_shape_never_opens_as_a_plan() {
    let honest = document(&Project::planned());
    let mut nodes = Vec::new();
    pointers(&honest, String::new(), &mut nodes);
    assert!(nodes.len() > 80, "{nodes:?}");
    for at in &nodes {
        let node = honest.pointer(at).unwrap();
        for changed in shapes(node) {
            let document = with(&honest, at, changed.clone());
            let bytes = canonical::to_bytes(&document).unwrap();
            let Ok(plan) = Plan::open(bytes.clone()) else { continue };
            assert_eq!(plan.bytes(), bytes);
            let free = ["/proposal/intent/", "/effect/facts/", "/proposal/operations/0/reason"];
            let named = [
                "/proposal/requestedBy",
                "/proposal/name",
                "/proposal/project",
                "/proposal/environment",
                "/proposal/target",
                "/proposal/planner",
                "/effect/target/path",
                "/effect/target/project",
                "/proposal/operations/0/wait/ready",
                "/proposal/operations/0/wait/timeoutSeconds",
                "/proposal/operations/0/force",
                "/proposal/operations/0/replace",
                "/proposal/operations/0/body/resource/apiVersion",
            ];
            // Texts are parsed, so their white space is free.
            let is_text =
                ["/effect/files/0/before", "/effect/files/0/after"].contains(&at.as_str());
            if is_text && changed.as_str().map(str::trim) == node.as_str().map(str::trim) {
                continue;
            }
            // The reader replaces a recorded risk with its own.
            if plan.recorded_risk().is_some() {
                let own = &open(&honest).unwrap().document().effect.clone();
                let effect = &plan.document().effect;
                assert_eq!((&effect.changes, effect.files()), (&own.changes, own.files()), "{at}");
                continue;
            }
            let told =
                free.iter().any(|start| at.starts_with(start)) || named.contains(&at.as_str());
            assert!(told, "{at} opens as {changed}");
        }
    }
}

#[test]
fn a_member_too_many_or_too_few_is_refused_by_name() {
    let honest = document(&Project::planned());
    let mut nodes = Vec::new();
    pointers(&honest, String::new(), &mut nodes);
    let mut members = 0;
    for at in nodes.iter().filter(|at| honest.pointer(at).unwrap().is_object()) {
        let object = honest.pointer(at).unwrap().as_object().unwrap();
        let mut more = honest.clone();
        more.pointer_mut(at).unwrap()["zz"] = json!(1);
        assert!(open(&more).is_err(), "{at} with a member that nobody knows");
        for name in object.keys() {
            let mut less = honest.clone();
            less.pointer_mut(at).unwrap().as_object_mut().unwrap().remove(name);
            match open(&less) {
                // This list is left out if it is empty. The reader finds its entries again.
                Ok(plan) if name == "unexamined" => {
                    assert!(!plan.document().effect.impact.unexamined.is_empty());
                }
                opened => assert!(opened.is_err(), "{at} without {name}"),
            }
            members += 1;
        }
    }
    assert!(members > 80, "{members}");
}

fn open(document: &Value) -> Result<Plan, OpenError> {
    Plan::open(canonical::to_bytes(document).unwrap())
}

/// Pointers to every node but the whole.
fn pointers(value: &Value, at: String, found: &mut Vec<String>) {
    match value {
        Value::Object(members) => {
            for (name, value) in members {
                pointers(
                    value,
                    format!("{at}/{}", name.replace('~', "~0").replace('/', "~1")),
                    found,
                );
            }
        }
        Value::Array(items) => {
            for (index, value) in items.iter().enumerate() {
                pointers(value, format!("{at}/{index}"), found);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
    if !at.is_empty() {
        found.push(at);
    }
}

/// Other values in place of one.
fn shapes(value: &Value) -> Vec<Value> {
    let mut other = vec![
        Value::Null,
        json!(true),
        json!(7),
        json!(-1),
        json!(1.5),
        json!("text"),
        json!([]),
        json!({}),
        json!([value]),
        json!({"x": value}),
    ];
    match value {
        Value::Object(members) => other.push(members.values().cloned().collect()),
        Value::Array(items) => {
            other.push(items.iter().chain(items.last()).cloned().collect());
            other.push(items.iter().skip(1).cloned().collect());
        }
        Value::String(text) => {
            other.push(json!(format!("{text} ")));
            other.push(json!(text.to_uppercase()));
        }
        Value::Bool(known) => other.push(json!(!known)),
        Value::Null | Value::Number(_) => {}
    }
    other.retain(|other| other != value);
    other
}
