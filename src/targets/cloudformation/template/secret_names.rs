//! Recognizes secrets by the name of their property, parameter or environment variable.
//!
//! Source: the resource schemas of CloudFormation, all properties whose names end like a secret.

use serde_json::Value;

/// Suffixes, in lowercase without separators, that indicate a secret regardless of the value.
const SECRET_SUFFIXES: [&str; 18] = [
    "password",
    "passwords",
    "passwd",
    "pwd",
    "passphrase",
    "privatekey",
    "secretkey",
    "secretkeybase",
    "secretaccesskey",
    "secretstring",
    "secretbinary",
    "clientsecret",
    "apikey",
    "apikeyvalue",
    "presharedkey",
    "encryptionpassword",
    "masterkey",
    "sharedaccesskey",
];

/// Suffixes that indicate either a secret or a numeric or keyword setting.
const LIKELY_SUFFIXES: [&str; 6] =
    ["token", "tokens", "credential", "credentials", "secret", "secrets"];

/// Suffixes that are secret in environment variables (`SIGNING_KEY`). In properties they name a
/// key.
const VARIABLE_SUFFIXES: [&str; 6] =
    ["accountkey", "authkey", "encryptionkey", "hmackey", "licensekey", "signingkey"];

/// Words that end in "pass" but are not passwords.
const NOT_PASSWORDS: [&str; 7] =
    ["bypass", "compass", "encompass", "overpass", "surpass", "trespass", "underpass"];

/// Names that only look like secrets: object names, flags and idempotency tokens.
const SETTINGS: [&str; 20] = [
    "addprivatekey",
    "authorizercredentials",
    "billingtoken",
    "clientrequesttoken",
    "clienttoken",
    "domainjoinserviceaccountsecret",
    "eventsourcetoken",
    "generatesecretstring",
    "httptokens",
    "imagepullsecrets",
    "managedsecret",
    "masterusersecret",
    "nexttoken",
    "removeprivatekey",
    "repositorycredentials",
    "requesttoken",
    "servicetoken",
    "tokenvalidityunits",
    "useexistingclientsecret",
    "versiontoken",
];

/// Words that mark a name as a flag or count: `UseCallerCredentials`, `MAX_TOKENS`.
const SWITCHES: [&str; 16] = [
    "allow", "disable", "enable", "encrypt", "generate", "has", "is", "manage", "max", "min",
    "num", "overlap", "require", "rotate", "use", "validate",
];

/// Common keyword values of settings.
const KEYWORDS: [&str; 17] = [
    "always", "days", "disabled", "enabled", "false", "hours", "minutes", "never", "no", "none",
    "off", "on", "optional", "required", "seconds", "true", "yes",
];

/// What a name implies about its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NameSensitivity {
    /// It is secret.
    Secret,
    /// It is secret unless it is a keyword or a number.
    Likely,
    /// It is secret only if it is a string other than a keyword or a number.
    Switch,
    /// It is not secret.
    Plain,
}

/// Whether a value is secret, given its name.
pub(crate) fn is_secret(name: &str, value: &Value) -> bool {
    let text = value.as_str();
    let word = matches!(value, Value::Bool(_)) || text.is_some_and(is_keyword);
    let number = value.is_number() || text.is_some_and(|text| text.parse::<f64>().is_ok());
    match classify_name(name) {
        NameSensitivity::Secret => !text.is_some_and(|text| ["true", "false"].contains(&text)),
        NameSensitivity::Likely => !word && !number,
        NameSensitivity::Switch => text.is_some() && !word && !number,
        NameSensitivity::Plain => false,
    }
}

/// Whether the name of an attribute or variable alone indicates a secret.
pub(super) fn is_secret_name(name: &str) -> bool {
    matches!(classify_name(name), NameSensitivity::Secret | NameSensitivity::Likely)
}

fn is_keyword(text: &str) -> bool {
    KEYWORDS.iter().any(|word| text.eq_ignore_ascii_case(word))
}

fn classify_name(name: &str) -> NameSensitivity {
    let words = split_words(name);
    let whole = words.concat();
    let ends = |all: &[&str]| all.iter().any(|end| whole.ends_with(end));
    let last = words.last().map(String::as_str).unwrap_or_default();
    let pass = last.ends_with("pass") && !NOT_PASSWORDS.contains(&last);
    let variable = !name.contains(|c: char| c.is_ascii_lowercase()) && ends(&VARIABLE_SUFFIXES);
    let secret = pass || variable || last == "pw" || ends(&SECRET_SUFFIXES);
    if ends(&SETTINGS) || !(secret || ends(&LIKELY_SUFFIXES)) {
        return NameSensitivity::Plain;
    }
    let before = words.split_last().map(|(_, before)| before).unwrap_or_default();
    match before.iter().any(|word| SWITCHES.contains(&word.as_str())) {
        true => NameSensitivity::Switch,
        false if secret => NameSensitivity::Secret,
        false => NameSensitivity::Likely,
    }
}

/// Splits a name such as `HttpTokens` or `MAX_TOKENS` into lowercase words.
fn split_words(name: &str) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    let (mut open, mut small) = (false, false);
    for letter in name.chars() {
        if !letter.is_ascii_alphanumeric() {
            open = false;
            continue;
        }
        if !open || (small && letter.is_ascii_uppercase()) {
            found.push(String::new());
        }
        (open, small) = (true, !letter.is_ascii_uppercase());
        if let Some(word) = found.last_mut() {
            word.push(letter.to_ascii_lowercase());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_setting_is_told_from_a_secret_by_its_name_and_its_value() {
        for (name, value, wanted) in [
            ("DB_PASSWORD", json!("a"), true),
            ("DB_PASS", json!("a"), true),
            ("PGPASS", json!("a"), true),
            ("MasterUserPassword", json!(12345678), true),
            ("REDIS_PW", json!("a"), true),
            ("SIGNING_KEY", json!("a"), true),
            ("GITHUB_TOKEN", json!("a"), true),
            ("HTTP_PASSWORD", json!("a"), true),
            ("AuthToken", json!({"Ref": "A"}), true),
            ("ENABLE_SECRET", json!("x7f"), true),
            ("HttpTokens", json!("required"), false),
            ("GenerateSecret", json!("true"), false),
            ("GenerateSecret", json!({"Ref": "A"}), false),
            ("GenerateSecretString", json!({"Fn::If": []}), false),
            ("MAX_TOKENS", json!("4096"), false),
            ("MaxTokens", json!(4096), false),
            ("TOKENS", json!("4096"), false),
            ("AccessToken", json!("hours"), false),
            ("UseCallerCredentials", json!({"Ref": "A"}), false),
            ("ManageMasterUserPassword", json!(true), false),
            ("EncryptionKey", json!("alias/a"), false),
            ("PASSWORD_FILE", json!("/run/secrets/a"), false),
            ("TOKEN_URL", json!("https://a"), false),
            ("CACHE_BYPASS", json!("a"), false),
            ("Size", json!("a"), false),
        ] {
            assert_eq!(is_secret(name, &value), wanted, "{name}: {value}");
        }
    }
}
