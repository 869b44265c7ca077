//! Makes one question of the readings that a step has in the files that it fits, and applies the
//! reading that is chosen.

use countersign_manifest::document::effect::FileChange;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::Location;
use countersign_snippets::edit::{Reading, Standing};

use super::Resolver;
use super::confirmation::Inference;
use super::file_steps::NAME_THE_FILE;
use super::paths::list_some;
use super::question::Offer;

/// With more files than this, a question would not help.
pub(super) const MAX_FILES: usize = 6;

/// A file that a step fits, with what it can mean there.
pub(super) struct Candidate {
    pub(super) path: String,
    pub(super) current: String,
    pub(super) readings: Vec<Reading>,
    /// Whether the step has something that the file has too.
    pub(super) is_anchored: bool,
}

impl Candidate {
    /// `None` if the reading changes nothing.
    fn edit(&self, reading: &Reading) -> Option<FileChange> {
        let (before, after) = (Some(self.current.clone()), Some(reading.text.clone()));
        (before != after).then(|| FileChange { path: self.path.clone(), before, after })
    }

    fn offer(&self, reading: &Reading, names_file: bool) -> Offer {
        let edit = self.edit(reading);
        let mut parts = Vec::new();
        parts.extend(names_file.then(|| format!("edits {}", self.path)));
        parts.extend(
            (!reading.place.is_empty()).then(|| format!("goes to {}", shorten(&reading.place))),
        );
        if edit.is_some() {
            parts.extend(summarize(reading));
        } else {
            parts.push("changes nothing".to_owned());
        }
        if parts.is_empty() {
            parts.push("makes this edit".to_owned());
        }
        Offer {
            edits: Vec::from_iter(edit),
            ..Offer::new(reading.name, reading.standing, parts.join("; "))
        }
    }

    /// Keeps each of its readings from being planned unasked.
    pub(super) fn require_choice(&mut self) {
        for reading in &mut self.readings {
            reading.standing = reading.standing.max(Standing::Possible);
        }
    }
}

/// What a reading does with the things that its block leaves out.
pub(super) fn summarize(reading: &Reading) -> Vec<String> {
    let lists =
        [("changes", &reading.changed), ("removes", &reading.removed), ("keeps", &reading.kept)];
    let verb = |verb| match (verb, reading.name) {
        ("removes", "replace") => "replaces",
        (verb, _) => verb,
    };
    let lists = lists.into_iter().filter(|(_, paths)| !paths.is_empty());
    let within_place = |path: &String| {
        let inner = path.strip_prefix(&reading.place).and_then(|rest| rest.strip_prefix('.'));
        // The diff shows which document of a file it is.
        let in_document = || Some(path.strip_prefix('[')?.split_once("].")?.1);
        shorten(inner.or_else(in_document).unwrap_or(path))
    };
    let describe = |(own, paths): (_, &Vec<String>)| {
        format!("{} {}", verb(own), list_some(&paths.iter().map(within_place).collect::<Vec<_>>()))
    };
    lists.map(describe).collect()
}

/// A path without the fields that lead to every pod.
fn shorten(path: &str) -> String {
    path.replace("spec.jobTemplate.", "").replace("spec.template.spec.", "")
}

impl Resolver<'_, '_, '_> {
    /// As [`Self::apply_one_of`]. A file that the text says to leave alone is never edited unasked.
    pub(super) fn apply_to_unspared(
        &mut self,
        mut candidates: Vec<Candidate>,
        location: &Location,
    ) -> Result<(), WorkflowError> {
        let has_rivals = candidates.len() > 1;
        let in_doubt = candidates.iter_mut().filter(|one| has_rivals || location.spares(&one.path));
        in_doubt.for_each(Candidate::require_choice);
        candidates.sort_by_key(|one| location.spares(&one.path));
        self.apply_one_of(candidates)
    }

    /// Edits the file that is chosen, by the reading that is chosen, or else each of the files.
    pub(super) fn apply_one_of(&mut self, candidates: Vec<Candidate>) -> Result<(), WorkflowError> {
        let subject = match candidates.as_slice() {
            [only] => format!("what does this block mean for {}?", only.path),
            _ => "which file is this block for?".to_owned(),
        };
        let chosen = self.choose_readings(subject, &candidates)?;
        if chosen.is_empty() {
            return Err(
                self.refuse("this block fits no file of a target".to_owned(), NAME_THE_FILE)
            );
        }
        for (Candidate { path, .. }, reading) in chosen {
            let summary = summarize(reading).join(", and ");
            if self.files.read(path).as_ref() == Some(&reading.text) {
                self.note(&format!("this block changes nothing: {path} has it already"));
            } else if !summary.is_empty() {
                self.note(&format!("read as a part of {path}; it {summary}"));
            }
            self.edit_file(path, Some(reading.text.clone()))?;
        }
        Ok(())
    }

    /// Asks which of the readings of the current step is meant: one, or the first of each file.
    pub(super) fn choose_readings<'c>(
        &mut self,
        subject: String,
        candidates: &'c [Candidate],
    ) -> Result<Vec<(&'c Candidate, &'c Reading)>, WorkflowError> {
        let (mut offers, mut outcomes) = (Vec::new(), Vec::new());
        for candidate in candidates {
            for reading in &candidate.readings {
                offers.push(candidate.offer(reading, candidates.len() > 1));
                outcomes.push(vec![(candidate, reading)]);
            }
        }
        let firsts: Vec<(&Candidate, &Reading)> = (candidates.iter())
            .filter_map(|candidate| Some((candidate, candidate.readings.first()?)))
            .collect();
        if firsts.len() > 1 {
            let edits = firsts.iter().filter_map(|(file, reading)| file.edit(reading)).collect();
            let summary = "edits each of these files".to_owned();
            offers.push(Offer { edits, ..Offer::new("all", Standing::Possible, summary) });
            outcomes.push(firsts);
        }
        if offers.is_empty() {
            return Ok(Vec::new());
        }
        let chosen = self.choose(subject, offers, false)?;
        let readings = outcomes.into_iter().nth(chosen).unwrap_or_default();
        let edits = readings.iter().filter_map(|(candidate, reading)| candidate.edit(reading));
        self.inferences.extend(edits.map(|edit| Inference { line: self.line, edit }));
        Ok(readings)
    }
}
