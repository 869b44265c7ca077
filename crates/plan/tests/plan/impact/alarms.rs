//! An alarm is about a difference, not a state. These properties are tried on every plain manifest of
//! `fixtures/risk`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Class, Flag};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::{Limits, read};
use countersign_risk::objects::assessment::Assessment;
use serde_json::{Value, json};

use super::harness::{Table, Trial, set};

type Objects = BTreeMap<ResourceId, Value>;

/// An application in a namespace of its own. Its references lead nowhere.
const UNRELATED: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: lonely, namespace: elsewhere}
spec:
  selector: {matchLabels: {app: lonely}}
  template:
    metadata: {labels: {app: lonely}}
    spec:
      serviceAccountName: missing
      containers: [{name: main, image: 'lonely:1', envFrom: [{secretRef: {name: missing}}]}]
---
apiVersion: v1
kind: Service
metadata: {name: lonely, namespace: elsewhere}
spec: {selector: {app: nobody}, ports: [{port: 80, targetPort: missing}]}
";

/// All manifests before and after a change, as text.
struct Fixture {
    name: String,
    before: String,
    after: String,
}

fn fixtures() -> Vec<Fixture> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(Path::new(crate::REPOSITORY).join("fixtures/risk")).unwrap() {
        let path = entry.unwrap().path();
        let pair: toml::Table = std::fs::read_to_string(&path).unwrap().parse().unwrap();
        if pair["target"].as_str() != Some("directory") || pair.contains_key("render") {
            continue;
        }
        let side = |name: &str| {
            let tables = [name, "unchanged"].into_iter().filter_map(|name| pair.get(name));
            let files = tables.flat_map(|table| table.as_table().unwrap().values());
            files.map(|text| text.as_str().unwrap()).collect::<Vec<_>>().join("\n---\n")
        };
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        found.push(Fixture { name, before: side("before"), after: side("after") });
    }
    assert!(found.len() > 150, "{}", found.len());
    found
}

fn objects(text: &str) -> Objects {
    let documents = read::documents(text, &Limits::default()).unwrap().into_iter();
    let values = documents.map(|document| document.value);
    values.filter_map(|value| Some((ResourceRef::from_object(&value)?.id(), value))).collect()
}

/// The plan that leads from one state of a directory to another.
fn plan(before: &Objects, after: &Objects) -> Trial {
    let mut trial = Trial { live: before.clone(), ..Trial::empty().tree() };
    for (id, old) in before {
        trial = match after.get(id) {
            None => trial.delete(&id.to_string()),
            Some(new) if new != old => trial.update_to(id, new.clone()),
            Some(_) => trial,
        };
    }
    let created = after.iter().filter(|(id, _)| !before.contains_key(id));
    created.fold(trial, |trial, (_, new)| trial.create(new.clone()))
}

fn assess(before: &Objects, after: &Objects) -> BTreeMap<ResourceId, Assessment> {
    plan(before, after).run().judged
}

/// The class and flags of each change, with the kind of its object.
fn verdicts(before: &str, after: &str) -> Vec<(String, Class, BTreeSet<Flag>)> {
    let judged = assess(&objects(before), &objects(after)).into_iter();
    let mut verdicts: Vec<_> =
        judged.map(|(id, judged)| (id.kind.clone(), judged.class, judged.flags)).collect();
    verdicts.sort();
    verdicts
}

/// The assessment of one edited object among the others.
fn edit(all: &Objects, id: &ResourceId, pointer: &str, value: &Value) -> (Objects, Assessment) {
    let mut edited = all.clone();
    set(edited.get_mut(id).unwrap(), pointer, value.clone());
    let judged = assess(all, &edited).remove(id).unwrap();
    (edited, judged)
}

fn has_pod_template(object: &Value) -> bool {
    object.pointer("/spec/template/spec/containers/0").is_some()
}

#[test]
fn an_annotation_that_nothing_reads_raises_no_alarm() {
    let mut table = Table::default();
    for fixture in fixtures() {
        let all = objects(&fixture.after);
        for (id, object) in &all {
            let (_, judged) =
                edit(&all, id, "/metadata/annotations/example.org~1note", &json!("a"));
            // The flag `system` says where an object is, and not what happens to it.
            let has_flags =
                |judged: &Assessment| judged.flags.iter().any(|flag| *flag != Flag::System);
            let is_quiet = judged.class < Class::Outage && !has_flags(&judged);
            table.check(&fixture.name, is_quiet, &format!("{id}: {judged:?}"));
            // This one restarts the pods, which may well interrupt them.
            if has_pod_template(object) {
                let pointer = "/spec/template/metadata/annotations/example.org~1note";
                let (_, judged) = edit(&all, id, pointer, &json!("a"));
                table.check(&fixture.name, !has_flags(&judged), &format!("{id}: {judged:?}"));
            }
        }
    }
    table.end();
}

#[test]
fn a_change_and_its_reverse_do_not_gain_the_same_power() {
    let gains = |before: &str, after: &str| {
        let mut gains = BTreeSet::new();
        for (id, judged) in assess(&objects(before), &objects(after)) {
            let powers = [Flag::Host, Flag::Escalation, Flag::Privilege];
            if powers.iter().any(|flag| judged.flags.contains(flag)) {
                let flagging =
                    judged.reasons.into_iter().filter(|reason| reason.class == Class::None);
                gains.extend(flagging.map(|reason| (id.clone(), reason.says)));
            }
        }
        gains
    };
    let mut table = Table::default();
    let mut gaining = 0;
    for Fixture { name, before, after } in fixtures() {
        let forward = gains(&before, &after);
        gaining += usize::from(!forward.is_empty());
        let both = &forward & &gains(&after, &before);
        table.check(&name, both.is_empty(), &format!("{both:?}"));
    }
    assert!(gaining >= 3, "{gaining}");
    table.end();
}

#[test]
fn a_pod_that_keeps_some_host_access_is_flagged_only_for_more() {
    let powers = [
        ("/hostNetwork", json!(true)),
        ("/hostNetwork", json!("${HOST_NETWORK}")),
        ("/volumes", json!([{"name": "root", "hostPath": {"path": "/"}}])),
        ("/containers/0/securityContext/privileged", json!(true)),
        ("/containers/0/securityContext/capabilities/add", json!(["SYS_ADMIN"])),
        ("/containers/0/ports", json!([{"containerPort": 53, "hostPort": 53}])),
        ("/securityContext/sysctls", json!([{"name": "kernel.msgmax", "value": "1"}])),
    ];
    let workloads: Objects =
        fixtures().iter().flat_map(|fixture| objects(&fixture.before)).collect();
    let mut table = Table::default();
    for (id, mut workload) in workloads.into_iter().filter(|(_, object)| has_pod_template(object)) {
        set(&mut workload, "/spec/template/spec/hostIPC", json!(true));
        set(&mut workload, "/spec/template/spec/volumes", Value::Null);
        let less = Objects::from([(id.clone(), workload)]);
        for (field, value) in &powers {
            let (more, gained) = edit(&less, &id, &format!("/spec/template/spec{field}"), value);
            table.check(field, gained.flags.contains(&Flag::Host), &format!("{id}: {gained:?}"));
            let lost = &assess(&more, &less)[&id];
            table.check(field, !lost.flags.contains(&Flag::Host), &format!("{id}: {lost:?}"));
        }
    }
    table.end();
}

#[test]
fn an_unrelated_application_changes_no_class_or_flag() {
    for Fixture { name, before, after } in fixtures() {
        let with = |text: &str| format!("{text}\n---{UNRELATED}");
        assert_eq!(verdicts(&with(&before), &with(&after)), verdicts(&before, &after), "{name}");
    }
}

#[test]
fn the_name_of_an_application_changes_no_class_or_flag() {
    let word = |text: &str, old: &str, new: &str| {
        let pieces = text.split_inclusive(|c: char| !c.is_ascii_alphanumeric());
        let rename = |piece: &str| match piece.strip_prefix(old) {
            Some(end) if !end.starts_with(|c: char| c.is_ascii_alphanumeric()) => {
                format!("{new}{end}")
            }
            Some(_) | None => piece.to_owned(),
        };
        pieces.map(rename).collect::<String>()
    };
    let mut renamed = 0;
    for Fixture { name, before, after } in fixtures() {
        let rename = |text: &str| word(&word(text, "shop", "mall"), "web", "front");
        renamed += usize::from(rename(&before) != before);
        assert_eq!(
            verdicts(&rename(&before), &rename(&after)),
            verdicts(&before, &after),
            "{name}"
        );
    }
    assert!(renamed > 100, "{renamed}");
}

#[test]
fn what_is_removed_with_all_its_users_interrupts_nobody_else() {
    let shop =
        std::fs::read_to_string(Path::new(crate::REPOSITORY).join("fixtures/impact/shop.yaml"));
    let shop = Fixture { name: "shop".to_owned(), before: shop.unwrap(), after: String::new() };
    let mut table = Table::default();
    for Fixture { name, before, .. } in fixtures().into_iter().chain([shop]) {
        let all = objects(&format!("{before}\n---{UNRELATED}"));
        let outcome = plan(&all, &objects(UNRELATED)).run();
        let mut dependents = outcome.impact.dependents.iter();
        // A name with `*` stands for objects that the directory does not have.
        let other = dependents.find(|id| all.contains_key(id));
        table.check(&name, other.is_none(), &format!("reaches {other:?}"));
        for (id, judged) in &outcome.judged {
            let is_deleted = |subject: &Value| {
                all.keys()
                    .any(|other| subject["kind"] == *other.kind && subject["name"] == *other.name)
            };
            let serves_only_users = match id.kind.as_str() {
                "ConfigMap" | "Role" | "ClusterRole" => true,
                "RoleBinding" => all[id]["subjects"].as_array().unwrap().iter().all(is_deleted),
                _ => false,
            };
            let blames_user = judged
                .reasons
                .iter()
                .any(|reason| reason.class >= Class::Outage && reason.says.contains(" still "));
            let is_alarm = blames_user || (serves_only_users && judged.class >= Class::Outage);
            table.check(&name, !is_alarm, &format!("{id}: {judged:?}"));
        }
    }
    table.end();
}
