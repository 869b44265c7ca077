//! Builds a masker for the secret values that this process could leak.

use std::collections::BTreeSet;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use countersign_project::config::Secret;
use countersign_project::custody::masked::Masker;
use countersign_project::files;
use countersign_project::secrets::{Detector, Field, values};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use zeroize::Zeroizing;

pub use super::declared_secrets::masker_for_model as for_model;
use super::declared_secrets::read_variables;
use crate::Context;

/// The size limit for a file of secrets.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Builds a masker for this process's credentials and for configured secrets from variables and
/// files. Does not run secret commands.
pub(crate) fn build(trusted: &Trusted, context: &Context) -> Result<Masker, WorkflowError> {
    let folder = context.trusted_folder(false)?;
    let secrets = trusted.config.secrets.values();
    let models = trusted.config.models.values().flat_map(|model| model.secret_sources());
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
    Ok(Masker::with_secrets(values.iter().map(|value| value.as_slice()))
        .except_names(trusted.config.not_secret())
        .with_declared(read_variables(&trusted.config, context)))
}

/// The masker of the project, or without one, a masker for the secrets of the environment.
pub fn for_context(context: &Context) -> Masker {
    context.trusted(false).and_then(|trusted| build(&trusted, context)).unwrap_or_else(|_| {
        Masker::with_secrets(environment_secrets(context).iter().map(|value| value.as_slice()))
    })
}

/// Redacts quoted strings that do not occur in `known`. Errors can quote a target's values.
pub fn redact_quoted(text: &str, known: &str) -> String {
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

/// Secrets from environment variables and AWS profiles.
pub(crate) fn environment_secrets(context: &Context) -> Vec<Zeroizing<Vec<u8>>> {
    let (mut found, none) = (aws_profile_secrets(context), BTreeSet::new());
    for (name, value) in &context.environment {
        let (name, value) = (name.to_string_lossy(), value.to_string_lossy());
        // The shell's `PWD` is the working directory.
        if name != "PWD" {
            let ranges = Detector::new(&none).find(&Field::at("", &name), &value);
            let secrets = ranges.into_iter().filter_map(|range| value.get(range));
            found.extend(secrets.map(|secret| Zeroizing::new(secret.as_bytes().to_vec())));
        }
    }
    found.retain(|secret| !str::from_utf8(secret).is_ok_and(values::is_common));
    found
}

/// The secret keys and session tokens in the AWS credentials file.
fn aws_profile_secrets(context: &Context) -> Vec<Zeroizing<Vec<u8>>> {
    let home = context.environment("HOME").map(|home| Path::new(&home).join(".aws/credentials"));
    let path = context.environment("AWS_SHARED_CREDENTIALS_FILE").map(Into::into).or(home);
    let read =
        path.and_then(|path| files::read_path(&path, MAX_FILE_BYTES).ok()).map(Zeroizing::new);
    let Some(bytes) = read else { return Vec::new() };
    let values = bytes.split(|byte| *byte == b'\n').filter_map(|line| {
        let at = line.iter().position(|byte| *byte == b'=')?;
        let (name, value) = line.split_at(at);
        let is_secret = name.starts_with(b"aws_se");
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
}
