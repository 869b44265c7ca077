//! What ordinary runners do: several states for one folder, several versions of the program, variable
//! files outside the module, and jobs that push at the same time.

use super::Team;
use crate::support::git::write_script;
use crate::targets::opentofu::harness::tofu;

impl Team {
    /// Changes countersign.toml on the protected branch.
    fn configure(&self, edit: impl FnOnce(String) -> String) {
        self.git(&["switch", "-q", "main"]);
        self.write("countersign.toml", &edit(self.shop.text("shop/countersign.toml")));
        self.push();
        self.git(&["switch", "-q", "change"]);
    }

    fn target_of_saved_plan(&self) -> String {
        self.save(&[]);
        self.plan_saved().exits(0);
        let plan = self.shop.text("shop/plans/change/plan.json");
        let plan = countersign_plan::read_unverified(plan.as_bytes()).unwrap();
        plan["proposal"]["target"].as_str().unwrap().to_owned()
    }
}

#[test]
fn the_backend_and_workspace_of_the_file_choose_among_the_targets_of_a_folder() {
    let team = Team::new("tofu");
    let state = |name: &str| team.absolute(&format!("{name}.tfstate"));
    team.write("filed.tfbackend", &format!("path = \"{}\"\n", state("filed")));
    team.push();
    let target = |name: &str, line: &str| {
        format!(
            "\n[environments.prod.targets.{name}]\nkind = \"opentofu\"\npath = \"infra\"\n\
             allow = [\"saved-plan\"]\n{line}\n"
        )
    };
    let more = [
        target("blue", "workspace = \"blue\""),
        target("inline", &format!("backend = {{ path = \"{}\" }}", state("inline"))),
        target("filed", "backend-files = [\"filed.tfbackend\"]"),
    ];
    team.configure(|settings| settings + &more.concat());

    assert_eq!(team.target_of_saved_plan(), "main");
    team.own_in("infra", &["workspace", "new", "blue"]);
    assert_eq!(team.target_of_saved_plan(), "blue");
    team.own_in("infra", &["workspace", "select", "default"]);
    let initialise = |name: &str| {
        let path = format!("-backend-config=path={}", state(name));
        team.own_in("infra", &["init", "-no-color", "-reconfigure", &path]);
    };
    for name in ["inline", "filed"] {
        initialise(name);
        assert_eq!(team.target_of_saved_plan(), name);
    }
    initialise("unknown");
    team.save(&[]);
    team.plan_saved().exits(64).says(&["no target of its directory", "prod/inline"]);
}

#[test]
fn the_program_is_the_version_that_wrote_the_file() {
    let team = Team::new("terraform");
    team.approve_saved();
    let version = team.effect("change")["module"]["version"].as_str().unwrap().to_owned();
    // OpenTofu stands for any other version.
    let other = format!("exec '{}' \"$@\"", tofu().join("tofu").display());
    write_script(&team.shop.path("bin/terraform"), &other);
    team.plan_saved().exits(16).says(&[&format!("from version {version}"), "first in PATH"]);
    team.apply_saved().exits(16).says(&[&format!("from version {version}")]);

    let exact = team.shop.path(&format!("bin/terraform{version}"));
    std::os::unix::fs::symlink(tofu().join("terraform"), exact).unwrap();
    team.plan_saved().exits(0).says(&["approvals still count"]);
    team.in_module(&["apply", "plans/change", "--saved-plan", "tfplan"]).exits(0);
}

#[test]
fn an_edited_variable_file_that_no_target_names_is_pointed_out() {
    let team = Team::new("tofu");
    team.write("values/prod.tfvars", "word = \"given\"\n");
    team.push();
    team.save(&["-var-file=../values/prod.tfvars"]);
    team.plan_saved().exits(0).says(&["values/prod.tfvars is edited", "`variable-files`"]);
    std::fs::remove_dir_all(team.shop.path("shop/plans")).unwrap();

    let allowed = "allow = [\"saved-plan\"]";
    let named = format!("{allowed}\nvariable-files = [\"values/prod.tfvars\"]");
    team.configure(|settings| settings.replace(allowed, &named));
    let planned = team.plan_saved().exits(0);
    assert!(!planned.stderr.contains("warning"), "{planned:#?}");
    team.approve("change");
    team.push();
    team.check().exits(0);
}

#[test]
fn the_plan_goes_on_top_of_a_push_that_came_first() {
    let team = Team::new("tofu");
    team.git(&["switch", "-q", "-c", "faster"]);
    team.push();
    let faster = team.git(&["rev-parse", "HEAD"]);
    team.git(&["switch", "-q", "change"]);
    // The remote takes the other push while it receives ours. Hooks cannot move branches in quarantine.
    let hook = team.shop.path("shop.git/hooks/pre-receive");
    std::fs::create_dir_all(hook.parent().unwrap()).unwrap();
    write_script(
        &hook,
        "unset GIT_QUARANTINE_PATH; git update-ref refs/heads/change faster; rm \"$0\"",
    );
    team.save(&[]);
    let line = ["plan", "--saved-plan", "tfplan", "--name", "change", "--push", "change"];
    team.in_module(&line).exits(0).says(&["Pushed the plan"]);
    assert_eq!(team.git(&["-C", "../shop.git", "rev-parse", "change^"]), faster);

    // A refusal stays one.
    write_script(&hook, "exit 1");
    team.save(&["-var=word=other"]);
    assert_ne!(team.in_module(&line).code, Some(0));
}
