//! Invents a story from a seed, without running anything.
//!
//! Events that are drawn one by one would seldom get a pull request merged. So each pull request gets a
//! plausible life, and chance decides on its detours, on how the lives overlap, and on what disturbs them.

use crate::settings::{Setting, Workload};
use crate::story::{Event, Method, Mishap, Number, Person, Setup, Story, Variant};
use crate::support::random::Random;

pub(crate) fn story(seed: u64) -> Story {
    // Neighbouring seeds would begin with related numbers.
    let mut random = Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29));
    let setup = setup(&mut random);
    let mut generator = Generator {
        usual_method: random.pick(&Method::ALL),
        busy_workload: random.pick(&Workload::ALL),
        last_number: 0,
        setup,
        random,
    };
    let mut events = Vec::new();
    if generator.setup.has(Variant::ChainedOverlays) {
        generator.busy_workload = Workload::Staging;
    } else if generator.random.one_in(2) {
        events.push(Event::AutoApprove);
        // A team writes such a rule for what it changes most.
        generator.busy_workload = Workload::Prod;
    }
    while generator.last_number < 2 || generator.random.one_in(10) {
        events.extend(generator.episode());
    }
    while generator.random.one_in(3) {
        let place = 1 + generator.random.below(events.len());
        events.splice(place..place, generator.disturbance());
    }
    Story { setup: generator.setup, events }
}

fn setup(random: &mut Random) -> Setup {
    let mut setup = Setup::default();
    for variant in [Variant::Cluster, Variant::ChainedOverlays, Variant::TwoApprovers] {
        if random.one_in(3) {
            setup.0.insert(variant);
        }
    }
    if random.one_in(4) {
        setup.0.insert(random.pick(&[
            Variant::FirstEdition,
            Variant::RecordsOnBranch,
            Variant::SignFrom,
        ]));
    }
    setup
}

struct Generator {
    random: Random,
    setup: Setup,
    usual_method: Method,
    /// Most edits go here, so that they meet.
    busy_workload: Workload,
    last_number: Number,
}

impl Generator {
    /// One pull request, or two that have to do with each other.
    fn episode(&mut self) -> Vec<Event> {
        let first = self.next_number();
        let mut events = vec![Event::Open(first, self.setting())];
        events.extend(self.review(first));
        let rest = match self.random.below(8) {
            0 => self.merge(first),
            1 => {
                let number = self.next_number();
                let opening = Event::Stack { number, on: first, setting: self.setting() };
                self.beside(first, opening)
            }
            2 => {
                let opening = Event::Duplicate { number: self.next_number(), of: first };
                self.beside(first, opening)
            }
            3 => {
                let rule = self.random.pick(&[Setting::Key, Setting::Quorum]);
                let opening = Event::Open(self.next_number(), rule);
                self.beside(first, opening)
            }
            4 | 5 => {
                let opening = Event::Open(self.next_number(), self.setting());
                self.beside(first, opening)
            }
            _ => self.merge_and_revert(first),
        };
        events.extend(rest);
        events
    }

    /// Opens the newest pull request while `first` is open, and merges both in some order.
    fn beside(&mut self, first: Number, opening: Event) -> Vec<Event> {
        let second = self.last_number;
        let mut events = vec![opening];
        if matches!(opening, Event::Duplicate { .. }) {
            // Somebody approves it before the mistake is noticed.
            events.push(Event::Approve(second, self.random.pick(&[Person::Bob, Person::Dave])));
        } else {
            events.extend(self.review(second));
        }
        if self.random.one_in(4) {
            // The second attempt happens only if the first has failed.
            let queue = Event::Queue(first, second);
            events.extend([
                queue,
                Event::QuorumApproves(first),
                Event::QuorumApproves(second),
                queue,
            ]);
            return events;
        }
        let [earlier, later] =
            self.random.pick(&[[first, second], [first, second], [second, first]]);
        events.extend(self.merge(earlier));
        if !self.random.one_in(4) {
            events.push(self.random.pick(&[Event::Rebase(later), Event::MergeMainIn(later)]));
        }
        if self.random.one_in(2) {
            events.push(Event::QuorumApproves(later));
        }
        events.extend(self.merge(later));
        events
    }

    fn merge_and_revert(&mut self, first: Number) -> Vec<Event> {
        let number = self.next_number();
        let mut events = self.merge(first);
        events.extend([Event::Revert { number, of: first }, Event::QuorumApproves(number)]);
        events.extend(self.merge(number));
        events.push(self.random.pick(&[Event::Replay(first), Event::RepeatJob(first)]));
        events
    }

    /// What happens to a pull request until somebody wants to merge it.
    fn review(&mut self, number: Number) -> Vec<Event> {
        let mut events = Vec::new();
        if self.random.one_in(3) {
            events.push(Event::Edit(number, self.setting()));
        }
        events.push(match self.random.below(12) {
            0 => Event::Emergency(number),
            1 | 2 => Event::Approve(number, Person::Dave),
            3 | 4 => Event::Approve(number, self.random.pick(&Person::ALL)),
            _ => Event::QuorumApproves(number),
        });
        if self.random.one_in(5) {
            let rejection = Event::Reject(number, self.random.pick(&[Person::Bob, Person::Carol]));
            let edit = Event::Edit(number, self.setting());
            events.push(self.random.pick(&[rejection, edit]));
            if self.random.one_in(2) {
                events.push(Event::QuorumApproves(number));
            }
        }
        events
    }

    fn merge(&mut self, number: Number) -> Vec<Event> {
        let mut events = Vec::new();
        if self.setup.has(Variant::Cluster) && self.random.one_in(4) {
            events.push(Event::NextJob(Mishap::TargetFails {
                at_write: self.random.pick(&[1, 1, 2]),
            }));
        } else if self.random.one_in(5) {
            let killed = Mishap::Killed { after_push: self.random.pick(&[1, 2, 3, 4, 5]) };
            events.push(Event::NextJob(self.random.pick(&[
                Mishap::Late,
                Mishap::Cancelled,
                killed,
            ])));
        }
        let method =
            if self.random.one_in(4) { self.random.pick(&Method::ALL) } else { self.usual_method };
        events.push(Event::Merge(number, method));
        // These happen only if the check has stopped that merge.
        if self.random.one_in(2) {
            events.push(Event::MergePastCheck(number));
        } else {
            events.extend([Event::QuorumApproves(number), Event::Merge(number, method)]);
        }
        events
    }

    fn disturbance(&mut self) -> Vec<Event> {
        if self.setup.has(Variant::Cluster) && self.random.one_in(2) {
            let workload = self.busy_workload;
            return vec![self.random.pick(&[Event::Restart(workload), Event::Drift(workload)])];
        }
        if self.random.one_in(3) {
            let reaction = self.random.pick(&[Event::UndoPush, Event::ForcePushBack, Event::Audit]);
            return vec![Event::DirectPush(self.setting()), Event::Publish, reaction];
        }
        let repeat = Event::RepeatJob(self.random.pick(&[1, self.last_number]));
        vec![self.random.pick(&[
            Event::Expire,
            Event::LateJobsRun,
            repeat,
            Event::Publish,
            Event::Audit,
        ])]
    }

    fn setting(&mut self) -> Setting {
        match self.random.below(3) {
            0 => Setting::Image(self.busy_workload),
            1 => Setting::Argument(self.busy_workload),
            _ => self.random.pick(&Setting::EDITABLE),
        }
    }

    fn next_number(&mut self) -> Number {
        self.last_number += 1;
        self.last_number
    }
}
