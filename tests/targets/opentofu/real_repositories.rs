//! Lock files, encrypted files and environments as existing repositories have them.

use std::process::Command;

use countersign_core::document::ids::Digest;

use super::harness::{CANARY, World, programs};

#[test]
fn a_lock_file_from_another_platform_or_with_an_unused_entry_is_applied() {
    for program in programs() {
        let world = World::new(
            program,
            "resource \"shelf_file\" \"one\" {\n  name = \"one\"\n  content = \"a\"\n}\n",
        );
        // A mirror with a zip file, which is how a registry gives a provider.
        let package = world.installed_package(".");
        let [version, platform] = [package.parent().unwrap(), &package]
            .map(|path| path.file_name().unwrap().to_str().unwrap());
        let zip = format!(
            "mirror/example.invalid/test/shelf/terraform-provider-shelf_{version}_{platform}.zip"
        );
        world.shop.write(&zip, "");
        let pack = "import os, sys, zipfile\nwith zipfile.ZipFile(sys.argv[1], 'w') as z: [z.write(f) for f in os.listdir()]";
        let packed = Command::new("python3")
            .args(["-c", pack, &world.absolute(&zip)])
            .current_dir(&package)
            .status();
        assert!(packed.unwrap().success());
        let settings = world.shop.text("shop/countersign.toml");
        let providers = settings.lines().find(|line| line.starts_with("providers = ")).unwrap();
        world.edit(
            "countersign.toml",
            providers,
            &format!("providers = \"{}\"", world.absolute("mirror")),
        );

        let entry = |name: &str, zip_digest: Digest| {
            let other_platform = "h1:YW5vdGhlciBwbGF0Zm9ybSwgdGhpcnR5LXR3byBieS4=";
            format!(
                "provider \"example.invalid/test/{name}\" {{\n  version = \"{version}\"\n  hashes = [\"{other_platform}\", \"zh:{zip_digest}\"]\n}}\n"
            )
        };
        let plan = || world.run(&["plan", "--trusted", "."]);
        world.write(".terraform.lock.hcl", &entry("shelf", Digest::of(b"another package")));
        plan().exits(16).says(&["unlocked-provider"]);
        let right = Digest::of(&std::fs::read(world.shop.path(&zip)).unwrap());
        world.write(".terraform.lock.hcl", &entry("unused", right));
        plan().exits(16).says(&["unlocked-provider", "example.invalid/test/shelf"]);

        let unused = if program == "tofu" { String::new() } else { entry("unused", right) };
        let lock = entry("shelf", right) + &unused;
        world.write(".terraform.lock.hcl", &lock);
        world.applied();
        assert_eq!(world.shelf("one").as_deref(), Some("a"));
        assert_eq!(world.shop.text("shop/.terraform.lock.hcl"), lock);
    }
}

#[test]
fn values_of_encrypted_files_enter_no_plan_and_a_clone_without_the_key_checks() {
    let world = World::repository("tofu");
    // Like git-crypt, this makes Git store other bytes than the work tree has.
    world.git(&["config", "filter.crypt.clean", "gzip -nc"]);
    world.git(&["config", "filter.crypt.smudge", "gzip -dc"]);
    world.write(".gitattributes", "*.tfvars filter=crypt\nhooks.yaml filter=crypt\n");
    world.write("infra/backend.tf", &world.backend("infra"));
    world.write(
        "infra/main.tf",
        r#"
variable "team" {}
resource "terraform_data" "alerts" {
  input = [var.team, "to ${var.team.hook}", yamldecode(file("hooks.yaml")).pager, "small"]
}
"#,
    );
    world.write(
        "infra/terraform.tfvars",
        &format!("team = {{ hook = \"{CANARY}-old\", account = 210987654321 }}\n"),
    );
    world.write("infra/hooks.yaml", &format!("pager: {CANARY}-pager\n"));
    world.own_in("infra", &["init", "-no-color"]);
    world.own_in("infra", &["apply", "-auto-approve", "-no-color"]);
    world.adopt(&["infra"]);

    world.git(&["switch", "-q", "-c", "request"]);
    world.edit("infra/terraform.tfvars", "-old", "-new");
    world.edit("infra/main.tf", "small", "large");
    world.commit();
    world.run(&["plan", "--base", "main", "--name", "p"]).exits(0).prints("small -> large");
    // The fixture looks for the canaries.
    assert!(!world.shop.text("shop/plans/p/plan.json").contains("210987654321"));
    world.approve("p");
    world.commit();

    let (locked, trusted) = (world.absolute("locked"), world.absolute("trusted"));
    world.git(&["clone", "-q", ".", &locked]);
    world.git(&["-C", &locked, "worktree", "add", "-q", "--detach", &trusted, "origin/main"]);
    let check = || world.run(&["-C", &locked, "verify", "--request", "--trusted", &trusted]);
    check().exits(0);
    world.shop.write("locked/infra/terraform.tfvars", "\0other ciphertext");
    world.git(&["-C", &locked, "commit", "-q", "-a", "-m", "Change"]);
    assert_ne!(check().code, Some(0));
    world.apply("p", &[]).exits(0);

    world.write(
        "infra/keys.tf",
        "resource \"terraform_data\" \"each\" { for_each = toset([var.team.hook]) }\n",
    );
    world.run(&["plan"]).exits(16).says(&["encrypted-name", "terraform_data.each"]);
}

#[test]
fn one_terragrunt_unit_serves_two_environments() {
    let world = World::repository("tofu");
    let state = world.absolute("${get_env(\"APP_ENV\", \"staging\")}.tfstate");
    let unit = format!(
        "remote_state {{\n  backend = \"local\"\n  generate = {{ path = \"backend.tf\", if_exists = \"overwrite\" }}\n  config = {{ path = \"{state}\" }}\n}}\ninputs = {{ stage = get_env(\"APP_ENV\", \"staging\") }}\n"
    );
    world.write("app/terragrunt.hcl", &unit);
    world.write(
        "app/main.tf",
        "variable \"stage\" {}\nresource \"terraform_data\" \"a\" { input = var.stage }\n",
    );
    world.adopt(&["app"]);
    world.edit("countersign.toml", "\"APP_ENV\"", "\"APP_ENV=staging\"");
    let second = "[environments.prod.targets.live]\nkind = \"opentofu\"\npath = \"app\"\nterragrunt = true\nenvironment = [\"APP_ENV=live\"]\n\n[policy]";
    world.edit("countersign.toml", "[policy]", second);
    world.commit();
    world.shop.exports("APP_ENV", "of the caller");
    world.run(&["plan"]).exits(0);
    for plan in world.shop.names("shop/plans") {
        world.approve(&plan);
        world.apply(&plan, &[]).exits(0);
    }
    for stage in ["staging", "live"] {
        assert!(world.shop.text(&format!("{stage}.tfstate")).contains(&format!("\"{stage}\"")));
    }
}
