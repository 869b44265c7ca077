//! Proposes which commits are one merge. It follows the applier's entries, and searches only where there
//! is none. To trust a report, you need not read this file.
//!
//! The approvals of a rebased pull request come after its edits. So a commit that is not signed waits,
//! until approvals sign it together with later ones.

use std::collections::BTreeSet;

use super::judge::{Judge, Proposal};
use crate::git::GitError;

/// The waiting commits that brought a quorum in vain, each with the groups of those documents.
type InVain = Vec<(String, BTreeSet<String>)>;

/// Has all commits of the line judged.
pub(super) fn find_merges(judge: &mut Judge<'_>) -> Result<(), GitError> {
    let mut in_vain = InVain::new();
    while !judge.has_stopped() {
        let waiting = judge.waiting().len();
        if waiting > 0 && (judge.is_full() || judge.recorded_after(waiting).is_some()) {
            propose_each(judge, waiting)?;
        } else if let Some(commits) = judge.recorded_commits() {
            for _ in waiting..commits {
                judge.read_commit()?;
            }
            if !judge.judge(Proposal::Recorded)? {
                propose_each(judge, commits)?;
            }
        } else if let Some(approved) = judge.read_commit()? {
            search(judge, approved, &mut in_vain)?;
        } else {
            return propose_each(judge, waiting);
        }
    }
    Ok(())
}

/// Proposes each of the first waiting commits as a merge of its own.
fn propose_each(judge: &mut Judge<'_>, commits: usize) -> Result<(), GitError> {
    (0..commits).try_for_each(|_| judge.judge(Proposal::First).map(drop))
}

/// Looks for a merge that ends with the newest commit, which has given a quorum to the `approved` groups.
fn search(
    judge: &mut Judge<'_>,
    approved: BTreeSet<String>,
    in_vain: &mut InVain,
) -> Result<(), GitError> {
    let Some((last, before)) = judge.waiting().split_last() else { return Ok(()) };
    let brings_quorum = !approved.is_empty();
    if let Some(parent) = before.last()
        && brings_quorum
        && judge.is_whole_merge(parent, last)?
    {
        return propose_committed_after(judge, before.len());
    }
    // Usually the pull request begins right after the last merge.
    if (before.is_empty() || judge.has_quorum()) && judge.judge(Proposal::Committed)? {
        return Ok(());
    }
    if let Some((unsigned, _)) = judge.shortest_unrecorded()? {
        propose_each(judge, unsigned)?;
        return judge.judge(Proposal::Unrecorded).map(drop);
    }
    if !brings_quorum || propose_earlier_bases(judge)? {
        return Ok(());
    }

    // Commits that are not signed may have come before a rebased pull request. The search ends at the
    // approvals of another one. Otherwise a history in which no diff fits would take hours.
    let other = in_vain.iter().rfind(|(_, groups)| groups.is_disjoint(&approved));
    let first = other.and_then(|(id, _)| before.iter().position(|commit| commit.id == *id));
    for (position, base) in before.iter().enumerate().skip(first.unwrap_or_default()) {
        if judge.is_whole_merge(base, last)? {
            return propose_committed_after(judge, position + 1);
        }
    }
    in_vain.push((last.id.clone(), approved));
    Ok(())
}

/// Proposes the first waiting commits one by one, and the rest as one merge.
fn propose_committed_after(judge: &mut Judge<'_>, unsigned: usize) -> Result<(), GitError> {
    propose_each(judge, unsigned)?;
    while judge.waiting().len() > 1 && judge.is_first_routine()? && judge.judge(Proposal::First)? {}
    if !judge.judge(Proposal::Committed)? {
        propose_earlier_bases(judge)?;
    }
    Ok(())
}

fn propose_earlier_bases(judge: &mut Judge<'_>) -> Result<bool, GitError> {
    for base in judge.earlier_bases() {
        if judge.judge(Proposal::CommittedSince(base))? {
            return Ok(true);
        }
    }
    Ok(false)
}
