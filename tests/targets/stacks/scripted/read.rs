//! Validates each scripted response: the AWS CLI must parse all of its content.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use serde_json::{Value, json};

use super::replies::described;
use crate::support::http::{Connection, build_response};
use crate::support::tcp_server::{Listener, Port};
use crate::support::trust::python;

/// Gives each command that comes to the `aws` program, against a server that gives the answer in
/// question, and prints what it prints, or the error that it tells.
const READER: &str = r#"
import contextlib, io, json, re, sys
from awscli.clidriver import create_clidriver
for asked in sys.stdin:
    service, command, arguments = json.loads(asked)
    out, err = io.StringIO(), io.StringIO()
    line = [service, command, "--endpoint-url", sys.argv[1], "--region", "eu-west-1", "--output", "json"]
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err):
        code = create_clidriver().main(line + ["--no-paginate", "--cli-input-json", json.dumps(arguments)])
    said = re.search(r"An error occurred \((\w+)\) when calling the \w+ operation(?: \(reached max retries: 0\))?: (.*)", err.getvalue())
    if code == 0:
        read = json.loads(out.getvalue() or "{}")
    elif said:
        read = {"Code": said[1], "Message": said[2].strip()}
    else:
        sys.exit(f"{command}: {err.getvalue()}")
    print(json.dumps(read), flush=True)
"#;

/// One process of it serves the whole run; it ends when nothing can come any more.
struct Reader {
    process: Child,
    from: BufReader<ChildStdout>,
    next: Arc<Mutex<String>>,
    /// Answers that it has read whole.
    known: BTreeSet<(String, String)>,
    _server: Listener,
}

static READER_OF_ALL: LazyLock<Mutex<Reader>> = LazyLock::new(|| Mutex::new(Reader::start()));

impl Reader {
    fn start() -> Self {
        let next = Arc::new(Mutex::new(String::new()));
        let given = Arc::clone(&next);
        let server = Port::free().open(move |peer| {
            let Ok(mut client) = Connection::from_tcp(&peer.stream) else { return };
            while let Ok(Some(_)) = client.request() {
                let text = given.lock().unwrap().clone();
                let bad = text.starts_with("<ErrorResponse");
                let status = if bad { "400 Bad Request" } else { "200 OK" };
                let whole = build_response(status, "Content-Type: text/xml\r\n", text.as_bytes());
                if client.send(&whole).is_err() {
                    return;
                }
            }
        });
        let mut process = Command::new(python())
            .args(["-c", READER, &format!("http://{}", server.address())])
            .env_clear()
            .envs([("AWS_ACCESS_KEY_ID", "123456789012"), ("AWS_SECRET_ACCESS_KEY", "secret")])
            .envs([("AWS_MAX_ATTEMPTS", "1"), ("HOME", "/nowhere"), ("NO_PROXY", "*")])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let from = BufReader::new(process.stdout.take().unwrap());
        Self { process, from, next, known: BTreeSet::new(), _server: server }
    }

    fn read(&mut self, action: &str, answer: &str) -> Value {
        *self.next.lock().unwrap() = answer.to_owned();
        let asked = self.process.stdin.as_mut().unwrap();
        writeln!(asked, "{}", command(action)).unwrap();
        let mut read = String::new();
        self.from.read_line(&mut read).unwrap();
        assert!(!read.is_empty(), "the aws program takes no such answer: {action}: {answer}");
        serde_json::from_str(&read).unwrap()
    }
}

/// Service, command and arguments of an action.
fn command(action: &str) -> Value {
    let mut name = String::new();
    for letter in action.chars() {
        if letter.is_uppercase() && !name.is_empty() {
            name.push('-');
        }
        name.extend(letter.to_lowercase());
    }
    let mut arguments = match action {
        "GetCallerIdentity" => return json!(["sts", name, {}]),
        "ListImports" => json!({"ExportName": "shop-db"}),
        _ => json!({"StackName": "shop-edge"}),
    };
    if action.ends_with("ChangeSet") {
        arguments["ChangeSetName"] = json!("countersign-one");
    }
    if action == "DetectStackResourceDrift" {
        arguments["LogicalResourceId"] = json!("Orders");
    }
    if action == "CreateChangeSet" {
        arguments["TemplateBody"] = json!("{}");
    }
    json!(["cloudformation", name, arguments])
}

/// What the `aws` program leaves out of an answer: what the elements hold that it does not know, or
/// expects elsewhere.
pub(super) fn unread(action: &str, answer: &str) -> Vec<String> {
    let mut reader = READER_OF_ALL.lock().unwrap_or_else(PoisonError::into_inner);
    let asked = (action.to_owned(), answer.to_owned());
    if reader.known.contains(&asked) {
        return Vec::new();
    }
    let read = reader.read(action, answer).to_string();
    let mut values = values(answer);
    values.retain(|value| !read.contains(value));
    if values.is_empty() {
        reader.known.insert(asked);
    }
    values
}

/// What the elements of an answer hold, as JSON would have it.
fn values(answer: &str) -> Vec<String> {
    let result = answer.split("<ResponseMetadata>").next().unwrap();
    let result = result.split("<RequestId>").next().unwrap();
    let texts = result.split('<').filter_map(|piece| piece.split_once('>'));
    texts
        .filter(|(name, text)| !name.starts_with('/') && !text.is_empty() && *name != "Type")
        // It reads a template, and writes the fractions of a second in its own way.
        .filter(|(name, _)| *name != "TemplateBody")
        .map(|(name, text)| match name {
            "Timestamp" | "CreationTime" | "LastUpdatedTime" | "LastUpdatedTimestamp" => {
                text[..19].to_owned()
            }
            _ => json!(text).to_string().trim_matches('"').to_owned(),
        })
        .collect()
}

#[test]
fn an_element_that_the_aws_program_does_not_know_is_found() {
    let good = described("CREATE_COMPLETE", "AVAILABLE", "<StatusReason>x-1</StatusReason>");
    assert_eq!(unread("DescribeChangeSet", &good), Vec::<String>::new());
    let other = good.replace("StatusReason", "StatusCause");
    assert_eq!(unread("DescribeChangeSet", &other), ["x-1"]);
}
