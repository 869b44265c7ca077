//! Finds the schema of a custom kind.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::document::effect::Effect;
use countersign_manifest::document::json::text;
use countersign_manifest::{Limits, read};
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

use super::Origin;
use crate::schema::{self, CustomKind};

/// The definitions that the objects of one plan have needed so far.
pub(super) struct Definitions<'p> {
    effect: &'p Effect,
    origin: &'p Origin,
    by_kind: BTreeMap<(String, String), Vec<CustomKind>>,
}

impl<'p> Definitions<'p> {
    pub(super) fn new(effect: &'p Effect, origin: &'p Origin) -> Self {
        Self { effect, origin, by_kind: BTreeMap::new() }
    }

    /// The candidates for an object's kind; none for a built-in kind.
    pub(super) fn of(&mut self, object: &Value) -> Result<&[CustomKind], WorkflowError> {
        let (api_version, kind) = (text(object, "/apiVersion"), text(object, "/kind"));
        let key = (api_version.to_owned(), kind.to_owned());
        if !self.by_kind.contains_key(&key) && !schema::is_known(object) {
            let candidates = self.search(api_version, kind)?;
            self.by_kind.insert(key.clone(), candidates);
        }
        Ok(self.by_kind.get(&key).map_or(&[], Vec::as_slice))
    }

    /// Asks the places in the order in which they are likely to have what the cluster has: the plan,
    /// the build, the rest of the repository, the catalog.
    fn search(&self, api_version: &str, kind: &str) -> Result<Vec<CustomKind>, WorkflowError> {
        let planned = self.effect.changes.iter().map(|change| &*change.after);
        let mut found: Vec<CustomKind> = planned
            .filter_map(|object| CustomKind::from_definition(object, api_version, kind))
            .collect();
        if found.is_empty() {
            found = in_texts(&self.origin.report.definitions, api_version, kind);
        }
        let Some(repository) = &self.origin.repository else { return Ok(found) };
        if found.is_empty() {
            found = in_texts(repository.definitions()?, api_version, kind);
        }
        if found.is_empty() {
            let schema = repository.catalog_schema(api_version, kind)?;
            found.extend(schema.and_then(CustomKind::from_schema));
        }
        Ok(found)
    }
}

/// Definitions are large, so only the documents that mention the kind are parsed, and each once.
fn in_texts(texts: &[String], api_version: &str, kind: &str) -> Vec<CustomKind> {
    let group = api_version.split('/').next().unwrap_or_default();
    let names_kind = |line: &str| {
        line.contains("kind")
            && line.split(|c: char| !c.is_ascii_alphanumeric()).any(|word| word == kind)
    };
    let documents =
        texts.iter().filter(|text| text.contains(group)).flat_map(|text| text.split("\n---"));
    let candidates: BTreeSet<&str> = documents
        .filter(|document| document.contains(group) && document.lines().any(names_kind))
        .collect();
    let parsed = candidates.into_iter().flat_map(|document| {
        let limits = Limits { max_bytes: document.len(), ..Limits::default() };
        read::documents(document, &limits).unwrap_or_default()
    });
    parsed
        .filter_map(|document| CustomKind::from_definition(&document.value, api_version, kind))
        .collect()
}
