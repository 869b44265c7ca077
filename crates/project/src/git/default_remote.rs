//! Finds the remote that a clone belongs to, whatever its name.

use super::run::GitCommand;
use super::{GitError, RefName, Remote, Repository};

const ORIGIN: &str = "origin";

impl Repository {
    /// The repository on the Git host: `origin` if there is such a remote, else the one that
    /// `checkout.defaultRemote` names, else the only one. Failing that it is `origin` too, so that Git
    /// reports what is missing.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn default_remote(&self) -> Result<Remote, GitError> {
        if let Some(remote) = self.default_remote.get() {
            return Ok(remote.clone());
        }
        const CHOSEN: &str = "checkout.defaultremote";
        let listed = self.run(GitCommand::new("git remote", &["remote"]))?.into_text()?;
        let names: Vec<&str> = listed.lines().collect();
        let remote: Remote = match names.as_slice() {
            [] => ORIGIN.parse()?,
            [only] => only.parse()?,
            _ if names.contains(&ORIGIN) => ORIGIN.parse()?,
            _ => {
                self.config_values(&[CHOSEN])?.get(CHOSEN).map_or(ORIGIN, String::as_str).parse()?
            }
        };
        Ok(self.default_remote.get_or_init(|| remote).clone())
    }

    /// The address of the default remote as it is configured, which may have credentials in it.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn default_remote_url(&self) -> Result<Option<String>, GitError> {
        let key = format!("remote.{}.url", self.default_remote()?);
        Ok(self.config_values(&[&key])?.remove(&key))
    }

    /// Gives the default remote an address.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn set_default_remote_url(&self, url: &str) -> Result<(), GitError> {
        let key = format!("remote.{}.url", self.default_remote()?);
        let call = GitCommand::new("git config", &["config", "--local", "--", &key, url]);
        self.run(call)?.into_stdout().map(drop)
    }

    /// Whether the user's Git is set up for an HTTPS address: it has a password, or rewrites the address.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn knows_url(&self, url: &str) -> Result<bool, GitError> {
        let rewritten = GitCommand::new("git ls-remote", &["ls-remote", "--get-url", "--", url]);
        if self.run(rewritten)?.into_text()?.trim_end() != url {
            return Ok(true);
        }
        Ok(self.environment.stored_password(&self.folder, url)?.is_some())
    }

    /// The full name under which this clone keeps a branch of the default remote, or its `HEAD`.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn tracking_ref(&self, branch: &str) -> Result<String, GitError> {
        Ok(format!("refs/remotes/{}/{branch}", self.default_remote()?))
    }

    /// The default branch of the default remote, if this clone has noted it.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn default_branch(&self) -> Result<Option<String>, GitError> {
        let head = self.symbolic_ref(&self.tracking_ref("HEAD")?)?;
        let prefix = self.tracking_ref("")?;
        Ok(head.and_then(|head| Some(head.as_str().strip_prefix(&prefix)?.to_owned())))
    }

    /// Notes the default branch, as `git remote set-head` does, unless this clone has one already or
    /// lacks that branch. The checkouts of CI services have none.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn note_default_branch(&self, branch: &str) -> Result<(), GitError> {
        let target: RefName = self.tracking_ref(branch)?.parse()?;
        if self.default_branch()?.is_some() || self.resolve(&target)?.is_none() {
            return Ok(());
        }
        let arguments = ["symbolic-ref", &self.tracking_ref("HEAD")?, target.as_str()];
        self.run(GitCommand::new("git symbolic-ref", &arguments))?.into_stdout().map(drop)
    }
}
