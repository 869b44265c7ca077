//! On generated repositories, a review shows every edit, invents nothing, names nothing unrelated, and has
//! all environments in its first line. Git, Kustomize and Helm say what is right.

use countersign_manifest::{Limits, read};
use proptest::sample::subsequence;
use proptest::test_runner::{Config, TestRng, TestRunner};

use super::diff::{FLUX, with_programs, without_project};
use super::nothing_invented::CHART;
use crate::team::requests::signed_sources::deployment;
use crate::team::requests::team::Team;

const ENVIRONMENTS: [&str; 2] = ["prod", "staging"];
const APPLICATIONS: [&str; 4] = ["cart", "mail", "search", "tax"];
/// The applications that are releases, and the tag in their charts. The second chart ignores its value.
const CHARTS: [(&str, &str); 2] = [("search", "{{ .Values.tag }}"), ("tax", "1.0")];

fn is_release(name: &str) -> bool {
    CHARTS.iter().any(|(chart, _)| *chart == name)
}

fn manifest(name: &str, tag: &str) -> String {
    if !is_release(name) {
        return deployment(name).replace(":1.0", &format!(":{tag}"));
    }
    format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: {name}}}\nspec:\n  interval: 1h\n  \
         chart: {{spec: {{chart: charts/{name}, sourceRef: {{kind: GitRepository, name: flux-system, namespace: flux-system}}}}}}\n  \
         values: {{tag: '{tag}'}}\n"
    )
}

/// What the renderers make of one environment.
fn build(team: &Team, environment: &str) -> String {
    let mut built = team.ok(&with_programs(&format!("kubectl kustomize apps/{environment}")));
    for document in read::documents(&built.clone(), &Limits::default()).unwrap() {
        let object = &document.value;
        if object["kind"] == "HelmRelease" {
            let chart = object["spec"]["chart"]["spec"]["chart"].as_str().unwrap();
            let values = &object["spec"]["values"];
            built +=
                &team.ok(&with_programs(&format!("echo '{values}' | helm template {chart} -f -")));
        }
    }
    built
}

/// Each environment has an overlay for every application, and lists only some of them.
fn write_repository(team: &Team, listed: &[Vec<&str>; 2]) {
    for (name, tag) in CHARTS {
        team.write(&format!("charts/{name}/Chart.yaml"), &CHART.replace("web", name));
        let template = deployment(name).replace(":1.0", &format!(":{tag}"));
        team.write(&format!("charts/{name}/templates/all.yaml"), &template);
    }
    for (environment, listed) in ENVIRONMENTS.iter().zip(listed) {
        let folder = format!("apps/{environment}");
        team.write(&format!("clusters/{environment}/app.yaml"), &FLUX.replace("./app", &folder));
        team.write(&format!("{folder}/kustomization.yaml"), &format!("resources: {listed:?}\n"));
        for name in APPLICATIONS {
            team.write(&format!("{folder}/{name}/all.yaml"), &manifest(name, "1.0"));
            team.write(
                &format!("{folder}/{name}/kustomization.yaml"),
                "namespace: shop\nresources: [all.yaml]\n",
            );
        }
    }
    team.ok("git add -A; git commit -q --allow-empty -m Start");
}

#[test]
fn a_review_agrees_with_git_and_kustomize() {
    let team = without_project(&[("README.md", "The shop\n")]);
    let overlays = ENVIRONMENTS.map(|environment| APPLICATIONS.map(|name| (environment, name)));
    let listed = ENVIRONMENTS.map(|_| subsequence(APPLICATIONS.to_vec(), 1..=3));
    let changes = (listed, subsequence(overlays.concat(), 2..=4));
    let config =
        Config { cases: 5, max_shrink_iters: 5, failure_persistence: None, ..Config::default() };
    let seed = TestRng::deterministic_rng(config.rng_algorithm);
    let result = TestRunner::new_with_rng(config, seed).run(&changes, |(listed, edited)| {
        write_repository(&team, &listed);
        for (number, (environment, name)) in edited.iter().enumerate() {
            let text = manifest(name, &format!("edit{number}"));
            team.write(&format!("apps/{environment}/{name}/all.yaml"), &text);
        }
        let review = team.ok(&with_programs("git commit -qam Edit; cs -q diff HEAD"));
        let of_git = team.ok("git show --format=");
        let built = ENVIRONMENTS.map(|name| build(&team, name));

        for number in 0..edited.len() {
            assert!(review.contains(&format!("edit{number}")), "{review}");
        }
        for name in APPLICATIONS {
            let changes = built.iter().any(|objects| objects.contains(&format!("{name}:edit")));
            assert_eq!(review.contains(&format!("Deployment shop/{name}")), changes, "{review}");
            assert_eq!(review.contains(name), of_git.contains(name), "{name}: {review}");
        }
        let first = review.lines().next().unwrap();
        assert!(first.len() <= 100, "{review}");
        for (environment, objects) in ENVIRONMENTS.iter().zip(&built) {
            assert_eq!(first.contains(environment), objects.contains("edit"), "{review}");
        }
        Ok(())
    });
    result.unwrap();
}

#[test]
fn long_names_of_clusters_and_objects_leave_the_first_line_within_100_characters() {
    let name = "payment-reconciliation-worker-for-european-merchants-and-their-banks";
    let clusters = ["frankfurt-shared-services-blue-0001", "amsterdam-shared-services-green-002"];
    let roots = clusters.map(|cluster| format!("clusters/{cluster}/app.yaml"));
    let web = super::WEB.replace("name: web, namespace", &format!("name: {name}, namespace"));
    for edit in [
        "s/replicas: 2/replicas: 3/",
        "s/replicas: 2/replicas: 0/",
        "s/web:1/web:2/",
        "s/^spec:/spec: [/",
    ] {
        let flux = super::diff::FLUX;
        let files = [(roots[0].as_str(), flux), (roots[1].as_str(), flux), ("app/web.yaml", &web)];
        let team = super::diff::without_project(&files);
        let command = format!("sed -i '{edit}' app/web.yaml; cs -q diff || true");
        let text = team.ok(&super::diff::with_programs(&command));
        let first = text.split("\n\n").next().unwrap().lines().next().unwrap();
        assert!(first.len() <= 100 && first.ends_with('.'), "{text}");
        assert!(first.contains("in 2 targets") || first.contains(clusters[1]), "{text}");
    }
}

#[test]
fn a_long_text_is_printed_once_beside_a_missing_download() {
    let overlay = "resources: ['https://git.example/vendor/base.yaml']
configMapGenerator: [{name: rules, files: [rules.yaml]}]\n";
    let team = super::diff::without_project(&[
        ("clusters/prod/app.yaml", super::diff::FLUX),
        ("app/kustomization.yaml", overlay),
        ("app/rules.yaml", "# none\n"),
    ]);
    let rules = (0..20).map(|number| format!("alert number {number} fires\n"));
    team.write("app/rules.yaml", &rules.collect::<String>());
    let text = team.ok(&super::diff::with_programs("cs -q diff"));
    assert_eq!(text.matches("alert number 7 fires").count(), 1, "{text}");
}
