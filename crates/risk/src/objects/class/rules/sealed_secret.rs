//! Rules for a SealedSecret that is renamed with the same ciphertext, or lacks a key that pods need.
//!
//! Source: the README of bitnami-labs/sealed-secrets, "Scopes".

use serde_json::Value;

use crate::objects::class::aliases::{ADDITIVE, CERTAIN, DISRUPTIVE, OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::{annotation, text};
use crate::rules::quote;

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    check_needed_keys(context, out);
    let is_sealed = (context.group(), context.kind()) == ("bitnami.com", "SealedSecret");
    if is_sealed && context.verb == ChangeKind::Create {
        check_rename(context, out);
    }
}

/// Only a SealedSecret shows that a Secret lacks a key. Old pods usually run on, so this is no outage.
fn check_needed_keys(context: &RuleContext<'_>, out: &mut Findings) {
    let mut absent = context.outgoing(edge_types::USES_ABSENT);
    if absent.any(|edge| edge.to.kind == "Secret" && !edge_types::part(&edge.by).is_empty()) {
        let class = if context.verb == ChangeKind::Create { ADDITIVE } else { DISRUPTIVE };
        let says = "its new pods need a key that their SealedSecret lacks";
        out.add(class, CERTAIN, "sealed.key-absent", says);
        out.leave_to_people();
    }
}

fn check_rename(context: &RuleContext<'_>, out: &mut Findings) {
    let Some(ciphertext) = context.after().pointer("/spec/encryptedData") else { return };
    let mut deleted = context.plan().deletions(context.kind());
    let Some(old) =
        deleted.find(|old| old.before.pointer("/spec/encryptedData") == Some(ciphertext))
    else {
        return check_template(context, out);
    };
    // The scope is part of the ciphertext, so a new annotation cannot widen it.
    let has_scope = |scope| has_scope(old.before, scope) && has_scope(context.after(), scope);
    let is_same_namespace = old.id.namespace == context.case.id.namespace;
    if !(has_scope("cluster-wide") || is_same_namespace && has_scope("namespace-wide")) {
        let says = format!(
            "its values are sealed for {}/{}, so they cannot be decrypted and its Secret is not created",
            quote::name(&old.id.namespace),
            quote::name(&old.id.name)
        );
        out.add(OUTAGE, POSSIBLE, "sealed.renamed", says);
    }
}

/// `kubeseal` writes the name that it seals for into the template, where Kustomize does not change it.
fn check_template(context: &RuleContext<'_>, out: &mut Findings) {
    let sealed = context.after();
    if has_scope(sealed, "cluster-wide") {
        return;
    }
    let bound_fields: &[&str] =
        if has_scope(sealed, "namespace-wide") { &["namespace"] } else { &["namespace", "name"] };
    for field in bound_fields {
        let own = text(sealed, &format!("/metadata/{field}"));
        let sealed_for = text(sealed, &format!("/spec/template/metadata/{field}"));
        if !own.is_empty() && !sealed_for.is_empty() && own != sealed_for {
            let says = format!(
                "its template has the {field} {}; if it was sealed for that, it cannot be decrypted",
                quote::name(sealed_for)
            );
            out.add(ADDITIVE, POSSIBLE, "sealed.other-name", says);
            return out.leave_to_people();
        }
    }
}

fn has_scope(sealed: &Value, scope: &str) -> bool {
    annotation(sealed, &format!("sealedsecrets.bitnami.com/{scope}")) == "true"
}
