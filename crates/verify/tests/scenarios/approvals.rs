//! Which decisions count.

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{Approval, Purpose};
use serde_json::{Value, json};

use crate::support::history::{HOUR, History, PROD, SHARED, STAGING};
use crate::support::people::{DEVELOPER, Key, OPERATORS, SshKey, label};
use crate::support::records::Record;

fn propose_scaling(history: &mut History) -> Record {
    let edit = history.scale(PROD);
    history.propose("scale", &["prod"], &[edit])
}

/// Commits a change with bob's approval, and one by alice that `adjust` changes.
fn merge_adjusted(history: &mut History, adjust: impl FnOnce(&mut Approval)) -> usize {
    let change = propose_scaling(history);
    history.approve(&change, &["bob"]);
    history.decide(&change, "alice", Purpose::Apply, adjust);
    history.commit()
}

fn merge_emergency(
    history: &mut History,
    person: &str,
    adjust: impl FnOnce(&mut Approval),
) -> usize {
    let change = propose_scaling(history);
    history.decide(&change, person, Purpose::Emergency, adjust);
    history.commit()
}

/// Commits a change with an SSH signature of alice's only key, and bob's approval.
fn merge_by_ssh(history: &mut History, is_p256: bool, device_flags: Option<u8>) -> usize {
    let key = SshKey { owner: "alice", is_p256, device_flags };
    history.edit_trust(|trust| trust["principals"][0]["keys"] = json!([key.line()]));
    history.pin();
    let change = propose_scaling(history);
    history.approve(&change, &["bob"]);
    history.approve_by_ssh(&change, key);
    history.commit()
}

/// Writes a change for `prod` whose two plans, `web` and `db`, have the same diff. Returns it and `db`.
fn propose_routine_and_dangerous_plan(history: &mut History) -> [Record; 2] {
    let edits = [history.scale(PROD)];
    let references = [edits[0].clone().into_reference()];
    let web = history.plan("web", "mutating", &references);
    let db = history.plan("db", "data-loss", &references);
    let change = history.propose_with("scale", &["prod"], &edits, |change| {
        change["environments"]["prod"] = json!({"class": "data-loss", "otherPaths": []});
        change["plans"] = json!({
            "web": {"environment": "prod", "target": "web", "digest": web.digest, "class": "mutating"},
            "db": {"environment": "prod", "target": "db", "digest": db.digest, "class": "data-loss"},
        });
    });
    [change, db]
}

/// Writes a change whose name comes first, and which lists the plan `web` of `scale-change` too.
fn propose_decoy(history: &mut History) -> Record {
    let mut document: Value =
        serde_json::from_str(history.text("plans/scale-change/change.json").unwrap()).unwrap();
    let mut decoy = document["change"].take();
    decoy["name"] = "a-change".into();
    decoy["plans"].as_object_mut().unwrap().remove("db");
    history.propose_with("a", &["prod"], &[], |change| *change = decoy)
}

/// Gives the routine plan of a change its own quorum, and returns that change.
fn approve_only_the_routine_plan(history: &mut History) -> Record {
    let [change, _] = propose_routine_and_dangerous_plan(history);
    let digest = Digest::of(history.text("plans/web/plan.json").unwrap().as_bytes());
    let plan = Record { directory: "plans/web/".to_owned(), file: "plan.json", digest };
    history.approve(&plan, OPERATORS);
    change
}

fn propose_plan_with_flag(history: &mut History, flag: &str) -> Record {
    let edits = [history.scale(PROD)];
    history.plan_with("web", "mutating", &edits, |plan| {
        plan["effect"]["changes"][0]["flags"] = json!([flag]);
    })
}

/// Pins a limit of one hour for approvals, and raises it. Then commits a change whose approvals were given
/// `seconds` before the pinned commit.
fn merge_after_raising_the_limit(history: &mut History, seconds: i64) -> usize {
    history.edit_trust(|trust| trust["limits"]["approvalMaxHours"] = 1.into());
    let approved_at = history.now.plus_seconds(-seconds);
    history.pin();
    let limit = history.edit_trust(|trust| trust["limits"]["approvalMaxHours"] = 24.into());
    let change = history.propose("limit", &["prod", "staging"], &[limit]);
    let expires_at = history.now.plus_seconds(HOUR);
    for person in ["alice", "bob", "carol", "dave"] {
        history
            .decide(&change, person, Purpose::Apply, |approval| approval.expires_at = expires_at);
    }
    history.commit();
    let change = propose_scaling(history);
    for person in OPERATORS {
        history.decide(&change, person, Purpose::Apply, |approval| {
            approval.approved_at = approved_at;
            approval.expires_at = approved_at.plus_seconds(24 * HOUR);
        });
    }
    history.commit()
}

scenarios! {
    fn a_quorum_signs_a_change(history) {
        merge_adjusted(history, |_| {});
        vec![]
    }

    fn one_signer_twice_is_one_approval(history) {
        let edit = history.scale(PROD);
        vec![history.merge(&["prod"], &[edit], &["alice", "alice"])]
    }

    fn strangers_machines_and_other_roles_do_not_count(history) {
        let edit = history.scale(PROD);
        vec![history.merge(&["prod"], &[edit], &["alice", "stranger", "robot", "dave"])]
    }

    fn a_person_fills_one_place_of_the_quorum(history) {
        let edit = history.scale(PROD);
        let change = history.propose_with("scale", &["prod"], &[edit], |change| {
            change["environments"]["prod"]["class"] = "data-loss".into();
        });
        history.approve(&change, &["alice", "carol"]);
        vec![history.commit()]
    }

    fn nobody_signs_in_the_name_of_another(history) {
        vec![merge_adjusted(history, |approval| approval.principal = label("carol"))]
    }

    fn an_approval_of_another_change_does_not_count(history) {
        let edit = history.replace(PROD, "replicas: 2", "replicas: 4");
        let approved = history.propose("scale", &["prod"], &[edit]);
        history.approve(&approved, OPERATORS);
        history.replace(PROD, "replicas: 4", "replicas: 2");
        propose_scaling(history);
        vec![history.commit()]
    }

    fn an_approval_counts_only_in_the_environments_that_are_named(history) {
        let edit = history.scale(PROD);
        vec![history.merge(&["staging"], &[edit], OPERATORS)]
    }

    fn a_change_of_another_project_does_not_count(history) {
        let members = [("project", "other", PROD), ("directory", "other/", "prod/db.yaml")];
        members.map(|(member, value, path)| {
            let edit = history.write(path, "a: 1\n");
            let change = history.propose_with(member, &["prod"], &[edit], |change| {
                change[member] = value.into();
            });
            history.approve(&change, OPERATORS);
            history.commit()
        }).to_vec()
    }

    fn an_approval_ends_when_it_expires(history) {
        let now = history.now;
        vec![merge_adjusted(history, |approval| approval.expires_at = now)]
    }

    fn a_clock_may_be_five_minutes_ahead(history) {
        merge_adjusted(history, |approval| approval.approved_at = approval.approved_at.plus_seconds(300));
        vec![]
    }

    fn an_approval_from_the_future_does_not_count(history) {
        vec![merge_adjusted(history, |approval| approval.approved_at = approval.approved_at.plus_seconds(301))]
    }

    fn an_approval_lasts_no_longer_than_trust_json_allows(history) {
        vec![merge_adjusted(history, |approval| approval.expires_at = approval.expires_at.plus_seconds(1))]
    }

    fn an_approval_under_a_newer_trust_json_does_not_count(history) {
        vec![merge_adjusted(history, |approval| approval.trust_version = "2".to_owned())]
    }

    fn a_revoked_approval_does_not_count(history) {
        let id = "000000000000000000000000000000bb";
        history.edit_trust(|trust| trust["revoked"]["approvals"] = json!([id]));
        history.pin();
        vec![merge_adjusted(history, |approval| approval.approval_id = id.parse().unwrap())]
    }

    fn a_revoked_key_does_not_count(history) {
        history.edit_trust(|trust| {
            let keys = ["alice", "spare"].map(|name| Key::of(name).public.to_openssh());
            trust["principals"][0]["keys"] = json!(keys);
            trust["revoked"]["keys"] = json!([Key::of("alice").public.fingerprint()]);
        });
        history.pin();
        vec![merge_adjusted(history, |_| {})]
    }

    fn a_signature_for_another_purpose_does_not_count(history) {
        let change = propose_scaling(history);
        history.approve(&change, &["bob"]);
        history.decide(&change, "alice", Purpose::Review, |_| {});
        vec![history.commit()]
    }

    fn a_rejection_stops_a_quorum(history) {
        let change = propose_scaling(history);
        history.reject(&change, "carol");
        history.wait(48 * HOUR);
        history.approve(&change, OPERATORS);
        vec![history.commit()]
    }

    fn a_later_approval_withdraws_a_rejection_even_after_it_has_expired(history) {
        let change = propose_scaling(history);
        history.reject(&change, "carol");
        history.reject(&change, "dave");
        history.wait(1);
        history.approve(&change, &["carol"]);
        history.wait(48 * HOUR);
        history.approve(&change, OPERATORS);
        history.commit();
        vec![]
    }

    fn approvals_of_a_plan_and_of_its_change_add_up(history) {
        let edit = history.scale(PROD);
        let [change, plan] = history.propose_with_plan("web", &[edit]);
        history.approve(&change, &["alice"]);
        history.approve(&plan, &["bob"]);
        history.commit();
        vec![]
    }

    fn a_routine_plan_does_not_sign_for_a_dangerous_one(history) {
        let [change, _] = propose_routine_and_dangerous_plan(history);
        history.approve(&change, OPERATORS);
        vec![history.commit()]
    }

    fn leaving_out_the_dangerous_plan_does_not_lower_the_quorum(history) {
        let [change, dangerous] = propose_routine_and_dangerous_plan(history);
        history.approve(&change, OPERATORS);
        history.remove_all(&dangerous.directory);
        vec![history.commit()]
    }

    fn a_plan_loses_the_approvals_of_a_change_that_is_deleted(history) {
        let [change, _] = propose_routine_and_dangerous_plan(history);
        history.approve(&change, OPERATORS);
        let first = history.commit();
        history.put(&format!("{}change.json", change.directory), None);
        history.commit();
        vec![first]
    }

    fn a_plan_loses_the_approvals_of_a_change_that_is_replaced(history) {
        let [change, _] = propose_routine_and_dangerous_plan(history);
        history.approve(&change, OPERATORS);
        let first = history.commit();
        let other = history.write("README.md", "Nothing to sign\n");
        history.propose("scale", &["prod"], &[other]);
        history.commit();
        vec![first]
    }

    fn an_unsigned_change_does_not_take_a_plan_from_a_waiting_one(history) {
        let change = approve_only_the_routine_plan(history);
        history.approve(&change, &["alice"]);
        propose_decoy(history);
        vec![history.commit()]
    }

    fn an_approved_change_does_not_take_a_plan_from_a_rejected_one(history) {
        let change = approve_only_the_routine_plan(history);
        history.reject(&change, "bob");
        let decoy = propose_decoy(history);
        history.approve(&decoy, &["alice"]);
        vec![history.commit()]
    }

    fn a_change_in_a_ref_does_not_take_a_plan_from_a_rejected_one(history) {
        let change = approve_only_the_routine_plan(history);
        history.reject(&change, "bob");
        let merge = history.commit();
        propose_decoy(history);
        let records = history.take_records();
        history.beside.refs.push(records);
        vec![merge]
    }

    fn decisions_about_a_change_may_be_beside_its_plan(history) {
        let edits = [history.scale(PROD)];
        let [mut change, plan] = history.propose_with_plan("web", &edits);
        change.directory = plan.directory;
        history.approve(&change, OPERATORS);
        history.commit();
        vec![]
    }

    fn a_directory_with_a_change_has_no_plan(history) {
        let edits = [history.scale(PROD)];
        let [_, plan] = history.propose_with_plan("web", &edits);
        history.approve(&plan, OPERATORS);
        let copy = history.text("plans/web-change/change.json").unwrap().to_owned();
        history.put_text("plans/web/change.json", &copy);
        vec![history.commit()]
    }

    fn a_change_may_have_several_sources_of_one_path(history) {
        let edits = [history.write("prod/note", "one\n"), history.write("prod/note", "two\n")];
        history.merge(&["prod"], &edits, OPERATORS);
        vec![]
    }

    fn a_plan_with_an_unknown_effect_needs_the_highest_quorum(history) {
        let plan = propose_plan_with_flag(history, "effect-unknown");
        history.approve(&plan, OPERATORS);
        vec![history.commit()]
    }

    fn a_module_that_is_planned_after_the_merge_needs_the_highest_quorum(history) {
        let edits = [history.scale(PROD)];
        let plan = history.plan_with("web", "mutating", &edits, |plan| {
            plan["effect"]["module"] = json!({"plannedAfter": "prod/network"});
        });
        history.approve(&plan, OPERATORS);
        vec![history.commit()]
    }

    fn other_flags_of_a_plan_raise_no_quorum(history) {
        let plan = propose_plan_with_flag(history, "privilege");
        history.approve(&plan, OPERATORS);
        history.commit();
        vec![]
    }

    fn a_dangerous_plan_may_get_its_last_approval_alone(history) {
        let [change, dangerous] = propose_routine_and_dangerous_plan(history);
        history.approve(&change, OPERATORS);
        history.approve(&dangerous, &["carol"]);
        history.commit();
        vec![]
    }

    fn a_plan_does_not_sign_the_other_paths_of_its_change(history) {
        let edits = [history.scale(PROD)];
        let plan = history.plan("web", "additive", &[edits[0].clone().into_reference()]);
        let change = history.propose_with("web", &["prod"], &edits, |change| {
            change["plans"]["web"] = json!({
                "environment": "prod", "target": "web", "digest": plan.digest, "class": "additive",
            });
        });
        history.approve(&change, &["alice"]);
        history.approve(&plan, &["bob"]);
        vec![history.commit()]
    }

    fn a_higher_limit_brings_no_old_approval_back(history) {
        vec![merge_after_raising_the_limit(history, HOUR + 1)]
    }

    fn an_approval_within_the_pinned_limit_counts_under_a_higher_one(history) {
        merge_after_raising_the_limit(history, HOUR);
        vec![]
    }

    fn a_plan_in_a_change_needs_at_least_the_mutating_quorum(history) {
        let edit = history.scale(PROD);
        let [change, _] = history.propose_with_plan("web", &[edit]);
        history.approve(&change, &["alice"]);
        vec![history.commit()]
    }

    fn a_plan_by_itself_needs_the_quorum_of_its_class(history) {
        let edit = history.scale(PROD);
        let plan = history.plan("additive", "additive", &[edit]);
        history.approve(&plan, &["alice"]);
        history.commit();
        let edit = history.replace(PROD, "1Gi", "2Gi");
        let plan = history.plan("outage", "outage", &[edit]);
        history.approve(&plan, &["alice"]);
        vec![history.commit()]
    }

    fn the_scope_of_a_plan_raises_its_class(history) {
        [("edits", &["alice"][..]), ("unbuilt", OPERATORS)].map(|(scope, people)| {
            let edit = history.write(&format!("prod/{scope}.yaml"), "a: 1\n");
            let plan = history.plan_with(scope, "none", &[edit], |plan| {
                plan["effect"]["target"]["scope"] = scope.into();
            });
            history.approve(&plan, people);
            history.commit()
        }).to_vec()
    }

    fn ed25519_makes_ssh_signatures(history) {
        merge_by_ssh(history, false, None);
        vec![]
    }

    fn ed25519_signs_on_a_security_key(history) {
        merge_by_ssh(history, false, Some(1));
        vec![]
    }

    fn p256_makes_ssh_signatures(history) {
        merge_by_ssh(history, true, None);
        vec![]
    }

    fn p256_signs_on_a_security_key(history) {
        merge_by_ssh(history, true, Some(5));
        vec![]
    }

    fn a_security_key_must_be_touched(history) {
        vec![merge_by_ssh(history, true, Some(4))]
    }

    fn a_statement_without_its_signature_does_not_count(history) {
        let change = propose_scaling(history);
        history.approve(&change, &["bob"]);
        history.prepare(&change, "alice");
        vec![history.commit()]
    }

    fn one_person_is_enough_in_an_emergency(history) {
        merge_emergency(history, "bob", |_| {});
        vec![]
    }

    fn an_emergency_needs_its_role(history) {
        vec![merge_emergency(history, "carol", |_| {})]
    }

    fn an_emergency_needs_a_reason(history) {
        vec![merge_emergency(history, "bob", |approval| approval.reason = " - ".to_owned())]
    }

    fn an_emergency_lasts_an_hour(history) {
        vec![merge_emergency(history, "bob", |approval| approval.expires_at = approval.expires_at.plus_seconds(1))]
    }

    fn an_emergency_overrides_no_rejection(history) {
        let change = propose_scaling(history);
        history.reject(&change, "carol");
        history.decide(&change, "bob", Purpose::Emergency, |_| {});
        vec![history.commit()]
    }

    fn a_later_rejection_by_its_signer_ends_an_emergency(history) {
        // Only the emergency rule names erin's role, so the rejection does not count as such.
        history.edit_trust(|trust| {
            let erin = crate::support::people::person("erin", &["oncall"]);
            trust["principals"].as_array_mut().unwrap().push(erin);
        });
        history.pin();
        let change = propose_scaling(history);
        history.reject(&change, "erin");
        history.wait(1);
        history.decide(&change, "erin", Purpose::Emergency, |_| {});
        history.reject(&change, "dave");
        history.commit();
        let edit = history.replace(PROD, "1Gi", "2Gi");
        let change = history.propose("memory", &["prod"], &[edit]);
        history.decide(&change, "erin", Purpose::Emergency, |_| {});
        history.reject(&change, "erin");
        vec![history.commit()]
    }

    fn an_emergency_in_a_shared_file_needs_the_role_of_each_environment(history) {
        for (person, memory) in [("alice", ["1Gi", "2Gi"]), ("bob", ["2Gi", "3Gi"])] {
            let edit = history.replace(SHARED, memory[0], memory[1]);
            let change = history.propose(person, &["prod", "staging"], &[edit]);
            history.decide(&change, person, Purpose::Emergency, |_| {});
            history.commit();
        }
        vec![2]
    }

    fn one_signature_counts_in_all_environments_of_its_signer(history) {
        let edits = [history.scale(PROD), history.scale(STAGING), history.scale(SHARED)];
        history.merge(&["prod", "staging"], &edits, OPERATORS);
        vec![]
    }

    fn a_shared_file_needs_every_quorum(history) {
        let edit = history.scale(SHARED);
        vec![history.merge(&["prod", "staging"], &[edit], DEVELOPER)]
    }
}
