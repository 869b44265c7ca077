//! Finds the enrolled people whom commits name as their authors. That is only a claim.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use serde::Deserialize;

use super::{ChangeSet, TargetName, owners};
use crate::config::Config;
use crate::git::AuthoredCommit;
use countersign_project::trusted::Trusted;

/// The people who edited a path that `matters`. A commit names a person by their name in trust.json
/// or their login, as the author's name or before the `@` of the address.
pub fn editors(
    commits: &[AuthoredCommit],
    matters: impl Fn(&str) -> bool,
    trusted: &Trusted,
) -> BTreeSet<Label> {
    let person = |commit: &AuthoredCommit| {
        let (local, domain) = commit.address.split_once('@').unwrap_or_default();
        // The private addresses of GitHub and GitLab begin with the number of the account.
        let numbered = local
            .split_once(['+', '-'])
            .filter(|(number, _)| domain.contains("noreply") && number.parse::<u64>().is_ok());
        [numbered.map_or(local, |(_, login)| login), &commit.name].into_iter().find_map(|name| {
            let name =
                trusted.person_for_login(name).or_else(|| name.to_lowercase().parse().ok())?;
            trusted.root.principal(&name).is_some_and(|one| !one.is_machine()).then_some(name)
        })
    };
    commits
        .iter()
        .filter(|commit| commit.files.iter().any(|path| matters(path)))
        .filter_map(person)
        .collect()
}

/// The parts of a plan that tell which edits it is about. They are read before it is verified.
#[derive(Deserialize)]
struct PlanHeader {
    proposal: TargetHeader,
    effect: EffectHeader,
}

#[derive(Deserialize)]
struct TargetHeader {
    environment: Label,
    target: Label,
    #[serde(default)]
    sources: Vec<FileHeader>,
}

#[derive(Deserialize)]
struct EffectHeader {
    files: Vec<FileHeader>,
}

#[derive(Deserialize)]
struct FileHeader {
    path: String,
}

/// The target that a plan names, before it is verified; `None` if it cannot be read.
pub fn target_of_plan(plan: &[u8]) -> Option<TargetName> {
    #[derive(Deserialize)]
    struct Header {
        proposal: TargetHeader,
    }
    let Header { proposal } = serde_json::from_slice(plan).ok()?;
    Some((proposal.environment, proposal.target))
}

impl ChangeSet {
    /// The changed paths that a plan is about. A push can have several requests, whose authors may
    /// approve each other's plans.
    pub fn paths_of_plan(&self, plan: &[u8], config: &Config) -> BTreeSet<String> {
        let Ok(PlanHeader { proposal, effect }) = serde_json::from_slice(plan) else {
            return BTreeSet::new();
        };
        let name = (proposal.environment, proposal.target);
        let files: BTreeSet<String> = effect.files.into_iter().map(|file| file.path).collect();
        let is_planned = |path: &&String| {
            owners(config, path).iter().any(|owner| {
                (owner.environment, owner.name) == (&name.0, &name.1)
                    && (files.is_empty() || files.contains(&owner.path))
            })
        };
        let plain = self
            .files
            .iter()
            .map(|file| &file.path)
            .filter(is_planned)
            .map(|path| format!("{}{path}", self.prefix));
        let texts =
            self.all_texts().filter(|text| (&text.environment, &text.target) == (&name.0, &name.1));
        let others =
            texts.map(|text| &text.paths).chain(self.built.get(&name).map(|built| &built.sources));
        let sources = proposal.sources.into_iter().map(|source| source.path);
        plain.chain(others.flatten().cloned()).chain(sources).collect()
    }
}
