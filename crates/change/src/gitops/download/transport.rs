//! Sends one HTTP request, within the limits on size and time.

use std::sync::Arc;
use std::time::Duration;

use countersign_core::error_chain;
use countersign_project::runtime::RequestRuntime;
use futures_util::future::{Either, select};
use reqwest::{Client, RequestBuilder, redirect};
use url::Url;

use super::http::{Response, too_large};
use super::{Fetched, address};
use crate::gitops::cache::Memo;
use crate::gitops::engine::Engine;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const INTERRUPT_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Transport {
    client: Client,
    runtime: RequestRuntime,
    /// Servers that took no connection, so that only one application waits for each.
    unreachable: Memo<String>,
}

/// A URL may have a signature in its query.
fn describe(error: reqwest::Error) -> String {
    error_chain::to_line(&error.without_url())
}

impl Transport {
    fn start(is_loopback: bool, timeout: Duration) -> Fetched<Arc<Self>> {
        let builder = Client::builder()
            .redirect(redirect::Policy::none())
            .user_agent(concat!("countersign/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(timeout);
        let client = if is_loopback { builder.no_proxy() } else { builder }.build();
        let runtime = RequestRuntime::start().map_err(|error| error.to_string())?;
        Ok(Arc::new(Self {
            client: client.map_err(describe)?,
            runtime,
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
    pub(super) fn send(&self, url: &str, accept: &str, login: Option<&str>) -> Fetched<Response> {
        let url = Url::parse(url).map_err(|error| error.to_string())?;
        let (server, is_loopback) = (address::authority(&url), address::is_loopback(&url));
        let timeout = Duration::from_secs(self.setup.settings.max_download_seconds);
        let start = || Transport::start(is_loopback, timeout);
        let transport = self.downloads.transport.get_or(&is_loopback.to_string(), start)?;
        if let Some(why) = transport.unreachable.get(&server) {
            return Err(why);
        }
        let login = login.filter(|_| is_loopback || url.scheme() == "https");
        let request = transport.client.get(url).header("accept", accept);
        let request = login.into_iter().fold(request, |to, one| to.header("authorization", one));
        let limit = self.setup.settings.max_download_bytes;
        let interrupted = Arc::clone(&self.setup.repository.environment().interrupted);
        let interrupt = async move {
            while !interrupted() {
                tokio::time::sleep(INTERRUPT_INTERVAL).await;
            }
        };
        match transport.runtime.run(select(Box::pin(receive(request, limit)), Box::pin(interrupt)))
        {
            Some(Either::Left((Ok(response), _))) => response.ok_or_else(|| too_large(limit)),
            Some(Either::Left((Err(error), _))) if error.is_connect() => {
                Err(transport.unreachable.get_or(&server, || describe(error)))
            }
            Some(Either::Left((Err(error), _))) => Err(describe(error)),
            Some(Either::Right(_)) | None => Err("interrupted".to_owned()),
        }
    }
}
