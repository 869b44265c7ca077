//! `init --gitops` finds the entry points.

use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::Renderer;
use countersign_project::config::Config;

use super::{Fixture, URL, copy_fixture, object, stream, write};
use crate::support::git::git;
use crate::support::project::Project;

/// The configuration that `init` proposes, and each of its targets as a line.
fn proposed(files: &[(&str, String)]) -> (Config, Vec<String>) {
    let project = Project::new();
    copy_fixture(&project.file(""));
    files.iter().for_each(|(name, text)| write(&project.file(name), text));
    let said = project.run(&["init", "--gitops"]);
    said.assert_code(Code::Ok);
    let config = Config::parse(&format!("name = \"shop\"\n{}", said.out)).unwrap();
    let mut lines = Vec::new();
    for (environment, inner) in &config.environments {
        for target in inner.targets.values().map(|one| one.as_directory().unwrap()) {
            let more =
                target.helm.values.concat() + target.destination.as_deref().unwrap_or_default();
            lines.push(format!("{environment} {} {more}", target.path).trim().to_owned());
        }
    }
    (config, lines)
}

#[test]
fn each_bootstrapped_cluster_is_a_target_in_its_environment() {
    let sync = |name: &str| {
        let source = object("GitRepository", "flux-system", &format!("url: {URL}"));
        stream(&[
            source,
            object("Kustomization", "flux-system", &format!("path: ./clusters/{name}")),
        ])
    };
    let apps = stream(&[object("Kustomization", "apps", "path: ./live")]);
    let (config, targets) = proposed(&[
        ("clusters/staging/flux-system/gotk-sync.yaml", sync("staging")),
        ("clusters/staging/apps.yaml", apps.clone()),
        ("clusters/prod-eu/flux-system/gotk-sync.yaml", sync("prod-eu")),
        ("clusters/prod-eu/apps.yaml", apps),
        ("live/web.yaml", stream(&[object("Kustomization", "web", "path: apps/base")])),
        (
            "live/db.yaml",
            stream(&super::downloads::release("oci://registry.example/team/charts", "1.0.0")),
        ),
    ]);
    assert_eq!(targets, ["prod clusters/prod-eu", "staging clusters/staging"]);
    assert_eq!(config.gitops.repositories, [URL]);
    assert_eq!(config.gitops.allow, ["oci://registry.example/team"]);
}

#[test]
fn the_repository_keeps_its_address_where_git_fetches_from_a_mirror() {
    for (configured, rewritten) in [(URL, "/srv/mirror.git"), ("short:shop", URL)] {
        let project = Project::new();
        let root = object("Application", "root", "source: {path: manifests/shop}");
        write(&project.file("start/root.yaml"), &stream(&[root]));
        git(&project.file(""), &["init", "--quiet"]);
        git(&project.file(""), &["remote", "add", "origin", configured]);
        git(&project.file(""), &["config", &format!("url.{rewritten}.insteadOf"), configured]);
        let said = project.run(&["init", "--gitops"]);
        let config = Config::parse(&format!("name = \"shop\"\n{}", said.out)).unwrap();
        assert_eq!(config.gitops.repositories, [URL], "{}", said.err);
    }
}

#[test]
fn manifests_that_no_entry_point_reaches_are_named() {
    let project = Project::new();
    let root = object("Application", "root", "source: {path: live}");
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: shop}\n";
    write(&project.file("start/root.yaml"), &stream(&[root]));
    for path in ["live/a.yaml", "payments/prod/a.yaml"] {
        write(&project.file(path), map);
    }
    let said = project.run(&["init", "--gitops"]);
    said.assert_message(Code::Ok, "No entry point reaches these manifests");
    said.assert_message(Code::Ok, "3 in manifests/shop/, payments/prod/a.yaml. If they");
    assert!(!said.err.contains("live/"), "{}", said.err);
}

#[test]
fn an_app_of_apps_has_a_target_for_each_destination() {
    let web = object(
        "Application",
        "web",
        "{source: {path: apps/base}, destination: {name: staging-eu}}",
    );
    let root = object("Application", "root", "source: {path: children}");
    let (_, targets) =
        proposed(&[("children/web.yaml", stream(&[web])), ("start/root.yaml", stream(&[root]))]);
    assert_eq!(targets, ["prod start", "staging start staging-eu"]);
}

#[test]
fn a_chart_of_applications_has_a_target_for_each_values_file() {
    let web = stream(&[object("Application", "web", "source: {path: apps/base}")]);
    let (_, targets) = proposed(&[
        ("charts/echo/templates/web.yaml", web),
        ("charts/echo/values-dev.yaml", String::new()),
    ]);
    assert_eq!(
        targets,
        [
            "dev charts/echo charts/echo/values-dev.yaml",
            "prod charts/echo charts/echo/values-prod.yaml"
        ]
    );
}

#[test]
fn a_project_without_applications_is_refused() {
    Project::new()
        .run(&["init", "--gitops"])
        .assert_message(Code::Error, "deploys a directory of this project");
}

#[test]
fn no_destination_can_be_left_without_a_target() {
    let text = "name = 'shop'\n[environments.prod.targets.eu]\nkind = 'directory'\npath = 'a'\nrender = 'argocd'\ndestination = 'eu'";
    assert!(Config::parse(text).unwrap_err().to_string().contains("without `destination`"));
}

#[test]
fn a_plugin_that_only_runs_kustomize_is_declared() {
    let definition = |name: &str, command: &str| {
        format!("  {name}: {{generate: {{command: [sh, -c], args: ['{command}']}}}}\n")
    };
    let plugins = definition("plain", "kustomize build --enable-helm")
        + &definition("piped", "kustomize build . | envsubst");
    let web = object("Application", "web", "source: {path: apps/base, plugin: {name: plain}}");
    let (config, _) = proposed(&[
        ("start/web.yaml", stream(&[web])),
        ("argocd/values.yaml", format!("cmp:\n plugins:\n{plugins}")),
    ]);
    assert_eq!(Vec::from_iter(config.gitops.plugins.keys()), ["plain"]);
}

#[test]
fn applications_in_another_repository_are_followed_or_replaced_by_targets() {
    let other = tempfile::tempdir().unwrap();
    let url = format!("file://{}", other.path().display());
    let root = object("Application", "root", &format!("source: {{repoURL: '{url}', path: all}}"));
    let files = [("start/root.yaml", stream(&[root]))];
    let (config, targets) = proposed(&files);
    assert!(config.gitops.applications.is_empty());
    assert!(targets.contains(&"prod apps/overlay".to_owned()), "{targets:?}");

    let web = object("Application", "web", "source: {path: apps/overlay}");
    write(&other.path().join("all/web.yaml"), &stream(&[web]));
    git(other.path(), &["init", "--quiet"]);
    git(other.path(), &["add", "--all"]);
    git(other.path(), &["commit", "--quiet", "--message", "Applications"]);
    let (config, targets) = proposed(&files);
    assert_eq!(targets, ["prod start"]);
    assert_eq!(config.gitops.repositories, [URL]);
    assert_eq!(config.gitops.applications, [url.as_str()]);
    assert!(config.gitops.allow.contains(&url));
}

#[test]
fn an_unavailable_repository_of_applications_makes_every_edit_unknown() {
    let mut fixture = Fixture::new(Renderer::Argocd);
    let url = "https://git.example/applications";
    let roots =
        [object("Application", "root", &format!("source: {{repoURL: '{url}', path: all}}"))];
    assert!(fixture.compare(&roots, "echo >> apps/base/web.yaml", &roots).after.files.is_empty());
    fixture.settings.applications.push(url.to_owned());
    let compared = fixture.compare(&roots, "echo >> apps/base/web.yaml", &roots);
    assert_ne!(compared.before.files, compared.after.files);
}
