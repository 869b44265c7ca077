//! ResourceSets and declared plugins. The expectations for the sets come from the operator's source.

use countersign_manifest::document::effect::Renderer;
use countersign_project::config::{Config, GitopsPlugin};
use serde_json::json;

use super::{Fixture, object, stream, unknown, yaml};

#[test]
fn a_set_builds_its_templates_for_each_static_input() {
    let spec = r#"inputs:
  - {name: Red Team, count: 2, labels: {a: b}, on_call: enabled}
  - {name: blue, count: 3, labels: {c: d}, on_call: disabled}
commonMetadata: {labels: {from: set}}
resources:
  - apiVersion: example.org/v1
    kind: Sample
    metadata: {name: << inputs.name | slugify >>}
    spec:
      number: << inputs.count | int >>
      text: << inputs.count | quote >>
      colon: 'count: << inputs.count >>'
      provider: << inputs.provider.name >>
      labels: << inputs.labels | toYaml | nindent 4 >>
  - apiVersion: v1
    kind: ConfigMap
    metadata:
      name: pager-<< inputs.count >>
      annotations: {fluxcd.controlplane.io/reconcile: << inputs.on_call >>}
resourcesTemplate: |
  apiVersion: kustomize.toolkit.fluxcd.io/v1
  kind: Kustomization
  metadata: {name: shared, namespace: flux-system}
  spec:
    path: apps/base
    namePrefix: first-<< inputs.count >>-
    sourceRef: {kind: GitRepository, name: flux-system}"#;
    let objects = Fixture::new(Renderer::Flux).deploy(&[object("ResourceSet", "teams", spec)]);
    let names = [
        "ConfigMap pager-2",
        "Deployment first-2-web",
        "Kustomization shared",
        "Sample blue",
        "Sample red-team",
    ];
    assert_eq!(Vec::from_iter(objects.keys()), names, "{}", unknown(&objects));
    let expected = json!({
        "number": 2, "text": "2", "colon": "count: 2", "provider": "teams", "labels": {"a": "b"},
    });
    assert_eq!(objects["Sample red-team"]["spec"], expected);
    assert_eq!(objects["Sample blue"]["metadata"]["labels"], json!({"from": "set"}));
}

#[test]
fn only_static_providers_in_git_give_inputs() {
    let spec = "inputStrategy: {name: Permute}
inputs: [{team: red}, {team: blue}]
inputsFrom: [{name: the-stage}]
resources: [{apiVersion: v1, kind: ConfigMap, metadata: {name: << inputs.all.team >>-<< inputs.the_stage.name >>}}]";
    let deploy = |provider: &str, spec: &str| {
        let provider = object("ResourceSetInputProvider", "the-stage", provider);
        Fixture::new(Renderer::Flux).deploy(&[provider, object("ResourceSet", "all", spec)])
    };
    let provider = "{type: Static, defaultValues: {name: prod}}";
    assert_eq!(
        Vec::from_iter(deploy(provider, spec).keys()),
        ["ConfigMap blue-prod", "ConfigMap red-prod"]
    );
    assert!(unknown(&deploy("type: GitHubPullRequest", spec)).contains("from a service"));
    assert!(
        unknown(&deploy(provider, &spec.replace("all.team", "all.typo")))
            .contains("cannot be evaluated")
    );
}

#[test]
fn a_selector_takes_the_providers_in_git_that_have_its_labels() {
    let provider = |name: &str, stage: &str, kind: &str| {
        let spec = format!("{{type: {kind}, defaultValues: {{name: {name}}}}}");
        let mut provider = object("ResourceSetInputProvider", name, &spec);
        provider["metadata"]["labels"] = json!({"stage": stage});
        provider
    };
    let fixture = Fixture::new(Renderer::Flux);
    // The set is built before the Kustomization that has this one.
    fixture.write("late/blue.yaml", &stream(&[provider("blue", "prod", "Static")]));
    let deploy = |stage: &str| {
        let spec = format!(
            "inputsFrom: [{{selector: {{matchLabels: {{stage: {stage}}}}}}}]
resources: [{{apiVersion: v1, kind: ConfigMap, metadata: {{name: << inputs.name >>}}}}]"
        );
        fixture.deploy(&[
            object("ResourceSet", "all", &spec),
            object("Kustomization", "late", "path: late"),
            provider("red", "prod", "Static"),
            provider("previews", "test", "GitHubPullRequest"),
        ])
    };
    let names = ["ConfigMap blue", "ConfigMap red", "ResourceSetInputProvider blue"];
    assert_eq!(Vec::from_iter(deploy("prod").keys()), names);
    assert!(unknown(&deploy("test")).contains("from a service"));
    assert!(unknown(&deploy("other")).contains("providers in the cluster"));
}

#[test]
fn a_declared_plugin_builds_what_its_tool_builds() {
    let mut fixture = Fixture::new(Renderer::Argocd);
    let options = yaml(
        "{valueFiles: ['values-$ARGOCD_ENV_STAGE.yaml'], releaseName: 'own-$ARGOCD_APP_NAME'}",
    );
    fixture.settings.plugins.extend([
        ("overlay".to_owned(), GitopsPlugin::Kustomize(Default::default())),
        ("chart".to_owned(), GitopsPlugin::Helm(serde_json::from_value(options).unwrap())),
    ]);
    let deploy = |source: &str| {
        fixture.deploy(&[object("Application", "web", &format!("source: {{{source}}}"))])
    };
    for (with_plugin, with_tool) in [
        ("path: apps/inflated, plugin: {name: overlay}", "path: apps/inflated"),
        (
            "path: charts/echo, plugin: {name: chart, env: [{name: STAGE, value: prod}]}",
            "path: charts/echo, helm: {valueFiles: [values-prod.yaml], releaseName: own-web}",
        ),
    ] {
        let objects = deploy(with_plugin);
        assert_eq!((unknown(&objects), &objects), (String::new(), &deploy(with_tool)));
    }
    for (plugin, reason) in [
        ("{name: other}", "needs a plugin"),
        ("{name: overlay, env: [{name: ARGS, value: a}]}", "passes ARGS"),
        ("{name: overlay, parameters: [{name: a, string: b}]}", "passes parameters"),
    ] {
        assert!(unknown(&deploy(&format!("path: apps/base, plugin: {plugin}"))).contains(reason));
    }
}

#[test]
fn a_plugin_with_an_option_that_its_tool_lacks_is_refused() {
    let text = "name = 'shop'\n[environments.prod.targets.a]\nkind = 'directory'\npath = 'a'
[gitops.plugins]\nown = { helm = { valuesFiles = ['a.yaml'] } }";
    assert!(
        Config::parse(text).unwrap_err().to_string().contains("`valuesFiles` is not an option")
    );
}
