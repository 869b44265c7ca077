//! Adds changes, plans, standing terms and decisions to a history.

use std::collections::BTreeSet;

use countersign_core::document::canonical;
use countersign_core::document::ids::Digest;
use countersign_core::document::source_edit::SourceEdit;
use countersign_core::document::statement::{Approval, ApprovalId, Decision, Purpose, Statement};
use countersign_core::trust::envelope;
use serde_json::{Map, Value, json};

use super::history::{HOUR, History};
use super::people::{Key, SshKey, label};

pub(crate) const TERMS_ID: &str = "000000000000000000000000000000aa";

/// A document in the history.
#[derive(Clone)]
pub(crate) struct Record {
    /// From the repository root, with a final `/`.
    pub(crate) directory: String,
    pub(crate) file: &'static str,
    pub(crate) digest: Digest,
}

impl History {
    /// Writes `plans/NAME-change/change.json`, with the class `mutating` in each environment.
    pub(crate) fn propose(
        &mut self,
        name: &str,
        environments: &[&str],
        edits: &[SourceEdit],
    ) -> Record {
        self.propose_with(name, environments, edits, |_| {})
    }

    /// `adjust` gets the member `change`.
    pub(crate) fn propose_with(
        &mut self,
        name: &str,
        environments: &[&str],
        edits: &[SourceEdit],
        adjust: impl FnOnce(&mut Value),
    ) -> Record {
        let mut sources = edits.to_vec();
        sources.sort_by_key(|edit| edit.path.clone());
        let mut paths: Vec<&String> = sources.iter().map(|edit| &edit.path).collect();
        paths.dedup();
        let entry = json!({"class": "mutating", "otherPaths": paths});
        let environments: Map<String, Value> =
            environments.iter().map(|name| ((*name).to_owned(), entry.clone())).collect();
        let mut change = json!({
            "project": "shop", "directory": self.prefix, "name": format!("{name}-change"),
            "requestedBy": null, "environments": environments, "plans": {}, "sources": sources,
        });
        adjust(&mut change);
        let document = json!({"apiVersion": "countersign/v1", "kind": "Change", "change": change});
        self.record(&format!("plans/{name}-change/"), "change.json", &document)
    }

    /// Writes the members of a plan for `prod` that the verifier reads.
    pub(crate) fn plan(&mut self, name: &str, class: &str, edits: &[SourceEdit]) -> Record {
        self.plan_with(name, class, edits, |_| {})
    }

    pub(crate) fn plan_with(
        &mut self,
        name: &str,
        class: &str,
        edits: &[SourceEdit],
        adjust: impl FnOnce(&mut Value),
    ) -> Record {
        let mut plan = json!({
            "apiVersion": "countersign/v1", "kind": "Plan",
            "proposal": {"name": name, "project": "shop", "environment": "prod", "sources": edits},
            "effect": {"target": {}, "changes": [{"class": "none"}, {"class": class}]},
        });
        adjust(&mut plan);
        self.record(&format!("plans/{name}/"), "plan.json", &plan)
    }

    /// Writes a change for `prod` and its plan `NAME`, which refers to the first of the edits.
    pub(crate) fn propose_with_plan(&mut self, name: &str, edits: &[SourceEdit]) -> [Record; 2] {
        let plan = self.plan(name, "additive", &[edits[0].clone().into_reference()]);
        let change = self.propose_with(name, &["prod"], edits, |change| {
            let other_paths: BTreeSet<&String> = edits[1..].iter().map(|edit| &edit.path).collect();
            change["environments"]["prod"]["otherPaths"] = json!(other_paths);
            change["plans"][name] = json!({
                "environment": "prod", "target": "web", "digest": plan.digest, "class": "additive",
            });
        });
        [change, plan]
    }

    /// Writes terms by alice that let the versions of images in `prod` change for 30 days.
    pub(crate) fn propose_terms(&mut self, adjust: impl FnOnce(&mut Value)) -> Record {
        let mut terms = json!({
            "apiVersion": "countersign/v1", "kind": "StandingApproval", "id": TERMS_ID,
            "project": "shop", "name": "images", "requestedBy": "alice", "environment": "prod",
            "class": "mutating", "expiresAt": self.now.plus_seconds(30 * 24 * HOUR),
            "sources": {"paths": ["/prod/", "/base/"], "keys": ["image"], "values": "version"},
        });
        adjust(&mut terms);
        self.record("standing-approvals/images/", "standing.json", &terms)
    }

    /// Commits those terms with the signatures that they need.
    pub(crate) fn merge_terms(&mut self, adjust: impl FnOnce(&mut Value)) {
        let terms = self.propose_terms(adjust);
        self.approve(&terms, &["alice", "bob", "carol"]);
        self.commit();
    }

    /// Commits edits with a change that some people have approved.
    pub(crate) fn merge(
        &mut self,
        environments: &[&str],
        edits: &[SourceEdit],
        people: &[&str],
    ) -> usize {
        let change = self.propose(&format!("pr{}", self.commits.len()), environments, edits);
        self.approve(&change, people);
        self.commit()
    }

    fn record(&mut self, directory: &str, file: &'static str, document: &Value) -> Record {
        let text = String::from_utf8(canonical::to_bytes(document).unwrap()).unwrap();
        let directory = format!("{}{directory}", self.prefix);
        self.put_text(&format!("{directory}{file}"), &text);
        Record { directory, file, digest: Digest::of(text.as_bytes()) }
    }

    pub(crate) fn approve(&mut self, record: &Record, people: &[&str]) {
        let is_terms = record.file == "standing.json";
        let purpose = if is_terms { Purpose::Standing } else { Purpose::Apply };
        for person in people {
            self.decide(record, person, purpose, |_| {});
        }
    }

    pub(crate) fn reject(&mut self, record: &Record, person: &str) -> ApprovalId {
        self.decide(record, person, Purpose::Apply, |approval| approval.decision = Decision::Reject)
    }

    /// Signs an approval that lasts as long as its purpose allows, unless `adjust` changes it.
    pub(crate) fn decide(
        &mut self,
        record: &Record,
        person: &str,
        purpose: Purpose,
        adjust: impl FnOnce(&mut Approval),
    ) -> ApprovalId {
        let mut approval = self.approval(person, purpose);
        adjust(&mut approval);
        let id = approval.approval_id.clone();
        let sealed =
            envelope::seal(&statement(record, purpose, approval), &Key::of(person)).unwrap();
        let path =
            format!("{}approvals/{person}-{}.intoto.json", record.directory, self.statements);
        self.put_text(&path, &String::from_utf8(sealed).unwrap());
        id
    }

    /// Writes an approval without its signature, and returns its path.
    pub(crate) fn prepare(&mut self, record: &Record, person: &str) -> String {
        let bytes = statement(record, Purpose::Apply, self.approval(person, Purpose::Apply));
        let path = format!("{}approvals/{person}-{}.json", record.directory, self.statements);
        self.put_text(&path, &String::from_utf8(bytes).unwrap());
        path
    }

    pub(crate) fn approve_by_ssh(&mut self, record: &Record, key: SshKey) {
        let path = self.prepare(record, key.owner);
        let signature = key.sign(self.text(&path).unwrap().as_bytes());
        self.put_text(&format!("{path}.sig"), &signature);
    }

    pub(crate) fn approval(&mut self, person: &str, purpose: Purpose) -> Approval {
        self.statements += 1;
        let hours = match purpose {
            Purpose::Emergency => 1,
            Purpose::Apply | Purpose::Review => 24,
            Purpose::Standing => 60 * 24,
        };
        Approval {
            decision: Decision::Approve,
            approval_id: ApprovalId::from_random((self.statements << 64).to_be_bytes()),
            principal: label(person),
            approved_at: self.now,
            expires_at: self.now.plus_seconds(hours * HOUR),
            policy_digest: Digest::of(b""),
            trust_version: "1".to_owned(),
            renderer: "test".to_owned(),
            reason: "read it".to_owned(),
            withdraws: Vec::new(),
            project_id: None,
            accepts: Vec::new(),
        }
    }
}

fn statement(record: &Record, purpose: Purpose, predicate: Approval) -> Vec<u8> {
    let statement = Statement { plan: record.digest, predicate };
    if record.file == "change.json" {
        statement.to_bytes_for_change(purpose).unwrap()
    } else {
        statement.to_bytes_for(purpose).unwrap()
    }
}
