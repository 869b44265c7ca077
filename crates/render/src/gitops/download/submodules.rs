//! Puts the files of submodules into the tree of this repository.

use std::sync::Arc;

use countersign_project::config::DownloadConsent;
use countersign_project::git::ObjectId;

use super::{Revision, address};
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::tree::{Tree, unread_submodule};

impl Engine {
    /// Reads each submodule of `tree`, which lists `commit`. One that is not available fails only the
    /// builds that need it.
    pub(in crate::gitops) fn read_submodules(
        &self,
        tree: &mut Tree,
        commit: &ObjectId,
    ) -> Built<()> {
        let submodules = tree.unread_submodules();
        if submodules.is_empty() {
            return Ok(());
        }
        let urls =
            self.setup.repository.submodule_urls(commit).map_err(|error| self.abort(error))?;
        for (path, commit) in submodules {
            let files = match urls.get(&path) {
                Some(url) => self.read_submodule(&path, &self.absolute_url(url), &commit),
                None => Err(unread_submodule(&path).because(".gitmodules has no URL for it")),
            };
            tree.fill_submodule(&path, files);
        }
        Ok(())
    }

    fn read_submodule(&self, path: &str, url: &str, commit: &ObjectId) -> Built<Arc<Tree>> {
        let (settings, repository) = (&self.setup.settings, &self.setup.repository);
        // Every machine must come to the same plan, also one that has not checked the submodule out. So
        // a project reads only those that it may download.
        if settings.consent == DownloadConsent::Listed
            && address::permitted(settings, url).is_none()
        {
            return Err(unread_submodule(path).because(address::how_to_allow(url)));
        }
        if let Some(clone) = repository.checked_out_submodule(path, commit) {
            let tree = Tree::of_commit(&clone, commit, false, None, self.setup.max_bytes);
            return tree.map(Arc::new).map_err(|error| self.abort(error));
        }
        // The commit is in the tree of this repository, so a plan need not record the download.
        let downloaded =
            self.download_commit(url, Revision::Name(commit.as_str()), &mut Inputs::default());
        downloaded.map_err(|failure| Failure {
            reason: format!("{path} is a submodule, and {}", failure.reason),
            ..failure
        })
    }

    /// Resolves a URL such as `../base.git`, which starts at the address of this repository.
    fn absolute_url(&self, url: &str) -> String {
        if !url.starts_with("../") && !url.starts_with("./") {
            return url.to_owned();
        }
        let listed = self.setup.settings.repositories.first().cloned();
        match listed.or_else(|| self.setup.repository.default_remote_url().ok()?) {
            Some(own) => join_url(&own, url),
            None => url.to_owned(),
        }
    }
}

fn join_url(own: &str, relative: &str) -> String {
    let mut url = format!("{}/", own.trim_end_matches('/'));
    let mut rest = relative.trim_start_matches("./");
    while let Some(after) = rest.strip_prefix("../") {
        // In `git@host:team/shop`, the path begins after the colon.
        let above = url.trim_end_matches('/').rfind(['/', ':']);
        url.truncate(above.map_or(0, |separator| separator + 1));
        rest = after;
    }
    url + rest
}

#[cfg(test)]
mod tests {
    use super::join_url;

    #[test]
    fn a_relative_url_starts_at_the_repository() {
        for (own, relative, joined) in [
            (
                "https://example.com/team/shop.git",
                "../base.git",
                "https://example.com/team/base.git",
            ),
            ("https://example.com/team/shop/", "./base", "https://example.com/team/shop/base"),
            ("git@example.com:team/shop", "../../other/base", "git@example.com:other/base"),
        ] {
            assert_eq!(join_url(own, relative), joined);
        }
    }
}
