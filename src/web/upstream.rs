//! Polls the Git remote for new commits while a page is open.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::Server;
use super::browser_user::Visitor;
use crate::request::News;
use crate::workflow::{Session, WorkflowError, upstream};

/// Minimum time between checks of the remote.
const OFTEN: Duration = Duration::from_secs(30);

#[derive(Default)]
struct Known {
    news: Option<News>,
    asked: Option<Instant>,
}

/// The result of the latest check.
#[derive(Default)]
pub(super) struct Upstream(Mutex<Known>);

impl Upstream {
    /// Returns the cached result, and refreshes it in the background if it is old.
    pub(super) fn news(&self, server: &Arc<Server>) -> Option<News> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.asked.is_none_or(|asked| asked.elapsed() > OFTEN) {
            known.asked = Some(Instant::now());
            let server = Arc::clone(server);
            std::thread::spawn(move || {
                let mut visitor = Visitor::reading();
                // A missing or unreachable remote counts as no new commits.
                let news = upstream::news(&mut Session::new(&server.context(), &mut visitor));
                let mut known = server.upstream.0.lock().unwrap_or_else(PoisonError::into_inner);
                known.news = news.ok().flatten();
            });
        }
        known.news.clone()
    }

    /// Updates the checkout to the new commits.
    ///
    /// # Errors
    /// As [`upstream::update`].
    pub(super) fn update(&self, server: &Server) -> Result<(), WorkflowError> {
        let news = self.0.lock().unwrap_or_else(PoisonError::into_inner).news.take();
        let Some(news) = news else { return Ok(()) };
        let mut visitor = Visitor::reading();
        let updated = upstream::update(&news, &mut Session::new(&server.context(), &mut visitor));
        server.board.forget();
        // Check the remote again on the next request.
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Known::default();
        updated
    }
}
