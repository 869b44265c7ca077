//! Every field of the fixtures, and random values, are edited on their own lines.

use std::path::Path;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use similar::{Algorithm, DiffOp, capture_diff_slices};

use super::*;

/// Every document of the fixtures, and the texts of the tables.
fn manifests() -> Vec<String> {
    fn files(at: &Path, found: &mut Vec<String>) {
        if at.is_dir() {
            let mut entries: Vec<_> = at.read_dir().unwrap().map(|e| e.unwrap().path()).collect();
            entries.sort();
            return entries.iter().for_each(|entry| files(entry, found));
        }
        if at.extension().is_some_and(|end| end == "yaml" || end == "json") {
            let text = std::fs::read_to_string(at).unwrap();
            let documents = read::documents(&text, &Limits::default()).unwrap_or_default();
            found.extend(documents.iter().map(|document| text[document.span.clone()].to_owned()));
        }
    }
    let mut found: Vec<String> =
        [BLOCKS, FOLDED, SCALARS, LISTS, JSON].into_iter().map(str::to_owned).collect();
    for folder in ["shop", "impact", "kubernetes"] {
        files(&Path::new("../../../fixtures").join(folder), &mut found);
    }
    assert!(found.len() > 50, "{}", found.len());
    found
}

/// Pointers of all values within one.
fn places(value: &Value, at: &str, found: &mut Vec<String>) {
    let mut visit = |name: &str, value: &Value| {
        let at = format!("{at}/{}", name.replace('~', "~0").replace('/', "~1"));
        found.push(at.clone());
        places(value, &at, found);
    };
    match value {
        Value::Object(members) => members.iter().for_each(|(name, value)| visit(name, value)),
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(at, value)| visit(&at.to_string(), value));
        }
        _ => {}
    }
}

/// How many lines go and how many come.
fn lines(before: &str, after: &str) -> (usize, usize) {
    let old: Vec<&str> = before.split_inclusive('\n').collect();
    let new: Vec<&str> = after.split_inclusive('\n').collect();
    let changes = capture_diff_slices(Algorithm::Myers, &old, &new);
    let changes = changes.iter().filter(|change| !matches!(change, DiffOp::Equal { .. }));
    changes.fold((0, 0), |(gone, come), change| {
        (gone + change.old_range().len(), come + change.new_range().len())
    })
}

#[test]
fn every_field_changes_on_its_own_line_and_changes_back() {
    for text in manifests() {
        let [document] = documents(&text).try_into().unwrap();
        let mut all = Vec::new();
        places(&document, "", &mut all);
        for at in all {
            let mut changed = document.clone();
            let slot = changed.pointer_mut(&at).unwrap();
            *slot = match &*slot {
                Value::String(text) => match text.split_once(' ') {
                    Some((first, rest)) => json!(format!("{first}x {rest}")),
                    None => json!(format!("x{text}")),
                },
                Value::Number(number) => json!(number.as_f64().unwrap() as u64 + 1),
                Value::Bool(value) => json!(!value),
                Value::Null | Value::Array(_) | Value::Object(_) => continue,
            };
            let after = edited(&text, std::slice::from_ref(&changed));
            assert_eq!(lines(&text, &after), (1, 1), "{at}\n{after}");
            assert_eq!(edited(&after, std::slice::from_ref(&document)), text, "{at}");
        }
    }
}

#[test]
fn a_removal_deletes_only_its_own_lines() {
    for text in manifests() {
        let [document] = documents(&text).try_into().unwrap();
        let mut all = Vec::new();
        places(&document, "", &mut all);
        for at in all {
            let mut changed = document.clone();
            remove(&mut changed, &at);
            if changed == json!({}) {
                continue;
            }
            let after = edited(&text, &[changed]);
            // One line may stay in part: that of a dash, a bracket or the name of what is now empty.
            let (gone, come) = lines(&text, &after);
            assert!(gone > 0 && come <= 1, "{at}\n{after}");
        }
    }
}

/// Values with few names, so that two of them have much in common.
fn value() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        any::<bool>().prop_map(Value::from),
        (0..5).prop_map(Value::from),
        "[ab:#' -]{0,3}".prop_map(Value::from),
        "[ab \n]{0,9}".prop_map(Value::from),
        Just(Value::Null),
    ];
    leaf.prop_recursive(3, 16, 4, |inner| {
        let member = prop::sample::select(vec!["a", "b", "name"]).prop_map(str::to_owned);
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::btree_map(member, inner, 0..4)
                .prop_map(|members| members.into_iter().collect()),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(14), ..ProptestConfig::with_cases(1_500) })]
    #[test]
    fn members_that_stay_keep_their_text_and_their_comments(
        old in prop::collection::btree_map("[a-e]", value(), 1..5),
        new in prop::collection::btree_map("[a-e]", value(), 1..4),
        flip in prop::collection::btree_set("[a-e]", 0..3),
        indent in (1..5_usize, 0..3_usize, 2..5_usize),
        brackets in any::<bool>(),
        ends in any::<bool>(),
    ) {
        // Some members stay, some change, some come and some go.
        let mut wanted = new;
        for (name, value) in &old {
            if !flip.contains(name) {
                wanted.insert(name.clone(), value.clone());
            }
        }
        let indent = emit::Indent { map: indent.0, list: indent.1, item: indent.2, ..Default::default() };
        let member = |name: &str, value: &Value| {
            let text = match value {
                Value::Array(_) | Value::Object(_) if brackets => format!("{name}: {}\n", emit::flow(value)),
                _ => emit::member(name, value, 0, indent),
            };
            format!("# of {name}\n{text}")
        };
        let mut text: String = old.iter().map(|(name, value)| member(name, value)).collect();
        text.push_str("# at the end");
        if ends {
            text.push('\n');
        }
        let after = edited(&text, &[wanted.clone().into_iter().collect()]);
        for (name, value) in &old {
            let stays = wanted.get(name) == Some(value);
            prop_assert!(!stays || after.contains(&member(name, value)), "{name}\n{text}\n{after}");
            let comment = format!("# of {name}\n{name}:");
            prop_assert_eq!(after.contains(&comment), wanted.contains_key(name), "{}\n{}", text, after);
        }
        // What has nothing left is written again.
        let stays = old.keys().any(|name| wanted.contains_key(name));
        prop_assert!(!stays || after.contains("# at the end"), "{text}\n{after}");
    }
}
