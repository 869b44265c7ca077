//! What a controller deletes when owners change. The expectations come from the controllers' sources.

use countersign_manifest::document::effect::Renderer;
use serde_json::{Value, json};

use super::requests::CLAIM;
use super::{Fixture, URL, documents, object, stream, yaml};

const MOVE: &str = "mv db/claim.yaml web/";
const REMOVE: &str = "rm db/claim.yaml";
const PRUNES: &str = "syncPolicy: {automated: {prune: true}}";

fn claim(annotations: &str) -> String {
    CLAIM.replace("namespace: shop", &format!("namespace: shop, annotations: {{{annotations}}}"))
}

/// The folders `db`, which has this claim, and `web`.
fn fixture(controller: Renderer, claim: &str) -> Fixture {
    let fixture = Fixture::new(controller);
    for name in ["db", "web"] {
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
        fixture.write(&format!("{name}/map.yaml"), &map.to_string());
    }
    fixture.write("db/claim.yaml", claim);
    fixture.write("charts/echo/templates/claim.yaml", claim);
    fixture
}

/// What happens to the claim: a cause, `deleted`, `left behind` or `untouched`.
fn fate(fixture: &Fixture, before: &[Value], script: &str, after: &[Value]) -> String {
    let compared = fixture.compare(before, script, after);
    let path = "shop/persistentvolumeclaim-data.yaml";
    let (old, new) = (compared.before.files.get(path), compared.after.files.get(path));
    if old == new {
        return "untouched".to_owned();
    }
    let old = documents(old.unwrap()).remove(0);
    let otherwise = if old["kind"] == "Ownership" { "left behind" } else { "deleted" };
    let cause = old["metadata"]["annotations"]["countersign.invalid/cause"].as_str();
    cause.unwrap_or(otherwise).to_owned()
}

fn kustomization(name: &str, more: &str) -> Value {
    object("Kustomization", name, &format!("path: {name}\n{more}"))
}

fn application(name: &str, more: &str) -> Value {
    let mut application = object("Application", name, &format!("source: {{path: {name}}}\n{more}"));
    application["metadata"]["finalizers"] = json!(["resources-finalizer.argocd.argoproj.io"]);
    application
}

#[test]
fn a_kustomization_keeps_a_claim_only_by_a_guard_that_the_cluster_has_already() {
    let guard = |text: &str| format!("kustomize.toolkit.fluxcd.io/{text}");
    for (annotation, before, script, after, expected) in [
        (String::new(), "", MOVE, "", "moved"),
        (String::new(), "", MOVE, "prune: false", "moved"),
        (String::new(), "prune: false", MOVE, "prune: false", "untouched"),
        (String::new(), "prune: false", MOVE, "", "moved"),
        (guard("prune: disabled"), "", MOVE, "", "untouched"),
        (String::new(), "", REMOVE, "prune: false", "guard-too-late"),
        // The old settings still find the claim.
        (String::new(), "", "true", "prune: false\nnamePrefix: new-", "left behind"),
        (guard("prune: Disabled"), "", REMOVE, "", "left behind"),
        (guard("reconcile: disabled"), "", REMOVE, "", "left behind"),
        (guard("ssa: Ignore"), "", REMOVE, "", "left behind"),
        (guard("ssa: Merge"), "", REMOVE, "", "deleted"),
        ("countersign.invalid/cause: unbuilt".to_owned(), "", REMOVE, "", "deleted"),
        (String::new(), "", "echo '[' > db/map.yaml", "", "unbuilt"),
    ] {
        let [old, new] =
            [before, after].map(|more| [kustomization("db", more), kustomization("web", "")]);
        let found = fate(&fixture(Renderer::Flux, &claim(&annotation)), &old, script, &new);
        assert_eq!(found, expected, "{annotation}; {before}; {script}; {after}");
    }
}

#[test]
fn a_renamed_owner_moves_its_objects() {
    for (more, expected) in [("", "moved"), ("deletionPolicy: Orphan", "untouched")] {
        let (old, mut new) = (kustomization("db", more), kustomization("db", more));
        new["metadata"]["name"] = json!("database");
        assert_eq!(fate(&fixture(Renderer::Flux, CLAIM), &[old], "true", &[new]), expected);
    }
}

#[test]
fn a_removed_owner_may_prune_before_it_is_deleted() {
    let orphans = |more: &str| kustomization("db", &format!("deletionPolicy: Orphan\n{more}"));
    let no_finalizer =
        |more: &str| object("Application", "db", &format!("source: {{path: db}}\n{more}"));
    for (old, script, expected) in [
        (orphans(""), REMOVE, "guard-too-late"),
        (orphans(""), MOVE, "moved"),
        (orphans("suspend: true"), REMOVE, "left behind"),
        (orphans("prune: false"), REMOVE, "left behind"),
        // Its last build still has the claim, or fails.
        (orphans(""), "rm db/map.yaml", "untouched"),
        (orphans(""), "rm -r db", "left behind"),
        (no_finalizer(PRUNES), MOVE, "moved"),
        (no_finalizer(PRUNES), "rm db/*; touch db/README", "left behind"),
        (no_finalizer(""), MOVE, "untouched"),
    ] {
        let (controller, web) = match old["kind"].as_str() {
            Some("Application") => (Renderer::Argocd, application("web", PRUNES)),
            _ => (Renderer::Flux, kustomization("web", "")),
        };
        let mut after = vec![web.clone()];
        if !script.starts_with("rm -r") {
            let mut renamed = old.clone();
            renamed["metadata"]["name"] = json!("database");
            after.push(renamed);
        }
        let found = fate(&fixture(controller, CLAIM), &[old.clone(), web], script, &after);
        assert_eq!(found, expected, "{old}; {script}");
    }
}

#[test]
fn a_release_that_moves_to_another_kustomization_may_take_its_claim_along() {
    for (more, expected) in [("", "owner-recreated"), ("prune: false", "untouched")] {
        let fixture = fixture(Renderer::Flux, CLAIM);
        fixture.write("db/claim.yaml", &stream(&[object("HelmRelease", "store", "{}")]));
        let roots = [kustomization("db", more), kustomization("web", "")];
        assert_eq!(fate(&fixture, &roots, MOVE, &roots), expected);
    }
}

#[test]
fn a_release_is_uninstalled_if_its_chart_gets_another_name() {
    let in_place = "upgrade: {chartNameChangeStrategy: InPlaceUpdate}";
    for (annotation, before, after, expected) in [
        ("", "{}", "{}", "chart-renamed"),
        ("", "{}", in_place, "chart-renamed"),
        ("", in_place, in_place, "untouched"),
        ("helm.sh/resource-policy: keep", "{}", "{}", "untouched"),
        ("", in_place, "releaseName: other", "reinstalled"),
    ] {
        let [old, new] = [before, after].map(|spec| [object("HelmRelease", "store", spec)]);
        let rename =
            "echo '{apiVersion: v2, name: other, version: 2.0.0}' > charts/echo/Chart.yaml";
        let found = fate(&fixture(Renderer::Flux, &claim(annotation)), &old, rename, &new);
        assert_eq!(found, expected, "{annotation}; {before}; {after}");
    }
}

#[test]
fn the_address_of_an_unavailable_chart_tells_its_name() {
    let release = object(
        "HelmRelease",
        "store",
        "{chart: null, chartRef: {kind: OCIRepository, name: chart}}",
    );
    let roots = |url: &str| {
        [release.clone(), object("OCIRepository", "chart", &format!("url: oci://{url}"))]
    };
    for (url, is_uninstalled) in [("b.example/store", false), ("a.example/fork", true)] {
        let compared =
            Fixture::new(Renderer::Flux).compare(&roots("a.example/store"), "true", &roots(url));
        let has_record =
            compared.before.files.values().any(|text| text.contains("uninstalled: true"));
        assert_eq!(has_record, is_uninstalled, "{url}");
    }
}

#[test]
fn an_application_follows_its_sync_options_and_those_of_the_object() {
    let with = |option: &str| {
        format!("syncPolicy: {{automated: {{prune: true}}, syncOptions: [{option}]}}")
    };
    let own = |option: &str| format!("argocd.argoproj.io/sync-options: {option}");
    for (annotation, policy, script, stays, expected) in [
        (String::new(), PRUNES.to_owned(), MOVE, true, "moved"),
        (own("Prune=false"), PRUNES.to_owned(), MOVE, true, "untouched"),
        (String::new(), with("Prune=false"), REMOVE, true, "left behind"),
        (own("Prune=confirm"), with("Prune=false"), REMOVE, true, "deleted"),
        (
            String::new(),
            "syncPolicy: {automated: {enabled: false}}".to_owned(),
            REMOVE,
            true,
            "deleted",
        ),
        (String::new(), with("Delete=false"), "true", false, "left behind"),
        (String::new(), with("Prune=false"), "true", false, "deleted"),
    ] {
        let roots = [application("web", PRUNES), application("db", &policy)];
        let after = &roots[..if stays { 2 } else { 1 }];
        let found = fate(&fixture(Renderer::Argocd, &claim(&annotation)), &roots, script, after);
        assert_eq!(found, expected, "{annotation}; {policy}; {script}");
    }
}

#[test]
fn an_argo_cd_before_3_4_ignores_the_defaults_of_an_application() {
    let db =
        application("db", "syncPolicy: {automated: {prune: true}, syncOptions: [Prune=false]}");
    for (version, expected) in [("v3.3.14", "deleted"), ("v3.4.0", "left behind")] {
        let name = "argocd-application-controller";
        let controller = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"name": name, "labels": {"app.kubernetes.io/name": name}},
            "spec": {"template": {"spec": {"containers": [{"image": format!("argocd:{version}")}]}}},
        });
        let roots = [controller, db.clone()];
        assert_eq!(fate(&fixture(Renderer::Argocd, CLAIM), &roots, REMOVE, &roots), expected);
    }
}

#[test]
fn argo_cd_prunes_a_definition_but_does_not_delete_it_with_its_application() {
    let roots = [application("web", PRUNES), application("db", PRUNES)];
    for (script, after, kind) in [
        ("rm db/echo.yaml", &roots[..], "CustomResourceDefinition"),
        ("true", &roots[..1], "Ownership"),
    ] {
        let fixture = fixture(Renderer::Argocd, CLAIM);
        std::fs::copy(
            fixture.path().join("charts/echo/crds/echo.yaml"),
            fixture.path().join("db/echo.yaml"),
        )
        .unwrap();
        let files = fixture.compare(&roots, script, after).before.files;
        assert_eq!(
            yaml(&files["_cluster/customresourcedefinition-echoes.example.org.yaml"])["kind"],
            kind
        );
    }
}

#[test]
fn a_root_that_points_elsewhere_prunes_what_the_new_place_lacks() {
    let instance = |url: &str, path: &str| {
        let sync =
            json!({"kind": "GitRepository", "url": url, "ref": "refs/heads/main", "path": path});
        object("FluxInstance", "flux", &json!({"sync": sync}).to_string())
    };
    let root = |path: &str| object("Kustomization", "flux-system", &format!("path: {path}"));
    let patched = |kind: &str, field: &str, value: &str| {
        let patch = json!([{"op": "replace", "path": field, "value": value}]).to_string();
        let of_controller =
            "{apiVersion: apps/v1, kind: Deployment, metadata: {name: helm-controller}}";
        let of_profile = "- {op: remove, path: /spec/serviceAccountName}";
        let mut instance = instance(URL, "cluster");
        instance["spec"]["kustomize"]["patches"] = json!([
            {"patch": of_controller},
            {"target": {"kind": kind}, "patch": of_profile},
            {"target": {"kind": kind}, "patch": patch},
        ]);
        instance
    };
    let db = kustomization("db", "");
    let plain = || instance(URL, "cluster");
    for (old, new, is_copied, expected) in [
        (plain(), patched("Kustomization", "/spec/path", "next"), false, "root-switched"),
        (plain(), patched("Kustomization", "/spec/interval", "1h"), false, "untouched"),
        (
            plain(),
            patched("GitRepository", "/spec/url", "https://other.example/a"),
            false,
            "unbuilt",
        ),
        (instance(URL, "cluster"), instance(URL, "next"), false, "root-switched"),
        (instance(URL, "cluster"), instance(URL, "next"), true, "untouched"),
        (instance(URL, "cluster"), instance(URL, "./cluster/"), false, "untouched"),
        (
            instance(URL, "cluster"),
            instance("https://other.example/a", "cluster"),
            false,
            "unbuilt",
        ),
        (root("cluster"), root("next"), false, "root-switched"),
        (root("cluster"), root("next"), true, "untouched"),
    ] {
        let fixture = fixture(Renderer::Flux, CLAIM);
        let after = [new, db.clone()];
        fixture.write("next/all.yaml", &stream(&after[..if is_copied { 2 } else { 1 }]));
        assert_eq!(fate(&fixture, &[old, db.clone()], "true", &after), expected, "{}", after[0]);
    }
}

#[test]
fn a_root_that_starts_to_manage_the_entry_point_moves_nothing() {
    let root = object("Kustomization", "flux-system", "path: cluster");
    let (fixture, db) = (fixture(Renderer::Flux, CLAIM), kustomization("db", ""));
    assert_eq!(fate(&fixture, std::slice::from_ref(&db), "true", &[root, db.clone()]), "untouched");
}

#[test]
fn an_object_that_two_applications_deploy_does_not_move_when_one_drops_it() {
    let mut fixture = fixture(Renderer::Flux, &claim(""));
    fixture.reads_more = true;
    fixture.write("web/claim.yaml", &claim(""));
    let both = [kustomization("db", ""), kustomization("web", "")];
    assert_eq!(fate(&fixture, &both, REMOVE, &both), "shared");
}
