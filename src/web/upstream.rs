//! Polls the Git remote for new commits and pull requests while a page is open.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use countersign_change::request::UpstreamChanges;
use countersign_commands::pull_requests::{open_requests, upstream};
use countersign_commands::{Session, outstanding};
use countersign_core::document::ids::Digest;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::html::Html;

use super::Server;
use super::pull_request::{self, RequestRow};

/// Minimum time between checks of the remote.
const FETCH_INTERVAL: Duration = Duration::from_secs(30);

/// What the remote had when it was last asked.
#[derive(Default)]
pub(super) struct RemoteState {
    pub(super) news: Option<UpstreamChanges>,
    pub(super) requests: Vec<RequestRow>,
    /// A sentence for each plan that is merged and not applied.
    pub(super) outstanding: Vec<Html>,
    /// Says what could not be listed, so that it does not pass for empty.
    pub(super) faults: Vec<Html>,
    /// Changes whenever the rest does.
    pub(super) version: String,
}

#[derive(Default)]
struct LastFetch {
    state: Option<Arc<RemoteState>>,
    started_at: Option<Instant>,
}

/// The result of the latest check.
#[derive(Default)]
pub(super) struct Upstream {
    last: Mutex<LastFetch>,
    /// Two fetches into one clone would fail on the locks of its refs.
    remote: Mutex<()>,
}

impl Upstream {
    /// Returns the cached result, and refreshes it in the background if it is old. `None` until there is one.
    pub(super) fn state(&self, server: &Arc<Server>) -> Option<Arc<RemoteState>> {
        let mut last = self.last();
        if last.started_at.is_none_or(|asked| asked.elapsed() > FETCH_INTERVAL) {
            last.started_at = Some(Instant::now());
            let server = Arc::clone(server);
            std::thread::spawn(move || {
                server.upstream.with_remote(|| {
                    let state = RemoteState::fetch(&mut Session::silent(&server.context()));
                    server.upstream.last().state = Some(Arc::new(state));
                });
            });
        }
        last.state.clone()
    }

    /// Runs `work` while nothing else of this server talks to the remote.
    pub(super) fn with_remote<T>(&self, work: impl FnOnce() -> T) -> T {
        let _turn = self.remote.lock().unwrap_or_else(PoisonError::into_inner);
        work()
    }

    /// Forgets the result, so that the next page asks the remote again.
    pub(super) fn invalidate(&self) {
        *self.last() = LastFetch::default();
    }

    /// Updates the checkout to the new commits.
    ///
    /// # Errors
    /// As [`upstream::update`].
    pub(super) fn update(&self, server: &Server) -> Result<(), WorkflowError> {
        let news = self.last().state.as_ref().and_then(|state| state.news.clone());
        let Some(news) = news else { return Ok(()) };
        let updated =
            self.with_remote(|| upstream::update(&news, &mut Session::silent(&server.context())));
        server.plan_cache.invalidate();
        self.invalidate();
        updated
    }

    fn last(&self) -> MutexGuard<'_, LastFetch> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RemoteState {
    fn fetch(session: &mut Session<'_>) -> Self {
        // A missing or unreachable remote counts as no new commits.
        let news = upstream::fetch_changes(session).ok().flatten();
        let mut state = Self { news, ..Self::default() };
        if session.project().is_ok_and(|project| open_requests::has_origin(&project, session)) {
            match open_requests::list(session) {
                Ok((parts, user)) => state.requests = pull_request::rows(&parts, user.as_ref()),
                Err(error) => state.add_fault("Open pull requests are not listed", &error),
            }
        }
        match outstanding::list(session) {
            Ok(plans) => {
                state.outstanding =
                    plans.iter().map(|plan| Html::text(&plan.to_string())).collect();
            }
            Err(error) => state.add_fault("What is merged and not applied is not listed", &error),
        }
        let commit = state.news.as_ref().map(|news| &news.commit);
        let content = format!("{:?}", (commit, &state.requests, &state.outstanding, &state.faults));
        state.version = Digest::of(content.as_bytes()).to_string();
        state
    }

    fn add_fault(&mut self, consequence: &str, error: &WorkflowError) {
        let cause = error.causes().first().map_or(error.message(), String::as_str);
        self.faults.push(Html::text(&format!("{consequence}: {cause}")));
    }

    /// Whether it is known to have nothing to list.
    pub(super) fn is_empty(&self) -> bool {
        self.requests.is_empty() && self.outstanding.is_empty() && self.faults.is_empty()
    }
}
