//! Which files `init` lets change without a signature, and that `doctor` proposes the same.

use countersign_project::config::Config;

use super::init_builds::repository;
use super::shop::Shop;

const MANIFEST: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: shop}\n";

/// Each file with its text, and whether it may change unsigned.
const FILES: [(&str, &str, bool); 42] = [
    ("README.md", "", true),
    ("LICENSE", "", true),
    (".yamllint.yaml", "", true),
    (".gitignore", "", true),
    ("renovate.json", "{}", true),
    ("go.mod", "", true),
    ("main.go", "", true),
    ("docs/site.yaml", "title: Shop\n", true),
    ("cmd [new]/web/main.go", "", true),
    ("tests/lint.sh", "yamllint .\n", true),
    ("services/api/src/main.py", "", true),
    ("services/web/uv.lock", "", true),
    ("services/web/web.py", "", true),
    ("services/web/skaffold.yaml", "apiVersion: skaffold/v4beta1\nkind: Config\n", false),
    ("services/web/k8s/a.yaml", MANIFEST, false),
    ("services/web/k8s/hook.py", "", false),
    ("services/web/scripts/migrate.py", "", false),
    ("infra/lambda/requirements.txt", "", false),
    ("scripts/lint.py", "", false),
    ("k8s/README.md", "", true),
    ("k8s/diagram.png", "", true),
    ("k8s/a.yaml", MANIFEST, false),
    (
        "k8s/kustomization.yaml",
        "configMapGenerator: [{name: a, files: [page.md, ../web/a.js]}]\n",
        false,
    ),
    ("k8s/page.md", "", false),
    ("k8s/hooks/run.py", "", false),
    ("web/a.js", "", false),
    ("services/api/k8s/a.yaml", MANIFEST, false),
    ("chart/Chart.yaml", "name: web\n", false),
    ("chart/templates/notes.md", "", false),
    ("infra/main.tf", "", false),
    ("infra/lambda/handler.py", "", false),
    ("stacks/db.yaml", "Resources: {Db: {Type: AWS::RDS::DBInstance}}\n", false),
    ("stacks/a.py", "", false),
    ("config/prod.yaml", "replicas: 2\n", false),
    ("config/README.txt", "", false),
    ("scripts/release.sh", "kubectl --context prod apply -f k8s\n", false),
    ("Makefile", "deploy:\n\thelm upgrade --install web chart\n", false),
    (".sourceignore", "", false),
    (".argocd-source.yaml", "", false),
    (".sops.yaml", "", false),
    ("CODEOWNERS", "", false),
    ("license.yaml", MANIFEST, false),
];

fn git_repository(files: &[(&str, &str)]) -> Shop {
    let shop = repository(files);
    let created =
        std::process::Command::new("git").args(["init", "-q"]).arg(shop.path("shop")).status();
    assert!(created.unwrap().success());
    shop
}

fn config(shop: &Shop, path: &str) -> Config {
    Config::parse(&shop.text(path)).unwrap()
}

#[test]
fn only_what_is_recognized_as_not_deployed_is_listed() {
    let shop = git_repository(&FILES.map(|(path, text, _)| (path, text)));
    let said = shop.run(&["init"]).exits(0).stdout;
    assert!(said.contains("*.md") && said.contains("/docs/"), "{said}");
    let config = config(&shop, "shop/countersign.toml");
    assert!(config.sign_sources);
    for (path, _, is_listed) in FILES {
        assert_eq!(config.not_deployed.matches(path, false), is_listed, "{path}");
    }
    assert!(config.not_deployed.matches("services/web/requirements.txt", false));
    assert!(config.not_deployed.matches("docs/guides/a.txt", false));
    assert!(!config.not_deployed.matches("docs/CODEOWNERS", false));
    for later in ["new/a.yaml", "new/main.go", "notes.md/a.yaml", "LICENSE/a.yaml", "k8s/go.mod"] {
        assert!(!config.not_deployed.matches(later, false), "{later}");
    }
}

#[test]
fn a_project_in_a_subfolder_lists_files_from_the_root_of_the_repository() {
    let shop = git_repository(&[
        ("ops/deploy/manifests/a.yaml", MANIFEST),
        ("ops/deploy/docs/a.txt", ""),
        ("ops/other/a.yaml", MANIFEST),
        ("src/main.rs", ""),
        ("Cargo.toml", ""),
    ]);
    shop.run(&["init", "ops/deploy"]).exits(0);
    let patterns = Vec::from(config(&shop, "shop/ops/deploy/countersign.toml").not_deployed);
    assert_eq!(patterns, ["*.md", "/Cargo.toml", "!*/", "/ops/deploy/docs/", "/src/"]);
}

#[test]
fn doctor_prints_the_same_lines_for_an_earlier_project() {
    let shop = git_repository(&FILES.map(|(path, text, _)| (path, text)));
    shop.run(&["init"]).exits(0);
    let written = shop.text("shop/countersign.toml");
    let (head, rest) = written.split_once("edition = 2").unwrap();
    let (_, rest) = rest.split_once("\n]\n").unwrap();
    shop.write("shop/countersign.toml", format!("{head}{rest}"));

    let findings = shop.run(&["doctor", "-o", "json"]).json();
    let mut findings = findings.as_array().unwrap().iter();
    let finding = findings.find(|one| one["lines"].to_string().contains("sign-sources")).unwrap();
    assert_eq!(finding["state"], "advice");
    let lines: Vec<String> = serde_json::from_value(finding["lines"].clone()).unwrap();
    let completed = Config::parse(&format!("{}\n{head}{rest}", lines.join("\n"))).unwrap();
    assert!(completed.sign_sources);
    assert_eq!(completed.not_deployed, Config::parse(&written).unwrap().not_deployed);
}

#[test]
fn a_generator_that_would_deploy_the_plans_is_named() {
    for (directories, is_named) in [
        ("[{path: '*'}]", true),
        ("[{path: '*/*'}, {path: plans, exclude: true}]", true),
        ("[{path: '*'}, {path: plans, exclude: true}]", false),
        ("[{path: 'apps/*'}]", false),
    ] {
        let head = "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {name: all}";
        let set = format!(
            "{head}\nspec: {{generators: [{{matrix: {{generators: [{{git: {{directories: {directories}}}}}]}}}}]}}\n"
        );
        let shop = git_repository(&[("argocd/all.yaml", &set), ("web/a.yaml", MANIFEST)]);
        let said = shop.run(&["init", "--manifests", "web"]).exits(0).stderr;
        assert_eq!(said.contains("would deploy the plans"), is_named, "{directories}: {said}");
    }
}

#[test]
fn each_environment_gets_the_paths_that_only_it_has() {
    let overlay = "resources: [../../base]\n";
    let shop = git_repository(&[
        ("base/a.yaml", MANIFEST),
        ("base/kustomization.yaml", "resources: [a.yaml]\n"),
        ("overlays/prod/kustomization.yaml", overlay),
        ("overlays/staging/kustomization.yaml", overlay),
        ("hooks/prod/sync", ""),
    ]);
    shop.run(&["init"]).exits(0);
    let written = shop.text("shop/countersign.toml");
    assert!(written.contains(r#"paths = ["/hooks/prod", "/overlays/prod"]"#), "{written}");
    assert!(written.contains(r#"paths = ["/overlays/staging"]"#), "{written}");
}

#[test]
fn an_environment_of_root_modules_gets_no_manifests() {
    let overlay = "resources: [../../base]\n";
    let shop = git_repository(&[
        ("base/a.yaml", MANIFEST),
        ("base/kustomization.yaml", "resources: [a.yaml]\n"),
        ("overlays/prod/kustomization.yaml", "resources: [../../base, ../../tools/dev]\n"),
        ("overlays/staging/kustomization.yaml", overlay),
        ("tools/dev/kustomization.yaml", "configMapGenerator: [{name: b, literals: [a=b]}]\n"),
        ("infra/dev/main.tf", "terraform {\n  backend \"local\" {}\n}\n"),
    ]);
    shop.run(&["init"]).exits(0);
    let written = shop.text("shop/countersign.toml");
    for paths in [
        r#"paths = ["/infra/dev"]"#,
        r#"paths = ["/base", "/overlays/prod", "/tools"]"#,
        r#"paths = ["/base", "/overlays/staging", "/tools"]"#,
    ] {
        assert!(written.contains(paths), "{written}");
    }
}
