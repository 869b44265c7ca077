//! Finds pull requests by the refs of the default remote, so that no forge's API or token is needed.

use countersign_project::git::{ObjectId, RefName, Remote, RemoteRefs, Repository};

use super::{RequestError, RequestId, RequestRef, WorkTree, refspecs_beside};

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

/// The commits that are needed to read one pull request.
#[derive(Clone, Debug)]
pub struct NumberedRequest {
    /// The newest commit of the protected branch.
    pub tip: ObjectId,
    /// That of the pull request; `None` if the Git host has no ref for this number.
    pub head: Option<ObjectId>,
}

impl NumberedRequest {
    /// Fetches them and all records in one connection, because each may take a touch of a security key.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn fetch(repository: &Repository, number: u64) -> Result<Self, RequestError> {
        const FETCHED: &str = "refs/countersign-fetched";
        let tip = format!("{FETCHED}/tip");
        let mut refspecs = refspecs_beside(repository)?;
        refspecs.push(format!("+HEAD:{tip}"));
        refspecs.push(RequestId::from(number).refspec_of_pushes());
        let mut heads = Vec::new();
        for (host, pattern) in REQUEST_REFS.iter().enumerate() {
            let local = format!("{FETCHED}/{host}/head");
            refspecs.push(format!("+{}*:{local}*", pattern.replace('*', &number.to_string())));
            heads.push(local);
        }
        repository.mirror_refs(&repository.default_remote()?, &refspecs)?;
        let tip = repository.resolve_revision(&tip)?.ok_or(RequestError::NoDefaultBranch)?;
        Ok(Self { tip, head: repository.resolve_first(&heads)? })
    }
}

/// The number in `12`, `#12` or `!12`.
pub fn request_number(name: &str) -> Option<u64> {
    name.trim_start_matches(['#', '!']).parse().ok()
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
        let number = request_number(name);
        let head = number.and_then(|number| self.head_of(number));
        let (Some(number), Some(head)) = (number, head) else {
            return self.branch(name).ok_or_else(|| RequestError::NoRequest(name.to_owned()));
        };
        let mut found: Vec<_> = self.all().filter(|one| one.head == *head).collect();
        let count = found.len();
        found.pop().filter(|_| count == 1).ok_or(RequestError::NoBranch { number, count })
    }

    /// The newest commit of a pull request.
    pub fn head_of(&self, number: u64) -> Option<&ObjectId> {
        let mut names =
            REQUEST_REFS.iter().map(|pattern| pattern.replace('*', &number.to_string()));
        names.find_map(|name| self.listed.refs.get(&name))
    }

    /// The ref of the pull request that a branch has. The refs must have been fetched.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn ref_of(&self, tree: &WorkTree, branch: &str) -> Result<RequestRef, RequestError> {
        let mut number = self.branch(branch).and_then(|branch| self.number_of(&branch.head));
        // The Git host's ref may lag behind a push.
        if number.is_none() {
            let mut refs = RequestRef::all(tree)?;
            refs.retain(|request| request.summary(tree).is_some_and(|seen| seen.branch == branch));
            number = refs.iter().filter_map(|request| request.id.number()).max();
        }
        let id = RequestId::new(number, Some(branch));
        RequestRef::read(tree, id.ok_or_else(|| RequestError::NoRequest(branch.to_owned()))?)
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

    /// The branch with this short name.
    pub fn branch(&self, name: &str) -> Option<RequestBranch> {
        let branch = RefName::branch(name).ok()?;
        let head = self.listed.refs.get(branch.as_str())?.clone();
        Some(RequestBranch { branch, head })
    }
}
