//! Runs the steps that the guide gives Atlantis, in clones like those of its `merge` strategy.

use std::process::Command;

use super::Team;

const GUIDE: &str = include_str!("../../../../docs/reference/opentofu.md");

impl Team {
    /// Clones `main` and merges the branch into it, as Atlantis does for each new commit.
    fn clone_like_atlantis(&self) {
        let (origin, clone) = (self.absolute("shop.git"), self.absolute("atlantis"));
        let _first_time = std::fs::remove_dir_all(&clone);
        self.git(&["clone", "-q", "--branch", "main", "--single-branch", &origin, &clone]);
        self.git(&["-C", &clone, "fetch", "-q", "origin", "+refs/heads/change:"]);
        self.git(&["-C", &clone, "merge", "-q", "--no-ff", "-m", "atlantis-merge", "FETCH_HEAD"]);
    }

    /// Runs the guide's custom step with this command; gives whether it succeeds, and its output.
    fn step(&self, command: &str) -> (bool, String) {
        let steps = GUIDE.lines().filter_map(|line| line.trim().strip_prefix("- run: "));
        let step = steps.into_iter().find(|step| step.starts_with(command)).unwrap();
        let name = GUIDE.lines().find_map(|line| line.trim().strip_prefix("command: ")).unwrap();
        let step = format!("NAME=$({name}); {step}");
        let (own, folder) = (self.shop.command(&[]), self.shop.path("atlantis/infra"));
        let mut shell = Command::new("sh");
        shell.args(["-c", &step]).current_dir(&folder).env_clear();
        shell.envs(own.get_envs().filter_map(|(name, value)| Some((name, value?))));
        shell.env("PLANFILE", folder.join("default.tfplan")).env("DIR", &folder);
        // A project that Atlantis finds by itself has no name.
        shell.envs([("PULL_NUM", "7"), ("PROJECT_NAME", ""), ("HEAD_BRANCH_NAME", "change")]);
        let output = shell.output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (output.status.success(), text)
    }

    fn autoplan(&self) -> String {
        self.clone_like_atlantis();
        self.own_in("../atlantis/infra", &["init", "-no-color"]);
        self.own_in("../atlantis/infra", &["plan", "-no-color", "-out=default.tfplan"]);
        let (succeeded, text) = self.step("countersign plan");
        assert!(succeeded, "{text}");
        self.git(&["pull", "-q", "--ff-only", "origin", "change"]);
        self.git(&["rev-parse", "HEAD"])
    }
}

#[test]
fn the_steps_for_atlantis_plan_keep_the_approval_and_apply() {
    let team = Team::new("terraform");
    let program = env!("CARGO_BIN_EXE_countersign");
    std::os::unix::fs::symlink(program, team.shop.path("bin/countersign")).unwrap();
    let planned = team.autoplan();
    // Its own push starts Atlantis again, which must not push once more.
    assert_eq!(team.autoplan(), planned);
    let (succeeded, text) = team.step("countersign apply");
    assert!(!succeeded && text.contains("0 of 1 required approvals"), "{text}");

    team.approve(&team.git(&["ls-tree", "--name-only", "HEAD:plans"]));
    team.push();
    let approved = team.git(&["rev-parse", "HEAD"]);
    assert_eq!(team.autoplan(), approved);
    let (succeeded, text) = team.step("countersign apply");
    assert!(succeeded, "{text}");
    assert_eq!(team.shelf("ran").as_deref(), Some("hello \n"));
    assert_eq!(team.autoplan(), approved);
    team.check().exits(0);
}
