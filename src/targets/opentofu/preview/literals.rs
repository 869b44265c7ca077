//! Extracts string literals, and the names they are assigned to, from module files. This is enough
//! to find referenced files and hard-coded secrets; evaluation is left to the program.

use std::iter::Peekable;
use std::str::Chars;

use serde_json::Value;

/// Interpolations nested deeper than this are read as text, to bound the recursion.
const MAX_DEPTH: usize = 64;

/// Where the text of a template ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Quoting {
    /// At the closing quote. A backslash starts an escape.
    Quoted,
    /// At the end of the input, as in a heredoc or a decoded JSON string.
    Bare,
}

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

/// Returns a file's string literals in the order in which they end.
pub(super) fn extract(name: &str, text: &str) -> Vec<Literal> {
    if name.ends_with(".json") {
        let mut found = Vec::new();
        if let Ok(value) = serde_json::from_str::<Value>(text) {
            extract_from_json("", &value, &mut found);
        }
        return found;
    }
    let mut found = Vec::new();
    extract_from_code(&mut text.chars().peekable(), 0, &mut found);
    found
}

/// Scans a file, or an interpolation up to its closing brace if `depth` is not 0.
fn extract_from_code(letters: &mut Peekable<Chars<'_>>, depth: usize, found: &mut Vec<Literal>) {
    let mut braces = 0_usize;
    let mut name = String::new();
    while let Some(letter) = letters.next() {
        match letter {
            '"' => {
                let literal = parse_template(&name, letters, Quoting::Quoted, depth, found);
                found.push(literal);
            }
            '{' => braces += 1,
            '}' if braces == 0 && depth > 0 => return,
            '}' => braces = braces.saturating_sub(1),
            '#' => skip_line(letters),
            '/' if letters.peek() == Some(&'/') => skip_line(letters),
            '/' if letters.peek() == Some(&'*') => skip_comment(letters),
            '<' if letters.peek() == Some(&'<') => {
                // A heredoc is not a path, but its interpolations can contain one.
                let body = read_heredoc(letters);
                parse_template("", &mut body.chars().peekable(), Quoting::Bare, depth, found);
            }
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
}

fn is_identifier_char(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '_' | '-')
}

fn extract_from_json(name: &str, value: &Value, found: &mut Vec<Literal>) {
    match value {
        Value::String(text) => {
            let literal =
                parse_template(name, &mut text.chars().peekable(), Quoting::Bare, 0, found);
            found.push(literal);
        }
        Value::Array(items) => items.iter().for_each(|item| extract_from_json(name, item, found)),
        Value::Object(members) => {
            members.iter().for_each(|(name, item)| extract_from_json(name, item, found));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Parses a template after any opening quote, and adds the literals in its interpolations to `nested`.
fn parse_template(
    name: &str,
    letters: &mut Peekable<Chars<'_>>,
    quoting: Quoting,
    depth: usize,
    nested: &mut Vec<Literal>,
) -> Literal {
    let mut found =
        Literal { name: name.to_owned(), base: PathBase::Any, text: String::new(), open: false };
    while let Some(letter) = letters.next() {
        let mut add = |letter| {
            if !found.open {
                found.text.push(letter);
            }
        };
        match letter {
            '"' if quoting == Quoting::Quoted => break,
            '\\' if quoting == Quoting::Quoted => match letters.next() {
                Some('n') => add('\n'),
                Some('t') => add('\t'),
                Some(other) => add(other),
                None => break,
            },
            // `$${` and `%%{` are escapes.
            '$' | '%' if letters.clone().take(2).eq([letter, '{']) => {
                letters.next();
                add(letter);
            }
            '$' | '%' if depth < MAX_DEPTH && letters.peek() == Some(&'{') => {
                letters.next();
                let inner: String = letters.clone().take_while(|next| *next != '}').collect();
                extract_from_code(letters, depth + 1, nested);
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

/// Reads the body of a heredoc after its first `<`.
fn read_heredoc(letters: &mut Peekable<Chars<'_>>) -> String {
    let mut body = String::new();
    letters.next();
    letters.next_if_eq(&'-');
    let mut end = String::new();
    while let Some(letter) = letters.next_if(|letter| is_identifier_char(*letter)) {
        end.push(letter);
    }
    if end.is_empty() {
        return body;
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
        body.push_str(&line);
        body.push('\n');
    }
    body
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
                ("", PathBase::Any, "}", false),
                ("odd", PathBase::Any, "a\"b", true),
            ]
        );
        let json = r#"{"module": {"vpc": {"source": "./vpc", "file": "${path.module}/a"}}}"#;
        let found = extract("main.tf.json", json);
        assert_eq!(found[0].base, PathBase::Module);
        assert_eq!((found[1].name.as_str(), found[1].text.as_str()), ("source", "./vpc"));
    }

    #[test]
    fn literals_inside_interpolations_are_found() {
        for (name, text) in [
            ("main.tf", r#"a = "${file("run.sh")}""#),
            ("main.tf", r#"a = "$${file("no")} ${f({}, file("run.sh"))}""#),
            ("main.tf", "a = <<EOT\n# \" $${x#y} ${file(\"run.sh\")}\nEOT\n"),
            ("main.tf.json", r#"{"a": "${file(\"run.sh\")}"}"#),
        ] {
            let files = extract(name, text).into_iter().filter(|one| one.name == "file");
            assert_eq!(files.map(|one| one.text).collect::<Vec<_>>(), ["run.sh"], "{text}");
        }
    }
}
