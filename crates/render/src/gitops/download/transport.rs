//! Sends one HTTP request, within the limits on size and time.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use countersign_core::error_chain;
use countersign_project::runtime::RequestRuntime;
use futures_util::future::{Either, select};
use reqwest::{Client, RequestBuilder, redirect};
use url::Url;

use super::http::{Request, Response, too_large};
use super::resolver::{self, PinnedNames};
use super::{Fetched, address};
use crate::gitops::cache::Memo;
use crate::gitops::engine::Engine;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const INTERRUPT_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Transport {
    client: Client,
    runtime: RequestRuntime,
    names: Arc<PinnedNames>,
    /// Servers that took no connection, so that only one application waits for each.
    unreachable: Memo<String>,
}

/// A URL may have a signature in its query.
fn describe(error: reqwest::Error) -> String {
    error_chain::to_line(&error.without_url())
}

impl Transport {
    fn start(is_loopback: bool, timeout: Duration) -> Fetched<Arc<Self>> {
        let names = Arc::new(PinnedNames::default());
        let builder = Client::builder()
            .dns_resolver(Arc::clone(&names))
            .redirect(redirect::Policy::none())
            .user_agent(concat!("countersign/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(timeout);
        let client = if is_loopback { builder.no_proxy() } else { builder }.build();
        let runtime = RequestRuntime::start().map_err(|error| error.to_string())?;
        Ok(Arc::new(Self {
            client: client.map_err(describe)?,
            runtime,
            names,
            unreachable: Memo::default(),
        }))
    }
}

/// `None` if the body exceeds the limit.
async fn receive(request: RequestBuilder, limit: u64) -> reqwest::Result<Option<Response>> {
    let mut response = request.send().await?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        if body.len() as u64 > limit {
            return Ok(None);
        }
    }
    let headers = response.headers().iter();
    let headers =
        headers.filter_map(|(name, one)| Some((name.to_string(), one.to_str().ok()?.into())));
    Ok(Some(Response { status: response.status().as_u16(), headers: headers.collect(), body }))
}

impl Engine {
    fn transport(&self, url: &Url) -> Fetched<Arc<Transport>> {
        let is_loopback = address::is_loopback(url);
        let timeout = Duration::from_secs(self.setup.settings.max_download_seconds);
        let start = || Transport::start(is_loopback, timeout);
        self.downloads.transport.get_or(&is_loopback.to_string(), start)
    }

    /// Runs a task until it ends or the user interrupts.
    fn run_task<T: Send + 'static>(
        &self,
        transport: &Transport,
        task: impl Future<Output = T> + Send + 'static,
    ) -> Fetched<T> {
        let interrupted = Arc::clone(&self.setup.repository.environment().interrupted);
        let interrupt = async move {
            while !interrupted() {
                tokio::time::sleep(INTERRUPT_INTERVAL).await;
            }
        };
        match transport.runtime.run(select(Box::pin(task), Box::pin(interrupt))) {
            Some(Either::Left((result, _))) => Ok(result),
            Some(Either::Right(_)) | None => Err("interrupted".to_owned()),
        }
    }

    /// The addresses that requests to a URL's host go to for the rest of the command.
    pub(super) fn resolve(&self, url: &Url) -> Fetched<Vec<IpAddr>> {
        let (transport, host) = (self.transport(url)?, url.host_str().unwrap_or_default());
        Ok(transport.names.0.get_or(host, || {
            let name = host.to_owned();
            let task =
                async { tokio::time::timeout(CONNECT_TIMEOUT, resolver::look_up(name)).await };
            self.run_task(&transport, task).ok().and_then(Result::ok).unwrap_or_default()
        }))
    }

    pub(super) fn send(&self, url: &Url, request: Request<'_>) -> Fetched<Response> {
        let (transport, server) = (self.transport(url)?, address::authority(url));
        if let Some(why) = transport.unreachable.get(&server) {
            return Err(why);
        }
        let is_confidential = address::is_loopback(url) || url.scheme() == "https";
        let mut builder = match request.form.filter(|_| is_confidential) {
            Some(form) => transport
                .client
                .post(url.clone())
                .header("content-type", "application/x-www-form-urlencoded")
                .body(form.to_owned()),
            None => transport.client.get(url.clone()),
        };
        if let Some(login) = request.login.filter(|_| is_confidential) {
            builder = builder.header("authorization", login);
        }
        let limit = self.setup.settings.max_download_bytes;
        match self.run_task(&transport, receive(builder.header("accept", request.accept), limit))? {
            Ok(response) => response.ok_or_else(|| too_large(limit)),
            Err(error) if error.is_connect() => {
                Err(transport.unreachable.get_or(&server, || describe(error)))
            }
            Err(error) => Err(describe(error)),
        }
    }
}
