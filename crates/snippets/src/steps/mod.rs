//! Reads a model's answer as a list of steps: pieces of files, diffs and commands. What they refer
//! to is looked up later, in the project.

mod blocks;
mod clanker;
mod described;
pub(super) mod prose;
mod saved_text;
mod script;
mod sentences;
mod wording;

use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::proposal::Intent;

pub use self::described::DescribedEdit;
pub use self::wording::{Doubt, Wording};
use countersign_change::proposal::fenced_block::Blocks;
use countersign_change::proposal::{
    IntakeError, MAX_PROBLEMS, Source, answer, decode_source, strip_reasoning,
};
use countersign_project::config::Limits;

use crate::command::{
    HelmUpgrade, Kubectl, KustomizeEdit, ModuleCommand, SedEdit, ShellSession, StackCommand,
    YqExpression,
};
use crate::edit::diff::{self, FileDiff};

const MAX_STEPS: usize = 200;

/// Manifests, Proposals and templates have one of these.
const DOCUMENT_FIELDS: [&str; 4] = ["apiVersion", "kind", "operations", "Resources"];

/// What an answer asks for.
#[derive(Clone, Debug, Default)]
pub struct Answer {
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// The blocks and commands that are no steps.
    pub ignored: Vec<Ignored>,
    /// The numbers of the lines with text around its blocks. A change that only they describe is missed.
    pub unread_lines: Vec<u32>,
    /// What was mended to read it, with the line.
    pub notes: Vec<(u32, &'static str)>,
    /// What it says about itself.
    pub intent: Intent,
}

/// One thing that an answer says to do.
#[derive(Clone, Debug)]
pub struct Step {
    /// Its line in the answer.
    pub line: u32,
    /// What puts it in doubt.
    pub hedge: Option<Hedge>,
    /// What it changes.
    pub change: Change,
}

/// Words that put one or more steps in doubt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hedge {
    /// The line of the heading, fence, comment or sentence.
    pub line: u32,
    /// What they suggest.
    pub doubt: Doubt,
}

/// A block or command that is not planned.
#[derive(Clone, Debug)]
pub struct Ignored {
    /// Its line in the answer.
    pub line: u32,
    /// The command without its arguments, or "this block".
    pub name: String,
    /// Why it is not planned.
    pub reason: String,
    /// Whether it might have changed something.
    pub writes: bool,
}

/// The kinds of steps.
#[derive(Clone, Debug)]
pub enum Change {
    /// A file, a part of one, or manifests.
    Snippet(Snippet),
    /// A diff, or a search and its replacement.
    Diff(FileDiff),
    /// An edit that only a sentence describes.
    Described(DescribedEdit),
    /// A command writes a file.
    Write {
        /// The file.
        path: String,
        /// Its text.
        text: String,
        /// Whether the text is added to its end.
        appends: bool,
    },
    /// `cp`, `mv` or `git mv`.
    Copy {
        /// The file.
        from: String,
        /// Its new path, or a folder.
        to: String,
        /// Whether the file leaves its old place.
        moves: bool,
    },
    /// A command that only reads sends its output to this file.
    SaveOutput(String),
    /// A command deletes a file or a folder.
    Remove {
        /// Its path.
        path: String,
        /// Whether it may be a folder.
        is_recursive: bool,
    },
    /// `kustomize edit`, with the folder that it runs in.
    Kustomize(String, KustomizeEdit),
    /// `yq -i`, with its file.
    Yq(String, YqExpression),
    /// `sed -i`.
    Sed(SedEdit),
    /// A command or a diff that has no translation.
    Refused(Problem),
    /// `kubectl`.
    Kubectl(Kubectl),
    /// `helm upgrade`.
    Helm(HelmUpgrade),
    /// `aws cloudformation`.
    Stack(StackCommand),
    /// `tofu apply`.
    Module(ModuleCommand),
}

/// The text of a fenced block.
#[derive(Clone, Debug)]
pub struct Snippet {
    /// The language of its fence, in lower case; empty for plain text.
    pub language: String,
    /// Its text.
    pub text: String,
    /// The files that it may belong to.
    pub location: Location,
    /// The words around it.
    pub wording: Wording,
}

/// The files that an answer names for a block.
#[derive(Clone, Debug, Default)]
pub struct Location {
    /// The path in its fence, header or first comment.
    pub named: Option<String>,
    /// The paths in the last sentence or paragraph before it, in the text since the previous block,
    /// and in the text before that.
    pub mentioned: [Vec<String>; 3],
    /// The folders that the text before it names.
    pub folders: Vec<String>,
    /// The last sentence before it.
    pub(super) sentence: String,
    /// The clauses of the answer that say to leave something as it is.
    pub(super) sparing: Vec<String>,
}

impl Answer {
    /// Reads an answer. `None` if the input is a Proposal, a text around one, manifests or a
    /// template, which [`countersign_change::proposal::read()`] takes, or nothing that is known.
    ///
    /// # Errors
    /// [`IntakeError`], if it is cut off or too long.
    pub fn read(source: &Source, limits: &Limits) -> Result<Option<Self>, IntakeError> {
        let Ok(text) = decode_source(source) else { return Ok(None) };
        let Ok(text) = strip_reasoning(text) else { return Ok(None) };
        let session = Some(ShellSession::default());
        let mut reader = Reader { session, reads_sentences: true, ..Reader::default() };
        if !reader.read_whole(&saved_text::normalize(&text), limits) {
            return Ok(None);
        }
        reader.finish(source).map(Some)
    }

    /// Reads a shell script that was about to run. None of its commands is in doubt.
    ///
    /// # Errors
    /// As [`Answer::read`].
    pub fn from_script(source: &Source) -> Result<Self, IntakeError> {
        let mut reader = Reader { is_intercepted: true, ..Reader::default() };
        reader.read_script(&String::from_utf8_lossy(&source.bytes), 1);
        reader.finish(source)
    }
}

/// Refuses a text that has a diff or a writing command beside its Proposal, because planning the
/// Proposal alone would drop a part of what it asks for.
///
/// # Errors
/// [`IntakeError`], with the lines of both.
pub fn ensure_one_change(source: &Source, limits: &Limits) -> Result<(), IntakeError> {
    // Reading the Proposal reports a text that cannot be decoded.
    let Ok(text) = decode_source(source).and_then(strip_reasoning) else { return Ok(()) };
    let blocks = Blocks::parse(&text);
    // Without a fence there is no such Proposal, and plain manifests need not be read as sentences.
    if blocks.blocks.is_empty() {
        return Ok(());
    }
    let Some(line) = find_change(&blocks) else { return Ok(()) };
    let Some(fence) = answer::fenced_proposal_line(&text, limits) else { return Ok(()) };
    let message = format!(
        "two changes: the Proposal at line {fence}, and the command or diff at line {line}"
    );
    let problem = Problem::new(message).at(line, 1).hint("keep only one");
    let problems = vec![Problem { file: source.name.clone(), ..problem }];
    Err(IntakeError { problems, floats: false })
}

/// The line of the first diff or writing command among the blocks.
fn find_change(blocks: &Blocks<'_>) -> Option<u32> {
    let mut reader = Reader::default();
    reader.read_blocks(blocks, |block| block.closed);
    let changes =
        reader.answer.steps.iter().filter(|step| !matches!(step.change, Change::Snippet(_)));
    changes.map(|step| step.line).chain(reader.problems.iter().map(|problem| problem.line)).min()
}

#[derive(Default)]
struct Reader {
    answer: Answer,
    problems: Vec<Problem>,
    /// Whether the text is a script that an agent was about to run.
    is_intercepted: bool,
    /// Whether commands outside of fences are read.
    reads_sentences: bool,
    /// What the commands of earlier blocks have set. `None` if that is not followed.
    session: Option<ShellSession>,
    section: Option<sentences::Section>,
    /// How far the doubt about the previous block can reach.
    aside: Option<blocks::Aside>,
    /// The hedge of the steps that are being read.
    hedge: Option<Hedge>,
    /// Whether the previous block had only commands that read.
    follows_commands: bool,
}

impl Reader {
    fn finish(self, source: &Source) -> Result<Answer, IntakeError> {
        let Self { answer, mut problems, .. } = self;
        if answer.steps.len() > MAX_STEPS {
            problems =
                vec![Problem::new(format!("it has more than {MAX_STEPS} steps")).hint("split it")];
        }
        if problems.is_empty() {
            return Ok(answer);
        }
        let named = problems
            .into_iter()
            .take(MAX_PROBLEMS)
            .map(|problem| Problem { file: source.name.clone(), ..problem });
        Err(IntakeError { problems: named.collect(), floats: false })
    }

    /// Returns whether the text is an answer of steps.
    fn read_whole(&mut self, text: &str, limits: &Limits) -> bool {
        if self.read_clanker(text, 1) {
            return true;
        }
        if diff::starts_with_header(text) {
            self.add_diffs(diff::parse(text, &Location::default()), 1);
            return true;
        }
        let blocks = Blocks::parse(text);
        if script::has_commands(text) && blocks.blocks.iter().all(|block| block.margin > 0) {
            self.read_script(text, 1);
            return true;
        }
        let searches = blocks.around.iter().any(|(_, line)| diff::is_search_marker(line));
        if searches && blocks.blocks.is_empty() {
            self.add_diffs(diff::parse_replacements(text, &Location::default()), 1);
            self.record_unread(diff::outside_replacements(&blocks.around));
            return true;
        }
        let fenced = saved_text::fence_indented_code(text);
        let with_indented = Blocks::parse(&fenced);
        // "Run this:" above indented commands happens to be YAML, but of no document that is known.
        let is_prose = with_indented.blocks.len() > blocks.blocks.len()
            && !DOCUMENT_FIELDS.iter().any(|field| text.contains(field));
        if !is_prose && answer::has_own_reader(text, &blocks, limits) {
            return false;
        }
        let blocks = with_indented;
        if let Some((line, _)) = blocks
            .around
            .iter()
            .find(|(_, line)| diff::is_search_marker(line) || line.starts_with("+++ "))
        {
            let problem = Problem::new("an edit is outside of a fence").at(*line, 1);
            self.problems.push(problem.hint("put ``` above and below it"));
        }
        self.read_blocks(&blocks, |_| true);
        self.record_unread(blocks.around.clone());
        !(blocks.blocks.is_empty() && self.answer.steps.is_empty() && self.problems.is_empty())
    }

    /// Records the lines that have words, and more than the path of the next block.
    fn record_unread(&mut self, mut lines: Vec<(u32, &str)>) {
        lines.retain(|(_, line)| {
            line.contains(char::is_alphanumeric) && prose::only_path(line).is_none()
        });
        self.answer.unread_lines = lines.into_iter().map(|(number, _)| number).collect();
    }

    fn add_step(&mut self, line: u32, change: Change) {
        self.answer.steps.push(Step { line, hedge: self.hedge, change });
    }

    fn note(&mut self, line: u32, text: &'static str) {
        self.answer.notes.push((line, text));
    }

    /// Lists something that changes nothing.
    fn ignore(&mut self, line: u32, name: &str, reason: &str) {
        let (name, reason) = (name.to_owned(), reason.to_owned());
        self.answer.ignored.push(Ignored { line, name, reason, writes: false });
    }

    /// Records a step without a translation. One that is in doubt anyway is left out.
    fn refuse(&mut self, name: &str, problem: Problem) {
        let Some(hedge) = self.hedge else {
            return self.add_step(problem.line, Change::Refused(problem));
        };
        let reason = format!("the text {}, and {}", hedge.doubt.describe(), problem.message);
        let (line, name) = (problem.line, name.to_owned());
        self.answer.ignored.push(Ignored { line, name, reason, writes: true });
    }

    fn add_diffs(&mut self, parsed: Result<Vec<FileDiff>, Problem>, line: u32) {
        match parsed {
            Ok(diffs) => {
                diffs
                    .into_iter()
                    .for_each(|one| self.add_step(line + one.offset, Change::Diff(one)));
            }
            Err(problem) => {
                let line = line + problem.line.saturating_sub(1);
                self.refuse("this block", Problem { line, ..problem });
            }
        }
    }

    /// Returns whether the text is a plan of Clanker.
    fn read_clanker(&mut self, text: &str, line: u32) -> bool {
        match clanker::read(text) {
            None => return false,
            Some(Err(problem)) => self.problems.push(problem.at(line, 1)),
            Some(Ok((intent, commands))) => {
                self.answer.intent = intent;
                commands.into_iter().for_each(|one| self.add_invocation(line, one));
            }
        }
        true
    }
}
