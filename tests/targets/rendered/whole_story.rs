//! One part of a change does not hide another in its review.

use super::diff::without_project;
use super::nothing_invented::{application, review};
use crate::team::requests::signed_sources::deployment;
use crate::team::requests::team::config_map;

#[test]
fn an_overridden_edit_is_shown_although_a_row_has_its_digits() {
    let overlay = "resources: [api.yaml, web.yaml]\nreplicas: [{name: api, count: 3}]\n";
    let team = without_project(&[
        ("app/kustomization.yaml", overlay),
        ("app/api.yaml", &deployment("api")),
        ("app/web.yaml", &deployment("web")),
    ]);
    let text = review(
        &team,
        "sed -i s/:1.0/:1.2/ app/web.yaml; sed -i 's/replicas: 2/replicas: 0/' app/api.yaml",
    );
    assert!(text.contains("+  replicas: 0") && !text.contains("source: app/web.yaml"), "{text}");
}

#[test]
fn a_new_image_does_not_hide_that_all_pods_stop() {
    let team = without_project(&[("app/web.yaml", &deployment("web"))]);
    let text = review(&team, "sed -i 's/:1.0/:1.2/; s/replicas: 2/replicas: 0/' app/web.yaml");
    assert!(text.contains("scales Deployment shop/web from 2 to 0"), "{text}");
    assert!(!text.contains("autoscaler"), "{text}");
}

#[test]
fn the_first_line_counts_equal_outages_with_different_users() {
    let service = "{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {selector: {app: web}, ports: [{port: 80}]}}";
    let team = without_project(&[
        ("app/api.yaml", &deployment("api")),
        ("app/web.yaml", &deployment("web")),
        ("app/service.yaml", service),
    ]);
    let text = review(&team, "sed -i 's/replicas: 2/replicas: 0/' app/*.yaml");
    assert!(text.contains("and 1 more from 2 to 0") && text.contains("Used by"), "{text}");
}

#[test]
fn an_application_with_an_invalid_namespace_shows_no_mark_of_the_build() {
    let child =
        application("path: web").replace("app, namespace: argocd", "web, namespace: '${argo}'");
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/web.yaml", &child),
        ("web/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "sed -i 's/name: web/name: web-config/' app/web.yaml");
    assert!(text.contains("web-config") && !text.contains("objects-listed"), "{text}");
    assert!(text.matches("Its diff is below").count() <= 1, "{text}");
}
