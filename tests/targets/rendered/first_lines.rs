//! The first line names the versions, places and dangers of the whole change.

use super::WEB;
use super::diff::{CLAIM, FLUX, without_project};
use super::nothing_invented::{application, review};
use crate::team::requests::team::config_map;

#[test]
fn the_headline_names_the_chart_that_was_not_downloaded() {
    let chart = "apiVersion: v2\nname: wrapper\nversion: 0.0.0\ndependencies:
  - name: first\n    version: 2.0.0\n    repository: https://charts.example
  - name: second\n    repository: https://charts.example\n    version: 1.0.0\n";
    let team = without_project(&[("app/Chart.yaml", chart)]);
    let text = review(&team, "sed -i s/1.0.0/1.1.0/ app/Chart.yaml");
    assert!(text.starts_with("Changes chart second 1.0.0 -> 1.1.0."), "{text}");
}

#[test]
fn a_chart_that_is_pinned_by_its_digest_is_named_with_its_tags() {
    let [old, new] = ["a", "b"].map(|digit| digit.repeat(64));
    let source = format!(
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: OCIRepository\nmetadata: {{name: db, namespace: shop}}\n\
         spec: {{interval: 1h, url: 'oci://charts.example/db', ref: {{tag: 1.0.0, digest: 'sha256:{old}'}}}}\n"
    );
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: db, namespace: shop}\n\
        spec: {interval: 1h, chartRef: {kind: OCIRepository, name: db}}\n";
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/source.yaml", &source),
        ("app/release.yaml", release),
    ]);
    let text = review(&team, "sed -i s/1.0.0/1.1.0/ app/source.yaml");
    assert!(!text.starts_with("Chart db"), "Flux follows only the digest: {text}");
    let text = review(&team, &format!("sed -i s/{old}/{new}/ app/source.yaml"));
    assert!(text.starts_with("Chart db 1.0.0 -> 1.1.0. A part was not rendered."), "{text}");
}

#[test]
fn an_overlay_inside_the_directory_of_an_application_is_named_by_its_path() {
    let overlay = "namespace: shop\nresources: [web.yaml]\n";
    let team = without_project(&[
        ("apps/web/config/kustomization.yaml", overlay),
        ("apps/web/config/web.yaml", WEB),
        ("apps/store/kustomization.yaml", &overlay.replace("shop", "store")),
        ("apps/store/web.yaml", WEB),
    ]);
    let text = review(&team, "sed -i s/web:1/web:2/ apps/web/config/web.yaml apps/store/web.yaml");
    assert!(text.starts_with("Image web 1 -> 2 in apps/web/config/ and store."), "{text}");
}

#[test]
fn the_first_line_gives_no_place_to_a_file_that_nothing_deploys() {
    let overlay = "resources: ['https://git.example/vendor/web/1.0/all.yaml']\n";
    let team = without_project(&[
        ("apps-prod.yaml", &application("path: live")),
        ("apps-test.yaml", &application("path: trial")),
        ("live/kustomization.yaml", overlay),
        ("trial/a.yaml", &config_map("a")),
        ("unused/b.yaml", &config_map("b")),
    ]);
    let text = review(&team, "sed -i s/1.0/1.1/ live/kustomization.yaml");
    assert!(text.starts_with("Changes live/kustomization.yaml in prod."), "{text}");
    let text = review(&team, "sed -i s/one/two/ unused/b.yaml");
    assert!(text.starts_with("Changes 2 source files, perhaps in prod."), "{text}");
}

#[test]
fn the_first_line_counts_only_the_unrendered_files_as_that() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("a")),
        ("other/b.yaml", &config_map("b")),
    ]);
    let text = review(&team, "echo '# A remark' >>app/a.yaml; sed -i s/one/two/ other/b.yaml");
    assert!(text.starts_with("Changes 2 source files. 1 not rendered: effect unknown."), "{text}");
}

#[test]
fn clusters_go_by_the_part_of_their_path_that_tells_them_apart() {
    for folders in [
        ["k8s/north/argo", "k8s/south/argo"],
        ["clusters/overlays/north", "clusters/overlays/south"],
    ] {
        let [north, south] = folders.map(|folder| format!("{folder}/app.yaml"));
        let team = without_project(&[
            (&north, &application("path: a")),
            (&south, &application("path: b")),
            ("a/web.yaml", WEB),
            ("b/web.yaml", WEB),
        ]);
        let text = review(&team, "sed -i s/web:1/web:2/ a/web.yaml");
        assert!(text.lines().next().unwrap().contains(" in north."), "{text}");
    }
}

#[test]
fn an_unrendered_tag_is_named_by_its_repository() {
    let values = "image:\n  repository: registry.example/shop/web\n  tag: v1.4\n";
    let team = without_project(&[("web/web.yaml", WEB), ("hosts/settings.yaml", values)]);
    let text = review(&team, "sed -i s/v1.4/v1.5/ hosts/settings.yaml");
    assert!(text.starts_with("Changes image web v1.4 -> v1.5."), "{text}");
    let text = review(&team, "rm hosts/settings.yaml");
    assert!(text.starts_with("Deletes hosts/settings.yaml."), "{text}");
}

#[test]
fn the_first_line_has_the_chart_of_a_set_that_is_not_rendered() {
    let set = "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {name: web, namespace: argocd}
spec:\n  generators: [{plugin: {configMapRef: {name: secrets}}}]\n  template:\n    metadata: {name: web}
    spec:\n      project: default\n      destination: {namespace: shop, server: 'https://kubernetes.default.svc'}
      source: {repoURL: 'https://127.0.0.1:1', chart: shop, targetRevision: 1.4.0}\n";
    let team = without_project(&[
        ("root/set.yaml", set),
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "sed -i s/1.4.0/1.5.0/ root/set.yaml");
    assert!(text.starts_with("Chart shop 1.4.0 -> 1.5.0"), "{text}");
}

#[test]
fn a_tag_in_the_images_of_a_kustomization_is_no_second_change() {
    let flux = FLUX.replace("prune: true", "prune: true, images: [{name: web, newTag: '1.4'}]");
    let web = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web, namespace: shop}
spec: {selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}}\n";
    let team = without_project(&[("clusters/prod/app.yaml", &flux), ("app/web.yaml", web)]);
    let text = review(&team, "sed -i s/1.4/1.5/ clusters/prod/app.yaml");
    assert!(text.starts_with("Image web 1.4 -> 1.5") && !text.contains("more change"), "{text}");

    let (old, new) = ("main-0aa32b27-20260806.1433", "main-b2673372-20260807.0822");
    let name = "client-of-the-shop-in-the-browser";
    let flux = flux.replace("1.4", old).replace("name: web", &format!("name: {name}"));
    let web = web.replace("image: web", &format!("image: {name}"));
    let team = without_project(&[("clusters/prod/app.yaml", &flux), ("app/web.yaml", &web)]);
    let text = review(&team, &format!("sed -i s/{old}/{new}/ clusters/prod/app.yaml"));
    assert!(text.starts_with(&format!("Image {name} gets tag {new} in prod.")), "{text}");
}

#[test]
fn the_first_line_counts_deleted_claims_of_all_sizes() {
    let larger = CLAIM.replace("uploads", "videos").replace("1Gi", "9Gi");
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/web.yaml", WEB),
        ("app/claim.yaml", &format!("{CLAIM}---\n{larger}")),
    ]);
    let text = review(&team, "rm app/claim.yaml");
    assert!(text.lines().next().unwrap().contains("(1Gi) and 1 more"), "{text}");
}

fn claim(name: &str) -> String {
    CLAIM.replace("uploads", name)
}

#[test]
fn a_first_line_without_room_for_all_counts_the_other_dangers() {
    let service = "apiVersion: v1\nkind: Service\nmetadata: {name: web, namespace: shop}
spec: {selector: {app: web}, ports: [{port: 80}]}\n";
    let team = without_project(&[
        ("app/a.yaml", &claim("uploads-of-all-customers")),
        ("app/b.yaml", service),
        ("app/web.yaml", WEB),
    ]);
    let text = review(&team, "rm app/?.yaml; sed -i s/web:1/web:2/ app/web.yaml");
    assert!(text.lines().next().unwrap().ends_with("(1Gi). 1 more dangerous."), "{text}");
}

#[test]
fn the_first_line_counts_all_claims_that_a_renaming_deletes() {
    let team = without_project(&[
        ("app/a.yaml", &claim("uploads-data")),
        ("app/b.yaml", &claim("invoices-data").replace("1Gi", "5Gi")),
    ]);
    let text = review(&team, "sed -i s/-data// app/?.yaml");
    let first = "DATA-LOSS: deletes PersistentVolumeClaim shop/invoices-data (5Gi) and 1 more.\n";
    assert!(text.starts_with(first), "{text}");
    assert_eq!(text.matches("-/+").count(), 2, "{text}");
}

#[test]
fn the_headline_counts_all_workloads_that_stop() {
    let db = WEB.replace("web", "db").replace("replicas: 2", "replicas: 3");
    let team =
        without_project(&[("cluster/app.yaml", FLUX), ("app/web.yaml", WEB), ("app/db.yaml", &db)]);
    let text = review(&team, "sed -i 's/replicas: ./replicas: 0/' app/*");
    assert!(text.starts_with("OUTAGE: scales Deployment shop/db and 1 more to 0."), "{text}");
}
