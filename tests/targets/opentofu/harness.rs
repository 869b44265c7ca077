//! Fixture: a project whose target is a root module that uses the test provider. After each test,
//! all output and files, except the secrets' own, are scanned for leaks.

use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::LazyLock;

use serde_json::{Value, json};

use crate::cli::shop::{Run, Shop};
use crate::support::canary::Canary;
use crate::support::git::write_script;
use crate::support::localstack;
use crate::support::programs::installed;

/// How every secret value of these tests begins.
pub(super) const CANARY: &str = "canary-Zq7xW1";

/// The module without its resources.
pub(super) const HEAD: &str = "\
terraform {
  required_providers {
    shelf = { source = \"example.invalid/test/shelf\" }
  }
}
provider \"shelf\" {}
";

/// Most of a small run goes into garbage collection, and into certificates for the socket between the
/// program and its providers. Countersign passes no such variable on, so a script sets them.
const QUICK_START: [(&str, &str); 2] = [("GOGC", "800"), ("TF_DISABLE_PLUGIN_TLS", "1")];

/// Writes those scripts into a new folder, and returns a `PATH` that begins with it.
pub(crate) fn path_with_quick_start(folder: &Path) -> String {
    std::fs::create_dir(folder).unwrap();
    let variables = QUICK_START.map(|(name, value)| format!("{name}={value}")).join(" ");
    for name in programs() {
        let program = installed("env/bin").join(name);
        write_script(
            &folder.join(name),
            &format!("{variables} exec '{}' \"$@\"", program.display()),
        );
    }
    format!("{}:{}", folder.display(), std::env::var("PATH").unwrap())
}

/// Where tests/install put things.
struct Installed {
    tofu: PathBuf,
    mirror: PathBuf,
    aws: PathBuf,
}

static INSTALLED: LazyLock<Installed> = LazyLock::new(|| Installed {
    tofu: installed("env/bin").join("tofu"),
    mirror: installed("providers"),
    aws: installed("env/plugins"),
});

/// The program's settings for a user who has a mirror of providers.
fn settings(mirror: &Path) -> String {
    let mirror = mirror.display();
    format!("provider_installation {{\n  filesystem_mirror {{\n    path = \"{mirror}\"\n  }}\n}}\n")
}

/// The folder that OpenTofu is in.
pub(crate) fn tofu() -> PathBuf {
    INSTALLED.tofu.parent().unwrap().to_owned()
}

pub(super) fn programs() -> Vec<&'static str> {
    vec!["tofu", "terraform"]
}

/// OpenTofu alone, where both take the same way; `COUNTERSIGN_TEST_TERRAFORM` asks for the other one, too.
pub(super) fn usual() -> Vec<&'static str> {
    let all = std::env::var_os("COUNTERSIGN_TEST_TERRAFORM").is_some();
    programs().into_iter().take(if all { 2 } else { 1 }).collect()
}

pub(super) struct World {
    pub(super) shop: Shop,
    pub(super) program: &'static str,
}

impl World {
    /// A project with this module in its uppermost folder.
    pub(super) fn new(program: &'static str, module: &str) -> Self {
        let world = Self::bare(program);
        world.write("main.tf", &format!("{HEAD}{module}"));
        world.own(&["init", "-no-color"]);
        world.run(&["init", "--opentofu", "."]).exits(0);
        world.lets_go();
        world
    }

    /// A folder without a project, and programs that find the provider.
    pub(super) fn bare(program: &'static str) -> Self {
        let shop = Shop::bare();
        std::fs::remove_dir_all(shop.path("shop/manifests")).unwrap();
        std::fs::create_dir(shop.path("shelf")).unwrap();
        shop.write("alice/.terraformrc", settings(&INSTALLED.mirror));
        shop.exports("PATH", &path_with_quick_start(&shop.path("bin")));
        shop.exports("SHELF_ROOT", shop.path("shelf").to_str().unwrap());
        let world = Self { shop, program };
        // The one that is found first, where nothing else tells them apart.
        if program == "terraform" {
            world.write(".terraform-version", "1.11.4\n");
        }
        world
    }

    /// The same with providers such as `archive` and `local` instead of the test provider.
    pub(super) fn with_published_providers(program: &'static str) -> Self {
        let world = Self::bare(program);
        world.shop.write("alice/.terraformrc", settings(&INSTALLED.aws));
        world
    }

    /// The same with the provider for AWS, and what it needs to reach LocalStack.
    pub(super) fn of_aws(program: &'static str) -> Self {
        let world = Self::with_published_providers(program);
        for (name, value) in [
            ("AWS_ENDPOINT_URL", localstack::address()),
            ("AWS_ACCESS_KEY_ID", localstack::ACCOUNT),
            ("AWS_SECRET_ACCESS_KEY", "test"),
            ("AWS_REGION", "us-east-1"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
        ] {
            world.shop.exports(name, value);
        }
        world
    }

    /// Runs the program itself, as the user would.
    pub(super) fn own(&self, arguments: &[&str]) -> String {
        self.own_in("", arguments)
    }

    pub(super) fn own_in(&self, folder: &str, arguments: &[&str]) -> String {
        self.run_tool(self.program, folder, arguments)
    }

    pub(super) fn run_tool(&self, name: &str, folder: &str, arguments: &[&str]) -> String {
        let program = match name {
            "tofu" => INSTALLED.tofu.clone(),
            other => PathBuf::from(other),
        };
        let mut command = Command::new(program);
        command.args(arguments).current_dir(self.shop.path("shop").join(folder));
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        command.env("HOME", self.shop.path("alice")).env("SHELF_ROOT", self.shop.path("shelf"));
        command.env("CHECKPOINT_DISABLE", "1").envs(QUICK_START);
        command.envs(
            self.shop
                .exported()
                .into_iter()
                .filter(|(name, _)| name.starts_with("AWS_") || name.starts_with("TF_")),
        );
        let output = command.output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(output.status.success(), "{text}\n{}", String::from_utf8_lossy(&output.stderr));
        text
    }

    /// From now on, the policies let files of the shelf lose what they hold.
    pub(super) fn lets_go(&self) {
        let settings = json!({"settings": {"destroy_allowed": ["opentofu/shelf_file//*"]}});
        self.write("policies/settings.json", &settings.to_string());
    }

    /// Writes a file of the project.
    pub(super) fn write(&self, path: &str, text: &str) {
        self.shop.write(&format!("shop/{path}"), text);
    }

    /// Replaces a text in a file of the project; it must be there.
    pub(super) fn edit(&self, path: &str, from: &str, to: &str) {
        let text = self.shop.text(&format!("shop/{path}"));
        assert!(text.contains(from), "{text}");
        self.write(path, &text.replace(from, to));
    }

    /// What the module says from now on.
    pub(super) fn module(&self, module: &str) {
        self.write("main.tf", &format!("{HEAD}{module}"));
    }

    pub(super) fn run(&self, arguments: &[&str]) -> Run {
        self.shop.run(arguments)
    }

    /// Plans the module, and gives the name of the plan.
    #[track_caller]
    pub(super) fn planned(&self) -> String {
        let json = self.run(&["plan", "-o", "json"]).exits(0).json();
        let place = json["plans"][0]["plan"].as_str().unwrap_or_else(|| panic!("no plan: {json}"));
        place.strip_prefix("plans/").unwrap().to_owned()
    }

    pub(super) fn approve(&self, plan: &str) {
        let (digest, place) = (self.shop.digest(plan), format!("plans/{plan}"));
        let all = "--acknowledge=data-loss,outage";
        self.run(&["approve", &place, "--digest", &digest, all]).exits(0);
    }

    /// Plans and approves.
    #[track_caller]
    pub(super) fn approved(&self) -> String {
        let plan = self.planned();
        self.approve(&plan);
        plan
    }

    pub(super) fn apply(&self, plan: &str, more: &[&str]) -> Run {
        let place = format!("plans/{plan}");
        self.run(&[&["apply", &place, "--trusted", "."], more].concat())
    }

    /// An apply that goes on beside the test.
    pub(super) fn applying(&self, plan: &str) -> Child {
        let place = format!("plans/{plan}");
        self.shop.command(&["apply", &place, "--trusted", "."]).spawn().unwrap()
    }

    /// Plans, approves and applies.
    #[track_caller]
    pub(super) fn applied(&self) {
        let plan = self.approved();
        self.apply(&plan, &[]).exits(0);
    }

    /// The text of a file of the shelf; `None` if there is none.
    pub(super) fn shelf(&self, name: &str) -> Option<String> {
        std::fs::read_to_string(self.shop.path("shelf").join(name)).ok()
    }

    /// The folder with the test provider's program, below the `.terraform` of a module.
    pub(super) fn installed_package(&self, module: &str) -> PathBuf {
        let only_folder = |folder: PathBuf| {
            let mut entries = std::fs::read_dir(folder).unwrap().map(|one| one.unwrap().path());
            entries.find(|path| path.is_dir()).unwrap()
        };
        let versions = format!("shop/{module}/.terraform/providers/example.invalid/test/shelf");
        only_folder(only_folder(self.shop.path(&versions)))
    }

    /// The effect of a plan.
    pub(super) fn effect(&self, plan: &str) -> Value {
        let text = self.shop.text(&format!("shop/plans/{plan}/plan.json"));
        let mut document = countersign_plan::read_unverified(text.as_bytes()).unwrap();
        document["effect"].take()
    }

    /// What a plan says of an address.
    #[track_caller]
    pub(super) fn change(&self, plan: &str, address: &str) -> Value {
        let effect = self.effect(plan);
        let changes = effect["changes"].as_array().unwrap();
        let found = changes.iter().find(|change| change["resource"]["name"] == address);
        found.unwrap_or_else(|| panic!("no {address} in {changes:#?}")).clone()
    }
}

impl Drop for World {
    fn drop(&mut self) {
        if std::thread::panicking() {
            return;
        }
        let (canary, told) = (Canary::new(&[CANARY]), self.shop.told());
        assert_eq!(canary.find_in(told.as_bytes()), None, "{told}");
        // The state has them, as with the program alone, and so have the files that the test wrote.
        for folder in ["shop/plans", "state"] {
            let folder = self.shop.path(folder);
            if folder.is_dir() {
                let (files, _) = canary.scan_files(&folder);
                assert!(files.is_empty(), "{files:?} in {}", folder.display());
            }
        }
    }
}
