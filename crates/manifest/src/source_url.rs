//! Reads the addresses of Git repositories, charts and remote bases.

use url::Url;

/// Parses a URL, or Git's `user@host:path`. Refuses what another parser might read differently.
pub fn parse(text: &str) -> Option<Url> {
    let path = text.split('?').next()?.to_lowercase();
    let is_odd =
        ["\\", "/..", ":..", "%2e", "%2f", "%5c", "#"].iter().any(|odd| path.contains(odd));
    if is_odd || text.contains(|c: char| c.is_whitespace() || c.is_control()) {
        return None;
    }
    let url = match text.split_once('@') {
        _ if text.contains("://") => Url::parse(text).ok()?,
        Some((user, rest)) if !user.contains([':', '/']) => {
            Url::parse(&format!("ssh://{user}@{}", rest.replacen(':', "/", 1))).ok()?
        }
        Some(_) | None => return None,
    };
    (!url.username().contains('%') && !url.password().unwrap_or_default().contains('%'))
        .then_some(url)
}

/// Whether two addresses name one repository, whatever their protocols and logins.
pub fn is_same_repository(a: &str, b: &str) -> bool {
    let name = |text: &str| {
        let url = parse(text)?;
        let path = url.path().trim_matches('/').trim_end_matches(".git");
        Some(format!("{}/{path}", url.host_str().unwrap_or_default()).to_lowercase())
    };
    a == b || name(a).is_some_and(|a| Some(a) == name(b))
}

/// The same, where a doubt must count as another repository: one protocol may have a server on each port.
pub fn is_surely_same_repository(a: &str, b: &str) -> bool {
    let has_other_port = parse(a)
        .zip(parse(b))
        .is_some_and(|(a, b)| a.scheme() == b.scheme() && a.port() != b.port());
    is_same_repository(a, b) && !has_other_port
}
