//! A pipeline gets past an apply that stopped half-way, without anybody's keys.

use serde_json::{Value, json};

use super::team::{MODULE, Team};
use crate::cli::kube_project::{KubeProject, applies, proposal};
use crate::support::git::git;
use crate::support::programs::installed;

/// Has merged a plan of two resources. The second has failed, because a file is in its way.
fn team_after_a_failure() -> Team {
    let mirror = installed("env/plugins").display().to_string();
    let team = Team::new(&format!("{MODULE}providers = \"{mirror}\"\n"), &[]);
    let outside = team.path("..").canonicalize().unwrap().display().to_string();
    team.write(
        "../home/.terraformrc",
        &format!(
            "provider_installation {{\n  filesystem_mirror {{\n    path = \"{mirror}\"\n  }}\n}}\n"
        ),
    );
    team.write("infra/backend.tf", &format!("terraform {{\n  backend \"local\" {{\n    path = \"{outside}/state\"\n  }}\n  required_providers {{\n    local = {{ source = \"hashicorp/local\" }}\n  }}\n}}\n"));
    team.ok("git switch -q main; tofu -chdir=infra init; touch ../busy
        sed -i 's/^kind = \"local\".*/kind = \"git\"/' countersign.toml
        git add -A; git commit -q --amend -m Start; git push -qf origin main; cs ledger create; branch one");
    team.write("infra/main.tf", &format!("resource \"terraform_data\" \"queue\" {{}}\nresource \"local_file\" \"worker\" {{\n  filename = \"{outside}/busy/worker\"\n  content  = terraform_data.queue.id\n}}\n"));
    team.says("cs plan --name first; approve bob; land", 21, "run this job again");
    team.ok("git clean -qfd");
    team
}

#[test]
fn running_the_job_again_resumes_the_apply() {
    let team = team_after_a_failure();
    team.says("cs status", 0, "run the CI job of its merge commit again");
    // Neither unknown, nor forgotten.
    team.says(
        "sed -i s/busy/free/ infra/main.tf; cs apply plans/first --resume --trusted .",
        21,
        "1 written, 1 not",
    );
    team.says("git checkout -q .; rm ../busy; cs ci merged --base HEAD^", 0, "Applied plans/first");
    assert!(team.path("../busy/worker").exists());
}

#[test]
fn an_approved_correction_supersedes_it() {
    let team = team_after_a_failure();
    team.ok("git tag failed; branch two; sed -i s/busy/free/ infra/main.tf; cs plan --name second; git rm -qr plans/first");
    team.says("land", 11, "is not approved");
    team.says("cs ledger show", 0, "LOCKED prod/infra");
    let sign = "branch three; cs approve plans/second --key ../bob --digest $(sha256sum plans/second/plan.json | cut -c 1-64)";
    team.says(
        &format!("{sign}; land"),
        0,
        "plans/first stopped half-way, and this plan supersedes it",
    );
    assert!(team.path("../free/worker").exists());

    team.ok("git clean -qfd; git checkout -q failed -- plans/first");
    let status = team.says("cs status plans/first", 0, "It was superseded by plan");
    assert!(!status.contains("Next"), "{status}");
    team.says(
        "git reset -q --hard; git switch -q --detach failed; cs ci merged --base HEAD^",
        0,
        "plans/first is superseded",
    );
}

/// Plans and approves operations, and merges the plan. With `waits`, the apply waits only a second.
fn merge(project: &KubeProject<'_>, name: &str, operations: &Value, waits: bool) {
    let (shop, folder) = (&project.shop, project.shop.path("shop"));
    let mut asked: Value = serde_json::from_str(&proposal(operations)).unwrap();
    asked["name"] = json!(name);
    shop.write("proposal.json", asked.to_string());
    let wait: &[&str] = if waits { &["--wait", "1"] } else { &[] };
    shop.run(&[&["plan", "-f", "../proposal.json"], wait].concat()).exits(0);
    let (place, digest) = (format!("plans/{name}"), shop.digest(name));
    shop.run(&["approve", &place, "--digest", &digest, "--acknowledge=outage"]).exits(0);
    git(&folder, &["add", "--all"]);
    git(&folder, &["commit", "--quiet", "--message", name]);
}

#[test]
fn in_a_cluster_only_a_plan_of_the_same_objects_is_a_correction() {
    let project = KubeProject::new();
    let (shop, folder) = (&project.shop, project.shop.path("shop"));
    git(&folder, &["init", "--quiet"]);
    git(&folder, &["add", "--all"]);
    git(&folder, &["commit", "--quiet", "--message", "Start"]);
    let job = || shop.run(&["ci", "merged", "--base", "HEAD^"]);
    let web = |tag: &str| project.deployment("web", &format!("r.example/web:{tag}"));
    let never_ready = |tag: &str| {
        let mut deployment = web(tag);
        // No node has this label.
        deployment["spec"]["template"]["spec"]["nodeSelector"] = json!({"pool": "none"});
        applies(&deployment)
    };
    let map = |name: &str| applies(&project.map(name, &json!({"a": "1"})));

    let mut operations = json!([never_ready("1"), map("after")]);
    operations[0]["id"] = json!("web");
    operations[1]["dependsOn"] = json!(["web"]);
    merge(&project, "first", &operations, true);
    job().exits(21);
    merge(&project, "other", &json!([map("other")]), false);
    job().exits(15).says(&["plans/first stopped half-way", "no correction"]);
    assert_eq!(project.data("other"), Value::Null);

    merge(&project, "second", &json!([never_ready("2")]), true);
    let corrected = job().exits(22).says(&["/after of plans/first is not written"]);
    assert!(corrected.stderr.contains("supersedes it"), "{corrected:#?}");
    let status = || shop.run(&["status", "plans/second"]).exits(0).stdout;
    let failed = status();
    for phrase in ["not seen to be ready", "/web: not ready", "--undo plans/second"] {
        assert!(failed.contains(phrase), "{failed}");
    }
    assert_eq!(
        shop.run(&["status", "--state", "not-ready", "-o", "json"]).json()[0]["plan"],
        "plans/second"
    );

    merge(&project, "third", &json!([applies(&web("3"))]), false);
    job().exits(0);
    assert!(status().contains("A later plan has taken its place"));
}
