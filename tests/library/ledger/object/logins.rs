//! The logins of Azure's and Google's tools, and stores that throttle. Every address is on loopback: a
//! store is only read once a login has been found, so nothing falls back to the machine's identity.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use countersign_ledger::store::Store as _;
use countersign_remote::ledger::object_store::{Bucket, BucketStore};
use serde_json::{Value, json};

use super::{name, objects, said};
use crate::support::http::{Connection, build_response};
use crate::support::localstack;
use crate::support::proxy::{Fault, Proxy, Rule};
use crate::support::tcp_server::{Listener, Port};

/// Each request: its path, its authorization and its body.
type Requests = Arc<Mutex<Vec<[String; 3]>>>;

/// An empty store, and Google's two token services. The first impersonation is throttled.
fn services() -> (Listener, Requests) {
    let requests = Requests::default();
    let seen = Arc::clone(&requests);
    let listener = Port::free().open(move |peer| {
        let mut connection = Connection::from_tcp(&peer.stream).unwrap();
        while let Ok(Some(request)) = connection.request() {
            let authorization = request.head.field("authorization").unwrap_or_default();
            let body = String::from_utf8_lossy(&request.body);
            let mut seen = seen.lock().unwrap();
            let is_repeated = seen.iter().any(|[path, ..]| path == request.target());
            seen.push([request.target(), authorization, &body].map(str::to_owned));
            let (status, body) = match request.target() {
                "/token" => ("200 OK", r#"{"access_token": "of-the-user"}"#),
                "/impersonate" if !is_repeated => ("429 Too Many Requests", ""),
                "/impersonate" => (
                    "200 OK",
                    r#"{"accessToken": "of-the-account", "expireTime": "2999-01-01T00:00:00Z"}"#,
                ),
                _ => ("404 Not Found", "<Error><Code>NoSuchKey</Code></Error>"),
            };
            drop(connection.send(&build_response(status, "", body.as_bytes())));
        }
    });
    (listener, requests)
}

fn bucket(url: &str, server: &Listener) -> Bucket {
    Bucket {
        url: url.to_owned(),
        region: None,
        endpoint: Some(format!("http://{}", server.address())),
        profile: None,
        lease: Duration::from_secs(60),
        timeout: Duration::from_secs(30),
    }
}

#[test]
fn az_login_counts_and_an_expired_one_is_named() {
    let (home, (server, requests)) = (tempfile::tempdir().unwrap(), services());
    let bucket = bucket("az://account/ledger/shop", &server);
    let open = |script: &str| {
        let program = home.path().join("az");
        std::fs::write(&program, format!("#!/bin/sh\n{script}\n")).unwrap();
        crate::support::git::make_executable(&program);
        let folder = home.path().display().to_string();
        let is_folder = |name: &str| ["PATH", "AZURE_CONFIG_DIR"].contains(&name);
        BucketStore::open(&bucket, &|name: &str| is_folder(name).then(|| folder.clone()))
    };
    std::fs::write(home.path().join("azureProfile.json"), "\u{feff}{\"subscriptions\": [{}]}")
        .unwrap();
    let error = said(&open("echo SENTINEL; echo SENTINEL >&2; exit 1").unwrap_err());
    assert!(error.contains("run `az login`") && !error.contains("SENTINEL"), "{error}");

    // The first token is in its last minute.
    let script = r#"echo >> "$0.runs"; runs=$(wc -l < "$0.runs")
        echo "{\"accessToken\": \"token-$runs\", \"expires_on\": $(($(date +%s) + 50 * runs * runs))}""#;
    let store = open(script).unwrap();
    assert_eq!(std::fs::read(home.path().join("az.runs")).unwrap().len(), 1);
    assert_eq!(store.read(&[name("a"), name("b")]).unwrap(), [None, None]);
    let sent: Vec<_> = requests.lock().unwrap().iter().map(|[_, token, _]| token.clone()).collect();
    assert_eq!(sent, ["Bearer token-2"; 2]);
}

#[test]
fn googles_impersonation_gives_the_token_of_the_account() {
    let (home, (server, requests)) = (tempfile::tempdir().unwrap(), services());
    let (file, address) = (home.path().join("credentials.json"), server.address());
    let open = |source: Value| {
        let credentials = json!({"type": "impersonated_service_account", "delegates": [],
            "service_account_impersonation_url": format!("http://{address}/impersonate"),
            "source_credentials": source});
        std::fs::write(&file, credentials.to_string()).unwrap();
        let environment = |name: &str| {
            (name == "GOOGLE_APPLICATION_CREDENTIALS").then(|| file.display().to_string())
        };
        BucketStore::open(&bucket("gs://ledger/shop", &server), &environment)
    };
    let error = said(&open(json!({"type": "external_account"})).unwrap_err());
    assert!(error.contains("GOOGLE_OAUTH_ACCESS_TOKEN"), "{error}");

    let user = json!({"type": "authorized_user", "client_id": "id", "client_secret": "secret",
        "refresh_token": "1//refresh", "token_uri": format!("http://{address}/token")});
    let store = open(user).unwrap();
    for record in ["a", "b"] {
        assert_eq!(store.read(&[name(record)]).unwrap(), [None]);
    }
    let requests = requests.lock().unwrap();
    let [.., refresh, impersonation, first, second] = requests.as_slice() else { panic!() };
    assert!(refresh[2].contains("refresh_token=1%2F%2Frefresh"), "{refresh:?}");
    assert_eq!(impersonation[..2], ["/impersonate", "Bearer of-the-user"]);
    assert!(impersonation[2].contains("devstorage.read_write"), "{impersonation:?}");
    assert_eq!([&first[1], &second[1]], ["Bearer of-the-account"; 2]);
}

#[test]
fn the_self_test_waits_for_a_store_that_throttles() {
    let straight = localstack::bucket();
    let proxy = Proxy::new(localstack::address().trim_start_matches("http://").parse().unwrap());
    // More than the usual retries would get through.
    proxy.add(Rule::each(Fault::Answer(429)).on(("PUT", "")).starting_at(3).times(6));
    proxy.add(Rule::each(Fault::Answer(429)).on(("DELETE", "")).times(1));
    let endpoint = Some(format!("http://{}", proxy.address()));
    let store = objects(&Bucket { endpoint, timeout: Duration::from_secs(30), ..straight });
    assert_eq!(store.self_test([7; 16]).unwrap().leftover, None);
}
