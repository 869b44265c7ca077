//! Answers the ids that a model asks for.

use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_target::evidence::{
    Fact, FactIds, FactSet, ObjectQuery, ReadFailure, Source, Topic,
};

use super::index::{list_fact, wrap};
use super::{Inspector, unqualified};
use crate::Session;

/// Tells a model which ids there are.
pub const LOOK_UP_GUIDE: &str = "\
Besides the ids in the evidence, these can be looked up:\n\
- file/PATH: the text of a file; file/PATH#200 starts at line 200\n\
- files/DIRECTORY: the files in a directory\n\
- search/TEXT: the lines and paths of all files that have this text, in any case (no pattern)\n\
- objects/KIND or objects/KIND/NAMESPACE: the names of those objects\n\
- KIND/NAMESPACE/NAME: an object and the files that it comes from. The values of variables, arguments, \
annotations and ConfigMaps are only in those files\n\
- users/KIND/NAMESPACE/NAME: all that refers to an object; only a search finds its name in addresses and templates\n\
- events/NAMESPACE/NAME and log/NAMESPACE/NAME: of a pod or a workload in a cluster, also a healthy one\n";

/// How many ids are answered at once.
const MAX_IDS: usize = 40;
const MAX_MATCHES: usize = 150;
/// A longer list of what is unread is not repeated in each reply.
const MAX_REPEATED: usize = 5;

/// What an id asks for.
enum LookUp<'i> {
    File(&'i str),
    Files(&'i str),
    Search(&'i str),
    Unread,
    Objects(&'i str),
    Dependents(&'i str),
    /// The facts of one kind about an object or a stack, which the targets are asked for.
    About(Source, String),
}

impl<'i> LookUp<'i> {
    fn parse(id: &'i str) -> Self {
        let id = unqualified(id);
        let (first, rest) = id.split_once('/').unwrap_or((id, ""));
        // A container or a reason may follow.
        let namespace_and_name = rest.split('/').take(2).collect::<Vec<_>>().join("/");
        match first {
            "file" => Self::File(rest.trim_start_matches("./")),
            "files" => Self::Files(rest.trim_end_matches(['/', '.'])),
            "search" => Self::Search(rest),
            "unread" => Self::Unread,
            "objects" => Self::Objects(rest),
            "users" => Self::Dependents(rest),
            "log" | "logs" | "termination" => Self::About(Source::Logs, namespace_and_name),
            "event" | "events" => Self::About(Source::Events, namespace_and_name),
            "template" => Self::About(Source::Templates, rest.to_owned()),
            "fields" | "problem" | "source" => Self::About(Source::Objects, rest.to_owned()),
            _ => Self::About(Source::Objects, id.to_owned()),
        }
    }

    /// Files are there whether or not they render.
    fn depends_on_targets(&self) -> bool {
        matches!(self, Self::Objects(_) | Self::Dependents(_) | Self::About(..))
    }
}

impl Inspector<'_> {
    /// The facts with these ids. Each id that has none gets a reason.
    ///
    /// # Errors
    /// The run is interrupted.
    pub fn look_up(
        &mut self,
        ids: &FactIds,
        session: &mut Session<'_>,
    ) -> Result<FactSet, WorkflowError> {
        let mut found = FactSet::default();
        let mut is_incomplete = false;
        let unread_before = self.unread.clone();
        for id in ids.iter().take(MAX_IDS) {
            let look_up = LookUp::parse(id);
            let is_list = matches!(look_up, LookUp::Objects(_) | LookUp::Dependents(_));
            let mut answer = FactSet::default();
            match self.answer(id, &look_up, &mut answer, session) {
                Err(error) if error.code() == Code::Interrupted => return Err(error),
                Err(error) => answer.record_failure(id, error.message()),
                Ok(()) => {}
            }
            is_incomplete |=
                is_list || (look_up.depends_on_targets() && !answer.missing.is_empty());
            answer.facts.retain(|fact| !found.facts.contains(fact));
            found.append(answer);
        }
        if ids.len() > MAX_IDS {
            found.record_failure(format!("{} more ids", ids.len() - MAX_IDS), "ask for them again");
        }
        found.missing.extend(self.unread.difference(&unread_before).cloned());
        if is_incomplete && unread_before.len() > MAX_REPEATED {
            let line = format!(
                "{} parts of the targets could not be read; look up this id for them",
                unread_before.len()
            );
            found.facts.push(list_fact("unread", &line, Vec::new()));
        } else if is_incomplete {
            found.missing.extend(unread_before);
        }
        let is_unmasked = |failure: &&ReadFailure| {
            found.unmasked_secrets.iter().any(|secret| failure.what.ends_with(secret))
        };
        let unmasked = Vec::from_iter(self.unread.iter().filter(is_unmasked).cloned());
        found.missing.extend(unmasked);
        // A long text must not leave the short ones without room.
        found.facts.sort_by_key(|fact| fact.details.len() > 300);
        Ok(found)
    }

    fn answer(
        &mut self,
        id: &str,
        look_up: &LookUp<'_>,
        found: &mut FactSet,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        match look_up {
            LookUp::File(path) => self.add_file(path, found),
            LookUp::Files(folder) => self.add_listing(folder, found),
            LookUp::Search(text) => self.add_matches(text, found)?,
            LookUp::Unread => {
                let reasons = self
                    .unread
                    .iter()
                    .map(|failure| format!("{}: {}", failure.what, failure.because));
                let fact = list_fact(id, "what could not be read", reasons.collect());
                found.facts.push(Fact { is_quoted: true, ..fact });
            }
            LookUp::Objects(which) => self.add_object_names(id, which, found, session)?,
            LookUp::Dependents(about) => self.add_dependents(id, about, found, session)?,
            LookUp::About(source, about) => {
                self.add_facts_about(id, *source, about, found, session)?
            }
        }
        Ok(())
    }

    /// Adds a file, from its start or from the line after `#`.
    pub(super) fn add_file(&self, place: &str, found: &mut FactSet) {
        let from_line = place
            .rsplit_once('#')
            .and_then(|(path, line)| Some((path, line.parse::<usize>().ok()?)));
        let (path, first) = from_line.unwrap_or((place, 1));
        let id = format!("file/{}", if first > 1 { place } else { path });
        match self.file(path) {
            Ok(text) => {
                let line = format!("its text, which has {} lines", text.lines().count());
                found.facts.push(Fact {
                    is_asked_for: true,
                    is_quoted: true,
                    details: text
                        .lines()
                        .skip(first.saturating_sub(1))
                        .map(str::to_owned)
                        .collect(),
                    ..Fact::new(Topic::Slow, Source::Files, id, line)
                });
            }
            Err(error) => found.record_failure(id, error.message()),
        }
    }

    fn add_matches(&mut self, text: &str, found: &mut FactSet) -> Result<(), WorkflowError> {
        let search = self.search(text, "")?;
        let mut details: Vec<String> =
            search.matches.iter().take(MAX_MATCHES).map(ToString::to_string).collect();
        let mut other_paths: Vec<String> =
            search.matches.iter().skip(MAX_MATCHES).map(|found| found.path.clone()).collect();
        other_paths.dedup();
        details.extend(wrap("more in ", other_paths.into_iter()));
        details.extend(wrap(
            "not searched, as no text or not safe to show: ",
            search.unsearched.into_iter(),
        ));
        let line = format!("{} matches", search.matches.len());
        let fact = Fact::new(Topic::Slow, Source::Files, format!("search/{text}"), line);
        found.facts.push(Fact { details, is_quoted: true, ..fact });
        Ok(())
    }

    fn add_object_names(
        &mut self,
        id: &str,
        which: &str,
        found: &mut FactSet,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let mut parts = which
            .split('/')
            .map(|part| (!matches!(part, "" | "*" | "all")).then(|| part.to_owned()));
        let query = ObjectQuery {
            kind: parts.next().flatten(),
            namespace: parts.next().flatten(),
            name: None,
        };
        let objects = self.list(&query, session)?;
        let line = format!("{} among what could be read", objects.len());
        found.facts.push(list_fact(id, &line, objects.iter().map(ToString::to_string).collect()));
        Ok(())
    }

    fn add_dependents(
        &mut self,
        id: &str,
        about: &str,
        found: &mut FactSet,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let objects = self.find_named(about, session)?;
        if objects.is_empty() {
            found.record_failure(id, "no such object is among what could be read");
        }
        for (named, object) in objects {
            let all = self.dependents_of(named, &object, session)?;
            found.facts.push(list_fact(
                id,
                &all.heading(),
                all.dependents.iter().map(ToString::to_string).collect(),
            ));
        }
        Ok(())
    }

    fn add_facts_about(
        &mut self,
        id: &str,
        source: Source,
        about: &str,
        found: &mut FactSet,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let known =
            self.findings.facts.iter().filter(|fact| fact.id == id || unqualified(&fact.id) == id);
        found.facts.extend(known.cloned());
        // Only of a Kubernetes object is there more to tell than its first fact.
        let is_of_module =
            ["module", "resource/", "risk/"].iter().any(|start| about.starts_with(start));
        if found.facts.iter().any(|fact| fact.source != Source::Objects || is_of_module) {
            found.unmasked_secrets.clone_from(&self.findings.unmasked_secrets);
            return Ok(());
        }
        let mut fresh = self.facts_about(vec![about.to_owned()], session)?;
        fresh.facts.retain(|fact| {
            fact.source == source && (fact.is_asked_for || unqualified(&fact.id) == unqualified(id))
        });
        if !fresh.facts.is_empty() {
            *found = fresh;
        }
        if source == Source::Objects {
            self.add_object(about, found, session)?;
        } else if found.facts.is_empty() {
            found.record_failure(
                id,
                format!("there are no such {} among what could be read", source.name()),
            );
        }
        if !found.facts.is_empty() {
            found.missing.clear();
        }
        Ok(())
    }
}
