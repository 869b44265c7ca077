//! A Secret that loses keys interrupts only those who read them.

use serde_json::{Value, json};

use super::harness::{Table, Trial};
use super::neighbors::{custom, folder};
use super::repairs::{WEB, named, signed_row, with};

#[test]
fn a_key_that_no_reader_names_can_go() {
    let mut table = Table::default();
    let dropped = |container: Value| {
        let keys = json!({"encryptedData": {"old": "AgA", "kept": "AgB"}});
        let sealed = named(custom("bitnami.com/v1alpha1", "SealedSecret", keys), "login");
        folder([sealed, custom("v1", "Pod", json!({"containers": [container]}))]).update(
            "bitnami.com/SealedSecret/shop/login",
            "/spec/encryptedData",
            json!({"kept": "AgB"}),
        )
    };
    let reading = |key: &str| json!({"env": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "login", "key": key}}}]});
    signed_row(&mut table, "unread", &dropped(reading("kept")), "R~", ".");
    table.row("read", &dropped(reading("old")), "O~", ".");
    let all = with(reading("kept"), "/envFrom", json!([{"secretRef": {"name": "login"}}]));
    table.row("all", &dropped(all), "O~", ".");
    let by_driver = with(reading("kept"), "/nodePublishSecretRef", json!({"name": "login"}));
    table.row("driver", &dropped(by_driver), "O~", ".");
    let beside = |secret: &str| {
        with(reading("kept"), "/secretKeyRef", json!({"name": secret, "key": "old"}))
    };
    signed_row(&mut table, "of another Secret", &dropped(beside("other")), "R~", ".");
    table.row("of the same Secret", &dropped(beside("login")), "O~", ".");
    table.row("unknown", &dropped(json!({})), "O~", ".");
    table.end();
}

#[test]
fn a_template_with_all_former_keys_loses_none() {
    let mut table = Table::default();
    let spec = json!({"data": [{"secretKey": "user"}, {"secretKey": "host"}], "target": {}});
    let with_template = |data: Value| {
        folder([custom("external-secrets.io/v1", "ExternalSecret", spec.clone())]).update(
            "external-secrets.io/ExternalSecret/shop/x",
            "/spec/target/template",
            json!({"data": data}),
        )
    };
    signed_row(&mut table, "all", &with_template(json!({"user": "a", "host": "b"})), "R~", ".");
    table.row("fewer", &with_template(json!({"user": "a"})), "O~", ".");
    table.end();
}

#[test]
fn the_first_reader_of_a_secret_misses_no_old_key() {
    let mut table = Table::default();
    let spec = json!({"target": {"template": {"data": {"client_id": "a"}}}});
    let writer = named(custom("external-secrets.io/v1", "ExternalSecret", spec), "login");
    let rename_key = |trial: Trial| {
        let name = "external-secrets.io/ExternalSecret/shop/login";
        trial.update(name, "/spec/target/template/data", json!({"CLIENT_ID": "a"}))
    };
    let at = "/spec/template/spec/containers/0/envFrom";
    let reads = json!([{"secretRef": {"name": "login"}}]);
    let first = rename_key(folder([writer.clone()])).update(WEB, at, reads.clone());
    signed_row(&mut table, "first reader", &first, "R~", ".");
    let labelled = rename_key(folder([writer.clone()])).update(
        WEB,
        "/metadata/labels",
        json!({"team": "login"}),
    );
    table.row("no reader", &labelled, "O~", ".");
    let old_reader = folder([writer]).live(WEB, at, reads);
    let other_value = old_reader.clone().update(
        "external-secrets.io/ExternalSecret/shop/login",
        "/spec/target/template/data",
        json!({"CLIENT_ID": "b"}),
    );
    table.row("old reader, another value", &other_value, "O~", ".");
    signed_row(&mut table, "old reader, same value", &rename_key(old_reader.clone()), "R~", ".");
    let args = "/spec/template/spec/containers/0/args";
    let expanding = old_reader.clone().live(WEB, args, json!(["--client=$(client_id)"]));
    table.row("old reader that names it", &rename_key(expanding), "O~", ".");
    let volumes = json!([{"name": "login", "secret": {"secretName": "login"}}]);
    let mounted = old_reader.live(WEB, "/spec/template/spec/volumes", volumes);
    table.row("old reader of files", &rename_key(mounted), "O~", ".");
    table.end();
}

#[test]
fn an_input_that_the_template_does_not_name_is_no_key_of_the_secret() {
    let mut table = Table::default();
    let entry = |key: &str| json!({"secretKey": key, "remoteRef": {"key": key}});
    let without_user = |template: Value| {
        let spec =
            json!({"data": [entry("user"), entry("host")], "target": {"template": template}});
        folder([custom("external-secrets.io/v1", "ExternalSecret", spec)]).update(
            "external-secrets.io/ExternalSecret/shop/x",
            "/spec/data",
            json!([entry("host")]),
        )
    };
    let unused = json!({"data": {"URL": "{{ .host }}"}});
    signed_row(&mut table, "unused", &without_user(unused.clone()), "R~", ".");
    table.row("used", &without_user(json!({"data": {"URL": "{{ .user }}"}})), "O~", ".");
    table.row("all", &without_user(json!({"data": {"ALL": "{{ toJson . }}"}})), "O~", ".");
    table.row("merged", &without_user(with(unused, "/mergePolicy", json!("Merge"))), "O~", ".");
    table.end();
}

#[test]
fn entries_are_paired_by_their_key_in_the_secret() {
    let entry = |key: &str| json!({"secretKey": key, "remoteRef": {"key": key}});
    let spec = json!({"data": [entry("user"), entry("host")]});
    let exchanged = folder([custom("external-secrets.io/v1", "ExternalSecret", spec)]).update(
        "external-secrets.io/ExternalSecret/shop/x",
        "/spec/data",
        json!([entry("port"), entry("host")]),
    );
    let mut table = Table::default();
    table.row("no value is switched", &exchanged, "O~", ".");
    table.end();
}
