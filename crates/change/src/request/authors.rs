//! Finds the enrolled people who made the edits of a request: those whom the forge named as their
//! pushers, and those whom the commits name, which is only a claim.

use std::collections::{BTreeSet, HashSet};

use countersign_core::document::ids::Label;
use countersign_core::trust::principal::PLANNER;
use countersign_core::trust::quorum::Editors;
use countersign_manifest::document::effect::TargetIdentity;
use countersign_plan::in_change::target_of_change;
use countersign_project::config::Config;
use countersign_project::git::{AuthoredCommit, GitError, ObjectId, Repository};
use countersign_project::trusted::Trusted;
use countersign_verify::change::Change;
use serde::Deserialize;

use super::pushes::{Graph, Head, PushRecord, PushRecords, RequestId, read_record};
use super::{ChangeSet, TargetName, deployers, owners};

/// Who edited which paths, in some commits.
#[derive(Clone, Debug, Default)]
pub struct Authors {
    contributions: Vec<Contribution>,
}

#[derive(Clone, Debug)]
struct Contribution {
    /// More than one if it is not known which of them it was.
    people: BTreeSet<Label>,
    evidence: Evidence,
    paths: Vec<String>,
}

#[derive(Clone, Copy, Debug)]
enum Evidence {
    /// A commit names them, or an unknown login may be theirs.
    Claim,
    /// The forge names them as the pusher.
    Forge,
    /// No job has seen who pushed it.
    Unclaimed,
}

/// The people who edited a path that `matters`, or may have.
pub fn editors(authors: &Authors, matters: impl Fn(&str) -> bool) -> Editors {
    let relevant = authors
        .contributions
        .iter()
        .filter(|contribution| contribution.paths.iter().any(|path| matters(path)));
    let mut editors = Editors::default();
    for Contribution { people, evidence, .. } in relevant {
        editors.named.extend(people.iter().cloned());
        match evidence {
            Evidence::Claim => {}
            Evidence::Forge => editors.pushers.extend(people.iter().cloned()),
            Evidence::Unclaimed => editors.has_unclaimed_edit = true,
        }
    }
    editors
}

/// Adds to the `editors` of a merge whoever has opened one of its `requests`, or pushed an edit to one.
/// The commits of a squash may lead to none of them. `None` if there is neither an editor nor a record,
/// so that anybody may be the author.
///
/// # Errors
/// [`GitError`].
pub fn with_recorded_editors(
    mut editors: Editors,
    requests: &[RequestId],
    repository: &Repository,
    trusted: &Trusted,
) -> Result<Option<Editors>, GitError> {
    let keys = trusted.root.keys_of_role(PLANNER);
    let mut is_known = !editors.named.is_empty();
    for request in requests {
        let Some(record) = read_record(repository, request, &keys, trusted)? else { continue };
        is_known = true;
        for login in record.pushers().into_iter().chain(record.opener.as_deref()) {
            editors.named.extend(people_behind(login, trusted));
            editors.pushers.extend(trusted.person_for_login(login));
        }
    }
    Ok(is_known.then_some(editors))
}

impl Authors {
    /// The authors of an open request.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn of_request(
        repository: &Repository,
        base: &ObjectId,
        head: &ObjectId,
        trusted: &Trusted,
    ) -> Result<Self, GitError> {
        let commits = repository.authored_commits(base, head)?;
        Ok(Self::of_commits(&commits, Some(base), &PushRecords::load(repository)?, trusted))
    }

    /// The authors of what the protected branch, or a merge queue, has gained between two commits.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn of_merge(
        repository: &Repository,
        base: &ObjectId,
        head: &ObjectId,
        trusted: &Trusted,
    ) -> Result<Self, GitError> {
        let mut commits = repository.authored_commits(base, head)?;
        // A forge that squashes or rebases names whoever pressed the button as the committer.
        let mut first_parent = Some(head.clone());
        for authored in &mut commits {
            if first_parent.as_ref() == Some(&authored.commit.id) {
                first_parent = authored.commit.parents.first().cloned();
                authored.is_amended = false;
            }
        }
        Ok(Self::of_commits(&commits, Some(base), &PushRecords::load(repository)?, trusted))
    }

    /// Only those whom commits name as the authors of ordinary edits. This answer never changes, so it
    /// suits rules that were accepted long ago and that every later merge depends on.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn named_in_history(
        repository: &Repository,
        base: &ObjectId,
        head: &ObjectId,
        trusted: &Trusted,
    ) -> Result<Self, GitError> {
        let mut authors = Self::default();
        for AuthoredCommit { commit, files, .. } in repository.authored_commits(base, head)? {
            if commit.parents.len() < 2 {
                authors.add(
                    named_person(&commit.name, &commit.address, trusted),
                    Evidence::Claim,
                    files,
                );
            }
        }
        Ok(authors)
    }

    /// The authors of the commits that follow `base`, with the records of the requests among them.
    pub fn of_commits(
        commits: &[AuthoredCommit],
        base: Option<&ObjectId>,
        records: &PushRecords,
        trusted: &Trusted,
    ) -> Self {
        let graph = Graph::new(commits, base);
        let mut authors = Self::default();
        let mut only_rewritten = HashSet::new();
        let trees = commits.iter().map(|authored| &authored.commit.tree);
        let records = records.select(trees, trusted);
        let mut last_heads = Vec::new();
        for record in &records {
            // A later request can arrive at the same tree, as a revert does.
            let Some(last_head) = graph.newest(&record.heads) else { continue };
            only_rewritten.extend(graph.pushed_without_edits(record));
            authors.add_pushers(record, last_head, trusted);
            last_heads.push(last_head.clone());
        }
        // If a request has replaced another one with the same commits, its author answers for them.
        last_heads.sort_by_key(|head| std::cmp::Reverse(head.unclaimed.len()));
        if let Some(head) = graph.newest(&last_heads) {
            let paths = head.unclaimed.iter().cloned().collect();
            authors.add(people(trusted).cloned(), Evidence::Unclaimed, paths);
        }
        for AuthoredCommit { commit, files, is_amended } in commits {
            let mut named = Vec::from_iter(named_person(&commit.name, &commit.address, trusted));
            if *is_amended && !only_rewritten.contains(commit.id.as_str()) {
                named.extend(named_person(&commit.committer, &commit.committer_address, trusted));
            }
            authors.add(named, Evidence::Claim, files.clone());
        }
        authors
    }

    fn add(
        &mut self,
        people: impl IntoIterator<Item = Label>,
        evidence: Evidence,
        paths: Vec<String>,
    ) {
        self.contributions.push(Contribution {
            people: people.into_iter().collect(),
            evidence,
            paths,
        });
    }

    fn add_pushers(&mut self, record: &PushRecord, last_head: &Head, trusted: &Trusted) {
        // What was pushed later is not part of these commits.
        for push in record.pushes.iter().take(last_head.known_pushes) {
            // The check has its own rule, and message, for an opener whom nobody knows.
            let is_known = trusted.person_for_login(&push.pusher).is_some();
            if !is_known && record.is_opener(&push.pusher) {
                continue;
            }
            let evidence = if is_known { Evidence::Forge } else { Evidence::Claim };
            let paths = push.edits.keys().cloned().collect();
            self.add(people_behind(&push.pusher, trusted), evidence, paths);
        }
    }
}

fn people(trusted: &Trusted) -> impl Iterator<Item = &Label> {
    let principals = trusted.root.principals();
    principals.filter(|principal| !principal.is_machine()).map(|person| person.id())
}

/// The person with a login. An unknown login may be that of anybody whose login is not configured.
fn people_behind(login: &str, trusted: &Trusted) -> Vec<Label> {
    let logins = &trusted.config.requests.logins;
    let known = trusted.person_for_login(login);
    let may_be_anybody = is_unknown_person(login, trusted);
    let candidates = people(trusted).filter(|person| {
        known.as_ref() == Some(person) || (may_be_anybody && !logins.contains_key(person))
    });
    candidates.cloned().collect()
}

/// Whether a login is neither a bot's nor that of anybody in trust.json, as far as that is known.
pub fn is_unknown_person(login: &str, trusted: &Trusted) -> bool {
    trusted.person_for_login(login).is_none() && !trusted.config.requests.is_bot(login)
}

/// A commit names a person by their name in trust.json or their login, as a name or before the `@`.
fn named_person(name: &str, address: &str, trusted: &Trusted) -> Option<Label> {
    let (local, domain) = address.split_once('@').unwrap_or_default();
    // The private addresses of GitHub and GitLab begin with the number of the account.
    let numbered = local
        .split_once(['+', '-'])
        .filter(|(number, _)| domain.contains("noreply") && number.parse::<u64>().is_ok());
    [numbered.map_or(local, |(_, login)| login), name].into_iter().find_map(|name| {
        let name = trusted.person_for_login(name).or_else(|| name.to_lowercase().parse().ok())?;
        trusted.root.principal(&name).is_some_and(|one| !one.is_machine()).then_some(name)
    })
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
    target: TargetIdentity,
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
    if Change::is_meant(plan) {
        return target_of_change(&Change::parse(plan).ok()?);
    }
    let Header { proposal } = serde_json::from_slice(plan).ok()?;
    Some((proposal.environment, proposal.target))
}

impl ChangeSet {
    /// Whether it changes any of the paths that a plan is about.
    pub fn touches_plan(&self, plan: &[u8], config: &Config) -> bool {
        let paths = self.paths_of_plan(plan, config);
        self.differences.iter().any(|difference| paths.contains(&difference.path))
    }

    /// The changed paths that a plan is about. A push can have several requests, whose authors may
    /// approve each other's plans.
    pub fn paths_of_plan(&self, plan: &[u8], config: &Config) -> BTreeSet<String> {
        if Change::is_meant(plan) {
            let entries = Change::parse(plan).map(|change| change.content().environments.clone());
            return entries
                .into_iter()
                .flatten()
                .flat_map(|(_, entry)| entry.other_paths)
                .collect();
        }
        let Ok(PlanHeader { proposal, effect }) = serde_json::from_slice(plan) else {
            return BTreeSet::new();
        };
        let name = (proposal.environment, proposal.target);
        let files: BTreeSet<String> = effect.files.into_iter().map(|file| file.path).collect();
        let is_planned = |path: &&String| {
            // The plan of an outer directory lists the files that it shares.
            let targets =
                if files.is_empty() { owners(config, path) } else { deployers(config, path) };
            targets.iter().any(|owner| {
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
        // A plan of text names its files from the root of the repository.
        let unbuilt = files.iter().filter(|_| effect.target.source_scope().is_some()).cloned();
        plain.chain(others.flatten().cloned()).chain(sources).chain(unbuilt).collect()
    }
}
