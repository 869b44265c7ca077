//! What leaves Git may stay in the cluster, and then changes nothing for those who use it.

use super::WEB;
use super::diff::{FLUX, without_project};
use super::nothing_invented::{CHART, review};
use crate::team::requests::team::config_map;

const DEFINITION: &str = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition
metadata: {name: probes.watch.example}
spec:
  group: watch.example
  scope: Namespaced
  names: {kind: Probe, plural: probes}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]\n";

fn release(name: &str) -> String {
    format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: {name}, namespace: shop}}
spec: {{chart: {{spec: {{chart: ./{name}, sourceRef: {{kind: GitRepository, name: flux-system, namespace: flux-system}}}}}}}}\n"
    )
}

#[test]
fn a_chart_loses_no_object_if_the_api_that_it_asks_for_stays() {
    let template =
        "{{ if and .Values.probes (.Capabilities.APIVersions.Has \"watch.example/v1\") }}
apiVersion: watch.example/v1\nkind: Probe\nmetadata: {name: web}\n{{ end }}\n";
    for (definition, other_edit, stays) in [
        ("watcher/crds/probe.yaml", "true", true),
        ("watcher/crds/probe.yaml", "sed -i s/true/false/ web/values.yaml", false),
        ("watcher/templates/probe.yaml", "true", false),
        (
            "watcher/crds/probe.yaml",
            "cp watcher/crds/* app; git add app/probe.yaml; git commit -qm twice; rm app/probe.yaml",
            false,
        ),
    ] {
        let team = without_project(&[
            ("cluster/app.yaml", FLUX),
            ("app/watcher.yaml", &release("watcher")),
            ("app/web.yaml", &release("web")),
            ("watcher/Chart.yaml", CHART),
            (definition, DEFINITION),
            ("web/Chart.yaml", CHART),
            ("web/values.yaml", "probes: true\n"),
            ("web/templates/probe.yaml", template),
        ]);
        let text = review(&team, &format!("rm app/watcher.yaml; {other_edit}"));
        assert_eq!(text.contains("the API that its chart asks for"), stays, "{text}");
        assert_eq!(text.contains("- Probe"), !stays, "{text}");
    }
}

#[test]
fn an_unset_variable_restarts_nothing_when_a_source_of_others_goes() {
    let flux = FLUX.replace(
        "path: ",
        "postBuild: {substitute: {A: a}, substituteFrom: [{kind: ConfigMap, name: more, optional: true}]}, path: ",
    );
    let source = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: more, namespace: flux-system}\ndata: {B: b}\n";
    for (variable, restarts) in [("UNSET", false), ("B", true)] {
        let web = WEB.replace("example.org/web:1", &format!("'web:1${{{variable}}}-slim'"));
        let team = without_project(&[
            ("cluster/app.yaml", &flux),
            ("cluster/more.yaml", source),
            ("app/web.yaml", &web),
            ("app/a.yaml", &config_map("a")),
        ]);
        let text = review(&team, "rm cluster/more.yaml");
        assert_eq!(text.contains("restarts"), restarts, "{text}");
        assert_eq!(text.contains("stays the same, unless"), !restarts, "{text}");
    }
}
