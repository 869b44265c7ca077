//! Validates real documents against the schemas with Python's `jsonschema`, and checks the
//! completion scripts.

use std::process::Command;

use super::interop::check;
use super::shop::Shop;

#[test]
fn real_documents_are_what_the_schemas_say() {
    let shop = Shop::approved();
    shop.run(&["apply", "plans/scale-web", "--trusted", "."]).exits(0);
    for of in ["proposal", "plan", "receipt", "config"] {
        let schema = shop.run(&["schema", of]).exits(0).stdout;
        shop.write(&format!("{of}.schema.json"), schema);
    }
    let path = |below: &str| shop.path(below).display().to_string();
    let valid = |of: &str, document: &str| {
        check(&["schema", &path(&format!("{of}.schema.json")), document]).unwrap();
    };
    valid("plan", &path("shop/plans/scale-web/plan.json"));
    valid("config", &path("shop/countersign.toml"));
    valid("receipt", &shop.only("receipts", ".intoto.json").display().to_string());
    let fixtures = super::shop::fixtures().join("proposals");
    for name in ["drop-db.yaml", "flags.json"] {
        valid("proposal", fixtures.join(name).to_str().unwrap());
    }
    // And refuse what is none.
    shop.write("wrong.json", r#"{"apiVersion":"countersign/v1","kind":"Proposal","oops":1}"#);
    for of in ["proposal", "plan", "config"] {
        let schema = path(&format!("{of}.schema.json"));
        check(&["schema", &schema, &path("wrong.json")]).unwrap_err();
    }
}

#[test]
fn every_command_has_a_man_page() {
    let shop = Shop::bare();
    shop.run(&["man", "pages/man1"]).exits(0);
    for page in ["countersign", "countersign-plan", "countersign-trust-add"] {
        let path = shop.path(&format!("shop/pages/man1/{page}.1"));
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.contains(".SH SYNOPSIS"), "{page}");
    }
}

#[test]
fn every_shell_gets_a_completion_script() {
    let shop = Shop::bare();
    for shell in ["bash", "zsh", "fish", "powershell", "elvish"] {
        let script = shop.run(&["completion", shell]).exits(0).stdout;
        for word in ["countersign", "approve", "policy", "requested-by"] {
            assert!(script.contains(word), "{shell}: {word}");
        }
        if shell == "bash" {
            shop.write("completion.bash", script);
            let path = shop.path("completion.bash");
            assert!(Command::new("bash").arg("-n").arg(path).status().unwrap().success());
        }
    }
}
