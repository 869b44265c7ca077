//! An author makes one change to a random document, and shows it as a snippet in a random way.
//! Whatever the snippet leaves out, no reading keeps or removes it without saying so. If the author
//! shows the old version first, nothing that only the old one has is kept without a question.

use std::cell::Cell;
use std::collections::BTreeMap;

use countersign_manifest::emit;
use countersign_snippets::Wording;
use countersign_snippets::edit::{EditError, Fit, Reading, yaml};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use serde_json::{Map, Value, json};

use super::{rivals, unasked};

const SEED: [u8; 32] = [52; 32];
const CASES: u32 = 200;

/// A value whose line is written as a mark. It is long enough to get a line of its own in HCL.
const ELIDED: &str = "this-value-is-left-out-of-the-snippet";

/// The texts around a snippet. They may not change what any reading does.
const PROSE: [&str; 3] = [
    "",
    "Add this as well. The others stay.",
    "Remove k1, k2 and k3. Replace the whole file with:",
];

/// Turns random bytes into decisions.
struct Dice {
    rolls: std::vec::IntoIter<u8>,
    serial: usize,
}

impl Dice {
    fn below(&mut self, bound: usize) -> usize {
        usize::from(self.rolls.next().unwrap_or_default()) % bound
    }

    /// Each key and value occurs once, so that it can be followed through an edit.
    fn unique(&mut self, prefix: &str) -> String {
        self.serial += 1;
        format!("{prefix}{}", self.serial)
    }

    fn map(&mut self, depth: usize) -> Value {
        let count = 2 + self.below(3);
        Value::Object((0..count).map(|_| (self.unique("k"), self.value(depth))).collect())
    }

    fn value(&mut self, depth: usize) -> Value {
        let count = 1 + self.below(3);
        match if depth == 0 { 0 } else { self.below(6) } {
            0 | 1 => self.unique("v").into(),
            2 | 3 => self.map(depth - 1),
            4 => (0..count).map(|_| self.unique("v")).collect(),
            _ => {
                let key = ["name", "id"][self.below(2)];
                (0..count)
                    .map(|_| json!({key: self.unique("v"), "set": self.unique("v")}))
                    .collect()
            }
        }
    }

    /// Leaves out members and items at any depth. One of each map or list stays if `keeps_one`.
    fn shorten(&mut self, value: &mut Value, keeps_one: bool) {
        let children: Vec<&mut Value> = match value {
            // An item keeps what tells it from the others.
            Value::Object(members) => {
                let others = members.iter_mut().filter(|(key, _)| *key != "name" && *key != "id");
                others.map(|(_, one)| one).collect()
            }
            Value::Array(items) => items.iter_mut().collect(),
            _ => return,
        };
        let spared = keeps_one.then(|| self.below(children.len().max(1)));
        for (index, child) in children.into_iter().enumerate() {
            if spared != Some(index) && self.below(4) == 1 {
                *child = ELIDED.into();
            } else {
                self.shorten(child, keeps_one);
            }
        }
    }

    /// A further item like those of a list.
    fn item_like(&mut self, item: &Value) -> Value {
        match item.as_object() {
            Some(members) => members.keys().map(|key| (key.clone(), self.unique("v"))).collect(),
            None => self.unique("v").into(),
        }
    }
}

/// A change, and how its author shows it.
#[derive(Debug)]
struct Case {
    before: Value,
    after: Value,
    /// The keys that lead to the map or list that changes.
    path: Vec<String>,
    snippet: Value,
    /// Whether the snippet has that map or list as it is to be.
    shows_it_whole: bool,
}

fn make_case(dice: &mut Dice) -> Case {
    let before = dice.map(3);
    let (mut after, mut path) = (before.clone(), Vec::new());
    let mut place = &mut after;
    while let Some(members) = place.as_object() {
        let inner: Vec<String> = members
            .iter()
            .filter(|(_, one)| !one.is_string())
            .map(|(key, _)| key.clone())
            .collect();
        if inner.is_empty() || (!path.is_empty() && dice.below(3) == 0) {
            break;
        }
        path.push(inner[dice.below(inner.len())].clone());
        place = &mut place[path.last().unwrap()];
    }
    let new_part = change(place, dice);
    let shows_it_whole = new_part.is_none() || dice.below(2) == 0;
    let mut snippet = if shows_it_whole { place.clone() } else { new_part.unwrap() };
    // Around it are the keys that lead to it, with or without their other members.
    for depth in (0..path.len()).rev() {
        let parent = path[..depth].iter().fold(&after, |value, key| &value[key]);
        let mut members = parent.as_object().unwrap().clone();
        let style = dice.below(3);
        members.retain(|_, _| style == 0 || (style == 1 && dice.below(2) == 0));
        members.insert(path[depth].clone(), snippet);
        snippet = Value::Object(members);
    }
    Case { before, after, path, snippet, shows_it_whole }
}

/// Adds, removes or replaces a member or an item. Returns what shows an addition alone.
fn change(place: &mut Value, dice: &mut Dice) -> Option<Value> {
    let (removes, adds) = [(true, false), (false, true), (true, true)][dice.below(3)];
    let new_part = match place {
        Value::Object(members) => {
            if removes {
                members.remove(&members.keys().nth(dice.below(members.len())).unwrap().clone());
            }
            let new = Map::from_iter([(dice.unique("k"), dice.unique("v").into())]);
            members.extend(new.clone().into_iter().filter(|_| adds));
            Value::Object(new)
        }
        Value::Array(items) => {
            let new = dice.item_like(&items[0]);
            if removes {
                items.remove(dice.below(items.len()));
            }
            items.extend((adds || items.is_empty()).then(|| new.clone()));
            json!([new])
        }
        _ => unreachable!(),
    };
    (!removes).then_some(new_part)
}

/// Each value with its path, in the notation of readings.
fn leaves(value: &Value, path: &str) -> BTreeMap<String, String> {
    match value {
        Value::Object(members) => {
            let inner = |key: &String| format!("{path}.{key}").trim_start_matches('.').to_owned();
            members.iter().flat_map(|(key, one)| leaves(one, &inner(key))).collect()
        }
        Value::Array(items) => {
            let label = |at: usize, item: &Value| {
                item["name"].as_str().map_or(at.to_string(), str::to_owned)
            };
            let items = items.iter().enumerate();
            items
                .flat_map(|(at, item)| leaves(item, &format!("{path}[{}]", label(at, item))))
                .collect()
        }
        _ => BTreeMap::from([(value.as_str().unwrap().to_owned(), path.to_owned())]),
    }
}

/// A format, with the way to write and read a document.
struct Syntax {
    write: fn(&Value) -> String,
    parse: fn(&str) -> Value,
    read: fn(&str, &str, &Wording) -> Result<Fit, EditError>,
}

fn check(case: &Case, syntax: &Syntax) {
    let (file, snippet) = ((syntax.write)(&case.before), (syntax.write)(&case.snippet));
    let (old, shown) = (leaves(&case.before, ""), leaves(&case.snippet, ""));
    let fits = PROSE.map(|prose| (syntax.read)(&file, &snippet, &Wording::new(prose, "")).unwrap());
    let context = format!("\n{file}\nwith\n{snippet}\n{:#?}", fits[0].readings);

    for reading in fits.iter().flat_map(|fit| &fit.readings) {
        let result = leaves(&(syntax.parse)(&reading.text), "");
        assert!(
            shown.keys().all(|value| result.contains_key(value)),
            "lost what it shows{context}"
        );
        assert!(
            result.keys().all(|one| old.contains_key(one) || shown.contains_key(one)),
            "{context}"
        );
        for (value, path) in old.iter().filter(|(value, _)| !shown.contains_key(*value)) {
            let gone = [reading.removed.as_slice(), &reading.changed].concat();
            let said = if result.contains_key(value) { &reading.kept } else { &gone };
            let is_within = |outer: &String| {
                path.strip_prefix(outer)
                    .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
            };
            assert!(said.iter().any(is_within), "{} is silent about {path}{context}", reading.name);
        }
    }

    // Words can bring up a question. They never change what is planned without one.
    let planned = fits.each_ref().map(|fit| unasked(&fit.readings, &file).map(|one| &one.text));
    assert!(planned.iter().flatten().all(|text| Some(*text) == planned[0]), "{context}");

    let is_meant = |reading: &Reading| (syntax.parse)(&reading.text) == case.after;
    if !case.path.is_empty() {
        assert!(fits[0].readings.iter().any(is_meant), "what is meant is not offered{context}");
    }
    // A map or list that repeats something of the old one, and is all that is to be, is never misread.
    let place = case.path.iter().fold(&case.snippet, |value, key| &value[key]);
    let repeats = leaves(place, "").keys().any(|value| old.contains_key(value));
    if case.shows_it_whole && repeats && !case.path.is_empty() {
        assert!(unasked(&fits[0].readings, &file).is_none_or(is_meant), "misread{context}");
    }
}

/// Shows both versions of a document with marks anywhere. Returns whether the new one lacks something.
fn check_versions(case: &Case, dice: &mut Dice, syntax: &Syntax) -> bool {
    let (mut old, mut new) = (case.before.clone(), case.after.clone());
    old.as_object_mut().unwrap().values_mut().for_each(|member| dice.shorten(member, false));
    // A key with nothing but a mark says that its value stays.
    dice.shorten(&mut new, true);
    let write = |value: &Value| -> String {
        let line = |line: &str| match line.contains(ELIDED) {
            true => format!("{}# ...\n", " ".repeat(line.len() - line.trim_start().len())),
            false => format!("{line}\n"),
        };
        (syntax.write)(value).lines().map(line).collect()
    };
    let (file, old_block, new_block) = ((syntax.write)(&case.before), write(&old), write(&new));
    let context = format!("\n{file}\nwith\n{old_block}\nand then\n{new_block}");

    let mut wording = Wording::default();
    let old_fit = (syntax.read)(&file, &old_block, &wording).expect(&context);
    wording.shown_earlier.extend(old_fit.shown_unchanged(&file).iter().cloned());
    assert!(!wording.shown_earlier.is_empty(), "the old version is not recognized{context}");
    let fit = (syntax.read)(&file, &new_block, &wording).expect(&context);

    let in_new = leaves(&new, "");
    let mut lacking = leaves(&old, "");
    lacking.retain(|value, _| value != ELIDED && !in_new.contains_key(value));
    let removes_it = |reading: &Reading| {
        !leaves(&(syntax.parse)(&reading.text), "").keys().any(|value| lacking.contains_key(value))
    };
    assert!(unasked(&fit.readings, &file).is_none_or(removes_it), "kept unasked{context}");
    assert!(rivals(&fit.readings).into_iter().any(removes_it), "removal not offered{context}");
    !lacking.is_empty()
}

fn run(syntax: &Syntax) {
    let pairs_that_lack = Cell::new(0);
    let config = Config {
        cases: CASES,
        max_shrink_iters: 100,
        failure_persistence: None,
        ..Config::default()
    };
    let mut runner =
        TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &SEED));
    let rolls = prop::collection::vec(any::<u8>(), 200);
    let outcome = runner.run(&rolls, |rolls| {
        let mut dice = Dice { rolls: rolls.into_iter(), serial: 0 };
        let case = make_case(&mut dice);
        check(&case, syntax);
        let lacks = check_versions(&case, &mut dice, syntax);
        pairs_that_lack.set(pairs_that_lack.get() + u32::from(lacks));
        Ok(())
    });
    outcome.unwrap();
    assert!(pairs_that_lack.get() > CASES / 2);
}

#[test]
fn no_yaml_snippet_keeps_or_removes_anything_silently() {
    run(&Syntax {
        write: emit::document,
        parse: |text| yaml::parse(text).unwrap().pop().unwrap(),
        read: |file, snippet, wording| yaml::read("values.yaml", file, snippet, wording),
    });
}

#[cfg(feature = "opentofu")]
#[test]
fn no_hcl_snippet_keeps_or_removes_anything_silently() {
    use countersign_snippets::edit::hcl;
    use hcl_edit::expr::Expression;

    fn write(value: &Value) -> String {
        let member = |(key, one): (&String, &Value)| {
            // One line or several: both layouts occur.
            let is_short = one.to_string().len() < 24;
            let text = if is_short { one.to_string() } else { format!("{one:#}") };
            [key, " = ", &text, "\n"].concat()
        };
        value.as_object().unwrap().iter().map(member).collect()
    }
    fn to_value(expression: &Expression) -> Value {
        if let Some(members) = expression.as_object() {
            let key = |key: &hcl_edit::expr::ObjectKey| {
                key.as_expr().unwrap().as_str().unwrap().to_owned()
            };
            return members.iter().map(|(name, one)| (key(name), to_value(one.expr()))).collect();
        }
        match expression.as_array() {
            Some(items) => items.iter().map(to_value).collect(),
            None => expression.as_str().unwrap().into(),
        }
    }
    run(&Syntax {
        write,
        parse: |text| {
            let body: hcl_edit::structure::Body = text.parse().unwrap();
            body.attributes().map(|one| (one.key.as_str(), to_value(&one.value))).collect()
        },
        read: hcl::read,
    });
}
