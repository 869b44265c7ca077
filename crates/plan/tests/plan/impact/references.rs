//! New references to objects that nothing in the folder provides.

use countersign_risk::objects::facts::{Coverage, extract};
use countersign_risk::objects::observed::{FolderContents, RelatedObjects};
use serde_json::{Value, json};

use super::harness::Trial;
use super::neighbors::folder;
use super::rows::object;

const WEB: &str = "apps/Deployment/shop/web";
const NONE: [&str; 0] = [];

fn missing_in(contents: FolderContents, trial: &Trial) -> Vec<String> {
    let related = RelatedObjects { contents, ..trial.surroundings() };
    let edges = extract(&trial.cases(), &related, Coverage::Tree).edges.into_iter();
    let name = |edge: countersign_manifest::document::effect::Edge| {
        let key = edge.by.strip_prefix("uses-absent")?;
        Some(format!("{} {}{key}", edge.to.kind, edge.to.name))
    };
    edges.filter_map(name).collect()
}

fn missing(trial: &Trial) -> Vec<String> {
    missing_in(FolderContents::WithApplications, trial)
}

fn named(version: &str, kind: &str, name: &str, spec: Value) -> Value {
    object(version, kind, "shop", json!({"metadata": {"name": name}, "spec": spec}))
}

fn pod(name: &str, container: Value) -> Value {
    named("v1", "Pod", name, json!({"containers": [container]}))
}

fn pod_with_secret(name: &str, secret: &str) -> Value {
    pod(name, json!({"envFrom": [{"secretRef": {"name": secret}}]}))
}

#[test]
fn a_new_object_is_checked_like_a_changed_one() {
    assert_eq!(missing(&folder([]).create(pod_with_secret("job", "db"))), NONE);
    assert_eq!(missing(&folder([]).create(pod_with_secret("job", "bd"))), ["Secret bd"]);
    let at = "/spec/template/spec/containers/0/envFrom/0/configMapRef/name";
    assert_eq!(missing(&folder([]).update(WEB, at, json!("flag"))), ["ConfigMap flag"]);

    let optional =
        pod("job", json!({"envFrom": [{"secretRef": {"name": "bd", "optional": true}}]}));
    assert_eq!(missing(&folder([]).create(optional)), NONE);
    let key = json!({"configMapKeyRef": {"name": "flags", "key": "gamma"}});
    let reader = pod("job", json!({"env": [{"name": "A", "valueFrom": key}]}));
    assert_eq!(missing(&folder([]).create(reader)), ["ConfigMap flags:gamma"]);
}

#[test]
fn what_comes_from_outside_the_folder_is_not_missing() {
    let external = named("external-secrets.io/v1", "ExternalSecret", "mail", json!({}));
    let by_operator = named("vault.example/v1", "VaultItem", "item", json!({"target": "mail"}));
    for provider in [external, by_operator, pod_with_secret("earlier", "mail")] {
        assert_eq!(missing(&folder([provider]).create(pod_with_secret("job", "mail"))), NONE);
    }
}

#[test]
fn only_a_chart_that_was_not_built_may_provide_it() {
    let release = named("helm.toolkit.fluxcd.io/v2", "HelmRelease", "mail", json!({}));
    let user = pod_with_secret("job", "mail-token");
    let built = folder([release.clone()]).create(user.clone());
    assert_eq!(missing(&built), ["Secret mail-token"]);
    assert_eq!(missing_in(FolderContents::WithoutApplications, &built), NONE);

    let reason = json!({"reason": "HelmRelease shop/mail: its chart is not downloaded"});
    let gap = object("countersign.invalid/v1", "UnknownEffect", "", reason);
    assert_eq!(missing(&folder([release, gap]).create(user)), NONE);
}

#[test]
fn an_object_of_another_kind_is_expected_where_the_folder_has_that_kind() {
    let version = "kustomize.toolkit.fluxcd.io/v1";
    let web = named(version, "Kustomization", "web", json!({"dependsOn": [{"name": "databse"}]}));
    assert_eq!(missing(&folder([]).create(web.clone())), NONE);
    let database = named(version, "Kustomization", "database", json!({}));
    assert_eq!(missing(&folder([database]).create(web)), ["Kustomization databse"]);
}

#[test]
fn a_part_of_a_folder_shows_only_names_that_replace_its_own() {
    let partial = |trial: &Trial| missing_in(FolderContents::Partial, trial);
    assert_eq!(partial(&folder([]).create(pod_with_secret("job", "bd"))), NONE);

    let at = "/spec/template/spec/containers/0/env";
    let address = |host: &str| json!([{"name": "DB_HOST", "value": host}]);
    let moved = |host| folder([]).live(WEB, at, address("db")).update(WEB, at, address(host));
    assert_eq!(partial(&moved("bd")), ["Service bd"]);
    assert_eq!(partial(&moved("db.shop.svc.cluster.local")), NONE);
    assert_eq!(partial(&moved("db.example")), NONE);

    let pool = named("shop.example/v1", "AddressPool", "public", json!({}));
    let user = named("shop.example/v1", "Thing", "a", json!({"addressPools": ["public"]}));
    let thing = "shop.example/Thing/shop/a";
    let renamed = folder([pool, user]).update(thing, "/spec/addressPools", json!(["other"]));
    assert_eq!(partial(&renamed), ["AddressPool other"]);
}

#[test]
fn the_values_of_an_unbuilt_chart_name_config_maps() {
    let release = |values: Value| {
        let spec = json!({"values": values});
        folder([]).create(named("helm.toolkit.fluxcd.io/v2", "HelmRelease", "mail", spec))
    };
    let unbuilt = |trial: &Trial| missing_in(FolderContents::WithoutApplications, trial);
    let volumes = json!([{"configMap": {"name": "flag"}}, {"configMap": {"name": "flags"}}]);
    assert_eq!(unbuilt(&release(json!({"volumes": volumes}))), ["ConfigMap flag"]);
    assert_eq!(missing(&release(json!({"volumes": volumes}))), NONE);
    assert_eq!(unbuilt(&release(json!({"volumes": volumes, "configMaps": {"flag": {}}}))), NONE);

    let helm = json!({"values": "files: {type: configMap, name: flag}"});
    let spec = json!({"source": {"helm": helm}, "destination": {"namespace": "shop"}});
    let application = named("argoproj.io/v1alpha1", "Application", "mail", spec);
    assert_eq!(unbuilt(&folder([]).create(application)), ["ConfigMap flag"]);
}

#[test]
fn each_source_of_an_application_names_objects() {
    let sources = json!([{"chart": "mail"}, {"helm": {"releaseName": "post"}}]);
    let application =
        named("argoproj.io/v1alpha1", "Application", "all", json!({"sources": sources}));
    for (secret, count) in [("mail-token", 0), ("post-token", 0), ("other", 1)] {
        let trial = folder([application.clone()]).create(pod_with_secret("job", secret));
        assert_eq!(
            missing_in(FolderContents::WithoutApplications, &trial).len(),
            count,
            "{secret}"
        );
    }
}

#[test]
fn a_file_that_git_lacks_provides_nothing() {
    for (source, reason, count) in [
        (json!({}), "mail/login.yaml does not exist", 1),
        (json!({}), "mail does not exist", 0),
        (json!({}), "mail/login.yaml does not exist; Kustomize cannot build it", 0),
        (json!({"helm": {}}), "values.yaml does not exist", 0),
    ] {
        let application =
            named("argoproj.io/v1alpha1", "Application", "mail", json!({"source": source}));
        let record = json!({"reason": format!("Application shop/mail: {reason}")});
        let gap = object("countersign.invalid/v1", "UnknownEffect", "", record);
        let trial = folder([application, gap]).create(pod_with_secret("job", "mail-token"));
        assert_eq!(missing(&trial).len(), count, "{reason}");
    }
}

#[test]
fn a_folder_of_routes_need_not_have_their_services() {
    let route = |namespace: &str, service: &str| {
        let spec = json!({"spec": {"defaultBackend": {"service": {"name": service}}}});
        object("networking.k8s.io/v1", "Ingress", namespace, spec)
    };
    assert_eq!(missing(&folder([]).create(route("elsewhere", "board"))), NONE);
    assert_eq!(missing(&folder([]).create(route("elsewhere", "web"))), ["Service web"]);
    assert_eq!(missing(&folder([]).create(route("shop", "board"))), ["Service board"]);
    let knative = named("serving.knative.dev/v1", "Service", "board", json!({}));
    assert_eq!(missing(&folder([knative]).create(route("shop", "board"))), NONE);
}

#[test]
fn a_sealed_secret_has_only_its_own_keys_unless_it_patches() {
    let patch = json!({"metadata": {"annotations": {"sealedsecrets.bitnami.com/patch": "true"}}});
    for (key, optional, template, wanted) in [
        ("url", false, json!({}), "Secret mail:url"),
        ("user", false, json!({}), ""),
        ("url", true, json!({}), ""),
        ("url", false, json!({"data": {"url": "x"}}), ""),
        ("url", false, patch, ""),
    ] {
        let spec = json!({"encryptedData": {"user": "x"}, "template": template});
        let sealed = named("bitnami.com/v1alpha1", "SealedSecret", "mail", spec);
        let source = json!({"secretKeyRef": {"name": "mail", "key": key, "optional": optional}});
        let reader = pod("job", json!({"env": [{"name": "A", "valueFrom": source}]}));
        assert_eq!(missing(&folder([sealed]).create(reader)).concat(), wanted, "{template}");
    }
}

#[test]
fn every_user_of_one_missing_object_is_reported() {
    let pods = (0..400).map(|number| pod_with_secret(&format!("job-{number}"), "bd"));
    assert_eq!(missing(&pods.fold(folder([]), Trial::create)).len(), 400);
}
