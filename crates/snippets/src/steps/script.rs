//! Reads the commands of a block or a sentence, which may be written as a transcript.

use std::sync::LazyLock;

use countersign_manifest::diagnostic::Problem;
use regex::Regex;

use super::{Change, Doubt, Hedge, Reader};
use crate::command::{self, APPLIES_DIFF, Effect, Invocation};

/// With one of these, a text without a language is a script.
const FIRST_COMMANDS: &str = "argocd aws aws-vault az cat cd cdk cp docker echo eksctl export flux \
    gcloud git helm helmfile k kubectl kustomize mkdir mv oc pulumi pushd rm sam sed skaffold sudo \
    tee terraform terragrunt tofu yq";

/// `$ `, `% `, `PS C:\shop> `, `alice@laptop:~/shop$ ` and the arrows of some themes.
static PROMPT: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"^\s*(?:[$%\x{276f}\x{279c}]|PS(?: \S+)?>|\[?[\w.-]+@[\w.-]+[^$#\n]*[$#]) +").ok()
});

/// The start of a here-document, with the word that ends it.
static HERE_DOCUMENT: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r#"(?:^|[^<])<<-? *['"\\]?(\w+)"#).ok());

fn after_prompt(line: &str) -> Option<&str> {
    line.get(PROMPT.as_ref()?.find(line)?.end()..)
}

fn first_command(text: &str) -> &str {
    let mut lines = text.lines().map(str::trim);
    lines.find(|line| !line.is_empty() && !line.starts_with('#')).unwrap_or_default()
}

/// Whether a text starts like a command, rather than like prose or YAML.
pub(super) fn is_script(text: &str) -> bool {
    let first = first_command(text);
    let first = after_prompt(first).unwrap_or(first).trim_start_matches('(');
    let is_assignment =
        |word: &&str| word.split_once('=').is_some_and(|(name, _)| is_variable(name));
    let mut words = first.split_whitespace().skip_while(is_assignment);
    let (Some(program), Some(argument)) = (words.next(), words.next()) else {
        return text.starts_with("#!/");
    };
    text.starts_with("#!/")
        || (FIRST_COMMANDS.split_whitespace().any(|known| known == program)
            && !argument.starts_with([':', '=', '{']))
}

/// Whether a block without a language has commands, perhaps after assignments or inside a loop.
pub(super) fn has_commands(text: &str) -> bool {
    let opens_script = |line: &str| {
        line.starts_with("for ")
            || line.starts_with("set -")
            || line.split_once('=').is_some_and(|(name, _)| is_variable(name))
    };
    is_script(text) || (opens_script(first_command(text)) && text.lines().any(is_script))
}

fn is_variable(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

/// Follows a command from line to line, to tell where it ends.
#[derive(Default)]
pub(super) struct CommandEnd {
    open_quote: Option<char>,
    /// The line that ends the open here-document.
    document_end: Option<String>,
}

impl CommandEnd {
    /// Takes the next line of a command. Returns whether another one belongs to it.
    pub(super) fn continues_after(&mut self, line: &str) -> bool {
        if self.document_end.is_some() {
            return self.document_end.take_if(|end| end == line.trim()).is_none();
        }
        let mut letters = line.chars();
        let mut previous = ' ';
        while let Some(letter) = letters.next() {
            match (self.open_quote, letter) {
                (None, '#') if previous == ' ' => break,
                (None | Some('"'), '\\') => _ = letters.next(),
                (None, '"' | '\'') => self.open_quote = Some(letter),
                (Some(quote), _) if quote == letter => self.open_quote = None,
                _ => {}
            }
            previous = letter;
        }
        let start = HERE_DOCUMENT.as_ref().and_then(|pattern| pattern.captures(line)?.get(1));
        self.document_end = start.map(|word| word.as_str().to_owned());
        let is_joined = ["\\", "|", "&&"].iter().any(|end| line.trim_end().ends_with(end));
        self.document_end.is_some() || self.open_quote.is_some() || is_joined
    }

    pub(super) fn is_in_document(&self) -> bool {
        self.document_end.is_some()
    }
}

/// Removes the prompt before each command, and blanks the output in a transcript. Also returns the
/// lines of a transcript that look like commands but have no prompt.
fn strip_prompts(text: &str, first_line: u32) -> (String, Vec<u32>) {
    let is_transcript = after_prompt(first_command(text)).is_some();
    let (mut script, mut unprompted) = (String::new(), Vec::new());
    let (mut end, mut continues) = (CommandEnd::default(), false);
    for (number, line) in (first_line..).zip(text.lines()) {
        let command = match after_prompt(line).filter(|_| !continues) {
            Some(command) => command,
            None if !is_transcript || line.starts_with('#') => line,
            None if continues => line.strip_prefix("> ").unwrap_or(line),
            None if is_script(line) => {
                unprompted.push(number);
                line
            }
            None => "",
        };
        continues = end.continues_after(command);
        script.extend([command, "\n"]);
    }
    (script, unprompted)
}

/// The script with plain quotes, if a word processor has replaced all of them.
fn straighten_quotes(script: &str) -> Option<String> {
    let commands = || script.lines().filter(|line| !line.trim_start().starts_with('#'));
    let is_damaged = commands().any(|line| line.contains(['\u{201c}', '\u{2018}']))
        && !commands().any(|line| line.contains(['"', '\'']));
    is_damaged.then(|| {
        script.replace(['\u{201c}', '\u{201d}'], "\"").replace(['\u{2018}', '\u{2019}'], "'")
    })
}

impl Reader {
    pub(super) fn read_script(&mut self, text: &str, first_line: u32) {
        let (mut script, unprompted) = if self.is_intercepted {
            (text.to_owned(), Vec::new())
        } else {
            strip_prompts(text, first_line)
        };
        if let Some(plain) = straighten_quotes(&script).filter(|_| !self.is_intercepted) {
            self.note(first_line, "typographic quotes were read as plain ones");
            script = plain;
        }
        // What a step in doubt sets must not reach the others.
        let mut own_session = self.session.clone();
        let session = if self.hedge.is_some() { &mut own_session } else { &mut self.session };
        let invocations = match command::read_script_in(&script, session.as_mut()) {
            Ok(invocations) => invocations,
            Err(problem) => return self.refuse("this script", problem.at(first_line, 1)),
        };
        let lines: Vec<(u32, &str)> = (first_line..).zip(script.lines()).collect();
        let of_block = self.hedge;
        for invocation in invocations {
            let line = first_line + invocation.line - 1;
            let as_output =
                unprompted.contains(&line).then_some(Hedge { line, doubt: Doubt::Result });
            self.hedge = of_block.or(as_output).or_else(|| self.hedge_of_comments(&lines, line));
            self.add_invocation(line, invocation);
        }
        self.hedge = of_block;
    }

    /// A comment speaks for its own line, or else for the commands up to the next empty line.
    fn hedge_of_comments(&self, lines: &[(u32, &str)], line: u32) -> Option<Hedge> {
        if self.is_intercepted {
            return None;
        }
        let upwards = lines.iter().rev().skip_while(|(number, _)| *number > line);
        let mut paragraph = upwards.take_while(|(_, text)| !text.trim().is_empty());
        paragraph.find_map(|(number, text)| {
            let beside = || Some(text.split_once(" # ").filter(|_| *number == line)?.1);
            let doubt = Doubt::raised_by(text.strip_prefix('#').or_else(beside)?)?;
            let has_step_above = self.answer.steps.iter().any(|step| step.line < *number);
            (has_step_above || doubt == Doubt::Warning).then_some(Hedge { line: *number, doubt })
        })
    }

    pub(super) fn add_invocation(&mut self, line: u32, invocation: Invocation) {
        let name = format!("`{}`", invocation.name);
        let has_diff = self.answer.steps.iter().any(|step| matches!(step.change, Change::Diff(_)));
        if let Some(reason) = invocation.reason_to_ignore
            && !self.is_intercepted
            && (reason != APPLIES_DIFF || has_diff)
        {
            return self.ignore(line, &name, reason);
        }
        match invocation.effect {
            Effect::Reads => self.ignore(line, &name, "they change no target"),
            Effect::Changes(all) => all.into_iter().for_each(|change| self.add_step(line, change)),
            Effect::Refused(why, forms) => {
                let problem = Problem::new(format!("{name} cannot be planned: {why}"));
                self.refuse(&name, problem.at(line, 1).hint(forms));
            }
        }
    }
}
