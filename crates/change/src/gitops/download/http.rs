//! HTTP requests that follow only allowed redirects, and send a login only to its own server.

use std::collections::BTreeMap;

use url::Url;

use super::{Fetched, address};
use crate::gitops::engine::Engine;

const MAX_REDIRECTS: usize = 8;

pub(super) struct Response {
    pub(super) status: u16,
    /// By their names in lower case.
    pub(super) headers: BTreeMap<String, String>,
    pub(super) body: Vec<u8>,
}

impl Response {
    pub(super) fn into_body(self) -> Fetched<Vec<u8>> {
        match self.status {
            200 => Ok(self.body),
            status @ (401 | 403) => Err(format!(
                "the server answers {status}; log in with `helm registry login`, `helm repo add` or ~/.netrc"
            )),
            status => Err(format!("the server answers {status}")),
        }
    }
}

pub(super) fn too_large(limit: u64) -> String {
    format!("it is larger than {limit} bytes; raise `max-download-bytes` in `[gitops]`")
}

pub(super) fn same_origin(a: &str, b: &str) -> bool {
    matches!((Url::parse(a), Url::parse(b)), (Ok(a), Ok(b)) if a.origin() == b.origin())
}

impl Engine {
    /// Gets a file from a permitted URL.
    pub(super) fn get(&self, url: &str) -> Fetched<Vec<u8>> {
        self.request(url, "*/*", self.logins().for_file(url).as_deref())?.into_body()
    }

    pub(super) fn request(
        &self,
        first: &str,
        accept: &str,
        login: Option<&str>,
    ) -> Fetched<Response> {
        let mut url = first.to_owned();
        for _ in 0..=MAX_REDIRECTS {
            let response = self.send(&url, accept, login.filter(|_| same_origin(first, &url)))?;
            let to = response.headers.get("location").filter(|_| response.status / 100 == 3);
            let Some(to) = to else { return Ok(response) };
            let to = address::follow(&url, to)?;
            url = address::permitted(&self.setup.settings, &to)
                .ok_or_else(|| format!("it redirects; {}", address::how_to_allow(&to)))?;
        }
        Err("it redirects too often".to_owned())
    }

    #[cfg(not(feature = "download"))]
    fn send(&self, _: &str, _: &str, _: Option<&str>) -> Fetched<Response> {
        Err("this program was built without the feature `download`".to_owned())
    }
}
