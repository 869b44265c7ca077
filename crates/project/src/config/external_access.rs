//! Lists the settings that run programs or contact URLs. In a checkout of a pull request, its
//! author controls them.

use std::collections::BTreeSet;

use super::{Config, Ledger};

impl Config {
    /// Describes each setting that runs a program or contacts a URL, for the user to review.
    pub fn external_access(&self) -> BTreeSet<String> {
        let commands = self.secrets.iter().filter_map(|(name, secret)| {
            let command = secret.command.as_ref()?;
            Some(format!("secret {name} runs {}", serde_json::json!(command)))
        });
        let models = self.models.iter().map(|(name, model)| {
            let command = model.key.as_ref().and_then(|key| key.command.as_ref());
            let command =
                command.map(|one| format!(", with the key of {}", serde_json::json!(one)));
            let more = (model.aws.is_some() || !model.headers.is_empty()).then(|| {
                format!(
                    ", with {}",
                    serde_json::json!({"aws": model.aws, "headers": model.headers})
                )
            });
            format!(
                "model {name} is at {}{}{}",
                model.url,
                command.unwrap_or_default(),
                more.unwrap_or_default()
            )
        });
        let endpoints = self.all_targets().filter_map(|(_, name, target)| {
            Some(format!("target {name} is at {}", target.as_stacks()?.endpoint.as_ref()?))
        });
        let run = self.all_targets().filter_map(|(_, name, target)| {
            Some(target.as_module()?.describe_external_access(name))
        });
        let built = self.all_targets().filter_map(|(_, name, target)| {
            if let Some(command) = target.render_command() {
                return Some(command.describe(name));
            }
            let rendering = target.render_settings()?;
            let with = rendering.renderer.name();
            Some(format!("target {name} is rendered by {with} from {}", rendering.folder.as_str()))
        });
        let own = self.environments.values().filter_map(|environment| environment.ledger.as_ref());
        let ledgers = self.all_targets().filter_map(|(.., target)| target.ledger()).chain(own);
        let ledgers = ledgers.chain([&self.ledger]).filter_map(describe_ledger_address);
        let built = built.chain(self.gitops.external_access());
        commands.chain(models).chain(endpoints).chain(run).chain(built).chain(ledgers).collect()
    }
}

/// Describes the ledger's address, if the configuration specifies it directly.
fn describe_ledger_address(ledger: &Ledger) -> Option<String> {
    match ledger {
        Ledger::Git(git) if git.remote.contains(['/', ':', '.']) => {
            Some(format!("the ledger is at {}", redact_credentials(&git.remote)))
        }
        Ledger::ObjectStore(store) => {
            let at = store.endpoint.as_ref().map(|endpoint| format!(" of {endpoint}"));
            let profile = store.profile.as_ref().map(|profile| format!(", as profile {profile}"));
            let more = [at, profile].into_iter().flatten().collect::<String>();
            Some(format!("the ledger is at {}{more}", store.url))
        }
        // These addresses come from the user's own clone or kubeconfig.
        Ledger::Git(_) | Ledger::Kubernetes(_) | Ledger::Local(_) => None,
    }
}

/// Hides the credentials of an HTTP remote. Unlike [`crate::git::redact_urls`], it never hides text
/// that could be the host or path, because those are what the user confirms.
fn redact_credentials(remote: &str) -> String {
    let Some((scheme @ ("http" | "https"), rest)) = remote.split_once("://") else {
        return remote.to_owned();
    };
    match rest.split_once('@') {
        Some((user, address)) if !user.contains(['/', '\\', '?', '#']) => {
            format!("{scheme}://***@{address}")
        }
        _ => remote.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn credentials_are_hidden_and_the_host_is_not() {
        for (remote, shown) in [
            ("https://u:token@host/x", "https://***@host/x"),
            ("https://[::a]/@host/x", "https://[::a]/@host/x"),
            ("git@host:x", "git@host:x"),
        ] {
            let ledger = serde_json::from_value(json!({"kind": "git", "remote": remote})).unwrap();
            assert_eq!(describe_ledger_address(&ledger), Some(format!("the ledger is at {shown}")));
        }
    }
}
