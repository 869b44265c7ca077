//! Checks the man pages and the completion scripts.

use std::process::Command;

use super::shop::Shop;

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
