//! Paths with wildcards or parameters.

use countersign_manifest::kustomization::split;
use globset::{GlobBuilder, GlobMatcher};

use super::failure::{Built, Failure};
use super::value::UNKNOWN;

/// Whether `*` stops at a slash.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Wildcard {
    WithinFolder,
    AcrossFolders,
}

pub(super) fn glob(pattern: &str, wildcard: Wildcard) -> Built<GlobMatcher> {
    let glob =
        GlobBuilder::new(pattern).literal_separator(wildcard == Wildcard::WithinFolder).build();
    Ok(glob
        .map_err(|_| Failure::new(format!("{pattern} is not a valid pattern")))?
        .compile_matcher())
}

/// A path up to the folder that has its first wildcard, parameter or unknown value.
pub(super) fn fixed_part(path: &str) -> &str {
    let variable =
        [path.find(['*', '?', '[', '{', '$', '<']), path.find(UNKNOWN)].into_iter().flatten().min();
    variable.and_then(|at| path.get(..at)).map_or(path, |start| split(start).0)
}
