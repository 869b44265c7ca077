//! Compares URLs, and decides which may be contacted.

use countersign_manifest::object;
use countersign_manifest::source_url::parse;
use countersign_project::config::{DownloadConsent, Gitops};
use url::Url;

/// A remote base of Kustomize.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::gitops) struct GitBase {
    pub(in crate::gitops) url: String,
    pub(in crate::gitops) folder: String,
    pub(in crate::gitops) revision: String,
}

/// The host, with a port other than the default.
pub(super) fn authority(url: &Url) -> String {
    let host = url.host_str().unwrap_or_default().to_lowercase();
    url.port().filter(|port| *port != 22).map_or(host.clone(), |port| format!("{host}:{port}"))
}

/// The same text for HTTPS, SSH and OCI. Schemes without encryption stay distinct.
fn canonical(text: &str) -> Option<String> {
    let url = parse(text)?;
    let scheme = if matches!(url.scheme(), "ssh" | "oci") { "https" } else { url.scheme() };
    Some(format!("{scheme}://{}{}", authority(&url), url.path().trim_end_matches('/')))
}

/// The rest of the path of `url`, if it is at or below `prefix`.
pub(super) fn below(url: &str, prefix: &str) -> Option<String> {
    let url = canonical(url)?;
    let rest = url.strip_prefix(&canonical(prefix)?)?;
    let has_path = parse(prefix)?.path().len() > 1;
    (rest.is_empty() || rest.starts_with('/') || (has_path && rest == ".git")).then(|| rest.into())
}

/// Where to get `url` from: its mirror, or itself if it is allowed.
pub(super) fn permitted(settings: &Gitops, url: &str) -> Option<String> {
    let mirrors = settings.mirrors.iter().filter_map(|(from, to)| Some((below(url, from)?, to)));
    if let Some((rest, to)) = mirrors.min_by_key(|(rest, _)| rest.len()) {
        let query = url.find('?').and_then(|at| url.get(at..)).unwrap_or_default();
        let to = to.trim_end_matches('/');
        return Some(format!("{to}{}{query}", if rest == ".git" { "" } else { &rest }));
    }
    let mut allowed = settings.allow.iter().chain(settings.mirrors.values());
    allowed.any(|prefix| below(url, prefix).is_some()).then(|| url.to_owned())
}

/// Whether the user's consent to downloads covers a URL that no list has.
pub(super) fn is_consented(settings: &Gitops, url: &str) -> bool {
    settings.consent == DownloadConsent::ListedAndEncrypted
        && canonical(url).is_some_and(|url| url.starts_with("https://"))
}

/// The host and first segment of a URL, which usually name its owner.
pub(in crate::gitops) fn owner_prefix(text: &str) -> Option<String> {
    let url = parse(text).filter(Url::has_host)?;
    let first = url.path_segments().and_then(|mut all| all.next()).unwrap_or_default();
    let prefix = format!("{}://{}/{first}", url.scheme(), authority(&url));
    (!prefix.contains(['*', '@'])).then(|| prefix.trim_end_matches('/').to_owned())
}

/// The entry of `allow` for a remote base or a chart repository; `None` for a local path.
pub fn source_prefix(entry: &str) -> Option<String> {
    owner_prefix(&git_base(entry).map_or_else(|| entry.to_owned(), |base| base.url))
}

pub(super) fn how_to_allow(url: &str) -> String {
    match owner_prefix(url) {
        Some(prefix) => {
            format!("add \"{prefix}\" to `allow` in `[gitops]` on the protected branch")
        }
        None => "only plain URLs below an entry of `allow` in `[gitops]` are downloaded".to_owned(),
    }
}

pub(super) fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<std::net::IpAddr>().is_ok_and(|one| one.is_loopback())
}

/// Splits an entry that names a folder in Git. Source: Kustomize, `api/internal/git/repospec.go`.
pub(in crate::gitops) fn git_base(entry: &str) -> Option<GitBase> {
    let entry = entry.trim_start_matches("git::");
    let (address, query) = entry.split_once('?').unwrap_or((entry, ""));
    let revision = url::form_urlencoded::parse(query.as_bytes())
        .find(|(name, _)| name == "ref" || name == "version")
        .map(|(_, value)| value.into_owned());
    if object::is_manifest_name(address) {
        return None;
    }
    let (start, rest) = match address.split_once("://") {
        Some((scheme, rest)) => {
            rest.split_once('/').map(|(host, path)| (format!("{scheme}://{host}/"), path))?
        }
        None if address.starts_with("github.com") => {
            ("https://github.com/".into(), address.get(11..)?)
        }
        None if address.contains('@') => {
            address.split_once(':').map(|(host, path)| (format!("{host}:"), path))?
        }
        None => return None,
    };
    let segments = |from: usize, count: usize| {
        let ends = rest.match_indices('/').map(|(at, _)| at);
        ends.filter(|at| *at >= from).nth(count - 1).unwrap_or(rest.len())
    };
    let end = (rest.find("_git/").map(|at| segments(at, 2)))
        .or_else(|| rest.find("//"))
        .or_else(|| format!("{rest}/").find(".git/").map(|at| at + 4))
        .unwrap_or_else(|| if start.starts_with("file:") { rest.len() } else { segments(0, 2) });
    let (repository, folder) = rest.split_at_checked(end)?;
    Some(GitBase {
        url: format!("{start}{repository}"),
        folder: folder.trim_matches('/').to_owned(),
        revision: revision.unwrap_or_default(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_allows_only_what_is_below_it() {
        let settings = Gitops { allow: vec!["https://a.example/team".into()], ..Gitops::default() };
        for url in ["https://A.example/team/x", "git@a.example:team/x.git", "oci://a.example/team"]
        {
            assert_eq!(permitted(&settings, url).as_deref(), Some(url));
        }
        for url in [
            "http://a.example/team/x",
            "https://a.example/team-b/x",
            "https://a.example:8443/team/x",
            "https://a.example/team/../x",
            "https://a.example/team/%2E%2E/x",
            "https://a.example@b.example/team",
            "b.example:x@a.example:team/x",
            "ssh://b.example%2f@a.example/team",
        ] {
            assert_eq!(permitted(&settings, url), None, "{url}");
        }
    }

    #[test]
    fn consent_reaches_unlisted_addresses_only_if_they_are_encrypted() {
        let consent = DownloadConsent::ListedAndEncrypted;
        let settings = Gitops { consent, ..Gitops::default() };
        assert!(is_consented(&settings, "https://b.example/chart.tgz"));
        for url in ["http://b.example/chart.tgz", "file:///srv/team/x", "git://b.example/x"] {
            assert!(!is_consented(&settings, url), "{url}");
        }
    }

    #[test]
    fn a_remote_base_is_split_into_repository_folder_and_revision() {
        for (entry, expected) in [
            ("github.com/a/b/c/d?ref=v1", ["https://github.com/a/b", "c/d", "v1"]),
            (
                "https://h.example/a/b/c//d?timeout=9&ref=x/y",
                ["https://h.example/a/b/c", "d", "x/y"],
            ),
            ("git@h.example:a/b/c.git/d", ["git@h.example:a/b/c.git", "d", ""]),
            ("https://h.example/a/b/_git/c/d", ["https://h.example/a/b/_git/c", "d", ""]),
        ] {
            let GitBase { url, folder, revision } = git_base(entry).unwrap();
            assert_eq!([url, folder, revision], expected);
        }
        assert_eq!(git_base("https://h.example/a/b/install.yaml"), None);
    }
}
