//! `countersign drift`

use countersign_commands::{
    DriftRequest, DriftState, FieldReport, ItemReport, TargetReport, outstanding,
};
use countersign_core::document::exit_code::Code;
use countersign_ledger::applied::DriftKind;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_review::escape::code_span;
use countersign_terminal::options::OutputFormat;
use countersign_terminal::session::Session;
use serde_json::{Value, json};

/// How much of a value is shown. JSON has all of it.
const MAX_VALUE_CHARS: usize = 120;
/// How much Markdown all targets may take together, so that it fits in an issue or a comment.
const MAX_MARKDOWN_BYTES: usize = 50_000;

pub(super) fn run(
    args: &DriftRequest,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let targets = countersign_commands::drift(args, &mut session.workflow())?;
    let state = targets.iter().map(|one| one.state).max().unwrap_or(DriftState::Unreadable);
    if session.json() {
        session.print_json(&json!({"state": state, "targets": targets}));
    } else {
        let page = Page { is_markdown: session.options().output == OutputFormat::Markdown };
        let budget =
            if page.is_markdown { MAX_MARKDOWN_BYTES / targets.len().max(1) } else { usize::MAX };
        let sections: Vec<String> = targets.iter().map(|one| page.section(one, budget)).collect();
        session.print(&sections.join("\n"));
    }
    // The targets were compared with what was last applied, and the branch may be ahead of that.
    let unapplied = outstanding::fetch_and_list(&mut session.workflow()).unwrap_or_else(|error| {
        let cause = Untrusted::value(error.message());
        session.warn(&format!("Whether every merge is applied is not known: {cause}"));
        Vec::new()
    });
    // The merged plan of a module or a stack has all of it, so that list has the only next step.
    let config = session.trusted(false)?.config;
    let needs_advice = |TargetReport { environment, target, items, .. }: &TargetReport| {
        let is_planned_whole =
            config.target(environment, target).is_ok_and(|target| target.runs_code());
        let is_listed =
            unapplied.iter().any(|plan| plan.target == format!("{environment}/{target}"));
        !(items.is_empty() || (is_planned_whole && is_listed))
    };
    if !session.json() && !args.plan && targets.iter().any(needs_advice) {
        session.note("To restore what was applied, run `countersign drift --plan`. To keep a change, plan and apply it.");
        session.note("If it was pushed past the check, revert it in a pull request. Or keep it: on a new branch, run `countersign plan --base COMMIT` with the commit before that push, and merge the plan with its approvals.");
    }
    unapplied.iter().for_each(|plan| session.warn(&plan.to_string()));
    Ok(match state {
        _ if targets.iter().any(|one| one.plan_error.is_some()) => Code::Error,
        DriftState::None => Code::Ok,
        DriftState::Drift => Code::ChangesPresent,
        DriftState::Unreadable => Code::Error,
    })
}

struct Page {
    is_markdown: bool,
}

impl Page {
    /// Text that a target or a file has supplied.
    fn quote(&self, text: Untrusted) -> String {
        if self.is_markdown { code_span(&text.to_string()) } else { text.to_string() }
    }

    fn section(&self, target: &TargetReport, budget: usize) -> String {
        let TargetReport { environment, target: name, compared, items, .. } = target;
        let result = match (target.state, items.len()) {
            (DriftState::None, _) if *compared == 0 => "nothing was compared".to_owned(),
            (DriftState::None, _) => format!("no drift ({compared} compared)"),
            (DriftState::Drift, count) => format!("drift in {count} ({compared} compared)"),
            (DriftState::Unreadable, 0) => "could not be compared in full".to_owned(),
            (DriftState::Unreadable, count) => {
                format!("drift in {count}, and could not be compared in full")
            }
        };
        let (heading, gap, bullet) =
            if self.is_markdown { ("### ", "\n", "- ") } else { ("", "", "  ") };
        let sentence = |lead: &str, text: &String| {
            format!("{bullet}{lead}{}", self.quote(Untrusted::value(text)))
        };
        let mut lines: Vec<String> =
            target.unreadable.iter().map(|why| sentence("Not compared: ", why)).collect();
        for item in items {
            lines.push(format!("{bullet}{}", self.item(item)));
            lines.extend(
                item.fields.iter().map(|field| format!("  {bullet}{}", self.field(item, field))),
            );
        }
        lines.extend(target.notes.iter().map(|note| sentence("", note)));
        let mut used = 0_usize;
        let fitting = lines.iter().take_while(|line| {
            used = used.saturating_add(line.len() + 1);
            used <= budget
        });
        let fitting = fitting.count();
        let more = lines.drain(fitting..).count();
        lines
            .extend((more > 0).then(|| {
                format!("{bullet}and {more} more lines, which `countersign drift` shows")
            }));
        lines.extend(target.plan_error.iter().map(|why| sentence("No plan restores it: ", why)));
        lines.extend(
            target.plans.iter().map(|plan| sentence("Wrote the plan that restores it: ", plan)),
        );
        let gap = if lines.is_empty() { "" } else { gap };
        format!("{heading}{environment}/{name}: {result}\n{gap}")
            + &lines.into_iter().map(|line| line + "\n").collect::<String>()
    }

    fn item(&self, item: &ItemReport) -> String {
        let name = self.quote(Untrusted::value(&item.name));
        if item.is_compared_with_code {
            return format!("{name} differs from its code");
        }
        let what = match item.change {
            DriftKind::Missing => "is missing",
            DriftKind::Replaced => "was deleted and created again",
            DriftKind::Changed => "was changed",
            DriftKind::Added => "was added",
        };
        let since =
            item.plan.as_ref().map(|plan| format!(" since plan {plan}")).unwrap_or_default();
        format!("{name} {what}{since}{}", self.origin(item.by.as_ref(), item.at.as_ref()))
    }

    fn field(&self, item: &ItemReport, field: &FieldReport) -> String {
        let [applied, live] = [&field.applied, &field.live].map(|value| {
            value.as_ref().map_or_else(|| "not set".to_owned(), |value| self.value(value))
        });
        let path = self.quote(Untrusted::name(&field.path));
        if item.is_compared_with_code {
            return format!("{path}: is {live}, and by the code {applied}");
        }
        format!(
            "{path}: was {applied}, is {live}{}",
            self.origin(field.by.as_ref(), field.at.as_ref())
        )
    }

    fn value(&self, value: &Value) -> String {
        let mut text = value.to_string();
        if let Some((end, _)) = text.char_indices().nth(MAX_VALUE_CHARS) {
            text.replace_range(end.., "...");
        }
        self.quote(Untrusted::value(text))
    }

    fn origin(&self, by: Option<&String>, at: Option<&String>) -> String {
        let parts = [("by", by), ("at", at)].into_iter();
        let parts: Vec<_> = parts
            .filter_map(|(word, text)| {
                Some(format!("{word} {}", self.quote(Untrusted::value(text?))))
            })
            .collect();
        if parts.is_empty() { String::new() } else { format!(" ({})", parts.join(" ")) }
    }
}
