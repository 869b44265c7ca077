//! Applies the rule files to an object, and gives a fixed class to what no rule examines.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::edited_file;

use super::{definition, replaced_inputs};
use crate::objects::assessment::{LOST_REFERENCE_RULE, PRESUMED_RULE, UNKNOWN_DELETION_RULE};
use crate::objects::class::aliases::{
    ADDITIVE, CERTAIN, DATA_LOSS, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE, UNKNOWN,
};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::field_diff::ChangedField;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::rules::references::type_name;
use crate::rules::{Evaluation, Subject, quote};

/// The rule for an edited file that holds no objects.
const UNKNOWN_FILE_RULE: &str = "unknown.file";

/// What the rule files say about a change.
pub(in crate::objects::class) struct Declared<'r> {
    evaluation: Evaluation<'r>,
    /// Whether a rule file names the kind.
    is_known: bool,
}

impl<'r> Declared<'r> {
    /// Adds the findings of the rule files.
    pub(in crate::objects::class) fn evaluate(
        context: &RuleContext<'r>,
        out: &mut Findings,
    ) -> Self {
        let (rules, name) = (context.case.rules, type_name(&context.case.id));
        let deleted = context.verb.deletes();
        let subject = Subject::new(&name, context.before(), context.after());
        let mut evaluation =
            rules.evaluate(&Subject { deleted, unknown: context.case.unknown, ..subject });
        replaced_inputs::lower_matches(context, &mut evaluation.matches, out);
        out.add_matches(&evaluation);
        if deleted && let Some(category) = rules.category(&name) {
            let (class, certainty, says) = category.on_delete();
            out.add(class, certainty, &format!("{}.delete", context.kind().to_lowercase()), says);
            evaluation.classifies_deletion = true;
        }
        Self { evaluation, is_known: rules.names(&name) }
    }

    /// Whether a rule file has a rule or an entry for a field of a built-in kind.
    pub(in crate::objects::class) fn examined(&self, field: &Pointer) -> bool {
        !self.evaluation.matches.is_empty() && self.evaluation.examined(field)
    }

    /// Classifies the creation, deletion or replacement of a kind that has no table.
    pub(in crate::objects::class) fn classify_lifecycle(
        &self,
        context: &RuleContext<'_>,
        out: &mut Findings,
    ) {
        let is_file = context.group() == edited_file::GROUP;
        let (class, rule, says) = match context.verb {
            ChangeKind::Create if self.evaluation.class().is_some() => return,
            ChangeKind::Create if is_file => (ADDITIVE, UNKNOWN_FILE_RULE, ""),
            ChangeKind::Create if self.is_known => {
                return out.add(ADDITIVE, UNKNOWN, "custom.create", "a controller may act on it");
            }
            ChangeKind::Create => (ADDITIVE, "unknown.create", "a controller may act on it"),
            _ if self.evaluation.classifies_deletion => return,
            ChangeKind::Delete if edited_file::is_plain(&context.case.id) => {
                (MUTATING, UNKNOWN_FILE_RULE, "")
            }
            ChangeKind::Delete | ChangeKind::Replace => {
                (DATA_LOSS, UNKNOWN_DELETION_RULE, "no rule examined what is deleted with it")
            }
            ChangeKind::Update | ChangeKind::NoOp => return,
        };
        out.add(class, UNKNOWN, rule, says);
        out.mark_unexamined();
    }

    /// Classifies a changed field that no table row covers.
    pub(in crate::objects::class) fn classify_field(
        &self,
        context: &RuleContext<'_>,
        changed: &ChangedField<'_>,
        has_table: bool,
        out: &mut Findings,
    ) {
        let path = &changed.pointer;
        let has_matches = !self.evaluation.matches.is_empty();
        if (self.is_known || has_matches) && self.evaluation.examined(path) {
            if !has_matches {
                out.add_at(path, MUTATING, CERTAIN, "custom.harmless-field", "");
            }
            return;
        }
        let is_unknown_kind = !has_table && !self.is_known;
        if is_unknown_kind && definition::classify_field(context, changed, out) {
            return;
        }
        let (class, rule, says) = if edited_file::is_plain(&context.case.id) {
            (MUTATING, UNKNOWN_FILE_RULE, "")
        } else if context.group() == edited_file::GROUP {
            (DISRUPTIVE, UNKNOWN_FILE_RULE, "what is built from it may change")
        } else if path.as_str().starts_with("/metadata/") || path.as_str() == "/apiVersion" {
            (MUTATING, "unknown.metadata", "a controller may read it")
        } else if self.is_known && self.evaluation.presumes_harmless(path) {
            (
                MUTATING,
                PRESUMED_RULE,
                "no rule examined this field, but its block is usually harmless",
            )
        } else {
            (DISRUPTIVE, "unknown.update", "a controller may restart what it runs")
        };
        out.add_at(path, class, UNKNOWN, rule, says);
        out.leave_open(path.clone());
    }
}

/// Adds what the project's own rule files say, which no built-in rule may lower.
pub(in crate::objects::class) fn apply_own_files(context: &RuleContext<'_>, out: &mut Findings) {
    let (rules, name) = (context.case.rules, type_name(&context.case.id));
    let mut evaluation = rules.evaluate(&Subject::new(&name, context.before(), context.after()));
    evaluation.matches.retain(|one| rules.is_own(&one.rule));
    out.add_matches(&evaluation);
}

/// Checks for references that the plan leaves without their object.
pub(in crate::objects::class) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if let Some(edge) = context.incoming(edge_types::USES_LOST).next() {
        let says = format!(
            "{} still refers to it, or to something that it provided",
            quote::object(&edge.from)
        );
        out.add(OUTAGE, POSSIBLE, LOST_REFERENCE_RULE, says);
    }
}
