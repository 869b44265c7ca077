//! Compares two cron schedules by how often they run.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::objects::class::aliases::{DISRUPTIVE, POSSIBLE};
use crate::rules::Match;
use crate::rules::settings::Setting;

/// A schedule that changes by this factor is more likely a slip of one field than a choice.
const SUSPICIOUS_FACTOR: f64 = 6.5;

const DAYS_IN_YEAR: f64 = 365.0;

/// A warning if a setting is a schedule that runs far more or far less often than before.
pub(super) fn compare(setting: &Setting) -> Option<Match<'static>> {
    if !setting.name.to_ascii_lowercase().ends_with("schedule") {
        return None;
    }
    let [old, new] = [&setting.before, &setting.after]
        .map(|side| runs_per_day(side.as_ref().and_then(Value::as_str)?));
    let (old, new) = (old?, new?);
    let effect = if new > old * SUSPICIOUS_FACTOR {
        "its runs may pile up or overload what they use"
    } else if old > new * SUSPICIOUS_FACTOR {
        "what relies on its runs gets stale"
    } else {
        return None;
    };
    Some(Match {
        rule: "setting.schedule".to_owned(),
        class: DISRUPTIVE,
        certainty: POSSIBLE,
        flags: &[],
        path: setting.at.clone(),
        says: format!("runs {} instead of {}, so {effect}", describe(new), describe(old)).into(),
    })
}

fn describe(runs_per_day: f64) -> String {
    match runs_per_day {
        ..=0.0 => "never".to_owned(),
        ..0.9 => format!("every {:.0} days", runs_per_day.recip()),
        ..1.5 => "once a day".to_owned(),
        _ => format!("{runs_per_day:.0} times a day"),
    }
}

/// `None` for a schedule with names of days or months. A sixth field, the first, counts seconds.
fn runs_per_day(schedule: &str) -> Option<f64> {
    let schedule = match schedule {
        "@hourly" => "0 * * * *",
        "@daily" | "@midnight" => "0 0 * * *",
        "@weekly" => "0 0 * * 0",
        "@monthly" => "0 0 1 * *",
        "@yearly" | "@annually" => "0 0 1 1 *",
        schedule => schedule,
    };
    let fields: Vec<&str> = schedule.split_whitespace().collect();
    let (seconds, [minutes, hours, days, months, weekdays]) = match *fields.as_slice() {
        [a, b, c, d, e] => ("0", [a, b, c, d, e]),
        [seconds, a, b, c, d, e] => (seconds, [a, b, c, d, e]),
        _ => return None,
    };
    let count = |field, last| Some(f64::from(u32::try_from(expand(field, 0, last)?.len()).ok()?));
    let per_day = count(seconds, 59)? * count(minutes, 59)? * count(hours, 23)?;
    let (days_of_month, mut dates) = (expand(days, 1, 31)?, 0.0);
    for month in expand(months, 1, 12)? {
        let length = match month {
            2 => 28,
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        };
        dates += days_of_month.range(..=length).map(|_| 1.0).sum::<f64>();
    }
    let (by_date, by_weekday) = (dates / DAYS_IN_YEAR, count(weekdays, 6)? / 7.0);
    // If both are restricted, either is enough.
    let is_either = days != "*" && weekdays != "*";
    Some(per_day * if is_either { (by_date + by_weekday).min(1.0) } else { by_date * by_weekday })
}

/// The values of a field such as `1,10-20/5`.
fn expand(field: &str, first: u8, last: u8) -> Option<BTreeSet<u8>> {
    let mut values = BTreeSet::new();
    for part in field.split(',') {
        let (range, step) = part.split_once('/').unwrap_or((part, "1"));
        let (from, to) = match range.split_once('-') {
            _ if range == "*" || range == "?" => (first, last),
            Some((from, to)) => (from.parse().ok()?, to.parse().ok()?),
            None if part.contains('/') => (range.parse().ok()?, last),
            None => (range.parse().ok()?, range.parse().ok()?),
        };
        values.extend((from..=to).step_by(step.parse().ok().filter(|step| *step > 0)?));
    }
    Some(values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schedules_are_counted() {
        for (schedule, wanted) in [
            ("* 3 * * *", "60 times a day"),
            ("*/15 * * * *", "96 times a day"),
            ("0 0 3 * * *", "once a day"),
            ("@weekly", "every 7 days"),
            ("0 0 31 2 *", "never"),
        ] {
            assert_eq!(describe(runs_per_day(schedule).unwrap()), wanted);
        }
        assert_eq!(runs_per_day("*/0 * * * *"), None);
    }
}
