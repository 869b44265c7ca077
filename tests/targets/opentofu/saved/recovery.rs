//! The same two commands get a runner past an apply that stopped half-way.

use std::process::Command;
use std::sync::Arc;

use countersign_commands::{ApplyRequest, Context, Session};

use super::{PLAN, Team};
use crate::support::crash;

/// The provisioner fails until the shelf has a file `ready`.
const FAILING: &str = "test -e \"$SHELF_ROOT/ready\"\n";

/// Has applied the first resource of its request. The second has failed.
fn team_after_a_failure(has_edition: bool) -> Team {
    let team = Team::new("tofu");
    if !has_edition {
        team.remove_edition();
    }
    team.write("infra/run.sh", FAILING);
    team.approve_saved();
    team.apply_saved().exits(21).says(&["--saved-plan"]);
    team
}

/// As on Atlantis, the new plan overwrites the one that failed.
fn approve_correction(team: &Team) {
    team.write("infra/run.sh", "true\n");
    team.approve_saved();
}

#[test]
fn without_the_edition_the_hint_names_a_command_that_frees_the_target() {
    let team = team_after_a_failure(false);
    team.save(&[]);
    team.apply_saved().exits(15).says(&["--resume", "--saved-plan"]);
    approve_correction(&team);
    let refused = team.apply_saved().exits(15).stderr;
    let command = refused.split('`').find(|part| part.starts_with("countersign")).unwrap();
    team.run(&Vec::from_iter(command.split_whitespace().skip(1))).exits(0);
    team.apply_saved().exits(0);
}

#[test]
#[ignore = "run by the test below"]
fn child_applies() {
    let context = Arc::new(Context {
        program: env!("CARGO_BIN_EXE_countersign").into(),
        ..Context::from_process()
    });
    let request = ApplyRequest {
        plan: PLAN.into(),
        saved_plan: Some("tfplan".into()),
        ..ApplyRequest::default()
    };
    crash::watch_steps();
    countersign_commands::apply(&request, &mut Session::silent(&context)).unwrap();
}

#[test]
fn a_correction_that_is_killed_after_any_record_supersedes_once_and_is_applied_once() {
    let team = team_after_a_failure(true);
    approve_correction(&team);
    let (shop, state) = (&team.shop, team.shop.text("infra.tfstate"));
    // The state folder must stay private.
    let copy = |from: &str, to: &str| {
        let copied = Command::new("cp").arg("-a").args([shop.path(from), shop.path(to)]).status();
        assert!(copied.unwrap().success());
    };
    copy("state", "state-before");
    let child = || {
        std::fs::remove_dir_all(shop.path("state")).unwrap();
        copy("state-before", "state");
        shop.write("infra.tfstate", &state);
        team.git(&["clean", "-qfd", "plans"]);
        team.save(&[]);
        let mut child =
            crash::child("targets::opentofu::saved::recovery::child_applies", &shop.path(""));
        let usual = shop.command(&[]);
        child.envs(usual.get_envs().filter_map(|(name, value)| Some((name, value?))));
        child.current_dir(shop.path("shop/infra"));
        child
    };
    let steps = crash::run_to_completion(child(), &shop.path(""));
    let expected = team.state();
    let records = (1..).zip(&steps).filter(|(_, step)| step.ends_with(".json: done"));
    let is_of_ledger = |step: &str| !step.contains("plan.json") && !step.contains("trust.json");
    let records: Vec<_> = records.filter(|(_, step)| is_of_ledger(step)).collect();
    assert!(records.len() > 5, "{steps:?}");
    for (at, step) in crash::sample(records) {
        crash::kill_at_step(child(), at);
        team.save(&[]);
        // Killed after the end, it has used its approvals.
        let again = team.apply_saved();
        assert!(matches!(again.code, Some(0 | 12)), "{at}, {step}: {again:#?}");
        assert_eq!(team.state(), expected, "{at}, {step}");
        let log = team.run(&["log", "-o", "json"]).exits(0).json().to_string();
        for outcome in ["abandoned", "applied"] {
            let count = log.matches(&format!("\"outcome\":\"{outcome}\"")).count();
            assert_eq!(count, 1, "{at}, {step}: {log}");
        }
    }
}
