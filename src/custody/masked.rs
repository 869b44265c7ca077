//! Masks text before it leaves this machine. A [`Masker`] removes known secret values and anything
//! that looks like a secret. Models, agents and log files receive only [`Masked`] text.
//!
//! ```compile_fail
//! // No other text becomes one.
//! let text: countersign::custody::masked::Masked = String::from("password=hunter2").into();
//! ```

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, LazyLock, Mutex, PoisonError, RwLock};

use aho_corasick::{AhoCorasick, MatchKind};
use regex::{Captures, Regex};
use serde::Serialize;
use zeroize::Zeroizing;

use super::vault::encodings;
use crate::document::ids::Digest;

/// Shorter values cannot be distinguished from ordinary text.
const MIN_SECRET_LEN: usize = 6;

/// Text from which secrets have been removed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Masked(String);

impl Masked {
    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Wraps a string literal, which contains no secrets.
    pub fn from_static(text: &'static str) -> Self {
        Self(text.to_owned())
    }

    /// Concatenates masked texts.
    pub fn concat<'m>(parts: impl IntoIterator<Item = &'m Self>) -> Self {
        Self(parts.into_iter().map(Self::as_str).collect())
    }
}

impl fmt::Display for Masked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Masked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

/// Replaces secrets with numbered placeholders. Equal values get the same number across calls,
/// which reveals their equality and nothing else.
pub struct Masker {
    /// Secret values known only to this masker.
    own: Vec<Zeroizing<Vec<u8>>>,
    search: Mutex<MatcherCache>,
    numbers: Mutex<HashMap<Digest, usize>>,
}

/// A cached matcher for known secret values.
#[derive(Default)]
struct MatcherCache {
    /// The number of registered secrets when the matcher was built.
    remembered: usize,
    known: Option<Arc<AhoCorasick>>,
}

/// Every value that this process has read from a secret source. Any later output could contain
/// them.
static REGISTERED_SECRETS: RwLock<Vec<Zeroizing<Vec<u8>>>> = RwLock::new(Vec::new());

/// Registers a secret value with all current and future maskers.
pub(in crate::custody) fn register_secret(value: &[u8]) {
    let mut all = REGISTERED_SECRETS.write().unwrap_or_else(PoisonError::into_inner);
    if !all.iter().any(|known| known.as_slice() == value) {
        all.push(Zeroizing::new(value.to_vec()));
    }
}

impl Masker {
    /// Creates a masker that also hides these values and their common encodings.
    pub fn with_secrets<'v>(values: impl IntoIterator<Item = &'v [u8]>) -> Self {
        let own = values.into_iter().map(|value| Zeroizing::new(value.to_vec())).collect();
        let search = MatcherCache { remembered: usize::MAX, known: None };
        Self { own, search: Mutex::new(search), numbers: Mutex::default() }
    }

    /// The matcher for all known values, rebuilt if more have been registered.
    fn matcher(&self) -> Option<Arc<AhoCorasick>> {
        let remembered = REGISTERED_SECRETS.read().unwrap_or_else(PoisonError::into_inner);
        let mut search = self.search.lock().unwrap_or_else(PoisonError::into_inner);
        if search.remembered != remembered.len() {
            let all = self.own.iter().chain(remembered.iter()).map(|one| one.trim_ascii());
            let spelled: Vec<Zeroizing<Vec<u8>>> = all
                .filter(|one| one.len() >= MIN_SECRET_LEN)
                .flat_map(encodings)
                .filter(|one| one.len() >= MIN_SECRET_LEN)
                .collect();
            let mut builder = AhoCorasick::builder();
            builder.match_kind(MatchKind::LeftmostLongest);
            // Building fails only at a pattern count that is unreachable in practice.
            let built = builder.build(spelled.iter().map(|one| one.as_slice())).ok();
            search.known = built.filter(|_| !spelled.is_empty()).map(Arc::new);
            search.remembered = remembered.len();
        }
        search.known.clone()
    }

    /// Masks free text, such as a log, message or question. Also hides values that follow names
    /// such as `password`.
    pub fn mask_text(&self, text: &str) -> Masked {
        // Loggers colour names and values separately, which would hide `password=` from a pattern.
        let text = &*ANSI_ESCAPE.replace_all(text, "");
        let mut found = self.find_secret_ranges(text);
        for shape in NAMED_VALUE_PATTERNS.iter() {
            let values = shape.captures_iter(text).filter_map(|named| captured_range(&named));
            found.extend(values.filter(|(start, end)| !is_harmless(text, *start, *end)));
        }
        self.replace_ranges(text, found)
    }

    /// Masks text that Countersign generated from non-secret fields. Does not mask by field name,
    /// so `secretName: web-tls` is kept.
    pub fn mask_facts(&self, text: &str) -> Masked {
        self.replace_ranges(text, self.find_secret_ranges(text))
    }

    /// The number of distinct values hidden so far.
    pub fn count(&self) -> usize {
        self.numbers.lock().unwrap_or_else(PoisonError::into_inner).len()
    }

    /// Byte ranges of known values and of patterns that are secret in any context.
    fn find_secret_ranges(&self, text: &str) -> Vec<(usize, usize)> {
        let search = self.matcher();
        let known = search.iter().flat_map(|known| known.find_iter(text));
        let mut found: Vec<(usize, usize)> = known.map(|one| (one.start(), one.end())).collect();
        for shape in SECRET_PATTERNS.iter() {
            let values = shape
                .captures_iter(text)
                .filter(|found| !is_prose(found))
                .filter_map(|shape| captured_range(&shape));
            // `image@sha256:…` is not `user@host`.
            let digest =
                |end: usize| text.get(end..).is_some_and(|rest| rest.starts_with("@sha256:"));
            found.extend(values.filter(|(_, end)| !digest(*end)));
        }
        let random = BASE64_RUN.find_iter(text).filter(|word| is_random(word.as_str()));
        found.extend(random.map(|word| (word.start(), word.end())));
        found
    }

    fn replace_ranges(&self, text: &str, mut found: Vec<(usize, usize)>) -> Masked {
        found.sort_unstable();
        let mut runs: Vec<(usize, usize)> = Vec::new();
        for (start, end) in found.into_iter().filter(|(start, end)| start < end) {
            match runs.last_mut() {
                Some(last) if start < last.1 => last.1 = last.1.max(end),
                Some(_) | None => runs.push((start, end)),
            }
        }
        let (mut out, mut done) = (String::with_capacity(text.len()), 0);
        for (start, end) in runs {
            let (start, end) = (text.floor_char_boundary(start), text.ceil_char_boundary(end));
            let value = text.get(start..end).unwrap_or_default();
            out.push_str(text.get(done..start).unwrap_or_default());
            match is_placeholder(value) {
                true => out.push_str(value),
                false => out.push_str(&format!("<hidden {}>", self.placeholder_number(value))),
            }
            done = end;
        }
        out.push_str(text.get(done..).unwrap_or_default());
        Masked(out)
    }

    fn placeholder_number(&self, value: &str) -> usize {
        let mut numbers = self.numbers.lock().unwrap_or_else(PoisonError::into_inner);
        let next = numbers.len() + 1;
        *numbers.entry(Digest::of(value.as_bytes())).or_insert(next)
    }
}

impl fmt::Debug for Masker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Masker").field("hidden", &self.count()).finish_non_exhaustive()
    }
}

/// The byte range of the first capture group that matched.
fn captured_range(found: &Captures<'_>) -> Option<(usize, usize)> {
    found.iter().skip(1).flatten().next().map(|value| (value.start(), value.end()))
}

/// Whether the value is a placeholder from an earlier pass.
fn is_placeholder(value: &str) -> bool {
    let number = value.strip_prefix("<hidden ").map(|rest| rest.trim_end_matches('>'));
    number.is_some_and(|number| number.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Whether the value after a secret-like name is too short, already masked, or a word such as
/// `null` or `expired`.
fn is_harmless(text: &str, start: usize, end: usize) -> bool {
    let value = text.get(start..end).unwrap_or_default();
    let words = [
        "null",
        "nil",
        "none",
        "true",
        "false",
        "undefined",
        "not",
        "is",
        "was",
        "has",
        "expired",
        "invalid",
        "incorrect",
        "wrong",
        "missing",
        "required",
        "empty",
        "too",
        "reset",
        "changed",
    ];
    value.len() < 3
        || is_placeholder(value)
        || words.iter().any(|word| value.eq_ignore_ascii_case(word))
}

/// Whether a long segment has mixed-case letters that mostly form no words. This excludes names
/// like `WebServer12AB34CD` and `shop-Web-1UK2ODI1ABCDE`, and paths, whose segments are short.
fn is_random(word: &str) -> bool {
    let is_random = |part: &str| {
        let count = |kind: fn(&u8) -> bool| part.bytes().filter(kind).count();
        let in_words: usize = NAME_WORD.find_iter(part).map(|word| word.len()).sum();
        part.len() >= 10
            && in_words * 2 < part.len()
            && count(u8::is_ascii_lowercase) >= 2
            && count(u8::is_ascii_uppercase) >= 2
    };
    word.bytes().any(|byte| byte.is_ascii_digit())
        && word.split(['-', '_', '/', '+', '=']).any(is_random)
}

/// Long runs of base64 characters.
static BASE64_RUN: LazyLock<Regex> = LazyLock::new(|| pattern(r"[A-Za-z0-9+/_=-]{20,}"));
/// A word inside a mixed-case name.
static NAME_WORD: LazyLock<Regex> = LazyLock::new(|| pattern(r"[A-Z]?[a-z]{3,}"));

/// Patterns that are secret in any context. The capture group is the value.
static SECRET_PATTERNS: LazyLock<[Regex; 6]> = LazyLock::new(|| {
    [
        // Credentials in URLs: everything before the last `@`, if it contains a colon.
        pattern(r#"[A-Za-z][A-Za-z0-9+.-]*://([^\s/"'<>]+|[^\s"'<>]+:[^\s"'<>]+)@"#),
        pattern(r"(?i)\b(?:bearer|basic)\s+([A-Za-z0-9._~+/=-]{8,})"),
        pattern(
            r"-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----((?:(?:\s|\\[nr])*[A-Za-z0-9+/=]{16,})+(?:(?:\s|\\[nr])*[A-Za-z0-9+/=]+)?)",
        ),
        // JSON Web Tokens.
        pattern(r"\b(eyJ[A-Za-z0-9_-]{5,}(?:\.[A-Za-z0-9_-]*)+)"),
        // Token prefixes of well-known services.
        pattern(
            r"\b((?:AKIA|ASIA|AIza|gh[pousr]_|github_pat_|glpat-|xox[abeprs]-|sk-|npm_|dckr_pat_|hvs\.|SG\.)[A-Za-z0-9_.-]{10,})",
        ),
        // Headers whose entire value is secret.
        pattern(
            r#"(?i)\b(?:(?:proxy-)?authorization|(?:set-)?cookie|x-api-key)\\?["']?\s*[:=]\s*\\?["']?([^"'\r\n\\]+)"#,
        ),
    ]
});

/// Patterns for values that follow a secret-like name. The capture group is the value.
static NAMED_VALUE_PATTERNS: LazyLock<[Regex; 5]> = LazyLock::new(|| {
    // At the end of a name: `DB_PASSWORD`, `apiKey`, `pass`; not `passed` or `max_tokens`.
    // The clearest words count anywhere: `SECRET_KEY_BASE`.
    let name = concat!(
        r"(?:[\w.-]*(?:password|passwd|passphrase|secret|credentials?|session[_-]?id|signature|",
        r"(?:api|access|private|signing|encryption|master|license|account|shared|secret)[_-]?key)",
        r"|[\w.-]*(?:password|passwd|(?:api|secret)[_-]?key)_\w+",
        r"|(?:[\w.-]*[_.-])?(?:pass|pwd|auth|token|sid)|[a-z]+Token)",
    );
    let quote = r#"\\?["']?"#;
    // A string in nested JSON, a quoted string, or a bare word that may include placeholders.
    let value = r#"(?:\\"((?:[^"\\]|\\\\.)+)|"((?:[^"\\]|\\.)+)|'([^']+)|((?:<hidden \d+>|[^\s"',;)}\]\\])+))"#;
    [
        pattern(&format!(r"(?i)\b{name}{quote}\s*(?:=>|:=|[:=])\s*{value}")),
        // A bare value continues past `&`, and can swallow the name of a quoted one.
        pattern(&format!(r#"(?i)&{name}=\\?["']([^"']+)"#)),
        // Command-line options, including in argument arrays.
        pattern(&format!(r#"(?i)--?{name}{quote}\s*,?\s+{value}"#)),
        pattern(r"(?i)\b(?:password|passphrase)\s+(?:is|was)\s+((?:<hidden \d+>|\S)+)"),
        // Password syntax of SQL, curl and mysql.
        pattern(
            r#"(?i)\bidentified\s+by\s+["']([^"']+)|\bcurl\b[^\n]*?\s(?:-u|--user)\s*(\S+:\S+)|\bmysql\w*\b[^\n]*?\s-p((?:<hidden \d+>|\S)+)"#,
        ),
    ]
});

/// Whether a match is a phrase such as "basic monitoring" and not an HTTP credential.
fn is_prose(found: &Captures<'_>) -> bool {
    let word = found.get(0).and_then(|all| all.as_str().strip_prefix("basic "));
    word.is_some_and(|word| word.bytes().all(|byte| byte.is_ascii_lowercase()))
}

/// A terminal control sequence, raw or escaped as in JSON.
static ANSI_ESCAPE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"(?:\x1b|\\u001[bB]|\\x1[bB])[\[(][0-9;:?]*[A-Za-z]"));

fn pattern(text: &str) -> Regex {
    // Tests compile every pattern. An invalid one would fail closed and hide all text.
    Regex::new(text).unwrap_or_else(|_| match_all())
}

fn match_all() -> Regex {
    #[expect(clippy::unwrap_used, reason = "this pattern is right")]
    Regex::new("(?s)(.+)").unwrap()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(given: &str) -> String {
        Masker::with_secrets([]).mask_text(given).0
    }

    #[test]
    fn secrets_in_logs_are_taken_out_once() {
        for (given, left) in [
            (
                "connect postgres://app:hunter2@db:5432/shop",
                "connect postgres://<hidden 1>@db:5432/shop",
            ),
            (
                "clone https://ghp_abcdefghij0123456789@git.example",
                "clone https://<hidden 1>@git.example",
            ),
            ("DB_PASSWORD=hunter2 ready", "DB_PASSWORD=<hidden 1> ready"),
            (
                r#"{"password":"hunter 2","user":"app"}"#,
                r#"{"password":"<hidden 1>","user":"app"}"#,
            ),
            (r#"msg="{\"apiKey\":\"abc\"}" x"#, r#"msg="{\"apiKey\":\"<hidden 1>\"}" x"#),
            ("run --db-pass hunter2 --port 80", "run --db-pass <hidden 1> --port 80"),
            ("Authorization: Bearer abcdefgh123", "Authorization: <hidden 1>"),
            ("authorization: Token 9944b09199", "authorization: <hidden 1>"),
            ("Cookie: theme=dark; sid=abc", "Cookie: <hidden 1>"),
            (r#"run ["--password", "hunter2", "-v"]"#, r#"run ["--password", "<hidden 1>", "-v"]"#),
            (r#"{"password":"hun\"ter2","a":1}"#, r#"{"password":"<hidden 1>","a":1}"#),
            (
                "postgres://app:a/x@db and app://a:b@b@db",
                "postgres://<hidden 1>@db and app://<hidden 2>@db",
            ),
            ("curl -s -u app:hunter2 http://a", "curl -s -u <hidden 1> http://a"),
            ("CREATE USER a IDENTIFIED BY 'hunter2'", "CREATE USER a IDENTIFIED BY '<hidden 1>'"),
            ("key wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", "key <hidden 1>"),
            ("key AKIAIOSFODNN7EXAMPLE used", "key <hidden 1> used"),
            ("jwt eyJhbGciOi.eyJzdWIi.sig rest", "jwt <hidden 1> rest"),
            ("wJalrXUtnFEMIK7MDENGbPxRfiCYEX was sent", "<hidden 1> was sent"),
            (
                "-----BEGIN RSA PRIVATE KEY-----\nmiieowibaakcaqea\nabcd==\n-----END",
                "-----BEGIN RSA PRIVATE KEY-----<hidden 1>\n-----END",
            ),
            ("\x1b[36mpassword\x1b[0m=hunter2", "password=<hidden 1>"),
            (r"\u001b[36mtoken\u001b[0m: hunter2", "token: <hidden 1>"),
            ("\x1b[1mtoken\x1b(B\x1b[m=hunter2", "token=<hidden 1>"),
            (
                "SECRET_KEY_BASE=abc DB_PASSWORD_PROD=def",
                "SECRET_KEY_BASE=<hidden 1> DB_PASSWORD_PROD=<hidden 2>",
            ),
            ("password=ab&hunter2", "password=<hidden 1>"),
            ("sent Basic dXNlcjpwYXNz", "sent Basic <hidden 1>"),
            ("sent Basic abcd_efgh-12", "sent Basic <hidden 1>"),
            ("token=abc&password='x y z'", "token=<hidden 1>'<hidden 2>'"),
            ("password is hunter2", "password is <hidden 1>"),
            ("token=a1b2c3 again token=a1b2c3", "token=<hidden 1> again token=<hidden 1>"),
        ] {
            let masker = Masker::with_secrets([]);
            let once = masker.mask_text(given);
            assert_eq!(once.as_str(), left);
            assert_eq!(masker.mask_text(&once.0), once);
            assert_eq!(masker.mask_facts(&once.0), once);
        }
    }

    #[test]
    fn ordinary_lines_stay() {
        for line in [
            "GET /login 200 in 12 ms",
            "pod web-7c9f8d6b5-x2x4z was killed: OOMKilled",
            "password is not set",
            "Add basic monitoring",
            "2026-12-18T15:00:00Z level=info msg=\"listening on :8080\"",
            "image registry.example/team/web@sha256:0f3a",
            "java.lang.IllegalStateException: the pool is closed",
            "token: null",
            "failed to authorize: authentication required",
            "the token is expired, and max_tokens=4096 passed: 120 by Author: alice",
            "expected -----BEGIN PRIVATE KEY----- in the file",
            "MyStackWebServerAutoScalingGroup12AB34CD in /usr/lib/Python3/Modules2/Site",
            "oci://registry.example:5000/shop/web@sha256:0f3a",
            "shop-Web-1UK2ODI1ABCDE is UPDATE_FAILED, as is EC2VPCRouteTable-7XK2ODI1ABCDE",
        ] {
            assert_eq!(text(line), line);
        }
    }

    #[test]
    fn a_known_value_is_found_however_it_is_spelled() {
        let masker = Masker::with_secrets([b"s3cr\"et value".as_slice(), b"short"]);
        assert_eq!(masker.mask_facts("a s3cr\"et value b").0, "a <hidden 1> b");
        assert_eq!(masker.mask_facts(r#"a s3cr\"et value b"#).0, "a <hidden 2> b");
        assert!(!masker.mask_facts("czNjciJldCB2YWx1ZQ==").0.contains("czNjciJldCB2YWx1"));
        assert_eq!(masker.mask_facts("short").0, "short");
    }

    #[test]
    fn names_in_facts_stay() {
        let facts = "secretName: web-tls, secretKeyRef: db-auth";
        assert_eq!(Masker::with_secrets([]).mask_facts(facts).0, facts);
    }
}
