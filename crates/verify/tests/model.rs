//! Random histories. A small model knows which pull requests are signed, and the verifier must refuse
//! exactly the others.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use countersign_core::document::source_edit::SourceEdit;
use countersign_core::document::statement::{Decision, Purpose};
use countersign_verify::git::Repository;
use countersign_verify::history;

use crate::support::edits::diff;
use crate::support::git::TestRepository;
use crate::support::history::{File, HOUR, History, PROD, SHARED, STAGING};
use crate::support::people::{EVERYBODY, OPERATORS, person};
use crate::support::random::Random;

const HISTORIES: usize = 40;
const EVENTS: usize = 16;
const BOTH: &[&str] = &["prod", "staging"];
const PEOPLE: [&str; 6] = ["alice", "bob", "carol", "dave", "erin", "robot"];

/// What happened to the branch, and what the verifier must say of it.
#[derive(Debug)]
struct Event {
    kind: &'static str,
    commits: Range<usize>,
    is_signed: bool,
}

struct Model {
    random: Random,
    history: History,
    events: Vec<Event>,
    is_erin_enrolled: bool,
    has_terms: bool,
    /// Makes each value and name different from all before.
    serial: usize,
}

impl Model {
    fn count(&self, people: &[&str], role: &str) -> usize {
        let has_role = |person: &str| match role {
            "sre" => {
                ["alice", "bob", "carol"].contains(&person)
                    || (person == "erin" && self.is_erin_enrolled)
            }
            "dev" => ["alice", "dave"].contains(&person),
            "oncall" => ["alice", "bob"].contains(&person),
            _ => panic!("there is no role {role}"),
        };
        people.iter().filter(|person| has_role(person)).count()
    }

    fn passes(&self, environment: &str, people: &[&str], purpose: Purpose) -> bool {
        match (environment, purpose) {
            ("staging", _) => self.count(people, "dev") >= 1,
            (_, Purpose::Emergency) => self.count(people, "oncall") >= 1,
            _ => self.count(people, "sre") >= 2,
        }
    }

    fn some_people(&mut self) -> Vec<&'static str> {
        PEOPLE.into_iter().filter(|_| !self.random.one_in(3)).collect()
    }

    fn name(&mut self) -> String {
        self.serial += 1;
        format!("n{}", self.serial)
    }

    /// Gives a key of a file a new value.
    fn set(&mut self, path: &str, key: &str) -> SourceEdit {
        let line = self.history.text(path).unwrap().lines().find(|line| line.contains(key));
        let old = line.unwrap().to_owned();
        let new = format!("{}{key}{}", old.split(key).next().unwrap(), self.name());
        self.history.replace(path, &old, &new)
    }

    fn end(&mut self, kind: &'static str, is_signed: bool) {
        let start = self.events.last().map_or(1, |event| event.commits.end);
        let end = self.history.commit() + 1;
        self.events.push(Event { kind, commits: start..end, is_signed });
    }

    fn pull_request(&mut self) {
        let is_rebased = self.random.one_in(2);
        let purpose = if self.random.one_in(5) { Purpose::Emergency } else { Purpose::Apply };
        let choices: [&[&str]; 5] =
            [&[PROD], &[STAGING], &[SHARED], &[STAGING, PROD], &[PROD, SHARED]];
        let paths = self.random.pick(&choices);
        let mut edits = Vec::new();
        for path in paths {
            edits.push(self.set(path, "replicas: "));
            if is_rebased {
                self.history.commit();
            }
        }
        let named = if self.random.one_in(6) { &BOTH[self.random.below(2)..][..1] } else { BOTH };
        let people = self.some_people();
        let mut owners: BTreeSet<&str> = BTreeSet::new();
        for path in paths {
            owners.extend(BOTH.iter().filter(|name| *path == SHARED || path.starts_with(**name)));
        }
        let has_quorum = owners.iter().all(|name| named.contains(name))
            && named.iter().all(|name| self.passes(name, &people, purpose));

        let fault = self
            .random
            .pick(&["", "", "", "", "", "", "", "line", "file", "part", "late", "rejected"]);
        match fault {
            "line" => _ = self.set(paths[0], "debug: "),
            "file" => _ = self.history.write(&format!("prod/{}", self.serial), "a\n"),
            "part" => edits.push(diff("prod/backup.yaml", None, Some("a\n"))),
            _ => {}
        }
        let name = self.name();
        let change = self.history.propose(&name, named, &edits);
        if fault == "rejected" {
            // Alice has a role in both environments. Its date puts the rejection after her approval.
            self.history.decide(&change, "alice", Purpose::Apply, |rejection| {
                rejection.decision = Decision::Reject;
                rejection.approved_at = rejection.expires_at;
            });
        }
        for person in people {
            if is_rebased && fault != "late" && purpose == Purpose::Apply {
                self.history.commit();
            }
            self.history.decide(&change, person, purpose, |_| {});
        }
        if fault == "late" {
            self.history.wait(24 * HOUR);
        }
        let kind = match (purpose, is_rebased) {
            (Purpose::Emergency, _) => "emergency",
            (_, true) => "rebase",
            (_, false) => "squash or merge commit",
        };
        self.end(kind, has_quorum && fault.is_empty());
        self.history.commits.last_mut().unwrap().is_merge = !is_rebased && self.random.one_in(2);
    }

    /// Two changes of one file, and perhaps an update by a bot, in one commit.
    fn queue_group(&mut self) {
        let mut is_signed = true;
        for key in ["replicas: ", "memory: "] {
            let edit = self.set(PROD, key);
            let people = self.some_people();
            let name = self.name();
            let change = self.history.propose(&name, &["prod"], &[edit]);
            self.history.approve(&change, &people);
            is_signed &= self.passes("prod", &people, Purpose::Apply);
        }
        if self.random.one_in(2) {
            self.set(PROD, "shop/web:");
            is_signed &= self.has_terms;
        }
        self.end("queue group", is_signed);
    }

    /// Returns whether the rules are still known.
    fn rule_change(&mut self) -> bool {
        let was_enrolled = self.is_erin_enrolled;
        let edit = self.history.edit_trust(|trust| {
            let principals = trust["principals"].as_array_mut().unwrap();
            if was_enrolled {
                principals.pop();
            } else {
                principals.push(person("erin", &["sre"]));
            }
        });
        if self.random.one_in(2) {
            self.history.commit();
        }
        let people = if self.random.one_in(3) { self.some_people() } else { EVERYBODY.to_vec() };
        let is_signed = people.contains(&"carol")
            && self.count(&people, "sre") >= 3
            && self.count(&people, "dev") >= 2;
        let name = self.name();
        let change = self.history.propose(&name, BOTH, &[edit]);
        self.history.approve(&change, &people);
        self.end("rule change", is_signed);
        self.is_erin_enrolled = !was_enrolled;
        is_signed
    }

    fn new_terms(&mut self) {
        self.history.remove_all("standing-approvals/");
        let terms = self.history.propose_terms(|_| {});
        self.has_terms = !self.random.one_in(4);
        self.history.approve(&terms, if self.has_terms { EVERYBODY } else { OPERATORS });
        self.end("records", true);
        // Terms count for a group of commits only from the next merge on.
        self.signed_squash();
    }

    fn update_by_bot(&mut self) {
        let path = self.random.pick(&[PROD, PROD, PROD, SHARED]);
        self.set(path, "shop/web:");
        self.end("standing", self.has_terms && path == PROD);
    }

    /// Returns its records.
    fn signed_squash(&mut self) -> Vec<(String, File)> {
        let edit = self.set(PROD, "paused: ");
        self.merge_signed(edit)
    }

    fn merge_signed(&mut self, edit: SourceEdit) -> Vec<(String, File)> {
        let name = self.name();
        let change = self.history.propose(&name, &["prod"], &[edit]);
        self.history.approve(&change, OPERATORS);
        self.end("squash or merge commit", true);
        self.history.clone().remove_all(&change.directory)
    }

    fn replay(&mut self) {
        let before = self.history.text(PROD).unwrap().to_owned();
        let records = self.signed_squash();
        let after = self.history.text(PROD).unwrap().to_owned();
        let revert = self.history.write(PROD, &before);
        self.merge_signed(revert);
        self.delete_records();
        self.history.write(PROD, &after);
        let directory = self.random.pick(&["plans/", "plans/copy-"]);
        for (path, file) in records {
            self.history.put(&path.replace("plans/", directory), Some(file));
        }
        self.end("replay", false);
    }

    fn delete_records(&mut self) {
        self.history.remove_all("plans/");
        self.history.write("README.md", &self.serial.to_string());
        self.end("records", true);
    }

    fn push(&mut self) {
        let before = self.history.text(STAGING).unwrap().to_owned();
        let edit = self.set(STAGING, "memory: ");
        self.end("push", false);
        match self.random.below(3) {
            0 => {}
            1 => {
                self.history.write(STAGING, &before);
                self.end("revert", false);
                // A rebased pull request could take both for its own commits.
                self.signed_squash();
            }
            _ => {
                self.signed_squash();
                let name = self.name();
                let change = self.history.propose(&name, &["staging"], &[edit]);
                self.history.approve(&change, EVERYBODY);
                self.end("late signature", true);
            }
        }
    }

    fn generate(seed: usize) -> Self {
        let mut model = Self {
            random: Random::new(seed),
            history: History::new(),
            events: Vec::new(),
            is_erin_enrolled: false,
            has_terms: false,
            serial: 0,
        };
        while model.events.len() < EVENTS {
            match model.random.below(16) {
                0 | 1 => model.queue_group(),
                2 if !model.rule_change() => break,
                2 => {}
                3 | 4 => model.new_terms(),
                5 | 6 => model.update_by_bot(),
                7 => model.replay(),
                8 => model.delete_records(),
                9 => model.push(),
                _ => model.pull_request(),
            }
        }
        model
    }

    /// The commits that the verifier refuses and its report, if it begins after some events.
    fn refused_after(
        &self,
        repository: &TestRepository,
        skipped: usize,
    ) -> (BTreeSet<usize>, String) {
        let pinned = &repository.ids[self.events[skipped].commits.start - 1];
        let range = history::Range {
            pinned,
            tip: "HEAD",
            pull_request: None,
            prefix: "",
            now: self.history.now,
        };
        let report =
            history::verify(&mut Repository::open(repository.path()).unwrap(), range).unwrap();
        assert_eq!(
            report.passed,
            self.events[skipped..].iter().all(|event| event.is_signed),
            "{report}"
        );
        let refused = report.merges.iter().filter(|merge| !merge.unsigned.is_empty());
        (refused.map(|merge| repository.number(&merge.commit)).collect(), report.to_string())
    }
}

#[test]
fn no_unsigned_change_passes_and_every_signed_one_does() {
    let mut seen: BTreeMap<(&str, bool), usize> = BTreeMap::new();
    for seed in 0..HISTORIES {
        let mut model = Model::generate(seed);
        let repository = TestRepository::of(&model.history.commits);
        for skipped in [0, model.random.below(model.events.len())] {
            let (refused, report) = model.refused_after(&repository, skipped);
            for event in &model.events[skipped..] {
                let passes = refused.range(event.commits.clone()).next().is_none();
                assert_eq!(passes, event.is_signed, "seed {seed}: {event:?}, {report}");
            }
        }
        for event in &model.events {
            *seen.entry((event.kind, event.is_signed)).or_default() += 1;
        }
    }
    // Six kinds of events have both results, and five have one.
    assert_eq!(seen.len(), 17, "{seen:#?}");
}
