//! Extracts string literals, and the names they are assigned to, from module files. This is enough
//! to find referenced files and hard-coded secrets; evaluation is left to the program.

use std::iter::Peekable;
use std::str::Chars;

use serde_json::Value;

/// The folder that a path literal is relative to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PathBase {
    /// Either the module's folder or the working directory.
    Any,
    /// `path.module`.
    Module,
    /// `path.root` or `path.cwd`.
    Root,
}

/// A string literal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Literal {
    /// The attribute, variable or function that receives it; empty if there is none on its line.
    pub(super) name: String,
    pub(super) base: PathBase,
    /// The text up to the first unresolved interpolation.
    pub(super) text: String,
    /// Whether an unresolved interpolation follows.
    pub(super) open: bool,
}

/// Returns a file's string literals in order.
pub(super) fn extract(name: &str, text: &str) -> Vec<Literal> {
    if name.ends_with(".json") {
        let mut found = Vec::new();
        if let Ok(value) = serde_json::from_str::<Value>(text) {
            extract_from_json("", &value, &mut found);
        }
        return found;
    }
    let mut found = Vec::new();
    let mut letters = text.chars().peekable();
    let mut name = String::new();
    while let Some(letter) = letters.next() {
        match letter {
            '"' => found.push(parse_string(&name, &mut letters)),
            '#' => skip_line(&mut letters),
            '/' if letters.peek() == Some(&'/') => skip_line(&mut letters),
            '/' if letters.peek() == Some(&'*') => skip_comment(&mut letters),
            '<' if letters.peek() == Some(&'<') => skip_heredoc(&mut letters),
            '\n' => name.clear(),
            letter if is_identifier_char(letter) => {
                name.clear();
                name.push(letter);
                while let Some(next) = letters.next_if(|next| is_identifier_char(*next)) {
                    name.push(next);
                }
            }
            _ => {}
        }
    }
    found
}

fn is_identifier_char(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '_' | '-')
}

fn extract_from_json(name: &str, value: &Value, found: &mut Vec<Literal>) {
    match value {
        Value::String(text) => {
            let closed = format!("{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
            found.push(parse_string(name, &mut closed.chars().peekable()));
        }
        Value::Array(items) => items.iter().for_each(|item| extract_from_json(name, item, found)),
        Value::Object(members) => {
            members.iter().for_each(|(name, item)| extract_from_json(name, item, found));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Parses a string after its opening quote.
fn parse_string(name: &str, letters: &mut Peekable<Chars<'_>>) -> Literal {
    let mut found =
        Literal { name: name.to_owned(), base: PathBase::Any, text: String::new(), open: false };
    while let Some(letter) = letters.next() {
        let mut add = |letter| {
            if !found.open {
                found.text.push(letter);
            }
        };
        match letter {
            '"' => break,
            '\\' => match letters.next() {
                Some('n') => add('\n'),
                Some('t') => add('\t'),
                Some(other) => add(other),
                None => break,
            },
            '$' | '%' if letters.peek() == Some(&'{') => {
                letters.next();
                let inner = read_interpolation(letters);
                match inner.trim() {
                    "path.module" if found.text.is_empty() => found.base = PathBase::Module,
                    "path.root" | "path.cwd" if found.text.is_empty() => {
                        found.base = PathBase::Root
                    }
                    _ => found.open = true,
                }
            }
            letter => add(letter),
        }
    }
    found
}

/// Reads an interpolation after its opening brace.
fn read_interpolation(letters: &mut Peekable<Chars<'_>>) -> String {
    let (mut depth, mut text) = (1_u32, String::new());
    while let Some(letter) = letters.next() {
        match letter {
            '{' => depth = depth.saturating_add(1),
            '}' => {
                depth = depth.saturating_sub(1);
                if depth == 0 {
                    break;
                }
            }
            '"' => {
                let _inner = parse_string("", letters);
            }
            _ => {}
        }
        text.push(letter);
    }
    text
}

fn skip_line(letters: &mut Peekable<Chars<'_>>) {
    while letters.next_if(|letter| *letter != '\n').is_some() {}
}

fn skip_comment(letters: &mut Peekable<Chars<'_>>) {
    let mut last = ' ';
    letters.next();
    for letter in letters.by_ref() {
        if (last, letter) == ('*', '/') {
            break;
        }
        last = letter;
    }
}

/// Skips a heredoc.
fn skip_heredoc(letters: &mut Peekable<Chars<'_>>) {
    letters.next();
    letters.next_if_eq(&'-');
    let mut end = String::new();
    while let Some(letter) = letters.next_if(|letter| is_identifier_char(*letter)) {
        end.push(letter);
    }
    if end.is_empty() {
        return;
    }
    skip_line(letters);
    while letters.peek().is_some() {
        letters.next();
        let mut line = String::new();
        while let Some(letter) = letters.next_if(|letter| *letter != '\n') {
            line.push(letter);
        }
        if line.trim() == end {
            break;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_found_with_what_they_are_given_to() {
        let text = r#"
            # source = "./comment"
            module "vpc" { source = "../modules/vpc" } // "no"
            resource "x" "y" {
              body     = templatefile("${path.module}/tpl/${var.name}.json", { a = "b" })
              script   = file("${path.root}/run.sh")
              text     = <<-EOT
                source = "./inside"
              EOT
              password = "hunter2-hunter2"
              odd      = "a\"b${"}"}c"
            }
        "#;
        let found = extract("main.tf", text);
        let shown: Vec<_> = found
            .iter()
            .map(|one| (one.name.as_str(), one.base, one.text.as_str(), one.open))
            .collect();
        assert_eq!(
            shown,
            [
                ("module", PathBase::Any, "vpc", false),
                ("source", PathBase::Any, "../modules/vpc", false),
                ("resource", PathBase::Any, "x", false),
                ("resource", PathBase::Any, "y", false),
                ("templatefile", PathBase::Module, "/tpl/", true),
                ("a", PathBase::Any, "b", false),
                ("file", PathBase::Root, "/run.sh", false),
                ("password", PathBase::Any, "hunter2-hunter2", false),
                ("odd", PathBase::Any, "a\"b", true),
            ]
        );
        let json = r#"{"module": {"vpc": {"source": "./vpc", "file": "${path.module}/a"}}}"#;
        let found = extract("main.tf.json", json);
        assert_eq!(found[0].base, PathBase::Module);
        assert_eq!((found[1].name.as_str(), found[1].text.as_str()), ("source", "./vpc"));
    }
}
