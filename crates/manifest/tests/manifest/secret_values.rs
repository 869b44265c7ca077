//! Secret values of a file are never in a plan, and an apply puts back what the file had.

use countersign_manifest::secret_values::{
    SecretError, ensure_none_added, mask, mask_edit, restore,
};
use countersign_manifest::{Limits, read};

const FILE: &str = "\
# passwords of the shop
apiVersion: v1
kind: Secret
metadata:
  name: db
  namespace: shop
  annotations:
    kubectl.kubernetes.io/last-applied-configuration: |
      {\"apiVersion\":\"v1\",\"data\":{\"password\":\"aHVudGVyMg==\"},\"kind\":\"Secret\"}
data:
  password: aHVudGVyMg==   # rotated in May
  empty: \"\"
stringData:
  'user name': 'it''s alice'
  certificate: |
    -----BEGIN KEY-----
    c2VjcmV0
    -----END KEY-----
  port: 5432
---
apiVersion: v1
kind: ConfigMap
metadata: {name: flags, namespace: shop}
data: {beta: \"off\"}
";

const VALUES: [&str; 5] = ["aHVudGVyMg==", "alice", "c2VjcmV0", "BEGIN KEY", "5432"];

fn masked(text: &str) -> Option<String> {
    mask(text, &read::documents(text, &Limits::default()).unwrap()).unwrap()
}

#[test]
fn no_value_is_left_and_everything_else_is() {
    let text = masked(FILE).unwrap();
    for value in VALUES {
        assert!(!text.contains(value), "{value} in:\n{text}");
    }
    for kept in ["# passwords of the shop", "# rotated in May", "  empty: \"\"", "beta: \"off\""] {
        assert!(text.contains(kept), "no {kept} in:\n{text}");
    }
    assert_eq!(masked(&text), None, "placeholders are no values");
    assert_eq!(restore(&text, FILE).unwrap(), FILE);
}

#[test]
fn values_come_back_into_an_edited_text() {
    let planned = masked(FILE).unwrap().replace("beta: \"off\"", "beta: \"on\"");
    assert_eq!(restore(&planned, FILE).unwrap(), FILE.replace("\"off\"", "\"on\""));
    // One value is deleted, and the document is indented otherwise: each value stays at its key.
    let planned = "\
apiVersion: v1
kind: Secret
metadata: {name: db, namespace: shop}
stringData: {certificate: (secret 4)}
";
    let written = restore(planned, FILE).unwrap();
    let documents = read::documents(&written, &Limits::default()).unwrap();
    let certificate = documents[0].value.pointer("/stringData/certificate").unwrap();
    assert_eq!(certificate, "-----BEGIN KEY-----\nc2VjcmV0\n-----END KEY-----\n");
}

#[test]
fn a_value_cannot_be_moved_or_added() {
    let before = masked(FILE).unwrap();
    let documents = |text: &str| read::documents(text, &Limits::default()).unwrap();
    assert_eq!(ensure_none_added(&documents(&before), &documents(&before)), Ok(()));
    for (what, after) in [
        ("another key", before.replace("password: (secret", "token: (secret")),
        ("another value", before.replace("password: (secret 2)", "password: bmV3")),
        ("another number", before.replace("password: (secret 2)", "password: (secret 3)")),
        ("an empty value that gets one", before.replace("empty: \"\"", "empty: (secret 2)")),
    ] {
        assert_ne!(after, before, "{what}");
        let refused = ensure_none_added(&documents(&before), &documents(&after));
        assert!(matches!(refused, Err(SecretError::Added { .. })), "{what}: {refused:?}");
    }
    // A placeholder elsewhere is text, and never turns into a value.
    let copied = before.replace("beta: \"off\"", "beta: (secret 2)");
    assert!(restore(&copied, FILE).unwrap().contains("beta: (secret 2)"));
}

#[test]
fn ciphertext_is_ordinary_text() {
    let sops = "\
apiVersion: v1
kind: Secret
metadata: {name: db, namespace: shop}
stringData:
  password: ENC[AES256_GCM,data:Tr7o=,iv:1=,tag:a==,type:str]
sops: {version: 3.8.1}
";
    assert_eq!(masked(sops), None);
    let sealed = "apiVersion: bitnami.com/v1alpha1\nkind: SealedSecret\nmetadata: {name: db}\nspec: {encryptedData: {password: AgBy3i4OJSWK}}\n";
    assert_eq!(masked(sealed), None);
}

#[test]
fn an_alias_in_a_secret_is_named() {
    let text = "\
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {a: &x hunter2, b: *x}
";
    let documents = read::documents(text, &Limits::default()).unwrap();
    assert_eq!(mask(text, &documents), Err(SecretError::Alias { line: 4 }));
}

#[test]
fn a_value_that_a_later_one_replaces_is_not_left_in_the_text() {
    let twice = FILE.replace("  empty: \"\"\n", "  password: b2xk\n");
    assert_ne!(twice, FILE);
    let read = read::documents(&twice, &Limits::default()).unwrap();
    assert_eq!(mask(&twice, &read), Err(SecretError::Replaced { line: 11 }));
}

#[test]
fn literals_of_a_kustomization_are_values_too() {
    let file = "\
resources: [web.yaml]
secretGenerator:
- name: db
  literals:
  - user=canary-user
  - 'password=canary-password'   # rotated
- name: other
  envs: [other.env]
configMapGenerator:
- name: flags
  literals: [beta=off]
";
    let text = masked(file).unwrap();
    assert!(!text.contains("canary") && text.contains("beta=off"), "{text}");
    assert!(text.contains("'password=(secret 2)'   # rotated"), "{text}");
    assert_eq!(restore(&text, file).unwrap(), file);
    // Without the first, the second keeps its value.
    let planned = text.replace("  - user=(secret 1)\n", "");
    let wanted = file.replace("  - user=canary-user\n", "");
    assert_eq!(restore(&planned, file).unwrap(), wanted);
    let (before, after) = mask_edit(Some(file), Some(&wanted)).unwrap();
    assert_eq!((before.unwrap(), after.unwrap()), (text.clone(), planned.clone()));
    let documents = |text: &str| read::documents(text, &Limits::default()).unwrap();
    assert_eq!(ensure_none_added(&documents(&text), &documents(&planned)), Ok(()));
    for changed in ["user=canary-other", "user=canary-user\n  - more=canary"] {
        let after = file.replace("user=canary-user", changed);
        let refused = mask_edit(Some(file), Some(&after)).unwrap_err();
        assert!(matches!(refused, SecretError::Added { .. }), "{refused}");
    }
}

#[test]
fn literals_that_change_places_are_another_text_and_equal_ones_are_kept() {
    let file = "secretGenerator:\n- name: db\n  namespace: a\n  literals: [user=admin, password=canary]\n- name: db\n  namespace: b\n  literals: [user=admin]\n";
    let more = format!("resources: [web.yaml]\n{file}");
    let (before, after) = mask_edit(Some(file), Some(&more)).unwrap();
    assert_eq!(after.unwrap(), format!("resources: [web.yaml]\n{}", before.unwrap()));
    let turned = file.replace("[user=admin, password=canary]", "[password=canary, user=admin]");
    let (before, after) = mask_edit(Some(file), Some(&turned)).unwrap();
    let (before, after) = (before.unwrap(), after.unwrap());
    assert_ne!(before, after);
    assert_ne!(masked(&turned).unwrap(), before, "the old file is not taken for the new one");
    assert_eq!(restore(&after, file).unwrap(), turned);
}

#[test]
fn no_value_leaves_a_text_that_cannot_be_masked() {
    let template = |value: &str| {
        format!(
            "{{{{- if .Values.on }}}}\nkind: Secret\nstringData:\n  password: {value}\n{{{{- end }}}}\n"
        )
    };
    let script = |start: &str, delimiter: &str, value: &str| {
        format!(
            "{start}\nkubectl apply -f - <<{delimiter}\nkind: Secret\nstringData:\n  password: {value}\nEOF\n"
        )
    };
    let refused = [
        // Broken YAML, with a generator or a Secret.
        "secretGenerator:\n- literals: [password=canary\nresources: [\n".to_owned(),
        "kind: Secret\nstringData: {password: canary\n".to_owned(),
        template("canary"),
        template("$UPER_CANARY"),
        script("", "'EOF'", "$UPER_CANARY"),
        script("", "EOF", "$uperCanary"),
        script("  DB: canary", "EOF", "$DB"),
        script("DB=canary", "EOF", "$DB"),
        script(": ${DB:=canary}", "EOF", "${DB}"),
        script("", "EOF", "${DB:-canary}"),
        script("", "EOF", "$(echo -n canary | base64)"),
        "patches:\n- patch: |\n    kind: Secret\n    metadata: {name: db}\n    stringData: {a: canary}\n".to_owned(),
        "patchesStrategicMerge:\n- |\n  kind: Secret\n  data: {a: canary}\n".to_owned(),
        "patches:\n- target: {kind: Secret}\n  patch: '[{op: add, path: /data/a, value: canary}]'\n".to_owned(),
    ];
    for text in refused {
        let found = mask_edit(Some(&text), Some("a: b\n"));
        assert!(found.is_err(), "{text}: {found:?}");
    }
    let fine = [
        template("{{ .Values.password }}"),
        script("", "EOF", "$A\n  DB_USER: $DB_USER"),
        script("set -e", "EOF", "$DB_PASSWORD"),
        script("", "-EOF", "\"${db}\""),
        script("", "EOF", "$(echo -n \"$TOKEN\" | base64 -w0)"),
        "patches:\n- target: {kind: Secret}\n  patch: '[{op: remove, path: /data/a}]'\n".to_owned(),
        "patches:\n- path: secret-patch.yaml\n  target: {kind: Secret}\n".to_owned(),
        "patchesStrategicMerge: [secret.yaml]\n".to_owned(),
    ];
    for text in fine {
        assert_eq!(mask_edit(Some(&text), None).unwrap().0, Some(text));
    }
}
