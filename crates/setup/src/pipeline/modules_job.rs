//! Tells people how to start the job `modules` for a pull request.

use countersign_change::request::{WorkTree, protected_name};
use countersign_project::git::ObjectId;
use countersign_review::shell_quote;

use super::{Forge, find_committed};
use crate::host::encode;

/// The one step that starts it for the commit `head` of `branch`, as the end of a sentence. `url` is
/// that of the pull request. `None` if `ci setup` has not written the pipeline of `base`.
pub fn how_to_start_modules_job(
    tree: &WorkTree,
    base: &ObjectId,
    url: &str,
    branch: &str,
    head: &str,
) -> Option<String> {
    let forge = find_committed(tree.repository(), base)?;
    let before = if forge == Forge::Gitlab { "/-/merge_requests/" } else { "/pull" };
    let (address, _) = url.rsplit_once(before)?;
    Some(match forge {
        Forge::Github => format!(
            "run `gh workflow run countersign-modules.yml -R {} -f branch={} -f commit={head}`",
            shell_quote(address),
            shell_quote(branch),
        ),
        Forge::Gitlab => format!(
            "start `{address}/-/pipelines/new?ref={}&var[BRANCH]={}&var[COMMIT]={head}`",
            encode(&protected_name(tree).ok()?),
            encode(branch),
        ),
        Forge::Gitea => format!(
            "start `{address}-applier/actions?workflow=modules.yml` with the branch `{branch}` and the commit `{head}`"
        ),
    })
}
