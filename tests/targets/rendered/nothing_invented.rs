//! Without a project, a review has only the objects and places that the repository deploys.

use super::diff::{CLAIM, with_programs, without_project};
use crate::team::requests::team::{Team, config_map};

pub(super) const CHART: &str = "apiVersion: v2\nname: web\nversion: 1.0.0\n";
pub(super) const SIZE: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: {size: '{{ .Values.size }}'}\n";

pub(super) fn application(source: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: app, namespace: argocd}}\n\
         spec: {{source: {{repoURL: 'https://git.example/shop', {source}}}, destination: {{namespace: shop}}}}\n"
    )
}

pub(super) fn review(team: &Team, edit: &str) -> String {
    team.ok(&with_programs(&format!("{edit}; cs -q diff")))
}

#[test]
fn a_deleted_patch_of_a_missing_download_is_text_and_passes_no_threshold() {
    let overlay =
        "resources: ['https://git.example/vendor/base.yaml']\npatches: [{path: patch.yaml}]\n";
    let root = application("path: app");
    let files =
        [("app/kustomization.yaml", overlay), ("app/patch.yaml", CLAIM), ("root/app.yaml", &root)];
    for files in [&files[..2], &files[..]] {
        let team = without_project(files);
        let text = review(&team, "rm app/patch.yaml; sed -i /patches/d app/kustomization.yaml");
        assert!(
            text.contains("-kind: PersistentVolumeClaim") && !text.contains("DATA-LOSS"),
            "{text}"
        );
        assert!(text.contains("Not downloaded from https://git.example/vendor"), "{text}");
        assert_eq!(team.run(&with_programs("cs diff --fail-on data-loss")).0, 1);
    }
}

#[test]
fn a_set_for_an_unnamed_cluster_is_rendered_once_and_shows_no_placeholder() {
    let set = "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {name: web, namespace: argocd}\n\
        spec: {generators: [{clusters: {selector: {matchLabels: {tier: web}}}}], template: {metadata: {name: 'web-{{name}}'}, \
        spec: {source: {repoURL: 'https://git.example/shop', path: chart}, destination: {name: '{{name}}', namespace: shop}}}}\n";
    let cluster = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: cluster-kubernetes.default.svc-12\n  \
        labels: {argocd.argoproj.io/secret-type: cluster, tier: web}\n";
    let chart = format!(
        "{CHART}dependencies: [{{name: db, version: 1.0.0, repository: 'https://charts.example'}}]\n"
    );
    let team = without_project(&[
        ("sets/all/web.yaml", set),
        ("sets/all/cluster.yaml", cluster),
        ("chart/stray.yaml", set),
        ("chart/Chart.yaml", &chart),
        ("chart/values.yaml", "size: small\n"),
        ("chart/templates/web.yaml", SIZE),
    ]);
    let text = review(&team, "sed -i s/small/large/ chart/values.yaml");
    assert!(text.contains("Plan: 1 to change") && text.contains("argocd/web-{{name}}"), "{text}");
    assert!(!text.contains("unknown--"), "{text}");
}

#[test]
fn a_dependency_from_a_registry_is_a_chart() {
    let chart = format!(
        "{CHART}dependencies: [{{name: db, version: 2.0.0, repository: 'oci://charts.example/all'}}]\n"
    );
    let team = without_project(&[
        ("root/app.yaml", &application("path: chart")),
        ("chart/Chart.yaml", &chart),
    ]);
    let text = review(&team, "sed -i s/2.0.0/2.1.0/ chart/Chart.yaml");
    assert!(text.contains("Chart db 2.0.0 -> 2.1.0"), "{text}");
}

#[test]
fn a_limit_says_that_it_counts_files() {
    let team = without_project(&[("app/a.yaml", &config_map("a"))]);
    let scripts = "for n in 1 2 3 4 5 6; do echo $n > app/$n.sh; done; save; rm app/*.sh";
    let text = review(&team, &format!("{scripts}; sed -i s/one/two/ app/a.yaml"));
    assert!(text.contains("too_many_deletes, which counts deleted files as objects"), "{text}");
}

pub(super) const WEB: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  strategy: {rollingUpdate: {maxUnavailable: 1}}
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: 'registry.example/web:1.0'}]}
";

#[test]
fn the_record_of_a_gap_is_no_manifest() {
    let broken = application("path: missing").replace("namespace: argocd", "namespace: '${HOME}'");
    let files = [
        ("root/a.yaml", broken.as_str()),
        ("root/b.yaml", &application("path: app")),
        ("app/web.yaml", WEB),
    ];
    let team = without_project(&files);
    team.write("missing/a.yaml", &config_map("a"));
    let text = review(&team, "true");
    assert!(text.starts_with("Repairs the build") && !text.contains("Manifest"), "{text}");
}

#[test]
fn a_request_that_becomes_a_variable_frees_no_memory() {
    let web =
        WEB.replace("name: main,", "name: main, resources: {requests: {cpu: 1, memory: '2Gi'}},");
    let team = without_project(&[("app/web.yaml", &web)]);
    assert!(review(&team, "sed -i s/2Gi/3Gi/ app/web.yaml").contains("+1 GiB"));
    let text = review(&team, "sed -i 's/3Gi/${MEMORY}/' app/web.yaml");
    assert!(!text.contains("GiB"), "{text}");
}

#[test]
fn only_a_single_running_pod_is_said_to_be_down() {
    let scaler = "---\napiVersion: autoscaling/v2\nkind: HorizontalPodAutoscaler\nmetadata: {name: web, namespace: shop}\n\
        spec: {minReplicas: 2, maxReplicas: 4, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}\n";
    for (more, says) in [
        ("  replicas: 1\n", "its only pod is down"),
        ("", "their number is not known"),
        ("  replicas: 0\n", "starts a pod"),
        (scaler, "restarts its pods\n"),
    ] {
        let team = without_project(&[("app/web.yaml", &format!("{WEB}{more}"))]);
        let text = review(&team, "sed -i 's/1.0/1.1/; s/replicas: 0/replicas: 1/' app/web.yaml");
        assert!(text.contains(says), "{text}");
    }
}

#[test]
fn what_an_unbuilt_kustomization_may_add_is_not_missed() {
    let team = without_project(&[
        (
            "app/kustomization.yaml",
            "resources: [web.yaml, 'https://git.example/vendor/base.yaml']\n",
        ),
        ("app/web.yaml", WEB),
        ("root/app.yaml", &application("path: app")),
    ]);
    assert!(review(&team, "sed -i /selector/d app/web.yaml").contains("WILL NOT APPLY"));
    let ingress = "---\napiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {name: web}\n\
        spec: {defaultBackend: {service: {name: vendor-server, port: {number: 80}}}}\n";
    team.write("app/web.yaml", &(team.read("app/web.yaml") + ingress));
    let text = review(&team, "echo 'commonLabels: {app: web}' >> app/kustomization.yaml");
    assert!(!text.contains("WILL NOT APPLY") && !text.contains("missing_reference"), "{text}");
}

#[test]
fn a_manifest_without_a_valid_name_is_judged_too() {
    let team = without_project(&[("app/web.yaml", WEB)]);
    for (metadata, says) in [
        ("generateName: job-", "DENIED by policy host"),
        ("name: job, namespace: ''", "DENIED by policy host"),
        ("name: my_job", "WILL NOT APPLY"),
    ] {
        let spec = "{hostPID: true, containers: [{name: main, image: job}]}";
        team.write(
            "app/job.yaml",
            &format!("apiVersion: v1\nkind: Pod\nmetadata: {{{metadata}}}\nspec: {spec}\n"),
        );
        team.says(&with_programs("cs diff --fail-on deny"), 10, says);
    }
}

#[test]
fn a_secret_that_a_hook_is_named_after_is_not_missing() {
    let team =
        without_project(&[("app/web.yaml", WEB), ("root/app.yaml", &application("path: app"))]);
    let edit = "sed -i 's/name: main,/&  envFrom: [{secretRef: {name: login}}],/' app/web.yaml";
    assert!(review(&team, edit).contains("missing_reference"));
    team.write("app/hook.yaml", "apiVersion: batch/v1\nkind: Job\n\
        metadata: {name: login-create, annotations: {helm.sh/hook: pre-upgrade}}\n\
        spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: keys}]}}}\n");
    assert!(!review(&team, "true").contains("missing_reference"));
}

#[test]
fn an_application_beside_its_objects_deploys_them_once() {
    let plain = SIZE.replace("{{ .Values.size }}", "small");
    let picking = application("path: web, directory: {exclude: app.yaml}");
    let whole = application("path: web");
    for files in [
        &[("web/app.yaml", picking.as_str()), ("web/size.yaml", &plain)][..],
        &[
            ("web/app.yaml", &whole),
            ("web/Chart.yaml", CHART),
            ("web/values.yaml", "size: small\n"),
            ("web/templates/web.yaml", SIZE),
        ],
    ] {
        let text = review(&without_project(files), "sed -i s/small/large/ web/*.yaml");
        assert!(
            text.contains("ConfigMap shop/web") && text.contains("Plan: 1 to change"),
            "{text}"
        );
    }
}

pub(super) const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: shop}\n\
    spec: {interval: 1h, chart: {spec: {chart: web, version: 1.0.0, sourceRef: {kind: HelmRepository, name: charts}}}}\n";
pub(super) const CHARTS: &str = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: HelmRepository\n\
    metadata: {name: charts, namespace: shop}\nspec: {url: 'https://charts.example'}\n";

#[test]
fn deleting_a_duplicate_repairs_the_entry_point_and_deletes_no_object() {
    let team = without_project(&[
        ("live/web.yaml", RELEASE),
        ("live/charts.yaml", CHARTS),
        ("live/claim.yaml", CLAIM),
        ("live/copy.yaml", CLAIM),
    ]);
    let text = review(&team, "rm live/copy.yaml");
    assert!(text.contains("Repairs the build") && !text.contains("DATA-LOSS"), "{text}");
}

#[test]
fn an_alarm_in_a_history_has_the_targets_of_its_commit() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: web")),
        ("web/Chart.yaml", CHART),
        ("web/templates/web.yaml", SIZE),
        (
            "web/templates/claim.yaml",
            "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: uploads}\n",
        ),
    ]);
    team.ok("rm web/templates/claim.yaml; save; rm -r root; save");
    team.says(&with_programs("cs -q diff --history 2"), 0, "PersistentVolumeClaim shop/uploads");
}

#[test]
fn an_object_that_is_named_by_vault_is_no_file() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("'<path:secret/web#name>'")),
    ]);
    let text = review(&team, "sed -i s/one/two/ app/a.yaml");
    assert!(text.contains("~ ConfigMap shop/unknown--web-name"), "{text}");
}

#[test]
fn a_broken_build_moves_no_shared_object() {
    let team = without_project(&[
        ("root/a.yaml", &application("path: a")),
        ("root/b.yaml", &application("path: b").replace("name: app", "name: other")),
        ("a/kustomization.yaml", "resources: [claim.yaml]\n"),
        ("a/claim.yaml", CLAIM),
        ("b/claim.yaml", CLAIM),
    ]);
    let (_, text) = team.run(&with_programs("echo 'typo: 1' >>a/kustomization.yaml; cs -q diff"));
    assert!(text.contains("BROKEN") && !text.contains("to move"), "{text}");
}

#[test]
fn a_chart_keeps_another_namespace_where_kustomize_lets_it() {
    let root = application("path: app");
    let elsewhere = config_map("a").replace("shop", "other");
    let files = [
        ("app/kustomization.yaml", "namespace: shop\nhelmCharts: [{name: web}]\n"),
        ("app/charts/web/Chart.yaml", CHART),
        ("app/charts/web/values.yaml", "{}\n"),
        ("app/charts/web/templates/a.yaml", &elsewhere),
        ("root/app.yaml", &root),
    ];
    let edit = "sed -i s/one/two/ app/charts/web/templates/a.yaml";
    let team = without_project(&files);
    let namespace =
        team.ok(&with_programs("kustomize build --enable-helm app | sed -n 's/.*namespace: //p'"));
    let text = review(&team, edit);
    assert!(text.contains(&format!("ConfigMap {}/a", namespace.trim())), "{text}");

    // Without an application, the older Kustomize of kubectl renders it.
    let json =
        without_project(&files[..4]).ok(&with_programs(&format!("{edit}; cs -q diff -o json")));
    assert!(json.contains("ConfigMap") && !json.contains("helm-generated"), "{json}");
}

#[test]
fn the_review_says_that_an_installer_may_set_other_values() {
    let team =
        without_project(&[("charts/web/Chart.yaml", CHART), ("charts/web/templates/a.yaml", SIZE)]);
    team.ok(r"printf '# See charts/web\necho charts/web/absent\n' >check.sh; save");
    let text = review(&team, "echo 'size: 1' >charts/web/values.yaml");
    assert!(!text.contains("Assumed"), "{text}");
    let release = r#"resource "helm_release" "web" { chart = "${path.root}/../charts/web" }"#;
    team.ok(&format!("mkdir infra; echo '{release}' >infra/main.tf; save"));
    let text = review(&team, "echo 'size: 2' >charts/web/values.yaml");
    let assumption = "Assumed: charts/web/ is deployed with its default values; infra/main.tf";
    assert!(text.contains(assumption), "{text}");
}

#[test]
fn the_first_class_of_a_claim_is_refused_only_under_a_condition() {
    let claim = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: a}\n\
        spec:\n  accessModes: [ReadWriteOnce]\n  resources: {requests: {storage: 1Gi}}\n";
    let team = without_project(&[("app/claim.yaml", claim)]);
    let (_, json) =
        team.run("echo '  storageClassName: fast' >>app/claim.yaml; cs -q diff -o json");
    assert!(json.contains("if the claim has another class by default"), "{json}");
}

#[test]
fn a_variable_as_a_destination_gives_a_readable_name() {
    let remote = application("path: app").replace("{namespace", "{server: '${SERVER}', namespace");
    let other = remote.replace("SERVER", "OTHER").replace("name: app", "name: other");
    let team = without_project(&[
        ("root/app.yaml", &remote),
        ("root/other.yaml", &other),
        ("app/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "sed -i s/one/two/ app/a.yaml");
    assert!(text.contains("root-server"), "{text}");
}

#[test]
fn a_name_that_kustomize_overwrites_is_no_error_beside_a_gap() {
    let namespace = "apiVersion: v1\nkind: Namespace\nmetadata: {name: _}\n";
    let remote = "'https://git.example/vendor/base.yaml'";
    // The gap is in another application, or in the same one.
    for (own, other) in [("", remote), (remote, "")] {
        let root = application("path: app");
        let team = without_project(&[("root/app.yaml", &root), ("app/b.yaml", &config_map("b"))]);
        let second = application("path: other").replace("name: app", "name: other");
        team.write("root/other.yaml", &second);
        team.write("other/a.yaml", &config_map("a"));
        team.write("other/kustomization.yaml", &format!("resources: [a.yaml, {other}]\n"));
        team.write("app/namespace.yaml", namespace);
        let overlay = format!("namespace: shop\nresources: [b.yaml, namespace.yaml, {own}]\n");
        team.write("app/kustomization.yaml", &overlay);
        let text = review(&team, "true");
        assert!(text.contains("Namespace shop") && !text.contains("WILL NOT APPLY"), "{text}");
    }
}

#[test]
fn a_comment_in_values_raises_no_doubt_about_the_cluster() {
    let asking = format!("{WEB}# {{{{ lookup \"v1\" \"Secret\" \"shop\" \"a\" }}}}\n");
    let team = without_project(&[
        ("root/app.yaml", &application("path: web")),
        ("web/Chart.yaml", CHART),
        ("web/values.yaml", "tag: one\n"),
        ("web/templates/a.yaml", &asking),
    ]);
    let text = review(&team, "echo '# why' >>web/values.yaml");
    assert!(text.starts_with("Changes only comments") && !text.contains("cluster"), "{text}");
}

#[test]
fn a_deleted_load_balancer_shows_how_it_was_reached() {
    let service = "apiVersion: v1\nkind: Service\nmetadata: {name: admin}\n\
        spec: {type: LoadBalancer, loadBalancerIP: 192.0.2.7, ports: [{port: 3000}]}\n";
    let team = without_project(&[("app/web.yaml", WEB), ("app/service.yaml", service)]);
    let text = review(&team, "rm app/service.yaml");
    assert!(text.contains("192.0.2.7") && text.contains("3000"), "{text}");
}

#[test]
fn development_is_no_environment_among_other_groups_of_applications() {
    for (third, is_environment) in [("media", false), ("production", true)] {
        let paths = ["development", "games", "network", third]
            .map(|group| format!("k8s/{group}/{}/app.yaml", &group[..3]));
        let applications = ["a", "b", "c", "d"].map(|name| {
            application(&format!("path: {name}")).replace("name: app", &format!("name: {name}"))
        });
        let mut files = Vec::from_iter(
            paths.iter().zip(&applications).map(|(path, text)| (path.as_str(), text.as_str())),
        );
        let others = ["b", "c", "d"].map(|name| (format!("{name}/map.yaml"), config_map(name)));
        files.extend(others.iter().map(|(path, text)| (path.as_str(), text.as_str())));
        files.push(("a/web.yaml", WEB));
        let text = review(&without_project(&files), "sed -i s/1.0/2.0/ a/web.yaml");
        assert_eq!(text.contains(" in development"), is_environment, "{text}");
    }
}

#[test]
fn a_commit_with_a_long_diff_has_its_message_without_trailers() {
    let team = without_project(&[("web/web.yaml", WEB), ("hosts/compose.yaml", "port: 1\n")]);
    let commit = "git commit -qam Close -m 'Nothing listens there.' -m 'Reviewed-by: nobody'; cs -q diff HEAD";
    let text =
        team.ok(&with_programs(&format!("seq -f 'port%g: 2' 20 >hosts/compose.yaml; {commit}")));
    assert!(text.contains(r#"Commit message: "Nothing listens there.""#), "{text}");
}

#[test]
fn a_deleted_chart_is_counted_and_its_hook_for_that_is_said_to_run() {
    let hook = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: last, annotations: {helm.sh/hook: post-delete}}\n\
        spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: 'a:1'}]}}}\n";
    let root = application("path: web");
    let team = without_project(&[
        ("root/app.yaml", &root),
        ("web/Chart.yaml", CHART),
        ("web/templates/a.yaml", WEB),
        ("web/templates/hook.yaml", hook),
        ("web/values.yaml", &String::from_iter((0..700).map(|number| format!("key{number}: a\n")))),
    ]);
    let text = review(&team, "rm web/templates/hook.yaml");
    assert!(text.contains("runs if that goes too"), "{text}");
    let text = review(&team, "rm -r web root");
    assert!(!text.contains("key1:"), "{text}");
    assert!(team.ok(&with_programs("cs -q diff --full")).contains("key699:"));
}

#[test]
fn a_root_chart_gets_the_values_that_its_own_application_names() {
    let own = application("path: root/, helm: {valueFiles: [../global.yaml]}")
        .replace("name: app", "name: root");
    let web = application("path: web")
        .replace("namespace: shop", "namespace: '{{ .Values.places.web }}'");
    let team = without_project(&[
        ("global.yaml", "places: {web: market}\n"),
        ("root/Chart.yaml", CHART),
        ("root/templates/own.yaml", &own),
        ("root/templates/web.yaml", &web),
        ("web/Chart.yaml", CHART),
        ("web/values.yaml", "size: small\n"),
        ("web/templates/a.yaml", SIZE),
    ]);
    let text = review(&team, "sed -i s/small/large/ web/values.yaml");
    assert!(text.contains("ConfigMap market/web"), "{text}");
}

#[test]
fn a_file_named_product_is_not_of_production() {
    let named = |name: &str, path: &str| {
        application(&format!("path: {path}")).replace("name: app", &format!("name: {name}"))
    };
    for (file, is_production) in [("product.yaml", false), ("root-prod.yaml", true)] {
        let team = without_project(&[
            (file, &named("root", "one")),
            ("dev.yaml", &named("root", "two")),
            ("one/web.yaml", &named("web", "web")),
            ("two/map.yaml", &named("map", "map")),
            ("web/web.yaml", WEB),
            ("map/a.yaml", &config_map("a")),
        ]);
        let text = review(&team, "echo '  replicas: 0' >> web/web.yaml");
        assert!(text.starts_with("OUTAGE"), "{text}");
        assert_eq!(text.starts_with("OUTAGE in prod:"), is_production, "{text}");
    }
}

#[test]
fn an_application_that_its_parent_leaves_out_by_name_is_not_deployed() {
    let parent = application("path: apps, directory: {recurse: true, include: '*.app.yaml'}");
    let child = |name: &str| {
        application(&format!("path: apps/{name}/manifests")).replacen(
            "name: app",
            &format!("name: {name}"),
            1,
        )
    };
    let team = without_project(&[
        ("root/parent.yaml", &parent),
        ("root/web.yaml", &child("web").replace("apps/", "")),
        ("web/manifests/a.yaml", &config_map("a")),
        ("apps/old/old.disabled.yaml", &child("old")),
        ("apps/old/manifests/claim.yaml", CLAIM),
    ]);
    let text = review(&team, "rm apps/old/manifests/claim.yaml; touch apps/old/manifests/.keep");
    assert!(!text.contains("DATA-LOSS") && text.contains("Not understood"), "{text}");
}

#[test]
fn the_roots_of_several_environments_in_one_directory_do_not_conflict() {
    let root = |name: &str, path: &str| {
        application(&format!("path: {path}")).replace("name: app", &format!("name: {name}"))
    };
    let team = without_project(&[
        ("bootstrap/dev-argocd.yaml", &root("argocd", "one/argocd")),
        ("bootstrap/prod-argocd.yaml", &root("argocd", "two/argocd")),
        ("bootstrap/dev-apps.yaml", &root("dev-apps", "one/apps")),
        ("bootstrap/prod-apps.yaml", &root("prod-apps", "two/apps")),
        ("one/argocd/a.yaml", &config_map("a")),
        ("two/argocd/a.yaml", &config_map("a")),
        ("one/apps/b.yaml", &config_map("b")),
        ("two/apps/b.yaml", &config_map("b")),
    ]);
    let text = review(&team, "sed -i s/one/two/ two/apps/b.yaml");
    assert!(text.starts_with("Changes data.value of ConfigMap shop/b in prod."), "{text}");
}

#[test]
fn a_script_that_jsonnet_reads_as_text_imports_nothing() {
    let team = without_project(&[
        ("root/web.yaml", &application("path: web")),
        ("root/jobs.yaml", &application("path: jobs").replace("name: app,", "name: jobs,")),
        ("jobs/main.jsonnet", "{data: {script: importstr 'run.js'}}\n"),
        ("jobs/run.js", "await import(process.env.MODULE)\n"),
        ("web/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "sed -i s/one/two/ web/a.yaml");
    assert!(text.contains("Plan: 1 to change") && !text.contains("Jsonnet"), "{text}");
    assert!(review(&team, "echo >> jobs/run.js").contains("Jsonnet"));
}

#[test]
fn an_unchanged_object_with_a_variable_in_its_name_is_only_counted() {
    let team = without_project(&[
        ("root/web.yaml", &application("path: web")),
        ("web/web.yaml", WEB),
        ("web/a.yaml", &config_map("'a-${cluster}'").replace("one", "web")),
    ]);
    let text = review(&team, "sed -i s/web:1.0/web:2.0/ web/web.yaml");
    assert!(text.contains("1 rendered object (--full") && !text.contains("rendered:"), "{text}");
}
