//! Downloads charts and bases before they are built, from the sources that the trusted side allows.
//!
//! Content is cached by digest. What a name such as a tag points to is asked anew by each command,
//! so that two machines never disagree because of their caches.

pub(super) mod address;
pub(super) mod archive;
mod checkout;
mod git;
mod http;
mod index;
mod logins;
mod oci;
mod registry;
#[cfg(feature = "download")]
mod resolver;
mod retry;
mod submodules;
#[cfg(feature = "download")]
mod transport;
pub(super) mod version;
mod zone;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use countersign_core::document::ids::Digest;
use countersign_manifest::document::build_gap::NOT_DOWNLOADED;
use countersign_project::config::{DownloadConsent, TargetPath};
use countersign_project::files::{self, Mode};
use countersign_project::git::{ObjectId, redact_urls};
use url::Url;

use super::cache::Memo;
use super::discover::{EntryPoint, Node};
use super::engine::Engine;
use super::failure::{Built, Failure};
use super::inputs::{Download, Inputs};
use super::tree::{Blob, Files, Tree};
use http::{Place, Redirects};
pub(super) use oci::Puller;

/// Names a folder for the downloads that are verified by digest, which pipelines keep between runs.
const FOLDER_VARIABLE: &str = "COUNTERSIGN_DOWNLOADS";

/// The error says why a download failed, for display.
type Fetched<T> = Result<T, String>;

/// An allowed source that could not be downloaded.
#[derive(Clone, Debug)]
pub struct FailedDownload {
    /// Its URL and version, as plans name it.
    pub name: String,
    /// What the network or the server said. Untrusted text.
    pub cause: String,
    /// The folders of the entry points that need it.
    entry_points: BTreeSet<String>,
}

impl FailedDownload {
    /// Whether an application below this entry point needs it, on either side of a change.
    pub fn is_needed_by(&self, entry_point: &TargetPath) -> bool {
        self.entry_points.contains(entry_point.as_str())
    }

    /// The words for it in the reason of an unknown effect.
    pub fn reason(&self) -> String {
        format!("{} cannot be downloaded", self.name)
    }
}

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
        // Only Flux has such ranges, and it skips a tag such as `4418`.
        let is_strict = matches!(self, Self::Range { .. });
        let tags =
            tags.filter(|tag| filter.is_match(tag) && (!is_strict || version::is_complete(tag)));
        let found = version::highest(self.text(), tags);
        found.ok_or_else(|| "there is no such version".to_owned())
    }
}

/// What this command has asked servers.
#[derive(Default)]
pub(super) struct Downloads {
    sources: Memo<Fetched<(Arc<Tree>, Download)>>,
    indexes: Memo<Fetched<Arc<index::Index>>>,
    own_commits: Memo<bool>,
    own_revisions: Memo<Option<ObjectId>>,
    /// By the name of the source.
    failed: Mutex<BTreeMap<String, FailedDownload>>,
    /// The URLs that were not asked, for lack of consent.
    withheld: Mutex<BTreeSet<String>>,
    tokens: Memo<Fetched<String>>,
    #[cfg(feature = "download")]
    transport: Memo<Fetched<Arc<transport::Transport>>>,
}

/// How plans name a source.
fn source_name(url: &str, what: &str) -> String {
    let shown = redact_urls(url.split('?').next().unwrap_or(url));
    format!("{shown} {what}").trim().to_owned()
}

impl Engine {
    /// The downloads that have failed so far.
    pub(crate) fn failed_downloads(&self) -> Vec<FailedDownload> {
        let failed = self.downloads.failed.lock().unwrap_or_else(PoisonError::into_inner).clone();
        failed.into_values().collect()
    }

    /// The owners of the URLs that a consent would download from.
    pub(crate) fn withheld_downloads(&self) -> Vec<String> {
        let urls = self.downloads.withheld.lock().unwrap_or_else(PoisonError::into_inner);
        urls.iter().filter_map(|url| address::owner_prefix(url)).collect()
    }

    /// Notes which of the failed downloads the applications of an entry point need.
    pub(super) fn assign_failed_downloads(&self, entry: &EntryPoint, nodes: &[Node]) {
        let mut failed = self.downloads.failed.lock().unwrap_or_else(PoisonError::into_inner);
        for download in failed.values_mut() {
            let reason = download.reason();
            let mut gaps = nodes.iter().flat_map(|node| &node.inputs.gaps);
            if gaps.any(|gap| gap.reason.contains(&reason)) {
                download.entry_points.insert(entry.path.as_str().to_owned());
            }
        }
    }

    /// Calls `fetch` with the URL or its mirror, once, and records the result.
    fn download(
        &self,
        url: &str,
        what: &str,
        variant: &str,
        inputs: &mut Inputs,
        fetch: impl FnOnce(&str) -> Fetched<(Tree, Download)>,
    ) -> Built<Arc<Tree>> {
        let name = source_name(url, what);
        if self.setup.settings.consent == DownloadConsent::Withheld {
            let withheld = &self.downloads.withheld;
            withheld.lock().unwrap_or_else(PoisonError::into_inner).insert(url.to_owned());
            inputs.unavailable.insert(url.to_owned());
            return Err(Failure::external(format!("{name}{NOT_DOWNLOADED}")));
        }
        let consented = address::is_consented(&self.setup.settings, url).then(|| url.to_owned());
        let Some(from) = address::permitted(&self.setup.settings, url).or(consented) else {
            inputs.unavailable.insert(url.to_owned());
            let reason = format!("{name} is not an allowed source");
            return Err(Failure::external(reason).because(address::how_to_allow(url)));
        };
        let found = self.downloads.sources.get_or(&format!("{url} {what} {variant}"), || {
            self.progress(&format!("downloading {name}"));
            // Git connects by itself, so this is the only check of its address.
            let literal = Url::parse(&from).ok().as_ref().and_then(zone::literal_address);
            zone::check(literal.as_slice(), None)?;
            fetch(&from).map(|(tree, download)| (Arc::new(tree), download))
        });
        let (tree, download) = found.map_err(|cause| {
            inputs.unavailable.insert(url.to_owned());
            let mut failed = self.downloads.failed.lock().unwrap_or_else(PoisonError::into_inner);
            let download =
                FailedDownload { name: name.clone(), cause, entry_points: BTreeSet::new() };
            let failure = Failure::external(download.reason()).because(&download.cause);
            failed.entry(name.clone()).or_insert(download);
            failure
        })?;
        inputs.downloads.insert(name, download);
        Ok(tree)
    }

    pub(super) fn download_file(&self, url: &str, inputs: &mut Inputs) -> Built<Blob> {
        let tree = self.download(url, "", "file", inputs, |url| {
            let blob = Blob::new(self.get(&Place::allowed(url)?, Redirects::Allowed)?);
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
            return self.download_artifact(&url, Revision::Name(version), Puller::Helm, inputs);
        }
        self.download(url, &format!("{name} {version}"), "chart", inputs, |url| {
            self.chart_from_index(url, name, version)
        })
    }

    /// The bytes with this SHA-256, from the cache or else from `fetch`.
    fn by_digest(
        &self,
        digest: &str,
        fetch: impl FnOnce() -> Fetched<Vec<u8>>,
    ) -> Fetched<Vec<u8>> {
        let digest: Digest = digest
            .strip_prefix("sha256:")
            .unwrap_or(digest)
            .parse()
            .map_err(|_| "the digest is not SHA-256")?;
        let (folder, entry) = (self.downloads_folder(), format!("sha256-{digest}"));
        // Anybody may have written that folder, so nothing counts but the digest.
        let kept = files::read_path(&folder.join(&entry), self.setup.settings.max_download_bytes);
        if let Some(bytes) = kept.ok().filter(|bytes| Digest::of(bytes) == digest) {
            return Ok(bytes);
        }
        let bytes = fetch()?;
        if Digest::of(&bytes) != digest {
            return Err(format!("the content does not have the digest {digest}"));
        }
        files::open_or_create_folder(&folder)
            .and_then(|folder| folder.replace(&entry, &bytes, Mode::Open))
            .map_err(|error| self.abort(error).reason)?;
        Ok(bytes)
    }

    fn downloads_folder(&self) -> PathBuf {
        self.variable(FOLDER_VARIABLE).unwrap_or_else(|| self.cache.path("downloads"))
    }
}
