//! A review invents nothing, blames no other application, and reads all that it can.

use super::diff::{CLAIM, FLUX, with_programs, without_project};
use crate::team::requests::signed_sources::deployment;
use crate::team::requests::team::{Team, config_map};

const CHART: (&str, &str) = ("chart/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n");
const SIZE: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: {size: '{{ .Values.size }}'}\n";

/// Makes a project of the repository, and starts the branch `two`.
const INIT: &str = "cs init --person alice; save; git push -q origin main; branch two";

fn application(helm: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: web, namespace: argocd}}\n\
         spec: {{source: {{repoURL: 'https://git.example/shop', path: chart, helm: {helm}}}, destination: {{namespace: shop}}}}\n"
    )
}

/// The review of an edit, which must end with this code for `--fail-on outage`.
#[track_caller]
fn review(team: &Team, edit: &str, code: i32) -> String {
    team.says(&with_programs(&format!("{edit}; cs -q diff --fail-on outage")), code, "")
}

#[test]
fn a_file_that_no_entry_point_reaches_is_text_and_not_understood() {
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        ("app/kustomization.yaml", "resources: [a.yaml]\n"),
        ("app/a.yaml", &config_map("a")),
        ("app/tests/claim.yaml", CLAIM),
    ]);
    let printed = review(&team, "rm app/tests/claim.yaml", 1);
    assert!(printed.contains("-kind: PersistentVolumeClaim"), "{printed}");
    assert!(!printed.contains("DATA-LOSS") && !printed.contains("to destroy"), "{printed}");
}

#[test]
fn applications_that_only_may_read_a_file_leave_its_review_as_it_is() {
    let web = FLUX.replace("./app", "./apps/web");
    let team =
        without_project(&[("clusters/prod/app.yaml", &web), ("apps/web/a.yaml", &config_map("a"))]);
    let edit = "sed -i s/one/two/ apps/web/a.yaml";
    let alone = review(&team, edit, 0);

    team.ok("git checkout -q .");
    let source = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
        metadata: {name: other, namespace: flux-system}\nspec: {url: 'https://git.example/other'}\n";
    let namesake =
        web.replace("name: app", "name: other").replace("name: flux-system}", "name: other}");
    team.write("clusters/prod/other.yaml", &format!("{source}---\n{namesake}"));
    team.write("clusters/lab/probe.yaml", &FLUX.replace("./app", "./apps/probe"));
    team.write("clusters/lab/kustomization.yaml", "resources: [probe.yaml, agent]\n");
    team.write(
        "clusters/lab/agent/kustomization.yaml",
        "resources: ['https://git.example/vendor/agent//deploy?ref=v1']\nreplicas: [{name: agent, count: 1}]\n",
    );
    team.write("apps/probe/b.yaml", &config_map("b"));
    team.ok("save; git push -q origin main");
    assert_eq!(review(&team, edit, 0), alone);

    // What only the cluster that does not build reads is shown, with the download that would tell more.
    let printed = review(&team, "git checkout -q .; sed -i s/one/two/ apps/probe/b.yaml", 1);
    assert!(printed.contains("two") && printed.contains("--download"), "{printed}");
}

#[test]
fn an_application_that_cannot_be_built_reads_its_folder_in_any_spelling() {
    for folder in [".", "./chart"] {
        let with_plugin = application("{}")
            .replace("name: web", "name: all")
            .replace("path: chart, helm: {}", &format!("path: {folder}, plugin: {{name: own}}"));
        let team = without_project(&[
            ("root/web.yaml", &application("{}")),
            ("root/all.yaml", &with_plugin),
            CHART,
            ("chart/templates/web.yaml", SIZE),
            ("chart/values.yaml", "size: small\n"),
        ]);
        let printed = review(&team, "sed -i s/small/large/ chart/values.yaml", 1);
        assert!(printed.contains("Application argocd/all"), "{folder}: {printed}");
    }
}

#[test]
fn a_missing_file_of_values_is_named_where_it_was_sought_and_once() {
    let team = without_project(&[
        ("root/web.yaml", &application("{valueFiles: [prod.yaml]}")),
        (
            "root/other.yaml",
            &application("{}")
                .replace("name: web", "name: other")
                .replace("namespace: shop", "namespace: lab"),
        ),
        CHART,
        ("chart/templates/web.yaml", SIZE),
        ("chart/values.yaml", "size: small\n"),
    ]);
    let printed = review(&team, "sed -i s/shop}/store}/ root/web.yaml", 2);
    assert!(printed.contains("looks for it at chart/prod.yaml"), "{printed}");
    assert_eq!(printed.matches("prod.yaml does not exist").count(), 1, "{printed}");
}

#[test]
fn an_edit_that_cannot_be_rendered_is_shown_as_text() {
    let dependency =
        "dependencies: [{name: relay, version: 1.0.0, repository: 'https://charts.example'}]\n";
    let team = without_project(&[
        ("root/web.yaml", &application("{}")),
        (CHART.0, &format!("{}{dependency}", CHART.1)),
        ("chart/templates/web.yaml", SIZE),
        ("chart/values.yaml", "size: small\nrelay:\n  host: old.example\n"),
    ]);
    let printed = review(&team, "sed -i 's/old/new/; s/small/large/' chart/values.yaml", 1);
    assert!(printed.contains("small -> large") && printed.contains("new.example"), "{printed}");
}

#[test]
fn a_secret_changes_only_if_its_values_do() {
    let secret = "apiVersion: v1\nkind: Secret\n\
        metadata: {name: login, labels: {helm.sh/chart: 'web-{{ .Chart.Version }}'}}\n\
        stringData:\n  seed: {{ randAlphaNum 20 | quote }}\n  table: {{ .Values.table }}\n";
    let team = without_project(&[
        ("root/web.yaml", &application("{}")),
        CHART,
        ("chart/templates/secret.yaml", secret),
        ("chart/values.yaml", "table: first-sample\n"),
    ]);
    let printed = review(&team, "sed -i s/1.0.0/1.0.1/ chart/Chart.yaml", 0);
    assert!(printed.contains("not compared: Secret shop/login"), "{printed}");
    assert!(!printed.contains("table"), "{printed}");
    let printed = review(&team, "sed -i s/first/second/ chart/values.yaml", 0);
    assert!(printed.contains("A hidden value changes, among: table"), "{printed}");
    assert!(!printed.contains("seed") && !printed.contains("second-sample"), "{printed}");

    // A plan says the same, and the check confirms it.
    team.ok(&with_programs(&format!("git checkout -q .; {INIT}")));
    team.says(&with_programs("sed -i s/1.0.0/1.0.1/ chart/Chart.yaml; check"), 11, "");
    let printed = team.ok("cs review plans/two");
    assert!(printed.contains("not compared: Secret shop/login"), "{printed}");
    assert!(!printed.contains("may change") && !printed.contains("table"), "{printed}");
    team.ok(&with_programs("approve alice; check"));
}

#[test]
fn encrypted_values_are_placeholders_unless_they_are_switches() {
    let encrypted =
        "token: ENC[AES256_GCM,data:AAAA,iv:AAAA,tag:AAAA,type:str]\nsops: {version: 3.9.0}\n";
    let team = without_project(&[
        ("root/web.yaml", &application("{valueFiles: ['secrets://secrets.yaml']}")),
        CHART,
        ("chart/templates/web.yaml", SIZE),
        ("chart/values.yaml", "size: small\n"),
        ("chart/secrets.yaml", encrypted),
    ]);
    assert!(review(&team, "sed -i s/small/large/ chart/values.yaml", 0).contains("small -> large"));
    let plan = format!(
        "git checkout -q .; {INIT}; sed -i s/small/large/ chart/values.yaml; cs plan; rm -r plans"
    );
    team.says(&with_programs(&plan), 0, "small -> large");
    // The plans of a project without the setting stay as they are.
    let without = "sed -i /helm-secrets/d countersign.toml; cs diff -- chart; git checkout -q countersign.toml";
    team.says(&with_programs(without), 0, "set `helm-secrets = true`");
    let edit = "sed -i s/type:str/type:bool/ chart/secrets.yaml; save; sed -i s/large/huge/ chart/values.yaml";
    assert!(review(&team, edit, 1).contains("has an encrypted switch or number"));
}

#[test]
fn a_command_runs_beside_a_submodule_whose_change_is_not_understood() {
    let team = without_project(&[("web.in", &deployment("web"))]);
    let point = "git update-index --add --cacheinfo 160000,$(git rev-parse HEAD),hooks";
    team.ok(&format!("mkdir hooks; {point}; git commit -qm Hooks"));
    let diff = "git commit -qm Edit; cs diff HEAD --render 'cat web.in' --allow-unsandboxed --fail-on outage";
    team.says(&format!("sed -i s/:1.0/:1.1/ web.in; git add web.in; {diff}"), 0, "1.0 -> 1.1");
    team.says(&format!("{point}; {diff}"), 1, "Not understood: hooks");
}

#[test]
fn a_plan_of_a_module_shows_an_edited_provisioner() {
    let module = "resource \"terraform_data\" \"job\" {\n  provisioner \"local-exec\" {\n    command = \"echo early\"\n  }\n}\n\n\n\n\
        resource \"terraform_data\" \"web\" {\n  input = \"one\"\n}\n";
    let team = without_project(&[("infra/main.tf", module)]);
    team.ok(&with_programs(
        "tofu -chdir=infra init; tofu -chdir=infra apply -auto-approve; cs init --person alice; save; git push -q origin main; branch two",
    ));
    let plan = "sed -i 's/early/late/; s/\"one/\"two/' infra/main.tf; cs plan";
    let printed = team.says(&with_programs(plan), 0, "echo late");
    assert!(printed.contains("one -> two") && !printed.contains("input = "), "{printed}");
}

#[test]
fn a_chart_that_is_not_downloaded_has_its_versions_in_the_first_line_and_one_gap() {
    let remote = application("{}")
        .replace("https://git.example/shop", "https://charts.example")
        .replace("path: chart", "chart: relay, targetRevision: 1.0.0");
    let team = without_project(&[("root/web.yaml", &remote)]);
    let printed = team.ok(&with_programs("sed -i s/1.0.0/1.1.0/ root/web.yaml; cs -q diff"));
    assert!(printed.starts_with("Chart relay 1.0.0 -> 1.1.0."), "{printed}");
    assert_eq!(printed.matches("downloaded").count(), 1, "{printed}");
}

#[test]
fn a_secret_provider_class_keeps_its_namespace() {
    let class = "apiVersion: secrets-store.csi.x-k8s.io/v1\nkind: SecretProviderClass\n\
        metadata: {name: keys, namespace: shop}\nspec: {provider: azure}\n";
    let team = without_project(&[("clusters/prod/app.yaml", FLUX), ("app/keys.yaml", class)]);
    team.says(&with_programs("sed -i s/azure/vault/ app/keys.yaml; cs diff"), 0, "shop/keys");
}

#[test]
fn a_new_remote_base_reads_like_no_deletion_and_still_counts_as_one() {
    let overlay = "namespace: shop\nresources:\n- claim.yaml\n";
    let team = without_project(&[("prod/kustomization.yaml", overlay), ("prod/claim.yaml", CLAIM)]);
    let printed =
        review(&team, "echo '- https://git.example/base.yaml' >> prod/kustomization.yaml", 2);
    assert!(!printed.contains("DATA-LOSS") && !printed.contains("to destroy"), "{printed}");
    assert!(printed.contains("count as deleted to be safe"), "{printed}");
}
