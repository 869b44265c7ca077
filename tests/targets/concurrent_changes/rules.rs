//! Schemas, admission policies, quotas or permissions change between plan and apply.

use serde_json::{Value, json};

use super::{PlannedProject, Policy};
use crate::cli::kube_project::{KubeProject, applies};
use crate::support::cluster::client::{APPLY, path};
use crate::support::cluster::random;
use crate::support::crash::run_parallel_with;
use crate::support::proxy::{Fault, Rule, writes};

/// A plan that creates the ConfigMap `web`, approved.
fn creates() -> PlannedProject {
    let project = KubeProject::new();
    project.approved(&json!([applies(&project.map("web", &json!({"a": "2"})))]));
    PlannedProject(project)
}

impl PlannedProject {
    #[track_caller]
    fn creation_refuses(&self, code: i32, says: &[&str]) {
        self.refuses(code, says);
        assert_eq!(self.data("web"), Value::Null);
    }
}

/// A kind of the test's own, whose objects have the field `size`.
struct Kind {
    group: String,
}

impl Kind {
    fn new(project: &KubeProject<'_>) -> Self {
        let kind = Self { group: format!("t{}.example.invalid", random()) };
        kind.defined(project, &json!({"type": "integer"}));
        let verbs = json!(["get", "list", "create", "patch", "delete"]);
        project.cluster.grant(
            &project.user,
            Some(project.name()),
            &json!([{"apiGroups": [kind.group], "resources": ["widgets"], "verbs": verbs}]),
        );
        let all = project.namespace.path_of(&format!("{}/v1", kind.group), "widgets");
        project.user.client().wait_for(&all, "a right", |answer| answer["items"].is_array());
        kind
    }

    /// Defines it so, and waits until that is in force.
    fn defined(&self, project: &KubeProject<'_>, size: &Value) {
        let definition = json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("widgets.{}", self.group)},
            "spec": {
                "group": self.group, "scope": "Namespaced",
                "names": {"kind": "Widget", "plural": "widgets"},
                "versions": [{
                    "name": "v1", "served": true, "storage": true,
                    "schema": {"openAPIV3Schema": {"type": "object", "properties": {
                        "spec": {"type": "object", "properties": {
                            "name": {"type": "string"}, "size": size,
                        }},
                    }}},
                }],
            },
        });
        let admin = project.admin();
        admin.apply(&definition);
        admin.wait_for(&path(&definition), "served", |found| {
            let conditions = found["status"]["conditions"].as_array();
            conditions.into_iter().flatten().any(|condition| {
                condition["type"] == "Established" && condition["status"] == "True"
            })
        });
    }

    fn widget(&self, project: &KubeProject<'_>, spec: &Value) -> Value {
        project.object(&format!("{}/v1", self.group), "Widget", "one", &json!({"spec": spec}))
    }
}

#[test]
fn a_kind_that_now_has_another_default_gives_another_result() {
    let project = PlannedProject(KubeProject::new());
    let kind = Kind::new(&project);
    let widget = kind.widget(&project, &json!({"name": "a"}));
    // Its first object shows that it is served.
    let mut first = widget.clone();
    first["metadata"]["name"] = json!("first");
    project.ours_once_served(&first);
    project.approved(&json!([applies(&widget)]));
    kind.defined(&project, &json!({"type": "integer", "default": 7}));
    project.until_dry(&widget, |_, answer| answer["spec"]["size"] == 7);
    project.refuses(13, &["/spec/size would become 7, but was to be absent when planned"]);
}

#[test]
fn a_stricter_schema_refuses_the_planned_object() {
    let project = PlannedProject(KubeProject::new());
    let kind = Kind::new(&project);
    let widget = kind.widget(&project, &json!({"size": 3}));
    project.ours_once_served(&widget);
    let next = kind.widget(&project, &json!({"size": 30}));
    project.approved(&json!([applies(&next)]));
    kind.defined(&project, &json!({"type": "integer", "maximum": 10}));
    project.until_dry(&next, |status, _| status == 422);
    project.refuses(13, &["[plan_stale]", "should be less than or equal to 10"]);
}

#[test]
fn a_kind_that_changes_right_before_the_write_is_seen_in_its_answer() {
    let adds = json!({"type": "integer", "default": 7});
    let takes_less = json!({"type": "integer", "maximum": 10});
    let cases = [
        (json!({"name": "a"}), adds, 21, "the result differs from the plan at /spec/size"),
        (json!({"size": 30}), takes_less, 20, "should be less than or equal to 10"),
    ];
    run_parallel_with(cases.len(), cases, |(spec, size, code, says)| {
        let project = PlannedProject(KubeProject::new());
        let kind = Kind::new(&project);
        let widget = kind.widget(&project, &spec);
        let mut first = widget.clone();
        first["metadata"]["name"] = json!("first");
        project.ours_once_served(&first);
        project.approved(&json!([applies(&widget)]));
        let proxy = project.cluster.proxy();
        project.through(&proxy);
        proxy.add(Rule::each(Fault::Gate).filter(writes).times(1));
        let applying = project.applying(&[]);
        proxy.wait_until_held(1);
        kind.defined(&project, &size);
        project.until_dry(&widget, |status, answer| status == 422 || answer["spec"]["size"] == 7);
        proxy.forward_held();
        applying.ended().exits(code).says(&[says]);
        assert_eq!(project.admin().get(&path(&widget)).0, if code == 20 { 404 } else { 200 });
        assert_eq!(project.receipts().len(), 1);
    });
}

#[test]
fn a_mutating_policy_that_was_added_gives_another_result() {
    let project = creates();
    project.policy(Policy::Adds);
    project.creation_refuses(
        13,
        &["ConfigMap", "/data/added would become \"by-policy\", but was to be absent when planned"],
    );
}

#[test]
fn a_validating_policy_that_was_added_refuses_what_was_planned() {
    let project = creates();
    project.policy(Policy::Denies);
    project.creation_refuses(13, &["cannot be changed any more as planned: denied: ", "not today"]);
}

#[test]
fn a_quota_that_was_added_refuses_what_was_planned() {
    let project = creates();
    project.quota();
    project.creation_refuses(
        13,
        &[
            "cannot be changed any more as planned: denied: ",
            "exceeded quota: few",
            "the approvals still hold",
        ],
    );

    project
        .admin()
        .delete(&format!("{}/few", project.namespace.path("resourcequotas")), &json!({}));
    project.until_dry(&project.map("probe", &json!({"a": "1"})), |status, _| status < 300);
    project.apply().exits(0);
}

#[test]
fn a_right_that_was_taken_away_is_named() {
    let project = creates();
    project.ungranted();
    project.creation_refuses(1, &["may not get configmaps", "patch configmaps"]);
}

impl PlannedProject {
    /// As [`KubeProject::ours`], once the kind is served.
    fn ours_once_served(&self, object: &Value) {
        self.until(
            || {
                self.admin().patch(
                    &format!("{}?fieldManager=countersign", path(object)),
                    APPLY,
                    object,
                )
            },
            |status, _| status == 200 || status == 201,
        );
    }
}
