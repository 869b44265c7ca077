//! What Helm can pull is built, from the same version.

use std::path::Path;

use countersign_core::document::ids::Digest;
use countersign_manifest::document::effect::Renderer;
use serde_json::{Value, json};

use super::downloads::release;
use super::registry::{CHART, Registry, serve};
use super::servers::command;
use super::{Fixture, Objects, object, run, unknown, yaml};
use crate::support::http::build_response;

pub(super) fn package(home: &Path, chart: &Path, version: &str) -> Vec<u8> {
    run(command(home, &format!("helm package --version {version}")).arg(chart));
    std::fs::read(home.join(format!("echo-{version}.tgz"))).unwrap()
}

/// A project that allows only the registry, which has these versions of the chart.
fn with_versions(versions: &[&str]) -> (Fixture, Registry) {
    let (mut fixture, registry) = (Fixture::new(Renderer::Flux), Registry::start());
    for version in versions {
        let chart = package(fixture.home.path(), &fixture.path().join("charts/echo"), version);
        registry.push(version, &[(CHART, &chart)]);
    }
    fixture.settings.allow.push(registry.url());
    (fixture, registry)
}

/// The version of the chart that Helm pulls.
fn pulled_by_helm(fixture: &Fixture, chart: &str, range: &str) -> Value {
    let line = format!("helm show chart --plain-http {chart} --version");
    let printed = run(command(fixture.home.path(), &line).arg(range));
    yaml(&printed)["version"].clone()
}

#[track_caller]
fn built_version(objects: &Objects) -> Value {
    assert_eq!(unknown(objects), "");
    objects["ConfigMap web"]["data"]["version"].clone()
}

#[test]
fn a_busy_registry_that_redirects_gives_the_chart_that_helm_gets() {
    let (fixture, registry) = with_versions(&["1.2.0", "1.4.0"]);
    registry.push("4418", &[(CHART, b"a build of a pull request")]);
    let chart = format!("{}/echo", registry.url());
    for range in ["1.2.0", ">=1.0.0"] {
        registry.state().refusals = vec!["429 Too Many Requests", "503 Service Unavailable"];
        let theirs = pulled_by_helm(&fixture, &chart, range);
        registry.state().refusals = vec!["429 Too Many Requests", "503 Service Unavailable"];
        registry.state().storage_logins.clear();
        assert_eq!(built_version(&fixture.deploy(&release(&registry.url(), range))), theirs);
        assert_eq!(registry.state().storage_logins, [""], "the token stays with the registry");
    }
    // To Flux, this is a range.
    assert_eq!(built_version(&fixture.deploy(&release(&registry.url(), "1.2"))), "1.2.0");
}

#[test]
fn neither_the_storage_server_nor_the_cache_can_change_a_chart() {
    let (fixture, registry) = with_versions(&["1.0.0", "2.0.0"]);
    let read = |version| std::fs::read(fixture.home.path().join(format!("echo-{version}.tgz")));
    let (wanted, other) = (Digest::of(&read("1.0.0").unwrap()), read("2.0.0").unwrap());
    let deploy = || fixture.deploy(&release(&registry.url(), "1.0.0"));
    deploy();
    let kept = fixture.home.path().join(format!("state/cache/downloads/sha256-{wanted}"));
    assert!(kept.exists());
    std::fs::write(&kept, &other).unwrap();
    assert_eq!(built_version(&deploy()), "1.0.0");

    registry.state().blobs.insert(format!("sha256:{wanted}"), other);
    assert_eq!(built_version(&deploy()), "1.0.0", "it is in the cache again");
    std::fs::remove_file(kept).unwrap();
    assert!(unknown(&deploy()).ends_with("cannot be downloaded"));
}

#[test]
fn an_identity_token_is_exchanged_as_helm_does() {
    let (fixture, registry) = with_versions(&["1.0.0"]);
    registry.state().identity_token = Some("calm-heron");
    let deploy = || fixture.deploy(&release(&registry.url(), "1.0.0"));
    assert!(unknown(&deploy()).ends_with("cannot be downloaded"));
    let login = json!({"auth": "dXNlcjo=", "identitytoken": "calm-heron"});
    fixture.write("../.docker/config.json", &json!({"auths": {&registry.host: login}}).to_string());
    let theirs = pulled_by_helm(&fixture, &format!("{}/echo", registry.url()), "1.0.0");
    assert_eq!(built_version(&deploy()), theirs);
}

#[test]
fn an_index_leads_to_other_hosts_if_it_has_the_digest() {
    let (mut fixture, registry) = with_versions(&["1.0.0", "2.0.0", "3.0.0", "4.0.0"]);
    let digest = |version: &str| {
        Digest::of(&std::fs::read(fixture.home.path().join(format!("echo-{version}.tgz"))).unwrap())
    };
    let file = |version| format!("{}/sha256:{}", registry.storage, digest(version));
    let tag = |version| format!("{}/echo:{version}", registry.url());
    let entries = [
        ("1.0.0", file("1.0.0"), json!(digest("1.0.0"))),
        ("2.0.0", tag("2.0.0"), json!(digest("2.0.0"))),
        ("3.0.0", file("3.0.0"), json!("")),
        ("4.0.0", tag("4.0.0"), json!(digest("1.0.0"))),
    ]
    .map(|(version, url, digest)| {
        json!({"apiVersion": "v2", "name": "echo", "version": version, "urls": [url], "digest": digest})
    });
    let index = json!({"apiVersion": "v1", "entries": {"echo": entries}}).to_string();
    let server = serve(move |_| build_response("200 OK", "", index.as_bytes()));
    let url = format!("http://{}", server.address());
    fixture.settings.allow = vec![url.clone()];
    for version in ["1.0.0", "2.0.0"] {
        let theirs = pulled_by_helm(&fixture, &format!("--repo {url} echo"), version);
        assert_eq!(built_version(&fixture.deploy(&release(&url, version))), theirs);
    }
    for (version, source) in [("3.0.0", registry.storage.clone()), ("4.0.0", registry.url())] {
        assert!(
            unknown(&fixture.deploy(&release(&url, version))).ends_with("cannot be downloaded")
        );
        fixture.settings.allow.push(source);
        assert_eq!(built_version(&fixture.deploy(&release(&url, version))), version);
    }
}

#[test]
fn a_chart_may_have_the_deprecated_media_type_or_be_in_an_image_index() {
    let (fixture, registry) = with_versions(&["2.0.0"]);
    let chart = package(fixture.home.path(), &fixture.path().join("charts/echo"), "1.0.0");
    registry.push("1.0.0", &[("application/tar+gzip", &chart)]);
    registry.wrap_in_index("2.0.0");
    for version in ["1.0.0", "2.0.0"] {
        let line = format!("helm pull --plain-http {}/echo --version {version}", registry.url());
        run(&mut command(fixture.home.path(), &line));
        assert_eq!(built_version(&fixture.deploy(&release(&registry.url(), version))), version);
    }
}

#[test]
fn the_login_of_a_repository_goes_to_its_whole_server_and_no_other() {
    let (mut fixture, registry) = with_versions(&["1.0.0", "2.0.0"]);
    let read = |version| std::fs::read(fixture.home.path().join(format!("echo-{version}.tgz")));
    let (near, far) = (read("1.0.0").unwrap(), Digest::of(&read("2.0.0").unwrap()));
    let entries = [
        ("1.0.0", "../files/echo-1.0.0.tgz".to_owned(), Digest::of(&near)),
        ("2.0.0", format!("{}/sha256:{far}", registry.storage), far),
    ]
    .map(|(version, url, digest)| {
        json!({"apiVersion": "v2", "name": "echo", "version": version, "urls": [url], "digest": digest})
    });
    let index = json!({"apiVersion": "v1", "entries": {"echo": entries}}).to_string();
    let server = serve(move |request| match request.head.field("authorization") {
        None => build_response("401 Unauthorized", "", b""),
        Some(_) if request.target().ends_with(".tgz") => build_response("200 OK", "", &near),
        Some(_) => build_response("200 OK", "", index.as_bytes()),
    });
    let url = format!("http://{}/charts", server.address());
    fixture.settings.allow = vec![url.clone()];
    let add = format!("helm repo add own {url} --username alice --password secret");
    run(&mut command(fixture.home.path(), &add));
    for version in ["1.0.0", "2.0.0"] {
        let theirs = pulled_by_helm(&fixture, "own/echo", version);
        assert_eq!(built_version(&fixture.deploy(&release(&url, version))), theirs);
    }
    assert_eq!(registry.state().storage_logins, ["", ""]);
}

#[test]
fn the_functions_of_a_resource_set_give_what_they_give_in_helm() {
    let calls = r#"title "red team's a_b 2nd-x.y"; until 3; until -2; until 0; add 1 "2" 3.7; add1 4; sub 1 3
        mul 2 3 4; div -7 2; mod -7 2; max 1 5 2; min 4 2; int "12"; int64 2.9; add 2000000 1 | quote
        append (list 1) 2; prepend (list 1) 2; concat (list 1) (list 2 3); without (list 1 2 1) 1
        uniq (list 2 1 2 "2"); sortAlpha (list "b" "B" "a"); pick (dict "a" 1 "b" 2) "a" "c"
        omit (dict "a" 1 "b" 2) "a""#;
    let calls = calls.split([';', '\n']).map(|call| format!("- << {} | toJson >>\n", call.trim()));
    let template = format!(
        "apiVersion: example.org/v1\nkind: Sample\nmetadata: {{name: all}}\nresults:\n{}",
        calls.collect::<String>()
    );
    let fixture = Fixture::new(Renderer::Flux);
    fixture.write("../oracle/Chart.yaml", "{apiVersion: v2, name: oracle, version: 1.0.0}");
    fixture
        .write("../oracle/templates/all.yaml", &template.replace("<<", "{{").replace(">>", "}}"));
    let theirs = yaml(&run(&mut command(fixture.home.path(), "helm template oracle")));
    let set = object("ResourceSet", "all", &json!({"resourcesTemplate": template}).to_string());
    let objects = fixture.deploy(&[set]);
    assert_eq!(unknown(&objects), "");
    assert_eq!(objects["Sample all"]["results"], theirs["results"]);
}

#[test]
fn ranges_mean_what_they_mean_to_helm() {
    // In ascending order.
    let versions = "0.0.3 0.0.4 0.2.3 0.2.9 0.3.0 1.0.0-alpha 1.0.0 1.2.0 1.2.7 1.4.0-rc.1 1.4.0 \
        1.4.3-beta.2 1.9.0-rc.1 2.0.0-0 2.1.0 2.1.5 3.0.0-rc.1";
    let ranges = "*;x;*-0;1;1.x;1.X.x;1.x-0;1.2;1.2.x;1.4.x-0;v1.2.*;=1.4;~1;~1.2;~1.2.3;~>1.2;~1.4-0;\
        ~0.0.0;~0;~*;^1;^1.2.3;^1.0.0-0;^1.x-0;^0;^0.0;^0.2;^0.2.3;^0.0.3;^*;>1;>2.1;>2.1.0;>2;>*;<1.4;\
        <1.4.0-0;<2.0.0-0;<=1.2;<=1;<=1-0;<=1.2.0;<=*;=<0.2;>=1.0.0-0;=>2;>= 1.2, < 1.4.1;>=1.2-0 <2;\
        !=2.1.5;!=2.x;!=2.1;1.0 - 1.2;1 - 1.4.3-rc;0.2.x || 1.2.x;^9 || ~1.4.1-0;9.x";
    let versions: Vec<&str> = versions.split_whitespace().collect();
    let ranges: Vec<&str> = ranges.split(';').collect();
    let (fixture, registry) = with_versions(&[]);

    fixture.write("../oracle/Chart.yaml", "{apiVersion: v2, name: oracle, version: 1.0.0}");
    fixture.write("../oracle/values.yaml", &json!({"ranges": ranges, "all": versions}).to_string());
    let template = "highest:\n{{- range $range := .Values.ranges }}{{ $last := \"\" }}\
        {{ range $.Values.all }}{{ if semverCompare $range . }}{{ $last = . }}{{ end }}{{ end }}\n\
        - {{ quote $last }}{{ end }}\n";
    fixture.write("../oracle/templates/all.yaml", template);
    let theirs = yaml(&run(&mut command(fixture.home.path(), "helm template oracle")));

    // The tags lead nowhere, so nothing is built. Each range has a repository of its own.
    registry.state().tags = versions.iter().map(|tag| (tag.to_string(), "none".into())).collect();
    let releases = ranges.iter().enumerate().flat_map(|(number, range)| {
        let name = format!("r{number}");
        let source = json!({"kind": "HelmRepository", "name": name});
        let chart =
            json!({"chart": {"spec": {"chart": "echo", "version": range, "sourceRef": source}}});
        let url = format!("url: {}/{name}", registry.url());
        [object("HelmRepository", &name, &url), object("HelmRelease", &name, &chart.to_string())]
    });
    fixture.deploy(&releases.collect::<Vec<_>>());
    let asked = registry.state().asked.clone();
    for (number, range) in ranges.iter().enumerate() {
        let start = format!("/v2/team/r{number}/echo/manifests/");
        let ours = asked.iter().find_map(|path| path.strip_prefix(&start)).unwrap_or_default();
        assert_eq!(ours, theirs["highest"][number], "{range}");
    }
}

#[test]
fn argo_cd_takes_the_chart_beside_a_signature() {
    let (fixture, registry) = with_versions(&[]);
    let chart = package(fixture.home.path(), &fixture.path().join("charts/echo"), "1.0.0");
    let signature = ("application/vnd.cncf.helm.chart.provenance.v1.prov", &b"signed"[..]);
    registry.push("1.0.0", &[signature, (CHART, &chart)]);
    let url = format!("{}/echo", registry.url());
    let spec = json!({"source": {"repoURL": url, "path": ".", "targetRevision": "1.0.0"}});
    let objects = fixture.deploy(&[object("Application", "web", &spec.to_string())]);
    assert_eq!(built_version(&objects), pulled_by_helm(&fixture, &url, "1.0.0"));
}

#[test]
fn flux_skips_the_symlinks_of_an_artifact_and_tags_that_are_numbers() {
    let (fixture, registry) = with_versions(&[]);
    let home = fixture.home.path();
    std::os::unix::fs::symlink("one.yaml", fixture.path().join("apps/plain/again.yaml")).unwrap();
    run(&mut command(home, "tar -czf artifact.tgz -C shop/apps/plain one.yaml again.yaml"));
    let kind = "application/vnd.cncf.flux.content.v1.tar+gzip";
    registry.push("1.4.0", &[(kind, &std::fs::read(home.join("artifact.tgz")).unwrap())]);
    registry.push("4418", &[(kind, b"a build of a pull request")]);
    let source = format!("url: {}/apps\nref: {{semver: '>=1.0.0'}}", registry.url());
    let objects = fixture.deploy(&[
        object("OCIRepository", "apps", &source),
        object("Kustomization", "apps", "sourceRef: {kind: OCIRepository, name: apps}"),
    ]);
    assert_eq!(unknown(&objects), "");
    assert!(objects.contains_key("ConfigMap one"), "{objects:?}");
}
