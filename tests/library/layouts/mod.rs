//! Realistic repository layouts, each with a target, one update and one new object. Modelled on
//! public repositories; see `README.md` beside this file.
//!
//! Each layout is a folder here: `repo/` is the repository, `target.toml` the lines of its target, and
//! `change.yaml` the operations. What the plan does stands in `snapshots/`.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use countersign_change::proposal::read;
use countersign_change::proposal::{Defaults, Source};
use countersign_core::document::ids::Label;
use countersign_directory::preview::observe;
use countersign_gate::observe::TargetError as _;
use countersign_manifest::document::effect::FileChange;
use countersign_plan::Plan;
use countersign_project::config::{Config, Limits, Target};
use similar::TextDiff;

use crate::support::proposal::defaults;

fn label(text: &str) -> Label {
    text.parse().unwrap()
}

/// What a plan of this layout does, or why there is none.
fn outcome(layout: &Path) -> String {
    let text = |name: &str| fs::read_to_string(layout.join(name)).unwrap();
    let config = format!(
        "name = \"a\"\n[environments.prod.targets.m]\nkind = \"directory\"\n{}",
        text("target.toml")
    );
    let config = Config::parse(&config).unwrap();
    let Target::Directory(target) = config.target(&label("prod"), &label("m")).unwrap() else {
        panic!("not a directory")
    };
    let proposal = format!(
        "apiVersion: countersign/v1\nkind: Proposal\nname: one\noperations:\n{}",
        text("change.yaml")
    );
    let source = Source { name: "change.yaml".to_owned(), bytes: proposal.into_bytes() };
    let only = Some((label("prod"), label("m")));
    let defaults = Defaults {
        only_target: only,
        has_default_namespace: config.has_default_namespace(),
        ..defaults("a")
    };
    let limits = Limits::default();
    let proposal = read(&[source], &defaults, &limits).unwrap().proposal;
    let observed = match observe(proposal, &layout.join("repo"), target, &limits) {
        Ok(observed) => observed,
        Err(error) => return error.lines().join("\n"),
    };
    let plan = Plan::make(observed).unwrap();
    let opened = Plan::open(plan.bytes().to_vec()).unwrap();
    assert_eq!(opened.digest(), plan.digest());
    let effect = &plan.document().effect;
    let mut said = String::new();
    for change in &effect.changes {
        let _ = writeln!(
            said,
            "{} {:?} {} {:?}",
            change.id, change.actions, change.class, change.certainty
        );
    }
    for unread in &effect.unread {
        let _ = writeln!(said, "unread: {}: {}", unread.path, unread.cause);
    }
    for FileChange { path, before, after } in effect.files() {
        let [before, after] = [before, after].map(|text| text.as_deref().unwrap_or_default());
        let diff = TextDiff::from_lines(before, after);
        let diff = diff.unified_diff().context_radius(1).header(path, path).to_string();
        said.push('\n');
        said.push_str(&diff);
    }
    said
}

#[test]
fn each_layout_gives_the_plan_that_is_expected() {
    let all = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/library/layouts");
    let mut layouts: Vec<_> = fs::read_dir(all)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.join("change.yaml").exists())
        .collect();
    layouts.sort();
    assert!(layouts.len() >= 12, "{layouts:?}");
    for layout in layouts {
        let name = layout.file_name().unwrap().to_str().unwrap();
        insta::assert_snapshot!(name, outcome(&layout));
    }
}
