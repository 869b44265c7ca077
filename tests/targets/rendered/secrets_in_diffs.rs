//! A diff hides the secrets of a file, and as little else as it can.

use super::diff::{FLUX, without_project};
use super::nothing_invented::{CHART, application, review};
use crate::team::requests::team::config_map;

#[test]
fn an_unchanged_secret_hides_no_other_edit_of_its_file() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData: {a: Zq81first}\n";
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("a")),
        ("other/b.yaml", &format!("{secret}---\n{}---\n{secret}", config_map("b"))),
    ]);
    for (edit, is_shown) in [("s/one/two/", true), ("s/first/second/", false)] {
        let text = review(&team, &format!("sed -i {edit} other/b.yaml"));
        assert!(text.contains("two") == is_shown && !text.contains("Zq81"), "{text}");
    }
}

#[test]
fn a_copy_of_an_unchanged_secret_stays_hidden() {
    for (value, copy, shown) in [
        ("stringData: {a: zebra, short: e}", "zebra", "one"),
        ("data: {a: emVicmE=}", "zebra", "one"),
        ("stringData: {a: Zq7}", "pin-Zq7", "one"),
        ("stringData: {a: zebra, number: 04711}", "04711", "other/b.yaml"),
    ] {
        let secret = format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: a}}\n{value}\n");
        let team = without_project(&[
            ("root/app.yaml", &application("path: app")),
            ("app/a.yaml", &config_map("a")),
            ("other/b.yaml", &format!("{secret}---\n{}", config_map("b"))),
        ]);
        let text = review(&team, &format!("sed -i s/one/{copy}/ other/b.yaml"));
        assert!(text.contains(shown) && !text.contains(copy), "{text}");
    }
}

#[test]
fn an_unrendered_file_of_sops_shows_its_recipients_and_which_keys_change() {
    let file = "password: ENC[AES256_GCM,data:b2xk,iv:aXY=,tag:dGFn,type:str]
sops:\n  age:\n    - recipient: age1first\n";
    let team = without_project(&[("app/a.yaml", &config_map("a")), ("vault/db.yaml", file)]);
    let text = review(&team, "sed -i 's/first/second/; s/b2xk/bmV3/' vault/db.yaml");
    assert!(text.contains("+    - recipient: age1second"), "{text}");
    assert!(text.contains("+password: ENC[") && !text.contains("bmV3"), "{text}");
}

#[test]
fn an_unrendered_secret_of_sops_shows_its_keys_unless_a_value_is_in_clear_text() {
    let value = "ENC[AES256_GCM,data:b2xk,iv:aXY=,tag:dGFn,type:str]";
    let file = format!(
        "apiVersion: v1\nkind: Secret\nmetadata:\n  creationTimestamp: null\n  # Was Autumn-mule\n  name: db\nstringData:\n  user: {value}\nsops:\n  pgp:\n    - enc: |-\n        \
        -----BEGIN PGP MESSAGE-----\n\n        hQIMA8g2\n        -----END PGP MESSAGE-----\n"
    );
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/a.yaml", &config_map("a")),
        ("vault/db.yaml", &file),
    ]);
    let text =
        review(&team, &format!("sed -i '/user:/a\\  token: {value}\ns/A8g2/B9h3/' vault/db.yaml"));
    assert!(text.contains("+  token: ENC[") && !text.contains("hQIM"), "{text}");
    assert!(!text.contains("Autumn"), "{text}");
    for edit in [
        "/user:/a\\  other: Autumn-mule",
        "/name: db/a\\  annotations: {applied: Autumn-mule}",
        "/name: db/a\\  annotations:\\n    applied: Autumn-mule",
        "/name: db/a\\  stringData:\\n    name: Autumn-mule",
        "/name: db/a\\  labels:\\n    app: db\\n  dsn: Autumn-mule",
        "/name: db/a\\  labels:\\n    app: db\\n  annotations: \\&notes\\n    old: Autumn-mule",
        "1i# Autumn-mule",
    ] {
        let text = review(&team, &format!("git checkout -q .; sed -i '{edit}' vault/db.yaml"));
        assert!(text.contains("vault/") && !text.contains("Autumn"), "{text}");
    }
}

#[test]
fn clear_text_in_a_file_of_sops_or_in_code_for_secrets_stays_hidden() {
    let file = "db: ENC[AES256_GCM,data:b2xk,iv:aXY=,tag:dGFn,type:str]\nsops:\n  version: 3.9.1\n";
    let team = without_project(&[("app/a.yaml", &config_map("a")), ("vault/db.yaml", file)]);
    for edit in [
        "echo 'db: Autumn-mule' >vault/db.yaml",
        "sed -i '1a other: Autumn-mule' vault/db.yaml",
        r#"echo 'locals { admin = "Autumn-mule" }' >vault/secrets.tf"#,
    ] {
        let text = review(&team, &format!("git checkout -q .; {edit}"));
        assert!(text.contains("vault/") && !text.contains("Autumn"), "{text}");
    }
}

#[test]
fn a_secret_of_one_letter_hides_no_word() {
    let team =
        without_project(&[("app/a.yaml", &config_map("a")), ("hosts/a.yml", "password: f\n")]);
    let text = review(&team, "echo 'group: platform' >>hosts/a.yml");
    assert!(text.contains("+group: platform") && !text.contains("password: f"), "{text}");
}

#[test]
fn an_unchanged_secret_among_values_hides_no_other_edit() {
    let root = application("path: chart");
    let chart = format!(
        "{CHART}dependencies: [{{name: db, version: 1.0.0, repository: 'https://127.0.0.1:1'}}]\n"
    );
    let values =
        "version: one\nextra:\n- apiVersion: v1\n  kind: Secret\n  metadata: {name: '{{ .name }}'}
  stringData:\n    greeting: marmalade\ncopy: marmalade\n";
    let team = without_project(&[
        ("root/app.yaml", &root),
        ("chart/Chart.yaml", &chart),
        ("chart/values.yaml", values),
    ]);
    let text = review(&team, "sed -i s/one/two/ chart/values.yaml");
    assert!(text.contains("+version: two") && !text.contains("marmalade"), "{text}");
    assert_eq!(text.matches("Changed source").count(), 1, "{text}");
    let text = review(&team, "sed -i s/marmalade/honeycomb/ chart/values.yaml");
    assert!(!text.contains("marmalade") && !text.contains("honeycomb"), "{text}");
}

#[test]
fn the_project_of_an_add_on_for_secrets_is_no_secret() {
    let add_ons = "team-secrets:\n  project: platform-services\n";
    let team = without_project(&[("app/a.yaml", &config_map("a")), ("hosts/a.yml", add_ons)]);
    let text = review(&team, "sed -i s/services/tools/ hosts/a.yml");
    assert!(text.contains("+  project: platform-tools"), "{text}");
}
