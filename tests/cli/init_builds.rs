//! `init` makes targets of overlays and charts, and `doctor` and reviews miss those of older projects.

use countersign_project::config::Config;

use super::shop::Shop;

const CLAIM: &str = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: uploads}\n\
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";
const LIST: &str = "resources: [claim.yaml]\n";
const OVERLAY: &str = "namespace: shop\nresources: [../../base]\n";
const CHART: &str = "apiVersion: v2\nname: web\nversion: 1.0.0\n";
const BASE: [(&str, &str); 2] = [("base/claim.yaml", CLAIM), ("base/kustomization.yaml", LIST)];

/// These files and no others, before `init`.
pub(super) fn repository(files: &[(&str, &str)]) -> Shop {
    let shop = Shop::bare();
    std::fs::remove_dir_all(shop.path("shop/manifests")).unwrap();
    for (path, text) in files {
        shop.write(&format!("shop/{path}"), *text);
    }
    shop
}

/// Each target as `NAME PATH RENDERER VALUES`.
fn targets(shop: &Shop) -> Vec<String> {
    let config = Config::parse(&shop.text("shop/countersign.toml")).unwrap();
    let describe = |(_, name, target): (_, _, &countersign_project::config::Target)| {
        let folder = target.as_directory().unwrap();
        let renderer = folder.render.map_or("plain", |renderer| renderer.name());
        format!("{name} {} {renderer} {}", folder.path, folder.helm.values.concat())
            .trim()
            .to_owned()
    };
    config.all_targets().map(describe).collect()
}

fn targets_after_init(files: &[(&str, &str)], options: &[&str]) -> Vec<String> {
    let shop = repository(files);
    shop.run(&[&["init"], options].concat()).exits(0);
    targets(&shop)
}

#[test]
fn overlays_are_built_and_their_parts_are_no_targets() {
    let more = [
        (
            "overlays/eu/kustomization.yaml",
            "resources: [../common]\ncomponents: [../../parts/tls]\n",
        ),
        ("overlays/eu/disabled/kustomization.yaml", "namePrefix: old-\n"),
        ("overlays/common/kustomization.yaml", OVERLAY),
        ("overlays/staging/kustomization.yaml", OVERLAY),
        ("overlays/prod/kustomization.yaml", "resources: [../staging]\n"),
        ("parts/tls/kustomization.yaml", "kind: Component\n"),
        ("parts/unused/kustomization.yaml", "kind: Component\n"),
        ("base/unused/kustomization.yaml", "namePrefix: unused-\n"),
        ("examples/small/kustomization.yaml", OVERLAY),
        ("jobs/nightly/claim.yaml", CLAIM),
    ];
    assert_eq!(
        targets_after_init(&[&BASE[..], &more].concat(), &[]),
        [
            "eu overlays/eu Kustomize",
            "manifests jobs plain",
            "prod overlays/prod Kustomize",
            "staging overlays/staging Kustomize",
        ]
    );
}

#[test]
fn a_list_of_files_needs_no_kustomize_until_it_changes_them() {
    assert_eq!(targets_after_init(&BASE, &[]), ["manifests base plain"]);
    let named =
        [BASE[0], ("base/kustomization.yaml", "namespace: shop\nresources: [claim.yaml]\n")];
    assert_eq!(targets_after_init(&named, &[]), ["base base Kustomize"]);
}

#[test]
fn overlays_of_one_name_are_told_apart() {
    let files = ["db/overlays/prod", "web/overlays/prod", "rules"]
        .map(|folder| format!("{folder}/kustomization.yaml"));
    let files: Vec<_> = files.iter().map(|path| (path.as_str(), "namespace: ${NAME}\n")).collect();
    assert_eq!(
        targets_after_init(&files, &[]),
        [
            "db-prod db/overlays/prod Kustomize",
            "rules-2 rules Kustomize",
            "web-prod web/overlays/prod Kustomize"
        ]
    );
}

#[test]
fn a_chart_is_built_with_each_of_its_values_files() {
    let umbrella = format!("{CHART}dependencies: [{{name: web, repository: 'file://../part'}}]\n");
    let library = format!("{CHART}type: library\n");
    let files = [
        ("charts/web/Chart.yaml", umbrella.as_str()),
        ("charts/web/values-dev.yaml", ""),
        ("charts/web/values-prod.yaml", ""),
        ("charts/web/charts/db/Chart.yaml", CHART),
        ("charts/part/Chart.yaml", CHART),
        ("charts/helpers/Chart.yaml", &library),
        ("charts/api/Chart.yaml", CHART),
        ("charts/api/values/big.yaml", ""),
        ("charts/shop/Chart.yaml", CHART),
        ("charts/shop/values-prod.yaml", ""),
    ];
    assert_eq!(
        targets_after_init(&files, &[]),
        [
            "web-dev charts/web Helm charts/web/values-dev.yaml",
            "api charts/api Helm",
            "api-big charts/api Helm charts/api/values/big.yaml",
            "shop-prod charts/shop Helm charts/shop/values-prod.yaml",
            "web-prod charts/web Helm charts/web/values-prod.yaml",
        ]
    );
}

#[test]
fn a_named_folder_is_built_and_the_other_manifests_are_named() {
    let more = [("overlays/a/kustomization.yaml", OVERLAY), ("chart/Chart.yaml", CHART)];
    let files = [&BASE[..], &more].concat();
    assert_eq!(targets_after_init(&files, &["--manifests", "chart/"]), ["manifests chart Helm"]);
    assert_eq!(targets_after_init(&files, &["--manifests", "base"]), ["manifests base plain"]);
    let shop = repository(&files);
    let told = shop.run(&["init", "--manifests", "overlays", "-o", "json"]).exits(0).json();
    assert_eq!(targets(&shop), ["manifests overlays/a Kustomize"]);
    assert_eq!(told["unreached"], serde_json::json!(["chart/Chart.yaml"]));
}

#[test]
fn init_says_what_is_missing_and_writes_the_same_targets() {
    let chart = format!("{CHART}dependencies: [{{name: redis, repository: 'oci://a.example'}}]\n");
    let shop = repository(&[
        ("web/Chart.yaml", &chart),
        ("prod/kustomization.yaml", "resources: ['github.com/team/bases//web?ref=v1']\n"),
        ("tofu/main.tf", ""),
        ("tofu/bootstrap/claim.yaml", CLAIM),
        ("examples/a/claim.yaml", CLAIM),
        ("examples/a/more/claim.yaml", CLAIM),
    ]);
    shop.exports("PATH", "/nowhere");
    shop.run(&["init"]).exits(0).says(&[
        "helm is not on the PATH",
        "kubectl or kustomize is not on the PATH",
        "read `allow`",
        "No target reaches these manifests",
        "2 in examples/a/, tofu/bootstrap/claim.yaml",
    ]);
    assert_eq!(targets(&shop), ["prod prod Kustomize", "web web Helm"]);
    let allowed = Config::parse(&shop.text("shop/countersign.toml")).unwrap().gitops.allow;
    assert_eq!(
        allowed,
        [
            "https://github.com/team",
            "https://release-assets.githubusercontent.com",
            "oci://a.example"
        ]
    );
}

/// A project with the targets of an earlier `init`, and a patch in its overlay.
fn project_without_render() -> Shop {
    let shop = repository(&BASE);
    shop.run(&["init"]).exits(0);
    let patches = format!("{OVERLAY}patches: [{{path: size.yaml}}]\n");
    shop.write("shop/overlays/prod/kustomization.yaml", patches);
    shop.write("shop/overlays/prod/size.yaml", CLAIM);
    shop.write("shop/overlays/dev/kustomization.yaml", OVERLAY);
    shop.write("shop/base/chart/Chart.yaml", CHART);
    let target = "[environments.prod.targets.prod]\nkind = \"directory\"\npath = \"overlays/prod\"\nnamespace = \"shop\"\n";
    shop.write("shop/countersign.toml", shop.text("shop/countersign.toml") + target);
    shop
}

#[test]
fn the_lines_that_doctor_prints_end_its_findings_about_render() {
    let shop = project_without_render();
    let about_render = || {
        let findings = shop.run(&["doctor", "-o", "json"]).json();
        let mut findings = findings.as_array().unwrap().clone();
        findings.retain(|finding| finding["lines"].to_string().contains("render = "));
        findings
    };
    let findings = about_render();
    let states: Vec<_> = findings.iter().map(|finding| &finding["state"]).collect();
    assert_eq!(states, ["advice", "problem", "problem"], "{findings:#?}");
    let text = shop.run(&["doctor"]).exits(1).stdout;
    assert!(text.contains("problem  prod/prod has no `render`"), "{text}");
    assert!(text.contains("\n           render = \"kustomize\"\n"), "{text}");

    // The line for the last target of the file comes first, then the new tables.
    let mut config = shop.text("shop/countersign.toml");
    for line in findings.iter().rev().flat_map(|finding| finding["lines"].as_array().unwrap()) {
        config.push_str(&format!("{}\n", line.as_str().unwrap()));
    }
    shop.write("shop/countersign.toml", config);
    assert_eq!(about_render(), [] as [serde_json::Value; 0]);
    assert!(targets(&shop).contains(&"prod overlays/prod Kustomize".to_owned()));
}
