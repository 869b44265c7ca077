//! In which environments and projects an approval counts.

use countersign_core::document::statement::{Decision, Purpose};
use serde_json::json;

use crate::support::history::{History, PROD, STAGING};
use crate::support::people::{DEVELOPER, OPERATORS, label};
use crate::support::records::Record;

/// Edits a file of staging that prod builds on. Returns the change and its plan for prod.
fn propose_shared_overlay(history: &mut History) -> [Record; 2] {
    let edits = [history.scale(STAGING)];
    let references = [edits[0].clone().into_reference()];
    let prod = history.plan("prod", "mutating", &references);
    let staging = history.plan_with("staging", "mutating", &references, |plan| {
        plan["proposal"]["environment"] = "staging".into();
    });
    let change = history.propose_with("scale", &["prod", "staging"], &edits, |change| {
        for (name, plan) in [("prod", &prod), ("staging", &staging)] {
            change["environments"][name]["otherPaths"] = json!([]);
            change["plans"][name] = json!({
                "environment": name, "target": "web", "digest": plan.digest, "class": "mutating",
            });
        }
    });
    [change, prod]
}

/// Commits a change with an approval by alice that names no project, and one by bob that does.
fn merge_for_project(history: &mut History, id: &str, purpose: Purpose) -> usize {
    let edit = history.scale(PROD);
    let change = history.propose("scale", &["prod"], &[edit]);
    history.approve(&change, &["alice"]);
    history.decide(&change, "bob", purpose, |approval| approval.project_id = Some(label(id)));
    history.commit()
}

/// Updates an image under terms of which one necessary signature names a project.
fn update_for_project(history: &mut History, id: &str) -> usize {
    let terms = history.propose_terms(|_| {});
    history.approve(&terms, OPERATORS);
    history.decide(&terms, "carol", Purpose::Standing, |approval| {
        approval.project_id = Some(label(id))
    });
    history.commit();
    history.replace(PROD, "web:1.0", "web:1.1");
    history.commit()
}

scenarios! {
    fn staging_does_not_sign_a_change_that_also_names_prod(history) {
        let [change, _] = propose_shared_overlay(history);
        history.approve(&change, DEVELOPER);
        vec![history.commit()]
    }

    fn a_change_passes_with_the_quorums_of_all_its_environments(history) {
        let [change, _] = propose_shared_overlay(history);
        history.approve(&change, &["bob", "carol", "dave"]);
        history.commit();
        vec![]
    }

    fn approved_plans_excuse_their_environment(history) {
        let [change, prod] = propose_shared_overlay(history);
        history.approve(&change, DEVELOPER);
        history.approve(&prod, OPERATORS);
        history.commit();
        vec![]
    }

    fn a_missing_plan_does_not_excuse_its_environment(history) {
        let [change, prod] = propose_shared_overlay(history);
        history.approve(&change, DEVELOPER);
        history.remove_all(&prod.directory);
        vec![history.commit()]
    }

    fn an_emergency_in_staging_does_not_sign_for_prod(history) {
        let [change, _] = propose_shared_overlay(history);
        history.decide(&change, "dave", Purpose::Emergency, |_| {});
        vec![history.commit()]
    }

    fn an_approval_counts_in_the_project_whose_id_it_names(history) {
        history.set_project_id("ours");
        merge_for_project(history, "ours", Purpose::Apply);
        vec![]
    }

    fn an_approval_with_another_project_id_does_not_count(history) {
        history.set_project_id("ours");
        vec![merge_for_project(history, "theirs", Purpose::Apply)]
    }

    fn an_approval_with_a_project_id_does_not_count_in_a_project_without_one(history) {
        vec![merge_for_project(history, "theirs", Purpose::Apply)]
    }

    fn an_emergency_with_another_project_id_does_not_count(history) {
        history.set_project_id("ours");
        vec![merge_for_project(history, "theirs", Purpose::Emergency)]
    }

    fn a_rejection_with_another_project_id_stands(history) {
        history.set_project_id("ours");
        let edit = history.scale(PROD);
        let change = history.propose("scale", &["prod"], &[edit]);
        history.approve(&change, OPERATORS);
        history.decide(&change, "carol", Purpose::Apply, |rejection| {
            rejection.decision = Decision::Reject;
            rejection.project_id = Some(label("theirs"));
        });
        vec![history.commit()]
    }

    fn terms_count_in_the_project_whose_id_their_signatures_name(history) {
        history.set_project_id("ours");
        update_for_project(history, "ours");
        vec![]
    }

    fn a_signature_with_another_project_id_signs_no_terms(history) {
        history.set_project_id("ours");
        vec![update_for_project(history, "theirs")]
    }
}
