//! Remote charts and bases, from a file server, a registry and a Git server on loopback.

use std::path::Path;
use std::sync::{Arc, Mutex};

use countersign_core::document::ids::Digest;
use countersign_manifest::document::effect::Renderer;
use serde_json::{Value, json};

use super::servers::{Server, command};
use super::{Fixture, Objects, object, run, unknown};
use crate::support::git::git;
use crate::support::git_http::{AccessRules, GitHttp};
use crate::support::http::{Connection, build_response};
use crate::support::tcp_server::{Listener, Port};
use crate::team::requests::signed_sources::rewrite_rules;

/// `alice:secret`, as a header and as a line of `htpasswd`.
const BASIC: &str = "Basic YWxpY2U6c2VjcmV0";
const HTPASSWD: &str = "alice:$2a$10$33SOrHaQk3E0SzrZ45xYPuZi.50Cpc7aADI.28kEdaISmxHOJOHR2";

/// A server with scripted answers, which records the `Authorization` of each request.
struct Scripted {
    url: String,
    logins: Arc<Mutex<Vec<String>>>,
    _listener: Listener,
}

fn scripted(answer: impl Fn() -> Vec<u8> + Send + Sync + 'static) -> Scripted {
    let logins = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&logins);
    let listener = Port::free().open(move |peer| {
        let mut connection = Connection::from_tcp(&peer.stream).unwrap();
        while let Ok(Some(request)) = connection.request() {
            let login = request.head.field("authorization").unwrap_or_default();
            seen.lock().unwrap().push(login.to_owned());
            let _closed = connection.send(&answer());
        }
    });
    Scripted { url: format!("http://{}", listener.address()), logins, _listener: listener }
}

/// Packs a version of `chart` into the repository in `home/site`.
pub(crate) fn publish(home: &Path, chart: &Path, version: &str) {
    run(command(home, &format!("helm package --destination site --version {version}")).arg(chart));
    run(&mut command(home, "helm repo index site"));
}

pub(crate) fn file_server(home: &Path) -> Server {
    Server::start(home, |port| {
        command(home, &format!("python3 -m http.server {port} --bind 127.0.0.1 --directory site"))
    })
}

pub(super) fn release(url: &str, version: &str) -> [Value; 2] {
    let chart = json!({"chart": "echo", "version": version, "sourceRef": {"kind": "HelmRepository", "name": "charts"}});
    [
        object("HelmRepository", "charts", &format!("url: {url}")),
        object("HelmRelease", "web", &json!({"chart": {"spec": chart}}).to_string()),
    ]
}

fn published(versions: &[&str]) -> Fixture {
    let fixture = Fixture::new(Renderer::Flux);
    for version in versions {
        publish(fixture.home.path(), &fixture.path().join("charts/echo"), version);
    }
    fixture
}

#[track_caller]
fn only_source(objects: &Objects) -> &Value {
    assert_eq!(unknown(objects), "");
    let record = objects.values().find(|one| one["kind"] == "RemoteSources").unwrap();
    record["sources"].as_object().unwrap().values().next().unwrap()
}

#[test]
fn a_chart_is_mirrored_verified_and_cached_by_digest() {
    let mut fixture = published(&["1.0.0", "1.1.0", "2.0.0"]);
    let server = file_server(fixture.home.path());
    fixture
        .settings
        .mirrors
        .insert("https://charts.example".into(), format!("http://{}", server.address));
    let archive = |version: &str| fixture.home.path().join(format!("site/echo-{version}.tgz"));
    let objects = fixture.deploy(&release("https://charts.example", "1.x"));
    assert_eq!(objects["ConfigMap web"]["data"]["version"], "1.1.0");
    let digest = format!("sha256:{}", Digest::of(&std::fs::read(archive("1.1.0")).unwrap()));
    assert_eq!(*only_source(&objects), json!({"digest": digest, "pinned": false}));

    std::fs::rename(archive("1.1.0"), archive("2.0.0")).unwrap();
    assert_eq!(fixture.deploy(&release("https://charts.example", "1.x")), objects);
    let swapped = fixture.deploy(&release("https://charts.example", "2.0.0"));
    assert!(unknown(&swapped).ends_with("echo 2.0.0 cannot be downloaded"), "{swapped:?}");
}

#[test]
fn the_digest_of_a_release_does_not_depend_on_the_order_of_its_objects() {
    let mut fixture = Fixture::new(Renderer::Flux);
    let names: String = (0..9).map(|number| format!(" \"part{number}\" 1")).collect();
    let object = "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ . }}'}}\n";
    let template = format!("{{{{ range keys (dict{names}) }}}}\n{object}{{{{ end }}}}\n");
    fixture.write("charts/echo/templates/parts.yaml", &template);
    publish(fixture.home.path(), &fixture.path().join("charts/echo"), "1.0.0");
    let server = file_server(fixture.home.path());
    let mirror = format!("http://{}", server.address);
    fixture.settings.mirrors.insert("https://charts.example".into(), mirror);
    let first = fixture.deploy(&release("https://charts.example", "1.0.0"));
    assert!(first.contains_key("ConfigMap part8"), "{first:?}");
    for _ in 0..3 {
        std::fs::remove_dir_all(fixture.home.path().join("state/cache")).unwrap();
        assert_eq!(fixture.deploy(&release("https://charts.example", "1.0.0")), first);
    }
}

#[test]
fn another_url_for_the_same_objects_needs_a_signature() {
    let home = tempfile::tempdir().unwrap();
    let settings = |name: &str| {
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: shop}}\ndata: {{size: small}}\n"
        )
    };
    for name in ["site/one.yaml", "site/two.yaml"] {
        super::write(&home.path().join(name), &settings("remote"));
    }
    let server = file_server(home.path());
    let url = format!("http://{}", server.address);
    let overlay = format!("resources: [local.yaml, '{url}/one.yaml']\n");
    let files =
        [("cluster/kustomization.yaml", &*overlay), ("cluster/local.yaml", &settings("local"))];
    let team = super::signed_sources::team("flux", &json!(url).to_string(), &files);
    rewrite_rules(
        &team,
        r#"printf '\n[requests]\nrecords = "ref"\n[environments.prod]\nsign-from = "outage"\n' >> countersign.toml"#,
    );
    let routine = "sed -i s/small/large/ cluster/local.yaml";
    team.ok(&format!("{routine}; check"));
    for (branch, beside) in [("alone", "true"), ("beside", routine)] {
        let edit = format!(
            "branch {branch}; {beside}; sed -i s/one.yaml/two.yaml/ cluster/kustomization.yaml"
        );
        team.says(&format!("{edit}; check"), 11, "changes no object");
    }
}

#[test]
fn a_registry_is_read_with_the_login_of_helm() {
    let mut fixture = published(&["1.0.0", "1.1.0"]);
    let home = fixture.home.path();
    fixture.write("../htpasswd", HTPASSWD);
    let registry = Server::start(home, |port| {
        let settings = "version: 0.1\nstorage: {inmemory: {}}\nauth: {htpasswd: {realm: test, path: htpasswd}}";
        fixture.write(
            "../registry.yaml",
            &format!("{settings}\nhttp: {{addr: '127.0.0.1:{port}'}}\n"),
        );
        let program = crate::support::programs::installed("registry/registry");
        command(home, &format!("{} serve registry.yaml", program.display()))
    });
    let url = format!("oci://{}/charts", registry.address);
    fixture.settings.allow.push(url.clone());
    assert!(unknown(&fixture.deploy(&release(&url, "1.0.0"))).ends_with("cannot be downloaded"));
    run(&mut command(
        home,
        &format!("helm registry login {} --plain-http -u alice -p secret", registry.address),
    ));
    for version in ["1.0.0", "1.1.0"] {
        run(&mut command(home, &format!("helm push site/echo-{version}.tgz {url} --plain-http")));
    }
    assert_eq!(fixture.deploy(&release(&url, "^1"))["ConfigMap web"]["data"]["version"], "1.1.0");
    let source =
        json!({"source": {"repoURL": &url[6..], "chart": "echo", "targetRevision": "1.0.0"}});
    let by_tag = fixture.deploy(&[object("Application", "web", &source.to_string())]);
    let digest = only_source(&by_tag)["digest"].as_str().unwrap();
    let by_digest = fixture.deploy(&[
        object(
            "OCIRepository",
            "echo",
            &format!("url: {url}/echo\nref: {{tag: 1.1.0, digest: '{digest}'}}"),
        ),
        object("HelmRelease", "web", "{chart: null, chartRef: {kind: OCIRepository, name: echo}}"),
    ]);
    assert_eq!(only_source(&by_digest)["pinned"], true);
    assert_eq!(by_digest["ConfigMap web"]["data"]["version"], format!("1.0.0+{}", &digest[7..19]));

    fixture.reads_more = true;
    let gate = json!({"op": "add", "value": "--feature-gates=DisableChartDigestTracking=true"});
    let values = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "flux-values"}, "data": {"patch": gate.to_string()}});
    let untracked = fixture.deploy(&[
        values,
        object("OCIRepository", "echo", &format!("url: {url}/echo\nref: {{tag: 1.1.0}}")),
        object("HelmRelease", "web", "{chart: null, chartRef: {kind: OCIRepository, name: echo}}"),
    ]);
    assert_eq!(untracked["ConfigMap web"]["data"]["version"], "1.1.0");
}

#[test]
fn a_login_is_sent_only_to_an_allowed_token_server() {
    let mut fixture = Fixture::new(Renderer::Flux);
    let tokens = scripted(|| build_response("200 OK", "", br#"{"token": "granted"}"#));
    let challenge =
        format!("WWW-Authenticate: Bearer realm=\"{}/token\",service=\"test\"\r\n", tokens.url);
    let registry = scripted(move || build_response("401 Unauthorized", &challenge, b""));
    let logins = json!({"auths": {&registry.url[7..]: {"auth": &BASIC[6..]}}});
    fixture.write("../.docker/config.json", &logins.to_string());
    let url = registry.url.replace("http", "oci");
    for allowed in [&url, &tokens.url] {
        fixture.settings.allow.push(allowed.clone());
        fixture.deploy(&release(&url, "1.0.0"));
    }
    assert_eq!(*tokens.logins.lock().unwrap(), [BASIC]);
    assert_eq!(*registry.logins.lock().unwrap(), ["", "", "Bearer granted"]);
}

#[test]
fn an_anonymous_token_may_come_from_any_server() {
    let mut fixture = Fixture::new(Renderer::Flux);
    let tokens = scripted(|| build_response("200 OK", "", br#"{"token": "granted"}"#));
    let challenge = format!("WWW-Authenticate: Bearer realm=\"{}/token\"\r\n", tokens.url);
    let registry = scripted(move || build_response("401 Unauthorized", &challenge, b""));
    let url = registry.url.replace("http", "oci");
    fixture.settings.allow.push(url.clone());
    fixture.deploy(&release(&url, "1.0.0"));
    assert_eq!(*tokens.logins.lock().unwrap(), [""]);
    assert_eq!(*registry.logins.lock().unwrap(), ["", "Bearer granted"]);
}

fn with_resource(fixture: &Fixture, url: &str) -> Objects {
    let patch = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec: {replicas: 3}";
    fixture.write(
        "remote/kustomization.yaml",
        &json!({"resources": ["../apps/plain/one.yaml", url], "patches": [{"patch": patch}]})
            .to_string(),
    );
    let objects = fixture.deploy(&[object("Kustomization", "web", "path: remote")]);
    assert!(objects.contains_key("ConfigMap one"), "the local part is built: {objects:?}");
    objects
}

#[test]
fn a_redirect_must_be_allowed_and_gets_no_login() {
    let mut fixture = Fixture::new(Renderer::Flux);
    let manifest = std::fs::read(fixture.path().join("apps/base/web.yaml")).unwrap();
    let second = scripted(move || build_response("200 OK", "", &manifest));
    let location = format!("Location: {}/web.yaml\r\n", second.url);
    let first = scripted(move || build_response("302 Found", &location, b""));
    fixture.write("../.netrc", "machine 127.0.0.1 login alice password secret");
    let url = format!("{}/web.yaml", first.url);
    assert!(unknown(&with_resource(&fixture, &url)).ends_with("is not an allowed source"));
    fixture.settings.allow.push(first.url.clone());
    assert!(unknown(&with_resource(&fixture, &url)).ends_with("cannot be downloaded"));
    fixture.settings.allow.push(second.url.clone());
    assert!(with_resource(&fixture, &url).contains_key("Deployment web"));
    assert_eq!(*first.logins.lock().unwrap(), [BASIC, BASIC]);
    assert_eq!(*second.logins.lock().unwrap(), [""]);
    fixture.settings.max_download_bytes = 100;
    assert!(unknown(&with_resource(&fixture, &url)).ends_with("cannot be downloaded"));
}

#[test]
fn a_silent_server_runs_into_the_time_limit() {
    let (mut fixture, server) = (Fixture::new(Renderer::Flux), scripted(Vec::new));
    fixture.settings.allow.push(server.url.clone());
    fixture.settings.max_download_seconds = 1;
    let objects = with_resource(&fixture, &format!("{}/web.yaml", server.url));
    assert!(unknown(&objects).ends_with("cannot be downloaded"));
}

#[test]
fn this_repository_under_another_url_is_unknown() {
    let mut fixture = Fixture::new(Renderer::Argocd);
    let url = format!("file://{}", fixture.path().display());
    fixture.settings.allow.push(url.clone());
    let spec = json!({"source": {"repoURL": url, "path": "apps/base"}}).to_string();
    let objects = fixture.deploy(&[object("Application", "web", &spec)]);
    assert!(unknown(&objects).ends_with("seems to be this repository"), "{objects:?}");
}

#[test]
fn a_base_in_git_is_bound_by_its_commit() {
    let (mut fixture, other) = (Fixture::new(Renderer::Flux), Fixture::new(Renderer::Flux));
    other.commit();
    git(&other.path(), &["tag", "--message", "First", "v1"]);
    let commit = git(&other.path(), &["rev-parse", "HEAD"]).trim().to_owned();
    let server = GitHttp::serve(other.home.path(), AccessRules::open());
    let url = format!("http://{}/shop", server.address());
    fixture.settings.allow.push(url.clone());
    fixture.settings.max_download_bytes = 100;
    assert_ne!(unknown(&with_resource(&fixture, &format!("{url}//apps/base"))), "");
    fixture.settings.max_download_bytes = 1 << 20;
    for (revision, pinned) in [("v1", false), (commit.as_str(), true)] {
        let objects = with_resource(&fixture, &format!("{url}//apps/overridden?ref={revision}"));
        assert_eq!(
            *only_source(&objects),
            json!({"digest": format!("git:{commit}"), "pinned": pinned})
        );
        assert!(objects.contains_key("Deployment web"));
    }
}
