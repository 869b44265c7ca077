//! The clone that `approve URL` keeps in the state directory. It has the protected branch, the pull request
//! and the records. Nothing of a pull request is checked out.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use countersign_change::request::{
    NumberedRequest, RequestError, RequestId, RequestRef, WorkTree, config_at,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::error_chain;
use countersign_project::files::{self, Mode};
use countersign_project::git::{GitEnvironment, GitError, ObjectId, RefName, Repository};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Untrusted, shell_quote};
use url::Url;

use super::web_address::web_address;
use crate::ledger::open::git_environment;
use crate::rules::rule_history;
use crate::session::checkout;
use crate::{Context, Session};

/// The first fetch brings the whole history of the protected branch.
const GIT_TIMEOUT: Duration = Duration::from_secs(600);
/// The last commit whose trust.json was accepted.
const TRUSTED_REF: &str = "refs/countersign-trusted/last";
const CONFIG_FILE: &str = "countersign.toml";

/// The web address of a pull request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestUrl {
    /// The web address of its repository.
    pub repository: Url,
    /// Its number.
    pub number: u64,
}

impl RequestUrl {
    /// `None` if the text is no web address at all.
    ///
    /// # Errors
    /// It is the address of something else.
    pub fn parse(text: &str) -> Result<Option<Self>, WorkflowError> {
        if !is_web(text) {
            return Ok(None);
        }
        Self::split(text).map(Some).ok_or_else(|| {
            WorkflowError::new(Code::Usage, "that is not the address of a pull request")
                .hint("copy it from the browser; it ends like /pull/12, /pulls/12 or /-/merge_requests/12")
        })
    }

    fn split(text: &str) -> Option<Self> {
        let url = Url::parse(text).ok()?;
        // GitLab, GitHub and Gitea. The name of a tab may follow the number.
        ["/-/merge_requests/", "/pull/", "/pulls/"].into_iter().find_map(|marker| {
            let (path, rest) = url.path().rsplit_once(marker)?;
            let number = rest.split('/').next()?.parse().ok()?;
            let repository =
                format!("{}{path}", url.origin().ascii_serialization()).parse().ok()?;
            Some(Self { repository, number })
        })
    }
}

/// Fetches a pull request into the clone of its repository. Returns a context in its project.
///
/// # Errors
/// It cannot be fetched, or the approvers have changed without the approval of the remembered ones.
pub fn open(url: &RequestUrl, session: &mut Session<'_>) -> Result<Arc<Context>, WorkflowError> {
    // The line would be printed in the middle of a prompt of Git or SSH.
    if !session.can_prompt() {
        session.progress("fetching the pull request");
    }
    let name = format!(
        "{:.16}",
        Digest::of(url.repository.as_str().to_lowercase().as_bytes()).to_string()
    );
    let clone =
        session.ensure_state(Code::Error)?.folder().ensure_folder(&format!("clones/{name}"))?;
    let users_clone = clone_of_user(url, session);
    let mut context = session.with_empty_cache();
    if let Some(users_clone) = &users_clone {
        context.environment = users_clone.variables_for_other_clone()?;
    }
    let environment = context.environment.clone();
    let git = GitEnvironment { environment, ..git_environment(GIT_TIMEOUT, session) };
    let mut repository = Repository::create_in(clone.path(), git)?;
    let trusted_ref: RefName = TRUSTED_REF.parse()?;
    let remembered = repository.resolve(&trusted_ref)?;
    let addresses = addresses_to_try(&repository, url, users_clone.as_ref())?;
    let mut fetched = fetch_from_any(&repository, &addresses, url.number);
    // Only a fetch shows whether the repository uses SHA-1 or SHA-256.
    if remembered.is_none()
        && let Err(failures) = &fetched
        && failures.iter().any(|error| is_git_error(error, GitError::is_other_object_format))
    {
        clone.remove_folder(".git")?;
        repository = repository.recreate_in_other_format()?;
        fetched = fetch_from_any(&repository, &addresses, url.number);
    }
    let fetched = fetched.map_err(|failures| unreachable_error(url, &failures))?;
    let tip = fetched.tip.clone();
    for name in
        repository.head_branch()?.into_iter().chain([repository.tracking_ref("HEAD")?.parse()?])
    {
        repository.set_ref(&name, &tip)?;
    }

    let tree = find_project(&repository, clone.path(), &tip, url.number)?;
    let project = files::open_folder(&tree.top().join(tree.prefix()))?;
    let rules = checkout::extract_rules(&tree, &tip, session)?;
    let config = files::read_path(&rules.path().join(CONFIG_FILE), u64::MAX)?;
    project.replace(CONFIG_FILE, &config, Mode::Private)?;
    let context = Arc::new(context.in_folder(project.path().to_owned()));
    match &remembered {
        Some(earlier) => {
            ensure_trust_follows(&tree, earlier, &tip, &mut Session::new(&context, session.user()))?
        }
        None => {
            let root = Trusted::load(rules.path())?.root;
            let people = root.principals().filter(|principal| !principal.is_machine());
            let people = Vec::from_iter(people.map(|person| person.id().as_str())).join(", ");
            session.warn(&format!(
                "First use of {}. Its trust.json is remembered: {people} (sha256 {}).",
                Untrusted::value(url.repository.as_str()),
                root.digest()
            ));
        }
    }
    repository.set_ref(&trusted_ref, &tip)?;
    context.with_cache(|known| known.fetched_request = Some(fetched));
    Ok(context)
}

/// The clone that the user is in, if it is one of the same repository.
fn clone_of_user(url: &RequestUrl, session: &Session<'_>) -> Option<Repository> {
    let environment = git_environment(checkout::LOCAL_TIMEOUT, session);
    let clone = Repository::open(&session.directory, environment).ok()?;
    let remote = clone.default_remote_url().ok()??;
    (web_address(&remote, &clone)? == url.repository.as_str()).then_some(clone)
}

/// A way to reach the repository.
enum Address {
    /// The web address, or the remote of the user's clone with its alias and port.
    Ordinary(String),
    /// Made from the link, which anybody can write.
    SshOfLink(String),
}

/// The ways in which this user may reach the repository, the likeliest first. They are chosen anew on
/// each run, because networks and logins change.
fn addresses_to_try(
    repository: &Repository,
    url: &RequestUrl,
    users_clone: Option<&Repository>,
) -> Result<Vec<Address>, GitError> {
    let of_user = users_clone.map(|clone| ssh_address_of(clone, url)).transpose()?.flatten();
    let host = url.repository.host_str().unwrap_or_default();
    let of_link = usual_ssh_address(&url.repository)
        .filter(|ssh| of_user.as_ref() != Some(ssh) && !repository.ssh_insists_on_new_hosts(host));
    let mut addresses = Vec::from_iter(of_user.map(Address::Ordinary));
    let web = format!("{}.git", url.repository);
    // HTTPS would read a public repository without a password, and then fail to push.
    let has_password = repository.knows_url(&web)?;
    if has_password {
        addresses.push(Address::Ordinary(web.clone()));
    }
    addresses.extend(of_link.map(Address::SshOfLink));
    if !has_password {
        addresses.push(Address::Ordinary(web));
    }
    Ok(addresses)
}

/// The address by which the user's clone pushes to this repository, or else fetches, if that uses SSH.
fn ssh_address_of(clone: &Repository, url: &RequestUrl) -> Result<Option<String>, GitError> {
    let key = format!("remote.{}.pushurl", clone.default_remote()?);
    let for_pushes = clone.config_values(&[&key])?.remove(&key).filter(|address| {
        web_address(address, clone).is_some_and(|web| web == url.repository.as_str())
    });
    let mut addresses = for_pushes.into_iter().chain(clone.default_remote_url()?);
    Ok(addresses.find(|address| !is_web(address)))
}

fn usual_ssh_address(repository: &Url) -> Option<String> {
    let host = repository.host_str().filter(|_| repository.scheme() == "https")?;
    // GitHub, "Feature overview for GitHub Enterprise Cloud with data residency".
    let user = host.strip_suffix(".ghe.com").unwrap_or("git");
    Some(format!("ssh://{user}@{host}{}.git", repository.path()))
}

fn is_web(address: &str) -> bool {
    address.starts_with("https://") || address.starts_with("http://")
}

/// Leaves the first address that works as the clone's remote. The error has the failure of each.
fn fetch_from_any(
    repository: &Repository,
    addresses: &[Address],
    number: u64,
) -> Result<NumberedRequest, Vec<RequestError>> {
    let mut failures = Vec::new();
    for address in addresses {
        match fetch_from(repository, address, number) {
            Ok(fetched) => return Ok(fetched),
            Err(error) => failures.push(error),
        }
    }
    Err(failures)
}

fn fetch_from(
    repository: &Repository,
    address: &Address,
    number: u64,
) -> Result<NumberedRequest, RequestError> {
    let (Address::Ordinary(url) | Address::SshOfLink(url)) = address;
    repository.set_default_remote_url(url)?;
    // A host that SSH knows may get the user's token. So a link must not make SSH accept one.
    if matches!(address, Address::SshOfLink(_)) {
        return NumberedRequest::fetch(&repository.with_known_hosts_only()?, number);
    }
    NumberedRequest::fetch(repository, number)
}

fn is_git_error(error: &RequestError, is_of_kind: fn(&GitError) -> bool) -> bool {
    matches!(error, RequestError::Git(error) if is_of_kind(error))
}

fn unreachable_error(url: &RequestUrl, failures: &[RequestError]) -> WorkflowError {
    let origin = url.repository.origin().ascii_serialization();
    let is_refused =
        failures.iter().any(|error| is_git_error(error, GitError::is_ssh_login_refused));
    let about_agent = "without a terminal, a key with a passphrase must be in the agent: `ssh-add`";
    WorkflowError::new(Code::Error, "the pull request cannot be fetched")
        .hint(if is_refused { about_agent } else { "" })
        .because_all(failures.iter().map(|failure| error_chain::to_line(failure)))
        .hint("give Git a login for this host, as `gh auth setup-git` does, or run this in a clone that you can push from")
        .hint(format!("or, if SSH does not know this host or needs another port, name its address: `git config --global url.ssh://git@HOST:PORT/.insteadOf {origin}/`"))
}

/// The repository's project. Of several, it is the one that has planned the pull request.
fn find_project(
    repository: &Repository,
    clone: &Path,
    tip: &ObjectId,
    number: u64,
) -> Result<WorkTree, WorkflowError> {
    let top = WorkTree::discover(clone, repository.environment())?;
    let mut projects = Vec::new();
    for file in repository.tree(tip, None)? {
        if let Some(prefix) = file.path.strip_suffix(CONFIG_FILE)
            && (prefix.is_empty() || prefix.ends_with('/'))
            && !prefix.split('/').any(|name| name.starts_with('.'))
        {
            projects.push(top.clone().in_project(prefix));
        }
    }
    let mut planned = projects.clone();
    planned.retain(|project| {
        let request = RequestRef::read(project, RequestId::from(number));
        request.is_ok_and(|request| request.summary(project).is_some())
    });
    let chosen = match (planned.as_slice(), projects.as_slice()) {
        ([only], _) | (_, [only]) => Some(only),
        ([], _) => projects.iter().find(|project| project.prefix().is_empty()),
        _ => None,
    };
    let project = chosen.ok_or_else(|| {
        let message =
            format!("the default branch has {} files named {CONFIG_FILE}", projects.len());
        WorkflowError::new(Code::Error, message).hint(format!(
            "run the command with `--pr {number}` in the project's directory of a clone"
        ))
    })?;
    files::open_folder(clone)?.ensure_folder(project.prefix().trim_end_matches('/'))?;
    Ok(project.clone())
}

/// Fails unless the people of the `earlier` commit have approved the configuration at `tip`, step by step.
fn ensure_trust_follows(
    tree: &WorkTree,
    earlier: &ObjectId,
    tip: &ObjectId,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let repository = tree.repository();
    let rules = [CONFIG_FILE, "trust.json"].map(|file| format!("{}{file}", tree.prefix()));
    if repository.differences(earlier, tip)?.iter().all(|file| !rules.contains(&file.path)) {
        return Ok(());
    }
    let causes = if !repository.is_ancestor(earlier, tip)? {
        vec![format!("the default branch does not have commit {earlier} any more")]
    } else if !config_at(tree, earlier)?.is_some_and(|config| config.approve_rule_changes) {
        vec![format!("commit {earlier} does not have this project with `approve-rule-changes`")]
    } else {
        match rule_history::ensure_approved_since(tree, tip, Some(earlier), session) {
            Err(refusal) if refusal.code() == Code::ApprovalRequired => refusal.causes().to_vec(),
            result => return result,
        }
    };
    let message = "the project's configuration has changed, and nothing shows that the remembered approvers agreed";
    let clone = shell_quote(&tree.top().display().to_string());
    Err(WorkflowError::new(Code::TrustInvalid, message).because_all(causes).hint(format!(
        "ask your team; if the change is right, forget the remembered one: `rm -rf {clone}`"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_user_of_ssh_is_git_except_on_ghe_com() {
        for (web, ssh) in [
            ("https://git.example/a/b", Some("ssh://git@git.example/a/b.git")),
            ("https://corp.ghe.com/a/b", Some("ssh://corp@corp.ghe.com/a/b.git")),
            ("http://git.example/a/b", None),
        ] {
            assert_eq!(usual_ssh_address(&web.parse().unwrap()).as_deref(), ssh);
        }
    }

    #[test]
    fn an_address_names_its_repository_and_number() {
        for (text, repository) in [
            ("https://git.example/team/shop/pull/12", "https://git.example/team/shop"),
            (
                "https://me:pw@git.example/team/pull/pull/12/files?w=1#top",
                "https://git.example/team/pull",
            ),
            (
                "https://git.example/a/pull/7/-/merge_requests/12/diffs",
                "https://git.example/a/pull/7",
            ),
            (
                "http://git.example:3000/git/team/shop/pulls/12/",
                "http://git.example:3000/git/team/shop",
            ),
        ] {
            let url = RequestUrl::parse(text).unwrap().unwrap();
            assert_eq!((url.repository.as_str(), url.number), (repository, 12));
        }
        assert_eq!(RequestUrl::parse("plans/pull/12").unwrap(), None);
        assert!(RequestUrl::parse("https://git.example/team/shop/issues/12").is_err());
    }
}
