//! What a target reads, and what it builds, at two commits.

use std::process::Command;
use std::sync::Arc;

use countersign_core::document::ids::Label;
use countersign_project::config::Config;
use countersign_project::git::{ObjectId, Repository};
use countersign_render::{BUILD_INPUTS_FILE, BuildDiff, BuildSetup, Builds};

use super::{BASE, FILES, OVERLAY, PROD, WEB, shop};
use crate::support::git::git_environment;
use crate::support::programs::{helm, kubectl};
use crate::targets::gitops::servers::{Server, command};
use crate::team::requests::Shop;

const CHART: &str = "apiVersion: v2\nname: shop\nversion: 1.0.0\n";
const SETTINGS: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: {size: {{ .Values.size }} }\n";
const HELM: &str = "\
[environments.prod.targets.shop]
kind = \"directory\"
path = \"chart\"
render = \"helm\"
helm = {values = [\"chart/values-prod.yaml\"]}
";
const FLUX: &str = "\
[environments.prod.targets.shop]
kind = \"directory\"
path = \"cluster\"
render = \"flux\"
";
const RELEASE: &str = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: shop, namespace: default}
spec:
  chart:
    spec:
      chart: chart
      valuesFiles: [chart/values-prod.yaml]
      sourceRef: {kind: GitRepository, name: flux-system}
";

/// A chart with the values of two environments beside it, and a Flux release of it.
fn chart(target: &str, template: &str) -> Shop {
    shop(
        target,
        &[
            ("chart/Chart.yaml", CHART),
            ("chart/README.md", "The shop\n"),
            ("chart/values-prod.yaml", "size: large\n"),
            ("chart/values-test.yaml", "size: small\n"),
            ("chart/templates/all.yaml", template),
            ("cluster/shop.yaml", RELEASE),
        ],
    )
}

fn builds(shop: &Shop) -> Builds {
    let mut environment = git_environment(shop.project.root());
    let path = std::env::join_paths([kubectl(), helm(), "/usr/bin".into(), "/bin".into()]).unwrap();
    environment.environment.retain(|(name, _)| name != "PATH");
    environment.environment.push(("PATH".into(), path));
    Builds::new(BuildSetup {
        repository: Repository::open(&shop.path(), environment).unwrap(),
        prefix: String::new(),
        cache: shop.project.root().join("builds/cache"),
        scratch: shop.project.root().join("builds/scratch"),
        unique_name: "test".to_owned(),
        progress: Arc::new(|_| {}),
    })
}

fn commit_id(shop: &Shop, name: &str) -> ObjectId {
    shop.git(&["rev-parse", name]).trim().parse().unwrap()
}

fn target(shop: &Shop) -> (Config, Label, Label) {
    let config = Config::parse(&shop.read("countersign.toml")).unwrap();
    (config, "prod".parse().unwrap(), "shop".parse().unwrap())
}

/// Commits a file, and compares that commit with the one before it.
fn edit(shop: &Shop, path: &str, text: &str) -> Option<BuildDiff> {
    shop.write(path, text);
    shop.commit("Edit");
    let (config, environment, name) = target(shop);
    let (before, after) = (commit_id(shop, "HEAD^"), commit_id(shop, "HEAD"));
    builds(shop).compare(&config, &environment, &name, &before, &after).unwrap()
}

#[track_caller]
fn assert_read(shop: &Shop, path: &str, text: &str) {
    assert!(edit(shop, path, text).is_some_and(|diff| diff.reads(path)), "{path}");
}

fn changed_files(diff: &BuildDiff) -> Vec<&str> {
    diff.differences().map(|(path, ..)| path.as_str()).collect()
}

#[test]
fn an_overlay_reads_its_inputs_and_the_files_of_its_deployer() {
    let shop = shop(PROD, &FILES);
    assert_read(&shop, "base/web.yaml", &format!("# The same object\n{WEB}"));
    assert_read(&shop, "overlays/prod/.argocd-source-shop.yaml", "kustomize: {namePrefix: a-}\n");
    assert_read(&shop, ".sourceignore", "web.yaml\n");
    assert_read(&shop, "base/.sourceignore", "web.yaml\n");
    for path in ["base/README.md", "overlays/test/kustomization.yaml", "docs/.sourceignore"] {
        assert!(edit(&shop, path, BASE).is_none(), "{path}");
    }
}

#[test]
fn an_overlay_that_fails_still_reads_its_base() {
    let shop = shop(PROD, &FILES);
    let remote = "resources: [https://example.org/a.yaml, ../../base]\n";
    let failure = edit(&shop, "overlays/prod/kustomization.yaml", remote).unwrap().failure.unwrap();
    assert!(failure.before_builds && !failure.after_builds);
    assert!(failure.reason.contains("`allow` in `[gitops]`"), "{}", failure.reason);
    assert_read(&shop, "base/web.yaml", &WEB.replace("web:1", "web:2"));
    assert!(edit(&shop, "overlays/test/kustomization.yaml", BASE).is_none());
}

#[test]
fn a_failure_names_the_files_of_the_repository() {
    let shop = shop(PROD, &FILES);
    let reason = edit(&shop, "base/web.yaml", "kind: [\n").unwrap().failure.unwrap().reason;
    assert!(reason.contains("web.yaml") && reason.contains("base"), "{reason}");
    assert!(!reason.contains("0-web.yaml") && !reason.contains("base_"), "{reason}");
}

#[test]
fn an_overlay_is_built_to_the_text_that_kustomize_prints() {
    let overlay = format!(
        "{OVERLAY}buildMetadata: [originAnnotations, transformerAnnotations]\nnamespace: shop\n\
         configMapGenerator: [{{name: pages, files: [pages/a.txt]}}]\n"
    );
    let own = [
        ("overlays/prod/kustomization.yaml", overlay.as_str()),
        ("overlays/prod/pages/a.txt", "a\n"),
    ];
    let shop = shop(PROD, &[&FILES[..2], &own].concat());
    let (config, environment, name) = target(&shop);
    let built = builds(&shop).build(&config, &environment, &name, &commit_id(&shop, "HEAD"));
    let mut kubectl = Command::new(kubectl().join("kubectl"));
    let printed = kubectl.arg("kustomize").arg(shop.project.file("overlays/prod")).output();
    let printed = String::from_utf8(printed.unwrap().stdout).unwrap();
    assert!(printed.contains("path: ../../base/web.yaml"), "{printed}");
    assert_eq!(Vec::from_iter(built.unwrap().files.values().cloned()).join("---\n"), printed);
}

#[test]
fn the_values_of_another_environment_are_read_only_by_a_chart_that_uses_files() {
    for target in [HELM, FLUX] {
        let shop = chart(target, SETTINGS);
        assert!(edit(&shop, "chart/values-test.yaml", "size: tiny\n").is_none(), "{target}");
        assert!(edit(&shop, "chart/values-new.yaml", "size: tiny\n").is_none(), "{target}");
        assert_read(&shop, "chart/values-prod.yaml", "size: large # as before\n");
        assert_read(&shop, "chart/README.md", "Our shop\n");
        assert_read(&shop, "chart/templates/_files.tpl", "{{ $_ := .Files.Glob \"*.yaml\" }}\n");
        assert_read(&shop, "chart/values-test.yaml", "size: small\n");
    }
}

/// Turns `sign-sources` on, in a commit of its own.
fn sign_sources(shop: &Shop) {
    let config = shop.read("countersign.toml");
    let others = config.lines().filter(|line| !line.starts_with("sign-sources"));
    let others: String = others.map(|line| format!("{line}\n")).collect();
    shop.write("countersign.toml", &format!("sign-sources = true\n{others}"));
    shop.git(&["commit", "--quiet", "--all", "--allow-empty", "--message", "Sign sources"]);
}

#[test]
fn with_signed_sources_no_digest_binds_the_values_of_another_environment() {
    let conditional = format!("{SETTINGS}# {{{{ .Capabilities.KubeVersion }}}}\n");
    for target in [HELM, FLUX] {
        let shop = chart(target, &conditional);
        sign_sources(&shop);
        assert!(edit(&shop, "chart/values-test.yaml", "size: tiny\n").is_none(), "{target}");
        assert_read(&shop, "chart/values-prod.yaml", "size: '{{ .Files.Get \"a\" | len }}'\n");
    }
}

#[test]
fn with_signed_sources_a_secret_shows_a_digest_under_helm_as_under_flux() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: web}\n\
        stringData: {size: {{ .Values.size }} }\n";
    for target in [HELM, FLUX] {
        let shop = chart(target, secret);
        sign_sources(&shop);
        let diff = edit(&shop, "chart/values-prod.yaml", "size: huge\n").unwrap();
        let [(_, Some(before), Some(after))] = diff.differences().collect::<Vec<_>>()[..] else {
            panic!("{diff:?}")
        };
        assert!(!before.contains("large") && !after.contains("huge"), "{after}");
        assert!(after.contains("countersign.invalid/digest"), "{after}");
    }
}

#[test]
fn a_random_value_is_a_placeholder_under_helm_as_under_flux() {
    let random = SETTINGS.replace("name: web", "name: web, annotations: {at: a{{ randAlpha 9 }} }");
    for target in [HELM, FLUX] {
        let shop = chart(target, &random);
        let diff = edit(&shop, "chart/values-prod.yaml", "size: huge\n").unwrap();
        let [(_, Some(before), Some(after))] = diff.differences().collect::<Vec<_>>()[..] else {
            panic!("{diff:?}")
        };
        assert!(before.contains("size: large") && after.contains("size: huge"), "{after}");
        assert!(after.contains("at: unknown--varies-"), "{after}");
    }
}

#[test]
fn an_edit_that_only_a_cluster_would_show_is_noticed_under_helm_as_under_flux() {
    for condition in [".Capabilities.APIVersions.Has \"example.org/v1\"", ".Release.IsUpgrade"] {
        let hidden = format!("{{{{ if {condition} }}}}\n{SETTINGS}{{{{ end }}}}\n");
        for target in [HELM, FLUX] {
            let diff = edit(&chart(target, &hidden), "chart/values-prod.yaml", "size: huge\n");
            let diff = diff.unwrap();
            let [path] = changed_files(&diff)[..] else { panic!("{diff:?}") };
            assert!(diff.after.files[path].contains("kind: BuildInputs"), "{diff:?}");
        }
    }
}

#[test]
fn a_test_with_a_random_name_is_bound_by_the_inputs() {
    let shop = chart(HELM, SETTINGS);
    let test = "apiVersion: v1\nkind: Pod\n\
        metadata: {name: a{{ randAlpha 9 }}, annotations: {helm.sh/hook: test}}\n";
    let diff = edit(&shop, "chart/templates/test.yaml", test).unwrap();
    assert_eq!(changed_files(&diff), [BUILD_INPUTS_FILE]);
    let diff = edit(&shop, "chart/values-prod.yaml", "size: huge\n").unwrap();
    assert_eq!(changed_files(&diff), ["_cluster/configmap-web.yaml"]);
}

#[test]
fn values_that_break_the_schema_of_a_chart_fail_its_build() {
    let shop = chart(HELM, SETTINGS);
    let schema = r#"{"properties": {"size": {"enum": ["large"]}}}"#;
    assert!(edit(&shop, "chart/values.schema.json", schema).unwrap().failure.is_none());
    let failure = edit(&shop, "chart/values-prod.yaml", "size: huge\n").unwrap().failure.unwrap();
    assert!(failure.reason.contains("schema"), "{}", failure.reason);
}

#[test]
fn an_overlay_gets_the_objects_of_its_local_charts() {
    let overlay = "helmGlobals: {chartHome: ../..}\n\
        helmCharts: [{name: chart, valuesFile: ../../chart/values-prod.yaml}]\n";
    let shop = chart(PROD, SETTINGS);
    let diff = edit(&shop, "overlays/prod/kustomization.yaml", overlay).unwrap();
    assert!(diff.after.files["_cluster/configmap-web.yaml"].contains("size: large"), "{diff:?}");
    assert!(diff.reads("chart/templates/all.yaml") && !diff.reads("chart/values-test.yaml"));
}

#[test]
fn a_cluster_never_gets_a_placeholder() {
    let cluster = format!(
        "[environments.prod.targets.shop]\nkind = \"kubernetes\"\ncontext = \"c\"\n\
         cluster = \"x\"\nca = \"sha256:{}\"\nnamespaces = [\"shop\"]\n\
         source = \"overlays/prod\"\nrender = \"kustomize\"\n",
        "0".repeat(64)
    );
    let shop = chart(&cluster, &SETTINGS.replace(".Values.size", "randAlpha 9"));
    let overlay = "helmGlobals: {chartHome: ../..}\nhelmCharts: [{name: chart}]\n";
    let failure =
        edit(&shop, "overlays/prod/kustomization.yaml", overlay).unwrap().failure.unwrap();
    assert!(failure.reason.contains("comes out differently each time"), "{}", failure.reason);

    sign_sources(&shop);
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {a: 'ENC[a]'}}";
    shop.write("overlays/prod/a.yaml", secret);
    let ksops = "{apiVersion: viaduct.ai/v1, kind: ksops, metadata: {name: a}, files: [a.yaml]}";
    let diff = edit(&shop, "overlays/prod/kustomization.yaml", &format!("generators: ['{ksops}']"));
    let diff = diff.unwrap();
    assert!(diff.failure.unwrap().reason.contains("ksops") && diff.after.files.is_empty());
}

#[test]
fn an_overlay_gets_a_remote_file_that_the_configuration_allows() {
    let served = tempfile::tempdir().unwrap();
    std::fs::write(served.path().join("web.yaml"), WEB).unwrap();
    let server = Server::start(served.path(), |port| {
        command(served.path(), &format!("python3 -m http.server --bind 127.0.0.1 {port}"))
    });
    let url = format!("http://{}", server.address);
    let shop = shop(&format!("{PROD}[gitops]\nallow = [\"{url}\"]\n"), &[]);
    let overlay = format!("resources: [{url}/web.yaml]\nnamePrefix: a-\n");
    let diff = edit(&shop, "overlays/prod/kustomization.yaml", &overlay).unwrap();
    assert_eq!(changed_files(&diff), ["shop/deployment-a-web.yaml"]);
}

#[test]
fn a_cluster_of_argo_cd_reads_its_applications_and_those_that_deploy_them() {
    let application = |cluster: &str| {
        format!(
            "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: {cluster}}}\n\
             spec:\n  destination: {{name: {cluster}}}\n  \
             source: {{repoURL: 'https://git.example/shop', path: {cluster}}}\n"
        )
    };
    let own = FLUX.replace("flux", "argocd");
    let targets = format!(
        "{own}destination = \"eu\"\n{}[gitops]\nrepositories = [\"https://git.example/shop\"]\n",
        own.replace("targets.shop", "targets.others")
    );
    let (eu, us) = (application("eu"), application("us"));
    let shop = shop(
        &targets,
        &[
            ("cluster/eu.yaml", &eu),
            ("cluster/us.yaml", &us),
            ("eu/a.yaml", WEB),
            ("us/a.yaml", WEB),
        ],
    );
    assert!(edit(&shop, "us/a.yaml", &WEB.replace("web:1", "web:2")).is_none());
    assert_read(&shop, "eu/a.yaml", &format!("# The same object\n{WEB}"));
    assert_read(&shop, "eu/.argocd-source.yaml", "directory: {recurse: true}\n");
    assert_read(&shop, "cluster/eu.yaml", &format!("# The same application\n{eu}"));
}
