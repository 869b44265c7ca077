//! Pulls artifacts from a registry. Source: the OCI distribution specification.

use std::sync::Arc;

use countersign_core::document::ids::Digest;
use serde_json::Value;
use url::Url;

use super::http::{Response, same_origin};
use super::{Fetched, Revision, address, archive, version};
use crate::gitops::engine::Engine;
use crate::gitops::failure::Built;
use crate::gitops::inputs::{Download, Inputs};
use crate::gitops::tree::Tree;
use crate::gitops::value::Fields;

/// The media type of the layer that holds a chart.
pub(super) const CHART: &str = "application/vnd.cncf.helm.chart.content.v1.tar+gzip";
const MANIFESTS: &str = "application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json";
const MAX_TAG_PAGES: usize = 100;

/// One repository of a registry.
struct Registry<'e> {
    engine: &'e Engine,
    host: String,
    name: String,
    /// The URL of the repository in the API.
    base: String,
}

fn json(bytes: &[u8]) -> Fetched<Value> {
    serde_json::from_slice(bytes).map_err(|_| "the registry's answer is not JSON".to_owned())
}

impl Engine {
    /// The files in the layer with `media_type`, or in the first layer if that is empty. The tree's
    /// id starts with the digest of the manifest.
    pub(in crate::gitops) fn download_artifact(
        &self,
        url: &str,
        revision: Revision<'_>,
        media_type: &str,
        inputs: &mut Inputs,
    ) -> Built<Arc<Tree>> {
        self.download(url, revision.text(), &format!("{revision:?} {media_type}"), inputs, |url| {
            let registry = Registry::new(self, url)?;
            let name = revision.text().rsplit('@').next().unwrap_or_default();
            let pinned = name.starts_with("sha256:");
            let bytes = if pinned {
                self.by_digest(name, || registry.read("manifests", name))?
            } else if matches!(revision, Revision::Range { .. }) || version::is_range(name) {
                let tags = registry.tags()?;
                registry.read("manifests", revision.select(tags.iter().map(String::as_str))?)?
            } else {
                registry.read("manifests", &name.replace('+', "_"))?
            };
            let manifest = json(&bytes)?;
            let fits = |one: &&Value| media_type.is_empty() || one.text("mediaType") == media_type;
            let layer = manifest.list("layers").iter().find(fits).ok_or("it has no such layer")?;
            let packed = layer.text("digest");
            let packed = self.by_digest(packed, || registry.read("blobs", packed))?;
            let mut files = archive::unpack(&packed, self.setup.settings.max_download_bytes)?;
            if layer.text("mediaType") == CHART {
                files = archive::chart_root(files);
            }
            let digest = Digest::of(&bytes);
            let tree = Tree::of_files(format!("{digest} {media_type}"), files);
            Ok((tree, Download { digest: format!("sha256:{digest}"), pinned }))
        })
    }
}

impl<'e> Registry<'e> {
    fn new(engine: &'e Engine, url: &str) -> Fetched<Self> {
        let url = Url::parse(url).map_err(|error| error.to_string())?;
        let (host, name) = (address::authority(&url), url.path().trim_matches('/').to_owned());
        let is_plain =
            url.scheme() == "http" || (url.scheme() == "oci" && address::is_loopback(&url));
        let server = if host == "docker.io" { "registry-1.docker.io" } else { &host };
        let base = format!("{}://{server}/v2/{name}", if is_plain { "http" } else { "https" });
        Ok(Self { engine, host, name, base })
    }

    fn read(&self, kind: &str, reference: &str) -> Fetched<Vec<u8>> {
        let is_valid = |c: char| c.is_ascii_alphanumeric() || "._-:".contains(c);
        if reference.starts_with('.') || !reference.chars().all(is_valid) {
            return Err("it is not a valid tag".to_owned());
        }
        self.get(&format!("{kind}/{reference}"))?.into_body()
    }

    fn tags(&self) -> Fetched<Vec<String>> {
        let (mut tags, mut query) = (Vec::new(), String::new());
        for _ in 0..MAX_TAG_PAGES {
            let response = self.get(&format!("tags/list?{query}"))?;
            let next = response.headers.get("link").and_then(|link| link.split(['?', '>']).nth(1));
            let next = next.map(str::to_owned);
            tags.extend(json(&response.into_body()?)?.texts("tags").into_iter().map(Into::into));
            let Some(next) = next else { return Ok(tags) };
            query = next;
        }
        Err("it has too many tags".to_owned())
    }

    fn get(&self, path: &str) -> Fetched<Response> {
        let (url, tokens) = (format!("{}/{path}", self.base), &self.engine.downloads.tokens);
        let known = tokens.get(&self.base).transpose()?;
        let response = self.engine.request(&url, MANIFESTS, known.as_deref())?;
        let challenge = response.headers.get("www-authenticate").filter(|_| response.status == 401);
        let Some(challenge) = challenge else { return Ok(response) };
        let login = match known {
            None => tokens.get_or(&self.base, || self.log_in(challenge))?,
            Some(_expired) => self.log_in(challenge)?,
        };
        self.engine.request(&url, MANIFESTS, Some(&login))
    }

    /// Answers a challenge with the value for `Authorization`.
    fn log_in(&self, challenge: &str) -> Fetched<String> {
        let login = self.engine.logins().for_registry(&self.host);
        if !challenge.to_lowercase().starts_with("bearer") {
            return login.ok_or_else(|| format!("log in with `helm registry login {}`", self.host));
        }
        let parameter = |name: &str| {
            let rest = challenge.split_once(&format!("{name}=\"")).map_or("", |(_, rest)| rest);
            rest.split('"').next().unwrap_or_default()
        };
        let realm = parameter("realm");
        let realm = match same_origin(realm, &self.base) {
            true => realm.to_owned(),
            false => address::permitted(&self.engine.setup.settings, realm).ok_or_else(|| {
                format!("its login is elsewhere; {}", address::how_to_allow(realm))
            })?,
        };
        let scope = format!("repository:{}:pull", self.name);
        let query = [("service", parameter("service")), ("scope", &scope)];
        let url = Url::parse_with_params(&realm, query).map_err(|error| error.to_string())?;
        let answer =
            json(&self.engine.request(url.as_str(), "*/*", login.as_deref())?.into_body()?)?;
        Ok(format!("Bearer {}", answer.text_or("token", answer.text("access_token"))))
    }
}
