//! Decides which questions about an answer need its author. The answer is resolved with each
//! reading. Those with the same result are one, and those without a result are dropped.

use countersign_change::proposal::Source;
use countersign_core::document::exit_code::Code;
use countersign_project::config::Edition;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::edit::Standing;
use countersign_snippets::{Answer, Change, Doubt, Hedge, Step};

use super::Resolver;
use super::confirmation::{self, CONFIRM, Inference};
use super::question::{self, Choices, Offer, Question};
use super::resolved::Resolved;

/// How many readings a question offers.
const MAX_OFFERS: usize = 8;

/// An answer, resolved with some choices and the first offer of all other questions.
pub(super) struct Attempt {
    /// The lines of the steps that the error is about.
    pub(super) failed_lines: Vec<u32>,
    pub(super) result: Result<Resolved, WorkflowError>,
    questions: Vec<Question>,
    inferences: Vec<Inference>,
    notes: Vec<String>,
    warnings: Vec<String>,
}

enum Verdict {
    /// The name of the only reading, and why the steps in doubt cannot be planned, if that is so.
    Settled(String, Option<String>),
    Open(Question),
    /// No reading has a result.
    Hopeless,
}

impl Question {
    /// Whether its first offer has a rival, or needs to be confirmed.
    fn is_contested(&self) -> bool {
        let mut standings = self.offers.iter().map(|offer| offer.standing);
        standings.next() != Some(Standing::Likely) || standings.any(|one| one != Standing::Remote)
    }
}

impl Attempt {
    /// The same for attempts that come to the same plan, whatever is chosen later.
    fn fingerprint(&self, except: &str) -> Option<String> {
        let open = self.questions.iter().filter(|one| one.id != except && one.is_contested());
        let open: Vec<&str> = open.map(|question| question.id.as_str()).collect();
        Some(format!("{open:?} {}", self.result.as_ref().ok()?.fingerprint()))
    }
}

/// What every attempt is made from.
#[derive(Clone, Copy)]
pub(super) struct Input<'i> {
    pub(super) answer: &'i Answer,
    pub(super) source: &'i Source,
    pub(super) trusted: &'i Trusted,
}

impl Resolver<'_, '_, '_> {
    /// Resolves an answer, and asks its author whatever its structure leaves open.
    pub(super) fn settle(&mut self, input: Input<'_>) -> Result<Resolved, WorkflowError> {
        let mut chosen = question::parse_choices(&self.args.choices)?;
        loop {
            let (attempt, open) = self.settle_alone(input, &chosen);
            if !open.is_empty() {
                chosen.extend(question::ask(&open, self.input_name, self.args, self.session)?);
                continue;
            }
            let resolved = match attempt.result {
                Ok(resolved) => resolved,
                Err(error) => {
                    let skips = self.skip_obstacles(input, &chosen, attempt.failed_lines, error)?;
                    chosen.extend(skips);
                    continue;
                }
            };
            let unconfirmed = confirmation::questions(&attempt.inferences, input.answer, &chosen);
            if !unconfirmed.is_empty() && self.config.edition >= Edition::Second {
                chosen.extend(question::ask(
                    &unconfirmed,
                    self.input_name,
                    self.args,
                    self.session,
                )?);
                continue;
            }
            attempt.notes.iter().for_each(|note| self.session.note(note));
            attempt.warnings.iter().for_each(|warning| self.session.warn(warning));
            let is_asked = |id: &&String| {
                attempt.questions.iter().any(|question| question.id == **id)
                    || attempt.inferences.iter().any(|inferred| inferred.line.to_string() == **id)
                    || resolved
                        .objects
                        .iter()
                        .any(|one| one.is_block && one.line.to_string() == **id)
            };
            // A step that is left out has no questions.
            let leaves_out = chosen.values().any(|name| name == "skip" || name == "instead");
            // Of questions that were asked together, the reply to one can settle another.
            let is_settled_by_others = |id: &String| {
                let line = id.split('.').next().and_then(|line| line.parse::<u32>().ok());
                chosen.len() > 1 && input.answer.steps.iter().any(|step| Some(step.line) == line)
            };
            let mut unasked = chosen.keys().filter(|id| !is_asked(id) && !leaves_out);
            return match unasked.find(|id| !is_settled_by_others(id)) {
                None => Ok(resolved),
                Some(id) => Err(WorkflowError::new(
                    Code::Usage,
                    format!("line {id} of the answer has nothing to choose"),
                )
                .hint("plan the answer without a choice: its questions list the values")),
            };
        }
    }

    /// Settles what can be settled without the author. Returns the rest as questions.
    pub(super) fn settle_alone(
        &mut self,
        input: Input<'_>,
        chosen: &Choices,
    ) -> (Attempt, Vec<Question>) {
        let (mut choices, mut warnings) = (chosen.clone(), Vec::new());
        // A confirmation picks no reading.
        choices.retain(|_, name| name != CONFIRM);
        'attempts: loop {
            let mut first = self.attempt(input, &choices);
            let undecided = first.questions.iter().filter(|one| !choices.contains_key(&one.id));
            let has_failed = first.result.is_err();
            if first.result.as_ref().is_err_and(|error| error.code() == Code::Usage) {
                return (first, Vec::new());
            }
            let contested: Vec<&Question> =
                undecided.filter(|question| has_failed || question.is_contested()).collect();
            // If the first offers fail together, the failure of one may be the fault of another.
            let is_conclusive =
                !has_failed || contested.iter().filter(|one| one.is_contested()).count() < 2;
            let (mut open, mut hopeless) = (Vec::new(), Vec::new());
            for question in contested {
                match self.weigh(input, &choices, question, &first, is_conclusive) {
                    Verdict::Settled(name, reason) => {
                        let is_first = question.find(&name).is_ok_and(|at| at == 0);
                        choices.insert(question.id.clone(), name);
                        warnings.extend(reason.map(|why| {
                            format!(
                                "{}: line {}: left out, because it cannot be planned: {why}",
                                self.input_name, question.line
                            )
                        }));
                        if !is_first {
                            continue 'attempts;
                        }
                    }
                    Verdict::Open(question) => open.push(question),
                    Verdict::Hopeless if question.is_contested() => hopeless.push(question.clone()),
                    Verdict::Hopeless => {}
                }
            }
            if !open.is_empty() {
                open.extend(hopeless);
                open.sort_by_key(|question| question.line);
            }
            first.warnings.extend(warnings);
            return (first, open);
        }
    }

    fn weigh(
        &mut self,
        input: Input<'_>,
        choices: &Choices,
        question: &Question,
        first: &Attempt,
        is_conclusive: bool,
    ) -> Verdict {
        let mut viable: Vec<(Option<String>, Offer)> = Vec::new();
        let mut failure = None;
        for (index, offer) in question.offers.iter().enumerate() {
            let mut with_offer = choices.clone();
            with_offer.insert(question.id.clone(), offer.name.clone());
            let own = (index > 0).then(|| self.attempt(input, &with_offer));
            let attempt = own.as_ref().unwrap_or(first);
            let (fingerprint, mut offer) = (attempt.fingerprint(&question.id), offer.clone());
            match &attempt.result {
                Err(error) if is_conclusive => {
                    failure = failure.or(error.causes().first().cloned());
                    continue;
                }
                Ok(resolved) if question.is_about_steps => resolved.describe(&mut offer),
                Ok(_) | Err(_) => {}
            }
            match viable.iter_mut().find(|(known, _)| known.is_some() && *known == fingerprint) {
                // Steps that add nothing are no alternative to the others either.
                Some((_, known)) if question.is_about_steps && index == 1 => {
                    return Verdict::Settled(known.name.clone(), None);
                }
                Some((_, known)) => known.standing = known.standing.min(offer.standing),
                None => viable.push((fingerprint, offer)),
            }
        }
        if viable.iter().all(|(fingerprint, _)| fingerprint.is_none()) {
            return Verdict::Hopeless;
        }
        let mut offers: Vec<Offer> = viable.into_iter().map(|(_, offer)| offer).collect();
        let mut rivals = offers.iter().filter(|offer| offer.standing != Standing::Remote);
        if let (Some(only), None) = (rivals.next(), rivals.next())
            && only.standing == Standing::Likely
        {
            let is_left_out = question.is_about_steps && only.name == "skip";
            return Verdict::Settled(only.name.clone(), failure.filter(|_| is_left_out));
        }
        offers.sort_by_key(|offer| offer.standing == Standing::Remote);
        offers.truncate(MAX_OFFERS);
        Verdict::Open(Question { offers, ..question.clone() })
    }

    fn attempt(&mut self, input: Input<'_>, choices: &Choices) -> Attempt {
        self.start_over(choices.clone());
        let result = self.resolve(input);
        let (questions, notes) =
            (std::mem::take(&mut self.questions), std::mem::take(&mut self.notes));
        let mut failed_lines = std::mem::take(&mut self.failed_lines);
        let is_of_step = input.answer.steps.iter().any(|step| step.line == self.line);
        if failed_lines.is_empty()
            && is_of_step
            && result.as_ref().is_err_and(|error| error.code() == Code::Error)
        {
            failed_lines.push(self.line);
        }
        failed_lines.dedup();
        Attempt {
            failed_lines,
            result,
            questions,
            inferences: std::mem::take(&mut self.inferences),
            notes,
            warnings: std::mem::take(&mut self.warnings),
        }
    }

    /// Records a question about the current step. Returns the position of the offer to go on with.
    pub(super) fn choose(
        &mut self,
        subject: String,
        mut offers: Vec<Offer>,
        is_about_steps: bool,
    ) -> Result<usize, WorkflowError> {
        let mut names: Vec<String> = Vec::new();
        for offer in &mut offers {
            names.push(offer.name.clone());
            let count = names.iter().filter(|name| **name == offer.name).count();
            offer.name.extend((count > 1).then(|| format!("-{count}")));
        }
        let id = match self.questions.iter().filter(|known| known.line == self.line).count() {
            0 => self.line.to_string(),
            earlier => format!("{}.{}", self.line, earlier + 1),
        };
        let question = Question { id, line: self.line, subject, offers, is_about_steps };
        let position = self.choices.get(&question.id).map_or(Ok(0), |name| question.find(name));
        self.questions.push(question);
        position
    }

    /// The steps that are planned: those that are not in doubt, and those that are chosen.
    pub(super) fn select_steps<'t>(
        &mut self,
        all: &'t [Step],
    ) -> Result<Vec<&'t Step>, WorkflowError> {
        let mut selected: Vec<&Step> = Vec::new();
        let shown_steps =
            all.iter().filter(|step| !matches!(step.change, Change::Described(_))).count();
        for steps in all.chunk_by(|one, next| one.hedge == next.hedge) {
            let Some(Hedge { line, doubt }) = steps.first().and_then(|step| step.hedge) else {
                selected.extend(steps);
                continue;
            };
            self.line = line;
            let what = match (steps.first(), steps.last()) {
                (Some(first), Some(last)) if first.line < last.line => {
                    format!("the steps at lines {} to {}", first.line, last.line)
                }
                (first, _) => format!("the step at line {}", first.map_or(line, |step| step.line)),
            };
            let standing = match doubt {
                Doubt::Fallback => Standing::Remote,
                // A sentence with a command can be the whole answer.
                Doubt::Mention if shown_steps == steps.len() => Standing::Likely,
                Doubt::Warning
                | Doubt::Condition
                | Doubt::Sequel
                | Doubt::Result
                | Doubt::Mention => Standing::Possible,
            };
            let mut offers = vec![
                Offer::new("skip", Standing::Likely, format!("leaves out {what}")),
                Offer::new("include", standing, format!("plans {what} too")),
            ];
            if doubt == Doubt::Condition && !selected.is_empty() {
                let summary = format!("plans {what} in place of those above");
                offers.push(Offer::new("instead", Standing::Possible, summary));
            }
            let subject = format!("is this a part of the change? The text {}.", doubt.describe());
            match self.choose(subject, offers, true)? {
                0 if doubt == Doubt::Fallback => self.warnings.push(format!(
                    "{}: left out {what}: the text {}. `--choose {line}=include` plans it too.",
                    self.input_name,
                    doubt.describe()
                )),
                0 => self.note(&format!("left out {what}: the text {}", doubt.describe())),
                1 => selected.extend(steps),
                _ => selected = steps.iter().collect(),
            }
        }
        let is_skipped = |step: &Step| {
            self.choices.get(&step.line.to_string()).is_some_and(|name| name == "skip")
        };
        let lines: Vec<u32> =
            selected.extract_if(.., |step| is_skipped(step)).map(|step| step.line).collect();
        for line in lines {
            self.warnings
                .push(format!("{}: left out the step at line {line}, as chosen", self.input_name));
        }
        Ok(selected)
    }
}
