//! Renders receipts as HTML.

use askama::Template;
use countersign_manifest::document::receipt::{Fate, ReceiptItem};
use countersign_manifest::object;

use super::super::log::{ChainLink, Entry};
use super::super::span::Span;
use super::super::untrusted::Untrusted;
use super::super::{Detail, approvals, labels, ways_on};
use super::text::{self, Html};

#[derive(Template)]
#[template(path = "receipt.html")]
struct ReceiptTemplate<'r> {
    entry: &'r Entry<'r>,
    name: String,
    tone: &'static str,
    outcome: &'static str,
    rest: &'static str,
    seconds: i64,
    written: usize,
    spent: String,
    /// Who approved, as far as their statements are at hand.
    approvers: String,
    reasons: Vec<Html>,
    why: Html,
    items: Vec<(&'static str, String, Html)>,
    outputs: Vec<Html>,
    broken: Option<Html>,
    /// The URL of its plan.
    plan: Option<&'r str>,
}

/// Renders one receipt. `plan` is the URL of its plan, if available.
pub fn receipt(entry: &Entry<'_>, plan: Option<&str>) -> Html {
    let receipt = entry.receipt;
    let (outcome, rest, tone) = labels::outcome(receipt.outcome);
    let item = |ReceiptItem { item, fate, because, .. }: &ReceiptItem| {
        let name = Untrusted::value(object::display_item(item)).to_string();
        (labels::item_outcome(*fate), name, Html::text(because))
    };
    let output = |(name, value): (&String, &String)| {
        let line = [Span::name(name), Span::text(" = "), Span::prose(value)];
        text::line(&line, Detail::Folded)
    };
    let is_written =
        |item: &&ReceiptItem| matches!(item.fate, Fate::Written | Fate::AlreadyWritten);
    Html::from_template(&ReceiptTemplate {
        entry,
        name: if entry.name.is_empty() {
            String::new()
        } else {
            Untrusted::name(entry.name).to_string()
        },
        tone: super::css_class(tone),
        outcome,
        rest,
        seconds: receipt.finished_at.seconds_since(receipt.started_at),
        written: receipt.items.iter().filter(is_written).count(),
        spent: labels::count(receipt.approvals.len() as u64, "approval"),
        approvers: labels::list(
            &entry.reasons.iter().map(|one| one.principal.to_string()).collect::<Vec<_>>(),
            "and",
        ),
        reasons: entry
            .reasons
            .iter()
            .filter(|reason| !reason.reason.trim().is_empty())
            .map(approvals::reason_line)
            .chain(receipt.accepted.iter().map(|one| ways_on::accepted_by(&one.by, &one.denials)))
            .map(|line| text::line(&line, Detail::Folded))
            .collect(),
        why: Html::text(&receipt.reason),
        items: receipt.items.iter().map(item).collect(),
        outputs: receipt.outputs.iter().map(output).collect(),
        broken: match &entry.link {
            ChainLink::Broken(why) => Some(Html::text(why)),
            ChainLink::First | ChainLink::Follows => None,
        },
        plan,
    })
}
