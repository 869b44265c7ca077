//! Prints the reviews of `diff`, and what they leave out.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::ReadState;
use countersign_commands::diff::{Diff, Draft, Rules};
use countersign_commands::session::masker;
use countersign_project::custody::masked::Masker;
use countersign_review::escape::code_span;
use countersign_review::html::{self, Html};
use countersign_review::sanitize::sanitize_prose;
use countersign_review::{Detail, Page, Style, Untrusted};
use countersign_terminal::options::OutputFormat;
use countersign_terminal::session::Session;
use serde_json::json;

use crate::cli::review::html_articles;

/// How many names a sentence has, and how many applications that fail are explained.
const MAX_LISTED: usize = 8;
/// Keeps what is said beside the reviews within the room that a comment has for it.
const MAX_MARKDOWN_DETAIL: usize = 400;

/// The result of one `diff`.
pub(super) struct Report<'r> {
    /// What was reviewed, such as `the uncommitted edits`. Untrusted text.
    pub(super) subject: &'r str,
    pub(super) diff: &'r Diff,
    pub(super) detail: Detail,
    pub(super) rules: &'r Rules,
    /// Whether the objects may come from a cluster, and so have values that nobody has put into Git.
    pub(super) may_be_live: bool,
}

/// Something that the reviews do not show.
struct Remark {
    lead: &'static str,
    /// Untrusted text.
    details: String,
    advice: &'static str,
}

/// The first names, and the number of the others.
pub(super) fn list<'n>(names: impl IntoIterator<Item = &'n String>) -> String {
    let names: Vec<&String> = names.into_iter().collect();
    let shown: Vec<String> =
        names.iter().take(MAX_LISTED).map(|name| Untrusted::value(*name).to_string()).collect();
    match names.len().saturating_sub(MAX_LISTED) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// One line for all notes of the form `APPLICATION: REASON` that have the same reason.
fn merge_notes(notes: &BTreeSet<String>) -> Vec<String> {
    let mut by_reason: BTreeMap<&str, (&String, usize)> = BTreeMap::new();
    for note in notes {
        let reason = note.split_once(": ").map_or(note.as_str(), |(_, reason)| reason);
        by_reason.entry(reason).and_modify(|(_, others)| *others += 1).or_insert((note, 0));
    }
    let line = |(note, others): &(&String, usize)| match others {
        0 => (*note).clone(),
        _ => note.replacen(": ", &format!(" and {others} more: "), 1),
    };
    let mut lines: Vec<String> = by_reason.values().take(MAX_LISTED).map(line).collect();
    if let more @ 1.. = by_reason.len().saturating_sub(MAX_LISTED) {
        lines.push(format!("others, for {more} more reasons that `-o json` lists"));
    }
    lines
}

impl Report<'_> {
    pub(super) fn print(&self, session: &mut Session<'_, '_>) {
        let pages: Vec<Page<'_>> = self.diff.drafts.iter().map(Draft::page).collect();
        let masker = masker::for_context(session);
        match session.options().output {
            OutputFormat::Json => session.print_json(&self.json(&pages, &masker)),
            OutputFormat::Markdown => session.print(&self.markdown(&pages, &masker)),
            OutputFormat::Html => session.print(&self.html(&pages, &masker)),
            OutputFormat::Text | OutputFormat::Csv => {
                let mut text = sanitize_prose(&self.headline(self.subject)) + "\n";
                if !pages.is_empty() {
                    let style = Style { detail: self.detail, ..session.style() };
                    let reviews = if self.may_be_live {
                        countersign_review::masked_pages(&pages, style, &masker).to_string()
                    } else {
                        session.render_pages(&pages, style)
                    };
                    text.push_str(&format!("\n{}\n", reviews.trim_end()));
                }
                let remarks: String =
                    self.remarks().iter().map(|remark| remark.text(&masker) + "\n").collect();
                session.page(&format!(
                    "{text}{}{remarks}",
                    if remarks.is_empty() { "" } else { "\n" }
                ));
            }
        }
        for failure in &self.diff.failures {
            session.print_stderr(&countersign_review::error_text(
                &failure.clone().masked(&masker),
                None,
            ));
        }
    }

    /// Never claims that nothing changes if a part was not reviewed.
    fn headline(&self, subject: &str) -> String {
        match self.diff.drafts.len() {
            0 if self.diff.is_empty() && self.diff.not_understood().is_empty() => {
                format!("No object changes in {subject}.")
            }
            0 => format!("No review of {subject}."),
            1 => format!("Review of {subject}:"),
            count => format!("{count} reviews of {subject}, the most dangerous first:"),
        }
    }

    fn remarks(&self) -> Vec<Remark> {
        let Diff { modules, failures, build_notes, missing_downloads, suggested_options, .. } =
            self.diff;
        let mut remarks = Vec::new();
        if let Some(details) = self.diff.new_entry_points.clone() {
            remarks.push(Remark { lead: "No target", details, advice: "" });
        }
        for failure in failures.iter().take(MAX_LISTED) {
            let details = [&[failure.message().to_owned()], failure.causes()].concat().join(": ");
            remarks.push(Remark { lead: "NOT REVIEWED", details, advice: "" });
        }
        for details in merge_notes(build_notes) {
            remarks.push(Remark { lead: "Not built", details, advice: "" });
        }
        let not_understood_advice = if suggested_options.is_some() || self.rules.has_typed_command()
        {
            ""
        } else {
            "Nothing could read these files, but they may be deployed. If a command renders them, name it: `--render 'COMMAND'`"
        };
        let lists = [
            (
                "Not downloaded",
                list(missing_downloads),
                "Add `--download` to fetch these and review their objects too.",
            ),
            (
                "Root modules that change, and were not run",
                list(modules),
                "To review one, run in its folder: `terraform plan -out tfplan && terraform show -json tfplan | countersign diff -`",
            ),
            ("Not understood", list(&self.diff.not_understood()), not_understood_advice),
            ("To review them, add", suggested_options.clone().unwrap_or_default(), ""),
            ("Actions and deferred changes, not examined", list(&self.diff.not_examined), ""),
            ("Not deployed", list(&self.diff.paths_in(ReadState::NotDeployed)), ""),
        ];
        for (lead, details, advice) in
            lists.into_iter().filter(|(_, details, _)| !details.is_empty())
        {
            remarks.push(Remark { lead, details, advice });
        }
        remarks
    }

    fn json(&self, pages: &[Page<'_>], masker: &Masker) -> serde_json::Value {
        let diff = self.diff;
        let failures: Vec<_> =
            diff.failures.iter().map(|error| error.clone().masked(masker)).collect();
        let notes: Vec<_> =
            diff.build_notes.iter().map(|note| masker.mask_message(note).to_string()).collect();
        let mut reviews: Vec<_> = pages.iter().map(countersign_review::json).collect();
        reviews.extend(
            diff.of_not_understood.iter().map(|draft| countersign_review::json(&draft.page())),
        );
        let mut not_looked_at = diff.paths_in(ReadState::NotDeployed);
        not_looked_at.extend(diff.not_understood());
        json!({
            "subject": self.subject,
            "class": diff.class(),
            "denied": diff.is_denied(),
            "reviews": reviews,
            "errors": failures,
            "notBuilt": notes,
            "notDownloaded": diff.missing_downloads,
            "notExamined": diff.not_examined,
            "modulesNotRun": diff.modules,
            "notLookedAt": not_looked_at,
            "paths": diff.paths,
            "suggestedOptions": diff.suggested_options,
        })
    }

    fn markdown(&self, pages: &[Page<'_>], masker: &Masker) -> String {
        let mut text = self.headline(&quote(self.subject, masker)) + "\n\n";
        text.push_str(countersign_review::markdown(pages, self.detail, masker).as_str());
        for Remark { lead, details, advice } in self.remarks() {
            text.push_str(format!("**{lead}:** {} {advice}", quote(&details, masker)).trim_end());
            text.push_str("\n\n");
        }
        text
    }

    fn html(&self, pages: &[Page<'_>], masker: &Masker) -> String {
        let headline = sanitize_prose(&self.headline(self.subject));
        let lines: Vec<String> = self.remarks().iter().map(|remark| remark.text(masker)).collect();
        let mut parts: Vec<Html> = vec![html::summary(&headline, &lines)];
        parts.extend(html_articles(pages, self.detail, &self.rules.policy_sources()));
        html::document(&sanitize_prose(self.subject), &parts)
    }
}

impl Remark {
    fn text(&self, masker: &Masker) -> String {
        let details = sanitize_prose(masker.mask_message(&self.details).as_str());
        let advice =
            if self.advice.is_empty() { String::new() } else { format!("\n  {}", self.advice) };
        format!("{}: {details}{advice}", self.lead)
    }
}

/// Untrusted text for a Markdown document: masked, short, and not interpreted.
pub(super) fn quote(text: &str, masker: &Masker) -> String {
    let short: String =
        masker.mask_message(text).as_str().chars().take(MAX_MARKDOWN_DETAIL).collect();
    code_span(&sanitize_prose(&short))
}
