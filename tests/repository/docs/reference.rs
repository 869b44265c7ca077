//! The reference pages name every command, configuration key, environment variable, setting and module.

use std::collections::BTreeSet;
use std::process::Command;

use countersign_change::proposal::schema;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use serde_json::Value;

use super::{page, root};

/// Every word of the code in a page, in spans and blocks.
fn code_words(name: &str) -> BTreeSet<String> {
    let text = page(name);
    let mut inside = false;
    let mut words = BTreeSet::new();
    for event in Parser::new_ext(&text, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::CodeBlock(_)) => inside = true,
            Event::End(TagEnd::CodeBlock) => inside = false,
            Event::Code(code) => add_words(&code, &mut words),
            Event::Text(code) if inside => add_words(&code, &mut words),
            _ => {}
        }
    }
    words
}

fn add_words(code: &str, words: &mut BTreeSet<String>) {
    let word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    words.extend(code.split(|c| !word(c)).map(str::to_owned));
}

/// Names of all members in a JSON Schema.
fn members(schema: &Value, found: &mut BTreeSet<String>) {
    if let Some(properties) = schema.get("properties").and_then(Value::as_object) {
        found.extend(properties.keys().cloned());
    }
    match schema {
        Value::Object(map) => map.values().for_each(|inner| members(inner, found)),
        Value::Array(items) => items.iter().for_each(|inner| members(inner, found)),
        _ => {}
    }
}

#[test]
fn every_configuration_key_is_documented() {
    let mut keys = BTreeSet::new();
    members(&schema::config(), &mut keys);
    assert!(keys.len() > 40, "{keys:?}");
    let missing: Vec<_> =
        keys.difference(&code_words("reference/configuration.md")).cloned().collect();
    assert_eq!(missing, [""; 0], "docs/reference/configuration.md lacks these keys");
}

#[test]
fn every_setting_of_the_builtin_policies_is_documented() {
    let text = std::fs::read_to_string(root().join("policies/settings.json")).unwrap();
    let settings: Value = serde_json::from_str(&text).unwrap();
    let documented = code_words("reference/policies.md");
    for setting in settings["settings"].as_object().unwrap().keys() {
        assert!(documented.contains(setting), "docs/reference/policies.md lacks {setting}");
    }
}

/// What the program prints for a command line that asks for help.
fn help(arguments: &[&str]) -> String {
    let mut program = Command::new(env!("CARGO_BIN_EXE_countersign"));
    let output = program.args(arguments).env_clear().output().unwrap();
    assert!(output.status.success());
    String::from_utf8(output.stdout).unwrap()
}

/// The first words of the indented lines below a heading of a help text.
fn listed(help: &str, heading: &str) -> Vec<String> {
    let below = help.lines().skip_while(|line| *line != heading).skip(1);
    let lines = below.take_while(|line| !line.is_empty());
    let names = lines.filter_map(|line| line.strip_prefix("  ")?.split("  ").next());
    names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

#[test]
fn every_environment_variable_is_documented() {
    let documented = code_words("reference/configuration.md");
    let lines = listed(&help(&["help", "--all"]), "Environment:");
    let variables: Vec<_> = lines.iter().flat_map(|line| line.split(", ")).collect();
    assert!(variables.len() > 8, "{variables:?}");
    for variable in variables {
        assert!(documented.contains(variable), "docs/reference/configuration.md lacks {variable}");
    }
}

#[test]
fn the_table_of_crates_has_their_order() {
    let page = page("architecture.md");
    let (table, _) = page.split_once("## Targets").unwrap();
    let rows = table.lines().filter_map(|line| Some(line.strip_prefix("| `")?.split_once('`')?.0));
    let folders: Vec<_> = rows.map(|row| if row == "src" { "." } else { row }).collect();
    assert_eq!(folders, crate::repository::layering::crates(), "docs/architecture.md");
}

#[test]
fn one_table_has_every_flag() {
    let schema = schemars::schema_for!(countersign_manifest::document::effect::Flag).to_value();
    let flags =
        schema["oneOf"].as_array().unwrap().iter().map(|one| one["const"].as_str().unwrap());
    let page = page("reference/document-formats.md");
    let table = page.lines().skip_while(|line| !line.starts_with("| flag")).skip(2);
    let rows = table.map_while(|line| Some(line.strip_prefix("| `")?.split_once('`')?.0));
    assert_eq!(rows.collect::<BTreeSet<_>>(), flags.collect());
}

#[test]
fn the_files_and_tests_that_auditors_are_sent_to_exist() {
    let mut files = Vec::new();
    for folder in ["tests", "crates"] {
        crate::repository::layering::sources(&root().join(folder), &mut files);
    }
    let tests: String = files.iter().map(|file| std::fs::read_to_string(file).unwrap()).collect();
    for code in (page("../SECURITY.md") + &page("architecture.md")).split('`').skip(1).step_by(2) {
        if ["src/", "crates/", "tests/", "fixtures/"].iter().any(|start| code.starts_with(start)) {
            assert!(root().join(code.split(' ').next().unwrap()).exists(), "{code}");
        } else if code.matches('_').count() > 3 {
            assert!(tests.contains(&format!("fn {code}(")), "{code}");
        }
    }
}

/// The help of a command and its subcommands, without the global options.
fn reference(command: &[&str], text: &mut String) {
    let help = help(&[command, &["-h"]].concat());
    let inner = listed(&help, "Commands:");
    if inner.is_empty() {
        let (own, _) = help.rsplit_once("\n\n").unwrap();
        text.push_str(&format!("\n## {}\n\n```text\n{own}\n```\n", command.join(" ")));
    }
    for name in inner.iter().filter(|name| *name != "help") {
        reference(&[command, &[name]].concat(), text);
    }
}

#[test]
fn the_page_of_commands_is_the_help() {
    let mut text = "# Commands\n\nGenerated from `--help`.\n".to_owned();
    let overview = help(&["help", "--all"]);
    text.push_str(&format!("\n## countersign\n\n```text\n{}\n```\n", overview.trim_end()));
    let groups =
        overview.lines().filter(|line| line.starts_with("To ") || *line == "Other commands:");
    for command in groups.flat_map(|heading| listed(&overview, heading)) {
        reference(&[&command], &mut text);
    }
    if std::env::var("COUNTERSIGN_README").is_ok_and(|value| value == "write") {
        std::fs::write(root().join("docs/reference/commands.md"), &text).unwrap();
    }
    assert_eq!(page("reference/commands.md"), text, "run it with COUNTERSIGN_README=write");
}
