//! Flux renders the old chart with the new values until the chart gets a new version.

use super::WEB;
use super::diff::{FLUX, with_programs, without_project};
use super::nothing_invented::review;
use crate::team::requests::team::Team;

const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n\
    metadata: {name: web, namespace: shop}\nspec:\n  values: {web: {size: small}}\n  \
    chart: {spec: {chart: chart, sourceRef: {kind: GitRepository, name: flux-system}}}\n";
const SIZE: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: {size: '{{ .Values.web.size }}'}\n";
const WAITS: &str = "Flux waits for a new version of the chart";

fn team() -> Team {
    without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/release.yaml", RELEASE),
        ("chart/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n"),
        ("chart/templates/size.yaml", SIZE),
        ("chart/templates/web.yaml", WEB),
    ])
}

#[test]
fn the_edit_of_a_template_waits_and_keeps_its_class() {
    let team = team();
    let text = review(&team, "sed -i s/web:1/web:2/ chart/templates/web.yaml");
    assert!(text.contains(" A chart is not released yet.\n") && text.contains(WAITS), "{text}");
    assert!(text.contains("unreleased_chart") && !text.contains("restart"), "{text}");

    let text = review(
        &team,
        "rm chart/templates/web.yaml; echo 'description: A shop' >> chart/Chart.yaml",
    );
    assert!(text.starts_with("OUTAGE (possible)") && text.contains(WAITS), "{text}");
    assert_eq!(team.run(&with_programs("cs diff --fail-on outage")).0, 2);

    for release in [
        "sed -i s/1.0.0/1.0.1/ chart/Chart.yaml",
        "git checkout -q chart/Chart.yaml; sed -i 's/chart: chart,/& reconcileStrategy: Revision,/' app/release.yaml",
    ] {
        let text = review(&team, release);
        assert!(text.starts_with("OUTAGE:") && !text.contains("unreleased_chart"), "{text}");
    }
}

#[test]
fn new_values_reach_the_old_chart() {
    let team = team();
    let text =
        review(&team, "sed -i s/small/large/ app/release.yaml; echo A shop > chart/README.md");
    assert!(!text.contains("unreleased_chart"), "{text}");
    let text = review(&team, "sed -i s/web:1/web:2/ chart/templates/web.yaml");
    assert_eq!(text.matches(WAITS).count(), 1, "{text}");

    let text =
        review(&team, "sed -i 's/^  values:/  targetNamespace: store\\n&/' app/release.yaml");
    assert!(text.contains("unreleased_chart") && !text.contains(WAITS), "{text}");
}

#[test]
fn a_value_that_is_renamed_on_both_sides_is_missed_by_the_old_chart() {
    let rename = "sed -i 's/web: {size/shop: {size/' app/release.yaml; sed -i s/Values.web/Values.shop/ chart/templates/size.yaml";
    for (template, effect) in [
        (SIZE.to_owned(), "which then fails"),
        (
            format!("{{{{ if .Values.web }}}}\n{SIZE}{{{{ end }}}}\n"),
            "which then deletes ConfigMap web",
        ),
        (
            SIZE.replace(".Values.web.size", "(.Values.web).size"),
            "deploys its own version of ConfigMap web",
        ),
    ] {
        let team = team();
        team.write("chart/templates/size.yaml", &template);
        let text = review(&team, &format!("git commit --allow-empty -qam Template; {rename}"));
        let words = Vec::from_iter(text.split_whitespace().filter(|word| *word != ">")).join(" ");
        assert!(words.contains(effect), "{text}");
        if !effect.ends_with("fails") {
            assert_eq!(team.run(&with_programs("cs diff --fail-on data-loss")).0, 1);
        }
    }
}
