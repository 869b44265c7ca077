//! `countersign diff`

mod followed_branches;
mod history;
mod installers;
mod moved_targets;
mod removed_targets;
mod report;
mod targets;
mod unused_targets;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use clap::Args;
use countersign_change::request::ReadState;
use countersign_change::request::protected_name;
use countersign_commands::diff::{self, Checkout, Diff, Range, Rules, TreeComparer, TypedCommand};
use countersign_commands::session::is_yes;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::Class;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Detail, Untrusted, shell_quote};
use countersign_terminal::options::OutputFormat;
use countersign_terminal::session::Session;

use report::Report;

/// Show what an edit, a commit or a Terraform plan would do; needs no set-up
///
/// Finds plain manifests, Kustomize overlays, Helm charts, Flux and Argo CD by itself. In a project
/// it uses the project's targets and policies.
///
/// Example: countersign diff main...HEAD --fail-on data-loss,deny
#[derive(Clone, Debug, Args)]
pub(super) struct DiffArgs {
    /// A commit, `A..B` or `A...B`; the old one of two CloudFormation templates, or of two files or
    /// directories of rendered manifests; or the output of `terraform show -json`, or a directory
    /// of such files. `-` is standard input. Default: the uncommitted edits, or else this branch
    /// against the default branch. On another branch, `main` means `--base main`
    #[arg(value_name = "COMMIT|RANGE|FILE")]
    first: Option<PathBuf>,
    /// The new one of two files or directories, or further Terraform plans
    #[arg(value_name = "NEW")]
    second: Vec<PathBuf>,
    /// Look only at the changes of these files and directories
    #[arg(last = true, value_name = "PATH", conflicts_with = "history")]
    paths: Vec<PathBuf>,
    /// Review the commits and edits of the checkout since it left this branch
    #[arg(long, value_name = "BRANCH", conflicts_with_all = ["first", "history"])]
    base: Option<String>,
    /// Show which of this many latest commits were risky or would have been denied
    #[arg(long, value_name = "COUNT", conflicts_with_all = ["second", "fail_on", "full"])]
    history: Option<NonZeroUsize>,
    /// Download remote charts and bases without asking
    #[arg(long)]
    download: bool,
    /// Review what this shell command prints before and after the change, such as `helmfile
    /// template`. It runs in a sandbox without network or credentials
    #[arg(long, value_name = "COMMAND")]
    render: Option<String>,
    /// Download the dependencies of --render with this command first, in the sandbox with network
    #[arg(long, value_name = "COMMAND", requires = "render")]
    fetch: Option<String>,
    /// A file or directory that --render reads; it sees no others (repeatable). Default: all files
    #[arg(long = "input", value_name = "PATH", requires = "render")]
    inputs: Vec<PathBuf>,
    /// If this machine has no sandbox, run render commands anyway, without asking
    #[arg(long)]
    allow_unsandboxed: bool,
    /// Also evaluate the policies in this directory, which may be conftest's (repeatable)
    #[arg(long = "policy", value_name = "DIR")]
    policies: Vec<PathBuf>,
    /// Validate custom kinds against the JSON Schemas in this directory, named
    /// GROUP/kind_VERSION.json
    #[arg(long, value_name = "DIR")]
    schemas: Option<PathBuf>,
    /// Look only at this environment; for files, the one that policies see
    #[arg(long, value_name = "ENVIRONMENT")]
    env: Option<Label>,
    /// Exit with 2 for a change of this class or a worse one, with 10 for a denial, and with 1 for a
    /// part that could not be reviewed (repeatable)
    #[arg(long, value_name = "CLASS|deny", value_delimiter = ',', value_parser = parse_threshold)]
    fail_on: Vec<Threshold>,
    /// Show everything, including checksums, chart labels and whole new or deleted objects
    #[arg(long)]
    full: bool,
    /// Whether `kubectl diff` runs this, which expects 1 for a difference and more for an error.
    #[arg(skip)]
    pub(super) is_under_kubectl: bool,
}

/// What `--fail-on` names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Threshold {
    Class(Class),
    Denial,
}

/// What the arguments name.
enum Input<'a> {
    /// The uncommitted edits, or else the branch.
    Current,
    /// A commit, a range or a base.
    Revisions(String),
    Manifests {
        old: &'a Path,
        new: &'a Path,
    },
    ModulePlans(Vec<PathBuf>),
}

fn parse_threshold(text: &str) -> Result<Threshold, String> {
    if text == "deny" {
        return Ok(Threshold::Denial);
    }
    super::approve::parse_class(text)
        .map(Threshold::Class)
        .map_err(|error| format!("{error}; or use deny"))
}

/// `kubectl diff` puts its two folders before the other words of `KUBECTL_EXTERNAL_DIFF`. This moves
/// them to the end, and returns whether it found them.
pub(super) fn reorder_for_kubectl(arguments: &mut [OsString]) -> bool {
    let is_named = |folder: &OsString, start: &str| {
        Path::new(folder).file_name().is_some_and(|name| name.to_string_lossy().starts_with(start))
    };
    if let [_, rest @ ..] = arguments
        && let [live, merged, _, ..] = &*rest
        && is_named(live, "LIVE-")
        && is_named(merged, "MERGED-")
    {
        rest.rotate_left(2);
        return true;
    }
    false
}

/// To kubectl, the exit code 1 means a difference, so an error needs a higher one.
pub(super) fn failure_for_kubectl(code: Code) -> Code {
    if code == Code::Error { Code::ChangesPresent } else { code }
}

pub(super) fn run(args: &DiffArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let mut rules = Rules::load(&args.policies, args.env.clone(), session)?;
    if args.download {
        rules.allow_downloads();
    }
    if let Some(folder) = &args.schemas {
        rules.use_schemas(session.path(folder));
    }
    if args.allow_unsandboxed {
        rules.allow_unsandboxed();
    }
    if let Some(render) = &args.render {
        let command = TypedCommand { render, fetch: args.fetch.as_deref(), inputs: &args.inputs };
        rules.use_command(command.to_target(&session.workflow())?)?;
    }
    if let Some(count) = args.history {
        return history::run(args, count.get(), rules, session);
    }
    let args = &args.with_base_of_job(session);
    let input = args.input(&rules, session)?;
    if !args.paths.is_empty() && matches!(input, Input::Manifests { .. } | Input::ModulePlans(_)) {
        return Err(WorkflowError::new(Code::Usage, "paths after `--` need commits, not files")
            .hint("leave them out, or name a commit: `countersign diff HEAD -- PATH`"));
    }
    if args.render.is_some() && matches!(input, Input::Manifests { .. } | Input::ModulePlans(_)) {
        return Err(WorkflowError::new(Code::Usage, "--render needs commits, not files")
            .hint("name a commit or a range, or nothing for the uncommitted edits"));
    }
    let may_be_live = matches!(input, Input::Manifests { .. });
    let (subject, diff) = match input {
        Input::Manifests { old, new } => {
            let diff = diff::compare_manifests(old, new, &rules, &mut session.workflow())?;
            (format!("the change from {} to {}", diff::name_of(old), diff::name_of(new)), diff)
        }
        Input::ModulePlans(files) => {
            let diff = diff::review_module_plans(&files, &rules, &mut session.workflow())?;
            (if files.len() == 1 { "the plan" } else { "the plans" }.to_owned(), diff)
        }
        Input::Revisions(typed) => {
            let checkout = Checkout::open(&session.workflow())?;
            let range = if args.base.is_some()
                || checkout.is_base_of_branch(&typed, &mut session.workflow())?
            {
                checkout.since(&typed, &session.workflow())?
            } else {
                checkout.named(&typed)?
            };
            let range = checkout.narrow(range, &args.paths, &session.workflow())?;
            let mut diff = compare(&checkout, &range, &mut rules, session)?;
            if let Some(commit) = &range.commit {
                diff.commit_message = checkout.tree().repository().message_body(commit)?;
            }
            (range.description, diff)
        }
        Input::Current if args.paths.is_empty() => compare_current(&mut rules, session)?,
        Input::Current => compare_current_paths(&args.paths, &mut rules, session)?,
    };
    // The command may render only one of several environments. A project also renders its own targets.
    let subject = if args.render.is_some() && !rules.is_project() {
        format!("{subject}, as the command renders it")
    } else {
        subject
    };
    let detail = if args.full { Detail::Full } else { Detail::Folded };
    Report { subject: &subject, diff: &diff, detail, rules: &rules, may_be_live }.print(session);
    let mut code = exit_code(&diff, &args.fail_on, session);
    if args.is_under_kubectl {
        let differs = code == Code::Ok && !diff.is_empty();
        // kubectl knows a difference by the exit code 1.
        code = if differs { Code::Error } else { failure_for_kubectl(code) };
    }
    // The process is about to exit, so skip the cost of dropping large plans.
    std::mem::forget(diff);
    Ok(code)
}

impl DiffArgs {
    /// In the job of a pull request, the default of `--base` is the commit that the check compares with.
    fn with_base_of_job(&self, session: &mut Session<'_, '_>) -> Self {
        let mut args = self.clone();
        if args.first.is_none() && args.base.is_none() {
            args.base = super::ci::comment::base_of_job(session).map(|base| base.to_string());
        }
        args
    }

    /// The files of Terraform plans, if all arguments name some. More than two can be nothing else.
    fn module_plans(
        &self,
        rules: &Rules,
        session: &mut Session<'_, '_>,
    ) -> Result<Option<Vec<PathBuf>>, WorkflowError> {
        let mut files = Vec::new();
        for typed in self.first.iter().chain(&self.second) {
            // Two folders are two sides, and one file is read as a plan anyway.
            let is_folder = session.path(typed).is_dir();
            let is_searched = match self.second.len() {
                0 => is_folder,
                1 => !is_folder,
                _ => true,
            };
            let found = match is_searched {
                true => diff::find_module_plans(typed, rules, &mut session.workflow())?,
                false => Vec::new(),
            };
            if found.is_empty() && self.second.len() < 2 {
                return Ok(None);
            }
            files.extend(if found.is_empty() { vec![typed.clone()] } else { found });
        }
        Ok(Some(files).filter(|files| !files.is_empty()))
    }

    fn input(
        &self,
        rules: &Rules,
        session: &mut Session<'_, '_>,
    ) -> Result<Input<'_>, WorkflowError> {
        if let Some(files) = self.module_plans(rules, session)? {
            return Ok(Input::ModulePlans(files));
        }
        let is_path = |typed: &Path| typed.as_os_str() == "-" || session.path(typed).exists();
        match (self.first.as_deref(), self.second.first().map(PathBuf::as_path)) {
            (None, _) => Ok(self.base.clone().map_or(Input::Current, Input::Revisions)),
            (Some(old), Some(new)) if is_path(old) || is_path(new) => {
                Ok(Input::Manifests { old, new })
            }
            (Some(old), Some(new)) => {
                Ok(Input::Revisions(format!("{}..{}", old.display(), new.display())))
            }
            (Some(typed), None) if !is_path(typed) => {
                Ok(Input::Revisions(typed.display().to_string()))
            }
            (Some(typed), None) if !session.path(typed).is_dir() => {
                Ok(Input::ModulePlans(vec![typed.to_owned()]))
            }
            (Some(typed), None) => {
                let name = typed.display();
                Err(WorkflowError::new(
                    Code::Usage,
                    format!("{name} is one directory, and a change has two sides"),
                )
                .hint("name the other one too: `countersign diff OLD NEW`")
                .hint(format!("for the repository in that directory: `countersign -C {name} diff`"))
                .hint(format!("for a branch of that name: `countersign diff HEAD...{name}`")))
            }
        }
    }
}

/// Reviews the uncommitted edits. If they touch no target, the branch is meant.
fn compare_current(
    rules: &mut Rules,
    session: &mut Session<'_, '_>,
) -> Result<(String, Diff), WorkflowError> {
    let checkout = Checkout::open(&session.workflow())?;
    let mut uncommitted = None;
    if let Some(range) = checkout.uncommitted(&session.workflow())? {
        let diff = compare(&checkout, &range, rules, session)?;
        if !diff.is_empty() || !diff.paths_in(ReadState::Rendered).is_empty() {
            if matches!(checkout.branch(), Ok(Some(_))) {
                let base = default_branch(&checkout)?;
                session.note(&format!("The commits of this branch are not in this review. To see both, name the base: `countersign diff --base {base}`."));
            }
            return Ok((range.description, diff));
        }
        uncommitted = Some((range.description, diff));
    }
    match (checkout.branch(), uncommitted) {
        (Ok(Some(range)), uncommitted) => {
            let mut diff = compare(&checkout, &range, rules, session)?;
            if let Some((_, edits)) = uncommitted {
                session.note("No target reads the uncommitted edits.");
                let unread = edits.not_understood().into_iter();
                diff.paths.extend(unread.map(|path| (path, ReadState::NotUnderstood)));
                diff.of_not_understood.extend(edits.of_not_understood);
                diff.unplanned.extend(edits.unplanned);
                diff.missing_downloads.extend(edits.missing_downloads);
            }
            Ok((range.description, diff))
        }
        (_, Some(uncommitted)) => Ok(uncommitted),
        (Ok(None), None) => {
            session.note("The files are as in HEAD, which has no commits beyond the default branch. `countersign diff HEAD` reviews the last commit, and `countersign diff --history 50` the last fifty.");
            Ok(("this checkout".to_owned(), Diff::default()))
        }
        (Err(error), None) => Err(error),
    }
}

/// The default branch, as one would type it.
fn default_branch(checkout: &Checkout) -> Result<String, WorkflowError> {
    Ok(shell_quote(&protected_name(checkout.tree())?))
}

/// Reviews what the branch and the uncommitted edits do to some paths.
fn compare_current_paths(
    paths: &[PathBuf],
    rules: &mut Rules,
    session: &mut Session<'_, '_>,
) -> Result<(String, Diff), WorkflowError> {
    let checkout = Checkout::open(&session.workflow())?;
    let base = checkout.branch()?.map_or("HEAD".to_owned(), |branch| branch.before.to_string());
    let range = checkout.since(&base, &session.workflow())?;
    let range = checkout.narrow(range, paths, &session.workflow())?;
    // They may be meant as two files to compare, or as a plan, so this is no all-clear.
    if checkout.tree().repository().differences(&range.before, &range.after)?.is_empty() {
        return Err(WorkflowError::new(
            Code::Usage,
            "no edit and no commit of this branch changes the paths after `--`",
        )
        .hint("to compare two files, or to review a plan, leave out the `--`")
        .hint(format!(
            "where no change is fine, name the base: `countersign diff --base {} -- PATH`",
            default_branch(&checkout)?
        )));
    }
    let diff = compare(&checkout, &range, rules, session)?;
    Ok((range.description, diff))
}

fn compare(
    checkout: &Checkout,
    range: &Range,
    rules: &mut Rules,
    session: &mut Session<'_, '_>,
) -> Result<Diff, WorkflowError> {
    let discover = |rules: &mut Rules, session: &mut Session<'_, '_>| match rules.is_project() {
        true => Ok(None),
        false => {
            targets::discover_for_change(checkout, range, rules, &mut session.workflow()).map(Some)
        }
    };
    let mut discovered = discover(rules, session)?;
    rules.confirm_commands(checkout, Some(range), &mut session.workflow())?;
    loop {
        let mut workflow = session.workflow();
        let mut diff =
            TreeComparer::new(checkout.tree(), rules, &workflow)?.compare(range, &mut workflow)?;
        if let Some(discovered) = &mut discovered
            && discovered.use_test_values(&diff, rules, &mut workflow)?
        {
            continue;
        }
        diff.withheld_downloads
            .extend(discovered.iter().flat_map(|found| found.withheld_downloads.clone()));
        if !is_download_wanted(&diff.missing_downloads, &diff.withheld_downloads, session)? {
            discovered.into_iter().for_each(|discovered| discovered.report_to(&mut diff));
            if !rules.lists_not_deployed() {
                targets::excuse_not_deployed(&mut diff, checkout, range, rules)?;
            }
            if matches!(session.options().output, OutputFormat::Json) {
                let workflow = session.workflow();
                let comparer = TreeComparer::new(checkout.tree(), rules, &workflow)?;
                diff.of_not_understood = comparer.review_not_understood(range, &diff, &workflow)?;
            }
            if !rules.has_typed_command() {
                diff.suggested_options = diff::suggest_options(
                    &diff.not_understood(),
                    checkout,
                    range,
                    &session.workflow(),
                )?;
            }
            return Ok(diff);
        }
        rules.allow_downloads();
        discovered = discover(rules, session)?;
    }
}

/// Asks whether to download what is `missing`, and with it all that was `withheld`, if there is somebody
/// to ask.
fn is_download_wanted(
    missing: &BTreeSet<String>,
    withheld: &BTreeSet<String>,
    session: &mut Session<'_, '_>,
) -> Result<bool, WorkflowError> {
    let mut workflow = session.workflow();
    if missing.is_empty() || !workflow.can_prompt() {
        return Ok(false);
    }
    let sources: Vec<String> =
        missing.union(withheld).map(|source| Untrusted::value(source).to_string()).collect();
    workflow.warn(&format!(
        "To show all effects, charts or bases are needed from {}.",
        sources.join(", ")
    ));
    let question = "Download them, and what they depend on? [y/N]";
    let answer = workflow.ask(question, "--download")?;
    Ok(is_yes(&answer))
}

/// A part without a review is an error, because it may hide anything that `--fail-on` looks for.
fn exit_code(diff: &Diff, thresholds: &[Threshold], session: &mut Session<'_, '_>) -> Code {
    if !diff.failures.is_empty() {
        return Code::Error;
    }
    if thresholds.contains(&Threshold::Denial) && diff.is_denied() {
        session.warn("Failed, because the change is denied (--fail-on deny).");
        return Code::PolicyDenied;
    }
    let is_reached = |class: &Class| {
        thresholds
            .iter()
            .any(|threshold| matches!(threshold, Threshold::Class(least) if class >= least))
    };
    if let Some(class) = diff.class().filter(is_reached) {
        session.warn(&format!("Failed, because a change has class {class} (--fail-on)."));
        return Code::ChangesPresent;
    }
    if diff.is_broken() {
        session.warn("Failed, because a build fails with this change.");
        return Code::Error;
    }
    let gap = if !diff.modules.is_empty() {
        "a changed root module has no review"
    } else if !diff.not_understood().is_empty() {
        "a changed file was not understood"
    } else if !diff.not_examined.is_empty() {
        "a part of the change was not examined"
    } else if diff.has_unknown_effect() {
        "a part of the change could not be rendered"
    } else {
        return Code::Ok;
    };
    if thresholds.is_empty() {
        return Code::Ok;
    }
    session.warn(&format!("Failed, because {gap} (--fail-on)."));
    Code::Error
}
