//! A review that renders on demand equals the review of a full build.

use serde_json::{Value, json};

use super::signed_sources::team;
use super::{object, stream};
use crate::support::random::{Random, seed};
use crate::team::requests::team::Team;

const WEB: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: storefront}}
  template:
    metadata: {labels: {app: storefront}}
    spec:
      containers: [{name: main, image: 'web:1.0', envFrom: [{configMapRef: {name: flags}}]}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: flags, namespace: shop}
data: {colour: green, size: large}
";

const DEFINITION: &str = "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: probes.watch.example}
spec:
  group: watch.example
  scope: Cluster
  names: {kind: Probe, plural: probes}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {seconds: {type: integer}}}}}}
";

/// Needs the API of one application and the values of another.
const PROBE: &str = "{{ if .Capabilities.APIVersions.Has \"watch.example/v1\" }}
apiVersion: watch.example/v1
kind: Probe
metadata: {name: {{ .Values.called }}}
spec: {seconds: 30}
{{ end }}
";

/// The name of an application, its objects, and the text that connects them to others.
const APPLICATIONS: [(&str, &str, &str); 10] = [
    ("web", WEB, "storefront"),
    ("definition", DEFINITION, "watch.example"),
    (
        "front",
        "apiVersion: v1\nkind: Service\nmetadata: {name: front, namespace: shop}
spec: {selector: {app: storefront}, ports: [{port: 80}]}",
        "storefront",
    ),
    (
        "route",
        "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {name: door, namespace: edge}
spec: {rules: [{backendRefs: [{name: front, namespace: shop, port: 80}]}]}",
        "front",
    ),
    (
        "quota",
        "apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: ceiling, namespace: shop}
spec: {hard: {pods: '5'}}",
        "shop",
    ),
    (
        "reader",
        "apiVersion: v1\nkind: Pod\nmetadata: {name: reader, namespace: shop}
spec: {containers: [{name: main, image: 'reader:1', env: [{name: A, valueFrom: {configMapKeyRef: {name: flags, key: size}}}]}]}",
        "flags",
    ),
    (
        "tuning",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: tuning, namespace: flux-system}
data: {values.yaml: 'called: pulse'}",
        "tuning",
    ),
    ("spare", SPARE, "spare"),
    ("twin", SPARE, "spare"),
    (
        "bystander",
        "apiVersion: v1\nkind: Service\nmetadata: {name: bystander, namespace: shop}
spec: {selector: {app: other}, ports: [{port: 80}]}",
        "other",
    ),
];

const SPARE: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: spare, namespace: shop}\ndata: {mode: calm}";

#[derive(Debug)]
struct Edit {
    application: &'static str,
    from: &'static str,
    to: &'static str,
    /// What the review can only say with another application.
    shows: &'static str,
}

/// So many of the edits, from the start, can cause no outage.
const ROUTINE_EDITS: usize = 5;

const EDITS: [Edit; 8] = [
    Edit { application: "web", from: "web:1.0", to: "web:1.1", shows: "HTTPRoute/edge/door" },
    Edit {
        application: "web",
        from: "Ref: {name: flags",
        to: "Ref: {name: spare",
        shows: "Service/shop/front",
    },
    Edit {
        application: "watcher",
        from: "seconds: 30",
        to: "seconds: soon",
        shows: "will not apply",
    },
    Edit {
        application: "tuning",
        from: "called: pulse",
        to: "{called: pulse, more: 1}",
        shows: "watcher",
    },
    Edit { application: "twin", from: "calm", to: "wild", shows: "effect-unknown" },
    Edit { application: "web", from: "replicas: 2", to: "replicas: 9", shows: "ceiling" },
    Edit { application: "web", from: ", size: large", to: "", shows: "Pod/shop/reader" },
    Edit {
        application: "front",
        from: "name: front",
        to: "name: back",
        shows: "HTTPRoute/edge/door",
    },
];

fn edited(name: &str, objects: &str, edit: Option<&Edit>) -> String {
    match edit.filter(|edit| edit.application == name) {
        Some(edit) => objects.replace(edit.from, edit.to),
        None => objects.to_owned(),
    }
}

/// Puts a Helm first on the `PATH` that logs its arguments.
const LOG_HELM: &str = r#"mkdir ../bin
printf '#!/bin/sh\necho "$*" >> %s/../runs; exec %s "$@"\n' "$PWD" "$(command -v helm)" > ../bin/helm
chmod +x ../bin/helm; touch ../runs"#;

#[derive(Default)]
struct Cluster {
    applications: Vec<Value>,
    files: Vec<(String, String)>,
}

impl Cluster {
    fn add_chart(&mut self, name: &str, template: &str, mut spec: Value) {
        let chart = format!("{{apiVersion: v2, name: {name}, version: 1.0.0}}");
        self.files.push((format!("apps/{name}/Chart.yaml"), chart));
        self.files.push((format!("apps/{name}/templates/all.yaml"), template.to_owned()));
        spec["chart"] = json!({"spec": {"chart": format!("apps/{name}")}});
        self.applications.push(object("HelmRelease", name, &spec.to_string()));
    }

    fn add_overlay(&mut self, name: &str, objects: &str, mut spec: Value) {
        self.files.push((format!("apps/{name}/all.yaml"), objects.to_owned()));
        spec["path"] = json!(format!("apps/{name}"));
        self.applications.push(object("Kustomization", name, &spec.to_string()));
    }

    /// Each application is a chart or an overlay, which has its connecting text or is given it.
    fn generate(random: &mut Random, edit: Option<&Edit>) -> Self {
        let mut cluster = Self::default();
        for (name, objects, link) in APPLICATIONS {
            let objects = &edited(name, objects, edit);
            // Only the runs of Helm are logged.
            match random.below(if name == "bystander" { 2 } else { 4 }) {
                0 => cluster.add_chart(name, objects, json!({})),
                1 => {
                    let template = objects.replace(link, "{{ .Values.link }}");
                    cluster.add_chart(name, &template, json!({"values": {"link": link}}));
                }
                2 => cluster.add_overlay(name, objects, json!({})),
                _ => {
                    let objects = stream(&super::documents(objects)).replace(link, "${LINK}");
                    let spec = json!({"postBuild": {"substitute": {"LINK": link}}});
                    cluster.add_overlay(name, &objects, spec);
                }
            }
        }
        let spec = json!({"valuesFrom": [{"kind": "ConfigMap", "name": "tuning"}]});
        cluster.add_chart("watcher", &edited("watcher", PROBE, edit), spec);
        cluster
    }

    fn into_team(mut self) -> Team {
        self.files.push(("cluster/all.yaml".to_owned(), stream(&self.applications)));
        let files: Vec<(&str, &str)> =
            self.files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
        team("flux", "", &files)
    }
}

/// The review of the work tree, which must equal that of a full build.
fn review_both_ways(team: &Team) -> String {
    // With this setting, everything is rendered.
    team.ok("test -d ../full || { git worktree add -q --detach ../full main
        printf '[requests]\\nexempt-class-none = true\\n' >> ../full/countersign.toml; }");
    let on_demand = team.json("export PATH=$PWD/../bin:$PATH; cs diff");
    let full = team.json("export COUNTERSIGN_STATE=$PWD/../state; cs diff --trusted ../full");
    assert_eq!(on_demand, full, "{}", team.ok("git diff"));
    on_demand.to_string()
}

#[test]
fn the_review_of_an_edit_equals_that_of_a_full_build() {
    let team = Cluster::generate(&mut Random(seed()), None).into_team();
    team.ok(LOG_HELM);
    for (number, edit) in EDITS.iter().enumerate() {
        for (path, text) in Cluster::generate(&mut Random(seed()), Some(edit)).files {
            team.write(&path, &text);
        }
        let review = review_both_ways(&team);
        assert!(review.contains(edit.shows), "{edit:?}: {review}");
        if number < ROUTINE_EDITS {
            assert!(!team.read("../runs").contains("bystander"), "{edit:?}");
        }
    }
    assert!(team.read("../runs").contains("bystander"));
}

#[test]
fn the_check_renders_on_demand_and_its_plan_holds_in_a_full_build() {
    let team = Cluster::generate(&mut Random(seed() + 1), None).into_team();
    team.ok(LOG_HELM);
    team.ok("sed -i s/web:1.0/web:1.1/ $(find apps/web -name all.yaml)");
    team.says("export PATH=$PWD/../bin:$PATH; check || approve bob; check", 0, "may be merged");
    assert!(!team.read("../runs").contains("bystander"));
    team.ok("cs verify --live plans/one-apps --trusted .");
}

#[test]
fn the_diff_of_a_file_hides_the_secret_of_a_release_that_does_not_change() {
    let mut cluster = Cluster::default();
    let secret =
        "apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData: {a: {{ .Values.word }}}";
    cluster.add_chart("db", secret, json!({"values": {"word": "calm-heron-42"}}));
    let team = cluster.into_team();
    team.says("echo '# Reviewed.' >> cluster/all.yaml; check", 11, "");
    let records = team.ok("cat plans/*/*.json");
    assert!(records.contains("word:") && !records.contains("calm-heron"), "{records}");
}

#[test]
fn values_that_an_unchanged_release_shares_get_the_warnings_of_a_full_build() {
    let mut cluster = Cluster::default();
    cluster.add_chart("web", WEB, json!({"values": {"flavour": "mild"}}));
    let release = stream(&std::mem::take(&mut cluster.applications));
    cluster.add_overlay("releases", &release, json!({}));
    let template = SPARE.replace("shop", "yard").replace("calm", "{{ .Values.flavour }} ");
    cluster.add_chart("spare", &template, json!({"values": {"flavour": "sharp"}}));
    let team = cluster.into_team();
    team.ok("sed -i s/mild/sharp/ apps/releases/all.yaml");
    assert!(!review_both_ways(&team).contains("changes nothing"));
    team.ok("sed -i s/sharp/sweet/ apps/releases/all.yaml");
    assert!(review_both_ways(&team).contains("changes nothing"));
}

#[test]
fn a_dependent_is_found_although_its_chart_cuts_or_hashes_a_name() {
    let service = r#"apiVersion: v1
kind: Service
metadata: {name: front-ca97, namespace: shop}
spec: {selector: {app: {{ trunc 10 "storefronts" }} }, ports: [{port: 80}]}"#;
    let ingress = r#"apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: door, namespace: shop}
spec: {defaultBackend: {service: {name: front-{{ sha256sum "a" | trunc 4 }}, port: {number: 80} } } }"#;
    let mut cluster = Cluster::default();
    cluster.add_overlay("web", WEB, json!({}));
    cluster.add_chart("front", service, json!({}));
    cluster.add_chart("door", ingress, json!({}));
    let team = cluster.into_team();
    team.ok("sed -i s/web:1.0/web:1.1/ apps/web/all.yaml");
    assert!(review_both_ways(&team).contains("Ingress/shop/door"));
}
