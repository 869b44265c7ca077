//! Broken pipes and Ctrl-C.

use std::ffi::OsStr;
use std::io::{BufRead as _, BufReader, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use super::shop::{Shop, wait};

#[test]
fn a_broken_pipe_is_not_an_error_or_panic() {
    let shop = Shop::planned();
    let line = format!(
        "set -o pipefail; '{}' review plans/scale-web plans/scale-web plans/scale-web | head -1",
        env!("CARGO_BIN_EXE_countersign")
    );
    let mut shell = Command::new("bash");
    shell.args(["-c", &line]).current_dir(shop.path("shop")).stdin(Stdio::null());
    let output = wait(shell.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap());
    let told = String::from_utf8(output.stderr).unwrap();
    assert!(told.lines().all(|line| line.ends_with(" ...")), "{told}");
    assert_eq!(output.stdout.iter().filter(|byte| **byte == b'\n').count(), 1);
    assert!(output.status.success(), "{:?}", output.status);
}

// Only Linux has `/dev/full`.
#[cfg(target_os = "linux")]
#[test]
fn a_stdout_that_cannot_be_written_is_no_panic() {
    let shop = Shop::planned();
    for line in [
        &["review", "plans/scale-web"][..],
        &["review", "plans/scale-web", "-o", "json"],
        &["status"],
        &["--help"],
        &["schema", "plan"],
    ] {
        let mut command = shop.command(line);
        command.stdout(std::fs::OpenOptions::new().write(true).open("/dev/full").unwrap());
        let run = shop.finish(line, command);
        assert!(run.code.is_some(), "{run:#?}");
        assert!(!run.stderr.contains("panicked"), "{run:#?}");
    }
}

/// Runs a line of the shell in the shop, where no file may grow beyond so many KiB.
fn limited(shop: &Shop, most: u32, line: &str) -> super::shop::Run {
    let program = env!("CARGO_BIN_EXE_countersign");
    let line = format!("ulimit -f {most}; '{program}' {line}");
    let mut command = Command::new("bash");
    command.args(["-c", &line]).current_dir(shop.path("shop")).stdin(Stdio::null());
    command.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    command.env("HOME", shop.path("alice")).env("COUNTERSIGN_STATE", shop.path("state"));
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    shop.finish(&[&line], command)
}

#[test]
fn a_plan_that_cannot_be_replaced_keeps_its_approvals() {
    let shop = Shop::approved();
    let folder = "shop/plans/scale-web";
    let files = || {
        let names = |folder: &str| -> Vec<String> {
            let names = shop.names(folder).into_iter();
            names.map(|name| format!("{folder}/{name}")).collect()
        };
        let all = names(folder).into_iter().chain(names(&format!("{folder}/approvals")));
        all.filter(|name| shop.path(name).is_file())
            .map(|name| (std::fs::read(shop.path(&name)).unwrap(), name))
            .collect::<Vec<_>>()
    };
    let before = files();
    let large = "x".repeat(300_000);
    shop.write("shop/large.yaml", format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: large, namespace: shop}}\ndata: {{a: {large}}}\n"));
    let line = "plan -f large.yaml --name scale-web";
    limited(&shop, 200, line).exits(1).says(&["plan.json", "File too large", "[error]"]);
    assert!(files() == before, "{:?}", shop.names(folder));
    shop.run(&["verify", "plans/scale-web", "--trusted", "."]).exits(0);
    // With room it is replaced, and they go.
    let run = shop.run(&["plan", "-f", "large.yaml", "--name", "scale-web"]).exits(0);
    run.says(&["1 old approval for it was removed"]);
    assert!(shop.names(&format!("{folder}/approvals")).is_empty());
}

#[test]
fn output_beyond_the_limit_on_file_sizes_is_an_error_and_no_signal() {
    let shop = Shop::planned();
    let schema = shop.run(&["schema", "plan"]).exits(0).stdout;
    assert!(schema.len() > 2_048);
    let run = limited(&shop, 2, "schema plan > out.json").exits(1);
    run.says(&["standard output cannot be written [error]", "File too large"]);
    limited(&shop, 2_000, "schema plan > out.json").exits(0);
    assert_eq!(shop.text("shop/out.json"), schema);
}

/// A plan of so many new objects that its apply can be stopped on its way.
fn long(objects: usize) -> Shop {
    let shop = Shop::new();
    let many: String = (0..objects)
        .map(|n| {
            format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: c{n}, namespace: many}}\ndata: {{a: \"{n}\"}}\n")
        })
        .collect();
    shop.write("shop/many.yaml", many);
    // Without a list of its files, the folder gets one for each namespace.
    std::fs::remove_file(shop.path("shop/manifests/kustomization.yaml")).unwrap();
    let toml = shop.text("shop/countersign.toml");
    shop.write("shop/countersign.toml", toml.replace("[policy]", "[policy]\nbuiltin = false"));
    shop.run(&["-q", "plan", "-f", "many.yaml", "--name", "many"]).exits(0);
    let digest = shop.digest("many");
    shop.run(&["approve", "plans/many", "--digest", &digest]).exits(0);
    shop
}

#[test]
fn an_interrupt_before_the_first_write_changes_nothing_and_is_130() {
    let shop = long(2_000);
    let mut child = shop.command(&["apply", "plans/many", "--trusted", "."]).spawn().unwrap();
    // The first line on stderr says what is being done; the gate is far from its end then.
    let mut stderr = BufReader::new(child.stderr.take().unwrap());
    let mut told = String::new();
    stderr.read_line(&mut told).unwrap();
    assert!(told.ends_with(" ...\n"), "{told}");
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    stderr.read_to_string(&mut told).unwrap();
    let output = wait(child);
    assert_eq!(output.status.code(), Some(130), "{told}");
    assert!(told.contains("[interrupted]"), "{told}");
    assert!(shop.names("shop/manifests/many").is_empty());
}

#[test]
fn an_interrupt_after_the_first_write_is_21_and_can_be_resumed() {
    let shop = long(600);
    let apply = ["apply", "plans/many", "--trusted", "."];
    let child = shop.command(&apply).spawn().unwrap();
    let began = Instant::now();
    while shop.names("shop/manifests/many").is_empty() {
        assert!(began.elapsed() < Duration::from_secs(60), "nothing is written");
        std::thread::sleep(Duration::from_millis(1));
    }
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    let output = wait(child);
    let told = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(21), "{told}");
    for part in ["the target HAS changed [apply_partial]", "interrupted", "--resume", "receipt "] {
        assert!(told.contains(part), "no {part:?} in {told}");
    }
    let written = shop.names("shop/manifests/many").len();
    assert!((1..600).contains(&written), "{written}");
    let status = shop.run(&["status"]).exits(0).stdout;
    assert!(status.contains("countersign apply plans/many --resume"), "{status}");
    assert!(status.contains("--abandon"), "{status}");
    let status = shop.run(&["status", "--trusted", "."]).exits(0).stdout;
    assert!(status.contains("countersign apply plans/many --resume --trusted ."), "{status}");
    let hinted = told.split('`').find_map(|part| part.strip_prefix("countersign ")).unwrap();
    shop.run(&Vec::from_iter(hinted.split(' '))).exits(0);
    assert_eq!(shop.names("shop/manifests/many").len(), 600);
}

#[test]
fn a_partial_apply_can_be_given_up() {
    let shop = long(600);
    let apply = ["apply", "plans/many", "--trusted", "."];
    let child = shop.command(&apply).spawn().unwrap();
    let began = Instant::now();
    while shop.names("shop/manifests/many").is_empty() && began.elapsed().as_secs() < 60 {
        std::thread::sleep(Duration::from_millis(1));
    }
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    assert_eq!(wait(child).status.code(), Some(21));
    let abandon = [&apply[..], &["--abandon", "--reason", "wrong namespace"]].concat();
    let run = shop.run(&abandon).exits(0);
    assert!(run.stdout.contains("Abandoned"), "{run:#?}");
    shop.run(&abandon).exits(1).says(&["nothing to resume or to give up"]);
    let status = shop.run(&["status"]).exits(0).stdout;
    assert!(status.contains("abandoned half-way"), "{status}");
}

#[test]
fn an_argument_that_is_not_utf8_does_not_panic() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_countersign"));
    let output = command.arg(OsStr::from_bytes(b"\xff")).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && !stderr.contains("panicked"), "{stderr}");
}
