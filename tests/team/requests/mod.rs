//! Edits in a checkout: planned, approved, checked as a request, merged and applied, with the real git.

mod accepted;
mod agreement;
mod applied;
mod audit;
mod authors;
pub(crate) mod briefing;
mod checked;
mod coverage;
mod edited;
mod emergencies;
mod exceptions;
mod freezes;
mod github;
mod guards;
mod kept;
mod key_recovery;
mod unsigned;
mod untrusted_endpoints;
pub(crate) mod pipeline;
mod planned;
mod planner_owner;
mod pushers;
mod lying_analysis;
mod kinds_of_targets;
mod one_signature;
mod removal;
mod recovery;
mod rule_changes;
mod second_person;
mod shared_directories;
pub(crate) mod signed_sources;
mod signed_standing;
mod standing;
pub(crate) mod team;
mod unbuilt;
mod unapplied;
mod waiting;
mod walks;
mod without_render;

use std::path::{Path, PathBuf};

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::Plan;

use crate::support::git::git;
use crate::support::project::{CommandOutput, Project};

/// The flags of the shop, with another switch.
pub(crate) const FLAGS: &str = "manifests/shop/flags.yaml";

/// A project in a repository, on a branch of its own; the protected one is checked out beside it.
pub(crate) struct Shop {
    pub(crate) project: Project,
}

impl Shop {
    pub(crate) fn new() -> Self {
        Self::of(Project::new())
    }

    /// The same for a project that is in no repository yet.
    pub(crate) fn of(project: Project) -> Self {
        let shop = Self { project };
        shop.git(&["init", "--quiet"]);
        shop.commit("All of it");
        shop.git(&["worktree", "add", "--quiet", "--detach", "../trusted"]);
        shop.git(&["switch", "--quiet", "-c", "feature/More_Flags"]);
        shop
    }

    /// With a plan that erin asked for, approved by alice and bob.
    pub(crate) fn approved() -> Self {
        let shop = Self::new();
        shop.edit();
        shop.plan(&[]);
        shop.approve(planned::NAME);
        shop.commit("Approved");
        shop
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.project.file("")
    }

    pub(crate) fn git(&self, arguments: &[&str]) -> String {
        git(&self.path(), arguments)
    }

    pub(crate) fn commit(&self, message: &str) {
        self.git(&["add", "--all"]);
        self.git(&["commit", "--quiet", "--message", message]);
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        let path = self.project.file(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    pub(crate) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.project.file(name)).unwrap()
    }

    /// Turns the new checkout on, and says why.
    pub(crate) fn edit(&self) {
        self.project.edit(FLAGS, "beta: \"off\"   # the new checkout", "beta: \"on\"   # it works");
    }

    /// Plans what was edited, which must succeed.
    #[track_caller]
    pub(crate) fn plan(&self, more: &[&str]) -> CommandOutput {
        let said = self.project.run(&[&["plan", "--requested-by", "erin"], more].concat());
        said.assert_code(Code::Ok);
        said
    }

    pub(crate) fn opened(&self, name: &str) -> PlanDocument {
        let bytes = std::fs::read(self.project.file(&format!("plans/{name}/plan.json"))).unwrap();
        Plan::open(bytes).unwrap().document().clone()
    }

    /// Lets alice and bob approve a plan.
    #[track_caller]
    pub(crate) fn approve(&self, name: &str) {
        let folder = format!("plans/{name}");
        let bytes = std::fs::read(self.project.file(&format!("{folder}/plan.json"))).unwrap();
        let digest = Digest::of(&bytes).to_string();
        for person in ["alice", "bob"] {
            let key = format!("../keys/{person}");
            let all = "--acknowledge=data-loss,outage";
            self.project.run_ok(&["approve", &folder, "--key", &key, "--digest", &digest, all]);
        }
    }

    /// Checks what is checked out as a request.
    pub(crate) fn verify(&self) -> CommandOutput {
        self.project.run(&["verify", "--request", "--trusted", "../trusted"])
    }

    /// Merges the branch, and gives the folder of a checkout of the merge.
    pub(crate) fn merged(&self) -> PathBuf {
        let at = self.project.root().join("merged");
        let branch = self.git(&["branch", "--show-current"]);
        self.git(&["worktree", "add", "--quiet", "-b", "merge", "../merged", "main"]);
        git(&at, &["merge", "--quiet", "--no-ff", "--message", "Merge", &branch]);
        at
    }
}

/// A bare repository that the branches of the shop are pushed to.
pub(crate) fn remote(shop: &Shop) -> PathBuf {
    let remote = shop.project.root().join("remote.git");
    git(shop.project.root(), &["init", "--quiet", "--bare", "remote.git"]);
    shop.git(&["remote", "add", "origin", "../remote.git"]);
    shop.git(&["push", "--quiet", "--set-upstream", "origin", "main", "HEAD"]);
    remote
}

/// A command in another checkout of the project.
pub(crate) fn run_in(shop: &Shop, folder: &Path, arguments: &[&str]) -> CommandOutput {
    let folder = folder.display().to_string();
    shop.project.run(&[&["-C", &folder], arguments].concat())
}
