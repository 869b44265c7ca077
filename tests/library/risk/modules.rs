//! Applies the labelled changes of root modules to moto with the real AWS provider, and compares
//! their verdicts with the labels and with the same changes in a stack.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use super::corpus::{Repository, Verdict, pairs};
use crate::library::plan::stack::harness::{Trial, in_stacks};
use crate::support::moto::Moto;
use crate::support::trust::run;
use crate::targets::opentofu::harness::path_with_quick_start;

const PROVIDER: &str = r#"
provider "aws" {
  region                      = "us-east-1"
  s3_use_path_style           = true
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
}
"#;

pub(super) fn providers() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(".cache/env/plugins").canonicalize().unwrap()
}

#[test]
fn changes_to_modules_are_judged_as_labelled_and_as_in_stacks() {
    let (pairs, providers) = (pairs("opentofu"), providers().display().to_string());
    let moto = Moto::start();
    let scripts = tempfile::tempdir().unwrap();
    let mut environment = moto.environment();
    environment.retain(|(name, _)| name != "PATH");
    environment.push(("PATH".into(), path_with_quick_start(&scripts.path().join("bin")).into()));
    let settings = format!("kind = 'opentofu'\nproviders = '{providers}'\nenvironment = ['AWS_*']");
    let repository = Repository::new(&settings);
    // All pairs share one root module, because the provider starts slowly.
    let mut main = PROVIDER.to_owned();
    for (name, pair) in &pairs {
        repository.write(&format!("infra/{name}"), [&pair.unchanged, &pair.before]);
        main += &format!("module \"{name}\" {{ source = \"./{name}\" }}\n");
    }
    std::fs::write(repository.0.file("infra/main.tf"), main).unwrap();
    let tofu = |arguments: &[&str]| {
        let mut command = Command::new("tofu");
        command.env_clear().envs(environment.clone()).env("HOME", repository.0.root());
        run(command.current_dir(repository.0.file("infra")).args(arguments));
    };
    tofu(&["init", &format!("-plugin-dir={providers}")]);
    // moto drops some settings on creation, and keeps them on update.
    (0..2).for_each(|_| tofu(&["apply", "-auto-approve", "-parallelism=60"]));
    repository.commit();
    for (name, pair) in &pairs {
        repository.write(&format!("infra/{name}"), [&pair.unchanged, &pair.after]);
    }
    let review = repository.review(&[], environment);
    drop(moto);

    let verdict = |name: &str| Verdict::of(&review, &format!("//module.{name}."));
    let mut wrong: Vec<String> =
        pairs.iter().filter_map(|(name, pair)| pair.mismatch(name, &verdict(name))).collect();
    for (name, row) in in_stacks().as_object().unwrap() {
        let (kind, property) =
            (format!("AWS::{}", row[0].as_str().unwrap()), row[1].as_str().unwrap());
        let side = |value: &Value| json!({"It": {"Type": kind, "Properties": {property: value}}});
        let plan = Trial::of(side(&row[2]), side(&row[3])).says("It", "Modify", "False").plan();
        let (stack, module) = (&plan.assessments()[0], verdict(name));
        if (stack.class, &stack.flags) != (module.class, &module.flags) {
            wrong.push(format!("{name}: {module:?}, but in a stack {stack:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
