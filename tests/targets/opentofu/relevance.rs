//! What makes a plan stale, and what its review says beside the changes.

use super::harness::{CANARY, World};

/// A project whose module in `infra` needs no provider, and is applied.
fn applied(module: &str) -> World {
    let world = World::repository("tofu");
    world.write("infra/backend.tf", &world.backend("infra"));
    world.write("infra/main.tf", module);
    world.own_in("infra", &["init", "-no-color"]);
    world.own_in("infra", &["apply", "-auto-approve", "-no-color"]);
    world.adopt(&["infra"]);
    world
}

/// Stands for what a refresh would read.
fn edit_state(world: &World, from: &str, to: &str) {
    world.shop.write("infra.tfstate", world.shop.text("infra.tfstate").replace(from, to));
}

fn review(world: &World, plan: &str) -> String {
    let text = world.run(&["review", &format!("plans/{plan}")]).exits(0).stdout;
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn a_value_that_the_plan_leaves_alone_may_move_but_not_one_that_it_writes() {
    let world = applied(
        r#"
resource "terraform_data" "web" {
  input            = "image-v1"
  triggers_replace = "two-replicas"
  lifecycle { ignore_changes = [triggers_replace] }
}
"#,
    );
    world.edit("infra/main.tf", "image-v1", "image-v2");
    let plan = world.approved();
    edit_state(&world, "two-replicas", "five-replicas");
    edit_state(&world, "image-v1", "hotfix");
    let refused = world.apply(&plan, &[]).exits(13).says(&["hotfix"]);
    assert!(!refused.stderr.contains("replicas"), "{refused:#?}");
    edit_state(&world, "hotfix", "image-v1");
    world.apply(&plan, &[]).exits(0);
    let state = world.shop.text("infra.tfstate");
    assert!(state.contains("five-replicas") && state.contains("image-v2"), "{state}");
}

#[test]
fn ignore_shows_an_edit_and_lets_its_old_value_move() {
    let world = applied("resource \"terraform_data\" \"web\" { input = { seen = \"monday\" } }\n");
    world.set("ignore = {terraform_data = [\"/input/seen\"]}");
    world.commit();
    world.edit("infra/main.tf", "monday", "never");
    let plan = world.approved();
    let text = review(&world, &plan);
    assert!(text.contains("input.seen monday -> never"), "{text}");
    edit_state(&world, "monday", "tuesday");
    world.apply(&plan, &[]).exits(0);
}

#[test]
fn the_review_quotes_the_commands_that_will_run_also_those_of_downloaded_modules() {
    let job = |name: &str, command: &str| {
        format!(
            "resource \"terraform_data\" \"{name}\" {{\n  provisioner \"local-exec\" {{\n    command = {command}\n  }}\n}}\n"
        )
    };
    let world = applied(&job("done", "\"true\""));
    world
        .shop
        .write("far/main.tf", job("inner", "<<-END\n      echo first\n      echo second\n    END"));
    let far = world.absolute("far");
    for line in
        [&["init", "-q"][..], &["add", "."], &["commit", "-q", "-m", "Add"], &["tag", "v1.4.0"]]
    {
        world.git(&[&["-C", &far], line].concat());
    }
    let call = format!("module \"far\" {{\n  source = \"git::file://{far}?ref=v1.4.0\"\n}}\n");
    world.write(
        "infra/more.tf",
        &(call + &job("login", &format!("\"deploy --password {CANARY}\""))),
    );
    let text = review(&world, &world.planned());
    for part in [
        "Downloaded modules:",
        "?ref=v1.4.0.",
        "module.far.terraform_data.inner, local-exec: command = <<-END > echo first > echo second",
        "terraform_data.login, local-exec: command = \"deploy --password",
    ] {
        assert!(text.contains(part), "{part:?} is not in {text}");
    }
    assert!(!text.contains("terraform_data.done, "), "{text}");
}

#[test]
fn a_removed_output_names_the_targets_that_read_it() {
    let world = World::repository("tofu");
    let state = world.absolute("network.tfstate");
    world.write(
        "network/main.tf",
        "output \"subnet\" { value = 1 }\noutput \"sub\" { value = 2 }\n",
    );
    let reader = format!(
        "data \"terraform_remote_state\" \"net\" {{\n  backend = \"local\"\n  config = {{ path = \"{state}\" }}\n}}\nlocals {{ id = data.terraform_remote_state.net.outputs.subnet }}\n"
    );
    world.write("storefront/main.tf", &reader);
    for name in ["network", "storefront"] {
        world.write(&format!("{name}/backend.tf"), &world.backend(name));
    }
    world.own_in("network", &["init", "-no-color"]);
    world.own_in("network", &["apply", "-auto-approve", "-no-color"]);
    world.adopt(&["network", "storefront"]);
    world.write("network/main.tf", "output \"subnet_id\" { value = 1 }\n");
    let plan = world.planned();
    assert_eq!(world.change(&plan, "output.subnet")["class"], "disruptive");
    assert_eq!(world.change(&plan, "output.sub")["class"], "none");
    let text = review(&world, &plan);
    assert!(text.contains("Used by \"target storefront/main\""), "{text}");
}

#[test]
fn changed_outside_lists_what_the_program_lists() {
    let file = |name: &str, content: &str| {
        format!(
            "resource \"shelf_file\" \"{name}\" {{\n  name = \"{name}\"\n  content = {content}\n  lifecycle {{ ignore_changes = [content] }}\n}}\n"
        )
    };
    let users = "resource \"terraform_data\" \"user\" { input = [shelf_file.used.content, shelf_file.named.name] }\n";
    let names = ["used", "named", "unrelated"];
    let world = World::new("tofu", &(names.map(|name| file(name, "\"a\"")).concat() + users));
    world.applied();
    names.iter().for_each(|name| world.shop.write(&format!("shelf/{name}"), "by hand"));
    let (own, ours) = (world.own(&["plan", "-no-color"]), world.run(&["plan"]).exits(0).stdout);
    let listed: Vec<&str> = own
        .lines()
        .filter_map(|line| line.strip_suffix(" has changed")?.split("# ").nth(1))
        .collect();
    assert_eq!(listed, ["shelf_file.used"]);
    assert!(ours.contains(&format!("Changed outside of tofu: {}.", listed.join(", "))), "{ours}");
}
