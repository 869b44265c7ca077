//! Reads single objects and source files for an agent. All values and texts are masked.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use countersign_commands::Session;
use countersign_commands::evidence::project_files::{ProjectFiles, ignored_paths};
use countersign_commands::evidence::source_files::masked_source;
use countersign_commands::plan::modules::NamedTarget;
use countersign_commands::targets::reader::{TargetReader, display, has_objects, select};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::document::json::{list, text};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::{Limits, object, read};
use countersign_project::config::{Config, Target};
use countersign_project::custody::masked::Masker;
use countersign_project::workflow_error::WorkflowError;
use countersign_risk::objects::facts::topology::Topology;
use countersign_target::evidence::findings::for_topology;
use countersign_target::evidence::{FoundObject, Inventory, ObjectQuery, Question, Source};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

/// How many objects the search for dependents visits.
const MAX_DEPENDENTS: usize = 200;

/// The targets and objects that an agent asks about.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lookup {
    pub(crate) env: Option<Label>,
    pub(crate) target: Option<Label>,
    pub(crate) query: ObjectQuery,
}

/// An object, a stack, or a resource of a root module.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ObjectName {
    /// ENVIRONMENT/TARGET
    pub(crate) target: String,
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

/// What depends on an object.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct Dependent {
    pub(crate) object: String,
    /// The object that it depends on directly
    pub(crate) on: String,
    /// The kind of reference
    pub(crate) by: String,
}

/// Reads the targets that match a [`Lookup`].
pub(crate) struct Inspector<'a> {
    config: &'a Config,
    targets: Vec<NamedTarget<'a>>,
    reader: TargetReader<'a>,
    query: &'a ObjectQuery,
    masker: &'a Masker,
    ignored: Vec<String>,
    /// What could not be read, and may have further objects.
    pub(crate) unread: Vec<String>,
}

/// Calls `work` with an inspector.
pub(crate) fn inspect<T>(
    lookup: &Lookup,
    masker: &Masker,
    session: &mut Session<'_>,
    work: impl FnOnce(&mut Inspector<'_>, &mut Session<'_>) -> Result<T, WorkflowError>,
) -> Result<T, WorkflowError> {
    let (project, trusted) = (session.project()?, session.trusted(false)?);
    let targets = select(&trusted.config, lookup.env.as_ref(), lookup.target.as_ref())?;
    let (reader, ignored) = (TargetReader::new(&project, &trusted), ignored_paths(session)?);
    work(
        &mut Inspector {
            config: &trusted.config,
            targets,
            reader,
            query: &lookup.query,
            masker,
            ignored,
            unread: Vec::new(),
        },
        session,
    )
}

impl<'a> Inspector<'a> {
    /// The objects of a target. Stacks and resources have what evidence shows of them.
    fn objects(
        &mut self,
        named: NamedTarget<'_>,
        query: &ObjectQuery,
        session: &mut Session<'_>,
    ) -> Result<Vec<FoundObject>, WorkflowError> {
        let Inventory { objects, unread } = match has_objects(named.2) {
            true => self.reader.objects(named, query, session)?.without(&self.ignored),
            false => {
                let question =
                    Question { about: query.name.iter().cloned().collect(), ..Question::default() };
                let found = self.reader.connection(named, session)?.evidence(&question)?;
                let objects = found
                    .facts
                    .into_iter()
                    .filter(|fact| matches!(fact.source, Source::Objects | Source::Templates))
                    .filter_map(|fact| {
                        let (kind, name) = fact.id.split_once('/')?;
                        let resource = ResourceRef {
                            api_version: String::new(),
                            kind: kind.to_owned(),
                            namespace: String::new(),
                            name: name.to_owned(),
                        };
                        let details: Vec<String> = fact
                            .details
                            .iter()
                            .map(|line| self.masker.mask_text(line).to_string())
                            .collect();
                        query.matches(&resource).then(|| FoundObject {
                            resource,
                            value: serde_json::json!({"state": fact.line, "details": details}),
                            file: None,
                        })
                    });
                Inventory { objects: objects.collect(), unread: Vec::new() }
            }
        };
        self.unread.extend(
            unread.iter().map(|one| format!("{}: {}: {}", display(named), one.what, one.because)),
        );
        Ok(objects)
    }

    fn find(
        &mut self,
        session: &mut Session<'_>,
    ) -> Result<Vec<(NamedTarget<'a>, FoundObject)>, WorkflowError> {
        let mut found = Vec::new();
        for named in self.targets.clone() {
            match self.objects(named, self.query, session) {
                Ok(objects) => found.extend(objects.into_iter().map(|object| (named, object))),
                Err(error) if self.targets.len() == 1 => return Err(error),
                Err(error) => self.unread.push(format!("{}: {}", display(named), error.message())),
            }
        }
        Ok(found)
    }

    fn find_one(
        &mut self,
        session: &mut Session<'_>,
    ) -> Result<(NamedTarget<'a>, FoundObject), WorkflowError> {
        let mut found = self.find(session)?;
        if found.len() > 1 {
            let error = WorkflowError::new(Code::Usage, format!("{} objects match", found.len()))
                .hint("give `target`, `environment`, `kind` or `namespace`");
            let names = found.iter().take(10).map(|(named, one)| {
                format!("{} in {}", object::display_id(&one.resource.id()), display(*named))
            });
            return Err(error.because_all(names));
        }
        found.pop().ok_or_else(|| {
            let message = if self.unread.is_empty() {
                "there is no such object"
            } else {
                "no such object is among what could be read"
            };
            WorkflowError::new(Code::Error, message)
                .because_all(self.unread.iter().take(10))
                .hint("object_list shows what there is")
        })
    }

    pub(crate) fn list(
        &mut self,
        session: &mut Session<'_>,
    ) -> Result<Vec<ObjectName>, WorkflowError> {
        Ok(self.find(session)?.iter().map(|(named, one)| name_of(*named, one)).collect())
    }

    /// The object, and the files that define or change it, the definition first.
    pub(crate) fn read(
        &mut self,
        session: &mut Session<'_>,
    ) -> Result<(ObjectName, Value, Vec<String>), WorkflowError> {
        let (named, object) = self.find_one(session)?;
        let files = ProjectFiles::list(self.config, session)?;
        let mut shown = self.masker.mask_value(&object.value);
        countersign_plan::built::secrets::label_hidden_values(&mut shown);
        Ok((name_of(named, &object), shown, source_files(&object, named.2, &files)))
    }

    /// Everything that depends on the object, the nearest first, and whether that is all.
    pub(crate) fn dependents(
        &mut self,
        session: &mut Session<'_>,
    ) -> Result<(ObjectName, Vec<Dependent>, bool), WorkflowError> {
        let (named, start) = self.find_one(session)?;
        if !has_objects(named.2) {
            return Err(WorkflowError::new(
                Code::Error,
                "only a plan knows what depends on a stack or on a resource of a module",
            )
            .hint(
                "plan its change with plan_propose, which changes nothing, and read the review",
            ));
        }
        let all = self
            .objects(named, &ObjectQuery::default(), session)?
            .into_iter()
            .chain([start.clone()]);
        let related = for_topology(all.map(|one| (one.resource.id(), one.value)).collect_map());
        let topology = Topology::new(&related);
        let (mut seen, mut open, mut found) = (
            BTreeSet::from([start.resource.id()]),
            VecDeque::from([start.resource.id()]),
            Vec::new(),
        );
        while let Some(id) = open.pop_front().filter(|_| found.len() <= MAX_DEPENDENTS) {
            for edge in
                topology.dependents(&id).into_iter().filter(|edge| seen.insert(edge.from.clone()))
            {
                found.push(Dependent {
                    object: object::display_id(&edge.from),
                    on: object::display_id(&id),
                    by: edge.by,
                });
                open.push_back(edge.from);
            }
        }
        let is_all = found.len() <= MAX_DEPENDENTS;
        found.truncate(MAX_DEPENDENTS);
        Ok((name_of(named, &start), found, is_all))
    }

    /// The files that the targets are made from, each with the names of those targets.
    pub(crate) fn files(
        &self,
        session: &mut Session<'_>,
    ) -> Result<BTreeMap<String, Vec<String>>, WorkflowError> {
        let (files, mut found) =
            (ProjectFiles::list(self.config, session)?, BTreeMap::<String, Vec<String>>::new());
        for named in &self.targets {
            files
                .sources(named.2)
                .into_iter()
                .for_each(|path| found.entry(path).or_default().push(display(*named)));
        }
        Ok(found)
    }

    /// The text of one of those files.
    pub(crate) fn file(
        &self,
        path: &str,
        session: &mut Session<'_>,
    ) -> Result<String, WorkflowError> {
        let files = ProjectFiles::list(self.config, session)?;
        let is_source = self.targets.iter().any(|named| files.sources(named.2).contains(path));
        let text = files
            .read(path)
            .filter(|_| is_source)
            .and_then(|text| masked_source(path, &text, self.masker));
        text.ok_or_else(|| {
            WorkflowError::new(Code::Error, format!("{path} is not a file that a target is made from, or it is not shown"))
                .hint("file_list has the paths; ignored and hidden files, and those whose secrets cannot be masked, are never shown")
                .hint("the values of a chart are shown only while it builds, because the build tells which become Secrets")
        })
    }
}

fn name_of(named: NamedTarget<'_>, object: &FoundObject) -> ObjectName {
    let resource = object.resource.clone();
    ObjectName {
        target: display(named),
        api_version: resource.api_version,
        kind: resource.kind,
        namespace: resource.namespace,
        name: resource.name,
    }
}

/// The files that define or patch an object, and the one through which its target overrides it.
fn source_files(object: &FoundObject, target: &Target, files: &ProjectFiles<'_>) -> Vec<String> {
    if let Some(file) = &object.file {
        return vec![file.clone()];
    }
    let (kind, name) = (object.resource.kind.as_str(), object.resource.name.as_str());
    // Kustomize adds prefixes, suffixes and hashes to a name.
    let is_named = |own: &str| !own.is_empty() && name.contains(own);
    let block: Vec<&str> = name.split('[').next().unwrap_or(name).rsplit('.').take(2).collect();
    let rank = |path: &String| -> Option<usize> {
        let source = files.read(path)?;
        if let ([name, kind], Some(_)) = (block.as_slice(), target.as_module()) {
            return source.contains(&format!("resource \"{kind}\" \"{name}\"")).then_some(0);
        }
        let Ok(documents) = read::documents(&source, &Limits::default()) else {
            return source
                .lines()
                .any(|line| line.trim() == format!("kind: {kind}") && !line.starts_with(' '))
                .then_some(0);
        };
        let generated = documents
            .iter()
            .flat_map(|one| list(&one.value, "/configMapGenerator"))
            .filter(|_| kind == "ConfigMap");
        let declared = documents
            .iter()
            .filter(|one| text(&one.value, "/kind") == kind)
            .map(|one| text(&one.value, "/metadata/name"));
        declared
            .chain(generated.map(|one| text(one, "/name")))
            .filter(|own| is_named(own))
            .map(str::len)
            .max()
    };
    let mut found: Vec<(usize, String)> =
        files.sources(target).into_iter().filter_map(|path| Some((rank(&path)?, path))).collect();
    let best = found.iter().map(|(rank, _)| *rank).max();
    found.retain(|(rank, _)| Some(*rank) == best);
    // A definition is longer than its patches.
    found
        .sort_by_cached_key(|(_, path)| std::cmp::Reverse(files.read(path).map(|text| text.len())));
    let mut paths: Vec<String> = found.into_iter().map(|(_, path)| path).collect();
    if let Some(settings) = target.render_settings() {
        let more = settings
            .helm
            .values
            .iter()
            .cloned()
            .chain(files.kustomization_in(&settings.folder.prefix()));
        paths.extend(more.filter(|path| !paths.contains(path)).collect::<Vec<_>>());
    }
    paths
}
