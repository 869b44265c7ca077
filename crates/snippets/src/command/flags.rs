//! Splits arguments as Go's and Python's command-line parsers do. A translator takes the flags
//! that it understands, and any flag that is left refuses the command.

use crate::shell::Word;

/// How a program spells its flags.
pub(super) struct Syntax {
    /// Flags that take a value only after `=`.
    pub(super) switches: &'static [&'static str],
    pub(super) short: &'static [(char, &'static str)],
    /// Flags that take all words up to the next flag.
    pub(super) lists: &'static [&'static str],
    /// Whether long names may follow a single `-`.
    pub(super) has_single_dash: bool,
}

/// The arguments of a command.
#[derive(Clone, Debug, Default)]
pub(super) struct Flags {
    pub(super) positional: Vec<String>,
    /// What follows `--`.
    pub(super) trailing: Vec<String>,
    named: Vec<(String, String)>,
}

impl Flags {
    pub(super) fn parse(words: &[Word], syntax: &Syntax) -> Self {
        let mut flags = Self::default();
        let mut words = words.iter().map(|word| word.text.as_str()).peekable();
        while let Some(word) = words.next() {
            if word == "--" {
                flags.trailing = words.map(str::to_owned).collect();
                break;
            }
            let Some(rest) = word.strip_prefix('-').filter(|rest| !rest.is_empty()) else {
                flags.positional.push(word.to_owned());
                continue;
            };
            let (name, value) =
                match rest.strip_prefix('-').or(syntax.has_single_dash.then_some(rest)) {
                    Some(long) => long
                        .split_once('=')
                        .map_or((long, None), |(name, value)| (name, Some(value))),
                    None => flags.split_short(rest, syntax),
                };
            let value = match value {
                Some(value) => value,
                None if syntax.switches.contains(&name) => "true",
                None => words.next().unwrap_or_default(),
            };
            flags.named.push((name.to_owned(), value.to_owned()));
            while let Some(more) =
                words.next_if(|next| syntax.lists.contains(&name) && !next.starts_with('-'))
            {
                flags.named.push((name.to_owned(), more.to_owned()));
            }
        }
        flags
    }

    /// Records the leading switches of `-it` or `-nshop`, and returns the last flag.
    fn split_short<'w>(
        &mut self,
        mut letters: &'w str,
        syntax: &Syntax,
    ) -> (&'w str, Option<&'w str>) {
        loop {
            let (letter, rest) = letters.split_at(letters.ceil_char_boundary(1));
            let name = syntax
                .short
                .iter()
                .find(|(short, _)| letter.starts_with(*short))
                .map_or(letter, |(_, long)| long);
            if rest.is_empty() || rest.starts_with('=') || !syntax.switches.contains(&name) {
                return (name, (!rest.is_empty()).then(|| rest.strip_prefix('=').unwrap_or(rest)));
            }
            self.named.push((name.to_owned(), "true".to_owned()));
            letters = rest;
        }
    }

    /// The positional argument at an index, or an empty text.
    pub(super) fn word(&self, index: usize) -> &str {
        self.positional.get(index).map_or("", String::as_str)
    }

    /// The value that counts for the program.
    pub(super) fn last(&self, name: &str) -> Option<&str> {
        self.named.iter().rev().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// Whether `kubectl` or `helm` is told to change nothing.
    pub(super) fn is_dry_run(&self) -> bool {
        matches!(self.last("dry-run"), Some("true" | "client" | "server"))
    }

    /// Takes the flags with one of these names, in order.
    pub(super) fn take_pairs(&mut self, names: &[&str]) -> Vec<(String, String)> {
        self.named.extract_if(.., |(name, _)| names.contains(&name.as_str())).collect()
    }

    pub(super) fn take_all(&mut self, name: &str) -> Vec<String> {
        self.take_pairs(&[name]).into_iter().map(|(_, value)| value).collect()
    }

    pub(super) fn take(&mut self, name: &str) -> Result<Option<String>, String> {
        let mut all = self.take_all(name);
        if all.len() > 1 { Err(format!("--{name} is given twice")) } else { Ok(all.pop()) }
    }

    pub(super) fn require(&mut self, name: &str) -> Result<String, String> {
        self.take(name)?.ok_or_else(|| format!("--{name} is missing"))
    }

    pub(super) fn take_number(&mut self, name: &str) -> Result<Option<u32>, String> {
        self.take(name)?
            .map(|text| text.parse().map_err(|_| format!("--{name} is not a number")))
            .transpose()
    }

    pub(super) fn take_switch(&mut self, name: &str) -> Result<bool, String> {
        match self.take(name)?.as_deref() {
            None | Some("false") => Ok(false),
            Some("true") => Ok(true),
            Some(_) => Err(format!("--{name} is neither true nor false")),
        }
    }

    /// Refuses what is left, apart from flags that do not affect the result.
    pub(super) fn finish(mut self, harmless: &[&str]) -> Result<(), String> {
        self.take_pairs(harmless);
        match (self.named.first(), self.trailing.is_empty()) {
            (Some((name, _)), _) => {
                Err(format!("--{} has no translation", name.chars().take(40).collect::<String>()))
            }
            (None, false) => Err("the words after `--` have no translation".to_owned()),
            (None, true) => Ok(()),
        }
    }
}

/// Splits `KEY=VALUE`. The message has no part of it, because the value may be secret.
pub(super) fn pair(text: &str) -> Result<(String, String), String> {
    let (key, value) = text
        .split_once('=')
        .filter(|(key, _)| !key.is_empty())
        .ok_or("an argument is not KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}

/// Splits `A=1,B=2` into a map.
pub(super) fn pairs(text: &str) -> Result<serde_json::Value, String> {
    text.split(',')
        .map(|one| pair(one).map(|(key, value)| (key, value.into())))
        .collect::<Result<_, _>>()
        .map(serde_json::Value::Object)
}
