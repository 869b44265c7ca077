//! Parses a Proposal document, and reports unknown, invalid and missing fields.

use countersign_core::document::ids::{Label, Pointer};
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::Consent;
use countersign_manifest::document::proposal::Intent;
use countersign_manifest::nearest::nearest;
use serde_json::{Map, Value};

use super::operation::{self, DraftOperation};
use super::source_text::{DocumentReporter, InputPosition, Report, SourceText};
use super::{Defaults, ResolvedHeader};

/// Members of a Proposal.
pub(super) const PROPOSAL_FIELDS: [&str; 7] =
    ["apiVersion", "kind", "name", "environment", "target", "intent", "operations"];
/// Members of an intent.
pub(super) const INTENT_FIELDS: [&str; 2] = ["request", "summary"];

/// The only supported version.
const API_VERSION: &str = "countersign/v1";

/// Keys that only the trusted configuration may set.
const CONFIG_ONLY_KEYS: [&str; 20] = [
    "context",
    "cluster",
    "kubeconfig",
    "server",
    "endpoint",
    "profile",
    "account",
    "region",
    "role",
    "roleArn",
    "roleARN",
    "serviceRole",
    "credentials",
    "token",
    "secrets",
    "command",
    "ledger",
    "policy",
    "project",
    "notifications",
];

/// The result of parsing an optional field.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Member<T> {
    /// Absent.
    #[default]
    Missing,
    /// Present but invalid. The problem has been reported.
    Invalid,
    /// Present and valid.
    Given(T),
}

impl<T> Member<T> {
    pub(super) fn into_option(self) -> Option<T> {
        match self {
            Self::Given(value) => Some(value),
            Self::Missing | Self::Invalid => None,
        }
    }
}

/// A map with a fixed set of allowed keys.
pub(super) struct Members {
    at: Pointer,
    map: Map<String, Value>,
}

impl Members {
    /// Opens a map and reports every member that is not known.
    pub(super) fn open(
        value: Value,
        at: &Pointer,
        known: &[&str],
        reporter: &mut DocumentReporter<'_>,
    ) -> Option<Self> {
        let Value::Object(map) = value else {
            reporter.expected(at, &value, "a map");
            return None;
        };
        for name in map.keys().filter(|name| !known.contains(&name.as_str())) {
            if reporter.is_full() {
                break;
            }
            let shown: String = name.chars().take(60).collect();
            let hint = unknown_key_hint(name, known);
            reporter.refuse_member(&at.join(name), format!("unknown member {shown:?}"), &hint);
        }
        Some(Self { at: at.clone(), map })
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.map.contains_key(name)
    }

    pub(super) fn root(&self) -> Pointer {
        self.at.clone()
    }

    pub(super) fn at(&self, name: &str) -> Pointer {
        self.at.join(name)
    }

    pub(super) fn take(&mut self, name: &str) -> Option<(Value, Pointer)> {
        let value = self.map.remove(name)?;
        Some((value, self.at.join(name)))
    }

    /// Takes a required field, and reports it if it is missing.
    pub(super) fn require(
        &mut self,
        name: &str,
        reporter: &mut DocumentReporter<'_>,
    ) -> Option<(Value, Pointer)> {
        let found = self.take(name);
        if found.is_none() {
            reporter.refuse(&self.at, format!("`{name}` is missing"), &format!("write `{name}:`"));
        }
        found
    }

    pub(super) fn text(
        &mut self,
        name: &str,
        reporter: &mut DocumentReporter<'_>,
    ) -> Member<String> {
        match self.take(name) {
            None => Member::Missing,
            Some((value, at)) => {
                reporter.expect_text(&at, &value).map_or(Member::Invalid, Member::Given)
            }
        }
    }

    /// Takes a required text.
    pub(super) fn require_text(
        &mut self,
        name: &str,
        reporter: &mut DocumentReporter<'_>,
    ) -> Option<String> {
        let (value, at) = self.require(name, reporter)?;
        reporter.expect_text(&at, &value)
    }

    pub(super) fn boolean(
        &mut self,
        name: &str,
        reporter: &mut DocumentReporter<'_>,
    ) -> Option<bool> {
        let (value, at) = self.take(name)?;
        if !value.is_boolean() {
            reporter.expected(&at, &value, "true or false");
        }
        value.as_bool()
    }

    /// Takes a map, and returns the name, value and pointer of each member.
    pub(super) fn entries(
        &mut self,
        name: &str,
        reporter: &mut DocumentReporter<'_>,
    ) -> Vec<(String, Value, Pointer)> {
        match self.take(name) {
            None => Vec::new(),
            Some((Value::Object(map), at)) => {
                map.into_iter().map(|(name, value)| (name.clone(), value, at.join(&name))).collect()
            }
            Some((value, at)) => {
                reporter.expected(&at, &value, "a map");
                Vec::new()
            }
        }
    }

    pub(super) fn label(
        &mut self,
        name: &str,
        reporter: &mut DocumentReporter<'_>,
    ) -> Member<(Label, InputPosition)> {
        let at = self.at(name);
        match self.text(name, reporter) {
            Member::Missing => Member::Missing,
            Member::Invalid => Member::Invalid,
            Member::Given(text) => match text.parse() {
                Ok(label) => Member::Given((label, reporter.position(&at))),
                Err(error) => {
                    reporter.refuse(&at, format!("{error}"), "for example `scale-web`");
                    Member::Invalid
                }
            },
        }
    }

    pub(super) fn consent(&mut self, name: &str, reporter: &mut DocumentReporter<'_>) -> Consent {
        let at = self.at(name);
        match self.text(name, reporter).into_option().as_deref() {
            None => Consent::default(),
            Some("allowed") => Consent::Allowed,
            Some("refused") => Consent::Refused,
            Some(text) => {
                let message = format!("{text:?} is neither `allowed` nor `refused`");
                reporter.refuse(&at, message, "write one of them");
                Consent::default()
            }
        }
    }
}

/// The hint for an unknown key.
fn unknown_key_hint(name: &str, known: &[&str]) -> String {
    match name {
        "requestedBy" => "`--requested-by` says who asked".to_owned(),
        "planner" => "the signing key determines the planner".to_owned(),
        "verb" | "body" => {
            "write the verb itself: `apply:`, `patch:`, `delete:`, `stack:` or `module:`".to_owned()
        }
        "metadata" => "write `namespace` and `name` without `metadata`".to_owned(),
        _ if CONFIG_ONLY_KEYS.contains(&name) => "only countersign.toml can set this".to_owned(),
        _ => match nearest(name, known.iter().copied()) {
            Some(near) => format!("did you mean `{near}`?"),
            None => format!("known here: {}", known.join(", ")),
        },
    }
}

/// A Proposal's top-level fields, before defaults are applied.
#[derive(Default)]
pub(super) struct Header {
    name: Member<(Label, InputPosition)>,
    environment: Member<(Label, InputPosition)>,
    target: Member<(Label, InputPosition)>,
    intent: Intent,
}

impl Header {
    /// Applies the defaults; `None` if a value is missing or conflicts with the command line.
    pub(super) fn resolve(
        self,
        defaults: &Defaults,
        fallback_name: Option<&Label>,
        pages: &[SourceText<'_>],
        report: &mut Report,
    ) -> Option<ResolvedHeader> {
        let mut settle = |found, given: [Option<&Label>; 2], member, flag| {
            resolve_field(found, given, (member, flag), pages, report)
        };
        let names_target = matches!(self.target, Member::Given(_));
        let only = defaults.only_target.as_ref();
        let [environment, target] = [only.map(|only| &only.0), only.map(|only| &only.1)];
        let environment = [defaults.environment.as_ref(), environment];
        let target = [defaults.target.as_ref(), target];
        let is_overridden = fallback_name.is_some()
            && defaults.name.is_some()
            && !matches!(self.name, Member::Invalid);
        let own = if is_overridden { Member::Missing } else { self.name };
        let name = settle(own, [defaults.name.as_ref(), fallback_name], "name", "--name");
        let environment = settle(self.environment, environment, "environment", "--env");
        let target = settle(self.target, target, "target", "--target");
        Some(ResolvedHeader {
            name: name?,
            environment: environment?,
            target: target?,
            names_target,
            intent: self.intent,
        })
    }
}

fn resolve_field(
    found: Member<(Label, InputPosition)>,
    [given, only]: [Option<&Label>; 2],
    (member, flag): (&str, &str),
    pages: &[SourceText<'_>],
    report: &mut Report,
) -> Option<Label> {
    match (found, given) {
        (Member::Missing, None) if only.is_some() => only.cloned(),
        (Member::Given((found, place)), Some(given)) if found != *given => {
            let message = format!("`{member}` is {found} here, and {flag} says {given}");
            let (file, problem) = place.problem(pages, message);
            report.add(file, problem.hint(format!("leave {flag} out, or make them the same")));
            None
        }
        (Member::Given((found, _)), _) => Some(found),
        (Member::Missing, Some(given)) => Some(given.clone()),
        (Member::Missing, None) => {
            let problem = Problem::new(format!("the plan has no {member}"));
            let hint = format!("give `{flag} {}`", member.to_uppercase());
            report.add("", problem.hint(hint));
            None
        }
        (Member::Invalid, _) => None,
    }
}

/// Whether a document is meant as a Proposal.
pub(super) fn is_proposal(value: &Value) -> bool {
    let text = |name| value.get(name).and_then(Value::as_str);
    let api = text("apiVersion").unwrap_or_default();
    api == "countersign"
        || api.starts_with("countersign/")
        || (text("kind") == Some("Proposal") && !api.contains('/'))
}

/// Parses a Proposal into its header and operations.
pub(super) fn parse_proposal(
    value: Value,
    reporter: &mut DocumentReporter<'_>,
) -> (Header, Vec<DraftOperation>) {
    let mut header = Header::default();
    let mut drafts = Vec::new();
    let Some(mut members) = Members::open(value, &Pointer::default(), &PROPOSAL_FIELDS, reporter)
    else {
        return (header, drafts);
    };
    for (name, wanted) in [("apiVersion", API_VERSION), ("kind", "Proposal")] {
        if let Some((_, at)) = members.require(name, reporter).filter(|(value, _)| value != wanted)
        {
            reporter.refuse(&at, format!("`{name}` is not {wanted}"), "no other is supported");
        }
    }
    header.name = members.label("name", reporter);
    header.environment = members.label("environment", reporter);
    header.target = members.label("target", reporter);
    if let Some((value, at)) = members.take("intent")
        && let Some(mut intent) = Members::open(value, &at, &INTENT_FIELDS, reporter)
    {
        header.intent.request = intent.text("request", reporter).into_option().unwrap_or_default();
        header.intent.summary = intent.text("summary", reporter).into_option().unwrap_or_default();
    }
    match members.require("operations", reporter) {
        Some((Value::Array(items), at)) => {
            if items.is_empty() {
                reporter.refuse(&at, "no operations", "add at least one operation");
            }
            for (index, item) in items.into_iter().enumerate() {
                drafts.push(operation::parse_operation(
                    item,
                    &at.join(&index.to_string()),
                    reporter,
                ));
            }
        }
        Some((value, at)) => {
            reporter.expected(&at, &value, "a list");
        }
        None => {}
    }
    (header, drafts)
}
