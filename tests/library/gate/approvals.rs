//! An approval counts only for one plan, under one policy, in its window, by one enrolled person.

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{Approval, Decision, Statement};
use countersign_core::trust::envelope::seal;
use countersign_core::trust::sign::Sign as _;

use crate::support::apply::{label, now, unique_id};
use crate::support::project::{PLAN, Project, key_of};

/// What spoils an approval by bob.
type Spoil = fn(&mut Approval);

/// A planned project with a good approval by alice.
fn with_alice() -> Project {
    let project = Project::planned();
    project.write_approval(&key_of("alice"), project.approval("alice"));
    project
}

#[test]
fn two_good_approvals_apply_the_plan_once() {
    let project = Project::approved();
    project.run_ok(&["verify", "plans/change", "--trusted", ".", "--live"]);
    project.apply().assert_code(Code::Ok);
    let flags = std::fs::read_to_string(project.file("manifests/shop/flags.yaml")).unwrap();
    assert!(flags.contains("beta: \"on\"   # the new checkout"), "{flags}");
    project.assert_apply_refused(Code::ApprovalInvalid, "was already used");
}

#[test]
fn an_approval_more_than_is_needed_is_used_up_too() {
    let project = Project::approved();
    project.write_approval(&key_of("alice"), project.approval("alice"));
    project.apply().assert_code(Code::Ok);
    let rounds = project.ledger().attempts(project.digest()).unwrap();
    assert_eq!(rounds.iter().map(|round| round.approvals.len()).collect::<Vec<_>>(), [3]);
}

#[test]
fn one_approval_too_few_is_below_quorum() {
    with_alice().assert_apply_refused(Code::ApprovalRequired, "1 of 2 required approvals (alice)");
}

#[test]
fn a_policy_can_ask_for_more_approvals() {
    let project = Project::new();
    let rule = r#"require_approval contains {"role": "approver", "count": 3, "msg": "three"}"#;
    std::fs::write(project.file("policies/more.rego"), format!("package more\n{rule}\n")).unwrap();
    let project = project.with_plan(crate::support::project::SMALL).with_approvals();
    project.assert_apply_refused(Code::ApprovalRequired, "2 of 3 required approvals");
    project.approve("carol");
    project.apply().assert_code(Code::Ok);
}

#[test]
fn an_approval_that_is_not_for_this_plan_these_policies_or_this_time_does_not_count() {
    let cases: [(&str, Spoil); 12] = [
        ("under other policies", |a| a.policy_digest = Digest::of(b"other")),
        ("it expired at", |a| {
            (a.approved_at, a.expires_at) = (now().plus_seconds(-60), now().plus_seconds(-1));
        }),
        ("it expired at", |a| a.expires_at = now()),
        ("from the future", |a| a.approved_at = now().plus_seconds(301)),
        ("for longer than the 96 hours", |a| a.expires_at = now().plus_seconds(96 * 3_600 + 1)),
        ("for longer than the 96 hours", |a| {
            a.expires_at = "9999-12-31T23:59:59Z".parse().unwrap()
        }),
        ("under trust.json version 6", |a| a.trust_version = "6".to_owned()),
        ("under trust.json version +5", |a| a.trust_version = "+5".to_owned()),
        ("under trust.json version 05", |a| a.trust_version = "05".to_owned()),
        ("under trust.json version ", |a| a.trust_version = String::new()),
        ("it names alice as the approver, but the key is bob's", |a| a.principal = label("alice")),
        ("it names nobody as the approver, but the key is bob's", |a| {
            a.principal = label("nobody")
        }),
    ];
    for (what, spoil) in cases {
        let project = with_alice();
        let mut approval = project.approval("bob");
        spoil(&mut approval);
        project.write_approval(&key_of("bob"), approval);
        project.assert_apply_refused(Code::ApprovalInvalid, what);
    }
}

#[test]
fn the_ends_of_a_window_and_an_older_trust_root_still_count() {
    let cases: [Spoil; 4] = [
        |a| a.expires_at = now().plus_seconds(1),
        |a| a.approved_at = now().plus_seconds(300),
        |a| a.expires_at = now().plus_seconds(96 * 3_600),
        |a| a.trust_version = "4".to_owned(),
    ];
    for spoil in cases {
        let project = with_alice();
        let mut approval = project.approval("bob");
        spoil(&mut approval);
        project.write_approval(&key_of("bob"), approval);
        project.verify().assert_code(Code::Ok);
    }
}

#[test]
fn an_approval_expires_at_the_exact_second() {
    let hours = 96 * 3_600;
    Project::approved().later(hours - 1).verify().assert_code(Code::Ok);
    Project::approved().later(hours).assert_apply_refused(Code::ApprovalInvalid, "it expired at");
    Project::approved().later(-301).assert_apply_refused(Code::ApprovalInvalid, "from the future");
}

#[test]
fn an_approval_for_another_plan_does_not_count() {
    let project = with_alice();
    project.write_approval_for(Digest::of(b"other"), &key_of("bob"), project.approval("bob"));
    project.assert_apply_refused(Code::ApprovalInvalid, "it is for plan");
}

#[test]
fn approvals_of_another_projects_or_environments_plan_do_not_count() {
    for (from, to) in [("project", "mart"), ("environment", "dev"), ("target", "other")] {
        let project = Project::planned();
        let plan = std::fs::read_to_string(project.plan_file("plan.json")).unwrap();
        let place = format!("\"{from}\":\"");
        let at = plan.rfind(&place).unwrap() + place.len();
        let end = at + plan[at..].find('"').unwrap();
        let other = format!("{}{to}{}", &plan[..at], &plan[end..]);
        assert_ne!(plan, other);
        for person in ["alice", "bob"] {
            let digest = Digest::of(other.as_bytes());
            project.write_approval_for(digest, &key_of(person), project.approval(person));
        }
        project.assert_apply_refused(Code::ApprovalInvalid, "it is for plan");
    }
}

#[test]
fn an_approval_does_not_bind_the_tests_of_policies() {
    let project = Project::approved();
    project.edit("policies/replicas_test.rego", "package", "# More.\npackage");
    project.apply().assert_code(Code::Ok);
}

#[test]
fn policies_that_changed_after_the_approval_void_it() {
    let cases: [fn(&Project); 3] = [
        |project| project.edit("policies/replicas.rego", "package", "# Looser.\npackage"),
        |project| std::fs::write(project.file("policies/more.json"), "{\"more\": {}}").unwrap(),
        |project| project.edit("countersign.toml", "[policy]\n", "[policy]\nbuiltin = false\n"),
    ];
    for change in cases {
        let project = Project::approved();
        change(&project);
        project.assert_apply_refused(Code::ApprovalInvalid, "under other policies");
    }
}

#[test]
fn what_was_revoked_does_not_count() {
    let project = with_alice();
    let approval = project.approval("bob");
    let id = approval.approval_id.to_string();
    project.write_approval(&key_of("bob"), approval);
    project.verify().assert_code(Code::Ok);
    project.run_ok(&["trust", "revoke", &id]);
    project.assert_apply_refused(Code::ApprovalInvalid, &format!("approval {id} is revoked"));

    let project = Project::approved();
    let key = key_of("bob").public().fingerprint().to_string();
    project.run_ok(&["trust", "revoke", &key]);
    project.assert_apply_refused(Code::ApprovalInvalid, &format!("key {key} is revoked"));

    let project = Project::approved();
    project.run_ok(&["trust", "remove", "bob"]);
    project.assert_apply_refused(Code::ApprovalInvalid, "is not in trust.json version 6");
}

#[test]
fn one_person_with_two_keys_is_one_person() {
    let project = with_alice();
    project.run_ok(&["trust", "add", "alice", "--key", "../keys/alice2.pub", "--role", "approver"]);
    project.write_approval(&key_of("alice"), project.approval("alice"));
    project.write_approval(&key_of("alice2"), project.approval("alice"));
    project.assert_apply_refused(Code::ApprovalRequired, "1 of 2 required approvals (alice)");
}

#[test]
fn one_person_fills_one_place_of_two_roles() {
    let project = Project::planned();
    project.run_ok(&["trust", "add", "dave", "--key", "../keys/alice2.pub", "--role", "dba"]);
    // A second key, because a role is added together with one.
    project.run_ok(&["trust", "add", "carol", "--key", "../keys/mallory.pub", "--role", "dba"]);
    project.run_ok(&["trust", "quorum", "prod", "--require", "approver=1", "--require", "dba=1"]);
    project.write_approval(&key_of("carol"), project.approval("carol"));
    project.write_approval(&key_of("mallory"), project.approval("carol"));
    project.assert_apply_refused(Code::ApprovalRequired, "1 of 2 required approvals (carol)");
    project.write_approval(&key_of("alice2"), project.approval("dave"));
    project.verify().assert_code(Code::Ok);
}

#[test]
fn the_requester_and_the_planners_owner_do_not_count() {
    let project = with_alice();
    project.write_approval(&key_of("erin"), project.approval("erin"));
    project.assert_apply_refused(Code::ApprovalRequired, "1 of 2 required approvals (alice)");

    let project = Project::new();
    std::fs::write(project.root().join("p.yaml"), crate::support::project::SMALL).unwrap();
    project.run_ok(&["plan", "-f", "../p.yaml", "--requested-by", "alice"]);
    for person in ["alice", "bob"] {
        project.write_approval(&key_of(person), project.approval(person));
    }
    project.assert_apply_refused(Code::ApprovalRequired, "1 of 2 required approvals (bob)");
    project.write_approval(&key_of("carol"), project.approval("carol"));
    project.verify().assert_code(Code::Ok);
}

#[test]
fn machines_and_strangers_do_not_count() {
    for machine in ["planner", "applier"] {
        let project = with_alice();
        project.write_approval(&project.machine_key(machine), project.approval(machine));
        project.assert_apply_refused(Code::ApprovalInvalid, &format!("{machine} is a machine"));
    }
    for said in ["mallory", "bob"] {
        let project = with_alice();
        project.write_approval(&key_of("mallory"), project.approval(said));
        project.assert_apply_refused(Code::ApprovalInvalid, "is not in trust.json version 5");
    }
}

#[test]
fn an_envelope_that_names_another_key_than_its_signers_is_refused() {
    let alice = key_of("alice").public().fingerprint().to_string();
    for person in ["bob", "mallory"] {
        let own = key_of(person).public().fingerprint().to_string();
        for named in
            [format!("\"keyid\":\"{alice}\","), "\"keyid\":\"\",".to_owned(), String::new()]
        {
            let project = with_alice();
            let statement =
                Statement { plan: project.digest(), predicate: project.approval("bob") };
            let sealed = seal(&statement.to_bytes().unwrap(), &key_of(person)).unwrap();
            let sealed = String::from_utf8(sealed).unwrap();
            let spoiled = sealed.replace(&format!("\"keyid\":\"{own}\","), &named);
            assert_ne!(sealed, spoiled);
            project.write_approval_file("bob.intoto.json", spoiled.as_bytes());
            project.assert_apply_refused(Code::ApprovalInvalid, "bob.intoto.json");
        }
    }
}

#[test]
fn a_rejection_holds_until_the_same_person_withdraws_it() {
    let reject = |project: &Project, person: &str, seconds: i64| {
        let mut no = project.approval(person);
        no.decision = Decision::Reject;
        no.approved_at = now().plus_seconds(seconds);
        no
    };
    let project = Project::approved();
    project.write_approval(&key_of("carol"), reject(&project, "carol", -60));
    project.assert_apply_refused(Code::ApprovalInvalid, "carol rejected the plan");
    // Neither other policies nor time wear a no out, and at the same second it wins.
    for seconds in [0, -7_200] {
        let project = Project::approved();
        let mut no = reject(&project, "alice", seconds);
        no.expires_at = now().plus_seconds(-1);
        no.policy_digest = Digest::of(b"other");
        project.write_approval(&key_of("alice"), no);
        match seconds {
            0 => project.assert_apply_refused(Code::ApprovalInvalid, "alice rejected the plan"),
            _ => assert_eq!(project.verify().code, Code::Ok),
        }
    }
    project.write_approval(&key_of("carol"), project.approval("carol"));
    project.verify().assert_code(Code::Ok);
}

/// A no by carol in a plan that alice and bob approve, made so many seconds from now.
fn rejected(seconds: i64) -> (Project, Approval) {
    let project = Project::approved();
    let mut no = project.approval("carol");
    (no.decision, no.approved_at) = (Decision::Reject, now().plus_seconds(seconds));
    project.write_approval(&key_of("carol"), no.clone());
    project.assert_apply_refused(Code::ApprovalInvalid, "carol rejected the plan");
    (project, no)
}

#[test]
fn a_rejection_stays_withdrawn_after_the_approval_lapses() {
    let lapses: [Spoil; 4] = [
        |a| a.expires_at = now().plus_seconds(-1),
        |a| a.policy_digest = Digest::of(b"other"),
        |a| a.trust_version = "6".to_owned(),
        |a| a.expires_at = a.approved_at.plus_seconds(96 * 3_600 + 1),
    ];
    for lapse in lapses {
        let (project, _) = rejected(-7_200);
        let mut yes = project.approval("carol");
        yes.approved_at = now().plus_seconds(-3_600);
        lapse(&mut yes);
        project.write_approval(&key_of("carol"), yes);
        project.verify().assert_code(Code::Ok);
    }
    // Who says no again, says no.
    let (project, no) = rejected(-7_200);
    let mut yes = project.approval("carol");
    (yes.approved_at, yes.expires_at) = (now().plus_seconds(-3_600), now().plus_seconds(-60));
    project.write_approval(&key_of("carol"), yes);
    project.verify().assert_code(Code::Ok);
    project.write_approval(
        &key_of("carol"),
        Approval { approval_id: unique_id(), approved_at: now(), ..no },
    );
    project.assert_apply_refused(Code::ApprovalInvalid, "carol rejected the plan");
}

#[test]
fn withdrawing_a_rejection_does_not_revive_a_lapsed_approval() {
    let project = with_alice();
    let at = |decision, approved: i64, expires: i64| Approval {
        decision,
        approved_at: now().plus_seconds(approved),
        expires_at: now().plus_seconds(expires),
        ..project.approval("bob")
    };
    // The first yes is good for an hour still, but a no came after it.
    project.write_approval(&key_of("bob"), at(Decision::Approve, -300, 3_600));
    project.write_approval(&key_of("bob"), at(Decision::Reject, -200, 3_600));
    project.write_approval(&key_of("bob"), at(Decision::Approve, -100, -1));
    project.assert_apply_refused(Code::ApprovalInvalid, "1 of 2 required approvals (alice)");
}

#[test]
fn withdrawal_needs_the_same_person_and_plan() {
    let later = |project: &Project, person: &str, no: &Approval| Approval {
        approved_at: now().plus_seconds(-60),
        expires_at: now().plus_seconds(-1),
        withdraws: vec![no.approval_id.clone()],
        ..project.approval(person)
    };
    let refused = |project: &Project| {
        project.assert_apply_refused(Code::ApprovalInvalid, "carol rejected the plan")
    };
    // Somebody else; somebody else in carol's name; carol, about another plan.
    let (project, no) = rejected(-7_200);
    project.write_approval(&key_of("bob"), later(&project, "bob", &no));
    project.write_approval(&key_of("mallory"), later(&project, "carol", &no));
    project.write_approval(&key_of("bob"), later(&project, "carol", &no));
    project.write_approval_for(
        Digest::of(b"other"),
        &key_of("carol"),
        later(&project, "carol", &no),
    );
    refused(&project);
    // What is revoked, and what was said before.
    let yes = later(&project, "carol", &no);
    project.write_approval(&key_of("carol"), yes.clone());
    assert!(!project.verify().err.contains("rejected"));
    project.run_ok(&["trust", "revoke", yes.approval_id.as_str()]);
    refused(&project);
    let (project, _) = rejected(-7_200);
    let mut earlier = project.approval("carol");
    earlier.approved_at = now().plus_seconds(-7_201);
    earlier.expires_at = now().plus_seconds(-1);
    project.write_approval(&key_of("carol"), earlier);
    refused(&project);
}

#[test]
fn a_future_dated_rejection_can_be_withdrawn() {
    for ahead in [60, 86_400, 400 * 86_400] {
        let (project, _) = rejected(ahead);
        // An approval that does not name it may as well have been before it.
        project.write_approval(&key_of("carol"), project.approval("carol"));
        project.assert_apply_refused(Code::ApprovalInvalid, "carol rejected the plan");
        project.approve("carol");
        project.verify().assert_code(Code::Ok);
        // And it stays so when its time has come.
        let project = project.later(7 * 3_600);
        project.verify().assert_code(Code::Ok);
        let reject = ["reject", PLAN, "--reason", "no", "--key", "../keys/carol"];
        project.run_ok(&reject);
        project.assert_apply_refused(Code::ApprovalInvalid, "carol rejected the plan");
    }
}

#[test]
fn a_future_dated_approval_does_not_override_a_later_rejection() {
    let project = with_alice();
    let mut yes = project.approval("bob");
    (yes.approved_at, yes.expires_at) = (now().plus_seconds(3_600), now().plus_seconds(7_200));
    project.write_approval(&key_of("bob"), yes);
    project.assert_apply_refused(Code::ApprovalInvalid, "from the future");
    project.run_ok(&["reject", PLAN, "--reason", "no", "--key", "../keys/bob"]);
    let project = project.later(4_000);
    project.write_approval(&key_of("alice"), project.approval("alice"));
    project.assert_apply_refused(Code::ApprovalInvalid, "bob rejected the plan");
}

#[test]
fn a_rejection_counts_from_an_author_but_not_from_a_stranger() {
    for (person, key, code) in [
        ("mallory", "mallory", Code::Ok),
        ("erin", "erin", Code::ApprovalInvalid),
        ("bob", "mallory", Code::Ok),
    ] {
        let project = Project::approved();
        let mut no = project.approval(person);
        no.decision = Decision::Reject;
        project.write_approval(&key_of(key), no);
        project.verify().assert_code(code);
    }
}

/// Found by this test: papers were told apart by the id alone, which everybody chooses themselves.
#[test]
fn reusing_a_rejections_id_does_not_hide_it() {
    let project = Project::planned();
    let mut no = project.approval("carol");
    no.decision = Decision::Reject;
    for person in ["alice", "bob"] {
        let approval = Approval { approval_id: no.approval_id.clone(), ..project.approval(person) };
        project.write_approval(&key_of(person), approval);
    }
    project.verify().assert_code(Code::Ok);
    project.write_approval(&key_of("carol"), no);
    project.assert_apply_refused(Code::ApprovalInvalid, "carol rejected the plan");
}

#[test]
fn other_statements_are_no_approvals() {
    let project = with_alice();
    let planner = std::fs::read(project.plan_file("planner.intoto.json")).unwrap();
    project.write_approval_file("bob.intoto.json", &planner);
    project.assert_apply_refused(
        Code::ApprovalInvalid,
        "predicateType is \"urn:countersign:planner:v1\"",
    );

    let statement = Statement { plan: project.digest(), predicate: project.approval("bob") };
    let good = String::from_utf8(statement.to_bytes().unwrap()).unwrap();
    let second = format!("{{\"digest\":{{\"sha256\":\"{}\"}},\"name\":\"x\"}}", project.digest());
    let cases: [(&str, &str, &str); 16] = [
        ("\"trustVersion\":\"5\"", "\"trustVersion\":\"5\",\"withdraws\":[]", "cannot be read"),
        ("approval:v1", "approval:v1/", "predicateType"),
        ("approval:v1", "approval:v2", "predicateType"),
        ("Statement/v1", "Statement/v0.1", "_type"),
        ("\"plan.json\"", "\"plan2.json\"", "exactly one subject"),
        ("\"subject\":[", "\"subject\":[],\"more\":[", "cannot be read"),
        ("\"plan.json\"}]", &format!("\"plan.json\"}},{second}]"), "exactly one subject"),
        ("\"sha256\"", "\"sha512\"", "cannot be read"),
        ("\"approve\"", "\"approved\"", "cannot be read"),
        ("\"approve\"", "\"APPROVE\"", "cannot be read"),
        ("\"decision\":\"approve\",", "", "cannot be read"),
        ("\"decision\":", "\"decision\":\"reject\",\"decision\":", "cannot be read"),
        ("\"decision\":", "\"decisio\\u006e\":\"reject\",\"decision\":", "cannot be read"),
        ("\"reason\":\"\"", "\"reason\":\"\",\"scope\":\"all\"", "cannot be read"),
        ("Z\",\"decision\"", "+00:00\",\"decision\"", "cannot be read"),
        ("\"trustVersion\":\"5\"", "\"trustVersion\":5", "cannot be read"),
    ];
    for (from, to, what) in cases {
        let spoiled = good.replacen(from, to, 1);
        assert_ne!(good, spoiled, "{from}");
        let sealed = seal(spoiled.as_bytes(), &key_of("bob")).unwrap();
        project.write_approval_file("bob.intoto.json", &sealed);
        project.assert_apply_refused(Code::ApprovalInvalid, what);
    }
}

#[test]
fn what_is_prepared_and_not_signed_does_not_count() {
    let project = with_alice();
    let digest = project.digest().to_string();
    let bob = ["approve", "plans/change", "--key", "../keys/bob.pub", "--prepare", "--digest"];
    project.run_ok(&[&bob[..], &[&digest]].concat());
    project.assert_apply_refused(Code::ApprovalInvalid, "it is not signed");
}
