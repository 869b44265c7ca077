//! Countersign gives the same result as the program itself.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};

use super::habits::HABITS;
use super::harness::{World, programs};
use super::repository::contents;
use crate::support::git::git;

fn with_all_habits(program: &'static str) -> World {
    let world = World::repository(program);
    world.shop.write("remote/main.tf", "output \"at\" { value = \"${path.module}/main.tf\" }\n");
    for line in [&["init", "-q"][..], &["add", "."], &["commit", "-qm", "Module"]] {
        git(&world.shop.path("remote"), line);
    }
    fs::create_dir(world.shop.path("out")).unwrap();
    world.write("infra/backend.tf", &world.backend("infra"));
    for habit in HABITS {
        let code =
            habit.module(&world.absolute("out")).replace("REMOTE", &world.absolute("remote"));
        world.write(&format!("infra/{}_habit.tf", habit.name), &code);
        for (path, text) in habit.files {
            let whole = world.shop.path("shop").join(path);
            match text.strip_prefix("-> ") {
                Some(to) => symlink(to, &whole).unwrap(),
                None => world.write(path, text),
            }
            if text.starts_with("#!") {
                let mode = fs::metadata(&whole).unwrap().permissions().mode();
                fs::set_permissions(whole, fs::Permissions::from_mode(mode | (mode & 0o444) >> 2))
                    .unwrap();
            }
        }
    }
    world.own_in("infra", &["init"]);
    world.adopt(&["infra"]);
    world
}

/// The inputs of all habits that are committed, and those that Git ignores.
fn inputs(world: &World) -> (Vec<&'static str>, Vec<&'static str>) {
    let committed = world.git(&["ls-files"]);
    let files =
        HABITS.iter().flat_map(|habit| habit.files).filter(|(_, text)| !text.starts_with("->"));
    files.map(|(path, _)| *path).partition(|path| committed.lines().any(|one| one == *path))
}

#[test]
fn all_habits_give_the_programs_changes_and_bytes_on_another_machine() {
    for program in programs() {
        let world = with_all_habits(program);
        let (saved, out) = (world.absolute("saved"), world.shop.path("out"));
        world.own_in("infra", &["plan", "-out", &saved]);
        let plan = world.approved();
        world.assert_same_changes(&plan, &world.own_in("infra", &["show", "-json", &saved]));

        for unrelated in ["README.md", "infra/README.md", "shared/other.txt", "app/main.c", ".env"]
        {
            world.write(unrelated, "unrelated");
        }
        world.apply_elsewhere(&plan, &inputs(&world).1).exits(0);
        world.own_in("infra", &["plan", "-detailed-exitcode"]);
        let ours = contents(&out);
        assert_eq!(ours.len(), HABITS.len());

        fs::remove_file(world.shop.path("infra.tfstate")).unwrap();
        ours.keys().for_each(|name| fs::remove_file(out.join(name)).unwrap());
        world.own_in("infra", &["apply", "-auto-approve"]);
        assert_eq!(ours, contents(&out));
        world.has_no_change();
    }
}

#[test]
fn every_input_of_a_habit_is_bound() {
    let world = with_all_habits("tofu");
    let plan = world.approved();
    let (before, (committed, ignored)) = (world.effect(&plan)["module"].take(), inputs(&world));
    for path in committed {
        let path =
            path.replace("shared/common", "infra/common").replace("assets/", "infra/assets/");
        assert!(before["files"][&path].is_string(), "{path} is not in {:#}", before["files"]);
    }
    for path in ignored {
        world.write(path, &format!("{}\n", world.shop.text(&format!("shop/{path}"))));
    }
    world.apply(&plan, &[]).exits(13).says(&["override.tf", "app/package.zip"]);
    let after = world.effect(&world.planned())["module"].take();
    for name in
        ["app/dist/app.jar", "app/package.zip", "infra/dependencies.zip", "site/dist/**", "worker"]
    {
        assert_ne!(before["inputs"][name], after["inputs"][name], "{name}: {:#}", after["inputs"]);
    }
}

#[test]
fn an_absolute_path_is_the_same_on_every_machine() {
    let world = World::repository("tofu");
    let module = "resource \"terraform_data\" \"a\" { input = [abspath(path.module), path.cwd] }\n";
    world.write("infra/main.tf", &(world.backend("infra") + module));
    world.adopt(&["infra"]);
    world.apply_elsewhere(&world.approved(), &[]).exits(0);
    world.has_no_change();
}

#[test]
fn files_that_an_apply_writes_end_up_in_the_work_tree() {
    let world = World::repository("tofu");
    world.write(
        "main.tf",
        "resource \"local_file\" \"a\" {\n  filename = \"made/one.ini\"\n  content = \"x\"\n}\n",
    );
    world.own(&["init"]);
    world.adopt(&["."]);
    world.applied();
    world.own(&["plan", "-detailed-exitcode"]);
    world.commit();
    world.has_no_change();
    world.edit("main.tf", "one.ini", "two.ini");
    world.write(
        "policies/settings.json",
        r#"{"settings": {"destroy_allowed": ["opentofu/local_file//*"]}}"#,
    );
    world.applied();
    assert_eq!(world.shop.names("shop/made"), ["two.ini"]);
    world.write("link.tf", "resource \"terraform_data\" \"a\" {\n provisioner \"local-exec\" { command = \"ln -s two.ini made/link; echo > made/copy.tfstate\" }\n}\n");
    world.applied();
    assert_eq!(world.shop.names("shop/made"), ["copy.tfstate", "link", "two.ini"]);
    world.edit("main.tf", "made/two.ini", "../outside.ini");
    world.run(&["plan"]).exits(1).says(&["local_file.a would be lost"]);
}

#[test]
fn a_sandbox_names_the_ignored_files_that_it_would_leave_out() {
    let world = World::repository("tofu");
    let module = "resource \"terraform_data\" \"a\" { input = fileset(\"src\", \"**\") }\n";
    world.write("main.tf", module);
    world.write("src/node_modules/a.js", "a");
    world.adopt(&["."]);
    world.run(&["plan", "--sandbox"]).exits(16).says(&["src/node_modules/a.js", "`files`"]);
    world.set("files = [\"src\"]");
    world.run(&["plan", "--sandbox"]).exits(0);
    assert_eq!(world.change("prod", "terraform_data.a")["after"]["input"][0], "node_modules/a.js");
    world.approve("prod");
    world.apply("prod", &[]).exits(0);
}

#[test]
fn an_edit_needs_a_plan_unless_it_certainly_does_not_matter() {
    let world = World::repository("tofu");
    let module = r#"
output "teams" { value = fileset(path.module, "teams/*.yaml") }
resource "terraform_data" "code" { input = { context = "${trimspace(file("which"))}/api" } }
output "rules" { value = fileset("../opa", "*.rego") }
output "any" { value = file("${trimspace(file("which"))}.json") }
"#;
    let files = [("infra/main.tf", module), ("infra/which", "../far/a"), ("far/a.json", "1")];
    let deleted = [
        ("infra/teams/a.yaml", true),
        ("infra/a.auto.tfvars", true),
        ("far/b.json", true),
        ("far/a/api/main.py", true),
        ("opa/a.rego", true),
        ("infra/README.md", false),
        ("infra/teams/a.txt", false),
        ("other/main.tf", false),
    ];
    files.iter().for_each(|(path, text)| world.write(path, text));
    deleted.iter().for_each(|(path, _)| world.write(path, ""));
    world.adopt(&["infra"]);
    for (path, matters) in deleted {
        world.git(&["rm", "-q", path]);
        let run = world.run(&["plan", "--base", "HEAD"]).exits(0);
        assert_eq!(run.stdout.contains("output.teams"), matters, "{path}: {run:#?}");
        world.commit();
    }
}
