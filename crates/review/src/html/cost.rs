//! The monthly cost of each change, largest difference first. Totals are shown with the verdict.

use std::collections::BTreeMap;

use askama::Template;
use countersign_core::collect::CollectMap as _;
use countersign_policy::cost::{Cost, CostLine};

use super::super::change::ChangeItem;
use super::super::cost::{format_money, format_range};
use super::super::untrusted::Untrusted;
use super::text::Html;

/// Maximum number of changes to list.
const MAX_ROWS: usize = 20;

/// A change whose cost is known.
struct CostRow<'i> {
    item: &'i ChangeItem,
    object: String,
    before: String,
    after: String,
    difference: String,
}

#[derive(Template)]
#[template(path = "cost.html")]
struct CostTemplate<'c> {
    currency: String,
    rows: Vec<CostRow<'c>>,
    more: usize,
}

/// Renders the table; `None` if no cost changes.
pub(super) fn render(cost: &Cost, items: &[ChangeItem]) -> Option<Html> {
    let known: BTreeMap<String, &ChangeItem> =
        items.iter().map(|item| (item.id.to_string(), item)).collect_map();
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
        Some(CostRow {
            item,
            object: super::object_text(&item.id),
            before: format_range(line.before),
            after: format_range(line.after),
            difference: format!("{}{}", if by > 0 { "+" } else { "-" }, format_money(by.abs())),
        })
    };
    let rows: Vec<CostRow<'_>> = lines.iter().take(MAX_ROWS).filter_map(row).collect();
    let currency = match cost.currency.as_str() {
        "" => String::new(),
        name => format!(" in {}", Untrusted::name(name)),
    };
    let more = lines.len().saturating_sub(MAX_ROWS);
    (!rows.is_empty()).then(|| Html::from_template(&CostTemplate { currency, rows, more }))
}
