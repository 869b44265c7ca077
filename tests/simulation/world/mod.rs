//! Plays a story with the real commands, and stops at the first broken promise.

mod authors;
mod jobs;
mod judges;
mod limits;
mod merges;
mod recovery;
mod reviews;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::os::unix::fs::symlink;
use std::panic::{AssertUnwindSafe, catch_unwind};

use countersign_project::subprocess::find_in_path;

use crate::account::{Account, Change, Decision, Finding, HOUR, Signer};
use crate::computer::{Clock, Computer, Output};
use crate::host::{Commit, Host};
use crate::promise::{Promise, Violation};
use crate::settings::{Environment, Setting, Values, Workload};
use crate::story::{Event, Method, Mishap, Number, Person, Setup, Story, Variant};
use crate::support::git::git;
use crate::support::programs::installed;
use crate::target::Target;

/// What came of a story.
pub(crate) struct Outcome {
    /// The story without the events that were skipped or not reached.
    pub(crate) happened: Story,
    pub(crate) violation: Option<Violation>,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.happened)?;
        self.violation.iter().try_for_each(|violation| write!(f, "{violation}"))
    }
}

pub(crate) fn play(story: &Story) -> Outcome {
    let mut world = World::new(story.setup.clone());
    let mut events = Vec::new();
    // A panic gets its story too, and does not end a long search.
    let result = catch_unwind(AssertUnwindSafe(|| world.play_all(&story.events, &mut events)));
    let result = result.unwrap_or_else(|panic| {
        let message = panic.downcast_ref::<String>().map(String::as_str);
        let message = message.or(panic.downcast_ref::<&str>().copied()).unwrap_or_default();
        Err(Promise::NothingPanics
            .broken("a command or the simulation has panicked".to_owned(), message))
    });
    Outcome { happened: Story { setup: story.setup.clone(), events }, violation: result.err() }
}

/// Why an event has not been played to its end.
enum Stop {
    Impossible,
    Broken(Violation),
}

impl From<Violation> for Stop {
    fn from(violation: Violation) -> Self {
        Self::Broken(violation)
    }
}

fn only_if(is_possible: bool) -> Result<(), Stop> {
    if is_possible { Ok(()) } else { Err(Stop::Impossible) }
}

#[derive(Default)]
struct PullRequest {
    last_check: Option<reviews::Check>,
    /// Whether somebody has signed or pushed since that check.
    needs_check: bool,
    /// Who has pushed last, if it was not the author.
    pusher: Option<Person>,
    /// Whether a quorum has been asked to sign, and nothing has changed since.
    is_freshly_approved: bool,
    was_rejected: bool,
    signers: Vec<Signer>,
    was_replanned_after_signing: bool,
    /// If it follows advice and brings plans for what main has already, the review of those.
    catch_up_review: Option<String>,
}

/// One push to main: a merged pull request, or a direct push.
struct Landing {
    base: Commit,
    /// Its first parents, the newest first.
    commits: Vec<Commit>,
    change: Change,
    findings: Vec<Finding>,
    /// How it was merged, if that was after a green check.
    green: Option<Method>,
    time: i64,
    /// The ref with its records at the time of the merge.
    records: Option<Commit>,
    /// When the first job that covered it ran to its end.
    recorded_at: Option<i64>,
    /// What its own job has printed last.
    job: Option<Output>,
    /// What the cluster has got on the strength of its approvals.
    written: Vec<(Environment, Setting)>,
}

impl Landing {
    fn last(&self) -> &Commit {
        &self.commits[0]
    }

    fn name(&self) -> String {
        self.change.request.map_or("a direct push".to_owned(), |number| format!("#{number}"))
    }
}

struct World {
    setup: Setup,
    clock: Clock,
    host: Host,
    target: Option<Target>,
    account: Account,
    /// The commit that set Countersign up.
    start: Commit,
    requests: BTreeMap<Number, PullRequest>,
    /// The oldest first.
    landings: Vec<Landing>,
    /// Each edit gets a value that no other has had.
    last_value: u32,
    next_mishap: Option<Mishap>,
    /// The indexes of the landings whose jobs wait for a runner.
    late_jobs: Vec<usize>,
    /// What Countersign has written to the cluster at least once.
    applied: BTreeSet<(Environment, Workload)>,
    /// Whether anything has come between the cluster and main.
    is_target_disturbed: bool,
    /// The first job that has failed although nothing had gone wrong before.
    needless_failure: Option<Violation>,
    published: Commit,
    publisher_output: Output,
    root: tempfile::TempDir,
}

/// Makes the only folder on the `PATH` of a story. A kubectl of the system would be preferred to kustomize,
/// and takes five times as long to start.
fn link_programs(folder: &std::path::Path) {
    std::fs::create_dir(folder).unwrap();
    symlink(installed("env/bin/kustomize"), folder.join("kustomize")).unwrap();
    let environment = Vec::from_iter(std::env::vars_os());
    for name in ["cat", "curl", "git", "ssh-keygen", "wc"] {
        symlink(find_in_path(name, &environment).unwrap(), folder.join(name)).unwrap();
    }
}

impl World {
    fn new(setup: Setup) -> Self {
        let root = tempfile::tempdir().unwrap();
        for name in ["origin.git", "published.git"] {
            git(root.path(), &["init", "--bare", "--template=", name]);
            git(&root.path().join(name), &["config", "receive.autogc", "false"]);
        }
        link_programs(&root.path().join("bin"));
        let clock = Clock::default();
        let target = setup.has(Variant::Cluster).then(|| Target::create(root.path()));
        let alice = Computer::open(root.path(), "alice", &clock)
            .with("KUBECONFIG", root.path().join("kubeconfig"));
        crate::adopt::adopt(&alice, &setup, target.as_ref());
        let host = Host::open(root.path(), &clock);
        let world = Self {
            account: Account::new(setup.clone()),
            start: host.main(),
            published: host.main(),
            publisher_output: Output::default(),
            requests: BTreeMap::new(),
            landings: Vec::new(),
            last_value: 0,
            needless_failure: None,
            next_mishap: None,
            late_jobs: Vec::new(),
            applied: BTreeSet::new(),
            is_target_disturbed: false,
            setup,
            clock,
            host,
            target,
            root,
        };
        world.start_publisher();
        world
    }

    fn play_all(&mut self, events: &[Event], happened: &mut Vec<Event>) -> Result<(), Violation> {
        for &event in events {
            crate::trace(&format!("\n=== {event}"));
            self.clock.advance(60);
            happened.push(event);
            match self.play(event) {
                Ok(()) => {}
                Err(Stop::Impossible) => {
                    crate::trace("That cannot happen.");
                    happened.pop();
                }
                Err(Stop::Broken(violation)) => return Err(violation),
            }
        }
        crate::trace("\n=== the story ends");
        self.finish()
    }

    fn play(&mut self, event: Event) -> Result<(), Stop> {
        match event {
            Event::Open(number, setting) => self.open(number, "main", setting),
            Event::Stack { number, on, setting } => self.stack(number, on, setting),
            Event::Duplicate { number, of } => self.duplicate(number, of),
            Event::Revert { number, of } => self.revert(number, of),
            Event::Edit(number, setting) => self.edit(number, setting),
            Event::Rebase(number) => self.rebase(number),
            Event::MergeMainIn(number) => self.merge_main_in(number),
            Event::Approve(number, person) => self.review(number, person, Decision::Approval),
            Event::Reject(number, person) => self.review(number, person, Decision::Rejection),
            Event::Emergency(number) => self.review(number, Person::Alice, Decision::Emergency),
            Event::QuorumApproves(number) => self.approve_by_quorum(number),
            Event::Merge(number, method) => self.merge(number, method),
            Event::Queue(first, second) => self.merge_by_queue([first, second]),
            Event::MergePastCheck(number) => self.merge_past_check(number),
            Event::DirectPush(setting) => self.push_directly(setting),
            Event::Replay(number) => self.replay(number),
            Event::UndoPush => self.undo_push(),
            Event::ForcePushBack => self.force_push_back(),
            Event::AutoApprove => self.auto_approve(),
            Event::Expire => Ok(self.let_approvals_expire()?),
            Event::NextJob(mishap) => self.prepare_mishap(mishap),
            Event::LateJobsRun => {
                only_if(!self.late_jobs.is_empty())?;
                Ok(self.run_late_jobs()?)
            }
            Event::RepeatJob(number) => Ok(self.run_job(self.landing_of(number)?)?),
            Event::Restart(workload) => self.restart(workload),
            Event::Drift(workload) => self.drift(workload),
            Event::Publish => {
                only_if(self.setup.has_publisher())?;
                Ok(self.publish()?)
            }
            Event::Audit => Ok(self.audit()?),
        }
    }

    fn let_approvals_expire(&mut self) -> Result<(), Violation> {
        // The publisher is a service, which does not pause for days.
        self.publish()?;
        self.clock.advance(5 * 24 * HOUR);
        self.outdate_checks();
        Ok(())
    }

    /// Lets what is under way come to its end, asks the judges, and then follows their advice.
    fn finish(&mut self) -> Result<(), Violation> {
        self.clock.advance(60);
        self.next_mishap = None;
        self.run_late_jobs()?;
        self.run_scheduled_job()?;
        self.publish()?;
        self.audit()?;
        // The verdict of a judge says more about a fault, so this comes after them.
        self.needless_failure.take().map_or(Ok(()), Err)?;
        self.recover()
    }

    fn computer(&self, user: &str) -> Computer {
        Computer::open(self.root.path(), user, &self.clock)
    }

    /// Only Alice and the pipeline can reach the cluster.
    fn alice(&self) -> Computer {
        self.computer("alice").with("KUBECONFIG", self.root.path().join("kubeconfig"))
    }

    /// A computer that remembers nothing, with a new clone.
    fn new_computer(&self, user: &str) -> Computer {
        let home = self.root.path().join(user);
        if home.exists() {
            std::fs::remove_dir_all(home).unwrap();
        }
        self.computer(user)
    }

    fn main_values(&self) -> Values {
        match self.landings.last() {
            Some(landing) => landing.change.after.clone(),
            None => self.host.values("main"),
        }
    }

    fn request(&mut self, number: Number) -> &mut PullRequest {
        self.requests.entry(number).or_default()
    }

    /// The newest commit of a pull request that is open.
    fn head(&self, number: Number) -> Result<Commit, Stop> {
        self.host.find(&crate::host::branch(number)).ok_or(Stop::Impossible)
    }

    /// The index of the landing of a pull request that is merged.
    fn landing_of(&self, number: Number) -> Result<usize, Stop> {
        let index = self.landings.iter().position(|landing| landing.change.request == Some(number));
        index.ok_or(Stop::Impossible)
    }

    fn outdate_checks(&mut self) {
        for request in self.requests.values_mut() {
            request.needs_check = true;
            request.is_freshly_approved = false;
        }
    }
}
