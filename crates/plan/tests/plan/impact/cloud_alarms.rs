//! The properties of alarms, tried on the root modules of `fixtures/risk` and on the same changes in
//! stacks. No provider runs here, so a resource has only the attributes that its code sets.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_manifest::document::effect::{Certainty, Class, Flag};
use countersign_risk::objects::assessment::Assessment;
use countersign_risk::objects::class::rule_context::Findings;
use countersign_risk::rules::cloud::{self, NetEffect};
use countersign_risk::rules::{RuleSet, Subject};
use hcl_edit::expr::Expression;
use hcl_edit::structure::Body;
use serde_json::{Value, json};

use super::super::stack::harness::{Trial, in_stacks};
use super::harness::Table;

/// A type and a name.
type Address = (String, String);
type Resources = BTreeMap<Address, Value>;

/// A reference stands for its value.
fn to_value(expression: &Expression) -> Value {
    if let Some(items) = expression.as_array() {
        items.iter().map(to_value).collect()
    } else if let Some(members) = expression.as_object() {
        let entries = members.iter().map(|(key, member)| {
            let name = key.as_ident().map(|name| name.as_str()).or_else(|| key.as_expr()?.as_str());
            (name.unwrap(), to_value(member.expr()))
        });
        entries.collect()
    } else if let Some(call) = expression.as_func_call()
        && call.name.name.as_str() == "jsonencode"
    {
        to_value(call.args.iter().next().unwrap()).to_string().into()
    } else {
        let text = expression.to_string();
        serde_json::from_str(&text).unwrap_or_else(|_| text.trim().into())
    }
}

fn attributes(body: &Body) -> Value {
    let mut object: Value = body
        .attributes()
        .map(|attribute| (attribute.key.as_str(), to_value(&attribute.value)))
        .collect();
    for name in body.blocks().map(|block| block.ident.as_str()) {
        object[name] = body.get_blocks(name).map(|block| attributes(&block.body)).collect();
    }
    object
}

fn resources(pair: &toml::Table, side: &str) -> Resources {
    let mut resources = Resources::new();
    let tables = [side, "unchanged"].into_iter().filter_map(|name| pair.get(name));
    for file in tables.flat_map(|table| table.as_table().unwrap().values()) {
        let body: Body = file.as_str().unwrap().parse().unwrap();
        for block in body.get_blocks("resource") {
            let [kind, name] = [0, 1].map(|position| block.labels[position].as_str().to_owned());
            let mut object = attributes(&block.body);
            object["id"] = json!(format!("{kind}.{name}.id"));
            resources.insert((kind, name), object);
        }
    }
    resources
}

/// The resources before and after each change, by its name.
fn fixtures() -> Vec<(String, [Resources; 2])> {
    let mut fixtures = Vec::new();
    for entry in std::fs::read_dir(Path::new(crate::REPOSITORY).join("fixtures/risk")).unwrap() {
        let path = entry.unwrap().path();
        let pair: toml::Table = std::fs::read_to_string(&path).unwrap().parse().unwrap();
        if pair["target"].as_str() == Some("opentofu") {
            let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
            fixtures.push((name, ["before", "after"].map(|side| resources(&pair, side))));
        }
    }
    for (name, row) in in_stacks().as_object().unwrap() {
        let address = (format!("AWS::{}", row[0].as_str().unwrap()), "main".to_owned());
        let property = row[1].as_str().unwrap();
        let sides = [&row[2], &row[3]]
            .map(|value| Resources::from([(address.clone(), json!({property: value}))]));
        fixtures.push((format!("{name} in a stack"), sides));
    }
    assert!(fixtures.len() > 75, "{}", fixtures.len());
    fixtures
}

fn assess(before: &Resources, after: &Resources) -> BTreeMap<Address, Assessment> {
    let mut changes = BTreeMap::new();
    let mut net_effect = NetEffect::default();
    for address in before.keys().chain(after.keys()).collect::<BTreeSet<_>>() {
        let [old, new] = [before, after].map(|side| side.get(address).unwrap_or(&Value::Null));
        if old != new {
            net_effect.add(&address.0, old, new);
            changes.insert(address, Subject::new(&address.0, old, new));
        }
    }
    if changes.keys().any(|(kind, _)| kind.starts_with("AWS::")) {
        return assess_stack([before, after], &changes);
    }
    let mut assessments = BTreeMap::new();
    for (address, subject) in changes {
        let mut findings = Findings::default();
        findings.add_matches(&cloud::evaluate(RuleSet::builtin(), &subject, "", &net_effect));
        let (class, certainty) = findings.worst().unwrap_or((Class::None, Certainty::Certain));
        assessments.insert(address.clone(), findings.into_assessment(class, certainty));
    }
    assessments
}

fn assess_stack(
    sides: [&Resources; 2],
    changes: &BTreeMap<&Address, Subject<'_>>,
) -> BTreeMap<Address, Assessment> {
    let [before, after] = sides.map(|side| -> Value {
        side.iter()
            .map(|((kind, name), properties)| {
                (name, json!({"Type": kind, "Properties": properties}))
            })
            .collect()
    });
    let mut trial = Trial::of(before, after);
    for ((_, name), subject) in changes {
        trial = if subject.deleted {
            trial.says(name, "Remove", "")
        } else {
            trial.says(name, "Modify", "False")
        };
    }
    let plan = trial.plan();
    let addresses = plan
        .document()
        .effect
        .changes
        .iter()
        .map(|change| (change.id.kind.clone(), change.id.name.clone()));
    addresses.zip(plan.assessments().iter().cloned()).collect()
}

/// The same resources as those of another application.
fn renamed(resources: &Resources) -> Resources {
    let rename = |text: &str| text.replace("tf-", "other-").replace(".main.", ".othermain.");
    let all = resources.iter().map(|((kind, name), object)| {
        ((kind.clone(), format!("other{name}")), rename(&object.to_string()).parse().unwrap())
    });
    all.collect()
}

fn tagged(mut resources: Resources) -> Resources {
    for ((kind, _), object) in &mut resources {
        if kind.starts_with("AWS::") {
            object["Tags"] = json!([{"Key": "note", "Value": "a"}]);
        } else {
            object["tags"]["note"] = json!("a");
        }
    }
    resources
}

fn joined(first: &Resources, second: &Resources) -> Resources {
    first.clone().into_iter().chain(second.clone()).collect()
}

#[test]
fn a_tag_raises_no_alarm() {
    let mut table = Table::default();
    for (name, sides) in fixtures() {
        for (address, judged) in sides.iter().flat_map(|side| assess(side, &tagged(side.clone()))) {
            let is_quiet = judged.class < Class::Outage && judged.flags.is_empty();
            table.check(&name, is_quiet, &format!("{address:?}: {judged:?}"));
        }
    }
    table.end();
}

#[test]
fn a_change_and_its_reverse_do_not_gain_the_same_power() {
    let gains = |before: &Resources, after: &Resources| {
        let mut gains = BTreeSet::new();
        for (address, judged) in assess(before, after) {
            let powers = [Flag::Escalation, Flag::Exposure, Flag::GuardRemoved];
            let gained = judged.flags.into_iter().filter(|flag| powers.contains(flag));
            gains.extend(gained.map(|flag| (address.clone(), flag)));
        }
        gains
    };
    let mut table = Table::default();
    let mut gaining = 0;
    for (name, [before, after]) in fixtures() {
        let forward = gains(&before, &after);
        gaining += usize::from(!forward.is_empty());
        let both = &forward & &gains(&after, &before);
        table.check(&name, both.is_empty(), &format!("{both:?}"));
    }
    table.end();
    assert!(gaining >= 15, "{gaining}");
}

#[test]
fn an_unrelated_application_changes_no_assessment() {
    for (name, [before, after]) in fixtures() {
        // It has all that the change gains or loses, and its new tags bring it into the plan.
        for other in [&before, &after].map(renamed) {
            let beside = assess(&joined(&before, &other), &joined(&after, &tagged(other.clone())));
            for (address, alone) in assess(&before, &after) {
                assert_eq!(beside[&address], alone, "{name}");
            }
        }
    }
}

#[test]
fn the_name_of_an_application_changes_no_class_or_flag() {
    let verdicts = |[before, after]: &[Resources; 2]| -> Vec<_> {
        assess(before, after).into_values().map(|judged| (judged.class, judged.flags)).collect()
    };
    for (name, sides) in fixtures() {
        assert_eq!(verdicts(&sides.each_ref().map(renamed)), verdicts(&sides), "{name}");
    }
}

#[test]
fn what_is_removed_with_all_its_users_interrupts_nobody_else() {
    let about_users =
        ["aws.action-removed", "aws.denied", "aws.principal-removed", "aws.traffic-closed"];
    let mut table = Table::default();
    for (name, sides) in fixtures() {
        for removed in sides {
            let other = renamed(&removed);
            for (address, judged) in assess(&joined(&removed, &other), &tagged(other.clone())) {
                let is_alarm = if removed.contains_key(&address) {
                    judged.flags.contains(&Flag::Escalation)
                        || judged
                            .reasons
                            .iter()
                            .any(|reason| about_users.contains(&reason.rule.as_str()))
                } else {
                    judged.class >= Class::Outage
                };
                table.check(&name, !is_alarm, &format!("{address:?}: {judged:?}"));
            }
        }
    }
    table.end();
}
