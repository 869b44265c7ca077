//! A review states no guess about what is deployed as a fact.

use super::diff::{CLAIM, FLUX, with_programs, without_project};
use super::nothing_invented::{CHART, application, review};
use crate::team::requests::team::config_map;

#[test]
fn a_file_that_git_ignores_breaks_no_overlay() {
    for patterns in ["secrets/\n", "*.env\n", "*.env\n!db.env\n", "/secrets\n"] {
        let team = without_project(&[
            (".gitignore", patterns),
            ("app/kustomization.yaml", "resources: [a.yaml]\n"),
            ("app/a.yaml", &config_map("a")),
        ]);
        team.ok("echo 'secretGenerator: [{name: db, files: [secrets/db.env]}]' >>app/kustomization.yaml");
        let is_ignored = team.run("git check-ignore app/secrets/db.env").0 == 0;
        let (code, text) = team.run(&with_programs("cs -q diff --fail-on data-loss"));
        assert_eq!(text.contains("BROKEN"), !is_ignored, "{patterns}: {text}");
        assert_ne!(code, 0, "{text}");
    }
}

#[test]
fn an_unread_submodule_makes_no_overlay_read_the_others() {
    let overlay = "resources: [../base/web]\n";
    let team = without_project(&[
        ("one/kustomization.yaml", overlay),
        ("two/kustomization.yaml", overlay),
    ]);
    team.ok("mkdir base; git update-index --add --cacheinfo 160000,$(git rev-parse HEAD),base; git commit -qm base");
    let text = review(&team, "echo 'namespace: shop' >>one/kustomization.yaml");
    assert!(text.contains("effect unknown") && !text.contains("two"), "{text}");
}

#[test]
fn an_object_that_another_guessed_target_adds_may_only_move() {
    let team = without_project(&[
        ("one/kustomization.yaml", "resources:\n- a.yaml\n- claim.yaml\n"),
        ("one/a.yaml", &config_map("a")),
        ("one/claim.yaml", CLAIM),
        ("two/kustomization.yaml", "resources:\n- b.yaml\n"),
        ("two/b.yaml", &config_map("b")),
    ]);
    let text = review(&team, "sed -i /claim/d one/kustomization.yaml");
    assert!(text.starts_with("DATA-LOSS") && !text.contains("(possible)"), "{text}");
    let text =
        review(&team, "git mv one/claim.yaml two; echo '- claim.yaml' >>two/kustomization.yaml");
    assert!(text.starts_with("DATA-LOSS (possible)") && text.contains("takes it over"), "{text}");
}

#[test]
fn what_leaves_a_broken_build_may_never_have_been_applied() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/kustomization.yaml", "resources: [a.yaml, claim.yaml, missing.yaml]\n"),
        ("app/a.yaml", &config_map("a")),
        ("app/claim.yaml", CLAIM),
        ("root/db.yaml", &application("path: db").replace("name: app", "name: db")),
        ("db/kustomization.yaml", "resources: [claim.yaml]\nnamePrefix: db-\n"),
        ("db/claim.yaml", CLAIM),
    ]);
    team.ok("sed -i 's/spec: {/&syncPolicy: {automated: {prune: true}}, /' root/*.yaml; git commit -qam prune");
    let text = review(&team, "echo 'resources: [a.yaml]' >app/kustomization.yaml");
    assert!(text.starts_with("DATA-LOSS (possible)") && text.contains("ever applied"), "{text}");
    let text = review(&team, "sed -i s/db-/new-/ db/kustomization.yaml");
    assert!(text.starts_with("DATA-LOSS") && !text.contains("ever applied"), "{text}");
}

#[test]
fn init_makes_no_target_of_an_archive() {
    let team = without_project(&[
        ("app/kustomization.yaml", "resources: [a.yaml]\nnamespace: shop\n"),
        ("app/a.yaml", &config_map("a")),
        ("archive/old/kustomization.yaml", "resources: [b.yaml]\nnamespace: shop\n"),
        ("archive/old/b.yaml", &config_map("b")),
        ("DISABLED/claim.yaml", CLAIM),
    ]);
    let paths = team.ok(&with_programs(
        "cs -q init --person alice >/dev/null 2>&1; grep '^path' countersign.toml",
    ));
    assert!(paths.contains("\"app\"") && paths.lines().count() == 1, "{paths}");
}

#[test]
fn a_built_manifest_with_an_invalid_name_is_no_file() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("'<path:secret/web#name>'")),
    ]);
    team.ok(&with_programs("cs -q init --person alice; git add -A; git commit -qm project"));
    let text = review(&team, "sed -i s/one/two/ app/a.yaml");
    assert!(text.starts_with("Changes ConfigMap") && !text.contains("rendered:"), "{text}");
}

#[test]
fn an_emptied_kustomization_breaks_the_build_if_kustomize_refuses_it() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/kustomization.yaml", "resources: [a.yaml, ../base]\n"),
        ("app/a.yaml", &config_map("a")),
        ("base/kustomization.yaml", "resources: [claim.yaml]\n"),
        ("base/claim.yaml", CLAIM),
    ]);
    for text in ["# Nothing.", "kind: Kustomization", "resources:", "resources: []"] {
        for directory in ["base", "app"] {
            team.ok(&format!("git checkout -q .; echo '{text}' >{directory}/kustomization.yaml"));
            let is_refused = team.run(&with_programs("kustomize build app")).0 != 0;
            let (_, review) = team.run(&with_programs("cs -q diff"));
            assert_eq!(review.contains("BROKEN"), is_refused, "{directory}, {text}: {review}");
        }
    }
}

#[test]
fn init_gives_no_directory_the_namespace_of_an_unrelated_one() {
    let team = without_project(&[
        ("monitoring/kustomization.yaml", "resources: [a.yaml]\nnamespace: monitoring\n"),
        ("monitoring/a.yaml", &config_map("a")),
        ("web/b.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: b}\n"),
    ]);
    let table = team.ok(&with_programs("cs -q init --person alice >/dev/null 2>&1; sed -n '/^path = \"web\"/,/^$/p' countersign.toml"));
    assert!(table.contains("\"default\""), "{table}");
}

#[test]
fn an_old_error_is_not_new_in_a_namesake_or_after_a_rename() {
    let set = "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {name: all, namespace: argocd}\n\
        spec:\n  generators: [{list: {elements: [{dir: one}, {dir: two}]}}]\n  template:\n    metadata: {name: same}\n    \
        spec: {source: {repoURL: 'https://git.example/shop', path: '{{dir}}'}, destination: {namespace: shop}}\n";
    let team = without_project(&[
        ("root/set.yaml", set),
        ("one/a.yaml", &config_map("a")),
        ("two/kustomization.yaml", "resources: [b.yaml, missing.yaml]\n"),
        ("two/b.yaml", &config_map("b")),
    ]);
    let text = review(&team, "sed -i s/one/two/ one/a.yaml two/b.yaml");
    assert!(!text.contains("BROKEN"), "{text}");
    let (_, text) =
        team.run(&with_programs("sed -i 's/same/\"{{dir}}\"/' root/set.yaml; cs -q diff"));
    assert!(text.contains("a new application does not build"), "{text}");
}

#[test]
fn settings_beside_manifests_are_not_understood() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("root/values.yaml", "tls: true\n"),
        ("app/a.yaml", &config_map("a")),
    ]);
    let (code, text) = team
        .run(&with_programs("echo 'tls: false' >root/values.yaml; cs -q diff --fail-on outage"));
    assert!(code != 0 && text.contains("not understood") && text.contains("+tls: false"), "{text}");
}

#[test]
fn a_chart_that_demands_an_api_of_the_cluster_is_not_broken() {
    let template = "{{ if and .Values.watch (not (.Capabilities.APIVersions.Has \"watch.example.com/v1\")) }}\
        {{ fail \"install watch.example.com/v1\" }}{{ end }}\n";
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n"),
        ("app/values.yaml", "watch: false\n"),
        ("app/templates/a.yaml", &format!("{template}{}", config_map("a"))),
    ]);
    team.ok(&with_programs(
        "echo 'watch: true' >app/values.yaml; helm template app -a watch.example.com/v1",
    ));
    let (code, text) = team.run(&with_programs("cs -q diff --fail-on outage"));
    assert!(
        code != 0 && !text.contains("BROKEN") && text.contains("watch.example.com/v1"),
        "{text}"
    );
}

#[test]
fn a_module_in_the_root_is_named_only_for_files_that_its_code_names() {
    for (argument, is_named) in
        [("var.key", false), (r#"one(fileset(".", "*/*"))"#, true), (r#""app/claim.yaml""#, true)]
    {
        let code = format!(
            "terraform {{\n backend \"local\" {{}}\n}}\nvariable \"key\" {{}}\n\
             resource \"terraform_data\" \"a\" {{\n input = file({argument})\n}}\n"
        );
        let team = without_project(&[("main.tf", &code), ("app/claim.yaml", CLAIM)]);
        let text = review(&team, "sed -i s/uploads/pictures/ app/claim.yaml");
        assert_eq!(text.contains("Root modules"), is_named, "{text}");
    }
}

#[test]
fn an_application_that_is_left_behind_without_files_prunes_nothing() {
    let automated = |path: &str, prunes: bool| {
        let policy = format!("spec: {{syncPolicy: {{automated: {{prune: {prunes}}}}}, ");
        let manifest = application(&format!("path: {path}")).replace("spec: {", &policy);
        manifest.replace("name: app", &format!("name: {path}"))
    };
    let team = without_project(&[
        ("root/apps.yaml", &automated("apps", false)),
        ("apps/db.yaml", &automated("db", true)),
        ("apps/README.md", "Applications\n"),
        ("db/claim.yaml", CLAIM),
    ]);
    let text = review(&team, "rm -r apps/db.yaml db");
    assert!(!text.contains("DATA-LOSS") && text.contains("cannot sync"), "{text}");
    team.write("db/other.yaml", &config_map("other"));
    assert!(review(&team, "true").contains("DATA-LOSS"));
}

#[test]
fn argo_cd_applies_the_last_of_two_definitions() {
    let map = |size: &str| {
        format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\ndata: {{size: {size}}}\n")
    };
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &map("tiny")),
        ("app/b.yaml", &map("small")),
    ]);
    let text = review(&team, "sed -i s/small/large/ app/b.yaml");
    assert!(text.contains("~ ConfigMap shop/a") && text.contains("small -> large"), "{text}");
}

#[test]
fn an_application_that_is_turned_on_deletes_nothing() {
    let root = application("path: apps, directory: {recurse: true, include: '*.on.yaml'}");
    let team = without_project(&[
        ("root/root.yaml", &root.replace("name: app", "name: root")),
        ("apps/db/db.off.yaml", &application("path: apps/db/files")),
        ("apps/db/files/a.yaml", &config_map("a")),
        ("apps/db/files/claim.yaml", CLAIM),
    ]);
    let text =
        review(&team, "mv apps/db/db.off.yaml apps/db/db.on.yaml; rm apps/db/files/claim.yaml");
    assert!(text.starts_with("Creates") && !text.contains("to destroy"), "{text}");
}

#[test]
fn a_path_in_another_repository_is_no_namespace() {
    let remote = application("path: shop")
        .replace("name: app", "name: remote")
        .replace("example/shop", "example/first")
        .replace("spec: {", "spec: {syncPolicy: {automated: {prune: true}}, ");
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("root/remote.yaml", &remote),
        ("app/claim.yaml", CLAIM),
    ]);
    let text = review(&team, "sed -i s/first/second/ root/remote.yaml");
    assert!(text.starts_with("OUTAGE") && !text.contains("uploads"), "{text}");
}

#[test]
fn a_set_for_another_repository_is_not_blamed() {
    let set = "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {name: tenants, namespace: argocd}\n\
        spec: {generators: [{git: {repoURL: 'https://git.example/other', directories: [{path: 'apps/*'}]}}], \
        template: {metadata: {name: '{{path.basename}}'}, spec: {source: {repoURL: 'https://git.example/other', path: '{{path}}'}}}}\n";
    let team = without_project(&[
        ("root/app.yaml", &application("path: apps/db")),
        ("root/set.yaml", set),
        ("apps/db/claim.yaml", CLAIM),
    ]);
    let text = review(&team, "sed -i s/uploads/pictures/ apps/db/claim.yaml");
    assert!(text.starts_with("DATA-LOSS") && !text.contains("tenants"), "{text}");
}

#[test]
fn applications_of_remote_charts_may_be_applied_one_by_one() {
    let package = application("chart: db, targetRevision: 1.0.0");
    let team = without_project(&[("db/app.yaml", &package)]);
    for (edit, is_broken) in [
        ("echo 'apiVersion: kind: metadata:' >db/notes.yaml", false),
        ("mkdir all; mv db/app.yaml all/db.yaml", false),
        ("echo 'a: b: c' >>db/app.yaml", true),
    ] {
        team.ok("git checkout -q .; git clean -qfd");
        let (code, text) =
            team.run(&with_programs(&format!("{edit}; cs -q diff --fail-on outage")));
        assert_eq!(text.contains("breaks the build"), is_broken, "{edit}: {text}");
        assert!(code != 0 && !text.contains("to destroy"), "{edit}: {text}");
    }
}

const CERTIFICATE: &str = "apiVersion: cert-manager.io/v1\nkind: Certificate\nmetadata: {name: a}\nspec:\n  dnsNames:\n  - shop.example\n";

#[test]
fn a_variable_may_have_the_value_that_it_replaces() {
    let team = without_project(&[("app/a.yaml", CERTIFICATE)]);
    for (name, may_be_equal) in [("${HOST}", true), ("www.${DOMAIN}", false), ("${A}-${B}", false)]
    {
        team.write("app/a.yaml", &CERTIFICATE.replace("shop.example", name));
        let text = review(&team, "true");
        assert_eq!(text.contains("value that it replaces"), may_be_equal, "{text}");
    }
}

#[test]
fn a_chart_that_no_application_deploys_may_be_turned_off() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("a")),
        ("web/Chart.yaml", CHART),
        ("web/templates/b.yaml", &config_map("b")),
        (
            "web/templates/_helpers.tpl",
            r#"{{ define "pods" }}{{ lookup "v1" "Pod" "" "" }}{{ end }}"#,
        ),
        ("web/templates/NOTES.txt", r#"{{ include "pods" . }}"#),
    ]);
    let text = review(&team, "sed -i s/one/two/ web/templates/b.yaml");
    assert!(text.contains("Assumed: these charts") && !text.contains("lookup"), "{text}");
}

#[test]
fn a_root_chart_may_be_in_a_directory_whose_name_no_release_can_have() {
    let team = without_project(&[
        ("_Root/Chart.yaml", CHART),
        ("_Root/templates/app.yaml", &application("path: app")),
        ("app/a.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {a: one}\n"),
    ]);
    let text = review(&team, "sed -i s/one/two/ app/a.yaml");
    assert!(text.contains("~ ConfigMap shop/a"), "{text}");
}

#[test]
fn the_files_of_flux_may_name_their_own_directory_as_the_root() {
    let root = FLUX.replace("name: app", "name: flux-system").replace("./app", "./flux-system");
    let team = without_project(&[
        ("flux-system/kustomization.yaml", "resources: [gotk-sync.yaml, app.yaml]\n"),
        ("flux-system/gotk-sync.yaml", &root),
        ("flux-system/app.yaml", FLUX),
        ("app/claim.yaml", CLAIM),
        ("notes/claim.yaml", CLAIM),
    ]);
    let text = review(&team, "sed -i s/uploads/pictures/ app/claim.yaml");
    assert!(text.starts_with("DATA-LOSS") && !text.contains("Not "), "{text}");
}

#[test]
fn a_variable_that_no_controller_substitutes_is_plain_text() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", CERTIFICATE),
    ]);
    team.write("app/a.yaml", &CERTIFICATE.replace("shop.example", "${HOST}"));
    let text = review(&team, "true");
    assert!(text.contains("OUTAGE") && !text.contains("value that it replaces"), "{text}");
}

#[test]
fn an_example_of_values_is_no_deployment() {
    let team = without_project(&[
        ("web/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n"),
        ("web/values.yaml", "name: real\n"),
        ("web/values.example.yaml", "name: invented\n"),
        ("web/templates/a.yaml", &config_map("'{{ .Values.name }}'")),
    ]);
    let text = review(&team, "sed -i s/one/two/ web/templates/a.yaml");
    assert!(text.contains("real") && !text.contains("invented"), "{text}");
}

#[test]
fn a_value_with_the_namespace_of_a_lone_chart_is_said_to_be_assumed() {
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web, namespace: '{{ .Release.Namespace }}'}\n\
        data: {size: '{{ .Values.size }}', url: 'db.{{ .Release.Namespace }}:{{ .Values.port }}'}\n";
    for (edit, is_assumed) in [("s/5432/5433/", true), ("s/small/large/", false)] {
        let team = without_project(&[
            ("web/Chart.yaml", CHART),
            ("web/values.yaml", "port: 5432\nsize: small\n"),
            ("web/templates/a.yaml", template),
        ]);
        let text = review(&team, &format!("sed -i {edit} web/values.yaml"));
        assert_eq!(text.contains("is installed in the namespace `default`"), is_assumed, "{text}");
    }
}

#[test]
fn a_rendered_edit_without_an_effect_is_not_called_unknown_beside_an_assumption() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("a")),
        ("web/Chart.yaml", CHART),
        (
            "web/templates/a.yaml",
            &config_map("b").replace("one", "'{{ lookup \"v1\" \"Secret\" \"a\" \"b\" | len }}'"),
        ),
    ]);
    let text = review(
        &team,
        "echo '{{/* A remark */}}' >>web/templates/a.yaml; echo '# Another' >>app/a.yaml",
    );
    assert!(text.contains("Assumed:") && !text.contains("effect unknown"), "{text}");
}

#[test]
fn a_build_that_failed_beside_a_missing_download_is_said_to_have_failed() {
    let overlay =
        |more: &str| format!("resources: ['https://git.example/base.yaml', a.yaml{more}]\n");
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/kustomization.yaml", &overlay(", a.yaml")),
        ("app/a.yaml", &config_map("a")),
    ]);
    team.write("app/kustomization.yaml", &overlay(""));
    let text = review(&team, "true");
    assert!(text.contains("Without this change, Kustomize or Helm fails."), "{text}");
}

#[test]
fn a_lone_chart_that_asks_for_an_api_may_have_more_objects() {
    let monitor = "{{ if .Capabilities.APIVersions.Has \"monitoring.coreos.com/v1\" }}\n\
        {apiVersion: monitoring.coreos.com/v1, kind: ServiceMonitor, metadata: {name: web}}\n{{ end }}\n";
    let template = config_map("a");
    let files = [
        ("web/Chart.yaml", CHART),
        ("web/templates/a.yaml", &template),
        ("web/templates/b.yaml", monitor),
    ];
    for (count, asks) in [(2, false), (3, true)] {
        let text =
            review(&without_project(&files[..count]), "sed -i s/one/two/ web/templates/a.yaml");
        assert_eq!(text.contains("also makes ServiceMonitor if"), asks, "{text}");
    }
}
