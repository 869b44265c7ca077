//! The review of a whole change hides nothing but noise, and keeps untrusted text as text.

use countersign_manifest::document::plan::PlanDocument;
use countersign_project::custody::masked::Masker;
use countersign_review::{ChangeContext, ChangeReview, Detail, Page, Style};
use insta::assert_snapshot;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::hostile::{self, assert_harmless};
use super::plans::{change, directory, drop_pg, page};

/// Fields of a Deployment, each with the noun by which a review counts it if it is noise. Those
/// that are not look as much like noise as they can.
const FIELDS: [(&[&str], Option<&str>); 14] = [
    (&["metadata", "labels", "helm.sh/chart"], Some("version label")),
    (&["metadata", "labels", "app.kubernetes.io/version"], Some("version label")),
    (&["spec", "template", "metadata", "labels", "chart"], Some("version label")),
    (&["spec", "template", "metadata", "annotations", "checksum/a"], Some("checksum annotation")),
    (&["metadata", "labels", "version"], None),
    (&["metadata", "labels", "checksum"], None),
    (&["metadata", "labels", "helm.sh/chart-of"], None),
    (&["metadata", "annotations", "helm.sh/chart"], None),
    (&["metadata", "annotations", "no-checksum"], None),
    (&["spec", "chart"], None),
    (&["spec", "labels", "chart"], None),
    (&["spec", "template", "spec", "image"], None),
    (&["spec", "template", "spec", "nodeSelector", "zone"], None),
    (&["spec", "openAPIV3Schema", "size", "description"], None),
];

fn with_field(object: &mut Value, path: &[&str], value: Value) {
    *path.iter().fold(object, |inner, name| &mut inner[*name]) = value;
}

pub(super) fn update(id: &str, before: Value, after: Value) -> Value {
    change(id, json!(["update"]), "mutating", before, after)
}

pub(super) fn plan(environment: &str, changes: &[Value]) -> PlanDocument {
    let mut plan = directory("edit", changes, &[]);
    plan["proposal"]["environment"] = json!(environment);
    plan["proposal"]["intent"]["summary"] = json!("");
    serde_json::from_value(plan).unwrap()
}

/// The page as `diff` has it.
fn draft<'p>(page: &Page<'p>) -> Page<'p> {
    Page { draft: Some(countersign_review::DraftOf::Target), ..*page }
}

/// The text and the Markdown.
pub(super) fn print(plans: &[PlanDocument], context: ChangeContext<'_>) -> [String; 2] {
    let pages: Vec<Page<'_>> = plans.iter().map(|plan| draft(&page(plan))).collect();
    let review = ChangeReview::new(&pages, context);
    [review.text(Style { width: 200, ..Style::default() }), review.markdown()]
}

pub(super) fn text_of(changes: &[Value]) -> String {
    let [text, _] = print(&[plan("prod", changes)], ChangeContext::default());
    text
}

/// For each of the [`FIELDS`]: 0 if it stays, or else which of two new values it gets. Few values
/// make objects and environments alike, so that their rows are merged.
fn edits() -> impl Strategy<Value = Vec<u8>> {
    prop::collection::vec(prop_oneof![2 => Just(0), 2 => Just(1), 1 => Just(2)], FIELDS.len())
}

proptest! {
    #[test]
    fn every_changed_field_is_printed_or_counted_as_noise(
        environments in prop::collection::vec(prop::collection::vec(edits(), 1..6), 1..4),
    ) {
        let mut plans = Vec::new();
        let mut expected = Vec::new();
        for (number, objects) in environments.iter().enumerate() {
            let mut changes = Vec::new();
            for (object, edits) in objects.iter().enumerate() {
                let (mut before, mut after) = (json!({}), json!({}));
                for (field, ((path, noise), edit)) in FIELDS.iter().zip(edits).enumerate() {
                    let new_value = format!("f00d{field:02}feed{edit}");
                    with_field(&mut before, path, json!(format!("f00d{field:02}feed0")));
                    with_field(&mut after, path, json!(new_value));
                    if *edit > 0 {
                        expected.push((format!("web{object}"), new_value, *noise));
                    }
                }
                changes.push(update(&format!("apps/Deployment/shop/web{object}"), before, after));
            }
            plans.push(plan(&format!("env{number}"), &changes));
        }

        for printed in print(&plans, ChangeContext::default()) {
            for (name, value, noise) in &expected {
                match noise {
                    Some(noun) => prop_assert!(printed.contains(noun) && !printed.contains(value), "{printed}"),
                    None => prop_assert!(printed.contains(value) && printed.contains(name), "{name} {value}\n{printed}"),
                }
            }
        }
        for printed in print(&plans, ChangeContext { detail: Detail::Full, ..ChangeContext::default() }) {
            for (_, value, _) in &expected {
                prop_assert!(printed.contains(value), "{value}\n{printed}");
            }
        }
    }
}

#[test]
fn a_version_label_that_a_selector_reads_is_shown() {
    let labelled =
        |version: &str| json!({"metadata": {"labels": {"app.kubernetes.io/version": version}}});
    let pods = update("apps/Deployment/shop/web", labelled("v-old"), labelled("v-new"));
    assert!(!text_of(std::slice::from_ref(&pods)).contains("v-new"));

    let selecting = |port: u32| json!({"spec": {"port": port, "selector": {"app.kubernetes.io/version": "v-old"}}});
    let service = update("/Service/shop/web", selecting(80), selecting(81));
    assert!(text_of(&[service, pods]).contains("v-old -> v-new"));
}

#[test]
fn defaults_and_empty_fields_are_noise_only_where_they_mean_nothing() {
    let pod = |spec: Value| json!({"spec": {"template": {"spec": spec}}});
    let spelled_out = json!({"dnsPolicy": "ClusterFirst", "tolerations": []});
    let peer = |peer: Value| json!({"spec": {"ingress": [{"from": [peer]}]}});
    assert_snapshot!(text_of(&[
        update("apps/Deployment/shop/same", pod(json!({})), pod(spelled_out)),
        update("apps/Deployment/shop/other", pod(json!({})), pod(json!({"dnsPolicy": "Default"}))),
        update(
            "networking.k8s.io/NetworkPolicy/shop/web",
            peer(json!({"podSelector": {}})),
            peer(json!({"podSelector": {}, "namespaceSelector": {}})),
        ),
        update(
            "helm.toolkit.fluxcd.io/HelmRelease/shop/web",
            json!({"spec": {"values": {}}}),
            json!({"spec": {"values": {"resources": null}}}),
        ),
    ]));
}

#[test]
fn a_rename_hides_names_but_never_an_image_or_an_account() {
    let workload = |name: &str| {
        json!({"metadata": {"name": name, "labels": {"app": name}},
               "spec": {"image": format!("registry.example/{name}"), "serviceAccountName": name}})
    };
    let text = text_of(&[
        change(
            "apps/Deployment/a/shop",
            json!(["delete"]),
            "outage",
            workload("shop"),
            json!(null),
        ),
        change(
            "apps/Deployment/a/store",
            json!(["create"]),
            "additive",
            json!(null),
            workload("store"),
        ),
    ]);
    assert_snapshot!(text);
}

#[test]
fn a_value_that_is_known_only_after_the_apply_is_named() {
    let groups = |groups: Value| json!({"groups": groups});
    let mut instance = update(
        "opentofu/aws_instance//aws_instance.web",
        groups(json!(["a"])),
        groups(json!(["a", null])),
    );
    instance["unknown"] = json!(["/groups/1"]);
    assert!(text_of(&[instance]).contains("Known after apply: groups.1"));
}

#[test]
fn a_new_object_shows_its_body_and_first_what_makes_it_dangerous() {
    let pod = json!({"hostPID": true, "containers": [{"name": "main", "image": "agent:1", "args": vec!["-v"; 10]}]});
    let object =
        json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "spec": {"template": {"spec": pod}}});
    let text = text_of(&[change(
        "apps/DaemonSet/shop/agent",
        json!(["create"]),
        "additive",
        json!(null),
        object,
    )]);
    let places =
        ["+ hostPID  true", "+ args  [-v, -v", "+ image  agent:1"].map(|field| text.find(field));
    assert!(places[0].is_some() && places.is_sorted(), "{text}");
}

#[test]
fn new_properties_of_a_definition_are_counted_and_a_new_constraint_is_shown() {
    let definition = |properties: Value| json!({"spec": {"versions": [{"name": "v1", "schema": {"openAPIV3Schema": {"properties": properties}}}]}});
    let mut properties: Value =
        (0..9).map(|number| (format!("new{number}"), json!({"type": "string"}))).collect();
    properties["size"] = json!({"maximum": 5});
    let id = "apiextensions.k8s.io/CustomResourceDefinition//shelves.example";
    let text = text_of(&[update(id, definition(json!({"size": {}})), definition(properties))]);
    assert!(text.contains("+ versions[v1].size.maximum  5"), "{text}");
    assert!(text.contains("9 schema lines") && !text.contains("new0"), "{text}");
}

#[test]
fn a_built_secret_names_its_keys_and_not_its_digest() {
    let secret = |digest: &str| {
        let metadata = json!({"annotations": {"countersign.invalid/digest": digest}});
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"a": "", "b": ""}})
    };
    let text = text_of(&[update("/Secret/shop/mail", secret("sha256:1"), secret("sha256:2"))]);
    assert!(text.contains("A hidden value changes, among: a, b"), "{text}");
    assert!(!text.contains("countersign.invalid"), "{text}");

    let [before, after] = ["sha256:1", "sha256:2"].map(|digest| {
        let mut large = secret(digest);
        large["data"] = (0..50).map(|number| (format!("key{number}"), "")).collect();
        large
    });
    let text = text_of(&[update("/Secret/shop/mail", before, after)]);
    assert!(text.contains("A hidden value changes") && !text.contains("key1"), "{text}");
}

#[test]
fn one_of_everything_is_one_list() {
    let [text, markdown] = print(&[drop_pg()], ChangeContext::default());
    assert_snapshot!(format!("{text}\n{markdown}"));
}

#[test]
fn a_comment_that_is_too_long_loses_its_least_serious_rows() {
    let settings = |number: usize| {
        let data =
            |value: &str| json!({"data": {"a": format!("{value}-{number}-{}", "x".repeat(200))}});
        update(&format!("/ConfigMap/shop/settings{number}"), data("old"), data("new"))
    };
    let mut changes: Vec<Value> = (0..2_000).map(settings).collect();
    let claim = json!({"spec": {"resources": {"requests": {"storage": "200Gi"}}}});
    changes.push(change(
        "/PersistentVolumeClaim/shop/z",
        json!(["delete"]),
        "data-loss",
        claim,
        json!(null),
    ));
    let [text, markdown] = print(&[plan("prod", &changes)], ChangeContext::default());
    assert!(text.contains("new-1999-"));
    assert!(markdown.len() < 65_536, "{}", markdown.len());
    assert!(
        markdown.contains("removes `storage`: `200Gi`") && markdown.contains("less serious rows")
    );
}

#[test]
fn secrets_stay_masked() {
    let with_password =
        |value: &str| json!({"spec": {"env": [{"name": "DB_PASSWORD", "value": value}]}});
    let changes = [
        update(
            "apps/Deployment/shop/web",
            with_password("CANARYold1abc"),
            with_password("CANARYnew2abc"),
        ),
        change(
            "apps/Deployment/shop/new",
            json!(["create"]),
            "additive",
            json!(null),
            with_password("CANARYnew3abc"),
        ),
    ];
    let masker = Masker::with_secrets([]);
    for detail in [Detail::Folded, Detail::Full] {
        let context = ChangeContext { masker: Some(&masker), detail, ..ChangeContext::default() };
        for printed in print(&[plan("prod", &changes)], context) {
            assert!(printed.contains("DB_PASSWORD") && !printed.contains("CANARY"), "{printed}");
        }
    }
}

fn hostile_review<T>(printer: impl Fn(&ChangeReview<'_>) -> T) -> T {
    let sources = ["a\n[b](https://e.example)".to_owned()];
    let subject = "commit \"@root <b>\u{1b}[2K\"";
    let context = ChangeContext { subject, sources: &sources, ..ChangeContext::default() };
    hostile::with(|page| printer(&ChangeReview::new(&[draft(page)], context)))
}

#[test]
fn a_hostile_plan_on_a_terminal_is_only_text() {
    let text = hostile_review(|review| review.text(Style::default()));
    assert_harmless(&text);
    assert_snapshot!(text);
    // No text of the plan stands where a line of ours begins.
    assert!(!text.lines().any(|line| line.starts_with("sha256") || line.starts_with("Requested")));
}

#[test]
fn a_hostile_plan_in_markdown_stays_in_its_items() {
    let text = hostile_review(|review| review.markdown());
    hostile::assert_stays_in_items(&text);
}

pub(super) fn manifest(id: &str, metadata: Value, spec: Value) -> Value {
    let [_, kind, namespace, name] = id.split('/').collect::<Vec<_>>()[..] else { panic!("{id}") };
    let mut object = json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": spec});
    object["metadata"]["name"] = json!(name);
    object["metadata"]["namespace"] = json!(namespace);
    object
}

pub(super) fn create(id: &str, metadata: Value, spec: Value) -> Value {
    change(id, json!(["create"]), "additive", json!(null), manifest(id, metadata, spec))
}

pub(super) fn delete(id: &str, metadata: Value, spec: Value) -> Value {
    change(id, json!(["delete"]), "mutating", manifest(id, metadata, spec), json!(null))
}

#[test]
fn a_new_object_shows_its_namespaces_and_the_metadata_that_may_have_an_effect() {
    let metadata = json!({
        "labels": {"app.kubernetes.io/name": "ci", "pod-security.kubernetes.io/enforce": "privileged"},
        "annotations": {"eks.amazonaws.com/role-arn": "admin"},
    });
    let plans = [("dev", "ci"), ("prod", "kube-public")].map(|(environment, namespace)| {
        let id = format!("/ServiceAccount/{namespace}/ci");
        plan(environment, &[create(&id, metadata.clone(), json!({}))])
    });
    let [text, _] = print(&plans, ChangeContext::default());
    assert_snapshot!(text);
}

#[test]
fn a_rename_shows_what_the_new_name_also_selects_or_enforces() {
    let level = |level: &str| json!({"labels": {"pod-security.kubernetes.io/enforce": level}});
    let pod = |claim: &str| json!({"volumes": [{"persistentVolumeClaim": {"claimName": claim}}]});
    assert_snapshot!(text_of(&[
        delete("/Namespace//restricted-apps", level("restricted"), json!({})),
        create("/Namespace//privileged-apps", level("privileged"), json!({})),
        delete("/Service/a/web", json!({}), json!({"selector": {"app": "web"}})),
        create("/Service/a/admin", json!({}), json!({"selector": {"app": "admin"}})),
        delete("/Pod/a/scratch-debug", json!({}), pod("scratch")),
        create("/Pod/a/payments-debug", json!({}), pod("payments")),
    ]));
}

#[test]
fn noise_of_any_environment_is_counted_and_a_setting_named_checksum_is_no_noise() {
    let web = |replicas: u32, chart: &str, check: &str| {
        json!({"metadata": {"labels": {"chart": chart}, "annotations": {"checksum-check": check}},
               "spec": {"replicas": replicas}})
    };
    let plans = [("dev", "c1"), ("prod", "c2")].map(|(environment, chart)| {
        let (before, after) = (web(2, "c1", "enforce"), web(3, chart, "disabled"));
        plan(environment, &[update("apps/Deployment/shop/web", before, after)])
    });
    let [text, _] = print(&plans, ChangeContext::default());
    assert_snapshot!(text);
}

#[test]
fn what_sops_writes_anew_is_noise_and_a_new_recipient_is_not() {
    let secret = |version: &str| {
        let age = json!([{"recipient": "age1a", "enc": version}]);
        let sops =
            json!({"mac": version, "lastmodified": version, "age": age, "pgp": [{"fp": version}]});
        json!({"data": {"a": format!("ENC[{version}]")}, "sops": sops})
    };
    let mut edit = update("/Secret/shop/mail", secret("old"), secret("new"));
    edit["flags"] = json!(["irreversible"]);
    assert_snapshot!(text_of(&[edit]));
}

#[test]
fn a_deleted_object_shows_the_annotation_that_may_keep_it() {
    let kept = json!({"annotations": {"helm.sh/resource-policy": "keep"}});
    assert_snapshot!(text_of(&[delete("/PersistentVolumeClaim/shop/data", kept, json!({}))]));
}

#[test]
fn a_new_version_of_a_definition_is_named_without_its_schema() {
    let version = |name: &str| {
        let properties: Value =
            (0..300).map(|number| (format!("field{number}"), json!({"type": "string"}))).collect();
        json!({"name": name, "served": true, "schema": {"openAPIV3Schema": {"properties": properties}}})
    };
    let definition = |versions: Value| json!({"spec": {"versions": versions}});
    let id = "apiextensions.k8s.io/CustomResourceDefinition//crates.example";
    let both = json!([version("v1"), version("v2")]);
    let updated = update(id, definition(json!([version("v1")])), definition(both.clone()));
    for change in [updated, create(id, json!({}), json!({"versions": both}))] {
        let text = text_of(&[change]);
        assert!(text.contains("v2") && text.contains("schema lines"), "{text}");
        assert!(text.lines().count() < 15, "{text}");
    }
}

#[test]
fn a_long_dashboard_is_folded_and_a_script_is_not() {
    let lines: String = (0..200).map(|number| format!("line {number}\n")).collect();
    let board = lines.replace("line 0", "\"panels\"");
    let settings = lines.replace("line", "setting");
    let data = json!({"board.json": board, "settings.json": settings, "start": format!("rm -r /data\n{lines}")});
    let text =
        text_of(&[update("/ConfigMap/shop/web", json!({"data": {}}), json!({"data": data}))]);
    assert!(text.contains("board.json: 200 lines (--full shows them)"), "{text}");
    assert!(text.contains("setting 199"), "{text}");
    assert!(text.contains("+rm -r /data") && text.matches("line 199").count() == 1, "{text}");
}

#[test]
fn a_release_is_the_heading_of_its_objects_and_its_tag_is_no_second_image() {
    let release = |tag: &str| json!({"spec": {"values": {"image": {"tag": tag}}}});
    let workload = |instance: &str, field: &str, value: Value| json!({"metadata": {"labels": {"app.kubernetes.io/instance": instance, "heritage": "Helm"}}, "spec": {field: value}});
    let reader =
        |tag: &str| workload("reader", "image", json!(format!("registry.example/reader:{tag}")));
    let other = |replicas: u32| workload("other", "replicas", json!(replicas));
    assert_snapshot!(
        print(
            &[plan(
                "prod",
                &[
                    update("apps/Deployment/shop/other", other(1), other(2)),
                    update("apps/Deployment/shop/reader", reader("4.2.0"), reader("4.3.0")),
                    update(
                        "helm.toolkit.fluxcd.io/HelmRelease/shop/reader",
                        release("4.2.0"),
                        release("4.3.0")
                    ),
                ]
            )],
            ChangeContext::default()
        )
        .join("\n")
    );
}

#[test]
fn a_random_value_is_not_compared_and_no_other_value_passes_for_one() {
    let data = |value: &str| json!({"data": {"seed": format!("unknown--varies-{value}")}});
    let text = text_of(&[update("/ConfigMap/shop/web", data("0a"), data("0b"))]);
    assert!(text.contains("not compared: ConfigMap shop/web") && !text.contains('~'), "{text}");
    let text = text_of(&[update("/ConfigMap/shop/web", data("0a"), data("0b.evil.example"))]);
    assert!(text.contains("evil.example"), "{text}");
    let text = text_of(&[update("/ConfigMap/shop/web", json!({"data": {}}), data("0b"))]);
    assert!(text.contains("`unknown--varies-...` stands for a value that is random"), "{text}");
}

#[test]
fn only_the_builds_can_say_that_the_values_of_a_secret_stay() {
    let secret = |version: &str| {
        let annotations = json!({"countersign.invalid/digest": version});
        let metadata = json!({"annotations": annotations, "labels": {"team": version}});
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"login": ""}})
    };
    let review = |compared_with: &str| {
        let mut saved = plan("prod", &[update("/Secret/shop/mail", secret("a"), secret("b"))]);
        let same = json!([{"before": compared_with, "after": "b", "valuesDiffer": false, "varyingKeys": []}]);
        saved.effect.compared_secrets = serde_json::from_value(same).unwrap();
        countersign_review::text_for_author(&[page(&saved)], Style::default(), None)
    };
    assert!(!review("a").contains("login"));
    assert!(review("another").contains("Hidden values may change: login"));
}

#[test]
fn the_comment_folds_nothing_of_a_dangerous_row() {
    let ports =
        |first: u32| -> Value { (0..20).map(|n| (format!("port{n}"), json!(first + n))).collect() };
    let mut group =
        update("opentofu/aws_security_group//aws_security_group.web", ports(1), ports(101));
    let [_, harmless] = print(&[plan("prod", &[group.clone()])], ChangeContext::default());
    group["flags"] = json!(["exposure"]);
    let [_, exposed] = print(&[plan("prod", &[group])], ChangeContext::default());
    assert!(harmless.contains("<details>") && !exposed.contains("<details>"), "{exposed}");
}
