//! What LocalStack does not emulate: scripted answers, in the shapes that the service documents, over
//! a connection of the SDK that sends nothing. None of this was verified on AWS.

mod deleted;
mod drifted;
mod failed_operations;
mod expired;
mod express;
mod lost_responses;
mod lost_text;
mod created_change_sets;
mod nested;
mod read;
mod replies;
mod attempts;
mod stack_settings;
mod change_set_contents;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use aws_smithy_runtime_api::client::http::{
    HttpConnector, HttpConnectorFuture, SharedHttpConnector, http_client_fn,
};
use aws_smithy_runtime_api::client::orchestrator::{HttpRequest, HttpResponse};
use aws_smithy_runtime_api::http::StatusCode;
use aws_smithy_types::body::SdkBody;
use countersign_cloudformation::client::AwsConfig;
use countersign_cloudformation::preview::{AwsConnector, StackTarget};
use countersign_gate::observe::PlanError;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::Plan;
use countersign_project::config::{CloudformationTarget, Config, ConfigError, Target};
use countersign_project::custody::vault::Vault;
use serde_json::{Value, json};

use crate::support::apply::label;
use crate::support::proposal::parse_proposal;
use crate::support::stacks::{Account, REGION};

/// The account of all scripts.
const ACCOUNT: &str = "123456789012";

/// The answers of a test, which the `aws` program has to read as well.
#[derive(Debug)]
struct Script {
    wire: Wire,
    /// Keys of the target, besides those that it always has.
    settings: &'static str,
}

/// Answers by action: each the next of its list, and the last one again and again.
#[derive(Clone, Debug)]
struct Wire {
    answers: Arc<Mutex<BTreeMap<String, Vec<String>>>>,
    /// Each action, its request and its answer.
    asked: Arc<Mutex<Vec<(String, String, String)>>>,
}

impl Drop for Script {
    fn drop(&mut self) {
        if std::thread::panicking() {
            return;
        }
        for (action, _, answer) in &*self.wire.asked.lock().unwrap() {
            let unread = read::unread(action, answer);
            assert_eq!(unread, Vec::<String>::new(), "{action}: {answer}");
        }
    }
}

impl HttpConnector for Wire {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let body = String::from_utf8(request.body().bytes().unwrap().to_vec()).unwrap();
        let action = body.split('&').find_map(|part| part.strip_prefix("Action="));
        let action = action.unwrap().to_owned();
        let mut answers = self.answers.lock().unwrap();
        let list = answers.get_mut(&action).unwrap_or_else(|| panic!("{action} is not expected"));
        let answer = if list.len() > 1 { list.pop().unwrap() } else { list[0].clone() };
        self.asked.lock().unwrap().push((action, body, answer.clone()));
        let status = if answer.starts_with("<ErrorResponse") { 400_u16 } else { 200 };
        let status = StatusCode::try_from(status).unwrap();
        HttpConnectorFuture::ready(Ok(HttpResponse::new(status, SdkBody::from(answer))))
    }
}

impl Script {
    fn new(answers: &[(&str, Vec<String>)]) -> Self {
        let mut all: BTreeMap<String, Vec<String>> = BTreeMap::new();
        all.insert("GetCallerIdentity".to_owned(), vec![replies::identity()]);
        for (action, list) in answers {
            all.insert((*action).to_owned(), list.iter().rev().cloned().collect());
        }
        let wire = Wire { answers: Arc::new(Mutex::new(all)), asked: Arc::default() };
        Self { wire, settings: "" }
    }

    /// Bodies of the requests of an action.
    fn asked(&self, action: &str) -> Vec<String> {
        let asked = self.wire.asked.lock().unwrap();
        let asked = asked.iter().filter(|(known, ..)| known == action);
        asked.map(|(_, body, _)| body.clone()).collect()
    }

    /// From now on, an action is answered so.
    fn says(&self, action: &str, answer: String) {
        self.gives(action, vec![answer]);
    }

    /// The same, with these answers in turn; the last one again and again.
    fn gives(&self, action: &str, mut answers: Vec<String>) {
        answers.reverse();
        self.wire.answers.lock().unwrap().insert(action.to_owned(), answers);
    }

    /// The token by which a change set was executed first.
    fn token(&self) -> String {
        let executed = self.asked("ExecuteChangeSet");
        let mut parts = executed[0].split('&');
        parts.find_map(|part| part.strip_prefix("ClientRequestToken=")).unwrap().to_owned()
    }

    fn access(&self) -> AwsConfig {
        let script = SharedHttpConnector::new(self.wire.clone());
        let http = http_client_fn(move |_, _| script.clone());
        AwsConfig { http: Some(http), endpoint: None, ..Account(ACCOUNT.to_owned()).access("") }
    }

    fn reach(&self) -> AwsConnector {
        AwsConnector::new(self.access(), label("main"), Vault::empty(), Default::default())
    }

    fn plan(&self, template: &Value) -> Result<Plan, PlanError> {
        self.plan_of(proposal("shop-edge", template, json!({})))
    }

    fn plan_of(&self, proposal: Proposal) -> Result<Plan, PlanError> {
        countersign_gate::observe::plan(
            proposal,
            &StackTarget { target: &self.target(), connector: self.reach() },
        )
    }

    fn target(&self) -> CloudformationTarget {
        match config(self.settings).unwrap().target(&label("prod"), &label("main")).unwrap() {
            Target::Cloudformation(target) => target.clone(),
            other => panic!("{other:?}"),
        }
    }
}

fn config(settings: &str) -> Result<Config, ConfigError> {
    Config::parse(&format!(
        "name = \"shop\"\n[environments.prod.targets.main]\nkind = \"cloudformation\"\n\
         account = \"{ACCOUNT}\"\nregion = \"{REGION}\"\nstacks = [\"shop-*\"]\n{settings}\n"
    ))
}

/// A proposal of one stack, with more members of its operation.
pub(super) fn proposal(stack: &str, template: &Value, more: Value) -> Proposal {
    let mut operation = json!({"stack": {"name": stack, "template": template}});
    for (name, value) in more.as_object().unwrap() {
        operation[name] = value.clone();
    }
    let text = json!({
        "apiVersion": "countersign/v1", "kind": "Proposal", "name": "edge", "environment": "prod",
        "target": "main", "operations": [operation],
    });
    parse_proposal("shop", text.to_string())
}
