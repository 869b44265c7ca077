//! Infers the target when none is given, from the folder that contains the objects.

use std::path::Path;

use countersign_change::proposal::{self, Defaults, Source};
use countersign_core::document::ids::Label;
use countersign_directory::preview as directory;
use countersign_manifest::document::operation::ResourceRef;
use countersign_project::config::DirectoryTarget;
use countersign_project::trusted::Trusted;

use super::PlanRequest;
use crate::targets::reader::selected;

/// A target with the name of its environment.
type NamedDirectory<'t> = (&'t Label, &'t Label, &'t DirectoryTarget);

/// Infers the environment and target from the configuration and the input's objects.
pub(crate) fn infer(
    args: &PlanRequest,
    sources: &[Source],
    defaults: &Defaults,
    trusted: &Trusted,
    project: &Path,
) -> Option<(Label, Label)> {
    let all = selected(&trusted.config, args.env.as_ref(), args.target.as_ref());
    if let [(environment, target, _)] = all.as_slice() {
        return Some(((*environment).clone(), (*target).clone()));
    }
    let ((environment, target, _), limits) = (all.first()?, trusted.config.limits);
    // Any target will do for finding out what the input refers to.
    let only_target = Some(((*environment).clone(), (*target).clone()));
    let read = || {
        proposal::read_with_fallback_name(
            sources,
            &Defaults { only_target: only_target.clone(), ..defaults.clone() },
            &limits,
            Some(*target),
        )
        .ok()
    };
    let has_proposal =
        sources.iter().any(|one| one.bytes.windows(12).any(|word| word == b"countersign/"));
    if let Some(read) = has_proposal.then(read).flatten().filter(|read| read.names_target) {
        let mut named = all.iter().filter(|(_, target, _)| **target == read.proposal.target);
        return named
            .next()
            .filter(|_| named.next().is_none())
            .map(|(environment, target, _)| ((*environment).clone(), (*target).clone()));
    }
    let folders: Vec<NamedDirectory<'_>> = all
        .iter()
        .copied()
        .map(|(environment, target, kind)| Some((environment, target, kind.as_directory()?)))
        .collect::<Option<_>>()?;
    let read = read()?;
    let objects: Vec<ResourceRef> =
        read.proposal.operations.iter().filter_map(|one| one.action.resource()).collect();
    let holds = |(_, _, folder): &&NamedDirectory<'_>| {
        directory::contains_any(project, folder, &limits, &objects).unwrap_or_default()
    };
    let holding: Vec<_> = folders.iter().filter(holds).collect();
    let around = |(_, _, folder): &&NamedDirectory<'_>| {
        folders.iter().all(|(_, _, other)| other.path.relative_to(&folder.path).is_some())
    };
    let (environment, target, _) = match holding.as_slice() {
        [one] => one,
        _ => folders.iter().find(around)?,
    };
    Some(((*environment).clone(), (*target).clone()))
}
