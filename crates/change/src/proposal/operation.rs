//! Parses the operations of a Proposal, and converts manifests and templates to operations.

use countersign_core::document::ids::{Label, Pointer, ResourceId};
use countersign_manifest::document::operation::{Action, Consent, Wait};
use countersign_manifest::{bookkeeping, object};
use serde_json::Value;

use super::document::{Member, Members};
use super::parameters_file::ParametersFile;
use super::source_text::{DocumentReporter, InputPosition, describe_type};
use super::stack::{self, StackOptions};
use super::{module, object_body, patch};

/// The verbs. Each is a key whose value is the operation's body.
pub(super) const VERBS: [&str; 5] = ["apply", "patch", "delete", "stack", "module"];
/// The fields of an operation other than its verb.
pub(super) const COMMON_FIELDS: [&str; 6] =
    ["id", "reason", "dependsOn", "replace", "force", "wait"];
/// Members of a wait.
pub(super) const WAIT_FIELDS: [&str; 2] = ["ready", "timeoutSeconds"];

/// Maximum wait, in seconds: one day.
const MAX_WAIT_SECONDS: u64 = 86_400;

/// An operation that has not yet been validated against the others.
pub(super) struct DraftOperation {
    /// Its explicit id, if any.
    pub(super) id: Member<(Label, InputPosition)>,
    /// The action; `None` if it was invalid.
    pub(super) action: Option<Action>,
    /// What it changes.
    pub(super) subject: Option<OperationSubject>,
    /// The requester's reason.
    pub(super) reason: String,
    /// Operations that must run first.
    pub(super) depends_on: Vec<(Label, InputPosition)>,
    /// See [`countersign_manifest::document::operation::Operation::replace`].
    pub(super) replace: Consent,
    /// See [`countersign_manifest::document::operation::Operation::force`].
    pub(super) force: Consent,
    /// What to wait for, if specified.
    pub(super) wait: Option<Wait>,
    /// Whether its merge patch is a strategic one.
    pub(super) is_strategic: bool,
    /// Its position in the input.
    pub(super) position: InputPosition,
}

/// What an operation changes. Must be unique within a proposal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum OperationSubject {
    /// An object.
    Object(ResourceId),
    /// A stack, by name.
    Stack(String),
    /// The root module of the target.
    Module,
}

impl std::fmt::Display for OperationSubject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Object(id) => f.write_str(&object::display_id(id)),
            Self::Stack(name) => write!(f, "stack {name}"),
            Self::Module => f.write_str("the module"),
        }
    }
}

impl DraftOperation {
    fn new(place: InputPosition) -> Self {
        Self {
            id: Member::Missing,
            action: None,
            subject: None,
            reason: String::new(),
            depends_on: Vec::new(),
            replace: Consent::default(),
            force: Consent::default(),
            wait: None,
            is_strategic: false,
            position: place,
        }
    }

    fn set_action(&mut self, done: Option<(Action, OperationSubject)>) {
        if let Some((action, about)) = done {
            (self.action, self.subject) = (Some(action), Some(about));
        }
    }
}

/// Reads one operation of a Proposal.
pub(super) fn parse_operation(
    value: Value,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) -> DraftOperation {
    let mut draft = DraftOperation::new(reporter.position(at));
    let known: Vec<_> = VERBS.iter().chain(&COMMON_FIELDS).copied().collect();
    let Some(mut members) = Members::open(value, at, &known, reporter) else {
        // Its id is not known either.
        draft.id = Member::Invalid;
        return draft;
    };
    draft.id = members.label("id", reporter);
    draft.reason = members.text("reason", reporter).into_option().unwrap_or_default();
    draft.replace = members.consent("replace", reporter);
    draft.force = members.consent("force", reporter);
    if let Some((value, at)) = members.take("wait") {
        draft.wait = parse_wait(value, &at, reporter);
    }
    if let Some((value, at)) = members.take("dependsOn") {
        draft.depends_on = parse_depends_on(value, &at, reporter);
    }
    let verbs: Vec<_> = VERBS.into_iter().filter(|verb| members.has(verb)).collect();
    match verbs.as_slice() {
        [verb] => {
            if let Some((mut value, at)) = members.take(verb) {
                draft.is_strategic = *verb == "patch" && value.get("strategic").is_some();
                draft.set_action(match *verb {
                    "apply" => {
                        reporter.record_dropped_fields(bookkeeping::remove_empty(&mut value));
                        object_body::parse_apply(value, &at, reporter)
                    }
                    "patch" => patch::parse_patch(value, &at, reporter),
                    "delete" => object_body::parse_delete(value, &at, reporter),
                    "module" => module::parse_module(value, &at, reporter),
                    _ => stack::parse_stack(value, &at, reporter),
                });
            }
        }
        [] => reporter.refuse(
            at,
            "an operation without a verb",
            "write one of apply, patch, delete, stack, module",
        ),
        [_, second, ..] => {
            let message = format!("two verbs in one operation: {}", verbs.join(" and "));
            reporter.refuse_member(&at.join(second), message, "make it two operations");
        }
    }
    draft
}

fn parse_wait(value: Value, at: &Pointer, reporter: &mut DocumentReporter<'_>) -> Option<Wait> {
    let mut members = Members::open(value, at, &WAIT_FIELDS, reporter)?;
    let mut wait = Wait::default();
    wait.ready = members.boolean("ready", reporter).unwrap_or(wait.ready);
    if let Some((value, at)) = members.take("timeoutSeconds") {
        match value.as_u64().filter(|seconds| (1..=MAX_WAIT_SECONDS).contains(seconds)) {
            Some(seconds) => wait.timeout_seconds = u32::try_from(seconds).unwrap_or(u32::MAX),
            None => {
                let message = format!("not a whole number of seconds from 1 to {MAX_WAIT_SECONDS}");
                reporter.refuse(&at, message, "for example 600");
            }
        }
    }
    Some(wait)
}

fn parse_depends_on(
    value: Value,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) -> Vec<(Label, InputPosition)> {
    let Value::Array(items) = value else {
        reporter.refuse(
            at,
            format!("{}, where a list is expected", describe_type(&value)),
            "write `[id]`",
        );
        return Vec::new();
    };
    let mut found = Vec::with_capacity(items.len());
    for (index, item) in items.into_iter().enumerate() {
        let at = at.join(&index.to_string());
        let Some(text) = reporter.expect_text(&at, &item) else { continue };
        match text.parse::<Label>() {
            Ok(label) => found.push((label, reporter.position(&at))),
            Err(error) => {
                reporter.refuse(&at, error.to_string(), "name an `id` of another operation")
            }
        }
    }
    found
}

/// Converts each object of a manifest to an `apply` operation.
pub(super) fn add_manifests(
    value: Value,
    reporter: &mut DocumentReporter<'_>,
    drafts: &mut Vec<DraftOperation>,
) {
    let at = Pointer::default();
    match object::into_list_items(value) {
        Ok(items) => {
            reporter.note(format!("a List of {} objects was read as its objects", items.len()));
            for (index, item) in items.into_iter().enumerate() {
                add_manifest(item, &at.join("items").join(&index.to_string()), reporter, drafts);
            }
        }
        Err(value) => add_manifest(value, &at, reporter, drafts),
    }
}

fn add_manifest(
    mut value: Value,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
    drafts: &mut Vec<DraftOperation>,
) {
    let mut draft = DraftOperation::new(reporter.position(at));
    reporter.record_dropped_fields(bookkeeping::remove_all(&mut value));
    draft.set_action(object_body::parse_apply(value, at, reporter));
    drafts.push(draft);
}

/// Converts a standalone template to a `stack` operation.
pub(super) fn from_template(
    value: Value,
    stack: &StackOptions,
    beside: ParametersFile,
    reporter: &mut DocumentReporter<'_>,
) -> DraftOperation {
    let mut draft = DraftOperation::new(reporter.position(&Pointer::default()));
    draft.set_action(stack::from_template(value, stack, beside, reporter));
    draft.replace = stack.replace;
    draft
}
