//! Cluster plans with related objects. They contain no Secret values, and cannot be applied if a
//! read failed.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{
    Because, Class, Preview, PreviewState, TargetIdentity,
};
use countersign_manifest::document::operation::ResourceRef;
use countersign_plan::check::Observed;
use countersign_plan::{MakeError, Plan};
use countersign_risk::objects::observed::{ObservedChange, RelatedObjects, ResourceList};
use serde_json::{Value, json};

/// What a cluster said about one operation.
fn observed(operation: Value, before: Value, after: Value) -> Observed {
    let object = if after.is_null() { &before } else { &after };
    let resource = ResourceRef::from_object(object).unwrap();
    let guard = match before.is_null() {
        true => BTreeMap::new(),
        false => BTreeMap::from([("uid".to_owned(), "u".to_owned())]),
    };
    let (verb, body) = operation.as_object().unwrap().iter().next().unwrap();
    let proposal = json!({
        "project": "shop", "name": "p", "environment": "prod", "target": "main",
        "planner": "planner", "requestedBy": "", "intent": {"request": "", "summary": ""},
        "operations": [{"id": "op-1", "verb": verb, "body": body, "reason": "", "dependsOn": [],
            "replace": "refused", "force": "refused",
            "wait": {"ready": true, "timeoutSeconds": 600}}],
    });
    Observed {
        proposal: serde_json::from_value(proposal).unwrap(),
        target: TargetIdentity::Kubernetes {
            cluster_uid: "c".to_owned(),
            ca_spki: "sha256:0".to_owned(),
            namespaces: BTreeMap::from([("shop".to_owned(), "u-shop".to_owned())]),
        },
        changes: vec![ObservedChange {
            operation: "op-1".parse().unwrap(),
            resource,
            before: before.into(),
            after: after.into(),
            preview: Preview {
                state: PreviewState::Server,
                because: Because::Evaluated,
                by: String::new(),
            },
            unknown: Vec::new(),
            replace_paths: Vec::new(),
            force: Vec::new(),
            warnings: Vec::new(),
            without_effect: Vec::new(),
            guard,
        }],
        content: Content::Objects,
        masking: "0123456789abcdef".to_owned(),
        other_objects: RelatedObjects::default(),
        related: None,
    }
}

fn secret(members: &Value) -> Value {
    let mut object = json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"namespace": "shop", "name": "db"}});
    for (member, value) in members.as_object().unwrap() {
        object[member] = value.clone();
    }
    object
}

fn nothing(
    _: &BTreeSet<ResourceList>,
) -> Result<RelatedObjects, countersign_gate::observe::ObserveError> {
    Ok(RelatedObjects::default())
}

#[test]
fn a_plan_that_would_hold_a_secret_value_is_not_made() {
    let mask = format!("hmac-sha256:{}", "0a".repeat(32));
    let named = json!({"$secret": {"name": "db", "value": mask}});
    let asked = json!({"apply": secret(&json!({"data": {"password": {"$secret": "db"}}}))});
    let before = secret(&json!({"data": {"password": mask}}));
    let make = |before: &Value, after: &Value| {
        Plan::make_with_related(observed(asked.clone(), before.clone(), after.clone()), nothing)
    };
    for after in [
        json!({"data": {"password": mask}}),
        json!({"data": {"password": named, "none": null}, "type": "Opaque"}),
        json!({"data": mask}),
        json!({}),
    ] {
        let plan = make(&before, &secret(&after)).unwrap();
        assert_eq!(plan.document().effect.masking, "0123456789abcdef");
        Plan::open(plan.bytes().to_vec()).unwrap();
    }
    for bare in [
        json!({"data": {"password": "Y2FuYXJ5"}}),
        json!({"data": {"password": "hmac-sha256:Y2FuYXJ5"}}),
        json!({"data": {"password": {"$secret": {"name": "db", "value": "Y2FuYXJ5"}}}}),
        json!({"data": {"password": {"$secret": {"name": "db", "value": mask, "x": "Y2FuYXJ5"}}}}),
        json!({"data": {"password": named, "other": "Y2FuYXJ5"}}),
        json!({"stringData": {"password": "Y2FuYXJ5"}}),
        json!({"data": ["Y2FuYXJ5"]}),
    ] {
        let bare = secret(&bare);
        for (before, after) in [(&before, &bare), (&bare, &before), (&Value::Null, &bare)] {
            let error = make(before, after).unwrap_err();
            let said = format!("{} {error:?}", countersign_core::error_chain::to_line(&error));
            assert!(matches!(error, MakeError::Derive(_)), "{said}");
            assert!(said.contains("a plan holds masks only"), "{said}");
            assert!(!said.contains("Y2FuYXJ5"), "{said}");
        }
    }
}

#[test]
fn related_objects_are_requested_incrementally() {
    let meta = json!({"namespace": "shop", "name": "web"});
    let labels = json!({"app": "web"});
    let web = |image: &str| {
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta,
            "spec": {"replicas": 3, "template": {"metadata": {"labels": labels},
                "spec": {"containers": [{"name": "web", "image": image}]}}}})
    };
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": meta,
        "spec": {"selector": labels}});
    let ingress = json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": meta, "spec": {"defaultBackend": {"service": {"name": "web"}}}});
    let live = [service, ingress];
    let look = |lists: &BTreeSet<ResourceList>, refused: &str| {
        let mut found = RelatedObjects::default();
        for object in &live {
            let id = ResourceRef::from_object(object).unwrap().id();
            let wanted = |list: &&ResourceList| (&list.group, &list.kind) == (&id.group, &id.kind);
            match lists.iter().find(wanted) {
                Some(list) if id.kind == refused => {
                    found.unresolved.insert(format!("list {refused}: forbidden"));
                    found.unread.insert(list.clone());
                }
                Some(_) => {
                    found.objects.insert(id, object.clone());
                }
                None => {}
            }
        }
        Ok::<_, countersign_gate::observe::ObserveError>(found)
    };
    let asked =
        || observed(json!({"apply": web("b@sha256:0")}), web("a@sha256:0"), web("b@sha256:0"));
    let mut steps = 0;
    let plan = Plan::make_with_related(asked(), |lists| {
        steps += 1;
        look(lists, "")
    });
    let plan = plan.unwrap();
    let effect = &plan.document().effect;
    assert_eq!(effect.changes[0].class, Class::Disruptive);
    let reached: Vec<String> = effect.impact.dependents.iter().map(ToString::to_string).collect();
    assert_eq!(reached, ["/Service/shop/web", "networking.k8s.io/Ingress/shop/web"]);
    assert!(effect.complete);
    Plan::open(plan.bytes().to_vec()).unwrap();
    // The Services of the Deployment, then what needs them.
    assert_eq!(steps, 2);
    let plan = Plan::make_with_related(asked(), |lists| look(lists, "Ingress")).unwrap();
    let effect = &plan.document().effect;
    assert_eq!(effect.impact.unresolved, ["list Ingress: forbidden"]);
    assert!(!effect.complete);
    Plan::open(plan.bytes().to_vec()).unwrap();
}
