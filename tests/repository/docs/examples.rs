//! The examples in the pages are valid: configurations load, and proposals can be read.

use countersign_change::proposal::{self, Source};
use countersign_project::config::{Config, Limits};

use super::page;

/// The code blocks of a page in one language.
fn blocks(page: &str, language: &str) -> Vec<String> {
    let fence = format!("```{language}\n");
    let after = page.split(&fence).skip(1);
    after.map(|rest| rest.split("```").next().unwrap().to_owned()).collect()
}

/// A target for examples that are about something else.
const TARGET: &str = "[environments.test.targets.main]\nkind = \"cloudformation\"\n\
                      account = \"123456789012\"\nregion = \"eu-west-1\"\nstacks = []\n";

#[test]
fn every_example_of_a_configuration_loads() {
    let mut examples = 0;
    for name in super::names() {
        for block in blocks(&page(&name), "toml") {
            // The tests of risk rules load that page's example.
            if name == "reference/risk-rules.md" {
                continue;
            }
            examples += 1;
            let has_name = block.starts_with("name =");
            let name_line = if has_name { "" } else { "name = \"shop\"\n" };
            // Digests are shortened in the pages.
            let digest = format!("sha256:{}", "0".repeat(64));
            let text = format!("{name_line}{block}\n{TARGET}").replace("sha256:…", &digest);
            let config = Config::parse(&text);
            assert!(config.is_ok(), "{name}: {}\n{text}", config.unwrap_err());
        }
    }
    assert!(examples >= 6, "only {examples} examples were found");
}

#[test]
fn the_example_of_a_proposal_can_be_read() {
    let text = blocks(&page("reference/document-formats.md"), "yaml").remove(0);
    let source = Source { name: "example".to_owned(), bytes: text.into_bytes() };
    let defaults = crate::support::proposal::defaults("shop");
    let read = proposal::read(&[source], &defaults, &Limits::default()).unwrap();
    assert_eq!(read.proposal.operations.len(), 3);
}
