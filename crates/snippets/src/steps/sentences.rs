//! Reads the text between the blocks of an answer: its headings, and the commands in it.

use super::script::{CommandEnd, is_script};
use super::{Doubt, Hedge, Reader};

/// A heading that puts everything under it in doubt.
pub(super) struct Section {
    level: usize,
    pub(super) hedge: Hedge,
}

/// The level of a heading. A line in bold is the lowest.
fn heading_level(line: &str) -> Option<usize> {
    let line = line.trim();
    let level = line.chars().take_while(|letter| *letter == '#').count();
    let is_bold = line.starts_with("**") && line.trim_end_matches(':').ends_with("**");
    (level > 0).then_some(level).or(is_bold.then_some(7))
}

/// Whether a line is a command, and no sentence that begins with the name of a program.
fn is_command_line(line: &str) -> bool {
    let end = line.trim_end().strip_suffix(['.', ':', ',']);
    is_script(line)
        && !line.contains('`')
        && !end.is_some_and(|rest| rest.ends_with(char::is_alphanumeric))
}

/// Whether a line goes on with the sentence of the line above it.
fn is_wrapped(line: &str) -> bool {
    let text = line.trim_start().trim_start_matches(|letter: char| letter.is_ascii_digit());
    let starts_item = ["- ", "* ", "+ ", ". ", ") ", "|"].iter().any(|mark| text.starts_with(mark));
    !(line.trim().is_empty()
        || starts_item
        || heading_level(line).is_some()
        || is_command_line(line))
}

impl Reader {
    /// Follows the headings, and reads the commands outside of fences.
    pub(super) fn read_sentences(&mut self, lines: &[(u32, &str)], has_fences: bool) {
        let mut lines = lines.iter().peekable();
        while let Some((number, line)) = lines.next() {
            let mut text = (*line).to_owned();
            if is_command_line(line) {
                let mut end = CommandEnd::default();
                let mut last = *line;
                while end.continues_after(last.trim_end())
                    && let Some((_, next)) =
                        lines.next_if(|(_, next)| end.is_in_document() || !next.trim().is_empty())
                {
                    text.push_str(next);
                    last = next;
                }
                self.read_mention(text.trim(), *number, "", has_fences);
                continue;
            }
            if let Some(level) = heading_level(line) {
                self.enter_section(level, *number, line);
            } else if !line.trim().is_empty() {
                while let Some((_, next)) = lines.next_if(|(_, next)| is_wrapped(next)) {
                    text.push_str(next);
                }
            }
            self.read_code_spans(&text, *number, has_fences);
        }
    }

    fn enter_section(&mut self, level: usize, line: u32, heading: &str) {
        self.aside = None;
        self.section.take_if(|section| section.level >= level);
        if self.section.is_none() {
            let hedge = self.hedge_for(line, Doubt::raised_by(heading));
            self.section = hedge.map(|hedge| Section { level, hedge });
        }
    }

    fn read_code_spans(&mut self, passage: &str, first_line: u32, has_fences: bool) {
        let passage = passage.replace("```", "`").replace("``", "`");
        let (mut lead, mut line) = (String::new(), first_line);
        for (index, part) in passage.split('`').enumerate() {
            let words: Vec<&str> = part.lines().map(str::trim).collect();
            let is_span = index % 2 == 1;
            if is_span && is_script(&words.join(" ")) {
                self.read_mention(&words.join(" "), line, &lead, has_fences);
            }
            lead.extend([if is_span { "`" } else { "" }, &part.replace('\n', " ")]);
            lead.extend(is_span.then_some('`'));
            line += u32::try_from(part.matches('\n').count()).unwrap_or_default();
        }
    }

    /// Reads a command outside of a fence. `lead` is the text of its paragraph before it.
    fn read_mention(&mut self, command: &str, line: u32, lead: &str, has_fences: bool) {
        if !self.reads_sentences {
            return;
        }
        // Two words, such as `kubectl delete`, can be the name of a command.
        let is_mention = has_fences || command.split_whitespace().count() < 3;
        let mention = Hedge { line, doubt: Doubt::Mention };
        self.hedge = self.hedge_for(line, Doubt::raised_by(lead)).or(is_mention.then_some(mention));
        self.read_script(command, line);
    }
}
