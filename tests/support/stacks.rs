//! A LocalStack account for one test, with a client that bypasses Countersign.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use aws_sdk_cloudformation::config::{Credentials, SharedCredentialsProvider};
use countersign_cloudformation::client::AwsConfig;
use serde_json::Value;

use super::localstack;

/// The region of every test.
pub(crate) const REGION: &str = "eu-west-1";

/// An account that no other test has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Account(pub(crate) String);

impl Account {
    pub(crate) fn new() -> Self {
        let mut bits = [0; 8];
        getrandom::fill(&mut bits).unwrap();
        Self(format!("2{:011}", u64::from_le_bytes(bits) % 100_000_000_000))
    }

    /// Countersign's connection settings for this endpoint.
    pub(crate) fn access(&self, endpoint: &str) -> AwsConfig {
        let credentials = Credentials::new(&self.0, "secret", None, None, "test");
        AwsConfig {
            profile: None,
            region: REGION.to_owned(),
            endpoint: Some(endpoint.to_owned()),
            timeout: Duration::from_secs(20),
            credentials: Some(SharedCredentialsProvider::new(credentials)),
            http: None,
        }
    }

    /// Sends a form-encoded CloudFormation request, and returns status and XML.
    pub(crate) fn request(&self, action: &str, parameters: &[(&str, &str)]) -> (u16, String) {
        let encoded = |text: &str| {
            let plain = |c: &u8| c.is_ascii_alphanumeric() || b"-._~".contains(c);
            text.bytes()
                .map(|c| if plain(&c) { char::from(c).to_string() } else { format!("%{c:02X}") })
                .collect::<String>()
        };
        let mut body = format!("Action={action}&Version=2010-05-15");
        for (name, value) in parameters {
            body.push_str(&format!("&{}={}", encoded(name), encoded(value)));
        }
        let kind = "Content-Type: application/x-www-form-urlencoded\r\n";
        self.send("cloudformation", kind, &body)
    }

    /// A request to a service that speaks JSON.
    pub(crate) fn json(&self, service: &str, target: &str, body: &Value) -> Value {
        let kind =
            format!("Content-Type: application/x-amz-json-1.1\r\nX-Amz-Target: {target}\r\n");
        let (status, answer) = self.send(service, &kind, &body.to_string());
        assert_eq!(status, 200, "{answer}");
        serde_json::from_str(&answer).unwrap()
    }

    fn send(&self, service: &str, headers: &str, body: &str) -> (u16, String) {
        let host = localstack::address().strip_prefix("http://").unwrap();
        let mut stream = TcpStream::connect(host).unwrap();
        let signed = format!(
            "AWS4-HMAC-SHA256 Credential={}/20260101/{REGION}/{service}/aws4_request, \
             SignedHeaders=host, Signature=0",
            self.0
        );
        let head = format!(
            "POST / HTTP/1.1\r\nHost: {host}\r\nAuthorization: {signed}\r\n{headers}\
             Content-Length: {}\r\nConnection: close\r\n\r\n",
            body.len()
        );
        stream.write_all(&[head.as_bytes(), body.as_bytes()].concat()).unwrap();
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).unwrap();
        let answer = String::from_utf8_lossy(&answer).into_owned();
        let status = answer.split(' ').nth(1).unwrap().parse().unwrap();
        let (_, text) = answer.split_once("\r\n\r\n").unwrap();
        (status, text.to_owned())
    }

    /// Status of a stack; empty if there is none.
    pub(crate) fn status(&self, stack: &str) -> String {
        let (_, answer) = self.request("DescribeStacks", &[("StackName", stack)]);
        element(&answer, "StackStatus").unwrap_or_default()
    }

    /// ARN of a stack.
    pub(crate) fn stack_id(&self, stack: &str) -> String {
        let (_, answer) = self.request("DescribeStacks", &[("StackName", stack)]);
        element(&answer, "StackId").unwrap()
    }

    /// When a stack was changed last; empty if there is none.
    pub(crate) fn last_updated(&self, stack: &str) -> String {
        let (_, answer) = self.request("DescribeStacks", &[("StackName", stack)]);
        element(&answer, "LastUpdatedTime").unwrap_or_default()
    }

    /// Names of the change sets of a stack.
    pub(crate) fn change_sets(&self, stack: &str) -> Vec<String> {
        let (_, answer) = self.request("ListChangeSets", &[("StackName", stack)]);
        elements(&answer, "ChangeSetName")
    }

    /// The number of create, update and delete operations started on a stack.
    pub(crate) fn operations(&self, stack: &str) -> usize {
        let id = self.stack_id(stack);
        let (_, answer) = self.request("DescribeStackEvents", &[("StackName", &id)]);
        let begins = ["CREATE_IN_PROGRESS", "UPDATE_IN_PROGRESS", "DELETE_IN_PROGRESS"];
        let events = answer
            .split("<member>")
            .filter(|event| element(event, "PhysicalResourceId").as_deref() == Some(&id));
        let began = |event: &&str| {
            begins.contains(&element(event, "ResourceStatus").unwrap_or_default().as_str())
        };
        events.filter(began).count()
    }

    /// Creates or updates a stack without the program, and waits until the operation has ended.
    pub(crate) fn deploy(&self, action: &str, stack: &str, template: &Value) {
        let template = template.to_string();
        let (status, answer) =
            self.request(action, &[("StackName", stack), ("TemplateBody", &template)]);
        assert_eq!(status, 200, "{answer}");
        self.wait_until_stable(stack);
    }

    /// Waits until the stack has no operation in progress, and returns its status.
    pub(crate) fn wait_until_stable(&self, stack: &str) -> String {
        let since = Instant::now();
        loop {
            let status = self.status(stack);
            if !status.ends_with("_IN_PROGRESS") {
                return status;
            }
            assert!(since.elapsed() < Duration::from_secs(60), "{stack} is {status}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

/// The text of the first element of this name.
pub(crate) fn element(xml: &str, name: &str) -> Option<String> {
    elements(xml, name).into_iter().next()
}

fn elements(xml: &str, name: &str) -> Vec<String> {
    let (open, close) = (format!("<{name}>"), format!("</{name}>"));
    let parts = xml.split(&open).skip(1);
    parts.filter_map(|part| Some(part.split_once(&close)?.0.to_owned())).collect()
}
