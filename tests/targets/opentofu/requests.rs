//! Pull requests that change a module. Their code runs only once allowed, in a sandbox.

use std::path::PathBuf;

use super::harness::{World, programs, usual};
use crate::cli::shop::Run;
use crate::support::git::git;

const ONE: &str = r#"
resource "shelf_file" "one" {
  name    = "one"
  content = "first"
}
"#;

#[test]
fn a_request_that_changes_a_module_is_explained_and_runs_nothing() {
    let world = World::new("tofu", ONE);
    let shop = world.shop.path("shop");
    world.write(".gitignore", ".terraform/\n*.tfstate*\n");
    world.write("notes.md", "About the shelf.\n");
    git(&shop, &["init", "--quiet"]);
    let commit = |message: &str| {
        git(&shop, &["add", "--all"]);
        git(&shop, &["commit", "--quiet", "--message", message]);
    };
    commit("All of it");
    git(&shop, &["worktree", "add", "--quiet", "--detach", "../trusted"]);
    git(&shop, &["switch", "--quiet", "-c", "more"]);
    let check = || world.run(&["verify", "--request", "--trusted", "../trusted"]);

    world.write("notes.md", "More about the shelf.\n");
    commit("Notes");
    let notes = check().exits(0);
    assert!(!notes.stdout.contains("prod/"), "{notes:#?}");

    // Whatever planning would run leaves a mark.
    world.write(
        "more.tf",
        "data \"external\" \"mark\" {\n  program = [\"touch\", \"planned\"]\n}\n",
    );
    commit("A program");
    let told = check().exits(11);
    assert!(told.stderr.contains("a maintainer allows that"), "{told:#?}");
    let line = ["-o", "json", "verify", "--request", "--report-only", "--trusted", "../trusted"];
    let json = world.run(&line).exits(0);
    let unplanned = json.json()["unplanned"].as_array().unwrap().clone();
    assert!(unplanned.len() == 1 && unplanned[0].as_str().unwrap().starts_with("prod/"));

    std::fs::remove_file(shop.join("more.tf")).unwrap();
    commit("Without it");
    git(&shop, &["worktree", "remove", "../trusted"]);
    git(&shop, &["worktree", "add", "--quiet", "--detach", "../trusted", "more~1"]);
    let deleted = check().exits(11);
    assert!(deleted.stderr.contains("a maintainer allows that"), "{deleted:#?}");
    assert!(!shop.join("planned").exists());
}

/// Says what it can reach of whoever plans: the keys, the other processes with their variables, the files.
fn spy(world: &World) -> String {
    let folder = world.shop.path("").display().to_string();
    let script = [
        format!("find {folder}/state -path '*keys*' -type f 2>/dev/null | grep -q . && echo keys"),
        format!("[ -r {folder}/shop/.git/config ] && echo repository"),
        "cat /proc/[0-9]*/environ 2>/dev/null | grep -aq COUNTERSIGN_PLANNER_KEY && echo variables"
            .to_owned(),
        format!("touch {folder}/alice/planned 2>/dev/null && echo written"),
        "grep -q 'CapEff:.*[1-9a-f]' /proc/self/status && echo rights".to_owned(),
        "grep -rqs TOKEN-FOR-[P]USHING . && echo token".to_owned(),
        // A state that a later apply would take for one that could not be stored.
        "echo '{\"version\": 4}' > errored.tfstate".to_owned(),
        "echo done".to_owned(),
    ];
    let script = script.join("\n");
    format!(
        "data \"shelf_program\" \"spy\" {{\n  script = <<-END\n{script}\n  END\n}}\n\
         resource \"shelf_file\" \"reached\" {{\n  name    = \"reached\"\n  content = data.shelf_program.spy.output\n}}\n"
    )
}

/// A repository with a remote, from whose protected branch a request comes.
struct Requests {
    world: World,
    shop: PathBuf,
}

impl Requests {
    fn new(program: &'static str) -> Self {
        let world = World::new(program, ONE);
        world.applied();
        let shop = world.shop.path("shop");
        world.write(".gitignore", ".terraform/\n*.tfstate*\n");
        git(&shop, &["init", "--quiet", "--initial-branch", "main"]);
        git(&shop, &["init", "--quiet", "--bare", "../shop.git"]);
        git(&shop, &["remote", "add", "origin", "../shop.git"]);
        let keys = world.shop.path("state/keys/shop/planner").display().to_string();
        world.shop.exports("COUNTERSIGN_PLANNER_KEY", &keys);
        let requests = Self { world, shop };
        requests.push("All of it", "main");
        git(&requests.shop, &["switch", "--quiet", "-c", "more"]);
        requests
    }

    /// Commits everything and pushes it; gives the commit.
    fn push(&self, message: &str, branch: &str) -> String {
        git(&self.shop, &["add", "--all"]);
        git(&self.shop, &["commit", "--quiet", "--message", message]);
        git(&self.shop, &["push", "--quiet", "--set-upstream", "origin", branch]);
        git(&self.shop, &["rev-parse", "HEAD"])
    }

    /// Takes over what was pushed to the request.
    fn pull(&self) {
        git(&self.shop, &["fetch", "--quiet"]);
        git(&self.shop, &["reset", "--quiet", "--hard", "origin/more"]);
    }

    fn check(&self) -> Run {
        self.world.run(&["ci", "request", "--base", "main", "--branch", "more"])
    }

    /// Runs the step of the workflow that plans modules, as its file has it.
    fn allow(&self, commit: &str) -> Run {
        let step = include_str!("../../../crates/setup/src/pipeline/templates/plan-modules.sh");
        let line = step.lines().last().unwrap().replace("@BRANCH@", "main");
        let line = line.replace("\"$BRANCH\"", "more").replace("\"$COMMIT\"", commit);
        let words: Vec<&str> = line.split(' ').collect();
        assert_eq!(words[0], "@COUNTERSIGN@");
        self.world.run(&words[1..])
    }
}

#[test]
fn what_an_allowed_commit_brings_is_planned_in_a_sandbox() {
    for program in programs() {
        let requests = Requests::new(program);
        let Requests { world, shop } = &requests;
        let before = git(shop, &["rev-parse", "main"]);
        world.write("more.tf", &spy(world));
        let commit = requests.push("More", "more");

        // Nobody has allowed it, or something else: nothing of it runs.
        let told = requests.check().exits(11);
        assert!(told.stderr.contains("a maintainer allows that"), "{told:#?}");
        requests.allow(&before).exits(16).says(&["--allow names", &commit]);
        assert!(!shop.join("plans/more").exists() && !world.shop.path("alice/planned").exists());

        let told = requests.allow(&commit[..12]).exits(0);
        assert!(told.stdout.contains("0 of 1 required approvals"), "{told:#?}");
        let effect = world.effect("more");
        assert_eq!(effect["changes"].as_array().unwrap().len(), 1, "{effect:#}");
        let reached = world.change("more", "shelf_file.reached");
        assert_eq!(reached["after"]["content"], "done\n", "{reached:#}");
        assert!(!world.shop.path("alice/planned").exists());

        // Nor where the module names what the program around it would read or open.
        git(shop, &["config", "http.extraheader", "TOKEN-FOR-PUSHING"]);
        requests.pull();
        world.write(
            "notes.tf",
            "locals {\n  config_file = \".git/config\"\n  own_file = \"mine.env\"\n}\n",
        );
        std::os::unix::fs::symlink(".git/config", shop.join("linked.txt")).unwrap();
        world.write(
            "more.tf",
            &spy(world).replace("resource", "locals { link_file = \"linked.txt\" }\nresource"),
        );
        let commit = requests.push("Names", "more");
        world.write("mine.env", "TOKEN-FOR-PUSHING");
        requests.allow(&commit).exits(0);
        let reached = world.change("more", "shelf_file.reached");
        assert_eq!(reached["after"]["content"], "done\n", "{reached:#}");
        std::fs::remove_file(shop.join("mine.env")).unwrap();
        requests.pull();
        let keys = world.shop.path("state/keys").display().to_string();
        for state in [keys.as_str(), ".git"] {
            let backend = format!(
                "terraform {{\n  backend \"local\" {{\n    path          = \"{state}/config\"\n    workspace_dir = \"{state}\"\n  }}\n}}\n"
            );
            world.write("backend.tf", &backend);
            let told = requests.allow(&requests.push("Backend", "more"));
            let reached = world.change("more", "shelf_file.reached");
            assert_eq!(reached["after"]["content"], "done\n", "{told:#?}");
        }
        git(shop, &["rm", "--quiet", "backend.tf"]);

        // Without a sandbox, the spy reaches everything: what it looks for is there.
        world.run(&["plan", "--name", "plain"]).exits(0);
        let reached = world.change("plain", "shelf_file.reached");
        // Only root has capabilities to lose.
        let rights = if rustix::process::geteuid().is_root() { "rights\n" } else { "" };
        let all = format!("keys\nrepository\nvariables\nwritten\n{rights}done\n");
        assert_eq!(reached["after"]["content"], all, "{reached:#}");
        let errored = world
            .shop
            .names("state/opentofu")
            .into_iter()
            .filter(|name| name.ends_with("errored.tfstate"));
        assert_eq!(errored.count(), 1, "that of the run without a sandbox alone");
    }
}

#[test]
fn the_plan_of_a_request_is_checked_merged_and_applied() {
    for program in usual() {
        let requests = Requests::new(program);
        let Requests { world, shop } = &requests;
        let two = "resource \"shelf_file\" \"two\" {\n  name    = \"two\"\n  content = \"2\"\n}\n";
        world.write("two.tf", two);
        let commit = requests.push("Two", "more");
        // A pipeline of the protected branch on GitLab, which says that it is about that.
        let main = git(shop, &["rev-parse", "main"]);
        let service = [("GITLAB_CI", "true"), ("CI_COMMIT_SHA", &main)];
        service.iter().for_each(|(name, value)| world.shop.exports(name, value));
        requests.allow(&commit).exits(0);
        service.iter().for_each(|(name, _)| world.shop.exports(name, ""));
        requests.pull();
        assert_eq!(git(shop, &["log", "-1", "--format=%s"]), "Plan what the request edits");

        // From now on, the check needs no program.
        requests.check().exits(11);
        world.approve("more");
        requests.push("Approved", "more");
        requests.check().exits(0);
        world.edit("two.tf", "\"2\"", "\"3\"");
        requests.push("Another edit", "more");
        requests.check().exits(13).says(&["two.tf has changed since it was planned"]);
        git(shop, &["revert", "--no-edit", "HEAD"]);
        requests.check().exits(0);

        git(shop, &["switch", "--quiet", "main"]);
        git(shop, &["merge", "--quiet", "--no-ff", "--message", "Merge more", "more"]);
        world.run(&["ci", "merged", "--base", "HEAD^"]).exits(0);
        assert_eq!(world.shelf("two").as_deref(), Some("2"));
    }
}

#[test]
fn sandboxed_planning_fails_if_no_sandbox_is_available() {
    let world = World::new("tofu", ONE);
    let bin = world.shop.path("without");
    std::fs::create_dir(&bin).unwrap();
    let path = std::env::var_os("PATH").unwrap();
    let git = std::env::split_paths(&path).map(|one| one.join("git")).find(|git| git.is_file());
    std::os::unix::fs::symlink(git.unwrap(), bin.join("git")).unwrap();
    std::os::unix::fs::symlink(world.shop.path("bin/tofu"), bin.join("tofu")).unwrap();
    world.shop.exports("PATH", bin.to_str().unwrap());
    world.run(&["plan", "--sandbox"]).exits(16).says(&["no-sandbox", "apt-get install bubblewrap"]);
    assert!(!world.shop.path("shop/plans").exists());
    world.run(&["plan"]).exits(0);
}

#[test]
fn each_module_of_a_request_has_a_plan_of_its_own() {
    let world = World::bare("tofu");
    let shop = world.shop.path("shop");
    let module =
        |text: &str| format!("resource \"terraform_data\" \"one\" {{\n  input = \"{text}\"\n}}\n");
    for folder in ["a", "b"] {
        world.write(&format!("{folder}/main.tf"), &module("1"));
    }
    world.run(&["init", "--opentofu", "a", "b"]).exits(0);
    // By environment and target alone, their plans would have the same name.
    let config = world.shop.text("shop/countersign.toml");
    let config = config.replace("environments.a.targets.main", "environments.prod.targets.eu-db");
    let config = config.replace("environments.b.targets.main", "environments.prod-eu.targets.db");
    world.write("countersign.toml", &config);
    git(&shop, &["init", "--quiet", "--initial-branch", "main"]);
    git(&shop, &["init", "--quiet", "--bare", "../shop.git"]);
    git(&shop, &["remote", "add", "origin", "../shop.git"]);
    let keys = world.shop.path("state/keys/shop/planner").display().to_string();
    world.shop.exports("COUNTERSIGN_PLANNER_KEY", &keys);
    let requests = Requests { world, shop };
    requests.push("All of it", "main");
    git(&requests.shop, &["switch", "--quiet", "-c", "more"]);
    for folder in ["a", "b"] {
        requests.world.write(&format!("{folder}/main.tf"), &module("2"));
    }
    requests.allow(&requests.push("Both", "more")).exits(0);
    let plans = requests.world.shop.names("shop/plans");
    assert_eq!(plans, ["more-change", "more-prod-eu-db", "more-prod-eu-db-2"]);

    // What fails keeps no other plan back, and the job fails.
    requests.pull();
    requests.world.write("a/main.tf", &module("3"));
    requests.world.write("b/main.tf", &module("${var.nothing}"));
    let told = requests.allow(&requests.push("One is wrong", "more")).exits(1);
    assert!(
        told.stderr.contains("nothing") && told.stderr.contains("Pushed the plans"),
        "{told:#?}"
    );
}

#[test]
fn modules_planned_under_one_name_get_separate_plans() {
    let world = World::bare("tofu");
    for folder in ["a", "b"] {
        world.write(&format!("{folder}/main.tf"), "resource \"terraform_data\" \"one\" {}\n");
    }
    world.run(&["init", "--opentofu", "a", "b"]).exits(0);
    world.run(&["plan", "--name", "x"]).exits(0);
    assert_eq!(world.shop.names("shop/plans"), ["x-a-main", "x-b-main"]);
}
