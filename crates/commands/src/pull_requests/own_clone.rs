//! The clone that `approve URL` keeps in the state directory. It has the protected branch, the pull request
//! and the records. Nothing of a pull request is checked out.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use countersign_change::request::{NumberedRequest, RequestId, RequestRef, WorkTree, config_at};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_project::files::{self, Mode};
use countersign_project::git::{ObjectId, RefName, Repository};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Untrusted, shell_quote};
use url::Url;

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
        if !text.starts_with("https://") && !text.starts_with("http://") {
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
    session.progress("fetching the pull request");
    let name = format!(
        "{:.16}",
        Digest::of(url.repository.as_str().to_lowercase().as_bytes()).to_string()
    );
    let clone =
        session.ensure_state(Code::Error)?.folder().ensure_folder(&format!("clones/{name}"))?;
    let repository = Repository::create_in(clone.path(), git_environment(GIT_TIMEOUT, session))?;
    let trusted_ref: RefName = TRUSTED_REF.parse()?;
    let remembered = repository.resolve(&trusted_ref)?;
    let fetched = match remembered {
        Some(_) => NumberedRequest::fetch(&repository, url.number)?,
        None => fetch_first(&repository, url)?,
    };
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
    let context = Arc::new(session.with_empty_cache().in_folder(project.path().to_owned()));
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

/// Finds out how this user reaches the repository. HTTPS would read a public repository without a
/// password, and then fail to push, so it comes first only if Git has one.
fn fetch_first(
    repository: &Repository,
    url: &RequestUrl,
) -> Result<NumberedRequest, WorkflowError> {
    let web = format!("{}.git", url.repository);
    if let ("https", Some(host)) = (url.repository.scheme(), url.repository.host_str())
        && !repository.knows_url(&web)?
    {
        repository
            .set_default_remote_url(&format!("ssh://git@{host}{}.git", url.repository.path()))?;
        if let Ok(fetched) = NumberedRequest::fetch(repository, url.number) {
            return Ok(fetched);
        }
    }
    repository.set_default_remote_url(&web)?;
    NumberedRequest::fetch(repository, url.number).map_err(|error| {
        let origin = url.repository.origin().ascii_serialization();
        WorkflowError::from_error(Code::Error, &error)
            .hint("give Git a login for this host, as `gh auth setup-git` does")
            .hint(format!("or name its SSH address: `git config --global url.ssh://git@HOST:PORT/.insteadOf {origin}/`"))
    })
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
