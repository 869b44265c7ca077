//! Plan files of a team's own runner, compared with applying them directly.

mod attacks;
mod guide;
mod merge;
mod recovery;
mod runners;

use std::ops::Deref;

use serde_json::Value;

use super::harness::{CANARY, HEAD, World, programs};
use super::repository::contents;
use crate::cli::shop::{Run, copy};

const MODULE: &str = r#"
variable "word" { default = "plain" }
locals { greeting = "hello" }
module "child" { source = "../child" }
resource "terraform_data" "web" { input = "small" }
resource "terraform_data" "job" {
  triggers_replace = terraform_data.web.input
  provisioner "local-exec" { command = "sh run.sh ${local.greeting}" }
}
output "size" { value = terraform_data.web.input }
"#;
const SCRIPT: &str = "echo \"$1 $TEAM_HABIT\" > \"$SHELF_ROOT/ran\"\n";
/// The plan's folder, from that of the module.
const PLAN: &str = "../plans/change";

/// A repository with a remote. The module in `infra` is applied, and the branch `change` edits it.
struct Team {
    world: World,
}

impl Deref for Team {
    type Target = World;

    fn deref(&self) -> &World {
        &self.world
    }
}

impl Team {
    fn new(program: &'static str) -> Self {
        Self::with(program, "")
    }

    /// `more` is further code of the module.
    fn with(program: &'static str, more: &str) -> Self {
        let world = World::bare(program);
        world.git(&["init", "-q", "-b", "main"]);
        world.write(".gitignore", ".terraform/\n");
        world.write("infra/main.tf", MODULE);
        world.write("infra/more.tf", more);
        world.write("infra/backend.tf", &world.backend("infra"));
        world.write("infra/run.sh", SCRIPT);
        world.write("child/main.tf", "resource \"terraform_data\" \"inner\" { input = 1 }\n");
        world.own_in("infra", &["init", "-no-color"]);
        world.own_in("infra", &["apply", "-auto-approve", "-no-color"]);
        world.adopt(&["infra"]);
        world.set("allow = [\"saved-plan\"]");
        world.lets_go();
        world.git(&["init", "-q", "--bare", "-b", "main", "../shop.git"]);
        world.git(&["remote", "add", "origin", &world.absolute("shop.git")]);
        let team = Self { world };
        team.push();
        team.git(&["switch", "-q", "-c", "change"]);
        team.edit("infra/main.tf", "small", "large");
        team.push();
        std::fs::remove_file(team.shop.path("shelf/ran")).unwrap();
        team
    }

    /// Commits everything but plan files, which no `.gitignore` names, and pushes it.
    fn push(&self) {
        self.git(&["add", "--all", "--", ".", ":!*tfplan"]);
        self.git(&["commit", "-q", "--allow-empty", "-m", "Change"]);
        self.git(&["push", "-q", "origin", "HEAD"]);
    }

    fn remove_edition(&self) {
        self.git(&["switch", "-q", "main"]);
        self.edit("countersign.toml", "edition = 2", "");
        self.push();
        self.git(&["switch", "-q", "change"]);
        self.git(&["merge", "-q", "-m", "Update", "main"]);
    }

    fn save(&self, options: &[&str]) {
        self.own_in("infra", &[&["plan", "-no-color", "-out=tfplan"], options].concat());
    }

    /// Saves a plan of the module with one edit, which is then undone.
    fn save_edited(&self, path: &str, from: &str, to: &str) {
        self.edit(path, from, to);
        self.save(&[]);
        self.edit(path, to, from);
    }

    fn in_module(&self, arguments: &[&str]) -> Run {
        self.run(&[&["-C", "infra"], arguments].concat())
    }

    fn plan_saved(&self) -> Run {
        self.in_module(&["plan", "--saved-plan", "tfplan", "--name", "change"])
    }

    fn apply_saved(&self) -> Run {
        self.in_module(&["apply", PLAN, "--saved-plan", "tfplan"])
    }

    /// Saves, plans, approves and pushes.
    fn approve_saved(&self) {
        self.save(&[]);
        self.plan_saved().exits(0);
        self.approve("change");
        self.push();
    }

    /// Makes new checkouts of the request and of the protected branch.
    fn clone_request(&self) -> (tempfile::TempDir, [String; 2]) {
        let folder = tempfile::tempdir_in(self.shop.path("")).unwrap();
        let [request, trusted] =
            ["request", "trusted"].map(|name| folder.path().join(name).display().to_string());
        self.git(&["clone", "-q", "-b", "change", &self.absolute("shop.git"), &request]);
        self.git(&["-C", &request, "worktree", "add", "-q", "--detach", &trusted, "origin/main"]);
        (folder, [request, trusted])
    }

    /// The required check.
    fn check(&self) -> Run {
        let (_folder, [request, trusted]) = self.clone_request();
        self.run(&["-C", &request, "verify", "--request", "--trusted", &trusted])
    }

    /// The outputs, and what the module has chosen for each resource.
    fn state(&self) -> Vec<Value> {
        let state: Value = serde_json::from_str(&self.shop.text("infra.tfstate")).unwrap();
        let resources = state["resources"].as_array().unwrap().iter().map(|resource| {
            let attributes = &resource["instances"][0]["attributes"];
            let chosen = ["input", "triggers_replace", "content"].map(|name| &attributes[name]);
            serde_json::json!([resource["module"], resource["name"], chosen])
        });
        resources.chain([state["outputs"].clone(), state["lineage"].clone()]).collect()
    }
}

fn shelf_file(name: &str, content: &str) -> String {
    format!(
        "resource \"shelf_file\" \"{name}\" {{\n  name = \"{name}\"\n  content = {content}\n}}\n"
    )
}

#[test]
fn a_saved_plan_does_through_the_gate_what_it_does_directly() {
    for program in programs() {
        let before = [HEAD, &shelf_file("edited", "\"a\""), &shelf_file("gone", "\"a\"")].concat();
        let team = Team::with(program, &before);
        let after = [HEAD, &shelf_file("edited", "var.word"), &shelf_file("new", "\"b\"")].concat();
        team.write("infra/more.tf", &after);
        team.push();
        team.save(&["-var=word=given"]);
        team.plan_saved().exits(0);
        team.assert_same_changes("change", &team.own_in("infra", &["show", "-json", "tfplan"]));
        let review = team.run(&["review", "plans/change"]).exits(0).stdout;
        for part in ["example.invalid/test/shelf", "sh run.sh ${local.greeting}"] {
            assert!(review.contains(part), "{review}");
        }
        team.apply_saved().exits(11);
        team.approve("change");
        team.push();
        team.check().exits(0);

        // An equal plan file keeps the approval.
        team.save(&["-var=word=given"]);
        team.plan_saved().exits(0).says(&["approvals still count"]);
        let (state, shelf) = (team.shop.text("infra.tfstate"), team.shop.path("shelf"));
        copy(&shelf, &team.shop.path("shelf-before"));
        team.own_in("infra", &["apply", "-no-color", "tfplan"]);
        let direct = (team.state(), contents(&shelf));
        std::fs::remove_dir_all(&shelf).unwrap();
        copy(&team.shop.path("shelf-before"), &shelf);
        team.shop.write("infra.tfstate", state);

        team.apply_saved().exits(0);
        assert_eq!((team.state(), contents(&shelf)), direct, "{program}");
        assert_eq!(team.shelf("edited").as_deref(), Some("given"));
    }
}

#[test]
fn the_apply_has_the_runners_environment_without_the_keys_and_the_plan_has_no_secret() {
    let team = Team::with("tofu", "variable \"hook\" { default = \"\" }\n");
    team.write(
        "infra/run.sh",
        &format!("{SCRIPT}env | grep COUNTERSIGN_ >> \"$SHELF_ROOT/ran\" || true\n"),
    );
    team.shop.exports("TF_VAR_hook", &format!("{CANARY}-hook"));
    team.shop.exports("TEAM_HABIT", "as usual");
    // Edits need not be committed to be planned.
    team.approve_saved();
    let variables = &team.effect("change")["module"]["variables"];
    assert_eq!(variables["word"], "plain");
    assert!(variables["hook"].as_str().unwrap().starts_with("hmac-sha256:"));
    team.check().exits(0);
    team.apply_saved().exits(0);
    assert_eq!(team.shelf("ran").as_deref(), Some("hello as usual\n"));
}

#[test]
fn a_lock_file_that_the_runners_init_rewrites_still_passes_the_check() {
    let team = Team::with("tofu", &[HEAD, &shelf_file("one", "\"a\"")].concat());
    let lock = team.shop.text("shop/infra/.terraform.lock.hcl");
    let unused = "provider \"example.invalid/test/unused\" {\n  version = \"1.0.0\"\n}\n";
    team.write("infra/.terraform.lock.hcl", &format!("{lock}\n{unused}"));
    team.push();
    team.own_in("infra", &["init", "-no-color"]);
    assert!(!team.shop.text("shop/infra/.terraform.lock.hcl").contains("unused"));
    team.save(&[]);
    team.plan_saved().exits(0);
    team.approve("change");
    team.git(&["add", "plans"]);
    team.git(&["commit", "-q", "-m", "Plan"]);
    team.git(&["push", "-q", "origin", "HEAD"]);
    team.check().exits(0);
    team.apply_saved().exits(0);
}

#[test]
fn the_protected_branch_decides_what_is_allowed() {
    let team = Team::new("tofu");
    team.run(&["doctor"]).prints("stops mistakes and not a hostile author");
    team.save(&["-target=terraform_data.web"]);
    team.plan_saved().exits(16).says(&["targeted"]);
    team.approve_saved();

    // The checkout knows nothing of this commit.
    let other = team.absolute("other");
    team.git(&["clone", "-q", &team.absolute("shop.git"), &other]);
    team.shop.write(
        "other/countersign.toml",
        team.shop.text("other/countersign.toml").replace("\"saved-plan\"", ""),
    );
    team.git(&["-C", &other, "commit", "-q", "-a", "-m", "Forbid saved plans"]);
    team.git(&["-C", &other, "push", "-q"]);
    team.plan_saved().exits(16).says(&["saved-plan", "`allow`"]);
    team.apply_saved().exits(16).says(&["saved-plan"]);
    assert_eq!(team.shelf("ran"), None);
}

#[test]
fn approvals_from_another_directory_count_before_the_merge() {
    for has_edition in [false, true] {
        let team = Team::new("tofu");
        if !has_edition {
            team.remove_edition();
        }
        team.save(&[]);
        team.plan_saved().exits(0);
        team.push();
        team.approve("change");
        let approval = team.git(&["ls-files", "--others", "plans"]);
        let approval = team.shop.path("shop").join(approval.lines().next().unwrap());
        let elsewhere = team.absolute("elsewhere");
        std::fs::rename(approval.parent().unwrap(), &elsewhere).unwrap();

        team.apply_saved().exits(11);
        team.in_module(&["apply", PLAN, "--saved-plan", "tfplan", "--approvals", &elsewhere])
            .exits(0);
        assert!(team.shelf("ran").is_some());
    }
}
