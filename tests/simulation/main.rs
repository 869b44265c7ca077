//! A simulated team works with the real commands on real Git repositories, and the product must keep its
//! promises whatever happens. `README.md` beside this file says how to search for faults.
#![allow(missing_docs, reason = "a test's name is its documentation")]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::wildcard_enum_match_arm,
    reason = "a test stops at the first surprise"
)]

mod account;
mod adopt;
mod computer;
mod generate;
mod host;
mod known;
mod promise;
mod settings;
mod shrink;
mod story;
mod target;
mod world;

#[path = "../support/mod.rs"]
#[allow(dead_code, unused_imports, reason = "shared with the other targets")]
mod support;

use std::collections::BTreeSet;
use std::sync::Mutex;

use known::StoredStory;
use story::{Event, Story, Variant};
use world::{Outcome, play};

/// The top of the repository.
const REPOSITORY: &str = env!("CARGO_MANIFEST_DIR");

/// Few seeds. Together with the stories in `passing/`, they have every kind of event and set-up.
const FIXED_SEEDS: [u64; 11] = [2, 9, 19, 22, 28, 29, 32, 34, 65, 201, 223];

#[test]
fn the_fixed_seeds_and_stories_keep_every_promise() {
    let happened = Mutex::new(Vec::new());
    let generated = FIXED_SEEDS.map(|seed| (format!("seed {seed}"), generate::story(seed)));
    let stored =
        StoredStory::read_all("passing").into_iter().map(|stored| (stored.name, stored.story));
    in_parallel(generated.into_iter().chain(stored), |(name, story)| {
        let outcome = play(&story);
        assert!(outcome.violation.is_none(), "{name} fails:\n{outcome}");
        happened.lock().unwrap().push(outcome.happened);
    });

    // An event that is skipped tests nothing.
    let happened = happened.into_inner().unwrap();
    let mut missing: BTreeSet<String> = Event::all(1, 2).into_iter().map(Event::kind).collect();
    for event in happened.iter().flat_map(|story| &story.events) {
        missing.remove(&event.kind());
    }
    assert!(missing.is_empty(), "no story has {missing:?}");
    for variant in Variant::ALL {
        assert!(happened.iter().any(|story| story.setup.has(variant)), "no story has {variant:?}");
    }
}

#[test]
fn the_known_faults_still_show() {
    in_parallel(StoredStory::read_all("known"), |fault| {
        let outcome = play(&fault.story);
        assert!(outcome.violation.is_some(), "{} passes: move it to `passing/`", fault.name);
        assert!(
            fault.explains(&outcome.to_string()),
            "{} fails in another way:\n{outcome}",
            fault.name
        );
    });
}

/// `SIMULATE` has seeds such as `7,100-500`, or names the file of a story.
#[test]
#[ignore = "`tests/run simulate` starts it"]
fn simulate() {
    let wanted = std::env::var("SIMULATE").unwrap();
    if let Some(seeds) = parse_seeds(&wanted) {
        search(seeds);
    } else {
        IS_TRACING.set(true);
        let outcome = play(&StoredStory::read(wanted.as_ref()).story);
        assert!(outcome.violation.is_none(), "\n{outcome}");
    }
}

fn parse_seeds(list: &str) -> Option<Vec<u64>> {
    let mut seeds = Vec::new();
    for range in list.split(',') {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        seeds.extend(first.parse::<u64>().ok()?..=last.parse().ok()?);
    }
    Some(seeds)
}

fn search(seeds: Vec<u64>) {
    let known = StoredStory::read_all("known");
    let failures = Mutex::new(Vec::new());
    in_parallel(seeds, |seed| {
        let outcome = play(&generate::story(seed));
        if outcome.violation.is_none() {
            let kinds = Vec::from_iter(outcome.happened.events.iter().map(|event| event.kind()));
            println!("seed {seed} passes: {:?} {}", outcome.happened.setup.0, kinds.join(" "));
        } else if let Some(fault) = known.iter().find(|fault| fault.explains(&outcome.to_string()))
        {
            println!("seed {seed} looks like the known fault {}", fault.name);
        } else {
            println!("seed {seed} FAILS:\n{outcome}");
            failures.lock().unwrap().push((seed, outcome));
        }
    });
    let failures = failures.into_inner().unwrap();
    let seeds = Vec::from_iter(failures.iter().map(|(seed, _)| *seed));
    println!("Shortening {} stories.", seeds.len());
    in_parallel(failures, |(seed, outcome)| {
        println!("seed {seed}, shortened:\n{}", shorten(outcome, &known))
    });
    assert!(seeds.is_empty(), "these seeds fail: {seeds:?}");
}

/// The shorter story breaks the same promise, and has not turned into a known fault.
fn shorten(mut shortest: Outcome, known: &[StoredStory]) -> Outcome {
    let promise = shortest.violation.as_ref().unwrap().promise;
    shrink::shrink(shortest.happened.clone(), |story: &Story| {
        let outcome = play(story);
        let is_known = known.iter().any(|fault| fault.explains(&outcome.to_string()));
        if outcome.violation.as_ref()?.promise != promise || is_known {
            return None;
        }
        shortest = outcome;
        Some(shortest.happened.clone())
    });
    shortest
}

fn in_parallel<T: Send>(cases: impl IntoIterator<Item = T>, run: impl Fn(T) + Send + Sync) {
    // A story spends a part of its time waiting.
    let threads = std::thread::available_parallelism().unwrap().get() + 1;
    support::crash::run_parallel_with(threads, cases, run);
}

thread_local! {
    static IS_TRACING: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// Prints a step, if a single story is being played for somebody to read.
fn trace(text: &str) {
    if IS_TRACING.get() {
        println!("{text}");
    }
}
