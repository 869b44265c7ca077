//! Adds our jobs to `.gitlab-ci.yml`, but only if that changes neither when the team's own jobs run
//! nor which of them gate a merge.

use std::path::Path;

use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;

use super::Files;
use crate::pipeline::gitlab::{
    Event, Likelihood, MAIN_FILE, TeamConfig, TeamJob, Trigger, adds_only_our_include,
};
use crate::pipeline::{GITLAB_FILE, read_text};

/// How many jobs a message names.
const MAX_NAMES: usize = 12;

/// Which jobs `ci setup` writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OurJobs {
    /// One that may fail, for every merge request.
    Comment,
    /// The check of merge requests into the default branch, and the job after the merge.
    CheckAndApply,
}

/// How our jobs join the team's pipeline.
pub(super) struct Placement {
    /// The team's last stage. In an earlier one, a check that waits for approvals would hold back the
    /// team's later stages. Our jobs start at once all the same, because they need no other.
    pub(super) stage: String,
    /// Whether the team has no jobs.
    pub(super) is_alone: bool,
    /// The new `.gitlab-ci.yml`, unless it includes our jobs already.
    main_file: Option<String>,
    /// What the user should know about an `include` that they added themselves.
    notes: Vec<String>,
}

impl Default for Placement {
    fn default() -> Self {
        Self { stage: "deploy".to_owned(), is_alone: true, main_file: None, notes: Vec::new() }
    }
}

impl Placement {
    /// Adds the edit of `.gitlab-ci.yml` to `written`, and returns the notes for the user.
    pub(super) fn apply(&self, written: &mut Files) -> Vec<String> {
        written.extend(self.main_file.clone().map(|text| (MAIN_FILE.to_owned(), text)));
        self.notes.clone()
    }
}

/// What including our jobs would do.
#[derive(Default)]
struct Effects {
    /// One sentence for each change to the team's pipelines, or for each reason to fear one.
    changes: Vec<String>,
    /// The `if` of each rule that `workflow:rules` needs for our jobs to run.
    missing_rules: Vec<String>,
    /// Whether the team's jobs should move from branch pipelines to those of merge requests.
    needs_switch: bool,
}

/// Decides how to add our jobs. Whoever has added the `include` by hand has accepted its effects.
///
/// # Errors
/// The `include` is missing, and adding it would or might change the team's pipelines.
pub(super) fn place(
    top: &Path,
    default_branch: &str,
    ours: OurJobs,
) -> Result<Placement, WorkflowError> {
    let text = read_text(&top.join(MAIN_FILE)).unwrap_or_default();
    let mut placement = Placement { is_alone: false, ..Placement::default() };
    let mut effects = Effects::default();
    let is_included;
    match TeamConfig::read(top) {
        Ok(config) => {
            is_included = config.includes_ours;
            placement.is_alone = config.jobs().is_empty() && config.unread_include.is_none();
            effects = predict_effects(&config, default_branch, ours);
            match config.last_stage() {
                Some(stage) => stage.clone_into(&mut placement.stage),
                None => effects.changes.push(needs_stage(&placement.stage)),
            }
        }
        Err(error) => {
            is_included = text.lines().any(|line| code_of(line).contains(GITLAB_FILE));
            effects.changes.extend([error.to_string(), needs_stage(&placement.stage)]);
        }
    }
    if is_included {
        let notes = effects.changes.iter().map(|change| format!("In {MAIN_FILE}, {change}."));
        placement.notes = notes.collect();
        return Ok(placement);
    }
    placement.main_file = with_include(&text).filter(|new| adds_only_our_include(&text, new));
    if placement.main_file.is_none() && effects.changes.is_empty() {
        effects.changes.push(
            "it is written in a form to which an `include` cannot be added safely".to_owned(),
        );
    }
    if effects.changes.is_empty() { Ok(placement) } else { Err(refuse(&effects, default_branch)) }
}

fn needs_stage(stage: &str) -> String {
    format!("the last stage is not known, and Countersign's jobs need one named `{stage}`")
}

fn predict_effects(config: &TeamConfig, default_branch: &str, ours: OurJobs) -> Effects {
    let event = |trigger| Event { trigger, default_branch };
    let (request, merge) = match ours {
        OurJobs::Comment => (event(Trigger::AnyMergeRequest), None),
        OurJobs::CheckAndApply => (event(Trigger::MergeRequest), Some(event(Trigger::Merge))),
    };
    let jobs = config.jobs();
    let mut effects = Effects::default();
    for event in [request].into_iter().chain(merge) {
        let pipelines = if event.is_merge_request() { "merge requests" } else { "merges" };
        let running = |job: &TeamJob<'_>| job.runs(event) > Likelihood::Never;
        // A comment may be missing now and then. A missing check would let a merge pass.
        let enough = if ours == OurJobs::Comment { Likelihood::Maybe } else { Likelihood::Always };
        if config.lacks_rule(event, enough) {
            effects.missing_rules.push(event.condition());
            let mut change = format!(
                "`workflow:rules` may start no pipeline for {pipelines}, so Countersign needs a rule there"
            );
            if let Some(names) = list_names(&jobs, running) {
                change += &format!("; these jobs would run in such a pipeline too: {names}");
            }
            effects.changes.push(change);
        }
        if let Some(names) = list_names(&jobs, |job| job.waits_for_all() && running(job)) {
            effects.changes.push(format!(
                "for {pipelines}, these jobs of the stage `.post` would wait for Countersign's job, \
                 unless they get `needs`: {names}"
            ));
        }
        if !always_has_jobs(&jobs, event)
            && let Some(names) = list_names(&jobs, |job| job.is_in_edge_stage() && running(job))
        {
            effects.changes.push(format!(
                "for {pipelines}, these jobs run only beside others, and would now always run: {names}"
            ));
        }
    }

    let has_request_pipeline =
        config.allows_pipeline(request) > Likelihood::Never && always_has_jobs(&jobs, request);
    let push = event(Trigger::SourcePush);
    if !has_request_pipeline && config.allows_pipeline(push) > Likelihood::Never {
        // With a new rule for merge requests, a job that is in their pipelines still gates them.
        let is_displaced = |job: &TeamJob<'_>| {
            job.runs(push) > Likelihood::Never && job.runs(request) < Likelihood::Always
        };
        if let Some(names) = list_names(&jobs, is_displaced) {
            effects.needs_switch = config.workflow_rules().is_none();
            effects.changes.push(format!(
                "GitLab would require only the merge request's pipeline with Countersign's job, so \
                 these jobs of the branch's pipeline would stop gating merges: {names}"
            ));
        }
    }
    if effects.needs_switch
        && let Some(names) = list_names(&jobs, TeamJob::is_unconditional)
    {
        effects.changes.push(format!(
            "with `workflow:rules` for merge requests, these jobs would run in their pipelines: {names}"
        ));
    }
    if let Some(name) = config.name_like_ours() {
        effects.changes.push(format!(
            "`{name}` has the name of one of Countersign's jobs, and GitLab would merge the two"
        ));
    }
    if ours == OurJobs::CheckAndApply && config.cancels_on_failure() {
        effects.changes.push(
            "with `on_job_failure: all`, a check that lacks approvals would cancel your jobs"
                .to_owned(),
        );
    }
    if let Some(include) = &config.unread_include {
        effects.changes.push(format!(
            "the jobs of the include {include} are not known; those that run only in a branch's \
             pipeline would stop gating merges"
        ));
    }
    effects
}

/// Whether the team's jobs alone fill a pipeline for every such event.
fn always_has_jobs(jobs: &[TeamJob<'_>], event: Event<'_>) -> bool {
    jobs.iter().any(|job| job.runs(event) == Likelihood::Always && !job.is_in_edge_stage())
}

fn list_names<'c>(
    jobs: &[TeamJob<'c>],
    is_wanted: impl Fn(&TeamJob<'c>) -> bool,
) -> Option<String> {
    let names: Vec<&str> = jobs.iter().filter(|job| is_wanted(job)).map(|job| job.name).collect();
    match names.split_at_checked(MAX_NAMES) {
        _ if names.is_empty() => None,
        Some((shown, more @ [_, ..])) => {
            Some(format!("{} and {} more", shown.join(", "), more.len()))
        }
        Some(_) | None => Some(names.join(", ")),
    }
}

fn refuse(effects: &Effects, default_branch: &str) -> WorkflowError {
    let condition = |trigger| Event { trigger, default_branch }.condition();
    let mut rules: Vec<String> =
        effects.missing_rules.iter().map(|condition| format!("- if: {condition}")).collect();
    if effects.needs_switch {
        // GitLab's documented way to switch from branch pipelines to those of merge requests.
        rules.extend([
            format!("- if: {}", condition(Trigger::AnyMergeRequest)),
            format!("- if: {}", condition(Trigger::SourcePush)),
            "  when: never".to_owned(),
            "- when: always".to_owned(),
        ]);
    }
    let mut lines = vec!["include:".to_owned(), format!("  - local: {GITLAB_FILE}")];
    if !rules.is_empty() {
        lines.extend(["workflow:".to_owned(), "  rules:".to_owned()]);
        lines.extend(rules.iter().map(|rule| format!("    {rule}")));
    }
    let mut error = WorkflowError::new(
        Code::Error,
        format!("adding Countersign to {MAIN_FILE} could change your own pipelines, so nothing was written"),
    )
    .because_all(&effects.changes)
    .with_listing(lines);
    if !effects.missing_rules.is_empty() {
        error =
            error.hint("give `rules` to each job that must not run there, such as a deployment");
    }
    if effects.needs_switch {
        error = error.hint(
            "a job with `only` or `rules` gates a merge only if these name merge requests; add that",
        );
    }
    error.hint(format!(
        "then add the lines above to {MAIN_FILE}, before any items that it has there, and run this again"
    ))
}

/// A line without its comment and indentation.
fn code_of(line: &str) -> &str {
    line.split('#').next().unwrap_or_default().trim()
}

/// The text with our file as its first `include`. `None` if its `include` is a map over several lines.
fn with_include(text: &str) -> Option<String> {
    let item = format!("local: {GITLAB_FILE}");
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let is_key = |line: &&str| line.trim_start_matches('\u{feff}').starts_with("include:");
    let Some(place) = lines.iter().position(is_key) else {
        let above = text.trim_end();
        let gap = if above.is_empty() { String::new() } else { newline.repeat(2) };
        return Some(format!("{above}{gap}include:{newline}  - {item}{newline}"));
    };
    let (above, rest) = lines.split_at_checked(place)?;
    let (line, below) = rest.split_first()?;
    let (key, value) = line.split_once(':')?;
    let edited = if code_of(value).is_empty() {
        let first = below.iter().find(|line| !code_of(line).is_empty())?;
        let (indentation, _) = first.split_once("- ")?;
        if !indentation.trim().is_empty() {
            return None;
        }
        format!("{line}{indentation}- {item}{newline}")
    } else if let Some(items) = value.trim_start().strip_prefix('[') {
        format!("{key}: [{{{item}}}, {items}")
    } else {
        format!("{key}:{newline}  - {item}{newline}  -{value}")
    };
    Some(format!("{}{edited}{}", above.concat(), below.concat()))
}

#[cfg(test)]
mod tests {
    use countersign_manifest::{Limits, read};
    use serde_json::json;

    use super::*;

    #[test]
    fn what_may_change_the_jobs_of_the_team_is_named() {
        let requests = "rules: [{if: $CI_MERGE_REQUEST_IID}]";
        for (text, cause) in [
            (
                format!(".a: {{{requests}}}\ntest: {{extends: .a, rules: null}}"),
                "gating merges: test",
            ),
            ("test: {only: [develop]}".to_owned(), "gating merges: test"),
            (format!("countersign: {{{requests}}}"), "would merge the two"),
            (format!("include: [{{template: a}}]\nstages: [a]\ntest: {{{requests}}}"), "not known"),
            ("workflow: {auto_cancel: {on_job_failure: all}}".to_owned(), "would cancel"),
            ("'include': [.gitlab-ci.yml]".to_owned(), "cannot be added safely"),
            ("test: [".to_owned(), "cannot be read: line"),
        ] {
            let top = tempfile::tempdir().unwrap();
            std::fs::write(top.path().join(MAIN_FILE), &text).unwrap();
            let error = place(top.path(), "main", OurJobs::CheckAndApply).err().unwrap();
            assert!(error.causes().join("\n").contains(cause), "{text}: {error:?}");
        }
    }

    #[test]
    fn our_file_joins_every_form_of_include() {
        for include in [
            "include: a.yml # ours",
            "include: [a.yml]",
            "include: [\n  a.yml,\n]",
            "include: # ours\n# first\n- a.yml",
            "include:\r\n    - 'a.yml'\r",
        ] {
            let text = with_include(&format!("a: 1\n{include}\nb: 2\n")).unwrap();
            let found = read::documents(&text, &Limits::default()).unwrap().remove(0).value;
            let wanted = json!({"a": 1, "include": [{"local": GITLAB_FILE}, "a.yml"], "b": 2});
            assert_eq!(found, wanted, "{text}");
        }
        assert_eq!(with_include("include:\n  local: a.yml\n"), None);
    }
}
