//! Shortens a story for as long as it fails.

use std::collections::BTreeSet;

use crate::story::{Event, Method, Number, Story, Variant};

/// `replay` returns the events that happened, if a story still fails in the same way.
pub(crate) fn shrink(mut story: Story, mut replay: impl FnMut(&Story) -> Option<Story>) -> Story {
    // Each replay takes seconds, so a cut that has mended the story is not tried again.
    let mut needed = Vec::new();
    while let Some(cut) = cuts(&story).into_iter().find(|cut| !needed.contains(cut)) {
        match replay(&cut.apply(&story)) {
            Some(shorter) => story = shorter,
            None => needed.push(cut),
        }
    }
    story
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cut {
    Request(Number),
    Variant(Variant),
    /// An event, and how many equal ones come before it.
    Event(Event, usize),
    /// Uses a merge commit in place of this merge.
    Method(Event),
}

/// Those that save the most come first.
fn cuts(story: &Story) -> Vec<Cut> {
    let requests: BTreeSet<_> = story.events.iter().flat_map(|event| event.requests()).collect();
    let mut cuts: Vec<Cut> = requests.into_iter().map(Cut::Request).collect();
    cuts.extend(story.setup.0.iter().copied().map(Cut::Variant));
    for (index, &event) in story.events.iter().enumerate().rev() {
        // Without its opening, all of a pull request is skipped, which has been tried.
        if !matches!(
            event,
            Event::Open(..) | Event::Stack { .. } | Event::Duplicate { .. } | Event::Revert { .. }
        ) {
            let earlier = story.events[..index].iter().filter(|other| **other == event).count();
            cuts.push(Cut::Event(event, earlier));
        }
    }
    for &event in &story.events {
        if matches!(event, Event::Merge(_, method) if method != Method::MergeCommit) {
            cuts.push(Cut::Method(event));
        }
    }
    cuts
}

impl Cut {
    fn apply(self, story: &Story) -> Story {
        let Story { mut setup, mut events } = story.clone();
        match self {
            Self::Request(number) => events.retain(|event| !event.requests().contains(&number)),
            Self::Variant(variant) => _ = setup.0.remove(&variant),
            Self::Event(event, earlier) => {
                let index = (0..events.len()).filter(|&index| events[index] == event).nth(earlier);
                events.remove(index.unwrap());
            }
            Self::Method(merge) => {
                for event in events.iter_mut().filter(|event| **event == merge) {
                    *event = Event::Merge(merge.requests()[0], Method::MergeCommit);
                }
            }
        }
        Story { setup, events }
    }
}

#[test]
fn only_what_a_failure_needs_is_left() {
    let story = Story::parse(
        "given that prod needs two approvers
        alice opens #1, which changes the script
        five days pass
        alice opens #2, which changes the README
        bob approves #2
        five days pass
        #1 is squashed
        #2 is squashed",
    );
    let shrunk = shrink(story, |story| {
        let is_merged = story.events.iter().any(|event| matches!(event, Event::Merge(2, _)));
        (is_merged && story.events.contains(&Event::Expire)).then(|| story.clone())
    });
    assert_eq!(
        shrunk.to_string(),
        "five days pass\nalice opens #2, which changes the README\n#2 is merged\n"
    );
}
