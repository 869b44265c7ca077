//! Proposes where charts and bases may be downloaded from.

use std::collections::BTreeSet;

use serde_json::json;

/// Hosts that send their clients elsewhere to log in or to get content.
const COMPANIONS: [(&str, &str); 8] = [
    ("://ghcr.io/", "https://pkg-containers.githubusercontent.com"),
    ("https://github.com/", "https://release-assets.githubusercontent.com"),
    (".github.io", "https://release-assets.githubusercontent.com"),
    ("docker.io/", "https://auth.docker.io"),
    ("docker.io/", "https://production.cloudflare.docker.com"),
    ("://quay.io/", "https://cdn01.quay.io"),
    ("://charts.bitnami.com", "https://repo.broadcom.com/bitnami-files"),
    ("://charts.bitnami.com", "oci://registry-1.docker.io/bitnamicharts"),
];

/// The key `allow` of `[gitops]`: the sources that the manifests use now, and where those usually lead.
pub(crate) fn allow_lines(sources: &BTreeSet<String>) -> Vec<String> {
    let mut allowed = sources.clone();
    for source in sources {
        let more = COMPANIONS.iter().filter(|(part, _)| source.contains(part));
        allowed.extend(more.map(|(_, other)| (*other).to_owned()));
        // A chart repository on GitHub Pages keeps its archives in releases.
        let owner = source.strip_prefix("https://").and_then(|rest| rest.split_once(".github.io"));
        allowed.extend(owner.map(|(owner, _)| format!("https://github.com/{owner}")));
    }
    let mut lines = vec!["allow = [   # where charts and bases may be downloaded from".to_owned()];
    lines.extend(allowed.iter().map(|source| format!("  {},", json!(source))));
    lines.push("]".to_owned());
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bitnamis_index_and_its_charts_are_on_other_hosts() {
        let lines = allow_lines(&["https://charts.bitnami.com/bitnami".to_owned()].into()).concat();
        assert!(lines.contains("\"https://repo.broadcom.com/bitnami-files\""), "{lines}");
        assert!(lines.contains("\"oci://registry-1.docker.io/bitnamicharts\""), "{lines}");
    }
}
