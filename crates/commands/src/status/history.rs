//! What the ledger and the protected branch add to the state of a plan whose time has passed.

use countersign_change::request::protected_tip;
use countersign_gate::{PastInputs, Submission, approval};
use countersign_ledger::Ledger;
use countersign_manifest::document::receipt::{Fate, Outcome, Receipt, ReceiptItem};
use countersign_manifest::object::display_item;
use countersign_plan::Plan;
use countersign_project::attestations::Attestations;
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::trusted::Trusted;

use crate::Session;
use crate::plan_files::receipts::SUPERSEDED;
use crate::session::checkout;

/// What became of an apply that ended without success.
#[derive(Default)]
pub(super) struct Aftermath {
    /// Untrusted text.
    pub(super) lines: Vec<String>,
    /// Whether later plans have done all that it left undone.
    pub(super) is_mended: bool,
}

/// Reads the last receipt of a plan, and those of its target after it.
pub(super) fn aftermath(plan: &Plan, ledger: Option<&Ledger>, own: Option<&Receipt>) -> Aftermath {
    let key = countersign_gate::target_key(plan);
    let stored = ledger.and_then(|ledger| ledger.receipts(&key).ok()).unwrap_or_default();
    let position = stored.iter().rposition(|one| one.statement.plan == plan.digest());
    let from_here = position.and_then(|at| stored.get(at..)).unwrap_or_default();
    let mut receipts = from_here.iter().map(|one| &one.statement.predicate);
    let Some(receipt) = receipts.next().or(own) else { return Aftermath::default() };
    let later: Vec<&Receipt> = receipts.filter(|one| one.outcome == Outcome::Applied).collect();

    let is_undone = |item: &&ReceiptItem| {
        matches!(item.fate, Fate::NotWritten | Fate::Failed)
            || item.because.starts_with("not ready")
    };
    let mut undone: Vec<&ReceiptItem> = receipt.items.iter().filter(is_undone).collect();
    // The plan of a root module has all that its code still asks for.
    let is_whole = plan.document().effect.module().is_some();
    undone.retain(|item| {
        !later.iter().any(|next| is_whole || next.items.iter().any(|one| one.item == item.item))
    });
    let mut lines = Vec::new();
    if receipt.reason.starts_with(SUPERSEDED) {
        lines.push(format!("It was {}.", receipt.reason));
    }
    lines.extend(
        undone
            .iter()
            .filter(|item| !item.because.is_empty())
            .map(|item| format!("{}: {}", display_item(&item.item), item.because)),
    );
    let is_mended = undone.is_empty() && !later.is_empty();
    lines.extend(is_mended.then(|| "A later plan has taken its place.".to_owned()));
    Aftermath { lines, is_mended }
}

/// Whether the protected branch has this plan of a rule change, with the quorum of the rules before it.
/// Rules take effect by their merge, so no receipt need exist.
pub(crate) fn is_merged_rule_change(
    plan: &Plan,
    attestations: &Attestations,
    session: &Session<'_>,
) -> bool {
    let check = || {
        let tree = checkout::open(checkout::LOCAL_TIMEOUT, session).ok()?;
        let (repository, tip) = (tree.repository(), protected_tip(&tree).ok()??);
        let path = tree.plan_path(plan.document().proposal.name.as_str());
        let merged = repository.file(&tip, &path, 1 << 30).ok()?.map(crlf_to_lf);
        merged.filter(|bytes| bytes == plan.bytes())?;
        let merge = repository.commits_changing(&tip, &[path]).ok()?.pop()?;
        let before = repository.resolve_revision(&format!("{merge}^")).ok()??;
        let folder = checkout::extract_rules(&tree, &before, session).ok()?;
        let trusted = &Trusted::load(folder.path()).ok()?;
        let files = attestations.approvals.iter();
        let statements = files.filter_map(|one| approval::read_for_audit(one, &trusted.root).ok());
        let at = statements.map(|one| one.predicate.approved_at).max()?;
        let (submission, spent) = (&Submission::Draft, &|_: &_| false);
        let inputs = PastInputs {
            attestations,
            trusted,
            submission,
            worker: None,
            accepted: &[],
            spent,
            at,
        };
        Some(countersign_gate::verify_past(plan.clone(), inputs).refusals().is_empty())
    };
    plan.document().effect.target.is_rules() && check() == Some(true)
}
