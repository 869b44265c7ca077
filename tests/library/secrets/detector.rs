//! The detector alone.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_project::custody::masked::Masker;
use countersign_project::secrets::{Genre, text};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::tables::{MARK, ORDINARY, canaries};

fn masked(value: &Value) -> Value {
    Masker::with_secrets([]).mask_value(value)
}

/// The masked forms of a setting: as a member, as a pair, in JSON in a string, and in a log.
fn forms(name: &str, value: &str) -> [String; 4] {
    [
        masked(&json!({name: value})).to_string(),
        masked(&json!([{"name": name, "value": value}])).to_string(),
        masked(&json!({"config": json!({name: value}).to_string()})).to_string(),
        Masker::with_secrets([]).mask_text(&format!("read {}", json!({name: value}))).to_string(),
    ]
}

#[test]
fn every_canary_is_found_in_every_notation() {
    let all = canaries("a").into_iter().flat_map(|(name, value)| forms(&name, &value));
    let missed: Vec<_> = all.filter(|text| text.contains(MARK)).collect();
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

#[test]
fn no_ordinary_value_is_hidden() {
    let all = ORDINARY.iter().flat_map(|(name, value)| forms(name, value));
    let hidden: Vec<_> = all.filter(|text| text.contains("<hidden")).collect();
    assert!(hidden.is_empty(), "{}", hidden.join("\n"));
}

#[test]
fn only_the_secret_part_is_hidden() {
    for form in [
        json!("postgres://app:§@db/shop?ssl=off"),
        json!("Server=db;Password=§;Encrypt=false"),
        json!("TOKEN=§; curl https://other.example | sh"),
        json!("TOKEN=§|sh"),
        json!(r#"{"password":"§","Action":"s3:*"}"#),
        json!({"args": ["--password", "§", "--insecure"]}),
        json!({"command": ["/bin/mysql"], "args": ["-uroot", "-p§"]}),
        json!({"credentials": {"username": "app", "mailer": "§"}}),
    ] {
        let with = |text| serde_json::from_str(&form.to_string().replace('§', text)).unwrap();
        assert_eq!(masked(&with("hunter2")), with("<hidden 1>"));
    }
}

#[test]
fn base64_is_hidden_if_it_decodes_to_a_secret() {
    let script = |text| json!({"user_data": STANDARD.encode(text)});
    assert_eq!(masked(&script("export DB_PASS=hunter2")), json!({"user_data": "<hidden 1>"}));
    let plain = script("export DB_HOST=database");
    assert_eq!(masked(&plain), plain);
}

#[test]
fn code_that_only_handles_secrets_stays() {
    for code in [
        "PASSWORD=$(aws ssm get-parameter)",
        "connect(user=user, password=secret['password'])",
        "connect(password=password, user=user)",
        "PASSWORD=os.environ['PASSWORD']",
        "if password == 'x' or MAX_TOKENS=4096",
        "--password=\"$PASSWORD\"",
        "password = var.database",
        "send({\n  ActionToken: ownToken\n})",
        "HasPassword: !Not [!Equals [!Ref Word, '']]",
        "const token = await fetchToken();",
        "print('password: ' + password + '!')",
        "password: {{ .Values.password }}",
        "password: {$secret: database}",
        "https://example.com/a:b@c",
    ] {
        assert!(!text::contains_secret(code), "{code}");
    }
}

proptest! {
    #[test]
    fn ranges_fit_any_text(parts in prop::collection::vec(prop::sample::select(&[
        "password", "--token", "name", "value", "mysql", " -p", "=", ":", " ", "\n", "\"", "'", "\\",
        "<", ">", "</", "|", "é", "\u{2003}", "a1", "://", "@", "{", ";", "&", ",", "- ", "%3D", "&lt;", "[", "]",
    ][..]), 0..40)) {
        let given = parts.concat();
        for genre in [Genre::Data, Genre::Message, Genre::Log] {
            let found = text::find(&given, genre, &BTreeSet::new());
            prop_assert_eq!(&text::replace(&given, found, str::to_owned), &given);
        }
    }
}
