//! The schema of proposals describes itself.

use countersign_change::proposal::schema;
use serde_json::{Value, json};

#[test]
fn every_member_of_a_proposal_is_described_and_in_place() {
    fn described(schema: &Value, at: &str) {
        if let Some(members) = schema.get("properties").and_then(Value::as_object) {
            for (name, member) in members {
                assert!(member.get("description").is_some(), "{at}/{name}");
                described(member, &format!("{at}/{name}"));
            }
            assert_eq!(schema.get("additionalProperties"), Some(&json!(false)), "{at}");
        }
        for item in schema.get("anyOf").and_then(Value::as_array).into_iter().flatten() {
            described(item, at);
        }
        if let Some(items) = schema.get("items") {
            described(items, at);
        }
    }
    let schema = schema::proposal();
    described(&schema, "");
    assert!(!schema.to_string().contains("$ref"), "{schema:#}");
    assert!(!schema.to_string().contains("\"default\""), "{schema:#}");
}
