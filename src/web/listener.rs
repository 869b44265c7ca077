//! Where the server listens: the loopback address, or a socket that only its owner can open.

use std::future::Future;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use axum::Router;
use countersign_core::document::exit_code::Code;
use countersign_core::error_chain;
use countersign_project::files;
use countersign_project::workflow_error::WorkflowError;

/// How long in-flight requests have to finish at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Where the page is served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListenAddress {
    /// A loopback port; 0 picks a free one.
    Port(u16),
    /// A Unix socket in a folder that only its owner can access.
    Socket(PathBuf),
}

impl Default for ListenAddress {
    fn default() -> Self {
        Self::Port(0)
    }
}

/// A bound TCP or Unix socket.
pub(super) enum Listener {
    Port(std::net::TcpListener, u16),
    Socket(std::os::unix::net::UnixListener, PathBuf),
}

impl Listener {
    /// Binds to the address.
    ///
    /// # Errors
    /// The address is in use, or other users could open the socket.
    pub(super) fn bind(place: &ListenAddress) -> Result<Self, WorkflowError> {
        match place {
            ListenAddress::Port(port) => {
                let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, *port));
                let listener = listener.map_err(|error| {
                    let message = format!("port {port} of 127.0.0.1 cannot be used");
                    WorkflowError::new(Code::Error, message)
                        .because(error.to_string())
                        .hint("choose another port, or omit it to use a free one")
                })?;
                listener.set_nonblocking(true).map_err(WorkflowError::general)?;
                let port = listener.local_addr().map_err(WorkflowError::general)?.port();
                Ok(Self::Port(listener, port))
            }
            ListenAddress::Socket(path) => {
                check_private_parent(path)?;
                let listener = std::os::unix::net::UnixListener::bind(path).map_err(|error| {
                    let message = format!("{} cannot be a socket", path.display());
                    WorkflowError::new(Code::Error, message)
                        .because(error.to_string())
                        .hint("name a path that does not exist yet")
                })?;
                std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600))
                    .map_err(WorkflowError::general)?;
                listener.set_nonblocking(true).map_err(WorkflowError::general)?;
                Ok(Self::Socket(listener, path.clone()))
            }
        }
    }

    /// The TCP port; `None` for a Unix socket.
    pub(super) fn port(&self) -> Option<u16> {
        match self {
            Self::Port(_, port) => Some(*port),
            Self::Socket(..) => None,
        }
    }

    /// Serves until `stop` completes, then gives in-flight requests [`SHUTDOWN_TIMEOUT`] to finish.
    ///
    /// # Errors
    /// The socket cannot be registered with the runtime.
    pub(super) async fn serve<S>(
        self,
        router: Router,
        stop: impl Fn() -> S,
    ) -> Result<(), WorkflowError>
    where
        S: Future<Output = ()> + Send + 'static,
    {
        let late = async {
            stop().await;
            tokio::time::sleep(SHUTDOWN_TIMEOUT).await;
        };
        match self {
            Self::Port(listener, _) => {
                let listener =
                    tokio::net::TcpListener::from_std(listener).map_err(WorkflowError::general)?;
                let server = axum::serve(listener, router).with_graceful_shutdown(stop());
                race(server.into_future(), late).await;
            }
            Self::Socket(listener, path) => {
                let listener =
                    tokio::net::UnixListener::from_std(listener).map_err(WorkflowError::general)?;
                let server = axum::serve(listener, router).with_graceful_shutdown(stop());
                race(server.into_future(), late).await;
                // The socket may already have been removed.
                let _gone = std::fs::remove_file(path);
            }
        }
        Ok(())
    }
}

/// Waits until either future completes.
async fn race<T>(one: impl Future<Output = T>, other: impl Future<Output = ()>) {
    let (mut one, mut other) = (std::pin::pin!(one), std::pin::pin!(other));
    std::future::poll_fn(|context| {
        match one.as_mut().poll(context).is_ready() || other.as_mut().poll(context).is_ready() {
            true => std::task::Poll::Ready(()),
            false => std::task::Poll::Pending,
        }
    })
    .await;
}

/// Requires a private folder: between `bind` and `chmod`, only the folder protects the socket.
fn check_private_parent(path: &Path) -> Result<(), WorkflowError> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let folder = parent.unwrap_or(Path::new("."));
    let refused = |cause: String| {
        let message = format!("others can open the directory of {}", path.display());
        WorkflowError::new(Code::Error, message)
            .because(cause)
            .hint("create a private directory: `mkdir -m 700 DIR`")
    };
    let checked = files::open_folder(folder).and_then(|folder| folder.check_private());
    checked.map_err(|error| refused(error_chain::to_line(&error)))?;
    let mode = std::fs::metadata(folder).map_err(|error| refused(error.to_string()))?;
    match mode.permissions().mode() & 0o077 {
        0 => Ok(()),
        more => Err(refused(format!("its mode gives them {more:03o}"))),
    }
}
