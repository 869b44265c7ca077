//! Fixture: a project for the stacks `shop-*` in its own account, with credentials in the usual
//! place. After each test, output, files and the process list are scanned for the stacks' secret.

use std::net::SocketAddr;
use std::process::Child;
use std::time::Duration;

use serde_json::{Value, json};

use crate::cli::shop::{Run, Shop};
use crate::support::canary::{Canary, ProcessWatcher};
use crate::support::localstack;
use crate::support::proxy::Proxy;
use crate::support::stacks::{Account, REGION};

pub(super) struct Project {
    pub(super) account: Account,
    pub(super) shop: Shop,
    processes: Option<ProcessWatcher>,
}

/// How every secret value of these tests begins.
pub(super) const CANARY: &str = "canary-Zq7xW1";
/// Parameters that name the source of the secret.
const PARAMETERS: &str = r#"{"Parameters": {"Password": {"$secret": "login"}}}"#;

/// [`TEMPLATE`] with a secret parameter, `Password`, that goes into a resource.
pub(super) fn guarded() -> String {
    let template = TEMPLATE
        .replace("Resources:", "  Password: {Type: String, NoEcho: true}\nResources:")
        .replace("{Type: String, Value:", "{Type: String, Description: !Ref Password, Value:");
    assert_eq!(template.matches("Password").count(), 2);
    template
}

/// A queue, and a parameter that holds its address.
pub(super) const TEMPLATE: &str = "\
AWSTemplateFormatVersion: '2010-09-09'
Parameters:
  Keep: {Type: Number, Default: 3600}
Resources:
  Orders:
    Type: AWS::SQS::Queue
    Properties:
      MessageRetentionPeriod: !Ref Keep
  Address:
    Type: AWS::SSM::Parameter
    Properties: {Type: String, Value: !GetAtt Orders.Arn}
Outputs:
  Orders: {Value: !Ref Orders}
";

impl Project {
    pub(super) fn new() -> Self {
        let (account, shop) = (Account::new(), Shop::bare());
        std::fs::remove_dir_all(shop.path("shop/manifests")).unwrap();
        let processes = Some(ProcessWatcher::every(Duration::from_millis(50)));
        let project = Self { account, shop, processes };
        project.signed_in_as(&project.account.0);
        project.shop.write("shop/edge.yaml", guarded());
        project.shop.write("shop/login.json", PARAMETERS);
        project.shop.exports("LOGIN", CANARY);
        let endpoint = localstack::address();
        let line = ["init", "--stack", "shop-*", "--region", REGION, "--endpoint", endpoint];
        project.shop.run(&line).exits(0);
        let numbered = (1..=24).map(|number| number.to_string());
        let places: Vec<String> = numbered
            .chain(["edge".to_owned()])
            .map(|name| format!("Stack/shop-{name}#/Parameters/Password"))
            .collect();
        let entry = format!(
            "[secrets.login]\nenv = \"LOGIN\"\ntargets = [\"main\"]\npointers = {}\n\n[policy]",
            json!(places)
        );
        project.configure("[policy]", &entry);
        project
    }

    /// The same, with its ledger in a bucket, where other machines find it too. The emulator has a
    /// sixth of the lease to answer each request, so a test with a short one must expect timeouts.
    pub(super) fn shared(lease_seconds: u64) -> Self {
        let project = Self::new();
        project.shop.keeps_its_ledger_in(&format!(
            "kind = \"object-store\"\nurl = \"{}\"\nregion = \"us-east-1\"\nendpoint = \"{}\"",
            localstack::bucket().url,
            localstack::address()
        ));
        project.shop.run(&["ledger", "create"]).exits(0);
        // Only now: the emulator is slow to answer its first requests.
        let kind = "kind = \"object-store\"";
        let durations =
            format!("lease-seconds = {lease_seconds}\ntimeout-seconds = {}", lease_seconds / 2);
        project.configure(kind, &format!("{kind}\n{durations}"));
        project
    }

    /// From now on, the credentials are those of this account.
    pub(super) fn signed_in_as(&self, account: &str) {
        let text =
            format!("[default]\naws_access_key_id = {account}\naws_secret_access_key = secret\n");
        self.shop.write("alice/.aws/credentials", text);
    }

    /// From now on, the policies let these resources of a stack lose what they hold.
    pub(super) fn allows(&self, stack: &str, resources: &[&str]) {
        let id = |resource: &&str| {
            let (kind, name) = resource.split_once(' ').unwrap();
            format!("cloudformation/{kind}/{stack}/{name}")
        };
        let allowed: Vec<String> = resources.iter().map(id).collect();
        let settings = json!({"settings": {"destroy_allowed": allowed}});
        self.shop.write("shop/policies/settings.json", settings.to_string());
    }

    /// Replaces a text of countersign.toml; it must be there.
    pub(super) fn configure(&self, from: &str, to: &str) {
        let toml = self.shop.text("shop/countersign.toml");
        assert!(toml.contains(from), "{toml}");
        self.shop.write("shop/countersign.toml", toml.replace(from, to));
    }

    /// From now on, requests go through a proxy.
    pub(super) fn proxied(&self) -> Proxy {
        let address = localstack::address();
        let upstream: SocketAddr = address.strip_prefix("http://").unwrap().parse().unwrap();
        let proxy = Proxy::new(upstream);
        // The target's entry comes first; the ledger may have its own.
        let toml = self.shop.text("shop/countersign.toml");
        let through = format!("http://{}", proxy.address());
        self.shop.write("shop/countersign.toml", toml.replacen(address, &through, 1));
        proxy
    }

    /// The command that plans `edge.yaml` as a stack.
    pub(super) fn planning<'a>(&self, stack: &'a str, more: &[&'a str]) -> Vec<&'a str> {
        let line = ["plan", "-f", "edge.yaml", "--stack", stack];
        let secret: &[&str] = match self.shop.text("shop/edge.yaml").contains("Password") {
            true => &["--parameters", "login.json"],
            false => &[],
        };
        [&line[..], &["--requested-by", "alice"], secret, more].concat()
    }

    pub(super) fn plan(&self, stack: &str, more: &[&str]) -> Run {
        self.shop.run(&self.planning(stack, more))
    }

    pub(super) fn approve(&self, stack: &str) {
        let (digest, plan) = (self.shop.digest(stack), format!("plans/{stack}"));
        let all = "--acknowledge=data-loss,outage";
        self.shop.run(&["approve", &plan, "--digest", &digest, all]).exits(0);
    }

    /// Plans and approves.
    #[track_caller]
    pub(super) fn approved(&self, stack: &str, more: &[&str]) {
        self.plan(stack, more).exits(0);
        self.approve(stack);
    }

    pub(super) fn apply(&self, stack: &str, more: &[&str]) -> Run {
        let plan = format!("plans/{stack}");
        self.shop.run(&[&["apply", &plan, "--trusted", "."], more].concat())
    }

    /// An apply that goes on beside the test.
    pub(super) fn applying(&self, stack: &str) -> Child {
        let plan = format!("plans/{stack}");
        self.shop.command(&["apply", &plan, "--trusted", "."]).spawn().unwrap()
    }

    /// A plan of which there is a receipt is not made again under its name.
    pub(super) fn forget(&self, stack: &str) {
        std::fs::remove_dir_all(self.shop.path(&format!("shop/plans/{stack}"))).unwrap();
    }

    /// Makes the stack by plan, approval and apply.
    #[track_caller]
    pub(super) fn made(&self, stack: &str, more: &[&str]) {
        self.approved(stack, more);
        self.apply(stack, &[]).exits(0);
        self.forget(stack);
    }

    /// Plans that a stack goes.
    pub(super) fn plan_deletion(&self, stack: &str) -> Run {
        let deletion = json!({
            "apiVersion": "countersign/v1", "kind": "Proposal", "name": stack,
            "environment": "prod", "target": "main",
            "intent": {"request": "away", "summary": "away"},
            "operations": [{"stack": {"name": stack, "template": null}}],
        });
        self.shop.write("shop/away.json", deletion.to_string());
        self.shop.run(&["plan", "-f", "away.json", "--requested-by", "alice"])
    }

    /// The changes of a plan.
    fn changes(&self, stack: &str) -> Vec<Value> {
        let text = self.shop.text(&format!("shop/plans/{stack}/plan.json"));
        let document: Value = serde_json::from_str(&text).unwrap();
        document["effect"]["changes"].as_array().unwrap().clone()
    }

    /// Names of the resources that a plan changes.
    pub(super) fn changed(&self, stack: &str) -> Vec<String> {
        let changes = self.changes(stack).into_iter();
        changes.map(|change| change["resource"]["name"].as_str().unwrap().to_owned()).collect()
    }

    /// What a plan says of a resource.
    pub(super) fn change(&self, stack: &str, name: &str) -> Value {
        let changes = self.changes(stack);
        let found = changes.iter().find(|change| change["resource"]["name"] == name);
        found.unwrap_or_else(|| panic!("no {name} in {changes:#?}")).clone()
    }

    /// An apply that must end so, saying this, with the stack as it was.
    #[track_caller]
    pub(super) fn refuses(&self, stack: &str, code: i32, says: &[&str]) {
        let (id, before) = (self.account.status(stack), self.account.last_updated(stack));
        self.apply(stack, &[]).exits(code).says(says);
        assert_eq!((self.account.status(stack), self.account.last_updated(stack)), (id, before));
        let plan = format!("shop/plans/{stack}/receipts");
        assert_eq!(self.shop.names(&plan), Vec::<String>::new(), "a refusal has no receipt");
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        let lines = self.processes.take().map(ProcessWatcher::stop).unwrap_or_default();
        if std::thread::panicking() {
            return;
        }
        let (canary, told) = (Canary::new(&[CANARY]), self.shop.told());
        assert_eq!(canary.find_in(told.as_bytes()), None, "{told}");
        let (files, seen) = canary.scan_files(&self.shop.path("."));
        assert!(files.is_empty() && seen > 10, "{files:?} of {seen}");
        assert!(!lines.is_empty());
        for line in lines {
            assert_eq!(canary.find_in(line.as_bytes()), None, "{line}");
        }
    }
}
