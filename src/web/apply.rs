//! Starts applies from the browser. Each runs in a separate process that outlives the page and the
//! server, and writes to a log file that the page polls.

use std::collections::BTreeMap;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use askama::Template;
use countersign_commands::apply::process;
use countersign_commands::session::external_access;
use countersign_commands::{PlanState, Session};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_project::files;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::html::Html;

use super::Server;
use super::frame::{Reply, Tab};
use super::plan_cache::PlanCache;
use super::plans::find;
use super::routes::Fields;

/// Maximum size of a log that the page shows.
const MAX_LOG_BYTES: u64 = 1 << 20;

/// A running or finished apply.
#[derive(Clone)]
struct ApplyProcess {
    digest: Digest,
    began: Instant,
    /// The log file.
    file: PathBuf,
    /// The exit code and duration in seconds, once it has finished.
    end: Option<(Option<i32>, u64)>,
}

/// The latest apply that this server started for each plan.
#[derive(Default)]
pub(super) struct ApplyProcesses(Arc<Mutex<BTreeMap<Label, ApplyProcess>>>);

impl ApplyProcesses {
    fn get(&self, plan: &Label) -> Option<ApplyProcess> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(plan).cloned()
    }
}

#[derive(Template)]
#[template(path = "web/templates/apply.html")]
struct ApplyTemplate<'a> {
    root: &'a str,
    form: &'a str,
    plan: &'a Label,
    digest: String,
    run: Option<&'a ApplyProcess>,
    lines: Vec<Html>,
    /// Whether to show the apply button.
    offers: bool,
    state: &'static str,
}

fn apply_disabled_error() -> WorkflowError {
    WorkflowError::new(Code::Error, "applying is disabled on this server").hint(
        "`countersign web --apply` enables it, and `countersign apply PLAN` works at a terminal",
    )
}

/// Shows the apply button or the progress of the apply.
pub(super) fn show_progress(server: &Arc<Server>, plan: &Label) -> Result<Reply, WorkflowError> {
    let applies = server.applies.as_ref().ok_or_else(apply_disabled_error)?;
    let run = applies.get(plan);
    let found = PlanCache::snapshot(server)?;
    let known = find(&found, plan)?;
    let digest = known.status.digest.map(|digest| digest.to_string()).unwrap_or_default();
    let said = run
        .as_ref()
        .map(|run| match files::read_path(&run.file, MAX_LOG_BYTES) {
            Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Err(error) => format!("The log cannot be shown: {error}"),
        })
        .unwrap_or_default();
    // Ignore a successful apply of an earlier plan with the same name.
    let is_past = |run: &ApplyProcess| run.word() == "applied" && run.digest.to_string() != digest;
    let run = run.filter(|run| !is_past(run));
    let is_at_work = run.as_ref().is_some_and(|run| run.end.is_none());
    let page = ApplyTemplate {
        root: server.login.root(),
        form: server.login.csrf_token(),
        plan,
        digest,
        run: run.as_ref(),
        lines: said.lines().map(Html::text).collect(),
        offers: known.status.state == PlanState::Ready && !is_at_work,
        state: known.status.label(),
    };
    let reply = Reply::new(format!("Apply {plan}"), Tab::Plans, Html::from_template(&page));
    let watch = (format!("version?apply={plan}"), 500);
    Ok(match run {
        Some(_) => Reply { watch, ..reply.with_live_reload(version(server, plan.as_str())) },
        None => reply,
    })
}

/// A version string that changes when the apply writes output or exits.
pub(super) fn version(server: &Server, plan: &str) -> String {
    let run = plan.parse().ok().and_then(|plan| server.applies.as_ref()?.get(&plan));
    run.map_or_else(String::new, |run| {
        let length = std::fs::metadata(&run.file).map_or(0, |found| found.len());
        format!("{length} {:?}", run.end)
    })
}

/// Starts applying the plan that the page showed.
pub(super) fn start(
    server: &Arc<Server>,
    plan: &Label,
    fields: &Fields,
) -> Result<Reply, WorkflowError> {
    let applies = server.applies.as_ref().ok_or_else(apply_disabled_error)?;
    let context = server.context();
    let digest = super::decide::digest(fields)?;
    let session = &mut Session::silent(&context);
    // Check now: the child gets the trusted side explicitly and will not ask for confirmation.
    external_access::ensure_confirmed(&session.trusted(true)?.config, session)?;
    let state = context.ensure_state(Code::Error)?;
    let folder = state.folder().ensure_private_folder("web")?;
    let name =
        format!("apply-{plan}-{}.log", digest.to_string().chars().take(12).collect::<String>());
    let file = folder.path().join(name);
    let mut runs = applies.0.lock().unwrap_or_else(PoisonError::into_inner);
    if runs.get(plan).is_some_and(|run| run.end.is_none()) {
        drop(runs);
        return show_progress(server, plan);
    }
    let mut options = std::fs::OpenOptions::new();
    let options = options.write(true).create(true).truncate(true).mode(0o600);
    let said = options.open(&file).map_err(WorkflowError::general)?;
    let mut command =
        process::command(&Path::new("plans").join(plan.as_str()), digest, false, &context)?;
    command
        .stdout(Stdio::from(said.try_clone().map_err(WorkflowError::general)?))
        .stderr(Stdio::from(said));
    let mut child = command.spawn().map_err(WorkflowError::general)?;
    runs.insert(plan.clone(), ApplyProcess { digest, began: Instant::now(), file, end: None });
    drop(runs);
    let (of, known) = (plan.clone(), Arc::clone(&applies.0));
    let ended = Arc::clone(server);
    std::thread::spawn(move || {
        let code = child.wait().ok().and_then(|status| status.code());
        if let Some(run) = known.lock().unwrap_or_else(PoisonError::into_inner).get_mut(&of) {
            run.end = Some((code, run.began.elapsed().as_secs()));
        }
        ended.plan_cache.invalidate();
    });
    show_progress(server, plan)
}

impl ApplyProcess {
    /// Describes the outcome; empty while the apply is running.
    fn word(&self) -> &'static str {
        match self.end {
            None => "",
            Some((Some(0), _)) => "applied",
            Some((Some(10..=18), _)) => "refused, and nothing was changed",
            Some((Some(_), _)) => "failed",
            Some((None, _)) => "was killed by a signal",
        }
    }

    fn seconds(&self) -> u64 {
        self.end.map_or_else(|| self.began.elapsed().as_secs(), |(_, seconds)| seconds)
    }

    fn is_good(&self) -> bool {
        matches!(self.end, Some((Some(0), _)))
    }
}
