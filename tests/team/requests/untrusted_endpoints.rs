//! Reviewing a pull request does not contact addresses in its configuration.

use std::io::ErrorKind;
use std::net::TcpListener;

use countersign_core::document::exit_code::Code;

use super::planned::NAME;
use super::{FLAGS, Shop};

/// A request with an edit and a plan, and a configuration with a ledger at `address`, in a clone whose
/// protected branch has another.
fn request(address: &str) -> Shop {
    let shop = Shop::new();
    shop.edit();
    shop.plan(&[]);
    let ledger = format!("kind = \"git\"\nremote = \"{address}\"");
    shop.project.edit("countersign.toml", "kind = \"local\"", &ledger);
    shop.commit("Edited, with a ledger of mine");
    shop
}

/// Whether somebody called; hangs up.
fn was_called(listener: &TcpListener) -> bool {
    match listener.accept() {
        Ok(_) => true,
        Err(error) if error.kind() == ErrorKind::WouldBlock => false,
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn an_address_counts_once_the_protected_branch_or_a_person_says_so() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let address = format!("http://{}/ledger.git", listener.local_addr().unwrap());
    let shop = request(&address);
    let plan = format!("plans/{NAME}");
    let bytes = std::fs::read(shop.project.file(&format!("{plan}/plan.json"))).unwrap();
    let digest = countersign_core::document::ids::Digest::of(&bytes).to_string();
    let approve = ["approve", &plan, "--key", "../keys/alice", "--digest", &digest];

    for line in [&["status"][..], &["review", &plan], &approve] {
        let said = shop.project.run(line);
        said.assert_code(Code::Ok);
        let told = said.err.contains(&format!("the ledger is at {address}"));
        assert_eq!(told, line[0] != "review", "{line:?}: {}", said.err);
    }
    let said = shop.project.run_interactive("no\n", &["status", "-v"]);
    assert!(said.out.contains("Not checked: whether it was applied already"), "{said:?}");
    shop.project.run(&["log"]).assert_message(Code::Error, "not confirmed on this machine");
    let forget = ["ledger", "forget", "00000000000000000000000000000000"];
    shop.project.run(&forget).assert_message(Code::Error, "not confirmed on this machine");
    assert!(!was_called(&listener));

    // The listener hangs up, so that none of these finds a ledger.
    let calls = |line: &(dyn Fn() -> Code + Sync)| {
        std::thread::scope(|scope| {
            let run = scope.spawn(line);
            let mut called = false;
            while !run.is_finished() {
                called |= was_called(&listener);
                std::thread::sleep(std::time::Duration::from_millis(5));
            }
            assert_ne!(run.join().unwrap(), Code::Ok);
            called
        })
    };
    assert!(calls(&|| shop.project.run(&["status", "--trusted", "."]).code));
    assert!(calls(&|| shop.project.run_interactive("yes\n", &["status"]).code));
    // It was said once and for all.
    assert!(calls(&|| shop.project.run(&["status"]).code));
    // Another address is another question.
    shop.project.edit("countersign.toml", "/ledger.git", "/other.git");
    shop.project.run(&["log"]).assert_message(Code::Error, "/other.git");
    shop.commit("Another");
    shop.git(&["branch", "--force", "main"]);
    assert!(calls(&|| shop.project.run(&["log"]).code));
    assert!(shop.read(FLAGS).contains("it works"));
}
