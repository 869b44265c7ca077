//! The commands and options that the pages tell people to type exist.

use std::collections::BTreeMap;

use super::{names, page};

/// The help of each command, by its name, from the generated page.
fn helps() -> BTreeMap<String, String> {
    let reference = page("reference/commands.md");
    let sections = reference.split("\n## ").skip(1).map(|text| text.split_once('\n').unwrap());
    sections.map(|(name, help)| (name.to_owned(), help.to_owned())).collect()
}

/// The arguments of each `countersign` command line in a text.
fn command_lines(text: &str) -> Vec<Vec<String>> {
    let text = text.replace("\\\n> ", " ").replace("\\\n", " ");
    let is_shown = |line: &&str| !line.starts_with("<!--");
    let text = text.lines().filter(is_shown).collect::<Vec<_>>().join("\n");
    let mut lines = Vec::new();
    for (at, program) in text.match_indices("countersign ") {
        // It may be the end of a path or of an address.
        if !text[..at].ends_with([' ', '`', '\n', '\'']) {
            continue;
        }
        let line = text[at + program.len()..].split(['\n', '`', '|', '#', '&', '\'', '(']).next();
        lines.push(line.unwrap().split_whitespace().map(str::to_owned).collect());
    }
    lines
}

/// The words of a command line that the program does not know.
fn unknown_words(arguments: &[String], helps: &BTreeMap<String, String>) -> Vec<String> {
    let arguments = if arguments[0] == "-C" { &arguments[2..] } else { arguments };
    let mut candidates = arguments.iter().take(2).scan(String::new(), |name, word| {
        *name = format!("{name} {word}").trim_start().to_owned();
        Some(name.clone())
    });
    let Some(help) = candidates.find_map(|name| helps.get(&name)) else {
        let is_about_the_program = arguments == ["--version"] || arguments == ["help", "--all"];
        return if is_about_the_program { Vec::new() } else { arguments.to_vec() };
    };
    let is_known = |option: &str| {
        let mut words = help.split_whitespace().chain(helps["countersign"].split_whitespace());
        words.any(|word| word.trim_end_matches([',', ']']) == option)
    };
    let options = arguments
        .iter()
        .filter(|word| word.starts_with('-') && !["-", "--"].contains(&word.as_str()));
    options.filter(|option| !is_known(option.split('=').next().unwrap())).cloned().collect()
}

#[test]
fn every_command_line_in_the_pages_has_a_real_command_and_real_options() {
    let helps = helps();
    let mut pages = names();
    pages.retain(|name| name != "reference/commands.md");
    pages.push("../README.md".to_owned());
    let mut checked = 0;
    for name in pages {
        for arguments in command_lines(&page(&name)) {
            assert_eq!(unknown_words(&arguments, &helps), [""; 0], "{name}: {arguments:?}");
            checked += 1;
        }
    }
    assert!(checked > 100, "only {checked} command lines were found");
}

#[test]
fn a_wrong_command_or_option_is_found() {
    let text = "Run `countersign trust add bob --rol x --key k`, then `countersign frob`.";
    let helps = helps();
    let found: Vec<_> =
        command_lines(text).iter().map(|line| unknown_words(line, &helps)).collect();
    assert_eq!(found, [["--rol"], ["frob"]]);
}
