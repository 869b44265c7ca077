//! Only ledgers and executors reference the write API.

use std::collections::BTreeSet;
use std::path::Path;

use proc_macro2::{TokenStream, TokenTree};
use regex::Regex;

use crate::repository::layering::{crates, sources};

/// The modules that have a `Writer`.
const CLIENTS: [&str; 2] = ["client", "kubernetes"];

fn words(tokens: TokenStream, found: &mut Vec<String>) {
    for token in tokens {
        match token {
            TokenTree::Group(group) => words(group.stream(), found),
            TokenTree::Ident(ident) => found.push(ident.to_string()),
            TokenTree::Punct(punct) => found.push(punct.as_char().to_string()),
            TokenTree::Literal(_) => {}
        }
    }
}

/// Whether a source takes hold of the way to write, by its name or with all that stands beside it.
fn takes_the_writer(source: &str) -> bool {
    let mut found = Vec::new();
    words(source.parse().unwrap(), &mut found);
    let has = |word: &str| found.iter().any(|one| one == word);
    let everything = found.windows(4).any(|four| {
        matches!(four, [name, a, b, star] if CLIENTS.contains(&name.as_str()) && a == ":" && b == ":" && star == "*")
    });
    (CLIENTS.into_iter().any(has) && has("Writer")) || everything
}

#[test]
fn only_ledgers_and_what_executes_plans_can_write() {
    let mut modules = BTreeSet::new();
    for folder in crates() {
        let src = Path::new(env!("CARGO_MANIFEST_DIR")).join(&folder).join("src");
        let mut files = Vec::new();
        sources(&src, &mut files);
        files.retain(|file| takes_the_writer(&std::fs::read_to_string(file).unwrap()));
        for file in files {
            let module = file.strip_prefix(&src).unwrap().iter().next().unwrap();
            modules.insert(format!("{folder}: {}", module.display()));
        }
    }
    // The clients define the writers.
    let allowed = Regex::new("^crates/(remote: (kubernetes|ledger)|targets/.*: (client|execute))$");
    let allowed = allowed.unwrap();
    assert!(modules.contains("crates/targets/kubernetes: execute"), "{modules:#?}");
    modules.retain(|module| !allowed.is_match(module));
    assert!(modules.is_empty(), "{modules:#?}");
}

#[test]
fn every_way_to_take_the_writer_is_seen() {
    for source in [
        "use crate::library::remote::kubernetes::Writer;",
        "use crate::targets::{opentofu::client::{Cluster, Writer}, connect};",
        "use crate::library::remote::kubernetes as k; fn f(_: k::Writer) {}",
        "fn f() { crate::library::remote::kubernetes::Writer::of(c) }",
        "use crate::library::remote::kubernetes::Writer as Other;",
        "use crate::library::remote::kubernetes::*;",
        "use crate::targets::{opentofu::client::*};",
    ] {
        assert!(takes_the_writer(source), "{source}");
    }
    for source in
        ["use crate::library::remote::kubernetes::Cluster;", "struct Writer; use std::io::*;"]
    {
        assert!(!takes_the_writer(source), "{source}");
    }
}
