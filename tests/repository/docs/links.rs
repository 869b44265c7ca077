//! README.md stays short, and every link in the documentation and in messages resolves.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use super::root;

/// What fits on a few screens. Longer explanations belong to a page in `docs/`.
const MOST_README_LINES: usize = 150;
const MOST_README_BYTES: usize = 9_000;

/// Paths of all pages, relative to the repository.
fn pages() -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> =
        ["README.md", "CONTRIBUTING.md", "SECURITY.md", "CHANGELOG.md", "plans/README.md"]
            .iter()
            .map(PathBuf::from)
            .collect();
    found.extend(super::names().iter().map(|name| Path::new("docs").join(name)));
    found.sort();
    found
}

struct Page {
    links: Vec<String>,
    anchors: BTreeSet<String>,
}

/// Links and anchors of a page, the anchors as GitHub and GitLab make them from headings.
fn read(text: &str) -> Page {
    let mut page = Page { links: Vec::new(), anchors: BTreeSet::new() };
    let mut heading: Option<String> = None;
    for event in Parser::new_ext(text, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                page.links.push(dest_url.into_string());
            }
            Event::Start(Tag::Heading { .. }) => heading = Some(String::new()),
            Event::Text(text) | Event::Code(text) => {
                if let Some(heading) = &mut heading {
                    heading.push_str(&text);
                }
            }
            Event::End(TagEnd::Heading(_)) => {
                let anchor = anchor(&heading.take().unwrap());
                let mut numbered = anchor.clone();
                let mut number = 0;
                while !page.anchors.insert(numbered.clone()) {
                    number += 1;
                    numbered = format!("{anchor}-{number}");
                }
            }
            _ => {}
        }
    }
    page
}

fn anchor(heading: &str) -> String {
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

/// The links of a page that lead nowhere.
fn broken(page: &Path, all: &BTreeMap<PathBuf, Page>) -> Vec<String> {
    let leads_somewhere = |link: &&String| {
        if link.starts_with("https://") || link.starts_with("http://") {
            return true;
        }
        let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = match path {
            "" => page.to_owned(),
            _ => normal(&page.parent().unwrap().join(path)),
        };
        let known = |page: &Page| anchor.is_empty() || page.anchors.contains(anchor);
        match all.get(&target) {
            Some(page) => known(page),
            None => anchor.is_empty() && root().join(target).exists(),
        }
    };
    all[page].links.iter().filter(|link| !leads_somewhere(link)).cloned().collect()
}

/// The path without `..`.
fn normal(path: &Path) -> PathBuf {
    let mut out = PathBuf::new();
    for part in path {
        if part == ".." {
            assert!(out.pop(), "{} leaves the repository", path.display());
        } else {
            out.push(part);
        }
    }
    out
}

fn all() -> BTreeMap<PathBuf, Page> {
    let read = |path: PathBuf| {
        let text = std::fs::read_to_string(root().join(&path)).unwrap();
        (path, read(&text))
    };
    pages().into_iter().map(read).collect()
}

#[test]
fn every_link_of_the_pages_leads_somewhere() {
    let all = all();
    for page in all.keys() {
        assert_eq!(broken(page, &all), [""; 0], "links of {}", page.display());
    }
}

#[test]
fn a_link_to_a_missing_page_file_or_heading_is_found() {
    let mut all = all();
    let text = "# A `b` c\n[a](#a-b-c) [b](#b) [c](nothing.md) [d](exit-codes.md#exit-codes) \
                [e](exit-codes.md#nothing) [f](../../src) [g](../src/nothing.rs)";
    let path = PathBuf::from("docs/reference/made-up.md");
    all.insert(path.clone(), read(text));
    let wanted = ["#b", "nothing.md", "exit-codes.md#nothing", "../src/nothing.rs"];
    assert_eq!(broken(&path, &all), wanted);
}

#[test]
fn the_readme_is_short_and_leads_to_every_guide() {
    let text = std::fs::read_to_string(root().join("README.md")).unwrap();
    assert!(text.lines().count() <= MOST_README_LINES, "README.md: move text to docs/");
    assert!(text.len() <= MOST_README_BYTES, "README.md: move text to docs/");
    let links = read(&text).links;
    for name in super::names().iter().filter(|name| !name.starts_with("reference/")) {
        assert!(links.contains(&format!("docs/{name}")), "README.md does not lead to {name}");
    }
}

#[test]
fn the_index_of_the_reference_leads_to_every_page() {
    let links = read(&super::page("reference/README.md")).links;
    for name in super::names().iter().filter_map(|name| name.strip_prefix("reference/")) {
        let is_listed = name == "README.md" || links.iter().any(|link| link == name);
        assert!(is_listed, "docs/reference/README.md does not lead to {name}");
    }
}

/// Every file below a folder.
fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { files(&path, found) } else { found.push(path) }
    }
}

#[test]
fn pages_that_messages_name_exist() {
    let all = all();
    let mut sources = Vec::new();
    for folder in crate::repository::layering::crates() {
        files(&root().join(folder).join("src"), &mut sources);
    }
    let mut named = 0;
    for source in sources {
        let text = std::fs::read_to_string(&source).unwrap();
        for (at, _) in text.match_indices("docs/") {
            let link = |c: char| c.is_ascii_alphanumeric() || matches!(c, '/' | '.' | '-' | '#');
            let rest = &text[at..];
            let end = rest.find(|c| !link(c)).unwrap_or(rest.len());
            let name = rest[..end].trim_end_matches('.');
            let (path, anchor) = name.split_once('#').unwrap_or((name, ""));
            if !path.ends_with(".md") {
                continue;
            }
            named += 1;
            let page = all.get(Path::new(path));
            let found = page.is_some_and(|p| anchor.is_empty() || p.anchors.contains(anchor));
            assert!(found, "{} names {name}, which is missing", source.display());
        }
    }
    assert!(named >= 4, "only {named} names were found");
}
