//! The monthly cost of each change, largest difference first. Totals are shown with the verdict.

use std::collections::BTreeMap;

use askama::Template;

use super::super::change::Item;
use super::super::cost::amount;
use super::super::untrusted::Untrusted;
use super::text::Html;
use crate::policy::cost::{Cost, CostLine};

/// Maximum number of changes to list.
const MOST: usize = 20;

/// A change whose cost is known.
struct Row<'i> {
    item: &'i Item,
    object: String,
    before: String,
    after: String,
    difference: String,
}

#[derive(Template)]
#[template(path = "cost.html")]
struct Costs<'c> {
    id: &'c str,
    currency: String,
    rows: Vec<Row<'c>>,
    more: usize,
}

/// Renders the table; `None` if no cost changes.
pub(super) fn write(cost: &Cost, items: &[Item], id: &str) -> Option<Html> {
    let known: BTreeMap<String, &Item> =
        items.iter().map(|item| (item.id.to_string(), item)).collect();
    // Compare the maximum cost of autoscaled workloads.
    let difference = |line: &CostLine| {
        let ([_, before], [_, after]) = (line.before, line.after);
        after.saturating_sub(before)
    };
    let mut lines: Vec<&CostLine> =
        cost.lines.iter().filter(|line| difference(line) != 0).collect();
    lines.sort_by_key(|line| std::cmp::Reverse(difference(line).abs()));
    let row = |line: &&CostLine| {
        let item = known.get(&line.change)?;
        let by = difference(line);
        let range = |[least, most]: [i64; 2]| match least == most {
            true => amount(least),
            false => format!("{} to {}", amount(least), amount(most)),
        };
        Some(Row {
            item,
            object: super::object_text(&item.id),
            before: range(line.before),
            after: range(line.after),
            difference: format!("{}{}", if by > 0 { "+" } else { "-" }, amount(by.abs())),
        })
    };
    let rows: Vec<Row<'_>> = lines.iter().take(MOST).filter_map(row).collect();
    let currency = match cost.currency.as_str() {
        "" => String::new(),
        name => format!(" in {}", Untrusted::name(name)),
    };
    let more = lines.len().saturating_sub(MOST);
    (!rows.is_empty()).then(|| Html::of(&Costs { id, currency, rows, more }))
}
