//! Runs `diff --history`, and prints what it has found.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use countersign_commands::diff::{Checkout, CommitVerdict, History, Rules, judge_history};
use countersign_commands::session::masker;
use countersign_core::document::exit_code::Code;
use countersign_project::custody::masked::Masker;
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize::sanitize_prose;
use countersign_terminal::options::OutputFormat;
use countersign_terminal::session::Session;
use serde_json::{Value, json};

use super::report::{list, quote};
use super::{DiffArgs, is_download_wanted, targets};

/// How many commits are named.
const RISKIEST: usize = 10;

/// One thing that the gate can do with a commit.
struct Outcome {
    /// The member in JSON.
    key: &'static str,
    text: &'static str,
    applies: fn(&CommitVerdict) -> bool,
}

const OUTCOMES: [Outcome; 5] = [
    Outcome { key: "denied", text: "would have been denied", applies: |commit| commit.is_denied },
    Outcome {
        key: "alarm",
        text: "had an alarm in their first line, such as OUTAGE or DATA-LOSS",
        applies: CommitVerdict::is_dangerous,
    },
    Outcome {
        key: "needsAcknowledgement",
        text: "would have made approvers acknowledge an outage, a loss of data or an unknown effect",
        applies: |commit| commit.needs_acknowledgement,
    },
    Outcome {
        key: "unknownEffect",
        text: "had an unknown effect",
        applies: |commit| commit.has_unknown_effect,
    },
    Outcome {
        key: "imageTagsOnly",
        text: "would have passed under an auto-approval rule for image tags",
        applies: |commit| commit.is_image_update,
    },
];

impl Outcome {
    fn count(&self, history: &History) -> usize {
        history.commits.iter().filter(|commit| (self.applies)(commit)).count()
    }

    /// Its share of the commits that deploy something, rounded.
    fn percent(&self, history: &History) -> usize {
        let all = history.commits.len();
        (self.count(history) * 100 + all / 2).checked_div(all).unwrap_or_default()
    }
}

pub(super) fn run(
    args: &DiffArgs,
    count: usize,
    mut rules: Rules,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    if matches!(session.options().output, OutputFormat::Html) {
        return Err(WorkflowError::new(Code::Usage, "--history writes no HTML")
            .hint("use text, markdown or json"));
    }
    let checkout = Checkout::open(&session.workflow())?;
    let tip = checkout.resolve(&args.first.clone().unwrap_or_default().to_string_lossy())?;
    let discover = |rules: &mut Rules, session: &mut Session<'_, '_>| match rules.is_project() {
        true => Ok(BTreeSet::new()),
        false => targets::discover_at(&checkout, &tip, rules, &mut session.workflow()),
    };
    let withheld_by_search = discover(&mut rules, session)?;
    rules.confirm_commands(&checkout, None, &mut session.workflow())?;
    let not_deployed = targets::not_deployed_at(&checkout, &tip, &rules)?;
    let waits_for_user = Arc::new(AtomicBool::new(false));
    session.process().catch_signals_unless(&waits_for_user).map_err(WorkflowError::general)?;
    loop {
        let history = judge_history(
            &checkout,
            &tip,
            count,
            &rules,
            &not_deployed,
            targets::rules_for_change,
            &mut session.workflow(),
        )?;
        if history.is_interrupted {
            print(&history, session);
            session.warn("Interrupted, so earlier commits were not examined.");
            return Ok(Code::Interrupted);
        }
        waits_for_user.store(true, Ordering::SeqCst);
        let withheld = &history.withheld_downloads | &withheld_by_search;
        if !is_download_wanted(&history.missing_downloads, &withheld, session)? {
            print(&history, session);
            return Ok(Code::Ok);
        }
        waits_for_user.store(false, Ordering::SeqCst);
        rules.allow_downloads();
        discover(&mut rules, session)?;
    }
}

fn print(history: &History, session: &mut Session<'_, '_>) {
    let masker = masker::for_context(session);
    match session.options().output {
        OutputFormat::Json => session.print_json(&json(history, &masker)),
        OutputFormat::Markdown => session.print(&markdown(history, &masker)),
        OutputFormat::Text | OutputFormat::Html | OutputFormat::Csv => {
            session.print(&text(history, &masker))
        }
    }
    if history.is_cut_short {
        session
            .warn("This shallow clone has no earlier commits; `git fetch --unshallow` gets them.");
    }
    let mut failed =
        history.commits.iter().filter_map(|commit| Some((commit, commit.failure.as_ref()?)));
    if let Some((commit, failure)) = failed.next() {
        let (count, failure) = (failed.count() + 1, masker.mask_message(failure));
        let id = commit.short_id();
        session.warn(&format!("Commits that count as unknown because a part has no review: {count}. In {id}, {failure}"));
    }
    if !history.missing_downloads.is_empty() {
        let sources = list(&history.missing_downloads);
        session.warn(&format!(
            "With `--download`, fewer effects are unknown. Not downloaded from {sources}"
        ));
    }
}

fn headline(history: &History) -> String {
    let History { examined, commits, .. } = history;
    let of_those = if commits.is_empty() { "." } else { ". Of those:" };
    let count = commits.len();
    let what = if commits.iter().any(|commit| commit.changes_only_rules) {
        "what is deployed, or Countersign's configuration"
    } else {
        "what is deployed"
    };
    let Some(latest) = history.latest_not_understood() else {
        return format!("{count} of the last {examined} commits change {what}{of_those}");
    };
    format!(
        "Not understood: {} of the last {examined} commits, whose files no target renders.\n\
         `countersign diff {latest}` shows the latest.\n\n\
         {count} of the others change {what}{of_those}",
        history.not_understood.len()
    )
}

fn denial(commit: &CommitVerdict) -> &'static str {
    if commit.is_denied { " DENIED" } else { "" }
}

fn text(history: &History, masker: &Masker) -> String {
    let clean = |text: &str| sanitize_prose(masker.mask_message(text).as_str());
    let mut text = headline(history) + "\n";
    for outcome in OUTCOMES.iter().filter(|_| !history.commits.is_empty()) {
        let (count, percent) = (outcome.count(history), outcome.percent(history));
        text.push_str(&format!("{count:>6} {percent:>4} %  {}\n", outcome.text));
    }
    let riskiest = history.riskiest(RISKIEST);
    let Some(first) = riskiest.first() else { return text };
    text.push_str("\nSorted by risk:\n");
    for commit in &riskiest {
        let (id, step) = (commit.short_id(), &commit.step);
        text.push_str(&format!("{id}  {}  {}\n", step.day, clean(&step.subject)));
        text.push_str(&format!("    {}{}\n", clean(&commit.lead.sentence), denial(commit)));
    }
    let how =
        format!("`countersign diff {}` shows the whole review of a commit.", first.short_id());
    format!("{text}{}\n{how}\n", unlisted_alarms(history, &riskiest))
}

/// A paragraph with the commits that are denied or have an alarm, and are not among the `listed`.
fn unlisted_alarms(history: &History, listed: &[&CommitVerdict]) -> String {
    let is_listed = |commit: &CommitVerdict| listed.iter().any(|one| one.step.id == commit.step.id);
    let others = history.commits.iter().filter(|commit| commit.is_alarm() && !is_listed(commit));
    match others.count() {
        0 => String::new(),
        count => format!("\nMore with an alarm or a denial: {count}. `--output json` has all.\n"),
    }
}

fn markdown(history: &History, masker: &Masker) -> String {
    let mut text = headline(history) + "\n\n";
    if history.commits.is_empty() {
        return text;
    }
    text.push_str("| commits | share | |\n|--:|--:|---|\n");
    for outcome in &OUTCOMES {
        let (count, percent) = (outcome.count(history), outcome.percent(history));
        text.push_str(&format!("| {count} | {percent} % | {} |\n", outcome.text));
    }
    text.push_str("\nSorted by risk:\n\n");
    let riskiest = history.riskiest(RISKIEST);
    for commit in &riskiest {
        let (id, subject) = (commit.short_id(), quote(&commit.step.subject, masker));
        let sentence = quote(&commit.lead.sentence, masker);
        text.push_str(&format!("1. {id} {subject}  \n   {sentence}{}\n", denial(commit)));
    }
    text + &unlisted_alarms(history, &riskiest)
}

fn json(history: &History, masker: &Masker) -> Value {
    let describe = |commit: &CommitVerdict| {
        let mut members = serde_json::Map::from_iter(
            OUTCOMES
                .iter()
                .map(|outcome| (outcome.key.to_owned(), (outcome.applies)(commit).into())),
        );
        let failure = commit.failure.as_ref().map(|text| masker.mask_message(text).to_string());
        members.extend([
            ("commit".to_owned(), json!(commit.step.id.as_str())),
            ("day".to_owned(), json!(commit.step.day)),
            ("subject".to_owned(), json!(commit.step.subject)),
            ("class".to_owned(), json!(commit.class)),
            ("summary".to_owned(), json!(masker.mask_message(&commit.lead.sentence).as_str())),
            ("error".to_owned(), json!(failure)),
        ]);
        Value::Object(members)
    };
    let counts =
        OUTCOMES.iter().map(|outcome| (outcome.key.to_owned(), outcome.count(history).into()));
    json!({
        "examined": history.examined,
        "deploying": history.commits.len(),
        "notUnderstood": history.not_understood.iter().map(ObjectId::as_str).collect::<Vec<_>>(),
        "counts": serde_json::Map::from_iter(counts),
        "riskiest": history.riskiest(RISKIEST).into_iter().map(describe).collect::<Vec<_>>(),
        "commits": history.commits.iter().map(describe).collect::<Vec<_>>(),
        "notDownloaded": history.missing_downloads,
    })
}
