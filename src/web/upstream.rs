//! Polls the Git remote for new commits and pull requests while a page is open.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use countersign_change::request::UpstreamChanges;
use countersign_commands::pull_requests::open_requests::{self, RequestStatus};
use countersign_commands::pull_requests::upstream;
use countersign_commands::session::masker;
use countersign_commands::{PlanState, Session};
use countersign_project::workflow_error::WorkflowError;

use super::Server;

/// Minimum time between checks of the remote.
const FETCH_INTERVAL: Duration = Duration::from_secs(30);

/// A pull request that lacks signatures.
#[derive(Clone)]
pub(super) struct WaitingRequest {
    /// Its number, branch and missing approvers, and what it does.
    pub(super) description: String,
    pub(super) command: String,
}

#[derive(Default)]
struct LastFetch {
    news: Option<UpstreamChanges>,
    waiting: Vec<WaitingRequest>,
    started_at: Option<Instant>,
}

/// The result of the latest check.
#[derive(Default)]
pub(super) struct Upstream(Mutex<LastFetch>);

impl Upstream {
    /// Returns the cached result, and refreshes it in the background if it is old.
    pub(super) fn new_commits(&self, server: &Arc<Server>) -> Option<UpstreamChanges> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.started_at.is_none_or(|asked| asked.elapsed() > FETCH_INTERVAL) {
            known.started_at = Some(Instant::now());
            let server = Arc::clone(server);
            std::thread::spawn(move || {
                // A missing or unreachable remote counts as no new commits.
                let news = upstream::fetch_changes(&mut Session::silent(&server.context()));
                let waiting = find_waiting(&server).unwrap_or_default();
                let mut known = server.upstream.0.lock().unwrap_or_else(PoisonError::into_inner);
                known.news = news.ok().flatten();
                known.waiting = waiting;
            });
        }
        known.news.clone()
    }

    /// The pull requests that waited for signatures at the latest check.
    pub(super) fn waiting(&self) -> Vec<WaitingRequest> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).waiting.clone()
    }

    /// Updates the checkout to the new commits.
    ///
    /// # Errors
    /// As [`upstream::update`].
    pub(super) fn update(&self, server: &Server) -> Result<(), WorkflowError> {
        let news = self.0.lock().unwrap_or_else(PoisonError::into_inner).news.take();
        let Some(news) = news else { return Ok(()) };
        let updated = upstream::update(&news, &mut Session::silent(&server.context()));
        server.plan_cache.invalidate();
        // Check the remote again on the next request.
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = LastFetch::default();
        updated
    }
}

fn find_waiting(server: &Server) -> Result<Vec<WaitingRequest>, WorkflowError> {
    let context = server.context();
    let (mut found, _) = open_requests::list(&mut Session::silent(&context))?;
    found.retain(|part| part.state == PlanState::Waiting);
    let masker = masker::for_context(&context);
    let requests = found.chunk_by(RequestStatus::is_listed_with).filter_map(|parts| {
        let description = open_requests::describe(parts, &masker)?;
        Some(WaitingRequest { description, command: parts.first()?.approve_command() })
    });
    Ok(requests.collect())
}
