//! Interactive prompts. A wrong answer signs nothing.

use std::path::Path;
use std::process::{Command, Stdio};

use super::shop::{Run, Shop, fixtures, wait};

/// Runs the program on a terminal, and types each answer when its question has come.
pub(crate) fn typed(shop: &Shop, answers: &[(&str, &str)], line: &[&str]) -> Run {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/oracles/interop/typed.py");
    let program = shop.command(line);
    let mut command = Command::new(crate::support::trust::python());
    command.arg(script);
    for (question, answer) in answers {
        command.args([question, answer]);
    }
    command.arg("--").arg(program.get_program()).args(program.get_args());
    command.current_dir(shop.path("shop")).env_clear().env("TERM", "xterm");
    for (name, value) in program.get_envs() {
        command.envs(value.map(|value| (name, value)));
    }
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let output = wait(command.spawn().unwrap());
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap().replace("\r\n", "\n");
    let (stdout, stderr) = (text(output.stdout), text(output.stderr));
    Run { line: line.join(" "), code: output.status.code(), stdout, stderr }
}

const YES_OR_NO: &str = "Sign this plan? [y/N]";

fn approvals(shop: &Shop, plan: &str) -> usize {
    shop.names(&format!("shop/plans/{plan}/approvals")).len()
}

#[test]
fn approve_asks_yes_or_no_and_only_a_yes_signs() {
    let shop = Shop::planned();
    let line = ["approve", "plans/scale-web"];
    for wrong in ["n", "", "yes, later"] {
        let run = typed(&shop, &[(YES_OR_NO, wrong)], &line).exits(1);
        assert!(run.stdout.contains("declined: nothing was signed"), "{}", run.stdout);
        assert_eq!(approvals(&shop, "scale-web"), 0);
    }
    let run = typed(&shop, &[(YES_OR_NO, "y")], &line).exits(0);
    assert!(run.stdout.contains("Approved by alice until"), "{}", run.stdout);
    assert_eq!(approvals(&shop, "scale-web"), 1);
    // Who sits at a terminal need not name the trusted side.
    typed(&shop, &[], &["apply", "plans/scale-web"]).exits(0);
}

#[test]
fn no_input_asks_nobody_even_at_a_terminal() {
    let shop = Shop::planned();
    let run = typed(&shop, &[], &["approve", "plans/scale-web", "--no-input"]).exits(1);
    for part in ["an answer is required", "or pass --digest"] {
        assert!(run.stdout.contains(part), "no {part:?} in {}", run.stdout);
    }
    assert_eq!(approvals(&shop, "scale-web"), 0);
}

#[test]
fn data_loss_is_confirmed_by_typing_the_name() {
    let shop = Shop::new();
    let toml = shop.text("shop/countersign.toml");
    shop.write("shop/countersign.toml", toml.replace("[policy]", "[policy]\nbuiltin = false"));
    let volume = |name: &str| {
        format!(
            "---\napiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {{name: {name}, namespace: shop}}\nspec: {{accessModes: [ReadWriteOnce], storageClassName: scratch, resources: {{requests: {{storage: 1Gi}}}}}}\n"
        )
    };
    let class = "---\napiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {name: scratch}\nprovisioner: example.com/disk\nreclaimPolicy: Delete\n";
    let all: String = ["one", "two", "three", "four"].iter().map(|name| volume(name)).collect();
    shop.write("shop/manifests/shop/volumes.yaml", format!("{class}{all}"));
    let delete = |plan: &str, names: &[&str]| {
        let operations: String = names
            .iter()
            .map(|name| format!("- delete: {{apiVersion: v1, kind: PersistentVolumeClaim, namespace: shop, name: {name}}}\n"))
            .collect();
        shop.write("shop/delete.yaml", format!("apiVersion: countersign/v1\nkind: Proposal\nname: {plan}\nenvironment: prod\ntarget: manifests\noperations:\n{operations}"));
        let run = shop.run(&["plan", "-f", "delete.yaml"]).exits(0);
        let (_, changes) = run.stdout.split_once("\n  - ").unwrap();
        assert!(changes.contains("DATA-LOSS") && !changes.contains("OUTAGE"), "{changes}");
        assert!(names.iter().all(|name| changes.contains(name)), "{changes}");
    };
    delete("one", &["one"]);
    let line = ["approve", "plans/one"];
    let question =
        "PersistentVolumeClaim one may lose data. To sign this plan, type the name of the";
    for wrong in ["y", "two", ""] {
        let run = typed(&shop, &[(question, wrong)], &line).exits(1);
        assert!(run.stdout.contains("declined: nothing was signed"), "{}", run.stdout);
    }
    assert_eq!(approvals(&shop, "one"), 0);
    typed(&shop, &[(question, "one")], &line).exits(0);
    delete("many", &["one", "two", "three", "four"]);
    let question = "PersistentVolumeClaim four and 3 more may lose data.";
    typed(&shop, &[(question, "four")], &["approve", "plans/many"]).exits(0);
}

#[test]
fn an_encrypted_key_asks_for_its_passphrase() {
    let shop = Shop::planned();
    let digest = shop.digest("scale-web");
    let key = shop.path("keys/carol");
    std::fs::create_dir_all(key.parent().unwrap()).unwrap();
    let made = Command::new("ssh-keygen")
        .args(["-q", "-t", "ed25519", "-a", "1", "-N", "open sesame", "-C", "carol", "-f"])
        .arg(&key)
        .status();
    assert!(made.unwrap().success());
    let add = ["trust", "add", "carol", "--key", "../keys/carol.pub", "--role", "approver"];
    shop.run(&add).exits(0);
    let line = ["approve", "plans/scale-web", "--key", "../keys/carol", "--digest", &digest];
    let question = "Passphrase of";
    typed(&shop, &[(question, "open barley")], &line).exits(1);
    shop.run(&line).exits(1).says(&["is encrypted", "ssh-agent", "--no-input"]);
    assert_eq!(approvals(&shop, "scale-web"), 0);
    let run = typed(&shop, &[(question, "open sesame")], &line).exits(0);
    assert!(!run.stdout.contains("open sesame"), "a passphrase is not shown");
    assert_eq!(approvals(&shop, "scale-web"), 1);
}

#[test]
fn a_terminal_gets_colour_unless_no_color_is_set() {
    let shop = Shop::new();
    let drop = fixtures().join("proposals/drop-db.yaml");
    shop.run(&["plan", "-f", drop.to_str().unwrap()]).exits(0);
    let line = ["review", "plans/drop-db"];
    assert!(typed(&shop, &[], &line).exits(0).stdout.contains("\u{1b}["));
    let never = ["review", "plans/drop-db", "--color", "never"];
    assert!(!typed(&shop, &[], &never).exits(0).stdout.contains('\u{1b}'));
}
