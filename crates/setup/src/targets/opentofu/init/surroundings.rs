//! Finds what a root module needs from this machine: its program, variables and provider mirror.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use countersign_opentofu::preview::ModuleSurvey;
use countersign_project::config::Program;
use countersign_project::files;
use regex::Regex;

use crate::targets::init::Host;

/// Credential variables of providers and backends that do not follow the `NAME_*` convention.
const CREDENTIAL_VARIABLES: [(&str, &[&str]); 10] = [
    ("azuread", &["ARM_*", "AZURE_*"]),
    ("azurerm", &["ARM_*", "AZURE_*"]),
    ("datadog", &["DATADOG_*", "DD_*"]),
    ("gcs", &["GOOGLE_*"]),
    ("google-beta", &["GOOGLE_*"]),
    ("http", &["TF_HTTP_*"]),
    ("kubernetes", &["KUBE_*", "KUBECONFIG"]),
    ("pg", &["PG*"]),
    ("postgresql", &["PG*"]),
    ("s3", &["AWS_*"]),
];
/// Providers and backends that sign in nowhere.
const WITHOUT_CREDENTIALS: [&str; 9] =
    ["archive", "cloudinit", "external", "local", "null", "random", "template", "time", "tls"];
/// Encryption, proxy and TLS variables, which are passed through if set.
const OPTIONAL_VARIABLES: [&str; 9] = [
    "TF_ENCRYPTION",
    "HTTPS_PROXY",
    "HTTP_PROXY",
    "NO_PROXY",
    "SSL_CERT_DIR",
    "SSL_CERT_FILE",
    "http_proxy",
    "https_proxy",
    "no_proxy",
];

/// The program that the module was used with, or else one that is installed.
pub(super) fn detect_program(lock: &str, folder: &Path, host: &Host<'_>) -> Program {
    let path = host.variable("PATH").unwrap_or_default();
    let is_there = |name: &str| std::env::split_paths(&path).any(|one| one.join(name).is_file());
    let has = |name: &str| folder.ancestors().any(|one| one.join(name).exists());
    let of_terraform = lock.contains("\"registry.terraform.io/") || has(".terraform-version");
    let of_tofu = lock.contains("\"registry.opentofu.org/") || has(".opentofu-version");
    match (of_tofu, of_terraform) {
        (true, false) => Program::Tofu,
        (false, true) if is_there("terraform") => Program::Terraform,
        _ if is_there("tofu") || !is_there("terraform") => Program::Tofu,
        _ => Program::Terraform,
    }
}

/// The variables to pass through, based on the locked providers and the backend.
pub(super) fn required_variables(
    lock: &str,
    module: &ModuleSurvey,
    host: &Host<'_>,
) -> Vec<String> {
    let mut found: BTreeSet<String> = ["HOME".to_owned()].into();
    let addresses =
        lock.lines().filter_map(|line| line.strip_prefix("provider \"")?.split('"').next());
    let names = addresses.filter_map(|address| address.rsplit('/').next());
    for name in names.chain(module.backends.iter().map(String::as_str)) {
        match CREDENTIAL_VARIABLES.iter().find(|(known, _)| *known == name) {
            Some((_, variables)) => found.extend(variables.iter().map(|one| (*one).to_owned())),
            None if WITHOUT_CREDENTIALS.contains(&name) => {}
            None => _ = found.insert(format!("{}_*", name.to_uppercase().replace('-', "_"))),
        }
    }
    let is_set = |name: &&&str| host.variable(name).is_some();
    found.extend(OPTIONAL_VARIABLES.iter().filter(is_set).map(|name| (*name).to_owned()));
    let is_used = |name: &&str| match name.strip_prefix("TF_VAR_") {
        Some(variable) => {
            module.variables.as_ref().is_none_or(|all| all.iter().any(|one| one == variable))
        }
        None => name.starts_with("TF_TOKEN_"),
    };
    let set = host.environment.iter().filter_map(|(name, _)| name.to_str());
    found.extend(set.filter(is_used).map(str::to_owned));
    let is_passable = |name: &&String| {
        name.starts_with("TF_VAR_")
            || !(name.starts_with("TF_") || name.starts_with("COUNTERSIGN_") || name.contains('*'))
    };
    found.extend(module.environment.iter().filter(is_passable).cloned());
    found.into_iter().collect()
}

/// The provider mirror from the user's OpenTofu or Terraform CLI configuration.
pub(super) fn provider_mirror(host: &Host<'_>) -> Option<String> {
    let home = host.variable("HOME").map(PathBuf::from);
    let named = host.variable("TF_CLI_CONFIG_FILE").map(PathBuf::from);
    let usual =
        [".tofurc", ".terraformrc"].into_iter().filter_map(|name| Some(home.as_ref()?.join(name)));
    let text =
        named.into_iter().chain(usual).find_map(|path| files::read_path(&path, 1 << 20).ok())?;
    parse_mirror(&String::from_utf8_lossy(&text))
}

/// The location of the first filesystem mirror, or else of the first network mirror.
fn parse_mirror(config: &str) -> Option<String> {
    // Strings are matched and kept, because URLs and patterns contain `//` and `/*`.
    let comments = Regex::new(r#"("(?:[^"\\]|\\.)*")|#.*|//.*|(?s:/\*.*?\*/)"#).ok()?;
    let config = comments.replace_all(config, "$1");
    [("filesystem_mirror", "path"), ("network_mirror", "url")].into_iter().find_map(
        |(block, key)| {
            let setting = Regex::new(&format!(r#"\b{block}\b[^}}]*?\b{key}"?\s*[=:]\s*"([^"]*)""#));
            Some(setting.ok()?.captures(&config)?.get(1)?.as_str().to_owned())
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mirror_is_read_from_its_path_or_url() {
        for (config, expected) in [
            ("filesystem_mirror {\n include = [\"a/*/*\"]\n path = \"/m\"\n}", Some("/m")),
            ("network_mirror {\n // url = \"old\"\n url = \"https://m/\"\n}", Some("https://m/")),
            ("# filesystem_mirror { path = \"/m\" }", None),
            ("/*\nfilesystem_mirror { path = \"/m\" }\n*/", None),
        ] {
            assert_eq!(parse_mirror(config).as_deref(), expected, "{config}");
        }
    }
}
