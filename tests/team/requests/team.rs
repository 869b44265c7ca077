//! A project as `init` writes it, with three approvers and a remote, driven by shell scripts.
//! Each team is a copy of one template. Its commands run in this process, with a clock that the script sets.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use countersign_verify::git::Repository;
use countersign_verify::history::{self, Range};
use countersign_verify::report::Report;
use serde_json::Value;

use crate::support::{project, shell_calls};

pub(crate) const MODULE: &str =
    "[environments.prod.targets.infra]\nkind = \"opentofu\"\npath = \"infra\"\n";
pub(crate) const OVERLAY: &str = "[environments.prod.targets.overlay]\nkind = \"directory\"\npath = \"overlay\"\nrender = \"kustomize\"\n";

/// `approve PERSON` signs the change of the branch, and each plan outside it, with the option in `$ACCEPT`. `land` merges the branch and runs `ci merged`.
const FUNCTIONS: &str = r#"
save() { git add -A; git commit -q --allow-empty -m Change; }
documents() { git diff --name-only --diff-filter=d main... -- 'plans/*/plan.json' 'plans/*/change.json'; }
approve() {
  save
  digests=$(for file in $(documents); do sha256sum "$file" | cut -c 1-64; done | paste -sd,)
  changes=$(documents | grep /change.json || true)
  for file in $(documents); do
    case $file in */plan.json) [ -n "$changes" ] && grep -q "$(sha256sum "$file" | cut -c 1-64)" $changes && continue;; esac
    cs -q approve "$file" --key "../$1" --digest "$digests" --acknowledge "${2:-$ACKNOWLEDGE}" ${ACCEPT:-} || return
  done
  save
}
check() { save; git push -qf origin HEAD; cs ci request --base main --comment ../comment "$@"; }
merge() { save; git switch -q main; git merge -q --no-ff -m Merge -; git push -q origin main; }
land() { merge; cs ci merged --base HEAD^ "$@"; }
branch() { git clean -qfd; git switch -qC "$1" main; }
"#;

pub(crate) fn config_map(name: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: shop}}\ndata: {{value: one}}\n"
    )
}

static TEMPLATE: LazyLock<Team> = LazyLock::new(Team::create_template);

/// Commits are carol's.
pub(crate) struct Team {
    root: tempfile::TempDir,
}

impl Team {
    /// `targets` is added to a configuration with the folder `manifests`.
    pub(crate) fn new(targets: &str, files: &[(&str, &str)]) -> Self {
        let team = Self { root: tempfile::tempdir().unwrap() };
        project::copy(TEMPLATE.root.path(), team.root.path());
        team.write("countersign.toml", &format!("{}\n{targets}", team.read("countersign.toml")));
        files.iter().for_each(|(path, text)| team.write(path, text));
        team.ok("save; git push -q origin main; branch one");
        team
    }

    fn create_template() -> Self {
        let team = Self { root: tempfile::tempdir().unwrap() };
        team.write("manifests/a.yaml", &config_map("a"));
        team.write(".gitignore", "*.tfstate*\n.terraform\n");
        team.ok("mkdir -p ~/.ssh; git config --global user.name Carol; git config --global user.email carol@example.com
            git config --global maintenance.auto false; git config --global receive.autogc false
            for who in alice bob carol; do ssh-keygen -q -t ed25519 -N '' -f ../$who; done
            cp ../alice ~/.ssh/id_ed25519; cp ../alice.pub ~/.ssh/id_ed25519.pub
            git init -q -b main; git init -q --bare -b main ../remote; git remote add origin ../remote
            cs init --person alice
            for who in bob carol; do cs trust add $who --key ../$who.pub --role approver; done");
        team
    }

    pub(crate) fn path(&self, path: &str) -> PathBuf {
        self.root.path().join("shop").join(path)
    }

    pub(crate) fn write(&self, path: &str, text: &str) {
        fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        fs::write(self.path(path), text).unwrap();
    }

    pub(crate) fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap()
    }

    /// Runs a script up to its first failure. `$PROGRAM` is for what needs a process of its own.
    pub(crate) fn run(&self, script: &str) -> (i32, String) {
        // With a full path, this large process is not forked.
        let output = Command::new("/bin/bash")
            .args(["-ec", &format!("exec 2>&1\n{}{FUNCTIONS}{script}", shell_calls::FUNCTIONS)])
            .current_dir(self.path(""))
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap())
            .env("HOME", self.root.path().join("home"))
            .env("ACKNOWLEDGE", "data-loss,outage,effect-unknown")
            .env("PROGRAM", env!("CARGO_BIN_EXE_countersign"))
            .envs(shell_calls::variables())
            .envs([("GIT_CONFIG_NOSYSTEM", "1"), ("CHECKPOINT_DISABLE", "1")])
            .stdin(Stdio::null())
            .output()
            .unwrap();
        (output.status.code().unwrap(), String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Expects an exit code and a phrase, wherever lines are wrapped.
    #[track_caller]
    pub(crate) fn says(&self, script: &str, code: i32, phrase: &str) -> String {
        let (found, text) = self.run(script);
        let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(found == code && words.contains(phrase), "{script}: exit {found}\n{text}");
        text
    }

    #[track_caller]
    pub(crate) fn ok(&self, script: &str) -> String {
        self.says(script, 0, "")
    }

    /// What the verifier's own program says about `main` since a commit, and then about a pull request.
    pub(crate) fn verify(&self, pinned: &str, pull_request: Option<&str>) -> Report {
        let now = std::time::SystemTime::now().into();
        let range = Range { pinned, tip: "main", pull_request, prefix: "", now };
        history::verify(&mut Repository::open(&self.path("")).unwrap(), range).unwrap()
    }

    #[track_caller]
    pub(crate) fn json(&self, command: &str) -> Value {
        serde_json::from_str(&self.ok(&format!("{command} -o json 2>/dev/null"))).unwrap()
    }
}
