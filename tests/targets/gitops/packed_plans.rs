//! A plan stores each object once, and every reader gets all of it back.

use countersign_core::document::canonical;
use countersign_plan::{OpenError, Plan};
use serde_json::{Value, json};

use super::signed_sources::team;
use super::{object, stream};
use crate::team::requests::signed_sources::rewrite_rules;
use crate::team::requests::team::Team;

const PLAN: &str = "plans/one-apps/plan.json";
const LIMIT: i64 = 9_223_372_036_854_775_001;

const POLICY: &str = r#"package team.sees_everything

warn contains {"msg": msg} if {
	some change in input.effect.changes
	some file in input.effect.files
	contains(file.before, "version: one")
	contains(file.after, "version: two")
	limit := change.after.spec.limit
	limit > 9223372036854775000
	msg := sprintf("saw %s and %d", [change.before.metadata.labels.version, limit])
}
"#;

/// A large object whose label is to change, and a plan of that.
fn planned(renderer: &str) -> (Team, usize) {
    let fields: String = (0..400)
        .map(|number| {
            format!("  field{number}: its description is long enough to be worth leaving out\n")
        })
        .collect();
    let text = format!(
        "apiVersion: shop.example/v1\nkind: Part\nmetadata:\n  name: big\n  namespace: shop\n  labels:\n    version: one\nspec:\n  limit: {LIMIT}\n{fields}"
    );
    let root = stream(&[object("Kustomization", "parts", "path: parts")]);
    let files: &[(&str, &str)] = match renderer {
        "flux" => &[("cluster/all.yaml", &root), ("parts/big.yaml", &text)],
        _ => &[
            ("cluster/Chart.yaml", "{apiVersion: v2, name: parts, version: 1.0.0}"),
            ("cluster/templates/big.yaml", &text),
        ],
    };
    let team = team(renderer, "", files);
    team.write("../policy.rego", POLICY);
    rewrite_rules(&team, "mkdir -p policies; cp ../policy.rego policies/");
    team.says(
        "sed -i 's/version: one/version: two/' $(git ls-files '*big.yaml'); check",
        11,
        "one-apps",
    );
    (team, text.len())
}

#[test]
fn an_object_is_stored_once_and_readers_see_both_versions() {
    for renderer in ["flux", "helm"] {
        let (team, size) = planned(renderer);
        let stored = team.read(PLAN);
        assert_eq!(stored.matches("field399").count(), 1, "{renderer}");
        assert!(stored.len() < size * 5 / 4, "{renderer}: {} for {size}", stored.len());
        canonical::read_value(stored.as_bytes()).unwrap();

        let plan = Plan::open(stored.into_bytes()).unwrap();
        let change = &plan.document().effect.changes[0];
        assert_eq!(change.after["spec"], change.before["spec"]);
        assert_eq!(change.after["spec"]["limit"], LIMIT);
        let review = team.ok("cs review plans/one-apps -o json");
        assert!(review.contains(&format!("saw one and {LIMIT}")), "{review}");
        team.says(
            "cs plan --base main --locked; approve bob; check; land; cs audit --rebuild",
            0,
            "one-apps",
        );
    }
}

#[test]
fn packed_members_that_do_not_fit_are_refused() {
    let (team, _) = planned("flux");
    let stored: Value = serde_json::from_str(&team.read(PLAN)).unwrap();
    let open = |edit: &dyn Fn(&mut Value)| {
        let mut forged = stored.clone();
        edit(&mut forged);
        Plan::open(canonical::to_bytes(&forged).unwrap())
    };
    open(&|_| ()).unwrap();
    let edits: [&dyn Fn(&mut Value); 6] = [
        // A reader that does not unpack would see this member.
        &|plan| plan["effect"]["changes"][0]["after"] = json!({}),
        &|plan| plan["effect"]["files"][0]["after"] = json!("harmless"),
        &|plan| plan["effect"]["files"][0]["yamlOf"] = json!(7),
        &|plan| plan["effect"]["files"] = json!(vec![&stored["effect"]["files"][0]; 2]),
        &|plan| plan["effect"]["changes"][0]["parsedFrom"] = json!(0),
        &|plan| plan["largeNumbers"] = json!(["/proposal/name"]),
    ];
    for (number, edit) in edits.into_iter().enumerate() {
        assert!(matches!(open(edit), Err(OpenError::Unpack(_))), "edit {number}");
    }
    // The operation has the digest of the text that the patch must lead to.
    let other =
        open(&|plan| plan["effect"]["changes"][0]["afterPatch"][0]["value"] = json!("three"));
    assert!(matches!(other, Err(OpenError::Contradiction(_))));
    assert!(open(&|plan| plan["rules"] = json!(2)).is_err());
}
