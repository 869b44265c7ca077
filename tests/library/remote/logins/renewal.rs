//! When a plugin runs again, and what a person sees of it.

use std::time::Duration;

use countersign_remote::kubernetes::Cluster;
use serde_json::json;

use super::{INIT, Machine, print, reader};
use crate::cli::kube_project::{KubeProject, applies};
use crate::cli::terminal::typed;
use crate::library::remote::access;
use crate::support::cluster::cluster;
use crate::support::proxy::{Fault, Rule, writes};

fn connect(machine: &Machine, script: &str) -> Cluster {
    let mut user = machine.plugin(script);
    user["exec"]["env"] = json!([{"name": "HOME", "value": machine.shop.path("alice")}]);
    machine.configure(&user, &json!({}));
    Cluster::connect(&access(machine.shop.path("alice/.kube/config")), None).unwrap()
}

/// Who the server sees in each of 16 requests that are sent together.
fn users(connection: &Cluster) -> Vec<Option<String>> {
    let sender = connection.clone();
    let whoami = |cluster: Cluster, ()| async move { cluster.user().await.ok() };
    connection.run(async move { sender.map_concurrently(vec![(); 16], 16, whoami).await }).unwrap()
}

fn first_then(first: &str, later: &str) -> String {
    format!("if [ $RUNS = 1 ]; then {first}; else {later}; fi")
}

#[test]
fn an_expired_certificate_is_replaced_once_for_all_requests_and_connections() {
    let certificate = |name: &str, expiry: &str| {
        let leaf = cluster().authority().client(name, &[]);
        print(&json!({"clientCertificateData": leaf.pem, "clientKeyData": leaf.key,
            "expirationTimestamp": format!("'$(date -u -d '{expiry}' +%FT%T.%NZ)'")}))
    };
    let script = first_then(&certificate("first", "1 second"), &certificate("second", "1 hour"));
    let machine = Machine::new();
    let connection = connect(&machine, &script);
    std::thread::sleep(Duration::from_secs(1));
    assert_eq!(users(&connection), vec![Some("second".to_owned()); 16]);
    assert_eq!(users(&connect(&machine, &script)), users(&connection));
    assert_eq!(machine.plugin_runs(), 2);
}

#[test]
fn a_rejected_token_is_replaced_and_a_cancelled_sign_in_is_not_repeated() {
    let (user, revoked) = (cluster().user(), print(&json!({"token": "revoked"})));
    let machine = Machine::new();
    let script = first_then(&revoked, &print(&json!({"token": user.token()})));
    assert_eq!(users(&connect(&machine, &script)), vec![Some(user.name().to_owned()); 16]);
    assert_eq!(machine.plugin_runs(), 2);

    let machine = Machine::new();
    let expired = print(&json!({"token": "old", "expirationTimestamp": "2000-01-01T00:00:00Z"}));
    let connection = connect(&machine, &first_then(&expired, "sleep 0.2; exit 1"));
    assert_eq!(users(&connection), vec![None; 16]);
    assert_eq!(machine.plugin_runs(), 2);
}

#[test]
fn a_write_that_gets_a_401_is_sent_again_with_a_new_credential() {
    let (mut project, proxy) = (KubeProject::new(), cluster().proxy());
    project.approved(&json!([applies(&project.map("notice", &json!({"a": "b"})))]));
    let machine = Machine { shop: project.shop };
    // Headers lose the spaces at their end, so these are two credentials of one user.
    let token = project.user.token();
    let [first, later] = [token, &format!("{token} ")].map(|one| print(&json!({"token": one})));
    let through_proxy = json!({"server": format!("https://{}", proxy.address())});
    machine.configure(&machine.plugin(&first_then(&first, &later)), &through_proxy);
    proxy.add(Rule::each(Fault::Answer(401)).filter(writes).times(1));
    project.shop = machine.shop;
    project.apply().exits(0);
    assert_eq!(project.data("notice"), json!({"a": "b"}));
    assert_eq!(Machine { shop: project.shop }.plugin_runs(), 2);
}

#[test]
fn a_plugin_asks_at_a_terminal_and_shows_nothing_to_a_log() {
    let (machine, token) = (Machine::new(), print(&json!({"token": reader().token()})));
    let asks = "printf 'Enter the code QX7: ' >&2; read code; [ \"$code\" = QX7 ] || exit 1";
    machine.configure(&machine.plugin(&format!("{asks}\n{token}")), &json!({}));
    let piped = machine.shop.fed(&INIT, b"QX7\n").exits(1).says(&["kubectl auth whoami"]);
    assert!(!piped.stderr.contains("QX7"), "{piped:#?}");
    let unasked = typed(&machine.shop, &[], &[&INIT[..], &["--no-input"]].concat()).exits(1);
    assert!(unasked.stdout.contains("Enter the code QX7"), "{unasked:#?}");
    typed(
        &machine.shop,
        &[("Enter the code", "QX7")],
        &[&INIT[..], &["--person", "alice"]].concat(),
    )
    .exits(0);
}
