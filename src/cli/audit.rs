//! `countersign audit`

use std::collections::BTreeMap;

use clap::Args;
use countersign_commands::audit::{Audit, AuditRequest, Bound, Kind, Review, Row, audit};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_review::sanitize::sanitize_prose;
use countersign_terminal::options::OutputFormat;
use countersign_terminal::session::Session;
use serde_json::json;

use super::standing::parse_date;

const COLUMNS: [&str; 15] = [
    "time",
    "commit",
    "commits",
    "kind",
    "target",
    "plan",
    "digest",
    "requester",
    "approvers",
    "class",
    "result",
    "reason",
    "review",
    "rebuilt",
    "accepted",
];

/// List every change of the protected branch, and whether it was approved
///
/// Judges each change and each apply by the configuration of its time. Reads the branch and a Git
/// ledger as they were last fetched. Fetches the records of pull requests, if the project keeps
/// them in refs. Fails if a change was not approved, or if the approvals that an emergency needs
/// afterwards are overdue.
///
/// Example: countersign audit --since 2027-01-01 --until 2027-03-31 -o csv
#[derive(Debug, Args)]
pub(super) struct AuditArgs {
    /// The first day (UTC), a time, or the last commit before the period
    #[arg(long, value_name = "DATE|COMMIT")]
    since: Option<String>,
    /// The last day (UTC), a time, or the last commit of the period
    #[arg(long, value_name = "DATE|COMMIT")]
    until: Option<String>,
    /// The protected branch; defaults to that of `origin`
    #[arg(long, value_name = "REV")]
    branch: Option<String>,
    /// Render manifests again, also for commits that have a receipt
    #[arg(long)]
    rebuild: bool,
    /// Judge later changes by the configuration of this commit, although no quorum approved it
    #[arg(long, value_name = "COMMIT")]
    rules_since: Option<String>,
}

/// `day` is what a date without a time adds to its first second.
fn bound(text: &str, day: i64) -> Bound {
    match parse_date(text) {
        Ok(time) => Bound::Time(time.plus_seconds(if text.contains('T') { 0 } else { day })),
        Err(_) => Bound::Commit(text.to_owned()),
    }
}

pub(super) fn run(args: &AuditArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let request = AuditRequest {
        branch: args.branch.clone(),
        since: args.since.as_deref().map(|text| bound(text, 0)),
        until: args.until.as_deref().map(|text| bound(text, 86_400)),
        rebuild: args.rebuild,
        rules_since: args.rules_since.clone(),
    };
    let found = audit(&request, &mut session.workflow())?;
    let passed = !found.rows.iter().any(Row::is_finding);
    if session.json() {
        let Audit { tip, last_commit, rows, not_checked, .. } = &found;
        session.print_json(&json!({
            "passed": passed, "tip": tip.as_str(), "counts": counts(rows), "rows": rows, "notChecked": not_checked,
            "lastCommit": last_commit.as_ref().map(|commit| commit.as_str()),
        }));
    } else if session.options().output == OutputFormat::Csv {
        session.print(&csv(&found.rows));
        session.print_stderr(&summary(&found));
    } else {
        let rows: String = found.rows.iter().map(text).collect();
        session.page(&format!("{rows}\n{}", summary(&found)));
    }
    Ok(if passed { Code::Ok } else { Code::ApprovalRequired })
}

/// The name of a kind in JSON and CSV.
fn key(kind: Kind) -> String {
    json!(kind).as_str().unwrap_or_default().to_owned()
}

/// The name of a kind in text for people.
fn word(kind: Kind) -> String {
    match kind {
        Kind::Standing => "auto-approved".to_owned(),
        Kind::RuleChange => "configuration".to_owned(),
        Kind::Approved | Kind::Unsigned | Kind::Emergency | Kind::Outside | Kind::Uncovered => {
            key(kind)
        }
    }
}

fn counts(rows: &[Row]) -> BTreeMap<Kind, usize> {
    let mut counts = BTreeMap::new();
    rows.iter().for_each(|row| *counts.entry(row.kind).or_default() += 1);
    counts
}

fn names<'l>(people: impl IntoIterator<Item = &'l Label>, separator: &str) -> String {
    people.into_iter().map(Label::as_str).collect::<Vec<_>>().join(separator)
}

fn review(row: &Row) -> String {
    match &row.review {
        None => String::new(),
        Some(Review::Due { by }) => format!("review due by {by}"),
        Some(Review::Overdue { by }) => format!("review OVERDUE since {by}"),
        Some(Review::Done { by, at, reviewers }) => {
            format!(
                "reviewed{} by {} at {at}",
                if at > by { " late" } else { "" },
                names(reviewers, " ")
            )
        }
    }
}

/// `alice bob accepted data_loss for /PersistentVolumeClaim/shop/data`. Untrusted text.
fn accepted(row: &Row) -> String {
    let Some(accepted) = &row.accepted else { return String::new() };
    let denials: Vec<String> = accepted.denials.iter().map(ToString::to_string).collect();
    format!("{} accepted {}", names(&accepted.by, " "), denials.join(", "))
}

fn text(row: &Row) -> String {
    let kind = if row.is_finding() { word(row.kind).to_uppercase() } else { word(row.kind) };
    let mut parts = vec![row.result.to_owned()];
    parts.extend(row.digest.map(|digest| match row.plan.as_str() {
        "" => format!("{}: plan {digest}", row.target),
        name => format!("{}: {}", row.target, Untrusted::name(name)),
    }));
    parts.extend(row.class.map(|class| format!("class {class}")));
    parts.extend(
        (!row.requester.is_empty()).then(|| format!("by {}", Untrusted::value(&row.requester))),
    );
    parts.extend(
        (!row.approvers.is_empty())
            .then(|| format!("approved by {}", names(&row.approvers, " and "))),
    );
    parts.extend((row.commits > 1).then(|| format!("{} commits as one", row.commits)));
    parts.extend((!row.rebuilt).then(|| "not rendered again".to_owned()));
    parts.extend(row.review.is_some().then(|| review(row)));
    let commit = if row.commit.is_empty() { "no commit" } else { &row.commit };
    let mut line = format!("{}  {commit:<12.12}  {kind:<13}  {}\n", row.time, parts.join(", "));
    if row.accepted.is_some() {
        line.push_str(&format!("    {}\n", Untrusted::value(accepted(row))));
    }
    match row.reason.as_str() {
        "" => line,
        reason => format!("{line}    > {}\n", Untrusted::prose(reason)),
    }
}

fn summary(Audit { last_commit, rows, not_checked, has_unread_ledger, .. }: &Audit) -> String {
    let kinds: Vec<String> =
        counts(rows).into_iter().map(|(kind, count)| format!("{count} {}", word(kind))).collect();
    let kinds =
        if kinds.is_empty() { "no change in this period".to_owned() } else { kinds.join(", ") };
    let mut text = match last_commit {
        Some(commit) => format!("Up to commit {commit}: {kinds}.\n"),
        None => format!("Before the first commit: {kinds}.\n"),
    };
    not_checked
        .iter()
        .for_each(|line| text.push_str(&format!("Not checked: {}.\n", sanitize_prose(line))));
    let findings = rows.iter().filter(|row| row.is_finding());
    let (uncovered, overdue): (Vec<&Row>, Vec<&Row>) =
        findings.partition(|row| row.kind == Kind::Uncovered);
    if uncovered.is_empty() && overdue.is_empty() {
        return text + "The audit passes.\n";
    }
    text.push_str(&format!(
        "The audit FAILS. Uncovered changes: {}. Overdue reviews: {}.\n",
        uncovered.len(),
        overdue.len()
    ));
    text.push_str(
        "Hint: run `git fetch` first, so that the branch and the ledger are both up to date\n",
    );
    if !uncovered.is_empty() && *has_unread_ledger {
        text.push_str("Hint: only the ledger shows what passed under an auto-approval rule, so run this where it can be read\n");
    } else if !uncovered.is_empty() {
        text.push_str("Hint: the job `merged` of an uncovered change says whether it can still be approved. Otherwise it stays on record; once it is explained, begin later audits with `--since COMMIT`\n");
    }
    if !overdue.is_empty() {
        text.push_str("Hint: `countersign status` says who can review each emergency, and with which command\n");
    }
    text
}

/// RFC 4180.
fn csv(rows: &[Row]) -> String {
    let line = |row: &Row| {
        let cells: [String; COLUMNS.len()] = [
            row.time.to_string(),
            row.commit.clone(),
            row.commits.to_string(),
            key(row.kind),
            row.target.clone(),
            row.plan.clone(),
            row.digest.map(|digest| digest.to_string()).unwrap_or_default(),
            row.requester.clone(),
            names(&row.approvers, " "),
            row.class.map(|class| class.to_string()).unwrap_or_default(),
            row.result.to_owned(),
            row.reason.clone(),
            review(row),
            row.rebuilt.to_string(),
            accepted(row),
        ];
        cells.map(|text| cell(&text)).join(",") + "\r\n"
    };
    COLUMNS.join(",") + "\r\n" + &rows.iter().map(line).collect::<String>()
}

/// Quotes a cell, and puts `'` before whatever could begin a formula (OWASP, "CSV Injection"). That
/// includes the places where a spreadsheet that expects another separator would begin a cell.
fn cell(text: &str) -> String {
    let (mut cell, mut may_begin) = (String::from('"'), true);
    for letter in sanitize_prose(text).chars() {
        if may_begin && "=+-@＝＋－＠".contains(letter) {
            cell.push('\'');
        }
        cell.extend((letter == '"').then_some('"'));
        cell.push(letter);
        may_begin =
            ",;".contains(letter) || (may_begin && (letter.is_whitespace() || letter == '"'));
    }
    cell + "\""
}

#[cfg(test)]
mod tests {
    use super::cell;

    #[test]
    fn no_cell_is_a_formula() {
        for (text, written) in [
            ("a-b +1", r#""a-b +1""#),
            ("=1+1", r#""'=1+1""#),
            (" @SUM(A1)", r#""'@SUM(A1)""#),
            ("-2", r#""'-2""#),
            ("＝1", "\"'＝1\""),
            (r#"a";=1"#, r#""a"";'=1""#),
            (r#"a,"+1"#, r#""a,""'+1""#),
        ] {
            assert_eq!(cell(text), written);
        }
        assert!(!cell("\t=1\r\n=2").contains(['\t', '\r', '\n']));
    }
}
