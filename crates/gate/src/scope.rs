//! Step 2: checks that the trust root is current, the target is declared, and everything in the
//! plan is within the target's scope.

use countersign_core::document::ids::ResourceId;
use countersign_core::instant::Instant;
use countersign_core::trust::root::TrustRoot;
use countersign_ledger::Ledger;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::PreviewState;
use countersign_manifest::object;
use countersign_plan::Plan;
use countersign_plan::unblock::{Obstacle, TRUNCATED};
use countersign_project::config::describe_planned;
use countersign_project::trusted::Trusted;

use crate::refusal::Refusal;

/// Checks a loaded trust root for expiry, rollback and forks. This is one part of step 2 and grants
/// no permission.
pub fn check_trust_root(root: &TrustRoot, ledger: Option<&Ledger>, now: Instant) -> Vec<Refusal> {
    let (version, at) = (root.version(), root.expires_at());
    let mut refusals = Vec::new();
    if root.is_expired(now) {
        refusals.push(Refusal::TrustExpired { version, at });
    }
    match ledger.map(Ledger::latest_trust) {
        None | Some(Ok(None)) => {}
        Some(Ok(Some((seen, _)))) if seen > version => {
            refusals.push(Refusal::TrustRolledBack { version, seen });
        }
        Some(Ok(Some((seen, digest)))) if seen == version && digest != root.digest() => {
            refusals.push(Refusal::TrustForked { version });
        }
        Some(Ok(Some(_))) => {}
        Some(Err(error)) => refusals.push(Refusal::Ledger(Box::new(error))),
    }
    refusals
}

/// Checks that the plan is complete, for a declared target of this project, and within its scope.
pub(super) fn check_target(plan: &Plan, trusted: &Trusted, refusals: &mut Vec<Refusal>) {
    let proposal = &plan.document().proposal;
    let effect = &plan.document().effect;
    if proposal.project != trusted.config.name {
        let (found, wanted) = (proposal.project.clone(), trusted.config.name.clone());
        refusals.push(Refusal::Project { found, wanted });
    }
    match trusted.config.target(&proposal.environment, &proposal.target) {
        // Neither belongs to a target.
        _ if effect.target.is_rules() || effect.target.is_edits() => {}
        // A plan of source text writes nothing.
        Ok(_) if effect.target.source_scope().is_some() => {}
        Err(error) => refusals.push(Refusal::Target(Box::new(error))),
        Ok(target) => {
            if !target.matches_identity(&trusted.config.name, &effect.target) {
                refusals.push(Refusal::TargetDiffers {
                    target: proposal.target.clone(),
                    live: target.describe(&trusted.config.name),
                    planned: describe_planned(&effect.target),
                });
            }
            let ids = effect.changes.iter().map(|change| &change.id);
            let folder = target.as_directory();
            let outside = |id: &&ResourceId| {
                let is_no_object = edited_file::is_plain(id) || id.group == "countersign.invalid";
                !(target.covers(id) || folder.is_some() && is_no_object)
            };
            let objects: Vec<ResourceId> = ids.filter(outside).cloned().collect();
            if !objects.is_empty() {
                let target = proposal.target.clone();
                refusals.push(Refusal::OutOfScope { target, objects });
            }
            let files = effect.files().iter().map(|file| file.path.clone());
            let edited = proposal.edit().is_some();
            let outside = |path: &String| match folder {
                // The tool that deploys the folder may read more files than plans do.
                Some(folder) if edited => !folder.owns(path),
                Some(folder) => !folder.includes(path, false),
                None => true,
            };
            let files: Vec<String> = files.filter(outside).collect();
            if !files.is_empty() {
                let target = proposal.target.clone();
                refusals.push(Refusal::FilesOutOfScope { target, files });
            }
        }
    }
    if !effect.complete {
        let mut why: Vec<String> = Vec::new();
        for change in &effect.changes {
            let state = change.preview.state;
            if matches!(state, PreviewState::Blocked | PreviewState::Unpreviewable) {
                why.push(format!("{}: {}", object::display_id(&change.id), change.preview.because));
            }
        }
        why.extend(effect.impact.unresolved.iter().map(|read| format!("unresolved: {read}")));
        if effect.impact.truncated {
            why.push(TRUNCATED.to_owned());
        }
        refusals.push(Refusal::Blocked(why, Obstacle::all_of(effect)));
    }
}
