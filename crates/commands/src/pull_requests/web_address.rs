//! Finds the web address of a repository from the address of its remote.

use std::net::ToSocketAddrs as _;

use countersign_project::git::Repository;
use url::Url;

/// The names under which the public hosts take SSH, each with that of its web pages.
const PUBLIC_HOSTS: [(&str, &str); 4] = [
    ("github.com", "github.com"),
    ("ssh.github.com", "github.com"),
    ("gitlab.com", "gitlab.com"),
    ("altssh.gitlab.com", "gitlab.com"),
];

/// The web address for a remote of `repository`; `None` for a local one.
pub fn web_address(remote: &str, repository: &Repository) -> Option<String> {
    with_web_host(remote, |written| {
        let connected = repository.ssh_host_name(written).unwrap_or_else(|| written.to_owned());
        let has_address = || (written, 0).to_socket_addrs().is_ok();
        web_host(written, &connected, has_address).to_owned()
    })
}

/// Chooses between the host that is written in a remote and the one that SSH connects to. A written
/// name that has an address of its own is no alias: its SSH may only be served from another machine.
fn web_host<'h>(written: &'h str, connected: &'h str, has_address: impl Fn() -> bool) -> &'h str {
    match PUBLIC_HOSTS.iter().find(|(ssh, _)| *ssh == connected) {
        Some((_, web)) => web,
        None if written == connected || has_address() => written,
        None => connected,
    }
}

fn with_web_host(remote: &str, of_ssh_host: impl Fn(&str) -> String) -> Option<String> {
    let like_scp = || Url::parse(&format!("ssh://{}", remote.replacen(':', "/", 1))).ok();
    let url = match remote.contains("://") {
        true => Url::parse(remote).ok()?,
        false => like_scp().filter(|_| remote.contains(':'))?,
    };
    let server = match url.scheme() {
        "http" | "https" => url.origin().ascii_serialization(),
        _ => format!("https://{}", of_ssh_host(url.host_str().filter(|host| !host.is_empty())?)),
    };
    let path = url.path().trim_matches('/');
    Some(format!("{server}/{}", path.strip_suffix(".git").unwrap_or(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_names_its_web_address_without_credentials() {
        for (remote, web) in [
            ("git@example.com:team/shop.git", Some("https://example.com/team/shop")),
            ("ssh://git@example.com:2222/a/b/shop.git", Some("https://example.com/a/b/shop")),
            (
                "http://me:pw@example.com:3000/git/a/shop/",
                Some("http://example.com:3000/git/a/shop"),
            ),
            ("file:///srv/shop.git", None),
            ("../shop.git", None),
        ] {
            assert_eq!(with_web_host(remote, str::to_owned).as_deref(), web, "{remote}");
        }
    }

    #[test]
    fn an_alias_stands_for_the_host_that_ssh_connects_to() {
        for (written, connected, has_address, web) in [
            ("work", "git.example", false, "git.example"),
            ("work.github.com", "github.com", true, "github.com"),
            ("github.com", "ssh.github.com", true, "github.com"),
            ("git.example", "ssh.git.example", true, "git.example"),
        ] {
            assert_eq!(web_host(written, connected, || has_address), web, "{written}");
        }
    }
}
