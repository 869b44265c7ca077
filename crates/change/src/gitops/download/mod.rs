//! Downloads charts and bases before they are built, from the sources that the trusted side allows.
//!
//! Content is cached by digest. What a name such as a tag points to is asked anew by each command,
//! so that two machines never disagree because of their caches.

pub(super) mod address;
pub(super) mod archive;
mod git;
mod http;
mod logins;
mod oci;
#[cfg(feature = "download")]
mod transport;
pub(super) mod version;

use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_core::document::ids::Digest;
use countersign_project::git::redact_urls;
use serde_json::Value;

use super::cache::Memo;
use super::engine::Engine;
use super::failure::{Built, Failure};
use super::inputs::{Download, Inputs};
use super::tree::{Blob, Files, Tree};
use super::value::{Fields, parse, plain};

/// The error says why a download failed, for display.
type Fetched<T> = Result<T, String>;

/// The URL and digest of each version of each chart.
type Index = BTreeMap<String, BTreeMap<String, (String, String)>>;

/// Selects a commit or an artifact.
#[derive(Clone, Copy, Debug)]
pub(super) enum Revision<'r> {
    /// A digest, commit, branch, tag or range of versions. Empty for the default.
    Name(&'r str),
    /// The highest tag in `range` that matches the regular expression `filter`.
    Range { range: &'r str, filter: &'r str },
}

impl Revision<'_> {
    fn text(&self) -> &str {
        let (Self::Name(text) | Self::Range { range: text, .. }) = self;
        text
    }

    fn select<'t>(&self, tags: impl Iterator<Item = &'t str>) -> Fetched<&'t str> {
        let filter = if let Self::Range { filter, .. } = self { filter } else { "" };
        let filter = regex::Regex::new(filter).map_err(|error| error.to_string())?;
        let found = version::highest(self.text(), tags.filter(|tag| filter.is_match(tag)));
        found.ok_or_else(|| "there is no such version".to_owned())
    }
}

/// What this command has asked servers.
#[derive(Default)]
pub(super) struct Downloads {
    sources: Memo<Fetched<(Arc<Tree>, Download)>>,
    indexes: Memo<Fetched<Arc<Index>>>,
    own_commits: Memo<bool>,
    tokens: Memo<Fetched<String>>,
    #[cfg(feature = "download")]
    transport: Memo<Fetched<Arc<transport::Transport>>>,
}

impl Engine {
    /// Calls `fetch` with the URL or its mirror, once, and records the result.
    fn download(
        &self,
        url: &str,
        what: &str,
        variant: &str,
        inputs: &mut Inputs,
        fetch: impl FnOnce(&str) -> Fetched<(Tree, Download)>,
    ) -> Built<Arc<Tree>> {
        let shown = redact_urls(url.split('?').next().unwrap_or(url));
        let name = format!("{shown} {what}").trim().to_owned();
        let Some(from) = address::permitted(&self.setup.settings, url) else {
            inputs.unavailable.insert(url.to_owned());
            let reason = format!("{name} is not an allowed source");
            return Err(Failure::new(reason).because(address::how_to_allow(url)));
        };
        let found = self.downloads.sources.get_or(&format!("{url} {what} {variant}"), || {
            self.progress(&format!("downloading {name}"));
            fetch(&from).map(|(tree, download)| (Arc::new(tree), download))
        });
        let (tree, download) = found.map_err(|why| {
            inputs.unavailable.insert(url.to_owned());
            Failure::new(format!("{name} cannot be downloaded")).because(why)
        })?;
        inputs.downloads.insert(name, download);
        Ok(tree)
    }

    pub(super) fn download_file(&self, url: &str, inputs: &mut Inputs) -> Built<Blob> {
        let tree = self.download(url, "", "file", inputs, |url| {
            let blob = Blob::new(self.get(url)?);
            let download = Download { digest: blob.id().to_owned(), pinned: false };
            Ok((Tree::of_files(blob.id().into(), Files::from([("file".into(), blob)])), download))
        })?;
        inputs.file(&tree, "file")
    }

    /// The files of a chart. `version` may be a range.
    pub(super) fn download_chart(
        &self,
        url: &str,
        name: &str,
        version: &str,
        inputs: &mut Inputs,
    ) -> Built<Arc<Tree>> {
        let (url, version) =
            (url.trim_end_matches('/'), if version.is_empty() { "*" } else { version });
        if url.starts_with("oci://") {
            let url = format!("{url}/{name}");
            return self.download_artifact(&url, Revision::Name(version), oci::CHART, inputs);
        }
        self.download(url, &format!("{name} {version}"), "chart", inputs, |url| {
            let index = self.downloads.indexes.get_or(url, || self.index(url))?;
            let versions = index.get(name).ok_or("the repository has no such chart")?;
            let chosen = Revision::Name(version).select(versions.keys().map(String::as_str))?;
            let (location, digest) = versions.get(chosen).cloned().unwrap_or_default();
            let location = address::follow(&format!("{url}/"), &location)?;
            let location = address::permitted(&self.setup.settings, &location)
                .ok_or_else(|| address::how_to_allow(&location))?;
            let bytes = match digest.is_empty() {
                true => self.get(&location)?,
                false => self.by_digest(&digest, || self.get(&location))?,
            };
            let files = archive::unpack(&bytes, self.setup.settings.max_download_bytes)?;
            let digest = format!("sha256:{}", Digest::of(&bytes));
            let tree = Tree::of_files(digest.clone(), archive::chart_root(files));
            Ok((tree, Download { digest, pinned: false }))
        })
    }

    fn index(&self, url: &str) -> Fetched<Arc<Index>> {
        let bytes = self.get(&format!("{url}/index.yaml"))?;
        let entry = self.entry(&Digest::of(&bytes).to_string(), "index");
        let row = |one: &Value| {
            let url = (*one.texts("urls").first()?).to_owned();
            Some((plain(one.at("version")), (url, one.text("digest").to_owned())))
        };
        let chart = |(name, all): (&String, &Value)| {
            (name.clone(), all.list("").iter().filter_map(row).collect())
        };
        let read =
            || Ok(parse("index.yaml", &bytes)?.members("entries").into_iter().map(chart).collect());
        self.cached(&entry, read).map(Arc::new).map_err(|failure| failure.reason)
    }

    /// The bytes with this SHA-256, from the cache or else from `fetch`.
    fn by_digest(
        &self,
        digest: &str,
        fetch: impl FnOnce() -> Fetched<Vec<u8>>,
    ) -> Fetched<Vec<u8>> {
        let digest: Digest = digest
            .trim_start_matches("sha256:")
            .parse()
            .map_err(|_| "the digest is not SHA-256")?;
        let entry = format!("sha256-{digest}");
        if let Some(bytes) = self.cache.read(&entry).filter(|bytes| Digest::of(bytes) == digest) {
            return Ok(bytes);
        }
        let bytes = fetch()?;
        if Digest::of(&bytes) != digest {
            return Err(format!("the content does not have the digest {digest}"));
        }
        self.cache.write(&entry, &bytes).map_err(|error| self.abort(error).reason)?;
        Ok(bytes)
    }
}
