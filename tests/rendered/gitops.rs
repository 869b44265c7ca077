//! `init --gitops` derives targets from Argo CD and Flux resources.

use countersign::config::{Config, Target};
use countersign::document::exit_code::Code;

use crate::support::project::Project;

const KUSTOMIZATION: &str = "resources: []\n";
const CHART: &str = "apiVersion: v2\nname: a\nversion: 1.0.0\n";

/// The targets that `init` would add to a project with these files: path, what builds it, values.
fn targets(files: &[(&str, &str)]) -> Vec<(String, String, Vec<String>)> {
    let project = Project::new();
    for (name, text) in files {
        let path = project.file(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    let said = project.run(&["init", "--gitops"]);
    said.assert_code(Code::Ok);
    let config = Config::parse(&format!("name = \"shop\"\n{}", said.out)).unwrap();
    let mut found: Vec<_> = config
        .environments
        .values()
        .flat_map(|one| one.targets.values())
        .map(|target| {
            let Target::Directory(folder) = target else { panic!("{target:?}") };
            let renderer = folder.render.map_or("", |by| by.name());
            (folder.path.to_string(), renderer.to_owned(), folder.helm.values.clone())
        })
        .collect();
    found.sort();
    found
}

fn plain(path: &str, by: &str) -> (String, String, Vec<String>) {
    (path.to_owned(), by.to_owned(), Vec::new())
}

#[test]
fn applications_of_argo_cd_name_folders_and_values() {
    let application = "\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: web}
spec:
  destination: {namespace: web}
  source:
    repoURL: https://example.org/shop
    path: charts/web
    helm: {releaseName: web, valueFiles: [values.yaml, ../../values/prod.yaml], valuesObject: {a: 1}}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: elsewhere}
spec: {source: {repoURL: https://charts.example.org, chart: nginx}}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: plain}
spec: {source: {repoURL: https://example.org/shop, path: manifests/shop}}
";
    let found = targets(&[
        ("apps/web.yaml", application),
        ("charts/web/Chart.yaml", CHART),
        ("charts/web/values.yaml", "a: 0\n"),
        ("values/prod.yaml", "a: 2\n"),
    ]);
    let values = [
        "charts/web/values.yaml",
        "values/prod.yaml",
        "apps/web.yaml#/spec/source/helm/valuesObject",
    ];
    let web = ("charts/web".to_owned(), "Helm".to_owned(), values.map(str::to_owned).to_vec());
    assert_eq!(found, [web, plain("manifests/shop", "")]);
}

#[test]
fn an_application_set_is_expanded() {
    let set = "\
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: all}
spec:
  generators:
  - git: {directories: [{path: overlays/*}, {path: overlays/old, exclude: true}]}
  - list: {elements: [{path: extra/one, path.basename: one}]}
  - clusters: {}
  template:
    metadata: {name: 'app-{{path.basename}}'}
    spec: {source: {path: '{{ .path }}'}}
";
    let found = targets(&[
        ("apps.yaml", set),
        ("overlays/prod/kustomization.yaml", KUSTOMIZATION),
        ("overlays/test/kustomization.yaml", KUSTOMIZATION),
        ("overlays/old/kustomization.yaml", KUSTOMIZATION),
        ("extra/one/kustomization.yaml", KUSTOMIZATION),
    ]);
    let paths = ["extra/one", "overlays/prod", "overlays/test"];
    assert_eq!(found, paths.map(|path| plain(path, "Kustomize")));
}

#[test]
fn kustomizations_and_releases_of_flux_name_folders_and_values() {
    let flux = "\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps}
spec: {path: ./apps/prod, targetNamespace: shop}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: web, namespace: web}
spec:
  chart: {spec: {chart: ./charts/web, sourceRef: {kind: GitRepository, name: shop}}}
  values: {a: 1}
";
    let found = targets(&[
        ("clusters/prod.yaml", flux),
        ("apps/prod/kustomization.yaml", KUSTOMIZATION),
        ("charts/web/Chart.yaml", CHART),
    ]);
    let values = vec!["clusters/prod.yaml#/spec/values".to_owned()];
    let web = ("charts/web".to_owned(), "Helm".to_owned(), values);
    assert_eq!(found, [plain("apps/prod", "Kustomize"), web]);
    let none = Project::new();
    none.run(&["init", "--gitops"]).assert_message(Code::Error, "deploys a folder of this project");
}
