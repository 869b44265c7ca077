//! HTTP requests that check each address before they connect, and send a login only to its own server.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use countersign_project::config::Gitops;
use url::Url;

use super::retry::{Attempt, is_busy};
use super::zone::{self, Zone};
use super::{Fetched, address};
use crate::gitops::engine::Engine;

const MAX_REDIRECTS: usize = 8;

/// A URL that may be contacted, if its addresses pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) url: Url,
    /// The zone of the server that has named it; `None` if the trusted side allows it.
    pub(super) named_from: Option<Zone>,
}

/// Where a request may be redirected to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Redirects {
    /// To what the trusted side allows.
    Allowed,
    /// Also to other hosts. They cannot change the content, because the caller knows its digest.
    Anywhere,
}

#[derive(Clone, Copy)]
pub(super) struct Request<'r> {
    pub(super) accept: &'r str,
    /// The value of `Authorization`.
    pub(super) login: Option<&'r str>,
    /// The body of a POST. It is a credential too.
    pub(super) form: Option<&'r str>,
    pub(super) redirects: Redirects,
}

pub(super) struct Response {
    pub(super) status: u16,
    /// By their names in lower case.
    pub(super) headers: BTreeMap<String, String>,
    pub(super) body: Vec<u8>,
}

impl Place {
    pub(super) fn allowed(url: &str) -> Fetched<Self> {
        Ok(Self { url: Url::parse(url).map_err(|error| error.to_string())?, named_from: None })
    }

    /// Where a link or a redirect of this place leads. `zone` is where this place is.
    fn follow(
        &self,
        link: &str,
        zone: Zone,
        redirects: Redirects,
        settings: &Gitops,
    ) -> Fetched<Self> {
        let url = self.url.join(link).map_err(|error| error.to_string())?;
        if let Some(allowed) = address::permitted(settings, url.as_str()) {
            return Self::allowed(&allowed);
        }
        let keeps_tls = match url.scheme() {
            "https" | "oci" => true,
            "http" => self.url.scheme() == "http",
            _ => false,
        };
        let how_to_allow = address::how_to_allow(url.as_str());
        if redirects == Redirects::Allowed && !address::is_consented(settings, url.as_str()) {
            Err(format!("it leads to another source; {how_to_allow}"))
        } else if !keeps_tls {
            Err(format!("it leads to an address without TLS; {how_to_allow}"))
        } else {
            Ok(Self { url, named_from: Some(zone) })
        }
    }
}

impl<'r> Request<'r> {
    pub(super) fn get(login: Option<&'r str>, redirects: Redirects) -> Self {
        Self { accept: "*/*", login, form: None, redirects }
    }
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

    pub(super) fn redirect(&self) -> Option<&str> {
        self.headers.get("location").filter(|_| self.status / 100 == 3).map(String::as_str)
    }

    fn retry_after(&self) -> Option<Duration> {
        self.headers.get("retry-after")?.trim().parse().ok().map(Duration::from_secs)
    }
}

pub(super) fn too_large(limit: u64) -> String {
    format!("it is larger than {limit} bytes; raise `max-download-bytes` in `[gitops]`")
}

impl Engine {
    /// Gets a file, with the user's login if the trusted side allows its place.
    pub(super) fn get(&self, place: &Place, redirects: Redirects) -> Fetched<Vec<u8>> {
        let login = place.named_from.is_none().then(|| self.logins().for_file(place.url.as_str()));
        self.request(place, Request::get(login.flatten().as_deref(), redirects))?.into_body()
    }

    /// Sends a request, and follows its redirects.
    pub(super) fn request(&self, first: &Place, request: Request<'_>) -> Fetched<Response> {
        let mut place = first.clone();
        for _ in 0..=MAX_REDIRECTS {
            let anonymous = Request { login: None, form: None, ..request };
            let is_first_server = place.url.origin() == first.url.origin();
            let response =
                self.request_once(&place, if is_first_server { request } else { anonymous })?;
            let Some(link) = response.redirect() else { return Ok(response) };
            place = self.follow(&place, link, request.redirects)?;
        }
        Err("it redirects too often".to_owned())
    }

    /// Sends a request to one place, until its server is not busy.
    pub(super) fn request_once(&self, place: &Place, request: Request<'_>) -> Fetched<Response> {
        zone::check(&self.addresses(&place.url)?, place.named_from)?;
        self.with_retries(&address::authority(&place.url), || {
            match self.send(&place.url, request) {
                Ok(response) if is_busy(response.status) => {
                    Attempt::Busy(response.status, response.retry_after())
                }
                result => Attempt::Final(result),
            }
        })
    }

    /// Where a link or a redirect that was received from a place leads.
    pub(super) fn follow(&self, from: &Place, link: &str, redirects: Redirects) -> Fetched<Place> {
        let zone = Zone::of_server(&self.addresses(&from.url)?);
        from.follow(link, zone, redirects, &self.setup.settings)
    }

    fn addresses(&self, url: &Url) -> Fetched<Vec<IpAddr>> {
        zone::literal_address(url).map_or_else(|| self.resolve(url), |address| Ok(vec![address]))
    }

    #[cfg(not(feature = "download"))]
    fn resolve(&self, _: &Url) -> Fetched<Vec<IpAddr>> {
        Ok(Vec::new())
    }

    #[cfg(not(feature = "download"))]
    fn send(&self, _: &Url, request: Request<'_>) -> Fetched<Response> {
        let _unsent = (request.accept, request.login, request.form);
        Err("this binary was built without the feature `download`".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_host_is_followed_only_for_known_content_and_with_tls() {
        let settings = Gitops { allow: vec!["https://a.example/team".into()], ..Gitops::default() };
        let from = Place::allowed("https://a.example/team/chart.tgz").unwrap();
        let follow = |link, redirects| {
            from.follow(link, Zone::Public, redirects, &settings).map(|to| to.named_from)
        };
        assert_eq!(follow("other.tgz", Redirects::Allowed), Ok(None));
        let storage = "https://b.example/07/x?sig=a%2Fb";
        assert_eq!(follow(storage, Redirects::Anywhere), Ok(Some(Zone::Public)));
        assert!(follow(storage, Redirects::Allowed).unwrap_err().contains("to `allow`"));
        for link in ["http://b.example/x", "http://a.example/team/x", "file:///x"] {
            assert!(
                follow(link, Redirects::Anywhere).unwrap_err().contains("without TLS"),
                "{link}"
            );
        }
    }
}
