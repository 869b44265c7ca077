//! The artifacts that a generator makes for each directory, and the ResourceSets that deploy them.

use countersign_manifest::document::effect::Renderer;
use serde_json::Value;

use super::{Fixture, object, unknown};

const FROM_ARTIFACT: &str = "{path: ./, sourceRef: {kind: ExternalArtifact, name: web-prod}}";

fn with_directories(directories: &[&str]) -> Fixture {
    let fixture = Fixture::new(Renderer::Flux);
    for directory in directories {
        let name = directory.replace('/', "-").to_lowercase();
        let text = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n");
        fixture.write(&format!("services/{directory}/map.yaml"), &text);
    }
    fixture
}

fn generator() -> Value {
    let spec = "sources: [{alias: own, kind: GitRepository, name: flux-system}]
pathPattern: '@own/services/{app}/{stage}'
commonMetadata: {labels: {team: shop}}
artifacts: [{name: '{app}-{stage}', copy: [{from: '@own/services/{app}/{stage}/**', to: '@artifact/'}]}]";
    object("ArtifactGenerator", "all", spec)
}

#[test]
fn a_pattern_gives_each_directory_an_artifact_with_its_name_in_lower_case() {
    let roots = [generator(), object("Kustomization", "web", FROM_ARTIFACT)];
    let objects = with_directories(&["Web/prod", "Web/test", "db/prod"]).deploy(&roots);
    assert_eq!(Vec::from_iter(objects.keys()), ["ConfigMap web-prod"]);

    let missing = with_directories(&["Web/test"]).deploy(&roots);
    assert!(unknown(&missing).contains("ExternalArtifact web-prod is not in Git"), "{missing:?}");
    let invalid = with_directories(&["Web/prod", "_old/prod"]).deploy(&roots);
    assert!(unknown(&invalid).contains("matches _old, which is no valid value"), "{invalid:?}");
    for (directory, fault) in
        [("web/prod", "two artifacts the name web-prod"), ("my_db/prod", "invalid name my_db-prod")]
    {
        let objects = with_directories(&["Web/prod", directory]).deploy(&roots);
        assert!(unknown(&objects).contains(fault), "{objects:?}");
    }
}

#[test]
fn a_provider_gives_the_artifacts_that_it_selects_to_a_set() {
    let set = "inputsFrom: [{name: stage}]
resources:
  - apiVersion: kustomize.toolkit.fluxcd.io/v1
    kind: Kustomization
    metadata: {name: << inputs.team >>-<< inputs.app >>-<< inputs.tier >>, namespace: flux-system}
    spec: {path: ./, prune: true, sourceRef: {kind: ExternalArtifact, name: << inputs.name >>}}";
    let deploy = |settings: &str| {
        let provider =
            format!("{{type: ExternalArtifact, defaultValues: {{tier: a, app: b}}, {settings}}}");
        with_directories(&["Web/prod", "Web/test", "db/prod"]).deploy(&[
            generator(),
            object("ResourceSetInputProvider", "stage", &provider),
            object("ResourceSet", "all", set),
        ])
    };
    let prod = "selectors: [{matchLabels: {stage: prod}}]";
    let names = [
        "ConfigMap db-prod",
        "ConfigMap web-prod",
        "Kustomization shop-db-a",
        "Kustomization shop-web-a",
    ];
    assert_eq!(Vec::from_iter(deploy(prod).keys()), names);
    let first = deploy(&format!("{prod}, filter: {{limit: 1}}"));
    assert_eq!(Vec::from_iter(first.keys()), ["ConfigMap db-prod", "Kustomization shop-db-a"]);
    let by_name = deploy("selectors: [{name: web-test, namespace: '*'}]");
    assert_eq!(Vec::from_iter(by_name.keys()), ["ConfigMap web-test", "Kustomization shop-web-a"]);
    for elsewhere in ["selectors: [{namespace: other}]", "selectors: [{namespaceSelector: {}}]"] {
        assert!(unknown(&deploy(elsewhere)).contains("ExternalArtifacts in the cluster"));
    }
}
