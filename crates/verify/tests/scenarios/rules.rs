//! What a path needs, and how the rules change.

use countersign_core::document::source_edit::{SourceEdit, SourceKind};
use countersign_core::document::statement::Purpose;
use serde_json::Value;

use crate::support::history::{File, History, PROD, SETTINGS};
use crate::support::people::{DEVELOPER, EVERYBODY, OPERATORS, person, trust};

const BOTH: &[&str] = &["prod", "staging"];

fn enrol_erin(history: &mut History) -> SourceEdit {
    history.edit_trust(|trust| {
        trust["principals"].as_array_mut().unwrap().push(person("erin", &["sre"]));
    })
}

fn let_requesters_approve_in_staging(trust: &mut Value) {
    trust["quorum"][3]["requesterMayApprove"] = true.into();
}

fn push_each(history: &mut History, files: &[(&str, &str)]) -> Vec<usize> {
    let commits = files.iter().map(|(path, text)| {
        history.write(path, text);
        history.commit()
    });
    commits.collect()
}

scenarios! {
    fn listed_paths_need_no_signature(history) {
        let paths = ["README.MD", "prod/a.md", "docs/a/b.yaml", "notes/a.yaml", ".github/README.md"];
        push_each(history, &paths.map(|path| (path, "a\n")));
        vec![]
    }

    fn a_rule_that_looks_like_trust_json_needs_every_environment(history) {
        let mut copy = trust();
        history.write(".github/trust.json", &copy.to_string());
        history.pin();
        let_requesters_approve_in_staging(&mut copy);
        copy["version"] = 2.into();
        let edit = history.write(".github/trust.json", &copy.to_string());
        vec![history.merge(&["staging"], &[edit], EVERYBODY)]
    }

    fn a_direct_push_is_not_signed(history) {
        push_each(history, &[(PROD, "a\n"), ("prod/docs/a.yaml", "a\n")])
    }

    fn a_path_of_no_environment_needs_all(history) {
        let edit = history.write("cluster.yaml", "a: 1\n");
        history.merge(BOTH, &[edit], OPERATORS);
        let edit = history.write("cluster.yaml", "a: 2\n");
        vec![history.merge(BOTH, &[edit], &["bob", "carol"])]
    }

    fn without_paths_any_environment_is_enough(history) {
        history.write("countersign.toml", "name = \"shop\"\nedition = 2\n[environments.prod]\n");
        history.pin();
        let edit = history.scale(PROD);
        history.merge(&["staging"], &[edit], DEVELOPER);
        let edit = history.replace(PROD, "1Gi", "2Gi");
        vec![history.merge(&["prod"], &[edit], DEVELOPER)]
    }

    fn a_record_holds_no_manifest(history) {
        let mut unsigned = push_each(history, &[
            ("plans/a/approvals/a.json", r#"{"apiVersion":"v1","kind":"Pod"}"#),
            ("plans/b/plan.json", r#"{"items":[]}"#),
            ("plans/c/receipts/a.json", "[null,null]"),
            ("plans/d/change.json", "{}\n---\n{}"),
            ("plans/e/pod.yaml", "kind: Pod\n"),
            ("plans/f/approvals/a/b.json", "{}"),
        ]);
        let link = File { kind: SourceKind::Symlink, text: "../../prod".to_owned() };
        history.put("plans/g/edits.patch", Some(link));
        unsigned.push(history.commit());
        unsigned
    }

    fn records_come_and_go_without_a_signature(history) {
        let edit = history.scale(PROD);
        history.merge(&["prod"], &[edit], OPERATORS);
        push_each(history, &[("plans/a/receipts/a.json", "{}"), ("plans/a/edits.patch", "text")]);
        history.remove_all("plans/");
        history.commit();
        vec![]
    }

    fn only_the_records_of_another_project_are_excused(history) {
        history.write("other/countersign.toml", "name = \"other\"\n");
        history.pin();
        push_each(history, &[("other/plans/a/plan.json", "{}")]);
        push_each(history, &[
            ("third/plans/a/plan.json", "{}"),
            ("other/plans/b/plan.json", r#"{"apiVersion":"v1"}"#),
        ])
    }

    fn new_rules_apply_from_the_next_merge(history) {
        let edit = enrol_erin(history);
        history.merge(BOTH, &[edit], EVERYBODY);
        let edit = history.scale(PROD);
        history.merge(&["prod"], &[edit], &["alice", "erin"]);
        vec![]
    }

    fn new_rules_do_not_judge_their_own_merge(history) {
        let edit = enrol_erin(history);
        let change = history.propose("enrol", BOTH, &[edit]);
        history.approve(&change, EVERYBODY);
        let edit = history.scale(PROD);
        vec![history.merge(&["prod"], &[edit], &["alice", "erin"])]
    }

    fn the_rules_need_the_highest_quorum_of_every_environment(history) {
        let edit = enrol_erin(history);
        vec![history.merge(BOTH, &[edit], &["alice", "bob", "carol"])]
    }

    fn a_change_of_the_rules_names_every_environment(history) {
        let edit = enrol_erin(history);
        vec![history.merge(&["prod"], &[edit], EVERYBODY)]
    }

    fn nothing_is_verified_after_unsigned_rules(history) {
        history.write("countersign.toml", &SETTINGS.replace("*.md", "*"));
        let unsigned = history.commit();
        history.scale(PROD);
        history.commit();
        vec![unsigned]
    }

    fn an_emergency_changes_no_rules(history) {
        let edit = enrol_erin(history);
        let change = history.propose("enrol", BOTH, &[edit]);
        history.decide(&change, "alice", Purpose::Emergency, |_| {});
        vec![history.commit()]
    }

    fn no_list_takes_a_policy_out_of_the_rules(history) {
        push_each(history, &[("Policies/README.md", "a\n")])
    }

    fn a_workflow_is_one_of_the_rules(history) {
        let edit = history.write(".github/workflows/check.yml", "on: push\n");
        vec![history.merge(BOTH, &[edit], OPERATORS)]
    }

    fn an_environment_changes_its_own_quorum(history) {
        let edit = history.edit_trust(let_requesters_approve_in_staging);
        history.merge(&["staging"], &[edit], &["alice", "dave"]);
        vec![]
    }

    fn an_environment_changes_nothing_else_with_its_quorum(history) {
        let edit = history.edit_trust(|trust| {
            let_requesters_approve_in_staging(trust);
            trust["limits"]["approvalMaxHours"] = 25.into();
        });
        vec![history.merge(&["staging"], &[edit], &["alice", "dave"])]
    }

    fn another_rule_needs_all_environments_even_if_it_looks_like_trust_json(history) {
        let mut data = trust();
        history.write("policies/data.json", &format!("{data:#}"));
        history.pin();
        let_requesters_approve_in_staging(&mut data);
        let edit = history.write("policies/data.json", &format!("{data:#}"));
        vec![history.merge(&["staging"], &[edit], &["alice", "dave"])]
    }

    fn an_expired_trust_json_approves_only_new_rules(history) {
        let now = history.now;
        history.edit_trust(|trust| trust["expiresAt"] = now.to_string().into());
        history.pin();
        let edit = history.scale(PROD);
        let unsigned = history.merge(&["prod"], &[edit], OPERATORS);
        let edit = history.edit_trust(|trust| trust["expiresAt"] = "2099-01-01T00:00:00Z".into());
        history.merge(BOTH, &[edit], EVERYBODY);
        vec![unsigned]
    }
}
