//! Four everyday changes, each of which is reviewed in a few lines.

use insta::assert_snapshot;

use super::super::shop::Shop;
use super::{CLAIM, commit, repository, run_git, web};

const MAX_LINES: usize = 15;

/// The review of the uncommitted change from some files to others.
fn review(before: &[(String, String)], after: &[(String, String)], format: &str) -> String {
    let shop = repository(&[]);
    write(&shop, before);
    run_git(&shop, &["init", "--quiet", "--initial-branch", "main"]);
    commit(&shop, "Start");
    write(&shop, after);
    let text = shop.run(&["diff", "-o", format]).exits(0).stdout;
    assert!(text.lines().count() <= MAX_LINES, "{text}");
    text
}

fn write(shop: &Shop, files: &[(String, String)]) {
    for (path, text) in files {
        shop.write(&format!("shop/{path}"), text);
    }
}

fn in_prod(manifests: &[String]) -> Vec<(String, String)> {
    vec![("prod/all.yaml".to_owned(), manifests.join("---\n"))]
}

#[test]
fn an_image_tag_in_six_environments() {
    let files = |tag: &str| {
        ["dev", "preprod", "prod", "qa", "staging", "uat"].map(|environment| {
            let namespace = format!("namespace: shop-{environment}");
            (
                format!("deploy/{environment}/web.yaml"),
                web(2, tag).replace("namespace: shop", &namespace),
            )
        })
    };
    let [text, markdown] =
        ["text", "markdown"].map(|format| review(&files("1.41.0"), &files("1.42.0"), format));
    assert_snapshot!(text);
    assert_snapshot!(markdown);
}

#[test]
fn a_rename_that_loses_a_volume() {
    let files = |name: &str| {
        let claim = CLAIM.replace("uploads", &format!("{name}-uploads")).replace("1Gi", "200Gi");
        let workload = web(3, "1.0")
            .replace("name: web, namespace", &format!("name: {name}, namespace"))
            .replace("app: web", &format!("app: {name}"));
        let service = format!(
            "apiVersion: v1\nkind: Service\nmetadata: {{name: {name}, namespace: shop}}\n\
             spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}\n"
        );
        in_prod(&[claim, workload, service])
    };
    assert_snapshot!(review(&files("shop"), &files("store"), "text"));
}

#[test]
fn a_chart_upgrade() {
    let files = |chart: &str, tag: &str, subject: &str| {
        let label = format!("helm.sh/chart: shop-{chart}");
        let workload = |name: &str, replicas: u32, tag: &str| {
            web(replicas, tag)
                .replace(
                    "name: web, namespace: shop",
                    &format!("name: {name}, namespace: shop, labels: {{{label}}}"),
                )
                .replace("{labels: {app: web}}", &format!("{{labels: {{app: web, {label}}}}}"))
                .replace("app: web", &format!("app: {name}"))
        };
        let mut manifests =
            Vec::from(["api", "jobs", "mail", "web"].map(|name| workload(name, 2, tag)));
        manifests.push(workload("redis", 2, "7.2"));
        manifests.extend((0..41).map(|number| {
            format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: c{number}, namespace: shop, labels: {{{label}}}}}\n")
        }));
        manifests.push(format!(
            "apiVersion: v1\nkind: ServiceAccount\nmetadata: {{name: init, namespace: shop, labels: {{{label}}}}}\n{subject}"
        ));
        in_prod(&manifests)
    };
    let after = files("9.7.1", "v3.4.4", "automountServiceAccountToken: false\n");
    assert_snapshot!(review(&files("9.5.0", "v3.3.6", ""), &after, "text"));
}

#[test]
fn something_could_not_be_read() {
    let files = |replicas: u32| {
        let unread = ("environments/prod.libsonnet".to_owned(), format!("{{size: {replicas}}}\n"));
        [("k8s/web.yaml".to_owned(), web(replicas, "1.0")), unread]
    };
    assert_snapshot!(review(&files(0), &files(1), "text"));
}
