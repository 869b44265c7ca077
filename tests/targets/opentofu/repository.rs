//! Fixture: modules with the published providers in a Git repository, and a second machine.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value;

use super::harness::World;
use crate::cli::shop::{Run, copy};
use crate::support::git::git;

impl World {
    pub(super) fn repository(program: &'static str) -> Self {
        let world = Self::with_published_providers(program);
        let ignored = ".terraform/\n.terragrunt-cache/\n*.tfstate*\n*.zip\nnode_modules/\ndist/\noverride.tf\nlocal.auto.tfvars\n.env\n";
        world.write(".gitignore", ignored);
        world.git(&["init", "-q", "-b", "main"]);
        world
    }

    pub(super) fn git(&self, arguments: &[&str]) -> String {
        git(&self.shop.path("shop"), arguments)
    }

    pub(super) fn commit(&self) {
        self.git(&["add", "--all"]);
        self.git(&["commit", "-q", "--allow-empty", "-m", "Change"]);
    }

    /// Makes the project. Its name is unique, because it decides the fixed working directory.
    #[track_caller]
    pub(super) fn adopt(&self, folders: &[&str]) -> Run {
        self.commit();
        let unique = countersign_core::document::ids::Digest::of(self.absolute("").as_bytes());
        let name = format!("shop-{:.8}", unique.to_string());
        let run = self.run(&[&["init", "--name", &name, "--opentofu"], folders].concat()).exits(0);
        self.commit();
        run
    }

    /// Adds a line to every target.
    pub(super) fn set(&self, line: &str) {
        let kind = "kind = \"opentofu\"\n";
        self.edit("countersign.toml", kind, &format!("{kind}{line}\n"));
    }

    pub(super) fn absolute(&self, path: &str) -> String {
        self.shop.path(path).display().to_string()
    }

    /// A backend block for a state outside the repository.
    pub(super) fn backend(&self, name: &str) -> String {
        let path = self.absolute(&format!("{name}.tfstate"));
        format!("terraform {{\n  backend \"local\" {{ path = \"{path}\" }}\n}}\n")
    }

    /// Applies a plan in a new clone, with other home and state folders. `built` has the ignored
    /// files that the other machine produces too.
    pub(super) fn apply_elsewhere(&self, plan: &str, built: &[&str]) -> Run {
        self.commit();
        let machine = tempfile::tempdir_in(self.shop.path("")).unwrap();
        let (clone, state) = (machine.path().join("deep/clone"), machine.path().join("keys"));
        self.git(&["clone", "-q", ".", clone.to_str().unwrap()]);
        for path in built {
            std::fs::create_dir_all(clone.join(path).parent().unwrap()).unwrap();
            std::fs::copy(self.shop.path("shop").join(path), clone.join(path)).unwrap();
        }
        copy(&self.shop.path("state"), &state);
        let line = ["apply", &format!("plans/{plan}"), "--trusted", "."];
        let mut command = self.shop.command(&line);
        command.current_dir(&clone).env("HOME", machine.path()).env("COUNTERSIGN_STATE", state);
        self.shop.finish(&line, command)
    }

    #[track_caller]
    pub(super) fn has_no_change(&self) {
        let run = self.run(&["plan"]).exits(0);
        assert!(run.stdout.contains("No change") && !run.stdout.contains("PLAN"), "{run:#?}");
    }

    /// Checks that a plan has the actions and values of the program's own JSON plan.
    #[track_caller]
    pub(super) fn assert_same_changes(&self, plan: &str, json: &str) {
        let (own, effect): (Value, _) = (serde_json::from_str(json).unwrap(), self.effect(plan));
        let own = own["resource_changes"].as_array().unwrap().iter();
        let own: Vec<_> = own.filter(|one| one["change"]["actions"][0] != "no-op").collect();
        let mut ours = effect["module"]["planned"].as_array().unwrap().clone();
        ours.retain(|one| one["provider"] != "");
        assert_eq!(ours.len(), own.len(), "{ours:#?}");
        for one in own {
            let address = one["address"].as_str().unwrap().replace('/', "%2F");
            let change = self.change(plan, &address);
            let planned = ours.iter().find(|one| one["resource"] == change["id"]).unwrap();
            assert_eq!(planned["actions"], one["change"]["actions"], "{address}");
            for (name, value) in one["change"]["after"].as_object().into_iter().flatten() {
                assert_eq!(change["after"][name], *value, "{address}: {name}");
            }
        }
    }
}

/// The contents of a folder's files, by name.
pub(super) fn contents(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let entries = std::fs::read_dir(folder).unwrap().map(Result::unwrap);
    entries
        .map(|one| (one.file_name().into_string().unwrap(), std::fs::read(one.path()).unwrap()))
        .collect()
}
