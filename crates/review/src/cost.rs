//! Summarizes a plan's monthly cost. Unpriced resources are listed but not added to the total.

use countersign_policy::cost::{Cost, Quantity};
use serde_json::Number;

use super::span::{Line, MAX_NAMES, Span, listing};

/// Smaller differences count as zero.
const EPSILON: f64 = 1e-9;

/// Whether the plan changes a cost or a quantity that could have a price.
pub(super) fn differs(cost: &Cost) -> bool {
    cost.before != cost.after || cost.units.iter().any(|unit| difference(unit).is_some())
}

/// The cost of several plans together.
pub(super) fn sum<'c>(costs: impl Iterator<Item = &'c Cost>) -> Cost {
    let mut total = Cost::default();
    for cost in costs {
        total.currency.clone_from(&cost.currency);
        total.as_of.clone_from(&cost.as_of);
        let ends = total.before.iter_mut().chain(&mut total.after);
        for (end, more) in ends.zip(cost.before.iter().chain(&cost.after)) {
            *end = end.saturating_add(*more);
        }
        total.uncounted.extend(cost.uncounted.iter().cloned());
        for unit in &cost.units {
            let mut known = total.units.iter_mut();
            match known.find(|known| known.unit == unit.unit && known.size == unit.size) {
                Some(known) => add_quantity(known, unit),
                None => total.units.push(unit.clone()),
            }
        }
    }
    total
}

fn add_quantity(total: &mut Quantity, more: &Quantity) {
    let ends = total.before.iter_mut().chain(&mut total.after);
    for (end, more) in ends.zip(more.before.iter().chain(&more.after)) {
        let sum = end.as_f64().zip(more.as_f64()).map(|(end, more)| end + more);
        if let Some(sum) = sum.and_then(Number::from_f64) {
            *end = sum;
        }
    }
}

/// Describes the cost difference and what it excludes.
pub(super) fn lines(cost: &Cost) -> Vec<Line> {
    let changed: Vec<(&Quantity, [f64; 2])> = cost
        .units
        .iter()
        .filter(|unit| !unit.priced)
        .filter_map(|unit| difference(unit).map(|by| (unit, by)))
        .collect();
    let has_price = cost.units.iter().any(|unit| unit.priced);
    let mut lines = Vec::new();
    if has_price || changed.is_empty() {
        lines.push(total(cost, !changed.is_empty() || !cost.uncounted.is_empty()));
    }
    let lead = if has_price {
        "Also needs, with no price set: "
    } else {
        "Capacity (no prices are set): "
    };
    let changed = changed.iter().map(|(unit, by)| quantity(unit, *by));
    lines.extend(listing(lead, changed, MAX_NAMES));
    let uncounted = cost
        .uncounted
        .iter()
        .map(|one| vec![Span::name(&one.kind), Span::text(format!(" ({})", one.because))]);
    lines.extend(listing("Cost not known for: ", uncounted, MAX_NAMES));
    lines
}

/// `Cost: 5.39 USD a month more (8.08 before, 13.47 after; prices of 2026-12-01).`
fn total(cost: &Cost, has_more: bool) -> Line {
    let ends = cost.after.iter().zip(&cost.before).map(|(after, before)| after - before);
    let (least, most) =
        ends.fold((i64::MAX, i64::MIN), |(least, most), end| (least.min(end), most.max(end)));
    if (least, most) == (0, 0) {
        let known = if has_more { "no difference in what has a price" } else { "no difference" };
        return vec![Span::text(format!("Cost: {known}."))];
    }
    let mut line = vec![Span::text("Cost: ")];
    let money = |line: &mut Line, text: String| {
        line.push(Span::text(text));
        if !cost.currency.is_empty() {
            line.extend([Span::text(" "), Span::name(&cost.currency)]);
        }
    };
    match (least, most) {
        (0.., _) => money(&mut line, format_range([least, most])),
        (_, ..=0) => money(&mut line, format_range([-most, -least])),
        _ => {
            money(&mut line, format!("from {}", format_money(-least)));
            money(&mut line, format!(" less to {}", format_money(most)));
        }
    }
    let word = if most > 0 { "more" } else { "less" };
    let (before, after) = (format_range(cost.before), format_range(cost.after));
    line.push(Span::text(format!(" {word} a month ({before} before, {after} after")));
    if !cost.as_of.is_empty() {
        line.extend([Span::text("; prices of "), Span::name(&cost.as_of)]);
    }
    line.push(Span::text(")."));
    line
}

/// `13.47`
pub(super) fn format_money(hundredths: i64) -> String {
    format!("{}.{:02}", hundredths / 100, hundredths % 100)
}

/// `13.47`, or `8.08 to 13.47`
pub fn format_range([least, most]: [i64; 2]) -> String {
    match least == most {
        true => format_money(least),
        false => format!("{} to {}", format_money(least), format_money(most)),
    }
}

/// How the minimum and the maximum of a quantity change, the smaller change first; `None` if neither does.
fn difference(unit: &Quantity) -> Option<[f64; 2]> {
    let ends = unit.after.iter().zip(&unit.before);
    let ends = ends.filter_map(|(after, before)| Some(after.as_f64()? - before.as_f64()?));
    let smaller = ends.clone().min_by(|a, b| a.abs().total_cmp(&b.abs()))?;
    let larger = ends.max_by(|a, b| a.abs().total_cmp(&b.abs()))?;
    (larger.abs() > EPSILON).then_some([smaller, larger])
}

/// `+2 CPU cores`, `+1 AWS::EC2::Instance t3.small`, or `+1 to +3 CPU cores` under an autoscaler.
fn quantity(unit: &Quantity, ends: [f64; 2]) -> Line {
    // Adding zero turns -0 into 0.
    let [smaller, larger] = ends.map(|by| (by * 1000.0).round() / 1000.0 + 0.0);
    let is_exact = (larger - smaller).abs() < EPSILON;
    let by = if is_exact { format!("{larger:+}") } else { format!("{smaller:+} to {larger:+}") };
    let size = (!unit.size.is_empty()).then(|| [Span::text(" "), Span::name(&unit.size)]);
    let is_one = is_exact && (larger.abs() - 1.0).abs() < EPSILON;
    let known = |words: &str| vec![Span::text(format!("{by} {words}"))];
    let line = match unit.unit.as_str() {
        "cpu_core" if is_one => known("CPU core"),
        "cpu_core" => known("CPU cores"),
        "memory_gib" => known("GiB of memory"),
        "storage_gib" => known("GiB of storage"),
        "load_balancer" if is_one => known("load balancer"),
        "load_balancer" => known("load balancers"),
        other => vec![Span::text(format!("{by} ")), Span::name(other)],
    };
    line.into_iter().chain(size.into_iter().flatten()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Detail;
    use crate::span::plain;

    #[test]
    fn capacity_under_an_autoscaler_is_a_range() {
        for (after, said) in [([3, 8], "+1 to +2 CPU cores"), ([3, 7], "+1 CPU core")] {
            let unit = Quantity {
                unit: "cpu_core".to_owned(),
                size: String::new(),
                before: [2, 6].map(Number::from),
                after: after.map(Number::from),
                priced: false,
            };
            assert_eq!(plain(&quantity(&unit, difference(&unit).unwrap()), Detail::Folded), said);
        }
    }
}
