//! A story is a set-up and what then happens. Its text has one sentence on each line, and can be played again.

use std::collections::BTreeSet;
use std::fmt;

use crate::settings::{Environment, Setting, Workload};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Story {
    pub(crate) setup: Setup,
    pub(crate) events: Vec<Event>,
}

/// How a project differs from the usual one. That has what `init` and `ci setup github` write for two
/// overlays of one base, needs one approval, and is deployed from what the publisher admits.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Setup(pub(crate) BTreeSet<Variant>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Variant {
    Cluster,
    ChainedOverlays,
    TwoApprovers,
    FirstEdition,
    RecordsOnBranch,
    SignFrom,
}

impl Variant {
    pub(crate) const ALL: [Self; 6] = [
        Self::Cluster,
        Self::ChainedOverlays,
        Self::TwoApprovers,
        Self::FirstEdition,
        Self::RecordsOnBranch,
        Self::SignFrom,
    ];

    fn sentence(self) -> &'static str {
        match self {
            Self::Cluster => "given that the pipeline applies to a cluster",
            Self::ChainedOverlays => "given that the overlay of prod builds on that of staging",
            Self::TwoApprovers => "given that prod needs two approvers",
            Self::FirstEdition => "given that the project has edition 1",
            Self::RecordsOnBranch => "given that records are on the branch",
            Self::SignFrom => "given that signatures are needed from the class outage",
        }
    }
}

impl Setup {
    pub(crate) fn has(&self, variant: Variant) -> bool {
        self.0.contains(&variant)
    }

    pub(crate) fn commits_records(&self) -> bool {
        self.has(Variant::RecordsOnBranch) || self.has(Variant::FirstEdition)
    }

    /// `publish` refuses edition 1 and `sign-from`.
    pub(crate) fn has_publisher(&self) -> bool {
        !(self.has(Variant::Cluster)
            || self.has(Variant::FirstEdition)
            || self.has(Variant::SignFrom))
    }

    /// The environments that must sign an edit of a setting.
    pub(crate) fn reach(&self, setting: Setting) -> &'static [Environment] {
        match setting.workload() {
            Some(Workload::Prod) => &[Environment::Prod],
            Some(Workload::Staging) if !self.has(Variant::ChainedOverlays) => {
                &[Environment::Staging]
            }
            // Edition 1 signs only what is rendered.
            None if setting == Setting::Notes || self.has(Variant::FirstEdition) => &[],
            None if setting == Setting::Quorum => &[Environment::Prod],
            _ => &Environment::ALL,
        }
    }
}

/// Alice writes every pull request, administers the Git host and is on call. Dave may approve only for
/// staging, and the others for both environments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Person {
    Alice,
    Bob,
    Carol,
    Dave,
}

impl Person {
    pub(crate) const ALL: [Self; 4] = [Self::Alice, Self::Bob, Self::Carol, Self::Dave];
}

impl fmt::Display for Person {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    MergeCommit,
    Squash,
    Rebase,
    FastForward,
}

impl Method {
    pub(crate) const ALL: [Self; 4] =
        [Self::MergeCommit, Self::Squash, Self::Rebase, Self::FastForward];
}

/// What goes wrong with the job `merged`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mishap {
    Late,
    Cancelled,
    Killed { after_push: u32 },
    TargetFails { at_write: u32 },
}

/// The number of a pull request.
pub(crate) type Number = u32;

/// An event that cannot happen, such as the merge of a pull request with a red check, is skipped. So every
/// part of a story is a story too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Open(Number, Setting),
    Stack { number: Number, on: Number, setting: Setting },
    Duplicate { number: Number, of: Number },
    Revert { number: Number, of: Number },
    Edit(Number, Setting),
    Rebase(Number),
    MergeMainIn(Number),
    Approve(Number, Person),
    QuorumApproves(Number),
    Reject(Number, Person),
    Emergency(Number),
    Merge(Number, Method),
    Queue(Number, Number),
    MergePastCheck(Number),
    DirectPush(Setting),
    Replay(Number),
    UndoPush,
    ForcePushBack,
    AutoApprove,
    Expire,
    NextJob(Mishap),
    LateJobsRun,
    RepeatJob(Number),
    Restart(Workload),
    Drift(Workload),
    Publish,
    Audit,
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Open(number, setting) => {
                write!(f, "alice opens #{number}, which changes {setting}")
            }
            Self::Stack { number, on, setting } => {
                write!(f, "alice stacks #{number} on #{on}, and changes {setting}")
            }
            Self::Duplicate { number, of } => {
                write!(f, "alice opens #{number} with the same diff as #{of}")
            }
            Self::Revert { number, of } => write!(f, "alice opens #{number}, which reverts #{of}"),
            Self::Edit(number, setting) => {
                write!(f, "alice adds a commit to #{number}, which changes {setting}")
            }
            Self::Rebase(number) => write!(f, "alice rebases #{number}"),
            Self::MergeMainIn(number) => write!(f, "alice merges main into #{number}"),
            Self::Approve(number, person) => write!(f, "{person} approves #{number}"),
            Self::QuorumApproves(number) => write!(f, "the quorum approves #{number}"),
            Self::Reject(number, person) => write!(f, "{person} rejects #{number}"),
            Self::Emergency(number) => write!(f, "alice signs #{number} in an emergency"),
            Self::Merge(number, Method::MergeCommit) => write!(f, "#{number} is merged"),
            Self::Merge(number, Method::Squash) => write!(f, "#{number} is squashed"),
            Self::Merge(number, Method::Rebase) => write!(f, "#{number} is rebase-merged"),
            Self::Merge(number, Method::FastForward) => write!(f, "#{number} is fast-forwarded"),
            Self::Queue(first, second) => write!(f, "a queue merges #{first} and #{second}"),
            Self::MergePastCheck(number) => write!(f, "alice merges #{number} past the check"),
            Self::DirectPush(setting) => write!(f, "alice pushes a change of {setting} to main"),
            Self::Replay(number) => write!(
                f,
                "alice pushes the diff of #{number} to main again, with its old signatures"
            ),
            Self::UndoPush => f.write_str("alice pushes a revert of the last push to main"),
            Self::ForcePushBack => f.write_str("alice resets main to what is published"),
            Self::AutoApprove => f.write_str("the team auto-approves new images in prod"),
            Self::Expire => f.write_str("five days pass"),
            Self::NextJob(Mishap::Late) => f.write_str("the next job will be late"),
            Self::NextJob(Mishap::Cancelled) => f.write_str("the next job will be cancelled"),
            Self::NextJob(Mishap::Killed { after_push }) => {
                write!(f, "the next job will be killed after its push {after_push}")
            }
            Self::NextJob(Mishap::TargetFails { at_write }) => {
                write!(f, "the cluster will fail the next job from its write {at_write}")
            }
            Self::LateJobsRun => f.write_str("the late jobs run"),
            Self::RepeatJob(number) => write!(f, "the job of #{number} runs again"),
            Self::Restart(workload) => write!(f, "somebody restarts {}", workload.name()),
            Self::Drift(workload) => write!(f, "somebody edits {} in the cluster", workload.name()),
            Self::Publish => f.write_str("the publisher runs"),
            Self::Audit => f.write_str("the audit and the verifier run"),
        }
    }
}

impl Event {
    /// Every event whose sentence has no other numbers than these, in this order.
    pub(crate) fn all(number: u32, other: u32) -> Vec<Self> {
        let mut events = vec![
            Self::Open(number, Setting::Quorum),
            Self::Open(number, Setting::Key),
            Self::Duplicate { number, of: other },
            Self::Revert { number, of: other },
            Self::Rebase(number),
            Self::MergeMainIn(number),
            Self::QuorumApproves(number),
            Self::Emergency(number),
            Self::Queue(number, other),
            Self::MergePastCheck(number),
            Self::Replay(number),
            Self::UndoPush,
            Self::ForcePushBack,
            Self::AutoApprove,
            Self::Expire,
            Self::NextJob(Mishap::Late),
            Self::NextJob(Mishap::Cancelled),
            Self::NextJob(Mishap::Killed { after_push: number }),
            Self::NextJob(Mishap::TargetFails { at_write: number }),
            Self::LateJobsRun,
            Self::RepeatJob(number),
            Self::Publish,
            Self::Audit,
        ];
        for setting in Setting::EDITABLE {
            events.push(Self::Open(number, setting));
            events.push(Self::Stack { number, on: other, setting });
            events.push(Self::Edit(number, setting));
            events.push(Self::DirectPush(setting));
        }
        events.extend(Person::ALL.map(|person| Self::Approve(number, person)));
        events.extend(Person::ALL.map(|person| Self::Reject(number, person)));
        events.extend(Method::ALL.map(|method| Self::Merge(number, method)));
        events.extend(Workload::ALL.map(Self::Restart));
        events.extend(Workload::ALL.map(Self::Drift));
        events
    }

    /// Finds the event by its sentence, so that the wording stands in one place.
    fn parse(sentence: &str) -> Option<Self> {
        let mut numbers =
            sentence.split(|letter: char| !letter.is_ascii_digit()).flat_map(str::parse);
        let candidates = Self::all(numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
        candidates.into_iter().find(|event| event.to_string() == sentence)
    }

    /// What sets an event apart, without the people, files and numbers in it.
    pub(crate) fn kind(self) -> String {
        let detailed = match self {
            Self::Open(_, setting) if setting.is_rule() => format!("New{setting:?}"),
            Self::Merge(_, method) => format!("MergeBy{method:?}"),
            Self::NextJob(mishap) => format!("Job{mishap:?}"),
            _ => format!("{self:?}"),
        };
        detailed.chars().take_while(char::is_ascii_alphabetic).collect()
    }

    /// The pull requests that it names.
    pub(crate) fn requests(self) -> Vec<Number> {
        let sentence = self.to_string();
        sentence.split([' ', ',']).filter_map(|word| word.strip_prefix('#')?.parse().ok()).collect()
    }
}

impl Story {
    /// Reads the sentences of a story. Lines that begin with `//` are comments.
    pub(crate) fn parse(text: &str) -> Self {
        let mut story = Self::default();
        for line in
            text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with("//"))
        {
            if let Some(variant) =
                Variant::ALL.into_iter().find(|variant| variant.sentence() == line)
            {
                story.setup.0.insert(variant);
            } else {
                let event = Event::parse(line);
                story
                    .events
                    .push(event.unwrap_or_else(|| panic!("story.rs has no sentence {line:?}")));
            }
        }
        story
    }
}

impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.setup.0.iter().try_for_each(|variant| writeln!(f, "{}", variant.sentence()))?;
        self.events.iter().try_for_each(|event| writeln!(f, "{event}"))
    }
}

#[test]
fn a_printed_story_reads_back() {
    for story in (0..300).map(crate::generate::story) {
        assert_eq!(Story::parse(&story.to_string()), story);
    }
}
