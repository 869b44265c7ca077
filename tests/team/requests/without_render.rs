//! A review says when it shows the sources of Kustomize or Helm in place of what is deployed.

use super::team::{Team, config_map};

const NOT_BUILT: &str = "NOT RENDERED";

fn team() -> Team {
    Team::new(
        "",
        &[
            ("manifests/list/kustomization.yaml", "resources: [b.yaml]\n"),
            ("manifests/list/b.yaml", &config_map("b")),
            ("manifests/prod/kustomization.yaml", "patches: [{path: patches/c.yaml}]\n"),
            ("manifests/prod/patches/c.yaml", &config_map("c")),
            ("manifests/chart/Chart.yaml", "name: web\n"),
            ("manifests/chart/values.yaml", "value: one\n"),
        ],
    )
}

#[test]
fn plan_review_approval_and_comment_say_that_a_patch_is_not_built() {
    let team = team();
    let note = "NOT RENDERED: Kustomize renders manifests/prod, and its target lacks";
    team.says("sed -i s/one/two/ manifests/prod/patches/c.yaml; cs plan", 0, note);
    team.says("cs review plans/one", 0, note);
    team.says(
        "cs approve --key ../bob --digest $(sha256sum plans/one/plan.json | cut -c 1-64); check",
        0,
        note,
    );
    assert!(team.read("../comment").contains(NOT_BUILT));
}

#[test]
fn only_edits_whose_objects_the_plan_cannot_show_get_the_note() {
    let team = team();
    for (edit, is_noted) in [
        ("sed -i s/one/two/ manifests/chart/values.yaml", true),
        ("echo 'resources: []' > manifests/list/kustomization.yaml", true),
        ("echo 'namePrefix: eu-' >> manifests/list/kustomization.yaml", true),
        (
            "echo 'resources: []' > manifests/list/kustomization.yaml; rm manifests/list/b.yaml",
            false,
        ),
        ("sed -i s/one/two/ manifests/list/b.yaml manifests/a.yaml", false),
    ] {
        let review = team.ok(&format!("git reset -q --hard; git clean -qfd; {edit}; cs plan"));
        assert_eq!(review.contains(NOT_BUILT), is_noted, "{edit}: {review}");
    }
}
