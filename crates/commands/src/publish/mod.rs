//! Passes the approved part of the protected branch on to a repository that only the publisher writes.
//!
//! A round fetches the branch, notes when it first saw each commit, judges all that is not published
//! (`admitted`), and pushes the newest state that has only admitted changes. Nothing of the repository is
//! checked out or run, and no ledger is read: whoever controls the forge may control that too.
//!
//! The record is written before a push and after it. So a publisher that is killed finds the published
//! repository either as it was, or at a commit that the record knows.

mod admitted;
mod backlog;
mod controllers;
mod hold;
mod judge;
mod own_commits;
mod record;
mod repositories;
pub mod requirements;
mod start;
mod step;
mod surroundings;

use countersign_core::document::exit_code::Code;
use countersign_project::git::{ObjectId, RefName, Remote};
use countersign_project::workflow_error::WorkflowError;
use serde::Serialize;

pub use controllers::find_artifact_sources;
pub use hold::Hold;
pub use own_commits::count_waiting;
pub use start::{Confirmation, StartRequest, start};

use crate::Session;
use backlog::Backlog;
use record::{Publication, Record, RecordStore};
use repositories::Repositories;

/// Where the publisher reads and writes. Its operator says so, and never the repository.
#[derive(Clone, Debug)]
pub struct Route {
    /// The repository that people work in.
    pub from: Remote,
    /// The repository that the controller reads.
    pub to: Remote,
    /// The protected branch, which has the same name in both.
    pub branch: RefName,
}

/// How a round ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// There was nothing to do.
    UpToDate,
    /// The whole branch is published, and was not before.
    Published,
    /// A change is not covered. What came before it is published.
    Held,
}

/// What a round did.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Round {
    /// How it ended.
    pub state: State,
    /// The published commit before the round.
    pub previous: ObjectId,
    /// The published commit.
    pub published: ObjectId,
    /// The tip of the protected branch.
    pub tip: ObjectId,
    /// Why the rest is not published.
    pub hold: Option<Hold>,
}

/// Tells somebody about a hold. Returns whether that worked; if not, the next round tries again.
pub type Alarm<'a> = &'a mut dyn FnMut(&Round, &mut Session<'_>) -> bool;

/// Runs one round. `alarm` is called once for each hold.
///
/// # Errors
/// Another round is running, the record is missing or does not fit the published repository, a
/// repository cannot be reached, or a change cannot be judged. Nothing wrong is published then.
pub fn round(
    route: &Route,
    alarm: Alarm<'_>,
    session: &mut Session<'_>,
) -> Result<Round, WorkflowError> {
    let store = RecordStore::lock(route, session)?;
    let record = store.read()?.ok_or_else(|| store.missing_error(route))?;
    let repositories = Repositories::open(route, store.folder(), &record.project, session)?;
    let previous = record.position.published.clone();
    repositories.ensure_has_published(&previous)?;
    let mut publisher = Publisher { store, record, repositories };

    // An outage of the published repository must not let approvals expire, so it is reported later.
    let settled = publisher.settle(session);
    let tip = publisher.repositories.fetch_source(session)?;
    let has_records = publisher.fetch_records(&tip);
    let is_continued = publisher.note_commits(&tip, session)?;
    let has_backlog = is_continued && !publisher.record.waiting.is_empty();
    let backlog = has_backlog.then(|| publisher.read_backlog(has_records?, session.now()));
    settled?;
    let hold = match backlog {
        Some(backlog) => publisher.publish_admitted(&backlog?, &tip, session)?,
        None if is_continued => None,
        None => Some(Hold::rewritten(&tip, publisher.record.last_kept(), route)),
    };

    let published = publisher.record.position.published.clone();
    let state = match &hold {
        Some(_) => State::Held,
        None if published == previous => State::UpToDate,
        None => State::Published,
    };
    let held_at = hold.as_ref().map(|hold| hold.commit.clone());
    let emergency = hold.as_ref().and_then(|hold| hold.emergency.clone());
    let record = &mut publisher.record;
    // An emergency that begins to wait is news too, behind a hold that people know.
    let is_news = held_at != record.reported_hold || emergency != record.reported_emergency;
    let round = Round { state, previous, published, tip, hold };
    if is_news && (held_at.is_none() || alarm(&round, session)) {
        (record.reported_hold, record.reported_emergency) = (held_at, emergency);
        publisher.store.write(record)?;
    }
    Ok(round)
}

/// A publisher that has the lock of its record.
struct Publisher<'r> {
    store: RecordStore,
    record: Record,
    repositories: Repositories<'r>,
}

impl Publisher<'_> {
    /// Makes the record and the published repository agree.
    fn settle(&mut self, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        let (found, route) = (self.repositories.published_tip()?, self.repositories.route);
        let expected = self.record.position.published.clone();
        if found.as_ref() == Some(&expected) {
            return Ok(());
        }
        let has_landed = |push: &&Publication| Some(&push.position.published) == found.as_ref();
        if let Some(landed) = self.record.pushes.iter().find(has_landed).cloned() {
            self.repositories.ensure_has_published(&landed.position.published)?;
            self.record.finish(landed);
            return self.store.write(&self.record);
        }
        if let Some(found) = &found
            && !self.repositories.is_ancestor(found, &expected)?
        {
            let (to, branch) = (&route.to, route.branch.short());
            let message =
                format!("{branch} of {to} is at {found}, which this publisher did not put there");
            return Err(WorkflowError::new(Code::LedgerUnusable, message)
                .because(format!("its record ends at {expected}"))
                .hint(format!("if somebody else has pushed, take their access away and reset the branch to {expected}"))
                .hint("if the record is an old copy, check that commit and run `countersign publish --start COMMIT`"));
        }
        session
            .warn(&format!("{} has lost what was published; pushing {expected} again.", route.to));
        self.repositories.push(found, &expected)
    }

    /// Records when each waiting commit was first seen. Returns `false` if `tip` lacks a commit that
    /// has taken effect.
    fn note_commits(
        &mut self,
        tip: &ObjectId,
        session: &Session<'_>,
    ) -> Result<bool, WorkflowError> {
        if !self.repositories.is_ancestor(self.record.last_kept(), tip)? {
            return Ok(false);
        }
        let mut commits = self.line_through([tip], tip)?;
        // A fast-forward can move commits off the first parents. The publisher need not guess about those
        // at which it has seen the branch.
        if self.record.witnessed_commits().any(|commit| !commits.contains(commit)) {
            commits = self.line_through(self.record.witnessed_commits().chain([tip]), tip)?;
        }
        if self.record.set_waiting(commits, session.now()) {
            self.store.write(&self.record)?;
        }
        Ok(true)
    }

    /// The commits after the published one that lead through each of the `stops` which `tip` still has.
    fn line_through<'c>(
        &'c self,
        stops: impl IntoIterator<Item = &'c ObjectId>,
        tip: &ObjectId,
    ) -> Result<Vec<ObjectId>, WorkflowError> {
        let mut from = &self.record.position.source;
        let mut commits = Vec::new();
        for stop in stops {
            if stop == tip || self.repositories.is_ancestor(stop, tip)? {
                let line = crate::history::line_after(&self.repositories.tree, Some(from), stop)?;
                commits.extend(line.into_iter().map(|commit| commit.id));
                from = stop;
            }
        }
        Ok(commits)
    }

    /// Publishes until nothing more is admitted. An emergency is judged on top of what is published, so
    /// it takes a walk of its own.
    fn publish_admitted(
        &mut self,
        backlog: &Backlog,
        tip: &ObjectId,
        session: &mut Session<'_>,
    ) -> Result<Option<Hold>, WorkflowError> {
        while !self.record.waiting.is_empty() {
            let walked =
                admitted::judge_waiting(&self.record, backlog, &self.repositories, tip, session)?;
            if !walked.rule_changes.is_empty() {
                walked.rule_changes.into_iter().for_each(|change| self.record.accept_rules(change));
                self.store.write(&self.record)?;
            }
            match walked.end {
                admitted::End::Publish(publication) => self.publish(publication)?,
                admitted::End::Hold(hold) => return Ok(Some(hold)),
                admitted::End::Fault(error) => return Err(error),
            }
        }
        Ok(None)
    }

    fn publish(&mut self, publication: Publication) -> Result<(), WorkflowError> {
        self.record.begin(&publication);
        self.store.write(&self.record)?;
        let expected = Some(self.record.position.published.clone());
        self.repositories.push(expected, &publication.position.published)?;
        self.record.finish(publication);
        self.store.write(&self.record)
    }
}
