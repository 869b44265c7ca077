//! A small local model served by llama.cpp, in both wire formats.

use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::configure;
use crate::cli::shop::Shop;
use crate::support::programs::installed;
use crate::support::tcp_server::Port;

/// Ends with the test that started it.
struct Model {
    server: Child,
    url: String,
}

impl Drop for Model {
    fn drop(&mut self) {
        drop(self.server.kill());
        drop(self.server.wait());
    }
}

fn model() -> Model {
    let port = Port::free().open(drop);
    let address = port.address();
    drop(port);
    let server = Command::new(installed("model/llama/bin/llama-server"))
        .arg("-m")
        .arg(installed("model/model.gguf"))
        .args(["--host", "127.0.0.1", "--port", &address.port().to_string()])
        // Several threads spin while they wait for each other, which takes minutes on busy cores.
        .args(["-c", "8192", "-t", "1", "--flash-attn", "off", "--no-webui", "--temp", "0"])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("tests/install installs it");
    let model = Model { server, url: format!("http://{address}") };
    let begun = Instant::now();
    let is_ready = || {
        let answer = Command::new("curl")
            .args(["-s", "-m", "2", &format!("{}/health", model.url)])
            .output()
            .unwrap();
        serde_json::from_slice::<Value>(&answer.stdout).is_ok_and(|answer| answer["status"] == "ok")
    };
    while !is_ready() {
        assert!(begun.elapsed() < Duration::from_secs(60), "the model does not start");
        std::thread::sleep(Duration::from_millis(200));
    }
    model
}

/// A grammar with one proposal, in which only the number is left to the model: it is far too small for more.
fn grammar() -> String {
    let resource =
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "namespace": "shop", "name": "web"});
    let proposal = json!({
        "apiVersion": "countersign/v1", "kind": "Proposal", "name": "scaled",
        "operations": [{"id": "web", "patch": {"merge": {"spec": {"replicas": "N"}}, "resource": resource}}],
    });
    let text = proposal.to_string();
    let (before, after) = text.split_once("\"N\"").unwrap();
    format!("root ::= {} [4-7] {}", json!(before), json!(after))
}

#[test]
#[ignore = "`tests/run trials` starts it"]
fn trial_of_a_local_model_that_explains_and_proposes() {
    let model = model();
    let explain = |wire: &str, stop: &str| {
        let shop = Shop::new();
        let more = format!(
            "send = [\"objects\", \"changes\"]\ncontext-tokens = 1100\nanswer-tokens = 100\nextra = {{{stop} = [\"\\n\", \".\"]}}"
        );
        configure(&shop, &model.url, wire, &more);
        let run = shop.run(&["ask", "what is web?", "--about", "Deployment/shop/web"]).exits(0);
        assert!(run.stdout.contains("says (untrusted):"), "{run:#?}");
        assert!(!run.stderr.contains(" 0 tokens read"), "{run:#?}");
    };
    explain("chat", "stop");
    explain("messages", "stop_sequences");

    let shop = Shop::new();
    let more = format!(
        "send = [\"objects\", \"changes\"]\ncontext-tokens = 1200\nanswer-tokens = 200\nextra = {{grammar = '''{}'''}}",
        grammar()
    );
    configure(&shop, &model.url, "chat", &more);
    let run = shop
        .run(&["ask", "--plan", "web needs 5 replicas", "--about", "Deployment/shop/web"])
        .exits(0);
    assert!(run.stdout.contains("replicas  3 -> "), "{run:#?}");
    shop.run(&["approve", "plans/scaled", "--digest", &shop.digest("scaled")]).exits(0);
    shop.run(&["apply", "plans/scaled", "--trusted", "."]).exits(0);
}
