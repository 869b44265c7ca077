//! Renders receipts for `log`: what was applied, by whom, the outcome, and whether the receipt
//! chain is intact.

use countersign_core::document::ids::Digest;
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::receipt::{Fate, Receipt, ReceiptItem};
use countersign_manifest::object;

use super::approvals::{self, DecisionReason};
use super::span::{Line, Span};
use super::untrusted::Untrusted;
use super::wrap::{Style, TerminalWriter, Tone};
use super::{labels, ways_on};

/// How a receipt links to its predecessor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChainLink {
    /// It references no predecessor, and none is known.
    First,
    /// It references the previous receipt.
    Follows,
    /// The link or the signature is invalid, for this reason.
    Broken(String),
}

/// One receipt of a chain.
#[derive(Clone, Debug)]
pub struct Entry<'a> {
    /// Name of the plan; empty if its folder is unknown.
    pub name: &'a str,
    /// Digest of the plan.
    pub plan: Digest,
    /// The signed receipt.
    pub receipt: &'a Receipt,
    /// Its link in the target's receipt chain.
    pub link: ChainLink,
    /// The approvers' reasons, where their statements are available.
    pub reasons: Vec<DecisionReason>,
}

/// Renders receipts in the given order, then rejections. Lists every item with `style.reasons`,
/// and otherwise only those that were not written or are not ready.
pub fn receipts(entries: &[Entry<'_>], rejections: &[DecisionReason], style: Style) -> String {
    let mut sheet = TerminalWriter::new(style);
    for entry in entries {
        sheet.blank_line();
        receipt(&mut sheet, entry);
    }
    sheet.blank_line();
    for rejection in rejections {
        sheet.sentence(0, &approvals::reason_line(rejection), 2);
    }
    let broken = entries.iter().filter(|entry| matches!(entry.link, ChainLink::Broken(_))).count();
    sheet.blank_line();
    let count = labels::count(entries.len() as u64, "receipt");
    if broken == 0 {
        sheet.line(&match entries.len() {
            0 => "No receipts.".to_owned(),
            _ => format!("{count}; the chain holds."),
        });
    } else {
        let told = format!("{count}; THE CHAIN DOES NOT HOLD at {broken} of them.");
        sheet.text(0, Tone::Critical, &told, "");
    }
    sheet.finish()
}

fn receipt(writer: &mut TerminalWriter, entry: &Entry<'_>) {
    let Entry { name, plan, receipt, link, reasons } = entry;
    let Receipt {
        principal,
        apply_id,
        outcome,
        started_at,
        finished_at,
        generator: _,
        environment,
        target,
        policy_digest: _,
        trust_version: _,
        approvals,
        items,
        outputs,
        previous: _,
        reason,
        basis,
        accepted,
        before_merge,
    } = receipt;
    let (word, rest, tone) = labels::outcome(*outcome);
    let colon = if rest.is_empty() { "" } else { ": " };
    let name: Line = if name.is_empty() { Vec::new() } else { vec![Span::name(*name)] };
    let lead = format!("{started_at}  {word}");
    let at = if name.is_empty() { "" } else { "   " };
    let name = writer.plain(&name);
    let text = format!("{colon}{rest}{at}{name}   env {environment}, target {target}");
    writer.hanging(0, tone, &lead, &text, 4);
    let seconds = finished_at.seconds_since(*started_at);
    let counts: Vec<String> = [Fate::Written, Fate::AlreadyWritten, Fate::NotWritten, Fate::Failed]
        .into_iter()
        .map(|fate| {
            (items.iter().filter(|item| item.fate == fate).count(), labels::item_outcome(fate))
        })
        .filter(|(n, _)| *n > 0)
        .map(|(n, word)| format!("{n} {word}"))
        .collect();
    let counts = if counts.is_empty() { "nothing written".to_owned() } else { counts.join(", ") };
    // Such a receipt has a marker in place of an approval.
    let is_unsigned = matches!(basis, Some(Basis::Unsigned(_)));
    let spent = labels::count(if is_unsigned { 0 } else { approvals.len() as u64 }, "approval");
    let told = format!("{counts} in {seconds} s by {principal}; {spent} used; apply id {apply_id}");
    writer.hanging(4, Tone::Plain, "", &told, 2);
    if before_merge.is_some() {
        writer.hanging(4, Tone::Plain, "", "before its pull request was merged", 2);
    }
    match basis {
        Some(Basis::Standing(used)) => {
            let text = format!("Under auto-approval rule {}.", used.name);
            writer.text(4, Tone::Plain, &text, "");
        }
        Some(Basis::Unsigned(_)) => {
            writer.text(4, Tone::Plain, "Not signed: below `sign-from`.", "")
        }
        Some(Basis::Emergency(emergency)) => {
            let text = format!("EMERGENCY: {} approved alone.", emergency.signer);
            writer.text(4, Tone::Warning, &text, "");
        }
        None => {}
    }
    if let Some(accepted) = accepted {
        writer.sentence(4, &ways_on::accepted_by(&accepted.by, &accepted.denials), 2);
    }
    for reason in reasons {
        writer.sentence(4, &approvals::reason_line(reason), 2);
    }
    if !reason.is_empty() {
        writer.sentence(4, &[Span::text("Reason: "), Span::prose(reason)], 2);
    }
    for ReceiptItem { item, fate, digest: _, because } in items {
        let done = matches!(fate, Fate::Written | Fate::AlreadyWritten);
        if done && because.is_empty() && !writer.reasons() {
            continue;
        }
        let tone = if done { Tone::Plain } else { Tone::Bad };
        let item = Untrusted::value(object::display_item(item)).to_string();
        writer.hanging(4, tone, &format!("{:<16}", labels::item_outcome(*fate)), &item, 2);
        if !because.is_empty() {
            writer.quoted(6, &Untrusted::prose(because).to_string());
        }
    }
    for (name, value) in outputs {
        let line = [
            Span::text("output          "),
            Span::name(name),
            Span::text(" = "),
            Span::prose(value),
        ];
        writer.sentence(4, &line, 2);
    }
    if let ChainLink::Broken(why) = link {
        let why = Untrusted::prose(why).to_string();
        writer.prefixed(4, Tone::Critical, "CHAIN BROKEN: ", "  | ", &why);
    }
    writer.line(&format!("    sha256 {plan}"));
}
