//! Evidence from a folder: what its manifests declare, not what is running.

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::IdParts;
use countersign_plan::built::records::Record;
use countersign_project::config::DirectoryTarget;
use countersign_target::evidence::object::{describe_containers, safe_fields, summarize, text};
use countersign_target::evidence::{
    Fact, FactSet, FoundObject, Inventory, ObjectQuery, Question, ReadFailure, Source, Topic,
    findings,
};
use serde_json::Value;

use super::Tree;

/// The objects of a folder that match a query.
pub(super) fn inventory(
    query: &ObjectQuery,
    mut tree: Tree,
    target: &DirectoryTarget,
) -> Inventory {
    tree.parse(|_| true);
    let mut found = Inventory::default();
    for file in &tree.files {
        if let Some(part) = file.content.as_ref().and_then(|content| content.others.first()) {
            // The parser's message is left out because it can quote the file.
            let because =
                format!("line {} is not part of a readable manifest", part.cause.line.max(1));
            found.unread.push(ReadFailure { what: file.path.clone(), because });
        }
    }
    found.unread.extend(
        tree.skipped
            .iter()
            .map(|one| ReadFailure { what: one.path.clone(), because: one.cause.clone() }),
    );
    for (file, object) in tree.objects().filter(|(file, _)| file.patch_of.is_none()) {
        let resource = tree.with_default_namespace(&object.named);
        if query.matches(&resource) && Record::of(&resource.id()).is_none() {
            let file =
                target.render.is_none().then(|| format!("{}{}", target.path.prefix(), file.path));
            found.objects.push(FoundObject::new(resource, object.value.clone(), file));
        }
    }
    found.objects.sort_by(|a, b| a.resource.cmp(&b.resource));
    found
}

/// Returns one fact per object, and what follows from the objects together.
pub(super) fn gather(
    question: &Question,
    all: Inventory,
    coverage: &findings::Coverage,
) -> FactSet {
    let Inventory { objects, unread } = all.without(&question.ignored);
    let mut gathered = FactSet { missing: unread.into_iter().collect(), ..FactSet::default() };
    for FoundObject { resource, value, file } in &objects {
        let IdParts { group, kind, namespace, name } = &*resource.id();
        let place = file.as_ref().map(|file| format!(" in {file}")).unwrap_or_default();
        let line =
            format!("{kind} ({}){place}: {}", resource.api_version, summarize(group, kind, value));
        let mut fact = Fact::new(
            topic(group, kind, value),
            Source::Objects,
            findings::fact_id(&resource.id()),
            line,
        );
        fact.is_asked_for = question.is_about(kind, namespace, name);
        // Workloads rank above supporting objects.
        fact.details = describe_containers(value);
        fact.weight = u8::from(!fact.details.is_empty());
        if fact.details.is_empty() {
            fact.details = safe_fields(value);
        }
        gathered.facts.push(fact);
        if question.with_cost {
            gathered.billable.push((resource.clone(), value.clone()));
        }
    }
    let objects = objects.into_iter().map(|one| (one.resource.id(), one.value)).collect_map();
    findings::add_facts(objects, coverage, question, &mut gathered);
    gathered
}

/// Separates objects that expose a service from all others.
fn topic(group: &str, kind: &str, object: &Value) -> Topic {
    match (group, kind) {
        ("networking.k8s.io", "Ingress") | ("gateway.networking.k8s.io", _) => Topic::Exposed,
        ("", "Service") if matches!(text(object, "/spec/type"), "LoadBalancer" | "NodePort") => {
            Topic::Exposed
        }
        _ => Topic::Slow,
    }
}
