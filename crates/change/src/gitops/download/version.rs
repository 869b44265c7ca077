//! Ranges of versions, in the syntax of Masterminds/semver that Helm, Flux and Argo CD share.

use semver::{Version, VersionReq};

fn parse(text: &str) -> Option<Version> {
    // Registries have `_` in place of `+`.
    let text = text.trim_start_matches('v').replace('_', "+");
    ["", ".0", ".0.0"].iter().find_map(|end| Version::parse(&format!("{text}{end}")).ok())
}

/// Whether the text cannot be the name of a tag, or has a wildcard.
pub(super) fn is_range(text: &str) -> bool {
    text.contains(['*', '^', '~', '<', '>', '=', '|', ' ']) || text.to_lowercase().ends_with(".x")
}

/// The version that is spelled like `range`, or else the highest one in it.
pub(in crate::gitops) fn highest<'v>(
    range: &str,
    versions: impl Iterator<Item = &'v str>,
) -> Option<&'v str> {
    let parsed = versions.map(|text| (text == range, parse(text), text));
    let fits = |version: &Version| range.split("||").any(|all| matches_all(all, version));
    let found = parsed.filter(|(exact, version, _)| *exact || version.as_ref().is_some_and(fits));
    found.max().map(|(_, _, text)| text)
}

fn matches_all(range: &str, version: &Version) -> bool {
    let range = range.split_once(" - ").map_or(range.into(), |(a, b)| format!(">={a} <={b}"));
    if !version.pre.is_empty() && !range.contains('-') {
        return false;
    }
    let mut operator = String::new();
    range.split([' ', ',']).all(|word| {
        let bound = word.trim_start_matches(['<', '>', '=', '!', '~', '^']);
        operator.push_str(word.strip_suffix(bound).unwrap_or_default());
        bound.is_empty() || matches_one(&std::mem::take(&mut operator), bound, version)
    })
}

fn matches_one(operator: &str, bound: &str, version: &Version) -> bool {
    let operator = match operator {
        _ if bound.starts_with(['*', 'x', 'X']) => return true,
        "!=" => return !matches_one("=", bound, version),
        "" => "=",
        "~>" => "~",
        other => other,
    };
    // Cargo accepts a pre-release only if a comparator names one of the same version.
    let range = format!("{operator}{}, >={version}", bound.trim_start_matches('v'));
    VersionReq::parse(&range).is_ok_and(|range| range.matches(version))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_highest_version_in_a_range_is_chosen() {
        let all = ["1.2.3", "v1.2.10", "1.9.0", "2.0.0", "3.0.0-rc.1", "latest"];
        for (range, expected) in [
            ("*", Some("2.0.0")),
            ("1.2.3", Some("1.2.3")),
            ("1.2.x", Some("v1.2.10")),
            ("^1.2", Some("1.9.0")),
            (">= 1.0.0 <2, !=1.9.0", Some("v1.2.10")),
            ("1.0 - 1.2.5 || 0.1", Some("1.2.3")),
            (">=1.0.0-0", Some("3.0.0-rc.1")),
            ("1.2.4", None),
            ("main", None),
        ] {
            assert_eq!(super::highest(range, all.into_iter()), expected, "{range}");
        }
    }
}
