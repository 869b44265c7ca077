//! Compares lists of addresses and ports by what they admit, however they are written.

use std::net::IpAddr;

use super::pattern::glob;

/// Words that admit everything.
const EVERYTHING: [&str; 3] = ["*", "all", "any"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Family {
    Port,
    V4,
    V6,
}

/// Consecutive addresses or ports, with both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Range {
    family: Family,
    first: u128,
    last: u128,
}

impl Range {
    /// Parses `10.0.0.0/8`, `10.0.0.1`, `10.0.0.1-10.0.0.9`, `443` or `8000-8080`.
    fn parse(text: &str) -> Option<Self> {
        if let Some((address, length)) = text.split_once('/') {
            let (family, address) = parse_point(address)?;
            let width: u32 = match family {
                Family::V4 => 32,
                Family::V6 => 128,
                Family::Port => return None,
            };
            let host_bits = width.checked_sub(length.parse().ok()?)?;
            let hosts = u128::MAX.checked_shr(128 - host_bits).unwrap_or(0);
            return Some(Self { family, first: address & !hosts, last: address | hosts });
        }
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        let ((family, first), (other, last)) = (parse_point(first)?, parse_point(last)?);
        (family == other && first <= last).then_some(Self { family, first, last })
    }
}

fn parse_point(text: &str) -> Option<(Family, u128)> {
    if let Ok(port) = text.trim().parse::<u16>() {
        return Some((Family::Port, port.into()));
    }
    Some(match text.trim().parse().ok()? {
        IpAddr::V4(address) => (Family::V4, address.to_bits().into()),
        IpAddr::V6(address) => (Family::V6, address.to_bits()),
    })
}

/// What a list of ranges and names admits.
pub(crate) struct Admitted<'a> {
    /// Sorted, with neighbors joined.
    ranges: Vec<Range>,
    /// What is no range, such as a tag, a protocol or a pattern of names.
    names: Vec<&'a str>,
}

impl<'a> Admitted<'a> {
    pub(crate) fn new(entries: impl IntoIterator<Item = &'a str>) -> Self {
        let (mut parsed, mut names) = (Vec::new(), Vec::new());
        for entry in entries {
            match Range::parse(entry) {
                Some(range) => parsed.push(range),
                None => names.push(entry),
            }
        }
        parsed.sort();
        let mut ranges: Vec<Range> = Vec::new();
        for range in parsed {
            match ranges.last_mut() {
                Some(open)
                    if open.family == range.family
                        && range.first <= open.last.saturating_add(1) =>
                {
                    open.last = open.last.max(range.last);
                }
                Some(_) | None => ranges.push(range),
            }
        }
        Self { ranges, names }
    }

    /// Whether everything that `entry` stands for is admitted.
    pub(crate) fn covers(&self, entry: &str) -> bool {
        let has = |wanted: &str| self.names.iter().any(|name| name.eq_ignore_ascii_case(wanted));
        let has_pattern = self.names.iter().any(|name| glob(name, entry));
        if has(entry) || has_pattern || EVERYTHING.into_iter().any(has) {
            return true;
        }
        Range::parse(entry).is_some_and(|inner| {
            self.ranges.iter().any(|outer| {
                outer.family == inner.family
                    && outer.first <= inner.first
                    && inner.last <= outer.last
            })
        })
    }
}

/// Whether a range is wider than any private one, such as `0.0.0.0/0` or its halves.
pub(crate) fn is_everybody(range: &str) -> bool {
    let length = range.split_once('/').and_then(|(_, length)| length.parse::<u32>().ok());
    Range::parse(range).is_some() && length.is_some_and(|length| length < 7)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_covers_what_its_ranges_admit_together() {
        for (list, entry, covered) in [
            ("0.0.0.0/0", "10.0.0.0/8", true),
            ("0.0.0.0/0", "::/0", false),
            ("::/0", "2001:db8::1", true),
            ("10.0.0.0/25 10.0.0.128/25", "10.0.0.0/24", true),
            ("10.0.0.0/25 10.0.0.192/26", "10.0.0.0/24", false),
            ("10.0.0.1/32", "10.0.0.1", true),
            ("192.0.2.10-192.0.2.30", "192.0.2.10-192.0.2.20", true),
            ("8000-8080", "8080", true),
            ("80", "0.0.0.80", false),
            ("*", "web", true),
            ("shop*", "shop-*", true),
            ("shop-*", "shop*", false),
            ("TCP", "tcp", true),
            ("10.0.0.0/33", "10.0.0.1", false),
        ] {
            assert_eq!(Admitted::new(list.split(' ')).covers(entry), covered, "{list} {entry}");
        }
    }
}
