//! Gathers the facts about a question: findings, history, and the objects that it names.

use std::collections::BTreeSet;

use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::Renderer;
use countersign_project::config::join_names;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::schema::kind_names;
use countersign_target::evidence::findings::fact_id;
use countersign_target::evidence::object::{safe_fields, summarize};
use countersign_target::evidence::{
    Evidence, EvidenceHeader, Fact, FactSet, FoundObject, ObjectQuery, Question, Source, Topic,
};

use super::{Inspector, cost, history, unqualified};
use crate::Session;
use crate::plan::modules::NamedTarget;
use crate::targets::reader::{display, has_objects};

const MAX_TARGETS: usize = 8;

/// A model that is to edit gets this much of the files in its task without asking.
const FIRST_FILE_BYTES: usize = 8_000;

impl<'a> Inspector<'a> {
    /// Reads the targets, their history and their receipts.
    ///
    /// # Errors
    /// The targets are too many or of several environments, or none can be read.
    pub fn gather(&mut self, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        self.ensure_one_environment()?;
        let question = self.question.clone();
        let mut findings = FactSet::default();
        let read = self.read_each(|inspector, named| {
            let mut found = inspector.reader.connection(named, session)?.evidence(&question)?;
            if question.with_cost {
                cost::add_facts(named, inspector.trusted, session, &mut found);
            }
            findings.append(inspector.adopt(named, found));
            Ok(())
        });
        // The files may tell why nothing renders. They say little about a cluster that does not answer.
        let has_only_files = !self.sources.is_empty()
            && self.targets.iter().all(|(.., target)| target.as_directory().is_some());
        if let Err(error) = read
            && (error.code() == Code::Interrupted || !has_only_files)
        {
            return Err(error);
        }
        self.add_history(&mut findings, session);
        self.add_index(&mut findings);
        for about in &question.about {
            if self.sources.contains_key(about) {
                self.add_file(about, &mut findings);
            } else {
                self.add_object(about, &mut findings, session)?;
            }
        }
        self.findings = findings;
        Ok(())
    }

    fn add_history(&mut self, findings: &mut FactSet, session: &mut Session<'_>) {
        session.progress("reading the history");
        for named @ (environment, name, target) in self.targets.clone() {
            let mut found = FactSet::default();
            history::gather_commits(&self.files.sources(target), session, &mut found);
            // Targets can share files.
            found.facts.retain(|commit| {
                findings.facts.iter().all(|fact| unqualified(&fact.id) != commit.id)
            });
            history::gather_receipts(&(environment.clone(), name.clone()), session, &mut found);
            findings.append(self.adopt(named, found));
        }
    }

    /// Adds the files that define the objects in the question, which often saves a request.
    ///
    /// # Errors
    /// No target can be read.
    pub fn add_files_in_question(
        &mut self,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let ids = self
            .findings
            .facts
            .iter()
            .filter_map(|fact| unqualified(&fact.id).strip_prefix("fields/"));
        let ids: BTreeSet<String> = ids.map(str::to_owned).collect();
        let mut paths = BTreeSet::new();
        for id in ids {
            for (named, object) in self.find_named(&id, session)? {
                paths.extend(self.files_of(named, &object, session));
            }
        }
        let mut found = FactSet::default();
        let mut room = FIRST_FILE_BYTES;
        for path in paths {
            if let Some(rest) = self.files.read(&path).and_then(|text| room.checked_sub(text.len()))
            {
                room = rest;
                self.add_file(&path, &mut found);
            }
        }
        self.findings.append(found);
        Ok(())
    }

    /// As much of what was gathered as fits in `tokens`.
    pub fn overview(&self, tokens: usize, session: &Session<'_>) -> Evidence {
        let names: Vec<String> = self.targets.iter().copied().map(display).collect();
        let heading = EvidenceHeader { target: names.join(" and "), at: session.now().to_string() };
        let mut findings = self.findings.clone();
        findings.missing.extend(self.unread.iter().cloned());
        Evidence::new(&self.question, &heading, findings, tokens, self.masker)
    }

    /// How to write a Proposal, for each kind of target that takes one. A folder is changed by editing
    /// its files. Without those, a Proposal can change a plain folder or patch an overlay.
    pub fn proposal_guides(
        &mut self,
        can_edit: bool,
        session: &mut Session<'_>,
    ) -> BTreeSet<&'static str> {
        let mut guides = BTreeSet::new();
        for named @ (.., target) in &self.targets {
            let takes_proposal = target.as_directory().is_none_or(|folder| {
                !can_edit && matches!(folder.render, None | Some(Renderer::Kustomize))
            });
            if takes_proposal && !self.unreachable.contains(&display(*named)) {
                guides.extend(
                    self.reader
                        .connection(*named, session)
                        .map(|connection| connection.proposal_guide()),
                );
            }
        }
        guides
    }

    fn ensure_one_environment(&self) -> Result<(), WorkflowError> {
        let environments: BTreeSet<_> =
            self.targets.iter().map(|(environment, ..)| *environment).collect();
        let names = join_names(environments.iter());
        if environments.len() > 1 {
            return Err(WorkflowError::new(
                Code::Error,
                "countersign.toml has several environments",
            )
            .hint(format!("name it with `--env`: {names}")));
        }
        if self.targets.len() > MAX_TARGETS {
            let some = join_names(self.targets.iter().take(MAX_TARGETS).map(|(_, name, _)| name));
            return Err(WorkflowError::new(
                Code::Error,
                format!("environment {names} has {} targets", self.targets.len()),
            )
            .hint(format!("name one with `--target`: {some} ...")));
        }
        Ok(())
    }

    /// Qualifies the ids of a target's facts, and records what it could not read.
    fn adopt(&mut self, named: NamedTarget<'_>, mut found: FactSet) -> FactSet {
        self.record_unread(named, std::mem::take(&mut found.missing));
        for fact in &mut found.facts {
            fact.id = self.qualify(named, &fact.id);
        }
        found
    }

    /// Asks the targets again, for all that they know about some objects.
    pub(super) fn facts_about(
        &mut self,
        about: Vec<String>,
        session: &mut Session<'_>,
    ) -> Result<FactSet, WorkflowError> {
        let question =
            Question { about, ignored: self.question.ignored.clone(), ..Question::default() };
        let mut all = FactSet::default();
        self.read_each(|inspector, named @ (.., target)| {
            // The findings have all of a module's state, which is slow to read.
            if target.as_module().is_none() {
                let found = inspector.reader.connection(named, session)?.evidence(&question)?;
                all.append(inspector.adopt(named, found));
            }
            Ok(())
        })?;
        Ok(all)
    }

    /// Adds an object unless a fact describes it, and names its files. It is said not to exist only if
    /// all was read that could have it.
    pub(super) fn add_object(
        &mut self,
        about: &str,
        found: &mut FactSet,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let earlier = std::mem::take(&mut self.unread);
        let objects = self.find_named(about, session);
        let is_certain = self.unread.is_empty() && self.unreachable.is_empty();
        self.unread.extend(earlier);
        let objects = objects?;

        let name = about.rsplit('/').next().unwrap_or(about);
        // A stack or a resource has only its fact, and so has an object that may only be listed.
        let is_described = found.facts.iter().any(|fact| {
            fact.is_asked_for
                && (fact.id.ends_with(&about.to_lowercase())
                    || fact.id.contains(&format!("resource/{name}"))
                    || fact.id.ends_with(&format!("stack/{name}")))
        });
        if objects.is_empty() && !is_described {
            let why = if is_certain {
                "there is no such object"
            } else {
                "whether it exists is not known, because not everything could be read"
            };
            found.record_failure(about, why);
        }
        for (named, object) in objects {
            let FoundObject { resource, value, .. } = &object;
            let id = fact_id(&resource.id());
            let own_id = self.qualify(named, &id);
            if !found.facts.iter().any(|fact| fact.id == own_id) {
                let summary = summarize(resource.group(), &resource.kind, value);
                let line = format!("{} ({}): {summary}", resource.kind, resource.api_version);
                let fact = Fact::new(Topic::Slow, Source::Objects, own_id, line);
                found.facts.push(Fact { is_asked_for: true, details: safe_fields(value), ..fact });
            }
            let files = self.files_of(named, &object, session);
            if object.file.is_none() && !files.is_empty() {
                let line = format!("it comes from {}", files.join(", "));
                let fact = Fact::new(
                    Topic::Slow,
                    Source::Objects,
                    self.qualify(named, &format!("source/{id}")),
                    line,
                );
                found.facts.push(Fact { is_asked_for: true, ..fact });
            }
        }
        Ok(())
    }

    /// The Kubernetes objects that a full or partial `Kind/namespace/name` means.
    pub(super) fn find_named(
        &mut self,
        about: &str,
        session: &mut Session<'_>,
    ) -> Result<Vec<(NamedTarget<'a>, FoundObject)>, WorkflowError> {
        let mut found: Vec<(NamedTarget<'a>, FoundObject)> = Vec::new();
        for mut query in queries(about) {
            // Without a name, a cluster gives only the names of its Secrets.
            let is_secret =
                query.kind.as_ref().is_some_and(|kind| kind_names::matches(kind, "", "Secret"));
            let name = query.name.take_if(|_| is_secret);
            self.read_each(|inspector, named @ (.., target)| {
                if has_objects(target) {
                    let mut objects = inspector.objects(named, &query, session)?;
                    objects.retain(|object| {
                        name.as_ref().is_none_or(|name| *name == object.resource.name)
                    });
                    found.extend(objects.into_iter().map(|object| (named, object)));
                }
                Ok(())
            })?;
            if !found.is_empty() {
                break;
            }
        }
        Ok(found)
    }
}

fn queries(about: &str) -> Vec<ObjectQuery> {
    let mut parts = about.rsplit('/').filter(|part| !part.is_empty()).map(str::to_owned);
    match (parts.next(), parts.next(), parts.next()) {
        (name, first @ Some(_), None) => vec![
            ObjectQuery { kind: first.clone(), namespace: None, name: name.clone() },
            ObjectQuery { kind: None, namespace: first, name },
        ],
        (name @ Some(_), namespace, kind) => vec![ObjectQuery { kind, namespace, name }],
        (None, ..) => Vec::new(),
    }
}
