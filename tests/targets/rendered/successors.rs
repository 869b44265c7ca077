//! What takes the place of a deleted object is named only on evidence.

use super::diff::without_project;
use super::nothing_invented::{application, review};

fn deployment(name: &str, track: &str, container: &str) -> String {
    format!(
        "---\napiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: {name}\n  namespace: shop\nspec:\n  \
         selector: {{matchLabels: {{app: web, track: {track}}}}}\n  template:\n    metadata: {{labels: {{app: web, track: {track}}}}}\n    \
         spec: {{containers: [{{name: main, ports: [{{containerPort: 80}}], {container}}}]}}\n"
    )
}

fn service(selector: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Service\nmetadata: {{name: web, namespace: shop}}\nspec: {{selector: {{{selector}}}, ports: [{{port: 80}}]}}\n"
    )
}

const STABLE_ROUTE: &str = "{destination: {host: web, subset: now}, weight: 90}, ";

fn policy(selector: &str) -> String {
    format!(
        "---\napiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {{name: web, namespace: shop}}\n\
         spec: {{podSelector: {{matchLabels: {{{selector}}}}}, ingress: [{{from: [{{podSelector: {{}}}}]}}]}}\n"
    )
}

fn mesh_routes(weight: u32) -> String {
    format!(
        "---\napiVersion: networking.istio.io/v1\nkind: DestinationRule\nmetadata: {{name: web, namespace: shop}}\n\
         spec: {{host: web, subsets: [{{name: next, labels: {{track: canary}}}}]}}\n\
         ---\napiVersion: networking.istio.io/v1\nkind: VirtualService\nmetadata: {{name: web, namespace: mesh}}\n\
         spec: {{hosts: [shop.example], http: [{{route: [{STABLE_ROUTE}{{destination: {{host: web.shop.svc.cluster.local, subset: next}}, weight: {weight}}}]}}]}}\n"
    )
}

#[test]
fn a_deleted_canary_is_no_outage_if_other_pods_get_its_requests() {
    let (all, next) = (service("app: web"), "image: 'web:2'");
    for (others, canary, is_alarm) in [
        (all.clone(), next, false),
        (all.clone() + &mesh_routes(0), next, false),
        (all.clone() + &mesh_routes(0).replace(STABLE_ROUTE, ""), next, true),
        (all.clone() + &mesh_routes(10), next, true),
        (all.clone() + &mesh_routes(10).replace("web", "cart"), next, false),
        (all.clone(), "image: 'web:2', args: [work]", true),
        (all.clone(), "image: 'web:2', env: [{name: ROLE, value: worker}]", true),
        (all.clone(), "image: 'web:2', env: []", false),
        (all.clone() + &policy("app: web"), next, false),
        (all.clone() + &policy("track: stable"), next, true),
        (all.clone(), "image: 'other/web:2'", true),
        (service("track: canary"), next, true),
        (service("track: stable"), next, true),
    ] {
        let team = without_project(&[
            ("app/stable.yaml", &deployment("web", "stable", "image: 'web:1'")),
            ("app/canary.yaml", &deployment("web-canary", "canary", canary)),
            ("app/others.yaml", &others),
        ]);
        let text = review(&team, "rm app/canary.yaml");
        assert_eq!(text.starts_with("OUTAGE"), is_alarm, "{others}\n{text}");
    }
}

#[test]
fn a_canary_that_goes_with_the_only_policy_that_admits_clients_is_an_outage() {
    let canary = deployment("web-canary", "canary", "image: 'web:2'") + &policy("track: canary");
    let denial = policy("")
        .replace("name: web", "name: deny")
        .replace("[{from: [{podSelector: {}}]}]", "[]");
    let team = without_project(&[
        ("app/stable.yaml", &deployment("web", "stable", "image: 'web:1'")),
        ("app/canary.yaml", &canary),
        ("app/others.yaml", &(service("app: web") + &denial)),
    ]);
    let text = review(&team, "rm app/canary.yaml");
    assert!(text.starts_with("OUTAGE") && !text.contains("its Services keep"), "{text}");
}

#[test]
fn a_canary_does_not_take_the_place_of_a_larger_deployment() {
    let stable = deployment("web", "stable", "image: 'web:1'");
    let team = without_project(&[
        ("app/stable.yaml", &stable.replace("spec:\n", "spec:\n  replicas: 30\n")),
        ("app/canary.yaml", &deployment("web-canary", "canary", "image: 'web:2'")),
        ("app/service.yaml", &service("app: web")),
    ]);
    let text = review(&team, "rm app/stable.yaml");
    assert!(text.starts_with("OUTAGE"), "{text}");
}

#[test]
fn equal_objects_are_paired_as_the_author_has_renamed_them() {
    let agents = ["one", "two"].map(|name| deployment(name, "stable", "image: 'web:1'")).concat();
    let team = without_project(&[("app/agents.yaml", &agents)]);
    let text =
        review(&team, "sed -i 's/name: one/name: zinc/; s/name: two/name: iron/' app/agents.yaml");
    assert!(text.contains("shop/one -> zinc") && text.contains("shop/two -> iron"), "{text}");

    let text = review(&team, "mv app/agents.yaml app/metals.yaml");
    assert!(text.contains("- Deployment shop/one") && !text.contains("shop/one ->"), "{text}");
}

#[test]
fn an_object_that_loses_its_namespace_is_said_to_depend_on_where_it_is_applied() {
    let team = without_project(&[("app/web.yaml", &deployment("web", "stable", "image: 'web:1'"))]);
    let text = review(&team, "sed -i /namespace:/d app/web.yaml");
    assert!(text.contains("One side names no namespace"), "{text}");
}

#[test]
fn a_directory_of_applications_that_moves_below_a_root_deletes_nothing() {
    let root = application("path: argocd/apps").replace("name: app", "name: root");
    let other = application("path: other").replace("name: app", "name: other");
    let team = without_project(&[
        ("roots/root.yaml", &root),
        ("argocd/apps/other.yaml", &other),
        ("loose/app.yaml", &application("path: app")),
        ("other/web.yaml", &deployment("other", "stable", "image: 'web:1'")),
        ("app/web.yaml", &deployment("web", "stable", "image: 'web:1'")),
    ]);
    let text = review(&team, "git mv loose/app.yaml argocd/apps");
    assert!(text.contains("Moved: loose/app.yaml") && !text.contains("to destroy"), "{text}");
    assert!(!text.contains("stays in the cluster"), "{text}");
}

#[test]
fn an_application_that_moves_to_another_cluster_is_deleted_in_its_own() {
    let finalizer = "namespace: argocd, finalizers: [resources-finalizer.argocd.argoproj.io]";
    let other = application("path: other").replace("name: app", "name: other");
    let team = without_project(&[
        (
            "clusters/east/app.yaml",
            &application("path: app").replace("namespace: argocd", finalizer),
        ),
        ("clusters/west/other.yaml", &other),
        ("other/web.yaml", &deployment("other", "stable", "image: 'web:1'")),
        ("app/web.yaml", &deployment("web", "stable", "image: 'web:1'")),
    ]);
    let text = review(&team, "git mv clusters/east/app.yaml other");
    assert!(text.contains("- Deployment shop/web"), "{text}");
}
