//! Facts about what has changed: the latest commits and receipts of a target.

use std::collections::BTreeSet;
use std::time::Duration;

use countersign_core::document::ids::Label;

use countersign_project::git::Repository;

use countersign_target::evidence::{Fact, FactSet, Source, Topic};

use super::project_files::directories_of;
use crate::Session;
use crate::ledger::open::git_environment;
use crate::ledger::selection::LedgerSelection;
use crate::log::log;

const MAX_COMMITS: usize = 15;
const MAX_RECEIPTS: usize = 10;
const GIT_TIMEOUT: Duration = Duration::from_secs(30);

/// After one of these words, a sentence may quote a secret without `=` or `:`.
const WORDS_FOR_SECRETS: [&str; 6] =
    ["credentials", "key", "passphrase", "password", "secret", "token"];

/// Adds the latest commits that touched the target's files, or the project if it names none.
pub(super) fn gather_commits(
    sources: &BTreeSet<String>,
    session: &mut Session<'_>,
    gathered: &mut FactSet,
) {
    let Ok(project) = session.project() else { return };
    let repository = Repository::open(&project, git_environment(GIT_TIMEOUT, session));
    // A project outside a repository has no commits.
    let Ok(repository) = repository else { return };
    match repository.last_commits(&directories_of(sources), MAX_COMMITS) {
        Ok(commits) => {
            gathered.facts.extend(commits.into_iter().enumerate().map(|(at, commit)| {
                let line = format!("of {}", commit.at);
                let id = format!("commit/{}", commit.id);
                let fact = Fact::new(Topic::Changed, Source::Changes, id, line);
                let (weight, details) = (
                    if at < 3 { 3 } else { 1 },
                    vec![hide_quoted_secrets(&commit.subject), commit.files.join(", ")],
                );
                Fact { weight, details, is_quoted: true, ..fact }
            }))
        }
        Err(error) => gathered.record_failure("commits", error.to_string()),
    }
}

/// Adds the target's latest receipts.
pub(super) fn gather_receipts(
    (environment, target): &(Label, Label),
    session: &mut Session<'_>,
    gathered: &mut FactSet,
) {
    let whose = LedgerSelection::of(environment, target);
    let found = match log(None, &whose, session) {
        Ok(found) => found,
        Err(error) => return gathered.record_failure("receipts", error.message()),
    };
    let of_target = found.receipts.iter().filter(|one| {
        let receipt = &one.receipt.statement.predicate;
        receipt.environment == *environment && receipt.target == *target
    });
    for (at, one) in of_target.rev().take(MAX_RECEIPTS).enumerate() {
        let receipt = &one.receipt.statement.predicate;
        let plan = one.receipt.statement.plan.to_string();
        let short = plan.get(..12).unwrap_or(&plan);
        let (end, outcome) = (receipt.finished_at, receipt.outcome.as_str());
        let line = format!("{end}: plan {short} was {outcome} by {}", receipt.principal);
        let fact = Fact::new(Topic::Changed, Source::Changes, format!("receipt/{short}"), line);
        let items = receipt.items.iter().take(20).map(|item| {
            let because = if item.because.is_empty() { "" } else { ": " };
            format!("{}{because}{}", item.item, item.because)
        });
        let (weight, details) = (if at < 2 { 4 } else { 1 }, items.collect());
        gathered.facts.push(Fact { weight, details, is_quoted: true, ..fact });
    }
}

/// `Set the password to <hidden>`. The masker finds only assignments and values that it knows.
fn hide_quoted_secrets(subject: &str) -> String {
    let mut is_about_secret = false;
    let mut words = Vec::new();
    for word in subject.split(' ') {
        let letters = word.chars().filter(char::is_ascii_alphabetic).count();
        let may_be_secret = letters >= 4 && word.contains(|letter: char| letter.is_ascii_digit());
        words.push(if is_about_secret && may_be_secret { "<hidden>" } else { word });
        is_about_secret |=
            WORDS_FOR_SECRETS.contains(&word.to_lowercase().trim_end_matches([':', ',']));
    }
    words.join(" ")
}
