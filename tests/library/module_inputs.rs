//! Which changed paths a root module reads, from Git trees alone.

use std::path::PathBuf;

use countersign_project::config::{Limits, Target};
use countersign_project::git::{GitEnvironment, ObjectId, Repository};
use countersign_render::modules::{ChangedInputs, changed_inputs};
use serde_json::{Value, json};

use crate::support::git::{git, git_environment, write_script};

const USERS: &str = r#"
resource "terraform_data" "user" {
  for_each = fileset(path.module, "users/*.yaml")
  input    = file("${path.module}/${each.value}")
}
"#;

/// A repository whose module is in `infra`. It counts the runs of git.
struct History {
    root: tempfile::TempDir,
    repository: Repository,
    target: Target,
    limits: Limits,
}

impl History {
    fn new(code: &str) -> Self {
        Self::with_settings(code, json!({}))
    }

    fn with_settings(code: &str, mut settings: Value) -> Self {
        let root = tempfile::tempdir().unwrap();
        git(root.path(), &["init", "--quiet", "work"]);
        let program = root.path().join("counting-git");
        write_script(&program, "echo >> \"$HOME/runs\"; exec git \"$@\"");
        let environment = GitEnvironment { program, ..git_environment(root.path()) };
        let repository = Repository::open(&root.path().join("work"), environment).unwrap();
        settings["kind"] = "opentofu".into();
        settings["path"] = "infra".into();
        let target = serde_json::from_value(settings).unwrap();
        let history = Self { root, repository, target, limits: Limits::default() };
        history.write("infra/main.tf", code);
        history
    }

    fn path(&self, path: &str) -> PathBuf {
        self.root.path().join("work").join(path)
    }

    fn write(&self, path: &str, text: &str) {
        std::fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        std::fs::write(self.path(path), text).unwrap();
    }

    fn link(&self, path: &str, destination: &str) {
        std::os::unix::fs::symlink(destination, self.path(path)).unwrap();
    }

    /// A submodule that is not checked out, at the commit whose id repeats `digit`.
    fn submodule(&self, path: &str, digit: &str) {
        std::fs::create_dir_all(self.path(path)).unwrap();
        let entry = format!("160000,{},{path}", digit.repeat(40));
        git(&self.path(""), &["update-index", "--add", "--replace", "--cacheinfo", &entry]);
    }

    fn save(&self) -> ObjectId {
        git(&self.path(""), &["add", "--all"]);
        git(&self.path(""), &["write-tree"]).parse().unwrap()
    }

    fn between(&self, before: &ObjectId, after: &ObjectId) -> ChangedInputs {
        let Self { repository, target, limits, .. } = self;
        let changed = repository.differences(before, after).unwrap();
        changed_inputs(repository, "", target, limits, before, after, &changed).unwrap()
    }

    fn after(&self, change: impl FnOnce()) -> ChangedInputs {
        let before = self.save();
        change();
        self.between(&before, &self.save())
    }

    /// Those of the files that count once they are all edited.
    fn reads_of(&self, paths: &[&str]) -> Vec<String> {
        let inputs = self.after(|| {
            for path in paths {
                let text = std::fs::read_to_string(self.path(path)).unwrap_or_default();
                self.write(path, &format!("{text}# more\n"));
            }
        });
        assert_eq!(inputs.obstacle, None);
        read_paths(&inputs)
    }

    fn git_runs(&self) -> usize {
        std::fs::read(self.root.path().join("runs")).unwrap().len()
    }
}

fn read_paths(inputs: &ChangedInputs) -> Vec<String> {
    inputs.read.iter().map(|difference| difference.path.clone()).collect()
}

#[test]
fn a_past_change_is_judged_by_the_code_of_its_time() {
    let history = History::new(USERS);
    let before = history.save();
    history.write("infra/users/eve.yaml", "role: admin\n");
    history.write("infra/other.yaml", "");
    let after = history.save();
    history.write("infra/main.tf", "locals {}\n");
    history.save();
    let inputs = history.between(&before, &after);
    assert_eq!(read_paths(&inputs), ["infra/users/eve.yaml"]);
    assert!(inputs.bound.contains("infra/users/eve.yaml"));
}

#[test]
fn symlinks_are_followed_as_in_a_checkout() {
    let history = History::new(USERS);
    history.write("people/all/ann.yaml", "");
    history.write("shared/common.tf", "locals {}\n");
    history.link("current", "people/all");
    history.link("infra/users", "../current");
    // `..` leaves the folder that the link leads to, not the one that it is in.
    history.link("infra/common.tf", "users/../../shared/common.tf");
    let edited = ["people/all/eve.yaml", "people/eve.yaml", "shared/common.tf", "shared/other.tf"];
    assert_eq!(history.reads_of(&edited), ["people/all/eve.yaml", "shared/common.tf"]);
}

#[test]
fn deleting_all_that_a_symlink_leads_to_counts() {
    let history = History::new(USERS);
    history.write("people/ann.yaml", "");
    history.link("infra/users", "../people");
    let inputs = history.after(|| std::fs::remove_dir_all(history.path("people")).unwrap());
    assert_eq!(read_paths(&inputs), ["people/ann.yaml"]);
}

#[test]
fn a_module_that_cannot_be_read_may_read_everything() {
    for (destination, why) in [("/outside.tf", "leaves the repository"), ("more.tf", "link")] {
        let history = History::new(USERS);
        history.link("infra/more.tf", destination);
        let inputs = history.after(|| history.write("far/away.txt", ""));
        assert_eq!(read_paths(&inputs), ["far/away.txt"]);
        let obstacle = inputs.obstacle.unwrap();
        assert!(obstacle.starts_with("its module cannot be read") && obstacle.contains(why));
    }
    let mut history = History::new(USERS);
    history.limits.max_tree_bytes = 10;
    history.write("infra/main.tf", &USERS.repeat(5));
    let inputs = history.after(|| history.write("far/away.txt", ""));
    assert!(inputs.obstacle.unwrap().contains("infra/main.tf is larger than"));
}

#[test]
fn a_module_is_deleted_whatever_takes_its_place() {
    for replacement in ["nothing", "documentation", "submodule", "symlink"] {
        let history = History::new(USERS);
        let inputs = history.after(|| {
            std::fs::remove_dir_all(history.path("infra")).unwrap();
            history.write("other.txt", "");
            match replacement {
                "documentation" => history.write("infra/README.md", ""),
                "submodule" => history.submodule("infra", "1"),
                "symlink" => history.link("infra", "/elsewhere"),
                _ => {}
            }
        });
        assert_eq!(inputs.obstacle.as_deref(), Some("its module is deleted"), "{replacement}");
        let read = read_paths(&inputs);
        assert!(read.contains(&"infra/main.tf".into()) && !read.contains(&"other.txt".into()));
    }
}

#[test]
fn a_module_in_a_submodule_may_read_what_it_is_given() {
    let history = History::new(
        "module \"a\" {\n  source = \"../vendor/a\"\n  policy_file = \"../rules/a.json\"\n}\n",
    );
    history.submodule("vendor", "1");
    assert_eq!(history.reads_of(&["rules/a.json", "rules/b.json"]), ["rules/a.json"]);
    assert_eq!(read_paths(&history.after(|| history.submodule("vendor", "2"))), ["vendor"]);
}

#[test]
fn a_variable_file_outside_git_may_name_any_file() {
    let code = "variable \"name\" {\n  default = \"a\"\n}\n\
                locals {\n  text = file(\"../data/${var.name}.txt\")\n}\n";
    let edited = ["data/a.txt", "data/b.txt", "other.txt"];
    assert_eq!(History::new(code).reads_of(&edited), ["data/a.txt"]);
    let history = History::with_settings(code, json!({"variable-files": ["secret.tfvars"]}));
    assert_eq!(history.reads_of(&edited), ["data/a.txt", "data/b.txt"]);
}

#[test]
fn an_earlier_analysis_is_not_used_once_the_module_reads_something_else() {
    let history = History::new("locals {\n  text = templatefile(\"../page.tpl\", {})\n}\n");
    let probes = ["a.txt", "b.txt", "c.txt"];
    assert_eq!(history.reads_of(&probes), [""; 0]);
    history.write("page.tpl", "${file(\"../a.txt\")}");
    assert_eq!(history.reads_of(&probes), ["a.txt"]);
    history.write("page.tpl", "${file(\"../b.txt\")}");
    assert_eq!(history.reads_of(&probes), ["b.txt"]);
    history.write("infra/more.tf", "module \"m\" {\n  source = \"../later\"\n}\n");
    assert_eq!(history.reads_of(&probes), ["b.txt"]);
    history.write("later/main.tf", "locals {\n  text = file(\"${path.module}/../c.txt\")\n}\n");
    assert_eq!(history.reads_of(&probes), ["b.txt", "c.txt"]);
}

#[test]
fn a_commit_that_leaves_the_module_alone_costs_one_listing() {
    let history = History::new(USERS);
    history.link("linked", "infra");
    let trees: Vec<ObjectId> = (0..10)
        .map(|number| {
            history.write(&format!("app/{number}.txt"), "");
            history.save()
        })
        .collect();
    history.between(&trees[0], &trees[1]);
    let runs_before = history.git_runs();
    for pair in trees[1..].windows(2) {
        assert_eq!(history.between(&pair[0], &pair[1]), ChangedInputs::default());
    }
    // The other run is the test's own, for the differences.
    assert_eq!(history.git_runs() - runs_before, 8 * 2);
}

#[test]
fn a_repeated_key_is_read_with_both_of_its_values() {
    let code = r#"
locals {
  files = { "a" = "../first.txt", "a" = "../second.txt", b = 1, b = 2, b = 3 }
}
resource "terraform_data" "one" { input = file(local.files["a"]) }
"#;
    let paths = ["infra/notes.txt", "other.txt", "second.txt"];
    assert_eq!(History::new(code).reads_of(&paths), ["second.txt"]);
}

#[test]
fn code_that_cannot_be_parsed_reads_its_folder_and_the_paths_in_its_strings() {
    let code = r#"
module "net" { source = "../modules/net" }
resource "terraform_data" "one" { input = [file("${path.module}/../shared/a.json"), @] }
"#;
    let paths = ["infra/notes.txt", "modules/net/main.tf", "shared/a.json", "shared/b.json"];
    assert_eq!(History::new(code).reads_of(&paths), paths[..3]);
}

#[test]
fn an_encrypted_variable_file_may_set_any_variable_and_reads_nothing_else() {
    let code = r#"
variable "zone" { default = "east" }
resource "terraform_data" "one" { input = file("../zones/${var.zone}.json") }
"#;
    let history = History::new(code);
    history.write("infra/terraform.tfvars", "\0GITCRYPT\0");
    let paths = ["infra/terraform.tfvars", "zones/west.json", "zz/main.go"];
    assert_eq!(history.reads_of(&paths), paths[..2]);
}
