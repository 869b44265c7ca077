//! Writes years of pull requests as input for `git fast-import`. Plans and signatures are real. They are
//! made in this process, because running the commands 25,000 times would take most of an hour.

use std::borrow::Cow;
use std::fs;
use std::path::{Path, PathBuf};

use countersign_change::request::{ProposalMetadata, edit_proposal};
use countersign_core::document::canonical;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Approval, ApprovalId, Predicate, Statement};
use countersign_core::instant::Instant;
use countersign_core::trust::envelope;
use countersign_directory::preview::Directory;
use countersign_gate::observe::{self, Preview as _};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::Consent;
use countersign_manifest::document::planner::PlannerPredicate;
use countersign_manifest::document::receipt::Receipt;
use countersign_plan::Plan;
use countersign_project::custody::key_file::SecretKey;
use countersign_project::custody::passphrase::never_prompt;
use countersign_project::trusted::Trusted;
use serde_json::{Value, json};

const APPLICATIONS: usize = 20;

pub(crate) struct History {
    project: PathBuf,
    trusted: Trusted,
    /// Of the planner, the applier, alice and bob.
    keys: [SecretKey; 4],
    now: Instant,
    stream: Vec<u8>,
    ledger: Vec<(String, Vec<u8>)>,
    previous: String,
}

fn manifest(number: usize, tag: usize) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: app-{number}\n  namespace: shop\nspec:\n  replicas: 2\n  selector:\n    matchLabels: {{app: app-{number}}}\n  template:\n    metadata:\n      labels: {{app: app-{number}}}\n    spec:\n      containers:\n      - name: web\n        image: registry.example/app-{number}:1.{tag}\n"
    )
}

fn label(text: &str) -> Label {
    text.parse().expect("a label")
}

fn id(number: usize) -> ApprovalId {
    ApprovalId::from_random((number as u128).to_le_bytes())
}

/// The envelope of a statement, and the digest of its payload.
fn sign<P: Predicate>(plan: Digest, predicate: Value, key: &SecretKey) -> (Vec<u8>, Digest) {
    let predicate: P = serde_json::from_value(predicate).expect("a predicate");
    let payload = Statement { plan, predicate }.to_bytes().expect("a statement");
    (envelope::seal(&payload, key).expect("a signature"), Digest::of(&payload))
}

impl History {
    pub(crate) fn write_manifests(project: &Path) {
        fs::create_dir_all(project.join("manifests")).expect("a directory for manifests");
        for number in 0..APPLICATIONS {
            fs::write(project.join(format!("manifests/app-{number}.yaml")), manifest(number, 0))
                .expect("it is written");
        }
    }

    pub(crate) fn new(root: &Path) -> Self {
        let project = root.join("project");
        let keys =
            ["state/keys/project/planner", "state/keys/project/applier", "keys/alice", "keys/bob"];
        let mut history = Self {
            trusted: Trusted::load(&project).expect("the rules load"),
            project,
            keys: keys
                .map(|path| SecretKey::read(&root.join(path), &mut never_prompt).expect("a key")),
            now: countersign_project::clock::now(),
            stream: b"reset refs/heads/main\nfrom refs/heads/main^0\n".to_vec(),
            ledger: Vec::new(),
            previous: String::new(),
        };
        history.record(
            "head",
            &json!({"format": 2, "project": "project", "id": id(0), "createdAt": history.now}),
        );
        history
    }

    fn plan(&self, name: &str, edit: FileChange) -> Plan {
        let config = &self.trusted.config;
        let (environment, target) = (label("prod"), label("manifests"));
        let folder = config
            .target(&environment, &target)
            .ok()
            .and_then(|one| one.as_directory())
            .expect("a directory");
        let names = ProposalMetadata {
            project: config.name.clone(),
            name: label(name),
            environment,
            target,
            planner: label("planner"),
            requested_by: Some(label("carol")),
            sources: Vec::new(),
        };
        let proposal = edit_proposal(names, std::slice::from_ref(&edit), Consent::Refused)
            .expect("a proposal");
        let live = Directory {
            project: &self.project,
            target: Cow::Borrowed(folder),
            limits: &config.limits,
        };
        observe::plan_from_observed(
            live.observe_edits(proposal, vec![edit]).expect("it is read"),
            &live,
        )
        .expect("a plan")
    }

    /// An edit, its plan and two approvals, each in a commit; their merge; and the ledger's records.
    pub(crate) fn merge_and_apply(&mut self, number: usize) {
        let (application, tag, name) =
            (number % APPLICATIONS, number / APPLICATIONS, format!("update-{number}"));
        let (path, after) = (format!("app-{application}.yaml"), manifest(application, tag + 1));
        let edit = FileChange {
            path: path.clone(),
            before: Some(manifest(application, tag)),
            after: Some(after.clone()),
        };
        let plan = self.plan(&name, edit);
        let (digest, now, policy) = (plan.digest(), self.now, self.trusted.bundle.digest());
        let version = self.trusted.root.version().to_string();
        let [planner, applier, alice, bob] = &self.keys;
        let planned = json!({
            "principal": "planner", "plannedAt": now, "generator": "", "model": "", "promptDigest": "",
            "inputDigest": digest, "commit": "",
        });
        let ids = std::collections::BTreeSet::from([id(2 * number + 1), id(2 * number + 2)]);
        let approval = |person: &str, id: Option<&ApprovalId>, key| {
            let predicate = json!({
                "decision": "approve", "approvalId": id, "principal": person, "approvedAt": now,
                "expiresAt": now.plus_seconds(3_600), "policyDigest": policy, "trustVersion": version,
                "renderer": "", "reason": "",
            });
            vec![(
                format!("plans/{name}/approvals/{person}.intoto.json"),
                sign::<Approval>(digest, predicate, key).0,
            )]
        };
        let commits = [
            ("carol", vec![(format!("manifests/{path}"), after.into_bytes())]),
            (
                "countersign",
                vec![
                    (format!("plans/{name}/plan.json"), plan.bytes().to_vec()),
                    (
                        format!("plans/{name}/planner.intoto.json"),
                        sign::<PlannerPredicate>(digest, planned, planner).0,
                    ),
                ],
            ),
            ("alice", approval("alice", ids.first(), alice)),
            ("bob", approval("bob", ids.last(), bob)),
        ];
        let receipt = json!({
            "principal": "applier", "applyId": id(number), "outcome": "applied", "startedAt": now, "finishedAt": now,
            "generator": "", "environment": "prod", "target": "manifests", "policyDigest": policy,
            "trustVersion": version, "approvals": ids, "outputs": {}, "previous": self.previous, "reason": "",
            "items": [{"item": path, "fate": "already-written", "digest": digest, "because": ""}],
        });
        let (envelope, receipt) = sign::<Receipt>(digest, receipt, applier);

        self.stream.extend(b"reset refs/heads/request\nfrom refs/heads/main\n");
        for (author, files) in &commits {
            self.commit("request", author, "", files);
        }
        self.commit(
            "main",
            "bob",
            "merge refs/heads/request\n",
            &commits.map(|(_, files)| files).concat(),
        );
        self.previous = receipt.to_string();
        self.ledger.push((format!("receipt/prod/manifests/{:012}.json", number + 1), envelope));
        for approval in &ids {
            self.record(
                &format!("approval/{approval}"),
                &json!({"approval": approval, "plan": digest}),
            );
        }
        let state = json!({"is": "finished", "outcome": "applied", "receipt": receipt});
        let attempt = json!({"applyId": id(number), "approvals": ids, "startedAt": now, "branch": null, "state": state});
        let target = json!({"environment": "prod", "target": "manifests"});
        self.record(
            &format!("plan/{digest}"),
            &json!({"plan": digest, "target": target, "rounds": [attempt]}),
        );
    }

    fn record(&mut self, name: &str, record: &Value) {
        self.ledger.push((format!("{name}.json"), canonical::to_bytes(record).expect("a record")));
    }

    fn commit(&mut self, branch: &str, author: &str, merge: &str, files: &[(String, Vec<u8>)]) {
        let person = format!("{author} <{author}@example.com> {} +0000", self.now.unix_seconds());
        self.stream.extend(
            format!("commit refs/heads/{branch}\ncommitter {person}\ndata 7\nChange\n{merge}")
                .bytes(),
        );
        for (path, bytes) in files {
            self.stream.extend(format!("M 100644 inline {path}\ndata {}\n", bytes.len()).bytes());
            self.stream.extend(bytes);
        }
        self.stream.push(b'\n');
    }

    /// The audit reads only the tip of the ledger, so that has one commit.
    pub(crate) fn into_stream(mut self) -> Vec<u8> {
        let records = std::mem::take(&mut self.ledger);
        self.commit("countersign-ledger", "countersign", "", &records);
        self.stream
    }
}
