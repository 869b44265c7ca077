//! The local web interface. It shows plans and pull requests, signs decisions with the user's key and, if enabled,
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
mod pull_request;
mod routes;
mod upstream;
mod browser_user;

use std::sync::Arc;
use std::time::Duration;

use countersign_commands::Context;
use countersign_project::workflow_error::WorkflowError;
use tokio::sync::Semaphore;

use self::apply::ApplyProcesses;
use self::guard::Guard;
use self::listener::Listener;
use self::login::Login;
use self::plan_cache::PlanCache;
use self::upstream::Upstream;

pub use listener::ListenAddress;
pub use login::LoginLink;

/// Further requests wait.
const MAX_CONCURRENT_PAGES: usize = 4;
/// How often the server checks for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How the page is served.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Where it listens.
    pub address: ListenAddress,
    /// Whether approved plans can be applied from the browser.
    pub applies: bool,
}

/// State shared by all requests.
struct Server {
    context: Arc<Context>,
    guard: Guard,
    login: Login,
    plan_cache: PlanCache,
    upstream: Upstream,
    /// The applies it started; `None` if applying is disabled.
    applies: Option<ApplyProcesses>,
    permits: Semaphore,
}

impl Server {
    /// A fresh context, so that nothing is cached between requests.
    fn context(&self) -> Arc<Context> {
        Arc::new(self.context.with_empty_cache())
    }
}

/// Serves until interrupted. `tell` is called once a browser can connect.
///
/// # Errors
/// There is no project, the address is in use, or the login file cannot be written.
pub fn serve(
    context: &Context,
    settings: &Settings,
    tell: &mut dyn FnMut(&LoginLink),
) -> Result<(), WorkflowError> {
    let context = Arc::new(context.with_empty_cache().in_folder(context.project()?));
    if settings.applies {
        // Fail now instead of when someone presses the button.
        context.trusted_folder(true)?;
    }
    context.catch_signals().map_err(WorkflowError::general)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(WorkflowError::general)?;
    let listener = Listener::bind(&settings.address)?;
    let door = Login::create(&context, &listener)?;
    tell(&door.link());
    let server = Arc::new(Server {
        guard: Guard::new(&listener, &door),
        login: door,
        plan_cache: PlanCache::default(),
        upstream: Upstream::default(),
        applies: settings.applies.then(ApplyProcesses::default),
        permits: Semaphore::new(MAX_CONCURRENT_PAGES),
        context: Arc::clone(&context),
    });
    // Warm the cache for the first request.
    let first = Arc::clone(&server);
    std::thread::spawn(move || PlanCache::snapshot(&first).map(drop));
    let router = routes::router(&server);
    let served =
        runtime.block_on(listener.serve(router, || wait_for_interrupt(Arc::clone(&context))));
    server.login.close();
    // Waits for any signing or pushing in progress.
    drop(runtime);
    served
}

/// Completes when the process is interrupted.
async fn wait_for_interrupt(context: Arc<Context>) {
    while !context.is_interrupted() {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
