//! Reads one repository of a registry. Sources: the OCI distribution specification, and the token
//! authentication of Distribution.

use serde_json::Value;
use url::{Url, form_urlencoded};

use super::http::{Place, Redirects, Request, Response};
use super::logins::RegistryLogin;
use super::{Fetched, address};
use crate::gitops::engine::Engine;
use crate::gitops::value::Fields;

const MANIFESTS: &str = "application/vnd.oci.image.manifest.v1+json, application/vnd.oci.image.index.v1+json, \
    application/vnd.docker.distribution.manifest.v2+json";
const MAX_TAG_PAGES: usize = 100;
const HUB_SERVER: &str = "registry-1.docker.io";
const HUB_TOKENS: &str = "https://auth.docker.io/token";

pub(super) struct Registry<'e> {
    engine: &'e Engine,
    host: String,
    name: String,
    /// The repository in the API, with a final slash.
    base: Place,
}

pub(super) fn json(bytes: &[u8]) -> Fetched<Value> {
    serde_json::from_slice(bytes).map_err(|_| "the registry's answer is not JSON".to_owned())
}

impl<'e> Registry<'e> {
    pub(super) fn new(engine: &'e Engine, place: &Place) -> Fetched<Self> {
        let url = &place.url;
        let (host, name) = (address::authority(url), url.path().trim_matches('/').to_owned());
        let is_plain =
            url.scheme() == "http" || (url.scheme() == "oci" && address::is_loopback(url));
        let server = if host == "docker.io" { HUB_SERVER } else { &host };
        let base = format!("{}://{server}/v2/{name}/", if is_plain { "http" } else { "https" });
        let base = Place { named_from: place.named_from, ..Place::allowed(&base)? };
        Ok(Self { engine, host, name, base })
    }

    /// What a tag points to now.
    pub(super) fn manifest(&self, tag: &str) -> Fetched<Vec<u8>> {
        // Tags have `_` in place of the `+` of a version.
        let tag = tag.replace('+', "_");
        let is_valid = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        if tag.starts_with('.') || !tag.chars().all(is_valid) {
            return Err("it is not a valid tag".to_owned());
        }
        self.get(&format!("manifests/{tag}"), Redirects::Allowed)?.into_body()
    }

    /// One of the `manifests` or `blobs`, verified. Most registries redirect these to a storage service.
    pub(super) fn by_digest(&self, kind: &str, digest: &str) -> Fetched<Vec<u8>> {
        let fetch = || self.get(&format!("{kind}/{digest}"), Redirects::Anywhere)?.into_body();
        self.engine.by_digest(digest, fetch)
    }

    pub(super) fn tags(&self) -> Fetched<Vec<String>> {
        let (mut tags, mut query) = (Vec::new(), String::new());
        for _ in 0..MAX_TAG_PAGES {
            let response = self.get(&format!("tags/list?{query}"), Redirects::Allowed)?;
            let next = response.headers.get("link").and_then(|link| link.split(['?', '>']).nth(1));
            let next = next.map(str::to_owned);
            tags.extend(json(&response.into_body()?)?.texts("tags").into_iter().map(Into::into));
            let Some(next) = next else { return Ok(tags) };
            query = next;
        }
        Err("it has too many tags".to_owned())
    }

    fn get(&self, path: &str, redirects: Redirects) -> Fetched<Response> {
        let url = self.base.url.join(path).map_err(|error| error.to_string())?;
        let place = Place { url, ..self.base };
        let send = |login: Option<&str>| {
            self.engine
                .request(&place, Request { accept: MANIFESTS, ..Request::get(login, redirects) })
        };
        let (tokens, key) = (&self.engine.downloads.tokens, self.base.url.as_str());
        let known = tokens.get(key).transpose()?;
        let response = send(known.as_deref())?;
        let challenge = response.headers.get("www-authenticate").filter(|_| response.status == 401);
        let Some(challenge) = challenge else { return Ok(response) };
        let login = match known {
            None => tokens.get_or(key, || self.log_in(challenge))?,
            Some(_expired) => self.log_in(challenge)?,
        };
        send(Some(&login))
    }

    /// Answers a challenge with the value for `Authorization`.
    fn log_in(&self, challenge: &str) -> Fetched<String> {
        // An index must not be able to use the user's access to a registry that it names.
        let is_allowed = self.base.named_from.is_none();
        let login = is_allowed.then(|| self.engine.logins().for_registry(&self.host)).flatten();
        if challenge.to_lowercase().starts_with("bearer") {
            return self.request_token(challenge, login.as_ref());
        }
        match login {
            Some(RegistryLogin::Basic(header)) => Ok(header),
            Some(RegistryLogin::IdentityToken(_)) | None => {
                Err(format!("log in with `helm registry login {}`", self.host))
            }
        }
    }

    fn request_token(&self, challenge: &str, login: Option<&RegistryLogin>) -> Fetched<String> {
        let mut server = self.token_server(parameter(challenge, "realm"), login.is_some())?;
        let scope = format!("repository:{}:pull", self.name);
        let wanted = [("service", parameter(challenge, "service")), ("scope", &scope)];
        let (mut header, mut form) = (None, None);
        match login {
            Some(RegistryLogin::IdentityToken(token)) => {
                let grant = [
                    ("grant_type", "refresh_token"),
                    ("refresh_token", token),
                    ("client_id", "countersign"),
                ];
                let mut body = form_urlencoded::Serializer::new(String::new());
                form = Some(body.extend_pairs(wanted).extend_pairs(grant).finish());
            }
            Some(RegistryLogin::Basic(basic)) => header = Some(basic.as_str()),
            None => {}
        }
        if form.is_none() {
            server.url.query_pairs_mut().extend_pairs(wanted);
        }
        let request = Request { form: form.as_deref(), ..Request::get(header, Redirects::Allowed) };
        let answer = json(&self.engine.request(&server, request)?.into_body()?)?;
        Ok(format!("Bearer {}", answer.text_or("token", answer.text("access_token"))))
    }

    /// A server elsewhere hands out anonymous tokens. It gets a login only if it is allowed.
    fn token_server(&self, realm: &str, has_login: bool) -> Fetched<Place> {
        let url =
            Url::parse(realm).map_err(|error| format!("its token server is no URL: {error}"))?;
        let is_hub = self.base.url.host_str() == Some(HUB_SERVER) && realm == HUB_TOKENS;
        if is_hub || url.origin() == self.base.url.origin() {
            return Ok(Place { url, ..self.base });
        }
        let redirects = if has_login { Redirects::Allowed } else { Redirects::Anywhere };
        self.engine.follow(&self.base, realm, redirects).map_err(|why| format!("to log in, {why}"))
    }
}

fn parameter<'c>(challenge: &'c str, name: &str) -> &'c str {
    let rest = challenge.split_once(&format!("{name}=\"")).map_or("", |(_, rest)| rest);
    rest.split('"').next().unwrap_or_default()
}
