//! Helm charts.

use countersign_core::document::exit_code::Code;

use super::shop;
use crate::team::requests::Shop;

const TARGET: &str = "\
[environments.prod.targets.shop]
kind = \"directory\"
path = \"charts/shop\"
namespace = \"shop\"
render = \"helm\"
helm = {values = [\"values/prod.yaml\", \"apps/shop.yaml#/spec/source/helm/valuesObject\", \"apps/shop.yaml#/spec/source/helm/parameters\"], kube-version = \"1.33.0\", api-versions = [\"example.org/v1\"]}
";
const APPLICATION: &str = "\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: shop}
spec:
  source:
    path: charts/shop
    helm:
      valuesObject: {tag: \"2\"}
      parameters: [{name: name, value: web}]
";
const TEMPLATE: &str = "\
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Values.name }}, namespace: {{ .Release.Namespace }}}
data:
  release: {{ .Release.Name }}
  tag: {{ .Values.tag | quote }}
  size: {{ .Values.size | quote }}
  version: {{ .Capabilities.KubeVersion.Version }}
  has: {{ .Capabilities.APIVersions.Has \"example.org/v1\" | quote }}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, namespace: shop, annotations: {helm.sh/hook: pre-upgrade}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: example.org/a}]}}}
";
const CRD: &str = "\
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: toys.example.org}
spec:
  group: example.org
  scope: Namespaced
  names: {kind: Toy, plural: toys}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
";

fn with(template: &str) -> Shop {
    shop(
        TARGET,
        &[
            ("charts/shop/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n"),
            ("charts/shop/values.yaml", "size: small\ntag: \"1\"\nname: none\n"),
            ("charts/shop/crds/toys.yaml", CRD),
            ("charts/shop/templates/all.yaml", template),
            ("values/prod.yaml", "size: large\n"),
            ("apps/shop.yaml", APPLICATION),
        ],
    )
}

#[test]
fn a_chart_is_built_with_the_values_of_files_and_of_an_application() {
    let shop = with(TEMPLATE);
    shop.project.edit("values/prod.yaml", "large", "huge");
    shop.project.edit("apps/shop.yaml", "tag: \"2\"", "tag: \"3\"");
    shop.project.run_ok(&["plan", "--trusted", "."]);
    let document = shop.opened("feature-more-flags");
    let [change] = &document.effect.changes[..] else { panic!("{:?}", document.effect.changes) };
    let wanted = serde_json::json!({
        "release": "shop", "tag": "3", "size": "huge", "version": "v1.33.0", "has": "true",
    });
    assert_eq!((change.resource.name.as_str(), &change.after["data"]), ("web", &wanted));
}

#[test]
fn a_chart_with_a_generated_password_is_planned_and_passes_the_check() {
    let secret = "---\napiVersion: v1\nkind: Secret\nmetadata: {name: login}\n\
        data: {password: {{ randAlphaNum 20 | b64enc }} }\n";
    let shop = with(&format!("{TEMPLATE}{secret}"));
    shop.project.edit("values/prod.yaml", "large", "huge");
    shop.project.run_ok(&["plan", "--trusted", ".", "--requested-by", "erin"]);
    let changes = shop.opened("feature-more-flags").effect.changes;
    let settings = changes.iter().find(|change| change.resource.kind == "ConfigMap").unwrap();
    assert_eq!(settings.after["data"]["size"], "huge");
    crate::targets::gitops::requests::approve(&shop);
}

#[test]
fn a_key_that_a_chart_prints_twice_gets_its_last_value() {
    let shop = with(TEMPLATE);
    shop.project.edit("charts/shop/templates/all.yaml", "  version:", "  size: last\n  version:");
    shop.project.run_ok(&["plan", "--trusted", ".", "--requested-by", "erin"]);
    let effect = shop.opened("feature-more-flags").effect;
    assert_eq!(effect.changes[0].after["data"]["size"], "last");
    crate::targets::gitops::requests::approve(&shop);
    shop.project.run_ok(&["apply", "plans/feature-more-flags", "--trusted", "../trusted"]);
    shop.project.run_ok(&["drift", "--trusted", "../trusted", "--target", "shop"]);
}

#[test]
fn a_placeholder_need_not_match_the_schema_of_its_field() {
    let deadline = "spec: {activeDeadlineSeconds: {{ randInt 1 999999999 }}, template:";
    let shop = with(&TEMPLATE.replace("spec: {template:", deadline));
    shop.project.edit("charts/shop/templates/all.yaml", "name: migrate", "generateName: migrate-");
    shop.project.run_ok(&["plan", "--trusted", "."]);
    let changes = shop.opened("feature-more-flags").effect.changes;
    let job = changes.iter().find(|change| change.resource.name == "migrate-unknown--suffix");
    let deadline = job.unwrap().after["spec"]["activeDeadlineSeconds"].as_str().unwrap();
    assert!(deadline.starts_with("unknown--varies-"), "{deadline}");
}

#[test]
fn an_edit_behind_a_condition_of_the_cluster_needs_an_approved_plan() {
    let hidden = "{{ if .Release.IsUpgrade }}\n---\napiVersion: v1\nkind: ConfigMap\n\
        metadata: {name: old}\n{{ end }}\n";
    let shop = with(&format!("{TEMPLATE}{hidden}"));
    shop.project.edit("charts/shop/templates/all.yaml", "name: old", "name: new");
    shop.commit("Hidden");
    shop.verify().assert_message(Code::ApprovalRequired, "the inputs of a chart rendered for");
    shop.project.run_ok(&["plan", "--trusted", ".", "--base", "main", "--requested-by", "erin"]);
    crate::targets::gitops::requests::approve(&shop);
}

#[test]
fn a_chart_whose_objects_are_made_up_each_time_has_an_unknown_effect() {
    let shop = with(&TEMPLATE.replace("  release:", "  a{{ randAlpha 20 }}:"));
    shop.project.edit("values/prod.yaml", "large", "huge");
    super::assert_effect_unknown(&shop, "ConfigMap web comes out differently each time");
}

#[test]
fn a_chart_that_lacks_its_dependencies_is_not_completed_from_elsewhere() {
    let shop = with(TEMPLATE);
    let more =
        "dependencies: [{name: db, version: 1.0.0, repository: \"https://charts.example.org\"}]\n";
    let chart = shop.read("charts/shop/Chart.yaml");
    shop.write("charts/shop/Chart.yaml", &format!("{chart}{more}"));
    super::assert_effect_unknown(
        &shop,
        "https://charts.example.org db 1.0.0 is not an allowed source",
    );
}
