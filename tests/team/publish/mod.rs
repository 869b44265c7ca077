//! `countersign publish` between two bare repositories. Whoever attacks it here may do anything to the
//! first one, as an administrator of the forge can.

mod attacks;
mod beside;
mod crash;
mod emergencies;
mod freezes;
mod holds;
mod start;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use serde_json::Value;

use crate::support::apply::now;
use crate::support::git::{git, output};
use crate::support::project::{CommandOutput, Project};

const PUBLISH: [&str; 5] = ["publish", "--from", "../forge.git", "--to", "../published.git"];
const HOUR: i64 = 3_600;

/// Erin asks for changes, and two of alice, bob and carol approve them.
struct World {
    project: Project,
    /// How many seconds have passed.
    elapsed: Arc<AtomicI64>,
}

impl World {
    /// A project on a forge, after `prepare` has edited it. Nothing is published.
    fn unpublished(prepare: impl FnOnce(&Self)) -> Self {
        let elapsed = Arc::new(AtomicI64::new(0));
        let seconds = Arc::clone(&elapsed);
        let project =
            Project::new().with_clock(move || now().plus_seconds(seconds.load(Ordering::SeqCst)));
        let world = Self { project, elapsed };
        for name in ["forge.git", "published.git"] {
            git(world.project.root(), &["init", "--quiet", "--bare", "--template=", name]);
        }
        world.git("init --quiet --template=");
        world.git("remote add origin ../forge.git");
        for name in ["a", "b"] {
            world.set(name, "0");
        }
        prepare(&world);
        world.push();
        world
    }

    fn with(prepare: impl FnOnce(&Self)) -> Self {
        let world = Self::unpublished(prepare);
        world.start().assert_code(Code::Ok);
        world
    }

    fn new() -> Self {
        Self::with(|_| {})
    }

    /// Starts at the tip.
    fn start(&self) -> CommandOutput {
        let keys = self.project.trusted().root.digest().to_string();
        self.publish(&["--start", &self.tip(), "--trust-digest", &keys])
    }

    fn publish(&self, more: &[&str]) -> CommandOutput {
        self.project.run(&[&PUBLISH[..], more].concat())
    }

    /// Runs a round that must end in this state.
    #[track_caller]
    fn round(&self, state: &str) -> Value {
        let said = self.publish(&["-o", "json"]);
        let round: Value = serde_json::from_str(&said.out).unwrap();
        assert_eq!(round["state"], state, "{}\n{}", said.out, said.err);
        let code = match state {
            "up-to-date" => 0,
            "published" => 2,
            "held" => 11,
            _ => round["code"].as_u64().unwrap(),
        };
        assert_eq!(u64::from(said.code.number()), code);
        round
    }

    /// Runs a round that must leave nothing behind.
    #[track_caller]
    fn publishes(&self) {
        self.round("published");
        assert_eq!(self.published("main^{tree}"), self.git("rev-parse main^{tree}"));
    }

    /// Runs a round that must publish nothing, for this reason. Returns the hold.
    #[track_caller]
    fn holds(&self, reason: &str) -> Value {
        let before = self.published("main");
        let hold = self.round("held")["hold"].take();
        assert!(hold["reasons"].to_string().contains(reason), "no {reason:?} in {hold:#}");
        assert_eq!(self.published("main"), before);
        hold
    }

    fn path(&self, name: &str) -> PathBuf {
        self.project.root().join(name)
    }

    /// Resolves a revision of the published repository; empty if it has none.
    fn published(&self, revision: &str) -> String {
        let found =
            output(&self.path("published.git"), &["rev-parse", "--verify", "--quiet", revision]);
        String::from_utf8(found.stdout).unwrap().trim_end().to_owned()
    }

    /// The value that the controller would give a ConfigMap.
    fn deployed(&self, name: &str) -> String {
        let text =
            git(&self.path("published.git"), &["show", &format!("main:manifests/{name}.yaml")]);
        text.split('"').nth(1).unwrap().to_owned()
    }

    fn git(&self, line: &str) -> String {
        git(&self.project.file(""), &line.split(' ').collect::<Vec<_>>())
    }

    #[track_caller]
    fn run(&self, line: &str) {
        self.project.run_ok(&line.split(' ').collect::<Vec<_>>());
    }

    fn tip(&self) -> String {
        self.git("rev-parse main")
    }

    fn wait(&self, seconds: i64) {
        self.elapsed.fetch_add(seconds, Ordering::SeqCst);
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.project.file(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn set(&self, name: &str, value: &str) {
        let head =
            format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: shop}}");
        self.write(
            &format!("manifests/{name}.yaml"),
            &format!("{head}\ndata:\n  value: \"{value}\"\n"),
        );
    }

    fn append(&self, path: &str, text: &str) {
        let old = std::fs::read_to_string(self.project.file(path)).unwrap();
        self.write(path, &format!("{old}{text}"));
    }

    /// Writes an Application of Argo CD that deploys from one of the two repositories.
    fn set_application(&self, path: &str, repository: &str) {
        let head = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: shop, namespace: shop}";
        let url = self.path(repository);
        self.write(path, &format!("{head}\nspec:\n  source:\n    repoURL: {}\n", url.display()));
    }

    fn commit(&self) {
        self.git("add --all");
        self.git("commit --quiet --allow-empty --message Change");
    }

    /// Commits to the protected branch, past any check. Returns the commit.
    fn push(&self) -> String {
        self.commit();
        self.force_push()
    }

    fn force_push(&self) -> String {
        self.git("push --quiet --force origin main");
        self.tip()
    }

    fn push_value(&self, name: &str, value: &str) -> String {
        self.set(name, value);
        self.push()
    }

    /// Opens a request with a plan of the same name, which has all since `base`.
    fn open(&self, name: &str, base: &str, edit: impl FnOnce()) {
        self.git(&format!("switch --quiet --create {name} main"));
        edit();
        self.commit();
        self.run(&format!("plan --name {name} --base {base} --requested-by erin"));
        self.commit();
    }

    #[track_caller]
    fn sign(&self, name: &str, person: &str, more: &str) {
        let plan = std::fs::read(self.project.file(&format!("plans/{name}/plan.json"))).unwrap();
        let (digest, all) = (Digest::of(&plan), "--acknowledge=data-loss,outage");
        self.run(&format!(
            "approve plans/{name} --key ../keys/{person} --digest {digest} {all}{more}"
        ));
        self.commit();
    }

    #[track_caller]
    fn approve(&self, name: &str) {
        self.sign(name, "alice", "");
        self.sign(name, "bob", "");
    }

    fn merge(&self, name: &str) -> String {
        self.git("switch --quiet main");
        self.git(&format!("merge --quiet --no-ff --message Merge {name}"));
        self.force_push()
    }

    /// Merges an approved request. Returns the merge.
    #[track_caller]
    fn land(&self, name: &str, edit: impl FnOnce()) -> String {
        self.open(name, "main", edit);
        self.approve(name);
        self.merge(name)
    }

    #[track_caller]
    fn land_value(&self, name: &str, value: &str) -> String {
        self.land(&format!("{name}-{value}"), || self.set(name, value))
    }

    /// Merges an approved plan of all that the branch has since `base`.
    #[track_caller]
    fn approve_difference(&self, name: &str, base: &str) {
        self.open(name, base, || {});
        self.approve(name);
        self.merge(name);
    }

    fn revert(&self, commit: &str) {
        self.git(&format!("revert --no-edit --mainline 1 {commit}"));
        self.force_push();
    }

    fn revoke_key(&self, person: &str) {
        let root = self.project.trusted().root;
        let key = root.keys_of(&person.parse().unwrap())[0].fingerprint();
        self.run(&format!("trust revoke {key}"));
    }

    /// Lets the value of `a` change without a plan.
    fn add_standing_approval(&self) {
        let terms =
            "--env prod --until 2026-06-01 --object /ConfigMap/shop/a --version-field /data/value";
        self.run(&format!("standing create values {terms} --class disruptive --key ../keys/alice"));
        let terms =
            std::fs::read(self.project.file("standing-approvals/values/standing.json")).unwrap();
        for person in ["bob", "carol"] {
            self.run(&format!(
                "standing sign values --key ../keys/{person} --digest {}",
                Digest::of(&terms)
            ));
        }
    }

    fn allow_emergencies(&self) {
        self.run("trust add carol --key ../keys/carol.pub --role on-call");
        self.run("trust emergency prod --role on-call");
    }

    /// Opens the request `urgent`, which carol approves alone.
    fn open_emergency(&self, edit: impl FnOnce()) {
        self.open("urgent", "main", edit);
        self.sign("urgent", "carol", " --emergency --reason down");
    }

    fn land_emergency(&self, name: &str, value: &str) -> String {
        self.open_emergency(|| self.set(name, value));
        self.merge("urgent")
    }
}
