//! Recognizes secrets by content: URLs with a password, private keys, tokens in known formats, and
//! passwords assigned in connection strings or scripts.

use super::secret_names::is_secret;

/// Prefixes of well-known access tokens.
const TOKEN_PREFIXES: [&str; 14] = [
    "AIza",
    "ghp_",
    "gho_",
    "ghr_",
    "ghs_",
    "ghu_",
    "github_pat_",
    "glpat-",
    "npm_",
    "rk_live_",
    "sk_live_",
    "xoxa-",
    "xoxb-",
    "xoxp-",
];
/// The minimum length of a token.
const MIN_TOKEN_LENGTH: usize = 20;

/// Whether a string contains a secret.
pub(crate) fn contains_secret(text: &str) -> bool {
    let key = text.contains("-----BEGIN ") && text.contains("PRIVATE KEY-----");
    key || has_token(text) || url_passwords(text).any(is_literal) || assigns_password(text)
}

/// The names of `${...}` placeholders used as the password of a URL.
pub(super) fn password_placeholders(text: &str) -> impl Iterator<Item = &str> {
    url_passwords(text).filter_map(|part| part.strip_prefix("${")?.strip_suffix('}'))
}

fn has_token(text: &str) -> bool {
    let part = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    text.split(|c| !part(c)).any(|word| {
        word.len() >= MIN_TOKEN_LENGTH
            && TOKEN_PREFIXES.iter().any(|start| word.starts_with(start))
            && word.contains(|c: char| c.is_ascii_digit())
    })
}

/// The password of each URL: `scheme://user:password@host`.
fn url_passwords(text: &str) -> impl Iterator<Item = &str> {
    text.split("://").skip(1).filter_map(|rest| {
        let end = |c: char| c.is_whitespace() || matches!(c, '/' | '?' | '#' | '"' | '\'' | '`');
        let host = rest.split(end).next().unwrap_or_default();
        let (user, _) = host.rsplit_once('@')?;
        // `${AWS::Region}` has colons of its own.
        let colon = match user.starts_with("${") {
            true => user.find('}').map(|end| end + 1)?,
            false => user.find(':')?,
        };
        user.get(colon..)?.strip_prefix(':')
    })
}

/// Whether a password is a literal and not a placeholder.
fn is_literal(value: &str) -> bool {
    let later = value.starts_with(['$', '{', '<', '*', '[', '(', '`', '\\'])
        || ["%s", "%(", "%{", "xxx", "..."].iter().any(|start| value.starts_with(start));
    !value.is_empty() && !later
}

/// Whether a password is set: `;Password=a;`, `?password=a`, `export DB_PASS=a`, `password = "a"`.
fn assigns_password(text: &str) -> bool {
    text.match_indices('=').any(|(at, _)| {
        let (before, after) = (text.get(..at).unwrap_or_default(), text.get(at + 1..));
        let after = after.unwrap_or_default();
        let quote =
            after.trim_start_matches(' ').chars().next().filter(|c| matches!(c, '"' | '\''));
        let before = if quote.is_some() { before.trim_end_matches(' ') } else { before };
        let part = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let start = before.trim_end_matches(part).len();
        let name = before.get(start..).unwrap_or_default();
        let front = before.get(..start).and_then(|front| front.chars().next_back());
        let (value, follows) = match quote {
            Some(quote) => {
                let inner = after.trim_start_matches(' ').trim_start_matches(quote);
                (inner.split(quote).next().unwrap_or_default(), None)
            }
            None => {
                let end = |c: char| c.is_whitespace() || matches!(c, ';' | '&' | '"' | '\'' | ',');
                let value = after.split(end).next().unwrap_or_default();
                (value, after.get(value.len()..).and_then(|rest| rest.chars().next()))
            }
        };
        // In code, an unquoted value is an identifier.
        let variable = !name.contains(|c: char| c.is_ascii_lowercase());
        let plain = quote.is_some()
            || ((variable || matches!(front, Some(';' | '?' | '&')))
                && !value.contains(['(', '[', '{'])
                && follows != Some('\''));
        !name.is_empty()
            && plain
            && is_literal(value)
            && !value.contains("${")
            && !value.contains("{{resolve:")
            && is_secret(name, &value.into())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_found_by_what_it_is() {
        for (text, wanted) in [
            ("postgres://user:password@host", true),
            ("redis://:hunter2@cache:6379/0", true),
            ("postgres://${User}:hunter2@db/shop", true),
            ("see mongodb+srv://a:b@c and d", true),
            ("-----BEGIN RSA PRIVATE KEY-----\nMII", true),
            ("ghp_0123456789abcdefghij0123", true),
            ("Server=db;User=a;Password=hunter2;", true),
            ("jdbc:mysql://db/shop?user=a&password=hunter2", true),
            ("#!/bin/sh\nexport DB_PASS=hunter2\n", true),
            ("password = 'hunter2'", true),
            ("postgres://${User}:${Password}@db/shop", false),
            ("postgres://db:5432/shop", false),
            ("https://example.com/a:b@c", false),
            ("-----BEGIN CERTIFICATE-----", false),
            ("Server=db;Password=${Password};", false),
            ("PASSWORD=$(aws ssm get-parameter)", false),
            ("connect(user=user, password=secret['password'])", false),
            ("PASSWORD=os.environ['PASSWORD']", false),
            ("if password == 'x' or MAX_TOKENS=4096", false),
            ("--password=\"$PASSWORD\"", false),
        ] {
            assert_eq!(contains_secret(text), wanted, "{text}");
        }
        let found: Vec<&str> = password_placeholders("postgres://${User}:${Word}@db").collect();
        assert_eq!(found, ["Word"]);
    }
}
