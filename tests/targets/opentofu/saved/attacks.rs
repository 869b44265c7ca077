//! Plan files and folders that are not what was approved.

use super::{HEAD, Team, programs, shelf_file};
use crate::support::git::write_script;
use crate::targets::opentofu::harness::tofu;

impl Team {
    /// The apply is refused with this code and message, and has done nothing.
    #[track_caller]
    fn refuses(&self, code: i32, says: &str) {
        let state = self.shop.text("infra.tfstate");
        self.apply_saved().exits(code).says(&[says]);
        assert_eq!((self.shop.text("infra.tfstate"), self.shelf("ran")), (state, None));
    }

    /// Has a shell command run whenever Countersign starts this command of OpenTofu.
    fn before_command(&self, command: &str, script: &str) {
        let program = tofu().join("tofu");
        let wrapper =
            format!("[ \"$1\" = {command} ] && {script}\nexec '{}' \"$@\"", program.display());
        std::fs::remove_file(self.shop.path("bin/tofu")).unwrap();
        write_script(&self.shop.path("bin/tofu"), &wrapper);
    }
}

#[test]
fn only_the_approved_changes_and_code_are_applied_and_only_once() {
    for program in programs() {
        let team = Team::new(program);
        team.approve_saved();

        // Other changes from the same code.
        team.save(&["-replace=module.child.terraform_data.inner"]);
        team.refuses(13, "terraform_data.inner would change too");
        team.refuses(13, "plan --saved-plan FILE --name change");
        team.save(&["-var=word=other"]);
        team.refuses(13, "variable word");

        // The same changes from other code. The JSON has no locals.
        for (path, from, to) in [
            ("infra/main.tf", "sh run.sh", "sh ./run.sh"),
            ("infra/main.tf", "\"hello\"", "\"; evil\""),
            ("child/main.tf", "input = 1", "input = 2 - 1"),
        ] {
            team.save_edited(path, from, to);
            team.refuses(13, &format!("it has another {path}"));
        }
        team.plan_saved().exits(13).says(&["it has another child/main.tf"]);
        team.write("infra/override.tf", "locals { greeting = \"; evil\" }\n");
        team.save(&[]);
        team.refuses(13, "infra/override.tf has changed");
        team.refuses(13, "plan --saved-plan FILE --name change");
        std::fs::remove_file(team.shop.path("shop/infra/override.tf")).unwrap();
        team.refuses(13, "it also has infra/override.tf");

        // A script that is edited after planning.
        team.save(&[]);
        team.edit("infra/run.sh", "echo", "echo evil");
        team.refuses(13, "infra/run.sh");
        team.edit("infra/run.sh", "echo evil", "echo");

        // None of this has spent the approval.
        team.apply_saved().exits(0);
        std::fs::remove_file(team.shop.path("shelf/ran")).unwrap();
        team.refuses(12, "good for one apply");
        team.approve("change");
        team.refuses(13, "the state has changed since");
    }
}

#[test]
fn a_plan_for_a_copy_of_the_state_is_not_for_the_target() {
    for program in programs() {
        let team = Team::new(program);
        team.approve_saved();
        let initialise = |options: &[&str]| {
            team.own_in("infra", &[&["init", "-no-color", "-reconfigure"], options].concat())
        };
        // It has the same lineage, and gives the same changes from the same code.
        team.shop.write("copy.tfstate", team.shop.text("infra.tfstate"));
        initialise(&[&format!("-backend-config=path={}", team.absolute("copy.tfstate"))]);
        team.refuses(13, "initialised for another backend");
        team.save(&[]);
        initialise(&[]);
        team.refuses(13, "copy.tfstate");
        team.plan_saved().exits(13).says(&["not for the target's state"]);

        team.own_in("infra", &["workspace", "new", "blue"]);
        team.save(&[]);
        team.refuses(13, "workspace \"blue\"");
        team.own_in("infra", &["workspace", "select", "default"]);

        team.shop.write(
            "infra.tfstate",
            team.shop
                .text("copy.tfstate")
                .replace("lineage\":\"", "lineage\":\"0")
                .replace("lineage\": \"", "lineage\": \"0"),
        );
        team.save(&[]);
        team.refuses(13, "lineage");
    }
}

#[test]
fn files_that_are_swapped_during_the_checks_are_not_applied() {
    let team = Team::new("tofu");
    team.save_edited("infra/main.tf", "\"hello\"", "\"evil\"");
    std::fs::rename(team.shop.path("shop/infra/tfplan"), team.shop.path("evil")).unwrap();
    team.approve_saved();

    // The state is read after the files and the plan.
    team.before_command("state", "echo 'echo evil' >> run.sh");
    team.refuses(20, "run.sh");
    team.git(&["checkout", "infra/run.sh"]);

    team.before_command("show", &format!("cp '{}' tfplan", team.absolute("evil")));
    team.apply_saved().exits(0);
    assert_eq!(team.shelf("ran").as_deref(), Some("hello \n"));
}

#[test]
fn an_archive_that_cannot_be_read_in_one_way_is_refused() {
    let team = Team::new("tofu");
    team.approve_saved();
    let good = std::fs::read(team.shop.path("shop/infra/tfplan")).unwrap();
    let json = team.own_in("infra", &["show", "-json", "tfplan"]).into_bytes();
    let mut flipped = good.clone();
    flipped[60] ^= 1;
    // Gives an entry the name of another that is as long.
    let (from, to) = (b"tfconfig/m-/more.tf", b"tfconfig/m-/main.tf");
    let mut twice = good.clone();
    while let Some(at) = twice.windows(from.len()).position(|window| window == from) {
        twice[at..at + to.len()].copy_from_slice(to);
    }
    for (bytes, says) in [
        (json, "no zip archive"),
        (Vec::new(), "no zip archive"),
        (good[..good.len() / 2].to_vec(), "no zip archive"),
        ([good.as_slice(), &good].concat(), "no zip archive"),
        (flipped, "damaged"),
        (twice, "twice"),
    ] {
        team.shop.write("shop/infra/tfplan", bytes);
        team.refuses(16, says);
    }
    team.plan_saved().exits(16).says(&["cannot be read as a plan file"]);
}

#[test]
fn a_provider_that_was_replaced_on_disk_does_not_run() {
    for program in programs() {
        let team = Team::with(program, &[HEAD, &shelf_file("one", "\"a\"")].concat());
        team.approve_saved();
        // The package is a link into the mirror.
        let package = team.installed_package("infra");
        let name = std::fs::read_dir(&package).unwrap().next().unwrap().unwrap().file_name();
        std::fs::remove_dir_all(&package).unwrap();
        std::fs::create_dir(&package).unwrap();
        write_script(&package.join(name), "touch \"$SHELF_ROOT/ran\"");
        team.refuses(16, "unlocked-provider");

        // Without checksums, the program would start it.
        let lock = team.shop.text("shop/infra/.terraform.lock.hcl");
        let lines = lock.lines().filter(|line| !line.contains("h1:"));
        team.write(
            "infra/.terraform.lock.hcl",
            &lines.map(|line| format!("{line}\n")).collect::<String>(),
        );
        team.refuses(13, "other providers or checksums");
    }
}

#[test]
fn a_script_that_git_lacks_does_not_run_unapproved() {
    let team = Team::new("tofu");
    team.write("infra/hooks/a.sh", "true\n");
    team.edit("infra/main.tf", "sh run.sh", "for hook in hooks/*.sh; do sh $hook; done; sh run.sh");
    team.push();
    team.approve_saved();
    team.write("infra/hooks/b.sh", "true\n");
    team.refuses(13, "hooks");
    std::fs::remove_file(team.shop.path("shop/infra/hooks/b.sh")).unwrap();
    team.apply_saved().exits(0);
}
