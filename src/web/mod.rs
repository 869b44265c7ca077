//! The local web interface. It shows plans, signs decisions with the user's key and, if enabled,
//! applies plans. It listens only locally and serves only browsers that have logged in.

mod listener;
mod apply;
mod plan_cache;
mod decide;
mod login;
mod frame;
mod guard;
mod history;
mod plans;
mod routes;
mod upstream;
mod browser_user;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;

use self::listener::Listener;
use self::apply::Applies;
use self::plan_cache::Board;
use self::login::Door;
use self::guard::Guard;
use self::upstream::Upstream;
use crate::document::exit_code::Code;
use crate::workflow::{Context, WorkflowError};

pub use listener::Place;
pub use login::Invitation;

/// Further requests wait.
const AT_ONCE: usize = 4;
/// How often the server checks for an interrupt.
const LOOK: Duration = Duration::from_millis(200);

/// How the page is served.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Where it listens.
    pub place: Place,
    /// Whether approved plans can be applied from the browser.
    pub applies: bool,
}

/// State shared by all requests.
struct Server {
    context: Arc<Context>,
    guard: Guard,
    door: Door,
    board: Board,
    upstream: Upstream,
    /// The applies it started; `None` if applying is disabled.
    applies: Option<Applies>,
    turns: Semaphore,
}

impl Server {
    /// A fresh context, so that nothing is cached between requests.
    fn context(&self) -> Arc<Context> {
        Arc::new(self.context.renewed())
    }
}

/// Serves until interrupted. `tell` is called once a browser can connect.
///
/// # Errors
/// There is no project, the address is in use, or the login file cannot be written.
pub fn serve(
    context: &Context,
    settings: &Settings,
    tell: &mut dyn FnMut(&Invitation),
) -> Result<(), WorkflowError> {
    let context = Arc::new(context.renewed().in_folder(context.project()?));
    let failed = |error: std::io::Error| WorkflowError::of(Code::Error, &error);
    context.catch_signals().map_err(failed)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(failed)?;
    let listener = Listener::open(&settings.place)?;
    let door = Door::open(&context, &listener)?;
    tell(&door.invitation());
    let server = Arc::new(Server {
        guard: Guard::of(&listener, &door),
        door,
        board: Board::default(),
        upstream: Upstream::default(),
        applies: settings.applies.then(Applies::default),
        turns: Semaphore::new(AT_ONCE),
        context: Arc::clone(&context),
    });
    // Warm the cache for the first request.
    let first = Arc::clone(&server);
    std::thread::spawn(move || Board::look(&first).map(drop));
    let router = routes::router(&server);
    let served = runtime.block_on(listener.serve(router, || stopped(Arc::clone(&context))));
    server.door.close();
    // Waits for any signing or pushing in progress.
    drop(runtime);
    served
}

/// Completes when the process is interrupted.
async fn stopped(context: Arc<Context>) {
    while !context.is_interrupted() {
        tokio::time::sleep(LOOK).await;
    }
}
