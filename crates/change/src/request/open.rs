//! Finds pull requests by the refs of the default remote, so that no forge's API or token is needed.

use countersign_project::git::{ObjectId, RefName, Remote, RemoteRefs};

use super::{RequestError, WorkTree};

/// Where forges publish the newest commit of request N: GitHub and Gitea, then GitLab.
const REQUEST_REFS: [&str; 2] = ["refs/pull/*/head", "refs/merge-requests/*/head"];

/// The branch of a pull request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestBranch {
    /// Its name.
    pub branch: RefName,
    /// Its newest commit.
    pub head: ObjectId,
}

/// The branches and requests of the remote, as it advertises them.
#[derive(Debug)]
pub struct RemoteBranches {
    /// The remote.
    pub remote: Remote,
    listed: RemoteRefs,
}

impl RemoteBranches {
    /// Asks the remote.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn list(tree: &WorkTree) -> Result<Self, RequestError> {
        let remote = tree.repository().default_remote()?;
        let patterns = [&["refs/heads/*"][..], &REQUEST_REFS].concat();
        Ok(Self { listed: tree.repository().remote_refs(&remote, &patterns)?, remote })
    }

    /// The protected branch, which is the remote's default one.
    ///
    /// # Errors
    /// [`RequestError::NoDefaultBranch`].
    pub fn protected(&self) -> Result<RequestBranch, RequestError> {
        let names = self.listed.default.iter().map(RefName::short).chain(["main", "master"]);
        names.filter_map(|name| self.branch(name)).next().ok_or(RequestError::NoDefaultBranch)
    }

    /// Every branch.
    pub fn all(&self) -> impl Iterator<Item = RequestBranch> {
        self.listed.refs.keys().filter_map(|name| self.branch(name.strip_prefix("refs/heads/")?))
    }

    /// The branch of a request, which is named by its number or by that branch.
    ///
    /// # Errors
    /// [`RequestError`] if there is not exactly one.
    pub fn find(&self, name: &str) -> Result<RequestBranch, RequestError> {
        let number = name.trim_start_matches(['#', '!']).parse::<u64>().ok();
        let head = number.and_then(|number| {
            let name = |pattern: &&str| pattern.replace('*', &number.to_string());
            REQUEST_REFS.iter().find_map(|pattern| self.listed.refs.get(&name(pattern)))
        });
        let (Some(number), Some(head)) = (number, head) else {
            return self.branch(name).ok_or_else(|| RequestError::NoRequest(name.to_owned()));
        };
        let mut found: Vec<_> = self.all().filter(|one| one.head == *head).collect();
        let count = found.len();
        found.pop().filter(|_| count == 1).ok_or(RequestError::NoBranch { number, count })
    }

    /// The number of the newest request that is at this commit.
    pub fn number_of(&self, head: &ObjectId) -> Option<u64> {
        let names = self.listed.refs.iter().filter(|(_, commit)| *commit == head);
        let number = |name: &str, pattern: &str| {
            let (start, end) = pattern.split_once('*')?;
            name.strip_prefix(start)?.strip_suffix(end)?.parse().ok()
        };
        names.filter_map(|(name, _)| REQUEST_REFS.iter().find_map(|one| number(name, one))).max()
    }

    fn branch(&self, name: &str) -> Option<RequestBranch> {
        let branch = RefName::branch(name).ok()?;
        let head = self.listed.refs.get(branch.as_str())?.clone();
        Some(RequestBranch { branch, head })
    }
}
