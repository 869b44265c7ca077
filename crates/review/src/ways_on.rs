//! What can be done about a denied or blocked plan, and who has accepted its denials.

use std::collections::BTreeSet;

use countersign_core::document::denial::Denial;
use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::Effect;
use countersign_plan::unblock::{self, Obstacle};
use countersign_policy::verdict::Verdict;

use super::span::{Line, Span, comma_list, fact};
use super::{Detail, labels};

/// The longest text to paste that a review has room for.
const MAX_PASTE_BYTES: usize = 2_000;

/// Our own sentence, in which backticks enclose what to type.
fn with_commands(sentence: &str) -> Line {
    let parts = sentence.split('`').zip([false, true].into_iter().cycle());
    let span = |(part, is_command): (&str, bool)| {
        if is_command { Span::Command(part.to_owned()) } else { Span::text(part) }
    };
    parts.map(span).collect()
}

/// What lets a plan be completed, if its reasons are known ones.
pub(super) fn unblock_step(effect: &Effect, folder: &str) -> Option<Line> {
    let mut line = with_commands(&format!("{}.", unblock::advice(&Obstacle::all_of(effect))?));
    // The folder is filled in last, because its name can have backticks.
    for span in &mut line {
        if let Span::Command(command) = span {
            *command = command.replace("{plan}", folder);
        }
    }
    Some(line)
}

/// The edits of the settings that would lift the denials, whatever their length.
pub(super) fn settings_edits(verdict: &Verdict) -> Vec<Line> {
    let sentence = |edit| {
        let advice = format!("{edit}.");
        with_commands(&advice.replacen("to", "To", 1))
    };
    verdict.allowed_by.iter().map(sentence).collect()
}

/// The same for a review, which leaves long ones to another command. A draft has no `folder` for it.
pub(super) fn short_settings_edits(verdict: &Verdict, folder: Option<&str>) -> Vec<Line> {
    if verdict.allowed_by.iter().all(|edit| edit.text.len() <= MAX_PASTE_BYTES) {
        return settings_edits(verdict);
    }
    Vec::from_iter(folder.map(command_for_settings))
}

/// Points to the command that prints the edits of the settings.
pub(super) fn command_for_settings(folder: &str) -> Line {
    vec![
        Span::Command(format!("countersign policy check {folder}")),
        Span::text(" prints the settings that allow this in every plan."),
    ]
}

/// Goes on from "somebody runs `approve`".
pub(super) fn and_accepts(denials: &[Denial]) -> Line {
    vec![
        Span::text(" and accepts what is denied, for this plan alone (without a terminal: "),
        Span::Command(format!("--accept={}", Denial::rule_list(denials))),
        Span::text(")"),
    ]
}

/// `Accepted by alice and bob: data_loss for PersistentVolumeClaim shop/data.`
pub(super) fn accepted_by(people: &BTreeSet<Label>, denials: &[Denial]) -> Line {
    let names: Vec<String> = people.iter().map(ToString::to_string).collect();
    let mut line = fact("Accepted by ", format!("{}: ", labels::list(&names, "and")));
    for (index, rule) in Denial::rules(denials).into_iter().enumerate() {
        let separator = if index == 0 { "" } else { "; " };
        line.push(Span::text(format!("{separator}{rule} ")));
        let (limits, objects): (Vec<&Denial>, Vec<&Denial>) = denials
            .iter()
            .filter(|denial| denial.rule == rule)
            .partition(|denial| denial.object.is_empty());
        if let Some(limit) = limits.iter().max_by_key(|one| one.count.parse::<u64>().ok()) {
            line.extend([Span::text("up to "), Span::name(&limit.count)]);
            continue;
        }
        let mut ids: Vec<&str> = objects.iter().map(|denial| denial.object.as_str()).collect();
        ids.dedup();
        line.push(Span::text("for "));
        line.extend(comma_list(&ids, Detail::Folded, |id| {
            id.parse().map_or_else(|_| Span::name(*id), Span::Object)
        }));
    }
    line.push(Span::text("."));
    line
}
