//! Recognizes secrets by the name of their field, option or variable.

use std::sync::LazyLock;

use aho_corasick::AhoCorasick;
use serde_json::Value;

use super::rules::{List, RULES, search_for};
use super::values;

/// Entries up to this length match whole words only: `bypass` is no password.
const MAX_SHORT_ENTRY: usize = 4;

/// Every secret name contains one of these, and most other names do not.
pub(super) static STEMS: LazyLock<AhoCorasick> = LazyLock::new(|| {
    let names = &RULES.names;
    let lists = [&names.certain, &names.likely, &names.keys, &names.possible, &names.in_logs];
    let stem = |entry: &'static str| match entry.split_once(' ') {
        Some((first @ ("secret" | "session"), _)) => first,
        _ if entry.contains("key") => "key",
        _ => entry.rsplit(' ').next().unwrap_or(entry),
    };
    search_for(lists.into_iter().flat_map(List::iter).map(stem))
});

/// What a name implies about its value, in ascending order of suspicion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sensitivity {
    /// Nothing.
    Plain,
    /// It is secret if it looks generated.
    Possible,
    /// Like [`Self::Likely`], but only a literal string counts.
    Literal,
    /// It is secret unless it is a number, a keyword or the name of something else.
    Likely,
    /// It is secret.
    Certain,
}

/// Classifies a name.
pub fn classify(name: &str) -> Sensitivity {
    // `$secret` holds the name of a configured secret.
    if !STEMS.is_match(name) || name == "$secret" {
        return Sensitivity::Plain;
    }
    let rules = &RULES.names;
    let mut words = split_words(name.trim_end_matches(|c: char| c.is_ascii_digit()));
    while words.pop_if(|last| rules.qualifiers.has(last)).is_some() {}
    let Some((last, before)) = words.split_last() else { return Sensitivity::Plain };
    let ends = |list: &List| ends_with_any(&words, list);
    let found = if ends(&rules.certain) {
        Sensitivity::Certain
    } else if ends(&rules.likely) || (is_variable(name) && ends(&rules.keys)) {
        Sensitivity::Likely
    } else if ends(&rules.keys) {
        Sensitivity::Literal
    } else if ends(&rules.possible) && (last != "key" || !before.is_empty()) {
        Sensitivity::Possible
    } else if is_variable(name)
        && !rules.descriptive.has(last)
        && ends_with_any(before, &rules.certain)
    {
        // `DB_PASSWORD_REPLICA`; but `PASS_HEADERS` is a verb.
        if before.last().is_some_and(|word| word == "pass") {
            Sensitivity::Possible
        } else {
            Sensitivity::Literal
        }
    } else if !rules.descriptive.has(last) && ends_with_any(before, &rules.likely) {
        Sensitivity::Possible
    } else {
        return Sensitivity::Plain;
    };
    let has = |list: &List| before.iter().any(|word| list.has(word));
    if ends(&rules.settings) {
        // `SERVICE_TOKEN` is a credential; CloudFormation's `ServiceToken` is an address.
        let is_token = is_variable(name) && last == "token";
        if is_token { Sensitivity::Literal } else { Sensitivity::Plain }
    } else if has(&rules.references) && last != "password" {
        Sensitivity::Possible
    } else if has(&rules.switches) {
        found.min(Sensitivity::Literal)
    } else {
        found
    }
}

/// Classifies a name in a log, where hiding too much costs less than in a plan.
pub(super) fn classify_in_log(name: &str) -> Sensitivity {
    let words = split_words(name);
    let is_qualified = words.iter().any(|word| word == "password") && !is_descriptive(name);
    match is_qualified || ends_with_any(&words, &RULES.names.in_logs) {
        true => classify(name).max(Sensitivity::Likely),
        false => classify(name),
    }
}

/// Whether a value is secret, given its name. A map or list counts if its name is that of a secret.
pub fn is_secret(name: &str, value: &Value) -> bool {
    let sensitivity = classify(name);
    match value {
        Value::Null | Value::Bool(_) => false,
        Value::Number(_) => sensitivity == Sensitivity::Certain,
        Value::String(text) => values::is_secret(sensitivity, name, text),
        Value::Array(_) | Value::Object(_) => sensitivity >= Sensitivity::Likely,
    }
}

/// Whether a text has any word that occurs in the names of secrets.
pub fn mentions_secrets(text: &str) -> bool {
    STEMS.is_match(text)
}

/// Whether a member describes the secret around it, or is a function of a template.
pub(super) fn is_descriptive(name: &str) -> bool {
    name.starts_with("Fn::")
        || name == "$secret"
        || split_words(name).last().is_some_and(|last| RULES.names.descriptive.has(last))
}

/// Whether a name is written like an environment variable.
pub(super) fn is_variable(name: &str) -> bool {
    !name.contains(|c: char| c.is_ascii_lowercase())
}

fn ends_with_any(words: &[String], entries: &List) -> bool {
    let whole = words.concat();
    entries.iter().any(|entry| match entry.len() <= MAX_SHORT_ENTRY {
        true => words.last().is_some_and(|last| last == entry),
        false => entry.rsplit(' ').try_fold(whole.as_str(), str::strip_suffix).is_some(),
    })
}

/// Splits a name such as `HttpTokens` or `MAX_TOKENS` into lowercase words.
pub fn split_words(name: &str) -> Vec<String> {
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
