//! Reads targets without a plan, connecting to each at most once.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_change::request::ProposalMetadata;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::nearest::nearest;
use countersign_project::config::{Config, Target, join_names};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_target::Connection;
use countersign_target::evidence::{Inventory, ObjectQuery};

use super::connect::{self, ConnectOptions};
use crate::Session;
use crate::plan::modules::NamedTarget;

/// The targets that match `--env` and `--target`.
pub fn selected<'c>(
    config: &'c Config,
    env: Option<&Label>,
    target: Option<&Label>,
) -> Vec<NamedTarget<'c>> {
    let environments =
        config.environments.iter().filter(|(name, _)| env.is_none_or(|wanted| wanted == *name));
    let all = environments.flat_map(|(environment, inner)| {
        inner.targets.iter().map(move |(name, one)| (environment, name, one))
    });
    all.filter(|(_, name, _)| target.is_none_or(|wanted| wanted == *name)).collect()
}

/// The targets that match `--env` and `--target`, of which there must be one. A misspelled name
/// must not look like a target without changes.
pub fn select<'c>(
    config: &'c Config,
    env: Option<&Label>,
    target: Option<&Label>,
) -> Result<Vec<NamedTarget<'c>>, WorkflowError> {
    let matching = selected(config, env, target);
    if !matching.is_empty() {
        return Ok(matching);
    }
    if let Some(env) = env {
        ensure_known_environment(config, env)?;
    }
    let place = env.map_or("countersign.toml".to_owned(), |env| format!("environment {env}"));
    let Some(target) = target else {
        return Err(WorkflowError::new(Code::Error, format!("{place} has no target"))
            .hint("`countersign init --help` lists the options that print the lines of one"));
    };
    let known = selected(config, env, None).into_iter().map(|(_, name, _)| name).collect();
    Err(unknown_name_error(&format!("{place} has no target"), target, &known))
}

/// Fails if the configuration has no such environment.
pub(crate) fn ensure_known_environment(config: &Config, env: &Label) -> Result<(), WorkflowError> {
    if config.environments.contains_key(env) {
        return Ok(());
    }
    let known = config.environments.keys().collect();
    Err(unknown_name_error("countersign.toml has no environment", env, &known))
}

fn unknown_name_error(lack: &str, name: &Label, known: &BTreeSet<&Label>) -> WorkflowError {
    let message = format!("{lack} {name}; it has {}", join_names(known.iter()));
    let hint = match nearest(name.as_str(), known.iter().map(|known| known.as_str())) {
        Some(similar) => format!("did you mean {similar}?"),
        None => "name one of those; a new one counts once it is on the protected branch".to_owned(),
    };
    WorkflowError::new(Code::Error, message).hint(hint)
}

/// Whether a target consists of Kubernetes objects.
pub fn has_objects(target: &Target) -> bool {
    target.as_directory().is_some() || target.as_cluster().is_some()
}

/// `prod/shop`
pub fn display((environment, name, _): NamedTarget<'_>) -> String {
    format!("{environment}/{name}")
}

/// The open connections to targets, and the objects that were read through them.
pub struct TargetReader<'a> {
    project: &'a Path,
    trusted: &'a Trusted,
    connections: BTreeMap<String, Box<dyn Connection + 'a>>,
    /// All objects of each folder, which is parsed only once.
    folders: BTreeMap<String, Inventory>,
}

impl<'a> TargetReader<'a> {
    /// A reader that has not connected to anything yet.
    pub fn new(project: &'a Path, trusted: &'a Trusted) -> Self {
        Self { project, trusted, connections: BTreeMap::new(), folders: BTreeMap::new() }
    }

    /// The connection to a target, opened on first use.
    pub fn connection(
        &mut self,
        named: NamedTarget<'_>,
        session: &mut Session<'_>,
    ) -> Result<&dyn Connection, WorkflowError> {
        let slot = match self.connections.entry(display(named)) {
            Entry::Occupied(known) => return Ok(&**known.into_mut()),
            Entry::Vacant(slot) => slot,
        };
        let name: Label = "evidence".parse().map_err(WorkflowError::general)?;
        // Connecting requires a proposal, so use an empty one.
        let nothing = metadata(&self.trusted.config, named, name).proposal(Vec::new());
        let nothing = self.trusted.bundle.with_risk_rules(nothing);
        let connection = connect::open_target(
            &nothing,
            ConnectOptions::default(),
            (self.project, self.trusted),
            session,
        )?;
        session.progress("reading the target");
        Ok(&**slot.insert(connection))
    }

    /// The Kubernetes objects of a target that match a query.
    pub fn objects(
        &mut self,
        named: NamedTarget<'_>,
        query: &ObjectQuery,
        session: &mut Session<'_>,
    ) -> Result<Inventory, WorkflowError> {
        if named.2.as_directory().is_none() {
            return Ok(self.connection(named, session)?.objects(query)?);
        }
        if !self.folders.contains_key(&display(named)) {
            let all = self.connection(named, session)?.objects(&ObjectQuery::default());
            self.folders.insert(display(named), all?);
        }
        let found = self.folders.get(&display(named)).map(|all| Inventory {
            objects: all
                .objects
                .iter()
                .filter(|one| query.matches(&one.resource))
                .cloned()
                .collect(),
            unread: all.unread.clone(),
        });
        Ok(found.unwrap_or_default())
    }
}

/// Names a proposal that only serves to read a target; `name` is also its planner.
pub(crate) fn metadata(
    config: &Config,
    (environment, target, _): NamedTarget<'_>,
    name: Label,
) -> ProposalMetadata {
    let (project, environment, target) = (config.name.clone(), environment.clone(), target.clone());
    ProposalMetadata {
        project,
        planner: name.clone(),
        name,
        environment,
        target,
        requested_by: None,
        sources: Vec::new(),
    }
}

/// `Deployment.apps`, or `Service.` for the core group.
pub fn qualified_kind(resource: &ResourceRef) -> String {
    format!("{}.{}", resource.kind, resource.group())
}
