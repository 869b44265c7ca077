//! Flips, cuts or doubles every byte of each signed or trusted file, and re-encodes it. Each
//! variant is refused with the right code.

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{Approval, Statement};
use countersign_core::trust::root::TrustRoot;
use countersign_core::trust::sshsig::NAMESPACE;
use countersign_gate::approval::{self, ApprovalContext, ApprovalError};
use countersign_gate::{Refusal, check_trust_root, verify_planner};
use countersign_plan::Plan;
use countersign_project::attestations::{ApprovalFile, Attestations};

use crate::support::apply::now;
use crate::support::project::Project;
use crate::support::trust::run;

/// The approval in a paper, if it counts.
fn judge(
    paper: &ApprovalFile,
    plan: Digest,
    against: &ApprovalContext<'_>,
) -> Result<Approval, ApprovalError> {
    let (_, said) = approval::authenticate(paper, plan, against.root)?;
    approval::check_validity(&said, against)?;
    Ok(said)
}

/// One way to spoil bytes at a place.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Spoil {
    Low,
    High,
    Cut,
    Twice,
}

/// All bytes spoilt at every place, and what was done.
fn spoilt(bytes: &[u8]) -> impl Iterator<Item = (usize, Spoil, Vec<u8>)> + '_ {
    let ways = [Spoil::Low, Spoil::High, Spoil::Cut, Spoil::Twice];
    let each = move |at| ways.map(|way| (at, way, spoil(bytes, at, way)));
    (0..bytes.len()).flat_map(each)
}

fn spoil(bytes: &[u8], at: usize, way: Spoil) -> Vec<u8> {
    let mut spoilt = bytes.to_vec();
    match way {
        Spoil::Low => spoilt[at] ^= 1,
        Spoil::High => spoilt[at] ^= 0x80,
        Spoil::Cut => spoilt.truncate(at),
        Spoil::Twice => spoilt.insert(at, bytes[at]),
    }
    spoilt
}

/// Other spellings of JSON: indented, members in another order, whitespace, a mark in front, twice.
fn respelled(bytes: &[u8]) -> Vec<(&'static str, Vec<u8>)> {
    let value: serde_json::Value = serde_json::from_slice(bytes).unwrap();
    let text = String::from_utf8(bytes.to_vec()).unwrap();
    vec![
        ("indented", serde_json::to_vec_pretty(&value).unwrap()),
        ("plain", serde_json::to_vec(&value).unwrap()),
        ("reordered", reversed(&value).into_bytes()),
        ("a space", format!(" {text}").into_bytes()),
        ("line ends", text.replace('\n', "\r\n").into_bytes()),
        ("a mark", format!("\u{feff}{text}").into_bytes()),
        ("twice", text.repeat(2).into_bytes()),
        ("nothing", Vec::new()),
        ("null", b"null\n".to_vec()),
    ]
}

/// The text of a value with the members of every object in reverse order.
fn reversed(value: &serde_json::Value) -> String {
    match value {
        serde_json::Value::Object(members) => {
            let member = |(name, value): (&String, &serde_json::Value)| {
                format!("{}:{}", serde_json::json!(name), reversed(value))
            };
            let members: Vec<_> = members.iter().rev().map(member).collect();
            format!("{{{}}}", members.join(","))
        }
        serde_json::Value::Array(items) => {
            format!("[{}]", items.iter().map(reversed).collect::<Vec<_>>().join(","))
        }
        other => other.to_string(),
    }
}

/// Why this is not the plan that was signed: steps 1 and 3.
fn refusal_of_plan(bytes: &[u8], papers: &Attestations, root: &TrustRoot) -> Refusal {
    match Plan::open(bytes.to_vec()) {
        Err(error) => Refusal::Plan(Box::new(error)),
        // Another plan that makes sense, which the planner never signed.
        Ok(plan) => verify_planner(&plan, papers, root).unwrap_err(),
    }
}

#[test]
fn any_changed_byte_in_a_plan_is_refused() {
    let project = Project::planned();
    let (papers, trusted) = (project.attestations(), project.trusted());
    let good = std::fs::read(project.plan_file("plan.json")).unwrap();
    let plan = Plan::open(good.clone()).unwrap();
    verify_planner(&plan, &papers, &trusted.root).unwrap();
    let mut others = 0;
    for (at, way, bytes) in spoilt(&good) {
        let refusal = refusal_of_plan(&bytes, &papers, &trusted.root);
        assert_eq!(refusal.code(), Code::PlanIntegrity, "{way:?} at {at}: {refusal}");
        others += u32::from(!matches!(refusal, Refusal::Plan(_)));
    }
    // Words of the model and names, which follow from nothing.
    assert!(others > 10, "{others}");
    for (what, bytes) in respelled(&good) {
        let refusal = refusal_of_plan(&bytes, &papers, &trusted.root);
        assert!(matches!(refusal, Refusal::Plan(_)), "{what}: {refusal}");
    }
}

#[test]
fn any_changed_byte_in_a_planner_statement_is_refused() {
    let project = Project::planned();
    let trusted = project.trusted();
    let plan = Plan::open(std::fs::read(project.plan_file("plan.json")).unwrap()).unwrap();
    let good = project.attestations().planner.unwrap();
    let said = |bytes: Vec<u8>| {
        let papers = Attestations { planner: Some(bytes), ..Attestations::default() };
        verify_planner(&plan, &papers, &trusted.root).map_err(Box::new)
    };
    said(good.clone()).unwrap();
    for (at, way, bytes) in spoilt(&good) {
        let refusal = said(bytes).unwrap_err();
        assert_eq!(refusal.code(), Code::PlanIntegrity, "{way:?} at {at}: {refusal}");
    }
    for (what, bytes) in respelled(&good) {
        let refusal = said(bytes).unwrap_err();
        assert_eq!(refusal.code(), Code::PlanIntegrity, "{what}: {refusal}");
    }
}

#[test]
fn any_changed_byte_in_an_approval_is_refused() {
    let project = Project::approved();
    let trusted = project.trusted();
    let plan = project.digest();
    let against = ApprovalContext {
        project_id: trusted.config.id.as_ref(),
        policy: Some(trusted.bundle.accepted_digests()),
        root: &trusted.root,
        now: Some(now()),
        spent: &|_| false,
    };
    let paper = project.attestations().approvals.remove(0);
    judge(&paper, plan, &against).unwrap();
    for (at, way, bytes) in spoilt(&paper.bytes) {
        assert!(
            judge(&ApprovalFile { bytes, ..paper.clone() }, plan, &against).is_err(),
            "{way:?} at {at}"
        );
    }
    for (what, bytes) in respelled(&paper.bytes) {
        assert!(judge(&ApprovalFile { bytes, ..paper.clone() }, plan, &against).is_err(), "{what}");
    }
}

#[test]
fn any_changed_byte_in_an_ssh_keygen_approval_is_refused() {
    let project = Project::planned();
    let statement = Statement { plan: project.digest(), predicate: project.approval("bob") };
    let good = statement.to_bytes().unwrap();
    project.write_approval_file("bob.json", &good);
    let mut command = std::process::Command::new("ssh-keygen");
    command.args(["-q", "-Y", "sign", "-n", NAMESPACE, "-f"]).arg(project.root().join("keys/bob"));
    run(command.arg(project.plan_file("approvals/bob.json")));
    let trusted = project.trusted();
    let plan = project.digest();
    let against = ApprovalContext {
        project_id: trusted.config.id.as_ref(),
        policy: Some(trusted.bundle.accepted_digests()),
        root: &trusted.root,
        now: Some(now()),
        spent: &|_| false,
    };
    let paper = project.attestations().approvals.remove(0);
    let signature = paper.signature.clone().unwrap();
    let honest = judge(&paper, plan, &against).unwrap();
    assert_eq!(honest, statement.predicate);
    for (at, way, bytes) in spoilt(&good) {
        assert!(
            judge(&ApprovalFile { bytes, ..paper.clone() }, plan, &against).is_err(),
            "{way:?} at {at}"
        );
    }
    for (at, way, bytes) in spoilt(&signature) {
        let judged =
            judge(&ApprovalFile { signature: Some(bytes), ..paper.clone() }, plan, &against);
        assert!(judged.is_err(), "{way:?} at {at}");
    }
    for (what, bytes) in respelled(&good) {
        // What was signed has no line feed: two of these are the very bytes.
        let same = bytes == good;
        let judged = judge(&ApprovalFile { bytes, ..paper.clone() }, plan, &against);
        assert_eq!(judged.is_ok(), same, "{what}");
    }
}

/// A person may sign whatever bytes they like: another spelling of a statement is none, even with
/// their own good signature over it.
#[test]
fn a_non_canonical_encoding_is_refused_even_if_signed() {
    let project = Project::planned();
    let statement = Statement { plan: project.digest(), predicate: project.approval("bob") };
    let good = statement.to_bytes().unwrap();
    let key = project.root().join("keys/bob");
    let trusted = project.trusted();
    let plan = project.digest();
    let against = ApprovalContext {
        project_id: trusted.config.id.as_ref(),
        policy: Some(trusted.bundle.accepted_digests()),
        root: &trusted.root,
        now: Some(now()),
        spent: &|_| false,
    };
    let mut refused = 0;
    for (what, bytes) in respelled(&good).into_iter().filter(|(_, bytes)| *bytes != good) {
        let _first = std::fs::remove_file(project.plan_file("approvals/bob.json.sig"));
        project.write_approval_file("bob.json", &bytes);
        let mut command = std::process::Command::new("ssh-keygen");
        command.args(["-q", "-Y", "sign", "-n", NAMESPACE, "-f"]).arg(&key);
        run(command.arg(project.plan_file("approvals/bob.json")));
        let paper = project.attestations().approvals.remove(0);
        let fault = judge(&paper, plan, &against).unwrap_err();
        assert!(matches!(fault, ApprovalError::Statement(_)), "{what}: {fault}");
        refused += 1;
    }
    assert_eq!(refused, 7);
}

#[test]
fn any_changed_byte_in_a_used_trust_root_is_refused() {
    let project = Project::approved();
    project.apply().assert_code(Code::Ok);
    let ledger = project.ledger();
    let good = std::fs::read(project.file("trust.json")).unwrap();
    let text = std::str::from_utf8(&good).unwrap();
    let version = text.find("\"version\": 5").unwrap() + "\"version\": ".len();
    let load = |bytes: &[u8]| TrustRoot::parse(bytes);
    let applied = load(&good).unwrap();
    assert!(check_trust_root(&applied, Some(&ledger), now()).is_empty());
    let mut loads = 0;
    for (at, way, bytes) in spoilt(&good) {
        let Ok(root) = load(&bytes) else { continue };
        let refusals = check_trust_root(&root, Some(&ledger), now());
        if root == applied {
            // Only white space differs.
            assert!(refusals.is_empty() && root.digest() == applied.digest(), "{way:?} at {at}");
            continue;
        }
        let code = refusals.first().map(Refusal::code);
        // A higher version is how a trust root changes: whoever writes the trusted side may do that.
        let newer = at == version && way == Spoil::Twice;
        assert_eq!(code, (!newer).then_some(Code::TrustInvalid), "{way:?} at {at}");
        loads += 1;
    }
    assert!(loads > 3, "{loads}");
    for (what, bytes) in respelled(&good) {
        assert!(load(&bytes).is_ok_and(|root| root == applied) || load(&bytes).is_err(), "{what}");
    }
}

/// A few of all these places through the whole program: the code that a pipeline sees, and nothing
/// that changed.
#[test]
fn the_program_refuses_spoilt_bytes_with_their_codes() {
    let approval = std::fs::read_dir(Project::approved().plan_file("approvals"))
        .unwrap()
        .map(|entry| format!("plans/change/approvals/{}", entry.unwrap().file_name().display()))
        .min()
        .unwrap();
    let cases = [
        ("plans/change/plan.json".to_owned(), Code::PlanIntegrity),
        ("plans/change/planner.intoto.json".to_owned(), Code::PlanIntegrity),
        (approval, Code::ApprovalInvalid),
        ("trust.json".to_owned(), Code::TrustInvalid),
        ("countersign.toml".to_owned(), Code::TrustInvalid),
    ];
    for (name, code) in cases {
        let good = std::fs::read(Project::approved().file(&name)).unwrap();
        let mid = good.len() / 2;
        for way in [Spoil::Low, Spoil::High, Spoil::Cut] {
            // Its comments may say anything.
            if name == "countersign.toml" && way != Spoil::High {
                continue;
            }
            let project = Project::approved();
            std::fs::write(project.file(&name), spoil(&good, mid, way)).unwrap();
            project.assert_apply_refused(code, "");
            let said = project.run(&["-o", "json", "verify", "plans/change", "--trusted", "."]);
            let said: serde_json::Value = serde_json::from_str(&said.out).unwrap();
            assert_eq!(said["code"], code.number(), "{name}: {said}");
        }
    }
}
