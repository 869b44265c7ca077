//! The first line of an alarm.

use countersign_review::ChangeContext;
use serde_json::{Value, json};

use super::plans::change;
use super::whole_change::{plan, print, update};

#[test]
fn an_alarm_fits_one_line_and_names_production() {
    for length in [1, 20, 40, 63] {
        let name = "a".repeat(length);
        let id = format!("apps/Deployment/{name}/{name}");
        let deletion = change(&id, json!(["delete"]), "outage", json!({"spec": {}}), Value::Null);
        let edit =
            update("/ConfigMap/shop/a", json!({"data": {"a": "1"}}), json!({"data": {"a": "2"}}));
        let plans = [plan("staging", &[deletion]), plan("prod", &[edit])];
        let gap_summary = Some("17 files were not understood.");
        let [text, _] = print(&plans, ChangeContext { gap_summary, ..ChangeContext::default() });
        let line = text.lines().next().unwrap();
        assert!(line.starts_with("OUTAGE in staging: deletes Deployment"), "{line}");
        assert!(line.len() <= 100 && line.contains("prod"), "{line}");
    }
}

#[test]
fn a_first_line_counts_places_whose_names_have_no_room() {
    let edit =
        update("/ConfigMap/shop/a", json!({"data": {"a": "1"}}), json!({"data": {"a": "2"}}));
    let names = ["staging-in-the-first-region-of-europe", "staging-in-the-second-region-of-europe"];
    let plans = names.map(|name| plan(name, std::slice::from_ref(&edit)));
    let [text, _] = print(&plans, ChangeContext::default());
    let line = text.lines().next().unwrap();
    assert!(line.ends_with("ConfigMap shop/a in 2 environments."), "{text}");
}
