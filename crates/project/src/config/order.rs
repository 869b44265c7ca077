//! The order of applies that `after` configures, for environments and for targets.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;

use super::{Config, Target};

impl Target {
    fn after(&self) -> &[String] {
        match self {
            Self::Directory(target) => &target.after,
            Self::Kubernetes(target) => &target.after,
            Self::Cloudformation(target) => &target.after,
            Self::Opentofu(target) => &target.after,
        }
    }
}

impl Config {
    /// The targets that its own `after` and its environment's put before a target, each as
    /// `ENVIRONMENT/TARGET`.
    pub fn applied_before(&self, environment: &Label, target: &Target) -> Vec<String> {
        let mut earlier = Vec::new();
        for name in target.after() {
            earlier.push(if name.contains('/') {
                name.clone()
            } else {
                format!("{environment}/{name}")
            });
        }
        let environments = self.environments_before(environment);
        for (environment, name, _) in self.all_targets() {
            if environments.contains(environment) {
                earlier.push(format!("{environment}/{name}"));
            }
        }
        earlier
    }

    /// The environments that `after` puts before one, directly or through others.
    pub fn environments_before(&self, environment: &Label) -> BTreeSet<&Label> {
        let mut found = BTreeSet::new();
        let mut pending = vec![environment];
        while let Some(later) = pending.pop() {
            for earlier in self.environments.get(later).into_iter().flat_map(|known| &known.after) {
                if found.insert(earlier) {
                    pending.push(earlier);
                }
            }
        }
        found
    }
}

/// Checks that an environment's `after` names existing environments, and does not lead back to it.
pub(super) fn validate_environment(config: &Config, environment: &Label) -> Result<(), String> {
    let earlier = config.environments_before(environment);
    if let Some(unknown) = earlier.iter().find(|name| !config.environments.contains_key(**name)) {
        return Err(format!("`after` leads to {unknown}, which is not an environment"));
    }
    if earlier.contains(environment) {
        return Err(format!("`after` forms a cycle through {environment}"));
    }
    Ok(())
}

/// Checks that a target's `after` names existing targets, and does not lead back to it.
pub(super) fn validate_target(
    config: &Config,
    environment: &Label,
    name: &Label,
) -> Result<(), String> {
    // The environments form no cycle, so every cycle has a target with an `after` of its own.
    if config.target(environment, name).is_ok_and(|target| target.after().is_empty()) {
        return Ok(());
    }
    let start = format!("{environment}/{name}");
    let mut pending = vec![start.clone()];
    let mut seen = BTreeSet::new();
    while let Some(next) = pending.pop() {
        let found = next.split_once('/').and_then(|(environment, name)| {
            let environment: Label = environment.parse().ok()?;
            Some((config.target(&environment, &name.parse().ok()?).ok()?, environment))
        });
        let (target, environment) =
            found.ok_or_else(|| format!("`after` leads to {next}, which is not a target"))?;
        for earlier in config.applied_before(&environment, target) {
            if earlier == start {
                return Err(format!("`after` forms a cycle through {next}"));
            }
            if seen.insert(earlier.clone()) {
                pending.push(earlier);
            }
        }
    }
    Ok(())
}
