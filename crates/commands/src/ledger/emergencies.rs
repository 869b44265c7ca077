//! Finds the emergencies that the usual quorum has not signed yet. The ledger names them, so deleting
//! a plan's folder hides none.

use std::sync::Arc;

use countersign_core::document::ids::Label;
use countersign_core::trust::root::TrustRoot;
use countersign_gate::emergency;
use countersign_ledger::{Ledger, StoredPlan};
use countersign_manifest::document::basis::Emergency;
use countersign_project::attestations::Attestations;
use countersign_project::files;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;

use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::rules::past::Past;

/// One line for each emergency that waits for its review. It looks only at the ledgers of
/// environments that allow emergencies or once did; the audit has all others.
///
/// # Errors
/// One of those ledgers cannot be read.
pub fn unreviewed(
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vec<String>, WorkflowError> {
    let (past, mut open) = (Past::new(trusted, session), Vec::new());
    for ledger in ledgers(trusted, &past, session)? {
        open.extend(ledger.emergencies()?);
    }
    if open.is_empty() {
        return Ok(Vec::new());
    }
    let is_reviewed = |(stored, emergency): &(StoredPlan, Emergency), signed: &Attestations| {
        let under = |root: &TrustRoot| {
            let reviews = emergency::reviews(
                emergency,
                stored.plan,
                &stored.target.environment,
                signed,
                root,
            );
            let status =
                emergency::count_reviews(emergency, &stored.target.environment, &reviews, root);
            status.is_ok_and(|status| status.is_met())
        };
        // Reviewers may have left since, and the quorum may have changed.
        past.roots_since(emergency.trust_version.parse().unwrap_or(u64::MAX)).any(under)
    };
    let project = files::open_folder(&session.project()?).ok();
    let place = |stored: &StoredPlan| format!("plans/{}", stored.name);
    let in_work_tree = |stored: &StoredPlan| {
        let folder = project.as_ref()?.folder(&place(stored)).ok()?;
        Attestations::read_with_change(&folder, stored.plan, &trusted.root).ok()
    };
    open.retain(|one| !is_reviewed(one, &in_work_tree(&one.0).unwrap_or_default()));
    if !open.is_empty() {
        let history = past.attestations();
        open.retain(|one| {
            !history.get(one.0.name.as_str()).is_some_and(|signed| is_reviewed(one, signed))
        });
    }
    let line = |(stored, emergency): &(StoredPlan, Emergency)| {
        let Emergency { signer, signed_at, review_by, reason, .. } = emergency;
        let (place, signed) = (place(stored), in_work_tree(stored));
        let due = if *review_by < session.now() { "is OVERDUE since" } else { "is due by" };
        let next = match (past.request_of(stored.name.as_str()), &signed) {
            (Some(number), _) => format!("`countersign approve --pr {number}`"),
            // A job unpacks the records of a ref into its work tree, and a reviewer's clone lacks them.
            (None, Some(_)) if !trusted.config.keeps_records_in_refs() => {
                format!("`countersign approve {place}`, and merge that")
            }
            (None, _) => format!(
                "`countersign approve --pr BRANCH` if it had a pull request; or else `countersign ledger restore {}`, then `countersign approve {place}`, and merge that",
                stored.plan
            ),
        };
        let reviews = emergency::reviews(
            emergency,
            stored.plan,
            &stored.target.environment,
            &signed.unwrap_or_default(),
            &trusted.root,
        );
        let status = emergency::count_reviews(
            emergency,
            &stored.target.environment,
            &reviews,
            &trusted.root,
        );
        let missing = status.iter().flat_map(|status| &status.missing).map(|one| {
            let could: Vec<&str> = one.could.iter().map(Label::as_str).collect();
            format!("{} × {} ({})", one.count, one.role, could.join(", "))
        });
        format!(
            "EMERGENCY: {signer} alone approved {place} for {} at {signed_at}: {}. Its review {due} {review_by}, from {}: {next}.",
            stored.target,
            Untrusted::value(reason),
            missing.collect::<Vec<_>>().join(" and "),
        )
    };
    Ok(open.iter().map(line).collect())
}

fn ledgers(
    trusted: &Trusted,
    past: &Past,
    session: &mut Session<'_>,
) -> Result<Vec<Arc<Ledger>>, WorkflowError> {
    let (mut seen, mut found) = (Vec::new(), Vec::new());
    for (name, environment) in &trusted.config.environments {
        if !past.roots_since(0).any(|root| root.emergency_rule(name).is_some()) {
            continue;
        }
        for target in environment.targets.keys() {
            let selection = LedgerSelection::of(name, target);
            let configured = selection.configured(&trusted.config);
            if !seen.contains(&configured) {
                seen.push(configured);
                found.extend(selection.open_if_available(trusted, session)?);
            }
        }
    }
    Ok(found)
}
