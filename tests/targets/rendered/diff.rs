//! `diff` finds by itself what `init` finds, and reviews it as `plan` does.

use serde_json::Value;

use crate::support::programs::kubectl;
use crate::team::requests::team::Team;

pub(super) const CLAIM: &str = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: uploads, namespace: shop}\n\
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";
const CHART: (&str, &str) = ("chart/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n");
pub(super) const FLUX: &str = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
    metadata: {name: app, namespace: flux-system}\n\
    spec: {path: ./app, prune: true, sourceRef: {kind: GitRepository, name: flux-system}}\n";
const ARGO: &str = "apiVersion: argoproj.io/v1alpha1\nkind: Application\n\
    metadata: {name: app, namespace: argocd}\n\
    spec: {source: {repoURL: 'https://git.example/shop', path: app}, destination: {namespace: shop}}\n";

/// A repository with these files on `main`, and without a project.
pub(super) fn without_project(files: &[(&str, &str)]) -> Team {
    let team = Team::new("", files);
    team.ok("git switch -q main; git rm -qr countersign.toml trust.json policies manifests; save; git push -q origin main");
    team
}

pub(super) fn with_programs(script: &str) -> String {
    format!("PATH={}:$PATH; {script}", kubectl().display())
}

/// What a review says about the change and the policies, without names and digests.
fn substance(review: &Value) -> [&Value; 4] {
    ["changes", "class", "impact", "environment"].map(|key| review.get(key).unwrap())
}

#[test]
fn diff_without_a_project_agrees_with_plan_after_init() {
    let app = [("app/claim.yaml", CLAIM), ("app/kustomization.yaml", "resources: [claim.yaml]\n")];
    let overlay = ("prod/kustomization.yaml", "namespace: shop\nresources: [../app]\n");
    let template = CLAIM.replace("uploads", "'{{ .Values.claim }}'");
    let chart = [
        CHART,
        ("chart/templates/claim.yaml", &template),
        ("chart/values.yaml", "claim: uploads\n"),
    ];
    let rename = "echo 'namePrefix: eu-' >> app/kustomization.yaml";
    for (files, edit) in [
        ([&app[..], &[overlay]].concat(), rename),
        (chart.to_vec(), "echo 'claim: files' > chart/values.yaml"),
        ([&app[..], &[("clusters/prod/app.yaml", FLUX)]].concat(), rename),
        ([&app[..], &[("root/app.yaml", ARGO)]].concat(), rename),
    ] {
        let team = without_project(&files);
        let draft = team.json(&with_programs(&format!("{edit}; cs diff")));
        assert_eq!(draft["class"], "data-loss", "{draft:#}");
        assert_eq!(draft["reviews"].as_array().unwrap().len(), 1, "{draft:#}");

        team.ok(&with_programs(&format!(
            "git checkout -q .; cs init --person alice; save; git push -q origin main; branch two; {edit}; cs plan"
        )));
        let planned = team.json("cs review plans/two");
        assert_eq!(substance(&draft["reviews"][0]), substance(&planned[0]), "{edit}");
    }
}

#[test]
fn a_chart_without_usable_defaults_is_built_with_the_values_of_its_tests() {
    let template = CLAIM.replace("uploads", "'{{ required \"a name\" .Values.claim }}'");
    let team = without_project(&[
        CHART,
        ("chart/templates/claim.yaml", &template),
        ("chart/ci/small-values.yaml", "claim: uploads\n"),
    ]);
    let script = with_programs("sed -i s/1Gi/2Gi/ chart/templates/claim.yaml; cs diff");
    let printed = team.says(&script, 0, "1Gi -> 2Gi");
    assert!(printed.contains("The review uses chart/ci/small-values.yaml"), "{printed}");
}

#[test]
fn nothing_is_downloaded_unasked() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let url = format!("https://{}/charts", listener.local_addr().unwrap());
    let chart =
        format!("{}dependencies: [{{name: db, version: 1.0.0, repository: '{url}'}}]\n", CHART.1);
    let team = without_project(&[(CHART.0, &chart)]);
    let script = with_programs("echo 'db: {size: 2}' > chart/values.yaml; cs diff");
    assert!(team.says(&script, 0, "Not downloaded").contains("Not rendered: effect unknown"));
    assert!(listener.accept().is_err());
}

#[test]
fn a_module_is_reviewed_from_its_json_and_pinned_by_its_first_plan() {
    let module = |input: &str| {
        format!("resource \"terraform_data\" \"web\" {{\n  input = \"{input}\"\n}}\n")
    };
    let team = without_project(&[("infra/main.tf", &module("one"))]);
    let apply = "tofu -chdir=infra apply -auto-approve";
    team.ok(&with_programs(&format!("tofu -chdir=infra init; {apply}; cs init --person alice; save; git push -q origin main; branch two")));
    assert!(!team.read("countersign.toml").contains("lineage"));

    team.write("infra/main.tf", &module("two"));
    let show =
        "tofu -chdir=infra plan -out ../../tfplan; tofu -chdir=infra show -json ../../tfplan";
    team.says(&with_programs(&format!("{show} | cs diff -")), 0, "input one -> two");
    team.says(&with_programs("cs plan"), 0, "First plan of this target, for the Terraform state");
    team.says(
        &with_programs(
            "approve alice; merge; cs apply plans/prod --trusted .; save; git push -q origin main; branch three",
        ),
        0,
        "Applied",
    );

    let unplanned = team.ok("echo '# a' >> infra/main.tf; cs plan --name a --source-only offline");
    assert!(!unplanned.contains("state is missing"), "{unplanned}");
    team.ok("git checkout infra; rm -r plans/a");
    team.says(&with_programs("rm infra/*.tfstate*; cs plan"), 0, "The Terraform state is missing");
    team.ok(&with_programs(apply));
    team.write("infra/main.tf", &module("three"));
    team.says(&with_programs("cs plan"), 13, "another state than before");
}
