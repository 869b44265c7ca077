//! Follows what a shell would do without running anything: literal variables, subshells, and loops
//! over plain words.

use brush_parser::ast;

use super::{Command, Pipeline, Walker, Word};

/// How many rounds of all its loops a script may have to be followed.
const MAX_ROUNDS: usize = 64;
/// The longest value of a variable, and the longest word with braces, that is followed.
const MAX_VALUE_BYTES: usize = 4 << 10;
/// How much the variables of a script may add to its words. Beyond that, they are unknown.
const MAX_EXPANDED_BYTES: usize = 64 << 10;
/// How many words a group in braces may stand for.
const MAX_ALTERNATIVES: usize = 64;

/// Commands that can set any variable.
const ASSIGNING: [&str; 13] = [
    ".",
    "declare",
    "eval",
    "getopts",
    "let",
    "local",
    "mapfile",
    "printf",
    "read",
    "readarray",
    "source",
    "typeset",
    "unset",
];

impl Walker<'_> {
    /// Reads a group, a subshell or a loop over plain words, whose commands are certain to run.
    /// Returns whether it is one of those.
    pub(super) fn follow_compound(&mut self, command: &ast::CompoundCommand) -> Option<bool> {
        if let ast::CompoundCommand::BraceGroup(group) = command {
            self.list(&group.list).map(|()| true)
        } else if let ast::CompoundCommand::Subshell(shell) = command {
            self.follow_subshell(&shell.list).map(|()| true)
        } else if let ast::CompoundCommand::ForClause(clause) = command {
            self.follow_loop(clause)
        } else {
            Some(false)
        }
    }

    fn follow_subshell(&mut self, list: &ast::CompoundList) -> Option<()> {
        let variables = self.variables.as_deref().cloned();
        let outer = std::mem::take(&mut self.found);
        self.list(list)?;
        let subshell = std::mem::replace(&mut self.found, outer);
        self.found.push(Pipeline { subshell, ..Pipeline::default() });
        if let (Some(known), Some(before)) = (&mut self.variables, variables) {
            **known = before;
        }
        Some(())
    }

    fn follow_loop(&mut self, clause: &ast::ForClauseCommand) -> Option<bool> {
        let values = clause.values.as_deref().unwrap_or_default();
        let is_plain = |word: &ast::Word| {
            word.value.chars().all(|letter| letter.is_alphanumeric() || "./:_-".contains(letter))
        };
        self.rounds += values.len();
        let can_follow = self.variables.is_some() && self.rounds <= MAX_ROUNDS;
        if !can_follow || values.is_empty() || !values.iter().all(is_plain) {
            return Some(false);
        }
        for word in values {
            self.variables.as_mut()?.insert(clause.variable_name.clone(), word.value.clone());
            self.list(&clause.body.list)?;
        }
        self.variables.as_mut()?.remove(&clause.variable_name);
        Some(true)
    }

    /// Records `NAME=value` and `export NAME=value`. Whatever may set a variable makes it unknown.
    pub(super) fn follow_assignments(&mut self, command: &Command, is_certain: bool) {
        let Some(known) = &mut self.variables else { return };
        let assignments: Vec<(String, Word)> = match command.words.split_first() {
            None => command.variables.clone(),
            Some((program, arguments)) if program.text == "export" => {
                arguments.iter().filter_map(Word::assignment).collect()
            }
            Some((program, _)) if ASSIGNING.contains(&program.text.as_str()) => {
                return known.clear();
            }
            Some(_) => return,
        };
        for (name, value) in assignments {
            // `NAME+=` and `NAME[0]=` change it in part.
            let plain = name.split(['+', '[']).next().unwrap_or_default();
            known.remove(plain);
            let is_plain = value.text.len() <= MAX_VALUE_BYTES && !value.text.starts_with('(');
            if is_certain && value.is_literal && plain == name && is_plain {
                known.insert(name, value.text);
            }
        }
    }

    /// The value of `$NAME` or `${NAME}`, if it is known and the shell would not split it.
    pub(super) fn expand(&mut self, raw: &str, is_quoted: bool) -> Option<&str> {
        let name = raw.strip_prefix('$')?;
        let name = name.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(name);
        let value = self.variables.as_ref()?.get(name)?;
        self.expanded_bytes = self.expanded_bytes.saturating_add(value.len());
        if self.expanded_bytes > MAX_EXPANDED_BYTES {
            return None;
        }
        let is_one_word = !value.is_empty() && !value.contains([' ', '\t', '\n', '*', '?', '[']);
        (is_quoted || is_one_word).then_some(value)
    }
}

/// The words that `envs/{eu,us}/web.yaml` stands for. A word with several groups, with quotes or
/// with variables stays as it is. `None` if they are too many or too long.
pub(super) fn expand_braces(raw: &str) -> Option<Vec<String>> {
    let is_plain = !raw.contains(['"', '\'', '\\', '$', '`']);
    if let Some((start, rest)) = raw.split_once('{').filter(|_| is_plain)
        && let Some((group, end)) = rest.split_once('}')
        && group.contains(',')
        && !rest.contains('{')
    {
        let parts = group.split(',');
        let is_small = raw.len() <= MAX_VALUE_BYTES && parts.clone().count() <= MAX_ALTERNATIVES;
        return is_small.then(|| parts.map(|part| format!("{start}{part}{end}")).collect());
    }
    Some(vec![raw.to_owned()])
}
