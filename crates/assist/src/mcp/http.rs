//! HTTP transport, for clients that cannot spawn a process. Listens on loopback and requires a
//! bearer token.

use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use countersign_commands::Context;
use countersign_commands::session::keys::random_hex;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_project::files::Mode;
use countersign_project::workflow_error::WorkflowError;
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use rmcp::transport::streamable_http_server::session::never::NeverSessionManager;
use rmcp::transport::streamable_http_server::{StreamableHttpServerConfig, StreamableHttpService};
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::{Server, runtime};

/// Maximum size of a request body.
const MAX_REQUEST_BYTES: usize = 1 << 20;
/// Path of the only resource.
const PATH: &str = "/mcp";
/// How often the server checks for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

type HttpResponse = Response<BoxBody<Bytes, Infallible>>;

/// Where the server can be reached.
#[derive(Debug)]
pub struct HttpEndpoint {
    /// The URL to connect to.
    pub url: String,
    /// The bearer token that clients must send.
    pub token: String,
    /// The file that holds the token while the server runs.
    pub file: PathBuf,
}

/// Serves on loopback until interrupted. Port 0 picks a free port. `tell` is called once clients
/// can connect.
///
/// # Errors
/// There is no project, the port is in use, or the token file cannot be written.
pub fn serve_http(
    context: &Context,
    allowed: super::Permissions,
    port: u16,
    tell: &mut dyn FnMut(&HttpEndpoint),
) -> Result<(), WorkflowError> {
    let server = Server::new(context, allowed)?;
    context.catch_signals().map_err(WorkflowError::general)?;
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| {
        WorkflowError::new(Code::Error, format!("port {port} of 127.0.0.1 cannot be used"))
            .because(error.to_string())
            .hint("choose another port, or omit it to use a free one")
    })?;
    listener.set_nonblocking(true).map_err(WorkflowError::general)?;
    let port = listener.local_addr().map_err(WorkflowError::general)?.port();

    let token = random_hex::<32>()?;
    let state = server.context.ensure_state(Code::Error)?;
    let folder = state.folder().ensure_private_folder("mcp")?;
    let name = format!("token-{port}");
    folder.replace(&name, token.as_bytes(), Mode::Private)?;

    let service = service(server, port);
    let accepted = Digest::of(token.as_bytes());
    let served = runtime()?.block_on(async {
        let listener = TcpListener::from_std(listener).map_err(WorkflowError::general)?;
        let url = format!("http://127.0.0.1:{port}{PATH}");
        tell(&HttpEndpoint { url, token, file: folder.path().join(&name) });
        while !context.is_interrupted() {
            match timeout(POLL_INTERVAL, listener.accept()).await {
                Ok(Ok((stream, _))) => {
                    let service = service.clone();
                    let answer = move |request| answer(request, accepted, service.clone());
                    let connection = http1::Builder::new()
                        .timer(TokioTimer::new())
                        .serve_connection(TokioIo::new(stream), service_fn(answer));
                    tokio::spawn(connection);
                }
                // Possibly transient, such as too many open files.
                Ok(Err(_)) => tokio::time::sleep(POLL_INTERVAL).await,
                Err(_nobody) => {}
            }
        }
        Ok(())
    });
    folder.remove(&name)?;
    served
}

type Service = StreamableHttpService<Server, NeverSessionManager>;

/// Builds the MCP service. Checks `Host` and `Origin` against this port to prevent DNS rebinding.
fn service(server: Server, port: u16) -> Service {
    let hosts = ["127.0.0.1", "localhost"].map(|host| format!("{host}:{port}"));
    let config = StreamableHttpServerConfig::default()
        .with_legacy_session_mode(false)
        .with_json_response(true)
        .with_allowed_origins(hosts.each_ref().map(|host| format!("http://{host}")))
        .with_allowed_hosts(hosts)
        .enforce_origin_validation()
        .with_max_request_body_bytes(MAX_REQUEST_BYTES);
    StreamableHttpService::new(move || Ok(server.clone()), Arc::default(), config)
}

async fn answer(
    request: Request<Incoming>,
    accepted: Digest,
    service: Service,
) -> Result<HttpResponse, Infallible> {
    let given = request.headers().get(AUTHORIZATION).and_then(|value| value.to_str().ok());
    // Compare digests, so that timing reveals nothing about the token.
    let known = given
        .and_then(|value| value.strip_prefix("Bearer "))
        .is_some_and(|token| Digest::of(token.as_bytes()) == accepted);
    let refused = |status, text: &'static str| {
        let mut answer = Response::new(Full::new(Bytes::from_static(text.as_bytes())).boxed());
        *answer.status_mut() = status;
        answer
    };
    if !known {
        let mut answer = refused(StatusCode::UNAUTHORIZED, "the token is missing or wrong\n");
        let scheme = hyper::header::HeaderValue::from_static("Bearer");
        answer.headers_mut().insert(WWW_AUTHENTICATE, scheme);
        return Ok(answer);
    }
    if request.uri().path() != PATH {
        return Ok(refused(StatusCode::NOT_FOUND, "there is only /mcp\n"));
    }
    Ok(service.handle(request).await)
}
