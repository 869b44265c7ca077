//! Prints the reviews of `diff`, and what they leave out.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::ReadState;
use countersign_commands::diff::{Diff, Draft, Rules};
use countersign_commands::session::masker;
use countersign_manifest::document::build_gap::{BuildGap, doubt_dependencies};
use countersign_project::custody::masked::Masker;
use countersign_project::environment_names::{is_environment_name, is_variant_folder};
use countersign_review::escape::code_span;
use countersign_review::html::{self, Html, HtmlOptions};
use countersign_review::sanitize::sanitize_prose;
use countersign_review::{
    ChangeContext, ChangeReview, Detail, Gap, Page, Untrusted, fails_without_download,
    is_only_unset_variables, is_workflow,
};
use countersign_terminal::options::OutputFormat;
use countersign_terminal::session::Session;
use serde_json::json;

/// How many names a sentence has, and how many applications that fail are explained.
const MAX_LISTED: usize = 8;
/// Keeps a quotation within the room that a comment has for it.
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

/// Whether the name of an entry point is not that of a cluster, as with `web/application.yaml` or `argocd/root`.
fn names_no_cluster(path: &str) -> bool {
    const ENDINGS: [&str; 4] = ["/application.yaml", "-app.yaml", "/root", "/bootstrap"];
    let names_variant = |name: &str| is_variant_folder(name) || is_environment_name(name);
    ENDINGS.iter().any(|ending| path.ends_with(ending)) && !path.split('/').any(names_variant)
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

/// Keeps the first of an application's many notes, such as one for each variable that is not set.
fn fold_long_series(notes: &BTreeSet<String>) -> Vec<String> {
    const MAX_NOTES: usize = 3;
    let is_same_application = |one: &&String, next: &&String| {
        let names = one.split_once(": ").zip(next.split_once(": "));
        names.is_some_and(|((name, _), (next_name, _))| name == next_name)
    };
    let mut folded = Vec::new();
    for series in Vec::from_iter(notes).chunk_by(is_same_application) {
        match series {
            [first, others @ ..] if series.len() > MAX_NOTES => {
                let count = others.len();
                folded.push(format!("{first}; `-o json` lists {count} more reasons"));
            }
            few => folded.extend(few.iter().copied().cloned()),
        }
    }
    folded
}

/// One line for all notes of the form `APPLICATION: REASON` that have the same reason.
fn merge_notes(notes: &BTreeSet<String>) -> Vec<String> {
    let notes = &fold_long_series(notes);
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
            OutputFormat::Html => {
                let (rules, actions) = (self.rules.policy_sources(), Html::default());
                let options = HtmlOptions { rules: &rules, actions: &actions, state: None };
                let title = format!("Review of {}", sanitize_prose(self.subject));
                let page = self.review(&pages, session, &masker, self.may_be_live, |review| {
                    html::document(&title, &html::render(&pages, review, &title, &options))
                });
                session.print(&page);
            }
            OutputFormat::Markdown => {
                let markdown =
                    self.review(&pages, session, &masker, true, |review| review.markdown());
                session.print(&markdown);
            }
            OutputFormat::Text | OutputFormat::Csv => {
                let style = session.review_style();
                let hides_secrets = self.may_be_live || session.is_in_job();
                let text = self
                    .review(&pages, session, &masker, hides_secrets, |review| review.text(style));
                session.page(&text);
            }
        }
        for failure in &self.diff.failures {
            session.print_stderr(&countersign_review::error_text(
                &failure.clone().masked(&masker),
                None,
            ));
        }
    }

    /// Makes the review of the whole change, and prints it with `printer`.
    fn review(
        &self,
        pages: &[Page<'_>],
        session: &Session<'_, '_>,
        masker: &Masker,
        hides_secrets: bool,
        printer: impl FnOnce(&ChangeReview<'_>) -> String,
    ) -> String {
        let was_read =
            |state: &ReadState| !matches!(state, ReadState::NotDeployed | ReadState::NotUnderstood);
        let read_paths = self.diff.paths.iter().filter(|(_, state)| was_read(state));
        let sources: Vec<String> = read_paths.map(|(path, _)| path.clone()).collect();
        let subject = masker.mask_message(self.subject);
        let gaps = self.gaps(masker);
        let gap_summary = self.diff.gap_summary();
        let edits = self.diff.unplanned_edits();
        // In a project, people have said which files are not deployed. Otherwise only their names do.
        let mut undeployed_edits =
            if self.rules.is_project() { Vec::new() } else { self.diff.undeployed_edits() };
        // Not in a comment, a log or an artifact: such a file may have a secret that no rule finds.
        let is_published = hides_secrets || session.is_in_job();
        if is_published {
            undeployed_edits.retain(|edit| is_workflow(&edit.path));
        }
        let renderer_messages = self.renderer_messages(masker);
        let build_notes = Vec::from_iter(self.diff.build_notes.iter().cloned());
        let downloads = self.diff.missing_downloads.iter();
        let downloads = Vec::from_iter(downloads.map(|url| masker.mask_message(url).to_string()));
        let settings =
            self.rules.config().all_targets().filter_map(|(.., target)| target.render_settings());
        let clusters = settings.filter(|settings| {
            settings.renderer.is_controller() && !names_no_cluster(settings.folder.as_str())
        });
        let environment_folders = self.environment_folders();
        let commit_message = if is_published { "" } else { &self.diff.commit_message };
        let commit_message = masker.mask_message(commit_message);
        let context = ChangeContext {
            commit_message: commit_message.as_str(),
            environment_folders: &environment_folders,
            build_notes: &build_notes,
            has_several_clusters: clusters.count() > 1,
            unplanned_edits: &edits,
            undeployed_edits: &undeployed_edits,
            layout_edits: &Vec::from_iter(self.diff.layout_edits.iter().cloned()),
            renderer_messages: &renderer_messages,
            subject: subject.as_str(),
            sources: &sources,
            missing_downloads: &downloads,
            downloads_may_explain_files: self.diff.downloads_may_explain_files,
            keeps_long_lines: session.review_columns().is_none(),
            gaps: &gaps,
            gap_summary: gap_summary.as_deref(),
            rendered_paths: &Vec::from_iter(self.diff.paths_in(ReadState::Rendered)),
            broken_files: self.diff.broken_files,
            is_refused_by_plan: self.diff.drafts.iter().any(|draft| draft.is_refused),
            environments_are_guessed: !self.rules.is_project(),
            detail: self.detail,
            shows_sources: false,
            is_verbose: session.options().verbose,
            masker: hides_secrets.then_some(masker),
        };
        printer(&ChangeReview::new(pages, context))
    }

    /// A project names its environments itself.
    fn environment_folders(&self) -> Vec<&str> {
        if self.rules.is_project() {
            return Vec::new();
        }
        let names: BTreeSet<&str> =
            self.diff.paths.keys().flat_map(|path| path.split('/')).collect();
        names.into_iter().filter(|name| is_environment_name(name)).collect()
    }

    /// What the programs said about a build that the change breaks. Otherwise their messages are gaps.
    fn renderer_messages(&self, masker: &Masker) -> Vec<String> {
        if !self.diff.is_broken() {
            return Vec::new();
        }
        let messages = merge_notes(&self.diff.build_notes).into_iter();
        messages.map(|message| masker.mask_message(&message).to_string()).collect()
    }

    /// The notes of builds, without those that only follow from a missing download.
    fn notes_about_edit(&self) -> BTreeSet<String> {
        let mut notes = self.diff.build_notes.clone();
        let changes =
            self.diff.drafts.iter().flat_map(|draft| &draft.plan.document().effect.changes);
        for record in changes.filter(|change| fails_without_download(change)) {
            let start = format!("{}: ", BuildGap::of_side(&record.after).application);
            notes.retain(|note| !note.starts_with(&start));
        }
        notes
    }

    /// The environments in which the application of a note is rendered, with empty values for variables that
    /// are not set.
    fn only_lacking_variables(&self, note: &str) -> BTreeSet<&str> {
        let plans = self.diff.drafts.iter().map(|draft| draft.plan.document());
        let lacking = plans.filter(|plan| {
            let mut records = plan.effect.gap_records().filter(|one| is_only_unset_variables(one));
            records.any(|record| BuildGap::of_side(&record.after).has_note(note))
        });
        lacking.map(|plan| plan.proposal.environment.as_str()).collect()
    }

    /// Splits the notes into those of parts that are not rendered, and those of variables that are not set.
    /// The latter name their environments, if the change has several.
    fn notes_by_cause(&self) -> [BTreeSet<String>; 2] {
        let proposals = self.diff.drafts.iter().map(|draft| &draft.plan.document().proposal);
        let has_several = BTreeSet::from_iter(proposals.map(|one| &one.environment)).len() > 1;
        let [mut unrendered, mut of_variables] = [BTreeSet::new(), BTreeSet::new()];
        for note in self.notes_about_edit() {
            let environments = Vec::from_iter(self.only_lacking_variables(&note)).join(" and ");
            if environments.is_empty() {
                unrendered.insert(note);
            } else if has_several {
                of_variables.insert(note.replacen(": ", &format!(" in {environments}: "), 1));
            } else {
                of_variables.insert(note);
            }
        }
        [unrendered, of_variables]
    }

    /// What the plans do not show.
    fn gaps(&self, masker: &Masker) -> Vec<Gap> {
        let Diff { modules, failures, suggested_options, .. } = self.diff;
        let mut gaps = Vec::new();
        if let Some(details) = self.diff.new_entry_points.clone() {
            gaps.push(Gap { lead: "No target", details, advice: "" });
        }
        for failure in failures.iter().take(MAX_LISTED) {
            let details = [&[failure.message().to_owned()], failure.causes()].concat().join(": ");
            gaps.push(Gap { lead: "NOT REVIEWED", details, advice: "" });
        }
        if !self.diff.is_broken() {
            for (lead, notes) in
                ["Not rendered", "May not apply"].into_iter().zip(self.notes_by_cause())
            {
                let lines = merge_notes(&notes).into_iter().map(|line| doubt_dependencies(&line));
                gaps.extend(lines.map(|details| Gap { lead, details, advice: "" }));
            }
        }
        for details in self.diff.assumptions.iter().take(MAX_LISTED).cloned() {
            gaps.push(Gap { lead: "Assumed", details, advice: "" });
        }
        for details in self.diff.warnings.iter().take(MAX_LISTED).cloned() {
            gaps.push(Gap { lead: "WARNING", details, advice: "" });
        }
        let not_understood_advice = if suggested_options.is_some()
            || self.rules.has_typed_command()
            || !failures.is_empty()
        {
            ""
        } else {
            "What deploys the file is unknown, or was not rendered. If a command renders it, add `--render 'COMMAND'`."
        };
        // Without a list from people, only the names of the files suggest it.
        let not_deployed_lead =
            if self.rules.lists_not_deployed() { "Not deployed" } else { "Assumed not deployed" };
        let lists = [
            (
                "Root modules that may change, and were not run",
                list(modules),
                "To review one, run in its directory: `terraform plan -out tfplan && terraform show -json tfplan | countersign diff -`, or the same with `tofu`",
            ),
            (
                "Stacks that may change, and got no change set",
                list(&self.diff.stacks),
                "For a stack that has its files, `countersign plan` asks CloudFormation.",
            ),
            ("Not understood", list(&self.diff.not_understood()), not_understood_advice),
            ("To review them, try", suggested_options.clone().unwrap_or_default(), ""),
            ("Not examined", list(&self.diff.not_examined), ""),
            (not_deployed_lead, list(&self.diff.paths_in(ReadState::NotDeployed)), ""),
        ];
        for (lead, details, advice) in
            lists.into_iter().filter(|(_, details, _)| !details.is_empty())
        {
            gaps.push(Gap { lead, details, advice });
        }
        for gap in &mut gaps {
            gap.details = masker.mask_message(&gap.details).to_string();
        }
        gaps
    }

    fn json(&self, pages: &[Page<'_>], masker: &Masker) -> serde_json::Value {
        let diff = self.diff;
        let failures: Vec<_> =
            diff.failures.iter().map(|error| error.clone().masked(masker)).collect();
        let masked = |texts: &BTreeSet<String>| {
            Vec::from_iter(texts.iter().map(|text| masker.mask_message(text).to_string()))
        };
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
            "warnings": masked(&diff.warnings),
            "assumptions": masked(&diff.assumptions),
            "notBuilt": masked(&diff.build_notes),
            "notDownloaded": diff.missing_downloads,
            "notExamined": diff.not_examined,
            "modulesNotRun": diff.modules,
            "notLookedAt": not_looked_at,
            "paths": diff.paths,
            "suggestedOptions": diff.suggested_options,
        })
    }
}

/// Untrusted text for a Markdown document: masked, short, and not interpreted.
pub(super) fn quote(text: &str, masker: &Masker) -> String {
    let short: String =
        masker.mask_message(text).as_str().chars().take(MAX_MARKDOWN_DETAIL).collect();
    code_span(&sanitize_prose(&short))
}
