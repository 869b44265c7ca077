//! Downloads charts from a repository with an `index.yaml`.

use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Digest;
use countersign_manifest::{Limits, read, text};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::http::{Place, Redirects, Request};
use super::{Fetched, archive, version};
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Download;
use crate::gitops::tree::Tree;
use crate::gitops::value::{Fields, plain};

/// The versions of each chart.
pub(super) type Index = BTreeMap<String, BTreeMap<String, Archive>>;

#[derive(Serialize, Deserialize)]
pub(super) struct Archive {
    /// Relative to the index, or the URL of a file or of a tag in a registry.
    link: String,
    digest: Option<String>,
}

impl Engine {
    pub(super) fn chart_from_index(
        &self,
        url: &str,
        name: &str,
        range: &str,
    ) -> Fetched<(Tree, Download)> {
        let place = Place::allowed(&format!("{url}/index.yaml"))?;
        let index = self.downloads.indexes.get_or(url, || self.index(&place))?;
        let versions = index.get(name).ok_or("the repository has no such chart")?;
        let chosen = version::highest(range, versions.keys().map(String::as_str));
        let Archive { link, digest } =
            chosen.and_then(|chosen| versions.get(chosen)).ok_or("there is no such version")?;
        let redirects = if digest.is_some() { Redirects::Anywhere } else { Redirects::Allowed };
        let location = self.follow(&place, link, redirects)?;
        let get = || self.get_archive(&location, &place, redirects);
        let bytes = match digest {
            _ if location.url.scheme() == "oci" => {
                self.linked_chart(&location, digest.as_deref())?
            }
            Some(digest) => self.by_digest(digest, get)?,
            None => get()?,
        };
        let files = archive::unpack(&bytes, self.setup.settings.max_download_bytes)?;
        let digest = format!("sha256:{}", Digest::of(&bytes));
        let tree = Tree::of_files(digest.clone(), archive::chart_root(files));
        Ok((tree, Download { digest, pinned: false }))
    }

    /// Helm sends the login of a repository to every path of its server.
    fn get_archive(
        &self,
        archive: &Place,
        index: &Place,
        redirects: Redirects,
    ) -> Fetched<Vec<u8>> {
        let is_same_server = archive.url.origin() == index.url.origin();
        match self.logins().for_file(index.url.as_str()).filter(|_| is_same_server) {
            Some(login) => {
                self.request(archive, Request::get(Some(&login), redirects))?.into_body()
            }
            None => self.get(archive, redirects),
        }
    }

    fn index(&self, place: &Place) -> Fetched<Arc<Index>> {
        let bytes = self.get(place, Redirects::Allowed)?;
        let entry = self.entry(&Digest::of(&bytes).to_string(), "index");
        let index = self.cached(&entry, || parse_index(&bytes));
        index.map(Arc::new).map_err(|failure| format!("{}: {}", failure.reason, failure.detail))
    }
}

/// Its size is limited by `max-download-bytes` alone: large ones exceed the limit on manifests.
fn parse_index(bytes: &[u8]) -> Built<Index> {
    let invalid = || Failure::new("index.yaml is not valid YAML");
    let text = text::utf8(bytes).map_err(|problem| invalid().because(problem))?;
    let limits =
        Limits { max_bytes: bytes.len().max(Limits::default().max_bytes), ..Limits::default() };
    let documents = read::documents(text, &limits).map_err(|problems| {
        invalid().because(problems.first().map(ToString::to_string).unwrap_or_default())
    })?;
    let charts = documents.iter().take(1).flat_map(|document| document.value.members("entries"));
    let index = charts.map(|(name, versions)| {
        (name.clone(), versions.list("").iter().filter_map(parse_version).collect_map())
    });
    Ok(index.collect_map())
}

fn parse_version(entry: &Value) -> Option<(String, Archive)> {
    let link = (*entry.texts("urls").first()?).to_owned();
    let digest = Some(entry.text("digest").to_owned()).filter(|digest| !digest.is_empty());
    Some((plain(entry.at("version")), Archive { link, digest }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_may_be_larger_than_a_manifest() {
        let padding = format!("# {}\n", "x".repeat(Limits::default().max_bytes));
        let text = padding + "entries: {web: [{version: 1.0.0, urls: [web.tgz]}]}\n";
        assert_eq!(parse_index(text.as_bytes()).unwrap()["web"]["1.0.0"].link, "web.tgz");
    }
}
