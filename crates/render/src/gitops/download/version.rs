//! Ranges of versions, in the syntax of Masterminds/semver that Helm, Flux and Argo CD share. Cargo's
//! ranges look the same, but differ in wildcards and pre-releases.

use std::cmp::Ordering;

use semver::{Prerelease, Version};

const WILDCARDS: [&str; 3] = ["*", "x", "X"];

/// Registries have `_` in place of `+`.
fn normalize(text: &str) -> String {
    text.strip_prefix('v').unwrap_or(text).replace('_', "+")
}

/// Whether a text is a version with all three numbers.
pub(super) fn is_complete(text: &str) -> bool {
    Version::parse(&normalize(text)).is_ok()
}

/// Whether a text can mean other versions than the one that is spelled like it.
pub(super) fn is_range(text: &str) -> bool {
    !is_complete(text) && parse_range(text).is_some()
}

/// The version that is spelled like `range`, or else the highest one in it.
pub(in crate::gitops) fn highest<'v>(
    range: &str,
    versions: impl Iterator<Item = &'v str>,
) -> Option<&'v str> {
    let alternatives = parse_range(range).unwrap_or_default();
    let fits = |version: &Version| alternatives.iter().any(|bounds| matches_all(bounds, version));
    let parsed = versions.map(|text| (text == range, parse_version(text), text));
    let found = parsed.filter(|(exact, version, _)| *exact || version.as_ref().is_some_and(fits));
    found.max().map(|(_, _, text)| text)
}

/// Missing numbers are zero.
fn parse_version(text: &str) -> Option<Version> {
    let has_wildcard = text.split(['-', '+', '_']).next()?.contains(['*', 'x', 'X']);
    Some(Bound::parse("", text).filter(|_| !has_wildcard)?.version)
}

/// An operator and a version, of which only the first numbers may be given.
struct Bound {
    operator: String,
    /// With zeros for the numbers that are not given.
    version: Version,
    given: usize,
}

/// The alternatives of a range, each with the bounds that must all hold.
fn parse_range(range: &str) -> Option<Vec<Vec<Bound>>> {
    range.split("||").map(parse_bounds).collect()
}

fn parse_bounds(text: &str) -> Option<Vec<Bound>> {
    let (mut bounds, mut operator) = (Vec::<Bound>::new(), String::new());
    for word in text.split([' ', '\t', ',']).filter(|word| !word.is_empty()) {
        // `1 - 2` means `>=1 <=2`.
        if word == "-" {
            ">=".clone_into(&mut bounds.last_mut()?.operator);
            "<=".clone_into(&mut operator);
            continue;
        }
        let version = word.trim_start_matches(['<', '>', '=', '!', '~', '^']);
        operator.push_str(word.strip_suffix(version)?);
        if !version.is_empty() {
            bounds.push(Bound::parse(&std::mem::take(&mut operator), version)?);
        }
    }
    (!bounds.is_empty() && operator.is_empty()).then_some(bounds)
}

/// A pre-release counts only if one of the bounds is one.
fn matches_all(bounds: &[Bound], version: &Version) -> bool {
    let takes_prereleases = bounds.iter().any(|bound| !bound.version.pre.is_empty());
    (version.pre.is_empty() || takes_prereleases) && bounds.iter().all(|bound| bound.holds(version))
}

impl Bound {
    fn parse(operator: &str, text: &str) -> Option<Self> {
        let text = normalize(text);
        let text = text.split('+').next()?;
        let (numbers, prerelease) = text.split_once('-').unwrap_or((text, ""));
        let parts: Vec<&str> = numbers.split('.').collect();
        let given = parts.iter().take_while(|part| !WILDCARDS.contains(part));
        let given: Vec<u64> = given.map(|part| part.parse().ok()).collect::<Option<_>>()?;
        let number = |position: usize| given.get(position).copied().unwrap_or_default();
        let mut version = Version::new(number(0), number(1), number(2));
        version.pre = Prerelease::new(prerelease).ok()?;
        (parts.len() <= 3).then(|| Self {
            operator: operator.to_owned(),
            version,
            given: given.len(),
        })
    }

    /// Compares the first `count` numbers.
    fn compare_start(&self, version: &Version, count: usize) -> Ordering {
        let start = |of: &Version| [of.major, of.minor, of.patch].into_iter().take(count);
        start(version).cmp(start(&self.version))
    }

    fn holds(&self, version: &Version) -> bool {
        let Version { major, minor, patch, .. } = self.version;
        let exactly = version.cmp_precedence(&self.version);
        let as_given =
            if self.given == 3 { exactly } else { self.compare_start(version, self.given) };
        let is_from_here_within =
            |count: usize| exactly.is_ge() && self.compare_start(version, count).is_eq();
        match self.operator.as_str() {
            "" | "=" if self.given == 3 => exactly.is_eq(),
            "~" | "~>" if self.given == 3 && (major, minor, patch) == (0, 0, 0) => exactly.is_ge(),
            "" | "=" | "~" | "~>" => is_from_here_within(self.given.min(2)),
            "^" if major > 0 || self.given == 1 => is_from_here_within(1),
            "^" if minor > 0 || self.given == 2 => is_from_here_within(2),
            "^" => is_from_here_within(3),
            "!=" | ">" if self.given == 0 => exactly.is_gt(),
            "!=" => as_given.is_ne(),
            ">" => as_given.is_gt(),
            "<" => exactly.is_lt(),
            ">=" | "=>" => exactly.is_ge(),
            // A wildcard alone is taken for `0.0.x`.
            "<=" | "=<" if self.given == 0 => self.compare_start(version, 2).is_le(),
            "<=" | "=<" => as_given.is_le(),
            _ => false,
        }
    }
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
            ("3.x-0", Some("3.0.0-rc.1")),
            ("1.2.4", None),
            ("main", None),
        ] {
            assert_eq!(super::highest(range, all.into_iter()), expected, "{range}");
        }
    }
}
