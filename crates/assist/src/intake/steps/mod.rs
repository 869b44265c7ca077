//! Reads a model's answer as a list of steps: pieces of files, diffs and commands. What they refer
//! to is looked up later, in the project.

mod clanker;
pub(super) mod prose;

use countersign_core::document::proposal::Intent;
use countersign_plan::manifest::diagnostic::Problem;

pub use self::prose::Cues;
use countersign_change::intake::fenced_block::{Block, Blocks};
use countersign_change::intake::{
    IntakeError, MAX_PROBLEMS, Source, answer, decode_source, strip_reasoning,
};
use countersign_project::config::Limits;

use super::command::{self, Effect, HelmUpgrade, Invocation, Kubectl, ModuleCommand, StackCommand};
use super::edit::diff::{self, FileDiff};

const MAX_STEPS: usize = 200;

const SHELLS: [&str; 8] =
    ["bash", "sh", "shell", "zsh", "console", "shell-session", "terminal", "powershell"];
/// With one of these, a text without a language is a script.
const FIRST_COMMANDS: &str = "argocd aws az cat cd docker eksctl flux gcloud git helm kubectl \
    kustomize oc pulumi rm sed sudo terraform terragrunt tofu yq";

/// What an answer asks for.
#[derive(Clone, Debug, Default)]
pub struct Answer {
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// The commands that only read, each with its line.
    pub ignored: Vec<(u32, String)>,
    /// What it says about itself.
    pub intent: Intent,
}

/// One thing that an answer says to do.
#[derive(Clone, Debug)]
pub struct Step {
    /// Its line in the answer.
    pub line: u32,
    /// What the words before it say.
    pub cues: Cues,
    /// What it changes.
    pub change: Change,
}

/// The kinds of steps.
#[derive(Clone, Debug)]
pub enum Change {
    /// A file, a part of one, or manifests.
    Snippet(Snippet),
    /// A diff, or a search and its replacement.
    Diff(FileDiff),
    /// A command writes a file.
    Write {
        /// The file.
        path: String,
        /// Its text.
        text: String,
        /// Whether the text is added to its end.
        appends: bool,
    },
    /// A command deletes a file.
    Remove(String),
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
    /// The language of its fence, in lower case.
    pub language: String,
    /// Its text.
    pub text: String,
    /// The files that it may belong to.
    pub location: Location,
}

/// The files that an answer names for a block.
#[derive(Clone, Debug, Default)]
pub struct Location {
    /// The path in its fence, header or first comment.
    pub named: Option<String>,
    /// The paths in the last paragraph before it, in the rest of the text since the previous block,
    /// and in the text before that.
    pub mentioned: [Vec<String>; 3],
}

impl Answer {
    /// Reads an answer. `None` if the input is a Proposal, a text around one, manifests or a
    /// template, which [`countersign_change::intake::read()`] takes, or nothing that is known.
    ///
    /// # Errors
    /// [`IntakeError`], with every step that has no translation.
    pub fn read(source: &Source, limits: &Limits) -> Result<Option<Self>, IntakeError> {
        let Ok(text) = decode_source(source) else { return Ok(None) };
        let Ok(text) = strip_reasoning(text) else { return Ok(None) };
        let mut reader = Reader::default();
        if !reader.read_whole(&text, limits) {
            return Ok(None);
        }
        reader.finish(source).map(Some)
    }

    /// Reads a shell script.
    ///
    /// # Errors
    /// As [`Answer::read`].
    pub fn from_script(source: &Source) -> Result<Self, IntakeError> {
        let mut reader = Reader::default();
        reader.read_script(&String::from_utf8_lossy(&source.bytes), 1, Cues::default());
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
    let Some(line) = find_change(&Blocks::parse(&text)) else { return Ok(()) };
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
}

impl Reader {
    fn finish(self, source: &Source) -> Result<Answer, IntakeError> {
        let Self { answer, mut problems } = self;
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
        let (cues, nowhere) = (Cues::default(), Location::default());
        if self.read_clanker(text, 1, cues) {
            return true;
        }
        if diff::starts_with_header(text) {
            self.add_diffs(diff::parse(text, &nowhere), 1, cues);
            return true;
        }
        let blocks = Blocks::parse(text);
        if is_script(text) && blocks.blocks.iter().all(|block| block.margin > 0) {
            self.read_script(text, 1, cues);
            return true;
        }
        let searches = blocks.around.iter().any(|(_, line)| diff::is_search_marker(line));
        if searches && blocks.blocks.is_empty() {
            self.add_diffs(diff::parse_replacements(text, &prose::locate("", "", &[])), 1, cues);
            return true;
        }
        if answer::has_own_reader(text, &blocks, limits) {
            return false;
        }
        if let Some((line, _)) = blocks
            .around
            .iter()
            .find(|(_, line)| diff::is_search_marker(line) || line.starts_with("+++ "))
        {
            let problem = Problem::new("an edit is outside of a fence").at(*line, 1);
            self.problems.push(problem.hint("put ``` above and below it"));
        }
        if blocks.blocks.is_empty() {
            for (number, line) in &blocks.around {
                let spans = line
                    .split('`')
                    .skip(1)
                    .step_by(2)
                    .filter(|span| span.contains(' ') && is_script(span));
                spans.for_each(|span| {
                    self.read_script(
                        span,
                        *number,
                        Cues::of(line.split(span).next().unwrap_or_default()),
                    )
                });
            }
            return !(self.answer.steps.is_empty() && self.problems.is_empty());
        }
        self.read_blocks(&blocks, |_| true);
        true
    }

    fn read_blocks(&mut self, blocks: &Blocks<'_>, wanted: fn(&Block<'_>) -> bool) {
        let (mut around, mut earlier) = (blocks.around.iter().peekable(), Vec::new());
        for block in blocks.blocks.iter().take(MAX_STEPS + 1) {
            let lead: String =
                std::iter::from_fn(|| around.next_if(|(number, _)| *number < block.line))
                    .map(|(_, line)| *line)
                    .collect();
            let location = prose::locate(block.fence.info, &lead, &earlier);
            earlier.extend(
                location.mentioned.iter().take(2).flatten().chain(&location.named).cloned(),
            );
            if wanted(block) {
                let (cues, count) = (Cues::of(&lead), self.answer.steps.len());
                self.read_block(
                    block,
                    Cues {
                        is_alternative: cues.is_alternative && !self.answer.steps.is_empty(),
                        ..cues
                    },
                    location,
                );
                if cues.warns && self.answer.steps.len() > count {
                    let problem = Problem::new("the text warns against this block");
                    let hint = "take the block out, or else the warning";
                    self.problems.push(problem.at(block.line, 1).hint(hint));
                }
            }
        }
        if blocks.blocks.len() > MAX_STEPS {
            self.problems.push(
                Problem::new(format!("it has more than {MAX_STEPS} blocks")).hint("split it"),
            );
        }
    }

    fn read_block(&mut self, block: &Block<'_>, cues: Cues, location: Location) {
        let (text, line) = (block.contents(), block.line.saturating_add(1));
        let language =
            block.fence.info.split([' ', ':', '{']).next().unwrap_or_default().to_ascii_lowercase();
        let is_untyped = matches!(language.as_str(), "" | "text" | "txt" | "plaintext");
        let is_file = text.starts_with("#!")
            && location
                .mentioned
                .iter()
                .take(2)
                .flatten()
                .chain(&location.named)
                .any(|path| path.ends_with(".sh"));
        if !block.closed {
            let problem = Problem::new("this fence is opened and never closed").at(block.line, 1);
            self.problems.push(
                problem.hint("the answer may have been cut off; if it is whole, close the fence"),
            );
        } else if text.lines().any(diff::is_search_marker) {
            self.add_diffs(diff::parse_replacements(&text, &location), line, cues);
        } else if matches!(language.as_str(), "diff" | "patch" | "udiff")
            || diff::starts_with_header(&text)
        {
            self.add_diffs(diff::parse(&text, &location), line, cues);
        } else if (SHELLS.contains(&language.as_str()) && !is_file)
            || (is_untyped && is_script(&text))
        {
            self.read_script(&text, line, cues);
        } else if !self.read_clanker(&text, line, cues) {
            for (offset, named, text) in prose::split_files(&text) {
                let location = Location {
                    named: named.or_else(|| location.named.clone()),
                    ..location.clone()
                };
                let change =
                    Change::Snippet(Snippet { language: language.clone(), text, location });
                self.answer.steps.push(Step { line: line.saturating_add(offset), cues, change });
            }
        }
    }

    fn add_diffs(&mut self, parsed: Result<Vec<FileDiff>, Problem>, line: u32, cues: Cues) {
        match parsed {
            Ok(diffs) => {
                let step = |diff: FileDiff| Step {
                    line: line + diff.offset,
                    cues,
                    change: Change::Diff(diff),
                };
                self.answer.steps.extend(diffs.into_iter().map(step));
            }
            Err(problem) => self
                .problems
                .push(Problem { line: line + problem.line.saturating_sub(1), ..problem }),
        }
    }

    fn read_script(&mut self, text: &str, first_line: u32, cues: Cues) {
        let script = prose::strip_prompts(text);
        let lines: Vec<&str> = script.lines().collect();
        match command::read_script(&script) {
            Err(problem) => self.problems.push(problem.at(first_line, 1)),
            Ok(found) => {
                for invocation in found {
                    let above = lines
                        .iter()
                        .take(usize::try_from(invocation.line - 1).unwrap_or_default())
                        .rev();
                    let comments: Vec<&str> =
                        above.map_while(|line| line.trim().strip_prefix('#')).collect();
                    let is_alternative =
                        cues.is_alternative || Cues::of(&comments.join("\n")).is_alternative;
                    self.add_invocation(
                        first_line + invocation.line - 1,
                        Cues { is_alternative, ..cues },
                        invocation,
                    );
                }
            }
        }
    }

    fn add_invocation(&mut self, line: u32, cues: Cues, invocation: Invocation) {
        let Invocation { name, effect, .. } = invocation;
        match effect {
            Effect::Reads => self.answer.ignored.push((line, name)),
            Effect::Changes(all) => {
                self.answer.steps.extend(all.into_iter().map(|change| Step { line, cues, change }))
            }
            Effect::Refused(why, forms) => self.problems.push(
                Problem::new(format!("`{name}` cannot be planned: {why}")).at(line, 1).hint(forms),
            ),
        }
    }

    /// Returns whether the text is a plan of Clanker.
    fn read_clanker(&mut self, text: &str, line: u32, cues: Cues) -> bool {
        match clanker::read(text) {
            None => return false,
            Some(Err(problem)) => self.problems.push(problem.at(line, 1)),
            Some(Ok((intent, commands))) => {
                self.answer.intent = intent;
                commands.into_iter().for_each(|one| self.add_invocation(line, cues, one));
            }
        }
        true
    }
}

/// Whether a text starts like a command, rather than like prose or YAML.
fn is_script(text: &str) -> bool {
    let mut lines =
        text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let first = lines.next().unwrap_or_default().trim_start_matches("$ ");
    text.starts_with("#!/")
        || first.split_once(' ').is_some_and(|(word, rest)| {
            FIRST_COMMANDS.split(' ').any(|known| known == word)
                && !rest.starts_with([':', '=', '{'])
        })
}
