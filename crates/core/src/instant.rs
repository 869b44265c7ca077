//! A point in time as documents state it. Nothing here reads a clock.

use std::fmt;
use std::str::FromStr;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use time::format_description::well_known::Rfc3339;
use time::{Duration, OffsetDateTime, UtcOffset};

/// An instant in whole seconds, written as RFC 3339 in UTC with `Z`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(try_from = "String", into = "String")]
#[cfg_attr(feature = "schema", schemars(extend("pattern" = "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$")))]
pub struct Instant(OffsetDateTime);

/// A timestamp that is not in the format of [`Instant`].
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0:?} is not a time like 2026-01-31T09:00:00Z (UTC, whole seconds)")]
pub struct InstantError(String);

impl Instant {
    /// Adds `seconds`, which may be negative. Saturates at the limits of the calendar.
    #[must_use]
    pub fn plus_seconds(self, seconds: i64) -> Self {
        Self::truncate_to_seconds(self.0.saturating_add(Duration::seconds(seconds)))
    }

    /// Seconds from `earlier` to this instant; negative if `earlier` is later.
    pub fn seconds_since(self, earlier: Self) -> i64 {
        (self.0 - earlier.0).whole_seconds()
    }

    /// Seconds since 1970-01-01T00:00:00Z; negative before.
    pub fn unix_seconds(self) -> i64 {
        self.0.unix_timestamp()
    }

    fn truncate_to_seconds(time: OffsetDateTime) -> Self {
        Self(time.replace_nanosecond(0).unwrap_or(time))
    }
}

impl From<SystemTime> for Instant {
    fn from(time: SystemTime) -> Self {
        Self::truncate_to_seconds(time.into())
    }
}

impl FromStr for Instant {
    type Err = InstantError;
    fn from_str(text: &str) -> Result<Self, InstantError> {
        let wrong = || InstantError(text.to_owned());
        let time = OffsetDateTime::parse(text, &Rfc3339).map_err(|_| wrong())?;
        let instant = Self::truncate_to_seconds(time);
        // Accept one format only: `+00:00`, fractions, leap seconds and lower case fail the round
        // trip.
        let same = time.offset() == UtcOffset::UTC && instant.to_string() == text;
        if same { Ok(instant) } else { Err(wrong()) }
    }
}

impl fmt::Display for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.format(&Rfc3339).map_err(|_| fmt::Error)?)
    }
}

impl fmt::Debug for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl TryFrom<String> for Instant {
    type Error = InstantError;
    fn try_from(text: String) -> Result<Self, InstantError> {
        text.parse()
    }
}

impl From<Instant> for String {
    fn from(instant: Instant) -> Self {
        instant.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_spelling_of_a_time_is_accepted() {
        assert_eq!(
            "2026-01-31T09:00:00Z".parse::<Instant>().unwrap().to_string(),
            "2026-01-31T09:00:00Z"
        );
        for bad in [
            "2026-01-31T09:00:00+00:00",
            "2026-01-31T09:00:00.5Z",
            "2026-01-31T09:00:60Z",
            "2026-01-31t09:00:00z",
            "2026-01-31",
            "2026-01-31T10:00:00+01:00",
            "",
            "10000-01-01T00:00:00Z",
        ] {
            assert!(bad.parse::<Instant>().is_err(), "{bad}");
        }
    }
}
