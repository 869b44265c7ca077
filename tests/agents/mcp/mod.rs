//! The MCP server as clients see it: one message per line, and nothing else on stdout.

mod apply;
mod http;
mod official_clients;

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use countersign_core::document::exit_code::Code;
use serde_json::{Value, json};

use crate::support::canary::Canary;
use crate::support::project::{Project, SMALL};
use crate::support::trust::run;

/// A client with a server of its own.
pub(crate) struct Client {
    server: Child,
    input: Option<ChildStdin>,
    output: BufReader<ChildStdout>,
    calls: u64,
}

/// The server, started in a folder of the project, with names of other folders as seen from there.
fn server(project: &Project, more: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_countersign"));
    let root = project.root();
    command.arg("mcp").args(more).current_dir(root.join("shop/manifests"));
    command.env("HOME", root.join("home")).env("COUNTERSIGN_STATE", "../../state");
    command
}

impl Client {
    fn of(project: &Project) -> Self {
        Self::with(project, &[])
    }

    /// One whose server is started with more options.
    fn with(project: &Project, more: &[&str]) -> Self {
        Self::start(server(project, more))
    }

    pub(crate) fn start(mut command: Command) -> Self {
        let mut server = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()
            .unwrap();
        let input = server.stdin.take();
        let output = BufReader::new(server.stdout.take().unwrap());
        let mut client = Self { server, input, output, calls: 0 };
        let about = json!({"protocolVersion": "2025-11-25", "capabilities": {},
            "clientInfo": {"name": "test", "version": "1"}});
        let told = client.ask("initialize", &about);
        assert_eq!(told["result"]["serverInfo"]["name"], "countersign");
        client.send(&json!({"jsonrpc": "2.0", "method": "notifications/initialized"}).to_string());
        client
    }

    fn send(&mut self, line: &str) {
        writeln!(self.input.as_mut().unwrap(), "{line}").unwrap();
    }

    /// The next message; every line is one.
    fn next(&mut self) -> Value {
        let mut line = String::new();
        self.output.read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error}: {line:?}"))
    }

    fn request(&mut self, method: &str, params: &Value) -> u64 {
        self.calls += 1;
        let id = self.calls;
        let request = json!({"jsonrpc": "2.0", "id": id, "method": method, "params": params});
        self.send(&request.to_string());
        id
    }

    fn ask(&mut self, method: &str, params: &Value) -> Value {
        let id = self.request(method, params);
        let answer = self.next();
        assert_eq!(answer["id"], id, "{answer}");
        answer
    }

    /// What a tool says, and whether that is an error.
    pub(crate) fn call(&mut self, tool: &str, arguments: &Value) -> (String, bool) {
        let answer = self.ask("tools/call", &json!({"name": tool, "arguments": arguments}));
        let result = &answer["result"];
        let text = result["content"][0]["text"].as_str().unwrap_or_else(|| panic!("{answer}"));
        (text.to_owned(), result["isError"] == true)
    }

    /// The structured content of a call that must succeed.
    #[track_caller]
    pub(crate) fn data(&mut self, tool: &str, arguments: &Value) -> Value {
        let mut answer = self.ask("tools/call", &json!({"name": tool, "arguments": arguments}));
        assert_eq!(answer["result"]["isError"], false, "{answer}");
        answer["result"]["structuredContent"].take()
    }

    #[track_caller]
    fn works(&mut self, tool: &str, arguments: &Value) -> String {
        let (text, is_error) = self.call(tool, arguments);
        assert!(!is_error, "{text}");
        text
    }

    #[track_caller]
    pub(crate) fn refuses(&mut self, tool: &str, arguments: &Value, because: &str) {
        let (text, is_error) = self.call(tool, arguments);
        assert!(is_error && text.contains(because), "{because:?} is not in {text}");
    }

    pub(crate) fn leaves(mut self) {
        drop(self.input.take());
        assert!(self.server.wait().unwrap().success());
    }
}

#[test]
fn an_agent_proposes_people_approve_and_it_follows() {
    let project = Project::new();
    let mut client = Client::of(&project);
    assert!(client.works("plan_status", &json!({})).starts_with("No plan yet"));

    // Every problem is told at once, and the agent tries again.
    let wrong = SMALL.replace("name: flags", "name: flag").replace("operations:", "operation:");
    client.refuses("plan_propose", &json!({"content": wrong}), "operation");
    let text = client.works("plan_propose", &json!({"content": SMALL, "requested_by": "erin"}));
    let digest = project.digest().to_string();
    for part in ["beta", "for people only", &digest] {
        assert!(text.contains(part), "{part} is not in {text}");
    }

    let state = |client: &mut Client| client.works("plan_status", &json!({"plan": "change"}));
    assert!(state(&mut client).starts_with("plans/change: waiting for approvals"));
    // The server reads the same clock as everybody: these approvals are of now.
    let now = countersign_project::clock::now();
    let project = project.with_clock(move || now);
    project.approve("alice");
    project.approve("bob");
    assert!(state(&mut client).starts_with("plans/change: ready"));
    project.apply().assert_code(Code::Ok);
    assert!(state(&mut client).starts_with("plans/change: applied"));
    assert!(client.works("plan_review", &json!({"plan": "change"})).contains("It was applied"));
    let receipts = client.works("receipt_read", &json!({"plan": "change"}));
    assert!(receipts.contains("1 receipt; the chain holds."), "{receipts}");
    client.leaves();
}

#[test]
fn an_edited_file_is_a_proposal() {
    let project = Project::new();
    let folder = project.file("");
    let git = |line: &str| {
        let of = ["-c", "user.name=t", "-c", "user.email=t@example.org"];
        run(Command::new("git").args(of).args(line.split(' ')).current_dir(&folder))
    };
    git("init -q -b main");
    git("add -A");
    git("commit -q -m first");
    project.edit("manifests/shop/limits.yaml", "\"10\"", "\"20\"");
    let mut client = Client::of(&project);
    let text = client.works("plan_propose", &json!({}));
    assert!(text.contains("limits") && text.contains("NOT APPROVED"), "{text}");
    client.leaves();
}

#[test]
fn every_tool_that_takes_a_target_refuses_an_unknown_one() {
    let project = Project::new();
    let mut client = Client::of(&project);
    let listed = client.ask("tools/list", &json!({}));
    let tools = listed["result"]["tools"].as_array().unwrap().iter();
    let with_target: Vec<_> =
        tools.filter(|tool| tool["inputSchema"]["properties"].get("target").is_some()).collect();
    assert!(with_target.iter().any(|tool| tool["name"] == "plan_propose"));
    for tool in with_target {
        let name = tool["name"].as_str().unwrap();
        client.refuses(name, &json!({"environment": "typo"}), "has no environment typo");
        client.refuses(name, &json!({"target": "typo"}), "has no target typo");
    }
    client.leaves();
}

#[test]
fn the_tools_are_these_and_none_of_them_approves() {
    let mut client = Client::of(&Project::new());
    let listed = client.ask("tools/list", &json!({}));
    let tools = listed["result"]["tools"].as_array().unwrap();
    let hints = |tool: &Value| {
        let hints = &tool["annotations"];
        assert_eq!(hints["destructiveHint"], false);
        assert_eq!(tool["inputSchema"]["additionalProperties"], false);
        (tool["name"].as_str().unwrap().to_owned(), hints["readOnlyHint"] == true)
    };
    let found: Vec<_> = tools.iter().map(hints).collect();
    let expected = [
        ("object_list", true),
        ("object_read", true),
        ("object_dependents", true),
        ("file_list", true),
        ("file_read", true),
        ("file_search", true),
        ("proposal_schema", true),
        ("plan_propose", false),
        ("plan_review", true),
        ("plan_status", true),
        ("receipt_read", true),
        ("evidence_collect", true),
    ];
    assert_eq!(found, expected.map(|(name, reads)| (name.to_owned(), reads)));
    client.leaves();
}

#[test]
fn an_agent_gets_no_further_than_the_tools() {
    let project = Project::planned();
    std::fs::write(project.root().join("secret.yaml"), "password: hunter2\n").unwrap();
    std::os::unix::fs::symlink("../secret.yaml", project.file("link.yaml")).unwrap();
    let before = project.snapshot();
    let mut client = Client::of(&project);
    for tool in ["plan_approve", "plan_apply", "approve", "../plan_status"] {
        let answer = client.ask("tools/call", &json!({"name": tool, "arguments": {}}));
        assert_eq!(answer["error"]["code"], -32602, "{answer}");
    }
    for file in ["../secret.yaml", "/etc/hostname", "link.yaml", "manifests/../../secret.yaml"] {
        client.refuses(
            "plan_propose",
            &json!({"files": [file]}),
            "is not a path within the project",
        );
    }
    for plan in ["../change", "plans/change", "/", ""] {
        client.refuses("plan_review", &json!({"plan": plan}), "invalid arguments");
    }
    for more in ["approved", "confirm", "trusted", "key"] {
        client.refuses("plan_propose", &json!({"content": SMALL, more: "yes"}), "unknown field");
    }
    client.refuses(
        "plan_propose",
        &json!({"delete": true, "base": "-h", "wait": 1}),
        "need `stack`",
    );
    client.refuses("plan_status", &json!({"page": 2}), "there is no page 2");
    client.leaves();
    assert_eq!(project.snapshot(), before);
}

#[test]
fn no_answer_has_a_secret_of_the_project_or_of_a_proposal() {
    let canary = Canary::new(&["aHVudGVyMg==", "correct horse"]);
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: login, namespace: shop}\n";
    let project = Project::new();
    let path = project.file("manifests/shop/login.yaml");
    std::fs::write(path, format!("{secret}data:\n  password: aHVudGVyMg==\n")).unwrap();
    let labelled = format!("{secret}data: {{password: aHVudGVyMg==}}\n")
        .replace("name: login", "name: login, labels: {new: label}");
    let new = format!("{secret}stringData: {{phrase: correct horse}}\n").replace("login", "new");
    let mut client = Client::of(&project);
    for (tool, arguments) in [
        ("plan_propose", json!({"content": labelled, "name": "change"})),
        ("plan_propose", json!({"content": new, "name": "new"})),
        ("plan_propose", json!({"files": ["manifests/shop/login.yaml"], "name": "again"})),
        ("plan_review", json!({"plan": "change", "full": true})),
        ("plan_status", json!({})),
        ("receipt_read", json!({})),
    ] {
        let (text, _) = client.call(tool, &arguments);
        assert_eq!(canary.find_in(text.as_bytes()), None, "{tool} {arguments}: {text}");
    }
    client.leaves();
}

#[test]
fn broken_lines_and_a_thousand_calls_at_once_are_answered() {
    let project = Project::planned();
    let mut client = Client::of(&project);
    client.send("{\"jsonrpc\": \"2.0\", \"id\":");
    client.send("no JSON");
    client.send(&format!("{{\"x\": \"{}\"}}", "a".repeat(20 << 20)));
    let status = json!({"name": "plan_status", "arguments": {"plan": "change"}});
    let schema = json!({"name": "proposal_schema"});
    let mut open: BTreeMap<u64, &str> = (0..1_000)
        .map(|at| match at % 50 {
            0 => (client.request("tools/call", &status), "waiting for approvals"),
            _ => (client.request("tools/call", &schema), "operations"),
        })
        .collect();
    while !open.is_empty() {
        let answer = client.next();
        // What was no message has no id to answer to.
        let Some(id) = answer["id"].as_u64() else { continue };
        let text = answer["result"]["content"][0]["text"].as_str().unwrap();
        assert!(text.contains(open.remove(&id).unwrap()), "{text}");
    }
    // One that goes away in the middle of a line.
    write!(client.input.as_mut().unwrap(), "{{\"jsonrpc\"").unwrap();
    client.leaves();
}

#[test]
fn each_client_is_told_how_to_start_it() {
    let project = Project::new();
    for (client, pointer) in [
        ("claude-code", "/mcpServers/countersign"),
        ("claude-desktop", "/mcpServers/countersign"),
        ("cursor", "/mcpServers/countersign"),
        ("vscode", "/servers/countersign"),
    ] {
        let said = project.run(&["mcp", "--print-config", client]);
        said.assert_code(Code::Ok);
        let config: Value = serde_json::from_str(&said.out).unwrap();
        let server = config.pointer(pointer).unwrap();
        let arguments = server["args"].as_array().unwrap();
        assert_eq!(arguments.last().unwrap(), "mcp");
        assert!(server["command"].as_str().unwrap().ends_with("countersign"));
        let said = project.run(&["mcp", "--apply", "--trusted", ".", "--print-config", client]);
        assert!(
            said.out.contains("\"--apply\",") && said.out.contains("\"--trusted\","),
            "{}",
            said.out
        );
    }
}
