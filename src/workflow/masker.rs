//! Builds a masker for the secret values that this process could leak.

use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use zeroize::Zeroizing;

use super::{Context, WorkflowError};
use crate::config::Secret;
use crate::custody::masked::Masker;
use crate::files;
use crate::gate::Trusted;

/// Upper-case substrings that mark an environment variable as secret.
const SECRET_NAME_PARTS: [&str; 9] = [
    "TOKEN",
    "SECRET",
    "PASSWORD",
    "PASSWD",
    "CREDENTIAL",
    "API_KEY",
    "ACCESS_KEY",
    "MASKING_KEY",
    "_PAT",
];
/// The size limit for a file of secrets.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Builds a masker for this process's credentials and for configured secrets from variables and
/// files. Does not run secret commands.
pub(crate) fn build(trusted: &Trusted, context: &Context) -> Result<Masker, WorkflowError> {
    let folder = context.trusted_folder(false)?;
    let secrets = trusted.config.secrets.values();
    let models = trusted.config.models.values().filter_map(|model| model.key.as_ref());
    let sources = secrets
        .map(|Secret { env, file, .. }| (env, file))
        .chain(models.map(|key| (&key.env, &key.file)));
    let (mut variables, mut values) = (Vec::new(), environment_secrets(context));
    for (env, file) in sources {
        variables.extend(env.iter().map(String::as_str));
        let read = file
            .iter()
            .filter_map(|file| files::read_path(&folder.join(file), MAX_FILE_BYTES).ok());
        values.extend(read.map(Zeroizing::new));
    }
    let named =
        context.environment.iter().filter(|(name, _)| variables.iter().any(|one| name == *one));
    values.extend(named.map(|(_, value)| Zeroizing::new(value.as_bytes().to_vec())));
    Ok(Masker::with_secrets(values.iter().map(|value| value.as_slice())))
}

/// Redacts quoted strings that do not occur in `known`. Errors can quote a target's values.
pub(crate) fn redact_quoted(text: &str, known: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('"') {
        out.push_str(before);
        let mut escaped = false;
        let end = after.char_indices().find(|(_, letter)| {
            let ends = *letter == '"' && !escaped;
            escaped = *letter == '\\' && !escaped;
            ends
        });
        let end = end.map_or(after.len(), |(at, _)| at);
        let quoted = after.get(..end).unwrap_or_default();
        match !quoted.is_empty() && known.contains(quoted) {
            true => out.push_str(&format!("\"{quoted}\"")),
            false => out.push_str("(a value)"),
        }
        rest = after.get(end + 1..).unwrap_or_default();
    }
    out + rest
}

fn is_secret_variable(name: &str) -> bool {
    // `_PAT`, for personal access tokens, must not match `_PATH`.
    let name = name.to_ascii_uppercase().replace("_PATH", "");
    SECRET_NAME_PARTS.iter().any(|part| name.contains(part))
}

/// Secrets from environment variables and AWS profiles. Needs no project.
pub(crate) fn environment_secrets(context: &Context) -> Vec<Zeroizing<Vec<u8>>> {
    let named = context
        .environment
        .iter()
        .filter(|(name, _)| name.to_str().is_some_and(is_secret_variable))
        .map(|(_, value)| Zeroizing::new(value.as_bytes().to_vec()));
    named.chain(aws_profile_secrets(context)).collect()
}

/// The keys in the AWS credentials file.
fn aws_profile_secrets(context: &Context) -> Vec<Zeroizing<Vec<u8>>> {
    let home = context.environment("HOME").map(|home| Path::new(&home).join(".aws/credentials"));
    let path = context.environment("AWS_SHARED_CREDENTIALS_FILE").map(Into::into).or(home);
    let read =
        path.and_then(|path| files::read_path(&path, MAX_FILE_BYTES).ok()).map(Zeroizing::new);
    let Some(bytes) = read else { return Vec::new() };
    let values = bytes.split(|byte| *byte == b'\n').filter_map(|line| {
        let at = line.iter().position(|byte| *byte == b'=')?;
        let (name, value) = line.split_at(at);
        let is_secret = name.starts_with(b"aws_se") || name.starts_with(b"aws_access");
        let value = value.get(1..).filter(|_| is_secret)?;
        Some(Zeroizing::new(value.trim_ascii().to_vec()))
    });
    values.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_known_stays_quoted() {
        let error =
            r#"/spec/replicas must be a number, and is the text "canary \"x\" y"; not "web""#;
        let left = "/spec/replicas must be a number, and is the text (a value); not \"web\"";
        assert_eq!(redact_quoted(error, "the web of things"), left);
        assert_eq!(redact_quoted("cut \"off", "off"), "cut \"off\"");
        assert_eq!(redact_quoted("cut \"canary", ""), "cut (a value)");
    }

    #[test]
    fn a_path_is_not_a_personal_access_token() {
        assert!(is_secret_variable("GH_PAT") && is_secret_variable("gh_pat2"));
        assert!(!is_secret_variable("CHART_PATH"));
    }
}
