//! Without a project, an overlay or a chart that moves is still one target.

use super::FILES;
use super::diff::{CLAIM, without_project};
use super::nothing_invented::{CHART, SIZE, review};

#[test]
fn an_overlay_that_moves_is_compared_with_its_old_build() {
    let team = without_project(&FILES);
    let text = review(&team, "git mv overlays envs; sed -i s/3/4/ envs/prod/kustomization.yaml");
    assert!(text.starts_with("Scales Deployment shop/web from 3 to 4 in prod."), "{text}");
    assert!(text.contains("envs/prod/ takes the place of overlays/prod/"), "{text}");
    assert!(text.contains("Plan: 1 to change."), "{text}");
}

#[test]
fn a_chart_that_moves_keeps_the_alarm_for_what_it_loses() {
    let team = without_project(&[
        ("charts/web/Chart.yaml", CHART),
        ("charts/web/values.yaml", "size: small\n"),
        ("charts/web/templates/size.yaml", SIZE),
        ("charts/web/templates/claim.yaml", CLAIM),
    ]);
    let text = review(&team, "git mv charts apps");
    assert!(!text.contains("to destroy") && !text.contains("web-2"), "{text}");
    assert!(text.contains("Assumed: apps/web/ takes the place of charts/web/"), "{text}");
    let text = review(&team, "rm apps/web/templates/claim.yaml");
    assert!(text.starts_with("DATA-LOSS") && text.contains("Plan: 1 to destroy."), "{text}");
}

#[test]
fn an_overlay_that_gives_way_to_another_name_or_to_two_is_deleted() {
    for edit in [
        "git mv overlays/prod overlays/staging",
        "git mv overlays eu",
        "git mv overlays envs; cp -r envs k8s",
    ] {
        let team = without_project(&FILES);
        let text = review(&team, edit);
        assert!(text.contains("1 to destroy") && !text.contains("takes the place"), "{text}");
        assert!(!text.contains("prod-2"), "{text}");
    }
}

#[test]
fn a_cluster_may_have_the_name_of_a_directory_that_sorts() {
    let team = without_project(&[
        ("clusters/infra/web/kustomization.yaml", "namePrefix: a-\nresources: [claim.yaml]\n"),
        ("clusters/infra/web/claim.yaml", CLAIM),
    ]);
    let text = review(&team, "git mv clusters/infra clusters/apps");
    assert!(text.contains("1 to destroy") && !text.contains("takes the place"), "{text}");
}
