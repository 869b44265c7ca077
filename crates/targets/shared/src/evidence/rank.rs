//! Ranks facts by relevance to a question. Deterministic: the same facts give the same evidence.

use std::cmp::Reverse;

use super::{Fact, Question, Source, Topic};

/// Word stems that suggest each topic.
const TOPIC_KEYWORDS: [(Topic, &[&str]); 7] = [
    (
        Topic::Broken,
        &[
            "broken",
            "crash",
            "down",
            "error",
            "fail",
            "not work",
            "restart",
            "stuck",
            "unhealthy",
            "wrong",
        ],
    ),
    (Topic::Changed, &["change", "deploy", "did ", "new", "release", "roll", "since", "yesterday"]),
    (
        Topic::Slow,
        &[
            "cpu",
            "hang",
            "latency",
            "load",
            "memory",
            "oom",
            "performance",
            "scale",
            "slow",
            "timeout",
        ],
    ),
    (
        Topic::Exposed,
        &[
            "access", "attack", "expos", "firewall", "internet", "open", "port", "public", "reach",
            "secure",
        ],
    ),
    (Topic::Connected, &["connect", "depend", "talk", "topolog", "used by", "uses"]),
    (Topic::Unused, &["clean", "idle", "leftover", "orphan", "remove", "unused", "waste"]),
    (Topic::Cost, &["bill", "budget", "cheap", "cost", "expens", "money", "save", "spend"]),
];

/// The topics that a question mentions; defaults to `Broken` and `Changed`.
pub(super) fn topics(question: &Question) -> Vec<Topic> {
    let text = question.text.to_lowercase();
    let asks = |words: &[&str]| words.iter().any(|word| text.contains(word));
    let found: Vec<Topic> =
        TOPIC_KEYWORDS.iter().filter(|(_, words)| asks(words)).map(|(topic, _)| *topic).collect();
    if found.is_empty() { vec![Topic::Broken, Topic::Changed] } else { found }
}

/// Sorts and deduplicates facts: objects named in the question first, then by topic and severity.
pub(super) fn sort(facts: &mut Vec<Fact>, question: &Question) {
    let topics = topics(question);
    let text = question.text.to_lowercase();
    facts.sort_by_cached_key(|fact| {
        let of_topic = topics.contains(&fact.topic);
        (
            fact.topic != Topic::Index,
            !is_named(fact, &text),
            !of_topic && fact.weight < 5,
            9 - fact.weight.min(9),
            fact.topic,
            // The lines of commits and receipts begin with their time: newest first.
            Reverse((fact.source == Source::Changes).then(|| fact.line.clone())),
            fact.id.clone(),
        )
    });
    facts.dedup_by(|a, b| a.id == b.id);
}

/// Whether a fact is a finding, or has to do with the question. Most objects have the topic `Slow`.
pub(super) fn is_relevant(fact: &Fact, question: &Question) -> bool {
    fact.weight > 1
        || fact.topic == Topic::Index
        || is_named(fact, &question.text.to_lowercase())
        || (fact.topic != Topic::Slow && topics(question).contains(&fact.topic))
}

fn is_named(fact: &Fact, lowercase_question: &str) -> bool {
    let name = fact.id.rsplit('/').next().unwrap_or_default();
    fact.is_asked_for || (name.len() > 2 && has_word(lowercase_question, &name.to_lowercase()))
}

pub(super) fn has_word(text: &str, word: &str) -> bool {
    text.split(|c: char| !c.is_alphanumeric() && c != '-' && c != '.')
        .any(|one| one.trim_end_matches('.') == word)
}
