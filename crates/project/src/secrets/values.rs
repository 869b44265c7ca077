//! Tells literal secrets from placeholders, references and ordinary words.

use countersign_manifest::mask;

use super::names::{self, Sensitivity};
use super::rules::RULES;

/// Shorter values do not look generated.
const MIN_GENERATED_LENGTH: usize = 16;

/// Whether the value of something with this name is a secret.
pub(super) fn is_secret(sensitivity: Sensitivity, name: &str, text: &str) -> bool {
    let text = text.trim();
    let opens_block = matches!(text, "{" | "[" | "(");
    if sensitivity == Sensitivity::Plain || opens_block || !is_literal(text) || is_reference(text) {
        return false;
    }
    match sensitivity {
        Sensitivity::Plain => false,
        Sensitivity::Possible => is_generated(text),
        Sensitivity::Literal | Sensitivity::Likely => {
            let is_count = text.len() < 10 && text.parse::<f64>().is_ok();
            let is_address = text.starts_with("http") && text.contains("://");
            let is_key_id = sensitivity == Sensitivity::Literal
                && names::split_words(name).concat().ends_with("encryptionkey")
                && text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
            !(is_count || is_address || is_key_id || names_an_object(name, text))
        }
        Sensitivity::Certain => !names_an_object(name, text),
    }
}

/// Whether a value is neither a keyword nor something that is filled in later or already hidden.
pub(super) fn is_literal(text: &str) -> bool {
    let is_enclosed = [("<", ">"), ("(", ")"), ("%", "%"), ("__", "__"), ("{", "}"), ("[", "]")]
        .iter()
        .any(|(open, close)| text.starts_with(open) && text.ends_with(close))
        && !text.contains(['"', '\n']);
    let is_template =
        ["${", "$(", "{{", "%{", "%(", "#{", "<%", "`", "<hidden", "(secret", "(masked"]
            .iter()
            .any(|start| {
                text.trim_start_matches('\\').starts_with(start) || text.starts_with("$$")
            })
            || (text.contains("${") && text.contains('}'))
            || text.contains("\"{{resolve:");
    let is_blanked = text.chars().all(|c| "*.-|>…".contains(c)) || text.starts_with("xxx");
    let is_placeholder =
        is_enclosed || is_variable(text) || is_template || is_blanked || text == "%s";
    !(is_placeholder || mask::is_mask(text) || RULES.values.keywords.has(text))
}

/// Whether a value is a variable without braces, such as `$PASSWORD`.
fn is_variable(text: &str) -> bool {
    text.strip_prefix('$').is_some_and(|name| {
        let is_word = |c: char| c.is_ascii_alphabetic() || "_.:-".contains(c);
        let is_upper = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
        name.chars().all(is_word) || name.chars().all(is_upper)
    })
}

/// Whether a value says where a secret is, or is encrypted or public.
fn is_reference(text: &str) -> bool {
    let is_path = text.strip_prefix('/').and_then(|rest| rest.split_once('/')).is_some_and(
        |(first, rest)| {
            let is_folder = first.len() > 2
                && first.bytes().skip(1).all(|c| c.is_ascii_lowercase() || c == b'-');
            is_folder && !rest.contains(['+', '=', ' '])
        },
    );
    // Sealed Secrets begin with the length of an RSA-4096 block.
    let is_sealed = text.len() > 700 && text.starts_with("Ag");
    is_path || is_sealed || RULES.values.references.has_prefix_of(text)
}

/// Whether a value is the name of a Secret or of one of its keys: `secret: web-tls`.
fn names_an_object(name: &str, text: &str) -> bool {
    let words = names::split_words(name.rsplit('/').next().unwrap_or(name));
    let holds_value = ["client", "jwt", "session", "app", "shared", "api"];
    let may_refer = !names::is_variable(name)
        && words.iter().any(|word| word.starts_with("secret") || word.starts_with("credential"))
        && !words.iter().any(|word| holds_value.contains(&word.as_str()));
    may_refer
        && text.bytes().all(|c| c.is_ascii_alphanumeric() || b"-_./".contains(&c))
        && names::split_words(text).last().is_some_and(|last| RULES.values.object_words.has(last))
}

/// Whether a value is long, and hexadecimal or random.
fn is_generated(text: &str) -> bool {
    let text = text.strip_prefix("base64:").unwrap_or(text);
    let is_token = text.bytes().all(|c| c.is_ascii_alphanumeric() || b"+/=_-%".contains(&c));
    let turns = |part: &str| {
        let pairs = part.bytes().zip(part.bytes().skip(1));
        pairs.filter(|(a, b)| a.is_ascii_digit() != b.is_ascii_digit()).count()
    };
    text.len() >= MIN_GENERATED_LENGTH
        && is_token
        && !RULES.values.public.has_prefix_of(text)
        && (turns(text) >= 6 || is_random(text) || text.ends_with('='))
}

/// Whether a long segment has mixed-case letters that mostly form no words. This excludes names
/// like `WebServer12AB34CD` and `shop-Web-1UK2ODI1ABCDE`, and paths, whose segments are short.
pub(super) fn is_random(word: &str) -> bool {
    let is_random = |part: &str| {
        let count = |kind: fn(&u8) -> bool| part.bytes().filter(kind).count();
        let runs = part.split(|c: char| !c.is_ascii_lowercase()).filter(|run| run.len() >= 3);
        part.len() >= 10
            && runs.map(|run| run.len() + 1).sum::<usize>() * 2 < part.len()
            && count(u8::is_ascii_lowercase) >= 2
            && count(u8::is_ascii_uppercase) >= 2
    };
    word.bytes().any(|byte| byte.is_ascii_digit())
        && word.split(['-', '_', '/', '+', '=']).any(is_random)
}

/// Whether a secret is a default such as `postgres`. Hiding that word everywhere would hide names
/// and images, and so give the password away.
pub fn is_common(secret: &str) -> bool {
    RULES.values.common.has(secret) || RULES.values.keywords.has(secret)
}

/// Whether a secret is unusual enough to be searched for inside other text.
pub fn is_distinctive(secret: &str) -> bool {
    let has = |kind: fn(&u8) -> bool| secret.as_bytes().iter().any(kind);
    let is_mixed = has(u8::is_ascii_digit) && has(u8::is_ascii_alphabetic);
    secret.len() >= if is_mixed { 6 } else { 8 } && !is_common(secret) && !mask::is_mask(secret)
}

/// Whether a value of a Secret inside another object is worth hiding. A Secret also holds words such as
/// `git`, whose copies must stay visible, and references, which tell a reviewer where a value comes from.
pub(super) fn is_written_in_secret(text: &str) -> bool {
    let text = text.trim();
    let is_enclosed_name = [("<", ">"), ("%", "%"), ("__", "__")].iter().any(|(open, close)| {
        let name = text.strip_prefix(open).and_then(|rest| rest.strip_suffix(close));
        name.is_some_and(|name| name.chars().all(|c| c.is_ascii_alphabetic() || "_.-".contains(c)))
    });
    if is_variable(text) || is_enclosed_name {
        return false;
    }
    let mut rest = text.to_owned();
    for (open, close) in
        [("{{", "}}"), ("${", "}"), ("#{", "}"), ("$(", ")"), ("<path:", ">"), ("<hidden ", ">")]
    {
        rest = blank_between(&rest, open, close);
    }
    rest.retain(|letter| letter != ' ');
    is_distinctive(&rest) && !RULES.values.references.has_prefix_of(text)
}

/// Puts spaces in place of each part from `open` to `close`, so that the rest keeps its positions.
pub(super) fn blank_between(text: &str, open: &str, close: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once(open)
        && let Some((inner, behind)) = after.split_once(close)
    {
        plain.push_str(before);
        plain.push_str(&" ".repeat(open.len() + inner.len() + close.len()));
        rest = behind;
    }
    plain + rest
}

/// Whether a value is one that sops has encrypted.
pub fn is_sops_ciphertext(text: &str) -> bool {
    let inner = text.strip_prefix("ENC[AES256_GCM,").and_then(|rest| rest.strip_suffix(']'));
    inner.is_some_and(|inner| {
        let names = inner.split(',').map(|part| part.split(':').next().unwrap_or_default());
        names.eq(["data", "iv", "tag", "type"])
    })
}
