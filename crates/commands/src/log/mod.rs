//! Receipts of a ledger, with their chain and their signatures verified.

mod reasons;

use std::collections::BTreeMap;
use std::path::Path;

use countersign_core::document::ids::{Digest, Label};
use countersign_core::trust::envelope::Envelope;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::root::TrustRoot;
use countersign_ledger::{StoredReceipt, TargetKey};
use countersign_manifest::document::receipt::Receipt;
use countersign_project::config::Config;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Style;
use countersign_review::approvals::DecisionReason;
use countersign_review::log::{ChainLink, Entry};

use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::ledger::stored_plans;
use crate::plan_files::folder::{PlanFolder, may_name_change};
use crate::plan_files::restore::{only_plan, open_even_if_recorded, plans_named_by};
use crate::rules::past::Past;
use reasons::Reasons;

/// The receipts in a ledger.
pub struct Log {
    /// Grouped by target, oldest first.
    pub receipts: Vec<LoggedReceipt>,
    past: Past,
    /// The names of the plans that the ledger keeps. No branch need have them.
    stored_names: BTreeMap<Digest, Label>,
    /// The plan that the log is filtered by, if any.
    only: Option<Digest>,
}

/// A receipt in its chain.
pub struct LoggedReceipt {
    /// The target that it belongs to.
    pub target: TargetKey,
    /// The receipt as the ledger has it.
    pub receipt: StoredReceipt,
    /// Whether it follows from the receipt before it.
    pub link: ChainLink,
}

/// Reads the receipts of a plan, or all that a ledger has.
pub fn log(
    plan: Option<&Path>,
    selection: &LedgerSelection,
    session: &mut Session<'_>,
) -> Result<Log, WorkflowError> {
    let trusted = session.trusted(false)?;
    let plan = plan.map(|typed| open_logged_plan(typed, &trusted, session)).transpose()?;
    let selection = match &plan {
        Some(plan) => LedgerSelection::for_plan(&plan.bytes),
        None => selection.clone().resolve(&trusted.config)?,
    };
    let ledger = selection.open(&trusted, session)?;
    let only = plan.map(|plan| Digest::of(&plan.bytes));
    let (mut receipts, past) = (Vec::new(), Past::new(&trusted, session));
    for target in ledger.targets()? {
        let mut version = 0;
        for receipt in ledger.receipts(&target)? {
            // A retired key cannot add to a chain that has moved on to a later trust.json.
            version = trust_version(&receipt.statement.predicate).max(version);
            if only.is_none_or(|only| receipt.statement.plan == only) {
                let link = verify_signature(&receipt, past.roots_since(version));
                receipts.push(LoggedReceipt { target: target.clone(), receipt, link });
            }
        }
    }
    let stored_names = stored_plans::names_of(receipts.iter().map(|one| &one.receipt), &ledger);
    Ok(Log { receipts, past, stored_names, only })
}

/// A change has receipts of its own for the paths outside its plans.
fn open_logged_plan(
    typed: &Path,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<PlanFolder, WorkflowError> {
    let plans = plans_named_by(&[typed.to_owned()], Some(trusted), session)?;
    let plan = match plans.iter().find(|plan| may_name_change(typed) && may_name_change(plan)) {
        Some(change) => change.clone(),
        None => only_plan(plans)?,
    };
    Ok(open_even_if_recorded(&plan, trusted, session)?.0)
}

fn trust_version(receipt: &Receipt) -> u64 {
    receipt.trust_version.parse().unwrap_or(u64::MAX)
}

/// Reads the log of every configured ledger. Each can fail independently.
pub fn all_logs(
    session: &mut Session<'_>,
) -> Result<Vec<Result<Log, WorkflowError>>, WorkflowError> {
    let all = all_ledgers(&session.trusted(false)?.config);
    Ok(all.iter().map(|whose| log(None, whose, session)).collect())
}

/// Selects each configured ledger once.
pub(super) fn all_ledgers(config: &Config) -> Vec<LedgerSelection> {
    let mut all = vec![LedgerSelection::default()];
    for (name, environment) in &config.environments {
        let of = |target| LedgerSelection { env: Some(name.clone()), target };
        all.push(of(None));
        all.extend(environment.targets.keys().map(|target| of(Some(target.clone()))));
    }
    let mut seen = Vec::new();
    all.retain(|whose| {
        let configured = whose.configured(config);
        let is_new = !seen.contains(configured);
        if is_new {
            seen.push(configured.clone());
        }
        is_new
    });
    all
}

impl Log {
    /// Whether every receipt is signed, and follows from the one before it.
    pub fn is_intact(&self) -> bool {
        !self.receipts.iter().any(|one| matches!(one.link, ChainLink::Broken(_)))
    }

    /// Renders the receipts with the reasons for approvals and rejections.
    pub fn text(&self, style: Style, session: &Session<'_>) -> String {
        self.with_entries(session, |entries, rejections| {
            countersign_review::receipts(entries, rejections, style)
        })
    }

    /// Calls `show` with the receipts and their approval reasons. If the log is filtered by plan,
    /// it also gets that plan's rejection reasons.
    pub fn with_entries<T>(
        &self,
        session: &Session<'_>,
        show: impl FnOnce(&[Entry<'_>], &[DecisionReason]) -> T,
    ) -> T {
        let reasons = Reasons::read(&self.receipts, &self.past, session);
        let entries: Vec<Entry<'_>> = self
            .receipts
            .iter()
            .map(|LoggedReceipt { receipt, link, .. }| {
                let (plan, receipt) = (receipt.statement.plan, &receipt.statement.predicate);
                let stored_name = self.stored_names.get(&plan).map(Label::as_str);
                Entry {
                    name: reasons.name(&plan).or(stored_name).unwrap_or_default(),
                    plan,
                    receipt,
                    link: link.clone(),
                    reasons: reasons.for_receipt(plan, receipt),
                }
            })
            .collect();
        let rejections = self.only.map(|plan| reasons.for_rejections(&plan)).unwrap_or_default();
        show(&entries, &rejections)
    }
}

/// Verifies that the named applier signed the receipt; the ledger has already checked the chain.
/// Receipts stay valid after their key is revoked or removed.
fn verify_signature<'r>(
    receipt: &StoredReceipt,
    mut roots: impl Iterator<Item = &'r TrustRoot>,
) -> ChainLink {
    let named = &receipt.statement.predicate.principal;
    let mut first_error = None;
    let verifies = |root: &TrustRoot| {
        let keys: Vec<&PublicKey> =
            root.principal(named).into_iter().flat_map(|found| found.keys()).collect();
        let verified =
            Envelope::parse(&receipt.envelope).and_then(|envelope| envelope.verify(&keys));
        verified.map_err(|error| _ = first_error.get_or_insert(error.to_string())).is_ok()
    };
    match roots.any(verifies) {
        true if receipt.number == 1 => ChainLink::First,
        true => ChainLink::Follows,
        false => ChainLink::Broken(format!(
            "{}, as {named} in the current trust.json; nor does an earlier version in this clone have the key",
            first_error.unwrap_or_default()
        )),
    }
}
