//! Which files are rules, and whose approval a change of them needs.

use countersign_manifest::document::effect::{Class, SourceScope};
use countersign_project::config::{Config, TargetPath};
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_verify::rules::{
    self, Need, is_git_attributes, is_git_or_ci_config, is_host_paperwork,
};

use super::owner::{Owner, owners};
use super::protected::config_at;
use super::{RequestError, TextChange, WorkTree};

/// The name that plans of rule changes have in place of a target.
pub const RULES_TARGET: &str = "rules";

/// Whether a file counts as a rule and needs no plan of the target that contains it:
/// `.gitattributes`, or CI configuration in a target that spans the whole project.
pub(super) fn is_only_rule(path: &str, owners: &[Owner<'_>]) -> bool {
    let of_project = || owners.iter().all(|owner| owner.folder.is_project());
    is_git_attributes(path) || (is_git_or_ci_config(path) && of_project())
}

impl WorkTree {
    /// Whether a path, from the repository root, is a rule under this configuration.
    pub fn is_rule(&self, path: &str, config: &Config) -> bool {
        // A target that spans the repository could deploy such a file, and makes no plan of it.
        let is_in_target = || {
            path.strip_prefix(self.prefix()).is_some_and(|path| !owners(config, path).is_empty())
        };
        let policies = config.policy.folders().map(TargetPath::as_str);
        rules::is_rule(path, self.prefix(), policies) || (is_host_paperwork(path) && is_in_target())
    }

    /// The differences in files that are rules under `config`, or that become rules in `after`.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn changed_rules(
        &self,
        differences: &[Difference],
        after: &ObjectId,
        config: &Config,
    ) -> Result<Vec<Difference>, RequestError> {
        let is_edited = differences.iter().any(|one| one.path.ends_with("countersign.toml"));
        let next = if is_edited { config_at(self, after)? } else { None };
        let is_rule = |one: &&Difference| {
            next.iter().chain([config]).any(|config| self.is_rule(&one.path, config))
        };
        Ok(differences.iter().filter(is_rule).cloned().collect())
    }

    /// The plans that a change of these rules needs under the `previous` ones. Environments with the
    /// same highest quorum share one.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn rule_changes(
        &self,
        rules: &[Difference],
        previous: &Trusted,
    ) -> Result<Vec<TextChange>, RequestError> {
        let Trusted { config, root, .. } = previous;
        let Some(first) = root.environments().next().filter(|_| !rules.is_empty()) else {
            return Ok(Vec::new());
        };
        let target = RULES_TARGET.parse().unwrap_or_else(|_| first.clone());
        let change =
            TextChange::new(self, (first.clone(), target), SourceScope::Rules, rules, config)?;
        let only_trust = change
            .files
            .first()
            .filter(|file| rules.len() == 1 && file.path == format!("{}trust.json", self.prefix()));
        let texts =
            only_trust.and_then(|file| Some([file.before.as_deref()?, file.after.as_deref()?]));
        // A file that only becomes a rule is an ordinary one to the verifier, which asks for its owners.
        let for_verifier = previous.for_verifier(self.prefix());
        let mut owners = Vec::new();
        for file in rules.iter().filter(|_| config.sign_sources) {
            if let Need::Quorums(environments) = for_verifier.need(&file.path) {
                owners.extend(environments);
            }
        }
        let (mut found, mut seen) = (Vec::new(), Vec::new());
        for environment in rules::environments_concerned(root, texts) {
            let quorum = root
                .requirement(&environment, Class::DataLoss)
                .map(|one| (one.demands, one.requester_may_approve));
            if !seen.contains(&quorum) || owners.contains(&environment) {
                seen.push(quorum);
                found.push(TextChange { environment, ..change.clone() });
            }
        }
        Ok(found)
    }
}
