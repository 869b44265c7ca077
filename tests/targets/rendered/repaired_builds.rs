//! A change that repairs a build is compared with what the cluster still has.

use super::WEB;
use super::diff::{FLUX, without_project};
use super::nothing_invented::review;
use crate::team::requests::team::config_map;

const SECRET_READER: &str =
    "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: all}
rules: [{apiGroups: [''], resources: [secrets], verbs: [list]}]\n";

#[test]
fn a_repair_raises_no_alarm_for_what_the_last_build_had() {
    let files = [
        ("app/kustomization.yaml", "resources: [role.yaml]\n"),
        ("app/role.yaml", SECRET_READER),
        ("cluster/app.yaml", FLUX),
    ];
    let break_build = "sed -i s/role/rule/ app/kustomization.yaml; git commit -qam break";
    let repair = "sed -i s/rule/role/ app/kustomization.yaml";
    for files in [&files[..2], &files[..]] {
        for (meanwhile, is_new) in [("true", false), ("sed -i s/list/watch/ app/role.yaml", true)] {
            let edit =
                format!("{break_build}; {meanwhile}; git commit -qam wait --allow-empty; {repair}");
            let text = review(&without_project(files), &edit);
            assert!(text.contains("+resources: [role.yaml]"), "{text}");
            assert_eq!(text.contains("DENIED by policy escalation"), is_new, "{text}");
        }
    }
}

#[test]
fn going_back_from_a_misspelt_component_prunes_nothing() {
    let flux = FLUX.replace("path: ", "components: [../extra], path: ");
    let component =
        "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nresources: [a.yaml]\n";
    let team = without_project(&[
        ("cluster/app.yaml", &flux),
        ("app/web.yaml", WEB),
        ("extra/kustomization.yaml", component),
        ("extra/a.yaml", &config_map("a")),
    ]);
    let text = review(
        &team,
        "sed -i s/extra/exrta/ cluster/app.yaml; git commit -qam break; sed -i s/exrta/extra/ cluster/app.yaml",
    );
    assert!(text.contains("Repairs the build") && !text.contains("OUTAGE"), "{text}");
    assert!(text.contains("-spec: {components: [../exrta]"), "{text}");
}

#[test]
fn a_repair_recalls_nothing_that_was_pruned_in_between() {
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("cluster/a.yaml", &config_map("a")),
        ("app/role.yaml", SECRET_READER),
    ]);
    let text = review(
        &team,
        "mv cluster/app.yaml ../app.yaml; git commit -qam remove
        sed 's|./app|./pap|' ../app.yaml > cluster/app.yaml; git add -A; git commit -qm break
        cp ../app.yaml cluster/app.yaml",
    );
    assert!(text.contains("DENIED by policy escalation"), "{text}");
}

#[test]
fn a_repair_keeps_the_settings_that_took_effect_without_a_build() {
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/web.yaml", WEB)]);
    let text = review(
        &team,
        "sed -i 's|./app|./pap, serviceAccountName: limited|' cluster/app.yaml; git commit -qam break
        git checkout HEAD^ -- cluster",
    );
    assert!(text.contains("[identity]"), "{text}");
}

#[test]
fn a_build_that_broke_long_ago_is_recalled_too() {
    let team = without_project(&[
        ("app/kustomization.yaml", "resources: [role.yaml]\n"),
        ("app/role.yaml", SECRET_READER),
        ("cluster/app.yaml", FLUX),
    ]);
    let text = review(
        &team,
        "sed -i s/role/rule/ app/kustomization.yaml; git commit -qam break
        for day in $(seq 25); do git commit -qm $day --allow-empty; done
        sed -i s/rule/role/ app/kustomization.yaml",
    );
    assert!(text.contains("Repairs the build") && !text.contains("DENIED"), "{text}");
}

#[test]
fn an_earlier_break_that_was_mended_is_not_taken_for_this_one() {
    let files = [
        ("app/kustomization.yaml", "resources: [role.yaml]\n"),
        ("app/role.yaml", SECRET_READER),
        ("cluster/app.yaml", FLUX),
    ];
    for files in [&files[..2], &files[..]] {
        let team = without_project(files);
        team.write("a.txt", &config_map("a"));
        let text = review(
            &team,
            "echo 'resources: [a.yaml]' > app/kustomization.yaml; git commit -qam break
            mv a.txt app/a.yaml; git add app; git commit -qm mend; git rm -q app/a.yaml; git commit -qm again
            for day in $(seq 12); do git commit -qm $day --allow-empty; done
            echo 'resources: [role.yaml]' > app/kustomization.yaml",
        );
        assert!(text.contains("DENIED by policy escalation"), "{text}");
    }
}
