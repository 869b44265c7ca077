//! Random applies of a set, prunes, undos, restores and edits by hand agree with a simple model.
//! `COUNTERSIGN_TEST_SEEDS` runs that many sequences.

use std::collections::BTreeMap;

use serde_json::json;

use super::{apply, approve, differences, drift, edit, manifests, plan, restore, ship};
use crate::cli::kube_project::KubeProject;

type Data = BTreeMap<&'static str, String>;
type Maps = BTreeMap<&'static str, Data>;

const NAMES: [&str; 3] = ["a", "b", "c"];
/// Plans always set `x` and `y`, and sometimes `z`. Only people set `w`.
const KEYS: [&str; 4] = ["w", "x", "y", "z"];
const STEPS: usize = 21;

#[derive(Clone, Default)]
struct Model {
    live: Maps,
    approved: Maps,
}

impl Model {
    fn apply(&mut self, set: Maps) {
        let by_hand = |name| self.live.get(name).and_then(|data| data.get("w")).cloned();
        let live = set.clone().into_iter().map(|(name, mut data)| {
            data.extend(by_hand(name).map(|value| ("w", value)));
            (name, data)
        });
        (self.live, self.approved) = (live.collect(), set);
    }

    /// The state after undoing a plan, or the exit code that refuses it.
    fn undo(&self, (before, after): &(Maps, Maps)) -> Result<Self, i32> {
        let mut next = self.clone();
        for name in NAMES {
            match (before.get(name), after.get(name), self.live.get(name)) {
                (before, after, _) if before == after => {}
                (None, after, live) if live.is_none() || self.approved.get(name) == after => {
                    next.live.remove(name);
                    next.approved.remove(name);
                }
                (Some(before), None, None) => {
                    let mut data = before.clone();
                    data.remove("w");
                    next.live.insert(name, data.clone());
                    next.approved.insert(name, data);
                }
                (Some(before), Some(after), Some(live)) => {
                    for key in KEYS {
                        let [before, after, live] = [before, after, live].map(|one| one.get(key));
                        if before == after || live == before {
                            continue;
                        }
                        if live != after {
                            return Err(13);
                        }
                        for side in [&mut next.live, &mut next.approved] {
                            let data = side.get_mut(name).unwrap();
                            data.remove(key);
                            data.extend(before.map(|value| (key, value.clone())));
                        }
                    }
                }
                _ => return Err(13),
            }
        }
        if (&next.live, &next.approved) == (&self.live, &self.approved) {
            Err(16)
        } else {
            Ok(next)
        }
    }

    fn drift(&self) -> Vec<String> {
        let of_map = |(name, approved): (&&str, &Data)| match self.live.get(name) {
            None => vec![format!("{name} missing")],
            Some(live) => {
                let changed = KEYS.iter().filter(|key| live.get(*key) != approved.get(*key));
                changed.map(|key| format!("{name} .data.{key}")).collect()
            }
        };
        self.approved.iter().flat_map(of_map).collect()
    }
}

/// Returns what was done.
fn run(seed: u64) -> Vec<String> {
    let mut state = seed;
    let mut below = |limit: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(state >> 33).unwrap() % limit
    };
    let project = KubeProject::new();
    let (shop, mut model, mut story) = (&project.shop, Model::default(), Vec::new());
    let mut plans: Vec<(String, (Maps, Maps))> = Vec::new();
    let mut copy = project.map("copy", &json!({"x": "mine"}));
    copy["metadata"]["labels"] = json!({"countersign/set": "shop"});
    project.theirs(&copy);
    // The first step applies. Each further ten draw every kind of step, in random order.
    let mut kinds = vec![9];
    for step in 0..STEPS {
        if kinds.is_empty() {
            kinds.extend(0..10);
        }
        let (id, kind, before) =
            (format!("step-{step}"), kinds.remove(below(kinds.len())), model.live.clone());
        let by_hand =
            before.keys().nth(below(before.len().max(1))).filter(|_| matches!(kind, 3..=5));
        let name = by_hand.copied().unwrap_or(NAMES[below(3)]);
        let object = project.map(name, &json!({}));
        let done = match kind {
            0..=2 if !plans.is_empty() => {
                let (undone, sides) = &plans[plans.len() - 1 - below(plans.len().min(3))];
                let (undone, expected) = (format!("plans/{undone}"), model.undo(sides));
                let code = expected.as_ref().err().copied().unwrap_or_default();
                println!("seed {seed}, {id}: undo {undone}");
                plan(shop, &id, &["--undo", &undone]).exits(code);
                if let Ok(next) = expected {
                    approve(shop, &id);
                    apply(shop, &id, &[]).exits(0);
                    model = next;
                    plans.push((id.clone(), (before, model.live.clone())));
                }
                format!("undo {code}")
            }
            3 | 4 if model.live.contains_key(name) => {
                let (key, value) = (KEYS[below(3)], format!("hand-{step}"));
                edit(&project, "kubectl-edit", &object, &json!({"data": {key: value}}));
                model.live.get_mut(name).unwrap().insert(key, value);
                "edit".to_owned()
            }
            5 if model.live.contains_key(name) => {
                project.gone(&object);
                model.live.remove(name);
                "delete".to_owned()
            }
            6 if !model.drift().is_empty() => {
                restore(shop);
                model.live = model.approved.clone();
                "restore".to_owned()
            }
            _ => {
                let mut set = model.approved.clone();
                let is_pruned = below(3) == 0 && set.remove(NAMES[below(3)]).is_some();
                let data = set
                    .entry(name)
                    .or_insert_with(|| ["x", "y"].map(|key| (key, id.clone())).into());
                data.remove("z");
                data.insert(KEYS[1 + below(3)], id.clone());
                let maps: Vec<_> =
                    set.iter().map(|(name, data)| project.map(name, &json!(data))).collect();
                let options = ["--set", "shop", "--allow-large-prune", "--force-conflicts"];
                ship(shop, &id, &[&manifests(shop, &maps)[..], &options].concat());
                model.apply(set);
                plans.push((id.clone(), (before, model.live.clone())));
                if is_pruned { "prune" } else { "apply" }.to_owned()
            }
        };
        println!("seed {seed}, {id}: {done}: {:?}", model.live);
        story.push(done);
        for name in NAMES {
            assert_eq!(project.data(name), json!(model.live.get(name)), "{name}");
        }
        let expected = model.drift();
        assert_eq!(differences(&drift(shop, if expected.is_empty() { 0 } else { 2 })), expected);
    }
    assert_eq!(project.data("copy"), copy["data"]);
    story
}

#[test]
fn random_sequences_agree_with_the_model() {
    let seeds = std::env::var("COUNTERSIGN_TEST_SEEDS").map_or(2, |text| text.parse().unwrap());
    let story: Vec<String> = (1..=seeds).flat_map(run).collect();
    for kind in ["apply", "prune", "edit", "delete", "restore", "undo 0", "undo 13"] {
        assert!(story.iter().any(|done| done == kind), "no {kind} in {story:?}");
    }
}
