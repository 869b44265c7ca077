//! Without a project, a file that nothing deploys is shown as text, and is no object.

use super::diff::{CLAIM, with_programs, without_project};
use super::nothing_invented::{CHART, SIZE, WEB, application, review};
use crate::team::requests::team::{Team, config_map};

#[test]
fn a_file_that_a_new_overlay_does_not_list_is_shown() {
    for (team, is_project) in
        [(without_project(&[("README.md", "")]), false), (Team::new("", &[]), true)]
    {
        team.write("app/kustomization.yaml", "namespace: shop\nresources: [a.yaml]\n");
        team.write("app/a.yaml", &config_map("a"));
        team.write("app/claim.yaml", CLAIM);
        let text = review(&team, "true");
        assert!(text.contains("uploads"), "{text}");
        if !is_project {
            team.says(
                &with_programs("cs diff --fail-on outage"),
                1,
                "Not understood: app/claim.yaml",
            );
        }
    }
}

#[test]
fn a_manifest_that_no_application_deploys_is_text() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("a")),
        ("dump/claim.yaml", CLAIM),
    ]);
    let text = review(&team, "rm dump/claim.yaml");
    assert!(text.contains("-kind: PersistentVolumeClaim") && !text.contains("DATA-LOSS"), "{text}");
    assert_eq!(team.run(&with_programs("cs diff --fail-on data-loss")).0, 1);
}

#[test]
fn an_archived_chart_is_not_rendered() {
    let team = without_project(&[("web/Chart.yaml", CHART), ("web/templates/a.yaml", SIZE)]);
    let text = review(&team, "mkdir 00_archive; git mv web 00_archive");
    assert!(text.contains("1 to destroy") && !text.contains("to add"), "{text}");
}

#[test]
fn a_sample_beside_an_overlay_is_text() {
    let team = without_project(&[
        ("app/kustomization.yaml", "namePrefix: shop-\nresources: [a.yaml]\n"),
        ("app/a.yaml", &config_map("a")),
        ("samples/claim.yaml", CLAIM),
    ]);
    let text = review(&team, "sed -i s/uploads/pictures/ samples/claim.yaml");
    assert!(text.contains("pictures") && !text.contains("DATA-LOSS"), "{text}");
}

#[test]
fn a_source_that_moves_into_a_list_deploys_nothing_else() {
    let root = application("path: app, targetRevision: HEAD");
    let team = without_project(&[("root/app.yaml", &root), ("app/a.yaml", &config_map("a"))]);
    let text = review(&team, "sed -i 's/source: /sources: [/; s/HEAD}/HEAD}]/' root/app.yaml");
    assert!(text.contains("sources") && !text.contains("deploys another"), "{text}");
}

#[test]
fn an_overlay_that_is_commented_out_is_text() {
    let team = without_project(&[
        ("apps/kustomization.yaml", "namePrefix: shop-\nresources:\n- a.yaml\n# - wiki\n"),
        ("apps/a.yaml", &config_map("a")),
        ("apps/wiki/kustomization.yaml", "resources: [claim.yaml]\n"),
        ("apps/wiki/claim.yaml", CLAIM),
    ]);
    let text = review(&team, "sed -i s/uploads/pictures/ apps/wiki/claim.yaml");
    assert!(text.contains("pictures") && !text.contains("DATA-LOSS"), "{text}");
    assert_eq!(team.run(&with_programs("cs diff --fail-on data-loss")).0, 1);
}

#[test]
fn a_new_overlay_that_no_application_deploys_breaks_no_build() {
    let team =
        without_project(&[("root/app.yaml", &application("path: web")), ("web/web.yaml", WEB)]);
    team.write("hack/first/kustomization.yaml", "namespace: a\nresources: [written.yaml]\n");
    let text = review(&team, "true");
    assert!(text.contains("written.yaml does not exist") && !text.contains("BROKEN"), "{text}");
    assert_ne!(team.run(&with_programs("cs diff --fail-on data-loss")).0, 0);
}

#[test]
fn an_edit_below_an_entry_that_is_commented_out_is_told_so() {
    let team = without_project(&[
        ("clusters/prod/app.yaml", super::diff::FLUX),
        ("app/kustomization.yaml", "resources:\n- a.yaml\n#- ./web/flux.yaml\n"),
        ("app/a.yaml", &config_map("a")),
        ("app/web/flux.yaml", &config_map("b")),
        ("app/web/app/web.yaml", WEB),
    ]);
    let text = review(&team, "sed -i s/1.0/2.0/ app/web/app/web.yaml");
    assert!(text.contains("has ./web/flux.yaml only as a comment"), "{text}");
}

#[test]
fn a_generator_that_searches_another_repository_is_not_named_for_a_folder_of_this_one() {
    let set = "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {name: guards, namespace: argocd}\n\
        spec: {generators: [{git: {repoURL: 'https://git.example/far', files: [{path: 'apps/*/deploy.yaml'}]}}], \
        template: {metadata: {name: a}, spec: {source: {repoURL: 'https://git.example/shop', path: guards}}}}\n";
    let team = without_project(&[
        ("root/app.yaml", &application("path: apps/web")),
        ("root/set.yaml", set),
        ("apps/web/web.yaml", WEB),
        ("guards/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "sed -i s/1.0/2.0/ apps/web/web.yaml");
    assert!(!text.contains("guards") && !text.contains("not rendered"), "{text}");
    let text = review(&team, "git checkout -q .; sed -i s/one/two/ guards/a.yaml");
    assert!(text.contains("ApplicationSet argocd/guards"), "{text}");
}

#[test]
fn the_files_of_a_test_suite_are_text_but_an_environment_called_test_is_built() {
    let assertion = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec:\n  (replicas > `1`): true\n";
    let team = without_project(&[
        ("app/kustomization.yaml", "namePrefix: shop-\nresources: [a.yaml]\n"),
        ("app/a.yaml", &config_map("a")),
        ("app/test/chainsaw-test.yaml", "apiVersion: chainsaw.kyverno.io/v1alpha1\nkind: Test\n"),
        ("app/test/claim.yaml", CLAIM),
        ("wiki/e2e/chainsaw-test.yaml", "apiVersion: chainsaw.kyverno.io/v1alpha1\nkind: Test\n"),
        ("wiki/e2e/kustomization.yaml", "namePrefix: tried-\nresources: [claim.yaml]\n"),
        ("wiki/e2e/claim.yaml", CLAIM),
        ("envs/test/kustomization.yaml", "namePrefix: test-\nresources: [claim.yaml]\n"),
        ("envs/test/claim.yaml", CLAIM),
        ("envs/test/chainsaw-test.yaml", "apiVersion: chainsaw.kyverno.io/v1alpha1\nkind: Test\n"),
    ]);
    team.write("app/test/ready.yaml", assertion);
    let text = review(&team, "sed -i s/uploads/pictures/ app/test/claim.yaml wiki/e2e/claim.yaml");
    assert!(text.contains("pictures") && text.contains("(replicas > `1`)"), "{text}");
    assert!(!text.contains("DATA-LOSS") && !text.contains("WILL NOT APPLY"), "{text}");

    let text = review(&team, "sed -i s/uploads/pictures/ envs/test/claim.yaml");
    assert!(text.contains("DATA-LOSS") && text.contains("test-uploads"), "{text}");
}

#[test]
fn values_that_may_be_for_another_chart_are_an_assumption() {
    let team = without_project(&[
        ("chart/Chart.yaml", CHART),
        ("chart/templates/web.yaml", SIZE),
        ("chart/values.yaml", "size: small\n"),
        ("chart/values-redis.yaml", "auth: {enabled: true}\nmaster: {count: 1}\n"),
    ]);
    let assumption = "Assumed: chart/ is installed with chart/values-redis.yaml";
    let text = review(&team, "sed -i s/1/2/ chart/values-redis.yaml");
    assert!(text.contains(assumption) && text.contains("+master: {count: 2}"), "{text}");
    assert_eq!(team.run(&with_programs("cs diff --fail-on data-loss")).0, 1);
    let text = review(&team, "git checkout -q .; sed -i s/small/large/ chart/values.yaml");
    assert!(text.contains(assumption) && text.contains("small -> large"), "{text}");
}
