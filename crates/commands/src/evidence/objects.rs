//! Lists and reads objects, and follows what depends on them.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::object::display_id;
use countersign_plan::built::secrets::label_hidden_values;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::schema::kind_names;
use countersign_risk::objects::facts::topology::Topology;
use countersign_target::evidence::findings::for_topology;
use countersign_target::evidence::{Fact, FoundObject, ObjectQuery, Question, Source};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};

use super::Inspector;
use crate::Session;
use crate::plan::modules::NamedTarget;
use crate::targets::reader::{display, has_objects};

/// How many objects the search for dependents visits.
const MAX_DEPENDENTS: usize = 200;

/// The kinds that stacks and root modules have.
const CLOUD_KINDS: [&str; 3] = ["resource", "stack", "template"];

/// An object, a stack, or a resource of a root module.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ObjectName {
    /// ENVIRONMENT/TARGET
    target: String,
    api_version: String,
    kind: String,
    namespace: String,
    name: String,
}

/// An object with all its values but the secret ones.
#[derive(Debug, Serialize, JsonSchema)]
pub struct MaskedObject {
    /// Which object it is
    pub name: ObjectName,
    /// The masked object; null if it takes several pages
    pub object: Value,
    /// The files that define or change it, the definition first
    pub files: Vec<String>,
}

/// One object that depends on another.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Dependent {
    object: String,
    /// The object that it depends on directly
    on: String,
    /// The kind of reference
    by: String,
}

/// What depends on an object.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Dependents {
    name: ObjectName,
    /// The nearest first
    pub dependents: Vec<Dependent>,
    /// Whether everything was read and is listed
    complete: bool,
}

impl ObjectName {
    fn new(named: NamedTarget<'_>, object: &FoundObject) -> Self {
        let ResourceRef { api_version, kind, namespace, name } = object.resource.clone();
        Self { target: display(named), api_version, kind, namespace, name }
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { target, api_version, kind, namespace, name } = self;
        let slash = if namespace.is_empty() { "" } else { "/" };
        let version =
            if api_version.is_empty() { String::new() } else { format!(" ({api_version})") };
        write!(f, "{kind} {namespace}{slash}{name}{version} in {target}")
    }
}

impl fmt::Display for Dependent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "- {} depends on {} ({})", self.object, self.on, self.by)
    }
}

impl Dependents {
    /// Says how many there are, and whether that is all.
    pub fn heading(&self) -> String {
        let caveat =
            if self.complete { "" } else { " There may be more, because not everything was read." };
        format!(
            "{} objects of the target depend on {}.{caveat} A name in a template, a chart's values or other free text is no reference: search the files for it.",
            self.dependents.len(),
            self.name
        )
    }
}

impl<'a> Inspector<'a> {
    /// The objects that match a query.
    ///
    /// # Errors
    /// No target can be read.
    pub fn list(
        &mut self,
        query: &ObjectQuery,
        session: &mut Session<'_>,
    ) -> Result<Vec<ObjectName>, WorkflowError> {
        Ok(self
            .find(query, session)?
            .iter()
            .map(|(named, object)| ObjectName::new(*named, object))
            .collect())
    }

    /// The only object that matches a query.
    ///
    /// # Errors
    /// There is none, or more than one.
    pub fn read(
        &mut self,
        query: &ObjectQuery,
        session: &mut Session<'_>,
    ) -> Result<MaskedObject, WorkflowError> {
        let (named, found) = self.find_one(query, session)?;
        // A cluster hides the copies of its Secrets only in an object that is asked for by name.
        if query.name.is_none() {
            return self
                .read(&ObjectQuery { name: Some(found.resource.name), ..query.clone() }, session);
        }
        let mut object = self.masker.mask_value(&found.value);
        label_hidden_values(&mut object);
        Ok(MaskedObject {
            name: ObjectName::new(named, &found),
            object,
            files: self.files_of(named, &found, session),
        })
    }

    /// Everything that depends on the only object that matches a query.
    ///
    /// # Errors
    /// There is no such Kubernetes object, or more than one.
    pub fn dependents(
        &mut self,
        query: &ObjectQuery,
        session: &mut Session<'_>,
    ) -> Result<Dependents, WorkflowError> {
        let (named @ (.., target), start) = self.find_one(query, session)?;
        if !has_objects(target) {
            return Err(WorkflowError::new(
                Code::Error,
                "only a plan knows what depends on a stack or on a resource of a module",
            )
            .hint(
                "plan its change with plan_propose, which changes nothing, and read the review",
            ));
        }
        self.dependents_of(named, &start, session)
    }

    pub(super) fn dependents_of(
        &mut self,
        named: NamedTarget<'_>,
        start: &FoundObject,
        session: &mut Session<'_>,
    ) -> Result<Dependents, WorkflowError> {
        let all = self
            .reader
            .objects(named, &ObjectQuery::default(), session)?
            .without(&self.question.ignored);
        let is_all_read = all.unread.is_empty() && self.unreachable.is_empty();
        self.record_unread(named, all.unread);
        let objects = all.objects.into_iter().chain([start.clone()]);
        let related =
            for_topology(objects.map(|object| (object.resource.id(), object.value)).collect_map());
        let topology = Topology::new(&related);

        let mut seen = BTreeSet::from([start.resource.id()]);
        let mut open = VecDeque::from([start.resource.id()]);
        let mut dependents = Vec::new();
        while let Some(id) = open.pop_front().filter(|_| dependents.len() <= MAX_DEPENDENTS) {
            for edge in topology.dependents(&id) {
                if seen.insert(edge.from.clone()) {
                    dependents.push(Dependent {
                        object: display_id(&edge.from),
                        on: display_id(&id),
                        by: edge.by,
                    });
                    open.push_back(edge.from);
                }
            }
        }
        let complete = is_all_read && dependents.len() <= MAX_DEPENDENTS;
        dependents.truncate(MAX_DEPENDENTS);
        Ok(Dependents { name: ObjectName::new(named, start), dependents, complete })
    }

    /// The objects of one target. Stacks and resources have what evidence shows of them.
    pub(super) fn objects(
        &mut self,
        named @ (.., target): NamedTarget<'_>,
        query: &ObjectQuery,
        session: &mut Session<'_>,
    ) -> Result<Vec<FoundObject>, WorkflowError> {
        if has_objects(target) {
            let found = self.reader.objects(named, query, session)?.without(&self.question.ignored);
            self.record_unread(named, found.unread);
            return Ok(found.objects);
        }
        if let Some(word) = &query.kind
            && !CLOUD_KINDS.iter().any(|kind| kind_names::matches(word, "", kind))
        {
            return Ok(Vec::new());
        }
        let question =
            Question { about: query.name.iter().cloned().collect(), ..Question::default() };
        let found = self.reader.connection(named, session)?.evidence(&question)?;
        let objects = found.facts.iter().filter_map(|fact| self.as_object(fact));
        Ok(objects.filter(|object| query.matches(&object.resource)).collect())
    }

    fn as_object(&self, fact: &Fact) -> Option<FoundObject> {
        let (kind, name) = fact.id.split_once('/')?;
        if !matches!(fact.source, Source::Objects | Source::Templates)
            || !CLOUD_KINDS.contains(&kind)
        {
            return None;
        }
        let resource = ResourceRef {
            api_version: String::new(),
            kind: kind.to_owned(),
            namespace: String::new(),
            name: name.to_owned(),
        };
        let details: Vec<_> = fact.details.iter().map(|line| self.masker.mask_text(line)).collect();
        Some(FoundObject {
            resource,
            value: json!({"state": fact.line, "details": details}),
            file: None,
        })
    }

    fn find(
        &mut self,
        query: &ObjectQuery,
        session: &mut Session<'_>,
    ) -> Result<Vec<(NamedTarget<'a>, FoundObject)>, WorkflowError> {
        let of_targets = self.read_each(|inspector, named| {
            Ok(inspector
                .objects(named, query, session)?
                .into_iter()
                .map(move |object| (named, object)))
        })?;
        Ok(of_targets.into_iter().flatten().collect())
    }

    fn find_one(
        &mut self,
        query: &ObjectQuery,
        session: &mut Session<'_>,
    ) -> Result<(NamedTarget<'a>, FoundObject), WorkflowError> {
        let mut found = self.find(query, session)?;
        if found.len() > 1 {
            let names = found.iter().take(10).map(|(named, object)| {
                format!("{} in {}", display_id(&object.resource.id()), display(*named))
            });
            return Err(WorkflowError::new(Code::Usage, format!("{} objects match", found.len()))
                .because_all(names)
                .hint("give `target`, `environment`, `kind` or `namespace`"));
        }
        found.pop().ok_or_else(|| {
            let message = if self.unread.is_empty() {
                "there is no such object"
            } else {
                "no such object is among what could be read"
            };
            let unread = self
                .unread
                .iter()
                .take(10)
                .map(|failure| format!("{}: {}", failure.what, failure.because));
            WorkflowError::new(Code::Error, message)
                .because_all(unread)
                .hint("object_list shows what there is")
        })
    }
}
