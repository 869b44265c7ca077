//! Secrets are recognized in every source and hidden in every output; ordinary values stay.

mod canaries;
mod cluster;
mod detector;
mod folders;
mod live_text;
mod logs;
mod modules;
mod tables;

use serde_json::Value;

use crate::cli::shop::{Run, Shop};
use crate::support::git::git;

/// A project folder that has only these files.
fn shop_with(files: &[(&str, &str)]) -> Shop {
    let shop = Shop::bare();
    std::fs::remove_dir_all(shop.path("shop/manifests")).unwrap();
    files.iter().for_each(|(path, text)| shop.write(&format!("shop/{path}"), text));
    shop
}

fn commit(shop: &Shop) {
    let folder = shop.path("shop");
    git(&folder, &["init", "-q"]);
    git(&folder, &["add", "-A"]);
    git(&folder, &["commit", "-q", "--allow-empty", "-m", "Change"]);
}

/// A root module whose variables Git ignores.
fn module(code: &str, variables: &Value) -> Shop {
    let shop = shop_with(&[
        (".gitignore", "*.tfvars.json\n*.tfstate*\n"),
        ("main.tf", code),
        ("terraform.tfvars.json", &variables.to_string()),
    ]);
    commit(&shop);
    shop.run(&["init", "--opentofu", "."]).exits(0);
    commit(&shop);
    shop
}

fn approve(shop: &Shop, plan: &str) {
    let (folder, digest) = (format!("plans/{plan}"), shop.digest(plan));
    shop.run(&["approve", &folder, "--digest", &digest, "--acknowledge=data-loss,outage"]).exits(0);
}

fn apply(shop: &Shop, plan: &str) -> Run {
    shop.run(&["apply", &format!("plans/{plan}"), "--trusted", "."])
}
