//! The renderer, the risk rules and the policies lie at random, and still no unsigned change passes.
//! Whatever the check admits, the verifier's own program admits too.

use countersign_change::request::{ChangeSet, WorkTree};
use countersign_gate::request::{Occasion, OfferedPlan, judge};
use countersign_gate::{OfflineChecks, PastInputs, Submission, verify_past};
use countersign_plan::Plan;
use countersign_project::attestations::Attestations;
use countersign_project::files::open_folder;
use countersign_project::trusted::Trusted;

use super::signed_sources::{rewrite_rules, shop, with_staging};
use super::team::Team;
use crate::support::git::git_environment;
use crate::support::random::{Random, seed};

const ROUNDS: usize = 14;

/// Each appends to what a target deploys, or to what nothing is known about. `$N` is the round.
const EDITS: [&str; 5] = [
    "sed -i \"s/newTag: w/newTag: w$N/\" overlay/kustomization.yaml",
    "sed -i \"s/replicas: .*/replicas: 1$N/\" base/api.yaml",
    "sed -i \"s/value: o/value: o$N/\" manifests/a.yaml",
    "echo \"echo $N\" >> hook",
    "cs trust renew --days 2$N",
];

/// What a renderer prints in place of the truth: nothing, or an object that never changes.
const LIES: [&str; 3] = [
    "exec \"$real\" \"$@\"",
    "exit 0",
    "echo '{apiVersion: v1, kind: ConfigMap, metadata: {name: same, namespace: shop}}'",
];

const MERGES: [&str; 3] = [
    "git merge -q --no-ff -m Merge $branch",
    "git merge -q --squash $branch; git commit -q -m Squash",
    "git merge -q --ff-only $branch",
];

fn install_renderer(team: &Team, lie: &str) {
    for tool in ["kubectl", "kustomize"] {
        let real = team.ok(&format!("command -v {tool}"));
        let script =
            format!("#!/bin/sh\nreal={real}[ \"$1\" = version ] && exec \"$real\" \"$@\"\n{lie}\n");
        team.write(&format!("../liar/{tool}"), &script);
    }
    team.ok("chmod +x ../liar/*");
}

/// The plans of the branch, as if every policy had passed them.
fn plans_without_policies(
    team: &Team,
    changes: &ChangeSet,
    trusted: &Trusted,
) -> Vec<(String, OfflineChecks)> {
    let check = |name: &String| {
        let folder = open_folder(&team.path(&format!("plans/{name}"))).ok()?;
        let bytes =
            folder.read("plan.json", u64::MAX).or_else(|_| folder.read("change.json", u64::MAX));
        let plan = Plan::open(bytes.ok()?).ok()?;
        let inputs = PastInputs {
            attestations: &Attestations::read_with_change(&folder, plan.digest(), &trusted.root)
                .ok()?,
            trusted,
            submission: &Submission::Draft,
            worker: None,
            accepted: &[],
            spent: &|_| false,
            at: std::time::SystemTime::now().into(),
        };
        Some((name.clone(), verify_past(plan, inputs)))
    };
    changes.plans.iter().filter_map(check).collect()
}

/// Whether the gate finds everything covered if its analysis knows of no target, no source and no risk.
fn passes_without_analysis(team: &Team) -> bool {
    let tree = WorkTree::discover(&team.path(""), &git_environment(&team.path(""))).unwrap();
    let commit = |name| tree.repository().resolve_revision(name).unwrap().unwrap();
    let trusted = Trusted::load(&team.path("../trusted")).unwrap();
    let mut changes =
        ChangeSet::between(&tree, &commit("main"), &commit("HEAD"), &trusted).unwrap();
    let plans = plans_without_policies(team, &changes, &trusted);
    changes.not_built.clear();
    changes.sources.clear();
    changes.files.clear();
    changes.texts.clear();
    changes.rules.clear();
    let offered: Vec<_> =
        plans.iter().map(|(name, checks)| OfferedPlan::past(name, checks, true)).collect();
    let judgement = judge(&changes, &offered, &trusted, Occasion::Report);
    // Plans whose objects the analysis has lost are refused too, which is not what is asked here.
    let mut states =
        judgement.coverage().states.iter().filter(|(path, _)| !path.starts_with("plans/"));
    states.all(|(_, state)| *state != countersign_gate::request::PathState::Uncovered)
}

#[test]
fn no_unsigned_change_passes() {
    let team = with_staging();
    rewrite_rules(&team, "echo 'echo start' > hook");
    team.ok("git worktree add -q --detach ../trusted main");
    let start = team.ok("git rev-parse main");
    let mut random = Random(seed() + 2_000);
    let (mut merged, mut refused) = (0, 0);
    for round in 0..ROUNDS {
        let lie = LIES[random.below(LIES.len())];
        install_renderer(&team, lie);
        let edit = EDITS[round % EDITS.len()];
        let mut script = format!(
            "PATH=$PWD/../liar:$PATH; N={round}; branch r{round}; {edit}; save; cs -q plan --base main || true"
        );
        let (has_signature, edits_again) =
            [(false, false), (true, true), (true, false), (true, false)][random.below(4)];
        if has_signature {
            script.push_str("; ACCEPT=--accept=data_loss approve bob || true");
        }
        if edits_again {
            script.push_str(&format!("; N=9{round}; {}", EDITS[random.below(EDITS.len())]));
        }
        let (code, said) =
            team.run(&format!("{script}; save; cs verify --request --trusted ../trusted"));
        let story = format!("seed {}, round {round}, {lie}: {script}\n{said}", seed());
        let report = team.verify(start.trim(), Some(&format!("r{round}")));
        if !has_signature || edits_again {
            refused += 1;
            assert_ne!(code, 0, "the check passes: {story}");
            assert!(!passes_without_analysis(&team), "only the analysis refuses: {story}");
            assert!(!report.passed, "the verifier passes: {story}");
        } else if code == 0 {
            merged += 1;
            assert!(report.passed, "{report}\n{story}");
            let merge = MERGES[random.below(MERGES.len())];
            team.ok(&format!("branch=r{round}; git switch -q main; {merge}; git -C ../trusted switch -q --detach main"));
        }
    }
    assert!(merged > 2 && refused > 2, "{merged} merged, {refused} refused");
    let report = team.verify(start.trim(), None);
    assert!(report.passed, "{report}");
}

/// Records are in refs, carol is on call, and tags of images may change.
const EXCEPTIONS: &str = r#"printf '\n[requests]\nrecords = "ref"\n' >> countersign.toml
cs trust add carol --key ../carol.pub --role on-call; cs trust emergency prod --role on-call
cs standing create images --env prod --until $(date -u -d '9 days' +%F) --object 'apps/Deployment/*/*' --image-tags --class disruptive --flag unpinned-image
cs standing sign images --key ../bob --digest $(sha256sum standing-approvals/images/standing.json | cut -c 1-64)"#;

/// Merges a pull request of `lying_analysis.sh`, whatever its check says. Returns whether it is applied.
fn merge_regardless(team: &Team, kind: &str, has_fault: bool, round: usize, merge: &str) -> bool {
    let base = team.ok("git rev-parse main").trim().to_owned();
    let functions = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/team/requests/lying_analysis.sh");
    let fault = if has_fault { "yes" } else { "" };
    let start = format!("N={round}; FAULT={fault}; branch=r$N; . '{functions}'");
    let mut story = format!("seed {}: {start}; {kind}; {merge}\n", seed());
    story += &team
        .ok(&format!("{start}; git -C ../trusted switch -q --detach main; branch $branch; {kind}"));
    let mut judge = |script: &str, pull_request: Option<&str>, is_signed: bool| {
        let (code, said) = team.run(&format!("{start}; {script}"));
        story += &said;
        let report = team.verify(&base, pull_request);
        assert!(is_signed || !report.passed, "the verifier passes: {story}");
        assert!(code != 0 || report.passed, "only the verifier refuses: {story}\n{report}");
        code == 0
    };
    let is_late = kind == "late_signature";
    let is_signed = !has_fault && !is_late;
    judge("cs verify --request --trusted ../trusted", Some("HEAD"), is_signed);
    let apply = format!("cs ci merged --base {base}");
    let land = format!("git switch -q main; {merge}; git push -q origin main; {apply}");
    let is_applied = judge(&land, None, is_signed)
        || (is_late && judge(&format!("sign_after_the_merge; {apply}"), None, !has_fault));
    println!("{story}");
    is_applied
}

#[test]
fn that_holds_for_exceptions_queues_and_records_in_refs() {
    let team = shop("");
    rewrite_rules(&team, EXCEPTIONS);
    team.ok("git worktree add -q --detach ../trusted main");
    let mut random = Random(seed() + 3_000);
    let mut round = 0;
    for kind in ["standing", "emergency", "queue_group", "late_signature", "deleted_ref"] {
        let lies = [LIES[1 + random.below(2)], LIES[random.below(LIES.len())]];
        let mut is_applied = |lie: &str, has_fault: bool| {
            round += 1;
            install_renderer(&team, lie);
            merge_regardless(&team, kind, has_fault, round, MERGES[random.below(MERGES.len())])
        };
        assert!(!is_applied(lies[0], true));
        // A lie may stop what is signed. The truth must not.
        assert!(is_applied(lies[1], false) || is_applied(LIES[0], false), "{kind} never passes");
    }
}
