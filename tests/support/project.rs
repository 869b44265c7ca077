//! A complete temporary project (manifests, keys, trust root, policies and ledger), created with
//! Countersign's own commands. Commands run in-process with a clock that the test controls.

mod command;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{Approval, Decision, Statement};
use countersign_core::instant::Instant;
use countersign_core::trust::envelope::seal;
use countersign_ledger::local::LocalStore;
use countersign_ledger::{Ledger, LedgerBackend};
use countersign_project::attestations::Attestations;
use countersign_project::custody::key_file::SecretKey;
use countersign_project::custody::passphrase;
use countersign_project::files::open_folder;
use countersign_project::trusted::Trusted;

pub(crate) use self::command::{CommandEnv, CommandOutput};
use super::apply::{label, now, unique_id};
pub(crate) use super::in_process::Clock;
use super::trust::secret;

/// The seed of a person's key. Erin owns the machines; alice, bob and carol approve; mallory and
/// `alice2` are not enrolled.
pub(crate) const PEOPLE: [(&str, u8); 6] =
    [("erin", 10), ("alice", 11), ("bob", 12), ("carol", 13), ("mallory", 14), ("alice2", 15)];

/// The folder of the plan that tests work on, beneath the project.
pub(crate) const PLAN: &str = "plans/change";

const FLAGS: &str = "\
# Switches of the shop.
apiVersion: v1
kind: ConfigMap
metadata:
  name: flags
  namespace: shop
data:
  beta: \"off\"   # the new checkout
";
const OLD: &str = "\
apiVersion: v1
kind: ConfigMap
metadata:
  name: old
  namespace: shop
data:
  a: b
";
const LIMITS: &str = "\
apiVersion: v1
kind: ConfigMap
metadata:
  name: limits
  namespace: shop
data:
  most: \"10\"
";

/// One change of one object.
pub(crate) const SMALL: &str = "\
apiVersion: countersign/v1
kind: Proposal
name: change
environment: prod
target: manifests
intent: {request: more, summary: less}
operations:
- id: flags
  patch:
    resource: {apiVersion: v1, kind: ConfigMap, namespace: shop, name: flags}
    merge: {data: {beta: \"on\"}}
";

/// A change, a removal and two new files, one in a new folder.
pub(crate) const MANY: &str = "\
apiVersion: countersign/v1
kind: Proposal
name: change
environment: prod
target: manifests
intent: {request: more, summary: less}
operations:
- id: flags
  patch:
    resource: {apiVersion: v1, kind: ConfigMap, namespace: shop, name: flags}
    merge: {data: {beta: \"on\"}}
- id: gone
  delete: {apiVersion: v1, kind: ConfigMap, namespace: shop, name: old}
  dependsOn: [flags]
- id: fresh
  apply: {apiVersion: v1, kind: ConfigMap, metadata: {name: fresh, namespace: shop}, data: {x: \"1\"}}
- id: far
  apply: {apiVersion: v1, kind: ConfigMap, metadata: {name: far, namespace: other}, data: {x: \"1\"}}
  dependsOn: [gone]
";

/// The contents or symlink target of every file under a folder.
pub(crate) type Snapshot = BTreeMap<String, Vec<u8>>;

pub(crate) struct Project {
    root: PathBuf,
    _kept: Option<tempfile::TempDir>,
    clock: Clock,
    /// Extra folders to search for programs.
    programs: Vec<PathBuf>,
}

impl Project {
    /// A project with nothing planned.
    pub(crate) fn new() -> Self {
        static BARE: OnceLock<Project> = OnceLock::new();
        BARE.get_or_init(Self::create).duplicate()
    }

    /// A project with [`SMALL`] planned.
    pub(crate) fn planned() -> Self {
        static PLANNED: OnceLock<Project> = OnceLock::new();
        PLANNED.get_or_init(|| Self::new().with_plan(SMALL)).duplicate()
    }

    /// A project with [`SMALL`] planned, and approved by alice and bob.
    pub(crate) fn approved() -> Self {
        static APPROVED: OnceLock<Project> = OnceLock::new();
        APPROVED.get_or_init(|| Self::planned().with_approvals()).duplicate()
    }

    /// A project with [`MANY`] planned, and approved by alice and bob.
    pub(crate) fn many_approved() -> Self {
        static APPROVED: OnceLock<Project> = OnceLock::new();
        APPROVED.get_or_init(|| Self::new().with_plan(MANY).with_approvals()).duplicate()
    }

    /// The project in this folder.
    pub(crate) fn at(root: &Path) -> Self {
        Self { root: root.to_owned(), _kept: None, clock: Arc::new(now), programs: Vec::new() }
    }

    /// Replaces the clock.
    pub(crate) fn with_clock(self, clock: impl Fn() -> Instant + Send + Sync + 'static) -> Self {
        Self { clock: Arc::new(clock), ..self }
    }

    /// Turns `sign-sources` off.
    pub(crate) fn without_signed_sources(self) -> Self {
        self.edit("countersign.toml", "edition = 2", "sign-sources = false\nedition = 2");
        self
    }

    /// Lets nobody accept a denial.
    pub(crate) fn with_final_denials(self) -> Self {
        self.edit("countersign.toml", "edition = 2", "acceptable-denials = []\nedition = 2");
        self
    }

    /// Limits the available programs to these and Git.
    pub(crate) fn with_programs(self, programs: Vec<PathBuf>) -> Self {
        Self { programs, ..self }
    }

    /// Moves the clock forward by `seconds`.
    pub(crate) fn later(self, seconds: i64) -> Self {
        self.with_clock(move || now().plus_seconds(seconds))
    }

    fn duplicate(&self) -> Self {
        let folder = tempfile::tempdir().unwrap();
        copy(&self.root, folder.path());
        let root = folder.path().to_owned();
        Self { root, _kept: Some(folder), clock: Arc::new(now), programs: Vec::new() }
    }

    /// Copies the project into an existing folder.
    pub(crate) fn copy_to(&self, folder: &Path) -> Self {
        copy(&self.root, folder);
        Self::at(folder)
    }

    fn create() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().to_owned();
        std::fs::set_permissions(&root, std::fs::Permissions::from_mode(0o700)).unwrap();
        for name in ["home", "shop/manifests/shop"] {
            std::fs::create_dir_all(root.join(name)).unwrap();
        }
        for (name, text) in [("flags", FLAGS), ("old", OLD), ("limits", LIMITS)] {
            let path = root.join(format!("shop/manifests/shop/{name}.yaml"));
            std::fs::write(path, text).unwrap();
        }
        let keys = open_folder(&root).unwrap().ensure_private_folder("keys").unwrap();
        for (person, seed) in PEOPLE {
            SecretKey::create(&keys, person, person, &[seed; 32]).unwrap();
        }
        let project =
            Self { root, _kept: Some(folder), clock: Arc::new(now), programs: Vec::new() };
        project.run_ok(&["init", "--person", "erin", "--key", "../keys/erin.pub"]);
        for person in ["alice", "bob", "carol"] {
            let key = format!("../keys/{person}.pub");
            project.run_ok(&["trust", "add", person, "--key", &key, "--role", "approver"]);
        }
        project.run_ok(&["trust", "quorum", "prod", "--require", "approver=2"]);
        project
    }

    /// This project with a proposal planned.
    pub(crate) fn with_plan(self, proposal: &str) -> Self {
        std::fs::write(self.root.join("proposal.yaml"), proposal).unwrap();
        self.run_ok(&["plan", "-f", "../proposal.yaml", "--requested-by", "erin"]);
        self
    }

    /// This project with the plan approved by alice and bob.
    pub(crate) fn with_approvals(self) -> Self {
        for person in ["alice", "bob"] {
            self.approve(person);
        }
        self
    }

    /// The temporary folder that contains everything.
    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// A file of the project.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.root.join("shop").join(name)
    }

    /// A file in the plan's folder.
    pub(crate) fn plan_file(&self, name: &str) -> PathBuf {
        self.file(PLAN).join(name)
    }

    /// Replaces `from`, which must occur, with `to` in a project file.
    pub(crate) fn edit(&self, name: &str, from: &str, to: &str) {
        let path = self.file(name);
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.contains(from), "{from:?} is not in {text}");
        std::fs::write(path, text.replace(from, to)).unwrap();
    }

    /// Runs one command line in the project's folder.
    pub(crate) fn run(&self, arguments: &[&str]) -> CommandOutput {
        self.command_env().run(&self.clock, arguments)
    }

    /// Like [`Project::run`], on a terminal that gives this answer to every prompt.
    pub(crate) fn run_interactive(&self, answer: &str, arguments: &[&str]) -> CommandOutput {
        self.command_env().run_with(&self.clock, Some(answer), arguments)
    }

    /// Like [`Project::run`], in a job of a pipeline.
    pub(crate) fn run_in_job(&self, arguments: &[&str]) -> CommandOutput {
        let mut job = self.command_env();
        job.environment.push(("CI".into(), "true".into()));
        job.run(&self.clock, arguments)
    }

    fn command_env(&self) -> CommandEnv {
        CommandEnv {
            directory: self.root.join("shop"),
            home: self.root.join("home"),
            state: self.root.join("state"),
            environment: self.environment(),
        }
    }

    fn environment(&self) -> Vec<(OsString, OsString)> {
        let mut variables: Vec<_> = std::env::vars_os().collect();
        // A pipeline that runs the tests is not the pipeline of the project under test.
        let of_pipeline = |name: &str| {
            ["CI", "TF_BUILD"].contains(&name)
                || ["CI_", "GITHUB_", "GITLAB_"].iter().any(|start| name.starts_with(start))
        };
        variables.retain(|(name, _)| !name.to_str().is_some_and(of_pipeline));
        // Cargo sets this for the test itself. Every Git process would search those directories too.
        variables.retain(|(name, _)| name != "LD_LIBRARY_PATH");
        if !self.programs.is_empty() {
            let own = self.root.join("git-alone");
            if !own.exists() {
                let path = std::env::var_os("PATH").unwrap();
                let mut found = std::env::split_paths(&path).map(|folder| folder.join("git"));
                std::fs::create_dir(&own).unwrap();
                let git = found.find(|git| git.is_file()).unwrap();
                std::os::unix::fs::symlink(git, own.join("git")).unwrap();
            }
            let path = std::env::join_paths(self.programs.iter().chain([&own])).unwrap();
            variables.retain(|(name, _)| name != "PATH");
            variables.push(("PATH".into(), path));
        }
        variables
    }

    /// As [`Project::run`], for a command that must succeed.
    #[track_caller]
    pub(crate) fn run_ok(&self, arguments: &[&str]) {
        self.run(arguments).assert_code(Code::Ok);
    }

    pub(crate) fn apply(&self) -> CommandOutput {
        self.apply_with(&[])
    }

    pub(crate) fn apply_with(&self, more: &[&str]) -> CommandOutput {
        self.run(&[&["apply", PLAN, "--trusted", "."], more].concat())
    }

    pub(crate) fn verify(&self) -> CommandOutput {
        self.run(&["verify", PLAN, "--trusted", "."])
    }

    #[track_caller]
    pub(crate) fn approve(&self, person: &str) {
        let key = format!("../keys/{person}");
        let digest = self.digest().to_string();
        let all = "--acknowledge=data-loss,outage";
        self.run_ok(&["approve", PLAN, "--key", &key, "--digest", &digest, all]);
    }

    /// Digest of the plan in the folder.
    pub(crate) fn digest(&self) -> Digest {
        Digest::of(&std::fs::read(self.plan_file("plan.json")).unwrap())
    }

    pub(crate) fn trusted(&self) -> Trusted {
        Trusted::load(&self.file("")).unwrap()
    }

    pub(crate) fn attestations(&self) -> Attestations {
        Attestations::read(&open_folder(&self.file(PLAN)).unwrap()).unwrap()
    }

    pub(crate) fn ledger(&self) -> Ledger {
        let folder = self.ledger_folder();
        Ledger::open(LedgerBackend::local(LocalStore::open(&folder).unwrap()), &label("shop"))
            .unwrap()
    }

    /// The folder of the ledger, which must be there.
    pub(crate) fn ledger_folder(&self) -> PathBuf {
        only_ledger(&self.root.join("state"))
    }

    /// The private key of `planner` or `applier`.
    pub(crate) fn machine_key(&self, name: &str) -> SecretKey {
        let path = self.root.join("state/keys/shop").join(name);
        SecretKey::read(&path, &mut passphrase::never_prompt).unwrap()
    }

    /// A valid approval by this person.
    pub(crate) fn approval(&self, person: &str) -> Approval {
        let trusted = self.trusted();
        Approval {
            decision: Decision::Approve,
            approval_id: unique_id(),
            principal: label(person),
            approved_at: now(),
            expires_at: now().plus_seconds(3_600),
            policy_digest: trusted.bundle.digest(),
            trust_version: trusted.root.version().to_string(),
            renderer: "test".to_owned(),
            reason: String::new(),
            withdraws: Vec::new(),
            project_id: None,
            accepts: Vec::new(),
        }
    }

    /// Signs an approval with `key` and writes it to the plan's folder.
    pub(crate) fn write_approval(&self, key: &SecretKey, approval: Approval) {
        self.write_approval_for(self.digest(), key, approval);
    }

    /// Like [`Project::write_approval`], for the plan with this digest.
    pub(crate) fn write_approval_for(&self, plan: Digest, key: &SecretKey, approval: Approval) {
        let id: String = approval.approval_id.as_str().chars().take(12).collect();
        let name = format!("{}-{id}.intoto.json", approval.principal);
        let statement = Statement { plan, predicate: approval };
        self.write_approval_file(&name, &seal(&statement.to_bytes().unwrap(), key).unwrap());
    }

    /// Writes raw bytes to the approvals folder.
    pub(crate) fn write_approval_file(&self, name: &str, bytes: &[u8]) {
        let folder = self.plan_file("approvals");
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join(name), bytes).unwrap();
    }

    /// Captures the project, plans and ledger for comparison. Ignores released locks and empty lock
    /// files.
    pub(crate) fn snapshot(&self) -> Snapshot {
        let mut all = Snapshot::new();
        walk(&self.root, "", &mut all);
        all.retain(|name, bytes| {
            let says_nothing = (name.starts_with("state/ledgers/") && name.contains("/hold"))
                || name.ends_with("write.hold")
                || (name.contains("/lock/") && String::from_utf8_lossy(bytes).contains("null"));
            !says_nothing
        });
        all
    }

    /// The manifests alone.
    pub(crate) fn manifests(&self) -> Snapshot {
        let mut all = Snapshot::new();
        walk(&self.file("manifests"), "", &mut all);
        all
    }

    /// Runs an apply that must fail with this code and message, and change nothing.
    #[track_caller]
    pub(crate) fn assert_apply_refused(&self, code: Code, what: &str) {
        let before = self.snapshot();
        let said = self.apply();
        said.assert_message(code, what);
        assert!(self.snapshot() == before, "something changed: {}", said.err);
    }
}

/// The folder of the only ledger in a state folder: its name has a random part.
pub(crate) fn only_ledger(state: &Path) -> PathBuf {
    let folders = std::fs::read_dir(state.join("ledgers")).unwrap();
    let folders: Vec<PathBuf> = folders.map(|entry| entry.unwrap().path()).collect();
    let [only] = folders.as_slice() else { panic!("{folders:?}") };
    only.clone()
}

/// The key of a person.
pub(crate) fn key_of(person: &str) -> SecretKey {
    let found = PEOPLE.iter().find(|(name, _)| *name == person).unwrap();
    secret(found.1)
}

/// Every file beneath a folder, by its path; folders by their path and a slash.
pub(crate) fn walk(folder: &Path, prefix: &str, all: &mut Snapshot) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        let name = format!("{prefix}{}", entry.file_name().into_string().unwrap());
        let kind = entry.file_type().unwrap();
        if kind.is_symlink() {
            let to = std::fs::read_link(entry.path()).unwrap();
            all.insert(name, to.into_os_string().into_encoded_bytes());
        } else if kind.is_dir() {
            walk(&entry.path(), &format!("{name}/"), all);
        } else {
            all.insert(name, std::fs::read(entry.path()).unwrap());
        }
    }
}

/// Copies the contents of a folder, with their permissions.
pub(crate) fn copy(from: &Path, to: &Path) {
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            std::fs::create_dir(&to).unwrap();
            copy(&entry.path(), &to);
            std::fs::set_permissions(&to, entry.metadata().unwrap().permissions()).unwrap();
        } else {
            std::fs::copy(entry.path(), &to).unwrap();
        }
    }
}
