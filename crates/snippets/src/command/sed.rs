//! Translates `sed -i` with `s/OLD/NEW/` and `d`, also after `grep -rl PATTERN | xargs`.
//! Source: the manual of GNU sed 4.9.

use regex::{Regex, RegexBuilder};

use super::ShellState;
use crate::shell::{Command, Word};

pub(super) const FORMS: &str = "of `sed -i`, `s/OLD/NEW/` and `d` are translated, for `/PATTERN/`, `/FIRST/,/LAST/` or `/FIRST/,+N`; for anything else, give a diff";

/// The size limit of a compiled pattern.
const MAX_PATTERN_BYTES: usize = 1 << 20;
/// A replacement can multiply the length of a line, and a script can repeat that.
const MAX_LINE_BYTES: usize = 1 << 20;

/// An edit of files, line by line.
#[derive(Clone, Debug)]
pub struct SedEdit {
    /// The files, or with `containing`, the folders.
    pub paths: Vec<String>,
    /// What a file in those folders must have.
    pub containing: Option<Regex>,
    script: Vec<(Option<Address>, Instruction)>,
}

/// The lines that an instruction is for: each that matches, and those up to the end.
#[derive(Clone, Debug)]
struct Address {
    first: Regex,
    end: RangeEnd,
}

#[derive(Clone, Debug)]
enum RangeEnd {
    /// After this many further lines.
    Count(usize),
    /// With the next line that matches.
    Pattern(Regex),
}

impl Address {
    /// Whether it selects a line. `start` has the number of the line that has opened its range.
    fn selects(&self, line: &str, number: usize, start: &mut Option<usize>) -> bool {
        match (&self.end, *start) {
            (RangeEnd::Count(count), Some(first)) if number - first <= *count => true,
            (RangeEnd::Pattern(last), Some(_)) => {
                start.take_if(|_| last.is_match(line));
                true
            }
            (RangeEnd::Count(_) | RangeEnd::Pattern(_), _) => {
                *start = self.first.is_match(line).then_some(number);
                start.is_some()
            }
        }
    }
}

#[derive(Clone, Debug)]
enum Instruction {
    /// The replacement is in the syntax of the `regex` crate.
    Substitute {
        pattern: Regex,
        replacement: String,
        is_global: bool,
    },
    Delete,
}

impl SedEdit {
    /// `None` unless the arguments edit in place, and have only what is translated.
    pub(super) fn parse(arguments: &[&str], state: &ShellState) -> Option<Self> {
        let (mut scripts, mut plain) = (Vec::new(), Vec::new());
        let (mut is_extended, mut is_in_place) = (false, false);
        let mut arguments = arguments.iter().copied();
        while let Some(argument) = arguments.next() {
            match argument {
                "-i" | "--in-place" => is_in_place = true,
                "-E" | "-r" => is_extended = true,
                "-Ei" | "-ri" => (is_extended, is_in_place) = (true, true),
                "-e" => scripts.push(arguments.next()?),
                // The `sed` of macOS takes an empty suffix after `-i`.
                "" => {}
                flag if flag.starts_with('-') => return None,
                _ => plain.push(argument),
            }
        }
        if scripts.is_empty() && !plain.is_empty() {
            scripts.push(plain.remove(0));
        }
        let mut script = Vec::new();
        for mut rest in scripts {
            while !rest.is_empty() {
                let (address, instruction);
                (address, rest) = parse_address(rest, is_extended)?;
                (instruction, rest) = parse_instruction(rest, is_extended)?;
                script.push((address, instruction));
            }
        }
        let paths = plain.into_iter().map(|path| state.path(path)).collect();
        is_in_place.then_some(Self { paths, containing: None, script })
    }

    /// Reads `grep -rl PATTERN FOLDER... | xargs sed -i SCRIPT`.
    pub(super) fn parse_pipeline(commands: &[Command], state: &ShellState) -> Option<Self> {
        fn texts(command: &Command) -> Option<Vec<&str>> {
            let is_plain = command.stdin.is_none() && command.stdout.is_none();
            let texts = command
                .words
                .iter()
                .map(|Word { text, is_literal }| is_literal.then_some(text.as_str()));
            texts.collect::<Option<_>>().filter(|_| is_plain)
        }
        let [search, edit] = commands else { return None };
        let (search, edit) = (texts(search)?, texts(edit)?);
        let (["grep", "-rl" | "-lr", pattern, folders @ ..], ["xargs", "sed", arguments @ ..]) =
            (search.as_slice(), edit.as_slice())
        else {
            return None;
        };
        if folders.is_empty() || folders.iter().chain([pattern]).any(|one| one.starts_with('-')) {
            return None;
        }
        let edit = Self::parse(arguments, state).filter(|edit| edit.paths.is_empty())?;
        let paths = folders.iter().map(|folder| state.path(folder)).collect();
        Some(Self { paths, containing: Some(compile(pattern, false)?), ..edit })
    }

    /// The text of a file afterwards; `None` if a line grows beyond all bounds.
    pub fn apply(&self, text: &str) -> Option<String> {
        let mut edited = String::new();
        let mut range_starts = vec![None; self.script.len()];
        'lines: for (number, whole) in text.split_inclusive('\n').enumerate() {
            let mut line = whole.trim_end_matches('\n').to_owned();
            for ((address, instruction), start) in self.script.iter().zip(&mut range_starts) {
                if address.as_ref().is_some_and(|address| !address.selects(&line, number, start)) {
                    continue;
                }
                match instruction {
                    Instruction::Delete => continue 'lines,
                    Instruction::Substitute { pattern, replacement, is_global } => {
                        if line.len().saturating_mul(replacement.len()) > MAX_LINE_BYTES {
                            return None;
                        }
                        let limit = usize::from(!is_global);
                        line = pattern.replacen(&line, limit, replacement.as_str()).into_owned();
                    }
                }
            }
            edited.extend([line.as_str(), if whole.ends_with('\n') { "\n" } else { "" }]);
        }
        Some(edited)
    }
}

/// The address at the start of a script, if it has one, and the rest.
fn parse_address(script: &str, is_extended: bool) -> Option<(Option<Address>, &str)> {
    let Some(rest) = script.strip_prefix('/') else { return Some((None, script)) };
    let (first, rest) = split_at_delimiter(rest, '/')?;
    let (end, rest) = if let Some(rest) = rest.strip_prefix(",/") {
        let (last, rest) = split_at_delimiter(rest, '/')?;
        (RangeEnd::Pattern(compile(&last, is_extended)?), rest)
    } else if let Some(rest) = rest.strip_prefix(",+") {
        let (count, rest) = rest.split_at(rest.find(|letter: char| !letter.is_ascii_digit())?);
        (RangeEnd::Count(count.parse().ok()?), rest)
    } else {
        (RangeEnd::Count(0), rest)
    };
    Some((Some(Address { first: compile(&first, is_extended)?, end }), rest.trim_start()))
}

/// The first instruction of a script, and the rest.
fn parse_instruction(script: &str, is_extended: bool) -> Option<(Instruction, &str)> {
    let (instruction, rest) = if let Some(rest) = script.strip_prefix('d') {
        (Instruction::Delete, rest)
    } else {
        let mut letters = script.strip_prefix('s')?.chars();
        let delimiter = letters.next().filter(|letter| "/|#@,:!%~".contains(*letter))?;
        let (pattern, rest) = split_at_delimiter(letters.as_str(), delimiter)?;
        let (replacement, rest) = split_at_delimiter(rest, delimiter)?;
        let (pattern, replacement) =
            (compile(&pattern, is_extended)?, translate_replacement(&replacement)?);
        let is_global = rest.starts_with('g');
        (
            Instruction::Substitute { pattern, replacement, is_global },
            rest.strip_prefix('g').unwrap_or(rest),
        )
    };
    let rest = rest.trim_start_matches(' ');
    let next = rest.strip_prefix([';', '\n']).or(rest.is_empty().then_some(""))?;
    Some((instruction, next.trim_start()))
}

/// The text before a delimiter that is not escaped, and the text after it.
fn split_at_delimiter(text: &str, delimiter: char) -> Option<(String, &str)> {
    let (mut part, mut letters) = (String::new(), text.chars());
    loop {
        match letters.next()? {
            letter if letter == delimiter => return Some((part, letters.as_str())),
            '\\' => match letters.next()? {
                letter if letter == delimiter => part.push(letter),
                letter => part.extend(['\\', letter]),
            },
            letter => part.push(letter),
        }
    }
}

/// Translates a POSIX pattern. Alternatives are refused: POSIX takes the longest, `regex` the first.
fn compile(pattern: &str, is_extended: bool) -> Option<Regex> {
    let (mut own, mut letters) = (String::new(), pattern.chars());
    while let Some(first) = letters.next() {
        let (is_escaped, letter) =
            if first == '\\' { (true, letters.next()?) } else { (false, first) };
        let is_operator = match letter {
            '(' | ')' | '{' | '}' | '+' | '?' | '|' => is_escaped != is_extended,
            '^' => !is_escaped && (is_extended || own.is_empty() || own.ends_with('(')),
            '$' => !is_escaped && (is_extended || matches!(letters.as_str(), "" | "\\)")),
            '.' | '*' | '[' => !is_escaped,
            _ => false,
        };
        match letter {
            // After another operator, `?` would make that one lazy.
            '|' if is_operator => return None,
            '?' if is_operator && own.ends_with(['*', '+', '(', '}', '?']) => return None,
            '[' if is_operator => own.push_str(&translate_brackets(&mut letters)?),
            _ if is_operator => own.push(letter),
            's' | 'S' | 'w' | 'W' | 'b' | 't' if is_escaped => own.extend(['\\', letter]),
            _ if is_escaped && (letter.is_alphanumeric() || "<>`'".contains(letter)) => {
                return None;
            }
            _ => own.push_str(&regex::escape(&letter.to_string())),
        }
    }
    RegexBuilder::new(&own).size_limit(MAX_PATTERN_BYTES).build().ok().filter(|_| !own.is_empty())
}

/// Reads up to the end of a bracket expression.
fn translate_brackets(letters: &mut std::str::Chars<'_>) -> Option<String> {
    let mut own = "[".to_owned();
    loop {
        match letters.next()? {
            ']' if !matches!(own.as_str(), "[" | "[^") => return Some(own + "]"),
            '[' if letters.as_str().starts_with(':') => {
                let (class, rest) = letters.as_str().split_once(']')?;
                own.extend(["[", class, "]"]);
                *letters = rest.chars();
            }
            '\\' => return None,
            letter @ ('[' | ']' | '&' | '~') => own.extend(['\\', letter]),
            letter => own.push(letter),
        }
    }
}

fn translate_replacement(replacement: &str) -> Option<String> {
    let (mut own, mut letters) = (String::new(), replacement.chars());
    while let Some(letter) = letters.next() {
        match letter {
            '&' => own.push_str("${0}"),
            '$' => own.push_str("$$"),
            '\\' => match letters.next()? {
                group @ '0'..='9' => own.extend(['$', '{', group, '}']),
                'n' => own.push('\n'),
                '$' => own.push_str("$$"),
                other if other.is_alphabetic() => return None,
                other => own.push(other),
            },
            _ => own.push(letter),
        }
    }
    Some(own)
}

/// Whether the arguments have `-i` in any spelling, also among other letters as in `-nEi`.
pub(super) fn edits_in_place(arguments: &[&str]) -> bool {
    arguments.iter().filter_map(|text| text.strip_prefix('-')).any(|flags| {
        flags.trim_start_matches(['E', 'n', 'r', 's', 'u', 'z']).starts_with(['i', 'I'])
            || flags.starts_with("-i")
    })
}
