//! Finds the powers of manifests that a plan has only as the content of their file. A cluster takes some of
//! those, such as a Job with `generateName`.

use std::sync::Arc;

use countersign_manifest::document::edited_file::other_documents;
use countersign_manifest::document::effect::{Certainty, Step};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::object::is_inert;
use serde_json::Value;

use super::{access, pod_security};
use crate::objects::assessment::ChangeView;
use crate::objects::class::ObjectDiff;
use crate::objects::class::rule_context::{FactIndex, Findings, RuleContext};
use crate::objects::object_fields::text;

pub(in crate::objects::class) fn evaluate<'a>(
    file: &'a ChangeView<'a>,
    index: &'a FactIndex<'a>,
    out: &mut Findings,
) {
    let old = other_documents(&file.id, file.before);
    for after in other_documents(&file.id, file.after) {
        if text(after, "/kind").is_empty() || is_inert(after) || old.contains(after) {
            continue;
        }
        let resource = &resource_of(after);
        let before = old.iter().find(|earlier| resource_of(earlier) == *resource);
        let actions = if before.is_some() { &[Step::Update] } else { &[Step::Create] };
        let before = before.unwrap_or(&Value::Null);
        let difference = Arc::new(ObjectDiff::between(resource, before, after));
        let id = resource.id();
        let change =
            ChangeView { id, resource, actions, before, after, difference, ..file.clone() };
        let context = RuleContext::new(&change, index);
        let mut found = Findings::default();
        pod_security::evaluate(&context, &mut found);
        access::evaluate(&context, &mut found);
        out.merge(found, Certainty::Certain);
    }
}

fn resource_of(document: &Value) -> ResourceRef {
    let field = |pointer| text(document, pointer).to_owned();
    ResourceRef {
        api_version: field("/apiVersion"),
        kind: field("/kind"),
        namespace: field("/metadata/namespace"),
        name: field("/metadata/generateName") + text(document, "/metadata/name"),
    }
}
