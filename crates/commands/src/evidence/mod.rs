//! What a model may read. `ask`, `evidence` and the MCP server all read through an [`Inspector`].
//! Nothing is written or sent here.

#[cfg(feature = "cloudformation")]
mod aws_bill;
mod cost;
mod facts;
mod history;
mod index;
mod look_up;
pub mod module_files;
mod objects;
mod origins;
pub mod project_files;
pub mod source_files;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_project::custody::masked::Masker;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_target::evidence::{Evidence, FactSet, Question, ReadFailure};

pub use self::look_up::LOOK_UP_GUIDE;
pub use self::objects::{Dependent, Dependents, MaskedObject, ObjectName};
use self::project_files::{ProjectFiles, ignored_paths};
use crate::Session;
use crate::plan::modules::NamedTarget;
use crate::session::masker;
use crate::targets::reader::{TargetReader, display, select};

/// The size of the first evidence. A model looks up the rest.
pub const DEFAULT_TOKENS: usize = 12_000;

/// A question and the targets to gather evidence from.
#[derive(Clone, Debug, Default)]
pub struct EvidenceRequest {
    /// The question.
    pub question: Question,
    /// Only the targets of this environment.
    pub env: Option<Label>,
    /// Only the targets of this name.
    pub target: Option<Label>,
}

/// Reads the objects, files, events and logs of some targets, when they are asked for.
pub struct Inspector<'a> {
    trusted: &'a Trusted,
    masker: &'a Masker,
    question: Question,
    targets: Vec<NamedTarget<'a>>,
    reader: TargetReader<'a>,
    files: ProjectFiles<'a>,
    /// The files that the targets are made from, each with the names of those targets.
    sources: BTreeMap<String, Vec<String>>,
    /// The masked text of each file that was searched; `None` if it cannot be masked.
    searched: BTreeMap<String, Option<String>>,
    /// The facts about the question, once they are gathered.
    findings: FactSet,
    unread: BTreeSet<ReadFailure>,
    /// The targets that have failed. They are not waited for again.
    unreachable: BTreeSet<String>,
}

/// The evidence that `ask` starts with.
///
/// # Errors
/// No target can be read. Whatever else cannot be read is named in the result.
pub fn evidence(
    request: &EvidenceRequest,
    tokens: usize,
    session: &mut Session<'_>,
) -> Result<Evidence, WorkflowError> {
    let project = session.project()?;
    let trusted = session.trusted(false)?;
    let masker = masker::for_model(session)?;
    let mut inspector = Inspector::new(request, &project, &trusted, &masker, session)?;
    inspector.gather(session)?;
    Ok(inspector.overview(tokens, session))
}

impl<'a> Inspector<'a> {
    /// Lists the files of the project, and connects to nothing yet.
    ///
    /// # Errors
    /// There is no such target, or Git fails.
    pub fn new(
        request: &EvidenceRequest,
        project: &'a Path,
        trusted: &'a Trusted,
        masker: &'a Masker,
        session: &mut Session<'_>,
    ) -> Result<Self, WorkflowError> {
        let targets = select(&trusted.config, request.env.as_ref(), request.target.as_ref())?;
        let files = ProjectFiles::list(&trusted.config, session)?;
        let mut sources = BTreeMap::<String, Vec<String>>::new();
        for named @ (.., target) in &targets {
            for path in files.sources(target) {
                sources.entry(path).or_default().push(display(*named));
            }
        }
        Ok(Self {
            trusted,
            masker,
            question: Question { ignored: ignored_paths(session)?, ..request.question.clone() },
            targets,
            reader: TargetReader::new(project, trusted),
            files,
            sources,
            searched: BTreeMap::new(),
            findings: FactSet::default(),
            unread: BTreeSet::new(),
            unreachable: BTreeSet::new(),
        })
    }

    /// The targets that it reads.
    pub fn targets(&self) -> &[NamedTarget<'a>] {
        &self.targets
    }

    /// What could not be read so far. It is unknown, and never counts as empty. Not masked yet.
    pub fn unread(&self) -> &BTreeSet<ReadFailure> {
        &self.unread
    }

    /// The same, beginning with what the question names.
    pub fn unread_by_relevance(&self) -> Vec<&ReadFailure> {
        let question = self.question.text.to_lowercase();
        let words = Vec::from_iter(
            question.split(|letter: char| !letter.is_alphanumeric() && letter != '-'),
        );
        let mut failures = Vec::from_iter(&self.unread);
        failures.sort_by_key(|failure| {
            !failure.what.rsplit(['/', ' ']).next().is_some_and(|name| words.contains(&name))
        });
        failures
    }

    /// Reads each target in turn. A target that fails is recorded, and stops no other.
    ///
    /// # Errors
    /// The run is interrupted, or no target is left.
    fn read_each<T>(
        &mut self,
        mut read: impl FnMut(&mut Self, NamedTarget<'a>) -> Result<T, WorkflowError>,
    ) -> Result<Vec<T>, WorkflowError> {
        let mut results = Vec::new();
        for named in self.targets.clone() {
            let name = display(named);
            if self.unreachable.contains(&name) {
                continue;
            }
            match read(self, named) {
                Ok(result) => results.push(result),
                Err(error) => {
                    // The causes are left out, because programs quote files in them.
                    self.unread.insert(ReadFailure {
                        what: format!("target {name}"),
                        because: error.message().to_owned(),
                    });
                    self.unreachable.insert(name);
                    if error.code() == Code::Interrupted
                        || self.unreachable.len() == self.targets.len()
                    {
                        return Err(error);
                    }
                }
            }
        }
        Ok(results)
    }

    /// Records what a target has not given.
    fn record_unread(
        &mut self,
        named: NamedTarget<'_>,
        failures: impl IntoIterator<Item = ReadFailure>,
    ) {
        for ReadFailure { what, because } in failures {
            self.unread.insert(ReadFailure { what: self.qualify(named, &what), because });
        }
    }

    /// Different targets can have objects with the same name.
    fn qualify(&self, (environment, name, _): NamedTarget<'_>, id: &str) -> String {
        if self.targets.len() == 1 {
            id.to_owned()
        } else if self.targets.iter().all(|(other, ..)| *other == environment) {
            format!("{name}:{id}")
        } else {
            format!("{environment}/{name}:{id}")
        }
    }
}

/// An id without the name of its target.
fn unqualified(id: &str) -> &str {
    id.split_once(':').filter(|(target, _)| !target.contains('/')).map_or(id, |(_, rest)| rest)
}
